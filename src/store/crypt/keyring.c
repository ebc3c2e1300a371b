/*
 * Loads and stores an engine's key ring, which has the key of the engine's own files and one key
 * for each pool. The file engine.keys (crypt_format.h) has two slots, each with a copy of the ring
 * that is encrypted with the master key.
 *
 * Every change overwrites both slots whole, one after the other, beginning with a slot that may be
 * damaged. A crash thus leaves one slot that opens, and a key that was removed is in neither.
 * Changing the master key is such a change. After a crash in its middle, each whole slot has all
 * keys, under the old or the new master key.
 */
#define LOG_FACILITY "crypt"
#include <assert.h>
#include <pthread.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/codec.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/xs.h"
#include "store/crypt/crypt_internal.h"

#define KEYRING_TEMP KEYRING_FILE ".new"
#define LOST_PREFIX  "lost."

enum { UUID_LEN = 36, SLOT_NR = 2 };

struct pool_key {
	uuid_t pool;
	uint8_t key[CRYPT_KEY_BYTES];
};

struct keyring {
	struct master_keys masters;
	struct xs *xs;
	struct dev_dir *dir;
	uint64_t seq;
	/* The slot that is written first, because the other is known to be whole. */
	uint32_t first_slot;
	bool stale; /* a slot differs from memory, or is under an earlier master key */
	/* Guards the fields below. The engine's thread takes it only to change them, and other
	 * threads to read them. */
	pthread_mutex_t lock;
	bool has_key;
	uint8_t key[CRYPT_KEY_BYTES];
	uint32_t pool_nr;
	struct pool_key pools[KEYRING_POOL_MAX];
};

/* The stored and the open form of one slot. */
struct slot_buf {
	uint8_t sealed[KEYRING_SLOT_BYTES];
	uint8_t content[KEYRING_SLOT_BYTES];
};

static void
slot_buf_freep(struct slot_buf **buf)
{
	if (*buf != NULL)
		explicit_bzero((*buf)->content, sizeof((*buf)->content));
	free(*buf);
}

int
keyring_create(const struct master_keys *keys, struct keyring **ret_ring)
{
	struct keyring *ring = mem_new(struct keyring);

	if (ring == NULL)
		return -DER_NOMEM;
	ring->masters = *keys;
	pthread_mutex_init(&ring->lock, NULL);
	*ret_ring = ring;
	return 0;
}

void
keyring_destroy(struct keyring *ring)
{
	if (ring == NULL)
		return;
	pthread_mutex_destroy(&ring->lock);
	explicit_bzero(ring, sizeof(*ring));
	free(ring);
}

void
keyring_generate(struct keyring *ring, const struct env *env)
{
	pthread_mutex_lock(&ring->lock);
	env_rand_fill(env, ring->key, sizeof(ring->key));
	ring->has_key = true;
	pthread_mutex_unlock(&ring->lock);
}

uint32_t
keyring_key_id(const struct keyring *ring)
{
	return ring->masters.keys[0].id;
}

/* --- the keys of files --- */

static struct pool_key *
pool_find(struct keyring *ring, const uuid_t pool)
{
	for (uint32_t i = 0; i < ring->pool_nr; i++)
		if (memcmp(ring->pools[i].pool, pool, sizeof(uuid_t)) == 0)
			return &ring->pools[i];
	return NULL;
}

bool
keyring_has(struct keyring *ring, const uuid_t pool)
{
	return pool_find(ring, pool) != NULL;
}

/* The name from its pool's uuid on, or NULL if the file is not a pool's. */
static const char *
pool_of_name(const char *name, uuid_t ret_pool)
{
	char text[UUID_LEN + 1];

	if (strncmp(name, LOST_PREFIX, strlen(LOST_PREFIX)) == 0)
		name += strlen(LOST_PREFIX);
	snprintf(text, sizeof(text), "%s", name);
	return strcspn(name, ".") == UUID_LEN && uuid_parse(text, ret_pool) == 0 ? name : NULL;
}

static int
stem_len(const char *name, int part_nr)
{
	size_t len = strcspn(name, ".");

	while (--part_nr > 0 && name[len] != '\0')
		len += 1 + strcspn(name + len + 1, ".");
	return (int)len;
}

int
keyring_file_key(struct keyring *ring, const char *name, uint8_t ret_key[FILE_KEY_BYTES])
{
	uuid_t pool;
	const char *of_pool = pool_of_name(name, pool), *stem = of_pool != NULL ? of_pool : name;
	const struct pool_key *found;
	char info[sizeof(INFO_FILE) + 64];
	int rc = -DER_BAD_CERT;

	snprintf(info, sizeof(info), INFO_FILE "%.*s", stem_len(stem, of_pool != NULL ? 3 : 1),
		 stem);
	pthread_mutex_lock(&ring->lock);
	if (of_pool == NULL && ring->has_key)
		rc = crypt_derive(ring->key, NULL, info, ret_key, FILE_KEY_BYTES);
	else if (of_pool != NULL && (found = pool_find(ring, pool)) != NULL)
		rc = crypt_derive(found->key, NULL, info, ret_key, FILE_KEY_BYTES);
	pthread_mutex_unlock(&ring->lock);
	return rc;
}

