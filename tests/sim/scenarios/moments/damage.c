/* Scenes about changes that are undecided where the index is damaged, and about bad devices. */
#include <string.h>

#include "moments.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

/* A key whose record has pages of the heap for itself. */
static daos_key_t
long_key(void)
{
	static char bytes[STORES_LONG_KEY] = "long";
	daos_key_t key;

	d_iov_set(&key, bytes, sizeof(bytes));
	return key;
}

static void
put_long(struct stage *s, uint32_t value)
{
	for (uint32_t i = 0; i < s->obj_nr; i += 2) {
		struct sc_value v;

		sc_value_init(&v, &value, sizeof(value));
		v.dkey = long_key();
		sc_use(&s->sc, 0);
		SC_RC(daos_obj_update(s->objs[i].oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
				      NULL));
	}
}

static bool
untold_or_mended(const struct sim_net_msg *msg, void *arg)
{
	return untold(msg, arg) || catches_up(msg, NULL);
}

/*
 * An engine holds changes of keys that are damaged there, and nobody can repair them now; then it
 * is to lead in the place of another one. Those changes stay in the way of who needs these keys,
 * and of nobody else.
 */
void
scene_damaged(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { LEADER = 2, DAMAGED = 1 };
	daos_key_t key = long_key();
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 64);

	put_all(s, 0, 1);
	put_long(s, 1);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	s->deaf = DAMAGED;
	sim_net_lose_if(s->sc.sn, untold_or_mended, s);
	put_long(s, 2);
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a checkpoint: what is in memory can be dropped */
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		stores_spoil_key(&s->sc, DAMAGED, s->objs[i].oid, &key);
	sc_crash(&s->sc, LEADER);
	sim_net_lose_if(s->sc.sn, catches_up, NULL);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, DAMAGED));
	for (uint32_t i = 1; i < s->obj_nr; i += 2)
		SC_RC(put(&s->objs[i], 1, DAOS_TX_NONE, 0, 2));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	stage_close(s);
}

static bool
nobody_told(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_DTX_RESOLVE, 0) || catches_up(msg, NULL);
}

static void co_fn
long_writer(void *arg)
{
	struct obj *o = arg;
	struct sc_value v;

	sc_value_init(&v, &o->value, sizeof(o->value));
	v.dkey = long_key();
	SC_RC(daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
}

/* The engine that has a member of an object's first group. */
static uint32_t
member_node(const struct stage *s, const struct obj *o, uint32_t member)
{
	struct hnode *n = pool_tab_first(&s->sc.nodes[0].engine->targets[0].pools);
	const struct pool_map *map = container_of(n, struct pool_shard, node)->map;
	struct place_shard shards[PLACE_SHARD_MAX];
	struct oclass_shape shape;

	SC_RC(oclass_shape(map, daos_obj_id2class(o->oid), false, &shape));
	SC_RC(place_group(map, o->oid, &shape, 0, shards));
	return node_of(s, pool_map_target_find(map, shards[member].target_id).rank);
}

/*
 * Two engines hold changes of keys that are damaged there, each of other objects, and each has what
 * the other needs for its repair. Neither waits for the other's.
 */
void
scene_mutual(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	daos_key_t key = long_key();
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 64);

	put_long(s, 1);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	sim_net_lose_if(s->sc.sn, nobody_told, NULL);
	put_long(s, 2);
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a checkpoint: what is in memory can be dropped */
	for (uint32_t i = 0; i < s->obj_nr; i += 2) {
		const struct oclass_shape shape = {.group_nr = 1, .group_size = 3, .data_nr = 1};
		const struct obj *o = &s->objs[i];
		uint32_t leader =
		    member_node(s, o, place_leader(o->oid, &shape, key.iov_buf, key.iov_len));

		/* Only a leader's last change stays undecided, and only on the other members. */
		stores_spoil_key(&s->sc, leader != 0 ? 3 - leader : 1 + i / 2 % 2, o->oid, &key);
	}
	sim_net_lose_if(s->sc.sn, catches_up, NULL); /* no repairs yet */
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, 1) && stores_undecided(&s->sc, 2));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	for (uint32_t i = 0; i < s->obj_nr; i += 2) {
		s->objs[i].value = 3;
		sc_spawn(&s->sc, 0, long_writer, &s->objs[i]);
	}
	SC_CHECK(sc_join(&s->sc, 30 * SC_SEC));
	stage_close(s);
}

