/*
 * Answers queries about usage from the leader's ledger, so no engine has to scan anything. The
 * answer has a row for each container, project, user or group. A query can wait briefly for a fresh
 * round of reports (rounds.c).
 */
#include "server/mgmt/quota/ledger.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"

enum {
	FRESH_WAIT_MS = 1000,
	RESTART_MS = 10000, /* a new leader expects the former one back within this time */
	RESTART_POLL_MS = 200,
	FRESH_POLL_US = 500,
	PAGE_BYTES = RPC_REPLY_MAX / 2,
};

struct row {
	Quota__Usage usage;
	Quota__Limit limit;
};

struct listing {
	struct ledger *ledger;
	struct arena *arena;
	const Quota__UsageReq *msg;
	bool with_owners;
	Quota__Overhead *overhead;
	Quota__Usage **rows;
	uint32_t nr, cap;
	struct charged *charged; /* of one pool */
	uint32_t charged_nr, charged_cap;
	uint32_t *missing;
	uint32_t missing_nr, missing_cap;
	bool failed; /* memory has run out */
};

/* An account that counts for a user or a group. */
struct charged {
	uint32_t kind;
	const char *name;
	const Quota__Usage *usage;
	bool posix;
};

static void
row_append(struct listing *s, Quota__Usage *usage)
{
	if (mem_grow(&s->rows, NULL, &s->cap, s->nr + 1, sizeof(Quota__Usage *)) != 0)
		s->failed = true;
	else
		s->rows[s->nr++] = usage;
}

/* Strings and uuids point into the state. The reply is packed before anything yields. */
static Quota__Usage *
row_new(struct listing *s, const struct st_pool *pool, const struct st_limits *limits,
	uint32_t kind, uint32_t project, const char *name)
{
	struct row *row = arena_alloc(s->arena, sizeof(*row));
	uint64_t limit[QUOTA_UNIT_NR];

	if (row == NULL) {
		s->failed = true;
		return NULL;
	}
	quota__usage__init(&row->usage);
	quota__limit__init(&row->limit);
	row->usage.by_default = limits_of(limits, kind, project, name, limit);
	row->limit.kind = kind;
	row->limit.project = project;
	row->limit.name = (char *)name;
	row->limit.bytes = limit[QUOTA_BYTES];
	row->limit.files = limit[QUOTA_FILES];
	row->usage.limit = &row->limit;
	row->usage.pool = msg_uuid(pool->uuid);
	row->usage.pool_label = (char *)pool->label;
	return &row->usage;
}

static Quota__Usage *
account_row(struct listing *s, const struct st_cont *cont, const struct st_limit *project,
	    bool posix)
{
	uint32_t number = project != NULL ? project->project : 0;
	const struct account *a = ledger_find(s->ledger, cont, number);
	const struct account *whole = project != NULL ? ledger_find(s->ledger, cont, 0) : a;
	Quota__Usage *u =
	    row_new(s, cont->pool, &cont->limits, project != NULL ? QUOTA_PROJECT : QUOTA_CONTAINER,
		    number, project != NULL ? project->name : "");

	if (u == NULL)
		return NULL;
	u->cont = msg_uuid(cont->uuid);
	u->destroyed = st_cont_is_destroyed(cont);
	u->cont_label = u->destroyed ? "" : (char *)cont->label;
	u->snapshot_nr = cont->snap_nr;
	u->has_files = posix && (whole == NULL || whole->uncounted_nr == 0);
	if (a != NULL) {
		u->bytes = a->own.used[QUOTA_BYTES];
		u->scm_bytes = a->scm_bytes < u->bytes ? a->scm_bytes : u->bytes;
		u->files = u->has_files ? files_of(a->own.used[QUOTA_FILES]) : 0;
	}
	return u;
}

static char *
prop_text(struct listing *s, const struct st_cont *cont, uint32_t type)
{
	size_t len;
	const char *chars = prop_chars(&cont->props, type, &len);
	char *text = arena_alloc(s->arena, len + 1);

	s->failed |= text == NULL;
	return text != NULL ? memcpy(text, chars, len) : "";
}

static void
charge(struct listing *s, struct charged c)
{
	s->failed |=
	    mem_grow(&s->charged, NULL, &s->charged_cap, s->charged_nr + 1, sizeof(c)) != 0;
	if (!s->failed)
		s->charged[s->charged_nr++] = c;
}

