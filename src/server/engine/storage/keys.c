/*
 * Encryption of the engine's storage (store/crypt). A pool's key is stored before its first file is
 * created, and is destroyed after the superblock has stopped naming the pool.
 */
#include "server/engine/storage/keys.h"

#include <daos_errno.h>

#include "base/mem.h"
#include "server/engine/life.h"
#include "store/crypt/crypt.h"

struct engine_keys {
	struct keyring *ring;
	struct dev_dir *plain;       /* the metadata tier as it is stored */
	struct dev_dir *meta, *both; /* encrypting views of that tier, and of both tiers */
};

int
engine_keys_init(struct engine *e)
{
	const struct master_keys *masters = e->conf.master_keys;
	struct engine_keys *k;
	int rc;

	if (masters == NULL || masters->nr == 0)
		return 0;
	k = e->keys = mem_new(struct engine_keys);
	rc = k != NULL ? keyring_create(masters, &k->ring) : -DER_NOMEM;
	if (rc == 0)
		rc = dev_dir_crypt(e->conf.dir, k->ring, &k->meta);
	if (rc == 0)
		rc = dev_dir_crypt(e->dir, k->ring, &k->both);
	if (rc != 0)
		return rc;
	k->plain = e->conf.dir;
	e->conf.dir = k->meta;
	e->dir = k->both;
	return 0;
}

void
engine_keys_fini(struct engine *e)
{
	if (e->keys == NULL)
		return;
	dev_dir_close(e->keys->both);
	dev_dir_close(e->keys->meta);
	keyring_destroy(e->keys->ring);
	free(e->keys);
}

struct dev_dir *
engine_plain_dir(const struct engine *e)
{
	if (e->keys == NULL)
		return e->dir;
	return e->tiers != NULL ? e->tiers : e->keys->plain;
}

int co_fn
engine_keys_open(struct engine *e)
{
	char err[CRYPT_ERR_LEN];
	int rc = e->keys != NULL ? keyring_open(e->keys->ring, e->sys, e->keys->plain, err) : 0;

	if (rc != 0)
		life_fail(e, "%s", err);
	return rc;
}

int co_fn
engine_keys_check(struct engine *e)
{
	char uuid[37];

	for (uint32_t i = 0; e->keys != NULL && i < e->sb->pool_nr; i++) {
		if (keyring_has(e->keys->ring, e->sb->pools[i].uuid))
			continue;
		uuid_unparse_lower(e->sb->pools[i].uuid, uuid);
		life_fail(e,
			  KEYRING_FILE " has no key for pool %s; put back the " KEYRING_FILE
				       " that belongs to this " SB_DEV_NAME,
			  uuid);
		return -DER_BAD_CERT;
	}
	return 0;
}

static bool
is_named(const uuid_t pool, void *sb)
{
	return sb_pool_find(sb, pool) != NULL;
}

int co_fn
engine_keys_prune(struct engine *e)
{
	return e->keys != NULL ? keyring_prune(e->keys->ring, e->dir, is_named, e->sb) : 0;
}

void co_fn
engine_keys_erase(struct engine *e)
{
	if (e->keys != NULL)
		keyring_erase_if_unused(e->keys->ring);
}

int co_fn
engine_pool_key_create(struct engine *e, const uuid_t pool)
{
	return e->keys != NULL ? keyring_add(e->keys->ring, pool) : 0;
}

int co_fn
engine_pool_key_destroy(struct engine *e, const uuid_t pool)
{
	return e->keys != NULL ? keyring_remove(e->keys->ring, pool) : 0;
}

Mgmt__Encryption *
engine_encryption(const struct engine *e, Mgmt__Encryption *msg)
{
	mgmt__encryption__init(msg);
	msg->storage = e->keys != NULL;
	msg->key_id = msg->storage ? keyring_key_id(e->keys->ring) : 0;
	msg->fabric = net_encrypts(e->conf.net);
	return msg->storage || msg->fabric ? msg : NULL;
}
