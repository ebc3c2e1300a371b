/*
 * Requests about pools. The size of a new one is divided evenly over its targets
 * (state/pool_size.h).
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>
#include <daos_pool.h>
#include <daos_prop.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "runtime/answers.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/requests/default_redundancy.h"
#include "server/mgmt/requests/racks.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_seats.h"
#include "server/mgmt/state/pools/pool_size.h"

#define SCM_RATIO_DEFAULT 0.06

enum { SPACE_AGE_MAX_MS = 2000 };

/* --- messages -------------------------------------------------------------------------------- */

static Mgmt__PoolInfo *
ms_pool_info_msg(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool)
{
	Mgmt__PoolInfo *m = arena_alloc(a, sizeof(*m));

	if (m == NULL)
		return NULL;
	mgmt__pool_info__init(m);
	m->uuid = msg_uuid(arena_dup(a, pool->uuid, sizeof(uuid_t)));
	m->label = arena_str(a, pool->label);
	m->state = pool->state;
	m->map_version = pool->map_version;
	m->features = pool->features;
	if (m->uuid.data == NULL || m->label == NULL ||
	    ms_replica_ranks(mgmt, a, &m->svc_ranks, &m->n_svc_ranks) != 0)
		return NULL;
	m->svc_leader = ms_leader_rank(mgmt);
	return m;
}

static Mgmt__Prop *
prop_new(struct arena *a, uint32_t type, uint32_t kind)
{
	Mgmt__Prop *p = arena_alloc(a, sizeof(*p));

	if (p == NULL)
		return NULL;
	mgmt__prop__init(p);
	p->type = type;
	p->kind = kind;
	return p;
}

static Mgmt__Prop *
prop_copy(struct arena *a, const Mgmt__Prop *src)
{
	Mgmt__Prop *p = prop_new(a, src->type, src->kind);

	if (p == NULL)
		return NULL;
	p->num = src->num;
	p->str = arena_str(a, src->str);
	p->blob.data = arena_dup(a, src->blob.data, src->blob.len);
	p->blob.len = src->blob.len;
	return p->str != NULL && p->blob.data != NULL ? p : NULL;
}

int
ms_props_msg(struct arena *a, const struct st_pool *pool, const struct st_cont *cont,
	     Mgmt__Prop ***ret_props, size_t *ret_nr)
{
	const char *label = cont != NULL ? cont->label : pool->label;
	Mgmt__PropGetRep *rep = prop_unpack(cont != NULL ? &cont->props : &pool->props);
	Mgmt__Prop **props;
	Mgmt__Prop *p;
	size_t nr = 0;
	size_t i;

	if (rep == NULL)
		return -DER_NOMEM;
	props = arena_alloc(a, (rep->n_props + 1) * sizeof(*props));
	for (i = 0; props != NULL && i < rep->n_props; i++) {
		p = rep->props[i];
		if (p->type == DAOS_PROP_PO_LABEL || p->type == DAOS_PROP_CO_LABEL)
			continue;
		if (cont != NULL)
			p->num = prop_num_done(p);
		if (cont != NULL && p->type == DAOS_PROP_CO_CSUM_SERVER_VERIFY &&
		    prop_num(&cont->props, DAOS_PROP_CO_CSUM, 0) != DAOS_PROP_CO_CSUM_OFF)
			p->num = DAOS_PROP_CO_CSUM_SV_ON; /* whatever is stored */
		if (p->type == DAOS_PROP_PO_GLOBAL_VERSION ||
		    p->type == DAOS_PROP_CO_GLOBAL_VERSION)
			p->num = features_layout(pool->features);
		/* the next one that is free */
		if (cont != NULL && p->type == DAOS_PROP_CO_ALLOCED_OID && cont->oid_next > 1)
			p->num = cont->oid_next;
		props[nr] = prop_copy(a, p);
		if (props[nr++] == NULL)
			props = NULL;
	}
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
	p = prop_new(a, cont != NULL ? DAOS_PROP_CO_LABEL : DAOS_PROP_PO_LABEL, PROP_KIND_STR);
	if (props == NULL || p == NULL)
		return -DER_NOMEM;
	if (label[0] == '\0')
		label = cont != NULL ? DAOS_PROP_CO_LABEL_DEFAULT : DAOS_PROP_PO_LABEL_DEFAULT;
	p->str = arena_str(a, label);
	if (p->str == NULL)
		return -DER_NOMEM;
	props[nr++] = p;
	*ret_props = props;
	*ret_nr = nr;
	return 0;
}

/* --- create ---------------------------------------------------------------------------------- */

