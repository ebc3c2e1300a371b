/* Methods of the management API on pools: create, resize, destroy, evict, list, query. */
#define LOG_FACILITY "control"
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <jansson.h>
#include <uuid/uuid.h>

#include <daos_errno.h>
#include <daos_pool.h>
#include <daos_prop.h>

#include "base/bytes.h"
#include "base/err.h"
#include "base/log.h"
#include "toolkit/cmdline/cli.h"
#include "proto/feature.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/ms_limits.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/api/session.h"

/* Per target: what store/vos takes. */
enum { SCM_MIN_MIB = 4, NVME_MIN_MIB = 1 };

/* --- pools --- */

static const char *
pool_state_name(uint32_t state)
{
	switch (state) {
	case POOL_ST_CREATING:
		return "Creating";
	case POOL_ST_READY:
		return "Ready";
	case POOL_ST_DESTROYING:
		return "Destroying";
	case POOL_ST_TARGETS_EXCLUDED:
		return "TargetsExcluded";
	default:
		return "Unknown";
	}
}

static json_t *
tier_stats(const Mgmt__TierSpace *t, const char *media)
{
	Mgmt__TierSpace none = MGMT__TIER_SPACE__INIT;

	if (t == NULL)
		t = &none;
	return json_pack("{s:I,s:I,s:I,s:I,s:I,s:s,s:I}", "total", (json_int_t)t->total, "free",
			 (json_int_t)t->free, "min", (json_int_t)t->min, "max", (json_int_t)t->max,
			 "mean", (json_int_t)t->mean, "media_type", media, "reserve",
			 (json_int_t)t->reserve);
}

/* Imbalance: how far the emptiest target is from the fullest, in percent of a target's size. */
static json_t *
tier_usage(const Mgmt__TierSpace *t, const char *name, uint32_t target_nr)
{
	uint64_t per_target = t == NULL || target_nr == 0 ? 0 : t->total / target_nr;

	return json_pack("{s:s,s:I,s:I,s:I}", "tier_name", name, "size",
			 (json_int_t)(t == NULL ? 0 : t->total), "free",
			 (json_int_t)(t == NULL ? 0 : t->free), "imbalance",
			 (json_int_t)(per_target == 0 ? 0 : (t->max - t->min) * 100 / per_target));
}

/* As a number; dmg has the words. */
static json_t *
self_heal_json(const Mgmt__PoolQueryRep *rep)
{
	size_t i;

	for (i = 0; i < rep->n_props; i++)
		if (rep->props[i]->type == DAOS_PROP_PO_SELF_HEAL)
			return json_integer((json_int_t)rep->props[i]->num);
	return json_string("");
}

static json_t *
rebuild_json(const Mgmt__PoolQueryRep *rep)
{
	bool halted = rep->rebuild_stopped && rep->rebuild_state == DRS_IN_PROGRESS;
	int status = halted ? -DER_OP_CANCELED : rep->rebuild_status;
	const char *word = halted                                  ? "idle"
			   : rep->rebuild_state == DRS_IN_PROGRESS ? "busy"
			   : rep->rebuild_state == DRS_COMPLETED   ? "done"
								   : "idle";
	const char *derived = rep->rebuild_status != 0 ? "failed"
			      : rep->rebuild_stopped   ? "stopped"
						       : word;

	return json_pack(
	    "{s:I,s:s,s:s,s:I,s:I,s:I,s:b,s:I,s:I,s:I,s:o}", "status", (json_int_t)status, "state",
	    word, "derived_state", derived, "objects", (json_int_t)rep->rebuild_objs, "records",
	    (json_int_t)rep->rebuild_recs, "total_objects", (json_int_t)0, "degraded",
	    rep->degraded, "bytes", (json_int_t)rep->rebuild_bytes, "seconds",
	    (json_int_t)rep->rebuild_seconds, "seconds_left", (json_int_t)rep->rebuild_seconds_left,
	    "waits_for_ranks", cli_json_ranks(rep->rebuild_waits_for, rep->n_rebuild_waits_for));
}

