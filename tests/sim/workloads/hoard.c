/*
 * Values of falling sizes are written until none of a size finds room in any group any more; so
 * some members of the workload's groups are full and others are not quite. What was written is
 * removed as a whole, which a full pool must bear.
 */
#include "hoard.h"

#include <stdlib.h>
#include <string.h>

#include "server/engine/engine_internal.h"

enum {
	LARGEST = 64 << 10,
	REFUSED_NR = 12, /* in a row, so that each group has refused some */
	FILL_MAX = 3,    /* times, so that a storm takes no longer */
	LOOK_MS = 50,
	ROOM_MS = 100, /* between attempts to write again */
	/* An engine that had no memory at the punch, or lost power right after, leaves the freeing
	 * to the first round of aggregation for which the punch is old enough. One more to spare.
	 */
	ROOM_NR = (AGG_SETTLED_MS + 2 * AGG_PERIOD_MS) / ROOM_MS,
	GONE_SEC = 5, /* until every engine has removed the container */
};

static int co_fn
put(struct hoard *h, uint64_t number, uint32_t len)
{
	struct sc_value v;

	sc_value_init(&v, h->buf, len);
	d_iov_set(&v.dkey, &number, sizeof(number));
	return daos_obj_update(h->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

static void co_fn
fill(struct hoard *h)
{
	for (uint32_t len = LARGEST; len >= h->least && !h->stop; len /= 2) {
		for (uint32_t refused = 0; refused < REFUSED_NR && !h->stop;) {
			int rc = put(h, h->value_nr++, len);

			if (rc != -DER_NOSPACE)
				SC_RC(rc);
			refused = rc == 0 ? 0 : refused + 1;
		}
	}
}

static void co_fn
run(void *arg)
{
	struct hoard *h = arg;

	while (!h->stop) {
		if (h->until_ns != 0) {
			fill(h);
			while (!h->stop && sim_now_ns(h->sc->sim) < h->until_ns)
				co_sleep_ns(LOOK_MS * SC_MS);
			SC_RC(daos_obj_punch(h->oh, DAOS_TX_NONE, 0, NULL));
			h->until_ns = 0;
		}
		co_sleep_ns(LOOK_MS * SC_MS);
	}
}

void
hoard_begin(struct hoard *h, struct sc *sc, daos_oclass_id_t class, uint32_t least)
{
	uint32_t client = sc->conf.client_nr - 1;
	daos_handle_t poh = sc->clients[client].poh;
	/* Otherwise a bit that flips on the way to the leader is stored on every member. */
	struct daos_prop_entry verify = {.dpe_type = DAOS_PROP_CO_CSUM_SERVER_VERIFY,
					 .dpe_val = DAOS_PROP_CO_CSUM_SV_ON};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &verify};
	daos_obj_id_t oid = {.lo = 1};

	*h = (struct hoard){.sc = sc, .client = client, .open = true, .least = least};
	h->buf = malloc(LARGEST);
	SC_CHECK(h->buf != NULL);
	memset(h->buf, 'h', LARGEST);
	sc_use(sc, client);
	SC_RC(daos_cont_create_with_label(poh, "hoard", &prop, NULL, NULL));
	SC_RC(daos_cont_open(poh, "hoard", DAOS_COO_RW, &h->coh, NULL, NULL));
	SC_RC(daos_obj_generate_oid(h->coh, &oid, DAOS_OT_DKEY_UINT64, class, 0, 0));
	SC_RC(daos_obj_open(h->coh, oid, DAOS_OO_RW, &h->oh, NULL));
	sc_spawn(sc, client, run, h);
}

void
hoard_fill(struct hoard *h, uint64_t ns)
{
	if (!h->open || h->until_ns != 0 || h->fill_nr == FILL_MAX)
		return;
	h->fill_nr++;
	h->until_ns = sim_now_ns(h->sc->sim) + ns;
}

void
hoard_calm(struct hoard *h)
{
	h->stop = true;
}

void
hoard_end(struct hoard *h)
{
	int rc = -DER_NOSPACE;

	if (!h->open)
		return;
	sc_use(h->sc, h->client);
	for (uint32_t i = 0; i < 2 * REFUSED_NR; i++) {
		for (uint32_t n = 0; (rc = put(h, i, LARGEST)) == -DER_NOSPACE; n++) {
			SC_CHECK(n < ROOM_NR);
			sim_run_for(h->sc->sim, ROOM_MS * SC_MS);
		}
		SC_RC(rc);
	}
	hoard_remove(h);
}

void
hoard_remove(struct hoard *h)
{
	if (!h->open)
		return;
	sc_use(h->sc, h->client);
	SC_RC(daos_obj_close(h->oh, NULL));
	SC_RC(daos_cont_close(h->coh, NULL));
	SC_RC(daos_cont_destroy(h->sc->clients[h->client].poh, "hoard", 0, NULL));
	sim_run_for(h->sc->sim, GONE_SEC * SC_SEC);
	free(h->buf);
	*h = (struct hoard){0};
}
