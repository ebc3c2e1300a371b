/*
 * The records of TLS 1.3 after its handshake (RFC 8446, section 5), with TLS_AES_128_GCM_SHA256.
 *
 * As with the kernel's TLS, the library that made the handshake hands over its traffic secrets.
 * OpenSSL then encrypts straight from the caller's pieces, many records for one system call. The
 * libraries' own record layers copy each byte once or twice more, and send each record by itself.
 */
#ifndef NET_FABRIC_TLS_RECORD_H
#define NET_FABRIC_TLS_RECORD_H

#include <stddef.h>
#include <stdint.h>

#include "base/iov.h"

enum {
	TLS_HEAD = 5,
	TLS_TAG = 16,
	TLS_PLAIN_MAX = 1 << 14,
	TLS_OVERHEAD = TLS_HEAD + 1 + TLS_TAG, /* of a record that this side makes */
	TLS_RECORD_MAX = TLS_HEAD + TLS_PLAIN_MAX + 256,
	TLS_SECRET = 32,
	TLS_NONCE = 12,
	TLS_RECORDS_PER_KEY = 1 << 23, /* section 5.5 allows 2^24.5 */
};

enum tls_type {
	TLS_ALERT = 21,
	TLS_HANDSHAKE = 22,
	TLS_DATA = 23,
};

/* One direction of a connection. Starts as zeros. */
struct tls_cipher {
	struct evp_cipher_ctx_st *ctx;
	uint64_t seq; /* of the next record */
	uint8_t secret[TLS_SECRET];
	uint8_t iv[TLS_NONCE];
};

/* Return the bytes of the record that starts with these TLS_HEAD bytes. */
static inline size_t
tls_record_len(const uint8_t *head)
{
	return TLS_HEAD + ((size_t)head[3] << 8 | head[4]);
}

/* Set up a cipher from a traffic secret. This and the next function return false when the library
 * fails. */
bool tls_cipher_init(struct tls_cipher *c, const uint8_t secret[TLS_SECRET], bool seals);
/* Move to the next key, after a KeyUpdate message. */
bool tls_cipher_update(struct tls_cipher *c);
void tls_cipher_fini(struct tls_cipher *c);

/* Make a record of the next len bytes, at most TLS_PLAIN_MAX. It has len + TLS_OVERHEAD bytes. */
bool tls_seal(struct tls_cipher *c, enum tls_type type, struct iov_iter *plain, size_t len,
	      uint8_t *record);
/* Decrypt and verify a record. plain has room for TLS_RECORD_MAX bytes. False: the peer did not
 * send this record, or not at this place in the stream. */
bool tls_open(struct tls_cipher *c, const uint8_t *record, uint8_t *plain, size_t *ret_len,
	      enum tls_type *ret_type);

#endif
