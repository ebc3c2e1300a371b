/* System calls that reach dfuse as several requests. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lists.h"
#include "steps.h"

constexpr off_t TWO_PARTS = MIB + PAGE;

/* Start a direct write, and stop it after its first part. */
static struct task *
first_part_send(void (*fn)(void *arg), struct io *write, int flags)
{
	write->file = sys_open(O_WRONLY | flags);
	write->data = filled;
	return task_start_held(fn, write, AT_NEXT_PART);
}

/* --- appends --- */

static void
appends_are_not_mixed(const struct kernel_conf *conf)
{
	struct io append = {.len = TWO_PARTS}, other = {.data = "o", .len = 1};
	struct task *appender = first_part_send(pwrite_run, &append, O_APPEND);
	const struct task *rival = task_start(other_append_run, &other);

	task_sleep(400 * MS); /* the rival may first recall the file */
	task_finish(appender, appender);
	CHECK(task_ends_within(rival, (conf->sight == PASSED ? 1500 : 300) * MS));
	CHECK(append.result == TWO_PARTS && other.result == ARRAY_BYTES + TWO_PARTS);
}

/* A plain write needs no append lock. A passed mount has given that up by then. */
static void
overtaken_append_is_short(const struct kernel_conf *conf)
{
	struct io append = {.len = TWO_PARTS};
	struct task *appender = first_part_send(pwrite_run, &append, O_APPEND);

	task_sleep(conf->sight == PASSED ? 1200 * MS : MS);
	other_write(ARRAY_BYTES + MIB, "o", 1);
	task_finish(appender, appender);
	CHECK(append.result == MIB && other_size() == ARRAY_BYTES + MIB + 1);
}

static void
no_append_appends_nothing(const struct kernel_conf *conf)
{
	const ssize_t rc = sys_pwrite_no_append(sys_open(O_WRONLY | O_APPEND), "w", 1, 10);

	CHECK(conf->sight == TRACED ? rc == 1 && other_byte(10) == 'w' : rc == -EOPNOTSUPP);
	CHECK(other_size() == ARRAY_BYTES);
}

/* --- truncations of this node --- */

static void
truncation_keeps_appenders_off(const struct kernel_conf *conf)
{
	struct io cut = {sys_open(O_WRONLY), 20 * PAGE}, other = {.data = "o", .len = 1};
	struct task *cutter, *rival;

	CHECK(mapped_load(mapped(O_RDONLY), 0) == FILL);
	other_begin_writing();
	cutter = task_start_held(ftruncate_run, &cut, AT_SIZE_LOCKED);
	task_advance(cutter, AT_ANSWER);
	rival = task_start(other_append_run, &other);
	task_sleep(50 * MS);
	CHECK(other_size() == 20 * PAGE);
	task_release(cutter);
	CHECK(task_ends_within(rival, 300 * MS) && other.result == 20 * PAGE);
}

/* The kernel takes no size from before it sends the truncation. */
static void
load_outlasts_truncation(const struct kernel_conf *conf)
{
	struct io load = {mapped(O_RDONLY), 30 * PAGE}, cut = {sys_open(O_WRONLY), 10 * PAGE};
	struct task *cutter = task_start_held(ftruncate_run, &cut, AT_SIZE_LOCKED), *loader;

	other_truncate(20 * PAGE);
	loader = task_start(mapped_load_run, &load);
	task_sleep(5 * MS);
	task_finish(cutter, loader);
	CHECK(load.result == -EFAULT);
}

/* The kernel truncates the file to the size that it knows. */
static void
failed_write_removes_nothing(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_WRONLY | O_DIRECT);

	other_write(ARRAY_BYTES, filled, 1000);
	CHECK(sys_pwrite(f, NULL, 100, ARRAY_BYTES + 5000) == -EFAULT);
	CHECK(other_size() == ARRAY_BYTES + 1000);
	other_write(ARRAY_BYTES + 1000, filled, 1000);
	CHECK(sys_ftruncate(f, (off_t)kernel_size()) == 0 && other_size() == (off_t)kernel_size());
}

