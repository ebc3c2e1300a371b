/*
 * Rename, exchange and hard links. Each is one transaction: nobody sees it half done, and two
 * renames cannot put two directories into each other. An inode that moves leaves a trace, by which
 * open files find it again (../inode/place.c).
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/attr/permit.h"
#include "client/dfs/core/space.h"
#include "client/dfs/names/cont_link.h"
#include "client/dfs/names/names.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/stream/buffered.h"
#include "client/dfs/stream/stat_ahead.h"

enum { TREE_DEPTH_MAX = 512, BATCH = 64, PATH_DEPTH_MAX = 1 << 16 };

/* --- which directory is in which --- */

/* Find out whether the directory `oid` is somewhere below `top`, by looking at everything there. */
static int
tree_holds(dfs_t *dfs, daos_handle_t th, daos_obj_id_t top, daos_obj_id_t oid, uint32_t depth,
	   bool *ret)
{
	struct page {
		daos_key_desc_t kds[BATCH];
		char buf[BATCH * (DFS_MAX_NAME + 1)];
		char name[DFS_MAX_NAME + 1];
		daos_anchor_t anchor;
	} *page = depth > TREE_DEPTH_MAX ? NULL : calloc(1, sizeof(*page));
	struct dfs_inode *dir;
	int rc;

	if (page == NULL)
		return depth > TREE_DEPTH_MAX ? ELOOP : ENOMEM;
	rc = inode_get(dfs, top, S_IFDIR, &dir);
	if (rc != 0) {
		free(page);
		return rc;
	}
	while (rc == 0 && !*ret && !daos_anchor_is_eof(&page->anchor)) {
		char *p = page->buf;
		uint32_t nr = BATCH;

		rc = dir_names_read(dir, th, &page->anchor, &nr, page->kds, page->buf,
				    sizeof(page->buf));
		for (uint32_t i = 0; rc == 0 && !*ret && i < nr; p += page->kds[i++].kd_key_len) {
			struct dfs_entry e;

			snprintf(page->name, sizeof(page->name), "%.*s",
				 (int)page->kds[i].kd_key_len, p);
			rc = entry_fetch(slot_in(dir, page->name), th, NULL, &e);
			if (rc != 0 || !S_ISDIR(e.mode))
				continue;
			*ret = same_oid(e.oid, oid);
			if (!*ret)
				rc = tree_holds(dfs, th, e.oid, oid, depth + 1, ret);
		}
	}
	inode_put(dfs, dir);
	free(page);
	return rc;
}

/*
 * Is dir the directory oid, or in it? The transaction reads every directory from dir up to the
 * root, so it begins again if somebody moves one of them. If this process does not know the way up,
 * it looks at everything below oid instead.
 */
static int
dir_within(dfs_t *dfs, daos_handle_t th, struct dfs_inode *dir, daos_obj_id_t oid, bool *ret)
{
	struct place p = {.at = AT_NAME};
	int rc = 0;

	if (delegs_tx_is_delayed(dfs, th))
		return DELEGS_MISS;
	p.dir = inode_ref(dir);
	for (uint32_t depth = 0; rc == 0; depth++) {
		struct dfs_inode *at = p.dir;
		struct dfs_entry e;

		*ret = same_oid(at->oid, oid);
		if (*ret || same_oid(at->oid, dfs->root_oid)) {
			inode_put(dfs, at);
			return 0;
		}
		rc = depth < PATH_DEPTH_MAX ? inode_read(dfs, at, th, NULL, &e, &p) : ELOOP;
		inode_put(dfs, at);
	}
	return rc == ENOENT || rc == ENOTSUP ? tree_holds(dfs, th, oid, dir->oid, 0, ret) : rc;
}

/* May the entry e come from another directory into dir? */
static int
check_goes_into(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *e, struct dfs_inode *dir)
{
	bool within = false;
	int rc = S_ISDIR(e->mode) ? dir_within(dfs, th, dir, e->oid, &within) : 0;

	if (rc == 0 && within)
		rc = EINVAL;
	return rc == 0 ? dir_there(dfs, th, dir) : rc;
}

