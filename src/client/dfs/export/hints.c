/*
 * Keeping hints in memory, and storing them in the container. A hint names an entry that a file
 * once had, so that the file can be found by its number (README.md). ../FORMAT.md has the stored
 * bytes.
 */
#include "client/dfs/export/hints.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/time_units.h"

enum {
	KNOWN_MAX = 1 << 18,
	UNSTORED_MAX = 1 << 16,
	BLOCK_NR = 256, /* hints under one dkey */
	OBJECT_NR = 64,
	FIRST_HI = 1 << 30, /* far beyond the orphan objects */
	HINT_WORDS = 6,
	KEY_BYTES = 17,
	KEEP_S = 30 * DAY_S, /* a block without a newer hint is removed */
	RENEW_S = DAY_S,
	EXPIRY_NR = 2, /* blocks that are examined for each that is stored */
};

struct known {
	struct hnode node; /* no two numbers have the same hash */
	struct list link;
	struct hint hint;
	uint32_t stored_s; /* noted_s of the hint that is stored or about to be, or 0 */
};

struct dfs_hints *
dfs_hints_create(dfs_t *dfs)
{
	struct dfs_hints *hints = calloc(1, sizeof(*hints));

	if (hints == NULL)
		return NULL;
	hints->dfs = dfs;
	hints->expiry_idx = dc_random() % OBJECT_NR;
	pthread_mutex_init(&hints->lock, NULL);
	htable_init(&hints->table);
	list_init(&hints->by_age);
	return hints;
}

void
dfs_hints_destroy(struct dfs_hints *hints)
{
	struct list *pos, *next;

	if (hints == NULL)
		return;
	list_for_each_safe (pos, next, &hints->by_age)
		free(list_entry(pos, struct known, link));
	htable_fini(&hints->table);
	pthread_mutex_destroy(&hints->lock);
	free(hints->unstored);
	free(hints);
}

/* --- in memory --- */

static struct known *
find_locked(const struct dfs_hints *hints, uint64_t number)
{
	struct hnode *node = htable_first(&hints->table, hash_u64(number));

	return node != NULL ? container_of(node, struct known, node) : NULL;
}

/* Keep a hint in memory, in place of the oldest if there are too many. Returns NULL without
 * memory. */
static struct known *
remember_locked(struct dfs_hints *hints, const struct hint *hint)
{
	struct known *k = find_locked(hints, oid_ino(hint->oid));
	uint32_t stored_s = k != NULL ? k->stored_s : 0;

	if (k == NULL && htable_nr(&hints->table) >= KNOWN_MAX)
		k = list_first(&hints->by_age, struct known, link);
	if (k != NULL) {
		htable_remove(&hints->table, &k->node);
		list_del(&k->link);
	} else if ((k = malloc(sizeof(*k))) == NULL) {
		return NULL;
	}
	*k = (struct known){.hint = *hint, .stored_s = stored_s};
	htable_insert(&hints->table, &k->node, hash_u64(oid_ino(hint->oid)));
	list_push_back(&hints->by_age, &k->link);
	return k;
}

void
hint_remember(struct dfs_hints *hints, const struct hint *hint)
{
	pthread_mutex_lock(&hints->lock);
	remember_locked(hints, hint);
	pthread_mutex_unlock(&hints->lock);
}

struct hint
hint_make(const struct dfs_entry *e, const struct dfs_inode *dir, const char *name)
{
	return (struct hint){.oid = e->oid,
			     .dir = dir != NULL ? dir->oid : (daos_obj_id_t){0},
			     .position = dir != NULL ? dir_position(dir, name) : 0,
			     .type = e->mode & S_IFMT,
			     .noted_s = time_of_ns(dc_clock_ns(true)).tv_sec};
}

