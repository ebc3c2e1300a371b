/* The files, directories and links that the kernel knows. */
#ifndef POSIX_FUSE_NODE_H
#define POSIX_FUSE_NODE_H

#include "posix/fuse/opened.h"
#include "posix/fuse/volume.h"

/* The kernel's size of a file lies from least to most, because it may have ignored an answer. */
struct kernel_size {
	uint64_t least;
	_Atomic uint64_t newest, most;
	uint64_t coming;              /* the largest size that a request is about to raise it to */
	uint64_t grown_ns, shrunk_ns; /* when newest or coming last changed */
	bool too_large;               /* the file has shrunk, and no answer has said so */
	bool is_inherited;            /* from an earlier dfuse */
	bool unchecked; /* the file has shrunk, and size_lower() has not seen the kernel follow */
	_Atomic uint32_t truncated_s; /* when it was last found shorter; 0: never */
};

#define SIZE_UNKNOWN UINT64_MAX /* most, after a takeover */

/* A name and its directory. */
struct dir_name {
	daos_obj_id_t parent;
	char text[];
};

/* vol, obj and the type in mode never change. The rest is under the node's lock, but a single
 * atomic field can be read without it. */
struct node {
	struct hnode by_id, by_name; /* under the locks of their shards */
	pthread_mutex_t lock;
	fuse_ino_t id;
	_Atomic uint64_t name_hash;    /* of the name that the kernel was last given; 0: none */
	_Atomic uint64_t cleared_name; /* the hash of a new one that needs no second id */
	struct dir_name *dir_name;     /* only for directories and hard links; may be NULL */
	struct volume *vol;
	dfs_obj_t *obj;        /* names the object; NULL in a volume without dfs */
	_Atomic uint64_t refs; /* lookups that the kernel has not forgotten, handles and callers */
	struct opened *_Atomic opened;
	struct saved_node *saved; /* may be NULL */
	_Atomic uint64_t told;    /* a digest of the attributes that the kernel was last given */
	_Atomic mode_t mode;
	_Atomic uid_t told_uid; /* the owner that the kernel was last given */
	bool unlinked;          /* the kernel has seen a name of it go */
	bool echo; /* directories: the kernel has dropped the attributes after a change here */
	_Atomic bool shared;        /* directories: the mount had no delegation at its last look */
	_Atomic bool stamping;      /* directories: a job will store the time */
	_Atomic bool unread;        /* this successor has yet to read the inode */
	_Atomic uint16_t name_slot; /* of the name that the kernel was last given */
	_Atomic bool name_lost;     /* a lookup has found that name gone */
	_Atomic bool has_moved;     /* a lookup has found it under another name than the last */
	_Atomic bool is_truncating; /* a truncation has arrived, and is no setter of the size yet */
	_Atomic bool paged;         /* the kernel may hold pages */
	_Atomic bool unrecorded;    /* some of them are unknown to pages/originals.c */
	_Atomic bool is_elf;        /* its first page was that of a program or a library */
	bool has_mappable; /* some were loaded while a program could map them for writing */
	uint64_t
	    changed_ns; /* of the last change through this mount, or when caches were dropped */
	_Atomic uint64_t named_ns;      /* when the kernel was last given a name for it */
	_Atomic uint64_t name_until_ns; /* after that, it asks before it uses any of its names */
	uint64_t direct_ns;             /* when a library last stopped writing it */
	union {
		struct { /* files: the data that the kernel's pages are of, and since when */
			uint64_t version, data_ns;
			_Atomic uint64_t generation;
			struct kernel_size size;
			uint32_t read_kib, read_version; /* as in struct il_file */
			uint64_t read_parts;
			_Atomic uint64_t
			    keep_ns; /* when its lock may be kept; 0: it has had none */
		};
		struct { /* directories: st_nlink, and the time stamp it goes with; 0: not known */
			uint64_t counted_ns;
			uint32_t nlink, counted_s;
			_Atomic uint64_t
			    stamped_ns; /* when a request last waited for its time to be stored */
			uint64_t
			    name_cached_ns; /* when the kernel last got time for a name in it */
			uint64_t file_cached_ns; /* the same for one that may be a file's */
			uint64_t moving_ns;      /* until then it gets none, because of a rename */
			bool renaming;           /* nor does it get any during one */
			uint8_t made_nr; /* files that were made in a row, the last at made_ns */
			uint64_t made_ns;
			uint64_t batch_ns; /* when a name last got the time of a batch, or 0 */
			_Atomic fuse_ino_t lost_from; /* with name_lost: the former parent */
			_Atomic uint64_t locked_ns; /* a rename in it has got its lock since then */
		};
	};
};

