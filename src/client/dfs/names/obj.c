/*
 * Open objects: made from an inode, duplicated, asked what they are, passed to other processes,
 * released.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/htable.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/core/exit.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/inode/execution.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"
#include "client/lib/placement.h"

int
open_flags_check(dfs_t *dfs, int flags)
{
	if ((flags & O_APPEND) != 0)
		return ENOTSUP; /* every write names its offset */
	/* Programs say O_RDWR for whatever they look at: what is refused is the write. */
	if (dfs->amode == O_RDONLY && (flags & (O_TRUNC | O_CREAT)) != 0)
		return writable(dfs);
	return 0;
}

/*
 * The objects that are not released, by address, under shard_lock(). DAOS survives the release
 * of an object that was released before, and programs do that after an open has failed.
 */
static struct htable live_objs[DFS_SHARD_NR];

static uint32_t
live_shard(const dfs_obj_t *obj)
{
	return shard_idx(hash_u64((uintptr_t)obj));
}

static struct htable *
live_table_locked(const dfs_obj_t *obj)
{
	struct htable *table = &live_objs[live_shard(obj)];

	if (table->buckets == NULL)
		htable_init(table);
	return table;
}

struct live_obj {
	struct hnode node;
	dfs_obj_t obj;
};

static struct live_obj *
live_find_locked(const dfs_obj_t *obj)
{
	struct hnode *n = htable_first(live_table_locked(obj), hash_u64((uintptr_t)obj));

	while (n != NULL && &((struct live_obj *)n)->obj != obj)
		n = htable_next(n);
	return (struct live_obj *)n;
}

bool
obj_is_live(const dfs_obj_t *obj)
{
	bool found;

	shard_lock(live_shard(obj));
	found = live_find_locked(obj) != NULL;
	shard_unlock(live_shard(obj));
	return found;
}

int
obj_new(dfs_t *dfs, struct dfs_inode *inode, int flags, dfs_obj_t **ret_obj)
{
	struct live_obj *live = malloc(sizeof(*live));

	if (live == NULL) {
		inode_put(dfs, inode);
		return ENOMEM;
	}
	live->obj = (dfs_obj_t){.dfs = dfs,
				.inode = inode,
				.oid = inode->oid,
				.mode = inode_entry(inode).mode,
				.flags = flags};
	if (!dfs->serves && !dfs->ignores_protection) /* dfuse checks its opens itself */
		live->obj.protection = inode_entry(inode).flags & E_PROTECTED;
	shard_lock(live_shard(&live->obj));
	htable_insert(live_table_locked(&live->obj), &live->node, hash_u64((uintptr_t)&live->obj));
	shard_unlock(live_shard(&live->obj));
	*ret_obj = &live->obj;
	return 0;
}

int
obj_enter(dfs_obj_t *obj, bool user, const struct dfs_entry *e, const uint8_t *body)
{
	int rc;

	if (!S_ISREG(obj->mode))
		return 0;
	rc = file_enter(obj->dfs, obj->inode, user);
	if (rc == 0 && (rc = buffered_open(obj, read_unbuffered, write_unbuffered, e != NULL)) != 0)
		file_leave(obj->dfs, obj->inode, user);
	if (rc != 0)
		return rc;
	obj->is_open = true;
	obj->is_user = user;
	if (body != NULL)
		inode_note_body(obj->inode, e, body);
	return 0;
}

int
dfs_release(dfs_obj_t *obj)
{
	struct live_obj *live;
	int rc;

	if (obj == NULL)
		return EINVAL;
	if (exit_has_interrupted())
		return EBUSY;
	shard_lock(live_shard(obj));
	live = live_find_locked(obj);
	if (live != NULL)
		htable_remove(live_table_locked(obj), &live->node);
	shard_unlock(live_shard(obj));
	if (live == NULL)
		return EINVAL;
	if (obj->executes)
		execution_end(obj);
	rc = obj->is_open ? buffered_release(obj) : 0;
	if (obj->is_open)
		file_settle_leave(obj->dfs, obj->inode, obj->is_user);
	inode_put(obj->dfs, obj->inode);
	free(live);
	return rc;
}

