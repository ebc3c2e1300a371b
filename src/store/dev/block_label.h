/* The label of a block device (block_format.h) in memory. Its calls are plain system calls. */
#ifndef STORE_DEV_BLOCK_LABEL_H
#define STORE_DEV_BLOCK_LABEL_H

#include "store/dev/block.h"
#include "store/dev/block_format.h"

struct block_extent { /* in units */
	uint64_t start;
	uint64_t nr;
};

struct block_file {
	char name[64];
	uint64_t size_bytes;
	struct block_extent *extents;
	uint32_t extent_nr;
};

/* Invariant: the extents lie behind the labels, inside the device, and do not overlap. */
struct block_label {
	uuid_t set;
	uint64_t seq;
	uint64_t unit_nr;
	uint64_t used_nr;         /* units from here on have never been in a file */
	struct block_file *files; /* in name order */
	uint32_t file_nr, file_cap;
	bool has_signature;     /* version 2 */
	uint32_t copy_bytes[2]; /* when it was read: the length of each copy; 0 = not valid */
};

/* Read the newest valid copy; *ret_both: the other is equal to it. -DER_UNINIT: the device has no
 * label; -DER_CSUM: both copies are damaged; -DER_DF_INCOMPT: a later version wrote it. */
int block_label_read(int fd, struct block_label *ret_label, bool *ret_both);
/* Write both copies of the label durably. After an error this state or the one before is stored. */
[[nodiscard]] int block_label_write(int fd, struct block_label *label);
void block_label_fini(struct block_label *label);

/* Find a file of the label. This and the following functions touch only memory. */
struct block_file *block_label_find(const struct block_label *label, const char *name);
uint64_t block_label_free_units(const struct block_label *label);
/* List the free space before each extent and behind the last, in order; some gaps may be empty. The
 * caller frees the list. -DER_CSUM: the invariant does not hold. */
int block_label_gaps(const struct block_label *label, struct block_extent **ret_gaps,
		     size_t *ret_nr);
/* Give a file of this size its extents, which the caller frees. -DER_NOSPACE. */
int block_label_allocate(const struct block_label *label, struct block_file *file);
/* Did we, or a user of our files, write the byte at this offset? files false: we alone. */
bool block_label_covers(const struct block_label *label, uint64_t off, bool files);
/* Get the file of the label as it would be with this size; the caller frees its extents. After an
 * error *ret_file is unchanged. -DER_NOSPACE. */
int block_label_resized(struct block_label *label, const struct block_file *file, uint64_t size,
			struct block_file *ret_file);
/* Takes the file's extents over. */
int block_label_insert(struct block_label *label, const struct block_file *file);
/* Returns the file with its extents. Inserting it again cannot fail. */
struct block_file block_label_remove(struct block_label *label, struct block_file *file);

#endif
