/*
 * Wraps a dev_dir, so that its devices are encrypted with AES-XTS, block by block (crypt_format.h).
 *
 * XTS encrypts each 16 bytes of a block by themselves. A write that is torn at a sector therefore
 * reads as it would on a plain device, with each sector old or new. That also holds where the old
 * sector was never written, because zeros are recognized for each sector and not for each block.
 *
 * A read decrypts in the caller's buffer. A write needs a second buffer, because the caller's stays
 * in use. Where the lower device is memory, the cipher reads and writes that memory.
 */
#define LOG_FACILITY "crypt"
#include <endian.h>
#include <openssl/evp.h>
#include <string.h>

#include <daos_errno.h>

#include "base/iov.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "store/crypt/crypt_internal.h"

struct crypt_dev {
	struct dev dev;
	struct dev *lower;
	uint8_t *map; /* the memory of the lower device, or NULL if it may not be used */
	EVP_CIPHER_CTX *encrypt, *decrypt;
};

struct crypt_dir {
	struct dev_dir dir;
	struct dev_dir *lower;
	struct keyring *ring;
	bool owns; /* closing this also closes lower and destroys ring */
};

/* --- blocks --- */

static bool
block_cipher(EVP_CIPHER_CTX *ctx, uint64_t off, const uint8_t *in, uint8_t *out)
{
	uint64_t tweak[2] = {htole64(off / DEV_BLOCK), 0};
	int n;

	return EVP_CipherInit_ex2(ctx, NULL, NULL, (const uint8_t *)tweak, -1, NULL) == 1 &&
	       EVP_CipherUpdate(ctx, out, &n, in, DEV_BLOCK) == 1;
}

/* Return a mask with a bit for each sector of the block that is all zeros. */
static uint32_t
blank_sectors(const uint8_t *block)
{
	uint32_t blank = 0;

	for (uint32_t i = 0; i < DEV_BLOCK / DEV_SECTOR; i++, block += DEV_SECTOR)
		if (block[0] == 0 && memcmp(block, block + 1, DEV_SECTOR - 1) == 0)
			blank |= 1u << i;
	return blank;
}

static bool
block_decrypt(EVP_CIPHER_CTX *ctx, uint64_t off, const uint8_t *in, uint8_t *out)
{
	enum { ALL = (1u << DEV_BLOCK / DEV_SECTOR) - 1 };
	uint32_t blank = blank_sectors(in);

	if (blank != ALL && !block_cipher(ctx, off, in, out))
		return false;
	for (; blank != 0; blank >>= 1, out += DEV_SECTOR)
		if (blank & 1)
			memset(out, 0, DEV_SECTOR);
	return true;
}

/* --- devices --- */

static struct crypt_dev *
to_crypt(struct dev *dev)
{
	return container_of(dev, struct crypt_dev, dev);
}

static int co_fn
crypt_readv(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr)
{
	struct crypt_dev *c = to_crypt(dev);
	const uint8_t *map = c->map;
	int rc = map != NULL ? 0 : c->lower->ops->readv(c->lower, off, iov, iov_nr);

	for (int i = 0; rc == 0 && i < iov_nr; i++) {
		uint8_t *block = iov[i].iov_base, *end = block + iov[i].iov_len;

		for (; block < end; block += DEV_BLOCK, off += DEV_BLOCK)
			if (!block_decrypt(c->decrypt, off, map != NULL ? map + off : block, block))
				return -DER_IO;
	}
	return rc;
}

static int
encrypt_into(struct crypt_dev *c, uint64_t off, const struct iovec *iov, int iov_nr, uint8_t *out)
{
	for (int i = 0; i < iov_nr; i++) {
		const uint8_t *block = iov[i].iov_base, *end = block + iov[i].iov_len;

		for (; block < end; block += DEV_BLOCK, off += DEV_BLOCK, out += DEV_BLOCK)
			if (!block_cipher(c->encrypt, off, block, out))
				return -DER_IO;
	}
	return 0;
}

