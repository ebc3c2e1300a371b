/*
 * What the command, the walk and the copying of one entry share. Copies, restores, backups and
 * moves all use it (README.md). The terms are:
 *
 * - The top is the directory that is copied, or its copy.
 * - A part is one of several processes that divide the files among themselves.
 * - A lane is a coroutine. Each thread copies with several of them.
 * - A record describes one entry in a backup's manifest.
 * - A finding is a line in the result of a dry run or a check.
 */
#ifndef MOVER_COPY_H
#define MOVER_COPY_H

#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/hash.h"
#include "base/htable.h"
#include "mover/exclude.h"
#include "mover/fs.h"
#include "mover/manifest/manifest.h"
#include "mover/mover.h"

enum { LARGE_FILE_BYTES = 8 << 20, FOLDED_SIZE = 4 * NAME_MAX };

/* The mode of a directory that a copy has made, until it gets that of its source. The sticky bit
 * tells a later run or another part that nobody has chosen this mode. */
#define UNFINISHED_MODE (S_ISVTX | S_IRWXU)

struct copy_dir;
struct mounts;
struct side;

/* The kind of a run. The functions copy_restores() to copy_keeps_layout() below tell what follows
 * from it. */
enum copy_mode {
	COPY_PLAIN,
	COPY_FROM_BACKUP,   /* with or without its manifest */
	COPY_FROM_SNAPSHOT, /* a restore under another name */
	COPY_IN_PLACE,      /* a restore into the place that the source had */
	COPY_BACKUP,        /* the source is a snapshot, and what is copied gets a record */
	COPY_CORRECTION,    /* a backup in which an earlier release may have mixed up files */
	COPY_MOVE,          /* every owner, attribute and name arrives, or that is an error */
	COPY_MOVE_AGAIN,    /* the same, but it trusts nothing that the destination has */
};

/* Whether a run writes, or only reports. If it does not write, a node of the destination that is
 * not open stands for one that does not exist. */
enum copy_action { COPY_WRITES, COPY_PREVIEWS, COPY_CHECKS };

/* What a walk completes. A directory gets its attributes when all parts have written to it. */
enum copy_pass { PASS_ALL, PASS_FILES, PASS_DIRS };

struct copy {
	const struct mover *mover;
	const char *src_text; /* the source directory, for messages */
	enum copy_mode mode;
	enum copy_action action;
	enum copy_pass pass;
	bool verify, ignore_unsupported; /* the options */
	bool all_recorded;               /* the source is a complete backup */
	bool skips_state;                /* BACKUP_DIR in the top is left out */
	bool makes_room; /* remove a file's older version first if both do not fit */
	/* It checks a backup of an earlier release, which gave the group permissions of the source
	 * to whatever group the copy had. */
	bool checks_older;
	uint64_t base_ns; /* for a backup's dry run: a file with a later ctime is compared */
	mode_t top_mode;  /* what the top of a backup may give its group and others */
	mode_t umask;
	struct timespec began;
	const bool *parts; /* for each of part_nr, whether its files are copied; NULL: all */
	uint32_t part_nr;
	struct fs_layout usual; /* for a move: the default layout of the source's container */
	struct excludes excludes;
	struct manifest *manifest;        /* may be NULL */
	const struct fs *src_fs, *dst_fs; /* the first may be NULL */
	void (*tick)(struct copy *c);     /* called now and then in the first thread; may be NULL */
	/* Called between walks, for a directory below the top that has a BACKUP_DIR. It sets the
	 * manifest and the flags for copying that directory. If it is NULL, such a directory is
	 * copied like any other. */
	void (*backup_take)(struct copy *c, struct copy_dir *dir);
	uint32_t thread_nr;
	uint32_t lane_nr; /* of each thread */

	/* The entries that are done, including unchanged ones. */
	_Atomic uint64_t dir_nr, file_nr, link_nr, special_nr;
	_Atomic uint64_t unchanged_nr, unsupported_nr, failed_nr;
	bool has_io_errors, has_archived; /* under report_lock */
	_Atomic uint64_t seen_nr;         /* entries other than directories, also of other parts */
	_Atomic uint64_t done_nr;         /* entries, whatever became of them */
	_Atomic uint64_t moved_bytes;     /* written */
	_Atomic uint64_t done_bytes;      /* also in holes and unchanged files */
	_Atomic bool told_of_owners;      /* the user knows that the backup lacks owners */
	_Atomic int stopped;              /* the error after which no entry is begun; 0: none */

