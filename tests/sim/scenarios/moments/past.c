/* Scenes: an engine comes back with an older copy of its storage. */
#include <stdio.h>
#include <string.h>

#include <daos_prop.h>

#include "base/code_probe.h"
#include "findings.h"
#include "moments.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

enum { OBJ_NR = 32 };

static const daos_oclass_id_t redundant[] = {OC_RP_2G1, OC_EC_2P1G1};

static struct mem_disk *
copy_of(struct stage *s, uint32_t node)
{
	struct mem_disk *copy;

	SC_RC(mem_disk_copy(s->sc.nodes[node].disk, &copy));
	return copy;
}

static struct mem_disk *
copy_while_stopped(struct stage *s, uint32_t node)
{
	struct mem_disk *copy;

	sc_stop(&s->sc, node);
	copy = copy_of(s, node);
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	return copy;
}

static void
revert(struct stage *s, uint32_t node, struct mem_disk *copy)
{
	sc_crash(&s->sc, node);
	sc_restore(&s->sc, node, copy);
}

static void
punch(struct obj *o)
{
	sc_use(&o->s->sc, 0);
	SC_RC(daos_obj_punch(o->oh[0], DAOS_TX_NONE, 0, NULL));
}

/* Each copy is read: everything is, without each of the engines in turn. */
static void
without_each(struct stage *s, void (*check)(struct stage *s))
{
	for (uint32_t node = 0; node < s->sc.conf.engine_nr; node++) {
		SC_CHECK(sc_wait_replicas(&s->sc, 3, 60 * SC_SEC));
		sc_stop(&s->sc, node);
		check(s);
		sc_start(&s->sc, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	}
}

static void
expect_two(struct stage *s)
{
	expect_all(s, DAOS_TX_NONE, 2, "acknowledged after the copy");
}

static void
expect_two_or_punched(struct stage *s)
{
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], DAOS_TX_NONE, i % 4 < 2 ? 2 : 0, "changed after the copy");
}

static int co_fn
accept_run(struct sc *sc, void *arg)
{
	Mgmt__StorageAcceptReq req = MGMT__STORAGE_ACCEPT_REQ__INIT;

	req.ranks = arg;
	req.n_ranks = 1;
	return ms_call(sc->admin_ms, OPC_MS_STORAGE_ACCEPT, &req.base, NULL, NULL,
		       xs_now_ns(sc->admin_xs) + 10 * SC_SEC);
}

static void
accept_storage(struct sc *sc, uint32_t node)
{
	SC_RC(sc_admin(sc, accept_run, &sc->nodes[node].rank));
}

static bool
is_unclean(struct sc *sc, const char *label)
{
	daos_handle_t coh;
	int rc;

	sc_use(sc, 0);
	rc = daos_cont_open(sc->clients[0].poh, label, DAOS_COO_RO, &coh, NULL, NULL);
	if (rc != -DER_RF)
		SC_RC(rc ?: daos_cont_close(coh, NULL));
	return rc == -DER_RF;
}

static void
cont_add(struct sc *sc, const char *label, uint32_t rd_fac)
{
	struct daos_prop_entry e = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac};

	sc_use(sc, 0);
	SC_RC(daos_cont_create_with_label(
	    sc->clients[0].poh, label, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e}, NULL, NULL));
}

static void
accept_loss(struct sc *sc)
{
	sc_use(sc, 0);
	SC_RC(daos_cont_status_clear(sc->clients[0].coh, NULL));
}

static bool
serves(struct sc *sc, uint32_t node)
{
	return atomic_load(&sc->nodes[node].engine->lease_until_ns) > sim_now_ns(sc->sim);
}

static bool
is_told(void *arg)
{
	const struct engine *e = arg;

	return e->outdated_mark != 0;
}

/* The others have long forgotten what was deleted since the copy. The engine also dies while it
 * discards its data. */
