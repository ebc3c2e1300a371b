/* Generating certificates, what a program says about bad ones, and the system key. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/certgen.h"
#include "server/control/certs/identity.h"

enum { NOW_S = 1800000000 }; /* 2027-01-15 */

static const struct conf_transport server = {
    .ca_cert = "a/daosCA.crt", .cert = "a/server.crt", .key = "a/server.key"};

/* Returns how many certificates were issued. */
static int
generate(const char *dir, int64_t now_s, bool renew)
{
	struct certgen_conf conf = {.dir = dir, .now_s = now_s, .days = 100, .renew = renew};
	json_t *report = json_array();
	char err[CONF_ERR_LEN];
	int rc = certgen_run(&conf, report, err);

	for (size_t i = 0; rc >= 0 && i < json_array_size(report); i++)
		rc += json_is_true(json_object_get(json_array_get(report, i), "issued"));
	json_decref(report);
	return rc;
}

static void
refused(struct conf_transport files, int64_t at_s, int rc, const char *start, const char *remedy)
{
	char err[CONF_ERR_LEN];

	assert_int_equal(certs_check(&files, CERT_SERVER, at_s, err), rc);
	if (strncmp(err, start, strlen(start)) != 0 || strstr(err, remedy) == NULL)
		fail_msg("not '%s ... %s': %s", start, remedy, err);
}

static struct mac_key
system_key(const struct conf_transport *files, const char *system)
{
	char err[CONF_ERR_LEN];
	struct identity *id;
	struct mac_key key;

	assert_int_equal(identity_load(files, system, &id, err), 0);
	key = id->system_key;
	identity_free(id);
	return key;
}

static void
test_renewal_keeps_the_keys(void **state)
{
	struct conf_transport other = server;
	struct mac_key first, key;
	char err[CONF_ERR_LEN];

	assert_int_equal(generate("a", NOW_S, false), 4);
	first = system_key(&server, "one");
	assert_int_equal(generate("a", NOW_S + 69 * DAY_S, false), 0);
	assert_int_equal(generate("a", NOW_S + 71 * DAY_S, false), 3);
	assert_int_equal(certs_check(&server, CERT_SERVER, NOW_S + 170 * DAY_S, err), 0);
	assert_int_equal(generate("a", NOW_S + 3640 * DAY_S, false), 4);
	assert_int_equal(generate("a", NOW_S + 3640 * DAY_S, true), 3);
	key = system_key(&server, "one");
	assert_memory_equal(key.bytes, first.bytes, MAC_KEY_BYTES);
	key = system_key(&server, "two");
	assert_memory_not_equal(key.bytes, first.bytes, MAC_KEY_BYTES);
	other.cert = "a/agent.crt";
	other.key = "a/agent.key";
	key = system_key(&other, "one");
	assert_memory_not_equal(key.bytes, first.bytes, MAC_KEY_BYTES);
}

static void
test_bad_files(void **state)
{
	static const char generate_a[] = "daos_server generate-certs --dir a";
	struct conf_transport files = server;

	refused(files, NOW_S, -DER_NONEXIST, "a/daosCA.crt: no such file", generate_a);
	assert_int_equal(generate("a", NOW_S, false) + generate("b", NOW_S, false), 8);
	refused(files, NOW_S + 101 * DAY_S, -DER_BAD_CERT,
		"a/server.crt: the certificate expired on 2027-04-25", generate_a);
	refused(files, NOW_S - DAY_S, -DER_BAD_CERT, "a/", "not valid yet");
	files.cert = "a/admin.crt";
	refused(files, NOW_S, -DER_BAD_CERT, "a/admin.crt: the certificate's common name",
		generate_a);
	files.cert = "a/server.key";
	refused(files, NOW_S, -DER_BAD_CERT, "a/server.key: no certificate", generate_a);
	files.cert = "a/clients";
	refused(files, NOW_S, -DER_BAD_CERT, "a/clients: not a PEM file", generate_a);
	files = server;
	files.key = "b/server.key";
	refused(files, NOW_S, -DER_BAD_CERT, "a/server.crt: the certificate does not match",
		generate_a);
	assert_int_equal(chmod(server.key, 0440), 0);
	refused(server, NOW_S, -DER_NO_PERM, "a/server.key: other users", "chmod 400 a/server.key");
	assert_int_equal(chmod(server.key, 0600), 0);

	/* The command that the message names does fix a foreign certificate, given the CA's key.
	 */
	assert_int_equal(rename("b/server.crt", server.cert), 0);
	refused(server, NOW_S, -DER_BAD_CERT, "a/server.crt: the certificate is not from the CA",
		generate_a);
	assert_int_equal(rename("a/private", "away"), 0);
	assert_int_equal(generate("a", NOW_S, false), -DER_NONEXIST);
	assert_int_equal(rename("away", "a/private"), 0);
	assert_int_equal(generate("a", NOW_S, false), 1);
}

static int
remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int
dir_enter(void **state)
{
	char *dir = strdup("/tmp/test_certs.XXXXXX");

	*state = dir;
	return dir != NULL && mkdtemp(dir) != NULL ? chdir(dir) : -1;
}

static int
dir_remove(void **state)
{
	int rc = nftw(*state, remove_one, 8, FTW_DEPTH | FTW_PHYS);

	free(*state);
	return rc != 0 ? rc : chdir("/");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_renewal_keeps_the_keys, dir_enter, dir_remove),
	    cmocka_unit_test_setup_teardown(test_bad_files, dir_enter, dir_remove),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
