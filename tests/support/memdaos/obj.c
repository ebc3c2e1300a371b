/*
 * Objects of the double: update, fetch, punch and listings. An anchor holds the hash of the last
 * key returned.
 */
#include "memdaos_internal.h"

#include "client/object/multi/multi_get.h"

/* --- scatter lists, by a position in their bytes --- */

uint64_t
sgl_bytes(const d_sg_list_t *sgl, bool room)
{
	uint64_t n = 0;
	uint32_t i;

	for (i = 0; sgl != NULL && i < sgl->sg_nr; i++)
		n += room ? sgl->sg_iovs[i].iov_buf_len : sgl->sg_iovs[i].iov_len;
	return n;
}

void
sgl_copy(const d_sg_list_t *sgl, bool room, uint64_t off, uint8_t *buf, uint64_t len, bool in)
{
	uint32_t i;

	for (i = 0; i < sgl->sg_nr && len > 0; i++) {
		const d_iov_t *v = &sgl->sg_iovs[i];
		uint64_t have = room ? v->iov_buf_len : v->iov_len;
		uint64_t n;

		if (off >= have) {
			off -= have;
			continue;
		}
		n = have - off < len ? have - off : len;
		if (in)
			memcpy(buf, (uint8_t *)v->iov_buf + off, n);
		else
			memcpy((uint8_t *)v->iov_buf + off, buf, n);
		buf += n;
		len -= n;
		off = 0;
	}
}

static void
sgl_filled(d_sg_list_t *sgl, uint64_t bytes)
{
	uint32_t i;

	sgl->sg_nr_out = 0;
	for (i = 0; i < sgl->sg_nr; i++) {
		d_iov_t *v = &sgl->sg_iovs[i];

		v->iov_len = bytes < v->iov_buf_len ? bytes : v->iov_buf_len;
		bytes -= v->iov_len;
		if (v->iov_len > 0)
			sgl->sg_nr_out = i + 1;
	}
}

/* --- update, fetch --- */

static int
cond_check(const struct object *o, struct dkey *d, const struct call *c, bool change)
{
	unsigned i;

	if (change && (c->flags & DAOS_COND_NOT_PUNCHED) != 0 && o->punched)
		return -DER_NONEXIST;
	if ((c->flags & DAOS_COND_DKEY_INSERT) != 0 && d != NULL)
		return -DER_EXIST;
	if ((c->flags & (DAOS_COND_DKEY_UPDATE | DAOS_COND_DKEY_FETCH)) != 0 && d == NULL)
		return -DER_NONEXIST;
	for (i = 0; i < c->nr; i++) {
		uint64_t f = (c->flags & DAOS_COND_PER_AKEY) ? c->iods[i].iod_flags : c->flags;
		struct akey *a = akey_locked(d, &c->iods[i].iod_name, false);

		if ((f & DAOS_COND_AKEY_INSERT) != 0 && a != NULL)
			return -DER_EXIST;
		if ((f & (DAOS_COND_AKEY_UPDATE | DAOS_COND_AKEY_FETCH)) != 0 && a == NULL)
			return -DER_NONEXIST;
	}
	return 0;
}

int
seen_check(struct dkey *d, const daos_iod_t *seen, const uint8_t *bytes)
{
	const daos_recx_t *rx = seen == NULL ? NULL : seen->iod_recxs;
	const struct akey *a;
	const struct ext *e;

	if (seen == NULL)
		return 0;
	a = akey_locked(d, &seen->iod_name, false);
	for (uint64_t at = rx->rx_idx; at < rx->rx_idx + rx->rx_nr; at++) {
		for (e = a == NULL ? NULL : a->exts; e != NULL; e = e->next)
			if (at >= e->idx && at < e->idx + e->nr)
				break;
		if (e == NULL || e->data[at - e->idx] != bytes[at - rx->rx_idx])
			return -DER_NONEXIST;
	}
	return 0;
}

