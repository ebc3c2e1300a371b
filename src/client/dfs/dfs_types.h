/*
 * The types of libdfs: stored entries, the mount, inodes in memory and open objects. README.md has
 * the design. All of libdfs uses these terms:
 *
 * - An entry is a name in a directory, with its inode. A slot is the dkey that holds an entry.
 * - The body is the value beside the inode: a small file's data, or the target of a symbolic link.
 * - A file's side object holds its inode while it has hard links. A directory's header is an object
 *   that holds its time and its layout. In either, a forward record tells where a renamed inode has
 *   gone (FORMAT.md).
 * - An orphan is a file that has lost its last name, and has not been freed yet.
 * - A delegation is a target's promise to a mount: to keep a file that the mount has open, or to
 *   tell the mount before another client changes an object. A file's home is the group of targets
 *   that keeps its delegations (server/object/delegation/README.md).
 * - A file's generation is a number that stays the same while no other client can have changed it.
 * - A file's users are the open objects that keep it from being freed. To enter a file is to count
 *   an object or a running call in its struct dfs_open, with file_enter().
 * - To measure an inode is to ask the servers for the size and time that its entry does not hold.
 * - A serving mount is that of dfuse (dfs_serve()). A helper is a process with an interception
 *   library that works beside such a mount (dfs_help()).
 * - A delayer is a mount that has acknowledged writes to a file, but not stored them yet.
 */
#ifndef CLIENT_DFS_TYPES_H
#define CLIENT_DFS_TYPES_H

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

#include <daos.h>
#include <daos_fs.h>

#include "base/ids/usage.h"
#include "base/htable.h"
#include "base/list.h"
#include "base/time_units.h"
#include "client/lib/delegation.h"
#include "client/lib/for_dfs.h"
#include "proto/leases.h"

#define ACL_ACCESS  "system.posix_acl_access"
#define ACL_DEFAULT "system.posix_acl_default"

enum {
	DFS_INODE_BYTES = 128,
	DFS_INODE_3_BYTES = 88,   /* an inode that a client of layout 3 wrote */
	DFS_SMALL_MAX = 32 << 10, /* bytes of a file that its entry can hold */
};

enum entry_flags {
	E_EXTENDED = 1 << 0,    /* the inode has all DFS_INODE_BYTES */
	E_SMALL = 1 << 1,       /* a file whose data is in the entry */
	E_XATTRS = 1 << 2,      /* extended attributes may exist */
	E_DEFAULT_ACL = 1 << 3, /* a directory with a default ACL */
	E_LOCKS = 1 << 4,       /* LOCKS_AKEY may exist */
	E_SIDE = 1 << 5,        /* the side object has a record */
	E_LINK = 1 << 6,        /* a hard link: the inode is in the side object */
	E_FORWARD = 1 << 7,     /* in a side object or header: the body says where the inode is */
	E_STAMPED = 1 << 8,     /* a directory whose side object has the time of its last change */
	/* The stored mtime is the true one. The epochs of the array do not count. */
	E_SETTLED = 1 << 9,
	/* The mount in the field `delayer` may have writes that are not stored yet. */
	E_DELAYED = 1 << 10,
	E_WATCHED = 1 << 11, /* as an orphan, it is kept until DFS_WATCHED_MS after its ctime */
	/* The inode has left an entry while the file was open. OPENED_AKEY names that entry. */
	E_OPENED = 1 << 12,
	E_HANDED_OUT = 1 << 13,  /* a program with the array's handle may write at any time */
	E_EXPORTED = 1 << 14,    /* other processes may use it without an open delegation */
	E_NAMED_CLASS = 1 << 16, /* a directory whose class a user has chosen */
	/* A directory whose time is only in its header, and never in its side object. */
	E_HEADER = 1 << 17,
	/* Several clients may write this erasure-coded file, so E_SETTLED holds only in snapshots.
	 */
	E_WRITERS = 1 << 19,
	/* migrate/README.md: */
	E_MIGRATED = 1 << 20,       /* the file's array has another id than the file */
	E_ARRAY_MARKED = 1 << 21,   /* that id has OID_FMT_PLACEMENT_MARK */
	E_MIGRATING = 1 << 22,      /* a writer has to cancel a migration first */
	E_STAGED = 1 << 23,         /* an orphan whose array may yet become that of a file */
	E_WAS_EXECUTABLE = 1 << 24, /* it has lost its execute bits, perhaps while it was running */
	/* With E_DELAYED: no call has made a hole, so any hole is a lost write. */
	E_DENSE = 1 << 25,
	/* An erasure-coded file whose writers need not store its time while it fits into a cell. */
	E_ARRAY_TIME = 1 << 26,
	E_LINKABLE = 1 << 27,  /* an orphan that was made without a name, and may get one */
	E_IMMUTABLE = 1 << 28, /* chattr +i */
	E_APPEND = 1 << 29,    /* chattr +a */
	E_RENAMED = 1 << 30,   /* the header of its directory has a forward record */
	E_PROTECTED = E_IMMUTABLE | E_APPEND,
	/* Such an entry can be removed without being read. */
	E_PLAIN_SMALL = E_EXTENDED | E_SMALL,
};

