/*
 * Which objects a container has at an epoch.
 *
 * Nothing is stored for it: every target lists the shards that it holds, in the order of object
 * ids, and the lists are merged here, so that an object with many shards or copies appears once. A
 * call asks each target for its share of what is wanted, from the last id returned on, and returns
 * what is certain: ids up to the lowest at which a target stopped without being at its end. The
 * anchor is that id, so it is good for another process too.
 *
 *	da_type    ZERO at the start, KEY on the way, EOF
 *	da_buf     0-7 hi, 8-15 lo of the last id, little-endian
 *
 * Targets that are away or catch up are left out when the container's redundancy covers them:
 * others have what they had. Otherwise the listing waits for them, like any read. A target
 * that meets a corrupt index is left out by the same rule; otherwise the listing fails.
 *
 * Markers are the values of an object of the container, one key per marked id, whose own id is made
 * of the epoch; ids of that kind are not listed, nor are those of long keys (obj_alias.c).
 */
#define LOG_FACILITY "object"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/ids/xsf.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "proto/feature.h"
#include "client/object/obj_internal.h"
#include "client/object/whole/oit.h"
#include "proto/opcodes.h"

enum {
	SHARE_EXTRA = 16, /* asked of each target beyond its share */
	SHARE_MAX = 1024,
	KEY_BYTES = 16, /* of an id as a dkey: hi, lo, little-endian */
	SET_SHARD = -1, /* holds no data of the object (server/object/groups_format.h) */
};

struct oit {
	struct cont *cont; /* counted */
	uint64_t epoch;
	struct obj *any;   /* stands for "objects" in requests to targets */
	struct obj *marks; /* of the markers */
};

int
oid_cmp(daos_obj_id_t a, daos_obj_id_t b)
{
	if (a.hi != b.hi)
		return a.hi < b.hi ? -1 : 1;
	return a.lo < b.lo ? -1 : a.lo > b.lo;
}

static int
oid_cmp_ptr(const void *a, const void *b)
{
	return oid_cmp(*(const daos_obj_id_t *)a, *(const daos_obj_id_t *)b);
}

static bool
is_table(daos_obj_id_t oid)
{
	enum daos_otype_t type = daos_obj_id2type(oid);

	return type == DAOS_OT_OIT || type == DAOS_OT_OIT_V2 || oid_is_summary(oid);
}

/* --- handles --- */

void
oit_destroy(struct oit *oit)
{
	if (oit == NULL)
		return;
	obj_unref(oit->any);
	obj_unref(oit->marks);
	cont_unref(oit->cont);
	free(oit);
}

static void
oit_free(void *arg)
{
	oit_destroy(arg);
}

static struct oit *
oit_get(struct client *client, daos_handle_t oh)
{
	return handle_get(client_handles(client), oh, OIT_HTYPE);
}

static void
oit_put(struct client *client, daos_handle_t oh)
{
	handle_put(client_handles(client), oh);
}

int
oit_create(struct cont *cont, uint64_t epoch, struct oit **ret_oit)
{
	struct oit *oit = mem_new(struct oit);
	int rc;

	if (oit == NULL)
		return -DER_NOMEM;
	oit->cont = cont_ref(cont);
	oit->epoch = epoch;
	rc = obj_open_any(cont, oid_make(DAOS_OT_MULTI_HASHED, OC_S1, 0), DAOS_OO_RO, &oit->any);
	if (rc == 0)
		rc = obj_open(
		    cont, oid_make(DAOS_OT_OIT_V2, oid_class_bearing(cont_class_fac(cont)), epoch),
		    DAOS_OO_RW, &oit->marks);
	if (rc == 0)
		*ret_oit = oit;
	else
		oit_destroy(oit);
	return rc;
}

static int
oit_open(struct cont *cont, uint64_t epoch, daos_handle_t *oh)
{
	struct oit *oit;
	int rc = oit_create(cont, epoch, &oit);

	if (rc != 0)
		return rc;
	rc = handle_add(client_handles(cont->client), OIT_HTYPE, oit, oit_free, oh);
	if (rc != 0)
		oit_destroy(oit);
	return rc;
}

int
daos_oit_open(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *oh, daos_event_t *ev)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);

	if (client == NULL)
		return -DER_UNINIT;
	if (oh == NULL || epoch == 0 || epoch == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	if (cont == NULL)
		return op_done(ev, -DER_NO_HDL);
	return op_done(ev, oit_open(cont, epoch, oh));
}

