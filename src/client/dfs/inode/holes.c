/*
 * Truncating a file at its first hole, after the mount that delayed its writes has died. That mount
 * stored several buffers at once, so each hole is a lost one (../behind/README.md).
 *
 * The chunks are removed from the end, in transactions that also read the inode. A client that
 * stalls here thus removes nothing after another one has cleared the flag, and one that dies leaves
 * the hole for the next. A read-only mount or a snapshot cannot cut, so it ends the file at the
 * hole for each call.
 */
#include "client/dfs/inode/holes.h"

#include <errno.h>

#include <daos/common.h>

#include "client/array/merge.h"
#include "client/cont/adopt.h"
#include "client/dfs/delayed/state.h"
#include "proto/feature.h"

enum { EXTENT_PAGE = 64, STEP_CHUNKS = 32 };

struct cut {
	struct dfs_inode *inode;
	uint64_t delayer;
	daos_handle_t oh;
	daos_size_t chunk_bytes;
	daos_size_t size;
	daos_off_t keep; /* the size after the next step */
	bool is_over;    /* another client has ended the delay */
};

/* A mount with the log stores its buffers in order, so a crash leaves no hole. */
uint32_t
delay_dense_flag(dfs_t *dfs)
{
	return dfs->behind != NULL && !dfs->behind->ordered ? E_DENSE : 0;
}

static bool
may_have_holes(const struct dfs_entry *e, uint64_t delayer)
{
	return (e->flags & (E_DELAYED | E_DENSE | E_SMALL)) == (E_DELAYED | E_DENSE) &&
	       e->delayer == delayer;
}

/* Advance *off, which is the start of a chunk, to the first hole in that chunk or to the end of its
 * data. */
static int
chunk_pass(const struct cut *c, daos_off_t *off)
{
	const daos_off_t base = *off;
	uint64_t number = base / c->chunk_bytes + 1;
	daos_recx_t recxs[EXTENT_PAGE];
	daos_anchor_t anchor = {0};
	daos_key_t dkey, akey;

	d_iov_set(&dkey, &number, sizeof(number));
	d_iov_set(&akey, "0", 1);
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = EXTENT_PAGE;
		const int rc =
		    daos_obj_list_recx(c->oh, DAOS_TX_NONE, &dkey, &akey, &(daos_size_t){0}, &nr,
				       recxs, NULL, &anchor, true, NULL);

		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
		for (uint32_t i = 0; i < nr; i++) {
			if (base + recxs[i].rx_idx > *off)
				return 0;
			*off = max(*off, base + recxs[i].rx_idx + recxs[i].rx_nr);
		}
	}
	return 0;
}

static int
hole_find(const struct cut *c, daos_off_t *ret_off)
{
	daos_off_t off = c->size - min(c->size, DENSE_WINDOW_BYTES), base;
	int rc;

	off -= off % c->chunk_bytes;
	do {
		base = off;
		rc = chunk_pass(c, &off);
	} while (rc == 0 && off == base + c->chunk_bytes && off < c->size);
	*ret_off = off;
	return rc;
}

bool
delay_hides_holes(const dfs_t *dfs, const struct dfs_inode *inode)
{
	struct dfs_entry e;

	if ((dfs->amode != O_RDONLY && dfs->epoch == 0) || dfs->helps)
		return false;
	e = inode_entry(inode);
	return may_have_holes(&e, e.delayer);
}

bool
dfs_obj_hides_holes(const dfs_obj_t *obj)
{
	return delay_hides_holes(obj->dfs, obj->inode);
}

int
delay_size_limit(dfs_t *dfs, struct dfs_inode *inode, daos_off_t end, daos_size_t *size)
{
	struct dfs_entry e = inode_entry(inode);
	struct cut c = {.delayer = e.delayer, .size = *size};
	daos_off_t hole;
	int rc;

	if (!delay_hides_holes(dfs, inode) || end <= *size - min(*size, DENSE_WINDOW_BYTES))
		return 0;
	c.chunk_bytes = chunk_for_new(dfs, NULL, e.chunk_size);
	rc = object_open(dfs, entry_array(&e), &c.oh);
	if (rc != 0)
		return rc;
	rc = hole_find(&c, &hole);
	daos_obj_close(c.oh, NULL);
	if (rc != 0 || hole >= *size)
		return rc;
	/* A program may have made that hole after the delay. */
	rc = inode_read(dfs, inode, DAOS_TX_NONE, &(struct entry_more){.fresh = true}, &e, NULL);
	if (rc == 0 && may_have_holes(&e, c.delayer))
		*size = hole;
	return rc == ENOENT ? 0 : rc;
}

static int
chunk_cut(const struct cut *c, daos_handle_t th, uint64_t chunk)
{
	const daos_off_t base = chunk * c->chunk_bytes;
	uint64_t number = chunk + 1;
	daos_recx_t rest;
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &rest};
	daos_key_t dkey;

	d_iov_set(&dkey, &number, sizeof(number));
	if (c->keep <= base)
		return daos_obj_punch_dkeys(c->oh, th, 0, 1, &dkey, NULL);
	rest = (daos_recx_t){.rx_idx = c->keep - base, .rx_nr = base + c->chunk_bytes - c->keep};
	d_iov_set(&iod.iod_name, "0", 1);
	return daos_obj_update(c->oh, th, 0, &dkey, 1, &iod, NULL, NULL);
}

static int
step_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct cut *c = arg;
	struct dfs_entry e;
	int rc = inode_read(dfs, c->inode, th, NULL, &e, NULL);

	c->is_over = rc == 0 && !may_have_holes(&e, c->delayer);
	for (uint64_t chunk = c->keep / c->chunk_bytes;
	     rc == 0 && !c->is_over && chunk <= (c->size - 1) / c->chunk_bytes; chunk++)
		rc = daos_der2errno(chunk_cut(c, th, chunk));
	return rc;
}

/* Get the array's size. dc_array_fence() first makes the servers decide the dead mount's last
 * updates. */
static int
size_find(dfs_t *dfs, struct cut *c)
{
	daos_handle_t array;
	int rc = file_array(dfs, c->inode, &array);

	if (rc == 0)
		rc = daos_der2errno(dc_array_fence(array, &(daos_epoch_t){0}));
	return rc != 0 ? rc
		       : daos_der2errno(daos_array_get_size(array, DAOS_TX_NONE, &c->size, NULL));
}

int
delay_cut(dfs_t *dfs, struct dfs_inode *inode, uint64_t delayer)
{
	struct cut c = {.inode = inode, .delayer = delayer};
	struct dfs_entry e;
	daos_off_t hole;
	int rc =
	    inode_read(dfs, inode, DAOS_TX_NONE, &(struct entry_more){.fresh = true}, &e, NULL);

	if (rc != 0 || !may_have_holes(&e, delayer))
		return rc;
	c.chunk_bytes = chunk_for_new(dfs, NULL, e.chunk_size);
	rc = size_find(dfs, &c);
	if (rc == 0)
		rc = object_open(dfs, entry_array(&e), &c.oh);
	if (rc != 0)
		return rc;
	for (rc = hole_find(&c, &hole); rc == 0 && !c.is_over && c.size > hole; c.size = c.keep) {
		const uint64_t last = (c.size - 1) / c.chunk_bytes;

		c.keep = max(hole, (last - min(last, STEP_CHUNKS - 1)) * c.chunk_bytes);
		rc = tx_run(dfs, step_tx, &c);
	}
	daos_obj_close(c.oh, NULL);
	return rc;
}
