/*
 * Bits that flip in the metadata tier of one engine: index, small values, allocation maps.
 *
 *	test_sim_metadata		a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_metadata	that seed alone
 *
 * A client writes and reads objects with copies and with parity. The engine is stopped, many pages
 * of its heaps are spoilt, and it starts again, so that it meets them. What is read is right, and
 * every change ends: done, or with an error that says that metadata are damaged. Of those there are
 * few: what is not beneath damaged pages is not affected.
 *
 * Objects with copies are made anew by and by, when scrubbing or somebody else meets the damage.
 * Then every change succeeds, and all is read with each other engine stopped.
 *
 * So is an object that several programs write all the time, without a pause.
 *
 * In the same way another engine, that was stopped while things were written, becomes whole beside
 * damaged values: objects of three copies have them in one place more.
 *
 * With damage on all engines some objects have no whole copy left. Their changes end as well.
 *
 * Then descriptors are spoilt that opening a heap needs. The engine fetches all that this target
 * had from the others; after that every other engine can be stopped in turn, and all is read.
 *
 * So it does when what many objects need is spoilt: a node of a container's trees, its record, its
 *usage, an intent. No change fails. But not while another engine is down, nor when something may
 *have no other copy. It becomes whole also when its engine goes meanwhile.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/hash.h"
#include "base/log.h"
#include "cluster.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"
#include "store/heap/heap_internal.h"
#include "store/vos/dtx/vos_dtx.h"

enum {
	ENGINE_NR = 3,
	TARGET_NR = 2,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 32 << 20,
	OBJ_NR = 60,
	DKEY_NR = 8,
	VALUE_MAX = 1500, /* stays in the heap */
	FLIP_NR = 12,     /* pages of each target */
	CLASS_208 = 11,   /* size classes of the heap: records of containers */
	CLASS_1024 = 30,
	CLASS_2048 = 38,
	WORK_NR = 1500,
};

static const daos_oclass_id_t mixed[] = {OC_RP_2G1, OC_RP_3G1, OC_EC_2P1G1};
static const daos_oclass_id_t copies[] = {OC_RP_2G1, OC_RP_3G1, OC_RP_2G1};
static const daos_oclass_id_t three[] = {OC_RP_3G1, OC_RP_3G1, OC_RP_3G1};

/* What a dkey holds, and after a change that ended with an error perhaps does. */
struct value {
	uint32_t serial, maybe; /* 0: nothing */
};

struct run {
	struct sc sc;
	daos_obj_id_t first;
	daos_handle_t objs[OBJ_NR];
	struct value values[OBJ_NR][DKEY_NR];
	uint32_t serial;
	uint32_t write_nr, refused_nr, read_nr;
	bool stop; /* the writers */
};

/* One dkey of the first object. */
struct writer {
	struct run *r;
	uint32_t dkey;
};

static uint64_t
roll(struct run *r, uint64_t below)
{
	return sim_rand_below(r->sc.sim, below);
}

/* --- values --- */

static uint32_t
value_fill(uint32_t serial, uint8_t *buf)
{
	uint32_t len = 1 + (uint32_t)(hash_u64(serial) % VALUE_MAX);

	for (uint32_t i = 0; i < len; i++)
		buf[i] = (uint8_t)hash_u64(((uint64_t)serial << 32) + i);
	return len;
}

struct io {
	char key[16];
	daos_key_t dkey;
	daos_iod_t iod;
	uint8_t buf[VALUE_MAX];
	d_iov_t iov;
	d_sg_list_t sgl;
};

static void
io_init(struct io *io, uint32_t d, uint64_t len)
{
	snprintf(io->key, sizeof(io->key), "key %u", d);
	d_iov_set(&io->dkey, io->key, strlen(io->key));
	io->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = len, .iod_nr = 1};
	d_iov_set(&io->iod.iod_name, (void *)"v", 1);
	d_iov_set(&io->iov, io->buf, len);
	io->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iov};
}

