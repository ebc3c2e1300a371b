/*
 * The steps that a window (window.h) adds to a transaction: the coordinator asks the leaders
 * whether its pieces are staged, and the participants check that no truncation has intervened.
 * obj_tx.c does the rest.
 */
#define LOG_FACILITY "object"

#include "server/object/window/window.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"
#include "server/dtx/dtx_vote.h"
#include "server/object/wide/wide_internal.h"

int
obj_window_change_check(const struct obj_rw *change)
{
	const uint32_t known = OBJ_RW_PROOF | OBJ_RW_PARITY | OBJ_RW_NAMED;
	uint64_t bytes;

	if ((change->rw_flags & ~known) != 0 || change->head.flags != 0)
		return -DER_INVAL;
	if (change->bulk != NULL || change->inl_len != 0 || change->sums.bytes != NULL)
		return -DER_INVAL;
	if (!obj_is_chunk_update(change) || obj_rw_bytes(change, &bytes) != 0)
		return -DER_INVAL;
	return bytes > 0 && bytes <= OBJ_IO_BYTES_MAX ? 0 : -DER_INVAL;
}

/* --- the coordinator's messages --- */

/* The pieces of a window that concern one target. */
struct recipient {
	struct dtx_vote vote;
	struct mailing *mailing;
	uint32_t target_id;
	struct staged_req req;
	uint8_t change_of[WINDOW_PIECES_MAX]; /* for each id of the request */
};

/* One request to each of several targets, with their answers. */
struct mailing {
	struct obj_svc *svc;
	const struct cont_shard *cont;
	enum staged_verb verb;
	struct piece_state *states; /* by change; NULL for STAGED_DROP */
	struct recipient *recipients;
	uint32_t nr, cap;
};

static int
recipient_add(struct mailing *mailing, uint32_t target_id, uint64_t id, uint32_t change)
{
	struct recipient *to;
	uint32_t i = 0;

	while (i < mailing->nr && mailing->recipients[i].target_id != target_id)
		i++;
	if (i == mailing->nr) {
		if (mem_grow(&mailing->recipients, NULL, &mailing->cap, i + 1, sizeof(*to)) != 0)
			return -DER_NOMEM;
		mailing->recipients[mailing->nr++] = (struct recipient){
		    .mailing = mailing, .target_id = target_id, .req.verb = mailing->verb};
	}
	to = &mailing->recipients[i];
	if (to->req.nr > 0 && to->change_of[to->req.nr - 1] == change)
		return 0; /* it has two shards of the group */
	to->change_of[to->req.nr] = change;
	to->req.ids[to->req.nr++] = id;
	return 0;
}

static int co_fn
remote_ask(const struct recipient *to, struct piece_state *ret_states)
{
	struct dtx_svc *dtx = to->mailing->svc->dtx;
	uint8_t buf[STAGED_MSG_BYTES];
	struct iovec body = {.iov_base = buf};
	struct rpc_call call = {.opc = OPC_OBJ_STAGED,
				.body = &body,
				.body_nr = 1,
				.deadline_ns = xs_now_ns(dtx->xs) + DTX_ASK_MS * MS_NS};
	struct rpc_peer *peer;
	struct codec_wr w;
	int rc = dtx_peer(dtx, to->mailing->cont, to->target_id, &peer);

	if (rc != 0)
		return rc;
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	staged_req_encode(&w, &to->req);
	body.iov_len = w.len;
	rc = rpc_call_send(dtx->ep, peer, &call);
	rpc_peer_put(peer);
	if (rc != 0)
		return rc;
	rc = call.status;
	if (rc == 0 && to->req.verb != STAGED_DROP)
		rc = piece_states_decode(call.reply, call.reply_len, ret_states, to->req.nr);
	if (rc == 0)
		rc = dtx->ops->clock(dtx->ops_arg, call.reply_hlc);
	rpc_call_fini(&call);
	return rc;
}

