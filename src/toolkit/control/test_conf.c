/* Configuration files: what loads, and what the error line says when one does not. */
#include <daos_errno.h>

#include "toolkit/control/conf.h"
#include "toolkit/control/conf_testing.h"
#include "toolkit/control/hostlist.h"

static int
load(const char *text, struct conf_control **ret, char err[CONF_ERR_LEN])
{
	err[0] = '\0';
	return conf_control_load(conf_test_file(text), true, ret, err);
}

static void
test_good(void **state)
{
	struct conf_control *c = NULL;
	char err[CONF_ERR_LEN];

	assert_int_equal(load("# comment\nname: sys1\nport: 10002\nhostlist: [a, 'b:1']\n"
			      "transport_config:\n  allow_insecure: true\n",
			      &c, err),
			 0);
	assert_string_equal(c->name, "sys1");
	assert_int_equal(*c->port, 10002);
	assert_int_equal(c->hostlist_count, 2);
	assert_string_equal(c->hostlist[1], "b:1");
	assert_null(c->transport_config);
	conf_free(c->file);
}

/* Each of these means port 7, hosts a01 and a02, and no certificates. */
static void
test_as_people_write(void **state)
{
	static const char *const texts[] = {
	    "\xef\xbb\xbfport: 7\r\nhostlist: [a01, a02]\r\ntransport_config:\r\n  allow_insecure: "
	    "True\r\n",
	    "\xef\xbb\xbf# c\nport: 7\nhostlist: a[01-02]\nname:\ntransport_config: "
	    "{allow_insecure: YES}",
	    "---\nport: '7' # c\nhostlist:\n- a[01-02]\ntransport_config: {allow_insecure: "
	    "on}\n---\n",
	    "<<: [&a {port: 7}, {port: 8, hostlist: [x]}, *a]\nhostlist: ['a01,a02']\n"
	    "transport_config: {<<: {allow_insecure: true}}\n",
	};
	struct conf_control *c = NULL;
	char err[CONF_ERR_LEN];

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (conf_control_load(conf_test_file(texts[i]), false, &c, err) != 0)
			fail_msg("%zu: %s", i, err);
		assert_int_equal(*c->port, 7);
		assert_int_equal(c->hostlist_count, 2);
		assert_string_equal(c->hostlist[1], "a02");
		assert_null(c->transport_config);
		assert_null(conf_warning(c->file, 0));
		conf_free(c->file);
	}
	assert_int_equal(load("# nothing but comments\n", &c, err), 0);
	assert_null(c->port);
	conf_free(c->file);
}

static void
test_warnings(void **state)
{
	struct conf_control *c = NULL;
	char err[CONF_ERR_LEN];

	assert_int_not_equal(load("port: 5m\n", &c, err), 0);
	assert_non_null(strstr(err, "line 1: key 'port': '5m' is not"));
	assert_int_not_equal(load("port: 010\n", &c, err), 0);
	assert_non_null(strstr(err, "without the leading 0"));
	assert_int_equal(load("port: 5\ntransport_config:\n  cert: x\n---\nport: 6\n", &c, err), 0);
	assert_int_equal(*c->port, 5);
	assert_non_null(strstr(conf_warning(c->file, 0), "line 5: a second YAML document"));
	assert_non_null(
	    strstr(conf_warning(c->file, 1), "line 2: key 'transport_config': insecure"));
	assert_null(conf_warning(c->file, 2));
	conf_free(c->file);
}

static void
refused(const char *text, const char *words)
{
	struct conf_control *c = NULL;
	char err[CONF_ERR_LEN];

	assert_int_equal(load(text, &c, err), -DER_INVAL);
	if (strstr(err, words) == NULL)
		fail_msg("'%s' is not in: %s", words, err);
}

static void
test_limits(void **state)
{
	char *text = calloc(1, CONF_BYTES_MAX + 2);
	int len = sprintf(text, "transport_config:\n  cert: ");

	memset(text + len, '[', 200000);
	refused(text, "line 2: more than 32 levels");
	memset(text, '#', CONF_BYTES_MAX + 1);
	refused(text, "larger than 1 MiB");
	refused("&a {<<: *a}", "levels of merge keys");
	len = sprintf(text, "<<:\n- &a0 {port: 1}\n");
	for (int i = 1; i < 25; i++)
		len += sprintf(text + len, "- &a%d {<<: [*a%d, *a%d, *a%d]}\n", i, i - 1, i - 1,
			       i - 1);
	refused(text, "with its aliases");
	free(text);
}