static int co_fn
crypt_writev(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint32_t flags)
{
	struct crypt_dev *c = to_crypt(dev);
	struct iovec out = {.iov_len = iov_total(iov, iov_nr)};
	int rc;

	if (c->map != NULL || out.iov_len == 0)
		return out.iov_len == 0 ? 0 : encrypt_into(c, off, iov, iov_nr, c->map + off);
	out.iov_base = dev_buf_alloc(out.iov_len);
	if (out.iov_base == NULL)
		return -DER_NOMEM;
	rc = encrypt_into(c, off, iov, iov_nr, out.iov_base);
	if (rc == 0)
		rc = c->lower->ops->writev(c->lower, off, &out, 1, flags);
	free(out.iov_base);
	return rc;
}

static int co_fn
crypt_sync(struct dev *dev)
{
	return dev_sync(to_crypt(dev)->lower);
}

static int co_fn
crypt_discard(struct dev *dev, uint64_t off, uint64_t len)
{
	to_crypt(dev)->map = NULL;
	return dev_discard(to_crypt(dev)->lower, off, len);
}

static bool
crypt_unwritten(struct dev *dev, uint64_t off)
{
	return dev_unwritten(to_crypt(dev)->lower, off);
}

static void
crypt_close(struct dev *dev)
{
	struct crypt_dev *c = to_crypt(dev);

	dev_close(c->lower);
	EVP_CIPHER_CTX_free(c->encrypt);
	EVP_CIPHER_CTX_free(c->decrypt);
	free(c);
}

static const struct dev_ops crypt_dev_ops = {
    .readv = crypt_readv,
    .writev = crypt_writev,
    .sync = crypt_sync,
    .discard = crypt_discard,
    .unwritten = crypt_unwritten,
    .close = crypt_close,
};

/* --- the directory --- */

static struct crypt_dir *
to_dir(struct dev_dir *dir)
{
	return container_of(dir, struct crypt_dir, dir);
}

/* Create a device with the key of that name, but without its lower device. */
static int
crypt_dev_create(struct dev_dir *dir, const char *name, struct crypt_dev **ret_dev)
{
	struct crypt_dev *c = mem_new(struct crypt_dev);
	uint8_t key[FILE_KEY_BYTES];
	int rc;

	if (c == NULL)
		return -DER_NOMEM;
	c->encrypt = EVP_CIPHER_CTX_new();
	c->decrypt = EVP_CIPHER_CTX_new();
	rc = keyring_file_key(to_dir(dir)->ring, name, key);
	if (rc == -DER_BAD_CERT)
		log_err("%s: " KEYRING_FILE " has no key for this file", name);
	if (rc == 0 && (c->encrypt == NULL || c->decrypt == NULL ||
			EVP_EncryptInit_ex(c->encrypt, EVP_aes_256_xts(), NULL, key, NULL) != 1 ||
			EVP_DecryptInit_ex(c->decrypt, EVP_aes_256_xts(), NULL, key, NULL) != 1))
		rc = -DER_NOMEM;
	explicit_bzero(key, sizeof(key));
	if (rc != 0)
		crypt_close(&c->dev);
	else
		*ret_dev = c;
	return rc;
}

/* Return whether the cipher may write this file's memory directly. A crash may tear a store to
 * memory at any byte. Only logs and bulk data allow for that. */
static bool
may_use_map(const char *name)
{
	const char *dot = strrchr(name, '.');

	return dev_tier_of(name) == DEV_TIER_BULK || (dot != NULL && strcmp(dot, ".wal") == 0);
}

/* Takes over c, whose lower device was opened with the result rc. */
static int
wrap(struct crypt_dev *c, const char *name, struct dev *lower, int rc, struct dev **ret_dev)
{
	if (rc != 0) {
		crypt_close(&c->dev);
		return rc;
	}
	c->lower = lower;
	c->map = may_use_map(name) ? lower->map : NULL;
	c->dev = *lower;
	c->dev.ops = &crypt_dev_ops;
	c->dev.map = NULL;
	*ret_dev = &c->dev;
	return 0;
}

static int co_fn
dir_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	   struct dev **ret_dev)
{
	struct dev_dir *lower = to_dir(dir)->lower;
	struct dev *dev = NULL;
	struct crypt_dev *c;
	int rc = crypt_dev_create(dir, name, &c);

	if (rc != 0)
		return rc;
	rc = lower->ops->create(lower, xs, name, size, zeroed, &dev);
	return wrap(c, name, dev, rc, ret_dev);
}

