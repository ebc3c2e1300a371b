/*
 * Manages the devices of an engine's bulk tier. daos_server detaches and attaches them while the
 * engine runs. This file also reports their state, and tells the management service when a target's
 * device has failed. The devices' roles say which ones a target uses. The targets of a device that
 * is not attached are out of service like those of one that fails (server/pool).
 */
#define LOG_FACILITY "engine"

#include "server/engine/storage/devices.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "runtime/io_thread.h"
#include "runtime/uring.h"
#include "server/engine/storage/mirror.h"
#include "store/dev/spread.h"

enum {
	CLOSE_MS = 10000, /* for the targets to close their files */
	CLOSE_POLL_MS = 20,
	/* The time for asking whether a slow device may go. It is short, because the search for
	 * devices that hang waits meanwhile. */
	ASK_SLOW_MS = 500,
};

int
engine_devices_init(struct engine *e)
{
	if (e->conf.device_nr == 0)
		return 0;
	e->device_paths = mem_calloc(e->conf.device_nr, sizeof(char *));
	for (uint32_t i = 0; e->device_paths != NULL && i < e->conf.device_nr; i++) {
		e->device_paths[i] = mem_strdup(e->conf.device_paths[i]);
		if (e->device_paths[i] == NULL)
			return -DER_NOMEM;
	}
	return e->device_paths != NULL ? 0 : -DER_NOMEM;
}

void
engine_devices_fini(struct engine *e)
{
	for (uint32_t i = 0; e->device_paths != NULL && i < e->conf.device_nr; i++)
		free(e->device_paths[i]);
	free(e->device_paths);
}

/* The targets with data on one device share the struct dev_drive of the first of them. */
struct dev_drive *
target_drive(const struct target *t)
{
	const struct dev_roles *roles = engine_roles(t->engine);
	uint32_t device = dev_roles_device(roles, DEV_ROLE_DATA, t->idx), first = 0;

	while (dev_roles_device(roles, DEV_ROLE_DATA, first) != device)
		first++;
	return &t->engine->targets[first].drive;
}

const struct dev_roles *
engine_roles(const struct engine *e)
{
	static const struct dev_roles one_for_data = {.nr = 1, .of = {DEV_ROLE_DATA}};

	return e->conf.device_nr > 0 ? dev_spread_roles(e->conf.bulk_dir) : &one_for_data;
}

enum vos_log_room
engine_log_room(const struct engine *e)
{
	const struct dev_roles *roles = engine_roles(e);

	for (uint32_t i = 0; i < roles->nr; i++)
		if (!(roles->of[i] & DEV_ROLE_WAL) != !(roles->of[i] & DEV_ROLE_META))
			return VOS_LOG_NO_ROOM;
	return VOS_LOG_FROM_TIER;
}

bool co_fn
engine_has_spare_log_room(const struct engine *e, uint64_t scm_bytes)
{
	uint64_t extension = vos_log_extension_for(scm_bytes), free_bytes, total;

	if (!e->conf.log_drives || extension == 0)
		return false;
	dev_spread_space(e->conf.bulk_dir, DEV_ROLE_WAL, &free_bytes, &total);
	return free_bytes / e->target_nr >= extension + (uint64_t)SB_POOL_MAX * VOS_LOG_BASE_MAX;
}

/* The roles for which the target lacks its device. */
static uint32_t
detached_roles(const struct target *t)
{
	uint32_t roles = 0;

	for (uint32_t i = 0; i < t->engine->conf.device_nr; i++)
		if (!dev_spread_has(t->engine->conf.bulk_dir, i))
			roles |= dev_roles_for(engine_roles(t->engine), i, t->idx);
	return roles;
}

bool
engine_device_failed(const struct engine *e)
{
	for (uint32_t i = 0; i < e->target_nr; i++)
		if (detached_roles(&e->targets[i]) != 0 ||
		    atomic_load(&e->targets[i].pools.lost_nr) > 0)
			return true;
	return false;
}