static void
racks_add(json_t *pool, const Mgmt__Racks *racks)
{
	json_t *classes;

	if (racks == NULL)
		return;
	classes = json_array();
	for (size_t i = 0; i < racks->n_classes; i++) {
		const Mgmt__RackClass *c = racks->classes[i];

		json_array_append_new(classes,
				      json_pack("{s:i,s:b,s:i,s:i,s:i}", "rd_fac", (int)c->rd_fac,
						"survives_rack", c->survives, "data_members",
						(int)c->data_nr, "data_members_without_racks",
						(int)c->plain_data_nr, "usable_percent",
						(int)c->usable_pct));
	}
	json_object_set_new(pool, "racks",
			    json_pack("{s:i,s:i,s:i,s:s,s:b,s:b,s:o}", "count", (int)racks->nr,
				      "servers_away", (int)racks->away_nr, "wide_containers",
				      (int)racks->wide_nr, "first_wide_container",
				      racks->wide_first, "by_racks", racks->by_racks,
				      "service_survives_rack", racks->service_survives,
				      "default_classes", classes));
}

static void
redundancy_add(json_t *pool, const Mgmt__PoolRedundancy *r)
{
	json_t *o;

	if (r == NULL)
		return;
	o = json_pack("{s:i,s:i,s:i,s:I}", "rd_fac", (int)r->rd_fac, "fault_domains",
		      (int)r->domain_nr, "data_members", (int)r->data_nr, "usable_bytes",
		      (json_int_t)r->usable_bytes);
	if (r->service_limit[0] != '\0')
		json_object_set_new(o, "service_limit", cli_json_text(r->service_limit));
	json_object_set_new(pool, "redundancy", o);
}

static json_t *
layout_add(json_t *pool, const Mgmt__PoolInfo *info)
{
	json_object_set_new(pool, "pool_layout_ver", json_integer(features_layout(info->features)));
	json_object_set_new(pool, "upgrade_layout_ver",
			    json_integer(features_layout(features_supported())));
	json_object_set_new(pool, "features", features_json(info->features));
	return pool;
}

static json_t *
pool_json(const Mgmt__PoolQueryRep *rep, const char *mask, bool space)
{
	uint32_t state = rep->info->state == POOL_ST_READY && rep->disabled_nr > 0
			     ? POOL_ST_TARGETS_EXCLUDED
			     : rep->info->state;
	char uuid[37];
	json_t *o;

	uuid_text(&rep->info->uuid, uuid);
	o = json_pack("{s:s,s:s,s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:o}", "query_mask", mask, "state",
		      pool_state_name(state), "uuid", uuid, "label", rep->info->label,
		      "total_targets", (json_int_t)rep->target_nr, "active_targets",
		      (json_int_t)rep->active_target_nr, "total_engines", (json_int_t)rep->rank_nr,
		      "disabled_targets", (json_int_t)rep->disabled_nr, "version",
		      (json_int_t)rep->info->map_version, "svc_ldr",
		      (json_int_t)rep->info->svc_leader, "svc_reps",
		      cli_json_ranks(rep->info->svc_ranks, rep->info->n_svc_ranks));
	json_object_set_new(o, "rebuild", rebuild_json(rep));
	if (space)
		json_object_set_new(
		    o, "tier_stats",
		    json_pack("[o,o]", tier_stats(rep->scm, "scm"), tier_stats(rep->nvme, "nvme")));
	else
		json_object_set_new(o, "tier_stats", json_null());
	json_object_set_new(o, "enabled_ranks",
			    cli_json_ranks(rep->enabled_ranks, rep->n_enabled_ranks));
	json_object_set_new(o, "disabled_ranks",
			    cli_json_ranks(rep->disabled_ranks, rep->n_disabled_ranks));
	json_object_set_new(o, "dead_ranks", cli_json_ranks(rep->dead_ranks, rep->n_dead_ranks));
	layout_add(o, rep->info);
	racks_add(o, rep->racks);
	redundancy_add(o, rep->redundancy);
	if (rep->upgrade_moves_pct > 0)
		json_object_set_new(o, "upgrade_moves_percent",
				    json_integer(rep->upgrade_moves_pct));
	json_object_set_new(o, "mem_file_bytes",
			    json_integer(rep->scm == NULL ? 0 : rep->scm->total));
	json_object_set_new(o, "md_on_ssd_active", json_false());
	json_object_set_new(o, "self_heal_policy", self_heal_json(rep));
	if (space)
		json_object_set_new(o, "usage",
				    json_pack("[o,o]", tier_usage(rep->scm, "SCM", rep->target_nr),
					      tier_usage(rep->nvme, "NVME", rep->target_nr)));
	return o;
}