static void
write_one(struct run *r, uint32_t o, uint32_t d)
{
	struct value *v = &r->values[o][d];
	uint32_t serial = ++r->serial;
	struct io io;
	int rc;

	io_init(&io, d, value_fill(serial, io.buf));
	rc = daos_obj_update(r->objs[o], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL);
	SC_RC(rc == -DER_CSUM ? 0 : rc);
	r->write_nr++;
	r->refused_nr += rc != 0;
	if (rc == 0)
		*v = (struct value){.serial = serial, .maybe = serial};
	else
		v->maybe = serial;
}

static bool
is_value(const struct io *io, uint32_t serial)
{
	uint8_t want[VALUE_MAX];

	return serial == 0 ? io->iod.iod_size == 0
			   : io->iod.iod_size == value_fill(serial, want) &&
				 memcmp(io->buf, want, io->iod.iod_size) == 0;
}

static void
read_one(struct run *r, uint32_t o, uint32_t d)
{
	struct value *v = &r->values[o][d];
	struct io io;

	io_init(&io, d, VALUE_MAX);
	io.iod.iod_size = DAOS_REC_ANY;
	SC_RC(
	    daos_obj_fetch(r->objs[o], DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL));
	if (!is_value(&io, v->serial)) {
		SC_CHECK(is_value(&io, v->maybe));
		v->serial = v->maybe;
	}
	r->read_nr++;
}

static void
read_all(struct run *r)
{
	for (uint32_t o = 0; o < OBJ_NR; o++)
		for (uint32_t d = 0; d < DKEY_NR; d++)
			read_one(r, o, d);
}

static void
work(struct run *r, uint32_t nr)
{
	while (nr-- > 0) {
		uint32_t o = (uint32_t)roll(r, OBJ_NR), d = (uint32_t)roll(r, DKEY_NR);

		if (roll(r, 2) == 0)
			write_one(r, o, d);
		else
			read_one(r, o, d);
	}
}

/* --- pools --- */

static void
pool_open(struct run *r, uint32_t rd_fac, const daos_oclass_id_t classes[3])
{
	struct sc_client *cl = &r->sc.clients[0];
	daos_prop_t *prop = daos_prop_alloc(2);

	SC_RC(sc_pool_create(&r->sc, "tank", (uint64_t)SCM_BYTES * TARGET_NR,
			     (uint64_t)NVME_BYTES * TARGET_NR));
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
	SC_CHECK(prop != NULL);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[0].dpe_val = rd_fac;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_CSUM; /* scrubbed are those that have some */
	prop->dpp_entries[1].dpe_val = DAOS_PROP_CO_CSUM_CRC32;
	SC_RC(daos_cont_create_with_label(cl->poh, "cont", prop, NULL, NULL));
	daos_prop_free(prop);
	SC_RC(daos_cont_open(cl->poh, "cont", DAOS_COO_RW, &cl->coh, NULL, NULL));
	memset(r->values, 0, sizeof(r->values));
	for (uint32_t o = 0; o < OBJ_NR; o++) {
		daos_obj_id_t oid = {.lo = o + 1};

		SC_RC(daos_obj_generate_oid(cl->coh, &oid, DAOS_OT_MULTI_HASHED, classes[o % 3], 0,
					    0));
		SC_RC(daos_obj_open(cl->coh, oid, DAOS_OO_RW, &r->objs[o], NULL));
		if (o == 0)
			r->first = oid;
	}
}

static void
pool_close(struct run *r)
{
	struct sc_client *cl = &r->sc.clients[0];

	for (uint32_t o = 0; o < OBJ_NR; o++)
		SC_RC(daos_obj_close(r->objs[o], NULL));
	SC_RC(daos_cont_close(cl->coh, NULL));
	SC_RC(daos_pool_disconnect(cl->poh, NULL));
}

/* --- damage --- */

struct place {
	char name[64];
	uint64_t page_blk; /* of the heap's device */
	uint64_t slab_off, slab_nr;
	uint8_t index[SCM_BYTES / SLAB_BYTES];  /* keys and small values */
	uint8_t values[SCM_BYTES / SLAB_BYTES]; /* only values are so large */
};

static struct pool_shard *
shard_of(struct run *r, uint32_t node, uint32_t target)
{
	struct target *t = &r->sc.nodes[node].engine->targets[target];

	return container_of(pool_tab_first(&t->pools), struct pool_shard, node);
}

