/*
 * Any bytes, as filters, as a request and as a reply. Filters that pass the check are evaluated,
 * within the steps that the limits allow. With FUZZ_RUNS_MAIN, a main() runs seeded changes of a
 * valid request.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "proto/pipeline/pipeline_proto.h"

enum { VALUE_BYTES = 24 };

static uint64_t evaluated_nr;

static void
evaluate(const uint8_t *data, size_t size)
{
	static char key[] = "aaaaaaaaab";
	static const uint8_t value[VALUE_BYTES] = {3, 0, 0,   0,   0,   0,
						   0, 0, 'a', 'b', 'c', [23] = 0x80};
	daos_recx_t recxs[] = {{2, 3}, {10, 9}};
	const daos_iod_t iods[] = {
	    {.iod_type = DAOS_IOD_SINGLE},
	    {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 2, .iod_recxs = recxs},
	    {.iod_type = DAOS_IOD_SINGLE},
	};
	const struct filter_field fields[] = {
	    {value, VALUE_BYTES, VALUE_BYTES}, {value, VALUE_BYTES, 2}, {0}};
	struct filter_row row = {.iod_nr = 3, .iods = iods, .fields = fields};
	struct filter_totals totals;
	struct filters f;

	d_iov_set(&row.dkey, key, sizeof(key) - 1);
	if (filters_decode(data, size, &f) == 0) {
		filter_totals_init(&f, &totals);
		(void)filters_test(&f, &row);
		(void)filter_totals_add(&f, &totals, &row);
		filter_totals_end(&f, &totals);
		if (row.steps > 2ull * FILTER_BYTES_MAX * FILTER_PATTERN_MAX)
			abort();
		evaluated_nr++;
	}
	filters_fini(&f);
}

/* A request has exactly one encoding. */
static void
request_check(const uint8_t *data, size_t size)
{
	struct pipeline_iods mem;
	struct pipeline_req m;
	struct codec_wr w;

	if (pipeline_req_decode(data, size, &mem, &m) != 0)
		return;
	codec_wr_init(&w, 0);
	pipeline_req_encode(&w, &m);
	if (w.len != size || memcmp(w.base, data, size) != 0)
		abort();
	codec_wr_fini(&w);
	evaluate(m.filters.iov_buf, m.filters.iov_len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct filter_field fields[2];
	struct pipeline_rep rep;
	struct codec_rd rd;
	daos_key_t dkey;

	evaluate(data, size);
	request_check(data, size);
	(void)pipeline_rep_decode(data, size, &rep);
	codec_rd_init(&rd, data, size);
	pipeline_row_decode(&rd, 2, &dkey, fields);
	return 0;
}

#ifdef FUZZ_RUNS_MAIN
int
main(void)
{
	enum { RUNS = 200000 };
	/* clang-format off */
	static uint8_t filters[] = {
	    1, 1,
	    FILTER_OR, 4,
	    FILTER_LIKE, FILTER_DKEY, FILTER_BINARY, 0, 0, FILTER_CONST, FILTER_BINARY, 1, 4, '%', 'a', '_', 'c',
	    FILTER_NOT, FILTER_ISNULL, FILTER_AKEY, FILTER_U1, 0, 0, 3,
	    FILTER_LT, FILTER_AKEY, FILTER_STRING, 0, 0, 1, FILTER_DKEY, FILTER_CSTRING, 2, 5,
	    FILTER_EQ, FILTER_DIV, FILTER_AKEY, FILTER_I8, 15, 0, 2, FILTER_CONST, FILTER_I1, 1, 1, 0xff,
	    FILTER_CONST, FILTER_I2, 2, 2, 1, 0, 2, 2, 0,
	    FILTER_AVG, FILTER_MUL, FILTER_AKEY, FILTER_R4, 8, 4, 1, FILTER_DKEY, FILTER_R8, 1, 8,
	};
	/* clang-format on */
	daos_recx_t recx = {.rx_idx = 5, .rx_nr = 7};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 2, .iod_nr = 1, .iod_recxs = &recx};
	struct pipeline_req m = {.max_nr = 9, .iod_nr = 1, .iods = &iod};
	struct codec_wr w;
	uint64_t random = 0;

	d_iov_set(&m.filters, filters, sizeof(filters));
	codec_wr_init(&w, 0);
	pipeline_req_encode(&w, &m);
	LLVMFuzzerTestOneInput(w.base, w.len);
	if (evaluated_nr != 1)
		return 1;
	for (uint32_t run = 0; run < RUNS; run++) {
		const uint8_t *seed = run % 2 == 0 ? filters : w.base;
		size_t size = run % 2 == 0 ? sizeof(filters) : w.len;
		uint8_t *copy;

		if (run % 16 < 2)
			size = 1 + hash_u64(++random) % size;
		copy = memcpy(malloc(size), seed, size);
		for (uint32_t n = 0; n <= run % 3; n++) {
			uint64_t r = hash_u64(++random);

			copy[(r >> 16) % size] =
			    (r & 0x300) != 0 ? (uint8_t)r % FILTER_OP_NR : (uint8_t)r;
		}
		LLVMFuzzerTestOneInput(copy, size);
		free(copy);
	}
	codec_wr_fini(&w);
	printf("%d inputs, of which %lu were evaluated\n", RUNS, evaluated_nr);
	return evaluated_nr > RUNS / 100 ? 0 : 1;
}
#endif
