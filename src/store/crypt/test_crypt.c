/* Master keys, envelopes, the key ring under power failures, and encrypted devices. */
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/coding/crc.h"
#include "base/hash.h"
#include "base/log.h"
#include "runtime/tests/test_support.h"
#include "store/crypt/crypt_internal.h"
#include "store/dev/mem.h"
#include "store/test_check.h"

#define KEY_A    "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define KEY_A_64 "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define KEY_B    "FFEEDDCCBBAA99887766554433221100ffeeddccbbaa99887766554433221100"
#define POOL     "01000000-0000-0000-0000-000000000000"

enum { FILE_BYTES = 16 * DEV_BLOCK, TEAR_NR = 20 };

static const uuid_t pool_a = {1}, pool_b = {2};

static struct master_keys
keys_of(const char *text)
{
	struct master_keys keys;
	char err[CRYPT_ERR_LEN];

	if (master_keys_parse(text, strlen(text), "test", &keys, err) != 0)
		abort();
	return keys;
}

/* --- master keys --- */

static void
test_parse(void **state)
{
	static const char *const same[] = {KEY_A "\n", KEY_A_64, "\xef\xbb\xbf" KEY_A "\r\n",
					   "# new\r\r\t" KEY_A_64 " # 2027\n\n"};
	static const char *const bad[][2] = {
	    {"", "there is no key"},
	    {"# " KEY_A, "there is no key"},
	    {KEY_A "0", "line 1 is not"},
	    {"\r\n\r\n" KEY_A " " KEY_B, "line 3 is not"},
	    {KEY_A "\n0g0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f", "line 2"},
	    {"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHg==", "line 1 is not"},
	    {"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g", "line 1 is not"},
	    {"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwd?h8=", "line 1 is not"},
	};
	struct master_keys want = keys_of(KEY_A), keys;
	char err[CRYPT_ERR_LEN], many[(MASTER_KEY_MAX + 1) * sizeof(KEY_A) + 1];

	assert_int_equal(want.keys[0].bytes[31], 31);
	for (size_t i = 0; i < countof(same); i++) {
		keys = keys_of(same[i]);
		assert_int_equal(keys.nr, 1);
		assert_memory_equal(&keys.keys[0], &want.keys[0], sizeof(want.keys[0]));
	}
	for (size_t i = 0; i < countof(bad); i++) {
		assert_int_equal(master_keys_parse(bad[i][0], strlen(bad[i][0]), "f", &keys, err),
				 -DER_BAD_CERT);
		assert_non_null(strstr(err, bad[i][1]));
		assert_null(strstr(err, "0405060708"));
		assert_int_equal(keys.nr, 0);
	}
	for (size_t i = 0; i <= MASTER_KEY_MAX; i++)
		strcpy(many + i * sizeof(KEY_A), KEY_A "\n");
	assert_int_equal(master_keys_parse(many, strlen(many), "f", &keys, err), -DER_BAD_CERT);
	assert_int_equal(keys_of(many + sizeof(KEY_A)).nr, MASTER_KEY_MAX);
}

static void
refused(struct key_source source, const char *words)
{
	struct master_keys keys;
	char err[CRYPT_ERR_LEN];

	assert_int_equal(master_keys_load(source, &keys, err), -DER_BAD_CERT);
	assert_non_null(strstr(err, words));
	assert_null(strstr(err, KEY_A));
}

static void
test_sources(void **state)
{
	char path[] = "/tmp/test_crypt.XXXXXX", err[CRYPT_ERR_LEN];
	struct key_source file = {.file = path};
	struct master_keys keys;
	int fd = mkstemp(path);

	assert_true(dprintf(fd, KEY_B "\n" KEY_A "\n") > 0);
	assert_int_equal(master_keys_load(file, &keys, err), 0);
	assert_int_equal(keys.nr, 2);
	assert_int_equal(keys.keys[1].id, keys_of(KEY_A).keys[0].id);
	assert_int_equal(prctl(PR_GET_DUMPABLE), 0);
	assert_int_equal(fchmod(fd, 0640), 0);
	refused(file, "other users have access");
	close(fd);
	unlink(path);
	refused(file, "No such file");
	refused((struct key_source){.file = "/dev/zero"}, "not a regular file");
	refused((struct key_source){.file = KEY_A}, "in the place of");

	assert_int_equal(
	    master_keys_load((struct key_source){.command = "echo " KEY_A_64}, &keys, err), 0);
	assert_int_equal(keys.keys[0].id, keys_of(KEY_A).keys[0].id);
	refused((struct key_source){.command = "echo " KEY_A "; exit 3"}, "status 3");
	refused((struct key_source){.command = "true"}, "there is no key");
	refused((struct key_source){.command = "yes " KEY_A}, "more than 16 KiB");
	prctl(PR_SET_DUMPABLE, 1); /* for the leak sanitizer */
}

