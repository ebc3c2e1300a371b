/*
 * Compares a pool's next map with the present one, to find out whether this target takes over
 * groups whose delegations it does not know (owners.h).
 */
#include "proto/feature.h"
#include "server/pool/pool_shard.h"

bool
pool_owners_present(const struct pool_map *map)
{
	for (uint32_t i = 0; i < pool_map_record_nr(map); i++) {
		struct map_target t = pool_map_record(map, i);

		if (map_role_has_shards(t.role) && t.state != TGT_ST_UPIN)
			return false;
	}
	return true;
}

struct difference {
	bool members; /* a target with shards has left or returned */
	bool layout;  /* shards have other owners */
};

static struct difference
maps_compare(const struct pool_map *old, const struct pool_map *next)
{
	struct difference d = {.layout = pool_map_move(old)->layout_ver !=
					 pool_map_move(next)->layout_ver};

	for (uint32_t i = 0; i < pool_map_target_nr(old); i++) {
		struct map_target a = pool_map_target(old, i), b = pool_map_target_find(next, a.id);

		if (!map_role_has_shards(a.role) && !map_role_has_shards(b.role))
			continue;
		d.layout |= a.role != b.role;
		d.members |= a.id != b.id || a.state != b.state || a.up_ver != b.up_ver;
		/* A target that has failed can be excluded without ever having been down. */
		d.members |= a.role != b.role && map_role_keeps(b.role) && b.state != TGT_ST_DOWN;
		a = pool_map_lagging(old, a.id);
		b = pool_map_lagging(next, b.id);
		d.members |= a.state != b.state || a.up_ver != b.up_ver;
	}
	return d;
}

/* Is next the end of a SWITCH for which all targets in service have ended their delegations? */
static bool
is_handed_over(const struct pool_shard *shard, const struct pool_map *next)
{
	return pool_map_move(shard->map)->phase == MOVE_SWITCH &&
	       shard->move.ready_ver == shard->map_ver &&
	       pool_map_move(next)->layout_ver == shard->map_ver + 1;
}

void
pool_owners_fini(struct pool_owners *o)
{
	for (int i = 0; i < FORMER_LAYOUTS; i++)
		pool_map_put(o->former[i].map);
}

static void
former_add(struct pool_owners *o, struct pool_map *map, uint64_t now_ns)
{
	const struct former_layout *oldest = &o->former[FORMER_LAYOUTS - 1];

	if (oldest->until_ns > o->opens_ns)
		o->opens_ns = oldest->until_ns;
	pool_map_put(oldest->map);
	for (int i = FORMER_LAYOUTS - 1; i > 0; i--)
		o->former[i] = o->former[i - 1];
	o->former[0] = (struct former_layout){pool_map_get(map), now_ns};
}

void
pool_owners_note(struct pool_shard *shard, const struct pool_map *next, uint64_t now_ns)
{
	const struct pool_map *old = shard->map;
	struct pool_owners *o = &shard->owners;
	struct difference d =
	    old != NULL ? maps_compare(old, next) : (struct difference){true, true};
	const bool reads = d.members || (d.layout && !is_handed_over(shard, next));
	const bool drops = d.layout && (reads || !pool_owners_present(old));

	if (old == NULL || reads || drops || pool_map_features(old) != pool_map_features(next))
		o->opens_ns = old == NULL && shard->is_new ? 0 : now_ns;
	else if (d.layout)
		former_add(o, shard->map, now_ns);
	if (d.members)
		o->unannounced_ns = old == NULL && !shard->is_new ? now_ns : 0;
	if (reads)
		o->reads_ns = now_ns;
	if (drops)
		o->dropped_ver = pool_map_version(next);
	/* A handover cannot recall what an earlier failure has lost, and is not claimed yet. */
	if (reads || d.layout) {
		o->writes_ns = now_ns;
		o->unknown_ver = pool_map_version(next);
		/* Before a restart, the target may have granted by the same map. */
		o->confirm_ver = old != NULL ? o->unknown_ver : 0;
	}
}
