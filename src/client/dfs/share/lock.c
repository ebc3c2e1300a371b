/*
 * Locks between mounts.
 *
 * The locks of a file are a value in its inode's entry, changed by compare and swap. They therefore
 * follow the file through renames, and survive the failures that its directory survives. A lock
 * names its holder's container handle and node. A client that meets a lock asks the management
 * service whether the holder is alive, and removes all of its locks if not.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

enum { LOCKS_MAX = 16384, RECORD_EXCLUSIVE = 1, RECORD_FLOCK = 2 };

/* As stored, little-endian. */
struct record {
	uint64_t client; /* dc_cont_token() */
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
				       .is_flock = (le32toh(r->flags) & RECORD_FLOCK) != 0};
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
						(l->is_flock ? RECORD_FLOCK : 0))};
}

struct locking {
	const struct dfs_range_lock *locks, *wanted;
	uint32_t nr;
	uint64_t client;
	struct record *records; /* those of other mounts, then this mount's */
	uint32_t record_nr;
	struct dfs_range_lock other; /* the lock that is in the way */
};

static void
records_drop(struct locking *l, bool (*match)(const struct record *r, uint64_t id), uint64_t id)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < l->record_nr; i++)
		if (!match(&l->records[i], id))
			l->records[kept++] = l->records[i];
	l->record_nr = kept;
}

static bool
of_mount(const struct record *r, uint64_t id)
{
	return le64toh(r->mount) == id;
}

static bool
of_client(const struct record *r, uint64_t id)
{
	return le64toh(r->client) == id;
}

/* Read the locks of other mounts. EAGAIN: a live one holds a lock that conflicts with l->wanted. */
static int
others_read(dfs_t *dfs, const struct dfs_entry *e, struct slot s, struct locking *l)
{
	struct value v = {.akey = LOCKS_AKEY};
	int rc = (e->flags & E_LOCKS) != 0 ? entry_value_read(s, DAOS_TX_NONE, &v) : 0;

	free(l->records);
	l->records = v.buf;
	l->record_nr = rc == 0 ? v.len / sizeof(struct record) : 0;
	records_drop(l, of_mount, dfs->id);
	for (uint32_t i = 0; rc == 0 && l->wanted != NULL && i < l->record_nr;) {
		uint64_t client = le64toh(l->records[i].client);
		uint32_t silent_ms = 0;

		l->other = lock_of(&l->records[i++]);
		if (!dfs_locks_conflict(&l->other, l->wanted))
			continue;
		rc = daos_der2errno(dc_cont_silence(dfs->coh, client, &silent_ms));
		if (rc == 0 && silent_ms < DFS_SILENT_MS)
			rc = EAGAIN;
		records_drop(l, of_client, client);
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
	if (l->wanted != NULL && l->record_nr + l->nr > LOCKS_MAX)
		return ENOLCK;
	if (l->nr == 0 && (ed->e.flags & E_LOCKS) == 0)
		return EDIT_NOTHING;
	all = reallocarray(l->records, l->record_nr + l->nr + 1, sizeof(*all));
	if (all == NULL)
		return ENOLCK;
	l->records = all;
	for (uint32_t i = 0; i < l->nr; i++)
		all[l->record_nr++] = record_of(&l->locks[i], l->client, ed->dfs->id);
	ed->more.values[0] = (struct value){LOCKS_AKEY, all, l->record_nr * sizeof(*all)};
	ed->more.value_nr = 1;
	ed->e.flags = l->record_nr > 0 ? ed->e.flags | E_LOCKS : ed->e.flags & ~E_LOCKS;
	return 0;
}

int
dfs_locks_set(dfs_obj_t *obj, const struct dfs_range_lock *locks, uint32_t nr,
	      const struct dfs_range_lock *wanted)
{
	struct locking l = {.locks = locks, .nr = nr, .wanted = wanted};
	dfs_t *dfs = obj->dfs;
	int rc = daos_der2errno(dc_cont_token(dfs->coh, &l.client));

	/* A locked file must outlive its name, or a second locker would not meet the first. */
	if (rc == 0 && wanted != NULL)
		rc = file_register(dfs, obj->inode, true, NULL);
	if (rc == 0)
		rc = inode_edit(dfs, obj->inode, 0, set_fn, &l);
	free(l.records);
	return rc == ENOSPC ? ENOLCK : rc;
}

int
dfs_lock_test(dfs_obj_t *obj, const struct dfs_range_lock *wanted, struct dfs_range_lock *ret_other)
{
	struct locking l = {.wanted = wanted};
	struct dfs_entry e;
	struct place p;
	int rc = inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, NULL, &e, &p);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = others_read(obj->dfs, &e, p.slot, &l);
	place_put(obj->dfs, &p);
	free(l.records);
	*ret_other = l.other;
	return rc;
}
