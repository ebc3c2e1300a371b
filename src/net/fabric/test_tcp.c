/* The TCP fabric by itself, over both kinds of sockets and over shared memory: transfers taken back
 * or revoked in the middle, broken connections. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <arpa/inet.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/coding/crc.h"
#include "base/log.h"
#include "net/fabric/fabric.h"
#include "net/fabric/tcp_ring.h"
#include "net/fabric/tcp_sock.h"
#include "net/rpc/rpc.h"

enum { SIZE = 32 << 20, PERIOD = 2048 /* of the pattern in it */ };

struct end {
	struct fab_ep *ep;
	struct fab_peer *peer; /* the other end */
	uint32_t lost_nr;
	uint32_t sent_nr;
	uint32_t recv_nr;
	int sent_rc;
	uint32_t crc; /* of all messages received */
	uint8_t last; /* first byte of the last message */
};

struct pair {
	struct env env;
	struct xs *xs;
	struct net *net;
	struct end a;
	struct end b;
	uint8_t *a_mem;
	uint8_t *b_mem;
	struct fab_mr *mr; /* b_mem */
	struct fab_rma op;
	bool op_ended;
	int op_rc;
};

static bool anonymous; /* senders show no right */

static void
on_recv(void *arg, struct fab_rx *rx, const uint8_t *msg, uint32_t len)
{
	struct end *e = arg;

	if (!anonymous)
		fab_sender_proven(e->ep);
	e->recv_nr++;
	e->crc = crc32c(e->crc, msg, len);
	e->last = msg[0];
}

static void
on_ready(void *arg)
{
}

static void
on_lost(void *arg, void *peer_arg)
{
	struct end *e = arg;

	assert_ptr_equal(peer_arg, e);
	e->lost_nr++;
}

static void
on_sent(struct fab_tx *tx, int rc)
{
	struct end *e = tx->arg;

	e->sent_nr++;
	e->sent_rc = rc;
	fab_tx_free(e->ep, tx);
}

static void
on_moved(struct fab_rma *op, int rc)
{
	struct pair *p = op->arg;

	assert_false(p->op_ended);
	p->op_ended = true;
	p->op_rc = rc;
}

static void
end_open(struct pair *p, struct end *e)
{
	static const struct fab_events events = {
	    .recv = on_recv, .ready = on_ready, .lost = on_lost};
	struct fab_ep_conf conf = {.xs = p->xs, .events = &events, .arg = e};

	assert_int_equal(fab_ep_open(p->net, &conf, &e->ep), 0);
}

static void
message(struct pair *p, struct end *from, struct end *to, uint8_t what)
{
	struct fab_tx *tx = fab_tx_alloc(from->ep, 100);
	uint32_t nr = to->recv_nr;
	int i;

	memset(tx->buf, what, 100);
	tx->len = 100;
	tx->done = on_sent;
	tx->arg = from;
	assert_int_equal(fab_send(from->ep, from->peer, tx), 0);
	for (i = 0; i < 100000 && to->recv_nr == nr; i++)
		(void)xs_step(p->xs);
	assert_int_equal(to->recv_nr, nr + 1);
	assert_int_equal(to->last, what);
}

static bool no_local; /* TCP on one host, too */

static bool shared; /* a pair starts with rings */

static struct tcp_conn *
conn_of(const struct end *e)
{
	return list_first(&tcp_ep(e->ep)->conns, struct tcp_conn, link);
}

static bool
is_shared(const struct end *e)
{
	return conn_of(e)->rx_shared && conn_of(e)->tx_shared;
}

/* All reads so far count as those of the current second, however slow the machine is. */
static void
keep_read_count(struct pair *p)
{
	conn_of(&p->a)->reads_since_ns = xs_now_ns(p->xs);
	conn_of(&p->b)->reads_since_ns = xs_now_ns(p->xs);
}

static void
keep_busy(struct pair *p)
{
	for (int i = 0; i < 4 * TCP_RING_BUSY; i++) {
		keep_read_count(p);
		message(p, &p->a, &p->b, (uint8_t)i);
		message(p, &p->b, &p->a, (uint8_t)~i);
	}
}

