/*
 * Requests of the management service to this engine (OPC_ENG_*), on the system xstream.
 *
 * All are harmless when repeated: creating a pool that is there with the same sizes, destroying
 * what is gone. A pool exists from the moment the superblock names it: its creation makes the
 * shards of all targets at once, then writes the superblock; if anything fails, what was made is
 * removed, and after a crash it is removed at the next start. Destruction goes the other way round.
 */
#define LOG_FACILITY "engine"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/engine/life.h"
#include "server/engine/checks.h"
#include "server/engine/objects.h"
#include "server/engine/storage/devices.h"
#include "server/engine/storage/keys.h"
#include "server/engine/storage/mirror.h"
#include "server/rebuild/rebuild.h"

enum {
	READY_WAIT_MS = 5000,
	READY_POLL_MS = 10,
};

/* --- frame --- */

void
engine_reply_msg(struct rpc_in *in, int status, const ProtobufCMessage *msg)
{
	struct iovec iov = {0};
	uint8_t *buf = NULL;

	if (status == 0 && msg != NULL) {
		size_t len = protobuf_c_message_get_packed_size(msg);

		buf = mem_alloc(len > 0 ? len : 1);
		if (buf == NULL) {
			status = -DER_NOMEM;
		} else {
			protobuf_c_message_pack(msg, buf);
			iov = (struct iovec){.iov_base = buf, .iov_len = len};
		}
	}
	rpc_reply(in, status, &iov, iov.iov_base != NULL ? 1 : 0);
	free(buf);
}

static void *
request_of(struct rpc_in *in, const ProtobufCMessageDescriptor *desc)
{
	return protobuf_c_message_unpack(desc, NULL, in->body_len, in->body);
}

static bool
is_uuid(const ProtobufCBinaryData *data)
{
	return data->len == sizeof(uuid_t);
}

/*
 * Pools can be changed once the superblock is there and what it names has been opened. The service
 * may be so quick that its first request overtakes its answer to our joining.
 */
static int co_fn
pools_ready(const struct engine *e, uint64_t deadline_ns)
{
	uint64_t until = xs_now_ns(e->sys) + READY_WAIT_MS * 1000000ull;

	if (deadline_ns != 0 && deadline_ns < until)
		until = deadline_ns;
	while (!e->stopping && !e->has_key && xs_now_ns(e->sys) < until)
		co_sleep_ns(READY_POLL_MS * 1000000ull);
	if (e->stopping)
		return -DER_SHUTDOWN;
	return e->has_key ? 0 : -DER_AGAIN;
}

/* --- pools --- */

struct pool_work {
	uuid_t uuid;
	struct pool_shard_conf conf;
	const Eng__PoolQueryReq *query;
	struct move_stats *moves; /* copies, which the spaces point into */
	Eng__TargetSpace *spaces; /* by target */
};

static int co_fn
create_there(struct target *t, void *arg)
{
	const struct pool_work *w = arg;
	struct pool_shard_conf conf = w->conf;
	int rc;

	conf.discard = t->engine->conf.nvme_discard;
	rc = pool_shard_create(&t->pools, w->uuid, &conf);
	if (rc != 0)
		return rc;
	/* Its settings and its map may have come meanwhile. */
	scrub_look(t, w->uuid);
	if (pool_shard_find(&t->pools, w->uuid)->map != NULL)
		dtx_map_changed(&t->dtx);
	return 0;
}

static void
drop_pool(struct pool_shard *shard, void *arg)
{
	struct target *t = arg;

	cont_tab_drop_pool(&t->conts, shard);
}

static int co_fn
destroy_there(struct target *t, void *arg)
{
	const struct pool_work *w = arg;
	int rc;

	rc = pool_shard_close(&t->pools, w->uuid, drop_pool, t);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	obj_delegs_forget(&t->objs, w->uuid, NULL);
	return pool_shard_unlink(&t->pools, w->uuid);
}

static int co_fn
destroy_files_and_key(struct engine *e, struct pool_work *w)
{
	int rc = engine_each_target(e, destroy_there, w);
	int key_rc = engine_pool_key_destroy(e, w->uuid);

	engine_mirror_sync(e);
	engine_space_refresh(e);
	return rc != 0 ? rc : key_rc;
}

