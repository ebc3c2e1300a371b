/* How mappings follow other nodes. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lists.h"
#include "steps.h"

/* --- changes of other nodes --- */

static void
write_drops_its_range(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	for (char byte = 'b'; byte != 'e'; byte++) {
		CHECK(mapped_load(f, 0) == FILL && mapped_load(f, 20 * PAGE) > 0);
		other_write(20 * PAGE, &byte, 1);
		CHECK(page_is_cached(0) && mapped_load(f, 20 * PAGE) == byte);
	}
}

static void
small_file_follows(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	for (char byte = 'b'; byte != 'e'; byte++) {
		CHECK(mapped_load(f, 7) > 0);
		other_write(7, &byte, 1);
		CHECK(mapped_load(f, 7) == byte);
	}
}

/* The last page ends in zeros, where the other node writes. */
static void
extension_reaches_mapping(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(mapped_load(f, 0) == FILL && mapped_load(f, ARRAY_BYTES - 1) == FILL);
	for (off_t size = ARRAY_BYTES; size < ARRAY_BYTES + 4 * PAGE; size += 3000) {
		other_write(size, filled, 3000);
		CHECK(mapped_load(f, size) == FILL && mapped_load(f, size + 2999) == FILL);
	}
}

/* The node has named its ranges by then. */
static void
new_range_is_followed(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_load(f, 0) == FILL);
	for (int i = 0; i < 3; i++) {
		other_write(30 * PAGE, "b", 1);
		task_sleep(20 * MS);
	}
	CHECK(mapped_load(f, 30 * PAGE) == 'b');
	other_write(30 * PAGE, "c", 1);
	CHECK(mapped_load(f, 30 * PAGE) == 'c');
}

/* Whichever node has truncated the file, a later extension lies below the size that was named. */
static void
extension_follows_truncation(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	for (off_t size = 30 * PAGE; size >= 20 * PAGE; size -= 10 * PAGE) {
		CHECK(mapped_load(f, 0) == FILL);
		for (int i = 0; i < 3; i++) {
			other_write(15 * PAGE, "b", 1);
			task_sleep(20 * MS);
		}
		if (size == 30 * PAGE)
			other_truncate(size);
		else
			CHECK(sys_ftruncate(f, size) == 0);
		CHECK(sys_fstat_size(f) == size && mapped_load(f, 0) == FILL);
		other_write(size, filled, PAGE);
		CHECK(mapped_load(f, size) == FILL);
	}
}

static void
idle_node_gives_up(const struct kernel_conf *conf)
{
	struct file *f = mapped(conf->sight == PASSED ? O_RDONLY : O_RDWR);

	CHECK(mapped_load(f, 0) == FILL);
	for (off_t i = 0; i < 70; i++) {
		CHECK(i > 60 || page_is_cached(0));
		other_write(ARRAY_BYTES + i, "b", 1);
	}
	task_sleep(100 * MS);
	CHECK(!page_is_cached(0));
	other_write(0, "c", 1);
	CHECK(mapped_load(f, 0) == 'c');
}

static void
steady_append_run(void *unused)
{
	for (int i = 0; i < 60; i++)
		other_append(filled, PAGE / 2);
}

static void
end_read_run(void *f)
{
	char byte;

	CHECK(sys_pwrite(f, filled, 1, 0) == 1);
	CHECK(sys_pread(f, &byte, 1, other_size() - 1) == 1 && byte == FILL);
}

/* A node that writes gives up its few pages when others extend the file. A load of the last page
 * then gets the watch again, while the new size waits for that page. */
static void
load_passes_steady_appenders(const struct kernel_conf *conf)
{
	struct task *first = task_start(steady_append_run, NULL);
	struct task *second = task_start(steady_append_run, NULL);
	struct file *f = sys_open(O_RDWR);

	while (!task_has_ended(first) || !task_has_ended(second))
		CHECK(task_ends_within(task_start(end_read_run, f), 900 * MS));
}

/* A transfer may have pinned the page. */
static void
storing_node_keeps_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 0, 's') == 0);
	for (off_t i = 0; i < 140; i++)
		other_write(ARRAY_BYTES + i, "b", 1);
	task_sleep(100 * MS);
	CHECK(page_is_cached(0));
}

static void
writer_keeps_no_first_pages(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_RDWR);

	CHECK(sys_pwrite(f, filled, 2 * PAGE, PAGE) == 2 * PAGE);
	CHECK(!page_is_cached(1) && !page_is_cached(2));
}

static void
unlock_stores_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(sys_flock(f, LOCK_EX) == 0 && mapped_store(f, 3 * PAGE, 's') == 0);
	CHECK(sys_flock(f, LOCK_UN) == 0 && other_byte(3 * PAGE) == 's');
}

