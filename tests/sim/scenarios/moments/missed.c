/* Scenes about what an engine missed: however odd it is, or however much, it gets it. */
#include <stdlib.h>
#include <string.h>

#include "moments.h"
#include "proto/mgmt_defs.h"
#include "server/engine/engine_internal.h"
#include "store/vos/vos_internal.h"
#include "stores.h"

enum { AWAY = 2, ARRAY_REC = 2 * CELL_REC + 100, WIDE = 4 };

static void
leave(struct stage *s)
{
	sim_run_for(s->sc.sim, SC_SEC);
	sc_crash(&s->sc, AWAY);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
}

/* It comes back; then another one goes, so that it is needed. */
static void
take_over(struct stage *s)
{
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, 0);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
}

/* --- what was kept for it --- */

static uint64_t
scm_used(struct stage *s)
{
	struct hnode *n = pool_tab_first(&s->sc.nodes[0].engine->targets[0].pools);
	struct vos_space space;

	vos_pool_space(container_of(n, struct pool_shard, node)->vos, &space);
	return space.scm_used;
}

/* Marks of what was removed stay for it, for long; then they go, though nobody writes any more. */
void
scene_held_back(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, OBJ_MAX);
	uint64_t held;

	put_all(s, 0, 1);
	leave(s);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(daos_obj_punch(s->objs[i].oh[0], DAOS_TX_NONE, 0, NULL));
	sim_run_for(s->sc.sim, 100 * SC_SEC);
	held = scm_used(s);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(scm_used(s) + OBJ_MAX * 32 < held);
	stage_close(s);
}

/* --- records of another size --- */

enum clearing { BY_EXTENT, BY_AKEY, BY_DKEY, BY_OBJECT, CLEARING_NR };

/* Records whose bytes are all their size; size 0: they are punched. */
static int
records_io(const struct obj *o, daos_handle_t th, bool write, uint64_t idx, uint64_t size)
{
	static uint8_t buf[ARRAY_REC * WIDE];
	daos_recx_t recx = {.rx_idx = idx, .rx_nr = ARRAY_REC};
	struct sc_value v;
	int rc;

	memset(buf, write ? (int)size : 0, sizeof(buf));
	sc_value_init(&v, buf, (uint32_t)(ARRAY_REC * size));
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = size;
	v.iod.iod_recxs = &recx;
	sc_use(&o->s->sc, 0);
	if (write)
		return daos_obj_update(o->oh[0], th, 0, &v.dkey, 1, &v.iod,
				       size != 0 ? &v.sgl : NULL, NULL);
	rc = daos_obj_fetch(o->oh[0], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	for (uint64_t i = 0; rc == 0 && i < ARRAY_REC * size; i++)
		SC_CHECK(buf[i] == size);
	return rc;
}

static void
clear(const struct obj *o, enum clearing how)
{
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	sc_use(&o->s->sc, 0);
	if (how == BY_EXTENT)
		SC_RC(records_io(o, DAOS_TX_NONE, true, 2 * CELL_REC, 0));
	else if (how == BY_AKEY)
		SC_RC(daos_obj_punch_akeys(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod.iod_name,
					   NULL));
	else if (how == BY_DKEY)
		SC_RC(daos_obj_punch_dkeys(o->oh[0], DAOS_TX_NONE, 0, 1, &v.dkey, NULL));
	else
		SC_RC(daos_obj_punch(o->oh[0], DAOS_TX_NONE, 0, NULL));
}

/* Before the old records, over them, or behind them. */
static uint64_t
new_idx(const struct obj *o)
{
	return o->nr / CLEARING_NR % 3 * 2 * CELL_REC;
}

static void
resized(uint64_t seed, daos_oclass_id_t class, bool snapshot)
{
	struct stage *s = stage_open(seed, 3, 1, &class, 1, 9 * CLEARING_NR);
	daos_handle_t th;
	daos_epoch_t epoch;

	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(records_io(&s->objs[i], DAOS_TX_NONE, true, 2 * CELL_REC, 1));
	if (snapshot)
		SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &epoch, NULL, NULL));
	leave(s);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		clear(&s->objs[i], i % CLEARING_NR);
		SC_RC(records_io(&s->objs[i], DAOS_TX_NONE, true, new_idx(&s->objs[i]), WIDE));
	}
	take_over(s);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		const struct obj *o = &s->objs[i];

		SC_RC(records_io(o, DAOS_TX_NONE, false, new_idx(o), WIDE));
		SC_CHECK(records_io(o, DAOS_TX_NONE, true, 0, 1) == -DER_INVAL);
		SC_RC(records_io(o, DAOS_TX_NONE, true, 0, WIDE));
	}
	if (snapshot) {
		SC_RC(daos_tx_open_snap(s->sc.clients[0].coh, epoch, &th, NULL));
		for (uint32_t i = 0; i < s->obj_nr; i++)
			SC_RC(records_io(&s->objs[i], th, false, 2 * CELL_REC, 1));
		SC_RC(daos_tx_close(th, NULL));
	}
	stage_close(s);
}

