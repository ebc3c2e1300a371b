/*
 * Reading and writing directory entries (FORMAT.md).
 *
 * All akeys of an entry change in one update, which is atomic. Every change rewrites the inode with
 * a higher serial number. Outside transactions it is conditional on the old inode, so it can
 * neither hit another file that has taken the name nor undo a concurrent change.
 */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/core/idmap.h"
#include "client/dfs/core/value.h"
#include "client/dfs/entry/inode_table.h"

enum { AKEY_PAGE = 64, AKEY_PAGE_BYTES = 8192, FLAGS_OFF = 88, IOD_MAX = 4 };

/* --- the inode --- */

static uint8_t *
put_le(uint8_t *p, uint64_t v, int bytes)
{
	v = htole64(v);
	memcpy(p, &v, bytes);
	return p + bytes;
}

static inline uint64_t
get_le(const uint8_t **p, int bytes)
{
	uint64_t v = 0;

	memcpy(&v, *p, bytes);
	*p += bytes;
	return le64toh(v);
}

void
entry_encode(const struct dfs_entry *e, uint8_t buf[DFS_INODE_BYTES])
{
	uint8_t *p = buf;

	p = put_le(p, e->mode, 4);
	p = put_le(p, e->oid.lo, 8);
	p = put_le(p, e->oid.hi, 8);
	p = put_le(p, e->mtime.tv_sec, 8);
	p = put_le(p, e->ctime.tv_sec, 8);
	p = put_le(p, e->chunk_size, 8);
	p = put_le(p, e->oclass, 4);
	p = put_le(p, e->mtime.tv_nsec, 8);
	p = put_le(p, e->ctime.tv_nsec, 8);
	p = put_le(p, id_to_stored(ID_USER, e->uid), 4);
	p = put_le(p, id_to_stored(ID_GROUP, e->gid), 4);
	p = put_le(p, e->body_len, 2);
	p = put_le(p, e->array_group_nr, 2);
	p = put_le(p, e->array_hi, 4);
	p = put_le(p, e->obj_hlc, 8);
	p = put_le(p, e->flags, 4);
	p = put_le(p, e->nlink, 4);
	p = put_le(p, e->atime.tv_sec, 8);
	p = put_le(p, e->atime.tv_nsec, 4);
	p = put_le(p, e->atime_set_s, 4);
	p = put_le(p, e->serial, 8);
	put_le(p, e->delayer, 8);
}

static bool
entry_valid(const struct dfs_entry *e)
{
	if (e->body_len > DFS_SMALL_MAX || ((e->flags & E_SMALL) != 0 && !S_ISREG(e->mode)))
		return false;
	if ((e->flags & E_MIGRATED) != 0 ? e->array_group_nr == 0
					 : (e->array_group_nr | e->array_hi) != 0)
		return false;
	if (S_ISLNK(e->mode) && (e->flags & (E_LINK | E_FORWARD)) == 0)
		return e->body_len > 0 && e->body_len < PATH_MAX;
	return S_ISREG(e->mode) || S_ISDIR(e->mode) || S_ISLNK(e->mode) || is_special(e->mode);
}

int
entry_decode(const uint8_t buf[DFS_INODE_BYTES], struct dfs_entry *e)
{
	const uint8_t *p = buf;

	e->mode = get_le(&p, 4);
	e->oid.lo = get_le(&p, 8);
	e->oid.hi = get_le(&p, 8);
	e->mtime.tv_sec = (time_t)get_le(&p, 8);
	e->ctime.tv_sec = (time_t)get_le(&p, 8);
	e->chunk_size = get_le(&p, 8);
	e->oclass = get_le(&p, 4);
	e->mtime.tv_nsec = (long)get_le(&p, 8);
	e->ctime.tv_nsec = (long)get_le(&p, 8);
	e->uid = id_from_stored(ID_USER, get_le(&p, 4));
	e->gid = id_from_stored(ID_GROUP, get_le(&p, 4));
	e->body_len = get_le(&p, 2);
	e->array_group_nr = get_le(&p, 2);
	e->array_hi = get_le(&p, 4);
	e->obj_hlc = get_le(&p, 8);
	e->flags = get_le(&p, 4);
	e->nlink = get_le(&p, 4);
	e->atime.tv_sec = (time_t)get_le(&p, 8);
	e->atime.tv_nsec = (long)get_le(&p, 4);
	e->atime_set_s = get_le(&p, 4);
	e->serial = get_le(&p, 8);
	e->delayer = get_le(&p, 8);
	if ((e->flags & E_EXTENDED) == 0) {
		e->flags = E_XATTRS;
		e->nlink = 1;
		e->atime = time_after(e->ctime, e->mtime) ? e->ctime : e->mtime;
	}
	return entry_valid(e) ? 0 : EIO;
}