static struct net *
net_new(void)
{
	const struct net_conf conf = {.interface = "lo", .no_local = no_local};
	struct net *net;

	assert_int_equal(net_open_fabric(&conf, &net), 0);
	return net;
}

static void
pair_open(struct pair *p)
{
	size_t i;

	memset(p, 0, sizeof(*p));
	env_init_real(&p->env);
	assert_int_equal(
	    xs_create(&(struct xs_conf){.name = "t", .env = &p->env, .cpu = -1}, &p->xs), 0);
	p->net = net_new();
	end_open(p, &p->a);
	end_open(p, &p->b);
	assert_int_equal(fab_peer_open(p->a.ep, p->b.ep->uri, &p->a, &p->a.peer), 0);
	assert_int_equal(fab_peer_open(p->b.ep, p->a.ep->uri, &p->b, &p->b.peer), 0);
	p->a_mem = malloc(SIZE);
	p->b_mem = malloc(SIZE);
	memset(p->a_mem, 0xaa, SIZE);
	for (i = 0; i < PERIOD; i++)
		p->b_mem[i] = (uint8_t)(i * 31 >> 3);
	for (; i < SIZE; i += PERIOD)
		memcpy(p->b_mem + i, p->b_mem, PERIOD);
	assert_int_equal(
	    fab_mr_open(p->b.ep, p->b_mem, SIZE, FAB_REMOTE_READ | FAB_REMOTE_WRITE, &p->mr), 0);
	message(p, &p->a, &p->b, 1);
	message(p, &p->b, &p->a, 2);
	if (!shared)
		return;
	keep_busy(p);
	assert_true(is_shared(&p->a) && is_shared(&p->b));
}

/* Both directions still work, over the connection there was. */
static void
pair_close(struct pair *p, bool lost)
{
	if (!lost) {
		message(p, &p->a, &p->b, 3);
		message(p, &p->b, &p->a, 4);
		assert_int_equal(p->a.lost_nr + p->b.lost_nr, 0);
	}
	fab_mr_close(p->b.ep, p->mr);
	fab_peer_close(p->a.ep, p->a.peer);
	fab_ep_close(p->a.ep);
	if (p->b.ep != NULL) {
		fab_peer_close(p->b.ep, p->b.peer);
		fab_ep_close(p->b.ep);
	}
	net_close(p->net);
	xs_destroy(p->xs);
	free(p->a_mem);
	free(p->b_mem);
}

static void
move(struct pair *p, bool put, uint64_t off, size_t len)
{
	p->op = (struct fab_rma){.put = put,
				 .iov_nr = 2,
				 .iov = {{p->a_mem, len / 3}, {p->a_mem + len / 3, len - len / 3}},
				 .key = p->mr->key,
				 .addr = p->mr->addr + off,
				 .done = on_moved,
				 .arg = p};
	p->op_ended = false;
	assert_int_equal(fab_rma(p->a.ep, p->a.peer, &p->op), 0);
}

static void
wait_op(struct pair *p, int rc)
{
	int i;

	for (i = 0; i < 1000000 && !p->op_ended; i++)
		(void)xs_step(p->xs);
	assert_true(p->op_ended);
	assert_int_equal(p->op_rc, rc);
}

/* Until some, but not all, has arrived. */
static void
wait_some(struct pair *p, const uint8_t *mem, uint8_t before)
{
	int i;

	for (i = 0; i < 1000000 && mem[1000] == before; i++)
		(void)xs_step(p->xs);
	assert_int_not_equal(mem[1000], before);
	assert_false(p->op_ended);
}

static void
settle(struct pair *p)
{
	int i;

	for (i = 0; i < 1000; i++)
		(void)xs_step(p->xs);
}

