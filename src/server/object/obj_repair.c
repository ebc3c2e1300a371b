/*
 * Repair of damaged values from other copies.
 *
 * VOS reports every value whose checksum does not agree, or whose blocks cannot be read: met by a
 * read, by aggregation or by scrubbing. Each report is queued; one coroutine, which lives while
 * there is something in the queue, takes what of the value is still seen by reads
 * (vos_damage_look), fetches that from another member of the redundancy group with its checksums,
 * and writes it again as the same version (struct vos_io.repair), which compares the data with the
 * checksums and looks once more whether the version is still the one to be seen.
 *
 * The other member answers like to any read: it settles intents it meets, and if its own copy is
 * damaged says so. Both copies are looked at as they are at the newest epoch. What is decided at
 * one of the two and not yet at the other is an intent there, so either the answer or the check
 * sees it, and the repair is tried again later. Then the same is done at the epoch of the oldest
 * snapshot that may see the version.
 *
 * Of an erasure-coded object small single values have copies too, parts of large ones are computed
 * from those of others. Cells of arrays are computed: those of a data member by a parity member (as
 * for a client who could not read them), parity here, from what the others have of its epoch;
 * replicas are with the data members (server/ec). Older cells that are only held for parity go with
 * the next fold of the stripe; those that the parity of a snapshot refers to are computed from
 * that.
 *
 * Without another copy (class S*, or all are damaged) the damage stays: reads fail with -DER_CSUM,
 * and the log names object, keys and records. It rests for a while, however often it is found: two
 * members that are damaged in the same stripe find each other's damage with every repair that they
 * try.
 */
#define LOG_FACILITY "object"

#include "server/object/obj_repair.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/ec_svc.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/obj_internal.h"

enum {
	QUEUE_MAX = 1024,
	TRIES_MAX = 12,
	AWAITS_MAX = 6,    /* of those tries wait for a newer version */
	RETRY_MIN_MS = 20, /* doubled with each try: about a minute and a half in all */
	REST_MS = 10000,
	REST_MAX = 256,
	ASK_MS = 5000,
};

/* A damaged value. */
struct item {
	struct list link;
	uuid_t pool, cont;
	struct vos_damage d; /* its keys point to `keys` */
	uint32_t tries, await_nr;
	uint64_t due_ns;
	uint8_t keys[];
};

void
obj_repair_init(struct obj_repair *r)
{
	*r = (struct obj_repair){0};
	list_init(&r->queue);
	list_init(&r->resting);
	co_waitq_init(&r->work);
	co_waitq_init(&r->ended);
}

/* --- queue --- */

static bool
same_key(const daos_key_t *a, const daos_key_t *b)
{
	return a->iov_len == b->iov_len && memcmp(a->iov_buf, b->iov_buf, a->iov_len) == 0;
}

static bool
is_of(const struct item *it, const struct pool_shard *pool, const struct vos_csum_event *ev)
{
	const struct vos_damage *d = &it->d;

	return d->epoch == ev->epoch && d->single == ev->single &&
	       d->recx.rx_idx == ev->recx.rx_idx && d->recx.rx_nr == ev->recx.rx_nr &&
	       d->oid.id.lo == ev->oid.id.lo && d->oid.id.hi == ev->oid.id.hi &&
	       d->oid.shard == ev->oid.shard && same_key(&d->dkey, &ev->dkey) &&
	       same_key(&d->akey, &ev->akey) && uuid_compare(it->cont, ev->cont) == 0 &&
	       uuid_compare(it->pool, pool->uuid) == 0;
}

/* Is it looked after, or known to be beyond repair now? */
static bool
known(const struct obj_repair *r, const struct pool_shard *pool, const struct vos_csum_event *ev)
{
	const struct list *lists[] = {&r->queue, &r->resting};
	struct list *l;

	for (uint32_t i = 0; i < 2; i++)
		list_for_each (l, lists[i])
			if (is_of(list_entry(l, struct item, link), pool, ev))
				return true;
	return r->now != NULL && is_of(r->now, pool, ev);
}

