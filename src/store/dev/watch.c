/*
 * Wraps a dev_dir, and watches the requests to its devices (watch.h). It counts them, and notices
 * devices that hang, stall again and again, or keep failing. A slow request counts against its
 * device only if the load on the drive does not explain the delay.
 */
#define LOG_FACILITY "dev"
#include "store/dev/watch.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "store/dev/roles.h"
#include "runtime/xs.h"

enum {
	/* A quicker request has waited in no queue that matters, and is not added to its drive's
	 * work. With fast drives, the targets thus never write to that shared counter. */
	QUEUED_MS = 10,
	MIB = 1 << 20,
};

/* Requests that have failed in a row. */
struct failures {
	uint32_t nr;
	uint64_t first_ns;
};

struct watched {
	struct dev dev;
	struct dev *lower;
	struct dev_watch *watch;
	struct dev_watch_tier *tier;
	uint32_t role;
	struct failures reads, writes;
};

struct request {
	struct list link; /* in tier->requests */
	uint32_t role;
	uint64_t serial;
	uint64_t begin_ns;
	uint64_t work_ns; /* the drive's work_ns when the request began */
	uint64_t late_ns; /* at its end: how long it took, or 0 if the load explains that */
	uint64_t write_bytes;
	bool read;
};

static struct watched *
watched(struct dev *dev)
{
	return container_of(dev, struct watched, dev);
}

static void
publish_oldest(struct dev_watch_tier *tier)
{
	const struct request *first = list_first(&tier->requests, struct request, link);

	if (first != NULL)
		atomic_store_explicit(&tier->oldest_ns, first->begin_ns, memory_order_relaxed);
	atomic_store_explicit(&tier->oldest, first != NULL ? first->serial : 0,
			      memory_order_relaxed);
}

/* Enter the request in its tier's list. Returns the lower device, which does the work. */
static struct dev *
request_begin(struct dev *dev, struct request *req)
{
	struct watched *w = watched(dev);

	*req = (struct request){.serial = ++w->watch->serial, .begin_ns = xs_now_ns(w->watch->xs)};
	req->work_ns = atomic_load_explicit(&w->tier->drive->work_ns, memory_order_relaxed);
	list_push_back(&w->tier->requests, &req->link);
	req->role = w->role;
	publish_oldest(w->tier);
	return w->lower;
}

static uint64_t
transfer_ns(uint64_t bytes)
{
	return bytes * (DEV_WATCH_MIB_MS * MS_NS / MIB);
}

/* Estimate the bytes that are being written to the drive. Writes that share a flush end together,
 * so the first to end has waited for the bytes of all. The drive's other targets are taken to write
 * alike. */
static uint64_t
writing_bytes(const struct watched *w)
{
	const struct dev_queue *q = w->role == DEV_ROLE_DATA ? w->tier->queue : NULL;
	uint64_t bytes = 0;

	list_for_each_entry (request, const struct request, link, &w->tier->requests)
		bytes += request->write_bytes;
	return q != NULL && q->busy_nr > 0 ? bytes * q->gauge->busy_nr / q->busy_nr : bytes;
}

/* Decide whether a request that has ended was late, and set req->late_ns. The limits of the watch
 * allow for the first MiB of the request itself. */
static void
request_judge(struct watched *w, struct request *req, uint64_t bytes)
{
	struct dev_drive *drive = w->tier->drive, *meta = w->watch->tiers[DEV_TIER_META].drive;
	uint64_t took_ns = xs_now_ns(w->watch->xs) - req->begin_ns, own_ns, explained_ns;

	if (took_ns < QUEUED_MS * MS_NS)
		return;
	own_ns = DEV_WATCH_REQUEST_MS * MS_NS + transfer_ns(bytes);
	if (took_ns >= DEV_WATCH_STALL_MS * MS_NS)
		bytes = writing_bytes(w) + (req->read ? bytes : 0);
	explained_ns = atomic_fetch_add(&drive->work_ns, own_ns) - req->work_ns +
		       transfer_ns(bytes > MIB ? bytes - MIB : 0);
	if (drive != meta) /* both tiers may lie on one drive */
		atomic_fetch_add(&meta->work_ns, own_ns);
	if (took_ns >= explained_ns + DEV_WATCH_STALL_MS * MS_NS) {
		req->late_ns = took_ns;
	} else if (took_ns > DEV_WATCH_SLOW_MS * MS_NS) {
		atomic_store(&drive->backlog_ns, req->begin_ns);
		atomic_store(&meta->backlog_ns, req->begin_ns);
	}
}

