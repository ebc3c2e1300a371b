/*
 * A program can store objects in a POSIX container through the object API, without libdfs. No
 * directory names those objects, so a copy of the files leaves them out. The mover looks for one in
 * order to tell the user that its copy is incomplete.
 */
#ifndef CLIENT_OBJECT_UNNAMED_H
#define CLIENT_OBJECT_UNNAMED_H

#include <daos_types.h>

#pragma GCC visibility push(default)
/* Find any one such object at the epoch; 0 means now. -DER_NONEXIST: there is none. */
int dc_program_object_find(daos_handle_t coh, daos_epoch_t epoch, daos_obj_id_t *ret_oid);
#pragma GCC visibility pop

#endif
