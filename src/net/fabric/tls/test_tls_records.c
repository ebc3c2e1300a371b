/* The records of a connection with TLS, from a peer that chooses each of their bytes. Every test
 * runs without workers, with three, and with one that never begins a job of the connection. */
#include "net/rpc/test_client.h"

#include <errno.h>
#include <semaphore.h>
#include <stdcountof.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/log.h"
#include "net/fabric/tls/tls_handshake.h"
#include "net/fabric/tls/tls_internal.h"

constexpr size_t PAYLOAD = 40 * TLS_PLAIN_MAX + 123;
constexpr size_t BLOCK = TCP_HEAD_LONG + PAYLOAD + TCP_TRAILER;
constexpr size_t FULL_RECORD = TLS_PLAIN_MAX + TLS_OVERHEAD;
constexpr uint8_t UNTOUCHED = 0xee;
constexpr uint64_t PAUSE_NS = 20000;

static const struct mac_key system_key = {.bytes = {1, 2, 3}};
static struct xs *xs;

/* An endpoint with registered memory, and this test's connection to it. */
static struct {
	struct net *net;
	struct fab_ep *ep;
	struct tcp_conn *conn;
	struct fab_mr *mr;
	uint8_t memory[PAYLOAD + 1];
	size_t reported; /* by wrote() */
	uint32_t message_nr;

	int fd;
	struct tls_cipher rx, tx;
	uint8_t block[BLOCK];
	uint8_t wire[2 * BLOCK]; /* records for the endpoint */
	size_t wire_len;
	uint8_t plain[2 * BLOCK]; /* what the endpoint has sent */
	size_t plain_len;
	uint32_t key_update_nr;
	uint32_t short_record_nr; /* of data */
} t;

/* --- the endpoint's owner --- */

static void
on_recv(void *arg, struct fab_rx *rx, const uint8_t *msg, uint32_t len)
{
	assert_true(t_pattern_is(msg, 0, len));
	t.message_nr++;
}

static void
on_lost(void *arg, void *peer_arg)
{
}

static bool
on_waits_for(void *arg, void *peer_arg)
{
	return true;
}

static void
on_wrote(void *arg, const void *buf, size_t len)
{
	assert_ptr_equal(buf, t.memory + t.reported);
	assert_true(t_pattern_is(buf, t.reported, len));
	t.reported += len;
}

static bool
is_connected(void)
{
	return !list_empty(&tcp_ep(t.ep)->conns);
}

static void
memory_close(void)
{
	if (t.mr != nullptr)
		fab_mr_close(t.ep, t.mr);
	t.mr = nullptr;
}

/* --- the peer --- */

static void co_fn
pause_once(uint64_t since_ns)
{
	assert_true(xs_now_ns(xs) - since_ns < 30 * T_SEC);
	co_sleep_ns(PAUSE_NS);
}

#define AWAIT(condition)                                                                           \
	for (const uint64_t since_ns = xs_now_ns(xs); !(condition);)                               \
	pause_once(since_ns)

static bool
wire_add(void *arg, const void *bytes, size_t len)
{
	memcpy(t.wire + t.wire_len, bytes, len);
	t.wire_len += len;
	return true;
}

/* Return false if the socket was full. */
static bool
wire_send_some(size_t *off, size_t end)
{
	const ssize_t sent = send(t.fd, t.wire + *off, end - *off, MSG_NOSIGNAL);

	if (sent < 0 && errno != EAGAIN) /* the endpoint has closed the connection */
		*off = end;
	else if (sent > 0)
		*off += (size_t)sent;
	return *off == end;
}

/* The endpoint runs after each part. */
static void co_fn
wire_send(size_t part)
{
	for (size_t off = 0; off < t.wire_len; co_sleep_ns(PAUSE_NS)) {
		const size_t end = MIN(off + part, t.wire_len);

		AWAIT(wire_send_some(&off, end));
	}
	t.wire_len = 0;
}

static void
record_add(enum tls_type type, const void *bytes, size_t len)
{
	const struct iovec iov = {.iov_base = (void *)bytes, .iov_len = len};
	struct iov_iter it;

	iov_iter_init(&it, &iov, 1);
	assert_true(tls_seal(&t.tx, type, &it, len, t.wire + t.wire_len));
	t.wire_len += len + TLS_OVERHEAD;
}

