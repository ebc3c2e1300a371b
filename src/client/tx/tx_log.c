/*
 * What a transaction remembers: changes in the order in which they were made, and what was read.
 */
#define LOG_FACILITY "tx"

#include <stdlib.h>
#include <string.h>

#include <daos_api.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/object/obj_csum.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"

enum { ENTRY_BYTES = 128 }; /* of a change or a read in the message, beside keys and data */

/* --- memory of a change: counted first, then laid out --- */

struct arena {
	uint8_t *p; /* NULL: only counting */
	size_t used;
};

static void *
take(struct arena *a, size_t bytes)
{
	void *p = a->p == NULL ? NULL : a->p + a->used;

	a->used += (bytes + 15) & ~(size_t)15;
	return p;
}

static void
take_key(struct arena *a, daos_key_t *dst, const daos_key_t *src)
{
	void *p = take(a, src->iov_len);

	if (p == NULL)
		return;
	if (src->iov_len > 0)
		memcpy(p, src->iov_buf, src->iov_len);
	d_iov_set(dst, p, src->iov_len);
}

static void
take_iods(struct arena *a, struct tx_change *c, const struct obj_io *io)
{
	daos_iod_t *iods = take(a, io->iod_nr * sizeof(*iods));
	uint64_t *sizes = take(a, io->iod_nr * sizeof(*sizes));

	for (uint32_t i = 0; i < io->iod_nr; i++) {
		const daos_iod_t *src = &io->iods[i];
		size_t bytes =
		    src->iod_type == DAOS_IOD_ARRAY ? src->iod_nr * sizeof(*src->iod_recxs) : 0;
		daos_recx_t *recxs = take(a, bytes);
		daos_key_t name;

		take_key(a, &name, &src->iod_name);
		if (iods == NULL)
			continue;
		iods[i] = *src;
		iods[i].iod_name = name;
		iods[i].iod_flags = 0;
		iods[i].iod_recxs = bytes > 0 ? recxs : NULL;
		if (bytes > 0)
			memcpy(recxs, src->iod_recxs, bytes);
		sizes[i] = io->sizes[i];
	}
	if (iods == NULL)
		return;
	c->iod_nr = io->iod_nr;
	c->iods = iods;
	c->sizes = sizes;
}

/* The data, or where it is. */
static void
take_data(struct arena *a, struct tx_change *c, const struct obj_io *io, uint64_t bytes, bool copy)
{
	uint32_t nr = copy ? 1 : io->iov_nr;
	struct iovec *iov = take(a, nr * sizeof(*iov));
	void *data = copy ? take(a, bytes) : NULL;

	if (iov == NULL)
		return;
	if (copy) {
		iov_to_buf(io->iov, (int)io->iov_nr, 0, data, bytes);
		iov[0] = (struct iovec){.iov_base = data, .iov_len = bytes};
	} else {
		memcpy(iov, io->iov, nr * sizeof(*iov));
	}
	c->iov = iov;
	c->iov_nr = nr;
	c->bytes = bytes;
}

/* --- changes --- */

static int
too_much(int rc, uint32_t limit, const char *what)
{
	log_err("a transaction takes at most %u %s; divide the work among several: " ERR_F, limit,
		what, ERR_P(rc));
	return rc;
}

/* rc if the message has no room for so many more bytes. */
static int
bytes_room(const struct tx_rw *rw, uint64_t bytes, int rc)
{
	if (bytes > TX_BYTES_MAX || rw->bytes + bytes > TX_BYTES_MAX)
		return too_much(rc, TX_BYTES_MAX, "bytes");
	return 0;
}

static int
change_enter(struct tx_rw *rw, struct tx_change *c, struct obj *obj, uint64_t bytes)
{
	c->obj = obj_ref(obj);
	c->number = (uint16_t)++rw->change_nr;
	rw->bytes += bytes;
	list_push_back(&rw->changes, &c->link);
	return 0;
}

static int
change_room(const struct tx_rw *rw, uint64_t bytes)
{
	if (rw->change_nr >= TX_OPS_MAX)
		return too_much(-DER_OVERFLOW, TX_OPS_MAX, "changes");
	return bytes_room(rw, bytes, -DER_REC2BIG);
}

