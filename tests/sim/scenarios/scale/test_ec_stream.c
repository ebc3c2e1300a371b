/*
 * Calls that are longer than a cell and shorter than a stripe (src/server/ec/request): what they
 * cost, and that their parity agrees with the data after failures at chosen moments.
 *
 *	test_sim_ec_stream [SCENE...]	SIM_RUNS, SIM_FIRST and SIM_SEED choose the seeds
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include <daos_fs.h>
#include <daos_prop.h>

#include "drives.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/pool/pool_shard.h"
#include "store/dev/mem.h"
#include "stores.h"
#include "stripes.h"

enum {
	CELL = 8192,
	MIB = 1 << 20,
	REST_S = 20,   /* until EC aggregation has encoded all replicas */
	MERGED_S = 90, /* until VOS has merged extents */
	WAIT_S = 200,
};

struct world {
	struct sc sc;
	struct stripes s;
	uint32_t nodes[SC_ENGINES_MAX]; /* stripes_members() of dkey 0 */
	uint64_t message_bytes, update_nr;
	char pool[37];
	bool loses; /* for lose_if functions */
};

static void
message_count(const struct sim_net_msg *msg, void *sc)
{
	struct world *w = container_of(sc, struct world, sc);

	if (msg->event != SIM_NET_SENT)
		return;
	w->message_bytes += msg->len;
	w->update_nr += sc_msg_has(msg, OPC_OBJ_UPDATE, 0);
}

static struct world *
world_open(struct sc_conf conf, daos_oclass_id_t class, uint32_t p, uint32_t cell, uint32_t dkey_nr,
	   bool sums)
{
	struct world *w = calloc(1, sizeof(*w));
	struct daos_prop_entry entries[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = cell},
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = p},
	    {.dpe_type = DAOS_PROP_CO_CSUM,
	     .dpe_val = sums ? DAOS_PROP_CO_CSUM_CRC32 : DAOS_PROP_CO_CSUM_OFF},
	};

	SC_CHECK(w != NULL);
	conf.target_nr = conf.client_nr = 1;
	conf.on_message = message_count;
	sc_open(&w->sc, &conf);
	SC_CHECK(sc_wait_replicas(&w->sc, 3, WAIT_S * SC_SEC));
	SC_RC(sc_pool_create(&w->sc, "tank", 24 << 20, 16 << 20));
	stores_pool(&w->sc, 0, w->pool);
	sc_connect(&w->sc, "tank", "home", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = entries});
	SC_CHECK(sc_wait_replicas(&w->sc, 2 * p + 1, WAIT_S * SC_SEC));
	stripes_open(&w->s, &w->sc, w->sc.clients[0].coh, class, dkey_nr, 2);
	stripes_members(&w->s, 0, w->nodes);
	return w;
}

/* EC_4P1 or EC_4P2, with one spare engine. */
static struct world *
small_open(uint64_t seed, uint32_t p)
{
	return world_open((struct sc_conf){.seed = seed, .engine_nr = 5 + p},
			  p == 1 ? OC_EC_4P1G1 : OC_EC_4P2G1, p, CELL, 3, true);
}

static void
world_close(struct world *w)
{
	stripes_close(&w->s);
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
}

static uint32_t
roll(struct world *w, uint32_t below)
{
	return (uint32_t)sim_rand_below(w->sc.sim, below);
}

static void
put(struct world *w, uint32_t dkey, uint32_t off, uint32_t len)
{
	len = MIN(len, w->s.dkey_bytes - off);
	if (len > 0)
		SC_RC(stripes_change(&w->s, (struct stripes_range){dkey, off, len}, STRIPES_WRITE));
}

static void
pass(struct world *w, uint32_t seconds)
{
	sim_run_for(w->sc.sim, seconds * SC_SEC);
}

/* Cut a node's power, and wait until the clients and engines know. */
static void
node_fail(struct world *w, uint32_t node)
{
	sc_crash(&w->sc, node);
	pass(w, 10);
}

