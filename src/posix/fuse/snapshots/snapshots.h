/* The unlisted directory .snapshots, and rollbacks: what the rest of dfuse calls. See README.md. */
#ifndef POSIX_FUSE_SNAPSHOTS_H
#define POSIX_FUSE_SNAPSHOTS_H

#include "posix/fuse/node.h"

/* --- catalog.c --- */

/* Give a volume of a container's latest state its .snapshots, unless the container turns that off.
 */
int catalog_create(struct volume *vol, char *err, size_t err_len);
void catalog_destroy(struct catalog *catalog);
/* Return the name of the directory in this volume, or "". */
const char *catalog_dir_name(const struct volume *vol);

/* --- dirs.c --- */

/* Is it a .snapshots? Such a node has no object. */
bool snapdir_is(const struct node *n);
/* Return the error of a request for one, or 0 if it is served. */
int snapdir_refusal(const struct fuse_in_header *in);
/* Answer the lookup of a name that dir does not have, if it is that of .snapshots. */
bool snapdir_reply(fuse_req_t req, struct node *dir, const char *name);
/* Resume a volume of the predecessor, or NULL. */
struct volume *snapdir_resume(struct volume *base, struct saved_volume *saved);
/* Answer a lookup in a .snapshots. */
void snapdir_lookup(fuse_req_t req, struct node *dir, const char *name);

/* --- listing.c --- */

/* Create a listing of a .snapshots directory, or return NULL without memory. */
struct snap_listing *snap_listing_create(struct node *dir);
/* These serve a .snapshots, and pass any other directory on to ops_dir.c. */
void any_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void any_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void any_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		     struct fuse_file_info *fi);
void any_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

#endif
