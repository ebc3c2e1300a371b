/*
 * Read-ahead (ahead.h has the terms). A reader has windows, each of which holds one range of the
 * file or the records of a stride. It pays for them with credit: fetching a byte ahead costs one,
 * reading that byte gives it back, and every read of a run earns a fraction of its size. So the
 * windows grow while they are used, and what is never used stays below that fraction.
 *
 * The readers of a file follow each other: a read that continues another reader's run counts for
 * that one. Processes that map the same file take turns at loading its next pages.
 *
 * A file's readers are under the lock of its shard, which is not held during a fetch or a copy. The
 * list and the bytes of a host are under DFS_LOCK_AHEAD.
 */
#include "client/dfs/stream/ahead.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/cleanup.h"
#include "client/dfs/core/cache_size.h"
#include "client/dfs/entry/inode_table.h"

enum {
	WINDOW_NR = 10,
	RECORDS_MAX = 256,
	EARN_DIVISOR = 4,
	EARN_FROM_START_DIVISOR = 2, /* most such runs read the whole file */
	RUN_FACTOR = 8,              /* a run is ahead by at most so many times its length */
	FOLLOWED_NR = 8,             /* the other readers that a read is compared with */
	WIRE_BYTES_PER_NS = 16,      /* a run is ahead by what this rate moves in a round trip */
};
#define OFFSET_MAX (INT64_MAX / 4 / RECORDS_MAX) /* no sum overflows below it */

/* nr records of len bytes, in ascending order. One range has a stride of len. */
struct records {
	int64_t off, len, stride, nr;
};

struct window {
	struct list link; /* in the host's list, while the window has data */
	struct dfs_ahead *ahead;
	struct reader *of;
	dfs_obj_t *obj;
	char *data;
	int64_t cap;
	struct records at;
	int64_t got;    /* the bytes fetched, which are fewer than asked for if the file ends */
	int64_t unread; /* the fetched bytes that nobody has read yet */
	uint64_t version[2], asked_ns, tick;
	uint64_t moved_at; /* allocated_nr of the host, when it last went to the end of its list */
	bool valid, fetching;
	uint32_t reader_nr;
};

struct reader {
	struct list link;
	const void *name;
	bool has_left; /* the next new reader takes its place */
	struct read_pattern pattern;
	int64_t credit;
	struct window windows[WINDOW_NR];
};

struct dfs_ahead {
	struct dfs_ahead_host *host;
	file_read_fn fetch;
	uint64_t process;
	struct list readers; /* the last one to read comes first */
};

static uint32_t
shard_of(const struct dfs_ahead *a)
{
	return shard_idx(hash_u64((uintptr_t)a));
}

/* --- windows --- */

static bool
is_busy(const struct window *w)
{
	return w->fetching || w->reader_nr > 0;
}

static bool
is_spent(const struct window *w)
{
	return !w->valid || w->unread == 0;
}

static struct window *
window_find(struct reader *r, int64_t off)
{
	for (struct window *w = r->windows; w < r->windows + WINDOW_NR; w++)
		if (w->valid && off >= w->at.off && (off - w->at.off) / w->at.stride < w->at.nr &&
		    (off - w->at.off) % w->at.stride < w->at.len)
			return w;
	return NULL;
}

static void
windows_expire(const struct dfs_ahead_read *rd)
{
	const uint64_t now_ns = rd->max_age_ns != 0 ? mono_ns() : 0;

	for (struct window *w = rd->follows->windows; w < rd->follows->windows + WINDOW_NR; w++)
		if (memcmp(w->version, rd->version, sizeof(w->version)) != 0 ||
		    (rd->max_age_ns != 0 && now_ns - w->asked_ns >= rd->max_age_ns))
			w->valid = false;
}

/* Take a window's memory away, and add it to the list *unused. The caller frees that after it has
 * unlocked, because freeing can be a system call. */
static void
window_detach_locked(struct window *w, void **unused)
{
	w->ahead->host->bytes -= w->cap;
	list_del(&w->link);
	*(void **)w->data = *unused;
	*unused = w->data;
	*w = (struct window){0};
}

