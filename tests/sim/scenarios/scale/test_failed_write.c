/*
 * Writes of many chunks fill a pool. After each one that fails:
 *	- the array has not shrunk, and has every cell that was acknowledged, also to another writer
 *	- with one writer, no cell below the size is a hole
 * The same holds for writes that are abandoned after their writer has died. A write beside a
 * truncation stays whole or goes whole.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/array/order.h"
#include "client/lib/for_dfs.h"
#include "client/lib/writes.h"
#include "cluster.h"
#include "proto/feature.h"

enum {
	ENGINE_NR = 4,
	SCM_BYTES = 8 << 20, /* per target */
	CHUNK_CELLS = 128 << 10,
	LEN_MAX = 24 * CHUNK_CELLS,
	FAILURE_NR = 12,
	KILL_NR = 30,
	TRUNCATION_NR = 40,
	HEAD_CELLS = 100,
	KILL_NS = 1000000,
	FILLER = 0x5a,
};

struct writer {
	daos_handle_t oh;
	daos_obj_id_t oid;
	daos_range_t range;
	int rc;
	struct dc_job *job; /* while a doomed call runs */
	struct dc_dead_write dead;
	struct dc_cut cut;
	uint64_t delay_ns;
	uint8_t buf[2 * LEN_MAX];
};

static int co_fn
transfer(struct writer *w, daos_range_t range, bool write)
{
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	SC_CHECK(range.rg_len <= sizeof(w->buf));
	memset(w->buf, write ? FILLER : 0, range.rg_len);
	d_iov_set(&iov, w->buf, range.rg_len);
	return (write ? daos_array_write : daos_array_read)(w->oh, DAOS_TX_NONE, &iod, &sgl, NULL);
}

static void co_fn
writer_run(void *arg)
{
	struct writer *w = arg;

	w->rc = transfer(w, w->range, true);
	SC_CHECK(w->rc == 0 || w->rc == -DER_NOSPACE);
}

/* It writes one cell as soon as the other writer has stored it, if that ever happens. */
static void co_fn
rival_run(void *arg)
{
	struct writer *w = arg;

	w->rc = -DER_NONEXIST;
	for (int i = 0; i < 40 && w->rc == -DER_NONEXIST; i++) {
		SC_RC(transfer(w, w->range, false));
		if (w->buf[0] == FILLER)
			writer_run(w);
	}
}

static void
is_filled(struct writer *w, uint64_t first, uint64_t end)
{
	SC_RC(transfer(w, (daos_range_t){.rg_idx = first, .rg_len = end - first}, false));
	SC_CHECK(memchr(w->buf, 0, end - first) == NULL);
}

static void
fill(struct sc *sc, struct writer *w, struct writer *rival)
{
	daos_size_t size = 0;

	for (uint32_t failure_nr = 0; failure_nr < FAILURE_NR; failure_nr += w->rc != 0) {
		uint64_t before = size,
			 back = sim_rand_below(sc->sim, MIN(size, 2 * CHUNK_CELLS) + 1);

		w->range.rg_idx = size - back;
		w->range.rg_len = LEN_MAX / 2 + sim_rand_below(sc->sim, LEN_MAX / 2);
		rival->range = (daos_range_t){.rg_idx = size + sim_rand_below(sc->sim, LEN_MAX / 3),
					      .rg_len = 1};
		rival->rc = -DER_NONEXIST;
		sc_spawn(sc, 0, writer_run, w);
		if (failure_nr % 2 == 1)
			sc_spawn(sc, 0, rival_run, rival);
		SC_CHECK(sc_join(sc, 600 * SC_SEC));
		if (rival->rc == 0) {
			is_filled(w, rival->range.rg_idx, rival->range.rg_idx + 1);
			SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, before, NULL));
		}
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size >= before);
		is_filled(w, w->range.rg_idx, size);
	}
}