/* Those whose rest is over can be found again. */
static void
rest_end(struct obj_repair *r, uint64_t until_ns)
{
	struct item *it;

	while ((it = list_first(&r->resting, struct item, link)) != NULL &&
	       (it->due_ns <= until_ns || r->rest_nr > REST_MAX)) {
		list_del(&it->link);
		r->rest_nr--;
		free(it);
	}
}

static void
rest(struct obj_repair *r, struct item *it, uint64_t now_ns)
{
	it->due_ns = now_ns + REST_MS * 1000000ull;
	list_push_back(&r->resting, &it->link);
	r->rest_nr++;
	rest_end(r, now_ns);
}

/* The queue is in order of due times. */
static void
enqueue(struct obj_repair *r, struct item *it)
{
	struct list *l;

	for (l = r->queue.prev; l != &r->queue; l = l->prev)
		if (list_entry(l, struct item, link)->due_ns <= it->due_ns)
			break;
	list_push_front(l, &it->link); /* behind l */
	r->nr++;
}

static struct item *
item_make(const struct pool_shard *pool, const struct vos_csum_event *ev)
{
	struct item *it = mem_calloc(1, sizeof(*it) + ev->dkey.iov_len + ev->akey.iov_len);

	if (it == NULL)
		return NULL;
	uuid_copy(it->pool, pool->uuid);
	uuid_copy(it->cont, ev->cont);
	it->d = (struct vos_damage){
	    .oid = ev->oid,
	    .single = ev->single,
	    .recx = ev->recx,
	    .epoch = ev->epoch,
	};
	memcpy(it->keys, ev->dkey.iov_buf, ev->dkey.iov_len);
	memcpy(it->keys + ev->dkey.iov_len, ev->akey.iov_buf, ev->akey.iov_len);
	d_iov_set(&it->d.dkey, it->keys, ev->dkey.iov_len);
	d_iov_set(&it->d.akey, it->keys + ev->dkey.iov_len, ev->akey.iov_len);
	return it;
}

static void co_fn repair_run(void *arg);

void
obj_repair_found(struct obj_svc *svc, struct pool_shard *pool, const struct vos_csum_event *ev)
{
	struct obj_repair *r = &svc->repair;
	struct item *it;

	if (ev->found == VOS_CSUM_UPDATE) {
		r->stats.wire_nr++;
		return;
	}
	r->stats.found_nr++;
	rest_end(r, xs_now_ns(svc->xs));
	if (r->stopping || known(r, pool, ev))
		return;
	it = r->nr < QUEUE_MAX ? item_make(pool, ev) : NULL;
	if (it == NULL) {
		r->stats.dropped_nr++;
		return;
	}
	log_debug(SHARD_F ": what was written @%lx is to be repaired",
		  SHARD_P(it->d.oid.id, it->d.oid.shard), it->d.epoch);
	it->due_ns = xs_now_ns(svc->xs);
	enqueue(r, it);
	if (r->running) {
		co_waitq_wake_all(&r->work);
	} else {
		r->running = co_spawn(svc->xs, repair_run, svc) == 0;
		if (!r->running) {
			list_del(&it->link);
			free(it);
			r->nr--;
			r->stats.dropped_nr++;
		}
	}
}

/* --- asking another member --- */

/* One attempt at one item. */
struct mend {
	struct obj_svc *svc;
	struct cont_shard *cont;
	struct vos_cont *vos;
	struct item *it;
	struct vos_damage_seen seen;
	daos_iod_t iod;
	uint64_t bytes;
	struct vos_iod_sums sums;
	uint8_t *sum;
	struct vos_update *up;
	uint32_t lost; /* members that the one asked is to do without; 0: it has a copy */
	bool held;     /* seen.at is that of parity */
};

