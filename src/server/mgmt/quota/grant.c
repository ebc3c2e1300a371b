/*
 * Handles an engine's report of usage, and computes the allowances in the answer. An allowance is
 * the amount that an engine may spend without asking again.
 *
 * The room under a limit is what is neither used nor reserved. An engine gets a fraction of the
 * room that shrinks with the number of engines that have an allowance, so allowances become small
 * as the limit comes near. The room reaches half a percent beyond the limit, and an update that
 * does not fit in it may go up to a small margin beyond that. Usage therefore gets to the limit in
 * a few rounds. The service refuses only by what was measured, never by what is merely reserved.
 */
#include "base/bounds.h"
#include "server/mgmt/quota/ledger.h"

#include <daos_errno.h>

enum { MARGIN_BYTES = 64 << 20, EXEMPT_BYTES = 32 << 20, EXEMPT_FILES = 1 << 16 };

/* Lower *allowance to what this tally's limit leaves now, and *most to what it could leave if
 * nothing were reserved. u is the unit, and m the engine's report. */
static void
tally_judge(const struct ledger *l, struct tally *t, int u, const Quota__Account *m,
	    uint64_t *allowance, uint64_t *most)
{
	uint64_t limit = t->limit[u], used = u == QUOTA_FILES ? files_of(t->used[u]) : t->used[u];
	uint64_t margin = max_u64(limit / 100, u == QUOTA_BYTES ? MARGIN_BYTES : 0);
	uint64_t taken = used + sub_or_zero(t->reserved[u], quota_amount_get(m->unspent, u));
	uint64_t room = used < limit ? sub_or_zero(limit + limit / 200, taken) : 0;
	uint64_t reachable = used < limit ? limit + margin - used : 0;
	uint64_t first = quota_amount_get(m->first_need, u);
	uint64_t part =
	    max_u64(room / (2 * (t->holder_nr + 1)), min_u64(room, quota_amount_get(m->need, u)));

	if (room > 0 && part < first)
		part = first <= sub_or_zero(limit + margin, taken) ? first : 0;
	/* If a large need, such as a reservation, fails only because of other engines' allowances,
	 * those get no more than they need for a while. */
	if (part < first && first <= reachable)
		t->starved_round = l->round;
	else if (t->starved_round + 1 >= l->round && t->starved_round != 0)
		part = min_u64(part, quota_amount_get(m->need, u));
	if (first != 0 && used + first > limit)
		t->unmet_ns[u] = l->began_ns;
	*allowance = min_u64(*allowance, part);
	*most = min_u64(*most, reachable);
}

/* Tell whether updates that take no allowance, such as renames, have raised the usage too far
 * beyond the limit. */
static bool
tally_blocks(struct tally *t, int u)
{
	uint64_t limit = t->limit[u], used = u == QUOTA_FILES ? files_of(t->used[u]) : t->used[u];

	if (limit == 0 || used < limit) {
		t->least_over[u] = 0;
		return false;
	}
	if (t->least_over[u] == 0 || used < t->least_over[u])
		t->least_over[u] = used;
	return used - t->least_over[u] >
	       max_u64(limit / 100, u == QUOTA_BYTES ? EXEMPT_BYTES : EXEMPT_FILES);
}

struct answer {
	Quota__Grant grant;
	Quota__Amount allowance, most;
};

/* Compute the grant for one account. Returns false if not all ranks have reported yet. Sets *hurry
 * if the answer would profit from fresh figures. */
static bool
account_judge(struct mgmt *mgmt, struct ledger *l, struct account *a, const Quota__Account *m,
	      struct answer *ret, bool *hurry)
{
	uint64_t allowance[QUOTA_UNIT_NR] = {QUOTA_UNLIMITED, QUOTA_UNLIMITED};
	uint64_t most[QUOTA_UNIT_NR] = {QUOTA_UNLIMITED, QUOTA_UNLIMITED};
	bool limited = false, starves = false, refused = false;
	bool sure = round_is_recent(mgmt, l) && a->pool->unsure_until_ns == 0;

	quota__grant__init(&ret->grant);
	for (int u = 0; u < (a->posix ? QUOTA_UNIT_NR : QUOTA_FILES); u++) {
		for (int i = 0; i < TALLY_NR; i++)
			if (a->tallies[i] != NULL && a->tallies[i]->limit[u] != 0)
				tally_judge(l, a->tallies[i], u, m, &allowance[u], &most[u]);
		limited |= allowance[u] != QUOTA_UNLIMITED;
		starves |= allowance[u] < quota_amount_get(m->first_need, u);
		refused |= most[u] < quota_amount_get(m->first_need, u);
	}
	if (limited && l->ended_round < a->pool->ready_round) {
		*hurry = true;
		return false;
	}
	*hurry |= starves && !(refused && sure);
	for (int i = 0; i < TALLY_NR; i++)
		for (int u = 0; a->tallies[i] != NULL && u < QUOTA_UNIT_NR; u++)
			ret->grant.blocked |= tally_blocks(a->tallies[i], u);
	ret->grant.version = a->pool->limits_version;
	ret->grant.allowance = quota_amount_set(&ret->allowance, allowance);
	ret->grant.most = sure ? quota_amount_set(&ret->most, most) : NULL;
	return true;
}

static int
share_of(struct mgmt *mgmt, struct ledger *l, uint32_t rank, const Quota__Account *m,
	 struct account **ret_account, struct share **ret_share)
{
	struct quota_key key;

