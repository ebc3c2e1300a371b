/*
 * The state machine alone: commands give what they should, equal commands give equal snapshots, a
 * snapshot restored is the same state, repeated commands are executed once, nonsense does no harm.
 * Here is what the tests in test_state_*.c share.
 */
#include "server/mgmt/state/tests/test_state.h"

void
compare(struct twin *t)
{
	void *x;
	void *y;
	size_t xl;
	size_t yl;

	assert_int_equal(state_snapshot(t->a, &x, &xl), 0);
	assert_int_equal(state_snapshot(t->b, &y, &yl), 0);
	assert_int_equal(xl, yl);
	assert_memory_equal(x, y, xl);
	free(x);
	free(y);
}

void
through_snapshot(struct twin *t)
{
	struct state *st;
	void *buf;
	size_t len;

	assert_int_equal(state_snapshot(t->b, &buf, &len), 0);
	assert_int_equal(state_restore(buf, len, &st), 0);
	free(buf);
	state_destroy(t->b);
	t->b = st;
}

int
apply(struct twin *t, const Ms__Cmd *cmd, uint64_t *ret_number)
{
	size_t len = ms__cmd__get_packed_size(cmd);
	uint8_t *buf = malloc(len + 1);
	void *ra = NULL;
	void *rb = NULL;
	size_t la = 0;
	size_t lb = 0;
	int rc;

	ms__cmd__pack(cmd, buf);
	rc = state_apply(t->a, buf, len, &ra, &la);
	assert_int_equal(state_apply(t->b, buf, len, &rb, &lb), rc);
	assert_true(state_check(t->a, 0));
	assert_int_equal(la, lb);
	if (la != 0)
		assert_memory_equal(ra, rb, la);
	if (ret_number != NULL && rc == 0) {
		Ms__CmdRep *rep = ms__cmd_rep__unpack(NULL, la, ra);

		assert_non_null(rep);
		*ret_number = rep->number;
		ms__cmd_rep__free_unpacked(rep, NULL);
	}
	free(buf);
	free(ra);
	free(rb);
	if (++t->nr % 7 == 0)
		through_snapshot(t);
	if (t->nr % 5 == 0 && t->nr < 500)
		compare(t);
	return rc;
}

void
start(Ms__Cmd *cmd, struct twin *t, uint32_t kind)
{
	ms__cmd__init(cmd);
	cmd->kind = kind;
	cmd->now_ms = 1000000 + t->nr;
	cmd->now_hlc = 1000 + t->nr;
}

void
bytes16(ProtobufCBinaryData *b, const void *data)
{
	b->data = (uint8_t *)data;
	b->len = 16;
}

int
setup(void **state)
{
	static uint8_t key[CAP_KEY_BYTES] = {1, 2, 3};
	static uint8_t uuid[16] = {0xff};
	struct twin *t = calloc(1, sizeof(*t));
	Ms__Cmd cmd;

	assert_int_equal(state_create(&t->a), 0);
	assert_int_equal(state_create(&t->b), 0);
	start(&cmd, t, MS_CMD_RANK_STATE);
	assert_int_equal(apply(t, &cmd, NULL), -DER_UNINIT);
	start(&cmd, t, MS_CMD_INIT);
	bytes16(&cmd.pool, uuid);
	cmd.blob.data = key;
	cmd.blob.len = sizeof(key);
	cmd.name = "daos_server";
	cmd.user = "uri0";
	cmd.number = 77;
	cmd.features = features_supported();
	assert_int_equal(apply(t, &cmd, NULL), 0);
	assert_int_equal(apply(t, &cmd, NULL), -DER_ALREADY);
	*state = t;
	return 0;
}

int
teardown(void **state)
{
	struct twin *t = *state;

	compare(t);
	state_destroy(t->a);
	state_destroy(t->b);
	free(t);
	return 0;
}

