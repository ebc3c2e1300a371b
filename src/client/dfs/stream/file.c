/*
 * The open files of a process's buffered mounts, and the occasions on which their writes are
 * stored. The thread that needs them stored does it, and waits: nothing is in flight between calls.
 */
#include "client/dfs/stream/file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/hash.h"
#include "client/dfs/stream/ahead.h"
#include "client/dfs/stream/buffered.h"
#include "client/dfs/stream/stat_ahead.h"
#include "client/lib/closing.h"
#include "client/dfs/core/exit.h"

enum { PAUSE_NS = 100000, RESCUE_MS = 20000, FILES_AT_ONCE = 32 };

enum flush {
	FLUSH_ALL,
	FLUSH_AND_FREE, /* the buffer too */
	FLUSH_FITTING,  /* writes for which the servers have no room stay buffered */
};

/* Under DFS_LOCK_BUFFERS. */
static struct {
	struct htable by_oid;
	struct list all;
	struct list dirty; /* by dirty_seq */
	uint64_t dirty_seq, process;
	size_t reserved_bytes;
	bool exiting;
	atomic_bool ends_at_exit;
	_Atomic uint32_t nr;
} files = {.by_oid = {.buckets = &files.by_oid.one},
	   .all = {&files.all, &files.all},
	   .dirty = {&files.dirty, &files.dirty}};

static _Thread_local uint32_t locked_nr;
static _Thread_local int cancel_state; /* to restore after the last lock */

static _Thread_local enum { UNWATCHED, WATCHED, INTERRUPTED, RESCUED } thread_state;

/* The destructors of C++'s thread_local, which exit() runs before all of the program's handlers. */
int thread_atexit(void (*fn)(void *), void *arg, void *dso) __asm__("__cxa_thread_atexit_impl");

static void
thread_ends(void *arg)
{
	if (locked_nr > 0 || !exit_may_call())
		thread_state = INTERRUPTED;
}

/* --- the table --- */

/* Drop the writes that a child has inherited through fork(). They are the parent's to store, and
 * one of its threads may have been changing them. */
static void
inherited_forget(struct buffered_file *f)
{
	if (pthread_mutex_trylock(&f->lock) == 0)
		extents_fini(&f->writes);
	pthread_mutex_init(&f->lock, NULL);
	f->writes = (struct extents){0};
	f->dirty_seq = f->reserved_bytes = 0;
	f->err = 0;
	list_del(&f->dirty_link);
}

static void
files_lock(void)
{
	const uint64_t process = this_process();
	struct list *pos;

	if (thread_state == UNWATCHED) {
		thread_state = WATCHED;
		(void)thread_atexit(thread_ends, NULL, &files);
	}
	dfs_lock(DFS_LOCK_BUFFERS);
	if (files.process == process)
		return;
	files.process = process;
	files.reserved_bytes = 0;
	list_for_each (pos, &files.all)
		inherited_forget(list_entry(pos, struct buffered_file, link));
}

static void
files_unlock(void)
{
	dfs_unlock(DFS_LOCK_BUFFERS);
}

/* Iterate over the files that any mount has for the same object as the inode. With `prev` NULL it
 * returns the first. */
static struct buffered_file *
same_next_locked(const struct dfs_inode *inode, struct buffered_file *prev)
{
	struct hnode *n =
	    prev != NULL ? htable_next(&prev->node)
			 : htable_first(&files.by_oid, hash_combine(inode->oid.lo, inode->oid.hi));

	for (; n != NULL; n = htable_next(n)) {
		struct buffered_file *f = container_of(n, struct buffered_file, node);

		if (same_oid(f->oid, inode->oid) && uuid_compare(f->cont, inode->dfs->cont) == 0)
			return f;
	}
	return NULL;
}

static struct buffered_file *
own_locked(const struct dfs_inode *inode)
{
	struct buffered_file *f = NULL;

	while ((f = same_next_locked(inode, f)) != NULL && f->inode != inode)
		;
	return f;
}

static void
put_locked(struct buffered_file *f)
{
	if (--f->refs > 0)
		return;
	htable_remove(&files.by_oid, &f->node);
	list_del(&f->link);
	files.nr--;
	files.reserved_bytes -= f->reserved_bytes;
	extents_fini(&f->writes);
	dfs_ahead_destroy(f->ahead);
	pthread_mutex_destroy(&f->lock);
	free(f);
}

static void
ahead_forget(struct buffered_file *f)
{
	f->stale_ns = mono_ns();
	f->version++;
}

/* --- one file --- */

/* A coroutine polls for the lock, because the holder may be another coroutine of this thread.
 * Cancellation is off meanwhile, because a cancelled thread would keep the lock. */