int
tx_add_update(struct tx_rw *rw, struct obj *obj, const struct obj_io *io)
{
	bool copy = !(rw->flags & DAOS_TF_ZERO_COPY);
	struct tx_change *c = NULL;
	struct arena a = {0};
	uint64_t bytes = 0, recx_nr = 0, beside;
	int rc;

	for (uint32_t i = 0; i < io->iod_nr; i++) {
		bytes += io->sizes[i];
		recx_nr += io->iods[i].iod_type == DAOS_IOD_ARRAY ? io->iods[i].iod_nr : 1;
	}
	if (io->iod_nr > OBJ_IOD_MAX)
		return too_much(-DER_OVERFLOW, OBJ_IOD_MAX, "akeys in one call");
	if (recx_nr > OBJ_RECX_MAX)
		return too_much(-DER_OVERFLOW, OBJ_RECX_MAX, "extents in one call");
	rc = change_room(rw, bytes);
	if (rc != 0)
		return rc;
	beside = ENTRY_BYTES + rw_sums_bytes(obj, io) + (copy ? 0 : bytes);
	for (int pass = 0; pass < 2; pass++) {
		daos_key_t dkey;

		a.used = 0;
		c = take(&a, sizeof(*c));
		take_key(&a, &dkey, io->dkey);
		if (c != NULL)
			c->dkey = dkey;
		take_iods(&a, c, io);
		take_data(&a, c, io, bytes, copy);
		if (pass == 0) {
			/* keys and extents travel too */
			rc = change_room(rw, a.used + beside);
			if (rc != 0)
				return rc;
			a.p = mem_calloc(1, a.used);
			if (a.p == NULL)
				return -DER_NOMEM;
		}
	}
	c->has_dkey = true;
	return change_enter(rw, c, obj, a.used + beside);
}

int
tx_add_punch(struct tx_rw *rw, struct obj *obj, const daos_key_t *dkey, uint32_t akey_nr,
	     const daos_key_t *akeys)
{
	struct tx_change *c = NULL;
	struct arena a = {0};
	int rc;

	if (akey_nr > OBJ_IOD_MAX)
		return too_much(-DER_OVERFLOW, OBJ_IOD_MAX, "akeys in one call");
	for (int pass = 0; pass < 2; pass++) {
		daos_key_t *copies, key = {0};

		a.used = 0;
		c = take(&a, sizeof(*c));
		copies = take(&a, akey_nr * sizeof(*copies));
		if (dkey != NULL)
			take_key(&a, &key, dkey);
		for (uint32_t i = 0; i < akey_nr; i++)
			take_key(&a, copies != NULL ? &copies[i] : NULL, &akeys[i]);
		if (pass == 0) {
			rc = change_room(rw, a.used + ENTRY_BYTES);
			if (rc != 0)
				return rc;
			a.p = mem_calloc(1, a.used);
			if (a.p == NULL)
				return -DER_NOMEM;
			continue;
		}
		c->punch = true;
		c->has_dkey = dkey != NULL;
		c->dkey = key;
		c->akeys = copies;
		c->akey_nr = akey_nr;
	}
	return change_enter(rw, c, obj, a.used + ENTRY_BYTES);
}

void
tx_changes_fini(struct tx_rw *rw)
{
	struct tx_change *c;

	while ((c = list_pop_front(&rw->changes, struct tx_change, link)) != NULL) {
		obj_unref(c->obj);
		free(c);
	}
	rw->change_nr = 0;
	rw->bytes = 0;
}

static bool
same_obj(const struct tx_change *c, const struct obj *obj)
{
	return c->obj->oid.lo == obj->oid.lo && c->obj->oid.hi == obj->oid.hi;
}

bool
tx_touches(const struct tx_change *c, const struct obj *obj, const daos_key_t *dkey)
{
	return same_obj(c, obj) && (dkey == NULL || !c->has_dkey || tx_key_eq(&c->dkey, dkey));
}

bool
tx_hides(const struct tx_change *c, const struct obj *obj, const daos_key_t *dkey,
	 const daos_key_t *akey)
{
	if (!c->punch || !tx_touches(c, obj, dkey))
		return false;
	if (c->akey_nr == 0)
		return !c->has_dkey || dkey != NULL;
	for (uint32_t i = 0; akey != NULL && i < c->akey_nr; i++)
		if (tx_key_eq(&c->akeys[i], akey))
			return true;
	return false;
}

