/* See turns.h. */
#include "posix/fuse/ops/turns.h"

#include <sys/param.h>

#include "posix/fuse/ops/ops.h"

/* Credit is counted in locks. Handing the delegations over for one change takes about as many
 * requests as they save in CHANGE_COST locks. */
constexpr uint32_t CHANGE_COST = 4;
constexpr uint32_t CREDIT_MIN = 2 * CHANGE_COST;
constexpr uint32_t CREDIT_MAX = 3 * CREDIT_MIN;
/* A mount cannot see that others want the file, but only that it has lost the file to them. */
constexpr uint32_t RETURN_NR = 4;

/* While the mount keeps the lock, no other node takes turns. */
static bool
is_worthwhile_locked(const struct node *n, const struct turns *t)
{
	return t->credit >= CREDIT_MIN && !n->opened->is_kept && others_may_write(n->vol);
}

void
turn_begin(struct handle *h, struct turns *t)
{
	struct node *n = h->node;
	bool is_worthwhile, was_lost, is_covered;

	node_lock(n);
	is_worthwhile = is_worthwhile_locked(n, t);
	node_unlock(n);
	if (!is_worthwhile)
		return;
	was_lost = dfs_obj_cover(h->obj, false) == 0;
	is_covered = dfs_turn_cover(h->obj);
	node_lock(n);
	if (was_lost)
		t->return_nr = RETURN_NR;
	if (!is_covered)
		t->credit -= MIN(t->credit, CREDIT_MIN);
	node_unlock(n);
}

void
turn_note_state(struct handle *h, struct turns *t, const struct stat *st)
{
	node_lock(h->node);
	if (t->ctime_ns != ns_of_time(st->st_ctim))
		t->credit -= MIN(t->credit, CHANGE_COST);
	t->ctime_ns = ns_of_time(st->st_ctim);
	t->credit = MIN(t->credit + 1, CREDIT_MAX);
	node_unlock(h->node);
}

void
turn_end(struct handle *h, struct turns *t)
{
	struct node *n = h->node;
	bool is_due;

	node_lock(n);
	is_due = t->return_nr > 0 && !n->opened->is_kept;
	node_unlock(n);
	if (!is_due || !dfs_write_return(h->obj))
		return;
	node_lock(n);
	t->return_nr -= t->return_nr > 0;
	node_unlock(n);
}
