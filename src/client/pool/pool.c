/*
 * Pool connections: connect, disconnect, the map, handles for other processes.
 */
#define LOG_FACILITY "pool"

#include <stdlib.h>
#include <string.h>

#include "client/core/job_id.h"
#include "client/core/clock.h"
#include "client/core/locks.h"
#include "client/event/event.h"
#include "client/pool/pool.h"
#include "client/pool/pool_internal.h"
#include "base/cleanup.h"
#include "base/codec.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/conversion.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "runtime/fork_gen.h"
#include "client/lib/closing.h"

enum {
	GLOB_MAGIC = 0x4c4f4f50, /* "POOL" */
	/* All versions have the same format. Release 10 refuses 6, which level 11 needs. */
	GLOB_VERSION = 6,
	GLOB_VERSION_LEVEL_10 = 5,
	REFRESH_WAIT_NS = 5 * 1000 * 1000,
	REFRESH_DEADLINE_NS = 1000 * 1000 * 1000, /* the caller has better things to do … */
	REFRESH_STALE_NS = 1500 * 1000 * 1000,    /* … so a longer one is not being driven */
};

struct pool *
pool_ref(struct pool *pool)
{
	atomic_fetch_add_explicit(&pool->refs, 1, memory_order_relaxed);
	return pool;
}

void
pool_unref(struct pool *pool)
{
	if (pool == NULL || atomic_fetch_sub_explicit(&pool->refs, 1, memory_order_acq_rel) != 1)
		return;
	client_hold_drop(pool->client, &pool->hold);
	handle_close(client_handles(pool->client), (daos_handle_t){pool->map_cookie}, HTYPE_MAP);
	free(pool->gone);
	free(pool->fills);
	free(pool);
}

static void
pool_unrefp(struct pool **pool)
{
	pool_unref(*pool);
}

static void
pool_hdl_free(void *obj)
{
	pool_unref(obj);
}

/* --- map --- */

struct pin
pool_map_pin(struct pool *pool)
{
	struct pin pin;

	do /* a newer one may just be replacing it */
		pin = handle_pin(client_handles(pool->client), (daos_handle_t){pool->map_cookie},
				 HTYPE_MAP);
	while (pin.obj == NULL);
	return pin;
}

struct pool_map *
pool_cur_map(struct pool *pool)
{
	MAP_PIN(map, pool);

	return pool_map_get(map);
}

static void
map_hdl_free(void *map)
{
	pool_map_put(map);
}

/* Take over map (consumed) when it is newer. Its ranks are addresses to ask for the service. */
static int
pool_set_map(struct pool *pool, struct pool_map *map)
{
	daos_handle_t hdl;

	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++)
		client_learn_rank(pool->client, pool_map_rank(map, i)->uri,
				  pool_map_rank(map, i)->rank);
	if (handle_add(client_handles(pool->client), HTYPE_MAP, map, map_hdl_free, &hdl) != 0) {
		pool_map_put(map);
		return -DER_NOMEM;
	}
	pthread_mutex_lock(pool->lock);
	if (pool->map == NULL || pool_map_version(map) > pool_map_version(pool->map)) {
		pool->map = map;
		hdl.cookie = atomic_exchange(&pool->map_cookie, hdl.cookie);
		atomic_store(&pool->map_ver, pool_map_version(map));
		atomic_store(&pool->features, pool_map_features(map));
	}
	pthread_mutex_unlock(pool->lock);
	handle_close(client_handles(pool->client), hdl, HTYPE_MAP); /* the older one, if any */
	return 0;
}

static int co_fn
pool_fetch_map(struct op *op, struct pool *pool, uint32_t known_ver)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep = NULL;
	struct ms_request r = {.opc = OPC_MS_POOL_MAP_GET,
			       .msg = &req.base,
			       .rep_desc = &mgmt__pool_map_get_rep__descriptor,
			       .ret_rep = &rep,
			       .deadline_ns = xs_now_ns(op->ctx->xs) + REFRESH_DEADLINE_NS};
	struct pool_map *map;
	int rc = 0;

	req.pool = msg_uuid(pool->uuid);
	req.pool_handle = msg_uuid(pool->handle);
	req.known_version = known_ver;
	if (!pool->from_global || !pool_relay(op, pool, &r, RELAY_MAP_MS, NULL))
		rc = pool_request(op, pool, &r);
	if (rc != 0) /* without the service the old map is as good as any */
		return rc == -DER_TIMEDOUT || rc == -DER_NO_SERVICE ? 0 : rc;
	pool_note_silent(pool, xs_now_ns(op->ctx->xs), rep->silent, rep->n_silent);
	if (rep->map != NULL) {
		MAP_PIN(base, pool);

		rc = pool_map_update(base, rep->map, &map);
		if (rc == 0)
			rc = pool_set_map(pool, map);
	}
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
	return rc;
}

