/*
 * Giving a restored file its old ctime. That matters to the S3 gateway, which trusts an object's
 * stored ETag only while the ctime is unchanged.
 */
#ifndef CLIENT_DFS_ATTR_CTIME_H
#define CLIENT_DFS_ATTR_CTIME_H

#include <daos.h>
#include <daos_fs.h>

#define DFS_S3_XATTR "user.daos.s3" /* src/s3/README.md; it can change without a new ctime */

/* Set the ctime. It needs the permission to set the mtime. Returns an errno value. */
__attribute__((visibility("default"))) int dfs_ctime_set(dfs_t *dfs, dfs_obj_t *obj, uint64_t ns);

#endif
