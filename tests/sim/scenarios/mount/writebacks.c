/* What a writeback stores. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lists.h"
#include "steps.h"

static void
writeback_keeps_other_bytes(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0);
	other_write(20, "w", 1);
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's' && other_byte(20) == 'w');
}

static void
later_write_beats_store(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0);
	other_write(10, "w", 1);
	CHECK(sys_msync(f) == 0 && other_byte(10) == 'w' && mapped_load(f, 10) == 'w');
}

/* The node reads the file after the write was stored, so only the bytes can tell. */
static void
write_beats_store_beside_reads(const struct kernel_conf *conf)
{
	struct io write = {.off = 10, .data = "w", .len = 1};
	struct file *f = mapped(O_RDWR);
	struct task *writer, *dropper;

	CHECK(mapped_load(f, 0) == FILL);
	other_write(0, "b", 1); /* the recall is over */
	task_sleep(20 * MS);
	CHECK(mapped_store(f, 10, 's') == 0);
	own_task_trap(AT_NOTIFICATION);
	writer = task_start(other_write_run, &write);
	dropper = own_task_await();
	CHECK(mapped_load(f, 20 * PAGE) == FILL);
	task_release(dropper);
	task_join(writer);
	CHECK(sys_msync(f) == 0 && other_byte(10) == 'w');
}

/* The write leaves the servers' bytes as they were. */
static void
same_bytes_beat_store(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, 11, 's') == 0);
	other_write(10, filled, 1);
	CHECK(sys_msync(f) == 0 && other_byte(10) == FILL && mapped_load(f, 10) == FILL);
	CHECK(other_byte(11) == 's');
}

static void
long_write_beats_stores(const struct kernel_conf *conf)
{
	static char data[3 * PAGE];
	struct file *f = mapped(O_RDWR);

	memset(data, FILL, sizeof(data));
	data[PAGE] = 'w';
	for (off_t idx = 0; idx < 4; idx++)
		CHECK(mapped_store(f, idx * PAGE, 's') == 0);
	other_write(0, data, sizeof(data));
	CHECK(sys_msync(f) == 0 && other_byte(0) == FILL && other_byte(PAGE) == 'w');
	CHECK(other_byte(2 * PAGE) == FILL && other_byte(3 * PAGE) == 's');
}

/* The page is loaded after the write was stored, and before the node hears of it. */
static void
store_beats_write_that_it_has_seen(const struct kernel_conf *conf)
{
	struct io write = {.off = 20 * PAGE, .data = "w", .len = 1};
	struct file *f = mapped(O_RDWR);
	struct task *writer, *dropper;

	CHECK(mapped_load(f, 0) == FILL);
	other_write(0, "b", 1); /* the recall is over */
	task_sleep(20 * MS);
	own_task_trap(AT_NOTIFICATION);
	writer = task_start(other_write_run, &write);
	dropper = own_task_await();
	CHECK(mapped_load(f, 20 * PAGE) == 'w' && mapped_store(f, 20 * PAGE, 's') == 0);
	task_release(dropper);
	task_join(writer);
	CHECK(sys_msync(f) == 0 && other_byte(20 * PAGE) == 's');
}

static void
writeback_makes_no_file_longer(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 20 * PAGE + 5, 's') == 0 && mapped_store(f, 30 * PAGE, 's') == 0);
	other_truncate(20 * PAGE + 10);
	CHECK(sys_msync(f) == 0 && other_size() == 20 * PAGE + 10 &&
	      other_byte(20 * PAGE + 5) == 's');
}

static void
direct_write_meets_dirty_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR), *writer = sys_open(O_WRONLY);

	CHECK(file_is_direct(writer) && mapped_store(f, 10, 's') == 0 &&
	      mapped_store(f, 11, 's') == 0);
	CHECK(sys_pwrite(writer, "w", 1, 11) == 1 && mapped_load(f, 11) == 'w');
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's' && other_byte(11) == 'w');
}

static void
cached_write_run(void *f)
{
	CHECK(sys_pwrite(f, "w", 1, 10) == 1);
}

