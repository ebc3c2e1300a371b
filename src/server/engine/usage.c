/*
 * Keeps the engine's accounts for quotas (server/quota/README.md). An account has the usage of one
 * container or project on this engine.
 *
 * One coroutine collects the changes of the targets, and reports them to the management service. In
 * return it gets allowances, which are amounts that the engine may use without asking, and lends
 * them to the targets. It sleeps until a heartbeat finds a change or a new round of measuring, or
 * until an allowance runs low.
 */
#define LOG_FACILITY "quota"

#include "server/engine/usage.h"

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"
#include "server/ec/ec_room.h"
#include "server/engine/backlog.h"
#include "server/pool/fill.h"

enum {
	PAGE_ACCOUNTS = 192, /* so many fit into one request, even the largest */
	/* The most pools for which a report says how full their targets are. Only a page with at
	 * most half of PAGE_ACCOUNTS carries that. */
	PAGE_POOLS = 32,
	CALL_MS = 1000,
	IDLE_MS = 15000,  /* an allowance that nobody has drawn on for this long is given up */
	REFUSAL_MS = 100, /* for this long the engine refuses without asking again */
	RETRY_MIN_US = 500,
	RETRY_MAX_US = 50000,
};

struct account {
	struct quota_node node;
	int64_t scm_bytes, nvme_bytes, entries, uncounted; /* sums over the targets */
	struct list due;    /* in the list of the accounts that are to be reported */
	struct list active; /* in the list of those that hold or want an allowance */
	uint64_t drawn_ns;
	uint64_t version; /* of the limits under which the allowance was granted; 0: it has none */
	bool unlimited[QUOTA_UNIT_NR], blocked;
	uint64_t unspent[QUOTA_UNIT_NR], lent[QUOTA_UNIT_NR], spent[QUOTA_UNIT_NR];
	uint64_t low[QUOTA_UNIT_NR];  /* with less unspent than this, the engine asks for more */
	uint64_t most[QUOTA_UNIT_NR]; /* as in Quota.Grant; a greater need is refused */
	uint64_t most_until_ns;       /* until when `most` is valid */
	struct list waiters;          /* oldest first */
	struct co_waitq granted;
};

struct waiter {
	struct list link;
	struct engine *e;
	struct quota_draw *draw;
};

struct page {
	struct account *accounts[PAGE_ACCOUNTS];
	Quota__Account msgs[PAGE_ACCOUNTS], *list[PAGE_ACCOUNTS];
	Quota__Amount amounts[PAGE_ACCOUNTS][5];
	uint32_t pool_nr;
	uuid_t uuids[PAGE_POOLS];
	Quota__RankFills pools[PAGE_POOLS], *pool_list[PAGE_POOLS];
	uint8_t fills[]; /* how full each target of each pool is */
};

struct engine_usage {
	struct htable accounts;
	struct list due, active;
	uint64_t round; /* the newest that the service has named */
	uint64_t seq;
	bool wanted;   /* a report is wanted */
	bool whole;    /* the next report begins a list of all accounts */
	bool has_maps; /* a target leaves out a pool until it has its map */
	uint32_t waiter_nr;
	struct co_waitq wake;
	struct quota_changes *changes; /* of each target, until they are added up */
};

static void
report_soon(struct engine_usage *u)
{
	u->wanted = true;
	co_waitq_wake_all(&u->wake);
}

static struct account *
account_get(struct engine_usage *u, const struct quota_key *key)
{
	struct account *a = quota_node_find(&u->accounts, key);

	if (a != NULL || (a = mem_new(struct account)) == NULL)
		return a;
	list_init(&a->due);
	list_init(&a->active);
	list_init(&a->waiters);
	co_waitq_init(&a->granted);
	quota_node_insert(&u->accounts, &a->node, key);
	return a;
}

static void
account_due(struct engine_usage *u, struct account *a)
{
	if (list_empty(&a->due))
		list_push_back(&u->due, &a->due);
}

