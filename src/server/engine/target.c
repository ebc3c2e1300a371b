/* One target: an xstream with its endpoint, its shards of every pool and the object service. */
#define LOG_FACILITY "engine"

#include <sys/param.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/cont/cont_snaps.h"
#include "net/rpc/rpc_stuck.h"
#include "proto/security/senders.h"
#include "server/dtx/dtx_group.h"
#include "server/engine/aggregate.h"
#include "server/engine/backlog.h"
#include "server/engine/storage/devices.h"
#include "server/engine/objects.h"
#include "server/engine/usage.h"
#include "server/rebuild/rebuild.h"
#include "store/vos/aggregate/vos_compact.h"

/* --- what the object service asks of the engine --- */

bool
target_may_serve(void *arg)
{
	struct target *t = arg;

	return t->pools.stuck_nr == 0 &&
	       xs_now_ns(t->xs) <
		   atomic_load_explicit(&t->engine->lease_until_ns, memory_order_relaxed);
}

static bool
obj_may_serve(void *arg)
{
	struct target *t = arg;

	t->steps.asked_ns = xs_now_ns(t->xs);
	return target_may_serve(t);
}

struct raise {
	struct engine *engine;
	uint64_t epoch;
};

static int co_fn
raise_remote(void *arg)
{
	struct raise *r = arg;

	return engine_ceiling_raise(r->engine, r->epoch);
}

static int co_fn
svc_epoch_reserve(void *arg, uint64_t epoch)
{
	struct target *t = arg;
	struct engine *e = t->engine;
	uint64_t ceiling = atomic_load_explicit(&e->epoch_ceiling, memory_order_relaxed);
	struct raise r = {.engine = e, .epoch = epoch};

	if (epoch <= ceiling) {
		if (ceiling - epoch < (uint64_t)CEILING_RENEW_MS * 1000000 * HLC_UNITS_PER_NS &&
		    !atomic_exchange(&e->ceiling_asked, true))
			xs_post(e->sys, &e->ceiling_msg);
		return 0;
	}
	return xs_call_remote(e->sys, raise_remote, &r);
}

struct map_ask {
	struct xs_msg msg;
	struct engine *engine;
	uuid_t pool;
	uint32_t known;
};

static void co_fn
map_ask_run(void *arg)
{
	struct map_ask *ask = arg;

	engine_refresh_map(ask->engine, ask->pool, ask->known);
	engine_helper_end(ask->engine);
	free(ask);
}

static void
map_ask_arrived(struct xs_msg *msg)
{
	struct map_ask *ask = container_of(msg, struct map_ask, msg);

	if (engine_helper(ask->engine, map_ask_run, ask) != 0)
		free(ask);
}

static void
svc_map_behind(void *arg, struct pool_shard *pool, uint32_t version)
{
	struct target *t = arg;
	uint64_t now = xs_now_ns(t->xs);
	struct map_ask *ask;

	if (version <= pool->map_asked_ver && now - pool->map_asked_ns < MAP_ASK_MS * 1000000ull)
		return;
	ask = mem_new(struct map_ask);
	if (ask == NULL)
		return; /* the next request asks again */
	log_debug("map version %u of a client is ahead of %u", version, pool->map_ver);
	pool->map_asked_ns = now;
	pool->map_asked_ver = version;
	ask->msg.fn = map_ask_arrived;
	ask->engine = t->engine;
	uuid_copy(ask->pool, pool->uuid);
	ask->known = pool->map_ver;
	xs_post(t->engine->sys, &ask->msg);
}

void
target_agg_wake(struct target *t)
{
	if (t->agg_wanted)
		return;
	t->agg_wanted = true;
	co_waitq_wake_all(&t->agg_wake);
}

static void
svc_wrote(void *arg, struct cont_shard *cont)
{
	struct target *t = arg;

	backlog_note(t, cont);
	cont_work_set(cont, CONT_DIRTY, true);
	cont->written_ns = xs_now_ns(t->xs);
	if (cont->user_wrote && !atomic_load_explicit(&t->engine->user_wrote, memory_order_relaxed))
		atomic_store(&t->engine->user_wrote, true);
	cont->user_wrote = false;
	target_mark_soon(t);
	if (!t->agg_urgent && cont_snaps_view_pressed(cont)) {
		t->agg_urgent = true;
		co_waitq_wake_all(&t->agg_wake);
	}
	target_agg_wake(t);
}

