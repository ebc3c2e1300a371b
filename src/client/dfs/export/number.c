/*
 * Finding a file by its number, which is a part of its object id (README.md). A hint names an entry
 * that the file once had. Without one, the mount searches the tree.
 */
#include <daos/common.h>

#include "base/hash.h"
#include "base/ids/oid_range.h"
#include "client/dfs/export/hints.h"
#include "client/dfs/find/find.h"
#include "client/lib/cont_private.h"

enum {
	NEAR_NR = 2, /* names that may share a position */
	SEARCHES_MAX = 4,
	TURN_MS = 10,
	MISSING_S = 60, /* a failed search is not repeated for this long */
};

/* --- following a hint --- */

/* Get the file from the entry that a hint names. Returns ENOENT if that entry no longer has the
 * file, and ESPIPE if the directory has widened since, so that the hint's position may be
 * outdated. */
static int
entry_inspect(dfs_t *dfs, const struct hint *hint, struct dir_group *ret_group,
	      struct dfs_inode **ret_inode)
{
	struct sighting seen = {.at = AT_NAME, .began_ns = mono_ns()};
	struct dfs_entry entries[NEAR_NR];
	struct dirent names[NEAR_NR];
	uint32_t nr = NEAR_NR, i = 0;
	daos_anchor_t anchor;
	int rc = daos_obj_id_is_nil(hint->dir) ? ENOENT : delegs_settle(dfs, hint->dir);

	if (rc == 0)
		rc = inode_get(dfs, hint->dir, S_IFDIR, &seen.dir);
	if (rc != 0)
		return rc;
	anchor = dir_anchor_at(seen.dir, hint->position);
	rc = dir_entries_read(seen.dir, &anchor, &nr, names, entries);
	*ret_group = dir_group_at(seen.dir, hint->position);
	while (rc == 0 && i < nr && !same_oid(entries[i].oid, hint->oid))
		i++;
	if (rc == 0 && i == nr)
		rc = dir_position_is_outdated(seen.dir, hint->position) ? ESPIPE : ENOENT;
	if (rc == 0) {
		seen.name = names[i].d_name;
		rc = inode_of_entry(dfs, &entries[i], &seen, NULL, ret_inode);
	}
	inode_put(dfs, seen.dir);
	return rc;
}

/* Find the file of a hint, also if it has moved. `group` is the one whose header has the file's
 * record, or else has a nil directory. */
static int
hint_follow(dfs_t *dfs, const struct hint *hint, struct dir_group group, dfs_obj_t **ret_obj)
{
	struct dfs_inode *inode;
	struct dfs_entry e;
	int rc = daos_obj_id_is_nil(group.dir) ? entry_inspect(dfs, hint, &group, &inode) : ENOENT;
	struct entry_more more = {.left = daos_obj_id_is_nil(group.dir) ? NULL : &group};
	bool vague = rc == ESPIPE, moved = vague || rc == ENOENT;

	if (moved)
		rc = inode_get(dfs, hint->oid, hint->type, &inode);
	if (rc != 0)
		return rc;
	if (moved && (rc = inode_read(dfs, inode, DAOS_TX_NONE, &more, &e, NULL)) == 0 &&
	    e.nlink == 0)
		rc = ENOENT;
	if (rc == 0)
		rc = inode_measure(dfs, inode);
	if (rc == 0)
		return obj_new(dfs, inode, dfs->amode | O_PATH, ret_obj);
	inode_put(dfs, inode);
	if (rc == ENOENT || rc == ENOTSUP)
		return vague ? ENOENT : ESTALE;
	return rc;
}

/* Find the file by its hint. Returns ESTALE if it is known to be gone, and ENOENT if the tree has
 * to be searched. */
static int
hint_try(struct dfs_hints *hints, uint64_t number, dfs_obj_t **ret_obj)
{
	uint64_t rollback_ns;
	struct hint hint;
	int rc = hint_get(hints, number, &hint);

	if (rc != 0)
		return rc;
	if (hint.type == 0 && time_of_ns(dc_clock_ns(true)).tv_sec > hint.noted_s + MISSING_S)
		return ENOENT;
	rc = hint.type != 0 ? hint_follow(hints->dfs, &hint, (struct dir_group){0}, ret_obj)
			    : ESTALE;
	if (rc != ESTALE || (rc = rollback_time_read(hints->dfs->super_oh, &rollback_ns)) != 0)
		return rc;
	return time_of_ns(rollback_ns).tv_sec >= hint.noted_s ? ENOENT : ESTALE;
}

/* --- searching --- */

struct search {
	struct dfs_walk walk;
	struct dfs_hints *hints;
	uint64_t number;
	struct hint found;      /* its type is 0 until the file is found */
	struct dir_group group; /* whose header has the file's record */
	uint64_t renamed;       /* a digest of the entries that have moved */
	int error;              /* of a directory that could not be read */
	bool repeats;
};

/* Look for the file's forward record or inode in p, which is in a header or else a side object. */
static void
record_take(struct search *s, struct place *p, struct dir_group group)
{
	struct dfs_entry e;

	if (entry_read(p->slot, DAOS_TX_NONE, NULL, &e) == 0 && oid_ino(e.oid) == s->number) {
		s->found = hint_make(&e, NULL, NULL);
		s->group = group;
		s->walk.reads_no_more = true;
	}
	place_put(s->hints->dfs, p);
}

