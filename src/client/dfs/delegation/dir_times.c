/*
 * The modification time of a directory.
 *
 * A directory's object changes with every attribute and every small write of its files. A request
 * that changes a name therefore carries a time, at most once in 4 ms, and the name's group stores
 * it in the directory's header. The directory's time is the latest of its groups.
 *
 * For a directory of more than DIR_GROUPS_MAX groups, the client writes the time into the side
 * object instead, without waiting. A stored time is called a stamp. The side object has several, so
 * that the writers do not conflict. A directory without E_HEADER may also still have its time
 * there.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/delegation/delegation.h"

enum { TICK_NS = 4000000, STAMPS_MAX = 64 };

struct stamp {
	daos_handle_t coh, super_oh;
	daos_obj_id_t object; /* dir_stamp_object() */
	uint32_t idx;
	uint64_t ns;
};

static uint32_t
stamp_nr(daos_obj_id_t dir)
{
	uint32_t groups = (dir.hi >> OID_FMT_META_SHIFT) & OID_FMT_META_MAX;

	return groups == 0 ? 1 : groups < STAMPS_MAX ? groups : STAMPS_MAX;
}

daos_obj_id_t
dir_stamp_object(const dfs_t *dfs, daos_obj_id_t dir)
{
	return dir_groups_store_time(dir) ? dir_header_oid(dir) : side_oid(dfs->super_oid, dir);
}

enum stamp_op { STAMP_READ, STAMP_WRITE, STAMP_WRITE_UNLESS_PUNCHED };

static int
stamp_io(daos_obj_id_t object, daos_handle_t oh, daos_handle_t th, uint32_t idx, uint64_t *ns,
	 enum stamp_op op)
{
	uint64_t stored = htole64(*ns);
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(stored), .iod_nr = 1};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_key_t dkey;
	struct dir_key header_key;
	char key[16];
	int rc;

	if (oid_is_dir_header(object))
		dkey = dir_key_make(&header_key, DIR_KEY_TIME, idx);
	else
		d_iov_set(&dkey, key, snprintf(key, sizeof(key), "t%u", idx));
	d_iov_set(&iod.iod_name, DIR_TIME_AKEY, strlen(DIR_TIME_AKEY));
	d_iov_set(&iov, &stored, sizeof(stored));
	if (op != STAMP_READ)
		return daos_obj_update(oh, th, op == STAMP_WRITE ? 0 : DAOS_COND_NOT_PUNCHED, &dkey,
				       1, &iod, &sgl, NULL);
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	*ns = le64toh(stored);
	return rc;
}

int
dir_stamp_write(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, daos_obj_id_t object, uint64_t ns)
{
	enum stamp_op op = daos_handle_is_valid(th) ? STAMP_WRITE : STAMP_WRITE_UNLESS_PUNCHED;

	return daos_der2errno(stamp_io(object, oh, th, dfs->id % stamp_nr(object), &ns, op));
}

/* Call this when the servers say that the directory was removed. Has a rollback brought it back
 * since? */
static bool
is_restored(const struct stamp *s, daos_handle_t oh)
{
	struct timespec changed;
	uint64_t rollback_ns;
	daos_epoch_t epoch;
	bool empty;

	if (dir_is_empty(oh, DAOS_TX_NONE, &empty) == 0 && !empty)
		return true;
	return rollback_time_read(s->super_oh, &rollback_ns) == 0 && rollback_ns != 0 &&
	       daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &epoch, NULL) == 0 &&
	       (epoch == 0 ||
		(daos_hlc2timespec(epoch, &changed) == 0 && ns_of_time(changed) < rollback_ns));
}

