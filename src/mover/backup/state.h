/*
 * What a backup records in its destination, in BACKUP_DIR/state.json. ../README.md explains runs,
 * parts and the manifest.
 */
#ifndef MOVER_BACKUP_STATE_H
#define MOVER_BACKUP_STATE_H

#include <uuid/uuid.h>

#include "mover/copy.h"

#define STATE_FILE      "state.json"
#define SNAPSHOT_PREFIX "backup."
#define PARTIAL         ".partial" /* ends the name of the snapshot of an incomplete backup */

enum { STATE_VERSION = 4, BACKUP_ID_SIZE = 13 };

/* The steps of a run. Each can be repeated until the next one is recorded. */
enum backup_step {
	STEP_DETACH, /* what was renamed goes to BACKUP_DIR/moved */
	STEP_ATTACH, /* it gets its new name, and new directories are made */
	STEP_SEND, /* the parts copy files; the last one removes names and completes directories */
};

/* How the destination can differ from a snapshot that it stands for. */
enum backup_doubt {
	DOUBT_NONE,
	/* Entries may be missing or left over, and those without a record may differ. */
	DOUBT_NAMES,
	DOUBT_CONTENTS, /* the same, and the run began without a manifest */
};

struct backup_state {
	char id[BACKUP_ID_SIZE]; /* random, hexadecimal; part of the names of its snapshots */
	uuid_t container;        /* the source container */
	/* A hash of the source's path in it. */
	uint64_t path_hash;
	char source[256]; /* the source as text, for messages */

	uint32_t keep_nr; /* the last --keep, which a run without that option uses too */

	daos_epoch_t base; /* the snapshot of the last run that has ended; 0: none */
	enum backup_doubt doubt;
	uint64_t file_nr;  /* the entries of base that are not directories */
	uint64_t manifest; /* the id of base's manifest; 0 in a state of version 1 */

	daos_epoch_t target;              /* the snapshot of the run that is under way; 0: none */
	char name[DAOS_SNAPSHOT_MAX_LEN]; /* the name of target, or else of base */
	enum backup_step step;
	enum backup_doubt target_doubt; /* from the failures of the parts that have ended */
	char parts[COPY_PARTS_MAX + 1]; /* for each part, '1' if it has ended, else '0' */
	uint64_t draft;                 /* the id of the unfinished run's manifest */
	int64_t saved_s;                /* wall-clock time */
	/* The run has made no progress for hours, and the parts of the next backup have found it
	 * so. */
	bool overdue;
	/* The records of the draft or the manifest have the owners. Release 7 drops this flag. */
	bool has_owners;
	bool is_guarded; /* a run has once closed the backup's top directory to others */
	bool withholds; /* a run without --keep-set-id may have left out devices and capabilities */
	/* The last loss of data in the source that a run has checked the backup against. */
	uint32_t loss_ver;
	bool lacks_versions; /* the bucket keeps no versions, and the user has been told */

	/* The version of a state from an earlier release, until a run of this one begins, and
	 * otherwise 0. A release refuses later versions, so its parts never share a run with
	 * ours. */
	int version;
	/* Releases up to 6.0.0 could take two files for one, and no run has yet compared all that
	 * they wrote. */
	bool is_suspect;
};

#define SUSPECT_TEXT                                                                               \
	"a release before 6.0.1 wrote this backup, and may have given a file the contents of "     \
	"another"

static inline bool
state_is_complete(const struct backup_state *s)
{
	return s->base != 0 && s->target == 0 && s->doubt == DOUBT_NONE;
}

/* Is this the name of a snapshot that the backup with this id has taken? With id "" it asks about
 * any backup. */
static inline bool
snapshot_is_of(const char *name, const char *id)
{
	const size_t len = strlen(SNAPSHOT_PREFIX);

	return strncmp(name, SNAPSHOT_PREFIX, len) == 0 &&
	       strncmp(name + len, id, strlen(id)) == 0 &&
	       (id[0] == '\0' || name[len + strlen(id)] == '.');
}

/* Return the manifest of what the destination has. */
static inline uint64_t
manifest_of(const struct backup_state *s)
{
	return s->target != 0 ? s->draft : s->manifest;
}

bool state_parse(struct fs_range text, struct backup_state *ret);
/* Read the state of the backup in top. ENOENT: it has none. EBADMSG: the state is damaged, or from
 * a later release. */
int state_load(const struct fs_node *top, struct backup_state *ret);
/*
 * Find the nearest backup at or above an absolute path, and shorten the path to that backup's top
 * directory. Close *ret_top in every case. ENOENT: there is none. EACCES: none that the user may
 * read. EBADMSG: path itself has a damaged state. EUCLEAN: a directory above it has. EIO: an error
 * hides whether there is one.
 */
int state_find(const struct fs *fs, char *path, struct fs_node *ret_top, struct backup_state *ret);
/* Replace the backup's state atomically and durably. */
int state_save(const struct fs_node *top, const struct backup_state *s);
/* Read a whole file. Free ret->buf in every case. EBADMSG: it is empty, too long, or no file. */
int state_file_read(const struct fs_node *dir, const char *name, uint64_t max_bytes,
		    struct fs_range *ret);
/* Replace a file of dir atomically. */
int state_file_write(const struct fs_node *dir, const char *name, struct fs_range bytes,
		     bool durable);
/* Open a directory in BACKUP_DIR, or with name NULL BACKUP_DIR itself. Both are created if
 * necessary. */
int state_dir_open(const struct fs_node *top, const char *name, struct fs_node *ret);

/* --- history.c. It reports its errors. --- */

struct side;
/* For a side that keeps versions of its files, such as a bucket: make it show the complete backup
 * of this name, until the manifest is closed. It gets the top of that backup as state_find()
 * does. */
int history_open(struct ui *ui, const struct side *s, const char *name, char path[PATH_MAX],
		 struct backup_state *ret, struct manifest **ret_manifest);

#endif
