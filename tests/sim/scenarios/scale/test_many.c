/* More pools and containers than a target keeps open, against a model of one value in each. */
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "cluster.h"
#include "drives.h"
#include "findings.h"
#include "proto/snap_schedule.h"
#include "server/engine/engine_internal.h"
#include "server/engine/storage/stamps.h"
#include "store/dev/mem.h"

enum { ENGINE_NR = 3, TARGET_NR = 2, POOL_NR = 7, OPEN_MAX = 3, TIER_BYTES = 16 << 20 };

#define MINUTE_NS (60 * SC_SEC)

struct place {
	char label[16];
	uuid_t uuid;
	daos_handle_t poh, coh, oh;
	uint64_t value, snap_value;
	daos_epoch_t snap;
};

struct site {
	struct sc sc;
	struct place pools[POOL_NR];
};

static void
change(struct place *p)
{
	struct sc_value v;

	p->value++;
	sc_value_init(&v, &p->value, sizeof(p->value));
	SC_RC(daos_obj_update(p->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
}

static void
value_check(const struct place *p, daos_handle_t th, uint64_t expected)
{
	struct sc_value v;
	uint64_t value = 0;

	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_obj_fetch(p->oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_CHECK(value == expected);
}

static void
verify(const struct place *p)
{
	daos_handle_t th;

	value_check(p, DAOS_TX_NONE, p->value);
	if (p->snap == 0)
		return;
	SC_RC(daos_tx_open_snap(p->coh, p->snap, &th, NULL));
	value_check(p, th, p->snap_value);
	SC_RC(daos_tx_close(th, NULL));
}

static void
snap(struct place *p)
{
	SC_RC(daos_cont_create_snap(p->coh, &p->snap, NULL, NULL));
	p->snap_value = p->value;
}

static void
cont_open(struct place *p, uint64_t serial)
{
	daos_obj_id_t oid = {.lo = serial};

	SC_RC(daos_cont_open(p->poh, p->label, DAOS_COO_RW, &p->coh, NULL, NULL));
	SC_RC(daos_obj_generate_oid(p->coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0));
	SC_RC(daos_obj_open(p->coh, oid, DAOS_OO_RW, &p->oh, NULL));
}

static void
cont_close(const struct place *p)
{
	SC_RC(daos_obj_close(p->oh, NULL));
	SC_RC(daos_cont_close(p->coh, NULL));
}

static struct site *
site_open_with(uint64_t seed, uint32_t open_max)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = TARGET_NR,
			       .client_nr = 1,
			       .open_pool_max = open_max};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open(&s->sc, &conf);
	SC_CHECK(sc_wait_replicas(&s->sc, 3, MINUTE_NS));
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < POOL_NR; i++) {
		struct place *p = &s->pools[i];
		daos_pool_info_t info = {0};

		snprintf(p->label, sizeof(p->label), "p%u", i);
		SC_RC(sc_pool_create(&s->sc, p->label, TARGET_NR * TIER_BYTES,
				     TARGET_NR * TIER_BYTES));
		SC_RC(daos_pool_connect(p->label, NULL, DAOS_PC_RW, &p->poh, &info, NULL));
		uuid_copy(p->uuid, info.pi_uuid);
		SC_RC(daos_cont_create_with_label(p->poh, p->label, NULL, NULL, NULL));
		cont_open(p, seed + i);
		change(p);
	}
	return s;
}

static struct site *
site_open(uint64_t seed)
{
	return site_open_with(seed, OPEN_MAX);
}

static void
site_close(struct site *s)
{
	for (struct place *p = s->pools; p < s->pools + POOL_NR; p++) {
		verify(p);
		cont_close(p);
		SC_RC(daos_pool_disconnect(p->poh, NULL));
	}
	sc_close(&s->sc);
	free(s);
}

static struct pool_shard *
shard_of(struct site *s, uint32_t target, uint32_t pool)
{
	struct engine *e = s->sc.nodes[target / TARGET_NR].engine;

	return e != NULL
		   ? pool_shard_find(&e->targets[target % TARGET_NR].pools, s->pools[pool].uuid)
		   : NULL;
}