/* Store a stamp, and free it. The condition keeps a late stamp out of a removed directory. */
static int
stamp_job(void *arg)
{
	struct stamp *s = arg;
	daos_handle_t oh;
	int rc = daos_obj_open(s->coh, s->object, DAOS_OO_RW, &oh, NULL);

	if (rc == 0) {
		rc = stamp_io(s->object, oh, DAOS_TX_NONE, s->idx, &s->ns,
			      STAMP_WRITE_UNLESS_PUNCHED);
		if (rc == -DER_NONEXIST && is_restored(s, oh))
			rc = stamp_io(s->object, oh, DAOS_TX_NONE, s->idx, &s->ns, STAMP_WRITE);
		daos_obj_close(oh, NULL);
	}
	free(s);
	return rc;
}

static struct stamp *
stamp_new(const dfs_t *dfs, const struct dfs_inode *dir, uint64_t ns)
{
	struct stamp *s = malloc(sizeof(*s));

	if (s != NULL)
		*s = (struct stamp){.coh = dfs->coh,
				    .super_oh = dfs->super_oh,
				    .object = dir_stamp_object(dfs, dir->oid),
				    .idx = dfs->id % stamp_nr(dir->oid),
				    .ns = ns};
	return s;
}

uint64_t
dir_time_next(dfs_t *dfs, struct dfs_inode *dir)
{
	const struct measure *m = &dir->measure;
	uint64_t ns = dc_clock_ns(true);
	bool due;

	inode_lock(dir);
	due = dfs->serves || dfs->helps || m->told || m->changed <= dir->e.obj_hlc ||
	      ns - m->changed >= TICK_NS;
	if ((dir->e.flags & E_STAMPED) != 0)
		ns = max(ns, max(m->changed, dir->e.obj_hlc) + 1);
	inode_unlock(dir);
	return due ? ns : 0;
}

void
dir_stamp_at(dfs_t *dfs, struct dfs_inode *dir, uint64_t ns)
{
	struct stamp *s;

	if (ns == 0)
		return;
	inode_lock(dir);
	if ((dir->e.flags & E_STAMPED) != 0) {
		ns = max(ns, dir->measure.changed);
		dir->measure = (struct measure){.changed = ns};
	}
	inode_unlock(dir);
	delegs_stamp_note(dir, ns, 0);
	if (!dfs->serves && !dfs->helps && !dir_groups_store_time(dir->oid) &&
	    (s = stamp_new(dfs, dir, ns)) != NULL)
		later_run(stamp_job, s);
}

void
dir_stamp(dfs_t *dfs, struct dfs_inode *dir)
{
	uint64_t ns = dir_time_next(dfs, dir);
	struct stamp *s;

	dir_stamp_at(dfs, dir, ns);
	if (ns != 0 && dir_groups_store_time(dir->oid) && (s = stamp_new(dfs, dir, ns)) != NULL)
		stamp_job(s);
}

void
dfs_dir_changed(dfs_obj_t *dir, uint64_t ns)
{
	dir_stamp_at(dir->dfs, dir->inode, ns);
}

/* Do the servers have this time already? The mount checks that because, without the delegation, its
 * write could replace the later time of another client's change. */
static bool
time_is_stored(struct dfs_inode *dir, uint64_t ns)
{
	uint64_t stored_ns;

	return dir_groups_store_time(dir->oid) &&
	       dir_stamps_read(dir->dfs, dir->oid, &stored_ns) == 0 && stored_ns >= ns;
}

void
dir_time_store(struct dfs_inode *dir, bool exclusive)
{
	struct stamp *s;
	uint64_t ns;
	bool due;

	/* The groups store the time with each direct change, so only delayed ones leave work
	 * here. */
	if (dir_groups_store_time(dir->oid) && !delegs_delays(dir->dfs))
		return;
	inode_lock(dir);
	ns = dir->measure.changed;
	due = (dir->e.flags & E_STAMPED) != 0 && !dir->gone && ns > dir->e.obj_hlc;
	inode_unlock(dir);
	if (due && !delegs_stamp_delay(dir, ns) && (exclusive || !time_is_stored(dir, ns)) &&
	    (s = stamp_new(dir->dfs, dir, ns)) != NULL)
		stamp_job(s);
}

