/* See interest.h. */
#include "posix/fuse/pages/interest.h"

#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/range_set.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. A file that has none needs to hear of everything. */
struct interest {
	struct range_set paged;
	uint64_t least_size; /* a change beyond this may extend the file */
	uint32_t version;    /* of those two */
	uint32_t named;      /* the version that the home has confirmed */
	uint32_t cut_nr;     /* truncations so far */
	bool is_narrowing;   /* a job runs narrow() */
};

static void
interest_fini(void *state)
{
	free(*(struct interest **)state);
}

struct mechanism interest_mechanism = {.bytes = sizeof(struct interest *), .fini = interest_fini};

static struct interest **
interest_of(const struct opened *o)
{
	return mechanism_state(o, &interest_mechanism);
}

static struct interest *
interest_get_locked(struct node *n)
{
	struct interest **in = interest_of(n->opened);

	if (*in == NULL && (*in = malloc(sizeof(**in))) != NULL)
		**in = (struct interest){.paged = {.nr = 1, .v = {RANGE_ALL}}, .version = 1};
	return *in;
}

void
interest_begin_locked(struct node *n)
{
	struct interest *in = interest_get_locked(n);

	if (in != NULL)
		in->paged.nr = 0;
}

static void
add_locked(struct interest *in, struct deleg_range range)
{
	if (range_set_has(&in->paged, range))
		return;
	range_set_add(&in->paged, range);
	in->version++;
}

void
interest_lose_locked(struct node *n)
{
	if (*interest_of(n->opened) != NULL)
		add_locked(*interest_of(n->opened), RANGE_ALL);
}

/* The lock is released meanwhile. The node has not heard whether the new ranges have exclusive
 * pages, or whether the read-ahead has old data of them. */
static int
name_locked(struct node *n, struct interest *in)
{
	const uint32_t version = in->version;
	struct dfs_ranges_turn turn;
	struct deleg_list list = {};
	struct dfs_take answer;
	int rc;

	if (!dfs_ranges_begin(n->obj, &turn))
		return 0;
	for (; list.nr < in->paged.nr; list.nr++)
		list.v[list.nr] = deleg_ref_of_range(in->paged.v[list.nr]);
	list.v[list.nr++] = deleg_ref_of_range((struct deleg_range){in->least_size, UINT64_MAX});
	node_unlock(n);
	rc = dfs_ranges_send(n->obj, turn, &list, &answer);
	mapping_note_change(n);
	node_lock(n);
	if (rc != 0)
		return rc;
	if (answer.is_exclusive)
		exclusive_suspect_locked(n, answer.number);
	in->named = MAX(in->named, version);
	return 0;
}

static bool
must_name_locked(struct node *n, const struct interest *in)
{
	return (in == NULL || in->named != in->version) && dfs_ranges_are_named(n->obj);
}

/* A stream names as much again as it has read, and so needs few requests. */
static struct deleg_range
range_anticipate(const struct interest *in, struct deleg_range range)
{
	const struct deleg_range whole = range_set_next(&in->paged, range.off);

	if (whole.end == range.end && whole.off < range.off)
		range.end += range.off - whole.off;
	return range;
}

int
interest_load(struct node *n, struct page_io *load)
{
	const struct deleg_range range = {load->off, load->off + load->size};
	struct interest *in;
	int rc = 0;

	node_lock(n);
	in = interest_get_locked(n);
	if (in != NULL)
		add_locked(in, range);
	if (must_name_locked(n, in)) {
		if (in != NULL)
			add_locked(in, range_anticipate(in, range));
		rc = in != NULL ? name_locked(n, in) : ENOMEM;
	}
	node_unlock(n);
	return rc;
}

bool
interest_keeps_locked(struct node *n, struct deleg_range range)
{
	struct interest *in = interest_get_locked(n);

	if (dfs_ranges_are_named(n->obj))
		return in != NULL && in->named == in->version && range_set_has(&in->paged, range);
	if (in != NULL)
		add_locked(in, range);
	return true;
}

bool
interest_cut(struct node *n, uint64_t size)
{
	struct interest *in;
	bool has_missed;

	node_lock(n);
	in = interest_get_locked(n);
	if (in != NULL) {
		in->cut_nr++;
		in->version += size < in->least_size;
		in->least_size = MIN(in->least_size, size);
	}
	has_missed = in != NULL && must_name_locked(n, in);
	if (has_missed)
		(void)name_locked(n, in);
	node_unlock(n);
	return has_missed;
}

/* The kernel's size may be larger than the file's, and fall without any further change. */
static void
narrow(void *arg)
{
	struct node *n = arg;
	struct interest *in = *interest_of(n->opened);
	daos_size_t size;
	uint32_t cut_nr;
	int rc;

	node_lock(n);
	cut_nr = in->cut_nr;
	node_unlock(n);
	rc = dfs_obj_size(n->obj, &size);
	node_lock(n);
	if (rc == 0 && cut_nr == in->cut_nr && mapping_has_pages(n->opened)) {
		in->least_size = MIN(size, n->size.least);
		(void)name_locked(n, in);
	}
	in->is_narrowing = false;
	node_unlock(n);
	node_close(n);
}

bool
interest_hear(struct node *n, struct deleg_range range)
{
	struct interest *in;
	bool is_elsewhere;

	node_lock(n);
	in = *interest_of(n->opened);
	is_elsewhere = in != NULL && !range_set_meets(&in->paged, range);
	if (is_elsewhere && range.end <= n->size.least && !in->is_narrowing &&
	    mapping_has_pages(n->opened) && dfs_ranges_are_possible(n->obj) &&
	    job_start(narrow, n) == 0) {
		in->is_narrowing = true;
		node_reopen_locked(n);
	}
	node_unlock(n);
	return is_elsewhere;
}

uint64_t
interest_bytes(struct node *n)
{
	const struct interest *in;
	uint64_t bytes;

	node_lock(n);
	in = *interest_of(n->opened);
	bytes = in != NULL ? range_set_bytes(&in->paged) : UINT64_MAX;
	node_unlock(n);
	return bytes;
}