static const struct obj_svc_ops svc_ops = {
    .may_serve = obj_may_serve,
    .epoch_reserve = svc_epoch_reserve,
    .map_behind = svc_map_behind,
    .wrote = svc_wrote,
    .change_gap_ns = backlog_gap_ns,
    .sessions = target_ask_sessions,
    .admit = target_ask_admit,
};

/* --- what server/dtx asks of the engine --- */

static bool
dtx_is_us(void *arg, const struct map_target *target)
{
	const struct target *t = arg;

	return target->rank == atomic_load(&t->engine->rank) && target->index == t->idx;
}

static int co_fn
dtx_epoch(void *arg, uint64_t *ret_epoch)
{
	struct target *t = arg;

	return obj_epoch_next(&t->objs, ret_epoch);
}

static int co_fn
dtx_clock(void *arg, uint64_t hlc)
{
	return target_clock_recv(arg, hlc);
}

struct conf_ask {
	struct engine *engine;
	uuid_t pool, cont;
	struct cont_conf conf;
	struct cont_losses *losses;
	uint32_t up_ver;
	bool blocked, widened;
};

static int co_fn
conf_ask_run(void *arg)
{
	struct conf_ask *ask = arg;

	return engine_cont_conf(ask->engine, ask->pool, ask->cont, &ask->conf, ask->losses);
}

int co_fn
target_cont_conf(struct target *t, const uuid_t pool, const uuid_t cont, struct cont_conf *ret_conf)
{
	struct conf_ask ask = {.engine = t->engine};
	int rc;

	uuid_copy(ask.pool, pool);
	uuid_copy(ask.cont, cont);
	rc = xs_call_remote(t->engine->sys, conf_ask_run, &ask);
	if (rc == 0)
		*ret_conf = ask.conf;
	return rc;
}

static int co_fn
dtx_learn(void *arg, struct cont_shard *cont)
{
	struct target *t = arg;
	struct cont_losses losses = {0};
	struct conf_ask ask = {.engine = t->engine, .losses = &losses};
	int rc;

	uuid_copy(ask.pool, cont->pool->uuid);
	uuid_copy(ask.cont, cont->uuid);
	rc = xs_call_remote(t->engine->sys, conf_ask_run, &ask);
	if (rc == 0 && !cont->known)
		cont_learn(cont, &ask.conf.vos, ask.conf.place_flags, ask.conf.ec_cell);
	if (rc == 0 && losses.loss_ver > cont->losses.loss_ver) {
		cont_losses_fini(&cont->losses);
		cont->losses = losses;
	} else {
		cont_losses_fini(&losses);
	}
	return rc;
}

static int co_fn
dtx_floor(void *arg, uint64_t hlc)
{
	struct target *t = arg;
	uint64_t epoch;

	obj_svc_floor(&t->objs, hlc);
	return obj_epoch_next(&t->objs, &epoch);
}

static int co_fn
caught_up_run(void *arg)
{
	struct conf_ask *ask = arg;

	return engine_caught_up(ask->engine, ask->pool, ask->up_ver, ask->blocked);
}

static int co_fn
dtx_caught_up(void *arg, struct pool_shard *pool, uint32_t up_ver, bool blocked)
{
	struct target *t = arg;
	struct conf_ask ask = {.engine = t->engine, .up_ver = up_ver, .blocked = blocked};

	/* What comes after is above all of it, and so is what aggregation may merge. */
	obj_svc_floor(&t->objs, vos_pool_max_epoch(pool->vos));
	uuid_copy(ask.pool, pool->uuid);
	return xs_call_remote(t->engine->sys, caught_up_run, &ask);
}

struct confirm_ask {
	struct engine *engine;
	struct confirmation what;
};

static int co_fn
confirm_run(void *arg)
{
	struct confirm_ask *ask = arg;

	return engine_absence_confirm(ask->engine, &ask->what);
}

static int co_fn
dtx_confirm(void *arg, struct pool_shard *pool, uint32_t tolerated, uint64_t epoch)
{
	struct target *t = arg;
	struct confirm_ask ask = {
	    t->engine, {.map_ver = pool->map_ver, .tolerated = tolerated, .epoch = epoch}};

	uuid_copy(ask.what.pool, pool->uuid);
	return xs_call_remote(t->engine->sys, confirm_run, &ask);
}

