/*
 * What a target does for the directories of libdfs (README.md). A growing directory widens: it
 * spreads over more redundancy groups, and its layout gets a new generation number. Each group has
 * a header object, which stores that generation and the directory's time, that is, the time of the
 * last change of its names.
 *
 * Each request begins with a struct obj_head. A request about a directory includes a struct
 * dir_view there, with the generation that the client assumes. Unless a comment says otherwise,
 * these functions do nothing for other requests.
 */
#ifndef SERVER_OBJ_DIRECTORY_H
#define SERVER_OBJ_DIRECTORY_H

#include "base/hash.h"
#include "server/object/obj_internal.h"

/* Return the key under which struct obj_dirs keeps a directory. The id of the directory and that of
 * its header give the same key, which is never 0. */
static inline uint64_t
obj_dir_key(const struct cont_shard *cont, daos_obj_id_t oid)
{
	return hash_combine(cont->node.hash, hash_combine(oid.lo, dir_of_header(oid).hi)) |
	       1ull << 63;
}

static inline uint32_t
obj_dir_group(daos_obj_id_t oid, uint32_t shard)
{
	uint32_t replica_nr = usage_replica_nr(oid);

	return replica_nr != 0 ? shard / replica_nr : 0;
}

/* --- layout.c --- */

/* Check the directory's layout after a read. -DER_MISMATCH: the request assumes another one. */
int co_fn obj_dir_read_check(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			     const struct obj_head *head);
/* Do the same check after a fetch that has found no entry, or has read at a given epoch. If it has
 * found no entry, also add the enum dir_advice to the reply. */
int co_fn obj_dir_fetched(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			  const struct obj_rw *m, struct obj_rw_rep *rep);
/* Record a read timestamp, so that the layout cannot change at or below the epoch. */
int co_fn obj_dir_fence(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
			uint64_t epoch);
/* Call obj_dir_fence(), and then check the layout. -DER_MISMATCH: the request assumes another
 * one. */
int co_fn obj_dir_change_check(struct obj_svc *svc, struct cont_shard *cont,
			       const struct obj_head *head, uint64_t epoch);
/* Do the same for an update outside transactions, if it inserts a name. Another layout gives
 * -DER_NONEXIST here. */
int co_fn obj_dir_insert_check(struct obj_svc *svc, struct cont_shard *cont,
			       const struct obj_head *head, uint64_t epoch);
/* Return -DER_MISMATCH if the request's directory has widened. If a widening is prepared but not
 * yet decided, wait for its outcome. */
int co_fn obj_dir_is_narrow(struct obj_svc *svc, struct cont_shard *cont,
			    const struct obj_head *head);
/* Recall the delegations of a directory if the update changes its layout. Call it for any
 * update. */
int co_fn obj_dir_layout_admit(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			       const struct obj_head *request, const struct obj_rw *m);

/* For a request that is part of a widening: pause all other changes of the directory. -DER_BUSY:
 * another widening has paused them. */
int obj_dir_pause(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head);
/* Admit a change of a directory. -DER_AGAIN: changes are paused while it widens. */
int co_fn obj_dir_admit(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head);
/* Has a client tried lately to widen the directory? */
bool obj_dir_was_paused(struct obj_svc *svc, uint64_t key);

/* --- size.c --- */

/* Return the enum dir_advice for the reply to an update, or to a fetch that has found nothing. */
uint8_t co_fn obj_dir_advice(struct obj_svc *svc, struct cont_shard *cont, const struct obj_rw *m,
			     bool update);

/* --- time.c --- */

/* The arguments of the VOS update that stores the time. They must live until that update ends. */
struct dir_time {
	struct dir_key key;
	daos_key_t dkey;
	daos_iod_t iod;
	struct vos_io io;
};

/* Tell whether the change must also store note->time_ns, which the client has chosen, as the
 * directory's time. */
bool obj_dir_stores_time(const struct obj_head *change, const struct deleg_note *note);
/* Make the operation that stores a directory's time in the header that belongs to this shard. */
int co_fn obj_dir_time_op(struct vos_cont *vos, const struct vos_oid *dir, uint64_t ns,
			  struct dir_time *t, struct vos_op *ret_op);
/* Prepare an operation on any object, directory or not, with dtx_keep(). If the request has a
 * directory's time to store, prepare that in the same transaction. */
int co_fn obj_keep(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
		   uint32_t map_ver, uint32_t parts, struct vos_op *op, uint64_t *ret_clock);
/* Apply an operation with vos_apply(), together with the directory's time. It frees op.up in any
 * case. */
int co_fn obj_dir_apply(struct vos_cont *vos, const struct obj_head *head, uint64_t epoch,
			struct vos_op op, const struct vos_order *order);

/* --- precedence.c --- */

/* Reserve the dkey for the reading transaction, if its head has waits_since_ns. Younger
 * transactions and single updates then cannot change it (README.md, "Precedence"). */
void obj_precedence_reserve(struct obj_svc *svc, const struct cont_shard *cont,
			    const struct obj_head *head, const daos_key_t *dkey);
/* Check that a request may change the dkey, which may be NULL. -DER_AGAIN: it is reserved. */
int obj_precedence_admit(struct obj_svc *svc, const struct cont_shard *cont,
			 const struct obj_head *request, daos_obj_id_t oid, const daos_key_t *dkey);

/* --- conditions.c --- */

/* Check the conditions of one change of a transaction, on a member that is about to prepare it.
 * dkey may be NULL. -DER_MISMATCH: they do not hold. */
int co_fn obj_dir_conditions(struct obj_svc *svc, struct cont_shard *cont,
			     const struct obj_head *tx, const struct obj_head *change,
			     uint32_t shard, const daos_key_t *dkey);

#endif