	pthread_mutex_t report_lock; /* guards the rest */
	struct progress progress;
	json_t *failures; /* the first ones */
	json_t *notices;  /* likewise */
	json_t *findings; /* NULL: each is told at once */
	uint64_t finding_nr;
	struct htable kept;    /* the files with hard links whose copies are kept (inodes.c) */
	json_t *classes;       /* the set of object classes that the destination has refused */
	struct batch records;  /* not yet in the manifest */
	struct notes left_out; /* likewise */
};

/* A directory of the source, and its counterpart. */
struct copy_dir {
	struct fs_node src, dst;
	char *path;                /* below the top, with a slash at its end; "" for the top */
	bool is_new;               /* this run has created dst, so it holds nothing yet */
	uint64_t id;               /* in the manifest; 0: none */
	struct fs_layout layout;   /* of the source */
	struct record_owner owner; /* in the manifest */
	int unknown;               /* of the source: struct fs_facts */
	mode_t had_mode; /* the mode that dst had; 0: a copy has made it, and it is unfinished */
};

/* For a message about a path below the top, or about the whole run. */
#define TOP_DIR (&(const struct copy_dir){.path = ""})

/* The checksum of a file, which all its names share. */
struct file_sum {
	bool known;
	uint64_t value;
};

/* The copying of one entry other than a directory. */
struct copy_item {
	struct copy *copy;
	const struct copy_dir *dir;
	const struct fs_entry *entry;
	const char *dst_name;
	uint8_t *buf; /* lane_nr times FS_BUFFER_BYTES */
	uint32_t lane_nr;
	/* Another name of the same file that the destination already has; NULL: none. */
	const char *same_path;
	const struct fs_node *same_top;
	bool may_be_other;   /* same_path may be another file; only the data can tell */
	struct stat *stored; /* gets the version that was copied; may be NULL */
	bool differs;        /* the destination's file differs, even if size and time match */
	/* The destination ignores case, and another source path has the same name there. */
	bool collides;
	const struct fs_patch *patch; /* may be NULL */
	const struct record *record;  /* in the copy's manifest; NULL: none */
	struct file_sum *sum;
	/* The source if it is open already, or NULL. The item takes it over. */
	struct fs_node *opened;
	bool unrecorded; /* a backup will compare it afterwards */
};

static inline bool
copy_restores(const struct copy *c)
{
	return c->mode >= COPY_FROM_BACKUP && c->mode <= COPY_IN_PLACE;
}

static inline bool
copy_backs_up(const struct copy *c)
{
	return c->mode == COPY_BACKUP || c->mode == COPY_CORRECTION;
}

static inline bool
copy_moves(const struct copy *c)
{
	return c->mode >= COPY_MOVE;
}

/* Does the copy replace the source, as after a restore in place or a move? */
static inline bool
copy_is_in_place(const struct copy *c)
{
	return c->mode == COPY_IN_PLACE || copy_moves(c);
}

static inline bool
copy_is_dry(const struct copy *c)
{
	return c->action != COPY_WRITES;
}

/* Is the source verified with a manifest? */
static inline bool
copy_has_records(const struct copy *c)
{
	return copy_restores(c) && c->manifest != NULL;
}

static inline bool
copy_keeps_layout(const struct copy *c)
{
	return c->mode != COPY_PLAIN && !(copy_moves(c) && copy_is_dry(c));
}

/* Is the file with this number one that this process copies? */
static inline bool
copy_has_part(const struct copy *c, ino_t ino)
{
	return c->parts == NULL || c->parts[hash_u64(ino) % c->part_nr];
}

/* Is the entry one that this process copies? Some file systems give a file another inode number on
 * each node, so a plain copy uses that number only for hard links, and otherwise the path. */
static inline bool
entry_has_part(const struct copy *c, const char *dir_path, const struct fs_entry *e)
{
	return copy_has_part(c, copy_backs_up(c) || e->st.st_nlink > 1
				    ? e->st.st_ino
				    : hash_bytes(e->name, strlen(e->name),
						 hash_bytes(dir_path, strlen(dir_path), 0)));
}

/* Can the destination's file differ although its size and time match? */
static inline bool
item_is_doubted(const struct copy_item *item)
{
	return copy_restores(item->copy) || item->copy->mode == COPY_MOVE_AGAIN ||
	       (copy_backs_up(item->copy) && item->record == NULL);
}

