/*
 * The data of one file. It goes in segments, and the blocks of a segment are in flight together.
 *
 * After each segment but the last, an extended attribute of the unfinished copy records how far it
 * is durable, and which version of the source it was made from. A later run goes on from there.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cli/daos/mover/copy.h"

#define RESUME_XATTR "user.daos-copy.resume" /* "INODE SIZE SECONDS.NANOSECONDS OFFSET" */

enum {
	SEGMENT_BYTES = 64 << 20,
	BLOCK_LANES_MAX = 16,
	BLOCK_MAX_BYTES = 8 << 20,
	PAGE_BYTES = 4096,
	HOLE_MIN_BYTES = 64 << 10, /* between data; fewer zeros are not worth another write */
	RESUME_TEXT_SIZE = 128,
};

struct segment {
	struct file_pair *pair;
	uint64_t off, end;
	uint64_t block_bytes, lane_bytes;
	uint64_t written_end;
};

static uint64_t
size_of(const struct file_pair *pair)
{
	return (uint64_t)pair->item->entry->st.st_size;
}

static bool
may_have_holes(const struct file_pair *pair)
{
	return (uint64_t)pair->item->entry->st.st_blocks * S_BLKSIZE < size_of(pair);
}

static int
failed(struct file_pair *pair, const char *step, int rc)
{
	if (rc != 0 && pair->step == NULL)
		pair->step = step;
	return rc;
}

static void
passed(struct file_pair *pair, uint64_t bytes)
{
	pair->passed_bytes += bytes;
	pair->item->copy->done_bytes += bytes;
}

/* --- going on after an interruption --- */

static size_t
source_text(const struct file_pair *pair, char text[RESUME_TEXT_SIZE])
{
	const struct stat *st = &pair->item->entry->st;

	return (size_t)snprintf(text, RESUME_TEXT_SIZE, "%ju %jd %jd.%09ld ", (uintmax_t)st->st_ino,
				(intmax_t)st->st_size, (intmax_t)st->st_mtim.tv_sec,
				st->st_mtim.tv_nsec);
}

uint64_t
data_resume_off(const struct file_pair *pair)
{
	char source[RESUME_TEXT_SIZE], text[RESUME_TEXT_SIZE] = "";
	size_t len = source_text(pair, source), size = sizeof(text) - 1;
	uint64_t off;

	if (pair->dst.fs->ops->get_xattr(&pair->dst, RESUME_XATTR, text, &size) != 0 ||
	    strncmp(text, source, len) != 0)
		return 0;
	off = strtoull(text + len, NULL, 10);
	return off < size_of(pair) ? off : 0;
}

/* Without extended attributes, a later run begins the file anew. */
static int
resume_record(struct file_pair *pair, uint64_t off, bool *recorded)
{
	char text[RESUME_TEXT_SIZE];
	size_t len = source_text(pair, text);
	int rc = pair->dst.fs->ops->sync(&pair->dst);

	snprintf(text + len, sizeof(text) - len, "%" PRIu64, off);
	if (rc == 0 &&
	    pair->dst.fs->ops->set_xattr(&pair->dst, RESUME_XATTR, text, strlen(text)) == 0)
		*recorded = true;
	return failed(pair, "write the copy", rc);
}

/* --- blocks --- */

static struct fs_range
block_of(const struct segment *s, uint32_t lane, uint64_t idx)
{
	uint64_t off = s->off + idx * s->block_bytes;

	return (struct fs_range){
	    .buf = s->pair->item->buf + lane * s->lane_bytes,
	    .off = off,
	    .len = MIN(s->block_bytes, s->end - off),
	};
}

static bool
is_hole(const struct file_pair *pair, const struct fs_node *file, struct fs_range block)
{
	return may_have_holes(pair) && size_of(pair) > LANE_BYTES &&
	       file->fs->ops->next_data(file, block.off) >= block.off + block.len;
}

static bool
page_is_zero(struct fs_range block, uint64_t at)
{
	static const uint8_t zeros[PAGE_BYTES];

	return memcmp((uint8_t *)block.buf + at, zeros, MIN(PAGE_BYTES, block.len - at)) == 0;
}

/* The next part of the block from `at` on that is not zeros; its length is 0 if there is none. */
static struct fs_range
data_in(struct fs_range block, uint64_t at)
{
	uint64_t end;

	while (at < block.len && page_is_zero(block, at))
		at += PAGE_BYTES;
	at = MIN(at, block.len);
	end = at;
	for (uint64_t page = at; page < block.len && page - end < HOLE_MIN_BYTES;
	     page += PAGE_BYTES)
		if (!page_is_zero(block, page))
			end = MIN(page + PAGE_BYTES, block.len);
	return (struct fs_range){(uint8_t *)block.buf + at, block.off + at, end - at};
}

