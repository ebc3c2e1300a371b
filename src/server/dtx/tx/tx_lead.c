/*
 * The coordinator of a transaction: admission, attempts, decision. The steps of README.md,
 * "The path of a transaction".
 *
 * One member of each group validates the reads, while the others record read timestamps. The
 * coordinator then prepares its own part, and the others prepare theirs while that is written.
 * So whoever finds that everybody holds the attempt (tx_adopt.c) knows that nothing spoke against
 * it, and commits it. The coordinator's own commit therefore need not be durable.
 */
#define LOG_FACILITY "dtx"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "net/rpc/rpc_alive.h"
#include "net/rpc/rpc_credit.h"
#include "proto/object/window_proto.h"
#include "server/dtx/dtx_absence.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/dtx_vote.h"
#include "server/dtx/tx/tx.h"
#include "server/dtx/tx/tx_who.h"
#include "store/vos/dtx/vos_coordinator.h"

struct member {
	struct dtx_vote vote;
	struct attempt *at;
	const struct tx_part *part;
};

struct attempt {
	struct dtx_svc *svc;
	struct dtx_tx *tx;
	uint64_t until_ns;       /* when it is too old; monotonic */
	uint64_t clock;          /* the highest of those that said ANS_EPOCH */
	bool reads;              /* the round: reads are looked at, or changes kept */
	bool damaged;            /* as in dtx_lead.c */
	struct member members[]; /* as in the plan */
};

static enum dtx_answer
answer_of(int rc)
{
	switch (rc) {
	case 0:
		return ANS_YES;
	case -DER_TX_RESTART:
		return ANS_EPOCH;
	case -DER_MISMATCH:
	case -DER_EXIST:
	case -DER_NOSPACE:
	case -DER_QUOTA_LIMIT:
	case -DER_REC2BIG:
	case -DER_INVAL:
	case -DER_NO_PERM:
	case -DER_CSUM:
	case -DER_KEY2BIG:
	case -DER_OVERFLOW:
	case -DER_NOSYS:
	case WINDOW_CUT:
		return ANS_NO;
	default:
		return ANS_UNSURE;
	}
}

static struct obj_head
head_of(const struct attempt *at)
{
	struct obj_head head = *at->tx->c.head;

	head.epoch = at->tx->c.epoch;
	return head;
}

/* --- one message to one participant --- */

/* What the participant gets from the client is taken out. */
static void
list_shorten(struct codec_wr *list, const struct tx_msg *msg)
{
	struct iovec rest[TX_RUNS_MAX + 1];
	uint32_t nr = tx_msg_places(msg, list->base, true, rest);

	list->len = 0;
	for (uint32_t i = 0; i < nr; list->len += rest[i++].iov_len)
		memmove(list->base + list->len, rest[i].iov_base, rest[i].iov_len);
}

static bool
list_in_bulk(const struct tx_msg *msg)
{
	return tx_msg_rest(msg) + msg->who_len > TX_LIST_INLINE_MAX;
}

static int
msg_fill(struct member *m, struct tx_msg *msg, struct codec_wr *list)
{
	struct attempt *at = m->at;
	struct dtx_tx *tx = at->tx;
	int rc;

	*msg = (struct tx_msg){
	    .head = head_of(at),
	    .since = tx->since,
	    .who = (const uint8_t *)tx->plan->who,
	    .who_len = tx->plan->who_nr * (uint32_t)sizeof(*tx->plan->who),
	};
	rc = tx->build(tx, m->part, at->reads, list, msg);
	if (rc == 0)
		rc = codec_wr_err(list);
	if (rc != 0)
		return rc;
	msg->list_len = (uint32_t)list->len;
	if (msg->direct.nr > 0 || list_in_bulk(msg))
		msg->crc = crc32c(0, list->base, list->len);
	if (msg->direct.nr > 0)
		list_shorten(list, msg);
	return 0;
}

