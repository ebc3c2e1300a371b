/* More peers than connections, more requests than handlers, and replies of many frames. */
#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/time_units.h"
#include "net/rpc/rpc_alive.h"
#include "net/fabric/sim.h"
#include "net/rpc/rpc.h"
#include "runtime/sim.h"

enum { SERVER_NR = 100, CONN_MAX = 16, OPC = 1 };

static struct rpc_ep *servers[SERVER_NR], *client;
static struct net *net, *servers_net; /* the second may be NULL */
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
	conf.net = servers_net != NULL ? servers_net : net;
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

	assert_int_equal(net_open_fabric(&(struct net_conf){.interface = "lo"}, &servers_net), 0);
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
	net_close(servers_net);
	servers_net = NULL;
	return 0;
}

static void
over_tcp(const struct net_conf *conf, int co_fn (*fn)(void *arg))
{
	struct env env;
	struct xs *xs;

	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	assert_int_equal(net_open_fabric(conf, &net), 0);
	assert_int_equal(xs_call(xs, fn, NULL), 0);
	net_close(net);
	xs_destroy(xs);
}

static void
test_bounded(void **state)
{
	over_tcp(&(struct net_conf){.interface = "lo", .conn_max = CONN_MAX}, bounded);
}

static uint64_t
connection_nr(void)
{
	uint64_t open_nr, made_nr;

	net_connections(net, &open_nr, &made_nr);
	return open_nr;
}

/* Each client has an event loop that runs only during its call, as a program's does. */
struct idler {
	struct xs *xs;
	struct net *net;
	struct rpc_ep *ep;
};

static int co_fn
idler_call(void *arg)
{
	struct idler *idler = arg;

	if (idler->ep == NULL)
		assert_int_equal(
		    rpc_ep_open(&(struct rpc_ep_conf){.xs = idler->xs, .net = idler->net},
				&idler->ep),
		    0);
	client = idler->ep;
	return call(servers[0], 10);
}

static int co_fn
ep_close(void *ep)
{
	rpc_ep_close(ep);
	return 0;
}

static int co_fn
server_open(void *arg)
{
	assert_int_equal(
	    rpc_ep_open(&(struct rpc_ep_conf){.xs = co_xs(), .net = net, .accept_calls = true},
			&servers[0]),
	    0);
	return rpc_register(servers[0], OPC, handle, NULL);
}

static void
await_connections(uint64_t most)
{
	for (int i = 0; i < 3000 && connection_nr() > most; i++)
		usleep(10000);
	assert_in_range(connection_nr(), 0, most);
}

/* A server closes connections for its bound and for idleness, and no call is lost by that. */
static void
server_closes(const struct net_conf *conf, uint64_t left_nr)
{
	static struct idler idlers[3 * CONN_MAX];
	struct xs_conf xs_conf = {.name = "t", .cpu = -1};
	struct net *clients_net;
	struct env env;
	struct xs *xs;

	env_init_real(&env);
	xs_conf.env = &env;
	assert_int_equal(net_open_fabric(conf, &net), 0);
	assert_int_equal(net_open_fabric(conf, &clients_net), 0);
	assert_int_equal(xs_create(&xs_conf, &xs), 0);
	assert_int_equal(xs_thread_start(xs), 0);
	assert_int_equal(xs_call(xs, server_open, NULL), 0);
	for (int round = 0; round < 2; round++) {
		for (int i = 0; i < 3 * CONN_MAX; i++) {
			if (round == 0) {
				idlers[i] = (struct idler){.net = clients_net};
				assert_int_equal(xs_create(&xs_conf, &idlers[i].xs), 0);
			}
			assert_int_equal(xs_call(idlers[i].xs, idler_call, &idlers[i]), 0);
		}
		await_connections(left_nr);
	}
	for (int i = 0; i < 3 * CONN_MAX; i++) {
		xs_call(idlers[i].xs, ep_close, idlers[i].ep);
		xs_destroy(idlers[i].xs);
	}
	xs_call(xs, ep_close, servers[0]);
	xs_stop(xs);
	xs_thread_join(xs);
	xs_destroy(xs);
	net_close(clients_net);
	net_close(net);
}

static void
test_server_bounded(void **state)
{
	server_closes(
	    &(struct net_conf){.interface = "lo", .conn_max = CONN_MAX, .conn_idle_ms = 600000},
	    CONN_MAX);
}

static void
test_idle_closed(void **state)
{
	server_closes(&(struct net_conf){.interface = "lo",
					 .no_local = true,
					 .conn_max = NET_CONN_AUTO,
					 .conn_idle_ms = 200},
		      0);
}