/* While an engine is away arrays are cleared, and get records of another size. It is given old and
 * new ones, in any order. */
void
scene_resized(uint64_t seed)
{
	resized(seed, OC_RP_2G1, false);
	resized(seed, OC_RP_2G1, true);
	resized(seed, OC_EC_2P1G1, false);
	resized(seed, OC_EC_2P1G1, true);
}

/* --- another kind of value --- */

/* The key of an array is removed, and comes back with a single value. */
void
scene_retyped(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_3G1, OC_EC_2P1G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 3, 27);

	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(records_io(&s->objs[i], DAOS_TX_NONE, true, 0, 1));
	leave(s);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		clear(&s->objs[i], BY_AKEY + i / 3 % 3);
	sim_run_for(s->sc.sim, SC_SEC);
	put_all(s, 0, 7);
	take_over(s);
	expect_all(s, DAOS_TX_NONE, 7, "after the return");
	stage_close(s);
}

/* --- very much --- */

enum { KEY_NR = 3000 };

/* One of its own for each number; what is written, or expected, is that. */
static void
key_io(const struct obj *o, uint32_t nr, bool write, bool there)
{
	uint32_t value = write ? nr + 1 : 0;
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(value));
	d_iov_set(&v.dkey, &nr, sizeof(nr));
	sc_use(&o->s->sc, 0);
	if (!write)
		SC_RC(daos_obj_fetch(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL,
				     NULL));
	else if (there)
		SC_RC(daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else
		SC_RC(daos_obj_punch_dkeys(o->oh[0], DAOS_TX_NONE, 0, 1, &v.dkey, NULL));
	SC_CHECK(write || value == (there ? nr + 1 : 0));
}

/* Thousands of keys of one object came and went: they do not wait for the disk one by one. */
void
scene_much(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	struct heap_stats stats;
	struct hnode *pool;

	for (uint32_t i = 0; i < KEY_NR; i += 3)
		key_io(s->objs, i, true, true);
	leave(s);
	for (uint32_t i = 0; i < KEY_NR; i++)
		key_io(s->objs, i, true, i % 3 != 0);
	take_over(s);
	pool = pool_tab_first(&s->sc.nodes[AWAY].engine->targets[0].pools);
	heap_stats(container_of(pool, struct pool_shard, node)->vos->heap, &stats);
	SC_CHECK(stats.tx_nr >= KEY_NR && stats.log_write_nr < KEY_NR / 10);
	for (uint32_t i = 0; i < KEY_NR; i++)
		key_io(s->objs, i, false, i % 3 != 0);
	stage_close(s);
}

/* --- a value that goes while it is given --- */

enum { LONG_REC = 8 << 20, TWIN_NR = 2 };

/* The same records of two arrays, or of one of them; no buffer: they are punched. */
static int
twins_io(const struct obj *o, bool write, uint32_t first, uint32_t nr, uint8_t *buf)
{
	static const char names[TWIN_NR] = {'a', 'b'};
	daos_recx_t recx = {.rx_nr = LONG_REC};
	daos_iod_t iods[TWIN_NR];
	d_sg_list_t sgls[TWIN_NR];
	struct sc_value v;

	sc_value_init(&v, buf, LONG_REC);
	for (uint32_t i = 0; i < nr; i++) {
		iods[i] = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY,
				       .iod_size = buf != NULL,
				       .iod_nr = 1,
				       .iod_recxs = &recx};
		d_iov_set(&iods[i].iod_name, (void *)&names[first + i], 1);
		sgls[i] = v.sgl;
	}
	sc_use(&o->s->sc, 0);
	return write
		   ? daos_obj_update(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, nr, iods,
				     buf != NULL ? sgls : NULL, NULL)
		   : daos_obj_fetch(o->oh[0], DAOS_TX_NONE, 0, &v.dkey, nr, iods, sgls, NULL, NULL);
}

