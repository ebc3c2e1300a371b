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
	NEWS_MIN = 3,        /* different times that show that a directory keeps changing */
	CHANGING_MS = 1000,  /* after the last of them */
	LOOK_AGAIN_MS = 250, /* while the time runs ahead */
	FORGET_MS = 10000,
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

static bool
time_runs_ahead(const struct cached *dir)
{
	const struct looks *l = &dir->looks;

	return l->request_nr > REQUESTS_MAX && l->news_nr >= NEWS_MIN &&
	       l->looked_ns < l->news_ns + CHANGING_MS * MS_NS &&
	       mono_ns() < l->looked_ns + LOOK_AGAIN_MS * MS_NS;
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

/* A wide directory lacks a delegation only while others may be changing it, so it needs no look.
 * Their clocks may be ahead of this one. Returns 0 if the servers have to be asked. */
static uint64_t
ahead_get(struct delegs *r, struct dfs_inode *dir, uint32_t group_nr, bool announced)
{
	uint32_t serial = (uint32_t)inode_entry(dir).serial;
	uint64_t now_ns, ahead_ns = 0;
	struct cached *c;

	delegs_lock(r);
	now_ns = mono_ns();
	c = cached_find(r, dir->oid, false);
	if (c != NULL) {
		struct looks *l = &c->looks;

		if (l->serial != serial || now_ns > l->wanted_ns + FORGET_MS * MS_NS)
			*l = (struct looks){.serial = serial, .news_ns = now_ns};
		l->wanted_ns = now_ns;
		l->request_nr = min(l->request_nr + group_nr, UINT16_MAX);
		if (announced ? l->request_nr > REQUESTS_MAX : time_runs_ahead(c))
			ahead_ns = max(dc_clock_ns(true), l->found_ns + (now_ns - l->news_ns));
	}
	delegs_unlock(r);
	return ahead_ns;
}

int
delegs_stamp(struct dfs_inode *dir, bool exact, struct measure *m)
{
	struct delegs *r = dir->dfs->delegs;
	uint32_t group_nr = 1;
	bool announced;
	int rc = r != NULL ? covered_get(r, dir, &m->changed) : DELEGS_MISS;

	if (r == NULL || rc != DELEGS_MISS || dir->dfs->epoch != 0)
		return rc;
	dir_call(dir, DAOS_TX_NONE, groups_count, &group_nr);
	announced = group_nr > 1 && dc_dirs_enabled(dir->dfs->coh);
	if (deleg_obtain(slot_in(dir, ""), announced ? WANT_ALL : WANT_TIME) ||
	    (group_nr == 1 && deleg_obtain(slot_in(dir, ""), WANT_PART)))
		return covered_get(r, dir, &m->changed);
	m->ahead_ns = exact ? 0 : ahead_get(r, dir, group_nr, announced);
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

static void
look_note(struct cached *c, uint64_t ns)
{
	struct looks *l = &c->looks;

	l->looked_ns = mono_ns();
	if (l->looked_ns > l->news_ns + CHANGING_MS * MS_NS)
		l->news_nr = 0;
	if (ns <= max(l->found_ns, c->stamp_ns)) /* the mount knows the changes of its own node */
		return;
	l->found_ns = ns;
	l->news_ns = l->looked_ns;
	l->news_nr += l->news_nr < NEWS_MIN;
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
		look_note(c, ns);
	delegs_unlock(r);
}
