/*
 * Examining the array of a file for the checker (array.h). Chunk n has the dkey n, from 1 on. Chunk
 * 1 is in the array's home group, and chunk n in the group that comes n - 1 after it.
 */
#include "client/dfs/check/array.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/check/leak.h"

enum { READ_BYTES = 8 << 20 };

static int
chunk_note(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	struct array_survey *c = arg;
	uint64_t number, end = 0;
	int rc = dkey->iov_len == sizeof(number) ? bytes_end(oh, dkey, CELL_AKEY, &end) : ENOENT;

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	memcpy(&number, dkey->iov_buf, sizeof(number));
	c->nr++;
	c->has_first |= number == 1;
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

/* Decide whether an array with a lost group has lost its end. It has all its chunks before the
 * first lost group. If it was only appended to, its summary knows the last chunk. */
static int
end_judge(dfs_t *dfs, daos_obj_id_t oid, daos_size_t chunk_size, bool next_is_lost,
	  struct array_survey *s)
{
	const struct dfs_entry e = {.oid = oid, .mode = S_IFREG, .chunk_size = chunk_size};
	struct measure m;
	int rc = entry_measure(dfs, &e, &m);

	if (rc == 0 && m.size == (s->last - 1) * chunk_size + s->last_end)
		s->state = ARRAY_WHOLE;
	else if (rc == EIO && s->has_first)
		s->state = s->last_end < chunk_size || !next_is_lost ? ARRAY_UNCERTAIN_END
								     : ARRAY_MAYBE_CUT;
	return rc == EIO ? 0 : rc;
}

int
array_survey(dfs_t *dfs, daos_obj_id_t oid, daos_size_t chunk_size, struct array_survey *ret_s)
{
	struct array_survey *s = ret_s;
	uint64_t first_lost = UINT64_MAX; /* the number of that group */
	int rc;

	*s = (struct array_survey){.state = ARRAY_WHOLE};
	rc = dkeys_each(dfs, oid, chunk_note, s);
	if (rc != EIO)
		return rc;
	*s = (struct array_survey){.state = ARRAY_DAMAGED};
	for (uint32_t group = 0; group < daos_obj_id2grp_nr(oid); group++) {
		rc = group_dkeys_each(dfs, oid, group, chunk_note, s);
		if (rc == EIO)
			first_lost = min(first_lost, group);
		else if (rc != 0)
			return rc;
		if (first_lost == 0 || s->last > first_lost)
			return 0;
	}
	if (s->nr == 0)
		return 0;
	return end_judge(dfs, oid, chunk_size != 0 ? chunk_size : s->longest, s->last == first_lost,
			 s);
}

int
array_state_of(dfs_t *dfs, const struct dfs_entry *e, enum array_state *ret_state)
{
	struct array_survey s = {.state = ARRAY_WHOLE};
	int rc = dkeys_each(dfs, entry_array(e), NULL, NULL);

	if (rc == EIO)
		rc = array_survey(dfs, entry_array(e), chunk_for_new(dfs, NULL, e->chunk_size), &s);
	*ret_state = s.state;
	return rc;
}

/* --- reading --- */

enum { UNREADABLE = -1 };

static int
chunk_read(daos_handle_t oh, daos_key_t *dkey, void *buf)
{
	uint64_t end = 0;
	int rc = bytes_end(oh, dkey, CELL_AKEY, &end);

	for (uint64_t off = 0; rc == 0 && off < end; off += READ_BYTES) {
		daos_recx_t recx = {.rx_idx = off, .rx_nr = min(end - off, READ_BYTES)};
		daos_iod_t iod = {
		    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
		d_iov_t iov;

		d_iov_set(&iod.iod_name, CELL_AKEY, strlen(CELL_AKEY));
		d_iov_set(&iov, buf, recx.rx_nr);
		rc = daos_der2errno(daos_obj_fetch(oh, DAOS_TX_NONE, 0, dkey, 1, &iod,
						   &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
						   NULL, NULL));
	}
	return rc == EIO ? UNREADABLE : rc == ENOENT ? 0 : rc;
}

int
array_chunks_read(dfs_t *dfs, daos_obj_id_t oid)
{
	void *buf = malloc(READ_BYTES);
	int rc = buf == NULL ? ENOMEM : dkeys_left_each(dfs, oid, chunk_read, buf);

	free(buf);
	return rc == UNREADABLE ? EIO : rc == EIO ? 0 : rc;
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
	sizes->largest = max(sizes->largest, size);
	if (size != 0 && sizes->nr < CHUNK_SIZES_MAX && !chunk_sizes_have(sizes, size))
		sizes->v[sizes->nr++] = size;
}

/*
 * Do the chunks show that the longest one has the file's chunk size?
 *
 * In a file without holes, all chunks but the last end at the chunk size. But a file that has a
 * record at the start of each chunk looks the same. Chunks of equal length therefore show nothing
 * if another file has larger ones, and a size that nothing else uses needs more evidence.
 */
static bool
chunks_show_size(const struct array_survey *s, const struct chunk_sizes *in_use)
{
	const bool last_is_short = s->last_end < s->longest;
	const bool is_power = (s->longest & (s->longest - 1)) == 0;

	if (s->nr != s->last || s->longest_nr + last_is_short != s->nr ||
	    (!last_is_short && in_use->largest > s->longest))
		return false;
	if (chunk_sizes_have(in_use, s->longest))
		return true;
	return is_power && last_is_short && (s->nr > 2 || s->longest > in_use->v[0]);
}

daos_size_t
chunk_size_shown(const struct array_survey *s, const struct chunk_sizes *in_use)
{
	const daos_size_t usual = in_use->v[0];
	const daos_size_t fitting = (max(s->longest, 1) + usual - 1) / usual * usual;

	/* With a single chunk, any size gives the same contents. A size above the limit would make
	 * other files uncertain. */
	if (s->last <= 1)
		return in_use->limit >= max(s->longest, 2) ? min(fitting, in_use->limit) : fitting;
	if (s->longest == in_use->limit)
		return s->longest;
	return !in_use->needs_proof && chunks_show_size(s, in_use) ? s->longest : 0;
}
