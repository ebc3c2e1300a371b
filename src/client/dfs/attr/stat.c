/*
 * stat. Some attributes are not in the entry: a large file's size and time are in its array, and a
 * directory's time is in its time stamps. To measure an inode is to ask the servers for those.
 * ../dfs_types.h defines the other terms.
 */
#include <errno.h>
#include <string.h>

#include <daos/common.h>

#include "base/ids/oid_range.h"
#include "client/array/dense.h"
#include "client/array/listed.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/attr.h"
#include "client/dfs/attr/found.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/holes.h"
#include "client/dfs/core/series.h"
#include "client/dfs/core/snapshots.h"
#include "client/dfs/stream/buffered.h"
#include "client/dfs/stream/stat_ahead.h"

/* Is the time of an empty array one from before a rollback, which must be ignored? An empty array
 * has the time of its punch only until aggregation. A truncation stores that time in the entry, but
 * a rollback restores an earlier one. */
static bool
emptied_before_rollback(dfs_t *dfs, const struct dfs_entry *e, const struct measure *m)
{
	uint64_t rollback_ns;
	struct timespec t;

	return m->size == 0 && changed_since(dfs, e, m, &t) &&
	       dfs_rollback_time(dfs, &rollback_ns) == 0 && ns_of_time(t) < rollback_ns;
}

static int
array_open(dfs_t *dfs, const struct dfs_entry *e, daos_handle_t *ret_oh)
{
	return daos_array_open_with_attr(dfs->coh, entry_array(e), DAOS_TX_NONE,
					 DAOS_OO_RO | DC_OO_STORED_SIZE, 1,
					 chunk_for_new(dfs, NULL, e->chunk_size), ret_oh, NULL);
}

static int
array_measure(dfs_t *dfs, const struct dfs_entry *e, struct measure *m)
{
	uint64_t chunk_nr = 0;
	daos_handle_t oh;
	int rc = array_open(dfs, e, &oh);

	if (rc != 0)
		return open_errno(rc);
	rc = dc_array_stat(oh, &m->size, &m->changed, &chunk_nr);
	m->chunk_nr = chunk_nr < UINT32_MAX ? chunk_nr : UINT32_MAX;
	daos_array_close(oh, NULL);
	if (rc == 0 && emptied_before_rollback(dfs, e, m))
		m->changed = 0;
	return daos_der2errno(rc);
}

int
entry_measure(dfs_t *dfs, const struct dfs_entry *e, struct measure *ret_m)
{
	daos_handle_t oh;
	int rc;

	*ret_m = (struct measure){0};
	if (!entry_is_measured(e))
		return 0;
	if (S_ISREG(e->mode))
		return array_measure(dfs, e, ret_m);
	if ((e->flags & E_STAMPED) != 0)
		return dir_time_read(dfs, e->oid, &ret_m->changed);
	rc = object_open(dfs, e->oid, &oh);
	if (rc != 0)
		return rc;
	rc = daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &ret_m->changed, NULL);
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

bool
entry_stat_alone(dfs_t *dfs, const struct dfs_entry *e, struct stat *ret_st)
{
	struct dfs_inode *inode;

	if ((e->flags & (E_LINK | E_DELAYED)) != 0 || entry_is_measured(e))
		return false;
	inode = inode_find(dfs, e->oid);
	if (inode != NULL) {
		inode_put(dfs, inode);
		return false;
	}
	atime_refresh(dfs, e);
	entry_to_stat(dfs, e, NULL, ret_st);
	return true;
}

void
inode_stat(dfs_t *dfs, struct dfs_inode *inode, struct stat *ret_st)
{
	const struct dfs_open *o;
	uint64_t wrote_ns = 0, written_end = 0;
	struct dfs_entry e;
	struct measure m;

	inode_lock(inode);
	e = inode->e;
	m = inode->measure;
	o = S_ISREG(inode->type) ? inode->open : NULL;
	if (o != NULL && (e.flags & E_SMALL) == 0 && file_settles(&e)) {
		wrote_ns = atomic_load(&o->wrote_ns);
		written_end = o->written_end;
	}
	if (inode->gone)
		e.nlink = 0;
	if (inode->gone && o != NULL && o->copy_serial != 0)
		e.body_len = o->copy_len;
	inode_unlock(inode);
	if (wrote_ns != 0 && (e.flags & E_ARRAY_TIME) != 0 && !series_is_outgrown(dfs, written_end))
		wrote_ns = 0;
	/* As in file_settle(), a time that another client has set since then prevails. */
	if (mtime_may_be_newer(&e, time_of_ns(wrote_ns)))
		wrote_ns = 0;
	entry_to_stat(dfs, &e, &m, ret_st);
	if (wrote_ns != 0)
		stat_changed(ret_st, time_of_ns(last_write_ns(dfs, &e, &m, wrote_ns)));
	if (S_ISREG(e.mode))
		buffered_size_seen(inode, ret_st->st_size);
}

