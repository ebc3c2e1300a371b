/*
 * A second replica of the management service, at level 10. Its log has real commands, and its
 * snapshot the state that they gave. Both hold all that this level stores anew.
 */
#include <stdlib.h>

#include <daos_cont.h>
#include <daos_pool.h>

#include "cluster/raft/rlog.h"
#include "proto/default_class.h"
#include "proto/deleg_defs.h"
#include "proto/feature.h"
#include "proto/session.h"
#include "server/mgmt/apply/args.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/state_fence.h"
#include "tests/formats/sample.h"

static const char replica_name[] = "level10";
static const char first_uri[] = "ofi+tcp://127.0.0.1:31416";
static const uuid_t system_id = {0x22}, pool_id = {0x10}, pool_handle = {0x11};
/* "home" is being rolled back, and "work" has the sessions. */
static const uuid_t home = {0x20}, roller = {0x21}, snap_reader = {0x22};
static const uuid_t work = {0x30}, writer = {0x31}, reader = {0x32};
static const uint64_t sessions[] = {0x100 | SESSION_MAY_DELAY, 0x200 | SESSION_MAY_CACHE};

enum { RANK_NR = 3, SNAP_EPOCH = 500, FIRST_KEY = 7, SECOND_KEY = 8 };

/* --- making --- */

struct replica {
	struct rlog *log;
	struct state *st;
};

static ProtobufCBinaryData
bytes_of(const uuid_t uuid)
{
	return (ProtobufCBinaryData){sizeof(uuid_t), (uint8_t *)uuid};
}

static Ms__Cmd
command(enum ms_cmd_kind kind, const uuid_t cont)
{
	Ms__Cmd cmd = MS__CMD__INIT;

	cmd.kind = kind;
	cmd.pool = bytes_of(pool_id);
	if (cont != NULL)
		cmd.cont = bytes_of(cont);
	return cmd;
}

static int
command_apply(struct state *st, struct raft_buffer cmd)
{
	void *reply = NULL;
	const int rc = state_apply(st, cmd.base, cmd.len, &reply, &(size_t){0});

	free(reply);
	return rc;
}

static int co_fn
commit(struct replica *r, Ms__Cmd *cmd, const ProtobufCMessage *req)
{
	const raft_index index = rlog_last(r->log) + 1;
	uint8_t packed_req[512], packed[2048];
	struct raft_entry e = {.term = 1, .type = RAFT_COMMAND, .buf.base = packed};

	cmd->now_ms = cmd->now_hlc = 1000000 + index;
	if (req != NULL)
		cmd->req =
		    (ProtobufCBinaryData){protobuf_c_message_pack(req, packed_req), packed_req};
	e.buf.len = ms__cmd__pack(cmd, packed);
	check_rc(command_apply(r->st, e.buf), 0);
	return rlog_append(r->log, index, &e, 1);
}

/* The system begins at level 9. It is upgraded, and later starts with another key. */
static int co_fn
system_make(struct replica *r)
{
	Ms__Cmd cmd = command(MS_CMD_INIT, NULL);

	cmd.pool = bytes_of(system_id);
	cmd.blob = (ProtobufCBinaryData){CAP_KEY_BYTES, (uint8_t[CAP_KEY_BYTES]){1, 2, 3}};
	cmd.name = "sample_system";
	cmd.user = (char *)first_uri;
	cmd.features = features_supported() & ~(FEAT_LEVEL_10 | FEAT_LEVEL_11);
	init_args_set(&cmd, (struct init_args){.raft_id = 1});
	check_rc(commit(r, &cmd, NULL), 0);
	for (uint32_t rank = 0; rank < RANK_NR; rank++) {
		Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
		const uuid_t engine = {0xee, rank};
		char uri[sizeof(first_uri)], domain[] = "/host0";

		memcpy(uri, first_uri, sizeof(uri));
		uri[sizeof(uri) - 2] += rank;
		domain[sizeof(domain) - 2] += rank;
		req.uuid = bytes_of(engine);
		req.rank = rank;
		req.uri = uri;
		req.fault_domain = domain;
		req.control_addr = "127.0.0.1:10001";
		req.target_nr = req.incarnation = 1;
		req.scm_total = req.nvme_total = 1ull << 34;
		cmd = command(MS_CMD_JOIN, NULL);
		check_rc(commit(r, &cmd, &req.base), 0);
	}
	cmd = command(MS_CMD_SYS_UPGRADE, NULL);
	cmd.features = FEAT_LEVEL_10;
	cmd.key_check = FIRST_KEY;
	check_rc(commit(r, &cmd, NULL), 0);
	cmd = command(MS_CMD_SYS_KEY_CHANGED, NULL);
	cmd.key_check = SECOND_KEY;
	return commit(r, &cmd, NULL);
}