int
daos_oit_close(daos_handle_t oh, daos_event_t *ev)
{
	return op_close(ev, oh, OIT_HTYPE);
}

/* --- one target --- */

struct share {
	struct obj_rpc rpc;
	struct obj_target target;
	struct obj_list m;
	daos_obj_id_t after; /* 0: from the start */
	daos_obj_id_t *oids; /* distinct, ascending */
	uint32_t nr;
	daos_obj_id_t last; /* of all that came, those left out too */
	bool eof;
	bool corrupt;
};

static int
share_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct share *s = container_of(r, struct share, rpc);

	s->m.head = *head;
	s->m.head.oid = s->after;
	s->m.head.shard = 0;
	obj_list_encode(w, &s->m);
	return 0;
}

static int
share_take(struct share *s, const struct obj_list_rep *rep)
{
	s->nr = 0;
	s->last = s->after;
	for (uint32_t i = 0; i < rep->nr; i++) {
		daos_obj_id_t oid = rep->oids[i];
		int cmp = oid_cmp(oid, s->last);

		if (cmp < 0 || (cmp == 0 && i == 0))
			return -DER_PROTO;
		s->last = oid;
		if (rep->shards[i] == (uint32_t)SET_SHARD || is_table(oid) ||
		    (s->nr > 0 && oid_cmp(s->oids[s->nr - 1], oid) == 0))
			continue;
		s->oids[s->nr++] = oid;
	}
	s->eof = rep->eof;
	return rep->nr == 0 && !rep->eof ? -DER_PROTO : 0;
}

static int
share_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct share *s = container_of(r, struct share, rpc);
	struct obj_scratch scratch;
	struct obj_list_rep rep;
	int rc;

	if (status != 0)
		return status;
	obj_scratch_init(&scratch);
	rc = obj_list_rep_decode(buf, len, OBJ_LIST_OBJ, &scratch, &rep);
	if (rc == 0)
		rc = rep.nr > s->m.max_nr ? -DER_PROTO : share_take(s, &rep);
	obj_scratch_fini(&scratch);
	return rc;
}

/* --- all of them --- */

struct scan {
	struct op *op;
	struct oit *oit;
	struct share *shares;
	uint32_t share_nr;
	uint32_t map_ver;
};

static bool
target_lost(const struct pool_map *map, const struct map_target *t)
{
	return t->state == TGT_ST_DOWN || pool_map_lagging(map, t->id).lacks_from != 0;
}

/* May it have groups that cannot do without any further member? */
static bool
has_partial_groups(const struct pool_map *map, const struct cont *cont)
{
	return cont->redun_fac <
	       pool_map_move(map)->partial_fac[cont->redun_lvl == DAOS_PROP_CO_REDUN_RANK];
}

/* An excluded target keeps only objects without redundancy. */
static bool
has_shards(const struct pool_map *map, const struct map_target *t, const struct cont *cont)
{
	return t->role == TGT_ROLE_IN || (map_role_keeps(t->role) && cont->redun_fac == 0) ||
	       (t->role == TGT_ROLE_PARTIAL && has_partial_groups(map, cont));
}

/* Does the container survive without the targets that are lost, and those of the corrupt shares? */
static bool
loss_covered(const struct pool_map *map, const struct cont *cont, const struct share *shares,
	     uint32_t share_nr)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct map_rank *rank = pool_map_rank(map, i);
		bool lost = false;

		for (uint32_t k = 0; k < pool_map_target_nr(map); k++) {
			struct map_target t = pool_map_target(map, k);

			lost = lost || (t.rank == rank->rank && target_lost(map, &t) &&
					has_shards(map, &t, cont));
		}
		for (uint32_t k = 0; k < share_nr; k++)
			lost |= shares[k].corrupt && shares[k].target.rank == rank->rank;
		nr += lost;
	}
	return nr <= (has_partial_groups(map, cont) ? 0 : cont->redun_fac);
}

bool
oit_target_is_missing(const struct pool_map *map, const struct cont *cont,
		      const struct map_target *t)
{
	return has_shards(map, t, cont) && target_lost(map, t);
}

