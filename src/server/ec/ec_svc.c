/*
 * What members ask of each other: records as of an epoch, to hold cells and to let go of old ones.
 *
 * Records travel in the reply when they are few, else the member that was asked pushes them into
 * the asker's memory, and the reply tells their checksum: what others are computed from must be
 * right. Memory for them is bounded per target, first come first served, and apart from that of
 * clients' requests: whoever asks holds some of the latter.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/object/ec_proto.h"
#include "proto/object/obj_proto.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/ec_internal.h"
#include "server/ec/ec_note.h"
#include "server/ec/ec_room.h"
#include "server/dtx/move.h"
#include "server/share/steps.h"

enum {
	EC_BUF_BYTES = 64 << 20,
	EC_RECORDS_MAX = OBJ_IO_BYTES_MAX,
	TRIES_MAX = 4, /* times that records may arrive damaged */
};

/* --- asking ---------------------------------------------------------------------------------- */

int co_fn
ec_send(struct ec_bound *b, uint32_t member, const struct ec_msg *m, struct rpc_call *call)
{
	struct rpc_peer *peer;
	struct codec_wr w;
	struct iovec body;
	int rc;

	/* A scrub stays bound for long. A former owner would say that the cell does not exist. */
	if (move_happened_since(b->cont, b->map_ver) ||
	    (b->copied != 0 && b->map_ver != b->cont->pool->map_ver))
		return -DER_STALE;
	rc = dtx_peer(b->svc->dtx, b->cont, b->target[member], &peer);
	if (rc != 0)
		return rc;
	codec_wr_init(&w, RPC_INLINE_MAX);
	ec_msg_encode(&w, m);
	rc = codec_wr_err(&w);
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	call->map_ver = b->cont->pool->map_ver;
	call->deadline_ns = b->deadline_ns;
	call->body = &body;
	call->body_nr = 1;
	if (rc == 0)
		rc = rpc_call_send(b->svc->ep, peer, call);
	call->body = NULL;
	codec_wr_fini(&w);
	rpc_peer_put(peer);
	return rc;
}

int co_fn
ec_call(struct ec_bound *b, uint32_t member, uint32_t opc, const struct ec_msg *m, uint8_t *buf,
	uint64_t len)
{
	struct rpc_call call = {.opc = opc};
	int rc = ec_send(b, member, m, &call);

	if (rc != 0)
		return rc;
	rc = call.status;
	if (rc == 0 && len > 0) {
		if (call.reply_len == len)
			memcpy(buf, call.reply, len);
		else
			rc = -DER_PROTO;
	}
	rpc_call_fini(&call);
	return rc;
}

struct ec_msg
ec_msg_of(const struct ec_bound *b, uint32_t member, const struct ec_key *key,
	  const daos_recx_t *recx, uint64_t epoch)
{
	struct ec_msg m = {
	    .oid = b->oid,
	    .shard = b->first + member,
	    .dkey = *key->dkey,
	    .akey = *key->akey,
	    .recx = *recx,
	    .epoch = epoch,
	};

	uuid_copy(m.pool, b->cont->pool->uuid);
	uuid_copy(m.cont, b->cont->uuid);
	if (fair_class_of(fair_self()) == FAIR_REBUILD)
		m.flags = EC_FOR_REBUILD;
	if ((b->copied & 1u << member) != 0 && b->map_ver == b->cont->pool->map_ver)
		m.flags |= EC_COPIED;
	return m;
}

/* Records that the member pushes into buf. */
static int co_fn
read_pushed(struct ec_bound *b, uint32_t member, struct ec_msg *m, uint8_t *buf, uint64_t len)
{
	struct iovec iov = {.iov_base = buf, .iov_len = len};
	int rc = -DER_AGAIN;

	for (uint32_t i = 0; rc == -DER_AGAIN && i < TRIES_MAX; i++) {
		struct rpc_bulk_desc desc;
		struct rpc_bulk *bulk;
		uint8_t crc[4];
		struct codec_rd rd;

		rc = rpc_bulk_create(b->svc->ep, &iov, 1, RPC_BULK_WRITE, &bulk);
		if (rc != 0)
			return rc;
		desc = rpc_bulk_describe(bulk);
		m->bulk = desc.bytes;
		m->bulk_len = desc.len;
		rc = ec_call(b, member, OPC_EC_READ, m, crc, sizeof(crc));
		rpc_bulk_destroy(bulk);
		if (rc != 0)
			return rc;
		codec_rd_init(&rd, crc, sizeof(crc));
		if (codec_rd_u32(&rd) != crc32c(0, buf, len))
			rc = -DER_AGAIN;
	}
	return rc;
}

