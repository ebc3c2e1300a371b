/* Sparse images whose blocks are counted references, copied on write. */
#include "store/dev/image.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "store/dev/dev.h"

struct block {
	uint8_t bytes[DEV_BLOCK];
	uint32_t ref_nr;
};

struct image {
	uint64_t block_nr;
	struct block *blocks[]; /* NULL: zeros */
};

static const uint8_t *
bytes_of(const struct block *b)
{
	static const uint8_t zeros[DEV_BLOCK];

	return b != NULL ? b->bytes : zeros;
}

static struct block *
block_create(const uint8_t *bytes)
{
	struct block *b = malloc(sizeof(*b));

	if (b == NULL)
		abort();
	memcpy(b->bytes, bytes, DEV_BLOCK);
	b->ref_nr = 0;
	return b;
}

static void
block_set(struct block **slot, struct block *b)
{
	if (*slot == b)
		return;
	if (b != NULL)
		b->ref_nr++;
	if (*slot != NULL && --(*slot)->ref_nr == 0)
		free(*slot);
	*slot = b;
}

/* Its bytes, to be changed. */
static uint8_t *
block_unshare(struct block **slot)
{
	if (*slot == NULL || (*slot)->ref_nr > 1)
		block_set(slot, block_create(bytes_of(*slot)));
	return (*slot)->bytes;
}

struct image *
image_create(uint64_t size_bytes)
{
	uint64_t nr = size_bytes / DEV_BLOCK;
	struct image *img = calloc(1, sizeof(*img) + nr * sizeof(img->blocks[0]));

	if (img == NULL)
		abort();
	img->block_nr = nr;
	return img;
}

void
image_destroy(struct image *img)
{
	for (uint64_t i = 0; img != NULL && i < img->block_nr; i++)
		block_set(&img->blocks[i], NULL);
	free(img);
}

void
image_read(const struct image *img, uint64_t off, void *buf, uint64_t len)
{
	struct block *const *b = &img->blocks[off / DEV_BLOCK];
	uint8_t *to = buf;

	for (uint64_t i = 0, nr; i < len / DEV_BLOCK; i += nr) {
		nr = 1;
		if (b[i] != NULL) {
			memcpy(to + i * DEV_BLOCK, b[i]->bytes, DEV_BLOCK);
			continue;
		}
		while (i + nr < len / DEV_BLOCK && b[i + nr] == NULL)
			nr++;
		memset(to + i * DEV_BLOCK, 0, nr * DEV_BLOCK);
	}
}

void
image_write(struct image *img, uint64_t off, const void *buf, uint64_t len)
{
	for (uint64_t pos = 0; pos < len; pos += DEV_BLOCK)
		block_set(&img->blocks[(off + pos) / DEV_BLOCK],
			  block_create((const uint8_t *)buf + pos));
}

void
image_copy(struct image *to, uint64_t to_off, const struct image *from, uint64_t from_off,
	   uint64_t len)
{
	assert(to_off % DEV_BLOCK == from_off % DEV_BLOCK);
	for (uint64_t pos = 0, n; pos < len; pos += n) {
		struct block *b = from != NULL ? from->blocks[(from_off + pos) / DEV_BLOCK] : NULL;
		struct block **slot = &to->blocks[(to_off + pos) / DEV_BLOCK];
		uint64_t skip = (to_off + pos) % DEV_BLOCK;

		n = len - pos < DEV_BLOCK - skip ? len - pos : DEV_BLOCK - skip;
		if (n == DEV_BLOCK)
			block_set(slot, b);
		else if (*slot != b)
			memcpy(block_unshare(slot) + skip, bytes_of(b) + skip, n);
	}
}

void
image_flip_bit(struct image *img, uint64_t bit)
{
	block_unshare(&img->blocks[bit / 8 / DEV_BLOCK])[bit / 8 % DEV_BLOCK] ^= 1u << (bit % 8);
}
