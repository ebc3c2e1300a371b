/*
 * Open objects and what is done to them. For the functions behind daos_obj_*, and for arrays and
 * key-value objects, which are objects under another handle.
 */
#ifndef CLIENT_OBJ_H
#define CLIENT_OBJ_H

#include <daos_obj.h>

#include "client/cont/cont.h"
#include "client/object/sgl.h"
#include "client/tx/tx.h"
#include "cluster/map/ec_layout.h"
#include "proto/object/obj_proto.h"
#include "proto/object/summary_defs.h"

struct obj_layout;

struct obj {
	_Atomic uint32_t refs;
	struct cont *cont;
	struct pin cont_pin; /* if the handle was closed already, cont is counted instead */
	daos_obj_id_t oid;
	uint32_t mode;             /* DAOS_OO_* */
	struct oclass_shape shape; /* from the id, which says everything: never changes */
	struct ec_layout ec;       /* p == 0: not erasure-coded */
	/* For obj_verify.c: in every group this member answers all reads, and nobody stands in for
	 * it. A data member of an erasure code means all of them, without parity. */
	bool one_witness;
	uint32_t witness;
	struct dir_view dir;        /* dc_dir_view_set() */
	_Atomic uint8_t dir_advice; /* dc_dir_advice() */
	_Atomic bool wrote_long;    /* the last update belonged to a call longer than a cell */
	_Atomic bool overwrites;    /* said the last reply to an update with deltas */

	pthread_mutex_t *lock; /* shared (locks.h); of what follows */
	struct obj_layout *layout;
	struct ec_code *code; /* made when first needed */
	/* Groups that the home group was seen to have in its set, and when (obj_groups.c); prefix
	 * 0: never asked. */
	struct obj_groups known;
	uint64_t proof;
	struct obj_groups guess; /* the set seen last: which groups to ask at once */
	/* Instead of those, for an array with a summary (obj_summary.c): the one whose proof this
	 * client uses, the map under which it has asked, and the newest proof that was refused. */
	struct summary summary;
	uint32_t summary_map_ver;
	uint64_t refused;
	uint64_t truncated; /* the newest end of a truncation that has come with a proof */
};

/* Open: no request is made. -DER_INVAL for a class that this pool cannot hold, or that bears fewer
 * failures than the container's rd_fac. Counted: obj_unref(). */
int obj_open(struct cont *cont, daos_obj_id_t oid, uint32_t mode, struct obj **ret_obj);
/* The same whatever rd_fac is: for those who go through what is there. */
int obj_open_any(struct cont *cont, daos_obj_id_t oid, uint32_t mode, struct obj **ret_obj);
/* daos_obj_open() for a handle of that type. */
int obj_hdl_open(daos_handle_t coh, daos_obj_id_t oid, uint32_t mode, uint32_t type,
		 daos_handle_t *oh, daos_event_t *ev);
struct obj *obj_ref(struct obj *obj);
void obj_unref(struct obj *obj);
#define OBJ_PIN(var, client, hdl)                                                                  \
	PIN(obj, var, handle_pin(client_handles(client), hdl, DAOS_HTYPE_OBJ))
/* -DER_NO_PERM when the object or its container is open for reading only. */
int obj_check_removable(const struct obj *obj);
/* Does it tolerate fewer failures than the container's rd_fac? */
bool obj_is_too_weak(const struct obj *obj);
/* As obj_check_removable(), before something is stored. -DER_INVAL: obj_is_too_weak(). */
int obj_check_writable(const struct obj *obj);

/* --- read and write --- */

/* Which members of the group can answer a read. */
enum obj_from {
	/* all; of an erasure-coded object those that hold parity; when all of them are away, any
	 * data member, which asks the others */
	OBJ_FROM_ANY,
	OBJ_FROM_PARITY, /* of an erasure-coded object those that hold parity */
	OBJ_FROM_DATA,   /* this data member; when it is away, those that hold parity can compute it
			  */
	OBJ_FROM_COPY,   /* those that hold parity, and this data member */
	OBJ_FROM_ONE,    /* this member alone; -DER_UNREACH when it is not there */
};

