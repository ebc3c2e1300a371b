/* meson runs this with the machine's page size and with pages of 64 KiB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include <cmocka.h>

#include "base/os/vmem.h"

static void
test_mappings_are_aligned(void **state)
{
	const char *setting = getenv("DAOS_TEST_PAGE_SIZE");
	uint8_t *small = vmem_map(1), *huge = vmem_map_aligned(4096);

	if (setting != NULL)
		assert_int_equal(vmem_page_bytes(), strtoul(setting, NULL, 0));
	assert_int_equal((uintptr_t)small % vmem_page_bytes(), 0);
	assert_int_equal((uintptr_t)huge % VMEM_HUGE_PAGE, 0);
	assert_int_equal(small[vmem_page_bytes() - 1] | huge[vmem_page_bytes() - 1], 0);
	vmem_unmap(small, 1);
	vmem_unmap(huge, 4096);
}

static void
test_clear_keeps_neighbours(void **state)
{
	const size_t page = vmem_page_bytes(), size = 4 * page;
	const size_t points[] = {0, 1, 4096, page - 1, page, page + 4096, 3 * page + 1, size};
	const size_t nr = countof(points);
	uint8_t *mem = vmem_map(size), *expected = malloc(size);

	for (size_t i = 0; i < nr * nr; i++) {
		size_t from = points[i / nr], to = points[i % nr];

		if (from > to)
			continue;
		memset(mem, 0xa5, size);
		memset(expected, 0xa5, size);
		memset(expected + from, 0, to - from);
		vmem_clear(mem + from, to - from);
		assert_int_equal(memcmp(mem, expected, size), 0);
	}
	free(expected);
	vmem_unmap(mem, size);
}

static void
test_clear_gives_back_whole_pages(void **state)
{
	const size_t page = vmem_page_bytes();
	uint8_t *mem = vmem_map(3 * page);
	unsigned char resident;

	memset(mem, 1, 3 * page);
	vmem_clear(mem + 1, 3 * page - 2);
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(mincore(mem + i * page, 1, &resident), 0);
		assert_int_equal(resident & 1, i != 1);
	}
	vmem_unmap(mem, 3 * page);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_mappings_are_aligned),
	    cmocka_unit_test(test_clear_keeps_neighbours),
	    cmocka_unit_test(test_clear_gives_back_whole_pages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