int
obj_opened(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e, struct for_open *open,
	   int flags, dfs_obj_t **ret_obj)
{
	int rc = obj_new(dfs, inode, flags, ret_obj);

	if (rc != 0 || !S_ISREG(e->mode) || (flags & O_PATH) != 0)
		return rc;
	rc = obj_enter(*ret_obj, true, e, open != NULL ? open->body : NULL);
	if (rc == 0 && open != NULL)
		opening_end(dfs, &open->opening, inode);
	if (rc == 0)
		rc = file_opened(dfs, inode);
	/* Programs also pass O_RDWR for files that they only read. */
	if (rc == 0 && ((flags & O_TRUNC) != 0 || (flags & O_ACCMODE) == O_WRONLY))
		rc = entry_refusal(dfs, e, protection_against(flags | O_APPEND))
			 ?: dfs_obj_may_write(*ret_obj);
	if (rc == 0 && (flags & O_TRUNC) != 0)
		rc = dfs_punch(dfs, *ret_obj, 0, DFS_MAX_FSIZE);
	if (rc == 0 && !dfs->serves && !dfs->helps)
		atime_note(dfs, e, flags);
	if (rc != 0) {
		dfs_release(*ret_obj);
		*ret_obj = NULL;
	}
	return rc == ENOENT ? ESTALE : rc;
}

int
dfs_dup(dfs_t *dfs, dfs_obj_t *obj, int flags, dfs_obj_t **new_obj)
{
	int rc;

	if (dfs == NULL || obj == NULL || new_obj == NULL)
		return EINVAL;
	rc = open_flags_check(dfs, flags);
	if (rc == 0)
		rc = obj_new(obj->dfs, inode_ref(obj->inode), flags, new_obj);
	if (rc != 0 || (flags & O_PATH) != 0)
		return rc;
	rc = obj_enter(*new_obj, obj->is_user, NULL, NULL);
	if (rc != 0)
		dfs_release(*new_obj);
	return rc;
}

/* --- what an object is --- */

int
dfs_obj2id(dfs_obj_t *obj, daos_obj_id_t *oid)
{
	if (obj == NULL || oid == NULL)
		return EINVAL;
	*oid = inode_array(obj->inode);
	return 0;
}

int
dfs_get_mode(dfs_obj_t *obj, mode_t *mode)
{
	if (obj == NULL || mode == NULL)
		return EINVAL;
	*mode = obj->mode;
	return 0;
}

/* Moving the data is no change of the file, so it keeps its mtime. */
static int
promote_quietly(dfs_obj_t *obj)
{
	struct dfs_entry e;
	struct stat st;
	int rc = inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, NULL, &e, NULL);

	if (rc != 0 || (e.flags & E_SMALL) == 0)
		return rc;
	rc = writable(obj->dfs);
	if (rc == 0)
		rc = small_promote(obj->dfs, obj->inode);
	st.st_mtim = e.mtime;
	return rc == 0 && e.body_len > 0 ? dfs_osetattr(obj->dfs, obj, &st, DFS_SET_ATTR_MTIME)
					 : rc;
}

/* Others will write the array without this mount's knowing. */
static void
array_hand_out(dfs_obj_t *obj)
{
	if (obj->is_user && write_check(obj->dfs, obj) == 0 && inode_settles(obj->inode))
		atomic_store(&obj->inode->open->exported, true);
}

static int
flag_set_fn(struct edit *ed, void *arg)
{
	const uint32_t flag = *(const uint32_t *)arg;

	if ((ed->e.flags & flag) != 0)
		return EDIT_NOTHING;
	ed->e.flags |= flag;
	return 0;
}

/* Writes through the array's handle get no delegation, so no mount may cache the file again. */
static int
caching_end(dfs_obj_t *obj)
{
	int rc;

	if (!dfs_delegates(obj->dfs) || (inode_entry(obj->inode).flags & E_HANDED_OUT) != 0)
		return 0;
	rc = inode_edit(obj->dfs, obj->inode, 0, flag_set_fn, &(uint32_t){E_HANDED_OUT});
	return rc == 0 ? write_end(obj->dfs, obj->inode, write_begin(obj->dfs, obj->inode)) : rc;
}

