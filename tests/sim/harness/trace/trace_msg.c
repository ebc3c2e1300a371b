/*
 * Messages as lines of the trace. A reply says on the wire only which request it answers, so
 * requests are remembered, and the reply's line repeats what they were about. DTX_RESOLVE gets a
 * line for each change in it: no line is about two changes.
 */
#include <ctype.h>
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "net/rpc/wire.h"
#include "proto/object/catch_proto.h"
#include "proto/object/dtx_proto.h"
#include "proto/object/ec_proto.h"
#include "proto/object/obj_text.h"
#include "proto/opcodes.h"
#include "proto/object/tx_proto.h"
#include "runtime/xs.h"
#include "trace.h"

enum {
	KEY_SHOWN = 24,   /* bytes */
	PIECES_SHOWN = 4, /* akeys of a request, extents of an akey */
	POOL_CONT_BYTES = 32,
};

/* A request that was seen. */
struct call {
	uint64_t key[2];     /* the sender's incarnation, its id */
	const struct xs *xs; /* that sent it */
	uint32_t opc;
	const char *verb;     /* NULL: it has none */
	struct obj_head head; /* object, shard, identity, epoch; zeros: not named */
	struct dtx_ref *refs; /* DTX_RESOLVE */
	uint32_t ref_nr;
};

/* A frame on its way. */
struct seen {
	const struct sc *sc;
	const struct sim_net_msg *msg;
	const struct wire_pkt *pkt;
	struct wire_frame f;
};

static struct {
	void *calls; /* tsearch(): by key */
	void *own;   /* the same by xstream and id, the latest of each */
	/* room for decoders */
	struct dtx_ref refs[DTX_REFS_MAX];
	uint64_t needed[EC_NEEDED_MAX];
	struct tx_op ops[TX_OPS_MAX];
	struct tx_read reads[TX_READS_MAX];
} msgs;

/* --- requests that were seen --- */

static int
call_cmp(const void *a, const void *b)
{
	const struct call *x = a, *y = b;

	return memcmp(x->key, y->key, sizeof(x->key));
}

static int
own_cmp(const void *a, const void *b)
{
	const struct call *x = a, *y = b;

	if (x->xs != y->xs)
		return (uintptr_t)x->xs < (uintptr_t)y->xs ? -1 : 1;
	return x->key[1] < y->key[1] ? -1 : x->key[1] > y->key[1];
}

static struct call *
call_find(uint64_t inc, uint64_t id)
{
	struct call key = {.key = {inc, id}}, **found = tfind(&key, &msgs.calls, call_cmp);

	return found != NULL ? *found : NULL;
}

/* When it is sent. What arrives may be garbled, and tells nothing new. */
static void
call_remember(const struct call *c)
{
	struct call *copy, **own;

	if (call_find(c->key[0], c->key[1]) != NULL)
		return;
	copy = malloc(sizeof(*c) + c->ref_nr * sizeof(*c->refs));
	SC_CHECK(copy != NULL);
	*copy = *c;
	copy->refs = memcpy(copy + 1, msgs.refs, c->ref_nr * sizeof(*c->refs));
	own = tsearch(copy, &msgs.own, own_cmp);
	SC_CHECK(own != NULL && tsearch(copy, &msgs.calls, call_cmp) != NULL);
	*own = copy;
}

static void
leave_alone(void *call)
{
}

void
trace_msg_fini(void)
{
	tdestroy(msgs.own, leave_alone);
	tdestroy(msgs.calls, free);
	msgs.own = msgs.calls = NULL;
}

/* --- words --- */

void
trace_msg_add_opc(uint32_t opc)
{
	static const struct {
		uint32_t opc;
		const char *name;
	} names[] = {
#include "opc_names.inc" /* made of proto/opcodes.h */
	};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (names[i].opc == opc) {
			trace_line_add("%s", names[i].name);
			return;
		}
	}
	trace_line_add("%#x", opc);
}

static void
add_endpoint(const struct sc *sc, uint32_t node, uint32_t port)
{
	if (node >= sc->conf.engine_nr)
		trace_line_add("%u", node);
	else if (port == SC_PORT)
		trace_line_add("%u:sys", node);
	else
		trace_line_add("%u:tgt%u", node, port - SC_PORT - 1);
}