static bool
has_limit(const struct account *a)
{
	return a->version == 0 || !a->unlimited[QUOTA_BYTES] || !a->unlimited[QUOTA_FILES];
}

/* --- lending to targets --- */

static bool
needs_nothing(const struct quota_draw *d)
{
	return (d->need[QUOTA_BYTES] | d->need[QUOTA_FILES]) == 0;
}

static void
unspent_lend(struct engine *e, struct account *a, int unit, uint64_t amount)
{
	a->unspent[unit] -= amount;
	a->lent[unit] += amount;
	if (a->unspent[unit] < a->low[unit]) {
		a->low[unit] = 0;
		report_soon(e->usage);
	}
}

/* Lend what can be spared, for a grant for delayed changes. That leaves half for updates, so grants
 * end before the limit is reached. */
static int
lend_spare(struct engine *e, struct account *a, struct quota_draw *d)
{
	bool awaited = false;

	if (a->blocked)
		return -DER_QUOTA_LIMIT;
	list_for_each_entry (waiter, const struct waiter, link, &a->waiters)
		awaited |= !waiter->draw->spare;
	for (int i = 0; i < QUOTA_UNIT_NR; i++) {
		uint64_t spare = awaited ? 0 : a->unspent[i] / 2;

		d->got[i] = a->unlimited[i]      ? QUOTA_UNLIMITED
			    : d->need[i] < spare ? d->need[i]
						 : spare;
		if (!a->unlimited[i])
			unspent_lend(e, a, i, d->got[i]);
	}
	return 0;
}

/* Lend a target what it needs from the account's allowance. -DER_AGAIN: the service has to be
 * asked. */
static int
lend(struct engine *e, struct account *a, struct quota_draw *d)
{
	bool current = a->version >= d->version, lacks = !current;

	if (d->spare)
		return current ? lend_spare(e, a, d) : -DER_AGAIN;
	d->blocked = current && a->blocked;
	for (int i = 0; current && i < QUOTA_UNIT_NR; i++) {
		if (a->unlimited[i] || a->unspent[i] >= d->need[i])
			continue;
		if (d->need[i] > a->most[i] && xs_now_ns(e->sys) < a->most_until_ns)
			return -DER_QUOTA_LIMIT;
		lacks = true;
	}
	if (lacks)
		return needs_nothing(d) ? 0 : -DER_AGAIN;
	for (int i = 0; i < QUOTA_UNIT_NR; i++) {
		if (a->unlimited[i]) {
			d->got[i] = QUOTA_UNLIMITED;
			continue;
		}
		/* A target gets more than it needs only if no others are waiting. */
		d->got[i] = d->need[i];
		if (d->need[i] > 0 && a->waiters.next == a->waiters.prev)
			d->got[i] += (a->unspent[i] - d->need[i]) / (4 * e->target_nr);
		unspent_lend(e, a, i, d->got[i]);
	}
	return 0;
}

static int co_fn
lend_or_wait(struct engine *e, struct waiter *w)
{
	struct engine_usage *u = e->usage;
	struct account *a = account_get(u, &w->draw->key);
	int rc;

	if (a == NULL)
		return -DER_AGAIN;
	a->drawn_ns = xs_now_ns(e->sys);
	if (list_empty(&a->active) && (has_limit(a) || a->version < w->draw->version))
		list_push_back(&u->active, &a->active);
	rc = lend(e, a, w->draw);
	if (!list_empty(&a->active))
		atomic_store(&e->usage_changed, true);
	if (rc != -DER_AGAIN)
		return rc;
	list_push_back(&a->waiters, &w->link);
	u->waiter_nr++;
	report_soon(u);
	while (rc == -DER_AGAIN && !e->stopping &&
	       co_waitq_wait(&a->granted, w->draw->deadline_ns) == 0)
		rc = lend(e, a, w->draw);
	u->waiter_nr--;
	list_del(&w->link);
	return rc;
}