/* --- storing --- */

static int co_fn
slots_write(struct keyring *ring, struct dev *dev)
{
	CLEANUP(slot_buf_freep)
	struct slot_buf *buf = dev_buf_alloc(sizeof(*buf));
	struct codec_wr wr;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	codec_wr_init_fixed(&wr, buf->content, KEYRING_SLOT_BYTES - envelope_bytes(0));
	codec_wr_u64(&wr, ++ring->seq);
	codec_wr_bytes(&wr, ring->key, sizeof(ring->key));
	codec_wr_u32(&wr, ring->pool_nr);
	codec_wr_bytes(&wr, ring->pools, ring->pool_nr * sizeof(*ring->pools));
	assert(codec_wr_err(&wr) == 0);
	memset(buf->sealed, 0, sizeof(buf->sealed));
	rc = envelope_seal(&ring->masters.keys[0], xs_env(ring->xs), buf->content, wr.len,
			   buf->sealed);
	for (int i = 0; rc == 0 && i < SLOT_NR; i++) {
		rc = dev_write(dev, (uint64_t)ring->first_slot * KEYRING_SLOT_BYTES, buf->sealed,
			       KEYRING_SLOT_BYTES, DEV_WRITE_SYNC);
		if (rc == 0)
			ring->first_slot ^= 1;
	}
	return rc;
}

static int co_fn
store_if_stale(struct keyring *ring)
{
	CLEANUP(dev_closep)
	struct dev *dev = NULL;
	int rc;

	if (!ring->stale)
		return 0;
	rc = ring->dir->ops->open(ring->dir, ring->xs, KEYRING_FILE, false, &dev);
	if (rc == 0)
		rc = slots_write(ring, dev);
	ring->stale = rc != 0;
	return rc;
}

static int co_fn
store_new(struct keyring *ring)
{
	struct dev_dir *dir = ring->dir;
	struct dev *dev = NULL;
	int rc = dir->ops->unlink(dir, KEYRING_TEMP);

	if (rc == 0 || rc == -DER_NONEXIST)
		rc = dir->ops->create(dir, ring->xs, KEYRING_TEMP, SLOT_NR * KEYRING_SLOT_BYTES,
				      true, &dev);
	if (rc != 0)
		return rc;
	keyring_generate(ring, xs_env(ring->xs));
	rc = slots_write(ring, dev);
	dev_close(dev);
	return rc != 0 ? rc : dir->ops->rename(dir, KEYRING_TEMP, KEYRING_FILE);
}

/* --- loading --- */

struct slot {
	int rc;
	uint32_t key_id;
	uint64_t seq;
};

/* Read and decrypt one slot. The ring takes its keys if they are newer than its own. */
static struct slot co_fn
slot_load(struct keyring *ring, struct dev *dev, uint32_t idx, struct slot_buf *buf)
{
	struct slot slot = {.rc = dev_read(dev, (uint64_t)idx * KEYRING_SLOT_BYTES, buf->sealed,
					   KEYRING_SLOT_BYTES)};
	const void *key, *pools;
	struct codec_rd rd;
	uint32_t pool_nr;
	size_t len = 0;

	if (slot.rc == 0)
		slot.rc = envelope_open(&ring->masters, buf->sealed, KEYRING_SLOT_BYTES,
					buf->content, &len, &slot.key_id);
	if (slot.rc != 0)
		return slot;
	codec_rd_init(&rd, buf->content, len);
	slot.seq = codec_rd_u64(&rd);
	key = codec_rd_ref(&rd, CRYPT_KEY_BYTES);
	pool_nr = codec_rd_u32(&rd);
	pools = codec_rd_ref(&rd, pool_nr * sizeof(*ring->pools));
	if (codec_rd_end(&rd) != 0 || key == NULL || pools == NULL || pool_nr > KEYRING_POOL_MAX)
		return (struct slot){.rc = -DER_CSUM};
	if (ring->has_key && slot.seq <= ring->seq)
		return slot;
	pthread_mutex_lock(&ring->lock);
	memcpy(ring->key, key, CRYPT_KEY_BYTES);
	memcpy(ring->pools, pools, pool_nr * sizeof(*ring->pools));
	ring->pool_nr = pool_nr;
	ring->has_key = true;
	pthread_mutex_unlock(&ring->lock);
	ring->seq = slot.seq;
	ring->first_slot = idx ^ 1;
	return slot;
}

