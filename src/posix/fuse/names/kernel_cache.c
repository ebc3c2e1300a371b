/*
 * The kernel keeps a name or attributes for as long as dfuse says. dfuse gives it time only under a
 * delegation, never beyond the lease, and records each such answer. A recall makes the kernel drop
 * what the answers have given it.
 *
 * Dropping attributes never waits. Dropping a name waits for the lock of its directory, whose
 * holder may be waiting for another node's recall, which may be waiting for this one. A recall
 * therefore waits no longer than until the kernel would have dropped the name by itself. That time
 * counts from when the asking thread next runs, so the record of a name is kept much longer.
 *
 * That is why a name is brief. Only those of a batch of new files last longer: the batch has
 * recalled the directory from all other nodes, so no change in it waits for their names.
 *
 * Each thread has a log of its answers, and holds that log's lock from the check of a delegation
 * until the answer is on record. libdfs stops trusting a delegation before its recall goes through
 * all logs, so the recall either finds an answer or has prevented it.
 */
#include "posix/fuse/names/kernel_cache.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"
#include "proto/leases.h"

enum {
	KEEP_MS = 1000,
	LATE_MS = KEEP_MS - NAME_MS, /* a thread is assumed to have applied a name by then */
	BATCH_MS = 600,              /* for the names of a batch */
	BATCH_NR = 16,               /* new files in a row, with no rename between them */
	BRIEF_ONLY_MS = 60000,       /* no batch follows for so long when a rename waited for one */
	POLL_NS = 200000,
	LOG_NR = DFUSE_THREADS_DEFAULT, /* further threads share them */
};

_Static_assert((BATCH_MS + TICKS_MS + 2 * DELEG_WAIT_MS) * MS_NS < LEASE_VALID_NS(DELEG_LEASE_MS),
	       "a lease that is renewed in time covers any name that a rename brings along");

/* One answer. */
struct cache_entry {
	struct list link;                /* of its log, oldest first */
	struct cache_entry *next_unsent; /* of its request */
	const struct volume *vol;
	uint64_t by[2]; /* by_of() the delegations; 0: none */
	uint64_t until_ns;
	uint64_t sent_ns; /* 0: not yet */
	pid_t tid;        /* the thread that gets it */
	uint32_t most_ms; /* for which the kernel keeps it from then on */
	fuse_ino_t id;    /* the node, or with a name its directory */
	struct il_file *file;
	char name[];
};

struct answer_log {
	pthread_mutex_t lock;
	struct list entries;
	uint32_t entry_nr[NAME_SLOT_NR]; /* by a hash of their delegations */
};

struct kernel_cache {
	struct answer_log *_Atomic logs[LOG_NR]; /* NULL until its thread needs it */
	_Atomic uint32_t batch_recall_nr;       /* recalls that are dropping the names of batches */
	_Atomic pid_t changers[THREAD_SLOT_NR]; /* threads that have changed names meanwhile */
	_Atomic uint64_t brief_only_ns;         /* until then, new files form no batch */
};

/* Lock the log of this thread. NULL: there is no memory for one. */
static struct answer_log *
log_lock(struct dfuse *d)
{
	struct answer_log *_Atomic *place = &d->kernel_cache->logs[job_thread_idx() % LOG_NR];
	struct answer_log *log;

	if (*place == NULL && (log = calloc(1, sizeof(*log))) != NULL) {
		log->lock = BRIEF_LOCK;
		list_init(&log->entries);
		if (!atomic_compare_exchange_strong(place, &(struct answer_log *){NULL}, log))
			free(log);
	}
	log = *place;
	if (log != NULL)
		pthread_mutex_lock(&log->lock);
	return log;
}

static void
log_unlock(struct answer_log *log)
{
	if (log != NULL)
		pthread_mutex_unlock(&log->lock);
}

static uint64_t
by_of(daos_obj_id_t oid)
{
	return (oid.lo * 0x9e3779b97f4a7c15ULL ^ oid.hi) << 1 | 1;
}