void
buffered_lock(struct buffered_file *f)
{
	if (locked_nr++ == 0)
		pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	if (dc_job_self() == NULL)
		pthread_mutex_lock(&f->lock);
	else
		while (pthread_mutex_trylock(&f->lock) != 0)
			(void)dc_sleep(PAUSE_NS);
	f->holder = &locked_nr;
}

void
buffered_unlock(struct buffered_file *f)
{
	f->holder = NULL;
	pthread_mutex_unlock(&f->lock);
	if (--locked_nr == 0)
		pthread_setcancelstate(cancel_state, NULL);
}

void
buffered_note_dirty(struct buffered_file *f, dfs_obj_t *writer)
{
	f->writer = writer;
	files_lock();
	f->dirty_seq = ++files.dirty_seq;
	list_push_back(&files.dirty, &f->dirty_link);
	files_unlock();
}

/* Record that a file's writes could not be stored, and say so on standard error. Many programs
 * ignore the results of dfs_sync() and dfs_release(). */
static void
failure_note(struct buffered_file *f, int err)
{
	dfs_t *dfs = f->writer->dfs;
	char name[DFS_MAX_NAME + 1] = "";

	inode_put(dfs, inode_parent(f->writer->inode, name));
	for (char *c = name; *c != '\0'; c++)
		if ((unsigned char)*c < ' ')
			*c = '?';
	fprintf(stderr,
		"libdfs: cannot store %zu buffered bytes of \"%s\" from offset %jd on: %s; "
		"the file is incomplete, so write it again\n",
		f->writes.bytes, name, (intmax_t)f->writes.low, strerror(err));
	f->err = err == EBUSY ? EIO : err; /* EBUSY is "still mounted" */
	dfs->buffered_err = f->err;
}

static int
store(struct buffered_file *f, enum flush how)
{
	int rc;

	if (f->writes.nr == 0)
		return f->err;
	rc = extents_write(&f->writes, f->writer, f->write);
	if (how == FLUSH_FITTING && no_room(rc))
		return 0;
	if (rc != 0)
		failure_note(f, rc);
	extents_clear(&f->writes);
	files_lock();
	f->dirty_seq = 0;
	list_del(&f->dirty_link);
	files_unlock();
	return f->err;
}

int
buffered_store(struct buffered_file *f)
{
	return store(f, FLUSH_ALL);
}

/* Store a file's writes. Call it with the lock of the table, which it releases meanwhile. The file
 * may be gone afterwards. */
static void
flush_locked(struct buffered_file *f, enum flush how)
{
	const bool frees = how == FLUSH_AND_FREE;

	f->refs++;
	files_unlock();
	buffered_lock(f);
	(void)store(f, how);
	if (frees)
		extents_fini(&f->writes);
	files_lock();
	if (frees) {
		files.reserved_bytes -= f->reserved_bytes;
		f->reserved_bytes = 0;
	}
	buffered_unlock(f);
	put_locked(f);
}

bool
buffered_reserve(struct buffered_file *f, size_t bytes)
{
	struct buffered_file *largest = f;
	struct list *pos;

	files_lock();
	if (files.reserved_bytes + bytes - f->reserved_bytes <= WRITE_MAX_BYTES) {
		files.reserved_bytes += bytes - f->reserved_bytes;
		f->reserved_bytes = bytes;
		files_unlock();
		return true;
	}
	list_for_each (pos, &files.all) {
		struct buffered_file *other = list_entry(pos, struct buffered_file, link);

		if (other->reserved_bytes > largest->reserved_bytes)
			largest = other;
	}
	buffered_unlock(f);
	flush_locked(largest, FLUSH_AND_FREE);
	files_unlock();
	buffered_lock(f);
	return false;
}

/* Store what the mounts but that of `except` have buffered for the file so far. */
static void
same_flush_locked(const struct dfs_inode *inode, const struct dfs_inode *except)
{
	const uint64_t seq = files.dirty_seq;

	for (struct buffered_file *f = NULL; (f = same_next_locked(inode, f)) != NULL;) {
		if (f->inode != except && f->dirty_seq != 0 && f->dirty_seq <= seq) {
			flush_locked(f, FLUSH_ALL);
			f = NULL;
		}
	}
}

struct buffered_file *
buffered_find(const dfs_obj_t *obj)
{
	struct buffered_file *f;

	if (files.nr == 0)
		return NULL;
	files_lock();
	same_flush_locked(obj->inode, obj->inode);
	f = own_locked(obj->inode);
	files_unlock();
	return f;
}