int
dfs_get_file_oh(dfs_obj_t *obj, daos_handle_t *oh)
{
	int rc;

	if (obj == NULL || oh == NULL || !obj->is_open)
		return EINVAL;
	rc = buffered_stop(obj);
	if (rc == 0 && (inode_entry(obj->inode).flags & E_SMALL) != 0)
		rc = promote_quietly(obj);
	if (rc == 0)
		rc = read_prepare(obj->dfs, obj->inode, oh);
	if (rc == 0 && write_check(obj->dfs, obj) == 0)
		rc = file_unsettle(obj->dfs, obj->inode);
	if (rc == 0 && obj->dfs->amode != O_RDONLY)
		rc = caching_end(obj);
	if (rc == 0) /* that may have learned of a migration */
		rc = file_array(obj->dfs, obj->inode, oh);
	array_hand_out(obj);
	return rc;
}

int
dfs_get_chunk_size(dfs_obj_t *obj, daos_size_t *chunk_size)
{
	if (obj == NULL || chunk_size == NULL || !S_ISREG(obj->mode))
		return EINVAL;
	*chunk_size = chunk_for_new(obj->dfs, NULL, inode_entry(obj->inode).chunk_size);
	return 0;
}

/* A link's target never changes. It stays valid as long as the inode. */
static const char *
target_known(const struct dfs_inode *inode)
{
	const char *target;

	inode_lock(inode);
	target = inode->target;
	inode_unlock(inode);
	return target;
}

int
link_target(dfs_t *dfs, struct dfs_inode *inode, const char **ret_target)
{
	struct entry_more more = {0};
	struct dfs_entry e = inode_entry(inode);
	int rc;

	if (!dfs->serves && !dfs->helps)
		atime_note(dfs, &e, O_RDONLY);
	*ret_target = target_known(inode);
	if (*ret_target != NULL)
		return 0;
	more.body = malloc(DFS_SMALL_MAX);
	rc = more.body == NULL ? ENOMEM : inode_read(dfs, inode, DAOS_TX_NONE, &more, &e, NULL);
	if (rc == 0)
		inode_note_body(inode, &e, more.body);
	free(more.body);
	*ret_target = target_known(inode);
	return rc == 0 && *ret_target == NULL ? ENOMEM : rc;
}

int
dfs_get_symlink_value(dfs_obj_t *obj, char *buf, daos_size_t *size)
{
	const char *target;
	daos_size_t len;
	int rc;

	if (obj == NULL || size == NULL || !S_ISLNK(obj->mode))
		return EINVAL;
	rc = link_target(obj->dfs, obj->inode, &target);
	if (rc != 0)
		return rc;
	len = strlen(target) + 1;
	if (buf != NULL && *size > 0) {
		daos_size_t n = *size < len ? *size : len;

		memcpy(buf, target, n - 1);
		buf[n - 1] = '\0';
	}
	*size = len;
	return 0;
}

int
dfs_obj_get_info(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_info_t *info)
{
	struct dfs_entry e;
	int rc;

	if (dfs == NULL || obj == NULL || info == NULL)
		return EINVAL;
	memset(info, 0, sizeof(*info));
	info->doi_oid = inode_array(obj->inode);
	if (!S_ISREG(obj->mode) && !S_ISDIR(obj->mode))
		return 0;
	info->doi_oclass_id = daos_obj_id2class(info->doi_oid);
	if (S_ISREG(obj->mode))
		return dfs_get_chunk_size(obj, &info->doi_chunk_size);
	rc = inode_read(dfs, obj->inode, DAOS_TX_NONE, NULL, &e, NULL);
	if (rc != 0)
		return rc;
	info->doi_dir_oclass_id = class_for_new(dfs, &e, OC_UNKNOWN, true);
	info->doi_file_oclass_id = class_for_new(dfs, &e, OC_UNKNOWN, false);
	if (e.oclass == OC_UNKNOWN)
		info->doi_file_oclass_id = class_shown(dfs, info->doi_file_oclass_id);
	info->doi_chunk_size = chunk_for_file(dfs, &e, info->doi_file_oclass_id, 0);
	return 0;
}

