/*
 * Open containers: create, open, close, destroy; the capability; handles for other processes.
 *
 * The capability is what engines look at: a signed statement of the rights of this handle, good for
 * ten minutes. The operation that first finds its half life over renews it on the way, within a
 * short deadline; when the service does not answer, the old one is still good for the other half.
 * An operation also renews it when the agent has found that the service does not know the handle.
 * If the service confirms that, the client opens the handle again (pool/resume.c). After an
 * eviction that fails, and so do all further operations.
 */
#define LOG_FACILITY "cont"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cont/adopt.h"
#include "client/cont/cont.h"
#include "client/core/clock.h"
#include "client/core/locks.h"
#include "client/cont/cont_internal.h"
#include "client/core/prop_msg.h"
#include "client/event/event.h"
#include "client/lib/for_dfs.h"
#include "client/pool/fills.h"
#include "client/pool/pool_internal.h"
#include "base/cleanup.h"
#include "base/codec.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/lib/cont_private.h"
#include "proto/default_redundancy.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/object/summary_defs.h"
#include "proto/opcodes.h"
#include "proto/rollback.h"
#include "runtime/fork_gen.h"
#include "client/lib/closing.h"

enum {
	GLOB_MAGIC = 0x544e4f43, /* "CONT" */
	GLOB_VERSION = 3,
	GLOB_VERSION_SUMMARIES = 4, /* the same bytes, which a library without summaries refuses */
	GLOB_VERSION_PLACEMENT = 5, /* likewise, with version 2 of placement too */
	RENEW_DEADLINE_MS = 1000,   /* for a renewal that is not urgent … */
	RENEW_AGAIN_MS = 10000,     /* … and the next try after it failed */
	EC_CELL_DEFAULT = 128 * 1024,
	GLOB_USE_SNAPSHOTS = COO_SNAPSHOTS << 1, /* among the flags */
};

/* A read-only handle that begins with a snapshot tells the service so, and a rollback then leaves
 * it alone. It must take that back before it uses the present state. */
enum cont_use {
	USE_SETTLED,   /* there is nothing to tell */
	USE_UNKNOWN,   /* it has read nothing, and only the process that has opened it may decide */
	USE_SNAPSHOTS, /* the service may count it as a reader of snapshots */
};

struct cont *
cont_ref(struct cont *cont)
{
	atomic_fetch_add_explicit(&cont->refs, 1, memory_order_relaxed);
	return cont;
}

void
cont_unref(struct cont *cont)
{
	if (cont == NULL || atomic_fetch_sub_explicit(&cont->refs, 1, memory_order_acq_rel) != 1)
		return;
	client_hold_drop(cont->client, &cont->hold);
	client_hold_drop(cont->client, &cont->sessions[0].hold);
	client_hold_drop(cont->client, &cont->sessions[1].hold);
	client_hold_drop(cont->client, &cont->sessions[2].hold);
	mgmt__cont_open_rep__free_unpacked(cont->opened, NULL);
	pool_unref(cont->pool);
	free(cont);
}

static void
cont_unrefp(struct cont **cont)
{
	cont_unref(*cont);
}

static void
cont_hdl_free(void *cont)
{
	cont_unref(cont);
}

static int
cont_new(struct pool *pool, const uint8_t *uuid, struct cont **ret_cont)
{
	struct cont *cont = mem_new(struct cont);

	if (cont == NULL)
		return -DER_NOMEM;
	atomic_init(&cont->refs, 1);
	cont->lock = locks_share(LOCK_CONT);
	cont->client = pool->client;
	cont->owner_gen = fork_gen();
	cont->pool = pool_ref(pool);
	memcpy(cont->uuid, uuid, sizeof(uuid_t));
	uuid_unparse_lower(cont->uuid, cont->uuid_str);
	*ret_cont = cont;
	return 0;
}

static int
cont_publish(struct cont *cont, daos_handle_t *coh)
{
	int rc;

	atomic_fetch_add(&cont->pool->cont_nr, 1);
	rc = handle_add(client_handles(cont->client), DAOS_HTYPE_CO, cont, cont_hdl_free,
			&cont->hdl);
	if (rc == 0)
		*coh = cont->hdl;
	else
		atomic_fetch_sub(&cont->pool->cont_nr, 1);
	return rc;
}

/* --- requests --- */

/* For a handle that is still open, the request only says whether it is for snapshots. */
static Mgmt__ContOpenReq
resume_req(struct cont *cont, bool for_snapshots)
{
	Mgmt__ContOpenReq req = MGMT__CONT_OPEN_REQ__INIT;

	req.pool = msg_uuid(cont->pool->uuid);
	req.pool_handle = msg_uuid(cont->pool->handle);
	req.cont = cont->uuid_str;
	req.handle = msg_uuid(cont->handle);
	req.node = hold_node(&cont->hold);
	req.flags = (cont->open_flags & DAOS_COO_MASK & ~DAOS_COO_EVICT) | DAOS_COO_FORCE;
	req.for_snapshots = for_snapshots;
	req.release = release_own();
	req.resume = true;
	return req;
}