static int co_fn
draw_there(void *arg)
{
	struct waiter *w = arg;
	int rc;

	if (w->e->usage == NULL || engine_helper_begin(w->e) != 0)
		return -DER_AGAIN;
	rc = lend_or_wait(w->e, w);
	engine_helper_end(w->e);
	return rc;
}

static int co_fn
target_draw(void *arg, struct quota_draw *draw)
{
	struct engine *e = ((struct target *)arg)->engine;
	int rc = xs_call_remote(e->sys, draw_there, &(struct waiter){.e = e, .draw = draw});

	return rc == 0 || rc == -DER_QUOTA_LIMIT ? rc : -DER_AGAIN;
}

static void co_fn
target_settle(void *arg)
{
	dtx_tell_rest(&((struct target *)arg)->dtx);
}

static bool
target_counts(void *arg, const struct pool_map *map)
{
	const struct target *t = arg;
	uint32_t rank = atomic_load(&t->engine->rank);

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target other = pool_map_target(map, i);

		if (other.rank == rank && other.index == t->idx &&
		    quota_target_counts(other.role, other.state))
			return true;
	}
	return false;
}

static uint32_t
target_down_members(void *arg, const uuid_t pool, const uuid_t uuid, const struct vos_oid *oid,
		    uint32_t ret_ids[PLACE_SHARD_MAX])
{
	struct target *t = arg;
	const struct cont_shard *cont = cont_find(&t->conts, pool, uuid);
	const struct pool_map *map = cont != NULL && cont->known ? cont->pool->map : NULL;
	const struct place_shard *first = NULL;
	struct dtx_group g;
	uint32_t nr = 0;

	if (map == NULL || pool_map_target_active_nr(map) == pool_map_target_nr(map) ||
	    dtx_group_of(cont, oid->id, oid->shard, &g) != 0)
		return 0;
	for (const struct place_shard *m = g.members; m < g.members + g.shape.group_size; m++) {
		if (first == NULL && !m->absent)
			first = m;
		if (!dtx_takes_part(m) && !m->vacant)
			ret_ids[nr++] = m->target_id;
	}
	return first != NULL && dtx_is_self(&t->dtx, cont, first->target_id) ? nr : 0;
}

static bool co_fn
target_puts_off(void *arg, const struct cont_shard *cont, const struct vos_io *io,
		struct reserve_space taken, bool refused)
{
	struct target *t = arg;

	return ec_room_puts_off(
	    &t->ec, cont,
	    &(struct ec_claim){.io = io,
			       .heap_bytes = taken.heap_bytes,
			       .bulk_bytes = taken.large_bytes,
			       .refused = refused,
			       .dead_bytes = refused ? backlog_dead_bytes(t, cont->pool) : 0,
			       .dead_wait_ms = AGG_FREES_MS});
}

void
target_usage_open(struct target *t)
{
	static const struct quota_target_ops ops = {.draw = target_draw,
						    .settle = target_settle,
						    .counts = target_counts,
						    .down_members = target_down_members,
						    .puts_off = target_puts_off};

	quota_target_init(&t->quota, &t->pools, &t->engine->usage_changed, &ops, t);
}

/* --- collecting --- */

static int co_fn
collect_there(struct target *t, void *arg)
{
	quota_collect(&t->quota, (struct quota_changes *)arg + t->idx);
	return 0;
}

static int
change_take(struct engine_usage *u, const struct quota_change *c)
{
	struct account *a = account_get(u, &c->key);

	if (a == NULL)
		return -DER_NOMEM;
	a->scm_bytes += c->scm_bytes;
	a->nvme_bytes += c->nvme_bytes;
	a->entries += c->entries;
	a->uncounted += c->uncounted;
	for (int i = 0; i < QUOTA_UNIT_NR; i++) {
		a->lent[i] -= c->returned[i] + c->spent[i];
		a->unspent[i] += c->returned[i];
		a->spent[i] += c->spent[i];
	}
	account_due(u, a);
	return 0;
}

