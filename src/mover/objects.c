/*
 * Copying objects key by key. Objects are in flight together, and so are the dkeys of each, as far
 * as the others leave lanes (coroutines) free. The akeys of a dkey go in turn.
 *
 * The same walk compares an object with its copy. That finds no data that only the copy has, so
 * both are also measured: their *shape* is a sum over the places that hold data.
 */
#include "mover/objects.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "toolkit/target/target.h"
#include "mover/fs.h"
#include "client/lib/directory.h"

enum {
	KEY_PAGE_BYTES = 32 << 10,     /* unless one key needs more */
	PIECE_BYTES = 2 << 20,         /* of an array, copied at once */
	SMALL_PIECE_BYTES = 512 << 10, /* for a pool without a bulk tier */
	LANE_NR = 24,
};

struct cloning {
	struct objects_copy *copy;
	struct objects_source dst;
	uint32_t busy_nr; /* objects in flight */
	daos_obj_id_t oids[OID_PAGE];
	daos_obj_id_t *merged; /* widened directories whose clones have no extension */
	uint32_t merged_nr;
};

enum action { WRITE, COMPARE, MEASURE };

/* One walk over an object. */
struct object {
	struct cloning *all;
	enum action action;
	const struct source_object *src, *dst;
	uint64_t shape;
	bool differs; /* the copy differs, or cannot be read */
};

/* The dkeys of an object, or the akeys of a dkey, page by page. */
struct keys {
	struct object *obj;
	daos_key_t *dkey; /* NULL: the keys are dkeys */
	daos_key_t keys[KEY_PAGE];
	daos_key_desc_t kds[KEY_PAGE];
	d_iov_t buf;
};

/* Shows the progress. A signal ends the copy here. */
static int
tell(const struct objects_copy *copy)
{
	const struct progress_count count = {.done = copy->done_nr,
					     .total = copy->counted ? copy->total_nr : 0,
					     .bytes = copy->bytes};

	progress_tell(copy->progress, count, monotonic_ns());
	return end_is_deferred() ? -DER_CANCELED : 0;
}

/* --- values --- */

/* What these extents add to an object's shape. Neighbouring extents add up to the same as one that
 * covers both. */
static uint64_t
shape_of(const daos_key_t *dkey, const daos_iod_t *iod)
{
	const uint64_t key = hash_bytes(iod->iod_name.iov_buf, iod->iod_name.iov_len,
					hash_bytes(dkey->iov_buf, dkey->iov_len, iod->iod_size));
	uint64_t shape = iod->iod_type == DAOS_IOD_SINGLE ? key : 0;

	for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++) {
		const daos_recx_t recx = iod->iod_recxs[i];

		shape += hash_u64(key + recx.rx_idx + recx.rx_nr) - hash_u64(key + recx.rx_idx);
	}
	return shape;
}

static int
piece_compare(const struct source_object *dst, daos_key_t *dkey, daos_iod_t iod, d_iov_t wanted)
{
	void *buf = malloc(wanted.iov_len);
	int rc = buf == NULL ? -DER_NOMEM
			     : dst->source->ops->fetch(dst, dkey, &iod, buf, wanted.iov_len);

	if (rc == 0 && memcmp(buf, wanted.iov_buf, wanted.iov_len) != 0)
		rc = -DER_MISMATCH;
	free(buf);
	return rc;
}

/* Copy what iod describes, which is `bytes` long. */
static int
piece_copy(struct object *obj, daos_key_t *dkey, daos_iod_t *iod, uint64_t bytes)
{
	struct objects_copy *copy = obj->all->copy;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	void *buf;
	int rc;

	obj->shape += shape_of(dkey, iod);
	if (obj->action == MEASURE)
		return 0;
	buf = malloc(bytes);
	if (buf == NULL)
		return -DER_NOMEM;
	d_iov_set(&iov, buf, bytes);
	rc = obj->src->source->ops->fetch(obj->src, dkey, iod, buf, bytes);
	if (rc == -DER_MISMATCH)
		rc = -DER_IO; /* a snapshot does not change */
	if (rc == 0 && obj->action == COMPARE) {
		rc = piece_compare(obj->dst, dkey, *iod, iov);
		obj->differs |= rc != 0;
	} else if (rc == 0) {
		rc = daos_obj_update(obj->dst->oh, DAOS_TX_NONE, 0, dkey, 1, iod, &sgl, NULL);
	}
	free(buf);
	copy->bytes += rc == 0 && obj->action == WRITE ? bytes : 0;
	return rc != 0 ? rc : tell(copy);
}

