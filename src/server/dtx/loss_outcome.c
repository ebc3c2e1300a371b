/*
 * Computes what the recorded losses of a container mean for one redundancy group. See
 * ../rebuild/README.md, "When data is lost".
 *
 * When more targets are lost than a container's rd_fac covers, the management service stores the
 * pool map of that moment (Mgmt.Loss). The service knows no objects, so each target works out a
 * group's outcome when a request, a resync or a rebuild needs it. The target replays the losses in
 * order, places the group by each loss's map, and looks at what its members had. All targets thus
 * agree, wherever the group is placed later.
 *
 * In the map of a loss, the lost targets are DOWN. Targets that had missed writes are UP, and have
 * an older copy unless their lacks_from is 0. lacks_unsure means reverted storage. fseq is the
 * order of failures, and the target that failed last has the newest copy and resyncs first.
 */
#include "server/dtx/move.h"

#include "base/code_probe.h"
#include "base/ids/oid_range.h"
#include "proto/feature.h"
#include "server/dtx/dtx_internal.h"

enum outcome {
	OUTCOME_INTACT,      /* enough members had every write */
	OUTCOME_ROLLED_BACK, /* it continues with older copies, which may lack writes */
	OUTCOME_LOST,        /* even the older copies are too few */
};

/* A group while its losses are replayed. Begin with replay_begin(), and visit every loss in order
 * without yielding, because each visit leaves its result in cont_loss.group for the later ones. */
struct loss_replay {
	const struct cont_shard *cont;
	daos_obj_id_t oid;
	uint32_t shard;
	const struct cont_loss *loss;
	struct oclass_shape shape;
	struct place_shard members[PLACE_SHARD_MAX];
	/* the map of the loss that recalled former owners, or NULL */
	const struct pool_map *recall;
	uint32_t stand_ins[PLACE_SHARD_MAX]; /* the former owner of each member, or MAP_NO_TARGET */
};

static void
replay_begin(struct loss_replay *g, const struct cont_shard *cont, daos_obj_id_t oid,
	     uint32_t shard)
{
	g->cont = cont;
	g->oid = oid;
	g->shard = shard;
	g->recall = NULL;
}

/* Return whether the former owners still stand in under that map. They do until a rebuild has ended
 * and changed the roles. A finished batch does not suffice. */
static bool
recall_is_active(const struct loss_replay *g, const struct pool_map *map)
{
	for (uint32_t m = 0; g->recall != NULL && m < g->shape.group_size; m++) {
		struct map_target t = pool_map_target_find(map, g->stand_ins[m]);

		if ((t.copy & TGT_COPY_RECALLED) != 0 &&
		    t.out_seq == pool_map_target_find(g->recall, t.id).out_seq)
			return true;
	}
	return false;
}

static void
stand_ins_apply(const struct loss_replay *g, const struct pool_map *map,
		struct place_shard *members)
{
	if (!recall_is_active(g, map))
		return;
	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct map_target t = pool_map_target_find(map, g->stand_ins[m]);

		if (t.id != MAP_NO_TARGET)
			members[m] = (struct place_shard){.target_id = t.id,
							  .shard = members[m].shard,
							  .absent = t.state != TGT_ST_UPIN,
							  .behind = t.state == TGT_ST_UP};
	}
}

/* Return whether the object has got its id since the loss. Ids in the programs' ranges do not tell
 * that, except those that the system derives from epochs and hashes. The mask turns the id of an
 * array's summary or mark into that of the array. */
static bool
is_newer(const struct cont_loss *loss, daos_obj_id_t oid)
{
	const enum daos_otype_t type =
	    daos_obj_id2type((daos_obj_id_t){.hi = oid.hi & UINT64_MAX >> 2});

	return oid_is_from(oid, loss->oid_from) &&
	       (!program_ranges_have(loss->program_ranges, oid) || type == DAOS_OT_OIT ||
		type == DAOS_OT_OIT_V2 || type == DAOS_OT_AKEY_LEXICAL);
}

