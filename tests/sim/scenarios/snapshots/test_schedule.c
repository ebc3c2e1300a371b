/* Scheduled snapshots beside writes, idle times, crashes of the leader and a limit on snapshots. */
#include <stdlib.h>
#include <string.h>

#include "base/hlc.h"
#include "cluster.h"
#include "findings.h"
#include "proto/snap_schedule.h"
#include "server/engine/engine_internal.h"

enum { ENGINE_NR = 3, KEPT_NR = 3, SNAP_MAX = 16 };

#define MINUTE_NS (60 * SC_SEC)
#define SETTLE_NS (20 * SC_SEC) /* the spread of a minute's schedule, and a retry */

struct site {
	struct sc sc;
	daos_handle_t coh, oh;
	uint64_t value; /* the last one written */
	daos_epoch_t epochs[SNAP_MAX];
	char names[SNAP_MAX][DAOS_SNAPSHOT_MAX_LEN];
};

static void
prop_set(struct site *s, uint32_t type, uint64_t value, int expected)
{
	struct daos_prop_entry e = {.dpe_type = type, .dpe_val = value};

	SC_CHECK(daos_cont_set_prop(s->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e}, NULL) ==
		 expected);
}

static int
snaps_list(struct site *s)
{
	char *names[SNAP_MAX];
	int nr = SNAP_MAX;

	for (int i = 0; i < SNAP_MAX; i++)
		names[i] = s->names[i];
	SC_RC(daos_cont_list_snap(s->coh, &nr, s->epochs, names, NULL, NULL));
	return nr;
}

static void
change(struct site *s)
{
	struct sc_value v;

	s->value++;
	sc_value_init(&v, &s->value, sizeof(s->value));
	SC_RC(daos_obj_update(s->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
}

static uint64_t
value_at(struct site *s, daos_epoch_t epoch)
{
	struct sc_value v;
	uint64_t value = 0;
	daos_handle_t th;

	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_tx_open_snap(s->coh, epoch, &th, NULL));
	SC_RC(daos_obj_fetch(s->oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_RC(daos_tx_close(th, NULL));
	return value;
}

/* Run until the schedule has dealt with the next minute. */
static void
minute_pass(struct site *s)
{
	uint64_t now_ns = env_real_ns(s->sc.nodes[0].env);

	sim_run_for(s->sc.sim, MINUTE_NS - now_ns % MINUTE_NS + SETTLE_NS);
}

static void
leader_crash(struct site *s)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		if (mgmt_is_leader(s->sc.nodes[i].engine->mgmt)) {
			sc_crash(&s->sc, i);
			sc_start(&s->sc, i);
			break;
		}
	}
	SC_CHECK(sc_wait_whole(&s->sc, "tank", MINUTE_NS));
}

/* The person's snapshot is the first. The scheduled ones have the last values, one for each minute.
 */
static void
snaps_check(struct site *s, int scheduled_nr)
{
	SC_CHECK(snaps_list(s) == 1 + scheduled_nr);
	SC_CHECK(strcmp(s->names[0], "auto-mine") == 0 && value_at(s, s->epochs[0]) == 1);
	for (int i = 1; i <= scheduled_nr; i++) {
		SC_CHECK(strncmp(s->names[i], "auto-2", 6) == 0);
		SC_CHECK(value_at(s, s->epochs[i]) == s->value - (scheduled_nr - i));
		SC_CHECK(i == 1 || hlc_to_ns(s->epochs[i]) / MINUTE_NS >
				       hlc_to_ns(s->epochs[i - 1]) / MINUTE_NS);
	}
}

static void
limit_check(struct site *s)
{
	daos_epoch_t newest = s->epochs[KEPT_NR];

	prop_set(s, DAOS_PROP_CO_SNAPSHOT_MAX, KEPT_NR, 0);
	change(s);
	minute_pass(s);
	SC_CHECK(snaps_list(s) == 1 + KEPT_NR && s->epochs[KEPT_NR] == newest);
	SC_CHECK(sc_finding_nr(&s->sc, "snapshot_overdue", SC_ANY_NODE) == 1);
	prop_set(s, DAOS_PROP_CO_SNAPSHOT_MAX, 1 + KEPT_NR, 0);
	sim_run_for(s->sc.sim, SETTLE_NS);
	snaps_check(s, KEPT_NR);
	SC_CHECK(sc_finding_nr(&s->sc, "snapshot_overdue", SC_ANY_NODE) == 0);
}

static void
run(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1};
	struct site *s = calloc(1, sizeof(*s));
	daos_obj_id_t oid = {.lo = seed};
	daos_epoch_t epoch;

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 16 << 20, 16 << 20);
	sc_connect(&s->sc, "tank", "home", NULL);
	s->coh = s->sc.clients[0].coh;
	SC_RC(daos_obj_generate_oid(s->coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0));
	SC_RC(daos_obj_open(s->coh, oid, DAOS_OO_RW, &s->oh, NULL));
	change(s);
	SC_RC(daos_cont_create_snap(s->coh, &epoch, "auto-mine", NULL));
	prop_set(s, PROP_CO_SNAP_SCHEDULE, SCHEDULE_KEEP_MAX + 1, -DER_INVAL);
	prop_set(s, PROP_CO_SNAP_SCHEDULE, KEPT_NR, 0);
	minute_pass(s);
	snaps_check(s, 1);
	for (uint64_t minute = 0; minute < KEPT_NR + 1; minute++) {
		change(s);
		if (minute == seed % (KEPT_NR + 1))
			leader_crash(s);
		minute_pass(s);
	}
	snaps_check(s, KEPT_NR);
	epoch = s->epochs[KEPT_NR];
	leader_crash(s);
	minute_pass(s);
	snaps_check(s, KEPT_NR);
	SC_CHECK(s->epochs[KEPT_NR] == epoch);
	limit_check(s);
	epoch = s->epochs[KEPT_NR];
	prop_set(s, PROP_CO_SNAP_SCHEDULE, 0, 0);
	change(s);
	minute_pass(s);
	SC_CHECK(snaps_list(s) == 1 + KEPT_NR && s->epochs[KEPT_NR] == epoch);
	SC_RC(daos_obj_close(s->oh, NULL));
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

int
main(void)
{
	sc_run_seeds("test_sim_schedule", 4, run);
	return 0;
}