/* What a good answer looks like: all of it there, in records of the right size, with checksums. */
static int
answer_take(struct mend *m, const struct rpc_call *call)
{
	struct obj_scratch scratch;
	struct obj_rw_rep rep;
	int rc;

	obj_scratch_init(&scratch);
	rc = obj_rw_rep_decode(call->reply, call->reply_len, &scratch, &rep);
	if (rc == 0 && (rep.iod_nr != 1 || rep.sizes[0] != m->iod.iod_size ||
			rep.piece_nr == NULL || rep.piece_nr[0] != 1 ||
			rep.piece_len[0] != m->bytes || rep.sums.total != m->sums.bytes))
		rc = -DER_AGAIN; /* it has something else, at this moment */
	if (rc == 0 && !rep.sums.in_bulk && rep.sums.total > 0)
		memcpy(m->sum, rep.sums.sum, rep.sums.total);
	obj_scratch_fini(&scratch);
	return rc;
}

static int co_fn
ask_send(struct mend *m, struct rpc_peer *peer, uint32_t shard, struct rpc_bulk *bulk)
{
	struct rpc_bulk_desc desc = rpc_bulk_describe(bulk);
	const struct vos_damage *d = &m->it->d;
	uint64_t room = m->bytes;
	struct obj_rw rw = {
	    .head = {.oid = d->oid.id,
		     .shard = shard,
		     .epoch = m->seen.at != 0 ? m->seen.at : UINT64_MAX},
	    .rw_flags = OBJ_RW_BULK | OBJ_RW_SUMS | (m->lost != 0 ? OBJ_RW_RECONSTRUCT : 0),
	    .members = m->lost,
	    .dkey = d->dkey,
	    .iod_nr = 1,
	    .iods = &m->iod,
	    .data_sizes = &room,
	    .bulk = desc.bytes,
	    .bulk_len = desc.len,
	    .sums_room = m->sums.bytes,
	};
	struct rpc_call call = {
	    .opc = OPC_OBJ_COPY,
	    .map_ver = m->cont->pool->map_ver,
	    .hlc = m->svc->hlc.last,
	    .deadline_ns = xs_now_ns(m->svc->xs) + ASK_MS * 1000000ull,
	};
	struct iovec body;
	struct codec_wr w;
	int rc;

	codec_wr_init(&w, RPC_INLINE_MAX);
	codec_wr_uuid(&w, m->it->pool);
	codec_wr_uuid(&w, m->it->cont);
	obj_rw_encode(&w, &rw);
	rc = codec_wr_err(&w);
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	call.body = &body;
	call.body_nr = 1;
	if (rc == 0 && m->svc->repair.stopping)
		rc = -DER_SHUTDOWN;
	if (rc == 0) {
		m->svc->repair.asking = &call;
		rc = rpc_call_send(m->svc->dtx->ep, peer, &call);
		m->svc->repair.asking = NULL;
	}
	codec_wr_fini(&w);
	if (rc != 0)
		return rc;
	rc = call.status == -DER_REC2BIG ? -DER_AGAIN
	     : call.status != 0          ? call.status
					 : answer_take(m, &call);
	rpc_call_fini(&call);
	return rc;
}

/* Have the data and checksums put where the update wants them. */
static int co_fn
ask(struct mend *m, uint32_t target_id, uint32_t shard)
{
	uint32_t nr;
	const struct iovec *iov = vos_update_iov(m->up, 0, &nr);
	CLEANUP(freep)
	struct iovec *all = mem_calloc(nr + 1, sizeof(*all));
	struct rpc_bulk *bulk = NULL;
	struct rpc_peer *peer;
	int rc;

	if (all == NULL)
		return -DER_NOMEM;
	memcpy(all, iov, nr * sizeof(*iov));
	all[nr] = (struct iovec){.iov_base = m->sum, .iov_len = m->sums.bytes};
	rc = dtx_peer(m->svc->dtx, m->cont, target_id, &peer);
	if (rc != 0)
		return rc;
	rc = rpc_bulk_create(m->svc->dtx->ep, all, nr + (m->sums.bytes > 0), RPC_BULK_WRITE, &bulk);
	if (rc == 0)
		rc = ask_send(m, peer, shard, bulk);
	rpc_bulk_destroy(bulk);
	rpc_peer_put(peer);
	return rc;
}