/* Place the group by the map of a loss. Return false if the object is newer than that loss. */
static bool
replay_place(struct loss_replay *g, uint32_t idx)
{
	const struct cont_loss *loss = &g->cont->losses.v[idx];

	g->loss = loss;
	/* An object whose class did not fit the pool at that time must be newer too. */
	if (is_newer(loss, g->oid) ||
	    oclass_shape(loss->map, daos_obj_id2class(g->oid), g->cont->place_flags, &g->shape) !=
		0 ||
	    place_group(loss->map, g->oid, &g->shape, g->shard / g->shape.group_size, g->members) !=
		0)
		return false;
	stand_ins_apply(g, loss->map, g->members);
	return true;
}

/* Return a member's record at the loss. The record's lacks_from is 0 if the member has no copy left
 * afterwards. */
static struct map_target
target_of(const struct loss_replay *g, uint32_t member)
{
	struct map_target t = place_record(g->loss->map, &g->members[member]);

	if (t.state == TGT_ST_DOWN && !t.lacks_unsure)
		t.lacks_from = 0;
	return t;
}

/* Return whether the member has waited for its resync ever since the earlier loss. The map of each
 * loss names the loss before it, and flags the targets that have waited since. Before level 7 it
 * looks back by only one loss, because targets have already acted on that answer. */
static bool
never_began_resync(const struct loss_replay *g, const struct pool_map *earlier, uint32_t member)
{
	for (const struct cont_loss *loss = g->loss; loss->map != earlier; loss--)
		if ((place_record(loss->map, &g->members[member]).copy & TGT_COPY_WAITS) == 0 ||
		    pool_map_move(loss->map)->loss_ver != pool_map_version(loss[-1].map) ||
		    (loss != g->loss && (pool_map_features(g->loss->map) & FEAT_LEVEL_7) == 0))
			return false;
	return true;
}

/* Return whether the member has waited since the earlier loss for another one that resyncs first.
 * If so, the waiting member has not emptied its shard yet. */
static bool
has_waited(const struct loss_replay *g, const struct pool_map *earlier, uint32_t member)
{
	uint32_t fseq_then = place_record(earlier, &g->members[member]).fseq;
	uint32_t fseq_now = place_record(g->loss->map, &g->members[member]).fseq;

	if (never_began_resync(g, earlier, member)) {
		CODE_PROBE("copy-had-no-turn", true);
		return true;
	}

	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct map_target past = place_record(earlier, &g->members[m]);
		struct map_target now = place_record(g->loss->map, &g->members[m]);

		if (past.state == TGT_ST_UP && past.role == TGT_ROLE_IN &&
		    past.lacks_from > LACKS_FROM_START && (now.copy & TGT_COPY_KEPT) != 0 &&
		    now.lacks_from == past.lacks_from && past.fseq > fseq_then &&
		    now.fseq > fseq_now)
			return true;
	}
	return false;
}

/* Return whether an earlier loss may have made the member empty the copy that its record still
 * shows. */
static bool
was_dropped(const struct loss_replay *g, uint32_t member)
{
	struct map_target now = target_of(g, member);
	const struct cont_loss *first = g->cont->losses.v;

	for (uint32_t i = (uint32_t)(g->loss - first); i-- > 0;) {
		struct map_target t = place_record(first[i].map, &g->members[member]);

		if (!first[i].group.older || t.lacks_from != now.lacks_from)
			continue;
		if (!first[i].group.absent[member])
			return false;
		if ((t.copy & TGT_COPY_DIVERGED) != 0 && !has_waited(g, first[i].map, member))
			return true;
	}
	return false;
}

/* Return whether the group is available with only the copies that are known to be at least as new
 * as those of the lost targets. The map of a loss gives such copies an up_ver of 1. */
static bool
newer_copies_suffice(const struct loss_replay *g)
{
	struct place_shard newer[PLACE_SHARD_MAX];

	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		newer[m] = g->members[m];
		newer[m].absent &=
		    newer[m].vacant || target_of(g, m).up_ver == 0 || was_dropped(g, m);
	}
	return place_goes_on(&g->shape, newer);
}

/* Return whether the target kept its shard at the last loss that accepted its reverted storage. */
static bool
kept_reverted_shard(const struct loss_replay *g, uint32_t target_id)
{
	const struct cont_loss *first = g->cont->losses.v;

	for (uint32_t i = (uint32_t)(g->loss - first) + 1; i-- > 0;) {
		struct map_target t = pool_map_target_find(first[i].map, target_id);

		if (t.id != MAP_NO_TARGET && t.state == TGT_ST_DOWN && t.lacks_unsure)
			return first[i].group.spared;
	}
	return false;
}