void
entry_advance(struct dfs_entry *e)
{
	uint64_t wall_ns = dc_clock_ns(true);

	/* A condition on a short inode compares only its bytes, so one of them has to change. */
	if ((e->flags & E_EXTENDED) == 0)
		e->ctime = time_of_ns(ns_of_time(e->ctime) + 1);
	e->flags |= E_EXTENDED;
	/* By the clock, so that no number repeats after a rollback to a snapshot. */
	e->serial = wall_ns > e->serial ? wall_ns : e->serial + 1;
}

/* --- requests --- */

static void
iod_set_bytes(daos_iod_t *iod, d_sg_list_t *sgl, struct piece *p, const char *akey, uint8_t *buf,
	      size_t from, size_t to)
{
	iod_set(iod, sgl, p, akey, buf + from, to - from);
	p->recx = (daos_recx_t){.rx_idx = from, .rx_nr = to - from};
	iod->iod_type = DAOS_IOD_ARRAY;
	iod->iod_size = 1;
	iod->iod_recxs = &p->recx;
}

struct request {
	daos_key_t dkey;
	uint32_t nr;
	daos_iod_t iods[IOD_MAX];
	d_sg_list_t sgls[IOD_MAX];
	struct piece pieces[IOD_MAX];
	uint8_t inode[DFS_INODE_BYTES];
};

/* e NULL: a read. */
static void
request_init(struct request *r, struct slot s, const struct dfs_entry *e,
	     const struct entry_more *more)
{
	uint32_t from = e != NULL && more != NULL ? more->from : 0;
	uint32_t to = e != NULL && more != NULL ? more->to : DFS_SMALL_MAX;

	if (e == NULL && more != NULL && more->room != 0)
		to = more->room;
	d_iov_set(&r->dkey, (void *)s.key, strlen(s.key));
	if (e != NULL)
		entry_encode(e, r->inode);
	else
		memset(r->inode, 0, sizeof(r->inode));
	iod_set_bytes(r->iods, r->sgls, r->pieces, INODE_AKEY, r->inode, 0, sizeof(r->inode));
	r->nr = 1;
	for (uint32_t i = 0; more != NULL && i < more->value_nr; i++, r->nr++) {
		const struct value *v = &more->values[i];

		iod_set(&r->iods[r->nr], &r->sgls[r->nr], &r->pieces[r->nr], v->akey, v->buf,
			v->len);
		if (e == NULL)
			r->iods[r->nr].iod_size = DAOS_REC_ANY;
	}
	if (more == NULL || more->body == NULL || from == to)
		return;
	iod_set_bytes(&r->iods[r->nr], &r->sgls[r->nr], &r->pieces[r->nr], BODY_AKEY, more->body,
		      from, to);
	if (e != NULL && more->cut) {
		r->iods[r->nr].iod_size = 0;
		r->sgls[r->nr].sg_nr = 0;
	}
	r->nr++;
}

/* One call of libdaos. */
struct sending {
	struct slot s;
	daos_handle_t th;
	uint64_t flags;
	struct request *r; /* NULL: a punch */
	bool write;
	const daos_iod_t *seen; /* NULL, or the bytes that it depends on */
	const void *bytes;
};