int co_fn
pool_refresh(struct op *op, struct pool *pool, uint32_t known_ver)
{
	uint64_t now = xs_now_ns(op->ctx->xs);
	uint64_t since = atomic_load(&pool->refresh_ns);
	int rc;

	if (atomic_load(&pool->map_ver) > known_ver)
		return 0;
	/* A request that is long under way hangs in a context that nobody drives any more. */
	if ((since != 0 && now < since + REFRESH_STALE_NS) ||
	    !atomic_compare_exchange_strong(&pool->refresh_ns, &since, now))
		return op_sleep(op, REFRESH_WAIT_NS);
	rc = pool_fetch_map(op, pool, known_ver);
	atomic_store(&pool->refresh_ns, 0);
	return rc;
}

/* Servers of an earlier release accept this client for any pool, so it has to check for itself. */
static int
pool_level_check(const struct pool *pool)
{
	if ((pool_features(pool) & FEAT_LEVEL_10) != 0)
		return 0;
	log_err("pool %s is below level 10, so release " RELEASE_NAME
		" cannot use it; run 'dmg pool upgrade' with release 10.0.0 on all servers, or "
		"convert the system",
		pool->uuid_str);
	return -DER_DF_INCOMPT;
}

/* --- connect --- */

static int
pool_new(struct client *client, const uint8_t *uuid, struct pool **ret_pool)
{
	struct pool *pool = mem_new(struct pool);

	if (pool == NULL)
		return -DER_NOMEM;
	atomic_init(&pool->refs, 1);
	pool->lock = locks_share(LOCK_POOL);
	pool->client = client;
	pool->owner_gen = fork_gen();
	memcpy(pool->uuid, uuid, sizeof(uuid_t));
	uuid_unparse_lower(pool->uuid, pool->uuid_str);
	*ret_pool = pool;
	return 0;
}

static int
pool_from_rep(struct client *client, const Mgmt__PoolConnectRep *rep, struct pool **ret_pool)
{
	CLEANUP(pool_unrefp)
	struct pool *pool = NULL;
	struct pool_map *map;
	uuid_t uuid;
	int rc;

	if (rep->map == NULL)
		return -DER_PROTO;
	rc = pool_map_from_msg(rep->map, &map);
	if (rc != 0)
		return rc;
	pool_map_uuid(map, uuid);
	rc = pool_new(client, uuid, &pool);
	if (rc != 0) {
		pool_map_put(map);
		return rc;
	}
	rc = pool_set_map(pool, map);
	if (rc != 0)
		return rc;
	pool->rights = rep->rights;
	if (rep->info != NULL)
		pool->svc_leader = rep->info->svc_leader;
	*ret_pool = steal_ptr(pool);
	return 0;
}

struct connect_args {
	char name[DAOS_PROP_MAX_LABEL_BUF_LEN];
	uint64_t flags;
	Mgmt__Credential *cred;
	uuid_t handle;
	struct hold hold; /* until the pool takes it over */
	daos_handle_t *poh;
	daos_pool_info_t *info;
};

/* A handle uuid: random, of version 4. */
void
client_make_uuid(struct client *client, uuid_t ret_uuid)
{
	env_rand_fill(client_env(client), ret_uuid, sizeof(uuid_t));
	ret_uuid[6] = (ret_uuid[6] & 0x0f) | 0x40;
	ret_uuid[8] = (ret_uuid[8] & 0x3f) | 0x80;
}

static int co_fn
pool_send_disconnect(struct op *op, const uuid_t pool, const uuid_t handle)
{
	Mgmt__PoolDisconnectReq req = MGMT__POOL_DISCONNECT_REQ__INIT;
	int rc;

	req.pool = msg_uuid(pool);
	req.handle = msg_uuid(handle);
	rc = op_ms_cmd(op, OPC_MS_POOL_DISCONNECT, &req.base, &req.id, NULL, NULL);
	/* Evicted meanwhile, or the pool is gone: there is nothing left to disconnect. */
	return rc == -DER_NO_HDL || rc == -DER_NONEXIST ? 0 : rc;
}

/* The service has agreed: the handle for the caller. */
static int co_fn
pool_connected(struct op *op, struct connect_args *args, const Mgmt__PoolConnectRep *rep)
{
	struct client *client = op->ctx->client;
	struct pool *pool;
	int rc = pool_from_rep(client, rep, &pool);

	if (rc != 0)
		return rc;
	uuid_copy(pool->handle, args->handle);
	pool->hold = hold_steal(&args->hold);
	pool->flags = args->flags;
	rc = pool_level_check(pool);
	if (rc == 0 && args->info != NULL) {
		args->info->pi_bits = DPI_SPACE | DPI_REBUILD_STATUS;
		rc = pool_query(op, pool, NULL, args->info, NULL);
	}
	if (rc == 0)
		rc = handle_add(client_handles(client), DAOS_HTYPE_POOL, pool, pool_hdl_free,
				args->poh);
	if (rc != 0)
		pool_unref(pool);
	return rc;
}

