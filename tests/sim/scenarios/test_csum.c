/*
 * Checksums end to end, in the simulated cluster.
 *
 *	test_sim_csum				bits that flip on the wire and on disks
 *	SIM_SEED=0x1234 test_sim_csum		with another seed
 *
 * A client writes and reads objects with two and three copies, with parity and without either:
 * extents and single values, small ones that travel in messages and large ones that engines move,
 * in containers of every type of checksum, and compares with a model. Meanwhile one bit of many
 * messages and transfers flips. What is read is always right, and no operation fails. Of
 * transactions, too, engines store and compare the client's checksums and make none.
 *
 * Then bits flip on the disks of one engine after the other, as many as may. Reads of redundant
 * objects are right and never fail; what reads, writes and scrubbing find is repaired from the
 * other members, so that a last scrub finds nothing, nowhere. When all disks are damaged, an object
 * gives the right data or an error that says what is lost. Where there are no checksums, engines
 * still find parity that does not belong to its data.
 *
 * What only snapshots have is repaired, too.
 *
 * An engine that was away becomes whole though the one that gives to it has damaged copies: these
 * are repaired only afterwards, from it.
 *
 * All that about disks once more with blocks that cannot be read; of these also without checksums.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/coding/csum.h"
#include "base/hash.h"
#include "base/log.h"
#include "server/engine/engine_internal.h"
#include "findings.h"
#include "store/dev/mem.h"
#include "stores.h"

enum {
	ENGINE_NR = 3,
	TARGET_NR = 2,
	SCM_BYTES = 32 << 20, /* per target */
	NVME_BYTES = 64 << 20,
	CELL_BYTES = 4096, /* of the coded object */
	ARRAY_BYTES = 300000,
	RECX_NR = 5,
	VALUE_MAX = 60000,
	DKEY_NR = 3,
};

/* What one dkey holds. */
struct cell {
	uint8_t *array;   /* akey "a", bytes */
	uint8_t *written; /* which of them are there */
	uint8_t *value;   /* akey "v" */
	uint32_t value_len;
};

struct tobj {
	daos_handle_t oh;
	daos_oclass_id_t oclass;
	struct cell cells[DKEY_NR];
};

static const daos_oclass_id_t classes[] = {OC_RP_2GX, OC_RP_3G1, OC_EC_2P1G1, OC_S2};
enum { COPIES = 0, CODED = 2, PLAIN = 3, OBJ_NR = 4 };
_Static_assert(sizeof(classes) / sizeof(classes[0]) == OBJ_NR, "all of them");

struct world {
	struct sc sc;
	struct tobj objs[OBJ_NR];
	uint32_t obj_nr; /* of them in use */
	uint32_t serial;
	bool in_tx;
	bool only_arrays;
	enum mem_rot rot;
	daos_handle_t reading; /* a snapshot; DAOS_TX_NONE */
	uint64_t write_nr, read_nr;
	uint64_t met_nr; /* damage that reads and writes met */
};

static uint64_t
roll(struct world *w, uint64_t below)
{
	return sim_rand_below(w->sc.sim, below);
}

/* --- container --- */

static void
cont_make(struct world *w, const char *label, uint32_t type, uint32_t chunk, uint32_t first,
	  uint32_t obj_nr)
{
	struct sc_client *cl = &w->sc.clients[0];
	daos_prop_t *prop = daos_prop_alloc(4);

	SC_CHECK(prop != NULL);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_CSUM;
	prop->dpp_entries[0].dpe_val = type;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE;
	prop->dpp_entries[1].dpe_val = chunk;
	prop->dpp_entries[2].dpe_type = DAOS_PROP_CO_CSUM_SERVER_VERIFY;
	prop->dpp_entries[2].dpe_val = DAOS_PROP_CO_CSUM_SV_OFF; /* they verify all the same */
	prop->dpp_entries[3].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[3].dpe_val = CELL_BYTES;
	SC_RC(daos_cont_create_with_label(cl->poh, label, prop, NULL, NULL));
	daos_prop_free(prop);
	w->obj_nr = obj_nr;
	SC_RC(daos_cont_open(cl->poh, label, DAOS_COO_RW, &cl->coh, NULL, NULL));
	for (uint32_t i = 0; i < w->obj_nr; i++) {
		struct tobj *o = &w->objs[i];
		daos_obj_id_t oid = {.lo = i + 1};

		o->oclass = classes[first + i];
		SC_RC(daos_obj_generate_oid(cl->coh, &oid, DAOS_OT_MULTI_HASHED, o->oclass, 0, 0));
		SC_RC(daos_obj_open(cl->coh, oid, DAOS_OO_RW, &o->oh, NULL));
		for (uint32_t d = 0; d < DKEY_NR; d++) {
			struct cell *c = &o->cells[d];

			c->array = calloc(1, ARRAY_BYTES);
			c->written = calloc(1, ARRAY_BYTES);
			c->value = calloc(1, VALUE_MAX);
			c->value_len = 0;
			SC_CHECK(c->array != NULL && c->written != NULL && c->value != NULL);
		}
	}
}

