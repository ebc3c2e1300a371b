/* Client nodes hold handles; a handle that none holds is an orphan until it is closed. */
#include "proto/session.h"
#include "server/mgmt/state/state_fence.h"
#include "server/mgmt/state/tests/test_state.h"

static const uint8_t N1[16] = {0x51};
static const uint8_t N2[16] = {0x52};
static const uint8_t PH[16] = {0x61}; /* a pool handle */
static const uint8_t CH[16] = {0x62}; /* a container handle opened by it */

/* The second state goes through a snapshot after every command. */
static uint64_t
commit(struct twin *t, const Ms__Cmd *cmd)
{
	uint64_t nr = 0;

	assert_int_equal(apply(t, cmd, cmd->kind == MS_CMD_ORPHANS_CLOSE ? &nr : NULL), 0);
	through_snapshot(t);
	compare(t);
	return nr;
}

/* N1 opens PH and CH. */
static void
leased(struct twin *t)
{
	Mgmt__PoolConnectReq connect = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__ContOpenReq open = MGMT__CONT_OPEN_REQ__INIT;
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT;
	uint8_t buf[128];
	Ms__Cmd cmd;

	furnished(t);
	cred.user = "joe@";
	connect.cred = &cred;
	connect.flags = DAOS_PC_RW;
	open.flags = DAOS_COO_RW;
	start(&cmd, t, MS_CMD_POOL_CONNECT);
	bytes16(&cmd.pool, P1);
	bytes16(&cmd.node, N1);
	bytes16(&connect.handle, PH);
	PUT_REQ(&cmd, &connect, buf);
	commit(t, &cmd);
	cmd.kind = MS_CMD_CONT_OPEN;
	bytes16(&cmd.cont, C1);
	bytes16(&open.pool_handle, PH);
	bytes16(&open.handle, CH);
	PUT_REQ(&cmd, &open, buf);
	commit(t, &cmd);
}

static void
hold(struct twin *t, const uint8_t *node, const uint8_t *handle, bool yes)
{
	Mgmt__NodeHoldReq req = MGMT__NODE_HOLD_REQ__INIT;
	uint8_t buf[128];
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_NODE_HOLD);
	bytes16(&cmd.node, node);
	bytes16(yes ? &req.hold : &req.release, handle);
	PUT_REQ(&cmd, &req, buf);
	commit(t, &cmd);
}

static void
expire(struct twin *t, const uint8_t *node)
{
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_NODE_EXPIRE);
	bytes16(&cmd.node, node);
	commit(t, &cmd);
}

static uint64_t
close_orphans(struct twin *t, uint64_t seq)
{
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_ORPHANS_CLOSE);
	cmd.number = seq;
	return commit(t, &cmd);
}

static void
test_last_holder(void **state)
{
	struct twin *t = *state;

	leased(t);
	hold(t, N2, PH, true);
	hold(t, N2, CH, true);
	expire(t, N1);
	assert_null(state_node(t->b, N1));
	assert_int_equal(close_orphans(t, UINT64_MAX), 0);
	expire(t, N2);
	assert_int_equal(cont_destroy(t, P1, C1, false), -DER_BUSY);
	assert_int_equal(close_orphans(t, UINT64_MAX), 2);
	assert_null(state_handle(t->b, PH));
	assert_int_equal(cont_destroy(t, P1, C1, false), 0);
}

/* An orphan that was held again in between waits again. */
static void
test_held_again(void **state)
{
	struct twin *t = *state;
	uint64_t seq;

	leased(t);
	hold(t, N1, CH, false);
	seq = t->a->orphan_seq;
	hold(t, N2, CH, true);
	assert_int_equal(close_orphans(t, seq), 0);
	hold(t, N1, CH, false); /* a repetition */
	assert_int_equal(close_orphans(t, UINT64_MAX), 0);
	hold(t, N2, CH, false);
	assert_int_equal(close_orphans(t, seq), 0);
	assert_int_equal(close_orphans(t, t->a->orphan_seq), 1);
	assert_null(state_handle(t->b, CH));
	assert_non_null(state_handle(t->b, PH));
}

static void
test_without_lease(void **state)
{
	struct twin *t = *state;

	furnished(t);
	hold(t, N1, H1, true);
	hold(t, N1, CH, true); /* not open */
	assert_null(state_node(t->b, N1));
	hold(t, N1, H1, false);
	assert_int_equal(close_orphans(t, UINT64_MAX), 0);
	assert_non_null(state_handle(t->b, H1));
}

static void
test_destroyed_pool(void **state)
{
	struct twin *t = *state;

	leased(t);
	hold(t, N1, CH, false);
	assert_int_equal(pool_destroy(t, P1, true, true), 0);
	assert_int_equal(t->a->nodes.nr, 0);
	assert_true(list_empty(&t->a->orphans));
}

/* A session ends with its node's lease, is fenced when wanted, and is forgotten later. */
static void
test_session(void **state)
{
	const uint64_t session = session_of_random(0x1234);
	struct twin *t = *state;
	Ms__Cmd open, cmd;
	uuid_t uuid;

	leased(t);
	session_uuid(C1, session, uuid);
	start(&open, t, MS_CMD_SESSION_OPEN);
	bytes16(&open.handle, CH);
	bytes16(&open.node, N2);
	open.number = session;
	commit(t, &open);
	assert_non_null(state_handle_or_session(t->b, uuid));
	assert_null(state_handle(t->b, uuid));
	start(&cmd, t, MS_CMD_SESSION_IDLE);
	bytes16(&cmd.handle, uuid);
	cmd.number = true;
	commit(t, &cmd);
	assert_true(state_handle_or_session(t->b, uuid)->idle);
	expire(t, N2);
	close_orphans(t, UINT64_MAX);
	assert_true(state_fence(t->b, uuid)->ended);
	assert_int_equal(state_fence(t->b, uuid)->fenced_at, 0);
	assert_int_equal(apply(t, &open, NULL), -DER_NONEXIST);

	start(&cmd, t, MS_CMD_SESSION_FENCE);
	bytes16(&cmd.handle, uuid);
	commit(t, &cmd);
	assert_int_equal(state_fence(t->b, uuid)->fenced_at, t->b->sys_version);
	start(&cmd, t, MS_CMD_ENDED_FORGET);
	cmd.number = state_fence(t->b, uuid)->ended_ms - 1;
	commit(t, &cmd);
	assert_non_null(state_fence(t->b, uuid));
	cmd.number += 2;
	commit(t, &cmd);
	assert_null(state_fence(t->b, uuid));
}

int
nodes_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_last_holder, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_held_again, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_without_lease, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_destroyed_pool, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_session, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