int
join(struct twin *t, uint8_t id, uint32_t rank, const char *uri, uint64_t *ret_rank)
{
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	uint8_t uuid[16] = {0xee, id};
	uint8_t buf[512];
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_JOIN);
	bytes16(&req.uuid, uuid);
	req.rank = rank;
	req.uri = (char *)uri;
	req.target_nr = 4;
	req.fault_domain = "/host";
	req.control_addr = "host:1";
	req.incarnation = t->nr;
	req.scm_total = 10 * GIB;
	req.nvme_total = 100 * GIB;
	PUT_REQ(&cmd, &req, buf);
	return apply(t, &cmd, ret_rank);
}

void
joined(struct twin *t)
{
	uint64_t rank;

	assert_int_equal(join(t, 0, MGMT_RANK_NONE, "uri0", &rank), 0);
	assert_int_equal(rank, 0);
	assert_int_equal(join(t, 1, 1, "uri1", &rank), 0);
	assert_int_equal(join(t, 2, MGMT_RANK_NONE, "uri2", &rank), 0);
	assert_int_equal(rank, 2);
}

/* The default properties of a pool or container that belongs to joe@ and staff@. */
static void
joes_props(bool is_cont, struct blob *ret_props)
{
	Mgmt__Prop owner = MGMT__PROP__INIT, group = MGMT__PROP__INIT;

	owner.type = is_cont ? DAOS_PROP_CO_OWNER : DAOS_PROP_PO_OWNER;
	group.type = is_cont ? DAOS_PROP_CO_OWNER_GROUP : DAOS_PROP_PO_OWNER_GROUP;
	owner.kind = group.kind = PROP_KIND_STR;
	group.str = "staff@";
	owner.str = "joe@";
	assert_int_equal(
	    prop_complete((Mgmt__Prop *[]){&owner, &group}, 2, is_cont, NULL, ret_props), 0);
}

int
pool_begin_id(struct twin *t, const uint8_t *uuid, const char *label, uint64_t scm,
	      const uint8_t *client, uint64_t seq)
{
	Mgmt__PoolCreateReq req = MGMT__POOL_CREATE_REQ__INIT;
	static uint32_t ranks[] = {0, 1, 2};
	struct blob props = {0};
	uint8_t buf[512];
	Ms__Cmd cmd;
	int rc;

	start(&cmd, t, MS_CMD_POOL_BEGIN);
	cmd.features = t->a->features & features_of(FEATURE_OF_POOL);
	if (client != NULL) {
		bytes16(&cmd.client, client);
		cmd.seq = seq;
	}
	bytes16(&req.uuid, uuid);
	req.label = (char *)label;
	req.scm_bytes = scm;
	req.nvme_bytes = GIB;
	joes_props(false, &props);
	cmd.ranks = ranks;
	cmd.n_ranks = 3;
	cmd.blob.data = props.data;
	cmd.blob.len = props.len;
	PUT_REQ(&cmd, &req, buf);
	rc = apply(t, &cmd, NULL);
	blob_fini(&props);
	return rc;
}

int
pool_begin(struct twin *t, const uint8_t *uuid, const char *label, uint64_t scm)
{
	return pool_begin_id(t, uuid, label, scm, NULL, 0);
}

int
pool_cmd(struct twin *t, uint32_t kind, const uint8_t *uuid, int rc)
{
	Ms__Cmd cmd;

	start(&cmd, t, kind);
	bytes16(&cmd.pool, uuid);
	cmd.rc = rc;
	return apply(t, &cmd, NULL);
}

int
pool_destroy(struct twin *t, const uint8_t *uuid, bool force, bool recursive)
{
	Mgmt__PoolDestroyReq req = MGMT__POOL_DESTROY_REQ__INIT;
	uint8_t buf[64];
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_POOL_DESTROY);
	bytes16(&cmd.pool, uuid);
	req.force = force;
	req.recursive = recursive;
	PUT_REQ(&cmd, &req, buf);
	return apply(t, &cmd, NULL);
}

int
reaped(struct twin *t, uint32_t kind, const uint8_t *uuid, uint32_t rank)
{
	Ms__Cmd cmd;

	start(&cmd, t, kind);
	if (kind == MS_CMD_POOL_REAPED)
		bytes16(&cmd.pool, uuid);
	else
		bytes16(&cmd.cont, uuid);
	cmd.ranks = &rank;
	cmd.n_ranks = 1;
	return apply(t, &cmd, NULL);
}

