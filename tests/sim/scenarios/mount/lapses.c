/* Scenes in which the mount's lease runs out (posix/fuse/pages/lapse.c). */
#include <errno.h>
#include <fcntl.h>

#include "lists.h"
#include "steps.h"

enum { EXECUTES = 040 };
constexpr uint64_t LEASE_NS = 3000 * MS;

static void
cut_for(uint64_t ns)
{
	mounter_cut(true);
	task_sleep(ns);
}

static void
lapse_check(int flags)
{
	struct file *f = mapped(flags);
	struct io load = {.file = f, .off = 7};
	struct task *loader;

	CHECK(mapped_load(f, 7) == FILL);
	task_sleep(1500 * MS);
	mounter_cut(true);
	other_write(7, "b", 1);
	loader = task_start(mapped_load_run, &load);
	CHECK(!task_ends_within(loader, 1000 * MS));
	mounter_cut(false);
	task_join(loader);
	CHECK(load.result == 'b');
}

static void
lapse_drops_pages(const struct kernel_conf *conf)
{
	lapse_check(O_RDONLY);
}

static void
lapse_drops_small_file(const struct kernel_conf *conf)
{
	lapse_check(O_RDONLY);
}

/* The page is clean again, but the transfer has not ended. */
static void
lapse_keeps_pinned_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	char *pinned = mapped_pin(f, 10);

	CHECK(mapped_load(f, 0) == FILL && mapped_load(f, 20 * PAGE) == FILL && sys_msync(f) == 0);
	cut_for(LEASE_NS);
	CHECK(page_is_cached(10));
	pinned[5] = 't';
	CHECK(mapped_load(f, 10 * PAGE + 5) == 't');
}

/* The outage is longer than any writeback could wait. */
static void
lapse_keeps_dirty_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 5, 's') == 0);
	cut_for(25 * LEASE_NS);
	CHECK(page_is_cached(0) && mapped_load(f, 5) == 's' && !page_is_being_written(0));
	mounter_cut(false);
	CHECK(sys_msync(f) == 0 && other_byte(5) == 's');
}

static void
lapse_keeps_running_program(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY | EXECUTES);

	CHECK(mapped_load(f, 0) == FILL);
	cut_for(2 * LEASE_NS);
	CHECK(page_is_cached(0));
}

static void
lapse_keeps_library(const struct kernel_conf *conf)
{
	struct file *f;

	other_write(0, "\177ELF", 4);
	f = mapped(O_RDONLY);
	CHECK(mapped_load(f, 1) == 'E' && mapped_load(f, 20 * PAGE) == FILL);
	cut_for(2 * LEASE_NS);
	CHECK(page_is_cached(0) && page_is_cached(20));
}

/* A load that waits for the servers has its pages locked. */
static void
lapse_passes_waiting_load(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	struct io load = {.file = f};

	CHECK(mapped_load(f, 20 * PAGE) == FILL);
	mounter_cut(true);
	task_start(mapped_load_run, &load);
	task_sleep(LEASE_NS);
	CHECK(!page_is_cached(20));
}

/* Any call gives up after a minute. */
static void
lapsed_load_waits_like_read(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	uint64_t began_ns;

	CHECK(mapped_load(f, 0) == FILL);
	cut_for(LEASE_NS);
	began_ns = kernel_now_ns();
	CHECK(mapped_load(f, 0) == -EFAULT && kernel_now_ns() < began_ns + 70000 * MS);
}

static void
short_stall_keeps_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(mapped_load(f, 0) == FILL);
	for (int i = 0; i < 4; i++) {
		mounter_stall();
		task_sleep(LEASE_NS + 450 * MS);
		CHECK(page_is_cached(0));
	}
}

/* The node has begun to follow the write, but the writer waits only until the lease ends. */
static void
store_follows_write_that_has_returned(const struct kernel_conf *conf)
{
	struct io write = {.off = 10, .data = "w", .len = 1};
	struct file *f = mapped(O_RDWR);
	struct task *writer, *dropper;

	CHECK(mapped_load(f, 0) == FILL);
	other_begin_writing();
	CHECK(mapped_load(f, 0) == FILL);
	own_task_trap(AT_NOTIFICATION);
	writer = task_start(other_write_run, &write);
	dropper = own_task_await();
	mounter_cut(true);
	task_join(writer);
	CHECK(mapped_store(f, 10, 's') == 0);
	mounter_cut(false);
	task_release(dropper);
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's');
}

const struct scene lapse_scenes[] = {SCENE(lapse_drops_pages),
				     SMALL_SCENE(lapse_drops_small_file),
				     SCENE(store_follows_write_that_has_returned),
				     SCENE(lapse_keeps_pinned_page),
				     SCENE(lapse_keeps_dirty_page),
				     SCENE(lapse_keeps_running_program),
				     SCENE(lapse_keeps_library),
				     SCENE(lapse_passes_waiting_load),
				     SCENE(lapsed_load_waits_like_read),
				     SCENE(short_stall_keeps_pages),
				     {}};
