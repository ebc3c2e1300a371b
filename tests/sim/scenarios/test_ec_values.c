/*
 * Large single values of erasure-coded objects, which are cut into parts.
 *
 * They take the space of their parts and parity, not that of copies. Whoever reads while others
 * write gets one value, never a mixture, also without an engine and while it catches up. And a
 * value that was removed is gone, whatever parts somebody may still have: also for those who must
 * find out without any member that has parity. When more is lost than the class bears, reads fail;
 * they wait for what a member has that catches up.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "cluster.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

enum {
	CLIENT_NR = 2,
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 256 << 20,
	BIG_NR = 20,
	BIG_BYTES = 1 << 20,
	VALUE_MAX = 60000,
	BESIDE_MS = 1500,
	STRIPE_NR = 200,
	STRIPE_BYTES = 2 * EC_CELL_REC_DEFAULT,
};

struct world {
	struct sc sc;
	daos_handle_t oh[CLIENT_NR];
	uint32_t serial;
	uint64_t write_nr, read_nr;
	bool stop;
};

static void
world_open(struct world *w, uint32_t engine_nr, daos_oclass_id_t cid, const char *hint)
{
	struct sc_conf conf = {
	    .seed = 1, .target_nr = 1, .client_nr = CLIENT_NR, .engine_nr = engine_nr};
	daos_prop_t *prop = daos_prop_alloc(2);
	daos_obj_id_t oid = {.lo = 1};

	sc_fail_hint(hint);
	memset(w, 0, sizeof(*w));
	sc_open(&w->sc, &conf);
	SC_CHECK(sc_wait_replicas(&w->sc, 3, 60 * SC_SEC));
	sim_run_for(w->sc.sim, SC_SEC);
	SC_RC(sc_pool_create(&w->sc, "ec", SCM_BYTES, NVME_BYTES));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[0].dpe_val = DAOS_PROP_CO_REDUN_RF1;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_CSUM;
	prop->dpp_entries[1].dpe_val = DAOS_PROP_CO_CSUM_CRC32;
	sc_connect(&w->sc, "ec", "home", prop);
	daos_prop_free(prop);
	sc_use(&w->sc, 0);
	SC_RC(daos_obj_generate_oid(w->sc.clients[0].coh, &oid, DAOS_OT_DKEY_UINT64, cid, 0, 0));
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		sc_use(&w->sc, c);
		SC_RC(daos_obj_open(w->sc.clients[c].coh, oid, DAOS_OO_RW, &w->oh[c], NULL));
	}
	sc_use(&w->sc, 0);
}

static void
world_close(struct world *w)
{
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		sc_use(&w->sc, c);
		SC_RC(daos_obj_close(w->oh[c], NULL));
	}
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
}

struct io {
	uint64_t key;
	daos_key_t dkey;
	daos_iod_t iod;
	d_iov_t iov;
	d_sg_list_t sgl;
};

static void
io_init(struct io *io, uint64_t key, void *buf, uint64_t size, uint64_t room)
{
	*io = (struct io){.key = key};
	d_iov_set(&io->dkey, &io->key, sizeof(io->key));
	io->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = size, .iod_nr = 1};
	d_iov_set(&io->iod.iod_name, (void *)"v", 1);
	d_iov_set(&io->iov, buf, room);
	io->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iov};
}

/* tx: in a transaction. */
static void co_fn
put(struct world *w, uint32_t client, uint64_t key, void *buf, uint64_t size, bool tx)
{
	daos_handle_t th = DAOS_TX_NONE;
	struct io io;
	int rc;

	io_init(&io, key, buf, size, size);
	if (tx)
		SC_RC(daos_tx_open(w->sc.clients[client].coh, &th, 0, NULL));
	for (;;) {
		rc = daos_obj_update(w->oh[client], th, 0, &io.dkey, 1, &io.iod,
				     size > 0 ? &io.sgl : NULL, NULL);
		if (rc == 0 && tx)
			rc = daos_tx_commit(th, NULL);
		if (!tx || rc != -DER_TX_RESTART)
			break;
		SC_RC(daos_tx_restart(th, NULL));
	}
	SC_RC(rc);
	if (tx)
		SC_RC(daos_tx_close(th, NULL));
}

