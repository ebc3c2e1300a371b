/* Layout of erasure-coded arrays: everything against counting record by record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <string.h>

#include <daos_errno.h>

#include "cluster/map/ec_layout.h"

static const struct ec_layout layouts[] = {
    {2, 1, 3}, {4, 2, 1}, {8, 3, 5}, {16, 3, 4}, {2, 2, 8},
};
enum { LAYOUT_NR = sizeof(layouts) / sizeof(layouts[0]), SPAN = 200 };

static void
test_init(void **state)
{
	struct oclass_shape shape = {.group_nr = 1, .group_size = 6, .data_nr = 4, .parity_nr = 2};
	struct ec_layout l;

	assert_int_equal(ec_layout_init(&l, &shape, 131072), 0);
	assert_int_equal(l.k, 4);
	assert_int_equal(l.p, 2);
	assert_int_equal(l.cell_rec, 131072);
	assert_int_equal(ec_stripe_rec(&l), 524288);
	assert_int_equal(ec_layout_init(&l, &shape, 0), 0);
	assert_int_equal(l.cell_rec, EC_CELL_REC_DEFAULT);
	assert_int_equal(ec_layout_init(&l, &shape, 1ull << 40), -DER_INVAL);
	shape.parity_nr = 0;
	assert_int_equal(ec_layout_init(&l, &shape, 65536), -DER_INVAL);
}

static void
test_cells(void **state)
{
	for (int i = 0; i < LAYOUT_NR; i++) {
		const struct ec_layout *l = &layouts[i];

		for (uint64_t rec = 0; rec < SPAN; rec++) {
			uint64_t s = ec_stripe_of(l, rec);
			uint32_t m = ec_member_of(l, rec);
			daos_recx_t cell = ec_cell_recx(l, s, m), all = ec_stripe_recx(l, s);

			assert_true(m < l->k);
			assert_false(ec_is_parity(l, m));
			assert_true(cell.rx_idx <= rec && rec < cell.rx_idx + cell.rx_nr);
			assert_true(all.rx_idx <= rec && rec < all.rx_idx + all.rx_nr);
		}
		for (uint64_t s = 0; s < 50; s++) {
			daos_recx_t par = ec_parity_recx(l, s);

			assert_true(par.rx_idx >= EC_PARITY_BIT);
			assert_int_equal(par.rx_nr, l->cell_rec);
			assert_int_equal(ec_parity_stripe(l, par.rx_idx), s);
			assert_int_equal(ec_parity_stripe(l, par.rx_idx + par.rx_nr - 1), s);
		}
	}
}

/* Every extent in a small range. */
static void
test_extents(void **state)
{
	for (int i = 0; i < LAYOUT_NR; i++) {
		const struct ec_layout *l = &layouts[i];
		uint64_t rec = ec_stripe_rec(l);

		for (uint64_t lo = 0; lo < SPAN; lo += 1 + lo / 40)
			for (uint64_t hi = lo + 1; hi < SPAN; hi++) {
				daos_recx_t recx = {lo, hi - lo}, left = recx, part, a, b, c;
				uint64_t count[16] = {0};
				uint64_t at = lo, first, nr, whole = 0;
				uint32_t m;

				while (ec_next_cell(l, &left, &m, &part)) {
					assert_int_equal(part.rx_idx, at);
					assert_true(part.rx_nr > 0);
					at += part.rx_nr;
					count[m] += part.rx_nr;
					assert_int_equal(ec_member_of(l, part.rx_idx), m);
					assert_int_equal(part.rx_idx / l->cell_rec,
							 (part.rx_idx + part.rx_nr - 1) /
							     l->cell_rec);
				}
				assert_int_equal(at, hi);
				for (m = 0; m < l->k; m++)
					assert_int_equal(ec_member_rec_nr(l, &recx, m), count[m]);
				for (uint64_t s = 0; s <= hi / rec; s++)
					whole += s * rec >= lo && (s + 1) * rec <= hi;
				nr = ec_whole_stripes(l, &recx, &first);
				assert_int_equal(nr, whole);
				ec_split(l, &recx, &a, &b, &c);
				assert_int_equal(a.rx_idx, lo);
				assert_int_equal(a.rx_idx + a.rx_nr, b.rx_idx);
				assert_int_equal(b.rx_idx + b.rx_nr, c.rx_idx);
				assert_int_equal(c.rx_idx + c.rx_nr, hi);
				assert_int_equal(b.rx_nr, whole * rec);
				if (whole > 0)
					assert_int_equal(b.rx_idx, first * rec);
			}
	}
}

static void
test_bounds(void **state)
{
	daos_recx_t at_end = {EC_PARITY_BIT - 1, 1}, beyond = {EC_PARITY_BIT - 1, 2};
	daos_recx_t parity = {EC_PARITY_BIT, 1}, all = {0, EC_PARITY_BIT},
		    more = {1, EC_PARITY_BIT};
	const struct ec_layout l = {16, 3, 131072};
	daos_recx_t a, b, c;

	assert_true(ec_recx_ok(&at_end));
	assert_true(ec_recx_ok(&all));
	assert_false(ec_recx_ok(&beyond));
	assert_false(ec_recx_ok(&parity));
	assert_false(ec_recx_ok(&more));
	/* The largest extent there is: no overflow. */
	ec_split(&l, &all, &a, &b, &c);
	assert_int_equal(a.rx_nr, 0);
	assert_int_equal(b.rx_nr, EC_PARITY_BIT);
	assert_int_equal(c.rx_nr, 0);
}

static void
test_single(void **state)
{
	const struct ec_layout l = {4, 2, 65536};
	uint32_t count[4] = {0};

	for (uint64_t i = 0; i < 4000; i++) {
		daos_obj_id_t oid = {.lo = i / 40, .hi = 7};
		uint32_t m = ec_single_member(oid, &l, &i, sizeof(i));

		assert_true(m < 4);
		assert_int_equal(m, ec_single_member(oid, &l, &i, sizeof(i)));
		count[m]++;
	}
	for (int m = 0; m < 4; m++)
		assert_in_range(count[m], 850, 1150);
}

static void
test_parts(void **state)
{
	for (uint32_t k = 2; k <= 16; k++) {
		const struct ec_layout l = {k, 2, 65536};
		uint64_t least = 1;

		while (!ec_single_cut(&l, least))
			least++;
		assert_int_equal(least, k < 8 ? 4097 : k < 16 ? 8193 : 12289);
		for (uint64_t bytes = least; bytes < least + 100; bytes++) {
			uint64_t sum = 0;

			for (uint32_t m = 0; m < k; m++) {
				uint64_t part = ec_part_bytes(&l, bytes, m);

				assert_in_range(part, 1, ec_part_max(&l, bytes));
				sum += part;
			}
			assert_int_equal(sum, bytes);
			assert_int_equal(ec_part_bytes(&l, bytes, k), ec_part_max(&l, bytes));
			assert_int_equal(ec_part_bytes(&l, bytes, k + 1), ec_part_max(&l, bytes));
		}
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_init),    cmocka_unit_test(test_cells),
	    cmocka_unit_test(test_extents), cmocka_unit_test(test_bounds),
	    cmocka_unit_test(test_single),  cmocka_unit_test(test_parts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