/* The file shrinks after the kernel has chosen the size of that truncation. */
static void
failed_write_adds_no_zeros(const struct kernel_conf *conf)
{
	struct io write = {sys_open(O_WRONLY | O_DIRECT), ARRAY_BYTES, filled, MIB};
	struct task *writer;

	other_set_quota(1);
	writer = task_start_held(pwrite_run, &write, AT_SIZE_CHOSEN);
	other_set_quota(100 * MIB);
	other_truncate(100);
	CHECK(sys_fstat_size(write.file) == 100);
	task_finish(writer, writer);
	CHECK(write.result == -EDQUOT && other_size() == 100);
}

/* After the cached write, ftruncate() sends the same request as a failed asynchronous write. */
static void
truncation_follows_cached_write(const struct kernel_conf *conf)
{
	const bool is_in_doubt =
	    conf->release == LINUX_NEWEST && (conf->sight == UNTRACED || conf->sight == HIDDEN);
	struct file *cached = sys_open(O_RDWR), *direct = sys_open(O_WRONLY);

	CHECK(sys_pwrite(cached, "w", 1, ARRAY_BYTES) == 1);
	other_write(ARRAY_BYTES + 1, filled, 1000);
	if (is_in_doubt)
		CHECK(sys_ftruncate(direct, ARRAY_BYTES + 1) == -EINTR &&
		      other_size() == ARRAY_BYTES + 1001);
	CHECK(sys_ftruncate(direct, ARRAY_BYTES + 1) == 0 && other_size() == ARRAY_BYTES + 1);
}

/* --- a write beside a truncation --- */

static void
truncation_ends_write(const struct kernel_conf *conf)
{
	struct io write = {.len = TWO_PARTS};
	struct task *writer = first_part_send(pwrite_run, &write, 0);

	other_truncate(100);
	task_finish(writer, writer);
	CHECK(write.result == MIB && other_size() == 100);
}

/* The cache ends a part at a page that it does not have. */
static void
truncation_ends_small_write(const struct kernel_conf *conf)
{
	struct io write = {sys_open(O_RDWR), 100, filled, PAGE};
	struct task *writer = task_start_held(pwrite_run, &write, AT_WRITE_COPIED);

	task_advance(writer, AT_WRITE_COPIED);
	other_truncate(5);
	task_finish(writer, writer);
	CHECK(write.result == (caches_writes(conf) ? PAGE - 100 : PAGE) && other_size() == 5);
}

static void
write_outlasts_harmless_truncation(const struct kernel_conf *conf)
{
	struct io write = {.len = TWO_PARTS};
	struct task *writer;

	other_write(3 * MIB, "o", 1);
	writer = first_part_send(pwrite_run, &write, 0);
	other_truncate(2 * MIB);
	task_finish(writer, writer);
	CHECK(write.result == TWO_PARTS && other_byte(MIB) == FILL);
}

static void
new_write_follows_truncation(const struct kernel_conf *conf)
{
	struct file *f = sys_open(O_WRONLY);

	for (off_t len = 1000; len <= MIB; len += MIB - 1000) {
		CHECK(sys_pwrite(f, filled, len, 0) == len);
		task_sleep(20 * MS);
		other_truncate(100);
		CHECK(sys_pwrite(f, "w", 1, len) ==
		      (conf->sight == PASSED && len == MIB ? -EINTR : 1));
	}
}

/* --- parts that store whole chunks --- */

constexpr off_t UNALIGNED_BYTES = 2 * MIB + PAGE - ARRAY_BYTES;

/* The other node's byte shows that the second part leaves out what the first has stored. */
static void
part_stores_its_chunk_once(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = UNALIGNED_BYTES};
	struct task *writer;

	peer_map();
	writer = first_part_send(pwrite_run, &write, 0);
	CHECK(other_size() == 2 * MIB && peer_heard_end() == 2 * MIB);
	other_write(2 * MIB - 1, "o", 1);
	task_finish(writer, writer);
	CHECK(write.result == UNALIGNED_BYTES && other_byte(2 * MIB - 1) == 'o');
}

