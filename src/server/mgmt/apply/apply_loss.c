/*
 * Applies the commands that change a container's recorded losses of data: resetting the lost
 * groups, and listing the objects and groups that a loss concerns (requests/loss_reset.c).
 */
#include <sys/param.h>

#include "base/compare.h"
#include "proto/object/reset_defs.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/pools/state_cost.h"

Mgmt__Losses *
losses_unpack(struct arena *a, const struct st_cont *cont)
{
	ProtobufCAllocator in_arena = {
	    .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = a};
	Mgmt__Losses *all = mgmt__losses__unpack(&in_arena, cont->losses.len, cont->losses.data);
	const uint64_t none[RESET_SCOPE_NR] = {0};

	for (size_t i = 0; all != NULL && i < all->n_losses; i++) {
		Mgmt__Loss *loss = all->losses[i];

		if (loss->n_reset_epochs >= RESET_SCOPE_NR)
			continue;
		loss->n_reset_epochs = RESET_SCOPE_NR;
		loss->reset_epochs = arena_dup(a, none, sizeof(none));
		if (loss->reset_epochs == NULL)
			return NULL;
	}
	return all;
}

bool
loss_awaits_reset(const Mgmt__Loss *loss, uint32_t scope)
{
	return loss->oid_from != UINT64_MAX && (loss->to == 0 || loss->gone) &&
	       loss->reset_epochs[scope] == 0;
}

bool
cont_awaits_reset(const struct st_cont *cont)
{
	struct arena arena = {0};
	const Mgmt__Losses *all = cont->losses.len > 0 ? must(losses_unpack(&arena, cont)) : NULL;
	bool awaits = false;

	for (size_t i = 0; all != NULL && i < all->n_losses; i++)
		for (uint32_t scope = 0; scope < RESET_SCOPE_NR; scope++)
			awaits |= loss_awaits_reset(all->losses[i], scope);
	arena_fini(&arena);
	return awaits;
}

static void
losses_store(struct state *st, struct st_cont *cont, struct arena *a, const Mgmt__Losses *all)
{
	uint8_t *packed = must(arena_alloc(a, mgmt__losses__get_packed_size(all) + 1));

	must0(blob_set(&cont->losses, packed, mgmt__losses__pack(all, packed)));
	state_map_changed(st, cont->pool);
	st_move_loss(&cont->pool->move, cont->pool->map_version);
}

/* Add the hashes in cmd->marks to a sorted list. Returns false, and leaves the list as it was, if
 * they do not fit. */
static bool
hashes_add(struct arena *a, const Ms__Cmd *cmd, uint64_t **list, size_t *nr)
{
	uint64_t *all = must(arena_alloc(a, (*nr + cmd->n_marks + 1) * sizeof(*all)));
	size_t all_nr = 0;

	for (; all_nr < *nr; all_nr++)
		all[all_nr] = (*list)[all_nr];
	for (size_t i = 0; i < cmd->n_marks; i++)
		if (!loss_list_has((struct loss_list){*list, *nr}, cmd->marks[i]))
			all[all_nr++] = cmd->marks[i];
	if (all_nr > LOSS_HASHES_MAX)
		return false;
	qsort(all, all_nr, sizeof(*all), compare_u64);
	*list = all;
	*nr = all_nr;
	return true;
}

int
apply_loss_parted(struct ap *a)
{
	struct st_cont *cont = any_cont_of(a);
	struct arena arena = {0};
	Mgmt__Losses *all;
	Mgmt__Loss *loss;
	int rc = -DER_INVAL;

	if (cont == NULL)
		return -DER_NONEXIST;
	all = must(losses_unpack(&arena, cont));
	loss = loss_parted_args_get(a->cmd).loss_idx < all->n_losses
		   ? all->losses[loss_parted_args_get(a->cmd).loss_idx]
		   : NULL;
	if (loss != NULL && loss->parted_at != 0) {
		loss->parted_all |=
		    !hashes_add(&arena, a->cmd, &loss->parted_groups, &loss->n_parted_groups);
		loss->gone = true;
		cont->accepted_ver = MIN(cont->accepted_ver, loss->map->version - 1);
		losses_store(a->st, cont, &arena, all);
		state_cont_status_set(cont, DAOS_PROP_CO_UNCLEAN);
		rc = 0;
	}
	arena_fini(&arena);
	return rc;
}

int
apply_loss_programs(struct ap *a)
{
	struct st_cont *cont = cont_of(a);
	struct arena arena = {0};
	Mgmt__Losses *all;
	bool fits = true;

	if (cont == NULL)
		return -DER_NONEXIST;
	all = must(losses_unpack(&arena, cont));
	for (size_t i = 0; fits && i < all->n_losses; i++) {
		Mgmt__Loss *loss = all->losses[i];

		if (loss_awaits_reset(loss, RESET_DATA)) /* the scope that is reset last */
			fits = hashes_add(&arena, a->cmd, &loss->program_objects,
					  &loss->n_program_objects);
	}
	if (fits)
		losses_store(a->st, cont, &arena, all);
	arena_fini(&arena);
	return fits ? 0 : -DER_OVERFLOW;
}

int
apply_loss_reset(struct ap *a)
{
	struct st_cont *cont = cont_of(a);
	struct arena arena = {0};
	Mgmt__Losses *all;

	if (cont == NULL)
		return -DER_NONEXIST;
	/* Under another map, a rebuild may have copied the shards that the targets have deleted. */
	if (cont->pool->map_version != a->cmd->known_map_version)
		return -DER_STALE;
	all = must(losses_unpack(&arena, cont));
	for (size_t i = 0; i < all->n_losses; i++)
		for (uint32_t scope = 0; scope < RESET_SCOPE_NR; scope++)
			if ((loss_reset_args_get(a->cmd).scopes >> scope & 1) != 0 &&
			    loss_awaits_reset(all->losses[i], scope))
				all->losses[i]->reset_epochs[scope] =
				    loss_reset_args_get(a->cmd).epoch;
	losses_store(a->st, cont, &arena, all);
	arena_fini(&arena);
	return 0;
}
