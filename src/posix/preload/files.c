/*
 * Open files. Every descriptor on a mount is the kernel's own, from the kernel's open(). The
 * library adopts it: it learns the file's object from dfuse, and does its reads and writes.
 */
#include <string.h>
#include <sys/sysmacros.h>

#include "posix/preload/preload.h"

bool
identify(int dir_fd, const char *path, struct statx *ret_stx)
{
	const unsigned int mask =
	    STATX_TYPE | STATX_MODE | STATX_INO | STATX_UID | STATX_GID | STATX_SIZE;
	int saved_errno = errno;
	int rc = REAL(statx)(dir_fd, path, AT_EMPTY_PATH | AT_STATX_DONT_SYNC, mask, ret_stx);

	errno = saved_errno;
	return rc == 0;
}

dev_t
dev_of(const struct statx *stx)
{
	return makedev(stx->stx_dev_major, stx->stx_dev_minor);
}

enum { NOTED_FD_NR = 1 << 16 };
/* For each descriptor that is FD_OTHER: it is no regular file, or cannot be on a mount. */
static _Atomic bool is_elsewhere[NOTED_FD_NR];

bool
fd_may_be_mounted(int fd)
{
	return fd >= 0 && (fd >= NOTED_FD_NR || fd_table_get(fd) != FD_OTHER || !is_elsewhere[fd]);
}

static void
other_note(int fd, const struct statx *stx)
{
	if (fd < NOTED_FD_NR)
		is_elsewhere[fd] = !S_ISREG(stx->stx_mode) || !mount_possible(dev_of(stx));
}

struct file *
file_new(const struct statx *stx)
{
	struct file *f = calloc(1, sizeof(*f));

	if (f == NULL)
		return NULL;
	f->refs = 1;
	f->dev = dev_of(stx);
	f->ino = stx->stx_ino;
	return f;
}

void
file_put(struct file *f)
{
	if (--f->refs > 0)
		return;
	INVARIANT(f->obj == NULL || guard_holds());
	if (f->ahead != NULL)
		libdfs.dfs_ahead_destroy(f->ahead);
	if (f->obj != NULL)
		libdfs.dfs_release(f->obj);
	free(f->path);
	free(f);
}

/* A call on a descriptor. */
struct use {
	int fd;
	/* The descriptor was opened just now, so the table's entry is that of another file. */
	bool opened;
	const struct il_object *answer; /* what dfuse has answered to the open, or NULL */
	const struct data_call *call;   /* or NULL */
	void (*work)(struct file *f, void *arg);
	void *arg;
	struct statx stx;
	bool found, delayed;
};

/* Ask dfuse to hand the descriptor's I/O to the library. For a writer, dfuse first prepares the
 * file, so that the library need not change the entry that dfuse caches. */
static bool
adoption_ask(struct use *u, const struct mount *m, struct il_object *ret_object)
{
	uint32_t flags = 0;

	if (u->call != NULL && mount_keeps_files(m))
		flags = (u->call->write ? IL_ADOPT_WRITER : 0) |
			(call_is_small(u->call) ? IL_ADOPT_UNLESS_DELAYED : 0);
	if (ioctl(u->fd, IL_IOC_ADOPT | flags, ret_object) == 0)
		return true;
	if (flags != 0)
		u->delayed = errno == EAGAIN;
	return false;
}

static struct file *
adopt(struct use *u)
{
	struct mount *m = mount_find(dev_of(&u->stx), (struct spot){.fd = u->fd});
	struct file *f = m == NULL ? NULL : file_new(&u->stx);

	if (f == NULL)
		return NULL;
	f->mount = m;
	if (u->answer != NULL && u->answer->ino == f->ino)
		f->object = *u->answer;
	else if (!adoption_ask(u, m, &f->object))
		f->object.ino = 0;
	if (f->object.ino == f->ino && f->object.file_idx < IL_FILE_NR) {
		f->shared = &m->shared->files[f->object.file_idx];
		return f;
	}
	if (f->object.ino != 0)
		ioctl(u->fd, IL_IOC_DISOWN);
	file_put(f);
	return NULL;
}

static bool
is_current(const struct file *f, const struct statx *stx)
{
	return f->dev == dev_of(stx) && f->ino == stx->stx_ino &&
	       (f->mount == NULL || (mount_alive(f->mount) && f->shared->ino == f->ino));
}

