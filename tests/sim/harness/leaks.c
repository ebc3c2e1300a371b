/*
 * Verifying a store (stores.h) finds what is allocated and not reachable. Here are the leaks that
 * it cannot see: reservations, which a restart forgets, and what stays reachable though nobody
 * needs it.
 */
#include "leaks.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/engine/engine_internal.h"
#include "store/vos/vos_internal.h"

enum {
	LOOK_MS = 100,
	LOOK_NR = 900,
	BITMAP_BYTES = 4096, /* stays for each 128 MiB of the NVMe tier that was ever used */
};

/* Of one target; bytes. */
struct usage {
	uint64_t scm_used, nvme_used, reserved;
	bool undecided;
};

static int
has_intent(struct hnode *n, void *arg)
{
	struct vos_cont *vos = container_of(n, struct cont_shard, node)->vos;

	return vos != NULL && vos_dtx_oldest(vos) != UINT64_MAX;
}

/* False: its part of the pool is not open. */
static bool
usage_of(struct target *t, struct usage *ret_usage)
{
	struct hnode *n = pool_tab_first(&t->pools);
	struct pool_shard *shard = n != NULL ? container_of(n, struct pool_shard, node) : NULL;
	struct vos_space space;
	struct heap_stats heap;

	if (shard == NULL || shard->state != POOL_SHARD_OPEN)
		return false;
	vos_pool_space(shard->vos, &space);
	heap_stats(shard->vos->heap, &heap);
	*ret_usage = (struct usage){
	    .scm_used = space.scm_used,
	    .nvme_used = space.nvme_used + space.nvme_freeing,
	    .reserved = space.nvme_reserved + heap.reserved_bytes,
	    .undecided = htable_walk(&t->conts.conts, has_intent, NULL) != 0,
	};
	return true;
}

static void
wait_for_target(struct sc *sc, uint32_t node, uint32_t target, uint64_t scm_max, uint64_t nvme_max)
{
	struct usage u = {0};
	char text[200];
	bool open = false;

	for (uint32_t i = 0; i < LOOK_NR; i++) {
		open = usage_of(&sc->nodes[node].engine->targets[target], &u);
		if (open && !u.undecided && u.reserved == 0 && u.scm_used <= scm_max &&
		    u.nvme_used <= nvme_max)
			return;
		sim_run_for(sc->sim, LOOK_MS * SC_MS);
	}
	SC_CHECK(open);
	snprintf(text, sizeof(text),
		 "engine %u, target %u leaks: %" PRIu64 " + %" PRIu64 " bytes used, %" PRIu64
		 " reserved%s",
		 node, target, u.scm_used, u.nvme_used, u.reserved,
		 u.undecided ? ", undecided changes" : "");
	sc_fail(__FILE__, __LINE__, text);
}

uint64_t
leaks_baseline(struct sc *sc, bool two_tiers)
{
	struct usage u;

	SC_CHECK(usage_of(&sc->nodes[0].engine->targets[0], &u));
	return u.scm_used + (two_tiers ? BITMAP_BYTES : 0);
}

void
leaks_check_idle(struct sc *sc)
{
	for (uint32_t n = 0; n < sc->conf.engine_nr; n++)
		for (uint32_t t = 0; t < sc_target_nr(sc, n); t++)
			wait_for_target(sc, n, t, UINT64_MAX, UINT64_MAX);
}

void
leaks_check_empty(struct sc *sc, uint64_t baseline, uint32_t spoilt)
{
	struct daos_pool_cont_info cont;
	daos_size_t nr = 1;
	daos_handle_t poh;

	sc_use(sc, 0);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	SC_RC(daos_pool_list_cont(poh, &nr, &cont, NULL));
	SC_CHECK(nr == 1);
	SC_RC(daos_cont_destroy(poh, cont.pci_label, 1, NULL));
	SC_RC(daos_pool_disconnect(poh, NULL));
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	for (uint32_t n = 0; n < sc->conf.engine_nr; n++)
		for (uint32_t t = 0; n != spoilt && t < sc_target_nr(sc, n); t++)
			wait_for_target(sc, n, t, baseline, 0);
}
