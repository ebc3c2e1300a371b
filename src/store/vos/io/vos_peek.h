/* A listing of dkeys that also shows the beginning of an array in each, where that is cheap. */
#ifndef STORE_VOS_PEEK_H
#define STORE_VOS_PEEK_H

#include "store/vos/vos.h"

/*
 * As vos_list() of the latest dkeys. fn also gets the first len records of the array list->akey, as
 * a fetch would return them, if they are single bytes of one version in the heap. Otherwise data is
 * NULL, and only a fetch can tell. That is also so for damaged data.
 */
typedef int (*vos_peek_fn_t)(const struct vos_entry *entry, const uint8_t *data, void *arg);
int co_fn vos_peek(struct vos_cont *cont, const struct vos_list *list, uint64_t len,
		   struct vos_anchor *anchor, vos_peek_fn_t fn, void *arg);
/* Like vos_peek(), for only the first key_nr dkeys in hash order, punched ones included. *ret_share
 * estimates which fraction of all dkeys they are. It is above 0. */
int co_fn vos_sample(struct vos_cont *cont, const struct vos_list *list, uint64_t len,
		     uint32_t key_nr, vos_peek_fn_t fn, void *arg, double *ret_share);

#endif
