/*
 * dfuse's side of the interception libraries (posix/intercept.h, posix/preload/README.md).
 *
 * The libraries reach the servers without the kernel. dfuse lends them its handles, tells them
 * when the kernel must take part, and removes from the kernel's caches what they make stale.
 */
#ifndef POSIX_FUSE_BYPASS_BYPASS_H
#define POSIX_FUSE_BYPASS_BYPASS_H

#include "posix/intercept_names.h"

struct dfuse;
struct handle;
struct node;

/* Of a mount. */
struct bypass {
	uint64_t memory_bytes;    /* of the node */
	struct il_shared *shared; /* NULL: the libraries are refused */
	uint64_t secret;          /* as in shared, which the libraries can write */
	struct il_state *state;
	int shm_id, state_shm_id;
	struct guest *_Atomic guests; /* only grows, under the mount's lock */
	_Atomic bool *used_files;     /* by the index of a record, in any segment */
	struct il_names *names;       /* NULL: the mount serves all calls by name */
	int names_shm_id;
	_Atomic uint64_t last_marks[IL_MAILBOX_NR]; /* by thread; see names.c */
	_Atomic uint64_t described_ns;              /* when a library last asked for a directory */
	struct dfs_gone_name *gone;                 /* for the next bypass_names_maintain() */
	struct early_open *_Atomic early_opens[IL_MAILBOX_NR]; /* by mailbox; may be NULL */
};

struct append_turn {
	const struct il_write *write; /* NULL: no library has had a turn */
	uint64_t id;
};

/* Of an open node; under its lock. */
struct bypass_file {
	struct il_file *file;      /* from the first adoption until the last release */
	struct il_shared *segment; /* that has it; only its users adopt the file */
	uint32_t library_nr;       /* handles whose I/O a library does */
	uint32_t kernel_nr, kernel_writer_nr;
	uint32_t page_io_nr;  /* reads and writes that the kernel has sent */
	bool written;         /* libraries write directly, so the kernel may keep no attributes */
	bool cutting;         /* a job is finishing killed writes */
	bool cut_is_late;     /* their programs have not waited for it */
	uint64_t skipped_end; /* the position behind an unfinished killed write, or 0 */
	struct il_shared *described; /* of the last user of IL_IOC_DESCRIBE */
	struct append_turn turn;
};

/* --- memory.c: the shared memory --- */

/* Create and destroy the memory that is shared with the libraries. Call both in the thread that
 * lives as long as the mount. */
void bypass_init(struct dfuse *d);
void bypass_fini(struct dfuse *d);
/* Create the memory for calls by name. Call before the mount has an open file. */
void bypass_names_init(struct dfuse *d);
/* Let the libraries go on, once a successor has resumed all open files. */
void bypass_resumed(struct dfuse *d);
int bypass_segment_id(const struct dfuse *d, const struct il_shared *segment);
/* Return the mount's shared segment with this id, or NULL. */
struct il_shared *bypass_segment_by_id(const struct dfuse *d, int id);
/* Return the segment of the requesting user, or NULL. With ret_id, a guest who has none gets
 * one. */
struct il_shared *bypass_segment(fuse_req_t req, int *ret_id);

/* --- bypass.c: the requests that name no open file --- */

bool bypass_allowed(fuse_req_t req);
/* Answer a getxattr request whose name begins with IL_XATTR. */
void bypass_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size);
/* Answer such a request with a value. size: the room that it has. */
void bypass_reply(fuse_req_t req, const void *value, size_t len, size_t size);
/* Return the mailbox of the requesting thread if a library is opening a file in it, or NULL. */
struct il_mailbox *bypass_opener(fuse_req_t req);
/* Describe a node so that a library can open it. It fails for a node of another container than the
 * mount's own. */
int bypass_describe(struct node *n, struct il_object *ret_object);
/* Count a directory node or an open handle: delta is 1 or -1. */
void bypass_busy(const struct node *n, int delta);
void bypass_unmounted(struct dfuse *d);

/* --- usage.c: client/duns/usage.h --- */

void usage_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size);

/* --- place.c: client/duns/place.h --- */

void place_getxattr(fuse_req_t req, struct node *n, size_t size);

/* --- names.c: names that libraries change --- */

/* Answer a request of intercept_names.h. False: it is another one. */
bool bypass_names_getxattr(fuse_req_t req, struct node *dir, const char *name, size_t size);
/* Tell the libraries that the kernel keeps a name, or with "" the attributes of dir. Returns the
 * seconds, or 0 if a library may have changed that since asked_ns. */
double bypass_keep(const struct node *dir, const char *name, double seconds, uint64_t asked_ns);
/* Call bypass_keep() before a rename, with which the kernel moves a name that it keeps. It may
 * wait. */