void
scene_restored(uint64_t seed)
{
	struct stage *s = stage_open(seed, 4, 1, redundant, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t node = (uint32_t)seed % 4;
	struct mem_disk *copy;

	put_all(s, 0, 1);
	copy = copy_while_stopped(s, node);
	put_all(s, 0, 2);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		if (i % 4 >= 2)
			punch(&s->objs[i]);
	sim_run_for(sc->sim, 100 * SC_SEC);
	revert(s, node, copy);
	sc_start(sc, node);
	SC_RC(sim_run_until(sc->sim, is_told, sc->nodes[node].engine,
			    sim_now_ns(sc->sim) + 10 * SC_SEC));
	mem_disk_stop_at(copy, mem_disk_writes(copy) + 1 + sim_rand_below(sc->sim, 8));
	sim_run_for(sc->sim, SC_SEC);
	sc_crash(sc, node);
	expect_two_or_punched(s);
	sc_start(sc, node);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	SC_CHECK(sc_wait_finding(sc, NULL, SC_ANY_NODE, false, 10 * SC_SEC));
	without_each(s, expect_two_or_punched);
	stage_close(s);
}

/* The copy is of a running engine, and only seconds old. What has no redundancy is kept. */
void
scene_reverted(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_S1};
	struct stage *s = stage_open(seed, 3, 0, classes, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	cont_add(sc, "safe", 1);
	for (uint32_t node = 0; node < 3; node++) {
		struct mem_disk *copy;

		put_all(s, 0, 1);
		copy = copy_of(s, node);
		put_all(s, 0, 2);
		sim_run_for(sc->sim, 4 * SC_SEC);
		revert(s, node, copy);
		sc_start(sc, node);
		SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
		SC_CHECK(sc_finding_nr(sc, "container_unclean", SC_ANY_NODE) == 1);
		SC_CHECK(!is_unclean(sc, "safe"));
		for (int accepted = 0; accepted < 2; accepted++) {
			for (struct obj *o = s->objs; o < s->objs + OBJ_NR; o++) {
				uint32_t nodes[SC_ENGINES_MAX];
				bool older =
				    sc_members(sc, o->oid, &v.dkey, nodes) == 1 && nodes[0] == node;

				sc_use(sc, 0);
				if (older && !accepted) /* an open handle reads no older data */
					SC_CHECK(daos_obj_fetch(o->oh[0], DAOS_TX_NONE, 0, &v.dkey,
								1, &v.iod, NULL, NULL,
								NULL) == -DER_DATA_LOSS);
				else
					expect(o, DAOS_TX_NONE, older ? 1 : 2, "after the revert");
			}
			accept_loss(sc);
		}
		SC_CHECK(sc_wait_finding(sc, NULL, SC_ANY_NODE, false, 10 * SC_SEC));
		SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC));
	}
	stage_close(s);
}

/* The copy is made between two writes, and no mark shows that. Every other seed has a second rank
 * down, so that the pool cannot mark this one down. */
void
scene_just_reverted(uint64_t seed)
{
	static const daos_oclass_id_t wide[] = {OC_RP_3G1, OC_EC_2P2G1};
	struct stage *s = stage_open(seed, 5, 1, seed % 2 == 0 ? redundant : wide, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t down = node_of(s, 4);

	for (uint32_t rank = 0; rank < 4; rank++) {
		uint32_t node = node_of(s, rank);
		struct mem_disk *copy;

		if (seed % 2 != 0)
			sc_crash(sc, down);
		for (uint64_t nr = 2 + sim_rand_below(sc->sim, 8); nr > 0; nr--) {
			sim_run_for(sc->sim, 100 * SC_MS);
			put_all(s, 0, 1);
		}
		copy = copy_of(s, node);
		put_all(s, 0, 2);
		revert(s, node, copy);
		sc_start(sc, node);
		sim_run_for(sc->sim, 5 * SC_SEC);
		if (seed % 2 != 0)
			sc_start(sc, down);
		if (seed % 2 != 0 && is_told(sc->nodes[node].engine)) {
			accept_storage(sc, node);
			SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
			accept_loss(sc);
		}
		expect_two(s);
		SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
		SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC));
	}
	without_each(s, expect_two);
	stage_close(s);
}

/* No other rank has the write, and all engines end right after it. */
void
scene_just_reverted_alone(uint64_t seed)
{
	static const daos_oclass_id_t plain = OC_S1;
	struct stage *s = stage_open(seed, 4, 0, &plain, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3);
	struct mem_disk *copy;

	put_all(s, 0, 1);
	sim_run_for(sc->sim, 4 * SC_SEC + sim_rand_below(sc->sim, SC_SEC));
	copy = copy_of(s, node);
	put_all(s, 0, 2);
	sim_run_for(sc->sim, 10 * SC_MS);
	for (uint32_t i = 0; i < 4; i++)
		sc_crash(sc, i);
	sc_restore(sc, node, copy);
	for (uint32_t i = 0; i < 4; i++)
		sc_start(sc, i);
	SC_CHECK(sc_wait_finding(sc, "container_unclean", SC_ANY_NODE, true, 30 * SC_SEC));
	stage_close(s);
}

enum { PIECE_REC = 100 };

/* Piece 0 is the whole stripe. The others lie side by side in its first cell. */
static void
pieces_write(struct stage *s, uint8_t piece)
{
	uint8_t buf[2 * CELL_REC];

	memset(buf, piece + 1, sizeof(buf));
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++)
		SC_RC(cells_io(o, 0, DAOS_TX_NONE, true, piece * PIECE_REC,
			       piece == 0 ? sizeof(buf) : PIECE_REC, buf));
}

static void
expect_pieces(struct stage *s)
{
	uint8_t buf[2 * CELL_REC];

	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++) {
		SC_RC(cells_io(o, 1, DAOS_TX_NONE, false, 0, sizeof(buf), buf));
		for (uint32_t i = 0; i < sizeof(buf); i++)
			SC_CHECK(buf[i] == (i < 3 * PIECE_REC ? i / PIECE_REC + 1 : 1));
	}
}