static int co_fn
check_room(struct engine *e, const struct sb_pool *pool)
{
	uint64_t scm_total, scm_free, nvme_total, nvme_free;

	engine_space_refresh(e);
	engine_space(e, &scm_total, &scm_free, &nvme_total, &nvme_free);
	if (pool->scm_bytes > scm_free / e->target_nr ||
	    pool->nvme_bytes > nvme_free / e->target_nr)
		return -DER_NOSPACE;
	return 0;
}

/* The service forgets a pool when all have destroyed it. A request to create it that was overtaken
 * on its way would then take space which nobody ever gives back. */
static bool
destroyed_lately(const struct engine *e, const uuid_t uuid)
{
	for (uint64_t i = 0; i < ENGINE_DESTROYED_NR && i < e->destroyed_nr; i++)
		if (uuid_compare(e->destroyed[i], uuid) == 0)
			return true;
	return false;
}

/* Does the newest map say that this rank gives its space back? */
static bool
is_released(struct engine *e, const uuid_t pool)
{
	const struct pool_map *map = engine_map(e, pool);

	for (uint32_t i = 0; map != NULL && i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.rank == atomic_load(&e->rank))
			return (t.copy & TGT_COPY_RELEASED) != 0;
	}
	return false;
}

static int co_fn
pool_create_locked(struct engine *e, const struct sb_pool *pool)
{
	const struct sb_pool *have = sb_pool_find(e->sb, pool->uuid);
	struct pool_work w = {
	    .conf =
		{
		    .scm_bytes = pool->scm_bytes,
		    .nvme_bytes = pool->nvme_bytes,
		    .data_thresh = pool->data_thresh,
		},
	};
	int rc;

	if (destroyed_lately(e, pool->uuid) || is_released(e, pool->uuid))
		return -DER_NONEXIST;
	if (have != NULL)
		return have->scm_bytes == pool->scm_bytes && have->nvme_bytes == pool->nvme_bytes
			   ? 0
			   : -DER_EXIST;
	rc = e->sb->pool_nr < SB_POOL_MAX ? check_room(e, pool) : -DER_OVERFLOW;
	if (rc != 0)
		return rc;
	uuid_copy(w.uuid, pool->uuid);
	w.conf.spare_log_room = engine_has_spare_log_room(e, pool->scm_bytes);
	rc = engine_pool_key_create(e, pool->uuid);
	if (rc == 0)
		rc = engine_each_target(e, create_there, &w);
	if (rc == 0) {
		rc = sb_pool_add(e->sb, pool);
		if (rc == 0)
			rc = sb_write(e->sb);
		if (rc != 0)
			sb_pool_del(e->sb, pool->uuid);
	}
	if (rc != 0)
		destroy_files_and_key(e, &w);
	else
		engine_mirror_sync(e);
	return rc;
}

static void co_fn
pool_create(struct rpc_in *in, void *arg)
{
	Eng__PoolCreateReq *req = request_of(in, &eng__pool_create_req__descriptor);
	struct engine *e = arg;
	struct sb_pool pool;
	int rc = -DER_PROTO;

	if (req != NULL && is_uuid(&req->pool)) {
		uuid_copy(pool.uuid, req->pool.data);
		pool.scm_bytes = req->scm_bytes;
		pool.nvme_bytes = req->nvme_bytes;
		pool.data_thresh = req->data_thresh;
		co_mutex_lock(&e->pool_ops);
		rc = pools_ready(e, in->deadline_ns);
		if (rc == 0 && e->sys_version < req->sys_version)
			rc = -DER_AGAIN;
		if (rc == 0)
			rc = pool_create_locked(e, &pool);
		co_mutex_unlock(&e->pool_ops);
		if (rc == 0)
			log_note("pool created with %lu + %lu bytes a target",
				 (unsigned long)pool.scm_bytes, (unsigned long)pool.nvme_bytes);
		else if (rc != -DER_AGAIN)
			log_every(60000, LOG_LVL_WARN,
				  "cannot create a pool with %lu + %lu bytes a target: " ERR_F,
				  (unsigned long)pool.scm_bytes, (unsigned long)pool.nvme_bytes,
				  ERR_P(rc));
	}
	engine_reply_msg(in, rc, NULL);
	eng__pool_create_req__free_unpacked(req, NULL);
}