/* The page is dropped and loaded again between the writer's copy and its request. */
static void
write_outlasts_its_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	struct task *writer;

	CHECK(mapped_load(f, 10) == FILL);
	writer = task_start_held(cached_write_run, f, AT_WRITE_COPIED);
	other_write(20, "o", 1);
	CHECK(mapped_load(f, 20) == 'o');
	task_release(writer);
	task_join(writer);
	CHECK(mapped_load(f, 10) == 'w');
}

static void
reloaded_page_undoes_no_write(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	struct task *writer;

	CHECK(mapped_load(f, 10) == FILL);
	writer = task_start_held(cached_write_run, f, AT_WRITE_COPIED);
	other_write(20, "o", 1);
	CHECK(mapped_store(f, 30, 's') == 0);
	task_release(writer);
	task_join(writer);
	CHECK(mapped_load(f, 10) == 'w' && sys_msync(f) == 0);
	CHECK(other_byte(10) == 'w' && other_byte(20) == 'o' && other_byte(30) == 's');
}

/* The page is loaded before the writer's copy, but dfuse cannot tell. One of the stores puts back
 * the byte that the write has replaced. */
static void
stores_beat_write_in_doubt(const struct kernel_conf *conf)
{
	struct io write = {mapped(O_RDWR), 10, "www", 3};
	struct task *writer, *dropper;

	CHECK(mapped_load(write.file, 10) == FILL && sys_pwrite(write.file, filled, 1, 10) == 1);
	writer = task_start_held(pwrite_run, &write, AT_WRITE_START);
	other_write(20, "o", 1);
	CHECK(mapped_load(write.file, 20) == 'o');
	task_sleep(20 * MS);
	own_task_trap(AT_NOTIFICATION);
	task_release(writer);
	dropper = own_task_await();
	CHECK(mapped_load(write.file, 10) == 'w');
	CHECK(mapped_store(write.file, 10, FILL) == 0 && mapped_store(write.file, 11, 's') == 0);
	task_finish(dropper, writer);
	CHECK(sys_msync(write.file) == 0);
	CHECK(other_byte(10) == FILL && other_byte(11) == 's' && other_byte(12) == 'w');
}

static void
page_write_run(void *f)
{
	char page[PAGE];

	memset(page, 'w', PAGE);
	CHECK(sys_pwrite(f, page, PAGE, 20 * PAGE) == PAGE);
}

/* dfuse has never seen the page that is dropped. */
static void
write_outlasts_its_new_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	struct task *writer;

	CHECK(mapped_load(f, 0) == FILL);
	task_sleep(200 * MS);
	writer = task_start_held(page_write_run, f, AT_WRITE_COPIED);
	other_write(20 * PAGE, "o", 1);
	CHECK(mapped_load(f, 20 * PAGE) > 0);
	task_release(writer);
	task_join(writer);
	CHECK(mapped_load(f, 20 * PAGE + 1) == 'w');
}

/* Mapping a direct descriptor drops all pages, without a request. */
static void
write_outlasts_a_silent_drop(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR), *other = sys_open(O_RDWR | O_APPEND);
	struct task *writer;

	CHECK(mapped_load(f, 10) == FILL);
	task_sleep(200 * MS);
	CHECK(sys_pwrite(f, "v", 1, 10) == 1);
	writer = task_start_held(cached_write_run, f, AT_WRITE_COPIED);
	sys_mmap(other);
	CHECK(mapped_load(f, 10) > 0);
	task_release(writer);
	task_join(writer);
	CHECK(mapped_load(f, 10) == 'w');
}

/* The drop for one write must not put the next one in doubt. */
static void
undisturbed_write_keeps_its_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_load(f, 10) == FILL && sys_pwrite(f, "u", 1, 10) == 1);
	other_write(20, "o", 1);
	CHECK(mapped_load(f, 20) == 'o');
	task_sleep(200 * MS);
	CHECK(sys_pwrite(f, "v", 1, 10) == 1 && mapped_load(f, 10) == 'v');
	CHECK(sys_pwrite(f, "w", 1, 10) == 1 && (page_is_cached(0) || file_is_direct(f)));
}