static bool
has_ceiling(void *arg)
{
	const struct engine *e = arg;

	return e->epoch_ceiling != 0;
}

/* The copy lacks an EC aggregation, and with every other seed also the write before it. In a full
 * pool both fit between two marks. Here the engine gets its last ceiling back instead. */
void
scene_just_reverted_coded(uint64_t seed)
{
	static const daos_oclass_id_t coded[] = {OC_EC_2P1G1, OC_EC_2P2G1};
	struct stage *s = stage_open(seed, 4, 1, coded, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3);
	struct mem_disk *copy = NULL;
	struct engine *e;
	uint64_t ceiling;

	pieces_write(s, 0);
	if (seed % 2 == 0)
		copy = copy_of(s, node);
	pieces_write(s, 1);
	sim_run_for(sc->sim, OVERWRITE_WAIT_NS - SC_SEC);
	if (copy == NULL)
		copy = copy_of(s, node);
	e = sc->nodes[node].engine;
	SC_CHECK(e->targets[0].ec.stats.folded_nr == 0);
	sim_run_for(sc->sim, 2500 * SC_MS);
	SC_CHECK(e->targets[0].ec.stats.folded_nr > 0);
	ceiling = e->epoch_ceiling;
	revert(s, node, copy);
	sc_start(sc, node);
	e = sc->nodes[node].engine;
	SC_RC(sim_run_until(sc->sim, has_ceiling, e, sim_now_ns(sc->sim) + 5 * SC_SEC));
	e->epoch_ceiling = e->sb->epoch_ceiling = ceiling;
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	SC_CHECK(!is_told(e));
	pieces_write(s, 2);
	sim_run_for(sc->sim, OVERWRITE_WAIT_NS + 7 * SC_SEC);
	SC_CHECK(e->targets[0].ec.stats.folded_nr > 0);
	without_each(s, expect_pieces);
	stage_close(s);
}

/* The copy of the service's leader lacks no write, but is older than the history that the others
 * keep. */
void
scene_idle_reverted(uint64_t seed)
{
	struct stage *s = stage_open(seed, 4, 1, redundant, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 0);
	struct mem_disk *copy;

	put_all(s, 0, 1);
	put_all(s, 0, 2);
	sim_run_for(sc->sim, (5 + seed % 4 * 25) * SC_SEC);
	copy = copy_of(s, node);
	sim_run_for(sc->sim, 150 * SC_SEC);
	revert(s, node, copy);
	sc_start(sc, node);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	without_each(s, expect_two);
	stage_close(s);
}

struct restoring {
	struct mem_disk *disks[2]; /* from, to */
	char name[64];
};

static int co_fn
file_restore(struct sc *sc, void *arg)
{
	const struct restoring *r = arg;
	struct dev_dir *dirs[2];
	struct dev *devs[2];
	uint64_t bytes;
	void *buf;

	for (int i = 0; i < 2; i++) {
		SC_RC(mem_disk_open(r->disks[i], &dirs[i]));
		SC_RC(dirs[i]->ops->open(dirs[i], sc->admin_xs, r->name, i == 0, &devs[i]));
	}
	bytes = devs[0]->size_bytes;
	buf = dev_buf_alloc(bytes);
	SC_RC(dev_read(devs[0], 0, buf, bytes));
	SC_RC(dev_write(devs[1], 0, buf, bytes, DEV_WRITE_SYNC));
	free(buf);
	for (int i = 0; i < 2; i++) {
		dev_close(devs[i]);
		dev_dir_close(dirs[i]);
	}
	return 0;
}

/* Write or check a stripe and a large single value of each object. */
static void
bulk_io(struct stage *s, bool write, uint8_t version)
{
	uint8_t want[3 * CELL_REC], got[3 * CELL_REC], *buf = write ? want : got;
	struct sc_value v;

	for (uint32_t i = 0; i < sizeof(want); i++)
		want[i] = version + i % 251;
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++) {
		memset(got, 0, sizeof(got));
		SC_RC(cells_io(o, 0, DAOS_TX_NONE, write, 0, 2 * CELL_REC, buf));
		SC_CHECK(memcmp(buf, want, 2 * CELL_REC) == 0);
		sc_value_init(&v, buf, sizeof(want));
		SC_RC(write ? daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
					      NULL)
			    : daos_obj_fetch(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
					     NULL, NULL));
		SC_CHECK(memcmp(buf, want, sizeof(want)) == 0);
	}
}

static void
expect_bulk(struct stage *s)
{
	bulk_io(s, false, 2);
}

