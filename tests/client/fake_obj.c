/*
 * The targets of the fake system: objects, and the requests on them. Array values are bytes with a
 * map of which are there, up to 64 MiB; records are not told apart beyond their size.
 */
#include "fake_internal.h"
#include "proto/object/wide_proto.h"

struct akey {
	struct list link;
	uint8_t *name;
	size_t len;
	uint64_t rec_size;
	bool single;
	uint8_t *data;
	uint8_t *there; /* per byte */
	uint64_t cap;
};
struct dkey {
	struct list link;
	uint8_t *name;
	size_t len;
	struct list akeys;
};

/* --- store --- */

static void
akey_free(struct akey *a)
{
	list_del(&a->link);
	free(a->name);
	free(a->data);
	free(a->there);
	free(a);
}

static void
dkey_free(struct dkey *d)
{
	while (!list_empty(&d->akeys))
		akey_free(list_first(&d->akeys, struct akey, link));
	list_del(&d->link);
	free(d->name);
	free(d);
}

void
fobj_free(struct fobj *o)
{
	while (!list_empty(&o->dkeys))
		dkey_free(list_first(&o->dkeys, struct dkey, link));
	list_del(&o->link);
	free(o);
}

static void *
copy_of(const void *p, size_t len)
{
	void *q = malloc(len + 1);

	memcpy(q, p, len);
	return q;
}

static struct fobj *
fobj_find(struct target *t, const uuid_t cont, daos_obj_id_t oid, bool create)
{
	struct list *pos;
	struct fobj *o;

	list_for_each (pos, &t->objs) {
		o = list_entry(pos, struct fobj, link);
		if (o->oid.lo == oid.lo && o->oid.hi == oid.hi && uuid_compare(o->cont, cont) == 0)
			return o;
	}
	if (!create)
		return NULL;
	o = calloc(1, sizeof(*o));
	uuid_copy(o->cont, cont);
	o->oid = oid;
	list_init(&o->dkeys);
	list_push_back(&t->objs, &o->link);
	return o;
}

static struct fset *
fset_of(struct target *t, daos_obj_id_t oid)
{
	struct list *pos;
	struct fset *fs;

	list_for_each (pos, &t->sets) {
		fs = list_entry(pos, struct fset, link);
		if (fs->oid.lo == oid.lo && fs->oid.hi == oid.hi)
			return fs;
	}
	fs = calloc(1, sizeof(*fs));
	fs->oid = oid;
	list_push_back(&t->sets, &fs->link);
	return fs;
}

static struct dkey *
dkey_find(struct fobj *o, const daos_key_t *key, bool create)
{
	struct list *pos;
	struct dkey *d;

	if (o == NULL)
		return NULL;
	list_for_each (pos, &o->dkeys) {
		d = list_entry(pos, struct dkey, link);
		if (d->len == key->iov_len && memcmp(d->name, key->iov_buf, d->len) == 0)
			return d;
	}
	if (!create)
		return NULL;
	d = calloc(1, sizeof(*d));
	d->name = copy_of(key->iov_buf, key->iov_len);
	d->len = key->iov_len;
	list_init(&d->akeys);
	list_push_back(&o->dkeys, &d->link);
	return d;
}

static struct akey *
akey_find(struct dkey *d, const daos_key_t *key, bool create)
{
	struct list *pos;
	struct akey *a;

	if (d == NULL)
		return NULL;
	list_for_each (pos, &d->akeys) {
		a = list_entry(pos, struct akey, link);
		if (a->len == key->iov_len && memcmp(a->name, key->iov_buf, a->len) == 0)
			return a;
	}
	if (!create)
		return NULL;
	a = calloc(1, sizeof(*a));
	a->name = copy_of(key->iov_buf, key->iov_len);
	a->len = key->iov_len;
	list_push_back(&d->akeys, &a->link);
	return a;
}

