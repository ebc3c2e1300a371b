/* A container with the default redundancy, in which a program stores and removes weaker objects. */
#include <stdlib.h>
#include <string.h>

#include "mixed.h"
#include "proto/default_redundancy.h"

enum { OBJECT_NR = 3, WORK_S = 25, REST_S = 11, RESTORE_S = 60, AGGREGATION_S = 150 };

static const char label[] = "weaker";

struct object {
	daos_handle_t oh;
	uint64_t value; /* 0 = none */
	bool in_doubt;  /* its last change has failed */
};

struct weaker {
	daos_handle_t coh;
	struct object weak[OBJECT_NR], strong;
	uint64_t serial;
	bool is_restored; /* and no weaker object has been stored since */
};

/* What the service says of the container at one moment. */
struct state {
	uint32_t rd_fac;
	bool is_unclean;
};

static int
state_ask(const struct weaker *w, struct state *ret_state)
{
	struct daos_prop_entry e[] = {{.dpe_type = DAOS_PROP_CO_REDUN_FAC},
				      {.dpe_type = DAOS_PROP_CO_STATUS}};
	const int rc =
	    daos_cont_query(w->coh, NULL, &(daos_prop_t){.dpp_nr = 2, .dpp_entries = e}, NULL);
	struct daos_co_status status;

	daos_prop_val_2_co_status(e[1].dpe_val, &status);
	*ret_state = (struct state){e[0].dpe_val, status.dcs_status == DAOS_PROP_CO_UNCLEAN};
	return rc;
}

static struct state
state_of(const struct weaker *w)
{
	struct state state;

	SC_RC(state_ask(w, &state));
	return state;
}

static void
value_open(struct weaker *w, struct object *o, daos_oclass_id_t class)
{
	daos_obj_id_t oid = {.lo = ++w->serial};

	SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
	SC_RC(daos_obj_open(w->coh, oid, DAOS_OO_RW, &o->oh, NULL));
}

