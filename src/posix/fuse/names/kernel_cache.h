/*
 * What the kernel and the libraries keep under the mount's delegations (kernel_cache.c).
 *
 * Each of the first functions returns for how many seconds something may be kept, which is 0 unless
 * a delegation vouches for it. The request has to be answered without another wait.
 */
#ifndef POSIX_FUSE_KERNEL_CACHE_H
#define POSIX_FUSE_KERNEL_CACHE_H

#include "posix/fuse/node.h"

enum {
	APPLY_MS = 100, /* a thread that keeps running has taken its answer by then */
	NAME_MS = 80,   /* with TICKS_MS, the longest wait for a name outside of a batch */
	TICKS_MS = 20,  /* the kernel rounds the time up to its ticks */
};

/* Return for how many seconds the kernel may cache that name in dir leads to oid. */
double keep_name(struct node *dir, const char *name, daos_obj_id_t oid);
/* Return for how many seconds the kernel may cache the attributes of n, as the mount knows them
 * after this call. With the node's lock. */
double keep_attrs_locked(struct node *n);
/* Let the libraries cache the data of an open file, if a delegation covers it. The caller holds the
 * node's lock. */
void keep_data_locked(struct node *n, struct il_file *file);
/* Begin and end a rename, with which the kernel moves a name that it keeps. The first waits until
 * the name has expired, unless a delegation covers the new one. It returns for how many
 * milliseconds the kernel may still keep the name. */
uint32_t keep_move_begin(struct node *from, const char *name, struct node *to,
			 const char *new_name);
void keep_move_end(struct node *from);

/* Record that the running request has changed a name in dir. */
void kernel_cache_changed(struct node *dir);
/* Before a request: let a recall have the directory's lock, for which its thread has competed. */
void kernel_cache_yield(struct dfuse *d);
/* Record that the running request has been answered. */
void kernel_cache_sent(struct dfuse *d, struct cache_entry **first);
/* Record that a request of this thread has arrived, so the kernel has applied its earlier
 * answers. */
void kernel_cache_applied(struct dfuse *d, pid_t tid, uint64_t now_ns);
/* Wait until a thread has applied its answer. It does so when it next runs, which would undo an
 * earlier notification. */
int answer_await(const struct dfuse *d, pid_t tid, uint64_t sent_ns);
/* Make the kernel drop what it caches under these delegations. This is dfs_host.recall. */
void kernel_cache_recall(void *vol, const daos_obj_id_t *oids, uint32_t nr);
/* Once d->leaving is set: wait until the kernel keeps nothing. */
void kernel_cache_await(struct dfuse *d);
int kernel_cache_init(struct dfuse *d);
void kernel_cache_free(struct dfuse *d);

#endif
