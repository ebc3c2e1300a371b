/* Scenes in which a slow resync, an old attempt or a corrupt value must hold up no other group. */
#include "findings.h"
#include "heal.h"

/* As many servers as rd_fac allows are off, and another one reboots. Its resync does not end, but
 * it has missed nothing of the files that it shares with them. */
void
scene_current_serves(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 7, .target_nr = 1 + seed / 8 % 2};
	struct site *s = site_create_with(conf, 1 + seed % 2);
	uint32_t away = 0, node;

	site_spare_service(s);
	node = s->order[s->rd_fac];
	for (uint32_t i = 0; i <= s->rd_fac; i++) {
		site_stir_briefly(s);
		sc_crash(&s->sc, s->order[i]);
		away |= 1u << s->order[i];
		site_check(s, away);
	}
	sim_net_lose_if(s->sc.sn, site_is_resync, NULL);
	sc_start(&s->sc, node);
	site_check(s, 0);
	site_pass_ms(s, 8000);
	site_check_named(s, true);
	if (seed / 2 % 2 == 1) { /* the first one must not serve without those writes */
		sc_crash(&s->sc, node);
		sc_start(&s->sc, s->order[0]);
		site_pass_ms(s, 9000);
		site_stir(s);
		site_pass_ms(s, 2000);
	}
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	site_finish(s);
}

/* Servers go and return at random while resyncs seldom end, and then one may lose its disk. */
void
scene_slow_resyncs(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 7,
			       .target_nr = 1 + seed / 8 % 2,
			       .rebuild_delay_s = seed / 2 % 2 * 20};
	struct site *s = site_create_with(conf, 1 + seed % 2);
	uint32_t node = 0;

	site_spare_service(s);
	s->pairs = seed / 4 % 2 == 1;
	for (uint32_t step = 0; step < 10; step++) {
		node = s->order[step <= s->rd_fac ? step : roll(s, 2 + s->rd_fac)];
		sim_net_lose_if(s->sc.sn, roll(s, 4) != 0 ? site_is_resync : NULL, NULL);
		if (roll(s, 3) != 0)
			site_stir_briefly(s);
		(s->sc.nodes[node].engine != NULL ? sc_crash : sc_start)(&s->sc, node);
		site_pass_ms(s, 4000 + roll(s, 6000));
		site_check_named(s, false);
	}
	if (seed % 3 == 0) {
		if (s->sc.nodes[node].engine != NULL)
			sc_crash(&s->sc, node);
		sc_wipe(&s->sc, node);
		sc_start(&s->sc, node);
		site_pass_ms(s, 9000);
	}
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	(pool_map_move(site_map(s))->loss_ver == 0 ? site_finish : site_destroy)(s);
}

/* The members of a file do not learn the outcome of a write until the pool has dropped the history
 * of that time. Then their leader fails: with another server, or in a power cut. */
void
scene_old_attempt(uint64_t seed)
{
	enum { SITE_NODES = 7 };
	enum { STAY_OFF, REBUILT, REBOOT, POWER_CUT } how = seed % 4;
	struct site *s = site_create(seed, SITE_NODES, 2, how == REBUILT ? 5 : 0);
	struct file *f = &s->files[seed / 4 % 4];
	uint32_t members[SC_ENGINES_MAX], other;
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	sc_members(&s->sc, f->oid, &v.dkey, members);
	other = s->order[s->order[0] == members[0]];
	sim_net_lose_if(s->sc.sn, site_is_decision, NULL);
	file_check(f);
	site_pass_ms(s, 130000);
	for (uint32_t n = 0; n < SITE_NODES; n++)
		if (how == POWER_CUT || n == members[0] || n == other)
			sc_crash(&s->sc, n);
	site_pass_ms(s, 5000);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	for (uint32_t n = 0; how >= REBOOT && n < SITE_NODES; n++)
		if (s->sc.nodes[n].engine == NULL && n != members[0])
			sc_start(&s->sc, n);
	site_pass_ms(s, 10000);
	site_rest(s);
	site_check(s, 0);
	if (how == STAY_OFF) {
		sc_start(&s->sc, roll(s, 2) == 0 ? other : members[0]);
		site_pass_ms(s, 10000);
	}
	for (f = s->files; f < s->files + FILE_NR; f++)
		SC_CHECK(file_member_nr(f) + (how != REBUILT) >=
			 (uint32_t)__builtin_popcount(file_nodes(f)));
	site_finish(s);
}