static int
file_flush(const dfs_obj_t *obj, bool stops)
{
	struct buffered_file *f = NULL;
	int rc;

	if (files.nr == 0)
		return 0;
	if (exit_has_interrupted())
		return EBUSY;
	files_lock();
	while (stops && (f = same_next_locked(obj->inode, f)) != NULL)
		f->stopped = true;
	same_flush_locked(obj->inode, NULL);
	f = own_locked(obj->inode);
	rc = f != NULL ? f->err : 0;
	files_unlock();
	return rc;
}

int
buffered_flush(const dfs_obj_t *obj)
{
	return file_flush(obj, false);
}

int
buffered_stop(const dfs_obj_t *obj)
{
	return file_flush(obj, true);
}

void
buffered_changed(const struct dfs_inode *inode)
{
	if (files.nr == 0)
		return;
	files_lock();
	for (struct buffered_file *f = NULL; (f = same_next_locked(inode, f)) != NULL;)
		ahead_forget(f);
	files_unlock();
}

void
buffered_size_seen(const struct dfs_inode *inode, daos_size_t size)
{
	if (files.nr == 0)
		return;
	files_lock();
	for (struct buffered_file *f = NULL; (f = same_next_locked(inode, f)) != NULL;) {
		if (f->seen_bytes != size)
			ahead_forget(f);
		f->seen_bytes = size;
	}
	files_unlock();
}

/* --- all files --- */

struct flushing {
	const dfs_t *dfs;
	enum flush how;
	uint64_t begun_seq, last_seq; /* the files between these are left */
};

static bool
is_left(const struct flushing *all, const struct buffered_file *f)
{
	return f->dirty_seq > all->begun_seq && f->dirty_seq <= all->last_seq &&
	       (all->dfs == NULL || uuid_compare(f->cont, all->dfs->cont) == 0);
}

static int
flush_worker(void *arg, uint32_t worker)
{
	struct flushing *all = arg;

	files_lock();
	for (struct list *pos = files.dirty.next; pos != &files.dirty; pos = pos->next) {
		struct buffered_file *f = list_entry(pos, struct buffered_file, dirty_link);

		if (is_left(all, f)) {
			all->begun_seq = f->dirty_seq;
			flush_locked(f, all->how);
			pos = &files.dirty;
		}
	}
	files_unlock();
	return 0;
}

/* Store the writes to the container of `dfs`, or to all containers if that is NULL. Writes that
 * come meanwhile are not waited for. */
static void
flush_each(const dfs_t *dfs, enum flush how)
{
	struct flushing all = {.dfs = dfs, .how = how};
	struct list *pos;
	uint32_t nr = 0;

	if (files.nr == 0 || exit_has_interrupted())
		return;
	files_lock();
	all.last_seq = files.dirty_seq;
	list_for_each (pos, &files.dirty)
		nr += is_left(&all, list_entry(pos, struct buffered_file, dirty_link));
	files_unlock();
	if (nr > 0 && together(MIN(nr, FILES_AT_ONCE), flush_worker, &all) != 0)
		flush_worker(&all, 0); /* each file must get its error */
}

void
buffered_flush_all(const dfs_t *dfs)
{
	flush_each(dfs, FLUSH_ALL);
}

void
buffered_flush_fitting(const dfs_t *dfs)
{
	flush_each(dfs, FLUSH_FITTING);
}

static bool
is_at_or_below(const struct dfs_inode *inode, daos_obj_id_t dir, const char *name)
{
	const struct dfs_inode *const file = inode;
	bool is = false;

	inode_path_lock(file);
	for (int i = 0; !is && inode->dir != NULL && i < DFS_MAX_PATH; i++, inode = inode->dir)
		is = same_oid(inode->dir->oid, dir) && inode->name != NULL &&
		     strcmp(inode->name, name) == 0;
	inode_path_unlock(file);
	return is;
}

int
buffered_flush_name(const dfs_obj_t *dir, const char *name)
{
	struct list *pos;
	int rc = 0;

	if (files.nr == 0)
		return 0;
	buffered_flush_all(dir->dfs);
	files_lock();
	list_for_each (pos, &files.all) {
		const struct buffered_file *f = list_entry(pos, struct buffered_file, link);

		if (f->err != 0 && f->inode != NULL && uuid_compare(f->cont, dir->dfs->cont) == 0 &&
		    is_at_or_below(f->inode, dir->oid, name))
			rc = f->err;
	}
	files_unlock();
	return rc;
}

int
buffered_sync(dfs_t *dfs, bool unmounting)
{
	struct list *pos;
	int rc;

	if (exit_has_interrupted())
		return EBUSY;
	buffered_flush_all(dfs);
	rc = atomic_exchange(&dfs->buffered_err, 0);
	if (files.nr == 0)
		return rc;
	files_lock();
	list_for_each (pos, &files.all) {
		struct buffered_file *f = list_entry(pos, struct buffered_file, link);

		if (f->inode == NULL || f->inode->dfs != dfs)
			continue;
		ahead_forget(f);
		if (unmounting)
			f->stopped = true;
		rc = rc != 0 ? rc : f->err;
	}
	files_unlock();
	return rc;
}

