/* TLS under the TCP fabric: what a relay sees and can do, whose keys count, how the endpoints of a
 * system change over, and OpenSSL's own TLS as a peer. */
#include "net/rpc/test_client.h"

#include <inttypes.h>
#include <stdio.h>

#include <openssl/ssl.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "net/fabric/tls/tcp_tls.h"
#include "net/fabric/tls/test_relay.h"
#include "net/rpc/rpc_internal.h"
#include "runtime/workers.h"

#define MARKER "the marker of this test"

enum { MOVE_BYTES = 100000, AGENT_EXPIRES_S = INT32_MAX };
enum result { RIGHT, FAILED, WRONG };

static const struct mac_key system_key = {.bytes = {1, 2, 3}};
static struct mac_key agent_key;
static struct env env;
static struct xs *xs;
static bool with_local; /* endpoints may use local sockets */

struct server {
	struct net *net;
	struct t_server t;
	char uri[RPC_URI_MAX];
};

struct client {
	struct net *net;
	struct t_client t;
};

static struct net *
net_new(const struct mac_key *key, bool encrypt)
{
	struct net *net;

	assert_int_equal(
	    net_open_fabric(&(struct net_conf){.interface = "lo", .no_local = !with_local}, &net),
	    0);
	net_set_key(net, key);
	if (encrypt)
		assert_int_equal(net_encrypt(net), 0);
	return net;
}

/* At its earlier address, if it has had one. */
static void
server_open(struct server *s, bool encrypt)
{
	union ip_addr sin = {0};

	if (s->uri[0] != '\0')
		assert_int_equal(ip_parse_uri(s->uri, &sin), 0);
	s->net = net_new(&system_key, encrypt);
	assert_int_equal(t_server_open(&s->t, xs, s->net, ip_port(&sin)), 0);
	snprintf(s->uri, sizeof(s->uri), "%s", rpc_ep_uri(s->t.ep));
}

static void
server_close(struct server *s)
{
	rpc_ep_close(s->t.ep);
	net_close(s->net);
}

static struct fabric_key
key_new(void)
{
	struct fabric_key key;

	assert_int_equal(fabric_key_issue(&agent_key, &env, &key), 0);
	return key;
}

static void
client_open(struct client *c, const struct fabric_key *key, bool encrypt, const char *uri)
{
	*c = (struct client){.net = net_new(NULL, encrypt), .t.xs = xs};
	if (key != NULL)
		net_set_client_key(c->net, key);
	assert_int_equal(rpc_ep_open(&(struct rpc_ep_conf){.xs = xs, .net = c->net}, &c->t.ep), 0);
	assert_int_equal(rpc_peer_get(c->t.ep, uri, &c->t.peer), 0);
}

static void
client_close(struct client *c)
{
	rpc_peer_put(c->t.peer);
	rpc_ep_close(c->t.ep);
	net_close(c->net);
}

static int
say_marker(struct t_client *c)
{
	return t_call(c, T_ECHO, MARKER, strlen(MARKER), 0);
}

/* As the layers above do after a broken connection. */
static int
say_marker_again(struct t_client *c)
{
	int rc = say_marker(c);

	return rc == -DER_UNREACH ? say_marker(c) : rc;
}

/* Bulk data have no checksum at this layer, so only TLS protects them. */
static enum result
move(struct t_client *c, bool push)
{
	static uint8_t mem[MOVE_BYTES];
	struct iovec iov = {.iov_base = mem, .iov_len = sizeof(mem)}, body;
	struct rpc_call call = {.opc = push ? T_PUSH : T_PULL, .body = &body, .body_nr = 1};
	enum result result = FAILED;
	struct rpc_bulk_desc desc;
	struct rpc_bulk *bulk;

	t_pattern_fill(mem, push ? 1 : 0, sizeof(mem));
	assert_int_equal(
	    rpc_bulk_create(c->ep, &iov, 1, push ? RPC_BULK_WRITE : RPC_BULK_READ, &bulk), 0);
	desc = rpc_bulk_describe(bulk);
	body = (struct iovec){.iov_base = (void *)desc.bytes, .iov_len = desc.len};
	if (rpc_call_send(c->ep, c->peer, &call) == 0 && call.status == 0)
		result = t_pattern_is(mem, 0, sizeof(mem)) &&
				 (push || get64(call.reply) == crc32c(0, mem, sizeof(mem)))
			     ? RIGHT
			     : WRONG;
	rpc_bulk_destroy(bulk);
	rpc_call_fini(&call);
	return result;
}

