/*
 * The state of a TLS connection, which the files behind tcp_tls.h share. To seal a record is to
 * encrypt it, and to open it is to decrypt and verify it. Worker threads may do both, in batches.
 */
#ifndef NET_FABRIC_TLS_INTERNAL_H
#define NET_FABRIC_TLS_INTERNAL_H

#include "net/fabric/tls/tcp_tls.h"
#include "net/fabric/tls/tls_record.h"
#include "runtime/workers.h"

/* How many full records one system call sends. The peer decrypts them while this side goes on. */
constexpr size_t TLS_BATCH_RECORDS = 8;
constexpr size_t TLS_BATCH_BYTES = (TLS_BATCH_RECORDS + 2) * TLS_RECORD_MAX;
/* The fewest records for a worker. With fewer, waking it costs as much as encrypting them. */
constexpr size_t TLS_JOB_RECORDS_MIN = 2;

constexpr uint8_t TLS_KEY_UPDATE = 24; /* the type of that message */
constexpr size_t TLS_KEY_UPDATE_BYTES = 5;

/* The records of one system call, of which some may be short. */
struct tls_records {
	uint32_t nr;
	size_t plain_len; /* the plaintext bytes of all records */
	uint16_t plain_lens[2 * TLS_BATCH_RECORDS];
};

/* Records that follow each other, and that a worker seals or opens. */
struct tls_batch {
	struct list link; /* in a tls_queue, or in ep->tls.spare */
	struct workers_job job;
	struct tls_cipher cipher; /* a copy of the connection's, at the first record */
	struct tls_records records;
	struct iovec plain[TCP_TX_IOV]; /* the plaintext, in the memory of the message's owner */
	uint32_t plain_nr;              /* 0: that memory must not be touched again */
	uint8_t *buf;                   /* of TLS_BATCH_BYTES */
	const uint8_t *first;           /* the first record to open, in buf */
	bool ok;                        /* the result of the job */
};

/* The batches of one direction of a connection, in the order of the stream. */
struct tls_queue {
	struct tcp_conn *conn;
	struct list batches;
	uint32_t nr;
	uint64_t plain_len;    /* of all batches */
	struct list wait_link; /* in ep->tls.waiting while the first batch holds up the stream */
};

struct tcp_tls {
	struct tls_handshake *handshake; /* NULL after its end */
	struct tls_cipher rx, tx;
	struct tls_queue opening, sealing;
	bool refused;      /* the handshake has failed, and the log says why */
	bool invited;      /* the next record is an engine's invitation */
	bool update_asked; /* the peer wants this side to change its key */
	uint8_t *unopened; /* bytes that have been read, from the start of a record */
	size_t unopened_len;
	uint8_t *unsent;
	size_t unsent_off, unsent_len;
};

/* --- tcp_tls.c --- */

/* Go on with the handshake, as tls_handshake_step() does. A failure closes the connection. */
void tcp_tls_handshake(struct tcp_conn *conn, const uint8_t *record, size_t len);

/* --- tls_tx.c --- */

/* Keep bytes that are to leave before any others. arg is the connection. False: no memory. */
[[nodiscard]] bool tls_unsent_add(void *arg, const void *bytes, size_t len);
/* Return how many bytes the socket has taken, or -1 if the connection is broken. */
ssize_t tls_send_some(const struct tcp_conn *conn, const void *bytes, size_t len, int flags);

/* --- tls_batch.c --- */

void tls_queue_init(struct tls_queue *q, struct tcp_conn *conn);
[[nodiscard]] bool tls_queue_is_full(const struct tls_queue *q);
/* Append an empty batch, or return nullptr if the caller must do without a worker. The caller fills
 * it and calls tls_batch_start(). */
[[nodiscard]] struct tls_batch *tls_batch_add(struct tls_queue *q);
/* Give the last batch to a worker, and advance the connection's cipher past its records. */
void tls_batch_start(struct tls_queue *q, struct tls_batch *batch, struct tls_cipher *cipher,
		     workers_fn_t fn);
/* Return the first batch if its job has ended, else nullptr. */
[[nodiscard]] struct tls_batch *tls_queue_ended(const struct tls_queue *q);
/* Remove a batch whose job has ended. */
void tls_batch_remove(struct tls_queue *q, struct tls_batch *batch);
/* Let tcp_tls_poll() read or flush the connection when the job of the first batch has ended. */
void tls_queue_await(struct tls_queue *q);
/* Return when all jobs of the queue have ended. The batches stay. */
void tls_queue_finish(struct tls_queue *q);

#endif
