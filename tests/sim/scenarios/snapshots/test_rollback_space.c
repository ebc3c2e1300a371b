/*
 * A rollback in a nearly full pool completes or changes nothing. Another container fills one tier,
 * and gives back a little after each refusal, so the rollback runs with the least space that it
 * accepts. Once it has begun, other writers take all that they can get. In some seeds a quota
 * takes the place of the pool. The seed also chooses the class, the tier and the changes.
 */
#include <stdlib.h>
#include <string.h>

#include "client/object/whole/rollback.h"
#include "client/quota/quota.h"
#include "cluster.h"

enum {
	ENGINE_NR = 3,
	DKEY_NR = 6,
	ARRAY_BYTES = 600 << 10,
	CHANGE_NR = 30,
	RIVAL_NR = 16,
	QUOTA_STEP_BYTES = 512 << 10,
	FILL_KEYS_FREED = 6, /* after each refusal */
};

struct contents {
	uint8_t bytes[DKEY_NR][ARRAY_BYTES];
};

struct world {
	struct sc sc;
	uint64_t rng;
	daos_handle_t oh, fill_coh, fill_oh;
	uint64_t fill_nr;
	bool bulk, ended;
	struct rollback_count count;
	daos_handle_t rival_oh;
	uint64_t rival_key;
	struct contents then, now, read;
};

static uint64_t
draw(struct world *w, uint64_t below)
{
	w->rng = w->rng * 6364136223846793005ULL + 1442695040888963407ULL;
	return (w->rng >> 33) % below;
}

static daos_handle_t
object_open(daos_handle_t coh, daos_oclass_id_t class, uint64_t lo)
{
	daos_obj_id_t oid = {.lo = lo};
	daos_handle_t oh;

	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_DKEY_UINT64, class, 0, 0));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	return oh;
}

static int
array_io(daos_handle_t oh, uint64_t key, daos_recx_t recx, uint8_t *buf, bool write)
{
	struct sc_value v;

	sc_value_init(&v, buf, recx.rx_nr);
	d_iov_set(&v.dkey, &key, sizeof(key));
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	return write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		     : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
}

static void
dkey_punch(daos_handle_t oh, uint64_t key)
{
	daos_key_t dkey;

	d_iov_set(&dkey, &key, sizeof(key));
	SC_RC(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
}

static void
changes_make(struct world *w, uint32_t nr, uint64_t most_bytes)
{
	for (uint32_t i = 0; i < nr; i++) {
		uint64_t key = draw(w, DKEY_NR), len = 1 + draw(w, most_bytes);
		daos_recx_t recx = {draw(w, ARRAY_BYTES - len + 1), len};

		memset(&w->now.bytes[key][recx.rx_idx], 1 + (int)draw(w, 255), len);
		SC_RC(array_io(w->oh, key, recx, &w->now.bytes[key][recx.rx_idx], true));
	}
}

static void
contents_check(struct world *w, const struct contents *expected)
{
	memset(&w->read, 0, sizeof(w->read));
	for (uint64_t key = 0; key < DKEY_NR; key++)
		SC_RC(
		    array_io(w->oh, key, (daos_recx_t){0, ARRAY_BYTES}, w->read.bytes[key], false));
	SC_CHECK(memcmp(&w->read, expected, sizeof(*expected)) == 0);
}

/* Each key has the same on all ranks. Values below 4 KiB stay in the metadata tier. */
static void
fill(struct world *w, bool bulk)
{
	enum { ROUND_NR = 30, PIECE_NR = 8, SMALL_BYTES = 3000, LARGE_BYTES = 32 << 10 };
	daos_handle_t poh = w->sc.clients[0].poh;

	SC_RC(daos_cont_create_with_label(poh, "fill", NULL, NULL, NULL));
	SC_RC(daos_cont_open(poh, "fill", DAOS_COO_RW, &w->fill_coh, NULL, NULL));
	w->fill_oh = object_open(w->fill_coh, OC_RP_3G1, 7);
	/* Updates under way hold space for a moment, so it takes several rounds. */
	for (uint32_t refusal_nr = 0; refusal_nr < ROUND_NR; w->fill_nr++) {
		int rc = 0;

		for (uint64_t i = 0; rc == 0 && i < (bulk ? 1 : PIECE_NR); i++)
			rc = array_io(w->fill_oh, w->fill_nr,
				      (daos_recx_t){i << 20, bulk ? LARGE_BYTES : SMALL_BYTES},
				      w->read.bytes[0], true);
		SC_CHECK(rc == 0 || rc == -DER_NOSPACE);
		refusal_nr += rc != 0;
		if (rc != 0)
			sim_run_for(w->sc.sim, 200 * SC_MS);
	}
}

/* The rivals get a head start. */
static void co_fn
count_keep(const struct rollback_count *count, void *arg)
{
	struct rollback_count *kept = arg;
	const bool begins = count->counted && !kept->counted;

	*kept = *count;
	if (begins)
		co_sleep_ns(100 * SC_MS);
}

static void co_fn
rival_write(void *arg)
{
	struct world *w = arg;

	while (!w->ended) {
		int rc = !w->count.counted ? -DER_NOSPACE
					   : array_io(w->rival_oh, w->rival_key++,
						      (daos_recx_t){0, w->bulk ? 128 << 10 : 4000},
						      w->then.bytes[0], true);

		SC_CHECK(rc == 0 || rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT);
		if (rc != 0)
			co_sleep_ns(40 * SC_MS);
	}
}

static void
quota_set(daos_handle_t coh, uint64_t bytes)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	limit.kind = QUOTA_CONTAINER;
	limit.bytes = bytes;
	req.limit = &limit;
	SC_RC(dc_cont_quota_set(coh, &req, &(uint32_t){0}));
}