uint32_t
oit_targets(const struct pool_map *map, const struct cont *cont, struct obj_target *ret_v,
	    bool *ret_degraded)
{
	bool covered = loss_covered(map, cont, NULL, 0);
	uint32_t nr = 0;

	*ret_degraded = false;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (!has_shards(map, &t, cont))
			continue;
		if (target_lost(map, &t) && covered)
			*ret_degraded = true;
		else
			ret_v[nr++] = (struct obj_target){.rank = t.rank, .index = t.index};
	}
	return nr;
}

static void
scan_fini(struct scan *scan)
{
	for (uint32_t i = 0; i < scan->share_nr; i++)
		free(scan->shares[i].oids);
	free(scan->shares);
}

static int co_fn
scan_init(struct scan *scan, struct op *op, struct oit *oit, daos_obj_id_t after, uint32_t want)
{
	struct pool_map *map = pool_cur_map(oit->cont->pool);
	uint32_t nr = pool_map_target_nr(map), share;
	struct obj_target *targets = mem_calloc(nr + 1, sizeof(*targets));
	bool degraded;
	int rc = 0;

	*scan = (struct scan){.op = op, .oit = oit, .map_ver = pool_map_version(map)};
	share = (uint32_t)((uint64_t)want * 2 / (nr > 0 ? nr : 1)) + SHARE_EXTRA;
	if (share > SHARE_MAX)
		share = SHARE_MAX;
	scan->shares = mem_calloc(nr + 1, sizeof(*scan->shares));
	if (scan->shares == NULL || targets == NULL)
		rc = -DER_NOMEM;
	else
		nr = oit_targets(map, oit->cont, targets, &degraded);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		struct share *s = &scan->shares[scan->share_nr];

		*s = (struct share){
		    .target = targets[i],
		    .after = after,
		    .m = {.kind = OBJ_LIST_OBJ, .max_nr = share},
		    .oids = mem_calloc(share, sizeof(*s->oids)),
		};
		scan->share_nr++;
		if (s->oids == NULL)
			rc = -DER_NOMEM;
	}
	free(targets);
	pool_map_put(map);
	return rc;
}

/* Do without the share of a target that has met a corrupt index, if the others list all of it. */
static int co_fn
share_leave_out(struct scan *scan, struct share *s)
{
	struct cont *cont = scan->oit->cont;
	MAP_PIN(map, cont->pool);

	s->corrupt = s->eof = true;
	s->nr = 0;
	if (pool_map_version(map) != scan->map_ver)
		return -DER_STALE;
	return loss_covered(map, cont, scan->shares, scan->share_nr) ? 0 : -DER_CSUM;
}

static int co_fn
share_run(void *arg, uint32_t i)
{
	struct scan *scan = arg;
	struct share *s = &scan->shares[i];
	int rc;

	s->rpc = (struct obj_rpc){
	    .op = scan->op,
	    .obj = scan->oit->any,
	    .fixed = &s->target,
	    .fixed_ver = scan->map_ver,
	    .opc = OPC_OBJ_LIST,
	    .build = share_build,
	    .reply = share_reply,
	};
	rc = obj_rpc_run(&s->rpc);
	return rc == -DER_CSUM ? share_leave_out(scan, s) : rc;
}

/* What is certain of what came, at most max; sorted. *ret_eof: there is no more. */
static int
scan_merge(const struct scan *scan, daos_obj_id_t *oids, uint32_t max, uint32_t *ret_nr,
	   bool *ret_eof, daos_obj_id_t *ret_last)
{
	daos_obj_id_t bound = {.hi = UINT64_MAX, .lo = UINT64_MAX};
	daos_obj_id_t *all;
	uint32_t nr = 0, out = 0;
	bool eof = true;

	for (uint32_t i = 0; i < scan->share_nr; i++) {
		const struct share *s = &scan->shares[i];

		nr += s->nr;
		if (s->eof)
			continue;
		eof = false;
		if (oid_cmp(s->last, bound) < 0)
			bound = s->last;
	}
	all = mem_calloc(nr + 1, sizeof(*all));
	if (all == NULL)
		return -DER_NOMEM;
	nr = 0;
	for (uint32_t i = 0; i < scan->share_nr; i++) {
		const struct share *s = &scan->shares[i];

		for (uint32_t k = 0; k < s->nr; k++)
			if (oid_cmp(s->oids[k], bound) <= 0)
				all[nr++] = s->oids[k];
	}
	qsort(all, nr, sizeof(*all), oid_cmp_ptr);
	*ret_last = bound;
	for (uint32_t i = 0; i < nr; i++) {
		if (out > 0 && oid_cmp(oids[out - 1], all[i]) == 0)
			continue;
		if (out == max) {
			*ret_last = oids[out - 1];
			eof = false;
			break;
		}
		oids[out++] = all[i];
	}
	free(all);
	*ret_nr = out;
	*ret_eof = eof;
	return 0;
}

