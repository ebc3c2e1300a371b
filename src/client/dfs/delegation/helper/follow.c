/*
 * The mount's side of its helpers' changes of names (README.md). It reads their announcements from
 * the shared memory, and updates its cache as it would for a change of its own.
 */
#include "client/dfs/delegation/table.h"
#include "client/dfs/delegation/helper/helper.h"
#include "client/dfs/delegation/helper/hooks.h"

enum { ACTIVITY_NR = 4096, GONE_MAX = 1 << 18, WORD_NR = SHARED_CHANGE_NR / 64 };

/* The mount's copy of a call that has begun. */
struct followed {
	uint32_t nr;  /* 0: there is none */
	bool noticed; /* its beginning is among the events, or has been applied */
	struct change *changes[2];
	uint16_t activity_idx[4];
};

struct helpers {
	struct dfs_shared *shared;
	/* Guards the fields below. It is taken before the lock of the delegations. */
	pthread_mutex_t lock;
	_Atomic bool admitted;
	struct followed calls[SHARED_CHANGE_NR];
	/* By the hash of a name or a directory: the calls under way, and when the last one
	 * ended. */
	struct activity {
		_Atomic uint32_t nr;
		_Atomic uint64_t ended_ns;
	} activities[ACTIVITY_NR];
	struct event { /* what dfs_helpers_follow() is about to apply */
		uint64_t nr;
		uint32_t idx;
		bool ends;
	} events[2 * SHARED_CHANGE_NR];
	uint32_t event_nr;
	struct dfs_gone_name *gone;
	uint32_t gone_nr;
};

int
dfs_helpers_begin(dfs_t *dfs, struct dfs_shared *shared)
{
	if (delegs_delays(dfs))
		return ENOTSUP;
	dfs->helpers = calloc(1, sizeof(*dfs->helpers));
	if (dfs->helpers == NULL)
		return ENOMEM;
	dfs->helpers->shared = shared;
	pthread_mutex_init(&dfs->helpers->lock, NULL);
	return 0;
}

void
dfs_helpers_admit(dfs_t *dfs)
{
	struct helpers *h = dfs->helpers;
	pthread_mutexattr_t attr;

	pthread_mutexattr_init(&attr);
	pthread_mutexattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&attr, PTHREAD_MUTEX_ROBUST);
	pthread_mutex_lock(&h->lock);
	for (uint32_t i = 0; !h->admitted && i < SHARED_CHANGE_NR; i++)
		pthread_mutex_init(&h->shared->changes[i].owner, &attr);
	if (!h->admitted && dfs->delegs != NULL) {
		delegs_lock(dfs->delegs);
		dfs->delegs->shared = h->shared;
		h->shared->holder = dfs->delegs->session;
		delegs_unlock(dfs->delegs);
	}
	h->admitted = true;
	pthread_mutex_unlock(&h->lock);
	pthread_mutexattr_destroy(&attr);
}

void
helpers_free(dfs_t *dfs)
{
	struct helpers *h = dfs->helpers;

	if (h == NULL)
		return;
	dfs->helpers = NULL;
	for (struct followed *f = h->calls; f < h->calls + SHARED_CHANGE_NR; f++)
		for (uint32_t i = 0; i < f->nr; i++)
			changes_free(dfs, f->changes[i]);
	for (struct dfs_gone_name *next; h->gone != NULL; h->gone = next) {
		next = h->gone->next;
		free(h->gone);
	}
	pthread_mutex_destroy(&h->lock);
	free(h);
}

void
helpers_open_count(struct dfs_inode *inode, int delta)
{
	const struct helpers *h = inode->dfs->helpers;

	if (h == NULL)
		return;
	if (delta > 0 && inode->dir != NULL)
		inode->open->shared_idx =
		    shared_key_of(inode->dir->oid, inode->name).index % SHARED_OPEN_NR;
	h->shared->open_nr[inode->open->shared_idx] += delta;
	h->shared->open_nr[shared_key_of(inode->oid, "").index % SHARED_OPEN_NR] += delta;
}

/* --- one call --- */

static void
call_begin(dfs_t *dfs, struct followed *f, const struct shared_change *c)
{
	char name[DFS_MAX_NAME + 1] = "";

	f->nr = c->nr == 2 ? 2 : 1;
	for (size_t i = 0; i < f->nr; i++) {
		const struct slot s = {.key = name, .dfs = dfs, .oid = c->slots[i].dir};

		memcpy(name, c->slots[i].name, DFS_MAX_NAME);
		f->activity_idx[2 * i] = shared_key_of(s.oid, name).index % ACTIVITY_NR;
		f->activity_idx[2 * i + 1] = shared_key_of(s.oid, "").index % ACTIVITY_NR;
		f->changes[i] = change_new(s, CHANGE_PUT, NULL, NULL);
		if (f->changes[i] != NULL)
			f->changes[i]->of_file = c->of_files;
		if (dfs->delegs != NULL)
			helper_change_begin(dfs->delegs, s, f->changes[i]);
	}
	for (uint32_t i = 0; i < 2 * f->nr; i++)
		dfs->helpers->activities[f->activity_idx[i]].nr++;
}