static void
seek_finds_stores(const struct kernel_conf *conf)
{
	struct file *f;

	other_truncate(100 * PAGE);
	f = mapped(O_RDWR);
	CHECK(sys_lseek(f, 50 * PAGE, SEEK_HOLE) == 50 * PAGE);
	CHECK(mapped_store(f, 80 * PAGE, 's') == 0);
	CHECK(sys_lseek(f, 50 * PAGE, SEEK_DATA) == 80 * PAGE);
	CHECK(sys_lseek(f, 80 * PAGE, SEEK_HOLE) > 80 * PAGE);
}

/* --- watches --- */

static void
first_load_gets_size(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	other_write(ARRAY_BYTES, filled, 3 * PAGE);
	CHECK(mapped_load(f, 0) == FILL && mapped_load(f, ARRAY_BYTES + 2 * PAGE) == FILL);
}

static void
open_watches_old_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(mapped_load(f, 0) == FILL && sys_close(f) == 0);
	task_sleep(100 * MS);
	f = mapped(O_RDONLY);
	CHECK(page_is_cached(0));
	other_write(0, "b", 1);
	CHECK(mapped_load(f, 0) == 'b');
}

static void
contended_small_file_moves(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	for (char byte = 'b'; byte != 'e'; byte++) {
		CHECK(mapped_load(f, 7) > 0);
		other_write(7, &byte, 1);
		CHECK(mapped_load(f, 7) == byte);
	}
	CHECK(!other_finds_small_file());
}

static void
rename_drops_small_file(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	other_write(7, "b", 1);
	CHECK(mapped_load(f, 7) == 'b' && sys_rename("s", "t") == 0 && !page_is_cached(0));
}

static void
other_ranges_are_not_told(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	uint32_t nr = 0;

	CHECK(mapped_load(f, 0) == FILL);
	for (int i = 0; i < 4; i++) {
		nr = kernel_notification_nr();
		other_write(30 * PAGE, "b", 1);
		task_sleep(20 * MS);
	}
	CHECK(kernel_notification_nr() == nr);
}

/* No read delegation is to be had, so only their version can keep them. */
static void
version_keeps_pages(const struct kernel_conf *conf)
{
	struct file *f;

	other_write(0, "b", 1);
	f = mapped(O_RDONLY);
	other_write(0, "c", 1);
	CHECK(mapped_load(f, 0) == 'c' && sys_flock(f, LOCK_EX) == 0 && page_is_cached(0));
}

static void
version_follows_own_write(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY), *writer = sys_open(O_WRONLY);

	CHECK(sys_pwrite(writer, "w", 1, 0) == 1 && sys_close(writer) == 0);
	CHECK(mapped_load(f, 0) == 'w' && sys_flock(f, LOCK_EX) == 0 && page_is_cached(0));
}

/* Nothing watches the pages of a closed file. */
static void
version_finds_small_write_at_old_time(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(mapped_load(f, 7) == FILL && sys_close(f) == 0);
	task_sleep(200 * MS);
	other_write_at_old_time(7, "b", 1);
	CHECK(mapped_load(mapped(O_RDONLY), 7) == 'b');
}

/* With one of three seeds, the first write goes to the engine whose clock is ahead. The peer takes
 * the version, because a load would also advance the clock of its engine. */
static void
version_finds_write_by_slow_clock(const struct kernel_conf *conf)
{
	constexpr off_t chunk_bytes = STRIPED_BYTES / ENGINE_NR;
	const uint32_t node = conf->seed / ENGINE_NR % ENGINE_NR;
	const off_t first = (off_t)(conf->seed % ENGINE_NR) * chunk_bytes;
	const off_t second = (first + chunk_bytes) % STRIPED_BYTES;
	struct file *f = sys_open(O_WRONLY);
	uint64_t version;

	CHECK(sys_pwrite(f, "b", 1, second) == 1);
	other_begin_writing();
	server_clock_advance(node, 300 * MS);
	other_write(first, "o", 1);
	version = peer_version();
	CHECK(sys_pwrite(f, "w", 1, second) == 1 && peer_version() != version);
}

/* --- without a watch --- */

/* A library keeps its pages however long that takes. The timer alone would need 3 s. */
static void
watch_returns_after_restart(const struct kernel_conf *conf)
{
	struct file *f;

	other_write(0, "\177ELF", 4);
	f = mapped(O_RDONLY);
	CHECK(mapped_load(f, 10) == FILL);
	servers_restart();
	task_sleep(2200 * MS);
	CHECK(page_is_cached(0));
	other_write(10, "b", 1);
	CHECK(mapped_load(f, 10) == 'b');
}