static bool
relay_has_seen_data(void)
{
	uint8_t piece[32];

	t_pattern_fill(piece, 1000, sizeof(piece));
	return relay_has_seen(piece, sizeof(piece));
}

/* --- the tests --- */

static int
transfers(void *arg)
{
	struct fabric_key key = key_new();
	struct server s = {0};
	struct client c;

	server_open(&s, true);
	client_open(&c, &key, true, s.uri);
	tcp_ep(s.t.ep->fab)->net->keys.records_per_key = 50;
	tcp_ep(c.t.ep->fab)->net->keys.records_per_key = 30;
	t_check_echoes(&c.t);
	assert_int_equal(t_check_many(&c.t, 64, 10), 640);
	t_check_bulks(&c.t);
	for (int push = 0; push < 2; push++) /* taken back in the middle */
		assert_int_equal(t_check_bulk(&c.t, 4 << 20, 1, push,
					      push ? T_PUSH_LOOP : T_PULL_LOOP, 2 * T_SEC,
					      50 * T_MS),
				 -DER_TIMEDOUT);
	assert_int_equal(t_number(&c.t, T_GARBAGE), 0);
	client_close(&c);
	server_close(&s);
	return 0;
}

static int
transfers_with_workers(void *arg)
{
	workers_begin(xs, 3);
	transfers(nullptr);
	workers_end(xs);
	return 0;
}

/* The length of the extension key_share in the first record, which is a ClientHello. */
static size_t
key_share_len(const uint8_t *record)
{
	const uint8_t *p = record + TLS_HEAD + 4 + 2 + 32, *end = record + tls_record_len(record);

	p += 1 + p[0];               /* session */
	p += 2 + (p[0] << 8 | p[1]); /* ciphers */
	p += 1 + p[0] + 2;           /* compression; the length of the extensions */
	for (; p < end; p += 4 + (p[2] << 8 | p[3]))
		if (p[0] == 0 && p[1] == 51)
			return p[2] << 8 | p[3];
	assert_ptr_equal(p, end);
	return 0;
}

static int
a_relay_reads_nothing(void *arg)
{
	struct fabric_key key = key_new();

	for (int encrypt = 0; encrypt < 2; encrypt++) {
		struct server s = {0};
		struct client c;

		server_open(&s, encrypt);
		assert_true(relay_start(s.uri, s.uri));
		client_open(&c, &key, encrypt, s.uri);
		assert_int_equal(say_marker(&c.t), 0);
		assert_int_equal(move(&c.t, true), RIGHT);
		assert_int_equal(move(&c.t, false), RIGHT);
		assert_int_equal(relay_has_seen(MARKER, strlen(MARKER)), !encrypt);
		assert_int_equal(relay_has_seen_data(), !encrypt);
		client_close(&c);
		relay_stop();
		server_close(&s);
	}
	assert_in_range(key_share_len(relay.kept), 0, 2); /* no public-key operation */
	return 0;
}

static enum result
move_with_fault(const struct server *s, bool encrypt, struct relay_fault fault)
{
	struct fabric_key key = key_new();
	enum result result;
	struct client c;

	client_open(&c, &key, encrypt, s->uri);
	relay_set_fault(fault);
	result = move(&c.t, fault.from == 1);
	assert_true(relay_set_fault((struct relay_fault){.harm = HARM_NONE}));
	for (int i = 0; encrypt && move(&c.t, fault.from == 1) != RIGHT; i++) {
		assert_in_range(i, 0, 100);
		co_sleep_ns(20 * T_MS);
	}
	client_close(&c);
	return result;
}

