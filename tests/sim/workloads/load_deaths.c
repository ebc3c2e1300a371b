/*
 * Load "deaths": clients die, one after the other, in the middle of their updates.
 *
 * Each has writers that write without a pause: one for each object, and one that changes all
 * objects in a transaction. An update is an extent over many cells and a single value, too large
 * for a message, so engines fetch it from the client's memory; all its bytes are its number.
 * Whoever reads what a writer left must find one number everywhere: that of the last update that
 * was acknowledged, or that of the one under way; and the same one on every copy, for good.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storm.h"

enum {
	CLIENTS = SC_CLIENTS_MAX,
	VICTIMS = CLIENTS - 2, /* the first and the last one have other programs of the storm */
	OBJECTS = 3,
	WRITERS = OBJECTS + 1,
	CELL_REC = 4096,
	EXTENT_OFF = 100,
	EXTENT_BYTES = 90000, /* with two data members each pulls its part */
	VALUE_BYTES = 20000,
	BYTES = EXTENT_BYTES + VALUE_BYTES,
	BIRTH_MS = 4500,  /* from one victim to the next */
	UPDATES_MAX = 24, /* that a victim begins before it is doomed ... */
	DOOM_US = 1000,   /* ... to die within this time */
};

struct victim;
struct writer {
	struct victim *v;
	uint64_t dkey;
	uint32_t first, end; /* its objects; several: in a transaction */
	uint8_t acked;       /* number of an update; 0: none */
	uint8_t doubtful;    /* the one under way, else the same */
	uint8_t buf[BYTES];
};

struct deaths;
struct victim {
	struct deaths *d;
	uint32_t client;
	uint32_t begun_nr, doom_nr;
	struct sim_event death;
	struct writer writers[WRITERS];
};

struct deaths {
	struct storm *st;
	daos_handle_t oh[CLIENTS][OBJECTS];
	struct victim victims[VICTIMS];
	uint32_t kept_nr, dropped_nr; /* of the updates under way */
};

static int co_fn
transfer(struct writer *w, daos_handle_t oh, daos_handle_t th, uint8_t *buf, bool write)
{
	daos_recx_t recx = {.rx_idx = EXTENT_OFF, .rx_nr = EXTENT_BYTES};
	daos_iod_t iods[2] = {
	    {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx},
	    {.iod_type = DAOS_IOD_SINGLE, .iod_size = VALUE_BYTES, .iod_nr = 1},
	};
	d_iov_t dkey, iovs[2];
	d_sg_list_t sgls[2] = {{.sg_nr = 1, .sg_iovs = &iovs[0]},
			       {.sg_nr = 1, .sg_iovs = &iovs[1]}};

	d_iov_set(&dkey, &w->dkey, sizeof(w->dkey));
	d_iov_set(&iods[0].iod_name, "extent", 6);
	d_iov_set(&iods[1].iod_name, "value", 5);
	d_iov_set(&iovs[0], buf, EXTENT_BYTES);
	d_iov_set(&iovs[1], buf + EXTENT_BYTES, VALUE_BYTES);
	return write ? daos_obj_update(oh, th, 0, &dkey, 2, iods, sgls, NULL)
		     : daos_obj_fetch(oh, th, 0, &dkey, 2, iods, sgls, NULL, NULL);
}

/* --- victims --- */

static struct sc_client *
client_of(const struct victim *v)
{
	return &v->d->st->sc.clients[v->client];
}

static int co_fn
update(struct writer *w)
{
	const daos_handle_t *oh = w->v->d->oh[w->v->client];
	daos_handle_t th;
	int rc = 0;

	if (w->end - w->first == 1)
		return transfer(w, oh[w->first], DAOS_TX_NONE, w->buf, true);
	SC_RC(daos_tx_open(client_of(w->v)->coh, &th, 0, NULL));
	for (uint32_t i = w->first; rc == 0 && i < w->end; i++)
		rc = transfer(w, oh[i], th, w->buf, true);
	if (rc == 0 && !client_of(w->v)->dead)
		rc = daos_tx_commit(th, NULL);
	SC_RC(daos_tx_close(th, NULL));
	return rc;
}

static void co_fn
writer_run(void *arg)
{
	struct writer *w = arg;
	struct victim *v = w->v;
	struct storm *st = v->d->st;

	co_sleep_ns(v->client * BIRTH_MS * SC_MS);
	for (uint8_t number = 1; !client_of(v)->dead; number++) {
		int rc;

		if (++v->begun_nr == v->doom_nr)
			sim_event_at(st->sc.sim, &v->death,
				     sim_now_ns(st->sc.sim) + storm_roll(st, DOOM_US * 1000));
		memset(w->buf, number, BYTES);
		w->doubtful = number;
		rc = update(w);
		if (client_of(v)->dead)
			break;
		if (!storm_refused(st, rc) && rc != -DER_TX_RESTART) {
			SC_RC(rc);
			w->acked = number;
		}
		w->doubtful = w->acked;
	}
}

/* --- the survivor --- */

static void
wrong(const struct writer *w, const char *what, uint8_t got)
{
	char text[200];

	snprintf(text, sizeof(text),
		 "dkey %" PRIu64 " of client %u: %s: %u; acknowledged %u, under way %u", w->dkey,
		 w->v->client, what, got, w->acked, w->doubtful);
	sc_fail(__FILE__, __LINE__, text);
}

