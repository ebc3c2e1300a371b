/*
 * Going back to a snapshot: what a container had then is written again, and what came since is
 * punched, as changes like any others.
 *
 * The alternative, to have the engines forget everything newer, would take later snapshots with it,
 * and members that are away would bring back what was forgotten. So the way back is in the history,
 * too, and a snapshot taken before it undoes it.
 *
 * Only what differs is written. Objects whose newest change is older than the snapshot are not
 * looked at; of others the values of both times are compared, in pieces; objects and dkeys side by
 * side. It is not one atomic change, so the service keeps others out from before the first change
 * until a call has ended (proto/rollback.h). The next call completes an interrupted one.
 *
 * A rollback that ran out of space would leave a mixture. So the same walk is first made without
 * writing, to add up what each target and quota needs (rollback_space.c). That walk reads no data,
 * and takes all values of a changed object for different. Only if they would not fit does another
 * one compare. The targets then reserve those amounts, so that other writers cannot take them.
 * If groups have gone on with older copies, the first walk reads all that the rollback will read.
 */
#define LOG_FACILITY "object"
#include "client/object/whole/losses.h"
#include "client/object/whole/rollback.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <daos_cont.h>
#include <daos_errno.h>

#include "base/bisect.h"
#include "base/cleanup.h"
#include "base/mem.h"
#include "base/ids/usage.h"
#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "client/object/obj_walk.h"
#include "client/object/whole/oit.h"
#include "client/object/whole/rollback_space.h"
#include "client/pool/pool_internal.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/quota.pb-c.h"

enum {
	PIECE_BYTES = 1 << 20, /* of an array, compared at once */
	OID_PAGE = 128,
	ROOM_PAUSE_MS = 100,
	ROOM_TRIES = 300,
	NOW = 0,           /* as an epoch */
	CLOSING_MS = 3000, /* for the handles of programs and mounts that have just ended */
	CLOSING_PAUSE_MS = 250,
	KEEP_TRIES = 5,
};

#define SUPER_DKEY    "DFS_SB_METADATA"
#define ROLLBACK_AKEY "DFS_ROLLBACK"

struct tally {
	struct rollback_count count;
	rollback_tell_t tell; /* NULL: nobody asks */
	void *arg;
	unsigned flags;      /* enum rollback_flags */
	daos_obj_id_t super; /* the object that may be the superblock of a POSIX container, or 0 */
};

enum part { ALL_OBJECTS, RESERVED_OBJECTS, OTHER_OBJECTS };

struct roll {
	struct op *op;
	struct cont *cont;
	uint64_t then; /* the snapshot */
	enum part part;
	struct tally *tally;
	struct demand *demand; /* not NULL: changes are only added to this */
	bool guesses;          /* with demand: values are not compared */
	bool weighs;           /* with demand: the net changes are counted too */
	bool reads_all;        /* with demand: values may be lost, which only reading them shows */
	bool unchecked; /* the snapshot may show older copies, and nobody has checked its names */
	uint64_t added_to; /* with demand: the end of the last write to the present array */
};

static void
advance(struct tally *t, uint64_t done_nr, uint64_t bytes)
{
	t->count.done_nr += done_nr;
	t->count.bytes += bytes;
	if (t->tell != NULL)
		t->tell(&t->count, t->arg);
}

/* --- changes --- */

/* Updates under way and aggregation hold space for a while, so a refused change is repeated. */
static bool co_fn
room_awaited(struct roll *r, int *rc, uint32_t *try_nr)
{
	if (*rc != -DER_NOSPACE || ++*try_nr == ROOM_TRIES)
		return false;
	*rc = op_sleep(r->op, ROOM_PAUSE_MS * 1000000ULL);
	return *rc == 0;
}

static int co_fn
records_write(struct roll *r, const struct obj_place *at, daos_recx_t recx, uint64_t rec_size,
	      void *buf)
{
	uint64_t before = r->added_to;
	uint32_t try_nr = 0;
	int rc;

	if (r->demand != NULL) {
		r->added_to = recx.rx_idx + recx.rx_nr;
		return demand_records(r->demand, at, recx, rec_size, before);
	}
	do
		rc = obj_array_rw(r->op, at, NOW, recx, rec_size, buf, true);
	while (room_awaited(r, &rc, &try_nr));
	return rc;
}

