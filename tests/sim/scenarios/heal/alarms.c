/* Scenes that compare what the service says of the groups with their placement. */
#include "findings.h"
#include "heal.h"

enum { SAMPLE_NR = 200 };

/* The mask of the ranks that are down, and for which a group of some object would wait. */
static uint32_t
awaited_ranks(const struct site *s, const struct pool_map *map)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1, OC_RP_3G1, OC_EC_2P2G1};
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	uint32_t mask = 0;

	for (uint32_t i = 2 * (s->rd_fac - 1) * SAMPLE_NR; i < 4 * SAMPLE_NR; i++) {
		SC_RC(oclass_shape(map, classes[i / SAMPLE_NR], false, &shape));
		shape.group_nr += i % 2; /* for both versions of placement */
		SC_RC(place_group(map, (daos_obj_id_t){.lo = i}, &shape, 0, members));
		for (uint32_t m = 0; m < shape.group_size && !place_goes_on(&shape, members); m++) {
			struct map_target t = place_record(map, &members[m]);

			if (!members[m].vacant && t.state == TGT_ST_DOWN && t.goal != TGT_ROLE_OUT)
				mask |= 1u << t.rank;
		}
	}
	return mask;
}

void
site_check_named(struct site *s, bool exact)
{
	uint32_t version = pool_map_version(site_map(s)), awaited = awaited_ranks(s, site_map(s));

	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++) {
		int wanted = (int)(awaited >> s->sc.nodes[n].rank & 1);

		if ((!exact && wanted == 0) ||
		    sc_finding_nr(&s->sc, "container_unreadable", n) == wanted)
			continue;
		site_pass_ms(s, 100);
		SC_CHECK(pool_map_version(site_map(s)) != version);
	}
}

/* Two servers fail, and the one that returns has every write. The pool then does without the other
 * as after a single failure, so the next one is no cause for alarm. */
void
scene_none_kept(uint64_t seed)
{
	struct site *s = site_create(seed, 8, 1, 5);
	bool written = seed % 2 == 0;

	site_spare_service(s);
	sc_crash(&s->sc, s->order[0]);
	if (written)
		site_check(s, 0);
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 12000);
	site_rest(s);
	site_check_named(s, true);
	sc_start(&s->sc, s->order[written ? 1 : roll(s, 2)]);
	site_pass_ms(s, 6000);
	site_rest(s);
	sc_crash(&s->sc, s->order[2]);
	for (uint32_t i = 0; i < 2; i++) {
		site_pass_ms(s, 6000);
		SC_CHECK(sc_finding_nr(&s->sc, "container_unreadable", SC_ANY_NODE) == 0);
	}
	site_rest(s);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << s->order[3], false, 10 * SC_SEC));
	site_rest(s);
	site_check(s, 0);
	SC_RC(
	    sc_targets(&s->sc, "tank", TARGETS_REINTEGRATE, 1u << s->order[3], false, 10 * SC_SEC));
	site_finish(s);
}

/* Two servers fail together beside writers, and one loses its disk. The other has missed nothing.
 */
void
scene_missed_nothing(uint64_t seed)
{
	struct site *s = site_create(seed, 7, 1, seed % 2 * 5);

	site_stir_briefly(s);
	sc_crash(&s->sc, s->order[0]);
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 15000);
	sc_wipe(&s->sc, s->order[1]);
	sc_start(&s->sc, s->order[1]);
	site_pass_ms(s, 9000);
	SC_CHECK(pool_map_move(site_map(s))->loss_ver == 0);
	site_finish(s);
}

/* Servers go and return at random, and then one is wiped or given up. Unless the service records a
 * loss, every write must be there in the end. */
void
scene_unrecorded(uint64_t seed)
{
	struct site *s = site_create(seed, 7, seed % 4 == 3 ? 2 : 1, seed % 3 * 4);
	uint32_t lost;

	site_spare_service(s);
	site_delay_maps(s);
	for (uint32_t step = 0, nr = 2 + roll(s, 5); step < nr; step++) {
		uint32_t node = s->order[step <= s->rd_fac ? step : roll(s, 3)];

		if (roll(s, 2) == 0)
			site_stir_briefly(s);
		(s->sc.nodes[node].engine != NULL ? sc_crash : sc_start)(&s->sc, node);
		site_pass_ms(s, roll(s, 3) * 4500);
	}
	lost = s->order[roll(s, 3)];
	if (s->sc.nodes[lost].engine != NULL)
		sc_crash(&s->sc, lost);
	if (roll(s, 3) == 0) {
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << lost, true, 30 * SC_SEC));
		site_pass_ms(s, roll(s, 8000));
	}
	sc_wipe(&s->sc, lost);
	sc_start(&s->sc, lost);
	site_pass_ms(s, 7000);
	for (uint32_t i = 0, first = roll(s, 3); i < 3; i++) {
		if (s->sc.nodes[s->order[(first + i) % 3]].engine == NULL)
			sc_start(&s->sc, s->order[(first + i) % 3]);
		site_stir(s);
		site_pass_ms(s, 4000);
	}
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REINTEGRATE, 1u << lost, false, 30 * SC_SEC));
	(pool_map_move(site_map(s))->loss_ver == 0 ? site_finish : site_destroy)(s);
}

/* With so many absences the service counts fault domains, which must hide no group that waits. */
void
scene_many_away(uint64_t seed)
{
	struct site *s = site_create(seed, 14, 1 + seed % 2, 0);

	site_spare_service(s);
	for (uint32_t i = 0; i < 9; i++) {
		site_stir_briefly(s);
		sc_crash(&s->sc, s->order[i]);
		site_pass_ms(s, i < 3 || i == 8 ? 5000 : 0);
	}
	site_check_named(s, true);
	sc_start(&s->sc, s->order[roll(s, 3)]);
	site_pass_ms(s, 5000);
	site_check_named(s, false);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC));
	site_rest(s);
	site_check_named(s, false);
	site_finish(s);
}