static int co_fn
cont_resume(struct op *op, struct cont *cont, uint64_t deadline_ns)
{
	Mgmt__ContOpenReq req;
	int rc = pool_resume(op, cont->pool, deadline_ns);

	if (rc != 0)
		return rc;
	req = resume_req(cont, (cont->open_flags & COO_SNAPSHOTS) != 0);
	rc = ms_request_send(op, &(struct ms_request){.opc = OPC_MS_CONT_OPEN,
						      .msg = &req.base,
						      .deadline_ns = deadline_ns});
	if (rc == 0)
		log_every(10000, LOG_LVL_WARN,
			  "the lease of this node had expired; container %s is open again",
			  cont->uuid_str);
	return rc == -DER_NO_PERM || rc == -DER_NONEXIST ? -DER_NO_HDL : rc;
}

int co_fn
cont_request(struct op *op, struct cont *cont, const struct ms_request *r)
{
	int rc = ms_request_send(op, r);

	if (rc != -DER_NO_HDL)
		return rc;
	if (!cont->evicted && (cont->open_flags & DAOS_COO_EX) == 0)
		rc = cont_resume(op, cont, r->deadline_ns);
	if (rc == 0)
		return ms_request_send(op, r);
	if (rc == -DER_NO_HDL) {
		cont->evicted = true;
		client_say_evicted(cont->client);
	}
	return rc;
}

static bool
use_decide(struct cont *cont, enum cont_use use)
{
	return cont->use == USE_UNKNOWN && cont->owner_gen == fork_gen() &&
	       atomic_compare_exchange_strong(&cont->use, &(uint8_t){USE_UNKNOWN}, use);
}

static int co_fn
use_tell(struct op *op, struct cont *cont, bool for_snapshots)
{
	Mgmt__ContOpenReq req = resume_req(cont, for_snapshots);

	return cont_request(op, cont,
			    &(struct ms_request){.opc = OPC_MS_CONT_OPEN, .msg = &req.base});
}

int co_fn
cont_use_present(struct op *op, struct cont *cont)
{
	int rc;

	if ((cont->flags & COO_SNAPSHOTS) != 0)
		return -DER_ROLLING_BACK;
	if (cont->use == USE_SETTLED || use_decide(cont, USE_SETTLED))
		return 0;
	rc = use_tell(op, cont, false);
	if (rc == 0)
		cont->use = USE_SETTLED;
	return rc;
}

void co_fn
cont_use_snapshot(struct op *op, struct cont *cont)
{
	if (use_decide(cont, cont->shared ? USE_SETTLED : USE_SNAPSHOTS) && !cont->shared)
		(void)use_tell(op, cont, true); /* after a failure it only blocks a rollback */
}

bool
dc_cont_evicted(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);

	return cont != NULL && (cont->evicted || cont->pool->evicted);
}

uint32_t
dc_cont_orphan_targets(daos_handle_t coh)
{
	CONT_PIN(cont, client_default(), coh);

	if (cont == NULL)
		return 0;
	MAP_PIN(map, cont->pool);
	return pool_map_member_nr(map);
}

int
dc_agent_ids(uint32_t *ret_uid, uint32_t *ret_gid)
{
	struct client *client = client_default();
	Mgmt__Credential *cred;
	int rc = client == NULL ? -DER_UNINIT : client_credential(client, &cred);

	if (rc != 0)
		return rc;
	*ret_uid = cred->uid;
	*ret_gid = cred->gid;
	mgmt__credential__free_unpacked(cred, NULL);
	return 0;
}

/* --- capability --- */

static int
cap_set(struct cont *cont, const uint8_t *cap, size_t len, uint64_t life_ms)
{
	static _Atomic uint64_t set_nr;
	uint64_t now = env_mono_ns(client_env(cont->client));

	if (len == 0 || len > CAP_BYTES)
		return -DER_PROTO;
	pthread_mutex_lock(cont->lock);
	memcpy(cont->cap.cap, cap, len);
	cont->cap.len = (uint32_t)len;
	cap_id(cont->cap.cap, cont->cap.id);
	cont->cap_renew_ns = now + life_ms * 1000000 / 2;
	cont->cap_got_ns = now;
	cont->cap_renewed_nr = cont->cap.renewed_nr = ++set_nr;
	cont->user_directories = len == CAP_BYTES && (cap_rights(cap) & CAP_USER_DIRECTORIES) != 0;
	cont->has_users = len == CAP_BYTES && (cap_rights(cap) & CAP_HAS_USERS) != 0;
	pthread_mutex_unlock(cont->lock);
	return 0;
}

