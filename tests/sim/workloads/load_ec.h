/* What test_ec_away.c wants of load "ec" beside struct load. */
#ifndef SIM_LOAD_EC_H
#define SIM_LOAD_EC_H

#include "storm.h"

extern const struct load load_ec;
/* As load_ec.verify, but only what can be read while so many engines are away. */
void ec_verify_without(void *ld, uint32_t away_nr);

#endif
