/* `dmg system bench` on one server, whose drives have a known latency, beside a user. */
#include <string.h>

#include "server/engine/bench/bench_internal.h"
#include "site.h"
#include "store/dev/mem.h"

enum { LATENCY_US = 2000, DRIVE_MS = 3, LINK_MS = 1, BODY_BYTES = 500 };

struct measurement {
	struct sc_node *node;
	Bench__Request req;
	uint32_t opc;
	Bench__Result *result; /* of OPC_ENG_BENCH_RESULT */
};

static int co_fn
request_send(struct sc *sc, void *measurement)
{
	struct measurement *m = measurement;
	uint8_t packed[BODY_BYTES];
	struct rpc_call call = {.opc = m->opc,
				.body =
				    &(struct iovec){packed, bench__request__pack(&m->req, packed)},
				.body_nr = 1,
				.deadline_ns = xs_now_ns(co_xs()) + CALL_NS};
	struct rpc_peer *peer;
	int rc;

	SC_RC(rpc_peer_get(sc->admin_ep, m->node->uri, &peer));
	/* The first attempt may meet the connection to an engine that has restarted. */
	while ((rc = rpc_call_send(sc->admin_ep, peer, &call)) == -DER_UNREACH) {
		rpc_call_fini(&call);
		co_sleep_ns(100 * SC_MS);
	}
	rc = rc ?: call.status;
	if (rc == 0 && m->opc == OPC_ENG_BENCH_RESULT)
		m->result = bench__result__unpack(NULL, call.reply_len, call.reply);
	rpc_call_fini(&call);
	rpc_peer_put(peer);
	return rc;
}

static bool
has_ended(void *bench)
{
	return !((const struct engine_bench *)bench)->running;
}

/* The reply of this step has the load of a real processor, so it would change the run's digest. */
static void
drives_check(struct site *s, const struct measurement *m)
{
	const uint64_t latency_ns = LATENCY_US * 1000ull;
	struct engine_bench *b = m->node->engine->bench;
	uint32_t measured_nr = 0;

	sc_await(&s->sc, has_ended, b);
	SC_RC(b->rc);
	for (const struct bench_drive *d = b->drives; d < b->drives + b->drive_nr; d++) {
		if (!d->has_rates)
			continue;
		SC_CHECK(d->msg.status == 0 && d->msg.write_rate > 0 && d->msg.read_rate > 0);
		SC_CHECK(m->req.step == BENCH__STEP__WHOLE ||
			 (d->msg.read_ns >= latency_ns / 2 && d->msg.read_ns <= 2 * latency_ns));
		measured_nr++;
	}
	SC_CHECK(measured_nr > 0);
}

static void
link_check(struct site *s, struct measurement *m)
{
	m->opc = OPC_ENG_BENCH_RESULT;
	SC_RC(sc_admin(&s->sc, request_send, m));
	SC_CHECK(m->result != NULL && m->result->status == 0 && m->result->send_rate > 0 &&
		 m->result->n_drives == 0);
	bench__result__free_unpacked(m->result, NULL);
}

static int
scratch_find(const char *name, uint64_t size, void *arg)
{
	return strncmp(name, "00000000-0000-", strlen("00000000-0000-")) == 0;
}

static int co_fn
scratch_list(struct sc *sc, void *node)
{
	struct dev_dir *dir = ((struct sc_node *)node)->dir;

	return dir->ops->list(dir, scratch_find, NULL);
}

void
bench_run(struct site *s)
{
	const uint32_t node = roll(s, ENGINE_NR);
	struct measurement m = {&s->sc.nodes[node], BENCH__REQUEST__INIT, OPC_ENG_BENCH_START};
	Bench__Peer peer = BENCH__PEER__INIT, *peers = &peer;

	peer.uri = s->sc.nodes[(node + 1) % ENGINE_NR].uri;
	peer.target_nr = 1;
	m.req.id = ++s->serial;
	m.req.step = roll(s, BENCH__STEP__WHOLE + 1);
	m.req.time_ms = m.req.step == BENCH__STEP__LINK ? LINK_MS : DRIVE_MS;
	m.req.peers = &peers;
	m.req.n_peers = m.req.step != BENCH__STEP__DRIVES;
	mem_disk_latency(m.node->disk, LATENCY_US * 1000, LATENCY_US * 1000, LATENCY_US * 1000);
	SC_RC(sc_admin(&s->sc, request_send, &m));
	files_change(s);
	if (m.req.step == BENCH__STEP__LINK)
		link_check(s, &m);
	else
		drives_check(s, &m);
	SC_CHECK(sc_admin(&s->sc, scratch_list, m.node) == 0);
}