/* --- moving one entry --- */

/* A name, and the entry that leaves it. */
struct mover {
	struct dfs_inode *dir;
	const char *name;
	struct dfs_entry old, e; /* before and after; old.mode 0: the name is free */
	struct entry_copy *copy;
};

static struct slot
slot_of(const struct mover *m)
{
	return slot_in(m->dir, m->name);
}

/* Set the ctime of an inode whose hard link is renamed. The inode itself stays where it is. */
static int
link_touch(dfs_t *dfs, daos_handle_t th, struct name_change *nc, daos_obj_id_t oid)
{
	struct dfs_entry e;
	struct place side;
	int rc = place_side(dfs, oid, &side);

	if (rc == 0)
		rc = entry_read(side.slot, th, NULL, &e) ?: entry_refusal(dfs, &e, E_PROTECTED);
	if (rc == 0)
		rc = side_change_begin(dfs, th, nc, &e);
	if (rc == 0) {
		e.ctime = ctime_next(&e);
		entry_advance(&e);
		rc = entry_insert(side.slot, th, &e, NULL);
	}
	place_put(dfs, &side);
	return rc;
}

/* Make from's new entry, and record that it goes to to's name. */
static int
depart(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct mover *from,
       const struct mover *to)
{
	bool opened;
	int rc = inode_leaves(dfs, th, nc, slot_of(from), &from->old, &opened);

	from->e = from->old;
	if (rc == 0 && opened)
		rc = opened_record(from->copy, &from->e, slot_of(from));
	if (rc != 0)
		return rc;
	if ((from->e.flags & E_LINK) != 0) {
		rc = link_touch(dfs, th, nc, from->e.oid);
	} else {
		from->e.ctime = ctime_next(&from->e);
		entry_advance(&from->e);
		rc = trace_write(th, &from->e, slot_of(from), slot_of(to));
	}
	return rc;
}

/* Write from's entry under to's name, which is free by now. */
static int
arrive(daos_handle_t th, const struct mover *from, const struct mover *to)
{
	return entry_copy_write(from->copy, &from->e, slot_of(to), th);
}

static void
arrived(dfs_t *dfs, const struct mover *from, const struct mover *to)
{
	struct sighting seen = {
	    .at = AT_NAME, .dir = to->dir, .name = to->name, .began_ns = mono_ns(), .own = true};

	if ((from->e.flags & E_LINK) == 0)
		inode_note_by_id(dfs, &from->e, &from->old, &seen);
	paths_changed(dfs, from->e.mode);
}

/* --- rename and exchange --- */

struct move {
	struct mover from, to;
	unsigned int flags;
	dfs_obj_t *to_dir;
	const struct stat *expected; /* NULL, or the only file that may be replaced */
	bool only_over_file, moved;
	struct name_change change;
	struct dropped replaced;
	struct dfs_entry whiteout;   /* takes the old name, unless its mode is 0 */
	uint8_t body[DFS_SMALL_MAX]; /* from's */
};

/* Remove the entry that has the new name, if the renamed entry may take its place. */
static int
replace(dfs_t *dfs, daos_handle_t th, struct move *m)
{
	const struct dfs_entry *src = &m->from.old, *dst = &m->to.old;

	/* Both names are of one inode, as an interrupted rename in two steps leaves them. Only one
	 * stays. */
	if (same_oid(src->oid, dst->oid))
		return entry_remove(slot_of(&m->to), th, dst);
	if (S_ISDIR(src->mode) == S_ISDIR(dst->mode))
		return name_drop(dfs, th, &m->change, slot_of(&m->to), dst, &m->replaced);
	if (S_ISDIR(src->mode))
		return ENOTDIR;
	/* If the file is inside the directory that it would replace, kernels say ENOTEMPTY. */
	return inode_is_below(m->from.dir, dst->oid) ? ENOTEMPTY : EISDIR;
}

