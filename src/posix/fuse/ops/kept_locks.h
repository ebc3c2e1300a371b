/* When a mount keeps the lock of a whole file, and grants locks below it without a request. */
#ifndef POSIX_FUSE_OPS_KEPT_LOCKS_H
#define POSIX_FUSE_OPS_KEPT_LOCKS_H

#include "posix/fuse/node.h"

enum { KEEP_CHECK_MS = 100 };

/* Is it worth asking for the whole file? Call it once for each lock that a program wants. */
bool keep_is_worthwhile(struct node *n);
/* Note that another mount uses the file's locks. */
void keep_contended(struct node *n);
/* Count the file as kept by this session, for a lock of that process. False: it must not be. */
bool keep_begin(struct node *n, uint64_t session, pid_t pid);
void keep_end(struct node *n);
/* Must the lock go back although nobody has asked? pid has taken the last lock below it, and those
 * locks have not changed since used_ns. Call it every KEEP_CHECK_MS. */
bool keep_has_expired(struct node *n, pid_t pid, uint64_t used_ns);
/* Tell the agent whether the session is needed. Call it with 1 before a program may get a lock,
 * with -1 afterwards, and with 0 after a release. It may end a session in which no lock is held. */
void keeping_update(struct volume *vol, int taker_nr);

#endif
