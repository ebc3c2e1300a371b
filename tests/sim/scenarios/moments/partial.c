/* Scenes about rebuilds that cannot mend everything, and about those that are interrupted. */
#include <string.h>

#include <daos_prop.h>

#include "moments.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum {
	NVME_BYTES = 128 << 20,
	ARRAY_BYTES = 9 * CELL_REC, /* whole stripes, and a part of one */
	LARGE_BYTES = 4 * CELL_REC, /* a single value that is cut into parts */
};

/* The pool leaves out the last spare_nr engines. It goes on without any two if two_go. */
static struct stage *
stage_of(uint64_t seed, uint32_t engine_nr, uint32_t spare_nr, uint64_t losses, bool two_go,
	 const daos_oclass_id_t *classes, uint32_t class_nr)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = engine_nr,
			       .target_nr = 1,
			       .client_nr = CLIENT_NR,
			       .spare_nr = spare_nr};
	struct stage *s = stage_open_conf(&conf, losses, classes, class_nr, OBJ_MAX, NVME_BYTES);

	if (two_go) {
		sc_let_two_go(&s->sc);
		SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	}
	return s;
}

static const struct pool_shard *
shard_of(const struct stage *s, uint32_t node)
{
	struct hnode *n = pool_tab_first(&s->sc.nodes[node].engine->targets[0].pools);

	return container_of(n, struct pool_shard, node);
}

static void
ask(struct stage *s, uint32_t op, uint32_t nodes, bool force)
{
	SC_RC(sc_targets(&s->sc, "tank", op, nodes, force, 20 * SC_SEC));
}

static void
await_rebuilt(struct stage *s)
{
	struct sc_whole whole;

	for (uint32_t i = 0; i < 600; i++) {
		sim_run_for(s->sc.sim, 200 * SC_MS);
		SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
		SC_RC(whole.rebuild_rc);
		if (!whole.rebuilds)
			return;
	}
	sc_fail(__FILE__, __LINE__, "the rebuild does not end");
}

static void
take_down(struct stage *s, uint32_t node)
{
	sc_crash(&s->sc, node);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
}

static void
bring_back(struct stage *s, uint32_t node)
{
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_joined(&s->sc, 60 * SC_SEC));
}

/* How many members of the object are absent, by the map of an engine that runs. */
static uint32_t
absent_nr(const struct obj *o, uint32_t node, bool *ret_goes_on)
{
	const struct pool_map *map = shard_of(o->s, node)->map;
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	uint32_t nr = 0;

	SC_RC(oclass_shape(map, daos_obj_id2class(o->oid), false, &shape));
	SC_RC(place_group(map, o->oid, &shape, 0, members));
	for (uint32_t m = 0; m < shape.group_size; m++)
		nr += members[m].absent;
	*ret_goes_on = place_goes_on(&shape, members);
	return nr;
}

static void
large_io(const struct obj *o, bool write, uint8_t *buf)
{
	struct sc_value v;

	sc_value_init(&v, buf, LARGE_BYTES);
	d_iov_set(&v.dkey, "large", 5);
	sc_use(&o->s->sc, !write);
	SC_RC(write ? daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		    : daos_obj_fetch(o->oh[1], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL,
				     NULL));
}

static void
pattern(const struct obj *o, uint8_t buf[ARRAY_BYTES])
{
	for (uint32_t i = 0; i < ARRAY_BYTES; i++)
		buf[i] = (uint8_t)(o->nr * 31 + o->value * 7 + i / 509);
}

/* A small value, an array and a large single value, all of which follow from o->value. */
static void
write_obj(struct obj *o, uint32_t value)
{
	static uint8_t buf[ARRAY_BYTES];

	o->value = value;
	pattern(o, buf);
	SC_RC(put(o, 0, DAOS_TX_NONE, 0, value));
	SC_RC(cells_io(o, 0, DAOS_TX_NONE, true, 0, ARRAY_BYTES, buf));
	large_io(o, true, buf);
}