/* Is the file large enough to get all lanes of a thread? store() takes a smaller file from one
 * buffer. */
static inline bool
file_is_large(const struct fs *dst, const struct stat *st)
{
	return !fs_can(dst).renames ? st->st_size > FS_BUFFER_BYTES
				    : st->st_size >= LARGE_FILE_BYTES;
}

/* --- report.c --- */

#define QUOTA_ADVICE "; `daos health check` and `daos container list-quotas` show the quota"

/* Name an entry that was not copied, or not wholly; step says what failed. name may be "". */
void copy_fail(struct copy *c, const struct copy_dir *dir, const char *name, const char *step,
	       int err);
/* Report an entry that the destination cannot hold. It is an error unless the user allows it. */
void copy_unsupported(struct copy *c, const struct copy_dir *dir, const char *name,
		      const char *step, int err);
/* Give a notice about an entry. It does not count as an error. */
void copy_notice(struct copy *c, const struct copy_dir *dir, const char *name, const char *text);
void copy_left_out(struct copy *c, const struct copy_dir *dir, const char *name,
		   enum note_kind why);
/* Return the mount point that a note stands for, or NULL. */
const char *note_mount_point(const struct note *n);
/* Add all that a backup has left out to the result. */
void left_out_report(struct mover *mover, const struct notes *notes);
/* Add a line to the result of a dry run or a check. */
void copy_finding(struct copy *c, const char *what, const char *dir_path, const char *name);
void copy_record(struct copy *c, const struct record *r);
/* Show the progress. total_nr is 0 while the totals are unknown. */
void copy_progress(struct copy *c, uint64_t total_nr, uint64_t total_bytes);

/* --- item.c --- */

/* Do the two have the same type, size and time, as far as the file system of dst keeps that? */
bool looks_copied(const struct fs *fs, const struct stat *src, const struct stat *dst);
/* Copy the item, count it, and report its errors. Returns false if the destination does not have
 * it. */
bool item_copy(const struct copy_item *item);
struct file_pair;
/* Compare the source with its record, and read it unless its sum is known. EUCLEAN: they differ. */
int item_verify(struct file_pair *pair);
struct attr_pair item_attrs(struct file_pair *pair);
/* Tell whether the source is an object whose ETag the existing copy does not have. */
bool item_has_other_etag(struct file_pair *pair);

/* --- charges.c --- */

/* Tell whether the file system may be a container that charges the owners of a copy's files. */
bool fs_may_be_shared(const struct fs *fs);
/* Let root's copy exceed the quotas of a shared container's users, and root's restore also that
 * of the container's owner. */
void charges_permit(const struct copy *c, bool restores);
/* Name the users whom root's copy has left above their quotas. */
void charges_report(struct copy *c, bool restores);

/* --- inodes.c --- */

/* Is the destination's file `there` a hard link of another source's copy? If not, it counts as
 * src's copy from now on. */
bool inode_is_shared(struct copy *c, const struct stat *src, const struct stat *there);
void inodes_fini(struct copy *c);

/* --- copy_source.c --- */

#define INNER_BACKUP   "it is a backup inside another, and is not verified with its own manifest"
#define MOUNT_LEFT_OUT "it is a mount point, so neither the mount nor what it covers is copied"

/* Find the record of the path that ends at `end`. */
bool record_at(struct manifest *m, const char *path, const char *end, struct record *ret);

/* --- links.c --- */

#define LINK_IN_DESTINATION                                                                        \
	"in the destination this name links to another container; copy the contents separately, "  \
	"with the link as --dst"

/* Tell the user if a node of the source links to a container. */
int link_notice(struct copy *c, const struct copy_dir *dir, const char *name,
		const struct fs_node *node);
/* Tell whether this extended attribute would turn a directory that has entries into a link to a
 * container, which would hide them. */
bool link_would_hide(const struct fs_node *node, const char *xattr);
/* Refuse with EREMOTE to copy entries into a directory of the destination that is a link. */
int link_guard(const struct copy *c, const struct copy_dir *dir);

/* --- dir.c --- */

enum omission { OMIT_NOT, OMIT_EXCLUDED, OMIT_RESERVED };
/* Is the entry left out? The directories above it are not tested. */
enum omission copy_omits(const struct copy *c, const char *dir_path, const char *name, bool is_dir);
/* The same for a path. All below an omitted directory counts as excluded. */
enum omission copy_omits_path(const struct copy *c, const char *path, bool is_dir);
/* Forget the mounts inside the source that are omitted anyway. With leaves_out, omit the others
 * too. */
