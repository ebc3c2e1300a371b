/*
 * The compact forms of a pool map's message.
 *
 * Targets are sent in runs: one Mgmt.Target stands for itself and for `more` that follow it on its
 * rank. A rank whose targets are all in the same state is thus one entry.
 *
 * A message with a base_version is a difference. It has the header of its own version, and the
 * targets and ranks that have changed since the base. It applies to the map of the base, and to any
 * later one. It never adds a target or a rank.
 */
#ifndef CLUSTER_MAP_MSG_H
#define CLUSTER_MAP_MSG_H

#include "proto/mgmt.pb-c.h"

/* Return whether two targets are equal in all fields but id, index and more. */
bool map_targets_alike(const Mgmt__Target *a, const Mgmt__Target *b);
/* Append `next` to `run` if it continues that run. Return whether it did. */
bool map_run_extend(Mgmt__Target *run, const Mgmt__Target *next);

/* Apply a difference to a map, and return the whole new map as a packed message, which the caller
 * frees. -DER_INVAL: the difference does not fit the base. */
int map_msg_merge(const Mgmt__PoolMap *base, const Mgmt__PoolMap *diff, uint8_t **ret_buf,
		  size_t *ret_len);

#endif