static int
a_relay_changes_nothing(void *arg)
{
	uint32_t results[WRONG + 1] = {0};
	struct server s = {0};
	unsigned seed = 1;

	server_open(&s, false);
	assert_true(relay_start(s.uri, s.uri));
	for (int from = 0; from < 2; from++)
		assert_int_equal(
		    move_with_fault(
			&s, false,
			(struct relay_fault){.harm = HARM_FLIP, .from = from, .off = 50000}),
		    WRONG);
	for (int i = 0; i < 60; i++) {
		struct relay_fault fault = {.harm = 1 + i % (HARM_END - 1), .from = i / 5 % 2};

		fault.off = rand_r(&seed) % (i < 10 ? 500 : MOVE_BYTES); /* first, the handshake */
		fault.len = 1 + rand_r(&seed) % 64;
		results[move_with_fault(&s, true, fault)]++;
	}
	assert_int_equal(results[WRONG], 0);
	assert_in_range(results[FAILED], 45, 60);
	relay_stop();
	server_close(&s);
	return 0;
}

static void
check_refused(const struct server *s, const struct fabric_key *key, bool encrypt)
{
	uint64_t echo_nr = s->t.echo_nr, begin_ns = xs_now_ns(xs);
	struct client c;

	client_open(&c, key, encrypt, s->uri);
	assert_int_equal(say_marker_again(&c.t), -DER_UNREACH);
	assert_int_equal(s->t.echo_nr, echo_nr);
	assert_true(xs_now_ns(xs) - begin_ns < T_SILENCE);
	client_close(&c);
}

static int
other_keys_are_refused(void *arg)
{
	struct fabric_key own = key_new(), other = key_new(), key;
	struct mac_key foreign = {.expires_s = AGENT_EXPIRES_S};
	struct server s = {0}, second = {0};

	server_open(&s, true);
	check_refused(&s, NULL, false);
	check_refused(&s, NULL, true);
	key = own;
	memcpy(key.name, other.name, sizeof(key.name));
	check_refused(&s, &key, true);
	memset(key.name, '0', FABRIC_KEY_NAME_LEN); /* that of the engines */
	check_refused(&s, &key, true);
	memset(key.name, 'x', FABRIC_KEY_NAME_LEN);
	check_refused(&s, &key, true);
	assert_int_equal(fabric_key_issue(&foreign, &env, &key), 0);
	check_refused(&s, &key, true);

	/* The right key, but the connection is led to another target. */
	server_open(&second, true);
	assert_true(relay_start(s.uri, second.uri));
	check_refused(&s, &own, true);
	assert_int_equal(second.t.echo_nr, 0);
	relay_stop();
	server_close(&second);
	server_close(&s);
	return 0;
}

static void
check_servers_talk(struct server *from, const struct server *to)
{
	struct t_client c = {.xs = xs, .ep = from->t.ep};

	assert_int_equal(rpc_peer_get(c.ep, to->uri, &c.peer), 0);
	assert_int_equal(say_marker_again(&c), 0);
	assert_int_equal(move(&c, true), RIGHT);
	rpc_peer_put(c.peer);
}

static int
servers_with_different_settings(void *arg)
{
	for (int first = 0; first < 2; first++) {
		struct server s[2] = {0};

		server_open(&s[0], true);
		server_open(&s[1], false);
		assert_true(relay_start(s[!first].uri, s[!first].uri));
		check_servers_talk(&s[first], &s[!first]);
		check_servers_talk(&s[!first], &s[first]);
		assert_false(relay_has_seen_data());
		assert_false(net_encrypts(s[1].net));
		relay_stop();
		server_close(&s[0]);
		server_close(&s[1]);
	}
	return 0;
}

static int
a_running_client_changes_over(void *arg)
{
	struct fabric_key key = key_new();
	struct server s = {0};
	struct client c;

	server_open(&s, false);
	assert_true(relay_start(s.uri, s.uri));
	client_open(&c, &key, false, s.uri);
	for (int encrypt = 0; encrypt < 2; encrypt++) {
		assert_int_equal(t_check_echo(&c.t, 100, 0), 0);
		server_close(&s);
		server_open(&s, encrypt);
		relay_stop();
		co_sleep_ns(10 * T_MS);
		assert_true(relay_start(s.uri, s.uri));
		assert_int_equal(say_marker_again(&c.t), 0);
		assert_int_equal(relay_has_seen(MARKER, strlen(MARKER)), !encrypt);
		assert_int_equal(net_encrypts(c.net), encrypt);
	}
	client_close(&c);
	relay_stop();
	server_close(&s);
	return 0;
}

/* --- an engine that reads from a client which has not called it --- */

