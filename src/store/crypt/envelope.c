/*
 * Derives keys with HKDF, and seals and opens envelopes. An envelope is data that is encrypted and
 * authenticated with a master key. crypt_format.h describes the bytes.
 */
#include <assert.h>
#include <limits.h>
#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

#include "base/codec.h"
#include "base/coding/aes_gcm.h"
#include "base/coding/crc.h"
#include "runtime/xs.h"
#include "store/crypt/crypt_internal.h"

int
crypt_derive(const uint8_t key[CRYPT_KEY_BYTES], const uint8_t *salt, const char *info, void *out,
	     size_t len)
{
	static const uint8_t no_salt[ENVELOPE_SALT_BYTES]; /* RFC 5869, section 2.2 */
	OSSL_PARAM params[] = {
	    OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, (char *)"SHA256", 0),
	    OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)key, CRYPT_KEY_BYTES),
	    OSSL_PARAM_construct_octet_string(
		OSSL_KDF_PARAM_SALT, (void *)(salt != NULL ? salt : no_salt), ENVELOPE_SALT_BYTES),
	    OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)info, strlen(info)),
	    OSSL_PARAM_construct_end(),
	};
	EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
	EVP_KDF_CTX *ctx = kdf != NULL ? EVP_KDF_CTX_new(kdf) : NULL;
	bool ok = ctx != NULL && EVP_KDF_derive(ctx, out, len, params) == 1;

	EVP_KDF_CTX_free(ctx);
	EVP_KDF_free(kdf);
	return ok ? 0 : -DER_NOMEM;
}

/* Encrypt or decrypt an envelope's content. Encrypting sets the tag. Decrypting gives -DER_BAD_CERT
 * if the tag does not match. */
static int
gcm(const struct master_key *key, bool encrypt, const uint8_t *head, const void *in, size_t len,
    uint8_t *out, uint8_t *tag)
{
	uint8_t secret[CRYPT_KEY_BYTES + ENVELOPE_NONCE_BYTES];
	struct aes_gcm *ctx = aes_gcm_create(AES_256);
	const uint8_t *salt = head + ENVELOPE_HEAD_BYTES - ENVELOPE_SALT_BYTES;
	int rc = crypt_derive(key->bytes, salt, INFO_ENVELOPE, secret, sizeof(secret));

	if (rc != 0 || ctx == NULL ||
	    !aes_gcm_set_key(ctx, secret, encrypt ? AES_ENCRYPT : AES_DECRYPT) ||
	    !aes_gcm_begin(ctx, secret + CRYPT_KEY_BYTES, head + ENVELOPE_CRC_FROM,
			   ENVELOPE_HEAD_BYTES - ENVELOPE_CRC_FROM) ||
	    !aes_gcm_update(ctx, out, in, len))
		rc = -DER_NOMEM;
	else if (encrypt ? !aes_gcm_tag(ctx, tag) : !aes_gcm_verify(ctx, tag))
		rc = -DER_BAD_CERT;
	aes_gcm_destroy(ctx);
	explicit_bzero(secret, sizeof(secret));
	return rc;
}

size_t
envelope_bytes(size_t content_len)
{
	return ENVELOPE_HEAD_BYTES + content_len + ENVELOPE_TAG_BYTES;
}

bool
is_envelope(const void *buf, size_t len)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	return codec_rd_u64(&rd) == ENVELOPE_MAGIC;
}

static uint32_t
checksum(const uint8_t *envelope, size_t content_len)
{
	return crc32c(0, envelope + ENVELOPE_CRC_FROM,
		      envelope_bytes(content_len) - ENVELOPE_CRC_FROM);
}

int
envelope_seal(const struct master_key *key, const struct env *env, const void *content, size_t len,
	      void *out)
{
	uint8_t *body = (uint8_t *)out + ENVELOPE_HEAD_BYTES;
	struct codec_wr head;
	int rc;

	if (len > INT_MAX)
		return -DER_OVERFLOW;
	assert(out != NULL); /* or GCC warns about the writes below */
	codec_wr_init_fixed(&head, out, ENVELOPE_HEAD_BYTES);
	codec_wr_u64(&head, ENVELOPE_MAGIC);
	codec_wr_u32(&head, ENVELOPE_VERSION);
	codec_wr_u32(&head, 0);
	codec_wr_u32(&head, key->id);
	codec_wr_u32(&head, (uint32_t)len);
	env_rand_fill(env, body - ENVELOPE_SALT_BYTES, ENVELOPE_SALT_BYTES);
	rc = gcm(key, true, out, content, len, body, body + len);
	if (rc == 0)
		codec_wr_patch_u32(&head, ENVELOPE_CRC_AT, checksum(out, len));
	return rc;
}

int
envelope_open(const struct master_keys *keys, const void *buf, size_t len, void *out,
	      size_t *ret_len, uint32_t *key_id)
{
	const uint8_t *body = (const uint8_t *)buf + ENVELOPE_HEAD_BYTES;
	uint32_t version, crc, id, content_len;
	uint8_t tag[ENVELOPE_TAG_BYTES];
	struct codec_rd rd;
	int rc = -DER_BAD_CERT;

	codec_rd_init(&rd, buf, len);
	if (codec_rd_u64(&rd) != ENVELOPE_MAGIC)
		return -DER_CSUM;
	version = codec_rd_u32(&rd);
	crc = codec_rd_u32(&rd);
	id = codec_rd_u32(&rd);
	content_len = codec_rd_u32(&rd);
	if (version > ENVELOPE_VERSION)
		return -DER_DF_INCOMPT;
	if (rd.err != 0 || version == 0 || content_len > INT_MAX ||
	    envelope_bytes(content_len) > len || crc != checksum(buf, content_len))
		return -DER_CSUM;
	*key_id = id;
	memcpy(tag, body + content_len, sizeof(tag));
	for (uint32_t i = 0; rc == -DER_BAD_CERT && i < keys->nr; i++)
		if (keys->keys[i].id == id)
			rc = gcm(&keys->keys[i], false, buf, body, content_len, out, tag);
	if (rc == 0)
		*ret_len = content_len;
	return rc;
}
