/*
 * Stores the entries of the history in the replicated state, within a fixed size, as commands bring
 * them. Each entry is in one list by age, and in the queue of its caller, so that one busy caller
 * cannot push out the entries of the others. ../../history/README.md says which ones are dropped.
 */
#include "server/mgmt/state/records/history.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"

/* The entries of one caller. A queue exists while it has entries. */
struct st_change_queue {
	uuid_t key; /* first, as the key of a uvec */
	struct list changes;
	uint32_t bytes, weight;
};

static void
key_of(const History__Entry *e, uuid_t ret_key)
{
	uint64_t hash = hash_bytes(e->user, strlen(e->user),
				   hash_bytes(e->certificate, strlen(e->certificate), 0));

	uuid_clear(ret_key);
	for (size_t i = 0; i < sizeof(hash); i++)
		ret_key[i] = (uint8_t)(hash >> 8 * i);
	ret_key[sizeof(hash)] = e->destructive && e->status == 0;
}

static struct st_change_queue *
queue_find(const struct st_history *h, const History__Entry *e)
{
	uuid_t key;

	key_of(e, key);
	return uvec_find(&h->queues, key);
}

static struct st_change_queue *
queue_create(struct st_history *h, const History__Entry *e)
{
	struct st_change_queue *q = mem_new(struct st_change_queue);

	if (q == NULL)
		return NULL;
	key_of(e, q->key);
	list_init(&q->changes);
	q->weight = e->certificate[0] != '\0' ? HISTORY_ADMIN_WEIGHT : 1;
	if (uvec_insert(&h->queues, q) == 0)
		return q;
	free(q);
	return NULL;
}

static struct st_change *
oldest_of(const struct st_change_queue *q)
{
	return list_entry(q->changes.next, struct st_change, queue_link);
}

static void
change_drop(struct st_history *h, struct st_change *c)
{
	struct st_change_queue *q = c->queue;

	list_del(&c->link);
	list_del(&c->queue_link);
	h->nr--;
	h->bytes -= c->len;
	q->bytes -= c->len;
	free(c);
	if (!list_empty(&q->changes))
		return;
	uvec_remove(&h->queues, q->key);
	free(q);
}

/* The newest entry about the same request, or NULL. */
static struct st_change *
change_find(const struct st_history *h, const History__Entry *e)
{
	const struct st_change_queue *q = queue_find(h, e);

	if (q == NULL)
		return NULL;
	for (struct list *pos = q->changes.prev; pos != &q->changes; pos = pos->prev)
		if (list_entry(pos, struct st_change, queue_link)->id == e->id)
			return list_entry(pos, struct st_change, queue_link);
	return NULL;
}

static bool
covers(const struct st_change *c, const History__Entry *e)
{
	return c != NULL && (e->provisional || c->status == e->status);
}

bool
state_history_has(const struct state *st, const History__Entry *entry)
{
	return covers(change_find(&st->history, entry), entry);
}

int
state_history_restore(struct state *st, const History__Entry *entry)
{
	struct st_history *h = &st->history;
	struct st_change *c = mem_calloc(1, sizeof(*c) + history__entry__get_packed_size(entry));

	if (c == NULL)
		return -DER_NOMEM;
	c->queue = queue_find(h, entry) ?: queue_create(h, entry);
	if (c->queue == NULL) {
		free(c);
		return -DER_NOMEM;
	}
	c->id = entry->id;
	c->time_ms = entry->time_ms;
	c->status = entry->status;
	c->provisional = entry->provisional;
	c->len = (uint32_t)history__entry__pack(entry, c->packed);
	list_push_back(&h->changes, &c->link);
	list_push_back(&c->queue->changes, &c->queue_link);
	h->nr++;
	h->bytes += c->len;
	c->queue->bytes += c->len;
	return 0;
}

/* Choose the entry to drop: the oldest one if it is older than HISTORY_RECENT_DAYS, and otherwise
 * the oldest of the largest queue. */
static struct st_change *
least_wanted(const struct st_history *h, const struct st_change *newest)
{
	struct st_change *victim = list_entry(h->changes.next, struct st_change, link);

	if (victim->time_ms + HISTORY_RECENT_DAYS * 86400000ull < newest->time_ms)
		return victim;
	uvec_for_each (q, const struct st_change_queue, &h->queues)
		if (q->bytes / q->weight > victim->queue->bytes / victim->queue->weight &&
		    oldest_of(q) != newest)
			victim = oldest_of(q);
	return victim;
}

int
state_history_add(struct state *st, const History__Entry *entry)
{
	struct st_history *h = &st->history;
	struct st_change *c = change_find(h, entry);
	int rc;

	if (covers(c, entry))
		return 0;
	if (c != NULL && c->provisional)
		change_drop(h, c);
	rc = state_history_restore(st, entry);
	if (rc != 0)
		return rc;
	c = list_entry(h->changes.prev, struct st_change, link);
	while (c->queue->bytes / c->queue->weight > HISTORY_QUEUE_BYTES && oldest_of(c->queue) != c)
		change_drop(h, oldest_of(c->queue));
	while (h->bytes > HISTORY_BYTES && h->nr > 1)
		change_drop(h, least_wanted(h, c));
	return 0;
}

void
state_history_fini(struct state *st)
{
	while (!list_empty(&st->history.changes))
		change_drop(&st->history,
			    list_entry(st->history.changes.next, struct st_change, link));
	free((void *)st->history.queues.v);
}