/* An inode as it is stored (FORMAT.md), in decoded form. */
struct dfs_entry {
	daos_obj_id_t oid;
	struct timespec atime, mtime, ctime;
	/* Files: their own. Directories: the default for new entries, 0 for the container's. Device
	 * nodes keep their number in chunk_size. */
	daos_size_t chunk_size;
	daos_oclass_id_t oclass;
	mode_t mode; /* with the type bits */
	uid_t uid;
	gid_t gid;
	uint32_t flags; /* enum entry_flags */
	uint32_t nlink;
	uint32_t atime_set_s; /* when atime was last set, if the container records accesses; or 0 */
	uint32_t array_hi;    /* E_MIGRATED: see entry_array() */
	uint32_t body_len;    /* of a link's target, a small file's data or a forward record */
	uint32_t array_group_nr;
	/* The newest change that mtime already includes; stat shows the time of any later one. It
	 * is an epoch of the object, or with E_STAMPED a time in ns. */
	uint64_t obj_hlc;
	uint64_t serial; /* grows with every change */
	union {
		uint64_t delayer; /* with E_DELAYED: the delayer's session (dc_holder_get()) */
		/* With E_MIGRATED: see entry_array(). */
		uint64_t array_lo;
	};
};

enum {
	DFS_MAX_LINKS = 40, /* symbolic links followed in one lookup */
	DFS_NAME_SLOTS = 1024,
	DFS_LEAVING_SLOTS = 256,
	DFS_ABSENT_NR = 32,
	DFS_LAYOUT_NR = 16,
	DFS_SHARD_NR = 256,
	DFS_BUDGET_SLOTS = 64,
};

/* Counts this mount's removals and renames of the names that have one hash. An open checks it, in
 * case the inode has left its entry meanwhile (inode/opens.c). */
struct leaving_slot {
	_Atomic uint32_t nr;    /* under way */
	_Atomic uint32_t ended; /* the value of dfs.left_nr when the last one ended */
	/* The open delegation of the last small file that was closed under such a name, or 0. */
	_Atomic uint64_t closed_grant;
};

/* A part of a mount's inodes, under shard_lock() of its index. */
struct inode_shard {
	struct htable inodes;
	/* The struct dfs_open of its files, if the mount has delegations or serves. */
	struct list opens;
	struct list due; /* the open files that inode/keep.c has to look at */
	_Atomic bool has_due;
	/* After the unmount: each inode of this shard counts in dfs.refs. */
	bool abandoned;
};

constexpr uint32_t DFS_EXAMINED_NR = 4096;

