/*
 * The spans of the writes and truncations that may still be in progress. README.md has the
 * protocol.
 *
 * The table has one entry for each chunk whose last update had a span, and two for each shard in
 * which a client has announced a truncation. It is set-associative, and the oldest entry makes
 * room.
 */
#define LOG_FACILITY "object"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "server/object/wide/wide_internal.h"

enum {
	SET_NR = 2048,
	WAY_NR = 8,
	HOLD_NR = 256,
};

/* In place of a dkey; those of chunks begin with 1. The span of TRUNCATION has no end once that is
 * over, and an epoch as its beginning. */
#define WHOLE_SHARD 0
#define TRUNCATION  UINT64_MAX

#define SPAN_NS (OBJ_SPAN_MS * 1000000ull)

struct span_entry {
	uint64_t key;
	uint64_t noted_ns; /* differs for all entries */
	struct obj_span span;
};

/* A client is cutting the array after the death of a writer. */
struct hold {
	uint64_t key, name;
	uint64_t until_ns;
};

struct span_table {
	uint64_t newest_ns;
	uint32_t hold_nr;
	struct hold holds[HOLD_NR];
	struct span_entry sets[SET_NR][WAY_NR];
};

static uint64_t
key_of(const struct cont_shard *cont, const struct obj_head *head, uint64_t dkey)
{
	uint64_t key;

	memcpy(&key, cont->uuid, sizeof(key));
	key = hash_combine(hash_combine(key, head->oid.lo), head->oid.hi);
	return hash_combine(hash_combine(key, head->shard), dkey);
}

static struct span_entry *
entry_find(struct span_table *t, uint64_t key)
{
	for (int i = 0; t != NULL && i < WAY_NR; i++)
		if (t->sets[key % SET_NR][i].key == key)
			return &t->sets[key % SET_NR][i];
	return NULL;
}

static struct span_table *
table_get(struct obj_svc *svc)
{
	if (svc->wide.spans == NULL)
		svc->wide.spans = mem_new(struct span_table);
	return svc->wide.spans;
}

static int
entry_put(struct obj_svc *svc, uint64_t key, struct obj_span span)
{
	struct span_table *t = table_get(svc);
	struct span_entry *set, *e;

	if (t == NULL)
		return -DER_NOMEM;
	e = set = t->sets[key % SET_NR];
	for (int i = 1; e->key != key && i < WAY_NR; i++)
		if (set[i].key == key || set[i].noted_ns < e->noted_ns)
			e = &set[i];
	t->newest_ns = MAX(t->newest_ns + 1, xs_now_ns(svc->xs));
	*e = (struct span_entry){.key = key, .noted_ns = t->newest_ns, .span = span};
	return 0;
}

static bool
is_current(const struct obj_svc *svc, const struct span_entry *e, const struct span_entry *punch)
{
	return e != NULL && xs_now_ns(svc->xs) < e->noted_ns + SPAN_NS &&
	       (punch == NULL || e->noted_ns >= punch->noted_ns);
}

static bool
stores_cells(const struct obj_rw *m)
{
	for (uint32_t i = 0; m->dkey.iov_len == sizeof(uint64_t) && i < m->iod_nr; i++)
		if (m->iods[i].iod_type == DAOS_IOD_ARRAY && m->iods[i].iod_size != 0)
			return true;
	return false;
}

int
obj_span_update(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_rw *m)
{
	struct span_entry *punch, *chunk;
	struct obj_span span = m->span;
	uint64_t dkey, key;

	if ((svc->wide.spans == NULL && span.end == 0) || !daos_is_array(m->head.oid) ||
	    !stores_cells(m))
		return 0;
	memcpy(&dkey, m->dkey.iov_buf, sizeof(dkey));
	key = key_of(cont, &m->head, dkey);
	punch = entry_find(svc->wide.spans, key_of(cont, &m->head, WHOLE_SHARD));
	chunk = entry_find(svc->wide.spans, key);
	if (punch != NULL)
		punch->span = (struct obj_span){0};
	if (span.end == 0 && chunk != NULL)
		*chunk = (struct span_entry){0};
	if (span.end == 0)
		return 0;
	/* A large chunk gets several requests of one call. */
	if (is_current(svc, chunk, punch) && chunk->span.first == span.first)
		span.end = MAX(span.end, chunk->span.end);
	return entry_put(svc, key, span);
}

int
obj_span_punch(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_query *m)
{
	const bool ends = m->span.end == 0 && m->span.first != 0;
	int rc = ends ? 0 : entry_put(svc, key_of(cont, &m->head, WHOLE_SHARD), m->span);

	if (rc != 0 || (m->span.end == 0 && !ends) || !summary_possible(m->head.oid) ||
	    (pool_map_features(cont->pool->map) & FEAT_LEVEL_7) == 0)
		return rc;
	return entry_put(svc, key_of(cont, &m->head, TRUNCATION), m->span);
}

uint64_t
obj_span_truncated(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head)
{
	const struct span_entry *e = entry_find(svc->wide.spans, key_of(cont, head, TRUNCATION));

	if (e != NULL && e->span.end == 0)
		return e->span.first;
	return is_current(svc, e, NULL) ? UINT64_MAX : 0;
}

/* A full table only lets queries pass. */
void
obj_span_hold(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_rw *m)
{
	const struct hold hold = {.key = key_of(cont, &m->head, WHOLE_SHARD),
				  .name = m->name,
				  .until_ns = xs_now_ns(svc->xs) + SPAN_NS};
	struct span_table *t = m->span.end != 0 ? table_get(svc) : svc->wide.spans;
	uint32_t nr = 0;

	if (t == NULL)
		return;
	for (const struct hold *h = t->holds; h < t->holds + t->hold_nr; h++)
		if (xs_now_ns(svc->xs) < h->until_ns &&
		    (h->key != hold.key || h->name != hold.name))
			t->holds[nr++] = *h;
	if (m->span.end != 0 && nr < HOLD_NR)
		t->holds[nr++] = hold;
	t->hold_nr = nr;
}

bool
obj_span_is_held(const struct obj_svc *svc, const struct cont_shard *cont,
		 const struct obj_head *head)
{
	const struct span_table *t = svc->wide.spans;

	for (uint32_t i = 0; t != NULL && i < t->hold_nr; i++)
		if (xs_now_ns(svc->xs) < t->holds[i].until_ns &&
		    t->holds[i].key == key_of(cont, head, WHOLE_SHARD))
			return true;
	return false;
}

void
obj_span_query(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_query *m,
	       struct obj_query_rep *rep)
{
	const struct span_entry *punch, *chunk;

	if (!m->want_span)
		return;
	punch = entry_find(svc->wide.spans, key_of(cont, &m->head, WHOLE_SHARD));
	chunk = entry_find(svc->wide.spans, key_of(cont, &m->head, rep->dkey));
	if (is_current(svc, chunk, punch))
		rep->span = chunk->span;
	else if (is_current(svc, punch, NULL))
		rep->span = punch->span;
	rep->punch_stamp = punch != NULL ? punch->noted_ns : 0;
}
