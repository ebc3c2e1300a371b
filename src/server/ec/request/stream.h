/*
 * Updates of partial stripes that keep the parity current. The client sends a delta, which is the
 * parity of only the new data, and each parity member adds its part of that to the stored parity.
 * README.md has the protocol.
 */
#ifndef SERVER_EC_STREAM_H
#define SERVER_EC_STREAM_H

#include "base/coding/ec.h"
#include "cluster/map/ec_delta.h"
#include "server/object/obj_internal.h"

/* The result of a step that cannot use a delta. The leader then stores the update with replicas. */
enum { STREAM_DECLINED = -DER_NOTAPPLICABLE };

/* The deltas of an update, on its leader. */
struct obj_stream {
	/* The caller sets these. */
	struct obj_svc *svc;
	struct rpc_in *in;
	struct cont_shard *cont;
	const struct obj_rw *m;
	const struct ec_layout *ec;
	/* A buffer with the layout of the client's data. It holds that data unless `direct` is
	 * set. */
	uint8_t *buf;
	bool direct; /* the members pull from the client */

	struct obj_deltas used; /* the deltas that the members add to their parity */
	/* For each delta, the offset in buf of the first parity member's part. */
	uint64_t off[EC_DELTA_MAX];
	/* The newest epoch of each stripe at the first attempt, or 0 before that attempt. */
	uint64_t newest[EC_DELTA_MAX];
	struct rpc_bulk_desc slice[EC_PARITY_MAX]; /* with `direct`: each member's source */
	struct rpc_bulk *bulk[EC_PARITY_MAX];      /* without `direct`: each member's source */
	uint8_t *own;                              /* the leader's parts, once it has them */
};

/* Check the deltas of a client's update, and get their size. -DER_INVAL. */
int obj_stream_bytes(const struct ec_layout *l, const struct obj_rw *m, uint64_t *ret_bytes);
/* Choose the deltas that are likely to be of use, and set m->deltas->overwrites. */
void co_fn obj_stream_choose(struct obj_stream *s);
/* Let the parity members pull their parts. */
int co_fn obj_stream_expose(struct obj_stream *s);
/* Make sure that no other write to the stripes commits up to this epoch. The members in the mask
 * `parts` are left out, because they check that when they prepare. STREAM_DECLINED: the deltas
 * cannot be used. */
int co_fn obj_stream_secure(struct obj_stream *s, uint32_t parts, uint64_t epoch);
/* Get what the prepare request tells a member. */
struct obj_deltas obj_stream_for(const struct obj_stream *s, uint32_t member);
/* Prepare the leader's new parity, together with op, which is the rest of its share of the update
 * or NULL. */
int co_fn obj_stream_keep_own(struct obj_stream *s, const struct dtx_change *c, struct vos_op *op,
			      const struct obj_head *head, uint64_t *ret_clock);
void obj_stream_fini(struct obj_stream *s);

/* Record a read timestamp, as obj_fence() does, on the members that are not in the mask `parts`
 * (obj_fence.c). */
int co_fn obj_fence_others(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			   const struct obj_head *head, const daos_key_t *dkey,
			   const daos_key_t *akey, uint32_t parts);

/* Prepare an update with deltas on a member other than the leader, as obj_keep() does for other
 * updates. */
int co_fn obj_stream_keep(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			  const struct obj_rw *m, struct vos_op *op, uint64_t *ret_clock);

#endif
