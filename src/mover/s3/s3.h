/* A bucket of S3 as a file system of the mover. README.md describes what is stored in it. */
#ifndef MOVER_S3_H
#define MOVER_S3_H

#include "mover/manifest/manifest.h"
#include "mover/mover.h"

#define S3_SCHEME "s3://"

enum { S3_BUCKET_SIZE = 256 };

extern const struct fs_ops s3_ops;

/* Cut s3://BUCKET/PREFIX into BUCKET, if that is not NULL, and /PREFIX. Returns what is wrong with
 * it, or NULL. */
const char *s3_url_parse(const char *url, char *bucket, char path[PATH_MAX]);
/* Find the endpoint and the keys, and check that the bucket answers. It reports its errors. */
int s3_open(const struct mover *mover, const char *url, bool write, struct fs *ret);
/* Free the state of a bucket. It accepts any file system. */
void s3_close(struct fs *fs);
/* Is the path in fs the other path, or below it? */
bool s3_is_below(const struct fs *fs, const char *path, const struct fs *other,
		 const char *other_path);

#endif
