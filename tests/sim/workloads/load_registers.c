/*
 * Load "registers": several clients write, punch and read the same keys at the same time, with
 * conditions and without, single values and extents of arrays. The history of every key must be
 * linearizable: as if each operation had happened at one moment between its call and its return. A
 * key whose history is full is left alone until the end, when every client reads it once more as
 * the last operation of its history.
 *
 * One object is erasure-coded. Its extents lie in a cell, across two, or over whole stripes; as
 * reads over several cells may be torn beside a writer, each of these looks at one cell, any of
 * them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "linear.h"
#include "storm.h"

enum {
	PROGRAMS = 3, /* per client */
	OBJECTS = 4,
	CODED = OBJECTS - 1, /* that object, where there are copies */
	CELL_REC = 4096,
	LIVE = 8, /* keys in use at a time */
	KEYS = 200,
	HISTORY = 40,
	BYTES_MAX = 3000,   /* of a single value */
	CUT_MAX = 20000,    /* of a coded one: large ones are cut into parts */
	EXTENT_MAX = 50000, /* more than a message carries */
};

struct reg {
	uint32_t number;
	bool coded;
	uint32_t begun_nr; /* operations begun: entries of ops in use */
	uint32_t busy_nr;
	struct linear_op ops[LINEAR_MAX];
	uint32_t last; /* value found at the first verification, then the same each time */
	bool verified;
};
struct registers {
	struct storm *st;
	bool copies;
	bool stop;
	daos_handle_t oh[SC_CLIENTS_MAX][OBJECTS];
	struct reg *regs;
	uint32_t live[LIVE]; /* indices of keys */
	uint32_t used_nr;    /* keys taken so far */
	uint32_t serial;     /* values */
	uint64_t op_nr;
};
struct worker {
	struct registers *r;
	uint32_t client;
};

/* Half of the registers are an extent of an array, which everybody writes as a whole; 0: a single
 * value. */
static uint32_t
extent_len(const struct reg *reg)
{
	static const uint32_t lens[] = {40, 5000, 900, EXTENT_MAX};

	return reg->number / OBJECTS % 2 == 0 ? 0 : lens[reg->number / OBJECTS / 2 % 4];
}

/* What is written is a number, over and over; how long a single value is follows from it. */
static uint32_t
value_len(const struct reg *reg, uint32_t value)
{
	uint32_t v = value * 2654435761u;

	if (extent_len(reg) != 0)
		return extent_len(reg);
	if (reg->coded && v % 3 == 0)
		return 8 + v % CUT_MAX;
	return v % 5 == 0 ? 8 + v % BYTES_MAX : 8 + v % 120;
}

static uint8_t
value_byte(uint32_t value, uint32_t i)
{
	return (uint8_t)(value >> (i % 4 * 8));
}

struct access {
	char key[24];
	daos_key_t dkey;
	daos_iod_t iod;
	daos_recx_t recx;
	d_iov_t iov;
	d_sg_list_t sgl;
	uint8_t buf[EXTENT_MAX];
};

static struct access *
access_new(const struct reg *reg)
{
	struct access *a = calloc(1, sizeof(*a));

	SC_CHECK(a != NULL);
	snprintf(a->key, sizeof(a->key), "register.%u", reg->number);
	d_iov_set(&a->dkey, a->key, strlen(a->key));
	a->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	if (extent_len(reg) != 0) {
		a->recx = (daos_recx_t){.rx_idx = reg->number * 36, .rx_nr = extent_len(reg)};
		a->iod.iod_type = DAOS_IOD_ARRAY;
		a->iod.iod_recxs = &a->recx;
	}
	d_iov_set(&a->iod.iod_name, "v", 1);
	a->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &a->iov};
	return a;
}

/* What of the extent is in one of its cells. All bounds are multiples of the size of a number. */
static void
narrow(struct storm *st, daos_recx_t *recx)
{
	uint64_t cell = (recx->rx_idx + storm_roll(st, recx->rx_nr)) / CELL_REC * CELL_REC;
	uint64_t end = recx->rx_idx + recx->rx_nr;

	if (recx->rx_idx < cell)
		recx->rx_idx = cell;
	recx->rx_nr = (end < cell + CELL_REC ? end : cell + CELL_REC) - recx->rx_idx;
}

