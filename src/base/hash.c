/* Hash of bytes: xxHash's XXH3. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/hash.h"

uint64_t
hash_bytes(const void *buf, size_t len, uint64_t seed)
{
	return XXH3_64bits_withSeed(buf, len, seed);
}

int
hash_order(const void *a, size_t a_len, const void *b, size_t b_len)
{
	XXH128_hash_t x = XXH3_128bits(a, a_len), y = XXH3_128bits(b, b_len);

	return XXH128_cmp(&x, &y);
}