/* Write or punch so many objects that have their two replicas on the first nodes of the order. */
static void
shared_change(struct site *s, uint32_t nr, bool write)
{
	static uint8_t data[2 * CELL_BYTES];
	uint64_t serial = 1000;
	struct sc_value v;

	sc_use(&s->sc, 0);
	sc_value_init(&v, data, sizeof(data));
	for (uint32_t i = 0; i < nr; i++) {
		daos_obj_id_t oid = sc_place(&s->sc, DAOS_OT_MULTI_HASHED, OC_RP_2G1, &v.dkey,
					     s->order, 2, &serial);
		daos_handle_t oh;

		SC_RC(daos_obj_open(s->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
		SC_RC(write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
			    : daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(daos_obj_close(oh, NULL));
	}
}

static void
wide_write(struct site *s)
{
	daos_obj_id_t oid = {.lo = 999};
	struct sc_value v;
	daos_handle_t oh;

	sc_use(&s->sc, 0);
	sc_value_init(&v, &oid, sizeof(oid));
	SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, OC_EC_8P1G1,
				    0, 0));
	SC_RC(daos_obj_open(s->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	SC_RC(daos_obj_close(oh, NULL));
}

/* One object or hundreds are corrupt, and their good copies are on a server that has failed. A
 * further failure is an alarm only if it may hit those, or an object that is too wide to be
 * rebuilt.
 */
void
scene_corrupt_groups(uint64_t seed)
{
	enum { FEW, SAME_GROUP, MANY, WIDE } how = seed % 4;
	uint32_t nr = (how == MANY ? 50 : 1) * (seed % 8 < 4 ? 1 : 14), both, third, nodes[FILE_NR];
	struct site *s = site_create(seed, 9, 1, 10);
	int alarm_nr = how != FEW;

	both = 1u << s->order[0] | 1u << s->order[1];
	third = s->order[how == SAME_GROUP ? 0 : 2];
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < FILE_NR; i++) {
		nodes[i] = file_nodes(&s->files[i]);
		if ((nodes[i] >> s->order[0] & 1) != 0)
			SC_RC(daos_obj_punch(s->files[i].oh, DAOS_TX_NONE, 0, NULL));
	}
	shared_change(s, nr, true);
	if (how == WIDE)
		wide_write(s);
	site_pass_ms(s, 150000); /* until aggregation has removed those files */
	sc_crash(&s->sc, s->order[1]);
	site_corrupt(s, s->order[0]);
	site_pass_ms(s, 15000);
	site_rest(s);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_failed", s->order[1]) == 1);
	sc_crash(&s->sc, third);
	for (uint32_t round = 0; round < 3; round++) {
		if (round == 2 && how != SAME_GROUP) {
			shared_change(s, nr, false);
			site_pass_ms(s, 120000); /* transactions keep old versions */
			SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false,
					 10 * SC_SEC));
		}
		site_pass_ms(s, 7000);
		site_rest(s);
		SC_CHECK(sc_finding_nr(&s->sc, "container_unreadable", third) == alarm_nr);
		for (uint32_t i = 0; round > 0 && i < FILE_NR; i++) {
			if ((nodes[i] & both) != 1u << s->order[1])
				continue;
			SC_CHECK(file_member_nr(&s->files[i]) ==
				 (uint32_t)__builtin_popcount(nodes[i]));
			file_check(&s->files[i]);
		}
	}
	if (how == FEW)
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 10 * SC_SEC));
	else
		SC_CHECK(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << third, false,
				    10 * SC_SEC) == -DER_RF);
	site_destroy(s);
}
