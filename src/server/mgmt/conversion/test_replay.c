/*
 * Random logs of each old release give the states that releases 7.0.0, 8.0.0 and 10.0.0 compute
 * from them. The hashes come from this program, built in the trees of those releases. They must
 * never change. The logs with failures reach the rules of recovery that the other logs miss.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_cont.h>
#include <daos_errno.h>
#include <daos_pool.h>

#include "base/hash.h"
#include "base/log.h"
#include "proto/default_redundancy.h"
#include "proto/msg.h"
#include "proto/rollback.h"
#include "proto/session.h"
#include "server/mgmt/apply/args.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_rebuild.h"

enum { RANK_NR = 6, LOG_NR = 60, FAILURE_LOG_NR = 600, COMMAND_NR = 120, SECOND = 1000 };

static const struct {
	uint64_t features, hash;
} releases[] = {
    {0, 0x14d4b79a977d67b6},                  /* 384feaa and 750b0af9 */
    {0xab00f07013031, 0xaba3bc7555dd5874},    /* 5e59c7e2 */
    {0x43abf3f0f017071, 0x3321dc55ca6726dc},  /* 4.0.0 */
    {0x4fabfff7f2170f1, 0x0e48fd8e4fdf798b},  /* 5.0.0 */
    {0xffeffffffe770f1, 0x4219ec2df56c5937},  /* 6.0.0 */
    {0x1ffeffffffe770f1, 0xa6c19b93c106686c}, /* 7.0.0, whose pool is older */
};
static const uuid_t pool_id = {1}, node_id = {2};

struct log {
	struct state *st;
	uint64_t random, now_ms, hash;
};

static uint32_t
draw(struct log *l, uint32_t nr)
{
	return hash_u64(++l->random) % nr;
}

static void
commit(struct log *l, Ms__Cmd *cmd, uint32_t kind, const ProtobufCMessage *req)
{
	uint8_t packed_req[512], packed[2048];
	void *reply = NULL, *snapshot;
	size_t len;
	int rc;

	l->now_ms += draw(l, 40) == 0 ? 4000 * SECOND : SECOND;
	cmd->kind = kind;
	cmd->now_ms = cmd->now_hlc = l->now_ms;
	if (req != NULL)
		cmd->req =
		    (ProtobufCBinaryData){protobuf_c_message_pack(req, packed_req), packed_req};
	rc = state_apply(l->st, packed, ms__cmd__pack(cmd, packed), &reply, &len);
	assert_int_equal(state_snapshot(l->st, &snapshot, &len), 0);
	l->hash = hash_bytes(snapshot, len, l->hash + (uint64_t)rc);
	free(snapshot);
	free(reply);
}

static Ms__Cmd
command(struct log *l, uint32_t rank)
{
	const struct st_rank *r = state_rank(l->st, rank);
	Ms__Cmd cmd = MS__CMD__INIT;

	cmd.pool = msg_uuid(pool_id);
	cmd.rank = rank;
	cmd.incarnation = r != NULL ? r->incarnation : 0;
	return cmd;
}

static void
rank_join_with(struct log *l, uint32_t rank, bool replace, uint64_t lacks_from)
{
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	char name[] = {'/', (char)('a' + rank), '\0'};
	const struct st_rank *known = state_rank(l->st, rank);
	uuid_t uuid = {3, rank};
	Ms__Cmd cmd = command(l, rank);

	uuid[2] = known != NULL ? known->uuid[2] + replace : 0;
	cmd.number = lacks_from;
	req.replace = replace;
	req.uuid = msg_uuid(uuid);
	req.rank = rank;
	req.uri = req.fault_domain = req.control_addr = name;
	req.target_nr = 2;
	req.incarnation = l->now_ms;
	req.scm_total = req.nvme_total = 1ull << 40;
	commit(l, &cmd, MS_CMD_JOIN, &req.base);
}

static void
rank_join(struct log *l, uint32_t rank)
{
	rank_join_with(l, rank, false, 0);
}