/* List the container, with `whole` also its projects, and note for whom they count. */
static void
accounts_list(struct listing *s, const struct st_cont *cont, bool whole)
{
	const bool posix =
	    prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX;
	Quota__Usage *u = account_row(s, cont, NULL, posix);
	char *owner = prop_text(s, cont, DAOS_PROP_CO_OWNER);

	row_append(s, u);
	if (s->failed || !whole)
		return;
	if (s->with_owners && s->msg->cont_handle.len == 0)
		u->owner = owner;
	if (cont_counts_for_owner(cont))
		charge(s, (struct charged){QUOTA_USER, owner, u, posix});
	charge(s, (struct charged){QUOTA_GROUP, prop_text(s, cont, DAOS_PROP_CO_OWNER_GROUP), u,
				   posix});
	for (const struct st_limit *p = cont->limits.v; p < cont->limits.v + cont->limits.nr; p++) {
		if (p->kind != QUOTA_PROJECT ||
		    (s->msg->one_project && p->project != s->msg->project))
			continue;
		u = account_row(s, cont, p, posix);
		if (!limit_is_users(p) || s->msg->one_project)
			row_append(s, u);
		if (p->user == NULL || u == NULL)
			continue;
		if (s->msg->all_users ||
		    (strcmp(p->user, owner) != 0 &&
		     (!limit_is_users(p) || s->msg->one_project || (u->bytes | u->files) != 0)))
			charge(s, (struct charged){QUOTA_USER, p->user, u, posix});
	}
}

static int
charged_cmp(const void *a, const void *b)
{
	const struct charged *x = a, *y = b;

	return x->kind != y->kind ? (int)x->kind - (int)y->kind : strcmp(x->name, y->name);
}

/* Add a row for each user and group that has been charged. With cont, one that has a limit shows
 * its usage in the whole pool. Of those without a limit, only the container's users appear. */
static void
owners_list(struct listing *s, const struct st_pool *pool, const struct st_cont *cont)
{
	const struct charged *c = s->charged, *end = c + s->charged_nr;
	uint32_t *projects = arena_alloc(s->arena, (s->charged_nr + 1) * sizeof(*projects));

	s->failed |= projects == NULL;
	if (s->charged_nr > 0)
		qsort(s->charged, s->charged_nr, sizeof(*c), charged_cmp);
	while (!s->failed && c < end) {
		const struct charged *first = c;
		const struct tally *t =
		    cont != NULL ? ledger_owner(s->ledger, pool, c->kind, c->name) : NULL;
		Quota__Usage *u = row_new(s, pool, &pool->limits, c->kind, 0, c->name);

		if (u == NULL)
			return;
		u->has_files = true;
		u->projects = projects + (c - s->charged);
		for (; c < end && charged_cmp(c, first) == 0; c++) {
			if (cont != NULL && c->usage->limit->project != 0)
				u->projects[u->n_projects++] = c->usage->limit->project;
			u->bytes += c->usage->bytes;
			u->scm_bytes += c->usage->scm_bytes;
			u->files += c->usage->files;
			u->has_files &= c->usage->has_files || !c->posix || t != NULL;
		}
		if (t != NULL) {
			u->bytes = t->used[QUOTA_BYTES];
			u->files = files_of(t->used[QUOTA_FILES]);
		}
		if (cont == NULL || t != NULL || first->usage->limit->kind == QUOTA_PROJECT)
			row_append(s, u);
	}
	s->charged_nr = 0;
}

static void
missing_note(struct listing *s, const struct st_pool *pool)
{
	uint32_t *ranks = arena_alloc(s->arena, pool->rank_nr * sizeof(*ranks));
	uint32_t nr = ranks != NULL ? ledger_counting_ranks(pool, ranks) : 0;

	s->failed |= ranks == NULL;
	for (uint32_t i = 0; i < nr && !s->failed; i++) {
		const struct ledger_rank *r = ledger_rank(s->ledger, ranks[i], false);

		if ((r != NULL && r->full_list_nr > 0) ||
		    u32s_has(s->missing, s->missing_nr, ranks[i]))
			continue;
		s->failed = mem_grow(&s->missing, NULL, &s->missing_cap, s->missing_nr + 1,
				     sizeof(*s->missing)) != 0;
		if (!s->failed)
			s->missing[s->missing_nr++] = ranks[i];
	}
}

static void
pool_list(struct listing *s, const struct st_pool *pool)
{
	static const Quota__Usage nothing = QUOTA__USAGE__INIT;
	const struct st_limit *l = pool->limits.v, *end = l + pool->limits.nr;

	for (uint32_t i = 0; !s->failed && i < pool->conts.nr; i++)
		accounts_list(s, pool->conts.v[i], s->with_owners);
	for (; s->with_owners && l < end && l->kind != QUOTA_DEFAULT_USER; l++)
		charge(s, (struct charged){l->kind, l->name, &nothing});
	owners_list(s, pool, NULL);
	if (s->with_owners && limits_find(&pool->limits, QUOTA_DEFAULT_USER, 0, "") != NULL)
		row_append(s, row_new(s, pool, &pool->limits, QUOTA_DEFAULT_USER, 0, ""));
	missing_note(s, pool);
}