/* The heap of a target. It was closed in order when its pages are spoilt: none is in the log. */
static struct place
place_of(struct run *r, uint32_t node, uint32_t target)
{
	const struct pool_shard *shard = shard_of(r, node, target);
	const struct heap *heap = shard->vos->heap;
	struct place p = {.page_blk = heap->super.page_blk,
			  .slab_off = heap->alloc.slab_off,
			  .slab_nr = heap->alloc.slab_nr};
	char uuid[37];

	uuid_unparse_lower(shard->uuid, uuid);
	snprintf(p.name, sizeof(p.name), "%s.%u.heap", uuid, target);
	for (uint64_t i = 0; i < p.slab_nr; i++) {
		const struct slab *s = &heap->alloc.slabs[i];

		p.index[i] = s->kind == SLAB_OBJS && s->class_idx < CLASS_208;
		p.values[i] =
		    s->kind == SLAB_OBJS && s->class_idx > CLASS_1024 && s->class_idx < CLASS_2048;
	}
	return p;
}

static void
flip(struct run *r, uint32_t node, const struct place *p, uint64_t off)
{
	SC_RC(mem_disk_flip_bit(r->sc.nodes[node].disk, p->name,
				(p->page_blk * DEV_BLOCK + off) * 8 + roll(r, 8)));
}

/* What the double-write area has would be put back. */
static void
flip_double_writes(struct run *r, uint32_t node, const struct place *p)
{
	SC_RC(mem_disk_flip_bit(r->sc.nodes[node].disk, p->name, (2 * DEV_BLOCK + 8) * 8));
}

static void
spoil_pages(struct run *r, uint32_t node, const struct place *p, const uint8_t *which)
{
	SC_CHECK(memchr(which, 1, p->slab_nr) != NULL);
	flip_double_writes(r, node, p);
	for (uint32_t i = 0; i < FLIP_NR;) {
		uint64_t slab = roll(r, p->slab_nr);

		if (!which[slab])
			continue;
		flip(r, node, p, p->slab_off + slab * SLAB_BYTES + roll(r, SLAB_BYTES));
		i++;
	}
}

/* --- scenes --- */

/* All is decided, and no intent is left: their bytes look like values. */
static void
settle(struct run *r)
{
	sim_run_for(r->sc.sim, 5 * SC_SEC);
}

static void
some_pages(struct run *r, uint32_t node)
{
	struct place p[TARGET_NR];

	pool_open(r, 0, mixed);
	work(r, WORK_NR);
	settle(r);
	for (uint32_t t = 0; t < TARGET_NR; t++)
		p[t] = place_of(r, node, t);
	sc_stop(&r->sc, node);
	for (uint32_t t = 0; t < TARGET_NR; t++)
		spoil_pages(r, node, &p[t], roll(r, 2) == 0 ? p[t].index : p[t].values);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	read_all(r);
	work(r, WORK_NR);
	read_all(r);
	SC_CHECK(r->refused_nr < r->write_nr / 2);
	pool_close(r);
}

static int co_fn
scrub_start(void *arg)
{
	struct target *t = arg;
	struct pool_shard *shard = container_of(pool_tab_first(&t->pools), struct pool_shard, node);

	shard->settings.scrub = DAOS_SCRUB_MODE_TIMED;
	shard->settings.scrub_freq = 5;
	scrub_look(t, shard->uuid);
	return 0;
}

static int co_fn
scrub_start_on(struct sc *sc, void *arg)
{
	const uint32_t *node = arg;

	for (uint32_t t = 0; t < TARGET_NR; t++)
		SC_RC(xs_call_remote(sc->nodes[*node].engine->targets[t].xs, scrub_start,
				     &sc->nodes[*node].engine->targets[t]));
	return 0;
}

static void
each_other_away(struct run *r, uint32_t node)
{
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		if (n == node)
			continue;
		sc_stop(&r->sc, n);
		read_all(r);
		work(r, 50);
		sc_start(&r->sc, n);
		SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	}
	read_all(r);
}

static uint64_t
anew_nr(const struct run *r, uint32_t node)
{
	uint64_t nr = 0;

	for (uint32_t t = 0; t < TARGET_NR; t++)
		nr += r->sc.nodes[node].engine->targets[t].dtx.stats.anew_nr;
	return nr;
}

