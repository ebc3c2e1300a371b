/*
 * Questions about a pool's shard that has corrupt metadata or cannot be opened, for health reports
 * (README.md, "When metadata is corrupt").
 */
#ifndef SERVER_POOL_ANEW_H
#define SERVER_POOL_ANEW_H

#include "server/pool/pool_shard.h"

/* Return whether the shard stays in service with corrupt metadata that all objects share, because
 * the management service has refused its rebuild. Its open_rc is then -DER_CSUM. */
bool pool_shard_stays_corrupt(const struct pool_shard *shard);

/* Return the error that keeps a shard closed although its files may be intact, or 0. */
int pool_shard_blocked_by(const struct pool_shard *shard);

#endif
