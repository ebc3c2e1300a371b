/*
 * Serves the methods of the management API on the devices of the bulk tier. They list the state and
 * health of devices, mark one as faulty, and replace it while its engine runs.
 *
 * A place is one entry in an engine's list of bulk devices. It stays when its device is replaced,
 * which raises its generation.
 */
#define LOG_FACILITY "control"
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "proto/engine.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/metrics.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/metrics/metrics_pages.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/storage/bulk.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/smd.h"
#include "server/control/storage/volume.h"
#include "server/mgmt/state/state.h"

enum {
	UUID_LEN = 37,
	CHANGE_MS = 30000, /* for the engine to detach or attach a device */
	RETURN_MS = 60000, /* for its targets to open their shards */
	DAMAGED_MS = 5000, /* for a shard that cannot be opened to begin again by itself */
	RETURN_POLL_MS = 100,
};

/* Only one change of a device runs at a time. */
static pthread_mutex_t changing = PTHREAD_MUTEX_INITIALIZER;

/* --- one engine --- */

struct rank {
	unsigned idx;
	const struct conf_engine *conf;
	struct sup_engine process;
	uuid_t uuid;       /* of its storage; null while the service cannot be asked */
	Met__Reply *reply; /* NULL: it does not answer */
};

static int
engine_call(struct call *call, const struct rank *r, uint32_t opc, const ProtobufCMessage *req,
	    Met__Reply **ret_reply, uint32_t timeout_ms)
{
	struct session *s = NULL;
	int rc = r->process.pid == 0 || r->process.uri[0] == '\0'
		     ? -DER_UNREACH
		     : session_open_engine(call->api->c.net, r->process.uri, &s);

	if (rc != 0)
		return rc;
	rc = session_call(s, opc, req, ret_reply != NULL ? &met__reply__descriptor : NULL,
			  (ProtobufCMessage **)ret_reply, timeout_ms);
	session_close(s);
	return rc;
}

static void
rank_fini(struct rank *r)
{
	protobuf_c_message_free_unpacked((ProtobufCMessage *)steal_ptr(r->reply), NULL);
}

struct asking {
	struct call *call;
	const struct rank *rank;
};

static int
page_ask(const Met__Request *req, Met__Reply **ret_page, void *arg)
{
	const struct asking *a = arg;

	return engine_call(a->call, a->rank, OPC_ENG_METRICS, &req->base, ret_page, MS_SHORT_MS);
}

static void
rank_ask(struct call *call, struct rank *r)
{
	Met__Request req = MET__REQUEST__INIT;

	rank_fini(r);
	req.brief = true;
	sup_snapshot(call->api->c.sup, r->idx, &r->process);
	(void)metrics_fetch(&req, page_ask, &(struct asking){call, r}, &r->reply);
}

/* system may be NULL. */
static void
rank_init(struct call *call, const Mgmt__SystemQueryRep *system, unsigned idx, struct rank *r)
{
	*r = (struct rank){.idx = idx, .conf = &call->api->c.conf->engines[idx]};
	rank_ask(call, r);
	for (size_t i = 0; system != NULL && i < system->n_ranks; i++)
		if (system->ranks[i]->rank == r->process.rank &&
		    system->ranks[i]->uuid.len == sizeof(uuid_t))
			uuid_copy(r->uuid, system->ranks[i]->uuid.data);
}

/* --- one place of its bulk tier --- */

struct place {
	unsigned idx;
	struct bulk_mark mark;
	Met__Target sum; /* the counters of the place's targets, added up */
	bool shard_failed;
	bool normal;
	/* If it is not normal: what is at the name that the configuration file has for it now. */
	char name[PATH_MAX];
	enum bulk_kind kind;
	char why[CONF_ERR_LEN];
	char uuid[UUID_LEN], next_uuid[UUID_LEN];
};

/* Write the uuid of the device in place idx. A device of generation 0 has the uuid of the engine's
 * storage, but for the last byte. Each later generation also changes the first bytes. */
static void
device_uuid(const struct rank *r, unsigned idx, uint32_t generation, char text[UUID_LEN])
{
	uuid_t uuid;

	text[0] = '\0';
	if (uuid_is_null(r->uuid))
		return;
	uuid_copy(uuid, r->uuid);
	uuid[sizeof(uuid) - 1] += idx;
	for (int i = 0; i < 4; i++)
		uuid[i] ^= (uint8_t)(generation * 0x9e3779b1u >> 8 * i);
	uuid_unparse_lower(uuid, text);
}