static int co_fn
dir_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only, struct dev **ret_dev)
{
	struct dev_dir *lower = to_dir(dir)->lower;
	struct crypt_dev *c;
	struct dev *dev;
	int rc = lower->ops->open(lower, xs, name, read_only, &dev);

	if (rc != 0)
		return rc;
	rc = crypt_dev_create(dir, name, &c);
	if (rc != 0) {
		dev_close(dev);
		return rc;
	}
	return wrap(c, name, dev, 0, ret_dev);
}

static int co_fn
dir_unlink(struct dev_dir *dir, const char *name)
{
	return to_dir(dir)->lower->ops->unlink(to_dir(dir)->lower, name);
}

/* A file's key follows from its name. A rename to a name with another key is refused, because it
 * would make the file unreadable. */
static int co_fn
dir_rename(struct dev_dir *dir, const char *from, const char *to)
{
	struct crypt_dir *d = to_dir(dir);
	uint8_t keys[2][FILE_KEY_BYTES];
	int rc = keyring_file_key(d->ring, from, keys[0]);

	if (rc == 0)
		rc = keyring_file_key(d->ring, to, keys[1]);
	if (rc == 0 && memcmp(keys[0], keys[1], FILE_KEY_BYTES) != 0)
		rc = -DER_INVAL;
	explicit_bzero(keys, sizeof(keys));
	return rc != 0 ? rc : d->lower->ops->rename(d->lower, from, to);
}

static int co_fn
dir_resize(struct dev_dir *dir, const char *name, uint64_t size)
{
	return dev_dir_resize(to_dir(dir)->lower, name, size);
}

static int co_fn
dir_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	return to_dir(dir)->lower->ops->list(to_dir(dir)->lower, fn, arg);
}

static int
dir_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	return to_dir(dir)->lower->ops->space(to_dir(dir)->lower, ret_free, ret_total);
}

static int co_fn
dir_verify(struct dev_dir *dir, dev_lost_fn *lost, void *arg)
{
	return dev_dir_verify(to_dir(dir)->lower, lost, arg);
}

static void
dir_close(struct dev_dir *dir)
{
	struct crypt_dir *d = to_dir(dir);

	if (d->owns) {
		dev_dir_close(d->lower);
		keyring_destroy(d->ring);
	}
	free(d);
}

int
dev_dir_crypt(struct dev_dir *lower, struct keyring *ring, struct dev_dir **ret_dir)
{
	static const struct dev_dir_ops ops = {
	    .create = dir_create,
	    .open = dir_open,
	    .unlink = dir_unlink,
	    .rename = dir_rename,
	    .resize = dir_resize,
	    .list = dir_list,
	    .space = dir_space,
	    .verify = dir_verify,
	    .close = dir_close,
	};
	struct crypt_dir *d = mem_new(struct crypt_dir);

	if (d == NULL)
		return -DER_NOMEM;
	*d = (struct crypt_dir){.dir.ops = &ops, .lower = lower, .ring = ring};
	*ret_dir = &d->dir;
	return 0;
}

int
dev_dir_encrypt(struct dev_dir *dir, const char *name, void *buf, size_t len)
{
	struct crypt_dev *c;
	int rc = crypt_dev_create(dir, name, &c);

	if (rc != 0)
		return rc;
	rc = encrypt_into(c, 0, &(struct iovec){buf, len}, 1, buf);
	crypt_close(&c->dev);
	return rc;
}

int
dev_dir_unlock(struct dev_dir **dir, struct key_source source, char err[CRYPT_ERR_LEN])
{
	struct keyring *ring;
	int rc = keyring_read(*dir, source, &ring, err);

	if (rc != 0 || ring == NULL)
		return rc;
	if (dev_dir_crypt(*dir, ring, dir) != 0) {
		keyring_destroy(ring);
		return crypt_fail(err, -DER_NOMEM, "out of memory");
	}
	to_dir(*dir)->owns = true;
	return 0;
}
