/*
 * Detects reverted storage, such as a restored backup or an earlier snapshot of a virtual machine.
 * The handlers of joins and heartbeats call this file first.
 *
 * An engine stores an epoch ceiling, which is above all epochs that it has written. After a write
 * it raises the ceiling, and reports it in a heartbeat as its "mark". Storage whose ceiling is
 * below the rank's highest mark is therefore outdated: it lacks writes. The leader logs the marks
 * every RECORD_EVERY_MS while they change. It logs the first mark of each run of an engine before
 * it grants a lease, and the first one after a pause at once. restart.c covers the writes after the
 * last mark.
 *
 * A rank with outdated storage does not join. It goes through these steps, and repeats them after a
 * crash:
 *
 * 1. The leader names the mark, and the engine confirms it. A delayed duplicate of an old request
 *    thus changes nothing.
 * 2. When the other ranks are known to have all redundant data, the leader records that the rank
 *    lacks everything.
 * 3. The engine discards its redundant data, raises its ceiling to the mark, and joins.
 *
 * If the others may not have everything, step 2 waits for an administrator. The engine then keeps
 * the shards of which it may have the last copy (state/state_cost.c).
 *
 * The check also works the other way round. Each engine stores the highest of its marks that the
 * service has logged. If the log lacks that one, the service itself has been reverted, and the data
 * on its replicas' disks may have been too. The leader then grants no lease until the service is
 * recovered. The recovery keeps one of the two histories, and the ranks of the other one count as
 * outdated.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "server/mgmt/leader/cost.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/recovery/reconcile.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_cost.h"
#include "server/mgmt/state/pools/state_groups.h"

enum { RECORD_EVERY_MS = 2000, TEST_EVERY_MS = 2000 };

/* Return what this leader knows of the rank's storage. Returns NULL without memory, or if nothing
 * is known and `make` is false. */
static struct rank_storage *
storage_of(struct mgmt *mgmt, uint32_t rank, bool make)
{
	struct beat *b = ms_beat(mgmt, rank, make);

	if (mgmt->marks.epoch != mgmt->epoch) {
		mgmt->marks = (struct ms_marks){.epoch = mgmt->epoch};
		for (uint32_t i = 0; i < mgmt->beat_nr; i++)
			mgmt->beats[i].storage = (struct rank_storage){0};
	}
	return b != NULL ? &b->storage : NULL;
}

static uint64_t
mark_of(struct mgmt *mgmt, const struct st_rank *rank)
{
	const struct rank_storage *s = storage_of(mgmt, rank->rank, false);

	return s != NULL && s->mark > rank->mark ? s->mark : rank->mark;
}

enum storage_age
ms_storage_age(struct mgmt *mgmt, uint32_t rank_nr)
{
	const struct rank_storage *s = storage_of(mgmt, rank_nr, false);
	const struct st_rank *rank = state_rank(mgmt->st, rank_nr);

	if (s == NULL || rank == NULL || rank->state == SYS_ST_ADMIN_EXCLUDED ||
	    (s->age == STORAGE_NEWER && (rank->mark_flags & MARK_MAY_BE_NEWER) != 0))
		return STORAGE_UNKNOWN;
	return s->age;
}

static enum storage_age
age_of(struct mgmt *mgmt, const struct st_rank *rank, const Mgmt__StorageReport *report)
{
	if (report->ceiling < mark_of(mgmt, rank))
		return STORAGE_OUTDATED;
	if (!reconcile_is_newer(mgmt->st, rank, report->recorded, report->heard))
		return STORAGE_CURRENT;
	log_every(60000, LOG_LVL_CRIT,
		  "the management service is older than the storage of rank %u, so no rank serves; "
		  "see 'dmg system query'",
		  rank->rank);
	mgmt->marks.any_newer = true;
	return STORAGE_NEWER;
}

