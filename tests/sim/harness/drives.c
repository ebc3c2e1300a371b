/* One drive of an engine: see drives.h. */
#include "drives.h"

#include <stdio.h>

#include "findings.h"
#include "server/engine/storage/devices.h"
#include "server/engine/engine_internal.h"

enum { SLOW_SEC = 3, HANG_SEC = 3600, REPLACE_SEC = 120, POLL_MS = 200 };

void
drive_set(struct sc *sc, struct drive d, enum drive_fault fault)
{
	struct mem_disk *disk = sc->nodes[d.node].disk;
	char part[32];

	snprintf(part, sizeof(part), ".%u.data", d.target);
	mem_disk_break(disk, fault == DRIVE_DEAD ? part : NULL, -DER_IO);
	mem_disk_mute(disk, fault == DRIVE_DEAD ? part : NULL);
	mem_disk_slow(disk, fault == DRIVE_SLOW || fault == DRIVE_HANGS ? part : NULL,
		      (fault == DRIVE_SLOW ? SLOW_SEC : HANG_SEC) * SC_SEC);
}

const struct pool_shard *
drive_shard(struct sc *sc, struct drive d, const char *pool)
{
	struct engine *e = sc->nodes[d.node].engine;
	uuid_t uuid;

	SC_CHECK(uuid_parse(pool, uuid) == 0);
	return e != NULL ? pool_shard_find(&e->targets[d.target].pools, uuid) : NULL;
}

bool
drive_is_reported(struct sc *sc)
{
	return sc_finding_nr(sc, "device_failed", SC_ANY_NODE) > 0;
}

static int
retry(void *arg)
{
	pool_tab_retry(arg);
	return 0;
}

void
drive_replace(struct sc *sc, struct drive d, const char *pool)
{
	uint64_t until = sim_now_ns(sc->sim) + REPLACE_SEC * SC_SEC;
	struct target *t = &sc->nodes[d.node].engine->targets[d.target];
	char name[64];

	drive_set(sc, d, DRIVE_DEAD); /* it is pulled, and what hangs ends */
	snprintf(name, sizeof(name), "%s.%u.data", pool, d.target);
	while (mem_disk_replace(sc->nodes[d.node].disk, name) != 0) {
		SC_CHECK(sim_now_ns(sc->sim) < until);
		sim_run_for(sc->sim, POLL_MS * SC_MS);
	}
	target_device_changed(t);
	xs_call(t->xs, retry, &t->pools);
	while (drive_shard(sc, d, pool)->state != POOL_SHARD_OPEN) {
		SC_CHECK(sim_now_ns(sc->sim) < until);
		SC_RC(sc_targets(sc, "tank", TARGETS_REPLACE, 1u << d.node, true, 60 * SC_SEC));
		sim_run_for(sc->sim, POLL_MS * SC_MS);
	}
}
