/*
 * The file systems that the mover reads and writes: the kernel's, a POSIX container and a bucket.
 * Each is a back end, with a struct fs_ops. A lane is one of the coroutines with which a thread
 * keeps several requests in flight.
 *
 * All calls return 0 or an errno value. A name is one component, and is never followed as a link.
 */
#ifndef MOVER_FS_H
#define MOVER_FS_H

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>

#include <jansson.h>

#include "base/cleanup.h"
#include "base/codec.h"
#include "base/ids/oid_range.h"
#include "base/time_units.h"
#include "client/dfs/core/reserved.h"
#include "mover/public_api.h"

enum {
	FS_PAGE_NR = 128,          /* entries of a directory that are listed and handled together */
	FS_LANE_NR = 32,           /* of these, how many one thread has in flight */
	FS_DEPTH_MAX = 2048,       /* the deepest nesting of directories */
	FS_SUM_BYTES = 4096,       /* the blocks of a checksum */
	FS_BUFFER_BYTES = 1 << 20, /* of each lane */
	FS_VERSION_SIZE = 128,
	TEMP_NAME_SIZE = sizeof(TEMP_PREFIX) + 16,
};

/* The attributes of an entry. */
enum { FS_OWNER = 1, FS_MODE = 2, FS_TIMES = 4, FS_SIZE = 8, FS_XATTRS = 16 };

/* Results that are no errors: see struct fs_visitor and fs_ops.enter. */
enum { FS_LATER = -1, FS_PASSED = -2 };

#ifndef FUSE_SUPER_MAGIC
#define FUSE_SUPER_MAGIC 0x65735546
#endif

/* The source's ETag, which the copy of an S3 object gets if the object's time does not show its
 * changes. */
#define ETAG_XATTR "user.daos-copy.etag"

/* What a back end can do. */
struct fs_traits {
	const char *kind;
	const char *noun; /* for messages */
	bool is_container;
	/* It can rename and link, and change files and attributes. Otherwise only store() writes,
	 * no mode restricts anybody, and a directory exists as soon as it has an entry. */
	bool renames;
	/* A listing gives each entry's type, size and time. An open file then keeps its version, or
	 * reads give ESTALE. */
	bool lists_types;
	bool is_far;          /* others control it, and a request takes long */
	bool has_exact_times; /* else see fs_time_step() */
	bool has_account; /* one account may own all entries, so a manifest records their owners */
	bool has_mounts;  /* its paths are those of this process */
	uint32_t lane_nr;
	uint32_t thread_nr;   /* the default number of threads if they mostly wait; else 0 */
	uint64_t whole_bytes; /* the largest file that store() takes */
	uint64_t read_bytes;  /* the best size of a read; 0: any */
};

struct fs {
	const struct fs_ops *ops;
	dfs_t *dfs;            /* of a container */
	int access;            /* of its mount: O_RDONLY or O_RDWR */
	dev_t dev;             /* of a container, for fs_identify() */
	daos_epoch_t epoch;    /* of a container's snapshot; 0: none */
	struct s3 *s3;         /* of a bucket */
	struct remote *remote; /* of a container in another system */
	uid_t account;         /* the user as whom the child writes there */
	uint64_t mount;        /* the child's handle of its mount */
};

/* How a container stores a file or directory. A field that is 0 is left to the destination. */
struct fs_layout {
	daos_oclass_id_t oclass;
	daos_oclass_id_t default_oclass; /* of a directory, for its new entries */
	uint64_t chunk_bytes;            /* of a directory: for its new files */
	uint64_t ctime_ns;               /* of an S3 object, whose ETag depends on it */
};

/* The checksum of what fs_read() has read. manifest/README.md defines it. */
struct fs_sum {
	_Atomic uint64_t value, bytes;
	_Atomic bool unaligned; /* a read began inside a block, so the value is wrong */
};

/* An open file or directory. */
struct fs_node {
	const struct fs *fs; /* NULL: not open */
	int fd;
	bool is_special; /* fd was opened with O_PATH */
	DIR *listing;
	dfs_obj_t *obj;
	daos_anchor_t anchor;
	struct names_ahead *ahead; /* for a container: not NULL while a listing has more names */
	struct dfs_whole *whole;   /* in place of obj: a small file, as one request has found it */
	struct s3_node *s3;
	struct remote_node *remote;
	struct fs_sum *sum; /* may be NULL */
};