/* Returns its size. */
static uint64_t co_fn
get(struct world *w, uint32_t client, uint64_t key, void *buf, uint64_t room)
{
	struct io io;

	io_init(&io, key, buf, DAOS_REC_ANY, room);
	SC_RC(daos_obj_fetch(w->oh[client], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL,
			     NULL));
	return io.iod.iod_size;
}

/* --- space --- */

static uint64_t
used_bytes(struct world *w)
{
	uint64_t sum = 0;

	for (uint32_t n = 0; n < w->sc.conf.engine_nr; n++) {
		struct hnode *p = pool_tab_first(&w->sc.nodes[n].engine->targets[0].pools);
		struct vos_space space;

		vos_pool_space(container_of(p, struct pool_shard, node)->vos, &space);
		sum += space.nvme_used;
	}
	return sum;
}

static void
check_used(struct world *w)
{
	uint64_t used;

	sim_run_for(w->sc.sim, 5 * SC_SEC);
	used = used_bytes(w);
	printf("values of %u MiB take %.1f MiB\n", BIG_NR, (double)used / (1 << 20));
	SC_CHECK(used >= BIG_NR * (uint64_t)(BIG_BYTES - 4096) * 3 / 2);
	SC_CHECK(used <= BIG_NR * (uint64_t)(BIG_BYTES + 32768) * 3 / 2);
}

/* Values on 4 + 2 members take one and a half times their size, also if one was away; replaced ones
 * nothing. */
static void
space(void)
{
	static struct world w;
	uint8_t *buf = malloc(BIG_BYTES), *back = malloc(BIG_BYTES);
	uint64_t key = 0; /* of the first value there is */

	SC_CHECK(buf != NULL && back != NULL);
	world_open(&w, 6, OC_EC_4P2G1, "space() in test_ec_values.c");
	for (uint32_t i = 0; i < BIG_BYTES; i++)
		buf[i] = (uint8_t)(i * 7 + i / 255);
	for (uint32_t i = 0; i < BIG_NR; i++)
		put(&w, 0, i, buf, BIG_BYTES - i, false);
	check_used(&w);
	for (uint32_t n = 0; n < w.sc.conf.engine_nr; n++) {
		sc_stop(&w.sc, n);
		for (uint32_t i = 0; i < BIG_NR; i++, key++) {
			put(&w, 0, key, buf, 0, false);
			put(&w, 0, key + BIG_NR, buf + n, BIG_BYTES - i - n, false);
		}
		sc_start(&w.sc, n);
		SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
		check_used(&w);
		for (uint32_t i = 0; i < BIG_NR; i++) {
			SC_CHECK(get(&w, 0, key + i, back, BIG_BYTES) == BIG_BYTES - i - n);
			SC_CHECK(memcmp(buf + n, back, BIG_BYTES - i - n) == 0);
		}
	}
	for (uint32_t i = 0; i < BIG_NR; i++)
		put(&w, 0, key + i, buf, i % 2 == 0 ? 100 : 0, false);
	sim_run_for(w.sc.sim, 5 * SC_SEC);
	SC_CHECK(used_bytes(&w) == 0);
	world_close(&w);
	free(buf);
	free(back);
}

/* --- readers beside writers --- */

/* Some are small, some are written in transactions: those are whole. Neighbours have one size. */
static uint64_t
size_of(uint8_t byte)
{
	return byte % 8 == 0 ? 100 + byte : 5000 + 3000 * (uint64_t)(byte / 16);
}

/* One client. */
struct worker {
	struct world *w;
	uint32_t client;
};

static void co_fn
writer(void *arg)
{
	const struct worker *me = arg;
	struct world *w = me->w;
	uint8_t *buf = malloc(VALUE_MAX);

	SC_CHECK(buf != NULL);
	while (!w->stop) {
		uint8_t byte = (uint8_t)(w->serial++ % 250 + 1);

		memset(buf, byte, size_of(byte));
		put(w, me->client, 1, buf, size_of(byte), byte % 8 == 1);
		w->write_nr++;
		co_sleep_ns(sim_rand_below(w->sc.sim, 2 * SC_MS));
	}
	free(buf);
}

