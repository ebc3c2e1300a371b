/*
 * Serves `dmg pool resize`, which grows a pool's targets. The running ranks reserve the space. If
 * one cannot, all give it back and nothing has changed. Then the new sizes are committed, and the
 * ranks grow into the space. A rank that misses this request finds the sizes in the pool's
 * settings, so nothing is left for a new leader to finish. A repeated request finds the sizes in
 * place, and only asks the ranks again.
 */
#define LOG_FACILITY "mgmt"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/requests/refusal.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/state/pools/pool_size.h"
#include "server/mgmt/state/pools/census.h"

enum { SIZE_UNIT = 1 << 20 };

struct resize {
	struct mgmt *mgmt;
	struct arena *arena;
	Mgmt__PoolResizeRep *rep;
	uuid_t uuid;
	uint32_t first_nr;         /* targets of the first rank */
	uint32_t target_nr;        /* of all ranks that count in the total size */
	struct tiers was, size;    /* of a target */
	struct ms_answer *answers; /* one for each rank of the pool */
	uint32_t answer_nr;
};

/* --- sizes --- */

/* Count the ranks that hold the pool's data or are about to, and all their targets, including
 * failed ones. */
static void
shares_count(struct resize *r, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		struct target_span span = state_rank_targets(pool, pool->ranks[i]);
		bool in = false;

		for (const struct st_target *t = span.first; t < span.end; t++)
			in |= t->goal == TGT_ROLE_IN;
		r->rep->rank_nr += in;
		r->target_nr += in ? (uint32_t)(span.end - span.first) : 0;
	}
	if (r->target_nr == 0) {
		r->rep->rank_nr = pool->rank_nr;
		r->target_nr = pool->target_nr;
	}
}

/* Divide a new total size between the tiers. Without a ratio only the increase is divided, so that
 * rounding shrinks no tier. An increase below one unit for each tier is ignored, because rounding
 * leaves that much when a request is repeated. */
static int
split_total(struct resize *r, uint64_t total, double ratio)
{
	uint64_t each = total / r->target_nr, was = r->was.scm + r->was.nvme, more;
	char text[2][BYTES_STR_LEN];

	if (each < was)
		return reason_set(r->rep->reason, -DER_INVAL,
				  "a pool cannot shrink: it has %s, and %s were asked for",
				  bytes_fmt_dec(was * r->target_nr, text[0]),
				  bytes_fmt_dec(total, text[1]));
	if (ratio != 0) {
		r->size = tiers_split(each, ratio);
	} else if (each - was >= 2ULL * SIZE_UNIT) {
		more = (uint64_t)((double)(each - was) * ((double)r->was.nvme / (double)was));
		r->size.scm = each - r->was.nvme - more;
		if (r->was.nvme != 0)
			r->size.scm = MIN(r->size.scm, MAX(r->was.scm, MS_SCM_MAX));
		r->size.nvme = each - r->size.scm;
	}
	return 0;
}

static const char *
size_subject(const struct resize *r)
{
	return r->rep->unequal != NULL ? "the first rank" : "each rank";
}

static int
check_tier(struct resize *r, const char *name, uint64_t was, uint64_t wanted, uint64_t max)
{
	char text[2][BYTES_STR_LEN];

	if (wanted < was)
		return reason_set(r->rep->reason, -DER_INVAL,
				  "a tier cannot shrink: %s has %s of %s, and would get %s",
				  size_subject(r), bytes_fmt_dec(was * r->first_nr, text[0]), name,
				  bytes_fmt_dec(wanted * r->first_nr, text[1]));
	if (wanted > was && wanted > max)
		return reason_set(
		    r->rep->reason, -DER_INVAL, "a target can have %s of %s, and would get %s",
		    bytes_fmt_dec(max, text[0]), name, bytes_fmt_dec(wanted, text[1]));
	return 0;
}

