/*
 * The requests of one system call.
 *
 * A file or directory may go between the kernel's lookup and its next request. dfuse then answers
 * ESTALE, and the kernel repeats the system call once, with a lookup of every name of the path. A
 * second ESTALE would reach the program, so dfuse remembers what it has told each thread.
 */
#include "posix/fuse/dfuse.h"

enum {
	JUST_NS = 1000000, /* a lookup and the kernel's next request belong to one system call */
	RETRY_MS = 200,    /* so do an ESTALE and the kernel's second walk */
	SLOW_RETRY_MS = 10000, /* the same if that walk has to wait for another node */
	/* Of the file in that walk, which also checks each entry that another thread has made. */
	RETRY_LOOKUPS = 8,
};

static struct walker *
walker_locked(fuse_req_t req)
{
	pid_t pid = fuse_req_ctx(req)->pid;
	struct walker *w = &dfuse_of(req)->walkers[(uint32_t)pid % WALKER_NR];

	if (w->pid != pid)
		*w = (struct walker){.pid = pid};
	return w;
}

static struct walker
walker_get(fuse_req_t req)
{
	struct walker w;

	dfuse_lock(dfuse_of(req));
	w = *walker_locked(req);
	dfuse_unlock(dfuse_of(req));
	return w;
}

void
walker_looked(fuse_req_t req, struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct walker *w;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	w->looked_ino = n->changed_ns < request_began_ns() ? node_ino(n) : 0;
	w->looked_ns = now_ns;
	w->echoed = false;
	dfuse_unlock(dfuse_of(req));
}

bool
walker_just_looked(fuse_req_t req, struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct walker *w;
	bool just;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	just = w->pid != 0 && !w->echoed && w->looked_ino == node_ino(n) &&
	       now_ns - w->looked_ns < JUST_NS && n->changed_ns < w->looked_ns;
	w->echoed |= just;
	dfuse_unlock(dfuse_of(req));
	return just;
}

static bool
retries(const struct walker *w)
{
	uint64_t limit_ms = w->open_nr < RETRY_LOOKUPS ? SLOW_RETRY_MS : RETRY_MS;

	return w->stale_ino != 0 && dfuse_now_ns() - w->stale_ns < limit_ms * MS_NS;
}

struct walker
walker_opened(fuse_req_t req)
{
	struct walker w;

	dfuse_lock(dfuse_of(req));
	walker_locked(req)->open_nr++;
	w = *walker_locked(req);
	dfuse_unlock(dfuse_of(req));
	return w;
}

/* On a busy machine the thread may not run for seconds. A call with two paths needs its first file
 * for a moment after it has looked up the second. */
void
walker_await(struct node *n, const struct walker *then)
{
	struct dfuse *d = n->vol->d;
	const struct walker *w = &d->walkers[(uint32_t)then->pid % WALKER_NR];
	uint64_t until_ns = dfuse_now_ns() + SLOW_RETRY_MS * MS_NS;
	bool needs = true;

	while (needs && job_wait(n, RETRY_MS * MS_NS) == 0 && !serve_ending(d) &&
	       dfuse_now_ns() < until_ns) {
		dfuse_lock(d);
		needs =
		    w->pid != then->pid || (w->stale_ino != 0 && w->stale_ns == then->stale_ns &&
					    w->open_nr == then->open_nr);
		dfuse_unlock(d);
	}
}

bool
walker_retries(fuse_req_t req)
{
	struct walker w = walker_get(req);

	return retries(&w);
}

bool
walker_may_retry(fuse_req_t req)
{
	struct walker w = walker_get(req);

	return w.stale_ino != 0 && request_began_ns() < w.stale_ns + SLOW_RETRY_MS * MS_NS;
}

/* n NULL: the system call is over. */
static void
walker_stale(fuse_req_t req, const struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct walker *w;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	w->stale_ino = n != NULL ? node_ino(n) : 0;
	if (n != NULL)
		w->stale_ns = now_ns;
	w->open_nr = 0;
	w->echoed = true;
	w->looked_ino = 0;
	dfuse_unlock(dfuse_of(req));
}

/* A second walk can end at the same node: through /proc/PID/fd, or in the working directory. */
int
stale_once(fuse_req_t req, const struct node *n, int otherwise)
{
	bool again = walker_get(req).stale_ino == node_ino(n);

	walker_stale(req, again ? NULL : n);
	return again ? otherwise : ESTALE;
}

void
walker_done(fuse_req_t req)
{
	walker_stale(req, NULL);
}

bool
walker_has_looked(fuse_req_t req, struct node *n)
{
	struct walker w = walker_get(req);

	return w.pid != 0 && w.looked_ino == node_ino(n) &&
	       dfuse_now_ns() - w.looked_ns < JUST_NS && n->changed_ns < w.looked_ns;
}

bool
walker_renames_again(fuse_req_t req, const struct node *dir, const char *name)
{
	uint64_t hash = il_name_hash(node_ino(dir), name);
	struct walker *w;
	bool again;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	again = w->moving == hash;
	w->moving = again ? 0 : hash;
	dfuse_unlock(dfuse_of(req));
	return again;
}
