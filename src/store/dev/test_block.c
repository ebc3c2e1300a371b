/* The bulk tier on block devices; regular files stand in for them. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/log.h"
#include "runtime/xs.h"
#include "store/dev/block.h"
#include "store/dev/spread.h"

#define MIB (1ull << 20)

static const struct dev_block_id id = {.set = {1, 2, 3}, .generation = 7};
static char paths[2][32];
static struct env env;
static struct xs *xs;

static int
setup(void **state)
{
	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	for (int i = 0; i < 2; i++) {
		int fd = mkstemp(strcpy(paths[i], "/var/tmp/test_block.XXXXXX"));

		assert_int_equal(ftruncate(fd, 18 * MIB), 0);
		close(fd);
		assert_int_equal(dev_block_format(paths[i], &id, false), 0);
	}
	return 0;
}

static int
teardown(void **state)
{
	xs_destroy(xs);
	return unlink(paths[0]) | unlink(paths[1]);
}

static struct dev_dir *
opened(void)
{
	struct dev_dir *dir;
	struct dev_block_info info;

	dev_block_probe(paths[0], &info);
	assert_memory_equal(&info.id, &id, sizeof(id));
	assert_string_equal(info.foreign, "");
	assert_int_equal(dev_dir_open_block(paths[0], false, &dir), 0);
	return dir;
}

static int
name_add(const char *name, uint64_t size, void *arg)
{
	sprintf((char *)arg + strlen(arg), "%s:%u ", name, (unsigned)(size / MIB));
	return 0;
}

static void
expect(struct dev_dir *dir, const char *names, uint64_t free_mib)
{
	uint64_t free_bytes, total;
	char all[256] = "";

	assert_int_equal(dir->ops->list(dir, name_add, all), 0);
	assert_string_equal(all, names);
	assert_int_equal(dir->ops->space(dir, &free_bytes, &total), 0);
	assert_int_equal(free_bytes / MIB, free_mib);
}

/* Each word of a file is its offset plus a mark. One call moves all of it, in two segments. */
static void
pattern(struct dev *dev, uint64_t mark, bool write)
{
	size_t len = dev->size_bytes;
	uint64_t *buf = dev_buf_alloc(len);
	struct iovec iov[2] = {{buf, DEV_BLOCK}, {(char *)buf + DEV_BLOCK, len - DEV_BLOCK}};

	for (size_t i = 0; i < len / 8; i++)
		buf[i] = write ? i + (mark << 32) : 0;
	assert_int_equal(write ? dev_writev(dev, 0, iov, 2, 0) : dev_readv(dev, 0, iov, 2), 0);
	for (size_t i = 0; i < len / 8; i++)
		assert_true(buf[i] == i + (mark << 32));
	free(buf);
	dev_close(dev);
}

static void
make(struct dev_dir *dir, const char *name, uint64_t mib, uint64_t mark)
{
	struct dev *dev;

	assert_int_equal(dir->ops->create(dir, xs, name, mib * MIB, false, &dev), 0);
	pattern(dev, mark, true);
}

static void
check(struct dev_dir *dir, const char *name, uint64_t mark)
{
	struct dev *dev;

	assert_int_equal(dir->ops->open(dir, xs, name, true, &dev), 0);
	pattern(dev, mark, false);
}

static int
scattered(void *arg)
{
	struct dev_dir *dir = opened(), *second;
	struct dev *dev;

	assert_int_equal(dev_dir_open_block(paths[0], false, &second), -DER_BUSY);
	make(dir, "c", 4, 1);
	make(dir, "b", 5, 2);
	make(dir, "a", 4, 3);
	assert_int_equal(dir->ops->create(dir, xs, "a", MIB, false, &dev), -DER_EXIST);
	assert_int_equal(dir->ops->create(dir, xs, "d", 4 * MIB, false, &dev), -DER_NOSPACE);
	assert_int_equal(dir->ops->unlink(dir, "c"), 0);
	assert_int_equal(dir->ops->unlink(dir, "c"), -DER_NONEXIST);
	make(dir, "d", 7, 4); /* in two extents */
	dev_dir_close(dir);

	dir = opened();
	expect(dir, "a:4 b:5 d:7 ", 0);
	check(dir, "a", 3);
	check(dir, "b", 2);
	assert_int_equal(dir->ops->rename(dir, "d", "a"), 0);
	dev_dir_close(dir);

	dir = opened();
	expect(dir, "a:7 b:5 ", 4);
	check(dir, "a", 4);
	dev_dir_close(dir);
	return 0;
}

static void
overwrite(uint64_t off, const char *text)
{
	int fd = open(paths[0], O_WRONLY);

	assert_int_equal(pwrite(fd, text, strlen(text), off), strlen(text));
	close(fd);
}

static int
damaged(void *arg)
{
	struct dev_dir *dir = opened();

	make(dir, "a", 1, 1);
	dev_dir_close(dir);
	for (int copy = 0; copy < 2; copy++) { /* opening repairs each before the next is hit */
		overwrite(copy * MIB + 30, "rot");
		dir = opened();
		expect(dir, "a:1 ", 15);
		dev_dir_close(dir);
	}
	overwrite(30, "rot");
	overwrite(MIB, "no magic");
	assert_int_equal(dev_dir_open_block(paths[0], true, &dir), -DER_CSUM);
	overwrite(0, "no magic");
	assert_int_equal(dev_dir_open_block(paths[0], true, &dir), -DER_UNINIT);
	return 0;
}