static void
records_add(const uint8_t *bytes, size_t len, size_t record_len)
{
	for (size_t off = 0; off < len; off += record_len)
		record_add(TLS_DATA, bytes + off, MIN(record_len, len - off));
}

static void
key_update_add(void)
{
	record_add(TLS_HANDSHAKE, (uint8_t[]){TLS_KEY_UPDATE, 0, 0, 1, 0}, TLS_KEY_UPDATE_BYTES);
	assert_true(tls_cipher_update(&t.tx, AES_ENCRYPT));
}

static bool
recv_all(uint8_t *buf, size_t *have, size_t len)
{
	const ssize_t got = recv(t.fd, buf + *have, len - *have, 0);

	assert_true(got > 0 || errno == EAGAIN);
	*have += (size_t)MAX(got, 0);
	return *have == len;
}

static size_t co_fn
record_recv(uint8_t record[TLS_RECORD_MAX])
{
	size_t have = 0;

	AWAIT(recv_all(record, &have, TLS_HEAD));
	assert_in_range(tls_record_len(record), TLS_HEAD + 1, TLS_RECORD_MAX);
	AWAIT(recv_all(record, &have, tls_record_len(record)));
	return have;
}

static void co_fn
plain_recv(size_t len)
{
	uint8_t record[TLS_RECORD_MAX];

	for (t.plain_len = 0; t.plain_len < len;) {
		struct tls_content content;

		record_recv(record);
		assert_true(tls_open(&t.rx, record, nullptr, 0, t.plain + t.plain_len, &content));
		if (content.type == TLS_DATA) {
			t.plain_len += content.len;
			t.short_record_nr += content.len < TLS_PLAIN_MAX;
			continue;
		}
		assert_true(tls_cipher_update(&t.rx, AES_DECRYPT));
		t.key_update_nr++;
	}
	assert_int_equal(t.plain_len, len);
}

static void co_fn
handshake(void)
{
	static const struct tls_handshake_ops ops = {.send = wire_add};
	uint8_t record[TLS_RECORD_MAX];
	struct tls_handshake *hs;
	struct fabric_key key;
	const char *why;
	size_t len = 0;
	int rc;

	assert_int_equal(fabric_key_own(&system_key, &key), 0);
	assert_int_equal(fabric_key_bind(&key, t.ep->uri), 0);
	hs = tls_handshake_create(&key, &ops, nullptr);
	while ((rc = tls_handshake_step(hs, record, len, &t.rx, &t.tx, &why)) == -DER_INPROGRESS) {
		wire_send(sizeof(t.wire));
		len = record_recv(record);
	}
	assert_int_equal(rc, 0);
	tls_handshake_destroy(hs);
}

/* Connect, and prepare a WRITE of all the memory in t.block. */
static void co_fn
session_begin(void)
{
	static const struct fab_events events = {
	    .recv = on_recv, .lost = on_lost, .waits_for = on_waits_for};
	uint8_t hello[TCP_HEAD + TCP_HELLO] = {BLOCK_HELLO, [4] = TCP_HELLO};
	struct tcp_item item;
	union ip_addr sin;
	bool connecting;

	memset(&t, 0, sizeof(t));
	memset(t.memory, UNTOUCHED, sizeof(t.memory));
	assert_int_equal(
	    net_open_fabric(&(struct net_conf){.interface = "lo", .no_local = true}, &t.net), 0);
	net_set_key(t.net, &system_key);
	assert_int_equal(
	    fab_ep_open(t.net, &(struct fab_ep_conf){.xs = xs, .events = &events}, &t.ep), 0);
	assert_int_equal(
	    fab_mr_open(t.ep, t.memory, PAYLOAD, FAB_REMOTE_READ | FAB_REMOTE_WRITE, &t.mr), 0);
	t.mr->wrote = on_wrote;

	sin = tcp_ep(t.ep)->sin;
	assert_int_equal(tcp_sock_connect(&sin, &sin, &t.fd, &connecting), 0);
	handshake();
	put64(hello + TCP_HEAD, TCP_MAGIC);
	put32(hello + TCP_HEAD + 8, ip_port(&sin) | TCP_VERSION << 16);
	record_add(TLS_DATA, hello, sizeof(hello));
	wire_send(sizeof(t.wire));
	t.conn = list_first(&tcp_ep(t.ep)->conns, struct tcp_conn, link);
	AWAIT(t.conn->known);

	tcp_head_put_long(&item, BLOCK_WRITE, PAYLOAD, 0, t.mr->key, 0);
	memcpy(t.block, item.head, TCP_HEAD_LONG);
	t_pattern_fill(t.block + TCP_HEAD_LONG, 0, PAYLOAD);
}

