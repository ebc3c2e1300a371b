/* The stored layout of a widened directory, with its Bloom filter. */
#include <endian.h>
#include <stdlib.h>

#include <daos/common.h>

#include "base/hash.h"
#include "client/dfs/widen/layout.h"

enum {
	NAME_BYTES = 2, /* bytes of the filter per name; the base then gets one new name in 1,700 */
	PROBES_MAX = 8,
	FILTER_MAX_BYTES = 500 << 10, /* a value that fits the metadata tier */
};

size_t
record_bytes(const struct layout_df *record)
{
	return sizeof(*record) + le32toh(record->filter_bytes);
}

static uint32_t
checksum_of(const struct layout_df *record)
{
	return htole32((uint32_t)hash_bytes((const char *)record + sizeof(record->checksum),
					    record_bytes(record) - sizeof(record->checksum), 0));
}

static uint64_t
bit_of(const struct layout_df *record, uint64_t position, uint32_t probe)
{
	return hash_combine(position, probe) % (8ull * le32toh(record->filter_bytes));
}

struct layout_df *
record_create(uint32_t generation, uint32_t group_nr, const uint64_t *positions, uint64_t nr)
{
	const uint32_t bytes = min((nr + 1) * NAME_BYTES, FILTER_MAX_BYTES);
	const uint64_t best_probe_nr = 1 + 5ull * bytes / (nr + 1); /* about bits per name × ln 2 */
	struct layout_df *record = calloc(1, sizeof(*record) + bytes);

	if (record == NULL)
		return NULL;
	*record = (struct layout_df){.version = LAYOUT_RECORD_VERSION,
				     .probe_nr = min(best_probe_nr, PROBES_MAX),
				     .group_nr = htole16(group_nr),
				     .generation = htole32(generation),
				     .filter_bytes = htole32(bytes)};
	for (uint64_t i = 0; i < nr; i++) {
		for (uint32_t probe = 0; probe < record->probe_nr; probe++) {
			uint64_t bit = bit_of(record, positions[i], probe);

			((uint8_t *)(record + 1))[bit / 8] |= 1u << bit % 8;
		}
	}
	record->checksum = checksum_of(record);
	return record;
}

bool
record_is_valid(const struct layout_df *record, size_t bytes)
{
	return bytes > sizeof(*record) && bytes == record_bytes(record) &&
	       record->version == LAYOUT_RECORD_VERSION && le16toh(record->group_nr) > 1 &&
	       le32toh(record->generation) > DIR_NARROW && record->checksum == checksum_of(record);
}

bool
record_accepts(const struct layout_df *record, uint64_t position)
{
	for (uint32_t probe = 0; probe < record->probe_nr; probe++) {
		uint64_t bit = bit_of(record, position, probe);

		if ((((const uint8_t *)(record + 1))[bit / 8] >> bit % 8 & 1) == 0)
			return false;
	}
	return true;
}
