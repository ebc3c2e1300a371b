/*
 * The protocol between dfuse and the interception libraries. preload/README.md explains it.
 *
 * The two sides share the System V memory segments il_state and il_shared, and for calls by name
 * that of intercept_names.h. A library sends requests as extended attribute reads, which need no
 * open descriptor on the mount, and as ioctls on open files. A library that finds another
 * IL_VERSION uses the mount. Unused fields keep the layout that the last release expects.
 */
#ifndef POSIX_INTERCEPT_H
#define POSIX_INTERCEPT_H

#include <inttypes.h>
#include <limits.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <time.h>

#include <daos_types.h>

#include "base/ids/oid_range.h"
#include "base/time_units.h"

enum {
	/* The version of the protocol. It also changes with every feature that clients need,
	 * because the libraries share dfuse's handles. */
	IL_VERSION = 18,
	/* The version of the segments' layout. A dfuse that takes the mount over keeps the segments
	 * if it can, for the calls that are under way. */
	IL_MEMORY_VERSION = 12,
	IL_OBJECT_BYTES = 448, /* room for the result of dfs_obj_local2global() */
	IL_HANDLE_BYTES = 65536,
	IL_FILE_NR = 1 << 20,
	IL_BUSY_NR = 1 << 16,
	IL_MAILBOX_NR = 1024,
	IL_WRITE_NR = 1024,
	/* Every kernel sends an append of at most this size and this many pages in one request. */
	IL_APPEND_BYTES = 1 << 20,
	IL_APPEND_PAGES = 256,
	IL_CALL_BYTES_MAX = 0x7ffff000, /* the kernel shortens longer calls */
	IL_CLAIM_S = 10, /* dfuse ignores a mailbox that was claimed longer ago than this */
};

/* Requests by getxattr() on any path of the mount. */
#define IL_XATTR        "system.daos."
#define IL_XATTR_MOUNT  IL_XATTR "mount"  /* struct il_mount */
#define IL_XATTR_POOL   IL_XATTR "pool"   /* the global handle of the pool */
#define IL_XATTR_CONT   IL_XATTR "cont"   /* that of the container */
#define IL_XATTR_DFS    IL_XATTR "dfs"    /* that of the DFS mount */
#define IL_XATTR_CALLER IL_XATTR "caller" /* the pid_t by which dfuse knows the thread */
/* For fremovexattr(), followed by an index of il_shared.writes: see fuse/bypass/appends.c. */
#define IL_XATTR_TURN IL_XATTR "turn."
/* A request for a handle ends with il_shared.secret in this form. */
#define IL_SECRET_FORMAT " %016" PRIx64

/* In every directory, this name leads to an inode on which the kernel fails all calls, once it has
 * asked for the attributes. No file can have so long a name. */
#define IL_PLACEHOLDER_NAME                                                                        \
	"a lazy descriptor of libpil4dfs (D_IL_LAZY_OPEN) "                                        \
	"----------------------------------------------------------------------"                   \
	"----------------------------------------------------------------------"                   \
	"----------------------------------------------------------------------"
static_assert(sizeof(IL_PLACEHOLDER_NAME) > NAME_MAX + 1);

/* Requests by ioctl() on an open file. */
#define IL_IOC_ADOPT  _IOR(0xA3, 1, struct il_object) /* the library does this handle's I/O */
#define IL_IOC_DISOWN _IO(0xA3, 2)                    /* from now on the kernel does it */
#define IL_IOC_WRITE  _IO(0xA3, 3)                    /* clear IL_FILE_CACHED, and renew write_ms */
#define IL_IOC_READ   _IO(0xA3, 4)                    /* renew read_ms */

/* For a write that the library makes as a client of its own. EBUSY: only the mount may make it. */
#define IL_IOC_DESCRIBE _IOR(0xA3, 6, struct il_object)
/* Tells dfuse that a write of this file has failed, and that its struct il_write is still there. */
#define IL_IOC_CUT _IO(0xA3, 7)

/* Flags in the number of IL_IOC_ADOPT. */
enum {
	IL_ADOPT_WRITER = 1 << 4,         /* a write of the array follows */
	IL_ADOPT_UNLESS_DELAYED = 1 << 5, /* EAGAIN if dfuse delays the file's writes */
};

/* Why a mount does not let the caller bypass it. */
enum il_refusal {
	IL_ALLOWED,
	IL_NOT_OWNER,
	IL_NO_CONTAINER,
	IL_NO_MEMORY,
};

/* No lease of il_file.read_ms or write_ms is longer than IL_LEASE_MS. A library asks for a new
 * lease to write when less than IL_RENEW_MS is left. After a lease to read was refused, it waits
 * for IL_REFUSED_MS before it asks again. */
enum { IL_LEASE_MS = 5000, IL_RENEW_MS = 1400, IL_REFUSED_MS = 250 };

