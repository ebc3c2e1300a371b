/* What a writeback stores. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lists.h"
#include "steps.h"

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

const struct scene writeback_scenes[] = {
    SCENE(mapper_drops_earlier_pages),
    SCENE(oldest_hashes_drop_their_pages, .fits = traces_callers),
    SCENE(new_delegation_covers_no_old_page),
    SCENE(copy_keeps_interleaved_changes),
    SCENE(original_is_found_without_copy),
    SCENE(writeback_fails_without_original),
    SCENE(ambiguous_writeback_fails),
    SCENE(page_that_lacks_write_is_not_whole),
    SCENE(store_follows_direct_read),
    SCENE(read_into_mapping_is_stored, .fits = traces_callers),
    {},
};
