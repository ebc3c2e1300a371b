/* The commands of the state machine, one function each, and what they share. */
#ifndef SERVER_MGMT_APPLY_H
#define SERVER_MGMT_APPLY_H

#include "base/cleanup.h"
#include "server/mgmt/apply/args.h"
#include "server/mgmt/state/must.h"
#include "server/mgmt/state/state.h"

/* A command being applied. */
struct ap {
	struct state *st;
	const Ms__Cmd *cmd;
	uint8_t *reply; /* packed, malloced */
	size_t reply_len;
};

static inline struct st_pool *
pool_of(struct ap *a)
{
	uuid_t uuid;

	return uuid_of(&a->cmd->pool, uuid) ? state_pool(a->st, uuid) : NULL;
}

static inline struct st_cont *
any_cont_of(struct ap *a)
{
	struct st_pool *pool = pool_of(a);
	uuid_t uuid;

	return pool != NULL && uuid_of(&a->cmd->cont, uuid) ? state_cont(pool, uuid) : NULL;
}

/* Returns NULL also for a container that was destroyed after the command was proposed. */
static inline struct st_cont *
cont_of(struct ap *a)
{
	struct st_cont *cont = any_cont_of(a);

	return cont != NULL && !st_cont_is_destroyed(cont) ? cont : NULL;
}

static inline void
request_freep(void *req)
{
	protobuf_c_message_free_unpacked(*(ProtobufCMessage **)req, NULL);
}

/* Unpack the command's request as `req`, which lives to the end of the block. A leader has packed
 * it, so not understanding it is a fault of ours. */
#define REQ(type, name)                                                                            \
	CLEANUP(request_freep)                                                                     \
	type *req = (type *)protobuf_c_message_unpack(&name##__descriptor, NULL, a->cmd->req.len,  \
						      a->cmd->req.data);                           \
	if (req == NULL)                                                                           \
	return -DER_PROTO

/* --- apply.c --- */

void ap_reply_msg(struct ap *a, const ProtobufCMessage *msg);
void ap_reply_rep(struct ap *a, uint64_t number, const uint8_t *uuid);
/* Of a pool or a container; changes of an access control list are applied to the present one. */
int ap_props_set(struct blob *props, const Mgmt__PropSetReq *req);

/* --- apply_sys.c --- */

int apply_init(struct ap *a);
int apply_join(struct ap *a);
int ap_join_check(const struct state *st, const Mgmt__JoinReq *req, const struct st_rank *known);
int apply_rank_state(struct ap *a);
int apply_rank_down(struct ap *a);
int apply_rank_remove(struct ap *a);
int apply_caught_up(struct ap *a);
int apply_absence_confirm(struct ap *a);
int apply_cont_wide(struct ap *a);
int apply_cont_rollback(struct ap *a);
/* Set rd_fac to 0. -DER_ALREADY; -DER_BUSY: an exclusion is pending. */
int ap_rd_fac_drop(struct ap *a, struct st_cont *cont);
int apply_cont_weaken(struct ap *a);
int apply_cont_restore(struct ap *a);
int apply_cont_rd_fac_fix(struct ap *a);
int apply_target_anew(struct ap *a);
int apply_replica_add(struct ap *a);
int apply_replica_del(struct ap *a);
int apply_sys_changed(struct ap *a);

/* --- apply_upgrade.c --- */

int apply_sys_upgrade(struct ap *a);
int apply_pool_upgrade(struct ap *a);
void ap_pool_enable(struct state *st, struct st_pool *pool, uint64_t features);

/* --- apply_marks.c --- */

void apply_note_change(struct ap *a); /* after each command that has succeeded */
int apply_storage_marks(struct ap *a);
int apply_storage_outdated(struct ap *a);
int apply_storage_accept(struct ap *a);

/* --- apply_quota.c --- */

int apply_quota_set(struct ap *a);

/* --- apply_attr.c --- */

int apply_sys_attr_set(struct ap *a);
int apply_pool_attr_set(struct ap *a);
int apply_pool_attr_del(struct ap *a);
int apply_cont_attr_set(struct ap *a);
int apply_cont_attr_del(struct ap *a);

/* --- apply_pool.c --- */

int apply_pool_begin(struct ap *a);
int apply_pool_ready(struct ap *a);
int apply_pool_failed(struct ap *a);
int apply_pool_destroy(struct ap *a);
int apply_pool_reaped(struct ap *a);
int apply_pool_resize(struct ap *a);
int apply_pool_connect(struct ap *a);
int apply_pool_disconnect(struct ap *a);
int apply_pool_evict(struct ap *a);
int apply_pool_prop_set(struct ap *a);
/* Close a handle against its owner's will; a pool handle with the container handles it opened. */
void ap_handle_evict(struct state *st, struct st_handle *h);
/* Apply the present ACL to a handle. Returns false if that has closed it. */
bool ap_handle_recheck(struct state *st, struct st_handle *h);
/* The same for a list, except the handle that has made the change and may have work left. */
void ap_handles_recheck(struct state *st, struct list *handles, const ProtobufCBinaryData *except);

