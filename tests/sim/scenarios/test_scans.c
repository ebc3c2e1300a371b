/*
 * Queries, listings and fetches against a model, for all types of keys and for plain, replicated
 * and coded objects: of the latest state, inside transactions, at a snapshot, beside an engine that
 * is away, and after a rollback. When the engine is back all members must agree.
 *
 * Arrays are written and punched in units of half a cell, so that stripes are often whole, and
 * often emptied part by part.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/hash.h"
#include "base/log.h"
#include "cluster.h"

enum {
	ENGINE_NR = 4,
	CELL = 4096,
	UNIT = CELL / 2,
	UNIT_NR = 8,
	KEY_NR = 3,      /* dkeys, and akeys of each */
	SINGLE_AKEY = 1, /* the others are arrays */
	KEY_MAX = 200,   /* more than an anchor holds */
	TYPE_NR = 5,
	CLASS_NR = 4,
	OBJ_NR = TYPE_NR * CLASS_NR,
	ROUND_NR = 6,
	CHANGE_NR = 4, /* of a round */
};

static const enum daos_otype_t types[TYPE_NR] = {DAOS_OT_MULTI_HASHED, DAOS_OT_MULTI_LEXICAL,
						 DAOS_OT_MULTI_UINT64, DAOS_OT_DKEY_UINT64,
						 DAOS_OT_AKEY_UINT64};
static const daos_oclass_id_t classes[CLASS_NR] = {OC_S4, OC_RP_2G2, OC_EC_2P1G2, OC_EC_2P2G1};

struct listed {
	uint32_t nr, mask;
	uint32_t idx[KEY_NR];
};

/* An object as one reader must see it. */
struct view {
	daos_obj_id_t oid;
	daos_handle_t oh, th;
	bool past;                      /* th is of a snapshot */
	uint32_t units[KEY_NR][KEY_NR]; /* a bit for each that has data; of a single value: 1 */
	uint8_t bytes[KEY_NR][KEY_NR][UNIT_NR]; /* that fill them; 0 behind a single value */
	struct listed dkey_order, akey_order;
};

static uint64_t rand_state;

static uint32_t
rand_below(uint32_t bound)
{
	return (uint32_t)(hash_u64(++rand_state) % bound);
}

/* --- keys --- */

struct key {
	daos_key_t key;
	uint8_t buf[KEY_MAX];
};

/* Integers ascend with idx, their first bytes do not. */
static daos_key_t *
key_init(struct key *k, bool integer, uint32_t idx)
{
	static const size_t lens[KEY_NR] = {1, KEY_MAX, 11};
	uint64_t number = 255 * idx;

	memset(k->buf, 'a' + (int)idx, sizeof(k->buf));
	if (integer)
		memcpy(k->buf, &number, sizeof(number));
	d_iov_set(&k->key, k->buf, integer ? sizeof(number) : lens[idx]);
	return &k->key;
}

static daos_key_t *
dkey_init(struct key *k, const struct view *v, uint32_t idx)
{
	return key_init(k, daos_is_dkey_uint64(v->oid), idx);
}

static daos_key_t *
akey_init(struct key *k, const struct view *v, uint32_t idx)
{
	return key_init(k, daos_is_akey_uint64(v->oid), idx);
}

static uint32_t
key_idx(bool integer, const void *buf, size_t len)
{
	struct key k;

	for (uint32_t i = 0; i < KEY_NR; i++)
		if (key_init(&k, integer, i)->iov_len == len && memcmp(k.buf, buf, len) == 0)
			return i;
	sc_fail(__FILE__, __LINE__, "a key that nobody wrote");
}

/* --- changes --- */

static uint32_t
units_of(const daos_recx_t *recx)
{
	SC_CHECK(recx->rx_idx % UNIT == 0 && recx->rx_nr % UNIT == 0 && recx->rx_nr > 0);
	SC_CHECK(recx->rx_idx + recx->rx_nr <= UNIT_NR * UNIT);
	return ((1u << recx->rx_nr / UNIT) - 1) << recx->rx_idx / UNIT;
}