/* A stripe, or not quite all of it: then every member keeps that as it is. */
static int co_fn
long_cells_put(struct obj *o, bool whole)
{
	static uint8_t buf[2 * CELL_REC];
	daos_recx_t recx = {.rx_idx = 0, .rx_nr = sizeof(buf) - !whole};
	struct sc_value v;

	sc_value_init(&v, buf, recx.rx_nr);
	v.dkey = long_key();
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	return daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

static void co_fn
long_cells_writer(void *arg)
{
	SC_RC(long_cells_put(arg, false));
}

/*
 * A data member holds changes of keys that are damaged there, and another one was away: the first
 * needs the second for its repair, and the second becomes whole without the first.
 */
void
scene_needed(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	enum { PARITY = 0, DAMAGED = 1, AWAY = 2 };
	struct obj *chosen[OBJ_MAX];
	daos_key_t key = long_key();
	uint32_t nr = 0;
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 48);

	for (uint32_t i = 0; i < s->obj_nr; i++)
		if (member_node(s, &s->objs[i], 2) == PARITY)
			chosen[nr++] = &s->objs[i];
	SC_CHECK(nr > 0);
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(long_cells_put(chosen[i], true));
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	sim_net_lose_if(s->sc.sn, nobody_told, NULL);
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(long_cells_put(chosen[i], false));
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a checkpoint: what is in memory can be dropped */
	for (uint32_t i = 0; i < nr; i++)
		stores_spoil_key(&s->sc, DAMAGED, chosen[i]->oid, &key);
	sc_crash(&s->sc, AWAY);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, DAMAGED));
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 30 * SC_SEC));
	for (uint32_t i = 0; i < nr; i++)
		sc_spawn(&s->sc, 0, long_cells_writer, chosen[i]);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	stage_close(s);
}

/* A device reads nothing: the others have it. */
void
scene_unreadable(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1};
	static uint8_t buf[4 * CELL_REC];
	struct stage *s = stage_open(seed, 3, 1, classes, 2, 12);

	memset(buf, 7, sizeof(buf));
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, sizeof(buf), buf));
	sim_run_for(s->sc.sim, 100 * SC_SEC); /* nobody has anything left to read by himself */
	for (uint32_t node = 0; node < 3; node++) {
		struct mem_disk *disk = s->sc.nodes[node].disk;

		sc_stop(&s->sc, node); /* nothing stays in memory */
		sc_start(&s->sc, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
		mem_disk_mute(disk, ".data");
		for (uint32_t i = 0; i < s->obj_nr; i++) {
			memset(buf, 0, sizeof(buf));
			SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, false, 0, sizeof(buf), buf));
			SC_CHECK(buf[0] == 7 && memcmp(buf, buf + 1, sizeof(buf) - 1) == 0);
		}
		mem_disk_mute(disk, NULL);
	}
	stage_close(s);
}

static void co_fn
first_cell_reader(void *arg)
{
	static uint8_t buf[CELL_REC];

	memset(buf, 0, sizeof(buf));
	SC_RC(cells_io(arg, 0, DAOS_TX_NONE, false, 0, sizeof(buf), buf));
	SC_CHECK(buf[0] == 7 && memcmp(buf, buf + 1, sizeof(buf) - 1) == 0);
}

/* A read turns to the parity member while its data member restarts. The parity member cannot
 * compute the cell, because the other data member cannot read its own. The read must turn back. */
