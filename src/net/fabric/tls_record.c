/* See tls_record.h. */
#include "net/fabric/tls_record.h"

#include <assert.h>
#include <string.h>

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

enum { KEY_BYTES = 16 };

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

static bool
secret_use(struct tls_cipher *c, const uint8_t secret[TLS_SECRET])
{
	uint8_t key[KEY_BYTES];
	bool ok = expand(secret, "key", key, sizeof(key)) &&
		  expand(secret, "iv", c->iv, sizeof(c->iv)) &&
		  EVP_CipherInit_ex2(c->ctx, NULL, key, NULL, -1, NULL) == 1;

	memcpy(c->secret, secret, TLS_SECRET);
	c->seq = 0;
	OPENSSL_cleanse(key, sizeof(key));
	return ok;
}

bool
tls_cipher_init(struct tls_cipher *c, const uint8_t secret[TLS_SECRET], bool seals)
{
	c->ctx = EVP_CIPHER_CTX_new();
	return c->ctx != NULL &&
	       EVP_CipherInit_ex2(c->ctx, EVP_aes_128_gcm(), NULL, NULL, seals, NULL) == 1 &&
	       secret_use(c, secret);
}

bool
tls_cipher_update(struct tls_cipher *c)
{
	uint8_t next[TLS_SECRET];
	bool ok = expand(c->secret, "traffic upd", next, sizeof(next)) && secret_use(c, next);

	OPENSSL_cleanse(next, sizeof(next));
	return ok;
}

void
tls_cipher_fini(struct tls_cipher *c)
{
	EVP_CIPHER_CTX_free(c->ctx);
	OPENSSL_cleanse(c, sizeof(*c));
}

/* The nonce of section 5.3, and the record's header as additional data. */
static bool
record_begin(struct tls_cipher *c, const uint8_t *head, const OSSL_PARAM *params)
{
	uint64_t seq = c->seq++;
	uint8_t nonce[TLS_NONCE];
	int n;

	memcpy(nonce, c->iv, sizeof(nonce));
	for (size_t i = sizeof(nonce); seq != 0; seq >>= 8)
		nonce[--i] ^= (uint8_t)seq;
	return EVP_CipherInit_ex2(c->ctx, NULL, NULL, nonce, -1, params) == 1 &&
	       EVP_CipherUpdate(c->ctx, NULL, &n, head, TLS_HEAD) == 1;
}

bool
tls_seal(struct tls_cipher *c, enum tls_type type, struct iov_iter *plain, size_t len,
	 uint8_t *record)
{
	size_t body_len = len + TLS_OVERHEAD - TLS_HEAD, piece_len;
	uint8_t *out = record + TLS_HEAD, type_byte = (uint8_t)type;
	OSSL_PARAM tag[] = {
	    OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, out + len + 1, TLS_TAG),
	    OSSL_PARAM_END,
	};
	void *piece;
	bool ok;
	int n;

	assert(len <= TLS_PLAIN_MAX);
	memcpy(record, (uint8_t[]){TLS_DATA, 3, 3, body_len >> 8, body_len & 0xff}, TLS_HEAD);
	ok = record_begin(c, record, NULL);
	while (ok && len > 0 && iov_iter_next(plain, len, &piece, &piece_len)) {
		ok = EVP_EncryptUpdate(c->ctx, out, &n, piece, (int)piece_len) == 1;
		out += piece_len;
		len -= piece_len;
	}
	return ok && len == 0 && EVP_EncryptUpdate(c->ctx, out, &n, &type_byte, 1) == 1 &&
	       EVP_EncryptFinal_ex(c->ctx, out + 1, &n) == 1 &&
	       EVP_CIPHER_CTX_get_params(c->ctx, tag) == 1;
}

bool
tls_open(struct tls_cipher *c, const uint8_t *record, uint8_t *plain, size_t *ret_len,
	 enum tls_type *ret_type)
{
	size_t total = tls_record_len(record), len = total - TLS_HEAD - TLS_TAG;
	OSSL_PARAM tag[] = {OSSL_PARAM_END, OSSL_PARAM_END};
	int n;

	if (record[0] != TLS_DATA || total < TLS_OVERHEAD || total > TLS_RECORD_MAX)
		return false;
	tag[0] = OSSL_PARAM_construct_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG,
						   (void *)(record + TLS_HEAD + len), TLS_TAG);
	if (!record_begin(c, record, tag) ||
	    EVP_DecryptUpdate(c->ctx, plain, &n, record + TLS_HEAD, (int)len) != 1 ||
	    EVP_DecryptFinal_ex(c->ctx, plain + len, &n) != 1)
		return false;
	while (len > 0 && plain[len - 1] == 0) /* padding */
		len--;
	if (len == 0)
		return false;
	*ret_type = plain[len - 1];
	*ret_len = len - 1;
	return true;
}
