/*
 * The kernel keeps a name or attributes for as long as dfuse says. dfuse gives it time only under a
 * delegation, never beyond the lease, and records each such answer. A recall makes the kernel drop
 * what the answers have given it.
 *
 * Dropping attributes never waits. Dropping a name waits for the lock of its directory, whose
 * holder may be waiting for another node's recall, which may be waiting for this one. A recall
 * therefore waits no longer than until the kernel would have dropped the name by itself.
 */
#include "posix/fuse/kept.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/dfs/mount/resume.h"

enum {
	KEEP_MS = 1000,
	/* Before Linux 6.2, dropping a name also unmounts what is below it, and breaks getcwd(). */
	NAME_BRIEF_MS = 100,
	TICKS_MS = 20, /* the kernel rounds the time up to its ticks */
	LOOK_NS = 200000,
};

/* One answer. */
struct kept {
	struct list link;         /* of the mount's, oldest first */
	struct kept *next_unsent; /* of its request */
	const struct volume *vol;
	uint64_t by[2]; /* by_of() the delegations; 0: none */
	uint64_t until_ns;
	uint64_t sent_ns; /* 0: not yet */
	pid_t tid;        /* the thread that gets it */
	fuse_ino_t id;    /* the node, or with a name its directory */
	struct il_file *file;
	char name[];
};

static uint64_t
by_of(daos_obj_id_t oid)
{
	return (oid.lo * 0x9e3779b97f4a7c15ULL ^ oid.hi) << 1 | 1;
}

static void
expired_free_locked(struct dfuse *d, uint64_t now_ns)
{
	struct kept *k;

	while ((k = list_first(&d->kept, struct kept, link)) != NULL && k->sent_ns != 0 &&
	       k->until_ns + TICKS_MS * MS_NS < now_ns) {
		list_del(&k->link);
		free(k);
	}
}

/* NULL: nothing may be kept. */
static struct kept *
kept_add_locked(const struct node *n, const char *name, const struct dfs_trust *t, uint32_t most_ms)
{
	uint64_t now_ns = dfuse_now_ns(), end_ns = t->until_ns - TICKS_MS * MS_NS;
	struct kept *k = end_ns > now_ns && n->vol->d->leaving == LEAVING_NOT
			     ? malloc(sizeof(*k) + strlen(name) + 1)
			     : NULL;

	expired_free_locked(n->vol->d, now_ns);
	if (k == NULL)
		return NULL;
	*k = (struct kept){.vol = n->vol,
			   .until_ns = MIN(end_ns, now_ns + most_ms * MS_NS),
			   .sent_ns = now_ns,
			   .id = node_id(n)};
	for (uint32_t i = 0; i < t->nr; i++)
		k->by[i] = by_of(t->by[i]);
	memcpy(k->name, name, strlen(name) + 1);
	list_push_back(&n->vol->d->kept, &k->link);
	return k;
}

static double
kept_answer_locked(struct kept *k)
{
	struct kept **first = request_kept();
	double seconds = k != NULL ? (double)(k->until_ns - k->sent_ns) / SECOND_NS : 0;

	if (k == NULL)
		return 0;
	k->sent_ns = 0;
	k->tid = request_tid();
	k->next_unsent = *first;
	*first = k;
	return seconds;
}

static struct kept_name *
name_of(const struct node *dir, const char *name)
{
	return &dir->vol->d->kept_names[(il_name_hash(node_ino(dir), name) >> 32) % KEPT_NAME_NR];
}

static struct kept *
name_add_locked(const struct node *dir, const char *name, const struct dfs_trust *t)
{
	struct kept *k =
	    kept_add_locked(dir, name, t, dir->vol->d->expires_names ? KEEP_MS : NAME_BRIEF_MS);
	struct kept_name *slot = name_of(dir, name);

	if (k != NULL)
		slot->until_ns = MAX(slot->until_ns, k->until_ns);
	return k;
}

double
keep_name(const struct node *dir, const char *name, daos_obj_id_t oid)
{
	struct dfuse *d = dir->vol->d;
	struct dfs_trust trust;
	double seconds = 0;

	dfuse_lock(d);
	if (name_of(dir, name)->moving_ns < dfuse_now_ns() &&
	    dfs_name_trust(dir->obj, name, oid, &trust))
		seconds = kept_answer_locked(name_add_locked(dir, name, &trust));
	dfuse_unlock(d);
	return seconds;
}