/* --- envelopes --- */

static void
test_envelope(void **state)
{
	static const char text[] = "the records";
	struct master_keys a = keys_of(KEY_A), b = keys_of(KEY_B), both = keys_of(KEY_B "\n" KEY_A);
	size_t len = envelope_bytes(sizeof(text)), got = 0;
	uint8_t sealed[128], out[128];
	struct env env;
	uint32_t id = 0;

	env_init_real(&env);
	assert_int_equal(envelope_seal(&a.keys[0], &env, text, sizeof(text), sealed), 0);
	assert_int_equal(envelope_open(&both, sealed, len, out, &got, &id), 0);
	assert_int_equal(got, sizeof(text));
	assert_string_equal((char *)out, text);
	assert_int_equal(envelope_open(&b, sealed, len, out, &got, &id), -DER_BAD_CERT);
	assert_int_equal(id, a.keys[0].id);
	for (size_t cut = 0; cut < len; cut++)
		assert_int_equal(envelope_open(&a, sealed, cut, out, &got, &id), -DER_CSUM);
	/* A change is found also if the checksum is made to fit it. */
	for (size_t at = 0; at < len; at++) {
		uint8_t changed[sizeof(sealed)];
		uint32_t crc;

		memcpy(changed, sealed, len);
		changed[at] ^= 1;
		assert_int_not_equal(envelope_open(&a, changed, len, out, &got, &id), 0);
		crc = htole32(crc32c(0, changed + ENVELOPE_CRC_FROM, len - ENVELOPE_CRC_FROM));
		memcpy(changed + ENVELOPE_CRC_AT, &crc, sizeof(crc));
		if (at >= ENVELOPE_CRC_FROM)
			assert_int_not_equal(envelope_open(&a, changed, len, out, &got, &id), 0);
	}
}

/* --- the ring and the devices, on a disk in memory --- */

struct world {
	struct test_xs t;
	struct mem_disk *disk;
	struct dev_dir *plain, *dir;
	struct keyring *ring;
	uint8_t *buf; /* FILE_BYTES */
	uint64_t seed;
	char err[CRYPT_ERR_LEN];
};

static uint64_t
next_random(void *arg)
{
	return hash_u64(++((struct world *)arg)->seed);
}

static void
stop(struct world *w)
{
	dev_dir_close(w->dir);
	dev_dir_close(w->plain);
	keyring_destroy(w->ring);
	w->dir = w->plain = NULL;
	w->ring = NULL;
}

static int co_fn
start(struct world *w, const char *key_text)
{
	struct master_keys keys = keys_of(key_text);

	stop(w);
	check_rc(mem_disk_open(w->disk, &w->plain), 0);
	check_rc(keyring_create(&keys, &w->ring), 0);
	check_rc(dev_dir_crypt(w->plain, w->ring, &w->dir), 0);
	return keyring_open(w->ring, w->t.xs, w->plain, w->err);
}

static void
power_cycle(struct world *w)
{
	stop(w);
	mem_disk_stop(w->disk);
	mem_disk_restart(w->disk, next_random, w);
	mem_disk_stop_at(w->disk, 0);
}

static int
new_disk(struct world *w)
{
	stop(w);
	if (w->disk != NULL)
		mem_disk_destroy(w->disk);
	return mem_disk_create(NULL, 16 << 20, &w->disk);
}

static int co_fn
file_make(struct world *w, const char *name, uint8_t fill)
{
	struct dev *dev;
	int rc = w->dir->ops->create(w->dir, w->t.xs, name, FILE_BYTES, true, &dev);

	if (rc != 0)
		return rc;
	memset(w->buf, fill, FILE_BYTES);
	rc = dev_write(dev, 0, w->buf, FILE_BYTES, DEV_WRITE_SYNC);
	dev_close(dev);
	return rc;
}

static int co_fn
file_read(struct world *w, struct dev_dir *dir, const char *name)
{
	struct dev *dev;
	int rc = dir->ops->open(dir, w->t.xs, name, true, &dev);

	if (rc != 0)
		return rc;
	rc = dev_read(dev, 0, w->buf, FILE_BYTES);
	dev_close(dev);
	return rc;
}

static bool
is_all(const uint8_t *buf, size_t len, uint8_t fill)
{
	return buf[0] == fill && memcmp(buf, buf + 1, len - 1) == 0;
}

static bool co_fn
file_is(struct world *w, const char *name, uint8_t fill)
{
	return file_read(w, w->dir, name) == 0 && is_all(w->buf, FILE_BYTES, fill);
}

