/*
 * Reads beside a writer on another client, in each kind of class, also while an engine is down:
 *	- an array that is truncated and written again without holes never reads as zeros
 *	- the holes of a sparse array soon read as zeros, also while its data is overwritten
 *	- a write in parts leaves no hole when another client truncates the array meanwhile
 *	- two clients that merge alternate cells into one range both keep theirs
 *	- a range in very many pieces, which a snapshot keeps, can be overwritten and truncated
 */
#include <stdlib.h>
#include <string.h>

#include "client/array/merge.h"
#include "client/lib/for_dfs.h"
#include "client/lib/writes.h"
#include "cluster.h"

enum {
	SCM_BYTES = 64 << 20, /* per target */
	CHUNK_CELLS = 8 << 10,
	CELLS_MAX = 8 * CHUNK_CELLS,
	READER_NR = 4,
	CHANGE_NR = 50,
	FILLER = 0x5a,
	PIECE_CELLS = 100,
};

struct scene {
	struct sc sc;
	daos_handle_t writer, reader;
	uint64_t cells_max;
	uint32_t data_read_nr, cut_nr;
	bool ended;
};

static uint64_t co_fn
transfer(daos_handle_t oh, uint8_t *buf, uint64_t first, uint64_t end, bool write)
{
	daos_array_iod_t iod = {.arr_nr = 1,
				.arr_rgs = &(daos_range_t){.rg_idx = first, .rg_len = end - first}};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, end - first);
	SC_RC((write ? daos_array_write : daos_array_read)(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	return iod.arr_nr_read;
}

static void co_fn
fill(const struct scene *s, uint64_t first, uint64_t end)
{
	static uint8_t data[CELLS_MAX];

	transfer(s->writer, memset(data, FILLER, sizeof(data)), first, end, true);
}

static void co_fn
dense_write(void *arg)
{
	struct scene *s = arg;
	uint64_t size = 0;

	for (int i = 0; i < CHANGE_NR; i++) {
		uint64_t kept = i % 3 == 2 ? sim_rand_below(s->sc.sim, size) : 0;

		SC_RC(daos_array_set_size(s->writer, DAOS_TX_NONE, kept, NULL));
		size = s->cells_max -
		       (i % 2 == 0 ? sim_rand_below(s->sc.sim, s->cells_max - kept) : 0);
		fill(s, kept, size);
	}
	s->ended = true;
}

static void co_fn
dense_read(void *arg)
{
	struct scene *s = arg;

	while (!s->ended) {
		uint64_t first = sim_rand_below(s->sc.sim, s->cells_max), got;
		uint64_t len = 1 + sim_rand_below(s->sc.sim, s->cells_max);
		uint8_t *buf = calloc(1, len);

		got = transfer(s->reader, buf, first, first + len, false);
		SC_CHECK(memchr(buf, 0, got) == NULL);
		s->data_read_nr += got > 0;
		free(buf);
	}
}

static void co_fn
sparse_write(void *arg)
{
	struct scene *s = arg;

	while (!s->ended) {
		fill(s, 0, PIECE_CELLS);
		fill(s, CELLS_MAX - PIECE_CELLS, CELLS_MAX);
	}
}

static void co_fn
sparse_read(void *arg)
{
	static uint8_t buf[CELLS_MAX + 1];
	struct scene *s = arg;

	for (int i = 0; i < 10; i++) {
		memset(buf, 1, sizeof(buf));
		SC_CHECK(transfer(s->reader, buf, 0, sizeof(buf), false) == CELLS_MAX);
		for (int c = 0; c < CELLS_MAX; c++)
			SC_CHECK(buf[c] ==
				 (c < PIECE_CELLS || c >= CELLS_MAX - PIECE_CELLS ? FILLER : 0));
		SC_CHECK(buf[CELLS_MAX] == 1);
	}
	s->ended = true;
}

static void
dense_run(struct scene *s, uint64_t cells_max)
{
	s->cells_max = cells_max;
	s->data_read_nr = 0;
	s->ended = false;
	sc_use(&s->sc, 0);
	SC_RC(daos_array_set_size(s->writer, DAOS_TX_NONE, 0, NULL));
	sc_spawn(&s->sc, 0, dense_write, s);
	for (int i = 0; i < READER_NR; i++)
		sc_spawn(&s->sc, 1, dense_read, s);
	SC_CHECK(sc_join(&s->sc, 600 * SC_SEC) && s->data_read_nr > 0);
}

static void
sparse_run(struct scene *s, bool punches, bool overwrites)
{
	daos_range_t hole = {.rg_idx = PIECE_CELLS, .rg_len = CELLS_MAX - 2 * PIECE_CELLS};

	sc_use(&s->sc, 0);
	fill(s, 0, CELLS_MAX);
	if (punches) {
		SC_RC(daos_array_punch(s->writer, DAOS_TX_NONE,
				       &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &hole}, NULL));
	} else {
		SC_RC(daos_array_set_size(s->writer, DAOS_TX_NONE, PIECE_CELLS, NULL));
		fill(s, CELLS_MAX - PIECE_CELLS, CELLS_MAX);
	}
	s->ended = false;
	if (overwrites)
		sc_spawn(&s->sc, 0, sparse_write, s);
	sc_spawn(&s->sc, 1, sparse_read, s);
	SC_CHECK(sc_join(&s->sc, 3 * SC_SEC));
}

