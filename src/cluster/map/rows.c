/*
 * Version 3 of placement for objects with one group. place.c looks their ranks up in a table, so
 * the cost does not grow with the number of extensions.
 *
 * ring.c replays every extension for every group. Here the extensions are replayed once, on a table
 * for each size of groups. A row has one slot for each member, and a slot names a rank (unlike the
 * slots of place.c). An object hashes to a row, and then to a target of each rank in it. No row has
 * a domain twice, or a rack more often than the limit. Each rank's quota of slots is its share of
 * the ring (racks.c).
 *
 * The first table lists the racks one after the other, column by column, and is then shuffled
 * within each rack. An extension doubles the rows as often as it needs, which moves no object. Then
 * its ranks take slots from those above their quota. Slots go to older ranks only if the limit
 * falls, or if those would otherwise stay too empty.
 *
 * Every constant and every random draw in this file is part of the stored format.
 */
#include "cluster/map/rows.h"

#include <pthread.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"

enum {
	/* A table has enough rows to give the smallest rank so many slots, but stops growing at
	 * ENOUGH_SLOTS. */
	RANK_SLOTS_MIN = 128,
	ENOUGH_SLOTS = 1 << 20,
	ONE_SLOT = 256, /* quotas and excesses count in 1/256 of a slot */
	/* No slot moves between older ranks for a difference of less than this. */
	TOLERANCE = 2 * ONE_SLOT,
	UNDERFULL_DRAWS = 16,
	ANY_FULLER = INT32_MIN,
};

/* The targets of one rank. */
struct row_rank {
	uint32_t first_id, nr;
	uint32_t key; /* the first target's slot in the map */
	uint32_t dom, rack, ring;
	bool is_member;
	uint64_t dom_key;
	int32_t quota, excess; /* the slots that it should have, and how many more it has */
};

struct table {
	_Atomic bool filled;
	uint32_t row_nr; /* a power of two; 0: the pool has too few domains */
	uint32_t *slots; /* indices into rows.ranks, row by row */
};

struct rows {
	struct table tables[RACK_GROUP_MAX + 1];
	struct row_rank *ranks; /* in the order of their seats, and thus by ring */
	uint32_t rank_nr, dom_nr, rack_nr;
	uint32_t *slots; /* the memory of all tables' slots */
	/* Held while a table is filled. It guards the ranks' quotas and the scratch arrays
	 * below. */
	pthread_mutex_t lock;
	struct row_rank **list;
	uint32_t *dom_size, *rack_length;
};

/* A table while it is filled, on one ring. */
struct filler {
	struct rows *rows;
	const struct rack_plan *plan;
	uint32_t *slots;
	uint32_t size, row_nr;
	uint32_t ring, rank_nr;
	uint32_t length;       /* of the ring */
	uint32_t underfull_nr; /* the ranks below their quota, which are in rows->list */
	uint32_t cursor;
	uint64_t random;
};

static inline uint32_t
draw(struct filler *f, uint32_t below)
{
	f->random = f->random * DRAW_FACTOR + 1;
	return ring_scale((uint32_t)(f->random >> 32), below);
}

static inline struct row_rank *
rank_in(const struct filler *f, const uint32_t *row, uint32_t m)
{
	return &f->rows->ranks[row[m]];
}

/* --- quotas --- */

/* Return the number of rows for the first rank_nr ranks. It never falls as ranks are added. */
static uint32_t
row_nr_for(const struct rows *rows, uint32_t rank_nr, uint32_t size)
{
	uint64_t target_nr = 0, smallest = UINT32_MAX;
	uint32_t row_nr = 1;

	for (const struct row_rank *h = rows->ranks; h < rows->ranks + rank_nr; h++) {
		target_nr += h->nr;
		smallest = MIN(smallest, h->nr);
	}
	while (row_nr * size < MIN(RANK_SLOTS_MIN * target_nr / smallest, ENOUGH_SLOTS))
		row_nr *= 2;
	return row_nr;
}

static uint32_t
dom_listed(const struct filler *f, uint32_t dom)
{
	return MIN(f->rows->dom_size[dom], f->plan->stride);
}

static uint32_t
rack_listed(const struct filler *f, uint32_t rack)
{
	return MIN(f->rows->rack_length[rack], f->plan->limit * f->plan->stride);
}

