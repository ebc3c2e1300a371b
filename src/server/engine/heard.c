/* Records when the management service last heard from all ranks of each pool (heard.h). */
#include "base/time_units.h"
#include "server/engine/heard.h"

static uint64_t
before(uint64_t ns, uint32_t seconds)
{
	return seconds * SECOND_NS < ns ? ns - seconds * SECOND_NS : 0;
}

void
heard_take(struct heard *h, const Mgmt__HeartbeatRep *rep, uint64_t sent_ns)
{
	uint32_t nr = rep->n_silent_pools <= SILENT_POOLS_MAX ? (uint32_t)rep->n_silent_pools : 0;

	atomic_store(&h->all_ns, before(sent_ns, rep->silent_s));
	atomic_fetch_add(&h->seq, 1);
	for (uint32_t i = 0; i < nr; i++)
		atomic_store(&h->pools[i], rep->silent_pools[i]);
	atomic_store(&h->pool_nr, nr);
	atomic_store(&h->others_ns, before(sent_ns, nr > 0 ? rep->others_silent_s : rep->silent_s));
	atomic_fetch_add(&h->seq, 1);
}

uint64_t
heard_all_ns(struct heard *h, const uuid_t pool)
{
	uint32_t seq = atomic_load(&h->seq), nr = atomic_load(&h->pool_nr), i = 0;
	uint64_t others_ns = atomic_load(&h->others_ns);

	while (i < nr && atomic_load(&h->pools[i]) != pool_tag(pool))
		i++;
	if (i == nr && seq % 2 == 0 && seq == atomic_load(&h->seq))
		return others_ns;
	return atomic_load(&h->all_ns);
}
