/*
 * Locks between mounts.
 *
 * The locks of a file are a value in its inode's entry, changed by compare and swap. They therefore
 * follow the file through renames, and survive the failures that its directory survives. A lock
 * names its holder's session. A client that meets a lock asks the management service whether the
 * holder is alive. If not, it has the session fenced, and then removes all of its locks.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"
#include "proto/session.h"

enum { LOCKS_MAX = 16384, RECORD_EXCLUSIVE = 1, RECORD_FLOCK = 2, RECORD_CLOSING = 4 };

/* As stored, little-endian. */
struct record {
	uint64_t client; /* dc_session_get() */
	uint64_t mount;
	uint64_t first, last;
	uint32_t pid, flags;
};
static_assert(sizeof(struct record) == 40, "format");

static struct dfs_range_lock
lock_of(const struct record *r)
{
	return (struct dfs_range_lock){.first = le64toh(r->first),
				       .last = le64toh(r->last),
				       .pid = le32toh(r->pid),
				       .exclusive = (le32toh(r->flags) & RECORD_EXCLUSIVE) != 0,
				       .is_flock = (le32toh(r->flags) & RECORD_FLOCK) != 0,
				       .closing = (le32toh(r->flags) & RECORD_CLOSING) != 0};
}

static struct record
record_of(const struct dfs_range_lock *l, uint64_t client, uint64_t mount)
{
	return (struct record){.client = htole64(client),
			       .mount = htole64(mount),
			       .first = htole64(l->first),
			       .last = htole64(l->last),
			       .pid = htole32(l->pid),
			       .flags = htole32((l->exclusive ? RECORD_EXCLUSIVE : 0) |
						(l->is_flock ? RECORD_FLOCK : 0) |
						(l->closing ? RECORD_CLOSING : 0))};
}

struct locking {
	dfs_obj_t *obj;
	struct dfs_locks own;
	const struct dfs_range_lock *wanted;
	bool takes;             /* else it only asks, and fences nobody */
	struct record *records; /* those of other holders, then this one's */
	uint32_t record_nr;
	struct dfs_range_lock other; /* the lock that is in the way */
};

/* mount NULL: those of all mounts. */
static void
records_drop(struct locking *l, uint64_t client, const uint64_t *mount)
{
	uint32_t kept = 0;

	for (const struct record *r = l->records; r != NULL && r < l->records + l->record_nr; r++)
		if (le64toh(r->client) != client || (mount != NULL && le64toh(r->mount) != *mount))
			l->records[kept++] = *r;
	l->record_nr = kept;
}

/* EAGAIN: the holder is alive. */
static int
holder_remove(dfs_t *dfs, struct locking *l, uint64_t client)
{
	uint32_t silent_ms = 0;
	int rc = daos_der2errno(dc_cont_silence(dfs->coh, client, &silent_ms));

	if (rc == 0 && silent_ms < SESSION_SILENT_MS)
		return EAGAIN;
	if (rc == 0 && l->takes)
		rc = daos_der2errno(dc_session_fence(dfs->coh, client, false));
	if (rc == 0)
		records_drop(l, client, NULL);
	return rc == EBUSY ? EAGAIN : rc;
}

/* Read the locks of others, among whom are this mount's former sessions. EAGAIN: a live one holds a
 * lock that conflicts with l->wanted. */
static int
others_read(dfs_t *dfs, const struct dfs_entry *e, struct slot s, struct locking *l)
{
	struct value v = {.akey = LOCKS_AKEY};
	int rc = (e->flags & E_LOCKS) != 0 ? entry_value_read(s, DAOS_TX_NONE, &v) : 0;

	free(l->records);
	l->records = v.buf;
	l->record_nr = rc == 0 ? v.len / sizeof(struct record) : 0;
	records_drop(l, l->own.session, &dfs->id);
	for (uint32_t i = 0; rc == 0 && l->wanted != NULL && i < l->record_nr;) {
		uint64_t client = le64toh(l->records[i].client);

		l->other = lock_of(&l->records[i++]);
		if (!dfs_locks_conflict(&l->other, l->wanted))
			continue;
		rc = holder_remove(dfs, l, client);
		i = 0;
	}
	return rc;
}

static int
set_fn(struct edit *ed, void *arg)
{
	struct locking *l = arg;
	struct record *all;
	int rc = others_read(ed->dfs, &ed->e, ed->slot, l);

	if (rc != 0)
		return rc;
	if (l->wanted != NULL && l->record_nr + l->own.nr > LOCKS_MAX)
		return ENOLCK;
	if (l->own.nr == 0 && (ed->e.flags & E_LOCKS) == 0)
		return EDIT_NOTHING;
	all = reallocarray(l->records, l->record_nr + l->own.nr + 1, sizeof(*all));
	if (all == NULL)
		return ENOLCK;
	l->records = all;
	for (uint32_t i = 0; i < l->own.nr; i++)
		all[l->record_nr++] = record_of(&l->own.v[i], l->own.session, ed->dfs->id);
	ed->more.values[0] = (struct value){LOCKS_AKEY, all, l->record_nr * sizeof(*all)};
	ed->more.value_nr = 1;
	ed->e.flags = l->record_nr > 0 ? ed->e.flags | E_LOCKS : ed->e.flags & ~E_LOCKS;
	return 0;
}

static int
set_bound(void *arg)
{
	struct locking *l = arg;

	return inode_edit(l->obj->dfs, l->obj->inode, 0, set_fn, l);
}

int
dfs_locks_set(dfs_obj_t *obj, const struct dfs_locks *locks, const struct dfs_range_lock *wanted,
	      struct dfs_range_lock *ret_other)
{
	struct locking l = {.obj = obj, .own = *locks, .wanted = wanted, .takes = true};
	/* A locked file must outlive its name, or a second locker would not meet the first. */
	int rc = wanted != NULL ? file_register(obj->dfs, obj->inode, true, NULL) : 0;

	if (rc == 0)
		rc = dc_session_run(locks->session, set_bound, &l);
	free(l.records);
	if (ret_other != NULL)
		*ret_other = l.other;
	return no_room(rc) || rc < 0 ? ENOLCK : rc;
}

int
dfs_lock_test(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted,
	      struct dfs_range_lock *ret_other)
{
	struct locking l = {.own.session = session, .wanted = wanted};
	struct dfs_entry e;
	struct place p;
	int rc;

	if (obj->dfs->epoch != 0)
		return 0; /* nobody holds what a snapshot has stored */
	rc = inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, NULL, &e, &p);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = others_read(obj->dfs, &e, p.slot, &l);
	place_put(obj->dfs, &p);
	free(l.records);
	*ret_other = l.other;
	return rc;
}