static void
read_ended(struct fab_rma *op, int rc)
{
	co_future_complete(op->arg, rc);
}

/* token: by which the server knows the client. */
static int
read_from_client(struct server *s, struct client *c, uint64_t token)
{
	static uint8_t mem[MOVE_BYTES], copy[MOVE_BYTES];
	struct co_future ended;
	struct fab_rma op = {
	    .iov_nr = 1, .iov = {{copy, sizeof(copy)}}, .done = read_ended, .arg = &ended};
	char uri[2 * RPC_URI_MAX];
	struct rpc_peer *owner;
	struct fab_mr *mr;
	int rc;

	t_pattern_fill(mem, 0, sizeof(mem));
	memset(copy, 0, sizeof(copy));
	co_future_init(&ended);
	assert_int_equal(fab_mr_open(c->t.ep->fab, mem, sizeof(mem), FAB_REMOTE_READ, &mr), 0);
	op.key = mr->key;
	snprintf(uri, sizeof(uri), "%s/%016" PRIx64, c->t.ep->fab->uri, token);
	assert_int_equal(rpc_peer_get(s->t.ep, uri, &owner), 0);
	assert_int_equal(fab_rma(s->t.ep->fab, owner->fab, &op), 0);
	rc = co_future_wait(&ended, 0);
	assert_int_equal(t_pattern_is(copy, 0, sizeof(copy)), rc == 0);
	assert_int_equal(mr->unread, rc == 0 ? 0 : sizeof(mem));
	rpc_peer_put(owner);
	fab_mr_close(c->t.ep->fab, mr);
	return rc;
}

static int
a_server_calls_a_client(void *arg)
{
	struct mac_key foreign = {.expires_s = AGENT_EXPIRES_S};
	struct fabric_key key = key_new();
	struct server s = {0};
	struct client c;

	server_open(&s, true);
	for (int encrypt = 0; encrypt < 2; encrypt++) {
		client_open(&c, &key, encrypt, s.uri);
		assert_true(relay_start(c.t.ep->fab->uri, c.t.ep->fab->uri));
		assert_int_equal(read_from_client(&s, &c, c.t.ep->fab->token), 0);
		assert_true(relay_has_seen((uint8_t[]){TLS_DATA, 3, 3}, 3));
		assert_false(relay_has_seen_data());
		assert_false(c.t.ep->fab->unshared);
		relay_stop();
		/* Another user's program, which has a valid key, has taken the port. */
		assert_int_equal(read_from_client(&s, &c, c.t.ep->fab->token ^ 2), -DER_UNREACH);
		client_close(&c);
	}
	assert_int_equal(fabric_key_issue(&foreign, &env, &key), 0);
	for (int has_key = 0; has_key < 2; has_key++) {
		client_open(&c, has_key ? &key : NULL, true, s.uri);
		assert_int_equal(read_from_client(&s, &c, c.t.ep->fab->token), -DER_UNREACH);
		client_close(&c);
	}
	server_close(&s);
	return 0;
}

/* --- OpenSSL as the connecting side --- */

static struct fabric_key openssl_key;

static unsigned
openssl_key_give(SSL *ssl, const char *hint, char *name, unsigned name_max, unsigned char *bytes,
		 unsigned bytes_max)
{
	snprintf(name, name_max, "%s", openssl_key.name);
	memcpy(bytes, openssl_key.bytes, sizeof(openssl_key.bytes));
	return sizeof(openssl_key.bytes);
}

static bool
openssl_waits(SSL *ssl, int rv)
{
	if (rv > 0)
		return false;
	assert_in_range(SSL_get_error(ssl, rv), SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE);
	co_sleep_ns(T_MS / 10);
	return true;
}

static void
openssl_read_memory(SSL *ssl, const struct fab_mr *mr)
{
	static uint8_t answer[TCP_HEAD_LONG + MOVE_BYTES + TCP_TRAILER];
	struct tcp_item item;
	int rv;

	tcp_head_put_read(&item, 1, mr->key, mr->addr, MOVE_BYTES);
	assert_int_equal(SSL_write(ssl, item.head, item.head_len), item.head_len);
	for (size_t have = 0; have < sizeof(answer); have += rv)
		do
			rv = SSL_read(ssl, answer + have, (int)(sizeof(answer) - have));
		while (openssl_waits(ssl, rv));
	assert_true(t_pattern_is(answer + TCP_HEAD_LONG, 0, MOVE_BYTES));
}