double
keep_attrs_locked(struct node *n)
{
	struct dfs_trust trust;

	return dfs_obj_trust(n->obj, true, &trust)
		   ? kept_answer_locked(kept_add_locked(n, "", &trust, KEEP_MS))
		   : 0;
}

void
keep_data_locked(struct node *n, struct il_file *file)
{
	struct dfs_trust trust;
	struct kept *k =
	    dfs_data_trust(n->obj, &trust) ? kept_add_locked(n, "", &trust, KEEP_MS) : NULL;

	if (k == NULL)
		return;
	if (!il_before(file->read_ms, KEEP_MS))
		file->version++;
	k->file = file;
	file->read_ms = (uint32_t)(k->until_ns / MS_NS) - TICKS_MS;
}

/* overlayfs takes a new temporary name for each attempt, so it cannot repeat a rename. It also
 * allows no other node to change its directories. */
static bool
is_of_overlayfs(const struct node *dir, const char *name)
{
	char dir_name[DFS_MAX_NAME + 1];

	if (name[0] != '#' || name[1 + strspn(name + 1, "0123456789abcdef")] != '\0')
		return false;
	dfs_obj_place(dir->obj, dir_name);
	return strcmp(dir_name, "work") == 0 || strcmp(dir_name, "index") == 0;
}

bool
keep_moved(const struct node *from, const char *name, const struct node *to, const char *new_name)
{
	struct kept_name *slot = name_of(from, name);
	uint64_t now_ns = dfuse_now_ns();
	struct dfs_trust trust;
	bool safe;

	dfuse_lock(from->vol->d);
	safe = slot->until_ns + TICKS_MS * MS_NS < now_ns ||
	       (dfs_name_trust(to->obj, NULL, to->obj->oid, &trust) &&
		trust.until_ns >= slot->until_ns + TICKS_MS * MS_NS &&
		name_add_locked(to, new_name, &trust) != NULL);
	if (!safe)
		slot->moving_ns = now_ns + KEEP_MS * MS_NS;
	dfuse_unlock(from->vol->d);
	return safe || is_of_overlayfs(from, name) || is_of_overlayfs(to, new_name);
}

void
kept_sent(struct dfuse *d, struct kept **first)
{
	uint64_t now_ns;

	if (*first == NULL)
		return;
	now_ns = dfuse_now_ns();
	dfuse_lock(d);
	for (; *first != NULL; *first = (*first)->next_unsent)
		(*first)->sent_ns = now_ns;
	dfuse_unlock(d);
}

void
kept_applied(struct dfuse *d, pid_t tid, uint64_t now_ns)
{
	atomic_store_explicit(&d->requests[(uint32_t)tid % WALKER_NR],
			      (uint64_t)tid << 32 | (uint32_t)(now_ns >> 10), memory_order_relaxed);
}

void
kept_await(struct dfuse *d)
{
	bool any;

	do {
		dfuse_lock(d);
		expired_free_locked(d, dfuse_now_ns());
		any = !list_empty(&d->kept);
		dfuse_unlock(d);
	} while (any && job_wait(&any, TICKS_MS * MS_NS) == 0);
}

void
kept_free(struct dfuse *d)
{
	expired_free_locked(d, UINT64_MAX);
}

/* --- recalls --- */

struct recall {
	struct volume *vol;
	uint64_t by[DELEG_LIST_MAX]; /* sorted */
	uint32_t nr;
	struct list kept; /* copies */
	uint64_t until_ns;
	bool whole; /* it has a copy of every answer */
};

static int
by_compare(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) -
	       (*(const uint64_t *)a < *(const uint64_t *)b);
}

static bool
is_recalled(const struct recall *r, const struct kept *k)
{
	for (int i = 0; i < 2 && k->vol == r->vol && k->by[i] != 0; i++)
		if (bsearch(&k->by[i], r->by, r->nr, sizeof(*r->by), by_compare) != NULL)
			return true;
	return false;
}

static void
copies_free(struct list *copies)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, copies)
		free(list_entry(pos, struct kept, link));
	list_init(copies);
}

/* The answers stay on record, because another recall may need them too. False: one of them is yet
 * to be sent. */