/* --- one item --- */

static int
mend_prepare(struct mend *m)
{
	const struct vos_damage *d = &m->it->d;
	struct vos_cont_conf conf;
	uint64_t nr = 1;
	int rc;

	vos_cont_conf_get(m->vos, &conf);
	m->iod = (daos_iod_t){
	    .iod_name = d->akey,
	    .iod_type = d->single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
	    .iod_size = m->seen.rec_size,
	    .iod_nr = m->seen.nr,
	    .iod_recxs = d->single ? NULL : m->seen.recxs,
	    .iod_flags = vos_iod_part_of(m->seen.whole),
	};
	if (!d->single) {
		uint64_t recs = csum_chunk_recs(conf.csum_chunk, m->seen.rec_size);

		nr = 0;
		for (uint32_t i = 0; i < m->seen.nr; i++)
			nr += csum_chunk_nr(m->seen.recxs[i].rx_idx, m->seen.recxs[i].rx_nr, recs);
	}
	rc = obj_iod_bytes(&m->iod, &m->bytes);
	if (rc == 0 && m->bytes > OBJ_IO_BYTES_MAX)
		rc = -DER_REC2BIG;
	if (rc != 0)
		return rc;
	m->sums.bytes = (uint32_t)nr * csum_len(conf.csum_type);
	if (m->sums.bytes == 0)
		return 0;
	m->sum = mem_alloc(m->sums.bytes);
	m->sums.sum = m->sum;
	return m->sum == NULL ? -DER_NOMEM : 0;
}

/* With the data of one other member. */
static int co_fn
mend_from(struct mend *m, uint32_t target_id, uint32_t shard)
{
	const struct vos_damage *d = &m->it->d;
	struct vos_io io = {
	    .oid = d->oid,
	    .epoch = d->epoch,
	    .dkey = &d->dkey,
	    .iods = &m->iod,
	    .iod_nr = 1,
	    .sums = m->sums.bytes > 0 ? &m->sums : NULL,
	    .op_nr = m->seen.op_nr + 1,
	    .repair = true,
	    .repair_at = m->seen.at,
	};
	int rc;

	if (io.op_nr == 0)
		return -DER_OVERFLOW; /* repaired 65,535 times */
	rc = vos_update_begin(m->vos, &io, &m->up);
	if (rc != 0)
		return rc;
	rc = ask(m, target_id, shard);
	if (rc != 0) {
		vos_update_cancel(m->up);
		return rc;
	}
	rc = vos_update_end(m->up);
	return rc == -DER_CSUM ? -DER_AGAIN : rc; /* damaged on the way here */
}

/* The others have let go of their parts of this value. */
static int co_fn
part_drop(struct mend *m, struct vos_io *io)
{
	int rc;

	m->iod.iod_size = 0;
	m->iod.iod_flags = 0;
	rc = vos_update_begin(m->vos, io, &m->up);
	if (rc == 0)
		rc = vos_update_end(m->up);
	return rc != 0 ? rc : -DER_NONEXIST;
}

/* The others have let go of a version that this member still sees. It takes part in every change,
 * so the newer one is about to show, unless that went with lost storage. */
static int
newer_await(struct mend *m)
{
	return m->seen.at == 0 && ++m->it->await_nr > AWAITS_MAX ? -DER_DATA_LOSS : -DER_AGAIN;
}

/* What is had of the past must agree with the checksums here: the snapshot may be gone meanwhile,
 * and then others give older cells in the place of its own. */
static int co_fn
proven(const struct mend *m, const daos_recx_t *recx, const uint8_t *data)
{
	const struct vos_damage *d = &m->it->d;
	struct vos_range range = {.oid = d->oid, .dkey = &d->dkey, .akey = &d->akey, .recx = *recx};
	int rc = vos_damage_agrees(m->vos, &range, m->seen.at, (uint32_t)m->seen.rec_size, data);

	return rc == -DER_CSUM ? -DER_AGAIN : rc;
}

