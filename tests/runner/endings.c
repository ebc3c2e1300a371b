/* A cmocka program that ends as its argument says, for test_verdict.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static bool leaked;

static void
passes(void **state)
{
}

static void
skips(void **state)
{
	skip();
}

static void
fails(void **state)
{
	fail();
}

static void
exits(void **state)
{
	exit(0);
}

static void
leaks(void **state)
{
	leaked = true;
}

static int
teardown(void **state)
{
	assert_false(leaked);
	return 0;
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(passes), cmocka_unit_test(skips),
					   cmocka_unit_test(fails), cmocka_unit_test(exits),
					   cmocka_unit_test(leaks)};

	cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, teardown);
}