/* The akey; without one the dkey, and without that the object. */
static int co_fn
punch(struct roll *r, const struct obj_place *at)
{
	daos_key_t akey = at->akey != NULL ? *at->akey : (daos_key_t){0};
	uint32_t try_nr = 0;
	int rc;

	if (r->demand != NULL)
		return at->dkey != NULL ? demand_value(r->demand, at, 0)
					: demand_object_punch(r->demand, at->obj);
	r->op->epoch = NOW;
	do {
		if (at->akey != NULL)
			rc = obj_punch(r->op, at->obj, 0, at->dkey, 1, &akey);
		else if (at->dkey != NULL)
			rc = obj_punch_dkeys(r->op, at->obj, 0, 1, at->dkey);
		else
			rc = obj_punch(r->op, at->obj, 0, NULL, 0, NULL);
	} while (room_awaited(r, &rc, &try_nr));
	return rc;
}

static int co_fn
single_write(struct roll *r, const struct obj_place *at, void *buf, uint64_t size)
{
	daos_iod_t iod = {
	    .iod_name = *at->akey, .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = size};
	struct iovec iov = {.iov_base = buf, .iov_len = size};
	struct obj_io io = {
	    .dkey = at->dkey, .iod_nr = 1, .iods = &iod, .sizes = &size, .iov = &iov, .iov_nr = 1};
	uint32_t try_nr = 0;
	int rc;

	if (r->demand != NULL)
		return demand_value(r->demand, at, size);
	r->op->epoch = NOW;
	do
		rc = obj_update(r->op, at->obj, &io);
	while (room_awaited(r, &rc, &try_nr));
	return rc;
}

/* Is there no need to read a value? differs: that is certain without it. */
static bool
only_adds_up(const struct roll *r, bool differs)
{
	return r->demand != NULL && !r->reads_all && (r->guesses || differs);
}

/* --- single values --- */

/* Both sizes are known; there was one. */
static int co_fn
single_restore(struct roll *r, const struct obj_place *at, uint64_t size, uint64_t now_size)
{
	CLEANUP(freep)
	void *then = mem_alloc(size);
	CLEANUP(freep)
	void *now = mem_alloc(size);
	int rc;

	if (then == NULL || now == NULL)
		return -DER_NOMEM;
	rc = obj_single_read(r->op, at, r->then, then, &size);
	advance(r->tally, 0, size);
	if (rc == 0 && now_size == size) {
		rc = obj_single_read(r->op, at, NOW, now, &now_size);
		if (rc == 0 && now_size == size && memcmp(then, now, size) == 0)
			return 0;
		if (rc == -DER_REC2BIG) /* somebody has just written a longer one */
			rc = 0;
	}
	return rc != 0 ? rc : single_write(r, at, then, size);
}

/* --- arrays --- */

/* What part of recx lies before, in, and behind the first extent that it meets. */
static daos_recx_t
extents_next(const struct obj_extents *x, const daos_recx_t *recx, bool *ret_in)
{
	uint64_t end = recx->rx_idx + recx->rx_nr, stop = end;
	/* the first extent that ends behind the start */
	uint32_t lo = BISECT(i, 0, x->nr, x->recx[i].rx_idx + x->recx[i].rx_nr <= recx->rx_idx);

	*ret_in = lo < x->nr && x->recx[lo].rx_idx <= recx->rx_idx;
	if (*ret_in)
		stop = x->recx[lo].rx_idx + x->recx[lo].rx_nr;
	else if (lo < x->nr)
		stop = x->recx[lo].rx_idx;
	return (daos_recx_t){recx->rx_idx, (stop < end ? stop : end) - recx->rx_idx};
}