/* Returns a number that changes when a shard wakes or falls asleep. */
static uint64_t
bound_check(struct site *s)
{
	uint64_t sum = 0;

	for (uint32_t t = 0; t < ENGINE_NR * TARGET_NR; t++) {
		uint32_t open_nr = 0;

		for (uint32_t i = 0; i < POOL_NR && shard_of(s, t, i) != NULL; i++) {
			open_nr += shard_of(s, t, i)->vos != NULL;
			sum += shard_of(s, t, i)->sleep.since_ns;
		}
		SC_CHECK(open_nr <= OPEN_MAX);
	}
	return sum;
}

static void
use_at_random(struct site *s, uint64_t *rnd)
{
	for (int i = 0; i < 16; i++) {
		struct place *p = &s->pools[(*rnd = hash_u64(*rnd + 1)) % POOL_NR];

		if ((*rnd >> 8) % 4 == 0)
			snap(p);
		if ((*rnd >> 16) % 4 != 0)
			change(p);
		verify(p);
		bound_check(s);
		sim_run_for(s->sc.sim, (*rnd >> 24) % 2000 * SC_MS);
	}
}

static void
whole_await(struct site *s)
{
	for (uint32_t i = 0; i < POOL_NR; i++)
		SC_CHECK(sc_wait_whole(&s->sc, s->pools[i].label, 2 * MINUTE_NS));
}

/* Resync and rebuild end in pools that no client touches. */
static void
faults(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint32_t node = seed % ENGINE_NR;
	struct drive drive = {(node + 1) % ENGINE_NR, seed / 3 % TARGET_NR};
	uint64_t rnd = seed;

	use_at_random(s, &rnd);
	sc_crash(&s->sc, node);
	use_at_random(s, &rnd);
	sc_start(&s->sc, node);
	whole_await(s);
	drive_set(&s->sc, drive, seed % 2 == 0 ? DRIVE_DEAD : DRIVE_HANGS);
	for (uint32_t i = 0; i < POOL_NR; i++)
		change(&s->pools[i]);
	drive_set(&s->sc, drive, DRIVE_WORKS);
	sim_run_for(s->sc.sim, MINUTE_NS);
	whole_await(s);
	for (uint32_t i = 0; i < POOL_NR; i++)
		SC_RC(sc_targets(&s->sc, s->pools[i].label, TARGETS_DRAIN, 1U << drive.node, false,
				 MINUTE_NS));
	for (uint32_t i = 0; i < POOL_NR; i++)
		SC_CHECK(sc_wait_rebuilt(&s->sc, s->pools[i].label, 5 * MINUTE_NS));
	sc_crash(&s->sc, drive.node);
	use_at_random(s, &rnd);
	site_close(s);
}

/* Schedules and scrubbing go on. Otherwise neither they nor queries wake a shard. */
static void
idle(uint64_t seed)
{
	struct daos_prop_entry e = {.dpe_type = PROP_CO_SNAP_SCHEDULE, .dpe_val = 2};
	struct site *s = site_open(seed);
	uint64_t before;

	for (struct place *p = s->pools; p < s->pools + POOL_NR; p++)
		SC_RC(sc_resize(&s->sc, p->label, 0, 2 * TARGET_NR * TIER_BYTES, MINUTE_NS));
	sim_run_for(s->sc.sim, 8 * MINUTE_NS);
	for (struct place *p = s->pools; p < s->pools + POOL_NR; p++)
		SC_RC(daos_cont_set_prop(p->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e},
					 NULL));
	sim_run_for(s->sc.sim, 8 * MINUTE_NS);
	before = bound_check(s);
	sim_run_for(s->sc.sim, 2 * MINUTE_NS);
	for (struct place *p = s->pools; p < s->pools + POOL_NR; p++) {
		daos_pool_info_t info = {.pi_bits = DPI_SPACE};
		int nr = 1;

		SC_RC(daos_pool_query(p->poh, NULL, &info, NULL, NULL));
		SC_CHECK(info.pi_space.ps_ntargets == ENGINE_NR * TARGET_NR &&
			 info.pi_space.ps_free_min[DAOS_MEDIA_NVME] > TIER_BYTES);
		SC_RC(daos_cont_list_snap(p->coh, &nr, &p->snap, NULL, NULL, NULL));
		SC_CHECK(nr == 1);
		p->snap_value = p->value;
	}
	SC_CHECK(bound_check(s) == before);
	for (uint32_t i = 0; i < POOL_NR; i++)
		sc_pool_set(&s->sc, s->pools[i].label, DAOS_PROP_PO_SCRUB_FREQ, 60);
	sim_run_for(s->sc.sim, 4 * MINUTE_NS);
	for (uint32_t i = 0; i < ENGINE_NR * TARGET_NR * POOL_NR; i++) {
		uint64_t pass_nr = shard_of(s, i / POOL_NR, i % POOL_NR)->scrub.pass_nr;

		SC_CHECK(pass_nr >= 3 && pass_nr <= 7);
	}
	site_close(s);
}

