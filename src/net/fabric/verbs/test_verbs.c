/*
 * What is particular to verbs: the codec, counts of registrations and work requests, late requests,
 * the limits, and libfabric as the peer. All but the first need TEST_INTERFACE, an interface with
 * an adapter. rpc/test_rpc_fabric.c has what holds for every network.
 */
#include "net/rpc/test_client.h"

#include <stdcountof.h>
#include <unistd.h>

#include "base/time_units.h"
#include "net/fabric/fabric_internal.h"
#include "net/fabric/verbs/verbs_internal.h"

enum { SERVER_NR = 12, MIB = 1 << 20 };

/* --- the codec --- */

static void
test_private_data(void **state)
{
	static const uint8_t request[] = {24,  1, 2, 4, 3, 0x34, 0x12, 2, 0, 0, 0x40, 0, 0,
					  128, 0, 0, 0, 7, 0,    0,    0, 9, 0, 0,    0};
	const struct verbs_hello hello = {.port = 0x1234, .index = 7, .instance = 9};
	uint8_t buf[VERBS_PRIVATE_MAX];
	struct verbs_hello got;
	uint8_t len = verbs_request_encode(buf, &hello);

	assert_int_equal(len, sizeof(request));
	assert_memory_equal(buf, request, len);
	assert_int_equal(verbs_request_decode(buf, len, &got), 0);
	assert_true(got.port == 0x1234 && got.index == 7 && got.instance == 9);
	for (uint8_t shorter = 0; shorter < len; shorter++)
		assert_int_equal(verbs_request_decode(buf, shorter, &got), -DER_PROTO);
	buf[10]++; /* another size of segments */
	assert_int_equal(verbs_request_decode(buf, len, &got), -DER_PROTO);

	len = verbs_acceptance_encode(buf, &hello);
	assert_int_equal(verbs_acceptance_decode(buf, len, &got), 0);
	assert_true(got.index == 7 && got.instance == 9);
	assert_int_equal(verbs_acceptance_decode(buf, len - 1, &got), -DER_PROTO);

	assert_true(verbs_refusal_says_connected(buf, verbs_refusal_encode(buf, true)));
	assert_false(verbs_refusal_says_connected(buf, verbs_refusal_encode(buf, false)));
	assert_false(verbs_refusal_says_connected(NULL, 0));
}

/* Whatever a header says, the data of a segment lies within its message. */
static void
test_segments(void **state)
{
	static const struct verbs_seg good[] = {
	    {1, 0, 0, 0},
	    {2, VERBS_SEG_DATA, 0, VERBS_SEG_DATA},
	    {3, FAB_MSG_MAX, 0, VERBS_SEG_DATA},
	    {3, FAB_MSG_MAX, 3 * VERBS_SEG_DATA, FAB_MSG_MAX - 3 * VERBS_SEG_DATA},
	};
	uint8_t head[VERBS_SEG_HEAD];
	struct verbs_seg got;

	for (size_t i = 0; i < countof(good); i++) {
		size_t len = VERBS_SEG_HEAD + good[i].len;

		verbs_seg_encode(head, 5, &good[i]);
		assert_int_equal(verbs_seg_decode(head, len, &got), 0);
		assert_true(got.msg_id == good[i].msg_id && got.msg_len == good[i].msg_len &&
			    got.off == good[i].off && got.len == good[i].len);
		assert_int_equal(verbs_seg_decode(head, len + 1, &got), -DER_PROTO);
		for (int bit = 0; bit < 8 * VERBS_SEG_HEAD; bit++) {
			head[bit / 8] ^= 1 << bit % 8;
			if (verbs_seg_decode(head, len, &got) == 0)
				assert_true((uint64_t)got.off + got.len <= got.msg_len &&
					    got.msg_len <= FAB_MSG_MAX);
			head[bit / 8] ^= 1 << bit % 8;
		}
	}
	assert_int_equal(verbs_seg_decode(head, VERBS_SEG_HEAD - 1, &got), -DER_PROTO);
}

/* --- a client and servers in one event loop --- */

struct rig {
	bool libfabric_client, libfabric_server;
	uint32_t server_nr;
	uint64_t lock_max; /* of the client; 0 = as it is */
	void (*body)(struct rig *r);