/* Records that were there at the snapshot; there: they are now, too. */
static int co_fn
piece_restore(struct roll *r, const struct obj_place *at, daos_recx_t recx, uint64_t rec_size,
	      bool there)
{
	uint64_t bytes = recx.rx_nr * rec_size;
	CLEANUP(freep)
	void *then = mem_alloc(bytes);
	CLEANUP(freep)
	void *now = mem_alloc(bytes);
	int rc;

	if (then == NULL || now == NULL)
		return -DER_NOMEM;
	rc = obj_array_rw(r->op, at, r->then, recx, rec_size, then, false);
	advance(r->tally, 0, bytes);
	if (rc == 0 && there) {
		rc = obj_array_rw(r->op, at, NOW, recx, rec_size, now, false);
		if (rc == 0 && memcmp(then, now, bytes) == 0)
			return 0;
	}
	return rc != 0 ? rc : records_write(r, at, recx, rec_size, then);
}

static int co_fn
array_restore(struct roll *r, const struct obj_place *at, const struct obj_extents *then,
	      const struct obj_extents *now)
{
	uint64_t most = then->rec_size >= PIECE_BYTES ? 1 : PIECE_BYTES / (then->rec_size | 1);
	daos_recx_t left, part;
	bool in;
	int rc = 0;

	r->added_to = 0;
	for (uint32_t i = 0; i < then->nr; i++)
		for (left = then->recx[i]; rc == 0 && left.rx_nr > 0;
		     left.rx_idx += part.rx_nr, left.rx_nr -= part.rx_nr) {
			part = extents_next(now, &left, &in);
			if (part.rx_nr > most)
				part.rx_nr = most;
			rc = only_adds_up(r, !in) ? records_write(r, at, part, then->rec_size, NULL)
						  : piece_restore(r, at, part, then->rec_size, in);
		}
	for (uint32_t i = 0; i < now->nr; i++)
		for (left = now->recx[i]; rc == 0 && left.rx_nr > 0;
		     left.rx_idx += part.rx_nr, left.rx_nr -= part.rx_nr) {
			part = extents_next(then, &left, &in);
			if (!in)
				rc = records_write(r, at, part, 0, NULL);
		}
	return rc;
}

/* --- an akey --- */

static int co_fn
akey_restore(void *arg, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct roll *r = arg;
	struct obj_place at = {obj, dkey, akey};
	struct obj_value then = {0}, now = {0};
	int rc = obj_value_get(r->op, &at, r->then, &then);

	if (rc == 0)
		rc = obj_value_get(r->op, &at, NOW, &now);
	/* Records of another size cannot stay beside them, nor their parity, which no listing
	 * shows; a single value stays one. */
	if (rc == 0 && now.array.rec_size != then.array.rec_size &&
	    (now.array.nr > 0 || obj_is_ec(obj))) {
		rc = punch(r, &at);
		now.array.nr = 0;
	}
	if (rc == 0 && then.single > 0 && only_adds_up(r, then.single != now.single))
		rc = single_write(r, &at, NULL, then.single);
	else if (rc == 0 && then.single > 0)
		rc = single_restore(r, &at, then.single, now.single);
	else if (rc == 0)
		rc = array_restore(r, &at, &then.array, &now.array);
	free(then.array.recx);
	free(now.array.recx);
	return rc;
}

/* Of a dkey that both have: an akey that came since goes. */
static int co_fn
akey_drop(void *arg, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct roll *r = arg;
	struct obj_place at = {obj, dkey, akey};
	struct obj_value then;
	int rc = obj_value_get(r->op, &at, r->then, &then);

	free(then.array.recx);
	if (rc != 0 || then.single > 0 || then.array.nr > 0)
		return rc;
	return punch(r, &at);
}

/* --- a dkey, an object --- */

/* The same for a part of the operation. */
static struct roll
roll_by(struct op *op, const struct roll *r)
{
	struct roll part = *r;

	part.op = op;
	return part;
}

static int co_fn
dkey_drop(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey)
{
	struct roll r = roll_by(op, arg);
	int rc = obj_dkey_exists(op, obj, r.then, dkey);

	if (rc != 0)
		return rc < 0 ? rc : obj_akeys_each(op, obj, NOW, dkey, akey_drop, &r);
	return punch(&r, &(struct obj_place){obj, dkey, NULL});
}

static int co_fn
dkey_restore(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey)
{
	struct roll r = roll_by(op, arg);
	int rc = 0;

	if (r.demand != NULL && usage_is_directory(obj->oid) &&
	    (rc = obj_dkey_exists(op, obj, NOW, dkey)) == 0)
		rc = demand_name(r.demand, obj, dkey);
	return rc < 0 ? rc : obj_akeys_each(op, obj, r.then, dkey, akey_restore, &r);
}

