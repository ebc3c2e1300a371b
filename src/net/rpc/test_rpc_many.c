/* A client with more servers than connections, and replies of many frames, over TCP. */
#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "net/fabric/sim.h"
#include "net/rpc/rpc.h"
#include "runtime/sim.h"

enum { SERVER_NR = 100, CONN_MAX = 16, OPC = 1 };

static struct rpc_ep *servers[SERVER_NR], *client;
static struct net *net;
static uint32_t served_nr, serving_nr, serving_max, open_max;

static uint32_t
descriptor_nr(void)
{
	DIR *dir = opendir("/proc/self/fd");
	uint32_t nr = 0;

	while (readdir(dir) != NULL)
		nr++;
	closedir(dir);
	return nr;
}

/* Replies with as many bytes as map_ver says, all equal, and different for each request served. */
static void co_fn
handle(struct rpc_in *in, void *arg)
{
	uint8_t *body = malloc(in->map_ver + 1);

	memset(body, (int)++served_nr, in->map_ver);
	if (++serving_nr > serving_max)
		serving_max = serving_nr;
	if (arg != NULL && descriptor_nr() > open_max)
		open_max = descriptor_nr();
	co_sleep_ns(2000000);
	serving_nr--;
	rpc_reply_large(in, 7, body, in->map_ver);
	free(body);
}

static int co_fn
call(struct rpc_ep *server, uint32_t len)
{
	struct rpc_call c = {.opc = OPC, .map_ver = len};
	struct rpc_peer *peer;
	int rc;

	assert_int_equal(rpc_peer_get(client, rpc_ep_uri(server), &peer), 0);
	rc = rpc_call_send(client, peer, &c);
	if (rc == 0 && c.status == 7) {
		assert_int_equal(c.reply_len, len);
		assert_true(len < 2 || memcmp(c.reply, c.reply + 1, len - 1) == 0);
	} else if (rc == 0) {
		rc = c.status;
	}
	rpc_call_fini(&c);
	rpc_peer_put(peer);
	return rc;
}

static void co_fn
endpoints_open(uint32_t nr, bool count_descriptors)
{
	struct rpc_ep_conf conf = {.xs = co_xs(), .net = net};

	assert_int_equal(rpc_ep_open(&conf, &client), 0);
	conf.accept_calls = true;
	for (uint32_t i = 0; i < nr; i++) {
		assert_int_equal(rpc_ep_open(&conf, &servers[i]), 0);
		assert_int_equal(
		    rpc_register(servers[i], OPC, handle, count_descriptors ? net : NULL), 0);
	}
}

static void co_fn
endpoints_close(uint32_t nr)
{
	rpc_ep_close(client);
	while (nr > 0)
		rpc_ep_close(servers[--nr]);
}

static int co_fn
call_small(void *arg)
{
	return call(arg, 10);
}

static int co_fn
bounded(void *arg)
{
	struct co_group group;
	uint32_t before;

	endpoints_open(SERVER_NR, true);
	before = descriptor_nr();
	for (int round = 0; round < 3; round++) {
		co_group_init(&group);
		for (int i = 0; i < SERVER_NR; i++)
			assert_int_equal(co_group_spawn(&group, call_small, servers[i]), 0);
		assert_int_equal(co_group_join(&group), 0);
	}
	assert_int_equal(served_nr, 3 * SERVER_NR);
	assert_in_range(serving_max, 1, CONN_MAX);
	/* Both ends are in this process, and a server closes its end a turn later. */
	assert_in_range(open_max - before, CONN_MAX, 4 * CONN_MAX);
	assert_int_equal(call(servers[0], RPC_REPLY_MAX), 0);
	endpoints_close(SERVER_NR);
	return 0;
}

static void
test_bounded(void **state)
{
	struct env env;
	struct xs *xs;

	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	assert_int_equal(
	    net_open_fabric(&(struct net_conf){.interface = "lo", .conn_max = CONN_MAX}, &net), 0);
	assert_int_equal(xs_call(xs, bounded, NULL), 0);
	net_close(net);
	xs_destroy(xs);
}

/* Each call ends with one whole reply, or as one whose reply was lost. */
static int co_fn
rough(void *arg)
{
	struct sim_link link = sim_link_default;
	uint32_t whole_nr = 0;

	endpoints_open(1, false);
	for (uint32_t len = RPC_INLINE_MAX - 1; len <= RPC_INLINE_MAX + 1; len++)
		assert_int_equal(call(servers[0], len), 0);
	assert_int_equal(call(servers[0], RPC_REPLY_MAX + 1), -DER_OVERFLOW);
	link.dup = link.reorder = 0.3;
	link.reorder_ns = 3000000;
	link.loss = 0.02;
	assert_int_equal(sim_net_set_link(arg, 1, 1, &link), 0);
	for (uint32_t i = 0; i < 100; i++) {
		int rc = call(servers[0], RPC_INLINE_MAX + hash_u64(i) % 300000);

		assert_true(rc == 0 || rc == -DER_UNREACH);
		whole_nr += rc == 0;
	}
	assert_in_range(whole_nr, 50, 99);
	endpoints_close(1);
	return 0;
}

static void
test_large_replies(void **state)
{
	struct sim_net *sn;
	struct sim *sim;
	struct xs *xs;

	assert_int_equal(sim_create(1, &sim), 0);
	assert_int_equal(sim_net_create(sim, &sn), 0);
	assert_int_equal(net_open_sim(sn, 1, &net), 0);
	assert_int_equal(
	    xs_create(&(struct xs_conf){.name = "t", .env = sim_env_create(sim, 0), .cpu = -1},
		      &xs),
	    0);
	assert_int_equal(xs_call(xs, rough, sn), 0);
	net_close(net);
	xs_destroy(xs);
	sim_net_destroy(sn);
	sim_destroy(sim);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_bounded),
	    cmocka_unit_test(test_large_replies),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