/* One file alone lacks the writes after the last stamp, and the container has no checksums. */
void
scene_file_reverted(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1, OC_EC_2P2G1};
	static const char *const files[] = {"heap", "data", "wal"};
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_REC},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_OFF}};
	struct stage *s = stage_open_with(seed, 4, 1, classes, 3, OBJ_NR, 16 << 20);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3);
	struct restoring r = {.disks[1] = sc->nodes[node].disk};
	char pool[37];

	stage_leave(s);
	sc_connect(sc, "tank", "unchecked", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		sc_use(sc, c);
		for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++)
			SC_RC(
			    daos_obj_open(sc->clients[c].coh, o->oid, DAOS_OO_RW, &o->oh[c], NULL));
	}
	stores_pool(sc, node, pool);
	snprintf(r.name, sizeof(r.name), "%s.0.%s", pool, files[seed % 3]);
	bulk_io(s, true, 1);
	sim_run_for(sc->sim, 4 * SC_SEC);
	r.disks[0] = copy_of(s, node);
	bulk_io(s, true, 2);
	sim_run_for(sc->sim, sim_rand_below(sc->sim, 900) * SC_MS);
	sc_crash(sc, node);
	SC_RC(sc_admin(sc, file_restore, &r));
	mem_disk_destroy(r.disks[0]);
	sc_start(sc, node);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	without_each(s, expect_bulk);
	stage_close(s);
}

/* A virtual machine is reverted with its memory, so the engine does not start anew. Here only its
 * ceiling goes back. */