/* What an object holds at one epoch, for the net change under users' quotas. */
struct weighing {
	struct op *op;
	struct demand *demand;
	uint64_t epoch;
	int sign;
};

static int co_fn
akey_weigh(void *arg, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	const struct weighing *w = arg;
	const struct obj_place at = {obj, dkey, akey};
	struct obj_value v = {0};
	int rc = obj_value_get(w->op, &at, w->epoch, &v);

	if (rc == 0)
		rc = demand_net_value(w->demand, &at, &v, w->sign);
	free(v.array.recx);
	return rc;
}

static int co_fn
dkey_weigh(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey)
{
	struct weighing w = *(const struct weighing *)arg;
	const int rc = usage_is_directory(obj->oid) ? demand_net_name(w.demand, obj, w.sign) : 0;

	w.op = op;
	return rc != 0 ? rc : obj_akeys_each(op, obj, w.epoch, dkey, akey_weigh, &w);
}

static int co_fn
object_weigh(const struct roll *r, struct obj *obj)
{
	struct weighing then = {NULL, r->demand, r->then, 1}, now = {NULL, r->demand, NOW, -1};

	if (!r->weighs)
		return 0;
	return obj_dkeys_each(r->op, obj, r->then, dkey_weigh, &then)
		   ?: obj_dkeys_each(r->op, obj, NOW, dkey_weigh, &now);
}

/* A file's time is that of the newest change to a shard of its array, and aggregation deletes a
 * shard that is empty. So the last change is one to a dkey that stays. Returns 1 after it. */
static int co_fn
dkey_touch(struct op *op, void *arg, struct obj *obj, const daos_key_t *dkey)
{
	struct roll r = roll_by(op, arg);
	daos_key_t unused;

	d_iov_set(&unused, ROLLBACK_AKEY, strlen(ROLLBACK_AKEY));
	return punch(&r, &(struct obj_place){obj, dkey, &unused}) ?: 1;
}

static int co_fn
keys_restore(struct roll *r, struct obj *obj)
{
	int rc = object_weigh(r, obj);

	if (rc == 0)
		rc = obj_dkeys_each(r->op, obj, NOW, dkey_drop, r);
	if (rc == 0)
		rc = obj_dkeys_each(r->op, obj, r->then, dkey_restore, r);
	if (rc == 0 && daos_obj_id2type(obj->oid) == DAOS_OT_ARRAY_BYTE && obj->shape.group_nr > 1)
		rc = obj_dkeys_each(r->op, obj, r->then, dkey_touch, r);
	return rc < 0 ? rc : 0;
}

/* then, now: it was there at the snapshot, it is now. Of one that is not, the newest change says
 * nothing: a punch drops the set of its groups. */
static int co_fn
object_restore(struct roll *r, daos_obj_id_t oid, bool then, bool now)
{
	struct obj_found found;
	struct obj *obj;
	int rc = obj_open_any(r->cont, oid, DAOS_OO_RW, &obj);

	if (rc != 0)
		return rc;
	r->op->epoch = NOW;
	if (!then) {
		rc = object_weigh(r, obj);
		/* Under a punch of the object, names that a snapshot keeps would count as files. */
		if (rc == 0 && r->tally->super.hi != 0 && usage_is_directory(oid))
			rc = obj_dkeys_each(r->op, obj, NOW, dkey_drop, r);
		if (rc == 0)
			rc = punch(r, &(struct obj_place){obj, NULL, NULL});
	} else {
		rc = obj_query(r->op, obj, 0, NULL, NULL, &found);
		if (rc == 0 && (!now || found.max_epoch > r->then))
			rc = keys_restore(r, obj);
	}
	obj_unref(obj);
	return rc;
}

/* --- the container --- */

/* A walk over the ids of an epoch, ascending. */
struct walk {
	struct oit *oit;
	daos_anchor_t anchor;
	daos_obj_id_t oids[OID_PAGE];
	uint32_t nr, at;
};

