/* Withdrawing a key closes the handles that it has opened or held, and no others. */
#include "net/rpc/key.h"
#include "server/mgmt/state/records/keys.h"
#include "server/mgmt/state/state_fence.h"
#include "server/mgmt/state/tests/test_state.h"

static const uint8_t N1[16] = {0x51}, N2[16] = {0x52}, PH1[16] = {0x61}, PH2[16] = {0x62};
enum { S1 = 1000, S2 = 2000, S3 = 3000 };
#define ID(serial) ((uint64_t)(serial) << 32)

static int
commit(struct twin *t, Ms__Cmd *cmd, const ProtobufCMessage *req)
{
	uint8_t buf[256];
	int rc;

	cmd->req = (ProtobufCBinaryData){
	    .data = buf, .len = req != NULL ? protobuf_c_message_pack(req, buf) : 0};
	rc = apply(t, cmd, NULL);
	cmd->req = (ProtobufCBinaryData){0};
	through_snapshot(t);
	compare(t);
	return rc;
}

static int
key_set(struct twin *t, uint64_t id, bool revoked, bool suspended, uint64_t caller)
{
	Mgmt__Key key = MGMT__KEY__INIT, *list = &key;
	Mgmt__KeysReq req = MGMT__KEYS_REQ__INIT;
	Ms__Cmd cmd;

	key.id = id;
	key.revoked = revoked;
	key.suspended = suspended;
	req.keys = &list;
	req.n_keys = 1;
	req.caller = caller;
	start(&cmd, t, MS_CMD_KEYS_SET);
	return commit(t, &cmd, &req.base);
}

static int
open_as(struct twin *t, const uint8_t *node, const uint8_t *handle, uint32_t serial, bool resume)
{
	Mgmt__PoolConnectReq req = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT;
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_POOL_CONNECT);
	bytes16(&cmd.pool, P1);
	bytes16(&cmd.node, node);
	bytes16(&req.handle, handle);
	cmd.key = serial;
	cred.user = "joe@";
	req.flags = DAOS_PC_RW;
	req.cred = &cred;
	req.resume = resume;
	return commit(t, &cmd, &req.base);
}

/* Without a handle, it only states the node's key. */
static void
hold_as(struct twin *t, const uint8_t *node, const uint8_t *handle, uint32_t serial, bool yes)
{
	Mgmt__NodeHoldReq req = MGMT__NODE_HOLD_REQ__INIT;
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_NODE_HOLD);
	bytes16(&cmd.node, node);
	if (handle != NULL)
		bytes16(yes ? &req.hold : &req.release, handle);
	cmd.key = serial;
	assert_int_equal(commit(t, &cmd, &req.base), 0);
}

static void
lapse(struct twin *t, const uint8_t *node)
{
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_NODE_EXPIRE);
	bytes16(&cmd.node, node);
	assert_int_equal(commit(t, &cmd, NULL), 0);
	start(&cmd, t, MS_CMD_ORPHANS_CLOSE);
	cmd.number = UINT64_MAX;
	assert_int_equal(commit(t, &cmd, NULL), 0);
}

static struct twin *
two_nodes(void **state)
{
	furnished(*state);
	assert_int_equal(open_as(*state, N1, PH1, S1, false), 0);
	assert_int_equal(open_as(*state, N2, PH2, S2, false), 0);
	return *state;
}

static void
only_its_handles_end(void **state)
{
	struct twin *t = two_nodes(state);
	uint64_t version = t->a->sys_version;

	assert_int_equal(key_set(t, ID(S1), false, true, 0), 0);
	assert_null(state_handle(t->a, PH1));
	assert_null(state_lapsed(t->a, PH1));
	assert_non_null(state_handle(t->a, PH2));
	assert_true(state_pool(t->a, P1)->revoked_at > version);
	assert_int_equal(open_as(t, N1, PH1, S1, false), -DER_NO_PERM);
	assert_int_equal(key_set(t, ID(S1), false, false, 0), 0);
	assert_int_equal(open_as(t, N1, PH1, S1, false), 0);

	assert_int_equal(key_set(t, ID(S1), true, false, 0), 0);
	assert_int_equal(key_set(t, ID(S1), false, false, 0), 0);
	assert_int_equal(open_as(t, N1, PH1, S1, false), -DER_NO_PERM);
}

static void
a_handle_that_it_once_held_ends(void **state)
{
	struct twin *t = two_nodes(state);

	hold_as(t, N1, PH2, S1, true);
	hold_as(t, N1, PH2, S1, false);
	hold_as(t, N2, NULL, S2, true);
	assert_int_equal(key_set(t, ID(S1), true, false, 0), 0);
	assert_null(state_handle(t->a, PH2));
}

