/* Keys, roles and claimed addresses, between endpoints of this process on loopback. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/log.h"
#include "net/fabric/tcp_internal.h"
#include "net/fabric/tcp_sock.h"
#include "net/rpc/rpc_internal.h"

/* Each opcode is the least role for it, plus one. The status of a reply is the sender's role. */
enum { OPC_ANYONE = 1, OPC_AGENT, OPC_MEMBER, OPC_SLOW, OPC_UNLISTED, EP_MAX = 8 };

static const struct mac_key system_key = {.bytes = {1}}, foreign_key = {.bytes = {2}};

static struct {
	struct env env;
	struct xs *xs;
	struct net *net;
	struct rpc_ep *eps[EP_MAX];
	uint32_t ep_nr;
	uint32_t served_nr;
	bool released; /* OPC_SLOW may answer */
} w;

static int
least_role(uint32_t opc)
{
	if (opc == OPC_UNLISTED)
		return -1;
	return opc == OPC_SLOW ? RPC_ANYONE : (int)opc - 1;
}

static void co_fn
serve(struct rpc_in *in, void *arg)
{
	w.served_nr++;
	if (in->opc == OPC_SLOW)
		rpc_peer_admit(in->peer);
	while (in->opc == OPC_SLOW && !w.released)
		co_sleep_ns(MSEC);
	rpc_reply(in, (int)in->role, NULL, 0);
}

static struct rpc_ep *
ep_open(const struct mac_key *key, bool serves, uint16_t port)
{
	struct rpc_ep_conf conf = {.xs = w.xs,
				   .net = w.net,
				   .port = port,
				   .accept_calls = serves,
				   .least_role = least_role};
	struct rpc_ep *ep;

	net_set_key(w.net, key);
	assert_int_equal(rpc_ep_open(&conf, &ep), 0);
	for (uint32_t opc = OPC_ANYONE; serves && opc <= OPC_SLOW; opc++)
		assert_int_equal(rpc_register(ep, opc, serve, NULL), 0);
	w.eps[w.ep_nr++] = ep;
	return ep;
}

static union ip_addr
address_of(const struct rpc_ep *ep)
{
	union ip_addr addr;

	assert_int_equal(ip_parse_uri(rpc_ep_uri(ep), &addr), 0);
	return addr;
}

static int co_fn
call_within(struct rpc_ep *from, const struct rpc_ep *to, uint32_t opc, uint64_t ns)
{
	struct rpc_call call = {.opc = opc, .deadline_ns = xs_now_fresh_ns(w.xs) + ns};
	struct rpc_peer *peer;
	int rc;

	assert_int_equal(rpc_peer_get(from, rpc_ep_uri(to), &peer), 0);
	rc = rpc_call_send(from, peer, &call);
	rpc_call_fini(&call);
	rpc_peer_put(peer);
	return rc != 0 ? rc : call.status;
}

static int co_fn
call(struct rpc_ep *from, const struct rpc_ep *to, uint32_t opc)
{
	return call_within(from, to, opc, 60 * SEC);
}

/* A connection that claims this port; secret NULL: as a server. */
static int
claim(const struct rpc_ep *to, uint16_t port, const uint8_t *secret)
{
	uint32_t len = TCP_HELLO + (secret != NULL ? TCP_SECRET : 0);
	uint8_t hello[TCP_HEAD + TCP_HELLO + TCP_SECRET] = {BLOCK_HELLO};
	union ip_addr addr = address_of(to);
	bool connecting;
	int fd;

	put32(hello + 4, len);
	put64(hello + 8, TCP_MAGIC);
	put32(hello + 16, port | (uint32_t)TCP_VERSION << 16);
	if (secret != NULL)
		memcpy(hello + TCP_HEAD + TCP_HELLO, secret, TCP_SECRET);
	if (!tcp_sock_connect_local(&addr, NULL, &fd))
		assert_int_equal(tcp_sock_connect(&addr, &addr, &fd, &connecting), 0);
	assert_int_equal(write(fd, hello, TCP_HEAD + len), TCP_HEAD + len);
	return fd;
}

