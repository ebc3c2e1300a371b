/*
 * What the containers of a pool use on this target, and their project directories
 * (base/ids/usage.h).
 *
 * A container's bytes are always counted. Its directory entries and its projects are counted from
 * VOS_FORMAT_COUNTED on. vos_usage_count() raises the format of an older pool.
 */
#ifndef STORE_VOS_USAGE_H
#define STORE_VOS_USAGE_H

#include <stdatomic.h>

#include "base/ids/usage.h"
#include "store/vos/vos.h"

struct vos_usage {
	uint64_t scm_bytes, nvme_bytes;
	uint64_t entries; /* in ENTRY_UNIT; each replica has its fraction of an entry */
	bool uncounted;   /* entries is too low until vos_usage_count() has ended */
};

/* Do one bounded step of counting the directory entries that a container had before its pool kept
 * counters. A container whose total includes stand-ins (server/quota/README.md) is also counted
 * again, and the projects of its users are `uncounted` until that has ended. */
int co_fn vos_usage_count(struct vos_pool *pool, const uuid_t cont, bool *ret_more);

/* Receives the usage of one account. Project 0 is the whole container, including its projects. Must
 * not yield. */
typedef int (*vos_usage_fn)(const uuid_t cont, uint32_t project, const struct vos_usage *usage,
			    void *arg);
/* Call fn for every container and project of the pool. */
int co_fn vos_usage_list(struct vos_pool *pool, vos_usage_fn fn, void *arg);
/*
 * Call fn for the accounts that may have changed since the last call, and set *changed at the next
 * change. -DER_STALE: the changes are not known, as in the first call, so the caller must use
 * vos_usage_list().
 */
int co_fn vos_usage_changes(struct vos_pool *pool, _Atomic bool *changed, vos_usage_fn fn,
			    void *arg);

/*
 * Strays are shards that a rebuild is copying to this target, and that do not count here yet. After
 * vos_strays_watch(), the usage omits what is written to the shards for which is_stray() is true.
 * That lasts until the pool is closed, vos_strays_forget() is called, or a call names another
 * version of the layout. is_stray() must not yield.
 */
typedef bool (*vos_stray_fn)(void *arg, const struct vos_pool *pool, const uuid_t cont,
			     const struct vos_oid *oid);
int vos_strays_watch(struct vos_pool *pool, uint32_t layout, vos_stray_fn is_stray, void *arg);
void vos_strays_follow(struct vos_pool *pool, uint32_t layout);
void vos_strays_forget(struct vos_pool *pool);

/* Call fn for each entry that begins or ceases to count, once its transaction has committed.
 * entries is the change of the counter. fn must not yield. */
typedef void (*vos_entry_fn)(void *arg, const struct vos_pool *pool, const uuid_t cont,
			     const struct vos_oid *oid, int64_t entries);
void vos_entries_watch(struct vos_pool *pool, vos_entry_fn fn, void *arg);

/* Does this entry of a directory count at present? */
int co_fn vos_entry_exists(struct vos_cont *cont, const struct vos_oid *oid, const daos_key_t *dkey,
			   bool *ret_exists);

#endif