/* What is needed to take back an update that has extended its array. */
struct obj_stored {
	uint64_t epoch;      /* never too low */
	uint64_t earliest;   /* the same epoch, but never too high */
	uint64_t former_end; /* never too low */
	/* An epoch above all that the group's last truncation has removed, or 0. UINT64_MAX: it is
	 * still in progress. */
	uint64_t truncated;
};

/*
 * One update or fetch of akeys of one dkey. Memory is one list of pieces, the akeys' parts one
 * after the other.
 */
struct obj_io {
	uint64_t flags;       /* DAOS_COND_* */
	struct obj_seen seen; /* update: a further condition */
	const daos_key_t *dkey;
	uint32_t iod_nr;
	daos_iod_t *iods; /* fetch: iod_size is set to what was found */
	uint64_t *sizes;  /* per iod: bytes of data, or of room */
	const struct iovec *iov;
	uint32_t iov_nr;
	bool size_only;           /* fetch: no data */
	bool keeps_holes;         /* fetch: the caller does not clear the memory of holes */
	bool want_recx;           /* fetch: the reply tells existing extents */
	bool want_newest;         /* fetch: the reply tells how new each extent is */
	bool want_part;           /* fetch: of single values that are cut, what the member keeps */
	uint64_t unchanged_since; /* update: the epoch of OBJ_COND_UNCHANGED */
	uint64_t uncut_since;     /* update: as in struct obj_rw; older pools ignore it */
	struct obj_stored *ret_stored; /* update of one array, with obj_has_append(); may be NULL */
	struct obj_span span;          /* update of an array */
	uint64_t stage_id;             /* update, with ret_stored: as in struct obj_stage */
	uint64_t call_rec;             /* update: records of its whole call, if that has more */
	uint64_t name;                 /* not 0: OBJ_RW_NAMED */
	bool abandons;                 /* OBJ_RW_ABANDON */
	/* Set on the way down, for erasure-coded objects (obj_ec.c). */
	enum obj_from from;
	uint32_t member;           /* OBJ_FROM_DATA, _COPY, _ONE */
	uint64_t parity_bytes;     /* update: at the end of the memory */
	uint64_t delta_bytes;      /* update: between the data and that parity */
	struct obj_deltas *deltas; /* update; may be NULL */
	/* Fetch, may be NULL: called with the decoded reply. */
	void (*on_reply)(struct obj_io *io, const struct obj_rw_rep *rep);
	void *arg;
};
int co_fn obj_update(struct op *op, struct obj *obj, struct obj_io *io);
/* Before updates of integer dkeys in first .. last: spares each the question whether its group is
 * entered. */
int co_fn obj_will_write(struct op *op, struct obj *obj, uint64_t first, uint64_t last);
int co_fn obj_fetch(struct op *op, struct obj *obj, struct obj_io *io);

/* --- punch, list, query --- */

/* dkey NULL: the whole object; akeys NULL: the dkey. */
int co_fn obj_punch(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
		    uint32_t akey_nr, daos_key_t *akeys);
int co_fn obj_punch_dkeys(struct op *op, struct obj *obj, uint64_t flags, uint32_t nr,
			  const daos_key_t *dkeys);
/* The same for integer dkeys. Engines spread the requests if there are many. */
enum { OBJ_PUNCH_NUMBERS_MAX = 8192 };
int co_fn obj_punch_numbers(struct op *op, struct obj *obj, uint32_t nr, const uint64_t *dkeys);

/* As daos_obj_list_dkey() (dkey NULL) and daos_obj_list_akey(). */
int co_fn obj_list_keys(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
			daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor);

/* As daos_obj_query_key(); dkey and akey are NULL unless the flags need them named. The newest
 * epoch of the whole object comes with any query that asks for the dkey (flags 0: only that). */