static int co_fn
pool_connect_op(struct op *op, void *arg)
{
	struct connect_args *args = arg;
	Mgmt__PoolConnectReq req = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__PoolConnectRep *rep = NULL;
	uint64_t sent_ns = xs_now_fresh_ns(op->ctx->xs);
	int rc;

	req.pool = args->name;
	req.handle = msg_uuid(args->handle);
	req.node = hold_node(&args->hold);
	req.flags = args->flags;
	req.cred = args->cred;
	req.release = release_own();
	req.job = job_id();
	rc = op_ms_cmd(op, OPC_MS_POOL_CONNECT, &req.base, &req.id,
		       &mgmt__pool_connect_rep__descriptor, (ProtobufCMessage **)&rep);
	if (rc == -DER_NOTSUPPORTED)
		log_err("pool %s needs features that this client (release " RELEASE_NAME
			") or its agent (release %s) lacks; install the release of the servers, "
			"and restart daos_agent",
			args->name, release_name(args->cred->agent));
	if (rc == -DER_DF_INCOMPT)
		log_err("pool %s is not available, because " CONVERSION_TEXT, args->name);
	mgmt__credential__free_unpacked(args->cred, NULL);
	if (rc == 0) {
		client_time_heard(op->ctx->client, rep->time, sent_ns);
		rc = pool_connected(op, args, rep);
		/* or the pool would stay busy */
		if (rc != 0 && rep->map != NULL && rep->map->pool_uuid.len == sizeof(uuid_t))
			pool_send_disconnect(op, rep->map->pool_uuid.data, args->handle);
		mgmt__pool_connect_rep__free_unpacked(rep, NULL);
	}
	client_hold_drop(op->ctx->client, &args->hold);
	return rc;
}

int
daos_pool_connect2(const char *name, const char *sys, unsigned int flags, daos_handle_t *poh,
		   daos_pool_info_t *info, daos_event_t *ev)
{
	struct client *client = client_default();
	struct connect_args args = {.flags = flags, .poh = poh, .info = info};
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (name == NULL || poh == NULL || name[0] == '\0' ||
	    strlen(name) > DAOS_PROP_LABEL_MAX_LEN)
		return -DER_INVAL;
	if ((flags & ~DAOS_PC_MASK) != 0 || (flags & (DAOS_PC_RO | DAOS_PC_RW | DAOS_PC_EX)) == 0)
		return -DER_INVAL;
	strcpy(args.name, name);
	rc = client_attach(client, sys);
	if (rc == 0)
		rc = client_credential(client, &args.cred);
	if (rc != 0)
		return rc;
	client_make_uuid(client, args.handle);
	client_hold_take(client, args.handle, &args.hold);
	rc = op_run(ev, pool_connect_op, &args, sizeof(args));
	if (rc != 0 && ev != NULL)
		mgmt__credential__free_unpacked(args.cred, NULL);
	if (rc != 0)
		client_hold_drop(client, &args.hold);
	return rc;
}

#undef daos_pool_connect
__attribute__((weak, alias("daos_pool_connect2"), visibility("default"))) int
daos_pool_connect(const char *name, const char *sys, unsigned int flags, daos_handle_t *poh,
		  daos_pool_info_t *info, daos_event_t *ev);

/* --- disconnect --- */

static int co_fn
pool_disconnect_op(struct op *op, void *arg)
{
	daos_handle_t poh = *(daos_handle_t *)arg;
	struct client *client = op->ctx->client;
	POOL_PIN(pool, client, poh);
	int rc = 0;

	if (pool == NULL)
		return -DER_NO_HDL;
	if (atomic_load(&pool->cont_nr) > 0)
		rc = -DER_BUSY;
	else if (!pool->from_global && pool->owner_gen == fork_gen())
		rc = pool_send_disconnect(op, pool->uuid, pool->handle);
	if (rc == 0)
		rc = handle_close(client_handles(client), poh, DAOS_HTYPE_POOL);
	return rc;
}

int
daos_pool_disconnect(daos_handle_t poh, daos_event_t *ev)
{
	if (!closing_announce())
		return -DER_BUSY;
	return op_run(ev, pool_disconnect_op, &poh, sizeof(poh));
}

/* --- handles for other processes --- */

