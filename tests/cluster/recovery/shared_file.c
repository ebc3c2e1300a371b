/*
 * Some processes change one file together, in turns, and read each other's parts:
 *
 *	shared_file [-n PROCESSES] [-t BYTES] [-s BYTES] [-r] FILE [POOL CONTAINER]
 *
 * With a pool and a container FILE is a name in the root of that POSIX container, reached through
 * libdfs; without, a path. What the file must hold is a function of the options: every process
 * makes the same changes to a buffer that all share. So -r only reads: it compares what an earlier
 * run with the same options left, also on the other way or while servers are away.
 *
 * The file is cut into transfers of -t bytes, dealt to the processes in turn, so that neighbouring
 * bytes of one stripe, chunk or block are written by different processes at the same time. Exit
 * status 0 only if every byte and the size were right each time.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

enum { PROC_MAX = 64 };

/* Seen by all processes. */
struct shared {
	pthread_barrier_t turn;
	_Atomic uint64_t size_bytes; /* of the file as it must be */
	unsigned char data[];        /* what it must hold; zeros behind its end */
};

struct job {
	const char *file, *pool, *cont; /* without a pool file is a path */
	uint32_t proc_nr, me;
	uint64_t transfer_bytes, max_bytes;
	bool only_read;
	struct shared *sh;
	unsigned char *buf; /* of one transfer */
	int fd;
	dfs_t *dfs;
	dfs_obj_t *obj;
};

static void
check(int err, const struct job *j, const char *what, uint64_t off)
{
	if (err == 0)
		return;
	fprintf(stderr, "ERROR: shared_file: %s: %s at %llu: %s\n", j->file, what,
		(unsigned long long)off, strerror(err));
	exit(1);
}

/* ---- The file, one way or the other ---- */

static void
file_open(struct job *j)
{
	int flags = j->only_read ? O_RDONLY : O_RDWR | O_CREAT;

	if (j->pool == NULL) {
		j->fd = open(j->file, flags, 0644);
		check(j->fd < 0 ? errno : 0, j, "open", 0);
		return;
	}
	check(dfs_init(), j, "dfs_init", 0);
	check(dfs_connect(j->pool, NULL, j->cont, j->only_read ? O_RDONLY : O_RDWR, NULL, &j->dfs),
	      j, "dfs_connect", 0);
	check(dfs_open(j->dfs, NULL, j->file, S_IFREG | 0644, flags, 0, 0, NULL, &j->obj), j,
	      "dfs_open", 0);
}

static void
file_close(struct job *j)
{
	if (j->pool == NULL) {
		check(close(j->fd) != 0 ? errno : 0, j, "close", 0);
		return;
	}
	check(dfs_release(j->obj), j, "dfs_release", 0);
	check(dfs_disconnect(j->dfs), j, "dfs_disconnect", 0);
	check(dfs_fini(), j, "dfs_fini", 0);
}