static void
unused_free(void *unused)
{
	for (void *next; unused != NULL; unused = next) {
		next = *(void **)unused;
		free(unused);
	}
}

static void
window_free(struct window *w)
{
	void *unused = NULL;

	if (w->data == NULL)
		return;
	dfs_lock(DFS_LOCK_AHEAD);
	window_detach_locked(w, &unused);
	dfs_unlock(DFS_LOCK_AHEAD);
	free(unused);
}

/* Free a window of any reader for the use of `a`, unless it or its reader is in use. */
static void
window_evict_locked(const struct dfs_ahead *a, struct window *w, void **unused)
{
	const uint32_t shard = shard_of(w->ahead);

	if (shard != shard_of(a) && !shard_trylock(shard))
		return;
	if (!is_busy(w))
		window_detach_locked(w, unused);
	if (shard != shard_of(a))
		shard_unlock(shard);
}

/* Move a window to the end of the host's list. Only an allocation looks at the order of that list,
 * so a window moves at most once after each. */
static void
window_touch(struct window *w)
{
	struct dfs_ahead_host *host = w->ahead->host;

	w->tick = w->of->pattern.tick;
	if (w->moved_at == host->allocated_nr)
		return;
	w->moved_at = host->allocated_nr;
	dfs_lock(DFS_LOCK_AHEAD);
	list_del(&w->link);
	list_push_back(&host->windows, &w->link);
	dfs_unlock(DFS_LOCK_AHEAD);
}

/* Choose the window to reuse. A spent one is best, because memory that has been used before costs
 * no page faults. */
static struct window *
window_choose(struct reader *r)
{
	struct window *oldest = NULL;

	for (struct window *w = r->windows; w < r->windows + WINDOW_NR; w++) {
		if (is_busy(w))
			continue;
		if (w->data != NULL && is_spent(w))
			return w;
		if (oldest == NULL || w->tick < oldest->tick)
			oldest = w;
	}
	return oldest;
}

static bool
window_allocate(const struct dfs_ahead_read *rd, struct window *w, int64_t bytes)
{
	struct dfs_ahead *a = rd->ahead;
	struct dfs_ahead_host *host = a->host;
	const int64_t max_bytes =
	    MAX((int64_t)dfs_cache_bytes(host->max_bytes), 4 * rd->depth_bytes);
	struct list *pos, *next;
	void *data, *unused = NULL;

	window_free(w);
	data = malloc(MAX(bytes, (int64_t)sizeof(void *)));
	if (data == NULL)
		return false;
	dfs_lock(DFS_LOCK_AHEAD);
	if (host->windows.next == NULL)
		list_init(&host->windows);
	list_for_each_safe (pos, next, &host->windows) {
		if (host->bytes + bytes <= max_bytes)
			break;
		window_evict_locked(a, list_entry(pos, struct window, link), &unused);
	}
	if (host->bytes + bytes <= max_bytes) {
		host->allocated_nr++;
		w->data = steal_ptr(data);
		w->ahead = a;
		w->of = rd->follows;
		w->cap = bytes;
		host->bytes += bytes;
		list_push_back(&host->windows, &w->link);
	}
	dfs_unlock(DFS_LOCK_AHEAD);
	free(data);
	unused_free(unused);
	return w->data != NULL;
}

/* Set up a window for these records, and charge the reader for it. It has yet to be fetched.
 * Returns NULL if no window is free. */
static struct window *
window_begin(const struct dfs_ahead_read *rd, struct records at)
{
	const int64_t bytes = at.len * at.nr;
	struct window *w = window_choose(rd->follows);

	if (w == NULL || (w->cap < bytes && !window_allocate(rd, w, bytes)))
		return NULL;
	w->obj = rd->obj;
	w->at = at;
	w->unread = w->got = bytes;
	w->valid = w->fetching = true;
	w->asked_ns = mono_ns();
	memcpy(w->version, rd->version, sizeof(w->version));
	window_touch(w);
	w->of->credit -= bytes;
	return w;
}