static void
cont_end(struct world *w)
{
	for (uint32_t i = 0; i < w->obj_nr; i++) {
		SC_RC(daos_obj_close(w->objs[i].oh, NULL));
		for (uint32_t d = 0; d < DKEY_NR; d++) {
			free(w->objs[i].cells[d].array);
			free(w->objs[i].cells[d].written);
			free(w->objs[i].cells[d].value);
		}
	}
	SC_RC(daos_cont_close(w->sc.clients[0].coh, NULL));
}

/* --- one operation: some extents of the array, and perhaps the value --- */

struct io {
	char key[16];
	daos_key_t dkey;
	daos_iod_t iods[2];
	daos_recx_t recxs[RECX_NR];
	uint32_t recx_nr;
	uint8_t *buf;
	d_iov_t iovs[2];
	d_sg_list_t sgls[2];
};

/* Extents that do not overlap, sometimes many and tiny, sometimes large. */
static uint64_t
io_extents(struct world *w, struct io *io)
{
	uint64_t at = 0, bytes = 0, room = ARRAY_BYTES / RECX_NR;
	uint64_t max = roll(w, 3) == 0 ? room : 1 + roll(w, 3000);

	io->recx_nr = 1 + roll(w, RECX_NR);
	for (uint32_t i = 0; i < io->recx_nr; i++) {
		uint64_t idx = at + roll(w, room / 2), nr = 1 + roll(w, max);

		if (idx + nr > (i + 1) * room)
			nr = (i + 1) * room - idx;
		io->recxs[i] = (daos_recx_t){.rx_idx = idx, .rx_nr = nr};
		at = (i + 1) * room;
		bytes += nr;
	}
	return bytes;
}

static void
io_begin(struct world *w, struct io *io, uint32_t d, uint64_t bytes, uint64_t value)
{
	snprintf(io->key, sizeof(io->key), "key %u", d);
	d_iov_set(&io->dkey, io->key, strlen(io->key));
	memset(io->iods, 0, sizeof(io->iods));
	d_iov_set(&io->iods[0].iod_name, (void *)"a", 1);
	io->iods[0].iod_type = DAOS_IOD_ARRAY;
	io->iods[0].iod_size = 1;
	io->iods[0].iod_nr = io->recx_nr;
	io->iods[0].iod_recxs = io->recxs;
	d_iov_set(&io->iods[1].iod_name, (void *)"v", 1);
	io->iods[1].iod_type = DAOS_IOD_SINGLE;
	io->iods[1].iod_size = value;
	io->iods[1].iod_nr = 1;
	io->buf = calloc(1, bytes + value + 1);
	SC_CHECK(io->buf != NULL);
	d_iov_set(&io->iovs[0], io->buf, bytes);
	d_iov_set(&io->iovs[1], io->buf + bytes, value);
	for (int i = 0; i < 2; i++)
		io->sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iovs[i]};
}

