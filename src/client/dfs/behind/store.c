/*
 * Storing one buffer of write-behind (README.md). For a small file, one change of its entry stores
 * the data and the attributes, and ends the delay. For a larger file the data comes first, and goes
 * to the log if the mount has one.
 */
#include "client/dfs/behind/behind.h"
#include "client/dfs/data/data.h"
#include "client/dfs/inode/holes.h"
#include "client/dfs/names/names.h"
#include "proto/session.h"

enum {
	LARGE_BYTES = 1 << 20,
	LARGE_CODED_BYTES = 512 << 10,
	COPY_BYTES_PER_NS = 8,    /* the rate of what a transaction adds to a write */
	REPLICA_BYTES_PER_NS = 1, /* the same if its coordinator passes the data on to replicas */
};

struct storing {
	dfs_obj_t *obj;
	daos_handle_t array;
	daos_array_iod_t iod;
	d_sg_list_t *sgl;
	const struct extents *writes; /* the same, if they are a buffer's */
	const struct stat *st;
	int flags;
	/* It ends the delay; and it does only that, because no attribute was set since the last
	 * buffer. */
	bool ends, only_ends;
	bool has_failed; /* an earlier buffer has failed, or this one */
	bool is_uncut;   /* the data after that failure could not be cut off */
	bool in_array;   /* the data has been written to the array, or to the log */
	bool logged;     /* the data is in the log, so its epoch is not known */
	uint64_t epoch;
};

/* The edit function that stores a small file's data, the attributes and the end of the delay. */
static int
store_fn(struct edit *ed, void *arg)
{
	const struct storing *s = arg;
	struct timespec ctime = ed->e.ctime;
	int rc = s->in_array ? 0 : small_put(ed, &s->iod, s->sgl);

	ed->more.only_ends = s->only_ends && (s->in_array || s->iod.arr_nr == 0);
	if (s->is_uncut && (ed->e.flags & E_DELAYED) != 0) {
		/* No such session exists, so the next user does not fence this mount. */
		ed->e.delayer = session_of_random(dc_random());
	} else if (s->ends && (ed->e.flags & E_DELAYED) != 0) {
		ed->e.flags &= ~(E_DELAYED | E_DENSE);
		ed->e.delayer = 0;
	}
	if (rc != 0 || s->flags == 0)
		return rc;
	if (s->logged && (s->flags & DFS_SET_ATTR_MTIME) != 0)
		ed->e.flags |= E_SETTLED;
	rc = attrs_apply(ed, s->st, s->flags, s->epoch);
	if (time_after(s->st->st_ctim, ctime))
		ed->e.ctime = s->st->st_ctim;
	return rc;
}

/* --- without the log --- */

static int
array_write(struct storing *s)
{
	dfs_iod_t iod = {.iod_nr = s->iod.arr_nr, .iod_rgs = s->iod.arr_rgs};
	dfs_t *dfs = s->obj->dfs;
	struct measure m = {0};
	struct dfs_entry e;
	int rc = 0;

	if (iod.iod_nr > 0)
		rc = s->writes != NULL ? extents_write(s->writes, s->obj, write_unbuffered)
				       : dfs_writex(dfs, s->obj, &iod, s->sgl, NULL);
	e = inode_entry(s->obj->inode);
	if (rc == 0 && (s->flags & DFS_SET_ATTR_MTIME) != 0)
		rc = entry_measure(dfs, &e, &m);
	s->epoch = m.changed;
	return rc;
}

/* --- with the log --- */

struct promotion {
	struct dfs_inode *inode;
	daos_range_t range;
	daos_array_iod_t iod;
	struct array_data data;
};

static int
promote_fn(struct edit *ed, void *arg)
{
	struct promotion *p = arg;

	if ((ed->e.flags & E_SMALL) == 0)
		return EDIT_ARRAY;
	if (class_is_refused(ed->dfs, daos_obj_id2class(entry_array(&ed->e))))
		return ENOTSUP; /* small_promote() gives it another array */
	p->range = (daos_range_t){.rg_len = ed->e.body_len};
	p->iod = (daos_array_iod_t){.arr_nr = ed->e.body_len > 0, .arr_rgs = &p->range};
	p->data = (struct array_data){
	    .inode = p->inode, .iod = &p->iod, .bytes = ed->more.body, .len = ed->e.body_len};
	ed->more.data = &p->data;
	ed->more.to = ed->e.body_len;
	ed->more.cut = true;
	entry_promote(&ed->e);
	return 0;
}

static int
write_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct storing *s = arg;

	return daos_der2errno(daos_array_write(s->array, th, &s->iod, s->sgl, NULL));
}

/* The log stores the move of an empty file to its array while the write asks for its delegation. */
int
delay_write_whole(const struct delay *dl, const char *data, size_t size, off_t off)
{
	const struct dfs_entry e = inode_entry(dl->inode);
	dfs_t *dfs = dl->behind->dfs;
	const daos_size_t chunk = chunk_for_new(dfs, NULL, e.chunk_size);
	struct storing s = {.iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){off, size}},
			    .sgl = &(d_sg_list_t){1, 0, &(d_iov_t){(void *)data, size, size}}};
	struct promotion p = {.inode = dl->inode};
	int rc = E2BIG;

	if ((e.flags & E_SMALL) != 0 && e.body_len == 0 &&
	    inode_edit(dfs, dl->inode, EDIT_BODY, promote_fn, &p) == 0)
		log_hurry(dfs, UINT64_MAX);
	if (off % chunk + size > chunk && (rc = write_prepare(dfs, dl->inode, &s.array)) == 0)
		rc = array_changed(dfs, dl->inode, s.array, tx_run(dfs, write_tx, &s));
	return rc == E2BIG || no_room(rc) ? dfs_write(dfs, dl->obj, s.sgl, off, NULL) : rc;
}

