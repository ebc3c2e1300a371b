/*
 * SEEK_DATA and SEEK_HOLE, from the extents of a file's chunks. The answers may count holes as
 * data, as POSIX allows: in a small file, and in a long file of which every chunk exists.
 */
#include "client/dfs/data/seek.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/data/data.h"

enum {
	SEEK_BLOCK_BYTES = 4096,
	EXTENT_PAGE = 64,
	KEY_PAGE = 512,
	PROBES_MAX = 8,    /* empty chunks in a row, before the chunks are listed instead */
	DENSE_CHUNKS = 64, /* a file with more is not searched for holes within chunks */
};

struct seeker {
	daos_handle_t oh;
	uint64_t chunk_bytes, size;
	bool data;            /* true: it seeks data; false: a hole */
	uint64_t block_bytes; /* a hole consists of whole blocks */
	uint64_t at;          /* the answer, or the offset below which there is none */
};

/* Search the chunk of *off, and move *off to the next chunk that can matter. */
static int
chunk_search(struct seeker *s, uint64_t *off, bool *ret_found)
{
	uint64_t base = *off - *off % s->chunk_bytes, end = base + s->chunk_bytes;
	uint64_t number = base / s->chunk_bytes + 1;
	daos_recx_t recxs[EXTENT_PAGE];
	daos_anchor_t anchor = {0};
	daos_key_t dkey, akey;
	bool found = false;

	d_iov_set(&dkey, &number, sizeof(number));
	d_iov_set(&akey, "0", 1);
	while (!found && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = EXTENT_PAGE;
		daos_size_t cell_bytes = 0;
		int rc = daos_obj_list_recx(s->oh, DAOS_TX_NONE, &dkey, &akey, &cell_bytes, &nr,
					    recxs, NULL, &anchor, true, NULL);

		if (rc == -DER_NONEXIST)
			break;
		if (rc != 0)
			return daos_der2errno(rc);
		for (uint32_t i = 0; !found && i < nr; i++) {
			uint64_t from = base + recxs[i].rx_idx, to = from + recxs[i].rx_nr;

			if (to <= s->at)
				continue;
			found = s->data || from >= s->at + s->block_bytes;
			if (s->data)
				s->at = MAX(s->at, from - from % s->block_bytes);
			else if (!found)
				s->at = roundup(to, s->block_bytes);
		}
	}
	*ret_found = found || (!s->data && end >= s->at + s->block_bytes);
	*off = MAX(end, s->at);
	return 0;
}

/* Move *off, which begins a chunk, to the first chunk from there on that exists. */
static int
chunks_skip(const struct seeker *s, uint64_t *off)
{
	struct page {
		daos_key_desc_t kds[KEY_PAGE];
		uint64_t numbers[KEY_PAGE];
	} *page = malloc(sizeof(*page));
	uint64_t first = *off / s->chunk_bytes + 1, best = (s->size - 1) / s->chunk_bytes + 1;
	daos_anchor_t anchor = {0};
	int rc = page == NULL ? ENOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = KEY_PAGE;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, page->numbers, sizeof(page->numbers));
		rc = daos_der2errno(
		    daos_obj_list_dkey(s->oh, DAOS_TX_NONE, &nr, page->kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			if (page->numbers[i] >= first && page->numbers[i] < best)
				best = page->numbers[i];
	}
	free(page);
	if (best > first)
		*off = (best - 1) * s->chunk_bytes;
	return rc;
}

static int
search(dfs_t *dfs, daos_obj_id_t oid, struct seeker *s, uint64_t *off)
{
	const uint64_t from = *off;
	bool found = false;
	int rc = object_open(dfs, oid, &s->oh);

	if (rc != 0)
		return rc;
	s->at = *off -= *off % s->block_bytes;
	for (uint32_t nr = 1; rc == 0 && !found && *off < s->size; nr++) {
		if (s->data && nr % PROBES_MAX == 0)
			rc = chunks_skip(s, off);
		if (rc == 0)
			rc = chunk_search(s, off, &found);
	}
	daos_obj_close(s->oh, NULL);
	*off = s->data && !found ? s->size : MAX(from, s->at);
	return rc;
}

/* Is the hole at off a real one? If the file has changed since `before`, it may be a step of a
 * write or truncation. The read waits for one that is still in progress. */
static bool
hole_is_certain(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, const struct stat *before)
{
	daos_size_t got = 0;
	struct stat st;
	char byte = 0;

	if (dfs->epoch != 0)
		return true;
	if (read_buffer(dfs, obj, &byte, 1, off, &got, NULL) == 0 && (got == 0 || byte != 0))
		return false;
	return dfs_ostat(dfs, obj, &st) == 0 && st.st_size == before->st_size &&
	       st.st_ctim.tv_sec == before->st_ctim.tv_sec &&
	       st.st_ctim.tv_nsec == before->st_ctim.tv_nsec;
}

static int
seek_by_blocks(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, int whence, uint64_t block_bytes,
	       daos_off_t *ret_off)
{
	struct seeker s = {.data = whence == SEEK_DATA, .block_bytes = block_bytes};
	const daos_off_t from = off;
	struct stat st;
	bool dense;
	int rc = S_ISREG(obj->mode) ? delegs_settle_data(dfs, obj->inode) : EINVAL;

	if (rc == 0)
		rc = dfs_ostat(dfs, obj, &st);
	if (rc != 0)
		return rc;
	s.size = st.st_size;
	s.chunk_bytes = st.st_blksize;
	if (off >= s.size)
		return ENXIO;
	dense = (inode_entry(obj->inode).flags & E_SMALL) != 0 ||
		((uint64_t)st.st_blocks * 512 >= s.size && s.size / s.chunk_bytes > DENSE_CHUNKS);
	if (!dense)
		rc = search(dfs, inode_array(obj->inode), &s, &off);
	else if (!s.data)
		off = s.size;
	if (rc == 0 && s.data && off > from && !hole_is_certain(dfs, obj, from, &st))
		off = from;
	else if (rc == 0 && !s.data && off == from && !hole_is_certain(dfs, obj, from, &st))
		off = roundup(off + s.chunk_bytes - off % s.chunk_bytes, block_bytes);
	*ret_off = off < s.size ? off : s.size;
	return rc == 0 && s.data && off >= s.size ? ENXIO : rc;
}

int
dfs_seek(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, int whence, daos_off_t *ret_off)
{
	return seek_by_blocks(dfs, obj, off, whence, 1, ret_off);
}

int
dfs_seek_blocks(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, int whence, daos_off_t *ret_off)
{
	return seek_by_blocks(dfs, obj, off, whence, SEEK_BLOCK_BYTES, ret_off);
}
