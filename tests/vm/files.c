/*
 * The client of the tests in the guest: files POOL CONTAINER [ACTION FIRST COUNT BYTES]...
 *
 * Each action works on the files with the numbers from FIRST on. A file's contents follow from its
 * number, and every read compares them. With BYTES 0, the sizes vary from 104 bytes to 1 MiB.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

enum { PIECE_NR = 8, PIECE_GAP = 64 };

struct file {
	uint64_t number;
	size_t bytes; /* a multiple of 8 */
};

static dfs_t *dfs;

static void
must(int err, const char *what, struct file f)
{
	if (err == 0)
		return;
	printf("%s of file %lu (%zu bytes): %s\n", what, f.number, f.bytes, strerror(err));
	exit(1);
}

static uint64_t
word_of(struct file f, size_t index)
{
	return (f.number + 1) * 0x9e3779b97f4a7c15 + index;
}

static void
fill(struct file f, uint64_t *words)
{
	for (size_t i = 0; i < f.bytes / 8; i++)
		words[i] = word_of(f, i);
}

static void
compare(struct file f, const uint64_t *words)
{
	for (size_t i = 0; i < f.bytes / 8; i++)
		must(words[i] == word_of(f, i) ? 0 : EBADMSG, "comparison", f);
}

/* fd -1: new zeroed memory. */
static void *
map(struct file f, int fd, int protection)
{
	void *mem = mmap(NULL, f.bytes, protection,
			 fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED, fd, 0);

	must(mem == MAP_FAILED ? errno : 0, "mmap", f);
	return mem;
}

static void
transfer_pieces(struct file f, bool writing, d_iov_t *iovs, uint32_t nr)
{
	d_sg_list_t sgl = {.sg_nr = nr, .sg_iovs = iovs};
	daos_size_t got = f.bytes;
	dfs_obj_t *obj;
	char name[32];

	snprintf(name, sizeof(name), "%lu", f.number);
	must(dfs_open(dfs, NULL, name, S_IFREG | 0666, writing ? O_RDWR | O_CREAT : O_RDONLY, 0, 0,
		      NULL, &obj),
	     "open", f);
	if (writing)
		must(dfs_write(dfs, obj, &sgl, 0, NULL), "write", f);
	else
		must(dfs_read(dfs, obj, &sgl, 0, &got, NULL), "read", f);
	must(got == f.bytes ? dfs_release(obj) : ENODATA, "end", f);
}

static void
transfer(struct file f, bool writing, void *mem)
{
	transfer_pieces(f, writing, &(d_iov_t){mem, f.bytes, f.bytes}, 1);
}

/* --- actions on one file --- */

static void
do_write(struct file f)
{
	void *mem = map(f, -1, PROT_READ | PROT_WRITE);

	fill(f, mem);
	transfer(f, true, mem);
	munmap(mem, f.bytes);
}

static void
do_read(struct file f)
{
	void *mem = map(f, -1, PROT_READ | PROT_WRITE);

	transfer(f, false, mem);
	compare(f, mem);
	munmap(mem, f.bytes);
}

static void
do_both(struct file f)
{
	do_write(f);
	do_read(f);
}

static void
do_announce(struct file f)
{
	do_write(f);
	printf("written %lu\n", f.number);
}

static void
do_constant(struct file f)
{
	void *mem = map(f, -1, PROT_READ | PROT_WRITE);

	fill(f, mem);
	must(mprotect(mem, f.bytes, PROT_READ) == 0 ? 0 : errno, "mprotect", f);
	transfer(f, true, mem);
	munmap(mem, f.bytes);
	do_read(f);
}

/* From a local file that is mapped read-only, and back into that file. */
static void
do_mapped(struct file f)
{
	char path[] = "/tmp/mapped.XXXXXX";
	int fd = mkstemp(path), read_only = open(path, O_RDONLY);
	void *target, *source;

	must(read_only >= 0 && unlink(path) == 0 && ftruncate(fd, (off_t)f.bytes) == 0 ? 0 : errno,
	     path, f);
	target = map(f, fd, PROT_READ | PROT_WRITE);
	source = map(f, read_only, PROT_READ);
	fill(f, target);
	transfer(f, true, source);
	memset(target, 0, f.bytes);
	transfer(f, false, target);
	compare(f, source);
	munmap(source, f.bytes);
	munmap(target, f.bytes);
	close(read_only);
	close(fd);
}