/* Holes of arrays are as the memory was: nothing is 0. */
static uint32_t
read_value(struct registers *r, daos_handle_t oh, const struct reg *reg, bool at_rest)
{
	struct access *a = access_new(reg);
	uint32_t len, value;
	int rc;

	if (reg->coded && extent_len(reg) != 0 && !at_rest)
		narrow(r->st, &a->recx);
	len = (uint32_t)a->recx.rx_nr;
	do {
		memset(a->buf, 0, len != 0 ? len : sizeof(value));
		a->iod.iod_size = len != 0 ? 1 : DAOS_REC_ANY;
		d_iov_set(&a->iov, a->buf, len != 0 ? len : sizeof(a->buf));
		rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &a->dkey, 1, &a->iod, &a->sgl, NULL, NULL);
	} while (reg->coded && storm_again(r->st, rc));
	SC_RC(rc);
	value = (uint32_t)a->buf[0] | (uint32_t)a->buf[1] << 8 | (uint32_t)a->buf[2] << 16 |
		(uint32_t)a->buf[3] << 24;
	if (len == 0 && a->iod.iod_size == 0)
		value = 0; /* an attempt whose answer was lost may have found one */
	if (len == 0 && a->iod.iod_size != (value != 0 ? value_len(reg, value) : 0))
		sc_fail(__FILE__, __LINE__, "a value of the wrong size");
	for (uint32_t i = 0; i < (len != 0 ? len : a->iod.iod_size); i++)
		if (a->buf[i] != value_byte(value, i))
			sc_fail(__FILE__, __LINE__, "a torn or damaged value");
	free(a);
	return value;
}

static enum linear_kind co_fn
write_value(struct registers *r, daos_handle_t oh, const struct reg *reg, uint32_t value,
	    uint64_t cond)
{
	struct access *a = access_new(reg);
	uint32_t len = value_len(reg, value);
	int rc;

	for (uint32_t i = 0; i < len; i++)
		a->buf[i] = value_byte(value, i);
	a->iod.iod_size = extent_len(reg) != 0 ? 1 : len;
	d_iov_set(&a->iov, a->buf, len);
	rc = daos_obj_update(oh, DAOS_TX_NONE, cond, &a->dkey, 1, &a->iod, &a->sgl, NULL);
	free(a);
	if (rc == -DER_EXIST && cond == DAOS_COND_DKEY_INSERT)
		return LIN_INSERT_FAIL;
	if (rc == -DER_NONEXIST && cond == DAOS_COND_DKEY_UPDATE)
		return LIN_MISSED;
	if (storm_refused(r->st, rc))
		return LIN_REFUSED;
	SC_RC(rc);
	if (cond == 0)
		return LIN_WRITE;
	return cond == DAOS_COND_DKEY_INSERT ? LIN_INSERT : LIN_UPDATE;
}

static enum linear_kind co_fn
punch(daos_handle_t oh, const struct reg *reg, uint64_t cond)
{
	struct access *a = access_new(reg);
	int rc = daos_obj_punch_dkeys(oh, DAOS_TX_NONE, cond, 1, &a->dkey, NULL);

	free(a);
	if (rc == -DER_NONEXIST && cond != 0)
		return LIN_MISSED;
	SC_RC(rc);
	return cond != 0 ? LIN_REMOVE : LIN_PUNCH;
}

static void co_fn
operate(struct registers *r, uint32_t client, struct reg *reg)
{
	static const uint64_t conds[] = {
	    0, 0, 0, DAOS_COND_DKEY_INSERT, DAOS_COND_DKEY_INSERT, DAOS_COND_DKEY_UPDATE};
	struct linear_op *op = &reg->ops[reg->begun_nr++];
	daos_handle_t oh = r->oh[client][reg->number % OBJECTS];
	uint64_t dice = storm_roll(r->st, 13);

	reg->busy_nr++;
	op->begin = sim_now_ns(r->st->sc.sim);
	if (dice < 5) {
		op->kind = LIN_READ;
		op->value = read_value(r, oh, reg, false);
	} else if (dice < 7) {
		op->kind = punch(oh, reg, dice == 6 ? DAOS_COND_PUNCH : 0);
	} else {
		op->value = ++r->serial;
		op->kind = write_value(r, oh, reg, op->value, conds[dice - 7]);
	}
	op->end = sim_now_ns(r->st->sc.sim);
	reg->busy_nr--;
	r->op_nr++;
}

/* A key that still has room in its history. */
static struct reg *
choose(struct registers *r)
{
	uint32_t i = (uint32_t)storm_roll(r->st, LIVE);
	struct reg *reg = &r->regs[r->live[i]];

	if (reg->begun_nr >= HISTORY && r->used_nr < KEYS)
		reg = &r->regs[r->live[i] = r->used_nr++];
	return reg->begun_nr < HISTORY ? reg : NULL;
}

static void co_fn
work(void *arg)
{
	struct worker *w = arg;
	struct registers *r = w->r;

	while (!r->stop) {
		struct reg *reg = choose(r);

		if (reg == NULL)
			break;
		operate(r, w->client, reg);
		co_sleep_ns(storm_roll(r->st, 20 * SC_MS));
	}
	free(w);
}

