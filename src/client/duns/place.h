/*
 * Finding the container and the directory that a path of the file system leads to. Results are
 * errno values.
 */
#ifndef CLIENT_DUNS_PLACE_H
#define CLIENT_DUNS_PLACE_H

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <daos.h>
#include <daos_uns.h>

#include "base/os/compat.h"

/* Ask getxattr() for this name on a directory, and dfuse answers with a struct dfuse_place. dfuse
 * before 7.0.1 does not answer, and none does below a .snapshots directory. ESTALE: the directory
 * has been renamed or removed on another node. */
#define PLACE_XATTR "system.daos.place"
struct dfuse_place {
	char container[DUNS_MAX_XATTR_LEN + 1]; /* as in DUNS_XATTR_NAME */
	uint8_t has_xattrs;                     /* 0: the directory cannot be a link */
	char path[PATH_MAX]; /* in the container; "" for the root; the value ends after it */
};

struct duns_place {
	daos_epoch_t epoch; /* of the snapshot that the path shows, or 0; also set after an error */
	bool in_list;       /* the path leads through .snapshots/NAME */
	/* The path is a link to a container in that snapshot, and was not followed. */
	bool is_old_link;
	char link[PATH_MAX]; /* the component whose attribute has named the container; "": none */
};

#pragma GCC visibility push(default)
/* Find the container, the snapshot and the directory at a path of the file system. Call
 * duns_destroy_attr() after a success. ENODATA: the path is in no container. EXDEV: it is a
 * .snapshots directory itself. ESTALE: no name is known that leads to it. */
int duns_place_find(const char *path, struct duns_attr_t *attr, struct duns_place *ret_place);
#pragma GCC visibility pop

/* A file as one mount shows it. */
struct file_id {
	uint64_t mount; /* as in /proc/self/mountinfo; where the kernel does not tell, the device */
	uint64_t dev, ino;
	bool is_dir;
};

/* Identify a file without waiting for its file system. The arguments are those of fstatat(). */
static inline int
file_id_get(int dir, const char *path, int flags, struct file_id *ret)
{
	const int follow = (flags & AT_SYMLINK_NOFOLLOW) != 0 ? 0 : AT_SYMLINK_FOLLOW;
	struct file_handle none = {0};
	struct statx st;
	int id = 0;

	*ret = (struct file_id){0};
	if (statx(dir, path, flags | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_MNT_ID,
		  &st) != 0)
		return errno;
	ret->dev = makedev(st.stx_dev_major, st.stx_dev_minor);
	ret->ino = st.stx_ino;
	ret->is_dir = S_ISDIR(st.stx_mode);
	if ((st.stx_mask & STATX_MNT_ID) != 0)
		id = (int)STX_MNT_ID(&st);
	else /* before Linux 5.8; the call fails for lack of room, but has set the id */
		(void)name_to_handle_at(dir, path, &none, &id, (flags & AT_EMPTY_PATH) | follow);
	ret->mount = id != 0 ? (uint64_t)id : ~ret->dev;
	return 0;
}

/* Do both paths exist, and lie in one mount? */
static inline bool
paths_share_mount(const char *a, const char *b)
{
	struct file_id x, y;

	return file_id_get(AT_FDCWD, a, 0, &x) == 0 && file_id_get(AT_FDCWD, b, 0, &y) == 0 &&
	       x.mount == y.mount;
}

/* Call realpath(). ESTALE: its result leads elsewhere, as it does for a working directory that a
 * mount has covered, or for /proc/PID/root of another mount namespace. */
static inline int
path_real(const char *path, char real[PATH_MAX])
{
	struct file_id meant, named;
	int rc = file_id_get(AT_FDCWD, path, 0, &meant);

	if (rc != 0)
		return rc;
	if (realpath(path, real) == NULL)
		return errno == ENOENT ? ESTALE : errno;
	return file_id_get(AT_FDCWD, real, 0, &named) == 0 && named.mount == meant.mount &&
		       named.dev == meant.dev && named.ino == meant.ino
		   ? 0
		   : ESTALE;
}

#endif
