/* See write_turn.h. */
#include "posix/fuse/pages/write_turn.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "posix/fuse/pages/pages.h"

static void
copy_overlap(const struct write_turn *from, struct write_turn *to)
{
	off_t start = MAX(from->off, to->off);
	off_t end = MIN(from->off + (off_t)from->size, to->off + (off_t)to->size);

	if (start < end && from->data == NULL)
		memset(to->data + (start - to->off), 0, end - start);
	else if (start < end)
		memcpy(to->data + (start - to->off), from->data + (start - from->off), end - start);
}

static bool
load_needs(const struct write_turn *load, const struct write_turn *write)
{
	return load->kind == TURN_LOAD && write->kind == TURN_CACHED &&
	       load->off - write->off < (off_t)write->size &&
	       write->off - load->off < (off_t)load->size;
}

static bool
must_wait_locked(const struct opened *o, const struct write_turn *turn)
{
	for (struct list *pos = o->turns.next; pos != &turn->link; pos = pos->next) {
		const struct write_turn *t = list_entry(pos, struct write_turn, link);

		if ((turn->kind == TURN_DIRECT && t->kind == TURN_WRITEBACK) ||
		    (turn->kind == TURN_WRITEBACK && t->kind == TURN_DIRECT && !t->stored) ||
		    (turn->kind == TURN_WRITEBACK && t->kind == TURN_CACHED) || load_needs(turn, t))
			return true;
	}
	return false;
}

int
write_turn_begin(struct node *n, struct write_turn *turn)
{
	struct dfuse *d = n->vol->d;
	struct opened *o = n->opened;
	struct list *pos;
	int rc = 0;

	node_lock(n);
	list_for_each (pos, &o->turns) {
		struct write_turn *earlier = list_entry(pos, struct write_turn, link);

		if (turn->kind == TURN_WRITEBACK && earlier->stored)
			copy_overlap(earlier, turn);
		if (load_needs(earlier, turn))
			earlier->stale = true;
	}
	list_push_back(&o->turns, &turn->link);
	writeback_arrived();
	turn->recorded = turn->kind == TURN_LOAD && o->mapper_nr > 0;
	if (turn->kind == TURN_LOAD && !turn->recorded)
		n->unrecorded = true;
	if (turn->kind == TURN_WRITEBACK) {
		o->written_back_ns = dfuse_now_ns();
		d->mapping_ns = o->written_back_ns;
	}
	if ((!o->shrunk || o->set_by_write) &&
	    (turn->kind == TURN_DIRECT || turn->kind == TURN_CACHED))
		o->set_ns = 0; /* it has the file's lock, which the last setter has released */
	while (rc == 0 && must_wait_locked(o, turn)) {
		node_unlock(n);
		rc = job_await(&o->turns);
		node_lock(n);
	}
	node_unlock(n);
	return rc;
}

static void
mark_stored_locked(struct opened *o, struct write_turn *turn, off_t at)
{
	turn->off = at;
	turn->stored = true;
	for (struct list *pos = turn->link.next; pos != &o->turns; pos = pos->next) {
		struct write_turn *later = list_entry(pos, struct write_turn, link);

		if (later->kind == TURN_WRITEBACK)
			copy_overlap(turn, later);
	}
}

/* A write beyond the kernel's size also outdates the zeros at the end of the last page. */
static int
direct_finish(struct node *n, struct write_turn *turn, off_t at)
{
	off_t end = at + (off_t)turn->size, least;
	struct opened *o = n->opened;
	bool paged, mapped, cached, leftover;
	int rc = 0;

	node_lock(n);
	mark_stored_locked(o, turn, at);
	least = (off_t)n->size.least;
	paged = n->paged;
	mapped = paged && o->mapper_nr > 0;
	leftover = o->bypass.page_io_nr == 1 && o->cached_nr == 0;
	cached = paged || o->cached_nr > 0;
	if (cached)
		size_expect_locked(n, end, request_began_ns());
	node_unlock(n);
	if (paged && leftover) { /* else each further write would have to drop some */
		job_wake(&o->turns);
		rc = pages_evict(n, 0, 0);
		node_lock(n);
		n->paged = rc != 0 || o->bypass.page_io_nr > 1;
		node_unlock(n);
	} else if (paged) {
		job_wake(&o->turns);
		rc = pages_evict(n, MIN(at, least), end - MIN(at, least));
	}
	if (mapped)
		writebacks_await(n->vol->d);
	if (rc == 0 && cached && end > least)
		size_raise(n, end, request_began_ns());
	if (rc != 0)
		pages_distrust(n);
	/* A mapping that is in use could still undo the write. */
	return o->written_back_ns > request_began_ns() ? rc : 0;
}

