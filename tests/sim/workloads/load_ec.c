/*
 * Load "ec": erasure-coded arrays. Each program has a dkey of its own and compares what it reads
 * with a flat array; small cells, so that extents begin and end anywhere in cells and stripes. In
 * one more dkey per object several programs write the same extents at the same time: in the end
 * each record is the last that one of them wrote there, of two writes the same one has won wherever
 * they meet, and that stays so whoever reads, and whichever engines are away.
 *
 * Now and then a transaction reads all of a program's array as it was some operations ago, or in a
 * snapshot.
 *
 * Beside the array each dkey has a single value, small or large, now and then written in a
 * transaction. Those that several programs write consist of one byte, which says how long they are:
 * nobody may ever read a mixture.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "load_ec.h"

enum {
	CLIENTS = 2,
	OBJECTS = 2,
	PROGRAMS = 4, /* per object, with a dkey of their own */
	RACERS = 2,   /* per object */
	CELL_REC = 4096,
	VALUE_MAX = 28 * 1024,
	RACE_DKEY = 1000,
	HOLE = 0xee,
};

struct ec;

struct prog {
	struct ec *ec;
	uint32_t client, object;
	uint64_t dkey_val;
	bool race;
	uint8_t *model, *buf;
	bool *there;
	daos_epoch_t snap; /* 0: it has taken none */
	uint8_t *snapped;  /* the array at that time */
	uint8_t *value;
	uint32_t value_len;
	/* Racers: what they wrote since the race was last decided, as serial numbers; 0: nothing.
	 * The first of them has in model and value what was read then. */
	uint32_t *wrote, value_wrote;
	daos_key_t dkey;
	daos_iod_t iod;
	daos_recx_t recx;
	d_iov_t iov;
	d_sg_list_t sgl;
};
struct ec {
	struct storm *st;
	bool copies, stop;
	bool views;             /* in some storms only: they make engines keep history */
	bool snaps;             /* where nobody needs old cells that rot, and they fill no pool */
	uint32_t stripe, bytes; /* of an array: some stripes and a part of one */
	daos_obj_id_t oids[OBJECTS];
	daos_handle_t oh[CLIENTS][OBJECTS];
	struct prog progs[OBJECTS * (PROGRAMS + RACERS)];
	uint32_t prog_nr, serial;
	uint64_t op_nr, check_nr;
};

static void
wrong(const struct prog *p, uint32_t client, const char *what, uint64_t at, uint64_t got,
      uint64_t want)
{
	char text[200];

	snprintf(text, sizeof(text),
		 "object %u, dkey %" PRIu64 ", client %u: %s at %" PRIu64 ": %" PRIu64
		 ", should be %" PRIu64,
		 p->object, p->dkey_val, client, what, at, got, want);
	sc_fail(__FILE__, __LINE__, text);
}

/* What a racer writes consists of this. */
static uint8_t
race_byte(uint32_t serial)
{
	return (uint8_t)(serial % 200 + 1);
}

static void
aim(struct prog *p, uint64_t idx, uint64_t nr, uint64_t rec_size)
{
	p->recx = (daos_recx_t){.rx_idx = idx, .rx_nr = nr};
	d_iov_set(&p->dkey, &p->dkey_val, sizeof(p->dkey_val));
	p->iod = (daos_iod_t){
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = rec_size, .iod_nr = 1, .iod_recxs = &p->recx};
	d_iov_set(&p->iod.iod_name, (void *)"a", 1);
	d_iov_set(&p->iov, p->buf, nr);
	p->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &p->iov};
}

