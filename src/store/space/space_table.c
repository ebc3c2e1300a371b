/*
 * The table that has an entry for each group of blocks of the bulk tier (space_format.h). The first
 * SPACE_TABLE_GROUPS entries are in one array. The further ones are in pages, which are allocated
 * when they are first needed.
 */
#define LOG_FACILITY "space"
#include <string.h>
#include <sys/param.h>

#include "store/space/space_internal.h"

enum { PAGE_BYTES = SPACE_PAGE_GROUPS * sizeof(struct space_group_df) };

static uint32_t
table_bytes(uint64_t group_nr)
{
	return MIN(group_nr, SPACE_TABLE_GROUPS) * sizeof(struct space_group_df);
}

static uint32_t
pages_bytes(uint64_t group_nr)
{
	uint64_t further = group_nr - MIN(group_nr, SPACE_TABLE_GROUPS);

	return howmany(further, SPACE_PAGE_GROUPS) * sizeof(uint64_t);
}

/* Return the place in the heap that points to the page with this group's entry. */
static uint64_t
page_link(const struct space *space, uint32_t g)
{
	return space->df.pages + (g - SPACE_TABLE_GROUPS) / SPACE_PAGE_GROUPS * sizeof(uint64_t);
}

int
space_entry_get(const struct space *space, uint32_t g, struct space_group_df *ret_df,
		uint64_t *ret_at)
{
	uint64_t at = space->df.table + (uint64_t)g * sizeof(*ret_df);
	const struct space_group_df *df;

	if (g >= SPACE_TABLE_GROUPS) {
		const uint64_t *page = heap_try_df(space->heap, page_link(space, g), sizeof(*page));

		if (page == NULL)
			return HEAP_MISS;
		at = *page != 0 ? *page + g % SPACE_PAGE_GROUPS * sizeof(*ret_df) : 0;
	}
	df = at != 0 ? heap_try_df(space->heap, at, sizeof(*df)) : NULL;
	if (at != 0 && df == NULL)
		return HEAP_MISS;
	*ret_df = df != NULL ? *df : (struct space_group_df){0};
	if (ret_at != NULL)
		*ret_at = at;
	return 0;
}

int
space_entry_make(struct heap_tx *tx, const struct space *space, uint32_t g, uint64_t *ret_at)
{
	uint64_t page;
	int rc = heap_alloc(tx, PAGE_BYTES, 0, &page);

	if (rc != 0)
		return rc;
	*ret_at = page + g % SPACE_PAGE_GROUPS * sizeof(struct space_group_df);
	return heap_tx_write(tx, page_link(space, g), &page, sizeof(page));
}

uint64_t
space_grow_log_bytes(uint64_t bytes)
{
	uint64_t group_nr = MIN(bytes, SPACE_BYTES_MAX) / SPACE_BLOCK / SPACE_GROUP_BLKS + 1;

	return (uint64_t)table_bytes(group_nr) + pages_bytes(group_nr) + 4096;
}

/* Replace an array by a larger one that ends with zeros. */
static int
array_grow(struct heap_tx *tx, uint64_t *off, uint32_t old_bytes, uint32_t bytes)
{
	struct heap *heap = heap_tx_heap(tx);
	uint64_t old = *off;
	int rc;

	if (bytes == old_bytes)
		return 0;
	if (old_bytes != 0 && heap_try(heap, old, old_bytes) == NULL)
		return HEAP_MISS;
	rc = heap_alloc(tx, bytes, 0, off);
	if (rc != 0 || old_bytes == 0)
		return rc;
	memcpy(heap_ptr(heap, *off), heap_ptr(heap, old), old_bytes);
	return heap_free(tx, old);
}

int
space_table_grow(struct heap_tx *tx, struct space_df *df, uint64_t blk_nr)
{
	uint64_t group_nr = howmany(blk_nr, SPACE_GROUP_BLKS);
	int rc;

	if (blk_nr <= df->blk_nr || blk_nr > SPACE_BYTES_MAX / SPACE_BLOCK)
		return -DER_INVAL;
	rc = array_grow(tx, &df->table, table_bytes(df->group_nr), table_bytes(group_nr));
	if (rc == 0)
		rc = array_grow(tx, &df->pages, pages_bytes(df->group_nr), pages_bytes(group_nr));
	df->version = df->pages != 0 ? SPACE_VERSION : SPACE_ONE_TABLE;
	df->blk_nr = blk_nr;
	df->group_nr = (uint32_t)group_nr;
	return rc;
}

int
space_own_objects(const struct space *space, int (*fn)(void *arg, uint64_t off), void *arg)
{
	int rc = fn(arg, space->df.table);

	if (rc == 0 && space->df.pages != 0)
		rc = fn(arg, space->df.pages);
	for (uint32_t g = 0; rc == 0 && g < space->df.group_nr; g++) {
		struct space_group_df df;
		uint64_t at;

		rc = space_entry_get(space, g, &df, &at);
		if (rc == 0 && g >= SPACE_TABLE_GROUPS && g % SPACE_PAGE_GROUPS == 0 && at != 0)
			rc = fn(arg, at);
		if (rc == 0 && df.map != 0)
			rc = fn(arg, df.map);
	}
	return rc;
}