/* Look for the file's record in the headers of a directory. A rename within a group may have hidden
 * the file from the last search. */
static void
headers_search(struct search *s, daos_obj_id_t dir)
{
	dfs_t *dfs = s->hints->dfs;
	daos_obj_id_t objects[2] = {dir};
	struct place p;

	if (dir_group_nr(dir) == 1)
		(void)dir_extension_read(dfs, dir, &objects[1]);
	for (int i = 0; i < 2; i++)
		for (struct dir_group g = {dir, objects[i]};
		     g.number < dir_group_nr(g.object) && s->found.type == 0 &&
		     place_header(dfs, g, s->number, &p) == 0;
		     g.number++)
			record_take(s, &p, g);
}

static enum dfs_walk_next
search_visit(struct dfs_walk *walk, struct dfs_found *f)
{
	struct search *s = container_of(walk, struct search, walk);
	struct hint hint;

	if (s->repeats && s->found.type == 0 && f->obj != NULL)
		headers_search(s, f->oid);
	if (f->entry == NULL)
		return DFS_WALK_ON;
	hint = hint_make(f->entry, f->parent->inode, f->name);
	hint_remember(s->hints, &hint);
	if (oid_ino(f->oid) == s->number) {
		s->found = hint;
		s->group = (struct dir_group){0};
		walk->reads_no_more = true; /* the entries beside it still become hints */
	}
	if ((f->entry->flags & (E_SIDE | E_RENAMED | E_LINK)) != 0)
		s->renamed += hash_combine(hash_combine(oid_ino(f->oid), hint.position),
					   oid_ino(f->parent->oid));
	return DFS_WALK_ON;
}

/* The search goes on past a damaged directory. */
static void
search_fail(struct dfs_walk *walk, const char *path, int rc)
{
	if (!walk->reads_no_more)
		container_of(walk, struct search, walk)->error = rc;
	walk->reads_no_more |= rc != EIO;
}

/* A file that has changed its directory has a record in its side object. The number gives that
 * object's id, except for directories, in projects and after a recovery. */
static void
side_guess(struct search *s)
{
	const daos_obj_id_t oid = {.lo = s->number >> 32,
				   .hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
					 (uint32_t)s->number};
	struct place side;

	if (place_side(s->hints->dfs, oid, &side) == 0)
		record_take(s, &side, (struct dir_group){0});
}

static int
tree_search(struct search *s)
{
	dfs_t *dfs = s->hints->dfs;
	int rc = 0;

	s->walk = (struct dfs_walk){.raw = true, .visit = search_visit, .fail = search_fail};
	s->renamed = 0;
	side_guess(s);
	if (s->found.type == 0)
		rc = dfs_walk(dfs, dfs->root, "", &s->walk);
	return s->found.type != 0 ? 0 : rc != 0 ? rc : s->error;
}

static int
search(struct dfs_hints *hints, uint64_t number, dfs_obj_t **ret_obj)
{
	const struct dfs_entry none = {.oid = {.lo = number >> 32, .hi = (uint32_t)number}};
	struct search s = {.hints = hints, .number = number};
	int rc = tree_search(&s);

	for (int i = 1; rc == 0 && s.found.type == 0 && i < SEARCHES_MAX; i++) {
		uint64_t before = s.renamed;

		s.repeats = true;
		rc = tree_search(&s);
		if (s.renamed == before)
			break;
	}
	if (rc != 0)
		return rc;
	if (s.found.type == 0)
		s.found = hint_make(&none, NULL, NULL);
	if (daos_obj_id_is_nil(s.group.dir)) /* no hint can name a group */
		hint_remember(hints, &s.found);
	return s.found.type != 0 ? hint_follow(hints->dfs, &s.found, s.group, ret_obj) : ESTALE;
}

/* Can the container have given out this number? Only a mount that may write can ask how many ids it
 * has given out, so others assume that it has. */
static bool
may_be_allocated(struct dfs_hints *hints, uint64_t number)
{
	uint64_t lo;

	if (number >> 32 < hints->lo_end || writable(hints->dfs) != 0 ||
	    dc_cont_alloc_file_ids(hints->dfs->coh, &(uint64_t){1}, &lo) != 0)
		return true;
	hints->lo_end = oid_serial(lo);
	return number >> 32 < oid_serial(lo);
}

int
dfs_lookup_number(struct dfs_hints *hints, uint64_t number, dfs_obj_t **ret_obj)
{
	dfs_t *dfs = hints->dfs;
	int rc;

	if (number == oid_ino(dfs->root_oid))
		return dfs_lookup(dfs, "/", dfs->amode | O_PATH, ret_obj, NULL, &(struct stat){0});
	rc = number >> 32 != 0 ? hint_try(hints, number, ret_obj) : ESTALE;
	if (rc != ENOENT)
		return rc;
	if (!may_be_allocated(hints, number))
		return ESTALE;
	while (atomic_exchange(&hints->searching, true))
		if (dc_sleep(TURN_MS * MS_NS) != 0)
			return ECANCELED;
	rc = hint_try(hints, number, ret_obj); /* the last search may have passed it */
	if (rc == ENOENT)
		rc = search(hints, number, ret_obj);
	hints->searching = false;
	return rc == ENOENT ? ESTALE : rc;
}
