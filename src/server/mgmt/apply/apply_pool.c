/*
 * Commands that change pools: their creation and destruction, handles, properties. The rules of
 * apply.c hold.
 */
#define LOG_FACILITY "mgmt"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "proto/default_redundancy.h"
#include "server/mgmt/state/rights.h"
#include "proto/quota_defs.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/records/kept.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/pools/pool_size.h"
#include "server/mgmt/state/old_hooks.h"

static bool
same_command(const struct st_pool *pool, const Ms__Cmd *cmd)
{
	return cmd->client.len == sizeof(uuid_t) && cmd->seq == pool->create_seq && cmd->seq != 0 &&
	       memcmp(pool->create_client, cmd->client.data, sizeof(uuid_t)) == 0;
}

/* Sets the size of each target. */
static int
pool_fits(struct state *st, const Ms__Cmd *cmd, const Mgmt__PoolCreateReq *req, struct tiers *size)
{
	for (size_t i = 0; i < cmd->n_ranks; i++) {
		const struct st_rank *rank = state_member(st, cmd->ranks[i]);
		struct tiers used, room;

		if (rank == NULL)
			return -DER_NONEXIST;
		if (i == 0)
			*size = (struct tiers){howmany(req->scm_bytes, rank->target_nr),
					       howmany(req->nvme_bytes, rank->target_nr)};
		used = state_rank_used(st, rank, NULL);
		room = tiers_each(state_rank_room(st, rank, NULL), rank->target_nr);
		if (used.scm > rank->scm_total || size->scm > room.scm ||
		    used.nvme > rank->nvme_total || size->nvme > room.nvme)
			return -DER_NOSPACE;
	}
	return 0;
}

int
apply_pool_begin(struct ap *a)
{
	const Ms__Cmd *cmd = a->cmd;
	struct state *st = a->st;
	struct tiers size = {0};
	struct st_pool *pool;
	uint32_t nr = 0;
	uuid_t uuid;
	size_t i;
	int rc;

	REQ(Mgmt__PoolCreateReq, mgmt__pool_create_req);
	if (!uuid_of(&req->uuid, uuid) || cmd->n_ranks == 0)
		return -DER_INVAL;
	for (i = 0; i < st->pools.nr; i++) {
		pool = st->pools.v[i];
		if (same_command(pool, cmd)) {
			ap_reply_rep(a, 0, pool->uuid);
			return pool->state == POOL_ST_READY ? 0 : -DER_INPROGRESS;
		}
	}
	if (state_pool(st, uuid) != NULL)
		return -DER_EXIST;
	if (req->label[0] != '\0' && state_pool_by_label(st, req->label) != NULL)
		return -DER_EXIST;
	rc = pool_fits(st, cmd, req, &size);
	if (rc != 0)
		return rc;

	pool = must(state_pool_new(uuid));
	must0(u32s_copy(&pool->ranks, &pool->rank_nr, cmd->ranks, cmd->n_ranks));
	for (i = 0; i < pool->rank_nr; i++)
		nr += state_rank(st, pool->ranks[i])->target_nr;
	pool->targets = must(mem_calloc(nr, sizeof(*pool->targets)));
	for (i = 0; i < pool->rank_nr; i++) {
		uint32_t t;

		for (t = 0; t < state_rank(st, pool->ranks[i])->target_nr; t++) {
			pool->targets[pool->target_nr++] =
			    st_target_initial(pool->target_id_next++, pool->ranks[i], t);
		}
	}
	pool->state = POOL_ST_CREATING;
	pool->map_version = 1;
	pool->features = cmd->features;
	pool->rows_by_node = state_has_one_rank_per_node(st, pool);
	pool->size = size;
	must0(blob_set(&pool->props, cmd->blob.data, cmd->blob.len));
	if (cmd->client.len == sizeof(uuid_t)) {
		memcpy(pool->create_client, cmd->client.data, sizeof(uuid_t));
		pool->create_seq = cmd->seq;
	}
	must0(state_pool_link(st, pool));
	state_pool_set_label(st, pool, req->label);
	ap_reply_rep(a, 0, pool->uuid);
	return 0;
}

int
apply_pool_ready(struct ap *a)
{
	struct st_pool *pool = pool_of(a);

	if (pool == NULL)
		return -DER_NONEXIST;
	if (pool->state == POOL_ST_CREATING) {
		pool->state = POOL_ST_READY;
		pool->changed_at = ++a->st->sys_version;
	}
	ap_reply_rep(a, 0, pool->uuid);
	return pool->state == POOL_ST_READY ? 0 : -DER_CANCELED;
}

static void
tombs_of_pool_free(struct state *st, const uuid_t uuid)
{
	list_for_each_entry_safe (tomb, struct st_tomb, link, &st->tombs)
		if (uuid_compare(tomb->pool, uuid) == 0)
			state_tomb_free(st, tomb);
}