static int co_fn
abandon(struct writer *w, struct dc_dead_write dead)
{
	w->dead = dead;
	w->cut.cell = UINT64_MAX;
	return dc_array_abandon(w->oh, &w->dead, 1, &w->cut);
}

static int
doomed_job(void *arg)
{
	struct writer *w = arg;

	w->job = dc_job_self();
	w->rc = transfer(w, w->range, true);
	w->job = NULL;
	return 0;
}

static void co_fn
doomed_run(void *arg)
{
	SC_RC(dc_session_run(0, doomed_job, arg));
}

/* The only update of a write arrives after its writer has died, and its lock has gone to another.
 */
static void
delay_small_write(struct writer *w)
{
	const daos_range_t range = {.rg_idx = 10, .rg_len = 100};
	daos_size_t size;

	SC_RC(abandon(w, (struct dc_dead_write){.name = UINT64_MAX, .range = range}));
	dc_array_write_name(w->dead.name);
	SC_CHECK(transfer(w, range, true) == -DER_NONEXIST);
	dc_array_write_name(0);
	SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == 0);
}

/* The same for the commit of an append, which has read the end as dc_array_end_guard() does. */
static void
delay_append(struct sc *sc, struct writer *w, daos_size_t end)
{
	daos_array_iod_t iod = {.arr_nr = 1,
				.arr_rgs = &(daos_range_t){.rg_idx = end, .rg_len = 1}};
	d_iov_t iov = {.iov_buf = w->buf, .iov_buf_len = 1, .iov_len = 1};
	daos_size_t size;
	daos_handle_t th;

	SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, end, NULL));
	SC_RC(daos_tx_open(sc->clients[0].coh, &th, 0, NULL));
	SC_RC(dc_array_end_guard(w->oh, th));
	SC_RC(daos_array_write(w->oh, th, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
	SC_RC(abandon(w, (struct dc_dead_write){.name = 1}));
	SC_CHECK(daos_tx_commit(th, NULL) == -DER_TX_RESTART);
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == end);
}

/* A cancelled call sends nothing more, so it cannot undo its write. */
static void
kill_writers(struct sc *sc, struct writer *w, struct writer *reader)
{
	uint32_t partial_nr = 0;

	delay_small_write(w);
	for (daos_size_t end = 0; end <= 2 * CHUNK_CELLS; end += CHUNK_CELLS / 2)
		delay_append(sc, w, end);
	for (uint64_t name = 1; name <= KILL_NR || partial_nr == 0; name++) {
		const uint64_t first = 1 + sim_rand_below(sc->sim, 2 * CHUNK_CELLS);
		daos_size_t before, size, later;

		SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(transfer(w, (daos_range_t){.rg_len = first}, true));
		w->range = (daos_range_t){.rg_idx = first, .rg_len = 6 * CHUNK_CELLS};
		dc_array_write_name(name);
		sc_spawn(sc, 0, doomed_run, w);
		SC_RC(dc_sleep(1 + sim_rand_below(sc->sim, 4 * KILL_NS)));
		if (w->job != NULL)
			dc_job_cancel(w->job, true);
		dc_array_write_name(0);
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &before, NULL));
		is_filled(reader, 0, before);
		SC_RC(abandon(w, (struct dc_dead_write){.name = name, .range = w->range}));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(sc_join(sc, 600 * SC_SEC));
		SC_RC(dc_sleep(11 * SC_SEC)); /* for late updates */
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &later, NULL));
		SC_CHECK(!w->cut.is_longer && later == size && size >= before);
		SC_CHECK(size >= first + (w->rc == 0 ? w->range.rg_len : 0));
		is_filled(reader, 0, size);
		partial_nr += size > first && size < first + w->range.rg_len;
		SC_CHECK(name < 30 * KILL_NR);
	}
}

static void co_fn
named_run(void *arg)
{
	struct writer *w = arg;

	SC_RC(dc_sleep(w->delay_ns));
	dc_array_write_name(w->dead.name);
	doomed_run(w);
}

