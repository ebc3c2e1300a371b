/* How the kernel gets a smaller size. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "lists.h"
#include "steps.h"

/* Nothing may make the kernel's size wrong later either. */
static void
size_stays(off_t size)
{
	task_sleep(20 * MS);
	CHECK(kernel_size() == (uint64_t)size);
}

/* --- what programs see --- */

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

/* --- the thread that lowers the size --- */

static void
lock_lowers_size(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	other_truncate(CUT);
	CHECK(sys_flock(f, LOCK_EX) == 0 && kernel_size() == CUT);
}

static void
load_waits_for_size(const struct kernel_conf *conf)
{
	struct io load = {mapped(O_RDONLY), BEYOND};
	struct task *loader, *lowerer;

	other_truncate(CUT);
	lowerer = trap_spring(AT_ANSWER, mapped_load_run, &load, &loader);
	CHECK(!task_ends_within(loader, 200 * MS));
	task_finish(lowerer, loader);
	CHECK(load.result == -EFAULT && kernel_size() <= BEYOND);
}

/* dfuse knows the new size, and two notifications have yet to drop the last page. */
static void
pipe_keeps_its_bytes(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	const char *piped = sys_splice(f, CUT_IDX);
	struct io cut = {.off = CUT};
	struct task *cutter,
	    *first = trap_spring(AT_NOTIFICATION, other_truncate_run, &cut, &cutter);
	struct task *asker, *second = trap_spring(AT_NOTIFICATION, fstat_run, f, &asker);

	CHECK(mapped_load(f, BEYOND) == -EFAULT);
	task_finish(first, cutter);
	task_finish(second, asker);
	CHECK(memchr(piped, 0, PAGE) == NULL && kernel_size() == CUT);
}

/* dfuse could not tell when that answer has cleared the last page. */
static void
earlier_answer_is_ignored(const struct kernel_conf *conf)
{
	struct io load = {mapped(O_RDONLY), CUT - 1};
	struct task *loader, *prober;

	other_truncate(CUT);
	prober = trap_spring(AT_STAT_END, mapped_load_run, &load, &loader);
	CHECK(task_ends_within(task_start(lookup_run, NULL), 200 * MS) &&
	      kernel_size() == ARRAY_BYTES);
	task_finish(prober, loader);
	CHECK(load.result == FILL && kernel_size() == CUT);
}

static void
later_answer_waits(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	struct task *first, *second, *lowerer;

	other_truncate(CUT);
	lowerer = trap_spring(AT_NEW_SIZE, fstat_run, f, &first);
	second = task_start(lookup_run, NULL);
	CHECK(!task_ends_within(second, 200 * MS));
	task_finish(lowerer, first);
	CHECK(task_ends_within(second, 200 * MS) && kernel_size() == CUT);
}

/* The write stops waiting, and makes the kernel ignore the thread's answer. */
static void
overtaken_thread_tries_again(const struct kernel_conf *conf)
{
	struct io write = {sys_open(O_WRONLY), 0, "w", 1};
	struct file *f = mapped(O_RDONLY);
	struct task *locker, *lowerer;

	other_truncate(CUT);
	lowerer = trap_spring(AT_ANSWER, lock_run, f, &locker);
	CHECK(task_ends_within(task_start(pwrite_run, &write), 7000 * MS));
	task_finish(lowerer, locker);
	CHECK(kernel_size() == CUT);
}

/* The drop of the last page makes the kernel ignore the answer to the seek. */
static void
seek_fails_after_thread_gives_up(const struct kernel_conf *conf)
{
	struct io seek = {mapped(O_RDONLY)};
	struct task *seeker, *lowerer;

	CHECK(mapped_load(seek.file, 0) == FILL);
	other_truncate(CUT);
	lowerer = trap_spring(AT_ANSWER, seek_end_run, &seek, &seeker);
	CHECK(task_ends_within(seeker, 20000 * MS));
	task_release(lowerer);
	CHECK(seek.result == -EINTR || seek.result == CUT);
}