/* --- apply_node.c --- */

/* A new handle is held by the node that the command names, if it names one. */
void ap_handle_lease(struct ap *a, struct st_handle *h);
/* Close a handle so that its user can open it again, as after the end of a lease. */
void ap_handle_lapse(struct state *st, struct st_handle *h);
int apply_node_hold(struct ap *a);
int apply_node_expire(struct ap *a);
int apply_orphans_close(struct ap *a);
/* May this user open the handle again? -DER_NO_HDL unless it was closed by the expiry of a lease.
 * cont is NULL for a pool handle. */
int ap_handle_may_resume(const struct state *st, const uuid_t uuid, const struct st_pool *pool,
			 const struct st_cont *cont, const char *user);
void ap_handle_resumed(struct state *st, struct st_handle *h);
/* An eviction also ends the handles that could have been opened again. user NULL: of all users. */
void ap_lapsed_evict_pool(struct state *st, const struct st_pool *pool,
			  const Mgmt__PoolEvictReq *req);
void ap_lapsed_evict_cont(struct state *st, const struct st_cont *cont, const char *user);

/* --- apply_session.c --- */

/* handle: that of the container. */
int apply_session_open(struct ap *a);
int apply_session_idle(struct ap *a);
/* handle: the uuid of the session. */
int apply_session_fence(struct ap *a);
int apply_fence_confirmed(struct ap *a);
int apply_sessions_end(struct ap *a);
/* Also forgets the handles that lapsed before lapsed_before_ms. */
int apply_ended_forget(struct ap *a);

/* --- apply_rebuild.c --- */

/* Return a copy of the pool with the goals of a drain or an extension, for state_pool_map_fini().
 * It shares the containers and the properties, so those are valid only until the next yield. */
struct st_pool ap_pool_suppose(const struct state *st, const struct st_pool *pool,
			       const struct target_set *set, bool drain);
int apply_pool_targets(struct ap *a);
/* Take back what growth has added to the default rd_fac, after ranks were removed or released. */
void ap_default_rd_fac_lower(const struct state *st, struct st_pool *pool);
int ap_pool_targets(struct ap *a, struct st_pool *pool, const Mgmt__PoolTargetsReq *req);
int apply_targets_leave(struct ap *a);
int apply_move_step(struct ap *a);
int apply_target_failed(struct ap *a);

/* --- apply_device.c --- */

/* Both answer with the version of the pool's map. */
int apply_target_out(struct ap *a);
int apply_target_back(struct ap *a);

/* --- apply_cont.c --- */

int apply_cont_create(struct ap *a);
int apply_cont_destroy(struct ap *a);
/* Both act on a destroyed container. name: a new label, or "". */
int apply_cont_undelete(struct ap *a);
int apply_cont_purge(struct ap *a);
int apply_cont_reaped(struct ap *a);
/* Graves that no rank needs and whose capabilities have expired. */
int apply_cont_forget(struct ap *a);
int apply_cont_open(struct ap *a);
int apply_cont_close(struct ap *a);
int apply_cont_prop_set(struct ap *a);
int apply_cont_alloc_oids(struct ap *a);
int apply_cont_snap_create(struct ap *a);
int apply_cont_snap_scheduled(struct ap *a);
int apply_cont_snap_destroy(struct ap *a);

/* --- apply_keys.c --- */

/* Both do nothing for the serial 0. The node may be NULL. */
void ap_handle_key_add(struct st_handle *h, uint32_t serial);
void ap_node_key_set(const struct st_node *node, uint32_t serial);
int apply_key_used(struct ap *a);
int apply_keys_set(struct ap *a);
int apply_sys_key_changed(struct ap *a);

/* --- apply_loss.c --- */

struct arena;
/* Unpack the container's losses, and give each a reset epoch for every scope. NULL: no memory. */
Mgmt__Losses *losses_unpack(struct arena *a, const struct st_cont *cont);
/* Tell whether the loss has groups of this scope that are yet to be reset. Only the losses of a
 * POSIX container can be reset, and only those have an oid_from. Groups that were merely rolled
 * back need no reset. */
bool loss_awaits_reset(const Mgmt__Loss *loss, uint32_t scope);
/* Has the container lost groups that the checker has yet to reset? */
bool cont_awaits_reset(const struct st_cont *cont);
/* Record a reset in the container's losses. */
int apply_loss_reset(struct ap *a);
/* Add the hashes in cmd->marks to Loss.program_objects. */
int apply_loss_programs(struct ap *a);
/* Add the hashes in cmd->marks to Loss.parted_groups. */
int apply_loss_parted(struct ap *a);

#endif