static int co_fn
wide_run(void *arg)
{
	struct conf_ask *ask = arg;

	return engine_cont_wide(ask->engine, ask->pool, ask->cont, ask->widened);
}

static int co_fn
dtx_wide(void *arg, struct cont_shard *cont, bool widened)
{
	struct target *t = arg;
	struct conf_ask ask = {.engine = t->engine, .widened = widened};

	uuid_copy(ask.pool, cont->pool->uuid);
	uuid_copy(ask.cont, cont->uuid);
	return xs_call_remote(t->engine->sys, wide_run, &ask);
}

static const struct dtx_svc_ops dtx_ops = {
    .may_serve = target_may_serve,
    .is_self = dtx_is_us,
    .epoch = dtx_epoch,
    .clock = dtx_clock,
    .floor = dtx_floor,
    .wrote = svc_wrote,
    .map_behind = svc_map_behind,
    .learn = dtx_learn,
    .caught_up = dtx_caught_up,
    .confirm = dtx_confirm,
    .wide = dtx_wide,
};

/* --- shards that were lost and come back --- */

static void
shard_let_go(struct pool_shard *shard, void *arg)
{
	struct target *t = arg;

	cont_tab_let_go(&t->conts, shard);
}

static uint64_t
shard_read_floor(void *arg)
{
	const struct target *t = arg;

	return t->objs.hlc.last;
}

/* As after a start: what was left to aggregate, to settle, to fold, to fetch. */
static void
shard_back(struct pool_shard *shard, void *arg)
{
	struct target *t = arg;

	obj_svc_floor(&t->objs, vos_pool_max_epoch(shard->vos));
	shard->surveyed = false;
	shard->format_raised = false;
	shard->folded_ver = shard->usage_ver = 0;
	target_agg_wake(t);
	dtx_map_changed(&t->dtx);
	scrub_look(t, shard->uuid);
	atomic_store(&t->engine->usage_changed, true);
}

struct anew_ask {
	struct target *t;
	const uint8_t *pool;
	enum anew_how how;
	uint32_t version;
};

static int co_fn
anew_ask_run(void *arg)
{
	struct anew_ask *ask = arg;

	return engine_target_anew(ask->t->engine, ask->pool, ask->t->idx, ask->how, &ask->version);
}

static int co_fn
ask_anew(struct target *t, struct pool_shard *shard, enum anew_how how)
{
	struct anew_ask ask = {.t = t, .pool = shard->uuid, .how = how};
	int rc = xs_call_remote(t->engine->sys, anew_ask_run, &ask);

	/* by an older map it would answer reads */
	return rc == 0 && shard->map_ver < ask.version ? -DER_AGAIN : rc;
}

static int co_fn
shard_anew(struct pool_shard *shard, bool only_ask, void *arg)
{
	return ask_anew(arg, shard, only_ask ? ANEW_ONLY_ASK : ANEW_IF_SAFE);
}

static bool
is_down_in(const struct target *t, const struct pool_map *map)
{
	for (uint32_t i = 0; map != NULL && i < pool_map_target_nr(map); i++) {
		struct map_target other = pool_map_target(map, i);

		if (other.rank == atomic_load(&t->engine->rank) && other.index == t->idx)
			return other.state == TGT_ST_DOWN;
	}
	return false;
}

static int co_fn
shard_failed(struct pool_shard *shard, void *arg)
{
	struct target *t = arg;
	int rc = ask_anew(t, shard, ANEW_FAILED);

	shard->written_off = rc != 0 && is_down_in(t, shard->map);
	return rc;
}

static void co_fn
shard_out(struct pool_shard *shard, void *arg)
{
	(void)target_tell_out(arg, shard, false);
}

static int co_fn
shard_in(struct pool_shard *shard, void *arg)
{
	return target_tell_out(arg, shard, true);
}

static bool
shard_is_down(const struct pool_shard *shard, void *arg)
{
	return is_down_in(arg, shard->map);
}

static void
shards_stuck(bool yes, void *arg)
{
	const struct target *t = arg;

	if (t->ep != NULL)
		rpc_ep_set_stuck(t->ep, yes);
}