/* A packet with one frame, in the name of another endpoint and without a proof. */
static void
send_as(int fd, const struct rpc_ep *other, uint64_t inc, uint64_t dst_inc, struct wire_frame frame)
{
	uint8_t buf[256] = {BLOCK_MSG}, *pkt = buf + TCP_HEAD;
	uint32_t len = wire_pkt_encode(pkt, inc, dst_inc, other->addr, other->addr_len);

	wire_frame_encode(pkt + len, &frame);
	len += wire_frame_size(0);
	wire_pkt_finish(pkt, 1, len, dst_inc);
	put32(buf + 4, len);
	assert_int_equal(send(fd, buf, TCP_HEAD + len, MSG_NOSIGNAL), TCP_HEAD + len);
}

static ssize_t
received(int fd)
{
	char buf[256];

	return recv(fd, buf, sizeof(buf), MSG_DONTWAIT);
}

static void co_fn
roles(void)
{
	uint64_t now_s = env_real_ns(&w.env) / SEC;
	struct rpc_ep *server = ep_open(&system_key, true, 0), *from;
	struct mac_key key;
	uint32_t served_nr;

	assert_int_equal(rpc_register(server, OPC_UNLISTED, serve, NULL), -DER_INVAL);
	from = ep_open(NULL, false, 0);
	assert_int_equal(call(from, server, OPC_ANYONE), RPC_ANYONE);
	assert_int_equal(call(from, server, OPC_AGENT), -DER_NO_PERM);
	assert_int_equal(call(from, server, OPC_MEMBER), -DER_NO_PERM);
	assert_int_equal(key_of_agent(&system_key, now_s + 3600, &key), 0);
	from = ep_open(&key, false, 0);
	assert_int_equal(call(from, server, OPC_AGENT), RPC_AGENT);
	assert_int_equal(call(from, server, OPC_MEMBER), -DER_NO_PERM);
	assert_int_equal(call(ep_open(&system_key, false, 0), server, OPC_MEMBER), RPC_MEMBER);
	assert_int_equal(call(server, server, OPC_MEMBER), RPC_MEMBER);

	/* Without the right key on both sides, no request even leaves. */
	served_nr = w.served_nr;
	assert_int_equal(key_of_agent(&system_key, now_s - 1, &key), 0);
	assert_true(call_within(ep_open(&key, false, 0), server, OPC_ANYONE, 50 * MSEC) < 0);
	assert_true(call_within(ep_open(&foreign_key, false, 0), server, OPC_ANYONE, 50 * MSEC) <
		    0);
	assert_true(call_within(server, ep_open(NULL, true, 0), OPC_ANYONE, 50 * MSEC) < 0);
	assert_int_equal(w.served_nr, served_nr);
}

static void co_fn
restart(void)
{
	struct rpc_ep *a = ep_open(&system_key, true, 0), *b = ep_open(&system_key, true, 0);
	union ip_addr addr = address_of(b);
	int rc = -DER_UNREACH;

	assert_int_equal(call(a, b, OPC_MEMBER), RPC_MEMBER);
	rpc_ep_close(w.eps[--w.ep_nr]);
	b = ep_open(&system_key, true, ip_port(&addr));
	for (int i = 0; i < 3 && rc == -DER_UNREACH; i++)
		rc = call(a, b, OPC_MEMBER);
	assert_int_equal(rc, RPC_MEMBER);
	assert_int_equal(call(b, a, OPC_MEMBER), RPC_MEMBER);
}

struct slow {
	struct rpc_ep *from, *to;
};

static int co_fn
slow_call(void *arg)
{
	struct slow *s = arg;

	return call(s->from, s->to, OPC_SLOW);
}

static void co_fn
slow_begin(struct co_group *group, struct slow *s)
{
	uint32_t served_nr = w.served_nr;

	co_group_init(group);
	assert_int_equal(co_group_spawn(group, slow_call, s), 0);
	while (w.served_nr == served_nr)
		co_sleep_ns(MSEC);
}