static void
place_sum(const struct rank *r, struct place *p)
{
	p->sum = (Met__Target){.bulk_failed = false};
	p->shard_failed = false;
	for (size_t t = 0; r->reply != NULL && t < r->reply->n_targets; t++) {
		const Met__Target *target = r->reply->targets[t];
		uint32_t roles = dev_roles_for(&r->conf->roles, p->idx, t);

		if (roles == 0)
			continue;
		p->sum.bulk_failed |= (target->failed_roles & roles) != 0;
		p->sum.bulk_detached |= (target->detached_roles & roles) != 0;
		/* A target may also wait for another of its devices. */
		for (size_t s = 0; (target->failed_roles & ~roles) == 0 && s < target->n_shards;
		     s++)
			p->shard_failed |= target->shards[s]->failed;
		if ((roles & DEV_ROLE_DATA) == 0)
			continue;
		p->sum.bulk_read_bytes += target->bulk_read_bytes;
		p->sum.bulk_write_bytes += target->bulk_write_bytes;
		p->sum.bulk_read_errors += target->bulk_read_errors;
		p->sum.bulk_write_errors += target->bulk_write_errors;
		p->sum.csum_found += target->csum_found;
	}
}

/* Return whether the engine still has the device open. Such a device is not read, because it may
 * hang. */
static bool
is_held(const struct rank *r, const struct place *p)
{
	char path[PATH_MAX];

	if (r->reply == NULL || p->sum.bulk_detached ||
	    strcmp(p->name, r->conf->bulk[p->idx].name) != 0)
		return false;
	return !r->conf->bulk[p->idx].device ||
	       (disks_path("/sys", p->name, path) && volume_idle(path) == -EBUSY);
}

static void
place_probe(struct call *call, const struct rank *r, unsigned idx, struct place *p)
{
	*p = (struct place){.idx = idx, .mark = bulk_mark(r->conf, idx), .kind = BULK_OWN};
	place_sum(r, p);
	device_uuid(r, idx, p->mark.generation, p->uuid);
	device_uuid(r, idx, bulk_next_generation(r->conf, idx), p->next_uuid);
	p->normal = r->reply != NULL ? !p->sum.bulk_failed && !p->mark.faulty
				     : bulk_usable(r->conf, idx, p->why) != 0;
	if (p->normal)
		return;
	bulk_name_in_file(call->api->c.conf, r->idx, idx, p->name);
	if (!is_held(r, p))
		p->kind = bulk_identify(r->conf, idx, p->name, p->why);
}

/* --- listing --- */

static json_t *
health_json(const struct place *p)
{
	return json_pack("{s:I,s:I,s:I,s:I,s:I,s:I}", "timestamp", (json_int_t)time(NULL),
			 "bio_read_errs", (json_int_t)p->sum.bulk_read_errors, "bio_write_errs",
			 (json_int_t)p->sum.bulk_write_errors, "checksum_errs",
			 (json_int_t)p->sum.csum_found, "read_bytes",
			 (json_int_t)p->sum.bulk_read_bytes, "written_bytes",
			 (json_int_t)p->sum.bulk_write_bytes);
}

static void
place_list(const struct rank *r, const struct place *p, json_t *devices, json_t *pools)
{
	struct smd_device d = {
	    .uuid = p->uuid,
	    .name = r->conf->bulk[p->idx].name,
	    .rank = r->process.rank == MGMT_RANK_NONE ? -1 : (int64_t)r->process.rank,
	    .state = p->kind == BULK_OWN || p->kind == BULK_UNKNOWN ? "EVICTED" : "UNPLUGGED",
	    .place = p->idx,
	};
	json_t *device;

	if (p->normal)
		d.state = NULL;
	else if (p->mark.faulty && p->kind != BULK_MISSING && strcmp(p->name, d.name) != 0)
		d.state = "EVICTED";
	device = smd_device(r->conf, &d, pools);
	if (r->reply != NULL)
		json_object_set_new(json_object_get(device, "ctrlr"), "health_stats",
				    health_json(p));
	json_array_append_new(devices, device);
	if (p->kind != BULK_OTHER || !storage_formatted(r->conf->scm_dir))
		return;
	d = (struct smd_device){p->next_uuid, p->name, d.rank, "NEW", p->idx, true};
	json_array_append_new(devices, smd_device(r->conf, &d, pools));
}