static void co_fn
read_compare(struct prog *p, uint32_t client, uint64_t idx, uint64_t nr)
{
	int rc;

	do {
		aim(p, idx, nr, 1);
		memset(p->buf, HOLE, nr);
		rc = daos_obj_fetch(p->ec->oh[client][p->object], DAOS_TX_NONE, 0, &p->dkey, 1,
				    &p->iod, &p->sgl, NULL, NULL);
	} while (storm_again(p->ec->st, rc));
	SC_RC(rc);
	p->ec->check_nr++;
	for (uint64_t i = 0; !p->race && i < nr; i++) {
		uint8_t want = p->there[idx + i] ? p->model[idx + i] : HOLE;

		if (p->buf[i] != want)
			wrong(p, client, "byte read", idx + i, p->buf[i], want);
	}
}

/* The end of what there is, which only members with parity know without asking others. */
static void co_fn
end_compare(struct prog *p, uint32_t client)
{
	daos_key_t akey;
	daos_recx_t recx;
	uint64_t want = 0;
	int rc;

	for (uint64_t i = 0; i < p->ec->bytes; i++)
		if (p->there[i])
			want = i + 1;
	aim(p, 0, 1, 1);
	d_iov_set(&akey, (void *)"a", 1);
	rc = daos_obj_query_key(p->ec->oh[client][p->object], DAOS_TX_NONE,
				DAOS_GET_MAX | DAOS_GET_RECX, &p->dkey, &akey, &recx, NULL);
	p->ec->check_nr++;
	SC_RC(rc);
	if (recx.rx_idx + recx.rx_nr != want)
		wrong(p, client, "end", 0, recx.rx_idx + recx.rx_nr, want);
}

/* --- single values --- */

enum { RACE_MIN = 3000, RACE_STEP = 100 }; /* bytes of one that is written by several */

static void
aim_value(struct prog *p, uint64_t len)
{
	aim(p, 0, len, len);
	p->iod.iod_type = DAOS_IOD_SINGLE;
	p->iod.iod_recxs = NULL;
	d_iov_set(&p->iod.iod_name, (void *)"v", 1);
}

static void co_fn
value_compare(struct prog *p, uint32_t client)
{
	int rc;

	do {
		aim_value(p, VALUE_MAX);
		p->iod.iod_size = DAOS_REC_ANY;
		rc = daos_obj_fetch(p->ec->oh[client][p->object], DAOS_TX_NONE, 0, &p->dkey, 1,
				    &p->iod, &p->sgl, NULL, NULL);
	} while (storm_again(p->ec->st, rc));
	SC_RC(rc);
	p->ec->check_nr++;
	if (p->race && p->iod.iod_size > 0) {
		if (p->iod.iod_size != RACE_MIN + RACE_STEP * (uint64_t)p->buf[0])
			wrong(p, client, "size of a value", 0, p->iod.iod_size,
			      RACE_MIN + RACE_STEP * (uint64_t)p->buf[0]);
		for (uint64_t i = 1; i < p->iod.iod_size; i++)
			if (p->buf[i] != p->buf[0])
				wrong(p, client, "a mixed value", i, p->buf[i], p->buf[0]);
	}
	if (p->race)
		return;
	if (p->iod.iod_size != p->value_len)
		wrong(p, client, "size of the value", 0, p->iod.iod_size, p->value_len);
	for (uint64_t i = 0; i < p->value_len; i++)
		if (p->buf[i] != p->value[i])
			wrong(p, client, "byte of the value", i, p->buf[i], p->value[i]);
}

/* False: it was refused, and nothing has happened. */
static bool
done(const struct prog *p, int rc)
{
	if (storm_refused(p->ec->st, rc))
		return false;
	SC_RC(rc);
	return true;
}

static int co_fn
value_write_tx(struct prog *p, daos_handle_t oh)
{
	daos_handle_t th;
	int rc;

	SC_RC(daos_tx_open(p->ec->st->sc.clients[p->client].coh, &th, 0, NULL));
	while ((rc = daos_obj_update(oh, th, 0, &p->dkey, 1, &p->iod, &p->sgl, NULL)) != 0 ||
	       (rc = daos_tx_commit(th, NULL)) != 0) {
		if (rc != -DER_TX_RESTART)
			break;
		SC_RC(daos_tx_restart(th, NULL));
	}
	SC_RC(daos_tx_close(th, NULL));
	return rc;
}

