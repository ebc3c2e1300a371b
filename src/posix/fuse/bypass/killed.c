/*
 * The direct writes of processes that were killed. The chunks of a write travel side by side, so
 * the last may have arrived without the first. A library publishes each write, and when the dying
 * process closes the file, dfuse has the servers take back what lies beyond the first gap.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "client/dfs/data/abandon.h"
#include "posix/fuse/dfuse.h"

/* The process cannot end before its close is answered. After this time, the release goes on. */
enum { CLOSE_S = 15, POLL_MS = 5 };

void
bypass_writes_init(struct il_shared *segment)
{
	pthread_mutexattr_t attr;

	if (segment == NULL || segment->write_nr == IL_WRITE_NR)
		return;
	pthread_mutexattr_init(&attr);
	pthread_mutexattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&attr, PTHREAD_MUTEX_ROBUST);
	for (struct il_write *w = segment->writes; w < segment->writes + IL_WRITE_NR; w++) {
		pthread_mutex_init(&w->running, &attr);
		w->name = 0;
	}
	pthread_mutexattr_destroy(&attr);
	segment->write_nr = IL_WRITE_NR;
}

static void
gap_tell(struct node *n, uint64_t gap, uint64_t end, const char *reason)
{
	char name[DFS_MAX_NAME + 1] = "", text[DFS_MAX_NAME + 320];

	node_parent_id(n, name);
	snprintf(
	    text, sizeof(text),
	    "a program was interrupted or killed while it wrote '%s', and bytes %" PRIu64
	    " to %" PRIu64
	    " may have zeros or old data. The file was not cut there (%s); write that part again",
	    name, gap, end - 1, reason);
	user_tell(n->vol->d, text);
}

static void
skipped_set(struct node *n, uint64_t off, uint64_t end)
{
	node_lock(n);
	n->opened->bypass.skipped_off = off;
	n->opened->bypass.skipped_end = end;
	node_unlock(n);
}

/* A library moves the position before it writes, and dfuse cannot move it back. A program that
 * shares the descriptor therefore goes on behind the killed write. */
static void
skipped_check(struct handle *h, uint64_t off, uint64_t end)
{
	struct node *n = h->node;
	char byte;
	d_iov_t iov = {.iov_buf = &byte, .iov_buf_len = 1, .iov_len = 1};
	daos_size_t got = 0;
	dfs_obj_t *obj;

	if (dfs_dup(n->vol->dfs, h->obj, O_RDWR, &obj) != 0)
		return;
	if (dfs_read(n->vol->dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, end - 1, &got,
		     NULL) == 0 &&
	    got > 0) {
		skipped_set(n, 0, 0);
		if (byte == 0)
			gap_tell(n, off, end, "or a later write has begun behind that range");
	}
	dfs_release(obj);
}

/* The user of the segment can write anything into it, so the range is only what to ask about. */
static void
write_finish(struct node *n, dfs_obj_t *obj, struct il_write *w, uint64_t name, bool last)
{
	struct dc_dead_write dead = {
	    .name = name, .range = {.rg_idx = w->off, .rg_len = w->len}, .cut = w->cut};
	const uint64_t off = dead.range.rg_idx, end = off + dead.range.rg_len;
	const bool is_late = w->is_late;
	int rc = 0;

	if (w->name != name) /* the range may be that of a later write */
		return;
	if (!last)
		request_grace(CLOSE_S * SECOND_NS);
	if (dead.range.rg_len <= IL_CALL_BYTES_MAX && off <= INT64_MAX - dead.range.rg_len)
		rc = dfs_write_abandon(obj, &dead);
	node_changed(n);
	node_attrs_drop(n);
	if (rc != 0 && !last) {
		if (w->name == name) {
			w->cut = dead.cut;
			w->is_late = true;
		}
		return;
	}
	if (!atomic_compare_exchange_strong(&w->name, &name, 0) || off == end)
		return;
	if (rc != 0)
		gap_tell(n, off, end, strerror(rc));
	else if (dead.is_longer)
		gap_tell(n, dead.cut, end, "other data may follow");
	else if (dead.was_longer && is_late) /* another job may have seen the size meanwhile */
		gap_tell(n, dead.cut, end, "or only after the program had ended");
	else if (dead.cut < end)
		skipped_set(n, dead.cut, end);
}