static void
check_obj(const struct obj *o, const char *when)
{
	static uint8_t want[ARRAY_BYTES], got[ARRAY_BYTES];

	pattern(o, want);
	expect(o, DAOS_TX_NONE, o->value, when);
	memset(got, 0, sizeof(got));
	SC_RC(cells_io(o, 1, DAOS_TX_NONE, false, 0, ARRAY_BYTES, got));
	SC_CHECK(memcmp(got, want, ARRAY_BYTES) == 0);
	memset(got, 0, sizeof(got));
	large_io(o, false, got);
	SC_CHECK(memcmp(got, want, LARGE_BYTES) == 0);
}

/* Check the objects whose groups go on, and write them again if value is not 0. Returns how many
 * others there are. */
static uint32_t
use_available(struct stage *s, uint32_t node, uint32_t value, const char *when)
{
	uint32_t others = 0;

	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++) {
		bool goes_on;

		absent_nr(o, node, &goes_on);
		others += !goes_on;
		if (goes_on && o->value != 0)
			check_obj(o, when);
		if (goes_on && value != 0)
			write_obj(o, value);
	}
	return others;
}

/* Every object has all members or, if it cannot be read, was left alone. */
static void
expect_mended_or_unavailable(struct stage *s, uint32_t node)
{
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++) {
		bool goes_on;

		SC_CHECK(absent_nr(o, node, &goes_on) == 0 || !goes_on);
	}
}

/* All engines run. Each copy has the newest data. */
static void
expect_whole(struct stage *s, uint32_t first_node, uint32_t end_node)
{
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	await_rebuilt(s);
	SC_CHECK(use_available(s, 0, 0, "in the end") == 0);
	for (uint32_t node = first_node; node < end_node; node++) {
		take_down(s, node);
		use_available(s, (node + 1) % end_node, 0, "in the end, without an engine");
		bring_back(s, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	}
}

/* Two engines fail one after the other, with writes in between. What can be rebuilt is rebuilt. The
 * rest returns with the engines, as the later one had it, whichever comes first. */
void
scene_partial(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1, OC_RP_3G1};
	struct stage *s = stage_of(seed, 6, 0, 0, true, classes, 4);
	/* Rank 5 has no replica of the service, which therefore survives a third failure. */
	uint32_t first = node_of(s, 4 + seed % 2), second = node_of(s, 5 - seed % 2);
	uint32_t third = node_of(s, 3), stays = node_of(s, 0), waiting;

	use_available(s, stays, 1, "at first");
	take_down(s, first);
	use_available(s, stays, 2, "without one");
	take_down(s, second);
	waiting = use_available(s, stays, 3, "without two");
	ask(s, TARGETS_REBUILD_START, 0, false);
	await_rebuilt(s);
	expect_mended_or_unavailable(s, stays);
	SC_CHECK(waiting > 0 && use_available(s, stays, 4, "after the rebuild") == waiting);
	/* The rebuilt objects tolerate a failure again. */
	take_down(s, third);
	use_available(s, stays, 5, "without a third");
	bring_back(s, third);
	await_rebuilt(s);
	bring_back(s, node_of(s, 4));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	use_available(s, stays, 6, "with one back");
	bring_back(s, node_of(s, 5));
	expect_whole(s, 3, 6);
	stage_close(s);
}

/* The engine that failed first returns before the rebuild. It cannot resync without the other one,
 * and the rebuild must not wait for it. */
