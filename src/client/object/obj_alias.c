/*
 * Long keys and their aliases. This is a stored format, version 1.
 *
 *	alias	[the beginning of the key] | magic 16 | u32 bytes of the key | SHA-256 of the key
 *
 * Only the alias of a lexical key has the beginning, which fills it to OBJ_KEY_MAX and keeps its
 * place in the order. A key that looks like an alias gets an alias too, so none is ever mistaken.
 *
 * Listings need the key itself. It is the array of bytes under dkey SHA-256, akey "k" of an object
 * of its own, whose type is DAOS_OT_OIT and whose low id is the first 8 bytes of the SHA-256. That
 * object survives as many failures as the key's owner. It is complete before the alias is first
 * written, and never changes or goes away. So it needs no part in transactions, snapshots and
 * rollbacks, and is always read at the latest epoch.
 */
#define LOG_FACILITY "object"

#include "client/object/obj_alias.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/le.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/object/obj_internal.h"

enum {
	MAGIC_BYTES = 16,
	DIGEST_BYTES = 32,
	TAIL_BYTES = MAGIC_BYTES + sizeof(uint32_t) + DIGEST_BYTES,
	PIECE_BYTES = 256 * 1024, /* of one update; it fits a pool without a bulk tier */
};

/* No file name and no key of a key-value object contains a zero. */
static const uint8_t magic[MAGIC_BYTES] = {0x00, 'l',  'o',  'n',  'g',  0x01, 0x9c, 0x5e,
					   0xd3, 0x27, 0xb8, 0x41, 0xfa, 0x6d, 0x12, 0xe5};

struct alias_block {
	struct alias_block *next;
	uint64_t data[];
};

/* --- the format --- */

static size_t
alias_bytes(const struct obj *obj, bool of_dkey)
{
	bool lexical = of_dkey ? daos_is_dkey_lexical(obj->oid) : daos_is_akey_lexical(obj->oid);

	return lexical ? OBJ_KEY_MAX : TAIL_BYTES;
}

d_iov_t
alias_mark(void)
{
	return (d_iov_t){
	    .iov_buf = (void *)magic, .iov_buf_len = MAGIC_BYTES, .iov_len = MAGIC_BYTES};
}

/* Return the tail of an alias, which begins with the magic, or NULL if the key is no alias. */
static const uint8_t *
tail_of(const uint8_t *key, size_t len, size_t alias_len)
{
	if (len != alias_len || memcmp(key + len - TAIL_BYTES, magic, MAGIC_BYTES) != 0)
		return NULL;
	return key + len - TAIL_BYTES;
}

static bool
needs_alias(const daos_key_t *key, size_t alias_len)
{
	return key->iov_len > OBJ_KEY_MAX || tail_of(key->iov_buf, key->iov_len, alias_len) != NULL;
}

static uint32_t
tail_key_bytes(const uint8_t *tail)
{
	return get32(tail + MAGIC_BYTES);
}

static int
tail_make(const void *key, size_t len, uint8_t ret_tail[TAIL_BYTES])
{
	uint32_t le = htole32((uint32_t)len);
	struct csum sha;
	int rc = csum_init(&sha, DAOS_PROP_CO_CSUM_SHA256);

	if (rc != 0)
		return rc;
	memcpy(ret_tail, magic, MAGIC_BYTES);
	memcpy(ret_tail + MAGIC_BYTES, &le, sizeof(le));
	csum_buf(&sha, key, len, ret_tail + TAIL_BYTES - DIGEST_BYTES);
	csum_fini(&sha);
	return 0;
}

/* --- the stored key --- */

/* Write or read a part of the stored key, outside any transaction. Returns -DER_NONEXIST if none of
 * that part is there. */
static int co_fn
stored_rw(struct op *op, const struct obj *owner, const uint8_t *tail, bool write, uint64_t off,
	  void *buf, uint64_t len)
{
	static char akey[] = "k";
	const uint8_t *digest = tail + TAIL_BYTES - DIGEST_BYTES;
	daos_oclass_id_t class = oid_class_bearing(owner->shape.group_size - owner->shape.data_nr);
	daos_recx_t recx = {.rx_idx = off, .rx_nr = len};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	struct iovec iov = {.iov_base = buf, .iov_len = len};
	daos_key_t dkey;
	struct obj_io io = {
	    .dkey = &dkey, .iod_nr = 1, .iods = &iod, .sizes = &len, .iov = &iov, .iov_nr = 1};
	uint64_t lo, epoch = op->epoch;
	struct tx *tx = op->tx;
	struct obj *obj;
	int rc;

	memcpy(&lo, digest, sizeof(lo));
	d_iov_set(&dkey, (void *)digest, DIGEST_BYTES);
	d_iov_set(&iod.iod_name, akey, 1);
	rc = obj_open_any(owner->cont, oid_make(DAOS_OT_OIT, class, le64toh(lo)), DAOS_OO_RW, &obj);
	if (rc != 0)
		return rc;
	op->tx = NULL;
	op->epoch = DAOS_EPOCH_MAX;
	rc = obj_rw_send(op, obj, &io, write);
	op->tx = tx;
	op->epoch = epoch;
	obj_unref(obj);
	return rc == 0 && iod.iod_size == 0 ? -DER_NONEXIST : rc;
}