static void
whole_check(struct world *w)
{
	for (uint32_t node = 0; node < w->sc.conf.engine_nr; node++)
		if (w->sc.nodes[node].engine == NULL)
			sc_start(&w->sc, node);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", WAIT_S * SC_SEC));
	stripes_check(&w->s);
	stripes_check_parity(&w->s);
	for (uint32_t i = 0; w->s.k <= 4 && i < 2 * w->s.dkey_nr; i++) {
		stripes_check_all_sets(&w->s, &w->s.now, i / 2, i % 2);
		if (w->s.snapshot.epoch != 0)
			stripes_check_all_sets(&w->s, &w->s.snapshot, i / 2, i % 2);
	}
}

/* --- costs --- */

struct cost {
	double sent, stored;
};

static struct cost
cost_so_far(struct world *w)
{
	struct sim_net_stats net;
	struct cost c = {0};

	sim_net_stats(w->sc.sn, &net);
	c.sent = (double)(net.rma_bytes + w->message_bytes);
	for (uint32_t node = 0; node < w->sc.conf.engine_nr; node++) {
		const struct pool_shard *shard = drive_shard(&w->sc, (struct drive){node}, w->pool);
		struct vos_space space;

		if (shard == NULL)
			continue;
		vos_pool_space(shard->vos, &space);
		c.stored += (double)(space.nvme_total - space.nvme_free - space.nvme_freeing);
	}
	return c;
}

/* The kernel cuts a write to a mount in two if its buffer is not aligned. */
enum order { FORWARDS, BACKWARDS, CUT };

/* Fill a dkey in calls of 1 MiB, and return what each byte has cost. */
static struct cost
stream_cost(struct world *w, uint32_t dkey, uint32_t header, enum order order)
{
	const uint32_t nr = w->s.dkey_bytes / MIB;
	const struct cost before = cost_so_far(w);
	struct cost c;

	put(w, dkey, 0, header);
	for (uint32_t i = 0; i < nr; i++) {
		const uint32_t off = header + (order == BACKWARDS ? nr - 1 - i : i) * MIB;
		const uint32_t rest = order == CUT ? 1000 : 0;

		put(w, dkey, off, MIB - rest);
		put(w, dkey, off + MIB - rest, rest);
	}
	c.sent = (cost_so_far(w).sent - before.sent) / w->s.dkey_bytes;
	pass(w, 1); /* the members learn of the last commit */
	c.stored = (cost_so_far(w).stored - before.stored) / w->s.dkey_bytes;
	printf("sim: dkey %u: each byte was sent %.2f times and takes %.2f\n", dkey, c.sent,
	       c.stored);
	return c;
}

static void
check_cheap(struct cost c)
{
	SC_CHECK(c.sent < 1.5 && c.stored < 1.22);
}

static void
costs(uint64_t seed)
{
	struct world *w =
	    world_open((struct sc_conf){.seed = seed, .engine_nr = 19, .ordered = true},
		       OC_EC_16P3G1, 3, 128 << 10, 7, true);
	struct cost c;

	check_cheap(stream_cost(w, 0, 0, FORWARDS));
	check_cheap(stream_cost(w, 1, 512, FORWARDS));
	check_cheap(stream_cost(w, 2, 0, BACKWARDS));
	check_cheap(stream_cost(w, 6, 0, CUT));
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 0);
	c = stream_cost(w, 0, 0, FORWARDS); /* it overwrites, so its deltas are useless */
	SC_CHECK(c.sent < 4.1 && c.stored > 3);
	pass(w, REST_S);
	put(w, 3, 0, MIB); /* the reply tells that the handle fills holes again */
	put(w, 3, MIB, MIB);
	SC_CHECK(sc_folded_nr(&w->sc) == 2);
	node_fail(w, w->nodes[w->s.k]);
	node_fail(w, w->nodes[1]);
	check_cheap(stream_cost(w, 4, 0, CUT));
	check_cheap(stream_cost(w, 5, 0, BACKWARDS));
	stripes_check(&w->s);
	whole_check(w);
	world_close(w);
}

static uint64_t
mtime_of(dfs_t *dfs, const char *name)
{
	struct stat st;

	SC_RC(dfs_stat(dfs, NULL, name, &st));
	return st.st_mtim.tv_sec * SC_SEC + st.st_mtim.tv_nsec;
}

