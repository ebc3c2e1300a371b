/*
 * The metrics of one scrape. Every server reports its own engines. A server that has a replica of
 * the management service also reports the ranks and pools of the whole system, so the work of the
 * service does not grow with the square of the number of servers.
 */
#include <stdcountof.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>
#include <daos_pool.h>

#include "base/os/text_file.h"
#include "toolkit/health/show.h"
#include "toolkit/metrics/prom.h"
#include "proto/mgmt_defs.h"
#include "server/control/monitor/monitor_internal.h"
#include "server/control/storage/bulk.h"

struct scrape {
	FILE *out;
	const struct server_conf *conf;
	json_t *labels; /* of the pools, by uuid */
	struct sup_engine engines[SERVER_ENGINE_MAX];
	struct engine_answer answers[SERVER_ENGINE_MAX];
};

/* A metric that is a uint64_t of a message; if tiered, one for each tier. */
struct field {
	const char *name;
	const char *help;
	size_t offset;
	size_t nvme_offset; /* 0: not tiered */
};

static void
field_write(FILE *out, const struct field *field, struct prom_labels *labels, const void *msg)
{
	size_t len = labels->len;

	if (field->nvme_offset != 0) {
		prom_label(labels, "tier", "nvme");
		prom_sample(out, field->name, labels,
			    *(const uint64_t *)((const char *)msg + field->nvme_offset));
		labels->len = len;
		prom_label(labels, "tier", "scm");
	}
	prom_sample(out, field->name, labels,
		    *(const uint64_t *)((const char *)msg + field->offset));
}

/* --- engines --- */

static void
label_rank(struct prom_labels *labels, const struct sup_engine *e)
{
	labels->len = 0;
	if (e->rank == MGMT_RANK_NONE)
		prom_label(labels, "rank", "unknown");
	else
		prom_label_number(labels, "rank", e->rank);
}

static void
label_engine(struct prom_labels *labels, const struct scrape *s, uint32_t idx)
{
	label_rank(labels, &s->engines[idx]);
	prom_label_number(labels, "engine", idx);
}