static int co_fn
sb_pool_remove(struct engine *e, const uuid_t uuid)
{
	const struct sb_pool *have = sb_pool_find(e->sb, uuid);
	struct sb_pool was;
	int rc;

	if (have == NULL)
		return 0;
	was = *have;
	sb_pool_del(e->sb, uuid);
	rc = sb_write(e->sb);
	if (rc != 0)
		sb_pool_add(e->sb, &was);
	return rc;
}

int co_fn
engine_pool_destroy_locked(struct engine *e, const uuid_t uuid)
{
	struct pool_work w = {0};
	int rc;

	if (!destroyed_lately(e, uuid))
		uuid_copy(e->destroyed[e->destroyed_nr++ % ENGINE_DESTROYED_NR], uuid);
	rc = sb_pool_remove(e, uuid);
	if (rc != 0)
		return rc;
	uuid_copy(w.uuid, uuid);
	engine_map_forget(e, uuid);
	return destroy_files_and_key(e, &w);
}

static void co_fn
pool_destroy(struct rpc_in *in, void *arg)
{
	Eng__PoolDestroyReq *req = request_of(in, &eng__pool_destroy_req__descriptor);
	struct engine *e = arg;
	int rc = -DER_PROTO;

	if (req != NULL && is_uuid(&req->pool)) {
		co_mutex_lock(&e->pool_ops);
		rc = pools_ready(e, in->deadline_ns);
		if (rc == 0)
			rc = engine_pool_destroy_locked(e, req->pool.data);
		co_mutex_unlock(&e->pool_ops);
		log_note("pool destroyed: " ERR_F, ERR_P(rc));
	}
	engine_reply_msg(in, rc, NULL);
	eng__pool_destroy_req__free_unpacked(req, NULL);
}

/* --- giving space back --- */

static int co_fn
pool_release(struct engine *e, const uuid_t uuid)
{
	struct pool_work w = {0};
	char text[37];
	int rc;

	uuid_copy(w.uuid, uuid);
	uuid_unparse_lower(uuid, text);
	co_mutex_lock(&e->pool_ops);
	rc = pools_ready(e, 0);
	if (rc == 0 && sb_pool_find(e->sb, uuid) != NULL && is_released(e, uuid)) {
		uuid_copy(e->releasing, uuid);
		rc = sb_pool_remove(e, uuid);
		if (rc == 0)
			rc = destroy_files_and_key(e, &w);
		uuid_clear(e->releasing);
		log_note("pool %s: this rank gives its space back: " ERR_F, text, ERR_P(rc));
	}
	co_mutex_unlock(&e->pool_ops);
	return rc;
}

struct late_release {
	struct engine *e;
	uuid_t pool;
};

static void co_fn
late_release_run(void *arg)
{
	struct late_release *r = arg;

	(void)pool_release(r->e, r->pool); /* the next start of the engine tries again */
	engine_helper_end(r->e);
	free(r);
}

static bool
says_released(const struct engine *e, const Mgmt__PoolMap *map)
{
	for (size_t i = 0; i < map->n_targets; i++)
		if (map->targets[i]->rank == atomic_load(&e->rank) &&
		    (map->targets[i]->copy & TGT_COPY_RELEASED) != 0)
			return map->pool_uuid.len == sizeof(uuid_t);
	return false;
}

int
engine_take_release(struct engine *e, const Mgmt__PoolMap *map)
{
	struct late_release *r;
	int rc;

	if (!says_released(e, map) || e->sb == NULL ||
	    sb_pool_find(e->sb, map->pool_uuid.data) == NULL)
		return 0;
	r = mem_new(struct late_release);
	if (r == NULL)
		return -DER_NOMEM;
	r->e = e;
	uuid_copy(r->pool, map->pool_uuid.data);
	rc = engine_helper(e, late_release_run, r);
	if (rc != 0)
		free(r);
	return rc;
}

/* --- growing --- */