/* By itself, or as a transaction. */
static void
update(struct world *w, struct tobj *o, struct io *io, uint32_t iod_nr)
{
	daos_handle_t th = DAOS_TX_NONE;

	if (w->in_tx)
		SC_RC(
		    daos_tx_open(w->sc.clients[0].coh, &th, roll(w, 2) * DAOS_TF_ZERO_COPY, NULL));
	SC_RC(daos_obj_update(o->oh, th, 0, &io->dkey, iod_nr, io->iods, io->sgls, NULL));
	if (!w->in_tx)
		return;
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

static void
write_some(struct world *w, struct tobj *o, uint32_t d)
{
	struct cell *c = &o->cells[d];
	struct io io;
	uint64_t bytes = io_extents(w, &io), off = 0;
	uint64_t value = roll(w, 2) * (1 + roll(w, roll(w, 2) ? VALUE_MAX : 300));

	if (w->only_arrays)
		value = 0;
	io_begin(w, &io, d, bytes, value);
	w->serial++;
	for (uint64_t i = 0; i < bytes + value; i++)
		io.buf[i] = (uint8_t)hash_u64(((uint64_t)w->serial << 32) + i);
	update(w, o, &io, value > 0 ? 2 : 1);
	for (uint32_t i = 0; i < io.recx_nr; i++) {
		memcpy(c->array + io.recxs[i].rx_idx, io.buf + off, io.recxs[i].rx_nr);
		memset(c->written + io.recxs[i].rx_idx, 1, io.recxs[i].rx_nr);
		off += io.recxs[i].rx_nr;
	}
	if (value > 0) {
		memcpy(c->value, io.buf + bytes, value);
		c->value_len = (uint32_t)value;
	}
	free(io.buf);
	w->write_nr++;
}

/* Memory of holes is left as it was: zero. */
static void
io_compare(const struct tobj *o, const struct cell *c, const struct io *io, bool alone)
{
	uint64_t off = 0;

	for (uint32_t i = 0; i < io->recx_nr; i++) {
		for (uint64_t b = 0; b < io->recxs[i].rx_nr; b++, off++) {
			uint64_t at = io->recxs[i].rx_idx + b;

			if (io->buf[off] != (c->written[at] ? c->array[at] : 0)) {
				printf("class %u: byte %" PRIu64 " is wrong\n", o->oclass, at);
				SC_CHECK(!"data as written");
			}
		}
	}
	if (alone)
		return;
	SC_CHECK(io->iods[1].iod_size == c->value_len);
	SC_CHECK(memcmp(io->buf + off, c->value, c->value_len) == 0);
}

static void
fetch_compare(struct world *w, struct tobj *o, uint32_t d, struct io *io, uint64_t bytes)
{
	bool any = roll(w, 2) == 0, alone = roll(w, 2) == 0; /* without the value */

	io_begin(w, io, d, bytes, VALUE_MAX);
	if (any)
		io->iods[0].iod_size = DAOS_REC_ANY;
	SC_RC(daos_obj_fetch(o->oh, w->reading, 0, &io->dkey, alone ? 1 : 2, io->iods, io->sgls,
			     NULL, NULL));
	io_compare(o, &o->cells[d], io, alone);
	free(io->buf);
	w->read_nr++;
}

static void
read_some(struct world *w, struct tobj *o, uint32_t d)
{
	struct io io;
	uint64_t bytes = io_extents(w, &io);

	fetch_compare(w, o, d, &io, bytes);
}

static void
read_all(struct world *w)
{
	for (uint32_t i = 0; i < w->obj_nr; i++) {
		for (uint32_t d = 0; d < DKEY_NR; d++) {
			struct io io = {.recx_nr = 1, .recxs = {{0, ARRAY_BYTES}}};

			fetch_compare(w, &w->objs[i], d, &io, ARRAY_BYTES);
		}
	}
}

static void
work(struct world *w, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		struct tobj *o = &w->objs[roll(w, w->obj_nr)];
		uint32_t d = roll(w, DKEY_NR);

		if (roll(w, 2) == 0)
			write_some(w, o, d);
		else
			read_some(w, o, d);
	}
}

/* --- bits that flip on the wire --- */

