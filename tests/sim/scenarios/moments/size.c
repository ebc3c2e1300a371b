/* Scenes about pools that grow, and systems that shrink. */
#include <string.h>

#include "moments.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

enum { NVME_BYTES = 8 << 20, CHUNK = 256 << 10, OBJ_NR = 24, ROUNDS = 4 };

static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1};

static int
resize(struct stage *s, uint64_t nvme_bytes)
{
	return sc_resize(&s->sc, "tank", nvme_bytes + (64 << 20), nvme_bytes, 60 * SC_SEC);
}

static bool
all_have(struct stage *s, uint64_t nvme_bytes)
{
	for (uint32_t node = 0; node < s->sc.conf.engine_nr; node++) {
		struct hnode *n = pool_tab_first(&s->sc.nodes[node].engine->targets[0].pools);
		const struct pool_shard *shard = container_of(n, struct pool_shard, node);

		if (shard->state != POOL_SHARD_OPEN ||
		    vos_pool_is_smaller(shard->vos, nvme_bytes + (64 << 20), nvme_bytes))
			return false;
	}
	return true;
}

/* Writes from *rec on until the pool is full. */
static void
fill(struct stage *s, uint32_t *rec)
{
	static uint8_t buf[CHUNK];
	uint32_t first = *rec;
	int rc;

	while ((rc = cells_io(s->objs, 0, DAOS_TX_NONE, true, *rec, CHUNK, buf)) == 0)
		*rec += CHUNK;
	SC_CHECK(rc == -DER_NOSPACE && *rec - first > NVME_BYTES / 2);
}

struct busy {
	struct stage *s;
	uint32_t first; /* of the objects that it writes: every WRITER_NR-th */
	uint32_t value;
	bool enough;
	uint64_t longest_ns;
};

enum { WRITER_NR = 4 };

static void co_fn
busy_writer(void *arg)
{
	struct busy *b = arg;

	while (!b->enough) {
		b->value++;
		for (uint32_t i = b->first; i < OBJ_NR; i += WRITER_NR) {
			uint64_t begin = sim_now_ns(b->s->sc.sim);

			SC_RC(put(&b->s->objs[i], 0, DAOS_TX_NONE, 0, b->value));
			if (sim_now_ns(b->s->sc.sim) - begin > b->longest_ns)
				b->longest_ns = sim_now_ns(b->s->sc.sim) - begin;
		}
	}
}

/* No write fails, and none waits for a timeout. */
static void
grow_under_writers(struct stage *s, uint64_t size)
{
	struct busy busy[WRITER_NR];

	for (uint32_t i = 0; i < WRITER_NR; i++) {
		busy[i] = (struct busy){.s = s, .first = i};
		sc_spawn(&s->sc, 0, busy_writer, &busy[i]);
	}
	sim_run_for(s->sc.sim, 20 * SC_MS);
	SC_RC(resize(s, size));
	for (uint32_t i = 0; i < WRITER_NR; i++)
		busy[i].enough = true;
	SC_CHECK(all_have(s, size) && sc_join(&s->sc, 30 * SC_SEC));
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		expect(&s->objs[i], DAOS_TX_NONE, busy[i % WRITER_NR].value, "after growing");
		SC_CHECK(busy[i % WRITER_NR].longest_ns < SC_SEC);
	}
}

