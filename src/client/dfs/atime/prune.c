/* Removing the records of files that are gone (prune.h). It takes 48 bytes for each stored block.
 */
#include "client/dfs/atime/prune.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/atime/blocks.h"

enum { PAGE_NR = 256 };

struct pruned_block {
	uint64_t lo, number;
	uint8_t kept[ATIME_BLOCK_FILES / 8];
};

static int
block_cmp(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct pruned_block, kept));
}

static bool
page_add(struct atime_prune *p, daos_handle_t oh, daos_anchor_t *anchor)
{
	uint8_t keys[PAGE_NR][ATIME_DKEY_BYTES];
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){keys, sizeof(keys), sizeof(keys)}};
	daos_key_desc_t kds[PAGE_NR];
	uint32_t nr = PAGE_NR;

	if (p->nr + PAGE_NR > p->room) {
		void *more = reallocarray(p->blocks, 2 * p->room + PAGE_NR, sizeof(*p->blocks));

		if (more == NULL)
			return false;
		p->blocks = more;
		p->room = 2 * p->room + PAGE_NR;
	}
	if (daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, anchor, NULL) != 0)
		return false;
	for (uint32_t i = 0; i < nr && kds[i].kd_key_len == ATIME_DKEY_BYTES; i++) {
		uint64_t key[2] = {0};

		memcpy(key, keys[i], ATIME_DKEY_BYTES);
		p->blocks[p->nr++] =
		    (struct pruned_block){.lo = le64toh(key[0]), .number = le64toh(key[1])};
	}
	return true;
}

void
atime_prune_begin(struct atime_prune *p, dfs_t *dfs)
{
	for (uint32_t idx = 0; dfs->atimes_since_ns != 0 && idx < ATIME_OBJECT_NR; idx++) {
		daos_anchor_t anchor = {0};
		daos_handle_t oh;

		if (object_open(dfs, atime_object(dfs, idx), &oh) != 0)
			continue;
		while (!dc_obj_is_down(oh) && !daos_anchor_is_eof(&anchor) &&
		       page_add(p, oh, &anchor))
			;
		daos_obj_close(oh, NULL);
	}
	if (p->nr > 0)
		qsort(p->blocks, p->nr, sizeof(*p->blocks), block_cmp);
}

void
atime_prune_keep(struct atime_prune *p, daos_obj_id_t file)
{
	const struct pruned_block key = {.lo = file.lo,
					 .number = oid_ordinal(file) / ATIME_BLOCK_FILES};
	struct pruned_block *b =
	    p->nr > 0 ? bsearch(&key, p->blocks, p->nr, sizeof(key), block_cmp) : NULL;
	uint32_t i = oid_ordinal(file) % ATIME_BLOCK_FILES;

	if (b != NULL)
		b->kept[i / 8] |= 1 << i % 8;
}

int
atime_prune_run(const struct atime_prune *p, dfs_t *dfs)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < p->nr; i++) {
		const struct pruned_block *b = &p->blocks[i];

		/* The same key can be listed twice, because a reader can store it in a second
		 * object. Only the entry that bsearch() finds has the bits. */
		if (b == bsearch(b, p->blocks, p->nr, sizeof(*b), block_cmp))
			rc = records_prune(dfs, b->lo, b->number, b->kept);
	}
	return rc;
}