static int co_fn
msg_send(struct member *m, struct rpc_peer *peer, struct tx_msg *msg, const struct codec_wr *list)
{
	struct attempt *at = m->at;
	struct iovec data = {.iov_base = list->base, .iov_len = list->len};
	struct iovec pieces[3], *body = pieces + 1;
	struct dtx_prepare p = {.call = {
				    .opc = OPC_TX_PREPARE,
				    .map_ver = at->tx->plan->map_ver,
				    .hlc = at->tx->c.epoch,
				    .body = body,
				    .body_nr = 1,
				    .deadline_ns = at->until_ns,
				}};
	struct rpc_bulk *bulk = NULL;
	struct codec_wr w;
	int rc = 0;

	if (list_in_bulk(msg)) {
		struct rpc_bulk_desc desc;

		rc = rpc_bulk_create(at->svc->ep, &data, 1, RPC_BULK_READ | RPC_BULK_AHEAD, &bulk);
		if (rc != 0)
			return rc;
		p.call.bulk = bulk;
		desc = rpc_bulk_describe(bulk);
		msg->bulk = desc.bytes;
		msg->bulk_len = desc.len;
	} else if (list->len > 0) {
		body[p.call.body_nr++] = data;
	}
	codec_wr_init(&w, RPC_INLINE_MAX);
	tx_msg_encode(&w, msg);
	rc = codec_wr_err(&w);
	body[0] = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	if (rc == 0)
		rc = dtx_prepare_start(at->svc, at->tx->c.cont, m->part->target_id, peer, &p,
				       pieces);
	codec_wr_fini(&w);
	if (rc == 0)
		rc = dtx_prepare_wait(at->svc, at->tx->c.cont, m->part->target_id, &p);
	rpc_bulk_destroy(bulk);
	if (rc != 0)
		return rc;
	rc = p.call.status;
	if (rc == -DER_TX_RESTART && p.call.reply_hlc > at->clock)
		at->clock = p.call.reply_hlc;
	rpc_call_fini(&p.call);
	return rc;
}

static int co_fn
member_prepare(struct member *m)
{
	struct attempt *at = m->at;
	struct rpc_peer *peer;
	struct codec_wr list;
	struct tx_msg msg;
	int rc;

	codec_wr_init(&list, TX_BYTES_MAX);
	rc = msg_fill(m, &msg, &list);
	if (rc == 0)
		rc = dtx_peer(at->svc, at->tx->c.cont, m->part->target_id, &peer);
	if (rc == 0) {
		rc = msg_send(m, peer, &msg, &list);
		rpc_peer_put(peer);
	}
	free((void *)msg.direct.bulk);
	codec_wr_fini(&list);
	return rc;
}

static bool
is_own(const struct member *m)
{
	return m == &m->at->members[0];
}

static int co_fn
own_vote(struct attempt *at)
{
	struct obj_head head = head_of(at);
	struct vos_cont *vos;
	int rc;

	if (at->reads)
		return at->tx->check(at->tx, &head);
	rc = cont_vos(at->tx->c.cont, true, &vos) ?: vos_dtx_sync(vos);
	vos_dtx_write_end(steal_ptr(at->tx->writing));
	return rc == 0 ? 0 : -DER_AGAIN;
}

static int co_fn
member_run(void *arg)
{
	struct member *m = container_of(arg, struct member, vote);

	m->vote.rc = is_own(m) ? own_vote(m->at) : member_prepare(m);
	/* damage where only fences are needed is in nobody's way, as in obj_fence.c */
	if (m->vote.rc == -DER_CSUM && m->at->reads && m->part->fence_nr == m->part->read_nr)
		m->vote.rc = 0;
	m->vote.answer = answer_of(m->vote.rc);
	return 0;
}

/* --- the end --- */

static struct dtx_ref
ref_of(const struct attempt *at)
{
	const struct obj_head *head = at->tx->c.head;

	return (struct dtx_ref){
	    .client = {head->client[0], head->client[1]},
	    .seq = head->seq,
	    .map_ver = at->tx->plan->map_ver,
	    .epoch = at->tx->c.epoch,
	};
}

/* A coordinator with a newer map may prepare or abort an attempt here at any time. */
static bool
is_overtaken(const struct attempt *at)
{
	const struct cont_shard *cont = at->tx->c.cont;

	return cont->pool->map_ver != at->tx->plan->map_ver || cont->losses.nr > 0;
}