static void
akey_room(struct akey *a, uint64_t end)
{
	if (end <= a->cap)
		return;
	end = (end + 4095) & ~4095ull;
	a->data = realloc(a->data, end);
	a->there = realloc(a->there, end);
	memset(a->data + a->cap, 0, end - a->cap);
	memset(a->there + a->cap, 0, end - a->cap);
	a->cap = end;
}

/* End of the last byte that is there. */
static uint64_t
akey_end(const struct akey *a)
{
	uint64_t end = a->cap;

	while (end > 0 && !a->there[end - 1])
		end--;
	return end;
}

static bool
dkey_is_empty(const struct dkey *d)
{
	struct list *pos;

	list_for_each (pos, &d->akeys)
		if (akey_end(list_entry(pos, struct akey, link)) > 0)
			return false;
	return true;
}

/* --- object requests --- */

static int
check_conds(struct fobj *o, const struct obj_rw *m)
{
	struct dkey *d = dkey_find(o, &m->dkey, false);
	uint64_t f = m->head.flags;
	uint32_t i;

	if ((f & DAOS_COND_DKEY_INSERT) && d != NULL)
		return -DER_EXIST;
	if ((f & (DAOS_COND_DKEY_UPDATE | DAOS_COND_DKEY_FETCH)) && d == NULL)
		return -DER_NONEXIST;
	for (i = 0; i < m->iod_nr; i++) {
		bool there = akey_find(d, &m->iods[i].iod_name, false) != NULL;
		uint64_t af = f & DAOS_COND_PER_AKEY ? m->iods[i].iod_flags : f;

		if ((af & DAOS_COND_AKEY_INSERT) && there)
			return -DER_EXIST;
		if ((af & (DAOS_COND_AKEY_UPDATE | DAOS_COND_AKEY_FETCH)) && !there)
			return -DER_NONEXIST;
	}
	return 0;
}

static void
update_iod(struct dkey *d, const daos_iod_t *iod, const uint8_t **data)
{
	struct akey *a = akey_find(d, &iod->iod_name, true);
	uint32_t i;

	a->single = iod->iod_type == DAOS_IOD_SINGLE;
	if (a->single) {
		a->cap = 0;
		free(a->data);
		free(a->there);
		a->data = a->there = NULL;
		akey_room(a, iod->iod_size);
		memcpy(a->data, *data, iod->iod_size);
		memset(a->there, 1, iod->iod_size);
		a->rec_size = iod->iod_size;
		*data += iod->iod_size;
		return;
	}
	if (iod->iod_size != 0)
		a->rec_size = iod->iod_size;
	for (i = 0; i < iod->iod_nr; i++) {
		uint64_t off = iod->iod_recxs[i].rx_idx * a->rec_size;
		uint64_t len = iod->iod_recxs[i].rx_nr * a->rec_size;

		if (iod->iod_size == 0) { /* punch */
			uint64_t end = off + len < a->cap ? off + len : a->cap;

			for (; off < end; off++)
				a->there[off] = 0;
			continue;
		}
		akey_room(a, off + len);
		memcpy(a->data + off, *data, len);
		memset(a->there + off, 1, len);
		*data += len;
	}
}

