/* Checksums of values on the client's side: made before an update leaves, compared when a fetch has
 * come. */
#ifndef CLIENT_OBJ_CSUM_H
#define CLIENT_OBJ_CSUM_H

#include "base/coding/csum.h"
#include "base/iov.h"
#include "client/object/obj.h"

enum { RW_SUMS_IOD_FIXED = 16, RW_SUMS_FIXED = 128 };

/*
 * Checksums of a fetch's data that were taken while they arrived. Invariant: the first nr chunks
 * have theirs in rw_sums.sum, of what is in memory. That holds as long as the data come in the
 * order of the extents and only once; whatever else is written ends it, and none is known.
 */
struct rw_live {
	uint32_t nr;
	const daos_recx_t *recx; /* extents of the current and the next chunks */
	uint32_t recx_nr;
	uint64_t rec_size;  /* 0: this attempt is not followed */
	uint64_t next;      /* record behind the current chunk */
	uint64_t left;      /* bytes of it that are still to come; 0: no more is followed */
	struct iov_iter at; /* where they will be */
};

/* Of one update or fetch, for all its attempts. */
struct rw_sums {
	struct csum csum; /* len 0: the container has no checksums, or there is nothing to cover */
	uint32_t chunk;
	bool in_bulk;    /* they travel behind the data (fetch: have room there) */
	bool is_job;     /* the workers of a long call get the pass over the data */
	uint32_t total;  /* update: bytes of all; fetch: room */
	uint8_t *sum;    /* update: they; fetch: the room, if in_bulk, else for those of `live` */
	uint32_t *bytes; /* update: per iod */
	struct rw_live live;
	uint8_t sum_fixed[RW_SUMS_FIXED];
	uint32_t bytes_fixed[RW_SUMS_IOD_FIXED];
};

/* Update: how many bytes they take; compute them. With io->parity_bytes, that also fills the last
 * piece of the memory with the parity, by obj->code. */
uint64_t rw_sums_bytes(const struct obj *obj, const struct obj_io *io);
int co_fn rw_sums_make(struct rw_sums *s, const struct obj *obj, const struct obj_io *io);
/* Fetch: make room for as many as can come. */
int rw_sums_expect(struct rw_sums *s, const struct cont *cont, const struct obj_io *io);
/* Fetch: an attempt's data will come to iov, which is registered as bulk; take their checksums
 * while they arrive, unless a worker will. */
void rw_sums_follow(struct rw_sums *s, const struct obj_io *io, const struct iovec *iov,
		    uint32_t iov_nr);
void rw_sums_arrived(struct rw_sums *s, const void *buf, size_t len);
/*
 * Does the data of a reply agree with its checksums? The data: inline in the reply (iov NULL), or
 * each iod's in iov behind the rooms of those before it. A reply without checksums says that the
 * server has none, or none that would tell more than that of the packet.
 */
bool co_fn rw_sums_agree(struct rw_sums *s, const struct obj_io *io, const struct obj_rw_rep *rep,
			 const struct iovec *iov, uint32_t iov_nr);
/* A cleared one is fine. */
void rw_sums_fini(struct rw_sums *s);

#endif