/* Version 1 of the format, as bytes: file "a" of 1 MiB in unit 2 of 18. */
static int
stored_sample(void *arg)
{
	static const uint8_t body[] = {1, 2, 3, [16] = 18, 1, 1, 'a', 0x80, 0x80, 0x40, 1, 2, 1};
	struct dev_dir *dir = opened();
	uint8_t label[28 + sizeof(body)];
	int fd = open(paths[0], O_RDONLY);

	make(dir, "a", 1, 1);
	dev_dir_close(dir);
	assert_int_equal(pread(fd, label, sizeof(label), MIB), sizeof(label));
	close(fd);
	assert_memory_equal(label, "DAOSBLK1\1\0\0\0", 12);
	assert_int_equal(label[24], sizeof(body));
	assert_memory_equal(label + 28, body, sizeof(body));
	return 0;
}

static int
spread(void *arg)
{
	const char *both[] = {paths[0], paths[1]}, *swapped[] = {paths[1], paths[0]}, *failed;
	struct dev_dir *dir;

	assert_int_equal(dev_dir_open_spread(both, 2, 3, false, &dir, &failed), 0);
	expect(dir, "", 24); /* two targets share the first device */
	make(dir, "p.0.data", 3, 0);
	make(dir, "p.1.data", 3, 1);
	make(dir, "p.2.data", 3, 2);
	expect(dir, "p.0.data:3 p.1.data:3 p.2.data:3 ", 15);
	dev_dir_close(dir);

	dir = opened();
	expect(dir, "p.0.data:3 p.2.data:3 ", 10);
	assert_int_equal(
	    dev_dir_open_spread(swapped, 2, 3, false, &(struct dev_dir *){NULL}, &failed),
	    -DER_BUSY);
	assert_string_equal(failed, paths[0]);
	dev_dir_close(dir);

	assert_int_equal(dev_dir_open_spread(swapped, 2, 3, false, &dir, &failed), 0);
	check(dir, "p.1.data", 1);
	check(dir, "p.2.data", 2);
	dev_dir_close(dir);
	return 0;
}

static int
resized(void *arg)
{
	struct dev_dir *dir = opened();
	struct dev *dev;

	make(dir, "a", 4, 1);
	make(dir, "b", 5, 2);
	assert_int_equal(dev_dir_resize(dir, "c", MIB), -DER_NONEXIST);
	assert_int_equal(dev_dir_resize(dir, "a", 12 * MIB), -DER_NOSPACE);
	assert_int_equal(dev_dir_resize(dir, "a", 7 * MIB), 0);
	assert_int_equal(dev_dir_resize(dir, "a", 4 * MIB), 0);
	check(dir, "a", 1);
	assert_int_equal(dev_dir_resize(dir, "a", 10 * MIB), 0);
	assert_int_equal(dir->ops->open(dir, xs, "a", false, &dev), 0);
	pattern(dev, 3, true);
	dev_dir_close(dir);

	dir = opened();
	expect(dir, "a:10 b:5 ", 1);
	check(dir, "a", 3);
	check(dir, "b", 2);
	dev_dir_close(dir);
	return 0;
}

static void
put(uint64_t off, const void *bytes, size_t len)
{
	int fd = open(paths[0], O_WRONLY);

	assert_int_equal(pwrite(fd, bytes, len, off), len);
	close(fd);
}

/* The device is refused, and no byte of its labels changes. */
static void
expect_foreign(const char *type)
{
	uint8_t *before = malloc(2 * MIB), *after = malloc(2 * MIB);
	int fd = open(paths[0], O_RDONLY);
	struct dev_block_info info;
	struct dev_dir *dir;

	assert_int_equal(pread(fd, before, 2 * MIB, 0), 2 * MIB);
	dev_block_probe(paths[0], &info);
	assert_int_equal(info.label_rc, 0);
	assert_string_equal(info.foreign, type);
	assert_int_equal(dev_dir_open_block(paths[0], false, &dir), -DER_EXIST);
	assert_int_equal(pread(fd, after, 2 * MIB, 0), 2 * MIB);
	assert_memory_equal(before, after, 2 * MIB);
	close(fd);
	free(before);
	free(after);
	assert_int_equal(dev_block_format(paths[0], &id, false), 0);
	dev_block_probe(paths[0], &info);
	assert_string_equal(info.any, "");
}

/* The superblock of Linux RAID 0.90 is 64 KiB before the end. */
static void
put_raid(void)
{
	put(18 * MIB - 65536, (uint32_t[1024]){0xa92b4efc, 0, 90}, 4096);
}