/* Two threads die in writes that share a chunk, and either may have begun first. */
static void
kill_threads(struct sc *sc, struct writer *w, struct writer *next)
{
	uint32_t cut_nr = 0;

	for (uint64_t round = 1; round <= KILL_NR || cut_nr == 0; round++) {
		const uint64_t first = 1 + sim_rand_below(sc->sim, CHUNK_CELLS - 1);
		struct writer *both[] = {w, next};
		struct dc_cut cut = {.cell = UINT64_MAX};
		daos_size_t before, size;

		SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(transfer(w, (daos_range_t){.rg_len = first}, true));
		for (uint64_t i = 0; i < 2; i++) {
			both[i]->range = (daos_range_t){.rg_idx = first + i * 4 * CHUNK_CELLS,
							.rg_len = 4 * CHUNK_CELLS};
			both[i]->dead = (struct dc_dead_write){2 * round + i, both[i]->range};
			both[i]->delay_ns = 1 + sim_rand_below(sc->sim, KILL_NS / 10);
			sc_spawn(sc, 0, named_run, both[i]);
		}
		SC_RC(dc_sleep(KILL_NS / 5 + sim_rand_below(sc->sim, 2 * KILL_NS)));
		for (int i = 0; i < 2; i++)
			if (both[i]->job != NULL)
				dc_job_cancel(both[i]->job, true);
		SC_CHECK(sc_join(sc, 600 * SC_SEC));
		dc_array_write_name(0);
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &before, NULL));
		SC_RC(dc_array_abandon(w->oh, (struct dc_dead_write[]){w->dead, next->dead}, 2,
				       &cut));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(!cut.is_longer && size >= first + (w->rc == 0 ? w->range.rg_len : 0));
		is_filled(w, 0, size);
		cut_nr += size < next->range.rg_idx && before > next->range.rg_idx;
		SC_CHECK(round < 30 * KILL_NR);
	}
}

static int
abandon_job(void *arg)
{
	struct writer *w = arg;

	w->job = dc_job_self();
	w->rc = dc_array_abandon(w->oh, &w->dead, 1, &w->cut);
	w->job = NULL;
	return 0;
}

static void co_fn
abandon_run(void *arg)
{
	SC_RC(dc_session_run(0, abandon_job, arg));
}

static void
run_in_vain(struct sc *sc, void co_fn (*fn)(void *arg), struct writer *w, uint64_t ns)
{
	sc_spawn(sc, 0, fn, w);
	SC_RC(dc_sleep(ns));
	if (w->job != NULL)
		dc_job_cancel(w->job, true);
	SC_CHECK(sc_join(sc, 600 * SC_SEC));
}

/* A write hangs because an engine is away, and its writer is killed. The next one gets the size as
 * soon as the engine is back, before the write has been finished. */
static void
kill_in_outages(struct sc *sc, struct writer *w, struct writer *reader)
{
	uint32_t partial_nr = 0;

	SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC));
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		const uint64_t first = 1 + sim_rand_below(sc->sim, 2 * CHUNK_CELLS);
		daos_size_t size, later;

		SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(transfer(w, (daos_range_t){.rg_len = first}, true));
		w->range = (daos_range_t){.rg_idx = first, .rg_len = 20 * CHUNK_CELLS};
		w->dead = (struct dc_dead_write){.name = 1 + node, .range = w->range};
		w->cut.cell = UINT64_MAX;
		sc_power_off(sc, node, sim_rand_below(sc->sim, 2) == 0);
		dc_array_write_name(w->dead.name);
		run_in_vain(sc, doomed_run, w, SC_SEC);
		dc_array_write_name(0);
		run_in_vain(sc, abandon_run, w, 15 * SC_SEC);
		SC_CHECK(w->rc != 0);
		sc_start(sc, node);
		SC_CHECK(sc_wait_whole(sc, "tank", 120 * SC_SEC));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size >= first);
		is_filled(reader, 0, size);
		SC_RC(dc_array_abandon(w->oh, &w->dead, 1, &w->cut));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &later, NULL));
		SC_CHECK(!w->cut.is_longer && later == size);
		partial_nr += size > first;
	}
	SC_CHECK(partial_nr > 0);
}

