/* Scenes in which some groups have to wait, and all others must serve and heal meanwhile. */
#include <string.h>

#include "heal.h"
#include "cluster/map/interim.h"
#include "server/engine/engine_internal.h"

enum { SETTLE_MS = 9000, NODE_NR = 8, VICTIM_NR = 4 };

/* What the test knows of one file: the members that may lack a write, in the order in which they
 * went. It assumes a write between any two faults. */
struct lag {
	uint32_t members;
	uint32_t nodes[NODE_NR], nr;
};

static void
lag_add(struct lag *lag, uint32_t node)
{
	for (uint32_t i = 0; i < lag->nr; i++)
		if (lag->nodes[i] == node)
			return;
	if ((lag->members >> node & 1) != 0)
		lag->nodes[lag->nr++] = node;
}

/* A running member is current again if the group has sources, or had stopped when it went. */
static void
lag_heal(const struct site *s, struct lag *lag)
{
	for (uint32_t i = lag->nr; i-- > 0;) {
		if (s->sc.nodes[lag->nodes[i]].engine == NULL ||
		    (lag->nr > s->rd_fac && i < s->rd_fac))
			continue;
		lag->nr--;
		memmove(&lag->nodes[i], &lag->nodes[i + 1], (lag->nr - i) * sizeof(*lag->nodes));
	}
}

static void
lags_check(struct site *s, struct lag *lags)
{
	for (uint32_t i = 0; i < FILE_NR; i++) {
		lag_heal(s, &lags[i]);
		if (lags[i].nr <= s->rd_fac)
			file_check(&s->files[i]);
	}
}

/* The first steps open a gap. In some runs, one of two gaps then closes, and opens again. */
static uint32_t
victim_of(struct site *s, uint32_t step)
{
	static const uint32_t reopening[] = {0, 1, 2, 0, 1, 0, 1, 0};

	if (s->sc.conf.seed % 16 == 2 && step < sizeof(reopening) / sizeof(*reopening))
		return reopening[step];
	return step < s->rd_fac + 2 ? step % (s->rd_fac + 1) : roll(s, VICTIM_NR);
}

/* Servers go and return beyond the redundancy. After each step, every file with enough current
 * members is read and written. In the end those files are rebuilt, and survive a further failure.
 */
void
scene_each_group(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = NODE_NR, .target_nr = 1 + seed / 4 % 2};
	struct site *s = site_create_with(conf, 1 + seed % 2);
	struct lag lags[FILE_NR];

	site_spare_service(s);
	for (uint32_t i = 0; i < FILE_NR; i++)
		lags[i] = (struct lag){.members = file_nodes(&s->files[i])};
	for (uint32_t step = 0; step < 10; step++) {
		uint32_t node = s->order[victim_of(s, step)];
		bool runs = s->sc.nodes[node].engine != NULL;

		site_stir_briefly(s);
		(runs ? sc_crash : sc_start)(&s->sc, node);
		for (uint32_t i = 0; runs && i < FILE_NR; i++)
			lag_add(&lags[i], node);
		site_pass_ms(s, SETTLE_MS);
		site_check_named(s, false);
		lags_check(s, lags);
		for (uint32_t i = 0; i < FILE_NR; i++) /* and the others do not serve */
			SC_CHECK(lags[i].nr <= s->rd_fac ||
				 file_member_nr(&s->files[i]) + s->rd_fac <
				     (uint32_t)__builtin_popcount(lags[i].members));
	}
	if (seed / 2 % 2 == 0) {
		(void)sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC);
		site_rest(s);
		sc_crash(&s->sc, s->order[VICTIM_NR]);
		lags_check(s, lags);
	}
	site_finish(s);
}

/* A new disk is filled although another server stays off. Its copies then serve. */
void
scene_empty_beside_dead(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR, 2, 0);
	uint32_t both;

	site_spare_service(s);
	both = 1u << s->order[0] | 1u << s->order[1];
	for (uint32_t i = 0; i < 2; i++) {
		site_stir_briefly(s);
		sc_crash(&s->sc, s->order[(i + seed) % 2]);
		site_check(s, 0);
	}
	sc_wipe(&s->sc, s->order[0]);
	sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, SETTLE_MS);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		SC_CHECK(file_member_nr(f) ==
			 (uint32_t)__builtin_popcount(file_nodes(f) & ~(1u << s->order[1])));
	sc_crash(&s->sc, s->order[2]);
	sc_crash(&s->sc, s->order[3]);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		if ((file_nodes(f) & both) == 1u << s->order[0])
			file_check(f);
	site_finish(s);
}