static void
a_lapsed_handle_remembers_its_keys(void **state)
{
	struct twin *t = two_nodes(state);

	lapse(t, N1);
	assert_int_equal(open_as(t, N2, PH1, S2, true), 0);
	lapse(t, N2);
	assert_int_equal(key_set(t, ID(S1), true, false, 0), 0);
	assert_int_equal(open_as(t, N2, PH1, S2, true), -DER_NO_HDL);
	assert_int_equal(open_as(t, N2, PH2, S2, true), 0);
}

static void
a_node_changes_its_key(void **state)
{
	struct twin *t = two_nodes(state);

	hold_as(t, N1, NULL, S3, true);
	assert_int_equal(key_set(t, ID(S1), true, false, 0), 0);
	assert_non_null(state_handle(t->a, PH1));
	assert_int_equal(key_set(t, ID(S3), true, false, 0), 0);
	assert_null(state_handle(t->a, PH1));
}

static void
keys_without_serial_end_with_the_first_agent(void **state)
{
	struct twin *t = *state;

	furnished(t);
	assert_int_equal(open_as(t, N1, PH1, 0, false), 0);
	assert_int_equal(open_as(t, N2, PH2, 0, false), 0);
	hold_as(t, N2, NULL, S2, true);
	assert_int_equal(key_set(t, ID(S3) | KEY_ID_ADMIN, true, false, 0), 0);
	assert_false(state_serial_withdrawn(t->a, 0));
	assert_int_equal(key_set(t, ID(S1), true, false, 0), 0);
	assert_true(state_serial_withdrawn(t->a, 0));
	assert_null(state_handle(t->a, PH1));
	assert_non_null(state_handle(t->a, PH2));
	assert_int_equal(open_as(t, N2, PH1, S2, true), 0);
}

static void
one_administrator_remains(void **state)
{
	const uint64_t one = ID(S1) | KEY_ID_ADMIN, other = ID(S2) | KEY_ID_ADMIN;
	struct twin *t = *state;

	assert_int_equal(key_set(t, one, true, false, other), 0);
	assert_int_equal(key_set(t, other, true, false, one), -DER_NO_PERM);
	assert_false(state_key_withdrawn(state_key(t->a, other)));
}

static void
serials_are_distinct(void **state)
{
	static const uint64_t ids[] = {ID(UINT32_MAX), ID(UINT32_MAX) + 2, ID(1),
				       ID(KEY_SERIAL_MIN)};
	struct twin *t = *state;

	for (uint32_t i = 0; i < 4; i++)
		assert_int_equal(key_set(t, ids[i], i == 2, false, 0), 0);
	for (uint32_t i = 0; i < 4; i++) {
		const struct st_key *key = state_key(t->a, ids[i]);
		uint64_t number = key_number_make(key->serial, UINT32_MAX + 5ull);

		assert_int_equal(key->id, ids[i]);
		assert_int_equal(state_serial_withdrawn(t->a, key_serial(number)), i == 2);
		assert_int_equal(key_expiry_s(number), UINT32_MAX);
	}
	assert_int_equal(key_serial(key_number_make(0, 253402300799)), 0); /* the year 9999 */
}

static int
system_key_set(struct twin *t, uint64_t check)
{
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_SYS_KEY_CHANGED);
	cmd.key_check = check;
	return commit(t, &cmd, NULL);
}

static void
another_system_key_ends_all_handles(void **state)
{
	struct twin *t = two_nodes(state);
	uint64_t version;

	lapse(t, N1);
	t->a->key_check = t->b->key_check = 7;
	assert_int_equal(system_key_set(t, 7), -DER_ALREADY);
	assert_non_null(state_lapsed(t->a, PH1));
	assert_non_null(state_handle(t->a, PH2));

	version = t->a->sys_version;
	assert_int_equal(system_key_set(t, 8), 0);
	assert_null(state_handle(t->a, PH2));
	assert_int_equal(open_as(t, N1, PH1, S1, true), -DER_NO_HDL);
	assert_true(state_pool(t->a, P1)->revoked_at > version);

	assert_int_equal(open_as(t, N2, PH2, S2, false), 0);
	assert_int_equal(system_key_set(t, 8), -DER_ALREADY);
	assert_non_null(state_handle(t->a, PH2));
}

int
keys_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(only_its_handles_end, setup, teardown),
	    cmocka_unit_test_setup_teardown(a_handle_that_it_once_held_ends, setup, teardown),
	    cmocka_unit_test_setup_teardown(a_lapsed_handle_remembers_its_keys, setup, teardown),
	    cmocka_unit_test_setup_teardown(a_node_changes_its_key, setup, teardown),
	    cmocka_unit_test_setup_teardown(keys_without_serial_end_with_the_first_agent, setup,
					    teardown),
	    cmocka_unit_test_setup_teardown(one_administrator_remains, setup, teardown),
	    cmocka_unit_test_setup_teardown(serials_are_distinct, setup, teardown),
	    cmocka_unit_test_setup_teardown(another_system_key_ends_all_handles, setup, teardown),
	};

	return cmocka_run_group_tests_name("keys", tests, NULL, NULL);
}