void co_fn
h_update(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	struct fake *fake = t->fake;
	struct obj_scratch s = {0};
	struct obj_rw_rep rep = {0};
	uint8_t *bulk = NULL;
	const uint8_t *data;
	struct codec_wr w;
	struct fobj *o;
	struct obj_rw m;
	uint32_t i;
	uuid_t cont;
	int rc;

	if (fake_arrived(in, fake))
		return;
	while (fake->hold)
		co_waitq_wait(&fake->holdq, 0);
	rc = obj_rw_decode(in->body, in->body_len, &s, &m);
	assert(rc == 0);
	rc = fake_check_head(fake, &m.head, in->map_ver, cont);
	data = m.inl;
	if (rc == 0 && (m.rw_flags & OBJ_RW_PROOF) && m.proof <= fset_of(t, m.head.oid)->punched)
		rc = -DER_EP_OLD;
	if (rc == 0 && (m.rw_flags & OBJ_RW_BULK)) {
		struct rpc_bulk_desc desc = {.bytes = m.bulk, .len = m.bulk_len};
		struct iovec iov = {.iov_len = rpc_bulk_desc_size(&desc)};

		assert(!obj_rw_fits(iov.iov_len, &m.dkey, m.iods, m.iod_nr, 0));
		bulk = iov.iov_base = malloc(iov.iov_len);
		rc = rpc_bulk_pull(in, &desc, 0, &iov, 1, 0);
		data = bulk;
	}
	if (rc == 0 && !fake_check_ident(fake, &m.head)) {
		o = fobj_find(t, cont, m.head.oid, true);
		rc = check_conds(o, &m);
		for (i = 0; rc == 0 && i < m.iod_nr; i++)
			update_iod(dkey_find(o, &m.dkey, true), &m.iods[i], &data);
		rep.epoch = ++fake->epoch;
	}
	codec_wr_init(&w, 0);
	obj_rw_rep_encode(&w, &rep);
	fake_reply(in, fake, rc, w.base, w.len);
	codec_wr_fini(&w);
	free(bulk);
	obj_scratch_fini(&s);
}

enum { PIECES_MAX = 4096 };

/* Lay one iod's records out: pieces, inline bytes or bytes at their place in the bulk image. */
static uint32_t
fetch_iod(struct akey *a, const daos_iod_t *iod, uint64_t *pieces, uint8_t *inl, uint32_t *inl_len,
	  uint8_t *image, uint64_t image_off)
{
	uint32_t i, nr = 0;

	for (i = 0; i < iod->iod_nr; i++) {
		uint64_t rec = a == NULL ? 0 : a->rec_size;
		uint64_t size = rec != 0 ? rec : iod->iod_size;
		uint64_t off =
		    iod->iod_type == DAOS_IOD_SINGLE ? 0 : iod->iod_recxs[i].rx_idx * size;
		uint64_t len =
		    iod->iod_type == DAOS_IOD_SINGLE ? rec : iod->iod_recxs[i].rx_nr * size;
		uint64_t k = 0;

		while (k < len) {
			bool there = a != NULL && off + k < a->cap && a->there[off + k];
			uint64_t begin = k;

			while (k < len &&
			       (a != NULL && off + k < a->cap && a->there[off + k]) == there)
				k++;
			if (nr == PIECES_MAX)
				return UINT32_MAX; /* the caller asks for too much at once */
			pieces[nr++] = (k - begin) | (there ? 0 : OBJ_PIECE_HOLE);
			if (there && image != NULL) {
				memcpy(image + image_off, a->data + off + begin, k - begin);
			} else if (there) {
				memcpy(inl + *inl_len, a->data + off + begin, k - begin);
				*inl_len += k - begin;
			}
			image_off += k - begin;
		}
	}
	return nr;
}

/* Extents that exist within those asked for. */
static uint32_t
fetch_recxs(struct akey *a, const daos_iod_t *iod, daos_recx_t *recxs)
{
	uint32_t i, nr = 0;
	uint64_t r;

	if (a == NULL || iod->iod_type == DAOS_IOD_SINGLE)
		return 0;
	for (i = 0; i < iod->iod_nr; i++) {
		for (r = iod->iod_recxs[i].rx_idx;
		     r < iod->iod_recxs[i].rx_idx + iod->iod_recxs[i].rx_nr; r++) {
			uint64_t off = r * a->rec_size;

			if (off >= a->cap || !a->there[off])
				continue;
			if (nr > 0 && recxs[nr - 1].rx_idx + recxs[nr - 1].rx_nr == r)
				recxs[nr - 1].rx_nr++;
			else
				recxs[nr++] = (daos_recx_t){.rx_idx = r, .rx_nr = 1};
		}
	}
	return nr;
}