static bool
holds_own(const struct attempt *at)
{
	const struct vos_dtx_id id = dtx_change_id(&at->tx->c);

	return at->tx->c.cont->vos != NULL && vos_dtx_is_prepared(at->tx->c.cont->vos, &id);
}

/* No participant hears of an abort while the coordinator's own part could still commit. */
static void co_fn
check_abandoned(const struct attempt *at)
{
	const struct vos_dtx_id id = dtx_change_id(&at->tx->c);
	bool abandoned;

	if (holds_own(at) && vos_dtx_is_abandoned(at->tx->c.cont->vos, &id, &abandoned) == 0)
		INVARIANT(abandoned || !holds_own(at) || is_overtaken(at));
}

static int co_fn
member_abort(void *arg)
{
	struct member *m = arg;
	struct dtx_ref ref = ref_of(m->at);
	int rc;

	if (invariants_are_checked())
		check_abandoned(m->at);
	ref.epoch = UINT64_MAX; /* every attempt, also those of an earlier request */
	rc = dtx_resolve_call(m->at->svc, m->at->tx->c.cont, m->part->target_id, DTX_ABORT, &ref, 1,
			      m->at->tx->plan->map_ver, m->at->tx->c.in->deadline_ns, NULL);
	m->at->damaged |= rc == -DER_CSUM;
	return rc == -DER_CSUM ? 0 : rc;
}

/* A late copy of the client's message must not bring to life what its client was told is dead. */
static int co_fn
record_refusal(struct attempt *at)
{
	const struct obj_head *head = at->tx->c.head;
	struct vos_dtx_ref ref = {
	    .id = {.client = {head->client[0], head->client[1]}, .seq = head->seq},
	    .map_ver = UINT32_MAX,
	    .attempt = UINT64_MAX,
	};
	struct vos_cont *vos;
	int rc = cont_vos(at->tx->c.cont, true, &vos);

	if (rc == 0)
		rc = vos_dtx_abort(vos, &ref);
	dtx_log_state(&ref, "aborted for good by its coordinator", rc);
	return rc;
}

/* Everybody else who keeps changes. */
static bool
keeps(const struct member *m)
{
	return !is_own(m) && m->part->change_nr > 0;
}

/* A final refusal. The client may hear of it when nobody holds an intent any more, not even of an
 * earlier attempt. */
static int co_fn
refuse(struct attempt *at, int rc)
{
	struct vos_dtx_id id = dtx_change_id(&at->tx->c);
	struct co_group g;
	int rc2 = 0;

	if (tx_abandon(at->tx->c.cont, &id) != 0)
		return -DER_AGAIN;
	co_group_init(&g);
	for (uint32_t i = 0; i < at->tx->plan->nr; i++) {
		int rc3 = 0;

		if (keeps(&at->members[i]))
			rc3 = co_group_spawn(&g, member_abort, &at->members[i]);
		if (rc3 != 0)
			rc2 = rc3;
	}
	if (co_group_join(&g) != 0 || rc2 != 0 || record_refusal(at) != 0)
		return -DER_AGAIN;
	at->svc->stats.abort_nr++;
	return at->damaged ? -DER_CSUM : rc == -DER_MISMATCH ? -DER_TX_RESTART : rc;
}

static bool
all_have_prepared(const struct attempt *at)
{
	for (const struct member *m = at->members; m < at->members + at->tx->plan->nr; m++)
		if (m->part->read_nr + m->part->change_nr > 0 && m->vote.answer != ANS_YES)
			return false;
	return true;
}