bool
dfs_hint_note(struct dfs_hints *hints, dfs_obj_t *obj)
{
	char name[DFS_MAX_NAME + 1];
	struct dfs_inode *dir = inode_parent(obj->inode, name);
	const struct dfs_entry e = inode_entry(obj->inode);
	const struct hint hint = hint_make(&e, dir, name);
	bool placed = dir != NULL || (e.flags & E_SIDE) != 0, due;
	struct known *k;

	inode_put(obj->dfs, dir);
	pthread_mutex_lock(&hints->lock);
	k = placed ? remember_locked(hints, &hint) : NULL;
	due = k != NULL && hint.noted_s > k->stored_s + RENEW_S &&
	      hints->unstored_nr < UNSTORED_MAX && writable(obj->dfs) == 0;
	if (due && hints->unstored == NULL)
		hints->unstored = malloc(UNSTORED_MAX * sizeof(hint));
	if (due && hints->unstored != NULL) {
		hints->unstored[hints->unstored_nr++] = hint;
		k->stored_s = hint.noted_s;
	}
	pthread_mutex_unlock(&hints->lock);
	return due;
}

/* --- in the container --- */

/* Files that were created one after the other have neighbouring indexes. */
static uint64_t
index_of(uint64_t number)
{
	return number >> 32 << 32 | oid_ordinal((daos_obj_id_t){.hi = number});
}

static int
hint_object_open(dfs_t *dfs, uint64_t idx, daos_handle_t *ret_oh)
{
	const daos_obj_id_t oid = {.hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
					 (FIRST_HI + idx % OBJECT_NR)};

	return object_open(dfs, side_oid(dfs->super_oid, oid), ret_oh);
}

static int
block_io(dfs_t *dfs, uint64_t block, daos_recx_t *recxs, uint32_t nr, void *records, bool write)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
			  .iod_size = HINT_WORDS * sizeof(uint64_t),
			  .iod_nr = nr,
			  .iod_recxs = recxs};
	char key[KEY_BYTES];
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint64_t record_nr = 0;
	daos_handle_t oh;
	int rc = hint_object_open(dfs, hash_u64(block), &oh);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < nr; i++)
		record_nr += recxs[i].rx_nr;
	d_iov_set(&dkey, key, snprintf(key, sizeof(key), "%" PRIx64, block));
	d_iov_set(&iod.iod_name, (void *)"h", 1);
	d_iov_set(&iov, records, record_nr * iod.iod_size);
	rc = write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL)
		   : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

static void
hint_encode(const struct hint *h, uint64_t words[HINT_WORDS])
{
	const uint64_t plain[HINT_WORDS] = {h->oid.lo,   h->oid.hi,
					    h->dir.lo,   h->dir.hi,
					    h->position, (uint64_t)h->noted_s << 32 | h->type};

	for (int i = 0; i < HINT_WORDS; i++)
		words[i] = htole64(plain[i]);
}

static struct hint
hint_decode(const uint64_t words[HINT_WORDS])
{
	return (struct hint){.oid = {.lo = le64toh(words[0]), .hi = le64toh(words[1])},
			     .dir = {.lo = le64toh(words[2]), .hi = le64toh(words[3])},
			     .position = le64toh(words[4]),
			     .type = le64toh(words[5]) & S_IFMT,
			     .noted_s = le64toh(words[5]) >> 32};
}

int
hint_get(struct dfs_hints *hints, uint64_t number, struct hint *ret_hint)
{
	daos_recx_t recx = {.rx_idx = index_of(number) % BLOCK_NR, .rx_nr = 1};
	uint64_t words[HINT_WORDS] = {0};
	struct known *k;

	pthread_mutex_lock(&hints->lock);
	k = find_locked(hints, number);
	if (k != NULL)
		*ret_hint = k->hint;
	pthread_mutex_unlock(&hints->lock);
	if (k != NULL)
		return 0;
	if (block_io(hints->dfs, index_of(number) / BLOCK_NR, &recx, 1, words, false) != 0)
		return ENOENT;
	*ret_hint = hint_decode(words);
	if (oid_ino(ret_hint->oid) != number || ret_hint->type == 0)
		return ENOENT;
	pthread_mutex_lock(&hints->lock);
	k = remember_locked(hints, ret_hint);
	if (k != NULL)
		k->stored_s = ret_hint->noted_s;
	pthread_mutex_unlock(&hints->lock);
	return 0;
}

