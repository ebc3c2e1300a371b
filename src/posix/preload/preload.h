/*
 * libpil4dfs and libioil inside. README.md explains the design.
 *
 * A function that returns bool and has a ret parameter may do a call's work. True: it did, *ret is
 * the call's result and errno is set if that is -1. False: the caller passes the call on.
 */
#ifndef POSIX_PRELOAD_PRELOAD_H
#define POSIX_PRELOAD_PRELOAD_H

#include <errno.h>

#include "base/invariant.h"
#include "posix/intercept_names.h"
#include "posix/preload/guard.h"
#include "posix/preload/libdfs.h"

/* A dfuse mount that this process has met. It is never freed. */
struct mount {
	struct mount *next;
	dev_t dev;
	struct il_mount info;
	struct il_shared *shared; /* NULL: the mount refused */
	const struct il_state *state;
	bool same_ids;        /* this process and dfuse number users and groups alike */
	bool other_tids;      /* dfuse knows threads by their ids in another PID namespace */
	_Atomic bool retired; /* its dfuse has ended */
	_Atomic bool failed;  /* connecting failed */
	dfs_t *_Atomic dfs;
	struct il_names *_Atomic names;
	_Atomic bool lacks_names;
	_Atomic uint32_t passed_nr; /* calls by name that have gone to the mount for lack of dfs */
	_Atomic uint64_t passed_bytes; /* the same for reads */
};

/* An open regular file whose I/O the library does; without a mount also a directory. */
struct file {
	_Atomic uint32_t refs;
	dev_t dev; /* what the kernel says of the descriptor */
	uint64_t ino;
	struct mount *mount;    /* NULL without a mount */
	struct il_file *shared; /* likewise */
	struct il_object object;
	dfs_obj_t *_Atomic obj; /* opened at the first use */
	_Atomic uint64_t size;  /* as the kernel last knew it */
	struct dfs_ahead *ahead;
	_Atomic int64_t last_reads[2][2]; /* begin and end, the newest first */
	_Atomic int64_t
	    repeat_bytes;  /* that go to the mount because a read has repeated one of those */
	int flags;         /* without a mount: those of open() */
	char *path;        /* without a mount: where it was opened */
	struct file *next; /* among those that have left the table */
};

/* Where a system call's path or descriptor leads, for requests to dfuse. */
struct spot {
	int fd;           /* the file itself if path is NULL, else the start of a relative path */
	const char *path; /* "" is fd */
};

/* From the library's work: it did nothing, and the kernel is to do the call. */
enum { PASS = -1 };

static inline int
result_of(int err)
{
	if (err == 0)
		return 0;
	errno = err;
	return -1;
}

/* --- pil4dfs.c or ioil.c: what the two libraries differ in --- */

extern const char library_name[];
void library_init(void);
void library_exit(void);
/* Set up reporting from the value of D_IL_REPORT. */
void library_report(const char *value);
/* Open by libdfs's work: a new file on a mount, or anything without a mount. */
bool library_open(int dir_fd, const char *path, int flags, mode_t mode, int *ret);
bool standalone_configured(void);
/* Return the file that a descriptor stands for without a mount, with a reference; or NULL. */
struct file *standalone_file(int fd, const struct statx *stx);
/* Read or write without a mount, in a guard. *ret is the number of bytes or a negative errno
 * value. */
bool standalone_io(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t off,
		   bool write, ssize_t *ret);
/* fopen(), or freopen() if *stream is not NULL. */
bool standalone_stream(const char *path, const char *mode, FILE **stream);
bool standalone_seek(int fd, off_t off, int whence, off_t *ret);
/* Is the descriptor one of those without a mount? Then errno is ENOTSUP. */
bool standalone_refuses(int fd);
/* Serve a call on a lazy descriptor (names/lazy.c). */
bool lazy_io(int fd, const struct iovec *iov, int iov_nr, off_t off, bool write, ssize_t *ret);
bool lazy_seek(int fd, off_t off, int whence, off_t *ret);
/* Make it the kernel's, if fd is one. */
void lazy_end(int fd);
/* Close the files of those from first to last. */
void lazy_close(unsigned int first, unsigned int last);

/* --- choice.c: where the mount is faster --- */

/* A read or a write, or with 0 bytes an open. */
struct data_call {
	bool write;
	off_t off; /* or AT_POSITION */
	size_t bytes;
};

void choice_init(void);
/* Does the mount cache attributes, and may calls be left to it? The rules below apply only to such
 * a mount. */
bool mount_caches(const struct mount *m);
/* Has the user asked that the library serves every call that it can, from the first one on? */
bool library_is_eager(void);
/* Do the rules for files apply? */
bool mount_keeps_files(const struct mount *m);
/* Is the call a read or a small write? Those do not end the write-behind of their file. */
bool call_is_small(const struct data_call *call);
/* Should this call go through the mount? The descriptor is one that the library has not adopted. */
bool file_uses_mount(int fd, const struct statx *stx, const struct data_call *call);
/* Record that dfuse delays the writes of the descriptor's file, or with 0 that this is unknown. */
void file_note_delayed(int fd, uint64_t ino);
/* Should a read or a write go through the mount because the node has the file locked? */
bool locked_call_uses_mount(const struct file *f, int flags, size_t bytes);
/* Has the node read all of a file that nobody changes? */
bool read_uses_mount(const struct file *f, int fd, int flags, uint64_t size);
/* Should a read go through the mount because it repeats earlier ones? Call for every read that
 * would be direct. */
