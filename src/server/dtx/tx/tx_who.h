/*
 * Who keeps the changes of a transaction, as every one of them has it with its intent: the target
 * ids of the members of each group that is changed, group after group, each ended by PLACE_NONE.
 * The coordinator comes first, then the others of its group in the order in which they lead. 32-bit
 * little-endian numbers.
 *
 * Those that were away are not named: they fetch what came of it. Of a group of coded data, in
 * which not everybody keeps something of each change, all others are named too, as such, and how
 * many of the group may be absent: without that nobody could tell whether it goes on. Several
 * replicas are named in that way too if another one was away.
 */
#ifndef SERVER_TX_WHO_H
#define SERVER_TX_WHO_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "cluster/map/map.h"

#define TX_WHO_OTHER 0x80000000u /* | the id of one that keeps no change */
#define TX_WHO_BEARS 0xc0000000u /* | how many may be absent */
#define TX_WHO_VALUE 0x3fffffffu

static inline uint32_t
tx_who_at(const void *who, uint32_t i)
{
	uint32_t v;

	memcpy(&v, (const uint8_t *)who + i * sizeof(v), sizeof(v));
	return le32toh(v);
}

/* Does it name somebody, and end? */
static inline bool
tx_who_valid(const void *who, uint32_t len)
{
	uint32_t nr = len / sizeof(uint32_t);

	return len % sizeof(uint32_t) == 0 && nr >= 2 && tx_who_at(who, 0) != PLACE_NONE &&
	       tx_who_at(who, nr - 1) == PLACE_NONE;
}

/* One of those groups, as a pool map judges it. */
struct tx_group {
	const struct pool_map *map;
	uint32_t attempt_ver; /* the map version of the attempt */
	uint32_t pos;         /* of the next group in the list */
	uint32_t nr, bears;
	uint32_t words[PLACE_SHARD_MAX], gaps[PLACE_SHARD_MAX];
	bool emptied[PLACE_SHARD_MAX]; /* it runs, but counts as down: its answer proves nothing */
};

/* Go to the next group of a valid list. Begin with only the first two fields set. False: there is
 * none. */
bool tx_group_next(struct tx_group *g, const void *who, uint32_t len);
struct map_target tx_group_member(const struct tx_group *g, uint32_t i);
uint32_t tx_group_absent_nr(const struct tx_group *g);
/* Were its votes given up with the storage of its members? Nobody waits for them then. */
bool tx_group_is_lost(const struct tx_group *g);
/* Does that target keep a change? */
bool tx_who_names(const void *who, uint32_t len, uint32_t id);

static inline bool
tx_group_votes(const struct tx_group *g, uint32_t i)
{
	return (g->words[i] & TX_WHO_OTHER) == 0;
}

static inline bool
tx_lacks_nothing(const struct map_target *t)
{
	return t->state == TGT_ST_UPIN || t->state == TGT_ST_DRAIN;
}

#endif
