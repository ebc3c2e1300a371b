/*
 * The fault atlas: each kind of fault with the limit within which the system must keep everything
 * it promised. Outside these limits nothing is demanded, so nothing goes beyond them.
 */
#include "storm.h"

#include "base/hash.h"
#include "server/engine/engine_internal.h"
#include "storage.h"
#include "stores.h"
#include "store/dev/dev.h"

enum {
	SLOW_FACTOR = 40,
	READ_NS = 80000, /* of a healthy simulated disk */
	WRITE_NS = 60000,
	SYNC_NS = 120000,
	/* What was written so long ago is in place everywhere, and no log depends on it. */
	REST_SEC = 8,
	STOP_SEC = 15,    /* an engine ends in order, whatever else is wrong */
	ROT_ONE_IN = 8,   /* blocks */
	ASK_MS = 500,     /* an administrator waits for no longer; it may still happen */
	FAIL_ONE_IN = 64, /* allocations, at least */
};

static struct sc_node *
pick(struct storm *st, uint32_t *ret_idx)
{
	*ret_idx = (uint32_t)storm_roll(st, st->sc.conf.engine_nr);
	return &st->sc.nodes[*ret_idx];
}

static void
freeze(struct storm *st, uint32_t idx, bool frozen)
{
	struct engine *e = st->sc.nodes[idx].engine;

	st->thaw_ns[idx] = 0;
	if (e == NULL)
		return;
	sim_freeze(e->sys, frozen);
	for (uint32_t i = 0; i < e->target_nr; i++)
		sim_freeze(e->targets[i].xs, frozen);
}

static void
lose(struct storm *st, uint32_t idx)
{
	freeze(st, idx, false);
	trace_note(st, "engine %u loses power", idx);
	sc_crash(&st->sc, idx);
	st->restart_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 3 * SC_SEC);
}

static void
power(struct storm *st)
{
	uint32_t idx;

	if (pick(st, &idx)->engine != NULL)
		lose(st, idx);
}

/* What was sent to the engine that was meets one that is starting. */
static void
blink(struct storm *st)
{
	uint32_t idx;

	if (pick(st, &idx)->engine == NULL)
		return;
	lose(st, idx);
	st->restart_ns[idx] = sim_now_ns(st->sc.sim);
}

static void
stay_away(struct storm *st, uint32_t idx)
{
	lose(st, idx);
	st->restart_ns[idx] += 4 * SC_SEC + storm_roll(st, 8 * SC_SEC);
}

/* Engines that will not be back as soon as after a loss of power. */
static uint32_t
absent_nr(const struct storm *st)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		nr += st->sc.nodes[i].engine == NULL &&
		      st->restart_ns[i] > sim_now_ns(st->sc.sim) + 3 * SC_SEC;
	return nr;
}

/*
 * For longer than a lease lasts: where there are copies, the others go on. A pool that bears
 * several loses up to so many, at once or one after the other; with more, or without a majority of
 * the management service, it would only wait.
 */
static void
absence(struct storm *st)
{
	uint32_t idx;

	if (st->shape.rd_fac == 0) {
		if (pick(st, &idx)->engine != NULL)
			stay_away(st, idx);
		return;
	}
	for (uint32_t nr = absent_nr(st); nr < st->shape.rd_fac; nr++) {
		uint32_t tries = 0;

		while (pick(st, &idx)->engine == NULL || !storm_service_bears(st, idx))
			if (++tries == st->sc.conf.engine_nr)
				return;
		stay_away(st, idx);
		st->restart_ns[idx] += 4 * SC_SEC;
		if (storm_roll(st, 3) == 0)
			break;
	}
}

static void
power_at_write(struct storm *st)
{
	uint32_t idx;
	struct sc_node *n = pick(st, &idx);

	if (n->engine != NULL)
		mem_disk_stop_at(n->disk, mem_disk_writes(n->disk) + 1 + storm_roll(st, 60));
}

static void
power_all(struct storm *st)
{
	for (uint32_t i = 0; storm_roll(st, 4) != 0 && i < st->sc.conf.engine_nr; i++) {
		if (st->sc.nodes[i].engine != NULL)
			lose(st, i);
	}
}

