/* `daos filesystem copy` inside: what the command, the walk and the copying of one entry share. */
#ifndef CLI_MOVER_COPY_H
#define CLI_MOVER_COPY_H

#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/hash.h"
#include "cli/daos/mover/fs.h"
#include "client/cmdline/progress.h"

#define TEMP_PREFIX ".daos-copy."
#define BACKUP_DIR  ".daos-backup" /* in the top of a backup: its state */

enum {
	TEMP_NAME_SIZE = sizeof(TEMP_PREFIX) + 16,
	LARGE_FILE_BYTES = 8 << 20,
	LANE_BYTES = 1 << 20, /* each lane of a thread has a buffer of this size */
};

/* One run of the command. */
struct copy {
	const char *src_text; /* the source directory, for messages */
	bool verify, ignore_unsupported;
	bool compare;     /* the data of what looks copied; implied by verify */
	bool exact;       /* what was there before loses other links and extended attributes */
	bool marks_stale; /* a file that fails and looks copied gets another time */
	bool skips_state; /* BACKUP_DIR in the top is left out */
	bool skips_dirs;  /* directories do not get their attributes */
	uint32_t part_idx, part_nr; /* the files that this run copies; part_nr 0: all */
	uint32_t thread_nr;
	uint32_t lane_nr; /* of each thread */

	_Atomic uint64_t dir_nr, file_nr, link_nr, special_nr; /* done, with those unchanged */
	_Atomic uint64_t unchanged_nr, unsupported_nr, failed_nr;
	_Atomic uint64_t seen_nr;     /* entries other than directories, also of other parts */
	_Atomic uint64_t done_nr;     /* entries, whatever became of them */
	_Atomic uint64_t moved_bytes; /* written */
	_Atomic uint64_t done_bytes;  /* also in holes and unchanged files */
	_Atomic bool stopped;         /* the system does not answer */
	_Atomic bool doubtful;        /* that was not possible */

	pthread_mutex_t report_lock; /* guards the rest */
	struct progress progress;
	json_t *failures; /* the first ones */
};

/* A directory of the source, and its counterpart. */
struct copy_dir {
	struct fs_node src, dst;
	char *path;  /* below the top, with a slash at its end; "" for the top */
	bool is_new; /* this run has created dst, so it holds nothing yet */
};

/* An older version of a file that the destination has, and where the two differ. */
struct copy_patch {
	const struct fs_node *dir; /* only in a bucket can it be another than the copy's */
	const char *name;
	uint64_t size;
	const daos_range_t *ranges; /* ascending */
	uint64_t range_nr;
};

/* An entry other than a directory, on its way. */
struct copy_item {
	struct copy *copy;
	const struct copy_dir *dir;
	const struct fs_entry *entry;
	const char *dst_name;
	uint8_t *buf; /* lane_nr times LANE_BYTES */
	uint32_t lane_nr;
	/* Another name of the same file that the destination already has; NULL: none. */
	const char *same_path;
	const struct fs_node *same_top;
	bool differs;                   /* from what has the name, however that looks */
	const struct copy_patch *patch; /* may be NULL */
};

static inline bool
copy_has_part(const struct copy *c, const struct stat *st)
{
	return c->part_nr == 0 || hash_u64(st->st_ino) % c->part_nr == c->part_idx;
}

/* From this size on, a file gets all lanes of a thread. A bucket takes a file from one buffer. */
static inline bool
file_is_large(const struct fs *dst, const struct stat *st)
{
	return dst->s3 != NULL ? st->st_size > LANE_BYTES : st->st_size >= LARGE_FILE_BYTES;
}

/* --- report.c --- */

/* Name an entry that was not copied, or not wholly; step says what failed. name may be "". */
void copy_fail(struct copy *c, const struct copy_dir *dir, const char *name, const char *step,
	       int err);
/* The same for something that the destination cannot hold, unless the user allows that. */
void copy_unsupported(struct copy *c, const struct copy_dir *dir, const char *name,
		      const char *step, int err);
/* Text with \xNN for its control characters, to be freed; NULL without memory. */
char *text_shown(const char *text);
/* total_nr 0: the totals are not known yet. */
void copy_progress(struct copy *c, uint64_t total_nr, uint64_t total_bytes);

/* --- item.c --- */

/* The name under which an entry is made, until it is whole. */
const char *temp_name(const char *name, char temp[TEMP_NAME_SIZE]);
bool is_temp_name(const char *name);
/* Do the two have the same type, size and time? */
bool looks_copied(const struct stat *src, const struct stat *dst);
/* Counts it and reports its errors. False: the destination does not have it. */
bool item_copy(const struct copy_item *item);

/* --- data.c --- */

/* Two open regular files. */
struct file_pair {
	const struct copy_item *item;
	struct fs_node src, dst;
	uint64_t passed_bytes; /* of this file, in the copy's done_bytes */
	const char *step;      /* that failed */
};
/* The offset up to which an earlier run has written dst from this source; 0: it has not. */
uint64_t data_resume_off(const struct file_pair *pair);
/* Make dst equal to src. Beyond off it holds only holes, or data of src. */
int data_copy(struct file_pair *pair, uint64_t off);
/* Make dst, which holds the item's older version, equal to src. */
int data_patch(struct file_pair *pair);
/* EBADMSG: they differ. */
int data_compare(struct file_pair *pair);

/* --- attrs.c --- */

/* Nodes of dir/name, or with special set the directory and the name of a link or special file. */
struct attr_pair {
	struct copy *copy;
	const struct copy_dir *dir;
	const char *name;
	const struct stat *st;
	const struct fs_node *src, *dst;
	const char *special;
};
/* Give dst the owner, extended attributes, mode and times of the source. */
int attrs_copy(const struct attr_pair *pair);
/* Does a copy get the extended attribute? */
bool xattr_travels(const char *name);
/* Would attrs_copy() change the mode or owner of something that is now as `now` says? */
bool attrs_differ(const struct stat *src, const struct stat *now);

/* --- copy.c --- */

struct cli;

/* Zero-initialised: take the options that all copying commands have. */
int copy_init(struct cli *cli, struct copy *c);
/* Print the counts, and add them to the response. */
void copy_counts_print(struct cli *cli, const struct copy *c, json_t *response);

/* --- tree.c --- */

/* Create dir->dst, or open the directory that has the name. */
int dir_make(const struct fs_node *parent, const char *name, struct copy_dir *dir);

/* What to copy. The nodes in dir stay the caller's. */
struct copy_top {
	struct copy_dir dir;
	const char *src_path;        /* of the source, in its file system */
	const struct fs_entry *only; /* NULL: all entries of dir */
	const char *only_dst_name;
};
/* Returns when all is copied or reported. An error means that it could not begin. */
int tree_copy(struct copy *c, struct copy_top *top);

#endif