/* From here on nobody can open it; the ranks in pending still have to give its space back. */
static void
pool_die(struct state *st, struct st_pool *pool)
{
	pool->state = POOL_ST_DESTROYING;
	while (pool->conts.nr > 0)
		state_cont_free(st, pool->conts.v[pool->conts.nr - 1]);
	state_handles_free(st, &pool->handles);
	tombs_of_pool_free(st, pool->uuid);
	state_pool_set_label(st, pool, ""); /* keeps the text for listings */
	must0(u32s_copy(&pool->pending, &pool->pending_nr, pool->ranks, pool->rank_nr));
	state_drop_removed(st, pool->pending, &pool->pending_nr);
	pool->changed_at = ++st->sys_version;
	pool->revoked_at = pool->changed_at;
}

int
apply_pool_failed(struct ap *a)
{
	struct st_pool *pool = pool_of(a);

	if (pool != NULL && pool->state == POOL_ST_CREATING)
		pool_die(a->st, pool);
	return a->cmd->rc; /* what the creator hears */
}

int
apply_pool_destroy(struct ap *a)
{
	struct st_pool *pool = pool_of(a);

	if (pool == NULL || pool->state == POOL_ST_DESTROYING)
		return -DER_NONEXIST;
	REQ(Mgmt__PoolDestroyReq, mgmt__pool_destroy_req);
	if (pool->state == POOL_ST_CREATING)
		return -DER_BUSY;
	if (state_pool_is_protected(pool))
		return -DER_NO_PERM;
	if ((pool->handle_nr > 0 && !req->force) || (pool->conts.nr > 0 && !req->recursive))
		return -DER_BUSY;
	pool_die(a->st, pool);
	return 0;
}

int
apply_pool_reaped(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	size_t i;

	if (pool == NULL || pool->state != POOL_ST_DESTROYING)
		return 0;
	for (i = 0; i < a->cmd->n_ranks; i++)
		u32s_remove(pool->pending, &pool->pending_nr, a->cmd->ranks[i]);
	if (pool->pending_nr == 0)
		state_pool_free(a->st, pool);
	return 0;
}

int
apply_pool_resize(struct ap *a)
{
	REQ(Mgmt__PoolResizeReq, mgmt__pool_resize_req);
	struct state *st = a->st;
	struct st_pool *pool = pool_of(a);
	struct tiers size = {req->scm_bytes, req->nvme_bytes};

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	size = tiers_each(size, state_pool_first_rank_target_nr(pool));
	if (size.scm < pool->size.scm || size.nvme < pool->size.nvme)
		return -DER_BUSY; /* another request has come between */
	if (state_pool_outgrows(st, pool, size) != NULL)
		return -DER_NOSPACE;
	pool->size = size;
	pool->changed_at = ++st->sys_version;
	return 0;
}

static void
ap_handle_take_cred(struct st_handle *h, const Mgmt__Credential *cred)
{
	size_t i;

	if (cred == NULL)
		return;
	replace_str(&h->user, cred->user);
	replace_str(&h->group, cred->group);
	replace_str(&h->machine, cred->machine);
	if (cred->n_groups == 0)
		return;
	h->groups = must(mem_calloc(cred->n_groups, sizeof(*h->groups)));
	for (i = 0; i < cred->n_groups; i++)
		replace_str(&h->groups[h->group_nr++], cred->groups[i]);
}

/* Another release has taken the handle over, as after `dfuse --replace`.  */
static void
handle_features_set(struct st_handle *h, uint64_t features)
{
	h->features = features;
	list_for_each_entry (handle, struct st_handle, child_link, &h->children)
		handle->features = features;
}

int
apply_pool_connect(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	struct st_handle *h;
	uuid_t uuid;

	if (pool == NULL || pool->state == POOL_ST_DESTROYING)
		return -DER_NONEXIST;
	if (pool->state == POOL_ST_CREATING)
		return -DER_BUSY;
	REQ(Mgmt__PoolConnectReq, mgmt__pool_connect_req);
	if (!uuid_of(&req->handle, uuid) || uuid_is_null(uuid))
		return -DER_INVAL;
	h = state_handle_or_session(a->st, uuid);
	if (h != NULL && (h->pool != pool || h->cont != NULL))
		return -DER_EXIST;
	if (h != NULL) {
		if (!req->resume && req->cred != NULL && h->user != NULL &&
		    strcmp(h->user, req->cred->user) == 0)
			handle_features_set(h, a->cmd->features);
		return 0;
	}
	if (req->resume && (req->cred == NULL ||
			    ap_handle_may_resume(a->st, uuid, pool, NULL, req->cred->user) != 0))
		return -DER_NO_HDL;
	if ((req->flags & DAOS_PC_EX) != 0 && pool->handle_nr > 0)
		return -DER_BUSY;
	list_for_each_entry (handle, struct st_handle, link, &pool->handles)
		if ((handle->flags & DAOS_PC_EX) != 0)
			return -DER_BUSY;
	if (a->cmd->revoke)
		pool->revoked_at = ++a->st->sys_version;
	h = must(state_handle_new(uuid));
	if (req->resume)
		ap_handle_resumed(a->st, h);
	h->pool = pool;
	h->flags = req->flags;
	h->rights = pool_connect_args_get(a->cmd).rights;
	h->opened_ms = a->cmd->now_ms;
	h->features = a->cmd->features;
	ap_handle_take_cred(h, req->cred);
	if (req->job[0] != '\0')
		h->job = must(mem_strndup(req->job, HANDLE_JOB_MAX));
	state_handle_link(a->st, h);
	ap_handle_lease(a, h);
	/* The ACL may have changed since the leader has checked it. */
	return ap_handle_recheck(a->st, h) ? 0 : -DER_NO_PERM;
}

