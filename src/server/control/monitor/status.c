/*
 * Builds /status.json, the document from which the status page is drawn. It asks the management
 * service and the engines, and keeps the result for a second. README.md lists the document's
 * members.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <daos_errno.h>
#include <daos_pool.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/release.h"
#include "base/time_units.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/health/show.h"
#include "server/control/monitor/monitor_internal.h"
#include "store/dev/roles.h"

enum { FRESH_MS = 1000 };

static bool
is_listed(const json_t *numbers, json_int_t number)
{
	for (size_t i = 0; i < json_array_size(numbers); i++)
		if (json_integer_value(json_array_get(numbers, i)) == number)
			return true;
	return false;
}

/* --- ranks --- */

/* Return whether the rank is worth asking. Even one that the service has given up may run, and can
 * tell that its device has failed. */
static bool
may_run(const json_t *member)
{
	static const char *const states[] = {"joined", "ready", "unresponsive", "excluded"};

	for (size_t i = 0; i < countof(states); i++)
		if (strcmp(json_str(member, "state"), states[i]) == 0)
			return true;
	return false;
}

/* Return the state of one drive, from the reports of its targets. A target that uses several drives
 * tells in which roles they have failed. */
static const char *
drive_state(const Met__Reply *reply, const struct dev_roles *roles, uint32_t drive)
{
	const char *state = "normal";

	for (uint32_t t = 0; t < reply->n_targets; t++) {
		const Met__Target *target = reply->targets[t];
		uint32_t used = dev_roles_for(roles, drive, t), data = used & DEV_ROLE_DATA;
		uint32_t failed = target->failed_roles | target->detached_roles;

		if ((failed & used) != 0 || (failed == 0 && data && target->bulk_failed))
			return "failed";
		if (data && target->bulk_trouble != MET__TROUBLE__NONE)
			state = target->bulk_trouble == MET__TROUBLE__STALLS ? "slow" : "errors";
	}
	return state;
}

/* Describe an engine's drives. Returns JSON's null if the engine has not answered. */
static json_t *
drives_json(const Met__Reply *reply)
{
	struct dev_roles roles;
	json_t *drives;

	if (reply == NULL)
		return json_null();
	roles = dev_roles_parse(reply->device_roles, reply->n_devices);
	drives = json_array();
	for (uint32_t i = 0; i < roles.nr; i++)
		json_array_append_new(drives, json_pack("{s:o,s:s,s:s}", "path",
							cli_json_text(reply->devices[i]), "roles",
							dev_role_names(roles.of[i]), "state",
							drive_state(reply, &roles, i)));
	return drives;
}

static json_t *
rank_json(const json_t *system, const json_t *member, const struct engine_answer *answer)
{
	const Met__Reply *reply = answer->reply;
	json_int_t rank = number_at(member, "rank"), lost_nr = 0, failed_nr = 0;
	json_int_t context_nr = number_at(member, "fabric_contexts");
	json_int_t target_nr = context_nr > 0 ? context_nr - 1 : 0;

	for (size_t t = 0; reply != NULL && t < reply->n_targets; t++) {
		bool failed = false;

		for (size_t s = 0; s < reply->targets[t]->n_shards; s++)
			failed |= reply->targets[t]->shards[s]->failed;
		failed_nr += failed;
		lost_nr += (json_int_t)reply->targets[t]->csum_lost;
		target_nr = (json_int_t)reply->n_targets;
	}
	return json_pack(
	    "{s:I,s:s,s:s,s:s,s:s,s:I,s:b,s:b,s:b,s:b,s:I,s:I,s:O?,s:o}", "rank", rank, "state",
	    json_str(member, "state"), "reason", json_str(member, "info"), "server",
	    json_str(member, "addr"), "fault_domain", json_str(member, "fault_domain"), "targets",
	    target_nr, "replica", is_listed(json_object_get(system, "replicas"), rank), "leader",
	    number_at(system, "leader") == rank, "silent", answer->silent, "device_fault",
	    reply != NULL && reply->withdrawn, "failed_targets", failed_nr, "lost_values", lost_nr,
	    "encryption", json_object_get(member, "encryption"), "drives", drives_json(reply));
}

/* --- pools --- */

static void
tier_add(json_t *tiers, const char *name, const Mgmt__TierSpace *tier)
{
	/* Ranks that do not answer are in neither sum, so this is the usable size of one target. */
	double target_bytes =
	    tier != NULL && tier->free > 0
		? (double)(tier->total - tier->reserve) * (double)tier->mean / (double)tier->free
		: 0;

	if (tier == NULL || tier->total == 0)
		return;
	json_array_append_new(
	    tiers,
	    json_pack("{s:s,s:I,s:I,s:I,s:f,s:f}", "name", name, "size", (json_int_t)tier->total,
		      "free", (json_int_t)tier->free, "reserve", (json_int_t)tier->reserve,
		      "fullest", target_bytes > 0 ? 1 - (double)tier->min / target_bytes : 1.0,
		      "emptiest", target_bytes > 0 ? 1 - (double)tier->max / target_bytes : 1.0));
}

static json_t *
rebuild_json(const Mgmt__PoolQueryRep *p)
{
	const char *state = p->rebuild_status != 0                ? "failed"
			    : p->rebuild_stopped                  ? "stopped"
			    : p->rebuild_state == DRS_IN_PROGRESS ? "busy"
			    : p->rebuild_state == DRS_COMPLETED   ? "done"
								  : "idle";

	return json_pack("{s:s,s:s,s:I,s:I,s:I,s:I,s:o}", "state", state, "error",
			 p->rebuild_status != 0 ? err_name(p->rebuild_status) : "", "objects",
			 (json_int_t)p->rebuild_objs, "bytes", (json_int_t)p->rebuild_bytes,
			 "seconds", (json_int_t)p->rebuild_seconds, "seconds_left",
			 (json_int_t)p->rebuild_seconds_left, "waits_for",
			 cli_json_ranks(p->rebuild_waits_for, p->n_rebuild_waits_for));
}