/* Those asked for, or all that are there. Ascending, once each. */
static int
choose_ranks(struct mgmt *mgmt, struct arena *a, const Mgmt__PoolCreateReq *msg,
	     uint32_t **ret_ranks, size_t *ret_nr)
{
	const struct state *st = mgmt->st;
	uint32_t *ranks = arena_alloc(a, st->rank_nr * sizeof(*ranks));
	size_t i;

	*ret_nr = 0;
	if (ranks == NULL)
		return -DER_NOMEM;
	for (i = 0; i < msg->n_ranks; i++) {
		const struct st_rank *rank = state_member(st, msg->ranks[i]);

		if (rank == NULL)
			return -DER_NONEXIST;
		if (!ms_rank_runs(mgmt, rank))
			return -DER_UNREACH;
	}
	for (i = 0; i < st->rank_nr; i++) {
		const struct st_rank *rank = st->ranks[i];

		if (msg->n_ranks != 0
			? u32s_has(msg->ranks, (uint32_t)msg->n_ranks, rank->rank)
			: ms_rank_runs(mgmt, rank) && !ms_device_failed(mgmt, rank->rank))
			ranks[(*ret_nr)++] = rank->rank;
	}
	*ret_ranks = ranks;
	return *ret_nr != 0 ? 0 : -DER_UNREACH;
}

static bool
fits_ranks(struct mgmt *mgmt, const uint32_t *ranks, size_t nr, struct tiers size)
{
	for (size_t i = 0; i < nr; i++) {
		const struct st_rank *rank = state_rank(mgmt->st, ranks[i]);

		if (size.scm > rank->scm_total / rank->target_nr ||
		    size.nvme > rank->nvme_total / rank->target_nr)
			return false;
	}
	return true;
}

/* The size of each target. A request has a total, the most for a target, or the first rank's share.
 */
static int
size_asked(const struct state *st, const uint32_t *ranks, size_t nr, const Mgmt__PoolCreateReq *msg,
	   struct tiers *ret_size)
{
	uint32_t first_nr = state_rank(st, ranks[0])->target_nr, target_nr = 0;
	double ratio = msg->scm_ratio != 0 ? msg->scm_ratio : SCM_RATIO_DEFAULT;
	bool has_nvme = true;

	for (size_t i = 0; i < nr; i++) {
		const struct st_rank *rank = state_rank(st, ranks[i]);

		target_nr += rank->target_nr;
		has_nvme &= rank->nvme_total != 0;
	}
	if (msg->total_bytes != 0 &&
	    (msg->scm_bytes != 0 || msg->nvme_bytes != 0 || !(ratio >= 0) || ratio > 1))
		return -DER_INVAL;
	if (msg->total_bytes != 0)
		*ret_size = tiers_split(msg->total_bytes / target_nr, has_nvme ? ratio : 1);
	else if (msg->target_scm_bytes != 0)
		*ret_size = (struct tiers){MIN(msg->target_scm_bytes, MS_SCM_MAX),
					   MIN(msg->target_nvme_bytes, MS_NVME_MAX)};
	else
		*ret_size = tiers_each((struct tiers){msg->scm_bytes, msg->nvme_bytes}, first_nr);
	return 0;
}

/* Leaves only the first rank's share in the request. */
static int
choose_sizes(struct mgmt *mgmt, const uint32_t *ranks, size_t nr, Mgmt__PoolCreateReq *msg)
{
	struct tiers size, share;
	int rc = size_asked(mgmt->st, ranks, nr, msg, &size);

	if (rc != 0)
		return rc;
	size = tiers_round(size);
	if (size.scm > MS_SCM_MAX || size.nvme > MS_NVME_MAX)
		return fits_ranks(mgmt, ranks, nr, size) ? -DER_REC2BIG : -DER_NOSPACE;
	share = tiers_times(size, state_rank(mgmt->st, ranks[0])->target_nr);
	msg->scm_bytes = share.scm;
	msg->nvme_bytes = share.nvme;
	msg->total_bytes = msg->target_scm_bytes = msg->target_nvme_bytes = 0;
	return size.scm != 0 ? 0 : -DER_INVAL;
}

int
ms_target_counts(struct arena *a, const struct st_pool *pool, uint32_t rank_nr, uint32_t target_nr,
		 Mgmt__TargetCounts **ret_counts)
{
	Mgmt__TargetCounts counts = MGMT__TARGET_COUNTS__INIT;
	bool equal;

	counts.first_rank = state_pool_first_rank_target_nr(pool);
	counts.all = target_nr;
	equal = target_nr == rank_nr * counts.first_rank;
	for (uint32_t i = 0; i < pool->target_nr; i++)
		equal &= pool->targets[i].index < counts.first_rank;
	*ret_counts = equal ? NULL : arena_dup(a, &counts, sizeof(counts));
	return equal || *ret_counts != NULL ? 0 : -DER_NOMEM;
}

