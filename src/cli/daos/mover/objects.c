/*
 * Copying objects key by key. Objects are in flight together, and so are the dkeys of each, as far
 * as the others leave lanes free. The akeys of a dkey go in turn.
 */
#include "cli/daos/mover/objects.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cli/daos/mover/fs.h"
#include "client/lib/directory.h"

enum {
	OID_PAGE = 256,
	KEY_PAGE = 128,
	KEY_PAGE_BYTES = 32 << 10, /* unless one key needs more */
	RECX_PAGE = 256,
	PIECE_BYTES = 2 << 20, /* of an array, copied at once */
	LANE_NR = 24,
};

struct cloning {
	struct objects_copy *copy;
	daos_handle_t th; /* reads at the snapshot */
	uint32_t busy_nr; /* objects in flight */
	daos_obj_id_t oids[OID_PAGE];
	daos_obj_id_t *merged; /* widened directories whose clones have no extension */
	uint32_t merged_nr;
};

struct object {
	struct cloning *all;
	daos_obj_id_t oid;
	daos_handle_t src, dst;
};

/* The dkeys of an object, or the akeys of a dkey, page by page. */
struct keys {
	const struct object *obj;
	daos_key_t *dkey; /* NULL: the keys are dkeys */
	daos_key_t keys[KEY_PAGE];
	daos_key_desc_t kds[KEY_PAGE];
	d_iov_t buf;
};

/* --- values --- */

/* Copy what iod describes, which is `bytes` long. */
static int
piece_copy(const struct object *obj, daos_key_t *dkey, daos_iod_t *iod, uint64_t bytes)
{
	struct objects_copy *copy = obj->all->copy;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	void *buf = malloc(bytes);
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	d_iov_set(&iov, buf, bytes);
	rc = daos_obj_fetch(obj->src, obj->all->th, 0, dkey, 1, iod, &sgl, NULL, NULL);
	if (rc == 0 && iov.iov_len != bytes)
		rc = -DER_IO; /* a snapshot does not change */
	if (rc == 0)
		rc = daos_obj_update(obj->dst, DAOS_TX_NONE, 0, dkey, 1, iod, &sgl, NULL);
	free(buf);
	copy->bytes += bytes;
	return rc != 0 ? rc : copy->tell(copy);
}

static int
single_copy(const struct object *obj, daos_key_t *dkey, const daos_key_t *akey)
{
	daos_iod_t iod = {.iod_name = *akey, .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	int rc = daos_obj_fetch(obj->src, obj->all->th, 0, dkey, 1, &iod, NULL, NULL, NULL);

	return rc != 0 || iod.iod_size == 0 ? rc : piece_copy(obj, dkey, &iod, iod.iod_size);
}

/* Copy listed extents in pieces. Neighbours are joined, so that whole stripes stay whole. */
static int
extents_copy(const struct object *obj, daos_key_t *dkey, const daos_iod_t *listed)
{
	const uint64_t most = MAX(PIECE_BYTES / listed->iod_size, 1);
	daos_recx_t recxs[RECX_PAGE];
	daos_iod_t piece = *listed;
	uint64_t rec_nr = 0;
	int rc = 0;

	piece.iod_recxs = recxs;
	piece.iod_nr = 0;
	for (uint32_t i = 0; i < listed->iod_nr; i++) {
		for (daos_recx_t left = listed->iod_recxs[i]; rc == 0 && left.rx_nr > 0;) {
			daos_recx_t *last = piece.iod_nr > 0 ? &recxs[piece.iod_nr - 1] : NULL;
			uint64_t nr = MIN(left.rx_nr, most - rec_nr);

			if (last != NULL && last->rx_idx + last->rx_nr == left.rx_idx)
				last->rx_nr += nr;
			else
				recxs[piece.iod_nr++] = (daos_recx_t){left.rx_idx, nr};
			left = (daos_recx_t){left.rx_idx + nr, left.rx_nr - nr};
			rec_nr += nr;
			if (rec_nr < most)
				continue;
			rc = piece_copy(obj, dkey, &piece, rec_nr * piece.iod_size);
			rec_nr = piece.iod_nr = 0;
		}
	}
	return rc != 0 || rec_nr == 0 ? rc : piece_copy(obj, dkey, &piece, rec_nr * piece.iod_size);
}

static int
akey_copy(const struct object *obj, daos_key_t *dkey, daos_key_t *akey)
{
	daos_recx_t recxs[RECX_PAGE];
	daos_anchor_t anchor = {0};
	bool is_array = false;
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		daos_iod_t iod = {.iod_name = *akey,
				  .iod_type = DAOS_IOD_ARRAY,
				  .iod_nr = RECX_PAGE,
				  .iod_recxs = recxs};

		rc = daos_obj_list_recx(obj->src, obj->all->th, dkey, akey, &iod.iod_size,
					&iod.iod_nr, recxs, NULL, &anchor, true, NULL);
		if (rc == 0 && iod.iod_nr > 0 && iod.iod_size > 0) {
			is_array = true;
			rc = extents_copy(obj, dkey, &iod);
		}
	}
	return rc != 0 || is_array ? rc : single_copy(obj, dkey, akey);
}