struct obj_found {
	uint64_t dkey;
	uint64_t akey;
	daos_recx_t recx;
	uint64_t max_epoch;
	uint64_t dkey_nr; /* with OBJ_QUERY_COUNT: at least the number of dkeys */
	bool found;
	struct obj_groups set; /* of a query for the dkey: the groups that may hold something */
	bool summarized;       /* the set is that of a stored summary */
	uint64_t truncation;   /* from obj_truncation_begin(): its name, or 0 */
	uint32_t asked_nr;     /* not 0: all of the set were asked, so many */
	struct obj_span span;  /* with OBJ_QUERY_SPAN: as in struct obj_query_rep */
	uint64_t punch_stamp;
};
#define OBJ_QUERY_COUNT (1ULL << 63)
/* Only the largest dkey and what is below it matter, so a summary's limit may spare some groups. */
#define OBJ_QUERY_LAST (1ULL << 62)
#define OBJ_QUERY_ANY  (1ULL << 61) /* only `found` matters */
#define OBJ_QUERY_SPAN (1ULL << 60)
#define OBJ_QUERY_OWN  (OBJ_QUERY_SPAN | OBJ_QUERY_COUNT | OBJ_QUERY_LAST | OBJ_QUERY_ANY)
int co_fn obj_query(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
		    const daos_key_t *akey, struct obj_found *ret_found);

/* End the spans in all used groups, before a hole is punched or left in one. It does nothing in a
 * transaction, or if the object is no array. */
int co_fn obj_spans_end(struct op *op, struct obj *obj);
/* Tell all used groups of a truncation, before its first punch. *ret_found gets the groups and the
 * last dkey, which the truncation has to cover. Its set is empty if no group was told. */
int co_fn obj_truncation_begin(struct op *op, struct obj *obj, uint64_t size,
			       struct obj_found *ret_found);
/* Tell those groups that it has ended, also if it has failed. */
void co_fn obj_truncation_end(struct op *op, struct obj *obj, const struct obj_found *found);

bool obj_is_in_home_group(const struct obj *obj, uint64_t dkey);
/* May the group of this dkey hold something, according to a query's result? */
bool obj_found_has(const struct obj *obj, const struct obj_found *found, uint64_t dkey);

/* --- the end of an array (obj_summary.c) --- */

enum { OBJ_APPEND_LOCK_MS = 1000 }; /* for so long a holder that has died holds up the others */
/* Does the pool have append locks, and the conditions of OBJ_COND_END_MASK? */
bool obj_has_append(const struct obj *obj);
/* Wait for the array's append lock, or renew it. *owner is 0 at first. Nothing happens without
 * obj_has_append(). */
int co_fn obj_append_lock(struct op *op, struct obj *obj, uint32_t hold_ms, uint64_t *owner);
void co_fn obj_append_unlock(struct op *op, struct obj *obj, uint64_t owner);
/* obj_will_write() at the end of an array, which keeps a limit exact. */
int co_fn obj_will_extend(struct op *op, struct obj *obj, uint64_t first, uint64_t last);
/* Return obj_stored.truncated of the home group, as it has come with the proofs of this handle. */
uint64_t obj_truncated(struct obj *obj);
/* Ask for that value, after updates of the home group alone. */
int co_fn obj_truncated_ask(struct op *op, struct obj *obj, uint64_t *ret_truncated);
/* The array seems to end in this dkey. Make that its limit, unless somebody writes beyond it. */
int co_fn obj_limit_lower(struct op *op, struct obj *obj, uint64_t dkey);

/* --- for libdfs, exported by libdaos; not for erasure-coded objects (-DER_NOSYS) --- */

/*
 * daos_obj_update(), and a punch of a dkey, with a further condition beside the flags (which must
 * name one): the dkey still has what the caller saw there, `bytes` in the one extent of `seen`, an
 * array of bytes. -DER_NONEXIST if not.
 */
__attribute__((visibility("default"))) int
dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		   daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen, const void *bytes);
__attribute__((visibility("default"))) int
dc_obj_punch_seen(daos_handle_t oh, daos_key_t *dkey, const daos_iod_t *seen, const void *bytes);
/*
 * daos_obj_list_dkey() that also tells, in the same request, the first `len` bytes of an array in
 * each dkey: values has room for *nr of them, one after the other, and there[i] says whether dkey i
 * has any. What the array lacks from some point on reads as zeros.
 */
__attribute__((visibility("default"))) int
dc_obj_list_values(daos_handle_t oh, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
		   daos_anchor_t *anchor, daos_key_t *akey, uint32_t len, void *values,
		   bool *there);

#endif