static int
send_now(void *arg)
{
	const struct sending *q = arg;
	struct request *r = q->r;
	daos_key_t dkey;

	if (r == NULL) {
		d_iov_set(&dkey, (void *)q->s.key, strlen(q->s.key));
		return q->seen != NULL ? dc_obj_punch_seen(q->s.oh, &dkey, q->seen, q->bytes)
				       : daos_obj_punch_dkeys(q->s.oh, q->th, 0, 1, &dkey, NULL);
	}
	if (!q->write)
		return daos_obj_fetch(q->s.oh, q->th, q->flags, &r->dkey, r->nr, r->iods, r->sgls,
				      NULL, NULL);
	if (q->seen != NULL)
		return dc_obj_update_seen(q->s.oh, q->flags, &r->dkey, r->nr, r->iods, r->sgls,
					  q->seen, q->bytes);
	return daos_obj_update(q->s.oh, q->th, q->flags, &r->dkey, r->nr, r->iods, r->sgls, NULL);
}

static int
send_routed(struct slot s, void *arg)
{
	struct sending *q = arg;
	bool announces = (q->write || q->r == NULL) && s.dir != NULL && dir_group_nr(s.oid) > 1;
	uint64_t began_ns = announces ? mono_ns() : 0;
	int rc =
	    announces ? dir_write_begin(s.dir->dfs, s.dir->oid, !q->write || q->seen == NULL) : 0;

	if (rc != 0)
		return rc == ECANCELED ? -DER_OP_CANCELED : daos_errno2der(rc);
	q->s = s;
	if (s.note == NULL || daos_handle_is_valid(q->th)) {
		rc = send_now(q);
	} else {
		s.note->oid = s.oid;
		s.note->name = s.key;
		rc = dc_noted(s.note, send_now, q);
	}
	if (rc == 0 && announces && dir_writes_end(s.dir->dfs, began_ns) != 0)
		return -DER_IO;
	if (rc == 0 && s.dir != NULL && q->r != NULL && (q->write || q->r->iods[0].iod_size == 0))
		dir_advice_take(s.dir, s.oh);
	return rc;
}

static int
send_noted(struct sending q)
{
	if ((q.flags & DAOS_COND_DKEY_INSERT) != 0)
		return slot_insert(q.s, send_routed, &q);
	return slot_call(q.s, q.th, send_routed, &q);
}

int
entry_fetch(struct slot s, daos_handle_t th, struct entry_more *more, struct dfs_entry *ret_e)
{
	struct request r;
	int rc;

	request_init(&r, s, NULL, more);
	rc = send_noted((struct sending){.s = s, .th = th, .r = &r});
	if (rc != 0 && rc != -DER_REC2BIG)
		return daos_der2errno(rc);
	for (uint32_t i = 0; more != NULL && i < more->value_nr; i++)
		more->values[i].len = r.iods[1 + i].iod_size;
	if (rc != 0)
		return ERANGE;
	if (r.iods[0].iod_size == 0 || r.sgls[0].sg_nr_out == 0 || r.pieces[0].iov.iov_len == 0)
		return ENOENT;
	return entry_decode(r.inode, ret_e);
}

int
entry_store_new(struct slot s, daos_handle_t th, const struct dfs_entry *e,
		const struct entry_more *more)
{
	uint64_t cond =
	    daos_handle_is_valid(th) ? 0 : DAOS_COND_DKEY_INSERT | DAOS_COND_NOT_PUNCHED;
	struct request r;

	request_init(&r, s, e, more);
	return daos_der2errno(
	    send_noted((struct sending){.s = s, .th = th, .flags = cond, .r = &r, .write = true}));
}

/* The bytes of the inode that a change depends on. */
struct condition {
	daos_iod_t iod;
	d_sg_list_t sgl;
	struct piece piece;
	uint8_t inode[DFS_INODE_BYTES];
};

static const void *
condition_init(struct condition *c, const struct dfs_entry *old)
{
	static const struct dfs_entry plain = {.flags = E_PLAIN_SMALL};
	size_t from = old == NULL ? FLAGS_OFF : 0, to = FLAGS_OFF + sizeof(plain.flags);

	if (old != NULL)
		to = (old->flags & E_EXTENDED) != 0 ? DFS_INODE_BYTES : DFS_INODE_3_BYTES;
	entry_encode(old != NULL ? old : &plain, c->inode);
	iod_set_bytes(&c->iod, &c->sgl, &c->piece, INODE_AKEY, c->inode, from, to);
	return c->inode + from;
}