static void
system_create(struct log *l, uint64_t features, uint64_t pool_features)
{
	static uint8_t key[CAP_KEY_BYTES];
	uint32_t ranks[] = {0, 1, 2, 3, 4};
	Mgmt__PoolCreateReq pool = MGMT__POOL_CREATE_REQ__INIT;
	struct blob props = {0};
	Ms__Cmd cmd = command(l, 0);

	cmd.blob = (ProtobufCBinaryData){sizeof(key), key};
	cmd.features = features;
	commit(l, &cmd, MS_CMD_INIT, NULL);
	for (uint32_t rank = 0; rank < RANK_NR; rank++)
		rank_join(l, rank);
	cmd = command(l, 0);
	cmd.features = pool_features;
	cmd.ranks = ranks;
	cmd.n_ranks = RANK_NR - 1;
	pool.uuid = msg_uuid(pool_id);
	pool.scm_bytes = pool.nvme_bytes = 1 << 30;
	commit(l, &cmd, MS_CMD_POOL_BEGIN, &pool.base);
	commit(l, &cmd, MS_CMD_POOL_READY, NULL);
	for (uint8_t i = 0; i < 2; i++) {
		Mgmt__ContCreateReq cont = MGMT__CONT_CREATE_REQ__INIT;
		const uuid_t uuid = {4, i};

		assert_int_equal(prop_set_num(&props, DAOS_PROP_CO_REDUN_FAC, draw(l, 3)), 0);
		cont.uuid = msg_uuid(uuid);
		cmd = command(l, 0);
		cmd.blob = (ProtobufCBinaryData){props.len, props.data};
		commit(l, &cmd, MS_CMD_CONT_CREATE, &cont.base);
	}
	blob_fini(&props);
}

static void
client_step(struct log *l)
{
	Mgmt__PoolConnectReq connect = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__ContOpenReq open = MGMT__CONT_OPEN_REQ__INIT;
	Mgmt__AttrReq attrs = MGMT__ATTR_REQ__INIT;
	Mgmt__PropSetReq props = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Attr attr = MGMT__ATTR__INIT, *attr_ptr = &attr;
	Mgmt__Prop prop = MGMT__PROP__INIT, *prop_ptr = &prop;
	const uuid_t pool_handle = {5}, cont_handle = {6}, cont = {4}, client = {7, draw(l, 4)};
	const struct {
		uint32_t kind;
		const ProtobufCMessage *req;
	} steps[] = {
	    {MS_CMD_POOL_CONNECT, &connect.base},
	    {MS_CMD_POOL_CONNECT, &connect.base},
	    {MS_CMD_CONT_OPEN, &open.base},
	    {MS_CMD_CONT_OPEN, &open.base},
	    {MS_CMD_POOL_DISCONNECT},
	    {MS_CMD_CONT_CLOSE},
	    {MS_CMD_POOL_ATTR_DEL, &attrs.base},
	    {MS_CMD_POOL_PROP_SET, &props.base},
	    {MS_CMD_NODE_EXPIRE},
	};
	uint32_t i = draw(l, countof(steps));
	Ms__Cmd cmd = command(l, 0);

	connect.handle = open.pool_handle = msg_uuid(pool_handle);
	connect.job = "job";
	open.handle = msg_uuid(cont_handle);
	open.flags = draw(l, 2) == 0 ? DAOS_COO_RO : DAOS_COO_RW;
	attr.name = "missing";
	attrs.attrs = &attr_ptr;
	attrs.n_attrs = props.n_props = 1;
	prop.type = DAOS_PROP_PO_SPACE_RB;
	prop.kind = PROP_KIND_NUM;
	props.props = &prop_ptr;
	cmd.cont = msg_uuid(cont);
	cmd.node = msg_uuid(node_id);
	cmd.handle = msg_uuid(steps[i].kind == MS_CMD_CONT_CLOSE ? cont_handle : pool_handle);
	cmd.client = msg_uuid(client);
	cmd.seq = l->now_ms;
	commit(l, &cmd, steps[i].kind, steps[i].req);
}

static void
rebuild_step(struct log *l, const struct st_pool *pool)
{
	static const uint32_t next[] = {
	    [MOVE_PURGE] = MOVE_COPY, [MOVE_COPY] = MOVE_SWITCH, [MOVE_SWITCH] = MOVE_PURGE};
	Ms__MoveStep step = MS__MOVE_STEP__INIT;
	Ms__Cmd cmd = command(l, 0);
	uint32_t phase = state_rebuild_phase(pool);

	if (phase == MOVE_NONE || phase == MOVE_WAIT)
		return;
	step.map_version = pool->map_version;
	step.phase = state_rebuild_has_goal(pool) ? next[phase] : MOVE_NONE;
	step.width = draw(l, 4);
	cmd.step = &step;
	cmd.rc = draw(l, 12) != 0 ? 0 : draw(l, 2) == 0 ? -DER_NOSPACE : -DER_RF;
	commit(l, &cmd, MS_CMD_MOVE_STEP, NULL);
}

