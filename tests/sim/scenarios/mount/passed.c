/* How the callers' own requests lower the size where dfuse cannot reach its mount. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lists.h"
#include "steps.h"

constexpr off_t WHOLE_PAGES = CUT_IDX * PAGE;

static bool
is_passed(const struct kernel_conf *conf)
{
	return conf->sight == PASSED;
}

static bool
is_passed_and_cached(const struct kernel_conf *conf)
{
	return is_passed(conf) && caches_writes(conf);
}

static struct file *
paged(int flags)
{
	struct file *f = mapped(flags);

	CHECK(mapped_load(f, 0) == FILL);
	task_sleep(200 * MS);
	return f;
}

/* Read a page, and find no zeros in it. */
static void
page_read_run(void *arg)
{
	struct io *io = arg;
	char page[PAGE];

	io->result = sys_pread(io->file, page, PAGE, io->off);
	CHECK(io->result == -EINTR || (io->result >= 0 && memchr(page, 0, io->result) == NULL));
}

/* --- answers with attributes --- */

static void
first_answer_lowers_size(const struct kernel_conf *conf)
{
	struct file *f = paged(O_RDONLY);

	other_truncate(WHOLE_PAGES);
	CHECK(sys_lseek(f, 0, SEEK_END) == WHOLE_PAGES);
}

static void
read_waits_for_first_answer(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDONLY)};
	struct task *asker, *reader;

	other_truncate(WHOLE_PAGES);
	asker = task_start_held(fstat_run, read.file, AT_ANSWER);
	reader = task_start(page_read_run, &read);
	CHECK(!task_ends_within(reader, 30 * MS));
	task_finish(asker, reader);
	CHECK(kernel_size() == WHOLE_PAGES);
}

/* The earlier answer makes the kernel ignore the reader's, which would have dropped the pages. */
static void
overtaken_read_finds_no_old_page(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDONLY)};
	struct task *asker, *reader;

	peer_write_untold(0, "p", 1);
	other_truncate(WHOLE_PAGES);
	asker = task_start_held(lookup_run, NULL, AT_ANSWER);
	reader = task_start_held(page_read_run, &read, AT_ANSWER);
	CHECK(!page_is_cached(0));
	task_release(asker);
	task_finish(reader, reader);
}

static void
answer_leaves_pipe_its_bytes(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	const char *piped = sys_splice(f, CUT_IDX);
	struct io cut = {.off = CUT};
	struct task *cutter,
	    *dropper = trap_spring(AT_NOTIFICATION, other_truncate_run, &cut, &cutter);

	CHECK(sys_fstat_size(f) == CUT);
	task_finish(dropper, cutter);
	CHECK(read_checked(conf, f) == CUT && memchr(piped, 0, PAGE) == NULL);
}

/* The notification about a write overtakes both answers. */
static void
overtaken_seek_fails(const struct kernel_conf *conf)
{
	struct io seek = {paged(O_RDONLY)};
	struct task *asker, *seeker;

	other_truncate(WHOLE_PAGES);
	asker = task_start_held(fstat_run, seek.file, AT_ANSWER);
	seeker = task_start(seek_end_run, &seek);
	task_sleep(10 * MS);
	other_write(0, "o", 1);
	task_finish(asker, seeker);
	CHECK(seek.result == -EINTR || seek.result == WHOLE_PAGES);
}

static void
lock_waits_for_other_drops(const struct kernel_conf *conf)
{
	struct file *f = paged(O_RDONLY);
	struct task *asker, *dropper, *locker;

	other_truncate(CUT);
	dropper = trap_spring(AT_NOTIFICATION, fstat_run, f, &asker);
	locker = task_start(lock_run, f);
	CHECK(!task_ends_within(locker, 300 * MS));
	task_finish(dropper, locker);
	CHECK(read_checked(conf, f) == CUT);
}

/* --- short loads --- */

/* The truncation comes between the check before a read and its load, which is not yet sent. */
static struct task *
short_read_start(struct io *read, struct io *cut)
{
	struct task *reader;

	other_begin_writing();
	read->off = WHOLE_PAGES;
	reader = task_start_held(page_read_run, read, AT_ANSWER);
	task_advance(reader, AT_REQUEST);
	cut->off = CUT;
	task_start(other_truncate_run, cut);
	task_sleep(20 * MS);
	return reader;
}