static void
session_end(void)
{
	memory_close();
	fab_ep_close(t.ep);
	net_close(t.net);
	close(t.fd);
	tls_cipher_fini(&t.rx);
	tls_cipher_fini(&t.tx);
}

/* --- checks --- */

static void
check_workers_took_part(void)
{
	assert_int_equal(tcp_ep(t.ep)->tls.batch_nr > 0, workers_nr() > 0);
}

static void co_fn
check_payload_arrives(void)
{
	AWAIT(t.mr->written == PAYLOAD);
	assert_int_equal(t.reported, PAYLOAD);
	assert_true(t_pattern_is(t.memory, 0, PAYLOAD));
	assert_int_equal(t.memory[PAYLOAD], UNTOUCHED);
}

static void
check_only_reported_bytes_remain(void)
{
	assert_true(t_pattern_is(t.memory, 0, t.reported));
	for (size_t i = t.reported; i < sizeof(t.memory); i++)
		if (t.memory[i] != 0 && t.memory[i] != UNTOUCHED)
			fail_msg("byte %zu is left, after %zu were reported", i, t.reported);
}

static void co_fn
check_message_arrives(size_t part)
{
	static uint8_t block[TCP_HEAD + FAB_MSG_MAX];
	const uint32_t before = t.message_nr;

	put32(block, BLOCK_MSG);
	put32(block + 4, FAB_MSG_MAX);
	t_pattern_fill(block + TCP_HEAD, 0, FAB_MSG_MAX);
	records_add(block, sizeof(block), TLS_PLAIN_MAX);
	wire_send(part);
	AWAIT(t.message_nr == before + 1);
}

/* --- receiving --- */

static int co_fn
split_records(void *arg)
{
	static const size_t cases[][2] = {
	    /* the bytes in a record, and in a segment */
	    {TLS_PLAIN_MAX, 2 * BLOCK},
	    {TLS_PLAIN_MAX, 3 * FULL_RECORD + 2},
	    {TLS_PLAIN_MAX, FULL_RECORD - 1},
	    {TLS_PLAIN_MAX - 1, 100000},
	    {TLS_PLAIN_MAX, 4001},
	    {31, 50000},
	};

	for (size_t i = 0; i < countof(cases); i++) {
		session_begin();
		records_add(t.block, BLOCK, cases[i][0]);
		check_message_arrives(cases[i][1]);
		check_payload_arrives();
		if (i == 0)
			check_workers_took_part();
		session_end();
	}
	return 0;
}

static int co_fn
key_updates_inside_a_payload(void *arg)
{
	constexpr size_t PER_KEY = 7 * TLS_PLAIN_MAX;

	session_begin();
	for (size_t off = 0; off < BLOCK; off += PER_KEY) {
		records_add(t.block + off, MIN(PER_KEY, BLOCK - off), TLS_PLAIN_MAX);
		key_update_add();
	}
	wire_send(sizeof(t.wire));
	check_payload_arrives();
	check_workers_took_part();
	session_end();
	return 0;
}

static int co_fn
padding_inside_a_payload(void *arg)
{
	constexpr size_t FIRST = 1000;
	constexpr size_t PADDED = 100;
	uint8_t content[2 * PADDED] = {};

	session_begin();
	record_add(TLS_DATA, t.block, FIRST);
	memcpy(content, t.block + FIRST, PADDED);
	content[PADDED] = TLS_DATA;
	record_add(0, content, sizeof(content)); /* the type is the last byte of the padding */
	wire_send(sizeof(t.wire));
	AWAIT(t.reported == FIRST + PADDED - TCP_HEAD_LONG);
	check_only_reported_bytes_remain();
	records_add(t.block + FIRST + PADDED, BLOCK - FIRST - PADDED, TLS_PLAIN_MAX);
	wire_send(sizeof(t.wire));
	check_payload_arrives();
	session_end();
	return 0;
}