/* Take the capability and the time of an answer that an engine may have kept for a while. */
static int
cap_take(struct cont *cont, const ProtobufCBinaryData *cap, uint64_t life_ms,
	 Mgmt__SystemTime *time, uint64_t sent_ns, uint64_t age_ns)
{
	const uint64_t age_ms = age_ns / 1000000;

	if (time != NULL) {
		time->time_ns += age_ns;
		time->wall_ns += time->wall_ns != 0 ? age_ns : 0;
	}
	client_time_heard(cont->client, time, sent_ns);
	return cap_set(cont, cap->data, cap->len, life_ms > age_ms ? life_ms - age_ms : 0);
}

/* The processes that share the handle also share a new capability of up to that age. */
static int co_fn
cap_fetch(struct op *op, struct cont *cont, uint32_t max_age_ms, uint64_t deadline_ns)
{
	Mgmt__ContRenewReq req = MGMT__CONT_RENEW_REQ__INIT;
	Mgmt__ContRenewRep *rep = NULL;
	struct ms_request r = {.opc = OPC_MS_CONT_RENEW,
			       .msg = &req.base,
			       .rep_desc = &mgmt__cont_renew_rep__descriptor,
			       .ret_rep = &rep,
			       .deadline_ns = deadline_ns};
	uint64_t sent_ns = xs_now_fresh_ns(op->ctx->xs), age_ns = 0;
	int rc = 0;

	req.pool = msg_uuid(cont->pool->uuid);
	req.cont_handle = msg_uuid(cont->handle);
	if (!cont->from_global || !pool_relay(op, cont->pool, &r, max_age_ms, &age_ns))
		rc = cont_request(op, cont, &r);
	if (rc != 0)
		return rc;
	rc = cap_take(cont, &rep->capability, rep->cap_expire_ms, rep->time, sent_ns, age_ns);
	pool_fills_take(cont->pool, rep->fills);
	mgmt__cont_renew_rep__free_unpacked(rep, NULL);
	return rc;
}

int co_fn
cont_get_cap(struct op *op, struct cont *cont, struct cont_cap *ret_cap)
{
	uint64_t now = xs_now_ns(op->ctx->xs);
	uint8_t doubts = hold_doubts(&cont->hold);
	bool renew, doubted;
	int rc = 0;

	if (session_bound() != 0)
		return session_get_cap(op, cont, session_bound(), ret_cap);
	if (op->ctx->cap.renewed_nr == cont->cap_renewed_nr && now < cont->cap_renew_ns &&
	    doubts == cont->doubts_seen && !cont->evicted) {
		*ret_cap = op->ctx->cap;
		return 0;
	}
	pthread_mutex_lock(cont->lock);
	doubted = doubts != cont->doubts_seen;
	renew = (now >= cont->cap_renew_ns || doubted) && cont->renewing_gen != fork_gen() &&
		!cont->evicted;
	if (renew) {
		cont->renewing_gen = fork_gen();
		cont->doubts_seen = doubts;
	}
	pthread_mutex_unlock(cont->lock);
	/* Each process that imports the handle sees old doubts too, so they share an answer. If
	 * that is out of date, the agent doubts the handle again in its next round. */
	if (renew)
		rc = cap_fetch(op, cont, doubted ? NODE_RENEW_MAX_MS : RELAY_LASTING_MS,
			       now + RENEW_DEADLINE_MS * 1000000ull);

	pthread_mutex_lock(cont->lock);
	if (renew) {
		cont->renewing_gen = 0;
		if (rc != 0)
			cont->cap_renew_ns = now + RENEW_AGAIN_MS * 1000000ull;
	}
	*ret_cap = op->ctx->cap = cont->cap;
	rc = cont->evicted ? -DER_NO_HDL : 0;
	pthread_mutex_unlock(cont->lock);
	return rc;
}

int co_fn
cont_renew_cap(struct op *op, struct cont *cont, uint64_t renewed_nr)
{
	uint64_t now = xs_now_fresh_ns(op->ctx->xs), age_ms;
	bool changed;

	if (session_bound() != 0)
		return session_renew_cap(op, cont, session_bound(), renewed_nr);
	pthread_mutex_lock(cont->lock);
	changed = cont->cap_renewed_nr != renewed_nr;
	/* Only one that is newer than the refused one can help. */
	age_ms = now > cont->cap_got_ns ? (now - cont->cap_got_ns) / 1000000 : 0;
	pthread_mutex_unlock(cont->lock);
	if (age_ms > RELAY_LASTING_MS)
		age_ms = RELAY_LASTING_MS;
	return changed ? 0 : cap_fetch(op, cont, (uint32_t)age_ms, op->deadline_ns);
}