static void
stop_in_order(struct storm *st)
{
	uint64_t begin_ns = sim_now_ns(st->sc.sim);
	uint32_t idx;

	if (pick(st, &idx)->engine == NULL || mem_disk_stopped(st->sc.nodes[idx].disk))
		return;
	freeze(st, idx, false);
	trace_note(st, "engine %u is stopped", idx);
	mem_disk_stop_at(st->sc.nodes[idx].disk, 0);
	if (storm_roll(st, 2) == 0)
		engine_hand_over(st->sc.nodes[idx].engine);
	sc_stop(&st->sc, idx);
	SC_CHECK(sim_now_ns(st->sc.sim) - begin_ns < STOP_SEC * SC_SEC);
	st->restart_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 2 * SC_SEC);
}

static uint32_t
other_end(struct storm *st, uint32_t idx)
{
	uint32_t other;

	if (storm_roll(st, 2) == 0)
		return SC_CLIENT_NODE +
		       (uint32_t)storm_roll(st, st->sc.conf.client_nr + st->more_client_nr);
	other = (uint32_t)storm_roll(st, st->sc.conf.engine_nr - 1);
	return other < idx ? other : other + 1;
}

static void
cut_for_a_while(struct storm *st)
{
	st->mend_ns = sim_now_ns(st->sc.sim) + storm_roll(st, 6 * SC_SEC);
}

static void
cut_one_way(struct storm *st)
{
	uint32_t idx, other;

	pick(st, &idx);
	if (st->mend_ns != 0)
		return;
	other = other_end(st, idx);
	if (storm_roll(st, 2) == 0) {
		uint32_t from = other;

		other = idx;
		idx = from;
	}
	trace_note(st, "nothing passes from %u to %u", idx, other);
	SC_RC(sim_net_cut(st->sc.sn, idx, other, true));
	cut_for_a_while(st);
}

static void
cut_both_ways(struct storm *st)
{
	uint32_t idx, other;

	pick(st, &idx);
	if (st->mend_ns != 0)
		return;
	other = other_end(st, idx);
	trace_note(st, "nothing passes between %u and %u", idx, other);
	SC_RC(sim_net_cut(st->sc.sn, idx, other, true));
	SC_RC(sim_net_cut(st->sc.sn, other, idx, true));
	cut_for_a_while(st);
}

/* Long enough for the service to take a rank out. */
static void
spoil_link(struct storm *st, void (*begin)(struct storm *st))
{
	if (st->mend_ns != 0)
		return;
	begin(st);
	st->mend_ns = sim_now_ns(st->sc.sim) + storm_roll(st, 12 * SC_SEC);
}

static void
sever(struct storm *st)
{
	spoil_link(st, lasting_one_way);
}

static void
narrow(struct storm *st)
{
	spoil_link(st, lasting_narrow);
}

/* One engine sees nobody, but for one other or a client now and then. */
static void
isolate(struct storm *st)
{
	uint32_t idx;

	pick(st, &idx);
	if (st->mend_ns != 0)
		return;
	trace_note(st, "engine %u is cut off", idx);
	for (uint32_t i = 0; i < st->sc.conf.engine_nr + st->sc.conf.client_nr + st->more_client_nr;
	     i++) {
		uint32_t other =
		    i < st->sc.conf.engine_nr ? i : SC_CLIENT_NODE + (i - st->sc.conf.engine_nr);

		if (other == idx || storm_roll(st, 4) == 0)
			continue;
		SC_RC(sim_net_cut(st->sc.sn, idx, other, true));
		SC_RC(sim_net_cut(st->sc.sn, other, idx, true));
	}
	cut_for_a_while(st);
}

static void
set_links(struct storm *st, struct sim_link link)
{
	st->link = link;
	SC_RC(sim_net_set_link(st->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
}

static void
garble(struct storm *st)
{
	struct sim_link link = st->link;

	link.flip = (double)storm_roll(st, 6) / 1000;
	trace_note(st, "links: a wrong bit in %.3f", link.flip);
	set_links(st, link);
}

static void
rough_links(struct storm *st)
{
	struct sim_link link = sim_link_default;

	link.flip = st->link.flip;
	link.delay_max_ns = link.delay_min_ns + storm_roll(st, 2 * SC_MS);
	if (storm_roll(st, 2) == 0)
		link.loss = (double)storm_roll(st, 20) / 1000;
	if (storm_roll(st, 2) == 0)
		link.dup = (double)storm_roll(st, 20) / 1000;
	if (storm_roll(st, 2) == 0) {
		link.reorder = (double)storm_roll(st, 100) / 1000;
		link.reorder_ns = storm_roll(st, 5 * SC_MS);
	}
	trace_note(st, "links: up to %lu us, loss %.3f, doubled %.3f, overtaken %.3f",
		   (unsigned long)(link.delay_max_ns / 1000), link.loss, link.dup, link.reorder);
	set_links(st, link);
}

static void
silence(struct storm *st)
{
	uint32_t idx;

	if (pick(st, &idx)->engine == NULL || st->thaw_ns[idx] != 0)
		return;
	trace_note(st, "engine %u stands still", idx);
	freeze(st, idx, true);
	st->thaw_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 8 * SC_SEC);
}

static void
slow_disk(struct storm *st)
{
	uint32_t idx;
	struct sc_node *n = pick(st, &idx);

	trace_note(st, "the disk of engine %u is slow", idx);
	mem_disk_latency(n->disk, READ_NS * SLOW_FACTOR, WRITE_NS * SLOW_FACTOR,
			 SYNC_NS * SLOW_FACTOR);
	st->quick_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 5 * SC_SEC);
}