static void
line_begin(const struct seen *s)
{
	static const char *const kinds[] = {
	    [SIM_NET_SENT] = ">", [SIM_NET_ARRIVED] = "<", [SIM_NET_LOST] = "x"};
	char addr[WIRE_ADDR_MAX + 1];
	uint32_t port = 0;

	snprintf(addr, sizeof(addr), "%.*s", (int)s->pkt->addr_len, s->pkt->addr);
	sscanf(addr, "%*u:%" SCNu32, &port);
	trace_line_begin(kinds[s->msg->event]);
	add_endpoint(s->sc, s->msg->from_node, port);
	trace_line_add("->");
	add_endpoint(s->sc, s->msg->to_node, s->msg->to_port);
}

static void
line_end(const struct seen *s)
{
	if (s->f.map_ver != 0)
		trace_line_add(", map %u", s->f.map_ver);
	trace_line_end();
}

/* Text in quotes, integers as numbers, anything else in hexadecimal digits. */
static void
add_key(const char *what, const daos_key_t *key)
{
	const uint8_t *p = key->iov_buf;
	size_t len = key->iov_len < KEY_SHOWN ? key->iov_len : KEY_SHOWN;
	uint64_t number;
	bool text = true;

	if (len == 0)
		return;
	for (size_t i = 0; i < len; i++)
		text = text && isgraph(p[i]);
	trace_line_add(" %s ", what);
	if (text) {
		trace_line_add("\"%.*s\"", (int)len, (const char *)p);
	} else if (len == sizeof(number)) {
		memcpy(&number, p, sizeof(number));
		trace_line_add("%" PRIu64, number);
	} else {
		trace_line_add("x");
		for (size_t i = 0; i < len; i++)
			trace_line_add("%02x", p[i]);
	}
	if (len < key->iov_len)
		trace_line_add("...");
}

static void
add_recx(const daos_recx_t *recx)
{
	if (recx->rx_idx >> 63)
		trace_line_add(" [parity %" PRIu64 "+%" PRIu64 "]", recx->rx_idx & INT64_MAX,
			       recx->rx_nr);
	else
		trace_line_add(" [%" PRIu64 "+%" PRIu64 "]", recx->rx_idx, recx->rx_nr);
}

static bool
is_tx(uint32_t opc)
{
	return opc == OPC_TX_COMMIT || opc == OPC_TX_PREPARE;
}

/* What the request's line and that of its reply have in common. nth: of the changes in it. */
static void
add_subject(const struct call *c, uint32_t nth)
{
	const struct obj_head *h = &c->head;

	trace_msg_add_opc(c->opc);
	if (c->verb != NULL)
		trace_line_add(" %s", c->verb);
	if (c->ref_nr > 0)
		trace_line_add(" " CHANGE_F, CHANGE_P(&c->refs[nth], c->refs[nth].epoch));
	if (c->ref_nr > 1)
		trace_line_add(" (%u of %u)", nth + 1, c->ref_nr);
	if (h->seq != 0)
		trace_line_add(" change %016" PRIx64 "/%" PRIu64, h->client[0], h->seq);
	if (h->epoch == OBJ_EPOCH_NOW)
		trace_line_add(" @now");
	else if (h->epoch != 0 && h->epoch != UINT64_MAX)
		trace_line_add("%s@%" PRIx64, h->seq != 0 ? "" : " ", h->epoch);
	if ((h->oid.hi != 0 || h->oid.lo != 0) && !is_tx(c->opc))
		trace_line_add(" " SHARD_F, SHARD_P(h->oid, h->shard));
}

void
trace_msg_unanswered(uint32_t opc, uint64_t id, const char *why)
{
	const struct call unsent = {.key[1] = id, .xs = xs_self(), .opc = opc};
	struct call **found = tfind(&unsent, &msgs.own, own_cmp);
	const struct call *c = found != NULL && (*found)->opc == opc ? *found : &unsent;
	uint32_t nth = 0;

	do {
		trace_line_begin("!");
		trace_line_add_self();
		trace_line_add(" #%" PRIx64 " ", id);
		add_subject(c, nth);
		trace_line_add(": %s%s", c == &unsent ? "not sent, " : "", why);
		trace_line_end();
	} while (++nth < c->ref_nr);
}

/* --- requests --- */

/* A request, decoded; which part is, follows from its opcode. */
struct body {
	struct obj_scratch scratch;
	union {
		struct obj_rw rw;
		struct obj_punch punch;
		struct obj_list list;
		struct obj_query query;
		struct obj_enter enter;
		struct dtx_resolve resolve;
		struct tx_msg tx;
		struct ec_msg ec;
		struct catch_req catch;
	};
};