/* The thread has yet to clear the cache beyond the smaller size. All timed waits for it expire. */
static void
raise_waits_for_runnable_thread(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	struct task *first, *second, *lowerer;

	other_truncate(CUT);
	lowerer = trap_spring(AT_NEW_SIZE, fstat_run, f, &first);
	other_write(CUT, filled, PAGE);
	second = task_start(fstat_run, f);
	task_sleep(4500 * MS);
	CHECK(kernel_size() == CUT);
	task_finish(lowerer, first);
	task_join(second);
	CHECK(read_checked(conf, f) == CUT + PAGE);
}

/* --- what could bring the old size back --- */

/* A caller that dfuse cannot see gets 100 ms. */
static void
load_waits_for_write(const struct kernel_conf *conf)
{
	struct io load = {mapped(O_RDONLY), BEYOND};
	struct io write = {sys_open(O_WRONLY), ARRAY_BYTES, "w", 1};
	struct task *writer, *loader;

	other_truncate(ARRAY_BYTES - 1); /* the first one waits until the name has expired */
	writer = task_start_held(pwrite_run, &write, AT_ANSWER);
	other_truncate(CUT);
	loader = task_start(mapped_load_run, &load);
	CHECK(!task_ends_within(loader, (conf->sight < HIDDEN ? 300 : 30) * MS));
	task_finish(writer, loader);
	CHECK(load.result == -EFAULT && mapped_load(load.file, BEYOND) == -EFAULT);
}

static void
load_waits_for_raise(const struct kernel_conf *conf)
{
	struct io load = {mapped(O_RDONLY), BEYOND};
	struct task *asker, *raiser, *loader;

	other_write(ARRAY_BYTES, filled, PAGE);
	raiser = trap_spring(AT_NOTIFICATION, fstat_run, load.file, &asker);
	other_truncate(CUT);
	loader = task_start(mapped_load_run, &load);
	CHECK(!task_ends_within(loader, 100 * MS));
	task_finish(raiser, loader);
	task_join(asker);
	CHECK(load.result == -EFAULT && read_checked(conf, load.file) == CUT);
}

/* The last page, with its zeros, is loaded before the raise. */
static void
load_cancels_raise(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	struct task *asker, *dropper;

	CHECK(mapped_load(f, 0) == FILL);
	peer_write_untold(ARRAY_BYTES, filled, 2 * PAGE);
	dropper = trap_spring(AT_NOTIFICATION, fstat_run, f, &asker);
	other_truncate(ARRAY_BYTES);
	CHECK(mapped_load(f, ARRAY_BYTES - 1) == FILL);
	task_finish(dropper, asker);
	size_stays(ARRAY_BYTES);
}

/* The page is loaded while the append waits for the peer. */
static void
append_drops_last_page(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);
	struct io append = {sys_open(O_WRONLY | O_APPEND), 0, "xyz", 3};
	struct task *appender;

	peer_map();
	other_truncate(CUT);
	peer_stall(true);
	appender = task_start(pwrite_run, &append);
	task_sleep(50 * MS);
	CHECK(mapped_load(f, CUT + 2) == 'z');
	peer_stall(false);
	task_join(appender);
	CHECK(append.result == 3 && !page_is_cached(CUT_IDX) && read_checked(conf, f) == CUT + 3);
}

/* Otherwise the trap could catch a thread that waits for the inode's lock. */
static bool
sees_callers(const struct kernel_conf *conf)
{
	return conf->sight < HIDDEN;
}

static void
steady_writer_starves_no_load(const struct kernel_conf *conf)
{
	struct io load = {mapped(O_RDWR), BEYOND}, write = {sys_open(O_WRONLY), 20, "d", 1};
	struct task *loader, *prober, *writer;

	other_truncate(CUT);
	prober = trap_spring(AT_STAT_END, mapped_load_run, &load, &loader);
	for (int attempt = 0; attempt < 3; attempt++) {
		CHECK(sys_pwrite(load.file, "c", 1, 10) == 1);
		own_task_trap(AT_STAT_END);
		task_release(prober);
		prober = own_task_await();
	}
	writer = task_start(pwrite_run, &write);
	task_sleep(50 * MS);
	CHECK(other_byte(20) == FILL);
	task_finish(prober, loader);
	task_join(writer);
	CHECK(load.result == -EFAULT && write.result == 1);
}

