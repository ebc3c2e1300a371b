/*
 * Fuzz target of the control messages: what engines, clients and tools ask of the management
 * service, and the service of engines. A system of one engine lives in the simulator, with a pool,
 * a container, open handles, attributes and a snapshot. What it was asked while all that came to be
 * is remembered; an input is some of these requests, changed.
 *
 * Whatever is asked, the engine answers or refuses, does not end and does not go on without end;
 * afterwards it still answers a ping, and started again it comes back: a request that is accepted
 * goes to the service's log, and what a replica cannot read there would keep it from ever starting.
 *
 * The system is secure. A user sends each request first, and then the administrator.
 *
 * Input: requests {operation 2, length 2, body}.
 *
 * With FUZZ_RUNS_MAIN: a program that tries pseudo-random inputs (fuzz_control_runs [NUMBER
 * [FIRST]]); otherwise a libFuzzer target, which begins with such inputs and changes them.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "client/lib/for_dfs.h"
#include "base/log.h"
#include "net/rpc/wire.h"
#include "proto/feature.h"
#include "proto/engine.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/history.pb-c.h"
#include "proto/undelete.pb-c.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"
#include "proto/recovery.pb-c.h"
#include "proto/relay.pb-c.h"
#include "proto/security/senders.h"
#include "proto/share.pb-c.h"
#include "server/mgmt/replica/dispatch.h"
#include "tests/fuzz/fuzz_msg.h"
#include "tests/fuzz/fuzz_runs.h"
#include "tests/sim/harness/cluster.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
	TARGET_NR = 2,
	HEAD = 4,         /* bytes in front of a body */
	INPUT_MAX = 4096, /* as libFuzzer has it */
	SEEN_MAX = 256,
	SEEN_EACH = 4, /* requests of one operation that are remembered */
	CALL_NS = 3 * SC_SEC,
};

/* --- what can be asked --- */

static const struct {
	uint32_t opc;
	const ProtobufCMessageDescriptor *desc; /* NULL: it has no body */
} engine_rows[] = {
    {OPC_ENG_POOL_CREATE, &eng__pool_create_req__descriptor},
    {OPC_ENG_POOL_DESTROY, &eng__pool_destroy_req__descriptor},
    {OPC_ENG_POOL_QUERY, &eng__pool_query_req__descriptor},
    {OPC_ENG_CONT_DESTROY, &eng__cont_destroy_req__descriptor},
    {OPC_ENG_REVOKE, &mgmt__revocation__descriptor},
    {OPC_ENG_MAP_PUSH, &eng__map_push_req__descriptor},
    {OPC_ENG_STOP, &eng__stop_req__descriptor},
    {OPC_ENG_START_MS, &eng__start_ms_req__descriptor},
    {OPC_ENG_SNAP_HOLD, &eng__snap_hold_req__descriptor},
    {OPC_ENG_SNAP_SET, &eng__snap_set_req__descriptor},
    {OPC_ENG_WIDEST, &eng__widest_req__descriptor},
    {OPC_ENG_OVERHEAD, &eng__overhead_req__descriptor},
};
enum { ENGINE_ROW_NR = sizeof(engine_rows) / sizeof(engine_rows[0]) };

static const ProtobufCMessageDescriptor *
desc_of(uint32_t opc)
{
	for (uint32_t i = 0; i < ms_row_nr; i++)
		if (ms_rows[i].opc == opc)
			return ms_rows[i].desc;
	for (uint32_t i = 0; i < ENGINE_ROW_NR; i++)
		if (engine_rows[i].opc == opc)
			return engine_rows[i].desc;
	return NULL;
}

struct req {
	uint32_t opc, len;
	uint8_t *body;
};
static struct req seen[SEEN_MAX];
static uint32_t seen_nr;

static void
remember(uint32_t opc, const uint8_t *body, uint32_t len)
{
	uint32_t same = 0;

	for (uint32_t i = 0; i < seen_nr; i++)
		same += seen[i].opc == opc;
	if (seen_nr == SEEN_MAX || same == SEEN_EACH || len > INPUT_MAX / 2 || desc_of(opc) == NULL)
		return;
	seen[seen_nr] = (struct req){.opc = opc, .len = len, .body = malloc(len + 1)};
	if (len > 0)
		memcpy(seen[seen_nr].body, body, len);
	seen_nr++;
}

static void
remember_msg(uint32_t opc, const ProtobufCMessage *msg)
{
	uint8_t buf[INPUT_MAX];

	SC_CHECK(protobuf_c_message_get_packed_size(msg) <= sizeof(buf));
	remember(opc, buf, (uint32_t)protobuf_c_message_pack(msg, buf));
}