/* A shard that is asleep lets some steps of its pass become due, and takes them together. */
static bool
scrub_is_due(const struct pool_shard *shard, uint64_t now_ns)
{
	enum { WAKES_PER_PASS = 64, STEPS_APART_MS = 20 };

	if (shard->settings.scrub == DAOS_SCRUB_MODE_OFF)
		return false;
	if (shard->state == POOL_SHARD_OPEN)
		return shard->scrubbing &&
		       shard->scrub.due_ns <= now_ns + STEPS_APART_MS * 1000000ull;
	return shard->scrub.due_ns == 0 ||
	       shard->scrub.due_ns + shard->settings.scrub_freq * 1000000000ull / WAKES_PER_PASS <=
		   now_ns;
}

/* A target that waits for the others has no work, or they might never get their turns. */
static bool
map_has_work(struct target *t, struct pool_shard *shard)
{
	uint32_t phase = pool_map_move(shard->map)->phase, ver = shard->map_ver;
	enum dtx_self self = dtx_self_of(&t->dtx, shard, NULL);
	struct map_target next = dtx_resyncing(&t->dtx, shard);

	if (map_target_resyncs(&next))
		return shard->caught_ver != next.up_ver ||
		       (shard->state == POOL_SHARD_ASLEEP &&
			xs_now_ns(t->xs) - shard->sleep.since_ns > AGG_PERIOD_MS * 1000000ull);
	return self == DTX_SELF_LIVE && phase != MOVE_NONE && phase != MOVE_WAIT &&
	       shard->move.done_ver != ver &&
	       (phase == MOVE_PURGE || shard->move.ready_ver != ver ||
		shard->move.start_ver == ver);
}

static enum shard_work
shard_work(struct pool_shard *shard, void *arg)
{
	struct target *t = arg;

	if (shard->map == NULL || t->stopping || !target_may_serve(t))
		return shard->state == POOL_SHARD_OPEN ? SHARD_WORK : SHARD_NO_WORK;
	if (map_has_work(t, shard) || shard->usage_ver != shard->map_ver)
		return SHARD_URGENT_WORK;
	if (!shard->surveyed || shard->sleep.unfinished || shard->queued_nr > 0 ||
	    (shard->folded_ver != shard->map_ver && dtx_is_whole(&t->dtx, shard)) ||
	    (shard->state == POOL_SHARD_OPEN && vos_compact_wanted(shard->vos)) ||
	    scrub_is_due(shard, xs_now_ns(t->xs)))
		return SHARD_WORK;
	return SHARD_NO_WORK;
}

static const struct pool_return_ops return_ops = {
    .let_go = shard_let_go,
    .read_floor = shard_read_floor,
    .back = shard_back,
    .anew = shard_anew,
    .failed = shard_failed,
    .out = shard_out,
    .in = shard_in,
    .is_down = shard_is_down,
    .stuck = shards_stuck,
    .may_stamp = target_may_stamp,
    .stamped = target_stamped,
    .may_serve = target_may_serve,
    .work = shard_work,
};

/* --- damaged values --- */

static void
csum_found(struct pool_shard *shard, const struct vos_csum_event *ev, void *arg)
{
	struct target *t = arg;

	if (ev->found == VOS_CSUM_INDEX) {
		(void)dtx_mend(&t->dtx, shard->uuid, ev->cont, ev->oid.id, ev->oid.shard);
		return;
	}
	scrub_found(t, shard, ev);
	obj_repair_found(&t->objs, shard, ev);
}

/* --- life --- */

/* The services' coroutines use the endpoint until they have ended. */
static void co_fn
services_end(struct target *t)
{
	ec_svc_stop(&t->ec);
	dtx_svc_stop(&t->dtx);
	rpc_ep_shut(t->ep);
	ec_svc_fini(&t->ec); /* a fold is a change that dtx carries */
	dtx_svc_fini(&t->dtx);
	rpc_ep_close(t->ep);
	t->ep = NULL;
}