static uint64_t
iod_bytes(const daos_iod_t *iod)
{
	uint64_t n = 0;
	uint32_t i;

	if (iod->iod_type == DAOS_IOD_SINGLE)
		return iod->iod_size;
	for (i = 0; i < iod->iod_nr; i++)
		n += iod->iod_recxs[i].rx_nr * iod->iod_size;
	return n;
}

static void
update_array(struct akey *a, const daos_iod_t *iod, const d_sg_list_t *sgl)
{
	uint64_t off = 0;
	uint32_t i;

	for (i = 0; i < iod->iod_nr; i++) {
		const daos_recx_t *rx = &iod->iod_recxs[i];
		uint8_t *buf;

		if (iod->iod_size == 0) {
			exts_punch(a, rx->rx_idx, rx->rx_nr);
			continue;
		}
		buf = mem_must(malloc(rx->rx_nr * iod->iod_size));
		sgl_copy(sgl, false, off, buf, rx->rx_nr * iod->iod_size, true);
		exts_write(a, rx->rx_idx, rx->rx_nr, buf);
		off += rx->rx_nr * iod->iod_size;
		free(buf);
	}
}

int
update_locked(struct handle *h, const struct call *c)
{
	struct object *o = view_locked(h, c->th, true);
	struct dkey *d = dkey_locked(o, c->dkey, false);
	unsigned i;
	int rc;

	rc = cond_check(o, d, c, true);
	if (rc == 0)
		rc = seen_check(d, c->seen, c->seen_bytes);
	if (rc == 0 && c->seen != NULL && note_refuses_locked(h->cont, h->oid, c->dkey, c->dkey))
		rc = -DER_EXIST;
	for (i = 0; rc == 0 && i < c->nr; i++) {
		const daos_iod_t *iod = &c->iods[i];
		struct akey *a = akey_locked(d, &iod->iod_name, false);

		if (iod_bytes(iod) > (c->sgls == NULL ? 0 : sgl_bytes(&c->sgls[i], false)))
			rc = -DER_REC2BIG;
		else if (iod->iod_type == DAOS_IOD_SINGLE && iod->iod_nr != 1)
			rc = -DER_INVAL;
		else if (a != NULL && a->type != iod->iod_type)
			rc = -DER_INVAL;
		else if (a != NULL && iod->iod_type == DAOS_IOD_ARRAY && iod->iod_size != 0 &&
			 a->size != iod->iod_size)
			rc = -DER_INVAL;
	}
	if (rc != 0)
		return rc;
	d = dkey_locked(o, c->dkey, true);
	for (i = 0; i < c->nr; i++) {
		const daos_iod_t *iod = &c->iods[i];
		struct akey *a = akey_locked(d, &iod->iod_name, true);

		a->type = iod->iod_type;
		if (iod->iod_type == DAOS_IOD_ARRAY) {
			if (iod->iod_size != 0)
				a->size = iod->iod_size;
			update_array(a, iod, c->sgls == NULL ? NULL : &c->sgls[i]);
			continue;
		}
		akey_clear(a);
		a->size = iod->iod_size;
		if (iod->iod_size > 0) {
			a->value = mem_must(malloc(iod->iod_size));
			sgl_copy(&c->sgls[i], false, 0, a->value, iod->iod_size, true);
		}
	}
	changed_locked(o, daos_handle_is_valid(c->th));
	prune_locked(o);
	if (h->dir && daos_handle_is_inval(c->th))
		note_time_locked(h->cont, h->oid, c->dkey);
	return 0;
}

