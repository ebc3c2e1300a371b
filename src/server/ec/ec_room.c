/*
 * Lets writers wait for the space that EC aggregation frees, instead of refusing them.
 *
 * A full target stores the replicas of many leaders, and only those know what still waits. So it
 * asks them (OPC_EC_HURRY), which also makes them aggregate without further delay. If enough data
 * waits for aggregation, the target answers any update with -DER_UPDATE_AGAIN, and the client
 * repeats that. Overwritten data that the store's aggregation will free counts too. See README.md,
 * "When a target is full".
 *
 * A target that has room keeps nothing for this.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_room.h"

#include <sys/param.h>

#include "base/time_units.h"
#include "proto/object/ec_proto.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/ec_internal.h"
#include "server/ec/ec_note.h"

enum {
	ROOM_WAIT_MS = 20000, /* after this long without room, the refusal is final */
	ANSWER_MS = 100,      /* the leaders' answers hold this long */
	ASK_MS = 2000,
	ASKERS_NR = 16,
	WRITER_BACK_MS = 3000, /* a client that was put off has come again by then */
	/* So many seconds after an update was prepared here, its leader has noted it for
	 * aggregation. */
	NOTED_BY_S = 2,
	/* With less free space than this in the heap, a refused update is taken to lack heap, and
	 * not bulk space. */
	HEAP_MARGIN = 128 << 10,
};

/* What a shard has learnt since its first refusal under one map. Times are monotonic. */
struct ec_shortage {
	uint32_t map_ver;
	bool asking;
	uint64_t answered_ns;
	/* The sums of the leaders' last answers, and of the answers before those. */
	struct ec_waiting waiting, before;
	/* The largest update that is put off. It is forgotten when such an update finds room. */
	uint64_t need_bytes;
	bool needs_bulk;
	uint64_t since_ns, refused_ns;
	/* For each target id: the second in which it last led an update here, or 1 if that is not
	 * known. It is 0 once the target has said that nothing waits. */
	uint32_t id_nr;
	uint32_t led_s[];
};

static uint32_t
now_s(const struct ec_svc *svc)
{
	return (uint32_t)(xs_now_ns(svc->xs) / SECOND_NS) + NOTED_BY_S + 2;
}

static bool
is_within(const struct ec_svc *svc, uint64_t then_ns, uint64_t ms)
{
	return then_ns != 0 && xs_now_ns(svc->xs) - then_ns < ms * MS_NS;
}

/* Return the shard's struct ec_shortage, or NULL without memory. Under a new map it begins anew,
 * because any target may then lead what is stored here. */
static struct ec_shortage *
shortage_get(struct pool_shard *pool)
{
	const struct pool_map *map = pool->map;
	struct ec_shortage *s = pool->shortage;
	uint32_t id_nr = 0;

	if (s != NULL && (s->asking || s->map_ver == pool->map_ver))
		return s;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		id_nr = MAX(id_nr, pool_map_target(map, i).id + 1);
	free(s);
	s = pool->shortage = mem_calloc(1, sizeof(*s) + id_nr * sizeof(s->led_s[0]));
	if (s == NULL)
		return NULL;
	s->map_ver = pool->map_ver;
	s->id_nr = id_nr;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct map_target target = pool_map_target(map, i);

		s->led_s[target.id] = target.state == TGT_ST_UPIN;
	}
	return s;
}

/* --- asking the leaders --- */

struct inquiry {
	struct ec_svc *svc;
	const struct cont_shard *cont;
	struct ec_shortage *s;
	struct ec_hurry m;
	uint64_t deadline_ns;
	uint32_t next_id;
	struct ec_waiting sum;
};