/* Compute the length on the ring of each domain, of each rack, and of all together. */
static void
lengths_find(struct filler *f, bool only_members)
{
	struct rows *rows = f->rows;

	memset(rows->dom_size, 0, rows->dom_nr * sizeof(*rows->dom_size));
	memset(rows->rack_length, 0, rows->rack_nr * sizeof(*rows->rack_length));
	for (const struct row_rank *h = rows->ranks; h < rows->ranks + f->rank_nr; h++) {
		const uint32_t before = dom_listed(f, h->dom);

		rows->dom_size[h->dom] += h->is_member || !only_members ? h->nr : 0;
		rows->rack_length[h->rack] += dom_listed(f, h->dom) - before;
	}
	f->length = 0;
	for (uint32_t rack = 0; rack < rows->rack_nr; rack++)
		f->length += rack_listed(f, rack);
}

static void
quotas_set(struct filler *f)
{
	struct rows *rows = f->rows;

	lengths_find(f, true);
	for (struct row_rank *h = rows->ranks; h < rows->ranks + f->rank_nr; h++) {
		uint64_t quota = 0;

		if (h->is_member) {
			quota = (uint64_t)f->row_nr * f->size * ONE_SLOT;
			/* NOLINTNEXTLINE(clang-analyzer-core.DivideZero): h counts in it */
			quota = quota * rack_listed(f, h->rack) / f->length;
			quota = quota * dom_listed(f, h->dom) / rows->rack_length[h->rack];
			quota = quota * h->nr / rows->dom_size[h->dom];
		}
		h->excess += h->quota - (int32_t)quota;
		h->quota = (int32_t)quota;
	}
}

/* --- the first table --- */

/* Return the slot at a position. Positions count column by column. */
static inline uint32_t *
slot_at(const struct filler *f, uint32_t pos)
{
	return &f->slots[(pos & (f->row_nr - 1)) * f->size + (pos >> __builtin_ctz(f->row_nr))];
}

/* Tell whether another slot of that row, between the positions first and end, has the domain. */
static inline bool
meets_domain(const struct filler *f, uint32_t pos, uint32_t first, uint32_t end, uint32_t dom)
{
	for (uint32_t p = first + ((pos - first) & (f->row_nr - 1)); p < end; p += f->row_nr)
		if (p != pos && f->rows->ranks[*slot_at(f, p)].dom == dom)
			return true;
	return false;
}

/* Shuffle a rack's slots, so that each rank shares its groups with many others. */
static void
rack_shuffle(struct filler *f, uint32_t first, uint32_t end)
{
	for (uint32_t pos = first + 1; pos < end; pos++) {
		const uint32_t other = first + draw(f, pos - first + 1);
		const uint32_t a = *slot_at(f, pos), b = *slot_at(f, other);

		if (end - first > f->row_nr &&
		    (meets_domain(f, other, first, end, f->rows->ranks[a].dom) ||
		     meets_domain(f, pos, first, end, f->rows->ranks[b].dom)))
			continue;
		*slot_at(f, pos) = b;
		*slot_at(f, other) = a;
	}
}

/* Share the positions out among the ranks of the domain that begins at next. Returns its end. */
static struct row_rank **
domain_fill(struct filler *f, struct row_rank **next, uint32_t first, uint32_t end)
{
	const uint32_t size = f->rows->dom_size[(*next)->dom];

	for (uint32_t done = 0, pos = first; done < size; next++) {
		uint32_t rank_end;

		done += (*next)->nr;
		rank_end = first + (uint32_t)((uint64_t)(end - first) * done / size);
		(*next)->excess = (int32_t)(rank_end - pos) * ONE_SLOT;
		for (; pos < rank_end; pos++)
			*slot_at(f, pos) = (uint32_t)(*next - f->rows->ranks);
	}
	return next;
}

static int
row_rank_cmp(const void *left, const void *right)
{
	const struct row_rank *a = *(struct row_rank *const *)left,
			      *b = *(struct row_rank *const *)right;

	if (a->rack != b->rack)
		return a->rack < b->rack ? -1 : 1;
	if (a->dom_key != b->dom_key)
		return a->dom_key < b->dom_key ? -1 : 1;
	if (a->dom != b->dom)
		return a->dom < b->dom ? -1 : 1;
	return (a > b) - (a < b);
}

/* Fill the table for the first ring. The end of each domain is exact before it is rounded down, so
 * no domain gets more positions than a column has, and no rack more than the limit allows. */