int
apply_pool_disconnect(struct ap *a)
{
	struct st_handle *h;
	uuid_t uuid;

	if (!uuid_of(&a->cmd->handle, uuid))
		return -DER_INVAL;
	h = state_handle(a->st, uuid);
	if (h == NULL)
		return 0; /* gone already */
	if (h->cont != NULL)
		return -DER_NO_HDL;
	if (!list_empty(&h->children)) { /* opened through copies of the handle */
		h->pool->revoked_at = ++a->st->sys_version;
		ap_reply_rep(a, 1, NULL);
	}
	ap_handle_evict(a->st, h);
	return 0;
}

void
ap_handle_evict(struct state *st, struct st_handle *h)
{
	while (!list_empty(&h->children))
		state_handle_free(st, list_first(&h->children, struct st_handle, child_link));
	state_handle_free(st, h);
}

bool
ap_handle_recheck(struct state *st, struct st_handle *h)
{
	if (old_system_rule(st, OLD_RELEASE_9) || access_handle_recheck(h))
		return true;
	ap_handle_evict(st, h);
	return false;
}

void
ap_handles_recheck(struct state *st, struct list *handles, const ProtobufCBinaryData *except)
{
	list_for_each_entry_safe (h, struct st_handle, link, handles)
		if (except->len != sizeof(uuid_t) || uuid_compare(except->data, h->uuid) != 0)
			ap_handle_recheck(st, h);
}

static bool
evict_matches(const struct st_handle *h, const Mgmt__PoolEvictReq *req)
{
	size_t i;

	if (req->machine != NULL && req->machine[0] != '\0')
		return h->machine != NULL && strcmp(h->machine, req->machine) == 0;
	if (req->n_handles == 0)
		return true;
	for (i = 0; i < req->n_handles; i++)
		if (req->handles[i].len == sizeof(uuid_t) &&
		    memcmp(req->handles[i].data, h->uuid, sizeof(uuid_t)) == 0)
			return true;
	return false;
}

int
apply_pool_evict(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	uint64_t nr = 0;

	if (pool == NULL || pool->state == POOL_ST_DESTROYING)
		return -DER_NONEXIST;
	REQ(Mgmt__PoolEvictReq, mgmt__pool_evict_req);
	list_for_each_entry_safe (h, struct st_handle, link, &pool->handles) {
		if (evict_matches(h, req)) {
			ap_handle_evict(a->st, h);
			nr++;
		}
	}
	ap_lapsed_evict_pool(a->st, pool, req);
	if (a->cmd->revoke)
		pool->revoked_at = ++a->st->sys_version;
	ap_reply_rep(a, nr, NULL);
	return 0;
}

int
apply_pool_prop_set(struct ap *a)
{
	REQ(Mgmt__PropSetReq, mgmt__prop_set_req);
	struct st_pool *pool = pool_of(a);
	const Mgmt__Prop *label = prop_find(req->props, req->n_props, DAOS_PROP_PO_LABEL);
	int rc;

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	if (label != NULL) {
		const struct st_pool *other = state_pool_by_label(a->st, label->str);

		if (other != NULL && other != pool)
			return -DER_EXIST;
	}
	rc = ap_props_set(&pool->props, req);
	if (rc == 0 && prop_find(req->props, req->n_props, DAOS_PROP_PO_REDUN_FAC) != NULL &&
	    prop_num(&pool->props, PROP_PO_DEFAULT_RD_FAC, 0) != 0)
		must0(prop_set_num(&pool->props, PROP_PO_DEFAULT_RD_FAC, 0));
	if (rc == 0 && prop_find(req->props, req->n_props, DAOS_PROP_PO_REDUN_FAC) != NULL &&
	    !old_system_rule(a->st, OLD_RELEASE_9))
		must0(prop_set_num(&pool->props, PROP_PO_RD_FAC_CHOSEN, 1));
	if (rc == 0 && label != NULL)
		state_pool_set_label(a->st, pool, label->str);
	if (rc == 0 && a->cmd->revoke) {
		ap_handles_recheck(a->st, &pool->handles, &req->pool_handle);
		pool->revoked_at = ++a->st->sys_version;
	}
	/* what engines need to know goes to them like a new map */
	if (rc == 0 && (prop_for_engines(req->props, req->n_props) ||
			prop_find(req->props, req->n_props, DAOS_PROP_PO_SPACE_RB) != NULL))
		pool->changed_at = ++a->st->sys_version;
	return rc;
}
