/*
 * A crowd writes one array without a pause, as the ranks of a job write a shared file. Whoever
 * reads it, or asks for its size, meets changes under way all the time. It must get its answer soon
 * all the same, and everything in it that was acknowledged before.
 */
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "proto/object/dtx_proto.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"

enum {
	ENGINE_NR = 3,
	CLIENT_NR = 4, /* the first one reads */
	WRITERS_MAX = 300,
	CELL_RECS = 128 * 1024, /* by default */
	READS = 4,
};

/* Writer n counts in record n; the last one appends its counts instead. */
struct crowd {
	struct sc sc;
	daos_handle_t oh[CLIENT_NR];
	uint32_t writer_nr;
	uint64_t counted[WRITERS_MAX]; /* acknowledged */
	bool enough;
};

struct writer {
	struct crowd *crowd;
	uint32_t n;
};

static uint32_t
client_of(uint32_t writer)
{
	return 1 + writer % (CLIENT_NR - 1);
}

static int co_fn
transfer(daos_handle_t oh, bool write, uint64_t idx, uint64_t nr, uint64_t *recs)
{
	daos_range_t range = {.rg_idx = idx, .rg_len = nr};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, recs, nr * sizeof(*recs));
	return (write ? daos_array_write : daos_array_read)(oh, DAOS_TX_NONE, &iod, &sgl, NULL);
}

static void co_fn
writer_run(void *arg)
{
	const struct writer *w = arg;
	struct crowd *c = w->crowd;

	for (uint64_t count = 1; !c->enough; count++) {
		uint64_t idx = w->n + 1 < c->writer_nr ? w->n : w->n + count - 1;

		SC_RC(transfer(c->oh[client_of(w->n)], true, idx, 1, &count));
		c->counted[w->n] = count;
	}
}

static void co_fn
ask_size(struct crowd *c)
{
	uint64_t least = c->writer_nr - 1 + c->counted[c->writer_nr - 1];
	daos_size_t size;

	SC_RC(daos_array_get_size(c->oh[0], DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size >= least && size <= c->writer_nr + c->counted[c->writer_nr - 1]);
}

static void co_fn
read_counts(struct crowd *c)
{
	uint64_t least[WRITERS_MAX], got[WRITERS_MAX] = {0};

	memcpy(least, c->counted, sizeof(least));
	SC_RC(transfer(c->oh[0], false, 0, c->writer_nr - 1, got));
	for (uint32_t n = 0; n + 1 < c->writer_nr; n++)
		SC_CHECK(got[n] >= least[n] && got[n] <= c->counted[n] + 1);
}

static void co_fn
reader_run(void *arg)
{
	struct crowd *c = arg;

	for (uint32_t n = 0; n < c->writer_nr; n++)
		while (c->counted[n] == 0)
			co_sleep_ns(SC_MS);
	for (int i = 0; i < READS; i++) {
		ask_size(c);
		read_counts(c);
	}
	c->enough = true;
}

static struct crowd *
crowd_open(uint64_t seed, daos_oclass_id_t class, uint64_t chunk_recs)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = CLIENT_NR};
	struct crowd *c = calloc(1, sizeof(*c));

	SC_CHECK(c != NULL);
	sc_open_tank(&c->sc, &conf, 64 << 20, 64 << 20);
	sc_connect(&c->sc, "tank", "shared", NULL);
	for (uint32_t i = 0; i < CLIENT_NR; i++) {
		daos_handle_t coh = c->sc.clients[i].coh;
		daos_obj_id_t oid = {.lo = seed};

		sc_use(&c->sc, i);
		SC_RC(daos_array_generate_oid(coh, &oid, false, class, 0, 0));
		SC_RC(daos_array_open_with_attr(coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 8, chunk_recs,
						&c->oh[i], NULL));
	}
	return c;
}

static void
crowd_close(struct crowd *c)
{
	for (uint32_t i = 0; i < CLIENT_NR; i++) {
		sc_use(&c->sc, i);
		SC_RC(daos_array_close(c->oh[i], NULL));
	}
	sc_disconnect(&c->sc);
	sc_close(&c->sc);
	free(c);
}

static void
run(uint64_t seed, daos_oclass_id_t class, uint32_t writer_nr, uint64_t disk_ns, uint64_t limit_ns)
{
	struct crowd *c = crowd_open(seed, class, 64); /* several chunks: several leaders */
	struct writer writers[WRITERS_MAX];

	c->writer_nr = writer_nr;
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		mem_disk_latency(c->sc.nodes[i].disk, disk_ns, disk_ns * (i + 1), disk_ns);
	for (uint32_t n = 0; n < writer_nr; n++) {
		writers[n] = (struct writer){c, n};
		sc_spawn(&c->sc, client_of(n), writer_run, &writers[n]);
	}
	sc_spawn(&c->sc, 0, reader_run, c);
	SC_CHECK(sc_join(&c->sc, limit_ns));
	crowd_close(c);
}

static void
copies(uint64_t seed)
{
	run(seed, OC_RP_3G1, 30, SC_MS / 5, 200 * SC_MS);
}

static void
coded(uint64_t seed)
{
	run(seed, OC_EC_2P1G1, 30, SC_MS / 5, 200 * SC_MS);
}

/* More are undecided at a time than a read remembers. */
static void
slow_disks(uint64_t seed)
{
	run(seed, OC_RP_3G1, WRITERS_MAX, 10 * SC_MS, 2 * SC_SEC);
}

static bool
no_abort(const struct sim_net_msg *msg, void *arg)
{
	SC_CHECK(!sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ABORT));
	return false;
}

/* A client whom the leader knows writes to a member that does not. Attempts that came to nothing
 * are cleared away one by one: a job's ranks would queue for that. */
static void
newcomers(uint64_t seed)
{
	struct crowd *c = crowd_open(seed, OC_EC_2P1G1, 2 * CELL_RECS);

	sim_net_lose_if(c->sc.sn, no_abort, NULL);
	for (uint32_t i = 0; i < CLIENT_NR; i++) {
		sc_use(&c->sc, i);
		SC_RC(transfer(c->oh[i], true, i, 1, &seed));
		SC_RC(transfer(c->oh[i], true, CELL_RECS + i, 1, &seed));
	}
	crowd_close(c);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"copies", copies},
						 {"coded", coded},
						 {"slow_disks", slow_disks},
						 {"newcomers", newcomers},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