static void
gone_add(struct helpers *h, const struct change *ch)
{
	const size_t len = strlen(ch->name) + 1;
	struct dfs_gone_name *g = h->gone_nr < GONE_MAX ? malloc(sizeof(*g) + len) : NULL;

	if (g == NULL)
		return;
	*g = (struct dfs_gone_name){.next = h->gone, .dir = ch->oid, .gone_ns = mono_ns()};
	memcpy(g->name, ch->name, len);
	h->gone = g;
	h->gone_nr++;
}

static void
call_end(dfs_t *dfs, struct followed *f, struct shared_change *c)
{
	const uint64_t now_ns = mono_ns();

	for (uint32_t i = 0; i < f->nr; i++) {
		if (f->changes[i] == NULL)
			continue;
		if (dfs->delegs != NULL)
			helper_change_end(dfs->delegs, f->changes[i],
					  c->state == SHARED_ENDED ? &c->slots[i] : NULL);
		if (c->of_files && c->slots[i].outcome == OUTCOME_ABSENT)
			gone_add(dfs->helpers, f->changes[i]);
		changes_free(dfs, f->changes[i]);
	}
	for (uint32_t i = 0; i < 2 * f->nr; i++) {
		dfs->helpers->activities[f->activity_idx[i]].ended_ns = now_ns;
		dfs->helpers->activities[f->activity_idx[i]].nr--;
	}
	f->nr = 0;
	f->noticed = false;
	c->state = SHARED_FREE;
}

/* --- all calls --- */

/* Add the beginnings of the posted calls to h->events. With `ends`, also clear their bits in the
 * shared memory, and add the ends of those that have ended. */
static void
events_collect(struct helpers *h, bool ends)
{
	for (uint32_t w = 0; w < WORD_NR; w++) {
		uint64_t bits = h->shared->posted[w];

		if (bits != 0 && ends)
			bits = atomic_exchange(&h->shared->posted[w], 0);
		for (; bits != 0; bits &= bits - 1) {
			const uint32_t idx = 64 * w + __builtin_ctzll(bits);
			const struct shared_change *c = &h->shared->changes[idx];
			const uint32_t state = c->state;

			if (state == SHARED_FREE)
				continue;
			if (!h->calls[idx].noticed)
				h->events[h->event_nr++] = (struct event){c->begun_nr, idx, false};
			h->calls[idx].noticed = true;
			if (state != SHARED_BEGUN && ends)
				h->events[h->event_nr++] = (struct event){c->ended_nr, idx, true};
		}
	}
}

static int
event_compare(const void *first, const void *second)
{
	const struct event *a = first, *b = second;

	return (a->nr > b->nr) - (a->nr < b->nr);
}

/* The beginnings and ends are applied in the order in which they happened. The second pass finds
 * every call that has begun before one of the collected ends. */
void
dfs_helpers_follow(dfs_t *dfs)
{
	struct helpers *h = dfs != NULL ? dfs->helpers : NULL;
	uint64_t posted_nr;

	if (h == NULL || h->shared->posted_nr == h->shared->followed_nr)
		return;
	pthread_mutex_lock(&h->lock);
	posted_nr = h->shared->posted_nr;
	h->event_nr = 0;
	events_collect(h, true);
	events_collect(h, false);
	qsort(h->events, h->event_nr, sizeof(*h->events), event_compare);
	for (const struct event *e = h->events; e < h->events + h->event_nr; e++) {
		if (e->ends)
			call_end(dfs, &h->calls[e->idx], &h->shared->changes[e->idx]);
		else
			call_begin(dfs, &h->calls[e->idx], &h->shared->changes[e->idx]);
	}
	h->shared->followed_nr = posted_nr;
	pthread_mutex_unlock(&h->lock);
}

bool
dfs_helpers_changed(dfs_t *dfs, struct shared_key key, uint64_t since_ns)
{
	const struct activity *a = &dfs->helpers->activities[key.index % ACTIVITY_NR];

	dfs_helpers_follow(dfs);
	return a->nr > 0 || a->ended_ns >= since_ns;
}

bool
dfs_helpers_tend(dfs_t *dfs, struct dfs_gone_name **ret_gone)
{
	struct helpers *h = dfs->helpers;
	bool any = false;

	dfs_helpers_follow(dfs);
	pthread_mutex_lock(&h->lock);
	for (uint32_t i = 0; h->admitted && i < SHARED_CHANGE_NR; i++) {
		struct shared_change *c = &h->shared->changes[i];

		if (c->state == SHARED_FREE)
			continue;
		any = true;
		if (!shared_change_lock(c))
			continue;
		/* A helper may also have died between setting a state and posting it. */
		shared_post(h->shared, c,
			    c->state == SHARED_ENDED ? SHARED_ENDED : SHARED_IN_DOUBT);
		pthread_mutex_unlock(&c->owner);
	}
	*ret_gone = h->gone;
	h->gone = NULL;
	h->gone_nr = 0;
	pthread_mutex_unlock(&h->lock);
	dfs_helpers_follow(dfs);
	if (any && dfs->delegs != NULL)
		jobs_start(dfs->delegs);
	return any;
}
