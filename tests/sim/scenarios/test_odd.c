/*
 * Odd parameters, where storms have odd moments.
 *
 *	test_sim_odd	a few seeds; SIM_SEED, SIM_FIRST, SIM_RUNS as elsewhere
 *
 * Each seed draws a class, sizes of cells, records, keys and checksum chunks, a type of checksum
 * and of keys, and where in the array everything happens. One client changes arrays and values in
 * all ways, also in transactions, and takes snapshots, while engines are away, are behind, catch up
 * and rot. Each of them becomes whole, and everything is read as a flat model has it, in the end
 * without each engine in turn.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/hash.h"
#include "cluster.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"
#include "stores.h"

enum {
	OBJ_NR = 2,
	KEY_NR = 3, /* dkeys of an object, akeys of a dkey; the last akey has a single value */
	VALUE_NR = OBJ_NR * KEY_NR * KEY_NR,
	SNAP_NR = 3,
	STRIPE_MAX = 300000, /* bytes */
	SINGLE_MAX = 1200001,
	COMB_MAX = 1500, /* extents of one update */
};

static const struct shape {
	daos_oclass_id_t class;
	uint32_t engine_nr, losses, data_nr;
} shapes[] = {
    {OC_RP_2G1, 3, 1, 2},   {OC_RP_3G1, 5, 2, 2},   {OC_EC_2P1G1, 3, 1, 2},
    {OC_EC_2P1G1, 3, 1, 2}, {OC_EC_2P2G1, 5, 2, 2}, {OC_EC_4P1G1, 5, 1, 4},
};

struct model {
	uint64_t size[VALUE_NR]; /* of records, or of the single value; 0: not known, or none */
	uint32_t *stamps;        /* of each record of each value: who wrote it; 0: nobody */
	daos_epoch_t epoch;      /* of a snapshot; 0: it is none */
};

struct odd {
	struct sc sc;
	const struct shape *shape;
	uint64_t cell, rec_size, key_len, base, rec_nr;
	bool rots, snaps, resizes;
	daos_handle_t oh[OBJ_NR];
	struct model now, before, snap[SNAP_NR];
	uint32_t stamp;
	uint8_t *buf, *keys;
	daos_recx_t recxs[COMB_MAX];
	uint32_t catch_nr; /* messages of who catches up */
	uint64_t catch_ns; /* before then these are lost */
};

static uint64_t done_nr, refused_nr;

static uint64_t
roll(const struct odd *o, uint64_t below)
{
	return sim_rand_below(o->sc.sim, below);
}

#define ONE_OF(n, ...)                                                                             \
	((const uint64_t[]){__VA_ARGS__}[(n) % (sizeof((const uint64_t[]){__VA_ARGS__}) / 8)])

/* --- the model --- */

static uint32_t *
stamps_of(const struct odd *o, const struct model *m, uint32_t value)
{
	return m->stamps + value * o->rec_nr;
}

static void
model_copy(const struct odd *o, struct model *to, const struct model *from)
{
	memcpy(to->size, from->size, sizeof(to->size));
	memcpy(to->stamps, from->stamps, VALUE_NR * o->rec_nr * sizeof(uint32_t));
}

static void
model_clear(struct odd *o, uint32_t first, uint32_t nr)
{
	memset(&o->now.size[first], 0, nr * sizeof(uint64_t));
	memset(stamps_of(o, &o->now, first), 0, nr * o->rec_nr * sizeof(uint32_t));
}

static uint8_t
byte_of(uint32_t stamp, uint64_t off)
{
	return stamp == 0 ? 0 : (uint8_t)((stamp * 2654435761u + off * 40503 + off / 251) >> 3) | 1;
}

/* Where a value is. */
struct place {
	daos_handle_t oh;
	daos_key_t dkey;
	daos_iod_t iod;
	d_iov_t iov;
	d_sg_list_t sgl;
	bool single;
};

static void
place_init(const struct odd *o, uint32_t value, struct place *p)
{
	*p = (struct place){.oh = o->oh[value / (KEY_NR * KEY_NR)],
			    .single = value % KEY_NR == KEY_NR - 1,
			    .iod.iod_nr = 1,
			    .sgl = {.sg_nr = 1, .sg_iovs = &p->iov}};
	p->iod.iod_type = p->single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY;
	d_iov_set(&p->dkey, o->keys + value / KEY_NR % KEY_NR * o->key_len, o->key_len);
	d_iov_set(&p->iod.iod_name, o->keys + value % KEY_NR * o->key_len, o->key_len);
}

