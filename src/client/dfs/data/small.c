/*
 * Small files. The entry holds up to DFS_SMALL_MAX bytes of data, so one request reads or changes
 * the data, the size and the times together. A file that outgrows this moves its data to its array,
 * for good.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos/common.h>

#include "client/dfs/core/layout.h"
#include "client/dfs/data/data.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/opens.h"
#include "client/lib/writes.h"

/* After this many conflicts in one write, the file moves to its array, where writers do not
 * conflict. */
enum { CONFLICTS_MAX = 3 };

struct cursor {
	const d_sg_list_t *sgl;
	uint32_t idx;
	size_t off;
};

/* Copy between the list and buf, or with buf NULL skip. */
static void
cursor_move(struct cursor *c, uint8_t *buf, size_t len, bool to_list)
{
	while (len > 0 && c->idx < c->sgl->sg_nr) {
		const d_iov_t *iov = &c->sgl->sg_iovs[c->idx];
		size_t n = iov->iov_len - c->off < len ? iov->iov_len - c->off : len;

		if (buf != NULL && n > 0) {
			uint8_t *p = (uint8_t *)iov->iov_buf + c->off;

			memcpy(to_list ? p : buf, to_list ? buf : p, n);
			buf += n;
		}
		len -= n;
		c->off += n;
		if (c->off == iov->iov_len)
			*c = (struct cursor){.sgl = c->sgl, .idx = c->idx + 1};
	}
}

static void
body_give(uint8_t *body, uint32_t len, daos_array_iod_t *iod, const d_sg_list_t *sgl)
{
	struct cursor c = {.sgl = sgl};

	iod->arr_nr_read = 0;
	for (daos_size_t i = 0; i < iod->arr_nr; i++) {
		const daos_range_t *rg = &iod->arr_rgs[i];
		daos_size_t n = rg->rg_idx < len ? len - rg->rg_idx : 0;

		if (n > rg->rg_len)
			n = rg->rg_len;
		if (n > 0)
			cursor_move(&c, body + rg->rg_idx, n, true);
		cursor_move(&c, NULL, rg->rg_len - n, true);
		iod->arr_nr_read += n;
	}
}

/* May a read use the data that came with the open? Only in a snapshot, and only briefly. Later
 * reads ask the servers, and so notice that the snapshot was destroyed. */
static bool
copy_is_current(const dfs_t *dfs, const struct dfs_inode *inode)
{
	enum { SNAPSHOT_COPY_MS = 10 };
	uint64_t stored_ns;

	if (dfs->epoch == 0)
		return false;
	inode_lock(inode);
	stored_ns = inode->stored_ns;
	inode_unlock(inode);
	return mono_ns() - stored_ns < SNAPSHOT_COPY_MS * MS_NS;
}

static int
body_load(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body, uint32_t *ret_len)
{
	struct dfs_entry e;
	uint64_t serial;
	int rc;

	if (copy_is_current(dfs, inode) && small_copy(inode, body, ret_len, &serial))
		return 0;
	rc = inode_read(dfs, inode, DAOS_TX_NONE, &(struct entry_more){.body = body}, &e, NULL);
	if (rc == 0 && (e.flags & E_SMALL) == 0)
		rc = EDIT_ARRAY;
	else if (rc == 0)
		*ret_len = e.body_len;
	return rc;
}

int
small_read(dfs_t *dfs, struct dfs_inode *inode, daos_array_iod_t *iod, d_sg_list_t *sgl)
{
	uint8_t *body = malloc(DFS_SMALL_MAX);
	uint32_t len = 0;
	int rc;

	if (body == NULL)
		return ENOMEM;
	rc = body_load(dfs, inode, body, &len);
	if (rc == 0)
		body_give(body, len, iod, sgl);
	free(body);
	return rc;
}

/* --- changes --- */