static void
flip_links(struct world *w, double chance)
{
	struct sim_link link = sim_link_default;

	link.flip = chance;
	SC_RC(sim_net_set_link(w->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
}

static void
wire(struct world *w)
{
	static const uint32_t chunks[] = {256, 4096, 32768};
	struct sim_net_stats stats;

	for (uint32_t type = DAOS_PROP_CO_CSUM_CRC16; type <= DAOS_PROP_CO_CSUM_ADLER32; type++) {
		char label[32];

		snprintf(label, sizeof(label), "wire-%s", csum_name(type));
		cont_make(w, label, type, chunks[type % 3], 0, OBJ_NR);
		flip_links(w, 0.012);
		work(w, 400);
		w->in_tx = true;
		work(w, 60);
		w->in_tx = false;
		read_all(w);
		flip_links(w, 0);
		cont_end(w);
		SC_RC(daos_cont_destroy(w->sc.clients[0].poh, label, 0, NULL));
	}
	sim_net_stats(w->sc.sn, &stats);
	printf("sim: checksums: %" PRIu64 " writes, %" PRIu64 " reads, %" PRIu64
	       " messages and %" PRIu64 " transfers with a wrong bit\n",
	       w->write_nr, w->read_nr, stats.flip_nr, stats.rma_flip_nr);
	SC_CHECK(stats.flip_nr > 100 && stats.rma_flip_nr > 50);
}

/* --- whose checksums a transaction stores --- */

static struct vos_csum_stats
sums_of_engines(const struct world *w)
{
	struct vos_csum_stats all = {0}, one;

	for (uint32_t i = 0; i < ENGINE_NR * TARGET_NR; i++) {
		struct target *t = &w->sc.nodes[i / TARGET_NR].engine->targets[i % TARGET_NR];
		struct hnode *n = pool_tab_first(&t->pools);

		vos_pool_csum_stats(container_of(n, struct pool_shard, node)->vos, &one);
		all.made_bytes += one.made_bytes;
		all.checked_bytes += one.checked_bytes;
	}
	return all;
}

/* Folding and merging make checksums too: there is no time for them between two looks. So do
 * objects of several groups, for their set of these. */
static void
transactions(struct world *w)
{
	cont_make(w, "tx", DAOS_PROP_CO_CSUM_SHA512, 256, CODED - 1, 2);
	w->in_tx = true;
	for (uint32_t i = 0; i < 16; i++) {
		struct vos_csum_stats before = sums_of_engines(w), after;

		write_some(w, &w->objs[i % 2], roll(w, DKEY_NR));
		after = sums_of_engines(w);
		SC_CHECK(after.made_bytes == before.made_bytes);
		SC_CHECK(after.checked_bytes > before.checked_bytes);
		sim_run_for(w->sc.sim, 100 * SC_SEC);
	}
	w->in_tx = false;
	read_all(w);
	cont_end(w);
	SC_RC(daos_cont_destroy(w->sc.clients[0].poh, "tx", 0, NULL));
}

/* --- bits that flip on disks --- */

struct scrub {
	struct target *t;
	uuid_t conts[32];
	uint32_t cont_nr;
};

static int
scrub_add(const uuid_t uuid, void *arg)
{
	struct scrub *s = arg;

	SC_CHECK(s->cont_nr < 32);
	uuid_copy(s->conts[s->cont_nr++], uuid);
	return 0;
}

/* On the target's xstream. */
static int co_fn
scrub_target(void *arg)
{
	struct scrub *s = arg;
	struct hnode *n = pool_tab_first(&s->t->pools);
	struct vos_pool *pool = container_of(n, struct pool_shard, node)->vos;

	s->cont_nr = 0;
	SC_RC(vos_cont_list(pool, scrub_add, s));
	for (uint32_t i = 0; i < s->cont_nr; i++) {
		struct vos_scrub *scrub;
		struct vos_cont *cont;
		uint64_t bytes;
		bool more = true;

		SC_RC(vos_cont_open(pool, s->conts[i], &cont));
		SC_RC(vos_scrub_create(cont, &scrub));
		vos_cont_close(cont);
		while (more)
			SC_RC(vos_scrub_step(scrub, 1 << 20, &bytes, &more));
		vos_scrub_destroy(scrub);
	}
	return 0;
}

static int co_fn
scrub_all(struct sc *sc, void *arg)
{
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		for (uint32_t t = 0; t < TARGET_NR; t++) {
			struct scrub s = {.t = &sc->nodes[n].engine->targets[t]};

			SC_RC(xs_call_remote(s.t->xs, scrub_target, &s));
		}
	}
	return 0;
}

static uint64_t
rot_rnd(void *sim)
{
	return sim_rand_u64(sim);
}

/* Bits, or blocks, all over the data devices of a node; most of them mean nothing. */
static void
flip_disk(struct world *w, uint32_t node, uint32_t nr)
{
	char pool[37], name[STORES_NAME];

	stores_pool(&w->sc, node, pool);
	if (w->rot == MEM_ROT_UNREADABLE) {
		mem_disk_rest(w->sc.nodes[node].disk);
		for (uint32_t t = 0; t < TARGET_NR; t++) {
			stores_data_name(pool, t, name);
			mem_disk_rot(w->sc.nodes[node].disk, name, w->rot,
				     TARGET_NR * NVME_BYTES / DEV_BLOCK / nr, rot_rnd, w->sc.sim);
		}
		return;
	}
	for (uint32_t i = 0; i < nr; i++) {
		stores_data_name(pool, (uint32_t)roll(w, TARGET_NR), name);
		SC_RC(mem_disk_flip_bit(w->sc.nodes[node].disk, name,
					roll(w, (uint64_t)NVME_BYTES * 8)));
	}
}

/* After that what is read comes from the device. */
static void
restart(struct world *w, uint32_t node)
{
	sc_stop(&w->sc, node);
	sc_start(&w->sc, node);
	SC_CHECK(sc_wait_joined(&w->sc, 60 * SC_SEC));
}

/* cold: reads meet the damage; else mostly scrubbing does. */
static void
disk_round(struct world *w, uint32_t node, bool cold)
{
	struct obj_repair_stats before, after;

	if (cold) {
		restart(w, node);
		read_all(w); /* its client notices, asks others, and it again some time later */
		sim_run_for(w->sc.sim, 40 * SC_SEC);
	}
	flip_disk(w, node, 6000);
	before = stores_repairs(&w->sc);
	work(w, 30);
	read_all(w);
	if (cold)
		w->met_nr += stores_repairs(&w->sc).found_nr - before.found_nr;
	sim_run_for(w->sc.sim, SC_SEC); /* intents are entered: scrubbing walks the index */
	SC_RC(sc_admin(&w->sc, scrub_all, NULL));
	sim_run_for(w->sc.sim, 20 * SC_SEC); /* stripes are folded: older cells go */
	after = stores_repairs(&w->sc);
	printf("sim: checksums: engine %u: %" PRIu64 " finds, %" PRIu64 " repaired, %" PRIu64
	       " overwritten\n",
	       node, after.found_nr - before.found_nr, after.repaired_nr - before.repaired_nr,
	       after.gone_nr - before.gone_nr);
	SC_CHECK(after.repaired_nr > before.repaired_nr);
	SC_CHECK(after.lost_nr == 0 && after.dropped_nr == 0);
	before = after;
	SC_RC(sc_admin(&w->sc, scrub_all, NULL));
	after = stores_repairs(&w->sc);
	SC_CHECK(after.found_nr == before.found_nr);
}

static void
disk(struct world *w, const char *label, uint32_t first, uint32_t obj_nr)
{
	cont_make(w, label, DAOS_PROP_CO_CSUM_CRC32, 4096, first, obj_nr);
	w->met_nr = 0;
	work(w, 200);
	for (uint32_t i = 0; i < 6; i++)
		disk_round(w, i % ENGINE_NR, i >= ENGINE_NR);
	SC_CHECK(w->met_nr > 0);
	cont_end(w);
	SC_RC(daos_cont_destroy(w->sc.clients[0].poh, label, 0, NULL));
}

/* Repairs that had to wait for somebody are tried less and less often. */
static void
scrub_until_clean(struct world *w)
{
	uint64_t found;

	for (uint32_t i = 0; i == 0 || stores_repairs(&w->sc).found_nr != found; i++) {
		SC_CHECK(i < 20);
		found = stores_repairs(&w->sc).found_nr;
		SC_RC(sc_admin(&w->sc, scrub_all, NULL));
		sim_run_for(w->sc.sim, 20 * SC_SEC); /* and folds */
	}
}

/* One engine is damaged, then another one is away for a while: they need each other. */
static void
away(struct world *w, const char *label, uint32_t first, uint32_t obj_nr)
{
	cont_make(w, label, DAOS_PROP_CO_CSUM_CRC32, 4096, first, obj_nr);
	for (uint32_t i = 0; i < 2 * ENGINE_NR; i++) {
		uint32_t bad = i % ENGINE_NR, gone = (bad + 1 + i / ENGINE_NR) % ENGINE_NR;

		work(w, 100);
		sim_run_for(w->sc.sim, 5 * SC_SEC); /* some stripes are folded */
		flip_disk(w, bad, 6000);
		restart(w, bad);
		sc_crash(&w->sc, gone);
		sim_run_for(w->sc.sim, 6 * SC_SEC);
		sc_start(&w->sc, gone);
		SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
		read_all(w);
		scrub_until_clean(w);
	}
	SC_CHECK(stores_repairs(&w->sc).lost_nr == 0);
	cont_end(w);
	SC_RC(daos_cont_destroy(w->sc.clients[0].poh, label, 0, NULL));
}

/* The same extent of each stripe of the coded object, which is the only one. */
static void
write_each_stripe(struct world *w, uint32_t off, uint32_t nr)
{
	struct cell *c = &w->objs[0].cells[0];

	for (uint32_t at = off; at + nr <= ARRAY_BYTES; at += 2 * CELL_BYTES) {
		struct io io = {.recx_nr = 1, .recxs = {{at, nr}}};

		io_begin(w, &io, 0, nr, 0);
		for (uint32_t i = 0; i < nr; i++)
			io.buf[i] = (uint8_t)roll(w, 256);
		update(w, &w->objs[0], &io, 1);
		memcpy(c->array + at, io.buf, nr);
		memset(c->written + at, 1, nr);
		free(io.buf);
	}
}

/* A small write into an incomplete stripe makes no new parity, so the records beneath it stay
 * pinned. They share a damaged block with visible records. */
static void
partly_hidden(struct world *w)
{
	cont_make(w, "hidden", DAOS_PROP_CO_CSUM_CRC32, 4096, CODED, 1);
	write_each_stripe(w, 0, 2 * CELL_BYTES - 100);
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	write_each_stripe(w, 1000, 50);
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		flip_disk(w, node, 6000);
		scrub_until_clean(w);
	}
	SC_CHECK(stores_repairs(&w->sc).repaired_nr > 0);
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		sc_stop(&w->sc, node);
		read_all(w);
		sc_start(&w->sc, node);
		SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	}
	cont_end(w);
}