static int
props_make(bool is_cont, struct blob *ret_props)
{
	Mgmt__Prop owner = MGMT__PROP__INIT;

	owner.type = is_cont ? DAOS_PROP_CO_OWNER : DAOS_PROP_PO_OWNER;
	owner.kind = PROP_KIND_STR;
	owner.str = "joe@";
	check_rc(prop_complete((Mgmt__Prop *[]){&owner}, 1, is_cont, NULL, ret_props), 0);
	return is_cont ? prop_set_num(ret_props, PROP_CO_CLASS_RULE, CLASS_RULE_10) : 0;
}

/* The pool begins on one rank, grows, and then gets an rd_fac from its administrator. */
static int co_fn
pool_make(struct replica *r)
{
	Mgmt__PoolCreateReq create = MGMT__POOL_CREATE_REQ__INIT;
	Mgmt__PoolConnectReq connect = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__PoolTargetsReq extend = MGMT__POOL_TARGETS_REQ__INIT;
	Mgmt__PropSetReq set = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT;
	Mgmt__Prop rd_fac = MGMT__PROP__INIT;
	Ms__Cmd cmd = command(MS_CMD_POOL_BEGIN, NULL);
	struct blob props = {0};

	check_rc(props_make(false, &props), 0);
	check_rc(prop_set_num(&props, DAOS_PROP_PO_REDUN_FAC, 0), 0);
	check_rc(prop_set_num(&props, PROP_PO_DEFAULT_RD_FAC, 0), 0);
	create.uuid = bytes_of(pool_id);
	create.label = "tank";
	create.scm_bytes = create.nvme_bytes = 1 << 30;
	cmd.features = features_of(FEATURE_OF_POOL) & ~FEAT_LEVEL_11;
	cmd.ranks = (uint32_t[]){0};
	cmd.n_ranks = 1;
	cmd.blob = (ProtobufCBinaryData){props.len, props.data};
	check_rc(commit(r, &cmd, &create.base), 0);
	blob_fini(&props);
	cmd = command(MS_CMD_POOL_READY, NULL);
	check_rc(commit(r, &cmd, NULL), 0);

	extend.op = TARGETS_EXTEND;
	extend.ranks = (uint32_t[RANK_NR - 1]){1, 2};
	extend.n_ranks = RANK_NR - 1;
	cmd = command(MS_CMD_POOL_TARGETS, NULL);
	check_rc(commit(r, &cmd, &extend.base), 0);

	rd_fac.type = DAOS_PROP_PO_REDUN_FAC;
	rd_fac.kind = PROP_KIND_NUM;
	set.props = (Mgmt__Prop *[]){&rd_fac};
	set.n_props = 1;
	cmd = command(MS_CMD_POOL_PROP_SET, NULL);
	check_rc(commit(r, &cmd, &set.base), 0);

	cred.user = "joe@";
	cred.group = "staff@";
	cred.machine = "host0";
	connect.handle = bytes_of(pool_handle);
	connect.flags = DAOS_PC_RW;
	connect.cred = &cred;
	cmd = command(MS_CMD_POOL_CONNECT, NULL);
	pool_connect_args_set(&cmd, (struct pool_connect_args){DAOS_ACL_PERM_POOL_ALL});
	return commit(r, &cmd, &connect.base);
}