/* Store a new value, or remove the object. A weaker one may be out of reach. */
static void
value_change(struct mixed *mx, struct object *o, bool stores)
{
	struct sc_value v;
	int rc;

	o->value = stores ? ++mx->weaker->serial : 0;
	sc_value_init(&v, &o->value, sizeof(o->value));
	rc = stores ? daos_obj_update(o->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		    : daos_obj_punch(o->oh, DAOS_TX_NONE, 0, NULL);
	o->in_doubt = rc != 0;
	if (rc != -DER_RF && rc != -DER_DATA_LOSS && rc != -DER_NOSPACE)
		SC_RC(rc);
}

/* An object has its value, gives an error, or is in a container that is marked. */
static void
value_check(struct mixed *mx, const struct object *o)
{
	uint64_t value = 0;
	struct sc_value v;
	int rc;

	sc_value_init(&v, &value, sizeof(value));
	rc = daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	if (o->in_doubt || (rc == 0 && value == o->value))
		return;
	if (mx->weaker->is_restored || !state_of(mx->weaker).is_unclean)
		mixed_fail(mx,
			   "a read in \"%s\" returns %d and %lu instead of %lu, without the mark",
			   label, rc, value, o->value);
}

/* Removing all and resting lets a search succeed, which the next update then races with. */
static void co_fn
changer_run(void *arg)
{
	struct mixed *mx = arg;
	struct weaker *w = mx->weaker;
	struct state state;

	while (!mx->stop) {
		struct object *o = &w->weak[roll(mx, OBJECT_NR)];

		value_change(mx, o, true);
		co_sleep_ns(roll(mx, 2 * SC_SEC));
		if (!o->in_doubt && state_ask(w, &state) == 0 && state.rd_fac != 0 &&
		    !state.is_unclean)
			mixed_fail(mx, "a weaker object is stored under rd_fac %u", state.rd_fac);
		if (roll(mx, 2) == 0)
			continue;
		for (o = w->weak; o < w->weak + OBJECT_NR; o++)
			if (o->value != 0 || o->in_doubt)
				value_change(mx, o, false);
		for (uint64_t until_ns = now_of(mx) + roll(mx, REST_S * SC_SEC);
		     !mx->stop && now_of(mx) < until_ns;)
			co_sleep_ns(10 * SC_MS);
	}
}

static void
container_create(struct mixed *mx)
{
	const daos_handle_t poh = mx->st.sc.clients[0].poh;
	const uint32_t rd_fac = mx->plan.shape.rd_fac;
	struct daos_prop_entry e[] = {{.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
				      {.dpe_type = PROP_CO_DEFAULT_RD_FAC, .dpe_val = rd_fac}};
	struct weaker *w = mx->weaker = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	sc_use(&mx->st.sc, 0);
	SC_RC(daos_cont_create_with_label(poh, label, &(daos_prop_t){.dpp_nr = 2, .dpp_entries = e},
					  NULL, NULL));
	SC_RC(daos_cont_open(poh, label, DAOS_COO_RW | DAOS_COO_FORCE, &w->coh, NULL, NULL));
	value_open(w, &w->strong, OC_UNKNOWN);
	value_change(mx, &w->strong, true);
	value_open(w, &w->weak[0], OC_S1);
	value_open(w, &w->weak[1], OC_SX);
	value_open(w, &w->weak[2], rd_fac > 1 ? OC_RP_2G1 : OC_S2);
}

static void
objects_check(struct mixed *mx)
{
	sc_use(&mx->st.sc, 0);
	value_check(mx, &mx->weaker->strong);
	for (uint32_t i = 0; !mx->weaker->is_restored && i < OBJECT_NR; i++)
		value_check(mx, &mx->weaker->weak[i]);
}

static void
restoration_await(struct mixed *mx)
{
	struct weaker *w = mx->weaker;

	if (state_of(w).is_unclean)
		SC_RC(daos_cont_status_clear(w->coh, NULL));
	for (struct object *o = w->weak; o < w->weak + OBJECT_NR; o++) {
		value_change(mx, o, false);
		SC_CHECK(!o->in_doubt);
	}
	for (uint32_t waited_s = 0; state_of(w).rd_fac == 0; waited_s++) {
		if (waited_s == RESTORE_S)
			mixed_fail(mx, "container \"%s\" does not get its rd_fac back", label);
		sim_run_for(mx->st.sc.sim, SC_SEC);
	}
	w->is_restored = true;
}

void
weaker_begin(struct mixed *mx)
{
	struct sc *sc = &mx->st.sc;
	uint64_t faults = mx->plan.faults[0];

	if (!plan_has(&mx->plan, WITH_WEAKER))
		return;
	for (uint32_t i = 0; i < fault_nr; i++)
		if ((fault_atlas[i].needs & (FAULT_COPIES | FAULT_MOVES | FAULT_REFUSALS)) != 0)
			faults &= ~(1ull << i);
	container_create(mx);
	mx->st.faults = faults;
	faults_begin(&mx->st);
	mx->stop = false;
	sc_spawn(sc, 0, changer_run, mx);
	work_for(mx, WORK_S * SC_SEC);
	faults_end(&mx->st);
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		if (sc->nodes[i].engine == NULL)
			sc_start(sc, i);
	mx->stop = true;
	operator_await_programs(mx);
	operator_restore(mx);
	objects_check(mx);
	restoration_await(mx);
	/* No repair mends the index of an object without copies, even that of a removed one. */
	for (uint32_t i = 0; i < fault_nr; i++)
		if ((mx->plan.faults[LOSS_ROUND] >> i & 1) != 0 &&
		    (fault_atlas[i].needs & FAULT_ROOM) != 0)
			sim_run_for(sc->sim, AGGREGATION_S * SC_SEC);
	took_effect(mx, WITH_WEAKER);
}

bool
weaker_explains(const struct mixed *mx, const Health__Finding *f)
{
	return mx->weaker != NULL && !mx->weaker->is_restored && strcmp(f->container, label) == 0;
}

/* The handle's last use is long ago, so only the targets can tell the service of these updates. */
static void
loss_check(struct mixed *mx)
{
	struct weaker *w = mx->weaker;
	struct sc *sc = &mx->st.sc;
	const uint32_t node = roll(mx, sc->conf.engine_nr);

	if (mx->st.spoilt) /* a damaged page may refuse objects that have no other copy */
		return;
	w->is_restored = false;
	for (struct object *o = w->weak; o < w->weak + OBJECT_NR; o++)
		value_change(mx, o, true);
	if (!sc_wait_replicas(sc, storm_replica_nr(&mx->st), PATIENCE_S * SC_SEC) ||
	    !storm_service_bears(&mx->st, node))
		return;
	trace_note(&mx->st, "engine %u loses its disk, and perhaps weaker objects", node);
	sc_crash(sc, node);
	sc_wipe(sc, node);
	sc_start(sc, node);
	operator_restore(mx);
	objects_check(mx);
}

void
weaker_end(struct mixed *mx)
{
	struct weaker *w = mx->weaker;

	if (w == NULL)
		return;
	objects_check(mx);
	SC_CHECK(state_of(w).rd_fac == mx->plan.shape.rd_fac && !state_of(w).is_unclean);
	loss_check(mx);
	sc_use(&mx->st.sc, 0);
	for (struct object *o = w->weak; o < w->weak + OBJECT_NR; o++)
		SC_RC(daos_obj_close(o->oh, NULL));
	SC_RC(daos_obj_close(w->strong.oh, NULL));
	SC_RC(daos_cont_close(w->coh, NULL));
	SC_RC(daos_cont_destroy(mx->st.sc.clients[0].poh, label, 0, NULL));
	free(w);
	mx->weaker = NULL;
}
