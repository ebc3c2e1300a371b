/* The directories of this double do not widen. The simulator tests those that do. */
#include "memdaos_internal.h"

#include "client/lib/directory.h"
#include "client/lib/short_punch.h"
#include "client/object/obj_position.h"

void
dc_dir_view_set(daos_handle_t oh, struct dir_view view)
{
	pthread_mutex_lock(&mem.lock);
	handle_locked(oh, DAOS_HTYPE_OBJ)->dir = view.generation != 0;
	pthread_mutex_unlock(&mem.lock);
}

uint8_t
dc_dir_advice(daos_handle_t oh)
{
	return 0;
}

int
dc_dir_extension_create(daos_handle_t coh, daos_obj_id_t dir, uint32_t generation,
			daos_obj_id_t *ret_extension)
{
	return -DER_NOSYS;
}

void
dc_dir_extension_drop(daos_handle_t coh, daos_obj_id_t extension, uint32_t generation)
{
}

int
dc_tx_expect(daos_handle_t th, daos_handle_t oh, const daos_key_t *dkey, const daos_iod_t *seen,
	     const void *bytes)
{
	const struct handle *h;
	struct dkey *d;

	pthread_mutex_lock(&mem.lock);
	h = handle_locked(oh, DAOS_HTYPE_OBJ);
	d = dkey_locked(object_locked(h->cont, h->oid, false), dkey, false);
	if (seen != NULL ? seen_check(d, seen, bytes) != 0 : d != NULL)
		handle_locked(th, DAOS_HTYPE_TX)->tx->outdated = true;
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

int
dc_tx_punch_short(daos_handle_t th, daos_handle_t oh, daos_size_t size)
{
	return -DER_NOSYS;
}

/* It has no positions either. */
uint64_t
dc_obj_position(daos_handle_t oh, const void *dkey, size_t len)
{
	return len;
}

daos_anchor_t
dc_obj_anchor_at(daos_handle_t oh, uint64_t position)
{
	return (daos_anchor_t){0};
}