/* Another user of the host claims the port of a client whose request is being served. */
static void co_fn
claimed_client(void)
{
	struct slow s = {.to = ep_open(&system_key, true, 0), .from = ep_open(NULL, false, 0)};
	const struct wire_frame reset = {.type = WIRE_RESET};
	union ip_addr addr = address_of(s.from);
	const uint8_t secret[TCP_SECRET] = {7};
	struct co_group group;
	int fds[2];

	slow_begin(&group, &s);
	fds[0] = claim(s.to, ip_port(&addr), NULL);
	fds[1] = claim(s.to, ip_port(&addr), secret);
	send_as(fds[0], s.from, s.from->inc, s.to->inc, reset);
	send_as(fds[1], s.from, 99, s.to->inc, reset);
	co_sleep_ns(20 * MSEC);
	w.released = true;
	assert_int_equal(co_group_join(&group), RPC_ANYONE);
	for (int i = 0; i < 2; i++) {
		assert_true(received(fds[i]) < 0);
		close(fds[i]);
	}
}

/* The same user claims the port of a server, before and after the two have met. */
static void co_fn
claimed_server(void)
{
	const struct wire_frame request = {
	    .type = WIRE_REQUEST, .id = 1, .opc_status = OPC_MEMBER, .left_ms = 1000};
	struct rpc_ep *a = ep_open(&system_key, true, 0), *b = ep_open(&system_key, true, 0);
	struct rpc_ep *client = ep_open(NULL, false, 0);
	union ip_addr addr = address_of(b);
	int to_a = claim(a, ip_port(&addr), NULL), to_client = claim(client, ip_port(&addr), NULL);

	for (uint32_t round = 1; round <= 2; round++) {
		send_as(to_a, b, b->inc, a->inc, request);
		send_as(to_a, b, 99, a->inc, request);
		co_sleep_ns(20 * MSEC);
		assert_int_equal(call(a, b, OPC_MEMBER), RPC_MEMBER);
		assert_int_equal(call(client, b, OPC_ANYONE), RPC_ANYONE);
		assert_int_equal(w.served_nr, 2 * round);
	}
	assert_true(received(to_a) <= 0 && received(to_client) <= 0);
	close(to_a);
	close(to_client);
}

/* The kernel gives the port of a command with a key to the next program, which has none. */
static void co_fn
reused_port(void)
{
	struct rpc_ep *server, *other;
	union ip_addr addr;

	/* With local sockets, it would not even get the refusal (fabric/tls/test_tls.c). */
	container_of(w.net, struct tcp_net, net)->no_local = true;
	server = ep_open(&system_key, true, 0);
	other = ep_open(&system_key, true, 0);
	addr = address_of(other);
	assert_int_equal(call(other, server, OPC_MEMBER), RPC_MEMBER);
	rpc_ep_close(w.eps[--w.ep_nr]);
	other = ep_open(NULL, true, ip_port(&addr));
	assert_int_equal(call(other, server, OPC_MEMBER), -DER_NO_PERM);
	assert_int_equal(call(other, server, OPC_ANYONE), RPC_ANYONE);
}

/* A server remembers the jobs of the last minutes, and every client that is still connected. */
static void co_fn
departed_clients(void)
{
	struct rpc_ep *server = ep_open(&system_key, true, 0);
	struct rpc_peer *peer;
	struct list *pos;
	uint32_t watched_nr;

	for (int i = 0; i < 5; i++)
		assert_int_equal(call(ep_open(NULL, false, 0), server, OPC_ANYONE), RPC_ANYONE);
	while (w.ep_nr > 2)
		rpc_ep_close(w.eps[--w.ep_nr]);
	do {
		co_sleep_ns(MSEC);
		watched_nr = 0;
		list_for_each (pos, &server->peers) {
			peer = list_entry(pos, struct rpc_peer, link);
			watched_nr += fab_peer_watched(server->fab, peer->fab);
		}
	} while (watched_nr > 1);
	assert_int_equal(call(ep_open(NULL, false, 0), server, OPC_ANYONE), RPC_ANYONE);
	assert_int_equal(server->peer_nr, 6);
	list_for_each (pos, &server->peers)
		list_entry(pos, struct rpc_peer, link)->put_ns -= RPC_PEER_KEPT_NS;
	assert_int_equal(call(ep_open(NULL, false, 0), server, OPC_ANYONE), RPC_ANYONE);
	assert_int_equal(server->peer_nr, 3);
}