static void
first_fill(struct filler *f)
{
	struct row_rank **next = f->rows->list;

	f->row_nr = row_nr_for(f->rows, f->rank_nr, f->size);
	lengths_find(f, false);
	for (uint32_t i = 0; i < f->rank_nr; i++)
		next[i] = &f->rows->ranks[i];
	qsort(next, f->rank_nr, sizeof(struct row_rank *), row_rank_cmp);
	for (uint32_t start = 0, pos = 0; start < f->length;) {
		const uint64_t length = f->rows->rack_length[(*next)->rack];
		const uint32_t listed = rack_listed(f, (*next)->rack), first = pos;

		for (uint64_t done = 0; done < length;) {
			const uint32_t from = pos;

			done += dom_listed(f, (*next)->dom);
			pos = (uint32_t)((start * length + listed * done) * f->row_nr * f->size /
					 (length * f->length));
			next = domain_fill(f, next, from, pos);
		}
		rack_shuffle(f, first, pos);
		start += listed;
	}
}

/* --- extensions --- */

static void
rows_double(struct filler *f)
{
	const size_t slot_nr = (size_t)f->row_nr * f->size;

	memcpy(f->slots + slot_nr, f->slots, slot_nr * sizeof(*f->slots));
	f->row_nr *= 2;
	for (struct row_rank *h = f->rows->ranks; h < f->rows->ranks + f->rank_nr; h++) {
		h->quota *= 2;
		h->excess *= 2;
	}
}

/* Return the next row to look at. Steps of the golden ratio visit every row once, and spread evenly
 * from the start. */
static inline uint32_t *
row_next(struct filler *f)
{
	f->cursor += ring_scale(0x9e3779b9, f->row_nr) | 1;
	return &f->slots[(f->cursor & (f->row_nr - 1)) * f->size];
}

static inline uint32_t
rack_count(const struct filler *f, const uint32_t *row, uint32_t rack)
{
	uint32_t nr = 0;

	for (uint32_t m = 0; m < f->size; m++)
		nr += rank_in(f, row, m)->rack == rack;
	return nr;
}

/* Return the row's member in the domain, or the group's size if there is none. */
static inline uint32_t
member_in(const struct filler *f, const uint32_t *row, uint32_t dom)
{
	uint32_t m = 0;

	while (m < f->size && rank_in(f, row, m)->dom != dom)
		m++;
	return m;
}

static inline void
slot_assign(struct filler *f, uint32_t *row, uint32_t m, struct row_rank *to)
{
	rank_in(f, row, m)->excess -= ONE_SLOT;
	to->excess += ONE_SLOT;
	row[m] = (uint32_t)(to - f->rows->ranks);
}

/* List the ranks below their quota: new ones that lack more than half a slot, and older ones that
 * lack more than old_deficit. */
static void
underfull_list(struct filler *f, int32_t old_deficit)
{
	f->underfull_nr = 0;
	for (struct row_rank *h = f->rows->ranks; h < f->rows->ranks + f->rank_nr; h++)
		if (h->is_member && -h->excess > (h->ring == f->ring ? ONE_SLOT / 2 : old_deficit))
			f->rows->list[f->underfull_nr++] = h;
}

static void
underfull_drop_if_full(struct filler *f, uint32_t i)
{
	if (-f->rows->list[i]->excess <= ONE_SLOT / 2)
		f->rows->list[i] = f->rows->list[--f->underfull_nr];
}

static bool
fits_in(const struct filler *f, const uint32_t *row, const struct row_rank *h)
{
	return h->is_member && member_in(f, row, h->dom) == f->size &&
	       rack_count(f, row, h->rack) < f->plan->limit;
}

/* Move the slot to a rank in another rack. Return false if only ranks that have not entered would
 * fit. */
static bool
slot_move_to_other_rack(struct filler *f, uint32_t *row, uint32_t m)
{
	for (uint32_t n = 0; n < UNDERFULL_DRAWS && f->underfull_nr > 0; n++) {
		const uint32_t i = draw(f, f->underfull_nr);

		if (fits_in(f, row, f->rows->list[i])) {
			slot_assign(f, row, m, f->rows->list[i]);
			underfull_drop_if_full(f, i);
			return true;
		}
	}
	for (uint32_t n = 0, from = draw(f, f->rank_nr); n < f->rank_nr; n++) {
		struct row_rank *h = &f->rows->ranks[(from + n) % f->rank_nr];

		if (fits_in(f, row, h)) {
			slot_assign(f, row, m, h);
			return true;
		}
	}
	return false;
}

/* Return the row's fullest member in a rack above the limit, or the group's size. */
static uint32_t
member_over_limit(const struct filler *f, const uint32_t *row)
{
	uint32_t found = f->size;

	for (uint32_t m = 0; m < f->size; m++)
		if ((found == f->size ||
		     rank_in(f, row, m)->excess > rank_in(f, row, found)->excess) &&
		    rack_count(f, row, rank_in(f, row, m)->rack) > f->plan->limit)
			found = m;
	return found;
}

