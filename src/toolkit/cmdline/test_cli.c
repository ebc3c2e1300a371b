/* Parsing of command lines, tables, rank lists and progress. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/progress.h"

static struct {
	char size[32];
	char args[4][32];
	uint32_t arg_nr;
	bool verbose, verbose_global;
	bool json;
	int runs;
} seen;

static int
run_create(struct cli *cli)
{
	const char *size = cli_value(cli, "size");
	uint32_t i;

	memset(&seen, 0, sizeof(seen));
	snprintf(seen.size, sizeof(seen.size), "%s", size == NULL ? "-" : size);
	seen.arg_nr = cli_arg_nr(cli);
	for (i = 0; i < seen.arg_nr; i++)
		snprintf(seen.args[i], sizeof(seen.args[i]), "%s", cli_arg(cli, i));
	seen.verbose = cli_flag(cli, "verbose");
	seen.verbose_global = cli_flag_global(cli, "verbose");
	seen.json = cli_json(cli);
	seen.runs = 1;
	if (seen.arg_nr > 0 && strcmp(seen.args[0], "nosuch") == 0)
		return cli_fail_der(cli, -DER_NONEXIST, "failed to find \"%s\"", seen.args[0]);
	if (seen.arg_nr > 0 && strcmp(seen.args[0], "late") == 0)
		return cli_fail_der(cli, -DER_TIMEDOUT, "failed to find \"%s\"", seen.args[0]);
	return 0;
}

static const struct cli_opt create_opts[] = {
    {"size", 'z', "BYTES", "how large", false},
    {"verbose", 'v', NULL, "more", false},
    {"path", 'p', "PATH", "instead of the first", false, 1},
    {"label", 'l', "LABEL", "instead of the second", false, 1},
    {.name = "old", .value = "N", .help = "older", .no_effect = "it is new"},
    {0},
};
/* The same names and letters as those of create, with other meanings. */
static const struct cli_opt list_opts[] = {
    {"size", 'z', NULL, "show it", false},
    {"view", 'v', "NAME", "which", false},
    {0},
};
static const struct cli_cmd pool_cmds[] = {
    {"list", NULL, "show them", NULL, list_opts, NULL, run_create, 0, 0},
    {"create", "new", "make one", "LABEL", create_opts, NULL, run_create, 1, 2},
    {0},
};
static const struct cli_cmd cmds[] = {
    {"pool", "p", "pools", NULL, NULL, pool_cmds, NULL, 0, 0},
    {0},
};
static const struct cli_opt global_opts[] = {
    {"verbose", 0, NULL, "log more", false},
    {0},
};
static const char *
advice(int der)
{
	return der == -DER_TIMEDOUT ? "; wait longer" : "";
}
static const struct cli_tool tool = {.opts = global_opts,
				     .name = "t",
				     .title = "T",
				     .help = "a tool",
				     .cmds = cmds,
				     .advice = advice};

static int
call(const char *line)
{
	char *copy = strdup(line);
	char *argv[16] = {"t"};
	int argc = 1;
	char *save = NULL;
	char *w;
	int rc;

	memset(&seen, 0, sizeof(seen));
	for (w = strtok_r(copy, " ", &save); w != NULL; w = strtok_r(NULL, " ", &save))
		argv[argc++] = w;
	rc = cli_main(&tool, argc, argv);
	free(copy);
	return rc;
}

static void
test_forms(void **state)
{
	static const char *const lines[] = {
	    "pool create --size=5 a", "pool create a --size 5", "p new -z5 a",
	    "pool --size=5 create a", "--size 5 pool create a", "pool create -z=5 -- a",
	    "pool create a -z 5",     "-v -z 5 pool create a",  "pool -vz5 create a",
	};
	size_t i;

	for (i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		assert_int_equal(call(lines[i]), 0);
		assert_int_equal(seen.runs, 1);
		assert_string_equal(seen.size, "5");
		assert_int_equal(seen.arg_nr, 1);
		assert_string_equal(seen.args[0], "a");
	}
	assert_int_equal(call("pool create -vj a b"), 0);
	assert_true(seen.verbose && !seen.verbose_global && seen.json);
	assert_int_equal(seen.arg_nr, 2);
	assert_int_equal(call("pool create --verbose a"), 0);
	assert_true(seen.verbose && !seen.verbose_global);
	assert_int_equal(call("--verbose pool create a"), 0);
	assert_true(seen.verbose_global);
	assert_int_equal(call("pool create --path=/x b"), 0);
	assert_int_equal(seen.arg_nr, 1);
}

static void
test_errors(void **state)
{
	static const char *const lines[] = {
	    "",
	    "pool",
	    "nosuch",
	    "pool create",
	    "pool create a b c",
	    "pool create a --nosuch",
	    "pool create a -q",
	    "--view=x pool create a",
	    "-v pool list",
	    "pool create a --size",
	    "pool create a --verbose=1",
	    "pool create --path=/x a b",
	    "pool create --path=/x --label=b a",
	};
	size_t i;

	for (i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		assert_int_equal(call(lines[i]), 1);
		assert_int_equal(seen.runs, 0);
	}
	assert_int_equal(call("pool create nosuch"), 1);
	assert_int_equal(seen.runs, 1);
	assert_int_equal(call("pool create --help"), 0);
	assert_int_equal(seen.runs, 0);
}