static uint32_t
slot_of(uint64_t by)
{
	return (by * 0xff51afd7ed558ccdULL >> 32) % NAME_SLOT_NR;
}

static void
count_locked(struct answer_log *log, const struct cache_entry *k, int delta)
{
	for (int i = 0; i < 2 && k->by[i] != 0; i++)
		log->entry_nr[slot_of(k->by[i])] += delta;
}

static uint64_t
record_end_ns(const struct cache_entry *k)
{
	return k->sent_ns + (k->most_ms + (k->name[0] != '\0' ? LATE_MS : 0) + TICKS_MS) * MS_NS;
}

static void
expired_free_locked(struct answer_log *log, uint64_t now_ns)
{
	struct cache_entry *k;

	while ((k = list_first(&log->entries, struct cache_entry, link)) != NULL &&
	       k->sent_ns != 0 && record_end_ns(k) < now_ns) {
		count_locked(log, k, -1);
		list_del(&k->link);
		free(k);
	}
}

/* NULL: nothing may be kept. */
static struct cache_entry *
entry_add_locked(struct answer_log *log, const struct node *n, const char *name,
		 const struct dfs_trust *t, uint32_t most_ms)
{
	uint64_t now_ns = dfuse_now_ns(), end_ns = t->until_ns - TICKS_MS * MS_NS;
	struct cache_entry *k = log != NULL && end_ns > now_ns && n->vol->d->leaving == LEAVING_NOT
				    ? malloc(sizeof(*k) + strlen(name) + 1)
				    : NULL;

	if (k == NULL)
		return NULL;
	expired_free_locked(log, now_ns);
	*k = (struct cache_entry){.vol = n->vol,
				  .until_ns = MIN(end_ns, now_ns + most_ms * MS_NS),
				  .sent_ns = now_ns,
				  .most_ms = most_ms,
				  .id = node_id(n)};
	for (uint32_t i = 0; i < t->nr; i++)
		k->by[i] = by_of(t->by[i]);
	memcpy(k->name, name, strlen(name) + 1);
	count_locked(log, k, 1);
	list_push_back(&log->entries, &k->link);
	return k;
}

static double
entry_answer_locked(struct cache_entry *k)
{
	struct cache_entry **first = request_cache_entries();
	double seconds = k != NULL ? (double)(k->until_ns - k->sent_ns) / SECOND_NS : 0;

	if (k == NULL)
		return 0;
	k->sent_ns = 0;
	k->tid = request_tid();
	k->next_unsent = *first;
	*first = k;
	return seconds;
}

static struct cache_entry *
name_add_locked(struct answer_log *log, struct node *dir, const char *name,
		const struct dfs_trust *t, uint32_t most_ms)
{
	dir->name_cached_ns = dfuse_now_ns();
	if (!deleg_is_part(t->by[0]))
		dir->file_cached_ns = dir->name_cached_ns;
	return entry_add_locked(log, dir, name, t, most_ms);
}

/* Count a new file. Return for how long the name in the running request's answer may be kept. */
static uint32_t
name_ms_locked(struct node *dir)
{
	uint64_t now_ns;

	if (request_opcode() != FUSE_CREATE || !dir->vol->d->expires_names)
		return NAME_MS;
	now_ns = dfuse_now_ns();
	dir->made_nr =
	    now_ns < dir->made_ns + BATCH_MS * MS_NS ? MIN(dir->made_nr + 1, BATCH_NR) : 1;
	dir->made_ns = now_ns;
	if (dir->made_nr < BATCH_NR || now_ns < dir->vol->d->kernel_cache->brief_only_ns)
		return NAME_MS;
	dir->batch_ns = now_ns;
	return BATCH_MS;
}