/* --- create --- */

struct create_args {
	daos_handle_t poh;
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN]; /* "" = none, or it is among the properties */
	Mgmt__Prop **props;
	size_t prop_nr;
	uuid_t *uuid;
};

static int co_fn
cont_create(struct op *op, struct pool *pool, const struct create_args *args)
{
	Mgmt__ContCreateReq req = MGMT__CONT_CREATE_REQ__INIT;
	static atomic_flag told = ATOMIC_FLAG_INIT; /* a copy tries several classes in turn */
	Mgmt__ContInfo *narrowed = NULL;
	uuid_t uuid;
	int rc;

	client_make_uuid(op->ctx->client, uuid);
	req.pool = msg_uuid(pool->uuid);
	req.pool_handle = msg_uuid(pool->handle);
	req.uuid = msg_uuid(uuid);
	req.props = args->props;
	req.n_props = args->prop_nr;
	rc = pool_request(op, pool,
			  &(struct ms_request){.opc = OPC_MS_CONT_CREATE,
					       .msg = &req.base,
					       .id = &req.id,
					       .rep_desc = &mgmt__cont_info__descriptor,
					       .ret_rep = &narrowed});
	if (rc == 0 && narrowed->uuid.len != 0 && !atomic_flag_test_and_set(&told))
		fprintf(stderr,
			"NOTICE: the pool has too few fault domains for the container's rd_fac, so "
			"that is narrowed to %u.\n",
			narrowed->redun_fac);
	if (rc == 0)
		mgmt__cont_info__free_unpacked(narrowed, NULL);
	if (rc == 0 && args->uuid != NULL)
		uuid_copy(*args->uuid, uuid);
	return rc;
}

static int co_fn
cont_create_op(struct op *op, void *arg)
{
	struct create_args *args = arg;
	POOL_PIN(pool, op->ctx->client, args->poh);
	int rc = pool != NULL ? cont_create(op, pool, args) : -DER_NO_HDL;

	prop_msgs_free(args->props, args->prop_nr);
	return rc;
}

/* The list to be sent: prop and the label. */
static int
create_props(daos_prop_t *prop, const char *label, struct create_args *args)
{
	struct daos_prop_entry *entry =
	    prop == NULL ? NULL : daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL);
	Mgmt__Prop **props;
	Mgmt__Prop *msg;
	int rc;

	if (entry != NULL && !daos_label_is_valid(entry->dpe_str))
		return -DER_INVAL;
	if (label != NULL && entry != NULL && strcmp(label, entry->dpe_str) != 0)
		return -DER_INVAL;
	rc = prop_to_msgs(prop, &args->props, &args->prop_nr);
	if (rc != 0 || label == NULL || entry != NULL)
		return rc;
	props = mem_realloc(args->props, args->prop_nr + 1, sizeof(*props));
	if (props == NULL)
		goto nomem;
	args->props = props;
	msg = mem_new(Mgmt__Prop);
	if (msg == NULL)
		goto nomem;
	mgmt__prop__init(msg);
	props[args->prop_nr++] = msg;
	msg->type = DAOS_PROP_CO_LABEL;
	msg->kind = PROP_KIND_STR;
	msg->str = mem_strdup(label);
	if (msg->str != NULL)
		return 0;
nomem:
	prop_msgs_free(args->props, args->prop_nr);
	return -DER_NOMEM;
}

static int
cont_create_run(daos_handle_t poh, const char *label, uuid_t *uuid, daos_prop_t *prop,
		daos_event_t *ev)
{
	struct create_args args = {.poh = poh, .uuid = uuid};
	int rc;

	if (client_default() == NULL)
		return -DER_UNINIT;
	rc = create_props(prop, label, &args);
	if (rc != 0)
		return rc;
	rc = op_run(ev, cont_create_op, &args, sizeof(args));
	if (rc != 0 && ev != NULL)
		prop_msgs_free(args.props, args.prop_nr);
	return rc;
}

int
daos_cont_create2(daos_handle_t poh, uuid_t *uuid, daos_prop_t *cont_prop, daos_event_t *ev)
{
	return cont_create_run(poh, NULL, uuid, cont_prop, ev);
}

#undef daos_cont_create
__attribute__((weak, alias("daos_cont_create2"), visibility("default"))) int
daos_cont_create(daos_handle_t poh, uuid_t *uuid, daos_prop_t *cont_prop, daos_event_t *ev);

int
daos_cont_create_with_label(daos_handle_t poh, const char *label, daos_prop_t *cont_prop,
			    uuid_t *uuid, daos_event_t *ev)
{
	if (!daos_label_is_valid(label))
		return -DER_INVAL;
	return cont_create_run(poh, label, uuid, cont_prop, ev);
}