/* Have the next id at oids[at]; at == nr: there is none. */
static int co_fn
walk_fill(struct roll *r, struct walk *w)
{
	int rc = 0;

	while (rc == 0 && w->at == w->nr && w->anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		w->at = 0;
		rc = oit_next(r->op, w->oit, &w->anchor, w->oids, OID_PAGE, &w->nr);
	}
	return rc;
}

/* The lower of both next ids, or one that both have. False: there is none. */
static bool
walks_step(struct walk *then, struct walk *now, daos_obj_id_t *ret_oid, bool *ret_then,
	   bool *ret_now)
{
	bool a = then->at < then->nr, b = now->at < now->nr;
	int cmp = a && b ? oid_cmp(then->oids[then->at], now->oids[now->at]) : a ? -1 : 1;

	if (!a && !b)
		return false;
	*ret_then = cmp <= 0;
	*ret_now = cmp >= 0;
	*ret_oid = cmp <= 0 ? then->oids[then->at] : now->oids[now->at];
	then->at += cmp <= 0;
	now->at += cmp >= 0;
	return true;
}

/* Objects that are restored side by side. */
struct batch {
	const struct roll *r;
	struct {
		daos_obj_id_t oid;
		bool then, now;
	} v[OID_PAGE];
};

static int co_fn
batch_restore(struct op *op, uint32_t i, void *arg)
{
	const struct batch *b = arg;
	struct roll r = roll_by(op, b->r);
	int rc = object_restore(&r, b->v[i].oid, b->v[i].then, b->v[i].now);

	if (b->v[i].oid.lo == 0 && (b->v[i].oid.hi & UINT32_MAX) == 0 &&
	    daos_obj_id2type(b->v[i].oid) == DAOS_OT_MULTI_HASHED)
		r.tally->super = b->v[i].oid;
	r.tally->count.obj_nr += r.demand != NULL;
	advance(r.tally, rc == 0 && r.demand == NULL, 0);
	return rc;
}

/* A POSIX container reserves such ids for its superblock, its root and the lists of its orphans. */
static bool
is_in_part(daos_obj_id_t oid, enum part part)
{
	const bool reserved = oid.lo == 0 && daos_obj_id2type(oid) != DAOS_OT_ARRAY_BYTE;

	return part == ALL_OBJECTS || reserved == (part == RESERVED_OBJECTS);
}

static int co_fn
walk_both(struct roll *r, struct walk *then, struct walk *now)
{
	struct batch b = {.r = r};
	uint32_t nr = OID_PAGE;
	int rc = 0;

	while (rc == 0 && nr == OID_PAGE) {
		for (nr = 0; nr < OID_PAGE; nr += is_in_part(b.v[nr].oid, r->part)) {
			rc = walk_fill(r, then);
			if (rc == 0)
				rc = walk_fill(r, now);
			if (rc != 0 ||
			    !walks_step(then, now, &b.v[nr].oid, &b.v[nr].then, &b.v[nr].now))
				break;
		}
		if (rc == 0)
			rc = op_in_parts(r->op, nr, batch_restore, &b);
	}
	return rc;
}

/* Each object of the snapshot or of now. */
static int co_fn
objects_restore(struct roll *r)
{
	struct walk *w = mem_calloc(2, sizeof(*w));
	int rc;

	if (w == NULL)
		return -DER_NOMEM;
	rc = oit_create(r->cont, r->then, &w[0].oit);
	if (rc == 0)
		rc = oit_create(r->cont, NOW, &w[1].oit);
	if (rc == 0)
		rc = walk_both(r, &w[0], &w[1]);
	oit_destroy(w[0].oit);
	oit_destroy(w[1].oit);
	free(w);
	return rc;
}

/*
 * In a POSIX container, leave the time in the superblock, by which libdfs tells the rollback's
 * changes from later ones. It is the middle of a wait, so that the clocks of the nodes may differ
 * either way. The first walk learns here that the container has
 * files, and refuses an unchecked snapshot: removing a surplus name would empty its file.
 */