int
do_storage_smd(struct call *call)
{
	Mgmt__SystemQueryRep *system = call_ranks(call, "");
	json_t *devices = json_array(), *pools = json_array();

	for (uint32_t i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
		CLEANUP(rank_fini)
		struct rank r = {.reply = NULL};
		struct place p;

		rank_init(call, system, i, &r);
		for (unsigned k = 0; k < r.conf->bulk_nr; k++) {
			place_probe(call, &r, k, &p);
			place_list(&r, &p, devices, pools);
		}
	}
	call->response = json_pack("{s:s,s:o,s:o}", "host", call->api->c.control_addr, "devices",
				   devices, "pools", pools);
	return 0;
}

/* --- changes --- */

static int
place_find(struct call *call, const char *uuid, struct rank *r, struct place *p)
{
	Mgmt__SystemQueryRep *system = call_ranks(call, "");
	bool found = false;

	if (system == NULL)
		return fail_der(call, -DER_UNREACH, "the management service does not answer");
	for (uint32_t i = 0; !found && i < sup_engine_nr(call->api->c.sup); i++) {
		rank_fini(r);
		rank_init(call, system, i, r);
		for (unsigned k = 0; !found && k < r->conf->bulk_nr; k++) {
			device_uuid(r, k, bulk_mark(r->conf, k).generation, p->uuid);
			found = p->uuid[0] != '\0' && strcasecmp(p->uuid, uuid) == 0;
			if (found)
				place_probe(call, r, k, p);
		}
	}
	if (!found)
		return fail(call, -DER_NONEXIST,
			    "no device in use has the uuid %.64s; 'dmg storage query list-devices' "
			    "lists them",
			    uuid);
	if (r->reply == NULL)
		return fail(call, -DER_UNREACH,
			    "rank %u does not run; start it with 'dmg system start --ranks=%u'",
			    r->process.rank, r->process.rank);
	return 0;
}

static int
detach(struct call *call, const struct rank *r, const struct place *p)
{
	Eng__DeviceReq req = ENG__DEVICE_REQ__INIT;
	int rc;

	req.index = p->idx;
	req.works = p->normal;
	rc = engine_call(call, r, OPC_ENG_DEVICE, &req.base, NULL, CHANGE_MS);
	if (rc == -DER_BUSY)
		return fail(call, rc,
			    "%s is out of service, but still has requests that do not end; remove "
			    "the drive, and try again",
			    (const char *)r->conf->bulk[p->idx].name);
	return rc != 0 ? fail_der(call, rc, "cannot detach the device") : 0;
}

static int
attach(struct call *call, const struct rank *r, const struct place *p)
{
	Eng__DeviceReq req = ENG__DEVICE_REQ__INIT;
	char path[PATH_MAX];
	int rc;

	disks_path("/sys", p->name, path);
	req.index = p->idx;
	req.path = path;
	req.is_new = p->kind == BULK_OTHER;
	rc = engine_call(call, r, OPC_ENG_DEVICE, &req.base, NULL, CHANGE_MS);
	if (rc == -DER_NOSPACE)
		return fail(call, rc, "%.200s is too small for the pools of rank %u", p->name,
			    r->process.rank);
	return rc != 0 ? fail_der(call, rc, "cannot attach the device") : 0;
}

/* Store the mark of a place, and have the engine mirror it if its devices have roles. If the engine
 * misses that request, it mirrors the mark with its next change. */
static int
mark_set(struct call *call, const struct rank *r, unsigned idx, struct bulk_mark mark,
	 char err[CONF_ERR_LEN])
{
	Eng__DeviceReq req = ENG__DEVICE_REQ__INIT;
	int rc = bulk_mark_set(r->conf, idx, mark, err);

	req.only_mirror = true;
	if (rc == 0 && r->conf->by_roles)
		(void)engine_call(call, r, OPC_ENG_DEVICE, &req.base, NULL, CHANGE_MS);
	return rc;
}

/* Put what is at p->name in the place. The mark changes last, so that the old device stays valid
 * until the new one has proved usable. */