static int co_fn
collect(struct engine *e)
{
	struct engine_usage *u = e->usage;
	int rc = engine_each_target(e, collect_there, u->changes);

	for (uint32_t t = 0; rc == 0 && t < e->target_nr; t++) {
		struct quota_changes *c = &u->changes[t];

		while (c->nr > 0 && (rc = change_take(u, &c->v[c->nr - 1])) == 0)
			c->nr--;
		if (rc == 0) {
			free(c->v);
			*c = (struct quota_changes){0};
		}
	}
	return rc;
}

static bool
is_idle(const struct engine *e, const struct account *a)
{
	return list_empty(&a->waiters) && (a->lent[QUOTA_BYTES] | a->lent[QUOTA_FILES]) == 0 &&
	       (!has_limit(a) || xs_now_ns(e->sys) - a->drawn_ns > IDLE_MS * MS_NS);
}

/* Mark all accounts with an allowance for the report, and give up the idle allowances. Every report
 * names all allowances, so that the service can cut them as room gets scarce. */
static void
active_due(struct engine *e)
{
	list_for_each_entry_safe (a, struct account, active, &e->usage->active) {
		account_due(e->usage, a);
		if (!is_idle(e, a))
			continue;
		list_del(&a->active);
		memset(a->unspent, 0, sizeof(a->unspent));
		if (has_limit(a))
			a->version = 0;
	}
}

/* --- reporting --- */

static void
account_msg(const struct account *a, Quota__Account *m, Quota__Amount amounts[5])
{
	uint64_t need[QUOTA_UNIT_NR] = {0};

	quota__account__init(m);
	m->pool = msg_uuid(a->node.key.pool);
	m->cont = msg_uuid(a->node.key.cont);
	m->project = a->node.key.project;
	m->scm_bytes = a->scm_bytes;
	m->nvme_bytes = a->nvme_bytes;
	m->entries = a->entries;
	m->uncounted = a->uncounted > 0;
	m->spent = quota_amount_set(&amounts[0], a->spent);
	if (list_empty(&a->active))
		return;
	m->unspent = quota_amount_set(&amounts[1], a->unspent);
	m->lent = quota_amount_set(&amounts[2], a->lent);
	list_for_each_entry (waiter, const struct waiter, link, &a->waiters) {
		const struct quota_draw *d = waiter->draw;

		if (d->spare)
			continue;
		if (m->first_need == NULL)
			m->first_need = quota_amount_set(&amounts[3], d->need);
		for (int i = 0; i < QUOTA_UNIT_NR; i++)
			need[i] += d->need[i];
	}
	m->need = quota_amount_set(&amounts[4], need);
}

static void
grant_take(struct engine *e, struct account *a, const Quota__Account *sent, const Quota__Grant *g)
{
	for (int i = 0; i < QUOTA_UNIT_NR; i++) {
		uint64_t allowance = quota_amount_get(g->allowance, i);
		/* What targets have drawn since the report. */
		uint64_t drawn = quota_amount_get(sent->unspent, i) - a->unspent[i];

		a->unlimited[i] = allowance == QUOTA_UNLIMITED;
		a->unspent[i] = !a->unlimited[i] && allowance > drawn ? allowance - drawn : 0;
		a->low[i] = a->unspent[i] / 4;
		a->most[i] = quota_amount_get(g->most, i);
	}
	a->version = g->version;
	a->blocked = g->blocked;
	a->most_until_ns = g->most != NULL ? xs_now_ns(e->sys) + REFUSAL_MS * MS_NS : 0;
	co_waitq_wake_all(&a->granted);
}

static void
page_answered(struct engine *e, struct page *p, uint32_t nr, const Quota__ReportRep *rep)
{
	struct engine_usage *u = e->usage;

	for (size_t i = 0; i < rep->n_grants; i++) {
		uint32_t at = rep->grants[i]->index;

		if (at < nr && p->msgs[at].unspent != NULL)
			grant_take(e, p->accounts[at], &p->msgs[at], rep->grants[i]);
	}
	for (uint32_t i = 0; i < nr; i++) {
		struct account *a = p->accounts[i];

		memset(a->spent, 0, sizeof(a->spent));
		if (list_empty(&a->active) && (a->scm_bytes | a->nvme_bytes | a->entries) == 0) {
			htable_remove(&u->accounts, &a->node.hnode);
			free(a);
		}
	}
	u->whole = false;
}

