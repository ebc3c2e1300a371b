/*
 * The version of a file's pages. It is noted before the first load, and compared with the file's
 * whenever no delegation has vouched for them.
 */
#include "client/dfs/data/changes.h"
#include "posix/fuse/pages/holes.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum {
	FOLLOWING_S = 5, /* a home refuses delegations for this long after a write */
	FEW_CHUNKS = 3,  /* their queries cost no more than the size and a new load */
};

struct following {
	_Atomic uint64_t appended_ns; /* when a read() last found the file longer */
};

struct mechanism version_mechanism = {.bytes = sizeof(struct following)};

static struct following *
following_of(const struct opened *o)
{
	return mechanism_state(o, &version_mechanism);
}

void
mapping_note_longer(struct node *n)
{
	following_of(n->opened)->appended_ns = request_began_ns();
}

/* Let pages that are loaded from now on outlast the lack of a delegation. The generation that this
 * gives is no real one, so it stays the same only if the version does. */
static bool
version_fix(struct node *n, struct dfs_known *known)
{
	if ((known->e.flags & (E_SMALL | E_DELAYED | E_HANDED_OUT)) != 0 ||
	    dfs_version_fix(n->obj, &known->version) != 0)
		return false;
	known->generation = known->version | 1ULL << 63;
	return true;
}

/* Does a reader follow a long file that another node appends to? A version would cost each of
 * its reads a query in every group, where the size needs only two. */
static bool
is_following(const struct node *n, const struct dfs_known *known)
{
	return dfuse_now_ns() < following_of(n->opened)->appended_ns + FOLLOWING_S * SECOND_NS &&
	       n->size.newest / FEW_CHUNKS > known->e.chunk_size;
}

/* A change on this node ends no watch, so no check has noted the new version of a small file. That
 * version also vouches for the kernel's size, which therefore has to be right already. */
static bool
is_new_small_version(struct node *n, const struct dfs_known *known)
{
	bool is_new;

	node_lock(n);
	is_new = (known->e.flags & E_DELAYED) == 0 && !pages_are_good_locked(n) &&
		 n->size.least == known->e.body_len && n->size.newest == known->e.body_len;
	node_unlock(n);
	return is_new;
}

/* All pages that follow the first are at least of its version. A real generation would also vouch
 * for the kernel's size, so that waits for the next check. */
void
mapping_load_begin(struct handle *h)
{
	struct node *n = h->node;
	struct dfs_known known;
	uint64_t generation;

	node_lock(n);
	if (!n->paged)
		holes_forget_locked(n);
	node_unlock(n);
	if (n->paged || !others_may_write(n->vol))
		return;
	generation = pages_generation(n, true);
	dfs_obj_known(n->obj, &known);
	if ((known.e.flags & E_SMALL) != 0) {
		if (!is_new_small_version(n, &known))
			return;
	} else if ((generation != 0 ? generation == n->generation : is_following(n, &known)) ||
		   !version_fix(n, &known)) {
		return;
	}
	node_lock(n);
	if (!n->paged) {
		n->generation = known.generation;
		n->version = known.version;
		n->data_ns = dfuse_now_ns();
		node_outdated_locked(n);
	}
	node_unlock(n);
}

/* Pages without a generation go too, because their version can miss a write (pages.c). */
bool
pages_compare(struct node *n, bool for_lock, bool is_watched)
{
	const uint64_t asked_ns = dfuse_now_ns();
	struct file_state state;
	bool changed, good;

	if (dfs_ostat(n->vol->dfs, n->obj, &(struct stat){0}) != 0)
		return for_lock && pages_discard(n) == 0;
	state = file_state_known(n, asked_ns);
	node_lock(n);
	changed = n->data_ns == 0 || n->version != state.known.version;
	good = pages_are_good_locked(n);
	node_unlock(n);
	if (!for_lock && !is_watched && n->opened->mapper_nr > 0 && !good) {
		if (mapping_may_drop(n->opened))
			pages_discard(n);
		return false;
	}
	if (!others_may_write(n->vol)) {
		if ((changed || for_lock) && !pages_still_good(n))
			pages_evict(n, 0, 0);
		if (!for_lock)
			return true;
	}
	/* A program may load the next pages before these have gone. */
	if (!good && !for_lock && state.known.generation == 0 && !is_following(n, &state.known) &&
	    !version_fix(n, &state.known) && !changed)
		return false;
	return pages_refresh(n, &state, FOR_MAPPING) == 0;
}
