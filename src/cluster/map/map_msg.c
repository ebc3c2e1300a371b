/*
 * Joins equal targets into runs, and applies a difference to the message of a pool map (map_msg.h).
 * The service joins runs when it sends a map, and pool_map.c applies a difference when one arrives.
 * Both messages list their runs by id, so one pass merges them. That cuts the base's runs where a
 * changed run begins or ends, and joins the slices again where they have become equal.
 */
#include "cluster/map/map_msg.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"

/* Compare by the protobuf descriptor, so that a new field counts too. All fields are numbers of 32
 * or 64 bits. */
bool
map_targets_alike(const Mgmt__Target *a, const Mgmt__Target *b)
{
	for (unsigned i = 0; i < mgmt__target__descriptor.n_fields; i++) {
		const ProtobufCFieldDescriptor *f = &mgmt__target__descriptor.fields[i];
		bool wide = f->type == PROTOBUF_C_TYPE_UINT64 || f->type == PROTOBUF_C_TYPE_FIXED64;

		if (f->offset != offsetof(Mgmt__Target, id) &&
		    f->offset != offsetof(Mgmt__Target, index) &&
		    f->offset != offsetof(Mgmt__Target, more) &&
		    memcmp((const char *)a + f->offset, (const char *)b + f->offset,
			   wide ? 8 : 4) != 0)
			return false;
	}
	return true;
}

static uint64_t
run_end(const Mgmt__Target *run)
{
	return (uint64_t)run->id + run->more + 1;
}

bool
map_run_extend(Mgmt__Target *run, const Mgmt__Target *next)
{
	if (next->id != run_end(run) || next->index != run->index + run->more + 1 ||
	    !map_targets_alike(run, next))
		return false;
	run->more += next->more + 1;
	return true;
}

/* --- merging --- */

struct runs {
	Mgmt__Target *v;
	size_t nr;
};

/* Append the slice of a run with the ids from `from` up to `end`. */
static void
slice_add(struct runs *out, const Mgmt__Target *run, uint64_t from, uint64_t end)
{
	Mgmt__Target slice = *run;

	slice.id = (uint32_t)from;
	slice.index += slice.id - run->id;
	slice.more = (uint32_t)(end - from - 1);
	if (out->nr == 0 || !map_run_extend(&out->v[out->nr - 1], &slice))
		out->v[out->nr++] = slice;
}

/* Each slice ends where a run of either message begins or ends. */
static int
targets_merge(const Mgmt__PoolMap *base, const Mgmt__PoolMap *diff, struct runs *out)
{
	uint64_t at = 0;
	size_t d = 0;

	for (size_t b = 0; b < base->n_targets; b++) {
		const Mgmt__Target *old = base->targets[b];

		if (old->id < at)
			return -DER_INVAL;
		for (at = old->id; at < run_end(old);) {
			const Mgmt__Target *new = d < diff->n_targets ? diff->targets[d] : NULL;
			bool changed = new != NULL &&new->id <= at;
			uint64_t end = new == NULL ? UINT64_MAX : changed ? run_end(new) : new->id;

			if (end <= at)
				return -DER_INVAL;
			d += changed && end <= run_end(old);
			if (end > run_end(old))
				end = run_end(old);
			slice_add(out, changed ? new : old, at, end);
			at = end;
		}
	}
	return d == diff->n_targets ? 0 : -DER_INVAL;
}

/* Take each rank from the difference if it is there. Both lists are in the same order. */
static int
ranks_merge(const Mgmt__PoolMap *base, const Mgmt__PoolMap *diff, Mgmt__Rank **out)
{
	size_t d = 0;

	for (size_t b = 0; b < base->n_ranks; b++) {
		bool changed = d < diff->n_ranks && diff->ranks[d]->rank == base->ranks[b]->rank;

		out[b] = changed ? diff->ranks[d++] : base->ranks[b];
	}
	return d == diff->n_ranks ? 0 : -DER_INVAL;
}

int
map_msg_merge(const Mgmt__PoolMap *base, const Mgmt__PoolMap *diff, uint8_t **ret_buf,
	      size_t *ret_len)
{
	size_t max = base->n_targets + 2 * diff->n_targets + 1;
	CLEANUP(freep)
	Mgmt__Target *slices = mem_calloc(max, sizeof(*slices));
	CLEANUP(freep)
	Mgmt__Target **targets = mem_calloc(max, sizeof(Mgmt__Target *));
	CLEANUP(freep)
	Mgmt__Rank **ranks = mem_calloc(base->n_ranks + 1, sizeof(Mgmt__Rank *));
	struct runs runs = {.v = slices};
	Mgmt__PoolMap whole = *diff;

	if (slices == NULL || targets == NULL || ranks == NULL)
		return -DER_NOMEM;
	if (targets_merge(base, diff, &runs) != 0 || ranks_merge(base, diff, ranks) != 0)
		return -DER_INVAL;
	for (size_t i = 0; i < runs.nr; i++)
		targets[i] = &slices[i];
	whole.base_version = 0;
	whole.seats = base->seats;
	whole.n_seats = base->n_seats;
	whole.next_seats = base->next_seats;
	whole.n_next_seats = base->n_next_seats;
	whole.targets = targets;
	whole.n_targets = runs.nr;
	whole.ranks = ranks;
	whole.n_ranks = base->n_ranks;
	*ret_buf = mem_alloc(mgmt__pool_map__get_packed_size(&whole) + 1);
	if (*ret_buf == NULL)
		return -DER_NOMEM;
	*ret_len = mgmt__pool_map__pack(&whole, *ret_buf);
	return 0;
}
