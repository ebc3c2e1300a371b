/* See steps.h. */
#include "steps.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>

char filled[3 * MIB];

bool
reaches_its_mount(const struct kernel_conf *conf)
{
	return conf->sight != PASSED;
}

bool
traces_callers(const struct kernel_conf *conf)
{
	return conf->sight == TRACED;
}

bool
caches_writes(const struct kernel_conf *conf)
{
	return conf->sight != PASSED || conf->release != LINUX_NEWEST;
}

struct file *
mapped(int flags)
{
	struct file *f = sys_open(flags);

	sys_mmap(f);
	return f;
}

void
other_begin_writing(void)
{
	other_write(0, filled, 1);
}

int
other_byte(off_t off)
{
	uint8_t byte;

	return other_read(off, &byte, 1) == 1 ? byte : -1;
}

ssize_t
read_checked(const struct kernel_conf *conf, struct file *f)
{
	char *buf = malloc(MOST_BYTES);
	ssize_t len = 0, got;

	CHECK(buf != NULL);
	while ((got = sys_pread(f, buf + len, MOST_BYTES - len, len)) != 0) {
		CHECK(got > 0 || (got == -EINTR && conf->sight == PASSED));
		len += MAX(got, 0);
	}
	CHECK(memchr(buf, 0, len) == NULL);
	free(buf);
	return len;
}

void
task_join(const struct task *t)
{
	while (!task_has_ended(t))
		task_sleep(MS);
}

bool
task_ends_within(const struct task *t, uint64_t ns)
{
	const uint64_t until_ns = kernel_now_ns() + ns;

	while (!task_has_ended(t) && kernel_now_ns() < until_ns)
		task_sleep(MS);
	return task_has_ended(t);
}

struct task *
task_start_held(void (*fn)(void *arg), void *arg, enum point point)
{
	struct task *t = task_start(fn, arg);

	task_hold(t, point);
	while (!task_is_held(t) && !task_has_ended(t))
		task_sleep(MS);
	return t;
}

void
task_advance(struct task *t, enum point point)
{
	task_release(t);
	task_hold(t, point);
	while (!task_is_held(t) && !task_has_ended(t))
		task_sleep(MS);
}

struct task *
own_task_await(void)
{
	for (int ms = 0; own_task_trapped() == NULL; ms++) {
		CHECK(ms < 1000);
		task_sleep(MS);
	}
	return own_task_trapped();
}

struct task *
trap_spring(enum point point, void (*fn)(void *arg), void *arg, struct task **ret_caller)
{
	own_task_trap(point);
	*ret_caller = task_start(fn, arg);
	return own_task_await();
}

void
task_finish(struct task *held, const struct task *awaited)
{
	task_release(held);
	task_join(awaited);
}

void
fstat_run(void *f)
{
	sys_fstat_size(f);
}

void
lookup_run(void *arg)
{
	CHECK(sys_lookup("f") == 0);
}

void
msync_run(void *f)
{
	CHECK(sys_msync(f) == 0);
}

void
lock_run(void *f)
{
	CHECK(sys_flock(f, LOCK_EX) == 0);
}

void
close_run(void *f)
{
	CHECK(sys_close(f) == 0);
}

void
release_run(void *t)
{
	task_sleep(50 * MS);
	task_release(t);
}

void
pwrite_run(void *arg)
{
	struct io *io = arg;

	io->result = sys_pwrite(io->file, io->data, io->len, io->off);
}

void
write_run(void *arg)
{
	struct io *io = arg;

	io->result = sys_write(io->file, io->data, io->len, io->off);
}

void
ftruncate_run(void *arg)
{
	struct io *io = arg;

	io->result = sys_ftruncate(io->file, io->off);
}

void
seek_end_run(void *arg)
{
	struct io *io = arg;

	io->result = sys_lseek(io->file, 0, SEEK_END);
}

void
mapped_load_run(void *arg)
{
	struct io *io = arg;

	io->result = mapped_load(io->file, io->off);
}

void
other_write_run(void *arg)
{
	const struct io *io = arg;

	other_write(io->off, io->data, io->len);
}

void
other_append_run(void *arg)
{
	struct io *io = arg;

	io->result = other_append(io->data, io->len);
}

void
other_truncate_run(void *arg)
{
	const struct io *io = arg;

	other_truncate(io->off);
}