/* Only what exists: push piece by piece so that the caller's holes stay untouched. */
static int co_fn
push_pieces(struct rpc_in *in, const struct obj_rw *m, uint8_t *image, const uint32_t *piece_nr,
	    const uint64_t *pieces)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	uint64_t base = 0, p = 0;
	uint32_t i, j;
	int rc = 0;

	for (i = 0; rc == 0 && i < m->iod_nr; i++) {
		uint64_t off = base;

		for (j = 0; rc == 0 && j < piece_nr[i]; j++, p++) {
			uint64_t len = pieces[p] & ~OBJ_PIECE_HOLE;
			struct iovec iov = {.iov_base = image + off, .iov_len = len};

			if (!(pieces[p] & OBJ_PIECE_HOLE))
				rc = rpc_bulk_push(in, &desc, off, &iov, 1, 0);
			off += len;
		}
		base += m->data_sizes[i];
	}
	return rc;
}

void co_fn
h_fetch(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	struct fake *fake = t->fake;
	struct obj_scratch s = {0};
	struct obj_rw_rep rep = {0};
	uint64_t *pieces, sizes[64], total = 0, base = 0;
	uint32_t piece_nr[64], recx_nr[64], i, p = 0, recx = 0, inl_len = 0;
	uint8_t *image = NULL, *inl;
	daos_recx_t *recxs;
	struct codec_wr w;
	struct fobj *o;
	struct obj_rw m;
	uuid_t cont;
	int rc;

	if (fake_arrived(in, fake))
		return;
	while (fake->hold)
		co_waitq_wait(&fake->holdq, 0);
	rc = obj_rw_decode(in->body, in->body_len, &s, &m);
	assert(rc == 0 && m.iod_nr <= 64 && m.data_sizes != NULL);
	rc = fake_check_head(fake, &m.head, in->map_ver, cont);
	pieces = calloc(PIECES_MAX, sizeof(*pieces));
	recxs = calloc(PIECES_MAX, sizeof(*recxs));
	inl = malloc(OBJ_INLINE_MAX);
	o = fobj_find(t, cont, m.head.oid, false);
	if (rc == 0)
		rc = check_conds(o, &m);
	for (i = 0; i < m.iod_nr; i++)
		total += m.data_sizes[i];
	if (m.rw_flags & OBJ_RW_BULK)
		image = calloc(1, total + 1);
	else
		assert(total <= OBJ_INLINE_MAX);
	for (i = 0; rc == 0 && i < m.iod_nr; i++) {
		struct akey *a =
		    akey_find(dkey_find(o, &m.dkey, false), &m.iods[i].iod_name, false);

		sizes[i] = a == NULL ? 0 : a->rec_size;
		if (a != NULL && a->single && a->rec_size > m.data_sizes[i] &&
		    !(m.rw_flags & OBJ_RW_SIZE_ONLY))
			rc = -DER_REC2BIG;
	}
	for (i = 0; rc == 0 && i < m.iod_nr; i++) {
		struct akey *a =
		    akey_find(dkey_find(o, &m.dkey, false), &m.iods[i].iod_name, false);

		recx_nr[i] =
		    m.rw_flags & OBJ_RW_RECX ? fetch_recxs(a, &m.iods[i], recxs + recx) : 0;
		recx += recx_nr[i];
		piece_nr[i] = 0;
		if (!(m.rw_flags & OBJ_RW_SIZE_ONLY))
			piece_nr[i] =
			    fetch_iod(a, &m.iods[i], pieces + p, inl, &inl_len, image, base);
		if (piece_nr[i] == UINT32_MAX) {
			assert(m.iod_nr == 1);
			rc = -DER_OVERFLOW;
			break;
		}
		p += piece_nr[i];
		base += m.data_sizes[i];
	}
	if (rc == 0 && image != NULL)
		rc = push_pieces(in, &m, image, piece_nr, pieces);
	rep.iod_nr = m.iod_nr;
	rep.sizes = sizes;
	rep.epoch = fake->epoch;
	if (rc == 0) {
		rep.piece_nr = piece_nr;
		rep.piece_len = pieces;
		rep.recx_nr = m.rw_flags & OBJ_RW_RECX ? recx_nr : NULL;
		rep.recxs = recxs;
		rep.inl = inl;
		rep.inl_len = inl_len;
	}
	codec_wr_init(&w, 0);
	if (rc == 0 || rc == -DER_REC2BIG)
		obj_rw_rep_encode(&w, &rep);
	if (w.len > RPC_INLINE_MAX)
		fake_reply(in, fake, -DER_OVERFLOW, NULL, 0);
	else
		fake_reply(in, fake, rc, w.base, w.len);
	codec_wr_fini(&w);
	free(image);
	free(inl);
	free(pieces);
	free(recxs);
	obj_scratch_fini(&s);
}

