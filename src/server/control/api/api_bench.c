/* Passes the steps of a benchmark to this server's engines: see api_bench.h. */
#include "server/control/api/api_bench.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/hardware/node.h"
#include "proto/bench.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "runtime/os_clock.h"
#include "server/control/api/api_internal.h"

enum { PEER_MAX = 16, RANK_TEXT_LEN = 12, LATE_MS = 500 };

int
do_bench_describe(struct call *call)
{
	const struct api_conf *c = &call->api->c;
	json_t *engines = json_array();

	for (uint32_t i = 0; i < sup_engine_nr(c->sup); i++) {
		const struct conf_engine *conf = &c->conf->engines[i];
		struct sup_engine e;

		sup_snapshot(c->sup, i, &e);
		if (e.state == SYS_ST_JOINED)
			json_array_append_new(
			    engines,
			    json_pack("{s:I,s:s,s:i,s:o}", "rank", (json_int_t)e.rank, "uri", e.uri,
				      "targets", (int)*conf->targets, "network",
				      hardware_interface(conf->fabric_iface ?: "")));
	}
	call->response = hardware_node();
	json_object_set_new(call->response, "engines", engines);
	return 0;
}

static const char *
rank_text(uint32_t rank, char text[RANK_TEXT_LEN])
{
	snprintf(text, RANK_TEXT_LEN, "%u", rank);
	return text;
}

static const json_t *
of_rank(const struct call *call, const char *table, uint32_t rank)
{
	char text[RANK_TEXT_LEN];

	return json_object_get(json_object_get(call->req, table), rank_text(rank, text));
}

/* Send the request for a step to one engine. It starts the step if ret_result is NULL, and
 * otherwise waits for its result. */
static int
engine_ask(struct call *call, const struct sup_engine *e, uint32_t timeout_ms,
	   Bench__Result **ret_result)
{
	const json_t *ranks = of_rank(call, "work", e->rank);
	Bench__Request req = BENCH__REQUEST__INIT;
	Bench__Peer peers[PEER_MAX], *list[PEER_MAX];
	struct session *s = NULL;
	int rc = e->pid == 0 || e->uri[0] == '\0'
		     ? -DER_UNREACH
		     : session_open_engine(call->api->c.net, e->uri, &s);

	req.id = u64_of(call, "id");
	req.step = (Bench__Step)u64_of(call, "step");
	req.time_ms = u64_of(call, "time_ms");
	req.engine_nr = sup_engine_nr(call->api->c.sup);
	req.peers = list;
	req.n_peers = MIN(json_array_size(ranks), PEER_MAX);
	for (size_t i = 0; i < req.n_peers; i++) {
		const json_t *peer =
		    of_rank(call, "engines", json_integer_value(json_array_get(ranks, i)));

		list[i] = &peers[i];
		bench__peer__init(&peers[i]);
		peers[i].uri = (char *)json_str(peer, "uri");
		peers[i].target_nr = json_u64(peer, "targets");
	}
	if (rc == 0 && ret_result == NULL)
		rc = session_call(s, OPC_ENG_BENCH_START, &req.base, NULL, NULL, timeout_ms);
	else if (rc == 0)
		rc = session_call(s, OPC_ENG_BENCH_RESULT, &req.base, &bench__result__descriptor,
				  (ProtobufCMessage **)ret_result, timeout_ms);
	session_close(s);
	return rc;
}

static json_t *
measured(const Bench__Drive *d, uint64_t value)
{
	return d->status == 0 && value > 0 ? json_integer((json_int_t)value) : json_null();
}

static json_t *
drive_json(const struct conf_engine *conf, const Bench__Drive *d)
{
	const char *path = d->path[0] != '\0' ? d->path : conf->scm_dir;

	return json_pack("{s:o,s:o,s:s,s:b,s:i,s:o,s:o,s:o,s:o}", "path", cli_json_text(path),
			 "model", hardware_drive_model(path), "roles", dev_role_names(d->roles),
			 "in_memory", d->in_memory, "status", d->status, "write_bytes_per_second",
			 measured(d, d->write_rate), "read_bytes_per_second",
			 measured(d, d->read_rate), "write_latency_ns", measured(d, d->write_ns),
			 "read_latency_ns", measured(d, d->read_ns));
}

static json_t *
result_json(const struct conf_engine *conf, const Bench__Result *r)
{
	json_t *drives = json_array();

	for (size_t i = 0; i < r->n_drives; i++)
		if (r->drives[i]->roles != 0)
			json_array_append_new(drives, drive_json(conf, r->drives[i]));
	return json_pack("{s:i,s:i,s:o,s:I,s:i,s:i}", "status", 0, "step_status", r->status,
			 "drives", drives, "send_bytes_per_second", (json_int_t)r->send_rate,
			 "write_busy", (int)r->write_busy, "read_busy", (int)r->read_busy);
}

static int
engines_ask(struct call *call, bool for_results)
{
	const struct api_conf *c = &call->api->c;
	uint64_t end_ms = monotonic_ms() + u64_of(call, "wait_ms");

	call->response = json_object();
	for (uint32_t i = 0; i < sup_engine_nr(c->sup); i++) {
		uint64_t now = monotonic_ms();
		Bench__Result *result = NULL;
		char rank[RANK_TEXT_LEN];
		struct sup_engine e;
		int rc;

		sup_snapshot(c->sup, i, &e);
		if (of_rank(call, "work", e.rank) == NULL)
			continue;
		rc = engine_ask(call, &e, MAX(end_ms, now + LATE_MS) - now,
				for_results ? &result : NULL);
		json_object_set_new(call->response, rank_text(e.rank, rank),
				    result != NULL ? result_json(&c->conf->engines[i], result)
						   : json_pack("{s:i}", "status", rc));
		protobuf_c_message_free_unpacked((ProtobufCMessage *)result, NULL);
	}
	return 0;
}

int
do_bench_start(struct call *call)
{
	return engines_ask(call, false);
}

int
do_bench_result(struct call *call)
{
	return engines_ask(call, true);
}