static int
decode_resolve(struct codec_rd *rd, struct body *b, struct call *c)
{
	static const char *const verbs[DTX_VERB_END] = {[DTX_ASK] = "ask",
							[DTX_COMMIT] = "commit",
							[DTX_ABORT] = "abort",
							[DTX_COLLECT] = "collect",
							[DTX_SEEK] = "seek"};
	int rc = dtx_resolve_decode(rd->p, codec_rd_left(rd), msgs.refs, &b->resolve);

	if (rc != 0)
		return rc;
	c->verb = verbs[b->resolve.verb];
	c->refs = msgs.refs;
	c->ref_nr = b->resolve.nr;
	return 0;
}

static int
decode_catch(struct codec_rd *rd, struct body *b, struct call *c)
{
	static const char *const verbs[CATCH_VERB_END] = {[CATCH_OBJS] = "objs",
							  [CATCH_PULL] = "pull",
							  [CATCH_IDS] = "ids",
							  [CATCH_WAS] = "was",
							  [CATCH_SETTLE] = "settle",
							  [CATCH_HEADS] = "heads",
							  [CATCH_CLEAN_ALL] = "clean-all",
							  [CATCH_CHANGED] = "changed"};
	int rc = catch_req_decode(rd->p, codec_rd_left(rd), &b->catch);

	if (rc != 0)
		return rc;
	c->verb = verbs[b->catch.verb];
	c->head =
	    (struct obj_head){.oid = b->catch.oid, .shard = b->catch.shard, .epoch = b->catch.lo};
	return 0;
}

static int
decode_ec(struct codec_rd *rd, struct body *b, struct call *c)
{
	const struct ec_msg *m = &b->ec;
	int rc = ec_msg_decode(rd->p, codec_rd_left(rd), msgs.needed, &b->ec);

	if (rc == 0)
		c->head = (struct obj_head){.oid = m->oid,
					    .shard = m->shard,
					    .epoch = m->epoch,
					    .client = {m->client[0], m->client[1]},
					    .seq = m->seq};
	return rc;
}

/* Fills in what the call is about. -DER_NOSYS: not about objects. */
static int
decode(const struct wire_frame *f, struct body *b, struct call *c)
{
	const struct obj_head *head;
	struct dtx_commits commits;
	struct codec_rd rd;
	int rc;

	dtx_commits_decode(f->body, f->body_len, &commits);
	codec_rd_init(&rd, commits.rest, commits.rest_len);
	if (c->opc == OPC_OBJ_COPY || c->opc == OPC_OBJ_COPY_LIST || c->opc == OPC_OBJ_FENCE)
		codec_rd_ref(&rd, POOL_CONT_BYTES);
	if (c->opc == OPC_OBJ_COPY_LIST)
		codec_rd_ref(&rd, codec_rd_u32(&rd));
	switch (c->opc) {
	case OPC_OBJ_UPDATE:
	case OPC_OBJ_FETCH:
	case OPC_OBJ_COPY:
	case OPC_DTX_UPDATE:
		rc = obj_rw_decode(rd.p, codec_rd_left(&rd), &b->scratch, &b->rw);
		head = &b->rw.head;
		break;
	case OPC_OBJ_PUNCH:
	case OPC_DTX_PUNCH:
		rc = obj_punch_decode(rd.p, codec_rd_left(&rd), &b->scratch, &b->punch);
		head = &b->punch.head;
		break;
	case OPC_OBJ_LIST:
	case OPC_OBJ_COPY_LIST:
		rc = obj_list_decode(rd.p, codec_rd_left(&rd), &b->list);
		head = &b->list.head;
		break;
	case OPC_OBJ_QUERY_KEY:
	case OPC_OBJ_ANCHOR:
	case OPC_OBJ_AGGREGATE:
	case OPC_OBJ_FENCE:
		rc = obj_query_decode(rd.p, codec_rd_left(&rd), &b->query);
		head = &b->query.head;
		break;
	case OPC_OBJ_GROUPS:
		rc = obj_enter_decode(rd.p, codec_rd_left(&rd), &b->enter);
		head = &b->enter.head;
		break;
	case OPC_TX_COMMIT:
	case OPC_TX_PREPARE:
		rc = tx_msg_decode(rd.p, codec_rd_left(&rd), &b->tx);
		head = &b->tx.head;
		break;
	case OPC_DTX_RESOLVE:
		return decode_resolve(&rd, b, c);
	case OPC_CATCH:
		return decode_catch(&rd, b, c);
	case OPC_EC_READ:
	case OPC_EC_RELEASE:
	case OPC_EC_FOLD:
	case OPC_EC_HOLD:
	case OPC_EC_PIN:
	case OPC_EC_AGREE:
		return decode_ec(&rd, b, c);
	default:
		return -DER_NOSYS;
	}
	if (rc == 0)
		c->head = *head;
	return rc;
}