/* Record the file's size in the mount's inode. The servers cannot tell it while the log has the
 * data. Their answers to earlier requests may lack this buffer, and are ignored. */
static void
size_note(const struct storing *s)
{
	struct dfs_inode *inode = s->obj->inode;
	const daos_size_t chunk = chunk_for_new(s->obj->dfs, NULL, inode_entry(inode).chunk_size);
	const uint32_t chunk_nr = min((uint64_t)s->st->st_blocks * 512 / chunk + 1, UINT32_MAX);

	inode_lock(inode);
	inode->measure =
	    (struct measure){.size = s->st->st_size, .chunk_nr = chunk_nr, .asked_ns = mono_ns()};
	inode_unlock(inode);
}

/*
 * Should the buffer be stored as one direct update, after the log? A write within one chunk is
 * atomic, so it needs none of the copies that a transaction makes. But the mount has only one in
 * flight, so on a long round trip the log's larger batches are faster, unless the log would store
 * replicas in place of parity.
 */
static bool
is_whole_update(const struct storing *s)
{
	const daos_size_t chunk =
	    chunk_for_new(s->obj->dfs, NULL, inode_entry(s->obj->inode).chunk_size);
	const daos_oclass_id_t class = daos_obj_id2class(s->obj->oid);
	const uint64_t rate =
	    class >> OC_REDUN_SHIFT == OR_RP_1 ? COPY_BYTES_PER_NS : REPLICA_BYTES_PER_NS;
	const daos_range_t *rg = s->iod.arr_rgs;

	if (s->iod.arr_nr != 1 || s->ends || rg->rg_idx % chunk + rg->rg_len > chunk)
		return false;
	return class_is_ec(class)
		   ? rg->rg_len >= LARGE_CODED_BYTES
		   : rg->rg_len >= LARGE_BYTES && dc_round_trip_ns() * rate < rg->rg_len;
}

static int
array_log(struct storing *s)
{
	struct dfs_inode *inode = s->obj->inode;
	dfs_t *dfs = s->obj->dfs;
	int rc = inode_edit(dfs, inode, EDIT_BODY, promote_fn, &(struct promotion){.inode = inode});

	if (rc == ENOTSUP) /* as without a delegation of the directory */
		rc = small_promote(dfs, inode);
	if (rc != 0 && rc != EDIT_ARRAY)
		return rc;
	s->logged = true;
	size_note(s);
	if (is_whole_update(s))
		return dfs_write(dfs, s->obj, s->sgl, s->iod.arr_rgs->rg_idx, NULL);
	return s->iod.arr_nr == 0
		   ? 0
		   : log_add_data(dfs, &(struct array_data){.inode = inode,
							    .iod = &s->iod,
							    .bytes = s->sgl->sg_iovs->iov_buf,
							    .len = s->sgl->sg_iovs->iov_len});
}

/* --- both --- */

/* After a buffer has failed, cut off the data of later ones that were stored. If that is not
 * possible now, the file keeps its flags, and its next user cuts it. */
static int
failure_cut(const struct storing *s)
{
	struct dfs_inode *inode = s->obj->inode;

	return s->ends && s->has_failed ? delay_cut(s->obj->dfs, inode, inode_entry(inode).delayer)
					: 0;
}

static int
store(struct storing *s, bool logs)
{
	struct dfs_inode *inode = s->obj->inode;
	dfs_t *dfs = s->obj->dfs;
	int rc = inode_edit(dfs, inode, EDIT_BODY, store_fn, s), rc2 = 0;

	if (rc == EDIT_ARRAY || no_room(rc)) {
		rc = logs ? array_log(s) : array_write(s);
		s->in_array = true;
		if (rc == 0 && s->writes != NULL)
			size_note(s);
		if ((s->flags & DFS_SET_ATTR_MTIME) != 0)
			atomic_store(&inode->open->wrote_ns, 0);
		/* Other clients stop waiting even if the data could not be written. */
		s->flags = rc == 0 ? s->flags : 0;
		s->has_failed |= rc != 0;
		s->is_uncut = failure_cut(s) != 0;
		if (s->ends || s->flags != 0)
			rc2 = inode_edit(dfs, inode, 0, store_fn, s);
	}
	inode_lock(inode);
	inode->open->delaying &= !s->ends;
	inode_unlock(inode);
	return rc != 0 ? rc : rc2;
}

int
buffer_store(const struct buffer *buf)
{
	const struct delay *dl = buf->delay;
	d_iov_t iov;
	struct storing s = {.obj = dl->obj,
			    .iod = {.arr_nr = buf->writes.nr, .arr_rgs = buf->writes.ranges},
			    .sgl = &(d_sg_list_t){.sg_nr = buf->writes.nr > 0, .sg_iovs = &iov},
			    .writes = &buf->writes,
			    .st = &buf->st,
			    .flags = buf->flags,
			    .ends = buf->ends,
			    .has_failed = dl->failed,
			    .only_ends = buf->ends && !buf->sets};

	INVARIANT(job_session() == dl->session || !token_is_session(dl->session));
	d_iov_set(&iov, buf->writes.data, buf->writes.bytes);
	return dl->behind->ordered || buf->ends ? store(&s, dl->behind->ordered) : array_write(&s);
}

int
dfs_delay_end(dfs_t *dfs, dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl,
	      const struct stat *stbuf, int flags)
{
	return store(&(struct storing){.obj = obj,
				       .iod = {.arr_nr = iod->iod_nr, .arr_rgs = iod->iod_rgs},
				       .sgl = sgl,
				       .st = stbuf,
				       .flags = flags,
				       .ends = true},
		     false);
}