static int co_fn
reserve_there(struct target *t, void *arg)
{
	const struct sb_pool *size = arg;

	return pool_shard_reserve(&t->pools, size->uuid, size->scm_bytes, size->nvme_bytes);
}

static int co_fn
grow_there(struct target *t, void *arg)
{
	const struct sb_pool *size = arg;
	int rc = pool_shard_grow(&t->pools, size->uuid, size->scm_bytes, size->nvme_bytes);
	const struct pool_shard *shard = pool_shard_find(&t->pools, size->uuid);

	/* One that the pool does without grows when it is opened again. */
	return rc == -DER_AGAIN && shard != NULL && shard->written_off ? 0 : rc;
}

/* What an earlier attempt has reserved is given back first, or it would count twice. */
static int co_fn
pool_reserve(struct engine *e, struct sb_pool have, struct sb_pool want)
{
	struct sb_pool more = {.scm_bytes = want.scm_bytes - have.scm_bytes,
			       .nvme_bytes = want.nvme_bytes - have.nvme_bytes};
	int rc = engine_each_target(e, reserve_there, &have);

	if (rc != 0 || more.scm_bytes + more.nvme_bytes == 0)
		return rc;
	/* Beside a failed device nothing counts as free, so only the reservations can tell. */
	rc = engine_device_failed(e) ? 0 : check_room(e, &more);
	if (rc == 0)
		rc = engine_each_target(e, reserve_there, &want);
	if (rc != 0)
		engine_each_target(e, reserve_there, &have);
	return rc;
}

/* The superblock comes first: after a crash the shards grow when they are opened. */
static int co_fn
pool_grow(struct engine *e, struct sb_pool have, struct sb_pool want)
{
	int rc = 0;

	if (want.scm_bytes > have.scm_bytes || want.nvme_bytes > have.nvme_bytes) {
		*sb_pool_find(e->sb, want.uuid) = want;
		rc = sb_write(e->sb);
		if (rc != 0)
			*sb_pool_find(e->sb, want.uuid) = have;
		else
			engine_mirror_sync(e);
	}
	return rc != 0 ? rc : engine_each_target(e, grow_there, &want);
}

/* No tier shrinks. An engine that does not have the pool has nothing to do. */
static int co_fn
pool_resize_to(struct engine *e, struct sb_pool want, bool only_reserve, uint64_t deadline_ns)
{
	const struct sb_pool *have;
	int rc;

	co_mutex_lock(&e->pool_ops);
	rc = pools_ready(e, deadline_ns);
	have = rc == 0 ? sb_pool_find(e->sb, want.uuid) : NULL;
	if (have != NULL) {
		want.data_thresh = have->data_thresh;
		if (want.scm_bytes < have->scm_bytes)
			want.scm_bytes = have->scm_bytes;
		if (want.nvme_bytes < have->nvme_bytes)
			want.nvme_bytes = have->nvme_bytes;
		rc = only_reserve ? pool_reserve(e, *have, want) : pool_grow(e, *have, want);
	}
	co_mutex_unlock(&e->pool_ops);
	return rc;
}

static void co_fn
pool_resize(struct rpc_in *in, void *arg)
{
	Eng__PoolResizeReq *req = request_of(in, &eng__pool_resize_req__descriptor);
	int rc = -DER_PROTO;

	if (req != NULL && is_uuid(&req->pool)) {
		struct sb_pool want = {.scm_bytes = req->scm_bytes, .nvme_bytes = req->nvme_bytes};

		uuid_copy(want.uuid, req->pool.data);
		rc = pool_resize_to(arg, want, req->only_reserve, in->deadline_ns);
	}
	engine_reply_msg(in, rc, NULL);
	eng__pool_resize_req__free_unpacked(req, NULL);
}

struct late_growth {
	struct engine *e;
	struct sb_pool want;
};

static void co_fn
late_growth_run(void *arg)
{
	struct late_growth *g = arg;
	int rc = pool_resize_to(g->e, g->want, false, 0);
	char text[37];

	uuid_unparse_lower(g->want.uuid, text);
	if (rc != 0 && rc != -DER_AGAIN && rc != -DER_SHUTDOWN)
		log_err("pool %s cannot grow: " ERR_F "; make room, and repeat 'dmg pool resize'",
			text, ERR_P(rc));
	engine_helper_end(g->e);
	free(g);
}

