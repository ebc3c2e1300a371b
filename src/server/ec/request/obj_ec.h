/* What the object service calls for erasure-coded objects. */
#ifndef SERVER_EC_OBJ_EC_H
#define SERVER_EC_OBJ_EC_H

#include "cluster/map/ec_layout.h"
#include "server/object/obj_internal.h"

/* --- obj_ec.c: updates --- */
/* Get the object's erasure-coded layout. -DER_AGAIN: there is no pool map yet. */
int obj_ec_layout(const struct cont_shard *cont, daos_obj_id_t oid, struct ec_layout *ret_layout);
/* Validate an update of an erasure-coded object, as update_check() does for other objects.
 * *ret_bytes includes the parity. */
int obj_ec_update_check(const struct obj_rw *m, const struct cont_shard *cont, uint64_t *ret_bytes);
int co_fn obj_ec_update_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			     struct cont_shard *cont, uint64_t bytes, int refusal,
			     uint64_t *ret_epoch);

/* Check that an update has the right number of checksums, or return -DER_INVAL. Unless only_count
 * is set, also verify them against `data`, in which the parity follows the user's bytes, or return
 * -DER_CSUM. This is in obj_ec_csum.c. */
int co_fn obj_ec_sums_check(const struct ec_layout *ec, const struct vos_cont_conf *conf,
			    const struct obj_rw *m, const struct obj_sums_in *sums,
			    const uint8_t *data, uint64_t data_bytes, bool only_count);

/* --- obj_ec_query.c: what a parity member knows of an array --- */
struct obj_ec_view {
	struct vos_cont *vos;
	const struct ec_layout *ec;
	struct vos_oid oid;
	uint64_t epoch;
	const daos_key_t *dkey, *akey;
	const struct vos_order *order;
};
struct obj_ec_extent {
	daos_recx_t recx;
	uint64_t rec_size;
	uint64_t epoch; /* of its newest change, or the parity's */
};
/* obj_ec_next() finds the first extent from record pos on, and obj_ec_prev() the last one below
 * pos. An extent that spans pos is cut there. -DER_NONEXIST: there is none. */
int co_fn obj_ec_next(const struct obj_ec_view *v, uint64_t pos, struct obj_ec_extent *ret);
int co_fn obj_ec_prev(const struct obj_ec_view *v, uint64_t pos, struct obj_ec_extent *ret);
/* If the range is the parity of a stripe with holes, set *newest (the answer to OBJ_RW_NEWEST) to
 * "unknown". The client does not know the holes, and then leaves the reconstruction to the parity
 * members. */
int co_fn obj_ec_parity_newest(const struct cont_shard *cont, struct vos_cont *vos,
			       const struct vos_range *range, uint64_t *newest);
/* Return 0 if the akey has a value or records, and otherwise -DER_NONEXIST. If the akey is NULL,
 * any akey of the dkey counts. Parity does not count. */
int co_fn obj_ec_exists(const struct obj_ec_view *v);
/* As vos_query_key(). */
int co_fn obj_ec_query(struct vos_cont *vos, const struct ec_layout *ec, struct vos_query *q);

/* --- obj_ec_punch.c --- */
/* The mask of the members that a punch just above this epoch must reach, or 0 for all. */
uint32_t co_fn obj_ec_punch_members(struct obj_svc *svc, const struct rpc_in *in,
				    struct cont_shard *cont, const struct obj_punch *m,
				    uint64_t epoch);

/* --- obj_ec_fetch.c: reading the cells of members that are lost --- */
void co_fn obj_ec_fetch_serve(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
			      struct cont_shard *cont);

#endif