/* What a parity member keeps of an array, one with data holds, or any one keeps of a large single
 * value, with what the others know. told: this member takes part in every change of the value. */
static int co_fn
mend_own(struct mend *m, bool told)
{
	const struct vos_damage *d = &m->it->d;
	struct ec_key key = {.dkey = &d->dkey, .akey = &d->akey};
	struct vos_io io = {
	    .oid = d->oid,
	    .epoch = d->epoch,
	    .dkey = &d->dkey,
	    .iods = &m->iod,
	    .iod_nr = 1,
	    .op_nr = m->seen.op_nr + 1,
	    .repair = true,
	    .repair_at = m->seen.at,
	};
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(m->bytes);
	CLEANUP(freep)
	struct ec_bound *b = mem_new(struct ec_bound);
	uint64_t epoch = d->epoch;
	uint8_t *at = buf;
	const struct iovec *iov;
	uint32_t nr;
	int rc;

	if (buf == NULL || b == NULL)
		return -DER_NOMEM;
	if (io.op_nr == 0)
		return -DER_OVERFLOW;
	if (m->sums.bytes == 0 && m->seen.at != 0 && !d->single && d->recx.rx_idx < EC_PARITY_BIT)
		return -DER_CSUM; /* nothing could prove it */
	rc = ec_bind_any(m->svc->ec, m->cont, d->oid.id, d->oid.shard,
			 xs_now_ns(m->svc->xs) + ASK_MS * 1000000ull, b);
	if (rc == 0 && d->single) {
		rc = ec_part_compute(b, &key, d->epoch, m->seen.whole, buf);
		if (rc == -DER_NONEXIST)
			return told ? newer_await(m) : part_drop(m, &io);
		if (rc == -DER_DATA_LOSS && b->away != 0)
			return -DER_AGAIN;
	}
	if (rc == 0 && !d->single && d->recx.rx_idx < EC_PARITY_BIT) {
		epoch = m->seen.at;
		rc = epoch == 0 ? obj_epoch_next(m->svc, &epoch) : 0;
	}
	for (uint32_t i = 0; rc == 0 && !d->single && i < m->seen.nr; i++) {
		rc = (m->held ? ec_held_read : ec_own_read)(&b->g, &key, &m->seen.recxs[i], epoch,
							    (uint32_t)m->seen.rec_size, at);
		if (rc == 0 && m->seen.at != 0 && d->recx.rx_idx < EC_PARITY_BIT)
			rc = proven(m, &m->seen.recxs[i], at);
		at += m->seen.recxs[i].rx_nr * m->seen.rec_size;
	}
	if (rc == 0)
		rc = vos_update_begin(m->vos, &io, &m->up);
	if (rc != 0)
		return rc;
	iov = vos_update_iov(m->up, 0, &nr);
	iov_from_buf(iov, (int)nr, 0, buf, m->bytes);
	return vos_update_end(m->up);
}

/* Has this member what `self` has lost, or can it compute it? */
static bool
can_give(const struct mend *m, const struct ec_layout *ec, uint32_t member)
{
	const struct vos_damage *d = &m->it->d;

	return ec->p == 0 || ec_is_parity(ec, member) ||
	       (d->single &&
		member == ec_single_member(d->oid.id, ec, d->dkey.iov_buf, d->dkey.iov_len));
}

/* Is it an array's record on a parity member, as a snapshot sees it? */
static bool
is_past_replica(const struct mend *m, const struct dtx_group *group)
{
	const struct vos_damage *d = &m->it->d;

	return group->shape.parity_nr > 0 && d->oid.shard - group->first >= group->shape.data_nr &&
	       !d->single && d->recx.rx_idx < EC_PARITY_BIT && m->seen.at != 0 && !m->held;
}

