/* The turns of obj_turns.h. */
#include "server/object/obj_turns.h"

static void
turn_ended(struct xs_hook *hook)
{
	container_of(hook, struct obj_turns, turn_end)->turn++;
	xs_hook_del(hook->arg, hook);
	hook->arg = NULL;
}

void
obj_turns_init(struct obj_turns *t)
{
	*t = (struct obj_turns){.turn_end.fn = turn_ended};
	for (uint32_t i = 0; i < TURNS_SLOTS; i++)
		co_mutex_init(&t->slots[i].line);
}

void co_fn
obj_turns_wait(struct obj_turns *t, uint32_t user)
{
	struct turns_slot *slot = &t->slots[user % TURNS_SLOTS];
	struct xs *xs = co_xs();

	if (user == 0)
		return;
	if (user != t->last_user && t->last_user != 0)
		t->shared_until_ns = xs_now_ns(xs) + TURNS_SHARED_MS * 1000000ull;
	t->last_user = user;
	if (xs_now_ns(xs) >= t->shared_until_ns)
		return;
	co_mutex_lock(&slot->line);
	if (slot->turn == t->turn && slot->begun_nr == TURNS_REQUESTS)
		co_yield();
	slot->begun_nr = slot->turn == t->turn ? slot->begun_nr + 1 : 1;
	slot->turn = t->turn;
	if (t->turn_end.arg == NULL) {
		t->turn_end.arg = xs;
		xs_hook_add(xs, &t->turn_end);
	}
	co_mutex_unlock(&slot->line);
}