static void *
registers_open(struct storm *st, bool copies)
{
	static const daos_oclass_id_t plain[OBJECTS] = {OC_S1, OC_S2, OC_SX, OC_S1};
	static const daos_oclass_id_t copied[OBJECTS] = {OC_RP_2G1, OC_RP_3G1, OC_RP_2GX,
							 OC_EC_2P1GX};
	struct registers *r = calloc(1, sizeof(*r));
	daos_prop_t *prop = storm_props(st, 1);

	SC_CHECK(r != NULL);
	r->st = st;
	r->copies = copies;
	r->regs = calloc(KEYS, sizeof(*r->regs));
	SC_CHECK(r->regs != NULL);
	for (uint32_t i = 0; i < KEYS; i++) {
		r->regs[i].number = i;
		r->regs[i].coded = copies && i % OBJECTS == CODED;
	}
	for (; r->used_nr < LIVE; r->used_nr++)
		r->live[r->used_nr] = r->used_nr;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	sc_connect(&st->sc, "tank", "home", prop);
	daos_prop_free(prop);
	for (uint32_t i = 0; i < OBJECTS; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		sc_use(&st->sc, 0);
		SC_RC(daos_obj_generate_oid(st->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    copies ? storm_class(st, copied[i]) : plain[i], 0, 0));
		for (uint32_t c = 0; c < st->sc.conf.client_nr; c++) {
			sc_use(&st->sc, c);
			SC_RC(daos_obj_open(st->sc.clients[c].coh, oid, DAOS_OO_RW, &r->oh[c][i],
					    NULL));
		}
	}
	for (uint32_t i = 0; i < st->sc.conf.client_nr * PROGRAMS; i++) {
		struct worker *w = malloc(sizeof(*w));

		SC_CHECK(w != NULL);
		*w = (struct worker){.r = r, .client = i % st->sc.conf.client_nr};
		sc_spawn(&st->sc, w->client, work, w);
	}
	return r;
}

static void
registers_turn(void *ld, uint64_t ns)
{
	struct registers *r = ld;

	sim_run_for(r->st->sc.sim, ns);
}

static bool
registers_drain(void *ld, uint64_t limit_ns)
{
	struct registers *r = ld;

	r->stop = true;
	return sc_join(&r->st->sc, limit_ns);
}

static void
show_history(const struct reg *reg)
{
	static const char *const kinds[] = {"write",  "read",   "punch",  "insert", "insert failed",
					    "update", "remove", "missed", "refused"};

	for (uint32_t i = 0; i < reg->begun_nr; i++)
		fprintf(stderr, "%10.6f to %10.6f %s %u\n", (double)reg->ops[i].begin / 1e9,
			(double)reg->ops[i].end / 1e9, kinds[reg->ops[i].kind], reg->ops[i].value);
	fprintf(stderr, "the history of register.%u\n", reg->number);
}

static void
registers_verify(void *ld)
{
	struct registers *r = ld;

	for (uint32_t i = 0; i < r->used_nr; i++) {
		struct reg *reg = &r->regs[i];

		for (uint32_t c = 0; c < r->st->sc.conf.client_nr; c++) {
			uint64_t now = sim_now_ns(r->st->sc.sim);
			uint32_t value;

			sc_use(&r->st->sc, c);
			value = read_value(r, r->oh[c][reg->number % OBJECTS], reg, true);
			if (!reg->verified) {
				reg->verified = true;
				reg->last = value;
				reg->ops[reg->begun_nr++] = (struct linear_op){
				    .kind = LIN_READ, .value = value, .begin = now, .end = now};
				if (!linear_check(reg->ops, reg->begun_nr)) {
					show_history(reg);
					sc_fail(__FILE__, __LINE__, "no order explains it");
				}
			} else if (value != reg->last) {
				show_history(reg);
				fprintf(stderr, "client %u reads %u\n", c, value);
				sc_fail(__FILE__, __LINE__, "another value than before");
			}
		}
	}
}

static bool
registers_spare(const void *ld)
{
	const struct registers *r = ld;

	return r->copies;
}

static void
registers_close(void *ld)
{
	struct registers *r = ld;

	for (uint32_t c = 0; c < r->st->sc.conf.client_nr; c++) {
		sc_use(&r->st->sc, c);
		for (uint32_t i = 0; i < OBJECTS; i++)
			SC_RC(daos_obj_close(r->oh[c][i], NULL));
	}
	sc_disconnect(&r->st->sc);
	free(r->regs);
	free(r);
}

static void
registers_report(const void *ld, char *buf, size_t size)
{
	const struct registers *r = ld;

	snprintf(buf, size, "%s%" PRIu64 " operations on %u keys", r->copies ? "copies, " : "",
		 r->op_nr, r->used_nr);
}

const struct load load_registers = {
    .name = "registers",
    .what = "keys that several clients write, punch and read, also on conditions; linearizable",
    .engine_nr = 3,
    .target_nr = 2,
    .client_nr = 2,
    .open = registers_open,
    .turn = registers_turn,
    .drain = registers_drain,
    .verify = registers_verify,
    .spare = registers_spare,
    .close = registers_close,
    .report = registers_report,
};
