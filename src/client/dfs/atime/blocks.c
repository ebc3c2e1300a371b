/*
 * A mount's cache of the blocks of access times (README.md). Changed records are stored later, in
 * rounds. After each round the mount pauses, so that storing takes a small share of its time.
 */
#include "client/dfs/atime/blocks.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "client/dfs/core/exit.h"

enum {
	BLOCK_MAX = 8192, /* blocks of 2.4 KB; more are kept only while all have changes */
	BUCKET_NR = 4096,
	/* Blocks that are stored at the same time. */
	LANE_NR = 16,
	/* stat trusts a block for RECENT_MS, plus RECENT_MS_PER_BLOCK for each cached block. It
	 * therefore reads at most 100 blocks again in a second. */
	RECENT_MS = 3000,
	RECENT_MS_PER_BLOCK = 10,
	LAZY_MS = 2000, /* the delay before records that are not urgent are stored */
	/* The next round waits for this many times the duration of the last. */
	PAUSE_FACTOR = 50,
	PAUSE_MAX_MS = 30000,
	BURST_MS = 200, /* a quiet mount may skip this much of a pause */
	EXIT_WAIT_MS = 5000,
};

struct block_id {
	uint64_t lo;
	uint32_t number;
};

/* record_known() reads the atomic fields without the lock. A block lives as long as its mount. */
struct block {
	struct block *_Atomic next; /* in its bucket */
	_Atomic uint64_t lo, read_ns;
	_Atomic uint32_t number;
	_Atomic bool unreadable;
	_Atomic uint64_t records[ATIME_BLOCK_FILES];
	struct list link; /* in `clean` or `changed`, unless it is being stored */
	bool storing;
	uint32_t changed_nr;
	bool changed[ATIME_BLOCK_FILES];
};

/* A mount's cache. It changes only under DFS_LOCK_ATIMES. */
struct atimes {
	struct list link; /* in all_mounts */
	dfs_t *dfs;
	struct list clean, changed; /* oldest first */
	_Atomic uint32_t block_nr, changed_nr;
	_Atomic uint64_t reuse_nr; /* odd while a block gets another id */
	_Atomic uint64_t due_ns;   /* when the changed blocks should be stored */
	/* Until this time, storing would take more than its share of the mount's time. */
	_Atomic uint64_t paused_ns;
	uint64_t process; /* the process that made the last change */
	_Atomic bool tended, failing;
	/* The time of the last urgent change, and the beginning of the last round without an
	 * error. */
	uint64_t urgent_ns, stored_ns;
	struct block *_Atomic buckets[BUCKET_NR];
};

/* For programs that exit without unmounting. */
static struct list all_mounts = LIST_INIT(all_mounts);

/* --- the cache --- */

static struct block_id
id_of(daos_obj_id_t file)
{
	return (struct block_id){.lo = file.lo, .number = oid_ordinal(file) / ATIME_BLOCK_FILES};
}

static struct block *_Atomic *
bucket_of(struct atimes *a, uint64_t lo, uint32_t number)
{
	return &a->buckets[hash_combine(lo, number) % BUCKET_NR];
}

static struct block *
find(struct atimes *a, struct block_id id)
{
	struct block *b = a != NULL ? *bucket_of(a, id.lo, id.number) : NULL;

	while (b != NULL && (b->lo != id.lo || b->number != id.number))
		b = b->next;
	return b;
}

static struct atimes *
atimes_get_locked(dfs_t *dfs)
{
	struct atimes *a = dfs->atimes;

	if (a != NULL || (a = calloc(1, sizeof(*a))) == NULL)
		return a;
	a->dfs = dfs;
	list_init(&a->clean);
	list_init(&a->changed);
	list_push_back(&all_mounts, &a->link);
	dfs->atimes = a;
	return a;
}

static void
block_insert_locked(struct atimes *a, struct block *b, struct block_id id)
{
	b->lo = id.lo;
	b->number = id.number;
	b->next = *bucket_of(a, id.lo, id.number);
	*bucket_of(a, id.lo, id.number) = b;
	list_push_back(&a->clean, &b->link);
}

