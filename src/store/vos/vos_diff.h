/* Where the contents of a container differ between two snapshots (io/vos_diff.c). */
#ifndef STORE_VOS_DIFF_H
#define STORE_VOS_DIFF_H

#include "store/vos/vos.h"

enum { VOS_DIFF_RECX_MAX = 256 };

/* How precisely the differences of an object shard are reported. */
enum vos_diff_depth {
	VOS_DIFF_SKIP,
	VOS_DIFF_OBJ,  /* once, without a key */
	VOS_DIFF_DKEY, /* once per dkey */
	VOS_DIFF_RECX, /* the same, with the extents of the dkey's arrays */
};

struct vos_difference {
	struct vos_oid oid;
	const daos_key_t *dkey;   /* NULL with VOS_DIFF_OBJ */
	const daos_recx_t *recxs; /* in any order, and they may overlap */
	uint32_t recx_nr;         /* 0: anything in the dkey may differ */
};

/* The position of a diff between two calls. All zeros is the start. It stays valid whatever changes
 * in the container. */
struct vos_diff_pos {
	struct vos_anchor obj;  /* behind the last shard that is done; state 2 is the end */
	struct vos_anchor dkey; /* within the shard `in` */
	struct vos_oid in;
};

struct vos_diff {
	uint64_t lo, hi;    /* the two epochs; both must be readable */
	daos_obj_id_t only; /* unless nil, compare only this object's shards */
	const struct vos_order *order;
	uint32_t budget; /* the call returns after it has looked at about this many keys */
	/* depth() chooses how precisely a shard is compared, and fn() receives each difference.
	 * fn() returns 0 to go on, 1 to stop before this difference, or an error. Neither may
	 * yield. */
	enum vos_diff_depth (*depth)(const struct vos_oid *oid, void *arg);
	int (*fn)(const struct vos_difference *d, void *arg);
	void *arg;
};

/*
 * Report every place at which a read at lo and a read at hi can differ. It may report a place that
 * was written without a change, and may report one twice. Unlike vos_changes(), it also works for
 * epochs that aggregation has passed. -DER_TX_RESTART: lo or hi cannot be read any more.
 */
int co_fn vos_diff(struct vos_cont *cont, const struct vos_diff *diff, struct vos_diff_pos *pos);

#endif
