/* A bucket of S3 as a file system of the mover. README.md describes what is stored in it. */
#ifndef MOVER_S3_H
#define MOVER_S3_H

#include "mover/manifest/manifest.h"
#include "mover/mover.h"

#define S3_SCHEME "s3://"

enum { S3_BUCKET_SIZE = 256 };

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

/* --- versions.c: the earlier states of a backup. Results are errno values. --- */

/* Does the bucket keep versions? Ask this after a write. */
bool s3_has_versions(const struct fs *fs);
/* Call fn in lanes with each version of a small file, and the time at which it was stored. The
 * newest come first, and a result other than 0 ends it. */
int s3_versions_read(const struct fs_node *dir, const char *name,
		     int (*fn)(void *arg, struct fs_range bytes, uint64_t stored_ms), void *arg);
/* Open a manifest of the backup in top, and from now on show the entries that it names, in their
 * versions. Its state was stored at that time. Directories then list nothing. */
int s3_state_show(const struct fs_node *top, uint64_t manifest, uint64_t stored_ms,
		  struct manifest **ret);
/* Give a record in dir the present version of its object, if there is one. A directory is opened.
 */
int s3_record_renew(const struct fs_node *dir, struct record *r, struct fs_node *ret_below);

#endif