static void co_fn
value_operate(struct prog *p, uint32_t serial)
{
	struct storm *st = p->ec->st;
	daos_handle_t oh = p->ec->oh[p->client][p->object];
	uint64_t dice = storm_roll(st, 8),
		 len = storm_roll(st, storm_roll(st, 2) ? VALUE_MAX : 6000);

	if (dice < 3) {
		value_compare(p, p->client);
		return;
	}
	if (p->race)
		len = RACE_MIN + RACE_STEP * race_byte(serial);
	for (uint64_t i = 0; i < len; i++)
		p->buf[i] = (uint8_t)(p->race ? race_byte(serial) : i * 3 + i / 255 + serial * 13);
	aim_value(p, len);
	if (!done(p, dice == 7 && len > 0
			 ? value_write_tx(p, oh)
			 : daos_obj_update(oh, DAOS_TX_NONE, 0, &p->dkey, 1, &p->iod,
					   len > 0 ? &p->sgl : NULL, NULL)))
		return;
	if (p->race) {
		p->value_wrote = serial;
		return;
	}
	memcpy(p->value, p->buf, len);
	p->value_len = (uint32_t)len;
}

static void co_fn
operate(struct prog *p)
{
	struct storm *st = p->ec->st;
	daos_handle_t oh = p->ec->oh[p->client][p->object];
	uint64_t idx = storm_roll(st, p->ec->bytes - 1),
		 nr = 1 + storm_roll(st, p->ec->bytes - idx);
	uint64_t dice = storm_roll(st, 12);
	uint32_t serial = ++p->ec->serial;

	if (storm_roll(st, 4) == 0) {
		p->ec->op_nr++;
		value_operate(p, serial);
		return;
	}
	if (storm_roll(st, 3) == 0)
		nr = 1 + nr / 16;
	if (storm_roll(st, 3) == 0)
		idx = idx / CELL_REC * CELL_REC;
	if (p->race) { /* few extents, so that they meet */
		idx = storm_roll(st, 2) * CELL_REC;
		nr = storm_roll(st, 2) == 0 ? 2 * p->ec->stripe : CELL_REC + CELL_REC / 2;
		dice = 0;
	}
	p->ec->op_nr++;
	if (dice < 6) {
		aim(p, idx, nr, 1);
		for (uint32_t i = 0; i < nr; i++)
			p->buf[i] =
			    (uint8_t)(p->race ? race_byte(serial) : i * 5 + i / 253 + serial * 17);
		if (!done(p, daos_obj_update(oh, DAOS_TX_NONE, 0, &p->dkey, 1, &p->iod, &p->sgl,
					     NULL)))
			return;
		for (uint64_t i = 0; p->race && i < nr; i++)
			p->wrote[idx + i] = serial;
		if (p->race)
			return;
		memcpy(p->model + idx, p->buf, nr);
		memset(p->there + idx, 1, nr);
	} else if (dice < 8) {
		if (dice == 7)
			nr = p->ec->bytes - idx; /* as if truncated */
		aim(p, idx, nr, 0);
		/* what a hole gives back comes when the stripe is folded */
		if (done(p, daos_obj_update(oh, DAOS_TX_NONE, 0, &p->dkey, 1, &p->iod, NULL, NULL)))
			memset(p->there + idx, 0, nr);
	} else if (dice < 11) {
		read_compare(p, p->client, idx, nr);
	} else {
		end_compare(p, p->client);
	}
}

