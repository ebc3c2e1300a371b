/*
 * The kernel ignores an answer with a smaller size if a notification or another answer has
 * *overtaken* it. This file records those, and fails a seek that would get the former size.
 */
#include <sys/param.h>
#include <sys/syscall.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/size/size.h"
#include "posix/fuse/serve/serve.h"

/* Under the node's lock. */
struct overtaking {
	pid_t asker; /* the thread that last got attributes; when it did, and when another did */
	uint64_t asker_ns, other_asker_ns;
	pid_t fresh_asker; /* no notification has come since this thread's last answer */

	_Atomic uint32_t drop_nr;     /* notifications about its pages that are under way */
	_Atomic uint64_t notified_ns; /* when the kernel has last heard of it in a notification */
	uint64_t overtakes_ns;        /* it may have overtaken the requests that began until then */
	/* The kernel keeps this size if a notification overtakes the answer that is to lower it, at
	 * answered_ns. That time is UINT64_MAX if none has gone out, or one may have been
	 * overtaken. */
	uint64_t former_size, answered_ns;
};

struct mechanism overtaking_mechanism = {.bytes = sizeof(struct overtaking)};

static struct overtaking *
overtaking_of(const struct opened *o)
{
	return mechanism_state(o, &overtaking_mechanism);
}

/* --- other answers --- */

static uint64_t
other_asker_ns_locked(const struct opened *o)
{
	struct overtaking *v = overtaking_of(o);

	return v->asker > 0 && v->asker == request_tid() ? v->other_asker_ns : v->asker_ns;
}

bool
has_other_askers_locked(const struct opened *o)
{
	return request_began_ns() < other_asker_ns_locked(o) + APPLY_MS * MS_NS;
}

void
asker_note_locked(struct opened *o)
{
	struct overtaking *v = overtaking_of(o);

	v->other_asker_ns = other_asker_ns_locked(o);
	v->asker = request_tid();
	v->asker_ns = dfuse_now_ns();
}

void
asker_note_fresh_locked(struct opened *o)
{
	overtaking_of(o)->fresh_asker = request_tid();
}

/* --- notifications --- */

void
overtaking_note(struct opened *o)
{
	overtaking_of(o)->notified_ns = dfuse_now_ns();
}

uint64_t
last_overtaking_ns(const struct opened *o)
{
	return overtaking_of(o)->notified_ns;
}

void
size_note_overtaken(struct opened *o)
{
	short_loads_disturb(o);
	overtaking_note(o);
}

void
size_notification_begin(struct node *n)
{
	overtaking_of(n->opened)->drop_nr++;
}

void
size_notification_end(struct node *n)
{
	size_note_overtaken(n->opened);
	size_note_notified(n);
	overtaking_of(n->opened)->drop_nr--;
}

bool
is_notifying(const struct opened *o)
{
	return overtaking_of(o)->drop_nr > 0;
}

bool
may_have_dropped_since_locked(const struct opened *o, uint64_t ns)
{
	const struct overtaking *v = overtaking_of(o);

	return v->drop_nr > 0 || v->notified_ns > ns || v->asker_ns + APPLY_MS * MS_NS > ns;
}

void
size_note_notified(struct node *n)
{
	const bool may_be_unread = S_ISREG(n->mode) && n->opened != NULL &&
				   (n->vol->d->device == 0 || n->size.truncated_s != 0) &&
				   requests_are_arriving(n->vol->d);
	const uint64_t now_ns = dfuse_now_ns();
	struct opened *o;

	node_lock(n);
	o = n->opened;
	if (o != NULL) {
		overtaking_of(o)->fresh_asker = 0;
		overtaking_of(o)->overtakes_ns =
		    MAX(overtaking_of(o)->overtakes_ns,
			now_ns + (may_be_unread ? APPLY_MS * MS_NS : 0));
		if (overtaking_of(o)->answered_ns != UINT64_MAX &&
		    now_ns < overtaking_of(o)->answered_ns + APPLY_MS * MS_NS)
			overtaking_of(o)->answered_ns = UINT64_MAX;
	}
	node_unlock(n);
}

bool
is_overtaken_locked(const struct opened *o)
{
	struct overtaking *v = overtaking_of(o);

	return v->drop_nr > 0 || (request_began_ns() <= v->overtakes_ns &&
				  (v->fresh_asker <= 0 || v->fresh_asker != request_tid()));
}

/* --- seeks to the end --- */

static bool
may_keep_former_size_locked(const struct opened *o)
{
	struct overtaking *v = overtaking_of(o);

	return v->answered_ns == UINT64_MAX ||
	       request_began_ns() < v->answered_ns + APPLY_MS * MS_NS;
}

void
former_size_note_locked(struct node *n)
{
	struct opened *o = n->opened;
	struct overtaking *v = overtaking_of(o);

	v->former_size = MAX(may_keep_former_size_locked(o) ? v->former_size : 0, n->size.most);
	v->answered_ns = UINT64_MAX;
}

void
former_size_note_answer_locked(struct opened *o)
{
	overtaking_of(o)->answered_ns = dfuse_now_ns();
}

void
former_size_forget_locked(struct opened *o)
{
	overtaking_of(o)->former_size = 0;
}

/* A read sends the same request through a cached handle, and its loads have their own check. No
 * write disturbs a seek, which has the lock of the inode. */
int
size_check_seek(struct handle *h, struct file_state *state)
{
	struct node *n = h->node;
	struct kernel_size *s = &n->size;
	struct opened *o = n->opened;
	struct overtaking *v = overtaking_of(o);
	unsigned long args[SYSCALL_ARG_NR];
	bool is_ignored;
	long call;

	node_lock(n);
	if (!others_may_write(n->vol) || v->former_size <= state->size ||
	    !may_keep_former_size_locked(o) || has_page_io_locked(o, PAGE_IO_CACHED)) {
		node_unlock(n);
		return 0;
	}
	is_ignored = is_overtaken_locked(o) || is_raising_locked(o) || state->size != s->newest;
	s->too_large |= is_ignored && s->most > s->newest;
	if (!is_ignored && v->answered_ns == UINT64_MAX)
		v->answered_ns = dfuse_now_ns();
	if (!is_ignored && state->setting == NULL)
		state->setting = size_set_begin_locked(n);
	node_unlock(n);
	if (!is_ignored || h->direct)
		return is_ignored ? EINTR : 0;
	call = caller_syscall_settled(caller_id(n->vol->d, request_tid()), args);
	return call < 0 || call == SYS_lseek ? EINTR : 0;
}