double
keep_name(struct node *dir, const char *name, daos_obj_id_t oid)
{
	struct answer_log *log;
	struct dfs_trust trust;
	double seconds = 0;

	node_lock(dir);
	log = log_lock(dir->vol->d);
	if (!dir->renaming && dir->moving_ns < dfuse_now_ns() &&
	    dfs_name_trust(dir->obj, name, oid, &trust))
		seconds = entry_answer_locked(
		    name_add_locked(log, dir, name, &trust, name_ms_locked(dir)));
	log_unlock(log);
	node_unlock(dir);
	return seconds;
}

double
keep_attrs_locked(struct node *n)
{
	struct answer_log *log = log_lock(n->vol->d);
	const struct right right = right_get(n, CACHED_ATTRS, RIGHT_IF_HELD);
	double seconds = 0;

	if (right.is_held)
		seconds = entry_answer_locked(entry_add_locked(log, n, "", &right.trust, KEEP_MS));
	log_unlock(log);
	return seconds;
}

void
keep_data_locked(struct node *n, struct il_file *file)
{
	struct answer_log *log = log_lock(n->vol->d);
	const struct right right = right_get(n, CACHED_DATA, RIGHT_IF_HELD);
	struct cache_entry *k =
	    right.is_held ? entry_add_locked(log, n, "", &right.trust, KEEP_MS) : NULL;

	if (k != NULL) {
		if (!il_before(file->read_ms, KEEP_MS))
			file->version++;
		k->file = file;
		file->read_ms = (uint32_t)(k->until_ns / MS_NS) - TICKS_MS;
	}
	log_unlock(log);
}

static void
sleep_until(struct dfuse *d, uint64_t until_ns)
{
	uint64_t now_ns;

	while ((now_ns = dfuse_now_ns()) < until_ns && !serve_ending(d))
		job_wait(&now_ns, until_ns - now_ns);
}

/* Names tend to leave one after another, so only the first of them waits. */
uint32_t
keep_move_begin(struct node *from, const char *name, struct node *to, const char *new_name)
{
	struct dfuse *d = from->vol->d;
	uint64_t now_ns = dfuse_now_ns(), until_ns, batch_end_ns;
	uint32_t ms = NAME_MS;
	struct answer_log *log;
	struct dfs_trust trust;
	struct node *n = node_by_name(from, name);
	bool is_dir = n != NULL && S_ISDIR(n->mode), is_file = n != NULL && !is_dir, kept, safe;

	if (n != NULL)
		node_forget(n, 1);
	node_lock(from);
	from->renaming = true;
	kept = (is_file ? from->file_cached_ns : from->name_cached_ns) + KEEP_MS * MS_NS > now_ns;
	batch_end_ns = from->batch_ns + (LATE_MS + BATCH_MS) * MS_NS;
	if (!is_dir && from->batch_ns != 0 && batch_end_ns > now_ns) {
		ms = MIN(BATCH_MS, MAX(NAME_MS, (batch_end_ns - now_ns) / MS_NS + 1));
		kept = true;
	}
	from->made_nr = 0;
	until_ns = now_ns + (ms + TICKS_MS) * MS_NS;
	node_unlock(from);
	/* A further lookup asks for the delegation. */
	if (kept && !dfs_name_trust(to->obj, NULL, to->obj->oid, &trust))
		dfs_entry_get(to->vol->dfs, to->obj, new_name, &(struct dfs_entry){0});
	node_lock(to);
	log = log_lock(d);
	safe = dfs_name_trust(to->obj, NULL, to->obj->oid, &trust) && trust.until_ns >= until_ns &&
	       (!kept || name_add_locked(log, to, new_name, &trust, ms) != NULL);
	if (safe && ms > NAME_MS)
		to->batch_ns = MAX(to->batch_ns, batch_end_ns - (LATE_MS + BATCH_MS) * MS_NS);
	log_unlock(log);
	node_unlock(to);
	node_lock(from);
	if (!safe)
		from->moving_ns = now_ns + KEEP_MS * MS_NS;
	if (!safe && kept)
		from->name_cached_ns = from->file_cached_ns = 0;
	if (!safe && !is_dir)
		from->batch_ns = 0;
	node_unlock(from);
	if (!safe && ms > NAME_MS) /* a job would wait again with its next files */
		d->kernel_cache->brief_only_ns = now_ns + BRIEF_ONLY_MS * MS_NS;
	if (kept && !safe)
		sleep_until(d, until_ns);
	return safe ? ms : NAME_MS;
}