/* Add these bytes to the range of the body that the edit writes, and set the times. */
static void
dirty(struct edit *ed, uint32_t from, uint32_t to)
{
	struct entry_more *m = &ed->more;
	bool clean = m->from == m->to;

	m->from = clean || from < m->from ? from : m->from;
	m->to = clean || to > m->to ? to : m->to;
	ed->e.mtime = ed->e.ctime = ed->now;
}

/* May the entry hold a file of this size? A delayed file has reserved its space there already. */
static bool
may_hold(const struct edit *ed, daos_size_t size)
{
	return size <= DFS_SMALL_MAX && (size <= ed->e.body_len || (ed->e.flags & E_DELAYED) != 0 ||
					 !dir_is_over_budget(ed->slot.dir));
}

int
small_resize(struct edit *ed, daos_size_t size)
{
	uint32_t len = ed->e.body_len;

	if ((ed->e.flags & E_SMALL) == 0 || !may_hold(ed, size))
		return EDIT_ARRAY;
	if (size > len)
		memset(ed->more.body + len, 0, size - len);
	ed->more.cut = size < len;
	dirty(ed, size < len ? size : len, size < len ? len : size);
	ed->e.body_len = size;
	return 0;
}

int
small_put(struct edit *ed, const daos_array_iod_t *iod, const d_sg_list_t *sgl)
{
	struct cursor c = {.sgl = sgl};

	if ((ed->e.flags & E_SMALL) == 0)
		return EDIT_ARRAY;
	for (daos_size_t i = 0; i < iod->arr_nr; i++) {
		const daos_range_t *rg = &iod->arr_rgs[i];

		if (rg->rg_len == 0)
			continue;
		if (rg->rg_idx > DFS_SMALL_MAX || rg->rg_len > DFS_SMALL_MAX - rg->rg_idx)
			return EDIT_ARRAY;
		if (rg->rg_idx + rg->rg_len > ed->e.body_len &&
		    small_resize(ed, rg->rg_idx + rg->rg_len) != 0)
			return EDIT_ARRAY;
		cursor_move(&c, ed->more.body + rg->rg_idx, rg->rg_len, false);
		dirty(ed, rg->rg_idx, rg->rg_idx + rg->rg_len);
	}
	return 0;
}

struct writing {
	struct dfs_inode *inode;
	const daos_array_iod_t *iod;
	const d_sg_list_t *sgl;
	const struct dfs_parts *earlier;
};

/* Is the running job the only call on the file? Beside another one, its update may conflict. */
static bool
job_is_alone(const struct dfs_inode *inode)
{
	bool alone;

	inode_lock(inode);
	alone = inode->open != NULL && inode->open->open_nr <= MAX(inode->open->user_nr, 1) + 1;
	inode_unlock(inode);
	return alone;
}

static int
write_fn(struct edit *ed, void *arg)
{
	const struct writing *w = arg;
	const daos_off_t end = w->earlier->end;
	int rc;

	if (end > 0 && (ed->e.flags & E_SMALL) != 0 &&
	    (ed->e.body_len < end || (!w->earlier->is_writeback && ed->more.body[end - 1] == 0)))
		return EAGAIN;
	/* After a move, the write that has recalled these pages could overtake their writebacks. */
	rc = ed->conflict_nr >= CONFLICTS_MAX && !w->earlier->is_writeback
		 ? EDIT_ARRAY
		 : small_put(ed, w->iod, w->sgl);
	if (rc == 0 && job_is_alone(w->inode))
		dc_job_data_next();
	return rc;
}

static int
recall_fn(struct edit *ed, void *arg)
{
	return (ed->e.flags & E_SMALL) != 0 ? 0 : EDIT_ARRAY;
}

/* Nodes store their dirty pages before they let a change of the data pass, and two of them wait for
 * each other then, unless their writebacks overtake. A writeback needs no such order, so one that
 * cannot overtake recalls them with an empty change. */