static int co_fn
read_msg(struct ec_bound *b, uint32_t member, struct ec_msg *m, uint8_t *buf)
{
	uint64_t len = m->recx.rx_nr * m->rec_size;

	if (b->away & 1u << member)
		return -DER_UNREACH;
	return len > OBJ_INLINE_MAX ? read_pushed(b, member, m, buf, len)
				    : ec_call(b, member, OPC_EC_READ, m, buf, len);
}

/* A cell of large records may be more than one request carries. */
static int co_fn
read_member(void *arg, uint32_t member, const struct ec_key *key, const daos_recx_t *recx,
	    uint64_t epoch, uint32_t rec_size, uint8_t *buf)
{
	struct ec_bound *b = arg;
	uint64_t max = rec_size > 0 && rec_size < EC_RECORDS_MAX ? EC_RECORDS_MAX / rec_size : 1;
	int rc = 0;

	for (uint64_t done = 0; rc == 0 && done < recx->rx_nr; done += max) {
		daos_recx_t part = {.rx_idx = recx->rx_idx + done,
				    .rx_nr = recx->rx_nr - done < max ? recx->rx_nr - done : max};
		struct ec_msg m = ec_msg_of(b, member, key, &part, epoch);

		m.rec_size = rec_size;
		m.flags |= b->read_flags;
		rc = read_msg(b, member, &m, buf + done * rec_size);
	}
	return rc;
}

int co_fn
ec_part_ask(struct ec_bound *b, uint32_t member, const struct ec_key *key, uint64_t epoch,
	    uint32_t whole, uint8_t *buf)
{
	static const daos_recx_t one = {.rx_nr = 1};
	struct ec_msg m = ec_msg_of(b, member, key, &one, epoch);

	m.rec_size = (uint32_t)ec_part_bytes(&b->g.l, whole, member);
	m.whole = whole;
	return read_msg(b, member, &m, buf);
}

static int co_fn
extents_member(void *arg, uint32_t member, const struct ec_key *key, uint64_t stripe,
	       uint64_t epoch, struct ec_extents *ret_e)
{
	struct ec_bound *b = arg;
	daos_recx_t recx = {stripe * ec_stripe_rec(&b->g.l), EC_EXTENTS_BYTES_MAX};
	struct ec_msg m = ec_msg_of(b, member, key, &recx, epoch);
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(recx.rx_nr);
	struct codec_rd rd;
	int rc;

	m.flags |= EC_READ_EXTENTS;
	m.rec_size = 1;
	rc = buf == NULL ? -DER_NOMEM : read_msg(b, member, &m, buf);
	if (rc != 0)
		return rc;
	codec_rd_init(&rd, buf, recx.rx_nr);
	return ec_extents_decode(&rd, &b->g.l, stripe, ret_e);
}

static int co_fn
agree_member(void *arg, uint32_t member, const struct ec_key *key, const daos_recx_t *recx,
	     uint64_t epoch, uint32_t rec_size, const uint8_t *buf)
{
	struct ec_bound *b = arg;
	struct ec_msg m = ec_msg_of(b, member, key, recx, epoch);
	struct iovec iov = {.iov_base = (void *)buf, .iov_len = recx->rx_nr * rec_size};
	struct rpc_bulk *bulk = NULL;
	struct rpc_bulk_desc desc;
	int rc = 0;

	m.rec_size = rec_size;
	if (iov.iov_len > OBJ_INLINE_MAX) {
		rc = rpc_bulk_create(b->svc->ep, &iov, 1, RPC_BULK_READ, &bulk);
		if (rc != 0)
			return rc;
		desc = rpc_bulk_describe(bulk);
		m.bulk = desc.bytes;
		m.bulk_len = desc.len;
	} else {
		m.inl = buf;
		m.inl_len = (uint32_t)iov.iov_len;
	}
	rc = ec_call(b, member, OPC_EC_AGREE, &m, NULL, 0);
	rpc_bulk_destroy(bulk);
	return rc;
}

static int co_fn
settle(void *arg, const struct vos_conflict *conflict, struct vos_dtx_id *ignore,
       uint32_t *ret_ignore_nr)
{
	struct ec_bound *b = arg;

	return dtx_settle(b->svc->dtx, b->cont, conflict, ignore, ret_ignore_nr);
}

