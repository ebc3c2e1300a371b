/*
 * What an engine asks and tells the management service on behalf of its targets: a newer pool map,
 * the settings of a container, that targets have caught up or lost their part of a pool.
 */
#define LOG_FACILITY "engine"

#include "server/engine/engine_internal.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/mem.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/delegs.pb-c.h"
#include "server/dtx/dtx_absence.h"
#include "server/engine/objects.h"
#include "server/engine/life.h"

void co_fn
engine_refresh_map(struct engine *e, const uuid_t pool, uint32_t known)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	int rc;

	if (e->ms == NULL)
		return;
	req.pool = msg_uuid(pool);
	req.known_version = engine_map_version(e, pool) >= known ? known : 0;
	rc = ms_call(e->ms, OPC_MS_POOL_MAP_GET, &req.base, &mgmt__pool_map_get_rep__descriptor,
		     &msg, xs_now_ns(e->sys) + LEASE_MS * 1000000ull);
	if (rc != 0)
		return; /* a heartbeat or the next request brings it */
	if (((Mgmt__PoolMapGetRep *)msg)->map != NULL)
		engine_take_maps(e, &((Mgmt__PoolMapGetRep *)msg)->map, 1);
	protobuf_c_message_free_unpacked(msg, NULL);
}

/* For a target, whose engine may be stopping. */
static int co_fn
ask_service(struct engine *e, uint32_t opc, const ProtobufCMessage *req,
	    const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep)
{
	int rc = engine_helper_begin(e);

	if (rc != 0)
		return rc;
	rc = e->ms == NULL ? -DER_AGAIN
			   : ms_call(e->ms, opc, req, rep_desc, ret_rep,
				     xs_now_ns(e->sys) + LEASE_MS * 1000000ull);
	engine_helper_end(e);
	return rc;
}

struct caught {
	const uint8_t *pool;
	uint32_t up_ver;
};

/* It waits for another target of the rank, which went later: it is told of after that one. */
static bool
comes_later(const struct map_target *own, const struct pool_map *map)
{
	for (uint32_t i = 0; i < pool_map_record_nr(map); i++) {
		struct map_target other = pool_map_record(map, i);

		if (other.rank == own->rank && map_target_resyncs(&other) && other.fseq > own->fseq)
			return true;
	}
	return false;
}

static int co_fn
caught_there(struct target *t, void *arg)
{
	const struct caught *c = arg;
	struct pool_shard *pool = pool_shard_find(&t->pools, c->pool);
	struct map_target own;

	if (pool == NULL || pool->map_ver < c->up_ver)
		return -DER_AGAIN;
	own = dtx_resyncing(&t->dtx, pool);
	if (!map_target_resyncs(&own) || comes_later(&own, pool->map) || pool->written_off)
		return 0;
	return pool->caught_ver == c->up_ver ? 0 : -DER_AGAIN;
}

int co_fn
engine_caught_up(struct engine *e, const uuid_t pool, uint32_t up_ver, bool blocked)
{
	struct caught c = {.pool = pool, .up_ver = up_ver};
	Mgmt__CaughtUpReq req = MGMT__CAUGHT_UP_REQ__INIT;
	int rc;

	rc = blocked ? 0 : engine_each_target(e, caught_there, &c);
	if (rc != 0)
		return rc;
	req.rank = e->sb->rank;
	req.incarnation = e->incarnation;
	req.pool = msg_uuid(pool);
	req.up_ver = up_ver;
	req.blocked = blocked;
	return ask_service(e, OPC_MS_CAUGHT_UP, &req.base, NULL, NULL);
}

static bool
includes(const struct confirmation *a, const struct confirmation *b)
{
	return uuid_compare(a->pool, b->pool) == 0 && a->map_ver == b->map_ver &&
	       a->tolerated <= b->tolerated && (a->epoch != 0) == (b->epoch != 0);
}

/* Was the attempt under way when this engine last lost its lease? The pool has kept its history
 * from then on, for the ranks that have been silent since. */
static bool
was_interrupted(const struct engine *e, uint64_t epoch)
{
	return epoch > e->whole_to &&
	       epoch - e->whole_to < AGG_SETTLED_MS * 1000000ull * HLC_UNITS_PER_NS;
}