/* Return the file of a descriptor with a reference, and adopt the descriptor if necessary. Returns
 * NULL if the library does not serve it. */
static struct file *
use_file(struct use *u)
{
	struct file *f = u->opened ? NULL : fd_table_ref(u->fd);

	if (f != NULL && is_current(f, &u->stx))
		return f;
	if (f != NULL)
		file_put(f);
	f = standalone_file(u->fd, &u->stx);
	if (f == NULL && mount_possible(dev_of(&u->stx)))
		f = adopt(u);
	if (f != NULL)
		f->refs++;
	other_note(u->fd, &u->stx);
	if (u->delayed)
		file_note_delayed(u->fd, u->stx.stx_ino);
	fd_table_set(u->fd, f != NULL ? f : u->delayed ? FD_UNKNOWN : FD_OTHER);
	return f;
}

static void
use_guarded(void *arg)
{
	struct use *u = arg;
	struct file *f = use_file(u);

	u->found = f != NULL;
	if (f != NULL)
		f->size = u->stx.stx_size;
	if (f != NULL && u->work != NULL)
		u->work(f, u->arg);
	if (f != NULL)
		file_put(f);
}

/* Does the mount serve this call, without an adoption? For a new descriptor it still tells dfuse
 * that a library has it, or else no process of the node would write the file directly. The library
 * itself adopts the descriptor at the first call that it serves. */
static bool
is_left_to_mount(const struct use *u)
{
	const struct mount *m = NULL;
	int saved_errno = errno;
	struct il_object object;

	if (u->call != NULL && (u->opened || fd_table_get(u->fd) == FD_UNKNOWN) &&
	    mount_possible(dev_of(&u->stx)))
		m = mount_find(dev_of(&u->stx), (struct spot){.fd = u->fd});
	if (m == NULL || !mount_keeps_files(m))
		return false;
	if (!u->opened)
		return file_uses_mount(u->fd, &u->stx, u->call);
	if (u->answer == NULL && !m->info.delays)
		ioctl(u->fd, IL_IOC_ADOPT | IL_ADOPT_UNLESS_DELAYED, &object);
	errno = saved_errno;
	file_note_delayed(u->fd, 0);
	fd_table_set(u->fd, FD_UNKNOWN);
	return true;
}

static bool
use_run(struct use *u)
{
	if (guard_current != NULL || u->fd < 0 || !identify(u->fd, "", &u->stx))
		return false;
	job_announce(dev_of(&u->stx), (struct spot){.fd = u->fd});
	if (S_ISREG(u->stx.stx_mode) &&
	    (mount_possible(dev_of(&u->stx)) || standalone_configured()))
		return !is_left_to_mount(u) && guard_run(use_guarded, u) && u->found;
	other_note(u->fd, &u->stx);
	if (fd_table_get(u->fd) != FD_HIDDEN)
		fd_table_set(u->fd, FD_OTHER);
	return false;
}

bool
file_run_io(int fd, const struct data_call *call, void (*work)(struct file *f, void *arg),
	    void *arg)
{
	const struct file *known = fd_table_get(fd);

	/* Without a mount a stale FD_OTHER would make calls fail. */
	if ((known == FD_OTHER && !standalone_configured()) || known == FD_HIDDEN)
		return false;
	return use_run(&(struct use){.fd = fd, .call = call, .work = work, .arg = arg});
}

bool
file_run(int fd, void (*work)(struct file *f, void *arg), void *arg)
{
	return file_run_io(fd, NULL, work, arg);
}

/* Open a file by its name, for a profiler that traces libdfs. Such a profiler knows a file from the
 * call that opened it, and records the name given there. */
static dfs_obj_t *
open_traced(dfs_t *dfs, d_iov_t global)
{
	dfs_obj_t *plain, *dir, *named = NULL;
	char name[DFS_MAX_NAME + 1];

	if (libdfs.untraced_global2local(dfs, O_RDWR, global, &plain) != 0)
		return NULL;
	if (libdfs.dfs_obj_parent(plain, &dir, name) == 0) {
		if (libdfs.dfs_lookup_rel(dfs, dir, name, O_RDWR | O_NOFOLLOW, &named, NULL,
					  NULL) != 0)
			named = NULL;
		libdfs.dfs_release(dir);
	}
	if (named != NULL && il_ino(named->oid) != il_ino(plain->oid)) {
		libdfs.dfs_release(named);
		named = NULL;
	}
	libdfs.dfs_release(plain);
	return named;
}