static int
choose_sizes(struct resize *r, const Mgmt__PoolResizeReq *msg)
{
	int rc = 0;

	if ((msg->total_bytes != 0) == (msg->scm_bytes != 0 || msg->nvme_bytes != 0) ||
	    !(msg->scm_ratio >= 0 && msg->scm_ratio <= 1))
		return reason_set(r->rep->reason, -DER_INVAL,
				  "give either the total size or sizes of tiers");
	r->size.scm = msg->scm_bytes != 0 ? msg->scm_bytes / r->first_nr : r->was.scm;
	r->size.nvme = msg->nvme_bytes != 0 ? msg->nvme_bytes / r->first_nr : r->was.nvme;
	if (msg->total_bytes != 0)
		rc = split_total(r, msg->total_bytes, msg->scm_ratio);
	r->size = tiers_round(r->size);
	if (rc == 0)
		rc = check_tier(r, "SCM", r->was.scm, r->size.scm, MS_SCM_MAX);
	if (rc == 0)
		rc = check_tier(r, "NVMe", r->was.nvme, r->size.nvme, MS_NVME_MAX);
	if (rc == 0) {
		r->rep->scm_bytes = r->size.scm * r->first_nr;
		r->rep->nvme_bytes = r->size.nvme * r->first_nr;
	}
	return rc;
}

/* Word the refusal for a rank without room. One with a failed device reports no free space. */
static int
refuse_room(struct resize *r, const struct st_rank *rank)
{
	const struct st_pool *pool = state_pool(r->mgmt->st, r->uuid);
	const struct beat *b =
	    ms_rank_alive(r->mgmt, rank) ? ms_beat(r->mgmt, rank->rank, false) : NULL;
	struct tiers more = tiers_times(
	    (struct tiers){r->size.scm - r->was.scm, r->size.nvme - r->was.nvme}, rank->target_nr);
	struct tiers room = state_rank_room(r->mgmt->st, rank, NULL);
	const char *but = "";
	char text[4][BYTES_STR_LEN];

	if (b != NULL && !b->device_failed)
		room = (struct tiers){MIN(room.scm, b->scm_free), MIN(room.nvme, b->nvme_free)};
	if (pool != NULL && !state_pool_needs(pool, rank->rank))
		but = "; it holds no data, so run 'dmg pool release' for it";
	else if (more.scm <= room.scm && more.nvme <= room.nvme)
		but = b != NULL && b->device_failed
			  ? ", but one of its drives is full or has failed; see 'dmg system query'"
			  : ", but its tiers share that space";
	return reason_set(r->rep->reason, -DER_NOSPACE,
			  "%s needs %s more of SCM and %s more of NVMe, and rank %u has %s and %s "
			  "free%s",
			  r->rep->unequal != NULL ? "a rank with so many targets" : "each rank",
			  bytes_fmt_dec(more.scm, text[0]), bytes_fmt_dec(more.nvme, text[1]),
			  rank->rank, bytes_fmt_dec(room.scm, text[2]),
			  bytes_fmt_dec(room.nvme, text[3]), but);
}

/* --- the ranks --- */

static void co_fn
ranks_ask(struct resize *r, struct tiers size, bool only_reserve)
{
	Eng__PoolResizeReq msg = ENG__POOL_RESIZE_REQ__INIT;

	msg.pool = msg_uuid(r->uuid);
	msg.scm_bytes = size.scm;
	msg.nvme_bytes = size.nvme;
	msg.only_reserve = only_reserve;
	ms_fanout(r->mgmt, OPC_ENG_POOL_RESIZE, &msg.base, NULL, r->answers, r->answer_nr,
		  MS_POOL_CREATE_CALL_MS);
}

/* Return the first answer with a permanent error, or NULL. */
static const struct ms_answer *
first_failure(const struct resize *r)
{
	for (const struct ms_answer *a = r->answers; a < r->answers + r->answer_nr; a++)
		if (a->rc != 0 && a->rc != -DER_AGAIN && !ms_is_passing(a->rc))
			return a;
	return NULL;
}