static void
targets_step(struct log *l, uint32_t rank)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	Ms__Cmd cmd = command(l, rank);

	req.op = rank == RANK_NR - 1 ? TARGETS_EXTEND : TARGETS_EXCLUDE + draw(l, 3);
	req.ranks = &rank;
	req.n_ranks = 1;
	req.force = req.revocable = draw(l, 2);
	commit(l, &cmd, MS_CMD_POOL_TARGETS, &req.base);
}

static void
step_draw(struct log *l)
{
	const struct st_pool *pool = state_pool(l->st, pool_id);
	uint32_t rank = draw(l, RANK_NR), choice = draw(l, 20);
	const struct st_target *t = state_target(pool, rank, 0);
	Ms__Cmd cmd = command(l, rank);

	cmd.number = l->now_ms;
	if (choice < 2) {
		commit(l, &cmd, MS_CMD_RANK_DOWN, NULL);
	} else if (choice < 5) {
		rank_join(l, rank);
	} else if (choice < 9 && t != NULL) {
		cmd.number = t->up_ver;
		commit(l, &cmd, MS_CMD_CAUGHT_UP, NULL);
	} else if (choice == 9) {
		commit(l, &cmd, MS_CMD_TARGETS_LEAVE, NULL);
	} else if (choice == 10) {
		targets_step(l, rank);
	} else if (choice == 11 && draw(l, 3) == 0) {
		commit(l, &cmd, MS_CMD_TARGET_FAILED, NULL);
	} else if (choice < 17) {
		rebuild_step(l, pool);
	} else {
		client_step(l);
	}
}

static uint64_t
logs_hash(uint32_t release)
{
	uint64_t hash = 0;

	for (uint32_t i = 0; i < LOG_NR; i++) {
		struct log l = {
		    .random = (uint64_t)i << 32, .now_ms = 1000000 * SECOND, .hash = hash};
		uint32_t of_pool = draw(&l, release < 5 ? release + 1 : release);
		Ms__Cmd cmd;

		assert_int_equal(state_create(&l.st), 0);
		system_create(&l, releases[release].features, releases[of_pool].features);
		for (uint32_t k = 0; k < COMMAND_NR; k++)
			step_draw(&l);
		cmd = command(&l, 0);
		cmd.features = releases[release].features & ~releases[of_pool].features;
		commit(&l, &cmd, MS_CMD_POOL_UPGRADE, NULL);
		state_destroy(l.st);
		hash = l.hash;
	}
	return hash;
}

static void
test_old_logs_give_the_states_of_release_7(void **state)
{
	for (uint32_t i = 0; i < countof(releases); i++)
		assert_int_equal(logs_hash(i), releases[i].hash);
}

static void
steps_draw(struct log *l)
{
	for (uint32_t k = 0; k < COMMAND_NR; k++) {
		uint32_t rank = draw(l, RANK_NR);
		Ms__Cmd cmd = command(l, 0);

		step_draw(l);
		cmd.ranks = &rank;
		cmd.n_ranks = 1;
		if (draw(l, 30) == 0)
			commit(l, &cmd, MS_CMD_RANK_REMOVE, NULL);
	}
}

/* Release 8 converts or upgrades the system of each release, and later upgrades its pool. */
static void
test_upgraded_logs_give_the_states_of_release_8(void **state)
{
	const uint64_t level_8 = 0x3ffeffffffe770f1;
	const uint32_t release_nr = countof(releases);
	uint64_t hash = 0;

	for (uint32_t i = 0; i < 4 * LOG_NR; i++) {
		struct log l = {
		    .random = (uint64_t)i << 32, .now_ms = 1000000 * SECOND, .hash = hash};
		const uint32_t release = i % 2 == 0 ? release_nr - 1 : draw(&l, release_nr);
		const uint64_t features = releases[release].features;
		Ms__Cmd cmd;

		assert_int_equal(state_create(&l.st), 0);
		system_create(&l, features,
			      i % 4 == 0 ? features : releases[draw(&l, release + 1)].features);
		steps_draw(&l);
		cmd = command(&l, 0);
		cmd.features = level_8 & ~features;
		commit(&l, &cmd, MS_CMD_SYS_UPGRADE, NULL);
		steps_draw(&l);
		cmd.features = level_8 & ~state_pool(l.st, pool_id)->features;
		commit(&l, &cmd, MS_CMD_POOL_UPGRADE, NULL);
		steps_draw(&l);
		state_destroy(l.st);
		hash = l.hash;
	}
	assert_int_equal(hash, 0x43771a04087a14c0);
}