static void
on_message(const struct sim_net_msg *msg, void *arg)
{
	struct wire_frame f;
	struct wire_pkt pkt;
	bool known;

	if (msg->event != SIM_NET_ARRIVED || msg->to_node != 0 || msg->to_port != SC_PORT ||
	    wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return;
	while (wire_frame_next(&pkt, &f, &known) == 1)
		if (f.type == WIRE_REQUEST)
			remember(f.opc_status, f.body, f.body_len);
}

/* --- the system --- */

/* The same in every run, identifiers included. */
static void
open_system(struct sc *sc)
{
	const struct sc_conf conf = {
	    .seed = 1, .engine_nr = 1, .target_nr = TARGET_NR, .client_nr = 1, .secure = true};
	static const char *const names[] = {"a", "b"};
	const void *const values[] = {"1", "22"};
	const size_t sizes[] = {1, 2};
	const struct sc_client *cl;
	daos_epoch_t epoch;

	sc_open(sc, &conf);
	cl = &sc->clients[0];
	if (seen_nr == 0)
		sim_net_on_message(sc->sn, on_message, NULL);
	SC_RC(sc_pool_create(sc, "tank", (24 << 20) * TARGET_NR, (64 << 20) * TARGET_NR));
	sc_connect(sc, "tank", "home", NULL);
	SC_RC(daos_pool_set_attr(cl->poh, 2, names, values, sizes, NULL));
	SC_RC(daos_cont_set_attr(cl->coh, 2, names, values, sizes, NULL));
	SC_RC(daos_cont_create_snap(cl->coh, &epoch, "first", NULL));
}

/* What clients ask besides. */
static void
ask_all(struct sc *sc)
{
	static const char *const names[] = {"a"};
	const struct sc_client *cl = &sc->clients[0];
	daos_prop_t *prop = daos_prop_alloc(1), *acl = NULL;
	char value[8], *values[] = {value};
	size_t size = sizeof(value), list = 0;
	daos_handle_t poh, coh;
	daos_pool_info_t pool_info = {.pi_bits = DPI_ALL};
	daos_cont_info_t info;
	daos_size_t nr = 0;
	daos_epoch_t epoch;
	uint64_t oid;
	int snaps = 0;

	SC_RC(daos_pool_query(cl->poh, NULL, &pool_info, NULL, NULL));
	SC_RC(daos_pool_query_target(cl->poh, 0, 0, &(daos_target_info_t){0}, NULL));
	SC_RC(daos_mgmt_list_pools(NULL, &nr, NULL, NULL));
	SC_RC(daos_pool_get_attr(cl->poh, 1, names, (void *const *)values, &size, NULL));
	SC_RC(daos_pool_list_attr(cl->poh, NULL, &list, NULL));
	SC_RC(daos_pool_del_attr(cl->poh, 1, names, NULL));
	SC_RC(daos_pool_list_cont(cl->poh, &nr, NULL, NULL));
	SC_RC(daos_cont_query(cl->coh, &info, NULL, NULL));
	SC_RC(daos_cont_get_attr(cl->coh, 1, names, (void *const *)values, &size, NULL));
	SC_RC(daos_cont_list_attr(cl->coh, NULL, &list, NULL));
	SC_RC(daos_cont_del_attr(cl->coh, 1, names, NULL));
	SC_RC(daos_cont_alloc_oids(cl->coh, 10, &oid, NULL));
	SC_RC(daos_cont_list_snap(cl->coh, &snaps, NULL, NULL, NULL, NULL));
	SC_RC(dc_cont_silence(cl->coh, 1, &(uint32_t){0}));
	SC_RC(daos_cont_get_acl(cl->coh, &acl, NULL));
	SC_RC(daos_cont_overwrite_acl(cl->coh, acl->dpp_entries[0].dpe_val_ptr, NULL));
	daos_prop_free(acl);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
	prop->dpp_entries[0].dpe_str = strdup("house");
	SC_RC(daos_cont_set_prop(cl->coh, prop, NULL));
	daos_prop_free(prop);
	SC_RC(daos_cont_create_snap(cl->coh, &epoch, NULL, NULL));
	SC_RC(daos_cont_destroy_snap(cl->coh, (daos_epoch_range_t){epoch, epoch}, NULL));

	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	SC_RC(daos_cont_create_with_label(poh, "shed", NULL, NULL, NULL));
	SC_RC(daos_cont_open(poh, "shed", DAOS_COO_EX, &coh, NULL, NULL));
	SC_RC(daos_cont_close(coh, NULL));
	SC_RC(daos_cont_destroy(poh, "shed", 0, NULL));
	SC_RC(daos_pool_disconnect(poh, NULL));
}

/* What only engines, daos_server and dmg ask. */
static void
ask_rest(struct sc *sc)
{
	Mgmt__JoinReq join = MGMT__JOIN_REQ__INIT;
	Mgmt__HeartbeatReq beat = MGMT__HEARTBEAT_REQ__INIT;
	Mgmt__SystemQueryReq query = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemStopReq sys_stop = MGMT__SYSTEM_STOP_REQ__INIT;
	Mgmt__AttachInfoReq attach = MGMT__ATTACH_INFO_REQ__INIT;
	Mgmt__AttrReq attr = MGMT__ATTR_REQ__INIT;
	Mgmt__Attr one = MGMT__ATTR__INIT, *attrs[] = {&one};
	Mgmt__CaughtUpReq whole = MGMT__CAUGHT_UP_REQ__INIT;
	Mgmt__AbsenceConfirmReq absence = MGMT__ABSENCE_CONFIRM_REQ__INIT;
	Mgmt__RankDiedReq died = MGMT__RANK_DIED_REQ__INIT;
	Mgmt__TargetAnewReq anew = MGMT__TARGET_ANEW_REQ__INIT;
	Mgmt__PoolDestroyReq destroy = MGMT__POOL_DESTROY_REQ__INIT;
	Mgmt__PoolListReq list = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolMapGetReq map = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PropGetReq get = MGMT__PROP_GET_REQ__INIT;
	Mgmt__PropSetReq set = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop reclaim = MGMT__PROP__INIT, *props[] = {&reclaim};
	Mgmt__NodeRenewReq renew = MGMT__NODE_RENEW_REQ__INIT;
	Mgmt__NodeHoldReq hold = MGMT__NODE_HOLD_REQ__INIT;
	Mgmt__PoolEvictReq evict = MGMT__POOL_EVICT_REQ__INIT;
	Mgmt__PoolTargetsReq targets = MGMT__POOL_TARGETS_REQ__INIT;
	Mgmt__SystemExcludeReq exclude = MGMT__SYSTEM_EXCLUDE_REQ__INIT;
	uint32_t rank = 0;
	Mgmt__LossPartedReq parted = MGMT__LOSS_PARTED_REQ__INIT;
	Mgmt__ContConfReq conf = MGMT__CONT_CONF_REQ__INIT;
	Eng__PoolDestroyReq eng_destroy = ENG__POOL_DESTROY_REQ__INIT;
	Eng__StopReq stop = ENG__STOP_REQ__INIT;
	Eng__StartMsReq start = ENG__START_MS_REQ__INIT;
	Eng__SnapSetReq snap_set = ENG__SNAP_SET_REQ__INIT;
	Eng__WidestReq widest = ENG__WIDEST_REQ__INIT;
	Eng__OverheadReq overhead = ENG__OVERHEAD_REQ__INIT;
	Mgmt__ContSnaps snaps = MGMT__CONT_SNAPS__INIT;
	char *uris[] = {sc->nodes[0].uri};
	uint32_t ranks[] = {0};
	uint64_t epochs[] = {1000, 2000};
	uint8_t other[16] = {7}, buf[256];
	daos_pool_info_t pool = {0};
	daos_cont_info_t cont;
	Mgmt__CmdId id = MGMT__CMD_ID__INIT;

	SC_RC(daos_pool_query(sc->clients[0].poh, NULL, &pool, NULL, NULL));
	SC_RC(daos_cont_query(sc->clients[0].coh, &cont, NULL, NULL));
	id.client = msg_uuid(other);
	id.seq = id.low_seq = 1;

	join.uuid = msg_uuid(other);
	join.rank = MGMT_RANK_NONE;
	join.uri = "ofi+tcp://1:1000";
	join.target_nr = TARGET_NR;
	join.fault_domain = "/node1";
	join.incarnation = beat.incarnation = whole.incarnation = died.incarnation =
	    anew.incarnation = engine_incarnation(sc->nodes[0].engine);
	join.control_addr = "host1:10001";
	join.scm_total = join.nvme_total = 1 << 30;
	join.release = beat.release = release_own();
	remember_msg(OPC_MS_JOIN, &join.base);
	remember_msg(OPC_MS_HEARTBEAT, &beat.base);
	remember_msg(OPC_MS_STORAGE_MARK, &beat.base);
	query.ranks = "0-3,7";
	remember_msg(OPC_MS_SYSTEM_QUERY, &query.base);
	sys_stop.n_ranks = 1;
	sys_stop.ranks = ranks;
	remember_msg(OPC_MS_SYSTEM_STOP, &sys_stop.base);
	remember_msg(OPC_MS_ATTACH_INFO, &attach.base);
	one.name = "n";
	one.value = msg_uuid(other);
	attr.id = &id;
	attr.n_attrs = 1;
	attr.attrs = attrs;
	remember_msg(OPC_MS_SYSTEM_SET_ATTR, &attr.base);
	remember_msg(OPC_MS_SYSTEM_GET_ATTR, &attr.base);
	whole.pool = anew.pool = msg_uuid(pool.pi_uuid);
	remember_msg(OPC_MS_CAUGHT_UP, &whole.base);
	absence.pool = whole.pool;
	absence.map_version = absence.tolerated = 1;
	remember_msg(OPC_MS_ABSENCE_CONFIRM, &absence.base);
	remember_msg(OPC_MS_RANK_DIED, &died.base);
	remember_msg(OPC_MS_TARGET_ANEW, &anew.base);
	renew.node = renew.after = hold.node = hold.hold = hold.release = msg_uuid(other);
	renew.machine = "host1";
	hold.id = &id;
	remember_msg(OPC_MS_NODE_RENEW, &renew.base);
	remember_msg(OPC_MS_NODE_HOLD, &hold.base);
	destroy.id = &id;
	destroy.pool = "tank";
	destroy.force = destroy.recursive = true;
	remember_msg(OPC_MS_POOL_DESTROY, &destroy.base);
	remember_msg(OPC_MS_POOL_LIST, &list.base);
	map.pool = msg_uuid(pool.pi_uuid);
	remember_msg(OPC_MS_POOL_MAP_GET, &map.base);
	get.pool = set.pool = evict.pool = "tank";
	remember_msg(OPC_MS_POOL_GET_PROP, &get.base);
	reclaim.type = DAOS_PROP_PO_RECLAIM;
	reclaim.num = DAOS_RECLAIM_TIME;
	reclaim.kind = PROP_KIND_NUM;
	set.id = evict.id = &id;
	set.n_props = 1;
	set.props = props;
	remember_msg(OPC_MS_POOL_SET_PROP, &set.base);
	remember_msg(OPC_MS_POOL_EVICT, &evict.base);
	targets.id = &id;
	targets.pool = "tank";
	targets.op = TARGETS_REINTEGRATE;
	targets.n_ranks = 1;
	targets.ranks = &rank;
	remember_msg(OPC_MS_POOL_TARGETS, &targets.base);
	exclude.clear = true;
	remember_msg(OPC_MS_SYSTEM_EXCLUDE, &exclude.base);
	conf.pool = snaps.pool = eng_destroy.pool = msg_uuid(pool.pi_uuid);
	conf.cont = snaps.cont = msg_uuid(cont.ci_uuid);
	remember_msg(OPC_MS_CONT_CONF, &conf.base);
	remember_msg(OPC_MS_CONT_WIDE, &conf.base);
	remember_msg(OPC_MS_CONT_WEAKEN, &conf.base);
	parted.pool = conf.pool;
	parted.cont = conf.cont;
	parted.groups = &(uint64_t){1};
	parted.n_groups = 1;
	remember_msg(OPC_MS_LOSS_PARTED, &parted.base);
	remember_msg(OPC_MS_CONT_SESSIONS, &conf.base); /* it begins with the same fields */

	remember_msg(OPC_ENG_POOL_DESTROY, &eng_destroy.base);
	remember_msg(OPC_ENG_STOP, &stop.base);
	start.n_replica_uris = 1;
	start.replica_uris = uris;
	start.raft_id = 1;
	remember_msg(OPC_ENG_START_MS, &start.base);
	snaps.version = 1000;
	snaps.n_epochs = 2;
	snaps.epochs = epochs;
	snap_set.snaps.data = buf;
	snap_set.snaps.len = mgmt__cont_snaps__pack(&snaps, buf);
	remember_msg(OPC_ENG_SNAP_SET, &snap_set.base);
	widest.pool = overhead.pool = conf.pool;
	overhead.cont = conf.cont;
	widest.width = 1;
	overhead.oldest_snap = epochs[0];
	overhead.newest_snap = epochs[1];
	remember_msg(OPC_ENG_WIDEST, &widest.base);
	remember_msg(OPC_ENG_OVERHEAD, &overhead.base);
}

static void
remember_mistakes(ProtobufCBinaryData pool_handle)
{
	Undelete__ChangeReq change = UNDELETE__CHANGE_REQ__INIT;
	Undelete__ListReq list = UNDELETE__LIST_REQ__INIT;
	History__ListReq history = HISTORY__LIST_REQ__INIT;
	History__AddReq add = HISTORY__ADD_REQ__INIT;
	History__Entry entry = HISTORY__ENTRY__INIT;

	change.pool = list.pool = entry.pool = "tank";
	change.cont = change.label = list.cont = entry.container = "home";
	change.pool_handle = list.pool_handle = pool_handle;
	add.entry = &entry;
	remember_msg(OPC_MS_CONT_LIST_KEPT, &list.base);
	remember_msg(OPC_MS_CONT_UNDELETE, &change.base);
	remember_msg(OPC_MS_CONT_PURGE, &change.base);
	remember_msg(OPC_MS_HISTORY_ADD, &add.base);
	remember_msg(OPC_MS_HISTORY_LIST, &history.base);
}

static void
ask_quotas(struct sc *sc, const Mgmt__ContQueryReq *query)
{
	Quota__ReportReq report = QUOTA__REPORT_REQ__INIT;
	Quota__Account account = QUOTA__ACCOUNT__INIT, *accounts = &account;
	Quota__Amount amount = QUOTA__AMOUNT__INIT;
	Quota__HandlesReq handles = QUOTA__HANDLES_REQ__INIT;
	Mgmt__LossResetReq reset = MGMT__LOSS_RESET_REQ__INIT;
	Quota__UsageReq usage = QUOTA__USAGE_REQ__INIT;
	Quota__SetReq set = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;
	Quota__ReportDue due = QUOTA__REPORT_DUE__INIT;
	Mgmt__ContCreateReq *create = NULL;

	for (uint32_t i = 0; create == NULL && i < seen_nr; i++)
		if (seen[i].opc == OPC_MS_CONT_CREATE)
			create = mgmt__cont_create_req__unpack(NULL, seen[i].len, seen[i].body);
	SC_CHECK(create != NULL);
	amount.bytes = account.scm_bytes = limit.bytes = 1 << 20;
	account.pool = query->pool;
	account.cont = create->uuid;
	account.unspent = account.first_need = account.spent = &amount;
	report.incarnation = engine_incarnation(sc->nodes[0].engine);
	report.seq = UINT32_MAX;
	report.whole = report.last = true;
	report.accounts = &accounts;
	report.n_accounts = 1;
	remember_msg(OPC_MS_USAGE_REPORT, &report.base);
	remember_msg(OPC_ENG_USAGE_DUE, &due.base);
	usage.pool = set.pool = "tank";
	remember_msg(OPC_MS_USAGE_QUERY, &usage.base);
	usage.cont_handle = set.cont_handle = query->cont_handle;
	remember_msg(OPC_MS_USAGE_QUERY, &usage.base);
	set.limit = &limit;
	limit.name = "me@";
	for (limit.kind = QUOTA_PROJECT; limit.kind <= QUOTA_USER; limit.kind++)
		remember_msg(OPC_MS_QUOTA_SET, &set.base);
	handles.pool_handle = create->pool_handle;
	handles.cont = "home";
	remember_msg(OPC_MS_CONT_HANDLES, &handles.base);
	remember_mistakes(create->pool_handle);
	reset.cont_handle = query->cont_handle;
	remember_msg(OPC_MS_LOSS_RESET, &reset.base);
	mgmt__cont_create_req__free_unpacked(create, NULL);
}

static void
remember_jobs(void)
{
	Share__TopReq top = SHARE__TOP_REQ__INIT;
	Share__LimitsReq limits = SHARE__LIMITS_REQ__INIT;
	Share__Limit limit = SHARE__LIMIT__INIT;
	Share__EvictReq evict = SHARE__EVICT_REQ__INIT;

	limit.user = evict.user = "you@";
	limit.job = evict.job = "17";
	limit.bytes = 1 << 30;
	limits.limit = &limit;
	remember_msg(OPC_MS_TOP, &top.base);
	remember_msg(OPC_ENG_TOP, &top.base);
	remember_msg(OPC_MS_LIMITS, &limits.base);
	remember_msg(OPC_MS_EVICT_JOB, &evict.base);
}

static void
remember_keys(void)
{
	Mgmt__Key key = MGMT__KEY__INIT, *list = &key;
	Mgmt__KeysReq req = MGMT__KEYS_REQ__INIT;

	key.id = 77ull << 32 | 1;
	key.name = "login1";
	key.revoked = true;
	req.keys = &list;
	req.n_keys = 1;
	remember_msg(OPC_MS_KEYS_LIST, &req.base);
	remember_msg(OPC_MS_KEYS_SET, &req.base);
}

/* Of sessions, health, devices, and the upkeep of a system. */
static void
ask_upkeep(struct sc *sc)
{
	Mgmt__SessionReq session = MGMT__SESSION_REQ__INIT;
	Mgmt__SessionFenceReq fence = MGMT__SESSION_FENCE_REQ__INIT;
	Mgmt__ContRollbackReq rollback = MGMT__CONT_ROLLBACK_REQ__INIT;
	Mgmt__UpgradeReq upgrade = MGMT__UPGRADE_REQ__INIT;
	Mgmt__StorageAcceptReq accept = MGMT__STORAGE_ACCEPT_REQ__INIT;
	Mgmt__TargetOutReq out = MGMT__TARGET_OUT_REQ__INIT;
	Mgmt__PoolResizeReq resize = MGMT__POOL_RESIZE_REQ__INIT;
	Mgmt__SystemRemoveReq remove = MGMT__SYSTEM_REMOVE_REQ__INIT;
	Health__ServerReport report = HEALTH__SERVER_REPORT__INIT;
	Health__Request health = HEALTH__REQUEST__INIT;
	Rec__CopyGetReq copy = REC__COPY_GET_REQ__INIT;
	Mgmt__ContQueryReq *query = NULL;
	Relay__Req relayed = RELAY__REQ__INIT;
	uint8_t node[16] = {7};
	uint32_t rank = 0;

	for (uint32_t i = 0; query == NULL && i < seen_nr; i++) {
		if (seen[i].opc != OPC_MS_CONT_QUERY)
			continue;
		query = mgmt__cont_query_req__unpack(NULL, seen[i].len, seen[i].body);
		relayed.body = (ProtobufCBinaryData){.len = seen[i].len, .data = seen[i].body};
	}
	SC_CHECK(query != NULL);
	relayed.opc = OPC_MS_CONT_RENEW;
	relayed.pool = query->pool;
	remember_msg(OPC_MS_RELAYED, &relayed.base);
	session.cont_handle = fence.cont_handle = query->cont_handle;
	session.session = fence.session = 0x123456789;
	session.node = msg_uuid(node);
	fence.force = true;
	remember_msg(OPC_MS_SESSION_OPEN, &session.base);
	remember_msg(OPC_MS_SESSION_RENEW, &session.base);
	remember_msg(OPC_MS_SESSION_FENCE, &fence.base);
	rollback.cont_handle = query->cont_handle;
	remember_msg(OPC_MS_CONT_ROLLBACK, &rollback.base);

	report.control_addr = "host1:10001";
	health.report = &report;
	remember_msg(OPC_MS_SERVER_REPORT, &report.base);
	remember_msg(OPC_MS_HEALTH, &health.base);
	out.incarnation = engine_incarnation(sc->nodes[0].engine);
	out.pool = query->pool;
	out.map_version = 1;
	remember_msg(OPC_MS_TARGET_OUT, &out.base);

	upgrade.pool = resize.pool = "tank";
	remember_msg(OPC_MS_UPGRADE, &upgrade.base);
	resize.scm_bytes = (32ull << 20) * TARGET_NR;
	remember_msg(OPC_MS_POOL_RESIZE, &resize.base);
	accept.ranks = remove.ranks = &rank;
	accept.n_ranks = remove.n_ranks = 1;
	remember_msg(OPC_MS_STORAGE_ACCEPT, &accept.base);
	remember_msg(OPC_MS_SYSTEM_REMOVE, &remove.base);
	copy.fresh = true;
	remember_msg(OPC_MS_COPY_GET, &copy.base);
	ask_quotas(sc, query);
	mgmt__cont_query_req__free_unpacked(query, NULL);
}

/* Requests of the same form as another one. */
static void
remember_like(uint32_t opc, uint32_t like)
{
	for (uint32_t i = 0, nr = seen_nr; i < nr; i++)
		if (seen[i].opc == like)
			remember(opc, seen[i].body, seen[i].len);
}

static void
check_seen(uint32_t opc)
{
	for (uint32_t i = 0; i < seen_nr; i++)
		if (seen[i].opc == opc)
			return;
	fprintf(stderr, "nobody asked %#x\n", opc);
	abort();
}

/* Have a request of each kind. */
static void
begin(void)
{
	static struct sc sc;

	if (seen_nr > 0)
		return;
	log_set_level(getenv("D_LOG_MASK") != NULL ? LOG_LVL_INFO : LOG_LVL_NONE);
	open_system(&sc);
	ask_all(&sc);
	ask_rest(&sc);
	ask_upkeep(&sc);
	remember_jobs();
	remember_keys();
	sim_net_on_message(sc.sn, NULL, NULL);
	remember_like(OPC_MS_CONT_RENEW, OPC_MS_CONT_QUERY);
	remember_like(OPC_MS_CONT_GET_PROP, OPC_MS_POOL_GET_PROP);
	for (uint32_t i = 0; i < ms_row_nr; i++)
		check_seen(ms_rows[i].opc);
	for (uint32_t i = 0; i < ENGINE_ROW_NR; i++)
		check_seen(engine_rows[i].opc);
	sc_close(&sc);
}

/* --- an input --- */

struct input {
	const uint8_t *data;
	size_t size;
	bool replica_lost; /* the engine was told to be another replica: the service has no end
			      state */
};

/* The next request: its size with HEAD, 0 at the end. */
static size_t
next_req(const uint8_t *data, size_t size, struct req *ret_req)
{
	uint32_t len;

	if (size < HEAD)
		return 0;
	len = data[2] | data[3] << 8;
	if (len > size - HEAD)
		len = (uint32_t)size - HEAD;
	*ret_req =
	    (struct req){.opc = data[0] | data[1] << 8, .len = len, .body = (uint8_t *)data + HEAD};
	return HEAD + len;
}

static int co_fn
ask(struct sc *sc, struct rpc_ep *ep, struct rpc_peer *peer, const struct req *req)
{
	struct iovec iov = {.iov_base = req->body, .iov_len = req->len};
	struct rpc_call call = {
	    .opc = req->opc,
	    .body = &iov,
	    .body_nr = req->len > 0,
	    .deadline_ns = xs_now_ns(sc->admin_xs) + CALL_NS,
	};
	int rc = rpc_call_send(ep, peer, &call);

	rpc_call_fini(&call);
	return rc != 0 ? rc : call.status;
}

/* Without a key: its credentials and handles are checked, and it may not send what is for members.
 */
static void co_fn
ask_as_user(struct sc *sc, const struct req *req)
{
	struct rpc_ep_conf conf = {.xs = sc->admin_xs, .net = sc->clients[0].net};
	struct rpc_peer *peer;
	struct rpc_ep *ep;
	int rc;

	SC_RC(rpc_ep_open(&conf, &ep));
	SC_RC(rpc_peer_get(ep, sc->nodes[0].uri, &peer));
	rc = ask(sc, ep, peer, req);
	SC_CHECK(sender_least_role(req->opc) == RPC_ANYONE || rc == -DER_NO_PERM);
	rpc_peer_put(peer);
	rpc_ep_close(ep);
}

static int co_fn
ask_input(struct sc *sc, void *arg)
{
	const struct req ping = {.opc = OPC_ENG_PING};
	struct input *in = arg;
	struct rpc_peer *peer;
	struct req req;
	size_t n;

	SC_RC(rpc_peer_get(sc->admin_ep, sc->nodes[0].uri, &peer));
	for (; (n = next_req(in->data, in->size, &req)) > 0; in->data += n, in->size -= n) {
		if (desc_of(req.opc) == NULL)
			continue;
		in->replica_lost = in->replica_lost || req.opc == OPC_ENG_START_MS;
		ask_as_user(sc, &req);
		ask(sc, sc->admin_ep, peer, &req);
	}
	SC_RC(ask(sc, sc->admin_ep, peer, &ping));
	rpc_peer_put(peer);
	return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct input in = {.data = data, .size = size};
	static struct sc sc;

	begin();
	open_system(&sc);
	SC_RC(sc_admin(&sc, ask_input, &in));
	sim_run_for(sc.sim, SC_SEC);
	sc_stop(&sc, 0);
	sc_start(&sc, 0);
	SC_CHECK(sc_wait_joined(&sc, 60 * SC_SEC) || in.replica_lost);
	sc_close(&sc);
	return 0;
}

/* --- inputs --- */

/* Somebody else asks: what was asked before is answered from memory. */
static void
change_asker(ProtobufCMessage *msg, uint64_t *rng)
{
	const ProtobufCFieldDescriptor *f =
	    protobuf_c_message_descriptor_get_field_by_name(msg->descriptor, "id");
	Mgmt__CmdId *id;

	if (f == NULL || f->descriptor != &mgmt__cmd_id__descriptor)
		return;
	id = *(Mgmt__CmdId **)((uint8_t *)msg + f->offset);
	if (id != NULL && id->client.len > 0)
		id->client.data[0] = (uint8_t)fuzz_rand(rng);
}

/* Some requests carry a packed message. */
static void
change_packed(ProtobufCBinaryData *field, const ProtobufCMessageDescriptor *desc, uint64_t *rng)
{
	ProtobufCMessage *msg = protobuf_c_message_unpack(desc, NULL, field->len, field->data);

	if (msg == NULL)
		return;
	fuzz_msg_change(msg, rng);
	field->data = realloc(field->data, protobuf_c_message_get_packed_size(msg) + 1);
	field->len = protobuf_c_message_pack(msg, field->data);
	protobuf_c_message_free_unpacked(msg, NULL);
}

static void
change_req(uint32_t opc, ProtobufCMessage *msg, uint64_t *rng)
{
	if (opc == OPC_ENG_MAP_PUSH && fuzz_below(rng, 8) != 0)
		change_packed(&((Eng__MapPushReq *)msg)->pool_map, &mgmt__pool_map__descriptor,
			      rng);
	else if (opc == OPC_ENG_SNAP_SET && fuzz_below(rng, 8) != 0)
		change_packed(&((Eng__SnapSetReq *)msg)->snaps, &mgmt__cont_snaps__descriptor, rng);
	else
		fuzz_msg_change(msg, rng);
}

/* Write a request, changed up to three times, to buf; returns its size, 0 when there is no room. */
static size_t
put_changed(const struct req *req, uint8_t *buf, size_t max, uint64_t *rng)
{
	ProtobufCMessage *msg =
	    protobuf_c_message_unpack(desc_of(req->opc), NULL, req->len, req->body);
	uint32_t n = fuzz_below(rng, 4);
	size_t len;

	if (msg == NULL)
		return 0;
	if (fuzz_below(rng, 8) != 0)
		change_asker(msg, rng);
	while (n-- > 0)
		change_req(req->opc, msg, rng);
	len = protobuf_c_message_get_packed_size(msg);
	if (len + HEAD <= max) {
		protobuf_c_message_pack(msg, buf + HEAD);
		if (len > 0 && fuzz_below(rng, 16) == 0)
			buf[HEAD + fuzz_below(rng, len)] = (uint8_t)fuzz_rand(rng);
		memcpy(buf, (uint8_t[]){req->opc, req->opc >> 8, len, len >> 8}, HEAD);
		len += HEAD;
	} else {
		len = 0;
	}
	protobuf_c_message_free_unpacked(msg, NULL);
	return len;
}

static size_t
make_input(uint64_t nr, uint8_t *buf, size_t max)
{
	uint64_t rng = hash_u64(nr);
	size_t len = 0;

	begin();
	for (uint32_t n = 1 + fuzz_below(&rng, 12); n > 0; n--)
		len += put_changed(&seen[fuzz_below(&rng, seen_nr)], buf + len, max - len, &rng);
	return len;
}

#ifdef FUZZ_RUNS_MAIN
int
main(int argc, char **argv)
{
	static uint8_t buf[INPUT_MAX];
	struct fuzz_runs runs;

	fuzz_runs_begin(&runs, "fuzz_control_runs", FUZZ_RUNS, argc, argv);
	for (uint64_t i = runs.first; i < runs.first + runs.nr; i++) {
		fuzz_runs_next(&runs, i);
		LLVMFuzzerTestOneInput(buf, make_input(i, buf, sizeof(buf)));
	}
	printf("fuzz runs: %llu systems asked oddly\n", (unsigned long long)runs.nr);
	return 0;
}
#else
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned int seed);

/* There is no kept corpus: every other input is a fresh one, or one of its requests changes. */
size_t
LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned int seed)
{
	static uint8_t changed[INPUT_MAX];
	uint64_t rng = hash_u64(seed);
	size_t at = 0, n, len;
	struct req req;

	begin();
	while ((n = next_req(data + at, size - at, &req)) > 0 && fuzz_below(&rng, 4) != 0)
		at += n;
	if (n == 0 || seed % 2 == 0 || max > INPUT_MAX || desc_of(req.opc) == NULL)
		return make_input(seed, data, max < INPUT_MAX ? max : INPUT_MAX);
	len = put_changed(&req, changed, max - (size - n), &rng);
	memmove(data + at + len, data + at + n, size - at - n);
	memcpy(data + at, changed, len);
	return size - n + len;
}
#endif
