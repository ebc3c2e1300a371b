/* Make a tree of small files through libdfs: dfs_tree POOL CONTAINER DIRECTORIES FILES_IN_EACH. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/dfs_types.h"

enum { WORKER_NR = 64, FILE_BYTES = 100 };

struct tree {
	dfs_t *dfs;
	dfs_obj_t *dir;
	unsigned long file_nr;
};

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "dfs_tree: %s: %s\n", what, strerror(rc));
	exit(1);
}

static int
files_make(void *arg, uint32_t worker)
{
	static char data[FILE_BYTES];
	const struct tree *t = arg;

	for (unsigned long i = worker; i < t->file_nr; i += WORKER_NR) {
		char name[32];
		dfs_obj_t *file;
		d_iov_t iov;

		snprintf(name, sizeof(name), "file.%lu", i);
		check(dfs_open(t->dfs, t->dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0,
			       0, NULL, &file),
		      "dfs_open");
		d_iov_set(&iov, data, sizeof(data));
		check(dfs_write(t->dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL),
		      "dfs_write");
		check(dfs_release(file), "dfs_release");
	}
	return 0;
}

int
main(int argc, char **argv)
{
	struct tree t = {0};

	if (argc != 5) {
		fprintf(stderr, "usage: dfs_tree POOL CONTAINER DIRECTORIES FILES_IN_EACH\n");
		return 2;
	}
	t.file_nr = strtoul(argv[4], NULL, 10);
	check(dfs_init(), "dfs_init");
	check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &t.dfs), "dfs_connect");
	for (unsigned long i = 0; i < strtoul(argv[3], NULL, 10); i++) {
		char name[32];

		snprintf(name, sizeof(name), "dir.%lu", i);
		check(dfs_open(t.dfs, NULL, name, S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0,
			       NULL, &t.dir),
		      "dfs_open");
		check(dc_together(WORKER_NR, files_make, &t) != 0 ? ENOMEM : 0, "dc_together");
		check(dfs_release(t.dir), "dfs_release");
	}
	check(dfs_disconnect(t.dfs), "dfs_disconnect");
	return dfs_fini() != 0;
}