void
keep_move_end(struct node *from)
{
	node_lock(from);
	from->renaming = false;
	node_unlock(from);
}

void
kernel_cache_changed(struct node *dir)
{
	struct kernel_cache *cache = dir->vol->d->kernel_cache;
	const pid_t tid = request_tid();

	if (cache->batch_recall_nr == 0 || tid <= 0)
		return;
	node_lock(dir);
	if (dir->batch_ns != 0)
		cache->changers[tid % THREAD_SLOT_NR] = tid;
	node_unlock(dir);
}

/* The notification of each name queues for the directory's lock, so busy threads would let only a
 * few of them pass in a round trip. A thread holds no lock at its first request after a change. */
void
kernel_cache_yield(struct dfuse *d)
{
	struct kernel_cache *cache = d->kernel_cache;
	const uint64_t until_ns = request_began_ns() + NAME_MS * MS_NS;
	pid_t tid = request_tid();

	if (cache->batch_recall_nr == 0 || tid <= 0 ||
	    !atomic_compare_exchange_strong(&cache->changers[tid % THREAD_SLOT_NR], &tid, 0))
		return;
	while (cache->batch_recall_nr > 0 && dfuse_now_ns() < until_ns &&
	       job_wait(&tid, MS_NS) == 0)
		;
}

void
kernel_cache_sent(struct dfuse *d, struct cache_entry **first)
{
	struct answer_log *log;
	uint64_t now_ns;

	if (*first == NULL)
		return;
	now_ns = dfuse_now_ns();
	log = log_lock(d);
	for (; *first != NULL; *first = (*first)->next_unsent)
		(*first)->sent_ns = now_ns;
	log_unlock(log);
}

void
kernel_cache_applied(struct dfuse *d, pid_t tid, uint64_t now_ns)
{
	atomic_store_explicit(&d->requests[(uint32_t)tid % THREAD_SLOT_NR],
			      (uint64_t)tid << 32 | (uint32_t)(now_ns >> 10), memory_order_relaxed);
}

static bool
log_is_empty(struct answer_log *log)
{
	bool empty;

	if (log == NULL)
		return true;
	pthread_mutex_lock(&log->lock);
	expired_free_locked(log, dfuse_now_ns());
	empty = list_empty(&log->entries);
	log_unlock(log);
	return empty;
}

void
kernel_cache_await(struct dfuse *d)
{
	for (uint32_t i = 0; i < LOG_NR; i++)
		while (!log_is_empty(d->kernel_cache->logs[i]))
			if (job_wait(&i, TICKS_MS * MS_NS) != 0)
				return;
}

int
kernel_cache_init(struct dfuse *d)
{
	d->kernel_cache = calloc(1, sizeof(*d->kernel_cache));
	return d->kernel_cache != NULL ? 0 : ENOMEM;
}

void
kernel_cache_free(struct dfuse *d)
{
	for (uint32_t i = 0; d->kernel_cache != NULL && i < LOG_NR; i++) {
		struct answer_log *log = d->kernel_cache->logs[i];

		if (log != NULL)
			expired_free_locked(log, UINT64_MAX);
		free(log);
	}
	free(d->kernel_cache);
}

/* --- recalls --- */

struct recall {
	struct volume *vol;
	uint64_t by[DELEG_LIST_MAX]; /* sorted */
	uint32_t nr;
	struct list cache_entries; /* copies */
	uint64_t until_ns;
	bool whole; /* it has a copy of every answer */
	bool has_batch;
};

static int
by_compare(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) -
	       (*(const uint64_t *)a < *(const uint64_t *)b);
}