/* Whoever applies the smaller size clears the page that the writer has just filled. */
static void
cleared_write_is_not_stored(const struct kernel_conf *conf)
{
	struct io write = {sys_open(O_RDWR), CUT_IDX * PAGE, filled, PAGE};
	struct task *asker, *lowerer, *writer;

	other_truncate(CUT);
	if (conf->sight == PASSED)
		lowerer = asker = task_start_held(fstat_run, write.file, AT_NEW_SIZE);
	else
		lowerer = trap_spring(AT_NEW_SIZE, fstat_run, write.file, &asker);
	writer = task_start_held(pwrite_run, &write, AT_WRITE_COPIED);
	task_release(lowerer);
	task_sleep(10 * MS);
	task_finish(writer, writer);
	task_join(asker);
	CHECK(write.result == PAGE ? other_byte(CUT) == FILL
				   : write.result == -EINTR && other_size() == CUT);
}

/* --- answers that the kernel never ignores --- */

static void
raise_waits_for_truncation(const struct kernel_conf *conf)
{
	struct io cut = {mapped(O_RDWR), CUT}, write = {NULL, CUT, filled, 2 * PAGE};
	struct task *cutter, *writer;

	CHECK(mapped_load(cut.file, 0) == FILL);
	other_truncate(ARRAY_BYTES - 1); /* the first one waits until the name has expired */
	other_begin_writing();
	task_sleep(200 * MS);
	cutter = task_start_held(ftruncate_run, &cut, AT_SIZE_LOCKED);
	task_advance(cutter, AT_ANSWER);
	writer = task_start(other_write_run, &write);
	task_sleep(30 * MS);
	task_finish(cutter, cutter);
	task_join(writer);
	CHECK(read_checked(conf, cut.file) == CUT + 2 * PAGE);
	CHECK(mapped_load(cut.file, CUT + PAGE) == FILL);
}

static void
truncation_waits_for_raise(const struct kernel_conf *conf)
{
	struct io cut = {sys_open(O_RDWR), CUT};
	struct task *asker, *raiser, *cutter;

	other_write(ARRAY_BYTES, filled, PAGE);
	raiser = trap_spring(AT_NOTIFICATION, fstat_run, cut.file, &asker);
	cutter = task_start(ftruncate_run, &cut);
	task_sleep(1200 * MS);
	task_finish(raiser, cutter);
	task_join(asker);
	size_stays(CUT);
}

/* The call would take back the size that the raise gives the kernel. */
static void
setter_race(struct file *f, void (*call)(void *arg), off_t size)
{
	struct io write = {NULL, size, filled, 2 * PAGE};
	struct task *caller, *writer;

	other_begin_writing();
	task_sleep(200 * MS);
	CHECK(mapped_load(f, 0) == FILL);
	caller = task_start_held(call, NULL, AT_ANSWER);
	writer = task_start(other_write_run, &write);
	task_sleep(30 * MS);
	task_finish(caller, caller);
	task_join(writer);
	size_stays(size + 2 * PAGE);
}

static void
link_run(void *unused)
{
	CHECK(sys_link("g") == 0);
}

static void
raise_waits_for_link(const struct kernel_conf *conf)
{
	setter_race(mapped(O_RDONLY), link_run, ARRAY_BYTES);
}

static void
create_run(void *unused)
{
	CHECK(sys_create("f") == 0);
}

/* The first attempt is refused unless the caller owns the file. */
static void
raise_waits_for_create(const struct kernel_conf *conf)
{
	struct file *f = mapped(O_RDONLY);

	CHECK(sys_create("f") == 0 || sys_create("f") == 0);
	setter_race(f, create_run, ARRAY_BYTES);
}

static void
emptying_open_run(void *unused)
{
	sys_open(O_WRONLY | O_TRUNC);
}

static void
raise_waits_for_emptying_open(const struct kernel_conf *conf)
{
	setter_race(mapped(O_RDONLY), emptying_open_run, 0);
}

/* --- the bytes that a write beyond the size clears --- */

/* The writer has read the old size. It has cleared what the other node has written since, and has
 * yet to send its request. */