/* All writers of all targets ask at once. Those that have waited for a request share its result. */
int co_fn
engine_absence_confirm(struct engine *e, const struct confirmation *c)
{
	Mgmt__AbsenceConfirmReq req = MGMT__ABSENCE_CONFIRM_REQ__INIT;
	uint64_t until_ns = xs_now_ns(e->sys) + LEASE_MS * 1000000ull;
	uint32_t nr = e->absence.nr;
	int rc = -DER_AGAIN;

	if (c->epoch != 0 && !was_interrupted(e, c->epoch) &&
	    c->tolerated == ABSENCE_COVER_ESTIMATE)
		return rc;
	req.pool = msg_uuid(c->pool);
	req.map_version = c->map_ver;
	req.tolerated = c->epoch != 0 && !was_interrupted(e, c->epoch) ? ABSENCE_COVER_EVERYTHING
								       : c->tolerated;
	if (c->epoch != 0) /* for its other attempts too */
		req.epoch =
		    1 + (was_interrupted(e, c->epoch) ? e->whole_to
						      : life_epoch_before(c->epoch, LEASE_MS));
	co_mutex_lock(&e->absence.lock);
	if (includes(&e->absence.asked, c) && (e->absence.rc == 0 || e->absence.nr != nr)) {
		rc = e->absence.rc;
	} else if (xs_now_ns(e->sys) < until_ns) {
		rc = e->absence.rc = ask_service(e, OPC_MS_ABSENCE_CONFIRM, &req.base, NULL, NULL);
		e->absence.asked = *c;
		e->absence.nr++;
	}
	co_mutex_unlock(&e->absence.lock);
	return rc;
}

/* The writers that have waited for the same container share one request. */
int co_fn
engine_cont_wide(struct engine *e, const uuid_t pool, const uuid_t cont, bool widened)
{
	const uint64_t until_ns = xs_now_ns(e->sys) + LEASE_MS * 1000000ull;
	Mgmt__ContConfReq req = MGMT__CONT_CONF_REQ__INIT;
	const uint32_t nr = e->absence.wide_nr;
	int rc = -DER_AGAIN;

	req.pool = msg_uuid(pool);
	req.cont = msg_uuid(cont);
	req.widened = widened;
	co_mutex_lock(&e->absence.lock);
	if (e->absence.wide_nr != nr && uuid_compare(e->absence.wide_pool, pool) == 0 &&
	    uuid_compare(e->absence.wide_cont, cont) == 0)
		rc = 0;
	else if (xs_now_ns(e->sys) < until_ns)
		rc = ask_service(e, OPC_MS_CONT_WIDE, &req.base, NULL, NULL);
	if (rc == 0) {
		e->absence.wide_nr++;
		uuid_copy(e->absence.wide_pool, pool);
		uuid_copy(e->absence.wide_cont, cont);
	}
	co_mutex_unlock(&e->absence.lock);
	return rc;
}

int co_fn
engine_target_anew(struct engine *e, const uuid_t pool, uint32_t index, enum anew_how how,
		   uint32_t *ret_version)
{
	Mgmt__TargetAnewReq req = MGMT__TARGET_ANEW_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	int rc = engine_helper_begin(e);

	if (rc != 0)
		return rc;
	req.rank = e->sb->rank;
	req.incarnation = e->incarnation;
	req.pool = msg_uuid(pool);
	req.index = index;
	req.only_ask = how == ANEW_ONLY_ASK;
	req.failed = how == ANEW_FAILED;
	rc =
	    ask_service(e, OPC_MS_TARGET_ANEW, &req.base, &mgmt__target_anew_rep__descriptor, &msg);
	if (rc == 0) {
		*ret_version = ((const Mgmt__TargetAnewRep *)msg)->map_version;
		protobuf_c_message_free_unpacked(msg, NULL);
	}
	if (rc == -DER_BUSY && how == ANEW_FAILED)
		engine_refresh_map(e, pool, 0);
	if (rc == 0 && how != ANEW_ONLY_ASK)
		engine_refresh_map(e, pool, *ret_version - 1);
	engine_helper_end(e);
	return rc;
}

static bool
list_copy(const uint64_t *v, size_t nr, struct loss_list *ret_list)
{
	*ret_list = (struct loss_list){.v = nr > 0 ? mem_dup(v, nr * sizeof(*v)) : NULL, .nr = nr};
	return nr == 0 || ret_list->v != NULL;
}

/* After a failure, *loss is only fit for cont_losses_fini(). */
static int
loss_copy(const Mgmt__Loss *m, struct cont_loss *loss)
{
	*loss = (struct cont_loss){.oid_from = m->oid_from,
				   .to = m->to,
				   .parted_at = m->parted_at,
				   .parted_all = m->parted_all};
	for (size_t i = 0; i < RESET_SCOPE_NR && i < m->n_reset_epochs; i++)
		loss->reset_epochs[i] = m->reset_epochs[i];
	if (!list_copy(m->program_ranges, m->n_program_ranges, &loss->program_ranges) ||
	    !list_copy(m->program_objects, m->n_program_objects, &loss->program_objects) ||
	    !list_copy(m->parted_groups, m->n_parted_groups, &loss->parted_groups))
		return -DER_NOMEM;
	return pool_map_from_msg(m->map, &loss->map);
}

static int
loss_take(const Mgmt__ContConfRep *rep, struct cont_losses *losses)
{
	struct cont_loss *v;
	int rc;

	if (losses->nr == 0 || rep->loss_ver < losses->loss_ver) /* a record may change meanwhile */
		losses->loss_ver = rep->loss_ver;
	losses->accepted_ver = rep->accepted_ver;
	if (losses->nr >= rep->loss_nr)
		return 0;
	if (rep->loss == NULL || rep->loss->map == NULL)
		return -DER_PROTO;
	v = mem_realloc(losses->v, losses->nr + 1, sizeof(*v));
	if (v == NULL)
		return -DER_NOMEM;
	losses->v = v;
	rc = loss_copy(rep->loss, &v[losses->nr++]);
	return rc != 0 ? rc : losses->nr < rep->loss_nr;
}