/* Copy listed extents in pieces. Neighbours are joined, so that whole stripes stay whole. */
static int
extents_copy(struct object *obj, daos_key_t *dkey, const daos_iod_t *listed, uint64_t piece_bytes)
{
	const uint64_t most = MAX(piece_bytes / listed->iod_size, 1);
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

/* Copy the value of one akey. DAOS fails to list the extents of a single value, so that kind is
 * tried first. */
static int
akey_copy(struct object *obj, daos_key_t *dkey, daos_key_t *akey)
{
	const struct objects_ops *ops = obj->src->source->ops;
	daos_iod_t iod = {.iod_name = *akey, .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	daos_recx_t recxs[RECX_PAGE];
	daos_anchor_t anchor = {0};
	int rc = ops->fetch(obj->src, dkey, &iod, NULL, 0);

	if (rc == 0 && iod.iod_size > 0)
		return piece_copy(obj, dkey, &iod, iod.iod_size);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		iod = (daos_iod_t){.iod_name = *akey,
				   .iod_type = DAOS_IOD_ARRAY,
				   .iod_nr = RECX_PAGE,
				   .iod_recxs = recxs};
		rc = ops->list_extents(obj->src, dkey, &iod, &anchor);
		if (rc != 0 || iod.iod_nr == 0 || iod.iod_size == 0)
			continue;
		rc = extents_copy(obj, dkey, &iod, PIECE_BYTES);
		if (rc == -DER_REC2BIG && obj->action == WRITE)
			rc = extents_copy(obj, dkey, &iod, SMALL_PIECE_BYTES);
	}
	return rc;
}

/* --- keys --- */

static int keys_copy(struct object *obj, daos_key_t *dkey);

static int
key_copy(void *arg, uint32_t lane, uint64_t idx)
{
	struct keys *k = arg;
	const struct objects_copy *copy = k->obj->all->copy;

	if (k->dkey == NULL && copy->skips != NULL && copy->skips(k->obj->src->oid, &k->keys[idx]))
		return 0;
	return k->dkey == NULL ? keys_copy(k->obj, &k->keys[idx])
			       : akey_copy(k->obj, k->dkey, &k->keys[idx]);
}

static int
keys_list(struct keys *k, daos_anchor_t *anchor, uint32_t *nr)
{
	const struct source_object *src = k->obj->src;
	const uint32_t room = *nr;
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
		*nr = room;
		rc = src->source->ops->list_keys(src, k->dkey, nr, k->kds, &k->buf, anchor);
		need = rc == -DER_KEY2BIG ? k->kds[0].kd_key_len : 0;
	} while (need > k->buf.iov_buf_len);
	at = k->buf.iov_buf;
	for (uint32_t i = 0; rc == 0 && i < *nr; at += k->kds[i++].kd_key_len)
		d_iov_set(&k->keys[i], at, k->kds[i].kd_key_len);
	return rc;
}

static int
keys_copy(struct object *obj, daos_key_t *dkey)
{
	struct keys *k = malloc(sizeof(*k));
	daos_anchor_t anchor = {0};
	uint64_t key_nr = 0;
	int rc = 0;

	if (k == NULL)
		return -DER_NOMEM;
	k->obj = obj;
	k->dkey = dkey;
	k->buf = (d_iov_t){0};
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = KEY_PAGE;

		rc = keys_list(k, &anchor, &nr);
		key_nr += nr;
		if (rc == 0)
			rc = lanes_run(nr, dkey == NULL ? LANE_NR / obj->all->busy_nr : 1, key_copy,
				       k);
	}
	free(k->buf.iov_buf);
	free(k);
	/* In these objects DAOS lists no akey for the less usual kind of value, such as the
	 * description of an array. */
	if (rc == 0 && dkey != NULL && key_nr == 0 &&
	    (daos_is_array(obj->src->oid) || daos_is_kv(obj->src->oid)))
		rc = akey_copy(obj, dkey,
			       &(daos_key_t){.iov_buf = "0", .iov_buf_len = 1, .iov_len = 1});
	return rc;
}

/* --- widened directories --- */

static int
layout_exists(const struct cloning *all, daos_obj_id_t header, bool *ret_exists)
{
	daos_iod_t iod = dir_value_iod(DIR_LAYOUT_AKEY, strlen(DIR_LAYOUT_AKEY), DAOS_REC_ANY);
	struct dir_key key;
	daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, 0);
	struct source_object obj;
	int rc = source_object_open(all->copy->src, header, &obj);

	if (rc != 0)
		return rc;
	rc = obj.source->ops->fetch(&obj, &dkey, &iod, NULL, 0);
	source_object_close(&obj);
	*ret_exists = iod.iod_size != 0;
	return rc;
}

static bool
header_fits(const struct objects_copy *copy, daos_obj_id_t header)
{
	daos_handle_t oh;
	int rc = daos_obj_open(copy->dst_coh, header, DAOS_OO_RW, &oh, NULL);

	if (rc == 0)
		daos_obj_close(oh, NULL);
	return rc != -DER_INVAL;
}

/* Note a widened directory whose extension the destination cannot hold. Its base then gets all
 * names. Every extension has a header, so this looks at headers. */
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
object_walk(struct object *obj)
{
	int rc;

	obj->all->busy_nr++;
	rc = keys_copy(obj, NULL);
	obj->all->busy_nr--;
	return rc;
}

