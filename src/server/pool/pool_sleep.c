/*
 * Closes the shards of pools while nobody needs them, and opens them again. Such a closed shard is
 * asleep. An open shard takes descriptors, mappings and memory, so a target with many pools keeps
 * only some open. README.md has the rules.
 *
 * A shard falls asleep and wakes as one whose device has failed and returns (pool_return.c), but
 * the pool goes on counting on it, and requests are told to try again. One timer chooses the
 * shards. It runs only while the target has more pools than it keeps open.
 *
 * A write needs its pool open on several targets at once. If each target took its own turns, they
 * might never meet. So all targets prefer the same pools, in an order that changes with the time.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_internal.h"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "store/vos/aggregate/vos_compact.h"

enum {
	KEPT_NR = 64,    /* shards that stay open although they are idle */
	WORKING_NR = 16, /* so many further shards may wake for background work */
	POLL_MIN_MS = 20,
	POLL_URGENT_MS = 100,
	POLL_MAX_MS = 10000,
	/* How often, and at which interval, an opening that lacks memory closes another shard.
	 * Together they exceed STAY_NS. The number is limited, because a shard that can never open
	 * must not close all others. */
	MAKE_ROOM_NR = 8,
	MAKE_ROOM_MS = 250,
};
/* A shard stays open at least this long, because whoever has woken it tries again by then. */
#define STAY_NS    (1000 * MS_NS)
#define IDLE_NS    (10000 * MS_NS)  /* a shard without a request for this long is idle */
#define TURN_NS    (120000 * MS_NS) /* a turn for background work, while others wait */
#define AWAIT_NS   (3000 * MS_NS)
#define RETRY_NS   (1500 * MS_NS)  /* a client that waits asks again within this */
#define ORDER_NS   (4000 * MS_NS)  /* the order of the pools lasts for several retries */
#define OVERDUE_NS (20000 * MS_NS) /* after this wait a shard opens whatever the order is */

struct waiter {
	struct list link;
	const struct pool_shard *shard;
	uint64_t since_ns;
};

struct sleep_cont {
	uuid_t uuid;
	uint64_t newest;
};

static uint32_t
working_max(const struct pool_room *room)
{
	return MIN(WORKING_NR, (room->open_max + 3) / 4);
}

static uint32_t
kept_max(const struct pool_room *room)
{
	return MIN(KEPT_NR, room->open_max - working_max(room));
}

/* --- what is known of a closed shard --- */

bool
pool_shard_space(const struct pool_shard *shard, struct vos_space *ret_space, bool *ret_undersized)
{
	bool open = shard->state == POOL_SHARD_OPEN;

	if (!open && shard->state != POOL_SHARD_ASLEEP)
		return false;
	if (open)
		vos_pool_space(shard->vos, ret_space);
	else
		*ret_space = shard->sleep.space;
	if (ret_undersized != NULL)
		*ret_undersized = open ? vos_pool_is_smaller(shard->vos, shard->conf.scm_bytes,
							     shard->conf.nvme_bytes)
				       : shard->sleep.undersized;
	return true;
}

static int
cont_add(const uuid_t uuid, void *arg)
{
	struct shard_sleep *s = arg;
	int rc = mem_grow(&s->conts, NULL, &s->cont_cap, s->cont_nr + 1, sizeof(*s->conts));

	if (rc == 0)
		uuid_copy(s->conts[s->cont_nr++].uuid, uuid);
	return rc;
}

/* Remember each container's newest change before the shard is closed. A schedule of snapshots asks
 * for that in each period, and would wake the shard. */
static void co_fn
conts_note(struct pool_shard *shard)
{
	struct shard_sleep *s = &shard->sleep;
	int rc = vos_cont_list(shard->vos, cont_add, s);

	for (uint32_t i = 0; rc == 0 && i < s->cont_nr; i++) {
		struct vos_cont *cont;

		rc = s->wanted ? -DER_CANCELED : vos_cont_open(shard->vos, s->conts[i].uuid, &cont);
		if (rc != 0)
			break;
		s->conts[i].newest = vos_cont_newest(cont);
		vos_cont_close(cont);
		co_yield();
	}
	s->conts_known = rc == 0;
}

static int
cont_cmp(const void *uuid, const void *cont)
{
	return memcmp(uuid, ((const struct sleep_cont *)cont)->uuid, sizeof(uuid_t));
}

bool
pool_shard_slept_newest(const struct pool_shard *shard, const uuid_t cont, uint64_t *ret_epoch)
{
	const struct shard_sleep *s = &shard->sleep;
	const struct sleep_cont *found = NULL;

	if (shard->state != POOL_SHARD_ASLEEP || !s->conts_known)
		return false;
	if (s->cont_nr > 0)
		found = bsearch(cont, s->conts, s->cont_nr, sizeof(*found), cont_cmp);
	*ret_epoch = found != NULL ? found->newest : 0;
	return true;
}