/* Fetch the window's data. Call it without the shard's lock, which it holds when it returns. */
static int
window_fetch(struct window *w)
{
	const struct dfs_ahead_host *host = w->ahead->host;
	daos_range_t ranges[RECORDS_MAX];
	dfs_iod_t iod = {.iod_nr = w->at.nr, .iod_rgs = ranges};
	daos_size_t got = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	for (int64_t i = 0; i < w->at.nr; i++)
		ranges[i] =
		    (daos_range_t){.rg_idx = w->at.off + i * w->at.stride, .rg_len = w->at.len};
	d_iov_set(&iov, w->data, w->at.len * w->at.nr);
	rc = w->ahead->fetch(w->obj, &iod, &sgl, &got);
	shard_lock(shard_of(w->ahead));
	if (rc == 0) /* what lies beyond the end has cost nothing */
		w->of->credit += w->unread - (int64_t)got;
	w->unread = w->got = (int64_t)got;
	w->valid &= rc == 0;
	w->fetching = false;
	if (host->wake != NULL)
		host->wake(w);
	return rc;
}

static void
window_job(void *arg)
{
	struct window *w = arg;

	(void)window_fetch(w);
	shard_unlock(shard_of(w->ahead));
}

/* Wait for a change of the window, without the shard's lock. Returns false if the host cannot
 * wait. */
static bool
window_await(const struct dfs_ahead_host *host, struct window *w)
{
	const struct dfs_ahead *a = w->ahead;
	int rc;

	if (host->await == NULL)
		return false;
	shard_unlock(shard_of(a));
	rc = host->await(w);
	shard_lock(shard_of(a));
	return rc == 0;
}

/* --- what to fetch --- */

/* How many more bytes the run may fetch, if it is ahead by ahead_bytes. */
static int64_t
allowance(const struct dfs_ahead_read *rd, int64_t ahead_bytes)
{
	const int64_t depth = MIN(rd->depth_bytes, RUN_FACTOR * rd->run.bytes);

	if (rd->run.bytes < rd->ahead->host->start_bytes)
		return 0;
	return MAX(MIN(rd->follows->credit, depth - ahead_bytes), 0);
}

static struct records
one_range(int64_t off, int64_t len)
{
	return (struct records){.off = off, .len = len, .stride = len, .nr = len > 0};
}

/* The records to fetch for at most `bytes` of the run, beginning at `off`. */
static struct records
records_plan(const struct dfs_ahead_read *rd, int64_t off, int64_t bytes)
{
	const int64_t end = rd->file_bytes != 0 ? MIN(rd->file_bytes, OFFSET_MAX) : OFFSET_MAX;
	const int64_t step = rd->run.step;
	struct records at = {.off = off - rd->run.margin,
			     .len = rd->len + 2 * rd->run.margin,
			     .stride = llabs(step)};

	if (at.off < 0 || off >= end)
		return one_range(0, 0);
	if (!rd->run.strided)
		return one_range(off, MIN(bytes, end - off));
	at.nr = MIN(bytes / at.len, RECORDS_MAX);
	at.nr = MIN(at.nr, (step > 0 ? end - 1 - off : at.off) / at.stride + 1);
	if (step < 0)
		at.off += (at.nr - 1) * step;
	return at;
}

/* The first offset of the run that no window has, or -1 if the file ends before it. */
static int64_t
run_next(const struct dfs_ahead_read *rd)
{
	const struct read_run *r = &rd->run;
	int64_t off = r->strided ? r->off + r->step : r->end;

	for (const struct window *w; (w = window_find(rd->follows, off)) != NULL;) {
		const int64_t end = w->at.off + (w->at.nr - 1) * w->at.stride + w->at.len;

		if (r->strided && r->step < 0)
			off += ((off - w->at.off) / -r->step + 1) * r->step;
		else if (w->got < w->at.len * w->at.nr)
			return -1;
		else
			off = r->strided ? off + roundup(end - off, r->step) : end;
	}
	return off;
}

