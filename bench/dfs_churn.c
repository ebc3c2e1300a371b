/*
 * An endless mix of creates, overwrites and removals that keeps the stored bytes constant.
 *
 *	dfs_churn POOL CONTAINER BYTES
 *
 * The program first stores BYTES in files of 1 KiB to 1 MiB. Then each of its threads overwrites a
 * part of a random file, or replaces it by one with a new name. For each line of standard input the
 * program prints the number of operations so far. At the end of the input it verifies all files.
 */
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos.h>
#include <daos_fs.h>

#include "cli/daos/bench/load/phase.h"

enum { THREAD_NR = 64, BLOCK = 4096, FILE_MAX = 1 << 20 };

struct file {
	char name[16];
	uint32_t bytes;
	uint8_t fill[FILE_MAX / BLOCK]; /* the byte that fills each block */
};

struct churn {
	dfs_t *dfs;
	uint64_t bytes;
	_Atomic uint64_t op_nr;
	_Atomic bool over;
	pthread_barrier_t filled;
};

struct worker {
	struct churn *c;
	pthread_t thread;
	unsigned seed, name_nr;
	dfs_obj_t *dir;
	uint8_t buf[FILE_MAX];
};

static uint32_t
size_of(uint32_t idx)
{
	static const uint32_t kib[] = {1, 16, 1, 16, 1, 128, 1, 16};

	return idx % 32 == 31 ? FILE_MAX : kib[idx % 8] << 10;
}

static void
file_write(struct worker *w, struct file *f, int flags, uint32_t off, uint32_t len)
{
	int fill = rand_r(&w->seed);
	d_iov_t iov = {memset(w->buf, fill, len), len, len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dfs_obj_t *obj;

	memset(f->fill + off / BLOCK, fill, howmany(len, BLOCK));
	phase_check(
	    dfs_open(w->c->dfs, w->dir, f->name, S_IFREG | 0644, O_RDWR | flags, 0, 0, NULL, &obj),
	    "dfs_open");
	phase_check(dfs_write(w->c->dfs, obj, &sgl, off, NULL), "dfs_write");
	phase_check(dfs_release(obj), "dfs_release");
	w->c->op_nr++;
}

static void
file_create(struct worker *w, struct file *f)
{
	snprintf(f->name, sizeof(f->name), "file.%u", w->name_nr++);
	file_write(w, f, O_CREAT | O_EXCL, 0, f->bytes);
}

static void
file_change(struct worker *w, struct file *f)
{
	uint32_t wanted = BLOCK << rand_r(&w->seed) % 6, len = MIN(wanted, f->bytes);

	if (rand_r(&w->seed) % 2 == 0) {
		file_write(w, f, 0, rand_r(&w->seed) % (f->bytes / len) * len, len);
		return;
	}
	phase_check(dfs_remove(w->c->dfs, w->dir, f->name, false, NULL), "dfs_remove");
	w->c->op_nr++;
	file_create(w, f);
}

static void
file_verify(struct worker *w, const struct file *f)
{
	d_iov_t iov = {w->buf, f->bytes, f->bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;
	dfs_obj_t *obj;
	int wrong = 0;

	phase_check(dfs_open(w->c->dfs, w->dir, f->name, S_IFREG, O_RDONLY, 0, 0, NULL, &obj),
		    "dfs_open");
	phase_check(dfs_read(w->c->dfs, obj, &sgl, 0, &got, NULL), "dfs_read");
	phase_check(dfs_release(obj), "dfs_release");
	for (uint32_t i = 0; i < got; i++)
		wrong |= w->buf[i] ^ f->fill[i / BLOCK];
	phase_check(got == f->bytes && wrong == 0 ? 0 : EBADMSG, "a file differs from its writes");
}

static void *
worker_run(void *arg)
{
	struct worker *w = arg;
	struct file *files;
	uint64_t bytes = 0;
	uint32_t nr = 0;

	do
		bytes += size_of(nr++);
	while (bytes < w->c->bytes / THREAD_NR);
	files = calloc(nr, sizeof(*files));
	phase_check(files == NULL ? ENOMEM : 0, "the list of files");
	for (uint32_t i = 0; i < nr; i++) {
		files[i].bytes = size_of(i);
		file_create(w, &files[i]);
	}
	pthread_barrier_wait(&w->c->filled);
	while (!w->c->over)
		file_change(w, &files[rand_r(&w->seed) % nr]);
	for (uint32_t i = 0; i < nr; i++)
		file_verify(w, &files[i]);
	free(files);
	phase_check(dfs_release(w->dir), "dfs_release");
	return NULL;
}

int
main(int argc, char **argv)
{
	static struct worker workers[THREAD_NR];
	static struct churn c;
	char text[16];

	if (argc != 4) {
		fprintf(stderr, "usage: dfs_churn POOL CONTAINER BYTES\n");
		return 2;
	}
	c.bytes = strtoull(argv[3], NULL, 10);
	phase_check(dfs_init(), "dfs_init");
	phase_check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &c.dfs), "dfs_connect");
	pthread_barrier_init(&c.filled, NULL, THREAD_NR + 1);
	for (unsigned i = 0; i < THREAD_NR; i++) {
		struct worker *w = &workers[i];

		w->c = &c;
		w->seed = i;
		snprintf(text, sizeof(text), "dir.%u", i);
		phase_check(dfs_open(c.dfs, NULL, text, S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0,
				     NULL, &w->dir),
			    "dfs_open");
		phase_check(pthread_create(&w->thread, NULL, worker_run, w), "a thread");
	}
	pthread_barrier_wait(&c.filled);
	while (fgets(text, sizeof(text), stdin) != NULL) {
		printf("%llu\n", (unsigned long long)c.op_nr);
		fflush(stdout);
	}
	c.over = true;
	for (int i = 0; i < THREAD_NR; i++)
		pthread_join(workers[i].thread, NULL);
	phase_check(dfs_disconnect(c.dfs), "dfs_disconnect");
	phase_check(dfs_fini(), "dfs_fini");
	return 0;
}