/* Write the beginning of a file, and return the updates from its open to its close. */
static uint64_t
file_put(struct world *w, dfs_t *dfs, const char *name, size_t bytes)
{
	static char data[MIB];
	const uint64_t before = w->update_nr;
	dfs_obj_t *file;

	SC_RC(dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, OC_EC_4P1G1, 0, NULL,
		       &file));
	SC_RC(dfs_write(dfs, file, &(d_sg_list_t){1, 0, &(d_iov_t){data, bytes, bytes}}, 0, NULL));
	SC_RC(dfs_release(file));
	return w->update_nr - before;
}

/* In a series of files within one cell, each takes two updates, and keeps its time. */
static void
one_cell(uint64_t seed)
{
	struct world *w = small_open(seed, 1);
	const daos_handle_t poh = w->sc.clients[0].poh;
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1};
	daos_handle_t coh;
	uint64_t mtime, update_nr;
	dfs_t *dfs;

	SC_RC(dfs_cont_create_with_label(poh, "files", &attr, NULL, &coh, &dfs));
	for (char name[] = "a"; name[0] < 'm'; name[0]++)
		file_put(w, dfs, name, 110000);
	SC_CHECK(file_put(w, dfs, "m", 110000) == 2);
	SC_CHECK(file_put(w, dfs, "n", 300000) == 3); /* it outgrows the guess */
	SC_CHECK(file_put(w, dfs, "o", 300000) == 3);
	mtime = mtime_of(dfs, "m");
	node_fail(w, w->nodes[seed % 5]);
	SC_CHECK(mtime_of(dfs, "m") == mtime);
	whole_check(w);
	pass(w, MERGED_S);
	SC_CHECK(mtime_of(dfs, "m") == mtime);
	file_put(w, dfs, "m", 100);
	SC_CHECK(mtime_of(dfs, "m") > mtime);
	/* A later writer stores the time once the file outgrows the cell. */
	update_nr = file_put(w, dfs, "l", 100);
	SC_CHECK(file_put(w, dfs, "l", 300000) == update_nr + 1);
	SC_RC(dfs_umount(dfs));
	SC_RC(daos_cont_close(coh, NULL));
	world_close(w);
}

/* --- something between two calls --- */

static void
something_happens(struct world *w, uint32_t dkey, uint32_t what)
{
	const uint32_t size = stripes_size(&w->s, &w->s.now, dkey), back = 1 + roll(w, size);
	const uint32_t node = w->nodes[roll(w, w->s.k + w->s.p)];
	const struct stripes_range old = {dkey, size - back, 1 + roll(w, back)};
	const struct stripes_range ahead = {dkey, size + roll(w, 2) * roll(w, 2 * CELL), 300};

	if (what < 4) {
		SC_RC(stripes_change(&w->s, what % 2 ? old : ahead,
				     what < 2 ? STRIPES_WRITE : STRIPES_WRITE_TX));
	} else if (what < 6) {
		SC_RC(stripes_change(
		    &w->s, what == 4 ? old : (struct stripes_range){dkey, old.off, back + CELL},
		    STRIPES_PUNCH));
	} else if (what == 6) {
		SC_RC(stripes_punch_dkey(&w->s, dkey));
	} else if (what == 7) {
		SC_RC(stripes_snapshot(&w->s));
	} else if (what == 8) {
		pass(w, REST_S);
	} else if (what == 9) {
		sc_crash(&w->sc, node);
		sc_start(&w->sc, node);
	} else {
		sc_crash(&w->sc, node);
	}
}

static void
between(uint64_t seed)
{
	enum { KIND_NR = 11 };
	struct world *w = small_open(seed, 1 + seed % 2);

	for (uint32_t what = 0; what < KIND_NR; what++) {
		for (uint32_t dkey = 0; dkey < w->s.dkey_nr; dkey++) {
			SC_RC(stripes_punch_dkey(&w->s, dkey));
			put(w, dkey, 0, CELL + 1 + roll(w, CELL));
			if (dkey > 0)
				something_happens(w, dkey, roll(w, 9));
			put(w, dkey, stripes_size(&w->s, &w->s.now, dkey), CELL + 1);
		}
		something_happens(w, 0, what);
		for (uint32_t i = 0; i < 2 * w->s.dkey_nr; i++)
			put(w, i / 2, stripes_size(&w->s, &w->s.now, i / 2),
			    CELL + 1 + roll(w, 2 * CELL));
		stripes_check(&w->s);
		whole_check(w);
	}
	world_close(w);
}