static void
value_check(struct odd *o, const struct model *m, uint32_t value, daos_handle_t th)
{
	daos_recx_t recx = {.rx_idx = o->base, .rx_nr = o->rec_nr};
	const uint32_t *stamps = stamps_of(o, m, value);
	uint64_t size = m->size[value], off = 0;
	struct place p;

	place_init(o, value, &p);
	if (!p.single && size == 0)
		size = o->rec_size;
	p.iod.iod_size = p.single ? DAOS_REC_ANY : size;
	p.iod.iod_recxs = p.single ? NULL : &recx;
	d_iov_set(&p.iov, o->buf, p.single ? SINGLE_MAX : o->rec_nr * size);
	memset(o->buf, 0, p.single ? size : p.iov.iov_len);
	SC_RC(daos_obj_fetch(p.oh, th, 0, &p.dkey, 1, &p.iod, &p.sgl, NULL, NULL));
	SC_CHECK(!p.single || p.iod.iod_size == size);
	for (uint64_t rec = 0; rec < (p.single ? 1 : o->rec_nr); rec++)
		for (uint64_t end = off + size; off < end; off++)
			SC_CHECK(o->buf[off] == byte_of(stamps[rec], off));
}

static void
check_all(struct odd *o)
{
	for (uint32_t v = 0; v < VALUE_NR; v++)
		value_check(o, &o->now, v, DAOS_TX_NONE);
	for (uint32_t i = 0; i < SNAP_NR; i++) {
		daos_handle_t th;

		if (o->snap[i].epoch == 0)
			continue;
		SC_RC(daos_tx_open_snap(o->sc.clients[0].coh, o->snap[i].epoch, &th, NULL));
		for (uint32_t v = 0; v < VALUE_NR; v++)
			value_check(o, &o->snap[i], v, th);
		SC_RC(daos_tx_close(th, NULL));
	}
}

/* --- changes --- */

/* Stripes, a cell, a few records, all, or any. */
static daos_recx_t
some_extent(const struct odd *o)
{
	uint64_t stripe = o->cell * o->shape->data_nr, how = roll(o, 5), any = roll(o, o->rec_nr);
	uint64_t idx = ONE_OF(how, any / stripe * stripe, any / o->cell * o->cell, any, 0, any);
	uint64_t n = roll(o, o->rec_nr);
	uint64_t nr = ONE_OF(how, stripe * (1 + n % 2), o->cell, 1 + n % 20, o->rec_nr, 1 + n);

	return (daos_recx_t){.rx_idx = idx, .rx_nr = nr < o->rec_nr - idx ? nr : o->rec_nr - idx};
}

/* A few, which may overlap, or every other record of many. */
static uint32_t
some_extents(struct odd *o)
{
	bool comb = roll(o, 12) == 0;
	uint64_t n = roll(o, 15), idx = roll(o, o->rec_nr);
	uint64_t max = comb ? ONE_OF(n, 70, 300, COMB_MAX) : ONE_OF(n, 1, 1, 1, 2, 3);
	uint32_t nr;

	for (nr = 0; nr < max && idx < o->rec_nr; nr++, idx += comb ? 2 : 0)
		o->recxs[nr] = comb ? (daos_recx_t){.rx_idx = idx, .rx_nr = 1} : some_extent(o);
	return nr;
}

/* These two make the update, and enter it into the model. They return its bytes. */
static uint64_t
array_change(struct odd *o, uint32_t value, daos_iod_t *iod)
{
	uint32_t *stamps = stamps_of(o, &o->now, value);
	uint64_t *size = &o->now.size[value], len = 0, n = roll(o, 3);
	bool punch = roll(o, 4) == 0, to_end = punch && roll(o, 4) == 0;

	if (!punch && *size == 0)
		*size = o->resizes ? ONE_OF(n, o->rec_size, o->rec_size + 1, 1) : o->rec_size;
	iod->iod_size = punch ? 0 : *size;
	iod->iod_nr = some_extents(o);
	iod->iod_recxs = o->recxs;
	if (to_end) {
		iod->iod_nr = 1;
		o->recxs[0].rx_nr = (1ull << 63) - o->base - o->recxs[0].rx_idx;
	}
	for (uint32_t i = 0; i < iod->iod_nr; i++) {
		daos_recx_t *r = &o->recxs[i];

		for (uint64_t rec = r->rx_idx; rec < r->rx_idx + r->rx_nr && rec < o->rec_nr;
		     rec++) {
			stamps[rec] = punch ? 0 : o->stamp;
			for (uint64_t b = 0; b < iod->iod_size; b++)
				o->buf[len++] = byte_of(o->stamp, rec * iod->iod_size + b);
		}
		r->rx_idx += o->base;
	}
	return len;
}

