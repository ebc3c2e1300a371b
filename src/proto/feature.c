/* The table of features, and what a program says about its release: see feature.h. */
#include "proto/feature.h"

#include <ctype.h>
#include <pthread.h>

enum { LEVEL_SCOPE = FEATURE_OF_SYSTEM | FEATURE_OF_POOL | FEATURE_OF_CLIENTS };

const struct feature feature_rows[] = {
    {FEAT_LEVEL_7, "release 7", LEVEL_SCOPE, 6},
    {FEAT_LEVEL_8, "release 8", LEVEL_SCOPE, 7},
    {FEAT_LEVEL_9, "release 9", LEVEL_SCOPE, 8},
    {FEAT_LEVEL_10, "release 10", LEVEL_SCOPE, 9},
    {FEAT_LEVEL_11, "release 11", LEVEL_SCOPE, 10},

    /* Up to release 6.0.0, each feature had a bit of its own. Level 7 implies them all. They are
     * still stored and sent, because release 10 demands them. */
    {0x092210081ce33081, NULL, FEATURE_OF_SYSTEM},
    {0x0008a00703000030, NULL, FEATURE_OF_POOL, 2},
    {0x04100f3000004040, NULL, FEATURE_OF_POOL, 3},
    {0x00c000c060000000, NULL, FEATURE_OF_POOL, 4},
    {0x0204400080040000, NULL, FEATURE_OF_POOL, 5},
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
		if ((features & f->bit) != f->bit && f->layout - 1 < complete)
			complete = f->layout - 1;
	}
	return complete < latest ? complete : latest;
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
		return "unknown";
	if (release->name == NULL)
		return RELEASE_NAME; /* a client that needs no agent */
	while (len < RELEASE_NAME_LEN - 1 && isascii(release->name[len]) &&
	       isgraph(release->name[len]))
		len++;
	return len > 0 && release->name[len] == '\0' ? release->name : "unknown";
}