static void co_fn
reader(void *arg)
{
	const struct worker *me = arg;
	struct world *w = me->w;
	uint8_t *buf = malloc(VALUE_MAX);

	SC_CHECK(buf != NULL);
	while (!w->stop) {
		uint64_t size = get(w, me->client, 1, buf, VALUE_MAX);

		SC_CHECK(size == size_of(buf[0]));
		SC_CHECK(memcmp(buf, buf + 1, size - 1) == 0); /* all alike */
		w->read_nr++;
		co_sleep_ns(sim_rand_below(w->sc.sim, SC_MS));
	}
	free(buf);
}

static void
beside_for(struct world *w, uint64_t ns)
{
	struct worker workers[CLIENT_NR];

	w->stop = false;
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		workers[c] = (struct worker){.w = w, .client = c};
		sc_spawn(&w->sc, c, writer, &workers[c]);
		sc_spawn(&w->sc, c, reader, &workers[c]);
	}
	sim_run_for(w->sc.sim, ns);
	w->stop = true;
	SC_CHECK(sc_join(&w->sc, 60 * SC_SEC));
}

static void
beside(void)
{
	static struct world w;
	uint8_t buf[VALUE_MAX];

	world_open(&w, 4, OC_EC_2P2G1, "beside() in test_ec_values.c");
	memset(buf, 1, sizeof(buf));
	put(&w, 0, 1, buf, size_of(1), false);
	beside_for(&w, BESIDE_MS * SC_MS);
	for (uint32_t i = 0; i < w.sc.conf.engine_nr; i++) {
		sc_stop(&w.sc, i);
		beside_for(&w, BESIDE_MS * SC_MS);
		sc_start(&w.sc, i);
		beside_for(&w, BESIDE_MS * SC_MS); /* it catches up */
		SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	}
	printf("%" PRIu64 " writes, %" PRIu64 " reads beside them\n", w.write_nr, w.read_nr);
	SC_CHECK(w.write_nr > 1000 && w.read_nr > 1000);
	world_close(&w);
}

/* --- what was removed --- */

/* How large the values of a key were, one after the other; 0: removed. */
static const struct {
	uint64_t size;
	bool tx;
} stories[][4] = {
    {{50000, false}, {0, false}},
    {{50000, false}, {100, false}, {0, false}},
    {{50000, false}, {40000, true}, {0, false}},
    {{50000, false}, {100, true}, {0, true}},
    {{50000, true}, {50000, false}, {0, true}},
};
enum { STORY_NR = sizeof(stories) / sizeof(stories[0]) };

static uint32_t
akeys_listed(struct world *w, uint64_t key)
{
	daos_anchor_t anchor = {0};
	uint32_t sum = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 1;
		daos_key_desc_t kd;
		daos_key_t dkey;
		char name[8];
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&dkey, &key, sizeof(key));
		d_iov_set(&iov, name, sizeof(name));
		SC_RC(daos_obj_list_akey(w->oh[0], DAOS_TX_NONE, &dkey, &nr, &kd, &sgl, &anchor,
					 NULL));
		sum += nr;
	}
	return sum;
}

static void
removed(void)
{
	static struct world w;
	uint8_t *buf = calloc(1, VALUE_MAX);

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "removed() in test_ec_values.c");
	for (uint32_t i = 0; i < w.sc.conf.engine_nr; i++) {
		for (uint32_t s = 0; s < STORY_NR; s++)
			for (uint32_t k = 0; k == 0 || stories[s][k - 1].size != 0; k++)
				put(&w, 0, s, buf, stories[s][k].size, stories[s][k].tx);
		put(&w, 0, STORY_NR, buf, 50000, false);
		sc_stop(&w.sc, i);
		for (uint32_t s = 0; s < STORY_NR; s++) {
			SC_CHECK(get(&w, 0, s, buf, VALUE_MAX) == 0);
			SC_CHECK(akeys_listed(&w, s) == 0);
		}
		SC_CHECK(get(&w, 0, STORY_NR, buf, VALUE_MAX) == 50000);
		SC_CHECK(akeys_listed(&w, STORY_NR) == 1);
		sc_start(&w.sc, i);
		SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	}
	world_close(&w);
	free(buf);
}

/* --- damage --- */

