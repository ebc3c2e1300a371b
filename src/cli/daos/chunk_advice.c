/* The warning about a chunk that does not hold whole stripes of its erasure code. */
#include "cli/daos/chunk_advice.h"

#include <stdio.h>

#include "base/bytes.h"
#include "client/dfs/core/layout.h"

static double
raw_per_byte(daos_handle_t coh, daos_oclass_id_t cid, daos_size_t chunk)
{
	return (double)dfs_raw_bytes(coh, cid, chunk, chunk) / (double)chunk;
}

bool
chunk_warn(daos_handle_t coh, daos_oclass_id_t cid, daos_size_t chunk)
{
	const uint64_t stripe = dfs_stripe_bytes(coh, cid);
	char name[MAX_OBJ_CLASS_NAME_LEN] = "", chunk_text[32], stripe_text[32];

	if (stripe == 0 || chunk == 0 ||
	    raw_per_byte(coh, cid, chunk) < raw_per_byte(coh, cid, stripe) + 0.01)
		return false;
	daos_oclass_id2name(cid, name);
	bytes_fmt_bin(chunk, chunk_text);
	bytes_fmt_bin(stripe, stripe_text);
	fprintf(stderr,
		"WARNING: with chunks of %s, files of class %s take %.2f times their size instead "
		"of %.2f; give --chunk-size a multiple of %s\n",
		chunk_text, name, raw_per_byte(coh, cid, chunk), raw_per_byte(coh, cid, stripe),
		stripe_text);
	return true;
}