/* Not the management service's part of it, nor the engine's own. */
static void
bad_disk(struct storm *st)
{
	static const char *const parts[] = {".wal", ".heap", ".data", ".0.wal", ".0.heap"};
	const char *part = parts[storm_roll(st, sizeof(parts) / sizeof(parts[0]))];
	uint32_t idx;
	struct sc_node *n = pick(st, &idx);

	trace_note(st, "engine %u cannot write *%s*", idx, part);
	mem_disk_break(n->disk, part, -DER_IO);
	st->full_disks &= ~(1u << idx);
	st->write_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 5 * SC_SEC);
}

/* Always the same engine: what it cannot read, or has damaged, the others have. */
static uint32_t
frail(struct storm *st)
{
	if (st->frail == 0)
		st->frail = 1 + (uint32_t)storm_roll(st, st->sc.conf.engine_nr);
	return st->frail - 1;
}

static void
mute_disk(struct storm *st)
{
	uint32_t idx = frail(st);

	trace_note(st, "engine %u cannot read values", idx);
	mem_disk_mute(st->sc.nodes[idx].disk, ".data");
	st->read_ns = sim_now_ns(st->sc.sim) + storm_roll(st, 5 * SC_SEC);
}

static void
full_disk(struct storm *st)
{
	uint32_t idx;
	struct sc_node *n = pick(st, &idx);

	trace_note(st, "the disk of engine %u has no room for values", idx);
	mem_disk_break(n->disk, ".data", -DER_NOSPACE);
	st->full_disks |= 1u << idx;
	st->write_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 5 * SC_SEC);
}

static void
full_pool(struct storm *st)
{
	trace_note(st, "somebody fills the pool");
	hoard_fill(&st->hoard, storm_roll(st, 8 * SC_SEC));
}

/* Soon. One engine alone: what is damaged there the others have. */
static void
flip(struct storm *st)
{
	uint32_t idx = st->rotten != 0 ? st->rotten - 1 : frail(st);

	if (st->rot_ns != 0)
		return;
	st->rotten = idx + 1;
	st->rot_ns = sim_now_ns(st->sc.sim) + REST_SEC * SC_SEC + storm_roll(st, 2 * SC_SEC);
	mem_disk_rest(st->sc.nodes[idx].disk);
}

enum { ENGINE_PARTS = 840 }; /* a multiple of every engine's targets */

static uint32_t
engine_part(const struct pool_map *map, uint32_t target_idx)
{
	return ENGINE_PARTS /
	       pool_map_rank_find(map, pool_map_target(map, target_idx).rank)->target_nr;
}

/* A map may keep records of ranks that have been removed. */
static bool
lacks_data(const struct storm *st, struct map_target t)
{
	for (uint32_t n = 0; t.state != TGT_ST_UPIN && n < st->sc.conf.engine_nr; n++)
		if (st->sc.nodes[n].rank == t.rank)
			return true;
	return false;
}

bool
faults_all_whole(const struct storm *st)
{
	uuid_t uuid;

	SC_CHECK(uuid_parse(st->pool, uuid) == 0);
	for (uint32_t n = 0; n < st->sc.conf.engine_nr; n++) {
		struct engine *e = st->sc.nodes[n].engine;

		for (uint32_t t = 0; t < sc_target_nr(&st->sc, n); t++) {
			const struct pool_shard *shard =
			    e != NULL ? pool_shard_find(&e->targets[t].pools, uuid) : NULL;

			if (shard == NULL || shard->state != POOL_SHARD_OPEN || shard->map == NULL)
				return false;
			for (uint32_t i = 0; i < pool_map_record_nr(shard->map); i++)
				if (lacks_data(st, pool_map_record(shard->map, i)))
					return false;
		}
	}
	return true;
}