static int
openssl_understands_it(void *arg)
{
	static uint8_t mem[MOVE_BYTES];
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	uint8_t hello[TCP_HEAD + TCP_HELLO] = {BLOCK_HELLO, [4] = TCP_HELLO};
	struct server s = {0};
	union ip_addr sin;
	struct fab_mr *mr;
	bool connecting;
	SSL *ssl;
	int fd;

	server_open(&s, true);
	t_pattern_fill(mem, 0, sizeof(mem));
	assert_int_equal(fab_mr_open(s.t.ep->fab, mem, sizeof(mem), FAB_REMOTE_READ, &mr), 0);
	openssl_key = key_new();
	assert_int_equal(fabric_key_bind(&openssl_key, s.uri), 0);
	assert_int_equal(ip_parse_uri(s.uri, &sin), 0);
	assert_int_equal(tcp_sock_connect(&sin, &sin, &fd, &connecting), 0);
	SSL_CTX_set_options(ctx, SSL_OP_ALLOW_NO_DHE_KEX);
	SSL_CTX_set_psk_client_callback(ctx, openssl_key_give);
	SSL_CTX_set_block_padding(ctx, 64);
	ssl = SSL_new(ctx);
	SSL_set_fd(ssl, fd);
	while (openssl_waits(ssl, SSL_connect(ssl)))
		;
	assert_int_equal(SSL_version(ssl), TLS1_3_VERSION);
	assert_string_equal(SSL_get_cipher_name(ssl), "TLS_AES_128_GCM_SHA256");
	put64(hello + TCP_HEAD, TCP_MAGIC);
	put32(hello + TCP_HEAD + 8, 1 | TCP_VERSION << 16);
	assert_int_equal(SSL_write(ssl, hello, sizeof(hello)), sizeof(hello));
	openssl_read_memory(ssl, mr);
	assert_int_equal(SSL_key_update(ssl, SSL_KEY_UPDATE_REQUESTED), 1);
	openssl_read_memory(ssl, mr);
	tcp_ep(s.t.ep->fab)->net->keys.records_per_key = 1;
	openssl_read_memory(ssl, mr);
	SSL_free(ssl);
	SSL_CTX_free(ctx);
	close(fd);
	fab_mr_close(s.t.ep->fab, mr);
	server_close(&s);
	return 0;
}

/* --- within a host --- */

static const struct tcp_conn *
conn_of(const struct client *c)
{
	return list_first(&tcp_ep(c->t.ep->fab)->conns, struct tcp_conn, link);
}

static int
a_neighbour_needs_no_tls(void *arg)
{
	struct fabric_key key = key_new();

	with_local = true;
	for (int encrypt = 0; encrypt < 2; encrypt++) {
		struct server s = {0};
		struct client c;

		server_open(&s, encrypt);
		client_open(&c, &key, encrypt, s.uri);
		assert_int_equal(say_marker(&c.t), 0);
		assert_int_equal(move(&c.t, true), RIGHT);
		assert_true(conn_of(&c)->local && conn_of(&c)->tls == NULL);
		client_close(&c);

		/* Without a socket that proves, the client uses TLS. */
		tcp_listen_watch(tcp_ep(s.t.ep->fab), false);
		close_fdp(&tcp_ep(s.t.ep->fab)->proof_fd);
		tcp_listen_watch(tcp_ep(s.t.ep->fab), true);
		client_open(&c, &key, encrypt, s.uri);
		assert_int_equal(say_marker(&c.t), 0);
		assert_non_null(conn_of(&c)->tls);
		assert_int_equal(net_encrypts(c.net), encrypt);
		client_close(&c);
		server_close(&s);
	}
	return 0;
}

enum stand_in { SILENT, GUESSES, REPEATS, STAND_IN_END };

/* It has all sockets of a server that is down. */
struct squatter {
	enum stand_in kind;
	int fds[3];
	uint8_t proof[MAC_BYTES];
	int conns[64];
	uint32_t conn_nr;
	bool ends, has_ended;
};