/* --- falling asleep, and waking --- */

static void co_fn
fall_asleep(struct pool_shard *shard)
{
	const struct pool_tab *tab = shard->tab;

	while (shard->user_nr > 0)
		co_waitq_wait(&shard->idle, 0);
	shard->sleep.unfinished |= shard->queued_nr > 0 || vos_compact_wanted(shard->vos);
	tab->return_ops->let_go(shard, tab->return_arg);
	conts_note(shard);
	vos_pool_space(shard->vos, &shard->sleep.space);
	pool_shard_vos_close(shard);
	shard->sleep.since_ns = xs_now_ns(tab->xs);
	pool_tab_poll_soon(shard->tab);
}

/* Closes an open shard, and opens one that is wanted. */
static void co_fn
change_run(void *arg)
{
	struct pool_shard *shard = arg;
	struct pool_tab *tab = shard->tab;
	int rc = 0;

	if (shard->vos != NULL)
		fall_asleep(shard);
	shard->sleep.waking |= shard->sleep.wanted;
	if (shard->state == POOL_SHARD_ASLEEP && shard->sleep.waking)
		rc = pool_shard_reopen(shard);
	if (shard->state == POOL_SHARD_LOST || shard->out.reporting) {
		pool_shard_return(shard); /* its device was taken out meanwhile */
		return;
	}
	shard->returning = false;
	if (shard->state == POOL_SHARD_ASLEEP && shard->vos != NULL) {
		pool_shard_opened(shard);
		tab->return_ops->back(shard, tab->return_arg);
	} else if (shard->state == POOL_SHARD_ASLEEP && rc != 0 && !pool_shard_lost(shard, rc)) {
		pool_shard_failed(shard, rc);
	}
	co_waitq_wake_all(&shard->idle);
	pool_shard_put(shard);
}

/* Start to close or to open the shard. Returns false without memory. Then nothing changes, and the
 * next request or look tries again. */
static bool
change(struct pool_shard *shard)
{
	if (co_spawn(shard->tab->xs, change_run, shard) != 0)
		return false;
	pool_shard_space(shard, &shard->sleep.space, &shard->sleep.undersized);
	shard->sleep.waking = shard->state == POOL_SHARD_ASLEEP;
	shard->state = POOL_SHARD_ASLEEP;
	shard->returning = true;
	pool_shard_ref(shard);
	co_waitq_wake_all(&shard->changed);
	return true;
}

void
pool_shard_use(struct pool_shard *shard)
{
	shard->sleep.used_ns = xs_now_ns(shard->tab->xs);
	if (shard->state != POOL_SHARD_ASLEEP)
		return;
	shard->sleep.wanted = true;
	if (!shard->returning && shard->tab->room.waiting_nr < KEPT_NR)
		change(shard);
}

static void co_fn
change_await(struct pool_shard *shard, uint64_t until_ns)
{
	int rc = 0;

	pool_shard_ref(shard);
	while (rc == 0 && shard->state == POOL_SHARD_ASLEEP && shard->returning)
		rc = co_waitq_wait(&shard->idle, until_ns);
	pool_shard_put(shard);
}

void co_fn
pool_shard_await(struct pool_tab *tab, const uuid_t uuid)
{
	struct pool_shard *shard = pool_shard_find(tab, uuid);

	if (shard == NULL)
		return;
	pool_shard_use(shard);
	change_await(shard, xs_now_ns(tab->xs) + AWAIT_NS);
}

void co_fn
pool_shard_sleep_if_crowded(struct pool_shard *shard)
{
	const struct pool_room *room = &shard->tab->room;

	if (room->open_max != 0 && room->open_nr > kept_max(room) &&
	    shard->state == POOL_SHARD_OPEN && change(shard))
		change_await(shard, 0);
}

/* --- the order --- */

/* Return the shard's place in the present order of the pools. The higher one is preferred. The
 * engines' clocks show the system's time, so they agree. */
static uint64_t
priority_of(const struct pool_shard *shard)
{
	uint64_t period = env_real_ns(xs_env(shard->tab->xs)) / ORDER_NS;

	return hash_bytes(shard->uuid, sizeof(uuid_t), hash_u64(period));
}

/* Return the priority of a shard that waits to be opened. One that is created, returns from a
 * failure or is overdue comes first. */