static uint64_t
single_change(struct odd *o, uint32_t value, daos_iod_t *iod)
{
	uint64_t n = roll(o, 7), len = ONE_OF(n, 0, 1, 4096, 4097, 12345, 300001, SINGLE_MAX);

	for (uint64_t i = 0; i < len; i++)
		o->buf[i] = byte_of(o->stamp, i);
	*stamps_of(o, &o->now, value) = o->stamp;
	o->now.size[value] = iod->iod_size = len;
	return len;
}

static int
change(struct odd *o, daos_handle_t th)
{
	enum { OF_OBJ = KEY_NR * KEY_NR };
	uint32_t value = (uint32_t)roll(o, VALUE_NR);
	uint64_t what = roll(o, 60), len;
	struct place p;

	place_init(o, value, &p);
	o->stamp++;
	if (what == 0) {
		model_clear(o, value / OF_OBJ * OF_OBJ, OF_OBJ);
		return daos_obj_punch(p.oh, th, 0, NULL);
	}
	if (what < 3) {
		model_clear(o, value / KEY_NR * KEY_NR, KEY_NR);
		return daos_obj_punch_dkeys(p.oh, th, 0, 1, &p.dkey, NULL);
	}
	if (what < 7) {
		model_clear(o, value, 1);
		return daos_obj_punch_akeys(p.oh, th, 0, &p.dkey, 1, &p.iod.iod_name, NULL);
	}
	len = p.single ? single_change(o, value, &p.iod) : array_change(o, value, &p.iod);
	d_iov_set(&p.iov, o->buf, len);
	return daos_obj_update(p.oh, th, 0, &p.dkey, 1, &p.iod, len > 0 ? &p.sgl : NULL, NULL);
}

static int
transaction(struct odd *o)
{
	daos_handle_t th;
	int rc = 0;

	SC_RC(daos_tx_open(o->sc.clients[0].coh, &th, 0, NULL));
	for (uint64_t n = 2 + roll(o, 8); rc == 0 && n > 0; n--)
		rc = change(o, th);
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	SC_RC(daos_tx_close(th, NULL));
	return rc;
}

static void
snapshot_or_not(struct odd *o)
{
	struct model *m = &o->snap[roll(o, SNAP_NR)];
	daos_handle_t coh = o->sc.clients[0].coh;

	if (m->epoch != 0) {
		SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){m->epoch, m->epoch}, NULL));
		m->epoch = 0;
	} else {
		SC_RC(daos_cont_create_snap(coh, &m->epoch, NULL, NULL));
		model_copy(o, m, &o->now);
	}
}

/* What is too much for one change is refused, and has not happened. */
static void
work(struct odd *o, uint32_t nr)
{
	while (nr-- > 0) {
		uint64_t what = roll(o, 24);
		int rc;

		if (what == 0 && o->snaps && sim_now_ns(o->sc.sim) >= o->catch_ns)
			snapshot_or_not(o);
		if (what == 1)
			sim_run_for(o->sc.sim, 5 * SC_SEC); /* stripes are folded */
		model_copy(o, &o->before, &o->now);
		rc = what < 4 ? transaction(o) : change(o, DAOS_TX_NONE);
		done_nr += rc == 0;
		refused_nr += rc != 0;
		if (rc == -DER_REC2BIG || rc == -DER_OVERFLOW)
			model_copy(o, &o->now, &o->before);
		else
			SC_RC(rc);
	}
}

/* --- faults --- */

static bool
catch_lost(const struct sim_net_msg *msg, void *arg)
{
	struct odd *o = arg;
	bool catches = sc_msg_has(msg, OPC_CATCH, 0);

	o->catch_nr += catches;
	return catches && sim_now_ns(o->sc.sim) < o->catch_ns;
}