int
entry_store_over(struct slot s, daos_handle_t th, const struct dfs_entry *old,
		 const struct dfs_entry *e, const struct entry_more *more)
{
	struct condition c;
	const void *bytes;
	struct request r;

	if (daos_handle_is_valid(th))
		return entry_store_new(s, th, e, more);
	request_init(&r, s, e, more);
	bytes = condition_init(&c, old);
	return daos_der2errno(send_noted((struct sending){.s = s,
							  .flags = DAOS_COND_DKEY_UPDATE,
							  .r = &r,
							  .write = true,
							  .seen = &c.iod,
							  .bytes = bytes}));
}

int
entry_punch(struct slot s, daos_handle_t th, const struct dfs_entry *old)
{
	struct sending q = {.s = s, .th = th};
	struct condition c;

	if (daos_handle_is_inval(th)) {
		q.bytes = condition_init(&c, old);
		q.seen = &c.iod;
	}
	return daos_der2errno(send_noted(q));
}

void
expected_init(struct expected_entry *x, struct slot s, const struct dfs_entry *e)
{
	x->s = s;
	x->len = e == NULL ? 0 : (e->flags & E_EXTENDED) != 0 ? DFS_INODE_BYTES : DFS_INODE_3_BYTES;
	if (e != NULL)
		entry_encode(e, x->inode);
}

static int
expect_routed(struct slot s, void *arg)
{
	const struct sending *q = arg;
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)s.key, strlen(s.key));
	return dc_tx_expect(q->th, s.oh, &dkey, q->seen, q->bytes);
}

int
entry_expect(daos_handle_t th, const struct expected_entry *x)
{
	struct condition c;
	struct sending q = {.th = th, .seen = x->len != 0 ? &c.iod : NULL, .bytes = x->inode};

	iod_set_bytes(&c.iod, &c.sgl, &c.piece, INODE_AKEY, c.inode, 0, x->len);
	return daos_der2errno(slot_call(x->s, th, expect_routed, &q));
}

/* --- values --- */

struct akey_page {
	daos_handle_t th;
	daos_anchor_t anchor;
	uint32_t nr;
	daos_key_desc_t kds[AKEY_PAGE];
	char keys[AKEY_PAGE_BYTES];
};

static int
akeys_list(struct slot s, void *arg)
{
	struct akey_page *page = arg;
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, (void *)s.key, strlen(s.key));
	d_iov_set(&iov, page->keys, sizeof(page->keys));
	page->nr = AKEY_PAGE;
	return daos_obj_list_akey(s.oh, page->th, &dkey, &page->nr, page->kds, &sgl, &page->anchor,
				  NULL);
}

int
entry_each_xattr(struct slot s, daos_handle_t th, int (*fn)(const char *akey, void *arg), void *arg)
{
	const size_t prefix_len = strlen(XATTR_PREFIX);
	char akey[DFS_MAX_XATTR_NAME + sizeof(XATTR_PREFIX)];
	struct akey_page page = {.th = th};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&page.anchor)) {
		const char *p = page.keys;

		rc = daos_der2errno(slot_call(s, th, akeys_list, &page));
		for (uint32_t i = 0; rc == 0 && i < page.nr; p += page.kds[i++].kd_key_len) {
			size_t len = page.kds[i].kd_key_len;

			if (len <= prefix_len || memcmp(p, XATTR_PREFIX, prefix_len) != 0)
				continue;
			if (len >= sizeof(akey))
				return E2BIG;
			memcpy(akey, p, len);
			akey[len] = '\0';
			rc = fn(akey, arg);
		}
	}
	return rc;
}

static int
value_read(struct slot s, void *arg)
{
	enum { FIRST_BYTES = 1024 };
	const struct value_call *c = arg;
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)s.key, strlen(s.key));
	c->v->len = FIRST_BYTES;
	return value_fetch(s.oh, c->th, &dkey, c->v);
}

int
entry_value_read(struct slot s, daos_handle_t th, struct value *v)
{
	return daos_der2errno(slot_call(s, th, value_read, &(struct value_call){th, v}));
}
