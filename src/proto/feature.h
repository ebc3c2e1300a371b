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
 * that they do not know. The next levels take the bits 62, 63, 48, 20, 19, 15, 11, 10, 9, 8, 3, 2
 * and 1, each with a row in feature.c.
 */
#define FEAT_LEVEL_7 (1ull << 60)
#define FEAT_LEVEL_8 (1ull << 61)

/* Up to release 6.0.0, each feature had a bit of its own. These bits are never reused. */
#define FEAT_NEGOTIATION (1ull << 0) /* the service and the superblock record features */

#define FEAT_FENCING     (1ull << 4) /* engines refuse the updates of a fenced client */
#define FEAT_RIGHTS      (1ull << 5) /* delegations of whole directories */
#define FEAT_DELEGATIONS (1ull << 6) /* also of entries, side objects and the data of files */

#define FEAT_HOLDER_REPORTS (1ull << 7) /* the reports of mounts end the wait after a failure */

#define FEAT_PARTIAL_REBUILD (1ull << 24) /* the role PARTIAL, vacant members, CATCH_HEADS */
#define FEAT_POOL_RESIZE     (1ull << 25) /* heaps that have grown */
#define FEAT_RANK_REMOVAL    (1ull << 26) /* SYS_ST_REMOVED */
#define FEAT_LAST_COPIES                                                                           \
	(1ull << 27)                    /* a group that has lost its newest copy uses an older one \
					 */
#define FEAT_SYSTEM_TIME   (1ull << 12) /* a step of the system time ends no session */
#define FEAT_STORAGE_MARKS (1ull << 13) /* the service and the superblock record storage marks */
/* They also record the last change by a user, and ranks whose storage is of another history. */
#define FEAT_HISTORIES (1ull << 17)

/* Every rank without a lease is marked down, OPC_MS_ABSENCE_CONFIRM, and copies that outlast a
 * change of the goals. */
#define FEAT_ABSENCES        (1ull << 28)
#define FEAT_EXTEND_IN_PARTS (1ull << 29) /* placement reads TGT_COPY_ENTERING */
#define FEAT_GROUP_RECOVERY  (1ull << 30) /* the map has gaps and rules (cluster/map/rule.h) */
#define FEAT_LEAN_RESYNC     (1ull << 31) /* OPC_EC_PIN; an empty target overtakes others */
/* A forced exclusion can be taken back, and placement reads HELD_UNTIL_ENTRY. */
#define FEAT_REENTRY (1ull << 18)

#define FEAT_PIPELINES     (1ull << 47) /* OPC_OBJ_PIPELINE */
#define FEAT_SNAP_SCHEDULE (1ull << 49) /* the service takes snapshots by a schedule */
#define FEAT_SNAPSHOT_DIFF (1ull << 51) /* OPC_OBJ_DIFF */

#define FEAT_LONG_KEYS    (1ull << 32) /* clients store aliases of keys above OBJ_KEY_MAX */
#define FEAT_LARGE_TX     (1ull << 33) /* transactions above TX_BYTES_SMALL */
#define FEAT_SMALL_CHUNKS (1ull << 34) /* a cksum_size below CSUM_CHUNK_MIN */
/* Deleting attributes, closing, disconnecting and excluding have the results of DAOS. */
#define FEAT_API_RESULTS (1ull << 35)

/* Summaries of arrays, append locks and spread requests (object/wide_proto.h). */
#define FEAT_WIDE_FILES (1ull << 36)

#define FEAT_SPANS (1ull << 46) /* struct obj_span */

#define FEAT_ORPHAN_OBJECTS (1ull << 40) /* libdfs stores orphans outside the superblock */
#define FEAT_TARGET_LOCKS   (1ull << 41) /* OPC_OBJ_LOCK */

#define FEAT_ATIMES (1ull << 58) /* libdfs records access times, also for readers */

