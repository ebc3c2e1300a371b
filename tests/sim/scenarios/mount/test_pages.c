/* The rules of posix/fuse/pages/README.md, on the scripted kernel. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/hash.h"
#include "lists.h"
#include "steps.h"

/* --- mappings --- */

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

/* --- writebacks --- */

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

/* --- sizes --- */

static void
truncation_ends_reads(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_RDONLY);

	for (off_t size = ARRAY_BYTES; size > 10 * PAGE; size -= 7 * PAGE + 300) {
		other_truncate(size);
		CHECK(read_checked(conf, f) == size && kernel_size() == (uint64_t)size);
	}
}

static void
truncation_ends_mapping(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(mapped_load(f, 30 * PAGE) == FILL && mapped_load(f, 20 * PAGE + 50) == FILL);
	other_truncate(20 * PAGE + 10);
	CHECK(mapped_load(f, 30 * PAGE) == -EFAULT || conf->sight == PASSED);
	CHECK(mapped_load(f, 20 * PAGE + 50) <= 0 && mapped_load(f, 20 * PAGE + 9) == FILL);
}

/* An answer with the old size is applied after the truncation. */
static void
late_answer_keeps_no_size(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_RDONLY);
	struct task *asker;

	CHECK(read_checked(conf, f) == ARRAY_BYTES);
	other_write(0, filled, 1);
	asker = task_start_held(fstat_run, f, AT_ANSWER);
	other_truncate(12 * PAGE + 1);
	task_release(asker);
	CHECK(read_checked(conf, f) == 12 * PAGE + 1);
	task_join(asker);
}

static void
seek_finds_the_end(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_RDONLY);

	for (off_t i = 0, size = ARRAY_BYTES; i < 6; i++) {
		off_t end;

		CHECK(read_checked(conf, f) == size);
		if (i % 2 == 0)
			other_write(size, filled, 5000);
		else
			other_truncate(size - 7000);
		size += i % 2 == 0 ? 5000 : -7000;
		do
			end = sys_lseek(f, 0, SEEK_END);
		while (end == -EINTR && conf->sight == PASSED);
		CHECK(end == size);
	}
}

static void
write_beyond_run(void *f)
{
	CHECK(sys_pwrite(f, filled, 100, ARRAY_BYTES + 1000) == 100);
}

/* The writer clears the cache from the size that it has read on, where the other node has written
 * since. */
static void
cleared_hole_is_dropped(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_RDWR), *reader = sys_open(O_RDONLY);
	struct task *writer;

	CHECK(read_checked(conf, reader) == ARRAY_BYTES);
	writer =
	    task_start_held(write_beyond_run, f, file_is_direct(f) ? AT_REQUEST : AT_WRITE_START);
	other_write(ARRAY_BYTES, filled, 2000);
	task_start(release_run, writer);
	CHECK(read_checked(conf, reader) == ARRAY_BYTES + 2000);
	task_join(writer);
	CHECK(read_checked(conf, reader) == ARRAY_BYTES + 2000);
}

static void
append_goes_to_the_end(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_RDWR | O_APPEND), *reader = sys_open(O_RDONLY);

	CHECK(read_checked(conf, reader) == ARRAY_BYTES);
	other_truncate(20 * PAGE + 10);
	CHECK(sys_pwrite(f, "xyz", 3, 0) == 3 && other_size() == 20 * PAGE + 13);
	CHECK(read_checked(conf, reader) == 20 * PAGE + 13);
}

/* --- searches: the seed draws the calls, and where the tasks lose their processors --- */

enum { STEP_NR = 60, ACTOR_NR = 4, CELL_PAGE_NR = 3 };

static struct search {
	const struct kernel_conf *conf;
	uint64_t draw_nr;
	bool ends;
	/* Each actor has a byte in each of some pages, and counts in it. */
	uint8_t returned[ACTOR_NR][CELL_PAGE_NR];
	struct file *mapping, *cached, *direct;
	/* What a call that begins now can find, if no change begins meanwhile. */
	off_t size;
	uint32_t change_nr; /* odd during one */
} search;

static uint32_t
draw(uint32_t below)
{
	return hash_combine(search.conf->seed, hash_u64(++search.draw_nr)) % below;
}

static off_t
cell_off(uint32_t actor, uint32_t idx)
{
	return (off_t)idx * 9 * PAGE + 100 * (off_t)actor;
}

static void
cell_write(uint32_t actor, off_t off, char value)
{
	if (actor == 0)
		CHECK(mapped_store(search.mapping, off, value) == 0 &&
		      sys_msync(search.mapping) == 0);
	else if (actor == 1)
		CHECK(sys_pwrite(search.cached, &value, 1, off) == 1);
	else if (actor == 2)
		CHECK(sys_pwrite(search.direct, &value, 1, off) == 1);
	else
		other_write(off, &value, 1);
}

