/* Looking into objects without a name: see leak.h. FORMAT.md and client/array have the keys. */
#include "client/dfs/check/leak.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/migrate/guard.h"
#include "client/dfs/mount/mount.h"

enum { KEY_PAGE = 16, EXTENT_PAGE = 64, ENOUGH = -1 };

#define CELL_AKEY "0"

/* 0 goes on. */
typedef int key_fn(daos_handle_t oh, daos_key_t *dkey, void *arg);

/* E2BIG: a key is longer than a name. */
static int
dkeys_each(dfs_t *dfs, daos_obj_id_t oid, key_fn *fn, void *arg)
{
	char buf[KEY_PAGE * DFS_MAX_NAME];
	daos_key_desc_t kds[KEY_PAGE];
	daos_anchor_t anchor = {0};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;
	int rc = daos_der2errno(daos_obj_open(dfs->coh, oid, DAOS_OO_RW, &oh, NULL));

	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = KEY_PAGE;
		char *at = buf;

		d_iov_set(&iov, buf, sizeof(buf));
		rc = daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL);
		rc = rc == -DER_KEY2BIG ? E2BIG : daos_der2errno(rc);
		for (uint32_t i = 0; rc == 0 && i < nr; at += kds[i++].kd_key_len) {
			daos_key_t dkey;

			d_iov_set(&dkey, at, kds[i].kd_key_len);
			rc = dkey.iov_len > DFS_MAX_NAME ? E2BIG : fn(oh, &dkey, arg);
		}
	}
	daos_obj_close(oh, NULL);
	return rc;
}

/* Where the bytes under an akey end. ENOENT: there are none. */
static int
bytes_end(daos_handle_t oh, daos_key_t *dkey, const char *name, uint64_t *ret_end)
{
	daos_epoch_range_t epochs[EXTENT_PAGE];
	daos_recx_t extents[EXTENT_PAGE];
	daos_anchor_t anchor = {0};
	uint64_t end = 0;
	daos_key_t akey;

	d_iov_set(&akey, (void *)name, strlen(name));
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = EXTENT_PAGE;
		daos_size_t cell_size = 0;
		int rc = daos_obj_list_recx(oh, DAOS_TX_NONE, dkey, &akey, &cell_size, &nr, extents,
					    epochs, &anchor, true, NULL);

		if (rc != 0)
			return rc == -DER_INVAL ? ENOENT : daos_der2errno(rc);
		for (uint32_t i = 0; cell_size == 1 && i < nr; i++)
			end = max(end, extents[i].rx_idx + extents[i].rx_nr);
	}
	*ret_end = end;
	return end != 0 ? 0 : ENOENT;
}

/* --- who has stored it --- */

static int
first_has(daos_handle_t oh, daos_key_t *dkey, void *akey)
{
	int rc = bytes_end(oh, dkey, akey, &(uint64_t){0});

	return rc == 0 ? ENOUGH : rc;
}

static int
is_side_key(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	const char *key = dkey->iov_buf;
	const size_t len = dkey->iov_len;

	if (len == 1 && (key[0] == 'i' || key[0] == TICKET_DKEY[0] || key[0] == OWNER_DKEY[0]))
		return first_has(oh, dkey, INODE_AKEY);
	return (len == 2 || len == 3) && key[0] == 't' && isdigit((unsigned char)key[1]) &&
		       isdigit((unsigned char)key[len - 1])
		   ? 0
		   : ENOENT;
}

int
leak_kind_of(dfs_t *dfs, daos_obj_id_t oid, enum leak_kind *ret_kind)
{
	int rc = ENOENT;

	if (oid_is_dir_header(oid)) {
		*ret_kind = LEAK_SIDE;
		return 0;
	}
	switch (daos_obj_id2type(oid)) {
	case DAOS_OT_ARRAY_BYTE:
		*ret_kind = LEAK_FILE;
		rc = dkeys_each(dfs, oid, first_has, CELL_AKEY);
		break;
	case DAOS_OT_MULTI_HASHED:
		*ret_kind = LEAK_DIRECTORY;
		rc = dkeys_each(dfs, oid, first_has, INODE_AKEY);
		break;
	case DAOS_OT_DKEY_LEXICAL:
		*ret_kind = LEAK_SIDE;
		rc = is_orphan_object(oid) ? 0 : dkeys_each(dfs, oid, is_side_key, NULL);
		break;
	default:
		break;
	}
	if (rc != ENOENT && rc != E2BIG)
		return rc == ENOUGH || rc == EIO ? 0 : rc;
	*ret_kind = LEAK_FOREIGN;
	return 0;
}

static int
name_punch(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	return daos_der2errno(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, dkey, NULL));
}

int
leak_names_remove(dfs_t *dfs, daos_obj_id_t dir)
{
	return dkeys_each(dfs, dir, name_punch, NULL);
}

/* --- the chunk size --- */

static bool
chunk_sizes_have(const struct chunk_sizes *sizes, daos_size_t size)
{
	for (uint32_t i = 0; i < sizes->nr; i++)
		if (sizes->v[i] == size)
			return true;
	return false;
}

void
chunk_sizes_add(struct chunk_sizes *sizes, daos_size_t size)
{
	if (size != 0 && sizes->nr < CHUNK_SIZES_MAX && !chunk_sizes_have(sizes, size))
		sizes->v[sizes->nr++] = size;
}

struct chunks {
	uint64_t nr;
	uint64_t last, last_end; /* the highest dkey, and where its bytes end */
	uint64_t longest, longest_nr;
};

static int
chunk_note(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	struct chunks *c = arg;
	uint64_t number, end = 0;
	int rc = dkey->iov_len == sizeof(number) ? bytes_end(oh, dkey, CELL_AKEY, &end) : ENOENT;

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	memcpy(&number, dkey->iov_buf, sizeof(number));
	c->nr++;
	if (number > c->last) {
		c->last = number;
		c->last_end = end;
	}
	if (end > c->longest) {
		c->longest = end;
		c->longest_nr = 0;
	}
	c->longest_nr += end == c->longest;
	return 0;
}

/*
 * In a file without holes, all chunks but the last end at the chunk size. A file that has a piece
 * at the start of each chunk looks the same, so a size that nothing else uses needs more evidence.
 */
static bool
chunks_show_size(const struct chunks *c, const struct chunk_sizes *in_use)
{
	const bool last_is_short = c->last_end < c->longest;

	if (c->nr != c->last || c->longest_nr + last_is_short != c->nr)
		return false;
	if (chunk_sizes_have(in_use, c->longest))
		return true;
	if (c->longest < in_use->v[0])
		return c->nr > 2 && last_is_short;
	return c->nr > 2 || (c->longest & (c->longest - 1)) == 0;
}

int
leak_chunk_guess(dfs_t *dfs, daos_obj_id_t oid, const struct chunk_sizes *in_use,
		 struct chunk_guess *ret_guess)
{
	struct chunks c = {0};
	int rc = dkeys_each(dfs, oid, chunk_note, &c);

	if (rc != 0)
		return rc;
	*ret_guess = (struct chunk_guess){.least = c.longest};
	if (c.last <= 1)
		ret_guess->size = max(c.longest, in_use->v[0]);
	else if (chunks_show_size(&c, in_use))
		ret_guess->size = c.longest;
	return 0;
}