static int
unopened(const struct keyring *ring, const struct slot slots[SLOT_NR], char err[CRYPT_ERR_LEN])
{
	const struct slot *s = &slots[slots[0].rc == -DER_CSUM || slots[1].rc == -DER_BAD_CERT];

	if (s->rc == -DER_BAD_CERT && ring->masters.nr == 0)
		return crypt_fail(
		    err, s->rc,
		    "storage is encrypted with key %08x, and no key is given; name it "
		    "in encryption_key_file",
		    s->key_id);
	if (s->rc == -DER_BAD_CERT)
		return crypt_fail(
		    err, s->rc,
		    "wrong key: storage is encrypted with key %08x, not with %08x; add "
		    "the right key to the list",
		    s->key_id, keyring_key_id(ring));
	if (s->rc == -DER_DF_INCOMPT)
		return crypt_fail(err, s->rc,
				  "a later release wrote " KEYRING_FILE "; install that release");
	return crypt_fail(err, s->rc,
			  "neither copy of the keys in " KEYRING_FILE " can be read: %s",
			  s->rc == -DER_CSUM ? "the file is damaged" : err_text(s->rc));
}

/* Load the ring from the newer of its slots. -DER_NONEXIST: the directory has no ring. */
static int co_fn
load(struct keyring *ring, char err[CRYPT_ERR_LEN])
{
	CLEANUP(slot_buf_freep)
	struct slot_buf *buf = dev_buf_alloc(sizeof(*buf));
	CLEANUP(dev_closep)
	struct dev *dev = NULL;
	struct slot slots[SLOT_NR];
	int rc = buf != NULL ? ring->dir->ops->open(ring->dir, ring->xs, KEYRING_FILE, true, &dev)
			     : -DER_NOMEM;

	if (rc != 0)
		return crypt_fail(err, rc, "cannot open " KEYRING_FILE ": %s", err_text(rc));
	for (uint32_t i = 0; i < SLOT_NR; i++) {
		slots[i] = slot_load(ring, dev, i, buf);
		ring->stale |= slots[i].rc != 0 || slots[i].key_id != keyring_key_id(ring) ||
			       slots[i].seq != slots[0].seq;
	}
	return ring->has_key ? 0 : unopened(ring, slots, err);
}

static int
is_engine_file(const char *name, uint64_t size, void *arg)
{
	uuid_t pool;

	return (strncmp(name, "engine.", 7) == 0 && strcmp(name, KEYRING_TEMP) != 0) ||
	       strncmp(name, "ms.", 3) == 0 || strncmp(name, "service.", 8) == 0 ||
	       pool_of_name(name, pool) != NULL;
}

static int
is_ring_file(const char *name, uint64_t size, void *arg)
{
	return strcmp(name, KEYRING_FILE) == 0;
}

/* Returns 1 if the ring is loaded, and 0 if there is none and the storage needs none. Storage that
 * has an engine's files but no ring is refused if a master key is given. */
static int co_fn
load_or_refuse(struct keyring *ring, char err[CRYPT_ERR_LEN])
{
	int rc = load(ring, err);

	if (rc != -DER_NONEXIST)
		return rc == 0 ? 1 : rc;
	rc = ring->masters.nr > 0 ? ring->dir->ops->list(ring->dir, is_engine_file, NULL) : 0;
	if (rc > 0)
		return crypt_fail(
		    err, -DER_BAD_CERT,
		    "storage has no " KEYRING_FILE
		    "; if it was formatted without a key, remove the setting or drain "
		    "and erase the rank; if not, put that file back");
	return rc == 0 ? 0 : crypt_fail(err, rc, "cannot list the storage: %s", err_text(rc));
}

int co_fn
keyring_open(struct keyring *ring, struct xs *xs, struct dev_dir *dir, char err[CRYPT_ERR_LEN])
{
	int rc;

	assert(ring->masters.nr > 0);
	ring->xs = xs;
	ring->dir = dir;
	rc = load_or_refuse(ring, err);
	if (rc < 0)
		return rc;
	if (ring->stale)
		log_note("storing " KEYRING_FILE " again, under key %08x", keyring_key_id(ring));
	rc = rc == 0 ? store_new(ring) : store_if_stale(ring);
	if (rc != 0)
		return crypt_fail(err, rc, "cannot write " KEYRING_FILE ": %s", err_text(rc));
	/* The earlier master keys are of no more use. */
	explicit_bzero(ring->masters.keys + 1, sizeof(struct master_key) * (MASTER_KEY_MAX - 1));
	ring->masters.nr = 1;
	return 0;
}

/* --- reading it from outside an engine --- */

struct reading {
	struct keyring *ring;
	char *err;
};