static int
create_props(struct arena *a, const Mgmt__PoolCreateReq *msg, struct blob *ret_props)
{
	const char *user = msg->user[0] != '\0' ? msg->user : "root@";
	const char *group = msg->group[0] != '\0' ? msg->group : "root@";
	Mgmt__Prop **props = arena_alloc(a, (msg->n_props + 2) * sizeof(*props));
	Mgmt__Prop owner = MGMT__PROP__INIT;
	Mgmt__Prop owner_group = MGMT__PROP__INIT;
	size_t nr = 0;
	size_t i;
	int rc;

	if (props == NULL)
		return -DER_NOMEM;
	for (i = 0; i < msg->n_props; i++)
		if (msg->props[i]->type != DAOS_PROP_PO_LABEL)
			props[nr++] = msg->props[i];
	owner.type = DAOS_PROP_PO_OWNER;
	owner.kind = PROP_KIND_STR;
	owner.str = (char *)user;
	owner_group.type = DAOS_PROP_PO_OWNER_GROUP;
	owner_group.kind = PROP_KIND_STR;
	owner_group.str = (char *)group;
	if (prop_find(props, nr, DAOS_PROP_PO_OWNER) == NULL)
		props[nr++] = &owner;
	if (prop_find(props, nr, DAOS_PROP_PO_OWNER_GROUP) == NULL)
		props[nr++] = &owner_group;
	rc = prop_check_all(props, nr, false, PROP_AT_CREATE);
	return rc != 0 ? rc : prop_complete(props, nr, false, NULL, ret_props);
}

static int
create_reply(struct mgmt *mgmt, struct ms_req *req, const uuid_t uuid)
{
	const struct st_pool *pool = state_pool(mgmt->st, uuid);
	Mgmt__PoolCreateRep *rep = ms_new(req, Mgmt__PoolCreateRep, mgmt__pool_create_rep__init);
	struct arena *a = &req->arena;

	if (rep == NULL)
		return -DER_NOMEM;
	if (pool == NULL || pool->state == POOL_ST_DESTROYING)
		return -DER_NONEXIST; /* destroyed already */
	rep->uuid = msg_uuid(arena_dup(a, pool->uuid, sizeof(uuid_t)));
	rep->tgt_ranks = arena_dup(a, pool->ranks, pool->rank_nr * sizeof(*pool->ranks));
	rep->n_tgt_ranks = pool->rank_nr;
	rep->scm_bytes = pool->size.scm * state_pool_first_rank_target_nr(pool);
	rep->nvme_bytes = pool->size.nvme * state_pool_first_rank_target_nr(pool);
	req->reply = &rep->base;
	if (rep->uuid.data == NULL || rep->tgt_ranks == NULL ||
	    ms_target_counts(a, pool, pool->rank_nr, pool->target_nr, &rep->unequal) != 0)
		return -DER_NOMEM;
	rep->svc_leader = ms_leader_rank(mgmt);
	rep->racks = racks_describe(mgmt, a, pool);
	rep->redundancy = pool_redundancy_describe(mgmt->st, a, pool, rep->racks, 0);
	return ms_replica_ranks(mgmt, a, &rep->svc_ranks, &rep->n_svc_ranks);
}

/* The label given directly or among the properties. */
static const char *
create_label(const Mgmt__PoolCreateReq *msg)
{
	const Mgmt__Prop *p = prop_find(msg->props, msg->n_props, DAOS_PROP_PO_LABEL);

	if (msg->label[0] != '\0' || p == NULL || p->str == NULL)
		return msg->label;
	return p->str;
}

/* A repetition of a request whose pool is on record already: nothing is chosen anew. */
static const struct st_pool *
created_by(const struct mgmt *mgmt, const Mgmt__CmdId *id)
{
	if (id == NULL || id->client.len != 16 || id->seq == 0)
		return NULL;
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools)
		if (pool->create_seq == id->seq &&
		    memcmp(pool->create_client, id->client.data, 16) == 0)
			return pool;
	return NULL;
}