uint32_t
faults_down_nr(const struct storm *st)
{
	uint32_t most = 0;
	uuid_t uuid;

	SC_CHECK(uuid_parse(st->pool, uuid) == 0);
	for (uint32_t n = 0; n < st->sc.conf.engine_nr; n++) {
		struct engine *e = st->sc.nodes[n].engine;
		const struct pool_shard *shard =
		    e != NULL ? pool_shard_find(&e->targets[0].pools, uuid) : NULL;
		uint32_t nr = 0;

		if (shard == NULL || shard->state != POOL_SHARD_OPEN || shard->map == NULL)
			continue;
		for (uint32_t i = 0; i < pool_map_target_nr(shard->map); i++)
			if (pool_map_target(shard->map, i).state == TGT_ST_DOWN)
				nr += engine_part(shard->map, i);
		if (nr > most)
			most = nr;
	}
	return most / ENGINE_PARTS;
}

uint32_t
faults_owner_nr(const struct storm *st, uint32_t besides)
{
	const struct pool_shard *newest = NULL;
	uint32_t nr = 0;
	uuid_t uuid;

	SC_CHECK(uuid_parse(st->pool, uuid) == 0);
	for (uint32_t n = 0; n < st->sc.conf.engine_nr; n++) {
		struct engine *e = st->sc.nodes[n].engine;
		const struct pool_shard *shard =
		    e != NULL ? pool_shard_find(&e->targets[0].pools, uuid) : NULL;

		if (shard != NULL && (newest == NULL || shard->map_ver > newest->map_ver))
			newest = shard;
	}
	SC_CHECK(newest != NULL && newest->map != NULL);
	for (uint32_t i = 0; i < pool_map_target_nr(newest->map); i++) {
		struct map_target t = pool_map_target(newest->map, i);

		if (t.role == TGT_ROLE_IN && t.rank != st->sc.nodes[besides].rank)
			nr += engine_part(newest->map, i);
	}
	return nr / ENGINE_PARTS;
}

/* An event, so that the limit holds even while the storm waits for an engine to stop. */
static void
memory_back(struct sim_event *ev)
{
	sc_starve(ev->arg, 0, 0);
}

static void
no_memory(struct storm *st)
{
	uint32_t idx, one_in = FAIL_ONE_IN >> storm_roll(st, __builtin_ctz(FAIL_ONE_IN) + 1);

	if (st->sc.starved_one_in != 0)
		return;
	pick(st, &idx);
	trace_note(st, "one in %u allocations of engine %u fails", one_in, idx);
	st->fed = (struct sim_event){.fn = memory_back, .arg = &st->sc};
	sim_event_at(st->sc.sim, &st->fed, sim_now_ns(st->sc.sim) + storm_roll(st, 3 * SC_SEC));
	sc_starve(&st->sc, idx, one_in);
}

static uint64_t
rot_rnd(void *arg)
{
	return sim_rand_u64(arg);
}

static void
rot(struct storm *st)
{
	enum mem_rot how = hash_u64(sim_seed(st->sc.sim)) & 2 ? MEM_ROT_UNREADABLE : MEM_ROT_BIT;
	uint32_t idx = st->rotten - 1, nr = 0;

	for (uint32_t t = 0; t < sc_target_nr(&st->sc, idx); t++) {
		char name[STORES_NAME];

		stores_data_name(st->pool, t, name);
		nr += mem_disk_rot(st->sc.nodes[idx].disk, name, how, ROT_ONE_IN, rot_rnd,
				   st->sc.sim);
	}
	st->flip_nr += nr;
	trace_note(st, "%u blocks of engine %u %s", nr, idx,
		   how == MEM_ROT_BIT ? "have a wrong bit" : "cannot be read");
}

