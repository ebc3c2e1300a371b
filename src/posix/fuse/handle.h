/* Open files, and what they hold in a session. */
#ifndef POSIX_FUSE_HANDLE_H
#define POSIX_FUSE_HANDLE_H

#include "posix/fuse/node.h"

enum loss { LOST_NOTHING, LOST_LOCKS, LOST_WRITES };

/* How the processes that have a handle are recognized. */
enum holder_by {
	BY_LOCKER,     /* the process that took the lock */
	BY_OPENER,     /* the one that opened the file for it, as a shell does for flock(1) */
	BY_DESCRIPTOR, /* the inode number, once a lock has outlasted the close of a descriptor */
	HOLDER_KEY_NR,
};

struct holder_key {
	struct list link; /* of the mount's holders, while the handle has locks or has lost them */
	struct handle *handle; /* NULL: not linked */
	uint64_t value;
};

/* What a handle holds in a session, or has lost with it (session.c). A change needs the mount's
 * lock and the node's, so either is enough to read it. */
struct holder {
	struct holder_key keys[HOLDER_KEY_NR];
	_Atomic uint64_t session; /* of its locks */
	uint64_t held_ns;         /* since when it has had some */
	_Atomic enum loss loss;
	int err;           /* of LOST_WRITES */
	_Atomic bool told; /* the log has said that its processes must close it */
	bool keeps;        /* it has locks, with or without a session */
};

/* An open file, as the kernel's fh. */
struct handle {
	struct list link; /* of its node's handles */
	struct hnode of_mount;
	struct node *node;
	dfs_obj_t *obj;
	uint64_t fh;
	int flags;
	_Atomic enum { HANDLE_KERNEL, HANDLE_LIBRARY, HANDLE_DISOWNED } user;
	bool direct;               /* its reads and writes bypass the page cache */
	_Atomic bool has_o_direct; /* its open or one of its writes had that flag */
	_Atomic bool in_read;      /* the kernel has prepared a read() since its last lock */
	_Atomic bool opening;      /* no program has it yet */
	bool unclosed;             /* no descriptor of it has been closed yet */
	_Atomic bool closing;      /* nobody may pin it any more */
	bool delays;               /* it has created a file with write-behind */
	pid_t opener;              /* the thread */
	uid_t uid;                 /* who is charged for its writebacks; -1 after a takeover */
	uint64_t opened_ns;
	uint64_t ready_ns;   /* when its open had sent all notifications */
	uint64_t checked_ns; /* the strayed_ns of its file that its last lock has dealt with */
	_Atomic uint64_t flushed_ns; /* when a descriptor of it was last closed */
	uint32_t pin_nr;             /* requests that were answered early and still use it */
	uint32_t conflict_nr;        /* that of its file when it was opened, or last reported one */
	struct holder holder;
	struct dir_name *name; /* by which it was opened, if locks are stored; may be NULL */
	uint64_t read_ns;
	uint64_t least_size, least_size_ns; /* of the kernel, at its open or its last write */
	_Atomic uint32_t check_nr; /* how often the kernel has asked for attributes before a read */
};

/* The open file or directory, or NULL. */
void *fh_object(uint64_t fh);

static inline struct handle *
handle_of(const struct fuse_file_info *fi)
{
	return fh_object(fi->fh);
}

#endif
