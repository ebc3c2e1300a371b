/*
 * Serves two requests of daos_server for monitoring. One returns the counters of all targets, and
 * the other sets a new log mask.
 *
 * Each target copies its own counters on its own xstream, so counting needs no atomic operations.
 */
#define LOG_FACILITY "engine"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log_recent.h"
#include "base/mem.h"
#include "proto/metrics.pb-c.h"
#include "proto/metrics/metrics_pages.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/security/senders.h"
#include "server/engine/backlog.h"
#include "server/engine/checks.h"
#include "server/engine/storage/devices.h"
#include "server/mgmt/counts.h"
#include "server/pool/pool_anew.h"
#include "server/rebuild/rebuild.h"

/* The counters of all kinds, with the messages that refer to them. */
struct ops_copy {
	struct op_stats stats[OP_KIND_NR];
	Met__Ops msgs[OP_KIND_NR];
	Met__Ops *list[OP_KIND_NR];
};
struct shard_copy {
	Met__Shard msg;
	uuid_t pool;
	struct ops_copy *ops; /* NULL: the shard has had no request */
};
struct target_copy {
	Met__Target msg;
	struct dtx_svc *dtx;
	bool repairs; /* damaged values are waiting for their repair */
	struct shard_copy *shards;
	struct ops_copy *ops;
	size_t ops_nr;
	uint64_t *received; /* by the rows of proto/security/senders.c */
};
struct received {
	Met__Received msg;
	char op[32];
};
struct summary {
	struct ops_copy ops;
	struct log_recent events[LOG_RECENT_NR];
	Met__Event msgs[LOG_RECENT_NR];
	Met__Event *list[LOG_RECENT_NR];
};

static Met__Ops **
ops_describe(struct ops_copy *ops)
{
	for (uint32_t k = 0; k < OP_KIND_NR; k++) {
		Met__Ops *msg = &ops->msgs[k];

		met__ops__init(msg);
		msg->error_nr = ops->stats[k].error_nr;
		msg->retry_nr = ops->stats[k].retry_nr;
		msg->bytes = ops->stats[k].bytes;
		msg->sum_ns = ops->stats[k].sum_ns;
		msg->buckets = ops->stats[k].buckets;
		msg->n_buckets = OP_BUCKET_NR;
		ops->list[k] = msg;
	}
	return ops->list;
}

static bool
has_ops(const struct pool_shard *shard)
{
	static const struct op_stats none[OP_KIND_NR];

	return memcmp(shard->ops, none, sizeof(none)) != 0;
}

static void
shard_count(struct pool_shard *shard, void *arg)
{
	*(size_t *)arg += has_ops(shard);
}

static void
shard_copy(struct pool_shard *shard, void *arg)
{
	struct target_copy *target = arg;
	struct shard_copy *copy = &target->shards[target->msg.n_shards];
	Met__Shard *msg = &copy->msg;
	struct vos_space space = {0};
	bool undersized = false;

	met__shard__init(msg);
	target->msg.shards[target->msg.n_shards++] = msg;
	uuid_copy(copy->pool, shard->uuid);
	msg->pool = msg_uuid(copy->pool);
	msg->open = pool_shard_space(shard, &space, &undersized);
	msg->blocked_by = pool_shard_blocked_by(shard);
	msg->failed =
	    msg->blocked_by == 0 && (shard->state == POOL_SHARD_FAILED ||
				     (shard->state == POOL_SHARD_LOST && !pool_shard_grows(shard)));
	msg->scm_bytes = shard->conf.scm_bytes;
	msg->nvme_bytes = shard->conf.nvme_bytes;
	msg->undersized = undersized;
	msg->scm_total = space.scm_total;
	msg->scm_free = space.scm_free;
	msg->nvme_total = space.nvme_total;
	msg->nvme_free = space.nvme_free;
	if (has_ops(shard)) {
		copy->ops = &target->ops[target->ops_nr++];
		memcpy(copy->ops->stats, shard->ops, sizeof(shard->ops));
		msg->ops = ops_describe(copy->ops);
		msg->n_ops = OP_KIND_NR;
	}
	backlog_describe_shard(shard, msg);
	msg->rebuild_objs = shard->move.obj_nr;
	msg->rebuild_bytes = shard->move.bytes;
	msg->scrub_passes = shard->scrub.pass_nr;
	msg->scrub_bytes = shard->scrub.total_bytes;
	msg->scrub_errors = shard->scrub.total_bad_nr;
	msg->scrub_urgent = shard->scrub.urgent || target->repairs;
	msg->has_lost_values = shard->scrub.lost != 0;
	msg->stays_corrupt = pool_shard_stays_corrupt(shard);
	msg->repair_full = rebuild_repair_is_full(target->dtx, shard->uuid);
	msg->resync_full = shard->resync.full && shard->resync.map_ver == shard->map_ver;
}

