/* See parts.h. */
#include "posix/fuse/pages/parts.h"

#include "posix/fuse/serve/serve.h"

static void
parts_init(void *state, struct node *n)
{
	list_init(state);
}

struct mechanism parts_mechanism = {.bytes = sizeof(struct list), .init = parts_init};

static struct list *
parts_of(const struct opened *o)
{
	return mechanism_state(o, &parts_mechanism);
}

static bool
follows(const struct write_part *part, const struct write_part *before)
{
	return before->end == part->off && before->tid == part->tid;
}

static bool
has_predecessor_locked(const struct opened *o, const struct write_part *part)
{
	const struct list *pos;

	list_for_each (pos, parts_of(o))
		if (follows(part, list_entry(pos, struct write_part, link)))
			return true;
	return false;
}

/* An append goes to the end of the file, which another node may have moved beyond its offset. */
static bool
is_early_locked(const struct node *n, const struct write_part *part)
{
	return part->append ? (uint64_t)part->off != n->size.newest
			    : (uint64_t)part->off > n->size.newest;
}

int
write_part_begin(struct node *n, struct write_part *part)
{
	struct opened *o = n->opened;
	int rc = 0;

	node_lock(n);
	list_push_back(parts_of(o), &part->link);
	writeback_arrived();
	if (is_early_locked(n, part) && !has_predecessor_locked(o, part)) {
		node_unlock(n);
		rc = arrivals_await(n->vol->d); /* another thread may have read the predecessor */
		node_lock(n);
	}
	while (rc == 0 && is_early_locked(n, part) && has_predecessor_locked(o, part)) {
		node_unlock(n);
		rc = job_await(parts_of(o));
		node_lock(n);
	}
	if (rc == 0 && is_early_locked(n, part))
		rc = part->rc;
	node_unlock(n);
	return rc;
}

void
write_part_end(struct node *n, struct write_part *part, int rc)
{
	struct opened *o = n->opened;
	bool is_followed = false;
	struct list *pos;

	node_lock(n);
	list_del(&part->link);
	list_for_each (pos, parts_of(o)) {
		struct write_part *next = list_entry(pos, struct write_part, link);

		if (follows(next, part)) {
			next->rc = rc;
			is_followed = true;
		}
	}
	node_unlock(n);
	if (is_followed)
		job_wake(parts_of(o));
}
