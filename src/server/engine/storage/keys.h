/*
 * Manages the keys that encrypt the engine's storage (keys.c, store/crypt). Without master keys,
 * these functions do nothing.
 */
#ifndef SERVER_ENGINE_KEYS_H
#define SERVER_ENGINE_KEYS_H

#include "server/engine/engine_internal.h"

/* Set up the key ring, if there are master keys. Afterwards e->conf.dir and e->dir encrypt. */
int engine_keys_init(struct engine *e);
void engine_keys_fini(struct engine *e);
/* Return a directory of both tiers that does not encrypt, for files that hold no user data. */
struct dev_dir *engine_plain_dir(const struct engine *e);

/* When the engine starts, engine_keys_open() loads the key ring before the superblock is opened.
 * engine_keys_check() then verifies that each pool has its key. Both report their own failures. */
int co_fn engine_keys_open(struct engine *e);
int co_fn engine_keys_check(struct engine *e);
/* Remove the keys of pools that the superblock does not name. Call it after their files are
 * gone. */
int co_fn engine_keys_prune(struct engine *e);
/* Erase an unused key ring, after the superblock of empty storage was removed. */
void co_fn engine_keys_erase(struct engine *e);

/* Create or destroy a pool's key. The caller holds pool_ops. */
int co_fn engine_pool_key_create(struct engine *e, const uuid_t pool);
int co_fn engine_pool_key_destroy(struct engine *e, const uuid_t pool);

/* Fill and return msg for a join or a heartbeat, or return NULL if the engine encrypts nothing. */
Mgmt__Encryption *engine_encryption(const struct engine *e, Mgmt__Encryption *msg);

#endif
