/* The table of senders against the list of opcodes, whose path is the argument; and credentials. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "net/rpc/rpc.h"
#include "proto/security/credential.h"
#include "proto/opcodes.h"
#include "proto/security/senders.h"

static const char *opcodes_path;

static void
test_every_opcode_has_one_row(void **state)
{
	FILE *file = fopen(opcodes_path, "r");
	size_t opcode_nr = 0, row_nr = 0;
	char line[256], name[64];

	assert_non_null(file);
	while (fgets(line, sizeof(line), file) != NULL) {
		size_t found = 0;

		if (strncmp(line, "\tOPC_", 5) != 0 || sscanf(line, " %63[A-Z_]", name) != 1 ||
		    strcmp(name, "OPC_DTX_END") == 0) /* the end of a range */
			continue;
		for (const struct sender_row *row = sender_rows; row->name != NULL; row++)
			found += strcmp(row->name, name) == 0;
		if (found != 1)
			fail_msg("%s has %zu rows in senders.c", name, found);
		opcode_nr++;
	}
	fclose(file);
	for (; sender_rows[row_nr].name != NULL; row_nr++)
		assert_ptr_equal(sender_row_of(sender_rows[row_nr].opc), &sender_rows[row_nr]);
	assert_int_equal(row_nr, opcode_nr);
	assert_int_equal(sender_least_role(OPC_MS_JOIN), RPC_MEMBER);
	assert_int_equal(sender_least_role(OPC_MS_NODE_RENEW), RPC_AGENT);
	assert_true(sender_least_role(OPC_DTX_END) < 0);
}

static void
refused(const Mgmt__Credential *cred, const struct mac_key *system, uint64_t now_s,
	const char *words)
{
	const char *why = "";

	assert_int_equal(credential_verify(cred, system, now_s, &why), -DER_NO_PERM);
	if (strstr(why, words) == NULL)
		fail_msg("'%s' is not in: %s", words, why);
}

static void
test_credential(void **state)
{
	enum { NOW_S = 1000000, EXPIRES_S = NOW_S + 5000 };
	const struct mac_key system = {.bytes = {1}}, other = {.bytes = {2}};
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT, bad;
	char *groups[] = {"a@", "wheel@"};
	uint8_t sig[MAC_BYTES];
	struct mac_key agent;
	const char *why;

	cred.user = "alice@";
	cred.groups = groups;
	cred.n_groups = 1;
	cred.made_s = NOW_S;
	refused(NULL, &system, NOW_S, "none");
	refused(&cred, &system, NOW_S, "not signed");
	assert_int_equal(key_of_agent(&system, EXPIRES_S, &agent), 0);
	assert_int_equal(credential_sign(&cred, &agent, sig), 0);
	assert_int_equal(credential_verify(&cred, &system, NOW_S + CREDENTIAL_LIFE_S, &why), 0);
	refused(&cred, &system, NOW_S + CREDENTIAL_LIFE_S + 1, "expired");
	refused(&cred, &system, NOW_S - CREDENTIAL_LIFE_S - 1, "clock");
	refused(&cred, &other, NOW_S, "signature");
	for (int field = 0; field < 4; field++) {
		bad = cred;
		bad.user = field == 0 ? "root@" : bad.user;
		bad.n_groups += field == 1;
		bad.made_s += field == 2;
		bad.key_expires_s += field == 3;
		refused(&bad, &system, NOW_S, "signature");
	}
	cred.made_s = EXPIRES_S;
	assert_int_equal(credential_sign(&cred, &agent, sig), 0);
	refused(&cred, &system, EXPIRES_S, "certificate");
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_every_opcode_has_one_row),
	    cmocka_unit_test(test_credential),
	};

	opcodes_path = argc > 1 ? argv[1] : "opcodes.h";
	return cmocka_run_group_tests(tests, NULL, NULL);
}