static void
unwatched_file_is_compared(const struct kernel_conf *conf)
{
	struct file *f;

	other_hand_out();
	f = mapped(O_RDONLY);
	CHECK(mapped_load(f, 0) == FILL);
	other_write(0, "b", 1);
	task_sleep(4000 * MS);
	CHECK(mapped_load(f, 0) == 'b');
}

/* A transfer may have pinned the page. */
static void
unwatched_pages_stay_until_fsync(const struct kernel_conf *conf)
{
	struct file *f;

	other_hand_out();
	f = mapped(O_RDWR);
	CHECK(mapped_load(f, 0) == FILL);
	other_write(0, "b", 1);
	task_sleep(4000 * MS);
	CHECK(page_is_cached(0) && sys_msync(f) == 0 && mapped_load(f, 0) == 'b');
}

/* --- locks of another file --- */

static void
lock_finds_untold_write(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_load(f, 0) == FILL);
	peer_write_untold(0, "p", 1);
	CHECK(page_is_cached(0) && sys_flock_elsewhere(LOCK_EX) == 0 && mapped_load(f, 0) == 'p');
}

static void
lock_gives_size_without_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	other_write(ARRAY_BYTES, filled, 3 * PAGE);
	CHECK(sys_flock_elsewhere(LOCK_EX) == 0 && mapped_load(f, ARRAY_BYTES + 2 * PAGE) == FILL);
}

static void
unlock_stores_other_files(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(sys_flock_elsewhere(LOCK_EX) == 0 && mapped_store(f, 3 * PAGE, 's') == 0);
	CHECK(sys_flock_elsewhere(LOCK_UN) == 0 && other_byte(3 * PAGE) == 's');
	CHECK(page_is_cached(3) || conf->sight == PASSED);
}

/* --- two nodes that could wait for each other --- */

/* Start a call that then waits for the peer. */
static struct task *
stalled_start(void (*fn)(void *arg), void *arg)
{
	struct task *t;

	peer_stall(true);
	t = task_start(fn, arg);
	CHECK(!task_ends_within(t, 50 * MS));
	return t;
}

static void
stalled_finish(const struct task *t)
{
	peer_stall(false);
	task_join(t);
}

static void
telling_write_holds_up_no_load(const struct kernel_conf *conf)
{
	struct io write = {mapped(O_RDWR), PAGE, filled, PAGE}, load = {write.file, PAGE};
	struct task *writer;

	peer_map();
	writer = stalled_start(pwrite_run, &write);
	CHECK(task_ends_within(task_start(mapped_load_run, &load), 200 * MS));
	stalled_finish(writer);
	CHECK(write.result == PAGE && load.result == FILL);
}

/* The write keeps the lock of a page that it fills only in part. */
static void
locked_page_counts_as_dropped(const struct kernel_conf *conf)
{
	struct io write = {mapped(O_RDWR), 10, "w", 1};
	struct task *writer;
	uint64_t began_ns;

	CHECK(mapped_load(write.file, 0) == FILL);
	other_begin_writing();
	peer_map();
	writer = stalled_start(pwrite_run, &write);
	began_ns = kernel_now_ns();
	peer_write(11, "p", 1);
	CHECK(kernel_now_ns() < began_ns + 200 * MS);
	stalled_finish(writer);
	CHECK(mapped_load(write.file, 10) == 'w' && mapped_load(write.file, 11) == 'p');
}

static void
small_writeback_holds_up_no_recall(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	struct io write = {.off = 20, .data = "w", .len = 1};

	CHECK(mapped_store(f, 10, 's') == 0);
	CHECK(task_ends_within(task_start(other_write_run, &write), 300 * MS));
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's' && other_byte(20) == 'w');
}

/* The peer follows the writeback's recall only after its own write, whose recall finds the page
 * being written. */
static void
small_writebacks_wait_for_no_lease(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	struct task *syncer;
	uint64_t began_ns;

	CHECK(mapped_store(f, 10, 's') == 0);
	peer_map();
	syncer = stalled_start(msync_run, f);
	began_ns = kernel_now_ns();
	peer_write_untold(20, "p", 1);
	CHECK(kernel_now_ns() < began_ns + 300 * MS);
	stalled_finish(syncer);
	CHECK(mapped_load(f, 20) == 'p' && other_byte(10) == 's' && other_byte(20) == 'p');
}