static struct cont_conf
conf_of(const Mgmt__ContConfRep *rep)
{
	return (struct cont_conf){
	    .vos =
		{
		    .csum_type = rep->csum_type,
		    .csum_chunk = rep->csum_chunk,
		},
	    .place_flags = place_flags_of(rep->rank_level, rep->placement_2),
	    .ec_cell = rep->ec_cell,
	    .scrub_disabled = rep->scrub_disabled,
	};
}

int co_fn
engine_cont_conf(struct engine *e, const uuid_t pool, const uuid_t cont, struct cont_conf *ret_conf,
		 struct cont_losses *losses)
{
	/* Of the settings only that of scrubbing can change, and a loss comes with a new map. An
	 * engine without a lease may have missed that map. */
	bool leased = xs_now_ns(e->sys) < atomic_load(&e->lease_until_ns);
	uint32_t max_age_ms = losses != NULL && leased ? 10000 : 0;
	Mgmt__ContConfReq req = MGMT__CONT_CONF_REQ__INIT;
	int rc;

	req.pool = msg_uuid(pool);
	req.cont = msg_uuid(cont);
	do { /* each answer brings one loss */
		ProtobufCMessage *msg = NULL;

		req.loss_idx = losses != NULL ? losses->nr : UINT32_MAX;
		rc = engine_ask_shared(e, OPC_MS_CONT_CONF, &req.base, pool, max_age_ms,
				       &mgmt__cont_conf_rep__descriptor, &msg);
		if (rc != 0)
			return rc == -DER_NONEXIST ? -DER_NO_HDL : -DER_AGAIN;
		*ret_conf = conf_of((const Mgmt__ContConfRep *)msg);
		rc = losses != NULL ? loss_take((const Mgmt__ContConfRep *)msg, losses) : 0;
		protobuf_c_message_free_unpacked(msg, NULL);
	} while (rc > 0);
	return rc != 0 ? -DER_AGAIN : 0;
}

struct sessions_ask {
	struct engine *engine;
	const struct cont_shard *cont;
	struct delegs_question *q;
};

static int co_fn
sessions_ask_run(void *arg)
{
	const struct sessions_ask *ask = arg;
	Delegs__SessionsReq req = DELEGS__SESSIONS_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	int rc;

	req.pool = msg_uuid(ask->cont->pool->uuid);
	req.cont = msg_uuid(ask->cont->uuid);
	req.fence = ask->q->fence;
	req.force = ask->q->force;
	req.age_ms = ask->q->age_ms;
	req.map_version = ask->q->map_ver;
	req.opens = ask->q->opens;
	req.only_ended = ask->q->only_ended;
	req.only_overdue = ask->q->only_overdue;
	req.claim_version = ask->q->claim_ver;
	req.rank = atomic_load(&ask->engine->rank);
	rc = ask_service(ask->engine, OPC_MS_CONT_SESSIONS, &req.base,
			 &delegs__sessions_rep__descriptor, &msg);
	if (rc != 0)
		return rc;
	ask->q->kinds = ((const Delegs__SessionsRep *)msg)->kinds;
	ask->q->opens_age_ms = ((const Delegs__SessionsRep *)msg)->opens_age_ms;
	protobuf_c_message_free_unpacked(msg, NULL);
	return 0;
}

int co_fn
target_ask_sessions(void *target, const struct cont_shard *cont, struct delegs_question *q)
{
	struct sessions_ask ask = {
	    .engine = ((struct target *)target)->engine, .cont = cont, .q = q};

	return xs_call_remote(ask.engine->sys, sessions_ask_run, &ask);
}

struct admit_ask {
	struct engine *engine;
	const struct cont_shard *cont;
	uint32_t tolerance;
};

static int co_fn
admit_ask_run(void *arg)
{
	const struct admit_ask *ask = arg;
	Mgmt__ContWeakenReq req = MGMT__CONT_WEAKEN_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	int rc;

	req.pool = msg_uuid(ask->cont->pool->uuid);
	req.cont = msg_uuid(ask->cont->uuid);
	req.tolerance = ask->tolerance;
	rc = ask_service(ask->engine, OPC_MS_CONT_WEAKEN, &req.base,
			 &mgmt__cont_weaken_rep__descriptor, &msg);
	if (rc != 0)
		return rc;
	protobuf_c_message_free_unpacked(msg, NULL);
	return 0;
}

int co_fn
target_ask_admit(void *target, const struct cont_shard *cont, uint32_t tolerance)
{
	struct admit_ask ask = {((struct target *)target)->engine, cont, tolerance};

	return xs_call_remote(ask.engine->sys, admit_ask_run, &ask);
}