/* --- what only snapshots have --- */

struct snap {
	daos_epoch_t epoch;
	struct tobj objs[OBJ_NR];
};

static void *
copy_of(const void *p, size_t bytes)
{
	void *copy = malloc(bytes);

	SC_CHECK(copy != NULL);
	return memcpy(copy, p, bytes);
}

static void
snap_take(struct world *w, struct snap *s)
{
	SC_RC(daos_cont_create_snap(w->sc.clients[0].coh, &s->epoch, NULL, NULL));
	memcpy(s->objs, w->objs, sizeof(s->objs));
	for (uint32_t i = 0; i < w->obj_nr * DKEY_NR; i++) {
		struct cell *c = &s->objs[i / DKEY_NR].cells[i % DKEY_NR];

		c->array = copy_of(c->array, ARRAY_BYTES);
		c->written = copy_of(c->written, ARRAY_BYTES);
		c->value = copy_of(c->value, VALUE_MAX);
	}
}

static void
snap_read(struct world *w, struct snap *s)
{
	SC_RC(daos_tx_open_snap(w->sc.clients[0].coh, s->epoch, &w->reading, NULL));
	for (uint32_t i = 0; i < w->obj_nr * DKEY_NR; i++) {
		struct io io = {.recx_nr = 1, .recxs = {{0, ARRAY_BYTES}}};

		fetch_compare(w, &s->objs[i / DKEY_NR], i % DKEY_NR, &io, ARRAY_BYTES);
	}
	SC_RC(daos_tx_close(w->reading, NULL));
	w->reading = DAOS_TX_NONE;
}