static int
displace(dfs_t *dfs, daos_handle_t th, struct move *m)
{
	int rc = 0;

	if (m->flags != RENAME_EXCHANGE)
		return replace(dfs, th, m);
	if (m->from.dir != m->to.dir)
		rc = check_goes_into(dfs, th, &m->to.old, m->from.dir);
	if (rc == 0)
		rc = entry_copy_read(slot_of(&m->to), th, &m->to.old, NULL, &m->to.copy);
	return rc == 0 ? entry_remove(slot_of(&m->to), th, &m->to.old) : rc;
}

/* Read a file's inode and end, so that the transaction conflicts with any append to it. */
static int
file_guard(dfs_t *dfs, daos_handle_t th, struct dfs_entry e)
{
	struct place side;
	daos_handle_t oh;
	int rc = 0;

	if ((e.flags & E_LINK) != 0) {
		rc = place_side(dfs, e.oid, &side);
		if (rc == 0)
			rc = entry_read(side.slot, th, NULL, &e);
		place_put(dfs, &side);
	}
	if (rc != 0 || !S_ISREG(e.mode) || !entry_is_measured(&e))
		return rc;
	rc = daos_array_open_with_attr(dfs->coh, entry_array(&e), DAOS_TX_NONE, DAOS_OO_RO, 1,
				       chunk_for_new(dfs, NULL, e.chunk_size), &oh, NULL);
	if (rc != 0)
		return open_errno(rc);
	rc = dc_array_end_guard(oh, th);
	daos_array_close(oh, NULL);
	return daos_der2errno(rc);
}

/* The stat follows the transaction's reads, so it sees every change that precedes the rename. */
int
name_expect(dfs_obj_t *dir, daos_handle_t th, const char *name, const struct dfs_entry *e,
	    const struct stat *was, struct stat *st)
{
	int rc = file_guard(dir->dfs, th, *e);

	stat_ahead_forget();
	if (rc == 0)
		rc = dfs_stat(dir->dfs, dir, name, st);
	if (rc != 0)
		return rc == ENOENT ? ESTALE : rc;
	if (st->st_ino != was->st_ino ||
	    (!S_ISDIR(e->mode) &&
	     (st->st_size != was->st_size || ns_of_time(st->st_mtim) != ns_of_time(was->st_mtim))))
		return ESTALE;
	return 0;
}

static int
check_expected(dfs_t *dfs, daos_handle_t th, const struct move *m)
{
	return name_expect(m->to_dir, th, m->to.name, &m->to.old, m->expected, &(struct stat){0});
}

/* Make the entry for RENAME_WHITEOUT. overlayfs hides the name of a lower layer with the character
 * device 0, 0. */
static int
whiteout_prepare(dfs_t *dfs, struct move *m)
{
	const struct dfs_entry dir = inode_entry(m->from.dir);
	struct dfs_entry *e = &m->whiteout;

	*e = (struct dfs_entry){
	    .mode = S_IFCHR, .uid = dir.uid, .gid = dir.gid, .nlink = 1, .flags = E_EXTENDED};
	now(&e->mtime);
	e->atime = e->ctime = e->mtime;
	entry_advance(e);
	m->change.may_delay = false;
	return oid_new(dfs, project_of(dir.oid), false, OC_UNKNOWN, &e->oid);
}

/* Write the changes of a rename. The target of the first write coordinates the transaction. That
 * should be the directory's target, which has the reads. */
static int
move_write(dfs_t *dfs, daos_handle_t th, struct move *m)
{
	struct mover *from = &m->from, *to = &m->to;
	int rc = to->old.mode != 0 ? displace(dfs, th, m) : 0;

	if (rc == 0)
		rc = entry_remove(slot_of(from), th, &from->old);
	if (rc == 0)
		rc = depart(dfs, th, &m->change, from, to);
	if (rc == 0)
		rc = arrive(th, from, to);
	if (rc == 0 && m->flags == RENAME_EXCHANGE &&
	    (rc = depart(dfs, th, &m->change, to, from)) == 0)
		rc = arrive(th, to, from);
	if (rc == 0 && m->whiteout.mode != 0)
		rc = entry_insert(slot_of(from), th, &m->whiteout, NULL);
	return rc;
}

struct reading {
	struct move *m;
	daos_handle_t th;
	int rc[2]; /* of the old name and the new one */
};