bool
ms_marks_allow_leases(struct mgmt *mgmt)
{
	bool any = false;

	for (uint32_t i = 0; mgmt->marks.any_newer && !any && i < mgmt->st->rank_nr; i++)
		any = ms_storage_age(mgmt, mgmt->st->ranks[i]->rank) == STORAGE_NEWER;
	mgmt->marks.any_newer = any;
	return !any;
}

/* Refuse a rank whose storage is newer than the service. The rank counts as heard, so that it is
 * not marked down. */
static int
refuse_newer(struct mgmt *mgmt, uint32_t rank)
{
	ms_heard(mgmt, ms_beat(mgmt, rank, false));
	return -DER_AGAIN;
}

/* --- recording --- */

static int co_fn
marks_commit(struct mgmt *mgmt, uint32_t *ranks, uint64_t *marks, uint32_t nr)
{
	Ms__Cmd cmd;

	ms_cmd_start(mgmt, &cmd, MS_CMD_STORAGE_MARKS);
	cmd.ranks = ranks;
	cmd.marks = marks;
	cmd.n_ranks = cmd.n_marks = nr;
	return ms_commit(mgmt, &cmd, NULL);
}

int co_fn
ms_marks_record(struct mgmt *mgmt)
{
	uint32_t *ranks = mem_calloc(mgmt->st->rank_nr + 1, sizeof(*ranks)), nr = 0;
	uint64_t *marks = mem_calloc(mgmt->st->rank_nr + 1, sizeof(*marks));
	int rc = ranks != NULL && marks != NULL ? 0 : -DER_NOMEM;

	for (uint32_t i = 0; rc == 0 && i < mgmt->st->rank_nr; i++) {
		ranks[nr] = mgmt->st->ranks[i]->rank;
		marks[nr] = mark_of(mgmt, mgmt->st->ranks[i]);
		nr += marks[nr] > mgmt->st->ranks[i]->mark;
	}
	if (rc == 0 && nr > 0)
		rc = marks_commit(mgmt, ranks, marks, nr);
	mgmt->marks.unrecorded |= rc != 0;
	free(ranks);
	free(marks);
	return rc;
}

static void co_fn
record_run(void *arg)
{
	struct mgmt *mgmt = arg;

	do {
		mgmt->marks.recorded_ns = xs_now_ns(mgmt->xs);
		mgmt->marks.unrecorded = mgmt->marks.urgent = false;
	} while (ms_marks_record(mgmt) == 0 && mgmt->marks.urgent);
	mgmt->marks.recording = false;
	ms_leave(mgmt);
}

static void
record_if_due(struct mgmt *mgmt)
{
	struct ms_marks *m = &mgmt->marks;

	if (m->unrecorded && !m->recording &&
	    (m->urgent || xs_now_ns(mgmt->xs) - m->recorded_ns >= RECORD_EVERY_MS * MS_NS))
		m->recording = ms_spawn(mgmt, record_run, mgmt) == 0;
}

int co_fn
svc_storage_mark(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__HeartbeatReq *msg = req->msg;
	const struct st_rank *rank = state_rank(mgmt->st, msg->rank);
	struct rank_storage *s = rank != NULL ? storage_of(mgmt, msg->rank, false) : NULL;

	if (s == NULL || msg->storage == NULL || rank->incarnation != msg->incarnation ||
	    age_of(mgmt, rank, msg->storage) != STORAGE_CURRENT ||
	    msg->storage->mark <= mark_of(mgmt, rank))
		return 0;
	s->previous = mark_of(mgmt, rank);
	s->previous_ns = xs_now_ns(mgmt->xs);
	s->mark = msg->storage->mark;
	mgmt->marks.unrecorded = mgmt->marks.urgent = true;
	record_if_due(mgmt);
	return 0;
}

/* Tell whether the report is older than the last mark only because it was delayed. A heartbeat
 * waits until the leadership is confirmed, so a mark that was sent later can be handled first. */