static void
mended(struct run *r, uint32_t node)
{
	struct place p[TARGET_NR];
	uint32_t refused;

	pool_open(r, 1, copies);
	work(r, WORK_NR);
	settle(r);
	for (uint32_t t = 0; t < TARGET_NR; t++)
		p[t] = place_of(r, node, t);
	sc_stop(&r->sc, node);
	for (uint32_t t = 0; t < TARGET_NR; t++)
		spoil_pages(r, node, &p[t], t == 0 ? p[t].index : p[t].values);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	work(r, WORK_NR / 4);
	SC_RC(sc_admin(&r->sc, scrub_start_on, &node));
	for (uint32_t i = 0; i < 20; i++) {
		work(r, 50);
		sim_run_for(r->sc.sim, SC_SEC);
	}
	refused = r->refused_nr;
	work(r, WORK_NR);
	SC_CHECK(r->refused_nr == refused);
	SC_CHECK(anew_nr(r, node) > 0);
	each_other_away(r, node);
	pool_close(r);
}

static void co_fn
write_always(void *arg)
{
	struct writer *w = arg;

	while (!w->r->stop)
		write_one(w->r, 0, w->dkey);
}

static void
written_always(struct run *r, uint32_t node)
{
	struct writer w[DKEY_NR];
	bool any = false;
	uint64_t until;
	char pool[37];

	pool_open(r, 1, copies);
	stores_pool(&r->sc, node, pool);
	work(r, WORK_NR);
	settle(r);
	while (!any) {
		node = (node + 1) % ENGINE_NR;
		sc_stop(&r->sc, node);
		for (uint32_t t = 0; t < TARGET_NR; t++)
			any = stores_rot_index(&r->sc, node, t, pool, &r->first, 1) || any;
		sc_start(&r->sc, node);
		SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	}
	r->stop = false;
	for (uint32_t d = 0; d < DKEY_NR; d++) {
		w[d] = (struct writer){.r = r, .dkey = d};
		sc_spawn(&r->sc, 0, write_always, &w[d]);
	}
	until = sim_now_ns(r->sc.sim) + 20 * SC_SEC;
	while (anew_nr(r, node) == 0) {
		SC_CHECK(sim_now_ns(r->sc.sim) < until);
		sim_run_for(r->sc.sim, 100 * SC_MS);
	}
	r->stop = true;
	SC_CHECK(sc_join(&r->sc, 60 * SC_SEC));
	read_all(r);
	pool_close(r);
}

static void
other_away(struct run *r, uint32_t node)
{
	uint32_t other = (node + 1) % ENGINE_NR;
	struct place p[TARGET_NR];

	pool_open(r, 0, three);
	work(r, WORK_NR);
	sc_stop(&r->sc, other);
	work(r, WORK_NR);
	settle(r);
	for (uint32_t t = 0; t < TARGET_NR; t++)
		p[t] = place_of(r, node, t);
	sc_stop(&r->sc, node);
	for (uint32_t t = 0; t < TARGET_NR; t++)
		spoil_pages(r, node, &p[t], p[t].values);
	sc_start(&r->sc, node);
	sc_start(&r->sc, other);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	read_all(r);
	pool_close(r);
}

static void
everywhere(struct run *r, uint32_t first)
{
	struct place p[ENGINE_NR][TARGET_NR];

	pool_open(r, 1, copies);
	work(r, WORK_NR);
	settle(r);
	for (uint32_t n = 0; n < ENGINE_NR; n++)
		for (uint32_t t = 0; t < TARGET_NR; t++)
			p[n][t] = place_of(r, n, t);
	for (uint32_t n = 0; n < ENGINE_NR; n++)
		sc_stop(&r->sc, (first + n) % ENGINE_NR);
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		for (uint32_t t = 0; t < TARGET_NR; t++)
			spoil_pages(r, n, &p[n][t], p[n][t].values);
		sc_start(&r->sc, n);
	}
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	for (uint32_t o = 0; o < OBJ_NR; o++)
		for (uint32_t d = 0; d < DKEY_NR; d++)
			write_one(r, o, d);
	SC_CHECK(r->refused_nr > 0);
	pool_close(r);
}

