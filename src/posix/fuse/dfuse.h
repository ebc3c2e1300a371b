/*
 * dfuse: a POSIX container as a mounted file system, on libfuse's low-level API and libdfs.
 *
 * A node stands for a file, directory or link the kernel knows; its address is the kernel's node
 * id. It holds the open libdfs object, through which everything is done. Nodes are found by object
 * id, so that the kernel sees one inode per object.
 *
 * Requests are served by a few threads, each a client of its own (libdaos gives a thread its own
 * context); a request runs to its end on one thread.
 */
#ifndef POSIX_FUSE_DFUSE_H
#define POSIX_FUSE_DFUSE_H

#define FUSE_USE_VERSION 312

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <fuse3/fuse_lowlevel.h>

#include <daos.h>
#include <daos_fs.h>
#include <daos_uns.h>

#include "client/dfs/dfs_internal.h"
#include "posix/fuse/bypass.h"

enum {
	DFUSE_THREADS_DEFAULT = 8,
	DFUSE_MAX_IO = 1 << 20, /* bytes of one read or write request */
	NODE_BUCKETS = 1 << 16,
	READDIR_BATCH = 128,
	RETRY_NR = 256,
	TOLD_US = 1000, /* how long attributes told by a lookup answer the next question for them */
};

/* How long the kernel may believe what it was told, in seconds. */
struct dfuse_cache {
	double attr, dentry, dentry_dir, negative;
	double data;        /* between opens */
	bool close_to_open; /* every open asks the servers, whatever the kernel has cached */
	bool pages; /* also while a file is open; false: reads and writes go straight through */
};

struct dfuse_conf {
	char *mountpoint;
	char *pool, *cont, *sys;
	uint32_t thread_nr;
	const char *snap_name; /* what to mount instead of the latest state, or ... */
	uint64_t snap_epoch;   /* ... its epoch; 0 = none */
	bool foreground, read_only, multi_user;
	bool disable_caching, wb_cache;
};

/* A node. Guarded by the table's lock: links, refs, unlinked, open_nr, place; by its own lock:
 * attributes. */
struct node {
	struct node *next;  /* in its bucket */
	struct node *pnext; /* in the bucket of its place */
	daos_obj_id_t oid;
	mode_t mode;
	uint64_t refs;    /* lookups the kernel has not forgotten */
	uint32_t open_nr; /* open file handles */
	bool unlinked;    /* its name is gone; the object goes with the last open handle */
	bool punched;
	dfs_obj_t *obj;
	pthread_mutex_t lock;
	struct stat st; /* what was last known; the truth for unlinked files */
	/* Who was told st by a lookup, and when that began; 0: nobody. */
	pid_t told_pid;
	uint64_t told_ns;
	uint64_t change_nr; /* changes made through this mount */
	/* What node_moved_nr() was when it was last renamed through this mount; under the table's
	 * lock. */
	uint64_t moved_nr;
	uint64_t data_ns; /* when the kernel's cached data was last known to be good; 0: never */
	struct timespec data_mtime, data_ctime;
	off_t data_size;
	bool size_unsure;    /* the kernel's size may be out of date */
	uint64_t changed_ns; /* of the last change through this mount */
	struct bypass_node bypass;
};

/* A rename under way, of this object. */
struct moving {
	struct moving *next;
	daos_obj_id_t oid;
};

/* A system call that the kernel is repeating after ESTALE. */
struct retry {
	pid_t pid;
	ino_t ino;
};

struct dfuse {
	struct dfuse_conf conf;
	struct dfuse_cache cache;
	daos_handle_t poh, coh;
	dfs_t *dfs;
	struct fuse_session *session;
	uid_t uid;
	pthread_mutex_t lock;  /* the table */
	struct node **buckets; /* by object */
	struct node **places;  /* by directory and name: what a lookup probably finds */
	struct node *root;
	uint64_t moved_nr;                     /* renames through this mount */
	struct moving *moving;                 /* those under way */
	char uns_attr[DUNS_MAX_XATTR_LEN + 1]; /* value of user.daos on the root */
	pthread_mutex_t space_lock;
	struct daos_space space; /* of statfs, for a second */
	uint64_t space_ns;
	struct retry retries[RETRY_NR]; /* by thread id; under the table's lock */
	struct bypass bypass;
	int ready_fd; /* told once when the kernel has said hello; -1 = nobody waits */
};

/* --- node.c --- */
static inline struct node *
node_of(struct dfuse *d, fuse_ino_t ino)
{
	return ino == FUSE_ROOT_ID ? d->root : (struct node *)ino;
}
static inline fuse_ino_t
node_id(const struct dfuse *d, const struct node *n)
{
	return n == d->root ? FUSE_ROOT_ID : (fuse_ino_t)n;
}
int node_table_init(struct dfuse *d);
void node_table_fini(struct dfuse *d);
/* The node of an object, with one more reference; obj is taken: kept by a new node, released
 * otherwise. */
int node_get(struct dfuse *d, dfs_obj_t *obj, const struct stat *st, struct node **ret_node);
uint64_t node_moved_nr(struct dfuse *d);
/* Around a rename: in between the object may be where its node does not know yet. */
void node_moving_begin(struct dfuse *d, struct moving *m, daos_obj_id_t oid);
void node_moving_end(struct dfuse *d, struct moving *m);
/* A node's entry was not found. May that be because it is renamed through this mount, or was since
 * node_moved_nr() was moved_nr? Then look again. Renames of others do not matter: there may always
 * be some. */