static inline void
node_lock(struct node *n)
{
	pthread_mutex_lock(&n->lock);
}

static inline void
node_unlock(struct node *n)
{
	pthread_mutex_unlock(&n->lock);
}

static inline fuse_ino_t
node_id(const struct node *n)
{
	return n->id;
}

/* Has the inode any of these flags, as far as the mount knows? */
static inline bool
obj_has_flag(dfs_obj_t *obj, uint32_t flags)
{
	struct dfs_known known;

	dfs_obj_known(obj, &known);
	return (known.e.flags & flags) != 0;
}

/* --- node.c --- */

void node_table_init(struct dfuse *d);
void node_table_fini(struct dfuse *d);
/* The node of an object, with one more reference. It takes obj, which must only name the object. */
int node_get(struct volume *vol, dfs_obj_t *obj, struct node **ret_node);
/* The node that a request names, without a reference. NULL: there is none. */
struct node *node_of(struct dfuse *d, fuse_ino_t id);
/* The beginning of an answer that gives the kernel a reference. */
struct fuse_entry_param node_entry(struct node *n);
/* Make the node of a record. EEXIST: it has another. */
int node_resume(struct volume *vol, struct saved_node *s);
/* The one node of a volume without dfs. */
int node_of_frame(struct volume *vol, struct node **ret_node);
/* These give one more reference, or NULL. The name is the one that the kernel was last given. */
struct node *node_by_id(struct dfuse *d, fuse_ino_t id);
struct node *node_by_oid(struct volume *vol, daos_obj_id_t oid);
struct node *node_by_name(const struct node *dir, const char *name);
/* Record that a node gives up a name for which the kernel may still have an entry. */
void name_note_former(uint64_t hash);
/* Tell whether that may have happened to this name. */
bool name_may_be_former(const struct node *dir, const char *name);
/* Return the value of node.name_hash for this name. */
uint64_t name_hash(const struct node *dir, const char *name);
void node_ref(struct node *n);
void node_forget(struct node *n, uint64_t nr);
/* The kernel now knows n by this name; with dir NULL, by none. */
void node_named(struct node *n, const struct node *dir, const char *name);
/* The kernel may use a name of n for so many seconds without asking. */
void node_name_kept(struct node *n, double seconds);
/* The kernel no longer has this name. Returns whether it had. */
bool node_name_drop(const struct node *dir, const char *name);
/* The path within the container by which the kernel knows name in dir. False if that is unknown. */
bool node_path(struct node *dir, const char *name, char path[PATH_MAX]);
/* Count a user of n->opened, which also holds a reference. */
int node_open(struct node *n);
/* The same for a node that is open. */
void node_reopen_locked(struct node *n);
void node_close(struct node *n);
/* Call after a change through this mount, before it is acknowledged. */
void node_changed(struct node *n);
/* The same when write-behind has stored, or passed on, what earlier calls have changed. */
void node_stored(struct node *n);
/* What is cached of it may be old, but this mount has changed nothing. */
void node_outdated(struct node *n);
void node_outdated_locked(struct node *n);
/* The inode number shown to programs. */
ino_t node_ino(const struct node *n);
/* The kernel's id of the directory that n was last seen in, and the name there; 0 if it has none.
 */
fuse_ino_t node_parent_id(struct node *n, char name[DFS_MAX_NAME + 1]);

/* --- visit.c --- */

/* Call fn for each node or open file, with the node's lock. The caller may hold only the mount's
 * lock. One that comes or goes meanwhile may be left out. */
void nodes_visit(struct dfuse *d, void (*fn)(struct node *n, void *arg), void *arg);
void handles_visit(struct dfuse *d, void (*fn)(struct handle *h, void *arg), void *arg);

/* Nodes, each with a reference, for work that cannot be done under a lock. */
struct node_set {
	struct node **v;
	size_t nr, next;
	int rc; /* ENOMEM: some are missing */
};

void node_set_add(struct node_set *set, struct node *n);

/* --- export.c: file handles --- */

/* The kernel may make a handle of n. */
void export_note(const struct node *n);
/* Answer the lookup of ".", or with parent of "..". The id may be anything. */
void export_lookup(fuse_req_t req, fuse_ino_t id, bool parent);

#endif
