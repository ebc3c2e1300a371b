/*
 * The locks of what a child of fork() goes on using: handles, pools, containers, objects.
 *
 * fork() must take them all, or the child finds one held for ever and what it guards half changed.
 * So there is a fixed number of each kind, and those who need one share them. Nothing waits or
 * yields under them; two are held only in the order of the kinds, never two of one kind.
 */
#ifndef CLIENT_LOCKS_H
#define CLIENT_LOCKS_H

#include <pthread.h>

enum lock_kind { LOCK_OBJ, LOCK_CONT, LOCK_POOL, LOCK_HANDLES, LOCK_KIND_NR };

/* One of the kind, each in turn. It lasts as long as the process. */
pthread_mutex_t *locks_share(enum lock_kind kind);

/* Before fork(), and after it in both processes. */
void locks_take_all(void);
void locks_release_all(void);

#endif