static struct block *
block_reuse_locked(struct atimes *a, struct block_id id)
{
	struct block *b = list_first(&a->clean, struct block, link);
	struct block *_Atomic *at = bucket_of(a, b->lo, b->number);

	while (*at != b)
		at = &(*at)->next;
	list_del(&b->link);
	a->reuse_nr++;
	*at = b->next;
	b->read_ns = 0;
	b->unreadable = false;
	for (uint32_t i = 0; i < ATIME_BLOCK_FILES; i++)
		atomic_store_explicit(&b->records[i], 0, memory_order_release);
	block_insert_locked(a, b, id);
	a->reuse_nr++;
	return b;
}

/* Find or add a block. NULL: there is no memory, or too many blocks have changes that cannot be
 * stored. */
static struct block *
block_get_locked(dfs_t *dfs, struct block_id id)
{
	struct atimes *a = atimes_get_locked(dfs);
	struct block *b = find(a, id);

	if (a == NULL || b != NULL)
		return b;
	if (a->block_nr >= BLOCK_MAX && !list_empty(&a->clean))
		return block_reuse_locked(a, id);
	if (a->block_nr >= 4 * BLOCK_MAX || (b = calloc(1, sizeof(*b))) == NULL)
		return NULL;
	a->block_nr++;
	block_insert_locked(a, b, id);
	return b;
}

static void atimes_exit(void);

static void
enlist_locked(struct atimes *a, struct block *b)
{
	static atomic_bool registered;

	exit_register(&registered, atimes_exit);
	list_push_back(b->changed_nr > 0 ? &a->changed : &a->clean, &b->link);
	if (b->changed_nr > 0 && a->changed_nr++ == 0) {
		a->due_ns = mono_ns() + LAZY_MS * MS_NS;
		a->process = this_process();
	}
}

static struct record_copy
record_copy(struct atimes *a, daos_obj_id_t file)
{
	const struct block *b = find(a, id_of(file));
	struct record_copy copy = {0};
	uint64_t recent_ms;

	if (b == NULL)
		return copy;
	copy.read_ns = b->read_ns; /* first, because it changes last */
	copy.unreadable = b->unreadable;
	copy.record = b->records[oid_ordinal(file) % ATIME_BLOCK_FILES];
	recent_ms = copy.unreadable ? ATIME_SLACK_S * 1000ULL
				    : RECENT_MS + RECENT_MS_PER_BLOCK * (uint64_t)a->block_nr;
	copy.is_recent = copy.read_ns != 0 && mono_ns() - copy.read_ns < recent_ms * MS_NS;
	return copy;
}

struct record_copy
record_known(const dfs_t *dfs, daos_obj_id_t file)
{
	struct atimes *a = dfs->atimes;
	const uint64_t reuse_nr = a != NULL ? a->reuse_nr : 0;
	struct record_copy copy = record_copy(a, file);

	if (a == NULL || (reuse_nr % 2 == 0 && a->reuse_nr == reuse_nr))
		return copy;
	dfs_lock(DFS_LOCK_ATIMES);
	copy = record_copy(a, file);
	dfs_unlock(DFS_LOCK_ATIMES);
	return copy;
}

void
record_change(dfs_t *dfs, daos_obj_id_t file, uint64_t record, bool urgent)
{
	uint32_t i = oid_ordinal(file) % ATIME_BLOCK_FILES;
	struct block *b;

	dfs_lock(DFS_LOCK_ATIMES);
	b = block_get_locked(dfs, id_of(file));
	if (b != NULL) {
		b->records[i] = record;
		if (!b->changed[i] && b->changed_nr++ == 0 && !b->storing) {
			list_del(&b->link);
			enlist_locked(dfs->atimes, b);
		}
		b->changed[i] = true;
		if (urgent) {
			dfs->atimes->due_ns = 0;
			dfs->atimes->urgent_ns = mono_ns();
		}
	}
	dfs_unlock(DFS_LOCK_ATIMES);
}

