/*
 * The map between the user and group ids of this process, which may be in a user namespace, and
 * those that its agent sees and a container stores (idmap.h).
 */
#include "client/dfs/core/idmap.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/core/core.h"

enum { RANGE_MAX = 340 /* as in Linux */, NOBODY = 65534, LINE_BYTES = 64 };
enum side { INSIDE, STORED };

struct idmap {
	uint32_t range_nr; /* 0: the identity */
	struct range {
		uint32_t first[2]; /* by enum side */
		uint32_t nr;
	} ranges[RANGE_MAX];
};

/* They are set once, before the first mount of the process exists. */
static struct idmap maps[ID_KIND_NR];
static _Atomic bool is_known;

/* Translate *id from one side of the map to the other. Returns false if no range has it. */
static bool
cross(const struct idmap *m, enum side from, uint32_t *id)
{
	for (const struct range *r = m->ranges; r < m->ranges + m->range_nr; r++) {
		if (*id - r->first[from] < r->nr) {
			*id += r->first[!from] - r->first[from];
			return true;
		}
	}
	return false;
}

/* An unmapped id keeps its number, unless that is taken on the other side. It then follows the map
 * backwards to a free one. The map is injective, so that walk has no cycle. */
static uint32_t
permute(const struct idmap *m, enum side from, uint32_t id)
{
	if (!cross(m, from, &id))
		while (cross(m, from == INSIDE ? STORED : INSIDE, &id))
			;
	return id;
}

uint32_t
id_from_stored(enum id_kind kind, uint32_t id)
{
	return permute(&maps[kind], STORED, id);
}

uint32_t
id_to_stored(enum id_kind kind, uint32_t id)
{
	return permute(&maps[kind], INSIDE, id);
}

bool
dfs_id_is_mapped(enum id_kind kind, uint32_t id)
{
	return maps[kind].range_nr == 0 || cross(&maps[kind], INSIDE, &id);
}

uint32_t
id_shown(enum id_kind kind, uint32_t id)
{
	return dfs_id_is_mapped(kind, id) ? id : NOBODY;
}

bool
idmap_is_identity(void)
{
	return maps[ID_USER].range_nr == 0;
}

/* Read a map from /proc. Returns whether the process may be in a user namespace. */
static bool
map_read(const char *path, struct idmap *m)
{
	FILE *f = fopen(path, "re");
	char line[LINE_BYTES], *at;

	m->range_nr = 0;
	if (f == NULL)
		return true;
	while (m->range_nr < RANGE_MAX && (at = fgets(line, sizeof(line), f)) != NULL) {
		struct range *r = &m->ranges[m->range_nr++];

		r->first[INSIDE] = strtoul(at, &at, 10);
		r->first[STORED] = strtoul(at, &at, 10);
		r->nr = strtoul(at, &at, 10);
	}
	fclose(f);
	return m->range_nr != 1 || m->ranges[0].nr != UINT32_MAX;
}

/* Check the map against the id that the agent sees. /proc shows only the map to the parent
 * namespace. If the agent is further up, the map is replaced by one that has only the process's own
 * id. */
static void
map_confirm(struct idmap *m, uint32_t own, uint32_t for_agent)
{
	uint32_t id = own;

	if (cross(m, INSIDE, &id) && id == for_agent)
		return;
	m->range_nr = 1;
	m->ranges[0] = (struct range){.first = {[INSIDE] = own, [STORED] = for_agent}, .nr = 1};
}

/* If the agent sees the same ids as the process, no map is needed: either the whole system runs in
 * this namespace, or the namespace keeps the ids. */
int
idmap_init(void)
{
	struct idmap users, groups;
	uint32_t uid, gid;
	int rc;

	if (is_known || !map_read("/proc/self/uid_map", &users)) {
		is_known = true;
		return 0;
	}
	rc = daos_der2errno(dc_agent_ids(&uid, &gid));
	if (rc != 0)
		return rc;
	map_read("/proc/self/gid_map", &groups);
	map_confirm(&users, geteuid(), uid);
	map_confirm(&groups, getegid(), gid);
	dfs_lock(DFS_LOCK_MOUNTS);
	if (!is_known && (uid != geteuid() || gid != getegid())) {
		maps[ID_USER] = users;
		maps[ID_GROUP] = groups;
	}
	is_known = true;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return 0;
}