/* A container that the targets have closed keeps its snapshot. */
static void
containers(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct place *first = &s->pools[0], other = *first;

	snap(first);
	change(first);
	cont_close(first);
	sim_run_for(s->sc.sim, CAP_LIFE_MS * SC_MS + MINUTE_NS);
	for (uint32_t i = 0; i < CONT_KEPT_NR + 100; i++) {
		snprintf(other.label, sizeof(other.label), "c%u", i);
		SC_RC(daos_cont_create_with_label(other.poh, other.label, NULL, NULL, NULL));
		cont_open(&other, seed);
		if (i == 0)
			change(&other); /* the targets now forget the expired capability */
		snap(&other);
		cont_close(&other);
	}
	for (uint32_t t = 0; t < ENGINE_NR * TARGET_NR; t++)
		SC_CHECK(
		    htable_nr(
			&s->sc.nodes[t / TARGET_NR].engine->targets[t % TARGET_NR].conts.conts) <=
		    CONT_KEPT_NR + POOL_NR);
	cont_open(first, seed);
	change(first);
	sim_run_for(s->sc.sim, 2 * MINUTE_NS);
	site_close(s);
}

static int co_fn
stamps_run(struct sc *sc, void *dir)
{
	enum { SHARD_NR = 8, NEWER = 77 };
	struct superblock *sb;
	bool is_new;

	SC_RC(sb_open(dir, co_xs(), &sb, &is_new));
	sb->features = features_supported();
	sb->target_nr = SHARD_NR;
	for (uint32_t i = 0; i < SB_POOL_MAX * SHARD_NR; i++) {
		struct sb_stamp stamp = {.pool = {i / SHARD_NR >> 8, i / SHARD_NR & 255},
					 .target = i % SHARD_NR,
					 .stamp = (1ull << 40) + i};

		if (stamp.target == 0)
			SC_RC(sb_pool_add(
			    sb, &(struct sb_pool){.uuid = {stamp.pool[0], stamp.pool[1]}}));
		SC_RC(sb_stamp_set(sb, &stamp));
		if (stamps_are_many(sb))
			SC_RC(stamps_file(sb, co_xs(), dir));
	}
	SC_RC(sb_stamp_set(sb, &(struct sb_stamp){.stamp = (1ull << 40) + NEWER}));
	SC_RC(sb_write(sb));
	sb_close(sb);
	SC_RC(sb_open(dir, co_xs(), &sb, &is_new));
	SC_RC(stamps_load(sb, co_xs(), dir));
	SC_CHECK(sb->stamp_nr == SB_POOL_MAX * SHARD_NR);
	for (uint32_t i = 0; i < sb->stamp_nr; i++)
		SC_CHECK(sb->stamps[i].stamp == (1ull << 40) + (i ?: NEWER));
	sb_close(sb);
	return 0;
}