static int
punch(struct target *t, const uuid_t cont, const struct obj_punch *m)
{
	struct fobj *o = fobj_find(t, cont, m->head.oid, false);
	struct dkey *d = m->has_dkey ? dkey_find(o, &m->dkey, false) : NULL;
	bool cond = (m->head.flags & DAOS_COND_PUNCH) != 0;
	uint32_t i;

	if (!m->has_dkey) {
		if (o == NULL)
			return cond ? -DER_NONEXIST : 0;
		fobj_free(o);
		return 0;
	}
	if (d == NULL)
		return cond ? -DER_NONEXIST : 0;
	if (m->akey_nr == 0) {
		dkey_free(d);
		return 0;
	}
	for (i = 0; i < m->akey_nr; i++) {
		struct akey *a = akey_find(d, &m->akeys[i], false);

		if (a != NULL)
			akey_free(a);
		else if (cond)
			return -DER_NONEXIST;
	}
	return 0;
}

/* A whole object: what its groups' sets say about it. True: nothing else is to be done. */
static bool
punch_set(struct target *t, const struct obj_punch *m, struct obj_punch_rep *rep)
{
	struct fset *fs = fset_of(t, m->head.oid);

	if (m->groups == OBJ_PUNCH_ALONE && fs->set.prefix != 0) {
		rep->set = fs->set;
		rep->seen = t->fake->epoch;
		return true;
	}
	rep->done = true;
	if (m->groups == OBJ_PUNCH_MEMBER)
		fs->punched = t->fake->epoch;
	if (m->groups == OBJ_PUNCH_LAST && fs->entered > m->seen)
		rep->set_stays = true;
	else if (m->groups == OBJ_PUNCH_LAST)
		fs->set.prefix = 0;
	return false;
}

void co_fn
h_punch(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	struct obj_scratch s = {0};
	struct obj_punch_rep rep = {0};
	struct obj_punch m;
	struct codec_wr w;
	uuid_t cont;
	int rc;

	if (fake_arrived(in, t->fake))
		return;
	rc = obj_punch_decode(in->body, in->body_len, &s, &m);
	assert(rc == 0);
	rc = fake_check_head(t->fake, &m.head, in->map_ver, cont);
	if (rc == 0 && !punch_set(t, &m, &rep) && !fake_check_ident(t->fake, &m.head)) {
		rc = punch(t, cont, &m);
		t->fake->epoch++;
	}
	codec_wr_init(&w, 0);
	obj_punch_rep_encode(&w, &rep);
	fake_reply(in, t->fake, rc, w.base, rc == 0 ? w.len : 0);
	codec_wr_fini(&w);
	obj_scratch_fini(&s);
}