static size_t
opcode_nr(void)
{
	size_t nr = 0;

	while (sender_rows[nr].name != NULL)
		nr++;
	return nr;
}

static const char *
kind_of(const struct sender_row *row)
{
	if (row->opc < OPC_RAFT_MSG)
		return "service";
	return row->sender == SENDER_MEMBER || row->sender == SENDER_ANYONE ? "engine" : "client";
}

/* Add up the received requests of each opcode, and list them in the reply. `all` and rep->received
 * have room for every opcode. Opcodes that never came are left out. */
static void
received_describe(const struct engine *e, const struct target_copy *targets, struct received *all,
		  Met__Reply *rep)
{
	for (size_t i = 0; sender_rows[i].name != NULL; i++) {
		const char *name = sender_rows[i].name + strlen("OPC_");
		struct received *r = &all[i];

		met__received__init(&r->msg);
		r->msg.nr = rpc_ep_received(e->ep, sender_rows[i].opc);
		for (uint32_t t = 0; t < e->target_nr; t++)
			r->msg.nr += targets[t].received[i];
		for (size_t c = 0; name[c] != '\0' && c + 1 < sizeof(r->op); c++)
			r->op[c] = (char)tolower(name[c]);
		r->msg.op = r->op;
		r->msg.kind = (char *)kind_of(&sender_rows[i]);
		if (r->msg.nr > 0)
			rep->received[rep->n_received++] = &r->msg;
	}
}

static int co_fn
target_copy(struct target *t, void *arg)
{
	struct target_copy *copy = (struct target_copy *)arg + t->idx;
	const struct obj_repair_stats *repair = &t->objs.repair.stats;
	size_t nr = htable_nr(&t->pools.shards), used_nr = 0;

	met__target__init(&copy->msg);
	copy->dtx = &t->dtx;
	copy->repairs = t->objs.repair.running || t->objs.ec->lacking_nr > 0;
	pool_tab_walk_all(&t->pools, shard_count, &used_nr);
	copy->ops = mem_calloc(used_nr + 1, sizeof(*copy->ops));
	copy->shards = mem_calloc(nr + 1, sizeof(*copy->shards));
	copy->msg.shards = mem_calloc(nr + 1, sizeof(Met__Shard *));
	copy->received = mem_calloc(opcode_nr() + 1, sizeof(*copy->received));
	if (copy->ops == NULL || copy->shards == NULL || copy->msg.shards == NULL ||
	    copy->received == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; sender_rows[i].name != NULL; i++)
		copy->received[i] = rpc_ep_received(t->ep, sender_rows[i].opc);
	pool_tab_walk_all(&t->pools, shard_copy, copy);
	copy->msg.csum_found = repair->found_nr;
	copy->msg.csum_wire = repair->wire_nr;
	copy->msg.csum_repaired = repair->repaired_nr;
	copy->msg.csum_lost = repair->lost_nr;
	target_devices_describe(t, &copy->msg);
	backlog_describe_target(t, &copy->msg);
	copy->msg.put_off = t->objs.share.put_off_nr;
	copy->msg.memory_budget = t->pools.budget.max_bytes;
	copy->msg.memory_meta = t->pools.budget.heap_bytes;
	copy->msg.memory_bulk = t->pools.budget.block_bytes;
	copy->msg.refused = t->objs.stats.refused_nr;
	copy->msg.tx_aborts = t->dtx.stats.abort_nr;
	return 0;
}

static void
summarize(struct target_copy *targets, struct summary *sum, Met__Reply *rep)
{
	for (size_t t = 0; t < rep->n_targets; t++) {
		for (size_t s = 0; s < targets[t].msg.n_shards; s++) {
			struct shard_copy *shard = &targets[t].shards[s];

			for (uint32_t k = 0; k < shard->msg.n_ops; k++)
				op_stats_add(&sum->ops.stats[k], &shard->ops->stats[k]);
			shard->msg.n_ops = 0;
		}
	}
	rep->ops = ops_describe(&sum->ops);
	rep->n_ops = OP_KIND_NR;
	rep->events = sum->list;
	rep->n_events = log_recent_get(sum->events);
	for (size_t i = 0; i < rep->n_events; i++) {
		Met__Event *msg = &sum->msgs[i];

		met__event__init(msg);
		msg->time_ms = sum->events[i].time_ms;
		msg->level = sum->events[i].level;
		msg->text = sum->events[i].text;
		sum->list[i] = msg;
	}
}