static int co_fn
leader_ask(const struct inquiry *q, uint32_t id, struct ec_waiting *ret_waiting)
{
	uint8_t buf[EC_HURRY_BYTES];
	struct iovec body = {.iov_base = buf, .iov_len = sizeof(buf)};
	struct rpc_call call = {.opc = OPC_EC_HURRY,
				.map_ver = q->cont->pool->map_ver,
				.deadline_ns = q->deadline_ns,
				.body = &body,
				.body_nr = 1};
	struct rpc_peer *peer;
	struct codec_wr w;
	int rc = dtx_peer(q->svc->dtx, q->cont, id, &peer);

	if (rc != 0)
		return rc;
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	ec_hurry_encode(&w, &q->m);
	rc = rpc_call_send(q->svc->ep, peer, &call);
	rpc_peer_put(peer);
	if (rc != 0)
		return rc;
	rc = call.status ?: ec_waiting_decode(call.reply, call.reply_len, ret_waiting);
	rpc_call_fini(&call);
	return rc;
}

static int co_fn
asker_run(void *arg)
{
	struct inquiry *q = arg;

	while (q->next_id < q->s->id_nr) {
		const uint32_t id = q->next_id++;
		struct ec_waiting one = {0};

		if (q->s->led_s[id] == 0)
			continue;
		if (id == q->m.target_id)
			one = ec_notes_hurry(q->svc, q->m.pool, id);
		else if (leader_ask(q, id, &one) != 0)
			continue;
		if (one.bytes == 0 && q->s->led_s[id] + NOTED_BY_S < now_s(q->svc))
			q->s->led_s[id] = 0;
		q->sum.bytes += one.bytes;
		q->sum.bulk_bytes += one.bulk_bytes;
	}
	return 0;
}

static void co_fn
leaders_ask(struct ec_svc *svc, const struct cont_shard *cont, struct ec_shortage *s)
{
	struct inquiry q = {.svc = svc,
			    .cont = cont,
			    .s = s,
			    .m.target_id = cont->pool->self_id,
			    .deadline_ns = xs_now_ns(svc->xs) + ASK_MS * MS_NS};
	struct co_group grp;

	uuid_copy(q.m.pool, cont->pool->uuid);
	s->asking = true;
	co_group_init(&grp);
	for (uint32_t i = 1; i < MIN(ASKERS_NR, s->id_nr); i++)
		(void)co_group_spawn(&grp, asker_run, &q);
	(void)asker_run(&q);
	(void)co_group_join(&grp);
	s->asking = false;
	co_waitq_wake_all(&svc->work);
	s->before =
	    is_within(svc, s->answered_ns, WRITER_BACK_MS) ? s->waiting : (struct ec_waiting){0};
	s->waiting = q.sum;
	s->answered_ns = xs_now_ns(svc->xs);
}

void
ec_hurry_handle(struct rpc_in *in, void *arg)
{
	uint8_t reply[sizeof(struct ec_waiting)];
	struct ec_waiting waiting;
	struct codec_wr w;
	struct ec_hurry m;
	int rc = ec_hurry_decode(in->body, in->body_len, &m);

	codec_wr_init_fixed(&w, reply, sizeof(reply));
	if (rc == 0) {
		waiting = ec_notes_hurry(arg, m.pool, m.target_id);
		ec_waiting_encode(&w, &waiting);
	}
	rpc_reply(in, rc, &(struct iovec){.iov_base = reply, .iov_len = w.len}, rc == 0);
}

/* --- updates --- */

static struct vos_space
space_of(const struct pool_shard *pool)
{
	struct vos_space space;

	vos_pool_space(pool->vos, &space);
	(void)pool_shard_spare(pool, &space);
	return space;
}

/* Return whether aggregation will free at least lack_bytes. The previous answers count too, because
 * the last commit of a leader may still be on its way. */
static bool
enough_waits(const struct ec_shortage *s, bool bulk, uint64_t lack_bytes)
{
	return bulk ? MAX(s->waiting.bulk_bytes, s->before.bulk_bytes) >= lack_bytes
		    : MAX(s->waiting.bytes, s->before.bytes) >= lack_bytes;
}