struct fs_entry {
	char name[NAME_MAX + 1];
	struct stat st;
	bool is_bare; /* fs_look() has seen that it has no extended attributes */
};

struct fs_range {
	void *buf;
	uint64_t off, len;
};

/* What the stat of a node does not tell. */
struct fs_facts {
	int unknown;          /* the attributes that were never stored, and that stat invents */
	uint64_t contents_id; /* differs between versions with the same size and time */
	bool is_copy;         /* the mover has written it */
	bool is_later;        /* it is newer than the earlier state that the back end is showing */
};

/* A new entry. */
struct fs_new {
	mode_t mode;
	uid_t uid; /* in a shared container it counts for this user, who does not own it yet */
	struct fs_layout layout;
	const char *target; /* of a symbolic link */
	dev_t device;
};

/* An older version of a file that the destination has, and the ranges in which it differs from the
 * new one. */
struct fs_patch {
	const struct fs_node *dir; /* its directory; without renames, that need not be the copy's */
	const char *name;
	ino_t ino; /* that the destination shows for it */
	uint64_t size;
	const daos_range_t *ranges; /* ascending */
	uint64_t range_nr;
};

/* The argument of store(): a whole entry, with its data and attributes. */
struct fs_file {
	const char *name; /* NULL: the directory itself */
	struct stat st;
	/* The attributes to set: FS_OWNER and so on. The entry inherits the rest, but with
	 * FS_XATTRS no ACL. */
	int what;
	struct codec_wr xattrs; /* see xattr_next() */
	struct fs_layout layout;
	const void *data; /* all of it, or a link's target */
	bool is_durable;  /* it must be durable when store() returns */

	/* Only for a back end without renames: */
	const struct fs_node *source; /* has the data, and must pass fs_is_still() for `seen` */
	const struct stat *seen;
	struct fs_range buffer;
	const struct fs_patch *patch;
	_Atomic uint64_t *sent_bytes;
	bool source_failed;            /* a result */
	char version[FS_VERSION_SIZE]; /* likewise */
};

struct manifest;
struct record;

/* A back end that keeps the versions of its files has the earlier states of a backup in them. */
struct fs_versions {
	/* Is versioning turned on? Ask after a write. */
	bool (*are_kept)(const struct fs *fs);
	/* Call fn in lanes with each version of a small file, and the time at which it was stored.
	 * The newest come first, and a result other than 0 ends it. */
	int (*read)(const struct fs_node *dir, const char *name,
		    int (*fn)(void *arg, struct fs_range bytes, uint64_t stored_ms), void *arg);
	/* Open a manifest of the backup in top, and from now on show the entries that it names, in
	 * their versions. stored_ms is the time at which the backup's state was stored. Directories
	 * then list nothing. */
	int (*show)(const struct fs_node *top, uint64_t manifest, uint64_t stored_ms,
		    struct manifest **ret);
	/* Give a record in dir the present version of its file, if any. A directory is opened. */
	int (*renew)(const struct fs_node *dir, struct record *r, struct fs_node *ret_below);
};

struct fs_ops {
	struct fs_traits traits;
	/* A directory by its whole path, following links. */
	int (*open_path)(const struct fs *fs, const char *path, struct fs_node *ret);
	/* flags: O_RDONLY or O_RDWR for a regular file, O_DIRECTORY for a directory. "." is dir.
	 * O_PATH opens anything, for its extended attributes. */
	int (*open)(const struct fs_node *dir, const char *name, int flags, struct fs_node *ret);
	/* Create an entry. A regular file or a directory is open afterwards. */
	int (*create)(const struct fs_node *dir, const char *name, const struct fs_new *what,
		      struct fs_node *ret);
	/* Store a whole entry under its name, or leave nothing of it. A back end with renames takes
	 * only regular files without extended attributes. */
	int (*store)(const struct fs_node *dir, struct fs_file *file);
	int (*close)(struct fs_node *node);

	/* The next names, at most FS_PAGE_NR; none at the end. A bucket also sets the types. */
	int (*list)(struct fs_node *dir, struct fs_entry *entries, uint32_t *ret_nr);
	/* Get the attributes of a name in the node, or with name NULL of the node itself. */
	int (*stat)(const struct fs_node *node, const char *name, struct stat *ret);
	int (*set_attr)(const struct fs_node *node, const char *name, const struct stat *st,
			int what);
	/* Where a listing tells types, name can be NULL for the open link. */
	int (*read_link)(const struct fs_node *dir, const char *name, char target[PATH_MAX]);
	int (*link)(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
		    const char *new_name);
	int (*rename)(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
		      const char *new_name);
	int (*unlink)(const struct fs_node *dir, const char *name);
	int (*rmdir)(const struct fs_node *dir, const char *name);