static void
test_bad(void **state)
{
	static const struct {
		const char *text;
		const char *words[3];
	} cases[] = {
	    {"name: a\nprot: 1\n", {"line 2", "prot", "name, port, hostlist"}},
	    {"name: a\n\nport: many\n", {"line 3", "port", "many"}},
	    {"hostlist: [a\n", {"line 2"}},
	    {"name: a\nport: 1\n\thostlist: [a]\n", {"line 3", "tab"}},
	    {"transport_config:\n\tallow_insecure: true\n", {"line 2", "a tab"}},
	    {"hostlist:\n-\ta\n", {"line 2", "a tab"}},
	    {"name:\u00a0a\nport: 1\n", {"line 1", "no-break space"}},
	    {"transport_config:\n\u00a0\u00a0allow_insecure: true\n", {"line 2", "no-break space"}},
	    {"port: 1\nname: a\u202f", {"line 2", "U+202F"}},
	    {"name:\u2003a\nport: 1\n", {"line 1", "U+2003"}},
	    {"name: a\n\u2009port: 1\n", {"line 2", "U+2009"}},
	    {"\ufeff\u00a0name: a\n", {"line 1", "no-break space"}},
	    {"\ufeff\tname: a\n", {"line 1", "a tab"}},
	    {"\ufeff#\u00a0\nport: 0\n", {"line 2", "port"}},
	    {"# \u00a0\nname:\t'\u00a0'\nhostlist: [a\u00a0b]\nport: [", {"line 5"}},
	    {"name: a\nport: 1\n\nname: b\n", {"line 4", "name", "second time"}},
	    {"transport_config:\n  allow_insecure: perhaps\n", {"line 2", "allow_insecure"}},
	    {"name: a\nport: 0\n", {"line 2", "port", "from 1 to 65535"}},
	    {"name: [a]\n", {"line 1", "name", "single value"}},
	    {"name: a\n# caf\xe9\n", {"line 2", "UTF-8"}},
	    {"name: a\nhostlist: [srv[1-3]]\n", {"line 2", "in quotes"}},
	    {"name: a\nhostlist: ['a:x']\n", {"line 2", "hostlist", "HOST:PORT"}},
	    {"- a\n", {"line 1", "KEY: VALUE"}},
	};
	struct conf_control *c = NULL;
	char err[CONF_ERR_LEN];
	size_t i, j;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_int_equal(load(cases[i].text, &c, err), -DER_INVAL);
		assert_null(strchr(err, '\n'));
		assert_non_null(strstr(err, conf_test_path));
		for (j = 0; j < 3 && cases[i].words[j] != NULL; j++)
			if (strstr(err, cases[i].words[j]) == NULL)
				fail_msg("'%s' is not in: %s", cases[i].words[j], err);
	}
	assert_int_equal(conf_control_load("/nonexistent.yml", true, &c, err), -DER_NONEXIST);
}

static void
test_hosts(void **state)
{
	static const char *const want[] = {"node01",      "node02", "node07", "x:10", "y1z",
					   "[fd00::1]:7", "r1n8",   "r1n9",   "r2n8", "r2n9"};
	static const char *const bad[] = {"",       "a,,b",       "a[1",  "a[]",
					  "a[2-1]", "a[1-99999]", "a[x]", "a[1-999]b[1-999]"};
	char **hosts = NULL;
	uint32_t nr = 0;
	size_t i;

	assert_int_equal(
	    hosts_expand("node[01-02,07],x:10,y[1]z,[fd00::1]:7,r[1-2]n[8-9]", &hosts, &nr), 0);
	assert_int_equal(nr, 10);
	for (i = 0; i < nr; i++)
		assert_string_equal(hosts[i], want[i]);
	hosts_free(hosts, nr);
	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(hosts_expand(bad[i], &hosts, &nr), -DER_INVAL);
}

static void
test_host_split(void **state)
{
	static const char *const forms[][2] = {
	    {"a", "a:1"},
	    {"a.site:2", "a.site:2"},
	    {"fd00::7", "[fd00::7]:1"},
	    {"[::1]", "[::1]:1"},
	    {"[fd00::7]:9", "[fd00::7]:9"},
	    {"a:0", NULL},
	    {"a:65536", NULL},
	    {"[::1", NULL},
	    {"a/b", NULL},
	};

	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		char name[HOST_NAME_LEN], text[HOST_TEXT_LEN];
		uint16_t port = 1;

		assert_int_equal(host_split(forms[i][0], name, &port), forms[i][1] != NULL);
		if (forms[i][1] == NULL)
			continue;
		host_join(name, port, text);
		assert_string_equal(text, forms[i][1]);
	}
	assert_true(host_is_local("127.0.1.1"));
	assert_true(hosts_same("fd00::7", "fd00:0::07"));
}

static void
test_names(void **state)
{
	assert_true(conf_system_name_ok("daos_server"));
	assert_false(conf_system_name_ok(""));
	assert_false(conf_system_name_ok("sixteencharacter"));
	assert_false(conf_system_name_ok("a b"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_good),       cmocka_unit_test(test_as_people_write),
	    cmocka_unit_test(test_warnings),   cmocka_unit_test(test_limits),
	    cmocka_unit_test(test_host_split), cmocka_unit_test(test_bad),
	    cmocka_unit_test(test_hosts),      cmocka_unit_test(test_names),
	};

	return cmocka_run_group_tests(tests, conf_test_setup, conf_test_teardown);
}