static daos_obj_id_t
anchor_oid(const daos_anchor_t *anchor)
{
	daos_obj_id_t oid;

	memcpy(&oid.hi, anchor->da_buf, sizeof(oid.hi));
	memcpy(&oid.lo, anchor->da_buf + sizeof(oid.hi), sizeof(oid.lo));
	oid.hi = le64toh(oid.hi);
	oid.lo = le64toh(oid.lo);
	return oid;
}

void
oit_anchor_set(daos_anchor_t *anchor, daos_obj_id_t oid)
{
	oid.hi = htole64(oid.hi);
	oid.lo = htole64(oid.lo);
	anchor->da_type = DAOS_ANCHOR_TYPE_KEY;
	memcpy(anchor->da_buf, &oid.hi, sizeof(oid.hi));
	memcpy(anchor->da_buf + sizeof(oid.hi), &oid.lo, sizeof(oid.lo));
}

int co_fn
oit_next(struct op *op, struct oit *oit, daos_anchor_t *anchor, daos_obj_id_t *oids, uint32_t max,
	 uint32_t *ret_nr)
{
	daos_obj_id_t after = {0}, last;
	struct scan scan = {0};
	bool eof;
	int rc;

	if (anchor->da_type == DAOS_ANCHOR_TYPE_KEY)
		after = anchor_oid(anchor);
	op->epoch = oit->epoch;
	do {
		scan_fini(&scan);
		rc = scan_init(&scan, op, oit, after, max);
		if (rc == 0)
			rc = op_for_each(scan.share_nr, OBJ_PAR_MAX, share_run, &scan);
	} while (rc == -DER_STALE);
	if (rc == 0)
		rc = scan_merge(&scan, oids, max, ret_nr, &eof, &last);
	if (rc == 0 && eof)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	else if (rc == 0)
		oit_anchor_set(anchor, last);
	scan_fini(&scan);
	return rc;
}

/* --- markers --- */

struct mark {
	uint8_t key_bytes[KEY_BYTES];
	uint8_t value[DAOS_OIT_MARKER_MAX_LEN];
	daos_key_t dkey;
	daos_iod_t iod;
	struct iovec iov;
	uint64_t room;
	struct obj_io io;
};

static void
mark_init(struct mark *m, daos_obj_id_t oid)
{
	static char akey[] = "marker";
	uint64_t hi = htole64(oid.hi), lo = htole64(oid.lo);

	*m = (struct mark){0};
	memcpy(m->key_bytes, &hi, sizeof(hi));
	memcpy(m->key_bytes + sizeof(hi), &lo, sizeof(lo));
	d_iov_set(&m->dkey, m->key_bytes, sizeof(m->key_bytes));
	d_iov_set(&m->iod.iod_name, akey, sizeof(akey) - 1);
	m->iod.iod_type = DAOS_IOD_SINGLE;
	m->iod.iod_nr = 1;
	m->iov = (struct iovec){.iov_base = m->value, .iov_len = sizeof(m->value)};
	m->room = sizeof(m->value);
	m->io = (struct obj_io){
	    .dkey = &m->dkey,
	    .iod_nr = 1,
	    .iods = &m->iod,
	    .sizes = &m->room,
	    .iov = &m->iov,
	    .iov_nr = 1,
	};
}