/* --- requests --- */

enum block_op { BLOCK_READ, BLOCK_WRITE, BLOCK_PUNCH };

struct extents {
	uint32_t recx_nr, record_nr;
	daos_recx_t recxs[ATIME_BLOCK_FILES / 2];
	uint64_t records[ATIME_BLOCK_FILES]; /* as stored */
};

static void
extents_add(struct extents *x, uint32_t idx, uint64_t record)
{
	if (x->recx_nr == 0 ||
	    x->recxs[x->recx_nr - 1].rx_idx + x->recxs[x->recx_nr - 1].rx_nr != idx)
		x->recxs[x->recx_nr++] = (daos_recx_t){.rx_idx = idx};
	x->recxs[x->recx_nr - 1].rx_nr++;
	x->records[x->record_nr++] = htole64(record);
}

daos_obj_id_t
atime_object(const dfs_t *dfs, uint32_t idx)
{
	const daos_obj_id_t unused_id = {.hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
					       (ATIME_FIRST_HI + idx)};

	return side_oid(dfs->super_oid, unused_id);
}

static int
block_io(dfs_t *dfs, struct block_id id, enum block_op op, struct extents *x)
{
	const daos_obj_id_t oid =
	    atime_object(dfs, hash_combine(id.lo, id.number) % ATIME_OBJECT_NR);
	uint64_t key[] = {htole64(id.lo), htole64(id.number)};
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
			  .iod_size = op == BLOCK_PUNCH ? 0 : sizeof(*x->records),
			  .iod_nr = x->recx_nr,
			  .iod_recxs = x->recxs};
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = op != BLOCK_PUNCH, .sg_iovs = &iov};
	daos_handle_t oh;
	int rc;

	if (x->recx_nr == 0)
		return 0;
	rc = daos_obj_open(dfs->coh, oid, DAOS_OO_RW, &oh, NULL);
	if (rc != 0)
		return open_errno(rc);
	d_iov_set(&dkey, key, ATIME_DKEY_BYTES);
	d_iov_set(&iod.iod_name, ATIME_AKEY, strlen(ATIME_AKEY));
	d_iov_set(&iov, x->records, x->record_nr * sizeof(*x->records));
	if (dc_obj_is_down(oh))
		rc = -DER_IO;
	else if (op == BLOCK_READ)
		rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	else
		rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL);
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

/* Read the whole block into x, and into the cache. */
static int
block_read(dfs_t *dfs, struct block_id id, struct extents *x)
{
	uint64_t began_ns = mono_ns();
	struct block *b;
	int rc;

	*x = (struct extents){
	    .recx_nr = 1, .record_nr = ATIME_BLOCK_FILES, .recxs = {{.rx_nr = ATIME_BLOCK_FILES}}};
	rc = block_io(dfs, id, BLOCK_READ, x);
	dfs_lock(DFS_LOCK_ATIMES);
	b = block_get_locked(dfs, id);
	if (b != NULL && rc != ECANCELED && began_ns >= b->read_ns) {
		for (uint32_t i = 0; rc == 0 && i < ATIME_BLOCK_FILES; i++)
			if (!b->changed[i] ||
			    (b->records[i] != 0 && b->records[i] < le64toh(x->records[i])))
				atomic_store_explicit(&b->records[i], le64toh(x->records[i]),
						      memory_order_release);
		b->unreadable = rc != 0;
		b->read_ns = began_ns;
	}
	dfs_unlock(DFS_LOCK_ATIMES);
	return rc;
}

int
record_read(dfs_t *dfs, daos_obj_id_t file, uint64_t *ret_record)
{
	struct extents x;
	int rc = block_read(dfs, id_of(file), &x);
	uint64_t stored = le64toh(x.records[oid_ordinal(file) % ATIME_BLOCK_FILES]);
	uint64_t own = record_known(dfs, file).record;

	*ret_record = max(stored, own);
	return rc;
}

