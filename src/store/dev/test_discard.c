/* Discards in the background. Regular files stand in for the drives, and ioctl() is this file's. */
#include <fcntl.h>
#include <linux/fs.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <cmocka.h>

#include "runtime/xs.h"
#include "store/dev/block.h"

#define MIB         (1ull << 20)
#define GIB         (1ull << 30)
#define DRIVE_BYTES (8 * GIB)

static char paths[2][32];
static struct xs *xs;
static _Atomic uint64_t discarded_bytes;
static atomic_uint running_nr;
static atomic_bool held; /* a discard does not take effect meanwhile */

int
ioctl(int fd, unsigned long request, ...)
{
	uint64_t *range;
	va_list ap;
	int rc;

	va_start(ap, request);
	range = va_arg(ap, uint64_t *);
	va_end(ap);
	if (request != BLKDISCARD)
		return (int)syscall(SYS_ioctl, fd, request, range);
	running_nr++;
	while (held)
		usleep(100);
	rc = fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)range[0],
		       (off_t)range[1]);
	discarded_bytes += range[1];
	running_nr--;
	return rc;
}

static int
setup(void **state)
{
	static struct env env;

	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	discarded_bytes = 0;
	held = true;
	for (int i = 0; i < 2; i++) {
		int fd = mkstemp(strcpy(paths[i], "/var/tmp/test_discard.XXXXXX"));

		assert_int_equal(ftruncate(fd, DRIVE_BYTES), 0);
		close(fd);
		assert_int_equal(
		    dev_block_format(paths[i], &(struct dev_block_id){.set = {1}}, true), 0);
	}
	return 0;
}

static int
teardown(void **state)
{
	xs_destroy(xs);
	return unlink(paths[0]) | unlink(paths[1]);
}

static void
await_discarded(uint64_t bytes)
{
	while (discarded_bytes < bytes || running_nr > 0)
		co_sleep_ns(100000);
	assert_int_equal(discarded_bytes, bytes);
}

static void
block_io(struct dev *dev, uint64_t off, bool write)
{
	uint8_t *buf = dev_buf_alloc(DEV_BLOCK);

	memset(buf, write ? 7 : 0, DEV_BLOCK);
	assert_int_equal(
	    write ? dev_write(dev, off, buf, DEV_BLOCK, 0) : dev_read(dev, off, buf, DEV_BLOCK), 0);
	assert_int_equal(buf[DEV_BLOCK - 1], 7);
	free(buf);
}

/* No command waits for the drives, and they work at the same time until all is done. */
static int
whole_drives(void *arg)
{
	struct dev_dir *dirs[2];
	struct dev *dev;

	for (int i = 0; i < 2; i++)
		assert_int_equal(dev_dir_open_block(paths[i], false, &dirs[i]), 0);
	while (running_nr < 2)
		co_sleep_ns(100000);
	held = false;
	await_discarded(2 * (DRIVE_BYTES - 2 * MIB));
	held = true;
	assert_int_equal(dirs[0]->ops->create(dirs[0], xs, "a", 3 * GIB, false, &dev), 0);
	dev_close(dev);
	assert_int_equal(dirs[0]->ops->unlink(dirs[0], "a"), 0);
	held = false;
	await_discarded(2 * (DRIVE_BYTES - 2 * MIB) + 3 * GIB);
	for (int i = 0; i < 2; i++)
		dev_dir_close(dirs[i]);
	return 0;
}

static int
write_first(void *dev)
{
	block_io(dev, 0, true);
	return 0;
}

/* A file gets space that is being discarded, and more that is on the list. */
static int
written_blocks_stay(void *arg)
{
	static const uint64_t offs[] = {2 * GIB, 2 * GIB + MIB, 5 * GIB - DEV_BLOCK, 3 * GIB};
	struct co_group writer;
	struct dev_dir *dir;
	struct dev *dev;

	assert_int_equal(dev_dir_open_block(paths[0], false, &dir), 0);
	while (running_nr == 0)
		co_sleep_ns(100000);
	assert_int_equal(dir->ops->create(dir, xs, "a", 6 * GIB, false, &dev), 0);
	co_group_init(&writer);
	assert_int_equal(co_group_spawn(&writer, write_first, dev), 0);
	for (int i = 0; i < 4; i++)
		block_io(dev, offs[i], true);
	assert_int_equal(writer.running_nr, 1);
	held = false;
	co_group_join(&writer);
	await_discarded(DRIVE_BYTES - 6 * MIB);
	dev_close(dev);
	dev_dir_close(dir);

	discarded_bytes = 0;
	assert_int_equal(dev_dir_open_block(paths[0], false, &dir), 0);
	await_discarded(2 * GIB - 2 * MIB);
	assert_int_equal(dir->ops->open(dir, xs, "a", true, &dev), 0);
	block_io(dev, 0, false);
	for (int i = 0; i < 4; i++)
		block_io(dev, offs[i], false);
	dev_close(dev);
	dev_dir_close(dir);
	return 0;
}

static int
switched_off(void *arg)
{
	struct dev_dir *dir;

	held = false;
	setenv("DAOS_DISCARD_FREE_SPACE", "0", 1);
	assert_int_equal(dev_dir_open_block(paths[0], false, &dir), 0);
	unsetenv("DAOS_DISCARD_FREE_SPACE");
	co_sleep_ns(20000000);
	dev_dir_close(dir);
	assert_int_equal(discarded_bytes, 0);
	return 0;
}

static int
slow_step_pauses(void *arg)
{
	enum { STEP_NS = 50000000 };
	struct dev_dir *dir;
	uint64_t released_ns;

	assert_int_equal(dev_dir_open_block(paths[0], false, &dir), 0);
	while (running_nr == 0)
		co_sleep_ns(100000);
	usleep(STEP_NS / 1000);
	released_ns = xs_now_ns(xs);
	held = false;
	await_discarded(DRIVE_BYTES - 2 * MIB);
	assert_true(xs_now_ns(xs) - released_ns >= 3 * STEP_NS);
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
	    {"whole_drives", run, setup, teardown, whole_drives},
	    {"written_blocks_stay", run, setup, teardown, written_blocks_stay},
	    {"switched_off", run, setup, teardown, switched_off},
	    {"slow_step_pauses", run, setup, teardown, slow_step_pauses},
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