static int
pool_query(struct session *s, const char *pool, bool space, json_t **ret_json)
{
	Mgmt__PoolQueryReq req = MGMT__POOL_QUERY_REQ__INIT;
	Mgmt__PoolQueryRep *rep = NULL;
	int rc;

	req.pool = (char *)pool;
	req.mask = space ? UINT64_MAX : ~1ull;
	rc = session_call(s, OPC_MS_POOL_QUERY, &req.base, &mgmt__pool_query_rep__descriptor,
			  (ProtobufCMessage **)&rep, MS_QUERY_MS);
	if (rc != 0)
		return rc;
	*ret_json = pool_json(rep,
			      space ? "disabled_engines,rebuild,self_heal_policy,space"
				    : "dead_engines,disabled_engines,rebuild,self_heal_policy",
			      space);
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	return 0;
}

int
do_pool_query(struct call *call)
{
	struct session *s = NULL;
	const char *pool = str_of(call, "pool");
	int rc = call_session(call, &s);

	if (rc != 0)
		return rc;
	rc = pool_query(s, pool, !bool_of(call, "health_only"), &call->response);
	call_session_end(call, s);
	return rc == 0 ? 0 : fail_pool(call, rc, "query", pool);
}

static json_t *
pool_brief(const Mgmt__PoolInfo *info)
{
	char uuid[37];

	uuid_text(&info->uuid, uuid);
	return json_pack("{s:s,s:s,s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:o,s:n,s:n}", "query_mask", "",
			 "state", pool_state_name(info->state), "uuid", uuid, "label", info->label,
			 "total_targets", (json_int_t)0, "active_targets", (json_int_t)0,
			 "total_engines", (json_int_t)0, "disabled_targets", (json_int_t)0,
			 "version", (json_int_t)0, "svc_ldr", (json_int_t)info->svc_leader,
			 "svc_reps", cli_json_ranks(info->svc_ranks, info->n_svc_ranks), "rebuild",
			 "tier_stats");
}

int
do_pool_list(struct call *call)
{
	Mgmt__PoolListReq req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolListRep *rep = NULL;
	struct session *s = NULL;
	json_auto_t *pools = json_array();
	size_t i;
	int rc = call_session(call, &s);

	if (rc == 0)
		rc = session_call(s, OPC_MS_POOL_LIST, &req.base, &mgmt__pool_list_rep__descriptor,
				  (ProtobufCMessage **)&rep, MS_QUERY_MS);
	for (i = 0; rc == 0 && i < rep->n_pools; i++) {
		const Mgmt__PoolInfo *info = rep->pools[i];
		json_t *one = NULL;
		char uuid[37];

		uuid_text(&info->uuid, uuid);
		if (bool_of(call, "no_query") || info->state != POOL_ST_READY ||
		    pool_query(s, uuid, true, &one) != 0)
			one = layout_add(pool_brief(info), info);
		json_array_append_new(pools, one);
	}
	call_session_end(call, s);
	mgmt__pool_list_rep__free_unpacked(rep, NULL);
	if (rc != 0)
		return call->error[0] != '\0' ? rc : fail_der(call, rc, "pool list failed");
	call->response = json_pack("{s:I,s:O}", "status", (json_int_t)0, "pools", pools);
	return 0;
}

static bool
takes_part(const struct call *call, const Mgmt__Rank *r)
{
	json_t *wanted = json_object_get(call->req, "ranks");
	bool in = wanted == NULL && r->state == SYS_ST_JOINED;

	for (size_t i = 0; i < json_array_size(wanted); i++)
		in = in || json_integer_value(json_array_get(wanted, i)) == r->rank;
	return in;
}

/* The least size of the whole pool that gives every target what it needs; 0 = unknown. */
static uint64_t
least_size(struct call *call, double ratio)
{
	const Mgmt__SystemQueryRep *rep = call_ranks(call, "");
	double scm = SCM_MIN_MIB / ratio, nvme = ratio < 1 ? NVME_MIN_MIB / (1 - ratio) : 0;
	uint64_t mib = (uint64_t)(scm > nvme ? scm : nvme) + 1;
	uint32_t target_nr = 0;

	if (rep == NULL)
		return 0;
	for (size_t i = 0; i < rep->n_ranks; i++)
		target_nr += takes_part(call, rep->ranks[i]) ? rep->ranks[i]->target_nr : 0;
	return (mib * target_nr) << 20;
}

