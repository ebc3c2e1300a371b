/*
 * Seals the bytes of a connection into TLS records, which means to encrypt and authenticate them,
 * and sends those.
 *
 * The cipher reads the pieces of the queued blocks where they are. Without workers it writes to a
 * buffer that all connections of the endpoint share, and only bytes that the socket does not take
 * are copied.
 *
 * With worker threads, each batch seals the bytes that follow those of the batch before. Those
 * bytes stay in the connection's queue until their batch has ended, so no owner hears that its
 * memory is free while a worker reads it.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "net/fabric/tls/tls_internal.h"

/* --- the socket --- */

bool
tls_unsent_add(void *arg, const void *bytes, size_t len)
{
	struct tcp_tls *tls = ((struct tcp_conn *)arg)->tls;
	uint8_t *more = mem_realloc(tls->unsent, tls->unsent_len + len, 1);

	if (more == nullptr)
		return false;
	memcpy(more + tls->unsent_len, bytes, len);
	tls->unsent = more;
	tls->unsent_len += len;
	return true;
}

ssize_t
tls_send_some(const struct tcp_conn *conn, const void *bytes, size_t len, int flags)
{
	const ssize_t sent = send(conn->fd, bytes, len, flags | MSG_NOSIGNAL | MSG_DONTWAIT);

	if (sent < 0 && (errno == EAGAIN || errno == EINTR || errno == ENOBUFS || errno == ENOMEM))
		return 0;
	return sent;
}

bool
tcp_tls_flush(struct tcp_conn *conn)
{
	struct tcp_tls *tls = conn->tls;

	if (tls->unsent != nullptr) {
		const ssize_t sent = tls_send_some(conn, tls->unsent + tls->unsent_off,
						   tls->unsent_len - tls->unsent_off, 0);

		if (sent < 0) {
			tcp_conn_close(conn, true);
			return false;
		}
		tls->unsent_off += (size_t)sent;
		if (tls->unsent_off < tls->unsent_len) {
			tcp_conn_pollout(conn, true);
			return false;
		}
		free(tls->unsent);
		tls->unsent = nullptr;
		tls->unsent_off = tls->unsent_len = 0;
	}
	if (tls->handshake != nullptr)
		tcp_conn_pollout(conn, false);
	return tls->handshake == nullptr;
}

/* Send sealed records, and keep what the socket does not take. Records are a little longer than a
 * whole number of segments. If more will follow, the kernel holds that end back instead of sending
 * a tiny segment. False: the connection must end. */
static bool
records_send(struct tcp_conn *conn, const uint8_t *records, size_t len, bool more_follows)
{
	const ssize_t sent = tls_send_some(conn, records, len, more_follows ? MSG_MORE : 0);

	if (sent < 0)
		return false;
	return (size_t)sent == len || tls_unsent_add(conn, records + sent, len - (size_t)sent);
}

/* --- sealing --- */

/* A payload of at least this size begins a new record, so that the receiver knows its place before
 * it decrypts any of it. A shorter payload is copied in less time than another record takes. */
constexpr size_t OWN_RECORD_BYTES = 4 * TLS_PLAIN_MAX;

/* Step over the bytes of the next record, and return how many they are. */
static size_t
record_cut(struct iov_iter *it)
{
	size_t len = 0;

	while (len < TLS_PLAIN_MAX) {
		struct iov_iter next = *it;
		size_t piece_len;
		void *piece;

		if (!iov_iter_next(&next, OWN_RECORD_BYTES, &piece, &piece_len))
			break;
		if (len > 0 && piece_len == OWN_RECORD_BYTES)
			break;
		len += iov_iter_skip(it, MIN(piece_len, TLS_PLAIN_MAX - len));
	}
	return len;
}

/* Cut the records of one system call from the next `left` bytes. A short rest, such as a block's
 * trailer, goes along. */
static struct tls_records
records_cut(struct iov_iter it, uint64_t left)
{
	constexpr size_t RECORDS_MAX = 2 * TLS_BATCH_RECORDS;
	struct tls_records records = {};

	while (left > 0 && records.nr < RECORDS_MAX) {
		size_t len;

		if (records.plain_len >= TLS_BATCH_RECORDS * TLS_PLAIN_MAX &&
		    left > TLS_PLAIN_MAX / 2)
			break;
		len = record_cut(&it);
		records.plain_lens[records.nr++] = (uint16_t)len;
		records.plain_len += len;
		left -= len;
	}
	return records;
}

static size_t
sealed_len(const struct tls_records *records)
{
	return records->plain_len + (size_t)records->nr * TLS_OVERHEAD;
}

