/*
 * What the other handlers of the object service call for wide arrays. README.md explains the terms:
 *
 * - An array's summary lists the groups that it has used. A writer needs its generation, the proof,
 *   to write outside the first (home) group.
 * - A mark is the stored record of an unfinished truncation.
 * - A span is the range of cells that a write or truncation in progress covers.
 * - A named update belongs to a write that dfuse can abandon if its process dies.
 */
#ifndef SERVER_WIDE_INTERNAL_H
#define SERVER_WIDE_INTERNAL_H

#include "base/invariant.h"
#include "proto/object/wide_proto.h"
#include "server/object/obj_internal.h"

struct named_update;

/* Read the summary of the array that the head names, at the head's epoch, as this member has it. */
int co_fn obj_summary_read(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			   const struct obj_head *head, struct summary *ret_summary);
/* Read a summary on its leader, after the changes that are under way have been decided. The head
 * names the summary's object. */
int co_fn obj_summary_read_decided(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
				   const struct obj_head *head, struct summary *ret_summary);

/* Serve SUMMARY_TRUNCATE and SUMMARY_FINISH. */
int co_fn obj_mark_truncate(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			    const struct summary_req *m);
int co_fn obj_mark_finish(struct obj_svc *svc, struct cont_shard *cont,
			  const struct obj_head *array);
/* Wait until the array of a request has no mark. -DER_NOSPACE: its truncation cannot end. */
int co_fn obj_mark_admit_update(struct obj_svc *svc, const struct rpc_in *in,
				struct cont_shard *cont, const struct obj_rw *m);
int co_fn obj_mark_admit_proof(struct obj_svc *svc, struct cont_shard *cont,
			       const struct obj_head *array);
/* Wait likewise before a size query. If the truncation cannot end, this succeeds and puts the
 * truncated array's end into *ret_end. */
int co_fn obj_mark_admit_query(struct obj_svc *svc, struct cont_shard *cont,
			       const struct obj_query *m, struct obj_query_rep *ret_end);
/* Tell whether this target is about to store the array's mark, or is carrying out its
 * truncation. */
bool obj_mark_is_near(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t array);
/* Refuse the query that begins a truncation if this target may lack the space to end it. */
int obj_mark_room_check(const struct cont_shard *cont, const struct obj_query *m);

/* Check that an update's conditions in OBJ_COND_END_MASK hold at this epoch, and make sure that
 * they stay true. The leader calls this while no other change of the dkey is under way.
 * -DER_NONEXIST: they do not hold. */
int co_fn obj_end_holds(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			const struct obj_rw *m, uint64_t epoch);
/* Return where the array of an update ends at an epoch. UINT64_MAX: that is not known. */
uint64_t co_fn obj_end_at(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			  const struct obj_rw *m, uint64_t epoch);
/* Evaluate and clear an update's condition OBJ_COND_INSIDE, given the end of its chunk. Returns 1
 * if the update is to be stored, and otherwise the result of the request. */
int co_fn obj_inside_check(struct obj_svc *svc, struct cont_shard *cont, struct obj_rw *m,
			   uint64_t end, uint64_t *ret_epoch);

/* Record that an update with OBJ_RW_NAMED is under way. *ret_update may become NULL. Returns
 * -DER_NONEXIST if it was abandoned. */
int obj_named_begin(struct obj_svc *svc, const struct rpc_in *in, const struct obj_rw *m,
		    struct named_update **ret_update);
/* Record the result of a named update. epoch is 0 if it has failed. */
void obj_named_end(struct named_update *update, uint64_t epoch, uint64_t former_end);
/* Record that a window (../window/README.md) is about to prepare a named update. Returns false if
 * the update was abandoned. */
bool obj_named_prepare(struct obj_svc *svc, const struct obj_rw *m, const struct obj_head *window);
/* Does the update write extents of one array? */
bool obj_is_chunk_update(const struct obj_rw *m);
/* Record that an update with OBJ_COND_UNCHANGED has found no space. None of its chunk's present
 * cells may be taken back afterwards, because the client may rely on them. */
void obj_chunk_keep(struct obj_svc *svc, const struct obj_rw *m);
/* Tell whether the update would take back cells of a chunk that obj_chunk_keep() has recorded. */
bool obj_chunk_is_kept(const struct obj_svc *svc, const struct obj_rw *m);
/* Serve OBJ_RW_ABANDON. */
int co_fn obj_named_abandon(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			    const struct obj_rw *m, uint64_t *ret_epoch, uint64_t *ret_former_end);

/* Record the span of an update, or that it has none. Call before it is stored. */
int obj_span_update(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_rw *m);
/* Add the wanted span to the reply of a query. */
void obj_span_query(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_query *m,
		    struct obj_query_rep *rep);
/* Record the span of a query with the flag `punches`, which announces a punch or truncation. Call
 * this before the query reads. */
int obj_span_punch(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_query *m);
/* Record only the beginning or the end of the truncation that such a query names. */
int obj_span_truncation(struct obj_svc *svc, const struct cont_shard *cont,
			const struct obj_query *m);
/* Pass such a query on to the members that may lead updates (obj_fence.c). */
int co_fn obj_fence_punching(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			     const struct obj_query *m);
/* Return the epoch with which the last truncation of the shard has ended, or 0. UINT64_MAX: one is
 * in progress. */
uint64_t obj_span_truncated(struct obj_svc *svc, const struct cont_shard *cont,
			    const struct obj_head *head);
/* Tell whether an update must be refused because a truncation may have ended after its
 * uncut_since. */
bool obj_span_is_cut(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_rw *m);

/* Take, renew or release an append lock. -DER_BUSY: ask again. */
int co_fn obj_append_lock_serve(struct obj_svc *svc, const struct cont_shard *cont,
				const struct append_lock_req *m);

/* Run obj_span_punch() on all members that have to know of the truncation. */
int co_fn obj_truncation_note(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			      const struct obj_query *m);
/* Tell whether this punch may be a whole truncation, which no client has announced. */
bool obj_punch_is_truncation(const struct obj_punch *m);
/* Begin and end such a truncation. Initialize *ret_name with 0, and call obj_truncation_leave()
 * even if obj_truncation_enter() fails. */
int co_fn obj_truncation_enter(struct obj_svc *svc, const struct rpc_in *in,
			       struct cont_shard *cont, const struct obj_punch *m,
			       uint64_t *ret_name);
void co_fn obj_truncation_leave(struct obj_svc *svc, const struct rpc_in *in,
				struct cont_shard *cont, const struct obj_punch *m, uint64_t name,
				bool has_punched);

#endif