static int
cell_read(uint32_t way, off_t off)
{
	uint8_t value;

	if (way == 0)
		return mapped_load(search.mapping, off);
	if (way == 1)
		return sys_pread(search.cached, &value, 1, off) == 1 ? value : -1;
	return other_byte(off);
}

static void
actor_run(void *arg)
{
	const uint32_t self = *(const uint32_t *)arg;

	for (int step = 0; step < STEP_NR; step++) {
		const uint32_t idx = draw(CELL_PAGE_NR), actor = draw(ACTOR_NR),
			       own_idx = draw(CELL_PAGE_NR);
		const uint8_t least = search.returned[actor][idx],
			      next = search.returned[self][own_idx] + 1;

		CHECK(cell_read(draw(3), cell_off(actor, idx)) >= least);
		cell_write(self, cell_off(self, own_idx), (char)next);
		search.returned[self][own_idx] = next;
		task_sleep(draw(2 * MS));
	}
}

/* Every call sees the calls that have returned, although all share their pages. */
static void
search_shared_pages(const struct kernel_conf *conf)
{
	static const uint32_t actors[ACTOR_NR] = {0, 1, 2, 3};
	struct task *tasks[ACTOR_NR];

	search = (struct search){.conf = conf, .mapping = mapped(O_RDWR)};
	search.cached = sys_open(O_RDWR);
	search.direct = sys_open(O_WRONLY);
	memset(search.returned, FILL, sizeof(search.returned));
	for (int i = 0; i < ACTOR_NR; i++)
		tasks[i] = task_start(actor_run, (void *)&actors[i]);
	for (int i = 0; i < ACTOR_NR; i++)
		task_join(tasks[i]);
	for (uint32_t actor = 0; actor < ACTOR_NR; actor++)
		for (uint32_t idx = 0; idx < CELL_PAGE_NR; idx++)
			CHECK(other_byte(cell_off(actor, idx)) == search.returned[actor][idx]);
}

static void
reader_run(void *f)
{
	while (!search.ends) {
		const uint32_t change_nr = search.change_nr, kind = draw(4);
		const off_t size = kind == 0   ? sys_fstat_size(f)
				   : kind == 1 ? sys_lseek(f, 0, SEEK_END)
					       : read_checked(search.conf, f);

		if (size == -EINTR && search.conf->sight == PASSED)
			continue;
		CHECK(size >= 0);
		CHECK(size == search.size || change_nr % 2 == 1 || change_nr != search.change_nr);
		task_sleep(draw(5 * MS));
	}
}

/* The other node appends and truncates. Readers get no zeros, and the size after each change. */
static void
search_sizes(const struct kernel_conf *conf)
{
	struct task *readers[2];

	search = (struct search){.conf = conf, .size = ARRAY_BYTES};
	for (int i = 0; i < 2; i++)
		readers[i] = task_start(reader_run, sys_open(O_RDONLY));
	for (int step = 0; step < STEP_NR; step++) {
		const off_t size = 9 * PAGE + draw(8 * PAGE);

		search.change_nr++;
		if (size < search.size)
			other_truncate(size);
		else
			other_write(search.size, filled, size - search.size);
		search.size = size;
		search.change_nr++;
		task_sleep(draw(draw(3) == 0 ? 200 * MS : 5 * MS));
	}
	search.ends = true;
	for (int i = 0; i < 2; i++)
		task_join(readers[i]);
}

int
main(int argc, char **argv)
{
	static const struct scene scenes[] = {
	    SCENE(write_drops_its_range),
	    {"small_file_follows", small_file_follows, SMALL_BYTES},
	    SCENE(extension_reaches_mapping),
	    SCENE(new_range_is_followed),
	    SCENE(extension_follows_truncation),
	    SCENE(idle_node_gives_up),
	    SCENE(storing_node_keeps_pages),
	    SCENE(writer_keeps_no_first_pages),
	    SCENE(unlock_stores_pages),
	    SCENE(seek_finds_stores),
	    SCENE(take_finds_store),
	    SCENE(array_is_not_exclusive),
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
	    SCENE(write_outlasts_its_new_page),
	    SCENE(write_outlasts_a_silent_drop),
	    SCENE(undisturbed_write_keeps_its_page),
	    SCENE(truncation_ends_reads),
	    SCENE(truncation_ends_mapping),
	    SCENE(late_answer_keeps_no_size),
	    SCENE(seek_finds_the_end),
	    SCENE(cleared_hole_is_dropped),
	    SCENE(append_goes_to_the_end),
	    {"search_shared_pages", search_shared_pages, ARRAY_BYTES, 20},
	    {"search_sizes", search_sizes, ARRAY_BYTES, 20},
	    {}};

	memset(filled, FILL, sizeof(filled));
	scenes_run(argc, argv,
		   (const struct scene *const[]){scenes, mapping_scenes, shrinking_scenes,
						 passed_scenes, writeback_scenes, call_scenes,
						 lapse_scenes, NULL});
	return 0;
}