static void
add_rw(const struct obj_rw *m)
{
	add_key("dkey", &m->dkey);
	for (uint32_t i = 0; i < m->iod_nr && i < PIECES_SHOWN; i++) {
		const daos_iod_t *iod = &m->iods[i];

		add_key("akey", &iod->iod_name);
		if (iod->iod_type != DAOS_IOD_ARRAY)
			continue;
		for (uint32_t j = 0; j < iod->iod_nr && j < PIECES_SHOWN; j++)
			add_recx(&iod->iod_recxs[j]);
		if (iod->iod_nr > PIECES_SHOWN)
			trace_line_add(" of %u extents", iod->iod_nr);
	}
	if (m->iod_nr > PIECES_SHOWN)
		trace_line_add(" of %u akeys", m->iod_nr);
	if (m->rw_flags & OBJ_RW_RECONSTRUCT)
		trace_line_add(" without members %#x", m->members);
}

static void
add_punch(const struct obj_punch *m)
{
	add_key("dkey", &m->dkey);
	for (uint32_t i = 0; i < m->akey_nr && i < PIECES_SHOWN; i++)
		add_key("akey", &m->akeys[i]);
	if (m->akey_nr > PIECES_SHOWN)
		trace_line_add(" of %u akeys", m->akey_nr);
}

static void
add_tx(const struct tx_msg *m, struct obj_scratch *s)
{
	if (m->since != 0)
		trace_line_add(" read @%" PRIx64, m->since);
	if (m->list == NULL || m->direct.nr > 0 ||
	    tx_list_decode(m->list, m->list_len, m->op_nr, msgs.ops, m->read_nr, msgs.reads) != 0) {
		trace_line_add("; %u reads and %u changes in a bulk, led by object " OID_F,
			       m->read_nr, m->op_nr, OID_P(m->head.oid));
		return;
	}
	for (uint32_t i = 0; i < m->read_nr; i++) {
		trace_line_add("; read object " OID_F, OID_P(msgs.reads[i].oid));
		if (msgs.reads[i].has_dkey)
			add_key("dkey", &msgs.reads[i].dkey);
	}
	for (uint32_t i = 0; i < m->op_nr; i++) {
		const struct tx_op *op = &msgs.ops[i];
		struct obj_punch punch;
		struct obj_rw rw;

		if (op->kind == TX_OP_UPDATE && obj_rw_decode(op->body, op->len, s, &rw) == 0) {
			trace_line_add("; update object " OID_F, OID_P(rw.head.oid));
			add_rw(&rw);
		} else if (op->kind == TX_OP_PUNCH &&
			   obj_punch_decode(op->body, op->len, s, &punch) == 0) {
			trace_line_add("; punch object " OID_F, OID_P(punch.head.oid));
			add_punch(&punch);
		}
	}
}

static void
add_details(const struct call *c, struct body *b)
{
	switch (c->opc) {
	case OPC_OBJ_UPDATE:
	case OPC_OBJ_FETCH:
	case OPC_OBJ_COPY:
	case OPC_DTX_UPDATE:
		add_rw(&b->rw);
		break;
	case OPC_OBJ_PUNCH:
	case OPC_DTX_PUNCH:
		add_punch(&b->punch);
		break;
	case OPC_TX_COMMIT:
	case OPC_TX_PREPARE:
		add_tx(&b->tx, &b->scratch);
		break;
	case OPC_EC_READ:
	case OPC_EC_RELEASE:
	case OPC_EC_FOLD:
	case OPC_EC_HOLD:
	case OPC_EC_PIN:
	case OPC_EC_AGREE:
		add_key("dkey", &b->ec.dkey);
		add_key("akey", &b->ec.akey);
		add_recx(&b->ec.recx);
		break;
	}
	if (c->head.flags != 0)
		trace_line_add(", condition %#" PRIx64, c->head.flags);
}