int copy_mounts_take(struct copy *c, struct side *src, bool leaves_out);
/* Print this notice for each mount. */
void copy_mounts_name(struct copy *c, const struct mounts *m, const char *text);
uint64_t dir_id_of(daos_obj_id_t oid);
/* Fill in what follows from dir->src and from its record, which may be NULL. */
int dir_describe(struct copy *c, struct copy_dir *dir, const struct record *recorded);
void dir_record(struct copy *c, const struct copy_dir *dir, const struct stat *st);
/* For a destination that ignores case: return a JSON object that maps the lower-case form of each
 * name in a source directory to the first name with that form. If several have it, the object also
 * has the key "/" plus that form, with the value true. */
int dir_names_fold(struct copy *c, const struct fs_node *src, const char *path, json_t **ret);
/* Return a slash, followed by the name in lower case. */
const char *name_fold(const char *name, char ret[FOLDED_SIZE]);
/* Set dir->had_mode from the open dir->dst. */
void dir_mode_note(struct copy_dir *dir);
/* Remove the temporary files that earlier runs have left in dir->dst. */
void dir_sweep(struct copy *c, const struct copy_dir *dir);
/* Before dir->dst gets files, remove the permissions that its source does not give. */
void dir_narrow(struct copy *c, const struct copy_dir *dir);
/* Create dir->dst, or open the directory that has the name. */
int dir_make(struct copy *c, const struct fs_node *parent, const char *name, struct copy_dir *dir);
int dir_attrs_copy(struct copy *c, const struct copy_dir *dir, const struct stat *st);

/* --- layout.c --- */

/* Find out whether the node has this extended attribute. The answer is false outside a
 * container. */
int container_has_xattr(const struct fs_node *node, const char *name, bool *ret_has);
/* Get the layout of an open source, if the run keeps that. */
int layout_read(const struct copy *c, const struct fs_node *node, const struct stat *st,
		struct fs_layout *ret);
/* Return the fields of a layout that the destination should get, for the calls below. If name is
 * "", the layout is that of dir itself. */
struct fs_layout layout_fit(struct copy *c, const struct copy_dir *dir, const char *name,
			    struct fs_layout l);
bool layout_differs(const struct fs_node *file, struct fs_layout l);
int layout_set_defaults(const struct fs_node *dir, struct fs_layout l);
int layout_set_ctime(const struct fs_node *dir, const char *name, struct fs_layout l);

/* --- data.c --- */

/* Two open regular files. */
struct file_pair {
	const struct copy_item *item;
	struct fs_node src, dst;
	struct stat seen;      /* the version of the source that is being copied */
	struct fs_facts facts; /* those of the source */
	/* The entry that has the name in the destination. NULL: there is none, or that is not
	 * known. */
	const struct fs_entry *there;
	uint64_t passed_bytes;               /* this file's share of the copy's done_bytes */
	const char *step;                    /* the step that has failed */
	struct fs_layout src_layout, layout; /* once src is open */
	struct fs_sum read;
	char version[FS_VERSION_SIZE]; /* the version id that the back end gave the copy, or "" */
	bool was_wrong;                /* the data of an earlier copy differs */
};
/* Return the offset up to which an earlier run has written dst from this source; 0: it has not. */
uint64_t data_resume_off(const struct file_pair *pair);
/* Make dst equal to src, beginning at off. Beyond off, dst must hold only holes or data of src. */
int data_copy(struct file_pair *pair, uint64_t off);
/* Make dst, which holds the item's older version, equal to src. */
int data_patch(struct file_pair *pair);
/* Compare the data of the two files. EBADMSG: they differ. */
int data_compare(struct file_pair *pair);
/* Begin and end a checksum over the reads of src. Set `whole` if they have covered each byte
 * outside holes once, so that the sum is valid. */
void data_sum_begin(struct file_pair *pair);
void data_sum_end(struct file_pair *pair, bool whole);
/* Compute the checksum of a file of this size, or of the ranges of `only`, which are whole blocks.
 * It uses the item's buffers. */
int data_sum(const struct copy_item *item, const struct fs_node *file, uint64_t size,
	     const struct fs_patch *only, uint64_t *ret);

