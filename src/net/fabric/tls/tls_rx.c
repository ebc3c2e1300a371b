/*
 * Receives TLS records, and opens them, which means to decrypt and verify them.
 *
 * The connections of an endpoint read into one buffer, and keep a copy only of the bytes that must
 * wait. A record that continues a payload or a message is decrypted straight to its place. Nobody
 * hears of those bytes before the tag has been verified, and they are erased if that never happens.
 *
 * Workers open the full records inside a payload, whose places are known in advance. Any other
 * record waits until all before it have been verified.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "net/fabric/tls/tls_internal.h"

static_assert((int)TLS_RECORD_MAX <= (int)TCP_RX_BLOCK, "a record is decrypted into a block");

constexpr size_t FULL_RECORD = TLS_PLAIN_MAX + TLS_OVERHEAD;

/* --- one record on this thread --- */

static bool
key_update_take(struct tcp_tls *tls, const uint8_t *message, size_t len)
{
	static const uint8_t head[] = {TLS_KEY_UPDATE, 0, 0, 1};

	if (len != TLS_KEY_UPDATE_BYTES || memcmp(message, head, sizeof(head)) != 0)
		return false;
	tls->update_asked |= message[sizeof(head)] == 1;
	return message[sizeof(head)] <= 1 && tls_cipher_update(&tls->rx, AES_DECRYPT);
}

static void
record_take(struct tcp_conn *conn, const uint8_t *record)
{
	struct iovec places[FAB_RMA_IOV_MAX];
	struct tls_content content;
	uint32_t place_nr;
	uint8_t *block;

	if (!tcp_block_ready(conn->ep)) {
		tcp_conn_close(conn, true);
		return;
	}
	block = conn->ep->rx->bytes;
	place_nr = tcp_conn_places(conn, places);
	if (!tls_open(&conn->tls->rx, record, places, place_nr, block, &content)) {
		tcp_conn_bad(conn, "its bytes were changed on the way");
	} else if (content.type == TLS_DATA) {
		tcp_conn_placed(conn, content.placed);
		tcp_conn_parse(conn, block + content.placed, content.len - content.placed);
	} else if (content.type != TLS_HANDSHAKE ||
		   !key_update_take(conn->tls, block, content.len)) {
		tcp_conn_close(conn, true);
	}
}

/* --- workers --- */

/* Open the records of a batch, on a worker thread. A server pads no record, so a full one has
 * TLS_PLAIN_MAX bytes of the payload. */
static void
open_job(void *arg)
{
	struct tls_batch *batch = arg;
	const uint8_t *record = batch->first;
	uint8_t *to = batch->plain[0].iov_base;

	batch->ok = tls_cipher_load(&batch->cipher, AES_DECRYPT);
	for (size_t off = 0; batch->ok && off < batch->records.plain_len; off += TLS_PLAIN_MAX) {
		const struct iovec place = {.iov_base = to + off, .iov_len = TLS_PLAIN_MAX};
		uint8_t rest[TLS_RECORD_MAX];
		struct tls_content content;

		batch->ok = tls_open(&batch->cipher, record, &place, 1, rest, &content) &&
			    content.placed == TLS_PLAIN_MAX;
		record += FULL_RECORD;
	}
}

/* Return how many of the records at the start of buf are full, and would fit in room. */
static size_t
full_records(const uint8_t *buf, size_t len, size_t room)
{
	const size_t max = MIN(len / FULL_RECORD, room / TLS_PLAIN_MAX);
	size_t nr = 0;

	while (nr < max && tls_record_len(buf + nr * FULL_RECORD) == FULL_RECORD)
		nr++;
	return nr;
}

/* Give a worker the first of the records, which lie in the endpoint's buffer. The batch takes that
 * buffer in exchange for its own. Returns the bytes that the worker has got. */
static size_t
job_start(struct tcp_conn *conn, uint8_t *records, size_t len)
{
	struct tls_queue *q = &conn->tls->opening;
	const struct iovec place = tcp_conn_fixed_place(conn);
	uint8_t *const buf = conn->ep->tls.in;
	struct tls_batch *batch;
	size_t nr;

	if (place.iov_len == 0)
		return 0;
	nr = full_records(records, len, place.iov_len - q->plain_len);
	/* If earlier batches are under way, even a single record goes to a worker, so that it need
	 * not wait for them. */
	if (nr < (q->nr > 0 ? 1 : TLS_JOB_RECORDS_MIN))
		return 0;
	batch = tls_batch_add(q);
	if (batch == nullptr)
		return 0;
	conn->ep->tls.in = batch->buf;
	batch->buf = buf;
	batch->first = records;
	batch->records = (struct tls_records){.nr = nr, .plain_len = nr * TLS_PLAIN_MAX};
	batch->plain[0].iov_base = (uint8_t *)place.iov_base + q->plain_len;
	batch->plain[0].iov_len = batch->records.plain_len;
	batch->plain_nr = 1;
	tls_batch_start(q, batch, &conn->tls->rx, open_job);
	return nr * FULL_RECORD;
}

