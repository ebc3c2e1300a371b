/* See sorted_names.h. */
#include "posix/fuse/ops/sorted_names.h"

#include <malloc.h>
#include <stdlib.h>

/* Each change of a directory can leave an open of it with an older copy. Beyond this, the mount
 * makes no further one. */
static constexpr size_t COPIES_MAX_BYTES = 16 << 20;
static constexpr size_t TRIM_BYTES = 1 << 20;

static _Atomic size_t copies_bytes;

/* An open directory knows the newest copy that is in use. */
struct mechanism sorted_names_mechanism = {.bytes = sizeof(struct sorted_names *)};

static struct sorted_names **
newest_of(const struct opened *o)
{
	return mechanism_state(o, &sorted_names_mechanism);
}

static struct sorted_names *
current_get(struct node *dir)
{
	struct sorted_names *names;

	node_lock(dir);
	names = *newest_of(dir->opened);
	if (names != NULL && dfs_listing_is_current(names->listing, dir->obj))
		names->user_nr++;
	else
		names = NULL;
	node_unlock(dir);
	return names;
}

static struct sorted_names *
copy_install(struct node *dir, struct dfs_listing *listing, uint64_t asked_ns)
{
	struct sorted_names *names = malloc(sizeof(*names));

	if (names == NULL) {
		free(listing);
		return NULL;
	}
	*names = (struct sorted_names){.listing = listing, .asked_ns = asked_ns, .user_nr = 1};
	copies_bytes += malloc_usable_size(listing);
	node_lock(dir);
	*newest_of(dir->opened) = names;
	node_unlock(dir);
	return names;
}

struct sorted_names *
sorted_names_get(struct node *dir)
{
	const uint64_t asked_ns = dfuse_now_ns();
	struct sorted_names *names = current_get(dir);
	struct dfs_listing *listing;

	if (names != NULL || copies_bytes > COPIES_MAX_BYTES)
		return names;
	listing = dfs_listing_sorted(dir->obj);
	if (listing == NULL)
		return NULL;
	names = current_get(dir); /* another open may have waited for the same names */
	if (names == NULL)
		return copy_install(dir, listing, asked_ns);
	free(listing);
	return names;
}

void
sorted_names_put(struct node *dir, struct sorted_names *names)
{
	size_t bytes;
	bool is_last;

	if (names == NULL)
		return;
	node_lock(dir);
	is_last = --names->user_nr == 0;
	if (is_last && *newest_of(dir->opened) == names)
		*newest_of(dir->opened) = NULL;
	node_unlock(dir);
	if (!is_last)
		return;
	bytes = malloc_usable_size(names->listing);
	copies_bytes -= bytes;
	free(names->listing);
	free(names);
	if (bytes > TRIM_BYTES)
		malloc_trim(0);
}