/* False: the transaction cannot read at its epoch any more. */
static bool co_fn
view_read(struct prog *p, daos_handle_t th)
{
	int rc;

	do {
		aim(p, 0, p->ec->bytes, 1);
		memset(p->buf, HOLE, p->ec->bytes);
		rc = daos_obj_fetch(p->ec->oh[p->client][p->object], th, 0, &p->dkey, 1, &p->iod,
				    &p->sgl, NULL, NULL);
	} while (storm_again(p->ec->st, rc));
	if (rc != -DER_TX_RESTART)
		SC_RC(rc);
	p->ec->check_nr++;
	return rc == 0;
}

/* Only a member with parity is asked. */
static bool co_fn
view_query(struct prog *p, daos_handle_t th)
{
	daos_recx_t recx;
	int rc;

	aim(p, 0, 1, 1);
	rc = daos_obj_query_key(p->ec->oh[p->client][p->object], th, DAOS_GET_MAX | DAOS_GET_RECX,
				&p->dkey, &p->iod.iod_name, &recx, NULL);
	if (rc != -DER_TX_RESTART)
		SC_RC(rc);
	return rc == 0 && recx.rx_nr > 0;
}

/* What a read of all of the array must give at present; to be freed. */
static uint8_t *
model_copy(const struct prog *p)
{
	uint8_t *copy = malloc(p->ec->bytes);

	SC_CHECK(copy != NULL);
	for (uint64_t i = 0; i < p->ec->bytes; i++)
		copy[i] = p->there[i] ? p->model[i] : HOLE;
	return copy;
}

static void
expect_read(const struct prog *p, const uint8_t *want, const char *what)
{
	for (uint64_t i = 0; i < p->ec->bytes; i++)
		if (p->buf[i] != want[i])
			wrong(p, p->client, what, i, p->buf[i], want[i]);
}

static void co_fn
snap_compare(struct prog *p)
{
	daos_handle_t th;

	SC_RC(daos_tx_open_snap(p->ec->st->sc.clients[p->client].coh, p->snap, &th, NULL));
	SC_CHECK(view_read(p, th));
	expect_read(p, p->snapped, "byte read in a snapshot");
	SC_RC(daos_tx_close(th, NULL));
}

/* Its snapshot is looked at a last time, and makes way for another one. */
static void co_fn
snap_renew(struct prog *p)
{
	daos_handle_t coh = p->ec->st->sc.clients[p->client].coh;
	daos_epoch_t epoch;
	int rc = daos_cont_create_snap(coh, &epoch, NULL, NULL);

	if (rc == -DER_TIMEDOUT) /* an engine that may still serve does not answer */
		return;
	SC_RC(rc);
	if (p->snap != 0) {
		snap_compare(p);
		SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){p->snap, p->snap}, NULL));
	}
	free(p->snapped);
	p->snap = epoch;
	p->snapped = model_copy(p);
}

/* After some operations a transaction that only reads sees what was before them, or nothing. */
static void co_fn
operate_viewed(struct prog *p)
{
	struct storm *st = p->ec->st;
	uint8_t *then = model_copy(p);
	daos_handle_t th;
	bool seen;

	SC_RC(daos_tx_open(st->sc.clients[p->client].coh, &th, DAOS_TF_RDONLY, NULL));
	seen = storm_roll(st, 2) == 0 ? view_query(p, th) : view_read(p, th);
	for (uint64_t n = storm_roll(st, 6); n > 0; n--) {
		operate(p);
		co_sleep_ns(storm_roll(st, 400 * SC_MS));
	}
	if (seen && view_read(p, th))
		expect_read(p, then, "byte read in a transaction");
	SC_RC(daos_tx_close(th, NULL));
	free(then);
}

static void co_fn
work(void *arg)
{
	struct prog *p = arg;

	while (!p->ec->stop) {
		if (p->ec->views && !p->race && storm_roll(p->ec->st, 8) == 0)
			operate_viewed(p);
		else if (p->ec->snaps && !p->race && storm_roll(p->ec->st, 200) == 0)
			snap_renew(p);
		else
			operate(p);
		co_sleep_ns(storm_roll(p->ec->st, 160 * SC_MS));
	}
}

