/*
 * Stores the data of a large update while the rest is still arriving, and keeps data that nobody
 * will read out of the cache.
 */
#ifndef STORE_VOS_STREAM_H
#define STORE_VOS_STREAM_H

#include "store/vos/vos.h"

/* Fill iov with the update's data from byte off on. Several calls run at the same time. */
typedef int co_fn vos_receive_fn(void *arg, uint64_t off, const struct iovec *iov, uint32_t iov_nr);

/* Tell whether the update is large enough, and of the right kind, for vos_update_stream(). */
bool vos_update_streams(const struct vos_update *up);
/*
 * Receive an update's data and write it in slices. This replaces filling its buffers and calling
 * vos_update_check(). The client's checksums must have been set. The caller still ends or cancels
 * the update.
 */
int co_fn vos_update_stream(struct vos_update *up, vos_receive_fn *receive, void *arg);

/* Write the data of a filled update now. If that fails, ending the update tries again and reports
 * the error. */
void co_fn vos_update_write_ahead(struct vos_update *up);

/* Drop the update's data from the cache when it ends, because nobody is likely to read it. */
void vos_update_evict(struct vos_update *up);

#endif