	struct net *client_net, *server_net;
	struct t_client c;
	struct t_server servers[SERVER_NR];
};

/* What one side has asked of the adapter. */
static struct counts {
	uint32_t registration_nr, send_nr, read_nr, write_nr, in_place_nr;
} by_client, by_servers;
static struct pinnable cache;
static struct ibv_context *client_context;
static struct verbs_conn *client_conn, *server_conn; /* on which each side has posted last */
static __typeof__(ibv_reg_mr_iova2) *real_register;
static int (*real_post)(struct ibv_qp *qp, struct ibv_send_wr *wr, struct ibv_send_wr **bad);

static struct ibv_mr *
counted_register(struct ibv_pd *pd, void *addr, size_t len, uint64_t iova, unsigned access)
{
	assert_true(access & IBV_ACCESS_RELAXED_ORDERING);
	(pd->context == client_context ? &by_client : &by_servers)->registration_nr++;
	return real_register(pd, addr, len, iova, access);
}

static int
counted_post(struct ibv_qp *qp, struct ibv_send_wr *wr, struct ibv_send_wr **bad)
{
	struct counts *counts = qp->context == client_context ? &by_client : &by_servers;

	*(qp->context == client_context ? &client_conn : &server_conn) = qp->qp_context;
	counts->in_place_nr += wr->sg_list->addr - (uintptr_t)cache.mem < cache.bytes;
	counts->send_nr += wr->opcode == IBV_WR_SEND;
	counts->read_nr += wr->opcode == IBV_WR_RDMA_READ;
	counts->write_nr += wr->opcode == IBV_WR_RDMA_WRITE;
	return real_post(qp, wr, bad);
}

static struct verbs_net *
verbs_of(struct net *net)
{
	return container_of(net, struct verbs_net, net);
}

static struct net *
net_make(bool libfabric)
{
	struct net_conf conf = {.interface = getenv("TEST_INTERFACE"), .conn_max = 8};
	struct net *net;

	assert_int_equal((libfabric ? net_open_ofi : net_open_verbs)(&conf, "verbs", &net), 0);
	if (libfabric)
		return net;
	real_register = verbs_of(net)->lib.reg_mr_iova2;
	real_post = verbs_of(net)->context->ops.post_send;
	verbs_of(net)->lib.reg_mr_iova2 = counted_register;
	verbs_of(net)->context->ops.post_send = counted_post;
	return net;
}

static int
rig_main(void *arg)
{
	struct rig *r = arg;
	struct rpc_ep_conf conf = {.xs = r->c.xs, .net = r->client_net};

	for (uint32_t i = 0; i < r->server_nr; i++)
		assert_int_equal(t_server_open(&r->servers[i], r->c.xs, r->server_net, 0), 0);
	assert_int_equal(rpc_ep_open(&conf, &r->c.ep), 0);
	assert_int_equal(rpc_peer_get(r->c.ep, rpc_ep_uri(r->servers[0].ep), &r->c.peer), 0);
	assert_int_equal(t_check_echo(&r->c, 1, 0), 0);
	r->body(r);
	rpc_peer_put(r->c.peer);
	rpc_ep_close(r->c.ep);
	for (uint32_t i = 0; i < r->server_nr; i++)
		rpc_ep_close(r->servers[i].ep);
	return 0;
}

static void
rig_run(struct rig *r)
{
	struct env env;

	env_init_real(&env);
	assert_int_equal(
	    xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &r->c.xs), 0);
	r->server_nr += r->server_nr == 0;
	r->server_net = net_make(r->libfabric_server);
	r->client_net = net_make(r->libfabric_client);
	client_context = r->libfabric_client ? NULL : verbs_of(r->client_net)->context;
	if (r->lock_max != 0)
		verbs_of(r->client_net)->lock_max = r->lock_max;
	assert_int_equal(xs_call(r->c.xs, rig_main, r), 0);
	net_close(r->client_net);
	net_close(r->server_net);
	xs_destroy(r->c.xs);
}

/* The server pulls a bulk or pushes into it. Returns the result of that. */
static int
move(struct rig *r, uint32_t opc, const void *desc, size_t len)
{
	return t_call(&r->c, opc, desc, len, 0);
}

/* --- counts --- */