/* Let former owners stand in for the members without any copy, the newest first and no more than
 * the group needs. Return false if there are too few. */
static bool
recall(struct loss_replay *g)
{
	uint32_t size = g->shape.group_size;
	const struct pool_map *former = g->loss->map;
	struct place_shard owners[PLACE_SHARD_MAX];

	while (!place_goes_on(&g->shape, g->members)) {
		former = pool_map_former(former);
		if (former == NULL ||
		    place_group(former, g->oid, &g->shape, g->shard / size, owners) != 0)
			return false;
		for (uint32_t m = 0; m < size && !place_goes_on(&g->shape, g->members); m++) {
			struct map_target t =
			    pool_map_target_find(g->loss->map, owners[m].target_id);

			if (g->members[m].absent && !owners[m].vacant && t.lacks_from != 0 &&
			    (t.copy & TGT_COPY_FORMER) != 0)
				g->members[m] = (struct place_shard){.target_id = t.id};
		}
	}
	for (uint32_t m = 0; m < size; m++)
		g->stand_ins[m] =
		    !g->members[m].vacant && (target_of(g, m).copy & TGT_COPY_RECALLED) != 0
			? g->members[m].target_id
			: MAP_NO_TARGET;
	g->recall = g->loss->map;
	return true;
}

/* Return whether the group is available with the members that failed later than this target, and so
 * resync before it. */
static bool
later_ones_suffice(const struct loss_replay *g, const struct map_target *t)
{
	struct place_shard later[PLACE_SHARD_MAX];

	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct map_target other = target_of(g, m);

		later[m] = g->members[m];
		later[m].absent |= other.state != TGT_ST_UPIN && other.fseq <= t->fseq;
	}
	return place_goes_on(&g->shape, later);
}

/*
 * A diverged copy is an older one with some later writes. It counts as empty if the members that
 * failed later suffice. Otherwise the group has taken no write since, and it counts as a plain
 * older copy.
 *
 * Return false if an empty member would find no source when its turn to resync comes. That member
 * would then serve as if nothing had been written, so the group is lost.
 */
static bool
drop_diverged(struct loss_replay *g)
{
	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct map_target t = target_of(g, m);

		if ((t.copy & TGT_COPY_DIVERGED) != 0)
			g->members[m].absent |= later_ones_suffice(g, &t);
		if (g->members[m].absent && t.state == TGT_ST_UP && t.role == TGT_ROLE_IN &&
		    t.lacks_from != 0 && !later_ones_suffice(g, &t))
			return false;
	}
	return true;
}

/* Return whether the lost members were only gaps that waited in this group, and the members that
 * failed later suffice. Such a gap had no write that the later members lack, so nothing is lost. */
static bool
lost_only_gaps(const struct loss_replay *g)
{
	struct place_shard left[PLACE_SHARD_MAX];
	uint32_t fseq = 0;

	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct map_target t = target_of(g, m);

		if (t.state == TGT_ST_DOWN &&
		    (t.gap == 0 || t.role != TGT_ROLE_IN || t.lacks_unsure))
			return false;
		if (t.state == TGT_ST_DOWN && t.fseq > fseq)
			fseq = t.fseq;
	}
	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct map_target t = target_of(g, m);

		left[m] = g->members[m];
		left[m].absent &= left[m].vacant || t.fseq <= fseq || t.lacks_from == 0 ||
				  t.lacks_unsure || (t.copy & TGT_COPY_DIVERGED) != 0 ||
				  was_dropped(g, m);
	}
	return fseq != 0 && place_goes_on(&g->shape, left);
}

/* Return whether an erasure-coded group needs reverted storage with writes of a forked history. It
 * is then lost, because cells of two histories cannot be decoded together. */
static bool
has_forked(const struct loss_replay *g)
{
	return g->loss->group.spared && g->shape.parity_nr > 0 &&
	       (g->loss->parted_all ||
		loss_list_has(g->loss->parted_groups,
			      loss_hash(g->oid, g->shard / g->shape.group_size)));
}