/* Where the only pool has its data on engine n, which runs. */
static void
data_name(struct world *w, uint32_t n, char name[64])
{
	struct hnode *p = pool_tab_first(&w->sc.nodes[n].engine->targets[0].pools);
	char uuid[37];

	uuid_unparse_lower(container_of(p, struct pool_shard, node)->uuid, uuid);
	snprintf(name, 64, "%s.0.data", uuid);
}

/* A bit of every block. */
static void
damage(struct world *w, uint32_t n, const char *name)
{
	/* The start of a block may hold a stamp, without which the whole file would be refused. */
	for (uint64_t at = 2048; at < NVME_BYTES; at += 4096)
		SC_RC(mem_disk_flip_bit(w->sc.nodes[n].disk, name, at * 8));
}

/* An engine loses power right after writes, and parts that it has are damaged: it comes back. */
static void
damaged(void)
{
	static struct world w;
	uint8_t *buf = calloc(1, BIG_BYTES);
	char name[64];

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "damaged() in test_ec_values.c");
	data_name(&w, 1, name);
	for (uint32_t i = 0; i < BIG_NR; i++)
		put(&w, 0, i, buf, BIG_BYTES, false);
	sc_crash(&w.sc, 1);
	put(&w, 0, BIG_NR, buf, BIG_BYTES, false);
	damage(&w, 1, name);
	sc_start(&w.sc, 1);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	for (uint32_t i = 0; i <= BIG_NR; i++)
		SC_CHECK(get(&w, 0, i, buf, BIG_BYTES) == BIG_BYTES);
	world_close(&w);
	free(buf);
}

/*
 * What an engine missed cannot be computed, because the disk of another is damaged: it becomes
 * whole but for that, which is an error to read until it is written again.
 */
static void
missed(void)
{
	static struct world w;
	uint8_t *buf = calloc(1, BIG_BYTES);
	char name[64];
	struct io io;

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "missed() in test_ec_values.c");
	data_name(&w, 1, name);
	for (uint32_t i = 0; i < BIG_NR; i++)
		put(&w, 0, i, buf, BIG_BYTES, false);
	sim_run_for(w.sc.sim, 3 * SC_SEC); /* everybody has heard of them */
	sc_crash(&w.sc, 2);
	put(&w, 0, BIG_NR, buf, BIG_BYTES, false);
	sc_crash(&w.sc, 1);
	damage(&w, 1, name);
	sc_start(&w.sc, 1);
	sim_run_for(w.sc.sim, SC_SEC);
	sc_start(&w.sc, 2);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	for (uint32_t i = 0; i < BIG_NR; i++)
		SC_CHECK(get(&w, 0, i, buf, BIG_BYTES) == BIG_BYTES);
	io_init(&io, BIG_NR, buf, DAOS_REC_ANY, BIG_BYTES);
	SC_CHECK(daos_obj_fetch(w.oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL,
				NULL) == -DER_DATA_LOSS);
	put(&w, 0, BIG_NR, buf, BIG_BYTES, false);
	SC_CHECK(get(&w, 0, BIG_NR, buf, BIG_BYTES) == BIG_BYTES);
	world_close(&w);
	free(buf);
}

/* One engine is away, the disk of another is damaged: an error, no endless wait. */
static void
lost(void)
{
	static struct world w;
	uint8_t *buf = calloc(1, BIG_BYTES);
	char name[64];
	struct io io;

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "lost() in test_ec_values.c");
	put(&w, 0, 1, buf, BIG_BYTES, false);
	sc_stop(&w.sc, 1);
	sc_start(&w.sc, 1); /* what is read comes from the device */
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	sc_stop(&w.sc, 2);
	data_name(&w, 1, name);
	damage(&w, 1, name);
	io_init(&io, 1, buf, DAOS_REC_ANY, BIG_BYTES);
	SC_CHECK(daos_obj_fetch(w.oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL,
				NULL) == -DER_DATA_LOSS);
	world_close(&w);
	free(buf);
}

/* Transactions leave parts of the values that they replace. One that is damaged cannot be computed,
 * and need not be: it goes. */
