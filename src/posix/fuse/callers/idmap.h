/*
 * Id-mapped mounts (Linux 6.12), which a pod with a user namespace needs.
 *
 * Once dfuse allows them, the kernel names the caller only in requests that create a file, also on
 * binds without a map, and there by the mapped ids. All other requests have UNKNOWN_ID. The
 * interception libraries depend on those ids, so only a supervised dfuse, which serves no library,
 * allows such mounts.
 *
 * The kernel still checks permissions. For its own few checks, dfuse reads the ids from /proc. It
 * cannot learn the map of a bind, and any process can make a user namespace in which it is root.
 * A caller in another user namespace is therefore a stranger, who gets only what everybody gets.
 */
#ifndef POSIX_FUSE_IDMAP_H
#define POSIX_FUSE_IDMAP_H

#include "posix/fuse/dfuse.h"

#define UNKNOWN_ID ((uid_t)-1)

/* Is the thread known to be in dfuse's namespace of this kind, such as "mnt"? */
bool caller_shares_namespace(pid_t tid, const char *kind);
/* Return the caller's ids for a check of rights. They may be UNKNOWN_ID. */
struct fuse_ctx caller_of(fuse_req_t req);
/* Might a map stand between the caller and the files? Its groups and capabilities in /proc then say
 * nothing about them. */
bool caller_is_stranger(fuse_req_t req);
/* Return the user to whom a request is charged. That is cheap, but must not decide about rights. */
uid_t caller_to_charge(const struct dfuse *d, const struct fuse_in_header *in);

#endif