int
engine_take_sizes(struct engine *e, const uuid_t pool, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	const struct sb_pool *have = e->sb != NULL ? sb_pool_find(e->sb, pool) : NULL;
	struct late_growth *g;
	int rc;

	if (have == NULL || (have->scm_bytes >= scm_bytes && have->nvme_bytes >= nvme_bytes))
		return 0;
	g = mem_new(struct late_growth);
	if (g == NULL)
		return -DER_NOMEM;
	*g = (struct late_growth){.e = e, .want = *have};
	g->want.scm_bytes = scm_bytes;
	g->want.nvme_bytes = nvme_bytes;
	rc = engine_helper(e, late_growth_run, g);
	if (rc != 0)
		free(g);
	return rc;
}

/* --- queries --- */

#define NOT_TOLD UINT32_MAX

static void
resync_describe(const struct pool_shard *shard, Eng__TargetSpace *space)
{
	const struct move_stats *copied =
	    shard->resync.from_empty ? &shard->move : &shard->resync.copied;

	space->resync_up_ver = shard->resync.up_ver;
	space->resync_objs = copied->obj_nr;
	space->resync_recs = copied->rec_nr;
	space->resync_bytes = copied->bytes;
}

static int co_fn
space_there(struct target *t, void *arg)
{
	const struct pool_work *w = arg;
	Eng__TargetSpace *space = &w->spaces[t->idx];
	struct pool_shard *shard = pool_shard_find(&t->pools, w->uuid);
	struct vos_space vs = {0};
	int rc;

	if (shard == NULL)
		return -DER_NONEXIST;
	/* One that cannot tell cannot be entered either, and says why. */
	rc = pool_shard_space(shard, &vs, NULL) ? 0 : pool_shard_reenter(shard);
	if (rc == -DER_IO) {
		space->index = NOT_TOLD; /* its device failed; the others have theirs */
		return 0;
	}
	if (rc != 0)
		return rc == -DER_NO_HDL ? -DER_NONEXIST : rc;
	space->reserve = vs.scm_free + vs.nvme_free;
	(void)pool_shard_spare(shard, &vs);
	space->reserve -= vs.scm_free + vs.nvme_free;
	if (w->query->move_start_ver == shard->map_ver) {
		shard->move.start_ver = w->query->move_start_ver;
		shard->move.start_clock = w->query->move_start_clock;
		if (w->query->move_leave_free >= 0)
			shard->move.leave_free = w->query->move_leave_free;
	}
	if (shard->map != NULL && pool_map_move(shard->map)->phase != MOVE_NONE) {
		move_poll(&t->dtx);
		pool_tab_poll_soon(&t->pools);
	}
	space->map_version = shard->map_ver;
	space->map_clock = shard->map_clock;
	space->move_begin_ver = shard->map != NULL ? pool_map_move(shard->map)->begin_ver : 0;
	space->move_ready_ver = shard->move.ready_ver;
	space->move_ready_clock = shard->move.ready_clock;
	space->move_done_ver = shard->move.done_ver;
	space->move_rc = shard->move.rc;
	space->move_objs = shard->move.obj_nr;
	space->move_recs = shard->move.rec_nr;
	space->move_bytes = shard->move.bytes;
	space->move_width = shard->move.width;
	space->move_counted = shard->move.counted;
	space->move_work = shard->move.work;
	space->move_work_done = shard->move.work_done;
	w->moves[t->idx] = shard->move;
	space->move_margin_work = w->moves[t->idx].margin_work;
	space->n_move_margin_work = shard->move.counted ? MAP_MARGIN_NR : 0;
	space->move_held = w->moves[t->idx].held;
	space->n_move_held = shard->move.held_nr;
	resync_describe(shard, space);
	space->index = t->idx;
	space->scm_total = vs.scm_total;
	space->scm_free = vs.scm_free;
	space->nvme_total = vs.nvme_total;
	space->nvme_free = vs.nvme_free;
	return 0;
}