static int co_fn
hold_member(void *arg, uint32_t member, const struct ec_key *key, const daos_recx_t *cell,
	    uint64_t epoch)
{
	struct ec_bound *b = arg;
	struct ec_msg m = ec_msg_of(b, member, key, cell, epoch);
	uint8_t has_older = 1;
	int rc = b->away & 1u << member
		     ? -DER_UNREACH
		     : ec_call(b, member, OPC_EC_HOLD, &m, &has_older, sizeof(has_older));

	if (rc == 0 && has_older == 0)
		b->unpinned |= 1u << member;
	return rc;
}

static const struct ec_ops ec_ops = {.read = read_member,
				     .agree = agree_member,
				     .hold = hold_member,
				     .extents = extents_member,
				     .settle = settle};

int co_fn
ec_release(struct ec_bound *b, const struct ec_key *key, uint64_t stripe, uint32_t member,
	   uint64_t epoch, const uint64_t *needed, uint32_t needed_nr)
{
	daos_recx_t cell = ec_cell_recx(&b->g.l, stripe, member);
	struct ec_msg m = ec_msg_of(b, member, key, &cell, epoch);

	if (needed_nr > EC_NEEDED_MAX)
		return -DER_OVERFLOW; /* held until there are fewer snapshots */
	m.needed = (uint64_t *)needed;
	m.needed_nr = needed_nr;
	return b->away & 1u << member ? -DER_UNREACH
				      : ec_call(b, member, OPC_EC_RELEASE, &m, NULL, 0);
}

int co_fn
ec_look_again(struct ec_svc *svc, struct cont_shard *cont, const struct vos_damage *d,
	      uint64_t deadline_ns, uint64_t *ret_parity)
{
	struct ec_key key = {.dkey = &d->dkey, .akey = &d->akey};
	struct ec_bound *b = mem_new(struct ec_bound);
	int rc = b == NULL ? -DER_NOMEM
			   : ec_bind_any(svc, cont, d->oid.id, d->oid.shard, deadline_ns, b);
	uint8_t reply[sizeof(uint64_t)] = {0};
	struct dtx_group group;
	struct codec_rd rd;
	uint32_t leader;

	if (rc == 0)
		rc = dtx_group_of(cont, d->oid.id, d->oid.shard, &group);
	if (rc == 0 && !ec_is_parity(&b->g.l, b->g.me)) {
		struct ec_msg m;

		leader = dtx_leader_of(&group, d->oid.id, d->dkey.iov_buf, d->dkey.iov_len, 0);
		rc = -DER_AGAIN;
		if (leader != PLACE_NONE && ec_is_parity(&b->g.l, leader)) {
			m = ec_msg_of(b, leader, &key, &d->recx, d->epoch);
			rc = ec_call(b, leader, OPC_EC_RELEASE, &m, reply, sizeof(reply));
		}
	}
	free(b);
	codec_rd_init(&rd, reply, sizeof(reply));
	*ret_parity = codec_rd_u64(&rd);
	return rc;
}

/* --- groups ---------------------------------------------------------------------------------- */

static int
code_get(struct ec_svc *svc, uint32_t k, uint32_t p, const struct ec_code **ret_code)
{
	struct ec_code **slot;
	int rc = 0;

	if (k > EC_DATA_MAX || p > EC_PARITY_MAX)
		return -DER_INVAL;
	slot = &svc->codes[k][p];
	if (*slot == NULL)
		rc = ec_code_create(k, p, slot);
	*ret_code = *slot;
	return rc;
}