int co_fn
svc_pool_create(struct mgmt *mgmt, struct ms_req *req)
{
	Mgmt__PoolCreateReq msg = *(const Mgmt__PoolCreateReq *)req->msg;
	const struct st_pool *known = created_by(mgmt, msg.id);
	struct blob props = {0};
	struct blob rep = {0};
	Ms__CmdRep *cmd_rep;
	Ms__Cmd cmd;
	uuid_t uuid;
	int rc;

	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_BEGIN);
	cmd.features = mgmt->st->features & features_of(FEATURE_OF_POOL);
	ms_cmd_ident(&cmd, msg.id);
	if (msg.uuid.len == 0) {
		env_rand_fill(xs_env(mgmt->xs), uuid, sizeof(uuid));
		uuid[6] = (uuid[6] & 0x0f) | 0x40;
		uuid[8] = (uuid[8] & 0x3f) | 0x80;
	} else if (msg.uuid.len == sizeof(uuid_t)) {
		memcpy(uuid, msg.uuid.data, sizeof(uuid));
	} else {
		return -DER_INVAL;
	}
	if (known != NULL) {
		uuid_copy(uuid, known->uuid);
		cmd.ranks = known->ranks;
		cmd.n_ranks = known->rank_nr;
	} else {
		msg.label = (char *)create_label(&msg);
		if (msg.label[0] != '\0' && !daos_label_is_valid(msg.label))
			return -DER_INVAL;
		rc = choose_ranks(mgmt, &req->arena, &msg, &cmd.ranks, &cmd.n_ranks);
		if (rc == 0)
			rc = choose_sizes(mgmt, cmd.ranks, cmd.n_ranks, &msg);
		if (rc == 0)
			rc = racks_default(mgmt->st, &req->arena, cmd.ranks, cmd.n_ranks, &msg);
		if (rc == 0)
			rc = create_props(&req->arena, &msg, &props);
		if (rc == 0)
			rc = pool_rd_fac_choose(mgmt->st, cmd.ranks, cmd.n_ranks, &msg, &props);
		if (rc == 0)
			rc = ms_room_take_pool(mgmt, cmd.ranks, cmd.n_ranks, props.len);
		if (rc != 0) {
			blob_fini(&props);
			return rc;
		}
	}
	msg.uuid = msg_uuid(uuid);
	msg.n_props = 0;
	cmd.blob.data = props.data;
	cmd.blob.len = props.len;
	cmd.req.len = mgmt__pool_create_req__get_packed_size(&msg);
	cmd.req.data = arena_alloc(&req->arena, cmd.req.len);
	if (cmd.req.data == NULL) {
		blob_fini(&props);
		return -DER_NOMEM;
	}
	mgmt__pool_create_req__pack(&msg, cmd.req.data);
	rc = ms_commit(mgmt, &cmd, &rep);
	blob_fini(&props);
	/* The record's uuid is what counts: a repetition may have drawn another one. */
	cmd_rep = ms__cmd_rep__unpack(NULL, rep.len, rep.data);
	if (cmd_rep != NULL && cmd_rep->uuid.len == sizeof(uuid_t))
		memcpy(uuid, cmd_rep->uuid.data, sizeof(uuid_t));
	ms__cmd_rep__free_unpacked(cmd_rep, NULL);
	blob_fini(&rep);
	if (rc == 0 || rc == -DER_INPROGRESS)
		rc = ms_pool_finish(mgmt, uuid);
	return rc != 0 ? rc : create_reply(mgmt, req, uuid);
}

/* --- destroy, list, query -------------------------------------------------------------------- */

int co_fn
svc_pool_destroy(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolDestroyReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	uuid_t uuid = {0};
	uint64_t since_ns;
	Ms__Cmd cmd;
	int rc;

	/* Not found: perhaps a repetition, whose result is kept under its identity. */
	if (pool != NULL)
		uuid_copy(uuid, pool->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_DESTROY);
	ms_cmd_ident(&cmd, msg->id);
	cmd.pool = msg_uuid(uuid);
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc != 0)
		return rc;
	/* Ranks that do not answer now are asked again in the background. */
	since_ns = xs_now_fresh_ns(mgmt->xs);
	ms_pool_finish(mgmt, uuid);
	pool = state_pool(mgmt->st, uuid);
	return pool != NULL
		   ? ms_leases_await_expiry(mgmt, pool->pending, pool->pending_nr, since_ns)
		   : 0;
}

int co_fn
svc_pool_list(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolListReq *msg = req->msg;
	Mgmt__PoolListRep *rep = ms_new(req, Mgmt__PoolListRep, mgmt__pool_list_rep__init);

	if (rep == NULL)
		return -DER_NOMEM;
	rep->pools = arena_alloc(&req->arena, mgmt->st->pools.nr * sizeof(*rep->pools));
	if (rep->pools == NULL)
		return -DER_NOMEM;
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools) {
		if (!access_may_list(pool, msg->cred))
			continue;
		rep->pools[rep->n_pools] = ms_pool_info_msg(mgmt, &req->arena, pool);
		if (rep->pools[rep->n_pools] == NULL)
			return -DER_NOMEM;
		rep->n_pools++;
	}
	req->reply = &rep->base;
	return 0;
}

/* An excluded target that works is drained, but programs expect it to count as gone at once. */
static bool
is_excluded(const struct st_target *t)
{
	return t->admin == ADMIN_EXCLUDED;
}

/* Sums and extremes of what the targets say. */
static void
tier_add(Mgmt__TierSpace *tier, uint64_t total, uint64_t free_bytes, uint32_t nr)
{
	tier->total += total;
	tier->free += free_bytes;
	if (nr == 0 || free_bytes < tier->min)
		tier->min = free_bytes;
	if (free_bytes > tier->max)
		tier->max = free_bytes;
}

struct space {
	Mgmt__TierSpace scm, nvme;
	struct ms_progress resynced;
};

/* The bulk tier has the reserve, or else the only tier. */
static void
reserve_add(struct space *sum, const Eng__TargetSpace *t)
{
	(t->nvme_total != 0 ? &sum->nvme : &sum->scm)->reserve += t->reserve;
}

