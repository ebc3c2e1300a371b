/*
 * A buffer that gathers the writes to one file (extents.h). Only written bytes are sent, because
 * another client may have written the bytes between them.
 */
#include "client/dfs/stream/extents.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/entry/inode_table.h"

enum { PART_BYTES = 512 << 10 };

/* Return the range that shares a byte with the given one, or NULL. *ret_at gets the offset of its
 * data in x->data. */
static const daos_range_t *
range_meeting(const struct extents *x, off_t off, size_t size, size_t *ret_at)
{
	const off_t end = off + (off_t)size;

	*ret_at = 0;
	if (end <= x->low || off >= x->high)
		return NULL;
	for (uint32_t i = 0; i < x->nr; *ret_at += x->ranges[i++].rg_len) {
		const daos_range_t *rg = &x->ranges[i];

		if ((daos_off_t)off < rg->rg_idx + rg->rg_len && (daos_off_t)end > rg->rg_idx)
			return rg;
	}
	return NULL;
}

bool
extents_meet(const struct extents *x, off_t off, size_t size)
{
	return range_meeting(x, off, size, &(size_t){0}) != NULL;
}

bool
extents_end_at(const struct extents *x, off_t off)
{
	return x->nr > 0 &&
	       x->ranges[x->nr - 1].rg_idx + x->ranges[x->nr - 1].rg_len == (daos_off_t)off;
}

bool
extents_overwrite(struct extents *x, const char *data, size_t size, off_t off)
{
	size_t at;
	const daos_range_t *rg = range_meeting(x, off, size, &at);

	if (rg == NULL || (daos_off_t)off < rg->rg_idx ||
	    (daos_off_t)off + size > rg->rg_idx + rg->rg_len)
		return false;
	memcpy(x->data + at + (off - rg->rg_idx), data, size);
	return true;
}

bool
extents_resize(struct extents *x, size_t cap)
{
	char *more = cap == x->cap ? x->data : realloc(x->data, cap);

	if (more == NULL)
		return false;
	x->data = more;
	x->cap = cap;
	return true;
}

static bool
ranges_grow(struct extents *x)
{
	daos_range_t *more;

	if (x->ranges != NULL && x->nr < x->range_cap)
		return true;
	more = reallocarray(x->ranges, 2 * x->nr + 1, sizeof(*x->ranges));
	if (more == NULL)
		return false;
	x->ranges = more;
	x->range_cap = 2 * x->nr + 1;
	return true;
}

int
extents_add(struct extents *x, const char *data, size_t size, off_t off)
{
	if (!ranges_grow(x))
		return ENOMEM;
	if (data != x->data + x->bytes)
		memcpy(x->data + x->bytes, data, size);
	x->bytes += size;
	x->low = x->nr == 0 ? off : min(x->low, off);
	x->high = max(x->high, off + (off_t)size);
	if (extents_end_at(x, off))
		x->ranges[x->nr - 1].rg_len += size;
	else
		x->ranges[x->nr++] = (daos_range_t){.rg_idx = off, .rg_len = size};
	return 0;
}

struct piece {
	daos_off_t off;
	d_iov_t iov;
};

static int
piece_compare(const void *a, const void *b)
{
	const struct piece *p = a, *q = b;

	return (p->off > q->off) - (p->off < q->off);
}

/* Write the ranges in the order of the file. Those of one chunk then share a request, and may make
 * whole stripes. */
static int
sorted_write(const struct extents *x, dfs_obj_t *obj, file_write_fn io, struct piece *pieces,
	     d_iov_t *iovs, daos_range_t *ranges)
{
	struct extents sorted = {.ranges = ranges};
	char *data = x->data;

	for (uint32_t i = 0; i < x->nr; data += x->ranges[i++].rg_len) {
		pieces[i].off = x->ranges[i].rg_idx;
		d_iov_set(&pieces[i].iov, data, x->ranges[i].rg_len);
	}
	qsort(pieces, x->nr, sizeof(*pieces), piece_compare);
	for (uint32_t i = 0; i < x->nr; i++) {
		iovs[i] = pieces[i].iov;
		if (!extents_end_at(&sorted, (off_t)pieces[i].off))
			ranges[sorted.nr++] = (daos_range_t){.rg_idx = pieces[i].off};
		ranges[sorted.nr - 1].rg_len += iovs[i].iov_len;
	}
	return io(obj, &(dfs_iod_t){.iod_nr = sorted.nr, .iod_rgs = ranges},
		  &(d_sg_list_t){.sg_nr = x->nr, .sg_iovs = iovs});
}

static bool
is_sorted(const struct extents *x)
{
	for (uint32_t i = 1; i < x->nr; i++)
		if (x->ranges[i].rg_idx < x->ranges[i - 1].rg_idx)
			return false;
	return true;
}

static int
whole_write(const struct extents *x, dfs_obj_t *obj, file_write_fn io)
{
	const size_t each = sizeof(struct piece) + sizeof(d_iov_t) + sizeof(daos_range_t);
	struct piece *pieces = is_sorted(x) ? NULL : calloc(x->nr, each);
	d_iov_t iov, *iovs;
	int rc;

	if (pieces == NULL) {
		d_iov_set(&iov, x->data, x->bytes);
		return io(obj, &(dfs_iod_t){.iod_nr = x->nr, .iod_rgs = x->ranges},
			  &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov});
	}
	iovs = (d_iov_t *)(pieces + x->nr);
	rc = sorted_write(x, obj, io, pieces, iovs, (daos_range_t *)(iovs + x->nr));
	free(pieces);
	return rc;
}

/* Write the extents in calls of at most PART_BYTES. A range that does not fit into one is cut. */
static int
parts_write(const struct extents *x, dfs_obj_t *obj, file_write_fn io)
{
	struct extents part = {.data = x->data};
	int rc = 0;

	for (const daos_range_t *rg = x->ranges; rc == 0 && rg < x->ranges + x->nr; rg++) {
		for (size_t done = 0, len; rc == 0 && done < rg->rg_len; done += len) {
			len = min(rg->rg_len - done, PART_BYTES - part.bytes);
			rc = extents_add(&part, part.data + part.bytes, len,
					 (off_t)(rg->rg_idx + done));
			if (rc != 0 || (part.bytes < PART_BYTES &&
					part.data + part.bytes < x->data + x->bytes))
				continue;
			rc = whole_write(&part, obj, io);
			part.data += part.bytes;
			extents_clear(&part);
		}
	}
	free(part.ranges);
	return rc;
}

/* After E2BIG the extents are written in parts. A target logs small extents, and without a bulk
 * tier all of them. Those of one chunk may then exceed a log record, although each of the program's
 * writes would have fitted. */
int
extents_write(const struct extents *x, dfs_obj_t *obj, file_write_fn io)
{
	int rc = whole_write(x, obj, io);

	return rc == E2BIG ? parts_write(x, obj, io) : rc;
}

void
extents_clear(struct extents *x)
{
	x->nr = x->bytes = x->low = x->high = 0;
}

void
extents_fini(struct extents *x)
{
	free(x->data);
	free(x->ranges);
	*x = (struct extents){0};
}