/* Move slots out of the racks above a lowered limit. Return whether all rows meet it now. */
static bool
limit_enforce(struct filler *f)
{
	bool kept = true;

	underfull_list(f, TOLERANCE);
	for (uint32_t n = 0; n < f->row_nr; n++) {
		uint32_t *row = row_next(f), m;

		do
			m = member_over_limit(f, row);
		while (m < f->size && slot_move_to_other_rack(f, row, m));
		kept &= m == f->size;
	}
	return kept;
}

/* Return the member that the rank may replace in the row: the one in its domain, or else the
 * fullest. */
static inline uint32_t
member_for(const struct filler *f, const uint32_t *row, const struct row_rank *to)
{
	const bool rack_is_full = rack_count(f, row, to->rack) >= f->plan->limit;
	uint32_t found = member_in(f, row, to->dom);
	int32_t most = INT32_MIN;

	if (found < f->size)
		return found;
	for (uint32_t m = 0; m < f->size; m++) {
		const struct row_rank *h = rank_in(f, row, m);

		if (h->excess > most && (!rack_is_full || h->rack == to->rack)) {
			most = h->excess;
			found = m;
		}
	}
	return found;
}

struct stage {
	int32_t old_deficit; /* for underfull_list() */
	int32_t above;       /* only ranks with a greater excess give slots; or ANY_FULLER */
};

/* The stages of rebalancing after an extension. The fullest ranks give slots first. The later
 * stages act only where the limit was in the way. */
static const struct stage stages[] = {
    {INT32_MAX, ONE_SLOT},   {INT32_MAX, 0}, {TOLERANCE, 0},
    {TOLERANCE, ANY_FULLER}, {TOLERANCE, 0}, {0, TOLERANCE},
};

/* Move slots from overfull to underfull ranks, until either kind runs out or no row has a slot to
 * move. */
static void
stage_run(struct filler *f, const struct stage *s)
{
	uint32_t overfull_nr = 0;

	underfull_list(f, s->old_deficit);
	for (const struct row_rank *h = f->rows->ranks; h < f->rows->ranks + f->rank_nr; h++)
		overfull_nr += h->excess > s->above;
	for (uint32_t idle_nr = 0; f->underfull_nr > 0 && overfull_nr > 0 && idle_nr < f->row_nr;
	     idle_nr++) {
		const uint32_t i = draw(f, f->underfull_nr);
		struct row_rank *to = f->rows->list[i];
		uint32_t *row = row_next(f);
		const uint32_t m = member_for(f, row, to);
		const struct row_rank *from = rank_in(f, row, m);

		if (from->excess <= (s->above == ANY_FULLER ? to->excess + ONE_SLOT : s->above))
			continue;
		slot_assign(f, row, m, to);
		overfull_nr -= from->excess <= s->above;
		underfull_drop_if_full(f, i);
		idle_nr = 0;
	}
}

/* --- tables --- */

static void
table_fill(const struct rings *t, struct table *table, uint32_t size)
{
	struct filler f = {.rows = t->rows, .slots = table->slots, .size = size, .random = size};
	uint32_t kept_limit = 0;

	for (uint32_t i = 0; i < f.rows->rank_nr; i++)
		f.rows->ranks[i].quota = f.rows->ranks[i].excess = 0;
	for (; f.ring < t->nr; f.ring++) {
		while (f.rank_nr < f.rows->rank_nr && f.rows->ranks[f.rank_nr].ring == f.ring)
			f.rank_nr++;
		f.plan = rack_plan_of(t, f.ring, size);
		if (f.plan == NULL || !t->v[f.ring].has_entered)
			continue;
		if (f.row_nr == 0) {
			first_fill(&f);
			kept_limit = f.plan->limit;
			continue;
		}
		for (const uint32_t nr = row_nr_for(f.rows, f.rank_nr, size); f.row_nr < nr;)
			rows_double(&f);
		quotas_set(&f);
		if (f.plan->limit >= kept_limit || limit_enforce(&f))
			kept_limit = f.plan->limit;
		for (size_t i = 0; i < countof(stages); i++)
			stage_run(&f, &stages[i]);
	}
	table->row_nr = f.row_nr;
}

static void __attribute__((noinline))
table_fill_once(const struct rings *t, struct table *table, uint32_t size)
{
	pthread_mutex_lock(&t->rows->lock);
	if (!atomic_load_explicit(&table->filled, memory_order_relaxed))
		table_fill(t, table, size);
	atomic_store_explicit(&table->filled, true, memory_order_release);
	pthread_mutex_unlock(&t->rows->lock);
}