static int co_fn
recipient_ask(void *vote)
{
	struct recipient *to = container_of(vote, struct recipient, vote);
	const struct mailing *mailing = to->mailing;
	struct piece_state states[WINDOW_PIECES_MAX];
	const int rc = dtx_is_self(mailing->svc->dtx, mailing->cont, to->target_id)
			   ? obj_staged_serve(mailing->svc, &to->req, states)
			   : remote_ask(to, states);

	for (uint32_t i = 0; rc == 0 && mailing->states != NULL && i < to->req.nr; i++)
		mailing->states[to->change_of[i]] = states[i];
	to->vote.rc = rc;
	to->vote.answer = rc == 0 ? ANS_YES : rc == WINDOW_NOT_READY ? ANS_NO : ANS_UNSURE;
	return 0;
}

static int co_fn
mailing_send(const struct mailing *mailing)
{
	enum dtx_answer answer;
	struct list votes;

	list_init(&votes);
	for (uint32_t i = 0; i < mailing->nr; i++)
		list_push_back(&votes, &mailing->recipients[i].vote.link);
	dtx_ask_all(&votes, recipient_ask);
	return dtx_verdict(&votes, &answer);
}

static int
leader_add(struct mailing *mailing, const struct obj_rw *change, uint32_t index)
{
	struct dtx_group g;
	uint32_t leader = 0;
	const int rc = dtx_group_of(mailing->cont, change->head.oid, change->head.shard, &g);

	if (rc != 0)
		return rc;
	if (g.shape.group_size > 1)
		leader = dtx_leader_of(&g, change->head.oid, change->dkey.iov_buf,
				       change->dkey.iov_len, 0);
	if (leader == PLACE_NONE)
		return -DER_AGAIN;
	return recipient_add(mailing, g.members[leader].target_id, change->stage.id, index);
}

int co_fn
obj_window_ask(struct obj_svc *svc, const struct cont_shard *cont,
	       const struct obj_rw *const *changes, uint32_t nr, bool waits,
	       struct piece_state *ret_states)
{
	struct mailing mailing = {.svc = svc,
				  .cont = cont,
				  .verb = waits ? STAGED_AWAIT : STAGED_ASK,
				  .states = ret_states};
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		rc = leader_add(&mailing, changes[i], i);
	if (rc == 0)
		rc = mailing_send(&mailing);
	free(mailing.recipients);
	return rc;
}

/* This is best effort. A part that it misses stays until its handle ends or its space is needed. */
void co_fn
obj_window_drop(struct obj_svc *svc, const struct cont_shard *cont,
		const struct obj_rw *const *changes, uint32_t nr)
{
	struct mailing mailing = {.svc = svc, .cont = cont, .verb = STAGED_DROP};

	for (uint32_t i = 0; i < nr; i++) {
		struct dtx_group g;

		if (dtx_group_of(cont, changes[i]->head.oid, changes[i]->head.shard, &g) != 0)
			continue;
		for (uint32_t member = 0; member < g.shape.group_size; member++)
			if (dtx_takes_part(&g.members[member]))
				(void)recipient_add(&mailing, g.members[member].target_id,
						    changes[i]->stage.id, i);
	}
	(void)mailing_send(&mailing);
	free(mailing.recipients);
}

/* --- the participants --- */

int
obj_window_admit(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *window,
		 const struct obj_rw *change, bool is_leader)
{
	struct obj_rw since_staged = *change;

	/* The leader's reply to the piece has told the client of all earlier truncations. */
	since_staged.uncut_since = MIN(change->uncut_since ?: UINT64_MAX, change->stage.epoch);
	if (obj_span_is_cut(svc, cont, &since_staged))
		return WINDOW_CUT;
	if (is_leader && (change->rw_flags & OBJ_RW_NAMED) != 0 &&
	    !obj_named_prepare(svc, change, window))
		return WINDOW_LOST;
	return 0;
}