void
target_devices_describe(struct target *t, Met__Target *msg)
{
	const struct dev_watch_stats *meta = &t->watch.tiers[DEV_TIER_META].stats;
	const struct dev_watch_stats *bulk = &t->watch.tiers[DEV_TIER_BULK].stats;
	uint32_t on_devices = dev_roles_any(engine_roles(t->engine));
	bool lost = atomic_load(&t->pools.lost_nr) > 0;

	msg->device_errors =
	    meta->read_error_nr + meta->write_error_nr + bulk->read_error_nr + bulk->write_error_nr;
	msg->device_reads = meta->read_nr + bulk->read_nr;
	msg->device_read_bytes = meta->read_bytes + bulk->read_bytes;
	msg->device_writes = meta->write_nr + bulk->write_nr;
	msg->device_flushes = meta->flush_nr + bulk->flush_nr;
	msg->device_write_bytes = meta->write_bytes + bulk->write_bytes;
	msg->bulk_read_bytes = bulk->read_bytes - t->replaced.read_bytes;
	msg->bulk_write_bytes = bulk->write_bytes - t->replaced.write_bytes;
	msg->bulk_read_errors = bulk->read_error_nr - t->replaced.read_error_nr;
	msg->bulk_write_errors = bulk->write_error_nr - t->replaced.write_error_nr;
	msg->detached_roles = detached_roles(t);
	msg->failed_roles = msg->detached_roles | (lost ? t->watch.blamed & on_devices : 0);
	msg->bulk_detached = msg->detached_roles != 0;
	msg->bulk_failed = msg->failed_roles != 0;
	msg->meta_failed = lost && !msg->bulk_failed;
	if (dev_watch_keeps_stalling(&t->watch, DEV_TIER_BULK))
		msg->bulk_trouble = MET__TROUBLE__STALLS;
	msg->meta_stalls = dev_watch_keeps_stalling(&t->watch, DEV_TIER_META);
	msg->io_threads = xs_env(t->xs)->sim == NULL && uring_probe(t->xs) != 0;
}

/* --- detaching --- */

/* Return the roles in which the target uses the request's device, or 0. */
static uint32_t
roles_on(const struct target *t, const Eng__DeviceReq *req)
{
	return dev_roles_for(engine_roles(t->engine), req->index, t->idx);
}

struct shard_search {
	bool bulk_only;
	bool open;
};

static void
note_open(struct pool_shard *shard, void *arg)
{
	struct shard_search *s = arg;

	s->open |= (!s->bulk_only || shard->conf.nvme_bytes > 0) &&
		   (shard->vos != NULL || shard->state == POOL_SHARD_OPENING);
}

/* Close the target's shards that use the device, and wait until they are closed. A shard that was
 * just being opened is taken out at a later look. */
static int co_fn
let_go_there(struct target *t, void *arg)
{
	uint32_t roles = roles_on(t, arg);

	for (uint32_t ms = 0; roles != 0; ms += CLOSE_POLL_MS) {
		struct shard_search s = {.bulk_only = roles == DEV_ROLE_DATA};

		t->watch.blamed = roles;
		pool_tab_take_out(&t->pools, s.bulk_only);
		pool_tab_walk_all(&t->pools, note_open, &s);
		if (!s.open)
			break;
		if (ms >= CLOSE_MS)
			return -DER_BUSY;
		co_sleep_ns(CLOSE_POLL_MS * MS_NS);
	}
	return 0;
}

static int co_fn
detach(struct engine *e, Eng__DeviceReq *req)
{
	if (dev_spread_has(e->conf.bulk_dir, req->index)) {
		log_warn("device %s is detached", e->device_paths[req->index]);
		dev_spread_detach(e->conf.bulk_dir, req->index);
	}
	return engine_each_target(e, let_go_there, req);
}

/* --- attaching --- */

static int co_fn
retry_there(struct target *t, void *arg)
{
	const Eng__DeviceReq *req = arg;

	if ((roles_on(t, req) & DEV_ROLE_DATA) != 0 && req->is_new)
		t->replaced = t->watch.tiers[DEV_TIER_BULK].stats;
	if (roles_on(t, req) != 0)
		pool_tab_retry(&t->pools);
	return 0;
}

static uint64_t
shard_bytes(const struct sb_pool *p, uint32_t roles)
{
	return ((roles & DEV_ROLE_DATA) != 0 ? p->nvme_bytes : 0) +
	       ((roles & DEV_ROLE_META) != 0 ? p->scm_bytes : 0) +
	       ((roles & DEV_ROLE_WAL) != 0 ? MIN(p->scm_bytes / 2, VOS_LOG_BASE_MAX) : 0);
}

uint64_t
engine_pool_bytes_on(const struct engine *e, uint32_t index)
{
	uint64_t bytes = 0;

	for (uint32_t t = 0; e->sb != NULL && t < e->target_nr; t++) {
		uint32_t roles = dev_roles_for(engine_roles(e), index, t);

		for (uint32_t i = 0; i < e->sb->pool_nr; i++)
			bytes += shard_bytes(&e->sb->pools[i], roles);
	}
	return bytes;
}

static bool co_fn
has_room(const struct engine *e, uint32_t index, struct dev_dir *part)
{
	uint64_t free_bytes, total;

	return part->ops->space(part, &free_bytes, &total) == 0 &&
	       free_bytes >= engine_pool_bytes_on(e, index);
}