static int co_fn
time_store(struct roll *r)
{
	daos_key_t dkey, akey;
	struct obj_place at = {NULL, &dkey, &akey};
	struct obj_value magic = {0};
	uint64_t time_ns = htole64(dc_clock_ns(true) + ROLLBACK_NOTICE_MS / 2 * 1000000ULL);
	int rc = obj_open_any(r->cont, r->tally->super, DAOS_OO_RW, &at.obj);

	if (rc != 0)
		return rc;
	d_iov_set(&dkey, SUPER_DKEY, strlen(SUPER_DKEY));
	d_iov_set(&akey, "DFS_MAGIC", strlen("DFS_MAGIC"));
	rc = obj_value_get(r->op, &at, NOW, &magic);
	free(magic.array.recx);
	d_iov_set(&akey, ROLLBACK_AKEY, strlen(ROLLBACK_AKEY));
	if (rc == 0 && magic.single > 0)
		rc = r->unchecked && r->demand != NULL
			 ? -DER_DATA_LOSS
			 : single_write(r, &at, &time_ns, sizeof(time_ns));
	obj_unref(at.obj);
	if (rc != 0 || magic.single == 0 || r->demand != NULL)
		return rc;
	return op_sleep(r->op, ROLLBACK_NOTICE_MS * 1000000ULL);
}

/* A mount on the same handle may be about to free a removed file (client/dfs/inode/orphan.c). It
 * cannot once the orphan and the mount's session are gone, so that comes before the file's data is
 * compared. */
static int co_fn
files_restore(struct roll *r)
{
	int rc;

	r->part = RESERVED_OBJECTS;
	rc = objects_restore(r) ?: cont_sessions_end(r->op, r->cont);
	r->part = OTHER_OBJECTS;
	rc = rc ?: objects_restore(r);
	r->part = ALL_OBJECTS;
	return rc;
}

/* --- the other handles --- */

/* Tell whether another handle uses the present state. */
static int co_fn
others_find(struct op *op, struct cont *cont, bool *ret_any)
{
	Quota__HandlesReq req = QUOTA__HANDLES_REQ__INIT;
	Quota__HandlesRep *rep = NULL;
	const struct ms_request r = {OPC_MS_CONT_HANDLES, &req.base, NULL,
				     &quota__handles_rep__descriptor, &rep};
	uint32_t nr = (cont->open_flags & COO_SNAPSHOTS) != 0;
	int rc;

	req.pool_handle = msg_uuid(cont->pool->handle);
	req.cont = cont->uuid_str;
	rc = pool_request(op, cont->pool, &r);
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < rep->n_handles; i++)
		nr += (rep->handles[i]->flags & COO_SNAPSHOTS) == 0;
	quota__handles_rep__free_unpacked(rep, NULL);
	*ret_any = nr > 1;
	return 0;
}

/* Return -DER_BUSY if they would stop the rollback. */
static int co_fn
others_check(struct op *op, struct cont *cont, bool force)
{
	for (uint32_t waited_ms = 0;; waited_ms += CLOSING_PAUSE_MS) {
		bool any = false;
		int rc = others_find(op, cont, &any);

		if (rc != 0 || !any || force)
			return rc;
		rc = waited_ms < CLOSING_MS ? op_sleep(op, CLOSING_PAUSE_MS * 1000000ULL)
					    : -DER_BUSY;
		if (rc != 0)
			return rc;
	}
}

/* Epoch 0 removes the mark. */
static int co_fn
mark_set(struct op *op, struct cont *cont, uint64_t epoch, unsigned flags)
{
	Mgmt__ContRollbackReq req = MGMT__CONT_ROLLBACK_REQ__INIT;
	int rc;

	req.cont_handle = msg_uuid(cont->handle);
	req.epoch = epoch;
	req.force = (flags & ROLLBACK_FORCE) != 0;
	req.accepts = (flags & ROLLBACK_ACCEPTS) != 0;
	rc = cont_request(
	    op, cont,
	    &(struct ms_request){.opc = OPC_MS_CONT_ROLLBACK, .msg = &req.base, .id = &req.id});
	if (rc == 0) {
		cont->open_flags &= ~(uint64_t)COO_SNAPSHOTS;
		cont->flags &= ~(uint64_t)COO_SNAPSHOTS;
	}
	return rc;
}

/* --- the snapshot of the present state --- */