/* Return the container that a member names, or NULL. */
static const struct st_cont *
named_cont(const struct state *st, const struct ms_req *req)
{
	const Quota__UsageReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(st, msg->pool);
	uuid_t uuid;

	return req->from_member && pool != NULL && uuid_parse(msg->cont, uuid) == 0
		   ? state_cont(pool, uuid)
		   : NULL;
}

static int
rows_list(struct mgmt *mgmt, const struct ms_req *req, struct listing *s)
{
	const Quota__UsageReq *msg = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &msg->cont_handle);
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);

	s->with_owners = req->from_member && msg->pool_handle.len == 0;
	if (msg->cont_handle.len != 0) {
		if (h == NULL)
			return -DER_NO_HDL;
		accounts_list(s, h->cont, true);
		owners_list(s, h->pool, h->cont);
		missing_note(s, h->pool);
	} else if (msg->cont[0] != '\0') {
		const struct st_cont *cont = named_cont(mgmt->st, req);

		if (cont == NULL)
			return -DER_NONEXIST;
		accounts_list(s, cont, false);
	} else if (s->with_owners && msg->pool[0] == '\0') {
		for (uint32_t i = 0; i < mgmt->st->pools.nr; i++)
			if (((const struct st_pool *)mgmt->st->pools.v[i])->state == POOL_ST_READY)
				pool_list(s, mgmt->st->pools.v[i]);
	} else {
		if (pool == NULL || pool->state != POOL_ST_READY)
			return -DER_NONEXIST;
		if (!ms_may_see_pool(mgmt, req, pool, &msg->pool_handle))
			return -DER_NO_HDL;
		pool_list(s, pool);
	}
	return s->failed ? -DER_NOMEM : 0;
}

/* Wait a little for a round that begins from now on, or else for a new leader's first one. */
static int co_fn
figures_await(struct mgmt *mgmt, bool fresh, struct ledger **ret_ledger)
{
	uint64_t until_ns = xs_now_fresh_ns(mgmt->xs) + FRESH_WAIT_MS * MS_NS, round = 0;

	for (uint64_t pause_us = FRESH_POLL_US;; pause_us += pause_us / 2) {
		struct ledger *l;

		if (!mgmt->leading || mgmt->stopping)
			return -DER_NOTLEADER;
		*ret_ledger = l = ledger_of(mgmt);
		if (l == NULL)
			return -DER_NOMEM;
		if (round == 0)
			round = fresh ? l->round + 1
				      : (l->round >> ROUND_TERM_SHIFT << ROUND_TERM_SHIFT) + 1;
		if (l->ended_round >= round || xs_now_fresh_ns(mgmt->xs) >= until_ns)
			return 0;
		round_hurry(mgmt, l);
		co_sleep_ns(pause_us * 1000);
	}
}

static int
page_make(struct ms_req *req, const struct listing *s)
{
	Quota__UsageRep *rep = ms_new(req, Quota__UsageRep, quota__usage_rep__init);
	uint32_t first = s->msg->skip < s->nr ? s->msg->skip : s->nr, end = first;

	if (rep == NULL)
		return -DER_NOMEM;
	for (size_t bytes = 0; end < s->nr && bytes < PAGE_BYTES; end++)
		bytes += quota__usage__get_packed_size(s->rows[end]) + 4;
	rep->more = end < s->nr;
	rep->overhead = s->overhead;
	rep->n_rows = end - first;
	if (rep->n_rows > 0)
		rep->rows =
		    arena_dup(s->arena, s->rows + first, rep->n_rows * sizeof(Quota__Usage *));
	rep->n_missing_ranks = s->missing_nr;
	if (s->missing_nr > 0)
		rep->missing_ranks =
		    arena_dup(s->arena, s->missing, s->missing_nr * sizeof(*s->missing));
	req->reply = &rep->base;
	return (rep->n_rows > 0 && rep->rows == NULL) ||
		       (s->missing_nr > 0 && rep->missing_ranks == NULL)
		   ? -DER_NOMEM
		   : 0;
}

/* Tell whether a user's query should wait for a rank of which a new leader has no figures yet. */
static bool
awaits_restart(struct mgmt *mgmt, const struct listing *s)
{
	return s->missing_nr > 0 && s->msg->fresh && s->msg->cont_handle.len != 0 &&
	       xs_now_fresh_ns(mgmt->xs) - s->ledger->created_ns < RESTART_MS * MS_NS;
}