static int co_fn
fills_there(struct target *t, void *arg)
{
	const struct page *p = arg;

	for (const Quota__RankFills *m = p->pools; m < p->pools + p->pool_nr; m++) {
		const struct pool_shard *shard = pool_shard_find(&t->pools, m->pool.data);

		m->fills.data[t->idx] = shard != NULL ? pool_shard_fill(shard) : FILL_UNKNOWN;
	}
	return 0;
}

/* Find out how full the targets are, in the pools whose usage has changed. */
static void co_fn
fills_collect(struct engine *e, struct page *p)
{
	p->pool_nr = 0;
	list_for_each_entry (account, const struct account, due, &e->usage->due) {
		const uint8_t *pool = account->node.key.pool;
		uint32_t i = 0;

		while (i < p->pool_nr && uuid_compare(p->pools[i].pool.data, pool) != 0)
			i++;
		if (i < p->pool_nr || i == PAGE_POOLS)
			continue;
		uuid_copy(p->uuids[i], pool);
		quota__rank_fills__init(&p->pools[i]);
		p->pools[i].pool = msg_uuid(p->uuids[i]);
		p->pools[i].fills =
		    (ProtobufCBinaryData){e->target_nr, &p->fills[(size_t)i * e->target_nr]};
		p->pool_list[p->pool_nr++] = &p->pools[i];
	}
	if (p->pool_nr > 0 && engine_each_target(e, fills_there, p) != 0)
		p->pool_nr = 0;
}

static int co_fn
page_send(struct engine *e, struct page *p, uint64_t round)
{
	Quota__ReportReq req = QUOTA__REPORT_REQ__INIT;
	struct engine_usage *u = e->usage;
	Quota__ReportRep *rep = NULL;
	uint32_t nr;
	int rc;

	for (nr = 0; nr < PAGE_ACCOUNTS && !list_empty(&u->due); nr++) {
		p->accounts[nr] = list_first(&u->due, struct account, due);
		list_del(&p->accounts[nr]->due);
		account_msg(p->accounts[nr], &p->msgs[nr], p->amounts[nr]);
		p->list[nr] = &p->msgs[nr];
	}
	req.rank = e->sb->rank;
	req.incarnation = e->incarnation;
	req.seq = ++u->seq;
	req.whole = u->whole;
	req.last = list_empty(&u->due);
	req.round = round;
	req.accounts = p->list;
	req.n_accounts = nr;
	req.fills = p->pool_list;
	req.n_fills = nr <= PAGE_ACCOUNTS / 2 ? p->pool_nr : 0;
	rc = ms_call(e->ms, OPC_MS_USAGE_REPORT, &req.base, &quota__report_rep__descriptor,
		     (ProtobufCMessage **)&rep, xs_now_fresh_ns(e->sys) + CALL_MS * MS_NS);
	if (rc == 0 && !rep->want_whole) {
		page_answered(e, p, nr, rep);
	} else {
		for (uint32_t i = 0; i < nr; i++)
			account_due(u, p->accounts[i]);
	}
	if (rc == 0 && rep->want_whole) {
		u->whole = u->wanted = true;
		rc = -DER_STALE;
	}
	quota__report_rep__free_unpacked(rep, NULL);
	return rc;
}

static int co_fn
report(struct engine *e)
{
	struct engine_usage *u = e->usage;
	struct page *p = mem_calloc(1, sizeof(*p) + (size_t)PAGE_POOLS * e->target_nr);
	uint64_t round = u->round;
	int rc;

	u->wanted = false;
	atomic_store(&e->usage_changed, false);
	rc = p == NULL ? -DER_NOMEM : collect(e);
	if (rc == 0) {
		if (u->whole)
			htable_for_each (a, struct account, node.hnode, &u->accounts)
				account_due(u, a);
		fills_collect(e, p);
		active_due(e);
		do
			rc = page_send(e, p, round);
		while (rc == 0 && !list_empty(&u->due));
	}
	free(p);
	return rc;
}