static int
block_write(struct segment *s, struct fs_range block)
{
	struct file_pair *pair = s->pair;

	for (uint64_t at = 0; at < block.len;) {
		struct fs_range part = may_have_holes(pair) ? data_in(block, at) : block;
		int rc;

		if (part.len == 0)
			break;
		rc = pair->dst.fs->ops->write(&pair->dst, part);
		if (rc != 0)
			return failed(pair, "write the copy", rc);
		pair->item->copy->moved_bytes += part.len;
		s->written_end = MAX(s->written_end, part.off + part.len);
		at = part.off + part.len - block.off;
	}
	return 0;
}

static int
block_copy(void *arg, uint32_t lane, uint64_t idx)
{
	struct segment *s = arg;
	struct file_pair *pair = s->pair;
	struct fs_range block = block_of(s, lane, idx);
	int rc = 0;

	if (!is_hole(pair, &pair->src, block)) {
		rc = failed(pair, "read it", pair->src.fs->ops->read(&pair->src, block));
		if (rc == 0)
			rc = block_write(s, block);
	}
	passed(pair, block.len);
	return rc;
}

static int
block_compare(void *arg, uint32_t lane, uint64_t idx)
{
	struct segment *s = arg;
	struct file_pair *pair = s->pair;
	struct fs_range ours = block_of(s, lane, idx), theirs = ours;
	int rc;

	if (is_hole(pair, &pair->src, ours) && is_hole(pair, &pair->dst, ours))
		return 0;
	theirs.buf = (uint8_t *)ours.buf + s->block_bytes;
	rc = failed(pair, "read it", pair->src.fs->ops->read(&pair->src, ours));
	if (rc != 0)
		return rc;
	rc = pair->dst.fs->ops->read(&pair->dst, theirs);
	if (rc == ENODATA || (rc == 0 && memcmp(ours.buf, theirs.buf, ours.len) != 0))
		rc = EBADMSG;
	return failed(pair, "verify it", rc);
}

/* --- segments --- */

static int
segment_run(struct segment *s, lane_fn *fn)
{
	const struct copy_item *item = s->pair->item;
	uint64_t lane_nr = (uint64_t)item->lane_nr * LANE_BYTES / s->lane_bytes;

	return lanes_run(howmany(s->end - s->off, s->block_bytes),
			 (uint32_t)MIN(lane_nr, BLOCK_LANES_MAX), fn, s);
}

/* A container takes whole chunks best, above all erasure-coded ones. */
static uint64_t
block_bytes_of(const struct file_pair *pair)
{
	daos_size_t chunk = 0;

	if (pair->dst.obj != NULL && pair->item->lane_nr * LANE_BYTES >= BLOCK_MAX_BYTES)
		dfs_get_chunk_size(pair->dst.obj, &chunk);
	return chunk > LANE_BYTES && chunk <= BLOCK_MAX_BYTES ? chunk : LANE_BYTES;
}

int
data_copy(struct file_pair *pair, uint64_t off)
{
	const uint64_t size = size_of(pair), block_bytes = block_bytes_of(pair);
	const struct fs_ops *ops = pair->dst.fs->ops;
	struct segment s = {.pair = pair, .block_bytes = block_bytes, .lane_bytes = block_bytes};
	bool recorded = off > 0;
	int rc = 0;

	passed(pair, off);
	for (s.off = off; rc == 0 && s.off < size; s.off = s.end) {
		s.end = MIN(s.off + SEGMENT_BYTES / block_bytes * block_bytes, size);
		rc = segment_run(&s, block_copy);
		if (rc == 0 && s.end < size && s.written_end > s.off)
			rc = resume_record(pair, s.end, &recorded);
	}
	if (rc == 0 && s.written_end < size)
		rc = ops->set_attr(&pair->dst, NULL, &pair->item->entry->st, FS_SIZE);
	if (rc == 0 && recorded)
		rc = ops->set_xattr(&pair->dst, RESUME_XATTR, NULL, 0);
	return failed(pair, "write the copy", rc);
}

int
data_compare(struct file_pair *pair)
{
	struct segment s = {.pair = pair,
			    .end = size_of(pair),
			    .block_bytes = LANE_BYTES / 2,
			    .lane_bytes = LANE_BYTES};

	return segment_run(&s, block_compare);
}