/* No test has two appenders, so the lock is always free. */
void
h_append_lock(struct rpc_in *in, void *arg)
{
	struct target *t = arg;

	if (!fake_arrived(in, t->fake))
		fake_reply(in, t->fake, 0, NULL, 0);
}

/* A target of the fake reaches no other, so it leaves all groups to the client. */
void
h_spread(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	struct spread_req m;
	struct codec_wr w;
	uint8_t *states;
	int rc;

	if (fake_arrived(in, t->fake))
		return;
	rc = spread_req_decode(in->body, in->body_len, &m);
	assert(rc == 0);
	states = memset(malloc(m.nr), SPREAD_LEFT, m.nr);
	codec_wr_init(&w, 0);
	spread_rep_encode(&w, &(struct spread_rep){.nr = m.nr, .states = states});
	fake_reply(in, t->fake, rc, w.base, w.len);
	codec_wr_fini(&w);
	free(states);
}

void
h_groups(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	struct obj_enter_rep rep = {0};
	struct obj_enter m;
	struct codec_wr w;
	struct fset *fs;
	uuid_t cont;
	int rc;

	if (fake_arrived(in, t->fake))
		return;
	rc = obj_enter_decode(in->body, in->body_len, &m);
	assert(rc == 0);
	rc = fake_check_head(t->fake, &m.head, in->map_ver, cont);
	if (rc == 0) {
		fs = fset_of(t, m.head.oid);
		if (fs->set.prefix == 0)
			fs->set = m.set;
		obj_groups_add(&fs->set, m.total, m.first, m.last, m.dense);
		rep.set = fs->set;
		rep.proof = fs->entered = ++t->fake->epoch;
	}
	codec_wr_init(&w, 0);
	obj_enter_rep_encode(&w, &rep);
	fake_reply(in, t->fake, rc, w.base, rc == 0 ? w.len : 0);
	codec_wr_fini(&w);
}

/* Keys or extents by number: the anchor is how many were given out. */
static int
list(struct target *t, const uuid_t cont, const struct obj_list *m, struct obj_list_rep *rep)
{
	struct fobj *o = fobj_find(t, cont, m->head.oid, false);
	struct dkey *d = m->kind == OBJ_LIST_DKEY ? NULL : dkey_find(o, &m->dkey, false);
	uint64_t pos = 0, start, bytes = 0;
	struct list *head = NULL, *l;

	memcpy(&start, m->anchor, sizeof(start));
	rep->eof = true;
	if (m->kind == OBJ_LIST_RECX) {
		struct akey *a = akey_find(d, &m->akey, false);
		daos_recx_t all = {.rx_nr =
				       a == NULL || a->rec_size == 0 ? 0 : a->cap / a->rec_size};
		daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &all};
		static daos_recx_t recxs[PIECES_MAX];
		uint32_t nr = fetch_recxs(a, &iod, recxs), i;

		for (i = start; i < nr && rep->nr < m->max_nr && rep->nr < LIST_KEYS_MAX; i++) {
			rep->recxs[rep->nr] = recxs[m->descending ? nr - 1 - i : i];
			rep->rec_sizes[rep->nr] = a->rec_size;
			rep->epochs[rep->nr++] = t->fake->epoch;
		}
		rep->eof = i >= nr;
		pos = i;
		memcpy(rep->anchor, &pos, sizeof(pos));
		return 0;
	}
	if (m->kind == OBJ_LIST_DKEY && o != NULL)
		head = &o->dkeys;
	else if (m->kind == OBJ_LIST_AKEY && d != NULL)
		head = &d->akeys;
	if (head == NULL)
		return 0;
	list_for_each (l, head) {
		/* struct dkey and struct akey begin alike */
		struct akey *k = list_entry(l, struct akey, link);

		if (pos++ < start)
			continue;
		if (rep->nr == m->max_nr || rep->nr == LIST_KEYS_MAX ||
		    bytes + k->len > m->max_bytes) {
			pos--;
			rep->eof = false;
			if (rep->nr == 0)
				rep->key2big = k->len;
			break;
		}
		d_iov_set(&rep->keys[rep->nr++], k->name, k->len);
		bytes += k->len;
	}
	memcpy(rep->anchor, &pos, sizeof(pos));
	return 0;
}

