/* Storage that is older or newer than the rest of the system (leader/marks.c). */
#include <time.h>

#include "server/mgmt/health/health.h"

#define ACCEPT "dmg system accept-storage --ranks="

static const char *
time_text(struct health *h, uint64_t epoch)
{
	time_t s = (time_t)(hlc_to_ns(epoch) / 1000000000);
	char text[32];
	struct tm tm;

	if (epoch <= 1 || gmtime_r(&s, &tm) == NULL)
		return "before the first pool";
	strftime(text, sizeof(text), "%F %T UTC", &tm);
	return health_text(h, "%s", text);
}

static void
outdated(struct health *h, const uint32_t *rank)
{
	const struct rank_storage *s = &ms_beat(h->mgmt, *rank, false)->storage;
	/* At first it always waits, for a heartbeat of each other rank. */
	bool waits = xs_now_ns(h->mgmt->xs) > s->judged_ns + LEASE_MS * 1000000ull &&
		     ms_storage_needed_by(h->mgmt, *rank, false) != NULL;
	const char *next = "It discards its redundant data, and is then resynced.";

	if (waits && ms_storage_needed_by(h->mgmt, *rank, true) == NULL)
		next =
		    "It may have had the only copy of the latest writes, because other ranks were "
		    "down. Put its newer storage back, or give those writes up and have it "
		    "resynced.";
	else if (waits)
		next = "It cannot be resynced while other ranks are down or outdated too. Start "
		       "those, "
		       "or put the newer storage back. As a last resort, use the storage as it is; "
		       "reads then mix old and new data.";
	health_add(
	    h,
	    &(struct finding){
		.kind = "storage_outdated",
		.severity = waits ? HEALTH_CRITICAL : HEALTH_WARNING,
		.ranks = rank,
		.rank_nr = 1,
		.explains_ranks = true,
		.text = health_text(
		    h, "Rank %u has returned with older storage, from %s, and does not serve. %s",
		    *rank, time_text(h, s->ceiling), next),
		.command = waits ? health_text(h, ACCEPT "%u", *rank) : NULL,
	    });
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
	health_add(
	    h,
	    &(struct finding){
		.kind = "service_outdated",
		.severity = HEALTH_CRITICAL,
		.ranks = h->scratch,
		.rank_nr = nr,
		.explains_ranks = true,
		.text = health_text(
		    h,
		    "%s newer storage than the management service, so no rank serves. Put the "
		    "newer storage of the service's replicas back, or go on without these ranks. "
		    "'dmg system accept-storage' would mix old and new data.",
		    findings_of_ranks(h->findings, h->scratch, nr, "has", "have")),
		.command = health_text(h, "dmg system exclude --ranks=%s",
				       health_ranks_text(h, h->scratch, nr)),
	    });
}

void
health_older_data(struct health *h, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		if (cont->older_epoch == 0)
			continue;
		health_add(h,
			   &(struct finding){
			       .kind = "data_older",
			       .severity = HEALTH_WARNING,
			       .cont = cont,
			       .text = health_text(
				   h,
				   "Container %s of pool %s may have older data: what it stores "
				   "without redundancy on rank %u is from %s. Check or restore its "
				   "files, and then clear this warning.",
				   health_cont_name(h, cont), health_pool_name(h, pool),
				   cont->older_rank, time_text(h, cont->older_epoch)),
			       .command = health_text(h, ACCEPT "%u", cont->older_rank),
			   });
	}
}