static int co_fn
bind_group(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	   uint64_t deadline_ns, bool or_coming, struct ec_bound *ret_b)
{
	struct ec_bound *b = ret_b;
	struct dtx_group group;
	struct vos_cont *vos;
	int rc;

	*b = (struct ec_bound){.svc = svc, .cont = cont, .oid = oid, .deadline_ns = deadline_ns};
	rc = dtx_know(svc->dtx, cont);
	if (rc == 0)
		rc = dtx_group_of(cont, oid, shard, &group);
	if (rc == 0)
		rc = ec_layout_init(&b->g.l, &group.shape, cont->ec_cell);
	if (rc == 0)
		rc = code_get(svc, b->g.l.k, b->g.l.p, &b->g.code);
	if (rc != 0)
		return rc;
	b->first = group.first;
	b->map_ver = cont->pool->map_ver;
	b->g.me = shard - group.first;
	/* In a lost group, EC aggregation would drop replicas that are the last copies. */
	b->moves = move_affects_group(cont, oid, shard) || loss_group_is_lost(cont, oid, shard);
	for (uint32_t i = 0; i < cont->losses.nr; i++)
		if (cont->losses.v[i].to > b->g.older_to)
			b->g.older_to = cont->losses.v[i].to;
	if (b->g.older_to != 0 && !loss_rolled_back(cont, oid, shard, 0))
		b->g.older_to = 0;
	b->coming = or_coming && move_is_incoming(svc->dtx, cont, oid, shard);
	if (b->g.me >= b->g.l.k + b->g.l.p ||
	    !(b->coming || dtx_is_self(svc->dtx, cont, group.members[b->g.me].target_id)))
		return -DER_INVAL;
	for (uint32_t m = 0; m < b->g.l.k + b->g.l.p; m++) {
		b->target[m] = group.members[m].target_id;
		if (group.members[m].absent)
			b->away |= 1u << m;
		if (group.members[m].behind)
			b->g.behind |= 1u << m;
	}
	rc = cont_vos(cont, false, &vos);
	if (rc == 0 && vos == NULL)
		rc = -DER_NONEXIST;
	if (rc != 0)
		return rc;
	b->g.encodes = EC_SHORT_PUNCHED;
	b->g.adds_deltas = true;
	b->g.patches_parity = (pool_map_features(cont->pool->map) & FEAT_LEVEL_11) != 0;
	b->g.pool = cont->pool->vos;
	b->g.vos = vos;
	b->g.oid = (struct vos_oid){.id = oid, .shard = shard};
	b->g.ops = &ec_ops;
	b->g.arg = b;
	b->g.stats = &svc->stats;
	return 0;
}

int co_fn
ec_bind_any(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	    uint64_t deadline_ns, struct ec_bound *ret_b)
{
	return bind_group(svc, cont, oid, shard, deadline_ns, false, ret_b);
}

int co_fn
ec_bind_fetching(struct ec_svc *svc, struct cont_shard *cont, const struct vos_oid *oid,
		 struct ec_bound *ret_b)
{
	return bind_group(svc, cont, oid->id, vos_anew_shard(oid), 0, true, ret_b);
}

int co_fn
ec_bind(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	uint64_t deadline_ns, struct ec_bound *ret_b)
{
	int rc = ec_bind_any(svc, cont, oid, shard, deadline_ns, ret_b);

	return rc == 0 && !ec_is_parity(&ret_b->g.l, ret_b->g.me) ? -DER_INVAL : rc;
}

/* --- being asked ----------------------------------------------------------------------------- */

void co_fn
ec_bytes_get(struct ec_svc *svc, uint64_t bytes)
{
	while (svc->bytes_left < bytes)
		co_waitq_wait(&svc->bytes_back, 0);
	svc->bytes_left -= bytes;
}

void
ec_bytes_put(struct ec_svc *svc, uint64_t bytes)
{
	svc->bytes_left += bytes;
	co_waitq_wake_all(&svc->bytes_back);
}

/* May we answer, and by the same map? The container is entered. */
int
ec_admit(struct ec_svc *svc, const struct rpc_in *in, const struct ec_msg *m,
	 struct cont_shard **ret_cont)
{
	struct dtx_svc *dtx = svc->dtx;
	struct cont_shard *cont;
	int rc;

	if ((m->flags & EC_FOR_REBUILD) != 0) {
		share_work_as_rebuild(dtx->steps);
		share_step(dtx->steps);
		share_step_moved(dtx->steps, m->recx.rx_nr * m->rec_size);
	}
	if (!dtx->ops->may_serve(dtx->ops_arg))
		return -DER_AGAIN;
	rc = cont_enter_known(dtx->conts, m->pool, m->cont, &cont);
	if (rc != 0)
		return rc;
	if (in->map_ver > cont->pool->map_ver)
		dtx->ops->map_behind(dtx->ops_arg, cont->pool, in->map_ver);
	rc = in->map_ver < cont->pool->map_ver   ? -DER_STALE
	     : in->map_ver > cont->pool->map_ver ? -DER_AGAIN
						 : 0;
	if (rc == 0 && (m->flags & EC_COPIED) == 0 && !dtx_is_current(dtx, cont, m->oid, m->shard))
		rc = -DER_AGAIN;
	if (rc != 0)
		cont_leave(cont);
	else
		*ret_cont = cont;
	return rc;
}