/* A call that is slow enough for a ping is made again. */
static void
expect_counts(struct rig *r, uint64_t len, uint32_t pieces, bool put, struct counts client,
	      struct counts server)
{
	for (int tries = 0; tries == 0 || (tries < 5 && by_client.send_nr > client.send_nr);
	     tries++) {
		by_client = by_servers = (struct counts){0};
		if (pieces == 0)
			assert_int_equal(t_check_echo(&r->c, len, 1), 0);
		else
			assert_int_equal(
			    t_check_bulk(&r->c, len, pieces, put, put ? T_PUSH : T_PULL, 0, 0), 0);
	}
	assert_memory_equal(&by_client, &client, sizeof(client));
	assert_memory_equal(&by_servers, &server, sizeof(server));
}

static void
body_counts(struct rig *r)
{
	const struct counts one = {.send_nr = 1}, three = {.send_nr = 3};
	const struct counts exposes = {.registration_nr = 1, .send_nr = 1};

	expect_counts(r, 4096, 0, false, one, one);
	expect_counts(r, 40000, 0, false, three, three);
	expect_counts(r, MIB, 1, false, exposes, (struct counts){.send_nr = 1, .read_nr = 1});
	expect_counts(r, MIB, 37, false, exposes, (struct counts){.send_nr = 1, .read_nr = 1});
	expect_counts(r, MIB, 1, true, exposes, (struct counts){.send_nr = 1, .write_nr = 1});
}

static void
test_counts(void **state)
{
	rig_run(&(struct rig){.body = body_counts});
}

/* A pull and a push with the right bytes, and so many registrations and requests in place. */
static void
expect_in_place(struct rig *r, uint32_t registration_nr, uint32_t in_place_nr)
{
	by_servers = (struct counts){0};
	assert_int_equal(t_check_bulk(&r->c, MIB, 1, false, T_PULL, 0, 0), 0);
	assert_int_equal(t_check_bulk(&r->c, MIB, 1, true, T_PUSH, 0, 0), 0);
	assert_int_equal(by_servers.registration_nr, registration_nr);
	assert_int_equal(by_servers.in_place_nr, in_place_nr);
}

static void
body_in_place(struct rig *r)
{
	const size_t bytes = (size_t)2 * PINNABLE_UNIT;
	struct verbs_net *net = verbs_of(r->server_net);
	const uint64_t pool_bytes = net->pool_bytes;

	cache.mem = vmem_map_aligned(bytes);
	r->servers[0].memory = cache.mem + PINNABLE_UNIT - 5000;
	pinnable_resize(r->c.xs, &cache, bytes);
	expect_in_place(r, 2, 2);
	expect_in_place(r, 0, 2);

	/* The old registration of the second unit would name pages that are gone. */
	pinnable_resize(r->c.xs, &cache, PINNABLE_UNIT);
	vmem_clear(cache.mem + PINNABLE_UNIT, PINNABLE_UNIT);
	expect_in_place(r, 0, 0);
	pinnable_resize(r->c.xs, &cache, bytes);
	expect_in_place(r, 1, 2);

	pinnable_resize(r->c.xs, &cache, 0);
	assert_int_equal(net->pool_bytes, pool_bytes);
	net->lock_max = 4 * pool_bytes;
	pinnable_resize(r->c.xs, &cache, bytes);
	expect_in_place(r, 0, 0);
	pinnable_resize(r->c.xs, &cache, 0);
	vmem_unmap(cache.mem, bytes);
}

static void
test_in_place(void **state)
{
	rig_run(&(struct rig){.body = body_in_place});
}

/* --- late requests --- */

