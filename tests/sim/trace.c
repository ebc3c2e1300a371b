/*
 * A readable trace of a run: every message (when sent, when it arrives, or that it is lost), what
 * the engines log, and what the storm does. One line each:
 *
 *	SECONDS KIND WHERE TEXT
 *
 * KIND is > (sent), < (arrived), x (lost), log, or ** (the storm). Messages about objects and
 * changes name the object and the operation's identity, so lines can be chosen by object.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "net/rpc/wire.h"
#include "proto/dtx_proto.h"
#include "proto/obj_proto.h"
#include "proto/opcodes.h"
#include "proto/tx_proto.h"
#include "runtime/co.h"
#include "runtime/xs.h"
#include "storm.h"

static struct trace {
	FILE *file;
	struct storm *st;
	daos_obj_id_t only;
	bool filtered;
	struct dtx_ref refs[DTX_REFS_MAX];
} tr;

static const char *
opc_name(uint32_t opc)
{
	static const struct {
		uint32_t opc;
		const char *name;
	} names[] = {
	    {OPC_MS_JOIN, "MS_JOIN"},
	    {OPC_MS_HEARTBEAT, "MS_HEARTBEAT"},
	    {OPC_MS_POOL_CREATE, "MS_POOL_CREATE"},
	    {OPC_MS_POOL_DESTROY, "MS_POOL_DESTROY"},
	    {OPC_MS_POOL_MAP_GET, "MS_POOL_MAP_GET"},
	    {OPC_MS_CONT_RENEW, "MS_CONT_RENEW"},
	    {OPC_RAFT_MSG, "RAFT"},
	    {OPC_ENG_MAP_PUSH, "ENG_MAP_PUSH"},
	    {OPC_OBJ_UPDATE, "OBJ_UPDATE"},
	    {OPC_OBJ_FETCH, "OBJ_FETCH"},
	    {OPC_OBJ_PUNCH, "OBJ_PUNCH"},
	    {OPC_OBJ_LIST, "OBJ_LIST"},
	    {OPC_OBJ_QUERY_KEY, "OBJ_QUERY_KEY"},
	    {OPC_OBJ_GROUPS, "OBJ_GROUPS"},
	    {OPC_OBJ_ANCHOR, "OBJ_ANCHOR"},
	    {OPC_OBJ_AGGREGATE, "OBJ_AGGREGATE"},
	    {OPC_DTX_UPDATE, "DTX_UPDATE"},
	    {OPC_DTX_PUNCH, "DTX_PUNCH"},
	    {OPC_DTX_RESOLVE, "DTX_RESOLVE"},
	    {OPC_TX_COMMIT, "TX_COMMIT"},
	    {OPC_TX_PREPARE, "TX_PREPARE"},
	};
	static char number[16];

	for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (names[i].opc == opc)
			return names[i].name;
	}
	snprintf(number, sizeof(number), "%#x", opc);
	return number;
}

/* The head of requests about objects; false for others. */
static bool
head_of(const struct wire_frame *f, struct obj_scratch *s, struct obj_head *ret_head)
{
	union {
		struct obj_rw rw;
		struct obj_punch punch;
		struct obj_list list;
		struct obj_query query;
		struct obj_enter enter;
		struct tx_msg tx;
	} m;
	bool ok;

	switch (f->opc_status) {
	case OPC_OBJ_UPDATE:
	case OPC_OBJ_FETCH:
	case OPC_DTX_UPDATE:
		ok = obj_rw_decode(f->body, f->body_len, s, &m.rw) == 0;
		*ret_head = m.rw.head;
		return ok;
	case OPC_OBJ_PUNCH:
	case OPC_DTX_PUNCH:
		ok = obj_punch_decode(f->body, f->body_len, s, &m.punch) == 0;
		*ret_head = m.punch.head;
		return ok;
	case OPC_OBJ_LIST:
		ok = obj_list_decode(f->body, f->body_len, s, &m.list) == 0;
		*ret_head = m.list.head;
		return ok;
	case OPC_OBJ_QUERY_KEY:
	case OPC_OBJ_ANCHOR:
		ok = obj_query_decode(f->body, f->body_len, s, &m.query) == 0;
		*ret_head = m.query.head;
		return ok;
	case OPC_OBJ_GROUPS:
		ok = obj_enter_decode(f->body, f->body_len, &m.enter) == 0;
		*ret_head = m.enter.head;
		return ok;
	case OPC_TX_COMMIT:
	case OPC_TX_PREPARE:
		ok = tx_msg_decode(f->body, f->body_len, &m.tx) == 0;
		*ret_head = m.tx.head;
		return ok;
	}
	return false;
}