bool repeat_uses_mount(struct file *f, int fd, int flags, int64_t off, int64_t len);
/* Should a read go through the mount because the process has read too little for a connection to
 * pay? off may be AT_POSITION. */
bool first_read_uses_mount(struct file *f, int fd, int flags, off_t off, size_t len);
/* May the node keep data of the file? If necessary, dfuse gets the delegation. */
bool file_may_keep(const struct file *f, int fd);

/* --- report.c --- */

enum counter {
	COUNT_READ,
	COUNT_WRITE,
	COUNT_OPEN,
	COUNT_STAT,
	COUNT_OPENDIR,
	COUNT_READDIR,
	COUNT_UNLINK,
	COUNT_SEEK,
	COUNT_MKDIR,
	COUNT_RMDIR,
	COUNT_RENAME,
	COUNT_MMAP,
	COUNT_NR,
};

struct report {
	bool summary;
	uint64_t line_nr; /* print a line for so many reads and writes */
};
extern struct report report;

/* Print one line on standard error, after the library's name. */
void say(const char *format, ...) __attribute__((format(printf, 1, 2)));
void count(enum counter counter);
void count_io(bool write, size_t bytes);
/* Has this process, or its parent before the fork, written a file past the kernel? */
bool has_written(void);
/* Begin the report, when the process first meets a container. */
void report_begin(void);
void report_forked(void);
void report_end(void);

/* --- fd_table.c: what is known of each descriptor. Only FD_HIDDEN is relied on. --- */

#define FD_UNKNOWN ((struct file *)NULL)
#define FD_OTHER   (&fd_other)
#define FD_HIDDEN  (&fd_hidden)
extern struct file fd_other, fd_hidden;

struct file *fd_table_get(int fd);
/* Takes the caller's reference to f. A file that is replaced waits for fd_table_release(). */
void fd_table_set(int fd, struct file *f);
/* Return the file in the table, with a reference, or NULL. Call in a guard. */
struct file *fd_table_ref(int fd);
/* Forget the descriptors from first to last, which were closed or replaced. */
void fd_table_forget(unsigned int first, unsigned int last);
/* Release the files that this thread has replaced. Every guard ends with this. */
void fd_table_release(void);

/* --- files.c --- */

/* Device, inode and mode from the kernel's cache. Keeps errno. */
bool identify(int dir_fd, const char *path, struct statx *ret_stx);
dev_t dev_of(const struct statx *stx);
/* False: the descriptor was no file on a mount when the library last looked at it. */
bool fd_may_be_mounted(int fd);
struct file *file_new(const struct statx *stx);
void file_put(struct file *f);
/* If the library does the I/O of fd, call work in a guard. work may be NULL. */
bool file_run(int fd, void (*work)(struct file *f, void *arg), void *arg);
/* The same for a read or a write, which may be left to the mount. */
bool file_run_io(int fd, const struct data_call *call, void (*work)(struct file *f, void *arg),
		 void *arg);
/* Open an object that dfuse has described, or return NULL. */
dfs_obj_t *object_open(dfs_t *dfs, struct il_object *object);
/* Connect and open the file's object if that is yet to be done. NULL: use the mount. */
dfs_obj_t *file_object(struct file *f, int fd);
/* Leave a file to the mount, because the kernel is about to use fd in a way that the library cannot
 * follow. Returns whether fd is a file on a mount. */
bool file_disown(int fd);
/* Refresh the kernel's cached size of fd, before the kernel reads by it. */
void file_refresh(int fd);

/* Take note of a descriptor that the process has opened or inherited. answer is that of dfuse to
 * the open, or NULL. Returns whether the library has adopted it at once. */
bool file_opened(int fd, const struct il_object *answer);

/* An open() or fopen() in progress, as the mounts know of it. */
enum { OPENING_MOUNT_NR = 4 };
struct opening {
	struct il_mailbox *mailboxes[OPENING_MOUNT_NR];
	uint32_t nr;
	uint32_t tid;
	bool wanted;
};
/* Announce an open() with these flags to the mounts. */
void opening_begin(struct opening *o, int flags);
/* Finish that open(), whose result is fd. Keeps errno. */
void opening_end(struct opening *o, int fd);
/* Open a file through the kernel, and adopt the descriptor. */
int open_adopted(int dir_fd, const char *path, int flags, mode_t mode);

/* --- job.c --- */

void job_init(void);
/* Returns the batch job with which the process has started, or "". */
const char *job_name(void);
/* Tells that job to the dfuse of the device, unless this thread has done so lately. */
void job_announce(dev_t dev, struct spot spot);

/* --- mounts.c --- */

