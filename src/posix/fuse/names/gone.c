/*
 * Files that go between the kernel's lookup and its next request.
 *
 * dfuse then answers ESTALE, and the kernel repeats the system call once. A second ESTALE would
 * reach the program. For a while, every lookup of that name therefore keeps its file open, whoever
 * asks and in whichever directory.
 */
#include "posix/fuse/names/gone.h"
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

/* A name that is cached by time may be older than the call. Any other has led to n during the
 * call, so only a call that needs the contents of n has to begin again. */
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
	return repeats || otherwise == ESTALE ? name_contest(vol->d, n->name_slot) : otherwise;
}

/* The kernel forgets a file without a name once no call uses it. One job waits for all lookups. */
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