/* The marker of an id; *ret_len 0: it has none. */
static int co_fn
mark_get(struct op *op, struct oit *oit, daos_obj_id_t oid, struct mark *m, uint64_t *ret_len)
{
	int rc;

	mark_init(m, oid);
	m->iod.iod_size = DAOS_REC_ANY;
	op->epoch = 0; /* they are newer than what they mark */
	rc = obj_fetch(op, oit->marks, &m->io);
	*ret_len = rc == 0 ? m->iod.iod_size : 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
mark_put(struct op *op, struct oit *oit, daos_obj_id_t oid, const d_iov_t *marker)
{
	struct mark m;

	mark_init(&m, oid);
	op->epoch = 0;
	if (marker == NULL)
		return obj_punch_dkeys(op, oit->marks, 0, 1, &m.dkey);
	memcpy(m.value, marker->iov_buf, marker->iov_len);
	m.iov.iov_len = m.room = m.iod.iod_size = marker->iov_len;
	return obj_update(op, oit->marks, &m.io);
}

/* Is it listed? So is a coded object that has no key to show, but parity. All targets are asked. */
static int co_fn
oit_lists(struct op *op, struct oit *oit, daos_obj_id_t oid)
{
	daos_obj_id_t before = {.hi = oid.hi - (oid.lo == 0), .lo = oid.lo - 1}, next;
	daos_anchor_t anchor = {0};
	uint32_t nr = 0;
	int rc = 0;

	oit_anchor_set(&anchor, before);
	while (rc == 0 && nr == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF)
		rc = oit_next(op, oit, &anchor, &next, 1, &nr);
	return rc == 0 && (nr == 0 || oid_cmp(next, oid) != 0) ? -DER_NONEXIST : rc;
}

/* Is there such an object at the epoch? */
static int co_fn
oit_has(struct op *op, struct oit *oit, daos_obj_id_t oid)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	struct obj *obj;
	uint32_t nr;
	char key[64];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	rc = is_table(oid) ? -DER_NONEXIST : obj_open_any(oit->cont, oid, DAOS_OO_RO, &obj);
	if (rc != 0)
		return rc == -DER_INVAL ? -DER_NONEXIST : rc;
	op->epoch = oit->epoch;
	do {
		nr = 1;
		d_iov_set(&iov, key, sizeof(key));
		rc = obj_list_keys(op, obj, NULL, &nr, &kd, &sgl, &anchor);
	} while (rc == 0 && nr == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF);
	if (rc == 0 && nr == 0)
		rc = obj_is_ec(obj) ? oit_lists(op, oit, oid) : -DER_NONEXIST;
	obj_unref(obj);
	return rc == -DER_KEY2BIG ? 0 : rc;
}

/* --- public calls --- */

enum what { LIST_ALL, LIST_UNMARKED, LIST_FILTER };

struct oit_list_args {
	daos_handle_t oh;
	enum what what;
	daos_obj_id_t *oids;
	uint32_t *nr;
	daos_anchor_t *anchor;
	daos_oit_filter_cb *filter;
	/* while it runs */
	struct op *op;
	struct oit *oit;
	daos_obj_id_t *last; /* those that came last, in oids */
	bool *keep;
};

static int co_fn
look_at_mark(void *arg, uint32_t i)
{
	struct oit_list_args *args = arg;
	daos_obj_id_t oid = args->last[i];
	uint64_t len = 0;
	struct mark m;
	d_iov_t marker;
	int rc;

	rc = mark_get(args->op, args->oit, oid, &m, &len);
	if (rc != 0)
		return rc;
	if (args->what == LIST_UNMARKED) {
		args->keep[i] = len == 0;
		return 0;
	}
	d_iov_set(&marker, m.value, len);
	rc = args->filter(oid, &marker);
	args->keep[i] = rc > 0;
	return rc < 0 ? rc : 0;
}

/* Leave out those whose markers say so. */
static int co_fn
sift(struct oit_list_args *args, uint32_t nr, uint32_t *ret_nr)
{
	uint32_t out = 0;
	int rc;

	args->keep = mem_calloc(nr + 1, sizeof(*args->keep));
	if (args->keep == NULL)
		return -DER_NOMEM;
	rc = op_for_each(nr, args->what == LIST_FILTER ? 1 : OBJ_PAR_MAX, look_at_mark, args);
	for (uint32_t i = 0; i < nr; i++)
		if (args->keep[i])
			args->last[out++] = args->last[i];
	free(args->keep);
	*ret_nr = out;
	return rc;
}

/* The page is full, or the last one: programs ask once for all that they expect. */
static int co_fn
oit_list_run(struct oit_list_args *args)
{
	daos_anchor_t at = *args->anchor;
	uint32_t nr = 0, got;

	for (; nr < *args->nr && at.da_type != DAOS_ANCHOR_TYPE_EOF; nr += got) {
		int rc;

		args->last = args->oids + nr;
		rc = oit_next(args->op, args->oit, &at, args->last, *args->nr - nr, &got);
		for (uint32_t i = 0; rc == 0 && i < got; i++)
			args->last[i] = xsf_public_id(args->last[i]);
		if (rc == 0 && args->what != LIST_ALL)
			rc = sift(args, got, &got);
		if (rc != 0)
			return rc;
	}
	*args->anchor = at;
	*args->nr = nr;
	return 0;
}