/* Write or punch units first .. end - 1, or a single value of that size. */
static void
put(struct view *v, uint32_t d, uint32_t a, uint32_t first, uint32_t end, bool there)
{
	static uint8_t buf[UNIT_NR * UNIT];
	daos_recx_t recx = {.rx_idx = first * UNIT, .rx_nr = (end - first) * UNIT};
	uint32_t units = a == SINGLE_AKEY ? 1 : units_of(&recx);
	struct sc_value val;
	struct key dkey, akey;

	memset(buf, 1 + (int)rand_below(255), recx.rx_nr);
	if (a == SINGLE_AKEY)
		memset(v->bytes[d][a], 0, UNIT_NR);
	memset(v->bytes[d][a] + (a == SINGLE_AKEY ? 0 : first), buf[0], end - first);
	sc_value_init(&val, buf, recx.rx_nr);
	val.iod.iod_name = *akey_init(&akey, v, a);
	if (a != SINGLE_AKEY) {
		val.iod.iod_type = DAOS_IOD_ARRAY;
		val.iod.iod_recxs = &recx;
		val.iod.iod_size = 1;
	}
	if (!there)
		val.iod.iod_size = 0;
	SC_RC(
	    daos_obj_update(v->oh, v->th, 0, dkey_init(&dkey, v, d), 1, &val.iod, &val.sgl, NULL));
	v->units[d][a] = there ? v->units[d][a] | units : v->units[d][a] & ~units;
}

static void
change(struct view *v)
{
	uint32_t d = rand_below(KEY_NR), a = rand_below(KEY_NR), kind = rand_below(32);
	uint32_t first = rand_below(UNIT_NR), end = first + 1 + rand_below(UNIT_NR - first);
	struct key dkey, akey;

	if (kind == 0) {
		SC_RC(daos_obj_punch(v->oh, v->th, 0, NULL));
		memset(v->units, 0, sizeof(v->units));
	} else if (kind < 3) {
		SC_RC(daos_obj_punch_dkeys(v->oh, v->th, 0, 1, dkey_init(&dkey, v, d), NULL));
		memset(v->units[d], 0, sizeof(v->units[d]));
	} else if (kind < 5) {
		SC_RC(daos_obj_punch_akeys(v->oh, v->th, 0, dkey_init(&dkey, v, d), 1,
					   akey_init(&akey, v, a), NULL));
		v->units[d][a] = 0;
	} else if (kind < 9) {
		put(v, d, a, 0, UNIT_NR, true);
		put(v, d, a, 0, 1, false);
		put(v, d, a, 1, UNIT_NR, false);
	} else if (kind < 14) {
		put(v, d, a, 0, UNIT_NR, true);
	} else {
		put(v, d, a, first, end, kind < 26);
	}
}

/* --- queries --- */

/* The keys that answer a query, in place of those that it names. False: none. */
static bool
query_model(const struct view *v, uint64_t flags, uint32_t *d, uint32_t *a)
{
	for (uint32_t i = 0; i < KEY_NR * KEY_NR; i++) {
		uint32_t at = flags & DAOS_GET_MAX ? KEY_NR * KEY_NR - 1 - i : i;
		uint32_t dkey = at / KEY_NR, akey = at % KEY_NR;

		if (v->units[dkey][akey] == 0 || (!(flags & DAOS_GET_DKEY) && dkey != *d))
			continue;
		if ((flags & DAOS_GET_RECX) &&
		    (akey == SINGLE_AKEY || (!(flags & DAOS_GET_AKEY) && akey != *a)))
			continue;
		*d = dkey;
		*a = akey;
		return true;
	}
	return false;
}