#define FEAT_RELAY        (1ull << 42) /* OPC_ENG_RELAY, OPC_MS_RELAYED */
#define FEAT_LEAN_REBUILD (1ull << 43) /* OPC_OBJ_EXECUTED, OPC_EC_GIVE */

/* Commits travel with prepare requests, and erasure-coded groups spare the members that store
 * nothing. */
#define FEAT_LEAN_WRITES (1ull << 37)
#define FEAT_DTX_SLOTS   (1ull << 38) /* VOS 12, with slots for prepared transactions */

#define FEAT_SHORT_STRIPES (1ull << 39) /* incomplete stripes get parity and an extent list */

#define FEAT_TARGET_OUT (1ull << 16) /* a target leaves and returns alone, for its device */

#define FEAT_USAGE        (1ull << 44) /* engines report usage; handles record their job */
#define FEAT_QUOTAS       (1ull << 45) /* limits, project directories, and VOS 9, which counts files */
#define FEAT_RESERVATIONS (1ull << 14) /* OPC_OBJ_RESERVE */

#define FEAT_JOB_LIMITS     (1ull << 21) /* proto/share.proto, CAP_CALLERS */
#define FEAT_UNDELETE       (1ull << 22) /* proto/undelete.h, proto/undelete.proto */
#define FEAT_CHANGE_HISTORY (1ull << 23) /* proto/history.proto */
#define FEAT_CALLER_JOBS    (1ull << 59) /* CAP_JOBS */

#define FEAT_LARGE_TARGETS (1ull << 53) /* a bulk tier above 8 TiB on a target */

/* Directories have headers and widen; transactions have conditions (object/dir_defs.h). */
#define FEAT_DIRECTORIES (1ull << 54)
/* Widened directories have write delegations (DELEG_ALL_GROUPS). */
#define FEAT_WIDE_DELEGATIONS (1ull << 50)
/* A transaction that keeps restarting gets precedence (obj_head.waits_since_ns). */
#define FEAT_TX_PRECEDENCE (1ull << 57)

/* Version 2 of placement; migrated files; targets tell clients how full they are. */
#define FEAT_PLACEMENT (1ull << 55)

#define FEAT_LOSS_RESET (1ull << 56) /* lost groups can serve again (object/reset_defs.h) */

#define FEAT_CHANGE_INDEX (1ull << 52) /* VOS 10, whose trees record where keys have changed */

enum feature_scope {
	FEATURE_OF_SYSTEM = 1,  /* enabled by dmg system upgrade */
	FEATURE_OF_POOL = 2,    /* enabled by dmg pool upgrade */
	FEATURE_OF_CLIENTS = 4, /* with FEATURE_OF_POOL: clients and their agents need it too */
};

struct feature {
	uint64_t bit;
	const char *name;
	uint32_t scope;  /* enum feature_scope */
	uint32_t layout; /* of a pool's feature: the first layout version that has it */
};
extern const struct feature feature_rows[]; /* ends with bit 0 */

/* The only release that speaks today's protocol and does not state its name. */
#define RELEASE_UNNAMED "750b0af9"
/* The one before it, which works with no other release. */
#define RELEASE_FIRST "384feaa"

enum {
	RELEASE_NAME_LEN = 32,
	FEATURES_TEXT_LEN = 256,
};

/* Return all features of this release. */
uint64_t features_supported(void);
/* Return the features that have one of the flags of enum feature_scope. */
uint64_t features_of(uint32_t scope);
/* Return the layout version that users see for a pool with these features. It is 1 without any. */
uint32_t features_layout(uint64_t features);
/* Format the names of features, separated by commas. A feature of a later release appears as its
 * bit number. */
const char *features_text(uint64_t features, char text[FEATURES_TEXT_LEN]);

/* Return what this program states. The result must not be changed or freed. */
Mgmt__Release *release_own(void);
/* Return what a peer has stated; NULL if it has stated nothing. The name is printable and
 * bounded. */
uint64_t release_features(const Mgmt__Release *release);
const char *release_name(const Mgmt__Release *release);

#endif