/* An engine restarts, and so forgets its chunks of a write. The write stays if its writer was
 * killed. If it has failed, it is taken back as far as that leaves no gap. */
static void
kill_before_restarts(struct sc *sc, struct writer *w, struct writer *reader)
{
	enum { END = 20 * CHUNK_CELLS };
	uint32_t cut_nr = 0;

	SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC));
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		const uint64_t first = 1 + sim_rand_below(sc->sim, CHUNK_CELLS - 1);
		const daos_range_t range = {first, END - first};
		daos_size_t size;

		SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(transfer(w, (daos_range_t){.rg_len = first}, true));
		dc_array_write_name(1 + node);
		SC_RC(transfer(w, range, true));
		dc_array_write_name(0);
		sc_power_off(sc, node, false);
		sc_start(sc, node);
		SC_CHECK(sc_wait_whole(sc, "tank", 120 * SC_SEC));
		SC_RC(abandon(w, (struct dc_dead_write){1 + node, range}));
		is_filled(reader, 0, END);
		w->cut.cell = first;
		SC_RC(dc_array_abandon(w->oh, &w->dead, 1, &w->cut));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size >= first);
		is_filled(reader, 0, size);
		cut_nr += size < END;
	}
	SC_CHECK(cut_nr > 0);
}

/* Of two dead writes, only the second is stored. Another client then asks for a size that the array
 * seems to have, perhaps after the write's span has expired. */
static void
resize_before_cut(struct sc *sc, struct writer *w, struct writer *other)
{
	enum { END = 6 * CHUNK_CELLS, STORED = 2 * CHUNK_CELLS };
	const uint64_t sizes[] = {END, END - 1, 4 * CHUNK_CELLS, STORED, STORED - 9};

	for (uint64_t round = 0; round < 2 * sizeof(sizes) / sizeof(sizes[0]); round++) {
		const uint64_t first = 1 + sim_rand_below(sc->sim, CHUNK_CELLS - 1);
		const uint64_t wanted = sizes[round / 2];
		daos_size_t size;

		SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(transfer(w, (daos_range_t){.rg_len = first}, true));
		dc_array_write_name(1 + round);
		SC_RC(transfer(w, (daos_range_t){STORED, END - STORED}, true));
		dc_array_write_name(0);
		SC_RC(dc_sleep(1 + sim_rand_below(sc->sim, 20 * SC_SEC)));
		SC_RC(round % 2 == 0 ? daos_array_set_size(other->oh, DAOS_TX_NONE, wanted, NULL)
				     : dc_array_grow(other->oh, wanted));
		SC_RC(dc_sleep(1 + sim_rand_below(sc->sim, 100 * SC_SEC)));
		w->cut.cell = UINT64_MAX;
		SC_RC(dc_array_abandon(
		    w->oh,
		    (struct dc_dead_write[]){{UINT64_MAX - round, {first, STORED - first}},
					     {1 + round, {STORED, END - STORED}}},
		    2, &w->cut));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size >= wanted && size <= roundup(wanted, CHUNK_CELLS));
		if (wanted > STORED)
			is_filled(other, wanted - 1, wanted);
	}
}

static void co_fn
delayed_write_run(void *arg)
{
	struct writer *w = arg;

	SC_RC(dc_sleep(w->delay_ns));
	SC_RC(transfer(w, w->range, true));
}

static void co_fn
truncation_run(void *arg)
{
	struct writer *w = arg;

	SC_RC(dc_sleep(w->delay_ns));
	SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, w->range.rg_idx, NULL));
}