static bool
is_recalled(const struct recall *r, const struct cache_entry *k)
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
		free(list_entry(pos, struct cache_entry, link));
	list_init(copies);
}

/* No answer before this one is recalled. A removed directory has only recent ones. */
static struct list *
oldest_find_locked(struct answer_log *log, const struct recall *r)
{
	bool wanted[NAME_SLOT_NR] = {false};
	struct list *pos = &log->entries;
	uint32_t left_nr = 0;

	for (uint32_t i = 0; i < r->nr; i++) {
		left_nr += wanted[slot_of(r->by[i])] ? 0 : log->entry_nr[slot_of(r->by[i])];
		wanted[slot_of(r->by[i])] = true;
	}
	while (left_nr > 0) {
		const struct cache_entry *k = list_entry(pos->prev, struct cache_entry, link);

		pos = pos->prev;
		for (int i = 0; i < 2 && k->by[i] != 0; i++)
			left_nr -= wanted[slot_of(k->by[i])];
	}
	return pos;
}

/* The answers stay on record, because another recall may need them too. False: one of them is yet
 * to be sent. */
static bool
log_collect(struct answer_log *log, struct recall *r)
{
	struct list *pos;
	bool sent = true;

	pthread_mutex_lock(&log->lock);
	expired_free_locked(log, dfuse_now_ns());
	for (pos = oldest_find_locked(log, r); pos != &log->entries; pos = pos->next) {
		const struct cache_entry *k = list_entry(pos, struct cache_entry, link);
		/* NOLINTNEXTLINE: a list has no NULL links */
		size_t bytes = sizeof(*k) + strlen(k->name) + 1;
		struct cache_entry *copy;

		if (!is_recalled(r, k))
			continue;
		if (k->file != NULL) {
			k->file->read_ms = il_now_ms();
			k->file->version++;
			continue;
		}
		sent &= k->sent_ns != 0;
		r->has_batch |= k->name[0] != '\0' && k->most_ms > NAME_MS;
		r->until_ns = MAX(r->until_ns, k->until_ns + TICKS_MS * MS_NS);
		copy = malloc(bytes);
		r->whole &= copy != NULL;
		if (copy != NULL)
			list_push_back(&r->cache_entries,
				       &((struct cache_entry *)memcpy(copy, k, bytes))->link);
	}
	log_unlock(log);
	return sent;
}

static bool
recall_collect(struct recall *r)
{
	struct kernel_cache *cache = r->vol->d->kernel_cache;
	bool sent = true;

	copies_free(&r->cache_entries);
	r->whole = true;
	for (uint32_t i = 0; i < LOG_NR; i++)
		if (cache->logs[i] != NULL)
			sent &= log_collect(cache->logs[i], r);
	return sent;
}

/* When the thread has last asked for something, if that was after since_ns; else 0. */
static uint64_t
asked_again_ns(const struct dfuse *d, pid_t tid, uint64_t since_ns)
{
	uint64_t last = d->requests[(uint32_t)tid % THREAD_SLOT_NR];
	int32_t later = (int32_t)(last - (since_ns >> 10));

	return last >> 32 == (uint32_t)tid && later > 0 ? since_ns + ((uint64_t)later << 10) : 0;
}

/* Only the thread's own CPU time counts, if /proc shows it. One tick in user mode is enough. */
static int
answer_await_until(const struct dfuse *d, pid_t tid, uint64_t sent_ns, uint64_t until_ns)
{
	const long apply_ticks = sysconf(_SC_CLK_TCK) * APPLY_MS / 1000;
	long user = -1, system = 0, enough = LONG_MAX;
	int rc = 0;

	while (rc == 0 && tid != 0 && dfuse_now_ns() < until_ns &&
	       asked_again_ns(d, tid, sent_ns) == 0 &&
	       caller_may_run(caller_id(d, tid), &user, &system) &&
	       (user >= 0 ? user * apply_ticks + system < enough
			  : dfuse_now_ns() < sent_ns + APPLY_MS * MS_NS)) {
		enough = MIN(enough, (user + 1) * apply_ticks + system);
		rc = job_wait(&rc, POLL_NS);
	}
	return rc;
}