static int
request_end(struct dev *dev, struct request *req, int rc)
{
	struct watched *w = watched(dev);
	struct dev_watch_tier *tier = w->tier;
	bool slow = req->late_ns > DEV_WATCH_SLOW_MS * MS_NS;
	_Atomic uint64_t *ended = slow ? &tier->slow_nr : &tier->quick_nr;

	list_del(&req->link);
	publish_oldest(tier);
	/* There is one writer, so the sum need not be atomic. */
	atomic_store_explicit(ended, atomic_load_explicit(ended, memory_order_relaxed) + 1,
			      memory_order_relaxed);
	if (rc == -DER_IO) {
		tier->stats.read_error_nr += req->read;
		tier->stats.write_error_nr += !req->read;
		w->watch->blamed = w->role;
	}
	if (rc == -DER_IO || slow)
		tier->suspect = w->role;
	else if (tier->suspect == w->role)
		tier->suspect = 0;
	return rc;
}

void
dev_watch_blame(struct dev_watch *watch, enum dev_tier tier)
{
	const struct request *first =
	    list_first(&watch->tiers[tier].requests, struct request, link);

	if (tier == DEV_TIER_BULK)
		watch->blamed = DEV_ROLE_DATA;
	else if (first != NULL &&
		 xs_now_ns(watch->xs) - first->begin_ns > DEV_WATCH_SLOW_MS * MS_NS)
		watch->blamed = first->role;
	else
		watch->blamed = watch->tiers[tier].suspect;
}

/* Report the device as failing after least_nr errors in a row that span least_ms. A single bad
 * block does not count, because dev_read_block() reads its neighbours in between. */
static void
count_failures(struct watched *w, struct failures *f, int rc, uint32_t least_nr, uint32_t least_ms)
{
	uint64_t now;

	if (rc != -DER_IO) {
		f->nr = 0;
		return;
	}
	now = xs_now_ns(w->watch->xs);
	if (f->nr++ == 0)
		f->first_ns = now;
	if (f->nr < least_nr || now - f->first_ns < least_ms * MS_NS)
		return;
	log_err("%s: the last %u %s have failed", w->dev.name, f->nr,
		f == &w->reads ? "reads" : "writes");
	f->nr = 0;
	atomic_fetch_add(&w->tier->failing_nr, 1);
}

static void
count_stalls(struct watched *w, const struct request *req, int rc)
{
	const uint64_t now = xs_now_ns(w->watch->xs), limit = DEV_WATCH_STALL_MS * MS_NS;
	struct dev_watch_tier *tier = w->tier;
	bool quick = req->late_ns == 0;

	if (!req->read)
		tier->wrote_ns = quick && rc == 0 ? now : 0;
	if (!quick && now - tier->moved_ns[req->read] < limit)
		return;
	tier->moved_ns[req->read] = now;
	if (quick || now - tier->stall_ns < limit)
		return;
	if (now - tier->stall_ns > DEV_WATCH_STALL_GAP_MS * MS_NS)
		tier->stall_nr = 0;
	tier->stall_nr++;
	tier->stall_ns = now;
}

bool
dev_watch_keeps_stalling(const struct dev_watch *watch, enum dev_tier tier)
{
	return watch->tiers[tier].stall_nr >= DEV_WATCH_STALL_NR &&
	       xs_now_ns(watch->xs) - watch->tiers[tier].stall_ns <= DEV_WATCH_STALL_GAP_MS * MS_NS;
}

static int co_fn
read_now(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint64_t bytes)
{
	struct request req;
	struct dev *lower = request_begin(dev, &req);
	int rc = lower->ops->readv(lower, off, iov, iov_nr);

	req.read = true;
	request_judge(watched(dev), &req, bytes);
	watched(dev)->tier->stats.read_nr++;
	watched(dev)->tier->stats.read_bytes += bytes;
	count_stalls(watched(dev), &req, rc);
	count_failures(watched(dev), &watched(dev)->reads, rc, DEV_WATCH_FAIL_NR,
		       DEV_WATCH_FAIL_MS);
	return request_end(dev, &req, rc);
}

static int co_fn
watched_readv(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr)
{
	uint64_t bytes = iov_total(iov, iov_nr);
	struct dev_ticket ticket;
	int rc;

	if (watched(dev)->role != DEV_ROLE_DATA) /* the heap enters the queue by itself */
		return read_now(dev, off, iov, iov_nr, bytes);
	dev_queue_enter(dev->queue, false, bytes, &ticket);
	rc = read_now(dev, off, iov, iov_nr, bytes);
	dev_queue_leave(dev->queue, &ticket);
	return rc;
}

static int co_fn
watched_writev(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint32_t flags)
{
	struct request req;
	struct dev *lower = request_begin(dev, &req);
	uint64_t bytes = iov_total(iov, iov_nr);
	int rc;

	req.write_bytes = bytes;
	rc = lower->ops->writev(lower, off, iov, iov_nr, flags);
	request_judge(watched(dev), &req, bytes);
	watched(dev)->tier->stats.write_nr++;
	watched(dev)->tier->stats.flush_nr += (flags & DEV_WRITE_SYNC) != 0;
	watched(dev)->tier->stats.write_bytes += bytes;
	count_stalls(watched(dev), &req, rc);
	count_failures(watched(dev), &watched(dev)->writes, rc, DEV_WATCH_WRITE_FAIL_NR,
		       DEV_WATCH_WRITE_FAIL_MS);
	return request_end(dev, &req, rc);
}