/* The first return of a target that still resyncs, or UINT32_MAX. */
static uint32_t
resync_begin_ver(const struct st_pool *pool)
{
	uint32_t ver = UINT32_MAX;

	for (const struct st_target *t = pool->targets; t < pool->targets + st_record_nr(pool); t++)
		if (t->state == TGT_ST_UP && t->up_ver < ver)
			ver = t->up_ver;
	return ver;
}

struct space_query {
	struct mgmt *mgmt;
	const uint8_t *pool;
};

static int co_fn
space_fetch(void *arg, struct answer *answer)
{
	struct mgmt *mgmt = ((struct space_query *)arg)->mgmt;
	const uint8_t *uuid = ((struct space_query *)arg)->pool;
	const struct st_pool *pool = state_pool(mgmt->st, uuid);
	Eng__PoolQueryReq msg = ENG__POOL_QUERY_REQ__INIT;
	struct ms_answer *answers;
	struct space *sum;
	uint32_t asked = 0, resync_ver;
	uint32_t targets = 0;
	uint32_t i;
	size_t k;

	if (pool == NULL)
		return -DER_NONEXIST;
	answer->data = sum = mem_new(struct space);
	answers = mem_calloc(pool->rank_nr + 1, sizeof(*answers));
	if (sum == NULL || answers == NULL) {
		free(answers);
		return -DER_NOMEM;
	}
	answer->len = sizeof(*sum);
	*sum = (struct space){.scm = MGMT__TIER_SPACE__INIT, .nvme = MGMT__TIER_SPACE__INIT};
	for (i = 0; i < pool->rank_nr; i++) {
		const struct st_rank *rank = state_rank(mgmt->st, pool->ranks[i]);

		if (rank != NULL && ms_rank_alive(mgmt, rank) &&
		    !state_rank_released(pool, rank->rank))
			answers[asked++].rank = rank->rank;
	}
	msg.pool = msg_uuid(uuid);
	ms_fanout(mgmt, OPC_ENG_POOL_QUERY, &msg.base, &eng__pool_query_rep__descriptor, answers,
		  asked, MS_POOL_QUERY_CALL_MS);
	pool = state_pool(mgmt->st, uuid);
	resync_ver = pool != NULL ? resync_begin_ver(pool) : 0;
	for (i = 0; pool != NULL && i < asked; i++) {
		const Eng__PoolQueryRep *r = (const Eng__PoolQueryRep *)answers[i].rep;

		if (r == NULL) {
			log_info("rank %u did not tell its space: " ERR_F, answers[i].rank,
				 ERR_P(answers[i].rc));
			continue;
		}
		for (k = 0; k < r->n_targets; k++) {
			const Eng__TargetSpace *t = r->targets[k];
			const struct st_target *known =
			    state_target(pool, answers[i].rank, t->index);

			if (t->resync_up_ver >= resync_ver) {
				sum->resynced.obj_nr += t->resync_objs;
				sum->resynced.rec_nr += t->resync_recs;
				sum->resynced.bytes += t->resync_bytes;
			}
			if (known == NULL || known->role != TGT_ROLE_IN || is_excluded(known))
				continue;
			tier_add(&sum->scm, t->scm_total, t->scm_free, targets);
			tier_add(&sum->nvme, t->nvme_total, t->nvme_free, targets);
			reserve_add(sum, t);
			targets++;
		}
	}
	if (targets != 0) {
		sum->scm.mean = sum->scm.free / targets;
		sum->nvme.mean = sum->nvme.free / targets;
	}
	ms_answers_free(answers, asked);
	return 0;
}

/* Every node of a job asks at once, and one round of the engines serves them all. */
int co_fn
ms_pool_space(struct mgmt *mgmt, struct ms_req *req, const uuid_t uuid, Mgmt__PoolQueryRep *rep)
{
	uint64_t now = xs_now_ns(mgmt->xs);
	uint64_t age_ns =
	    (req->max_age_ms < SPACE_AGE_MAX_MS ? req->max_age_ms : SPACE_AGE_MAX_MS) * 1000000ull;
	struct question q = {.key = uuid,
			     .key_len = sizeof(uuid_t),
			     .version = mgmt->st->sys_version,
			     .since_ns = now > age_ns ? now - age_ns : 0,
			     .fetch = space_fetch,
			     .arg = &(struct space_query){mgmt, uuid}};
	struct answer *answer;
	struct space *space;
	int rc = answers_get(&mgmt->spaces, &q, &answer);

	if (rc != 0)
		return rc;
	space = arena_dup(&req->arena, answer->data, sizeof(*space));
	if (space == NULL)
		return -DER_NOMEM;
	rep->scm = &space->scm;
	rep->nvme = &space->nvme;
	rep->rebuild_objs = space->resynced.obj_nr;
	rep->rebuild_recs = space->resynced.rec_nr;
	rep->rebuild_bytes = space->resynced.bytes;
	return 0;
}

