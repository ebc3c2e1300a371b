/*
 * Servers boot late, stay off, flap or crawl, and no operator acts. Every read is checked against
 * the acknowledged writes.
 *
 *	test_sim_heal [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include "findings.h"
#include "drives.h"
#include "heal.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

static void
power_cut(struct site *s, uint32_t off_ms, uint32_t late_ms)
{
	site_stir_briefly(s);
	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++)
		sc_crash(&s->sc, n);
	site_pass_ms(s, off_ms);
	for (uint32_t i = 2; i < s->sc.conf.engine_nr; i++)
		sc_start(&s->sc, s->order[i]);
	site_pass_ms(s, late_ms);
	sc_start(&s->sc, s->order[1]);
	site_pass_ms(s, 10000);
	site_check(s, 0);
	site_finish(s);
}

/* One server may boot late, and another never does. The writers go on as soon as they can. */
static void
scene_power_cut(uint64_t seed)
{
	power_cut(site_create(seed, 5, 1, 0), seed % 2 == 0 ? 1000 : 45000,
		  seed % 4 == 3 ? 0 : 9000);
}

/* The power returns only for a moment, in which nobody decides the interrupted writes. One server
 * never boots again, or fails in that moment. */
static void
scene_two_cuts(uint64_t seed)
{
	bool stranded = seed % 16 >= 12;
	struct site *s = site_create(seed, 5 + stranded, 1, seed / 4 % 2 * 20);
	bool boots = seed % 2 == 1, again = seed % 4 != 3;

	if (stranded) { /* a sixth server has left with data without redundancy */
		SC_RC(daos_cont_create_with_label(s->sc.clients[0].poh, "plain", NULL, NULL, NULL));
		sc_crash(&s->sc, s->order[5]);
		site_pass_ms(s, 40000);
		site_check(s, 0);
	}
	sim_net_lose_if(s->sc.sn, site_is_decision, NULL);
	site_stir_briefly(s);
	for (uint32_t i = 0; i < 5; i++)
		sc_crash(&s->sc, s->order[i]);
	site_pass_ms(s, 35000 + roll(s, 2) * 100000);
	for (uint32_t i = !boots; i < 5; i++)
		sc_start(&s->sc, s->order[i]);
	site_pass_ms(s, 2000 + roll(s, 3000));
	for (uint32_t i = !boots; i < (again ? 5 : 1); i++)
		sc_crash(&s->sc, s->order[i]);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	site_pass_ms(s, 1000 + roll(s, 2) * 70000);
	for (uint32_t i = 1; again && i < 5; i++)
		sc_start(&s->sc, s->order[i]);
	site_pass_ms(s, 10000);
	site_check(s, 0);
	site_pass_ms(s, roll(s, 2) * 30000);
	site_finish(s);
}

/* The pool has rebuilt what it could before the late one boots. */
static void
scene_very_late(uint64_t seed)
{
	power_cut(site_create(seed, 7, 1, 5), 1000, 25000);
}

/* Two fail at once beside writers, and either one suffices. */
static void
scene_together(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1, 0);

	site_stir_briefly(s);
	sc_crash(&s->sc, s->order[0]);
	sc_crash(&s->sc, s->order[1]);
	site_check(s, 1u << s->order[0] | 1u << s->order[1]);
	sc_start(&s->sc, s->order[0]);
	site_check(s, 0);
	site_finish(s);
}

/* One server loses power for good. Before its lease has expired, another one restarts beside
 * writers, and is thus marked down first. It must not wait for the dead one. */
static void
scene_restart_beside_dead(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1, 0);

	sc_power_off(&s->sc, s->order[0], seed % 2 == 0);
	site_pass_ms(s, roll(s, 1500));
	engine_hand_over(s->sc.nodes[s->order[1]].engine);
	sc_stop(&s->sc, s->order[1]);
	site_pass_ms(s, 100);
	site_stir(s);
	site_pass_ms(s, roll(s, 1000));
	sc_start(&s->sc, s->order[1]);
	site_pass_ms(s, 15000);
	site_check(s, 0);
	site_finish(s);
}

/* Two servers fail together, and the rest is rebuilt. One returns without its data file, or with a
 * dead drive. The other one then has the only copies, and serves them. */
