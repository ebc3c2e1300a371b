/*
 * Findings about lost data, for judge.c: ranks that have returned with empty storage, and
 * containers that are UNCLEAN. health_cost() also works out for other files what a remedy would
 * give up, so that no finding advises a destructive command without saying so.
 */
#include <sys/param.h>

#include "proto/feature.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/quota/svc.h"
#include "server/mgmt/state/pools/state_exclusion.h"

enum { HOSTS_MAX = 32 }; /* in one command */

const char *
health_emptiness(struct health *h, const struct st_cont *cont)
{
	/* Every file, directory and link takes an object id from the service. */
	if (prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX &&
	    cont->oid_next <= 1)
		return "is empty";
	/* The reports lack the latest writes of an open container, and the data that was lost. */
	if (cont->handle_nr == 0 && cont->snap_nr == 0 && cont->loss_ver <= cont->accepted_ver &&
	    ms_cont_reported_empty(h->mgmt, cont))
		return "was empty when its ranks last reported";
	return NULL;
}

struct ms_cost
health_cost(struct health *h, const struct target_set *set, struct finding *f)
{
	struct ms_cost cost = {.surveyed = true};
	char text[COST_TEXT_LEN];

	for (uint32_t i = 0; i < h->pool_nr; i++)
		if (f->pool == NULL || f->pool == h->pools[i])
			ms_cost_add(h->mgmt, h->pools[i], set, &cost);
	if (cost.flags != 0)
		f->loses = health_text(h, "%s", ms_cost_text(&cost, text));
	return cost;
}

/* Return the command that replaces the storage of these ranks. It names their hosts, or it would
 * also go to servers about which the finding says nothing. */
static const char *
replace_command(struct health *h, const uint32_t *ranks, uint32_t nr)
{
	const char *hosts = "";
	uint32_t host_nr = 0;

	for (uint32_t i = 0; i < nr && host_nr < HOSTS_MAX; i++) {
		const char *addr = state_rank(h->st, ranks[i])->control_addr;
		uint32_t k = 0;

		while (k < i && strcmp(state_rank(h->st, ranks[k])->control_addr, addr) != 0)
			k++;
		if (k == i)
			hosts = health_text(h, "%s%s%s", hosts, host_nr++ > 0 ? "," : "", addr);
	}
	return health_text(h, "dmg -l %s storage format --replace", hosts);
}

void
health_empty_ranks(struct health *h)
{
	struct finding f = {.kind = "rank_empty",
			    .severity = HEALTH_WARNING,
			    .ranks = h->scratch,
			    .explains_ranks = true};

	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++)
		if (r->state == SYS_ST_AWAIT_FORMAT && !r->explained)
			h->scratch[f.rank_nr++] = r->rank->rank;
	if (f.rank_nr == 0)
		return;
	f.text = findings_of_ranks(
	    h->findings, f.ranks, f.rank_nr,
	    "finds its storage empty. Mount the storage, or if it is lost, replace it.",
	    "find their storage empty. Mount the storage, or if it is lost, replace it.");
	f.command = replace_command(h, f.ranks, f.rank_nr);
	health_cost(h, &(struct target_set){.ranks = f.ranks, .rank_nr = f.rank_nr}, &f);
	health_add(h, &f);
}

/* Sum up the container's losses that nobody has accepted yet. */
static Mgmt__Loss
losses_sum(struct health *h, const struct st_cont *cont)
{
	ProtobufCAllocator in_arena = {
	    .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = h->findings->arena};
	Mgmt__Losses *all = mgmt__losses__unpack(&in_arena, cont->losses.len, cont->losses.data);
	Mgmt__Loss sum = MGMT__LOSS__INIT;

	h->findings->failed |= all == NULL;
	for (size_t i = 0; all != NULL && i < all->n_losses; i++) {
		const Mgmt__Loss *loss = all->losses[i];

		if (loss->map == NULL || loss->map->version <= cont->accepted_ver)
			continue;
		sum.gone |= loss->gone || loss->to == 0;
		if (loss->to != 0)
			sum.from = sum.to == 0 ? loss->from : MIN(sum.from, loss->from);
		sum.to = MAX(sum.to, loss->to);
	}
	return sum;
}

/* Return the command that starts the ranks which have left the layout with data of the container,
 * or NULL. */
