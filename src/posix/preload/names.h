/*
 * libpil4dfs: calls that name a path on a mount.
 *
 * The kernel resolves the path up to its last component and checks the permissions, from its own
 * caches. The library does the work on that last name, and leaves every unusual case to the mount.
 */
#ifndef POSIX_PRELOAD_NAMES_H
#define POSIX_PRELOAD_NAMES_H

#include "posix/preload/preload.h"

struct dir;

/* The name is on the caller's stack, so directories with longer paths are left to the kernel. */
enum { DIR_PATH_BYTES = 768 };

/* A path, as a directory and a name in it. */
struct name {
	struct spot spot; /* the directory */
	struct statx stx; /* the same, from the kernel's cache */
	const char *last;
	struct mount *mount;
	uint64_t hash;
	struct il_name known; /* zero: nothing */
	struct dir *dir;      /* between name_open() and name_close() */
	dfs_t *dfs;
	dfs_obj_t *parent;
	char path[DIR_PATH_BYTES];
};

/* --- dirs.c --- */

void dirs_init(void);
/* False: the path is not a plain name in a directory of a mount that may be bypassed. */
bool name_locate(int dir_fd, const char *path, struct name *ret_name);
/* The same for a call that changes the name. */
bool name_locate_change(int dir_fd, const char *path, struct name *ret_name);
/* Does the kernel probably know what the name leads to, without asking dfuse? */
bool name_cached(const struct name *n);
/* In a guard. False unless the kernel grants this access (X_OK, W_OK) to the directory. */
bool name_open(struct name *n, int access);
void name_close(struct name *n);

/* --- covered.c --- */

void covered_init(void);
/* In a guard. May something be mounted on the name? *ret_version changes with the mount table. */
bool name_covered(const struct name *n, uint32_t *ret_version);

/* --- create.c --- */

bool names_create(int dir_fd, const char *path, int flags, mode_t mode, int *ret);

/* --- names.c --- */

/* Do work on a name in a guard. expected: the one error that is surely the mount's answer too. */
bool name_run(struct name *n, int access, int (*work)(struct name *n, void *arg), void *arg,
	      int expected, int *ret);
struct il_change change_of(const struct name *n);

extern _Atomic mode_t process_umask;
extern _Atomic bool umasks_differ; /* threads have their own, which only the kernel knows */

bool names_stat(int dir_fd, const char *path, int flags, struct statx *ret_stx, int *ret);
bool names_mkdir(int dir_fd, const char *path, mode_t mode, int *ret);
bool names_unlink(int dir_fd, const char *path, int flags, int *ret);
bool names_rename(int dir_fd, const char *path, int new_dir_fd, const char *new_path, int *ret);
/* A new entry of this process under an open name. */
struct dfs_new names_new(const struct name *n, mode_t mode);
/* What the mount shows for an object of which libdfs said st. */
void statx_from_dfs(const struct stat *st, daos_obj_id_t oid, dev_t dev, struct statx *ret_stx);

#endif
