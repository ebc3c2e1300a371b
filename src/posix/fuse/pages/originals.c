/*
 * See originals.h. The copies form a ring. When the hashes reach their bound, the kernel has to
 * drop the pages that were recorded longest ago.
 */
#include "posix/fuse/pages/originals.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/hash.h"
#include "base/htable.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum {
	COPIES_MAX = 32,
	BLOCK_MAX = 1 << 16,
	STATE_SHARE = 8,   /* of a small state, copies and hashes each take only this part */
	HASH_OF_ZEROS = 2, /* other hashes are odd */
};

struct block {
	struct hnode by_key;
	struct list by_age;
	struct saved_pages *saved;
	bool used; /* since the kernel was told to drop its pages */
};

static struct {
	pthread_mutex_t lock;
	struct htable blocks;
	struct list by_age; /* oldest first */
	struct record *_Atomic copies[COPIES_MAX];
	_Atomic uint64_t copy_nr; /* ever made */
	bool trimming;
} all = {.lock = PTHREAD_MUTEX_INITIALIZER,
	 .blocks.buckets = &all.blocks.one,
	 .by_age = {&all.by_age, &all.by_age}};

/* Return the lock of the bytes of a copy. */
static pthread_mutex_t *
copy_lock(uint32_t copy)
{
	static pthread_mutex_t locks[SHARD_NR] = {[0 ... SHARD_NR - 1] = PTHREAD_MUTEX_INITIALIZER};

	return &locks[hash_u64(copy) % SHARD_NR];
}

uint64_t
original_hash(const char *page)
{
	if (page[0] == 0 && memcmp(page, page + 1, getpagesize() - 1) == 0)
		return HASH_OF_ZEROS;
	return XXH3_64bits(page, getpagesize()) | 1;
}

static struct block *
block_find_locked(uint64_t node_id, uint64_t block_idx)
{
	for (struct hnode *h = htable_first(&all.blocks, hash_combine(node_id, block_idx));
	     h != NULL; h = htable_next(h)) {
		struct block *b = list_entry(h, struct block, by_key);

		if (b->saved->node_id == node_id && b->saved->block_idx == block_idx)
			return b;
	}
	return NULL;
}

/* It frees the record if it fails. */
static struct block *
block_add_locked(struct saved_pages *saved)
{
	struct block *b = calloc(1, sizeof(*b));

	if (b == NULL) {
		record_free(saved);
		return NULL;
	}
	b->saved = saved;
	saved->start_nr = state_get()->start_nr;
	saved->head.kind = RECORD_PAGES;
	htable_insert(&all.blocks, &b->by_key, hash_combine(saved->node_id, saved->block_idx));
	list_push_back(&all.by_age, &b->by_age);
	return b;
}

static struct block *
block_use_locked(uint64_t node_id, uint64_t block_idx)
{
	struct block *b = block_find_locked(node_id, block_idx);
	struct saved_pages *saved = b == NULL ? record_alloc(sizeof(*saved)) : NULL;

	if (saved != NULL) {
		saved->node_id = node_id;
		saved->block_idx = block_idx;
		return block_add_locked(saved);
	}
	if (b != NULL) {
		b->used = true;
		list_del(&b->by_age);
		list_push_back(&all.by_age, &b->by_age);
	}
	return b;
}

static bool
has_too_many_locked(void)
{
	return htable_nr(&all.blocks) >
	       MIN(BLOCK_MAX, state_bytes() / STATE_SHARE / sizeof(struct saved_pages));
}

/* The kernel stores the dirty ones first, which uses the block. */
static int
block_pages_drop(struct dfuse *d, const struct saved_pages *saved)
{
	const off_t bytes = (off_t)SAVED_PAGE_NR * getpagesize();
	struct node *n = node_by_id(d, saved->node_id);
	bool mapped;
	int rc = 0;

	if (n == NULL)
		return 0;
	node_lock(n);
	mapped = n->opened != NULL && n->opened->mapper_nr > 0;
	if (!mapped)
		n->unrecorded = true;
	node_unlock(n);
	if (mapped && (rc = node_open(n)) == 0) {
		rc = pages_evict(n, (off_t)saved->block_idx * bytes, bytes);
		writebacks_await(d);
		node_close(n);
	}
	node_forget(n, 1);
	return rc;
}

static void
blocks_trim(void *arg)
{
	int rc = 0;

	pthread_mutex_lock(&all.lock);
	while (rc == 0 && has_too_many_locked() && !serve_ending(arg)) {
		struct block *b = list_entry(all.by_age.next, struct block, by_age);

		b->used = false;
		pthread_mutex_unlock(&all.lock);
		rc = block_pages_drop(arg, b->saved);
		pthread_mutex_lock(&all.lock);
		if (rc != 0 || b->used)
			continue;
		htable_remove(&all.blocks, &b->by_key);
		list_del(&b->by_age);
		record_free(b->saved);
		free(b);
	}
	all.trimming = false;
	pthread_mutex_unlock(&all.lock);
}