static void
stopped_thread_holds_up_no_recall(const struct kernel_conf *conf)
{
	struct io write = {.data = "w", .len = 1};
	struct task *asker;

	CHECK(mapped_load(mapped(O_RDONLY), 0) == FILL);
	asker = task_start_held(lookup_run, NULL, AT_ANSWER);
	CHECK(task_ends_within(task_start(other_write_run, &write), 400 * MS));
	task_finish(asker, asker);
}

static void
unlock_run(void *f)
{
	CHECK(sys_flock(f, LOCK_UN) == 0);
}

static void
writeback_tells_after_answer(const struct kernel_conf *conf)
{
	void (*const calls[])(void *f) = {msync_run, unlock_run, close_run};
	struct file *f = mapped(O_RDWR);

	peer_map();
	CHECK(sys_flock(f, LOCK_EX) == 0);
	for (uint32_t i = 0; i < sizeof(calls) / sizeof(*calls); i++) {
		struct task *t;

		CHECK(mapped_store(f, 8 * PAGE * i, 's') == 0);
		t = stalled_start(calls[i], f);
		CHECK(!page_is_being_written(8 * i) && other_byte(8 * PAGE * i) == 's');
		stalled_finish(t);
	}
}

/* --- exclusive pages --- */

static void
take_finds_store(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 0, 's') == 0 && sys_msync(f) == 0 && mapped_store(f, 0, 't') == 0);
	CHECK(other_take(0) && other_byte(0) == 't' && !page_is_cached(0) && page_is_cached(1));
}

static void
array_is_not_exclusive(const struct kernel_conf *conf)
{
	struct file *f;

	other_truncate(100 * PAGE);
	f = mapped(O_RDWR);
	for (off_t idx = 0; idx < 100; idx++)
		CHECK(mapped_store(f, idx * PAGE, 's') == 0 && sys_msync(f) == 0);
	CHECK(other_take(0) && !other_take(99) && other_byte(99 * PAGE) == 's');
}

/* The time doubles with each load that no store follows. */
static void
taken_page_gets_used_first(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	uint64_t took_ns = 0;

	CHECK(mapped_store(f, 0, 's') == 0 && sys_msync(f) == 0 && other_take(0));
	for (int i = 0; i < 8; i++) {
		CHECK(mapped_load(f, 0) == 's');
		took_ns = kernel_now_ns();
		CHECK(other_take(0) && !page_is_cached(0));
		took_ns = kernel_now_ns() - took_ns;
	}
	CHECK(took_ns > 6 * MS && took_ns < 30 * MS);
}

static void
stored_small_file_moves(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 0, 's') == 0 && other_finds_small_file());
	CHECK(sys_msync(f) == 0 && !other_finds_small_file());
	CHECK(mapped_store(f, 0, 't') == 0 && other_take(0) && other_byte(0) == 't');
}

const struct scene mapping_scenes[] = {
    SCENE(write_drops_its_range),
    SMALL_SCENE(small_file_follows),
    SCENE(extension_reaches_mapping),
    SCENE(new_range_is_followed),
    SCENE(extension_follows_truncation),
    SCENE(idle_node_gives_up),
    SCENE(load_passes_steady_appenders, .delay_percent = 20),
    SCENE(storing_node_keeps_pages),
    SCENE(writer_keeps_no_first_pages),
    SCENE(unlock_stores_pages),
    SCENE(seek_finds_stores),
    SCENE(take_finds_store),
    SCENE(array_is_not_exclusive),
    SCENE(first_load_gets_size),
    SCENE(open_watches_old_pages),
    SMALL_SCENE(contended_small_file_moves),
    SMALL_SCENE(rename_drops_small_file),
    SCENE(other_ranges_are_not_told),
    SCENE(version_keeps_pages),
    SMALL_SCENE(version_follows_own_write),
    SMALL_SCENE(version_finds_small_write_at_old_time),
    {"version_finds_write_by_slow_clock", version_finds_write_by_slow_clock, STRIPED_BYTES},
    SCENE(watch_returns_after_restart, .fits = traces_callers),
    SCENE(unwatched_file_is_compared),
    SCENE(unwatched_pages_stay_until_fsync),
    SCENE(lock_finds_untold_write),
    SCENE(lock_gives_size_without_pages),
    SCENE(unlock_stores_other_files),
    SCENE(telling_write_holds_up_no_load),
    SCENE(locked_page_counts_as_dropped),
    SMALL_SCENE(small_writeback_holds_up_no_recall),
    SMALL_SCENE(small_writebacks_wait_for_no_lease),
    SCENE(stopped_thread_holds_up_no_recall),
    SCENE(writeback_tells_after_answer),
    SCENE(taken_page_gets_used_first),
    SMALL_SCENE(stored_small_file_moves),
    {},
};
