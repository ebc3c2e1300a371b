/* Making the kernel send a rename that another node has just made (second_id.c). */
#ifndef POSIX_FUSE_SECOND_ID_H
#define POSIX_FUSE_SECOND_ID_H

#include "posix/fuse/node.h"

/* Answer a lookup that has found n, if the kernel must not get the id of n. Returns whether it has.
 * The caller keeps its reference. */
bool second_id_lookup(fuse_req_t req, struct node *dir, const char *name, struct node *n);
/* Record that a lookup has not found the name of any node that the kernel knows by it. */
void name_note_lost(const struct node *dir, const char *name);
/* Record that a call had the kernel's lock of dir at that time, and is not between the two lookups
 * of a rename now. */
void second_id_note_lock(struct node *dir, uint64_t ns);
/* Return ESTALE for a request that names a second id, unless it is for second_id_getattr(). */
int second_id_admit(struct dfuse *d, const struct fuse_in_header *in, bool *ret_is_second);
void second_id_getattr(fuse_req_t req, fuse_ino_t id);
/* Answer the lookup of IL_PLACEHOLDER_NAME. */
void placeholder_lookup(fuse_req_t req);

#endif