static void
mapper_drops_earlier_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(mapped_load(f, 10) == FILL);
	f = mapped(O_RDWR);
	CHECK(mapped_store(f, 10, 's') == 0);
	peer_write_untold(20, "p", 1);
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's' && other_byte(20) == 'p');
}

static void
oldest_hashes_drop_their_pages(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0);
	originals_crowd();
	task_sleep(100 * MS);
	CHECK(!page_is_cached(0) && other_byte(10) == 's');
}

/* The peer's lease ends, so the node has a read delegation again. */
static void
new_delegation_covers_no_old_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0);
	peer_write_untold(20, "p", 1);
	task_sleep(8000 * MS);
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's' && other_byte(20) == 'p');
}

static void
copy_keeps_interleaved_changes(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, 4000, 's') == 0);
	peer_write_untold(2000, "p", 1);
	CHECK(sys_msync(f) == 0 && other_byte(2000) == 'p' && other_byte(4000) == 's');
}

static void
original_is_found_without_copy(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, PAGE + 4000, 's') == 0);
	CHECK(mapped_store(f, 2 * PAGE + 10, 's') == 0);
	peer_write_untold(4000, "p", 1);
	peer_write_untold(PAGE + 10, "p", 1);
	originals_lose_copies();
	CHECK(sys_msync(f) == 0 && other_byte(10) == 's' && other_byte(4000) == 'p');
	CHECK(other_byte(PAGE + 10) == 'p' && other_byte(PAGE + 4000) == 's');
	CHECK(other_byte(2 * PAGE + 10) == 's');
}

static void
writeback_fails_without_original(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, 4000, 's') == 0);
	peer_write_untold(2000, "p", 1);
	originals_lose_copies();
	CHECK(sys_msync(f) == -EIO && other_byte(2000) == 'p');
}

static void
odd_bytes_write_run(void *ends)
{
	for (off_t off = 1; !*(bool *)ends; off += 2) {
		peer_write_untold(off, "p", 1);
		CHECK(off < PAGE - 1);
	}
}

/* The peer's writes refuse the merged updates. It writes each byte once, so all must remain. */
static void
scattered_stores_pass_steady_writer(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	char page[PAGE];
	bool ends = false;
	struct task *writer;
	off_t off = 1;

	for (off_t even = 0; even < PAGE; even += 2)
		CHECK(mapped_store(f, even, 's') == 0);
	peer_write_untold(PAGE, "p", 1);
	writer = task_start(odd_bytes_write_run, &ends);
	CHECK(sys_msync(f) == 0);
	ends = true;
	task_join(writer);
	CHECK(other_read(0, page, PAGE) == PAGE && page[off] == 'p');
	for (off_t even = 0; even < PAGE; even += 2)
		CHECK(page[even] == 's');
	while (page[off] == 'p')
		off += 2;
	CHECK(memchr(page + off, 'p', PAGE - off) == NULL);
}

/* The program may have stored FILL in the second byte. */
static void
ambiguous_writeback_fails(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0);
	peer_write_untold(10, "pp", 2);
	CHECK(sys_msync(f) == -EIO && other_byte(10) == 'p' && other_byte(11) == 'p');
}

/* Mapping a direct descriptor drops all pages, and the node keeps its delegation. */
static void
page_that_lacks_write_is_not_whole(const struct kernel_conf *conf)
{
	struct io write = {mapped(O_RDWR), 10, "w", 1};
	struct file *direct = sys_open(O_RDWR | O_APPEND);
	struct task *writer;

	CHECK(mapped_load(write.file, 10) == FILL && sys_pwrite(write.file, "v", 1, 10) == 1);
	writer = task_start_held(pwrite_run, &write, AT_WRITE_COPIED);
	sys_mmap(direct);
	CHECK(mapped_store(write.file, 30, 's') == 0);
	task_finish(writer, writer);
	CHECK(sys_msync(write.file) == 0 && other_byte(10) == 'w' && other_byte(30) == 's');
}

static bool
maps_direct_files(const struct kernel_conf *conf)
{
	return conf->release == LINUX_NEWEST;
}