/* Leaves all parts beyond the first cell for the next look, so that one data member has them. */
static int
seen_cut_to_cell(struct mend *m)
{
	struct vos_damage_seen *seen = &m->seen;
	daos_recx_t *last = &seen->recxs[seen->nr - 1];
	struct ec_layout ec;
	uint64_t end;
	int rc = obj_ec_layout(m->cont, m->it->d.oid.id, &ec);

	if (rc != 0)
		return rc;
	end = (seen->recxs[0].rx_idx / ec.cell_rec + 1) * ec.cell_rec;
	seen->more |= last->rx_idx + last->rx_nr > end;
	for (; last->rx_idx >= end; last--)
		seen->nr--;
	last->rx_nr = MIN(last->rx_nr, end - last->rx_idx);
	return 0;
}

/* An ordinary read fails when the snapshot is gone, so its result needs no proof. The checksum
 * here gives none if it also covers damaged records that were overwritten. */
static bool co_fn
mend_past_replica(struct mend *m, const struct dtx_group *group, const struct ec_layout *ec)
{
	const struct place_shard *owner =
	    &group->members[ec_member_of(ec, m->seen.recxs[0].rx_idx)];

	return !owner->absent && mend_from(m, owner->target_id, owner->shard) == 0;
}

/* The other members, one after the other. */
static int co_fn
mend_from_any(struct mend *m, const struct dtx_group *group)
{
	uint32_t size = group->shape.group_size, self = m->it->d.oid.shard - group->first;
	struct ec_layout ec = {0};
	bool away = false;
	int rc = -DER_CSUM;

	if (self >= size || !dtx_is_self(m->svc->dtx, m->cont, group->members[self].target_id))
		return -DER_AGAIN; /* as the map is now: it may be behind */
	if (group->members[self].absent)
		return -DER_AGAIN; /* it lacks changes: what is newest here is old elsewhere */
	if (group->shape.parity_nr > 0) {
		rc = obj_ec_layout(m->cont, m->it->d.oid.id, &ec);
		if (rc != 0)
			return rc;
		if (is_past_replica(m, group) && mend_past_replica(m, group, &ec))
			return 0;
		if (m->it->d.single ? m->seen.whole != 0 : m->held || ec_is_parity(&ec, self))
			return mend_own(m, can_give(m, &ec, self));
		m->lost = m->it->d.single ? 0 : 1u << self;
		rc = -DER_CSUM;
	}
	for (uint32_t i = 1; i < size; i++) {
		const struct place_shard *other = &group->members[(self + i) % size];
		int rc2;

		away |= other->absent;
		if (!can_give(m, &ec, (self + i) % size))
			continue;
		if (other->absent) {
			rc = -DER_AGAIN;
			continue;
		}
		rc2 = mend_from(m, other->target_id, other->shard);
		/* those that are damaged too are beyond hope; of others something may come */
		if (rc2 == 0 || rc2 == -DER_NONEXIST)
			return rc2;
		if (rc2 != -DER_CSUM)
			rc = rc2;
	}
	return rc == -DER_DATA_LOSS && away ? -DER_AGAIN : rc;
}

/* The first parts of it that are still seen. */
static int co_fn
mend_parts(struct mend *m, const struct vos_damage *d)
{
	struct dtx_group *group;
	int rc = vos_damage_look(m->vos, d, &m->seen);

	if (rc == 0 && m->seen.nr == 0)
		rc = -DER_NONEXIST;
	if (rc != 0)
		return rc;
	if (!dtx_redundant(m->it->d.oid.id))
		return -DER_CSUM;
	group = mem_alloc(sizeof(*group));
	if (group == NULL)
		return -DER_NOMEM;
	rc = dtx_group_of(m->cont, m->it->d.oid.id, m->it->d.oid.shard, group);
	if (rc == 0 && is_past_replica(m, group))
		rc = seen_cut_to_cell(m);
	if (rc == 0)
		rc = mend_prepare(m);
	if (rc == 0)
		rc = mend_from_any(m, group);
	free(m->sum);
	m->sum = NULL;
	free(group);
	return rc;
}

/* What was written over it may have left very many. Those that are repaired keep their epoch, so
 * a look from the beginning would find them again. */