static int
one_name_read(void *arg, uint32_t i)
{
	struct reading *r = arg;
	struct mover *mover = i == 0 ? &r->m->from : &r->m->to;

	r->rc[i] = name_read(&r->m->change, slot_of(mover), r->th,
			     i == 0 ? &(struct entry_more){.body = r->m->body} : NULL, &mover->old);
	return 0;
}

/* Returns the result of the old name, unless the new one could not be read. */
static int
names_read(dfs_t *dfs, struct reading *r)
{
	int rc = 0;

	if (r->m->change.conditional && !delegs_tx_is_delayed(dfs, r->th))
		rc = together(2, one_name_read, r);
	else
		for (uint32_t i = 0; i < 2 && r->rc[0] == 0; i++)
			one_name_read(r, i);
	if (rc == 0)
		rc = r->rc[0];
	return rc == 0 && r->rc[1] != ENOENT ? r->rc[1] : rc;
}

static int
move_steps(dfs_t *dfs, daos_handle_t th, struct move *m)
{
	struct mover *from = &m->from, *to = &m->to;
	bool same_dir = from->dir == to->dir;
	struct reading r = {.m = m, .th = th};
	int rc = names_read(dfs, &r);

	if (rc != 0 || (same_dir && strcmp(from->name, to->name) == 0))
		return rc == 0 && m->flags == RENAME_NOREPLACE ? EEXIST : rc;
	rc = r.rc[1];
	if (rc != 0 && m->flags == RENAME_EXCHANGE)
		return rc;
	if (rc == 0 &&
	    (m->flags == RENAME_NOREPLACE || (m->only_over_file && !S_ISREG(to->old.mode))))
		return EEXIST;
	if (m->expected != NULL && (rc = rc == 0 ? check_expected(dfs, th, m) : ESTALE) != 0)
		return rc;
	/* Two links of one file: POSIX wants nothing done. */
	if (rc == 0 && same_oid(from->old.oid, to->old.oid) && (to->old.flags & E_LINK) != 0)
		return 0;
	rc = same_dir ? 0 : check_goes_into(dfs, th, &from->old, to->dir);
	if (rc == 0)
		rc = entry_refusal(dfs, &from->old, E_PROTECTED);
	if (rc == 0 && to->old.mode != 0)
		rc = entry_refusal(dfs, &to->old, E_PROTECTED)
			 ?: inode_refusal(dfs, to->dir, E_APPEND);
	if (rc == 0)
		rc = entry_copy_read(slot_of(from), th, &from->old, m->body, &from->copy);
	if (rc == 0)
		rc = move_write(dfs, th, m);
	m->moved = rc == 0;
	return rc;
}

static int
move_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct move *m = arg;
	int rc;

	m->moved = false;
	m->to.old.mode = m->replaced.e.mode = 0;
	rc = move_steps(dfs, th, m);
	entry_copy_free(m->from.copy);
	entry_copy_free(m->to.copy);
	m->from.copy = m->to.copy = NULL;
	return rc;
}

static void
move_finish(dfs_t *dfs, const struct move *m)
{
	arrived(dfs, &m->from, &m->to);
	if (m->flags == RENAME_EXCHANGE)
		arrived(dfs, &m->to, &m->from);
	if (m->replaced.e.mode != 0)
		dropped_finish(dfs, &m->replaced);
	dir_stamp_at(dfs, m->from.dir, m->change.time_ns);
	if (m->to.dir != m->from.dir) {
		dir_stamp_at(dfs, m->to.dir, m->change.time_ns);
		dir_grown(m->to.dir);
		if (S_ISREG(m->from.e.mode))
			dir_budget_extend(m->from.dir, m->to.dir);
	}
}

int
name_promote(dfs_t *dfs, struct dfs_inode *dir, const char *name)
{
	struct dfs_inode *inode;
	struct dfs_entry e;
	int rc = inode_lookup(dfs, dir, name, NULL, &e, &inode);

	if (rc != 0)
		return rc;
	if ((e.flags & E_SMALL) != 0 && (rc = file_enter(dfs, inode, false)) == 0) {
		rc = small_promote(dfs, inode);
		small_promotion_hide(dfs, inode);
		file_leave(dfs, inode, false);
	}
	inode_put(dfs, inode);
	return rc;
}