static void
rollback_in_full_pool(struct world *w, daos_epoch_t epoch)
{
	uint32_t refusal_nr = 0;
	int rc;

	while ((rc = dc_cont_rollback(w->sc.clients[0].coh, epoch, 0, count_keep, &w->count)) ==
	       -DER_NOSPACE) {
		SC_CHECK(!w->count.counted && w->count.lack.bytes > w->count.lack.free_bytes);
		contents_check(w, &w->now);
		SC_CHECK(w->fill_nr >= FILL_KEYS_FREED);
		for (uint32_t i = 0; i < FILL_KEYS_FREED; i++)
			dkey_punch(w->fill_oh, --w->fill_nr);
		sim_run_for(w->sc.sim, 100 * SC_MS);
		refusal_nr++;
	}
	SC_RC(rc);
	SC_CHECK(refusal_nr > 0);
	SC_RC(daos_obj_close(w->fill_oh, NULL));
	SC_RC(daos_cont_close(w->fill_coh, NULL));
}

static void
rollback_under_quota(struct world *w, daos_epoch_t epoch)
{
	daos_handle_t coh = w->sc.clients[0].coh;
	uint64_t bytes = QUOTA_STEP_BYTES;
	int rc;

	quota_set(coh, bytes);
	while ((rc = dc_cont_rollback(coh, epoch, 0, count_keep, &w->count)) == -DER_QUOTA_LIMIT) {
		SC_CHECK(!w->count.counted && w->count.excess.need > w->count.excess.left);
		quota_set(coh, bytes += QUOTA_STEP_BYTES);
	}
	SC_RC(rc);
	SC_CHECK(bytes > QUOTA_STEP_BYTES);
}

static void
run(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_SX, OC_RP_2G1, OC_EC_2P1G1};
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 2};
	struct world *w = calloc(1, sizeof(*w));
	const bool by_quota = seed % 9 >= 6, bulk = seed % 2 == 0 || by_quota;
	daos_handle_t coh, rival_coh;
	daos_epoch_t epoch;

	SC_CHECK(w != NULL);
	w->rng = seed;
	w->bulk = bulk;
	sc_open_tank(&w->sc, &conf, 16 << 20, bulk && !by_quota ? 24 << 20 : 64 << 20);
	sc_connect(&w->sc, "tank", "home", NULL);
	sc_share_handle(&w->sc, 0);
	coh = w->sc.clients[0].coh;
	w->oh = object_open(coh, classes[seed % 3], 7);
	changes_make(w, bulk ? CHANGE_NR : 10 * CHANGE_NR, bulk ? ARRAY_BYTES : 4000);
	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	w->then = w->now;
	for (uint64_t key = 0; key < DKEY_NR / 2; key++) {
		dkey_punch(w->oh, key);
		memset(w->now.bytes[key], 0, ARRAY_BYTES);
	}
	changes_make(w, CHANGE_NR, bulk ? ARRAY_BYTES / 20 : 4000);
	if (!by_quota)
		fill(w, bulk);

	sc_use(&w->sc, 1);
	rival_coh = w->sc.clients[1].coh;
	if (!by_quota)
		SC_RC(daos_cont_open(w->sc.clients[1].poh, "fill", DAOS_COO_RW, &rival_coh, NULL,
				     NULL));
	w->rival_oh = object_open(rival_coh, OC_RP_3G1, 8);
	for (uint32_t i = 0; i < RIVAL_NR; i++)
		sc_spawn(&w->sc, 1, rival_write, w);
	sc_use(&w->sc, 0);
	(by_quota ? rollback_under_quota : rollback_in_full_pool)(w, epoch);
	w->ended = true;
	SC_CHECK(sc_join(&w->sc, 60000 * SC_MS) && w->rival_key >= RIVAL_NR);

	sc_use(&w->sc, 1);
	SC_RC(daos_obj_close(w->rival_oh, NULL));
	if (!by_quota)
		SC_RC(daos_cont_close(rival_coh, NULL));
	sc_use(&w->sc, 0);
	contents_check(w, &w->then);
	SC_RC(daos_obj_close(w->oh, NULL));
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
}

int
main(void)
{
	sc_run_seeds("test_sim_rollback_space", 9, run);
	return 0;
}