static bool
is_late_heartbeat(struct mgmt *mgmt, const struct rank_storage *s,
		  const Mgmt__StorageReport *report)
{
	return s->previous_ns != 0 && report->ceiling >= s->previous &&
	       xs_now_ns(mgmt->xs) - s->previous_ns < 2 * HEARTBEAT_MS * MS_NS;
}

int co_fn
ms_marks_heartbeat(struct mgmt *mgmt, const Mgmt__HeartbeatReq *msg)
{
	const struct st_rank *rank = state_rank(mgmt->st, msg->rank);
	const Mgmt__StorageReport *report = msg->storage;
	struct rank_storage *s;
	enum storage_age age;

	if (report == NULL || rank == NULL || rank->incarnation != msg->incarnation ||
	    rank->state == SYS_ST_ADMIN_EXCLUDED)
		return 0;
	s = storage_of(mgmt, rank->rank, true);
	if (s == NULL)
		return -DER_NOMEM;
	age = is_late_heartbeat(mgmt, s, report) ? STORAGE_CURRENT : age_of(mgmt, rank, report);
	/* Either the engine was reverted with its memory, or this heartbeat is late. The engine
	 * must join again, and the join shows which it was. */
	if (age == STORAGE_OUTDATED)
		return -DER_STALE;
	s->age = age;
	s->checked_ns = xs_now_fresh_ns(mgmt->xs);
	if (age == STORAGE_NEWER)
		return refuse_newer(mgmt, rank->rank);
	if (report->mark > s->mark) {
		s->mark = report->mark;
		mgmt->marks.unrecorded = true;
		/* A crash of the leader's own rank would lose the mark. */
		mgmt->marks.urgent |= rank->rank == ms_leader_rank(mgmt);
	}
	if (report->record_now && report->mark > rank->mark)
		return marks_commit(mgmt, &(uint32_t){msg->rank}, &(uint64_t){report->mark}, 1);
	record_if_due(mgmt);
	return 0;
}

Mgmt__StorageMarks *
ms_marks_msg(struct mgmt *mgmt, struct arena *a, uint32_t rank_nr)
{
	struct {
		Mgmt__StorageMarks msg;
		uint32_t ranks[RNODE_SERVERS_MAX];
		uint64_t marks[RNODE_SERVERS_MAX];
	} *m = arena_alloc(a, sizeof(*m));
	size_t nr = 0;

	if (m == NULL)
		return NULL;
	mgmt__storage_marks__init(&m->msg);
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		if (rank->rank == rank_nr)
			m->msg.recorded = rank->mark;
		if (rank->raft_id == 0 || nr == RNODE_SERVERS_MAX)
			continue;
		m->ranks[nr] = rank->rank;
		m->marks[nr++] = mark_of(mgmt, rank);
	}
	m->msg.ranks = m->ranks;
	m->msg.marks = m->marks;
	m->msg.n_ranks = m->msg.n_marks = nr;
	return &m->msg;
}

void
ms_marks_forget(struct mgmt *mgmt, uint32_t rank)
{
	struct rank_storage *s = storage_of(mgmt, rank, false);

	if (s != NULL)
		*s = (struct rank_storage){0};
}

/* --- outdated storage --- */

/* Tell whether the rank's storage is known to be current. A rank that has not been heard since the
 * outdated one returned may have been restored with it. */
static bool
is_trusted(struct mgmt *mgmt, const struct st_rank *rank, uint64_t since_ns)
{
	return ms_storage_age(mgmt, rank->rank) == STORAGE_CURRENT && ms_rank_alive(mgmt, rank) &&
	       !ms_rank_gone(mgmt, rank->rank) &&
	       storage_of(mgmt, rank->rank, false)->checked_ns > since_ns;
}

struct doubt {
	struct mgmt *mgmt;
	uint64_t since_ns;
};

