/*
 * Files that go between the kernel's lookup and its next request.
 *
 * dfuse then answers ESTALE, and the kernel repeats the system call once. A second ESTALE would
 * reach the program. For a while, every lookup of that name therefore keeps its file open, whoever
 * asks and in whichever directory.
 */
#include "posix/fuse/dfuse.h"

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

static struct last_lookup *
last_lookup_of(struct dfuse *d)
{
	return &d->last_lookups[(uint32_t)request_tid() % THREAD_SLOT_NR];
}

void
lookups_end(struct dfuse *d)
{
	last_lookup_of(d)->file = 0;
}

/*
 * For a rename the kernel looks both names up. If another client makes the same rename in between,
 * both lead to one file, and the kernel reports success without a request. ESTALE makes it begin
 * again. If the same then happens once more, the call has two paths, and ENOENT for the second one
 * makes the kernel send its request.
 */
int
lookup_check_move(const struct node *dir, const char *name, struct node *n)
{
	struct dfuse *d = dir->vol->d;
	struct last_lookup *last = last_lookup_of(d);
	const uint64_t file = n != NULL ? node_id(n) * 0x9e3779b97f4a7c15ULL + request_tid() : 0;
	const uint64_t hash = il_name_hash(node_ino(dir), name) + request_tid();
	bool moved = n != NULL && last->file == file && last->name != hash && request_tid() > 0;
	struct node *other = moved ? node_by_name(dir, name) : NULL;
	const bool again = last->refused == hash;

	if (other != NULL)
		node_forget(other, 1);
	/* The kernel is only checking its entry. It ignores an error, and looks the name up anew.
	 */
	if (other != NULL && other != n) {
		last->repeated = hash;
		return 0;
	}
	moved &= other == NULL || last->repeated == hash;
	last->repeated = 0;
	last->file = file;
	last->name = hash;
	if (again || n == NULL)
		last->refused = 0;
	else if (moved)
		last->refused = hash;
	return !moved ? 0 : again ? ENOENT : name_contest(d, name_slot(name));
}