static int
exchange(struct call *call, const struct rank *r, const struct place *p, struct format_opts opts)
{
	const struct server_conf *conf = call->api->c.conf;
	struct bulk_mark mark = {.generation = p->mark.generation};
	bool is_new = p->kind == BULK_OTHER;
	char err[CONF_ERR_LEN];
	int rc = is_new ? bulk_format(conf, r->conf, p->idx, p->name, opts, true, err) : 0;

	if (rc != 0)
		return fail(call, rc, "%s", err);
	rc = detach(call, r, p);
	if (rc != 0)
		return rc;
	rc = is_new ? bulk_format(conf, r->conf, p->idx, p->name, opts, false, err) : 0;
	if (rc != 0)
		return fail(call, rc, "%s", err);
	rc = attach(call, r, p);
	if (rc != 0)
		return rc;
	if (is_new)
		mark.generation = bulk_next_generation(r->conf, p->idx);
	if (bulk_rename(conf, r->idx, p->idx, p->name) != 0)
		return fail(call, -DER_NOMEM, "out of memory");
	rc = mark_set(call, r, p->idx, mark, err);
	if (rc != 0)
		return fail(call, rc, "%s", err);
	log_note("engine %u: %s is its device %u from now on", r->idx, p->name, p->idx);
	return 0;
}

/* Wait until the targets of the place serve. With give_up, what they had is declared lost, and they
 * begin empty. Without it, the targets of a new device can only find that their files are missing,
 * and the wait ends there. */
static int
await_targets(struct call *call, struct rank *r, struct place *p, bool give_up, uint32_t *wiped_nr)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	CLEANUP(freep)
	uint32_t *indexes = calloc(*r->conf->targets, sizeof(*indexes));
	uint32_t rank = r->process.rank, most = 0, damaged_ms = 0;

	if (indexes == NULL)
		return fail(call, -DER_NOMEM, "out of memory");
	for (uint32_t t = 0; t < *r->conf->targets; t++)
		if (dev_roles_for(&r->conf->roles, p->idx, t) != 0)
			indexes[req.n_indexes++] = t;
	req.indexes = indexes;
	req.ranks = &rank;
	req.n_ranks = 1;
	req.force = true; /* the old device has been exchanged */
	for (uint32_t ms = 0; ms < RETURN_MS; ms += RETURN_POLL_MS) {
		uint32_t nr = 0;
		int rc = give_up && req.n_indexes > 0 ? pools_replace(call, &req, &nr) : 0;

		if (rc != 0)
			return rc;
		most = nr > most ? nr : most;
		rank_ask(call, r);
		place_sum(r, p);
		if (r->reply != NULL && !p->sum.bulk_failed &&
		    (!p->shard_failed || (p->kind == BULK_OTHER && !give_up))) {
			*wiped_nr += most;
			return 0;
		}
		if (r->reply != NULL && !p->sum.bulk_failed && p->kind == BULK_OWN)
			damaged_ms += RETURN_POLL_MS;
		if (damaged_ms >= DAMAGED_MS)
			return fail(
			    call, -DER_IO,
			    "%.200s is attached, but its files are damaged or from another "
			    "time; put the right ones back, or give them up with 'dmg -l %s "
			    "storage format --replace'",
			    p->name, call->api->c.control_addr);
		usleep(RETURN_POLL_MS * 1000);
	}
	return fail(
	    call, -DER_TIMEDOUT,
	    "%.200s is attached, but its targets do not serve; 'daos health check' says why",
	    p->name);
}

static void
respond(struct call *call, const struct rank *r, const char *uuid, const char *name)
{
	call->response = json_pack("{s:s,s:I,s:s,s:s}", "host", call->api->c.control_addr, "rank",
				   (json_int_t)r->process.rank, "uuid", uuid, "name", name);
}

static int
set_faulty(struct call *call)
{
	CLEANUP(rank_fini)
	struct rank r = {.conf = call->api->c.conf->engines};
	char err[CONF_ERR_LEN];
	struct place p = {.idx = 0};
	int rc = place_find(call, str_of(call, "uuid"), &r, &p);

	if (rc != 0)
		return rc;
	rc = detach(call, &r, &p);
	if (rc != 0 && rc != -DER_BUSY)
		return rc;
	p.mark.faulty = true;
	if (mark_set(call, &r, p.idx, p.mark, err) != 0)
		return fail(call, -DER_IO, "%s", err);
	log_note("engine %u: its device %u is marked as faulty", r.idx, p.idx);
	if (rc == 0)
		respond(call, &r, p.uuid, r.conf->bulk[p.idx].name);
	return rc;
}

/* What replacing a device of the rank gives up by this finding, or NULL. */
static const char *
replacement_loses(const Health__Finding *f, uint32_t rank)
{
	return u32s_has(f->ranks, f->n_ranks, rank) && strcmp(f->kind, "device_failed") == 0 &&
		       f->loses[0] != '\0'
		   ? f->loses
		   : NULL;
}