int
dfs_obj_parent(dfs_obj_t *obj, dfs_obj_t **ret_parent, char name[DFS_MAX_NAME + 1])
{
	struct dfs_inode *dir = inode_parent(obj->inode, name);

	return dir == NULL ? ENOENT : obj_new(obj->dfs, dir, obj->dfs->amode, ret_parent);
}

int
dfs_update_parent(dfs_obj_t *obj, dfs_obj_t *src_obj, const char *name)
{
	char own_name[DFS_MAX_NAME + 1];
	struct dfs_inode *dir;
	int rc;

	if (obj == NULL || src_obj == NULL)
		return EINVAL;
	rc = name != NULL ? name_check(name, NULL) : 0;
	if (rc != 0 || obj->dfs != src_obj->dfs)
		return rc; /* an inode is found by its id in any case */
	dir = inode_parent(src_obj->inode, own_name);
	inode_put(obj->dfs, inode_parent(obj->inode, own_name));
	if (dir != NULL)
		inode_rename(obj->dfs, obj->inode, dir, name != NULL ? name : own_name);
	inode_put(obj->dfs, dir);
	return 0;
}

int
dfs_entry_get(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct dfs_entry *ret_e)
{
	struct dfs_inode *inode = NULL;
	int rc = name_check(name, NULL);

	if (rc == 0)
		rc = inode_lookup(dfs, dir_or_root(dfs, parent)->inode, name, NULL, ret_e, &inode);
	if (rc == 0)
		inode_put(dfs, inode);
	return rc;
}

/* --- passing objects to other processes --- */

enum { OBJ_GLOB_MAGIC = 0xdf560b1f };
struct obj_glob { /* between processes of one job and one build of the library */
	uint32_t magic;
	int32_t flags;
	daos_obj_id_t parent;
	daos_obj_id_t root; /* of the same container? */
	uint32_t at;        /* enum place_kind */
	uint32_t open_ms;   /* not 0: the exporter had the file open at this wall_ms() */
	uint8_t inode[DFS_INODE_BYTES];
	char name[DFS_MAX_NAME + 1];
};

int
dfs_obj_describe(dfs_t *dfs, dfs_obj_t *obj, d_iov_t *glob)
{
	struct obj_glob g = {.magic = OBJ_GLOB_MAGIC};
	const struct dfs_inode *inode;

	if (dfs == NULL || obj == NULL || glob == NULL ||
	    (!S_ISREG(obj->mode) && !S_ISDIR(obj->mode)))
		return EINVAL;
	if (glob->iov_buf == NULL || glob->iov_buf_len < sizeof(g)) {
		bool asked = glob->iov_buf == NULL;

		glob->iov_buf_len = sizeof(g);
		return asked ? 0 : ENOBUFS;
	}
	inode = obj->inode;
	g.flags = obj->flags & ~O_PATH;
	g.root = dfs->root_oid;
	inode_lock(inode);
	g.at = inode->at;
	entry_encode(&inode->e, g.inode);
	if (inode->dir != NULL)
		g.parent = inode->dir->oid;
	snprintf(g.name, sizeof(g.name), "%s", inode->name != NULL ? inode->name : "");
	inode_unlock(inode);
	memcpy(glob->iov_buf, &g, sizeof(g));
	glob->iov_len = sizeof(g);
	return 0;
}

static uint32_t
wall_ms(void)
{
	return (uint32_t)(dc_clock_ns(true) / MS_NS) | 1;
}

/* Importers do not open the file at the servers, so a mount could delay an overwrite that they
 * would miss. The flag forbids that. If it cannot be set, each importer opens the file instead. */
static void
export_mark(dfs_obj_t *obj)
{
	if (S_ISREG(obj->mode) && (inode_entry(obj->inode).flags & E_EXPORTED) == 0 &&
	    writable(obj->dfs) == 0)
		(void)inode_edit(obj->dfs, obj->inode, 0, flag_set_fn, &(uint32_t){E_EXPORTED});
}

