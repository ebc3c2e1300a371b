/* Preloaded, it lists no akey below dkey 0 of an array, where DAOS keeps the description. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>

#include <daos.h>

int
daos_obj_list_akey(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, uint32_t *nr,
		   daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor, daos_event_t *ev)
{
	__typeof__(daos_obj_list_akey) *real = dlsym(RTLD_NEXT, "daos_obj_list_akey");
	const int rc = real(oh, th, dkey, nr, kds, sgl, anchor, ev);

	if (dkey->iov_len == sizeof(uint64_t) &&
	    memcmp(dkey->iov_buf, &(uint64_t){0}, sizeof(uint64_t)) == 0)
		*nr = 0;
	return rc;
}