static bool
lose_reply(const struct sim_net_msg *msg, void *arg)
{
	struct world *w = arg;

	w->loses |= sc_msg_has(msg, OPC_DTX_UPDATE, 0);
	if (!w->loses || msg->to_node != sc_client_node(&w->sc, 0))
		return false;
	w->loses = false;
	return true;
}

/* A repeated request must not add its delta a second time. */
static void
repeated(uint64_t seed)
{
	struct world *w = small_open(seed, 2);

	put(w, 0, 0, CELL + 100);
	sim_net_lose_if(w->sc.sn, lose_reply, w);
	put(w, 0, CELL + 100, CELL + 100);
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	put(w, 0, 2 * CELL + 200, 2 * CELL - 200);
	whole_check(w);
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 0);
	world_close(w);
}

static bool
lose_fence(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_OBJ_FENCE, 0);
}

/* A member that stores nothing of the call does not answer. It may hold an abandoned write, so the
 * call gets replicas. */
static void
unfenced(uint64_t seed)
{
	struct world *w = small_open(seed, 1 + seed % 2);

	put(w, 0, 0, 2 * CELL);
	sim_net_lose_if(w->sc.sn, lose_fence, w);
	put(w, 0, 2 * CELL, 2 * CELL);
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	stripes_check_all_sets(&w->s, &w->s.now, 0, 0);
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 1);
	whole_check(w);
	world_close(w);
}

/* A small write follows in the last cell, and is not encoded. It must not merge with the records
 * before it. */
static void
merged(uint64_t seed)
{
	struct world *w = small_open(seed, 1);

	put(w, 0, 0, 2 * CELL + 100);
	put(w, 0, 2 * CELL + 100, 100);
	pass(w, MERGED_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 0);
	whole_check(w);
	world_close(w);
}

static uint64_t
rot_rnd(void *sim)
{
	return sim_rand_u64(sim);
}

/* A member whose parity is corrupt declines, and the call is stored with replicas. */
static void
corrupt(uint64_t seed)
{
	struct world *w = small_open(seed, 2);
	const uint32_t node = w->nodes[w->s.k + seed % 2];
	char name[STORES_NAME];

	put(w, 0, 0, 2 * CELL);
	sc_stop(&w->sc, node); /* this empties its cache */
	sc_start(&w->sc, node);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", WAIT_S * SC_SEC));
	pass(w, 5);
	mem_disk_rest(w->sc.nodes[node].disk);
	pass(w, 8);
	stores_data_name(w->pool, 0, name);
	mem_disk_rot(w->sc.nodes[node].disk, name, MEM_ROT_BIT, 1, rot_rnd, w->sc.sim);
	put(w, 0, 2 * CELL, 2 * CELL);
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 1);
	whole_check(w);
	world_close(w);
}

/* --- members that are absent --- */

/* The member with the first cell fails last. It has missed nothing, and the others need its cell,
 * which is older than the parity. */
static void
last_to_fail(uint64_t seed)
{
	struct world *w = small_open(seed, 1);

	node_fail(w, w->nodes[2]);
	put(w, 0, 0, 2 * CELL);
	pass(w, 1);
	put(w, 0, 2 * CELL, 2 * CELL);
	sim_run_for(w->sc.sim, 800 * SC_MS);
	node_fail(w, w->nodes[0]);
	sc_start(&w->sc, w->nodes[0]);
	pass(w, REST_S);
	stripes_check(&w->s);
	whole_check(w);
	world_close(w);
}

