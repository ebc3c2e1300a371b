/*
 * Intrusive hash table with chains. An entry embeds a struct hnode; the caller computes the 64-bit
 * hash and compares keys itself while walking the entries of equal hash:
 *
 *	return HTABLE_FIND(t, struct thing, node, &h, hash, same(t, key));
 *
 * Grows by doubling; when memory for that is short it simply gets slower, so inserting never fails.
 * One table must stay at its address while in use.
 */
#ifndef BASE_HTABLE_H
#define BASE_HTABLE_H

#include <stddef.h>
#include <stdint.h>

struct hnode {
	struct hnode *next;
	uint64_t hash;
};

struct htable {
	struct hnode **buckets; /* mask + 1 chains; &one while there is a single one */
	struct hnode *one;
	uint64_t mask;
	uint64_t nr;
};

void htable_init(struct htable *h);
/* Frees the chains' heads only; entries that are still in it stay the caller's. */
void htable_fini(struct htable *h);

/* Later entries of equal hash come first. */
void htable_insert(struct htable *h, struct hnode *n, uint64_t hash);
/* n must be in h. */
void htable_remove(struct htable *h, struct hnode *n);

/* First entry with this hash, NULL if none. */
static inline struct hnode *
htable_first(const struct htable *h, uint64_t hash)
{
	struct hnode *n = h->buckets[hash & h->mask];

	while (n != NULL && n->hash != hash)
		n = n->next;
	return n;
}

/* Next entry of the same hash. */
static inline struct hnode *
htable_next(const struct hnode *prev)
{
	struct hnode *n = prev->next;

	while (n != NULL && n->hash != prev->hash)
		n = n->next;
	return n;
}

/* Yields the first entry of this hash for which the expression `matches` is true, or NULL. The
 * expression calls the entry `var`. The entries are of this type, and `member` is their hnode. */
#define HTABLE_FIND(var, type, member, h, hash, matches)                                           \
	({                                                                                         \
		struct hnode *htable_n_ = htable_first(h, hash);                                   \
		type *var = NULL;                                                                  \
                                                                                                   \
		for (; htable_n_ != NULL; htable_n_ = htable_next(htable_n_)) {                    \
			var = (type *)((char *)htable_n_ - offsetof(type, member));                \
			if (matches)                                                               \
				break;                                                             \
		}                                                                                  \
		htable_n_ != NULL ? var : NULL;                                                    \
	})

static inline uint64_t
htable_nr(const struct htable *h)
{
	return h->nr;
}

struct htable_cursor {
	uint64_t bucket;
	struct hnode *next;
	bool ended;
};

/* Return the next entry, which has its hnode at this offset, or NULL. */
static inline void *
htable_step(const struct htable *h, struct htable_cursor *at, size_t offset)
{
	struct hnode *n = at->next;

	while (n == NULL && at->bucket <= h->mask)
		n = h->buckets[at->bucket++];
	if (n == NULL)
		return NULL;
	at->next = n->next;
	return (char *)n - offset;
}

/* Declare `var` and point it to each entry, under the rules of htable_walk(). */
#define htable_for_each(var, type, member, h)                                                      \
	for (struct htable_cursor var##_at_ = {0}; !var##_at_.ended; var##_at_.ended = true)       \
		for (type * var;                                                                   \
		     (var = htable_step(h, &var##_at_, offsetof(type, member))) != NULL;)

/*
 * Call fn for every entry; fn may remove the entry it was given (and free it), nothing else. Stops
 * at the first non-zero result and returns it. The order is that of the hashes' low bits, so it is
 * the same in every run when the hashes are.
 */
int htable_walk(struct htable *h, int (*fn)(struct hnode *n, void *arg), void *arg);

#endif
