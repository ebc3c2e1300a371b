/* The keys of the crash tests on encrypted storage. They are the same in every run. */
#ifndef TESTS_CRASH_FIXED_KEYRING_H
#define TESTS_CRASH_FIXED_KEYRING_H

#include <stdlib.h>

#include "runtime/sim.h"
#include "store/crypt/crypt.h"

static inline struct keyring *
fixed_keyring(void)
{
	struct keyring *ring;
	struct sim *sim;

	if (keyring_create(&(struct master_keys){.nr = 0}, &ring) != 0 || sim_create(1, &sim) != 0)
		abort();
	keyring_generate(ring, sim_env_create(sim, 0));
	sim_destroy(sim);
	return ring;
}

#endif