void co_fn
h_list(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	daos_key_t keys[LIST_KEYS_MAX];
	daos_recx_t recxs[LIST_KEYS_MAX];
	uint64_t sizes[LIST_KEYS_MAX], epochs[LIST_KEYS_MAX];
	struct obj_list_rep rep = {
	    .keys = keys, .recxs = recxs, .rec_sizes = sizes, .epochs = epochs};
	struct obj_scratch s = {0};
	struct codec_wr w;
	struct obj_list m;
	uuid_t cont;
	int rc;

	if (fake_arrived(in, t->fake))
		return;
	rc = obj_list_decode(in->body, in->body_len, &m);
	assert(rc == 0);
	rc = fake_check_head(t->fake, &m.head, in->map_ver, cont);
	if (rc == 0)
		rc = list(t, cont, &m, &rep);
	if (m.want_set)
		rep.set = fset_of(t, m.head.oid)->set;
	codec_wr_init(&w, 0);
	obj_list_rep_encode(&w, m.kind, &rep);
	fake_reply(in, t->fake, rc, w.base, rc == 0 ? w.len : 0);
	codec_wr_fini(&w);
	obj_scratch_fini(&s);
}

static void
query(struct target *t, const uuid_t cont, const struct obj_query *m, struct obj_query_rep *rep)
{
	struct fobj *o = fobj_find(t, cont, m->head.oid, false);
	bool min = (m->query_flags & DAOS_GET_MIN) != 0;
	struct list *l;

	rep->max_epoch = o == NULL ? 0 : t->fake->epoch;
	if (o == NULL || m->query_flags == 0)
		return;
	list_for_each (l, &o->dkeys) {
		struct dkey *d = list_entry(l, struct dkey, link);
		struct akey *a = m->akey.iov_len > 0 ? akey_find(d, &m->akey, false) : NULL;
		uint64_t v = 0;

		memcpy(&v, d->name, sizeof(v));
		if (!(m->query_flags & DAOS_GET_DKEY) && d != dkey_find(o, &m->dkey, false))
			continue;
		if (dkey_is_empty(d))
			continue;
		if ((m->query_flags & DAOS_GET_RECX) &&
		    (a == NULL || a->single || akey_end(a) == 0))
			continue;
		if (rep->found && (min ? v > rep->dkey : v < rep->dkey))
			continue;
		rep->found = true;
		rep->dkey = v;
		if (m->query_flags & DAOS_GET_RECX) {
			uint64_t last = (akey_end(a) - 1) / a->rec_size;

			rep->recx = (daos_recx_t){.rx_idx = last, .rx_nr = 1};
		}
	}
}

void co_fn
h_query(struct rpc_in *in, void *arg)
{
	struct target *t = arg;
	struct obj_query_rep rep = {0};
	struct obj_scratch s = {0};
	struct obj_query m;
	struct codec_wr w;
	uuid_t cont;
	int rc;

	if (fake_arrived(in, t->fake))
		return;
	rc = obj_query_decode(in->body, in->body_len, &m);
	assert(rc == 0);
	rc = fake_check_head(t->fake, &m.head, in->map_ver, cont);
	if (rc == 0)
		query(t, cont, &m, &rep);
	if (m.want_set) {
		rep.set = fset_of(t, m.head.oid)->set;
		rep.seen = t->fake->epoch;
	}
	codec_wr_init(&w, 0);
	obj_query_rep_encode(&w, &rep);
	fake_reply(in, t->fake, rc, w.base, rc == 0 ? w.len : 0);
	codec_wr_fini(&w);
	obj_scratch_fini(&s);
}