/* What dfuse tells a library about the mount. */
struct il_mount {
	uint32_t version;
	uint32_t refusal;             /* enum il_refusal */
	int32_t shm_id, state_shm_id; /* the segments il_shared and il_state */
	uint32_t uid, gid;            /* the caller's, in the user namespace of dfuse */
	uint32_t attr_ms;             /* how long the kernel keeps attributes */
	uint32_t missing_ms;          /* how long it remembers that a name does not exist */
	uint32_t data_ms;             /* how long it serves data without asking again */
	/* It keeps attributes and data only under delegations, and so do the libraries. */
	uint32_t coherent;
	uint32_t hard;    /* calls wait for absent servers without limit */
	uint32_t delays;  /* it delays changes of names and closed files */
	uint32_t gathers; /* it delays the writes of the files that it has created */
	uint64_t cookie;  /* a random number with which both segments begin */
	char agent_dir[256];
	/* A guest, who is neither the mount's owner nor root, opens the pool and the container
	 * itself, by these UUIDs. For other callers they are empty. */
	char pool[DAOS_UUID_STR_SIZE], cont[DAOS_UUID_STR_SIZE];
	char snapshots[NAME_MAX + 1]; /* a name that dfuse may show in every directory */
	char path[PATH_MAX];
};

/* A file as dfuse describes it to a library. `global` holds its handle for libdfs. */
struct il_object {
	uint64_t ino;      /* 0 if there is no such description */
	uint32_t file_idx; /* for an open file: its index in il_shared.files */
	uint32_t len;
	char global[IL_OBJECT_BYTES];
};

/* A file that a library has open. The record is stable while any handle of the file is open. */
struct il_file {
	_Atomic uint64_t ino;
	_Atomic uint32_t flags;     /* written by dfuse alone */
	_Atomic uint32_t version;   /* either side increments it after a change of the data */
	_Atomic bool contended;     /* a process has held the turn in `moves` for too long */
	_Atomic uint16_t writer_nr; /* direct writes under way; dfuse may reset it */
	/* Counts the moves of the file's position, and is odd while a process has the turn to move
	 * it (preload/position.c). */
	_Atomic uint32_t moves;
	/* Until when, by il_now_ms(), dfuse's delegations let libraries keep the file's data, and
	 * write it. */
	_Atomic uint32_t read_ms, write_ms;
	_Atomic uint32_t refused_ms; /* until when IL_IOC_READ would be in vain */
	_Atomic uint32_t read_kib;   /* what the libraries have read of this version of the file */
	_Atomic uint64_t read_parts; /* a bit for each 64th of the file that they have read in */
	/* The time of the last direct write, by the wall clock. A library sets it, and dfuse clears
	 * it. */
	_Atomic uint64_t written_ns;
	/* If it is not 0, the mount holds locks on the file, and the file's I/O is bound to this
	 * session. A library reads it before the flags. */
	_Atomic uint64_t session;
};

enum {
	/* The kernel may hold attributes or pages, which a direct write would leave stale. */
	IL_FILE_CACHED = 1 << 0,
	/* Writes must go through the kernel: it does the I/O of some handle, or the file is setuid.
	 */
	IL_FILE_KERNEL_WRITES = 1 << 1,
	/* Reads must, too: that handle is writable, so a mapping may hold dirty pages. */
	IL_FILE_KERNEL_READS = 1 << 2,
	IL_FILE_FITS = 1 << 3, /* the page cache can hold the file */
};

/* What a thread is doing, as its mailbox says. All but IL_IDLE mean that it is in an open() of the
 * library, for which dfuse fills in il_mailbox.object. */
enum il_purpose {
	IL_IDLE,
	IL_OPENS,
	IL_INSERTS = 4, /* it has O_CREAT and O_EXCL, so its lookup need not ask the servers */
	IL_CREATES,     /* it has neither, and its lookup creates the file */
};

/* The name that IL_INSERTS and IL_CREATES refer to. */
struct il_creation {
	uint64_t dir_ino;
	/* For IL_CREATES. dfuse sets ino if it has created the file, and otherwise err. */
	uint64_t ino;
	uint32_t mode, umask;
	int32_t err; /* EBUSY: the kernel has to create it */
	uint8_t unused[30];
	char name[NAME_MAX + 1];
	uint8_t unused_end[326];
};

#define IL_CALL_NUMBERED (1U << 31)

/* A mailbox is what one thread tells dfuse beside a system call. The thread with the id tid uses
 * mailbox tid % IL_MAILBOX_NR. */
struct il_mailbox {
	_Atomic uint64_t claim; /* the result of il_claim(), or 0 if the mailbox is free */
	_Atomic uint32_t purpose;
	/* With IL_CALL_NUMBERED: it differs from that of the thread's earlier calls. */
	_Atomic uint32_t call_nr;
	struct il_creation creation;
	struct il_object object;
	uint8_t unused[40];
};