static void
left_over(void)
{
	static struct world w;
	uint8_t *buf = calloc(1, BIG_BYTES);
	char name[64];

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "left_over() in test_ec_values.c");
	for (uint32_t i = 0; i < BIG_NR; i++) {
		put(&w, 0, i, buf, BIG_BYTES, false);
		put(&w, 0, i, buf, 100, true);
	}
	sim_run_for(w.sc.sim, 150 * SC_SEC); /* aggregation has passed them */
	SC_CHECK(used_bytes(&w) > 0);
	for (uint32_t n = 0; n < 3; n++) {
		data_name(&w, n, name);
		damage(&w, n, name);
	}
	stores_scrub(&w.sc, 1);
	sim_run_for(w.sc.sim, 5 * SC_SEC);
	SC_CHECK(used_bytes(&w) == 0);
	for (uint32_t n = 0; n < 3; n++) {
		sc_stop(&w.sc, n);
		for (uint32_t i = 0; i < BIG_NR; i++)
			SC_CHECK(get(&w, 0, i, buf, BIG_BYTES) == 100 && akeys_listed(&w, i) == 1);
		sc_start(&w.sc, n);
		SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	}
	world_close(&w);
	free(buf);
}

/* Stripes of an array, each with a change of its own. Up to the first error. */
static int co_fn
stripes_try(struct world *w, uint8_t *buf, bool write)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < STRIPE_NR; i++) {
		daos_recx_t recx = {.rx_idx = (uint64_t)i * STRIPE_BYTES, .rx_nr = STRIPE_BYTES};
		struct io io;

		memset(buf, write ? (int)i + 1 : 0, STRIPE_BYTES);
		io_init(&io, 0, buf, 1, STRIPE_BYTES);
		io.iod.iod_type = DAOS_IOD_ARRAY;
		io.iod.iod_recxs = &recx;
		if (write)
			rc = daos_obj_update(w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod,
					     &io.sgl, NULL);
		else
			rc = daos_obj_fetch(w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod,
					    &io.sgl, NULL, NULL);
		for (uint32_t b = 0; rc == 0 && b < STRIPE_BYTES; b++)
			SC_CHECK(buf[b] == (uint8_t)(i + 1));
	}
	return rc;
}

static void
stripes(struct world *w, uint8_t *buf, bool write)
{
	SC_RC(stripes_try(w, buf, write));
}

/* Engine n answers late, and asks late. */
static void
slow_links(struct world *w, uint32_t n, uint64_t delay_ns)
{
	struct sim_link link = sim_link_default;

	link.delay_min_ns += delay_ns;
	link.delay_max_ns += delay_ns;
	for (uint32_t i = 0; i < w->sc.conf.engine_nr; i++) {
		SC_RC(sim_net_set_link(w->sc.sn, n, i, &link));
		SC_RC(sim_net_set_link(w->sc.sn, i, n, &link));
	}
}

/*
 * While an engine catches up another one goes, and a third is damaged: what cannot be computed then
 * is not lost, for the second has it.
 */
static void
needed(void)
{
	static struct world w;
	uint8_t *buf = malloc(STRIPE_BYTES);
	struct sc_whole whole = {0};
	char name[64];

	SC_CHECK(buf != NULL);
	world_open(&w, 4, OC_EC_2P2G1, "needed() in test_ec_values.c");
	sc_let_two_go(&w.sc);
	put(&w, 0, 1, buf, 100, false);
	data_name(&w, 3, name);
	sc_stop(&w.sc, 1);
	stripes(&w, buf, true);
	sc_stop(&w.sc, 3); /* which forgets what it has in memory */
	sc_start(&w.sc, 3);
	SC_CHECK(sc_wait_joined(&w.sc, 60 * SC_SEC));
	sim_run_for(w.sc.sim, 10 * SC_SEC);
	slow_links(&w, 1, 50 * SC_MS);
	sc_start(&w.sc, 1);
	while (w.sc.nodes[1].engine->targets[0].ec.stats.rebuilt_nr < 5)
		sim_run_for(w.sc.sim, SC_MS);
	sc_stop(&w.sc, 2);
	for (uint32_t i = 0; sc_ask_whole(&w.sc, "ec", &whole) != 0 || whole.lacking_nr != 2; i++) {
		SC_CHECK(i < 600);
		sim_run_for(w.sc.sim, 100 * SC_MS);
	}
	SC_CHECK(w.sc.nodes[1].engine->targets[0].ec.stats.rebuilt_nr < STRIPE_NR);
	damage(&w, 3, name);
	sim_run_for(w.sc.sim, 5 * SC_SEC);
	slow_links(&w, 1, 0);
	sc_start(&w.sc, 2);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	sim_run_for(w.sc.sim, SC_SEC);
	SC_CHECK(w.sc.nodes[1].engine->targets[0].objs.repair.stats.found_nr == 0);
	stripes(&w, buf, false);
	world_close(&w);
	free(buf);
}