/* The pieces are the caller's again at once, also when the socket takes only a part of them. */
static void
test_send_pieces(void **state)
{
	enum { NR = 300, HEAD = 50, BODY = 47008 };
	struct pair p;
	uint32_t crc, last_nr;

	pair_open(&p);
	crc = p.b.crc;
	last_nr = p.b.recv_nr + NR;
	for (uint32_t i = 0; i < NR; i++) {
		struct fab_tx *tx = fab_tx_alloc(p.a.ep, HEAD + BODY);
		struct iovec iov[] = {{tx->buf, HEAD}, {p.a_mem + i, BODY - i}, {p.a_mem, i}};

		memset(tx->buf, (int)i, HEAD);
		memcpy(p.a_mem, p.b_mem + i, BODY);
		crc = crc32c(crc32c(crc32c(crc, tx->buf, HEAD), p.a_mem + i, BODY - i), p.a_mem, i);
		tx->len = HEAD + BODY;
		tx->done = on_sent;
		tx->arg = &p.a;
		assert_int_equal(p.a.ep->ops->send_pieces(p.a.ep, p.a.peer, tx, iov, 3), 0);
	}
	while (p.b.recv_nr < last_nr && p.b.lost_nr == 0)
		(void)xs_step(p.xs);
	assert_int_equal(p.b.crc, crc);
	pair_close(&p, false);
}

static void
test_move(void **state)
{
	struct pair p;

	pair_open(&p);
	move(&p, false, 0, SIZE);
	wait_op(&p, 0);
	assert_memory_equal(p.a_mem, p.b_mem, SIZE);
	memset(p.a_mem, 0xaa, SIZE);
	move(&p, true, 7, 1000001);
	wait_op(&p, 0);
	assert_memory_equal(p.b_mem + 7, p.a_mem, 1000001);
	assert_int_equal(p.b_mem[1000008], (uint8_t)(1000008u * 31 >> 3));
	/* Beyond the end, and with a wrong key. */
	move(&p, true, SIZE - 10, 11);
	wait_op(&p, -DER_CANCELED);
	move(&p, false, SIZE - 10, 11);
	wait_op(&p, -DER_CANCELED);
	move(&p, false, UINT64_MAX - 4, 11);
	wait_op(&p, -DER_CANCELED);
	p.mr->key++;
	move(&p, false, 0, 10);
	p.mr->key--;
	wait_op(&p, -DER_CANCELED);
	move(&p, false, SIZE - 10, 10);
	wait_op(&p, 0);
	pair_close(&p, false);
}

/* A message behind an unconfirmed put finds its bytes there, and counted. */
static void
test_unconfirmed(void **state)
{
	struct pair p;

	pair_open(&p);
	p.op = (struct fab_rma){.put = true,
				.unconfirmed = true,
				.iov_nr = 1,
				.iov = {{p.a_mem, SIZE}},
				.key = p.mr->key,
				.done = on_moved,
				.arg = &p};
	assert_int_equal(fab_rma(p.a.ep, p.a.peer, &p.op), 0);
	wait_op(&p, 0);
	message(&p, &p.a, &p.b, 7);
	assert_int_equal(p.mr->written, SIZE);
	assert_memory_equal(p.a_mem, p.b_mem, SIZE);
	pair_close(&p, false);
}

/* As many pieces as may be, not in the order of memory, each more than a socket takes at once. */
static void
test_pieces(void **state)
{
	enum { NR = FAB_RMA_IOV_MAX, PIECE = SIZE / NR - 1 };
	struct pair p;

	for (int put = 0; put < 2; put++) {
		pair_open(&p);
		assert_int_equal(p.a.ep->rma_iov_max, NR);
		p.op = (struct fab_rma){.put = put,
					.iov_nr = NR,
					.key = p.mr->key,
					.addr = p.mr->addr,
					.done = on_moved,
					.arg = &p};
		for (size_t i = 0; i < SIZE; i++)
			p.a_mem[i] = (uint8_t)(i % 251);
		for (size_t i = 0; i < NR; i++)
			p.op.iov[i] = (struct iovec){p.a_mem + (NR - 1 - i) * PIECE, PIECE};
		p.op_ended = false;
		assert_int_equal(fab_rma(p.a.ep, p.a.peer, &p.op), 0);
		wait_op(&p, 0);
		for (size_t i = 0; i < NR; i++)
			assert_memory_equal(p.a_mem + (NR - 1 - i) * PIECE, p.b_mem + i * PIECE,
					    PIECE);
		pair_close(&p, false);
	}
}

