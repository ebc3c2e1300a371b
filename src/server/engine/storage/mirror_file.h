/*
 * Mirrors: the files of an engine's directory, stored on its drives. README.md has the design.
 *
 * A mirror has two slots of equal size. Each begins with a sealed Rec.Mirror
 * (mgmt/recovery/image.h), and the rest of the slot is undefined. The valid slot with the higher
 * seq counts. A mirror holds the files as they are stored, so those of encrypted storage stay
 * encrypted.
 */
#ifndef SERVER_ENGINE_MIRROR_FILE_H
#define SERVER_ENGINE_MIRROR_FILE_H

#include "server/mgmt/recovery/image.h"

/* daos_server keeps these in the engine's directory. */
#define SET_FILE   ".bdev_set"   /* the 16-byte id that all its devices carry */
#define ROLES_FILE ".bdev_roles" /* the output of dev_roles_text() */
/* A line "GENERATION FAULTY" for each device. If the file is absent, all values are zero. */
#define MARKS_FILE ".bdev_marks"
#define VMD_FILE   ".bdev_vmd" /* a line with the name of each device */

enum mirror_kind {
	MIRROR_ENGINE,  /* the superblock, the key ring and the files above */
	MIRROR_SERVICE, /* the copy of the service's state, its news, and the stamps */
	MIRROR_KIND_NR,
};

/* --- reading and writing the engine's directory; these functions block --- */

/* Add a file to msg->pieces, which then point into buf. */
int mirror_add(struct arena *a, const char *name, uint8_t *buf, size_t len, Rec__Mirror *msg);
/* Read the files of a kind that msg->pieces lacks. -DER_NONEXIST: the superblock is missing. */
int mirror_gather(struct arena *a, const char *path, enum mirror_kind kind, Rec__Mirror *msg);
/* Create the files of a kind from msg, durably. The superblock comes last. */
int mirror_scatter(const char *path, enum mirror_kind kind, const Rec__Mirror *msg);
/* Return the first piece of a file, or NULL. */
const Rec__MirrorPiece *mirror_piece(const Rec__Mirror *msg, const char *name);
/* Copy the pieces of a file into a zeroed buffer. -DER_CSUM: they do not fit. */
int mirror_join(const Rec__Mirror *msg, const char *name, uint8_t *buf, uint64_t bytes);
/* Return a checksum of the file with this name, or with `others` of all but that one. */
uint32_t mirror_crc(const Rec__Mirror *msg, const char *name, bool others);

/* --- a drive --- */

/* Read a drive's mirror. *slot is set to the slot that the next write may overwrite, unless the
 * result is -DER_NOMEM. -DER_NONEXIST; -DER_CSUM: no slot is valid; -DER_DF_INCOMPT. */
int co_fn mirror_read(struct arena *a, struct dev_dir *drive, enum mirror_kind kind,
		      Rec__Mirror **ret_msg, uint32_t *slot);

struct mirror_write {
	enum mirror_kind kind;
	const struct blob *sealed;
	bool both;           /* overwrite both slots, so that no earlier key is left */
	uint64_t pool_bytes; /* the space on the drive that the mirror must leave to the pools */
	uint32_t slot;       /* from mirror_read(); the write updates it */
};
/* Store a mirror durably. After an error or a crash the drive has this one or the last one.
 * -DER_NOSPACE. */
[[nodiscard]] int co_fn mirror_write(struct dev_dir *drive, struct mirror_write *w);

#endif
