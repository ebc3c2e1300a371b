/* Binary search for a position, which bsearch() cannot give. */
#ifndef BASE_BISECT_H
#define BASE_BISECT_H

#include <stdint.h>

/*
 * Yields the first index from `first` to `end` for which the expression `is_before` is false, or
 * `end` if there is none. The expression calls the index `idx`. It must be true for all indexes up
 * to some point, and false from there on:
 *
 *	pos = BISECT(i, 0, nr, ranks[i] < rank);
 */
#define BISECT(idx, first, end, is_before)                                                         \
	({                                                                                         \
		uint64_t bisect_lo_ = (first), bisect_hi_ = (end);                                 \
                                                                                                   \
		while (bisect_lo_ < bisect_hi_) {                                                  \
			const uint64_t idx = bisect_lo_ + (bisect_hi_ - bisect_lo_) / 2;           \
                                                                                                   \
			if (is_before)                                                             \
				bisect_lo_ = (idx) + 1;                                            \
			else                                                                       \
				bisect_hi_ = (idx);                                                \
		}                                                                                  \
		bisect_lo_;                                                                        \
	})

#endif
