/*
 * The constants that a seed draws. A short run never reaches the product's own values, such as a
 * snapshot of the service after 4,096 entries, so the seeds draw extreme ones.
 */
#ifndef SIM_CONSTANTS_H
#define SIM_CONSTANTS_H

#include "cluster.h"

enum constant {
	CONSTANT_SNAPSHOTS, /* the service takes one after a few entries */
	CONSTANT_COPIES,    /* the engines keep copies of the service's state */
	CONSTANT_MIRRORS,   /* the drives have roles, and mirrors of the engine's directory */
	CONSTANT_CACHES,    /* they have a bound of a few MiB */
	CONSTANT_LOG,       /* it has the least size, or little more */
};

/* Draw a number. It is a hash of the seed and the name, so a new choice changes no other. */
uint32_t seed_draw(uint64_t seed, const char *choice, uint32_t below);
/* Draw a value of the constant for conf->seed. conf must have its numbers of targets. */
void constant_draw(struct sc_conf *conf, enum constant which);
/* Draw the length of windows: mostly so short that a small write has several. */
void window_draw(struct sc_conf *conf);
/* Draw that, and about half of the constants. */
void constants_draw(struct sc_conf *conf);

#endif