void
scene_partial_returning(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1, OC_RP_3G1};
	struct stage *s = stage_of(seed, 6, 0, 1, true, classes, 3);

	use_available(s, 0, 1, "at first");
	take_down(s, 4);
	use_available(s, 0, 2, "without one");
	take_down(s, 5);
	bring_back(s, 4);
	use_available(s, 0, 3, "beside a resync that waits");
	ask(s, TARGETS_REBUILD_START, 0, false);
	await_rebuilt(s);
	expect_mended_or_unavailable(s, 0);
	SC_CHECK(use_available(s, 0, 4, "after the rebuild") > 0);
	/* The later one has the newest copies, and the earlier one the only others. */
	SC_CHECK(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << 5, false, 20 * SC_SEC) ==
		 -DER_RF);
	take_down(s, 4);
	SC_CHECK(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << 4, false, 20 * SC_SEC) ==
		 -DER_RF);
	ask(s, TARGETS_EXCLUDE, 1u << 4, true);
	bring_back(s, 5);
	await_rebuilt(s);
	SC_CHECK(use_available(s, 0, 5, "with the later one back") == 0);
	bring_back(s, 4);
	ask(s, TARGETS_REINTEGRATE, 1u << 4, false);
	expect_whole(s, 4, 6);
	stage_close(s);
}

static void
bring_back_empty(struct stage *s, uint32_t node)
{
	sc_wipe(&s->sc, node);
	sc_start(&s->sc, node);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
}

/* A target that is being replaced shares its place in the order of failures with one that has lost
 * its disk. When a third loses its disk too, their groups must keep the one with the older copy. */
void
scene_older_beside_empty(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_of(seed, 8, 0, 2, true, classes, 1);

	use_available(s, 0, 1, "at first");
	take_down(s, 5);
	sc_crash(&s->sc, 6);
	ask(s, TARGETS_REBUILD_START, 0, false);
	take_down(s, 7);
	bring_back_empty(s, 7);
	ask(s, TARGETS_REBUILD_START, 0, false);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	bring_back_empty(s, 6);
	bring_back(s, 5);
	loss_accept(&s->sc);
	await_rebuilt(s);
	SC_CHECK(use_available(s, 0, 0, "with the older copies") == 0);
	stage_close(s);
}

/* A pool grows twice while an engine is down that has the only copy of some objects. */
void
scene_extended_without(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
	struct stage *s = stage_of(seed, 7, 2, 0, seed % 2 == 0, classes, 3);
	uint32_t waiting;

	use_available(s, 0, 1, "at first");
	take_down(s, 4);
	if (seed % 2 == 0)
		take_down(s, 3);
	waiting = use_available(s, 0, 2, "before the extension");
	for (uint32_t node = 5; node < 7; node++) {
		ask(s, TARGETS_EXTEND, 1u << node, false);
		await_rebuilt(s);
		SC_CHECK(shard_of(s, node)->move.obj_nr > 0);
		expect_mended_or_unavailable(s, 0);
		SC_CHECK(waiting > 0 &&
			 use_available(s, 0, node, "after the extension") == waiting);
	}
	bring_back(s, 4);
	if (seed % 2 == 0)
		bring_back(s, 3);
	expect_whole(s, 4, 7);
	stage_close(s);
}

/* Objects as wide as the pool lose members for good, and stay degraded while the others are
 * rebuilt. New engines and the old ones then fill the gaps, and take members from groups that have
 * none to spare. */
void
scene_narrow(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_4P2G1, OC_RP_3G1, OC_RP_6G1};
	struct stage *s = stage_of(seed, 7, 1, 2, false, classes, 3);
	struct sc_whole whole;

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	use_available(s, 0, 1, "at first");
	for (uint32_t lost = 1; lost <= 2; lost++) {
		take_down(s, 3 + lost);
		ask(s, lost == 1 ? TARGETS_REBUILD_START : TARGETS_EXCLUDE, 1u << (3 + lost),
		    false);
		await_rebuilt(s);
		for (uint32_t i = 0; i < s->obj_nr; i++) {
			bool goes_on;

			SC_CHECK(absent_nr(&s->objs[i], 0, &goes_on) == (i % 3 == 1 ? 0 : lost));
		}
		SC_CHECK(use_available(s, 0, 1 + lost, "in a narrow pool") == 0);
	}
	SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
	SC_CHECK(whole.degraded);
	/* rd_fac no longer covers the loss of another engine. */
	bring_back(s, 5);
	take_down(s, 3);
	SC_CHECK(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << 3, false, 20 * SC_SEC) ==
		 -DER_RF);
	bring_back(s, 3);
	await_rebuilt(s);
	ask(s, TARGETS_EXTEND, 1u << 6, false);
	await_rebuilt(s);
	SC_CHECK(use_available(s, 0, 4, "after the extension") == 0);
	bring_back(s, 4);
	ask(s, TARGETS_REINTEGRATE, 1u << 5, false);
	expect_whole(s, 4, 7);
	SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
	SC_CHECK(!whole.degraded);
	stage_close(s);
}