static void
check_query(const struct view *v, uint64_t flags)
{
	uint32_t d = rand_below(KEY_NR), a = rand_below(KEY_NR), found, rest;
	struct key dkey, akey;
	daos_recx_t recx;
	int rc = daos_obj_query_key(v->oh, v->th, flags, dkey_init(&dkey, v, d),
				    akey_init(&akey, v, a), &recx, NULL);

	if (((flags & DAOS_GET_DKEY) && !daos_is_dkey_uint64(v->oid)) ||
	    ((flags & DAOS_GET_AKEY) && !daos_is_akey_uint64(v->oid))) {
		SC_CHECK(rc == -DER_INVAL);
		return;
	}
	if (!query_model(v, flags, &d, &a)) {
		SC_RC(rc);
		SC_CHECK(!(flags & DAOS_GET_DKEY) || dkey.key.iov_len == 0);
		SC_CHECK(!(flags & DAOS_GET_AKEY) || akey.key.iov_len == 0);
		SC_CHECK(!(flags & DAOS_GET_RECX) || recx.rx_nr == 0);
		return;
	}
	SC_RC(rc);
	SC_CHECK(key_idx(daos_is_dkey_uint64(v->oid), dkey.buf, dkey.key.iov_len) == d);
	if (flags & DAOS_GET_AKEY)
		SC_CHECK(key_idx(true, akey.buf, akey.key.iov_len) == a);
	if (!(flags & DAOS_GET_RECX))
		return;
	found = units_of(&recx);
	rest = v->units[d][a] & ~found;
	SC_CHECK((found & ~v->units[d][a]) == 0);
	SC_CHECK(flags & DAOS_GET_MAX ? rest < found : rest % (1u << recx.rx_idx / UNIT) == 0);
}

static void
check_queries(const struct view *v)
{
	for (uint32_t i = 1; i < 8; i++) {
		uint64_t flags = (i & 1 ? DAOS_GET_DKEY : 0) | (i & 2 ? DAOS_GET_AKEY : 0) |
				 (i & 4 ? DAOS_GET_RECX : 0);

		check_query(v, flags | DAOS_GET_MAX);
		check_query(v, flags | DAOS_GET_MIN);
	}
}

/* --- listings --- */

/* Add the dkeys, or the akeys of one, from the anchor on. */
static void
list_keys(const struct view *v, daos_key_t *dkey, daos_anchor_t anchor, struct listed *l)
{
	bool integer = dkey == NULL ? daos_is_dkey_uint64(v->oid) : daos_is_akey_uint64(v->oid);

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 1 + rand_below(KEY_NR);
		daos_key_desc_t kds[KEY_NR];
		uint8_t buf[KEY_MAX + 1], *at = buf;
		struct sc_value val;

		sc_value_init(&val, buf, sizeof(buf));
		SC_RC(dkey == NULL
			  ? daos_obj_list_dkey(v->oh, v->th, &nr, kds, &val.sgl, &anchor, NULL)
			  : daos_obj_list_akey(v->oh, v->th, dkey, &nr, kds, &val.sgl, &anchor,
					       NULL));
		for (uint32_t i = 0; i < nr; at += kds[i++].kd_key_len) {
			uint32_t idx = key_idx(integer, at, kds[i].kd_key_len);

			SC_CHECK(!(l->mask >> idx & 1));
			l->mask |= 1u << idx;
			l->idx[l->nr++] = idx;
		}
	}
}

/* All keys, and those from one on, which need not exist: always in the same order. */
static void
check_keys(const struct view *v, daos_key_t *dkey, uint32_t want)
{
	const struct listed *order = dkey == NULL ? &v->dkey_order : &v->akey_order;
	uint32_t from = rand_below(KEY_NR), nr = 0, before = 0;
	struct listed all = {0}, rest = {0};
	daos_anchor_t anchor;
	struct key key;

	list_keys(v, dkey, (daos_anchor_t){0}, &all);
	SC_CHECK(all.mask == want);
	for (uint32_t i = 0; i < KEY_NR; i++) {
		if (want >> order->idx[i] & 1)
			SC_CHECK(all.idx[nr++] == order->idx[i]);
		if (i < from)
			before |= 1u << order->idx[i];
	}
	if (dkey == NULL)
		SC_RC(daos_obj_key2anchor(v->oh, v->th, dkey_init(&key, v, order->idx[from]), NULL,
					  &anchor, NULL));
	else
		SC_RC(daos_obj_key2anchor(v->oh, v->th, dkey, akey_init(&key, v, order->idx[from]),
					  &anchor, NULL));
	list_keys(v, dkey, anchor, &rest);
	SC_CHECK(rest.mask == (want & ~before));
}

static void
order_learn(struct view *v)
{
	struct key dkey;

	for (uint32_t i = 0; i < KEY_NR; i++) {
		put(v, i, 0, 0, 1, true);
		put(v, 0, i, 0, 1, true);
	}
	list_keys(v, NULL, (daos_anchor_t){0}, &v->dkey_order);
	list_keys(v, dkey_init(&dkey, v, 0), (daos_anchor_t){0}, &v->akey_order);
}