static bool
is_in_doubt(const void *arg, const struct st_target *t)
{
	const struct doubt *s = arg;

	if (t->leave == TGT_ROLE_OUT && st_target_wanted_out(t) && t->copy_to == 0)
		return false; /* it was given up */
	return t->state == TGT_ST_DOWN || st_target_failed(t) ||
	       ms_device_doubted(s->mgmt, t->rank, t->index) ||
	       !is_trusted(s->mgmt, state_rank(s->mgmt->st, t->rank), s->since_ns);
}

/* Return what discarding the rank's redundant data would cost the containers with at least this
 * rd_fac, as enum loss_cost. */
static uint32_t
cost_from(struct mgmt *mgmt, uint32_t rank, uint32_t rd_fac)
{
	const struct state *st = mgmt->st;
	struct doubt s = {mgmt, storage_of(mgmt, rank, false)->checked_ns};
	struct target_set set = {.ranks = &rank, .rank_nr = 1, .only = state_copy_counts};
	struct loss_question q = {.set = &set, .in_doubt = is_in_doubt, .arg = &s};
	uint32_t cost = 0;

	if ((state_rank(st, rank)->mark_flags & MARK_DISCARDING) != 0)
		return 0;
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		uint32_t costs[PROTECTION_NR] = {0};

		if (pool->state != POOL_ST_READY || state_loss_cost(st, pool, &q, costs, NULL) == 0)
			continue;
		uvec_for_each (cont, const struct st_cont, &pool->conts)
			if (prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0) >= rd_fac)
				cost |= costs[state_protection_idx(cont)];
	}
	return cost & ~COST_UNPROTECTED; /* the engine keeps data without redundancy */
}

uint32_t
ms_storage_cost(struct mgmt *mgmt, uint32_t rank)
{
	return cost_from(mgmt, rank, 0);
}

/* Tell whether the rank may join although data is lost. An administrator can decide that. It may
 * also join if a recovery has discarded its history, users changed nothing in that history, and
 * only containers with rd_fac 0 are affected. Those become UNCLEAN in any case. */
static bool
is_accepted(struct mgmt *mgmt, const struct st_rank *rank)
{
	return (rank->mark_flags & MARK_ACCEPTED) != 0 ||
	       (rank->diverged_at != 0 && rank->parted_at == 0 &&
		cost_from(mgmt, rank->rank, 1) == 0);
}

static bool
has_doubted_device(struct mgmt *mgmt, const struct st_rank *rank)
{
	for (uint32_t i = 0; i < rank->target_nr; i++)
		if (ms_device_doubted(mgmt, rank->rank, i))
			return true;
	return false;
}

/* List in the command the ranks whose storage is in doubt. */
static int
doubted_list(struct mgmt *mgmt, struct arena *a, Ms__Cmd *cmd)
{
	uint64_t since_ns = storage_of(mgmt, cmd->rank, false)->checked_ns;

	cmd->ranks = arena_alloc(a, mgmt->st->rank_nr * sizeof(*cmd->ranks));
	for (uint32_t i = 0; cmd->ranks != NULL && i < mgmt->st->rank_nr; i++)
		if (!is_trusted(mgmt, mgmt->st->ranks[i], since_ns) ||
		    has_doubted_device(mgmt, mgmt->st->ranks[i]))
			cmd->ranks[cmd->n_ranks++] = mgmt->st->ranks[i]->rank;
	return cmd->ranks != NULL ? 0 : -DER_NOMEM;
}

static int
pools_list(struct mgmt *mgmt, struct arena *a, Mgmt__Outdated *out)
{
	out->pools = arena_alloc(a, mgmt->st->pools.nr * sizeof(*out->pools));
	if (out->pools == NULL)
		return -DER_NOMEM;
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools) {
		out->pools[out->n_pools] = msg_uuid(arena_dup(a, pool->uuid, sizeof(uuid_t)));
		if (out->pools[out->n_pools++].data == NULL)
			return -DER_NOMEM;
	}
	return 0;
}

