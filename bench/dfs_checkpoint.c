/*
 * A checkpoint through libdfs: blocking calls that write a new file from beginning to end.
 *
 *	dfs_checkpoint POOL CONTAINER CALL_MIB CALLS
 *
 * A line "write" on standard input writes the file, and any other replaces it by an empty one.
 * Each is answered with a line of JSON (phase.h).
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>
#include <daos_fs.h>

#include "cli/daos/bench/load/phase.h"

static dfs_obj_t *
file_renew(dfs_t *dfs, dfs_obj_t *file)
{
	if (file != NULL) {
		phase_check(dfs_release(file), "dfs_release");
		phase_check(dfs_remove(dfs, NULL, "checkpoint", false, NULL), "dfs_remove");
	}
	phase_check(dfs_open(dfs, NULL, "checkpoint", S_IFREG | 0644, O_RDWR | O_CREAT | O_TRUNC, 0,
			     0, NULL, &file),
		    "dfs_open");
	return file;
}

int
main(int argc, char **argv)
{
	const size_t len = argc == 5 ? strtoull(argv[3], NULL, 10) << 20 : 0;
	const uint64_t call_nr = argc == 5 ? strtoull(argv[4], NULL, 10) : 0;
	d_iov_t iov = {.iov_buf_len = len, .iov_len = len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dfs_obj_t *file = NULL;
	char line[64];
	dfs_t *dfs;

	if (len == 0 || call_nr == 0) {
		fprintf(stderr, "usage: dfs_checkpoint POOL CONTAINER CALL_MIB CALLS\n");
		return 2;
	}
	iov.iov_buf = malloc(len);
	if (iov.iov_buf == NULL)
		return 1;
	memset(iov.iov_buf, 1, len);
	phase_check(dfs_init(), "dfs_init");
	phase_check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &dfs), "dfs_connect");
	while (fgets(line, sizeof(line), stdin) != NULL) {
		const bool writes = strncmp(line, "write", strlen("write")) == 0;
		struct phase p;

		phase_begin(&p, writes ? "write" : "drop", false);
		for (uint64_t i = 0; writes && i < call_nr; i++)
			phase_check(dfs_write(dfs, file, &sgl, i * len, NULL), "dfs_write");
		if (!writes)
			file = file_renew(dfs, file);
		phase_end(&p, writes ? call_nr : 1);
	}
	free(iov.iov_buf);
	return dfs_release(file) != 0 || dfs_disconnect(dfs) != 0 || dfs_fini() != 0;
}
