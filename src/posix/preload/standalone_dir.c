/*
 * opendir() and readdir() in standalone mode, in which the library serves a container without a
 * mount (standalone.h). On a mount the kernel lists directories.
 */
#include <stddef.h>
#include <string.h>

#include "posix/preload/standalone.h"

enum { BATCH_NR = 128, DOT_NR = 2, MARK = -0xda05 };

/* What opendir() returns in place of glibc's DIR. A real DIR begins with its descriptor, which is
 * never negative, so MARK tells the two apart. */
struct listing {
	int mark;
	int fd;
	long position; /* entries returned since the start, "." and ".." included */
	daos_anchor_t anchor;
	uint32_t idx, nr; /* the next entry of the batch, and how many the batch has */
	struct dirent current;
	struct dirent names[BATCH_NR];
	struct dfs_entry entries[BATCH_NR];
};

static struct listing *
listing_of(DIR *dir)
{
	struct listing *l = (struct listing *)dir;

	return standalone_configured() && l != NULL && l->mark == MARK ? l : NULL;
}

static int
work_list(struct target *t, struct call *c)
{
	struct listing *l = S_ISDIR(t->entry.mode) ? calloc(1, sizeof(*l)) : NULL;

	if (l == NULL)
		return S_ISDIR(t->entry.mode) ? ENOMEM : ENOTDIR;
	l->mark = MARK;
	l->fd = c->fd;
	c->out = l;
	count(COUNT_OPENDIR);
	return 0;
}

static DIR *
wrap_fdopendir(int fd)
{
	struct call c = {.fd = fd, .work = work_list};

	return standalone_call(&c) ? c.out : REAL(fdopendir)(fd);
}
WRAP(fdopendir, wrap_fdopendir);

static DIR *
wrap_opendir(const char *path)
{
	CALL c = {.fd = AT_FDCWD,
		  .path = path,
		  .work = work_open,
		  .numbers = {O_RDONLY | O_DIRECTORY | O_CLOEXEC}};
	DIR *dir;

	if (path == NULL || !standalone_call(&c))
		return REAL(opendir)(c.path);
	dir = c.result < 0 ? NULL : wrap_fdopendir((int)c.result);
	if (dir == NULL && c.result >= 0)
		close((int)c.result);
	return dir;
}
WRAP(opendir, wrap_opendir);

/* Read the next entry into l->current. c->result is 1 if there was one, and 0 at the end. */
static int
work_next(struct target *t, struct call *c)
{
	struct listing *l = c->out;
	struct dirent *d = &l->current;
	struct dfs_entry e = t->entry;
	const char *name = l->position == 0 ? "." : "..";

	while (l->position >= DOT_NR && l->idx == l->nr) {
		uint32_t nr = BATCH_NR;
		int err;

		if (daos_anchor_is_eof(&l->anchor))
			return 0;
		err = libdfs.dfs_readdir_entries(t->dfs, t->obj, &l->anchor, &nr, l->names,
						 l->entries, NULL);
		if (err != 0)
			return err;
		l->idx = 0;
		l->nr = nr;
	}
	if (l->position >= DOT_NR) {
		e = l->entries[l->idx];
		name = l->names[l->idx++].d_name;
	} else if (l->position == 1) {
		struct dfs_known known;

		libdfs.dfs_obj_known(t->obj, &known);
		e.oid = daos_obj_id_is_nil(known.parent) ? e.oid : known.parent;
	}
	d->d_ino = il_ino(e.oid);
	d->d_off = ++l->position;
	d->d_reclen = sizeof(*d);
	d->d_type = IFTODT(e.mode);
	snprintf(d->d_name, sizeof(d->d_name), "%s", name);
	count(COUNT_READDIR);
	c->result = 1;
	return 0;
}

static struct dirent *
wrap_readdir(DIR *dir)
{
	struct listing *l = listing_of(dir);
	struct call c = {.work = work_next, .out = l};

	if (l == NULL)
		return REAL(readdir)(dir);
	c.fd = l->fd;
	if (!standalone_call(&c))
		c.result = result_of(EBADF);
	return c.result == 1 ? &l->current : NULL;
}
WRAP(readdir, wrap_readdir);
WRAP(readdir64, wrap_readdir);

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
static int
wrap_readdir_r(DIR *dir, struct dirent *entry, struct dirent **ret_entry)
{
	int saved_errno = errno, err;
	const struct dirent *next;

	if (listing_of(dir) == NULL)
		return REAL(readdir_r)(dir, entry, ret_entry);
	errno = 0;
	next = wrap_readdir(dir);
	err = errno;
	errno = saved_errno;
	if (next != NULL)
		memcpy(entry, next, offsetof(struct dirent, d_name) + strlen(next->d_name) + 1);
	*ret_entry = next != NULL ? entry : NULL;
	return err;
}
#pragma GCC diagnostic pop
WRAP(readdir_r, wrap_readdir_r);
WRAP(readdir64_r, wrap_readdir_r);

static void
wrap_seekdir(DIR *dir, long position)
{
	struct listing *l = listing_of(dir);

	if (l == NULL) {
		REAL(seekdir)(dir, position);
		return;
	}
	if (position < l->position) {
		l->anchor = (daos_anchor_t){0};
		l->position = l->idx = l->nr = 0;
	}
	while (l->position < position && wrap_readdir(dir) != NULL)
		;
}
WRAP(seekdir, wrap_seekdir);

static void
wrap_rewinddir(DIR *dir)
{
	if (listing_of(dir) != NULL)
		wrap_seekdir(dir, 0);
	else
		REAL(rewinddir)(dir);
}
WRAP(rewinddir, wrap_rewinddir);

static long
wrap_telldir(DIR *dir)
{
	return listing_of(dir) != NULL ? listing_of(dir)->position : REAL(telldir)(dir);
}
WRAP(telldir, wrap_telldir);

static int
wrap_dirfd(DIR *dir)
{
	return listing_of(dir) != NULL ? listing_of(dir)->fd : REAL(dirfd)(dir);
}
WRAP(dirfd, wrap_dirfd);

static int
wrap_closedir(DIR *dir)
{
	struct listing *l = listing_of(dir);
	int fd = dir == NULL ? -1 : wrap_dirfd(dir);

	if (fd >= 0)
		fd_table_forget(fd, fd);
	if (l == NULL)
		return REAL(closedir)(dir);
	free(l);
	return (int)syscall(SYS_close, fd); /* close() would be a cancellation point */
}
WRAP(closedir, wrap_closedir);