/* --- keys --- */

static int keys_copy(const struct object *obj, daos_key_t *dkey);

static int
key_copy(void *arg, uint32_t lane, uint64_t idx)
{
	struct keys *k = arg;
	const struct objects_copy *copy = k->obj->all->copy;

	if (k->dkey == NULL && copy->skips != NULL && copy->skips(k->obj->oid, &k->keys[idx]))
		return 0;
	return k->dkey == NULL ? keys_copy(k->obj, &k->keys[idx])
			       : akey_copy(k->obj, k->dkey, &k->keys[idx]);
}

static int
keys_list(struct keys *k, daos_anchor_t *anchor, uint32_t *nr)
{
	const struct object *obj = k->obj;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &k->buf};
	size_t need = KEY_PAGE_BYTES;
	char *at;
	int rc;

	do {
		if (k->buf.iov_buf_len < need) {
			free(k->buf.iov_buf);
			d_iov_set(&k->buf, malloc(need), need);
		}
		if (k->buf.iov_buf == NULL)
			return -DER_NOMEM;
		rc = k->dkey == NULL ? daos_obj_list_dkey(obj->src, obj->all->th, nr, k->kds, &sgl,
							  anchor, NULL)
				     : daos_obj_list_akey(obj->src, obj->all->th, k->dkey, nr,
							  k->kds, &sgl, anchor, NULL);
		need = rc == -DER_KEY2BIG ? k->kds[0].kd_key_len : 0;
	} while (need > k->buf.iov_buf_len);
	at = k->buf.iov_buf;
	for (uint32_t i = 0; rc == 0 && i < *nr; at += k->kds[i++].kd_key_len)
		d_iov_set(&k->keys[i], at, k->kds[i].kd_key_len);
	return rc;
}

static int
keys_copy(const struct object *obj, daos_key_t *dkey)
{
	struct keys *k = malloc(sizeof(*k));
	daos_anchor_t anchor = {0};
	int rc = 0;

	if (k == NULL)
		return -DER_NOMEM;
	k->obj = obj;
	k->dkey = dkey;
	k->buf = (d_iov_t){0};
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = KEY_PAGE;

		rc = keys_list(k, &anchor, &nr);
		if (rc == 0)
			rc = lanes_run(nr, dkey == NULL ? LANE_NR / obj->all->busy_nr : 1, key_copy,
				       k);
	}
	free(k->buf.iov_buf);
	free(k);
	return rc;
}

/* --- widened directories --- */

static int
layout_exists(const struct cloning *all, daos_obj_id_t header, bool *ret_exists)
{
	daos_iod_t iod = dir_value_iod(DIR_LAYOUT_AKEY, strlen(DIR_LAYOUT_AKEY), DAOS_REC_ANY);
	struct dir_key key;
	daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, 0);
	daos_handle_t oh;
	int rc = daos_obj_open(all->copy->src_coh, header, DAOS_OO_RO, &oh, NULL);

	if (rc != 0)
		return rc;
	rc = daos_obj_fetch(oh, all->th, 0, &dkey, 1, &iod, NULL, NULL, NULL);
	daos_obj_close(oh, NULL);
	*ret_exists = iod.iod_size != 0;
	return rc;
}