void
rows_group(struct ring_object obj, uint32_t *ret_ids)
{
	const struct rings *t = obj.map->rings[obj.shape->rank_level ? MAP_LVL_RANK : MAP_LVL_NODE];
	const uint32_t size = obj.shape->group_size;
	const uint64_t hash = hash_u64(obj.seed);
	struct table *table = &t->rows->tables[size];
	const uint32_t *row;

	if (!atomic_load_explicit(&table->filled, memory_order_acquire))
		table_fill_once(t, table, size);
	if (table->row_nr == 0) {
		memset(ret_ids, 0xff, size * sizeof(*ret_ids));
		return;
	}
	row = &table->slots[(hash & (table->row_nr - 1)) * size];
	/* Objects begin in different columns, which spreads the parity over all ranks. */
	for (uint32_t i = 0, m = ring_scale((uint32_t)(hash >> 32), size); i < size; i++) {
		const struct row_rank *h = &t->rows->ranks[row[i]];
		const uint32_t index = ring_scale((uint32_t)hash_u64(hash + h->key), h->nr);

		ret_ids[m] = h->is_member ? h->first_id + index : MAP_NO_TARGET;
		m = m + 1 < size ? m + 1 : 0;
	}
}

static void
row_ranks_list(const struct pool_map *map, enum map_level lvl, struct rows *rows)
{
	const enum map_level key_lvl = map->rows_by_node ? MAP_LVL_NODE : lvl;
	struct row_rank *h = NULL;

	for (uint32_t r = 0, ring = 0; r < map->run_nr; ring += ring_ends_at(map, r++)) {
		const struct map_run *run = &map->runs[r];
		const bool is_member = run->first.role != TGT_ROLE_NEW;

		if (h == NULL || run->first.rank != run[-1].first.rank || h->ring != ring ||
		    h->first_id + h->nr != run->first.id || h->is_member != is_member) {
			h = &rows->ranks[rows->rank_nr++];
			*h =
			    (struct row_rank){.first_id = run->first.id,
					      .key = run->slot,
					      .dom = run->dom[lvl],
					      .rack = run->rack,
					      .ring = ring,
					      .is_member = is_member,
					      .dom_key = map->doms[key_lvl][run->dom[key_lvl]].key};
		}
		h->nr += run->nr;
		rows->rack_nr = MAX(rows->rack_nr, run->rack + 1);
	}
}

/* Allocate the slots of all tables. Their memory is not touched until an object needs that
 * table. */
static int
slots_reserve(struct rows *rows)
{
	size_t first[RACK_GROUP_MAX + 2] = {0};
	const uint32_t largest = MIN(rows->dom_nr, RACK_GROUP_MAX);

	for (uint32_t size = 2; size <= largest; size++)
		first[size + 1] = first[size] + row_nr_for(rows, rows->rank_nr, size) * size;
	rows->slots = mem_alloc((first[largest + 1] + 1) * sizeof(*rows->slots));
	if (rows->slots == NULL)
		return -DER_NOMEM;
	for (uint32_t size = 2; size <= largest; size++)
		rows->tables[size].slots = rows->slots + first[size];
	return 0;
}

int
rows_create(const struct pool_map *map, enum map_level lvl, struct rows **ret_rows)
{
	struct rows *rows = mem_new(struct rows);

	if (rows == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&rows->lock, NULL);
	rows->dom_nr = map->dom_nr[lvl];
	rows->ranks = mem_calloc(map->run_nr, sizeof(*rows->ranks));
	rows->list = mem_calloc(map->run_nr, sizeof(struct row_rank *));
	rows->dom_size = mem_calloc(rows->dom_nr, sizeof(*rows->dom_size));
	if (rows->ranks != NULL && rows->list != NULL && rows->dom_size != NULL) {
		row_ranks_list(map, lvl, rows);
		rows->rack_length = mem_calloc(rows->rack_nr, sizeof(*rows->rack_length));
	}
	if (rows->rack_length == NULL || slots_reserve(rows) != 0) {
		rows_destroy(rows);
		return -DER_NOMEM;
	}
	*ret_rows = rows;
	return 0;
}

void
rows_destroy(struct rows *rows)
{
	if (rows == NULL)
		return;
	pthread_mutex_destroy(&rows->lock);
	free(rows->ranks);
	free(rows->slots);
	free(rows->list);
	free(rows->dom_size);
	free(rows->rack_length);
	free(rows);
}
