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
enum { CLOSE_S = 15 };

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
	    "a program was killed while it wrote '%s', and bytes %" PRIu64 " to %" PRIu64
	    " may have zeros or old data. The file was not cut there (%s); write that part again",
	    name, gap, end - 1, reason);
	user_tell(n->vol->d, text);
}

/* The user of the segment can write anything into it, so the range is only what to ask about. */
static void
write_finish(struct handle *h, struct il_write *w, uint64_t name, bool last)
{
	struct dc_dead_write dead = {
	    .name = name, .range = {.rg_idx = w->off, .rg_len = w->len}, .cut = w->cut};
	const uint64_t off = dead.range.rg_idx, end = off + dead.range.rg_len;
	const bool is_late = dead.cut != UINT64_MAX;
	struct node *n = h->node;
	int rc = 0;

	if (!last)
		request_grace(CLOSE_S * SECOND_NS);
	if (dead.range.rg_len <= IL_CALL_BYTES_MAX && off <= INT64_MAX - dead.range.rg_len)
		rc = dfs_write_abandon(h->obj, &dead);
	node_changed(n);
	node_attrs_drop(n);
	if (rc != 0 && !last) {
		if (w->name == name)
			w->cut = MIN(dead.cut, end);
		return;
	}
	if (!atomic_compare_exchange_strong(&w->name, &name, 0))
		return;
	if (rc != 0)
		gap_tell(n, off, end, strerror(rc));
	else if (dead.is_longer)
		gap_tell(n, dead.cut, end, "other data may follow");
	else if (dead.was_longer && is_late) /* another job may have seen the size meanwhile */
		gap_tell(n, dead.cut, end, "or only after the program had ended");
}

void
bypass_killed_finish(struct handle *h, bool last)
{
	struct node *n = h->node;
	struct il_shared *segment = NULL;

	if ((h->flags & O_ACCMODE) == O_RDONLY)
		return;
	node_lock(n);
	if (h->user != HANDLE_KERNEL && n->opened->bypass.file != NULL && n->opened->bypass.written)
		segment = n->opened->bypass.segment;
	node_unlock(n);
	for (uint32_t i = 0; segment != NULL && i < IL_WRITE_NR; i++) {
		struct il_write *w = &segment->writes[i];
		const uint64_t name = w->name;

		if (name != 0 && w->ino == node_ino(n) && !il_is_held(&w->running) &&
		    w->name == name)
			write_finish(h, w, name, last);
	}
}