void
dfs_stat_known(dfs_obj_t *obj, struct stat *stbuf)
{
	inode_stat(obj->dfs, obj->inode, stbuf);
}

/* Is it pointless to ask the servers again? A snapshot does not change, and the servers know
 * nothing of an array whose writes are delayed. */
static bool
measure_is_final(dfs_t *dfs, const struct dfs_inode *inode)
{
	bool told;

	if (dfs->epoch == 0 || dfs->delegs == NULL)
		return delegs_data_is_delayed(dfs, inode);
	inode_lock(inode);
	told = inode->measure.told;
	inode_unlock(inode);
	return told;
}

int
dir_measure(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e)
{
	bool stamped = (e->flags & E_STAMPED) != 0;
	struct measure m = {0};
	int rc = stamped ? delegs_stamp(inode, &m.changed) : DELEGS_MISS;

	if (rc == DELEGS_MISS) {
		uint64_t asked_ns = mono_ns();

		rc = entry_measure(dfs, e, &m);
		if (rc == 0 && stamped)
			delegs_stamp_note(inode, m.changed, asked_ns);
	}
	if (rc != 0)
		return rc;
	m.told = true;
	inode_lock(inode);
	/* This mount's last stamp may still be on its way. */
	if (stamped && inode->measure.changed > m.changed)
		m.changed = inode->measure.changed;
	inode->measure = m;
	inode_unlock(inode);
	return 0;
}

/* Does an open delegation keep the file from being freed? An open that is still under way does
 * not. */
static bool
is_kept(const struct dfs_inode *inode)
{
	bool kept;

	inode_lock(inode);
	kept = inode->open != NULL && inode->open->user_nr > 0 && inode->open->kept;
	inode_unlock(inode);
	return kept;
}

/* Could this size be that of an array that is being freed? An array is freed in whole chunks. A
 * file that seems to have lost some may have been migrated, or be gone. stat_found() checks the
 * first size of a file. */
static bool
may_be_freed(const struct dfs_inode *inode, const struct dfs_entry *e, daos_size_t size)
{
	bool shrunk, told;

	inode_lock(inode);
	told = inode->measure.told;
	shrunk = told ? size < inode->measure.size : size == 0;
	inode_unlock(inode);
	return shrunk && size % chunk_for_new(inode->dfs, NULL, e->chunk_size) == 0 &&
	       (array_is_doubtful(inode) || (told && !is_kept(inode)));
}

struct opening_read {
	dfs_t *dfs;
	const struct dfs_entry *e;
	struct measure *m;
	char *data;
	daos_size_t len;
};

/* One of two parallel requests: the size, or the first bytes. An error of the second is ignored,
 * because whoever needs those bytes reads them again. */
static int
opening_read_part(void *arg, uint32_t i)
{
	struct opening_read *r = arg;
	daos_handle_t oh;

	if (i == 0)
		return entry_measure(r->dfs, r->e, r->m);
	r->data = malloc(FIRST_CHUNK_BYTES);
	if (r->data == NULL || array_open(r->dfs, r->e, &oh) != 0)
		return 0;
	r->len = min(chunk_for_new(r->dfs, NULL, r->e->chunk_size), FIRST_CHUNK_BYTES);
	(void)dc_array_read_first(oh, DAOS_TX_NONE, r->data, &r->len);
	daos_array_close(oh, NULL);
	return 0;
}

/* entry_measure() of a file that is about to be read. */
static int
measure_for_reader(struct dfs_inode *inode, const struct dfs_entry *e, uint64_t asked_ns,
		   struct measure *ret_m)
{
	struct opening_read r = {.dfs = inode->dfs, .e = e, .m = ret_m};
	const int rc = together(2, opening_read_part, &r);