static bool
records_seal(struct tls_cipher *cipher, const struct tls_records *records, struct iov_iter it,
	     uint8_t *out)
{
	for (uint32_t i = 0; i < records->nr; i++) {
		if (!tls_seal(cipher, TLS_DATA, &it, records->plain_lens[i], out))
			return false;
		out += records->plain_lens[i] + TLS_OVERHEAD;
	}
	return true;
}

static bool
key_update_is_due(const struct tcp_conn *conn)
{
	return conn->tls->update_asked || conn->tls->tx.seq >= conn->ep->net->keys.records_per_key;
}

static bool
key_update_seal(struct tcp_tls *tls, uint8_t *record)
{
	uint8_t message[TLS_KEY_UPDATE_BYTES] = {TLS_KEY_UPDATE, 0, 0, 1, 0};
	struct iovec iov = {.iov_base = message, .iov_len = sizeof(message)};
	struct iov_iter it;

	tls->update_asked = false;
	iov_iter_init(&it, &iov, 1);
	return tls_seal(&tls->tx, TLS_HANDSHAKE, &it, sizeof(message), record) &&
	       tls_cipher_update(&tls->tx, AES_ENCRYPT);
}

/* Seal records on this thread, and send them. */
static bool
seal_and_send(struct tcp_conn *conn, const struct tls_records *records, struct iov_iter it,
	      bool more_follows)
{
	uint8_t *buf = conn->ep->tls.out;
	size_t update_len = 0;

	if (key_update_is_due(conn)) {
		if (!key_update_seal(conn->tls, buf))
			return false;
		update_len = TLS_KEY_UPDATE_BYTES + TLS_OVERHEAD;
	}
	return records_seal(&conn->tls->tx, records, it, buf + update_len) &&
	       records_send(conn, buf, update_len + sealed_len(records), more_follows);
}

/* --- workers --- */

static void
seal_job(void *arg)
{
	struct tls_batch *batch = arg;
	struct iov_iter it;

	iov_iter_init(&it, batch->plain, (int)batch->plain_nr);
	batch->ok = tls_cipher_load(&batch->cipher, AES_ENCRYPT) &&
		    records_seal(&batch->cipher, &batch->records, it, batch->buf);
}

/* Give the workers those of the offered bytes that they do not have yet. */
static void
jobs_start(struct tcp_conn *conn, const struct iovec *iov, uint32_t nr, uint64_t offered)
{
	struct tls_queue *q = &conn->tls->sealing;
	struct iov_iter it;

	iov_iter_init(&it, iov, (int)nr);
	iov_iter_skip(&it, q->plain_len);
	while (offered >= q->plain_len + TLS_JOB_RECORDS_MIN * TLS_PLAIN_MAX &&
	       !key_update_is_due(conn)) {
		struct tls_batch *batch = tls_batch_add(q);

		if (batch == nullptr)
			return;
		batch->records = records_cut(it, offered - q->plain_len);
		batch->plain_nr = (uint32_t)iov_slice(
		    iov, (int)nr, q->plain_len, batch->records.plain_len, batch->plain, TCP_TX_IOV);
		iov_iter_skip(&it, batch->records.plain_len);
		tls_batch_start(q, batch, &conn->tls->tx, seal_job);
	}
}

size_t
tcp_tls_finish_sealing(struct tcp_conn *conn)
{
	struct tls_queue *q = &conn->tls->sealing;
	const size_t plain_len = q->plain_len;
	struct tls_batch *batch;

	tls_queue_finish(q);
	while ((batch = tls_queue_ended(q)) != nullptr) {
		if (!batch->ok || !tls_unsent_add(conn, batch->buf, sealed_len(&batch->records))) {
			tcp_conn_close(conn, true);
			return 0;
		}
		tls_batch_remove(q, batch);
		tcp_conn_flush_later(conn);
	}
	return plain_len;
}

/* --- writing --- */

ssize_t
tcp_tls_write(struct tcp_conn *conn, const struct iovec *iov, uint32_t nr)
{
	const uint64_t offered = iov_total(iov, (int)nr);
	struct tls_queue *q = &conn->tls->sealing;
	struct tls_batch *batch;
	size_t len;
	bool ok;

	jobs_start(conn, iov, nr, offered);
	batch = tls_queue_ended(q);
	if (batch != nullptr) {
		len = batch->records.plain_len;
		ok = batch->ok &&
		     records_send(conn, batch->buf, sealed_len(&batch->records), len < offered);
		tls_batch_remove(q, batch);
	} else if (q->nr == 0) {
		struct tls_records records;
		struct iov_iter it;

		iov_iter_init(&it, iov, (int)nr);
		records = records_cut(it, offered);
		len = records.plain_len;
		ok = seal_and_send(conn, &records, it, len < offered);
	} else {
		tls_queue_await(q);
		return 0;
	}
	if (ok)
		return (ssize_t)len;
	errno = EPIPE; /* records are missing from the stream, so it must end */
	return -1;
}