int co_fn
ec_fence_begin(struct ec_svc *svc, struct cont_shard *cont, uint64_t epoch)
{
	struct dtx_svc *dtx = svc->dtx;
	uint64_t above;

	if (epoch <= 1 || epoch >= UINT64_MAX - 1)
		return -DER_INVAL;
	if (dtx_know(dtx, cont) != 0 || dtx->ops->clock(dtx->ops_arg, epoch) != 0 ||
	    dtx->ops->epoch(dtx->ops_arg, &above) != 0)
		return -DER_AGAIN;
	return 0;
}

/* A value is looked after by whoever found it; if it is the index, that is made anew. */
static void
damaged(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_msg *m)
{
	(void)dtx_mend(svc->dtx, cont->pool->uuid, cont->uuid, m->oid, m->shard);
}

static int co_fn
extents_local(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m, uint8_t *buf)
{
	struct vos_range array = {
	    .oid = {.id = m->oid, .shard = m->shard}, .dkey = &m->dkey, .akey = &m->akey};
	uint64_t len = m->recx.rx_nr * m->rec_size;
	struct ec_extents extents;
	struct codec_wr w;
	struct ec_bound b;
	int rc = ec_bind(svc, cont, m->oid, m->shard, 0, &b);

	if (rc == 0)
		rc = ec_extents_load(b.g.vos, &array, &b.g.l, ec_stripe_of(&b.g.l, m->recx.rx_idx),
				     m->epoch, &extents);
	if (rc != 0)
		return rc;
	memset(buf, 0, len);
	codec_wr_init_fixed(&w, buf, len);
	ec_extents_encode(&w, &b.g.l, &extents);
	ec_extents_fini(&extents);
	return codec_wr_err(&w);
}

static int co_fn
read_local(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m, uint8_t *buf)
{
	struct ec_bound b = {.svc = svc, .cont = cont};
	struct vos_oid oid = {.id = m->oid, .shard = m->shard};
	struct ec_key key = {.dkey = &m->dkey, .akey = &m->akey};
	struct vos_range range = {.oid = oid, .dkey = key.dkey, .akey = key.akey, .recx = m->recx};
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc != 0 ? rc : -DER_NONEXIST;
	if ((m->flags & EC_READ_EXTENTS) != 0)
		return extents_local(svc, cont, m, buf);
	if (m->whole != 0)
		return ec_local_part(vos, &oid, &key, m->epoch, m->whole, m->rec_size, buf, &ec_ops,
				     &b);
	rc = ec_local_read(vos, &oid, &key, &m->recx, m->epoch, m->rec_size, buf, &ec_ops, &b);
	/* Only after a loss can the asker's newest parity be older than another member's. */
	if (rc == 0 &&
	    (!loss_all_known(cont) || loss_rolled_back(cont, m->oid, m->shard, m->epoch)))
		rc = ec_local_vouch(vos, &range, m->epoch);
	if (rc != 0 || (m->flags & EC_READ_UNCHANGED) == 0)
		return rc;
	return ec_local_parts(vos, &range, m->epoch, NULL, NULL);
}

/* Push them, and have their checksum as the reply. */
static int co_fn
read_push(struct rpc_in *in, const struct ec_msg *m, uint8_t *buf, uint64_t len)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct iovec iov = {.iov_base = buf, .iov_len = len};
	uint32_t crc = crc32c(0, buf, len);
	struct codec_wr w;
	int rc = rpc_bulk_push(in, &desc, 0, &iov, 1, in->deadline_ns);

	codec_wr_init_fixed(&w, buf, sizeof(crc));
	codec_wr_u32(&w, crc);
	return rc;
}