static int
pool_encode(struct pool *pool, struct codec_wr *w)
{
	MAP_PIN(map, pool);
	CLEANUP(freep)
	uint8_t *packed = NULL;
	size_t len;
	int rc;

	rc = pool_map_pack(map, &packed, &len);
	if (rc != 0)
		return rc;
	codec_wr_u32(w, GLOB_MAGIC);
	codec_wr_u32(w, (pool_features(pool) & FEAT_LEVEL_11) != 0 ? GLOB_VERSION
								   : GLOB_VERSION_LEVEL_10);
	codec_wr_uuid(w, pool->uuid);
	codec_wr_uuid(w, pool->handle);
	codec_wr_u64(w, pool->flags);
	codec_wr_u64(w, pool->rights);
	codec_wr_u32(w, pool->svc_leader);
	codec_wr_blob(w, packed, len);
	return codec_wr_err(w);
}

int
glob_put(const struct codec_wr *w, d_iov_t *glob)
{
	if (glob->iov_buf == NULL) {
		glob->iov_buf_len = w->len;
		return 0;
	}
	if (glob->iov_buf_len < w->len) {
		glob->iov_buf_len = w->len;
		return -DER_TRUNC;
	}
	memcpy(glob->iov_buf, w->base, w->len);
	glob->iov_len = w->len;
	return 0;
}

int
daos_pool_local2global(daos_handle_t poh, d_iov_t *glob)
{
	struct client *client = client_default();
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	POOL_PIN(pool, client, poh);
	int rc;

	codec_wr_init(&w, 0);
	if (client == NULL)
		return -DER_UNINIT;
	if (glob == NULL)
		return -DER_INVAL;
	if (pool == NULL)
		return -DER_NO_HDL;
	rc = pool_encode(pool, &w);
	return rc != 0 ? rc : glob_put(&w, glob);
}

static int
pool_decode(struct client *client, const d_iov_t *glob, struct pool **ret_pool)
{
	CLEANUP(pool_unrefp)
	struct pool *pool = NULL;
	struct pool_map *map;
	struct codec_rd rd;
	const void *packed;
	uuid_t uuid, map_uuid;
	uint32_t version;
	size_t len;
	int rc;

	codec_rd_init(&rd, glob->iov_buf, glob->iov_len);
	if (codec_rd_u32(&rd) != GLOB_MAGIC)
		return -DER_INVAL;
	version = codec_rd_u32(&rd);
	if (version == 0 || version > GLOB_VERSION)
		return -DER_INVAL;
	codec_rd_uuid(&rd, uuid);
	rc = pool_new(client, uuid, &pool);
	if (rc != 0)
		return rc;
	codec_rd_uuid(&rd, pool->handle);
	pool->flags = codec_rd_u64(&rd);
	pool->rights = codec_rd_u64(&rd);
	pool->svc_leader = codec_rd_u32(&rd);
	packed = codec_rd_blob(&rd, codec_rd_left(&rd), &len);
	if (rd.err != 0) /* bytes behind are fine: the caller's buffer may be larger */
		return -DER_INVAL;
	rc = pool_map_unpack(packed, len, &map);
	if (rc != 0)
		return rc;
	pool_map_uuid(map, map_uuid);
	if (uuid_compare(uuid, map_uuid) != 0) {
		pool_map_put(map);
		return -DER_INVAL;
	}
	pool->from_global = true;
	rc = pool_set_map(pool, map);
	if (rc == 0)
		*ret_pool = steal_ptr(pool);
	return rc;
}

/* The pool may have been upgraded since its handle was saved. */
static int co_fn
saved_level_check_op(struct op *op, void *arg)
{
	struct pool *pool = *(struct pool **)arg;
	int rc = pool_refresh(op, pool, atomic_load(&pool->map_ver));

	return rc != 0 ? rc : pool_level_check(pool);
}

int
daos_pool_global2local(d_iov_t glob, daos_handle_t *poh)
{
	struct client *client = client_default();
	struct pool *pool;
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (poh == NULL || glob.iov_buf == NULL || glob.iov_len > glob.iov_buf_len)
		return -DER_INVAL;
	rc = client_attach(client, NULL);
	if (rc == 0)
		rc = pool_decode(client, &glob, &pool);
	if (rc != 0)
		return rc;
	client_hold_take(client, pool->handle, &pool->hold);
	if ((pool_features(pool) & FEAT_LEVEL_10) == 0)
		rc = op_run(NULL, saved_level_check_op, &pool, sizeof(struct pool *));
	if (rc == 0)
		rc = handle_add(client_handles(client), DAOS_HTYPE_POOL, pool, pool_hdl_free, poh);
	if (rc != 0)
		pool_unref(pool);
	return rc;
}