static struct task *
hole_clear(struct io *write)
{
	struct task *writer;

	*write = (struct io){mapped(O_RDWR), ARRAY_BYTES + 1000, filled, 100};
	writer = task_start_held(pwrite_run, write, AT_WRITE_START);
	other_write(ARRAY_BYTES, filled, 2000);
	CHECK(sys_fstat_size(write->file) == ARRAY_BYTES + 2000);
	CHECK(mapped_load(write->file, ARRAY_BYTES) == FILL);
	task_advance(writer, AT_WRITE_COPIED);
	task_start(release_run, writer);
	return writer;
}

static void
read_finds_no_cleared_hole(const struct kernel_conf *conf)
{
	struct io write;
	const struct task *writer = hole_clear(&write);

	CHECK(read_checked(conf, write.file) == ARRAY_BYTES + 2000);
	task_join(writer);
}

static void
lock_leaves_no_cleared_hole(const struct kernel_conf *conf)
{
	struct io write;
	const struct task *writer = hole_clear(&write);

	CHECK(sys_flock(write.file, LOCK_EX) == 0 && mapped_load(write.file, ARRAY_BYTES) == FILL);
	task_join(writer);
}

static void
byte_read_run(void *f)
{
	CHECK(sys_pread(f, &(char){0}, 1, ARRAY_BYTES) == 1);
}

/* The writer could clear the page between the reader's load and its copy. */
static void
read_waits_for_writer(const struct kernel_conf *conf)
{
	const bool waits = conf->sight == TRACED || conf->release == LINUX_NEWEST;
	struct io write = {sys_open(O_RDWR), ARRAY_BYTES + 1000, filled, 100};
	struct task *writer = task_start_held(pwrite_run, &write, AT_WRITE_START), *reader;

	other_write(ARRAY_BYTES, filled, 2000);
	CHECK(sys_fstat_size(write.file) == ARRAY_BYTES + 2000);
	reader = task_start(byte_read_run, write.file);
	CHECK(task_ends_within(reader, 200 * MS) == !waits);
	task_finish(writer, reader);
}

/* It has the lock for which the check before a read would wait. */
static void
seek_does_not_wait_for_itself(const struct kernel_conf *conf)
{
	const bool waits = conf->sight != TRACED && conf->release == LINUX_NEWEST;
	struct file *f = sys_open(O_RDWR);
	uint64_t began_ns;

	other_write(ARRAY_BYTES, filled, 2000);
	began_ns = kernel_now_ns();
	CHECK(sys_lseek(f, 0, SEEK_END) == ARRAY_BYTES + 2000);
	CHECK(kernel_now_ns() < began_ns + (waits ? 1200 : 200) * MS);
}

/* --- loads that are repeated with their page locked --- */

enum { CHANGE_NR = 80 };

/* The other node changes the last page whenever its load looks at the kernel's size. */
static void
load_disturb(struct io changes[CHANGE_NR])
{
	struct io load = {.file = mapped(O_RDWR), .off = CUT - 1};
	struct task *loader, *changers[CHANGE_NR];

	CHECK(mapped_load(load.file, 0) == FILL);
	other_truncate(CUT + 2000);
	task_sleep(200 * MS);
	own_tasks_stop_at(AT_STAT_END);
	loader = task_start(mapped_load_run, &load);
	for (int i = 0; i < CHANGE_NR; i++) {
		task_sleep(5 * MS);
		changers[i] = task_start(
		    changes[i].data != NULL ? other_write_run : other_truncate_run, &changes[i]);
		task_sleep(5 * MS);
		CHECK(!task_has_ended(loader));
		own_tasks_stop_at(AT_STAT_END);
	}
	own_tasks_stop_at(AT_NO_POINT);
	for (int i = 0; i < CHANGE_NR; i++)
		task_join(changers[i]);
	CHECK(task_ends_within(loader, 500 * MS) && load.result == FILL);
}

static void
load_outlasts_its_raises(const struct kernel_conf *conf)
{
	static struct io changes[CHANGE_NR];

	for (int i = 0; i < CHANGE_NR; i++)
		changes[i].off = CUT + 2001 + i;
	load_disturb(changes);
	size_stays(changes[CHANGE_NR - 1].off);
}