/* Store a long key, unless it is there. The pieces are written in order, so a key whose last byte
 * is there is complete. */
static int co_fn
key_store(const struct aliases *a, const daos_key_t *key, const uint8_t *tail)
{
	uint8_t last;
	int rc = stored_rw(a->op, a->obj, tail, false, key->iov_len - 1, &last, 1);

	if (rc != -DER_NONEXIST)
		return rc;
	rc = 0;
	for (size_t off = 0; rc == 0 && off < key->iov_len; off += PIECE_BYTES)
		rc = stored_rw(a->op, a->obj, tail, true, off, (uint8_t *)key->iov_buf + off,
			       MIN(key->iov_len - off, PIECE_BYTES));
	return rc;
}

/* Append the key behind an alias to the caller's memory. */
static int co_fn
key_load(struct op *op, const struct obj *owner, const uint8_t *tail, struct iov_iter *to)
{
	uint32_t len = tail_key_bytes(tail);
	CLEANUP(freep)
	uint8_t *key = mem_calloc(1, len);
	uint8_t found[TAIL_BYTES];
	int rc = key == NULL ? -DER_NOMEM : stored_rw(op, owner, tail, false, 0, key, len);

	if (rc == 0 || rc == -DER_NONEXIST)
		rc = tail_make(key, len, found);
	if (rc != 0)
		return rc;
	if (memcmp(found, tail, TAIL_BYTES) != 0) {
		log_err("object %016lx.%016lx: a key of %u bytes is lost: " ERR_F, owner->oid.hi,
			owner->oid.lo, len, ERR_P(-DER_DATA_LOSS));
		return -DER_DATA_LOSS;
	}
	iov_iter_write(to, key, len);
	return 0;
}

/* --- from keys to aliases --- */

/* A copy that lives as long as the aliases. */
static void *
aliases_dup(struct aliases *a, const void *from, size_t len)
{
	struct alias_block *b = mem_alloc(sizeof(*b) + len);

	if (b == NULL)
		return NULL;
	b->next = a->blocks;
	a->blocks = b;
	return memcpy(b->data, from, len);
}

void
aliases_fini(struct aliases *a)
{
	while (a->blocks != NULL) {
		struct alias_block *b = a->blocks;

		a->blocks = b->next;
		free(b);
	}
}

static int co_fn
key_replace(struct aliases *a, daos_key_t *key, size_t alias_len)
{
	uint8_t *alias = aliases_dup(a, key->iov_buf, alias_len);
	int rc = alias == NULL
		     ? -DER_NOMEM
		     : tail_make(key->iov_buf, key->iov_len, alias + alias_len - TAIL_BYTES);

	if (rc == 0 && a->store)
		rc = key_store(a, key, alias + alias_len - TAIL_BYTES);
	if (rc == 0)
		d_iov_set(key, alias, alias_len);
	return rc;
}

static int co_fn
alias_keys(struct aliases *a, daos_key_t **keys, uint32_t nr, size_t alias_len)
{
	const daos_key_t *given = *keys;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		if (!needs_alias(&given[i], alias_len))
			continue;
		if (*keys == given)
			*keys = aliases_dup(a, given, nr * sizeof(*given));
		rc = *keys == NULL ? -DER_NOMEM : key_replace(a, &(*keys)[i], alias_len);
	}
	return rc;
}

int co_fn
alias_dkeys(struct aliases *a, daos_key_t **keys, uint32_t nr)
{
	return alias_keys(a, keys, nr, alias_bytes(a->obj, true));
}

int co_fn
alias_akeys(struct aliases *a, daos_key_t **keys, uint32_t nr)
{
	return alias_keys(a, keys, nr, alias_bytes(a->obj, false));
}

int co_fn
alias_iods(struct aliases *a, daos_iod_t **iods, uint32_t nr)
{
	size_t alias_len = alias_bytes(a->obj, false);
	daos_iod_t *copy = NULL;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		if (!needs_alias(&(*iods)[i].iod_name, alias_len))
			continue;
		if (copy == NULL)
			copy = aliases_dup(a, *iods, nr * sizeof(*copy));
		rc = copy == NULL ? -DER_NOMEM : key_replace(a, &copy[i].iod_name, alias_len);
	}
	if (rc == 0 && copy != NULL)
		*iods = copy;
	return rc;
}

int co_fn
alias_pair(struct aliases *a, daos_key_t **dkey, daos_key_t **akey)
{
	int rc = alias_dkeys(a, dkey, *dkey != NULL);

	return rc != 0 || akey == NULL ? rc : alias_akeys(a, akey, *akey != NULL);
}

/* --- listings --- */

struct listing {
	struct op *op;
	struct obj *obj;
	const daos_key_t *dkey;
	size_t alias_len;
	daos_anchor_t start;
	daos_key_desc_t *kds;
	struct sgl_vec vec; /* the caller's memory */
	uint8_t *listed;    /* a copy of the keys that came there */
};