struct dfs {
	daos_handle_t poh, coh;
	int amode;          /* O_RDONLY or O_RDWR */
	bool balanced;      /* every change of a name is a transaction */
	bool serves, helps; /* dfs_serve(), dfs_help() */
	bool checks;        /* dfs_check_permissions() */
	/* It ignores E_PROTECTED, as repairs, clones and moves do. */
	bool ignores_protection;
	bool stops_at_links; /* dfs_stop_at_links() */
	bool buffered;       /* it buffers reads and writes (stream/README.md) */
	/* The error of a buffered write, which the next dfs_sync() returns. */
	_Atomic int buffered_err;
	uuid_t cont;
	/* dfs_act_as(); NULL: the calling thread */
	const struct dfs_identity *identity;
	uint16_t layout;
	/* Not 0: the mount shows this snapshot, and coh is a view that the mount has opened. */
	daos_epoch_t epoch;
	dfs_attr_t attr;
	daos_obj_id_t super_oid, root_oid;
	daos_handle_t super_oh;
	struct dfs_obj *root;
	uint64_t id;                   /* random */
	struct delegs *delegs;         /* dfs_rights_begin(), else NULL */
	struct helpers *helpers;       /* dfs_helpers_begin(), else NULL */
	struct behind *behind;         /* dfs_behind_begin(), else NULL */
	_Atomic uint64_t user_process; /* the process for which dfs_user() was last computed */
	_Atomic bool hands_over;       /* dfs_hand_over() */
	uint32_t predecessor_nr;       /* processes that have had this mount (mount/resume.h) */
	/* The targets may still have the open delegations of those processes. */
	bool predecessors_open;
	_Atomic uint32_t resumed_nr; /* open files that rely on those delegations */
	struct leaving_slot leaving[DFS_LEAVING_SLOTS];
	_Atomic uint32_t left_nr;
	_Atomic int64_t lead_ns;     /* servers_lead_ns() after the last creation */
	_Atomic uint64_t stepped_ns; /* when that lead was last found to have grown */
	/* Under DFS_LOCK_MOUNTS: */
	uint32_t down_map_ver;  /* the last pool map in which a home was out of service */
	uint64_t down_since_ns; /* when the mount first met such a home under that map */
	/* The last delayers that a read-only mount has waited for in vain (inode/recall.c). */
	struct absent_delayer {
		uint64_t delayer, since_ns; /* wall clock */
	} absent[DFS_ABSENT_NR];
	uint32_t absent_nr;
	char *_Atomic prefix;
	size_t prefix_len;
	_Atomic uint64_t oid_lo;      /* the `lo` half of new object ids; 0: none is reserved */
	_Atomic uint64_t oid_used_nr; /* ids taken with that `lo`; it grows without the lock */
	/* The process that has reserved oid_lo. A child of fork() needs its own. */
	_Atomic uint64_t oid_process;
	_Atomic uint64_t chunk_announced; /* the service knows of chunks up to this size */
	/* Pool and container handles that the program has got, and not put back. */
	uint32_t borrowed;
	/* entry/inode_table.c: */
	struct inode_shard shards[DFS_SHARD_NR];
	/* It is 1 until the unmount. From then on it counts the inodes that are left. */
	_Atomic size_t refs;
	_Atomic bool unmounted;
	_Atomic size_t early_bytes;    /* of all early_body */
	_Atomic uint8_t series_credit; /* core/series.c */
	_Atomic uint64_t series_bytes; /* the size of the last large new file */
	_Atomic bool removes_arrays;   /* names/remove.c: the last file had one */
	/* attr/sizes.c: references to the last files that were measured ahead. */
	struct dfs_inode *_Atomic examined[DFS_EXAMINED_NR];
	_Atomic uint32_t examined_nr;
	struct dir_layout *layouts[DFS_LAYOUT_NR]; /* widen/layout.c; under DFS_LOCK_TREE */
	_Atomic uint64_t layout_nr;
	/* For names/dir_grow.c: the file_tag() of directories that are over their budget. */
	_Atomic uint32_t over_budget[DFS_BUDGET_SLOTS];
	uint32_t widen_names; /* DFS_WIDEN_NAMES, or 0 */
	/* By name_slot(): how many files that were opened under such a name are open. */
	_Atomic uint32_t open_names[DFS_NAME_SLOTS];
	/* Versions of directories that link to no container (names/cont_link.c). */
	_Atomic uint64_t plain_dirs[DFS_NAME_SLOTS];
	struct atimes *_Atomic atimes;         /* NULL until it is needed */
	uint64_t atimes_since_ns;              /* 0: the container records no accesses */
	struct dir_writes *_Atomic dir_writes; /* NULL until it is needed */
	struct orphans *orphans;
	/* Waiting for free space has failed. Under this pool map version and until this time,
	 * removals do not wait again. */
	_Atomic uint32_t in_vain_ver;
	_Atomic uint64_t in_vain_until_ns;
	struct open_target *open_targets; /* only dfs_opens_renew() changes the list */
	uint32_t orphan_object_nr;        /* 0: the superblock has the orphans */
	/* Counts the directories and links that this mount has moved or removed. Caches of paths
	 * compare it. */
	_Atomic uint64_t dir_gen;
	struct dfs_connection *conn; /* of dfs_connect(), else NULL */
	uint8_t automatic;           /* enum dfs_automatic */
	bool under_repair;           /* the superblock has SB_UNDER_REPAIR */
};