void
scene_reverted_running(uint64_t seed)
{
	struct stage *s = stage_open(seed, 4, 1, redundant, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	struct engine *e = sc->nodes[seed % 4].engine;
	uint64_t ceiling;

	put_all(s, 0, 1);
	ceiling = e->sb->epoch_ceiling;
	sim_run_for(sc->sim, SC_SEC);
	put_all(s, 0, 2);
	sim_run_for(sc->sim, 4 * SC_SEC);
	e->epoch_ceiling = e->sb->epoch_ceiling = e->sb->recorded = e->mark = ceiling;
	SC_RC(sim_run_until(sc->sim, is_told, e, sim_now_ns(sc->sim) + SC_SEC));
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	without_each(s, expect_two);
	stage_close(s);
}

/* The copy has a pool that is gone, and lacks a new one. */
void
scene_restored_pools(uint64_t seed)
{
	struct stage *s = stage_open(seed, 4, 1, redundant, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3);
	struct mem_disk *copy;

	SC_RC(sc_pool_create(sc, "old", 32 << 20, 0));
	copy = copy_while_stopped(s, node);
	SC_RC(sc_admin(sc, sc_pool_destroy_co, "old"));
	SC_RC(sc_pool_create(sc, "new", 48 << 20, 0));
	put_all(s, 0, 2);
	revert(s, node, copy);
	sc_start(sc, node);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	SC_CHECK(sc_wait_whole(sc, "new", 60 * SC_SEC));
	SC_CHECK(sc->nodes[node].engine->sb->pool_nr == 2);
	without_each(s, expect_two);
	stage_close(s);
}

static bool
deaf_joins(const struct sim_net_msg *msg, void *stage)
{
	return msg->from_node == ((struct stage *)stage)->deaf && sc_msg_has(msg, OPC_MS_JOIN, 0);
}

/* More ranks than the redundancy covers. Neither serves and nothing is discarded, so one of them
 * can still get its newer storage back. */
void
scene_two_restored(uint64_t seed)
{
	struct stage *s = stage_open(seed, 5, 1, redundant, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t a, b;
	struct mem_disk *old_a, *old_b, *new_a;

	a = node_of(s, 3);
	b = node_of(s, 4);
	put_all(s, 0, 1);
	old_a = copy_while_stopped(s, a);
	old_b = copy_while_stopped(s, b);
	put_all(s, 0, 2);
	sim_run_for(sc->sim, 2 * SC_SEC);
	sc_stop(sc, a);
	new_a = copy_of(s, a);
	sc_restore(sc, a, old_a);
	revert(s, b, old_b);
	s->deaf = a;
	sim_net_lose_if(sc->sn, deaf_joins, s);
	sc_start(sc, b);
	sim_run_for(sc->sim, seed % 2 * 500 * SC_MS);
	sc_start(sc, a);
	sim_run_for(sc->sim, (1 - seed % 2) * 2500 * SC_MS); /* it runs, and has not been judged */
	sim_net_lose_if(sc->sn, NULL, NULL);
	sim_run_for(sc->sim, 15 * SC_SEC);
	SC_CHECK(!serves(sc, a) && !serves(sc, b));
	SC_CHECK(sc_finding_nr(sc, "storage_outdated", SC_ANY_NODE) == 2);
	revert(s, a, new_a);
	sc_start(sc, a);
	sim_run_for(sc->sim, 5 * SC_SEC);
	SC_CHECK(serves(sc, a));
	accept_storage(sc, b); /* needed if the first one was marked down before it */
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	accept_loss(sc);
	without_each(s, expect_two);
	stage_close(s);
}

/* Two ranks return from copies of different ages, and one has joined when the other is accepted. If
 * it has the older copy, it empties its shards, and with them the cells of aggregated stripes. */
static void
restored_in_turn(uint64_t seed, uint32_t first_idx)
{
	static const daos_oclass_id_t coded = OC_EC_2P1G1;
	struct stage *s = stage_open(seed, 5, 1, &coded, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	const uint32_t nodes[] = {node_of(s, 3), node_of(s, 4)};
	struct mem_disk *copies[2];

	cont_add(sc, "one", 1);
	cont_add(sc, "two", 2);
	for (uint8_t piece = 0; piece < 3; piece++)
		pieces_write(s, piece);
	sim_run_for(sc->sim, OVERWRITE_WAIT_NS + 7 * SC_SEC);
	SC_CHECK(sc->nodes[nodes[0]].engine->targets[0].ec.stats.folded_nr > 0);
	put_all(s, 0, 1);
	for (uint32_t i = 0; i < 2; i++) {
		sim_run_for(sc->sim, 4 * SC_SEC);
		copies[i] = copy_of(s, nodes[i]);
		put_all(s, 0, 1);
	}
	for (uint32_t i = 0; i < 2; i++) {
		sim_run_for(sc->sim, 8 * SC_SEC);
		revert(s, nodes[i], copies[i]);
	}
	for (uint32_t i = 0; i < 2; i++)
		sc_start(sc, nodes[i]);
	sim_run_for(sc->sim, 15 * SC_SEC);
	for (uint32_t i = 0; i < 2; i++) {
		accept_storage(sc, nodes[i ^ first_idx]);
		sim_run_for(sc->sim, 5 * SC_SEC);
		SC_CHECK(serves(sc, nodes[i ^ first_idx]));
	}
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	SC_CHECK(is_unclean(sc, "one") && !is_unclean(sc, "two"));
	accept_loss(sc);
	expect_pieces(s);
	without_each(s, expect_pieces);
	stage_close(s);
}

void
scene_restored_in_turn(uint64_t seed)
{
	restored_in_turn(seed, 0);
	restored_in_turn(seed, 1);
}

/* As EC aggregation does, which needs no lease to begin. */
static int co_fn
draw_epoch(void *arg)
{
	struct target *t = arg;
	uint64_t epoch;

	return obj_epoch_next(&t->objs, &epoch);
}

/* The rank had the only copy of some writes, because another one was down. When an administrator
 * accepts their loss, the other rank's data wins over the older copy. */
void
scene_restored_beside_down(uint64_t seed)
{
	struct stage *s = stage_open(seed, 5, 1, redundant, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3), down = node_of(s, 4);
	struct mem_disk *copy;

	put_all(s, 0, 1);
	copy = copy_while_stopped(s, node);
	put_all(s, 0, 2);
	sc_crash(sc, down);
	SC_CHECK(sc_wait_one_lacks(sc, "tank", 20 * SC_SEC));
	/* The pool goes on without it. Otherwise it would supply everything, and nobody would ask.
	 */
	sc_use(sc, 0);
	SC_RC(daos_cont_create_snap(sc->clients[0].coh, &(daos_epoch_t){0}, NULL, NULL));
	revert(s, node, copy);
	sc_start(sc, node);
	sc_start(sc, down);
	sim_run_for(sc->sim, 15 * SC_SEC);
	(void)xs_call(sc->nodes[node].engine->targets->xs, draw_epoch,
		      sc->nodes[node].engine->targets);
	sim_run_for(sc->sim, 5 * SC_SEC);
	SC_CHECK(!serves(sc, node) && sc_finding_nr(sc, "storage_outdated", node) == 1);
	accept_storage(sc, node);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	accept_loss(sc);
	without_each(s, expect_two);
	stage_close(s);
}

static void
expect_values(struct stage *s)
{
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++)
		expect(o, DAOS_TX_NONE, o->value, "after the loss was accepted");
}

static void
other_pool_create(struct stage *s)
{
	struct daos_prop_entry rd_fac = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	daos_handle_t poh;

	SC_RC(sc_pool_create(&s->sc, "other", 32 << 20, 0));
	sc_use(&s->sc, 0);
	SC_RC(daos_pool_connect("other", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	SC_RC(daos_cont_create_with_label(
	    poh, "other", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &rd_fac}, NULL, NULL));
	SC_RC(daos_pool_disconnect(poh, NULL));
}

/* A rank is given up for the older copy of one that is down, and then returns from a backup. That
 * has writes which were given up, so it must not count. Another pool may still need the backup. */
static void
given_up_restored(uint64_t seed, bool other_pool)
{
	struct stage *s = stage_open(seed, 5, 1, redundant, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	const uint32_t node = node_of(s, 3), down = node_of(s, 4);
	struct mem_disk *copy;
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	for (struct obj *o = s->objs; o < s->objs + OBJ_NR; o++) {
		uint32_t nodes[SC_ENGINES_MAX];

		sc_members(sc, o->oid, &v.dkey, nodes);
		o->value = (1u << nodes[0] | 1u << nodes[1]) == (1u << node | 1u << down) ? 1 : 3;
	}
	if (other_pool)
		other_pool_create(s);
	put_all(s, 0, 1);
	sc_crash(sc, down);
	put_all(s, 0, 2);
	sim_run_for(sc->sim, 4 * SC_SEC);
	copy = copy_of(s, node);
	put_all(s, 0, 3);
	sim_run_for(sc->sim, 4 * SC_SEC);
	revert(s, node, copy);
	sim_run_for(sc->sim, 10 * SC_SEC);
	SC_RC(sc_targets(sc, "tank", TARGETS_EXCLUDE, 1u << node, true, 60 * SC_SEC));
	sc_use(sc, 0);
	SC_RC(daos_cont_status_clear(sc->clients[0].coh, NULL));
	sc_start(sc, node);
	sim_run_for(sc->sim, 15 * SC_SEC);

	SC_CHECK(serves(sc, node) == !other_pool);
	accept_storage(sc, node);
	sim_run_for(sc->sim, 5 * SC_SEC);
	sc_start(sc, down);
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC) && sc_wait_rebuilt(sc, "tank", 120 * SC_SEC));
	sc_use(sc, 0);
	SC_RC(daos_cont_status_clear(sc->clients[0].coh, NULL));
	expect_values(s);
	SC_RC(sc_targets(sc, "tank", TARGETS_REINTEGRATE, 1u << node, false, 60 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(sc, "tank", 120 * SC_SEC));
	SC_CHECK(!other_pool || sc_wait_whole(sc, "other", 60 * SC_SEC));
	without_each(s, expect_values);
	stage_close(s);
}

void
scene_given_up_restored(uint64_t seed)
{
	given_up_restored(seed, false);
	given_up_restored(seed, true);
}

static bool
knows_outdated(void *arg)
{
	const struct engine *e = arg;

	return e->outdated_mark != 0;
}

/* The machine vanishes and is back at once, so the others answer over connections that are dead. */
void
scene_restored_at_once(uint64_t seed)
{
	struct stage *s = stage_open(seed, 3, 1, redundant, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	struct mem_disk *copy = copy_while_stopped(s, 0);

	put_all(s, 0, 2);
	sim_run_for(sc->sim, 5 * SC_SEC);
	sim_net_node_down(sc->sn, 0, true);
	revert(s, 0, copy);
	sc_start(sc, 0);
	SC_RC(sim_run_until(sc->sim, knows_outdated, sc->nodes[0].engine,
			    sim_now_ns(sc->sim) + 15 * SC_SEC));
	SC_CHECK(sc->nodes[0].engine->mgmt == NULL);
	sim_run_for(sc->sim, 10 * SC_SEC);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	without_each(s, expect_two);
	stage_close(s);
}

/* With the vote of the outdated replica, one that has missed a new pool would become the leader. */
void
scene_restored_replica(uint64_t seed)
{
	struct stage *s = stage_open(seed, 3, 1, redundant, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	struct mem_disk *copy = copy_while_stopped(s, 0);
	struct sc_whole whole;

	put_all(s, 0, 2);
	sim_run_for(sc->sim, 2 * SC_SEC);
	SC_RC(sc_pool_create(sc, "gone", 32 << 20, 0));
	sc_stop(sc, 1);
	sim_run_for(sc->sim, 5 * SC_SEC);
	sc_pool_set(sc, "gone", DAOS_PROP_PO_SPACE_RB, 1);
	sc_crash(sc, 2);
	revert(s, 0, copy);
	sc_start(sc, 1);
	sim_run_for(sc->sim, SC_SEC);
	sc_start(sc, 0);
	SC_CHECK(sc_ask_whole(sc, "tank", &whole) == -DER_TIMEDOUT);
	sc_start(sc, 2);
	sim_run_for(sc->sim, 10 * SC_SEC);
	accept_storage(sc, 0); /* engine 1 was down while engine 0 had the newest data */
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	accept_loss(sc);
	without_each(s, expect_two);
	stage_close(s);
}

/* The outdated replica starts long before the only engine that can tell. That one has a replica, or
 * has none and runs beside a replica that knows nothing. */
void
scene_restored_first(uint64_t seed)
{
	struct stage *s = stage_open(seed, 4, 1, redundant, 1, OBJ_NR);
	struct sc *sc = &s->sc;
	uint32_t with[4] = {0}, nr = 0, without = 0;
	struct mem_disk *copy;
	struct sc_whole whole;

	put_all(s, 0, 1);
	for (uint32_t n = 0; n < 4; n++)
		*(sc->nodes[n].engine->mgmt != NULL ? &with[nr++] : &without) = n;
	if (seed % 2 == 0)
		sc_stop(sc, with[1]);
	copy = copy_of(s, with[0]);
	for (int round = 0; round < 2;
	     round++) { /* an engine stores the marks with its next write */
		put_all(s, 0, 2);
		sim_run_for(sc->sim, 2 * SC_SEC);
	}
	sc_crash(sc, with[2]);
	revert(s, with[0], copy);
	if (seed % 2 == 1)
		sc_crash(sc, with[1]);
	sc_crash(sc, without);
	sc_start(sc, with[0]);
	sim_run_for(sc->sim, 5 * SC_SEC);
	if (seed % 2 == 0)
		sc_start(sc, without);
	sim_run_for(sc->sim, SC_SEC);
	sc_start(sc, with[1]);
	SC_CHECK(sc_ask_whole(sc, "tank", &whole) == -DER_TIMEDOUT);
	SC_CHECK(sc->nodes[with[0]].engine->mgmt == NULL);
	sc_start(sc, with[2]);
	if (seed % 2 == 1)
		sc_start(sc, without);
	sim_run_for(sc->sim, 10 * SC_SEC);
	SC_CHECK(sc_finding_nr(sc, "service_outdated", SC_ANY_NODE) == 0);
	accept_storage(sc, with[0]);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	accept_loss(sc);
	if (seed % 2 == 1)
		without_each(s, expect_two);
	stage_close(s);
}

/* The only replica of the service is on the restored rank. */
void
scene_restored_service(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 2, .target_nr = 1, .client_nr = 1};
	struct stage stage = {0}, *s = &stage;
	struct sc *sc = &s->sc;
	struct mem_disk *old, *new;

	sc_open(sc, &conf);
	SC_CHECK(sc_wait_joined(sc, 20 * SC_SEC));
	SC_RC(sc_pool_create(sc, "tank", 32 << 20, 0));
	old = copy_while_stopped(s, 0);
	SC_RC(sc_pool_create(sc, "new", 32 << 20, 0));
	sim_run_for(sc->sim, 5 * SC_SEC);
	sc_stop(sc, 0);
	new = copy_of(s, 0);
	sc_restore(sc, 0, old);
	sc_start(sc, 0);
	sim_run_for(sc->sim, 10 * SC_SEC);
	SC_CHECK(!serves(sc, 0) && !serves(sc, 1));
	SC_CHECK(sc_finding_nr(sc, "service_outdated", 1) == 1);
	revert(s, 0, new);
	sc_start(sc, 0);
	SC_CHECK(sc_wait_whole(sc, "new", 60 * SC_SEC));
	sc_close(sc);
}

void
scene_restored_whole(uint64_t seed)
{
	struct stage *s = stage_open(seed, 4, 1, redundant, 2, OBJ_NR);
	struct sc *sc = &s->sc;
	struct mem_disk *copies[4];

	put_all(s, 0, 2);
	sim_run_for(sc->sim, sim_rand_below(sc->sim, 3 * SC_SEC));
	for (uint32_t i = 0; i < 4; i++)
		copies[i] = copy_of(s, i);
	put_all(s, 0, 3);
	sim_run_for(sc->sim, 20 * SC_SEC);
	for (uint32_t i = 0; i < 4; i++)
		revert(s, i, copies[i]);
	for (uint32_t i = 0; i < 4; i++)
		sc_start(sc, i);
	SC_CHECK(sc_wait_whole(sc, "tank", 20 * SC_SEC));
	SC_CHECK(sc_finding_nr(sc, NULL, SC_ANY_NODE) == 0);
	expect_two(s);
	stage_close(s);
}

/* One data member of a stripe returns to a copy from before an EC aggregation, and the other one
 * loses its disk. The parity then fits no cell that is left, and the second cell is lost. */
static struct stage *
stage_with_lost_stripe(uint64_t seed)
{
	enum { PARITY, REVERTED, WIPED };
	static uint8_t cells[2 * CELL_REC];
	const struct sc_conf conf = {
	    .seed = seed, .engine_nr = 5, .target_nr = 1, .client_nr = CLIENT_NR};
	struct stage *s = stage_open_without_checksums(&conf, 1, OC_EC_2P1G1);
	struct sc *sc = &s->sc;
	uint32_t nodes[SC_ENGINES_MAX];
	struct mem_disk *copy;
	daos_key_t dkey;

	d_iov_set(&dkey, "cells", 5);
	sc_members(sc, s->objs[0].oid, &dkey, nodes);
	SC_CHECK(sc_wait_replicas(sc, 5, 60 * SC_SEC));
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, 0, sizeof(cells), cells));
	copy = copy_while_stopped(s, nodes[REVERTED]);
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, 0, 100, cells));
	sim_run_for(sc->sim, 60 * SC_SEC);
	SC_CHECK(sc_folded_nr(sc) > 0);
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, 0, 100, cells)); /* it awaits the next one */
	revert(s, nodes[REVERTED], copy);
	sc_crash(sc, nodes[WIPED]);
	sc_wipe(sc, nodes[WIPED]);
	sc->nodes[nodes[WIPED]].replace = true;
	sc_start(sc, nodes[REVERTED]);
	sc_start(sc, nodes[WIPED]);
	sim_run_for(sc->sim, 15 * SC_SEC);
	accept_storage(sc, nodes[REVERTED]);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	sc_use(sc, 0);
	SC_RC(daos_cont_status_clear(sc->clients[0].coh, NULL));
	return s;
}