static void
ec_again(void *ld)
{
	struct ec *ec = ld;

	ec->stop = false;
	for (uint32_t i = 0; i < ec->prog_nr; i++)
		sc_spawn(&ec->st->sc, ec->progs[i].client, work, &ec->progs[i]);
}

static void
prog_init(struct ec *ec, uint32_t object, uint32_t n)
{
	struct prog *p = &ec->progs[ec->prog_nr];

	*p = (struct prog){.ec = ec,
			   .client = ec->prog_nr++ % CLIENTS,
			   .object = object,
			   .race = n >= PROGRAMS,
			   .dkey_val = n >= PROGRAMS ? RACE_DKEY : n};
	p->model = calloc(1, p->ec->bytes);
	p->buf = calloc(1, p->ec->bytes);
	p->there = calloc(p->ec->bytes, sizeof(bool));
	p->value = calloc(1, VALUE_MAX);
	SC_CHECK(p->model != NULL && p->buf != NULL && p->there != NULL && p->value != NULL);
	if (!p->race)
		return;
	p->wrote = calloc(p->ec->bytes, sizeof(*p->wrote));
	SC_CHECK(p->wrote != NULL);
	memset(p->model, HOLE, p->ec->bytes);
}

static void *
ec_open(struct storm *st, bool copies)
{
	static const daos_oclass_id_t plain[OBJECTS] = {OC_S1, OC_SX};
	static const daos_oclass_id_t coded[OBJECTS] = {OC_EC_2P1GX, OC_EC_2P2GX};
	struct ec *ec = calloc(1, sizeof(*ec));
	daos_prop_t *prop = storm_props(st, 1);

	SC_CHECK(ec != NULL);
	ec->st = st;
	ec->copies = copies;
	st->stripes = copies && !st->full;
	ec->snaps = (!st->sums || st->mild) && !st->full;
	ec->views = st->old = st->sc.conf.seed % 3 == 1;
	ec->stripe = (st->shape.data_nr != 0 ? st->shape.data_nr : 2) * CELL_REC;
	ec->bytes = 2 * ec->stripe + 3 * CELL_REC;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	sc_connect(&st->sc, "tank", "home", prop);
	daos_prop_free(prop);
	for (uint32_t i = 0; i < OBJECTS; i++) {
		ec->oids[i].lo = i + 1;
		sc_use(&st->sc, 0);
		SC_RC(daos_obj_generate_oid(st->sc.clients[0].coh, &ec->oids[i],
					    DAOS_OT_DKEY_UINT64,
					    copies ? storm_class(st, coded[i]) : plain[i], 0, 0));
		for (uint32_t c = 0; c < CLIENTS; c++) {
			sc_use(&st->sc, c);
			SC_RC(daos_obj_open(st->sc.clients[c].coh, ec->oids[i], DAOS_OO_RW,
					    &ec->oh[c][i], NULL));
		}
		for (uint32_t n = 0; n < PROGRAMS + RACERS; n++)
			prog_init(ec, i, n);
	}
	ec_again(ec);
	return ec;
}

static void
ec_turn(void *ld, uint64_t ns)
{
	struct ec *ec = ld;

	sim_run_for(ec->st->sc.sim, ns);
}

static bool
ec_drain(void *ld, uint64_t limit_ns)
{
	struct ec *ec = ld;

	ec->stop = true;
	return sc_join(&ec->st->sc, limit_ns);
}

/* May this have been read, where it was `before` until the racers wrote a and b? */
static bool
race_allows(uint8_t got, uint8_t before, uint32_t a, uint32_t b)
{
	if (a == 0 && b == 0)
		return got == before;
	return (a != 0 && got == race_byte(a)) || (b != 0 && got == race_byte(b));
}