static void co_fn
busy_truncator(void *arg)
{
	static uint8_t byte;
	struct busy *b = arg;
	const daos_handle_t coh = b->s->sc.clients[0].coh;
	daos_obj_id_t oid = {.lo = 1000 + b->first};
	daos_array_iod_t iod = {.arr_nr = 1,
				.arr_rgs = &(daos_range_t){.rg_idx = 20ull * CHUNK, .rg_len = 1}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){&byte, 1, 1}};
	daos_handle_t oh;
	daos_size_t size;

	SC_RC(daos_array_generate_oid(coh, &oid, false, OC_RP_2GX, 0, 0));
	SC_RC(daos_array_open_with_attr(coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1, CHUNK, &oh, NULL));
	while (!b->enough) {
		const uint64_t begin = sim_now_ns(b->s->sc.sim);

		SC_RC(daos_array_write(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
		SC_RC(daos_array_set_size(oh, DAOS_TX_NONE, ++b->value, NULL));
		SC_RC(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size == b->value);
		SC_CHECK(sim_now_ns(b->s->sc.sim) - begin < 3 * SC_SEC);
	}
	SC_RC(daos_array_close(oh, NULL));
}

/* A target reopens its shard to grow, once all operations have left it. A truncation is one of
 * them, and must not go on sending requests to that shard. */
void
scene_grown_truncating(uint64_t seed)
{
	struct stage *s = stage_open_with(seed, 4, 1, classes, 2, OBJ_NR, NVME_BYTES);
	struct busy busy[WRITER_NR];

	for (uint32_t i = 0; i < WRITER_NR; i++) {
		busy[i] = (struct busy){.s = s, .first = i};
		sc_spawn(&s->sc, 0, busy_truncator, &busy[i]);
	}
	for (uint64_t n = 2; n < 2 + ROUNDS; n++) {
		sim_run_for(s->sc.sim, 20 * SC_MS);
		SC_RC(resize(s, n * NVME_BYTES));
	}
	for (uint32_t i = 0; i < WRITER_NR; i++)
		busy[i].enough = true;
	SC_CHECK(sc_join(&s->sc, 30 * SC_SEC));
	stage_close(s);
}

/* A full pool grows under writers; then while a rank is down; then the request is cut short by the
 * end of a rank, and repeated. */
void
scene_grown(uint64_t seed)
{
	struct stage *s = stage_open_with(seed, 4, 1, classes, 2, OBJ_NR, NVME_BYTES);
	uint64_t size = 1ull << 39;
	uint32_t rec = 0, node = seed % 4;

	fill(s, &rec);
	SC_CHECK(resize(s, size) == -DER_NOSPACE);
	grow_under_writers(s, 2 * NVME_BYTES);
	fill(s, &rec);
	size = NVME_BYTES;
	SC_CHECK(resize(s, size) == -DER_INVAL);

	sc_crash(&s->sc, node);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	put_all(s, 0, 7);
	size = 3 * NVME_BYTES;
	SC_RC(resize(s, size));
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC) && all_have(s, size));

	for (uint32_t round = 0; round < ROUNDS; round++) {
		struct mem_disk *disk = s->sc.nodes[node].disk;

		size += NVME_BYTES;
		mem_disk_stop_at(disk, mem_disk_writes(disk) + 1 + (seed + 7 * round) % 28);
		(void)resize(s, size);
		sc_crash(&s->sc, node);
		sc_start(&s->sc, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
		SC_RC(resize(s, size));
		SC_CHECK(all_have(s, size));
	}
	expect_all(s, DAOS_TX_NONE, 7, "after the crashes");
	fill(s, &rec);
	stage_close(s);
}

static int co_fn
remove_co(struct sc *sc, void *rank)
{
	Mgmt__SystemRemoveReq req = MGMT__SYSTEM_REMOVE_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	int rc;

	req.ranks = rank;
	req.n_ranks = 1;
	rc = ms_call(sc->admin_ms, OPC_MS_SYSTEM_REMOVE, &req.base,
		     &mgmt__system_remove_rep__descriptor, &msg,
		     xs_now_ns(sc->admin_xs) + 60 * SC_SEC);
	if (rc != 0)
		return rc;
	rc = ((Mgmt__SystemRemoveRep *)msg)->status;
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

/* A drained rank and a lost one leave, both with replicas of the service. What is left survives the
 * loss of one more, and makes snapshots. */
void
scene_removed(uint64_t seed)
{
	struct stage *s = stage_open(seed, 6, 1, classes, 2, OBJ_NR);
	uint32_t drained = seed % 3, lost = (seed + 1) % 3;
	uint32_t drained_node = node_of(s, drained), lost_node = node_of(s, lost);
	daos_epoch_t epoch;

	put_all(s, 0, 1);
	SC_CHECK(sc_admin(&s->sc, remove_co, &drained) == -DER_BUSY);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << drained_node, false, 20 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	SC_RC(sc_admin(&s->sc, remove_co, &drained));
	SC_RC(sc_admin(&s->sc, remove_co, &drained));
	sc_crash(&s->sc, drained_node);
	SC_CHECK(sc_wait_replicas(&s->sc, 3, 60 * SC_SEC));

	sc_crash(&s->sc, lost_node);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	SC_CHECK(sc_admin(&s->sc, remove_co, &lost) == -DER_BUSY);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << lost_node, false, 20 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	SC_RC(sc_admin(&s->sc, remove_co, &lost));
	SC_CHECK(sc_wait_replicas(&s->sc, 3, 60 * SC_SEC));
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));

	sc_crash(&s->sc, node_of(s, (seed + 2) % 3));
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	expect_all(s, DAOS_TX_NONE, 1, "without three");
	put_all(s, 0, 2);
	sc_use(&s->sc, 0);
	SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &epoch, NULL, NULL));
	stage_close(s);
}