/* ret_buf, ret_len: the reply. */
static int co_fn
read_serve(struct ec_svc *svc, struct rpc_in *in, const struct ec_msg *m, uint8_t **ret_buf,
	   uint64_t *ret_len)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct cont_shard *cont;
	uint64_t len;
	int rc;

	if (m->rec_size == 0 || (m->whole != 0 && m->recx.rx_nr != 1) ||
	    __builtin_mul_overflow(m->recx.rx_nr, m->rec_size, &len) || len > EC_RECORDS_MAX ||
	    (m->bulk_len > 0 ? rpc_bulk_desc_size(&desc) != len : len > OBJ_INLINE_MAX))
		return -DER_INVAL;
	rc = ec_admit(svc, in, m, &cont);
	if (rc != 0)
		return rc;
	ec_bytes_get(svc, len);
	*ret_buf = mem_alloc(len);
	*ret_len = m->bulk_len > 0 ? sizeof(uint32_t) : len;
	rc = *ret_buf == NULL ? -DER_NOMEM : read_local(svc, cont, m, *ret_buf);
	if (move_happened_since(cont, in->map_ver))
		rc = -DER_STALE;
	if (rc == -DER_CSUM)
		damaged(svc, cont, m);
	if (rc == 0 && m->bulk_len > 0)
		rc = read_push(in, m, *ret_buf, len);
	cont_leave(cont);
	ec_bytes_put(svc, len);
	return rc;
}

static void
ec_read_handle(struct rpc_in *in, void *arg)
{
	struct ec_svc *svc = arg;
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed)), len = 0;
	uint8_t *buf = NULL;
	struct ec_msg m;
	struct iovec body;
	int rc;

	rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);
	if (rc == 0)
		rc = read_serve(svc, in, &m, &buf, &len);
	/* what a target without a lease says counts for nothing */
	if (rc == 0 && !svc->dtx->ops->may_serve(svc->dtx->ops_arg))
		rc = -DER_AGAIN;
	body = (struct iovec){.iov_base = buf, .iov_len = len};
	rpc_reply(in, rc, &body, rc == 0 && len > 0 ? 1 : 0);
	free(buf);
	free(needed);
}

/* Data that were damaged on the way agree with nothing: they need no checksum. */
static int co_fn
agree_serve(struct ec_svc *svc, struct rpc_in *in, const struct ec_msg *m)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct vos_range range = {.oid = {.id = m->oid, .shard = m->shard},
				  .dkey = &m->dkey,
				  .akey = &m->akey,
				  .recx = m->recx};
	struct cont_shard *cont;
	struct vos_cont *vos;
	struct iovec iov = {0};
	uint64_t len;
	int rc;

	if (m->rec_size == 0 || __builtin_mul_overflow(m->recx.rx_nr, m->rec_size, &len) ||
	    len > EC_RECORDS_MAX ||
	    (m->bulk_len > 0 ? rpc_bulk_desc_size(&desc) != len : m->inl_len != len))
		return -DER_INVAL;
	rc = ec_admit(svc, in, m, &cont);
	if (rc != 0)
		return rc;
	ec_bytes_get(svc, len);
	if (m->bulk_len > 0) {
		iov = (struct iovec){.iov_base = mem_alloc(len), .iov_len = len};
		rc = iov.iov_base == NULL ? -DER_NOMEM
					  : rpc_bulk_pull(in, &desc, 0, &iov, 1, in->deadline_ns);
	}
	if (rc == 0)
		rc = cont_vos(cont, false, &vos);
	if (rc == 0)
		rc = vos == NULL ? -DER_NONEXIST
				 : vos_damage_agrees(vos, &range, m->epoch, m->rec_size,
						     iov.iov_base != NULL ? iov.iov_base : m->inl);
	free(iov.iov_base);
	cont_leave(cont);
	ec_bytes_put(svc, len);
	return rc;
}

static void
ec_agree_handle(struct rpc_in *in, void *arg)
{
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed));
	struct ec_msg m;
	int rc;

	rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);
	if (rc == 0)
		rc = agree_serve(arg, in, &m);
	rpc_reply(in, rc, NULL, 0);
	free(needed);
}

static int co_fn
release_serve(struct ec_svc *svc, struct rpc_in *in, const struct ec_msg *m, struct codec_wr *reply)
{
	struct vos_oid oid = {.id = m->oid, .shard = m->shard};
	struct ec_key key = {.dkey = &m->dkey, .akey = &m->akey};
	struct cont_shard *cont;
	struct dtx_group group;
	struct vos_cont *vos;
	int rc;

	for (uint32_t i = 1; i < m->needed_nr; i++)
		if (m->needed[i] <= m->needed[i - 1])
			return -DER_INVAL;
	rc = ec_admit(svc, in, m, &cont);
	if (rc != 0)
		return rc;
	rc = dtx_group_of(cont, m->oid, m->shard, &group);
	if (rc == 0 && m->shard - group.first >= group.shape.data_nr) {
		uint64_t parity = 0;

		if ((m->flags & EC_COPIED) != 0) {
			rc = ec_resync_aggregate_serve(svc, cont, m, in);
		} else {
			ec_note(svc, cont, m->oid, m->shard, &m->dkey, 0);
			rc = ec_release_again(svc, cont, m, in->deadline_ns, &parity);
			codec_wr_u64(reply, parity);
		}
		cont_leave(cont);
		return rc;
	}
	if (rc == 0)
		rc = cont_vos(cont, false, &vos);
	if (rc == 0 && vos != NULL)
		rc = ec_local_release(vos, &oid, &key, &m->recx, m->epoch, m->needed, m->needed_nr,
				      &ec_ops, &(struct ec_bound){.svc = svc, .cont = cont});
	cont_leave(cont);
	return rc;
}