/* The result must be that of one of the two orders. */
static void
truncate_beside(struct sc *sc, struct writer *w, struct writer *cutter)
{
	uint32_t kept_nr = 0;

	for (int round = 0; round < TRUNCATION_NR; round++) {
		const uint64_t first = 2 + sim_rand_below(sc->sim, 3 * CHUNK_CELLS);
		daos_size_t size;

		SC_RC(daos_array_set_size(w->oh, DAOS_TX_NONE, 0, NULL));
		SC_RC(transfer(w, (daos_range_t){.rg_len = first}, true));
		w->range.rg_idx = first;
		w->range.rg_len = CHUNK_CELLS + sim_rand_below(sc->sim, 5 * CHUNK_CELLS);
		cutter->range.rg_idx = round % 2 == 0 ? 0 : sim_rand_below(sc->sim, first);
		w->delay_ns = 1 + sim_rand_below(sc->sim, KILL_NS);
		cutter->delay_ns = 1 + sim_rand_below(sc->sim, 4 * KILL_NS);
		sc_spawn(sc, 0, delayed_write_run, w);
		sc_spawn(sc, 0, truncation_run, cutter);
		SC_CHECK(sc_join(sc, 5 * SC_SEC)); /* nobody waits for a span to expire */
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size == cutter->range.rg_idx || size == first + w->range.rg_len);
		if (size > first)
			is_filled(w, first, size);
		kept_nr += size > first;
	}
	SC_CHECK(kept_nr > 0);
}

/* As O_TRUNC does on another node: the writer's handle learns nothing of it. */
static void co_fn
emptying_run(void *arg)
{
	const struct writer *w = arg;
	int rc;

	SC_RC(dc_sleep(w->delay_ns));
	rc = daos_obj_punch(w->oh, DAOS_TX_NONE, DAOS_COND_PUNCH, NULL);
	SC_CHECK(rc == 0 || rc == -DER_NONEXIST);
}

