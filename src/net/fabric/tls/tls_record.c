/*
 * Encrypts and decrypts the records of TLS 1.3, and derives their keys (tls_record.h). The section
 * numbers are those of RFC 8446.
 */
#include "net/fabric/tls/tls_record.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

/* HKDF-Expand-Label of section 7.1, with an empty context. */
static bool
expand(const uint8_t secret[TLS_SECRET], const char *label, uint8_t *out, size_t len)
{
	static const char prefix[] = "tls13 ";
	int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
	const OSSL_PARAM params[] = {
	    OSSL_PARAM_int(OSSL_KDF_PARAM_MODE, &mode),
	    OSSL_PARAM_utf8_string(OSSL_KDF_PARAM_DIGEST, (char *)"SHA256", strlen("SHA256")),
	    OSSL_PARAM_octet_string(OSSL_KDF_PARAM_KEY, (void *)secret, TLS_SECRET),
	    OSSL_PARAM_octet_string(OSSL_KDF_PARAM_PREFIX, (void *)prefix, strlen(prefix)),
	    OSSL_PARAM_octet_string(OSSL_KDF_PARAM_LABEL, (void *)label, strlen(label)),
	    OSSL_PARAM_END,
	};
	EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_TLS1_3_KDF, NULL);
	EVP_KDF_CTX *ctx = kdf != NULL ? EVP_KDF_CTX_new(kdf) : NULL;
	bool ok = ctx != NULL && EVP_KDF_derive(ctx, out, len, params) == 1;

	EVP_KDF_CTX_free(ctx);
	EVP_KDF_free(kdf);
	return ok;
}

bool
tls_cipher_load(struct tls_cipher *c, enum aes_direction direction)
{
	return aes_gcm_set_key(c->gcm, c->key.bytes, direction);
}

static bool
secret_use(struct tls_cipher *c, const uint8_t secret[TLS_SECRET], enum aes_direction direction)
{
	memcpy(c->secret, secret, TLS_SECRET);
	c->seq = 0;
	return expand(secret, "key", c->key.bytes, sizeof(c->key.bytes)) &&
	       expand(secret, "iv", c->key.iv, sizeof(c->key.iv)) && tls_cipher_load(c, direction);
}

bool
tls_cipher_init(struct tls_cipher *c, const uint8_t secret[TLS_SECRET],
		enum aes_direction direction)
{
	c->gcm = aes_gcm_create(AES_128);
	return c->gcm != NULL && secret_use(c, secret, direction);
}

bool
tls_cipher_update(struct tls_cipher *c, enum aes_direction direction)
{
	uint8_t next[TLS_SECRET];
	bool ok =
	    expand(c->secret, "traffic upd", next, sizeof(next)) && secret_use(c, next, direction);

	OPENSSL_cleanse(next, sizeof(next));
	return ok;
}

void
tls_cipher_fini(struct tls_cipher *c)
{
	aes_gcm_destroy(c->gcm);
	OPENSSL_cleanse(c, sizeof(*c));
}

/* Prefetch the first lines of each page of a piece, and of the page after it. The processor's own
 * prefetching stops at the end of a page, and the cipher would wait there. */
static void
pages_prefetch(const void *piece, size_t len)
{
	constexpr size_t PAGE = 4096;
	constexpr size_t CACHE_LINE = 64;
	const uint8_t *page = (const uint8_t *)piece - (uintptr_t)piece % PAGE;

	for (size_t off = PAGE; off <= len; off += PAGE)
		for (size_t line = 0; line < 4; line++)
			__builtin_prefetch(page + off + line * CACHE_LINE, 0, 2);
}

/* Begin a record, with the nonce of section 5.3, and with its header as additional data. */
static bool
record_begin(struct tls_cipher *c, const uint8_t *head)
{
	uint64_t seq = c->seq++;
	uint8_t nonce[AES_GCM_NONCE];

	memcpy(nonce, c->key.iv, sizeof(nonce));
	for (size_t i = sizeof(nonce); seq != 0; seq >>= 8)
		nonce[--i] ^= (uint8_t)seq;
	return aes_gcm_begin(c->gcm, nonce, head, TLS_HEAD);
}

bool
tls_seal(struct tls_cipher *c, enum tls_type type, struct iov_iter *plain, size_t len,
	 uint8_t *record)
{
	size_t body_len = len + TLS_OVERHEAD - TLS_HEAD, piece_len;
	uint8_t *out = record + TLS_HEAD, type_byte = (uint8_t)type;
	void *piece;
	bool ok;

	assert(len <= TLS_PLAIN_MAX);
	memcpy(record, (uint8_t[]){TLS_DATA, 3, 3, body_len >> 8, body_len & 0xff}, TLS_HEAD);
	ok = record_begin(c, record);
	while (ok && len > 0 && iov_iter_next(plain, len, &piece, &piece_len)) {
		pages_prefetch(piece, piece_len);
		ok = aes_gcm_update(c->gcm, out, piece, piece_len);
		out += piece_len;
		len -= piece_len;
	}
	return ok && len == 0 && aes_gcm_update(c->gcm, out, &type_byte, 1) &&
	       aes_gcm_tag(c->gcm, out + 1);
}

/* Decrypt the next len bytes of a record into the pieces, which have room for them. */
static bool
decrypt_to_places(struct tls_cipher *c, const uint8_t *in, size_t len, struct iov_iter places)
{
	size_t piece_len;
	void *piece;

	while (len > 0 && iov_iter_next(&places, len, &piece, &piece_len)) {
		pages_prefetch(piece, piece_len);
		if (!aes_gcm_update(c->gcm, piece, in, piece_len))
			return false;
		in += piece_len;
		len -= piece_len;
	}
	return true;
}

/* Remove the padding of a plaintext. Its last byte that is not zero is the record's type (section
 * 5.4). */
static bool
padding_remove(const uint8_t *plain, size_t len, struct tls_content *ret_content)
{
	while (len > 0 && plain[len - 1] == 0)
		len--;
	if (len == 0)
		return false;
	*ret_content = (struct tls_content){.type = plain[len - 1], .len = len - 1};
	return true;
}

bool
tls_open(struct tls_cipher *c, const uint8_t *record, const struct iovec *places, uint32_t place_nr,
	 uint8_t *rest, struct tls_content *ret_content)
{
	const size_t total = tls_record_len(record), len = total - TLS_HEAD - TLS_TAG;
	const uint8_t *body = record + TLS_HEAD;
	struct iov_iter it;
	size_t placed;
	bool ok;

	if (record[0] != TLS_DATA || total < TLS_OVERHEAD || total > TLS_RECORD_MAX)
		return false;
	placed = MIN(iov_total(places, (int)place_nr), len - 1);
	iov_iter_init(&it, places, (int)place_nr);
	ok = record_begin(c, record) && decrypt_to_places(c, body, placed, it) &&
	     aes_gcm_update(c->gcm, rest + placed, body + placed, len - placed) &&
	     aes_gcm_verify(c->gcm, body + len);
	if (ok && rest[len - 1] == TLS_DATA) {
		*ret_content =
		    (struct tls_content){.type = TLS_DATA, .len = len - 1, .placed = placed};
		return true;
	}
	/* The record is forged, padded or a key update, so these bytes do not belong there. */
	iov_to_buf(places, (int)place_nr, 0, rest, placed);
	iov_iter_zero(&it, placed);
	return ok && padding_remove(rest, len, ret_content);
}