/* Registrations that allow only one way. */
static void
test_access(void **state)
{
	struct pair p;

	pair_open(&p);
	fab_mr_close(p.b.ep, p.mr);
	assert_int_equal(fab_mr_open(p.b.ep, p.b_mem, SIZE, FAB_REMOTE_READ, &p.mr), 0);
	move(&p, true, 0, 10);
	wait_op(&p, -DER_CANCELED);
	assert_int_equal(p.b_mem[8], 8 * 31 >> 3);
	move(&p, false, 0, 10);
	wait_op(&p, 0);
	pair_close(&p, false);
}

/* Keys are the HMAC-SHA256 of a counter, under a secret of the endpoint. */
static void
test_keys(void **state)
{
	static const uint64_t expected[] = {0xb81e5be950881b39, 0x6223796335e263bb,
					    0xd8a1b46e0964ad4b, 0x9946a7dfb9320e34,
					    0x2f33a7dbf243f4c2, 0x1a55cec06faf81};
	struct pair p;

	pair_open(&p);
	assert_memory_not_equal(tcp_ep(p.a.ep)->memory_keys.secret,
				tcp_ep(p.b.ep)->memory_keys.secret, MAC_KEY_BYTES);
	tcp_ep(p.b.ep)->memory_keys = (struct memory_keys){.secret = {1}};
	for (size_t i = 0; i < countof(expected); i++) {
		fab_mr_close(p.b.ep, p.mr);
		assert_int_equal(fab_mr_open(p.b.ep, p.b_mem, SIZE, FAB_REMOTE_READ, &p.mr), 0);
		assert_int_equal(p.mr->key, expected[i]);
	}
	pair_close(&p, false);
}

/* The target closes its registration while the bytes are leaving or arriving. */
static void
test_revoke(void **state)
{
	struct pair p;
	int put;

	for (put = 0; put < 2; put++) {
		pair_open(&p);
		if (put)
			memset(p.b_mem, 0xbb, SIZE);
		move(&p, put, 0, SIZE);
		wait_some(&p, put ? p.b_mem : p.a_mem, put ? 0xbb : 0xaa);
		fab_mr_close(p.b.ep, p.mr);
		p.mr = NULL;
		memset(p.b_mem, 0xee, SIZE);
		wait_op(&p, -DER_CANCELED);
		assert_true(p.b_mem[0] == 0xee && memcmp(p.b_mem, p.b_mem + 1, SIZE - 1) == 0);
		/* And what was not sent yet is not what is there now. */
		assert_true(put || memchr(p.a_mem, 0xee, 100) == NULL || p.a_mem[SIZE - 1] != 0xee);
		assert_true(put || p.a_mem[SIZE - 1] == 0);
		pair_close(&p, false);
	}
}

/* The initiator takes the transfer back: at once, and in the middle. */
static void
test_cancel(void **state)
{
	struct pair p;
	int put, middle;

	for (put = 0; put < 2; put++) {
		for (middle = 0; middle < 2; middle++) {
			pair_open(&p);
			if (put)
				memset(p.b_mem, 0xbb, SIZE);
			move(&p, put, 0, SIZE);
			if (middle)
				wait_some(&p, put ? p.b_mem : p.a_mem, put ? 0xbb : 0xaa);
			assert_int_equal(fab_rma_cancel(p.a.ep, &p.op), 0);
			memset(p.a_mem, 0xee, SIZE);
			memset(&p.op, 0xee, sizeof(p.op));
			settle(&p);
			assert_false(p.op_ended);
			assert_true(p.a_mem[0] == 0xee &&
				    memcmp(p.a_mem, p.a_mem + 1, SIZE - 1) == 0);
			assert_true(!put || memchr(p.b_mem, 0xee, SIZE) == NULL);
			move(&p, false, 5, 100);
			wait_op(&p, 0);
			assert_memory_equal(p.a_mem, p.b_mem + 5, 100);
			pair_close(&p, false);
		}
	}
}

