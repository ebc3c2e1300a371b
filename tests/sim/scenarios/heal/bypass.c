/* Scenes in which a rebuild has to go on while the pool waits for another server. */
#include "findings.h"
#include "heal.h"

enum { NODE_NR = 9, DELAY_S = 25 };

static uint32_t
count(uint32_t mask)
{
	return (uint32_t)__builtin_popcount(mask);
}

static uint32_t
parity_nodes(struct file *f)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	return sc_members(&f->site->sc, f->oid, &v.dkey, nodes) == 4
		   ? 1u << nodes[0] | 1u << nodes[1]
		   : 0;
}

/* The first server is replaced while the second is within its delay, or in a long resync. */
void
scene_bypass(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR, 1 + seed % 2, DELAY_S);
	uint32_t wanted[FILE_NR], second, both;
	bool in_parts = seed / 4 % 4 == 1;

	site_spare_service(s);
	second = 1u << s->order[1];
	both = second | 1u << s->order[0];
	for (uint32_t i = 0; i < FILE_NR; i++) {
		uint32_t nodes = file_nodes(&s->files[i]);
		bool stays = count(nodes & both) > s->rd_fac || parity_nodes(&s->files[i]) == both;

		wanted[i] = count(nodes & ~(stays ? both : second));
		wanted[i] +=
		    seed / 2 % 2 == 1 && count(nodes & both) > s->rd_fac; /* it is current */
	}
	if (in_parts)
		site_blobs(s, true);
	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, (DELAY_S - 3) * 1000);
	site_stir_briefly(s);
	sc_crash(&s->sc, s->order[1]);
	sim_net_lose_if(s->sc.sn, site_is_resync, NULL);
	for (uint32_t step = 0; step < 20; step++) {
		if (step == 5 && seed / 2 % 2 == 1)
			sc_start(&s->sc, s->order[1]);
		site_stir(s);
		site_pass_ms(s, 1000);
	}
	for (uint32_t i = 0; i < FILE_NR; i++)
		SC_CHECK(file_member_nr(&s->files[i]) == wanted[i]);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_crash(&s->sc, s->order[2]);
	site_check(s, both | 1u << s->order[2]);
	for (uint32_t i = 0, first = roll(s, 3); i < 3; i++) {
		if (s->sc.nodes[s->order[(first + i) % 3]].engine == NULL)
			sc_start(&s->sc, s->order[(first + i) % 3]);
		site_stir(s);
		site_pass_ms(s, roll(s, 9000));
	}
	if (in_parts)
		site_blobs(s, false);
	site_finish(s);
}

/* The last copy of some files is on a server that stays off. All other files heal, also after a
 * further failure. */
void
scene_older_copy_off(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR + 1, 1, DELAY_S);
	uint32_t nodes[FILE_NR], both;

	site_spare_service(s);
	if (seed % 2 == 0) { /* that server is one that was rebuilt before */
		sc_crash(&s->sc, s->order[4]);
		site_pass_ms(s, (DELAY_S + 6) * 1000);
		site_check(s, 0);
	}
	both = 1u << s->order[0] | 1u << s->order[1];
	for (uint32_t i = 0; i < FILE_NR; i++)
		nodes[i] = file_nodes(&s->files[i]);
	sc_crash(&s->sc, s->order[0]);
	site_check(s, 0);
	sc_crash(&s->sc, s->order[1]);
	sc_wipe(&s->sc, s->order[1]);
	sc_start(&s->sc, s->order[1]);
	if (seed % 2 == 0) {
		sc_wipe(&s->sc, s->order[0]);
		sc_start(&s->sc, s->order[0]);
	}
	for (uint32_t round = 0; round < 2; round++) {
		site_pass_ms(s, (DELAY_S + 12) * 1000);
		SC_CHECK(pool_map_move(site_map(s))->loss_ver != 0);
		for (uint32_t i = 0; i < FILE_NR; i++) {
			if ((nodes[i] & both) == both)
				continue;
			SC_CHECK(file_member_nr(&s->files[i]) == count(nodes[i]));
			file_check(&s->files[i]);
		}
		if (round == 0)
			sc_crash(&s->sc, s->order[2]);
	}
	sc_start(&s->sc, s->order[seed % 2 == 0 ? 4 : 0]);
	site_pass_ms(s, 9000);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_waits", s->order[2]) == 1);
	sc_start(&s->sc, s->order[2]);
	site_pass_ms(s, 9000);
	site_rest(s);
	for (uint32_t i = 0; i < FILE_NR; i++)
		if ((nodes[i] & both) != both)
			file_check(&s->files[i]);
	site_destroy(s);
}