/* It writes a few cells at the beginning too, which arrive sooner. */
static void co_fn
two_parts_run(void *arg)
{
	struct writer *w = arg;
	daos_range_t ranges[] = {{.rg_len = HEAD_CELLS}, w->range};
	d_iov_t iov;

	memset(w->buf, FILLER, HEAD_CELLS + w->range.rg_len);
	d_iov_set(&iov, w->buf, HEAD_CELLS + w->range.rg_len);
	SC_RC(dc_sleep(w->delay_ns));
	SC_RC(daos_array_write(w->oh, DAOS_TX_NONE,
			       &(daos_array_iod_t){.arr_nr = 2, .arr_rgs = ranges},
			       &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
}

/* Two others empty the array. The writer's proof is often outdated, and some writes use only the
 * home group. */
static void
empty_beside(struct sc *sc, struct writer *w, struct writer *cutter)
{
	const uint64_t group_nr = daos_obj_id2grp_nr(w->oid);
	static struct writer second;

	SC_RC(daos_obj_open(sc->clients[0].coh, w->oid, DAOS_OO_RW, &cutter->oh, NULL));
	second.oh = cutter->oh;
	for (int round = 0; round < 2 * TRUNCATION_NR; round++) {
		const uint64_t within_ns = KILL_NS >> sim_rand_below(sc->sim, 5);
		daos_size_t size;

		w->range = (daos_range_t){.rg_idx = (round % 2 == 0 ? 1 : group_nr) * CHUNK_CELLS,
					  .rg_len = CHUNK_CELLS / 4};
		w->delay_ns = 1 + sim_rand_below(sc->sim, within_ns);
		cutter->delay_ns = 1 + sim_rand_below(sc->sim, within_ns);
		second.delay_ns = cutter->delay_ns + sim_rand_below(sc->sim, within_ns);
		sc_spawn(sc, 0, two_parts_run, w);
		sc_spawn(sc, 0, emptying_run, cutter);
		sc_spawn(sc, 0, emptying_run, &second);
		SC_CHECK(sc_join(sc, 5 * SC_SEC));
		SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
		SC_CHECK(size == 0 || size == w->range.rg_idx + w->range.rg_len);
		if (size > 0) {
			is_filled(w, 0, HEAD_CELLS);
			is_filled(w, w->range.rg_idx, size);
		}
		emptying_run(cutter);
	}
	SC_RC(daos_obj_close(cutter->oh, NULL));
}

static void
run(uint64_t seed, daos_oclass_id_t class, uint32_t mode,
    void (*play)(struct sc *, struct writer *, struct writer *))
{
	static struct writer writer, rival;
	static struct sc sc;
	daos_obj_id_t oid = {.lo = seed};

	sc_open_tank(&sc,
		     &(struct sc_conf){.seed = seed,
				       .engine_nr = ENGINE_NR,
				       .target_nr = 2,
				       .client_nr = 1,
				       .window_pieces = 2 + seed % 2,
				       .features_held_back = seed % 3 == 2 ? FEAT_LEVEL_11 : 0},
		     SCM_BYTES, 0);
	sc_connect(&sc, "tank", "home", NULL);
	SC_RC(daos_obj_generate_oid(sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE, class, 0, 0));
	SC_RC(daos_array_open_with_attr(sc.clients[0].coh, oid, DAOS_TX_NONE, DAOS_OO_RW | mode, 1,
					CHUNK_CELLS, &writer.oh, NULL));
	writer.oid = oid;
	rival.oh = writer.oh;
	play(&sc, &writer, &rival);
	SC_RC(daos_array_close(writer.oh, NULL));
	sc_disconnect(&sc);
	sc_close(&sc);
}

static void
plain(uint64_t seed)
{
	run(seed, OC_SX, 0, fill);
}

static void
replicated(uint64_t seed)
{
	run(seed, OC_RP_2GX, 0, fill);
}

static void
coded(uint64_t seed)
{
	run(seed, OC_EC_2P1GX, 0, fill);
}

static void
in_order(uint64_t seed)
{
	run(seed, seed % 2 == 0 ? OC_SX : OC_EC_2P1GX, DC_OO_IN_ORDER, fill);
}

static void
killed(uint64_t seed)
{
	run(seed, OC_SX, DC_OO_IN_ORDER, kill_writers);
	run(seed, OC_RP_2GX, DC_OO_IN_ORDER, kill_writers);
	run(seed, OC_EC_2P1GX, DC_OO_IN_ORDER, kill_writers);
}

static void
killed_in_outage(uint64_t seed)
{
	run(seed, OC_SX, DC_OO_IN_ORDER, kill_in_outages);
	run(seed, OC_SX, DC_OO_IN_ORDER, kill_before_restarts);
}

static void
resized(uint64_t seed)
{
	run(seed, OC_SX, DC_OO_IN_ORDER, resize_before_cut);
	run(seed, OC_RP_2GX, DC_OO_IN_ORDER, resize_before_cut);
	run(seed, OC_EC_2P1GX, DC_OO_IN_ORDER, resize_before_cut);
}

static void
threads(uint64_t seed)
{
	run(seed, OC_SX, DC_OO_IN_ORDER, kill_threads);
	run(seed, OC_RP_2GX, DC_OO_IN_ORDER, kill_threads);
}

static void
truncated(uint64_t seed)
{
	const daos_oclass_id_t classes[] = {OC_SX,     OC_S1,       OC_RP_2GX,
					    OC_RP_2G1, OC_EC_2P1GX, OC_EC_2P2G1};

	for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++)
		run(seed, classes[i], (seed + i) % 2 * DC_OO_IN_ORDER, truncate_beside);
}

static void
emptied(uint64_t seed)
{
	const daos_oclass_id_t classes[] = {OC_S1, OC_SX, OC_RP_2G1, OC_RP_3GX, OC_EC_2P2GX};

	for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++)
		run(seed, classes[i], 0, empty_beside);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"plain", plain},
						 {"replicated", replicated},
						 {"coded", coded},
						 {"in_order", in_order},
						 {"killed", killed},
						 {"killed_in_outage", killed_in_outage},
						 {"resized", resized},
						 {"threads", threads},
						 {"truncated", truncated},
						 {"emptied", emptied},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