/* Engines cannot check a pool handle, so the service asks on the client's behalf. */
int co_fn
svc_pool_rank_space(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolRankSpaceReq *msg = req->msg;
	ProtobufCAllocator in_arena = {
	    .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = &req->arena};
	Eng__PoolQueryReq ask = ENG__POOL_QUERY_REQ__INIT;
	const struct st_handle *h = NULL;
	ProtobufCMessage *got;
	uint8_t *packed;
	uuid_t uuid;
	int rc;

	if (msg->pool_handle.len == sizeof(uuid_t))
		h = state_handle(mgmt->st, msg->pool_handle.data);
	if (h == NULL)
		return -DER_NO_HDL;
	uuid_copy(uuid, h->pool->uuid);
	ask.pool = msg_uuid(uuid);
	rc = ms_engine_call(mgmt, msg->rank, OPC_ENG_POOL_QUERY, &ask.base,
			    &eng__pool_query_rep__descriptor, &got, MS_POOL_QUERY_CALL_MS);
	if (rc != 0) /* other codes would make the client ask another replica */
		return rc == -DER_NONEXIST || rc == -DER_NOMEM ? rc : -DER_UNREACH;
	packed = arena_alloc(&req->arena, protobuf_c_message_get_packed_size(got) + 1);
	if (packed != NULL)
		req->reply = protobuf_c_message_unpack(
		    got->descriptor, &in_arena, protobuf_c_message_pack(got, packed), packed);
	protobuf_c_message_free_unpacked(got, NULL);
	return req->reply != NULL ? 0 : -DER_NOMEM;
}

static bool
is_disabled(const struct st_target *t)
{
	return t->state == TGT_ST_DOWN || is_excluded(t) ||
	       (t->role != TGT_ROLE_IN && t->goal != TGT_ROLE_IN);
}

static bool
only_resyncs(const struct st_pool *pool)
{
	const uint32_t phase = state_rebuild_phase(pool);

	return (phase == MOVE_NONE || phase == MOVE_WAIT) && resync_begin_ver(pool) != UINT32_MAX;
}

static int
query_rebuild(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool,
	      Mgmt__PoolQueryRep *rep)
{
	struct ms_progress done = ms_rebuild_progress(mgmt, pool);
	const struct st_target *missing = state_rebuild_root_blocker(pool);
	uint64_t now_ms = env_real_ns(xs_env(mgmt->xs)) / 1000000;
	bool busy = state_rebuild_has_goal(pool) || state_rebuild_phase(pool) == MOVE_PURGE;
	bool resynced;

	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		const struct st_target *t = &pool->targets[i];

		busy |= t->state == TGT_ST_UP;
		rep->degraded |= t->role == TGT_ROLE_IN &&
				 (!st_target_works(t) ||
				  u32s_has(rep->dead_ranks, (uint32_t)rep->n_dead_ranks, t->rank));
	}
	rep->degraded |= state_pool_incomplete(mgmt->st, pool);
	/* As in DAOS, a pool that is whole after a change of its map has completed a rebuild. */
	resynced = pool->map_version > 1 && !rep->degraded;
	rep->rebuild_state =
	    pool->move.begin_ver != 0 || resynced ? DRS_COMPLETED : DRS_NOT_STARTED;
	rep->rebuild_status = pool->move.status;
	if (!only_resyncs(pool)) { /* else ms_pool_space() has set them */
		rep->rebuild_objs = done.obj_nr;
		rep->rebuild_recs = done.rec_nr;
		rep->rebuild_bytes = done.bytes;
	}
	rep->rebuild_stopped = pool->move.stopped;
	if (pool->move.begin_ver != 0 && (!busy || pool->move.phase != MOVE_NONE))
		rep->rebuild_seconds = (uint32_t)(state_rebuild_ran_ms(&pool->move, now_ms) / 1000);
	if (!busy || pool->move.status != 0)
		return 0;
	rep->rebuild_state = DRS_IN_PROGRESS;
	/* Commands that wait for the rebuild must not wait for a deletion. */
	rep->rebuild_status = done.full ? -DER_NOSPACE : 0;
	rep->rebuild_seconds_left = done.seconds_left;
	if (missing == NULL || missing->state == TGT_ST_UP)
		return 0;
	rep->rebuild_waits_for = arena_dup(a, &missing->rank, sizeof(missing->rank));
	rep->n_rebuild_waits_for = 1;
	return rep->rebuild_waits_for != NULL ? 0 : -DER_NOMEM;
}

/* A target that serves some groups has not finished its resync while it has a gap. */
static bool
is_active(const struct st_pool *pool, const struct st_target *t)
{
	for (uint32_t i = pool->target_nr; i < st_record_nr(pool); i++)
		if (pool->targets[i].id == t->id && pool->targets[i].state != TGT_ST_UPIN)
			return false;
	return t->state == TGT_ST_UPIN && t->role == TGT_ROLE_IN && !is_excluded(t);
}