/* A replicated file that is written in transactions. If possible, the next has one of its nodes. */
static struct file *
pair_choose(struct site *s)
{
	struct file *f = s->files;

	while (f + 6 < s->files + FILE_NR &&
	       __builtin_popcount(file_nodes(f) & file_nodes(f + 1)) != 1)
		f += 6;
	return f;
}

static void
leave_and_enter(struct site *s, uint32_t node)
{
	sc_crash(&s->sc, node);
	site_pass_ms(s, 4000 + SETTLE_MS);
	site_rest(s);
	sc_start(&s->sc, node);
	site_pass_ms(s, SETTLE_MS);
	site_rest(s);
}

/* Both replicas of a file die with the outcome of a transaction that also wrote another file. The
 * rebuild ends nevertheless, and that file is whole once they return or are given up. */
void
scene_undecided(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR, 1, 8);
	struct file *f = pair_choose(s);
	uint32_t both = file_nodes(f), first = __builtin_ctz(both),
		 second = 31 - __builtin_clz(both);
	uint32_t shared_nr = __builtin_popcount(both & file_nodes(f + 1));

	if (seed % 2 == 0)
		sc_crash(&s->sc, first);
	file_check(f + 1);
	file_check(f);
	site_pass_ms(s, 600);
	sim_net_lose_if(s->sc.sn, site_is_decision, NULL);
	s->pairs = true;
	file_check(f);
	s->pairs = false;
	if (seed % 2 != 0)
		sc_crash(&s->sc, first);
	sc_crash(&s->sc, second);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	site_pass_ms(s, 4000);
	if (seed / 2 % 3 == 1)
		sc_start(&s->sc, first);
	site_pass_ms(s, SETTLE_MS);
	site_rest(s);
	if (seed / 6 % 2 == 1 && seed / 2 % 3 == 0)
		leave_and_enter(s, __builtin_ctz(~(both | file_nodes(f + 1))));
	/* A new member would not know of the transaction. */
	if (seed / 2 % 3 == 0)
		SC_CHECK(file_member_nr(f + 1) == 3 - shared_nr);
	if (seed / 2 % 3 != 2) {
		site_finish(s);
		return;
	}
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, both, true, 10 * SC_SEC));
	site_rest(s);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 10 * SC_SEC));
	site_destroy(s);
}

/* A member of that other file lacks the transaction, because it was off or has a new disk. It
 * cannot resync that file, but all others get their members back. */
void
scene_undecided_missed(uint64_t seed)
{
	struct site *s = site_create(seed, 10, 1, 30);
	uint32_t nodes[FILE_NR], both, third;
	struct file *f = s->files;

	for (uint32_t i = 0; i < FILE_NR; i++)
		nodes[i] = file_nodes(&s->files[i]);
	while (f + 6 < s->files + FILE_NR && (file_nodes(f) & file_nodes(f + 1)) != 0)
		f += 6;
	both = file_nodes(f);
	third = __builtin_ctz(file_nodes(f + 1) & ~both);
	if (seed % 2 == 0)
		sc_crash(&s->sc, third);
	file_check(f + 1);
	site_pass_ms(s, 4000);
	sim_net_lose_if(s->sc.sn, site_is_decision, NULL);
	s->pairs = true;
	file_check(f);
	s->pairs = false;
	sc_crash(&s->sc, __builtin_ctz(both));
	sc_crash(&s->sc, 31 - __builtin_clz(both));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	site_pass_ms(s, seed % 2 == 0 ? 5000 : 45000);
	if (seed % 2 != 0) {
		sc_crash(&s->sc, third);
		sc_wipe(&s->sc, third);
	}
	sc_start(&s->sc, third);
	site_pass_ms(s, 18000);
	for (uint32_t i = 0; i < FILE_NR; i++)
		if ((nodes[i] & both) == 0 && &s->files[i] != f + 1)
			SC_CHECK(file_member_nr(&s->files[i]) ==
				 (uint32_t)__builtin_popcount(nodes[i]));
	(seed % 2 == 0 ? site_finish : site_destroy)(s);
}