/* --- logs with failures --- */

static void
storage_revert(struct log *l, uint32_t rank)
{
	uint64_t mark = l->now_ms, epoch = l->now_ms - (uint64_t)draw(l, 30) * SECOND;
	Ms__Cmd cmd = command(l, rank);

	/* Only a recovery of the service sets this field. */
	state_rank(l->st, draw(l, RANK_NR))->diverged_at = draw(l, 2);
	cmd.marks = &mark;
	cmd.n_marks = 1;
	cmd.kind = MS_CMD_STORAGE_OUTDATED;
	storage_outdated_args_set(
	    &cmd, (struct storage_outdated_args){epoch, draw(l, 4) != 0 ? MARK_SPARING : 0});
	commit(l, &cmd, cmd.kind, NULL);
	mark++;
	cmd.ranks = &rank;
	cmd.n_ranks = 1;
	commit(l, &cmd, MS_CMD_STORAGE_MARKS, NULL);
}

static void
loss_accept(struct log *l)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop prop = MGMT__PROP__INIT, *prop_ptr = &prop;
	const uuid_t cont = {4, draw(l, 2)};
	Ms__Cmd cmd = command(l, 0);

	prop.type = DAOS_PROP_CO_STATUS;
	prop.kind = PROP_KIND_NUM;
	req.props = &prop_ptr;
	req.n_props = 1;
	cmd.cont = msg_uuid(cont);
	commit(l, &cmd, MS_CMD_CONT_PROP_SET, &req.base);
}

static void
storage_replace(struct log *l, uint32_t rank)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	Ms__Cmd cmd = command(l, rank);

	req.op = TARGETS_REPLACE;
	commit(l, &cmd, MS_CMD_POOL_TARGETS, &req.base);
}

/* Take the rebuild some phases further. A step may also skip a group, begin a batch or fail. */
static void
rebuild_run(struct log *l, const struct st_pool *pool)
{
	uint32_t held[] = {draw(l, 4), 1U << draw(l, RANK_NR)}, choice = draw(l, 8);
	Ms__MoveStep step = MS__MOVE_STEP__INIT;
	Ms__Cmd cmd = command(l, 0);

	for (uint32_t nr = draw(l, 6); nr > 0; nr--)
		rebuild_step(l, pool);
	if (choice > 2 || state_rebuild_phase(pool) != MOVE_COPY)
		return;
	step.map_version = pool->map_version;
	step.held = held;
	step.n_held = choice == 0 && state_rebuild_may_skip(pool) ? 2 : 0;
	step.part_end = pool->move.part_end + 1000;
	cmd.rc = choice == 1 ? -DER_NOSPACE : 0;
	cmd.step = &step;
	commit(l, &cmd, MS_CMD_MOVE_STEP, NULL);
}

/* A log draws from `calm` further steps that only repair, so that some logs recover in between. */
static void
failure_draw(struct log *l, uint32_t calm)
{
	static const uint32_t kinds[] = {
	    MS_CMD_RANK_DOWN,     MS_CMD_RANK_DOWN,     MS_CMD_RANK_DOWN,
	    MS_CMD_RANK_DOWN,     MS_CMD_TARGETS_LEAVE, MS_CMD_TARGETS_LEAVE,
	    MS_CMD_TARGETS_LEAVE, MS_CMD_TARGET_FAILED, MS_CMD_TARGET_OUT,
	    MS_CMD_TARGET_BACK,   MS_CMD_TARGET_ANEW,   MS_CMD_ABSENCE_CONFIRM};
	enum { KIND_NR = countof(kinds) };
	const struct st_pool *pool = state_pool(l->st, pool_id);
	const uint32_t rank = draw(l, RANK_NR), choice = draw(l, KIND_NR + 10 + calm);
	const struct st_target *t = state_target(pool, rank, draw(l, 2));
	Ms__Cmd cmd = command(l, rank);

	if (choice < KIND_NR) {
		const uint32_t kind = kinds[choice];

		cmd.known_map_version = pool->map_version;
		cmd.state = draw(l, 2) + (kind == MS_CMD_ABSENCE_CONFIRM);
		if (kind != MS_CMD_TARGET_ANEW && kind != MS_CMD_ABSENCE_CONFIRM)
			cmd.number = l->now_ms;
		commit(l, &cmd, kind, NULL);
	} else if (choice < KIND_NR + 3) {
		targets_step(l, rank);
	} else if (choice == KIND_NR + 3) {
		storage_revert(l, rank);
	} else if (choice == KIND_NR + 4) {
		loss_accept(l);
	} else if (choice == KIND_NR + 5) {
		storage_replace(l, rank);
	} else if (choice == KIND_NR + 6) {
		rank_join_with(l, rank, draw(l, 2), l->now_ms);
	} else if (choice % 3 == 0) {
		rank_join(l, rank);
	} else if (choice % 3 == 1 && t != NULL) {
		cmd.number = t->up_ver;
		cmd.state = draw(l, 6) == 0 ? RESYNC_BLOCKED + draw(l, 2) : RESYNC_DONE;
		commit(l, &cmd, MS_CMD_CAUGHT_UP, NULL);
	} else {
		rebuild_run(l, pool);
	}
}

