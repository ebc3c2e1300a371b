/* What the files of the reference model share. */
#ifndef STORE_VOS_MODEL_VOS_MODEL_INTERNAL_H
#define STORE_VOS_MODEL_VOS_MODEL_INTERNAL_H

#include <stdlib.h>

#include "store/vos/model/vos_model.h"

/* One value version, extent version or punch. */
struct rec {
	enum { REC_SINGLE, REC_ARRAY, REC_PUNCH } kind;
	uint32_t obj;
	int dkey, akey; /* punches: -1 = all */
	uint64_t epoch;
	uint32_t op;
	bool hole;
	bool part;     /* what it hides is held */
	uint64_t size; /* single value: bytes; array: record size */
	uint64_t lo, hi;
	uint64_t seed;
};

/* The records of one object, in order of arrival. */
struct recs {
	struct rec *rec;
	uint32_t nr, cap;
};

struct vm_model {
	struct recs obj[VM_OBJS];
};

static inline void *
must(void *p)
{
	if (p == NULL)
		abort();
	return p;
}

struct name {
	uint8_t buf[400];
	daos_key_t key;
	uint32_t len;
};

static inline int
ord_cmp(uint64_t e1, uint32_t o1, uint64_t e2, uint32_t o2)
{
	if (e1 != e2)
		return e1 < e2 ? -1 : 1;
	return o1 < o2 ? -1 : o1 > o2;
}

/* Visible extents of an array, ascending, cut wherever any write has a border. */
struct part {
	uint64_t lo, hi;
	const struct rec *rec;
};
struct parts {
	struct part *v;
	uint32_t nr;
};

/* Write bytes [0, len) of the stream made by seed, starting at stream position pos, into the iovs.
 */
struct filler {
	const struct iovec *iov;
	uint32_t nr;
	size_t used;
};

/* Intents are not in the model. */
static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};

struct cmp {
	const struct vm_model *m;
	struct vos_cont *cont;
	uint64_t epoch;
	struct vm_rng *rng;
	bool quiet;
	uint32_t flags; /* more of them for fetches of arrays */
};

/* --- vos_model.c --- */

struct rec *vm_rec_new(struct recs *m);
uint64_t vm_iod_seed(const struct vm_op *op, uint32_t i, uint32_t j);
/* The latest punch of any ancestor, at or below epoch. */
void vm_punched(const struct vm_model *model, uint32_t obj, int dkey, int akey, uint64_t epoch,
		uint64_t *ret_e, uint32_t *ret_o);
const struct rec *vm_single_at(const struct vm_model *model, uint32_t obj, int dkey, int akey,
			       uint64_t epoch);
struct parts vm_array_at(const struct vm_model *model, uint32_t obj, int dkey, int akey,
			 uint64_t epoch);
bool vm_akey_there(const struct vm_model *m, uint32_t obj, int dkey, int akey, uint64_t epoch);
bool vm_dkey_there(const struct vm_model *m, uint32_t obj, int dkey, uint64_t epoch);
bool vm_obj_there(const struct vm_model *m, uint32_t obj, uint64_t epoch);

/* --- vos_model_op.c --- */

extern const uint64_t vm_rec_sizes[VM_AKEYS];
void vm_dkey_name(uint32_t obj, uint32_t i, struct name *n);
void vm_akey_name(uint32_t obj, uint32_t i, struct name *n);
uint8_t vm_data_byte(uint64_t seed, uint64_t pos);
/* Whether buf holds the len bytes of the stream made by seed from position pos on. */
bool vm_data_equal(uint64_t seed, uint64_t pos, const uint8_t *buf, uint64_t len);
void vm_fill(struct filler *f, uint64_t seed, uint64_t pos, uint64_t len);

/* --- vos_model_compare.c --- */

int vm_differ(const struct cmp *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Fetch [lo, hi) and compare with the parts. */
int co_fn vm_compare_range(const struct cmp *c, uint32_t obj, uint32_t dkey, uint32_t akey,
			   const struct parts *p, uint64_t lo, uint64_t hi);

#endif