/* Ask the engines what only snapshots hold, and what waits for parity. NULL: they cannot tell. */
static Quota__Overhead *co_fn
overhead_ask(struct mgmt *mgmt, struct ms_req *req)
{
	const Quota__UsageReq *asked = req->msg;
	const struct st_handle *h = ms_cont_handle(mgmt, &asked->cont_handle);
	const struct st_cont *c = h != NULL ? h->cont : named_cont(mgmt->st, req);
	Quota__Overhead *sum = ms_new(req, Quota__Overhead, quota__overhead__init);
	Eng__OverheadReq msg = ENG__OVERHEAD_REQ__INIT;
	struct ms_answer *answers;
	uint32_t nr = 0;
	uuid_t pool, cont;

	if (c == NULL || sum == NULL ||
	    (answers = mem_calloc(c->pool->rank_nr, sizeof(*answers))) == NULL)
		return NULL;
	for (uint32_t i = 0; i < c->pool->rank_nr; i++) {
		if (ms_rank_runs(mgmt, state_rank(mgmt->st, c->pool->ranks[i])))
			answers[nr++].rank = c->pool->ranks[i];
		else
			sum->partial |= state_pool_needs(c->pool, c->pool->ranks[i]);
	}
	uuid_copy(pool, c->pool->uuid);
	uuid_copy(cont, c->uuid);
	msg.pool = msg_uuid(pool);
	msg.cont = msg_uuid(cont);
	msg.snaps_version = c->snaps_at + c->pool->map_version; /* shards may have moved */
	if (c->snap_nr > 0) {
		msg.oldest_snap = c->snaps[0].epoch;
		msg.newest_snap = c->snaps[c->snap_nr - 1].epoch;
	}
	(void)ms_fanout(mgmt, OPC_ENG_OVERHEAD, &msg.base, &eng__overhead_rep__descriptor, answers,
			nr, MS_POOL_QUERY_CALL_MS);
	for (uint32_t i = 0; i < nr; i++) {
		const Eng__OverheadRep *rep = (const Eng__OverheadRep *)answers[i].rep;

		sum->partial |= rep == NULL || rep->partial;
		sum->snapshot_bytes += rep != NULL ? rep->snapshot_bytes : 0;
		sum->parity_wait_bytes += rep != NULL ? rep->parity_wait_bytes : 0;
	}
	ms_answers_free(answers, nr);
	return sum;
}

int co_fn
svc_usage_query(struct mgmt *mgmt, struct ms_req *req)
{
	struct listing s = {.arena = &req->arena, .msg = req->msg};
	int rc;

	if (s.msg->overhead)
		s.overhead = overhead_ask(mgmt, req);
	for (;; co_sleep_ns(RESTART_POLL_MS * MS_NS)) {
		s.nr = s.missing_nr = 0;
		rc = figures_await(mgmt, s.msg->fresh, &s.ledger);
		if (rc == 0)
			rc = rows_list(mgmt, req, &s);
		if (rc != 0 || !awaits_restart(mgmt, &s))
			break;
	}
	if (rc == 0)
		rc = page_make(req, &s);
	free(s.rows);
	free(s.charged);
	free(s.missing);
	return rc;
}

uint64_t
ms_cont_bytes(struct mgmt *mgmt, const struct st_cont *cont)
{
	const struct ledger *l = ledger_of(mgmt);
	const struct account *a = l != NULL ? ledger_find(l, cont, 0) : NULL;

	return a != NULL ? a->own.used[QUOTA_BYTES] : 0;
}

bool
ledger_is_complete(struct ledger *l, const struct st_pool *pool)
{
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		const struct ledger_rank *r = ledger_rank(l, t->rank, false);

		if (!map_role_has_shards(t->role))
			continue;
		/* A target that has left counts by its rank's last report, unless that report
		 * lacked it. */
		if (r == NULL ||
		    (quota_target_counts(t->role, t->state) ? !r->known
							    : !r->was_known || st_target_failed(t)))
			return false;
	}
	return true;
}

bool
ms_cont_reported_empty(struct mgmt *mgmt, const struct st_cont *cont)
{
	struct ledger *l = ledger_of(mgmt);
	const struct account *a = l != NULL ? ledger_find(l, cont, 0) : NULL;

	if (l == NULL || !ledger_is_complete(l, cont->pool))
		return false;
	if (a == NULL)
		return true;
	if (a->has_dropped)
		return false;
	if (prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) != DAOS_PROP_CO_LAYOUT_POSIX)
		return a->own.used[QUOTA_BYTES] == 0;
	return a->uncounted_nr == 0 && a->own.used[QUOTA_FILES] == 0;
}
