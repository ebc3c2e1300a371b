/*
 * The manifest of a backup: a record for each entry that the backup holds. README.md has the
 * format. Results are 0 or an errno value. EUCLEAN: a file of the manifest is missing or damaged.
 */
#ifndef MOVER_MANIFEST_H
#define MOVER_MANIFEST_H

#include "base/codec.h"
#include "mover/fs.h"

#define MANIFEST_DIR "manifest" /* in BACKUP_DIR */

/* The owner and mode of the source. A record has them if the backup is in another system, and
 * wherever the copy has another mode. */
struct record_owner {
	bool known;
	uid_t uid;
	gid_t gid;
	mode_t mode; /* without the type */
};

/* What the backup holds of one entry. The key is dir and name. That of the top directory is 0 and
 * "". */
struct record {
	uint64_t dir; /* the id of its directory, which a rename does not change */
	char name[NAME_MAX + 1];
	mode_t type; /* 0 removes an older record */
	uint64_t size;
	uint64_t sum; /* the checksum of a file's data or a link's target; a directory's own id */
	struct fs_layout layout;
	char version[FS_VERSION_SIZE]; /* of its object in a bucket; "": not known */
	struct record_owner owner;     /* a record with a version has none */
};

/* Records in any order. Of two with one key, the later counts. Zero-initialise. */
struct batch {
	struct codec_wr bytes;
	uint64_t nr;
};
/* Append a record to the batch. manifest_add() reports any error. */
void batch_add(struct batch *b, const struct record *r);
void batch_remove(struct batch *batch, uint64_t dir, const char *name);
void batch_fini(struct batch *b);

/* The kinds of notes, which are texts that a manifest stores beside its records. The numbers are
 * stored. */
enum note_kind {
	NOTE_SETTINGS, /* of the source container, as JSON */
	NOTE_PATTERN,
	/* The others are paths that were left out. */
	NOTE_LINK,
	NOTE_RESERVED,
	NOTE_UNSUPPORTED,
	NOTE_KINDS,
};

/* Zero-initialise. */
struct notes {
	struct note {
		enum note_kind kind;
		char *text;
	} * v;
	uint32_t nr;
};
/* Add a note, unless it is there already. */
int notes_add(struct notes *n, enum note_kind kind, const char *text);
bool notes_have(const struct notes *n, enum note_kind kind);
void notes_fini(struct notes *n);

struct manifest;

/* Open a manifest of the backup in top, or an empty one if id is 0. Call manifest_close() even
 * after an error. */
int manifest_open(const struct fs_node *top, uint64_t id, struct manifest **ret);
void manifest_close(struct manifest *m);
struct notes *manifest_notes(struct manifest *m);

/* Several threads and coroutines may make the following calls at the same time. */

/* Look up the record of a name. Returns false if there is none, and after an error. */
bool manifest_find(struct manifest *m, uint64_t dir, const char *name, struct record *ret);
int manifest_each(struct manifest *m, uint64_t dir, int (*fn)(void *arg, const struct record *r),
		  void *arg);
/* Get the names, types and sizes of at most FS_PAGE_NR records of a directory that follow a name,
 * in the order of strcmp(). Returns their number, which is 0 at the end and at a damaged page. */
uint32_t manifest_list(struct manifest *m, uint64_t dir, const char *after,
		       struct fs_entry *entries);
/* Read all pages, or if there are over page_nr, that many from a random place on. */
int manifest_verify(struct manifest *m, uint64_t page_nr);
/* Return the first error of reading. m may be NULL. */
int manifest_error(const struct manifest *m);

/* The following calls must not run beside any other on the manifest. An earlier manifest stays
 * readable until manifest_sweep(). */

int manifest_add(struct manifest *m, const struct batch *b);
/* Store the manifest durably, and return its id. */
int manifest_save(struct manifest *m, uint64_t *ret_id);
/* Remove the files that this manifest does not need. */
int manifest_sweep(const struct manifest *m);

#endif