static int co_fn
pool_query_run(struct engine *e, struct rpc_in *in, const Eng__PoolQueryReq *req)
{
	Eng__PoolQueryRep rep = ENG__POOL_QUERY_REP__INIT;
	struct pool_work w = {.query = req};
	Eng__TargetSpace **list;
	int rc;

	uuid_copy(w.uuid, req->pool.data);
	w.spaces = mem_calloc(e->target_nr, sizeof(*w.spaces));
	w.moves = mem_calloc(e->target_nr, sizeof(*w.moves));
	list = mem_calloc(e->target_nr, sizeof(*list));
	if (w.spaces == NULL || w.moves == NULL || list == NULL) {
		rc = -DER_NOMEM;
	} else {
		for (uint32_t i = 0; i < e->target_nr; i++)
			eng__target_space__init(&w.spaces[i]);
		rc = engine_each_target(e, space_there, &w);
	}
	/* No rebuild may count on shards that are being deleted. */
	if (rc == 0 && uuid_compare(e->releasing, w.uuid) == 0)
		rc = -DER_NONEXIST;
	if (rc == 0) {
		for (uint32_t i = 0; i < e->target_nr; i++)
			if (w.spaces[i].index != NOT_TOLD)
				list[rep.n_targets++] = &w.spaces[i];
		rep.targets = list;
		engine_reply_msg(in, 0, &rep.base);
	}
	free(w.spaces);
	free(w.moves);
	free(list);
	return rc;
}

static void co_fn
pool_query(struct rpc_in *in, void *arg)
{
	Eng__PoolQueryReq *req = request_of(in, &eng__pool_query_req__descriptor);
	struct engine *e = arg;
	int rc = -DER_PROTO;

	if (req != NULL && is_uuid(&req->pool))
		rc = pool_query_run(e, in, req);
	if (rc != 0)
		engine_reply_msg(in, rc, NULL);
	eng__pool_query_req__free_unpacked(req, NULL);
}

/* --- containers --- */

struct cont_work {
	const uint8_t *pool;
	const uint8_t *cont;
	uint64_t now_ms;
};

static int co_fn
cont_destroy_there(struct target *t, void *arg)
{
	const struct cont_work *w = arg;
	int rc;

	pool_shard_await(&t->pools, w->pool);
	target_agg_wake(t);
	rc = cont_tab_destroy(&t->conts, w->pool, w->cont, w->now_ms);
	if (rc == 0)
		obj_delegs_forget(&t->objs, w->pool, w->cont);
	return rc;
}

static void co_fn
cont_destroy(struct rpc_in *in, void *arg)
{
	Eng__ContDestroyReq *req = request_of(in, &eng__cont_destroy_req__descriptor);
	struct engine *e = arg;
	int rc = -DER_PROTO;

	if (req != NULL && is_uuid(&req->pool) && is_uuid(&req->cont)) {
		struct cont_work w = {
		    .pool = req->pool.data,
		    .cont = req->cont.data,
		    .now_ms = env_real_ns(e->env) / 1000000,
		};

		e->ended_nr++;
		rc = engine_each_target(e, cont_destroy_there, &w);
	}
	engine_reply_msg(in, rc, NULL);
	eng__cont_destroy_req__free_unpacked(req, NULL);
}

static void co_fn
caps_revoke(struct rpc_in *in, void *arg)
{
	Mgmt__Revocation *req = request_of(in, &mgmt__revocation__descriptor);

	engine_reply_msg(in, req != NULL ? engine_take_revoked(arg, &req, 1) : -DER_PROTO, NULL);
	mgmt__revocation__free_unpacked(req, NULL);
}

/* --- the rest --- */

/* The engine could not apply this difference. */
static int co_fn
map_fetch(struct engine *e, Mgmt__PoolMap *map)
{
	int rc = engine_helper_begin(e);

	if (rc != 0)
		return rc;
	engine_refresh_map(e, map->pool_uuid.data, engine_map_version(e, map->pool_uuid.data));
	engine_helper_end(e);
	return engine_take_maps(e, &map, 1);
}

