/* Filling a struct stat from an entry, and from the size and time of its array or directory. */
#include <stdckdint.h>

#include "base/ids/oid_range.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/entry/entry.h"

enum { DIR_BYTES = 144, BLOCK_BYTES = 512, PAGE_BYTES = 4096 };

/* An obj_hlc of 1 lacks the epoch of the data that was stored with the time. */
bool
time_is_final(const dfs_t *dfs, const struct dfs_entry *e)
{
	return (e->flags & E_SETTLED) != 0 &&
	       ((e->flags & E_WRITERS) == 0 || dfs->epoch != 0 || e->obj_hlc == 1);
}

bool
changed_since(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
	      struct timespec *ret_time)
{
	if (m->changed <= e->obj_hlc || time_is_final(dfs, e))
		return false;
	if ((e->flags & E_STAMPED) != 0)
		*ret_time = time_of_ns(m->changed);
	else if (daos_hlc2timespec(m->changed, ret_time) != 0)
		return false;
	return e->obj_hlc != 0 || time_after(*ret_time, e->mtime);
}

void
stat_changed(struct stat *st, struct timespec time)
{
	st->st_mtim = time;
	if (time_after(time, st->st_ctim))
		st->st_ctim = time;
}

void
entry_to_stat(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m, struct stat *st)
{
	daos_size_t used;
	struct timespec t;

	*st = (struct stat){.st_mode = e->mode,
			    .st_nlink = e->nlink,
			    .st_uid = id_shown(ID_USER, e->uid),
			    .st_gid = id_shown(ID_GROUP, e->gid),
			    .st_atim = atime_known(dfs, e),
			    .st_mtim = e->mtime,
			    .st_ctim = e->ctime,
			    .st_ino = oid_ino(e->oid),
			    .st_size = (off_t)(S_ISDIR(e->mode) ? DIR_BYTES : e->body_len),
			    .st_blksize = PAGE_BYTES};
	if (is_special(e->mode))
		st->st_rdev = e->chunk_size;
	else if (!S_ISLNK(e->mode))
		st->st_blksize = (blksize_t)chunk_for_new(dfs, NULL, e->chunk_size);
	used = st->st_size;
	if (m != NULL && entry_is_measured(e)) {
		if (S_ISREG(e->mode)) {
			st->st_size = (off_t)m->size;
			if (m->chunk_nr == UINT32_MAX ||
			    ckd_mul(&used, m->chunk_nr, st->st_blksize) || used > m->size)
				used = m->size;
		}
		if (changed_since(dfs, e, m, &t))
			stat_changed(st, t);
	}
	st->st_blocks = (blkcnt_t)(used / BLOCK_BYTES + (used % BLOCK_BYTES != 0));
}