/* That member returns while another cell is unreadable, so it cannot compute its own. */
static void
only_copy(uint64_t seed)
{
	struct world *w = world_open((struct sc_conf){.seed = seed, .engine_nr = 6}, OC_EC_4P1G1, 1,
				     CELL, 2, false);
	const uint32_t other = w->nodes[1];
	char name[STORES_NAME];

	put(w, 0, 0, 2 * CELL);
	put(w, 0, 2 * CELL, 2 * CELL);
	pass(w, 1);
	node_fail(w, w->nodes[0]);
	put(w, 1, 0, 100);
	sc_stop(&w->sc, other);
	mem_disk_rest(w->sc.nodes[other].disk);
	stores_data_name(w->pool, 0, name);
	SC_CHECK(mem_disk_rot(w->sc.nodes[other].disk, name, MEM_ROT_UNREADABLE, 1, rot_rnd,
			      w->sc.sim) > 0);
	sc_start(&w->sc, other);
	pass(w, REST_S);
	sc_start(&w->sc, w->nodes[0]);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", WAIT_S * SC_SEC));
	stripes_check(&w->s);
	world_close(w);
}

/* A data member misses a punch, so it must not take its old records for those of the stream. */
static void
missed_punch(uint64_t seed)
{
	struct world *w = small_open(seed, 1 + seed % 2);

	for (uint32_t dkey = 0; dkey < 2; dkey++)
		put(w, dkey, 0, 4 * CELL);
	node_fail(w, w->nodes[0]);
	SC_RC(stripes_punch_dkey(&w->s, 0));
	SC_RC(stripes_change(&w->s, (struct stripes_range){1, 0, 4 * CELL}, STRIPES_PUNCH));
	for (uint32_t i = 0; i < 4; i++)
		put(w, i / 2, i % 2 * 2 * CELL, 2 * CELL);
	whole_check(w);
	world_close(w);
}

/* One parity member misses a stream, and has to copy it from the data members. The other returns
 * later, with parity that only it has. */
static void
parity_apart(uint64_t seed)
{
	struct world *w = small_open(seed, 2);
	const uint32_t first = w->nodes[w->s.k], second = w->nodes[w->s.k + 1];

	put(w, 1, 0, CELL + 100);
	node_fail(w, second);
	for (uint32_t dkey = 0; dkey < w->s.dkey_nr; dkey++) {
		put(w, dkey, stripes_size(&w->s, &w->s.now, dkey), CELL + 100);
		/* The first stripe stays too short to be encoded during the copy. */
		put(w, dkey, stripes_size(&w->s, &w->s.now, dkey), dkey == 0 ? 100 : CELL + 100);
	}
	node_fail(w, first);
	sc_start(&w->sc, second);
	pass(w, REST_S);
	stripes_check(&w->s);
	whole_check(w);
	world_close(w);
}

/* Streams go on while a member is rebuilt elsewhere, and while it is taken back. */
static void
rebuilt(uint64_t seed)
{
	struct world *w = small_open(seed, 1 + seed % 2);
	const uint32_t node = w->nodes[seed / 2 % 2 == 0 ? 0 : w->s.k];

	for (uint32_t round = 0; round < 2; round++) {
		SC_RC(sc_targets(&w->sc, "tank", round == 0 ? TARGETS_EXCLUDE : TARGETS_REINTEGRATE,
				 1u << node, false, WAIT_S * SC_SEC));
		for (uint32_t i = 0; i < 60; i++) {
			const uint32_t dkey = roll(w, w->s.dkey_nr);

			if (stripes_size(&w->s, &w->s.now, dkey) == w->s.dkey_bytes)
				SC_RC(stripes_punch_dkey(&w->s, dkey));
			put(w, dkey, stripes_size(&w->s, &w->s.now, dkey),
			    CELL + 1 + roll(w, CELL));
			sim_run_for(w->sc.sim, roll(w, 60 * SC_MS));
		}
		SC_CHECK(sc_wait_rebuilt(&w->sc, "tank", WAIT_S * SC_SEC));
		stripes_check(&w->s);
		stripes_check_parity(&w->s);
	}
	whole_check(w);
	world_close(w);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"costs", costs},
						 {"one-cell", one_cell},
						 {"between", between},
						 {"repeated", repeated},
						 {"unfenced", unfenced},
						 {"merged", merged},
						 {"corrupt", corrupt},
						 {"last-to-fail", last_to_fail},
						 {"only-copy", only_copy},
						 {"missed-punch", missed_punch},
						 {"parity-apart", parity_apart},
						 {"rebuilt", rebuilt},
						 {0}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