/* Three servers are replaced as far as possible, and two of them return. Every file that can be
 * read then gets all its members, also if one of the two goes and returns once more. */
void
scene_one_stays_off(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = NODE_NR, .target_nr = 1 + seed / 4 % 2};
	struct site *s = site_create_with(conf, 1);
	uint32_t dead = seed % 3, nodes[FILE_NR];

	site_spare_service(s);
	for (uint32_t i = 0; i < FILE_NR; i++)
		nodes[i] = file_nodes(&s->files[i]);
	for (uint32_t i = 0; i < 3; i++) {
		if (roll(s, 2) == 0)
			site_stir_briefly(s);
		sc_crash(&s->sc, s->order[i]);
		site_pass_ms(s, 5000);
	}
	for (uint32_t step = 0; step < 2 + seed % 2 * 2; step++) {
		uint32_t node = s->order[(dead + (step == 1 + seed % 2 ? 2 : 1)) % 3];

		(void)sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC);
		site_rest(s);
		site_stir_briefly(s);
		(s->sc.nodes[node].engine != NULL ? sc_crash : sc_start)(&s->sc, node);
		site_pass_ms(s, 6000);
	}
	site_rest(s);
	site_check_named(s, false);
	for (uint32_t i = 0; i < FILE_NR; i++) {
		if (dead != 0 && (nodes[i] >> s->order[dead] & 1) != 0)
			continue;
		file_check(&s->files[i]);
		SC_CHECK(file_member_nr(&s->files[i]) == (uint32_t)__builtin_popcount(nodes[i]));
	}
	site_finish(s);
}

/* A server loses its disk while it waits for another one, which has every write. Nothing is lost.
 */
void
scene_gap_wiped(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1, 0);
	uint32_t both = 1u << s->order[0] | 1u << s->order[1];

	sc_crash(&s->sc, s->order[0]);
	site_check(s, 0);
	sc_crash(&s->sc, s->order[1]);
	site_check(s, both);
	sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, SETTLE_MS);
	site_check(s, both);
	if (seed % 2 == 0) {
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC));
		site_rest(s);
	}
	site_check_named(s, true);
	sc_crash(&s->sc, s->order[0]);
	sc_wipe(&s->sc, s->order[0]);
	sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, SETTLE_MS);
	SC_CHECK(pool_map_move(site_map(s))->loss_ver == 0);
	site_finish(s);
}

/* A bypass holds a group for an undecided transaction. The servers that can decide it return, and
 * the group gets its members although two others stay off. */
void
scene_held_by_bypass(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR + 4, 1, 25);
	struct file *f = pair_choose(s);
	uint32_t both = file_nodes(f), all = both | file_nodes(f + 1), off_nr = 0;
	bool shares_one = __builtin_popcount(both & file_nodes(f + 1)) == 1;

	file_check(f + 1);
	file_check(f);
	site_pass_ms(s, 600);
	sim_net_lose_if(s->sc.sn, site_is_decision, NULL);
	s->pairs = true;
	file_check(f);
	s->pairs = false;
	sc_crash(&s->sc, __builtin_ctz(both));
	sc_crash(&s->sc, 31 - __builtin_clz(both));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	site_pass_ms(s, 20000);
	for (uint32_t i = 0; off_nr < 2; i++) {
		if ((all >> s->order[i] & 1) == 0 &&
		    s->sc.nodes[s->order[i]].engine->mgmt == NULL) {
			sc_crash(&s->sc, s->order[i]);
			off_nr++;
		}
	}
	site_pass_ms(s, 15000);
	SC_CHECK(!shares_one || pool_map_has_skipped(site_map(s)));
	site_pass_ms(s, 45000);
	sc_start(&s->sc, __builtin_ctz(both));
	sc_start(&s->sc, 31 - __builtin_clz(both));
	site_pass_ms(s, SETTLE_MS);
	site_rest(s);
	SC_CHECK(file_member_nr(f + 1) == 3);
	site_finish(s);
}
