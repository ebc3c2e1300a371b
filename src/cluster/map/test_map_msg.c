/* Runs and differences, against maps with one entry for each target. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "cluster/map/map.h"
#include "cluster/map/map_msg.h"

enum { RANK_NR = 5, EACH = 6, TARGET_NR = RANK_NR * EACH, VERSION_NR = 500 };

struct message {
	Mgmt__PoolMap map;
	Mgmt__Target runs[TARGET_NR], *run_list[TARGET_NR];
	Mgmt__Rank ranks[RANK_NR], *rank_list[RANK_NR];
};

/* The version at which each target, and each rank's address, changed last. */
static uint32_t changed[TARGET_NR], moved[RANK_NR];
static uint32_t states[TARGET_NR];
static const char *const uris[] = {"a", "b", "c"};

static void
message_make(struct message *m, uint32_t version, uint32_t base)
{
	static uuid_t uuid;

	m->map = (Mgmt__PoolMap)MGMT__POOL_MAP__INIT;
	m->map.pool_uuid = (ProtobufCBinaryData){sizeof(uuid), uuid};
	m->map.version = m->map.layout_ver = version;
	m->map.base_version = base;
	m->map.targets = m->run_list;
	m->map.ranks = m->rank_list;
	for (uint32_t i = 0; i < TARGET_NR; i++) {
		size_t nr = m->map.n_targets;
		Mgmt__Target *t = &m->runs[nr];

		mgmt__target__init(t);
		t->id = i;
		t->rank = i / EACH;
		t->index = i % EACH;
		t->state = states[i];
		t->lacks_from = states[i] == TGT_ST_DOWN ? 1ull << 40 : 0;
		if (changed[i] > base && (nr == 0 || !map_run_extend(t - 1, t)))
			m->run_list[m->map.n_targets++] = t;
	}
	for (uint32_t r = 0; r < RANK_NR; r++) {
		mgmt__rank__init(&m->ranks[r]);
		m->ranks[r].rank = r;
		m->ranks[r].target_nr = EACH;
		m->ranks[r].uri = (char *)uris[moved[r] % 3];
		if (moved[r] > base)
			m->rank_list[m->map.n_ranks++] = &m->ranks[r];
	}
}

static void
expect(const struct pool_map *map, uint32_t version)
{
	struct message whole;
	uint8_t *packed;
	size_t len;

	assert_int_equal(pool_map_move(map)->layout_ver, version);
	assert_int_equal(pool_map_target_nr(map), TARGET_NR);
	for (uint32_t i = 0; i < TARGET_NR; i++) {
		struct map_target t = pool_map_target(map, i);

		assert_true(t.id == i && t.rank == i / EACH && t.index == i % EACH);
		assert_int_equal(t.state, states[i]);
		assert_string_equal(pool_map_rank(map, t.rank)->uri, uris[moved[t.rank] % 3]);
	}
	message_make(&whole, version, 0); /* merging leaves no more runs than there must be */
	assert_int_equal(pool_map_pack(map, &packed, &len), 0);
	assert_int_equal(len, mgmt__pool_map__get_packed_size(&whole.map));
	free(packed);
}

static void
test_differences(void **state)
{
	struct pool_map *map = NULL, *next;
	struct message m;
	uint32_t have = 1;

	for (uint32_t i = 0; i < TARGET_NR; i++) {
		states[i] = TGT_ST_UPIN;
		changed[i] = moved[i / EACH] = 1;
	}
	message_make(&m, 1, 0);
	assert_int_equal(m.map.n_targets, RANK_NR);
	assert_int_equal(pool_map_update(NULL, &m.map, &map), 0);
	for (uint32_t v = 2; v < VERSION_NR; v++) {
		uint64_t dice = hash_u64(v);
		uint32_t first = dice % TARGET_NR, end = first + 1 + (dice >> 8) % 9;

		for (uint32_t i = first; i < end && i < TARGET_NR; i++) {
			states[i] = dice >> 16 & 1 ? TGT_ST_DOWN : TGT_ST_UPIN;
			changed[i] = v;
		}
		if ((dice >> 20) % 4 == 0)
			moved[first / EACH] = v;
		if ((dice >> 24) % 3 == 0)
			continue; /* this version is missed */
		message_make(&m, v, have + 1);
		assert_int_equal(pool_map_update(map, &m.map, &next), -DER_STALE);
		message_make(&m, v, have > 2 && dice >> 32 & 1 ? have - 2 : have);
		assert_int_equal(pool_map_update(NULL, &m.map, &next), -DER_STALE);
		assert_int_equal(pool_map_from_msg(&m.map, &next), -DER_INVAL);
		assert_int_equal(pool_map_update(map, &m.map, &next), 0);
		pool_map_put(map);
		map = next;
		expect(map, have = v);
	}

	message_make(&m, VERSION_NR, 1);
	m.runs[m.map.n_targets - 1].more = UINT32_MAX;
	assert_int_equal(pool_map_update(map, &m.map, &next), -DER_INVAL);
	m.map.base_version = 0;
	assert_int_equal(pool_map_update(map, &m.map, &next), -DER_INVAL);
	pool_map_put(map);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_differences)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