static void
mmap_run(void *f)
{
	sys_mmap(f);
}

/* The second drop writes back a page that lacks the write, at some time before that arrives. */
static void
write_follows_writeback_of_reloaded_page(const struct kernel_conf *conf)
{
	struct io write = {mapped(O_RDWR), 10, "w", 1};
	struct file *direct = sys_open(O_RDWR | O_APPEND);

	for (uint64_t delay_us = 0; delay_us < 600; delay_us += 20) {
		struct task *writer, *syncer;

		CHECK(mapped_load(write.file, 10) > 0 && sys_pwrite(write.file, "v", 1, 10) == 1);
		writer = task_start_held(pwrite_run, &write, AT_WRITE_COPIED);
		sys_mmap(direct);
		CHECK(mapped_store(write.file, 30, 's') == 0);
		syncer = task_start(mmap_run, direct);
		task_sleep(delay_us * 1000 + 1);
		task_finish(writer, writer);
		task_join(syncer);
		CHECK(other_byte(10) == 'w' && other_byte(30) == 's');
		CHECK(sys_pwrite(write.file, filled, 1, 30) == 1);
	}
}

static void
store_follows_direct_read(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR), *direct = sys_open(O_RDONLY | O_DIRECT);
	char byte;

	CHECK(mapped_load(f, 10) == FILL);
	peer_write_untold(10, "p", 1);
	CHECK(sys_pread(direct, &byte, 1, 10) == 1 && byte == 'p');
	CHECK(mapped_store(f, 10, FILL) == 0 && sys_msync(f) == 0 && other_byte(10) == FILL);
}

/* The write takes the pinned page from the file. */
static void
read_into_mapping_is_stored(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR), *direct = sys_open(O_RDONLY | O_DIRECT);
	char *pinned = mapped_pin(f, 0);

	other_write(20 * PAGE, "r", 1);
	other_write(100, "w", 1);
	CHECK(sys_pread(direct, pinned, 1, 20 * PAGE) == 1);
	CHECK(sys_msync(f) == 0 && other_byte(0) == 'r' && mapped_load(f, 0) == 'r');
}

/* --- the end of the file --- */

static void
grown_page_store(struct file *f, off_t size)
{
	other_write(size, filled, 1000);
	CHECK(mapped_load(f, size + 500) == FILL && mapped_store(f, size + 500, 's') == 0);
	CHECK(sys_msync(f) == 0 && other_byte(size + 500) == 's' && other_size() == size + 1000);
}

/* A node without pages is not told. */
static void
grown_page_keeps_store(const struct kernel_conf *conf)
{
	grown_page_store(mapped(O_RDWR), ARRAY_BYTES);
}

static void
grown_small_file_keeps_store(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_load(f, 0) == FILL);
	grown_page_store(f, SMALL_BYTES);
}

/* The page is loaded before the node has followed the extension. */
static void
growing_page_keeps_store(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .data = filled, .len = 1000};
	struct file *f = mapped(O_RDWR);
	struct task *writer, *dropper;

	CHECK(mapped_load(f, 0) == FILL);
	other_begin_writing();
	task_sleep(20 * MS);
	dropper = trap_spring(AT_NOTIFICATION, other_write_run, &write, &writer);
	CHECK(mapped_load(f, ARRAY_BYTES + 500) == FILL);
	CHECK(mapped_store(f, ARRAY_BYTES + 500, 's') == 0);
	task_finish(dropper, writer);
	CHECK(sys_msync(f) == 0 && other_byte(ARRAY_BYTES + 500) == 's');
}

/* Begin a truncation at this time after an msync(), which may be negative. */
static void
truncation_race(struct file *f, off_t size, int64_t delay_ns)
{
	struct io cut = {.off = 1000};
	struct task *first, *second;

	CHECK(mapped_store(f, size - 10, 's') == 0);
	first = delay_ns < 0 ? task_start(other_truncate_run, &cut) : task_start(msync_run, f);
	task_sleep(llabs(delay_ns) + 1);
	second = delay_ns < 0 ? task_start(msync_run, f) : task_start(other_truncate_run, &cut);
	task_join(first);
	task_join(second);
	CHECK(other_size() == cut.off);
}