static json_t *
pool_json(const Mgmt__PoolQueryRep *p)
{
	const Mgmt__PoolRedundancy *r = p->redundancy;
	json_t *tiers = json_array();
	char uuid[37];

	uuid_text(&p->info->uuid, uuid);
	tier_add(tiers, "scm", p->scm);
	tier_add(tiers, "nvme", p->nvme);
	return json_pack("{s:o,s:s,s:I,s:I,s:I,s:b,s:o,s:o,s:o,s:o*,s:o*}", "label",
			 cli_json_text(p->info->label[0] != '\0' ? p->info->label : uuid), "uuid",
			 uuid, "ranks", (json_int_t)p->rank_nr, "targets", (json_int_t)p->target_nr,
			 "disabled_targets", (json_int_t)p->disabled_nr, "degraded", p->degraded,
			 "disabled_ranks", cli_json_ranks(p->disabled_ranks, p->n_disabled_ranks),
			 "tiers", tiers, "rebuild", rebuild_json(p), "rd_fac",
			 r != NULL ? json_integer(r->rd_fac) : NULL, "usable_bytes",
			 r != NULL ? json_integer((json_int_t)r->usable_bytes) : NULL);
}

/* Describe all pools. Returns JSON's null if they are not known. */
static json_t *
pools_json(struct api *api)
{
	Mgmt__PoolListRep *list = ask_pool_list(api);
	Mgmt__PoolQueryRep **pools = list != NULL ? ask_pools(api, list, true) : NULL;
	json_t *array = pools != NULL ? json_array() : json_null();

	for (size_t i = 0; pools != NULL && pools[i] != NULL; i++)
		json_array_append_new(array, pool_json(pools[i]));
	pools_free(pools);
	protobuf_c_message_free_unpacked((ProtobufCMessage *)list, NULL);
	return array;
}

/* --- the document --- */

static json_t *
fabric_note(const struct api *api)
{
	const char *provider = api->c.net != NULL ? net_provider(api->c.net) : NULL;

	return net_provider_encrypts(provider)
		   ? json_null()
		   : json_sprintf("the provider ofi+%s cannot encrypt", provider);
}

static char *
document_make(struct status *status, struct api *api)
{
	json_auto_t *system = ask_system(api);
	const json_t *members = json_object_get(system, "members");
	struct engine_round round = {
	    .net = api->c.net, .summary = true, .nr = json_array_size(members)};
	CLEANUP(freep)
	struct engine_answer *answers = calloc(round.nr + 1, sizeof(*answers));
	bool service_up = json_flag(system, "service_up");
	json_auto_t *doc = NULL;
	json_t *ranks, *pools;

	if (system == NULL || answers == NULL)
		return NULL;
	round.answers = answers;
	for (uint32_t i = 0; i < round.nr; i++)
		if (may_run(json_array_get(members, i)))
			snprintf(answers[i].uri, RPC_URI_MAX, "%s",
				 json_str(json_array_get(members, i), "fabric_uri"));
	round_begin(&round);
	pools = service_up ? pools_json(api) : json_null();
	round_wait(&round);
	ranks = json_array();
	for (uint32_t i = 0; i < round.nr; i++)
		json_array_append_new(ranks,
				      rank_json(system, json_array_get(members, i), &answers[i]));
	rates_sample(&status->rates, ranks, answers);
	events_update(&status->events, ranks, answers);
	round_fini(&round);
	doc = json_pack("{s:s,s:s,s:s,s:I,s:b,s:o,s:o,s:O,s:O}", "system", api->c.conf->name,
			"server", api->c.control_addr, "version", DAOS_VERSION_STR, "time_ms",
			(json_int_t)(os_clock_ns(CLOCK_REALTIME) / MS_NS), "service_up", service_up,
			"ranks", ranks, "pools", pools, "history", status->rates.history, "events",
			status->events);
	json_object_set_new(doc, "release", json_string(RELEASE_NAME));
	json_object_set_new(doc, "fabric_note", fabric_note(api));
	json_object_set(doc, "client_nodes",
			json_object_get(system, "client_nodes") ?: json_null());
	if (json_object_set(doc, "problems", json_object_get(system, "findings")) != 0)
		return NULL;
	json_object_set_new(doc, "causes",
			    findings_group(json_object_get(system, "findings"), true));
	json_object_set_new(doc, "jobs", service_up ? jobs_json(api) : json_null());
	json_object_set_new(doc, "usage", service_up ? usage_json(api) : json_null());
	return json_dumps(doc, JSON_COMPACT | JSON_REAL_PRECISION(5));
}

int
status_write(struct status *status, struct api *api, FILE *out)
{
	int rc = 0;

	pthread_mutex_lock(&status->lock);
	if (status->text == NULL || monotonic_ms() - status->made_ms >= FRESH_MS) {
		free(status->text);
		status->text = document_make(status, api);
		status->made_ms = monotonic_ms();
	}
	if (status->text != NULL)
		fputs(status->text, out);
	else
		rc = -DER_NOMEM;
	pthread_mutex_unlock(&status->lock);
	return rc;
}

void
status_fini(struct status *status)
{
	free(status->text);
	rates_fini(&status->rates);
	json_decref(status->events);
}