static void
snap_free(struct world *w, struct snap *s)
{
	for (uint32_t i = 0; i < w->obj_nr * DKEY_NR; i++) {
		struct cell *c = &s->objs[i / DKEY_NR].cells[i % DKEY_NR];

		free(c->array);
		free(c->written);
		free(c->value);
	}
}

static void
snapshots(struct world *w, uint32_t node, uint32_t first, uint32_t obj_nr)
{
	enum { SNAP_NR = 2 };
	struct snap snaps[SNAP_NR];
	uint64_t found;

	cont_make(w, "past", DAOS_PROP_CO_CSUM_CRC32, 4096, first, obj_nr);
	for (uint32_t i = 0; i <= SNAP_NR; i++) {
		work(w, 80);
		if (i % 2 == 0) /* one has replicas of parts of stripes, one has parity */
			sim_run_for(w->sc.sim, 20 * SC_SEC);
		if (i < SNAP_NR)
			snap_take(w, &snaps[i]);
	}
	flip_disk(w, node, 6000);
	SC_RC(sc_admin(&w->sc, scrub_all, NULL));
	sim_run_for(w->sc.sim, 20 * SC_SEC);
	restart(w, node);
	sim_run_for(w->sc.sim, 40 * SC_SEC);
	found = stores_repairs(&w->sc).found_nr;
	SC_RC(sc_admin(&w->sc, scrub_all, NULL));
	for (uint32_t i = 0; i < SNAP_NR; i++)
		snap_read(w, &snaps[i]);
	read_all(w);
	SC_CHECK(stores_repairs(&w->sc).found_nr == found);
	for (uint32_t other = 0; other < ENGINE_NR; other++) { /* what was repaired is right */
		sc_stop(&w->sc, other);
		for (uint32_t i = 0; i < SNAP_NR; i++)
			snap_read(w, &snaps[i]);
		sc_start(&w->sc, other);
		SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	}
	for (uint32_t i = 0; i < SNAP_NR; i++)
		snap_free(w, &snaps[i]);
	cont_end(w);
	SC_RC(daos_cont_destroy(w->sc.clients[0].poh, "past", 0, NULL));
}

enum { PART = 10000 };