static int co_fn
mend_seen(struct mend *m, uint64_t at)
{
	struct vos_damage left = m->it->d;

	left.at = at;
	for (;;) {
		const daos_recx_t *last;
		int rc = mend_parts(m, &left);

		if ((rc != 0 && rc != -DER_NONEXIST) || !m->seen.more)
			return rc;
		if (rc != 0 || m->svc->repair.stopping)
			return -DER_AGAIN; /* one of these was overwritten just now */
		last = &m->seen.recxs[m->seen.nr - 1];
		left.recx.rx_nr -= last->rx_idx + last->rx_nr - left.recx.rx_idx;
		left.recx.rx_idx = last->rx_idx + last->rx_nr;
	}
}

/* A cell of an erasure-coded object may be held where no read finds it. */
static int co_fn
mend_held(struct mend *m, bool snapshots)
{
	uint64_t parity;
	int rc = ec_look_again(m->svc->ec, m->cont, &m->it->d,
			       xs_now_ns(m->svc->xs) + ASK_MS * 1000000ull, &parity);

	if (!snapshots || (rc == 0 && parity == 0))
		return -DER_NONEXIST;
	if (rc != 0)
		return rc;
	m->held = true;
	return mend_seen(m, parity);
}

static int
either(int before, int rc)
{
	return rc == -DER_NONEXIST ? before : rc;
}

/* The present first: it can be had from the others also when the past cannot. */
static int co_fn
mend_cont(struct mend *m)
{
	const struct vos_damage *d = &m->it->d;
	int rc = cont_vos(m->cont, false, &m->vos);
	bool hidden, snapshots;

	if (rc != 0 || m->vos == NULL)
		return rc != 0 ? rc : -DER_NONEXIST;
	rc = mend_seen(m, 0);
	hidden = m->seen.nr != 1 || m->seen.recxs[0].rx_nr != d->recx.rx_nr; /* at least a part */
	if (rc == 0 || rc == -DER_NONEXIST)
		rc = either(rc, mend_seen(m, VOS_DAMAGE_KEPT));
	snapshots = m->seen.at != 0;
	if ((rc == 0 || rc == -DER_NONEXIST) && (hidden || snapshots) && obj_is_ec(d->oid.id) &&
	    !d->single)
		rc = either(rc, mend_held(m, snapshots));
	return rc;
}

static int co_fn
mend(struct obj_svc *svc, struct item *it)
{
	struct mend m = {.svc = svc, .it = it};
	int rc;

	rc = cont_enter_known(svc->conts, it->pool, it->cont, &m.cont);
	if (rc != 0)
		return rc;
	rc = mend_cont(&m);
	cont_leave(m.cont);
	return rc;
}

/* --- the worker --- */

static void
log_item(const struct item *it, const char *what, int rc)
{
	const struct vos_damage *d = &it->d;
	char uuid[37], dkey[100], akey[100], err[64] = "";

	uuid_unparse_lower(it->cont, uuid);
	if (rc != 0)
		snprintf(err, sizeof(err), ": " ERR_F, ERR_P(rc));
	log_at(rc == 0 ? LOG_LVL_WARN : LOG_LVL_ERR,
	       "container %s object %llu.%llu shard %u dkey %s akey %s %s %lu+%lu: damaged, %s%s",
	       uuid, (unsigned long long)d->oid.id.hi, (unsigned long long)d->oid.id.lo,
	       d->oid.shard, vos_key_text(&d->dkey, dkey, sizeof(dkey)),
	       vos_key_text(&d->akey, akey, sizeof(akey)), d->single ? "value" : "records",
	       d->recx.rx_idx, d->recx.rx_nr, what, err);
}

/* The pass of scrubbing that is under way may be beyond the value, so the next one decides. */
static void co_fn
loss_store(struct obj_svc *svc, const struct item *it)
{
	struct vos_scrub_pos pos;
	struct cont_shard *cont;

	if (cont_enter_known(svc->conts, it->pool, it->cont, &cont) != 0)
		return;
	vos_scrub_pos_get(cont->pool->vos, &pos);
	pos.lost = cont->pool->scrub.lost = 2;
	(void)vos_scrub_pos_set(cont->pool->vos, &pos); /* the scrubber stores it too */
	cont_leave(cont);
}

