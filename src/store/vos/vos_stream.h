/* Streams of updates: storing data while the rest arrives, and sparing the cache. */
#ifndef STORE_VOS_STREAM_H
#define STORE_VOS_STREAM_H

#include "store/vos/vos.h"

/* Fill iov with the update's data from byte off on. Several calls run at the same time. */
typedef int co_fn vos_receive_fn(void *arg, uint64_t off, const struct iovec *iov, uint32_t iov_nr);

bool vos_update_streams(const struct vos_update *up);
/*
 * Receive and write such an update in slices, in place of filling its buffers and
 * vos_update_check(). The checksums that came with it must be there. The caller still ends or
 * cancels it.
 */
int co_fn vos_update_stream(struct vos_update *up, vos_receive_fn *receive, void *arg);

/* Write the data of a filled update now. If that fails, its end tries again and reports it. */
void co_fn vos_update_write_ahead(struct vos_update *up);

/* Drop the update's data from the cache when it ends, because nobody is likely to read it. */
void vos_update_evict(struct vos_update *up);

#endif
