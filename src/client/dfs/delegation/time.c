/*
 * The time of a directory. The kernel asks for it with every check of permissions, so it has to be
 * cheap, and it must never lag: programs compare it to see whether the names have changed.
 *
 * A delegation covers it while nobody else changes names. Otherwise the mount asks the servers. If
 * that has cost too much, and the directory is still changing, the mount shows the present instead.
 */
#include "client/dfs/delegation/table.h"

enum {
	REQUESTS_MAX = 64,
	REQUEST_NS = 2000000, /* a slower look counts as several requests */
	CHANGES_MIN = 3,      /* that show that a directory keeps changing */
	WINDOW_MIN_NS = 50000000,
	WINDOW_MAX_NS = 1000000000,
};

struct cached *
time_find(struct delegs *r, daos_obj_id_t dir)
{
	struct cached *c = cached_find(r, dir, false);

	if (deleg_holds(r, c))
		return c;
	c = part_find(r, dir, "");
	return deleg_holds(r, c) ? c : NULL;
}

/* The grant would have named a time that is not stored yet. */
static int
covered_get(struct delegs *r, struct dfs_inode *dir, uint64_t *ret_ns)
{
	uint64_t asked_ns;
	struct cached *c;
	bool known;
	int rc;

	delegs_lock(r);
	c = time_find(r, dir->oid);
	known = c != NULL && c->stamp_known;
	if (c != NULL) {
		*ret_ns = c->stamp_ns;
		cached_use(r, c);
	}
	delegs_unlock(r);
	if (c == NULL || known)
		return known ? 0 : DELEGS_MISS;
	asked_ns = mono_ns();
	rc = dir_stamps_read(dir->dfs, dir->oid, ret_ns);
	if (rc == 0)
		delegs_stamp_note(dir, *ret_ns, asked_ns);
	return rc;
}

static int
groups_count(const struct dir_objects *objects, void *arg)
{
	*(uint32_t *)arg = dir_group_nr(objects->oids[objects->nr - 1]);
	return 0;
}

/* The clocks of others may be ahead of this one. Returns 0 if the servers have to be asked. */
static uint64_t
ahead_get(struct delegs *r, struct dfs_inode *dir, uint32_t group_nr)
{
	uint32_t serial = (uint32_t)inode_entry(dir).serial;
	uint64_t now_ns, ahead_ns = 0;
	struct cached *c;

	delegs_lock(r);
	now_ns = mono_ns();
	c = cached_find(r, dir->oid, false);
	if (c != NULL) {
		struct looks *l = &c->looks;

		if (l->serial != serial)
			*l = (struct looks){.serial = serial, .found_ns = l->found_ns};
		l->wide = group_nr > 1;
		l->request_nr = min(l->request_nr + group_nr, UINT8_MAX);
		if (l->request_nr > REQUESTS_MAX && (l->wide || l->change_nr >= CHANGES_MIN) &&
		    now_ns < l->changed_ns + l->window_ns)
			ahead_ns = max(dc_clock_ns(true), l->found_ns + (now_ns - l->changed_ns));
	}
	delegs_unlock(r);
	return ahead_ns;
}

int
delegs_stamp(struct dfs_inode *dir, bool exact, struct measure *m)
{
	struct delegs *r = dir->dfs->delegs;
	uint32_t group_nr = 1;
	int rc = r != NULL ? covered_get(r, dir, &m->changed) : DELEGS_MISS;

	if (r == NULL || rc != DELEGS_MISS || dir->dfs->epoch != 0)
		return rc;
	dir_call(dir, DAOS_TX_NONE, groups_count, &group_nr);
	if (deleg_obtain(slot_in(dir, ""), group_nr > 1 ? WANT_ALL : WANT_TIME) ||
	    deleg_obtain(slot_in(dir, ""), WANT_PART))
		return covered_get(r, dir, &m->changed);
	m->ahead_ns = exact ? 0 : ahead_get(r, dir, group_nr);
	return m->ahead_ns != 0 ? 0 : DELEGS_MISS;
}

static void
stamp_note(struct delegs *r, struct cached *c, uint64_t ns, uint64_t asked_ns)
{
	if (deleg_holds(r, c) &&
	    asked_ns > c->known_ns + (r->dfs->delegates ? 0 : STAMP_LATE_MS * MS_NS)) {
		c->stamp_ns = max(c->stamp_ns, ns);
		c->stamp_known = true;
	} else if (c != NULL && asked_ns == 0) {
		c->stamp_ns = max(c->stamp_ns, ns);
	}
}

/* The window follows the pauses between the changes, so that it ends soon after a busy job. */
static void
change_note(struct looks *l, uint64_t ns, uint64_t changed_ns, bool was_idle)
{
	uint64_t pause_ns = changed_ns - min(l->changed_ns, changed_ns);

	if (pause_ns > WINDOW_MAX_NS)
		l->change_nr = l->request_nr = l->window_ns = 0;
	else
		l->window_ns = max(l->window_ns / 8 * 7, was_idle ? 2 * pause_ns : 0);
	l->window_ns = min(max(l->window_ns, WINDOW_MIN_NS), WINDOW_MAX_NS);
	l->change_nr += l->change_nr < CHANGES_MIN;
	l->found_ns = ns;
	l->changed_ns = changed_ns;
}

/* A change that a look finds was made after the last one, whatever the changer's clock says. */
static void
look_note(struct cached *c, uint64_t ns, uint64_t asked_ns)
{
	uint64_t now_ns = mono_ns(), wall_ns = dc_clock_ns(true);
	struct looks *l = &c->looks;
	bool changed = ns > max(l->found_ns, c->stamp_ns);

	if (changed)
		change_note(l, ns, now_ns - min(wall_ns - min(ns, wall_ns), now_ns - l->looked_ns),
			    l->idle);
	l->request_nr = min(l->request_nr + (now_ns - asked_ns) / REQUEST_NS, UINT8_MAX);
	l->idle = !changed;
	l->looked_ns = asked_ns;
}

/* This node's changes hide those of others from a look, and spare one at every group. */
static bool
own_change_counts(const struct looks *l)
{
	return l->wide || (l->change_nr > 0 && mono_ns() < l->changed_ns + WINDOW_MAX_NS);
}

bool
delegs_has_delayed(struct dfs_inode *dir)
{
	struct delegs *r = dir->dfs->delegs;
	const struct cached *c;
	bool delayed;

	delegs_lock(r);
	c = cached_find(r, dir->oid, false);
	delayed = c == NULL || c->seq != 0;
	delegs_unlock(r);
	return delayed;
}

void
delegs_stamp_note(struct dfs_inode *dir, uint64_t ns, uint64_t asked_ns)
{
	struct delegs *r = dir->dfs->delegs;
	struct cached *c;

	if (r == NULL)
		return;
	delegs_lock(r);
	c = cached_find(r, dir->oid, false);
	stamp_note(r, c, ns, asked_ns);
	stamp_note(r, part_find(r, dir->oid, ""), ns, asked_ns);
	if (c != NULL && asked_ns != 0)
		look_note(c, ns, asked_ns);
	else if (c != NULL && own_change_counts(&c->looks))
		change_note(&c->looks, max(ns, c->looks.found_ns), mono_ns(), true);
	delegs_unlock(r);
}