void bypass_keep_moved(struct node *dir, const char *name, uint32_t kept_ms);
/* Shorten the mark of the name in the last answer to a thread, which has asked again. */
void bypass_applied(struct dfuse *d, pid_t tid);
/* Make the kernel drop the attributes of a directory, if it may have any. */
void bypass_uncache(struct node *dir);
/* Clean up after the libraries. Returns whether that has to be repeated. */
bool bypass_names_maintain(struct dfuse *d);

/* --- open.c: the requests of a library's open() --- */

/* Prepare the attributes of a directory if the requesting thread is about to create a file there by
 * a lookup. *asked_ns becomes 0 if the kernel must not keep them. */
bool bypass_dir_refresh(fuse_req_t req, struct node *dir, uint64_t *asked_ns);
/* Answer a lookup if the requesting thread is creating that name. */
bool bypass_lookup(fuse_req_t req, struct node *dir, const char *name);
/* Should this lookup open its file, for the open request that follows? */
bool bypass_opens_early(fuse_req_t req, struct node *dir);
/* Answer such a lookup. It takes obj, and the kernel gets the reference to n. */
void bypass_reply_opened(fuse_req_t req, struct node *dir, const char *name, struct node *n,
			 dfs_obj_t *obj);
/* entry_fill() of a new file, whose name the kernel will not keep. False: no library has made it.
 */
bool bypass_entry_fill(fuse_req_t req, struct node *dir, const char *name, struct node *n,
		       struct fuse_entry_param *ret_entry);
/* Has the lookup of this system call read all there is to know of n? */
bool bypass_is_fresh(fuse_req_t req, const struct node *n);
/* Take the object that the lookup of an open request has opened, or NULL. *ret_asked_ns is 0 unless
 * bypass_is_fresh(). Returns an errno value. */
int bypass_open_take(fuse_req_t req, struct node *n, dfs_obj_t **ret_obj, uint64_t *ret_asked_ns);
/* Close the files whose open request has not come, or all. Returns whether some are left. */
bool bypass_early_opens_end(struct dfuse *d, bool all);

/* --- killed.c: the writes of processes that have died --- */

/* Prepare a segment's records of writes, unless a predecessor has. segment may be NULL. */
void bypass_writes_init(struct il_shared *segment);
bool bypass_has_write(struct il_shared *segment, const struct node *n);
/* Remove the gaps that killed writes have left in the handle's file. Call for each close, with last
 * for the release. */
void bypass_killed_finish(struct handle *h, bool last);
/* EIO: this write would go on behind a killed one, and leave a gap. */
int bypass_skipped_check(struct handle *h, uint64_t off, size_t len);
/* Wait until a node has no such gap, if the running request could make one last. Returns an errno
 * value. */
int bypass_killed_admit(struct node *n);
/* Serve IL_IOC_CUT. */
void bypass_write_failed(struct handle *h);
/* Finish the killed writes of the process that closes a file, in any file. Call for each close if
 * the kernel manages the locks. */
void bypass_killed_closing(fuse_req_t req);
/* Finish the killed writes of a node, and those in any file of the processes that lock it. Call
 * before a lock is released. */
void bypass_killed_await(struct node *n, bool (*locks)(struct node *n, pid_t pid));

/* --- appends.c --- */

/* Answer a removexattr request for IL_XATTR_TURN. False: it is another one. */
bool bypass_append_turn(fuse_req_t req, struct node *n, const char *name);
/* Wait until no library has its turn. Call before an append of the kernel. */
int bypass_append_await(struct node *n);

/* --- files.c: open files --- */

/* Decide who does the I/O of a new handle, and save it. opener: from bypass_opener(). */
void bypass_open(struct handle *h, struct il_mailbox *opener);
/* Resume a handle that a library uses. file_idx is the record that the predecessor has given the
 * file, or IL_FILE_NR. */
void bypass_resume_locked(struct handle *h, int shm_id, uint32_t file_idx);
void bypass_release(struct handle *h);
/* Announce the kernel's I/O to the libraries, and wait for their writes. Call before a read or
 * write of the kernel goes to the servers. */
void bypass_page_io(struct node *n, bool cached);
/* Tell the libraries that the data or the mode of a node has changed. */
void bypass_node_changed_locked(struct node *n);
/* Tell the libraries of a change in the mount's lock holders, or in its handles that have lost
 * something. Both need the mount's lock, and the second takes those of the nodes. */
void bypass_holders_changed_locked(struct dfuse *d);
void bypass_losses_changed_locked(struct dfuse *d);
/* Tell the libraries that the session of the node's locks has changed. */
void bypass_locks_changed_locked(const struct node *n);
/* Tell libdfs if libraries have written the file since the last call. */
void bypass_writes_note(struct node *n);
/* Return how long the kernel may keep attributes that the servers were asked for at asked_ns. */
double bypass_attr_timeout_locked(const struct node *n, uint64_t asked_ns);
void op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg,
	      struct fuse_file_info *fi, unsigned flags, const void *in_buf, size_t in_bytes,
	      size_t out_bytes);

#endif
