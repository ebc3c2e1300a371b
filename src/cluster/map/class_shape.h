/*
 * The properties of an object class that do not depend on a pool map. Both functions return 0 for
 * an unknown class.
 */
#ifndef CLUSTER_MAP_CLASS_SHAPE_H
#define CLUSTER_MAP_CLASS_SHAPE_H

#include <stdint.h>

uint32_t oclass_width(uint32_t cid);     /* members of a group */
uint32_t oclass_tolerance(uint32_t cid); /* failures that a group survives */

#endif