void
scene_uncomputable(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	static uint8_t buf[2 * CELL_REC];
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	uint32_t owner = member_node(s, s->objs, 0), other = member_node(s, s->objs, 1);

	memset(buf, 7, sizeof(buf));
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, 0, sizeof(buf), buf));
	sim_run_for(s->sc.sim, 100 * SC_SEC);
	sc_let_go(&s->sc, "tank", false); /* no new map starts the read again */
	sc_stop(&s->sc, other);           /* nothing stays in memory */
	sc_start(&s->sc, other);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_stop(&s->sc, owner);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	mem_disk_mute(s->sc.nodes[other].disk, ".data");
	sc_spawn(&s->sc, 0, first_cell_reader, s->objs);
	SC_CHECK(!sc_join(&s->sc, 200 * SC_MS));
	sc_start(&s->sc, owner);
	SC_CHECK(sc_join(&s->sc, 30 * SC_SEC));
	mem_disk_mute(s->sc.nodes[other].disk, NULL);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	stage_close(s);
}

/* A log fails under updates and transactions. Their clients hear nothing of it. */
void
scene_log_fails(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1, OC_RP_3G1, OC_EC_2P1G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 3, 24);
	struct mem_disk *disk = s->sc.nodes[seed % 3].disk;

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	mem_disk_break(disk, ".wal", -DER_IO);
	spawn_writers(s, 2, true);
	sim_run_for(s->sc.sim, SC_SEC);
	mem_disk_break(disk, NULL, 0);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(s->objs[i].rc);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "after the failure");
	stage_close(s);
}

static void co_fn
inserter(void *obj)
{
	SC_RC(put(obj, 0, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, 1));
}

/* Without a parity member, the leader asks the other data member about a condition. That member's
 * log fails for a moment, which must not fail the change. */
void
scene_asked_member_fails(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 48);
	struct mem_disk *disk = s->sc.nodes[1].disk;

	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, 1, &(uint8_t){1}));
	sc_crash(&s->sc, 2);
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	mem_disk_break(disk, ".wal", -DER_IO);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		sc_spawn(&s->sc, 0, inserter, &s->objs[i]);
		sim_run_for(s->sc.sim, SC_MS / 100);
	}
	sim_run_for(s->sc.sim, SC_SEC);
	mem_disk_break(disk, NULL, 0);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 1, "after the failure");
	stage_close(s);
}

static uint64_t
rot_draw(void *sim)
{
	return sim_rand_u64(sim);
}

/* A small overwrite has pinned a part of a corrupt cell. Only EC aggregation releases that part,
 * and scrubbing finds it more often than such overwrites may wait. */
void
scene_pinned_rot(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	static uint8_t buf[2 * CELL_REC];
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	const uint32_t owner = member_node(s, s->objs, 0);
	char pool[37], name[STORES_NAME];
	uint64_t found_nr;

	memset(buf, 7, sizeof(buf));
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, 0, sizeof(buf), buf));
	mem_disk_rest(s->sc.nodes[owner].disk);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	stores_pool(&s->sc, owner, pool);
	stores_data_name(pool, 0, name);
	mem_disk_rot(s->sc.nodes[owner].disk, name, MEM_ROT_BIT, 1, rot_draw, s->sc.sim);
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, 100, 10, buf));
	stores_scrub(&s->sc, 2);
	sim_run_for(s->sc.sim, 2 * OVERWRITE_WAIT_NS);
	found_nr = stores_repairs(&s->sc).found_nr;
	sim_run_for(s->sc.sim, 2 * OVERWRITE_WAIT_NS);
	SC_CHECK(found_nr > 0 && stores_repairs(&s->sc).found_nr == found_nr);
	stores_scrub(&s->sc, 0);
	memset(buf, 0, sizeof(buf));
	SC_RC(cells_io(s->objs, 1, DAOS_TX_NONE, false, 0, sizeof(buf), buf));
	for (uint32_t i = 0; i < sizeof(buf); i++)
		SC_CHECK(buf[i] == 7);
	stage_close(s);
}
