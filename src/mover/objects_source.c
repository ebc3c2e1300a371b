/* Reading objects through the public API. The child process also runs this on DAOS's libraries. */
#include "mover/objects_source.h"

#include <string.h>

static int
local_list(const struct objects_source *s, daos_obj_id_t *oids, uint32_t *nr, daos_anchor_t *anchor)
{
	daos_handle_t oit;
	int rc = daos_oit_open(s->coh, s->epoch, &oit, NULL);

	if (rc != 0)
		return rc;
	rc = daos_oit_list(oit, oids, nr, anchor, NULL);
	daos_oit_close(oit, NULL);
	return rc;
}

static int
local_list_keys(const struct source_object *obj, daos_key_t *dkey, uint32_t *nr,
		daos_key_desc_t *kds, d_iov_t *buf, daos_anchor_t *anchor)
{
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = buf};

	return dkey == NULL
		   ? daos_obj_list_dkey(obj->oh, obj->source->th, nr, kds, &sgl, anchor, NULL)
		   : daos_obj_list_akey(obj->oh, obj->source->th, dkey, nr, kds, &sgl, anchor,
					NULL);
}

static int
local_fetch(const struct source_object *obj, daos_key_t *dkey, daos_iod_t *iod, void *buf,
	    uint64_t bytes)
{
	const daos_size_t record_bytes = iod->iod_size;
	d_iov_t iov = {.iov_buf = buf, .iov_buf_len = bytes, .iov_len = bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	if (buf != NULL)
		memset(buf, 0, bytes);
	rc = daos_obj_fetch(obj->oh, obj->source->th, 0, dkey, 1, iod, buf != NULL ? &sgl : NULL,
			    NULL, NULL);
	return rc == 0 && buf != NULL && iod->iod_size != record_bytes ? -DER_MISMATCH : rc;
}

/* DAOS lists the akey of a single value that was punched, and fails to list its extents. */
static int
local_list_extents(const struct source_object *obj, daos_key_t *dkey, daos_iod_t *iod,
		   daos_anchor_t *anchor)
{
	daos_iod_t any = {.iod_name = iod->iod_name,
			  .iod_type = DAOS_IOD_ARRAY,
			  .iod_nr = 1,
			  .iod_recxs = &(daos_recx_t){.rx_nr = INT64_MAX}};
	int rc = daos_obj_list_recx(obj->oh, obj->source->th, dkey, &iod->iod_name, &iod->iod_size,
				    &iod->iod_nr, iod->iod_recxs, NULL, anchor, true, NULL);

	if (rc != -DER_NO_HDL || local_fetch(obj, dkey, &any, NULL, 0) != 0 || any.iod_size != 0)
		return rc;
	iod->iod_nr = 0;
	anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

int
objects_source_init(struct objects_source *s, daos_handle_t coh, daos_epoch_t epoch)
{
	static const struct objects_ops ops = {
	    .list = local_list,
	    .list_keys = local_list_keys,
	    .list_extents = local_list_extents,
	    .fetch = local_fetch,
	};

	*s = (struct objects_source){.ops = &ops, .epoch = epoch, .coh = coh};
	return epoch != 0 ? daos_tx_open_snap(coh, epoch, &s->th, NULL) : 0;
}

void
objects_source_fini(struct objects_source *s)
{
	if (s->th.cookie != 0)
		daos_tx_close(s->th, NULL);
}