int
answer_await(const struct dfuse *d, pid_t tid, uint64_t sent_ns)
{
	return answer_await_until(d, tid, sent_ns, UINT64_MAX);
}

struct expiry {
	struct notice notice;
	struct list names;
};

static void
expiries_send(struct dfuse *d, void *arg)
{
	const struct list *pos, *names = arg;

	list_for_each (pos, names) {
		const struct cache_entry *k = list_entry(pos, const struct cache_entry, link);

		name_expire(d, k->id, k->name);
	}
}

static void
names_expire(struct dfuse *d, struct notice *notice)
{
	struct list *names = &((struct expiry *)notice)->names;

	notify_relay(d, expiries_send, names);
	copies_free(names);
}

/* Returns whether the kernel has dropped everything. */
static bool
recall_notify(struct recall *r)
{
	struct dfuse *d = r->vol->d;
	struct expiry *e = malloc(sizeof(*e));
	struct list *pos, *next;
	uint64_t until_ns = 0, applied_ns;

	if (e == NULL)
		return false;
	e->notice = (struct notice){.send = names_expire};
	list_init(&e->names);
	list_for_each_safe (pos, next, &r->cache_entries) {
		struct cache_entry *k = list_entry(pos, struct cache_entry, link);

		if (k->name[0] == '\0') {
			fuse_lowlevel_notify_inval_inode(d->session, k->id, -1, 0);
			continue;
		}
		applied_ns = k->tid != 0 ? asked_again_ns(d, k->tid, k->sent_ns) : k->sent_ns;
		if (applied_ns == 0)
			applied_ns = dfuse_now_ns();
		until_ns = MAX(until_ns, applied_ns + (k->most_ms + TICKS_MS) * MS_NS);
		list_del(&k->link);
		list_push_back(&e->names, &k->link);
	}
	if (r->whole)
		r->until_ns = until_ns;
	/* Before Linux 6.2, dropping a name also unmounts what is below it, and breaks getcwd(). */
	if (until_ns > dfuse_now_ns() && d->expires_names)
		return notify_until(d, &e->notice, until_ns) && r->whole;
	copies_free(&e->names);
	free(e);
	return false;
}

/* Renames need no longer wait for the names of a recalled directory. n may be NULL or a file. */
static void
batch_forget(struct node *n)
{
	if (n == NULL)
		return;
	node_lock(n);
	if (S_ISDIR(n->mode))
		n->batch_ns = n->made_nr = 0;
	node_unlock(n);
	node_forget(n, 1);
}

void
kernel_cache_recall(void *vol, const daos_obj_id_t *oids, uint32_t nr)
{
	struct recall r = {.vol = vol, .nr = nr};
	struct dfuse *d = r.vol->d;

	if (serve_ending(d))
		return;
	for (uint32_t i = 0; i < nr; i++)
		r.by[i] = by_of(oids[i]);
	qsort(r.by, nr, sizeof(*r.by), by_compare);
	list_init(&r.cache_entries);
	while (!recall_collect(&r) && job_wait(&r, POLL_NS) == 0)
		;
	d->kernel_cache->batch_recall_nr += r.has_batch;
	for (struct list *pos = r.cache_entries.prev; pos != &r.cache_entries; pos = pos->prev) {
		const struct cache_entry *k = list_entry(pos, struct cache_entry, link);

		answer_await_until(d, k->tid, k->sent_ns, k->sent_ns + APPLY_MS * MS_NS);
	}
	if (r.until_ns != 0 && !recall_notify(&r))
		sleep_until(d, r.until_ns);
	d->kernel_cache->batch_recall_nr -= r.has_batch;
	for (uint32_t i = 0; r.has_batch && i < nr; i++)
		batch_forget(node_by_oid(vol, oids[i]));
	copies_free(&r.cache_entries);
}
