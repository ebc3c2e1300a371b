/*
 * Every kind of redundancy, written and read without as many engines as it bears, up to three. Of
 * coded objects these are members with data, so that all of the parity is needed.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "server/engine/engine_internal.h"

enum {
	ENGINE_NR = 19,
	AWAY_MAX = 3,
	SCM_BYTES = 24 << 20,
	NVME_BYTES = 32 << 20,
	CELL = 4096,
	STRIPE_NR = 3,
	BYTES_MAX = STRIPE_NR * 16 * CELL,
	FOLD_SEC = 20,
};

static const struct kind {
	uint32_t redun, k, p; /* copies have a k of 1 */
} kinds[] = {
    {OR_RP_2, 1, 1},   {OR_RP_3, 1, 2},     {OR_RP_4, 1, 3},     {OR_RP_5, 1, 4},
    {OR_RP_6, 1, 5},   {OR_RS_2P1, 2, 1},   {OR_RS_2P2, 2, 2},   {OR_RS_4P1, 4, 1},
    {OR_RS_4P2, 4, 2}, {OR_RS_4P3, 4, 3},   {OR_RS_8P1, 8, 1},   {OR_RS_8P2, 8, 2},
    {OR_RS_8P3, 8, 3}, {OR_RS_16P1, 16, 1}, {OR_RS_16P2, 16, 2}, {OR_RS_16P3, 16, 3},
};
enum { KIND_NR = sizeof(kinds) / sizeof(kinds[0]) };

struct object {
	const struct kind *kind;
	daos_handle_t oh;
	uint8_t array[BYTES_MAX], value[BYTES_MAX];
};

struct world {
	struct sc sc;
	uint32_t victims[AWAY_MAX];
	struct object objs[KIND_NR];
	uint8_t buf[BYTES_MAX];
};

static uint32_t
stripe_bytes(const struct object *o)
{
	return o->kind->k * CELL;
}

/* With recx NULL of the single value. */
static void
aim(struct sc_value *v, uint8_t *buf, uint32_t bytes, daos_recx_t *recx)
{
	sc_value_init(v, buf, bytes);
	if (recx == NULL)
		return;
	d_iov_set(&v->iod.iod_name, (void *)"array", 5);
	v->iod.iod_type = DAOS_IOD_ARRAY;
	v->iod.iod_size = 1;
	v->iod.iod_recxs = recx;
}

static void
put(struct world *w, struct object *o, uint8_t *buf, uint32_t bytes, daos_recx_t *recx)
{
	struct sc_value v;

	for (uint32_t i = 0; i < bytes; i++)
		buf[i] = (uint8_t)sim_rand_u64(w->sc.sim);
	aim(&v, buf, bytes, recx);
	SC_RC(daos_obj_update(o->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
}

static void
put_extent(struct world *w, struct object *o, uint32_t off, uint32_t bytes)
{
	put(w, o, o->array + off, bytes, &(daos_recx_t){.rx_idx = off, .rx_nr = bytes});
}

/* A whole stripe, a part of two others, and a value that is split. */
static void
change(struct world *w, struct object *o)
{
	uint32_t stripe = stripe_bytes(o);

	put_extent(w, o, 0, stripe);
	put_extent(w, o, 2 * stripe - 1 - (uint32_t)sim_rand_below(w->sc.sim, CELL - 1), CELL);
	put(w, o, o->value, STRIPE_NR * stripe, NULL);
}

static void
expect(struct world *w, struct object *o, const uint8_t *want, daos_recx_t *recx)
{
	uint32_t bytes = STRIPE_NR * stripe_bytes(o);
	struct sc_value v;

	memset(w->buf, 0, bytes);
	aim(&v, w->buf, bytes, recx);
	SC_RC(daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_CHECK(memcmp(w->buf, want, bytes) == 0);
}

static void
compare(struct world *w, struct object *o)
{
	static char hint[80];

	snprintf(hint, sizeof(hint), "%u + %u members", o->kind->k, o->kind->p);
	sc_fail_hint(hint);
	expect(w, o, o->array, &(daos_recx_t){.rx_nr = STRIPE_NR * stripe_bytes(o)});
	expect(w, o, o->value, NULL);
}

/* Are all victims that it bears members of it, and of coded ones none with parity? */
static bool
is_hit(struct world *w, const struct kind *kind, daos_obj_id_t oid)
{
	uint32_t nodes[SC_ENGINES_MAX], want = kind->p < AWAY_MAX ? kind->p : AWAY_MAX, hit = 0, nr;
	struct sc_value v;

	sc_value_init(&v, w->buf, 1);
	nr = sc_members(&w->sc, oid, &v.dkey, nodes);
	SC_CHECK(nr == kind->k + kind->p);
	for (uint32_t i = kind->k > 1 ? kind->p : 0; i < nr; i++)
		for (uint32_t n = 0; n < want; n++)
			hit += nodes[i] == w->victims[n];
	return hit == want;
}

static void
object_open(struct world *w, struct object *o, const struct kind *kind)
{
	daos_handle_t coh = w->sc.clients[0].coh;
	daos_obj_id_t oid;
	uint64_t serial = 0;

	do {
		oid = (daos_obj_id_t){.lo = ++serial};
		SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED,
					    sc_class_with(OC_RP_2G1, kind->redun), 0, 0));
	} while (!is_hit(w, kind, oid));
	o->kind = kind;
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &o->oh, NULL));
	put_extent(w, o, 0, STRIPE_NR * stripe_bytes(o));
	change(w, o);
}

static void
world_open(struct world *w, uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1};
	daos_prop_t *prop = daos_prop_alloc(2);
	struct sc *sc = &w->sc;

	SC_CHECK(prop != NULL);
	sc_open(sc, &conf);
	SC_CHECK(sc_wait_replicas(sc, 5, 60 * SC_SEC));
	SC_RC(sc_pool_create(sc, "tank", SCM_BYTES, NVME_BYTES));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_CSUM;
	prop->dpp_entries[1].dpe_val = DAOS_PROP_CO_CSUM_CRC32;
	sc_connect(sc, "tank", "home", prop);
	/* so that the pool goes on without three */
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[1].dpe_val = AWAY_MAX;
	SC_RC(daos_cont_create_with_label(sc->clients[0].poh, "strict", prop, NULL, NULL));
	daos_prop_free(prop);
	for (uint32_t i = 0, nr = 0; nr < AWAY_MAX; i++)
		if (sc->nodes[i].engine->mgmt == NULL)
			w->victims[nr++] = i;
	for (uint32_t i = 0; i < KIND_NR; i++)
		object_open(w, &w->objs[i], &kinds[i]);
}

static void
run(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	world_open(w, seed);
	sim_run_for(w->sc.sim, FOLD_SEC * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) > 0);
	for (uint32_t away = 1; away <= AWAY_MAX; away++) {
		sc_crash(&w->sc, w->victims[away - 1]);
		for (struct object *o = w->objs; o < w->objs + KIND_NR; o++) {
			if (o->kind->p < away)
				continue;
			compare(w, o);
			change(w, o);
			compare(w, o);
		}
	}
	for (uint32_t i = 0; i < AWAY_MAX; i++)
		sc_start(&w->sc, w->victims[i]);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	for (struct object *o = w->objs; o < w->objs + KIND_NR; o++) {
		compare(w, o);
		SC_RC(daos_obj_close(o->oh, NULL));
	}
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
}

int
main(void)
{
	sc_run_seeds("test_sim_classes", 1, run);
	return 0;
}
