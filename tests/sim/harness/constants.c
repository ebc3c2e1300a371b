/* The constants that a seed draws: see constants.h. */
#include "constants.h"

#include <string.h>

#include "base/hash.h"
#include "proto/memory_defs.h"

uint32_t
seed_draw(uint64_t seed, const char *choice, uint32_t below)
{
	return hash_bytes(choice, strlen(choice), hash_u64(seed)) % below;
}

void
constant_draw(struct sc_conf *conf, enum constant which)
{
	const uint64_t seed = conf->seed;

	switch (which) {
	case CONSTANT_SNAPSHOTS:
		conf->snapshot_every = 4u << 2 * seed_draw(seed, "entries of a snapshot", 3);
		conf->snapshot_trailing =
		    1 + seed_draw(seed, "entries behind a snapshot", conf->snapshot_every);
		break;
	case CONSTANT_COPIES:
		conf->keep_copies = true;
		break;
	case CONSTANT_MIRRORS:
		conf->mirrors = true;
		conf->roles = conf->roles ?: "61";
		break;
	case CONSTANT_CACHES: /* the least that an engine leaves a busy pool on each target */
		conf->memory_bytes = (uint64_t)conf->target_nr * MEMORY_POOL_BYTES
				     << (conf->doubled != 0);
		break;
	case CONSTANT_LOG:
		conf->log_bytes = (4 + seed_draw(seed, "size of the log", 2)) << 20;
		break;
	}
}

void
window_draw(struct sc_conf *conf)
{
	static const uint32_t lengths[] = {0, 2, 3};

	conf->window_pieces = lengths[seed_draw(conf->seed, "pieces of a window", 3)];
}

void
constants_draw(struct sc_conf *conf)
{
	const uint32_t mask = seed_draw(conf->seed, "constants", 2u << CONSTANT_LOG);

	for (enum constant which = 0; which <= CONSTANT_LOG; which++)
		if ((mask >> which & 1) != 0)
			constant_draw(conf, which);
	window_draw(conf);
}