static int co_fn
populate(struct world *w)
{
	check_rc(new_disk(w), 0);
	check_rc(start(w, KEY_A), 0);
	check_rc(keyring_add(w->ring, pool_a), 0);
	check_rc(file_make(w, POOL ".0.heap", 'h'), 0);
	return file_make(w, "ms.meta", 'm');
}

static bool co_fn
is_whole(struct world *w)
{
	return file_is(w, POOL ".0.heap", 'h') && file_is(w, "ms.meta", 'm');
}

/* Equal bytes differ on the disk from block to block and from file to file. */
static int co_fn
files(void *arg)
{
	static const char *const names[] = {POOL ".0.heap", POOL ".1.heap", POOL ".0.wal",
					    "engine.sb"};
	struct world *w = arg;
	uint64_t seen[8];

	check_rc(populate(w), 0);
	for (size_t i = 0; i < 4; i++) {
		check(i == 0 || file_make(w, names[i], 'h') == 0);
		check_rc(file_read(w, w->plain, names[i]), 0);
		check(memmem(w->buf, FILE_BYTES, "hhhhhhhh", 8) == NULL);
		memcpy(&seen[2 * i], w->buf, 8);
		memcpy(&seen[2 * i + 1], w->buf + DEV_BLOCK, 8);
	}
	for (size_t i = 0; i < 8; i++)
		for (size_t k = 0; k < i; k++)
			check(seen[i] != seen[k]);
	check_rc(w->dir->ops->rename(w->dir, POOL ".0.wal", "lost." POOL ".0.wal"), 0);
	check(file_is(w, "lost." POOL ".0.wal", 'h'));
	check_rc(w->dir->ops->rename(w->dir, "ms.meta", "service.copy"), -DER_INVAL);
	check_rc(file_make(w, "02000000-0000-0000-0000-000000000000.0.wal", 1), -DER_BAD_CERT);
	return 0;
}

/* Each sector is old or new, whether the old one was written before or not. */
static int co_fn
torn_writes(void *arg)
{
	struct world *w = arg;
	uint32_t mixed_nr = 0;

	for (int i = 0; i < 10 * TEAR_NR; i++) {
		uint8_t old = i % 2 == 0 ? 0 : 'o';
		struct dev *dev;

		check_rc(new_disk(w), 0);
		check_rc(start(w, KEY_A), 0);
		check_rc(w->dir->ops->create(w->dir, w->t.xs, "ms.log", FILE_BYTES, true, &dev), 0);
		memset(w->buf, old, FILE_BYTES);
		check(old == 0 || dev_write(dev, 0, w->buf, FILE_BYTES, DEV_WRITE_SYNC) == 0);
		memset(w->buf, 'n', FILE_BYTES);
		check_rc(dev_write(dev, 0, w->buf, FILE_BYTES, 0), 0);
		check(is_all(w->buf, FILE_BYTES, 'n'));
		dev_close(dev);
		power_cycle(w);
		check_rc(start(w, KEY_A), 0);
		check_rc(file_read(w, w->dir, "ms.log"), 0);
		for (const uint8_t *s = w->buf; s < w->buf + FILE_BYTES; s += DEV_SECTOR) {
			check(is_all(s, DEV_SECTOR, old) || is_all(s, DEV_SECTOR, 'n'));
			mixed_nr += old == 0 && (s - w->buf) % DEV_BLOCK != 0 && s[0] != s[-1];
		}
	}
	check(mixed_nr > 0);
	return 0;
}

static int co_fn
wrong_keys(void *arg)
{
	struct world *w = arg;
	uint64_t write_nr;

	check_rc(populate(w), 0);
	write_nr = mem_disk_writes(w->disk);
	check_rc(start(w, KEY_B), -DER_BAD_CERT);
	check(strstr(w->err, "wrong key") != NULL);
	check_rc(file_read(w, w->dir, "ms.meta"), -DER_BAD_CERT);
	check_rc(start(w, KEY_A "\n" KEY_B), 0);
	check(mem_disk_writes(w->disk) == write_nr);

	/* One damaged slot is written again. Two are an error, and never lead to a new ring. */
	for (uint64_t slot = 0; slot < 2; slot++) {
		mem_disk_flip_bit(w->disk, KEYRING_FILE, (slot * KEYRING_SLOT_BYTES + 70) * 8);
		check_rc(start(w, KEY_B), -DER_BAD_CERT);
		check_rc(start(w, KEY_A), 0);
		check(is_whole(w));
	}
	for (uint64_t slot = 0; slot < 2; slot++)
		mem_disk_flip_bit(w->disk, KEYRING_FILE, (slot * KEYRING_SLOT_BYTES + 70) * 8);
	check_rc(start(w, KEY_A), -DER_CSUM);
	check_rc(w->plain->ops->unlink(w->plain, KEYRING_FILE), 0);
	check_rc(start(w, KEY_A), -DER_BAD_CERT);
	check(strstr(w->err, "has no " KEYRING_FILE) != NULL);
	return 0;
}

