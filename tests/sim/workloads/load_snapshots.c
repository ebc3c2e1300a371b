/*
 * Load "snapshots": writers count up pairs of values, first one, then the other; beside them
 * snapshots are taken, read again and again, and destroyed.
 *
 * What a snapshot shows never changes. It has what was acknowledged before it was asked for, and
 * nothing that was begun after it was there. It is one cut through all engines: the second value of
 * a pair, written when the first was acknowledged, is never ahead of it. In the end there are
 * exactly the snapshots that were taken and not destroyed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storm.h"

enum {
	OBJECTS = 4,
	PAIRS = 12,
	VALUES = 2 * PAIRS, /* pair i: values 2 i and 2 i + 1 */
	SNAPS = 200,
	KEPT = 10,        /* destroy some when there are more */
	AGGREGATE_S = 90, /* seconds that aggregation gets before all is verified */
};

struct snap {
	daos_epoch_t epoch;
	bool destroyed; /* or about to be */
	uint32_t busy_nr;
	bool seen_all;
	uint32_t lowest[VALUES], highest[VALUES]; /* what is possible */
	uint32_t seen[VALUES];
};
struct snapshots {
	struct storm *st;
	bool copies;
	bool stop;
	bool aggregated;
	daos_handle_t oh[SC_CLIENTS_MAX][OBJECTS];
	uint32_t begun[VALUES], acked[VALUES];
	struct snap *snaps;
	uint32_t snap_nr, live_nr;
	uint64_t write_nr, read_nr, failed_nr, destroy_nr;
};
struct worker {
	struct snapshots *s;
	uint32_t client;
	uint32_t number;
};

struct access {
	char key[24];
	daos_key_t dkey;
	daos_iod_t iod;
	d_iov_t iov;
	d_sg_list_t sgl;
	uint32_t value[1500];
};

/* Some values with copies go to the NVMe tier, where they can rot; of coded objects some are cut.
 */
static uint32_t
bytes_of(uint32_t i)
{
	return i % 8 == 7 || i == 2 ? 6000 : i % 5 == 0 ? 160 : 4;
}

static void
access_init(struct access *a, uint32_t i, uint32_t value)
{
	snprintf(a->key, sizeof(a->key), "v%u", i);
	d_iov_set(&a->dkey, a->key, strlen(a->key));
	a->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = bytes_of(i)};
	d_iov_set(&a->iod.iod_name, "v", 1);
	for (uint32_t k = 0; k < bytes_of(i) / 4; k++)
		a->value[k] = value;
	d_iov_set(&a->iov, a->value, bytes_of(i));
	a->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &a->iov};
}

static daos_handle_t
object_of(const struct snapshots *s, uint32_t client, uint32_t i)
{
	return s->oh[client][i % OBJECTS];
}

static uint32_t co_fn
read_value(struct snapshots *s, uint32_t client, uint32_t i, daos_handle_t th)
{
	struct access a;
	int rc;

	do {
		access_init(&a, i, 0);
		rc = daos_obj_fetch(object_of(s, client, i), th, 0, &a.dkey, 1, &a.iod, &a.sgl,
				    NULL, NULL);
	} while (storm_again(s->st, rc));
	SC_RC(rc);
	s->read_nr++;
	if (a.iod.iod_size == 0)
		return 0;
	SC_CHECK(a.iod.iod_size == bytes_of(i));
	for (uint32_t k = 1; k < bytes_of(i) / 4; k++)
		SC_CHECK(a.value[k] == a.value[0]);
	return a.value[0];
}

/* --- writers --- */

/* False: refused. */
static bool co_fn
write_value(struct snapshots *s, uint32_t client, uint32_t i)
{
	uint32_t value = ++s->begun[i];
	struct access a;
	int rc;

	access_init(&a, i, value);
	rc = daos_obj_update(object_of(s, client, i), DAOS_TX_NONE, 0, &a.dkey, 1, &a.iod, &a.sgl,
			     NULL);
	if (storm_refused(s->st, rc))
		return false;
	SC_RC(rc);
	s->acked[i] = value;
	s->write_nr++;
	return true;
}

static void co_fn
writer(void *arg)
{
	struct worker *w = arg;
	struct snapshots *s = w->s;

	while (!s->stop) {
		if (write_value(s, w->client, 2 * w->number))
			(void)write_value(s, w->client, 2 * w->number + 1);
		co_sleep_ns(storm_roll(s->st, 30 * SC_MS));
	}
	free(w);
}

/* --- snapshots --- */