static int co_fn
oit_list_op(struct op *op, void *arg)
{
	struct oit_list_args *args = arg;
	int rc;

	args->op = op;
	args->oit = oit_get(op->ctx->client, args->oh);
	if (args->oit == NULL)
		return -DER_NO_HDL;
	rc = oit_list_run(args);
	oit_put(op->ctx->client, args->oh);
	return rc;
}

static int
oit_list_start(struct oit_list_args *args, daos_event_t *ev)
{
	if (args->oids == NULL || args->nr == NULL || *args->nr == 0 || args->anchor == NULL ||
	    (args->what == LIST_FILTER && args->filter == NULL))
		return -DER_INVAL;
	return op_run(ev, oit_list_op, args, sizeof(*args));
}

int
daos_oit_list(daos_handle_t oh, daos_obj_id_t *oids, uint32_t *oids_nr, daos_anchor_t *anchor,
	      daos_event_t *ev)
{
	struct oit_list_args args = {.oh = oh, .oids = oids, .nr = oids_nr, .anchor = anchor};

	return oit_list_start(&args, ev);
}

int
daos_oit_list_unmarked(daos_handle_t oh, daos_obj_id_t *oids, uint32_t *oids_nr,
		       daos_anchor_t *anchor, daos_event_t *ev)
{
	struct oit_list_args args = {
	    .oh = oh, .what = LIST_UNMARKED, .oids = oids, .nr = oids_nr, .anchor = anchor};

	return oit_list_start(&args, ev);
}

int
daos_oit_list_filter(daos_handle_t oh, daos_obj_id_t *oids, uint32_t *oids_nr,
		     daos_anchor_t *anchor, daos_oit_filter_cb filter, daos_event_t *ev)
{
	struct oit_list_args args = {.oh = oh,
				     .what = LIST_FILTER,
				     .oids = oids,
				     .nr = oids_nr,
				     .anchor = anchor,
				     .filter = filter};

	return oit_list_start(&args, ev);
}

struct oit_mark_args {
	daos_handle_t oh;
	daos_obj_id_t oid;
	d_iov_t *marker;
};

static int co_fn
oit_mark_op(struct op *op, void *arg)
{
	struct oit_mark_args *args = arg;
	struct oit *oit = oit_get(op->ctx->client, args->oh);
	int rc;

	if (oit == NULL)
		return -DER_NO_HDL;
	rc = obj_check_writable(oit->marks);
	if (rc == 0)
		rc = oit_has(op, oit, args->oid);
	if (rc == 0)
		rc = mark_put(op, oit, args->oid, args->marker);
	oit_put(op->ctx->client, args->oh);
	return rc;
}

int
daos_oit_mark(daos_handle_t oh, daos_obj_id_t oid, d_iov_t *marker, daos_event_t *ev)
{
	struct oit_mark_args args = {.oh = oh, .oid = oid, .marker = marker};

	if (marker != NULL && (marker->iov_buf == NULL || marker->iov_len == 0 ||
			       marker->iov_len > DAOS_OIT_MARKER_MAX_LEN))
		return -DER_INVAL;
	return op_run(ev, oit_mark_op, &args, sizeof(args));
}

/* What is left of the table of a snapshot: its markers. */
static int co_fn
oit_destroy_op(struct op *op, void *arg)
{
	daos_handle_t oh = *(const daos_handle_t *)arg;
	struct oit *oit = oit_get(op->ctx->client, oh);
	int rc;

	if (oit == NULL)
		return -DER_NO_HDL;
	rc = obj_check_writable(oit->marks);
	if (rc == 0)
		rc = obj_punch(op, oit->marks, 0, NULL, 0, NULL);
	oit_put(op->ctx->client, oh);
	return rc == -DER_NONEXIST ? 0 : rc;
}

int
daos_cont_snap_oit_destroy(daos_handle_t coh, daos_handle_t oh, daos_event_t *ev)
{
	return op_run(ev, oit_destroy_op, &oh, sizeof(oh));
}
