/*
 * Encryption at rest. A site's master key opens an engine's key ring, which has a random key for
 * each pool and one for the engine's own files. dev_dir_crypt() wraps a directory, and encrypts its
 * files with the keys of the ring.
 *
 * A function with an err parameter puts one line for people there when it fails. The line never
 * contains a key. -DER_BAD_CERT means that a key is missing, malformed or wrong.
 */
#ifndef STORE_CRYPT_H
#define STORE_CRYPT_H

#include <uuid/uuid.h>

#include "store/dev/dev.h"

#define KEYRING_FILE "engine.keys"

enum {
	CRYPT_KEY_BYTES = 32,
	CRYPT_ERR_LEN = 512,
	MASTER_KEY_MAX = 16,
};

struct env;

/* --- master keys (master.c) --- */

/* Where the master keys come from. At most one member is set. */
struct key_source {
	const char *file;
	const char *command; /* for /bin/sh; it prints what the file would hold */
};

static inline bool
key_source_is_set(struct key_source source)
{
	return source.file != NULL || source.command != NULL;
}

/* The first key encrypts. The others only decrypt what was encrypted before a change of keys. */
struct master_keys {
	struct master_key {
		uint8_t bytes[CRYPT_KEY_BYTES];
		uint32_t id; /* not secret; people see it as 8 hexadecimal digits */
	} keys[MASTER_KEY_MAX];
	uint32_t nr;
};

/* Load the master keys. There are no keys if the source is not set. Otherwise this disables the
 * process's core dumps. Blocks for up to 30 s while a command runs. */
int master_keys_load(struct key_source source, struct master_keys *ret_keys,
		     char err[CRYPT_ERR_LEN]);
/* Parse one key from each line, in hexadecimal or base64. origin names the text in err. */
int master_keys_parse(const char *text, size_t len, const char *origin,
		      struct master_keys *ret_keys, char err[CRYPT_ERR_LEN]);
void master_keys_fini(struct master_keys *keys);

/* --- envelopes: bytes that are encrypted with a master key (envelope.c) --- */

/* Return the size of an envelope whose content has this length. */
size_t envelope_bytes(size_t content_len);
bool is_envelope(const void *buf, size_t len);
/* Encrypt and authenticate content into out, which needs envelope_bytes(len) bytes. */
int envelope_seal(const struct master_key *key, const struct env *env, const void *content,
		  size_t len, void *out);
/*
 * Verify and decrypt an envelope. Padding may follow the envelope. out has len bytes. *key_id is
 * set unless the result is -DER_CSUM (it is damaged) or -DER_DF_INCOMPT (a later release wrote it).
 */
int envelope_open(const struct master_keys *keys, const void *buf, size_t len, void *out,
		  size_t *ret_len, uint32_t *key_id);

/* --- the key ring of an engine (keyring.c) --- */

/* One xstream loads and changes a key ring, one call at a time. Any thread may use its keys. */
struct keyring;

/* Create an empty ring, which has no key at all. The master keys are copied. */
int keyring_create(const struct master_keys *keys, struct keyring **ret_ring);
void keyring_destroy(struct keyring *ring); /* NULL is fine */
/* For tests: give the ring a random engine key, which is stored nowhere. */
void keyring_generate(struct keyring *ring, const struct env *env);

/*
 * Load the ring of a metadata tier, or create it there if the tier is empty. A ring that is under
 * an earlier master key is stored again under the first. Nothing is written if the keys do not fit
 * the storage. dir is not encrypted, and must outlive the ring.
 */
int co_fn keyring_open(struct keyring *ring, struct xs *xs, struct dev_dir *dir,
		       char err[CRYPT_ERR_LEN]);
/* Return the id of the master key that encrypts the stored ring. */
uint32_t keyring_key_id(const struct keyring *ring);

bool keyring_has(struct keyring *ring, const uuid_t pool);
/* Add or remove a pool's key. Both are durable on return, and may be repeated. */
int co_fn keyring_add(struct keyring *ring, const uuid_t pool);
int co_fn keyring_remove(struct keyring *ring, const uuid_t pool);
/* Destroy the keys of pools that have no file in dir, unless keep() says true. */
int co_fn keyring_prune(struct keyring *ring, struct dev_dir *dir,
			bool (*keep)(const uuid_t pool, void *arg), void *arg);
/* Remove the ring's file if nothing needs its keys, so that the tier is empty again. */
void co_fn keyring_erase_if_unused(struct keyring *ring);

/* Check that keyring_open() would accept the metadata tier at this path. If there are no master
 * keys, check that the tier is not encrypted. This changes nothing, and works while an engine runs.
 * Do not call it in a coroutine. */
int keyring_check(const char *path, const struct master_keys *keys, char err[CRYPT_ERR_LEN]);

/* --- encrypted devices (crypt_dev.c) --- */

/*
 * Create a directory that encrypts the files of another one. lower and ring stay the caller's, and
 * must outlive the result. Thread-safe if lower is. Opening or creating a file whose key is not in
 * the ring gives -DER_BAD_CERT.
 */
int dev_dir_crypt(struct dev_dir *lower, struct keyring *ring, struct dev_dir **ret_dir);
/* Encrypt whole blocks in place, as the encrypting directory dir would store them in a file of this
 * name. */
int dev_dir_encrypt(struct dev_dir *dir, const char *name, void *buf, size_t len);
/*
 * Open encrypted storage for an offline tool. If *dir has a key ring, load the master keys and
 * replace *dir by a decrypting directory. Closing that also closes the original one. The ring is
 * only read. If the storage is not encrypted, *dir stays as it is. Do not call this in a coroutine.
 */
int dev_dir_unlock(struct dev_dir **dir, struct key_source source, char err[CRYPT_ERR_LEN]);

#endif