/* The first racer of an object has read its array. That decides the race. */
static void
race_decide(struct prog *p, uint32_t client)
{
	uint32_t *a = p[0].wrote, *b = p[1].wrote;

	for (uint64_t i = 0; i < p->ec->bytes; i++) {
		if (!race_allows(p->buf[i], p->model[i], a[i], b[i]))
			wrong(p, client, "byte that is no racer's last", i, p->buf[i],
			      (a[i] | b[i]) == 0 ? p->model[i] : race_byte(a[i] ? a[i] : b[i]));
		if (i > 0 && a[i] != 0 && b[i] != 0 && a[i] == a[i - 1] && b[i] == b[i - 1] &&
		    p->buf[i] != p->buf[i - 1])
			wrong(p, client, "another winner of the same race", i, p->buf[i],
			      p->buf[i - 1]);
	}
	memcpy(p->model, p->buf, p->ec->bytes);
	memset(a, 0, p->ec->bytes * sizeof(*a));
	memset(b, 0, p->ec->bytes * sizeof(*b));
}

static void
race_decide_value(struct prog *p, uint32_t client)
{
	uint8_t got = p->iod.iod_size > 0 ? p->buf[0] : 0;

	if (!race_allows(got, p->value[0], p[0].value_wrote, p[1].value_wrote))
		wrong(p, client, "value that is no racer's last", 0, got, p->value[0]);
	p->value[0] = got;
	p[0].value_wrote = p[1].value_wrote = 0;
}

void
ec_verify_without(void *ld, uint32_t away_nr)
{
	struct ec *ec = ld;

	for (uint32_t i = 0; i < ec->prog_nr; i++) {
		struct prog *p = &ec->progs[i];

		if (away_nr > 1 + p->object) /* parity members of its class */
			continue;
		if (p->race && p[-1].race) /* the first reads for both */
			continue;
		sc_use(&ec->st->sc, p->client);
		if (p->snap != 0)
			snap_compare(p);
		for (uint32_t c = 0; c < CLIENTS; c++) {
			sc_use(&ec->st->sc, c);
			read_compare(p, c, 0, p->ec->bytes);
			if (p->race)
				race_decide(p, c);
			else
				end_compare(p, c);
			value_compare(p, c);
			if (p->race)
				race_decide_value(p, c);
		}
	}
}

static void
ec_verify(void *ld)
{
	ec_verify_without(ld, 0);
}

static bool
ec_spare(const void *ld)
{
	const struct ec *ec = ld;

	return ec->copies;
}

static void
ec_close(void *ld)
{
	struct ec *ec = ld;

	for (uint32_t c = 0; c < CLIENTS; c++) {
		sc_use(&ec->st->sc, c);
		for (uint32_t i = 0; i < OBJECTS; i++)
			SC_RC(daos_obj_close(ec->oh[c][i], NULL));
	}
	sc_disconnect(&ec->st->sc);
	for (uint32_t i = 0; i < ec->prog_nr; i++) {
		free(ec->progs[i].model);
		free(ec->progs[i].buf);
		free(ec->progs[i].there);
		free(ec->progs[i].snapped);
		free(ec->progs[i].value);
		free(ec->progs[i].wrote);
	}
	free(ec);
}

static void
ec_report(const void *ld, char *buf, size_t size)
{
	const struct ec *ec = ld;

	snprintf(buf, size, "%s%" PRIu64 " operations, %" PRIu64 " compared",
		 ec->copies ? "coded, " : "", ec->op_nr, ec->check_nr);
}

const struct load load_ec = {
    .name = "ec",
    .what = "erasure-coded arrays and values against plain ones, and races for the same bytes",
    .engine_nr = 4,
    .target_nr = 1,
    .client_nr = CLIENTS,
    .open = ec_open,
    .turn = ec_turn,
    .drain = ec_drain,
    .verify = ec_verify,
    .again = ec_again,
    .spare = ec_spare,
    .close = ec_close,
    .report = ec_report,
};