static void
load_outlasts_its_lowerings(const struct kernel_conf *conf)
{
	static struct io changes[CHANGE_NR];

	for (int i = 0; i < CHANGE_NR; i++)
		changes[i].off = CUT + 1999 - i;
	load_disturb(changes);
	size_stays(changes[CHANGE_NR - 1].off);
}

/* The raise for the first write stays blocked on the page. */
static void
repeated_load_raises_once(const struct kernel_conf *conf)
{
	static struct io changes[CHANGE_NR];
	const uint32_t notification_nr = kernel_notification_nr();

	for (int i = 0; i < CHANGE_NR; i++)
		changes[i] = (struct io){.off = CUT + 2000, .data = filled, .len = 1};
	load_disturb(changes);
	CHECK(kernel_notification_nr() < notification_nr + CHANGE_NR / 2);
	size_stays(CUT + 2001);
}

static void
call_outlasts_refused_thread(const struct kernel_conf *conf)
{
	struct io seek = {sys_open(O_RDONLY)};
	struct task *seeker;

	other_write(ARRAY_BYTES, filled, PAGE);
	own_tasks_refuse(true);
	seeker = task_start(seek_end_run, &seek);
	CHECK(!task_ends_within(seeker, 200 * MS));
	own_tasks_refuse(false);
	CHECK(task_ends_within(seeker, 1500 * MS) && seek.result == ARRAY_BYTES + PAGE);
}

static void
call_fails_without_threads(const struct kernel_conf *conf)
{
	struct io seek = {sys_open(O_RDONLY)};

	other_write(ARRAY_BYTES, filled, PAGE);
	own_tasks_refuse(true);
	CHECK(task_ends_within(task_start(seek_end_run, &seek), 40000 * MS) && seek.result == -EIO);
	own_tasks_refuse(false);
	CHECK(read_checked(conf, seek.file) == ARRAY_BYTES + PAGE);
}

const struct scene shrinking_scenes[] = {
    SCENE(truncation_ends_reads),
    SCENE(truncation_ends_mapping),
    SCENE(late_answer_keeps_no_size),
    SCENE(seek_finds_the_end),
    SCENE(cleared_hole_is_dropped),
    SCENE(append_goes_to_the_end),
    SCENE(lock_lowers_size, .fits = reaches_its_mount),
    SCENE(load_waits_for_size, .fits = reaches_its_mount),
    SCENE(pipe_keeps_its_bytes, .fits = reaches_its_mount),
    SCENE(earlier_answer_is_ignored, .fits = reaches_its_mount),
    SCENE(later_answer_waits, .fits = reaches_its_mount),
    SCENE(overtaken_thread_tries_again, .fits = sees_callers),
    SCENE(seek_fails_after_thread_gives_up, .fits = sees_callers),
    SCENE(raise_waits_for_runnable_thread, .fits = reaches_its_mount),
    SCENE(load_waits_for_write, .fits = reaches_its_mount),
    SCENE(load_waits_for_raise, .fits = reaches_its_mount),
    SCENE(load_cancels_raise),
    SCENE(call_outlasts_refused_thread),
    SCENE(call_fails_without_threads),
    SCENE(append_drops_last_page),
    SCENE(steady_writer_starves_no_load, .fits = sees_callers),
    SCENE(cleared_write_is_not_stored, .fits = caches_writes),
    SCENE(raise_waits_for_truncation),
    SCENE(truncation_waits_for_raise),
    SCENE(raise_waits_for_link),
    SCENE(raise_waits_for_create),
    SCENE(raise_waits_for_emptying_open),
    SCENE(read_finds_no_cleared_hole, .fits = caches_writes),
    SCENE(lock_leaves_no_cleared_hole, .fits = caches_writes),
    SCENE(read_waits_for_writer, .fits = reaches_its_mount),
    SCENE(seek_does_not_wait_for_itself),
    SCENE(load_outlasts_its_raises, .fits = traces_callers),
    SCENE(load_outlasts_its_lowerings, .fits = traces_callers),
    SCENE(repeated_load_raises_once, .fits = traces_callers),
    {},
};