static int co_fn
last_open_get(struct roll *r, uint64_t *ret_hlc)
{
	Mgmt__ContQueryRep *rep = NULL;
	int rc = cont_query_send(r->op, r->cont, &rep);

	if (rc != 0)
		return rc;
	*ret_hlc = rep->info != NULL ? rep->info->open_time : 0;
	mgmt__cont_query_rep__free_unpacked(rep, NULL);
	return 0;
}

static int co_fn
kept_take(struct roll *r, uint64_t *ret_epoch)
{
	struct rollback_count *count = &r->tally->count;
	char name[sizeof(count->kept)];
	time_t now = (time_t)(dc_clock_ns(true) / 1000000000);
	int rc = -DER_EXIST;

	for (uint32_t try = 0; rc == -DER_EXIST && try < KEEP_TRIES; try++, now++) {
		strftime(name, sizeof(name), "before-rollback-%Y-%m-%dT%H%M%SZ",
			 gmtime_r(&now, &(struct tm){0}));
		rc = cont_snap_create(r->op, r->cont, name, ret_epoch);
	}
	count->cannot_keep = rc != 0;
	if (rc == 0)
		strcpy(count->kept, name);
	return rc;
}

static int co_fn
kept_drop(struct roll *r, uint64_t epoch)
{
	int rc = cont_snap_destroy(r->op, r->cont, (daos_epoch_range_t){epoch, epoch});

	if (rc == 0)
		r->tally->count.kept[0] = '\0';
	return rc;
}

/*
 * The service takes no snapshot under the mark, and only the mark keeps others out. So the snapshot
 * comes first. -DER_AGAIN: somebody may have written between the two. That handle is gone now, and
 * so are the mark and the snapshot.
 */
static int co_fn
keep_and_mark(struct roll *r)
{
	uint64_t epoch = 0, opened = 0, opened_after = 0;
	bool others = false;
	int rc = last_open_get(r, &opened) ?: others_find(r->op, r->cont, &others) ?: kept_take(r, &epoch);

	if (rc != 0)
		return rc;
	rc = mark_set(r->op, r->cont, r->then, r->tally->flags);
	if (rc == -DER_BUSY || rc == -DER_NO_PERM || rc == -DER_NONEXIST)
		(void)kept_drop(r, epoch);
	rc = rc ?: last_open_get(r, &opened_after);
	if (rc != 0 || (!others && opened_after == opened))
		return rc;
	return cont_sessions_end(r->op, r->cont) ?: mark_set(r->op, r->cont, 0, 0) ?: kept_drop(r, epoch) ?: -DER_AGAIN;
}

static int co_fn
others_shut_out(struct roll *r)
{
	int rc = -DER_AGAIN;

	if ((r->tally->flags & ROLLBACK_KEEPS) == 0)
		return mark_set(r->op, r->cont, r->then, r->tally->flags);
	for (uint32_t try = 0; rc == -DER_AGAIN && try < KEEP_TRIES; try++)
		rc = keep_and_mark(r);
	return rc == -DER_AGAIN && !r->tally->count.cannot_keep ? -DER_BUSY : rc;
}

/* --- the whole --- */

/* Restoring removes the stored locks of the present, and brings back those of the snapshot. Neither
 * kind may have a holder afterwards, even if the rollback fails half way. */
static int co_fn
restore_all(void *arg)
{
	struct roll *r = arg;
	int rc = others_shut_out(r);
	int rc2;

	if (rc == 0)
		rc = cont_sessions_end(r->op, r->cont);
	r->tally->count.counted = rc == 0;
	if (rc != 0)
		return rc;
	advance(r->tally, 0, 0);
	rc = r->tally->super.hi != 0 ? files_restore(r) : objects_restore(r);
	rc2 = cont_sessions_end(r->op, r->cont);
	if (rc2 == 0 && r->tally->super.hi != 0)
		rc2 = time_store(r);
	return rc != 0 ? rc : rc2;
}