/* An engine with the most pools loses no stamp. */
static void
stamps(uint64_t seed)
{
	struct sc *sc = calloc(1, sizeof(*sc));
	struct mem_disk *disk;
	struct dev_dir *dir;

	SC_CHECK(sc != NULL);
	sc_open(sc, &(struct sc_conf){.seed = seed, .engine_nr = 1, .target_nr = 1});
	SC_RC(mem_disk_create(sc->sim, TIER_BYTES, &disk));
	SC_RC(mem_disk_open(disk, &dir));
	SC_RC(sc_admin(sc, stamps_run, dir));
	dir->ops->close(dir);
	mem_disk_destroy(disk);
	sc_close(sc);
	free(sc);
}

/* Something else has taken descriptors, so that only so many shards of a target can be open. */
static struct {
	struct site *site;
	const struct dev_dir_ops *real;
	struct dev_dir_ops ops;
	uint32_t open_max;
} shortage;

static int co_fn
open_if_room(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	     struct dev **ret_dev)
{
	uint32_t open_nr = 0;

	for (uint32_t t = 0; t < ENGINE_NR * TARGET_NR; t++)
		for (uint32_t i = 0; i < POOL_NR && shard_of(shortage.site, t, i)->tab->xs == xs;
		     i++)
			open_nr += shard_of(shortage.site, t, i)->vos != NULL;
	return open_nr < shortage.open_max ? shortage.real->open(dir, xs, name, read_only, ret_dev)
					   : -DER_NOMEM;
}

static void
shortage_set_ops(struct site *s, const struct dev_dir_ops *ops)
{
	for (uint32_t t = 0; t < ENGINE_NR * TARGET_NR; t++)
		shard_of(s, t, 0)->tab->dir->ops = ops;
}

static int co_fn
wake(void *shard)
{
	pool_shard_use(shard);
	return 0;
}

static void
few_descriptors(uint64_t seed)
{
	struct site *s = site_open(seed);

	shortage.site = s;
	shortage.real = shard_of(s, 0, 0)->tab->dir->ops;
	shortage.ops = *shortage.real;
	shortage.ops.open = open_if_room;
	shortage.open_max = 1;
	shortage_set_ops(s, &shortage.ops);
	for (uint32_t i = 0; i < 2 * POOL_NR; i++)
		change(&s->pools[i % POOL_NR]);
	shortage.open_max = 0;
	for (uint32_t i = 0; i < POOL_NR; i++)
		SC_RC(xs_call(shard_of(s, 0, i)->tab->xs, wake, shard_of(s, 0, i)));
	SC_CHECK(sc_wait_finding(&s->sc, "target_blocked", 0, true, MINUTE_NS));
	SC_CHECK(sc_finding_nr(&s->sc, "target_failed", SC_ANY_NODE) == 0);
	shortage_set_ops(s, shortage.real);
	SC_CHECK(sc_wait_finding(&s->sc, "target_blocked", SC_ANY_NODE, false, 2 * MINUTE_NS));
	site_close(s);
}

static void co_fn
keep_changing(void *place)
{
	for (int i = 0; i < 60; i++) {
		change(place);
		co_sleep_ns(100 * SC_MS);
	}
}

/* More pools are written at once than fit, and each write needs its pool open on three targets. */
static void
turns(uint64_t seed)
{
	uint32_t open_max = 1 + seed % 2, busy_nr = 3 * open_max + 1;
	struct site *s = site_open_with(seed, open_max);

	for (struct place *p = s->pools; p < s->pools + busy_nr; p++) {
		daos_obj_id_t oid = {.lo = seed + (p - s->pools)};

		SC_RC(daos_obj_close(p->oh, NULL));
		SC_RC(daos_obj_generate_oid(p->coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_3G1, 0, 0));
		SC_RC(daos_obj_open(p->coh, oid, DAOS_OO_RW, &p->oh, NULL));
	}
	for (struct place *p = s->pools; p < s->pools + busy_nr; p++)
		sc_spawn(&s->sc, 0, keep_changing, p);
	SC_CHECK(sc_join(&s->sc, (open_max == 1 ? 2 : 1) * MINUTE_NS));
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"faults", faults},
						 {"idle", idle},
						 {"containers", containers},
						 {"stamps", stamps},
						 {"few_descriptors", few_descriptors},
						 {"turns", turns},
						 {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