static void
writeback_undoes_no_truncation(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	for (int64_t delay_us = -1500; delay_us < 500; delay_us += 50) {
		other_write(1000, filled, ARRAY_BYTES - 1000);
		CHECK(sys_fstat_size(f) == ARRAY_BYTES);
		truncation_race(f, ARRAY_BYTES, delay_us * 1000);
	}
}

static void
pread_run(void *arg)
{
	struct io *io = arg;

	io->result = sys_pread(io->file, (void *)io->data, io->len, io->off);
}

/* The truncation begins at this time after a read into the last page, which may be negative. */
static void
read_into_mapping_undoes_no_truncation(const struct kernel_conf *conf)
{
	struct io read = {.file = sys_open(O_RDONLY | O_DIRECT), .len = 50}, cut = {.off = 1000};
	struct file *f = mapped(O_RDWR);

	for (int64_t delay_us = -1000; delay_us < 1000; delay_us += 100) {
		struct task *first, *second;

		other_write(1000, filled, ARRAY_BYTES - 1000);
		CHECK(sys_fstat_size(f) == ARRAY_BYTES);
		read.data = mapped_pin(f, ARRAY_BYTES / PAGE);
		first = delay_us < 0 ? task_start(other_truncate_run, &cut)
				     : task_start(pread_run, &read);
		task_sleep(llabs(delay_us) * 1000 + 1);
		second = delay_us < 0 ? task_start(pread_run, &read)
				      : task_start(other_truncate_run, &cut);
		task_join(first);
		task_join(second);
		CHECK(read.result == (ssize_t)read.len && other_size() == cut.off);
	}
}

/* --- writebacks that dfuse causes beside a write --- */

/* The write is about to drop a dirty page. The peer hears of nothing else until it has followed. */
static void
peer_hears_write_first(const struct io *write, struct task *writer)
{
	peer_stall(true);
	task_release(writer);
	task_sleep(200 * MS);
	CHECK(other_byte(PAGE - 1) == 's' && peer_heard_end() == write->off + write->len);
	peer_stall(false);
	task_join(writer);
	CHECK(sys_msync(write->file) == 0 && peer_heard_end() == PAGE);
}

static void
direct_write_tells_before_writeback(const struct kernel_conf *conf)
{
	struct io write = {sys_open(O_WRONLY), 100, "w", 1};
	struct file *f = mapped(O_RDWR);
	struct task *writer;

	peer_map();
	writer = task_start_held(pwrite_run, &write, AT_REQUEST);
	CHECK(mapped_store(f, PAGE - 1, 's') == 0);
	peer_hears_write_first(&write, writer);
}

/* Such a kernel writes the page back before it sends the write. The peer may be storing its own. */
static void
direct_write_follows_told_writeback(const struct kernel_conf *conf)
{
	struct io write = {sys_open(O_WRONLY), 100, "w", 1};
	struct task *writer;

	peer_map();
	CHECK(mapped_store(mapped(O_RDWR), PAGE - 1, 's') == 0);
	peer_stall(true);
	writer = task_start(pwrite_run, &write);
	task_sleep(200 * MS);
	CHECK(peer_heard_end() == PAGE && other_byte(100) == FILL);
	peer_stall(false);
	CHECK(task_ends_within(writer, 100 * MS) && other_byte(100) == 'w');
}

static void
cached_write_tells_before_writeback(const struct kernel_conf *conf)
{
	struct io write = {mapped(O_RDWR), 100, "w", 1};
	struct task *writer;

	peer_map();
	CHECK(mapped_load(write.file, 10) == FILL);
	writer = task_start_held(pwrite_run, &write, AT_WRITE_COPIED);
	other_write(20, "o", 1);
	CHECK(mapped_store(write.file, PAGE - 1, 's') == 0);
	peer_hears_write_first(&write, writer);
}

/* Truncate the file behind off, and store two bytes there. Returns the thread that has lowered the
 * size, and has yet to drop their page. */