static uint64_t
killed_name(const struct il_write *w)
{
	const uint64_t name = w->name;

	return name != 0 && !il_is_held(&w->running) && w->name == name ? name : 0;
}

bool
bypass_has_write(const struct il_shared *segment, const struct node *n)
{
	for (const struct il_write *w = segment->writes; w < segment->writes + IL_WRITE_NR; w++)
		if (w->name != 0 && w->ino == node_ino(n))
			return true;
	return false;
}

/* Another thread has closed the descriptor during this write, so no close would follow a kill. */
static void
write_await(struct il_write *w)
{
	const uint64_t name = w->name;

	while (name != 0 && w->name == name && il_is_held(&w->running) &&
	       dfuse_now_ns() < request_began_ns() + CLOSE_S * SECOND_NS &&
	       job_wait(w, POLL_MS * MS_NS) == 0)
		if (killed_name(w) == name)
			w->is_late = true;
}

static void
writes_finish(struct handle *h, struct il_shared *segment, bool last, bool closes_file)
{
	for (struct il_write *w = segment->writes; w < segment->writes + IL_WRITE_NR; w++) {
		uint64_t name;

		if (w->name == 0 || w->ino != node_ino(h->node))
			continue;
		if (closes_file)
			write_await(w);
		name = killed_name(w);
		if (name != 0 && w->ino == node_ino(h->node))
			write_finish(h->node, h->obj, w, name, last);
	}
}

void
bypass_killed_finish(struct handle *h, bool last)
{
	struct node *n = h->node;
	struct bypass_file b;

	if ((h->flags & O_ACCMODE) == O_RDONLY)
		return;
	node_lock(n);
	b = n->opened->bypass;
	b.written &= h->user != HANDLE_KERNEL && b.file != NULL;
	node_unlock(n);
	if (b.skipped_end != 0 && !last)
		skipped_check(h, b.skipped_off, b.skipped_end);
	if (b.written)
		writes_finish(h, b.segment, last,
			      last && h->user == HANDLE_LIBRARY && b.library_nr == 1);
	if (b.described != NULL && !(b.written && b.described == b.segment))
		writes_finish(h, b.described, last, false);
}

struct search {
	uint64_t ino;
	struct node *node; /* open, if there is obj */
	dfs_obj_t *obj;
};

static void
writer_find(struct handle *h, void *arg)
{
	struct search *s = arg;
	struct node *n = h->node;
	dfs_obj_t *obj;

	if (s->obj != NULL || node_ino(n) != s->ino || (h->flags & O_ACCMODE) == O_RDONLY ||
	    dfs_dup(n->vol->dfs, h->obj, O_RDWR, &obj) != 0)
		return;
	*s = (struct search){.ino = s->ino, .node = n, .obj = obj};
	n->opened->handle_nr++;
	n->refs++;
}

/* A dying process may close its lock file first. Guests do not write directly beside locks. */
void
bypass_killed_await(struct node *n, bool (*locks)(struct node *n, pid_t pid))
{
	struct dfuse *d = n->vol->d;

	for (uint32_t i = 0; d->bypass.shared != NULL && i < IL_WRITE_NR; i++) {
		struct il_write *w = &d->bypass.shared->writes[i];
		const uint64_t name = killed_name(w);
		struct search s = {0};

		if (name == 0 || (w->ino != node_ino(n) && w->pid != 0 && !locks(n, w->pid)))
			continue;
		s.ino = w->ino;
		handles_visit(d, writer_find, &s);
		if (s.obj == NULL)
			continue;
		write_finish(s.node, s.obj, w, name, true);
		dfs_release(s.obj);
		node_close(s.node);
	}
}
