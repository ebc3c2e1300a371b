#ifndef CLI_DAOS_CHUNK_ADVICE_H
#define CLI_DAOS_CHUNK_ADVICE_H

#include <daos.h>

/* A warning about chunk sizes, for the commands that set one. */
/* Warn on standard error if the chunk size wastes space with the class. Returns whether it has. */
bool chunk_warn(daos_handle_t coh, daos_oclass_id_t cid, daos_size_t chunk);

#endif