/* Return the epoch up to which outdated storage has the writes of the service's history. */
static uint64_t
outdated_since(const struct st_rank *rank, const Mgmt__StorageReport *report)
{
	return rank->diverged_at != 0 && rank->diverged_at < report->ceiling ? rank->diverged_at
									     : report->ceiling;
}

/* Do step 2, after the engine has confirmed the mark. out->verdict stays unset while the rank must
 * wait. */
static int co_fn
decide(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank, Mgmt__Outdated *out)
{
	const Mgmt__JoinReq *msg = req->msg;
	uint32_t rank_nr = rank->rank;
	struct beat *b = ms_beat(mgmt, rank_nr, false);
	bool keeps = (rank->mark_flags & MARK_SPARING) != 0;
	uint64_t ahead = CEILING_AHEAD_MS * MS_NS * HLC_UNITS_PER_NS;
	uint64_t epoch = outdated_since(rank, msg->storage);
	uint32_t cost;
	Ms__Cmd cmd;
	int rc;

	cost = ms_storage_cost(mgmt, rank_nr);
	if (cost != 0 && !is_accepted(mgmt, rank))
		return 0;
	/* The engine with the newer storage may be running elsewhere. */
	if (rank->incarnation != msg->incarnation && !ms_rank_gone(mgmt, rank_nr))
		return 0;
	b->lost_raft_id = rank->raft_id;
	/* Advance the system time past the rank's epochs, so that the recorded loss covers all that
	 * it has written in another history. */
	ms_clock_heard(mgmt, rank_nr, msg->clock, true);
	ms_cmd_start(mgmt, &cmd, MS_CMD_STORAGE_OUTDATED);
	cmd.rank = rank_nr;
	storage_outdated_args_set(
	    &cmd, (struct storage_outdated_args){.epoch = epoch > ahead ? epoch - ahead : 1,
						 .flags = cost != 0 ? MARK_SPARING : 0});
	cmd.marks = &out->mark;
	cmd.n_marks = 1;
	rc = cost != 0 ? doubted_list(mgmt, &req->arena, &cmd) : 0;
	if (rc == 0)
		rc = ms_commit(mgmt, &cmd, NULL);
	if (rc != 0)
		return rc;
	log_warn("rank %u has returned with older storage, and is resynced from the other ranks",
		 rank_nr);
	ms_maps_spread(mgmt, rank_nr);
	ms_kick(mgmt);
	out->verdict = keeps || cost != 0 ? OUTDATED_SPARE : OUTDATED_DISCARD;
	return pools_list(mgmt, &req->arena, out);
}

/* If another process joins from the rank's address, the previous process has ended, so the rank is
 * marked down at once. Otherwise other ranks could go down before it, and would then need it for
 * their resyncs. */
static void
note_death(struct mgmt *mgmt, const struct st_rank *rank, const Mgmt__JoinReq *msg)
{
	struct beat *b = ms_beat(mgmt, rank->rank, false);

	if (rank->incarnation != msg->incarnation && strcmp(rank->uri, msg->uri) == 0 &&
	    b->died_ns == 0) {
		b->died_ns = xs_now_fresh_ns(mgmt->xs);
		b->left = false;
		ms_kick(mgmt);
	}
}