static int
rename_if(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	  const char *new_name, unsigned int flags, const struct stat *expected,
	  bool only_over_file, struct dfs_entry ret_e[2])
{
	bool whites_out = (flags & RENAME_WHITEOUT) != 0;
	uint64_t time_ns;
	struct move *m;
	int rc = name_prepare(dfs, &parent, name);

	if (rc == 0)
		rc = name_prepare(dfs, &new_parent, new_name);
	if (rc == 0)
		rc = buffered_flush_name(parent, name);
	if (rc == 0 && (flags & RENAME_EXCHANGE) != 0)
		rc = buffered_flush_name(new_parent, new_name);
	if (rc != 0)
		return rc;
	flags &= ~RENAME_WHITEOUT;
	if (flags != 0 && flags != RENAME_NOREPLACE && (flags != RENAME_EXCHANGE || whites_out))
		return EINVAL;
	if (dfs_project_of(dfs, parent->oid) != dfs_project_of(dfs, new_parent->oid))
		return EXDEV;
	rc = may_rename(dfs, parent->inode, name, new_parent->inode, new_name, flags);
	if (rc == 0)
		rc = cont_link_refusal(new_parent->inode, new_name);
	if (rc == 0 && leaves_account(dfs, parent->inode, new_parent->inode))
		rc = name_promote(dfs, parent->inode, name);
	if (rc == 0 && flags == RENAME_EXCHANGE &&
	    leaves_account(dfs, new_parent->inode, parent->inode))
		rc = name_promote(dfs, new_parent->inode, new_name);
	if (rc != 0)
		return rc;
	m = malloc(sizeof(*m));
	if (m == NULL)
		return ENOMEM;
	m->from = (struct mover){.dir = parent->inode, .name = name};
	m->to = (struct mover){.dir = new_parent->inode, .name = new_name};
	m->flags = flags;
	m->only_over_file = only_over_file;
	m->to_dir = new_parent;
	m->expected = expected;
	m->change =
	    (struct name_change){.time_ns = dir_time_next(dfs, m->from.dir), .may_delay = true};
	time_ns = dir_time_next(dfs, m->to.dir);
	m->change.time_ns = max(m->change.time_ns, time_ns);
	m->change.conditional = m->from.dir == m->to.dir && expected == NULL;
	m->whiteout.mode = 0;
	rc = whites_out ? whiteout_prepare(dfs, m) : 0;
	if (rc == 0)
		rc = tx_run_names(dfs, move_tx, m, &m->change);
	if (rc == ENOSPC) {
		m->change.renames = true;
		rc = tx_run_names(dfs, move_tx, m, &m->change);
	}
	if (rc == 0 && m->moved)
		move_finish(dfs, m);
	ret_e[0] = m->from.old;
	ret_e[1] = same_oid(m->from.old.oid, m->to.old.oid) ? (struct dfs_entry){0} : m->to.old;
	free(m);
	return rc;
}

int
dfs_rename(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	   const char *new_name, unsigned int flags, struct dfs_entry ret_e[2])
{
	return rename_if(dfs, parent, name, new_parent, new_name, flags, NULL, false, ret_e);
}

int
dfs_replace(dfs_t *dfs, dfs_obj_t *parent, const char *name, const char *new_name,
	    const struct stat *expected)
{
	struct dfs_entry e[2];

	return rename_if(dfs, parent, name, parent, new_name, 0, expected, false, e);
}

int
dfs_move(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	 const char *new_name, daos_obj_id_t *oid)
{
	struct dfs_entry e[2];
	int rc = dfs_rename(dfs, parent, name, new_parent, new_name, 0, e);

	if (rc == 0 && oid != NULL)
		*oid = e[1].mode != 0 && !S_ISLNK(e[1].mode) ? e[1].oid : (daos_obj_id_t){0};
	return rc;
}

