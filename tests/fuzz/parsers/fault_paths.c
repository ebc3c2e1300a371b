/*
 * Fault paths. An input has one line for each server. Whatever the paths are, a pool map that takes
 * them must keep the members of a group on different nodes, and to its own limit for a rack.
 */
#include <sys/param.h>

#include "proto/fault_path.h"
#include "cluster/map/map_testing.h"
#include "cluster/map/racks.h"
#include "parser.h"
#include "proto/mgmt.pb-c.h"

enum { SERVERS_MAX = 16, OBJECT_NR = 4, MEMBER_NR = 3 };

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	return sprintf((char *)sample, "/a/r1/n1\n/a/r1/n2\n/a/r10/n1\n/a/r2/n1\n/b/r1/n1\n/n");
}

static void
paths_compare(const char *a, const char *b, const char *c)
{
	const int ab = fault_path_cmp_racks(a, b), ba = fault_path_cmp_racks(b, a);

	must(fault_path_rack(a) <= strlen(a));
	must((ab < 0) == (ba > 0) && (ab == 0) == (ba == 0));
	must(ab > 0 || fault_path_cmp_racks(b, c) > 0 || fault_path_cmp_racks(a, c) <= 0);
}

static void
group_check(const struct pool_map *map, char *const *paths, const struct place_shard *members)
{
	for (uint32_t i = 0; i < MEMBER_NR; i++) {
		const char *path = paths[pool_map_target_find(map, members[i].target_id).rank];
		uint32_t in_rack_nr = 0;

		for (uint32_t k = 0; k < MEMBER_NR; k++) {
			const char *other =
			    paths[pool_map_target_find(map, members[k].target_id).rank];

			must(k == i || strcmp(path, other) != 0);
			in_rack_nr += fault_path_cmp_racks(path, other) == 0;
		}
		must(pool_map_rack_nr(map) == 0 ||
		     in_rack_nr <= pool_map_rack_limit(map, MEMBER_NR, false));
	}
}

static int
map_try(char *const *paths, uint32_t nr)
{
	struct place_shard members[MEMBER_NR];
	char own_names[SERVERS_MAX][24], *names[SERVERS_MAX];
	struct pool_map *map = NULL;
	struct oclass_shape shape;
	struct test_map tm;
	int rc;

	test_map_init(&tm, 0, 1, &(uint32_t){1}, 1);
	tm.msg->by_racks = true;
	for (uint32_t i = 0; i < nr; i++) {
		test_map_add_rank(&tm, paths[i], 1 + i % 2);
		sprintf(own_names[i], "/rank%u", i); /* of a rank without a path */
		names[i] = paths[i][0] != '\0' ? paths[i] : own_names[i];
	}
	rc = pool_map_from_msg(tm.msg, &map);
	if (rc == 0)
		rc = oclass_shape(map, OC_RP_3G1, 0, &shape);
	for (uint64_t lo = 0; rc == 0 && lo < OBJECT_NR; lo++) {
		must(place_group(map, (daos_obj_id_t){.lo = lo}, &shape, 0, members) == 0);
		group_check(map, names, members);
	}
	if (map != NULL)
		pool_map_put(map);
	test_map_fini(&tm);
	return rc;
}

int
parser_try(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size), *rest = text, *paths[SERVERS_MAX];
	uint32_t nr = 0;
	int rc;

	while (nr < SERVERS_MAX && rest != NULL)
		paths[nr++] = strdup(strsep(&rest, "\n"));
	for (uint32_t i = 0; i < nr; i++)
		paths_compare(paths[i], paths[(i + 1) % nr], paths[(i + 2) % nr]);
	rc = map_try(paths, nr);
	while (nr > 0)
		free(paths[--nr]);
	free(text);
	return rc;
}
