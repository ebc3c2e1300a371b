/* Whether I/O returns while a fault lasts, and what health says meanwhile: see service.h. */
#include "service.h"

#include <string.h>

#include "findings.h"

enum {
	VALUE_BYTES = 12 << 10, /* more than any frame */
	FIRST_OID = 0x7e000000, /* no workload gets that far */
	QUICK_MS = 500,
	PACE_MS = 10,
	ASK_AGAIN_MS = 500,
	GIVE_UP_SEC = 60,
};

/* --- health --- */

struct operator_watch {
	struct sc *sc;
	uint64_t healthy_ns; /* when a question was asked whose answer was "healthy" */
	bool alarmed;        /* by the last answer */
	bool enough, ended;
};

static void co_fn
watch_health(void *arg)
{
	struct operator_watch *o = arg;

	while (!o->enough) {
		uint64_t asked_ns = sim_now_ns(o->sc->sim);

		o->alarmed = sc_finding_nr_co(o->sc, NULL, SC_ANY_NODE) != 0;
		if (!o->alarmed)
			o->healthy_ns = asked_ns;
		co_sleep_ns(ASK_AGAIN_MS * SC_MS);
	}
	o->ended = true;
}

static bool
has_ended(void *arg)
{
	return ((const struct operator_watch *)arg)->ended;
}

/* --- I/O --- */

/* So many writes in a row use nearly every pair of engines. */
static uint32_t
round_nr(const struct sc *sc)
{
	uint32_t nr = 3 * sc->conf.engine_nr * sc->conf.engine_nr;

	SC_CHECK(nr > 0);
	return nr < 150 ? nr : 150;
}

static uint64_t
timed_write(struct sc_writer *w)
{
	static uint8_t written[VALUE_BYTES], read[VALUE_BYTES];
	daos_handle_t coh = w->sc->clients[0].coh, oh;
	daos_obj_id_t oid = {.lo = FIRST_OID + w->serial++ % round_nr(w->sc)};
	uint64_t begin_ns = sim_now_ns(w->sc->sim), took_ns;
	struct sc_value v;

	sc_use(w->sc, 0);
	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, w->class, 0, 0));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	memset(written, (int)w->serial, sizeof(written));
	sc_value_init(&v, written, sizeof(written));
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	took_ns = sim_now_ns(w->sc->sim) - begin_ns;
	sc_value_init(&v, read, sizeof(read));
	SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_CHECK(memcmp(read, written, sizeof(read)) == 0);
	SC_RC(daos_obj_close(oh, NULL));
	sim_run_for(w->sc->sim, PACE_MS * SC_MS);
	return took_ns;
}

/* o: NULL, or who must be alarmed. */
static uint64_t
write_until_quick(struct sc_writer *w, const struct operator_watch *o)
{
	uint64_t until_ns = sim_now_ns(w->sc->sim) + GIVE_UP_SEC * SC_SEC, longest_ns = 0;

	for (uint32_t quick_nr = 0; quick_nr < round_nr(w->sc) || (o != NULL && !o->alarmed);) {
		uint64_t begin_ns = sim_now_ns(w->sc->sim), took_ns = timed_write(w);

		SC_CHECK(begin_ns < until_ns);
		SC_CHECK(o == NULL || o->healthy_ns < begin_ns + SC_NOTICE_SEC * SC_SEC);
		quick_nr = took_ns < QUICK_MS * SC_MS ? quick_nr + 1 : 0;
		longest_ns = took_ns > longest_ns ? took_ns : longest_ns;
		if (quick_nr > round_nr(w->sc))
			sim_run_for(w->sc->sim, ASK_AGAIN_MS * SC_MS);
	}
	return longest_ns;
}

uint64_t
sc_write_all_over(struct sc_writer *w)
{
	return write_until_quick(w, NULL);
}

uint64_t
sc_check_service_returns(struct sc_writer *w, uint64_t limit_ns)
{
	struct operator_watch o = {.sc = w->sc};
	uint64_t longest_ns;

	SC_RC(co_spawn(w->sc->admin_xs, watch_health, &o));
	longest_ns = write_until_quick(w, &o);
	SC_CHECK(longest_ns <= limit_ns);
	o.enough = true;
	SC_RC(sim_run_until(w->sc->sim, has_ended, &o, sim_now_ns(w->sc->sim) + 10 * SC_SEC));
	return longest_ns;
}
