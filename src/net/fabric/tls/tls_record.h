/*
 * The records of TLS 1.3 after its handshake (RFC 8446, section 5), with TLS_AES_128_GCM_SHA256.
 *
 * As with the kernel's TLS, the library that made the handshake hands over its traffic secrets.
 * The cipher then works straight from and into the caller's pieces, many records for one system
 * call. The libraries' own record layers copy each byte once or twice more, and send each record by
 * itself.
 */
#ifndef NET_FABRIC_TLS_RECORD_H
#define NET_FABRIC_TLS_RECORD_H

#include <stddef.h>
#include <stdint.h>

#include "base/coding/aes_gcm.h"
#include "base/iov.h"

enum {
	TLS_HEAD = 5,
	TLS_TAG = AES_GCM_TAG,
	TLS_PLAIN_MAX = 1 << 14,
	TLS_OVERHEAD = TLS_HEAD + 1 + TLS_TAG, /* of a record that this side makes */
	TLS_RECORD_MAX = TLS_HEAD + TLS_PLAIN_MAX + 256,
	TLS_SECRET = 32,
	TLS_RECORDS_PER_KEY = 1 << 23, /* section 5.5 allows 2^24.5 */
};

enum tls_type {
	TLS_ALERT = 21,
	TLS_HANDSHAKE = 22,
	TLS_DATA = 23,
};

struct tls_key {
	uint8_t bytes[AES_128];
	uint8_t iv[AES_GCM_NONCE];
};

/* One direction of a connection. Starts as zeros. */
struct tls_cipher {
	struct aes_gcm *gcm;
	uint64_t seq; /* of the next record */
	struct tls_key key;
	uint8_t secret[TLS_SECRET]; /* leads to the next key */
};

/* What tls_open() has found in a record. */
struct tls_content {
	enum tls_type type;
	size_t len;
	size_t placed; /* how many of the first bytes went to `places`; 0 unless TLS_DATA */
};

/* Return the bytes of the record that starts with these TLS_HEAD bytes. */
static inline size_t
tls_record_len(const uint8_t *head)
{
	return TLS_HEAD + ((size_t)head[3] << 8 | head[4]);
}

/* Set up a cipher from a traffic secret. This and the next functions return false when the library
 * fails. */
[[nodiscard]] bool tls_cipher_init(struct tls_cipher *c, const uint8_t secret[TLS_SECRET],
				   enum aes_direction direction);
/* Move to the next key, after a KeyUpdate message. */
[[nodiscard]] bool tls_cipher_update(struct tls_cipher *c, enum aes_direction direction);
/* Make c->gcm use c->key, which was copied from another cipher. */
[[nodiscard]] bool tls_cipher_load(struct tls_cipher *c, enum aes_direction direction);
void tls_cipher_fini(struct tls_cipher *c);

/* Make a record of the next len bytes, at most TLS_PLAIN_MAX. It has len + TLS_OVERHEAD bytes. */
[[nodiscard]] bool tls_seal(struct tls_cipher *c, enum tls_type type, struct iov_iter *plain,
			    size_t len, uint8_t *record);
/*
 * Decrypt and verify a record. The first bytes of its plaintext may go directly to `places`. Each
 * other byte is at its offset in `rest`, which has room for TLS_RECORD_MAX bytes. Returns false if
 * the peer did not send this record, or not at this point of the stream. Beyond
 * ret_content->placed, the places are unchanged or zero.
 */
[[nodiscard]] bool tls_open(struct tls_cipher *c, const uint8_t *record, const struct iovec *places,
			    uint32_t place_nr, uint8_t *rest, struct tls_content *ret_content);

#endif