/* Two engines missed a value, and a third is damaged: it is lost. They do not wait for each other,
 * but come back with everything else. */
static void
missed_by_two(void)
{
	static struct world w;
	uint8_t *buf = calloc(1, BIG_BYTES);
	uint32_t nodes[4];
	char name[64];
	struct io io;

	SC_CHECK(buf != NULL);
	world_open(&w, 4, OC_EC_2P2G1, "missed_by_two() in test_ec_values.c");
	sc_let_two_go(&w.sc);
	for (uint32_t i = 0; i < 4; i++)
		nodes[w.sc.nodes[i].rank] = i;
	put(&w, 0, 2, buf, 100, false);
	data_name(&w, nodes[1], name);
	sc_stop(&w.sc, nodes[2]);
	sc_stop(&w.sc, nodes[3]);
	put(&w, 0, 1, buf, BIG_BYTES, false);
	sc_stop(&w.sc, nodes[1]); /* what is read comes from the device */
	damage(&w, nodes[1], name);
	for (uint32_t i = 1; i < 4; i++)
		sc_start(&w.sc, nodes[i]);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 60 * SC_SEC));
	io_init(&io, 1, buf, DAOS_REC_ANY, BIG_BYTES);
	SC_CHECK(daos_obj_fetch(w.oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL,
				NULL) == -DER_DATA_LOSS);
	SC_CHECK(get(&w, 0, 2, buf, BIG_BYTES) == 100);
	world_close(&w);
	free(buf);
}

/*
 * Cells are damaged under one of their checksums, and repaired: so they consist of several
 * versions. Who was away gets its own from them all the same.
 */
static void
repaired(uint32_t gone)
{
	static struct world w;
	uint8_t *buf = malloc(STRIPE_BYTES);
	char name[64];

	SC_CHECK(buf != NULL);
	world_open(&w, 4, OC_EC_2P2G1, "repaired() in test_ec_values.c");
	sc_let_two_go(&w.sc);
	sc_stop(&w.sc, gone);
	stripes(&w, buf, true);
	for (uint32_t i = 1; i < 4; i++) {
		uint32_t bad = (gone + i) % 4;
		const struct obj_repair *repair = &w.sc.nodes[bad].engine->targets[0].objs.repair;

		data_name(&w, bad, name);
		for (uint64_t at = 4096; at < NVME_BYTES; at += 10 * EC_CELL_REC_DEFAULT)
			SC_RC(mem_disk_flip_bit(w.sc.nodes[bad].disk, name, at * 8));
		stores_scrub(&w.sc, 1);
		sim_run_for(w.sc.sim, 3 * SC_SEC);
		stores_scrub(&w.sc, 0);
		SC_CHECK(repair->stats.repaired_nr >= STRIPE_NR / 20);
	}
	sc_start(&w.sc, gone);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 30 * SC_SEC));
	for (uint32_t i = 0; i < 4; i++) {
		sc_stop(&w.sc, i);
		stripes(&w, buf, false);
		sc_start(&w.sc, i);
		SC_CHECK(sc_wait_whole(&w.sc, "ec", 30 * SC_SEC));
	}
	world_close(&w);
	free(buf);
}

/* Each stripe in two parts: the engines make parity of them. */
static void
stripes_in_parts(struct world *w, uint8_t *buf)
{
	for (uint32_t i = 0; i < 2 * STRIPE_NR; i++) {
		daos_recx_t recx = {.rx_idx = (uint64_t)i * STRIPE_BYTES / 2,
				    .rx_nr = STRIPE_BYTES / 2};
		struct io io;

		memset(buf, (int)i / 2 + 1, STRIPE_BYTES / 2);
		io_init(&io, 0, buf, 1, STRIPE_BYTES / 2);
		io.iod.iod_type = DAOS_IOD_ARRAY;
		io.iod.iod_recxs = &recx;
		SC_RC(daos_obj_update(w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl,
				      NULL));
	}
}