static void
body_late(struct rig *r)
{
	enum { KEY_AT = 16, DESC_BYTES = 40 }; /* rpc_bulk.c */
	static uint8_t mem[65536];
	struct iovec iov = {.iov_base = mem, .iov_len = sizeof(mem)};
	uint32_t access = RPC_BULK_READ | RPC_BULK_WRITE;
	uint8_t old[DESC_BYTES];
	struct rpc_bulk *bulk;

	assert_int_equal(rpc_bulk_create(r->c.ep, &iov, 1, access, &bulk), 0);
	assert_int_equal(rpc_bulk_describe(bulk).len, sizeof(old));
	memcpy(old, rpc_bulk_describe(bulk).bytes, sizeof(old));
	assert_int_equal(move(r, T_PULL, old, sizeof(old)), 0);
	rpc_bulk_destroy(bulk);
	assert_int_equal(move(r, T_PULL, old, sizeof(old)), -DER_UNREACH);
	assert_int_equal(move(r, T_PUSH, old, sizeof(old)), -DER_UNREACH);

	/* The adapter has given the old key to a new registration of the same memory. */
	assert_int_equal(rpc_bulk_create(r->c.ep, &iov, 1, access, &bulk), 0);
	memcpy(old + KEY_AT, rpc_bulk_describe(bulk).bytes + KEY_AT, sizeof(uint64_t));
	assert_int_equal(move(r, T_PUSH, old, sizeof(old)), -DER_UNREACH);
	assert_true(mem[0] == 0 && memcmp(mem, mem + 1, sizeof(mem) - 1) == 0);
	assert_int_equal(move(r, T_PUSH, rpc_bulk_describe(bulk).bytes, sizeof(old)), 0);
	assert_true(t_pattern_is(mem, 0, sizeof(mem)));
	rpc_bulk_destroy(bulk);
}

/* libfabric's cache would keep the registration. */
static void
body_late_cached(struct rig *r)
{
	struct iovec iov = {.iov_base = calloc(1, MIB), .iov_len = MIB};
	const uint8_t *mem = iov.iov_base;
	struct rpc_bulk *bulk;
	uint8_t old[40];

	assert_int_equal(rpc_bulk_create(r->c.ep, &iov, 1, RPC_BULK_WRITE, &bulk), 0);
	assert_int_equal(rpc_bulk_describe(bulk).len, sizeof(old));
	memcpy(old, rpc_bulk_describe(bulk).bytes, sizeof(old));
	rpc_bulk_destroy(bulk);
	assert_int_not_equal(move(r, T_PUSH, old, sizeof(old)), 0);
	assert_true(mem[0] == 0 && memcmp(mem, mem + 1, MIB - 1) == 0);
	free(iov.iov_base);
}

static void
test_late(void **state)
{
	rig_run(&(struct rig){.body = body_late});
	rig_run(&(struct rig){.body = body_late_cached, .libfabric_client = true});
}

/* --- limits --- */

static void
body_little_memory(struct rig *r)
{
	static uint8_t mem[MIB / 2];
	struct iovec iov = {.iov_base = mem, .iov_len = sizeof(mem)};
	struct rpc_bulk *first, *second;

	assert_in_range(verbs_of(r->client_net)->pool_bytes, 1, 256 << 10);
	t_check_echoes(&r->c);
	assert_int_equal(t_check_many(&r->c, 20, 10), 200);
	assert_int_equal(rpc_bulk_create(r->c.ep, &iov, 1, RPC_BULK_READ, &first), 0);
	assert_int_equal(rpc_bulk_create(r->c.ep, &iov, 1, RPC_BULK_READ, &second), -DER_AGAIN);
	rpc_bulk_destroy(first);
	assert_int_equal(rpc_bulk_create(r->c.ep, &iov, 1, RPC_BULK_READ, &second), 0);
	rpc_bulk_destroy(second);
}

static void
test_little_memory(void **state)
{
	rig_run(&(struct rig){.body = body_little_memory, .lock_max = MIB});
}

struct visit {
	struct t_client c;
	const char *uri;
	const struct verbs_net *bounded; /* or NULL */
};

static int
visit(void *arg)
{
	struct visit *v = arg;
	int rc = rpc_peer_get(v->c.ep, v->uri, &v->c.peer);

	for (int i = 0; rc == 0 && i < 3; i++) {
		rc = t_check_echo(&v->c, 20000, (uint8_t)i);
		if (v->bounded != NULL)
			assert_in_range(v->bounded->conn_nr, 1, v->bounded->conn_max);
	}
	rpc_peer_put(v->c.peer);
	return rc;
}

static void
visit_all(struct visit *visits, uint32_t nr)
{
	struct co_group g;

	co_group_init(&g);
	for (uint32_t i = 0; i < nr; i++)
		assert_int_equal(co_group_spawn(&g, visit, &visits[i]), 0);
	assert_int_equal(co_group_join(&g), 0);
}