static int co_fn
watched_sync(struct dev *dev)
{
	struct request req;
	struct dev *lower = request_begin(dev, &req);
	int rc = dev_sync(lower);

	request_judge(watched(dev), &req, 0);
	watched(dev)->tier->stats.flush_nr++;
	return request_end(dev, &req, rc);
}

static int co_fn
watched_discard(struct dev *dev, uint64_t off, uint64_t len)
{
	struct request req;
	struct dev *lower = request_begin(dev, &req);
	int rc = dev_discard(lower, off, len);

	request_judge(watched(dev), &req, 0);
	return request_end(dev, &req, rc);
}

static bool co_fn
watched_unwritten(struct dev *dev, uint64_t off)
{
	struct request req;
	struct dev *lower = request_begin(dev, &req);
	bool yes = dev_unwritten(lower, off);

	/* The call was listed because it may hang. It is not counted, because a quick answer says
	 * nothing about the device. */
	list_del(&req.link);
	publish_oldest(watched(dev)->tier);
	return yes;
}

static void
watched_close(struct dev *dev)
{
	dev_close(watched(dev)->lower);
	free(watched(dev));
}

/* --- the directory --- */

static struct dev_watch *
watch_of(struct dev_dir *dir)
{
	return container_of(dir, struct dev_watch, dir);
}

/* Takes over w, whose lower device was opened with the result rc. */
static int
wrap(struct dev_dir *dir, const char *name, struct watched *w, int rc, struct dev **ret_dev)
{
	static const struct dev_ops ops = {
	    .readv = watched_readv,
	    .writev = watched_writev,
	    .sync = watched_sync,
	    .discard = watched_discard,
	    .unwritten = watched_unwritten,
	    .close = watched_close,
	};

	if (rc != 0) {
		watch_of(dir)->blamed = dev_role_of(name);
		free(w);
		return rc;
	}
	w->dev = *w->lower;
	w->dev.ops = &ops;
	w->watch = watch_of(dir);
	w->role = dev_role_of(name);
	w->tier = &w->watch->tiers[dev_tier_of(name)];
	if (w->role == DEV_ROLE_DATA || w->dev.map == NULL)
		w->dev.queue = w->tier->queue;
	*ret_dev = &w->dev;
	return 0;
}

static int co_fn
watch_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	     struct dev **ret_dev)
{
	struct dev_dir *lower = watch_of(dir)->lower;
	struct watched *w = mem_new(struct watched);

	if (w == NULL)
		return -DER_NOMEM;
	return wrap(dir, name, w, lower->ops->create(lower, xs, name, size, zeroed, &w->lower),
		    ret_dev);
}

static int co_fn
watch_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	   struct dev **ret_dev)
{
	struct dev_dir *lower = watch_of(dir)->lower;
	struct watched *w = mem_new(struct watched);

	if (w == NULL)
		return -DER_NOMEM;
	return wrap(dir, name, w, lower->ops->open(lower, xs, name, read_only, &w->lower), ret_dev);
}

static int co_fn
watch_unlink(struct dev_dir *dir, const char *name)
{
	struct dev_dir *lower = watch_of(dir)->lower;

	return lower->ops->unlink(lower, name);
}

static int co_fn
watch_rename(struct dev_dir *dir, const char *from, const char *to)
{
	struct dev_dir *lower = watch_of(dir)->lower;

	return lower->ops->rename(lower, from, to);
}

static int co_fn
watch_resize(struct dev_dir *dir, const char *name, uint64_t size)
{
	return dev_dir_resize(watch_of(dir)->lower, name, size);
}

static int co_fn
watch_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	struct dev_dir *lower = watch_of(dir)->lower;

	return lower->ops->list(lower, fn, arg);
}

static int
watch_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	struct dev_dir *lower = watch_of(dir)->lower;

	return lower->ops->space(lower, ret_free, ret_total);
}

void
dev_watch_init(struct dev_watch *watch, struct dev_dir *lower, struct xs *xs,
	       struct dev_drive *meta, struct dev_drive *bulk)
{
	static const struct dev_dir_ops ops = {
	    .create = watch_create,
	    .open = watch_open,
	    .unlink = watch_unlink,
	    .rename = watch_rename,
	    .resize = watch_resize,
	    .list = watch_list,
	    .space = watch_space,
	};

	*watch = (struct dev_watch){.dir.ops = &ops, .lower = lower, .xs = xs};
	watch->tiers[DEV_TIER_META].drive = meta;
	watch->tiers[DEV_TIER_BULK].drive = bulk;
	for (int i = 0; i < DEV_TIER_NR; i++)
		list_init(&watch->tiers[i].requests);
}