static void
stamp(const char *kind)
{
	uint64_t ns = sim_now_ns(tr.st->sc.sim);

	fprintf(tr.file, "%4" PRIu64 ".%06" PRIu64 " %s ", (uint64_t)(ns / SC_SEC),
		(uint64_t)(ns % SC_SEC / 1000), kind);
}

static void
show_request(const struct sim_net_msg *msg, const struct wire_frame *f, const char *kind)
{
	struct obj_scratch s;
	struct obj_head h;
	struct dtx_resolve res;

	obj_scratch_init(&s);
	if (head_of(f, &s, &h)) {
		if (!tr.filtered || (h.oid.hi == tr.only.hi && h.oid.lo == tr.only.lo)) {
			stamp(kind);
			fprintf(tr.file,
				"%u->%u:%u #%" PRIx64 " %s %" PRIx64 ".%" PRIx64
				" shard %u epoch %#" PRIx64 " of %" PRIx64 "/%" PRIu64 " map %u\n",
				msg->from_node, msg->to_node, msg->to_port, f->id,
				opc_name(f->opc_status), h.oid.hi, h.oid.lo, h.shard, h.epoch,
				h.client[0], h.seq, f->map_ver);
		}
	} else if (f->opc_status == OPC_DTX_RESOLVE &&
		   dtx_resolve_decode(f->body, f->body_len, tr.refs, &res) == 0) {
		static const char *const verbs[] = {"?",     "ask",     "commit",
						    "abort", "collect", "seek"};

		stamp(kind);
		fprintf(tr.file, "%u->%u:%u #%" PRIx64 " DTX_RESOLVE %s", msg->from_node,
			msg->to_node, msg->to_port, f->id, verbs[res.verb]);
		for (uint32_t i = 0; i < res.nr; i++)
			fprintf(tr.file, " %" PRIx64 "/%" PRIu64 "@%#" PRIx64,
				res.refs[i].client[0], res.refs[i].seq, res.refs[i].epoch);
		fprintf(tr.file, "\n");
	} else if (!tr.filtered) {
		stamp(kind);
		fprintf(tr.file, "%u->%u:%u #%" PRIx64 " %s %u bytes, map %u\n", msg->from_node,
			msg->to_node, msg->to_port, f->id, opc_name(f->opc_status), f->body_len,
			f->map_ver);
	}
	obj_scratch_fini(&s);
}

static void
on_message(const struct sim_net_msg *msg, void *arg)
{
	static const char *const kinds[] = {">", "<", "x"};
	struct wire_pkt pkt;
	struct wire_frame f;
	bool known;

	if (wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return;
	while (wire_frame_next(&pkt, &f, &known) == 1) {
		if (f.type == WIRE_REQUEST) {
			show_request(msg, &f, kinds[msg->event]);
		} else if (f.type == WIRE_REPLY && !tr.filtered) {
			stamp(kinds[msg->event]);
			fprintf(tr.file, "%u->%u:%u #%" PRIx64 " answer %d, %u bytes, map %u\n",
				msg->from_node, msg->to_node, msg->to_port, f.id, (int)f.opc_status,
				f.body_len, f.map_ver);
		}
	}
}

static void
on_log(void *ctx, const struct log_rec *rec)
{
	stamp("log");
	fprintf(tr.file, "%s %s:%d %s\n", co_self() != NULL ? xs_name(co_xs()) : "-", rec->file,
		rec->line, rec->text);
}

void
trace_begin(struct storm *st, const struct storm_conf *conf)
{
	if (conf->trace == NULL)
		return;
	tr.st = st;
	tr.only.hi = conf->trace_oid_hi;
	tr.only.lo = conf->trace_oid_lo;
	tr.filtered = tr.only.hi != 0 || tr.only.lo != 0;
	tr.file = fopen(conf->trace, "w");
	SC_CHECK(tr.file != NULL);
	setvbuf(tr.file, NULL, _IOLBF, 0); /* whole lines also of a run that aborts */
	sim_net_on_message(st->sc.sn, on_message, NULL);
	log_set_sink(on_log, NULL);
	log_set_level(LOG_LVL_DEBUG);
}

void
trace_note(struct storm *st, const char *fmt, ...)
{
	va_list ap;

	if (tr.file == NULL)
		return;
	stamp("**");
	va_start(ap, fmt);
	vfprintf(tr.file, fmt, ap);
	va_end(ap);
	fprintf(tr.file, "\n");
}

void
trace_end(void)
{
	if (tr.file == NULL)
		return;
	sim_net_on_message(tr.st->sc.sn, NULL, NULL);
	log_set_sink(NULL, NULL);
	log_set_level(LOG_LVL_NONE);
	fclose(tr.file);
	tr.file = NULL;
}