/* A client keeps a connection to each of its servers, also beyond its soft limit of open files. */
static int co_fn
wide(void *arg)
{
	uint64_t open_nr, made_nr;
	struct rlimit limit, low;

	endpoints_open(SERVER_NR, false);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
	low = (struct rlimit){.rlim_cur = descriptor_nr() + 20, .rlim_max = limit.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
	for (int i = 0; i < 3 * SERVER_NR; i++)
		assert_int_equal(call(servers[i % SERVER_NR], 10), 0);
	net_connections(net, &open_nr, &made_nr);
	assert_int_equal(made_nr, 2 * SERVER_NR); /* both ends */
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
	endpoints_close(SERVER_NR);
	return 0;
}

static void
test_wide(void **state)
{
	over_tcp(&(struct net_conf){.interface = "lo", .conn_max = NET_CONN_AUTO}, wide);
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

static int
role_of(uint32_t opc)
{
	return opc == OPC ? RPC_ANYONE : RPC_MEMBER;
}

static void co_fn
handle_slowly(struct rpc_in *in, void *arg)
{
	co_sleep_ns(in->map_ver * SECOND_NS);
	rpc_reply(in, 0, NULL, 0);
}

static int co_fn
call_taking(uint32_t opc, uint32_t seconds)
{
	struct rpc_call c = {.opc = opc, .map_ver = seconds};
	struct rpc_peer *peer;
	int rc;

	assert_int_equal(rpc_peer_get(client, rpc_ep_uri(servers[0]), &peer), 0);
	rc = rpc_call_send(client, peer, &c);
	rpc_call_fini(&c);
	rpc_peer_put(peer);
	return rc != 0 ? rc : c.status;
}

static int co_fn
call_until_admitted(void *arg)
{
	while (call_taking(OPC, 30) != 0)
		;
	return 0;
}

/* Clients fill all handlers. Members are still served, and clients hear whether waiting helps. */
static int co_fn
crowded(void *arg)
{
	struct rpc_ep_conf conf = {.xs = co_xs(), .net = net};
	struct co_group group;

	assert_int_equal(rpc_ep_open(&conf, &client), 0);
	conf.accept_calls = true;
	conf.stream_nr_max = CONN_MAX;
	conf.least_role = role_of;
	assert_int_equal(rpc_ep_open(&conf, &servers[0]), 0);
	assert_int_equal(rpc_register(servers[0], OPC, handle_slowly, NULL), 0);
	assert_int_equal(rpc_register(servers[0], OPC + 1, handle_slowly, NULL), 0);
	assert_int_equal(call_taking(OPC, 0), 0);
	co_group_init(&group);
	for (int i = 0; i < CONN_MAX; i++)
		assert_int_equal(co_group_spawn(&group, call_until_admitted, NULL), 0);
	assert_int_equal(call_taking(OPC + 1, 1), 0);
	assert_int_equal(call_taking(OPC, 0), -DER_OVERLOAD_RETRY);
	assert_int_equal(call_taking(OPC + 1, 15), 0);
	assert_int_equal(call_taking(OPC, 0), -DER_AGAIN);
	assert_int_equal(co_group_join(&group), 0);
	assert_int_equal(rpc_ep_received(servers[0], OPC + 1), 2);
	endpoints_close(1);
	return 0;
}

static int wanted_nr, unwanted_nr;

static void
handle_if_wanted(struct rpc_in *in, void *arg)
{
	co_sleep_ns(2000000000);
	if (rpc_caller_probe(in))
		wanted_nr++;
	else
		unwanted_nr++;
	rpc_reply(in, 0, NULL, 0);
}

static int co_fn
client_shut_soon(void *arg)
{
	co_sleep_ns(SECOND_NS);
	rpc_ep_shut(client);
	return 0;
}

/* A handler that has waited learns whether its caller has ended meanwhile. */
static int co_fn
caller_ends(void *arg)
{
	struct rpc_ep_conf conf = {.xs = co_xs(), .net = net};
	struct co_group group;

	assert_int_equal(rpc_ep_open(&conf, &client), 0);
	conf.accept_calls = true;
	assert_int_equal(rpc_ep_open(&conf, &servers[0]), 0);
	assert_int_equal(rpc_register(servers[0], OPC, handle_if_wanted, NULL), 0);
	assert_int_equal(call_taking(OPC, 0), 0);
	assert_int_equal(wanted_nr, 1);
	co_group_init(&group);
	assert_int_equal(co_group_spawn(&group, client_shut_soon, NULL), 0);
	assert_int_equal(call_taking(OPC, 0), -DER_CANCELED);
	assert_int_equal(co_group_join(&group), 0);
	rpc_ep_close(client);
	co_sleep_ns(3000000000);
	assert_int_equal(unwanted_nr, 1);
	rpc_ep_close(servers[0]);
	return 0;
}

static void
simulated(int co_fn (*fn)(void *arg))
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
	assert_int_equal(xs_call(xs, fn, sn), 0);
	net_close(net);
	xs_destroy(xs);
	sim_net_destroy(sn);
	sim_destroy(sim);
}

static void
test_large_replies(void **state)
{
	simulated(rough);
}

static void
test_crowded(void **state)
{
	simulated(crowded);
}

static void
test_caller_ends(void **state)
{
	simulated(caller_ends);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_bounded),       cmocka_unit_test(test_server_bounded),
	    cmocka_unit_test(test_idle_closed),   cmocka_unit_test(test_wide),
	    cmocka_unit_test(test_large_replies), cmocka_unit_test(test_caller_ends),
	    cmocka_unit_test(test_crowded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