/* Start a job for the next window. Credit comes back in small amounts, so wait until it buys a
 * whole window, or doubles what the run has. */
static bool
job_start_next(const struct dfs_ahead_read *rd)
{
	const struct dfs_ahead_host *host = rd->ahead->host;
	const struct read_run *r = &rd->run;
	const int64_t off = run_next(rd);
	const int64_t has = r->strided ? ((off - r->off) / r->step - 1) * r->len : off - r->end;
	const int64_t whole = r->strided ? MIN(rd->window_bytes, RECORDS_MAX * r->len)
					 : rd->window_bytes - off % rd->window_bytes;
	const int64_t may = allowance(rd, has) / r->len * r->len;
	const struct records at = records_plan(rd, off, MIN(may, whole));
	struct window *w;

	if (at.nr == 0 || may < MIN(whole, has) || (r->strided && has >= WINDOW_NR / 2 * whole) ||
	    (w = window_begin(rd, at)) == NULL)
		return false;
	if (host->start(window_job, w) != 0)
		w->valid = w->fetching = false;
	return w->valid;
}

/* No window has the read from `off` on, so fetch that part. A host without jobs also fetches what
 * follows it. The lock is released meanwhile. */
static struct window *
miss_fetch(struct dfs_ahead_read *rd, int64_t off)
{
	const struct dfs_ahead_host *host = rd->ahead->host;
	const int64_t rest = rd->off + rd->len - off;
	const int64_t more = MIN(allowance(rd, 0), rd->window_bytes - rest) / rd->len * rd->len;
	struct records at = records_plan(rd, off, rest + more);
	struct window *w;

	if (host->start != NULL || at.len * at.nr <= rest || (rd->run.strided && rd->part_nr > 0)) {
		if (rd->part_nr == 0)
			return NULL;
		at = one_range(off, rest);
	}
	w = window_begin(rd, at);
	if (w != NULL) {
		shard_unlock(shard_of(rd->ahead));
		rd->err = window_fetch(w);
	}
	return w;
}

/* --- readers --- */

static struct reader *
reader_at(struct list *pos)
{
	return list_entry(pos, struct reader, link);
}

static bool
is_idle(const struct reader *r)
{
	for (const struct window *w = r->windows; w < r->windows + WINDOW_NR; w++)
		if (is_busy(w))
			return false;
	return true;
}

static bool
expects(struct reader *r, int64_t off)
{
	return pattern_expects(&r->pattern, off) || window_find(r, off) != NULL;
}

/* Return the reader of that name, which may be new. NULL: there is no memory. */
static struct reader *
reader_get(struct dfs_ahead *a, const void *name)
{
	struct reader *r = NULL;
	struct list *pos;

	list_for_each (pos, &a->readers) {
		if (!reader_at(pos)->has_left && reader_at(pos)->name == name)
			return reader_at(pos);
		if (reader_at(pos)->has_left && is_idle(reader_at(pos)))
			r = reader_at(pos);
	}
	if (r == NULL && (r = calloc(1, sizeof(*r))) != NULL)
		list_push_back(&a->readers, &r->link);
	if (r == NULL)
		return NULL;
	for (struct window *w = r->windows; w < r->windows + WINDOW_NR; w++)
		w->valid = false;
	r->name = name;
	r->has_left = false;
	r->pattern = (struct read_pattern){0};
	r->credit = a->host->credit_bytes;
	return r;
}

/* Return the reader for which a read counts. NULL: there is no memory. */
static struct reader *
reader_choose(struct dfs_ahead *a, const struct dfs_ahead_read *rd)
{
	struct reader *r = reader_get(a, rd->reader);
	struct list *pos = a->readers.next;

	if (r == NULL)
		return NULL;
	for (int i = 0; i < FOLLOWED_NR && pos != &a->readers; i++, pos = pos->next)
		if (reader_at(pos) != r && expects(reader_at(pos), rd->off)) {
			r = expects(r, rd->off) ? r : reader_at(pos);
			break;
		}
	list_del(&r->link);
	list_push_front(&a->readers, &r->link);
	return r;
}