static void
file_write(struct job *j, uint64_t off, unsigned char *data, uint64_t len)
{
	d_iov_t iov = {.iov_buf = data, .iov_buf_len = len, .iov_len = len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	ssize_t done;

	if (j->pool != NULL) {
		check(dfs_write(j->dfs, j->obj, &sgl, off, NULL), j, "dfs_write", off);
		return;
	}
	for (; len > 0; off += (uint64_t)done, data += done, len -= (uint64_t)done) {
		done = pwrite(j->fd, data, len, (off_t)off);
		check(done <= 0 ? errno : 0, j, "pwrite", off);
	}
}

static uint64_t
file_read(struct job *j, uint64_t off, uint64_t len)
{
	d_iov_t iov = {.iov_buf = j->buf, .iov_buf_len = len, .iov_len = len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	ssize_t done;

	if (j->pool != NULL) {
		check(dfs_read(j->dfs, j->obj, &sgl, off, &got, NULL), j, "dfs_read", off);
		return got;
	}
	for (; got < len; got += (uint64_t)done) {
		done = pread(j->fd, j->buf + got, len - got, (off_t)(off + got));
		check(done < 0 ? errno : 0, j, "pread", off);
		if (done == 0)
			break;
	}
	return got;
}

static void
file_truncate(struct job *j, uint64_t size)
{
	if (j->pool != NULL)
		check(dfs_punch(j->dfs, j->obj, size, DFS_MAX_FSIZE), j, "dfs_punch", size);
	else
		check(ftruncate(j->fd, (off_t)size) != 0 ? errno : 0, j, "ftruncate", size);
}

static uint64_t
file_size(struct job *j)
{
	daos_size_t size = 0;
	struct stat st;

	if (j->pool != NULL) {
		check(dfs_get_size(j->dfs, j->obj, &size), j, "dfs_get_size", 0);
		return size;
	}
	check(fstat(j->fd, &st) != 0 ? errno : 0, j, "fstat", 0);
	return (uint64_t)st.st_size;
}

/* ---- Changes: to the buffer, and to the file unless it is only read ---- */

static uint64_t
mix(uint64_t x)
{
	x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ull;
	x = (x ^ (x >> 27)) * 0x94d049bb133111ebull;
	return x ^ (x >> 31);
}

static void
change_bytes(struct job *j, uint32_t round, uint64_t off, uint64_t len)
{
	uint64_t size = atomic_load(&j->sh->size_bytes), i;

	for (i = off; i < off + len; i++)
		j->sh->data[i] = (unsigned char)mix(i * 64 + round);
	while (size < off + len &&
	       !atomic_compare_exchange_weak(&j->sh->size_bytes, &size, off + len))
		;
	if (!j->only_read)
		file_write(j, off, j->sh->data + off, len);
}

/* Each transfer of this process: whole, or some bytes in it. */
static void
change_transfers(struct job *j, uint32_t round, bool whole)
{
	uint64_t i, off, skip, len;

	for (i = j->me; (off = i * j->transfer_bytes) < j->max_bytes; i += j->proc_nr) {
		len = j->max_bytes - off;
		if (len > j->transfer_bytes)
			len = j->transfer_bytes;
		skip = whole ? 0 : mix(i * 64 + round) % len;
		len -= skip;
		change_bytes(j, round, off + skip, whole ? len : 1 + mix(i) % len);
	}
}

/* One process for all. */
static void
change_size(struct job *j, uint64_t size)
{
	uint64_t before = j->sh->size_bytes;

	if (j->me != 0)
		return;
	if (size < before)
		memset(j->sh->data + size, 0, before - size);
	j->sh->size_bytes = size;
	if (!j->only_read)
		file_truncate(j, size);
}

/* ---- Looking ---- */

static void
compare(struct job *j, const char *when, uint64_t off, uint64_t len)
{
	uint64_t size = j->sh->size_bytes, must = 0, got, i;

	if (off < size)
		must = size - off < len ? size - off : len;
	got = file_read(j, off, len);
	for (i = 0; i < got && i < must && j->buf[i] == j->sh->data[off + i]; i++)
		;
	if (got == must && i == must)
		return;
	fprintf(stderr,
		"ERROR: shared_file: %s: %s, process %u: read %llu of %llu bytes at %llu, wrong "
		"from %llu on; the size is %llu\n",
		j->file, when, j->me, (unsigned long long)got, (unsigned long long)must,
		(unsigned long long)off, (unsigned long long)(off + i), (unsigned long long)size);
	exit(1);
}

/* The next process's transfers, half a transfer further: bytes that two others wrote. */
static void
compare_neighbour(struct job *j, const char *when)
{
	uint64_t i, off, half = j->transfer_bytes / 2, size = file_size(j);

	if (size != j->sh->size_bytes) {
		fprintf(stderr, "ERROR: shared_file: %s: %s: the size is %llu, not %llu\n", j->file,
			when, (unsigned long long)size, (unsigned long long)j->sh->size_bytes);
		exit(1);
	}
	if (j->me == 0)
		compare(j, when, 0, half);
	for (i = (j->me + 1) % j->proc_nr; (off = i * j->transfer_bytes + half) < j->max_bytes;
	     i += j->proc_nr)
		compare(j, when, off, j->transfer_bytes);
}

/* ---- The turns ---- */

static void
wait_others(struct job *j)
{
	pthread_barrier_wait(&j->sh->turn);
}

/* After its change a turn's result is compared, unless the file is only read at the end. */
static void
end_turn(struct job *j, const char *when)
{
	wait_others(j);
	if (!j->only_read)
		compare_neighbour(j, when);
	wait_others(j);
}

static void
take_turns(struct job *j)
{
	change_size(j, 0);
	wait_others(j);
	change_transfers(j, 1, true);
	end_turn(j, "written");
	change_transfers(j, 2, false);
	end_turn(j, "changed in part");
	change_size(j, j->max_bytes / 3 * 2 + 1);
	end_turn(j, "truncated");
	change_size(j, j->max_bytes / 8 * 7 + 3);
	end_turn(j, "extended");
	change_transfers(j, 3, false);
	end_turn(j, "changed in part again");
	if (j->only_read)
		compare_neighbour(j, "left by an earlier run");
}

static int
usage(void)
{
	fprintf(stderr, "usage: shared_file [-n PROCESSES] [-t BYTES] [-s BYTES] [-r] FILE [POOL "
			"CONTAINER]\n");
	return 2;
}

static bool
parse(struct job *j, int argc, char **argv)
{
	int opt;

	while ((opt = getopt(argc, argv, "n:t:s:r")) != -1) {
		if (opt == 'n')
			j->proc_nr = (uint32_t)strtoul(optarg, NULL, 0);
		else if (opt == 't')
			j->transfer_bytes = strtoull(optarg, NULL, 0);
		else if (opt == 's')
			j->max_bytes = strtoull(optarg, NULL, 0);
		else if (opt == 'r')
			j->only_read = true;
		else
			return false;
	}
	argv += optind;
	if (argc - optind != 1 && argc - optind != 3)
		return false;
	j->file = argv[0];
	j->pool = argv[1];
	j->cont = j->pool == NULL ? NULL : argv[2];
	return j->proc_nr > 0 && j->proc_nr <= PROC_MAX && j->transfer_bytes > 1 &&
	       j->max_bytes > 0;
}

static int
start_shared(struct job *j)
{
	pthread_barrierattr_t attr;

	j->sh = mmap(NULL, sizeof(*j->sh) + j->max_bytes, PROT_READ | PROT_WRITE,
		     MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	j->buf = malloc(j->transfer_bytes);
	if (j->sh == MAP_FAILED || j->buf == NULL)
		return ENOMEM;
	pthread_barrierattr_init(&attr);
	pthread_barrierattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
	return pthread_barrier_init(&j->sh->turn, &attr, j->proc_nr);
}

static void
work(struct job *j)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	file_open(j);
	take_turns(j);
	file_close(j);
	exit(0);
}

int
main(int argc, char **argv)
{
	struct job j = {.proc_nr = 4, .transfer_bytes = 47008, .max_bytes = 4 << 20};
	int status;
	pid_t pid;

	if (!parse(&j, argc, argv))
		return usage();
	check(start_shared(&j), &j, "memory", 0);
	for (j.me = 0; j.me < j.proc_nr; j.me++) {
		pid = fork();
		check(pid < 0 ? errno : 0, &j, "fork", 0);
		if (pid == 0)
			work(&j);
	}
	/* the first that fails ends all: the others would wait for it */
	while (wait(&status) > 0)
		if (status != 0)
			return 1;
	return 0;
}