static int
object_exists(const struct source_object *obj, bool *ret_exists)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	char key[64];
	d_iov_t buf = {.iov_buf = key, .iov_buf_len = sizeof(key)};
	uint32_t nr = 0;
	int rc = 0;

	while (rc == 0 && nr == 0 && !daos_anchor_is_eof(&anchor)) {
		nr = 1;
		rc = obj->source->ops->list_keys(obj, NULL, &nr, &kd, &buf, &anchor);
	}
	*ret_exists = nr > 0 || rc == -DER_KEY2BIG;
	return rc == -DER_KEY2BIG ? 0 : rc;
}

static int
pair_copy(struct object obj)
{
	const bool completes = obj.all->copy->completes;
	bool exists = false;
	int rc = completes ? object_exists(obj.dst, &exists) : 0;

	if (rc != 0 || exists)
		return rc;
	obj.action = WRITE;
	rc = object_walk(&obj);
	obj.action = COMPARE;
	return rc == 0 && completes ? object_walk(&obj) : rc;
}

/* Punch the copy of an object if it differs from the source. If the source cannot be read, the copy
 * stays, because it may be the only whole one. */
static int
pair_prune(struct object obj)
{
	struct object copied = {.all = obj.all, .action = MEASURE, .src = obj.dst};
	int rc;

	obj.action = COMPARE;
	rc = object_walk(&obj);
	if (rc == -DER_CANCELED || rc == -DER_UNREACH || (rc != 0 && !obj.differs))
		return rc;
	if (rc == 0 && object_walk(&copied) == 0 && copied.shape == obj.shape)
		return 0;
	return daos_obj_punch(obj.dst->oh, DAOS_TX_NONE, 0, NULL);
}

static int
pair_run(struct cloning *all, daos_obj_id_t oid, int (*fn)(struct object obj))
{
	struct objects_copy *copy = all->copy;
	struct source_object src, dst = {
				      .source = &all->dst,
				      .oid = is_merged(all, oid) ? dir_with_groups(oid, 1) : oid,
				  };
	bool refused = false;
	int rc = source_object_open(copy->src, oid, &src);

	if (rc == 0) {
		rc = daos_obj_open(copy->dst_coh, dst.oid, DAOS_OO_RW, &dst.oh, NULL);
		refused = rc == -DER_INVAL;
		if (rc == 0) {
			rc = fn((struct object){.all = all, .src = &src, .dst = &dst});
			daos_obj_close(dst.oh, NULL);
		}
		source_object_close(&src);
	}
	if (rc != 0 && !copy->failed) {
		copy->failed = true;
		copy->failed_oid = oid;
		copy->class_refused = refused;
	}
	copy->done_nr++;
	return rc;
}

static int
object_count(void *arg, uint32_t lane, uint64_t idx)
{
	struct cloning *all = arg;

	all->copy->total_nr++;
	return merge_decide(all, all->oids[idx]);
}

static int
object_copy(void *arg, uint32_t lane, uint64_t idx)
{
	struct cloning *all = arg;
	const daos_obj_id_t oid = all->oids[idx];

	/* Such a header can be left out. Besides a layout, it has only the time, which the clone
	 * sets later, and traces of renames, which only the source's clients need. */
	if (oid_is_dir_header(oid) &&
	    (!header_fits(all->copy, oid) || is_merged(all, dir_of_header(oid)))) {
		all->copy->done_nr++;
		return 0;
	}
	return pair_run(all, oid, pair_copy);
}

static int
object_prune(void *arg, uint32_t lane, uint64_t idx)
{
	struct cloning *all = arg;

	return pair_run(all, all->oids[idx], pair_prune);
}

static int
objects_pass(struct cloning *all, const struct objects_source *listed, uint32_t lane_nr,
	     lane_fn *fn)
{
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OID_PAGE;

		rc = listed->ops->list(listed, all->oids, &nr, &anchor);
		if (rc == 0)
			rc = lanes_run(nr, lane_nr, fn, all);
		if (rc == 0)
			rc = tell(all->copy);
	}
	return rc;
}

int
objects_copy(struct objects_copy *copy)
{
	struct cloning all = {.copy = copy};
	int rc = objects_source_init(&all.dst, copy->dst_coh, 0);

	copy->done_nr = 0;
	if (rc == 0)
		rc = objects_pass(&all, copy->src, 1, object_count);
	copy->counted = true;
	if (rc == 0)
		rc = objects_pass(&all, copy->src, LANE_NR, object_copy);
	objects_source_fini(&all.dst);
	free(all.merged);
	return rc;
}

int
objects_prune(struct objects_copy *copy, daos_epoch_t dst_epoch)
{
	struct cloning all = {.copy = copy};
	int rc = objects_source_init(&all.dst, copy->dst_coh, dst_epoch);

	if (rc == 0)
		rc = objects_pass(&all, &all.dst, LANE_NR, object_prune);
	objects_source_fini(&all.dst);
	return rc;
}