static void
body_bound(struct rig *r)
{
	struct visit visits[SERVER_NR];

	for (uint32_t i = 0; i < SERVER_NR; i++)
		visits[i] = (struct visit){.c = r->c,
					   .uri = rpc_ep_uri(r->servers[i].ep),
					   .bounded = verbs_of(r->client_net)};
	visit_all(visits, SERVER_NR);
	visit_all(visits, SERVER_NR);
}

static void
test_bound(void **state)
{
	rig_run(&(struct rig){.body = body_bound, .server_nr = SERVER_NR});
}

static __typeof__(rdma_accept) *real_accept;

static int
slow_accept(struct rdma_cm_id *id, struct rdma_conn_param *param)
{
	usleep(150000);
	return real_accept(id, param);
}

/* A server closes the connections beyond its bound long before they count as idle, and their
 * clients connect again. Connecting takes longer than the server keeps such a connection. */
static void
body_served(struct rig *r)
{
	enum { CLIENT_NR = 12 };
	const struct verbs_ep *server = server_conn->ep;
	struct rpc_ep_conf conf = {.xs = r->c.xs, .net = r->client_net};
	struct t_client clients[CLIENT_NR];

	server->net->idle_ns = 3600000 * MS_NS;
	real_accept = server->net->lib.accept;
	server->net->lib.accept = slow_accept;
	for (struct t_client *c = clients; c < clients + CLIENT_NR; c++) {
		*c = r->c;
		assert_int_equal(rpc_ep_open(&conf, &c->ep), 0);
		assert_int_equal(rpc_peer_get(c->ep, rpc_ep_uri(r->servers[0].ep), &c->peer), 0);
	}
	for (int round = 0; round < 2; round++) {
		uint64_t made_nr = server->conn_serial;

		/* Those that are still connected go first: a request that crosses the closing of
		 * its connection fails, and this test does not repeat it. */
		for (int i = 0; i < CLIENT_NR; i++)
			assert_int_equal(
			    t_check_echo(&clients[round == 0 ? i : CLIENT_NR - 1 - i], 1, 0), 0);
		assert_true(server->conn_serial >= made_nr + CLIENT_NR - server->net->served_max);
		for (int i = 0; i < 100 && server->conn_nr > server->net->served_max; i++)
			co_sleep_ns(100 * MS_NS);
		co_sleep_ns(300 * MS_NS);
		assert_int_equal(server->conn_nr, server->net->served_max);
	}
	for (int i = 0; i < CLIENT_NR; i++) {
		rpc_peer_put(clients[i].peer);
		rpc_ep_close(clients[i].ep);
	}
}

static void
test_served(void **state)
{
	rig_run(&(struct rig){.body = body_served});
}

/* --- the adapter's events and settings --- */

/* Soft-RoCE of Linux 6.1 does not report the last request of a queue pair, so the test does. */
static struct ibv_qp *finished_qp;

static int
staged_event(struct ibv_context *context, struct ibv_async_event *event)
{
	*event = (struct ibv_async_event){.element.qp = finished_qp,
					  .event_type = IBV_EVENT_QP_LAST_WQE_REACHED};
	return finished_qp != NULL ? 0 : -1;
}

static void
staged_ack(struct ibv_async_event *event)
{
	finished_qp = NULL;
}

static void
body_last_request(struct rig *r)
{
	struct verbs_conn *conn = client_conn;
	struct verbs_ep *ep = conn->ep;

	ep->net->lib.get_async_event = staged_event;
	ep->net->lib.ack_async_event = staged_ack;
	verbs_conn_close(conn, false);
	conn->since_ns += 3600000 * MS_NS; /* only the event can end the wait */
	co_sleep_ns(100 * MS_NS);
	assert_false(list_empty(&ep->closed));
	finished_qp = conn->qp;
	for (int i = 0; i < 100 && finished_qp != NULL; i++)
		co_sleep_ns(20 * MS_NS);
	assert_true(list_empty(&ep->closed));
	assert_int_equal(t_check_echo(&r->c, 1, 0), 0);
}

static void
test_last_request(void **state)
{
	rig_run(&(struct rig){.body = body_last_request});
}

