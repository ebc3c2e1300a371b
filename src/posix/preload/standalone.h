/*
 * libpil4dfs without a mount: D_IL_POOL and D_IL_CONTAINER name a container, which appears at
 * D_IL_MOUNT_POINT. There is no kernel to fall back on, so the library resolves paths itself and
 * libdfs checks the permissions. What the library does not implement fails with ENOTSUP.
 *
 * A descriptor is a sealed, write-only memory file that holds a description of the open file. It
 * carries the file position and survives dup(), fork() and exec(); a call that no wrapper sees
 * fails on it.
 */
#ifndef POSIX_PRELOAD_STANDALONE_H
#define POSIX_PRELOAD_STANDALONE_H

#include "posix/preload/names/names.h"

/* What a path or descriptor leads to in the container. */
struct target {
	dfs_t *dfs;
	dfs_obj_t *dir; /* NULL for the root, for a descriptor, and after a last "." or ".." */
	struct dfs_entry dir_entry;
	char name[NAME_MAX + 1];
	dfs_obj_t *obj;         /* NULL: the name does not exist */
	struct dfs_entry entry; /* for a descriptor only the type */
	bool wants_dir;         /* the path ends with a slash */
	struct file *file;      /* for a descriptor; obj is then the file's */
	char path[PATH_MAX];    /* absolute, without links */
};

/* A system call on a path or, with path NULL, on the descriptor fd. */
struct call {
	int fd;
	const char *path;
	/* AT_SYMLINK_NOFOLLOW and AT_EMPTY_PATH affect the lookup; work() reads the rest. */
	int flags;
	/* Carries out the call, and returns an errno value. NULL: the call is not supported. */
	int (*work)(struct target *t, struct call *c);
	bool creates; /* the work is done even if the name does not exist */
	/* The call creates or removes the last name. A symbolic link there is then not followed,
	 * even before a slash. */
	bool of_name;
	/* Arguments and results, as the work takes them. */
	mode_t mode;
	int64_t numbers[2];
	const void *in;
	void *out;
	struct call *second; /* the other path of a rename or link */
	ssize_t result;
	int err;         /* only for standalone_call() */
	char *rewritten; /* the new path, if the path leads through the container and out again */
};

static inline void
call_fini(struct call *c)
{
	if (c->rewritten != NULL)
		free(c->rewritten);
}
#define CALL __attribute__((cleanup(call_fini))) struct call

#define STANDALONE_DEV 0xda05 /* st_dev */

/* --- fs_type.c --- */

/* Return the f_type that statfs() reports for a container to the code at the address `caller`. */
long fs_type_for(void *caller);
/* Set that type in the kernel's answer if path, or fd if path is NULL, is on a mount of dfuse. */
void fs_type_of_mount(int fd, const char *path, struct statfs *buf, void *caller);

/* --- wrap_exec.c --- */

void exec_init(void);

/* --- standalone.c --- */

extern char standalone_root[PATH_MAX]; /* the mount point, without a last slash; "": not in use */

void standalone_init(void);
void standalone_exit(void);
/* Connect to the container, in a guard. After a failure it prints a message, and returns an errno
 * value. */
int standalone_connect(dfs_t **ret_dfs);
/* Try to serve a call without a mount. True: c->result is the call's result. False: pass it on,
 * with c->fd and c->path. */
bool standalone_call(struct call *c);

/* --- standalone_path.c --- */

enum { TARGET_OUTSIDE = -1 };
/* Resolve the call's path, in a guard. Returns 0, an errno value or TARGET_OUTSIDE. Call
 * target_close() in any case. */
int target_find(struct call *c, struct target *ret_t);
/* Set t->obj, which only names a file, and t->entry from t->dir and t->name. */
int target_lookup(struct target *t);
void target_close(struct target *t);
/* Return the working directory, from malloc(), if it is in the container. Else NULL. */
char *cwd_inside(void);
int work_chdir(struct target *t, struct call *c);
int work_realpath(struct target *t, struct call *c); /* out: PATH_MAX bytes, or NULL for malloc() */

/* --- standalone_file.c --- */

/* Each work_*() function carries out one system call. Its comment names the fields of struct call
 * that it uses. */
int work_open(struct target *t, struct call *c);  /* numbers[0]: the flags; mode */
int work_flags(struct target *t, struct call *c); /* F_GETFL */

/* Send the signal for a file that would grow beyond size_limit(), and return EFBIG. */
int size_exceeded(void);

/* --- standalone_names.c --- */

int work_stat(struct target *t, struct call *c);     /* out: struct statx */
int work_access(struct target *t, struct call *c);   /* mode */
int work_make(struct target *t, struct call *c);     /* mode with type; in: a link's target */
int work_unlink(struct target *t, struct call *c);   /* flags */
int work_rename(struct target *t, struct call *c);   /* second; numbers[0]: RENAME_* */
int work_link(struct target *t, struct call *c);     /* second; only for O_TMPFILE */
int work_readlink(struct target *t, struct call *c); /* out; numbers[0]: its size */
int work_chmod(struct target *t, struct call *c);    /* mode */
int work_chown(struct target *t, struct call *c);    /* numbers: user and group */
int work_utimens(struct target *t, struct call *c);  /* in: two struct timespec, or NULL */
int work_truncate(struct target *t, struct call *c); /* numbers[0] */
int work_statfs(struct target *t, struct call *c);   /* out: struct statfs */
/* Create what t names, which does not exist; t->obj and t->entry are then the new object's. */
int target_create(struct target *t, mode_t mode, const char *link);

#endif
