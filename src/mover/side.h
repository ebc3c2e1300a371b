/*
 * A side is the source or the destination of a copy or a clone: a path of this machine, a container
 * here or in another system, or a bucket. This header also has the functions for a container's
 * settings.
 */
#ifndef MOVER_SIDE_H
#define MOVER_SIDE_H

#include "toolkit/target/mounts.h"
#include "mover/backup/claim.h"
#include "mover/fs.h"
#include "mover/mover.h"
#include "client/dfs/core/snapshots.h"

/* What an I/O error in a container means. */
#define DAMAGE_ADVICE                                                                              \
	"a rank is down (see `daos health check`) or data is lost (see `daos filesystem check`)"

/* Initialize it with zeros, and call side_close() in every case. */
struct side {
	struct mover *mover;      /* set by side_parse() */
	const char *text;         /* as typed */
	char local[PATH_MAX];     /* absolute, and if possible without links; "" for daos://... */
	bool exists;              /* the path `local` exists */
	bool in_mount, read_only; /* local is in a FUSE mount; in a read-only one */
	daos_epoch_t shown_epoch; /* of the snapshot that dfuse shows at local; 0: none */
	struct mounts mounts;     /* the mounts below local */
	int mounts_err;           /* why those are not known, or 0 */
	struct target t;          /* t.pool is "" if the path leads to no container */
	uint64_t layout;     /* the container's type if a link names it; POSIX for daos://... */
	char path[PATH_MAX]; /* within the container; of s3://BUCKET/PREFIX it is /PREFIX */
	/* Copies of t.cont, if that is a UUID, and of path. They stay when the side goes through
	 * the kernel. */
	uuid_t named_cont;
	char named_path[PATH_MAX];
	bool is_root; /* path names the whole container */
	/* Valid after side_mount(). A back end with versions tells that even before. */
	struct fs fs;
	bool created;      /* this run has created the container */
	bool must_be_here; /* set before side_parse(), to refuse another system */
	bool is_remote;    /* HOST:daos://...; t has the names and the uuid, but no handles */
	struct remote *remote;
	uint64_t remote_pool, remote_cont; /* the child's handles; 0: none */
};

/* Has side_open() found the container, or side_create() made it? */
static inline bool
side_has_container(const struct side *s)
{
	return s->t.opened || s->remote_cont != 0;
}

/* Does it name a container, which need not exist? Ask after side_open(). */
static inline bool
side_has_pool(const struct side *s)
{
	return s->t.connected || s->remote_pool != 0;
}

/* --- side.c. All report their errors. --- */

/* Return the text without a HOST: before daos://. */
const char *side_url(const char *text);

/* Find out what a text names. `what` is the side's name in errors. With `entry`, a link at the end
 * of the path is not followed. */
int side_parse(struct mover *mover, const char *what, const char *text, bool entry, struct side *s);
/* Open the container of a path whose snapshots are needed, with DAOS_COO_RO or _RW. */
int side_open_container(struct ui *ui, struct side *s, unsigned flags);
/* Refuse a path that shows a snapshot, for a command that would take the present state. */
int side_refuse_snapshot(struct ui *ui, const struct side *s);
/* Fail if the side is a whole container with objects that no directory names, unless the user has
 * accepted that. Call it after the files are copied. */
int side_objects_check(struct ui *ui, const struct side *s);
/* Refuse a path whose mounts are not known, for a command that must leave them out. */
int side_mounts_require(struct ui *ui, const struct side *s);
/* Find the snapshot of that container with this name or epoch. */
int side_snapshot(struct ui *ui, const struct side *s, const char *name, daos_epoch_t *ret_epoch);
/*
 * Refuse a path that leads through a symbolic link where the snapshot has something else, because
 * it then names another file than it did. `now` is the container's present state if the links of a
 * daos:// path will be followed there, and otherwise NULL. `entry` is as for side_parse().
 */
int side_links_check(struct ui *ui, const struct side *s, const struct fs *snapshot,
		     const struct fs *now, bool entry);
/* Choose between the kernel and libdfs, and open the container if it exists. */
int side_open(struct ui *ui, struct side *s, bool write);
/* Go through the kernel after all. The container stays open, for its settings. */
void side_use_kernel(struct side *s);
/* Create the POSIX container that side_open() did not find. settings may be NULL. */
int side_create(struct ui *ui, struct side *s, const json_t *settings);
/* Tell the user if a container that was just created has no redundancy, although its pool has. */
void unprotected_tell(struct mover *mover, daos_handle_t poh, daos_handle_t coh, const char *name,
		      const char *remedy);
/* Add the mounted container's default classes and chunk size to the settings. side_create() leaves
 * out those that do not fit the pool, with a notice. */
