/* Helpers that describe one single value for daos_obj_fetch() and daos_obj_update(). */
#ifndef CLIENT_DFS_CORE_VALUE_H
#define CLIENT_DFS_CORE_VALUE_H

#include <string.h>

#include "client/dfs/core/core.h"

/* The memory that a descriptor points to. It must last as long as the request. */
struct piece {
	daos_recx_t recx;
	d_iov_t iov;
};

struct value_call {
	daos_handle_t th;
	struct value *v;
};

/* Fill iod and sgl for the single value under akey, whose bytes are in buf. */
static inline void
iod_set(daos_iod_t *iod, d_sg_list_t *sgl, struct piece *p, const char *akey, void *buf, size_t len)
{
	*iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = len, .iod_nr = 1};
	d_iov_set(&iod->iod_name, (void *)akey, strlen(akey));
	d_iov_set(&p->iov, buf, len);
	*sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &p->iov};
}

#endif