static void co_fn
report_run(void *arg)
{
	struct engine *e = arg;
	struct engine_usage *u = e->usage;
	uint64_t retry_us = RETRY_MIN_US;

	while (!e->stopping) {
		if (!u->wanted)
			co_waitq_wait(&u->wake, u->waiter_nr > 0
						    ? xs_now_fresh_ns(e->sys) + retry_us * 1000
						    : 0);
		if (u->waiter_nr == 0)
			retry_us = RETRY_MIN_US;
		else if (!u->wanted && retry_us < RETRY_MAX_US / 2)
			retry_us *= 2;
		if (e->stopping || (!u->wanted && u->waiter_nr == 0))
			continue;
		if (report(e) != 0)
			atomic_store(&e->usage_changed, true);
	}
	list_for_each_entry (account, struct account, active, &u->active)
		co_waitq_wake_all(&account->granted);
	engine_helper_end(e);
}

/* Note the round that the service has named. A round of another term always counts, because a
 * recovered service may have a lower term. */
static void
round_heard(struct engine_usage *u, uint64_t round)
{
	if (round >> ROUND_TERM_SHIFT != u->round >> ROUND_TERM_SHIFT || round > u->round)
		u->round = round;
	report_soon(u);
}

void
engine_usage_beat(struct engine *e, const Mgmt__HeartbeatRep *rep)
{
	struct engine_usage *u = e->usage;
	bool due = atomic_load(&e->usage_changed);
	bool lease_lapsed = xs_now_fresh_ns(e->sys) >= atomic_load(&e->lease_until_ns);

	u->has_maps = true;
	list_for_each_entry (a, struct account, active, &u->active) {
		if (lease_lapsed) /* the service may have given that room to others */
			memset(a->unspent, 0, sizeof(a->unspent));
		due = due || is_idle(e, a) || (a->lent[QUOTA_BYTES] | a->lent[QUOTA_FILES]) != 0;
	}
	if (rep->usage_round != 0)
		round_heard(u, rep->usage_round);
	else if (due)
		report_soon(u);
}

static void
due_handle(struct rpc_in *in, void *arg)
{
	Quota__ReportDue *msg = quota__report_due__unpack(NULL, in->body_len, in->body);
	struct engine *e = arg;

	if (msg != NULL && e->usage->has_maps)
		round_heard(e->usage, msg->round);
	rpc_reply(in, msg != NULL ? 0 : -DER_PROTO, NULL, 0);
	quota__report_due__free_unpacked(msg, NULL);
}

/* --- life --- */

int
engine_usage_start(struct engine *e)
{
	struct engine_usage *u = mem_new(struct engine_usage);
	int rc;

	if (u != NULL)
		u->changes = mem_calloc(e->target_nr, sizeof(*u->changes));
	if (u == NULL || u->changes == NULL) {
		free(u);
		return -DER_NOMEM;
	}
	htable_init(&u->accounts);
	list_init(&u->due);
	list_init(&u->active);
	co_waitq_init(&u->wake);
	u->whole = true;
	e->usage = u;
	rc = rpc_register(e->ep, OPC_ENG_USAGE_DUE, due_handle, e);
	return rc != 0 ? rc : engine_helper(e, report_run, e);
}

void
engine_usage_stop(struct engine *e)
{
	if (e->usage != NULL)
		co_waitq_wake_all(&e->usage->wake);
}

void
engine_usage_fini(struct engine *e)
{
	struct engine_usage *u = e->usage;

	if (u == NULL)
		return;
	htable_for_each (a, struct account, node.hnode, &u->accounts)
		free(a);
	htable_fini(&u->accounts);
	for (uint32_t t = 0; t < e->target_nr; t++)
		free(u->changes[t].v);
	free(u->changes);
	free(u);
}