static void
show(const struct snapshots *s, const struct snap *snap, uint32_t i, uint32_t value)
{
	fprintf(stderr,
		"snapshot %u at %" PRIx64 ": value %u: read %u, before %u, possible %u to %u\n",
		(unsigned)(snap - s->snaps), snap->epoch, i, value, snap->seen[i], snap->lowest[i],
		snap->highest[i]);
}

/* Read all of it; the first time note what is there. */
static void co_fn
look(struct snapshots *s, uint32_t client, struct snap *snap)
{
	uint32_t got[VALUES];
	daos_handle_t th;

	SC_RC(daos_tx_open_snap(s->st->sc.clients[client].coh, snap->epoch, &th, NULL));
	for (uint32_t i = 0; i < VALUES; i++) {
		got[i] = read_value(s, client, i, th);
		if (got[i] < snap->lowest[i] || got[i] > snap->highest[i]) {
			show(s, snap, i, got[i]);
			sc_fail(__FILE__, __LINE__, "a snapshot shows what it cannot");
		}
		if (snap->seen_all && got[i] != snap->seen[i]) {
			show(s, snap, i, got[i]);
			sc_fail(__FILE__, __LINE__, "a snapshot has changed");
		}
	}
	SC_RC(daos_tx_close(th, NULL));
	for (uint32_t i = 0; i < VALUES; i += 2) {
		if (got[i + 1] > got[i]) {
			show(s, snap, i, got[i]);
			show(s, snap, i + 1, got[i + 1]);
			sc_fail(__FILE__, __LINE__, "not one cut: an effect without its cause");
		}
	}
	if (!snap->seen_all)
		memcpy(snap->seen, got, sizeof(got));
	snap->seen_all = true;
}

static void co_fn
take(struct snapshots *s, uint32_t client)
{
	struct snap *snap = calloc(1, sizeof(*snap));
	int rc;

	SC_CHECK(snap != NULL);
	memcpy(snap->lowest, s->acked, sizeof(s->acked));
	rc = daos_cont_create_snap(s->st->sc.clients[client].coh, &snap->epoch, NULL, NULL);
	memcpy(snap->highest, s->begun, sizeof(s->begun));
	/* An engine that may still serve, but does not answer for 15 s. */
	if (rc == -DER_TIMEDOUT) {
		s->failed_nr++;
	} else {
		SC_RC(rc);
		SC_CHECK(s->snap_nr < SNAPS);
		s->snaps[s->snap_nr++] = *snap;
		s->live_nr++;
	}
	free(snap);
}

static void co_fn
destroy(struct snapshots *s, uint32_t client, struct snap *snap)
{
	daos_epoch_range_t epr = {.epr_lo = snap->epoch, .epr_hi = snap->epoch};

	snap->destroyed = true;
	SC_RC(daos_cont_destroy_snap(s->st->sc.clients[client].coh, epr, NULL));
	s->live_nr--;
	s->destroy_nr++;
}

static struct snap *
some_snap(struct snapshots *s)
{
	struct snap *snap;

	if (s->snap_nr == 0)
		return NULL;
	snap = &s->snaps[storm_roll(s->st, s->snap_nr)];
	return snap->destroyed ? NULL : snap;
}

static void co_fn
photographer(void *arg)
{
	struct worker *w = arg;
	struct snapshots *s = w->s;

	while (!s->stop) {
		struct snap *snap = some_snap(s);

		if (storm_roll(s->st, 4) == 0 && s->snap_nr + 4 < SNAPS) {
			take(s, w->client);
		} else if (snap != NULL && s->live_nr > KEPT && snap->busy_nr == 0) {
			destroy(s, w->client, snap);
		} else if (snap != NULL) {
			snap->busy_nr++;
			look(s, w->client, snap);
			snap->busy_nr--;
		}
		co_sleep_ns(storm_roll(s->st, 60 * SC_MS));
	}
	free(w);
}

/* --- the load --- */

static void
spawn(struct snapshots *s, uint32_t client, void (*fn)(void *), uint32_t number)
{
	struct worker *w = malloc(sizeof(*w));

	SC_CHECK(w != NULL);
	*w = (struct worker){.s = s, .client = client, .number = number};
	sc_spawn(&s->st->sc, client, fn, w);
}

static void
snapshots_again(void *ld)
{
	struct snapshots *s = ld;
	uint32_t clients = s->st->sc.conf.client_nr;

	s->stop = false;
	for (uint32_t i = 0; i < PAIRS; i++)
		spawn(s, i % clients, writer, i);
	for (uint32_t c = 0; c < clients; c++)
		spawn(s, c, photographer, 0);
}