static int co_fn
read_there(void *arg)
{
	const struct reading *r = arg;

	return load_or_refuse(r->ring, r->err);
}

static int
read_with(struct dev_dir *dir, const struct master_keys *keys, struct keyring **ret_ring,
	  char err[CRYPT_ERR_LEN])
{
	struct reading r = {.err = err};
	struct xs *xs = NULL;
	struct env env;
	int rc = keyring_create(keys, &r.ring);

	env_init_real(&env);
	crypt_fail(err, 0, "cannot read " KEYRING_FILE ": out of resources");
	if (rc == 0 &&
	    xs_create(&(struct xs_conf){.name = "keys", .env = &env, .cpu = -1}, &xs) != 0)
		rc = -DER_NOMEM;
	if (rc == 0) {
		r.ring->xs = xs;
		r.ring->dir = dir;
		rc = xs_call(xs, read_there, &r);
		r.ring->xs = NULL;
		r.ring->dir = NULL;
		master_keys_fini(&r.ring->masters);
		xs_destroy(xs);
	}
	if (rc == 1)
		*ret_ring = steal_ptr(r.ring);
	keyring_destroy(r.ring);
	return rc < 0 ? rc : 0;
}

int
keyring_read(struct dev_dir *dir, struct key_source source, struct keyring **ret_ring,
	     char err[CRYPT_ERR_LEN])
{
	CLEANUP(master_keys_fini)
	struct master_keys keys = {.nr = 0};
	int rc = dir->ops->list(dir, is_ring_file, NULL);

	*ret_ring = NULL;
	if (rc <= 0)
		return rc == 0 ? 0
			       : crypt_fail(err, rc, "cannot list the storage: %s", err_text(rc));
	rc = master_keys_load(source, &keys, err);
	return rc != 0 ? rc : read_with(dir, &keys, ret_ring, err);
}

int
keyring_check(const char *path, const struct master_keys *keys, char err[CRYPT_ERR_LEN])
{
	struct keyring *ring = NULL;
	struct dev_dir *dir;
	int rc = 0;

	/* Whoever opens the directory next says what is wrong with it. */
	if (dev_dir_open_files_ro(path, true, &dir) != 0)
		return 0;
	if (keys->nr > 0 || dir->ops->list(dir, is_ring_file, NULL) == 1)
		rc = read_with(dir, keys, &ring, err);
	keyring_destroy(ring);
	dev_dir_close(dir);
	return rc;
}

/* --- changes --- */

static void
forget(struct keyring *ring, struct pool_key *key)
{
	pthread_mutex_lock(&ring->lock);
	*key = ring->pools[--ring->pool_nr];
	explicit_bzero(&ring->pools[ring->pool_nr], sizeof(*key));
	pthread_mutex_unlock(&ring->lock);
	ring->stale = true;
}

int co_fn
keyring_add(struct keyring *ring, const uuid_t pool)
{
	struct pool_key *key = &ring->pools[ring->pool_nr];

	if (keyring_has(ring, pool))
		return store_if_stale(ring);
	if (ring->pool_nr == KEYRING_POOL_MAX)
		return -DER_NOSPACE;
	pthread_mutex_lock(&ring->lock);
	uuid_copy(key->pool, pool);
	env_rand_fill(xs_env(ring->xs), key->key, sizeof(key->key));
	ring->pool_nr++;
	pthread_mutex_unlock(&ring->lock);
	ring->stale = true;
	return store_if_stale(ring);
}

int co_fn
keyring_remove(struct keyring *ring, const uuid_t pool)
{
	struct pool_key *key = pool_find(ring, pool);

	if (key != NULL)
		forget(ring, key);
	return store_if_stale(ring);
}

static int
is_file_of(const char *name, uint64_t size, void *arg)
{
	uuid_t pool;

	return pool_of_name(name, pool) != NULL && uuid_compare(pool, arg) == 0;
}

int co_fn
keyring_prune(struct keyring *ring, struct dev_dir *dir, bool (*keep)(const uuid_t pool, void *arg),
	      void *arg)
{
	for (uint32_t i = ring->pool_nr; i-- > 0;) {
		struct pool_key *key = &ring->pools[i];

		if (!keep(key->pool, arg) && dir->ops->list(dir, is_file_of, key->pool) == 0)
			forget(ring, key);
	}
	return store_if_stale(ring);
}

static int
needs_ring(const char *name, uint64_t size, void *arg)
{
	return is_engine_file(name, size, arg) && !is_ring_file(name, size, arg);
}

void co_fn
keyring_erase_if_unused(struct keyring *ring)
{
	if (ring->pool_nr == 0 && ring->dir->ops->list(ring->dir, needs_ring, NULL) == 0)
		(void)ring->dir->ops->unlink(ring->dir, KEYRING_FILE);
}