/* Store all writes before a handle closes. The program may close its container, or end libdaos,
 * without an unmount. */
static bool
handle_closing(void)
{
	if (locked_nr == 0 && !thread_has_lock())
		buffered_flush_all(NULL);
	return !exit_has_interrupted();
}

/* Store all writes when the process ends. Destructors that run later write directly. A file that
 * the exiting thread has locked may be half changed, and is skipped. Returns NULL unless that has
 * cost writes. */
static void *
last_flush(void *exiting_thread)
{
	struct list *pos;
	void *lost = NULL;

	files_lock();
	files.exiting = true;
	list_for_each (pos, &files.all) {
		struct buffered_file *f = list_entry(pos, struct buffered_file, link);

		f->stopped = true;
		if (f->holder == exiting_thread && f->dirty_seq != 0) {
			list_del(&f->dirty_link);
			lost = f;
		}
	}
	files_unlock();
	buffered_flush_all(NULL);
	return lost;
}

/* Run last_flush() in a new thread, because a signal handler has called exit() during a call. The
 * new thread has an event loop that is whole, but it may need a lock of the interrupted code.
 * Returns whether all writes were stored. */
static bool
last_flush_in_thread(void)
{
	pthread_t thread;
	void *lost;

	if (thread_has_lock() || pthread_create(&thread, NULL, last_flush, &locked_nr) != 0)
		return false;
	for (int ms = 0; ms < RESCUE_MS; ms++) {
		if (pthread_tryjoin_np(thread, &lost) == 0)
			return lost == NULL;
		usleep(1000);
	}
	return false;
}

static void
process_ends(void)
{
	if (thread_state == RESCUED)
		return;
	if (locked_nr == 0 && exit_may_call()) {
		dc_before_closing(NULL);
		(void)last_flush(&locked_nr);
		return;
	}
	thread_state = RESCUED;
	if (!list_empty(&files.dirty) && !last_flush_in_thread())
		fputs("libdfs: a signal handler has called exit() during a call, so buffered "
		      "writes are lost; let the handler set a flag instead\n",
		      stderr);
}

bool
exit_has_interrupted(void)
{
	if (thread_state == INTERRUPTED)
		process_ends();
	return thread_state == RESCUED;
}

/* --- opening and releasing --- */

static struct buffered_file *
create_locked(struct dfs_inode *inode, file_read_fn read, file_write_fn write)
{
	struct buffered_file *f = malloc(sizeof(*f));

	if (f == NULL)
		return NULL;
	*f = (struct buffered_file){
	    .oid = inode->oid, .inode = inode, .refs = 1, .stopped = files.exiting};
	f->read = read;
	f->write = write;
	uuid_copy(f->cont, inode->dfs->cont);
	pthread_mutex_init(&f->lock, NULL);
	list_init(&f->dirty_link);
	list_push_back(&files.all, &f->link);
	htable_insert(&files.by_oid, &f->node, hash_combine(f->oid.lo, f->oid.hi));
	files.nr++;
	dc_before_closing(handle_closing);
	return f;
}

int
buffered_open(dfs_obj_t *obj, file_read_fn read, file_write_fn write, bool just_read)
{
	struct buffered_file *f;
	struct dfs_entry e;

	stat_ahead_forget();
	if (!obj->dfs->buffered)
		return 0;
	exit_register(&files.ends_at_exit, process_ends);
	e = inode_entry(obj->inode);
	files_lock();
	f = own_locked(obj->inode);
	if (f == NULL)
		f = create_locked(obj->inode, read, write);
	if (f != NULL)
		f->seen_bytes = (e.flags & E_SMALL) != 0 ? e.body_len : DFS_MAX_FSIZE;
	if (f != NULL && (f->obj_nr++ > 0 || !just_read))
		ahead_forget(f);
	files_unlock();
	return f != NULL ? 0 : ENOMEM;
}

int
buffered_release(dfs_obj_t *obj)
{
	struct buffered_file *f;
	int rc;

	if (!obj->dfs->buffered)
		return 0;
	rc = (obj->flags & O_ACCMODE) != O_RDONLY ? buffered_flush(obj) : 0;
	files_lock();
	f = own_locked(obj->inode);
	if (f != NULL && --f->obj_nr == 0) {
		f->inode = NULL;
		put_locked(f);
	}
	files_unlock();
	return rc;
}