static int
fetch_array(const struct akey *a, daos_iod_t *iod, d_sg_list_t *sgl)
{
	uint64_t off = 0, end = 0, size = a == NULL ? 0 : a->size;
	uint32_t i;

	if (iod->iod_size != DAOS_REC_ANY && sgl != NULL && sgl_bytes(sgl, true) < iod_bytes(iod))
		return -DER_REC2BIG;
	for (i = 0; a != NULL && sgl != NULL && i < iod->iod_nr; i++) {
		const daos_recx_t *rx = &iod->iod_recxs[i];
		const struct ext *e;

		for (e = a->exts; e != NULL; e = e->next) {
			uint64_t lo = e->idx > rx->rx_idx ? e->idx : rx->rx_idx;
			uint64_t hi = e->idx + e->nr < rx->rx_idx + rx->rx_nr
					  ? e->idx + e->nr
					  : rx->rx_idx + rx->rx_nr;

			if (lo >= hi)
				continue;
			sgl_copy(sgl, true, off + (lo - rx->rx_idx) * size,
				 e->data + (lo - e->idx) * size, (hi - lo) * size, false);
			end = off + (hi - rx->rx_idx) * size;
		}
		off += rx->rx_nr * size;
	}
	iod->iod_size = a == NULL ? 0 : size;
	if (sgl != NULL)
		sgl_filled(sgl, end);
	return 0;
}

int
fetch_locked(struct handle *h, const struct call *c)
{
	struct dkey *d = dkey_locked(view_locked(h, c->th, false), c->dkey, false);
	unsigned i;
	int rc;

	rc = cond_check(NULL, d, c, false);
	for (i = 0; rc == 0 && i < c->nr; i++) {
		daos_iod_t *iod = &c->iods[i];
		struct akey *a = akey_locked(d, &iod->iod_name, false);
		d_sg_list_t *sgl = c->sgls == NULL ? NULL : &c->sgls[i];

		if (iod->iod_type == DAOS_IOD_ARRAY) {
			rc = fetch_array(a, iod, sgl);
			continue;
		}
		iod->iod_size = a == NULL ? 0 : a->size;
		if (sgl == NULL)
			continue;
		if (iod->iod_size > sgl_bytes(sgl, true)) {
			rc = -DER_REC2BIG;
			continue;
		}
		if (a != NULL)
			sgl_copy(sgl, true, 0, a->value, a->size, false);
		sgl_filled(sgl, iod->iod_size);
	}
	return rc;
}

/* --- the interface: objects --- */

int
daos_obj_generate_oid2(daos_handle_t coh, daos_obj_id_t *oid, enum daos_otype_t type,
		       daos_oclass_id_t cid, daos_oclass_hints_t hints, uint32_t args)
{
	uint32_t redun = cid == OC_UNKNOWN ? OR_RP_1 : cid >> OC_REDUN_SHIFT;
	uint32_t groups = cid & MAX_NUM_GROUPS;

	if (oid->hi >> OID_FMT_INTR_BITS != 0)
		return -DER_INVAL;
	if (cid == OC_UNKNOWN)
		groups = daos_is_array_type(type) ? MAX_NUM_GROUPS : 1;
	if ((hints & DAOS_OCH_SHD_TINY) != 0)
		groups = 1;
	else if ((hints & DAOS_OCH_SHD_MAX) != 0 || groups == MAX_NUM_GROUPS)
		groups = mem.groups;
	oid->hi |= (uint64_t)type << OID_FMT_TYPE_SHIFT | (uint64_t)redun << OID_FMT_CLASS_SHIFT |
		   (uint64_t)groups << OID_FMT_META_SHIFT;
	return 0;
}

int
daos_oclass_id2name(daos_oclass_id_t oc_id, char *name)
{
	if (oc_id >> OC_REDUN_SHIFT == 0)
		return -1;
	snprintf(name, MAX_OBJ_CLASS_NAME_LEN, "%x", oc_id);
	return 0;
}