static void
positioned_part_stores_no_more(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = TWO_PARTS};
	struct task *writer = first_part_send(write_run, &write, 0);

	CHECK(other_size() == ARRAY_BYTES + MIB);
	task_finish(writer, writer);
}

static void
part_reads_only_resident_memory(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = TWO_PARTS};
	struct task *writer;

	memory_page_out(filled + MIB);
	writer = first_part_send(pwrite_run, &write, 0);
	CHECK(other_size() == ARRAY_BYTES + MIB);
	task_finish(writer, writer);
	CHECK(write.result == TWO_PARTS);
}

static void
part_beside_pages_stores_no_more(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = TWO_PARTS};
	struct task *writer;

	CHECK(mapped_load(mapped(O_RDONLY), 0) == FILL);
	writer = first_part_send(pwrite_run, &write, 0);
	CHECK(other_size() == ARRAY_BYTES + MIB);
	task_finish(writer, writer);
}

static void
overwriting_part_stores_no_more(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = TWO_PARTS};
	struct task *writer;

	other_write(3 * MIB, "o", 1);
	writer = first_part_send(pwrite_run, &write, 0);
	CHECK(other_byte(ARRAY_BYTES + MIB) == 0);
	task_finish(writer, writer);
}

static void
truncated_chunk_is_stored_again(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = UNALIGNED_BYTES};
	struct task *writer = first_part_send(pwrite_run, &write, 0);

	other_truncate(ARRAY_BYTES + MIB + 10);
	task_finish(writer, writer);
	CHECK(write.result == UNALIGNED_BYTES && other_byte(2 * MIB - 1) == FILL);
}

static void
short_write_counts_its_chunk(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = UNALIGNED_BYTES};
	struct task *writer = first_part_send(pwrite_run, &write, 0);

	other_set_quota(1);
	task_finish(writer, writer);
	CHECK(write.result == 2 * MIB - ARRAY_BYTES && other_size() == 2 * MIB);
}

static void
cut_write_counts_its_chunk(const struct kernel_conf *conf)
{
	struct io write = {.off = ARRAY_BYTES, .len = UNALIGNED_BYTES};
	struct task *writer = first_part_send(pwrite_run, &write, 0);

	CHECK(other_size() == 2 * MIB);
	other_truncate(100);
	task_finish(writer, writer);
	CHECK(write.result == 2 * MIB - ARRAY_BYTES && other_size() == 100);
}

const struct scene call_scenes[] = {
    SCENE(appends_are_not_mixed),
    SCENE(overtaken_append_is_short),
    SCENE(no_append_appends_nothing),
    SCENE(truncation_keeps_appenders_off, .fits = reaches_its_mount),
    SCENE(load_outlasts_truncation, .fits = reaches_its_mount),
    SCENE(failed_write_removes_nothing),
    SCENE(failed_write_adds_no_zeros),
    SCENE(truncation_follows_cached_write),
    SCENE(truncation_ends_write),
    SMALL_SCENE(truncation_ends_small_write),
    SCENE(write_outlasts_harmless_truncation),
    SCENE(new_write_follows_truncation),
    SCENE(part_stores_its_chunk_once, .fits = traces_callers),
    SCENE(positioned_part_stores_no_more, .fits = traces_callers),
    SCENE(part_reads_only_resident_memory, .fits = traces_callers),
    SCENE(part_beside_pages_stores_no_more, .fits = traces_callers),
    SCENE(overwriting_part_stores_no_more, .fits = traces_callers),
    SCENE(truncated_chunk_is_stored_again, .fits = traces_callers),
    SCENE(short_write_counts_its_chunk, .fits = traces_callers),
    SCENE(cut_write_counts_its_chunk, .fits = traces_callers),
    {},
};