static void
leave(struct odd *o, uint32_t node)
{
	sc_crash(&o->sc, node);
	sim_run_for(o->sc.sim, 8 * SC_SEC);
}

static void
whole(struct odd *o)
{
	SC_CHECK(sc_wait_whole(&o->sc, "tank", 100 * SC_SEC));
}

/* Another one that may go: the first three ranks have the management service. */
static uint32_t
second_node(const struct odd *o, uint32_t first)
{
	uint32_t node = 0;

	while (node == first || o->sc.nodes[node].rank < 3)
		node++;
	return node;
}

static void
absence(struct odd *o)
{
	uint32_t node = (uint32_t)roll(o, o->shape->engine_nr), limit;
	bool two = o->shape->losses > 1 && roll(o, 2) == 0;

	sim_run_for(o->sc.sim, (roll(o, 3) == 0 ? 30 : 1) * SC_SEC);
	leave(o, node);
	work(o, 20);
	if (two)
		leave(o, second_node(o, node));
	work(o, 20);
	check_all(o);
	o->catch_ns = sim_now_ns(o->sc.sim) + 25 * SC_SEC;
	sc_start(&o->sc, node);
	if (two)
		sc_start(&o->sc, second_node(o, node));
	sim_run_for(o->sc.sim, 5 * SC_SEC);
	work(o, 15); /* it takes part, and lacks what was before; some changes wait for that */
	o->catch_ns = 0;
	limit = o->catch_nr + 2 * o->shape->engine_nr + (uint32_t)roll(o, 20);
	for (uint32_t i = 0; o->catch_nr < limit && i < 100000; i++)
		sim_run_for(o->sc.sim, SC_MS / 10);
	work(o, 15); /* in the midst of it */
	whole(o);
	check_all(o);
}

static uint64_t
rot_rnd(void *sim)
{
	return sim_rand_u64(sim);
}

/* What is repaired has more pieces than before, and somebody may fetch it next. */
static void
rot(struct odd *o)
{
	uint32_t node = (uint32_t)roll(o, o->shape->engine_nr);
	char pool[37], name[STORES_NAME];

	sim_run_for(o->sc.sim, 5 * SC_SEC);
	mem_disk_rest(o->sc.nodes[node].disk);
	sim_run_for(o->sc.sim, 8 * SC_SEC);
	stores_pool(&o->sc, node, pool);
	stores_data_name(pool, 0, name);
	mem_disk_rot(o->sc.nodes[node].disk, name, MEM_ROT_BIT, 30, rot_rnd, o->sc.sim);
	check_all(o);
	stores_scrub(&o->sc, 5);
	sim_run_for(o->sc.sim, 40 * SC_SEC);
	stores_scrub(&o->sc, 0);
}

/* --- a run --- */

static uint64_t
draw(uint64_t *state)
{
	return *state = hash_u64(*state + 1);
}

static void
odd_connect(struct odd *o, uint64_t *rnd, bool nvme)
{
	uint64_t sum = ONE_OF(draw(rnd), DAOS_PROP_CO_CSUM_OFF, DAOS_PROP_CO_CSUM_CRC16,
			      DAOS_PROP_CO_CSUM_CRC32, DAOS_PROP_CO_CSUM_SHA512);
	uint64_t chunk = ONE_OF(draw(rnd), 512, 1000, 32768, 1 << 20);
	struct daos_prop_entry entries[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = o->shape->losses},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = o->cell},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = sum},
	    {.dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE, .dpe_val = chunk},
	};
	daos_prop_t prop = {.dpp_nr = 4, .dpp_entries = entries};
	uint64_t type =
	    ONE_OF(draw(rnd), DAOS_OT_MULTI_HASHED, DAOS_OT_MULTI_LEXICAL, DAOS_OT_MULTI_UINT64);

	o->key_len = type == DAOS_OT_MULTI_UINT64 ? 8 : ONE_OF(draw(rnd), 1, 200, 8000);
	/* what only snapshots have is not repaired */
	o->rots = nvme && sum != DAOS_PROP_CO_CSUM_OFF && draw(rnd) % 2 == 0;
	o->snaps = !o->rots;
	printf("class %#x, cells of %" PRIu64 " records of %" PRIu64 " bytes%s from %#" PRIx64
	       ", checksum %" PRIu64 " of %" PRIu64 ", keys %" PRIu64 " of %" PRIu64 "%s%s\n",
	       o->shape->class, o->cell, o->rec_size, o->resizes ? " or so" : "", o->base, sum,
	       chunk, type, o->key_len, nvme ? "" : ", one tier", o->rots ? ", rot" : "");
	sc_connect(&o->sc, "tank", "odd", &prop);
	sc_use(&o->sc, 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_obj_id_t oid = {.lo = 1 + draw(rnd) % 1000 * OBJ_NR + i};
		daos_handle_t coh = o->sc.clients[0].coh;

		SC_RC(daos_obj_generate_oid(coh, &oid, type, o->shape->class, 0, 0));
		SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &o->oh[i], NULL));
	}
}