static void
test_logs_with_failures_give_the_states_of_release_8(void **state)
{
	const uint32_t release_nr = countof(releases);
	uint64_t hash = 0;

	for (uint32_t i = 0; i < FAILURE_LOG_NR; i++) {
		struct log l = {
		    .random = (uint64_t)i << 32, .now_ms = 1000000 * SECOND, .hash = hash};
		const uint32_t release = i % release_nr, calm = 6 << draw(&l, 4);
		const uint32_t of_pool = draw(&l, 2) == 0 ? release : draw(&l, release + 1);

		assert_int_equal(state_create(&l.st), 0);
		system_create(&l, releases[release].features, releases[of_pool].features);
		for (uint32_t k = 0; k < COMMAND_NR; k++)
			failure_draw(&l, calm);
		state_destroy(l.st);
		hash = l.hash;
	}
	assert_int_equal(hash, 0x00716637821ceab5);
}

/* --- logs of releases 9 and 10 --- */

static const uuid_t posix_id = {4, 2}, own_pool_handle = {8}, own_cont_handle = {9};

/* Add a POSIX container whose rd_fac is a default, and give the pool a default that can grow. */
static void
defaults_add(struct log *l)
{
	Mgmt__ContCreateReq req = MGMT__CONT_CREATE_REQ__INIT;
	struct st_pool *pool = state_pool(l->st, pool_id);
	struct blob props = {0};
	Ms__Cmd cmd = command(l, 0);

	for (uint32_t i = 0; i < 2; i++) /* as if the pool had begun with four ranks */
		state_target(pool, 4, i)->in_ver = 2;
	assert_int_equal(prop_set_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 1), 0);
	assert_int_equal(prop_set_num(&pool->props, PROP_PO_DEFAULT_RD_FAC, 1), 0);
	assert_int_equal(prop_set_num(&props, DAOS_PROP_CO_REDUN_FAC, 1), 0);
	assert_int_equal(prop_set_num(&props, PROP_CO_DEFAULT_RD_FAC, 1), 0);
	assert_int_equal(prop_set_num(&props, DAOS_PROP_CO_LAYOUT_TYPE, DAOS_PROP_CO_LAYOUT_POSIX),
			 0);
	req.uuid = msg_uuid(posix_id);
	cmd.blob = (ProtobufCBinaryData){props.len, props.data};
	commit(l, &cmd, MS_CMD_CONT_CREATE, &req.base);
	blob_fini(&props);
}