/* --- reading --- */

/* Free the windows that were inherited through fork(). The threads that were using them do not
 * exist in the child. */
static void
fork_check(struct dfs_ahead *a)
{
	struct list *pos;

	if (!is_of_a_parent(a->process))
		return;
	a->process = this_process();
	list_for_each (pos, &a->readers)
		for (int i = 0; i < WINDOW_NR; i++)
			window_free(&reader_at(pos)->windows[i]);
}

static struct dfs_ahead *
ahead_create(struct dfs_ahead_host *host, file_read_fn fetch)
{
	struct dfs_ahead *a = calloc(1, sizeof(*a));

	if (a == NULL)
		return NULL;
	a->host = host;
	a->fetch = fetch;
	a->process = this_process();
	list_init(&a->readers);
	return a;
}

/* Return the read-ahead at that place, and create it if no other thread has. NULL: no memory. */
static struct dfs_ahead *
ahead_at(struct dfs_ahead_host *host, file_read_fn fetch, struct dfs_ahead **place)
{
	struct dfs_ahead *a = __atomic_load_n(place, __ATOMIC_ACQUIRE), *fresh;

	if (a != NULL || (fresh = ahead_create(host, fetch)) == NULL)
		return a;
	if (__atomic_compare_exchange_n(place, &a, fresh, false, __ATOMIC_ACQ_REL,
					__ATOMIC_ACQUIRE))
		return fresh;
	free(fresh);
	return a;
}

static bool
read_note(struct dfs_ahead *a, struct dfs_ahead_read *rd)
{
	const struct read_run *run;
	struct reader *r;

	fork_check(a);
	rd->ahead = a;
	rd->follows = r = reader_choose(a, rd);
	if (r == NULL)
		return false;
	run = pattern_note(&r->pattern, rd->off, rd->len, rd->paged);
	if (run != NULL) {
		rd->run = *run;
		r->credit += MAX(rd->len, PATTERN_PAGE_BYTES) /
			     (run->from_start ? EARN_FROM_START_DIVISOR : EARN_DIVISOR);
		r->credit = MIN(r->credit, 2 * rd->depth_bytes);
	}
	return allowance(rd, 0) >= rd->len || window_find(r, rd->off) != NULL;
}

static void
depth_choose(const struct dfs_ahead_host *host, struct dfs_ahead_read *rd)
{
	int scale = 1;

	while (scale < host->scale_max &&
	       (uint64_t)host->depth_bytes * 2 * scale <= rd->round_trip_ns * WIRE_BYTES_PER_NS)
		scale *= 2;
	rd->window_bytes = host->window_bytes * scale;
	rd->depth_bytes = host->depth_bytes * scale;
}

/* A read of more than a quarter of the depth is not served, because it gains less than its copy
 * costs. */
bool
ahead_note(struct dfs_ahead_host *host, file_read_fn fetch, struct dfs_ahead **ahead,
	   struct dfs_ahead_read *rd)
{
	struct dfs_ahead *a;
	bool wanted;

	depth_choose(host, rd);
	if (rd->len <= 0 || rd->len > rd->depth_bytes / 4 || rd->off < 0 || rd->off >= OFFSET_MAX)
		return false;
	a = ahead_at(host, fetch, ahead);
	if (a == NULL)
		return false;
	shard_lock(shard_of(a));
	wanted = read_note(a, rd);
	shard_unlock(shard_of(a));
	return wanted;
}

/* Add what the window has from off on. Returns whether the file ends within that. */
static bool
part_add(struct dfs_ahead_read *rd, struct window *w, int64_t off)
{
	const int64_t skip = (off - w->at.off) % w->at.stride;
	const int64_t at = (off - w->at.off) / w->at.stride * w->at.len + skip;
	const int64_t asked = MIN(rd->len - rd->bytes, w->at.len - skip);
	const int64_t len = MAX(MIN(asked, w->got - at), 0),
		      fresh = MIN(len + rd->run.margin, w->unread);

	rd->parts[rd->part_nr - 1] = (struct iovec){.iov_base = w->data + at, .iov_len = len};
	rd->bytes += len;
	w->unread -= fresh;
	w->of->credit += fresh;
	window_touch(w);
	return len < asked;
}