/* Without checksums only an aggregation replaces such parity. None can succeed here, so health must
 * not go on telling the operator to wait for a repair. */
void
scene_stripe_lost(uint64_t seed)
{
	struct stage *s = stage_with_lost_stripe(seed);
	uint8_t byte;

	sim_run_for(s->sc.sim, 60 * SC_SEC);
	SC_CHECK(sc_finding_nr(&s->sc, "data_corrupt", SC_ANY_NODE) == 0);
	SC_CHECK(cells_io(s->objs, 1, DAOS_TX_NONE, false, CELL_REC, 1, &byte) == -DER_DATA_LOSS);
	stage_close(s);
}

static void
expect_joint_stripes(struct stage *s)
{
	static uint8_t cells[8 * CELL_REC];

	SC_RC(cells_io(s->objs, 1, DAOS_TX_NONE, false, 0, sizeof(cells), cells));
	for (uint32_t i = 0; i < sizeof(cells); i++)
		SC_CHECK(cells[i] == i / CELL_REC + 1);
}

static void
joint_cells_write(struct stage *s, uint32_t first, uint32_t nr)
{
	static uint8_t cells[8 * CELL_REC];

	for (uint32_t i = 0; i < nr * CELL_REC; i++)
		cells[i] = first + i / CELL_REC + 1;
	SC_RC(cells_io(s->objs, 0, DAOS_TX_NONE, true, first * CELL_REC, nr * CELL_REC, cells));
}