/* Take a step whose rule release 10 has changed, or that only release 9 has taken. */
static void
release_9_step(struct log *l)
{
	Mgmt__PoolConnectReq connect = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__ContOpenReq open = MGMT__CONT_OPEN_REQ__INIT;
	Mgmt__PropSetReq props = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop prop = MGMT__PROP__INIT, *prop_ptr = &prop;
	const struct st_cont *cont = state_cont(state_pool(l->st, pool_id), posix_id);
	const uint32_t choice = draw(l, 40);
	Ms__Cmd cmd = command(l, 0);

	cmd.cont = msg_uuid(posix_id);
	cmd.user = draw(l, 4) != 0 ? "root@" : "ann@";
	if (choice < 8) {
		connect.handle = msg_uuid(own_pool_handle);
		connect.flags = DAOS_PC_RW;
		commit(l, &cmd, MS_CMD_POOL_CONNECT, &connect.base);
	} else if (choice < 18) {
		open.pool_handle = msg_uuid(own_pool_handle);
		open.handle = msg_uuid(own_cont_handle);
		open.flags = DAOS_COO_RO | (draw(l, 2) == 0 ? COO_SNAPSHOTS : 0);
		open.resume = state_handle(l->st, own_cont_handle) != NULL;
		commit(l, &cmd, MS_CMD_CONT_OPEN, &open.base);
	} else if (choice < 24) {
		cmd.kind = MS_CMD_SESSION_OPEN;
		cmd.handle = msg_uuid(own_cont_handle);
		session_open_args_set(&cmd,
				      (struct session_open_args){SESSION_MAY_DELAY | l->now_ms});
		commit(l, &cmd, cmd.kind, NULL);
	} else if (choice < 32) {
		cmd.kind = MS_CMD_CONT_ALLOC_OIDS;
		alloc_oids_args_set(&cmd, (struct alloc_oids_args){.oid_nr = 100});
		commit(l, &cmd, cmd.kind, NULL);
	} else if (choice == 32) {
		prop.type = DAOS_PROP_PO_REDUN_FAC;
		prop.kind = PROP_KIND_NUM;
		props.props = &prop_ptr;
		props.n_props = 1;
		commit(l, &cmd, MS_CMD_POOL_PROP_SET, &props.base);
	} else if (choice < 36) {
		commit(l, &cmd, MS_CMD_CONT_WEAKEN, NULL);
	} else if (choice < 39) {
		cmd.kind = MS_CMD_CONT_RESTORE;
		cont_restore_args_set(
		    &cmd, (struct cont_restore_args){.map_version = cont->pool->map_version,
						     .snaps_at = cont->snaps_at});
		commit(l, &cmd, cmd.kind, NULL);
	} else {
		cmd.kind = MS_CMD_CONT_RD_FAC_FIX;
		cont_rd_fac_fix_args_set(&cmd, (struct cont_rd_fac_fix_args){draw(l, 2)});
		commit(l, &cmd, cmd.kind, NULL);
	}
}

static void
mixed_steps_draw(struct log *l, uint32_t calm)
{
	for (uint32_t k = 0; k < COMMAND_NR / 2; k++)
		if (draw(l, 3) == 0)
			release_9_step(l);
		else
			failure_draw(l, calm);
}

static void
upgrade_commit(struct log *l, uint32_t kind, uint64_t features, uint64_t key_check)
{
	const uint64_t had =
	    kind == MS_CMD_SYS_UPGRADE ? l->st->features : state_pool(l->st, pool_id)->features;
	Ms__Cmd cmd = command(l, 0);

	cmd.features = features & ~had;
	cmd.key_check = key_check;
	commit(l, &cmd, kind, NULL);
}

/* A system of release 7, 8 or 9 is upgraded or converted by release 10, and some by 9 before. */
static void
test_upgraded_logs_give_the_states_of_release_10(void **state)
{
	const uint64_t level_7 = 0x1ffeffffffe770f1, level_8 = 0x3ffeffffffe770f1;
	const uint64_t level_9 = 0x7ffeffffffe770f1, level_10 = 0xfffeffffffe770f1;
	const uint64_t firsts[] = {level_7, level_8, level_9, level_9};
	uint64_t hash = 0;

	for (uint32_t i = 0; i < 2 * LOG_NR; i++) {
		struct log l = {
		    .random = (uint64_t)i << 32, .now_ms = 1000000 * SECOND, .hash = hash};
		const uint32_t calm = 6 << draw(&l, 4);

		assert_int_equal(state_create(&l.st), 0);
		system_create(&l, firsts[i % 4], firsts[i % 4]);
		defaults_add(&l);
		if (firsts[i % 4] != level_9 && draw(&l, 2) == 0)
			upgrade_commit(&l, MS_CMD_SYS_UPGRADE, level_9, 0);
		mixed_steps_draw(&l, calm);
		upgrade_commit(&l, MS_CMD_SYS_UPGRADE, level_10, 7);
		mixed_steps_draw(&l, calm);
		upgrade_commit(&l, MS_CMD_POOL_UPGRADE, level_10, 0);
		mixed_steps_draw(&l, calm);
		state_destroy(l.st);
		hash = l.hash;
	}
	assert_int_equal(hash, 0xf27d8e486973f923);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_old_logs_give_the_states_of_release_7),
	    cmocka_unit_test(test_upgraded_logs_give_the_states_of_release_8),
	    cmocka_unit_test(test_logs_with_failures_give_the_states_of_release_8),
	    cmocka_unit_test(test_upgraded_logs_give_the_states_of_release_10)};

	log_set_mask("NONE");
	if (getenv("DAOS_TEST_BRIEF") != NULL)
		cmocka_set_test_filter("*_release_10");
	return cmocka_run_group_tests_name("replay", tests, NULL, NULL);
}