int
zero_turn_end(struct node *n, struct write_turn *turn, int rc)
{
	struct dfuse *d = n->vol->d;
	bool drops;

	node_lock(n);
	if (rc == 0)
		mark_stored_locked(n->opened, turn, turn->off);
	drops = rc == 0 && n->paged;
	node_unlock(n);
	if (drops) {
		job_wake(&n->opened->turns);
		rc = pages_evict(n, turn->off, (off_t)turn->size);
		writebacks_await(d);
	}
	node_lock(n);
	list_del(&turn->link);
	node_unlock(n);
	job_wake(&n->opened->turns);
	return rc;
}

bool
has_turn_locked(const struct opened *o, enum turn_kind kind)
{
	const struct list *pos;

	list_for_each (pos, &o->turns)
		if (list_entry(pos, struct write_turn, link)->kind == kind)
			return true;
	return false;
}

void
loads_await_locked(struct node *n)
{
	struct opened *o = n->opened;
	bool any = true;
	struct list *pos;

	for (bool first = true; any; first = false) {
		any = false;
		list_for_each (pos, &o->turns) {
			struct write_turn *t = list_entry(pos, struct write_turn, link);

			any |= t->awaited |= first && t->kind == TURN_LOAD;
		}
		node_unlock(n);
		any = any && job_await(&o->turns) == 0;
		node_lock(n);
	}
}

/* The answer to a write keeps the kernel from taking a smaller size, and that to an append brings
 * the old size back. No page may then end in zeros. */
static void
shrunk_finish_locked(struct node *n, struct write_turn *turn, uint64_t end)
{
	struct opened *o = n->opened;
	bool drops;

	if (turn->kind == TURN_DIRECT)
		size_await_locked(n);
	else
		setters_await_locked(n);
	drops = n->paged && turn->kind == TURN_DIRECT;
	while (drops) {
		uint32_t short_nr = o->short_nr;
		off_t least = (off_t)n->size.least;

		node_unlock(n);
		drops = pages_evict(n, least, 0) == 0;
		node_lock(n);
		drops &= short_nr != o->short_nr;
	}
	n->size.most = MAX(n->size.most, end);
	o->lower_to = MAX(o->lower_to, end);
	o->shrunk = n->size.most > n->size.newest || o->lowering_nr > 0;
	turn->setting = size_set_begin_locked(n);
}

/* A write through the cache may hold the lock of a page, so it cannot wait for pages to go. */
int
write_turn_end(struct node *n, struct write_turn *turn, off_t at, int rc)
{
	bool is_call = turn->kind == TURN_DIRECT || turn->kind == TURN_CACHED, others;
	struct opened *o = n->opened;
	off_t off = turn->off;

	if (rc == 0 && turn->kind == TURN_DIRECT)
		rc = direct_finish(n, turn, at);
	else if (is_call)
		pages_distrust(n);
	if (is_call && (rc != 0 || (turn->kind == TURN_CACHED && at != off))) {
		node_attrs_drop(n);
		notify_pages(n, NULL);
	}
	node_lock(n);
	if (is_call && rc == 0)
		size_written_locked(n, off, at, turn->size);
	if (is_call && rc == 0 && o->shrunk)
		shrunk_finish_locked(n, turn, off + turn->size);
	if (is_call) {
		o->overtaken = true;
		o->wrote_ns = dfuse_now_ns();
	}
	turn->counted = is_call && o->cached_nr > 0;
	if (turn->counted) {
		o->unanswered_nr++;
		o->handle_nr++;
		n->refs++;
	}
	list_del(&turn->link);
	others = !list_empty(&o->turns);
	node_unlock(n);
	if (turn->awaited || (others && turn->kind != TURN_LOAD))
		job_wake(&o->turns);
	return rc;
}

void
write_turn_answered(struct node *n, struct write_turn *turn)
{
	size_set_end(turn->setting);
	if (!turn->counted)
		return;
	node_lock(n);
	n->opened->unanswered_nr--;
	n->opened->writer = request_tid();
	n->opened->wrote_ns = dfuse_now_ns();
	node_unlock(n);
	node_close(n);
}