/* The processes of a job would all find a new file small, and all try to move it to its array. */
int
dfs_obj_local2global(dfs_t *dfs, dfs_obj_t *obj, d_iov_t *glob)
{
	int rc = obj != NULL ? buffered_flush(obj) : 0;

	if (rc == 0 && dfs != NULL && obj != NULL && glob != NULL && glob->iov_buf != NULL &&
	    write_check(dfs, obj) == 0) {
		if (inode_entry(obj->inode).body_len == 0)
			rc = small_promote(obj->dfs, obj->inode);
		array_hand_out(obj);
	}
	if (rc == 0 && dfs != NULL && obj != NULL && glob != NULL && glob->iov_buf != NULL)
		export_mark(obj);
	if (rc == 0)
		rc = dfs_obj_describe(dfs, obj, glob);
	if (rc == 0 && glob->iov_buf != NULL && S_ISREG(obj->mode)) {
		const uint32_t ms =
		    wall_ms() -
		    (!obj->is_user || array_is_doubtful(obj->inode) ? ARRAY_TRUST_MS : 0);

		memcpy((char *)glob->iov_buf + offsetof(struct obj_glob, open_ms), &ms, sizeof(ms));
	}
	return rc;
}

/* The file may have been closed and migrated since an export that is not recent. */
static void
import_date(struct dfs_inode *inode, uint32_t open_ms)
{
	enum { RECENT_MS = 2000 };
	const uint64_t age_ms = open_ms != 0 ? llabs((int32_t)(wall_ms() - open_ms)) : 0;
	const bool recent = age_ms < RECENT_MS;
	const uint64_t now_ns = mono_ns();

	inode_lock(inode);
	if (recent && inode->open->open_nr == 1)
		inode->open->confirmed_ns = now_ns - min(now_ns, age_ms * MS_NS);
	else if (!recent)
		inode->open->watch_ns = 0;
	inode_unlock(inode);
}

/* An importer of a file with E_EXPORTED makes no request. Nor does one of dfs_obj_describe(), whose
 * caller keeps the file open. */
int
dfs_obj_global2local(dfs_t *dfs, int flags, d_iov_t glob, dfs_obj_t **obj)
{
	struct sighting seen = {.own = true};
	struct dfs_inode *inode;
	struct dfs_entry e;
	struct obj_glob g;
	int rc;

	if (dfs == NULL || obj == NULL || glob.iov_buf == NULL || glob.iov_len < sizeof(g))
		return EINVAL;
	memcpy(&g, glob.iov_buf, sizeof(g));
	if (g.magic != OBJ_GLOB_MAGIC || !same_oid(g.root, dfs->root_oid) || g.at > AT_ORPHAN ||
	    memchr(g.name, '\0', sizeof(g.name)) == NULL || entry_decode(g.inode, &e) != 0 ||
	    (!S_ISREG(e.mode) && !S_ISDIR(e.mode)))
		return EINVAL;
	rc = open_flags_check(dfs, flags);
	if (rc == 0 && !daos_obj_id_is_nil(g.parent)) {
		seen.name = g.name;
		rc = inode_get(dfs, g.parent, S_IFDIR, &seen.dir);
	}
	if (rc == 0)
		rc = inode_get(dfs, e.oid, e.mode, &inode);
	seen.at = g.at;
	if (rc == 0 && g.at != AT_UNKNOWN)
		inode_note(dfs, inode, &e, NULL, &seen);
	inode_put(dfs, seen.dir);
	if (rc == 0)
		rc = obj_new(dfs, inode, flags != 0 ? flags : g.flags, obj);
	if (rc != 0 || (flags & O_PATH) != 0)
		return rc;
	rc = obj_enter(*obj, g.open_ms != 0 && (e.flags & E_EXPORTED) == 0 && dfs_delegates(dfs),
		       NULL, NULL);
	if (rc != 0)
		dfs_release(*obj);
	else if (S_ISREG(e.mode))
		import_date(inode, g.open_ms);
	return rc;
}