static void
show_request(const struct seen *s)
{
	struct call c = {
	    .key = {s->pkt->src_inc, s->f.id}, .xs = xs_self(), .opc = s->f.opc_status};
	uint32_t nth = 0;
	struct body b;
	int rc;

	obj_scratch_init(&b.scratch);
	rc = decode(&s->f, &b, &c);
	if (s->msg->event == SIM_NET_SENT)
		call_remember(&c);
	do {
		line_begin(s);
		trace_line_add(" #%" PRIx64 " ", s->f.id);
		add_subject(&c, nth);
		if (rc == 0)
			add_details(&c, &b);
		else
			trace_line_add(", %u bytes%s", s->f.body_len,
				       rc == -DER_NOSYS ? "" : ", malformed");
		line_end(s);
	} while (++nth < c.ref_nr);
	obj_scratch_fini(&b.scratch);
}

/* --- replies --- */

/* The version that was made, or the epoch of a read and what it found. */
static void
add_result(const struct call *c, const struct wire_frame *f)
{
	struct obj_punch_rep punch;
	struct obj_scratch scratch;
	struct obj_rw_rep rw;
	struct tx_rep tx;

	obj_scratch_init(&scratch);
	if ((c->opc == OPC_OBJ_UPDATE || c->opc == OPC_OBJ_FETCH || c->opc == OPC_OBJ_COPY) &&
	    obj_rw_rep_decode(f->body, f->body_len, &scratch, &rw) == 0) {
		if (rw.epoch != 0 && rw.epoch != UINT64_MAX)
			trace_line_add(" @%" PRIx64, rw.epoch);
		for (uint32_t i = 0; i < rw.iod_nr && i < PIECES_SHOWN; i++)
			trace_line_add("%s %" PRIu64, i == 0 ? " size" : "", rw.sizes[i]);
	} else if (c->opc == OPC_OBJ_PUNCH &&
		   obj_punch_rep_decode(f->body, f->body_len, &punch) == 0) {
		trace_line_add(" @%" PRIx64, punch.epoch);
	} else if (c->opc == OPC_TX_COMMIT && tx_rep_decode(f->body, f->body_len, &tx) == 0) {
		trace_line_add(" @%" PRIx64, tx.epoch);
	}
	obj_scratch_fini(&scratch);
}

static void
show_reply(const struct seen *s)
{
	static const char *const names[DTX_ST_END] = {[DTX_ST_UNKNOWN] = "unknown",
						      [DTX_ST_ACTIVE] = "undecided",
						      [DTX_ST_COMMITTED] = "committed",
						      [DTX_ST_PREPARED] = "intent"};
	const struct call *c = call_find(s->pkt->dst_inc, s->f.id);
	int status = (int)s->f.opc_status;
	uint8_t states[DTX_REFS_MAX];
	struct dtx_resolve_rep rep;
	uint32_t nth = 0;

	if (c == NULL || c->opc != OPC_DTX_RESOLVE || status != 0 ||
	    dtx_resolve_rep_decode(s->f.body, s->f.body_len, states, &rep) != 0)
		rep.nr = 0;
	do {
		line_begin(s);
		trace_line_add(" #%" PRIx64 " reply to ", s->f.id);
		if (c != NULL)
			add_subject(c, nth);
		else
			trace_line_add("a request from before the trace");
		trace_line_add(": %s", status == 0 ? "ok" : err_name(status));
		if (nth < rep.nr)
			trace_line_add(", %s", names[states[nth]]);
		if (c != NULL && status == 0)
			add_result(c, &s->f);
		line_end(s);
	} while (c != NULL && ++nth < c->ref_nr);
}

void
trace_msg_show(struct sc *sc, const struct sim_net_msg *msg)
{
	struct wire_pkt pkt = {.addr = ""};
	struct seen s = {.sc = sc, .msg = msg, .pkt = &pkt};
	bool known;

	if (!wire_pkt_intact(msg->buf, msg->len) ||
	    wire_pkt_decode(msg->buf, msg->len, &pkt) != 0) {
		trace_line_begin("x");
		trace_line_add("%u->", msg->from_node);
		add_endpoint(sc, msg->to_node, msg->to_port);
		trace_line_add(" a garbled packet of %u bytes", msg->len);
		trace_line_end();
		return;
	}
	while (wire_frame_next(&pkt, &s.f, &known) == 1) {
		if (s.f.type == WIRE_REQUEST)
			show_request(&s);
		else if (s.f.type == WIRE_REPLY)
			show_reply(&s);
	}
}