/* An append across chunks is a transaction, which has to end the span of the truncation too. */
static void
append_run(struct scene *s)
{
	uint8_t buf[PIECE_CELLS] = {FILLER};
	d_iov_t iov = {buf, sizeof(buf), sizeof(buf)};
	uint64_t began_ns = sim_now_ns(s->sc.sim);

	sc_use(&s->sc, 0);
	SC_RC(daos_array_set_size(s->writer, DAOS_TX_NONE, 0, NULL));
	fill(s, 2 * CHUNK_CELLS - 2, 2 * CHUNK_CELLS - 1);
	SC_RC(dc_array_append(s->writer, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL, NULL,
			      NULL));
	SC_CHECK(transfer(s->writer, buf, 0, 1, false) == 1 && buf[0] == 0);
	SC_CHECK(sim_now_ns(s->sc.sim) - began_ns < 3 * SC_SEC);
}

/* As dfuse does it: after a refusal, the last cell of the earlier parts decides. */
static bool co_fn
part_fill(struct scene *s, uint64_t first, uint64_t end, daos_epoch_t *since)
{
	static uint8_t data[CELLS_MAX];
	d_iov_t iov = {memset(data, FILLER, sizeof(data)), end - first, end - first};
	daos_array_iod_t iod = {.arr_nr = 1,
				.arr_rgs = &(daos_range_t){.rg_idx = first, .rg_len = end - first}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	while ((rc = dc_array_write_uncut(s->writer, &iod, &sgl, *since, NULL)) == -DER_NONEXIST) {
		uint8_t last = 0;

		*since = dc_epoch_seen();
		SC_RC(dc_array_fence(s->writer, &(daos_epoch_t){0}));
		if (first > 0 &&
		    (transfer(s->writer, &last, first - 1, first, false) == 0 || last == 0))
			return false;
	}
	SC_RC(rc);
	return true;
}

static void co_fn
parts_write(void *arg)
{
	struct scene *s = arg;
	daos_epoch_t since = dc_epoch_seen();

	for (uint64_t first = 0, end; first < s->cells_max; first = end) {
		end = sim_rand_below(s->sc.sim, 2) == 0
			  ? first - first % CHUNK_CELLS + CHUNK_CELLS
			  : first + 1 + sim_rand_below(s->sc.sim, s->cells_max / 3);
		end = end < s->cells_max ? end : s->cells_max;
		if (!part_fill(s, first, end, &since)) {
			s->cut_nr++;
			return;
		}
	}
}

/* Each query lets the writer go a little further. */
static void co_fn
parts_truncate(void *arg)
{
	struct scene *s = arg;
	daos_size_t size = 0;

	for (uint64_t nr = sim_rand_below(s->sc.sim, 12); nr > 0; nr--)
		SC_RC(daos_array_get_size(s->reader, DAOS_TX_NONE, &size, NULL));
	SC_RC(daos_array_set_size(s->reader, DAOS_TX_NONE,
				  sim_rand_below(s->sc.sim, 2) == 0 ? size / 2 : 0, NULL));
}

static void
parts_run(struct scene *s, uint64_t cells_max)
{
	static uint8_t buf[CELLS_MAX];

	s->cells_max = cells_max;
	for (int i = 0; i < CHANGE_NR; i++) {
		sc_use(&s->sc, 0);
		SC_RC(daos_array_set_size(s->writer, DAOS_TX_NONE, 0, NULL));
		sc_spawn(&s->sc, 0, parts_write, s);
		sc_spawn(&s->sc, 1, parts_truncate, s);
		SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
		sc_use(&s->sc, 0);
		SC_CHECK(memchr(buf, 0, transfer(s->writer, buf, 0, CELLS_MAX, false)) == NULL);
	}
}

struct merger {
	daos_handle_t oh;
	uint8_t parity, data[CELLS_MAX], original[CELLS_MAX];
};

static void co_fn
merger_run(void *arg)
{
	struct merger *m = arg;
	int rc;

	for (int turn = 1; turn <= 5; turn++) {
		for (int c = m->parity; c < CELLS_MAX; c += 2)
			m->data[c] = turn;
		do
			rc = dc_array_merge(m->oh, m->data, m->original, 0, CELLS_MAX, 0, false);
		while (rc == -DER_AGAIN);
		SC_RC(rc);
		SC_CHECK(transfer(m->oh, m->original, 0, CELLS_MAX, false) == CELLS_MAX);
		for (int c = m->parity; c < CELLS_MAX; c += 2)
			SC_CHECK(m->original[c] == turn);
		memcpy(m->original, m->data, CELLS_MAX);
	}
}

static void
merges_run(struct scene *s)
{
	static struct merger mergers[2];

	for (int c = 0; c < 2; c++) {
		mergers[c] = (struct merger){.oh = c == 0 ? s->writer : s->reader, .parity = c};
		sc_spawn(&s->sc, c, merger_run, &mergers[c]);
	}
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
}

static void
run(uint64_t seed, daos_oclass_id_t class, bool degraded)
{
	static struct scene s;
	daos_obj_id_t oid = {.lo = seed};

	sc_open_tank(
	    &s.sc, &(struct sc_conf){.seed = seed, .engine_nr = 3, .target_nr = 2, .client_nr = 2},
	    SCM_BYTES, 0);
	sc_connect(&s.sc, "tank", "home", NULL);
	sc_use(&s.sc, 0);
	SC_RC(daos_obj_generate_oid(s.sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE, class, 0, 0));
	for (int c = 0; c < 2; c++) {
		sc_use(&s.sc, c);
		SC_RC(daos_array_open_with_attr(s.sc.clients[c].coh, oid, DAOS_TX_NONE, DAOS_OO_RW,
						1, CHUNK_CELLS, c == 0 ? &s.writer : &s.reader,
						NULL));
	}
	if (degraded) {
		sc_let_two_go(&s.sc);
		sc_crash(&s.sc, seed % 3);
	}
	dense_run(&s, CHUNK_CELLS);
	dense_run(&s, CELLS_MAX);
	sparse_run(&s, true, false);
	sparse_run(&s, false, false);
	sparse_run(&s, false, true);
	merges_run(&s);
	s.cut_nr = 0;
	parts_run(&s, CHUNK_CELLS);
	parts_run(&s, CELLS_MAX);
	SC_CHECK(s.cut_nr > 0);
	append_run(&s);
	for (int c = 0; c < 2; c++) {
		sc_use(&s.sc, c);
		SC_RC(daos_array_close(c == 0 ? s.writer : s.reader, NULL));
	}
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
}

static void
healthy(uint64_t seed)
{
	run(seed, OC_S1, false);
	run(seed, OC_SX, false);
	run(seed, OC_RP_2GX, false);
	run(seed, OC_EC_2P1GX, false);
}

static void
degraded(uint64_t seed)
{
	run(seed, OC_RP_2GX, true);
	run(seed, OC_EC_2P1GX, true);
}

enum { WIDE_CELLS = 64 << 10, COMB_NR = 512 };

static void co_fn
comb(const struct scene *s)
{
	static daos_range_t ranges[COMB_NR];
	static uint8_t data[COMB_NR];
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){data, COMB_NR, COMB_NR}};
	daos_epoch_t epoch;

	for (uint64_t first = 0; first < WIDE_CELLS; first += 2 * COMB_NR) {
		for (uint64_t i = 0; i < COMB_NR; i++)
			ranges[i] = (daos_range_t){.rg_idx = first + 2 * i, .rg_len = 1};
		SC_RC(daos_array_write(s->writer, DAOS_TX_NONE,
				       &(daos_array_iod_t){.arr_nr = COMB_NR, .arr_rgs = ranges},
				       &sgl, NULL));
	}
	SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &epoch, NULL, NULL));
}