/* Compute the group's outcome at one loss. Unless it is intact, only the members without any usable
 * copy are absent in *g afterwards. */
static enum outcome
outcome_at_loss(struct loss_replay *g, uint32_t idx)
{
	struct cont_loss *loss = &g->cont->losses.v[idx];
	bool lost_member = false;

	loss->group.spared = loss->group.older = false;
	if (!replay_place(g, idx) || place_goes_on(&g->shape, g->members) || lost_only_gaps(g))
		return OUTCOME_INTACT;
	loss->group.spared = !newer_copies_suffice(g);
	for (uint32_t m = 0; m < g->shape.group_size; m++) {
		struct place_shard *member = &g->members[m];
		struct map_target t = target_of(g, m);

		/* Only a lost member can harm the group. One that missed writes has its older
		 * copy. */
		lost_member |= t.state == TGT_ST_DOWN && (!member->vacant || g->loss->to != 0);
		if (member->absent && !member->vacant && t.lacks_from != 0 && g->loss->to != 0)
			member->absent = was_dropped(g, m) ||
					 (t.lacks_unsure && (t.copy & TGT_COPY_FORMER) == 0 &&
					  !kept_reverted_shard(g, t.id));
	}
	if (!lost_member)
		return OUTCOME_INTACT;
	if (has_forked(g) || !drop_diverged(g))
		return OUTCOME_LOST;
	loss->group.older = place_goes_on(&g->shape, g->members) ||
			    (g->shape.group_size > 1 && loss->to != 0 && recall(g));
	for (uint32_t m = 0; m < g->shape.group_size; m++)
		loss->group.absent[m] = g->members[m].absent;
	return loss->group.older ? OUTCOME_ROLLED_BACK : OUTCOME_LOST;
}

static bool
is_program_object(const struct cont_loss *loss, daos_obj_id_t oid)
{
	return program_ranges_have(loss->program_ranges, oid) ||
	       loss_list_has(loss->program_objects, loss_hash(dir_of_header(oid), 0));
}

bool
loss_is_program_object(const struct cont_shard *cont, daos_obj_id_t oid)
{
	for (uint32_t i = 0; i < cont->losses.nr; i++)
		if (is_program_object(&cont->losses.v[i], oid))
			return true;
	return false;
}

/* As outcome_at_loss(), but a lost group counts as intact once the checker has reset it. */
static enum outcome
outcome_after_resets(struct loss_replay *g, uint32_t idx)
{
	enum outcome outcome = outcome_at_loss(g, idx);

	return outcome == OUTCOME_LOST && g->loss->reset_epochs[reset_scope_of(g->oid)] != 0 &&
		       !is_program_object(g->loss, g->oid)
		   ? OUTCOME_INTACT
		   : outcome;
}

bool
loss_was_reset_since(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		     uint64_t epoch)
{
	struct loss_replay g;

	replay_begin(&g, cont, oid, shard);
	for (uint32_t i = 0; epoch < OBJ_EPOCH_NOW && i < cont->losses.nr; i++)
		if (outcome_at_loss(&g, i) == OUTCOME_LOST &&
		    epoch <= g.loss->reset_epochs[reset_scope_of(oid)])
			return true;
	return false;
}

/* Replay the losses before this one, for their effect on *g. */
static void
replay_skip_to(struct loss_replay *g, uint32_t idx)
{
	for (uint32_t i = 0; i < idx; i++)
		outcome_after_resets(g, i);
}

bool
loss_recall_owners(const struct cont_shard *cont, daos_obj_id_t oid, struct dtx_group *group)
{
	const struct pool_map *map = cont->pool->map;
	uint32_t nr = cont->losses.nr;
	struct loss_replay g;

	if (!pool_map_move(map)->recalls)
		return false;
	while (nr > 0 && pool_map_version(cont->losses.v[nr - 1].map) > pool_map_version(map))
		nr--;
	replay_begin(&g, cont, oid, group->first);
	replay_skip_to(&g, nr);
	stand_ins_apply(&g, map, group->members);
	return recall_is_active(&g, map);
}