static void
scene_returns_unopened(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 1);
	const struct drive drive = {s->order[0]};

	site_pass_ms(s, 2000);
	sc_crash(&s->sc, s->order[0]);
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 30000);
	site_rest(s);
	SC_CHECK(pool_map_target(site_map(s), s->sc.nodes[s->order[0]].rank).role ==
		 TGT_ROLE_PARTIAL);
	if (seed % 2 == 0)
		SC_RC(mem_disk_replace(s->sc.nodes[s->order[0]].disk, ".0.data"));
	else
		drive_set(&s->sc, drive, DRIVE_DEAD);
	sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, 8000);
	sc_start(&s->sc, s->order[1]);
	site_pass_ms(s, 8000);
	site_check(s, 1u << s->order[0]);
	drive_set(&s->sc, drive, DRIVE_WORKS);
	(seed % 2 == 0 ? site_destroy : site_finish)(s);
}

/* The first of two failures returns. It serves alone if it has missed nothing, and only then. */
static void
scene_first_returns(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, seed % 4 < 2 ? 0 : 1);
	bool written = seed % 2 == 0;

	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_STOP, 0, false, 10 * SC_SEC));
	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, 8000);
	if (written) { /* only by transactions, or only by updates */
		for (uint32_t i = 0; i < FILE_NR; i++)
			s->files[i].busy = (i % 3 == 0) == (seed % 8 < 4);
		site_stir(s);
		SC_CHECK(sc_join(&s->sc, 30 * SC_SEC));
		for (uint32_t i = 0; i < FILE_NR; i++)
			s->files[i].busy = false;
		site_pass_ms(s, 2000);
	}
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 8000);
	if (s->sc.conf.rebuild_delay_s != 0)
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC));
	site_pass_ms(s, 5000);
	sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, 5000);
	site_stir(s);
	site_check(s, written ? 1u << s->order[0] | 1u << s->order[1] : 0);
	if (s->sc.conf.rebuild_delay_s == 0) {
		sc_start(&s->sc, s->order[1]);
		site_pass_ms(s, 5000);
		(void)sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC);
	}
	site_finish(s);
}

/* Two servers are always off under rd_fac 2, and the one that went first returns first. */
static void
scene_two_at_a_time(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 2, 0);

	sc_crash(&s->sc, s->order[0]);
	for (uint32_t i = 1; i < 5; i++) {
		site_check(s, 0);
		site_stir_briefly(s);
		sc_crash(&s->sc, s->order[i]);
		site_check(s, 0);
		sc_start(&s->sc, s->order[i - 1]);
		site_stir(s);
		SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 30 * SC_SEC));
	}
	site_finish(s);
}

/* The groups that have lost one member are rebuilt, and then survive another failure. */
static void
scene_one_too_many(uint64_t seed)
{
	struct site *s = site_create(seed, 8, 1, 5);
	uint32_t off = 1u << s->order[0] | 1u << s->order[1];

	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, roll(s, 5000));
	site_stir_briefly(s);
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 40000);

	site_check(s, off);
	sc_crash(&s->sc, s->order[2]);
	site_check(s, off);
	site_finish(s);
}

/* Up to four of seven are off, in any order, with writes between some of the steps. */
static void
scene_random(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 7,
			       .target_nr = 1 + seed / 8 % 2,
			       .rebuild_delay_s = seed / 2 % 2 * 6};
	struct site *s = site_create_with(conf, 1 + seed % 2);

	site_delay_maps(s);
	s->pairs = seed / 16 % 2 == 1;
	for (uint32_t step = 0; step < 14; step++) {
		uint32_t node = s->order[roll(s, 3 + seed / 4 % 2)];

		if (roll(s, 2) == 0)
			site_stir_briefly(s);
		(s->sc.nodes[node].engine != NULL ? sc_crash : sc_start)(&s->sc, node);
		site_pass_ms(s, roll(s, 3) * roll(s, 6000));
	}
	site_finish(s);
}

static void
stall(struct site *s, uint32_t node, uint32_t still_ms, uint32_t run_ms)
{
	struct engine *e = s->sc.nodes[node].engine;

	sim_freeze(e->sys, true);
	sim_freeze(e->targets[0].xs, true);
	site_pass_ms(s, still_ms);
	sim_freeze(e->sys, false);
	sim_freeze(e->targets[0].xs, false);
	site_pass_ms(s, run_ms);
}

static uint32_t
follower(const struct site *s, uint32_t from)
{
	return s->order[from + site_leads(s, s->order[from])];
}

