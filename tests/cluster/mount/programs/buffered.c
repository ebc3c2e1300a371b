/*
 * buffered CONTAINER FILE ACTION RECORDS STRIDE: write or read records of 47,008 bytes through
 * libdfs, one call at a time. Every action but "read" writes, and names how the program ends.
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#ifndef RECORD_BYTES
#define RECORD_BYTES 47008
#endif

#ifdef AS_ROMIO
char function_name[] = "ADIOI_DAOS_OPEN";
#endif

static dfs_t *dfs;
static dfs_obj_t *file;

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "%s: %s\n", what, strerror(rc));
	_exit(1);
}

static int
record_move(long idx, bool writes)
{
	static char wanted[RECORD_BYTES], got[RECORD_BYTES];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t len;

	memset(wanted, (int)(1 + idx % 251), RECORD_BYTES);
	d_iov_set(&iov, writes ? wanted : got, RECORD_BYTES);
	if (writes)
		return dfs_write(dfs, file, &sgl, idx * RECORD_BYTES, NULL);
	check(dfs_read(dfs, file, &sgl, idx * RECORD_BYTES, &len, NULL), "dfs_read");
	return len == RECORD_BYTES && memcmp(got, wanted, len) == 0 ? 0 : EILSEQ;
}

/* The child stores a record of its own, and none of its parent. */
static void
child_run(void)
{
	int status = 0;

	if (fork() == 0) {
		check(record_move(0, true), "the child's dfs_write");
		exit(0);
	}
	check(wait(&status) > 0 && status == 0 ? 0 : ECHILD, "the child");
}

/* The files many0 to many39 get a record each, and stay open. */
static int
many_sync(void)
{
	for (int i = 0; i < 40; i++) {
		char name[16];

		snprintf(name, sizeof(name), "many%d", i);
		check(
		    dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file),
		    name);
		check(record_move(0, true), name);
	}
	return dfs_sync(dfs);
}

static bool exits_in_send;

/* The library's next request ends the program, as a signal handler would at that moment. */
ssize_t
sendmsg(int fd, const struct msghdr *msg, int flags)
{
	if (exits_in_send) {
		exits_in_send = false;
		exit(0);
	}
	return syscall(SYS_sendmsg, fd, msg, flags);
}

static void
tidy(void)
{
	if (dfs_release(file) != EBUSY || dfs_disconnect(dfs) != EBUSY || dfs_fini() != EBUSY)
		check(EINVAL, "the exit handler");
}

__attribute__((destructor)) static void
write_late(void)
{
	if (getenv("LATE_RECORD") != NULL)
		check(record_move(strtol(getenv("LATE_RECORD"), NULL, 0), true), "the destructor");
}

static void *
rewrite(void *arg)
{
	for (;;)
		check(record_move(0, true) | dfs_sync(dfs), "the thread's dfs_write");
}

static void *
connect_cancelled(void *arg)
{
	dfs_t *other;

	pthread_cancel(pthread_self());
	(void)dfs_connect("tank", NULL, "absent", O_RDWR, NULL, &other);
	return NULL;
}

static void
writer_cancel(void)
{
	pthread_t thread;

	check(pthread_create(&thread, NULL, rewrite, NULL), "pthread_create");
	usleep(50000);
	check(pthread_cancel(thread) | pthread_join(thread, NULL), "pthread_cancel");
	check(pthread_create(&thread, NULL, connect_cancelled, NULL), "pthread_create");
	check(pthread_join(thread, NULL), "pthread_join");
	check(dfs_release(file), "dfs_release");
	check(dfs_disconnect(dfs), "dfs_disconnect");
	check(dfs_fini(), "dfs_fini");
	exit(0);
}

int
main(int argc, char **argv)
{
	const char *action = argc == 6 ? argv[3] : "";
	int rc = 0;

	check(argc == 6 ? dfs_init() : EINVAL, "dfs_init");
	check(dfs_connect("tank", NULL, argv[1], O_RDWR, NULL, &dfs), "dfs_connect");
	check(dfs_open(dfs, NULL, argv[2], S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file),
	      "dfs_open");
	for (long i = 0; rc == 0 && i < strtol(argv[4], NULL, 0); i++)
		rc = record_move(i * strtol(argv[5], NULL, 0), strcmp(action, "read") != 0);
	if (strcmp(action, "overflow") == 0)
		return rc != ENOSPC || record_move(0, true) != rc || dfs_sync(dfs) != rc ||
		       dfs_release(file) != rc;
	check(rc, action);
	if (strcmp(action, "exit") == 0 || strcmp(action, "read") == 0)
		return 0;
	exits_in_send =
	    strcmp(action, "interrupt") == 0 || (strcmp(action, "tidy") == 0 && atexit(tidy) == 0);
	if (exits_in_send)
		rc = dfs_access(dfs, NULL, "absent", F_OK);
	else if (strcmp(action, "cancel") == 0)
		writer_cancel();
	else if (strcmp(action, "fork") == 0)
		child_run();
	else if (strcmp(action, "sync") == 0)
		rc = many_sync();
	else if (strcmp(action, "release") == 0)
		rc = dfs_release(file);
	else if (strcmp(action, "disconnect") == 0)
		(void)dfs_disconnect(dfs); /* the container is busy */
	else if (strcmp(action, "fini") == 0)
		rc = dfs_fini();
	check(rc, action);
	_exit(0);
}
