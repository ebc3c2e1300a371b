/*
 * Copying, comparing and checksumming the data of one file. Several lanes (coroutines) take its
 * blocks in order. A long file also gets a second thread, so that the network stays busy while the
 * first waits for the kernel.
 *
 * An extended attribute of the unfinished copy records now and then how far it is durable, and
 * which version of the source it was made from. A later run goes on from there.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "mover/copy.h"

#define RESUME_XATTR "user.daos-copy.resume" /* "INODE SIZE SECONDS.NANOSECONDS OFFSET" */

enum {
	RECORD_BYTES = 64 << 20, /* the data between two records of how far the copy is */
	SECOND_THREAD_BYTES = 64 << 20,
	BLOCK_LANES_MAX = 16, /* with another system all lanes work, because they mostly wait */
	BLOCK_MAX_BYTES = 8 << 20,
	PAGE_BYTES = 4096,
	HOLE_MIN_BYTES = 64 << 10, /* between data; fewer zeros are not worth another write */
	/* A container is asked for holes only if the file's size is this many times its data. */
	SEEK_RATIO = 256,
	RESUME_TEXT_SIZE = 128,
};

/* One pass over the blocks of a file. */
struct pass {
	struct file_pair *pair;
	int (*block_fn)(struct pass *p, struct fs_range block);
	uint64_t block_bytes, lane_bytes;
	uint32_t lane_nr;             /* the lanes of both threads together */
	bool records;                 /* the pass records how far it has got */
	const struct fs_patch *patch; /* if not NULL, only its ranges are visited */
	_Atomic bool has_met_zeros;   /* a whole block of zeros has been read */

	pthread_mutex_t lock; /* guards the rest, and pair's step and passed_bytes */
	uint64_t next_off, range_idx;
	uint64_t lane_off[FS_LANE_NR]; /* no block before the lowest of these is unfinished */
	uint64_t written_end, recorded_off;
	bool recording, recorded;
	int rc;
};

/* The lanes of one thread. */
struct crew {
	struct pass *pass;
	uint32_t first_lane, lane_nr;
};

static uint64_t
size_of(const struct file_pair *pair)
{
	return (uint64_t)pair->item->entry->st.st_size;
}

static bool
may_have_holes(const struct file_pair *pair)
{
	/* The file system of a backup may have filled them. */
	return copy_keeps_layout(pair->item->copy) ||
	       (uint64_t)pair->item->entry->st.st_blocks * S_BLKSIZE < size_of(pair);
}

/* Record an error and its step, unless there is one already. Returns rc. */
static int
failed(struct pass *p, const char *step, int rc)
{
	pthread_mutex_lock(&p->lock);
	if (rc != 0 && p->rc == 0) {
		p->rc = rc;
		p->pair->step = step;
	}
	pthread_mutex_unlock(&p->lock);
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
	/* Another snapshot, backup or object can have other data with the same size and time. */
	const uint64_t version = st->st_ino + pair->src.fs->epoch +
				 (pair->item->record != NULL ? pair->item->record->sum : 0) +
				 pair->facts.contents_id;

	return (size_t)snprintf(text, RESUME_TEXT_SIZE, "%ju %jd %jd.%09ld ", (uintmax_t)version,
				(intmax_t)st->st_size, (intmax_t)st->st_mtim.tv_sec,
				st->st_mtim.tv_nsec);
}

uint64_t
data_resume_off(const struct file_pair *pair)
{
	char source[RESUME_TEXT_SIZE], text[RESUME_TEXT_SIZE] = "";
	size_t len = source_text(pair, source), size = sizeof(text) - 1;
	uint64_t off;

	if (fs_get_xattr(&pair->dst, RESUME_XATTR, text, &size) != 0 ||
	    strncmp(text, source, len) != 0)
		return 0;
	off = strtoull(text + len, NULL, 10);
	return off < size_of(pair) ? off : 0;
}

/* Sync the copy, and record in its extended attribute that it is durable up to `off`. Where that
 * cannot be set, a later run begins the file again. */