static int
metrics_reply(struct engine *e, struct rpc_in *in, struct target_copy *targets,
	      const Met__Request *req)
{
	CLEANUP(freep)
	Met__Target **list = mem_calloc(e->target_nr, sizeof(Met__Target *));
	CLEANUP(freep)
	struct summary *sum = req->summary ? mem_new(struct summary) : NULL;
	CLEANUP(freep)
	struct received *received = mem_calloc(opcode_nr() + 1, sizeof(*received));
	CLEANUP(freep)
	Met__Received **received_list = mem_calloc(opcode_nr() + 1, sizeof(Met__Received *));
	CLEANUP(freep)
	uint8_t *buf = NULL;
	CLEANUP(freep)
	void *counts = NULL;
	Met__Reply rep = MET__REPLY__INIT;
	Met__Checks checks;
	char roles[DEV_ROLES_DEVICE_MAX + 1];

	if (list == NULL || received == NULL || received_list == NULL ||
	    (req->summary && sum == NULL))
		return -DER_NOMEM;
	rep.received = received_list;
	if (!req->summary && !req->brief)
		received_describe(e, targets, received, &rep);
	net_connections(e->conf.net, &rep.connections, &rep.connections_made);
	for (uint32_t i = 0; i < e->target_nr; i++)
		list[i] = &targets[i].msg;
	rep.targets = list;
	rep.n_targets = e->target_nr;
	rep.serving = xs_now_ns(e->sys) < atomic_load(&e->lease_until_ns);
	rep.withdrawn = e->withdrawn;
	rep.devices = e->device_paths;
	rep.n_devices = e->conf.device_nr;
	rep.device_roles = dev_roles_text(engine_roles(e), roles);
	rep.roles_differ = e->conf.roles_differ;
	rep.dir_in_memory = e->conf.dir_in_memory;
	if (!req->summary && !req->brief)
		/* NOLINTNEXTLINE(clang-analyzer-deadcode.DeadStores): its cleanup reads it */
		counts = mgmt_counts_describe(e->mgmt, &rep);
	rep.ms_replica = e->mgmt != NULL;
	if (e->sb != NULL)
		engine_space(e, &rep.scm_total, &rep.scm_free, &rep.nvme_total, &rep.nvme_free);
	engine_checks_describe(e, &rep, &checks);
	if (req->summary)
		summarize(targets, sum, &rep);
	for (uint32_t t = 0; req->brief && t < e->target_nr; t++)
		for (size_t s = 0; s < list[t]->n_shards; s++)
			list[t]->shards[s]->n_ops = 0;
	if (req->paged)
		metrics_page_cut(&rep, req->first_target);
	buf = mem_alloc(met__reply__get_packed_size(&rep) + 1);
	if (buf == NULL)
		return -DER_NOMEM;
	rpc_reply_large(in, 0, buf, met__reply__pack(&rep, buf));
	return 0;
}

static int co_fn
metrics_run(struct engine *e, struct rpc_in *in, const Met__Request *req)
{
	struct target_copy *targets = mem_calloc(e->target_nr, sizeof(*targets));
	int rc;

	if (targets == NULL)
		return -DER_NOMEM;
	if (req->check)
		engine_checks_start(e);
	if (req->await_check)
		engine_checks_await(e);
	rc = engine_each_target(e, target_copy, targets);
	if (rc == 0)
		rc = metrics_reply(e, in, targets, req);
	for (uint32_t i = 0; i < e->target_nr; i++) {
		free(targets[i].received);
		free(targets[i].ops);
		free(targets[i].shards);
		free(targets[i].msg.shards);
	}
	free(targets);
	return rc;
}

static void co_fn
metrics_handle(struct rpc_in *in, void *arg)
{
	Met__Request *req = met__request__unpack(NULL, in->body_len, in->body);
	int rc = req != NULL ? engine_helper_begin(arg) : -DER_PROTO;

	if (rc == 0) {
		rc = metrics_run(arg, in, req);
		engine_helper_end(arg);
	}
	if (rc != 0)
		engine_reply_msg(in, rc, NULL);
	met__request__free_unpacked(req, NULL);
}

static void
log_mask_handle(struct rpc_in *in, void *arg)
{
	Met__LogMaskReq *req = met__log_mask_req__unpack(NULL, in->body_len, in->body);
	int rc = req != NULL ? log_set_mask(req->mask) : -DER_PROTO;

	if (rc == 0)
		log_note("the log mask is now %s", req->mask);
	engine_reply_msg(in, rc, NULL);
	met__log_mask_req__free_unpacked(req, NULL);
}

int
engine_metrics_register(struct engine *e)
{
	int rc = rpc_register(e->ep, OPC_ENG_METRICS, metrics_handle, e);

	if (rc == 0)
		rc = engine_top_register(e);
	return rc != 0 ? rc : rpc_register(e->ep, OPC_ENG_LOG_MASK, log_mask_handle, e);
}
