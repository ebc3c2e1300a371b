/*
 * Opens and reopens a daemon's log file, and writes it from a background thread (log_file.h). The
 * descriptor keeps its number when the file is reopened, so threads that are logging need no lock.
 */
#define LOG_FACILITY "daos"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "base/log.h"
#include "base/log_file.h"
#include "base/time_units.h"

static const char *file_path;
static int file_fd = -1;

int
log_file_open(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	int rc = 0;

	if (fd < 0)
		return -errno;
	if (file_fd < 0) {
		file_fd = fd;
	} else {
		rc = dup3(fd, file_fd, O_CLOEXEC) < 0 ? -errno : 0;
		close(fd);
	}
	file_path = path;
	log_set_fd(file_fd);
	return rc;
}

void
log_file_reopen(void)
{
	int rc;

	if (file_path == NULL)
		return;
	rc = log_file_open(file_path);
	if (rc != 0)
		log_err("cannot reopen %s: %s; the log stays in this file", file_path,
			strerror(-rc));
	else
		log_note("log file reopened");
}

/* --- writing behind ---
 *
 * A thread that logs a notice or worse waits briefly for its line, so that the line is in the file
 * if the process crashes next. Once such a wait has timed out, nobody waits until the writer has
 * caught up. Lines that do not fit the buffer meanwhile are counted and dropped.
 */

enum { BUFFER_BYTES = 256 << 10, LINE_BYTES = 4096, LINE_WAIT_MS = 20, EXIT_WAIT_MS = 1000 };

static struct {
	pid_t pid; /* a forked child has no writer */
	int fd;
	pthread_mutex_t lock;
	pthread_cond_t added, written;
	char buffers[2][BUFFER_BYTES]; /* the writer has one while the other fills */
	int filling;
	size_t len;
	uint64_t added_bytes, written_bytes;
	unsigned long dropped_nr;
	bool late;
} behind;

static void
write_all(const char *text, size_t len)
{
	for (ssize_t n; len > 0 && (n = write(behind.fd, text, len)) > 0; len -= n)
		text += n;
}

static void *
writer_main(void *arg)
{
	pthread_setname_np(pthread_self(), "log");
	pthread_mutex_lock(&behind.lock);
	for (;;) {
		const char *text = behind.buffers[behind.filling];
		unsigned long dropped_nr = behind.dropped_nr;
		size_t len = behind.len;

		if (len == 0) {
			behind.late = false;
			pthread_cond_wait(&behind.added, &behind.lock);
			continue;
		}
		behind.filling = !behind.filling;
		behind.len = behind.dropped_nr = 0;
		pthread_mutex_unlock(&behind.lock);
		write_all(text, len);
		if (dropped_nr > 0)
			dprintf(behind.fd, "%lu lines were dropped, because the log was too slow\n",
				dropped_nr);
		pthread_mutex_lock(&behind.lock);
		behind.written_bytes += len;
		pthread_cond_broadcast(&behind.written);
	}
	return NULL;
}

static void
await_writer_locked(long ms)
{
	uint64_t wanted = behind.added_bytes;
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += ms * (long)MS_NS;
	until.tv_sec += until.tv_nsec / (long)SECOND_NS;
	until.tv_nsec %= (long)SECOND_NS;
	while (behind.written_bytes < wanted &&
	       pthread_cond_timedwait(&behind.written, &behind.lock, &until) == 0)
		;
	behind.late |= behind.written_bytes < wanted;
}

static void
line_add(void *ctx, const struct log_rec *rec)
{
	char line[LINE_BYTES];
	struct timespec now;
	size_t len;

	clock_gettime(CLOCK_REALTIME, &now);
	len = log_format(rec, &now, line, sizeof(line));
	if (getpid() != behind.pid) {
		write_all(line, len);
		return;
	}
	pthread_mutex_lock(&behind.lock);
	if (behind.len + len <= BUFFER_BYTES) {
		memcpy(behind.buffers[behind.filling] + behind.len, line, len);
		behind.len += len;
		behind.added_bytes += len;
		pthread_cond_signal(&behind.added);
	} else {
		behind.dropped_nr++;
	}
	if (!behind.late && (rec->level <= LOG_LVL_NOTE || behind.len > BUFFER_BYTES / 2))
		await_writer_locked(LINE_WAIT_MS);
	pthread_mutex_unlock(&behind.lock);
}

static void
flush_at_exit(void)
{
	if (getpid() != behind.pid)
		return;
	pthread_mutex_lock(&behind.lock);
	await_writer_locked(EXIT_WAIT_MS);
	pthread_mutex_unlock(&behind.lock);
}

void
log_file_write_behind(void)
{
	pthread_t thread;
	sigset_t all, old;

	behind.pid = getpid();
	behind.fd = file_fd >= 0 ? file_fd : STDERR_FILENO;
	pthread_mutex_init(&behind.lock, NULL);
	pthread_cond_init(&behind.added, NULL);
	cond_init_monotonic(&behind.written);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	if (pthread_create(&thread, NULL, writer_main, NULL) == 0) {
		pthread_detach(thread);
		log_set_sink(line_add, NULL);
		(void)atexit(flush_at_exit);
	}
	pthread_sigmask(SIG_SETMASK, &old, NULL);
}