static uint64_t
hint_index(const struct hint *hint)
{
	return index_of(oid_ino(hint->oid));
}

static int
index_cmp(const void *a, const void *b)
{
	return (hint_index(a) > hint_index(b)) - (hint_index(a) < hint_index(b));
}

/* Store the sorted hints of one block, and move *at behind them. */
static int
block_store(dfs_t *dfs, const struct hint **at, const struct hint *end)
{
	uint64_t block = hint_index(*at) / BLOCK_NR, records[BLOCK_NR][HINT_WORDS], next_idx = 0;
	daos_recx_t recxs[BLOCK_NR];
	uint32_t nr = 0, recx_nr = 0;

	for (; *at < end && hint_index(*at) / BLOCK_NR == block; ++*at) {
		uint64_t idx = hint_index(*at) % BLOCK_NR;

		if (idx < next_idx)
			continue;
		if (recx_nr == 0 || idx > next_idx)
			recxs[recx_nr++] = (daos_recx_t){.rx_idx = idx};
		recxs[recx_nr - 1].rx_nr++;
		hint_encode(*at, records[nr++]);
		next_idx = idx + 1;
	}
	return block_io(dfs, block, recxs, recx_nr, records, true);
}

static bool
block_has_expired(dfs_t *dfs, uint64_t block)
{
	uint64_t records[BLOCK_NR][HINT_WORDS] = {0};
	uint32_t oldest_s = time_of_ns(dc_clock_ns(true)).tv_sec - KEEP_S;

	if (block_io(dfs, block, &(daos_recx_t){.rx_nr = BLOCK_NR}, 1, records, false) != 0)
		return false;
	for (uint32_t i = 0; i < BLOCK_NR; i++)
		if (hint_decode(records[i]).noted_s > oldest_s)
			return false;
	return true;
}

/* Remove the next stored block if it has expired. After a failure, the next round over the objects
 * tries it again. */
static void
expiry_step(struct dfs_hints *hints)
{
	char key[KEY_BYTES] = "";
	d_iov_t dkey = {key, sizeof(key) - 1, sizeof(key) - 1};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &dkey};
	daos_key_desc_t kd;
	daos_handle_t oh;
	uint32_t nr = 1;

	if (hint_object_open(hints->dfs, hints->expiry_idx, &oh) != 0)
		return;
	if (dc_obj_is_down(oh) ||
	    daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, &kd, &sgl, &hints->expiry_anchor, NULL) != 0)
		nr = 0;
	d_iov_set(&dkey, key, strlen(key));
	if (nr > 0 && block_has_expired(hints->dfs, strtoull(key, NULL, 16)))
		daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL);
	daos_obj_close(oh, NULL);
	if (nr == 0 || daos_anchor_is_eof(&hints->expiry_anchor)) {
		hints->expiry_idx++;
		hints->expiry_anchor = (daos_anchor_t){0};
	}
}

void
dfs_hints_store(struct dfs_hints *hints)
{
	struct hint *all;
	uint32_t nr, block_nr = 0;
	int rc;

	pthread_mutex_lock(&hints->lock);
	all = hints->unstored;
	nr = hints->unstored_nr;
	hints->unstored = NULL;
	hints->unstored_nr = 0;
	pthread_mutex_unlock(&hints->lock);
	if (all == NULL)
		return;
	qsort(all, nr, sizeof(*all), index_cmp);
	rc = 0;
	for (uint32_t i = 0; rc == 0 && i < nr; i++) /* a delayed rename may yet be lost */
		rc = delegs_settle(hints->dfs, all[i].dir);
	for (const struct hint *at = all; rc == 0 && at < all + nr; block_nr++)
		rc = block_store(hints->dfs, &at, all + nr);
	free(all);
	if (atomic_exchange(&hints->expiring, true))
		return;
	for (uint32_t i = 0; i < EXPIRY_NR * block_nr; i++)
		expiry_step(hints);
	hints->expiring = false;
}
