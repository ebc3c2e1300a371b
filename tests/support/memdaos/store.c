/*
 * What the double keeps. Everything is lists: pools of containers of objects of dkeys of akeys.
 * Keys are kept in the order of a hash, which is the order of listings. Arrays of records are kept
 * record by record in sorted extents that never overlap.
 */
#include "memdaos_internal.h"

uint64_t
hash_of(const d_iov_t *key)
{
	const uint8_t *p = key->iov_buf;
	uint64_t h = 0xcbf29ce484222325ull;
	size_t i;

	for (i = 0; i < key->iov_len; i++)
		h = (h ^ p[i]) * 0x100000001b3ull;
	h ^= h >> 31;
	h *= 0x9e3779b97f4a7c15ull;
	return h == 0 ? 1 : h;
}

void
akey_clear(struct akey *a)
{
	while (a->exts != NULL) {
		struct ext *e = a->exts;

		a->exts = e->next;
		free(e->data);
		free(e);
	}
	free(a->value);
	a->value = NULL;
}

static void
akey_free(struct akey *a)
{
	akey_clear(a);
	free(a->name.iov_buf);
	free(a);
}

static void
dkey_free(struct dkey *d)
{
	while (d->akeys != NULL) {
		struct akey *a = d->akeys;

		d->akeys = a->next;
		akey_free(a);
	}
	free(d->name.iov_buf);
	free(d);
}

void
object_clear(struct object *o)
{
	while (o->dkeys != NULL) {
		struct dkey *d = o->dkeys;

		o->dkeys = d->next;
		dkey_free(d);
	}
}

void
container_free(struct container *c)
{
	while (c->objects != NULL) {
		struct object *o = c->objects;

		c->objects = o->next;
		object_clear(o);
		free(o);
	}
	daos_prop_free(c->props);
	free(c);
}

/* --- keys --- */

struct object *
object_locked(struct container *c, daos_obj_id_t oid, bool make)
{
	struct object *o;

	for (o = c->objects; o != NULL; o = o->next)
		if (o->oid.lo == oid.lo && o->oid.hi == oid.hi)
			return o;
	if (!make)
		return NULL;
	o = mem_must(calloc(1, sizeof(*o)));
	o->oid = oid;
	o->next = c->objects;
	c->objects = o;
	return o;
}

void
changed_locked(struct object *o, bool copy)
{
	o->epoch = d_hlc_get();
	o->touched = copy;
	if (!copy)
		o->version = ++mem.version_nr;
}

static bool
same_key(const d_iov_t *a, const d_iov_t *b)
{
	return a->iov_len == b->iov_len && memcmp(a->iov_buf, b->iov_buf, a->iov_len) == 0;
}

void
key_set(d_iov_t *dst, const d_iov_t *src)
{
	void *copy = mem_must(malloc(src->iov_len + 1));

	memcpy(copy, src->iov_buf, src->iov_len);
	d_iov_set(dst, copy, src->iov_len);
}

struct dkey *
dkey_locked(struct object *o, const d_iov_t *name, bool make)
{
	uint64_t h = hash_of(name);
	struct dkey **p, *d;

	if (o == NULL)
		return NULL;
	for (p = &o->dkeys; *p != NULL && (*p)->hash < h; p = &(*p)->next)
		;
	if (*p != NULL && (*p)->hash == h && same_key(&(*p)->name, name))
		return *p;
	if (!make)
		return NULL;
	d = mem_must(calloc(1, sizeof(*d)));
	d->hash = h;
	key_set(&d->name, name);
	d->next = *p;
	*p = d;
	return d;
}

struct akey *
akey_locked(struct dkey *d, const d_iov_t *name, bool make)
{
	uint64_t h = hash_of(name);
	struct akey **p, *a;

	if (d == NULL)
		return NULL;
	for (p = &d->akeys; *p != NULL && (*p)->hash < h; p = &(*p)->next)
		;
	if (*p != NULL && (*p)->hash == h && same_key(&(*p)->name, name))
		return *p;
	if (!make)
		return NULL;
	a = mem_must(calloc(1, sizeof(*a)));
	a->hash = h;
	key_set(&a->name, name);
	a->next = *p;
	*p = a;
	return a;
}

void
prune_locked(struct object *o)
{
	struct dkey **dp = &o->dkeys;

	while (*dp != NULL) {
		struct akey **ap = &(*dp)->akeys;

		while (*ap != NULL) {
			struct akey *a = *ap;

			if (a->value != NULL || a->exts != NULL) {
				ap = &a->next;
				continue;
			}
			*ap = a->next;
			akey_free(a);
		}
		if ((*dp)->akeys == NULL) {
			struct dkey *d = *dp;

			*dp = d->next;
			dkey_free(d);
		} else {
			dp = &(*dp)->next;
		}
	}
}

/* --- extents --- */

struct ext *
ext_new(uint64_t idx, uint64_t nr, uint64_t size, const uint8_t *data, struct ext *next)
{
	struct ext *e = mem_must(malloc(sizeof(*e)));

	*e = (struct ext){.next = next, .idx = idx, .nr = nr, .data = mem_must(malloc(nr * size))};
	memcpy(e->data, data, nr * size);
	return e;
}

void
exts_punch(struct akey *a, uint64_t idx, uint64_t nr)
{
	uint64_t end = idx + nr;
	struct ext **p = &a->exts;

	while (*p != NULL) {
		struct ext *e = *p, *right = e->next;
		uint64_t e_end = e->idx + e->nr;

		if (e_end <= idx || e->idx >= end) {
			p = &e->next;
			continue;
		}
		*p = right;
		if (e_end > end)
			*p = ext_new(end, e_end - end, a->size, e->data + (end - e->idx) * a->size,
				     right);
		if (e->idx < idx)
			*p = ext_new(e->idx, idx - e->idx, a->size, e->data, *p);
		free(e->data);
		free(e);
	}
}

void
exts_write(struct akey *a, uint64_t idx, uint64_t nr, const uint8_t *data)
{
	struct ext **p;

	exts_punch(a, idx, nr);
	for (p = &a->exts; *p != NULL && (*p)->idx < idx; p = &(*p)->next)
		;
	*p = ext_new(idx, nr, a->size, data, *p);
}