	first_chunk_keep(inode, asked_ns, r.data, rc == 0 ? min(r.len, ret_m->size) : 0);
	return rc;
}

bool
measure_is_known(struct dfs_inode *inode, struct generation_probe probe)
{
	bool known;

	inode_lock(inode);
	known = probe.generation != 0 && inode->measure.generation == probe.generation;
	inode_unlock(inode);
	return known ||
	       measure_is_final(inode->dfs, inode); /* the log may have got data meanwhile */
}

void
measure_note(struct dfs_inode *inode, struct generation_probe probe, struct measure m)
{
	m.told = true;
	inode_lock(inode);
	m.generation = generation_of_locked(inode, probe);
	if (m.asked_ns >= inode->measure.asked_ns && !inode->gone)
		inode->measure = m;
	inode_unlock(inode);
}

static int
file_measure(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e)
{
	struct generation_probe probe = {0};
	uint64_t asked_ns;
	struct measure m;
	bool known, doubted, cold, reads;
	int rc = 0;

	if ((e->flags & E_HANDED_OUT) == 0)
		probe = generation_probe(inode);
	inode_lock(inode);
	cold = probe.generation != 0 && !inode->measure.told && (e->flags & E_DELAYED) == 0;
	inode_unlock(inode);
	reads = cold && first_chunk_is_wanted(dfs);
	if (cold && !reads)
		files_measure_ahead(inode);
	asked_ns = mono_ns();
	known = measure_is_known(inode, probe);
	if (!known)
		rc = reads ? measure_for_reader(inode, e, asked_ns, &m) : entry_measure(dfs, e, &m);
	if (!known && rc == 0)
		rc = delay_size_limit(dfs, inode, m.size, &m.size);
	doubted = !known && rc == 0 && may_be_freed(inode, e, m.size);
	if (doubted)
		(void)inode_read(dfs, inode, DAOS_TX_NONE, NULL, &(struct dfs_entry){0}, NULL);
	else if (!known && rc == 0)
		rc = read_guard(dfs, inode);
	if (array_has_changed(inode, e))
		return inode_measure(dfs, inode);
	if (known || rc != 0)
		return rc;
	/* dfuse may be about to answer a lookup, so a file that is being freed keeps its size. */
	if (doubted && inode_entry(inode).nlink == 0 && dfs->serves && !is_kept(inode))
		return 0;
	m.asked_ns = asked_ns;
	measure_note(inode, probe, m);
	return 0;
}

/* An interception library does not recall a delayed file. It leaves that to its mount, which may be
 * the one that delays it. */
int
inode_measure(dfs_t *dfs, struct dfs_inode *inode)
{
	int rc = dfs->helps ? 0 : file_recall(dfs, inode);
	struct dfs_entry e = inode_entry(inode);

	if (rc == 0)
		atime_refresh(dfs, &e);
	if (rc != 0 || !entry_is_measured(&e) || measure_is_final(dfs, inode))
		return rc;
	return S_ISDIR(e.mode) ? dir_measure(dfs, inode, &e) : file_measure(dfs, inode, &e);
}

struct refresh {
	dfs_t *dfs;
	struct dfs_inode *inode;
	uint8_t *body;
	struct dfs_entry e;
	int rc[2];
};

static int
refresh_part(void *arg, uint32_t i)
{
	struct refresh *r = arg;

	r->rc[i] = i == 0 ? inode_read(r->dfs, r->inode, DAOS_TX_NONE,
				       &(struct entry_more){.body = r->body}, &r->e, NULL)
			  : inode_measure(r->dfs, r->inode);
	return 0;
}

int
inode_refresh(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body)
{
	struct refresh r = {.dfs = dfs, .inode = inode, .body = body};
	struct dfs_entry was = inode_entry(inode);
	int rc = entry_is_measured(&was) ? together(2, refresh_part, &r) : refresh_part(&r, 0);

	if (rc != 0 || r.rc[0] != 0)
		return rc != 0 ? rc : r.rc[0];
	atime_refresh(dfs, &r.e);
	return ((was.flags ^ r.e.flags) & (E_SMALL | E_STAMPED)) != 0 ||
		       (was.serial != r.e.serial && (S_ISREG(was.mode) || dfs->delegs != NULL)) ||
		       ((was.flags | r.e.flags) & E_DELAYED) != 0 || array_has_changed(inode, &was)
		   ? inode_measure(dfs, inode)
		   : r.rc[1];
}