int
records_prune(dfs_t *dfs, uint64_t lo, uint32_t number, const uint8_t *kept)
{
	const struct block_id id = {.lo = lo, .number = number};
	struct extents stored, punches = {0};
	int rc = block_read(dfs, id, &stored);

	for (uint32_t i = 0; rc == 0 && i < ATIME_BLOCK_FILES; i++)
		if (stored.records[i] != 0 && (kept[i / 8] >> i % 8 & 1) == 0)
			extents_add(&punches, i, 0);
	return rc != 0 ? rc : block_io(dfs, id, BLOCK_PUNCH, &punches);
}

/* --- storing --- */

/* Return the record that should replace the stored one. That stays if another process has already
 * recorded an access today. */
static uint64_t
record_merge(uint64_t stored, uint64_t own)
{
	uint64_t own_ns = atime_record_ns(own);

	if (own == 0)
		return 0;
	if (stored >= own || (stored != 0 && record_tag(stored) == record_tag(own) &&
			      own_ns - atime_record_ns(stored) < ATIME_DAY_NS - ATIME_SECOND_NS))
		return stored;
	/* The targets accept only the present time from a reader, so a record that has waited too
	 * long is renewed. */
	return own_ns + ATIME_SLACK_S / 4 * ATIME_SECOND_NS < dc_clock_ns(true) ? record_of_now(own)
										: own;
}

static int
block_store(dfs_t *dfs, struct block *b)
{
	struct extents stored, writes = {0}, punches = {0};
	const struct block_id id = {b->lo, b->number};
	struct block sent;
	int rc = block_read(dfs, id, &stored);

	if (rc != 0)
		return rc;
	dfs_lock(DFS_LOCK_ATIMES);
	for (uint32_t i = 0; i < ATIME_BLOCK_FILES; i++) {
		if (!b->changed[i])
			continue;
		b->records[i] = record_merge(le64toh(stored.records[i]), b->records[i]);
		if (b->records[i] != le64toh(stored.records[i]))
			extents_add(b->records[i] != 0 ? &writes : &punches, i, b->records[i]);
	}
	sent = *b;
	dfs_unlock(DFS_LOCK_ATIMES);
	rc = block_io(dfs, id, BLOCK_WRITE, &writes);
	if (rc == 0)
		rc = block_io(dfs, id, BLOCK_PUNCH, &punches);
	if (rc != 0)
		return rc;
	dfs_lock(DFS_LOCK_ATIMES);
	b->read_ns = mono_ns(); /* a read that is under way may lack these records */
	for (uint32_t i = 0; i < ATIME_BLOCK_FILES; i++) {
		if (sent.changed[i] && b->records[i] == sent.records[i]) {
			b->changed[i] = false;
			b->changed_nr--;
		}
	}
	dfs_unlock(DFS_LOCK_ATIMES);
	return 0;
}

struct round {
	struct atimes *a;
	uint32_t left_nr;
	uint64_t began_ns;
	int rc;
};

/* Store changed blocks until the round is over. Several of these run at once. A block that fails
 * goes to the end of the queue. A round does not wait for absent servers twice. */
static int
round_lane(void *arg, uint32_t lane)
{
	struct round *r = arg;
	struct atimes *a = r->a;

	dfs_lock(DFS_LOCK_ATIMES);
	while (r->left_nr > 0 && a->changed_nr > 0 &&
	       (r->rc == 0 || mono_ns() - r->began_ns < EXIT_WAIT_MS * MS_NS)) {
		struct block *b = list_first(&a->changed, struct block, link);
		int rc;

		r->left_nr--;
		a->changed_nr--;
		list_del(&b->link);
		b->storing = true;
		dfs_unlock(DFS_LOCK_ATIMES);
		rc = block_store(a->dfs, b);
		dfs_lock(DFS_LOCK_ATIMES);
		b->storing = false;
		enlist_locked(a, b);
		r->rc = rc != 0 ? rc : r->rc;
	}
	dfs_unlock(DFS_LOCK_ATIMES);
	return 0;
}