struct opening {
	const char *path;
	struct dev_dir **ret_part;
};

static int
open_blocking(void *arg)
{
	const struct opening *o = arg;

	return dev_dir_open_part(o->path, false, o->ret_part);
}

static int co_fn
attach(struct engine *e, Eng__DeviceReq *req)
{
	struct dev_dir *part = NULL;
	char *path;
	int rc;

	if (dev_spread_has(e->conf.bulk_dir, req->index))
		return -DER_EXIST;
	path = mem_strdup(req->path);
	rc = path != NULL ? io_thread_call(open_blocking, &(struct opening){path, &part})
			  : -DER_NOMEM;
	if (rc == 0 && req->is_new && !has_room(e, req->index, part)) {
		dev_dir_close(part);
		rc = -DER_NOSPACE;
	}
	if (rc != 0) {
		log_err("cannot attach %s: " ERR_F, req->path, ERR_P(rc));
		free(path);
		return rc;
	}
	free(e->device_paths[req->index]);
	e->device_paths[req->index] = path;
	dev_spread_attach(e->conf.bulk_dir, req->index, part);
	log_note("device %s is attached", path);
	engine_mirror_attached(e, req->index);
	for (uint32_t i = 0; i < e->target_nr; i++)
		if (roles_on(&e->targets[i], req) != 0)
			target_device_changed(&e->targets[i]);
	return engine_each_target(e, retry_there, req);
}

static void co_fn
device_handle(struct rpc_in *in, void *arg)
{
	Eng__DeviceReq *req = eng__device_req__unpack(NULL, in->body_len, in->body);
	struct engine *e = arg;
	int rc =
	    req != NULL && req->index < e->conf.device_nr ? engine_helper_begin(e) : -DER_PROTO;

	if (rc == 0) {
		co_mutex_lock(&e->device_ops);
		if (req->only_mirror)
			engine_mirror_sync(e);
		else
			rc = req->path[0] != '\0' ? attach(e, req) : detach(e, req);
		co_mutex_unlock(&e->device_ops);
		engine_helper_end(e);
	}
	engine_reply_msg(in, rc, NULL);
	eng__device_req__free_unpacked(req, NULL);
}

int
engine_devices_register(struct engine *e)
{
	co_mutex_init(&e->device_ops);
	return rpc_register(e->ep, OPC_ENG_DEVICE, device_handle, e);
}

/* --- what a shard tells the management service --- */

struct telling {
	struct engine *engine;
	Mgmt__TargetOutReq req;
	uint32_t version;
};

static int co_fn
tell_service(void *arg)
{
	struct telling *tell = arg;
	struct engine *e = tell->engine;
	ProtobufCMessage *rep = NULL;
	int rc = engine_helper_begin(e);

	if (rc != 0)
		return rc;
	tell->req.incarnation = e->incarnation;
	rc = e->ms == NULL ? -DER_AGAIN
			   : ms_call(e->ms, OPC_MS_TARGET_OUT, &tell->req.base,
				     &mgmt__target_out_rep__descriptor, &rep,
				     xs_now_ns(e->sys) + LEASE_MS * MS_NS);
	if (rc == 0) {
		tell->version = ((const Mgmt__TargetOutRep *)rep)->map_version;
		protobuf_c_message_free_unpacked(rep, NULL);
	}
	if (rc == 0 && tell->version > tell->req.map_version)
		engine_refresh_map(e, tell->req.pool.data, tell->req.map_version);
	engine_helper_end(e);
	return rc;
}

int co_fn
target_tell_out(struct target *t, struct pool_shard *shard, bool back)
{
	struct telling tell = {.engine = t->engine, .req = MGMT__TARGET_OUT_REQ__INIT};
	int rc;

	tell.req.rank = atomic_load(&t->engine->rank);
	tell.req.pool = (ProtobufCBinaryData){.data = shard->uuid, .len = sizeof(uuid_t)};
	tell.req.index = t->idx;
	tell.req.map_version = shard->map_ver;
	tell.req.back = back;
	rc = xs_call_remote(t->engine->sys, tell_service, &tell);
	return rc == 0 && shard->map_ver < tell.version ? -DER_AGAIN : rc;
}

bool co_fn
engine_may_drop_slow(struct engine *e)
{
	Mgmt__TargetOutReq req = MGMT__TARGET_OUT_REQ__INIT;

	req.rank = atomic_load(&e->rank);
	req.only_slow = true;
	return e->ms != NULL && ms_call(e->ms, OPC_MS_TARGET_OUT, &req.base, NULL, NULL,
					xs_now_ns(e->sys) + ASK_SLOW_MS * MS_NS) == 0;
}
