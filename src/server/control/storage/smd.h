/* What lies in the NVMe tier of an engine: its devices, and the pools' shards on them. */
#ifndef SERVER_CONTROL_SMD_H
#define SERVER_CONTROL_SMD_H

#include <jansson.h>

#include "server/control/config/server_conf.h"

/* Append each directory or device to devices, and one object for each pool with files there to
 * pools: uuid, rank, tgt_ids and blobs (inode numbers in the same order; 0 on a device). uuid: of
 * the engine's storage, or "". */
void smd_engine(const struct conf_engine *e, const char *uuid, int64_t rank, json_t *devices,
		json_t *pools);

#endif