bool
tx_changed(const struct tx_rw *rw, const struct obj *obj, const daos_key_t *dkey)
{
	list_for_each_entry (change, struct tx_change, link, &rw->changes)
		if (tx_touches(change, obj, dkey))
			return true;
	return false;
}

/* --- reads --- */

static uint64_t
read_hash(const struct tx_read *r)
{
	uint64_t h = hash_combine(hash_combine(r->oid.lo, r->oid.hi),
				  r->shard * 4ull + r->has_dkey * 2 + r->has_akey);

	if (r->has_dkey)
		h = hash_bytes(r->dkey.iov_buf, r->dkey.iov_len, h);
	if (r->has_akey)
		h = hash_bytes(r->akey.iov_buf, r->akey.iov_len, h);
	return h;
}

static bool
read_eq(const struct tx_read *a, const struct tx_read *b)
{
	return a->oid.lo == b->oid.lo && a->oid.hi == b->oid.hi && a->shard == b->shard &&
	       a->has_dkey == b->has_dkey && a->has_akey == b->has_akey &&
	       (!a->has_dkey || tx_key_eq(&a->dkey, &b->dkey)) &&
	       (!a->has_akey || tx_key_eq(&a->akey, &b->akey));
}

static int
read_add(struct tx_rw *rw, daos_obj_id_t oid, uint32_t shard, const daos_key_t *dkey,
	 const daos_key_t *akey)
{
	struct tx_read read = {
	    .oid = oid,
	    .shard = shard,
	    .has_dkey = dkey != NULL,
	    .has_akey = akey != NULL,
	};
	struct tx_read_rec *rec;
	size_t dkey_len, akey_len;
	uint64_t hash;
	uint8_t *p;

	if (rw->flags & DAOS_TF_RDONLY)
		return 0; /* nothing will ask */
	if (dkey != NULL)
		read.dkey = *dkey;
	if (akey != NULL)
		read.akey = *akey;
	hash = read_hash(&read);
	if (HTABLE_FIND(r, struct tx_read_rec, node, &rw->reads, hash, read_eq(&r->read, &read)) !=
	    NULL)
		return 0;
	dkey_len = dkey != NULL ? dkey->iov_len : 0;
	akey_len = akey != NULL ? akey->iov_len : 0;
	if (rw->read_nr >= TX_READS_MAX)
		return too_much(-DER_OVERFLOW, TX_READS_MAX, "reads, unless it is DAOS_TF_RDONLY");
	if (bytes_room(rw, dkey_len + akey_len + ENTRY_BYTES, -DER_OVERFLOW) != 0)
		return -DER_OVERFLOW;
	rec = mem_alloc(sizeof(*rec) + dkey_len + akey_len);
	if (rec == NULL)
		return -DER_NOMEM;
	rec->read = read;
	p = (uint8_t *)(rec + 1);
	if (dkey_len > 0)
		memcpy(p, dkey->iov_buf, dkey_len);
	d_iov_set(&rec->read.dkey, p, dkey_len);
	if (akey_len > 0)
		memcpy(p + dkey_len, akey->iov_buf, akey_len);
	d_iov_set(&rec->read.akey, p + dkey_len, akey_len);
	htable_insert(&rw->reads, &rec->node, hash);
	list_push_back(&rw->read_list, &rec->link);
	rw->read_nr++;
	rw->bytes += dkey_len + akey_len + ENTRY_BYTES;
	return 0;
}

/* That a directory lacks a name is true only under its present layout. */
int
tx_add_read(struct tx_rw *rw, const struct obj *obj, uint32_t group, const daos_key_t *dkey,
	    const daos_key_t *akey)
{
	const uint32_t shard = group * obj->shape.group_size;
	struct dir_key key;
	const daos_key_t layout = dir_key_make(&key, DIR_KEY_LAYOUT, group);
	int rc = read_add(rw, obj->oid, shard, dkey, akey);

	if (rc == 0 && obj->shape.group_nr == 1 && obj->dir.generation != 0)
		rc = read_add(rw, dir_header_oid(obj->oid), shard, &layout, NULL);
	return rc;
}

void
tx_reads_fini(struct tx_rw *rw)
{
	struct tx_read_rec *rec;

	while ((rec = list_first(&rw->read_list, struct tx_read_rec, link)) != NULL) {
		htable_remove(&rw->reads, &rec->node);
		list_del(&rec->link);
		free(rec);
	}
	rw->read_nr = 0;
}