/* What became of an attempt. Frees the item, or puts it where it is found. */
static void co_fn
settle(struct obj_svc *svc, struct item *it, int rc)
{
	struct obj_repair *r = &svc->repair;

	switch (rc) {
	case 0:
		r->stats.repaired_nr++;
		log_item(it,
			 obj_is_ec(it->d.oid.id) ? "repaired from the other members"
						 : "repaired from another copy",
			 rc);
		break;
	case -DER_NONEXIST:
	case -DER_NO_HDL: /* the container, or the pool */
		r->stats.gone_nr++;
		log_debug(SHARD_F ": what was written @%lx needs no repair any more",
			  SHARD_P(it->d.oid.id, it->d.oid.shard), it->d.epoch);
		break;
	case -DER_CSUM:
	case -DER_DATA_LOSS:
	case -DER_REC2BIG:
	case -DER_OVERFLOW:
		r->stats.lost_nr++;
		log_item(it, "and no other copy to repair it from", rc);
		loss_store(svc, it);
		rest(r, it, xs_now_ns(svc->xs));
		return;
	default:
		if (++it->tries < TRIES_MAX && !r->stopping) {
			it->due_ns = xs_now_ns(svc->xs) + (RETRY_MIN_MS * 1000000ull << it->tries);
			enqueue(r, it);
			return;
		}
		r->stats.dropped_nr++; /* whoever meets it later reports it again */
		log_item(it, "not repaired for now", rc);
		rest(r, it, xs_now_ns(svc->xs));
		return;
	}
	free(it);
}

static void co_fn
repair_run(void *arg)
{
	struct obj_svc *svc = arg;
	struct obj_repair *r = &svc->repair;
	int rc;

	while (!list_empty(&r->queue)) {
		struct item *it = list_first(&r->queue, struct item, link);

		if (!r->stopping && it->due_ns > xs_now_ns(svc->xs)) {
			co_waitq_wait(&r->work, it->due_ns);
			continue;
		}
		list_del(&it->link);
		r->nr--;
		if (r->stopping) {
			free(it);
			continue;
		}
		r->now = it;
		rc = mend(svc, it);
		settle(svc, it, rc);
		r->now = NULL;
	}
	r->running = false;
	co_waitq_wake_all(&r->ended);
}

void co_fn
obj_repair_stop(struct obj_repair *r)
{
	r->stopping = true;
	co_waitq_wake_all(&r->work);
	if (r->asking != NULL)
		rpc_call_cancel(r->asking);
	while (r->running)
		co_waitq_wait(&r->ended, 0);
	rest_end(r, UINT64_MAX);
}

/* --- the other side --- */

void
obj_copy_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_scratch scratch;
	struct codec_rd rd;
	uuid_t pool, uuid;
	struct obj_rw m;
	int rc;

	obj_scratch_init(&scratch);
	codec_rd_init(&rd, in->body, in->body_len);
	codec_rd_uuid(&rd, pool);
	codec_rd_uuid(&rd, uuid);
	rc = rd.err != 0 ? -DER_PROTO : obj_rw_decode(rd.p, codec_rd_left(&rd), &scratch, &m);
	if (rc == 0)
		rc = obj_member_begin(svc, in, pool, uuid, &m.head, &cont);
	if (rc == 0)
		obj_fetch_entered(svc, in, &m, cont);
	else
		obj_reply(svc, in, cont, rc, NULL, 0);
	obj_scratch_fini(&scratch);
	if (cont != NULL)
		cont_leave(cont);
}

int
obj_read_damaged(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head,
		 int rc)
{
	struct dtx_group g;

	if (rc != -DER_CSUM || cont == NULL ||
	    !dtx_mend_used(svc->dtx, cont, head->oid, head->shard) ||
	    dtx_group_of(cont, head->oid, head->shard, &g) != 0 || g.shape.parity_nr == 0)
		return rc;
	return head->shard - g.first >= g.shape.data_nr ? -DER_AGAIN : rc;
}