static void *
snapshots_open(struct storm *st, bool copies)
{
	static const daos_oclass_id_t plain[OBJECTS] = {OC_S1, OC_S2, OC_SX, OC_S1};
	static const daos_oclass_id_t copied[OBJECTS] = {OC_RP_2G1, OC_RP_3G1, OC_RP_2GX,
							 OC_EC_2P1G1};
	struct snapshots *s = calloc(1, sizeof(*s));
	daos_prop_t *prop = storm_props(st, 0);
	uint32_t clients = st->sc.conf.client_nr;

	SC_CHECK(s != NULL);
	s->st = st;
	s->copies = copies;
	s->snaps = calloc(SNAPS, sizeof(*s->snaps));
	SC_CHECK(s->snaps != NULL);
	sc_connect(&st->sc, "tank", "home", prop);
	daos_prop_free(prop);
	for (uint32_t i = 0; i < OBJECTS; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		sc_use(&st->sc, 0);
		SC_RC(daos_obj_generate_oid(st->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    copies ? storm_class(st, copied[i]) : plain[i], 0, 0));
		for (uint32_t c = 0; c < clients; c++) {
			sc_use(&st->sc, c);
			SC_RC(daos_obj_open(st->sc.clients[c].coh, oid, DAOS_OO_RW, &s->oh[c][i],
					    NULL));
		}
	}
	snapshots_again(s);
	return s;
}

static void
snapshots_turn(void *ld, uint64_t ns)
{
	struct snapshots *s = ld;

	sim_run_for(s->st->sc.sim, ns);
}

static bool
snapshots_drain(void *ld, uint64_t limit_ns)
{
	struct snapshots *s = ld;

	s->stop = true;
	return sc_join(&s->st->sc, limit_ns);
}

static void
check_list(struct snapshots *s, uint32_t client)
{
	static daos_epoch_t got[SNAPS];
	uint32_t k = 0;
	int nr = SNAPS;

	SC_RC(daos_cont_list_snap(s->st->sc.clients[client].coh, &nr, got, NULL, NULL, NULL));
	SC_CHECK((uint32_t)nr == s->live_nr);
	for (uint32_t i = 0; i < (uint32_t)nr; i++) {
		for (k = 0; k < s->snap_nr; k++)
			if (s->snaps[k].epoch == got[i] && !s->snaps[k].destroyed)
				break;
		SC_CHECK(k < s->snap_nr);
	}
}

static void
snapshots_verify(void *ld)
{
	struct snapshots *s = ld;

	if (!s->aggregated)
		sim_run_for(s->st->sc.sim, AGGREGATE_S * SC_SEC);
	s->aggregated = true;
	for (uint32_t c = 0; c < s->st->sc.conf.client_nr; c++) {
		sc_use(&s->st->sc, c);
		check_list(s, c);
		for (uint32_t i = 0; i < s->snap_nr; i++)
			if (!s->snaps[i].destroyed)
				look(s, c, &s->snaps[i]);
		for (uint32_t i = 0; i < VALUES; i++)
			SC_CHECK(read_value(s, c, i, DAOS_TX_NONE) == s->acked[i]);
	}
}

static bool
snapshots_spare(const void *ld)
{
	const struct snapshots *s = ld;

	return s->copies;
}

static void
snapshots_close(void *ld)
{
	struct snapshots *s = ld;

	for (uint32_t c = 0; c < s->st->sc.conf.client_nr; c++) {
		sc_use(&s->st->sc, c);
		for (uint32_t i = 0; i < OBJECTS; i++)
			SC_RC(daos_obj_close(s->oh[c][i], NULL));
	}
	sc_disconnect(&s->st->sc);
	free(s->snaps);
	free(s);
}

static void
snapshots_report(const void *ld, char *buf, size_t size)
{
	const struct snapshots *s = ld;

	snprintf(buf, size,
		 "%s%" PRIu64 " writes, %u snapshots (%" PRIu64 " not in time, %" PRIu64
		 " destroyed), %" PRIu64 " reads",
		 s->copies ? "copies, " : "", s->write_nr, s->snap_nr, s->failed_nr, s->destroy_nr,
		 s->read_nr);
}

const struct load load_snapshots = {
    .name = "snapshots",
    .what = "snapshots beside writers: one cut each, never changing",
    .engine_nr = 3,
    .target_nr = 2,
    .client_nr = 2,
    .open = snapshots_open,
    .turn = snapshots_turn,
    .drain = snapshots_drain,
    .verify = snapshots_verify,
    .again = snapshots_again,
    .spare = snapshots_spare,
    .close = snapshots_close,
    .report = snapshots_report,
};
