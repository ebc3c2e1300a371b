/* Holes as lseek() reports them. */
#ifndef CLIENT_DFS_DATA_SEEK_H
#define CLIENT_DFS_DATA_SEEK_H

#include <daos.h>
#include <daos_fs.h>

#pragma GCC visibility push(default)
/* Do what dfs_seek() does, but count every block of 4 KiB that has any data as data. Programs rely
 * on that: the sparse archives of GNU tar are otherwise unpacked wrongly by Python. */
int dfs_seek_blocks(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, int whence, daos_off_t *ret_off);
#pragma GCC visibility pop

#endif
