/* What lies in the NVMe tier of an engine: its devices, and the pools' shards on them. */
#ifndef SERVER_CONTROL_SMD_H
#define SERVER_CONTROL_SMD_H

#include <jansson.h>

#include "server/control/config/server_conf.h"

struct smd_device {
	const char *uuid;
	const char *name;
	int64_t rank;
	const char *state; /* NULL: it is in use. Only then it is read */
	uint32_t place;
	bool is_new; /* no target uses it yet */
};
/* Describe it, and add to pools one object for each pool with files there: uuid, rank, tgt_ids and
 * blobs (inode numbers in the same order; 0 on a block device). */
json_t *smd_device(const struct conf_engine *e, const struct smd_device *d, json_t *pools);

#endif