/* From and into memory with gaps. BYTES must be a multiple of PIECE_NR. */
static void
do_pieces(struct file f)
{
	size_t len = f.bytes / PIECE_NR;
	char *whole = malloc(f.bytes), *apart = calloc(PIECE_NR, len + PIECE_GAP);
	d_iov_t iovs[PIECE_NR];

	must(whole != NULL && apart != NULL ? 0 : ENOMEM, "malloc", f);
	fill(f, (void *)whole);
	for (size_t i = 0; i < PIECE_NR; i++)
		d_iov_set(&iovs[i], memcpy(apart + i * (len + PIECE_GAP), whole + i * len, len),
			  len);
	transfer_pieces(f, true, iovs, PIECE_NR);
	memset(apart, 0, PIECE_NR * (len + PIECE_GAP));
	transfer_pieces(f, false, iovs, PIECE_NR);
	for (size_t i = 0; i < PIECE_NR; i++)
		memcpy(whole + i * len, iovs[i].iov_buf, len);
	compare(f, (void *)whole);
	free(apart);
	free(whole);
}

/* --- actions on all files at once --- */

/* Each process has a child for the next file, as a data loader's workers have. Every second one
 * calls daos_reinit(). */
static void
do_forks(struct file f, uint64_t count)
{
	struct file next = {f.number + 1, f.bytes};
	int status;
	pid_t child;

	do_both(f);
	if (count == 1)
		return;
	child = fork();
	must(child < 0 ? errno : 0, "fork", f);
	if (child == 0) {
		must(count % 2 == 0 || daos_reinit() == 0 ? 0 : EIO, "daos_reinit", f);
		do_read(f);
		do_forks(next, count - 1);
		exit(0);
	}
	do_read(f);
	must(waitpid(child, &status, 0) == child && status == 0 ? 0 : ECHILD, "child", f);
	do_read(next);
}

static pthread_barrier_t barrier;

static void *
thread_main(void *arg)
{
	do_both(*(struct file *)arg);
	pthread_barrier_wait(&barrier); /* idle now */
	pthread_barrier_wait(&barrier);
	return NULL;
}

static void
pinned_print(void)
{
	FILE *status = fopen("/proc/self/status", "r");
	char line[256];

	while (status != NULL && fgets(line, sizeof(line), status) != NULL)
		if (strncmp(line, "VmPin:", strlen("VmPin:")) == 0)
			fputs(line, stdout);
	if (status != NULL)
		fclose(status);
}

/* A thread for each file. Prints what the process pins when all are idle. */
static void
do_threads(struct file f, uint64_t count)
{
	struct worker {
		pthread_t thread;
		struct file file;
	} *workers = calloc(count, sizeof(*workers));

	must(workers != NULL ? pthread_barrier_init(&barrier, NULL, count + 1) : ENOMEM, "start",
	     f);
	for (uint64_t i = 0; i < count; i++) {
		workers[i].file = (struct file){f.number + i, f.bytes};
		must(pthread_create(&workers[i].thread, NULL, thread_main, &workers[i].file),
		     "start", f);
	}
	pthread_barrier_wait(&barrier);
	pinned_print();
	pthread_barrier_wait(&barrier);
	for (uint64_t i = 0; i < count; i++)
		pthread_join(workers[i].thread, NULL);
	free(workers);
}

static void
act(const char *name, struct file first, uint64_t count)
{
	static const size_t sizes[] = {104, 4096, 3000, 65536, 20000, 1 << 20, 8192, 300000};
	static const struct action {
		const char *name;
		void (*each)(struct file f);
		void (*all)(struct file first, uint64_t count);
	} actions[] = {
	    {"write", do_write, NULL},       {"read", do_read, NULL},
	    {"both", do_both, NULL},         {"announce", do_announce, NULL},
	    {"constant", do_constant, NULL}, {"mapped", do_mapped, NULL},
	    {"pieces", do_pieces, NULL},     {"forks", NULL, do_forks},
	    {"threads", NULL, do_threads},   {NULL, NULL, NULL},
	};
	const struct action *a = actions;

	while (a->name != NULL && strcmp(a->name, name) != 0)
		a++;
	must(a->name != NULL ? 0 : EINVAL, name, first);
	if (a->all != NULL)
		a->all(first, count);
	for (uint64_t n = first.number; a->each != NULL && n < first.number + count; n++)
		a->each((struct file){n, first.bytes != 0 ? first.bytes : sizes[n % 8]});
}

int
main(int argc, char **argv)
{
	const struct file none = {0};

	if (argc % 4 != 3) {
		fputs("usage: files POOL CONTAINER [ACTION FIRST COUNT BYTES]...\n", stderr);
		return 2;
	}
	setlinebuf(stdout);
	must(dfs_init(), "dfs_init", none);
	must(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &dfs), "dfs_connect", none);
	for (char **a = argv + 3; *a != NULL; a += 4)
		act(a[0], (struct file){strtoul(a[1], NULL, 10), strtoul(a[3], NULL, 10)},
		    strtoul(a[2], NULL, 10));
	must(dfs_disconnect(dfs), "dfs_disconnect", none);
	return dfs_fini();
}