static bool
recall_collect(struct recall *r)
{
	struct dfuse *d = r->vol->d;
	struct list *pos;
	bool sent = true;

	copies_free(&r->kept);
	r->whole = true;
	dfuse_lock(d);
	expired_free_locked(d, dfuse_now_ns());
	list_for_each (pos, &d->kept) {
		const struct kept *k = list_entry(pos, struct kept, link);
		/* NOLINTNEXTLINE: a list has no NULL links */
		size_t bytes = sizeof(*k) + strlen(k->name) + 1;
		struct kept *copy;

		if (!is_recalled(r, k))
			continue;
		if (k->file != NULL) {
			k->file->read_ms = il_now_ms();
			k->file->version++;
			continue;
		}
		sent &= k->sent_ns != 0;
		r->until_ns = MAX(r->until_ns, k->until_ns + TICKS_MS * MS_NS);
		copy = malloc(bytes);
		r->whole &= copy != NULL;
		if (copy != NULL)
			list_push_back(&r->kept, &((struct kept *)memcpy(copy, k, bytes))->link);
	}
	dfuse_unlock(d);
	return sent;
}

int
answer_await(const struct dfuse *d, pid_t tid, uint64_t sent_ns)
{
	int rc = 0;

	while (rc == 0 && tid != 0 && dfuse_now_ns() < sent_ns + APPLY_MS * MS_NS) {
		uint64_t last = d->requests[(uint32_t)tid % WALKER_NR];

		if ((last >> 32 == (uint32_t)tid && (int32_t)(last - (sent_ns >> 10)) > 0) ||
		    !caller_may_run(tid))
			break;
		rc = job_wait(&rc, LOOK_NS);
	}
	return rc;
}

struct expiry {
	struct notice notice;
	struct list names;
};

static void
names_expire(struct dfuse *d, struct notice *notice)
{
	struct list *pos, *names = &((struct expiry *)notice)->names;

	list_for_each (pos, names) {
		const struct kept *k = list_entry(pos, struct kept, link);

		name_expire(d, k->id, k->name);
	}
	copies_free(names);
}

/* Returns whether the kernel has dropped everything. */
static bool
recall_notify(struct recall *r)
{
	struct dfuse *d = r->vol->d;
	struct expiry *e = malloc(sizeof(*e));
	struct list *pos, *next;
	uint64_t until_ns = 0;

	if (e == NULL)
		return false;
	e->notice = (struct notice){.send = names_expire};
	list_init(&e->names);
	list_for_each_safe (pos, next, &r->kept) {
		struct kept *k = list_entry(pos, struct kept, link);

		if (k->name[0] == '\0') {
			fuse_lowlevel_notify_inval_inode(d->session, k->id, -1, 0);
			continue;
		}
		until_ns = MAX(until_ns, k->until_ns + TICKS_MS * MS_NS);
		list_del(&k->link);
		list_push_back(&e->names, &k->link);
	}
	if (r->whole)
		r->until_ns = until_ns;
	if (until_ns != 0 && d->expires_names)
		return notify_until(d, &e->notice, until_ns) && r->whole;
	copies_free(&e->names);
	free(e);
	return false;
}

void
kept_recall(void *vol, const daos_obj_id_t *oids, uint32_t nr)
{
	struct recall r = {.vol = vol, .nr = nr};
	struct dfuse *d = r.vol->d;
	uint64_t now_ns;
	bool dropped;

	if (serve_ending(d))
		return;
	for (uint32_t i = 0; i < nr; i++)
		r.by[i] = by_of(oids[i]);
	qsort(r.by, nr, sizeof(*r.by), by_compare);
	list_init(&r.kept);
	while (!recall_collect(&r) && job_wait(&r, LOOK_NS) == 0)
		;
	for (struct list *pos = r.kept.prev; pos != &r.kept; pos = pos->prev) {
		const struct kept *k = list_entry(pos, struct kept, link);

		answer_await(d, k->tid, k->sent_ns);
	}
	dropped = r.until_ns == 0 || recall_notify(&r);
	while (!dropped && (now_ns = dfuse_now_ns()) < r.until_ns && !serve_ending(d))
		job_wait(&r, r.until_ns - now_ns);
	copies_free(&r.kept);
}