/* The power fails at each write of a change of the master key, and again in the next attempt. */
static int co_fn
key_changes(void *arg)
{
	struct world *w = arg;
	uint32_t cut_nr = 0;

	for (int i = 0; i < 4 * TEAR_NR; i++) {
		check_rc(populate(w), 0);
		for (int attempt = 0; attempt < 2; attempt++) {
			mem_disk_stop_at(w->disk,
					 mem_disk_writes(w->disk) + 1 + (i >> attempt & 1));
			cut_nr += start(w, KEY_B "\n" KEY_A) != 0;
			power_cycle(w);
		}
		check_rc(start(w, KEY_B "\n" KEY_A), 0);
		check(is_whole(w));
		check_rc(start(w, KEY_A), -DER_BAD_CERT);
		check_rc(start(w, KEY_B), 0);
		check(is_whole(w));
	}
	check(cut_nr > 4 * TEAR_NR);
	return 0;
}

/* The power fails at each write of the first start, of adding a key, and of removing it. */
static int co_fn
ring_changes(void *arg)
{
	struct world *w = arg;
	int done = 0;

	for (uint64_t n = TEAR_NR; done < 4; n++) {
		check_rc(new_disk(w), 0);
		mem_disk_stop_at(w->disk, n / TEAR_NR);
		done = start(w, KEY_A) == 0;
		done += done == 1 && keyring_add(w->ring, pool_a) == 0;
		done += done == 2 && keyring_add(w->ring, pool_b) == 0;
		done += done == 3 && keyring_remove(w->ring, pool_a) == 0;
		power_cycle(w);
		check_rc(start(w, KEY_A), 0);
		check(done != 2 || keyring_has(w->ring, pool_a));
		check(done < 3 || keyring_has(w->ring, pool_b));
		check(done < 4 || !keyring_has(w->ring, pool_a));
	}
	return 0;
}

static bool
keep_none(const uuid_t pool, void *arg)
{
	return false;
}

static int co_fn
destroyed_keys(void *arg)
{
	struct world *w = arg;

	for (uint64_t slot = 0; slot < 2; slot++) {
		check_rc(populate(w), 0);
		check_rc(keyring_add(w->ring, pool_b), 0);
		check_rc(keyring_prune(w->ring, w->plain, keep_none, NULL), 0);
		check(keyring_has(w->ring, pool_a) && !keyring_has(w->ring, pool_b));
		check_rc(keyring_remove(w->ring, pool_a), 0);
		mem_disk_flip_bit(w->disk, KEYRING_FILE, (slot * KEYRING_SLOT_BYTES + 70) * 8);
		check_rc(start(w, KEY_A), 0);
		check_rc(file_read(w, w->dir, POOL ".0.heap"), -DER_BAD_CERT);
		check_rc(keyring_add(w->ring, pool_a), 0);
		check(!file_is(w, POOL ".0.heap", 'h') && file_is(w, "ms.meta", 'm'));
	}
	return 0;
}

static int co_fn
full_ring(void *arg)
{
	struct world *w = arg;
	uuid_t pool = {3};

	check_rc(populate(w), 0);
	for (uint32_t i = 1; i <= KEYRING_POOL_MAX; i++) {
		memcpy(pool + 4, &i, sizeof(i));
		check_rc(keyring_add(w->ring, pool), i < KEYRING_POOL_MAX ? 0 : -DER_NOSPACE);
	}
	check_rc(start(w, KEY_A), 0);
	check(is_whole(w));
	return 0;
}

static void
in_world(void **state)
{
	struct world w = {.buf = dev_buf_alloc(FILE_BYTES)};
	int (*const *fn)(void *arg) = *state;

	test_xs_open(&w.t);
	assert_int_equal(xs_call(w.t.xs, *fn, &w), 0);
	stop(&w);
	mem_disk_destroy(w.disk);
	test_xs_close(&w.t);
	free(w.buf);
}

#define WORLD_TEST(fn)                                                                             \
	{                                                                                          \
#fn, in_world, NULL, NULL, &(int (*)(void *))                                      \
		{                                                                                  \
			fn                                                                         \
		}                                                                                  \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_parse),    cmocka_unit_test(test_sources),
	    cmocka_unit_test(test_envelope), WORLD_TEST(files),
	    WORLD_TEST(torn_writes),         WORLD_TEST(wrong_keys),
	    WORLD_TEST(key_changes),         WORLD_TEST(ring_changes),
	    WORLD_TEST(destroyed_keys),      WORLD_TEST(full_ring),
	};

	log_set_level(LOG_LVL_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