/* All have answered yes. */
static int co_fn
decide(struct attempt *at)
{
	struct dtx_svc *svc = at->svc;
	struct dtx_change *c = &at->tx->c;
	struct dtx_ref ref = ref_of(at);
	struct vos_dtx_ref vref = dtx_vos_ref(&ref);
	struct vos_cont *vos;
	int rc;

	/* The lease held when the request came; the map may have changed since. */
	if (c->cont->pool->map_ver != at->tx->plan->map_ver || !svc->ops->may_serve(svc->ops_arg) ||
	    xs_now_ns(svc->xs) >= at->until_ns)
		return -DER_AGAIN;
	INVARIANT(c->epoch > at->tx->since && all_have_prepared(at));
	rc = cont_vos(c->cont, true, &vos);
	if (rc == 0)
		rc = vos_dtx_enter(vos, &vref);
	INVARIANT(rc != -DER_NOSPACE);
	INVARIANT((rc != -DER_NONEXIST && rc != -DER_MISMATCH) || is_overtaken(at));
	dtx_log_state(&vref, "committed by its coordinator", rc);
	if (rc != 0)
		return -DER_AGAIN;
	svc->ops->wrote(svc->ops_arg, c->cont);
	for (uint32_t i = 0; i < at->tx->plan->nr; i++)
		if (keeps(&at->members[i]))
			(c->patient ? dtx_tell_later
				    : dtx_tell)(svc, c->cont, at->members[i].part->target_id, &ref);
	return 0;
}

/* One round with all whom it concerns. */
static int co_fn
round_run(struct attempt *at, bool reads)
{
	enum dtx_answer answer;
	struct list votes;

	list_init(&votes);
	at->reads = reads;
	for (uint32_t i = 0; i < at->tx->plan->nr; i++) {
		struct member *m = &at->members[i];

		/* Nobody else prepares before all reads are valid and the own part is accepted. */
		INVARIANT(reads || m->part->read_nr == 0 || m->vote.answer == ANS_YES);
		INVARIANT(reads || !keeps(m) || holds_own(at) || is_overtaken(at));
		if (reads ? m->part->read_nr > 0 : m->part->change_nr > 0)
			list_push_back(&votes, &m->vote.link);
	}
	dtx_ask_all(&votes, member_run);
	return dtx_verdict(&votes, &answer);
}

/* Somebody may hold what will not be committed. As long as that is so our own intent stays in the
 * way of reads: if we are away one day, others may commit what they hold. */
static int co_fn
give_up(const struct attempt *at)
{
	struct vos_dtx_id id = dtx_change_id(&at->tx->c);
	int rc = tx_abandon(at->tx->c.cont, &id);
	bool is_tx;

	return rc != 0 ? rc : tx_adopt(at->svc, at->tx->c.cont, &id, true, &is_tx);
}

/* One attempt. *ret_again: another epoch is asked for. */
static int co_fn
attempt_run(struct attempt *at, bool *ret_again)
{
	struct obj_head head = head_of(at);
	enum dtx_answer answer;
	int rc;

	INVARIANT(!holds_own(at) || is_overtaken(at)); /* older attempts have been decided */
	at->clock = 0;
	at->until_ns = xs_now_fresh_ns(at->svc->xs) + DTX_AGE_MS * 1000000ull;
	if (at->tx->c.in->deadline_ns != 0 && at->tx->c.in->deadline_ns < at->until_ns)
		at->until_ns = at->tx->c.in->deadline_ns;
	rc = round_run(at, true);
	if (rc == 0)
		rc = at->tx->keep(at->tx, &head, &at->clock);
	if (rc == 0)
		rc = round_run(at, false);
	vos_dtx_write_end(steal_ptr(at->tx->writing));
	if (rc == 0)
		rc = decide(at);
	if (rc == 0)
		return 0;
	log_debug(CHANGE_F ": attempt failed: %s", CHANGE_P(&head, head.epoch), err_name(rc));
	answer = answer_of(rc);
	if (answer == ANS_NO)
		return refuse(at, rc);
	*ret_again = give_up(at) == 0 && answer == ANS_EPOCH;
	return rc == -DER_STALE || rc == -DER_NO_HDL || rc == -DER_EP_OLD ? rc : -DER_AGAIN;
}