/* The parts of a listing have every dkey once, whichever call makes their anchors. */
static void
check_parts(const struct view *v, uint32_t want)
{
	daos_anchor_t anchors[ENGINE_NR];
	uint32_t nr = rand_below(ENGINE_NR + 1);
	bool one_by_one = rand_below(2);
	struct listed all = {0};

	SC_RC(daos_obj_anchor_split(v->oh, &nr, one_by_one ? NULL : anchors));
	for (uint32_t i = 0; i < nr; i++) {
		if (one_by_one)
			SC_RC(daos_obj_anchor_set(v->oh, i, &anchors[i]));
		list_keys(v, NULL, anchors[i], &all);
	}
	SC_CHECK(all.mask == want);
}

static void
check_extents(const struct view *v, uint32_t d, uint32_t a)
{
	bool ascending = rand_below(2);
	daos_anchor_t anchor = {0};
	struct key dkey, akey;
	uint32_t all = 0, last = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		daos_recx_t recxs[2];
		daos_size_t size;
		uint32_t nr = 2;

		SC_RC(daos_obj_list_recx(v->oh, v->th, dkey_init(&dkey, v, d),
					 akey_init(&akey, v, a), &size, &nr, recxs, NULL, &anchor,
					 ascending, NULL));
		for (uint32_t i = 0; i < nr; i++) {
			uint32_t units = units_of(&recxs[i]);

			SC_CHECK(size == 1 && (units & all) == 0);
			SC_CHECK(last == 0 || (units > last) == ascending);
			all |= units;
			last = units;
		}
	}
	SC_CHECK(all == (a == SINGLE_AKEY ? 0 : v->units[d][a]));
}

static void
check_bytes(const struct view *v, uint32_t d, uint32_t a)
{
	uint8_t buf[UNIT_NR][UNIT] = {0};
	daos_recx_t recx = {.rx_nr = sizeof(buf)};
	struct sc_value val;
	struct key dkey, akey;

	sc_value_init(&val, buf, sizeof(buf));
	val.iod.iod_name = *akey_init(&akey, v, a);
	if (a != SINGLE_AKEY) {
		val.iod.iod_type = DAOS_IOD_ARRAY;
		val.iod.iod_recxs = &recx;
		val.iod.iod_size = rand_below(2) ? 1 : DAOS_REC_ANY;
	}
	SC_RC(daos_obj_fetch(v->oh, v->th, 0, dkey_init(&dkey, v, d), 1, &val.iod, &val.sgl, NULL,
			     NULL));
	SC_CHECK((val.iod.iod_size != 0) == (v->units[d][a] != 0));
	for (uint32_t u = 0; u < UNIT_NR; u++) {
		bool there = v->units[d][a] >> (a == SINGLE_AKEY ? 0 : u) & 1;

		SC_CHECK(buf[u][0] == (there ? v->bytes[d][a][u] : 0));
		SC_CHECK(memcmp(buf[u], buf[u] + 1, UNIT - 1) == 0);
	}
}

/* A condition finds the dkeys that a listing does; of coded objects also those that have only
 * parity left (server/ec/README.md). */
static void
check_condition(const struct view *v, uint32_t d, bool there)
{
	struct sc_value val;
	struct key dkey, akey;

	sc_value_init(&val, NULL, 0);
	val.iod.iod_name = *akey_init(&akey, v, SINGLE_AKEY);
	if (there)
		SC_CHECK(daos_obj_update(v->oh, v->th, DAOS_COND_DKEY_INSERT,
					 dkey_init(&dkey, v, d), 1, &val.iod, &val.sgl,
					 NULL) == (v->past ? -DER_NO_PERM : -DER_EXIST));
	else if (daos_obj_id2class(v->oid) >= OC_EC_2P1G1)
		return;
	SC_CHECK(daos_obj_fetch(v->oh, v->th, DAOS_COND_DKEY_FETCH, dkey_init(&dkey, v, d), 1,
				&val.iod, NULL, NULL, NULL) == (there ? 0 : -DER_NONEXIST));
}

