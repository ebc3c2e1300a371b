/*
 * Handles a file that is removed or replaced during a system call, between the kernel's lookup of
 * its name and the next request.
 *
 * dfuse answers that request with ESTALE, and the kernel repeats the system call once. A second
 * ESTALE would reach the program. The name therefore counts as "contested" for CONTESTED_S seconds.
 * Every lookup of a contested name keeps the file open, so that it outlives a removal.
 *
 * The file that has replaced the removed one may need a second id, which also ends in ESTALE. A
 * thread of dfuse therefore looks the name up before the answer, and gets that id instead.
 *
 * dfuse remembers only a hash of the name, its "slot". This therefore applies to all callers, to
 * that name in every directory, and to other names with the same slot.
 */
#include "posix/fuse/names/gone.h"
#include "posix/fuse/names/moved.h"
#include "posix/fuse/node.h"
#include "posix/fuse/serve/serve.h"

enum { CONTESTED_S = 10 };

uint16_t
name_slot(const char *name)
{
	return (il_name_hash(0, name) >> 32) % NAME_SLOT_NR;
}

bool
name_is_contested(const struct dfuse *d, const char *name)
{
	return request_began_ns() < d->contested_ns[name_slot(name)];
}

int
name_contest(struct dfuse *d, uint16_t slot)
{
	d->contested_ns[slot] = dfuse_now_ns() + CONTESTED_S * SECOND_NS;
	return ESTALE;
}

/* A name that the kernel caches for a fixed time may have been outdated before the system call
 * began, so the call must be repeated. Any other name led to n at some moment of the call. That
 * call is repeated only if it needs the contents of n. */
int
gone_error(struct node *n, int otherwise)
{
	struct volume *vol = n->vol;
	bool repeats;

	node_lock(n);
	if (S_ISDIR(n->mode))
		repeats = !n->unlinked && !others_may_write(vol) && vol->cache.dentry_dir > 0;
	else
		repeats = S_ISREG(n->mode) && n->opened == NULL;
	node_unlock(n);
	if (!repeats && otherwise != ESTALE)
		return otherwise;
	if (!S_ISDIR(n->mode))
		replacement_look_up(n);
	return name_contest(vol->d, n->name_slot);
}

/* Wait until the kernel forgets the node, which it does for a removed file once no system call uses
 * it. Only the job of the first lookup waits. Later lookups extend its time limit and return. */
void
contested_hold(struct node *n)
{
	struct dfuse *d = n->vol->d;
	struct opened *o = n->opened;
	bool first;
	int rc = 0;

	node_lock(n);
	first = o->looked_ns == 0;
	o->looked_ns = dfuse_now_ns();
	while (first && rc == 0 && n->refs > o->handle_nr && !serve_ending(d) &&
	       dfuse_now_ns() < o->looked_ns + CONTESTED_S * SECOND_NS) {
		node_unlock(n);
		rc = job_wait(n, SECOND_NS);
		node_lock(n);
	}
	if (first)
		o->looked_ns = 0;
	node_unlock(n);
}