/* One update makes the parity of two stripes. Two data members return to older copies, and only the
 * second stripe loses its parity, because the update did not reach them there. It must get new. */
void
scene_second_parity_lost(uint64_t seed)
{
	const struct sc_conf conf = {
	    .seed = seed, .engine_nr = 5, .target_nr = 1, .client_nr = CLIENT_NR};
	struct stage *s = stage_open_without_checksums(&conf, 1, OC_EC_4P1G1);
	struct sc *sc = &s->sc;
	uint32_t nodes[SC_ENGINES_MAX], *reverted = nodes + 2;
	static uint8_t stripe[4 * CELL_REC];
	struct mem_disk *copies[2];
	daos_key_t dkey;
	int rc;

	d_iov_set(&dkey, "cells", 5);
	sc_members(sc, s->objs[0].oid, &dkey, nodes);
	SC_CHECK(sc_wait_replicas(sc, 5, 60 * SC_SEC));
	joint_cells_write(s, 5, 3);
	joint_cells_write(s, 0, 5);
	sim_run_for(sc->sim, 2 * SC_SEC); /* the copies must have the commit */
	for (uint32_t i = 0; i < 2; i++)
		copies[i] = copy_of(s, reverted[i]);
	sim_run_for(sc->sim, 30 * SC_SEC);
	put_all(s, 0, 1);
	sim_run_for(sc->sim, 5 * SC_SEC);
	for (uint32_t i = 0; i < 2; i++)
		revert(s, reverted[i], copies[i]);
	for (uint32_t i = 0; i < 2; i++)
		sc_start(sc, reverted[i]);
	sim_run_for(sc->sim, 15 * SC_SEC);
	for (uint32_t i = 0; i < 2; i++)
		accept_storage(sc, reverted[i]);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	sc_use(sc, 0);
	SC_RC(daos_cont_status_clear(sc->clients[0].coh, NULL));
	sim_run_for(sc->sim, 20 * SC_SEC);
	SC_CHECK(sc_finding_nr(sc, "data_corrupt", SC_ANY_NODE) == 0);
	/* This is beyond the redundancy, so a member that has emptied its shard loses its cell. */
	rc = cells_io(s->objs, 1, DAOS_TX_NONE, false, 4 * CELL_REC, sizeof(stripe), stripe);
	SC_CHECK(rc == 0 || rc == -DER_DATA_LOSS);
	CODE_PROBE("second-stripe-survives", rc == 0);
	if (rc == 0)
		without_each(s, expect_joint_stripes);
	stage_close(s);
}

/* A write to that group begins after the loss, and its reply is lost. The repeated request must
 * succeed, although one from before the loss might be incomplete. */
void
scene_repeated_after_loss(uint64_t seed)
{
	struct stage *s = stage_with_lost_stripe(seed);

	put_all(s, 0, 1); /* the client learns the map */
	spawn_writers(s, 2, false);
	cut_client(s, false, true);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	expect_all(s, DAOS_TX_NONE, 2, "while its writer has no reply");
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	SC_RC(s->objs[0].rc);
	stage_close(s);
}