static void
listing_fini(struct listing *l)
{
	sgl_vec_fini(&l->vec);
	free(l->listed);
}

static uint64_t
full_bytes(const struct listing *l, const uint8_t *key, size_t len)
{
	const uint8_t *tail = tail_of(key, len, l->alias_len);

	return tail != NULL ? tail_key_bytes(tail) : len;
}

/* The buffer is too short even for what may be an alias: tell the size of the full key. */
static int co_fn
first_measure(struct listing *l)
{
	CLEANUP(freep)
	uint8_t *key = mem_alloc(OBJ_KEY_MAX);
	daos_anchor_t anchor = l->start;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_key_desc_t kd;
	uint32_t nr = 1;
	int rc;

	if (key == NULL)
		return -DER_NOMEM;
	d_iov_set(&iov, key, OBJ_KEY_MAX);
	rc = obj_list_keys(l->op, l->obj, l->dkey, &nr, &kd, &sgl, &anchor);
	if (rc == 0 && nr == 1 && tail_of(key, kd.kd_key_len, l->alias_len) != NULL)
		l->kds[0].kd_key_len = full_bytes(l, key, kd.kd_key_len);
	return rc != 0 ? rc : -DER_KEY2BIG;
}

static bool
may_have_alias(const struct listing *l, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++)
		if (l->kds[i].kd_key_len == l->alias_len)
			return true;
	return false;
}

/* Copy the listed keys, and count how many fit the caller's memory at their full size. */
static int
listed_take(struct listing *l, const d_sg_list_t *sgl, uint32_t nr, uint32_t *ret_fit_nr)
{
	uint64_t room = sgl_room_bytes(sgl), bytes = 0;
	const uint8_t *key;
	uint32_t i;
	int rc;

	for (i = 0; i < nr; i++)
		bytes += l->kds[i].kd_key_len;
	listing_fini(l);
	l->listed = mem_alloc(bytes);
	rc = l->listed == NULL ? -DER_NOMEM : sgl_to_vec(sgl, true, room, &l->vec);
	if (rc != 0)
		return rc;
	iov_to_buf(l->vec.iov, (int)l->vec.nr, 0, l->listed, bytes);
	for (i = 0, key = l->listed; i < nr; key += l->kds[i++].kd_key_len) {
		bytes = full_bytes(l, key, l->kds[i].kd_key_len);
		if (bytes > room)
			break;
		room -= bytes;
	}
	*ret_fit_nr = i;
	if (i > 0)
		return 0;
	l->kds[0].kd_key_len = bytes;
	return -DER_KEY2BIG;
}

static int co_fn
listed_expand(struct listing *l, d_sg_list_t *sgl, uint32_t nr)
{
	const uint8_t *key = l->listed;
	struct iov_iter to;
	uint64_t bytes = 0;
	int rc = 0;

	iov_iter_init(&to, l->vec.iov, (int)l->vec.nr);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		size_t len = l->kds[i].kd_key_len;
		const uint8_t *tail = tail_of(key, len, l->alias_len);

		if (tail != NULL)
			rc = key_load(l->op, l->obj, tail, &to);
		else
			iov_iter_write(&to, key, len);
		l->kds[i].kd_key_len = full_bytes(l, key, len);
		bytes += l->kds[i].kd_key_len;
		key += len;
	}
	if (rc == 0)
		sgl_set_filled(sgl, bytes);
	return rc;
}

/* List keys, and replace the aliases by the full keys. If those do not fit, it lists again from the
 * start for fewer keys, because an anchor cannot step back. */
static int co_fn
listing_run(struct listing *l, uint32_t *nr, d_sg_list_t *sgl, daos_anchor_t *anchor)
{
	for (;;) {
		uint32_t fit_nr = 0;
		int rc = obj_list_keys(l->op, l->obj, l->dkey, nr, l->kds, sgl, anchor);

		if (rc == -DER_KEY2BIG && may_have_alias(l, 1))
			return first_measure(l);
		if (rc != 0 || !may_have_alias(l, *nr))
			return rc;
		rc = listed_take(l, sgl, *nr, &fit_nr);
		if (rc != 0 || fit_nr == *nr)
			return rc != 0 ? rc : listed_expand(l, sgl, *nr);
		*nr = fit_nr;
		*anchor = l->start;
	}
}

int co_fn
obj_list_full_keys(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
		   daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor)
{
	CLEANUP(listing_fini)
	struct listing l = {
	    .op = op,
	    .obj = obj,
	    .dkey = dkey,
	    .alias_len = alias_bytes(obj, dkey == NULL),
	    .start = *anchor,
	    .kds = kds,
	};
	uint32_t listed_nr = *nr;
	int rc;

	sgl_vec_init(&l.vec);
	rc = listing_run(&l, &listed_nr, sgl, anchor);
	if (rc == 0)
		*nr = listed_nr;
	else
		*anchor = l.start;
	return rc;
}
