/* The parts of dfuse's tables. Each has a lock of its own, so threads rarely meet. */
#ifndef POSIX_FUSE_SHARD_H
#define POSIX_FUSE_SHARD_H

#include <pthread.h>

#include "base/htable.h"

enum { SHARD_BITS = 8, SHARD_NR = 1 << SHARD_BITS, CACHE_LINE_BYTES = 64 };

/* For a lock that is held for less time than a sleep would cost. */
#define BRIEF_LOCK ((pthread_mutex_t)PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP)

struct shard {
	_Alignas(CACHE_LINE_BYTES) pthread_mutex_t lock;
	struct htable table;
	_Atomic uint64_t removal_nr;
};

static inline void
shards_init(struct shard shards[SHARD_NR])
{
	for (struct shard *s = shards; s < shards + SHARD_NR; s++) {
		s->lock = BRIEF_LOCK;
		htable_init(&s->table);
	}
}

static inline void
shards_fini(struct shard shards[SHARD_NR])
{
	for (struct shard *s = shards; s < shards + SHARD_NR; s++)
		htable_fini(&s->table);
}

/* Choose a shard by the high bits of a hash. Its table uses the low ones. */
static inline struct shard *
shard_of(struct shard shards[SHARD_NR], uint64_t hash)
{
	return &shards[hash >> (64 - SHARD_BITS)];
}

static inline void
shards_insert(struct shard shards[SHARD_NR], struct hnode *entry, uint64_t hash)
{
	struct shard *s = shard_of(shards, hash);

	pthread_mutex_lock(&s->lock);
	htable_insert(&s->table, entry, hash);
	pthread_mutex_unlock(&s->lock);
}

static inline void
shards_remove(struct shard shards[SHARD_NR], struct hnode *entry)
{
	struct shard *s = shard_of(shards, entry->hash);

	pthread_mutex_lock(&s->lock);
	htable_remove(&s->table, entry);
	s->removal_nr++;
	pthread_mutex_unlock(&s->lock);
}

/* Call fn, which returns 0, for each entry with the lock of its shard. */
static inline void
shards_walk(struct shard shards[SHARD_NR], int (*fn)(struct hnode *entry, void *arg), void *arg)
{
	for (struct shard *s = shards; s < shards + SHARD_NR; s++) {
		pthread_mutex_lock(&s->lock);
		htable_walk(&s->table, fn, arg);
		pthread_mutex_unlock(&s->lock);
	}
}

#endif