static int
fail_create_inval(struct call *call)
{
	double ratio = json_number_value(json_object_get(call->req, "scm_ratio"));
	uint64_t total = u64_of(call, "total_bytes");
	uint64_t least = total == 0 || ratio <= 0 ? 0 : least_size(call, ratio);

	if (total < least)
		return fail(call, -DER_INVAL,
			    "pool create failed: --size is too small: with this ratio of the tiers "
			    "and so many targets, at least %llu MiB are needed",
			    (unsigned long long)(least >> 20));
	return fail(call, -DER_INVAL,
		    "pool create failed: a tier is too small (at least %d MiB of SCM and, if there "
		    "is any, %d MiB of NVMe per target), or a value is out of range",
		    SCM_MIN_MIB, NVME_MIN_MIB);
}

/* What each target of the new pool needs of the two tiers. Returns whether the ranks are equal. */
static bool
target_needs(struct call *call, const Mgmt__PoolCreateReq *pool, const Mgmt__SystemQueryRep *rep,
	     uint64_t needs[2])
{
	uint32_t first_nr = 0, target_nr = 0;
	bool has_nvme = true, equal = true;

	for (size_t i = 0; i < rep->n_ranks; i++) {
		if (!takes_part(call, rep->ranks[i]))
			continue;
		first_nr = first_nr != 0 ? first_nr : rep->ranks[i]->target_nr;
		target_nr += rep->ranks[i]->target_nr;
		equal &= rep->ranks[i]->target_nr == first_nr;
		has_nvme &= rep->ranks[i]->nvme_total > 0;
	}
	needs[0] = pool->target_scm_bytes;
	needs[1] = pool->target_nvme_bytes;
	if (pool->total_bytes != 0 && target_nr > 0) {
		uint64_t each = pool->total_bytes / target_nr;

		needs[0] = has_nvme ? (uint64_t)((double)each * pool->scm_ratio) : each;
		needs[1] = each - needs[0];
	} else if (needs[0] == 0 && first_nr > 0) {
		needs[0] = pool->scm_bytes / first_nr;
		needs[1] = pool->nvme_bytes / first_nr;
	}
	return equal;
}

/* How much of its share the rank has free. */
static double
part_free(const Mgmt__Rank *r, const uint64_t needs[2])
{
	double scm = (double)r->scm_free / r->target_nr / (double)(needs[0] + 1);
	double nvme = needs[1] > 0 ? (double)r->nvme_free / r->target_nr / (double)needs[1] : scm;

	return MIN(scm, nvme);
}

/* Name what each rank has to give, and the rank that has the least of it. */
static int
fail_create_nospace(struct call *call, const Mgmt__PoolCreateReq *pool)
{
	const Mgmt__SystemQueryRep *rep = call_ranks(call, "");
	const Mgmt__Rank *worst = NULL;
	char text[4][BYTES_STR_LEN];
	uint64_t needs[2];
	bool equal;

	if (rep == NULL)
		return fail_der(call, -DER_NOSPACE, "pool create failed");
	equal = target_needs(call, pool, rep, needs);
	for (size_t i = 0; i < rep->n_ranks; i++)
		if (takes_part(call, rep->ranks[i]) &&
		    (worst == NULL || part_free(rep->ranks[i], needs) < part_free(worst, needs)))
			worst = rep->ranks[i];
	if (worst == NULL)
		fail_der(call, -DER_NOSPACE, "pool create failed");
	else if (pool->n_ranks == 0 ||
		 fail_for_drive(call, -DER_NOSPACE,
				"pool create failed: leave a rank with a failed drive out, and add "
				"it later with 'dmg pool extend'",
				worst->rank) == 0)
		fail(
		    call, -DER_NOSPACE,
		    "pool create failed: %s(%d): %s needs %s of SCM and %s of NVMe, and "
		    "rank %u has "
		    "%s and %s free%s. 'dmg storage query usage' shows what a pool can take",
		    err_name(-DER_NOSPACE), -DER_NOSPACE,
		    equal ? "each rank" : "a rank with so many targets",
		    bytes_fmt_dec(needs[0] * worst->target_nr, text[0]),
		    bytes_fmt_dec(needs[1] * worst->target_nr, text[1]), worst->rank,
		    bytes_fmt_dec(worst->scm_free, text[2]),
		    bytes_fmt_dec(worst->nvme_free, text[3]),
		    part_free(worst, needs) < 1
			? ""
			: ", but logs take space too (up to 32 MiB for each target, on the devices "
			  "with the role wal if there are any), and tiers may share a file system");
	return -DER_NOSPACE;
}