/* --- attrs.c --- */

/* The source and the copy of the entry dir/name, or with name "" of the directory itself. */
struct attr_pair {
	struct copy *copy;
	const struct copy_dir *dir;
	const char *name;
	const struct stat *st;
	const struct fs_node *src, *dst; /* need not be open for a symbolic link */
	const char *special;         /* the name of a link or special file in dir->dst; else NULL */
	const struct record *record; /* of a file; may be NULL */
	int unknown;                 /* as in struct fs_facts */
	/* A file whose extended attributes the copy inherits; may be NULL. */
	const struct fs_node *replaced;
};
/* Return the owner and mode that the copy can and may get. */
struct stat attrs_wanted(const struct attr_pair *p);
/* Return the mode with which the copy is created. */
mode_t attrs_first_mode(const struct attr_pair *p, const struct fs_node *parent, mode_t own);
/* Fill in the attributes of f, and tell the user of those that the copy must not get. Free
 * f->xattrs in every case. */
int attrs_take(const struct attr_pair *p, struct fs_file *f);
/* Give dst all that the source knows of its owner, extended attributes, mode and times. */
int attrs_copy(const struct attr_pair *p);
/* Has `now` the wanted owner and mode, or those of the source? */
bool attrs_match(const struct attr_pair *p, const struct stat *now);
/* Compare the extended attributes whose names begin with a prefix, given the mode of dst. A node
 * that is not open has none. EBADMSG: they differ. */
int xattrs_compare(const struct attr_pair *p, mode_t mode, const char *prefix);
/* Compare all that attrs_copy() sets. EBADMSG: it differs. */
int attrs_compare(const struct attr_pair *p);

/* --- owners.c --- */

#define SET_ID_ADVICE                                                                              \
	", because others could have added them to the source; --keep-set-id trusts it"

/* Return what a backup records of an entry's owner, group and mode. */
struct record_owner owner_to_record(const struct attr_pair *p);
/* Tell whether an owner is recorded, and st has another owner, group or mode. */
bool owner_differs(struct record_owner recorded, const struct stat *st);
/* Replace the attributes that an entry has in a backup with the recorded ones. */
void owner_restore(const struct copy *c, struct record_owner recorded, struct stat *st);
/* Tell whether the copy must lack set-id bits and capabilities, and must not be a device. */
bool privileges_are_withheld(const struct attr_pair *p);

/* --- compare.c --- */

/* For a run that does not write: report the differences, in place of dir_make(), attrs_copy() and
 * the copy of an item. */
int dir_compare(struct copy *c, const struct fs_node *parent, const char *name,
		struct copy_dir *dir);
int attrs_check(const struct attr_pair *pair);
int item_compare(struct file_pair *pair, const char *target);

/* --- copy.c --- */

/* Take the options that all copying commands have into c, which must be zeroed. */
int copy_init(const struct mover *mover, struct copy *c);
/* Take the default of --threads from the back ends. */
void copy_threads_fit(struct copy *c);
void copy_fini(struct copy *c);
/* Add the counts, errors and notices to a response. */
void copy_counts_add(const struct copy *c, json_t *response);

/* --- tree.c --- */

/* What to copy. The nodes in dir stay the caller's. */
struct copy_top {
	struct copy_dir dir;
	const struct fs_entry *only; /* NULL: all entries of dir */
	const char *only_dst_name;
};
/* Call work() in up to nr threads, each with lane_nr buffers, and watch() now and then until they
 * have ended. An error means that none could start. */
int copy_threads_run(struct copy *c, uint32_t nr, void (*work)(void *arg, uint8_t *buf),
		     void (*watch)(void *arg), void *arg);
/* Returns when all is copied or reported. An error means that it could not begin. */
int tree_copy(struct copy *c, struct copy_top *top);

/* --- parts.c --- */

/* Does dst have any of the first names that src lists? That shows an earlier copy. A part that is
 * repeated after the copy is complete finds no marker, and would otherwise make a second copy
 * inside the first. */
bool parts_have_copied(const struct fs_node *src, const struct fs_node *dst);
/* tree_copy() of the files of part idx. *ret_left_nr gets the number of parts that have not ended.
 * The top does not get its attributes, even when none is left. ESTALE: the other parts have copied
 * another version of the source. */
int share_copy(struct copy *c, struct copy_top *top, uint32_t idx, uint64_t version,
	       uint32_t *ret_left_nr);

#endif