static uint64_t
bytes_moved(const struct stage *s)
{
	struct sim_net_stats stats;

	sim_net_stats(s->sc.sn, &stats);
	return stats.rma_bytes;
}

/* Two arrays were written at once, and each takes many answers. The first one to be given is
 * punched in the middle of that: of the other one nothing is left out. */
void
scene_midst(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, TWIN_NR);
	uint8_t *buf = malloc(LONG_REC);
	struct sim_link slow = sim_link_default;
	uint64_t before;

	SC_CHECK(buf != NULL);
	memset(buf, 7, LONG_REC);
	leave(s);
	for (uint32_t i = 0; i < TWIN_NR; i++)
		SC_RC(twins_io(&s->objs[i], true, 0, TWIN_NR, buf));
	slow.bytes_per_us = 200; /* the punches take less time than an answer */
	SC_RC(sim_net_set_link(s->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &slow));
	before = bytes_moved(s);
	sc_start(&s->sc, AWAY);
	for (uint32_t n = 0; bytes_moved(s) - before < 1 << 20; n++) {
		SC_CHECK(n < 1000000);
		sim_run_for(s->sc.sim, SC_MS / 20);
	}
	for (uint32_t i = 0; i < TWIN_NR; i++)
		SC_RC(twins_io(&s->objs[i], true, i, 1, NULL));
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	for (uint32_t node = 0; node < AWAY; node++) {
		sc_crash(&s->sc, node);
		sim_run_for(s->sc.sim, 8 * SC_SEC);
		for (uint32_t i = 0; i < TWIN_NR; i++) {
			memset(buf, 0, LONG_REC);
			SC_RC(twins_io(&s->objs[i], false, 1 - i, 1, buf));
			SC_CHECK(memchr(buf, 0, LONG_REC) == NULL);
		}
		sc_start(&s->sc, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	}
	free(buf);
	stage_close(s);
}

/* --- decisions in another order --- */

enum { COMB_NR = 1000, COMB_REC = 4 * COMB_NR, COMB_ROUNDS = 10 };

/* Every fourth record. */
static void
comb_write(const struct obj *o, uint32_t client)
{
	static daos_recx_t recxs[COMB_NR];
	static uint8_t buf[COMB_NR];
	struct sc_value v;

	for (uint32_t i = 0; i < COMB_NR; i++)
		recxs[i] = (daos_recx_t){.rx_idx = 4ull * i, .rx_nr = 1};
	sc_value_init(&v, buf, sizeof(buf));
	d_iov_set(&v.dkey, "cells", 5);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_nr = COMB_NR;
	v.iod.iod_recxs = recxs;
	sc_use(&o->s->sc, client);
	SC_RC(daos_obj_update(o->oh[client], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
}

static void co_fn
comber(void *arg)
{
	for (uint32_t i = 0; i < COMB_ROUNDS; i++)
		comb_write(arg, 0);
}

static void co_fn
coverer(void *arg)
{
	uint8_t buf[COMB_REC];

	memset(buf, 7, sizeof(buf));
	for (uint32_t i = 0; i < COMB_ROUNDS; i++)
		SC_RC(cells_io(arg, 1, DAOS_TX_NONE, true, 0, COMB_REC, buf));
}

/* Many small extents, and one over them, at the same time; a member hears late of them. They wait
 * for each other, and all get through. */
void
scene_combed(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 4);
	uint8_t buf[COMB_REC];

	s->deaf = AWAY;
	sim_net_lose_if(s->sc.sn, untold, s);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		sc_spawn(&s->sc, 0, comber, &s->objs[i]);
		sc_spawn(&s->sc, 1, coverer, &s->objs[i]);
	}
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&s->sc, 20 * SC_SEC));
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	for (uint32_t node = 0; node < s->sc.conf.engine_nr; node++)
		SC_CHECK(!stores_undecided(&s->sc, node));
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		SC_RC(cells_io(&s->objs[i], 1, DAOS_TX_NONE, false, 0, COMB_REC, buf));
		for (uint32_t k = 0; k < COMB_REC; k++)
			SC_CHECK(buf[k] == (k % 4 == 0 ? buf[0] : 7));
	}
	stage_close(s);
}