/* tier_bytes are those of the first rank. */
static void
counts_add(json_t *response, const Mgmt__TargetCounts *counts, uint64_t first_rank_bytes)
{
	if (counts != NULL && counts->first_rank != 0)
		json_object_update_new(
		    response,
		    json_pack("{s:I,s:I,s:I}", "first_rank_targets", (json_int_t)counts->first_rank,
			      "total_targets", (json_int_t)counts->all, "total_bytes",
			      (json_int_t)(first_rank_bytes / counts->first_rank * counts->all)));
}

int
do_pool_create(struct call *call)
{
	Mgmt__PoolCreateReq req = MGMT__POOL_CREATE_REQ__INIT;
	Mgmt__PoolCreateRep *rep = NULL;
	Mgmt__Prop props[API_PROP_MAX + 1];
	Mgmt__Prop *prop_ptrs[API_PROP_MAX + 1];
	struct daos_acl *acl = NULL;
	uuid_t uuid;
	char text[37];
	int rc;

	uuid_generate(uuid);
	req.uuid.data = uuid;
	req.uuid.len = sizeof(uuid);
	req.label = (char *)str_of(call, "label");
	req.total_bytes = u64_of(call, "total_bytes");
	req.scm_ratio = json_number_value(json_object_get(call->req, "scm_ratio"));
	req.scm_bytes = u64_of(call, "scm_bytes");
	req.nvme_bytes = u64_of(call, "nvme_bytes");
	req.target_scm_bytes = u64_of(call, "target_scm_bytes");
	req.target_nvme_bytes = u64_of(call, "target_nvme_bytes");
	req.svc_nr = u64_of(call, "nsvc");
	req.user = (char *)str_of(call, "user");
	req.group = (char *)str_of(call, "group");
	req.ranks = ranks_of(call, "ranks", &req.n_ranks);
	req.props = prop_ptrs;
	req.n_props = props_of(call, props, prop_ptrs, API_PROP_MAX);
	if (json_object_get(call->req, "acl") != NULL) {
		rc = acl_of(call, "acl", &acl);
		if (rc != 0)
			return rc;
		acl_prop(acl, DAOS_PROP_PO_ACL, &props[req.n_props]);
		prop_ptrs[req.n_props] = &props[req.n_props];
		req.n_props++;
	}
	rc = call_change(call, OPC_MS_POOL_CREATE, &req.base, &req.id,
			 &mgmt__pool_create_rep__descriptor, &rep);
	daos_acl_free(acl);
	if (rc == 0)
		log_note("pool %s was created", req.label);
	if (rc == -DER_INVAL)
		return fail_create_inval(call);
	if (rc == -DER_NOSPACE)
		return fail_create_nospace(call, &req);
	if (rc == -DER_REC2BIG)
		return fail(
		    call, -DER_INVAL,
		    "pool create failed: a pool has at most 1 TiB of SCM and 512 TiB of NVMe "
		    "on each target; give a smaller --scm-size or --nvme-size");
	if (rc == -DER_OVERFLOW)
		return fail(call, rc,
			    "pool create failed: a rank holds at most 1,024 pools, and a system "
			    "16,384; destroy a pool, or choose other ranks");
	if (rc == -DER_QUOTA_LIMIT)
		return fail(call, rc, "pool create failed: " MS_RECORDS_FULL_TEXT);
	if (rc == -DER_NONEXIST && req.n_ranks != 0)
		return fail(call, rc,
			    "pool create failed: a rank in the list is not a member of the system");
	if (rc == -DER_EXIST)
		return fail(call, rc,
			    "pool create failed: a pool with label \"%s\" exists already: %s(%d)",
			    req.label, err_name(rc), rc);
	if (rc != 0)
		return fail_pool(call, rc, "create", req.label);
	uuid_text(&rep->uuid, text);
	call->response =
	    json_pack("{s:s,s:I,s:o,s:o,s:[I,I],s:I,s:b}", "uuid", text, "svc_ldr",
		      (json_int_t)rep->svc_leader, "svc_reps",
		      cli_json_ranks(rep->svc_ranks, rep->n_svc_ranks), "tgt_ranks",
		      cli_json_ranks(rep->tgt_ranks, rep->n_tgt_ranks), "tier_bytes",
		      (json_int_t)rep->scm_bytes, (json_int_t)rep->nvme_bytes, "mem_file_bytes",
		      (json_int_t)rep->scm_bytes, "md_on_ssd_active", 0);
	counts_add(call->response, rep->unequal, rep->scm_bytes + rep->nvme_bytes);
	racks_add(call->response, rep->racks);
	redundancy_add(call->response, rep->redundancy);
	return 0;
}