static int co_fn
cont_make(struct replica *r, const uuid_t cont, const char *label)
{
	Mgmt__ContCreateReq req = MGMT__CONT_CREATE_REQ__INIT;
	Ms__Cmd cmd = command(MS_CMD_CONT_CREATE, NULL);
	struct blob props = {0};

	check_rc(props_make(true, &props), 0);
	req.uuid = bytes_of(cont);
	cmd.name = (char *)label;
	cmd.blob = (ProtobufCBinaryData){props.len, props.data};
	check_rc(commit(r, &cmd, &req.base), 0);
	blob_fini(&props);
	return 0;
}

static int co_fn
handle_open(struct replica *r, const uuid_t cont, const uuid_t handle, uint64_t flags, bool resume)
{
	Mgmt__ContOpenReq req = MGMT__CONT_OPEN_REQ__INIT;
	Ms__Cmd cmd = command(MS_CMD_CONT_OPEN, cont);

	req.pool_handle = bytes_of(pool_handle);
	req.handle = bytes_of(handle);
	req.flags = flags;
	req.resume = resume;
	cmd.features = features_supported() & ~FEAT_LEVEL_11;
	cont_open_args_set(&cmd, (struct cont_open_args){DAOS_ACL_PERM_READ});
	return commit(r, &cmd, &req.base);
}

static int co_fn
rollback_make(struct replica *r)
{
	Mgmt__ContRollbackReq req = MGMT__CONT_ROLLBACK_REQ__INIT;
	Ms__Cmd cmd = command(MS_CMD_CONT_SNAP_CREATE, home);

	check_rc(cont_make(r, home, "home"), 0);
	check_rc(handle_open(r, home, roller, DAOS_COO_RW, false), 0);
	check_rc(handle_open(r, home, snap_reader, DAOS_COO_RO | COO_SNAPSHOTS, false), 0);
	cmd.name = "before";
	cmd.user = "ann@";
	snap_create_args_set(&cmd, (struct snap_create_args){SNAP_EPOCH});
	check_rc(commit(r, &cmd, NULL), 0);
	req.cont_handle = bytes_of(roller);
	req.epoch = SNAP_EPOCH;
	cmd = command(MS_CMD_CONT_ROLLBACK, home);
	return commit(r, &cmd, &req.base);
}

/* One command fences both sessions. */
static int co_fn
fence_make(struct replica *r)
{
	uuid_t uuids[2];
	Ms__Cmd cmd;

	check_rc(cont_make(r, work, "work"), 0);
	check_rc(handle_open(r, work, writer, DAOS_COO_RW, false), 0);
	for (int resume = 0; resume < 2; resume++)
		check_rc(handle_open(r, work, reader, DAOS_COO_RO, resume), 0);
	for (int i = 0; i < 2; i++) {
		cmd = command(MS_CMD_SESSION_OPEN, NULL);
		cmd.handle = bytes_of(writer);
		session_open_args_set(&cmd, (struct session_open_args){sessions[i]});
		check_rc(commit(r, &cmd, NULL), 0);
		session_uuid(work, sessions[i], uuids[i]);
	}
	cmd = command(MS_CMD_SESSION_FENCE, NULL);
	cmd.handle = (ProtobufCBinaryData){sizeof(uuids), (uint8_t *)uuids};
	check_rc(commit(r, &cmd, NULL), 0);
	cmd.kind = MS_CMD_FENCE_CONFIRMED;
	return commit(r, &cmd, NULL);
}

int co_fn
level_10_make(struct dev_dir *dir, struct xs *xs)
{
	struct raft_snapshot *none, snap = {.term = 1, .configuration_index = 1, .n_bufs = 1};
	struct raft_entry *entries;
	struct raft_buffer buf;
	struct replica r;
	size_t nr;

	raft_configuration_init(&snap.configuration);
	check_rc(raft_configuration_add(&snap.configuration, 1, first_uri, RAFT_VOTER), 0);
	check_rc(rlog_format(xs, dir, replica_name, &(struct rlog_ident){.id = 1, .group = {10}},
			     &snap.configuration, &r.log),
		 0);
	rlog_upgrade(r.log);
	check_rc(rlog_load(r.log, &none, &(raft_index){0}, &entries, &nr), 0);
	entries_free(entries, nr);
	check_rc(state_create(&r.st), 0);
	check_rc(system_make(&r), 0);
	check_rc(pool_make(&r), 0);
	check_rc(rollback_make(&r), 0);
	check_rc(fence_make(&r), 0);
	check_rc(state_snapshot(r.st, &buf.base, &buf.len), 0);
	snap.index = rlog_last(r.log);
	snap.bufs = &buf;
	check_rc(rlog_snap_save(r.log, &snap, snap.index), 0); /* all entries stay */
	raft_configuration_close(&snap.configuration);
	free(buf.base);
	state_destroy(r.st);
	rlog_close(r.log);
	return 0;
}

