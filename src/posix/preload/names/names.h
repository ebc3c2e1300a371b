/*
 * libpil4dfs: calls that name a path on a mount (README.md). The library does the work on the last
 * name, and leaves every unusual case to the mount.
 */
#ifndef POSIX_PRELOAD_NAMES_NAMES_H
#define POSIX_PRELOAD_NAMES_NAMES_H

#include "posix/preload/preload.h"

/* The name is on the caller's stack, so directories with longer paths are left to the kernel. */
enum { DIR_PATH_BYTES = 768 };

/* A directory, as one path leads to it. All but the atomic fields are constant. */
struct dir {
	_Atomic uint32_t refs;
	struct mount *mount;
	struct il_names *names;
	struct statx stx;
	struct il_directory info; /* with only the steps that the path takes */
	uint32_t start_len;       /* of the part of the path that leads to the last of them */
	uint32_t valid_ms;
	uint64_t table_version;
	bool ids_mapped;        /* the process may be in a user namespace */
	dfs_obj_t *_Atomic obj; /* NULL until it is needed */
	/* By whether W_OK was asked: the rights_digest() to which the kernel has consented, or 0.
	 */
	_Atomic uint64_t granted[2];
	char path[];
};

/* A path, as a directory and a name in it. */
struct name {
	struct spot spot; /* the directory */
	const char *last;
	uint64_t path_key;
	struct statx start;  /* of a relative path */
	bool frequent;       /* the directory is worth name_open() */
	struct mount *mount; /* this and stx may be unset for a frequent one until name_open() */
	struct statx stx;
	/* Between name_open() and name_close(): */
	struct dir *dir;
	struct shared_key key;
	dfs_t *dfs; /* this and parent need name_connect() */
	dfs_obj_t *parent;
	char path[DIR_PATH_BYTES];
};

/* --- dirs.c --- */

/* Split a path. False: it is not a plain name in a directory of a mount that may be bypassed. */
bool name_locate(int dir_fd, const char *path, struct name *ret_name);
/* Tell whether the mount lacks a delegation for the names of the directory now. */
bool dir_is_shared(const struct dir *d);
/* Tell whether the kernel would show this process the owner and group of a file unchanged. */
bool dir_shows_ids(const struct dir *d, uid_t uid, gid_t gid);
/* Guess the mount and the inode number of a frequent directory. NULL unless the mount caches it. */
struct mount *name_guess_cached(const struct name *n, uint64_t *ret_ino);
enum name_use { NAME_STAT, NAME_REMOVAL, NAME_RENAME /* within the directory */ };
/* Guess without a system call whether the mount caches the directory, and serves this call better.
 */
bool name_suits_mount(const struct name *n, enum name_use use);
/* Leave the next calls in the directory to the mount. */
void name_pause(const struct name *n);
/* In a guard: find the directory. False unless the kernel grants this access (X_OK, W_OK) to it. */
bool name_open(struct name *n, int access);
/* After that: get ready for libdfs. False while a connection would not pay, and if it fails. */
bool name_connect(struct name *n);
void name_close(struct name *n);
/* Do work on an open name in a guard. expected: the one error that is surely the mount's too. */
bool name_run(struct name *n, int access, int (*work)(struct name *n, void *arg), void *arg,
	      int expected, int *ret);

/* --- covered.c --- */

/* May something be mounted on this name, below the mount of dir? Call it in a guard. *ret_version
 * changes with the mount table. */
bool name_covered(const struct statx *dir, const char *name, uint64_t *ret_version);

/* --- create.c --- */

bool names_create(int dir_fd, const char *path, int flags, mode_t mode, int *ret);

/* --- lazy.c, which also has some functions of ../preload.h --- */

void lazy_init(void);
/* Tell the servers of the closed files, which they would otherwise take for open. */
void lazy_exit(void);
bool lazy_open(int dir_fd, const char *path, int flags, mode_t mode, int *ret);
bool lazy_stat(int fd, const char *path, struct statx *ret_stx, int *ret);
/* Serve fsync(). False: the kernel has to. */
bool lazy_sync(int fd);
/* Make all lazy descriptors the kernel's. */
void lazy_end_all(void);
/* The same for those that a call with this path may use. path may be NULL. */
void lazy_end_at(int dir_fd, const char *path);

/* --- stat.c --- */

bool names_stat(int dir_fd, const char *path, int flags, struct statx *ret_stx, int *ret);
/* Fill in what the mount shows for an object of which libdfs said st. */
void statx_from_dfs(const struct stat *st, daos_obj_id_t oid, dev_t dev, struct statx *ret_stx);
/* Fill a struct statx, with the fields of the mount that n is on. */
void statx_fill(const struct name *n, const struct stat *st, daos_obj_id_t oid, struct statx *stx);

/* --- change.c --- */

extern _Atomic mode_t process_umask;
extern _Atomic bool umasks_differ; /* threads have their own, which only the kernel knows */

/* A change of one or two open names. */
struct change {
	struct name *names[2]; /* the second may be NULL */
	bool of_dir;           /* the first is that of a directory, before or afterwards */
	int (*run)(struct change *c);
	const struct libdfs_changes *permit; /* for run() */
	void *arg;
	struct dfs_entry lost; /* run() sets it to what has lost a name, if it knows */
};
/* Make it under the mount's delegations. Returns an errno value or PASS. */
int change_make(struct change *c);
/* Describe a new entry of this process under an open name. */
struct dfs_new names_new(const struct name *n, mode_t mode);
bool names_mkdir(int dir_fd, const char *path, mode_t mode, int *ret);
bool names_unlink(int dir_fd, const char *path, int flags, int *ret);
bool names_rename(int dir_fd, const char *path, int new_dir_fd, const char *new_path, int *ret);

#endif
