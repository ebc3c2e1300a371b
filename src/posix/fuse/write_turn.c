/* See write_turn.h. */
#include "posix/fuse/write_turn.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

static void
copy_overlap(const struct write_turn *from, struct write_turn *to)
{
	off_t start = MAX(from->off, to->off);
	off_t end = MIN(from->off + (off_t)from->size, to->off + (off_t)to->size);

	if (start < end)
		memcpy(to->data + (start - to->off), from->data + (start - from->off), end - start);
}

static bool
must_wait_locked(const struct opened *o, const struct write_turn *turn)
{
	for (struct list *pos = o->turns.next; pos != &turn->link; pos = pos->next) {
		const struct write_turn *earlier = list_entry(pos, struct write_turn, link);

		if (earlier->of_pages != turn->of_pages && !earlier->stored)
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

	dfuse_lock(d);
	list_for_each (pos, &o->turns) {
		const struct write_turn *earlier = list_entry(pos, struct write_turn, link);

		if (turn->of_pages && earlier->stored)
			copy_overlap(earlier, turn);
	}
	list_push_back(&o->turns, &turn->link);
	while (rc == 0 && must_wait_locked(o, turn)) {
		dfuse_unlock(d);
		rc = job_await(&o->turns);
		dfuse_lock(d);
	}
	dfuse_unlock(d);
	return rc;
}

/* Returns whether the kernel may have loaded old contents meanwhile. */
static bool
mark_stored(struct node *n, struct write_turn *turn, off_t at)
{
	struct opened *o = n->opened;
	bool loaded;

	dfuse_lock(n->vol->d);
	turn->off = at;
	turn->stored = true;
	for (struct list *pos = turn->link.next; pos != &o->turns; pos = pos->next) {
		struct write_turn *later = list_entry(pos, struct write_turn, link);

		if (later->of_pages)
			copy_overlap(turn, later);
	}
	loaded = o->pages_read;
	dfuse_unlock(n->vol->d);
	return loaded;
}

int
write_turn_end(struct node *n, struct write_turn *turn, off_t at, int rc)
{
	struct opened *o = n->opened;
	bool others, dropped = true;

	if (rc == 0 && !turn->of_pages && mark_stored(n, turn, at)) {
		job_wake(&o->turns);
		dropped = notify_range(n, at, (off_t)turn->size);
	}
	dfuse_lock(n->vol->d);
	list_del(&turn->link);
	others = !list_empty(&o->turns);
	if (!dropped && o->mapper_nr > 0)
		rc = EIO; /* a mapping could still undo the write */
	dfuse_unlock(n->vol->d);
	if (others)
		job_wake(&o->turns);
	return rc;
}