/* The same engine, which is stopped for it: what is in memory would be written again. */
static void
rot_index(struct storm *st)
{
	uint32_t idx = st->rotten - 1, nr = 0;

	if (st->rotten == 0)
		pick(st, &idx);
	if (st->spoilt || !faults_all_whole(st) || mem_disk_stopped(st->sc.nodes[idx].disk) ||
	    st->thaw_ns[idx] != 0)
		return;
	st->rotten = idx + 1;
	st->spoilt = true;
	sc_stop(&st->sc, idx);
	for (uint32_t t = 0; t < sc_target_nr(&st->sc, idx); t++)
		nr += stores_rot_index(&st->sc, idx, t, st->pool, NULL,
				       1 + (uint32_t)storm_roll(st, 3));
	trace_note(st, "engine %u is stopped, and the index of coded objects spoilt on %u targets",
		   idx, nr);
	st->restart_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 2 * SC_SEC);
}

/* Half of the time another engine stays away meanwhile, and needs this one when it comes back. */
static void
rot_common(struct storm *st)
{
	uint32_t idx, other;

	pick(st, &idx);
	if (st->shape.rd_fac == 0 || st->spoilt || !faults_all_whole(st))
		return;
	if (pick(st, &other) != &st->sc.nodes[idx] && storm_roll(st, 2) == 0 &&
	    storm_service_bears(st, other) && (!st->bounded || st->shape.rd_fac > 1))
		stay_away(st, other);
	sc_stop(&st->sc, idx);
	st->spoilt = stores_rot_common(&st->sc, idx, 0, st->pool);
	if (st->spoilt)
		st->rotten = idx + 1;
	trace_note(st, "engine %u is stopped%s", idx,
		   st->spoilt ? ", and what its objects have in common spoilt" : "");
	st->restart_ns[idx] = sim_now_ns(st->sc.sim) + storm_roll(st, 2 * SC_SEC);
}

static void
ask_for(struct storm *st, const char *verb, uint32_t op, uint32_t idx)
{
	int rc = sc_targets(&st->sc, "tank", op, 1u << idx, false, ASK_MS * SC_MS);

	trace_note(st, "%s engine %u: %d", verb, idx, rc);
}

/* One engine at a time; it may be called back before it has left. */
static void
drain(struct storm *st)
{
	uint32_t idx;

	if (storm_roll(st, 3) != 0)
		return; /* most rebuilds shall end */
	if (st->drained != 0) {
		ask_for(st, "reintegrate", TARGETS_REINTEGRATE, st->drained - 1);
		st->drained = 0;
		return;
	}
	pick(st, &idx);
	st->drained = idx + 1;
	ask_for(st, "drain", TARGETS_DRAIN, idx);
}

static void
extend(struct storm *st)
{
	if (storm_roll(st, 4) == 0)
		ask_for(st, "extend by", TARGETS_EXTEND, st->sc.conf.engine_nr - 1);
}

static void
resize(struct storm *st)
{
	uint32_t target_nr = sc_first_target_nr(&st->sc);
	int rc;

	if (st->small)
		return; /* it is meant to be filled */
	st->scm_bytes += storm_roll(st, 3) << 20;
	st->nvme_bytes += storm_roll(st, 3) << 20;
	rc = sc_resize(&st->sc, "tank", st->scm_bytes * target_nr, st->nvme_bytes * target_nr,
		       ASK_MS * SC_MS);
	trace_note(st, "resize: %d", rc);
}

/* Has the engine a map in which everybody has all of its data, and no group a vacant member? */
static bool
sees_no_lack(const struct storm *st, uint32_t idx)
{
	struct engine *e = st->sc.nodes[idx].engine;
	const struct pool_shard *shard;
	uuid_t uuid;

	SC_CHECK(uuid_parse(st->pool, uuid) == 0);
	if (e == NULL || st->sc.nodes[idx].state != SYS_ST_JOINED)
		return false;
	shard = pool_shard_find(&e->targets[0].pools, uuid);
	for (uint32_t i = 0;
	     shard != NULL && shard->map != NULL && i < pool_map_target_nr(shard->map); i++)
		if (lacks_data(st, pool_map_target(shard->map, i)))
			return false;
	return shard == NULL || shard->map == NULL ||
	       pool_map_usable_domain_nr(shard->map, true) >= st->shape.data_nr + st->shape.rd_fac;
}

/* Its replacement comes before or after the others have begun to rebuild it. */
static void
lost_disk(struct storm *st)
{
	uint32_t idx;

	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		if (!sees_no_lack(st, i))
			return;
	pick(st, &idx);
	if (st->shape.rd_fac == 0)
		return;
	if (st->wiped != 0)
		ask_for(st, "reintegrate", TARGETS_REINTEGRATE, st->wiped - 1);
	if (st->sc.nodes[idx].engine == NULL || (st->bounded && !storm_service_bears(st, idx)))
		return;
	lose(st, idx);
	trace_note(st, "engine %u loses its disk", idx);
	sc_wipe(&st->sc, idx);
	st->wiped = idx + 1;
	st->wiped_at = st->sc.nodes[idx].start_nr;
	st->restart_ns[idx] += storm_roll(st, 12 * SC_SEC);
}