/* Fails if the other ranks cannot supply all that the old device holds. */
static int
check_dispensable(struct call *call, const struct rank *r)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	int rc =
	    call_ask(call, OPC_MS_HEALTH, &req.base, &health__reply__descriptor, &rep, CHANGE_MS);

	if (rc != 0)
		return fail_der(call, rc, "cannot tell whether the old device is still needed");
	for (size_t i = 0; rc == 0 && i < rep->n_findings; i++) {
		const char *loses = replacement_loses(rep->findings[i], r->process.rank);

		if (loses != NULL)
			rc = fail(
			    call, -DER_BUSY,
			    "the old device may have the only copy of some data: %s; bring back "
			    "that device or the ranks that are down, or give the data up with "
			    "'dmg -l %s storage format --replace'",
			    loses, call->api->c.control_addr);
	}
	return rc;
}

static int
replace(struct call *call)
{
	const char *uuid = str_of(call, "new_uuid");
	CLEANUP(rank_fini)
	struct rank r = {.conf = call->api->c.conf->engines};
	uint32_t wiped_nr = 0;
	struct place p = {.idx = 0};
	int rc = place_find(call, str_of(call, "old_uuid"), &r, &p);

	if (rc != 0)
		return rc;
	if (p.normal)
		return fail(
		    call, -DER_BUSY,
		    "device %s is in service; take it out with 'dmg storage set nvme-faulty'",
		    p.uuid);
	if (p.kind == BULK_UNKNOWN)
		return fail(call, -DER_NOMEM, "%s", p.why);
	if (p.kind == BULK_MISSING)
		return fail(call, -DER_INVAL, "%s; put the new device there, or name it in %s",
			    p.why, conf_path(call->api->c.conf->file));
	if (p.kind == BULK_OTHER && strcasecmp(uuid, p.next_uuid) != 0)
		return fail(call, -DER_INVAL, "the new device at %.200s has the uuid %s", p.name,
			    p.next_uuid);
	if (p.kind == BULK_OWN && strcasecmp(uuid, p.uuid) != 0)
		return fail(call, -DER_INVAL,
			    "%.200s is still the old device; exchange it, or take it back with "
			    "--new-uuid=%s",
			    p.name, p.uuid);
	rc = p.kind == BULK_OTHER ? check_dispensable(call, &r) : 0;
	if (rc != 0)
		return rc;
	rc = exchange(call, &r, &p,
		      (struct format_opts){.signs = sup_signs_devices(call->api->c.sup, false)});
	if (rc == -DER_EXIST && p.kind == BULK_OTHER)
		snprintf(call->error + strlen(call->error),
			 sizeof(call->error) - strlen(call->error),
			 " (to 'dmg storage format --replace')");
	if (rc == 0)
		rc = await_targets(call, &r, &p, p.kind == BULK_OTHER, &wiped_nr);
	if (rc == 0)
		respond(call, &r, p.kind == BULK_OTHER ? p.next_uuid : p.uuid, p.name);
	return rc;
}

static int
alone(struct call *call, int (*fn)(struct call *call))
{
	int rc;

	pthread_mutex_lock(&changing);
	rc = fn(call);
	pthread_mutex_unlock(&changing);
	return rc;
}

int
do_storage_set_faulty(struct call *call)
{
	return alone(call, set_faulty);
}

int
do_storage_replace(struct call *call)
{
	return alone(call, replace);
}

static int
rank_format(struct call *call, unsigned idx, struct format_opts opts, struct formatted *done)
{
	CLEANUP(rank_fini)
	struct rank r = {.reply = NULL};
	struct place p;
	int rc = 0;

	rank_init(call, NULL, idx, &r);
	for (unsigned k = 0; rc == 0 && r.reply != NULL && k < r.conf->bulk_nr; k++) {
		place_probe(call, &r, k, &p);
		/* An empty directory may be a mount point. */
		if (p.kind != BULK_OTHER || (!r.conf->bulk[k].device && !opts.replace))
			continue;
		rc = exchange(call, &r, &p, opts);
		if (rc == 0)
			rc = await_targets(call, &r, &p, opts.replace, &done->target_nr);
		done->device_nr++;
	}
	return rc;
}

int
devices_format(struct call *call, struct format_opts opts, struct formatted *done)
{
	int rc = 0;

	pthread_mutex_lock(&changing);
	for (uint32_t i = 0; rc == 0 && i < sup_engine_nr(call->api->c.sup); i++)
		rc = rank_format(call, i, opts, done);
	pthread_mutex_unlock(&changing);
	return rc;
}