static bool co_fn
refusal_is_put_off(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_claim *claim)
{
	const struct vos_space space = space_of(cont->pool);
	const bool bulk =
	    claim->bulk_bytes != 0 && space.scm_free > claim->heap_bytes + HEAP_MARGIN;
	const uint64_t need = bulk ? claim->bulk_bytes : claim->heap_bytes;
	const uint64_t free_bytes = bulk ? space.nvme_free : space.scm_free;
	const uint64_t dead_bytes = bulk ? claim->dead_bytes : 0;
	const uint64_t lack_bytes = need > free_bytes ? need - free_bytes : 1;
	struct ec_shortage *s;

	while ((s = shortage_get(cont->pool)) != NULL && s->asking)
		co_waitq_wait(&svc->work, 0);
	if (s == NULL)
		return false;
	if (!is_within(svc, s->answered_ns, ANSWER_MS))
		leaders_ask(svc, cont, s);
	if (!is_within(svc, s->refused_ns, WRITER_BACK_MS))
		s->need_bytes = 0;
	if (lack_bytes > dead_bytes && !enough_waits(s, bulk, lack_bytes - dead_bytes)) {
		if (need <= s->need_bytes && bulk == s->needs_bulk)
			s->need_bytes = 0;
		return false;
	}
	if (s->need_bytes == 0)
		s->since_ns = xs_now_ns(svc->xs);
	if (need >= s->need_bytes) {
		s->need_bytes = MAX(need, 1);
		s->needs_bulk = bulk;
	}
	s->refused_ns = xs_now_ns(svc->xs);
	return is_within(svc, s->since_ns,
			 ROOM_WAIT_MS + (dead_bytes != 0 ? claim->dead_wait_ms : 0));
}

/* Return whether to put off an erasure-coded update that would fit. Further replicas must not take
 * the space that is being freed for a larger update. */
static bool
must_yield(const struct ec_svc *svc, const struct pool_shard *pool, const struct ec_claim *claim)
{
	struct ec_shortage *s = pool->shortage;
	const uint64_t taken = s->needs_bulk ? claim->bulk_bytes : claim->heap_bytes;
	struct vos_space space;

	if (taken >= s->need_bytes || !is_within(svc, s->refused_ns, WRITER_BACK_MS))
		s->need_bytes = 0;
	if (s->need_bytes == 0 || taken == 0 || !is_within(svc, s->since_ns, ROOM_WAIT_MS) ||
	    !oclass_is_ec(daos_obj_id2class(claim->io->oid.id)))
		return false;
	space = space_of(pool);
	return (s->needs_bulk ? space.nvme_free : space.scm_free) < s->need_bytes;
}

static void
leader_note(const struct ec_svc *svc, const struct cont_shard *cont, const struct vos_io *io)
{
	struct ec_shortage *s = cont->pool->shortage;
	struct dtx_group group;
	uint32_t leader;

	if (!oclass_is_ec(daos_obj_id2class(io->oid.id)) ||
	    dtx_group_of(cont, io->oid.id, io->oid.shard, &group) != 0)
		return;
	leader = dtx_leader_of(&group, io->oid.id, io->dkey->iov_buf, io->dkey->iov_len, 0);
	if (leader != PLACE_NONE && group.members[leader].target_id < s->id_nr)
		s->led_s[group.members[leader].target_id] = now_s(svc);
}

bool co_fn
ec_room_puts_off(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_claim *claim)
{
	struct pool_shard *pool = cont->pool;

	if (claim->refused)
		return pool->map != NULL && !svc->stopping && dtx_may_answer(svc->dtx, pool) &&
		       refusal_is_put_off(svc, cont, claim);
	if (pool->shortage == NULL)
		return false;
	if (must_yield(svc, pool, claim))
		return true;
	leader_note(svc, cont, claim->io);
	return false;
}