static void
lost_directory(struct storm *st)
{
	uint32_t idx;

	if (pick(st, &idx)->engine == NULL || st->sc.nodes[idx].state != SYS_ST_JOINED ||
	    !faults_all_whole(st) || !storm_service_bears(st, idx))
		return;
	lose(st, idx);
	trace_note(st, "engine %u loses its directory, and gets it back from the mirrors", idx);
	storage_restore(&st->sc.nodes[idx]);
}

static void
clock_jump(struct storm *st)
{
	uint32_t idx;
	struct sc_node *n = pick(st, &idx);
	int64_t skew = (int64_t)storm_roll(st, 400 * SC_MS) - (int64_t)(200 * SC_MS);

	trace_note(st, "the clock of engine %u jumps to %+ld ms", idx, (long)(skew / 1000000));
	sim_env_skew(n->env, st->time.skews[idx] + skew);
}

const struct fault fault_atlas[] = {
    {"power", "any engines, at any moment; back within 3 s; unsynced writes kept, lost or torn",
     power, 0},
    {"absence",
     "any engine, for 4 to 15 s. Shapes with rd_fac always have it: for 8 to 19 s, up to rd_fac at "
     "a time, a majority of the management service stays; the pool goes on without them, and waits "
     "for any more that other faults take",
     absence, FAULT_SHAPES},
    {"power-at-write", "one engine, at a write to its disk", power_at_write, 0},
    {"power-all", "several engines or all at once", power_all, 0},
    {"stop", "an engine ends in order, back within 2 s", stop_in_order, 0},
    {"one-way", "one direction between two nodes, for up to 6 s", cut_one_way, 0},
    {"cut", "both directions between two nodes, for up to 6 s", cut_both_ways, 0},
    {"isolate", "an engine from most others, for up to 6 s", isolate, 0},
    {"rough", "every link: up to 2 % lost, 2 % doubled, 10 % overtaken by up to 5 ms, 2 ms delay",
     rough_links, FAULT_MILD},
    {"garble", "every link: a wrong bit in up to 0.5 % of messages and transfers", garble,
     FAULT_SUMS | FAULT_MILD},
    {"silence", "an engine stands still for up to 8 s (as after SIGSTOP)", silence, 0},
    {"slow-disk", "a disk 40 times slower for up to 5 s", slow_disk, FAULT_MILD},
    {"full-disk", "an engine has no room for large values for up to 5 s: clients may be told",
     full_disk, FAULT_REFUSALS},
    {"flip",
     "one of 8 blocks of large values has a wrong bit or, in half of the seeds, cannot be read; on "
     "one engine, when all members of all "
     "groups have them and nobody is away; written at least 8 s before",
     flip, FAULT_LOSS | FAULT_COPIES | FAULT_SUMS | FAULT_MILD},
    {"clock", "wall clocks of engines jump within 200 ms of the true time", clock_jump, FAULT_MILD},
    {"no-memory",
     "on the targets of an engine from one in 64 allocations to all of them fail, for up to 3 s",
     no_memory, 0},
    {"index",
     "a wrong bit in up to 3 records of keys of coded objects on each target of the engine that "
     "rots, once, when nobody is away; it is stopped for that, and back within 2 s; not beside "
     "faults that take others away before that is made good",
     rot_index, FAULT_ROOM | FAULT_LOSS | FAULT_COPIES | FAULT_SUMS | FAULT_NAME},
    {"bad-disk", "pools of an engine cannot be written for up to 5 s", bad_disk, FAULT_COPIES},
    {"full-pool",
     "somebody fills the pool, a small one, of one tier or two, for up to 8 s, three times: "
     "clients may be told; who removes something is not refused",
     full_pool, FAULT_REFUSALS | FAULT_SMALL},
    {"common",
     "shapes with rd_fac: a wrong bit in a container's tree of objects, identities or attempts on "
     "one engine, once, when nobody is away; it is stopped for that, and back within 2 s, perhaps "
     "beside the absence of another; not beside other faults that take somebody away, or \"flip\"",
     rot_common, FAULT_LOSS | FAULT_COPIES | FAULT_SUMS | FAULT_NAME | FAULT_ANEW},
    {"blink", "any engine loses power and starts again within 10 ms, before anybody has noticed",
     blink, 0},
    {"mute-disk", "one engine, the one that rots, cannot read large values for up to 5 s",
     mute_disk, FAULT_COPIES},
    {"drain", "one engine at a time is drained, and reintegrated", drain, FAULT_NAME | FAULT_MOVES},
    {"extend", "the pool is extended by an engine", extend, FAULT_NAME | FAULT_MOVES},
    {"lost-disk",
     "shapes with rd_fac: an engine loses its disk when nobody is away, and has an empty one "
     "within 15 s or, if the faults end first, after the rebuild; not beside faults that keep as "
     "many others away as rd_fac",
     lost_disk, FAULT_LOSS | FAULT_COPIES | FAULT_NAME | FAULT_MOVES | FAULT_ANEW},
    {"clock-step",
     "the wall clock of one engine, of all engines or of a client steps by 5 s to 20 years, either "
     "way, for 5 to 20 s or, of all engines, for good; beside mild faults alone, I/O returns and "
     "health tells of it meanwhile",
     clock_step, FAULT_MILD},
    {"past",
     "shapes with rd_fac: an engine comes back with a copy of its disk that is at least 4 s old, "
     "when nobody is away; I/O returns and health tells of it meanwhile; beside faults that take a "
     "rank out only with rd_fac 2",
     storage_past, FAULT_LOSS | FAULT_COPIES | FAULT_NAME | FAULT_ANEW},
    {"severed", "one direction between two engines, for up to 12 s or until I/O has returned",
     sever, 0},
    {"narrow",
     "messages and transfers above 1.4 to 9 kB are lost between two engines, or on all links of "
     "one, for up to 12 s or until I/O has returned",
     narrow, 0},
    {"dead-drive",
     "the bulk device of one target fails for good, once, when nobody is away and nothing rots; "
     "other "
     "faults pause until the pool goes on without it",
     fault_dead_drive, FAULT_LOSS | FAULT_COPIES | FAULT_NAME | FAULT_ANEW},
    {"slow-drive", "the same, but each request takes seconds, or hangs; not beside \"stop\"",
     fault_slow_drive, FAULT_LOSS | FAULT_COPIES | FAULT_NAME | FAULT_ANEW},
    {"resize", "the pool grows by a few MiB on each target", resize, FAULT_NAME},
    {"lost-directory",
     "an engine loses power and its directory when nobody is away, and is back within 3 s with "
     "what the mirrors on its drives had",
     lost_directory, FAULT_LOSS | FAULT_COPIES | FAULT_NAME | FAULT_ANEW | FAULT_MIRRORS},
};
const uint32_t fault_nr = sizeof(fault_atlas) / sizeof(fault_atlas[0]);