	/* Read all of the range. ENODATA: the file ends before. */
	int (*read)(const struct fs_node *file, struct fs_range range);
	int (*write)(const struct fs_node *file, struct fs_range range);
	/* Make a hole of the range, whose buffer holds zeros. */
	int (*punch)(const struct fs_node *file, struct fs_range range);
	int (*sync)(const struct fs_node *file);

	/* Get an extended attribute, or with name NULL the list of names. *size is the capacity of
	 * buf, and becomes the length. With a capacity of 0, only the length is returned. */
	int (*get_xattr)(const struct fs_node *node, const char *name, void *buf, size_t *size);
	/* Set an extended attribute, or with buf NULL remove it. */
	int (*set_xattr)(const struct fs_node *node, const char *name, const void *buf,
			 size_t size);

	/* The rest is NULL in a back end that has no need of it. */

	const struct fs_versions *versions;
	/* Return an offset such that the file has no data between off and it. */
	uint64_t (*next_data)(const struct fs_node *file, uint64_t off);
	/* Make all below a directory durable. */
	int (*sync_all)(const struct fs_node *node);
	/* Fill an empty file from another, with shared blocks if that is possible. */
	int (*clone)(const struct fs_node *from, const struct fs_node *to);
	/* See fs_look(). */
	int (*look)(const struct fs_node *dir, struct fs_entry *e, bool with_data,
		    struct fs_node *ret);
	/* Prepare an open directory for a walk. FS_PASSED: it does not exist, and is not
	 * `recorded`. */
	int (*enter)(const struct fs_node *parent, struct fs_node *dir, bool recorded);
	/* open_path() of a directory that need not exist yet. */
	int (*open_place)(const struct fs *fs, const char *path, struct fs_node *ret);
	struct fs_facts (*describe)(const struct fs_node *node);
	int (*layout)(const struct fs_node *node, const struct stat *st, struct fs_layout *ret);
	/* Get the version of a name, or with NULL that which store() has given the directory. */
	int (*version)(const struct fs_node *dir, const char *name, char ret[FS_VERSION_SIZE]);
	/* Would a copy of what was stored get the hard links that the source has? */
	bool (*links_match)(const struct stat *src, const struct stat *stored);
	/* Change st to the owner and group that this process can give a file there. */
	void (*fit_owner)(const struct fs *fs, struct stat *st);
	/* Can only root have given its entries set-id bits and capabilities, or made devices? */
	bool (*is_trusted)(const struct fs_node *dir);
	/* Does the directory ignore the case of names? With may_write, it may create a file for a
	 * moment to find that out. */
	bool (*ignores_case)(const struct fs_node *dir, bool may_write);
	/* Return what the server has said about the first request that failed, or NULL. With
	 * `forgets`, that no longer counts as an error; no other thread may be making requests
	 * then. */
	const char *(*trouble)(const struct fs *fs, bool forgets);
	/* Return the back end's own description of an error, or NULL. */
	const char *(*reason)(int err);
	/* Append what the server has said when it refused this name, or with NULL any. */
	void (*explain)(const struct fs *fs, const char *name, int err, char *text, size_t size);
};

extern const struct fs fs_kernel;
extern const struct fs_ops fs_container_ops;

/* A dry run does not create its container, which then has no operations. */
static inline const struct fs_ops *
fs_ops_of(const struct fs *fs)
{
	return fs != NULL && fs->ops != NULL ? fs->ops : fs_kernel.ops;
}

