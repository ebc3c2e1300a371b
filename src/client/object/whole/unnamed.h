/* Finds the objects that programs keep beside the files of a POSIX container, for the mover. */
#ifndef CLIENT_OBJECT_UNNAMED_H
#define CLIENT_OBJECT_UNNAMED_H

#include <daos_types.h>

#pragma GCC visibility push(default)
/* Return one such object at the epoch, where 0 is the present. -DER_NONEXIST: there is none. */
int dc_program_object_find(daos_handle_t coh, daos_epoch_t epoch, daos_obj_id_t *ret_oid);
#pragma GCC visibility pop

#endif