static int co_fn
answer_outdated(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank)
{
	const Mgmt__StorageReport *report = ((const Mgmt__JoinReq *)req->msg)->storage;
	Mgmt__JoinRep *rep = ms_new(req, Mgmt__JoinRep, mgmt__join_rep__init);
	Mgmt__Outdated *out = ms_new(req, Mgmt__Outdated, mgmt__outdated__init);
	struct rank_storage *s = storage_of(mgmt, rank->rank, false);

	if (rep == NULL || out == NULL)
		return -DER_NOMEM;
	rep->rank = MGMT_RANK_NONE;
	rep->outdated = out;
	req->reply = &rep->base;
	out->mark = mark_of(mgmt, rank);
	if (report->outdated != out->mark)
		return 0;
	if (s->age != STORAGE_OUTDATED)
		*s =
		    (struct rank_storage){.mark = s->mark, .checked_ns = xs_now_fresh_ns(mgmt->xs)};
	s->age = STORAGE_OUTDATED;
	s->ceiling = outdated_since(rank, report);
	note_death(mgmt, rank, req->msg);
	/* The other copies may be on a rank or an idle device that has only just died. */
	if (ms_storage_cost(mgmt, rank->rank) == 0 ||
	    xs_now_ns(mgmt->xs) - s->tested_ns > TEST_EVERY_MS * MS_NS) {
		uint32_t rank_nr = rank->rank;
		int rc = ms_survey(mgmt);

		s = storage_of(mgmt, rank_nr, false);
		if (rc != 0 || s == NULL || s->age != STORAGE_OUTDATED)
			return rc;
		s->tested_ns = xs_now_ns(mgmt->xs);
		rank = state_rank(mgmt->st, rank_nr);
	}
	return decide(mgmt, req, rank, out);
}

int co_fn
ms_marks_join(struct mgmt *mgmt, struct ms_req *req, uint32_t rank_nr)
{
	const Mgmt__JoinReq *msg = req->msg;
	const struct st_rank *rank = state_rank(mgmt->st, rank_nr);
	struct rank_storage *s;
	enum storage_age age;
	int rc;

	if (msg->storage == NULL)
		return 0;
	s = storage_of(mgmt, rank_nr, true);
	if (s == NULL)
		return -DER_NOMEM;
	if (msg->storage->outdated > msg->storage->ceiling && msg->storage->outdated > s->mark)
		s->mark = msg->storage->outdated; /* other engines kept it from an earlier leader */
	if (rank->diverged_at != 0 && msg->storage->ceiling >= mark_of(mgmt, rank))
		s->mark = msg->storage->ceiling + 1;
	age = age_of(mgmt, rank, msg->storage);
	if (age != STORAGE_OUTDATED) {
		s->age = age;
		return age == STORAGE_NEWER ? refuse_newer(mgmt, rank_nr) : 0;
	}
	rc = answer_outdated(mgmt, req, rank);
	return rc != 0 ? rc : 1;
}

/* --- an administrator's decision --- */

static int co_fn
accept_one(struct mgmt *mgmt, uint32_t rank_nr)
{
	const struct st_rank *rank = state_rank(mgmt->st, rank_nr);
	enum storage_age age = ms_storage_age(mgmt, rank_nr);
	uint64_t mark;
	Ms__Cmd cmd;

	if (rank == NULL)
		return -DER_NONEXIST;
	mark = mark_of(mgmt, rank);
	ms_cmd_start(mgmt, &cmd, MS_CMD_STORAGE_ACCEPT);
	cmd.rank = rank_nr;
	cmd.marks = &mark;
	cmd.n_marks = 1;
	storage_accept_args_set(&cmd, (struct storage_accept_args){
					  .flags = age == STORAGE_OUTDATED ? MARK_ACCEPTED : 0});
	if (age == STORAGE_OUTDATED)
		log_warn("an administrator has accepted the storage of rank %u", rank_nr);
	return ms_commit(mgmt, &cmd, NULL);
}

int co_fn
svc_storage_accept(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__StorageAcceptReq *msg = req->msg;
	int rc = 0;

	for (size_t i = 0; i < msg->n_ranks; i++) {
		if (state_rank(mgmt->st, msg->ranks[i]) == NULL)
			return -DER_NONEXIST;
		/* Accepting newer storage would leave its shards different from the other members
		 * for good, and nothing would show that. */
		if (ms_storage_age(mgmt, msg->ranks[i]) == STORAGE_NEWER)
			return -DER_MISMATCH;
	}
	for (size_t i = 0; rc == 0 && i < msg->n_ranks; i++)
		rc = accept_one(mgmt, msg->ranks[i]);
	return rc;
}