static int co_fn
commit(struct resize *r)
{
	Mgmt__PoolResizeReq sizes = MGMT__POOL_RESIZE_REQ__INIT;
	Ms__Cmd cmd;

	sizes.scm_bytes = r->rep->scm_bytes;
	sizes.nvme_bytes = r->rep->nvme_bytes;
	ms_cmd_start(r->mgmt, &cmd, MS_CMD_POOL_RESIZE);
	cmd.pool = msg_uuid(r->uuid);
	cmd.req.data = arena_alloc(r->arena, mgmt__pool_resize_req__get_packed_size(&sizes));
	if (cmd.req.data == NULL)
		return -DER_NOMEM;
	cmd.req.len = mgmt__pool_resize_req__pack(&sizes, cmd.req.data);
	return ms_commit(r->mgmt, &cmd, NULL);
}

static int co_fn
reserve_and_commit(struct resize *r)
{
	const struct ms_answer *failed;
	int rc;

	ranks_ask(r, r->size, true);
	failed = first_failure(r);
	if (failed == NULL)
		rc = commit(r);
	else if (failed->rc == -DER_NOSPACE)
		rc = refuse_room(r, state_rank(r->mgmt->st, failed->rank));
	else
		rc = reason_set(r->rep->reason, failed->rc, "rank %u cannot reserve the space",
				failed->rank);
	if (rc != 0 && rc != -DER_NOTLEADER)
		ranks_ask(r, r->was, true);
	return rc;
}

static int co_fn
grow(struct resize *r)
{
	Mgmt__PoolResizeRep *rep = r->rep;
	const struct ms_answer *failed;

	ranks_ask(r, r->size, false);
	failed = first_failure(r);
	if (failed != NULL)
		return reason_set(
		    r->rep->reason, failed->rc,
		    "rank %u keeps its old size, and its log says why; mend that, and "
		    "repeat this command",
		    failed->rank);
	for (const struct ms_answer *a = r->answers; a < r->answers + r->answer_nr; a++)
		if (a->rc != 0)
			rep->later_ranks[rep->n_later_ranks++] = a->rank;
	return 0;
}

static int co_fn
resize(struct resize *r, const struct st_pool *pool, const Mgmt__PoolResizeReq *msg)
{
	Mgmt__PoolResizeRep *rep = r->rep;
	const struct st_rank *rank;
	int rc = choose_sizes(r, msg);

	if (rc != 0)
		return rc;
	rank = state_pool_outgrows(r->mgmt->st, pool, r->size);
	if (rank != NULL)
		return refuse_room(r, rank);
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		rank = state_rank(r->mgmt->st, pool->ranks[i]);
		if (state_rank_released(pool, rank->rank))
			continue;
		if (ms_rank_alive(r->mgmt, rank))
			r->answers[r->answer_nr++].rank = rank->rank;
		else if (rank->state != SYS_ST_REMOVED)
			rep->later_ranks[rep->n_later_ranks++] = rank->rank;
	}
	if (r->size.scm > r->was.scm || r->size.nvme > r->was.nvme)
		rc = reserve_and_commit(r);
	return rc != 0 ? rc : grow(r);
}

int co_fn
svc_pool_resize(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolResizeReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	Mgmt__PoolResizeRep *rep = ms_new(req, Mgmt__PoolResizeRep, mgmt__pool_resize_rep__init);
	struct resize r = {.mgmt = mgmt, .arena = &req->arena, .rep = rep};

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if (rep == NULL)
		return -DER_NOMEM;
	rep->reason = arena_alloc(r.arena, REFUSAL_LEN);
	rep->later_ranks = arena_alloc(r.arena, pool->rank_nr * sizeof(*rep->later_ranks));
	r.answers = arena_alloc(r.arena, pool->rank_nr * sizeof(*r.answers));
	if (rep->reason == NULL || rep->later_ranks == NULL || r.answers == NULL)
		return -DER_NOMEM;
	uuid_copy(r.uuid, pool->uuid);
	r.first_nr = state_pool_first_rank_target_nr(pool);
	r.was = pool->size;
	shares_count(&r, pool);
	if (ms_target_counts(r.arena, pool, rep->rank_nr, r.target_nr, &rep->unequal) != 0)
		return -DER_NOMEM;
	rep->status = resize(&r, pool, msg);
	if (rep->status != 0 && rep->reason[0] == '\0')
		return rep->status;
	req->reply = &rep->base;
	return 0;
}
