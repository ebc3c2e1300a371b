/*
 * Features: how programs of different releases work together.
 *
 * A feature is a change to a protocol or a stored format that an earlier release cannot take part
 * in. Each program states the features that it has. The management service records those that are
 * enabled, for the system and for each pool, and no program uses a feature before that. Until then
 * every rank can go back to the earlier release. Nothing disables a feature.
 *
 *	the service	st->features; pool->features; ms_row.feature guards a whole request
 *	an engine	engine_features() for the system; pool_map_features() for a pool
 *	a client	pool_map_features()
 *
 * A feature is enabled while ranks run and while clients have the pool open. They learn of it one
 * after the other, a pool's feature with a new version of its map. Code that a feature guards must
 * therefore work beside peers that have the feature, but do not know yet that it is enabled.
 *
 * The service refuses a request that needs a missing feature with -DER_NOTSUPPORTED, and
 * daos_server then names the upgrade command (fail_der(), fail_pool()).
 */
#ifndef PROTO_FEATURE_H
#define PROTO_FEATURE_H

#include <stddef.h>
#include <stdint.h>

#include "base/release.h"
#include "proto/mgmt.pb-c.h"

/*
 * All features of one release share its level. The system and each pool reach a level separately,
 * so test it in the features of the one that the change concerns. A pool's level binds clients too.
 *
 * A level is stored and sent as one further bit, which earlier releases refuse like any feature
 * that they do not know. The next levels take the bits 20, 19, 15, 11, 10, 9, 8, 3, 2 and 1,
 * each with a row in feature.c.
 */
#define FEAT_LEVEL_7  (1ull << 60)
#define FEAT_LEVEL_8  (1ull << 61)
#define FEAT_LEVEL_9  (1ull << 62)
#define FEAT_LEVEL_10 (1ull << 63)
#define FEAT_LEVEL_11 (1ull << 48)

enum feature_scope {
	FEATURE_OF_SYSTEM = 1,  /* enabled by dmg system upgrade */
	FEATURE_OF_POOL = 2,    /* enabled by dmg pool upgrade */
	FEATURE_OF_CLIENTS = 4, /* with FEATURE_OF_POOL: clients and their agents need it too */
};

struct feature {
	uint64_t bit;
	const char *name; /* NULL: bit has several features from before the levels */
	uint32_t scope;   /* enum feature_scope */
	uint32_t layout;  /* of a pool's feature: the first layout version that has it */
};
extern const struct feature feature_rows[]; /* ends with bit 0 */

enum { RELEASE_NAME_LEN = 32 };

/* Return all features of this release. */
uint64_t features_supported(void);
/* Return the features that have one of the flags of enum feature_scope. */
uint64_t features_of(uint32_t scope);
/* Return the layout version that users see for a pool with these features. It is 1 without any. */
uint32_t features_layout(uint64_t features);

/* Return what this program states. The result must not be changed or freed. */
Mgmt__Release *release_own(void);
/* Return the features and the name that a peer has stated. `release` is NULL if it has stated
 * nothing. The name is printable and bounded. */
uint64_t release_features(const Mgmt__Release *release);
const char *release_name(const Mgmt__Release *release);

#endif