/* --- which of them --- */

static uint64_t
with_need(uint64_t mask, uint32_t need)
{
	uint64_t ret = 0;

	for (uint32_t i = 0; i < fault_nr; i++)
		if ((fault_atlas[i].needs & need) != 0)
			ret |= mask & 1ull << i;
	return ret;
}

/* Some seeds get one kind of fault, some get all of them, most a few. */
static uint64_t
some_of(struct storm *st, uint64_t can)
{
	uint64_t mask = 0;

	switch (storm_roll(st, 4)) {
	case 0:
		while ((mask & can) == 0)
			mask = 1ull << storm_roll(st, fault_nr);
		return mask;
	case 1:
		return can;
	}
	while (mask == 0)
		mask = sim_rand_u64(st->sc.sim) & can;
	return mask;
}

uint64_t
faults_choose(struct storm *st, uint64_t named)
{
	uint64_t can = (1ull << fault_nr) - 1, drawn;

	if (!st->copies)
		can &= ~with_need(can, FAULT_COPIES);
	/* It always draws, so naming the faults that a seed has drawn gives the same run. */
	drawn = some_of(st, can & ~with_need(can, FAULT_NAME));
	if (named != 0)
		return named & can;
	return drawn | (st->shape.rd_fac != 0 ? with_need(can, FAULT_SHAPES) : 0);
}

void
faults_print(uint64_t faults, FILE *to)
{
	fprintf(to, "faults:");
	for (uint32_t i = 0, nr = 0; i < fault_nr; i++)
		if ((faults >> i & 1) != 0)
			fprintf(to, "%c%s", nr++ > 0 ? ',' : ' ', fault_atlas[i].name);
	fprintf(to, "\n");
}