/* A direct write that is under way. Its thread holds the robust mutex while name is not 0, so a
 * name without a holder is that of a write that was killed or has failed. */
struct il_write {
	pthread_mutex_t running;
	_Atomic uint64_t name; /* dc_array_write_name(); it is set last */
	_Atomic uint64_t ino, off, len;
	_Atomic uint64_t cut; /* dc_cut.cell */
	/* If it is not 0, the write needs a turn among the file's appends
	 * (fuse/bypass/appends.c). */
	_Atomic uint64_t turn;
	_Atomic bool has_failed; /* it has returned an error, and has moved no position */
	_Atomic bool has_offset; /* its call names an offset, and so moves no position either */
	_Atomic int32_t pid;     /* 0 if dfuse knows the process by another id */
};

/* What every user may read, and only dfuse writes. */
struct il_state {
	uint64_t cookie;
	pthread_mutex_t alive; /* robust; dfuse holds it until it ends */
	uint32_t unused;
	/* While the mount holds locks, dfuse has to check who changes a name. */
	_Atomic bool holds_locks;
	bool unused_too;
	/* The IL_VERSION of the libraries that may bypass the mount, or 0 for none. A dfuse of an
	 * earlier version that takes the mount over leaves it at 0. */
	_Atomic uint8_t serves;
	/* The session of the locks in the mount's own container, or 0. A lock may protect any file,
	 * so every direct write runs in that session. */
	_Atomic uint64_t lock_session;
	/* If it is not 0, dfuse has delayed changes, which a direct write could overtake or
	 * outlive. While dfuse refuses changes after a loss, that counts as one more. */
	_Atomic uint32_t unstored_nr;
	/* The round trip to the servers as dfuse has measured it, or 0. A library may never make a
	 * request that is small enough to measure it. */
	_Atomic uint32_t round_trip_us;
};

/* The segment that libraries may write. The mount's owner and root share one. Each guest has
 * another, of which only `writes` and `files` are used. */
struct il_shared {
	uint64_t cookie;
	_Atomic uint32_t generation; /* a dfuse that takes the mount over increments it */
	/* Only in the owner's segment: a request that names this number proves access to the
	 * segment. Each dfuse draws its own. */
	_Atomic uint64_t secret;
	_Atomic uint64_t write_nr; /* the length of `writes`; 0 until dfuse has prepared them */
	struct il_write writes[IL_WRITE_NR];
	/* No element of `writes` from this index on has ever been used. */
	_Atomic uint64_t write_end;
	uint8_t unused[(24 << 16) - 24 - IL_WRITE_NR * sizeof(struct il_write)];
	/* By il_busy_idx(): how many directories the kernel knows and how many handles are open. */
	_Atomic uint32_t busy_nr[IL_BUSY_NR];
	struct il_mailbox mailboxes[IL_MAILBOX_NR];
	struct il_file files[IL_FILE_NR];
	uint8_t unused_end[8 << 14];
};

/* The time in milliseconds. It wraps around after 49 days, so compare it with il_before(). */
static inline uint32_t
il_now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC_COARSE, &ts);
	return (uint32_t)(ts.tv_sec * 1000 + ts.tv_nsec / MS_NS);
}

/* Has a deadline, which was at most span_ms ahead when it was set, not passed yet? */
static inline bool
il_before(uint32_t deadline_ms, uint32_t span_ms)
{
	return deadline_ms - il_now_ms() - 1 < span_ms;
}

static inline uint64_t
il_claim(uint32_t tid)
{
	return (uint64_t)tid << 32 | (il_now_ms() + IL_CLAIM_S * 1000);
}

static inline bool
il_claim_holds(uint64_t claim)
{
	return claim != 0 && il_before((uint32_t)claim, IL_CLAIM_S * 1000);
}

/* Does a living thread hold this robust mutex? The kernel takes the owner out of one when that
 * dies. */
static inline bool
il_is_held(const pthread_mutex_t *mutex)
{
	return (__atomic_load_n(&mutex->__data.__lock, __ATOMIC_SEQ_CST) & FUTEX_TID_MASK) != 0;
}

/* Return the inode number that the mount shows for an object. */
static inline uint64_t
il_ino(daos_obj_id_t oid)
{
	return oid_ino(oid);
}

static inline uint64_t
il_name_hash(uint64_t dir_ino, const char *name)
{
	uint64_t hash = (0xcbf29ce484222325ULL ^ dir_ino) * 0x9e3779b97f4a7c15ULL;

	for (; *name != '\0'; name++)
		hash = (hash ^ (uint8_t)*name) * 0x100000001b3ULL;
	return (hash ^ hash >> 32) * 0x9e3779b97f4a7c15ULL;
}

static inline uint32_t
il_busy_idx(uint64_t ino)
{
	return (il_name_hash(ino, "") >> 32) % IL_BUSY_NR;
}

#endif
