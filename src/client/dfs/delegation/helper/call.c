/*
 * A helper's side of a change of names (README.md). The helper announces the change in the memory
 * that it shares with the mount, makes it, and records there what its requests have stored.
 */
#include "client/dfs/delegation/table.h"
#include "client/dfs/delegation/helper/helper.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/object/caller.h"

enum { CLAIM_TRIES = 16 };

/* The state of a running dfs_helper_run(). */
struct calling {
	struct dc_deputy deputy;
	const struct dfs_helper_call *call;
	struct shared_change *change;
	struct pending { /* what the request or transaction under way would store */
		uint8_t outcome;
		uint64_t born_ns;
		struct dfs_entry e;
	} pending[2];
	/* A request has failed, but may have been executed. */
	bool in_doubt;
	int rc;
};

/* Return the running dfs_helper_run(), or NULL. */
static struct calling *
calling_of(const dfs_t *dfs)
{
	struct dc_deputy *deputy = dfs != NULL && dfs->helps ? dc_deputy() : NULL;

	return deputy != NULL ? container_of(deputy, struct calling, deputy) : NULL;
}

bool
helper_yields(const dfs_t *dfs)
{
	const struct calling *c = calling_of(dfs);

	return c != NULL && !c->call->insists;
}

/* The mount has to make the change if it has the file open, because the targets do not know which
 * files it has opened under a read delegation. It also has to if another node delays the file's
 * writes, because only the mount recalls those. */
int
helper_entry_check(const dfs_t *dfs, const struct dfs_entry *e)
{
	const struct calling *c = calling_of(dfs);

	if (c == NULL)
		return 0;
	if (shared_is_open(c->call->shared, shared_key_of(e->oid, "")) ||
	    (e->flags & E_DELAYED) != 0 || (c->call->of_files && S_ISDIR(e->mode)))
		return EBUSY;
	return c->call->permits == NULL || c->call->permits(c->call->arg, e) ? 0 : EBUSY;
}

int
helper_request_begin(struct slot s, const struct dfs_entry *e, bool born)
{
	struct calling *c = s.dir != NULL ? calling_of(s.dfs) : NULL;

	for (uint32_t i = 0; c != NULL && i < c->call->nr; i++) {
		if (!same_oid(c->call->dirs[i]->oid, s.dir->oid) ||
		    strcmp(c->call->names[i], s.key) != 0)
			continue;
		c->pending[i].outcome = e != NULL ? OUTCOME_PRESENT : OUTCOME_ABSENT;
		c->pending[i].born_ns = born ? mono_ns() : 0;
		if (e != NULL)
			c->pending[i].e = *e;
		return 0;
	}
	return c != NULL ? EBUSY : 0;
}

void
helper_request_end(const dfs_t *dfs, int rc)
{
	struct calling *c = calling_of(dfs);

	for (uint32_t i = 0; c != NULL && i < c->call->nr; i++) {
		struct shared_slot *slot = &c->change->slots[i];
		struct pending *p = &c->pending[i];

		if (p->outcome == OUTCOME_SAME)
			continue;
		if (rc == 0) {
			slot->outcome = p->outcome;
			slot->born_ns = p->born_ns;
			slot->e = p->e;
		}
		c->in_doubt |= rc != 0 && !change_was_refused(rc);
		p->outcome = OUTCOME_SAME;
	}
}

/* Find a free record in the shared memory, and lock it. Returns NULL if there is none. */
static struct shared_change *
change_claim(struct dfs_shared *s)
{
	for (uint32_t i = 0; i < CLAIM_TRIES; i++) {
		struct shared_change *c = &s->changes[s->next_idx++ % SHARED_CHANGE_NR];

		if (c->state != SHARED_FREE || !shared_change_lock(c))
			continue;
		if (c->state == SHARED_FREE)
			return c;
		pthread_mutex_unlock(&c->owner);
	}
	return NULL;
}

/* Announce the call. Returns false if the mount may have one of its files open. The mount first
 * counts an open file and then reads the announcements, so one of the two sides sees the other. */
static bool
announce(const struct dfs_helper_call *call, struct shared_change *c)
{
	bool open = false;
	uint64_t ticket;

	c->nr = call->nr;
	c->of_files = call->of_files;
	for (uint32_t i = 0; i < call->nr; i++) {
		c->slots[i].dir = call->dirs[i]->oid;
		c->slots[i].outcome = OUTCOME_SAME;
		memcpy(c->slots[i].name, call->names[i], strlen(call->names[i]) + 1);
	}
	ticket = shared_post(call->shared, c, SHARED_BEGUN);
	for (uint32_t i = 0; i < call->nr; i++) {
		const struct shared_key key = shared_key_of(call->dirs[i]->oid, call->names[i]);

		shared_raise(&call->shared->tickets[key.index % SHARED_TICKET_NR], ticket);
		open |= shared_is_open(call->shared, key);
	}
	return !open;
}

static int
calling_run(void *arg)
{
	struct calling *c = arg;

	c->rc = c->call->run(c->call->arg);
	return 0;
}

int
dfs_helper_run(const struct dfs_helper_call *call)
{
	struct calling c = {.deputy.holder = call->shared->holder, .call = call, .rc = EBUSY};

	for (uint32_t i = 0; i < call->nr; i++)
		if (name_check(call->names[i], NULL) != 0)
			return EBUSY;
	c.change = change_claim(call->shared);
	if (c.change == NULL)
		return ENOBUFS;
	if (announce(call, c.change))
		(void)dc_deputy_run(&c.deputy, calling_run, &c);
	for (uint32_t i = 0; i < call->nr; i++) {
		struct dfs_known known;

		dfs_obj_known(call->dirs[i], &known);
		c.change->slots[i].time_ns = known.changed_ns;
		/* A call that has failed after a change has not recorded the directory's time. */
		c.in_doubt |= c.rc != 0 && c.change->slots[i].outcome != OUTCOME_SAME;
	}
	shared_post(call->shared, c.change, c.in_doubt ? SHARED_IN_DOUBT : SHARED_ENDED);
	pthread_mutex_unlock(&c.change->owner);
	return c.rc;
}