/* Cancelled after it ended, before that was reported. */
static void
test_cancel_late(void **state)
{
	struct pair p;

	pair_open(&p);
	move(&p, false, 0, 10);
	settle(&p);
	assert_true(p.op_ended);
	move(&p, true, SIZE, 10);
	assert_int_equal(fab_peer_reset(p.a.ep, p.a.peer), 0);
	assert_false(p.op_ended); /* has ended, is not reported */
	assert_int_equal(fab_rma_cancel(p.a.ep, &p.op), 0);
	settle(&p);
	assert_false(p.op_ended);
	assert_int_equal(p.b.lost_nr, 1);
	assert_int_equal(p.a.lost_nr, 0);
	pair_close(&p, true);
}

/* One end goes away in the middle of a transfer. */
static void
test_lost(void **state)
{
	struct pair p;
	struct fab_tx *tx;
	int rc;

	pair_open(&p);
	move(&p, false, 0, SIZE);
	wait_some(&p, p.a_mem, 0xaa);
	fab_mr_close(p.b.ep, p.mr);
	p.mr = NULL;
	fab_peer_close(p.b.ep, p.b.peer);
	fab_ep_close(p.b.ep);
	p.b.ep = NULL;
	wait_op(&p, -DER_UNREACH);
	settle(&p);
	assert_int_equal(p.a.lost_nr, 1);
	while ((rc = fab_peer_probe(p.a.ep, p.a.peer)) == -DER_AGAIN)
		(void)xs_step(p.xs);
	assert_int_equal(rc, -DER_UNREACH);
	/* A refusal may come at once or a moment later. */
	tx = fab_tx_alloc(p.a.ep, 100);
	tx->len = 100;
	tx->done = on_sent;
	tx->arg = &p.a;
	p.a.sent_nr = 0;
	rc = fab_send(p.a.ep, p.a.peer, tx);
	if (rc != 0) {
		assert_int_equal(rc, -DER_UNREACH);
		fab_tx_free(p.a.ep, tx);
	} else {
		while (p.a.sent_nr == 0)
			(void)xs_step(p.xs);
		assert_int_equal(p.a.sent_rc, -DER_UNREACH);
	}
	pair_close(&p, true);
}

/* A connection is broken while a child, which does nothing, has copies of all descriptors. */
static void
test_child_holds(void **state)
{
	struct pair p;
	int alive[2];
	pid_t child;
	char c;

	pair_open(&p);
	assert_int_equal(pipe(alive), 0);
	child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		close(alive[1]);
		_exit(read(alive[0], &c, 1) != 0);
	}
	assert_int_equal(fab_peer_reset(p.a.ep, p.a.peer), 0);
	settle(&p);
	assert_int_equal(p.b.lost_nr, 1);
	message(&p, &p.b, &p.a, 5);
	close(alive[0]);
	close(alive[1]);
	assert_int_equal(waitpid(child, NULL, 0), child);
	pair_close(&p, true);
}

/* One end is older, or wants TCP: they meet all the same. */
static void
test_mixed(void **state)
{
	struct pair p;
	bool was = no_local;

	memset(&p, 0, sizeof(p));
	env_init_real(&p.env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &p.env, .cpu = -1}, &p.xs),
			 0);
	for (int i = 0; i < 2; i++) {
		struct net *nets[2];

		for (int k = 0; k < 2; k++) {
			no_local = k == i;
			nets[k] = net_new();
			p.net = nets[k];
			end_open(&p, k == 0 ? &p.a : &p.b);
		}
		assert_int_equal(fab_peer_open(p.a.ep, p.b.ep->uri, &p.a, &p.a.peer), 0);
		assert_int_equal(fab_peer_open(p.b.ep, p.a.ep->uri, &p.b, &p.b.peer), 0);
		message(&p, &p.a, &p.b, 1);
		message(&p, &p.b, &p.a, 2);
		fab_peer_close(p.a.ep, p.a.peer);
		fab_peer_close(p.b.ep, p.b.peer);
		fab_ep_close(p.a.ep);
		fab_ep_close(p.b.ep);
		net_close(nets[0]);
		net_close(nets[1]);
	}
	no_local = was;
	xs_destroy(p.xs);
}