void
dfs_dir_store_time(dfs_obj_t *dir)
{
	dir_time_store(dir->inode, false);
}

bool
dfs_dir_time_is_noted(dfs_obj_t *dir)
{
	return dir_groups_store_time(dir->oid);
}

/* A read of all stamps of a directory, which may be in two objects. */
struct stamps {
	dfs_t *dfs;
	daos_obj_id_t oids[2];
	daos_handle_t ohs[2];
	uint32_t first_nr; /* how many stamps the first object has */
	uint64_t newest_ns;
};

static int
stamp_read(void *arg, uint32_t i)
{
	struct stamps *s = arg;
	const uint32_t k = i >= s->first_nr;
	uint64_t ns = 0;
	int rc =
	    stamp_io(s->oids[k], s->ohs[k], DAOS_TX_NONE, i - k * s->first_nr, &ns, STAMP_READ);

	if (ns > s->newest_ns)
		s->newest_ns = ns;
	/* A directory stays usable while only its stamps are lost. */
	return rc == -DER_DATA_LOSS ? 0 : rc;
}

static int
side_stamps_read(struct stamps *s, daos_obj_id_t dir)
{
	int rc;

	s->oids[0] = side_oid(s->dfs->super_oid, dir);
	s->first_nr = stamp_nr(dir);
	rc = object_open(s->dfs, s->oids[0], &s->ohs[0]);
	if (rc != 0)
		return rc;
	rc = together(s->first_nr, stamp_read, s);
	daos_obj_close(s->ohs[0], NULL);
	return rc;
}

static int
headers_read(const struct dir_objects *objects, void *arg)
{
	struct stamps *s = arg;
	uint32_t open_nr = 0, group_nr = 0;
	int rc = 0;

	for (; rc == 0 && open_nr < objects->nr; open_nr += rc == 0) {
		s->oids[open_nr] = dir_header_oid(objects->oids[open_nr]);
		group_nr += dir_group_nr(s->oids[open_nr]);
		rc = dir_object_open(s->dfs, s->oids[open_nr], objects->generation,
				     &s->ohs[open_nr]);
	}
	s->first_nr = dir_group_nr(s->oids[0]);
	s->newest_ns = 0;
	if (rc == 0)
		rc = group_nr == 1 ? stamp_read(s, 0) : dc_together(group_nr, stamp_read, s);
	while (open_nr > 0)
		daos_obj_close(s->ohs[--open_nr], NULL);
	return rc;
}

int
dir_stamps_read(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_ns)
{
	struct stamps s = {.dfs = dfs};
	struct dfs_inode *dir;
	bool in_side = true;
	int rc = 0;

	if (dir_groups_store_time(oid) && (rc = inode_get(dfs, oid, S_IFDIR, &dir)) == 0) {
		rc = daos_der2errno(dir_call(dir, DAOS_TX_NONE, headers_read, &s));
		in_side = s.newest_ns == 0 && (inode_entry(dir).flags & E_HEADER) == 0;
		inode_put(dfs, dir);
	}
	if (rc == 0 && in_side)
		rc = side_stamps_read(&s, oid);
	*ret_ns = s.newest_ns;
	return rc;
}

int
dir_time_read(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_ns)
{
	struct dc_deleg_call call = {.op = DELEG_GET_TIME, .oid = oid};
	int rc = 0;

	if (dfs->serves && stamp_nr(oid) == 1 && dfs_delegates(dfs)) {
		call.user = dfs_user(dfs);
		rc = dc_deleg_call(dfs->coh, &call);
	}
	*ret_ns = call.time_ns;
	if (rc != 0 && rc != -DER_NONEXIST)
		return daos_der2errno(rc);
	return call.time_ns != 0 ? 0 : dir_stamps_read(dfs, oid, ret_ns);
}
