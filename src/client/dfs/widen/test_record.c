/* The stored layout of a widened directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/hash.h"
#include "client/dfs/widen/layout.h"

/* Version 1, with the positions 1, 2 and 3. It is never replaced. */
static const uint8_t sample[] __attribute__((aligned(4))) = {
    0xfb, 0xb0, 0x18, 0x03, 0x01, 0x08, 0x10, 0x00, 0x01, 0x00, 0x00, 0x80,
    0x08, 0x00, 0x00, 0x00, 0x18, 0x8d, 0x12, 0x94, 0x10, 0x36, 0x45, 0x21};

static void
stored_sample(void **state)
{
	const struct layout_df *stored = (const struct layout_df *)sample;
	struct layout_df *made = record_create(0x80000001, 16, (uint64_t[]){1, 2, 3}, 3);

	assert_true(record_is_valid(stored, sizeof(sample)));
	for (uint64_t position = 1; position < 10; position++)
		assert_int_equal(record_accepts(stored, position), position <= 3);
	assert_memory_equal(made, sample, sizeof(sample));
	for (size_t i = 0; i < sizeof(sample); i++) {
		assert_false(record_is_valid(made, i));
		((uint8_t *)made)[i] ^= 4;
		assert_false(record_is_valid(made, sizeof(sample)));
		((uint8_t *)made)[i] ^= 4;
	}
	free(made);
}

/* Of 100,000 other names, beside a base of nr. */
static uint32_t
others_accepted(uint64_t nr)
{
	uint64_t *positions = calloc(nr, sizeof(*positions));
	struct layout_df *record;
	uint32_t accepted_nr = 0;

	for (uint64_t i = 0; i < nr; i++)
		positions[i] = hash_u64(i) >> 2;
	record = record_create(2, 2, positions, nr);
	for (uint64_t i = 0; i < nr; i++)
		assert_true(record_accepts(record, positions[i]));
	for (uint64_t i = nr; i < nr + 100000; i++)
		accepted_nr += record_accepts(record, hash_u64(i) >> 2);
	free(record);
	free(positions);
	return accepted_nr;
}

static void
few_new_names_stay(void **state)
{
	assert_in_range(others_accepted(4096), 1, 100);
	assert_in_range(others_accepted(1000000), 13000, 15000);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(stored_sample),
					   cmocka_unit_test(few_new_names_stay)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
