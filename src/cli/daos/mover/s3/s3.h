/* A bucket of S3 as a file system of the mover. README.md describes what is stored in it. */
#ifndef CLI_MOVER_S3_H
#define CLI_MOVER_S3_H

#include "cli/daos/mover/copy.h"

#define S3_SCHEME "s3://"

enum { S3_BUCKET_SIZE = 256 };

/* Cut s3://BUCKET/PREFIX into BUCKET, if that is not NULL, and /PREFIX. Returns what is wrong with
 * it, or NULL. */
const char *s3_url_parse(const char *url, char *bucket, char path[PATH_MAX]);
/* Find the endpoint and the keys, and check that the bucket answers. It reports its errors. */
int s3_open(struct cli *cli, const char *url, struct fs *ret);
/* Free the state of a bucket. This and the next two functions accept any file system. */
void s3_close(struct fs *fs);
/* Return what the server or libcurl has said about the first request that failed; NULL: nothing. */
const char *s3_trouble(const struct fs *fs);
/* Forget a refusal that was no error. No other thread may be making requests. */
void s3_trouble_forget(const struct fs *fs);

/* Results are 0 or an errno value. ETIMEDOUT: every attempt has failed, or the keys have expired.
 */

/* open_path() of a directory that need not exist. */
int s3_open_prefix(const struct fs *fs, const char *path, struct fs_node *ret);
/* Has a copy or a backup written this directory? */
bool s3_dir_is_copy(const struct fs_node *dir);
/* Would a copy of the object get the hard links that the source has? */
bool s3_links_match(const struct stat *src, const struct stat *object);
/* Is the path in fs the other path, or below it? */
bool s3_is_below(const struct fs *fs, const char *path, const struct fs *other,
		 const char *other_path);

/* Store an item with its data and attributes, atomically. pair->src is open unless it is a link. */
int s3_put(struct file_pair *pair, const char *target);
int s3_put_bytes(const struct fs_node *dir, const char *name, struct fs_range bytes);
/* attrs_copy() for a directory or an open file. */
int s3_attrs_set(const struct attr_pair *pair);

#endif