static void
ec_release_handle(struct rpc_in *in, void *arg)
{
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed));
	uint8_t reply[sizeof(uint64_t)];
	struct codec_wr w;
	struct ec_msg m;
	int rc;

	codec_wr_init_fixed(&w, reply, sizeof(reply));
	rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);
	if (rc == 0)
		rc = release_serve(arg, in, &m, &w);
	rpc_reply(in, rc, &(struct iovec){.iov_base = reply, .iov_len = w.len},
		  rc == 0 && w.len > 0);
	free(needed);
}

static int co_fn
hold_serve(struct ec_svc *svc, struct rpc_in *in, const struct ec_msg *m, uint8_t *ret_has_older)
{
	struct vos_oid oid = {.id = m->oid, .shard = m->shard};
	struct ec_key key = {.dkey = &m->dkey, .akey = &m->akey};
	struct ec_bound b = {.svc = svc};
	struct vos_cont *vos;
	int rc = ec_admit(svc, in, m, &b.cont);

	if (rc != 0)
		return rc;
	rc = ec_fence_begin(svc, b.cont, m->epoch);
	if (rc == 0) /* a member with an empty cell needs the read timestamp too */
		rc = cont_vos(b.cont, true, &vos);
	if (rc == 0)
		rc = ec_local_hold(vos, &oid, &key, &m->recx, m->epoch, &ec_ops, &b);
	if (rc == 0)
		*ret_has_older = vos_has_older(
		    vos, &(struct vos_range){
			     .oid = oid, .dkey = key.dkey, .akey = key.akey, .recx = m->recx});
	if (rc == -DER_CSUM)
		damaged(svc, b.cont, m);
	cont_leave(b.cont);
	return rc;
}

static void
ec_hold_handle(struct rpc_in *in, void *arg)
{
	uint8_t has_older = 1;
	struct ec_svc *svc = arg;
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed));
	struct ec_msg m;
	int rc;

	rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);
	if (rc == 0)
		rc = hold_serve(svc, in, &m, &has_older);
	if (rc == 0 && !svc->dtx->ops->may_serve(svc->dtx->ops_arg))
		rc = -DER_AGAIN;
	rpc_reply(in, rc, &(struct iovec){.iov_base = &has_older, .iov_len = 1}, rc == 0);
	free(needed);
}

int
ec_svc_init(struct ec_svc *svc, struct rpc_ep *ep, struct dtx_svc *dtx)
{
	int rc;

	*svc = (struct ec_svc){.xs = dtx->xs, .ep = ep, .dtx = dtx, .bytes_left = EC_BUF_BYTES};
	co_waitq_init(&svc->bytes_back);
	rc = rpc_register_once(ep, OPC_EC_READ, ec_read_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_RELEASE, ec_release_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_HOLD, ec_hold_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_AGREE, ec_agree_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_GIVE, ec_forward_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_VOID, ec_invalidate_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_PIN, ec_pin_handle, svc);
	if (rc == 0)
		rc = rpc_register(ep, OPC_EC_HURRY, ec_hurry_handle, svc);
	dtx->compute = ec_catch;
	dtx->encode = ec_parity_rebuild;
	dtx->copied = ec_resync_aggregate_request;
	dtx->compute_arg = svc;
	return rc != 0 ? rc : ec_bg_init(svc);
}

void
ec_svc_fini(struct ec_svc *svc)
{
	ec_bg_fini(svc);
	for (uint32_t k = 0; k <= EC_DATA_MAX; k++)
		for (uint32_t p = 0; p <= EC_PARITY_MAX; p++)
			ec_code_destroy(svc->codes[k][p]);
}