/* How many targets have this role on the same drive as t, and which of them is the first? */
static uint32_t
sharers(struct target *t, uint32_t role, struct target **ret_first)
{
	const struct dev_roles *roles = engine_roles(t->engine);
	uint32_t nr = 0;

	*ret_first = t;
	for (uint32_t i = 0; i < t->engine->conf.target_nr; i++)
		if (dev_roles_device(roles, role, i) == dev_roles_device(roles, role, t->idx) &&
		    nr++ == 0)
			*ret_first = &t->engine->targets[i];
	return nr;
}

static void
queues_init(struct target *t)
{
	struct target *first;
	uint32_t nr = sharers(t, DEV_ROLE_DATA, &first);

	dev_queue_init(&t->queues[DEV_TIER_BULK], t->xs, &first->drive.gauge, nr);
	nr = sharers(t, DEV_ROLE_META, &first);
	dev_queue_init(&t->queues[DEV_TIER_META], t->xs, &first->page_gauge, nr);
	for (int i = 0; i < DEV_TIER_NR; i++)
		t->watch.tiers[i].queue = &t->queues[i];
	share_steps_init(&t->steps, t->xs);
}

int
target_open(struct target *t)
{
	struct rpc_ep_conf conf = {
	    .xs = t->xs,
	    .net = t->engine->conf.net,
	    .port = (uint16_t)(t->engine->conf.port + 1 + t->idx),
	    .accept_calls = true,
	    .least_role = sender_least_role,
	};
	int rc;

	co_waitq_init(&t->agg_wake);
	co_future_init(&t->agg_done);
	dev_watch_init(&t->watch, t->engine->dir, t->xs, &t->engine->meta_drive, target_drive(t));
	queues_init(t);
	pool_tab_init(&t->pools, t->xs, &t->watch.dir, t->idx);
	t->pools.budget.max_bytes = t->engine->conf.memory_bytes / t->engine->conf.target_nr;
	t->pools.log_bytes = t->engine->conf.log_bytes;
	t->pools.log_room = engine_log_room(t->engine);
	t->pools.room.open_max = t->engine->conf.open_pool_max;
	t->pools.csum_found = csum_found;
	t->pools.csum_arg = t;
	t->pools.return_ops = &return_ops;
	t->pools.return_arg = t;
	cont_tab_init(&t->conts, t->xs, &t->pools);
	target_usage_open(t);
	rc = rpc_ep_open(&conf, &t->ep);
	if (rc != 0) {
		t->ep = NULL;
		return rc;
	}
	target_reach_open(t);
	rc = dtx_svc_init(&t->dtx, t->ep, t->xs, &t->conts, &dtx_ops, t);
	t->dtx.steps = &t->steps;
	if (rc == 0)
		rc = rebuild_start(&t->dtx);
	if (rc == 0)
		rc = obj_svc_init(&t->objs, t->ep, &t->conts, &t->dtx, &svc_ops, t);
	t->objs.share.limits = &t->engine->limits;
	t->objs.ec = &t->ec;
	t->objs.quota = &t->quota;
	if (rc == 0)
		rc = ec_svc_init(&t->ec, t->ep, &t->dtx);
	if (rc == 0)
		rc = engine_probe_register(t->ep);
	if (rc == 0)
		rc = co_spawn(t->xs, target_agg_run, t);
	if (rc != 0)
		services_end(t);
	return rc;
}

static void
drop_pool(struct pool_shard *shard, void *arg)
{
	struct target *t = arg;

	cont_tab_drop_pool(&t->conts, shard);
}

int co_fn
target_close(struct target *t)
{
	struct hnode *n;

	t->stopping = true;
	t->engine->limits.closed = true;
	co_waitq_wake_all(&t->agg_wake);
	co_future_wait(&t->agg_done, 0);
	obj_repair_stop(&t->objs.repair);
	services_end(t);
	share_target_fini(&t->objs.share);
	obj_delegs_fini(&t->objs.delegs);
	obj_wide_fini(&t->objs.wide);
	obj_staging_fini(&t->objs.staging);
	while ((n = pool_tab_first(&t->pools)) != NULL) {
		uuid_t uuid;

		uuid_copy(uuid, container_of(n, struct pool_shard, node)->uuid);
		pool_shard_close(&t->pools, uuid, drop_pool, t);
	}
	cont_tab_fini(&t->conts);
	quota_target_fini(&t->quota);
	pool_tab_fini(&t->pools);
	return 0;
}