static void
whole_shard(struct run *r, uint32_t node)
{
	uint32_t target = (uint32_t)roll(r, TARGET_NR);
	struct place p;

	pool_open(r, 1, mixed);
	work(r, WORK_NR);
	settle(r);
	p = place_of(r, node, target);
	sc_stop(&r->sc, node);
	flip_double_writes(r, node, &p);
	flip(r, node, &p, HEAP_PAGE + roll(r, HEAP_PAGE)); /* descriptors */
	sc_start(&r->sc, node);
	work(r, WORK_NR);
	SC_CHECK(r->refused_nr == 0);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	read_all(r);
	each_other_away(r, node);
	pool_close(r);
}

/* --- what many objects need --- */

enum common { COMMON_OBJS, COMMON_IDS, COMMON_CONT, COMMON_INTENT, COMMON_USAGE, COMMON_NR };

static int
last_node(void *arg, uint64_t off)
{
	*(uint64_t *)arg = off;
	return 0;
}

static bool
untold(const struct sim_net_msg *msg, void *arg)
{
	(void)arg;
	return sc_msg_has(msg, OPC_DTX_RESOLVE, 0);
}

/* Where it lies in the heap of the first target. */
static uint64_t
common_off(struct run *r, uint32_t node, enum common what)
{
	const struct vos_pool *pool = shard_of(r, node, 0)->vos;
	struct vos_cont *cont = list_first(&pool->conts, struct vos_cont, link);
	uint64_t off = cont->df_off, nr;

	if (what == COMMON_INTENT) {
		sim_net_lose_if(r->sc.sn, untold, NULL);
		while (cont->intents == NULL || cont->intents->nr == 0)
			write_one(r, (uint32_t)roll(r, OBJ_NR), (uint32_t)roll(r, DKEY_NR));
		return list_first(&cont->intents->all, struct vos_intent, link)->body_off;
	}
	if (what == COMMON_USAGE)
		return cont->df->usage;
	if (what != COMMON_CONT) {
		off += what == COMMON_OBJS ? offsetof(struct vos_cont_df, objs)
					   : offsetof(struct vos_cont_df, opids);
		SC_RC(btree_verify(btree_at(pool->heap, off), last_node, &off, &nr));
	}
	return off;
}

/* The engine is stopped afterwards. */
static void
spoil_common(struct run *r, uint32_t node, uint32_t rd_fac, enum common what)
{
	struct place p;
	uint64_t off;

	pool_open(r, rd_fac, rd_fac == 2 ? three : mixed);
	work(r, WORK_NR / 3);
	settle(r);
	off = common_off(r, node, what);
	p = place_of(r, node, 0);
	sc_stop(&r->sc, node);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	flip_double_writes(r, node, &p);
	flip(r, node, &p, off);
}

static bool
is_anew(struct run *r, uint32_t node)
{
	const struct pool_shard *shard = shard_of(r, node, 0);

	return shard->back_ns != 0 && shard->state == POOL_SHARD_OPEN &&
	       shard->vos->heap->stats.damaged_nr == 0;
}

static void
expect_anew(struct run *r, uint32_t node)
{
	for (uint32_t i = 0; !is_anew(r, node); i++) {
		SC_CHECK(i < 60);
		work(r, 50);
		sim_run_for(r->sc.sim, SC_SEC);
	}
	work(r, WORK_NR / 3);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	each_other_away(r, node);
	SC_CHECK(r->refused_nr == 0);
	pool_close(r);
}

static void
common(struct run *r, uint32_t node)
{
	spoil_common(r, node, 1, r->sc.conf.seed % COMMON_NR);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	expect_anew(r, node);
}

/* It is not even closed for a moment. */
static void
expect_kept(struct run *r, uint32_t node)
{
	sim_run_for(r->sc.sim, 5 * SC_SEC);
	SC_CHECK(shard_of(r, node, 0)->vos->heap->stats.damaged_nr > 0);
	SC_CHECK(shard_of(r, node, 0)->back_ns == 0);
}

static void
common_alone(struct run *r, uint32_t node)
{
	spoil_common(r, node, 0, COMMON_OBJS);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	work(r, 100);
	expect_kept(r, node);
	read_all(r);
	SC_CHECK(r->refused_nr > 0);
	pool_close(r);
}