static int co_fn
damaged_records(void *arg)
{
	static const size_t records[] = {0, 1, 5, 12, BLOCK / TLS_PLAIN_MAX - 1};
	/* The type, the version, the length, the data, the inner type and the tag. */
	static const size_t bytes[] = {0, 2, 4, 1000, FULL_RECORD - TLS_TAG - 1, FULL_RECORD - 1};

	for (size_t r = 0; r < countof(records); r++)
		for (size_t b = 0; b < countof(bytes); b++) {
			session_begin();
			records_add(t.block, BLOCK, TLS_PLAIN_MAX);
			t.wire[records[r] * FULL_RECORD + bytes[b]] ^= 1;
			wire_send(sizeof(t.wire));
			AWAIT(!is_connected());
			assert_int_equal(t.mr->written, 0);
			assert_in_range(t.reported, 0, records[r] * TLS_PLAIN_MAX);
			check_only_reported_bytes_remain();
			session_end();
		}
	return 0;
}

/* Let the endpoint read the start of the payload, and return while workers may be opening it. */
static size_t co_fn
payload_begin(void)
{
	constexpr size_t RECORDS = 4;
	size_t off = 0;

	record_add(TLS_DATA, t.block, TLS_PLAIN_MAX);
	wire_send(sizeof(t.wire));
	AWAIT(t.reported > 0);
	records_add(t.block + TLS_PLAIN_MAX, (RECORDS - 1) * TLS_PLAIN_MAX, TLS_PLAIN_MAX);
	assert_true(wire_send_some(&off, t.wire_len));
	t.wire_len = 0;
	while (tcp_conn_read(t.conn) == 0)
		;
	return RECORDS * TLS_PLAIN_MAX;
}

static int co_fn
memory_closed_while_it_is_written(void *arg)
{
	size_t off;

	session_begin();
	off = payload_begin();
	memory_close();
	check_only_reported_bytes_remain();
	memset(t.memory, UNTOUCHED, sizeof(t.memory));
	records_add(t.block + off, BLOCK - off, TLS_PLAIN_MAX);
	check_message_arrives(sizeof(t.wire));
	for (size_t i = 0; i < sizeof(t.memory); i++)
		assert_int_equal(t.memory[i], UNTOUCHED);
	session_end();
	return 0;
}

static int co_fn
connection_closed_while_it_is_read(void *arg)
{
	session_begin();
	payload_begin();
	tcp_conn_close(t.conn, true);
	check_only_reported_bytes_remain();
	session_end();
	return 0;
}

/* --- sending --- */

/* The socket takes little, and the workers stop where a key ends. */
static void
sending_prepare(uint64_t records_per_key)
{
	t_pattern_fill(t.memory, 0, PAYLOAD);
	tcp_ep(t.ep)->net->keys.records_per_key = records_per_key;
	assert_int_equal(setsockopt(t.conn->fd, SOL_SOCKET, SO_SNDBUF, &(int){50000}, sizeof(int)),
			 0);
}

static int co_fn
answers_across_key_updates(void *arg)
{
	session_begin();
	sending_prepare(20);
	for (int i = 0; i < 2; i++)
		tcp_read_serve(t.conn, 1, t.mr->key, 0, PAYLOAD);
	plain_recv(2 * BLOCK);
	for (int i = 0; i < 2; i++)
		assert_true(t_pattern_is(t.plain + i * BLOCK + TCP_HEAD_LONG, 0, PAYLOAD));
	assert_in_range(t.key_update_nr, 3, 4);
	assert_int_equal(t.short_record_nr, 3); /* before, between and behind the payloads */
	check_workers_took_part();
	session_end();
	return 0;
}

/* Their headers, pieces and trailers meet the ends of records and batches in many ways. */
static int co_fn
answers_of_many_lengths(void *arg)
{
	unsigned seed = 1;

	session_begin();
	sending_prepare(100);
	for (int round = 0; round < 30; round++) {
		uint32_t lens[60];
		size_t nr = 0, total = 0;

		for (; nr < countof(lens) && total < BLOCK; nr++) {
			const uint32_t records = rand_r(&seed) % (1 + round % 10);
			const uint32_t extra = 1 + rand_r(&seed) % 100;

			lens[nr] = records == 0 ? extra : records * TLS_PLAIN_MAX - 50 + extra;
			tcp_read_serve(t.conn, nr, t.mr->key, nr, lens[nr]);
			total += TCP_HEAD_LONG + lens[nr] + TCP_TRAILER;
		}
		plain_recv(total);
		for (size_t i = 0, off = 0; i < nr; i++) {
			assert_int_equal(get64(t.plain + off + 8), i);
			assert_true(t_pattern_is(t.plain + off + TCP_HEAD_LONG, i, lens[i]));
			off += TCP_HEAD_LONG + lens[i] + TCP_TRAILER;
		}
	}
	session_end();
	return 0;
}

