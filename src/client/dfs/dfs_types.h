/* The types of libdfs: stored entries, the mount, inodes in memory and open objects. */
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
	E_SETTLED = 1 << 9,     /* mtime holds, whatever epochs the array has */
	E_DELAYED = 1 << 10,    /* the client delayer may have writes that are not stored yet */
	E_WATCHED = 1 << 11,    /* as an orphan, it is kept until DFS_WATCHED_MS after its ctime */
	E_OPENED = 1 << 12,     /* it has left an entry while it was open; OPENED_AKEY says which */
	E_HANDED_OUT = 1 << 13, /* a program with the array's handle may write at any time */
	E_EXPORTED = 1 << 14,   /* other processes may use it without an open delegation */
	E_NAMED_CLASS = 1 << 16, /* a directory whose class a user has chosen */
	E_HEADER = 1 << 17,      /* a directory whose side object has never had its time */
	/* migrate/README.md: */
	E_MIGRATED = 1 << 20,       /* the file's array has another id than the file */
	E_ARRAY_MARKED = 1 << 21,   /* that id has OID_FMT_PLACEMENT_MARK */
	E_MIGRATING = 1 << 22,      /* a writer has to cancel a migration first */
	E_STAGED = 1 << 23,         /* an orphan whose array may yet become that of a file */
	E_WAS_EXECUTABLE = 1 << 24, /* it has lost its execute bits, perhaps while it was running */
	E_DENSE = 1 << 25,          /* with E_DELAYED: no call has made a hole */
	E_ARRAY_TIME = 1 << 26,     /* erasure-coded; its time is not stored yet */
	E_LINKABLE = 1 << 27,       /* an orphan that was made without a name, and may get one */
	E_IMMUTABLE = 1 << 28,      /* chattr +i */
	E_APPEND = 1 << 29,         /* chattr +a */
	E_RENAMED = 1 << 30,        /* the header of its directory has a forward record */
	E_PROTECTED = E_IMMUTABLE | E_APPEND,
	/* Such an entry can be removed without being read. */
	E_PLAIN_SMALL = E_EXTENDED | E_SMALL,
};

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
	/* What mtime already accounts for: an epoch of the object, or with E_STAMPED a time in ns.
	 */
	uint64_t obj_hlc;
	uint64_t serial; /* grows with every change */
	union {
		uint64_t delayer; /* E_DELAYED: dc_holder_get() */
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

/* Changes of this mount that take an inode from its entry (inode/opens.c). */
struct leaving_slot {
	_Atomic uint32_t nr;    /* under way */
	_Atomic uint32_t ended; /* dfs.left_nr after the last */
};

/* A part of a mount's inodes, under shard_lock() of its index. */
struct inode_shard {
	struct htable inodes;
	struct list opens; /* struct dfs_open, if the mount has delegations or serves */
	struct list due;   /* those that inode/keep.c has to look at */
	_Atomic bool has_due;
	bool abandoned; /* its inodes count in the references of the mount */
};

constexpr uint32_t DFS_EXAMINED_NR = 4096;

struct dfs {
	daos_handle_t poh, coh;
	int amode;                /* O_RDONLY or O_RDWR */
	bool balanced;            /* every change of a name is a transaction */
	bool serves, helps;       /* dfs_serve(), dfs_help() */
	bool checks;              /* dfs_check_permissions() */
	bool ignores_protection;  /* of E_PROTECTED: a repair, or the copy that a move makes */
	bool stops_at_links;      /* dfs_stop_at_links() */
	bool buffered;            /* stream/ */
	_Atomic int buffered_err; /* of a write, for the next dfs_sync() */
	uuid_t cont;
	/* dfs_act_as(); NULL: the calling thread */
	const struct dfs_identity *identity;
	uint16_t layout;
	daos_epoch_t epoch; /* of a snapshot: coh is a view of our own; 0 = none */
	dfs_attr_t attr;
	daos_obj_id_t super_oid, root_oid;
	daos_handle_t super_oh;
	struct dfs_obj *root;
	uint64_t id;                   /* random */
	struct delegs *delegs;         /* dfs_rights_begin(), else NULL */
	struct helpers *helpers;       /* dfs_helpers_begin(), else NULL */
	struct behind *behind;         /* dfs_behind_begin(), else NULL */
	_Atomic uint64_t user_process; /* of dfs_user() */
	_Atomic bool hands_over;       /* dfs_hand_over() */
	uint32_t predecessor_nr;       /* processes that have had this mount (mount/resume.h) */
	bool predecessors_open;        /* the targets may still have their open delegations */
	_Atomic uint32_t resumed_nr;   /* open files that depend on those */
	struct leaving_slot leaving[DFS_LEAVING_SLOTS];
	_Atomic uint32_t left_nr;
	_Atomic int64_t lead_ns;     /* servers_lead_ns() after the last creation */
	_Atomic uint64_t stepped_ns; /* when it was last found to have grown */
	/* Under DFS_LOCK_MOUNTS: */
	uint32_t down_map_ver;  /* the last pool map in which a home was out of service, */
	uint64_t down_since_ns; /* and when the mount first met that */
	/* The last delayers that a read-only mount has waited for in vain (inode/recall.c). */
	struct absent_delayer {
		uint64_t delayer, since_ns; /* wall clock */
	} absent[DFS_ABSENT_NR];
	uint32_t absent_nr;
	char *_Atomic prefix;
	size_t prefix_len;
	_Atomic uint64_t oid_lo;          /* of the range of ids; 0: none is reserved */
	_Atomic uint64_t oid_used_nr;     /* counts without the lock */
	_Atomic uint64_t oid_process;     /* for whom: a child of fork() needs its own */
	_Atomic uint64_t chunk_announced; /* the service knows of chunks up to this size */
	uint32_t borrowed;                /* pool and container handles not put back */
					  /* entry/inode_table.c: */
	struct inode_shard shards[DFS_SHARD_NR];
	_Atomic size_t refs; /* one until it is unmounted, and then one for each inode */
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
	/* names/dir_grow.c: */
	_Atomic uint32_t over_budget[DFS_BUDGET_SLOTS]; /* file_tag() of such directories */
	uint32_t widen_names;                           /* DFS_WIDEN_NAMES, or 0 */
	/* By name_slot(): how many files that were opened under such a name are open. */
	_Atomic uint32_t open_names[DFS_NAME_SLOTS];
	/* Versions of directories that link to no container (names/cont_link.c). */
	_Atomic uint64_t plain_dirs[DFS_NAME_SLOTS];
	struct atimes *_Atomic atimes;         /* NULL until it is needed */
	uint64_t atimes_since_ns;              /* 0: the container records no accesses */
	struct dir_writes *_Atomic dir_writes; /* NULL until it is needed */
	struct orphans *orphans;
	/* Under this pool map and until this time, removals do not wait for room. */
	_Atomic uint32_t in_vain_ver;
	_Atomic uint64_t in_vain_until_ns;
	struct open_target *open_targets; /* only dfs_opens_renew() changes the list */
	uint32_t orphan_object_nr;        /* 0: the superblock has the orphans */
	_Atomic uint64_t dir_gen;    /* directories and links moved or removed through this mount */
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

/* What the objects behind an inode say: a file's array, or a directory's time stamps. */
struct measure {
	daos_size_t size;
	uint64_t changed;    /* an epoch, or with E_STAMPED a time in ns */
	uint64_t generation; /* files: the delegs_generation() that it was read under, or 0 */
	uint64_t asked_ns;   /* files */
	uint32_t chunk_nr;   /* at least those that hold data */
	bool told;           /* directories: a caller has seen changed */
};

/* An open or write delegation of a file. */
struct file_grant {
	uint64_t user;
	uint64_t grant; /* 0: none */
	struct dc_deleg_target target;
};

/* A target at which the mount renews open delegations all at once (inode/keep.c). */
struct open_target {
	struct open_target *next;
	struct dc_deleg_target target;
	_Atomic uint32_t grant_nr;
	uint64_t sure_ns; /* the target had all of them at this time */
	bool has_executions;
};

enum { OPEN_GRANT_NR = 3 }; /* at the entry, at the home, and of an execution */

/* What exists only while a regular file is open. */
struct dfs_open {
	struct list link;
	struct dfs_inode *inode;
	uint32_t open_nr;      /* open objects and running calls */
	uint32_t user_nr;      /* the objects among them that keep the file from being freed */
	uint32_t name_slot;    /* of dfs->open_names, while user_nr is not 0 */
	uint32_t shared_idx;   /* the same for dfs_shared.open_nr */
	bool lost;             /* the file was freed although it was open */
	_Atomic bool delaying; /* this mount has set E_DELAYED */
	_Atomic bool exported; /* other processes, or a refused write, may have changed the array */
	_Atomic bool settled;  /* as E_SETTLED */
	_Atomic uint64_t array;     /* the cookie of the array's handle, once the data is there */
	_Atomic uint64_t renew_ns;  /* when to renew the open delegation; 0: there is none */
	_Atomic uint64_t wrote_ns;  /* wall clock of the last write that is not settled; 0: none */
	_Atomic uint64_t moved_at;  /* the epoch at which this mount moved the data to the array */
	_Atomic uint32_t moved_len; /* of that data */
	_Atomic uint64_t user_process; /* whose the open delegation is */
	_Atomic uint64_t asked_ns;     /* of the last request that got the open delegation */
	_Atomic uint64_t named_ns;     /* of the last one that got it at the file's name */
	_Atomic uint64_t unheard_ns;   /* when its home last did not answer */
	uint64_t watch_ns;             /* when a process that is no user reads the inode again */
	struct file_grant at_entry, at_home, writing;
	/* For inode/keep.c: */
	struct list of_due;
	bool moved; /* a delayed change has taken the inode from its slot */
	struct open_target *counted[OPEN_GRANT_NR];
	uint64_t
	    granted_ns; /* when it asked for its open delegation; 0: a target may not have that */
	/* For inode/execution.c: */
	uint32_t execution_nr;
	struct file_grant executing;
	uint64_t executing_ns;     /* as granted_ns */
	_Atomic uint64_t write_ns; /* when it last asked for the write delegation; 0: it has none */
	_Atomic uint64_t marks_met; /* dc_marks_met() at that time */
	_Atomic bool paged;         /* another mount may have the page delegation */
	_Atomic bool kept;          /* it has had an open delegation since it had a name */
	_Atomic bool lent;          /* other processes write under that write delegation */
	_Atomic bool appended; /* the mount has appended to it, and nobody else was writing it */
	bool at_home_asked;
	bool named_though_freed; /* its home has allowed a removal that has not taken place */
	_Atomic bool resumed;    /* counted in dfs.resumed_nr */
	/* For core/series.h: */
	_Atomic bool created;
	_Atomic uint64_t written_end;
	/* The contents of a small file, as of copy_serial; 0: there is no copy. */
	uint64_t copy_serial;
	uint32_t copy_len;
	uint8_t *copy;
	/* For inode/guard.h: */
	uint64_t doubted_ns,
	    confirmed_ns; /* a write needs an inode that was read after the first */
	struct retired_array *retired;
};

/* A file, directory or link as one mount knows it. The id, the type and oh never change. The other
 * fields are under inode_lock(). Changing dir or name of a directory also needs DFS_LOCK_TREE. */
struct dfs_inode {
	struct hnode by_id;
	dfs_t *dfs;
	daos_obj_id_t oid;
	_Atomic uint32_t refs; /* the last goes under the lock */
	uint16_t type;         /* S_IFMT bits */
	enum place_kind at;
	bool gone;          /* the last look did not find it */
	struct dfs_entry e; /* the newest version known */
	struct measure measure;
	struct body_version { /* of the last data of a small file that a serving mount has seen */
		uint64_t inode_version; /* with which it was last seen, */
		uint64_t version;       /* and first */
		uint64_t hash, shape;   /* of the data; of its length and time */
	} body;
	struct dfs_inode
	    *dir; /* the directory and name that it last had; counted; NULL: not known */
	char *name;
	daos_obj_id_t former_dir;    /* the id of dir, if that was dropped to avoid a cycle */
	struct delay *_Atomic delay; /* changed under the lock of struct behind */
	_Atomic uint64_t data_seq;   /* of the delayed change that has the data of its array */
	uint64_t generation; /* AT_SIDE: the delegs_generation() that e was read under, or 0 */
	struct early_body {  /* AT_SIDE: data that came with the inode, until it is first read */
		uint64_t serial;
		uint32_t len;
		uint8_t bytes[];
	} * early_body;
	uint32_t change_nr; /* of this mount's changes that a generation does not notice */
	_Atomic uint8_t series_credit; /* of a directory: core/series.c */
	_Atomic uint8_t grown_nr;      /* of a directory: names/dir_grow.c */
	_Atomic bool should_widen;
	bool was_appended;                 /* struct dfs_open has had that flag */
	struct dir_layout *_Atomic layout; /* counted; NULL unless it is a widened directory */
	/* As in struct dfs_open, if the write delegation has outlasted the close: */
	uint64_t write_ns, marks_met;
	uint64_t stored_ns;  /* when e was stored here */
	uint64_t sure_ns;    /* when it last had a name for certain; 0: not known */
	uint64_t strayed_ns; /* when it was found with another name, owner or mode than expected */
	union {
		struct dfs_open *open; /* regular files; NULL while closed */
		daos_handle_t oh;      /* directories: the base, with DIR_NARROW */
		char *target;          /* symbolic links; NULL until it is read */
	};
};

struct dfs_obj {
	dfs_t *dfs;
	struct dfs_inode *inode; /* counted */
	daos_obj_id_t oid;
	mode_t mode;
	int flags : 29;
	bool is_open : 1, is_user : 1, executes : 1; /* counted in struct dfs_open */
	uint32_t protection;                         /* the E_PROTECTED that it was opened with */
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
