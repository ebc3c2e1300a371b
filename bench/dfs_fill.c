/* Fill a container through libdfs: dfs_fill POOL CONTAINER FILES BYTES_EACH. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos.h>
#include <daos_fs.h>

enum { THREAD_NR = 16, TRANSFER_BYTES = 1 << 20 };

struct fill {
	dfs_t *dfs;
	uint64_t file_nr, file_bytes;
	_Atomic uint64_t next;
	char data[TRANSFER_BYTES];
};

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "dfs_fill: %s: %s\n", what, strerror(rc));
	exit(1);
}

static void
write_file(struct fill *f, uint64_t idx)
{
	dfs_obj_t *file;
	char name[32];

	snprintf(name, sizeof(name), "file.%lu", idx);
	check(dfs_open(f->dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL,
		       &file),
	      "dfs_open");
	if (f->file_bytes > 0) /* also a small file is to be an object */
		check(dfs_get_file_oh(file, &(daos_handle_t){0}), "dfs_get_file_oh");
	for (uint64_t off = 0; off < f->file_bytes; off += TRANSFER_BYTES) {
		uint64_t left = f->file_bytes - off;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, f->data, left < TRANSFER_BYTES ? left : TRANSFER_BYTES);
		check(dfs_write(f->dfs, file, &sgl, off, NULL), "dfs_write");
	}
	check(dfs_release(file), "dfs_release");
}

static void *
work(void *arg)
{
	struct fill *f = arg;

	for (uint64_t idx; (idx = atomic_fetch_add(&f->next, 1)) < f->file_nr;)
		write_file(f, idx);
	return NULL;
}

int
main(int argc, char **argv)
{
	static struct fill f;
	pthread_t threads[THREAD_NR];

	if (argc != 5) {
		fprintf(stderr, "usage: dfs_fill POOL CONTAINER FILES BYTES_EACH\n");
		return 2;
	}
	f.file_nr = strtoull(argv[3], NULL, 10);
	f.file_bytes = strtoull(argv[4], NULL, 10);
	for (size_t i = 0; i < sizeof(f.data); i++)
		f.data[i] = (char)(i % 251);
	check(dfs_init(), "dfs_init");
	check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &f.dfs), "dfs_connect");
	for (int i = 0; i < THREAD_NR; i++)
		check(pthread_create(&threads[i], NULL, work, &f), "pthread_create");
	for (int i = 0; i < THREAD_NR; i++)
		check(pthread_join(threads[i], NULL), "pthread_join");
	check(dfs_disconnect(f.dfs), "dfs_disconnect");
	check(dfs_fini(), "dfs_fini");
	return 0;
}
