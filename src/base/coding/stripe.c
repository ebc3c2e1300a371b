/*
 * Computes a stripe's parity and checksums in one pass (stripe.h). A stripe is larger than a
 * processor's cache. It is therefore encoded in slices across all cells, and each checksum is taken
 * right after the slice that completes its chunk.
 */
#include "base/coding/stripe.h"

#include <sys/param.h>

enum { SLICE_BYTES = 32 << 10 };

/* Take the checksums of the chunks that end at or before `end`, and drop them from the cell. */
static void
sums_take(const struct stripe *s, struct stripe_cell *rest, const uint8_t *end)
{
	while (rest->sum_bytes > 0) {
		uint64_t len = MIN(rest->first_bytes, rest->sum_bytes);

		if (rest->buf + len > end)
			return;
		csum_buf(s->csum, rest->buf, len, rest->sums);
		rest->buf += len;
		rest->sum_bytes -= len;
		rest->first_bytes = s->chunk_bytes;
		rest->sums += s->csum->len;
	}
}

void
stripe_encode(const struct stripe *s)
{
	struct stripe rest = *s;
	uint8_t *slices[EC_CELL_MAX];

	for (uint64_t off = 0; off < s->cell_bytes; off += SLICE_BYTES) {
		uint64_t len = MIN(SLICE_BYTES, s->cell_bytes - off);

		for (uint32_t i = 0; i < s->k + s->p; i++)
			slices[i] = s->cells[i].buf + off;
		ec_encode(s->code, len, (const uint8_t *const *)slices, slices + s->k);
		for (uint32_t i = 0; i < s->k + s->p; i++)
			sums_take(s, &rest.cells[i], slices[i] + len);
	}
}