static uint64_t
waiter_priority(const struct waiter *w)
{
	bool overdue = xs_now_ns(w->shard->tab->xs) >= w->since_ns + OVERDUE_NS;

	return overdue || w->shard->state != POOL_SHARD_ASLEEP ? UINT64_MAX : priority_of(w->shard);
}

static const struct waiter *
waiter_next(struct pool_room *room)
{
	const struct waiter *best = NULL;

	list_for_each_entry (w, const struct waiter, link, &room->waiters)
		if (best == NULL || waiter_priority(w) > waiter_priority(best))
			best = w;
	return best;
}

static uint32_t
waiters_above(struct pool_room *room, uint64_t priority)
{
	uint32_t nr = 0;

	list_for_each_entry (waiter, struct waiter, link, &room->waiters)
		nr += waiter_priority(waiter) > priority;
	return nr;
}

/* --- choosing --- */

/* How much an open shard is needed. */
enum need {
	NEED_NONE,
	NEED_TURN_OVER,
	NEED_WORK,
	NEED_URGENT_WORK,
	NEED_REQUESTS,
	NEED_BUSY,
	NEED_NR
};

struct census {
	uint64_t now_ns;
	uint32_t nr[NEED_NR];
	/* For each need, the shard that falls asleep first, of those that may. */
	struct pool_shard *oldest[NEED_NR];
	struct pool_shard
	    *due[SHARD_URGENT_WORK + 1]; /* has slept longest of those with such work */
	uint32_t open_nr, falling_nr, waking_nr, asleep_nr;
};

static enum need
need_of(struct pool_shard *shard, uint64_t now_ns)
{
	const struct pool_tab *tab = shard->tab;
	enum shard_work work = tab->return_ops->work(shard, tab->return_arg);

	if (shard->sleep.used_ns != 0 && now_ns < shard->sleep.used_ns + IDLE_NS)
		return now_ns < shard->sleep.used_ns + RETRY_NS ? NEED_BUSY : NEED_REQUESTS;
	if (shard->user_nr == shard->scrubbing && work == SHARD_NO_WORK)
		return NEED_NONE;
	if (now_ns >= shard->sleep.since_ns + TURN_NS)
		return NEED_TURN_OVER;
	return work == SHARD_URGENT_WORK ? NEED_URGENT_WORK : NEED_WORK;
}

static void
count_open(struct pool_shard *shard, struct census *c)
{
	enum need need = need_of(shard, c->now_ns);
	struct pool_shard **oldest = &c->oldest[need];

	c->open_nr++;
	c->nr[need]++;
	if (need != NEED_NONE && c->now_ns < shard->sleep.since_ns + STAY_NS)
		return;
	if (*oldest == NULL ||
	    (need == NEED_BUSY ? priority_of(shard) < priority_of(*oldest)
			       : shard->sleep.used_ns < (*oldest)->sleep.used_ns))
		*oldest = shard;
}

static void
count(struct pool_shard *shard, void *arg)
{
	const struct pool_tab *tab = shard->tab;
	struct census *c = arg;
	struct pool_shard **due;

	if (shard->state == POOL_SHARD_OPEN)
		count_open(shard, c);
	if (shard->state != POOL_SHARD_ASLEEP)
		return;
	c->asleep_nr++;
	if (shard->returning) {
		c->waking_nr += shard->sleep.waking;
		/* A shard with a request inside does not count, because that request may wait for
		 * another shard. */
		c->falling_nr += !shard->sleep.waking && shard->user_nr == 0;
		return;
	}
	due = &c->due[tab->return_ops->work(shard, tab->return_arg)];
	if (*due == NULL || shard->sleep.since_ns < (*due)->sleep.since_ns)
		*due = shard;
}

static struct pool_shard *
least_needed(const struct census *c, enum need most)
{
	for (enum need need = NEED_NONE; need <= most; need++)
		if (c->oldest[need] != NULL)
			return c->oldest[need];
	return NULL;
}

/* Return the shard that has to close for the waiters, or NULL. A busy shard gives way only to those
 * that are preferred to it. */
static struct pool_shard *
giving_way(struct pool_room *room, const struct census *c)
{
	struct pool_shard *shard = least_needed(c, NEED_BUSY);

	if (shard == NULL || shard != c->oldest[NEED_BUSY])
		return shard;
	log_every(3600000, LOG_LVL_WARN,
		  "more pools are in use than the %u that a target can keep open, so they take "
		  "turns; raise 'ulimit -n', vm.max_map_count or memory_budget",
		  room->open_max);
	if (room->open_nr + waiters_above(room, priority_of(shard)) <=
	    room->open_max + c->falling_nr)
		return NULL;
	return shard;
}