/* Collect the parts of a read from the windows. Returns false if they cannot serve it. The windows
 * are checked again for each part, because whenever the lock was released, a reader with another
 * version may have made new ones. */
static bool
parts_gather(struct dfs_ahead_read *rd)
{
	while (rd->bytes < rd->len && rd->part_nr < AHEAD_PART_MAX) {
		const int64_t off = rd->off + rd->bytes;
		struct window *w;

		if (rd->part_nr > 0)
			windows_expire(rd);
		w = window_find(rd->follows, off);
		if (w == NULL && (w = miss_fetch(rd, off)) == NULL)
			return false;
		w->reader_nr++;
		rd->windows[rd->part_nr++] = w;
		while (w->fetching)
			if (!window_await(rd->ahead->host, w))
				return false;
		if (!w->valid)
			return false;
		if (part_add(rd, w, off))
			return true;
	}
	return rd->bytes == rd->len;
}

bool
dfs_ahead_get(struct dfs_ahead_read *rd)
{
	const bool has_jobs = rd->ahead->host->start != NULL && rd->run.bytes > 0;
	bool served;

	shard_lock(shard_of(rd->ahead));
	windows_expire(rd);
	for (int i = 0; has_jobs && i < WINDOW_NR / 2 && job_start_next(rd); i++)
		;
	served = parts_gather(rd);
	shard_unlock(shard_of(rd->ahead));
	if (!served)
		dfs_ahead_put(rd);
	return served;
}

void
dfs_ahead_put(struct dfs_ahead_read *rd)
{
	shard_lock(shard_of(rd->ahead));
	while (rd->part_nr > 0) {
		struct window *w = rd->windows[--rd->part_nr];

		if (--w->reader_nr == 0 && rd->ahead->host->wake != NULL)
			rd->ahead->host->wake(w);
	}
	shard_unlock(shard_of(rd->ahead));
}

bool
dfs_ahead_copy(struct dfs_ahead_read *rd, void *buf)
{
	if (!dfs_ahead_get(rd))
		return false;
	for (int i = 0; i < rd->part_nr; i++)
		buf = mempcpy(buf, rd->parts[i].iov_base, rd->parts[i].iov_len);
	dfs_ahead_put(rd);
	return true;
}

/* Wait until no window is busy that was fetched through obj, or with NULL through any. */
static void
windows_await(struct dfs_ahead *a, const dfs_obj_t *obj)
{
	struct list *pos = a->readers.next;

	while (a->host->start != NULL && pos != &a->readers) {
		struct window *w = reader_at(pos)->windows, *end = w + WINDOW_NR;

		while (w < end && !(is_busy(w) && (obj == NULL || (w->fetching && w->obj == obj))))
			w++;
		if (w < end && !window_await(a->host, w))
			a->host->insist();
		pos = w < end ? a->readers.next : pos->next; /* a wait changes their order */
	}
}

void
dfs_ahead_leave(struct dfs_ahead *ahead, const void *reader, const dfs_obj_t *obj)
{
	struct list *pos;

	if (ahead == NULL)
		return;
	shard_lock(shard_of(ahead));
	list_for_each (pos, &ahead->readers)
		reader_at(pos)->has_left |= reader_at(pos)->name == reader;
	windows_await(ahead, obj);
	shard_unlock(shard_of(ahead));
}

void
dfs_ahead_destroy(struct dfs_ahead *ahead)
{
	struct list *pos, *next;

	if (ahead == NULL)
		return;
	shard_lock(shard_of(ahead));
	fork_check(ahead);
	windows_await(ahead, NULL);
	list_for_each_safe (pos, next, &ahead->readers) {
		for (int i = 0; i < WINDOW_NR; i++)
			window_free(&reader_at(pos)->windows[i]);
		free(reader_at(pos));
	}
	shard_unlock(shard_of(ahead));
	free(ahead);
}