/* The owner uses its memory again. What the peer gets is right, or zeros and marked as void. */
static void co_fn
check_payload_was_taken_back(void)
{
	const uint8_t *payload = t.plain + TCP_HEAD_LONG;
	size_t right = PAYLOAD;

	memset(t.memory, UNTOUCHED, sizeof(t.memory));
	plain_recv(BLOCK);
	while (get64(payload + PAYLOAD) != 0 && right > 0 && payload[right - 1] == 0)
		right--;
	assert_true(right > 0 && t_pattern_is(payload, 0, right));
	check_message_arrives(sizeof(t.wire));
}

static int co_fn
memory_closed_while_it_is_sent(void *arg)
{
	for (uint64_t records_per_key = 10; records_per_key <= 100; records_per_key *= 10) {
		session_begin();
		sending_prepare(records_per_key);
		tcp_read_serve(t.conn, 1, t.mr->key, 0, PAYLOAD);
		tcp_conn_flush(t.conn);
		memory_close();
		check_payload_was_taken_back();
		session_end();
	}
	return 0;
}

static void
put_done(struct fab_rma *op, int rc)
{
	fail_msg("a put that was cancelled has ended with %d", rc);
}

static int co_fn
put_cancelled_while_it_is_sent(void *arg)
{
	for (uint64_t records_per_key = 10; records_per_key <= 100; records_per_key *= 10) {
		struct fab_rma op = {.put = true, .unconfirmed = true, .done = put_done};
		struct fab_peer *peer;

		op.iov[op.iov_nr++] = (struct iovec){.iov_base = t.memory, .iov_len = PAYLOAD};
		session_begin();
		sending_prepare(records_per_key);
		assert_int_equal(fab_peer_open(t.ep, t.ep->uri, nullptr, &peer), 0);
		peer->tx = t.conn;
		assert_int_equal(fab_rma(t.ep, peer, &op), 0);
		tcp_conn_flush(t.conn);
		assert_int_equal(fab_rma_cancel(t.ep, &op), 0);
		memset(&op, UNTOUCHED, sizeof(op));
		check_payload_was_taken_back();
		fab_peer_close(t.ep, peer);
		session_end();
	}
	return 0;
}

/* --- running --- */

struct body {
	int (*fn)(void *arg);
};

static void
hang(void *arg)
{
	sem_t *sems = arg;

	sem_post(&sems[0]);
	sem_wait(&sems[1]);
}

static int co_fn
beside_hung_worker(void *arg)
{
	const struct body *body = arg;
	struct workers_job job;
	sem_t sems[2];
	int rc;

	if (workers_nr() == 0) /* this machine has one core */
		return 0;
	sem_init(&sems[0], 0, 0);
	sem_init(&sems[1], 0, 0);
	workers_start(&job, hang, sems);
	sem_wait(&sems[0]);
	rc = body->fn(nullptr);
	sem_post(&sems[1]);
	workers_finish(&job);
	return rc;
}

static void
run(void **state)
{
	const struct body *body = *state;
	struct env env;

	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	for (uint32_t worker_nr = 0; worker_nr <= 3; worker_nr += 3) {
		workers_begin(xs, worker_nr);
		assert_int_equal(xs_call(xs, body->fn, nullptr), 0);
		workers_end(xs);
	}
	workers_begin(xs, 1);
	assert_int_equal(xs_call(xs, beside_hung_worker, *state), 0);
	workers_end(xs);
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
	    TEST(split_records),
	    TEST(key_updates_inside_a_payload),
	    TEST(padding_inside_a_payload),
	    TEST(damaged_records),
	    TEST(memory_closed_while_it_is_written),
	    TEST(connection_closed_while_it_is_read),
	    TEST(answers_across_key_updates),
	    TEST(answers_of_many_lengths),
	    TEST(memory_closed_while_it_is_sent),
	    TEST(put_cancelled_while_it_is_sent),
	};

	log_set_level(argc == 2 ? LOG_LVL_INFO : LOG_LVL_CRIT);
	if (argc == 2)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