int
small_write(dfs_t *dfs, struct dfs_inode *inode, const daos_array_iod_t *iod,
	    const d_sg_list_t *sgl, const struct dfs_parts *earlier)
{
	struct writing w = {.inode = inode, .iod = iod, .sgl = sgl, .earlier = earlier};
	const uint32_t flags = EDIT_BODY | (earlier->overtakes ? EDIT_OVERTAKES : 0);
	int rc = 0;

	if (earlier->is_writeback && !earlier->overtakes)
		rc = inode_edit(dfs, inode, 0, recall_fn, NULL);
	if (rc == 0)
		rc = inode_edit(dfs, inode, flags, write_fn, &w);
	/* Perhaps only the directory's target is full, and the array has space. */
	return rc == ENOSPC ? EDIT_ARRAY : rc;
}

/* --- moving to the array --- */

/* The next write to the array sets mtime. */
void
entry_promote(struct dfs_entry *e)
{
	e->flags &= ~E_SMALL;
	e->body_len = 0;
	e->obj_hlc = 1;
}

static int
promote_empty_fn(struct edit *ed, void *arg)
{
	bool *has_data = arg;

	*has_data = (ed->e.flags & E_SMALL) != 0 && ed->e.body_len > 0;
	if ((ed->e.flags & E_SMALL) == 0 || *has_data)
		return EDIT_ARRAY;
	entry_promote(&ed->e);
	return 0;
}

struct promotion {
	struct dfs_inode *inode;
	daos_obj_id_t array_oid;
	daos_handle_t array;
	uint8_t *body;
	bool moves; /* no other client has done it first */
	uint32_t len;
};

static int
promote_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct promotion *p = arg;
	struct entry_more more = {.body = p->body};
	daos_range_t rg = {0};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &rg};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct place place;
	struct dfs_entry e;
	int rc = inode_read(dfs, p->inode, th, &more, &e, &place);

	if (rc != 0)
		return rc;
	p->moves = (e.flags & E_SMALL) != 0;
	if (!same_oid(entry_array(&e), p->array_oid)) {
		rc = ENOENT; /* it was migrated, so the caller reads it again */
	} else if (p->moves) {
		more.to = rg.rg_len = p->len = e.body_len;
		more.cut = true;
		d_iov_set(&iov, p->body, e.body_len);
		entry_promote(&e);
		entry_advance(&e);
		/* The entry comes first, so that its leader coordinates. Any other target would
		 * take it for a new name, and refuse it at a quota. */
		rc = entry_insert(place.slot, th, &e, &more);
		if (rc == 0 && rg.rg_len > 0)
			rc = daos_der2errno(daos_array_write(p->array, th, &iod, &sgl, NULL));
	}
	place_put(dfs, &place);
	return rc;
}

static int
promote_data(dfs_t *dfs, struct dfs_inode *inode)
{
	struct promotion p = {.inode = inode, .body = malloc(DFS_SMALL_MAX)};
	struct dfs_entry e = inode_entry(inode);
	daos_epoch_t epoch = 0;
	int rc = p.body == NULL ? ENOMEM : 0;

	p.array_oid = entry_array(&e);
	/* The inode's own handle tells other threads that the data has moved. */
	if (rc == 0)
		rc = open_errno(daos_array_open_with_attr(
		    dfs->coh, p.array_oid, DAOS_TX_NONE, DAOS_OO_RW, 1,
		    chunk_for_new(dfs, NULL, e.chunk_size), &p.array, NULL));
	if (rc == 0) {
		rc = tx_run_dated(dfs, promote_tx, &p, &epoch);
		daos_array_close(p.array, NULL);
	}
	if (rc == 0 && p.moves) {
		inode->is_known_writer = true;
		inode->open->moved_at = epoch;
		inode->open->moved_len = p.len;
	}
	free(p.body);
	return rc;
}

