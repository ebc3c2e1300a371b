/*
 * Tells an administrator what giving up some storage would cost, before a command does it or health
 * recommends it. state/state_cost.c computes that from the replicated state. This file adds what
 * only the leader knows: a silent rank may have lost its disk too, although the pool still counts
 * on it. It also words the result.
 */
#include "server/mgmt/leader/cost.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/time_units.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/pools/state_groups.h"

struct doubt {
	struct mgmt *mgmt;
	bool surveyed;
};

/* Tell whether the pool counts on a target that may have lost its data too. */
static bool
is_in_doubt(const void *arg, const struct st_target *t)
{
	const struct doubt *w = arg;
	struct mgmt *mgmt = w->mgmt;
	const struct st_rank *rank = state_rank(mgmt->st, t->rank);
	const struct beat *b = ms_beat(mgmt, t->rank, false);

	if (t->leave == TGT_ROLE_OUT && st_target_wanted_out(t) && t->copy_to == 0)
		return false; /* it was given up */
	return t->state == TGT_ST_DOWN || st_target_failed(t) || rank == NULL || b == NULL ||
	       !ms_rank_runs(mgmt, rank) || ms_storage_age(mgmt, t->rank) == STORAGE_OUTDATED ||
	       (w->surveyed && ms_device_doubted(mgmt, t->rank, t->index));
}

uint32_t
ms_rank_insert(uint32_t *ranks, uint32_t nr, uint32_t rank)
{
	uint32_t pos = nr;

	if (u32s_has(ranks, nr, rank))
		return nr;
	for (; pos > 0 && ranks[pos - 1] > rank; pos--)
		ranks[pos] = ranks[pos - 1];
	ranks[pos] = rank;
	return nr + 1;
}

void
ms_cost_add(struct mgmt *mgmt, const struct st_pool *pool, const struct target_set *set,
	    struct ms_cost *cost)
{
	struct doubt w = {mgmt, cost->surveyed};
	struct loss_question q = {.set = set, .in_doubt = is_in_doubt, .arg = &w, .ahead = true};
	uint32_t costs[PROTECTION_NR] = {0}, all = 0;

	if (pool->state == POOL_ST_READY)
		all = state_loss_cost(mgmt->st, pool, &q, costs, &cost->span);
	for (uint32_t i = 0; all != 0 && i < pool->conts.nr; i++) {
		uint32_t flags = costs[state_protection_idx(pool->conts.v[i])];

		cost->cont_nr += flags != 0;
		if (flags > cost->worst_flags) {
			cost->worst = pool->conts.v[i];
			cost->worst_flags = flags;
		}
	}
	cost->flags |= all;
	for (const struct st_target *t = pool->targets;
	     (all & COST_AT_RISK) != 0 && t < pool->targets + pool->target_nr; t++)
		if (map_role_has_shards(t->role) && !target_set_has(set, t) && is_in_doubt(&w, t) &&
		    cost->awaited_nr < COST_RANKS_MAX)
			cost->awaited_nr = ms_rank_insert(cost->awaited, cost->awaited_nr, t->rank);
}

const char *
ms_epoch_text(uint64_t epoch, char text[COST_TIME_LEN])
{
	time_t s = (time_t)(hlc_to_ns(epoch) / SECOND_NS);
	struct tm tm;

	if (epoch <= 1 || gmtime_r(&s, &tm) == NULL)
		return "before the first pool";
	strftime(text, COST_TIME_LEN, "%F %T UTC", &tm);
	return text;
}

static void __attribute__((format(printf, 2, 3)))
append(char text[COST_TEXT_LEN], const char *fmt, ...)
{
	size_t len = strlen(text);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text + len, COST_TEXT_LEN - len, fmt, ap);
	va_end(ap);
}

const char *
ms_cost_text(const struct ms_cost *cost, char text[COST_TEXT_LEN])
{
	const struct st_cont *cont = cost->worst;
	char uuid[37], pool_uuid[37], from[COST_TIME_LEN], to[COST_TIME_LEN];
	uint32_t flags = cost->worst_flags;

	text[0] = '\0';
	if (cont == NULL)
		return text;
	uuid_unparse_lower(cont->uuid, uuid);
	uuid_unparse_lower(cont->pool->uuid, pool_uuid);
	append(text, "in pool %s, container %s has rd_fac %u and %s",
	       cont->pool->label[0] != '\0' ? cont->pool->label : pool_uuid,
	       cont->label[0] != '\0' ? cont->label : uuid,
	       (unsigned)prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0),
	       flags >= COST_UNPROTECTED ? "would lose data"
	       : flags >= COST_RECENT    ? "may lose recent writes"
					 : "may lose data");
	if (st_cont_is_destroyed(cont))
		append(text, " (it is destroyed, but not purged)");
	if (cost->cont_nr > 1)
		append(text, " (%u containers are affected)", cost->cont_nr);
	if ((cost->flags & COST_RECENT) != 0)
		append(text, "; the older copies may lack the writes from %s to %s",
		       ms_epoch_text(cost->span.from, from), ms_epoch_text(cost->span.to, to));
	for (uint32_t i = 0; i < cost->awaited_nr; i++)
		append(text, "%s%u",
		       i > 0                  ? ","
		       : cost->awaited_nr > 1 ? "; other copies are out of reach on ranks "
					      : "; other copies are out of reach on rank ",
		       cost->awaited[i]);
	return text;
}