/* An engine was away for a moment after its stripes were folded: it has its cells, and needs
 * nothing from another one, which is damaged. */
static void
folded(void)
{
	static struct world w;
	uint8_t *buf = malloc(STRIPE_BYTES);
	uint32_t parity = 0, bad, gone;
	char name[64];

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "folded() in test_ec_values.c");
	stripes_in_parts(&w, buf);
	for (uint32_t i = 0; sc_folded_nr(&w.sc) < STRIPE_NR; i++) {
		SC_CHECK(i < 60);
		sim_run_for(w.sc.sim, SC_SEC);
	}
	while (w.sc.nodes[parity].engine->targets[0].ec.stats.folded_nr == 0)
		parity++;
	bad = (parity + 1) % 3;
	gone = (parity + 2) % 3;
	data_name(&w, bad, name);
	sc_stop(&w.sc, bad);
	sc_start(&w.sc, bad); /* what is read comes from the device */
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	sc_crash(&w.sc, gone);
	sim_run_for(w.sc.sim, 5 * SC_SEC);
	damage(&w, bad, name);
	sc_start(&w.sc, gone);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 30 * SC_SEC));
	SC_CHECK(w.sc.nodes[bad].engine->targets[0].objs.repair.stats.found_nr == 0);
	stripes(&w, buf, false);
	world_close(&w);
	free(buf);
}

struct reading {
	struct world *w;
	uint8_t *buf;
	bool value; /* else stripes */
	int rc;
};

static void co_fn
waiter(void *arg)
{
	struct reading *r = arg;
	struct io io;

	if (!r->value) {
		r->rc = stripes_try(r->w, r->buf, false);
		return;
	}
	io_init(&io, 1, r->buf, DAOS_REC_ANY, BIG_BYTES);
	r->rc =
	    daos_obj_fetch(r->w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL);
}

static bool
catches_up(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, 0);
}

/*
 * One engine is back and catches up, the disk of another is damaged. Nothing is lost: reads wait
 * for the first. But not for ever, if that takes long.
 */
static void
waiting(bool value)
{
	static struct world w;
	uint8_t *buf = calloc(1, BIG_BYTES);
	struct reading r = {.w = &w, .buf = buf, .value = value};
	char name[64];

	SC_CHECK(buf != NULL);
	world_open(&w, 3, OC_EC_2P1G1, "waiting() in test_ec_values.c");
	stripes(&w, buf, true);
	put(&w, 0, 1, buf, BIG_BYTES, false);
	sc_stop(&w.sc, 1);
	sc_start(&w.sc, 1); /* what is read comes from the device */
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 120 * SC_SEC));
	data_name(&w, 1, name);
	sc_stop(&w.sc, 2);
	sim_run_for(w.sc.sim, 8 * SC_SEC);
	sim_net_lose_if(w.sc.sn, catches_up, NULL);
	sc_start(&w.sc, 2);
	SC_CHECK(sc_wait_joined(&w.sc, 60 * SC_SEC));
	sim_run_for(w.sc.sim, 5 * SC_SEC); /* all know that it is back */
	damage(&w, 1, name);
	sc_spawn(&w.sc, 0, waiter, &r);
	sim_run_for(w.sc.sim, 20 * SC_SEC);
	SC_CHECK(w.sc.program_nr == 1);
	SC_CHECK(sc_join(&w.sc, 60 * SC_SEC));
	SC_CHECK(r.rc == -DER_DATA_LOSS);
	sc_spawn(&w.sc, 0, waiter, &r);
	sim_run_for(w.sc.sim, 5 * SC_SEC);
	SC_CHECK(w.sc.program_nr == 1);
	sim_net_lose_if(w.sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&w.sc, 60 * SC_SEC));
	SC_RC(r.rc);
	world_close(&w);
	free(buf);
}

/* --- a stripe of very many pieces --- */

enum { COMB_NR = 1000, COMB_STEP = 16 };

/* One stripe, all of it. */
static int co_fn
stripe_io(struct world *w, uint8_t *buf, bool write)
{
	daos_recx_t recx = {.rx_nr = STRIPE_BYTES};
	struct io io;

	io_init(&io, 0, buf, 1, STRIPE_BYTES);
	io.iod.iod_type = DAOS_IOD_ARRAY;
	io.iod.iod_recxs = &recx;
	return write
		   ? daos_obj_update(w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL)
		   : daos_obj_fetch(w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL,
				    NULL);
}