#define fs_can(fs)          (fs_ops_of(fs)->traits)
#define fs_versions(fs)     (fs_ops_of(fs)->versions)
#define fs_is_container(fs) (fs_can(fs).is_container)
/* The operations, for an open node. */
#define FS_OP(op, node, ...)     (node)->fs->ops->op(node, __VA_ARGS__)
#define fs_open(...)             FS_OP(open, __VA_ARGS__)
#define fs_stat(...)             FS_OP(stat, __VA_ARGS__)
#define fs_set_attr(node, ...)   FS_CALL((node)->fs, set_attr, ENOTSUP, node, __VA_ARGS__)
#define fs_read_link(...)        FS_OP(read_link, __VA_ARGS__)
#define fs_rename(...)           FS_OP(rename, __VA_ARGS__)
#define fs_unlink(...)           FS_OP(unlink, __VA_ARGS__)
#define fs_get_xattr(...)        FS_OP(get_xattr, __VA_ARGS__)
#define fs_list_xattr(node, ...) fs_get_xattr(node, NULL, __VA_ARGS__)
#define fs_set_xattr(...)        FS_OP(set_xattr, __VA_ARGS__)
#define fs_open_path(fs, ...)    (fs)->ops->open_path(fs, __VA_ARGS__)
/* Call an operation that a back end may lack. */
#define FS_CALL(fs, op, otherwise, ...)                                                            \
	(fs_ops_of(fs)->op != NULL ? fs_ops_of(fs)->op(__VA_ARGS__) : (otherwise))
#define fs_trouble(fs)          FS_CALL(fs, trouble, NULL, fs, false)
#define fs_trouble_forget(fs)   ((void)FS_CALL(fs, trouble, NULL, fs, true))
#define fs_explain(fs, ...)     FS_CALL(fs, explain, (void)0, fs, __VA_ARGS__)
#define fs_sync_all(dir)        FS_CALL((dir)->fs, sync_all, 0, dir)
#define fs_open_place(fs, ...)  ((fs)->ops->open_place ?: (fs)->ops->open_path)(fs, __VA_ARGS__)
#define fs_ignores_case(d, may) FS_CALL((d)->fs, ignores_case, false, d, may)

/* Return the user who owns what this process creates there. */
uid_t fs_uid(const struct fs *fs);
/* Create a regular file or directory for that user. */
int fs_create(const struct fs_node *dir, const char *name, mode_t mode, struct fs_node *ret);
/* Get the attributes of e->name. If ret is not NULL, a back end may also open the very version that
 * they describe, and with_data fetch it. One that lists types takes the listed ones from e. */
int fs_look(const struct fs_node *dir, struct fs_entry *e, bool with_data, struct fs_node *ret);
/* Return the struct fs_facts of a node, which need not be open. */
#define fs_facts_of(node) FS_CALL((node)->fs, describe, (struct fs_facts){0}, node)
/* Return the step in nanoseconds in which the entry keeps its times. */
long fs_time_step(const struct fs *fs, const struct stat *st);
/* Do the two describe one version of one file? */
bool fs_same_version(const struct stat *a, const struct stat *b);
/* ESTALE: the open file is not the version that was seen. */
int fs_is_still(const struct fs_node *file, const struct stat *seen);
/* Return the name under which an entry is made, until it is whole. */
const char *temp_name(const char *name, char temp[TEMP_NAME_SIZE]);
bool is_temp_name(const char *name);
/* Close the file that was made under temp_name(), and rename it. ENOENT: another run has put its
 * own in its place. */
int fs_commit(const struct fs_node *dir, const char *name, struct fs_node *file);
/* store() by way of the other operations. */
int fs_store_in_steps(const struct fs_node *dir, struct fs_file *file);
/* Tell whether a directory is empty, apart from lost+found and the mover's own names. */
int fs_is_empty(const struct fs_node *dir, bool *ret_empty);

/* One of a list of extended attributes. In the list, each name and value follows its length. */
struct xattr {
	char name[XATTR_NAME_MAX + 1];
	const void *value;
	size_t size;
};
/* Decode the next attribute of a list. ENODATA: the list has ended. */
int xattr_next(struct codec_rd *rd, struct xattr *ret);

/* Close a node. It accepts one that is not open. */
int fs_close(struct fs_node *node);
/* The type of a variable whose node is closed at the end of its scope. */
#define scoped_node                                                                                \
	CLEANUP(fs_close)                                                                          \
	struct fs_node
/* ops->read() that also adds to the file's sum. */
int fs_read(const struct fs_node *file, struct fs_range range);

