/*
 * AES-GCM (NIST SP 800-38D), by OpenSSL. src/net/README.md compares the libraries.
 *
 * A message is aes_gcm_begin(), any number of aes_gcm_update(), and its tag. A context serves one
 * thread at a time, and only its creation allocates memory. False means that the library has
 * failed.
 */
#ifndef BASE_CODING_AES_GCM_H
#define BASE_CODING_AES_GCM_H

#include <stddef.h>
#include <stdint.h>

constexpr size_t AES_GCM_NONCE = 12;
constexpr size_t AES_GCM_TAG = 16;

enum aes_key_bytes : uint8_t { AES_128 = 16, AES_256 = 32 };
enum aes_direction : uint8_t { AES_DECRYPT, AES_ENCRYPT };

struct aes_gcm;

/* Create a context without a key, or return nullptr. */
[[nodiscard]] struct aes_gcm *aes_gcm_create(enum aes_key_bytes key_bytes);
/* Erase the key and free the context, which may be nullptr. */
void aes_gcm_destroy(struct aes_gcm *gcm);
/* Set the key and the direction of the next messages. */
[[nodiscard]] bool aes_gcm_set_key(struct aes_gcm *gcm, const uint8_t *key,
				   enum aes_direction direction);

/* Begin a message. Its tag also covers the additional data, which are not encrypted. */
[[nodiscard]] bool aes_gcm_begin(struct aes_gcm *gcm, const uint8_t nonce[AES_GCM_NONCE],
				 const void *additional, size_t additional_len);
/* Encrypt or decrypt the next bytes. Decrypted bytes may be forged until aes_gcm_verify(). */
[[nodiscard]] bool aes_gcm_update(struct aes_gcm *gcm, void *out, const void *in, size_t len);
/* End a message that was encrypted. */
[[nodiscard]] bool aes_gcm_tag(struct aes_gcm *gcm, uint8_t ret_tag[AES_GCM_TAG]);
/* End a message that was decrypted. It is also false if the tag does not match. */
[[nodiscard]] bool aes_gcm_verify(struct aes_gcm *gcm, const uint8_t tag[AES_GCM_TAG]);

#endif
