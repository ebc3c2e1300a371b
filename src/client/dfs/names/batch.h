/* Reading many files at once. pydaos, which sees only public headers, repeats these declarations.
 */
#ifndef CLIENT_DFS_NAMES_BATCH_H
#define CLIENT_DFS_NAMES_BATCH_H

#include <daos_fs.h>

#pragma GCC visibility push(default)

struct dfs_sample {
	dfs_obj_t *dir; /* NULL: the root */
	const char *name;
	void *buf;
	daos_size_t size; /* the size of buf, which the file is expected to have */
	int rc;           /* the result, as an errno value; ERANGE: the file has another size */
};

/* Read whole files, each as if it were opened, read and closed within this call. */
int dfs_batch_read(dfs_t *dfs, struct dfs_sample *samples, size_t nr);

#pragma GCC visibility pop

#endif