/* Behind NAT, a server sees another address than the agent's own. The secret decides. */
static void co_fn
translated_agent(void)
{
	struct rpc_ep *server = ep_open(&system_key, true, 0), *agent, *other;
	struct mac_key key;

	assert_int_equal(key_of_agent(&system_key, env_real_ns(&w.env) / SEC + 3600, &key), 0);
	agent = ep_open(&key, false, 0);
	other = ep_open(&key, false, 0);
	agent->addr = other->addr = "192.0.2.1:1";
	agent->addr_len = other->addr_len = strlen(agent->addr);
	assert_int_equal(call(agent, server, OPC_AGENT), RPC_AGENT);
	assert_int_equal(call(agent, server, OPC_MEMBER), -DER_NO_PERM);

	/* It sends the very proofs of the agent, but has another secret. */
	other->inc = agent->inc;
	other->fab->token = agent->fab->token;
	assert_true(call_within(other, server, OPC_AGENT, 50 * MSEC) < 0);
	assert_int_equal(w.served_nr, 1);

	/* Without a token, as on other networks than TCP, it proves its address. */
	other = ep_open(&key, false, 0);
	other->fab->token = 0;
	assert_int_equal(call(other, server, OPC_AGENT), RPC_AGENT);
}

/* Connections that show no right make room for each other, and not at the cost of one that has. */
static void co_fn
strangers(void)
{
	enum { NR = TCP_STRANGERS + 100 };
	struct slow s = {.to = ep_open(&system_key, true, 0), .from = ep_open(NULL, false, 0)};
	const struct wire_frame ping = {.type = WIRE_PING};
	struct co_group group;
	int fds[NR];

	slow_begin(&group, &s);
	for (int i = 0; i < NR; i++) {
		uint8_t secret[TCP_SECRET] = {(uint8_t)i, (uint8_t)(i >> 8)};

		fds[i] = claim(s.to, 1, secret);
		send_as(fds[i], s.from, 1 + i, 0, ping);
		co_sleep_ns(MSEC / 10);
	}
	assert_int_equal(call(ep_open(NULL, false, 0), s.to, OPC_ANYONE), RPC_ANYONE);
	assert_true(s.to->stranger_nr <= RPC_STRANGER_MAX);
	assert_true(tcp_ep(s.to->fab)->conn_nr <= TCP_STRANGERS + 1);
	w.released = true;
	assert_int_equal(co_group_join(&group), RPC_ANYONE);
	for (int i = 0; i < NR; i++)
		close(fds[i]);
}

static int co_fn
scene_run(void *arg)
{
	void (*const *scene)(void) = arg;

	(*scene)();
	while (w.ep_nr > 0)
		rpc_ep_close(w.eps[--w.ep_nr]);
	return 0;
}

static void
test_scene(void **state)
{
	memset(&w, 0, sizeof(w));
	env_init_real(&w.env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &w.env, .cpu = -1}, &w.xs),
			 0);
	assert_int_equal(net_open_fabric(&(struct net_conf){.interface = "lo"}, &w.net), 0);
	assert_int_equal(xs_call(w.xs, scene_run, *state), 0);
	net_close(w.net);
	xs_destroy(w.xs);
}

#define SCENE(_fn)                                                                                 \
	{                                                                                          \
#_fn, test_scene, NULL, NULL, &(void (*)(void))                                    \
		{                                                                                  \
			_fn                                                                        \
		}                                                                                  \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    SCENE(roles),          SCENE(restart),          SCENE(claimed_client),
	    SCENE(claimed_server), SCENE(strangers),        SCENE(translated_agent),
	    SCENE(reused_port),    SCENE(departed_clients),
	};

	log_set_level(LOG_LVL_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