static int
call_err(const char *line, char *text, size_t size)
{
	FILE *err = stderr;
	int rc;

	stderr = fmemopen(text, size, "w");
	rc = call(line);
	fclose(stderr);
	stderr = err;
	return rc;
}

/* Its user is told. */
static void
test_no_effect(void **state)
{
	char text[256] = "";

	assert_int_equal(call_err("pool create --old=7 a", text, sizeof(text)), 0);
	assert_int_equal(seen.runs, 1);
	assert_string_equal(text, "NOTE: t: --old has no effect: it is new\n");
}

/* What to do about an error stands behind it, and behind no other. */
static void
test_advice(void **state)
{
	char text[256] = "", other[256] = "";

	assert_int_equal(call_err("pool create late", text, sizeof(text)), 1);
	assert_int_equal(call_err("pool create nosuch", other, sizeof(other)), 1);
	assert_non_null(strstr(text, "; wait longer\n"));
	assert_null(strstr(other, "; wait longer\n"));
}

static void
test_table(void **state)
{
	const char *titles[] = {"Pool", "Size"};
	const char *row[] = {"tank17", "7.0 GB"};
	struct cli_table *t = cli_table_create(titles, 2);
	char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);

	cli_table_row(t, row);
	cli_table_print(t, f, "");
	fclose(f);
	assert_string_equal(text, "Pool   Size   \n"
				  "----   ----   \n"
				  "tank17 7.0 GB \n");
	free(text);
	cli_table_destroy(t);
}

static void
test_printable(void **state)
{
	static const char *const cases[][2] = {
	    {"j\xc3\xbcrg \\ \"", "j\xc3\xbcrg \\ \""},
	    {"\033[2J\r\n\x7f", "\\x1b[2J\\x0d\\x0a\\x7f"},
	    {"\xc2\x9bJ\xe2\x80\xa8", "\\xc2\\x9bJ\\xe2\\x80\\xa8"},
	    {"\x9bJ\xe2", "\\x9bJ\\xe2"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char *text = cli_printable(cases[i][0]);

		assert_string_equal(text, cases[i][1]);
		free(text);
	}
}

static void
test_ranks(void **state)
{
	static const char *const bad[] = {"",  "-",  "1-", "3-1", "1,,2",
					  "a", "[1", "1]", " 1",  "4294967295"};
	uint32_t *v = NULL;
	uint32_t nr = 0;
	char *text;
	size_t i;

	assert_int_equal(cli_ranks_parse("7,0-2,1", &v, &nr), 0);
	assert_int_equal(nr, 4);
	text = cli_ranks_text(v, nr, true);
	assert_string_equal(text, "[0-2,7]");
	free(text);
	text = cli_ranks_text(v, 1, true);
	assert_string_equal(text, "0");
	free(text);
	free(v);
	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(cli_ranks_parse(bad[i], &v, &nr), -DER_INVAL);
}

/* What is printed when these counts are told at these times, and the work ends. */
static void
progress_is(bool terminal, const char *want)
{
	static const struct {
		uint64_t ms;
		struct progress_count count;
	} steps[] = {
	    {900, {1, 9000}},       {1000, {0, 9000}},     {1200, {2, 9000}},
	    {10000, {1000, 9000}},  {20000, {1000, 9000}}, {40000, {20, 9000, 80 << 20}},
	    {100000, {9100, 9000}},
	};
	struct progress p = {.terminal = terminal, .what = "w", .unit = "u", .begin_ns = 5};
	char *text;
	size_t len;

	p.out = open_memstream(&text, &len);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
		progress_tell(&p, steps[i].count, p.begin_ns + steps[i].ms * 1000000);
	progress_clear(&p);
	progress_clear(&p);
	fclose(p.out);
	assert_string_equal(text, want);
	free(text);
}

static void
test_progress(void **state)
{
	progress_is(false, "w: 1000 of 9000 u, 100/s, 80 s left\n"
			   "w: 1000 of 9000 u, 50/s, 3 min left\n"
			   "w: 20 of 9000 u, 0.5/s, 2.0 MiB/s, 5.0 h left\n"
			   "w: 9100 u, 91/s\n");
	progress_is(true, "\rw: 0 of 9000 u, 0.0/s\033[K"
			  "\rw: 1000 of 9000 u, 100/s, 80 s left\033[K"
			  "\rw: 1000 of 9000 u, 50/s, 3 min left\033[K"
			  "\rw: 20 of 9000 u, 0.5/s, 2.0 MiB/s, 5.0 h left\033[K"
			  "\rw: 9100 u, 91/s\033[K\r\033[K");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_forms),     cmocka_unit_test(test_errors),
	    cmocka_unit_test(test_no_effect), cmocka_unit_test(test_advice),
	    cmocka_unit_test(test_table),     cmocka_unit_test(test_ranks),
	    cmocka_unit_test(test_progress),  cmocka_unit_test(test_printable),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
