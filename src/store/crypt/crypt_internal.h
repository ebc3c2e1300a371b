/* Error reporting and key derivation, which the files of store/crypt share. */
#ifndef STORE_CRYPT_INTERNAL_H
#define STORE_CRYPT_INTERNAL_H

#include "store/crypt/crypt.h"
#include "store/crypt/crypt_format.h"

/* Sets err, and returns rc. */
int crypt_fail(char err[CRYPT_ERR_LEN], int rc, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Derive a key by HKDF with SHA-256. salt has ENVELOPE_SALT_BYTES, or is NULL. */
int crypt_derive(const uint8_t key[CRYPT_KEY_BYTES], const uint8_t *salt, const char *info,
		 void *out, size_t len);

/* Derive a file's key. -DER_BAD_CERT: the ring lacks the key. */
int keyring_file_key(struct keyring *ring, const char *name, uint8_t ret_key[FILE_KEY_BYTES]);
/* Load the ring of dir without changing it. *ret_ring is NULL if dir has none. */
int keyring_read(struct dev_dir *dir, struct key_source source, struct keyring **ret_ring,
		 char err[CRYPT_ERR_LEN]);

#endif
