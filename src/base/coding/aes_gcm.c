/* AES-GCM by OpenSSL (aes_gcm.h). A struct aes_gcm is OpenSSL's context under another name. */
#include "base/coding/aes_gcm.h"

#include <limits.h>

#include <openssl/core_names.h>
#include <openssl/evp.h>

static EVP_CIPHER_CTX *
evp_of(struct aes_gcm *gcm)
{
	return (EVP_CIPHER_CTX *)gcm;
}

struct aes_gcm *
aes_gcm_create(enum aes_key_bytes key_bytes)
{
	const EVP_CIPHER *cipher = key_bytes == AES_128 ? EVP_aes_128_gcm() : EVP_aes_256_gcm();
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();

	if (ctx != nullptr && EVP_EncryptInit_ex2(ctx, cipher, nullptr, nullptr, nullptr) == 1)
		return (struct aes_gcm *)ctx;
	EVP_CIPHER_CTX_free(ctx);
	return nullptr;
}

void
aes_gcm_destroy(struct aes_gcm *gcm)
{
	EVP_CIPHER_CTX_free(evp_of(gcm));
}

bool
aes_gcm_set_key(struct aes_gcm *gcm, const uint8_t *key, enum aes_direction direction)
{
	const int encrypts = direction == AES_ENCRYPT;

	return EVP_CipherInit_ex2(evp_of(gcm), nullptr, key, nullptr, encrypts, nullptr) == 1;
}

bool
aes_gcm_begin(struct aes_gcm *gcm, const uint8_t nonce[AES_GCM_NONCE], const void *additional,
	      size_t additional_len)
{
	constexpr int SAME_DIRECTION = -1;
	EVP_CIPHER_CTX *ctx = evp_of(gcm);

	if (EVP_CipherInit_ex2(ctx, nullptr, nullptr, nonce, SAME_DIRECTION, nullptr) != 1)
		return false;
	return aes_gcm_update(gcm, nullptr, additional, additional_len);
}

bool
aes_gcm_update(struct aes_gcm *gcm, void *out, const void *in, size_t len)
{
	int out_len;

	if (len == 0) /* without an input, OpenSSL would end the message */
		return true;
	return len <= INT_MAX && EVP_CipherUpdate(evp_of(gcm), out, &out_len, in, (int)len) == 1;
}

static bool
message_end(struct aes_gcm *gcm)
{
	uint8_t unused[EVP_MAX_BLOCK_LENGTH];
	int out_len;

	return EVP_CipherFinal_ex(evp_of(gcm), unused, &out_len) == 1;
}

bool
aes_gcm_tag(struct aes_gcm *gcm, uint8_t ret_tag[AES_GCM_TAG])
{
	OSSL_PARAM params[] = {
	    OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, ret_tag, AES_GCM_TAG),
	    OSSL_PARAM_END,
	};

	return message_end(gcm) && EVP_CIPHER_CTX_get_params(evp_of(gcm), params) == 1;
}

bool
aes_gcm_verify(struct aes_gcm *gcm, const uint8_t tag[AES_GCM_TAG])
{
	const OSSL_PARAM params[] = {
	    OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, (void *)tag, AES_GCM_TAG),
	    OSSL_PARAM_END,
	};

	return EVP_CIPHER_CTX_set_params(evp_of(gcm), params) == 1 && message_end(gcm);
}