static void
load_that_finds_truncation_fails(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDONLY)}, cut;
	struct task *reader = short_read_start(&read, &cut);

	task_finish(reader, reader);
}

/* The same, up to the second attempt of that load. */
static struct task *
second_attempt_start(struct io *read)
{
	struct task *reader;

	other_begin_writing();
	read->off = WHOLE_PAGES;
	reader = task_start_held(page_read_run, read, AT_ANSWER);
	other_truncate(CUT);
	task_advance(reader, AT_REQUEST);
	task_advance(reader, AT_REQUEST);
	CHECK(task_is_held(reader));
	return reader;
}

static void
load_beside_write_fails(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDWR)};
	struct task *reader = second_attempt_start(&read);

	task_sleep(200 * MS);
	CHECK(sys_pwrite(read.file, "w", 1, 0) == 1);
	task_finish(reader, reader);
}

static void
load_beside_notification_fails(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDONLY)};
	struct task *reader = second_attempt_start(&read);

	task_sleep(200 * MS);
	other_write(0, "o", 1);
	task_finish(reader, reader);
}

static void
load_beside_truncation_fails(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDONLY)}, cut = {sys_open(O_WRONLY), 10 * PAGE};
	struct task *reader = second_attempt_start(&read);

	task_start(ftruncate_run, &cut);
	task_sleep(10 * MS);
	task_finish(reader, reader);
}

/* One notification comes before dfuse gets the check, and the other before it gets the load. */
static void
answer_proves_no_size(const struct kernel_conf *conf)
{
	struct io read = {paged(O_RDONLY), WHOLE_PAGES};
	struct task *reader;

	other_truncate(WHOLE_PAGES);
	reader = task_start_held(page_read_run, &read, AT_REQUEST);
	other_write(0, "o", 1);
	task_sleep(200 * MS);
	task_advance(reader, AT_REQUEST);
	other_write(0, "p", 1);
	task_finish(reader, reader);
}

/* The answer to the write would bring the old size back. */
static void
load_gives_writer_time(const struct kernel_conf *conf)
{
	struct io load = {paged(O_RDONLY), BEYOND};
	struct io write = {sys_open(O_WRONLY), ARRAY_BYTES, "w", 1};
	const uint32_t load_nr = kernel_load_nr();
	struct task *writer, *loader;

	other_truncate(ARRAY_BYTES - 1); /* the first one waits until the name has expired */
	writer = task_start_held(pwrite_run, &write, AT_ANSWER);
	other_truncate(CUT);
	loader = task_start(mapped_load_run, &load);
	task_sleep(30 * MS);
	CHECK(kernel_load_nr() == load_nr + 1);
	task_finish(writer, loader);
	CHECK(load.result == -EFAULT);
}

/* The read-ahead fails for the exclusive page, so the kernel has only one more attempt. */
static void
lock_holder_loads_exclusive_last_page(const struct kernel_conf *conf)
{
	struct file *f = paged(O_RDONLY);

	peer_map();
	other_truncate(CUT);
	peer_make_exclusive(CUT_IDX);
	task_sleep(200 * MS);
	lock_run(f);
	CHECK(mapped_load(f, CUT - 1) == FILL && kernel_size() == CUT);
}

const struct scene passed_scenes[] = {
    SCENE(first_answer_lowers_size, .fits = is_passed),
    SCENE(read_waits_for_first_answer, .fits = is_passed),
    SCENE(overtaken_read_finds_no_old_page, .fits = is_passed),
    SCENE(answer_leaves_pipe_its_bytes, .fits = is_passed),
    SCENE(overtaken_seek_fails, .fits = is_passed),
    SCENE(lock_waits_for_other_drops, .fits = is_passed),
    SCENE(load_that_finds_truncation_fails, .fits = is_passed),
    SCENE(load_beside_write_fails, .fits = is_passed_and_cached),
    SCENE(load_beside_notification_fails, .fits = is_passed),
    SCENE(load_beside_truncation_fails, .fits = is_passed),
    SCENE(answer_proves_no_size, .fits = is_passed),
    SCENE(load_gives_writer_time, .fits = is_passed),
    SCENE(lock_holder_loads_exclusive_last_page, .fits = is_passed),
    {},
};