/* Where an inode is stored. */
enum place_kind : uint8_t {
	AT_UNKNOWN, /* nothing is known of it but its id */
	AT_NAME,    /* in the entry of its only name */
	AT_SIDE,    /* in its side object, because it has had hard links */
	AT_ORPHAN,  /* in an orphan object, because it has lost its last name */
	AT_HEADER,  /* only a forward record is there, so no inode remembers this place */
};

/* The part of stat that is not in the entry. It comes from a file's array, or from a directory's
 * time stamps. */
struct measure {
	daos_size_t size;
	uint64_t changed;    /* the last change: an epoch, or with E_STAMPED a time in ns */
	uint64_t generation; /* files: the delegs_generation() that it was read under, or 0 */
	uint64_t asked_ns;   /* files: when the request for it began */
	uint32_t chunk_nr;   /* no less than the number of chunks that hold data */
	/* The values are an answer of the servers or of the cache, so a caller may have seen
	 * them. */
	bool told;
};

/* An open or write delegation of a file. */
struct file_grant {
	uint64_t user;  /* dfs_user() of the holder */
	uint64_t grant; /* the delegation's number; 0: there is none */
	struct dc_deleg_target target;
};

/* A target at which the mount renews open delegations all at once (inode/keep.c). */
struct open_target {
	struct open_target *next;
	struct dc_deleg_target target;
	_Atomic uint32_t grant_nr; /* how many open delegations the mount has there */
	uint64_t sure_ns;          /* the target had all of them at this time */
	bool has_executions;
};

/* A file may have an open delegation at its entry, one at its home, and one while it runs. */
enum { OPEN_GRANT_NR = 3 };

/* What exists only while a regular file is open. */
struct dfs_open {
	struct list link;
	struct dfs_inode *inode;
	uint32_t open_nr;      /* open objects and running calls */
	uint32_t user_nr;      /* the objects among them that keep the file from being freed */
	uint32_t name_slot;    /* of dfs->open_names, while user_nr is not 0 */
	uint32_t shared_idx;   /* likewise, its index in dfs_shared.open_nr */
	bool lost;             /* the file was freed although it was open */
	_Atomic bool delaying; /* this mount has set E_DELAYED */
	/* Other processes, or a write that was refused, may have changed the array. */
	_Atomic bool exported;
	_Atomic bool settled;      /* as E_SETTLED */
	_Atomic uint64_t array;    /* the cookie of the array's handle, once the data is there */
	_Atomic uint64_t renew_ns; /* when to renew the open delegation; 0: there is none */
	/* The wall clock of the last write whose time the inode still lacks (attr/file_times.c), or
	 * 0. */
	_Atomic uint64_t wrote_ns;
	_Atomic uint64_t moved_at;  /* the epoch at which this mount moved the data to the array */
	_Atomic uint32_t moved_len; /* the length of that data */
	_Atomic uint64_t user_process; /* the process that holds the open delegation */
	_Atomic uint64_t asked_ns; /* the time of the last request that got the open delegation */
	/* The time of the last request that got it at the file's entry. */
	_Atomic uint64_t named_ns;
	_Atomic uint64_t unheard_ns; /* when its home last did not answer */
	uint64_t watch_ns;           /* when a process that is no user reads the inode again */
	/* The open delegations at the entry and at the home, and the write delegation. */
	struct file_grant at_entry, at_home, writing;
	/* For inode/keep.c: */
	struct list of_due;
	bool moved; /* a delayed change has taken the inode from its slot */
	struct open_target *counted[OPEN_GRANT_NR];
	/* When the mount asked for the open delegation. 0: a target may not know of it. */
	uint64_t granted_ns;
	/* For inode/execution.c: */
	uint32_t execution_nr;
	struct file_grant executing;
	uint64_t executing_ns; /* like granted_ns, for `executing` */
	/* When the mount last asked for the write delegation. 0: it has none. */
	_Atomic uint64_t write_ns;
	_Atomic uint64_t marks_met; /* dc_marks_met() at that time */
	_Atomic bool paged;         /* another mount may have the page delegation */
	_Atomic bool kept;          /* it has had an open delegation since it had a name */
	_Atomic bool lent;          /* helpers write under the write delegation (dfs_obj_lend()) */
	_Atomic uint32_t *lease_ms; /* theirs, from dfs_obj_lend_publish(); under inode_lock() */
	_Atomic bool appended; /* the mount has appended to it, and nobody else was writing it */
	_Atomic bool keeps_writing; /* see write_keep() */
	bool at_home_asked;
	bool named_though_freed; /* its home has allowed a removal that has not taken place */
	_Atomic bool resumed;    /* counted in dfs.resumed_nr */
	/* For core/series.h: whether this mount has created the file and not closed it since. */
	_Atomic bool created;
	/* The highest offset that this mount's writes have reached. */
	_Atomic uint64_t written_end;
	/* A copy of a small file's data. copy_serial is the serial number of its inode, or 0 if
	 * there is no copy. */
	uint64_t copy_serial;
	uint32_t copy_len;
	uint8_t *copy;
	/* For inode/guard.h: a write needs an inode that was read after doubted_ns. confirmed_ns is
	 * the time of the last such read. */
	uint64_t doubted_ns, confirmed_ns;
	struct retired_array *retired;
};