static bool
header_fits(const struct objects_copy *copy, daos_obj_id_t header)
{
	daos_handle_t oh;
	int rc = dc_dirs_enabled(copy->dst_coh)
		     ? daos_obj_open(copy->dst_coh, header, DAOS_OO_RW, &oh, NULL)
		     : -DER_INVAL;

	if (rc == 0)
		daos_obj_close(oh, NULL);
	return rc != -DER_INVAL;
}

/* If the destination cannot hold a directory's extension, the base gets all names. Every extension
 * has a header. */
static int
merge_decide(struct cloning *all, daos_obj_id_t oid)
{
	daos_obj_id_t *merged;
	bool widened;
	int rc;

	if (!oid_is_dir_header(oid) || dir_group_nr(oid) == 1 || header_fits(all->copy, oid))
		return 0;
	rc = layout_exists(all, dir_with_groups(oid, 1), &widened);
	if (rc != 0 || !widened)
		return rc;
	merged = reallocarray(all->merged, all->merged_nr + 1, sizeof(*merged));
	if (merged == NULL)
		return -DER_NOMEM;
	merged[all->merged_nr++] = dir_with_groups(dir_of_header(oid), 1);
	all->merged = merged;
	return 0;
}

static bool
is_merged(const struct cloning *all, daos_obj_id_t oid)
{
	const daos_obj_id_t base = dir_with_groups(oid, 1);

	for (uint32_t i = 0; usage_is_directory(oid) && i < all->merged_nr; i++)
		if (all->merged[i].lo == base.lo && all->merged[i].hi == base.hi)
			return true;
	return false;
}

/* --- objects --- */

static int
object_copy(void *arg, uint32_t lane, uint64_t idx)
{
	struct cloning *all = arg;
	struct objects_copy *copy = all->copy;
	const daos_obj_id_t oid = all->oids[idx];
	struct object obj = {.all = all, .oid = oid};
	bool refused = false;
	int rc;

	/* Besides a layout, a header has only the time, which the clone sets later. */
	if (oid_is_dir_header(oid) &&
	    (!header_fits(copy, oid) || is_merged(all, dir_of_header(oid)))) {
		copy->done_nr++;
		return 0;
	}
	rc = daos_obj_open(copy->src_coh, oid, DAOS_OO_RO, &obj.src, NULL);
	if (rc == 0) {
		rc = daos_obj_open(copy->dst_coh,
				   is_merged(all, oid) ? dir_with_groups(oid, 1) : oid, DAOS_OO_RW,
				   &obj.dst, NULL);
		refused = rc == -DER_INVAL;
		if (rc == 0) {
			all->busy_nr++;
			rc = keys_copy(&obj, NULL);
			all->busy_nr--;
			daos_obj_close(obj.dst, NULL);
		}
		daos_obj_close(obj.src, NULL);
	}
	if (rc != 0 && !copy->failed) {
		copy->failed = true;
		copy->failed_oid = oid;
		copy->class_refused = refused;
	}
	copy->done_nr++;
	return rc;
}

/* Count the objects, or copy them if they are counted. */
static int
objects_pass(struct cloning *all)
{
	struct objects_copy *copy = all->copy;
	daos_anchor_t anchor = {0};
	daos_handle_t oit;
	int rc = daos_oit_open(copy->src_coh, copy->epoch, &oit, NULL);

	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OID_PAGE;

		rc = daos_oit_list(oit, all->oids, &nr, &anchor, NULL);
		if (rc == 0 && copy->counted)
			rc = lanes_run(nr, LANE_NR, object_copy, all);
		else if (rc == 0)
			copy->total_nr += nr;
		for (uint32_t i = 0; rc == 0 && !copy->counted && i < nr; i++)
			rc = merge_decide(all, all->oids[i]);
		if (rc == 0)
			rc = copy->tell(copy);
	}
	daos_oit_close(oit, NULL);
	return rc;
}

int
objects_copy(struct objects_copy *copy)
{
	struct cloning all = {.copy = copy};
	int rc = daos_tx_open_snap(copy->src_coh, copy->epoch, &all.th, NULL);

	if (rc != 0)
		return rc;
	rc = objects_pass(&all);
	copy->counted = true;
	if (rc == 0)
		rc = objects_pass(&all);
	daos_tx_close(all.th, NULL);
	free(all.merged);
	return rc;
}