int
dfs_move_exclusive(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		   const char *new_name)
{
	struct dfs_entry e[2];

	return dfs_rename(dfs, parent, name, new_parent, new_name, RENAME_NOREPLACE, e);
}

int
dfs_move_over_file(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		   const char *new_name)
{
	struct dfs_entry e[2];

	return rename_if(dfs, parent, name, new_parent, new_name, 0, NULL, true, e);
}

int
dfs_exchange(dfs_t *dfs, dfs_obj_t *parent1, const char *name1, dfs_obj_t *parent2,
	     const char *name2)
{
	struct dfs_entry e[2];

	return dfs_rename(dfs, parent1, name1, parent2, name2, RENAME_EXCHANGE, e);
}

/* --- hard links --- */

struct linking {
	struct dfs_inode *inode;
	struct mover to; /* with the inode before and after */
	struct name_change change;
	uint8_t *body;     /* NULL: the inode is not expected to move */
	struct place from; /* of the last attempt, whose conditions refer to it */
};

static int
link_write(struct slot s, daos_handle_t th, const struct dfs_entry *inode)
{
	const struct dfs_entry link = {
	    .oid = inode->oid, .mode = inode->mode & S_IFMT, .flags = E_EXTENDED | E_LINK};

	return entry_insert(s, th, &link, NULL);
}

/* Move an inode from the entry of its first name to its side object, which happens when it gets a
 * second name. */
static int
inode_move_aside(dfs_t *dfs, daos_handle_t th, const struct place *p, struct linking *l)
{
	struct mover *m = &l->to;
	struct entry_copy *copy = NULL;
	struct place side;
	bool opened;
	int rc = place_side(dfs, m->e.oid, &side);

	if (rc == 0)
		rc = entry_copy_read(p->slot, th, &m->old, l->body, &copy);
	if (rc == 0)
		rc = inode_leaves(dfs, th, &l->change, p->slot, &m->old, &opened);
	if (rc == 0 && opened)
		rc = opened_record(copy, &m->e, p->slot);
	if (rc == 0)
		rc = trace_drop(th, &m->e, p->slot) ?: entry_copy_write(copy, &m->e, side.slot, th);
	if (rc == 0)
		rc = entry_remove(p->slot, th, &m->old);
	if (rc == 0)
		rc = link_write(p->slot, th, &m->e);
	entry_copy_free(copy);
	place_put(dfs, &side);
	return rc;
}

/* An unnamed file moves into the entry of its first name. Its users stay at its home. */
static int
orphan_name(dfs_t *dfs, daos_handle_t th, struct linking *l)
{
	struct mover *m = &l->to;
	int rc = (m->old.flags & E_LINKABLE) != 0 ? side_change_begin(dfs, th, &l->change, &m->old)
						  : ENOENT;

	m->copy = NULL;
	m->e.flags = (m->e.flags & ~E_LINKABLE) | E_OPENED;
	if (rc == 0)
		rc = entry_copy_read(l->from.slot, th, &m->old, l->body, &m->copy);
	if (rc == 0)
		rc = entry_remove(l->from.slot, th, &m->old);
	if (rc == 0)
		rc = forward_write(dfs, th, &m->e, m->dir, m->name);
	if (rc == 0)
		rc = arrive(th, m, m);
	entry_copy_free(m->copy);
	return rc;
}

/* Read the inode that gets a new name. The first attempt expects it where it was last seen, so the
 * cache can answer. */
static int
link_source_read(dfs_t *dfs, daos_handle_t th, struct linking *l)
{
	struct entry_more more = {.body = l->body};
	struct dfs_entry *e = &l->to.old;
	int rc;

	place_put(dfs, &l->from);
	if (l->change.expected_nr > 0 && place_last(dfs, l->inode, &l->from) == 0) {
		if (l->from.at == AT_NAME) {
			rc = name_read(&l->change, l->from.slot, th, &more, e);
			return rc == 0 && (!same_oid(e->oid, l->inode->oid) ||
					   (e->flags & E_LINK) != 0)
				   ? ENOENT
				   : rc;
		}
		if (l->from.at == AT_SIDE && side_expect(dfs, &l->change, l->inode->oid, 1, e))
			return 0;
		place_put(dfs, &l->from);
	}
	return inode_read(dfs, l->inode, th, &more, e, &l->from);
}

