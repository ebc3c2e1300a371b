/*
 * The state of one run of `daos filesystem copy` or `restore`, which copy.c, copy_source.c and
 * copy_place.c share. The top is the directory that receives the copy.
 */
#ifndef MOVER_COPY_RUN_H
#define MOVER_COPY_RUN_H

#include "mover/backup/state.h"
#include "mover/side.h"

struct run {
	struct mover *mover;
	struct ui *ui; /* the mover's */
	struct side src, dst;
	struct copy copy;
	struct copy_top top;
	struct fs_entry source;
	char name[NAME_MAX + 1]; /* the source's last name as typed; "" if its contents are meant */
	char marker[TEMP_NAME_SIZE]; /* the name of the marker file in the top; "" if it has none */
	bool top_is_copy;            /* the top is the source's copy, and so gets its attributes */
	char src_text[PATH_MAX];
	const char *snap; /* of the source; NULL: none */
	char url[PATH_MAX];
	bool restores;
	bool incomplete; /* the source is a backup whose last run did not complete */
	/* There are backups below the source's top; an incomplete one. */
	bool holds_backups, holds_incomplete;
	bool unverified;      /* the source is a backup whose manifest this user cannot use */
	struct record record; /* of top.dir.src in that backup's manifest; type 0: none */
	/* With --snap for a source that keeps versions, such as a bucket: the state of that backup,
	 * and the length of its top's path. */
	struct backup_state earlier;
	size_t earlier_len;
	uint64_t version; /* a hash of the name of the backup that is the source, or 0 */
	uint32_t part_idx, parts_left_nr;
};

/* --- copy_source.c --- */

/* Open the source's side at a snapshot, and then what its path names. These report their errors. */
int run_snapshot_open(struct run *r, const char *name);
int run_source_open(struct run *r);

/* --- copy_place.c. These report their errors. --- */

/* Open or create the directory that receives the copy. */
int run_place(struct run *r);
/* Remove its marker, and give it its attributes. */
void run_top_finish(struct run *r);
int run_dst_fail(struct run *r, int err);

#endif
