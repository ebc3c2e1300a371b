/*
 * Computes the parity of an erasure-coded stripe and the checksums of all its cells, in one pass
 * over the data.
 */
#ifndef BASE_STRIPE_H
#define BASE_STRIPE_H

#include "base/coding/csum.h"
#include "base/coding/ec.h"

struct stripe_cell {
	uint8_t *buf;         /* its bytes; only parity cells are written */
	uint64_t sum_bytes;   /* how much of buf gets checksums; 0: none */
	uint64_t first_bytes; /* the most bytes that the first checksum covers */
	uint8_t *sums;        /* receives the checksums */
};

struct stripe {
	const struct ec_code *code;
	struct csum *csum;
	uint32_t k, p; /* the numbers of data cells and of parity cells */
	uint64_t cell_bytes;
	uint64_t chunk_bytes; /* the bytes that each later checksum covers */
	struct stripe_cell cells[EC_CELL_MAX];
};

void stripe_encode(const struct stripe *s);

#endif