/* Data members move while their group has no parity, so each must give its own part of a value. */
void
scene_narrow_parts(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	struct stage *s = stage_of(seed, 5, 2, 1, false, classes, 1);

	use_available(s, 0, 1, "at first");
	take_down(s, 2);
	ask(s, TARGETS_REBUILD_START, 0, false);
	await_rebuilt(s);
	SC_CHECK(use_available(s, 0, 2, "in a narrow pool") == 0);
	ask(s, TARGETS_EXTEND, 1u << 3 | 1u << 4, false);
	await_rebuilt(s);
	SC_CHECK(use_available(s, 0, 0, "after the extension") == 0);
	bring_back(s, 2);
	expect_whole(s, 0, 5);
	stage_close(s);
}

/* --- a round that is interrupted --- */

enum { BIG_NR = 4, BIG_BYTES = 24 << 20, PIECE_BYTES = 256 << 10 };

static uint64_t
copied_bytes(struct stage *s)
{
	uint64_t bytes = 0;

	for (uint32_t node = 0; node < 3; node++)
		bytes += shard_of(s, node_of(s, node))->move.bytes;
	return bytes;
}

static bool
is_half_copied(void *stage)
{
	return copied_bytes(stage) >= (uint64_t)BIG_NR * BIG_BYTES / 2;
}

static void
big_io(struct stage *s, bool write)
{
	static uint8_t want[PIECE_BYTES], got[PIECE_BYTES];

	for (uint32_t i = 0; i < BIG_NR; i++) {
		for (uint32_t at = 0; at < BIG_BYTES; at += PIECE_BYTES) {
			memset(want, (int)(1 + i + at / PIECE_BYTES), sizeof(want));
			SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, write, at, PIECE_BYTES,
				       write ? want : got));
			SC_CHECK(write || memcmp(want, got, sizeof(got)) == 0);
		}
	}
}

/* The source of a few large objects restarts when half of each is copied. The rest follows, and
 * what was overwritten meanwhile, but not the first half again. */
void
scene_resumed(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, 4, 0, classes, 1, BIG_NR);
	uint32_t node = node_of(s, 3);
	uint64_t serial = 0;
	daos_key_t dkey;

	d_iov_set(&dkey, "cells", 5);
	for (struct obj *o = s->objs; o < s->objs + BIG_NR; o++) {
		o->oid = sc_place(&s->sc, DAOS_OT_MULTI_HASHED, OC_S1, &dkey, &node, 1, &serial);
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&s->sc, c);
			SC_RC(daos_obj_close(o->oh[c], NULL));
			SC_RC(daos_obj_open(s->sc.clients[c].coh, o->oid, DAOS_OO_RW, &o->oh[c],
					    NULL));
		}
	}
	big_io(s, true);
	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	sim_net_lose_if(s->sc.sn, catches_up, NULL);
	ask(s, TARGETS_DRAIN, 1u << node, false);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_RC(sim_run_until(s->sc.sim, is_half_copied, s, sim_now_ns(s->sc.sim) + 60 * SC_SEC));
	take_down(s, node);
	SC_CHECK(copied_bytes(s) < (uint64_t)BIG_NR * BIG_BYTES * 3 / 4);
	bring_back(s, node);
	put_all(s, 0, 2);
	await_rebuilt(s);
	SC_CHECK(copied_bytes(s) < (uint64_t)BIG_NR * BIG_BYTES * 9 / 8);
	sc_stop(&s->sc, node);
	big_io(s, false);
	expect_all(s, DAOS_TX_NONE, 2, "after the drain");
	stage_close(s);
}