static const char *
start_holders_command(struct health *h, const struct st_cont *cont)
{
	const struct st_pool *pool = cont->pool;
	uint32_t nr = 0, barred_nr = 0;
	const char *command;

	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		const struct st_target *t = state_target(pool, pool->ranks[i], 0);

		if (t != NULL && t->state == TGT_ST_DOWN && map_role_keeps(t->leave))
			h->scratch[nr++] = t->rank;
	}
	command = health_start_command(h, h->scratch, nr);
	for (uint32_t i = 0; command == NULL && i < nr; i++)
		if (state_rank(h->st, h->scratch[i])->state == SYS_ST_ADMIN_EXCLUDED)
			h->scratch[barred_nr++] = h->scratch[i];
	return barred_nr == 0 ? command
			      : health_text(h, "dmg system clear-exclude --ranks=%s",
					    health_ranks_text(h, h->scratch, barred_nr));
}

/* Describe a pending exclusion. The finding's command starts the ranks if that can help, and
 * otherwise accepts the loss. */
static void
exclusion_judge(struct health *h, const struct st_cont *cont, struct finding *f)
{
	struct finding in_pool = {.pool = cont->pool};
	const char *start;

	health_cost(h, &state_pending_exclusions, &in_pool);
	start = start_holders_command(h, cont);
	f->text = health_text(h, "%s The forced exclusion can still be taken back.", f->text);
	if ((h->st->features & FEAT_LEVEL_11) != 0) {
		f->command =
		    health_text(h, "dmg pool accept-loss %s", health_pool_name(h, cont->pool));
		f->text =
		    health_text(h,
				"%s '%s' makes it final for the whole pool. Until then, a "
				"new container needs an rd_fac that covers the excluded ranks.",
				f->text, f->command);
	} else {
		f->text = health_text(
		    h,
		    "%s Until 'dmg system upgrade', any user can make it final for the whole pool, "
		    "with a new container or with '%s'. 'dmg pool set-prop %s protect:on' prevents "
		    "that.",
		    f->text, f->command, health_pool_name(h, cont->pool));
	}
	f->loses = in_pool.loses;
	f->command = start != NULL ? start : f->command;
}

static void
unclean_judge(struct health *h, const struct st_cont *cont)
{
	const char *pool_name = health_pool_name(h, cont->pool), *name = health_cont_name(h, cont);
	struct finding f = {.kind = "container_unclean", .severity = HEALTH_CRITICAL, .cont = cont};
	const char *what = "some of its data is on targets that have left the pool. Bring their "
			   "ranks back, or accept the loss";
	char from[COST_TIME_LEN], to[COST_TIME_LEN];
	const char *empty = health_emptiness(h, cont);
	Mgmt__Loss sum = losses_sum(h, cont);

	if (sum.to != 0)
		what = health_text(
		    h,
		    "%sthe last copies of some objects may lack the writes from %s to %s. Those "
		    "objects give errors until you accept the older data",
		    sum.gone ? "some of its data is lost, and " : "", ms_epoch_text(sum.from, from),
		    ms_epoch_text(sum.to, to));
	else if (sum.gone)
		what = "some of its data is lost, and gives errors. Accept that to use the rest. "
		       "What is left of a damaged object may be outdated";
	f.text = health_text(h, "Container %s of pool %s is UNCLEAN: %s.", name, pool_name, what);
	if (prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX)
		f.text = health_text(
		    h, "%s After a loss, 'daos filesystem check %s %s' finds the damaged files.",
		    f.text, pool_name, name);
	f.command = health_text(h, "daos container set-prop %s %s status:HEALTHY", pool_name, name);
	if (state_exclusions_affect(h->st, cont)) {
		exclusion_judge(h, cont, &f);
	} else if (sum.to == 0 && !sum.gone && start_holders_command(h, cont) != NULL) {
		f.text = health_text(h, "%s To accept the loss, run '%s'.", f.text, f.command);
		f.command = start_holders_command(h, cont);
	}
	/* An empty container has lost nothing, but its status still keeps users out. That is only a
	 * warning, unless clearing the status would complete an exclusion that costs others
	 * data. */
	if (empty != NULL && !state_exclusions_affect(h->st, cont)) {
		f.severity = HEALTH_WARNING;
		f.text = health_text(h,
				     "Container %s of pool %s %s, so it has lost no data. It "
				     "stays UNCLEAN until %s.",
				     name, pool_name, empty,
				     start_holders_command(h, cont) != NULL
					 ? "the ranks that have left are back"
					 : "you replace it, or set its status");
	}
	health_add(h, &f);
}

void
health_unclean(struct health *h, const struct st_pool *pool)
{
	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		struct daos_co_status status;

		daos_prop_val_2_co_status(prop_num(&cont->props, DAOS_PROP_CO_STATUS, 0), &status);
		if (status.dcs_status == DAOS_PROP_CO_UNCLEAN)
			unclean_judge(h, cont);
	}
}