/* A file, directory or link as one mount knows it. The id, the type and oh never change. The other
 * fields are under inode_lock(). Changing dir or name of a directory also needs DFS_LOCK_TREE. */
struct dfs_inode {
	struct hnode by_id;
	dfs_t *dfs;
	daos_obj_id_t oid;
	_Atomic uint32_t refs; /* the last reference is dropped under the lock */
	uint16_t type;         /* S_IFMT bits */
	enum place_kind at;
	bool gone; /* the last read of the inode did not find it */
	/* No other client can settle the time without E_WRITERS (attr/file_times.c). */
	_Atomic bool is_known_writer;
	struct dfs_entry e; /* the newest version known */
	struct measure measure;
	/* Only in a serving mount: the last data of a small file that the mount has seen. The data
	 * keeps its version when only the inode changes. */
	struct body_version {
		uint64_t inode_version; /* the last version of the inode that had this data */
		uint64_t version;       /* the first such version */
		uint64_t hash, shape;   /* hashes of the data, and of its length and mtime */
	} body;
	/* The directory and the name that the inode last had. It holds a reference to dir, which is
	 * NULL if that is not known. */
	struct dfs_inode *dir;
	char *name;
	daos_obj_id_t former_dir; /* the id of dir, if that was dropped to avoid a cycle */
	/* The state of its delayed writes, or NULL. It changes under the lock of struct behind. */
	struct delay *_Atomic delay;
	/* The number of the last change in the log that writes its array. */
	_Atomic uint64_t data_seq;
	uint64_t generation; /* AT_SIDE: the delegs_generation() that e was read under, or 0 */
	struct early_body {  /* AT_SIDE: data that came with the inode, until it is first read */
		uint64_t serial;
		uint32_t len;
		uint8_t bytes[];
	} * early_body;
	/* Counts the changes of the file that leave its generation as it is, such as this mount's
	 * own. */
	uint32_t change_nr;
	_Atomic uint8_t series_credit; /* of a directory: core/series.c */
	_Atomic uint8_t grown_nr;      /* of a directory: names/dir_grow.c */
	_Atomic bool should_widen;
	bool was_appended; /* struct dfs_open has had that flag */
	/* Holds a reference; NULL unless the directory has widened. */
	struct dir_layout *_Atomic layout;
	/* As in struct dfs_open, if the write delegation has outlasted the close: */
	uint64_t write_ns, marks_met;
	uint64_t stored_ns;  /* when e was last set, by the monotonic clock */
	uint64_t sure_ns;    /* when it last had a name for certain; 0: not known */
	uint64_t strayed_ns; /* when it was found with another name, owner or mode than expected */
	union {
		struct dfs_open *open; /* regular files; NULL while closed */
		daos_handle_t oh;      /* directories: the base, with DIR_NARROW */
		char *target;          /* symbolic links; NULL until it is read */
	};
};