int
mem_object_open(daos_handle_t coh, int type, daos_obj_id_t oid, unsigned mode, uint64_t cell,
		uint64_t chunk, daos_handle_t *oh)
{
	struct handle *c, *h;
	int rc = 0;

	pthread_mutex_lock(&mem.lock);
	c = handle_locked(coh, DAOS_HTYPE_CO);
	if (c == NULL) {
		rc = -DER_NO_HDL;
	} else if (c->mode == DAOS_COO_RO && mode == DAOS_OO_RW) {
		rc = -DER_NO_PERM;
	} else if (mem.refused != 0 && daos_obj_id2class(oid) == mem.refused) {
		rc = -DER_NOSYS;
	} else {
		*oh = handle_new_locked(type, c->cont, &h);
		h->oid = oid;
		h->coh = coh;
		h->mode = mode;
		h->cell = cell;
		h->chunk = chunk;
	}
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
daos_obj_open(daos_handle_t coh, daos_obj_id_t oid, unsigned int mode, daos_handle_t *oh,
	      daos_event_t *ev)
{
	return mem_object_open(coh, DAOS_HTYPE_OBJ, oid, mode, 0, 0, oh);
}

int
daos_obj_close(daos_handle_t oh, daos_event_t *ev)
{
	return handle_close(oh, DAOS_HTYPE_OBJ);
}

int
daos_obj_update(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
		unsigned int nr, daos_iod_t *iods, d_sg_list_t *sgls, daos_event_t *ev)
{
	struct call c = {MEM_OP_UPDATE, .oh = oh, .th = th,     .flags = flags,
			 .dkey = dkey,  .nr = nr, .iods = iods, .sgls = sgls};

	return mem_run(&c, ev);
}

int
daos_obj_fetch(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
	       unsigned int nr, daos_iod_t *iods, d_sg_list_t *sgls, daos_iom_t *ioms,
	       daos_event_t *ev)
{
	struct call c = {MEM_OP_FETCH, .oh = oh,     .th = th,     .flags = flags, .dkey = dkey,
			 .nr = nr,     .iods = iods, .sgls = sgls, .ioms = ioms};

	return mem_run(&c, ev);
}

int
daos_obj_query_max_epoch(daos_handle_t oh, daos_handle_t th, daos_epoch_t *epoch, daos_event_t *ev)
{
	struct call c = {MEM_OP_MAX_EPOCH, .oh = oh, .epoch = epoch};

	return mem_run(&c, ev);
}

static void
tx_punch_note(struct tx *tx, const daos_key_t *dkey)
{
	struct dkey *d = mem_must(calloc(1, sizeof(*d)));

	key_set(&d->name, dkey);
	d->next = tx->punched;
	tx->punched = d;
}

enum punch_kind { PUNCH_OBJ, PUNCH_DKEYS, PUNCH_AKEYS };

static int
punch(daos_handle_t oh, daos_handle_t th, enum punch_kind kind, uint64_t flags, unsigned nr,
      daos_key_t *keys, daos_key_t *dkey, const daos_iod_t *seen, const void *seen_bytes)
{
	struct handle *h;
	struct object *o;
	unsigned i;
	int rc;

	rc = mem_enter_in(kind == PUNCH_OBJ     ? MEM_OP_PUNCH_OBJ
			  : kind == PUNCH_DKEYS ? MEM_OP_PUNCH_DKEYS
						: MEM_OP_PUNCH_AKEYS,
			  th, flags);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(oh, DAOS_HTYPE_OBJ);
	if (h == NULL || h->mode == DAOS_OO_RO) {
		rc = h == NULL ? -DER_NO_HDL : -DER_NO_PERM;
		goto out;
	}
	o = kind == PUNCH_OBJ && flags == 0 ? copy_locked(h, th, true) : view_locked(h, th, true);
	if (kind == PUNCH_OBJ && o->dkeys == NULL && (flags & DAOS_COND_PUNCH) != 0)
		rc = -DER_NONEXIST;
	if (kind == PUNCH_OBJ) {
		object_clear(o);
		o->punched = true;
	}
	for (i = 0; rc == 0 && i < nr; i++) {
		struct dkey *d = dkey_locked(o, kind == PUNCH_DKEYS ? &keys[i] : dkey, false);
		struct akey *a;

		if (kind == PUNCH_DKEYS) {
			if (d == NULL && (flags & DAOS_COND_PUNCH) != 0)
				rc = -DER_NONEXIST;
			if (rc == 0)
				rc = seen_check(d, seen, seen_bytes);
			if (daos_handle_is_valid(th))
				tx_punch_note(handle_locked(th, DAOS_HTYPE_TX)->tx, &keys[i]);
			else if (rc == 0 &&
				 note_refuses_locked(h->cont, h->oid, &keys[i], &keys[i]))
				rc = -DER_EXIST;
			if (rc != 0)
				break;
			for (a = d == NULL ? NULL : d->akeys; a != NULL; a = a->next)
				akey_clear(a);
		} else {
			a = akey_locked(d, &keys[i], false);
			if (a == NULL && (flags & DAOS_COND_PUNCH) != 0)
				rc = -DER_NONEXIST;
			if (a != NULL)
				akey_clear(a);
		}
	}
	if (rc == 0)
		changed_locked(o, daos_handle_is_valid(th));
	prune_locked(o);
	if (rc == 0 && kind == PUNCH_DKEYS && h->dir && daos_handle_is_inval(th))
		note_time_locked(h->cont, h->oid, keys);
out:
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
daos_obj_punch(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_event_t *ev)
{
	return punch(oh, th, PUNCH_OBJ, flags, 0, NULL, NULL, NULL, NULL);
}

int
daos_obj_punch_dkeys(daos_handle_t oh, daos_handle_t th, uint64_t flags, unsigned int nr,
		     daos_key_t *dkeys, daos_event_t *ev)
{
	return punch(oh, th, PUNCH_DKEYS, flags, nr, dkeys, NULL, NULL, NULL);
}

int
daos_obj_punch_akeys(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
		     unsigned int nr, daos_key_t *akeys, daos_event_t *ev)
{
	return punch(oh, th, PUNCH_AKEYS, flags, nr, akeys, dkey, NULL, NULL);
}

/* What an anchor holds: hash of the last key, and the last hash of its part (0: all). */
struct position {
	uint64_t last, end;
};

struct lister {
	uint32_t max, nr;
	daos_key_desc_t *kds;
	d_sg_list_t *sgl;
	uint64_t used;
	uint64_t last;
	int rc;
	bool full;
};

static void
lister_add(struct lister *l, uint64_t hash, const d_iov_t *key)
{
	if (l->nr == l->max || (l->nr > 0 && l->used + key->iov_len > sgl_bytes(l->sgl, true))) {
		l->full = true;
		return;
	}
	if (key->iov_len > sgl_bytes(l->sgl, true)) {
		l->kds[0].kd_key_len = key->iov_len;
		l->rc = -DER_KEY2BIG;
		l->full = true;
		return;
	}
	sgl_copy(l->sgl, true, l->used, key->iov_buf, key->iov_len, false);
	l->used += key->iov_len;
	l->kds[l->nr].kd_val_type = 0;
	l->kds[l->nr++].kd_key_len = key->iov_len;
	l->last = hash;
}

static int
list(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, uint32_t *nr, daos_key_desc_t *kds,
     d_sg_list_t *sgl, daos_anchor_t *anchor)
{
	struct lister l = {.kds = kds, .sgl = sgl};
	struct position pos;
	struct handle *h;
	struct object *o;
	struct dkey *d;
	struct akey *a;
	int rc;

	rc = mem_enter(dkey == NULL ? MEM_OP_LIST_DKEY : MEM_OP_LIST_AKEY);
	if (rc != 0)
		return rc;
	if (anchor->da_type == DAOS_ANCHOR_TYPE_EOF) {
		*nr = 0;
		return 0;
	}
	memcpy(&pos, anchor->da_buf, sizeof(pos));
	pthread_mutex_lock(&mem.lock);
	l.max = mem.page != 0 && mem.page < *nr ? mem.page : *nr;
	if (mem.empty_pages && mem.page_turn++ % 2 == 0) {
		pthread_mutex_unlock(&mem.lock);
		*nr = 0;
		anchor->da_type = DAOS_ANCHOR_TYPE_HKEY;
		return 0;
	}
	h = handle_locked(oh, DAOS_HTYPE_OBJ);
	if (h == NULL) {
		pthread_mutex_unlock(&mem.lock);
		return -DER_NO_HDL;
	}
	l.last = pos.last;
	d = NULL;
	o = view_locked(h, th, false);
	if (o != NULL)
		d = o->dkeys;
	if (dkey != NULL) {
		d = dkey_locked(o, dkey, false);
		for (a = d == NULL ? NULL : d->akeys; a != NULL && !l.full; a = a->next)
			if (a->hash > pos.last)
				lister_add(&l, a->hash, &a->name);
	} else {
		for (; d != NULL && !l.full; d = d->next)
			if (d->hash > pos.last && (pos.end == 0 || d->hash <= pos.end))
				lister_add(&l, d->hash, &d->name);
	}
	pthread_mutex_unlock(&mem.lock);
	*nr = l.nr;
	sgl_filled(sgl, l.used);
	if (l.rc != 0)
		return l.rc;
	pos.last = l.last;
	memcpy(anchor->da_buf, &pos, sizeof(pos));
	anchor->da_type = l.full ? DAOS_ANCHOR_TYPE_HKEY : DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

int
daos_obj_list_dkey(daos_handle_t oh, daos_handle_t th, uint32_t *nr, daos_key_desc_t *kds,
		   d_sg_list_t *sgl, daos_anchor_t *anchor, daos_event_t *ev)
{
	return list(oh, th, NULL, nr, kds, sgl, anchor);
}

int
daos_obj_list_akey(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, uint32_t *nr,
		   daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor, daos_event_t *ev)
{
	return list(oh, th, dkey, nr, kds, sgl, anchor);
}

static int
anchor_part(daos_handle_t oh, uint32_t index, uint32_t nr, daos_anchor_t *anchor)
{
	struct position pos = {0};
	uint64_t step = nr == 1 ? 0 : UINT64_MAX / nr;

	if (index >= nr)
		return -DER_INVAL;
	memset(anchor, 0, sizeof(*anchor));
	pos.last = step * index;
	pos.end = index + 1 == nr ? 0 : step * (index + 1);
	memcpy(anchor->da_buf, &pos, sizeof(pos));
	return 0;
}

int
daos_obj_anchor_split(daos_handle_t oh, uint32_t *nr, daos_anchor_t *anchors)
{
	uint32_t i;

	if (*nr == 0)
		*nr = mem.groups;
	for (i = 0; anchors != NULL && i < *nr; i++)
		anchor_part(oh, i, *nr, &anchors[i]);
	return 0;
}

int
daos_obj_anchor_set(daos_handle_t oh, uint32_t index, daos_anchor_t *anchor)
{
	return anchor_part(oh, index, mem.groups, anchor);
}

int
daos_obj_key2anchor(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_key_t *akey,
		    daos_anchor_t *anchor, daos_event_t *ev)
{
	struct position pos = {.last = hash_of(akey != NULL ? akey : dkey) - 1};

	memset(anchor, 0, sizeof(*anchor));
	memcpy(anchor->da_buf, &pos, sizeof(pos));
	anchor->da_type = DAOS_ANCHOR_TYPE_HKEY;
	return 0;
}

int dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		       daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen,
		       const void *bytes);
int
dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		   daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen, const void *bytes)
{
	struct call c = {MEM_OP_UPDATE, .oh = oh,     .flags = flags, .dkey = dkey,       .nr = nr,
			 .iods = iods,  .sgls = sgls, .seen = seen,   .seen_bytes = bytes};

	return mem_run(&c, NULL);
}

int dc_obj_punch_seen(daos_handle_t oh, daos_key_t *dkey, const daos_iod_t *seen,
		      const void *bytes);
int
dc_obj_punch_seen(daos_handle_t oh, daos_key_t *dkey, const daos_iod_t *seen, const void *bytes)
{
	return punch(oh, DAOS_TX_NONE, PUNCH_DKEYS, DAOS_COND_PUNCH, 1, dkey, NULL, seen, bytes);
}

int dc_obj_list_values(daos_handle_t oh, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
		       daos_anchor_t *anchor, daos_key_t *akey, uint32_t len, void *values,
		       bool *there);
int
dc_obj_list_values(daos_handle_t oh, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
		   daos_anchor_t *anchor, daos_key_t *akey, uint32_t len, void *values, bool *there)
{
	int rc = list(oh, DAOS_TX_NONE, NULL, nr, kds, sgl, anchor);
	char *name = sgl->sg_iovs[0].iov_buf;

	pthread_mutex_lock(&mem.lock);
	for (uint32_t i = 0; rc == 0 && i < *nr; name += kds[i++].kd_key_len) {
		const struct handle *h = handle_locked(oh, DAOS_HTYPE_OBJ);
		const struct akey *a;
		d_iov_t dkey;

		d_iov_set(&dkey, name, kds[i].kd_key_len);
		a = akey_locked(dkey_locked(object_locked(h->cont, h->oid, false), &dkey, false),
				akey, false);
		there[i] = a != NULL;
		memset((char *)values + (size_t)i * len, 0, len);
		for (const struct ext *e = a == NULL ? NULL : a->exts; e != NULL; e = e->next)
			if (e->idx < len)
				memcpy((char *)values + (size_t)i * len + e->idx, e->data,
				       e->idx + e->nr < len ? e->nr : len - e->idx);
	}
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

/* The double has no delegations, so nobody wants the second array. Like a target that is away, it
 * omits every third object. */
void
dc_obj_multi_get(daos_handle_t coh, const struct dc_multi_get *get)
{
	for (uint32_t i = 0; i < get->nr; i += 1 + i % 3) {
		uint8_t bytes[get->lens[0]];
		d_iov_t arrays[2] = {{.iov_buf = bytes, .iov_buf_len = sizeof(bytes)}};
		daos_iod_t iod = {.iod_name = get->akeys[0],
				  .iod_type = DAOS_IOD_ARRAY,
				  .iod_size = 1,
				  .iod_nr = 1,
				  .iod_recxs = &(daos_recx_t){.rx_nr = sizeof(bytes)}};
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = arrays};
		daos_key_t dkey = get->dkey;
		daos_handle_t oh;

		if (daos_obj_open(coh, get->oids[i], DAOS_OO_RO, &oh, NULL) != 0)
			continue;
		if (daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL) == 0)
			get->fn(i, arrays, get->arg);
		daos_obj_close(oh, NULL);
	}
}

/* All extents come in one page. */
int
daos_obj_list_recx(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_key_t *akey,
		   daos_size_t *size, uint32_t *nr, daos_recx_t *recxs, daos_epoch_range_t *eprs,
		   daos_anchor_t *anchor, bool incr_order, daos_event_t *ev)
{
	const struct akey *a;
	uint32_t found = 0;

	pthread_mutex_lock(&mem.lock);
	a = akey_locked(
	    dkey_locked(view_locked(handle_locked(oh, DAOS_HTYPE_OBJ), th, false), dkey, false),
	    akey, false);
	for (const struct ext *e = a == NULL ? NULL : a->exts; e != NULL; e = e->next) {
		assert(found < *nr);
		recxs[found++] = (daos_recx_t){.rx_idx = e->idx, .rx_nr = e->nr};
	}
	pthread_mutex_unlock(&mem.lock);
	*nr = found;
	anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return 0;
}