/* Absences of any length overlap with each other's delays and rebuilds. */
void
scene_overlapping(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = NODE_NR,
			       .target_nr = 1 + seed / 4 % 2,
			       .rebuild_delay_s = 14};
	struct site *s = site_create_with(conf, 1 + seed % 2);

	site_spare_service(s);
	s->pairs = seed / 2 % 2 == 1;
	for (uint32_t step = 0; step < 10; step++) {
		uint32_t node = s->order[step < 2 ? step : roll(s, 4)];

		site_stir_briefly(s);
		(s->sc.nodes[node].engine != NULL ? sc_crash : sc_start)(&s->sc, node);
		site_pass_ms(s, 4000);
		site_stir(s);
		site_pass_ms(s, roll(s, 8000));
		site_check_named(s, false);
	}
	site_finish(s);
}

/* A returned server cannot compute a cell, because one member is off and another is corrupt. All
 * other files get their members back. */
void
scene_corrupt_cell(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR, 2, 50);
	uint32_t members[SC_ENGINES_MAX], nodes[FILE_NR];
	struct sc_value v;

	for (uint32_t i = 0; i < FILE_NR; i++)
		nodes[i] = file_nodes(&s->files[i]);
	sc_value_init(&v, NULL, 0);
	sc_members(&s->sc, s->files[1].oid, &v.dkey, members);
	sc_crash(&s->sc, members[2]);
	for (uint32_t i = 0; i < 8; i++)
		file_check(&s->files[1]);
	site_pass_ms(s, 30000);
	sc_crash(&s->sc, members[0]);
	site_pass_ms(s, 6000);
	site_corrupt(s, members[3]);
	sc_start(&s->sc, members[2]);
	site_pass_ms(s, 90000);
	for (uint32_t i = 0; i < FILE_NR; i++)
		if ((nodes[i] >> members[3] & 1) == 0)
			SC_CHECK(file_member_nr(&s->files[i]) == count(nodes[i]));
	sc_start(&s->sc, members[0]);
	site_pass_ms(s, 60000);
	site_finish(s);
}

/* One server's data is corrupt, and another one fails. The files that they share wait for the good
 * copy, and all others heal, also after a further failure. */
void
scene_corrupt_source(uint64_t seed)
{
	struct site *s = site_create(seed, seed % 8 == 2 ? 5 : NODE_NR, 1, 6);
	uint32_t nodes[FILE_NR], both = file_nodes(&s->files[0]), third = 0;
	uint32_t corrupt = __builtin_ctz(both), good = 31 - __builtin_clz(both);
	struct sc_whole whole;

	for (uint32_t i = 0; i < FILE_NR; i++)
		nodes[i] = file_nodes(&s->files[i]);
	if (seed % 2 == 1)
		site_blobs(s, true);
	site_pass_ms(s, 30000);
	sc_crash(&s->sc, good);
	site_corrupt(s, corrupt);
	while ((both >> third & 1) != 0)
		third++;
	for (uint32_t round = 0; round <= seed / 2 % 2; round++) {
		if (round > 0)
			sc_crash(&s->sc, third);
		site_pass_ms(s, 20000);
		site_rest(s);
		SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
		SC_CHECK(whole.rebuild_rc == -DER_RF);
		for (uint32_t i = 0; i < FILE_NR; i++) {
			if ((nodes[i] >> corrupt & 1) != 0)
				continue;
			SC_CHECK(file_member_nr(&s->files[i]) == count(nodes[i]));
			file_check(&s->files[i]);
		}
	}
	if (seed % 8 == 4) {
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << good, true, 10 * SC_SEC));
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
		SC_CHECK(pool_map_move(site_map(s))->loss_ver == 0);
		site_destroy(s);
		return;
	}
	sc_start(&s->sc, good);
	site_pass_ms(s, roll(s, 9000));
	if (s->sc.nodes[third].engine == NULL)
		sc_start(&s->sc, third);
	site_pass_ms(s, 60000);
	if (seed % 2 == 1)
		site_blobs(s, false);
	site_finish(s);
}

/* One server has long been off, and another reboots. Calls on their files wait for its resync. */
void
scene_reboot_beside_gone(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 0);

	sc_crash(&s->sc, s->order[0]);
	site_check(s, 0);
	site_pass_ms(s, 65000);
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 6000);
	site_stir(s);
	sim_net_lose_if(s->sc.sn, site_is_resync, NULL);
	sc_start(&s->sc, s->order[1]);
	site_pass_ms(s, 8000);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&s->sc, 45 * SC_SEC));
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		SC_CHECK(!f->failed);
	site_finish(s);
}
