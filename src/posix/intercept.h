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
	/* It also changes with every feature that clients need, since libraries share the handles.
	 */
	IL_VERSION = 18,
	/* Of the segments. A successor keeps them if it can, for the calls that are under way. */
	IL_MEMORY_VERSION = 12,
	IL_OBJECT_BYTES = 448, /* room for the result of dfs_obj_local2global() */
	IL_HANDLE_BYTES = 65536,
	IL_FILE_NR = 1 << 20,
	IL_BUSY_NR = 1 << 16,
	IL_MAILBOX_NR = 1024,
	IL_WRITE_NR = 1024,
	/* Every kernel sends an append of this size and so many pages in one request. */
	IL_APPEND_BYTES = 1 << 20,
	IL_APPEND_PAGES = 256,
	IL_CALL_BYTES_MAX = 0x7ffff000, /* the kernel shortens longer calls */
	IL_CLAIM_S = 10,                /* dfuse ignores a mailbox that was claimed earlier */
};

/* Requests by getxattr() on any path of the mount. */
#define IL_XATTR        "system.daos."
#define IL_XATTR_MOUNT  IL_XATTR "mount"  /* struct il_mount */
#define IL_XATTR_POOL   IL_XATTR "pool"   /* global handles: the pool's, */
#define IL_XATTR_CONT   IL_XATTR "cont"   /* the container's, */
#define IL_XATTR_DFS    IL_XATTR "dfs"    /* and that of the DFS mount */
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
/* A write of this file has failed, and its record has stayed. */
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

/* No lease is longer; a library asks for a new one to write when less is left; and one that has not
 * got one to read waits that long. */
enum { IL_LEASE_MS = 5000, IL_RENEW_MS = 1400, IL_REFUSED_MS = 250 };

struct il_mount {
	uint32_t version;
	uint32_t refusal;
	int32_t shm_id, state_shm_id;
	uint32_t uid, gid;   /* the caller's, in the user namespace of dfuse */
	uint32_t attr_ms;    /* how long the kernel keeps attributes */
	uint32_t missing_ms; /* how long it remembers that a name does not exist */
	uint32_t data_ms;    /* how long it serves data without asking again */
	uint32_t coherent;   /* it does both only under delegations, and so do the libraries */
	uint32_t hard;       /* calls wait for absent servers without limit */
	uint32_t delays;     /* it delays changes of names and closed files */
	uint32_t gathers;    /* it delays the writes of the files that it has created */
	uint64_t cookie;
	char agent_dir[256];
	/* For a guest, who is neither the owner nor root: what to open, as UUIDs. Else empty. */
	char pool[DAOS_UUID_STR_SIZE], cont[DAOS_UUID_STR_SIZE];
	char snapshots[NAME_MAX + 1]; /* a name that dfuse may show in every directory */
	char path[PATH_MAX];
};

struct il_object {
	uint64_t ino;      /* 0: none */
	uint32_t file_idx; /* open files: the index in il_shared.files */
	uint32_t len;
	char global[IL_OBJECT_BYTES];
};

/* A file that a library has open. The record is stable while any handle of the file is open. */
struct il_file {
	_Atomic uint64_t ino;
	_Atomic uint32_t flags;     /* written by dfuse alone */
	_Atomic uint32_t version;   /* either side increments it after a change of the data */
	_Atomic bool contended;     /* for file positions (preload/position.c), like moves */
	_Atomic uint16_t writer_nr; /* direct writes under way; dfuse may reset it */
	_Atomic uint32_t moves;
	/* In il_now_ms(): until when dfuse's delegations let libraries keep data, and write. */
	_Atomic uint32_t read_ms, write_ms;
	_Atomic uint32_t refused_ms; /* until when IL_IOC_READ would be in vain */
	_Atomic uint32_t read_kib;   /* what the libraries have read of this version of the file */
	_Atomic uint64_t read_parts; /* a bit for each 64th of the file that they have read in */
	/* Wall clock: a library sets it after a write, and dfuse clears it. */
	_Atomic uint64_t written_ns;
	/* Not 0: the mount holds locks on the file, and its I/O is bound to this session. A library
	 * reads it before the flags. */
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

/* All but IL_IDLE say that the thread is in an open() of the library. dfuse fills in object. */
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

/* What one thread tells dfuse beside a system call. Thread tid uses mailbox tid % IL_MAILBOX_NR. */
struct il_mailbox {
	_Atomic uint64_t claim; /* il_claim(); 0: free */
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
	_Atomic uint64_t cut;    /* dc_cut.cell */
	_Atomic uint64_t turn;   /* not 0: the write needs a turn among the file's appends */
	_Atomic bool has_failed; /* it has returned an error, and has moved no position */
	_Atomic bool has_offset; /* its call moves no position either */
	_Atomic int32_t pid;     /* 0: dfuse knows the process by another id */
};

/* What every user may read, and only dfuse writes. */
struct il_state {
	uint64_t cookie;
	pthread_mutex_t alive; /* robust; dfuse holds it until it ends */
	uint32_t unused;
	/* While the mount holds locks, dfuse has to check who changes a name. */
	_Atomic bool holds_locks;
	bool unused_too;
	/* The IL_VERSION of the libraries that may bypass the mount; 0: none. A successor of an
	 * earlier version leaves it at 0. */
	_Atomic uint8_t serves;
	/* Of the locks in the home container, or 0. A lock may protect any file, so every direct
	 * write runs in it. */
	_Atomic uint64_t lock_session;
	/* Not 0: dfuse has delayed changes, which a direct write could overtake or outlive. A
	 * refusal of changes after their loss counts as one more. */
	_Atomic uint32_t unstored_nr;
	/* As dfuse has measured it, or 0. A library may make no request that is small enough. */
	_Atomic uint32_t round_trip_us;
};

/* The owner and root have one of these. Each guest has another, of which only writes and files are
 * used. */
struct il_shared {
	uint64_t cookie;
	_Atomic uint32_t generation; /* a dfuse that takes the mount over increments it */
	/* Of the owner's segment: whoever knows it has access to the segment. Each dfuse draws its
	 * own. */
	_Atomic uint64_t secret;
	_Atomic uint64_t write_nr; /* of writes: 0 until dfuse has prepared them */
	struct il_write writes[IL_WRITE_NR];
	_Atomic uint64_t write_end; /* no record from this one on has ever been used */
	uint8_t unused[(24 << 16) - 24 - IL_WRITE_NR * sizeof(struct il_write)];
	/* By il_busy_idx(): how many directories the kernel knows and how many handles are open. */
	_Atomic uint32_t busy_nr[IL_BUSY_NR];
	struct il_mailbox mailboxes[IL_MAILBOX_NR];
	struct il_file files[IL_FILE_NR];
	uint8_t unused_end[8 << 14];
};

/* Wraps around after 49 days: compare with il_before(). */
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

/* The kernel takes the owner out of a robust mutex when that dies. */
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
