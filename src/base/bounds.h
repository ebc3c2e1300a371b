/* Arithmetic on unsigned numbers. Unlike MIN() and MAX(), these evaluate each argument once. */
#ifndef BASE_BOUNDS_H
#define BASE_BOUNDS_H

#include <stdint.h>

static inline uint64_t
min_u64(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t
max_u64(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* Returns a - b, but not less than zero. */
static inline uint64_t
sub_or_zero(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

#endif