static void co_fn
map_push(struct rpc_in *in, void *arg)
{
	Eng__MapPushReq *req = request_of(in, &eng__map_push_req__descriptor);
	struct engine *e = arg;
	Mgmt__PoolMap *map = NULL;
	int rc = -DER_PROTO;

	if (req != NULL)
		map = mgmt__pool_map__unpack(NULL, req->pool_map.len, req->pool_map.data);
	if (map != NULL)
		rc = engine_take_maps(e, &map, 1);
	if (rc == -DER_STALE)
		rc = map_fetch(e, map);
	if (rc == 0 && says_released(e, map))
		rc = pool_release(e, map->pool_uuid.data);
	engine_reply_msg(in, rc, NULL);
	mgmt__pool_map__free_unpacked(map, NULL);
	eng__map_push_req__free_unpacked(req, NULL);
}

static void co_fn
stop(struct rpc_in *in, void *arg)
{
	Eng__StopReq *req = request_of(in, &eng__stop_req__descriptor);
	struct engine *e = arg;
	bool force;

	engine_reply_msg(in, req != NULL ? 0 : -DER_PROTO, NULL);
	if (req == NULL)
		return;
	force = req->force;
	e->end_planned |= req->service_stops;
	eng__stop_req__free_unpacked(req, NULL);
	life_hand_over(e);
	if (e->conf.on_stop != NULL)
		e->conf.on_stop(force, e->conf.cb_arg);
}

static void
ping(struct rpc_in *in, void *arg)
{
	Eng__PingRep rep = ENG__PING_REP__INIT;
	uint32_t ranks[SB_MARK_MAX];
	uint64_t marks[SB_MARK_MAX];
	struct engine *e = arg;

	rep.rank = atomic_load(&e->rank);
	rep.incarnation = e->incarnation;
	if (e->sb != NULL && e->sb->mark_nr > 0) {
		rep.n_mark_ranks = rep.n_marks = sb_marks_list(e->sb, ranks, marks);
		rep.system_uuid = msg_uuid(e->sb->system_uuid);
	}
	rep.mark_ranks = ranks;
	rep.marks = marks;
	/* A no has the replica removed: not while it is still to be started, or was ended in order.
	 */
	rep.ms_replica = e->mgmt != NULL || !e->ms_tried || e->stopping;
	engine_reply_msg(in, 0, &rep.base);
	life_vetting_ask(e); /* the caller may have just started */
}

static void co_fn
start_ms(struct rpc_in *in, void *arg)
{
	Eng__StartMsReq *req = request_of(in, &eng__start_ms_req__descriptor);
	struct engine *e = arg;
	int rc = -DER_PROTO;

	if (req != NULL)
		rc = e->sb == NULL || e->hints.replica_uri == NULL
			 ? -DER_AGAIN
			 : engine_start_member(e, req->raft_id, req->replica_uris,
					       req->n_replica_uris);
	engine_reply_msg(in, rc, NULL);
	eng__start_ms_req__free_unpacked(req, NULL);
}

int
engine_ctl_register(struct engine *e)
{
	static const struct {
		uint32_t opc;
		rpc_handler_t handler;
	} rows[] = {
	    {OPC_ENG_POOL_CREATE, pool_create},
	    {OPC_ENG_POOL_DESTROY, pool_destroy},
	    {OPC_ENG_POOL_RESIZE, pool_resize},
	    {OPC_ENG_POOL_QUERY, pool_query},
	    {OPC_ENG_CONT_DESTROY, cont_destroy},
	    {OPC_ENG_REVOKE, caps_revoke},
	    {OPC_ENG_MAP_PUSH, map_push},
	    {OPC_ENG_STOP, stop},
	    {OPC_ENG_PING, ping},
	    {OPC_ENG_START_MS, start_ms},
	};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < sizeof(rows) / sizeof(rows[0]); i++)
		rc = rpc_register(e->ep, rows[i].opc, rows[i].handler, e);
	if (rc == 0)
		rc = engine_probe_register(e->ep);
	if (rc == 0)
		rc = engine_metrics_register(e);
	if (rc == 0)
		rc = engine_relay_register(e);
	if (rc == 0)
		rc = engine_devices_register(e);
	if (rc == 0)
		rc = engine_copy_register(e);
	if (rc == 0)
		rc = engine_objects_register(e);
	return rc != 0 ? rc : engine_snap_register(e);
}