/* All of the first object, in parts: the right data, or an error. Returns how many are refused. */
static uint32_t
read_parts(struct world *w, uint32_t which)
{
	uint32_t bad_nr = 0;

	for (uint32_t d = 0; d < DKEY_NR; d++) {
		for (uint32_t at = 0; at < ARRAY_BYTES; at += PART) {
			struct tobj *o = &w->objs[0];
			struct io io = {.recx_nr = 1, .recxs = {{at, PART}}};
			int rc;

			io_begin(w, &io, d, PART, 0);
			rc = daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, &io.dkey, 1, io.iods, io.sgls,
					    NULL, NULL);
			SC_CHECK(rc == 0 || rc == -DER_CSUM ||
				 (rc == -DER_DATA_LOSS && which == CODED));
			for (uint32_t b = 0; rc == 0 && b < PART; b++)
				SC_CHECK(
				    io.buf[b] ==
				    (o->cells[d].written[at + b] ? o->cells[d].array[at + b] : 0));
			bad_nr += rc != 0;
			free(io.buf);
		}
	}
	return bad_nr;
}

/* All engines have damaged disks. Only what is at the same place of
 * too many members is lost. */
static void
lost(struct world *w, uint32_t which)
{
	enum { FOUND_MAX = 2000 };
	struct sc_client *cl = &w->sc.clients[0];
	uint32_t bad_nr;
	uint64_t found, lost_nr;

	cont_make(w, "lost", DAOS_PROP_CO_CSUM_CRC64, 4096, which, 1);
	for (uint32_t i = 0; i < 40; i++)
		write_some(w, &w->objs[0], roll(w, DKEY_NR));
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		flip_disk(w, n, 6000);
		restart(w, n);
	}
	bad_nr = read_parts(w, which);
	/* What cannot be repaired is not tried again each time somebody meets it. */
	sim_run_for(w->sc.sim, SC_SEC);
	lost_nr = stores_repairs(&w->sc).lost_nr;
	(void)read_parts(w, which);
	sim_run_for(w->sc.sim, SC_SEC);
	SC_CHECK(which == CODED || stores_repairs(&w->sc).lost_nr == lost_nr);
	sim_run_for(w->sc.sim, 5 * SC_SEC);
	found = stores_repairs(&w->sc).found_nr;
	sim_run_for(w->sc.sim, 5 * SC_SEC);
	SC_CHECK(stores_repairs(&w->sc).found_nr < found + FOUND_MAX); /* repairs rest */
	printf("sim: checksums: all disks damaged, %s: %u reads of %u refused\n",
	       which == CODED ? "with parity" : "without copies", bad_nr,
	       DKEY_NR * ARRAY_BYTES / PART);
	SC_CHECK(which == CODED || (bad_nr > 0 && stores_repairs(&w->sc).lost_nr > 0));
	cont_end(w);
	/* The finding outlasts restarts, and ends when scrubbing has found the values gone. */
	for (uint32_t n = 0; which != CODED && n < ENGINE_NR; n++)
		restart(w, n);
	SC_CHECK(which == CODED ||
		 sc_wait_finding(&w->sc, "data_lost", SC_ANY_NODE, true, 10 * SC_SEC));
	SC_RC(daos_cont_destroy(cl->poh, "lost", 0, NULL));
	if (which == CODED)
		return;
	stores_scrub(&w->sc, 2);
	SC_CHECK(sc_wait_finding(&w->sc, "data_lost", SC_ANY_NODE, false, 30 * SC_SEC));
	stores_scrub(&w->sc, 0);
}

/* --- parity that does not belong to its data --- */

/* Without checksums nobody notices that a cell has changed but who compares it with parity. */
static void
parity(struct world *w)
{
	uint64_t nr, bad;

	cont_make(w, "parity", DAOS_PROP_CO_CSUM_OFF, 4096, CODED, 1);
	work(w, 200);
	stores_scrub(&w->sc, 5);
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	nr = stores_compared(&w->sc, &bad);
	SC_CHECK(nr > 0 && bad == 0);
	flip_disk(w, 0, 6000);
	restart(w, 0);
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	printf("sim: checksums: parity of %" PRIu64 " stripes compared, ", nr);
	(void)stores_compared(&w->sc, &bad);
	printf("%" PRIu64 " found wrong behind a damaged disk\n", bad);
	SC_CHECK(bad > 0);
	cont_end(w);
}

/* --- blocks that cannot be read --- */

/* They need no checksums to be noticed. Nobody scrubs: reads find them, one after the other.
 * Returns how many were repaired. */