/* An open object: what the public calls return for a file, a directory or a link. */
struct dfs_obj {
	dfs_t *dfs;
	struct dfs_inode *inode; /* holds a reference */
	daos_obj_id_t oid;
	mode_t mode;
	int flags : 29;
	/* It counts in open_nr, user_nr and execution_nr of struct dfs_open. */
	bool is_open : 1, is_user : 1, executes : 1;
	uint32_t protection; /* the E_PROTECTED that it was opened with */
};

/* --- small helpers --- */

static inline bool
same_oid(daos_obj_id_t a, daos_obj_id_t b)
{
	return a.lo == b.lo && a.hi == b.hi;
}

/* Return the object that has the data of a regular file. For other inodes it is their own id. */
static inline daos_obj_id_t
entry_array(const struct dfs_entry *e)
{
	if ((e->flags & E_MIGRATED) == 0)
		return e->oid;
	return (daos_obj_id_t){.lo = e->array_lo,
			       .hi =
				   (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
				   ((e->flags & E_ARRAY_MARKED) != 0 ? OID_FMT_PLACEMENT_MARK : 0) |
				   (uint64_t)(e->oclass >> OC_REDUN_SHIFT) << OID_FMT_CLASS_SHIFT |
				   (uint64_t)e->array_group_nr << OID_FMT_META_SHIFT | e->array_hi};
}

static inline void
entry_array_set(struct dfs_entry *e, daos_obj_id_t array)
{
	e->flags &= ~E_ARRAY_MARKED;
	e->flags |= E_MIGRATED | ((array.hi & OID_FMT_PLACEMENT_MARK) != 0 ? E_ARRAY_MARKED : 0);
	e->oclass = daos_obj_id2class(array);
	e->array_group_nr = daos_obj_id2grp_nr(array);
	e->array_hi = (uint32_t)array.hi;
	e->array_lo = array.lo;
}

/* Return EPERM if the inode has one of these flags of E_PROTECTED. */
static inline int
entry_refusal(const struct dfs *dfs, const struct dfs_entry *e, uint32_t flags)
{
	return (e->flags & flags) != 0 && !dfs->ignores_protection ? EPERM : 0;
}

/* Return the flags of E_PROTECTED that forbid an open() with these flags. */
static inline uint32_t
protection_against(int flags)
{
	if ((flags & O_TRUNC) != 0)
		return E_PROTECTED;
	return (flags & O_ACCMODE) == O_RDONLY ? 0
	       : (flags & O_APPEND) != 0       ? E_IMMUTABLE
					       : E_PROTECTED;
}

/* Is the pool full, or a quota used up? */
static inline bool
no_room(int rc)
{
	return rc == ENOSPC || rc == EDQUOT;
}

static inline bool
is_special(mode_t mode)
{
	return S_ISFIFO(mode) || S_ISSOCK(mode) || S_ISCHR(mode) || S_ISBLK(mode);
}

static inline bool
time_after(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

static inline struct timespec
time_of_ns(uint64_t ns)
{
	return (struct timespec){.tv_sec = (time_t)(ns / SECOND_NS),
				 .tv_nsec = (long)(ns % SECOND_NS)};
}

static inline uint64_t
ns_of_time(struct timespec t)
{
	return (uint64_t)t.tv_sec * SECOND_NS + t.tv_nsec;
}

/* --- exported by libdaos besides client/lib/for_dfs.h; results are DER codes --- */

/* client/event/event.h */
void daos_event_errno_rc(daos_event_t *ev);
int dc_event_register_first_cb(daos_event_t *ev, daos_event_comp_cb_t fn, void *arg);
int dc_together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);
void dc_give_up_when(bool (*asked)(void));
uint64_t dc_clock_ns(bool wall);
uint64_t dc_round_trip_ns(void);
/* client/object/obj.h */
int dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		       daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen,
		       const void *bytes);
int dc_obj_punch_seen(daos_handle_t oh, daos_key_t *dkey, const daos_iod_t *seen,
		      const void *bytes);
int dc_obj_list_values(daos_handle_t oh, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
		       daos_anchor_t *anchor, daos_key_t *akey, uint32_t len, void *values,
		       bool *there);
/* client/cont/cont.h */
int dc_cont_open_view(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_view);

#endif