int
do_pool_resize(struct call *call)
{
	Mgmt__PoolResizeReq req = MGMT__POOL_RESIZE_REQ__INIT;
	Mgmt__PoolResizeRep *rep = NULL;
	int rc;

	req.pool = (char *)str_of(call, "pool");
	req.total_bytes = u64_of(call, "total_bytes");
	req.scm_ratio = json_number_value(json_object_get(call->req, "scm_ratio"));
	req.scm_bytes = u64_of(call, "scm_bytes");
	req.nvme_bytes = u64_of(call, "nvme_bytes");
	rc = call_ask(call, OPC_MS_POOL_RESIZE, &req.base, &mgmt__pool_resize_rep__descriptor, &rep,
		      MS_CHANGE_MS);
	if (rc != 0)
		return fail_pool(call, rc, "resize", req.pool);
	if (rep->status != 0)
		return fail(call, rep->status, "pool resize failed: %s: %s(%d)", rep->reason,
			    err_name(rep->status), rep->status);
	log_note("pool %s was resized", req.pool);
	call->response =
	    json_pack("{s:[I,I],s:I,s:o}", "tier_bytes", (json_int_t)rep->scm_bytes,
		      (json_int_t)rep->nvme_bytes, "total_bytes",
		      (json_int_t)((rep->scm_bytes + rep->nvme_bytes) * rep->rank_nr),
		      "later_ranks", cli_json_ranks(rep->later_ranks, rep->n_later_ranks));
	counts_add(call->response, rep->unequal, rep->scm_bytes + rep->nvme_bytes);
	return 0;
}

int
do_pool_destroy(struct call *call)
{
	Mgmt__PoolDestroyReq req = MGMT__POOL_DESTROY_REQ__INIT;
	int rc;

	req.pool = (char *)str_of(call, "pool");
	req.force = bool_of(call, "force");
	req.recursive = bool_of(call, "recursive");
	rc = call_change(call, OPC_MS_POOL_DESTROY, &req.base, &req.id, NULL, NULL);
	if (rc == 0)
		log_note("pool %s was destroyed", req.pool);
	if (rc == -DER_NO_PERM)
		return fail_protected(call);
	if (rc == -DER_BUSY && !req.recursive && keeps_destroyed(call))
		return fail(call, rc,
			    "pool destroy failed: it keeps destroyed containers, and --recursive "
			    "ends them for good with all others: %s(%d)",
			    err_name(rc), rc);
	if (rc == -DER_BUSY)
		return fail(call, rc,
			    "pool destroy failed: it has open handles (--force) or containers "
			    "(--recursive): %s(%d); %s pool %s, or give the option",
			    err_name(rc), rc,
			    req.recursive ? "end the mounts and programs that use"
					  : "destroy the containers of",
			    req.pool);
	return rc == 0 ? 0 : fail_pool(call, rc, "destroy", req.pool);
}

int
do_pool_evict(struct call *call)
{
	Mgmt__PoolEvictReq req = MGMT__POOL_EVICT_REQ__INIT;
	Mgmt__PoolEvictRep *rep = NULL;
	int rc;

	req.pool = (char *)str_of(call, "pool");
	req.machine = (char *)str_of(call, "machine");
	rc = call_change(call, OPC_MS_POOL_EVICT, &req.base, &req.id,
			 &mgmt__pool_evict_rep__descriptor, &rep);
	if (rc == 0)
		call->response = json_pack("{s:I}", "count", (json_int_t)rep->handle_nr);
	if (rc == -DER_NONEXIST) {
		uuid_t uuid;

		return fail(call, -DER_MISC,
			    "pool evict failed: unable to find pool service with %s \"%s\"",
			    uuid_parse(req.pool, uuid) == 0 ? "uuid" : "label", req.pool);
	}
	return rc == 0 ? 0 : fail_pool(call, rc, "evict", req.pool);
}