static uint64_t
unreadable_plain(struct world *w, uint32_t node, uint32_t first, uint32_t obj_nr)
{
	enum { PASS_MAX = 100 };
	uint64_t found, repaired;

	cont_make(w, "plain", DAOS_PROP_CO_CSUM_OFF, 4096, first, obj_nr);
	work(w, 200);
	sim_run_for(w->sc.sim, 20 * SC_SEC);
	flip_disk(w, node, 6000);
	restart(w, node);
	repaired = stores_repairs(&w->sc).repaired_nr;
	read_all(w);
	sim_run_for(w->sc.sim, 40 * SC_SEC); /* its client asks that engine again */
	for (uint32_t i = 0; i == 0 || stores_repairs(&w->sc).found_nr != found; i++) {
		SC_CHECK(i < PASS_MAX);
		found = stores_repairs(&w->sc).found_nr;
		read_all(w);
		sim_run_for(w->sc.sim, SC_SEC);
	}
	repaired = stores_repairs(&w->sc).repaired_nr - repaired;
	cont_end(w);
	SC_RC(daos_cont_destroy(w->sc.clients[0].poh, "plain", 0, NULL));
	return repaired;
}

/* For a while the devices of those who give to an engine that was away read nothing at all. That is
 * no damage: it waits, and nothing is taken for lost. */
static void
outage(struct world *w, uint32_t first, uint32_t obj_nr)
{
	cont_make(w, "outage", DAOS_PROP_CO_CSUM_CRC32, 4096, first, obj_nr);
	sc_crash(&w->sc, 0);
	work(w, 100);
	for (uint32_t node = 1; node < ENGINE_NR; node++) {
		sc_stop(&w->sc, node); /* nothing stays in memory */
		sc_start(&w->sc, node);
		sim_run_for(w->sc.sim, 5 * SC_SEC);
		mem_disk_mute(w->sc.nodes[node].disk, ".data");
	}
	sc_start(&w->sc, 0);
	sim_run_for(w->sc.sim, 20 * SC_SEC);
	for (uint32_t node = 1; node < ENGINE_NR; node++)
		mem_disk_mute(w->sc.nodes[node].disk, NULL);
	sim_run_for(w->sc.sim, 5 * SC_SEC); /* engines may still take themselves out for it */
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	SC_RC(sc_admin(&w->sc, scrub_all, NULL));
	SC_CHECK(stores_repairs(&w->sc).found_nr == 0);
	read_all(w);
	cont_end(w);
	SC_RC(daos_cont_destroy(w->sc.clients[0].poh, "outage", 0, NULL));
}

static void
unreadable_each_node(struct world *w)
{
	uint64_t copies = 0, coded = 0;

	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		copies += unreadable_plain(w, node, COPIES, CODED - COPIES);
		coded += unreadable_plain(w, node, CODED, 1);
	}
	SC_CHECK(copies > 0 && coded > 0);
}

static void
unreadable(struct world *w)
{
	unreadable_each_node(w);
	outage(w, COPIES, CODED - COPIES);
	outage(w, CODED, 1);
}

/* --- a run --- */

static void
world_open(struct world *w, uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed,
	    .engine_nr = ENGINE_NR,
	    .target_nr = TARGET_NR,
	    .client_nr = 1,
	};

	memset(w, 0, sizeof(*w));
	sc_open_tank(&w->sc, &conf, SCM_BYTES, NVME_BYTES);
	sc_use(&w->sc, 0);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &w->sc.clients[0].poh, NULL, NULL));
}

static void
world_close(struct world *w)
{
	SC_RC(daos_pool_disconnect(w->sc.clients[0].poh, NULL));
	sc_close(&w->sc);
}

static void
rotten_disks(struct world *w)
{
	disk(w, "copies", COPIES, CODED - COPIES);
	disk(w, "coded", CODED, 1);
	away(w, "away", COPIES, CODED - COPIES);
	away(w, "away-coded", CODED, 1);
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		snapshots(w, node, COPIES, CODED - COPIES);
		snapshots(w, node, CODED, 1);
	}
	lost(w, CODED);
	lost(w, PLAIN);
}

int
main(void)
{
	const char *seed_text = getenv("SIM_SEED");
	uint64_t seed = seed_text != NULL ? sc_number("SIM_SEED", seed_text) : 0x5eed;
	static char hint[100];
	static struct world w;

	snprintf(hint, sizeof(hint), "replay: SIM_SEED=%#" PRIx64 " test_sim_csum", seed);
	sc_fail_hint(hint);
	world_open(&w, seed);
	partly_hidden(&w);
	world_close(&w);

	world_open(&w, seed);
	w.rot = MEM_ROT_UNREADABLE;
	w.only_arrays = true; /* so that no repair of a single value counts */
	unreadable_each_node(&w);
	world_close(&w);

	world_open(&w, seed);
	transactions(&w);
	wire(&w);
	rotten_disks(&w);
	parity(&w);
	world_close(&w);

	world_open(&w, seed);
	w.rot = MEM_ROT_UNREADABLE;
	unreadable(&w);
	rotten_disks(&w);
	world_close(&w);
	return 0;
}
