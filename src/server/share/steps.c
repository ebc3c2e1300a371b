/*
 * Paces background work by its processor time (steps.h). A step can take a thousand times as long
 * as a client's request, and a client with one request at a time is never waiting at the moment
 * when a step ends. Simply taking turns would thus starve that client. So the event loop measures
 * how long each class runs, and while clients are present, the next step of a class waits until
 * that time is no more than its share. Waits for drives and peers cost nothing.
 */
#include "server/share/steps.h"

#include <sys/param.h>

#include "runtime/xs.h"

enum {
	PRESENT_NS = 10000000, /* clients count as active for this long after a request */
	SLACK_NS = 200000,     /* a shorter wait is not worth a timer */
	/* The assumed speed of the transport, whose copying no coroutine is charged for. */
	SENT_BYTES_PER_NS = 2,
	WINDOW_FIRST = 1 << 20,
	COPY_SLOW_NS = 2000000000,
	WAIT_MAX_NS = 2000000000,
};

static void
window_init(struct share_window *w)
{
	w->size = WINDOW_FIRST;
	co_mutex_init(&w->next);
	co_waitq_init(&w->ended);
}

void
share_steps_init(struct share_steps *s, struct xs *xs)
{
	*s = (struct share_steps){.xs = xs, .rebuild_pct = FAIR_REBUILD_PCT};
	for (int i = 0; i < FAIR_CLASS_NR; i++)
		co_mutex_init(&s->classes[i].next);
	window_init(&s->answers);
	window_init(&s->stripes);
}

void
share_work_as_rebuild(const struct share_steps *s)
{
	fair_work_for(fair_rebuild(s->rebuild_pct));
}

/* Returns the time that the class has used since the last call. */
static uint64_t
charge(struct share_steps *s, uint64_t owner)
{
	struct share_class *c = &s->classes[fair_class_of(owner)];
	uint64_t used_ns = fair_run_ns(s->xs, fair_class_of(owner)) + c->sent_ns - c->charged_ns;
	uint64_t now_ns = xs_now_ns(s->xs), since_ns = now_ns - MIN(now_ns, used_ns + SLACK_NS);

	c->charged_ns += used_ns;
	c->due_ns =
	    MIN(MAX(c->due_ns, since_ns) + used_ns * 100 / fair_pct(owner), now_ns + WAIT_MAX_NS);
	return used_ns;
}

void co_fn
share_step(struct share_steps *s)
{
	const uint64_t owner = fair_self(), last_ns = xs_now_ns(s->xs) + WAIT_MAX_NS;
	struct share_class *c = &s->classes[fair_class_of(owner)];

	if (!fair_is_background(owner))
		return;
	/* Without clients, all steps that are ready begin in one turn, and share system calls. */
	co_yield();
	co_mutex_lock(&c->next);
	for (;;) {
		/* While the class ran, no request could be noticed. */
		uint64_t absent_ns = s->asked_ns + PRESENT_NS + charge(s, owner);
		uint64_t now_ns = xs_now_ns(s->xs);

		if (now_ns >= absent_ns)
			c->due_ns = now_ns;
		if (MIN(c->due_ns, last_ns) <= now_ns + SLACK_NS)
			break;
		co_sleep_ns(MIN(c->due_ns, absent_ns) - now_ns);
	}
	co_mutex_unlock(&c->next);
}

void
share_step_moved(struct share_steps *s, uint64_t bytes)
{
	s->classes[fair_class_of(fair_self())].sent_ns += bytes / SENT_BYTES_PER_NS;
}

/* Copies must keep the queues of their sources filled, but must not outlast their deadlines there.
 * So their window grows while they are quick, and is halved when they are slow. */
struct share_copy co_fn
share_copy_begin(struct share_steps *s, struct share_window *w, uint64_t bytes)
{
	const uint64_t cost = FAIR_REQUEST_COST + bytes;

	if (!fair_is_background(fair_self()))
		return (struct share_copy){0};
	co_mutex_lock(&w->next);
	if (w->cost == 0 && xs_now_ns(s->xs) > w->ended_ns + COPY_SLOW_NS)
		w->size = MIN(w->size, WINDOW_FIRST);
	while (w->cost > w->size)
		(void)co_waitq_wait(&w->ended, 0);
	w->cost += cost;
	co_mutex_unlock(&w->next);
	if (fair_class_of(fair_self()) == FAIR_REBUILD)
		share_work_as_rebuild(s); /* the share may have changed */
	share_step(s);
	return (struct share_copy){w, cost, xs_now_ns(s->xs)};
}

void
share_copy_end(struct share_steps *s, struct share_copy copy)
{
	uint64_t now_ns = xs_now_ns(s->xs), took_ns = now_ns - copy.begin_ns;
	struct share_window *w = copy.window;

	if (w == NULL)
		return;
	if (took_ns > COPY_SLOW_NS && copy.begin_ns >= w->halved_ns) {
		w->size = MIN(w->size, w->cost) / 2;
		w->halved_ns = now_ns;
	} else if (took_ns < COPY_SLOW_NS / 2 && w->cost > w->size / 2) {
		w->size += copy.cost / 2;
	}
	w->cost -= copy.cost;
	w->ended_ns = now_ns;
	co_waitq_wake_all(&w->ended);
}
