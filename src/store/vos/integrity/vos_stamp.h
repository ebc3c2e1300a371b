/*
 * A stamp is an increasing number that is stored in both the heap and the data device of a pool. It
 * reveals when one of those files has been replaced by an older copy.
 *
 * The engine stamps the pool soon after each change, and also keeps the stamp outside the pool.
 * vos_pool_open() fails with -DER_CSUM if the data device has another stamp than the heap, or if
 * the stamp is below vos_pool_conf.stamp.
 */
#ifndef STORE_VOS_STAMP_H
#define STORE_VOS_STAMP_H

#include "store/vos/vos.h"

/* Return the pool's last stamp, or 0 if it has none. */
uint64_t vos_pool_last_stamp(const struct vos_pool *pool);
/* Stores a higher stamp, which is at least `least`, durably. One call runs at a time.
 * *ret_behind: something else has changed meanwhile, which this stamp may not cover. */
int co_fn vos_pool_stamp(struct vos_pool *pool, uint64_t least, uint64_t *ret_stamp,
			 bool *ret_behind);
/* Have fn called once, at the next change. It must not yield or use the pool. */
void vos_pool_on_change(struct vos_pool *pool, void (*fn)(void *arg), void *arg);

/* --- for the other files of VOS --- */

struct heap_tx;
/* Store the first stamp, in the transaction that makes the root record. */
int vos_stamp_init(struct heap_tx *tx, uint64_t stamp);
/* Check the stamps of a pool that is being opened. -DER_CSUM: they disagree, or are below
 * `least`. */
int co_fn vos_stamp_check(struct vos_pool *pool, uint64_t least);
/* Return the number of data blocks that hold the stamp, and in *ret_blk the first of them. */
uint32_t vos_stamp_blocks(const struct vos_pool *pool, uint64_t *ret_blk);

#endif