/* Open the directory at the first len bytes of a path below top. It follows no link. */
int fs_open_below(const struct fs_node *top, const char *path, size_t len, struct fs_node *ret);
/* The same for the directory of the path's last component. */
#define fs_open_above(top, path, ret) fs_open_below(top, path, path_name(path) - (path), ret)
/* Let the listing of an open directory begin again. */
int fs_rewind(struct fs_node *dir);
/* Get the first page of a directory, to be freed, and return its length; 0 after an error. */
uint32_t fs_first_page(const struct fs_node *dir, struct fs_entry **ret);
/* Read the link at a path. EINVAL: the entry is no link. */
int fs_path_link(const struct fs *fs, const char *path, char target[PATH_MAX]);
int fs_stat_below(const struct fs_node *top, const char *path, struct stat *ret);
/* Take the relative symbolic links, "." and ".." out of an absolute path. A link at its end stays,
 * unless the path ends with a slash. */
int fs_path_resolve(const struct fs *fs, const char *path, char ret[PATH_MAX]);
/* Does a flag of chattr forbid changes of a node, or of a name in it? Outside the containers of
 * this system, the answer is always false. */
bool fs_is_protected(const struct fs_node *node, const char *name);
/* Give the owner these permissions (S_IRWXU) on a node, or on a name in it, if any is missing. */
void fs_permit(const struct fs_node *node, const char *name, mode_t permissions);
/* Open a directory, and give its owner all permissions on it. */
int fs_open_permitted(const struct fs_node *parent, const char *name, struct fs_node *ret);
/* Remove an entry with all that is below it, unless count_only. *nr counts all but directories.
 * EBUSY: it has met a mount, and has left that alone. */
int fs_remove(const struct fs_node *dir, const char *name, bool count_only, uint64_t *nr);

/* Return where the last component of a relative path begins. */
static inline const char *
path_name(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL ? slash + 1 : path;
}

/* Is the path that of top, or below it? */
static inline bool
path_is_within(const char *path, const char *top)
{
	const size_t len = strlen(top);

	return strncmp(path, top, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

/* Is it a name that an entry can have? */
static inline bool
name_is_safe(const char *name)
{
	return name[0] != '\0' && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
	       strchr(name, '/') == NULL && strlen(name) <= NAME_MAX;
}

/* An inode number has only half of an object id. The device number gets the other half, so that
 * fs_same_inode() compares whole ids. */
static inline void
fs_identify(const struct fs *fs, daos_obj_id_t oid, struct stat *st)
{
	st->st_ino = oid_ino(oid);
	st->st_dev = fs->dev ^ (oid.lo >> 32 << 32 | oid.hi >> 32);
}

/* The reverse of fs_identify(). */
static inline daos_obj_id_t
fs_object_id(const struct fs *fs, const struct stat *st)
{
	const uint64_t upper = st->st_dev ^ fs->dev;

	return (daos_obj_id_t){.lo = upper >> 32 << 32 | st->st_ino >> 32,
			       .hi = upper << 32 | (uint32_t)st->st_ino};
}

static inline bool
fs_same_inode(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static inline int
dfs_flags_of(int what)
{
	return (what & FS_OWNER ? DFS_SET_ATTR_UID | DFS_SET_ATTR_GID : 0) |
	       (what & FS_MODE ? DFS_SET_ATTR_MODE : 0) |
	       (what & FS_TIMES ? DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME : 0) |
	       (what & FS_SIZE ? DFS_SET_ATTR_SIZE : 0);
}

static inline uint64_t
time_ns(struct timespec t)
{
	return (uint64_t)t.tv_sec * SECOND_NS + (uint64_t)t.tv_nsec;
}

/* A directory of a walk, and that of the same path in a second tree, if the walk has one. */
struct fs_level {
	const struct fs_visitor *visitor;
	struct fs_node dir, twin;
	char *path; /* below the top, with a slash at its end; "" for the top */
	uint32_t depth;
	json_t *names; /* for the visitor; the walk releases it */
};

/* An error ends the walk of the directory. */
struct fs_visitor {
	/* Called for each entry, in several lanes at once. Its mode is 0 unless the listing has
	 * told the type. */
	int (*look)(const struct fs_level *l, struct fs_entry *e);
	/* For one entry at a time, if look() has returned FS_LATER. It may call fs_walk_into(). */
	int (*later)(const struct fs_level *l, const struct fs_entry *e);
	/* Before and after the entries of a directory; may be NULL. */
	int (*enter)(struct fs_level *l);
	void (*leave)(const struct fs_level *l);
	void *arg;
};
/* Walk a tree of any kind, in this thread. twin may be NULL. */
int fs_walk(const struct fs_node *dir, const struct fs_node *twin,
	    const struct fs_visitor *visitor);
int fs_walk_into(const struct fs_level *up, const struct fs_entry *e);

#endif
