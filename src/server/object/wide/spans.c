/*
 * Remembers the spans of the writes and truncations that may still be in progress. A span is the
 * range of cells that such a call changes. A reader that finds a hole in a span waits, because the
 * call may still fill it. README.md ("Changes in progress") has the protocol.
 *
 * The table has one entry for each chunk whose last update had a span, and two for each shard that
 * has been truncated. It is set-associative, and a new entry replaces the oldest one of its set.
 */
#define LOG_FACILITY "object"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "server/object/wide/wide_internal.h"

enum {
	SET_NR = 2048,
	WAY_NR = 8,
	HOLD_NR = 4096,
};

/* The two entries of a truncated shard use these numbers in place of a dkey. The dkeys of chunks
 * begin with 1. In the entry TRUNCATION, span.first is the epoch at which the last truncation has
 * ended. */
#define WHOLE_SHARD 0
#define TRUNCATION  UINT64_MAX

#define SPAN_NS (OBJ_SPAN_MS * MS_NS)

struct span_entry {
	uint64_t key;
	uint64_t noted_ns; /* when the entry was written; differs for all entries */
	struct obj_span span;
};

/* A truncation that is in progress. */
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
	INVARIANT(e->key == key || entry_find(t, key) == NULL); /* a key has one entry */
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

/* Record that the named truncation is in progress, or with holds == false that it has ended.
 * Returns false if it cannot be recorded, because the table is full or memory is lacking. */
static bool
hold_set(struct obj_svc *svc, uint64_t key, uint64_t name, bool holds)
{
	struct span_table *t = holds ? table_get(svc) : svc->wide.spans;
	const uint64_t now_ns = xs_now_ns(svc->xs);
	uint32_t nr = 0;

	if (t == NULL)
		return !holds;
	for (const struct hold *h = t->holds; h < t->holds + t->hold_nr; h++)
		if (now_ns < h->until_ns && (h->key != key || h->name != name))
			t->holds[nr++] = *h;
	if (holds && nr == HOLD_NR)
		return false;
	if (holds)
		t->holds[nr++] =
		    (struct hold){.key = key, .name = name, .until_ns = now_ns + SPAN_NS};
	t->hold_nr = nr;
	return true;
}

static bool
is_held(const struct obj_svc *svc, uint64_t key)
{
	const struct span_table *t = svc->wide.spans;

	for (uint32_t i = 0; t != NULL && i < t->hold_nr; i++)
		if (t->holds[i].key == key && xs_now_ns(svc->xs) < t->holds[i].until_ns)
			return true;
	return false;
}

/* Several truncations can be in progress, and their ends arrive in any order. */
int
obj_span_truncation(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_query *m)
{
	const uint64_t key = key_of(cont, &m->head, TRUNCATION);
	const struct span_entry *last = entry_find(svc->wide.spans, key);

	if (!summary_possible(m->head.oid))
		return -DER_INVAL;
	if (!hold_set(svc, key, m->truncation, m->span.end != 0))
		return -DER_AGAIN;
	INVARIANT(m->span.end == 0 || obj_span_truncated(svc, cont, &m->head) == UINT64_MAX);
	return m->span.end == 0 && m->span.first > (last != NULL ? last->span.first : 0)
		   ? entry_put(svc, key, m->span)
		   : 0;
}

int
obj_span_punch(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_query *m)
{
	const int rc = m->truncation != 0 ? obj_span_truncation(svc, cont, m) : 0;

	return rc != 0 || (m->truncation != 0 && m->span.end == 0)
		   ? rc
		   : entry_put(svc, key_of(cont, &m->head, WHOLE_SHARD), m->span);
}

uint64_t
obj_span_truncated(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head)
{
	const uint64_t key = key_of(cont, head, TRUNCATION);
	const struct span_entry *e = entry_find(svc->wide.spans, key);

	if (is_held(svc, key))
		return UINT64_MAX;
	return e != NULL ? e->span.first : 0;
}

/* A target knows nothing of the time before its start, so its start counts as a truncation. */
bool
obj_span_is_cut(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_rw *m)
{
	return m->uncut_since != 0 &&
	       MAX(svc->groups.floor, obj_span_truncated(svc, cont, &m->head)) > m->uncut_since;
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
