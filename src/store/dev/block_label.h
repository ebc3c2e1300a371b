/*
 * The label of a block device lists the device's files and their extents (block_format.h). This is
 * its form in memory, with the allocator of the device's space. Sizes are in units of
 * BLOCK_UNIT_BYTES. Reading and writing a label are blocking system calls.
 */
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
	uuid_t set;               /* the same on all devices of one engine */
	uint64_t seq;             /* of the two stored copies, the higher one is valid */
	uint64_t unit_nr;         /* the size of the device */
	uint64_t used_nr;         /* units from here on have never been in a file */
	struct block_file *files; /* in name order */
	uint32_t file_nr, file_cap;
	bool has_signature; /* version 2 */
	/* The length of each stored copy when the label was read, or 0 if that copy was invalid. */
	uint32_t copy_bytes[2];
};

/* Read the newest valid copy of the label. *ret_both tells whether the other copy is equal to it.
 * -DER_UNINIT: the device has no label; -DER_CSUM: both copies are damaged; -DER_DF_INCOMPT: a
 * later version wrote it. */
int block_label_read(int fd, struct block_label *ret_label, bool *ret_both);
/* Write both copies of the label durably. After an error, the device has either this label or the
 * previous one. */
[[nodiscard]] int block_label_write(int fd, struct block_label *label);
void block_label_fini(struct block_label *label);

/* Find a file of the label. This and the following functions touch only memory. */
struct block_file *block_label_find(const struct block_label *label, const char *name);
uint64_t block_label_free_units(const struct block_label *label);
/* List the free space before each extent and behind the last, in order; some gaps may be empty. The
 * caller frees the list. -DER_CSUM: the invariant does not hold. */
int block_label_gaps(const struct block_label *label, struct block_extent **ret_gaps,
		     size_t *ret_nr);
/* Allocate extents for file->size_bytes. The caller frees them. -DER_NOSPACE. */
int block_label_allocate(const struct block_label *label, struct block_file *file);
/* Tell whether the byte at this offset of the device is part of a valid copy of the label. With
 * `files`, bytes that have ever been part of a file count too. */
bool block_label_covers(const struct block_label *label, uint64_t off, bool files);
/* Compute the extents that a file would have after a change to this size. The caller frees those of
 * *ret_file, which is unchanged after an error. -DER_NOSPACE. */
int block_label_resized(struct block_label *label, const struct block_file *file, uint64_t size,
			struct block_file *ret_file);
/* Add a file to the label, which then owns the file's extents. */
int block_label_insert(struct block_label *label, const struct block_file *file);
/* Remove a file from the label, and return it with its extents. Inserting it again cannot fail. */
struct block_file block_label_remove(struct block_label *label, struct block_file *file);

#endif