static void
check(const struct view *v)
{
	uint32_t dkeys = 0;
	struct key dkey;

	check_queries(v);
	for (uint32_t d = 0; d < KEY_NR; d++) {
		uint32_t akeys = 0;

		for (uint32_t a = 0; a < KEY_NR; a++)
			akeys |= (uint32_t)(v->units[d][a] != 0) << a;
		dkeys |= (uint32_t)(akeys != 0) << d;
		check_keys(v, dkey_init(&dkey, v, d), akeys);
		check_condition(v, d, akeys != 0);
		check_bytes(v, d, rand_below(KEY_NR));
		check_extents(v, d, rand_below(KEY_NR));
	}
	check_keys(v, NULL, dkeys);
	check_parts(v, dkeys);
}

/* --- a run --- */

static void
change_and_check(struct view *v)
{
	for (uint32_t i = 0; i < CHANGE_NR; i++)
		change(v);
	check(v);
}

static void
transact(daos_handle_t coh, struct view *v)
{
	struct view inside = *v;
	int rc;

	SC_RC(daos_tx_open(coh, &inside.th, 0, NULL));
	change_and_check(&inside);
	rc = daos_tx_commit(inside.th, NULL);
	if (rc != -DER_TX_RESTART) { /* a stripe may have been folded meanwhile */
		SC_RC(rc);
		memcpy(v->units, inside.units, sizeof(v->units));
		memcpy(v->bytes, inside.bytes, sizeof(v->bytes));
	}
	SC_RC(daos_tx_close(inside.th, NULL));
	check(v);
}

static void
rounds(daos_handle_t coh, struct view *v)
{
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		if (rand_below(3) == 0)
			transact(coh, v);
		else
			change_and_check(v);
	}
}

static daos_handle_t
cluster_open(struct sc *sc, uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 2, .client_nr = 1};
	daos_prop_t *prop = daos_prop_alloc(1);

	sc_open_tank(sc, &conf, 48 << 20, 64 << 20);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL;
	sc_connect(sc, "tank", "scans", prop);
	daos_prop_free(prop);
	sc_use(sc, 0);
	return sc->clients[0].coh;
}

static void
run(uint64_t seed)
{
	struct view now[OBJ_NR] = {0}, then[OBJ_NR];
	uint32_t away = seed % ENGINE_NR;
	struct sc sc;
	daos_handle_t coh = cluster_open(&sc, seed), snap;
	daos_epoch_t epoch;

	rand_state = seed << 32;
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		now[i].oid.lo = seed * OBJ_NR + i;
		SC_RC(daos_obj_generate_oid(coh, &now[i].oid, types[i % TYPE_NR],
					    classes[i / TYPE_NR], 0, 0));
		SC_RC(daos_obj_open(coh, now[i].oid, DAOS_OO_RW, &now[i].oh, NULL));
		order_learn(&now[i]);
		rounds(coh, &now[i]);
	}
	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	SC_RC(daos_tx_open_snap(coh, epoch, &snap, NULL));
	sim_run_for(sc.sim, 10 * SC_SEC); /* stripes are folded */
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		then[i] = now[i];
		then[i].th = snap;
		then[i].past = true;
		rounds(coh, &now[i]);
	}

	sc_stop(&sc, away);
	sim_run_for(sc.sim, 10 * SC_SEC);
	for (uint32_t i = TYPE_NR; i < OBJ_NR; i++) { /* all but the plain ones */
		rounds(coh, &now[i]);
		check(&then[i]);
	}
	sc_start(&sc, away);
	SC_CHECK(sc_wait_whole(&sc, "tank", 120 * SC_SEC));
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		check(&now[i]);
		check(&then[i]);
		SC_RC(daos_obj_verify(coh, now[i].oid, DAOS_EPOCH_MAX));
		SC_RC(daos_obj_verify(coh, now[i].oid, epoch));
	}

	SC_RC(daos_tx_close(snap, NULL));
	SC_RC(daos_cont_rollback(coh, epoch, NULL));
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		then[i].th = DAOS_TX_NONE;
		then[i].past = false;
		check(&then[i]);
		SC_RC(daos_obj_close(now[i].oh, NULL));
	}
	sc_disconnect(&sc);
	sc_close(&sc);
}

int
main(void)
{
	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	sc_run_seeds("test_sim_scans", 2, run);
	return 0;
}