dfs_obj_t *
object_open(dfs_t *dfs, struct il_object *object)
{
	dfs_obj_t *obj = NULL;
	d_iov_t global;

	d_iov_set(&global, object->global, sizeof(object->global));
	if (libdfs.traced)
		obj = open_traced(dfs, global);
	if (obj == NULL && libdfs.dfs_obj_global2local(dfs, O_RDWR, global, &obj) != 0)
		return NULL;
	return obj;
}

dfs_obj_t *
file_object(struct file *f, int fd)
{
	dfs_obj_t *obj = f->obj, *none = NULL;
	dfs_t *dfs;

	if (obj != NULL)
		return obj;
	dfs = mount_dfs(f->mount, (struct spot){.fd = fd});
	obj = dfs == NULL ? NULL : object_open(dfs, &f->object);
	if (obj != NULL && !atomic_compare_exchange_strong(&f->obj, &none, obj))
		libdfs.dfs_release(obj);
	return f->obj;
}

/* This function and file_refresh() do not consult the table of descriptors, because another process
 * may have adopted the descriptor. */
bool
file_disown(int fd)
{
	int saved_errno = errno;
	struct statx stx;

	if (fd < 0 || !identify(fd, "", &stx) || !S_ISREG(stx.stx_mode) ||
	    !mount_possible(dev_of(&stx)))
		return false;
	mount_find(dev_of(&stx), (struct spot){.fd = fd});
	if (mount_met(dev_of(&stx)) && ioctl(fd, IL_IOC_DISOWN) == 0)
		file_refresh(fd);
	errno = saved_errno;
	return mount_met(dev_of(&stx));
}

void
file_refresh(int fd)
{
	int saved_errno = errno;
	struct statx stx;

	if (identify(fd, "", &stx) && S_ISREG(stx.stx_mode) && mount_possible(dev_of(&stx)))
		REAL(statx)(fd, "", AT_EMPTY_PATH, STATX_SIZE, &stx);
	errno = saved_errno;
}

/* --- opening --- */

bool
file_opened(int fd, const struct il_object *answer)
{
	return use_run(&(struct use){
	    .fd = fd, .opened = true, .answer = answer, .call = &(struct data_call){0}});
}

/* Only the kernel knows where the path leads, so the thread claims a mailbox on every mount. */
void
opening_begin(struct opening *o, int flags)
{
	o->nr = 0;
	o->wanted = guard_current == NULL && kernel_only_depth == 0;
	if (!o->wanted || mount_first() == NULL || (flags & O_PATH) != 0)
		return;
	o->tid = (uint32_t)gettid();
	for (struct mount *m = mount_first(); m != NULL && o->nr < OPENING_MOUNT_NR; m = m->next) {
		if (!mount_alive(m) || m->info.delays)
			continue;
		o->mailboxes[o->nr] = mailbox_claim(m, o->tid, IL_OPENS);
		o->nr += o->mailboxes[o->nr] != NULL;
	}
}

void
opening_end(struct opening *o, int fd)
{
	const bool needs_answer =
	    o->nr != 1 || mount_first()->next != NULL || !mount_keeps_files(mount_first());
	struct il_object answer;
	bool answered = false;

	for (uint32_t i = 0; i < o->nr; i++) {
		const struct il_mailbox *mailbox = o->mailboxes[i];

		if (mailbox->object.ino != 0 && mailbox->claim >> 32 == o->tid) {
			if (needs_answer)
				answer = mailbox->object;
			answered = true;
		}
		mailbox_release(o->mailboxes[i], o->tid);
	}
	if (fd < 0)
		return;
	if (!o->wanted) {
		fd_table_set(fd, FD_UNKNOWN);
		return;
	}
	if (answered && !needs_answer) {
		file_note_delayed(fd, 0); /* as is_left_to_mount() would, after a system call */
		fd_table_set(fd, FD_UNKNOWN);
		return;
	}
	if (file_opened(fd, answered ? &answer : NULL))
		count(COUNT_OPEN);
}

int
open_adopted(int dir_fd, const char *path, int flags, mode_t mode)
{
	struct opening o;
	int fd;

	opening_begin(&o, flags);
	fd = REAL(openat)(dir_fd, path, flags, mode);
	opening_end(&o, fd);
	return fd;
}