/* The one number in everything that a writer left. */
static int co_fn
read_whole(struct writer *w, daos_handle_t th, uint8_t *ret_number)
{
	uint8_t *buf = calloc(OBJECTS, BYTES);
	uint32_t nr = w->end - w->first;
	int rc = 0;

	SC_CHECK(buf != NULL);
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		rc = transfer(w, w->v->d->oh[0][w->first + i], th, buf + i * BYTES, false);
	if (rc == 0 && memcmp(buf, buf + 1, nr * BYTES - 1) != 0)
		wrong(w, "a torn update, which begins with", buf[0]);
	*ret_number = buf[0];
	free(buf);
	return rc;
}

/* At the moment of death engines are still at work on the update: it is read at one epoch. */
static void co_fn
witness_run(void *arg)
{
	struct writer *w = arg;
	struct storm *st = w->v->d->st;
	daos_handle_t th;
	uint8_t number;
	int rc;

	do {
		SC_RC(daos_tx_open(st->sc.clients[0].coh, &th, DAOS_TF_RDONLY, NULL));
		rc = read_whole(w, th, &number);
		SC_RC(daos_tx_close(th, NULL));
	} while (rc == -DER_TX_RESTART || storm_again(st, rc));
	SC_RC(rc);
}

static void
die(struct sim_event *ev)
{
	struct victim *v = ev->arg;
	struct storm *st = v->d->st;

	trace_note(st, "client %u dies", SC_CLIENT_NODE + v->client);
	sc_kill(&st->sc, v->client);
	/* What nobody reads, the engines must settle by themselves. */
	for (uint32_t i = 0; i < WRITERS; i++)
		if (storm_roll(st, 2) == 0)
			sc_spawn(&st->sc, 0, witness_run, &v->writers[i]);
}

static void
deaths_verify(void *ld)
{
	struct deaths *d = ld;

	sc_use(&d->st->sc, 0);
	for (uint32_t i = 0; i < VICTIMS * WRITERS; i++) {
		struct writer *w = &d->victims[i / WRITERS].writers[i % WRITERS];
		uint8_t number;

		SC_RC(read_whole(w, DAOS_TX_NONE, &number));
		if (number != w->acked && number != w->doubtful)
			wrong(w, "another update", number);
		d->kept_nr += number != w->acked;
		d->dropped_nr += number != w->doubtful;
		w->acked = w->doubtful = number;
	}
}

/* --- the load --- */

static void
victim_begin(struct deaths *d, struct victim *v, uint32_t client)
{
	v->d = d;
	v->client = client;
	v->doom_nr = 1 + (uint32_t)storm_roll(d->st, UPDATES_MAX);
	v->death = (struct sim_event){.fn = die, .arg = v};
	for (uint32_t i = 0; i < WRITERS; i++) {
		struct writer *w = &v->writers[i];

		w->v = v;
		w->dkey = client * WRITERS + i;
		w->first = i < OBJECTS ? i : 0;
		w->end = i < OBJECTS ? i + 1 : OBJECTS;
		sc_spawn(&d->st->sc, client, writer_run, w);
	}
}

static void *
deaths_open(struct storm *st, bool copies)
{
	static const daos_oclass_id_t plain[OBJECTS] = {OC_S1, OC_S2, OC_SX};
	static const daos_oclass_id_t redundant[OBJECTS] = {OC_RP_2GX, OC_RP_3G1, OC_EC_2P1G1};
	struct deaths *d = calloc(1, sizeof(*d));
	daos_prop_t *prop = storm_props(st, 1);

	SC_CHECK(d != NULL);
	d->st = st;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	sc_connect(&st->sc, "tank", "home", prop);
	daos_prop_free(prop);
	for (uint32_t c = 0; c < CLIENTS; c++) {
		daos_handle_t coh = st->sc.clients[c].coh;

		sc_use(&st->sc, c);
		for (uint32_t i = 0; i < OBJECTS; i++) {
			daos_obj_id_t oid = {.lo = i + 1};

			SC_RC(daos_obj_generate_oid(
			    coh, &oid, DAOS_OT_DKEY_UINT64,
			    copies ? storm_class(st, redundant[i]) : plain[i], 0, 0));
			SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &d->oh[c][i], NULL));
		}
	}
	for (uint32_t i = 0; i < VICTIMS; i++)
		victim_begin(d, &d->victims[i], 1 + i);
	return d;
}

static void
deaths_turn(void *ld, uint64_t ns)
{
	struct deaths *d = ld;

	sim_run_for(d->st->sc.sim, ns);
}

static bool
deaths_drain(void *ld, uint64_t limit_ns)
{
	struct deaths *d = ld;

	return sc_join(&d->st->sc, limit_ns);
}

static bool
deaths_spare(const void *ld)
{
	const struct deaths *d = ld;

	return d->st->copies;
}

static void
deaths_close(void *ld)
{
	struct deaths *d = ld;

	for (uint32_t c = 0; c < CLIENTS; c++) {
		sc_use(&d->st->sc, c);
		for (uint32_t i = 0; i < OBJECTS; i++)
			SC_RC(daos_obj_close(d->oh[c][i], NULL));
	}
	sc_disconnect(&d->st->sc);
	free(d);
}

static void
deaths_report(const void *ld, char *buf, size_t size)
{
	const struct deaths *d = ld;

	snprintf(buf, size, "%s%u clients died, %u of their last updates happened, %u did not",
		 d->st->copies ? "copies, " : "", VICTIMS, d->kept_nr, d->dropped_nr);
}

const struct load load_deaths = {
    .name = "deaths",
    .what = "clients that die in the middle of large updates and transactions",
    .engine_nr = 4,
    .target_nr = 1,
    .client_nr = CLIENTS,
    .open = deaths_open,
    .turn = deaths_turn,
    .drain = deaths_drain,
    .verify = deaths_verify,
    .spare = deaths_spare,
    .close = deaths_close,
    .report = deaths_report,
};