static void
odd_open(struct odd *o, uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .target_nr = 1, .client_nr = 1};
	uint64_t rnd = hash_u64(seed), stripe, stamp_nr;
	bool nvme = draw(&rnd) % 4 != 0;

	*o = (struct odd){.shape = &shapes[seed % (sizeof(shapes) / sizeof(shapes[0]))],
			  .resizes = draw(&rnd) % 2 == 0};
	do {
		o->cell = ONE_OF(draw(&rnd), 4096, 4096, 8192, 65536);
		o->rec_size = ONE_OF(draw(&rnd), 1, 1, 3, 7, 24);
		stripe = o->cell * o->shape->data_nr;
	} while (stripe * (o->rec_size + 1) > STRIPE_MAX);
	o->rec_nr = 2 * stripe + 100;
	o->base = ONE_OF(draw(&rnd), 0, 0, 1ull << 40, (1ull << 63) - 4 * stripe);
	conf.engine_nr = o->shape->engine_nr;
	sc_open_tank(&o->sc, &conf, nvme ? 64 << 20 : 256 << 20, nvme ? 512 << 20 : 0);
	odd_connect(o, &rnd, nvme);
	sim_net_lose_if(o->sc.sn, catch_lost, o);
	stamp_nr = VALUE_NR * o->rec_nr;
	o->buf = malloc(3 * o->rec_nr * (o->rec_size + 1) + SINGLE_MAX);
	o->keys = malloc(KEY_NR * o->key_len);
	o->now.stamps = calloc((2 + SNAP_NR) * stamp_nr, sizeof(uint32_t));
	SC_CHECK(o->buf != NULL && o->keys != NULL && o->now.stamps != NULL);
	o->before.stamps = o->now.stamps + stamp_nr;
	for (uint32_t i = 0; i < SNAP_NR; i++)
		o->snap[i].stamps = o->now.stamps + (2 + i) * stamp_nr;
	memset(o->keys, 'k', KEY_NR * o->key_len);
	for (uint32_t i = 1; i <= KEY_NR; i++)
		o->keys[i * o->key_len - 1] = (uint8_t)('a' + i);
}

static void
run(uint64_t seed)
{
	static struct odd o;

	odd_open(&o, seed);
	work(&o, 30);
	for (uint32_t round = 0; round < 2; round++) {
		absence(&o);
		if (o.rots)
			rot(&o);
	}
	sim_run_for(o.sc.sim, roll(&o, 2) * 90 * SC_SEC); /* it is aggregated */
	for (uint32_t node = 0; node < o.shape->engine_nr; node++) {
		leave(&o, node);
		check_all(&o);
		sc_start(&o.sc, node);
		whole(&o);
	}
	for (uint32_t i = 0; i < OBJ_NR; i++)
		SC_RC(daos_obj_close(o.oh[i], NULL));
	sc_disconnect(&o.sc);
	sc_close(&o.sc);
	free(o.buf);
	free(o.keys);
	free(o.now.stamps);
}

int
main(int argc, char **argv)
{
	const char *is_long = getenv("DAOS_TEST_LONG");
	uint64_t nr = is_long != NULL && strcmp(is_long, "1") == 0 ? 300 : 12;

	sc_run_seeds(argv[0], getenv("DAOS_TEST_BRIEF") != NULL ? 8 : nr, run);
	printf("%" PRIu64 " changes, %" PRIu64 " more refused\n", done_nr, refused_nr);
	SC_CHECK(done_nr > refused_nr);
	return 0;
}