static int
traffic_class_of(const struct verbs_conn *conn)
{
	struct ibv_qp_attr attr = {.qp_state = IBV_QPS_RTR};
	int mask;

	assert_int_equal(conn->ep->lib->init_qp_attr(conn->id, &attr, &mask), 0);
	return attr.ah_attr.grh.traffic_class;
}

static void
body_traffic_class(struct rig *r)
{
	assert_int_equal(traffic_class_of(client_conn), 106);
	assert_int_equal(traffic_class_of(server_conn), 106);
}

static void
test_bad_traffic_class(void **state)
{
	struct net *net;

	setenv("DAOS_VERBS_TOS", "256", 1);
	assert_int_equal(net_open_verbs(&(struct net_conf){.interface = "lo"}, "verbs", &net),
			 -DER_INVAL);
	unsetenv("DAOS_VERBS_TOS");
}

static void
test_traffic_class(void **state)
{
	setenv("DAOS_VERBS_TOS", "106", 1);
	rig_run(&(struct rig){.body = body_traffic_class});
	unsetenv("DAOS_VERBS_TOS");
}

/* --- other peers --- */

/* Each of two endpoints connects to the other in the same turn. */
static void
cross(struct rig *r, struct rpc_ep *a, struct rpc_ep *b)
{
	visit_all((struct visit[]){{.c = {.xs = r->c.xs, .ep = a}, .uri = rpc_ep_uri(b)},
				   {.c = {.xs = r->c.xs, .ep = b}, .uri = rpc_ep_uri(a)}},
		  2);
}

static void
body_crossing(struct rig *r)
{
	for (uint32_t i = 1; i < r->server_nr; i++)
		cross(r, r->servers[0].ep, r->servers[i].ep);
}

static void
test_crossing(void **state)
{
	rig_run(&(struct rig){.body = body_crossing, .server_nr = 4});
}

static void
body_libfabric(struct rig *r)
{
	t_check_echoes(&r->c);
	assert_int_equal(t_check_many(&r->c, 20, 20), 400);
	assert_int_equal(t_check_bulk(&r->c, 3000000, 3, false, T_PULL, 0, 0), 0);
	assert_int_equal(t_check_bulk(&r->c, 3000000, 3, true, T_PUSH, 0, 0), 0);
	assert_int_equal(t_server_open(&r->servers[1], r->c.xs, r->client_net, 0), 0);
	r->server_nr++;
	cross(r, r->servers[0].ep, r->servers[1].ep);
}

static void
body_idle(struct rig *r)
{
	const struct verbs_net *client = verbs_of(r->client_net);

	verbs_of(r->server_net)->idle_ns = 200 * MS_NS;
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < 600 && client->conn_nr > 0; i++)
			co_sleep_ns(100 * MS_NS);
		assert_int_equal(client->conn_nr, 0);
		assert_int_equal(t_check_echo(&r->c, 1, 0), 0);
	}
}

static void
test_idle(void **state)
{
	rig_run(&(struct rig){.body = body_idle});
}

static void
test_libfabric(void **state)
{
	rig_run(&(struct rig){.body = body_libfabric, .libfabric_client = true});
	rig_run(&(struct rig){.body = body_libfabric, .libfabric_server = true});
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_private_data),
	    cmocka_unit_test(test_segments),
	    cmocka_unit_test(test_bad_traffic_class),
	};
	const struct CMUnitTest on_adapter[] = {
	    cmocka_unit_test(test_counts),        cmocka_unit_test(test_late),
	    cmocka_unit_test(test_little_memory), cmocka_unit_test(test_bound),
	    cmocka_unit_test(test_crossing),      cmocka_unit_test(test_libfabric),
	    cmocka_unit_test(test_idle),          cmocka_unit_test(test_served),
	    cmocka_unit_test(test_last_request),  cmocka_unit_test(test_traffic_class),
	    cmocka_unit_test(test_in_place),
	};

	if (argc == 2)
		cmocka_set_test_filter(argv[1]);
	if (cmocka_run_group_tests(tests, NULL, NULL) != 0)
		return 1;
	return getenv("TEST_INTERFACE") != NULL ? cmocka_run_group_tests(on_adapter, NULL, NULL)
						: 0;
}