/* Every step-th byte of it is written over; also in `model`. */
static void
comb(struct world *w, uint8_t *model, uint32_t step)
{
	static daos_recx_t recxs[COMB_NR];
	static uint8_t zeros[COMB_NR];

	for (uint32_t at = 0; at < STRIPE_BYTES;) {
		uint32_t nr = 0;
		struct io io;

		for (; nr < COMB_NR && at < STRIPE_BYTES; at += step) {
			recxs[nr++] = (daos_recx_t){.rx_idx = at, .rx_nr = 1};
			model[at] = 0;
		}
		io_init(&io, 0, zeros, 1, nr);
		io.iod.iod_type = DAOS_IOD_ARRAY;
		io.iod.iod_nr = nr;
		io.iod.iod_recxs = recxs;
		SC_RC(daos_obj_update(w->oh[0], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl,
				      NULL));
	}
}

static void
check_without_each(struct world *w, const uint8_t *model)
{
	static uint8_t buf[STRIPE_BYTES];

	for (uint32_t n = 0; n < w->sc.conf.engine_nr; n++) {
		sc_stop(&w->sc, n);
		SC_RC(stripe_io(w, buf, false));
		SC_CHECK(memcmp(buf, model, STRIPE_BYTES) == 0);
		sc_start(&w->sc, n);
		SC_CHECK(sc_wait_whole(&w->sc, "ec", 30 * SC_SEC));
	}
}

/* An engine missed a stripe, and takes part in thousands of writes into it before it has its cell:
 * they cut that more often than one transaction can. */
static void
combed_behind(uint32_t gone)
{
	static uint8_t model[STRIPE_BYTES];
	static struct world w;

	world_open(&w, 3, OC_EC_2P1G1, "combed_behind() in test_ec_values.c");
	memset(model, 7, sizeof(model));
	sc_stop(&w.sc, gone);
	SC_RC(stripe_io(&w, model, true));
	sim_net_lose_if(w.sc.sn, catches_up, NULL);
	sc_start(&w.sc, gone);
	SC_CHECK(sc_wait_joined(&w.sc, 60 * SC_SEC));
	sim_run_for(w.sc.sim, 5 * SC_SEC);
	comb(&w, model, COMB_STEP);
	sim_net_lose_if(w.sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_whole(&w.sc, "ec", 30 * SC_SEC));
	check_without_each(&w, model);
	world_close(&w);
}

/* What is damaged under one checksum is seen in a hundred pieces: all of them are repaired. */
static void
combed_damaged(void)
{
	static uint8_t model[STRIPE_BYTES];
	static struct world w;
	char name[64];

	world_open(&w, 3, OC_RP_2G1, "combed_damaged() in test_ec_values.c");
	memset(model, 7, sizeof(model));
	SC_RC(stripe_io(&w, model, true));
	comb(&w, model, 16 * COMB_STEP);
	for (uint32_t n = 0; n < 3; n++) {
		data_name(&w, n, name);
		damage(&w, n, name);
		stores_scrub(&w.sc, 1);
		sim_run_for(w.sc.sim, 5 * SC_SEC);
		stores_scrub(&w.sc, 0);
	}
	SC_CHECK(stores_repairs(&w.sc).repaired_nr > 0);
	check_without_each(&w, model);
	world_close(&w);
}

static void
scene_values(uint64_t seed)
{
	space();
	beside();
	removed();
	damaged();
	missed();
	lost();
}

static void
scene_cells(uint64_t seed)
{
	needed();
	folded();
}

static void
scene_waiting(uint64_t seed)
{
	waiting(false);
	waiting(true);
}

static void
scene_repairs(uint64_t seed)
{
	left_over();
	missed_by_two();
	repaired(1);
	repaired(3);
}

static void
scene_combs(uint64_t seed)
{
	combed_damaged();
	combed_behind(1); /* has data */
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"values", scene_values},   {"cells", scene_cells}, {"waiting", scene_waiting},
	    {"repairs", scene_repairs}, {"combs", scene_combs}, {NULL, NULL}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