static int
link_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct linking *l = arg;
	struct mover *m = &l->to;
	const struct place *p = &l->from;
	int rc = name_read(&l->change, slot_of(m), th, NULL, &m->e);

	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	rc = dir_there(dfs, th, m->dir);
	if (rc == 0)
		rc = link_source_read(dfs, th, l) ?: entry_refusal(dfs, &m->old, E_PROTECTED);
	if (rc != 0)
		return rc;
	m->e = m->old;
	m->e.nlink++;
	m->e.flags |= E_SIDE;
	m->e.ctime = ctime_next(&m->e);
	entry_advance(&m->e);
	if (p->at == AT_ORPHAN)
		return orphan_name(dfs, th, l);
	rc = m->e.nlink > NLINK_MAX ? EMLINK : link_write(slot_of(m), th, &m->e);
	if (rc == 0 && p->at == AT_NAME)
		rc = inode_move_aside(dfs, th, p, l);
	else if (rc == 0 && (rc = side_change_begin(dfs, th, &l->change, &m->old)) == 0)
		rc = entry_insert(p->slot, th, &m->e, NULL);
	return rc;
}

/* Is the file in the same project as the directory? Its present directory counts too, because a
 * file that the checker has named lies outside the project that it is charged to. */
static bool
is_in_project(const struct dfs_inode *inode, daos_obj_id_t dir)
{
	const uint32_t project = dfs_project_of(inode->dfs, dir);
	bool yes;

	if (dfs_project_of(inode->dfs, inode->oid) == project)
		return true;
	inode_lock(inode);
	yes = inode->dir != NULL && dfs_project_of(inode->dfs, inode->dir->oid) == project;
	inode_unlock(inode);
	return yes;
}

int
dfs_link(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name)
{
	struct linking l = {.inode = obj->inode, .to = {.name = name}};
	struct sighting seen = {.at = AT_SIDE, .name = name, .own = true};
	int rc = name_prepare(dfs, &parent, name);

	if (rc == 0)
		rc = buffered_flush(obj);
	if (rc == 0 && S_ISDIR(obj->mode))
		rc = EPERM;
	if (rc == 0 && !is_in_project(obj->inode, parent->oid))
		rc = EXDEV;
	if (rc == 0)
		rc = may_link(dfs, obj->inode, parent->inode, name)
			 ?: cont_link_refusal(parent->inode, name);
	/* Move the data of a small file to an array first. In the entry, it would count for another
	 * project. */
	if (rc == 0 &&
	    (inode_entry(obj->inode).flags & (E_LINKABLE | E_SMALL)) == (E_LINKABLE | E_SMALL) &&
	    project_of(obj->oid) != project_of(parent->oid) &&
	    (rc = file_enter(dfs, obj->inode, false)) == 0) {
		rc = small_promote(dfs, obj->inode);
		small_promotion_hide(dfs, obj->inode);
		file_leave(dfs, obj->inode, false);
	}
	if (rc != 0)
		return rc;
	seen.dir = l.to.dir = parent->inode;
	seen.began_ns = mono_ns();
	l.change = (struct name_change){.time_ns = dir_time_next(dfs, l.to.dir), .may_delay = true};
	l.change.dir_tag = file_tag(parent->oid); /* the first name's entry changes too */
	l.change.conditional = true;
	if (inode_entry(l.inode).nlink <= 1)
		l.body = malloc(DFS_SMALL_MAX);
	rc = tx_run_names(dfs, link_tx, &l, &l.change);
	if (l.from.at == AT_ORPHAN)
		seen.at = AT_NAME;
	place_put(dfs, &l.from);
	free(l.body);
	if (rc != 0)
		return rc;
	inode_note(dfs, l.inode, &l.to.e, &l.to.old, &seen);
	dir_stamp_at(dfs, l.to.dir, l.change.time_ns);
	dir_grown(l.to.dir);
	return 0;
}