bool node_look_again(struct dfuse *d, const struct node *n, uint64_t moved_nr);
/* The known node of an id, with one more reference, or NULL. It was name in parent when moved_nr
 * was what node_moved_nr() said. */
struct node *node_find(struct dfuse *d, daos_obj_id_t oid, const struct node *parent,
		       const char *name, uint64_t moved_nr, const struct stat *st);
/* The node of a file or directory, with one more reference, or NULL. */
struct node *node_by_oid(struct dfuse *d, daos_obj_id_t oid);
/* The file or directory that was last known by this name, with one more reference, or NULL. Only
 * a guess. */
struct node *node_expect(struct dfuse *d, const struct node *parent, const char *name);
void node_forget(struct dfuse *d, struct node *n, uint64_t nr);
int node_open(struct dfuse *d, struct node *n); /* count a handle; ENOENT when the object is gone */
void node_release(struct dfuse *d,
		  struct node *n); /* the last handle of an unlinked file frees the object */
/* The name of an object was removed. True: nobody has it open here, so it is the caller's to punch,
 * for which nobody need wait; else that is done when it is closed. */
bool node_unlinked(struct dfuse *d, daos_obj_id_t oid);
/* n (may be NULL: unknown here) is now name in parent. */
void node_moved(struct dfuse *d, daos_obj_id_t oid, const struct node *parent, const char *name);
void node_stat_set(struct node *n, const struct stat *st);
void node_stat_get(struct node *n, struct stat *st);
/*
 * The kernel asks for the attributes right after a lookup if it may not keep those that came with
 * it: one system call of a program, two requests. node_tell() keeps what a lookup found, to whom it
 * was told and when the lookup began; node_told() gives it to the same thread once, a moment later.
 * It is void after a change through this mount: node_changed(), before that is acknowledged; nr is
 * node_change_nr() before the lookup asked.
 */
void node_tell(struct node *n, const struct stat *st, pid_t pid, uint64_t began_ns, uint64_t nr);
bool node_told(struct node *n, pid_t pid, struct stat *st);
void node_changed(struct node *n);
uint64_t node_change_nr(struct node *n);
/* Has the object changed through this mount since then? */
bool node_changed_since(struct dfuse *d, daos_obj_id_t oid, uint64_t ns);
/* Inode number shown to programs. */
ino_t node_ino(const struct node *n);

/* --- caller.c: who waits for the request that this thread serves --- */
/* Requests end when nobody waits for them any more. After the session is mounted. */
int caller_watch(struct fuse_session *session);
/* From here on the request must be finished, whoever waits. */
void caller_forget(void);
/* When this thread read its request. */
uint64_t caller_began_ns(void);

/* --- revalidate.c: close-to-open consistency --- */
/* Check a file with the servers before it is opened. ESTALE makes the kernel walk the path again.
 */
int open_revalidate(fuse_req_t req, struct node *n, int flags, bool *ret_keep_pages);
/* ESTALE, unless the requesting thread's last ESTALE was for this node too. */
int stale_once(fuse_req_t req, const struct node *n, int otherwise);
/* A create without O_EXCL has found its name taken: the node of that file, with a reference. */
int create_existing(fuse_req_t req, struct node *dir, const char *name, int flags,
		    struct node **ret_node, struct stat *ret_st);
void node_size_unsure(struct node *n);
/* Correct the offset of an append for what the kernel does not know. */
int append_offset(struct dfuse *d, struct node *n, off_t *off);

/* --- ops_*.c: the operations --- */
/* The attributes from the servers; ENOENT if the node's name leads elsewhere now. */
int node_stat_named(struct dfuse *d, struct node *n, struct stat *st);
int space_free(struct dfuse *d, uint64_t *ret_bytes);
extern const struct fuse_lowlevel_ops dfuse_ops;
void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		struct fuse_file_info *fi);
void op_readlink(fuse_req_t req, fuse_ino_t ino);
void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name);
void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
	       const char *newname, unsigned int flags);
void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
	       struct fuse_file_info *fi);
void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void op_write_buf(fuse_req_t req, fuse_ino_t ino, struct fuse_bufvec *in, off_t off,
		  struct fuse_file_info *fi);
void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
		  struct fuse_file_info *fi);
void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi);
void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_statfs(fuse_req_t req, fuse_ino_t ino);
void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size,
		 int flags);
void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);
void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup);
void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);

/* Answer with what libdfs returned. ERESTART is the end of a mounted snapshot, which somebody
 * destroyed: no repetition helps. */
static inline void
reply_rc(fuse_req_t req, int rc)
{
	fuse_reply_err(req, rc == ERESTART ? ESTALE : rc);
}

/* Answer a lookup-like request for name in dir with the node, whose reference goes to the kernel.
 * The servers were asked for st at asked_ns. */
void entry_fill(struct dfuse *d, const struct node *dir, const char *name, struct node *n,
		const struct stat *st, uint64_t asked_ns, struct fuse_entry_param *e);
/* Answer a create with the node, whose reference goes to the kernel. */
void reply_created(fuse_req_t req, const struct node *dir, const char *name, struct node *n,
		   const struct stat *st, struct fuse_file_info *fi, bool cache_name);
/* Open a node for the kernel: count the handle and put it into fi. */
int handle_open(fuse_req_t req, struct node *n, struct fuse_file_info *fi);
void handle_release(struct dfuse *d, struct handle *h);
uint64_t dfuse_now_ns(void);

/* --- mount.c --- */
/* Connect, mount, serve until unmounted. err: one line when it fails. ready_fd as in struct dfuse.
 */
int dfuse_run(const struct dfuse_conf *conf, int ready_fd, char *err, size_t err_len);

#endif