void side_defaults_add(const struct side *s, json_t *settings);
/* Mount the open container as a file system that checks no permissions; epoch 0: not a snapshot. */
int side_mount(struct ui *ui, struct side *s, int access, daos_epoch_t epoch);
/* The same with the checks. A container in another system always has them. */
int side_mount_checked(struct ui *ui, struct side *s, int access, daos_epoch_t epoch);
/* Mount it as a further such file system. Release that with fs_unmount(). */
int side_mount_into(struct ui *ui, const struct side *s, int access, daos_epoch_t epoch,
		    struct fs *ret);
/* Unmount a file system. It accepts any kind, and one that is not mounted. */
void fs_unmount(struct fs *fs);
void side_close(struct side *s);
/* Split an absolute path into its parent and its last name, which it returns. The name of the root
 * is "". */
const char *absolute_split(const char *path, char parent[PATH_MAX]);
/* Open the directory above a side's path. Returns an errno value. */
int side_parent_open(const struct side *s, struct fs_node *ret_dir, const char **ret_name);
/* Is the first side the second, or below it, by their paths in one container? */
bool side_is_within(const struct side *s, const struct side *top);
/* Does the kernel show the side in another mount than this directory above it? */
bool side_leaves_mount(const struct side *s, const char *above);
/* Does a name in a directory of the kernel lie in a mount of this container? */
bool side_is_mounted_at(const struct fs *container, const struct fs_node *dir, const char *name);
/* Return the names of both sides, for -j. */
json_t *sides_json(const struct side *src, const struct side *dst);

/* List the snapshots of the open container, oldest first. The caller frees the list. */
int side_snapshots(struct ui *ui, const struct side *s, struct dfs_snapshot **ret,
		   uint32_t *ret_nr);
int side_snapshot_create(struct ui *ui, const struct side *s, char *name, daos_epoch_t *ret_epoch);
int side_snapshot_destroy(struct ui *ui, const struct side *s, daos_epoch_t epoch);
/* Pause before another attempt, because the handles of a process that was just killed may still be
 * open. Returns false once the wait has been long enough. */
bool handles_await(uint32_t *waited_ms);

/* --- side_remote.c --- */

/* Start the child, and open the container. For a writer it need not exist. */
int side_remote_connect(struct ui *ui, struct side *s, bool write);
/* Create and open the container. Returns an errno value, and reports nothing. */
int side_remote_create(struct side *s, const dfs_attr_t *attr);
int side_remote_links_refuse(struct ui *ui, const struct side *s);
/* Refuse the options of a copy, or a backup, that do not work with another system. */
int sides_allow_copy(const struct side *src, const struct side *dst);
int side_allows_backups(const struct side *s);
/* claim_try() and claim_release() by the child, if there is one. They report nothing, but
 * side_refuse_claimed() says what -DER_BUSY means. */
int side_claim(const struct side *s, const struct claim *claim, char name[LOCK_NAME_SIZE]);
void side_claim_release(const struct side *s, char name[LOCK_NAME_SIZE]);
int side_refuse_claimed(const struct side *s);
/* Return a command's result. If it has failed with a broken link, its error then says that. */
int side_result(struct ui *ui, const struct side *s, int rc);

/* --- times.c --- */

/* Give all files and directories of a clone the times of the source. Returns an errno value. */
int times_clone(const struct fs *from, const struct fs *to);

static inline void
props_freep(daos_prop_t **props)
{
	daos_prop_free(*props);
}

#define scoped_props                                                                               \
	CLEANUP(props_freep)                                                                       \
	daos_prop_t

/* --- settings.c: {"properties": {NAME: NUMBER}, "group": NAME, "acl": [ENTRY], "attributes":
 * {NAME: TEXT or [BYTE]}}. These return 0 or -DER_*. --- */

int settings_get(daos_handle_t coh, bool with_attrs, json_t **ret_settings);
/* Return a copy without the group, the ACL and the attributes. */
json_t *settings_numbers_only(const json_t *settings);
/* Convert the settings to properties for a new container. *ret is NULL if there are none. */
int settings_props(const json_t *settings, daos_prop_t **ret);
int settings_set_attrs(const json_t *settings, daos_handle_t coh);
/* Query one property. Free *ret in every case. */
int cont_prop_get(daos_handle_t coh, uint32_t type, daos_prop_t **ret);
int cont_label_set(daos_handle_t coh, const char *label);
/* Is it among the "properties"? */
bool settings_keep_number(uint32_t type);
/* Add the attributes of any pool or container to attrs, or set one of them. */
int settings_attrs_read(typeof(attr_fetch) *fetch, const void *owner, json_t *attrs);
int settings_attr_write(struct attr_owner owner, const char *name, const json_t *value);

#endif