/* Somebody sits on the name of a port that is free: to be told, not to be talked to. */
static void
test_taken(void **state)
{
	union ip_addr sin = {.v4.sin_family = AF_INET};
	static const struct fab_events events;
	struct fab_ep_conf conf = {.events = &events};
	struct fab_ep *ep;
	int tcp, squatter;
	struct pair p;

	sin.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	assert_int_equal(tcp_sock_listen(&sin, &tcp), 0);
	assert_int_equal(tcp_sock_listen_local(&sin, false, &squatter), 0);
	close(tcp);
	pair_open(&p);
	conf.xs = p.xs;
	conf.port = ip_port(&sin);
	if (no_local) {
		assert_int_equal(fab_ep_open(p.net, &conf, &ep), 0);
		fab_ep_close(ep);
	} else {
		assert_int_equal(fab_ep_open(p.net, &conf, &ep), -DER_BUSY);
	}
	close(squatter);
	assert_int_equal(fab_ep_open(p.net, &conf, &ep), 0);
	fab_ep_close(ep);
	pair_close(&p, false);
}

/* Whether the port that the kernel gives to a connection can be listened on, during and after. */
static bool
borrowed_is_free(int server, const union ip_addr *to)
{
	union ip_addr from;
	socklen_t len = sizeof(from);
	bool connecting, during, after;
	int out, in, late;

	assert_int_equal(tcp_sock_connect(to, to, &out, &connecting), 0);
	assert_int_equal(poll(&(struct pollfd){.fd = server, .events = POLLIN}, 1, -1), 1);
	in = tcp_sock_accept(server);
	assert_true(in >= 0);
	assert_int_equal(getsockname(out, (struct sockaddr *)&from, &len), 0);
	during = tcp_sock_listen(&from, &late) == 0 && close(late) == 0;
	close(out);
	close(in);
	after = tcp_sock_listen(&from, &late) == 0 && close(late) == 0;
	return during && after;
}

/* Several tries: other programs' connections may have the same port. */
static void
test_borrowed(void **state)
{
	union ip_addr to = {.v4.sin_family = AF_INET};
	int server, tries = 0;

	to.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	assert_int_equal(tcp_sock_listen(&to, &server), 0);
	while (!borrowed_is_free(server, &to))
		assert_true(++tries < 50);
	close(server);
}

/* Who talks to a system on loopback listens there, whatever other interfaces the host has. */
static void
test_toward(void **state)
{
	static const struct fab_events events;
	struct fab_ep *ep;
	struct net *net;
	struct pair p;

	pair_open(&p);
	assert_int_equal(
	    net_open_fabric(&(struct net_conf){.toward = "ofi+tcp://127.0.0.1:1"}, &net), 0);
	assert_int_equal(
	    fab_ep_open(net, &(struct fab_ep_conf){.xs = p.xs, .events = &events}, &ep), 0);
	assert_non_null(strstr(ep->uri, "://127.0.0.1:"));
	fab_ep_close(ep);
	net_close(net);
	pair_close(&p, false);
}

/* Only a local connection that has shown some right gets rings, also in the middle of a transfer.
 */
static void
test_switch(void **state)
{
	struct pair p;

	anonymous = true;
	pair_open(&p);
	keep_busy(&p);
	assert_int_equal(tcp_ep(p.a.ep)->ring_nr + tcp_ep(p.b.ep)->ring_nr, 0);
	pair_close(&p, false);
	anonymous = false;
	for (int put = 0; put < 2; put++) {
		pair_open(&p);
		for (int i = 0; i < TCP_RING_BUSY + 4; i++) {
			memset(p.a_mem, i, 3 << 20);
			keep_read_count(&p);
			move(&p, put, 0, 3 << 20);
			wait_op(&p, 0);
			assert_memory_equal(p.a_mem, p.b_mem, 3 << 20);
		}
		assert_int_equal(is_shared(&p.a) && is_shared(&p.b), !no_local);
		pair_close(&p, false);
	}
}

static void
step_end(struct end *e)
{
	struct xs_source *src = &tcp_ep(e->ep)->src;

	if (!src->prepare_sleep(src) ||
	    poll(&(struct pollfd){.fd = conn_of(e)->fd, .events = POLLIN}, 1, 0) == 1)
		src->poll(src);
}