static struct task *
store_after_truncation(struct file *f, off_t off)
{
	CHECK(mapped_load(f, 0) == FILL);
	other_truncate(off + 100);
	task_sleep(200 * MS);
	own_task_trap(AT_PAGE_DROP);
	CHECK(mapped_store(f, off, 's') == 0 && mapped_store(f, off + 1, 's') == 0);
	return own_task_await();
}

/* The peer's write has yet to tell. It overwrites one of the two bytes, and the one before them.
 * Without a delay it comes before the drop. */
static void
write_beside_drop(struct file *f, off_t off, struct task *dropper, uint64_t delay_ns)
{
	if (delay_ns > 0) {
		task_release(dropper);
		task_sleep(delay_ns);
	}
	peer_write_untold(off - 1, "ww", 2);
	if (delay_ns == 0)
		task_release(dropper);
	task_join(dropper);
	CHECK(sys_msync(f) == 0 && other_byte(off - 1) == 'w' && other_byte(off) == 'w');
	CHECK(other_byte(off + 1) == 's' && mapped_load(f, off) == 'w');
}

static void
write_beats_store_after_truncation(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	for (off_t i = 0; i < 16; i++) {
		const off_t off = (39 - 2 * i) * PAGE + 10;

		write_beside_drop(f, off, store_after_truncation(f, off), i * 20000);
	}
}

static void
write_beats_store_after_extension(const struct kernel_conf *conf)
{
	struct io extension = {.off = ARRAY_BYTES, .data = filled, .len = 1000};
	struct file *f = mapped(O_RDWR);
	struct task *writer, *dropper;

	CHECK(mapped_load(f, 0) == FILL);
	dropper = trap_spring(AT_NOTIFICATION, other_write_run, &extension, &writer);
	while (kernel_size() == ARRAY_BYTES) {
		own_task_trap(AT_NOTIFICATION);
		task_release(dropper);
		dropper = own_task_await();
	}
	task_join(writer);
	CHECK(mapped_store(f, ARRAY_BYTES + 10, 's') == 0 &&
	      mapped_store(f, ARRAY_BYTES + 11, 's') == 0);
	write_beside_drop(f, ARRAY_BYTES + 10, dropper, 0);
}

/* The write has yet to tell when the news of another part of the page drops that. */
static void
write_beats_store_beside_news(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, 11, 's') == 0);
	peer_write_untold(9, "ww", 2);
	peer_write_back(2000, "p", 1);
	CHECK(sys_msync(f) == 0 && other_byte(9) == 'w' && other_byte(10) == 'w');
	CHECK(other_byte(11) == 's' && other_byte(2000) == 'p');
}

static void
conflict_with_told_store_fails(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, PAGE + 10, 's') == 0);
	peer_write_back(10, "p", 1);
	CHECK(other_byte(10) == 's');
	peer_write_back(PAGE + 10, "pp", 2);
	CHECK(sys_msync(f) == -EIO && other_byte(PAGE + 10) == 'p');
}

static void
writeback_names_changed_bytes(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	peer_map();
	CHECK(mapped_store(f, PAGE + 30, 's') == 0 && sys_msync(f) == 0);
	CHECK(peer_heard_end() == PAGE + 31);
}

/* A truncation of this node would hold the writeback back, and with it the other node's call. */
static void
same_size_leaves_dirty_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, ARRAY_BYTES - 1, 's') == 0);
	other_truncate(ARRAY_BYTES);
	CHECK(other_byte(ARRAY_BYTES - 1) == FILL);
	CHECK(sys_msync(f) == 0 && other_byte(ARRAY_BYTES - 1) == 's');
}

static void
store_follows_write_of_dead_node(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_load(f, 10) == FILL);
	peer_write_untold(10, "p", 1);
	task_sleep(100 * MS);
	CHECK(mapped_store(f, 10, 's') == 0 && sys_msync(f) == 0 && other_byte(10) == 's');
}