/* It stays out until it runs steadily, or until another failure makes it necessary. */
static void
scene_flapping(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 0);
	uint32_t node = follower(s, 0);

	for (uint32_t round = 0; round < 6; round++) {
		if (seed % 2 == 0) {
			stall(s, node, 5000, 6000);
		} else {
			sc_crash(&s->sc, node);
			sc_start(&s->sc, node);
			site_pass_ms(s, 6000);
		}
		SC_CHECK(site_lacking_nr(s) == (round >= 4));
	}
	SC_CHECK(sc_finding_nr(&s->sc, "rank_flapping", node) == 1);
	if (seed % 4 < 2) {
		sc_crash(&s->sc, follower(s, 2));
		site_pass_ms(s, 6000);
		SC_CHECK(site_lacking_nr(s) == 1);
	}
	site_check(s, 0);
	site_finish(s);
}

static void
scene_crawling(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 0);
	uint32_t node = follower(s, 0), still_ms = 400 + roll(s, 500);

	for (uint32_t ms = 0; ms < 60000; ms += still_ms + 20)
		stall(s, node, still_ms, 20);
	SC_CHECK(sc_finding_nr(&s->sc, "rank_slow", node) == 1);
	SC_CHECK(site_lacking_nr(s) == 1);
	site_finish(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"power-cut", scene_power_cut},
	    {"two-cuts", scene_two_cuts},
	    {"very-late", scene_very_late},
	    {"together", scene_together},
	    {"restart-beside-dead", scene_restart_beside_dead},
	    {"first-returns", scene_first_returns},
	    {"returns-unopened", scene_returns_unopened},
	    {"two-at-a-time", scene_two_at_a_time},
	    {"one-too-many", scene_one_too_many},
	    {"random", scene_random},
	    {"each-group", scene_each_group},
	    {"empty-beside-dead", scene_empty_beside_dead},
	    {"one-stays-off", scene_one_stays_off},
	    {"gap-wiped", scene_gap_wiped},
	    {"undecided", scene_undecided},
	    {"undecided-missed", scene_undecided_missed},
	    {"bypass", scene_bypass},
	    {"older-copy-off", scene_older_copy_off},
	    {"overlapping", scene_overlapping},
	    {"corrupt-source", scene_corrupt_source},
	    {"reboot-beside-gone", scene_reboot_beside_gone},
	    {"corrupt-cell", scene_corrupt_cell},
	    {"none-kept", scene_none_kept},
	    {"missed-nothing", scene_missed_nothing},
	    {"unrecorded", scene_unrecorded},
	    {"many-away", scene_many_away},
	    {"current-serves", scene_current_serves},
	    {"slow-resyncs", scene_slow_resyncs},
	    {"old-attempt", scene_old_attempt},
	    {"corrupt-groups", scene_corrupt_groups},
	    {"parts", scene_parts},
	    {"flapping", scene_flapping},
	    {"crawling", scene_crawling},
	    {"second-failure", scene_second_failure},
	    {"batches-after-restart", scene_batches_after_restart},
	    {"no-room", scene_no_room},
	    {"even-limit", scene_even_limit},
	    {"rack-off", scene_rack_off},
	    {"drain-warns", scene_drain_warns},
	    {"drain-overflows", scene_drain_overflows},
	    {"drain-fits", scene_drain_fits},
	    {"extension-lacks", scene_extension_lacks},
	    {"extension-surprises", scene_extension_surprises},
	    {"extension-helps", scene_extension_helps},
	    {"removal-renews", scene_removal_renews},
	    {"renewal-too-narrow", scene_renewal_too_narrow},
	    {"removed-ranks", scene_removed_ranks},
	    {"left-empty", scene_left_empty},
	    {"resync-overflows", scene_resync_overflows},
	    {"resync-full", scene_resync_full},
	    {"refill", scene_refill},
	    {"refill-missed", scene_refill_missed},
	    {"refill-interrupted", scene_refill_interrupted},
	    {"refill-elsewhere", scene_refill_elsewhere},
	    {"refill-all-parity", scene_refill_all_parity},
	    {"refill-index", scene_refill_index},
	    {"refill-overtaken", scene_refill_overtaken},
	    {"refill-unpins", scene_refill_unpins},
	    {"taken-back", scene_taken_back},
	    {"taken-back-unmarked", scene_taken_back_unmarked},
	    {"not-taken-back", scene_not_taken_back},
	    {"held-by-bypass", scene_held_by_bypass},
	    {"roomless", scene_roomless},
	    {"space-rb", scene_space_rb},
	    {"full-extended", scene_full_extended},
	    {"full-replaced", scene_full_replaced},
	    {"fullest-replaced", scene_fullest_replaced},
	    {"other-pool", scene_other_pool},
	    {"scrub", scene_scrub},
	    {0},
	};

	sc_run_scenes(argc, argv, 8, scenes);
	return 0;
}
