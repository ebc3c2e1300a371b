/* Finding a file by its number: by a hint, or else by searching the tree. */
#include <stdlib.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/oid_range.h"
#include "client/dfs/export/hints.h"
#include "client/dfs/inode/rollback.h"
#include "client/lib/cont_private.h"

enum {
	NEAR_NR = 2, /* names that may share a position */
	PAGE_NR = 128,
	AT_ONCE = 16,
	SEARCHES_MAX = 4,
	TURN_MS = 10,
	MISSING_S = 60, /* a failed search is not repeated for this long */
};

/* --- following a hint --- */

/* ENOENT: the entry no longer has the file. ESPIPE: the hint may not name the entry. */
static int
entry_look(dfs_t *dfs, const struct hint *hint, struct dfs_inode **ret_inode)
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

static int
hint_follow(dfs_t *dfs, const struct hint *hint, dfs_obj_t **ret_obj)
{
	struct dfs_inode *inode;
	struct dfs_entry e;
	int rc = entry_look(dfs, hint, &inode);
	bool vague = rc == ESPIPE, moved = vague || rc == ENOENT;

	if (moved)
		rc = inode_get(dfs, hint->oid, hint->type, &inode);
	if (rc != 0)
		return rc;
	if (moved && (rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL)) == 0 &&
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

/* ENOENT: no hint has the answer. */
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
	rc = hint.type != 0 ? hint_follow(hints->dfs, &hint, ret_obj) : ESTALE;
	if (rc != ESTALE || (rc = rollback_time_read(hints->dfs->super_oh, &rollback_ns)) != 0)
		return rc;
	return time_of_ns(rollback_ns).tv_sec >= hint.noted_s ? ENOENT : ESTALE;
}

/* --- searching --- */

struct search {
	struct dfs_hints *hints;
	uint64_t number;
	struct hint found;   /* its type is 0 until then */
	daos_obj_id_t *dirs; /* a stack of those that are left */
	size_t dir_nr, dir_room;
	uint64_t renamed; /* a digest of the entries that have moved */
	int error;        /* of a directory that could not be read */
};

static int
dir_push(struct search *s, daos_obj_id_t oid)
{
	if (s->dir_nr == s->dir_room) {
		daos_obj_id_t *more = reallocarray(s->dirs, 2 * s->dir_room + 1, sizeof(*more));

		if (more == NULL)
			return ENOMEM;
		s->dirs = more;
		s->dir_room = 2 * s->dir_room + 1;
	}
	s->dirs[s->dir_nr++] = oid;
	return 0;
}

static int
entry_pass(struct search *s, const struct dfs_inode *dir, const char *name,
	   const struct dfs_entry *e)
{
	const struct hint hint = hint_make(e, dir, name);

	hint_remember(s->hints, &hint);
	if (number_of(e->oid) == s->number)
		s->found = hint;
	if ((e->flags & (E_SIDE | E_LINK)) != 0)
		s->renamed += hash_combine(hash_combine(number_of(e->oid), hint.position),
					   number_of(dir->oid));
	return S_ISDIR(e->mode) ? dir_push(s, e->oid) : 0;
}

static int
next_dir_search(void *arg, uint32_t worker)
{
	struct search *s = arg;
	dfs_t *dfs = s->hints->dfs;
	daos_obj_id_t oid = s->dirs[--s->dir_nr];
	struct {
		struct dirent names[PAGE_NR];
		struct dfs_entry entries[PAGE_NR];
	} *page = malloc(sizeof(*page));
	struct dfs_inode *dir = NULL;
	daos_anchor_t anchor = {0};
	int rc = page == NULL ? ENOMEM : delegs_settle(dfs, oid);

	if (rc == 0)
		rc = inode_get(dfs, oid, S_IFDIR, &dir);
	while (rc == 0 && s->found.type == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = PAGE_NR;

		rc = dir_entries_read(dir, &anchor, &nr, page->names, page->entries);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			rc = entry_pass(s, dir, page->names[i].d_name, &page->entries[i]);
	}
	inode_put(dfs, dir);
	free(page);
	if (rc != 0)
		s->error = rc;
	return rc == EIO ? 0 : rc;
}

/* A file that was renamed has a record in its side object. The number gives that object's id,
 * except for directories, in projects and after a recovery. */
static void
side_guess(struct search *s)
{
	const daos_obj_id_t oid = {.lo = s->number >> 32,
				   .hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
					 (uint32_t)s->number};
	struct dfs_entry e;
	struct place side;

	if (place_side(s->hints->dfs, oid, &side) != 0)
		return;
	if (entry_read(side.slot, DAOS_TX_NONE, NULL, &e) == 0 && number_of(e.oid) == s->number)
		s->found = hint_make(&e, NULL, NULL);
	place_put(s->hints->dfs, &side);
}

static int
tree_search(struct search *s)
{
	int rc = dir_push(s, s->hints->dfs->root_oid);

	s->renamed = 0;
	side_guess(s);
	while (rc == 0 && s->dir_nr > 0 && s->found.type == 0)
		rc = together(min(s->dir_nr, AT_ONCE), next_dir_search, s);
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

		rc = tree_search(&s);
		if (s.renamed == before)
			break;
	}
	free(s.dirs);
	if (rc != 0)
		return rc;
	if (s.found.type == 0)
		s.found = hint_make(&none, NULL, NULL);
	hint_remember(hints, &s.found);
	return s.found.type != 0 ? hint_follow(hints->dfs, &s.found, ret_obj) : ESTALE;
}

/* Only a mount that may write can ask how many ids the container has given out. */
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

	if (number == number_of(dfs->root_oid))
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
