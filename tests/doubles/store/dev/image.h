/*
 * The contents of a file of the disk in memory (mem.c), or of a write to one.
 *
 * An image is a table of blocks. What was never written takes no memory, and a block that is copied
 * to another image is shared until one of the two changes it. So a write is copied once, however
 * many states of the disk it is part of. This memory is the disk's, not the program's: injected
 * allocation failures do not reach it, and a test program that really has none is aborted.
 */
#ifndef STORE_DEV_IMAGE_H
#define STORE_DEV_IMAGE_H

#include <stdint.h>

struct image;

/* All zeros. Offsets and lengths are multiples of DEV_BLOCK, except in image_copy(). */
struct image *image_create(uint64_t size_bytes);
void image_destroy(struct image *img);

void image_read(const struct image *img, uint64_t off, void *buf, uint64_t len);
void image_write(struct image *img, uint64_t off, const void *buf, uint64_t len);
/* Any bytes; both offsets are equally far into their blocks. from NULL: zeros. */
void image_copy(struct image *to, uint64_t to_off, const struct image *from, uint64_t from_off,
		uint64_t len);
void image_flip_bit(struct image *img, uint64_t bit);

#endif