/* The shard that is to fall asleep or to wake next, or NULL. */
static struct pool_shard *
choose(struct pool_room *room, const struct census *c)
{
	uint32_t urgent_nr = c->nr[NEED_URGENT_WORK] + c->waking_nr;
	uint32_t working_nr = c->nr[NEED_TURN_OVER] + c->nr[NEED_WORK] + urgent_nr;

	if (room->open_nr + room->waiting_nr > room->open_max + c->falling_nr)
		return giving_way(room, c);
	if (c->open_nr > kept_max(room) && c->oldest[NEED_NONE] != NULL)
		return c->oldest[NEED_NONE];
	if (c->due[SHARD_URGENT_WORK] != NULL && urgent_nr < working_max(room))
		return c->due[SHARD_URGENT_WORK];
	if (c->due[SHARD_WORK] == NULL)
		return NULL;
	if (c->waking_nr < working_max(room) &&
	    (working_nr < working_max(room) ||
	     c->open_nr + c->waking_nr < kept_max(room) + working_max(room)))
		return c->due[SHARD_WORK];
	return least_needed(c, NEED_TURN_OVER);
}

static void
look(struct xs_timer *timer)
{
	struct pool_tab *tab = timer->arg;
	struct pool_room *room = &tab->room;
	struct census c = {.now_ns = xs_now_ns(tab->xs)};
	struct pool_shard *shard;

	pool_tab_walk_all(tab, count, &c);
	shard = choose(room, &c);
	if (room->open_nr < room->open_max)
		co_waitq_wake_all(&room->freed); /* another waiter may be the next by now */
	if (shard != NULL && change(shard))
		room->look_ms = 1;
	else if (room->waiting_nr > 0)
		room->look_ms = POLL_MIN_MS;
	else if (c.due[SHARD_URGENT_WORK] != NULL)
		room->look_ms = POLL_URGENT_MS;
	else if (c.asleep_nr > 0 || c.open_nr > kept_max(room))
		room->look_ms = MIN(2 * room->look_ms + POLL_MIN_MS, POLL_MAX_MS);
	else
		room->look_ms = 0;
	if (room->look_ms != 0)
		xs_timer_arm(tab->xs, timer, c.now_ns + room->look_ms * MS_NS);
}

void
pool_tab_poll_soon(struct pool_tab *tab)
{
	struct pool_room *room = &tab->room;

	if (room->open_max == 0 || (room->look_ms == 0 ? htable_nr(&tab->shards) <= kept_max(room)
						       : room->look_ms <= 2 * POLL_MIN_MS))
		return;
	room->look_ms = POLL_MIN_MS;
	xs_timer_arm(tab->xs, &room->timer, xs_now_ns(tab->xs) + POLL_MIN_MS * MS_NS);
}

/* --- the bound --- */

void
pool_room_init(struct pool_tab *tab)
{
	list_init(&tab->room.waiters);
	co_waitq_init(&tab->room.freed);
	xs_timer_init(&tab->room.timer, look, tab);
}

int co_fn
pool_room_take(struct pool_shard *shard)
{
	struct pool_room *room = &shard->tab->room;
	struct waiter self = {.shard = shard, .since_ns = xs_now_ns(shard->tab->xs)};
	int rc = 0;

	list_push_back(&room->waiters, &self.link);
	room->waiting_nr++;
	while (room->open_max != 0 &&
	       (room->open_nr >= room->open_max || waiter_next(room) != &self)) {
		if (shard->state == POOL_SHARD_CLOSING) {
			rc = -DER_SHUTDOWN;
			break;
		}
		pool_tab_poll_soon(shard->tab);
		co_waitq_wait(&room->freed, 0);
	}
	room->waiting_nr--;
	list_del(&self.link);
	room->open_nr += rc == 0;
	if (room->open_nr < room->open_max)
		co_waitq_wake_all(&room->freed);
	return rc;
}

/* An opening can lack memory within the bound, because that is an estimate. Connections and other
 * processes use the same limits. */
bool co_fn
pool_room_make(struct pool_shard *shard, int rc, uint32_t attempt)
{
	struct pool_tab *tab = shard->tab;
	struct census c = {.now_ns = xs_now_ns(tab->xs)};
	struct pool_shard *other;

	if (rc != -DER_NOMEM || tab->room.open_max == 0 || attempt >= MAKE_ROOM_NR)
		return false;
	pool_tab_walk_all(tab, count, &c);
	other = least_needed(&c, NEED_BUSY);
	if (other != NULL)
		change(other);
	co_sleep_ns(MAKE_ROOM_MS * MS_NS);
	return shard->state != POOL_SHARD_CLOSING;
}

void
pool_room_give(struct pool_tab *tab)
{
	tab->room.open_nr--;
	co_waitq_wake_all(&tab->room.freed);
}