static int
query_ranks(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool, Mgmt__PoolQueryRep *rep)
{
	uint32_t i;
	uint32_t k;

	rep->enabled_ranks = arena_alloc(a, pool->rank_nr * sizeof(uint32_t));
	rep->disabled_ranks = arena_alloc(a, pool->rank_nr * sizeof(uint32_t));
	rep->dead_ranks = arena_alloc(a, pool->rank_nr * sizeof(uint32_t));
	if (rep->enabled_ranks == NULL || rep->disabled_ranks == NULL || rep->dead_ranks == NULL)
		return -DER_NOMEM;
	for (k = 0; k < pool->target_nr; k++) {
		const struct st_target *t = &pool->targets[k];

		if (state_rank_is_removed(mgmt->st, t->rank) || t->storage == TGT_STORAGE_RELEASED)
			continue;
		rep->target_nr++;
		rep->active_target_nr += is_active(pool, t);
		rep->disabled_nr += is_disabled(t);
	}
	for (i = 0; i < pool->rank_nr; i++) {
		const struct st_rank *rank = state_rank(mgmt->st, pool->ranks[i]);
		struct target_span span = state_rank_targets(pool, pool->ranks[i]);
		bool disabled = false;

		if (state_rank_is_removed(mgmt->st, pool->ranks[i]) ||
		    state_rank_released(pool, pool->ranks[i]))
			continue;
		rep->rank_nr++;
		for (const struct st_target *t = span.first; t < span.end; t++)
			disabled |= is_disabled(t);
		if (disabled)
			rep->disabled_ranks[rep->n_disabled_ranks++] = pool->ranks[i];
		else
			rep->enabled_ranks[rep->n_enabled_ranks++] = pool->ranks[i];
		if (rank == NULL || !ms_rank_alive(mgmt, rank))
			rep->dead_ranks[rep->n_dead_ranks++] = pool->ranks[i];
	}
	return 0;
}

int co_fn
svc_pool_query(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolQueryReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	Mgmt__PoolQueryRep *rep = ms_new(req, Mgmt__PoolQueryRep, mgmt__pool_query_rep__init);
	uuid_t uuid;
	int rc = 0;

	if (rep == NULL)
		return -DER_NOMEM;
	if (pool == NULL)
		return -DER_NONEXIST;
	if (!ms_may_see_pool(mgmt, req, pool, &msg->pool_handle))
		return -DER_NO_HDL;
	uuid_copy(uuid, pool->uuid);
	if (pool->state == POOL_ST_READY &&
	    ((msg->mask & DPI_SPACE) != 0 ||
	     ((msg->mask & DPI_REBUILD_STATUS) != 0 && only_resyncs(pool)))) {
		rc = ms_pool_space(mgmt, req, uuid, rep);
		if ((msg->mask & DPI_SPACE) == 0)
			rep->scm = rep->nvme = NULL;
		pool = state_pool(mgmt->st, uuid);
		if (pool == NULL)
			return -DER_NONEXIST;
	}
	if (rc == 0)
		rc = query_ranks(mgmt, &req->arena, pool, rep);
	if (rc == 0)
		rc = ms_props_msg(&req->arena, pool, NULL, &rep->props, &rep->n_props);
	if (rc != 0)
		return rc;
	rep->info = ms_pool_info_msg(mgmt, &req->arena, pool);
	if (rep->info == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	if (msg->pool_handle.len == 0 || msg->redundancy) { /* programs have no place for them */
		rep->racks = racks_describe(mgmt, &req->arena, pool);
		rep->redundancy = pool_redundancy_describe(mgmt->st, &req->arena, pool, rep->racks,
							   MIN(msg->rd_fac, DAOS_RF_MAX));
	}
	if (msg->pool_handle.len == 0 && !state_renews(pool))
		rep->upgrade_moves_pct = state_renewal_pct(mgmt->st, pool);
	return query_rebuild(mgmt, &req->arena, pool, rep);
}

/* Who waits for a rank decides by this how long it is worth it. */
static int
silent_ranks(struct mgmt *mgmt, struct ms_req *req, const struct st_pool *pool,
	     Mgmt__PoolMapGetRep *rep)
{
	uint64_t now;

	ms_look_again(mgmt);
	now = xs_now_fresh_ns(mgmt->xs);
	rep->silent = arena_alloc(&req->arena, pool->rank_nr * sizeof(*rep->silent));
	if (rep->silent == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		const struct beat *b = ms_beat(mgmt, pool->ranks[i], false);
		Mgmt__SilentRank *m;

		if (b == NULL || b->heard_ns == 0 || now - b->heard_ns < MS_SILENT_MS * 1000000ull)
			continue;
		m = ms_new(req, Mgmt__SilentRank, mgmt__silent_rank__init);
		if (m == NULL)
			return -DER_NOMEM;
		m->rank = pool->ranks[i];
		m->silent_s = (uint32_t)((now - b->heard_ns) / 1000000000);
		rep->silent[rep->n_silent++] = m;
	}
	return 0;
}

int co_fn
svc_pool_map_get(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolMapGetReq *msg = req->msg;
	Mgmt__PoolMapGetRep *rep = ms_new(req, Mgmt__PoolMapGetRep, mgmt__pool_map_get_rep__init);
	const struct st_pool *pool;

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->pool.len != sizeof(uuid_t))
		return -DER_INVAL;
	pool = state_pool(mgmt->st, msg->pool.data);
	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if (!ms_may_see_pool(mgmt, req, pool, &msg->pool_handle))
		return -DER_NO_HDL;
	if (pool->map_version != msg->known_version) {
		rep->map = ms_pool_map_since(mgmt, &req->arena, pool, msg->known_version);
		if (rep->map == NULL)
			return -DER_NOMEM;
	}
	req->reply = &rep->base;
	return silent_ranks(mgmt, req, pool, rep);
}