static void
resume_record(struct pass *p, uint64_t off)
{
	const struct fs_node *dst = &p->pair->dst;
	char text[RESUME_TEXT_SIZE];
	size_t len = source_text(p->pair, text);
	bool recorded;

	snprintf(text + len, sizeof(text) - len, "%" PRIu64, off);
	recorded = failed(p, "write the copy", dst->fs->ops->sync(dst)) == 0 &&
		   fs_set_xattr(dst, RESUME_XATTR, text, strlen(text)) == 0;
	pthread_mutex_lock(&p->lock);
	p->recorded |= recorded;
	p->recorded_off = off;
	p->recording = false;
	pthread_mutex_unlock(&p->lock);
}

/* Returns the offset that the caller is to record now, or 0 if no record is due. */
static uint64_t
record_due_locked(struct pass *p)
{
	uint64_t off = p->next_off;

	for (uint32_t i = 0; i < p->lane_nr; i++)
		off = MIN(off, p->lane_off[i]);
	if (!p->records || p->recording || p->rc != 0 || off >= size_of(p->pair) ||
	    off < p->recorded_off + RECORD_BYTES || p->written_end <= p->recorded_off)
		return 0;
	p->recording = true;
	return off;
}

/* --- blocks --- */

/* Find the first data at or after `off`, or return `off` if asking is not worth it. In a container,
 * seeking takes more requests than reading a block or a short hole. */
static uint64_t
next_data(const struct pass *p, const struct fs_node *file, uint64_t off)
{
	const struct file_pair *pair = p->pair;
	const uint64_t used_bytes = (uint64_t)pair->item->entry->st.st_blocks * S_BLKSIZE;

	if (!may_have_holes(pair) || size_of(pair) <= FS_BUFFER_BYTES ||
	    (file->obj != NULL && (!p->has_met_zeros || used_bytes > size_of(pair) / SEEK_RATIO)))
		return off;
	return FS_CALL(file->fs, next_data, off, file, off);
}