/* --- destroy --- */

struct destroy_args {
	daos_handle_t poh;
	char name[DAOS_PROP_MAX_LABEL_BUF_LEN];
	bool force;
	bool discard;
};

static int co_fn
cont_destroy_op(struct op *op, void *arg)
{
	struct destroy_args *args = arg;
	Mgmt__ContDestroyReq req = MGMT__CONT_DESTROY_REQ__INIT;
	POOL_PIN(pool, op->ctx->client, args->poh);

	if (pool == NULL)
		return -DER_NO_HDL;
	req.pool = msg_uuid(pool->uuid);
	req.pool_handle = msg_uuid(pool->handle);
	req.cont = args->name;
	req.force = args->force;
	req.discard = args->discard;
	return pool_request(
	    op, pool,
	    &(struct ms_request){.opc = OPC_MS_CONT_DESTROY, .msg = &req.base, .id = &req.id});
}

static int
destroy_run(struct destroy_args args, const char *name, daos_event_t *ev)
{
	if (name == NULL || name[0] == '\0' || strlen(name) > DAOS_PROP_LABEL_MAX_LEN)
		return -DER_INVAL;
	strcpy(args.name, name);
	return op_run(ev, cont_destroy_op, &args, sizeof(args));
}

int
dc_cont_discard(daos_handle_t poh, const char *name, bool force)
{
	return destroy_run((struct destroy_args){.poh = poh, .force = force, .discard = true}, name,
			   NULL);
}

int
daos_cont_destroy2(daos_handle_t poh, const char *name, int force, daos_event_t *ev)
{
	return destroy_run((struct destroy_args){.poh = poh, .force = force != 0}, name, ev);
}

#undef daos_cont_destroy
__attribute__((weak, alias("daos_cont_destroy2"), visibility("default"))) int
daos_cont_destroy(daos_handle_t poh, const char *name, int force, daos_event_t *ev);

/* --- open --- */

struct open_args {
	daos_handle_t poh;
	char name[DAOS_PROP_MAX_LABEL_BUF_LEN];
	uint64_t flags;
	uuid_t handle;
	struct hold hold; /* until the container takes it over */
	daos_handle_t *coh;
	daos_cont_info_t *info;
	const char *join_pool; /* not NULL: another process has opened the handle */
};

/* Servers before 7.0.0 hid the version from some users, who then stored their data by version 1.
 * The variable lets a reader find that data. */
uint64_t
cont_obj_version(const struct cont *cont, Mgmt__Prop *const *props, size_t nr)
{
	const char *first = getenv("DAOS_READ_OBJ_VERSION_1");

	if (first != NULL && strcmp(first, "1") == 0 && (cont->open_flags & DAOS_COO_RO) != 0)
		return 1;
	return prop_msg_num(props, nr, DAOS_PROP_CO_OBJ_VERSION, 1);
}

static void
cont_take_props(struct cont *cont, Mgmt__Prop *const *props, size_t nr)
{
	const uint64_t version = cont_obj_version(cont, props, nr);

	cont->redun_fac = (uint32_t)prop_msg_num(props, nr, DAOS_PROP_CO_REDUN_FAC, 0);
	cont->default_fac = (uint32_t)prop_msg_num(props, nr, PROP_CO_DEFAULT_RD_FAC, 0);
	cont->class_rule = (uint8_t)prop_msg_num(props, nr, PROP_CO_CLASS_RULE, 0);
	cont->narrows = prop_msg_num(props, nr, PROP_CO_NARROWS, 0) != 0;
	cont->redun_lvl =
	    (uint32_t)prop_msg_num(props, nr, DAOS_PROP_CO_REDUN_LVL, DAOS_PROP_CO_REDUN_DEFAULT);
	cont->csum_type = (uint32_t)prop_msg_num(props, nr, DAOS_PROP_CO_CSUM, 0);
	cont->csum_chunk =
	    csum_chunk_bytes(prop_msg_num(props, nr, DAOS_PROP_CO_CSUM_CHUNK_SIZE, 0));
	cont->ec_cell_bytes = prop_msg_num(props, nr, DAOS_PROP_CO_EC_CELL_SZ, EC_CELL_DEFAULT);
	cont->summaries = version >= SUMMARY_OBJ_VERSION;
	cont->place_flags = place_flags_of(cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK,
					   version >= PLACE_2_OBJ_VERSION);
}