static void co_fn
combed_change(void *arg)
{
	static uint8_t buf[WIDE_CELLS];
	const struct scene *s = arg;
	daos_size_t size;

	fill(s, 0, WIDE_CELLS);
	comb(s);
	fill(s, 0, WIDE_CELLS);
	SC_CHECK(transfer(s->writer, buf, 0, WIDE_CELLS, false) == WIDE_CELLS);
	SC_CHECK(memchr(buf, 0, WIDE_CELLS) == NULL);
	comb(s);
	SC_RC(daos_array_set_size(s->writer, DAOS_TX_NONE, 2, NULL));
	SC_RC(daos_array_get_size(s->writer, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == 2);
}

static void
combed(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1, OC_RP_2G1, OC_S1, OC_EC_2P1GX};
	static struct scene s;
	daos_obj_id_t oid = {.lo = seed};

	sc_open_tank(
	    &s.sc, &(struct sc_conf){.seed = seed, .engine_nr = 3, .target_nr = 2, .client_nr = 1},
	    SCM_BYTES, 0);
	sc_connect(&s.sc, "tank", "home", NULL);
	sc_use(&s.sc, 0);
	SC_RC(daos_obj_generate_oid(s.sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE,
				    classes[seed % 4], 0, 0));
	SC_RC(daos_array_open_with_attr(s.sc.clients[0].coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1,
					1 << 20, &s.writer, NULL));
	sc_spawn(&s.sc, 0, combed_change, &s);
	SC_CHECK(sc_join(&s.sc, 600 * SC_SEC));
	sc_use(&s.sc, 0);
	SC_RC(daos_array_close(s.writer, NULL));
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"healthy", healthy}, {"degraded", degraded}, {"combed", combed}, {NULL, NULL}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