/* Without count.counted it has changed nothing, and the tally may say what lacks. */
static int co_fn
restore_if_room(struct roll *r, bool guesses)
{
	struct rollback_count *count = &r->tally->count;
	struct roll dry = *r;
	int rc = demand_create(r->op, r->cont, &dry.demand);

	dry.guesses = guesses;
	dry.weighs = count->excess.kind != NULL;
	*count = (struct rollback_count){0};
	if (rc == 0)
		rc = objects_restore(&dry);
	if (rc == 0 && r->tally->super.hi != 0)
		rc = time_store(&dry);
	if (rc == 0)
		rc = demand_check(r->op, dry.demand, &count->lack);
	if (rc == 0)
		rc = demand_check_quotas(r->op, dry.demand, (r->tally->flags & ROLLBACK_KEEPS) != 0,
					 &count->excess);
	count->bytes = 0;
	if (rc == 0)
		rc = demand_reserve(r->op, dry.demand, restore_all, r);
	demand_destroy(dry.demand);
	advance(r->tally, 0, 0);
	return rc;
}

struct rollback_args {
	daos_handle_t coh;
	daos_epoch_t epoch;
	struct tally tally;
};

static int co_fn
losses_check(struct roll *r, bool intact)
{
	struct dc_losses losses;
	int rc = cont_losses_query(r->op, r->cont, &losses);

	r->reads_all = rc == 0 && losses.older_to != 0;
	r->unchecked = rc == 0 && !intact && r->then <= losses.older_to;
	return rc == 0 && !intact && r->then <= losses.reset_epoch ? -DER_DATA_LOSS : rc;
}

static int co_fn
rollback_op(struct op *op, void *arg)
{
	struct rollback_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	struct roll r = {.op = op, .cont = cont, .then = args->epoch, .tally = &args->tally};
	const unsigned flags = args->tally.flags;
	uint64_t mixed;
	int rc;

	if (r.cont == NULL)
		return -DER_NO_HDL;
	rc = (r.cont->flags & (DAOS_COO_RW | DAOS_COO_EX)) != 0 ? 0 : -DER_NO_PERM;
	if (rc == 0)
		rc = cont_snap_find(op, r.cont, args->epoch);
	if (rc == 0)
		rc = losses_check(&r, (flags & ROLLBACK_INTACT) != 0);
	if (rc == 0)
		rc = others_check(op, cont, (flags & ROLLBACK_FORCE) != 0);
	mixed = cont->flags & COO_SNAPSHOTS;
	cont->flags &= ~mixed; /* it must compare the present state */
	/* Whoever sees the progress needs no deadline. A silent server still ends the wait. */
	if (r.tally->tell != NULL)
		op->deadline_ns = 0;
	if (rc == 0)
		rc = restore_if_room(&r, true);
	if (rc == -DER_NOSPACE && !r.tally->count.counted && !r.reads_all)
		rc = restore_if_room(&r, false);
	if (rc == -DER_QUOTA_LIMIT && !r.tally->count.counted)
		rc = restore_if_room(&r, false);
	cont->flags |= mixed & cont->open_flags;
	return rc == 0 && (flags & ROLLBACK_STAYS) == 0 ? mark_set(op, cont, 0, 0) : rc;
}

int
daos_cont_rollback(daos_handle_t coh, daos_epoch_t epoch, daos_event_t *ev)
{
	struct rollback_args args = {.coh = coh, .epoch = epoch};

	return op_run(ev, rollback_op, &args, sizeof(args));
}

int
dc_cont_rollback(daos_handle_t coh, daos_epoch_t epoch, unsigned flags, rollback_tell_t tell,
		 void *arg)
{
	struct rollback_args args = {
	    .coh = coh, .epoch = epoch, .tally = {.tell = tell, .arg = arg, .flags = flags}};

	return op_run(NULL, rollback_op, &args, sizeof(args));
}

static int co_fn
end_op(struct op *op, void *arg)
{
	const struct rollback_args *args = arg;
	const unsigned flags = args->tally.flags;
	CONT_PIN(cont, op->ctx->client, args->coh);

	if (cont == NULL)
		return -DER_NO_HDL;
	return (flags == ROLLBACK_ACCEPTS ? others_check(op, cont, false) : 0)
		   ?: mark_set(op, cont, 0, flags);
}

int
dc_cont_rollback_end(daos_handle_t coh, unsigned flags)
{
	struct rollback_args args = {.coh = coh, .tally.flags = flags};

	return op_run(NULL, end_op, &args, sizeof(args));
}