static bool
needs_other_array(const dfs_t *dfs, const struct dfs_entry *e)
{
	return (e->flags & (E_SMALL | E_DELAYED)) == E_SMALL &&
	       class_is_refused(dfs, daos_obj_id2class(entry_array(e)));
}

static int
array_replace_fn(struct edit *ed, void *arg)
{
	const struct dfs_entry *with = arg;

	if (!needs_other_array(ed->dfs, &ed->e))
		return EDIT_NOTHING;
	entry_array_set(&ed->e, with->oid);
	ed->e.chunk_size = with->chunk_size;
	return 0;
}

/* Release 9 has let small files get a class that their container refuses. Their array is still
 * empty, so they get another one as by a migration. Only the checker reads the record of its owner.
 */
static int
array_replace(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e)
{
	const daos_oclass_id_t cid = class_stronger(dfs, false);
	const struct dfs_entry owner = {
	    .oid = inode->oid, .mode = S_IFREG, .flags = E_EXTENDED | E_LINK};
	struct dfs_entry with = {.chunk_size =
				     chunk_fit(dfs, cid, chunk_for_new(dfs, NULL, e->chunk_size))};
	struct place p;
	int rc = chunk_announce(dfs, with.chunk_size)
		     ?: array_oid_new(dfs, project_of(inode->oid), cid, true, &with.oid)
		     ?: inode_edit(dfs, inode, 0, array_replace_fn, &with);

	if (rc != 0 || !same_oid(inode_array(inode), with.oid))
		return rc;
	if (place_side_key(dfs, with.oid, OWNER_DKEY, &p) == 0)
		(void)entry_store_new(p.slot, DAOS_TX_NONE, &owner, NULL);
	place_put(dfs, &p);
	return 0;
}

static int
promote(dfs_t *dfs, struct dfs_inode *inode)
{
	const struct dfs_entry e = inode_entry(inode);
	daos_handle_t oh;
	int open_rc = (needs_other_array(dfs, &e) ? array_replace(dfs, inode, &e) : 0)
			  ?: object_open(dfs, inode_array(inode), &oh);

	/* The file stays small and usable if its class no longer fits the pool. */
	if (open_rc != 0)
		return open_rc;
	daos_obj_close(oh, NULL);
	for (uint32_t flags = 0;; flags = EDIT_FRESH) {
		bool has_data = false;
		int rc = inode_edit(dfs, inode, flags, promote_empty_fn, &has_data);

		if (rc == 0)
			inode->is_known_writer = true;
		if (rc != EDIT_ARRAY || !has_data)
			return rc == EDIT_ARRAY ? 0 : rc;
		rc = promote_data(dfs, inode);
		if (rc == 0)
			rc = inode_read(dfs, inode, DAOS_TX_NONE,
					&(struct entry_more){.fresh = true}, &(struct dfs_entry){0},
					NULL);
		if (rc != ENOENT) /* the next round finds out why the file is gone */
			return rc;
	}
}

int
small_promote(dfs_t *dfs, struct dfs_inode *inode)
{
	int rc;

	if ((inode_entry(inode).flags & E_SMALL) == 0)
		return 0;
	rc = file_register(dfs, inode);
	if (rc == 0)
		rc = write_begin(dfs, inode);
	return rc == 0 ? write_end(dfs, inode, promote(dfs, inode)) : rc;
}

static int
hide_fn(struct edit *ed, void *arg)
{
	if ((ed->e.flags & E_SMALL) != 0 || ed->e.obj_hlc != 1) /* the time was set since */
		return EDIT_NOTHING;
	ed->e.obj_hlc = *(const daos_epoch_t *)arg;
	return 0;
}

void
small_promotion_hide(dfs_t *dfs, struct dfs_inode *inode)
{
	daos_epoch_t epoch = atomic_exchange(&inode->open->moved_at, 0);

	if (epoch != 0)
		(void)inode_edit(dfs, inode, 0, hide_fn, &epoch);
}
