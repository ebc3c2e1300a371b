/* Reading the objects of a container, here or on another system. Results are 0 or -DER_*. */
#ifndef MOVER_OBJECTS_SOURCE_H
#define MOVER_OBJECTS_SOURCE_H

#include <daos.h>

/* DAOS refuses to list more than 128 extents at once. */
enum { OID_PAGE = 256, KEY_PAGE = 128, RECX_PAGE = 128 };

struct objects_source {
	const struct objects_ops *ops;
	daos_epoch_t epoch;    /* of a snapshot */
	daos_handle_t coh, th; /* of a container of this system */
	const void *arg;       /* of any other */
};

struct source_object {
	const struct objects_source *source;
	daos_obj_id_t oid;
	daos_handle_t oh;
};

/* In the listing calls, *nr or iod_nr is the capacity on entry, which is at most the page size
 * above, and the count on return. */
struct objects_ops {
	int (*list)(const struct objects_source *s, daos_obj_id_t *oids, uint32_t *nr,
		    daos_anchor_t *anchor);
	/* List the akeys of dkey, or with NULL the dkeys. -DER_KEY2BIG: kds[0] has the size that
	 * buf needs. */
	int (*list_keys)(const struct source_object *obj, daos_key_t *dkey, uint32_t *nr,
			 daos_key_desc_t *kds, d_iov_t *buf, daos_anchor_t *anchor);
	/* The extents of the akey iod_name, and the size of its records. */
	int (*list_extents)(const struct source_object *obj, daos_key_t *dkey, daos_iod_t *iod,
			    daos_anchor_t *anchor);
	/* Fill buf, with zeros for holes. Without buf, tell the size of a single value in iod_size.
	 * -DER_MISMATCH: the stored records have another size. */
	int (*fetch)(const struct source_object *obj, daos_key_t *dkey, daos_iod_t *iod, void *buf,
		     uint64_t bytes);
};

/* Read a container of this system with the public API alone. Epoch 0 is the present state, whose
 * objects cannot be listed. */
int objects_source_init(struct objects_source *s, daos_handle_t coh, daos_epoch_t epoch);
void objects_source_fini(struct objects_source *s);

static inline int
source_object_open(const struct objects_source *s, daos_obj_id_t oid, struct source_object *ret)
{
	*ret = (struct source_object){.source = s, .oid = oid};
	return s->arg == NULL ? daos_obj_open(s->coh, oid, DAOS_OO_RO, &ret->oh, NULL) : 0;
}

static inline void
source_object_close(struct source_object *obj)
{
	if (obj->source->arg == NULL)
		daos_obj_close(obj->oh, NULL);
}

#endif