/* The write returns when the node's lease has ended, and the store comes after that. */
static void
late_drop_keeps_store_after_outage(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDWR);
	struct task *dropper = store_after_truncation(f, CUT);

	mounter_cut(true);
	other_write(CUT, "w", 1);
	CHECK(mapped_store(f, CUT, 't') == 0);
	task_release(dropper);
	task_sleep(1000 * MS);
	mounter_cut(false);
	task_join(dropper);
	CHECK(sys_msync(f) == 0 && other_byte(CUT) == 't' && other_byte(CUT + 1) == 's');
}

/* --- small files --- */

enum { SMALL_PAGE_NR = 8 };

/* The writebacks of so many pages conflict with each other, and take longer than a recall. That no
 * longer waits for the kernel's last answer. */
static struct file *
small_file_dirty(void)
{
	struct file *f;

	other_write(0, filled, SMALL_PAGE_NR * PAGE);
	f = mapped(O_RDWR);
	for (off_t idx = 0; idx < SMALL_PAGE_NR; idx++)
		CHECK(mapped_store(f, idx * PAGE + 10, 's') == 0);
	task_sleep(200 * MS);
	CHECK(other_finds_small_file());
	return f;
}

/* The first writeback moves the file, so each seed has one attempt. */
static void
writeback_undoes_no_small_truncation(const struct kernel_conf *conf)
{
	truncation_race(small_file_dirty(), SMALL_PAGE_NR * PAGE,
			(int64_t)(conf->seed % 4) * 20000);
}

static void
msync_try_run(void *f)
{
	(void)sys_msync(f);
}

/* The truncation passes when the node's lease has ended, at any step of a writeback. */
static void
late_writeback_undoes_no_small_truncation(const struct kernel_conf *conf)
{
	struct file *f = small_file_dirty();
	struct task *syncer;

	network_slow();
	syncer = task_start(msync_try_run, f);
	task_sleep((1 + conf->seed % 12 * 3) * MS);
	mounter_cut(true);
	other_truncate(1000);
	mounter_cut(false);
	task_join(syncer);
	CHECK(other_size() == 1000);
}

/* Another node has written FILL over all pages but the first. */
static void
small_file_check_write(struct file *f)
{
	CHECK(sys_msync(f) == 0);
	for (off_t idx = 0; idx < SMALL_PAGE_NR; idx++)
		CHECK(other_byte(idx * PAGE + 10) == (idx == 0 ? 's' : FILL));
}

/* The write waits for the writebacks, which the peer holds up, but not for the end of a lease. */
static void
later_write_beats_store_in_small_file(const struct kernel_conf *conf)
{
	struct io write = {.off = PAGE, .data = filled, .len = (SMALL_PAGE_NR - 1) * PAGE};
	struct file *f = small_file_dirty();
	struct task *writer;

	peer_map();
	peer_stall(true);
	writer = task_start(other_write_run, &write);
	CHECK(!task_ends_within(writer, 200 * MS));
	peer_stall(false);
	CHECK(task_ends_within(writer, 1000 * MS));
	small_file_check_write(f);
}

/* The peer keeps the entry until this node has given it up. */
static void
later_write_beats_two_stores_in_small_file(const struct kernel_conf *conf)
{
	struct io write = {.off = PAGE, .data = filled, .len = (SMALL_PAGE_NR - 1) * PAGE};
	struct file *f = small_file_dirty();

	peer_store(PAGE - 1, "pp", 2);
	CHECK(task_ends_within(task_start(other_write_run, &write), 1000 * MS));
	small_file_check_write(f);
	CHECK(other_byte(PAGE - 1) == 'p' && other_byte(PAGE) == FILL);
}

/* One writeback is slower than the release of the entry, and causes no conflict before its update.
 */
static void
single_store_race(bool changes_mode)
{
	struct file *f = mapped(O_RDWR);

	CHECK(mapped_store(f, 10, 's') == 0 && mapped_store(f, 11, 's') == 0);
	task_sleep(200 * MS);
	network_slow();
	if (changes_mode)
		other_chmod();
	other_write(10, filled, 1);
	CHECK(sys_msync(f) == 0 && other_byte(10) == FILL && other_byte(11) == 's');
}

static void
same_bytes_beat_store_in_small_file(const struct kernel_conf *conf)
{
	single_store_race(false);
}