static void
squatter_run(void *arg)
{
	struct squatter *q = arg;

	for (; !q->ends; co_sleep_ns(T_MS))
		for (int i = 0; i < 3 && q->conn_nr < 64; i++) {
			int fd = tcp_sock_accept(q->fds[i]);

			if (fd < 0)
				continue;
			q->conns[q->conn_nr++] = fd;
			if (q->kind != SILENT)
				(void)send(fd, q->proof, sizeof(q->proof), MSG_NOSIGNAL);
		}
	q->has_ended = true;
}

/* Keep what the server has answered to a challenge with the client's key. */
static void
proof_record(const struct client *c, const union ip_addr *sin, uint8_t ret_proof[MAC_BYTES])
{
	char challenge[TCP_CHALLENGE_LEN + 1];
	uint8_t expected[MAC_BYTES];
	int fd, second;

	assert_true(tcp_challenge_make(tcp_ep(c->t.ep->fab), sin, challenge, expected));
	assert_true(tcp_sock_connect_local(sin, challenge, &fd));
	assert_false(tcp_sock_connect_local(sin, challenge, &second)); /* nobody can pass it on */
	while (recv(fd, ret_proof, MAC_BYTES, 0) < 0)
		co_sleep_ns(T_MS);
	assert_memory_equal(ret_proof, expected, MAC_BYTES);
	close(fd);
}

static int
a_squatter_gets_no_byte(void *arg)
{
	struct fabric_key key = key_new();

	with_local = true;
	for (enum stand_in kind = SILENT; kind < STAND_IN_END; kind++) {
		struct squatter q = {.kind = kind};
		struct server s = {0};
		union ip_addr sin;
		struct client c;
		char byte;

		server_open(&s, false);
		client_open(&c, &key, false, s.uri);
		assert_int_equal(ip_parse_uri(s.uri, &sin), 0);
		if (kind == REPEATS)
			proof_record(&c, &sin, q.proof);
		server_close(&s);
		assert_int_equal(tcp_sock_listen(&sin, &q.fds[0]), 0);
		assert_int_equal(tcp_sock_listen_local(&sin, false, &q.fds[1]), 0);
		assert_int_equal(tcp_sock_listen_local(&sin, true, &q.fds[2]), 0);
		assert_int_equal(co_spawn(xs, squatter_run, &q), 0);
		assert_int_not_equal(t_call(&c.t, T_ECHO, MARKER, strlen(MARKER), 200 * T_MS), 0);
		for (q.ends = true; !q.has_ended;)
			co_sleep_ns(T_MS);
		assert_true(q.conn_nr > 0);
		for (uint32_t i = 0; i < q.conn_nr; i++) {
			assert_true(recv(q.conns[i], &byte, 1, 0) <= 0);
			close(q.conns[i]);
		}
		for (int i = 0; i < 3; i++)
			close(q.fds[i]);

		server_open(&s, false);
		for (int i = 0; say_marker(&c.t) != 0; i++)
			assert_in_range(i, 0, 100);
		client_close(&c);
		server_close(&s);
	}
	return 0;
}

struct body {
	int (*fn)(void *arg);
};

static void
run(void **state)
{
	const struct body *body = *state;

	with_local = false;
	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	assert_int_equal(xs_call(xs, body->fn, NULL), 0);
	xs_destroy(xs);
}

#define TEST(fn)                                                                                   \
	{                                                                                          \
		.name = #fn, .test_func = run, .initial_state = &(struct body)                     \
		{                                                                                  \
			fn                                                                         \
		}                                                                                  \
	}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    TEST(transfers),
	    TEST(transfers_with_workers),
	    TEST(a_relay_reads_nothing),
	    TEST(a_relay_changes_nothing),
	    TEST(other_keys_are_refused),
	    TEST(servers_with_different_settings),
	    TEST(a_running_client_changes_over),
	    TEST(a_server_calls_a_client),
	    TEST(openssl_understands_it),
	    TEST(a_neighbour_needs_no_tls),
	    TEST(a_squatter_gets_no_byte),
	};

	log_set_level(argc == 2 ? LOG_LVL_INFO : LOG_LVL_CRIT);
	if (argc == 2)
		cmocka_set_test_filter(argv[1]);
	if (key_of_agent(&system_key, AGENT_EXPIRES_S, &agent_key) != 0)
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