	if (m->pool.len != sizeof(uuid_t) || m->cont.len != sizeof(uuid_t) ||
	    m->project > PROJECT_MAX)
		return -DER_INVAL;
	key = quota_key_of(m->pool.data, m->cont.data, m->project);
	return ledger_share(l, mgmt->st, &key, rank, ret_account, ret_share);
}

static int
figures_take(struct mgmt *mgmt, struct ledger *l, struct ledger_rank *r, const Quota__Account *m)
{
	struct share *share,
	    to = {r->rank, r->full_list_nr, m->scm_bytes, m->nvme_bytes, m->entries, m->uncounted};
	struct account *a;
	int rc = share_of(mgmt, l, r->rank, m, &a, &share);

	if (rc != 0 || share == NULL)
		return rc;
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		to.held[u] = quota_amount_get(m->unspent, u) + quota_amount_get(m->lent, u);
	if (to.scm_bytes + to.nvme_bytes < share->scm_bytes + share->nvme_bytes &&
	    ledger_keeps_figures(a, r)) {
		to.scm_bytes = share->scm_bytes;
		to.nvme_bytes = share->nvme_bytes;
	}
	if (to.entries < share->entries && ledger_keeps_figures(a, r))
		to.entries = share->entries;
	ledger_share_set(a, share, &to);
	ledger_spend(l, a, m->spent);
	ledger_share_put(l, a, share);
	return 0;
}

/* Grant an allowance, and reserve it. The engine may spend its old one until the answer arrives, so
 * a smaller allowance frees nothing before its next report. */
static int
grant_make(struct mgmt *mgmt, struct ledger *l, const struct ledger_rank *r,
	   const Quota__Account *m, struct answer *ret, bool *ret_made, bool *hurry)
{
	struct share *share, to;
	struct account *a;
	int rc = share_of(mgmt, l, r->rank, m, &a, &share);

	*ret_made = false;
	if (rc != 0 || share == NULL)
		return rc;
	*ret_made = account_judge(mgmt, l, a, m, ret, hurry);
	to = *share;
	to.full_list_nr = r->full_list_nr;
	for (int u = 0; *ret_made && u < QUOTA_UNIT_NR; u++) {
		uint64_t allowance = quota_amount_get(ret->grant.allowance, u);

		if (allowance != QUOTA_UNLIMITED)
			to.held[u] += sub_or_zero(allowance, quota_amount_get(m->unspent, u));
	}
	ledger_share_set(a, share, &to);
	ledger_share_put(l, a, share);
	return 0;
}

static int
grants_make(struct mgmt *mgmt, struct ledger *l, const struct ledger_rank *r, struct ms_req *req,
	    Quota__ReportRep *rep)
{
	const Quota__ReportReq *msg = req->msg;
	struct answer *answers = arena_alloc(&req->arena, msg->n_accounts * sizeof(*answers));
	bool made, hurry = false;
	int rc = 0;

	rep->grants = arena_alloc(&req->arena, msg->n_accounts * sizeof(Quota__Grant *));
	if (answers == NULL || rep->grants == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; rc == 0 && i < msg->n_accounts; i++) {
		if (msg->accounts[i]->unspent == NULL)
			continue;
		rc = grant_make(mgmt, l, r, msg->accounts[i], &answers[i], &made, &hurry);
		answers[i].grant.index = i;
		if (made)
			rep->grants[rep->n_grants++] = &answers[i].grant;
	}
	if (hurry)
		round_hurry(mgmt, l);
	return rc;
}

/* A deposed leader may still answer. That is safe, because an engine tells the next leader all
 * allowances that it holds. */
int co_fn
svc_usage_report(struct mgmt *mgmt, struct ms_req *req)
{
	const Quota__ReportReq *msg = req->msg;
	const struct st_rank *rank = state_member(mgmt->st, msg->rank);
	Quota__ReportRep *rep = ms_new(req, Quota__ReportRep, quota__report_rep__init);
	struct ledger *l = ledger_of(mgmt);
	struct ledger_rank *r;
	int rc = 0;

	if (rank == NULL || rank->incarnation != msg->incarnation)
		return -DER_STALE;
	r = l != NULL ? ledger_rank(l, msg->rank, true) : NULL;
	if (rep == NULL || r == NULL)
		return -DER_NOMEM;
	if (r->incarnation != msg->incarnation)
		r->known = r->listing = false;
	else if (msg->seq < r->seq)
		return -DER_STALE;
	req->reply = &rep->base;
	r->incarnation = msg->incarnation;
	r->seq = msg->seq;
	r->may_hold = true;
	r->full_list_nr += msg->whole;
	r->listing |= msg->whole;
	rep->want_whole = !r->known && !r->listing;
	for (size_t i = 0; rc == 0 && !rep->want_whole && i < msg->n_accounts; i++)
		rc = figures_take(mgmt, l, r, msg->accounts[i]);
	if (rc != 0 || rep->want_whole)
		return rc;
	ledger_fills_take(l, mgmt->st, msg);
	if (msg->last && r->listing) {
		ledger_sweep(l, r);
		r->listing = false;
		r->known = r->was_known = true;
	}
	if (msg->last)
		r->round = msg->round;
	round_check(mgmt, l);
	return grants_make(mgmt, l, r, req, rep);
}