int
connect_pool(struct twin *t, const uint8_t *pool, const uint8_t *handle, uint64_t flags,
	     const char *user)
{
	Mgmt__PoolConnectReq req = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT;
	char *groups[] = {"wheel@", "users@"};
	uint8_t buf[512];
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_POOL_CONNECT);
	bytes16(&cmd.pool, pool);
	bytes16(&req.handle, handle);
	req.flags = flags;
	cred.user = (char *)user;
	cred.group = "staff@";
	cred.machine = "node1";
	cred.groups = groups;
	cred.n_groups = 2;
	req.cred = &cred;
	cmd.number = DAOS_ACL_PERM_POOL_ALL;
	PUT_REQ(&cmd, &req, buf);
	return apply(t, &cmd, NULL);
}

int
close_handle(struct twin *t, uint32_t kind, const uint8_t *handle)
{
	Ms__Cmd cmd;

	start(&cmd, t, kind);
	bytes16(&cmd.handle, handle);
	return apply(t, &cmd, NULL);
}

int
cont_create(struct twin *t, const uint8_t *pool, const uint8_t *uuid, const char *label)
{
	Mgmt__ContCreateReq req = MGMT__CONT_CREATE_REQ__INIT;
	static struct blob props;
	uint8_t buf[64];
	Ms__Cmd cmd;

	if (props.data == NULL)
		joes_props(true, &props);
	start(&cmd, t, MS_CMD_CONT_CREATE);
	bytes16(&cmd.pool, pool);
	bytes16(&req.uuid, uuid);
	cmd.name = (char *)label;
	cmd.blob.data = props.data;
	cmd.blob.len = props.len;
	PUT_REQ(&cmd, &req, buf);
	return apply(t, &cmd, NULL);
}

int
cont_open(struct twin *t, const uint8_t *pool, const uint8_t *cont, const uint8_t *ph,
	  const uint8_t *handle, uint64_t flags)
{
	Mgmt__ContOpenReq req = MGMT__CONT_OPEN_REQ__INIT;
	uint8_t buf[128];
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_CONT_OPEN);
	bytes16(&cmd.pool, pool);
	bytes16(&cmd.cont, cont);
	bytes16(&req.pool_handle, ph);
	bytes16(&req.handle, handle);
	req.flags = flags;
	cmd.number = 3;
	PUT_REQ(&cmd, &req, buf);
	return apply(t, &cmd, NULL);
}

int
cont_destroy(struct twin *t, const uint8_t *pool, const uint8_t *cont, bool force)
{
	Mgmt__ContDestroyReq req = MGMT__CONT_DESTROY_REQ__INIT;
	uint8_t buf[64];
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_CONT_DESTROY);
	bytes16(&cmd.pool, pool);
	bytes16(&cmd.cont, cont);
	req.force = force;
	PUT_REQ(&cmd, &req, buf);
	return apply(t, &cmd, NULL);
}

void
furnished(struct twin *t)
{
	joined(t);
	assert_int_equal(pool_begin(t, P1, "tank", GIB), 0);
	assert_int_equal(pool_cmd(t, MS_CMD_POOL_READY, P1, 0), 0);
	assert_int_equal(connect_pool(t, P1, H1, DAOS_PC_RW, "joe@"), 0);
	assert_int_equal(cont_create(t, P1, C1, "home"), 0);
	assert_int_equal(cont_create(t, P1, C2, ""), 0);
}

int
main(void)
{
	int failed = 0;

	log_set_mask("NONE");
	failed += ranks_tests();
	failed += pools_tests();
	failed += log_tests();
	failed += access_tests();
	failed += nodes_tests();
	failed += news_tests();
	failed += history_tests();
	failed += kept_tests() + keys_tests();
	failed += target_tests();
	failed += seats_tests();
	failed += old_rules_tests();
	return failed;
}