static int co_fn
attempts_run(struct attempt *at)
{
	struct dtx_svc *svc = at->svc;
	int rc;

	/* A new epoch would put a killed program's change above its successor's. */
	for (int n = 0; n < DTX_ATTEMPTS_MAX && !rpc_caller_has_left(at->tx->c.in); n++) {
		bool again = false;

		/* Reads may have been done by the clock of somebody else. */
		rc = svc->ops->clock(svc->ops_arg, at->tx->since);
		if (rc == 0)
			rc = svc->ops->epoch(svc->ops_arg, &at->tx->c.epoch);
		/* Never final: an earlier request may have left intents. */
		if (rc != 0)
			return -DER_AGAIN;
		svc->stats.retry_nr += n > 0;
		rc = attempt_run(at, &again);
		if (!again)
			return rc;
		(void)svc->ops->clock(svc->ops_arg, at->clock);
		/* Two that read and change the same could chase each other upwards for ever. */
		if (n > 0)
			co_sleep_ns(env_rand_below(xs_env(svc->xs), 1000000ull << n));
	}
	return -DER_AGAIN;
}

/* --- a transaction --- */

static int co_fn
known_of(const struct dtx_change *c, const struct vos_dtx_id *id, struct vos_dtx_info *ret_info)
{
	struct vos_cont *vos;
	int rc = cont_vos(c->cont, false, &vos);

	*ret_info = (struct vos_dtx_info){.state = VOS_DTX_UNKNOWN};
	return rc != 0 || vos == NULL ? rc : vos_dtx_status(vos, id, ret_info);
}

/* Was it decided before? What a former coordinator left undecided, also one that we were before a
 * restart, is decided first. */
static int co_fn
look_back(struct dtx_svc *svc, const struct dtx_change *c, bool *ret_done)
{
	struct vos_dtx_id id = dtx_change_id(c);
	struct vos_dtx_info info;
	bool is_tx;
	int rc = known_of(c, &id, &info);

	*ret_done = false;
	if (rc == 0 && info.state == VOS_DTX_PREPARED) {
		rc = tx_adopt(svc, c->cont, &id, true, &is_tx);
		if (rc == 0)
			rc = known_of(c, &id, &info);
		if (rc == 0 && info.state == VOS_DTX_PREPARED)
			rc = -DER_AGAIN;
	}
	if (rc == 0 && info.state == VOS_DTX_FORGOTTEN)
		return -DER_TX_ID_REUSED; /* it has had its answer */
	/* by record_refusal(): an attempt that was dropped says nothing */
	if (rc == 0 && info.state == VOS_DTX_ABORTED && info.ref.attempt == UINT64_MAX)
		return -DER_TX_RESTART;
	*ret_done = rc == 0 && info.state == VOS_DTX_COMMITTED;
	return rc;
}

int co_fn
tx_lead(struct dtx_svc *svc, struct dtx_tx *tx, uint64_t *ret_epoch)
{
	struct dtx_change *c = &tx->c;
	const struct tx_plan *plan = tx->plan;
	struct attempt *at;
	bool done;
	int rc;

	if (c->head->seq == 0)
		return -DER_INVAL;
	if (svc->stopping || dtx_active_find(svc, c->cont, c->head->client, c->head->seq) != NULL)
		return -DER_AGAIN;
	at = mem_calloc(1, sizeof(*at) + plan->nr * sizeof(at->members[0]));
	if (at == NULL)
		return -DER_NOMEM;
	at->svc = svc;
	at->tx = tx;
	for (uint32_t i = 0; i < plan->nr; i++)
		at->members[i] = (struct member){.at = at, .part = &plan->part[i]};
	c->map_ver = plan->map_ver;
	dtx_active_enter(svc, c);
	rc = plan->wide != 0 ? dtx_wide_confirm(svc, c->cont, plan->map_ver, plan->wide) : 0;
	if (rc == 0)
		rc = dtx_absence_confirm(svc, c->cont->pool, plan->map_ver, plan->absence);
	if (rc == 0)
		rc = look_back(svc, c, &done);
	if (rc != 0 && rc != -DER_TX_ID_REUSED && rc != -DER_TX_RESTART && rc != -DER_NO_HDL &&
	    rc != -DER_CSUM)
		rc = -DER_AGAIN;
	if (rc == 0 && done) {
		/* not c->epoch: participants that ask would take theirs for an older attempt */
		rc = svc->ops->epoch(svc->ops_arg, ret_epoch);
	} else if (rc == 0) {
		c->settled = true;
		rc = attempts_run(at);
		*ret_epoch = c->epoch;
	}
	dtx_active_leave(svc, c);
	free(at);
	return rc;
}
