/* The table of features, and what a program says about its release: see feature.h. */
#include "proto/feature.h"

#include <ctype.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

enum { LEVEL_SCOPE = FEATURE_OF_SYSTEM | FEATURE_OF_POOL | FEATURE_OF_CLIENTS };

const struct feature feature_rows[] = {
    {FEAT_LEVEL_7, "release 7", LEVEL_SCOPE, 6},
    {FEAT_LEVEL_8, "release 8", LEVEL_SCOPE, 7},

    {FEAT_NEGOTIATION, "negotiation", FEATURE_OF_SYSTEM},

    {FEAT_FENCING, "fencing", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 2},
    {FEAT_RIGHTS, "rights", FEATURE_OF_POOL, 2},
    {FEAT_DELEGATIONS, "file delegations", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 3},
    {FEAT_HOLDER_REPORTS, "holder reports", FEATURE_OF_SYSTEM},

    {FEAT_PARTIAL_REBUILD, "partial rebuild", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 2},
    {FEAT_POOL_RESIZE, "resize", FEATURE_OF_POOL, 2},
    {FEAT_RANK_REMOVAL, "rank removal", FEATURE_OF_SYSTEM},
    {FEAT_LAST_COPIES, "last copies", FEATURE_OF_SYSTEM},
    {FEAT_ABSENCES, "absences", FEATURE_OF_SYSTEM},
    {FEAT_EXTEND_IN_PARTS, "extension in parts", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 4},
    {FEAT_GROUP_RECOVERY, "recovery by groups", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 4},
    {FEAT_LEAN_RESYNC, "parity in resyncs", FEATURE_OF_POOL, 5},
    {FEAT_REENTRY, "return of targets", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 5},
    {FEAT_SYSTEM_TIME, "system time", FEATURE_OF_SYSTEM},
    {FEAT_STORAGE_MARKS, "storage marks", FEATURE_OF_SYSTEM},
    {FEAT_HISTORIES, "histories", FEATURE_OF_SYSTEM},

    {FEAT_PIPELINES, "pipelines", FEATURE_OF_POOL, 2},
    {FEAT_SNAP_SCHEDULE, "snapshot schedules", FEATURE_OF_SYSTEM},
    {FEAT_SNAPSHOT_DIFF, "snapshot diff", FEATURE_OF_POOL, 2},

    {FEAT_LONG_KEYS, "long keys", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 2},
    {FEAT_LARGE_TX, "large transactions", FEATURE_OF_POOL, 2},
    {FEAT_SMALL_CHUNKS, "small cksum_size", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 2},
    {FEAT_API_RESULTS, "API results", FEATURE_OF_SYSTEM},

    {FEAT_WIDE_FILES, "wide files", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 3},
    {FEAT_SPANS, "changes in progress", FEATURE_OF_POOL, 5},

    {FEAT_ORPHAN_OBJECTS, "orphan objects", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 3},
    {FEAT_TARGET_LOCKS, "lock queues", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 3},

    {FEAT_ATIMES, "access times", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 3},

    {FEAT_RELAY, "relayed requests", FEATURE_OF_POOL, 3},
    {FEAT_LEAN_WRITES, "write traffic", FEATURE_OF_POOL, 3},
    {FEAT_DTX_SLOTS, "transaction slots", FEATURE_OF_POOL, 4},
    {FEAT_SHORT_STRIPES, "short stripes", FEATURE_OF_POOL, 4},
    {FEAT_LEAN_REBUILD, "rebuild traffic", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 3},

    {FEAT_TARGET_OUT, "single-devices", FEATURE_OF_SYSTEM},

    {FEAT_USAGE, "usage", FEATURE_OF_SYSTEM},
    {FEAT_QUOTAS, "quotas", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 2},
    {FEAT_RESERVATIONS, "reservations", FEATURE_OF_POOL, 3},

    {FEAT_JOB_LIMITS, "job limits", FEATURE_OF_SYSTEM},
    {FEAT_UNDELETE, "undelete", FEATURE_OF_SYSTEM},
    {FEAT_CHANGE_HISTORY, "history of changes", FEATURE_OF_SYSTEM},
    {FEAT_CALLER_JOBS, "job ids", FEATURE_OF_SYSTEM},

    {FEAT_LARGE_TARGETS, "large targets", FEATURE_OF_SYSTEM},
    {FEAT_LOSS_RESET, "salvage", FEATURE_OF_SYSTEM},

    {FEAT_DIRECTORIES, "directories", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 4},
    {FEAT_WIDE_DELEGATIONS, "wide delegations", FEATURE_OF_POOL, 5},
    {FEAT_TX_PRECEDENCE, "precedence", FEATURE_OF_POOL, 5},
    {FEAT_PLACEMENT, "even placement", FEATURE_OF_POOL | FEATURE_OF_CLIENTS, 4},

    {FEAT_CHANGE_INDEX, "index of changes", FEATURE_OF_POOL, 3},

    {0},
};

uint64_t
features_of(uint32_t scope)
{
	uint64_t features = 0;

	for (const struct feature *f = feature_rows; f->bit != 0; f++)
		if ((f->scope & scope) != 0)
			features |= f->bit;
	return features;
}

uint64_t
features_supported(void)
{
	return features_of(FEATURE_OF_SYSTEM | FEATURE_OF_POOL);
}

uint32_t
features_layout(uint64_t features)
{
	uint32_t latest = 1, complete = UINT32_MAX;

	for (const struct feature *f = feature_rows; f->bit != 0; f++) {
		if ((f->scope & FEATURE_OF_POOL) == 0)
			continue;
		if (f->layout > latest)
			latest = f->layout;
		if ((features & f->bit) == 0 && f->layout - 1 < complete)
			complete = f->layout - 1;
	}
	return complete < latest ? complete : latest;
}

const char *
features_text(uint64_t features, char text[FEATURES_TEXT_LEN])
{
	size_t len = 0;

	text[0] = '\0';
	for (unsigned i = 0; i < 64 && len < FEATURES_TEXT_LEN; i++) {
		const struct feature *f = feature_rows;
		const char *sep = len > 0 ? ", " : "";

		if ((features >> i & 1) == 0)
			continue;
		while (f->bit != 0 && f->bit != 1ull << i)
			f++;
		if (f->bit != 0)
			len += snprintf(text + len, FEATURES_TEXT_LEN - len, "%s%s", sep, f->name);
		else
			len +=
			    snprintf(text + len, FEATURES_TEXT_LEN - len, "%sfeature %u", sep, i);
	}
	return text;
}

static Mgmt__Release own = MGMT__RELEASE__INIT;

static void
own_init(void)
{
	own.name = RELEASE_NAME;
	own.features = features_supported();
}

Mgmt__Release *
release_own(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, own_init);
	return &own;
}

uint64_t
release_features(const Mgmt__Release *release)
{
	return release != NULL ? release->features : 0;
}

const char *
release_name(const Mgmt__Release *release)
{
	size_t len = 0;

	if (release == NULL)
		return RELEASE_UNNAMED;
	if (release->name == NULL)
		return RELEASE_NAME; /* a client that needs no agent */
	while (len < RELEASE_NAME_LEN - 1 && isascii(release->name[len]) &&
	       isgraph(release->name[len]))
		len++;
	return len > 0 && release->name[len] == '\0' ? release->name : "unknown";
}