/* May the device be a dfuse mount? */
bool mount_possible(dev_t dev);
/* Return the mount that may be bypassed on this device, or NULL; without asking. */
struct mount *mount_known(dev_t dev);
/* The same, but a new device is asked at spot. */
struct mount *mount_find(dev_t dev, struct spot spot);
/* Has the process met a dfuse on this device, whether or not it may bypass that? */
bool mount_met(dev_t dev);
/* Is the thread still the user, with the group, as whom the process met the mount? */
bool mount_same_user(const struct mount *m);
struct mount *mount_first(void);
bool mount_alive(const struct mount *m);
/* Return the process's connection to the mount's container, or NULL. Call in a guard. */
dfs_t *mount_dfs(struct mount *m, struct spot spot);
ssize_t mount_ask(struct spot spot, const char *request, void *reply, size_t len);
/* Claim the calling thread's mailbox; NULL if another thread is using it. */
struct il_mailbox *mailbox_claim(struct mount *m, uint32_t tid, enum il_purpose purpose);
void mailbox_release(struct il_mailbox *mailbox, uint32_t tid);
/* Return the memory for calls by name, or NULL. Call in a guard. */
struct il_names *mount_names(struct mount *m, struct spot spot);

/* --- data.c --- */

#define AT_POSITION ((off_t)-1) /* as an offset: the descriptor's, which advances */
#define AT_END      ((off_t)-2) /* for vector_io(): append, and tell where */
bool data_io(int fd, const struct iovec *iov, int iov_nr, off_t off, bool write, ssize_t *ret);
/* Return the bytes of a vector that the kernel would take as it is, or -1. */
ssize_t vector_check(const struct iovec *iov, int iov_nr, bool write);
/* dfs_read(), or with a permit dfs_write(), of at most *bytes, which becomes the count. Returns an
 * errno value. */
int vector_io(dfs_obj_t *obj, const struct iovec *iov, int iov_nr, off_t *off,
	      const struct libdfs_changes *permit, size_t *bytes);
/* Return the process's RLIMIT_FSIZE, which it may change at any time. */
uint64_t size_limit(void);
/* Take a record for a direct write. Returns NULL if all are in use. */
struct il_write *record_claim(const struct mount *m);
/* fd is a descriptor of the file. */
void record_release(struct il_write *w, int fd);
/* vector_io() for a write, which dfuse finishes if this thread does not. */
struct transfer;
int recorded_write(const struct libdfs_changes *permit, struct il_write *w, uint64_t ino,
		   dfs_obj_t *obj, const struct transfer *t, off_t *off, size_t *bytes);
/* Should the mount repeat a call that failed in libdfs? Otherwise *err is the call's error. */
bool mount_decides(int *err);
/* changes_permit() for a write in the mount's session. The process is connected. */
const struct libdfs_changes *write_permit(const struct mount *m);
/* Call fn(arg) under a session of the mount's locks, or with 0 under none. */
void session_run(const struct mount *m, uint64_t session, int (*fn)(void *arg), void *arg);

#ifndef RWF_NOAPPEND
#define RWF_NOAPPEND 0x20 /* Linux 6.9 */
#endif

/* A read or a write as the program has made it. */
struct transfer {
	int fd;
	const struct iovec *iov;
	int iov_nr;
	off_t off; /* or AT_POSITION */
	bool write;
	int flags; /* of preadv2() and pwritev2() */
};

/* Every write is durable when it returns, so the flags that ask for that change nothing. */
static inline bool
flags_ignorable(int flags)
{
	return (flags & ~(RWF_DSYNC | RWF_SYNC | RWF_HIPRI)) == 0;
}

/* --- append.c --- */

/* Serve a write that the kernel would divide, or put in the wrong place. */
bool append_io(const struct transfer *t, ssize_t *ret);

/* --- copy.c: transfers through a buffer of the library --- */

/* Serve a read whose buffer is a shared mapping of a file on a mount. */
bool copy_if_mapped(const struct transfer *t, ssize_t *ret);
/* Serve a transfer on a mount whose memory cannot be pinned. */
bool copy_if_unpinned(const struct transfer *t, ssize_t *ret);
/* Finish a transfer that has returned ret, if such memory has stopped it. Returns the result. */
ssize_t copy_rest(const struct transfer *t, ssize_t ret);

/* --- mappings.c: the shared mappings of files on mounts; it may name too many --- */

void mapping_add(const void *address, size_t len);
void mapping_remove(const void *address, size_t len);
bool mapping_overlaps(const void *address, size_t len);
/* Has the process ever had one? */
bool mapping_exists(void);

/* --- position.c. Call these in a guard. --- */

struct position {
	off_t off; /* negative: the kernel has to do the read */
	uint32_t moves;
};
struct position position_get(const struct file *f, int fd);
/* Advance past len bytes, and return where they begin. That is from.off unless the kernel has moved
 * the position at this moment. Negative: nothing was done, and the read has to begin again. */
off_t position_advance(struct file *f, int fd, struct position from, size_t len);
/* The same without a mount. False: the position is no longer from, and has not been moved. */
bool position_advance_alone(int fd, off_t from, size_t len);

/* --- streams.c --- */

/* Make the C library's streams do their I/O through data_io(). */
void streams_hook(void);

#endif