int
dfs_obj_check(dfs_obj_t *obj)
{
	struct dfs_entry e;

	return inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, NULL, &e, NULL);
}

/* Let the data of a small file keep its version if only its inode has changed. */
static void
body_compare(struct dfs_inode *inode)
{
	struct entry_more more = {.body = malloc(DFS_SMALL_MAX)};

	if (more.body != NULL)
		(void)inode_read(inode->dfs, inode, DAOS_TX_NONE, &more, &(struct dfs_entry){0},
				 NULL);
	free(more.body);
}

int
dfs_obj_measure(dfs_obj_t *obj)
{
	return inode_measure(obj->dfs, obj->inode);
}

int
dfs_ostat(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf)
{
	int rc;

	if (dfs == NULL || obj == NULL || stbuf == NULL)
		return EINVAL;
	(void)buffered_flush(obj);
	rc = inode_refresh(dfs, obj->inode, NULL);
	if (rc == 0 && dfs->serves && inode_body_may_be_same(obj->inode))
		body_compare(obj->inode);
	if (rc == ENOENT && S_ISREG(obj->mode) && (obj->is_open || file_has_users(dfs, obj->oid)))
		return ESTALE;
	if (rc == 0)
		inode_stat(dfs, obj->inode, stbuf);
	return rc;
}

/* stat of an inode that a lookup has found. If the size is a whole number of chunks, the array may
 * be in the middle of being freed, so this checks that the file still has a name. */
static int
stat_found(dfs_t *dfs, struct dfs_inode *inode, struct stat *st)
{
	int rc = inode_measure(dfs, inode);
	struct dfs_entry e = inode_entry(inode), after;

	if (rc != 0)
		return rc;
	inode_stat(dfs, inode, st);
	if (!S_ISREG(e.mode) || !entry_is_measured(&e) || st->st_size % st->st_blksize != 0 ||
	    dfs->epoch != 0 || is_kept(inode))
		return 0;
	rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &after, NULL);
	if (rc == 0 && array_has_changed(inode, &e))
		return stat_found(dfs, inode, st);
	return rc == ENOENT || (rc == 0 && after.nlink == 0) ? ESTALE : 0;
}

int
dfs_stat_found(dfs_obj_t *obj, struct stat *ret_st)
{
	return stat_found(obj->dfs, obj->inode, ret_st);
}

static int
name_identify(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *stbuf,
	      daos_obj_id_t *ret_oid)
{
	struct dfs_inode *inode;
	struct dfs_entry e;
	int rc;

	for (daos_obj_id_t missed = {0};; missed = e.oid) {
		rc = inode_lookup(dfs, parent->inode, name, NULL, &e, &inode);
		if (rc != 0)
			return rc;
		rc = stat_found(dfs, inode, stbuf);
		inode_put(dfs, inode);
		*ret_oid = e.oid;
		if (rc != ESTALE || same_oid(e.oid, missed))
			return rc;
	}
}

static int
name_stat(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *stbuf)
{
	return name_identify(dfs, parent, name, stbuf, &(daos_obj_id_t){0});
}

int
dfs_stat_with_id(dfs_obj_t *dir, const char *name, struct stat *ret_st, daos_obj_id_t *ret_oid)
{
	int rc = S_ISDIR(dir->mode) ? name_check(name, NULL) : ENOTDIR;

	if (rc != 0)
		return rc;
	buffered_flush_all(dir->dfs);
	return name_identify(dir->dfs, dir, name, ret_st, ret_oid);
}

int
dfs_stat(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *stbuf)
{
	int rc;

	if (dfs == NULL || stbuf == NULL)
		return EINVAL;
	if (name == NULL || strcmp(name, "/") == 0) {
		if (parent == NULL || parent == dfs->root)
			return dfs_ostat(dfs, dfs->root, stbuf);
		return name == NULL ? dfs_ostat(dfs, parent, stbuf) : EINVAL;
	}
	rc = name_check(name, NULL);
	if (rc != 0)
		return rc;
	parent = dir_or_root(dfs, parent);
	if (!S_ISDIR(parent->mode))
		return ENOTDIR;
	buffered_flush_all(dfs);
	return dfs->buffered ? stat_ahead(name_stat, dfs, parent, name, stbuf)
			     : name_stat(dfs, parent, name, stbuf);
}