static void
later_write_beats_store_after_chmod(const struct kernel_conf *conf)
{
	single_store_race(true);
}

static void
later_write_beats_small_writeback(const struct kernel_conf *conf)
{
	struct file *f = small_file_dirty();
	struct task *syncer = task_start(msync_run, f);

	while (!page_is_being_written(0))
		task_sleep(MS / 100);
	other_write(PAGE, filled, (SMALL_PAGE_NR - 1) * PAGE);
	task_join(syncer);
	small_file_check_write(f);
}

/* The peer's cache has the old bytes for as long as it stalls. */
static void
small_writeback_outlasts_caches(const struct kernel_conf *conf)
{
	struct file *f = small_file_dirty();
	struct task *syncer;

	peer_map();
	peer_stall(true);
	syncer = task_start(msync_run, f);
	task_sleep(200 * MS);
	CHECK(other_byte(10) == 's' && page_is_being_written(0));
	peer_stall(false);
	CHECK(task_ends_within(syncer, 1000 * MS));
}

const struct scene writeback_scenes[] = {
    SCENE(writeback_keeps_other_bytes),
    SCENE(later_write_beats_store),
    SCENE(write_beats_store_beside_reads),
    SCENE(same_bytes_beat_store),
    SCENE(long_write_beats_stores),
    SCENE(store_beats_write_that_it_has_seen),
    SCENE(writeback_makes_no_file_longer),
    SCENE(direct_write_meets_dirty_page),
    SCENE(write_outlasts_its_page),
    SCENE(reloaded_page_undoes_no_write),
    SCENE(stores_beat_write_in_doubt, .fits = caches_writes),
    SCENE(write_outlasts_its_new_page),
    SCENE(write_outlasts_a_silent_drop),
    SCENE(undisturbed_write_keeps_its_page),
    SCENE(mapper_drops_earlier_pages),
    SCENE(oldest_hashes_drop_their_pages, .fits = traces_callers),
    SCENE(new_delegation_covers_no_old_page),
    SCENE(copy_keeps_interleaved_changes),
    SCENE(original_is_found_without_copy),
    SCENE(writeback_fails_without_original),
    SCENE(scattered_stores_pass_steady_writer),
    SCENE(ambiguous_writeback_fails),
    SCENE(page_that_lacks_write_is_not_whole),
    SCENE(write_follows_writeback_of_reloaded_page, .fits = maps_direct_files),
    SCENE(store_follows_direct_read),
    SCENE(read_into_mapping_is_stored, .fits = traces_callers),
    SCENE(grown_page_keeps_store),
    SMALL_SCENE(grown_small_file_keeps_store),
    SCENE(growing_page_keeps_store),
    SCENE(writeback_undoes_no_truncation),
    SCENE(read_into_mapping_undoes_no_truncation, .fits = traces_callers),
    SCENE(direct_write_tells_before_writeback),
    SCENE(direct_write_follows_told_writeback, .fits = maps_direct_files),
    SCENE(cached_write_tells_before_writeback, .fits = caches_writes),
    SCENE(write_beats_store_after_truncation, .fits = reaches_its_mount),
    SCENE(write_beats_store_after_extension),
    SCENE(write_beats_store_beside_news),
    SCENE(conflict_with_told_store_fails),
    SCENE(writeback_names_changed_bytes),
    SCENE(same_size_leaves_dirty_page),
    SCENE(store_follows_write_of_dead_node),
    SCENE(late_drop_keeps_store_after_outage, .fits = reaches_its_mount),
    SMALL_SCENE(writeback_undoes_no_small_truncation),
    SMALL_SCENE(late_writeback_undoes_no_small_truncation),
    SMALL_SCENE(later_write_beats_store_in_small_file),
    SMALL_SCENE(later_write_beats_two_stores_in_small_file),
    SMALL_SCENE(same_bytes_beat_store_in_small_file),
    SMALL_SCENE(later_write_beats_store_after_chmod),
    SMALL_SCENE(later_write_beats_small_writeback),
    SMALL_SCENE(small_writeback_outlasts_caches),
    {},
};
