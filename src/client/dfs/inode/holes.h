/*
 * Files with holes after a crash of write-behind. The flag E_DENSE says that the program has made
 * no hole, so that any hole is a lost buffer. The delayer is the mount that held those buffers.
 * ../behind/README.md has the protocol.
 */
#ifndef CLIENT_DFS_INODE_HOLES_H
#define CLIENT_DFS_INODE_HOLES_H

#include "client/dfs/inode/inode.h"

/* A file with E_DENSE ends at most this many bytes after its first hole. */
enum { DENSE_WINDOW_BYTES = 64 << 20 };

/* Return the flag for a file that this mount delays and that is empty: E_DENSE, or 0. */
uint32_t delay_dense_flag(dfs_t *dfs);
/* Cut a file with E_DENSE at its first hole, unless another client has ended the delay. The caller
 * has entered the file, and either the delayer's session has ended or the caller is the delayer. */
int delay_cut(dfs_t *dfs, struct dfs_inode *inode, uint64_t delayer);
/* May the file have such holes, and is this a read-only mount, which cannot cut them off? */
bool delay_hides_holes(const dfs_t *dfs, const struct dfs_inode *inode);
/* Lower the size of such a file to its first hole, if that lies before end. */
int delay_size_limit(dfs_t *dfs, struct dfs_inode *inode, daos_off_t end, daos_size_t *size);

#endif