/* Once the shard is closed. */
static bool
asks_anew(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_MS_TARGET_ANEW, 0) &&
	       shard_of(arg, msg->from_node, 0)->state == POOL_SHARD_LOST;
}

static bool
is_closed(void *arg)
{
	const struct pool_shard *shard = arg;

	return shard->vos == NULL;
}

static void co_fn
write_some(void *arg)
{
	struct run *r = arg;

	for (uint32_t o = 0; o < OBJ_NR; o++)
		write_one(r, o, 0);
}

/* Another one goes when the shard is closed already: it is opened as it was, and waits, as
 * do changes. When the other is back it cannot catch up beside this one. */
static void
common_away(struct run *r, uint32_t node)
{
	uint32_t other = (node + 1) % ENGINE_NR;
	struct pool_shard *shard;

	spoil_common(r, node, 2, COMMON_OBJS);
	sim_net_lose_if(r->sc.sn, asks_anew, r);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	shard = shard_of(r, node, 0);
	sc_spawn(&r->sc, 0, write_some, r);
	SC_RC(sim_run_until(r->sc.sim, is_closed, shard, sim_now_ns(r->sc.sim) + 20 * SC_SEC));
	sc_stop(&r->sc, other);
	sim_run_for(r->sc.sim, 8 * SC_SEC);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	sim_run_for(r->sc.sim, 10 * SC_SEC);
	SC_CHECK(shard->back_ns != 0);
	shard->back_ns = 0;
	expect_kept(r, node);
	sc_start(&r->sc, other);
	SC_CHECK(sc_join(&r->sc, 60 * SC_SEC));
	expect_anew(r, node);
}

static bool
catches(const struct sim_net_msg *msg, void *arg)
{
	(void)arg;
	return sc_msg_has(msg, OPC_CATCH, 0);
}

static void
down_and_up(struct run *r, uint32_t node)
{
	sc_stop(&r->sc, node);
	sim_run_for(r->sc.sim, 5 * SC_SEC);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
}

/* The engine goes while one of its targets is fetched anew, so its other one went later. With even
 * seeds another engine went between the two. */
static void
common_interrupted(struct run *r, uint32_t node)
{
	spoil_common(r, node, 1, COMMON_CONT);
	sim_net_lose_if(r->sc.sn, catches, NULL);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	while (!is_anew(r, node))
		work(r, 10);
	if (r->sc.conf.seed % 2 == 0) {
		sc_let_two_go(&r->sc);
		down_and_up(r, (node + 1) % ENGINE_NR);
	}
	down_and_up(r, node);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	each_other_away(r, node);
	pool_close(r);
}

static void
run_scene(uint64_t seed, void (*scene)(struct run *r, uint32_t node))
{
	struct sc_conf conf = {
	    .seed = seed,
	    .engine_nr = ENGINE_NR,
	    .target_nr = TARGET_NR,
	    .client_nr = 1,
	};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open(&r->sc, &conf);
	SC_CHECK(sc_wait_replicas(&r->sc, 3, 60 * SC_SEC));
	sc_use(&r->sc, 0);
	scene(r, (uint32_t)roll(r, ENGINE_NR));
	printf("sim: seed %#" PRIx64 ": %u changes, %u refused, %u reads, %" PRIu64 " s\n", seed,
	       r->write_nr, r->refused_nr, r->read_nr, (uint64_t)(sim_now_ns(r->sc.sim) / SC_SEC));
	sc_close(&r->sc);
	free(r);
}

static void
run_seed(uint64_t seed)
{
	run_scene(seed, some_pages);
	run_scene(seed, mended);
	run_scene(seed, written_always);
	run_scene(seed, other_away);
	run_scene(seed, everywhere);
	run_scene(seed, whole_shard);
	run_scene(seed, common);
	run_scene(seed, seed % 2 == 0 ? common_alone : common_away);
	run_scene(seed, common_interrupted);
}

int
main(int argc, char **argv)
{
	/* of virtual time: who waits for ever shall not hold up the test */
	setenv("DAOS_OP_TIMEOUT", "60", 1);
	sc_run_seeds(argv[0], COMMON_NR, run_seed);
	return 0;
}