/* --- checking --- */

static int
state_look(const struct state *st)
{
	const struct st_pool *pool = state_pool_by_label(st, "tank");
	const struct st_cont *cont = pool != NULL ? state_cont_by_label(pool, "home") : NULL;
	const struct st_fence *fences[2];

	check(cont != NULL && state_check(st, 0));
	check((st->features & FEAT_LEVEL_10) != 0 && st->key_check == SECOND_KEY);
	check((pool->features & FEAT_LEVEL_10) != 0 && features_layout(pool->features) == 9);
	check(prop_num(&pool->props, PROP_PO_RD_FAC_CHOSEN, 0) == 1);
	check(!sample_has_grown_pool || prop_num(&pool->props, PROP_PO_FIRST_RD_FAC, 1) == 0);
	check(prop_num(&cont->props, PROP_CO_CLASS_RULE, 0) == CLASS_RULE_10);
	check(cont_rollback_epoch(cont) == SNAP_EPOCH);
	check(cont->snap_nr == 1 && strcmp(cont->snaps[0].taker ?: "", "ann@") == 0);
	check(cont->handle_nr == 2 && state_handle(st, roller)->flags == DAOS_COO_RW);
	check(state_handle(st, snap_reader)->flags == (DAOS_COO_RO | COO_SNAPSHOTS));
	/* The next bit says that the handle uses the present state. */
	check(state_handle(st, reader)->flags == (DAOS_COO_RO | COO_SNAPSHOTS << 1));
	for (int i = 0; i < 2; i++) {
		uuid_t uuid;

		session_uuid(work, sessions[i], uuid);
		fences[i] = state_fence(st, uuid);
		check(fences[i] != NULL && fences[i]->ended && fences[i]->confirmed);
	}
	check(fences[0]->fenced_at != 0 && fences[0]->fenced_at == fences[1]->fenced_at);
	return 0;
}

static int
states_compare(const struct state *a, const struct state *b)
{
	struct raft_buffer x, y;

	check_rc(state_snapshot(a, &x.base, &x.len), 0);
	check_rc(state_snapshot(b, &y.base, &y.len), 0);
	check(x.len == y.len && memcmp(x.base, y.base, x.len) == 0);
	free(x.base);
	free(y.base);
	return 0;
}

/* The log must still give the state that it gave when the sample was made. */
int co_fn
level_10_check(struct dev_dir *dir, struct xs *xs)
{
	struct state *stored, *replayed;
	struct raft_snapshot *snap;
	struct raft_entry *entries;
	raft_index start;
	struct rlog *log;
	size_t nr;

	if (!sample_has_level_10)
		return 0;
	check_rc(rlog_open(xs, dir, replica_name, &log), 0);
	check_rc(rlog_load(log, &snap, &start, &entries, &nr), 0);
	check(snap != NULL && start + nr - 1 == snap->index);
	check_rc(state_restore(snap->bufs[0].base, snap->bufs[0].len, &stored), 0);
	check_rc(state_look(stored), 0);
	check_rc(state_create(&replayed), 0);
	for (size_t i = 0; i < nr; i++)
		if (entries[i].type == RAFT_COMMAND)
			check_rc(command_apply(replayed, entries[i].buf), 0);
	check_rc(states_compare(stored, replayed), 0);
	state_destroy(stored);
	state_destroy(replayed);
	rlog_snap_free(snap);
	entries_free(entries, nr);
	rlog_close(log);
	return 0;
}