bool
faults_move(uint64_t named)
{
	return with_need(named, FAULT_MOVES) != 0;
}

bool
faults_need_mirrors(uint64_t named)
{
	return with_need(named, FAULT_MIRRORS) != 0;
}

void
faults_begin(struct storm *st)
{
	st->link = sim_link_default;
	st->sums = with_need(st->faults, FAULT_SUMS) != 0;
	st->full = with_need(st->faults, FAULT_REFUSALS) != 0;
	st->mild = with_need(st->faults, FAULT_MILD) == st->faults;
	st->anew = with_need(st->faults, FAULT_ANEW) != 0;
	st->small = with_need(st->faults, FAULT_SMALL) != 0;
	st->one_tier = st->small && hash_u64(sim_seed(st->sc.sim)) % 2 == 0;
	st->sc.has_thin_disks |= st->full;
	for (uint32_t i = 0; st->full && i < st->sc.conf.engine_nr; i++)
		mem_disk_thin(st->sc.nodes[i].disk);
}

static bool
over(struct storm *st, uint64_t *when)
{
	if (*when == 0 || sim_now_ns(st->sc.sim) < *when)
		return false;
	*when = 0;
	return true;
}

void
faults_look_after(struct storm *st)
{
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		struct sc_node *n = &st->sc.nodes[i];

		if ((st->kept_off >> i & 1) != 0)
			continue;
		if (n->engine != NULL && mem_disk_stopped(n->disk)) {
			n->error[0] = '\0'; /* with such a disk it may complain */
			lose(st, i);
		} else if (n->engine == NULL && sim_now_ns(st->sc.sim) >= st->restart_ns[i]) {
			trace_note(st, "engine %u starts", i);
			sc_start(&st->sc, i);
		}
		/* one that was ended while it started may have complained */
		if (n->engine != NULL && n->error[0] != '\0' && !mem_disk_stopped(n->disk))
			sc_fail(__FILE__, __LINE__, n->error);
		if (over(st, &st->thaw_ns[i])) {
			trace_note(st, "engine %u goes on", i);
			freeze(st, i, false);
		}
		if (over(st, &st->quick_ns[i]))
			mem_disk_latency(n->disk, READ_NS, WRITE_NS, SYNC_NS);
		if (over(st, &st->write_ns[i])) {
			mem_disk_break(n->disk, NULL, 0);
			st->full_disks &= ~(1u << i);
		}
	}
	faults_time_look_after(st);
	if (st->rot_ns != 0 && sim_now_ns(st->sc.sim) >= st->rot_ns && faults_all_whole(st)) {
		st->rot_ns = 0;
		rot(st);
	}
	if (over(st, &st->read_ns))
		mem_disk_mute(st->sc.nodes[frail(st)].disk, NULL);
	if (over(st, &st->mend_ns)) {
		trace_note(st, "links are mended");
		sim_net_heal(st->sc.sn);
	}
	faults_drive_keep(st);
}

void
faults_loss_end(struct storm *st)
{
	trace_note(st, "the links lose no more packets");
	for (uint32_t i = 0; i < fault_nr; i++)
		if (fault_atlas[i].strike == garble || fault_atlas[i].strike == rough_links)
			st->faults &= ~(1ull << i);
	set_links(st, sim_link_default);
}

void
faults_end(struct storm *st)
{
	trace_note(st, "faults end");
	faults_time_end(st);
	set_links(st, sim_link_default);
	sim_event_cancel(st->sc.sim, &st->fed);
	sc_starve(&st->sc, 0, 0);
	sim_net_heal(st->sc.sn);
	st->full_disks = 0;
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		struct sc_node *n = &st->sc.nodes[i];

		freeze(st, i, false);
		if (n->engine != NULL && mem_disk_stopped(n->disk))
			sc_crash(&st->sc, i);
		mem_disk_stop_at(n->disk, 0);
		mem_disk_latency(n->disk, READ_NS, WRITE_NS, SYNC_NS);
		mem_disk_break(n->disk, NULL, 0);
		mem_disk_mute(n->disk, NULL);
		if (n->engine == NULL && (st->kept_off >> i & 1) == 0 &&
		    !(i + 1 == st->wiped && n->start_nr == st->wiped_at))
			sc_start(&st->sc, i);
	}
	faults_drive_keep(st);
}