static bool
is_due(const struct atimes *a, uint64_t now_ns)
{
	return (a->changed_nr >= BLOCK_MAX / 2 && !a->failing) ||
	       (now_ns >= a->due_ns && now_ns + BURST_MS * MS_NS >= a->paused_ns);
}

static void
records_store(struct atimes *a, bool only_if_due)
{
	struct round r = {.a = a, .began_ns = mono_ns()};
	uint64_t paused_ns, now_ns;
	bool has_gap;

	if (a->changed_nr == 0 || (only_if_due && !is_due(a, r.began_ns)))
		return;
	dfs_lock(DFS_LOCK_ATIMES);
	paused_ns = max(a->paused_ns, r.began_ns);
	if (!only_if_due || is_due(a, r.began_ns))
		r.left_nr = a->changed_nr;
	if (r.left_nr > 0) /* so that other threads start no round meanwhile */
		a->paused_ns = r.began_ns + PAUSE_MAX_MS * MS_NS;
	dfs_unlock(DFS_LOCK_ATIMES);
	if (r.left_nr == 0)
		return;
	together(min(r.left_nr, LANE_NR), round_lane, &r);
	now_ns = mono_ns();
	dfs_lock(DFS_LOCK_ATIMES);
	if (r.rc != 0 && !a->failing)
		D_WARN("cannot store access times: %s\n", strerror(r.rc));
	a->failing = r.rc != 0;
	a->paused_ns = now_ns + PAUSE_MAX_MS * MS_NS;
	if (!a->failing)
		a->paused_ns = min(a->paused_ns, paused_ns + PAUSE_FACTOR * (now_ns - r.began_ns));
	if (!a->failing)
		a->stored_ns = r.began_ns;
	has_gap = no_room(r.rc) && a->urgent_ns != 0 && a->urgent_ns >= a->stored_ns;
	dfs_unlock(DFS_LOCK_ATIMES);
	if (has_gap)
		atimes_gap_store(a->dfs);
}

void
records_store_if_due(dfs_t *dfs)
{
	if (dfs->atimes != NULL)
		records_store(dfs->atimes, true);
}

bool
dfs_atimes_want_tending(dfs_t *dfs)
{
	struct atimes *a = dfs->atimes;

	return a != NULL && a->changed_nr > 0 && !a->tended && !atomic_exchange(&a->tended, true);
}

bool
dfs_atimes_tend(dfs_t *dfs)
{
	bool more = !dc_cont_evicted(dfs->coh);

	records_store_if_due(dfs);
	dfs_lock(DFS_LOCK_ATIMES);
	more = more && dfs->atimes->changed_nr > 0;
	dfs->atimes->tended = more;
	dfs_unlock(DFS_LOCK_ATIMES);
	return more;
}

/* --- the end --- */

void
dfs_atimes_store(dfs_t *dfs)
{
	if (dfs->atimes != NULL)
		records_store(dfs->atimes, false);
}

void
atimes_end(dfs_t *dfs)
{
	struct atimes *a = dfs->atimes;

	if (a == NULL)
		return;
	records_store(a, false);
	dfs_lock(DFS_LOCK_ATIMES);
	list_del(&a->link);
	dfs->atimes = NULL;
	dfs->atimes_since_ns = 0;
	dfs_unlock(DFS_LOCK_ATIMES);
	for (uint32_t i = 0; i < BUCKET_NR; i++)
		for (struct block *b = a->buckets[i], *next; b != NULL; b = next) {
			next = b->next;
			free(b);
		}
	free(a);
}

static int
exit_job(void *a)
{
	records_store(a, false);
	return 0;
}

/* A child of fork() leaves its parent's changes to the parent. */
__attribute__((destructor)) static void
atimes_exit(void)
{
	while (!list_empty(&all_mounts) && exit_may_call()) {
		struct atimes *a = list_first(&all_mounts, struct atimes, link);

		list_del(&a->link);
		list_init(&a->link);
		if (a->changed_nr > 0 && a->process == this_process() &&
		    dc_job_later(exit_job, a) == 0)
			dc_later_wait(EXIT_WAIT_MS);
	}
}