/* Returns the offset of the copy in the state, or 0. */
static uint32_t
copy_add(const char *page)
{
	const size_t page_bytes = getpagesize(), page_nr = COPIES_BYTES / page_bytes - 1;
	const size_t record_nr = MIN(COPIES_MAX, state_bytes() / STATE_SHARE / COPIES_BYTES);
	const uint64_t idx = all.copy_nr++;
	struct record *_Atomic *place = &all.copies[idx / page_nr % record_nr];
	struct record *r;
	uint32_t copy;

	if (*place == NULL && (r = record_alloc(COPIES_BYTES)) != NULL) {
		if (atomic_compare_exchange_strong(place, &(struct record *){NULL}, r))
			r->kind = RECORD_COPIES;
		else
			record_free(r);
	}
	r = *place;
	if (r == NULL)
		return 0;
	copy = record_off(r + 1) + idx % page_nr * page_bytes;
	pthread_mutex_lock(copy_lock(copy));
	memcpy(record_at(copy), page, page_bytes);
	pthread_mutex_unlock(copy_lock(copy));
	return copy;
}

/* The same, unless the page's former original has a copy with these bytes. */
static uint32_t
copy_get(struct saved_page former, const char *page, uint64_t hash)
{
	bool same = false;

	if (former.hash == hash && former.copy != 0) {
		pthread_mutex_lock(copy_lock(former.copy));
		same = memcmp(record_at(former.copy), page, getpagesize()) == 0;
		pthread_mutex_unlock(copy_lock(former.copy));
	}
	return same ? former.copy : copy_add(page);
}

static int
page_put(struct node *n, off_t off, const char *page, uint32_t generation)
{
	const uint64_t page_idx = off / getpagesize(), hash = original_hash(page);
	const uint32_t copy =
	    hash != HASH_OF_ZEROS ? copy_get(original_find(n, off), page, hash) : 0;
	struct block *b;

	pthread_mutex_lock(&all.lock);
	b = block_use_locked(node_id(n), page_idx / SAVED_PAGE_NR);
	if (b != NULL)
		b->saved->pages[page_idx % SAVED_PAGE_NR] =
		    (struct saved_page){hash, copy, generation};
	if (!all.trimming && has_too_many_locked())
		all.trimming = job_start(blocks_trim, n->vol->d) == 0;
	pthread_mutex_unlock(&all.lock);
	return b != NULL ? 0 : ENOMEM;
}

int
originals_put(struct node *n, off_t off, size_t size, const char *data, size_t len,
	      uint32_t generation)
{
	const size_t page_bytes = getpagesize();
	char *padded = NULL;
	size_t done = 0;
	int rc = 0;

	INVARIANT(off % page_bytes == 0);
	for (; rc == 0 && done + page_bytes <= len; done += page_bytes)
		rc = page_put(n, off + (off_t)done, data + done, generation);
	if (done < size && (padded = malloc(page_bytes)) == NULL)
		return ENOMEM;
	for (; rc == 0 && done < size; done += page_bytes) {
		memset(padded, 0, page_bytes);
		if (done < len)
			memcpy(padded, data + done, len - done);
		rc = page_put(n, off + (off_t)done, padded, generation);
	}
	free(padded);
	return rc;
}

void
originals_doubt(const struct node *n, off_t off, size_t len)
{
	pthread_mutex_lock(&all.lock);
	for (uint64_t idx = off / getpagesize(); idx * getpagesize() < off + len; idx++) {
		struct block *b = block_find_locked(node_id(n), idx / SAVED_PAGE_NR);

		if (b != NULL)
			b->saved->pages[idx % SAVED_PAGE_NR].generation = GENERATION_LACKS_WRITE;
	}
	pthread_mutex_unlock(&all.lock);
}

struct saved_page
original_find(const struct node *n, off_t off)
{
	const uint64_t page_idx = off / getpagesize();
	struct saved_page found = {0};
	struct block *b;

	pthread_mutex_lock(&all.lock);
	b = block_find_locked(node_id(n), page_idx / SAVED_PAGE_NR);
	if (b != NULL)
		found = b->saved->pages[page_idx % SAVED_PAGE_NR];
	pthread_mutex_unlock(&all.lock);
	return found;
}

bool
original_read(struct saved_page original, char *ret_page)
{
	if (original.hash == HASH_OF_ZEROS) {
		memset(ret_page, 0, getpagesize());
		return true;
	}
	if (original.copy == 0)
		return false;
	pthread_mutex_lock(copy_lock(original.copy));
	memcpy(ret_page, record_at(original.copy), getpagesize());
	pthread_mutex_unlock(copy_lock(original.copy));
	return original_hash(ret_page) == original.hash;
}

/* An earlier release may have served in between, and has then ignored the records. */
void
originals_resume(void)
{
	struct saved_pages *saved = NULL;
	struct record *r = NULL;
	size_t nr = 0;

	pthread_mutex_lock(&all.lock);
	while (nr < COPIES_MAX && (r = record_next(r, RECORD_COPIES)) != NULL)
		all.copies[nr++] = r;
	all.copy_nr = nr * (COPIES_BYTES / getpagesize() - 1);
	while ((saved = record_next(saved, RECORD_PAGES)) != NULL) {
		for (int i = 0; i < SAVED_PAGE_NR; i++)
			saved->pages[i].generation = 0;
		if (saved->start_nr + 1 == state_get()->start_nr)
			block_add_locked(saved);
		else
			record_free(saved);
	}
	pthread_mutex_unlock(&all.lock);
}