static int co_fn
cont_send_close(struct op *op, const struct pool *pool, const uuid_t handle, bool unless_imported)
{
	Mgmt__ContCloseReq req = MGMT__CONT_CLOSE_REQ__INIT;
	int rc;

	req.pool = msg_uuid(pool->uuid);
	req.handle = msg_uuid(handle);
	req.unless_imported = unless_imported;
	rc = op_ms_cmd(op, OPC_MS_CONT_CLOSE, &req.base, &req.id, NULL, NULL);
	/* Evicted or destroyed meanwhile: there is nothing left to close. */
	return rc == -DER_NO_HDL || rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
cont_open(struct op *op, struct pool *pool, struct open_args *args)
{
	CLEANUP(cont_unrefp)
	struct cont *cont = NULL;
	Mgmt__ContOpenReq req = MGMT__CONT_OPEN_REQ__INIT;
	Mgmt__ContOpenRep *rep = NULL;
	const struct ms_request r = {.opc = OPC_MS_CONT_OPEN,
				     .msg = &req.base,
				     .rep_desc = &mgmt__cont_open_rep__descriptor,
				     .ret_rep = &rep};
	const bool joins = args->join_pool != NULL;
	uint64_t sent_ns = xs_now_fresh_ns(op->ctx->xs), age_ns = 0;
	int rc = 0;

	req.pool = msg_uuid(pool->uuid);
	req.pool_handle = msg_uuid(pool->handle);
	req.cont = args->name;
	req.handle = msg_uuid(args->handle);
	req.node = hold_node(&args->hold);
	req.flags = args->flags & DAOS_COO_MASK;
	req.for_snapshots = (args->flags & COO_SNAPSHOTS) != 0;
	req.release = release_own();
	req.join_pool = (char *)args->join_pool;
	if (!joins)
		rc = pool_request(op, pool, &r);
	else if (!pool_relay(op, pool, &r, RELAY_LASTING_MS, &age_ns))
		rc = ms_request_send(op, &r);
	if (rc == -DER_ROLLING_BACK) /* tools say it themselves (core/advice.h) */
		log_write(LOG_LVL_ERR, "mgmt", __FILE__, __LINE__, __func__,
			  "a rollback of the container has not ended; if it was interrupted, `daos "
			  "container rollback %s %s` finishes it",
			  pool->uuid_str, args->name);
	if (rc != 0)
		return rc;
	if (rep->info == NULL || rep->info->uuid.len != sizeof(uuid_t))
		rc = -DER_PROTO;
	else
		rc = cont_new(pool, rep->info->uuid.data, &cont);
	if (rc == 0) {
		uuid_copy(cont->handle, args->handle);
		cont->hold = hold_steal(&args->hold);
		cont->flags = req.flags | (rep->mixed ? COO_SNAPSHOTS : 0);
		cont->open_flags = cont->flags | args->flags;
		if (!joins && (cont->open_flags & (DAOS_COO_RO | COO_SNAPSHOTS)) == DAOS_COO_RO)
			cont->use = USE_UNKNOWN;
		cont->rights = rep->rights;
		if (args->info != NULL)
			cont_info_from_msg(rep->info, args->info);
		cont->from_global = joins;
		cont_take_props(cont, rep->props, rep->n_props);
		rc = cap_take(cont, &rep->capability, rep->cap_expire_ms, rep->time, sent_ns,
			      age_ns);
		cont->opened = steal_ptr(rep);
	}
	mgmt__cont_open_rep__free_unpacked(rep, NULL);
	if (rc == 0)
		rc = cont_publish(cont, args->coh);
	if (rc == 0)
		cont = NULL; /* it is the handle's */
	else if (!joins)     /* or the container would stay busy */
		cont_send_close(op, pool, args->handle, false);
	return rc;
}

static int co_fn
cont_open_op(struct op *op, void *arg)
{
	struct open_args *args = arg;
	struct client *client = op->ctx->client;
	POOL_PIN(pool, client, args->poh);
	int rc = pool != NULL ? cont_open(op, pool, args) : -DER_NO_HDL;

	client_hold_drop(client, &args->hold);
	return rc;
}

int
cont_join(struct dc_connection *c, const uuid_t handle)
{
	struct open_args args = {
	    .poh = c->poh, .flags = c->cont_flags, .coh = &c->coh, .join_pool = c->pool};
	int rc;

	snprintf(args.name, sizeof(args.name), "%s", c->cont);
	uuid_copy(args.handle, handle);
	client_hold_take(client_default(), handle, &args.hold);
	rc = op_run(NULL, cont_open_op, &args, sizeof(args));
	client_hold_drop(client_default(), &args.hold);
	return rc;
}

int
daos_cont_open2(daos_handle_t poh, const char *name, unsigned int flags, daos_handle_t *coh,
		daos_cont_info_t *info, daos_event_t *ev)
{
	struct open_args args = {.poh = poh, .flags = flags, .coh = coh, .info = info};
	unsigned int base = flags & DAOS_COO_IO_BASE_MASK;
	struct client *client = client_default();
	int rc;

	if (name == NULL || name[0] == '\0' || strlen(name) > DAOS_PROP_LABEL_MAX_LEN ||
	    coh == NULL)
		return -DER_INVAL;
	/* exactly one way to open */
	if ((flags & ~(DAOS_COO_MASK | COO_SNAPSHOTS)) != 0 || base == 0 ||
	    (base & (base - 1)) != 0)
		return -DER_INVAL;
	if (client == NULL)
		return -DER_UNINIT;
	strcpy(args.name, name);
	client_make_uuid(client, args.handle);
	client_hold_take(client, args.handle, &args.hold);
	rc = op_run(ev, cont_open_op, &args, sizeof(args));
	if (rc != 0)
		client_hold_drop(client, &args.hold);
	return rc;
}

#undef daos_cont_open
__attribute__((weak, alias("daos_cont_open2"), visibility("default"))) int
daos_cont_open(daos_handle_t poh, const char *name, unsigned int flags, daos_handle_t *coh,
	       daos_cont_info_t *info, daos_event_t *ev);

/* --- close --- */

static int co_fn
cont_close_op(struct op *op, void *arg)
{
	daos_handle_t coh = *(daos_handle_t *)arg;
	struct client *client = op->ctx->client;
	CONT_PIN(cont, client, coh);
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	cont_share_leave(cont);
	if (!cont->from_global && cont->owner_gen == fork_gen())
		rc = cont_send_close(op, cont->pool, cont->handle, cont->abandoned);
	if (rc == -DER_BUSY && cont->abandoned) { /* a dead user has passed it to another node */
		cont->pool->from_global = true;
		rc = 0;
	}
	if (rc == 0)
		rc = handle_close(client_handles(client), coh, DAOS_HTYPE_CO);
	if (rc == 0) /* objects may still use the container, but the pool sees it gone */
		atomic_fetch_sub(&cont->pool->cont_nr, 1);
	return rc;
}

int
daos_cont_close(daos_handle_t coh, daos_event_t *ev)
{
	if (!closing_announce())
		return -DER_BUSY;
	return op_run(ev, cont_close_op, &coh, sizeof(coh));
}

/* --- handles for other processes --- */

static int
cont_encode(struct cont *cont, struct codec_wr *w)
{
	uint64_t now = env_mono_ns(client_env(cont->client));
	uint64_t life_ms;

	codec_wr_u32(w, GLOB_MAGIC);
	codec_wr_u32(w, (cont->place_flags & PLACE_VERSION_1) == 0 ? GLOB_VERSION_PLACEMENT
			: cont->summaries                          ? GLOB_VERSION_SUMMARIES
								   : GLOB_VERSION);
	codec_wr_uuid(w, cont->pool->uuid);
	codec_wr_uuid(w, cont->uuid);
	codec_wr_uuid(w, cont->handle);
	(void)use_decide(cont, USE_SETTLED); /* or each process of a job would ask the service */
	codec_wr_u64(w, cont->flags | (cont->use != USE_SETTLED ? GLOB_USE_SNAPSHOTS : 0));
	codec_wr_u64(w, cont->rights);
	codec_wr_u32(w, cont->redun_fac);
	codec_wr_u32(w, cont->redun_lvl);
	codec_wr_u32(w, cont->csum_type);
	codec_wr_u32(w, cont->csum_chunk);
	codec_wr_u64(w, cont->ec_cell_bytes);
	codec_wr_u64(w, cont->read_epoch);
	pthread_mutex_lock(cont->lock);
	/* Twice the time to its renewal is at most what is left of its life. */
	life_ms = cont->cap_renew_ns > now ? (cont->cap_renew_ns - now) * 2 / 1000000 : 0;
	codec_wr_u64(w, life_ms);
	codec_wr_blob(w, cont->cap.cap, cont->cap.len);
	pthread_mutex_unlock(cont->lock);
	codec_wr_u32(w, GLOB_MAGIC);
	codec_wr_u8(w, (uint8_t)cont->default_fac);
	codec_wr_u8(w, cont->narrows);
	codec_wr_u32(w, GLOB_MAGIC);
	codec_wr_u8(w, cont->class_rule);
	return codec_wr_err(w);
}

int
daos_cont_local2global(daos_handle_t coh, d_iov_t *glob)
{
	struct client *client = client_default();
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	CONT_PIN(cont, client, coh);
	int rc;

	codec_wr_init(&w, 0);
	if (client == NULL)
		return -DER_UNINIT;
	if (glob == NULL)
		return -DER_INVAL;
	if (cont == NULL)
		return -DER_NO_HDL;
	rc = cont_encode(cont, &w);
	return rc != 0 ? rc : glob_put(&w, glob);
}

static int
cont_decode(struct pool *pool, const d_iov_t *glob, struct cont **ret_cont)
{
	CLEANUP(cont_unrefp)
	struct cont *cont = NULL;
	uuid_t pool_uuid, uuid;
	struct codec_rd rd;
	const void *cap;
	uint64_t life_ms;
	uint32_t version;
	size_t len;
	int rc;

	codec_rd_init(&rd, glob->iov_buf, glob->iov_len);
	version = codec_rd_u32(&rd) == GLOB_MAGIC ? codec_rd_u32(&rd) : 0;
	if (version < GLOB_VERSION || version > GLOB_VERSION_PLACEMENT)
		return -DER_INVAL;
	codec_rd_uuid(&rd, pool_uuid);
	codec_rd_uuid(&rd, uuid);
	if (uuid_compare(pool_uuid, pool->uuid) != 0)
		return -DER_INVAL;
	rc = cont_new(pool, uuid, &cont);
	if (rc != 0)
		return rc;
	cont->summaries = version >= GLOB_VERSION_SUMMARIES;
	codec_rd_uuid(&rd, cont->handle);
	cont->flags = codec_rd_u64(&rd);
	cont->use = (cont->flags & GLOB_USE_SNAPSHOTS) != 0 ? USE_SNAPSHOTS : USE_SETTLED;
	cont->open_flags = cont->flags &= ~(uint64_t)GLOB_USE_SNAPSHOTS;
	cont->rights = codec_rd_u64(&rd);
	cont->redun_fac = codec_rd_u32(&rd);
	cont->redun_lvl = codec_rd_u32(&rd);
	cont->place_flags = place_flags_of(cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK,
					   version >= GLOB_VERSION_PLACEMENT);
	cont->csum_type = codec_rd_u32(&rd);
	cont->csum_chunk = codec_rd_u32(&rd);
	cont->ec_cell_bytes = codec_rd_u64(&rd);
	cont->read_epoch = codec_rd_u64(&rd);
	life_ms = codec_rd_u64(&rd);
	cap = codec_rd_blob(&rd, CAP_BYTES, &len);
	if (codec_rd_u32(&rd) != GLOB_MAGIC)
		return -DER_INVAL;
	cont->default_fac = codec_rd_u8(&rd);
	cont->narrows = codec_rd_u8(&rd) != 0;
	(void)codec_rd_u32(&rd);
	cont->class_rule = codec_rd_u8(&rd);
	if (rd.err != 0)
		return -DER_INVAL;
	rc = cap_set(cont, cap, len, life_ms);
	if (rc != 0)
		return -DER_INVAL;
	cont->from_global = true;
	*ret_cont = steal_ptr(cont);
	return 0;
}

int
daos_cont_global2local(daos_handle_t poh, d_iov_t glob, daos_handle_t *coh)
{
	struct client *client = client_default();
	POOL_PIN(pool, client, poh);
	struct cont *cont;
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (coh == NULL || glob.iov_buf == NULL || glob.iov_len > glob.iov_buf_len)
		return -DER_INVAL;
	if (pool == NULL)
		return -DER_NO_HDL;
	rc = cont_decode(pool, &glob, &cont);
	if (rc == 0) {
		client_hold_take(client, cont->handle, &cont->hold);
		rc = cont_publish(cont, coh);
		if (rc != 0)
			cont_unref(cont);
	}
	return rc;
}

/* --- the past --- */

static int
view_make(struct cont *cont, uint64_t epoch, struct cont **ret_view)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	struct cont *view;
	d_iov_t glob;
	int rc;

	codec_wr_init(&w, 0);
	rc = cont_encode(cont, &w);
	if (rc != 0)
		return rc;
	d_iov_set(&glob, w.base, w.len);
	rc = cont_decode(cont->pool, &glob, &view);
	if (rc != 0)
		return rc;
	view->flags = DAOS_COO_RO;
	view->read_epoch = epoch;
	*ret_view = view;
	return 0;
}

static int co_fn
use_snapshot_op(struct op *op, void *cont)
{
	cont_use_snapshot(op, cont);
	return 0;
}

int
dc_cont_open_view(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_view)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);
	struct cont *view;
	int rc;

	if (client == NULL)
		return -DER_UNINIT;
	if (epoch == 0 || epoch == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	if (cont == NULL)
		return -DER_NO_HDL;
	if (cont->use == USE_UNKNOWN)
		(void)op_call(client, use_snapshot_op, cont);
	rc = view_make(cont, epoch, &view);
	if (rc == 0) {
		rc = cont_publish(view, ret_view);
		if (rc != 0)
			cont_unref(view);
	}
	return rc;
}