static uint64_t
resident_bytes(int pid)
{
	char line[128];
	const char *second =
	    strchr(text_file_value(line, sizeof(line), "", "/proc/%d/statm", pid), ' ');

	return second != NULL ? strtoull(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

static void
engine_states_write(const struct scrape *s)
{
	static const char *const metrics[][2] = {
	    {"daos_engine_up", "1 if the engine runs and answers."},
	    {"daos_engine_serving", "1 if the engine holds a lease and serves I/O."},
	    {"daos_engine_device_fault",
	     "1 if the engine is out of service because a device hangs or keeps failing."},
	    {"daos_engine_restarts_total", "Restarts after the engine ended unexpectedly."},
	    {"daos_engine_resident_memory_bytes", "Resident memory of the engine."},
	};
	uint64_t values[SERVER_ENGINE_MAX][countof(metrics)];
	uint32_t nr = s->conf->engines_count;
	struct prom_labels labels;

	for (uint32_t i = 0; i < nr; i++) {
		const Met__Reply *reply = s->answers[i].reply;

		values[i][0] = reply != NULL;
		values[i][1] = reply != NULL && reply->serving;
		values[i][2] = reply != NULL && reply->withdrawn;
		values[i][3] = s->engines[i].restarts;
		values[i][4] = resident_bytes(s->engines[i].pid);
	}
	for (size_t m = 0; m < countof(metrics); m++) {
		prom_metric(s->out, metrics[m][0], metrics[m][1]);
		for (uint32_t i = 0; i < nr; i++) {
			label_engine(&labels, s, i);
			prom_sample(s->out, metrics[m][0], &labels, values[i][m]);
		}
	}
}

static void
engine_fields_write(const struct scrape *s)
{
	static const struct field fields[] = {
	    {"daos_engine_size_bytes", "Capacity of the engine's tier.",
	     offsetof(Met__Reply, scm_total), offsetof(Met__Reply, nvme_total)},
	    {"daos_engine_free_bytes", "Capacity that no pool has taken.",
	     offsetof(Met__Reply, scm_free), offsetof(Met__Reply, nvme_free)},
	    {"daos_engine_connections", "Open TCP connections of the engine.",
	     offsetof(Met__Reply, connections)},
	    {"daos_engine_connections_total",
	     "TCP connections that the engine has made or accepted.",
	     offsetof(Met__Reply, connections_made)},
	};
	struct prom_labels labels;

	for (size_t f = 0; f < countof(fields); f++) {
		prom_metric(s->out, fields[f].name, fields[f].help);
		for (uint32_t i = 0; i < s->conf->engines_count; i++) {
			label_engine(&labels, s, i);
			if (s->answers[i].reply != NULL)
				field_write(s->out, &fields[f], &labels, s->answers[i].reply);
		}
	}
}

static void
engine_requests_write(const struct scrape *s)
{
	static const char name[] = "daos_engine_requests_total";
	struct prom_labels labels;

	prom_metric(s->out, name,
		    "Requests that have arrived from clients, from engines, and for the "
		    "management service.");
	for (uint32_t i = 0; i < s->conf->engines_count; i++) {
		const Met__Reply *reply = s->answers[i].reply;

		for (size_t k = 0; reply != NULL && k < reply->n_received; k++) {
			label_engine(&labels, s, i);
			prom_label(&labels, "kind", reply->received[k]->kind);
			prom_label(&labels, "op", reply->received[k]->op);
			prom_sample(s->out, name, &labels, reply->received[k]->nr);
		}
	}
}

/* --- targets and their shards --- */

/* A place in the answers. Start with zeros, and call next_target() or next_shard() first. */
struct cursor {
	uint32_t engine;
	size_t target_nr, shard_nr; /* that were visited in the engine, in the target */
	const Met__Target *target;
	const Met__Shard *shard;
	struct prom_labels labels;
};

static void
label_target(const struct scrape *s, struct cursor *at)
{
	label_rank(&at->labels, &s->engines[at->engine]);
	prom_label_number(&at->labels, "target", at->target_nr - 1);
}

/* An engine without a rank has served nothing, and its series could not be told from another's. */
static bool
next_target(const struct scrape *s, struct cursor *at)
{
	for (; at->engine < s->conf->engines_count; at->engine++, at->target_nr = 0) {
		const Met__Reply *reply = s->answers[at->engine].reply;

		if (reply != NULL && at->target_nr < reply->n_targets &&
		    s->engines[at->engine].rank != MGMT_RANK_NONE) {
			at->target = reply->targets[at->target_nr++];
			at->shard_nr = 0;
			label_target(s, at);
			return true;
		}
	}
	return false;
}

static bool
next_shard(const struct scrape *s, struct cursor *at)
{
	const char *label;
	char uuid[37];

	while (at->target == NULL || at->shard_nr == at->target->n_shards)
		if (!next_target(s, at))
			return false;
	at->shard = at->target->shards[at->shard_nr++];
	uuid_text(&at->shard->pool, uuid);
	label = json_str(s->labels, uuid);
	label_target(s, at);
	prom_label(&at->labels, "pool", label[0] != '\0' ? label : uuid);
	return true;
}

static void
targets_write(const struct scrape *s)
{
#define FIELD(member) offsetof(Met__Target, member)
	static const struct field fields[] = {
	    {"daos_checksum_errors_total", "Corrupt values that reads and scrubbing have found.",
	     FIELD(csum_found)},
	    {"daos_checksum_repairs_total", "Corrupt values that were repaired.",
	     FIELD(csum_repaired)},
	    {"daos_checksum_losses_total", "Corrupt values of which no good copy was found.",
	     FIELD(csum_lost)},
	    {"daos_checksum_transfer_errors_total", "Updates that arrived corrupt.",
	     FIELD(csum_wire)},
	    {"daos_device_reads_total", "Reads from the target's devices.", FIELD(device_reads)},
	    {"daos_device_read_bytes_total", "Bytes read from the target's devices.",
	     FIELD(device_read_bytes)},
	    {"daos_device_writes_total", "Writes to the target's devices.", FIELD(device_writes)},
	    {"daos_device_written_bytes_total", "Bytes written to the target's devices.",
	     FIELD(device_write_bytes)},
	    {"daos_device_flushes_total", "Syncs and synchronous writes of the target's devices.",
	     FIELD(device_flushes)},
	    {"daos_backlog_aggregation_changes", "Changes that aggregation has not visited yet.",
	     FIELD(backlog_changes)},
	    {"daos_backlog_aggregation_seconds",
	     "How long the present round of aggregation has run.", FIELD(backlog_round_s)},
	    {"daos_backlog_parity_bytes", "Partial writes that are queued for EC aggregation.",
	     FIELD(backlog_ec_bytes)},
	    {"daos_backlog_parity_seconds", "How long the oldest of those writes is overdue.",
	     FIELD(backlog_ec_s)},
	    {"daos_backlog_slowed_changes_total",
	     "Changes that were spaced out because of a backlog.", FIELD(backlog_slowed)},
	    {"daos_target_requests_put_off_total",
	     "Requests that were told to come again, for overload or a limit.", FIELD(put_off)},
	    {"daos_device_errors_total", "I/O errors of the target's devices.",
	     FIELD(device_errors)},
	    {"daos_cache_budget_bytes", "The target's share of the engine's memory_budget.",
	     FIELD(memory_budget)},
	    {"daos_cache_metadata_bytes", "Memory that holds metadata of the target's pools.",
	     FIELD(memory_meta)},
	    {"daos_cache_bulk_bytes", "Memory that holds bulk data of the target's pools.",
	     FIELD(memory_bulk)},
	    {"daos_target_refused_requests_total",
	     "Requests that were malformed, not permitted, or came with an old map or without a "
	     "lease.",
	     FIELD(refused)},
	    {"daos_target_transaction_aborts_total",
	     "Replicated updates and transactions that the target aborted.", FIELD(tx_aborts)},
	};
#undef FIELD

	for (size_t f = 0; f < countof(fields); f++) {
		prom_metric(s->out, fields[f].name, fields[f].help);
		for (struct cursor at = {0}; next_target(s, &at);)
			field_write(s->out, &fields[f], &at.labels, at.target);
	}
}

static void
devices_write(const struct scrape *s)
{
	prom_metric(s->out, "daos_device_info",
		    "The directory or device of each tier of a target.");
	for (struct cursor at = {0}; next_target(s, &at);) {
		const struct conf_engine *e = &s->conf->engines[at.engine];

		for (int bulk = 0; bulk <= ((dev_roles_any(&e->roles) & DEV_ROLE_DATA) != 0);
		     bulk++) {
			label_target(s, &at);
			prom_label(&at.labels, "tier", bulk ? "nvme" : "scm");
			prom_label(&at.labels, "device",
				   bulk_name_for(e, bulk ? DEV_ROLE_DATA : DEV_ROLE_META,
						 at.target_nr - 1));
			prom_sample(s->out, "daos_device_info", &at.labels, 1);
		}
	}
}

static int
shards_write(const struct scrape *s)
{
#define FIELD(member) offsetof(Met__Shard, member)
	static const struct field fields[] = {
	    {"daos_target_size_bytes", "Size of the pool's tier on the target.", FIELD(scm_total),
	     FIELD(nvme_total)},
	    {"daos_target_free_bytes", "Free space of the pool's tier on the target.",
	     FIELD(scm_free), FIELD(nvme_free)},
	    {"daos_target_rebuilt_objects",
	     "Objects copied to the target since the last rebuild began.", FIELD(rebuild_objs)},
	    {"daos_target_rebuilt_bytes",
	     "Bytes copied to the target since the last rebuild began.", FIELD(rebuild_bytes)},
	    {"daos_backlog_removals", "Removed objects and keys whose space is not freed yet.",
	     FIELD(backlog_punches)},
	    {"daos_backlog_freed_bytes", "Freed space of the bulk tier that is not reusable yet.",
	     FIELD(backlog_freeing)},
	    {"daos_backlog_destroying", "1 while a destroyed container still takes space.",
	     FIELD(backlog_destroying)},
	    {"daos_scrub_passes_total", "Completed passes of scrubbing.", FIELD(scrub_passes)},
	    {"daos_scrub_bytes_total", "Bytes that scrubbing has verified.", FIELD(scrub_bytes)},
	    {"daos_scrub_errors_total", "Corrupt values that scrubbing has found.",
	     FIELD(scrub_errors)},
	};
#undef FIELD
	struct prom_ops ops = {0};

	for (size_t f = 0; f < countof(fields); f++) {
		prom_metric(s->out, fields[f].name, fields[f].help);
		for (struct cursor at = {0}; next_shard(s, &at);)
			if (at.shard->open)
				field_write(s->out, &fields[f], &at.labels, at.shard);
	}
	prom_metric(s->out, "daos_target_failed",
		    "1 if the target cannot open its part of the pool.");
	for (struct cursor at = {0}; next_shard(s, &at);) {
		struct op_stats stats[OP_KIND_NR];

		prom_sample(s->out, "daos_target_failed", &at.labels, at.shard->failed);
		ops_of_msg(at.shard->ops, at.shard->n_ops, stats);
		prom_ops_add(&ops, &at.labels, stats);
	}
	return prom_ops_write(s->out, "daos_target", &ops);
}

/* --- the system --- */

static void
ranks_write(FILE *out, const json_t *system)
{
	static const char *const metrics[][2] = {
	    {"daos_rank_up", "1 if the rank has joined and sends heartbeats."},
	    {"daos_rank_info", "The state, the server and the fault domain of the rank."},
	};
	const json_t *members = json_object_get(system, "members");

	for (int info = 0; json_flag(system, "service_up") && info <= 1; info++) {
		prom_metric(out, metrics[info][0], metrics[info][1]);
		json_array_each (member, members) {
			struct prom_labels labels = {0};

			prom_label_number(&labels, "rank", number_at(member, "rank"));
			if (info) {
				prom_label(&labels, "state", json_str(member, "state"));
				prom_label(&labels, "server", json_str(member, "addr"));
				prom_label(&labels, "fault_domain",
					   json_str(member, "fault_domain"));
			}
			prom_sample(out, metrics[info][0], &labels,
				    info || strcmp(json_str(member, "state"), "joined") == 0);
		}
	}
}

static void
findings_write(FILE *out, const json_t *findings)
{
	static const char *const keys[] = {"kind",      "severity", "pool",
					   "container", "text",     "command"};
	static const char name[] = "daos_health_finding";

	prom_metric(out, "daos_healthy",
		    "1 if no finding about the system is a warning or critical.");
	prom_sample(out, "daos_healthy", NULL, findings_healthy(findings));
	prom_metric(out, name, "1 for each finding about the health of the system.");
	json_array_each (finding, findings) {
		struct prom_labels labels = {0};

		for (size_t k = 0; k < countof(keys); k++)
			prom_label(&labels, keys[k], json_str(finding, keys[k]));
		prom_sample(out, name, &labels, 1);
	}
}

static void
pools_write(FILE *out, Mgmt__PoolQueryRep *const *pools)
{
	static const char *const metrics[][2] = {
	    {"daos_pool_info", "The uuid of the pool."},
	    {"daos_pool_targets", "Targets of the pool."},
	    {"daos_pool_disabled_targets", "Targets that are down, excluded or drained."},
	    {"daos_pool_degraded", "1 if some data has less redundancy than it should."},
	    {"daos_pool_rebuild_active", "1 during a rebuild or a resync."},
	    {"daos_pool_rebuild_stopped", "1 if an administrator has stopped the rebuild."},
	    {"daos_pool_rebuild_failed", "1 if the last rebuild has failed."},
	    {"daos_pool_rebuild_bytes", "Bytes that the last rebuild has copied."},
	    {"daos_pool_rebuild_remaining_seconds",
	     "Estimated time until the rebuild ends; 0 if unknown."},
	};

	for (size_t m = 0; m < countof(metrics); m++) {
		prom_metric(out, metrics[m][0], metrics[m][1]);
		for (size_t i = 0; pools != NULL && pools[i] != NULL; i++) {
			const Mgmt__PoolQueryRep *p = pools[i];
			const uint64_t values[countof(metrics)] = {
			    1,
			    p->target_nr,
			    p->disabled_nr,
			    p->degraded,
			    p->rebuild_state == DRS_IN_PROGRESS,
			    p->rebuild_stopped,
			    p->rebuild_status != 0,
			    p->rebuild_bytes,
			    p->rebuild_seconds_left,
			};
			struct prom_labels labels = {0};
			char uuid[37];

			uuid_text(&p->info->uuid, uuid);
			prom_label(&labels, "pool",
				   p->info->label[0] != '\0' ? p->info->label : uuid);
			if (m == 0)
				prom_label(&labels, "pool_uuid", uuid);
			prom_sample(out, metrics[m][0], &labels, values[m]);
		}
	}
}

static void
system_write(const struct scrape *s, struct api *api, const Mgmt__PoolListRep *list)
{
	struct prom_labels labels = {0};
	json_auto_t *system = NULL;
	Mgmt__PoolQueryRep **pools;
	bool has_replica = false;

	prom_label(&labels, "system", s->conf->name);
	prom_label(&labels, "version", DAOS_VERSION_STR);
	prom_metric(s->out, "daos_server_info", "The system and the version of the server.");
	prom_sample(s->out, "daos_server_info", &labels, 1);
	prom_metric(s->out, "daos_mgmt_up", "1 if the management service answers this server.");
	prom_sample(s->out, "daos_mgmt_up", NULL, list != NULL);
	for (uint32_t i = 0; i < s->conf->engines_count; i++)
		has_replica |= s->answers[i].reply != NULL && s->answers[i].reply->ms_replica;
	if (list == NULL || !has_replica)
		return;
	system = ask_system(api);
	ranks_write(s->out, system);
	findings_write(s->out, json_object_get(system, "findings"));
	pools = ask_pools(api, list, false);
	pools_write(s->out, pools);
	pools_free(pools);
	usage_write(s->out, api);
	jobs_write(s->out, api);
}

/* list: NULL keeps the labels that are known. Returns a copy. */
static json_t *
labels_update(struct exporter *exporter, const Mgmt__PoolListRep *list)
{
	json_t *copy;

	pthread_mutex_lock(&exporter->lock);
	if (list != NULL) {
		json_decref(exporter->labels);
		exporter->labels = json_object();
	}
	for (size_t i = 0; list != NULL && i < list->n_pools; i++) {
		char uuid[37];

		/* A new pool may already have the label of one that is being destroyed. */
		uuid_text(&list->pools[i]->uuid, uuid);
		if (list->pools[i]->state != POOL_ST_DESTROYING)
			json_object_set_new(exporter->labels, uuid,
					    json_string(list->pools[i]->label));
	}
	copy = json_deep_copy(exporter->labels);
	pthread_mutex_unlock(&exporter->lock);
	return copy;
}

int
exporter_write(struct exporter *exporter, struct api *api, FILE *out)
{
	struct engine_round round = {.net = api->c.net, .nr = api->c.conf->engines_count};
	struct scrape *s = calloc(1, sizeof(*s));
	Mgmt__PoolListRep *list;
	int rc;

	if (s == NULL)
		return -DER_NOMEM;
	s->out = out;
	s->conf = api->c.conf;
	round.answers = s->answers;
	for (uint32_t i = 0; i < round.nr; i++) {
		sup_snapshot(api->c.sup, i, &s->engines[i]);
		if (s->engines[i].pid != 0)
			memcpy(s->answers[i].uri, s->engines[i].uri, sizeof(s->answers[i].uri));
	}
	round_begin(&round);
	list = ask_pool_list(api);
	round_wait(&round);
	s->labels = labels_update(exporter, list);
	system_write(s, api, list);
	if (s->conf->telemetry_daos_names == CONF_TRUE)
		daos_names_write(out, s->engines, s->answers, round.nr);
	engine_states_write(s);
	engine_fields_write(s);
	engine_requests_write(s);
	targets_write(s);
	devices_write(s);
	rc = shards_write(s);
	protobuf_c_message_free_unpacked((ProtobufCMessage *)list, NULL);
	round_fini(&round);
	json_decref(s->labels);
	free(s);
	return rc;
}