static int
taken_over(void *arg)
{
	put(446, (uint8_t[66]){[4] = 0x83, [9] = 8, [13] = 8, [64] = 0x55, 0xaa}, 66);
	expect_foreign("a partition table"); /* beside two valid labels */
	put(0, (uint8_t[1024]){0}, 1024);
	put(1024, (uint32_t[]){1, 4000}, 8);
	put(4086, "SWAPSPACE2", 10);
	expect_foreign("swap"); /* in place of the first */
	put_raid();
	expect_foreign("linux_raid_member");
	return 0;
}

/* What users have stored looks like a signature, also after its file is gone. */
static int
disk_image(void *arg)
{
	struct dev_dir *dir = opened();
	struct dev_block_info info;

	make(dir, "a", 16, 1);
	dev_dir_close(dir);
	put_raid();
	dir = opened();
	assert_int_equal(dir->ops->unlink(dir, "a"), 0);
	dev_dir_close(dir);
	dev_dir_close(opened());
	dev_block_probe(paths[0], &info);
	assert_string_equal(info.any, "linux_raid_member");

	/* A label of release 750b0af9 does not say what files have used. */
	assert_int_equal(dev_block_format(paths[0], &id, false), 0);
	put_raid();
	for (int copy = 0; copy < 2; copy++)
		put(copy * MIB + 28 + 18, (uint8_t[12]){0}, 12);
	dev_dir_close(opened());
	return 0;
}

static bool
is_any(const struct dev_signature *sig, void *arg)
{
	return true;
}

/* Version 2 of the format, as bytes, and what the guards make of its signature. */
static int
signed_sample(void *arg)
{
	static const uint8_t signature[4096] = {[1080] = 0x53, 0xef, [1120] = 8, [1144] = 'd', 'a',
						'o',           's',  '_',        'e',          'n',
						'g',           'i',  'n',        'e'};
	static const uint8_t body[] = {1, 2, 3, [16] = 18, 1, 1, 'a', 0x80, 0x80, 0x40, 1, 2, 1};
	uint8_t head[sizeof(signature) + 28 + sizeof(body)];
	int fd = open(paths[0], O_RDONLY);
	struct dev_block_info info;
	struct dev_signature sig;
	struct dev_dir *dir;

	assert_int_equal(dev_signature_find(paths[0], is_any, NULL, &sig), 0);
	assert_int_equal(dev_block_format(paths[0], &id, true), 0);
	dir = opened();
	make(dir, "a", 1, 1);
	dev_dir_close(dir);
	for (int copy = 0; copy < 2; copy++) {
		put(copy * MIB, (uint8_t[8192]){0}, 8192);
		dir = opened();
		check(dir, "a", 1);
		dev_dir_close(dir);
	}
	assert_int_equal(pread(fd, head, sizeof(head), 0), sizeof(head));
	close(fd);
	assert_memory_equal(head, signature, sizeof(signature));
	assert_memory_equal(head + sizeof(signature), "DAOSBLK1\2\0\0\0", 12);
	assert_memory_equal(head + sizeof(signature) + 28, body, sizeof(body));

	assert_int_equal(dev_signature_find(paths[0], is_any, NULL, &sig), 1);
	assert_false(sig.is_file_system);
	dev_block_probe(paths[0], &info);
	assert_true(info.label_rc == 0 && info.has_files && info.any[0] == '\0');
	put(1144, "journal", 8);
	expect_foreign("jbd");
	assert_int_equal(dev_block_format(paths[0], &id, true), 0);
	put(446, (uint8_t[66]){[4] = 0x83, [9] = 8, [13] = 8, [64] = 0x55, 0xaa}, 66);
	expect_foreign("a partition table");
	return 0;
}

static int
detached(void *arg)
{
	const char *both[] = {paths[0], paths[1]}, *failed;
	struct dev_dir *dir, *part;
	struct dev *dev;

	assert_int_equal(dev_dir_open_spread(both, 2, 2, false, &dir, &failed), 0);
	make(dir, "p.0.data", 3, 0);
	make(dir, "p.1.data", 3, 1);
	dev_spread_detach(dir, 1);
	expect(dir, "p.0.data:3 ", 0);
	check(dir, "p.0.data", 0);
	assert_int_equal(dir->ops->open(dir, xs, "p.1.data", false, &dev), -DER_IO);
	assert_int_equal(dir->ops->create(dir, xs, "q.1.data", MIB, false, &dev), -DER_IO);
	assert_int_equal(dev_dir_open_part(paths[1], false, &part), 0);
	dev_spread_attach(dir, 1, part);
	check(dir, "p.1.data", 1);
	dev_dir_close(dir);
	return 0;
}

static void
run(void **state)
{
	assert_int_equal(xs_call(xs, (int (*)(void *)) * state, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    {"scattered", run, setup, teardown, scattered},
	    {"resized", run, setup, teardown, resized},
	    {"damaged", run, setup, teardown, damaged},
	    {"stored_sample", run, setup, teardown, stored_sample},
	    {"signed_sample", run, setup, teardown, signed_sample},
	    {"spread", run, setup, teardown, spread},
	    {"taken_over", run, setup, teardown, taken_over},
	    {"disk_image", run, setup, teardown, disk_image},
	    {"detached", run, setup, teardown, detached},
	};

	log_set_level(LOG_LVL_ERR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