bool
loss_all_known(const struct cont_shard *cont)
{
	return cont->pool->map == NULL ||
	       cont->losses.loss_ver >= pool_map_move(cont->pool->map)->loss_ver;
}

bool
loss_is_unaccepted(const struct cont_shard *cont)
{
	const struct cont_losses *all = &cont->losses;

	return all->nr > 0 && pool_map_version(all->v[all->nr - 1].map) > all->accepted_ver;
}

static int
losses_check(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	     uint32_t accepted_ver)
{
	struct loss_replay g;

	if (!loss_all_known(cont))
		return -DER_AGAIN;
	replay_begin(&g, cont, oid, shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++) {
		enum outcome outcome = outcome_after_resets(&g, i);

		if (outcome == OUTCOME_LOST || (outcome == OUTCOME_ROLLED_BACK &&
						pool_map_version(g.loss->map) > accepted_ver))
			return -DER_DATA_LOSS;
	}
	return 0;
}

int
loss_check_access(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard)
{
	return losses_check(cont, oid, shard, cont->losses.accepted_ver);
}

int
loss_check_copies(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard)
{
	return losses_check(cont, oid, shard, UINT32_MAX);
}

bool
loss_group_is_lost(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard)
{
	return loss_check_copies(cont, oid, shard) == -DER_DATA_LOSS;
}

bool
loss_shard_lost_since(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		      uint32_t map_ver)
{
	struct loss_replay g;

	replay_begin(&g, cont, oid, shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++)
		if (outcome_after_resets(&g, i) == OUTCOME_LOST &&
		    pool_map_version(g.loss->map) > map_ver &&
		    g.members[shard % g.shape.group_size].absent)
			return true;
	return false;
}

uint32_t
loss_survivor(const struct cont_shard *cont, const struct vos_oid *oid)
{
	struct loss_replay g;

	replay_begin(&g, cont, oid->id, oid->shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++) {
		uint32_t m;

		if (outcome_after_resets(&g, i) != OUTCOME_LOST)
			continue;
		m = oid->shard % g.shape.group_size;
		return !g.members[m].vacant && target_of(&g, m).state == TGT_ST_UPIN
			   ? g.members[m].target_id
			   : MAP_NO_TARGET;
	}
	return MAP_NO_TARGET;
}

bool
loss_rolled_back(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard, uint64_t epoch)
{
	struct loss_replay g;

	replay_begin(&g, cont, oid, shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++)
		if (outcome_after_resets(&g, i) == OUTCOME_ROLLED_BACK && epoch <= g.loss->to)
			return true;
	return false;
}

bool
loss_rolled_back_without(const struct cont_shard *cont, const struct vos_oid *oid, uint64_t epoch,
			 uint32_t nr)
{
	struct loss_replay g;

	replay_begin(&g, cont, oid->id, oid->shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++) {
		if (outcome_after_resets(&g, i) != OUTCOME_ROLLED_BACK || epoch > g.loss->to)
			continue;
		for (uint32_t m = 0; m < nr; m++)
			if (g.members[m].absent)
				return true;
	}
	return false;
}

/* Return whether the member has an empty shard after the rollback, or must empty it. */
static bool
starts_empty(const struct loss_replay *g, uint32_t member)
{
	struct map_target t = target_of(g, member);

	return t.state == TGT_ST_UP &&
	       (t.lacks_from == 0 || (g->members[member].absent && !g->members[member].vacant));
}

enum loss_copy_kind
loss_copy_of(const struct cont_shard *cont, const struct vos_oid *oid, uint32_t target_id)
{
	enum loss_copy_kind was = LOSS_COPY_PLAIN;
	struct loss_replay g;

	replay_begin(&g, cont, oid->id, oid->shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++) {
		enum outcome outcome = outcome_after_resets(&g, i);
		struct map_target t;
		uint32_t m;

		if (outcome == OUTCOME_LOST)
			return LOSS_COPY_PLAIN;
		if (outcome == OUTCOME_INTACT)
			continue;
		m = oid->shard % g.shape.group_size;
		t = target_of(&g, m);
		if (t.id != target_id || t.state != TGT_ST_UP)
			was = LOSS_COPY_PLAIN;
		else if (starts_empty(&g, m))
			was = LOSS_COPY_INCOMPLETE;
		else
			was = (t.copy & TGT_COPY_MIXED) != 0 ? LOSS_COPY_MIXED : LOSS_COPY_PLAIN;
	}
	return was;
}