/* --- handles --------------------------------------------------------------------------------- */

static int
connect_reply(struct mgmt *mgmt, struct ms_req *req, const uuid_t handle)
{
	const struct st_handle *h = state_handle(mgmt->st, handle);
	Mgmt__PoolConnectRep *rep = ms_new(req, Mgmt__PoolConnectRep, mgmt__pool_connect_rep__init);
	struct arena *a = &req->arena;

	if (rep == NULL)
		return -DER_NOMEM;
	if (h == NULL || h->cont != NULL)
		return -DER_NO_HDL;
	rep->map = ms_pool_map_msg(mgmt, a, h->pool);
	rep->info = ms_pool_info_msg(mgmt, a, h->pool);
	rep->time = ms_time_msg(mgmt, a);
	rep->rights = h->rights;
	req->reply = &rep->base;
	if (rep->map == NULL || rep->info == NULL)
		return -DER_NOMEM;
	return ms_props_msg(a, h->pool, NULL, &rep->props, &rep->n_props);
}

int co_fn
svc_pool_connect(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolConnectReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	uuid_t uuid;
	uint64_t rights;
	Ms__Cmd cmd;
	int rc;

	if (pool == NULL || pool->state == POOL_ST_DESTROYING)
		return -DER_NONEXIST;
	if (msg->handle.len != sizeof(uuid_t))
		return -DER_INVAL;
	ms_client_clock_heard(mgmt, msg->cred);
	rc = access_connect_rights(pool, access_who_of_cred(msg->cred), msg->flags, &rights);
	if (rc == 0)
		rc = ms_release_check_client(mgmt, pool, "a client", msg->cred->machine,
					     msg->release);
	if (rc == 0)
		rc = ms_release_check_client(mgmt, pool, "the agent", msg->cred->machine,
					     msg->cred->agent);
	if (rc != 0)
		return rc;
	uuid_copy(uuid, pool->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_CONNECT);
	ms_cmd_ident(&cmd, msg->id);
	cmd.pool = msg_uuid(uuid);
	pool_connect_args_set(&cmd, (struct pool_connect_args){.rights = rights});
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	cmd.key = req->key;
	cmd.revoke = (msg->flags & DAOS_PC_EX) != 0;
	cmd.features = release_features(msg->release) & release_features(msg->cred->agent);
	rc = ms_commit_for_node(mgmt, &cmd, &msg->node);
	if (rc == 0 && cmd.revoke)
		rc = ms_revoke(mgmt, uuid, NULL);
	return rc != 0 ? rc : connect_reply(mgmt, req, msg->handle.data);
}

int co_fn
svc_pool_disconnect(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolDisconnectReq *msg = req->msg;
	uint64_t evicted = 0;
	Ms__Cmd cmd;
	int rc;

	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_DISCONNECT);
	ms_cmd_ident(&cmd, msg->id);
	cmd.handle = msg->handle;
	rc = ms_commit_number(mgmt, &cmd, &evicted);
	if (rc != 0 || evicted == 0 || msg->pool.len != sizeof(uuid_t))
		return rc;
	return ms_revoke(mgmt, msg->pool.data, NULL);
}

int co_fn
svc_pool_evict(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__PoolEvictReq *msg = req->msg;
	const struct st_pool *pool = state_pool_by_name(mgmt->st, msg->pool);
	Mgmt__PoolEvictRep *rep = ms_new(req, Mgmt__PoolEvictRep, mgmt__pool_evict_rep__init);
	uuid_t uuid;
	Ms__Cmd cmd;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (pool == NULL)
		return -DER_NONEXIST;
	uuid_copy(uuid, pool->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_EVICT);
	ms_cmd_ident(&cmd, msg->id);
	cmd.pool = msg_uuid(uuid);
	cmd.req.data = (uint8_t *)req->body;
	cmd.req.len = req->body_len;
	req->reply = &rep->base;
	cmd.revoke = true; /* also without a handle: a closed one's capability lives on */
	rc = ms_commit_number(mgmt, &cmd, &rep->handle_nr);
	return rc != 0 ? rc : ms_revoke(mgmt, uuid, NULL);
}
