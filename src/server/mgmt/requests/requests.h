/*
 * The handlers of the management service's requests, and their helpers. Each svc_*() function
 * serves one OPC_MS_* request on the leader (README.md).
 */
#ifndef MGMT_REQUESTS_H
#define MGMT_REQUESTS_H

#include "server/mgmt/clients/clients.h"

/* --- admit.c ---------------------------------------------------------------------------------- */
/* Check that the sender may make this request at all. -DER_NO_PERM, -DER_NO_HDL. */
int ms_admit(struct mgmt *mgmt, struct ms_req *req, const struct rpc_in *in);

/* --- svc_upgrade.c ---------------------------------------------------------------------------- */
/* Record the release and the features that a rank has stated. */
void ms_release_heard(struct beat *b, const Mgmt__Release *release);
/* Check that a joining engine has all enabled features. If not, log a line and return
 * -DER_NOTSUPPORTED. */
int ms_release_check_engine(const struct mgmt *mgmt, const Mgmt__JoinReq *msg);
/* The same for a client or its agent. The caller must propose its command without yielding. */
int ms_release_check_client(const struct mgmt *mgmt, const struct st_pool *pool,
			    const char *program, const char *machine, const Mgmt__Release *release);
int co_fn svc_upgrade(struct mgmt *mgmt, struct ms_req *req);

/* --- encryption.c ----------------------------------------------------------------------------- */
void ms_encryption_heard(struct beat *b, const Mgmt__Encryption *msg);
Mgmt__Encryption *ms_encryption_msg(const struct beat *b, struct arena *a); /* NULL: not known */
/* Check that a rank with new storage may join. -DER_NO_CERT: it may not without an encryption
 * key. */
int ms_encryption_check_newcomer(struct mgmt *mgmt, const Mgmt__JoinReq *msg);
/* Check that a container may demand encryption. -DER_NOTSUPPORTED: some rank is not known to
 * encrypt. */
int ms_encryption_check_ranks(struct mgmt *mgmt);

/* --- readdress.c ------------------------------------------------------------------------------ */
/* Make the body of a join request as it is to be committed. `rank` is the one that joins, or NULL
 * for a new one. */
int ms_join_body(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank,
		 ProtobufCBinaryData *ret_body);
/* Tell whether this rank has ports that the pool maps still give to another rank, whose requests it
 * would get. */
bool ms_address_taken(const struct mgmt *mgmt, const struct st_rank *rank);

/* --- messages made from the state ------------------------------------------------------------- */
/* Describe how target_nr targets are divided among rank_nr ranks of the pool. *ret_counts is NULL
 * if all ranks have the same number. */
int ms_target_counts(struct arena *a, const struct st_pool *pool, uint32_t rank_nr,
		     uint32_t target_nr, Mgmt__TargetCounts **ret_counts);

/* Fill in scm and nvme from the targets that have shards and answer. */
int co_fn ms_pool_space(struct mgmt *mgmt, struct ms_req *req, const uuid_t uuid,
			Mgmt__PoolQueryRep *rep);

/* List all properties of a pool, or of a container if cont is not NULL. That includes the computed
 * ones, which are not stored. */
int ms_props_msg(struct arena *a, const struct st_pool *pool, const struct st_cont *cont,
		 Mgmt__Prop ***ret_props, size_t *ret_nr);
/* Remove those properties of a container that a user with these rights may not see. */
void ms_props_hide(uint64_t rights, Mgmt__Prop **props, size_t *nr);
/* Answer with the attributes that the request (an AttrReq) names, or with all names. */
int svc_attrs_reply(struct ms_req *req, const struct blob *list, bool names_only);

int co_fn svc_absence_confirm(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_wide(struct mgmt *mgmt, struct ms_req *req);  /* racks.c */
int co_fn svc_target_out(struct mgmt *mgmt, struct ms_req *req); /* svc_device.c */
bool ms_device_failed(struct mgmt *mgmt, uint32_t rank);
int co_fn svc_node_renew(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_node_hold(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_join(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_heartbeat(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_system_query(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_system_exclude(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_system_stop(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_attach_info(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_system_set_attr(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_system_get_attr(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_rank_space(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_create(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_destroy(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_list(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_connect(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_disconnect(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_query(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_map_get(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_evict(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_targets(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_pool_resize(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_system_remove(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_create(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_destroy(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_open(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_close(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_query(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_list(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_alloc_oids(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_renew(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_snap_create(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_snap_list(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_snap_destroy(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_cont_conf(struct mgmt *mgmt, struct ms_req *req);
/* Properties and attributes: of a pool, or of a container when the request names one. */
int co_fn svc_get_prop(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_set_prop(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_attr_set(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_attr_get(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_attr_list(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_attr_del(struct mgmt *mgmt, struct ms_req *req);
/* Serve OPC_MS_LOSS_RESET. */
int co_fn svc_loss_reset(struct mgmt *mgmt, struct ms_req *req);
/* Serve OPC_MS_LOSS_PARTED. */
int co_fn svc_loss_parted(struct mgmt *mgmt, struct ms_req *req);

/* --- svc_cont.c ------------------------------------------------------------------------------- */
/* Tell whether a pool handle is read-only although its user could have opened it for writing. */
bool ms_read_only_by_choice(const struct st_handle *pool_handle);
/* Commits a command that answers with the uuid of a container. */
[[nodiscard]] int co_fn ms_commit_for_cont(struct mgmt *mgmt, const Ms__Cmd *cmd, uuid_t ret_cont);

#endif