/* Both ends sleep whenever they may, and run only when their descriptor says so. */
static void
test_sleepers(void **state)
{
	uint64_t rnd = 1;
	struct pair p;

	pair_open(&p);
	for (int i = 0; i < 200; i++) {
		size_t len = 3 + (rnd >> 33) % (i % 2 == 0 ? 100 : 3 * TCP_RING_BYTES);

		memset(p.a_mem, i, len);
		move(&p, i % 3 == 0, 0, len);
		for (int steps = 0; !p.op_ended; steps++) {
			assert_true(steps < 10000);
			rnd = rnd * 6364136223846793005ull + 1442695040888963407ull;
			step_end(rnd >> 63 ? &p.a : &p.b);
		}
		assert_int_equal(p.op_rc, 0);
		assert_memory_equal(p.a_mem, p.b_mem, len);
	}
	pair_close(&p, false);
}

/* A message that was sent before the connection ended still arrives. */
static void
test_last_words(void **state)
{
	struct fab_tx *tx;
	struct pair p;

	pair_open(&p);
	step_end(&p.b);
	tx = fab_tx_alloc(p.a.ep, 1);
	tx->buf[0] = 77;
	tx->len = 1;
	tx->done = on_sent;
	tx->arg = &p.a;
	assert_int_equal(fab_send(p.a.ep, p.a.peer, tx), 0);
	assert_int_equal(fab_peer_reset(p.a.ep, p.a.peer), 0);
	settle(&p);
	assert_int_equal(p.b.last, 77);
	assert_int_equal(p.b.lost_nr, 1);
	pair_close(&p, true);
}

/* Garbage in the shared memory costs that connection and no more. */
static void
test_garbage(void **state)
{
	char line[256];
	uint8_t *first = NULL, *end = NULL;
	struct pair p;
	FILE *maps;

	pair_open(&p);
	maps = fopen("/proc/self/maps", "r");
	while (fgets(line, sizeof(line), maps) != NULL)
		if (strstr(line, "daos-ring") != NULL)
			sscanf(line, "%p-%p", (void **)&first, (void **)&end);
	fclose(maps);
	assert_non_null(first);
	memset(first, 0x5a, end - first);
	settle(&p);
	assert_int_equal(p.a.lost_nr, 1);
	assert_int_equal(p.b.lost_nr, 1);
	assert_int_equal(tcp_ep(p.b.ep)->ring_nr, 0);
	message(&p, &p.a, &p.b, 9);
	pair_close(&p, true);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_move),        cmocka_unit_test(test_pieces),
	    cmocka_unit_test(test_access),      cmocka_unit_test(test_revoke),
	    cmocka_unit_test(test_cancel),      cmocka_unit_test(test_cancel_late),
	    cmocka_unit_test(test_lost),        cmocka_unit_test(test_mixed),
	    cmocka_unit_test(test_taken),       cmocka_unit_test(test_toward),
	    cmocka_unit_test(test_child_holds), cmocka_unit_test(test_borrowed),
	    cmocka_unit_test(test_switch),      cmocka_unit_test(test_unconfirmed),
	    cmocka_unit_test(test_send_pieces), cmocka_unit_test(test_keys),
	};
	const struct CMUnitTest ring_tests[] = {
	    cmocka_unit_test(test_move),        cmocka_unit_test(test_pieces),
	    cmocka_unit_test(test_revoke),      cmocka_unit_test(test_cancel),
	    cmocka_unit_test(test_cancel_late), cmocka_unit_test(test_lost),
	    cmocka_unit_test(test_child_holds), cmocka_unit_test(test_sleepers),
	    cmocka_unit_test(test_last_words),  cmocka_unit_test(test_garbage),
	    cmocka_unit_test(test_send_pieces),
	};
	int rc;

	log_set_level(LOG_LVL_CRIT);
	rc = cmocka_run_group_tests_name("local sockets", tests, NULL, NULL);
	shared = true;
	rc += cmocka_run_group_tests_name("shared memory", ring_tests, NULL, NULL);
	shared = false;
	no_local = true;
	return rc + cmocka_run_group_tests_name("TCP", tests, NULL, NULL);
}