bool
loss_member_kept_writes(const struct cont_shard *cont, const struct place_shard *member,
			uint32_t map_ver)
{
	bool any = false;

	for (uint32_t i = 0; i < cont->losses.nr; i++) {
		struct map_target t = place_record(cont->losses.v[i].map, member);

		if (pool_map_version(cont->losses.v[i].map) <= map_ver)
			continue;
		if (t.fseq <= map_ver || t.state == TGT_ST_DOWN || t.lacks_unsure)
			return false;
		any = true;
	}
	return any && (place_record(cont->pool->map, member).copy & TGT_COPY_KEPT) != 0;
}

bool
loss_awaits_good_copy(const struct dtx_svc *svc, const struct cont_shard *cont,
		      const struct vos_io *io)
{
	bool kept = false;
	struct dtx_group g;

	if (!move_is_incoming(svc, cont, io->oid.id, io->oid.shard) ||
	    loss_rolled_back(cont, io->oid.id, io->oid.shard, io->epoch) ||
	    loss_group_is_lost(cont, io->oid.id, io->oid.shard) ||
	    dtx_group_of(cont, io->oid.id, io->oid.shard, &g) != 0)
		return false;
	for (struct place_shard *m = g.members; m < g.members + g.shape.group_size; m++) {
		struct map_target t = place_record(cont->pool->map, m);

		if (m->absent && !m->vacant)
			kept |= t.state == TGT_ST_DOWN &&
				(t.lacks_from > LACKS_FROM_START || (t.copy & TGT_COPY_KEPT) != 0);
	}
	return kept;
}

uint64_t
loss_older_copy_epoch(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard, uint64_t lo)
{
	uint32_t self_id = cont->pool->self_id;
	uint64_t aggregated_to = 0;
	struct loss_replay g;

	/* The records of losses may describe storage that has been replaced since. */
	if ((pool_map_resyncing(cont->pool->map, self_id).copy & TGT_COPY_KEPT) == 0)
		return 0;
	replay_begin(&g, cont, oid, shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++) {
		struct map_target t;
		uint32_t m;

		if (pool_map_target_find(cont->losses.v[i].map, self_id).state == TGT_ST_DOWN)
			aggregated_to = 0;
		if (outcome_after_resets(&g, i) != OUTCOME_ROLLED_BACK || lo >= g.loss->to)
			continue;
		m = shard % g.shape.group_size;
		t = target_of(&g, m);
		if (t.id != self_id)
			continue;
		if (starts_empty(&g, m)) /* this cancels the result of an earlier loss */
			aggregated_to = 0;
		else if (t.lacks_from != 0 && !g.members[m].absent)
			aggregated_to = t.lacks_unsure ? t.lacks_from : UINT64_MAX;
	}
	return aggregated_to;
}

bool
loss_keeps_reverted_shard(const struct cont_shard *cont, uint32_t rank, uint32_t index,
			  const struct vos_oid *oid)
{
	const struct pool_map *map;
	struct loss_replay g;

	if (cont->losses.nr == 0)
		return false;
	replay_begin(&g, cont, oid->id, oid->shard);
	replay_skip_to(&g, cont->losses.nr);
	map = g.loss->map;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.rank == rank && t.index == index)
			return kept_reverted_shard(&g, t.id);
	}
	return false;
}

uint64_t
loss_forked_at(const struct cont_shard *cont, uint32_t rank, uint32_t index, uint32_t *ret_loss_idx)
{
	for (uint32_t idx = cont->losses.nr; idx-- > 0;) {
		const struct cont_loss *loss = &cont->losses.v[idx];

		for (uint32_t i = 0; i < pool_map_target_nr(loss->map); i++) {
			struct map_target t = pool_map_target(loss->map, i);

			if (t.rank == rank && t.index == index && t.state == TGT_ST_DOWN) {
				*ret_loss_idx = idx;
				return loss->parted_at;
			}
		}
	}
	return 0;
}
