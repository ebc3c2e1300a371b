/* The table of features, and what a program says about its release: see feature.h. */
#include "proto/feature.h"

#include <ctype.h>
#include <pthread.h>
#include <stdio.h>

enum {
	CLIENT_SCOPE = FEATURE_OF_POOL | FEATURE_OF_CLIENTS,
	LEVEL_SCOPE = FEATURE_OF_SYSTEM | CLIENT_SCOPE,
};

const struct feature feature_rows[] = {
    {FEAT_LEVEL_7, "release 7", LEVEL_SCOPE, 6},
    {FEAT_LEVEL_8, "release 8", LEVEL_SCOPE, 7},
    {FEAT_LEVEL_9, "release 9", LEVEL_SCOPE, 8},
    {FEAT_LEVEL_10, "release 10", LEVEL_SCOPE, 9},

    /* Up to release 6.0.0, each feature had a bit of its own. Level 7 implies them all. They are
     * still stored and sent, because release 8 tests them. */
    {1ull << 0, "negotiation", FEATURE_OF_SYSTEM},
    {1ull << 4, "fencing", CLIENT_SCOPE, 2},
    {1ull << 5, "rights", FEATURE_OF_POOL, 2},
    {1ull << 6, "file delegations", CLIENT_SCOPE, 3},
    {1ull << 7, "holder reports", FEATURE_OF_SYSTEM},
    {1ull << 12, "system time", FEATURE_OF_SYSTEM},
    {1ull << 13, "storage marks", FEATURE_OF_SYSTEM},
    {1ull << 14, "reservations", FEATURE_OF_POOL, 3},
    {1ull << 16, "single-devices", FEATURE_OF_SYSTEM},
    {1ull << 17, "histories", FEATURE_OF_SYSTEM},
    {1ull << 18, "return of targets", CLIENT_SCOPE, 5},
    {1ull << 21, "job limits", FEATURE_OF_SYSTEM},
    {1ull << 22, "undelete", FEATURE_OF_SYSTEM},
    {1ull << 23, "history of changes", FEATURE_OF_SYSTEM},
    {1ull << 24, "partial rebuild", CLIENT_SCOPE, 2},
    {1ull << 25, "resize", FEATURE_OF_POOL, 2},
    {1ull << 26, "rank removal", FEATURE_OF_SYSTEM},
    {1ull << 27, "last copies", FEATURE_OF_SYSTEM},
    {1ull << 28, "absences", FEATURE_OF_SYSTEM},
    {1ull << 29, "extension in parts", CLIENT_SCOPE, 4},
    {1ull << 30, "recovery by groups", CLIENT_SCOPE, 4},
    {1ull << 31, "parity in resyncs", FEATURE_OF_POOL, 5},
    {1ull << 32, "long keys", CLIENT_SCOPE, 2},
    {1ull << 33, "large transactions", FEATURE_OF_POOL, 2},
    {1ull << 34, "small cksum_size", CLIENT_SCOPE, 2},
    {1ull << 35, "API results", FEATURE_OF_SYSTEM},
    {1ull << 36, "wide files", CLIENT_SCOPE, 3},
    {1ull << 37, "write traffic", FEATURE_OF_POOL, 3},
    {1ull << 38, "transaction slots", FEATURE_OF_POOL, 4},
    {1ull << 39, "short stripes", FEATURE_OF_POOL, 4},
    {1ull << 40, "orphan objects", CLIENT_SCOPE, 3},
    {1ull << 41, "lock queues", CLIENT_SCOPE, 3},
    {1ull << 42, "relayed requests", FEATURE_OF_POOL, 3},
    {1ull << 43, "rebuild traffic", CLIENT_SCOPE, 3},
    {1ull << 44, "usage", FEATURE_OF_SYSTEM},
    {1ull << 45, "quotas", CLIENT_SCOPE, 2},
    {1ull << 46, "changes in progress", FEATURE_OF_POOL, 5},
    {1ull << 47, "pipelines", FEATURE_OF_POOL, 2},
    {1ull << 49, "snapshot schedules", FEATURE_OF_SYSTEM},
    {1ull << 50, "wide delegations", FEATURE_OF_POOL, 5},
    {1ull << 51, "snapshot diff", FEATURE_OF_POOL, 2},
    {1ull << 52, "index of changes", FEATURE_OF_POOL, 3},
    {1ull << 53, "large targets", FEATURE_OF_SYSTEM},
    {1ull << 54, "directories", CLIENT_SCOPE, 4},
    {1ull << 55, "even placement", CLIENT_SCOPE, 4},
    {1ull << 56, "salvage", FEATURE_OF_SYSTEM},
    {1ull << 57, "precedence", FEATURE_OF_POOL, 5},
    {1ull << 58, "access times", CLIENT_SCOPE, 3},
    {1ull << 59, "job ids", FEATURE_OF_SYSTEM},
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