/* Does the block end before data_off? Then no lane takes the further blocks that do. */
static bool
hole_skip(struct pass *p, struct fs_range block, uint64_t data_off)
{
	const uint64_t end = MIN(data_off, size_of(p->pair));
	uint64_t bytes;

	if (data_off < block.off + block.len)
		return false;
	pthread_mutex_lock(&p->lock);
	bytes = end > p->next_off ? (end - p->next_off) / p->block_bytes * p->block_bytes : 0;
	p->next_off += bytes;
	if (p->records)
		passed(p->pair, bytes);
	pthread_mutex_unlock(&p->lock);
	return true;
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
block_write(struct pass *p, struct fs_range block)
{
	struct file_pair *pair = p->pair;

	for (uint64_t at = 0; at < block.len;) {
		struct fs_range part = may_have_holes(pair) ? data_in(block, at) : block;
		int rc;

		/* An older version may have data there. */
		if (p->patch != NULL && part.off > block.off + at) {
			rc = pair->dst.fs->ops->punch(
			    &pair->dst, (struct fs_range){(uint8_t *)block.buf + at, block.off + at,
							  part.off - block.off - at});
			if (rc != 0)
				return failed(p, "write the copy", rc);
		}
		if (part.len == 0)
			break;
		rc = pair->dst.fs->ops->write(&pair->dst, part);
		if (rc != 0)
			return failed(p, "write the copy", rc);
		pair->item->copy->moved_bytes += part.len;
		pthread_mutex_lock(&p->lock);
		p->written_end = MAX(p->written_end, part.off + part.len);
		pthread_mutex_unlock(&p->lock);
		at = part.off + part.len - block.off;
	}
	return 0;
}

static int
block_read(struct pass *p, struct fs_range block)
{
	const int rc = fs_read(&p->pair->src, block);

	if (rc == 0 && page_is_zero(block, 0) && data_in(block, 0).len == 0)
		p->has_met_zeros = true;
	return failed(p, "read it", rc);
}

static int
block_copy(struct pass *p, struct fs_range block)
{
	if (p->patch == NULL && hole_skip(p, block, next_data(p, &p->pair->src, block.off)))
		return 0;
	return block_read(p, block) ?: block_write(p, block);
}

static int
block_sum(struct pass *p, struct fs_range block)
{
	const struct fs_node *src = &p->pair->src;

	if (block.len == p->block_bytes && hole_skip(p, block, next_data(p, src, block.off)))
		return 0;
	return block_read(p, block);
}

static int
block_compare(struct pass *p, struct fs_range ours)
{
	struct file_pair *pair = p->pair;
	struct fs_range theirs = ours;
	uint64_t data_off = next_data(p, &pair->src, ours.off);
	int rc;

	if (data_off >= ours.off + ours.len) {
		uint64_t their_off = next_data(p, &pair->dst, ours.off);

		data_off = MIN(data_off, their_off);
	}
	if (hole_skip(p, ours, data_off))
		return 0;
	theirs.buf = (uint8_t *)ours.buf + p->block_bytes;
	rc = block_read(p, ours);
	if (rc != 0)
		return rc;
	rc = pair->dst.fs->ops->read(&pair->dst, theirs);
	if (rc == ENODATA || (rc == 0 && memcmp(ours.buf, theirs.buf, ours.len) != 0))
		rc = EBADMSG;
	return failed(p, "verify it", rc);
}

/* --- a pass --- */

/* Move next_off to the next byte that is wanted, and return where the wanted bytes end. */
static uint64_t
wanted_end_locked(struct pass *p)
{
	if (p->patch == NULL)
		return size_of(p->pair);
	for (; p->range_idx < p->patch->range_nr; p->range_idx++) {
		const daos_range_t range = p->patch->ranges[p->range_idx];
		const uint64_t end = MIN(range.rg_idx + range.rg_len, size_of(p->pair));

		p->next_off = MAX(p->next_off, range.rg_idx);
		if (p->next_off < end)
			return end;
	}
	return p->next_off;
}

/* Take the next block for a lane. Its length is 0 at the end of the file and after an error. */
static struct fs_range
block_take(struct pass *p, uint32_t lane)
{
	struct fs_range block = {.buf = p->pair->item->buf + lane * p->lane_bytes};
	uint64_t record_off, end;

	pthread_mutex_lock(&p->lock);
	p->lane_off[lane] = UINT64_MAX;
	record_off = record_due_locked(p);
	if (record_off != 0) {
		pthread_mutex_unlock(&p->lock);
		resume_record(p, record_off);
		pthread_mutex_lock(&p->lock);
	}
	end = wanted_end_locked(p);
	block.off = p->next_off;
	block.len = p->rc != 0 ? 0 : MIN(p->block_bytes, end - block.off);
	p->lane_off[lane] = block.off;
	p->next_off += block.len;
	if (p->records)
		passed(p->pair, block.len);
	pthread_mutex_unlock(&p->lock);
	return block;
}

static int
lane_blocks(void *arg, uint32_t unused, uint64_t idx)
{
	const struct crew *crew = arg;
	const uint32_t lane = crew->first_lane + (uint32_t)idx;
	struct fs_range block = block_take(crew->pass, lane);

	while (block.len > 0 && crew->pass->block_fn(crew->pass, block) == 0)
		block = block_take(crew->pass, lane);
	return 0;
}

static void *
crew_run(void *arg)
{
	struct crew *crew = arg;

	lanes_run(crew->lane_nr, crew->lane_nr, lane_blocks, crew);
	return NULL;
}

static struct pass
pass_of(struct file_pair *pair, int (*block_fn)(struct pass *, struct fs_range),
	uint64_t block_bytes)
{
	return (struct pass){.pair = pair,
			     .block_fn = block_fn,
			     .block_bytes = block_bytes,
			     .lane_bytes = MAX(block_bytes, FS_BUFFER_BYTES),
			     .lock = PTHREAD_MUTEX_INITIALIZER};
}

static int
pass_run(struct pass *p)
{
	const uint64_t left_bytes = size_of(p->pair) - p->next_off;
	const uint64_t buffer_nr =
	    (uint64_t)p->pair->item->lane_nr * FS_BUFFER_BYTES / p->lane_bytes;
	const bool is_far = fs_can(p->pair->src.fs).is_far || fs_can(p->pair->dst.fs).is_far;
	const uint64_t lane_max = is_far ? FS_LANE_NR : BLOCK_LANES_MAX;
	struct crew first = {.pass = p}, second = {.pass = p};
	pthread_t thread;

	p->lane_nr = (uint32_t)MIN(MIN(buffer_nr, lane_max), howmany(left_bytes, p->block_bytes));
	memset(p->lane_off, 0xff, sizeof(p->lane_off));
	second.lane_nr = left_bytes >= SECOND_THREAD_BYTES ? p->lane_nr / 2 : 0;
	if (second.lane_nr > 0 && pthread_create(&thread, NULL, crew_run, &second) != 0)
		second.lane_nr = 0;
	first.first_lane = second.lane_nr;
	first.lane_nr = p->lane_nr - second.lane_nr;
	crew_run(&first);
	if (second.lane_nr > 0)
		pthread_join(thread, NULL);
	return p->rc;
}

/* Choose the size of the blocks. A container takes whole chunks best, above all erasure-coded
 * ones. */
static uint64_t
block_bytes_of(const struct file_pair *pair)
{
	daos_size_t chunk = 0;

	if (pair->dst.obj != NULL && pair->item->lane_nr * FS_BUFFER_BYTES >= BLOCK_MAX_BYTES)
		dfs_get_chunk_size(pair->dst.obj, &chunk);
	if (pair->item->lane_nr * FS_BUFFER_BYTES >= BLOCK_MAX_BYTES)
		chunk = fs_can(pair->src.fs).read_bytes ?: chunk;
	return chunk > FS_BUFFER_BYTES && chunk <= BLOCK_MAX_BYTES ? chunk : FS_BUFFER_BYTES;
}

int
data_copy(struct file_pair *pair, uint64_t off)
{
	struct pass p = pass_of(pair, block_copy, block_bytes_of(pair));
	int rc;

	p.records = true;
	p.next_off = p.recorded_off = off;
	p.recorded = off > 0;
	passed(pair, off);
	data_sum_begin(pair);
	rc = pass_run(&p);
	data_sum_end(pair, rc == 0 && off == 0);
	if (rc == 0 && p.written_end < size_of(pair))
		rc = fs_set_attr(&pair->dst, NULL, &pair->item->entry->st, FS_SIZE);
	if (rc == 0 && p.recorded)
		rc = fs_set_xattr(&pair->dst, RESUME_XATTR, NULL, 0);
	return failed(&p, "write the copy", rc);
}

int
data_patch(struct file_pair *pair)
{
	struct pass p = pass_of(pair, block_copy, FS_BUFFER_BYTES);
	int rc = fs_set_attr(&pair->dst, NULL, &pair->item->entry->st, FS_SIZE);

	p.patch = pair->item->patch;
	return rc != 0 ? failed(&p, "write the copy", rc) : pass_run(&p);
}

int
data_compare(struct file_pair *pair)
{
	struct pass p = pass_of(pair, block_compare, FS_BUFFER_BYTES / 2);
	int rc;

	data_sum_begin(pair);
	rc = pass_run(&p);
	data_sum_end(pair, rc == 0);
	return rc;
}

/* --- checksums --- */

void
data_sum_begin(struct file_pair *pair)
{
	pair->read = (struct fs_sum){0};
	if (pair->item->copy->manifest != NULL && !pair->item->sum->known)
		pair->src.sum = &pair->read;
}

void
data_sum_end(struct file_pair *pair, bool whole)
{
	if (whole && pair->src.sum != NULL && !pair->read.unaligned)
		*pair->item->sum = (struct file_sum){.known = true, .value = pair->read.value};
	pair->src.sum = NULL;
}

int
data_sum(const struct copy_item *item, const struct fs_node *file, uint64_t size,
	 const struct fs_patch *only, uint64_t *ret)
{
	const struct fs_entry entry = {.st.st_size = (off_t)size};
	const struct copy_item sized = {
	    .copy = item->copy, .entry = &entry, .buf = item->buf, .lane_nr = item->lane_nr};
	struct file_pair pair = {.item = &sized, .src = *file};
	struct pass p = pass_of(&pair, block_sum, FS_BUFFER_BYTES);
	int rc;

	p.patch = only;
	pair.src.sum = &pair.read;
	rc = pass_run(&p);
	*ret = pair.read.value;
	return rc;
}
