/*
 * Findings about reverted storage (leader/marks.c), for judge.c: a rank whose storage is outdated,
 * a service that is older than the ranks, and containers without redundancy whose data has gone
 * back before level 10.
 */
#include "base/time_units.h"
#include "server/mgmt/health/health.h"

#define ACCEPT "dmg system accept-storage --ranks="

static const char *
time_text(struct health *h, uint64_t epoch)
{
	char text[COST_TIME_LEN];

	return health_text(h, "%s", ms_epoch_text(epoch, text));
}

static void
outdated(struct health *h, const uint32_t *rank)
{
	const struct rank_storage *s = &ms_beat(h->mgmt, *rank, false)->storage;
	struct finding f = {.kind = "storage_outdated",
			    .severity = HEALTH_WARNING,
			    .ranks = rank,
			    .rank_nr = 1,
			    .explains_ranks = true};
	const char *next = "It discards its redundant data, and is then resynced.";

	/* An outdated rank always waits for one heartbeat of each other rank, so only a longer wait
	 * needs an administrator. */
	if (xs_now_ns(h->mgmt->xs) > s->checked_ns + LEASE_MS * MS_NS &&
	    ms_storage_cost(h->mgmt, *rank) != 0) {
		struct ms_cost cost =
		    health_cost(h, &(struct target_set){.ranks = rank, .rank_nr = 1}, &f);

		next = "The other ranks may not have all that it had. Start those that are down, "
		       "put its newer storage back, or go on with the newest copies that are left. "
		       "The owners must then accept the loss, and check their containers.";
		f.severity = HEALTH_CRITICAL;
		f.loses = health_text(h, "the writes that only this rank had, from %s on, are lost",
				      time_text(h, s->ceiling));
		f.command = health_start_command(h, cost.awaited, cost.awaited_nr);
		if (f.command == NULL)
			f.command = health_text(h, ACCEPT "%u", *rank);
	}
	health_say(h, f, "Rank %u has returned with older storage, from %s, and does not serve. %s",
		   *rank, time_text(h, s->ceiling), next);
}

void
health_storage_ages(struct health *h)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < h->st->rank_nr; i++) {
		const uint32_t *rank = &h->st->ranks[i]->rank;
		enum storage_age age = ms_storage_age(h->mgmt, *rank);

		if (age == STORAGE_OUTDATED)
			outdated(h, rank);
		else if (age == STORAGE_NEWER)
			h->scratch[nr++] = *rank;
	}
	if (nr == 0)
		return;
	health_say(h,
		   (struct finding){.kind = "service_outdated",
				    .severity = HEALTH_CRITICAL,
				    .ranks = h->scratch,
				    .rank_nr = nr,
				    .explains_ranks = true,
				    .command = "daos_server ms recover"},
		   "%s newer storage than the management service, so no rank serves. To keep the "
		   "newer data, run 'dmg system stop --force', stop daos_server on %s, and recover "
		   "the service there.",
		   findings_of_ranks(h->findings, h->scratch, nr, "has", "have"),
		   state_rank(h->st, h->scratch[0])->control_addr);
}

void
health_older_data(struct health *h, const struct st_pool *pool)
{
	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		if (cont->older_epoch == 0)
			continue;
		health_say(
		    h,
		    (struct finding){.kind = "data_older",
				     .severity = HEALTH_WARNING,
				     .cont = cont,
				     .command = health_text(h, ACCEPT "%u", cont->older_rank)},
		    "Container %s of pool %s may have older data: what it stores without "
		    "redundancy on rank %u is from %s. Check or restore its files, and then clear "
		    "this warning.",
		    health_cont_name(h, cont), health_pool_name(h, pool), cont->older_rank,
		    time_text(h, cont->older_epoch));
	}
}
