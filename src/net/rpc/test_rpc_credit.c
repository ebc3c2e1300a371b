/* Data that follows its request (rpc_credit.h), over real sockets and shared memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <cmocka.h>

#include "base/hash.h"
#include "net/rpc/rpc_internal.h"
#include "net/rpc/rpc_start.h"

enum { OPC = 1, BYTES_MAX = 5 << 20, SLICE_BYTES = 700 << 10, PIECE_NR = 40, ROUND_NR = 60 };

/* How the handler pulls. */
enum way { AT_ONCE, LATE, IN_SLICES, TWICE, BACKWARDS, WAY_NR };

static struct net *net;
static struct rpc_ep *server, *client;
static struct rpc_peer *peer;
static uint8_t sent[2 * BYTES_MAX], wanted[BYTES_MAX], got[BYTES_MAX];
static uint64_t draw_nr;
static int pull_rc;

static uint64_t
draw(uint64_t below)
{
	return hash_u64(++draw_nr) % below;
}

struct slice {
	struct rpc_in *in;
	uint64_t off, len;
};

static int co_fn
slice_pull(void *arg)
{
	const struct slice *s = arg;
	const struct rpc_bulk_desc desc = {s->in->body, s->in->body_len};
	struct iovec iov[PIECE_NR];

	for (uint64_t i = 0; i < PIECE_NR; i++)
		iov[i] = (struct iovec){got + s->off + s->len * i / PIECE_NR,
					s->len * (i + 1) / PIECE_NR - s->len * i / PIECE_NR};
	return rpc_bulk_pull(s->in, &desc, s->off, iov, PIECE_NR, 0);
}

static void co_fn
handle(struct rpc_in *in, void *arg)
{
	const uint64_t len = rpc_bulk_desc_size(&(struct rpc_bulk_desc){in->body, in->body_len});
	const uint64_t step =
	    in->map_ver == IN_SLICES || in->map_ver == BACKWARDS ? SLICE_BYTES : len;
	const uint64_t nr = howmany(len, step);
	struct slice slices[BYTES_MAX / SLICE_BYTES + 1];
	struct co_group group;

	if (in->map_ver == LATE)
		co_sleep_ns(draw(2 * MSEC));
	if (in->map_ver == TWICE)
		(void)slice_pull(&(struct slice){in, 0, len});
	memset(got, 0, len);
	co_group_init(&group);
	for (uint64_t i = 0; i < nr; i++) {
		const uint64_t off = (in->map_ver == BACKWARDS ? nr - 1 - i : i) * step;

		slices[i] = (struct slice){in, off, MIN(step, len - off)};
		assert_int_equal(co_group_spawn(&group, slice_pull, &slices[i]), 0);
	}
	pull_rc = co_group_join(&group);
	assert_true(pull_rc != 0 || memcmp(got, wanted, len) == 0);
	rpc_reply(in, pull_rc, NULL, 0);
}

static struct rpc_ep_stats
stats(void)
{
	struct rpc_ep_stats s;

	rpc_ep_stats(server, &s);
	return s;
}

/* Return how many bytes came in a credit. With gives_up, the caller takes its memory back early. */
static uint64_t co_fn
call(uint64_t len, enum way way, bool gives_up)
{
	const uint64_t before = stats().ahead_bytes, shift = draw(1000);
	struct rpc_call c = {.opc = OPC, .map_ver = way, .body_nr = 1};
	struct iovec iov[PIECE_NR], body;
	int rc;

	for (uint64_t i = 0, off = 0; i < PIECE_NR; off += iov[i++].iov_len) {
		iov[i] = (struct iovec){sent + shift + off + i, len * (i + 1) / PIECE_NR - off};
		memcpy(wanted + off, iov[i].iov_base, iov[i].iov_len);
	}
	assert_int_equal(
	    rpc_bulk_create(client, iov, PIECE_NR, RPC_BULK_READ | RPC_BULK_AHEAD, &c.bulk), 0);
	body =
	    (struct iovec){(void *)rpc_bulk_describe(c.bulk).bytes, rpc_bulk_describe(c.bulk).len};
	c.body = &body;
	assert_int_equal(rpc_call_start(client, peer, &c), 0);
	if (gives_up) {
		for (uint64_t turns = draw(4); turns > 0; turns--)
			co_yield();
		rpc_bulk_destroy(c.bulk);
		c.bulk = NULL;
	}
	rc = rpc_call_wait(&c);
	assert_true(rc == 0 && (gives_up || c.status == 0));
	rpc_bulk_destroy(c.bulk);
	rpc_call_fini(&c);
	assert_in_range(stats().credit_bytes, 0, RPC_CREDIT_PEER_BYTES);
	return stats().ahead_bytes - before;
}

static int co_fn
calls(void *arg)
{
	struct rpc_ep_conf conf = {.xs = co_xs(), .net = net};
	uint32_t refused_nr = 0;

	assert_int_equal(rpc_ep_open(&conf, &client), 0);
	conf.accept_calls = true;
	assert_int_equal(rpc_ep_open(&conf, &server), 0);
	assert_int_equal(rpc_register(server, OPC, handle, NULL), 0);
	assert_int_equal(rpc_peer_get(client, rpc_ep_uri(server), &peer), 0);

	assert_int_equal(call(1 << 20, AT_ONCE, false), 0);
	assert_int_equal(call(1 << 20, AT_ONCE, false), 1 << 20);
	assert_int_equal(call(BYTES_MAX, AT_ONCE, false), 0);
	assert_int_equal(call(RPC_CREDIT_PEER_BYTES, AT_ONCE, false), 0);
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		const uint64_t len = PIECE_NR + draw(RPC_CREDIT_PEER_BYTES - PIECE_NR);
		const uint64_t ahead = call(len, i % WAY_NR, false);

		assert_true(ahead == len || (i % WAY_NR == BACKWARDS && ahead > 0));
	}

	/* A caller that writes beyond its credit, or into one that has been withdrawn. */
	peer->allowances[0].addr += RPC_CREDIT_PEER_BYTES - 1000;
	assert_int_equal(call(1 << 20, AT_ONCE, false), 0);
	rpc_credits_withdraw(list_first(&server->peers, struct rpc_peer, link));
	assert_int_equal(call(1 << 20, AT_ONCE, false), 0);

	for (uint32_t i = 0; i < 12; i++) {
		(void)call(RPC_CREDIT_PEER_BYTES, AT_ONCE, false);
		(void)call(RPC_CREDIT_PEER_BYTES, i % TWICE, true);
		refused_nr += pull_rc != 0;
	}
	assert_int_not_equal(refused_nr, 0);

	rpc_peer_put(peer);
	rpc_ep_close(client);
	while (stats().credit_bytes != 0)
		co_sleep_ns(MSEC);
	rpc_ep_close(server);
	return 0;
}

static void
test_calls(void **state)
{
	struct env env;
	struct xs *xs;

	for (size_t i = 0; i < sizeof(sent); i++)
		sent[i] = (uint8_t)(1 + i % 251 + i / 65521 % 3);
	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	assert_int_equal(net_open_fabric(*state, &net), 0);
	assert_int_equal(xs_call(xs, calls, NULL), 0);
	net_close(net);
	xs_destroy(xs);
}

int
main(void)
{
	struct net_conf tcp = {.interface = "lo", .no_local = true}, local = {.interface = "lo"};
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_prestate(test_calls, &tcp),
	    cmocka_unit_test_prestate(test_calls, &local),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
