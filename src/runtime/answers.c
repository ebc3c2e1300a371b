/* A cache of answers to costly questions, which lets coroutines share one fetch (answers.h). */
#include "runtime/answers.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/list.h"
#include "base/mem.h"
#include "runtime/xs.h"

struct answers {
	struct htable by_key;
	struct list by_use; /* least recently used first */
	size_t bytes;
};

struct entry {
	struct hnode node;
	struct list link;
	struct answer answer; /* this and the next three are from the last fetch that has ended */
	uint64_t version;
	int rc;
	bool valid;
	bool fetching;
	uint32_t user_nr;
	struct co_waitq ended;
	size_t key_len;
	uint8_t key[];
};

static void
entry_free(struct answers *t, struct entry *e)
{
	t->bytes -= sizeof(*e) + e->key_len + e->answer.len;
	htable_remove(&t->by_key, &e->node);
	list_del(&e->link);
	free(e->answer.data);
	free(e);
}

static void
trim(struct answers *t)
{
	list_for_each_entry_safe (e, struct entry, link, &t->by_use) {
		if (t->bytes <= ANSWERS_BYTES)
			break;
		if (e->user_nr == 0)
			entry_free(t, e);
	}
}

static struct entry *
entry_of(struct answers *t, const struct question *q)
{
	uint64_t hash = hash_bytes(q->key, q->key_len, 0);
	struct entry *e;

	e = HTABLE_FIND(it, struct entry, node, &t->by_key, hash,
			it->key_len == q->key_len && memcmp(it->key, q->key, q->key_len) == 0);
	if (e != NULL)
		return e;
	e = mem_calloc(1, sizeof(*e) + q->key_len);
	if (e == NULL)
		return NULL;
	memcpy(e->key, q->key, q->key_len);
	e->key_len = q->key_len;
	list_init(&e->link);
	co_waitq_init(&e->ended);
	htable_insert(&t->by_key, &e->node, hash);
	t->bytes += sizeof(*e) + q->key_len;
	return e;
}

static int co_fn
fetch(struct answers *t, struct entry *e, const struct question *q)
{
	struct answer fresh = {.asked_ns = xs_now_ns(co_xs())};

	e->fetching = true;
	e->rc = q->fetch(q->arg, &fresh);
	e->fetching = false;
	t->bytes += fresh.len - e->answer.len;
	free(e->answer.data);
	e->answer = fresh;
	e->version = q->version;
	e->valid = true;
	co_waitq_wake_all(&e->ended);
	return e->rc;
}

static int co_fn
await(struct answers *t, struct entry *e, const struct question *q)
{
	for (bool waited = false;; waited = true) {
		if (e->valid && e->version >= q->version && e->answer.asked_ns >= q->since_ns &&
		    (e->rc == 0 || waited))
			return e->rc;
		if (!e->fetching)
			return fetch(t, e, q);
		if (co_waitq_wait(&e->ended, q->deadline_ns) != 0)
			return -DER_TIMEDOUT;
	}
}

int co_fn
answers_get(struct answers **table, const struct question *q, struct answer **ret_answer)
{
	struct answers *t = *table;
	struct entry *e;
	int rc;

	if (t == NULL) {
		*table = t = mem_new(struct answers);
		if (t == NULL)
			return -DER_NOMEM;
		htable_init(&t->by_key);
		list_init(&t->by_use);
	}
	e = entry_of(t, q);
	if (e == NULL)
		return -DER_NOMEM;
	list_del(&e->link);
	list_push_back(&t->by_use, &e->link);
	e->user_nr++;
	rc = await(t, e, q);
	trim(t);
	e->user_nr--;
	if (rc == 0)
		*ret_answer = &e->answer;
	else if (e->user_nr == 0)
		entry_free(t, e);
	return rc;
}

void
answer_withdraw(struct answer *answer)
{
	container_of(answer, struct entry, answer)->valid = false;
}

void
answers_destroy(struct answers *table)
{
	if (table == NULL)
		return;
	while (!list_empty(&table->by_use))
		entry_free(table, list_entry(table->by_use.next, struct entry, link));
	htable_fini(&table->by_key);
	free(table);
}