/* Report the bytes that the workers have verified. */
static void
jobs_collect(struct tcp_conn *conn)
{
	struct tls_queue *q = &conn->tls->opening;
	struct tls_batch *batch;

	while ((batch = tls_queue_ended(q)) != nullptr) {
		const size_t len = batch->records.plain_len;

		if (!batch->ok) {
			tcp_conn_bad(conn, "its bytes were changed on the way");
			return;
		}
		tls_batch_remove(q, batch);
		tcp_conn_placed(conn, len);
	}
}

void
tcp_tls_erase_unreported(struct tcp_conn *conn)
{
	struct tls_queue *q = &conn->tls->opening;

	tls_queue_finish(q);
	list_for_each_entry (batch, struct tls_batch, link, &q->batches) {
		if (batch->plain_nr > 0)
			memset(batch->plain[0].iov_base, 0, batch->records.plain_len);
		batch->plain_nr = 0;
	}
}

/* --- reading --- */

/*
 * Use the whole records among the first *len bytes of the endpoint's buffer, and move the rest to
 * its start. False: the next record must wait for a worker, or the connection is closed.
 */
static bool
records_take(struct tcp_conn *conn, size_t *len)
{
	struct tcp_tls *tls = conn->tls;
	uint8_t *at = conn->ep->tls.in;
	bool waits = false;

	jobs_collect(conn);
	while (!conn->closed && !waits && *len >= TLS_HEAD) {
		const size_t record_len = tls_record_len(at);
		size_t used;

		if (record_len > TLS_RECORD_MAX || at[0] > TLS_DATA || at[1] != 3) {
			tcp_conn_bad(conn, "its bytes are no record of TLS");
			break;
		}
		if (record_len > *len)
			break;
		used = job_start(conn, at, *len);
		if (used > 0) { /* the endpoint has another buffer now */
			*len -= used;
			at = memcpy(conn->ep->tls.in, at + used, *len);
			continue;
		}
		waits = tls->opening.nr > 0;
		if (waits)
			break;
		if (tls->handshake != nullptr)
			tcp_tls_handshake(conn, at, record_len);
		else
			record_take(conn, at);
		at += record_len;
		*len -= record_len;
	}
	if (conn->closed)
		return false;
	memmove(conn->ep->tls.in, at, *len);
	if (waits)
		tls_queue_await(&tls->opening);
	return !waits;
}

/* How much to read behind `have` bytes of a record. A read that ends soon after the payload leaves
 * little to keep, and lets the owner of the next payload prepare its place. */
static size_t
read_len(const struct tcp_conn *conn, size_t have, bool first)
{
	const uint64_t wanted = tcp_conn_wanted(conn, first) - conn->tls->opening.plain_len;
	const size_t full_nr = wanted / TLS_PLAIN_MAX;
	size_t len = TLS_BATCH_RECORDS * FULL_RECORD;

	if (wanted <= TLS_BATCH_RECORDS * TLS_PLAIN_MAX + TCP_RX_HEADS)
		len = wanted + (full_nr + 1) * TLS_OVERHEAD;
	return MAX(len, have + FULL_RECORD) - have; /* enough to complete a record */
}

static void
unopened_keep(struct tcp_conn *conn, size_t len)
{
	struct tcp_tls *tls = conn->tls;

	free(tls->unopened);
	tls->unopened = nullptr;
	tls->unopened_len = 0;
	if (len == 0 || conn->closed)
		return;
	tls->unopened = mem_dup(conn->ep->tls.in, len);
	if (tls->unopened != nullptr)
		tls->unopened_len = len;
	else
		tcp_conn_close(conn, true);
}

uint32_t
tcp_tls_read(struct tcp_conn *conn)
{
	struct tcp_tls *tls = conn->tls;
	size_t have = tls->unopened_len, total = 0;
	uint32_t reads = 0;
	bool more = true;

	if (!list_empty(&tls->opening.wait_link)) /* tcp_tls_poll() will call again */
		return 0;
	if (have > 0)
		memcpy(conn->ep->tls.in, tls->unopened, have);
	while (records_take(conn, &have) && more) {
		const size_t len = read_len(conn, have, reads == 0);
		ssize_t got;

		if (reads > 0 && (total >= TCP_TURN || tcp_conn_pauses(conn)))
			break;
		got = recv(conn->fd, conn->ep->tls.in + have, len, 0);
		if (got < 0 && (errno == EAGAIN || errno == EINTR))
			break;
		reads++;
		if (got <= 0) {
			tcp_conn_close(conn, true);
			break;
		}
		total += (size_t)got;
		have += (size_t)got;
		more = (size_t)got == len;
	}
	unopened_keep(conn, have);
	return reads;
}
