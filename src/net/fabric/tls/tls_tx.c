/*
 * Sending records.
 *
 * The cipher reads the pieces of the queued blocks where they are. Without workers it writes to a
 * buffer that all connections of the endpoint share, and only bytes that the socket does not take
 * are copied.
 *
 * Workers seal the bytes behind each other's. Those bytes stay in the connection's queue until
 * their batch has ended, so no owner hears that its memory is free while a worker reads it.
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

/* Records are a little longer than a whole number of segments. If more will follow, the kernel
 * holds that end back instead of sending a tiny segment. False: the connection must end. */
static bool
records_send(struct tcp_conn *conn, const uint8_t *records, size_t len, bool more_follows)
{
	const ssize_t sent = tls_send_some(conn, records, len, more_follows ? MSG_MORE : 0);

	if (sent < 0)
		return false;
	return (size_t)sent == len || tls_unsent_add(conn, records + sent, len - (size_t)sent);
}

/* --- sealing --- */

/* How many of the offered bytes go into the next batch. A block's header and trailer go along with
 * a payload of whole records. */
static size_t
batch_plain_len(uint64_t offered)
{
	constexpr size_t FULL = TLS_BATCH_RECORDS * TLS_PLAIN_MAX;

	return offered <= FULL + TLS_PLAIN_MAX / 2 ? offered : FULL;
}

static size_t
sealed_len(size_t plain_len)
{
	return plain_len + howmany(plain_len, TLS_PLAIN_MAX) * TLS_OVERHEAD;
}

static bool
records_seal(struct tls_cipher *cipher, const struct iovec *iov, uint32_t nr, size_t len,
	     uint8_t *records)
{
	struct iov_iter it;

	iov_iter_init(&it, iov, (int)nr);
	while (len > 0) {
		const size_t part = MIN(len, TLS_PLAIN_MAX);

		if (!tls_seal(cipher, TLS_DATA, &it, part, records))
			return false;
		records += part + TLS_OVERHEAD;
		len -= part;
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

/* Seal the first len bytes on this thread, and send them. */
static bool
seal_and_send(struct tcp_conn *conn, const struct iovec *iov, uint32_t nr, size_t len,
	      bool more_follows)
{
	uint8_t *buf = conn->ep->tls.out;
	size_t update_len = 0;

	if (key_update_is_due(conn)) {
		if (!key_update_seal(conn->tls, buf))
			return false;
		update_len = sealed_len(TLS_KEY_UPDATE_BYTES);
	}
	return records_seal(&conn->tls->tx, iov, nr, len, buf + update_len) &&
	       records_send(conn, buf, update_len + sealed_len(len), more_follows);
}

/* --- workers --- */

static void
seal_job(void *arg)
{
	struct tls_batch *batch = arg;

	batch->ok = tls_cipher_load(&batch->cipher, AES_ENCRYPT) &&
		    records_seal(&batch->cipher, batch->plain, batch->plain_nr, batch->plain_len,
				 batch->buf);
}

/* Take up to len bytes, as far as the batch has room for their pieces. */
static void
batch_fill(struct tls_batch *batch, struct iov_iter *it, size_t len)
{
	batch->plain_len = 0;
	batch->plain_nr = 0;
	while (batch->plain_len < len && batch->plain_nr < TLS_JOB_PIECES) {
		struct iovec *piece = &batch->plain[batch->plain_nr++];

		(void)iov_iter_next(it, len - batch->plain_len, &piece->iov_base, &piece->iov_len);
		batch->plain_len += piece->iov_len;
	}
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
		batch_fill(batch, &it, batch_plain_len(offered - q->plain_len));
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
		if (!batch->ok || !tls_unsent_add(conn, batch->buf, sealed_len(batch->plain_len))) {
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
		len = batch->plain_len;
		ok = batch->ok && records_send(conn, batch->buf, sealed_len(len), len < offered);
		tls_batch_remove(q, batch);
	} else if (q->nr == 0) {
		len = batch_plain_len(offered);
		ok = seal_and_send(conn, iov, nr, len, len < offered);
	} else {
		tls_queue_await(q);
		return 0;
	}
	if (ok)
		return (ssize_t)len;
	errno = EPIPE; /* records are missing from the stream, so it must end */
	return -1;
}
