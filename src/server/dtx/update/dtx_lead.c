/*
 * The leader of a change: admission, order, attempts, decision. Steps 2 to 7 of README.md.
 *
 * What is under way is kept by identity, and in the order of arrival. A change waits for those that
 * came before it and may not run beside it: of the same key (or one of the two is of the whole
 * object), and one of the two conditional. Waiting in order of arrival keeps everybody's turn.
 */
#define LOG_FACILITY "dtx"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/code_probe.h"
#include "base/hlc.h"
#include "cluster/map/racks.h"
#include "net/rpc/rpc_alive.h"
#include "net/rpc/rpc_start.h"
#include "server/cont/cont_change.h"
#include "server/dtx/dtx_absence.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/dtx_vote.h"
#include "server/dtx/move.h"
#include "store/vos/dtx/vos_coordinator.h"

/* --- what is under way --- */

static uint64_t
ident_hash(const uint64_t client[2], uint64_t seq)
{
	return hash_combine(client[0], seq);
}

struct dtx_change *
dtx_active_find(struct dtx_svc *svc, const struct cont_shard *cont, const uint64_t client[2],
		uint64_t seq)
{
	return HTABLE_FIND(c, struct dtx_change, node, &svc->active, ident_hash(client, seq),
			   c->head->seq == seq && c->head->client[0] == client[0] &&
			       c->head->client[1] == client[1] && c->cont == cont);
}

void
dtx_active_enter(struct dtx_svc *svc, struct dtx_change *c)
{
	INVARIANT(dtx_active_find(svc, c->cont, c->head->client, c->head->seq) == NULL);
	htable_insert(&svc->active, &c->node, ident_hash(c->head->client, c->head->seq));
	list_push_back(&svc->by_age, &c->age);
}

void
dtx_active_leave(struct dtx_svc *svc, struct dtx_change *c)
{
	htable_remove(&svc->active, &c->node);
	list_del(&c->age);
	co_waitq_wake_all(&svc->left);
}

static bool
excludes(const struct dtx_change *a, const struct dtx_change *b)
{
	if (!a->conditional && !b->conditional)
		return false;
	if (a->cont != b->cont || a->head->shard != b->head->shard ||
	    a->head->oid.hi != b->head->oid.hi || a->head->oid.lo != b->head->oid.lo)
		return false;
	return a->dkey == NULL || b->dkey == NULL ||
	       (a->dkey->iov_len == b->dkey->iov_len &&
		memcmp(a->dkey->iov_buf, b->dkey->iov_buf, a->dkey->iov_len) == 0);
}

static bool
must_wait(const struct dtx_svc *svc, const struct dtx_change *c)
{
	struct list *l;

	list_for_each (l, &svc->by_age) {
		const struct dtx_change *other = list_entry(l, struct dtx_change, age);

		if (other == c)
			return false;
		if (excludes(other, c))
			return true;
	}
	return false;
}

int co_fn
dtx_state_of(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
	     uint8_t *ret_state)
{
	struct vos_dtx_id id = {.client = {ref->client[0], ref->client[1]}, .seq = ref->seq};
	struct dtx_change *c = dtx_active_find(svc, cont, ref->client, ref->seq);
	struct vos_dtx_info info;
	struct vos_cont *vos;
	int rc;

	/* A former leader may have committed it, and somebody have seen that. */
	if (c != NULL && !c->settled)
		return -DER_AGAIN;
	/* Else an older attempt than the one under way, or to come, will never be committed. */
	if (c != NULL) {
		uint64_t newest = c->epoch != 0 ? c->epoch : UINT64_MAX;

		*ret_state = ref->epoch < newest ? DTX_ST_UNKNOWN : DTX_ST_ACTIVE;
		return 0;
	}
	/* VOS would first wait for the log, perhaps for the very prepare that makes the member ask.
	 */
	if (dtx_is_untold(svc, ref)) {
		*ret_state = DTX_ST_COMMITTED;
		return 0;
	}
	rc = cont_vos(cont, false, &vos);
	if (rc != 0)
		return rc;
	*ret_state = DTX_ST_UNKNOWN;
	if (vos == NULL)
		return 0;
	rc = vos_dtx_status(vos, &id, &info);
	/* Held as a member of another leader, who is gone: nobody else decides it. */
	if (rc == 0 && info.state == VOS_DTX_PREPARED) {
		rc = dtx_adopt(svc, cont, &id);
		if (rc == 0)
			rc = vos_dtx_status(vos, &id, &info);
		if (rc == 0 && info.state == VOS_DTX_PREPARED)
			rc = -DER_AGAIN;
	}
	if (rc == 0 && (info.state == VOS_DTX_COMMITTED || info.state == VOS_DTX_FORGOTTEN))
		*ret_state = DTX_ST_COMMITTED;
	/* It may have begun while we looked. */
	if (rc == 0 && *ret_state == DTX_ST_UNKNOWN &&
	    dtx_active_find(svc, cont, ref->client, ref->seq) != NULL)
		*ret_state = DTX_ST_ACTIVE;
	return rc;
}

/* --- one attempt --- */

struct member {
	struct dtx_vote vote;
	struct attempt *at;
	uint32_t target_id;
	uint32_t shard;
	bool started; /* the attempt's own coroutine has started the request */
	struct dtx_prepare request;
};

struct attempt {
	struct dtx_svc *svc;
	struct dtx_change *c;
	uint32_t map_ver;
	uint32_t absence;  /* dtx_absence_tolerance() */
	uint8_t wide;      /* pool_map_rack_wide() */
	bool outsider;     /* the change does not concern the leader */
	bool damaged;      /* somebody cannot even look for what is to be aborted */
	bool refused;      /* every member has aborted it */
	uint64_t held;     /* epoch at which our own part is kept; 0: it is not */
	uint64_t until_ns; /* when it is too old; monotonic */
	uint64_t clock;    /* the highest of those that said ANS_EPOCH */
	struct list votes;
	struct member own;
	uint32_t nr;
	struct member *members;
};

static enum dtx_answer
answer_of(int rc)
{
	switch (rc) {
	case 0:
	case -DER_ALREADY:
		return ANS_YES;
	case -DER_TX_RESTART:
		return ANS_EPOCH;
	case -DER_EXIST:
	case -DER_NONEXIST:
	case -DER_NOSPACE:
	case -DER_UPDATE_AGAIN: /* it has no room yet (server/ec/ec_room.c) */
	case -DER_REC2BIG:
	case -DER_INVAL:
	case -DER_NO_PERM:
	case -DER_KEY2BIG:
	case -DER_OVERFLOW: /* the member's part does not fit into a message */
	/* It came damaged, and its client sends it again; or the index is, in which case that does
	 * not help, and the client is not to wait for ever. */
	case -DER_CSUM:
		return ANS_NO;
	default:
		return ANS_UNSURE;
	}
}

static int co_fn
member_start(struct member *m, struct rpc_peer *peer)
{
	struct attempt *at = m->at;
	struct dtx_change *c = at->c;
	struct obj_head head = *c->head;
	struct iovec pieces[2 + 64], *body = pieces + 1;
	struct rpc_call *call = &m->request.call;
	const struct iovec *tail = NULL;
	struct codec_wr w;
	uint32_t tail_nr = 64;
	int rc;

	head.shard = m->shard;
	head.epoch = c->epoch;
	codec_wr_init(&w, RPC_INLINE_MAX);
	c->bulk = NULL;
	rc = c->build(c, &head, &w, &tail, &tail_nr);
	if (rc == 0)
		rc = codec_wr_err(&w);
	if (rc == 0) {
		*call = (struct rpc_call){
		    .opc = c->opc,
		    .map_ver = at->map_ver,
		    .hlc = c->epoch,
		    .body = body,
		    .body_nr = 1,
		    .deadline_ns = at->until_ns,
		    .bulk = c->bulk,
		};
		body[0] = (struct iovec){.iov_base = w.base, .iov_len = w.len};
		for (uint32_t i = 0; tail != NULL && i < tail_nr; i++)
			body[call->body_nr++] = tail[i];
		rc = dtx_prepare_start(at->svc, c->cont, m->target_id, peer, &m->request, pieces);
	}
	codec_wr_fini(&w);
	return rc;
}

static int co_fn
member_wait(struct member *m)
{
	struct attempt *at = m->at;
	struct rpc_call *call = &m->request.call;
	int rc = dtx_prepare_wait(at->svc, at->c->cont, m->target_id, &m->request);

	if (rc != 0)
		return rc;
	rc = call->status;
	if (rc == -DER_TX_RESTART && call->reply_hlc > at->clock)
		at->clock = call->reply_hlc;
	rpc_call_fini(call);
	return rc;
}

static struct dtx_ref
ref_of(const struct attempt *at)
{
	const struct obj_head *head = at->c->head;

	return (struct dtx_ref){
	    .client = {head->client[0], head->client[1]},
	    .seq = head->seq,
	    .map_ver = at->map_ver,
	    .epoch = at->c->epoch,
	};
}

/* Our own part, at the same time as the others keep theirs. */
static int co_fn
own_keep(struct attempt *at)
{
	struct obj_head head = *at->c->head;
	uint64_t clock = 0;
	int rc;

	head.epoch = at->c->epoch;
	rc = at->held == 0
		 ? at->c->keep(at->c, &head, &clock)
		 : dtx_keep_moved(at->svc, at->c->cont, &head, at->map_ver, at->held, &clock);
	if (rc == 0 || rc == -DER_STALE)
		at->held = head.epoch;
	if (clock > at->clock)
		at->clock = clock;
	return rc;
}

static void
vote_set(struct member *m, int rc)
{
	m->vote.rc = rc;
	m->vote.answer = answer_of(rc);
}

static int co_fn
member_run(void *arg)
{
	struct member *m = arg;
	struct rpc_peer *peer;
	int rc = dtx_peer(m->at->svc, m->at->c->cont, m->target_id, &peer);

	if (rc == 0) {
		rc = member_start(m, peer);
		rpc_peer_put(peer);
	}
	vote_set(m, rc != 0 ? rc : member_wait(m));
	return 0;
}

/* A request that has to wait before it is sent gets a coroutine, so that it delays no other. */
static int co_fn
member_ask(struct member *m, struct co_group *waiting)
{
	struct rpc_peer *peer;
	int rc = dtx_peer(m->at->svc, m->at->c->cont, m->target_id, &peer);

	m->started = false;
	if (rc != 0)
		return rc;
	if (rpc_peer_is_ready(peer)) {
		rc = member_start(m, peer);
		m->started = rc == 0;
	} else {
		rc = co_group_spawn(waiting, member_run, m);
	}
	rpc_peer_put(peer);
	return rc;
}

/* Does our own part become an intent first? */
static bool
keeps_own(const struct attempt *at)
{
	return at->c->keep != NULL && !at->outsider;
}

static void co_fn
votes_collect(struct attempt *at)
{
	enum { BUSY_NR = 3 }; /* changes under way */
	struct co_group waiting;

	co_group_init(&waiting);
	for (struct member *m = at->members; m < at->members + at->nr; m++) {
		int rc = member_ask(m, &waiting);

		if (rc != 0)
			vote_set(m, rc);
	}
	if (keeps_own(at)) {
		/* The requests leave at the end of the turn, and the members are to work while the
		 * leader does. A busy leader rather shares the log write of this turn. */
		if (at->nr > 0 && htable_nr(&at->svc->active) < BUSY_NR && !co_others_ready())
			co_yield();
		vote_set(&at->own, own_keep(at));
	}
	for (struct member *m = at->members; m < at->members + at->nr; m++)
		if (m->started)
			vote_set(m, member_wait(m));
	co_group_join(&waiting);
}

/* --- the end of a change --- */

static int co_fn
member_abort(void *arg)
{
	struct member *m = arg;
	struct dtx_ref ref = ref_of(m->at);
	int rc;

	/* Spoken as the leader by the map of the attempt: by a newer one another may have had to
	 * decide it, and members then do not listen. */
	rc = dtx_resolve_call(m->at->svc, m->at->c->cont, m->target_id, DTX_ABORT, &ref, 1,
			      m->at->map_ver, m->at->c->in->deadline_ns, NULL);
	m->at->damaged |= rc == -DER_CSUM;
	return rc == -DER_CSUM ? 0 : rc;
}

static int co_fn
own_abort(struct attempt *at)
{
	struct dtx_ref ref = ref_of(at);
	struct vos_dtx_ref vref = dtx_vos_ref(&ref);
	struct vos_cont *vos;
	int rc;

	if (at->held == 0)
		return 0;
	rc = cont_vos(at->c->cont, true, &vos);
	if (rc == 0)
		rc = vos_dtx_abort(vos, &vref);
	dtx_log_state(&vref, "aborted by its leader", rc);
	return rc;
}

/* A final refusal. The client may hear of it when nobody holds the intent any more; ours is the
 * last to go: until then we answer no read above it as if there was none. Who cannot look for it
 * because its records are damaged cannot commit it either; then the client hears of that. */
static int co_fn
refuse(struct attempt *at, int rc)
{
	struct co_group g;
	int rc2 = 0;

	co_group_init(&g);
	for (uint32_t i = 0; i < at->nr; i++) {
		int rc3 = co_group_spawn(&g, member_abort, &at->members[i]);

		if (rc3 != 0)
			rc2 = rc3;
	}
	if (co_group_join(&g) != 0 || rc2 != 0 || own_abort(at) != 0)
		return -DER_AGAIN;
	at->svc->stats.abort_nr++;
	at->refused = true;
	return at->damaged ? -DER_CSUM : rc;
}

/* What is known of losses can change the group within one map. */
static bool
has_same_group(const struct attempt *at)
{
	return at->c->cont->pool->map_ver == at->map_ver && at->c->cont->losses.nr == 0;
}

/* What all hold, ourselves included, nobody can lose any more: it need not be durable in the index
 * when the client hears of it. */
static int co_fn
own_enter(struct attempt *at)
{
	struct dtx_ref ref = ref_of(at);
	struct vos_dtx_ref vref = dtx_vos_ref(&ref);
	struct vos_cont *vos;
	int rc = cont_vos(at->c->cont, true, &vos);

	if (rc == 0)
		rc = vos_dtx_enter(vos, &vref);
	/* Only a leader with a newer map can have taken the attempt away. */
	INVARIANT(rc != -DER_NOSPACE);
	INVARIANT((rc != -DER_NONEXIST && rc != -DER_MISMATCH) || !has_same_group(at));
	return rc != 0 ? -DER_AGAIN : 0;
}

/* The others hold it, or know of it; the decision is our own entry. */
static int co_fn
own_commit(struct attempt *at)
{
	int rc = at->c->commit(at->c, at->c->epoch);

	if (rc == -DER_INPROGRESS || rc == -DER_TX_RESTART || rc == -DER_SHUTDOWN ||
	    rc == -DER_NO_HDL || rc == -DER_IO)
		return -DER_AGAIN;
	return rc != 0 ? refuse(at, rc) : 0;
}

static bool
has_voted_yes(const struct attempt *at, uint32_t shard)
{
	for (const struct member *m = at->members; m < at->members + at->nr; m++)
		if (m->shard == shard)
			return m->vote.answer == ANS_YES;
	return shard == at->c->head->shard && (!keeps_own(at) || at->own.vote.answer == ANS_YES);
}

/* All parity members take part, and a data member leads only if none of them is up to date. */
static void
parity_check(const struct dtx_change *c, const struct dtx_group *g)
{
	for (uint32_t i = g->shape.data_nr; i < g->shape.group_size; i++) {
		INVARIANT(dtx_concerns(c->parts, i));
		INVARIANT(c->head->shard - g->first >= g->shape.data_nr || g->members[i].absent);
	}
}

static uint32_t
leader_of(const struct dtx_change *c, const struct dtx_group *g)
{
	return dtx_leader_of(g, c->head->oid, c->dkey != NULL ? c->dkey->iov_buf : NULL,
			     c->dkey != NULL ? c->dkey->iov_len : 0, 0);
}

/* A commit needs the leader of the attempt's map, an available group, all its participants, and
 * nothing that it excludes. */
static void
decision_check(const struct attempt *at)
{
	const struct dtx_change *c = at->c;
	uint32_t absent_nr = 0;
	struct dtx_group g;

	INVARIANT(!must_wait(at->svc, c));
	INVARIANT(c->cont->pool->map_ver == at->map_ver &&
		  at->until_ns - xs_now_ns(at->svc->xs) <= DTX_AGE_MS * 1000000ull);
	if (!has_same_group(at) || dtx_group_of(c->cont, c->head->oid, c->head->shard, &g) != 0)
		return;
	for (uint32_t i = 0; i < g.shape.group_size; i++) {
		absent_nr += g.members[i].absent;
		INVARIANT(!dtx_concerns(c->parts, i) || !dtx_takes_part(&g.members[i]) ||
			  has_voted_yes(at, g.first + i));
	}
	INVARIANT(c->head->shard == g.first + leader_of(c, &g));
	INVARIANT(dtx_concerns(c->parts, c->head->shard - g.first));
	if (g.shape.parity_nr > 0)
		parity_check(c, &g);
	INVARIANT(absent_nr <= g.shape.group_size - g.shape.data_nr);
}

static int co_fn
decide(struct attempt *at)
{
	struct dtx_svc *svc = at->svc;
	struct dtx_ref ref = ref_of(at);
	int rc;

	/* The lease held when the request came; the map may have changed since. */
	if (at->c->cont->pool->map_ver != at->map_ver || !svc->ops->may_serve(svc->ops_arg) ||
	    xs_now_ns(svc->xs) >= at->until_ns)
		return -DER_AGAIN;
	if (invariants_are_checked())
		decision_check(at);
	rc = keeps_own(at) ? own_enter(at) : own_commit(at);
	if (rc != 0)
		return rc;
	log_debug(CHANGE_F ": committed by its leader, " SHARD_F, CHANGE_P(&ref, ref.epoch),
		  SHARD_P(at->c->head->oid, at->c->head->shard));
	at->held = 0;
	if (at->c->opc != OPC_EC_FOLD)
		cont_note_change(at->c->cont, at->c->head->oid);
	svc->ops->wrote(svc->ops_arg, at->c->cont);
	for (uint32_t i = 0; i < at->nr; i++)
		(at->c->patient ? dtx_tell_later : dtx_tell)(svc, at->c->cont,
							     at->members[i].target_id, &ref);
	return 0;
}

/* The index is damaged here: the client shall come again if it is made anew. */
static int
not_if_mended(struct dtx_svc *svc, const struct dtx_change *c, int rc)
{
	return rc == -DER_CSUM && dtx_mend_used(svc, c->cont, c->head->oid, c->head->shard)
		   ? -DER_AGAIN
		   : rc;
}

static void
attempt_limit(struct attempt *at, uint64_t begin_ns)
{
	const uint64_t deadline_ns = at->c->in->deadline_ns;

	at->until_ns = begin_ns + DTX_AGE_MS * 1000000ull;
	if (deadline_ns != 0 && deadline_ns < at->until_ns)
		at->until_ns = deadline_ns;
}

/*
 * Conditions are looked at before the members are asked, and cannot change until the decision
 * (excludes()): so a new leader may commit what all members hold without knowing of them.
 */
static int co_fn
attempt_begin(struct attempt *at)
{
	struct dtx_svc *svc = at->svc;
	struct dtx_change *c = at->c;
	const uint64_t begin_ns = xs_now_fresh_ns(svc->xs);
	const struct vos_dtx_id id = dtx_change_id(c);
	int rc;

	/* What an earlier leader left here has been decided. */
	INVARIANT(at->held != 0 || !has_same_group(at) || c->cont->vos == NULL ||
		  !vos_dtx_is_prepared(c->cont->vos, &id));
	if (svc->ops->epoch(svc->ops_arg, &c->epoch) != 0)
		return -DER_AGAIN; /* never final: others may hold an earlier attempt */
	INVARIANT(c->epoch > at->held);
	rc = c->refusal;
	if (rc == 0 && c->would != NULL)
		rc = not_if_mended(svc, c, c->would(c, c->epoch));
	if (rc == 0 && c->cont->pool->map_ver != at->map_ver)
		rc = -DER_AGAIN;
	at->clock = 0;
	attempt_limit(at, begin_ns);
	return rc;
}

/* Return what the client is told, who then repeats its request. */
static int
status_of_unsure(int rc)
{
	return rc == -DER_STALE || rc == -DER_NO_HDL || rc == -DER_NOTAPPLICABLE ? rc : -DER_AGAIN;
}

static int co_fn
attempts_run(struct attempt *at)
{
	struct dtx_svc *svc = at->svc;
	int rc;

	/* A new epoch would put a killed program's change above its successor's. */
	for (int n = 0; n < DTX_ATTEMPTS_MAX && !rpc_caller_has_left(at->c->in); n++) {
		enum dtx_answer answer;

		rc = attempt_begin(at);
		if (refused_is_final(rc) || rc == -DER_CSUM)
			return refuse(at, rc);
		if (rc != 0)
			return rc;
		svc->stats.retry_nr += n > 0;
		votes_collect(at);
		rc = dtx_verdict(&at->votes, &answer);
		if (rc != 0)
			log_debug(CHANGE_F ": attempt %d failed: %s",
				  CHANGE_P(at->c->head, at->c->epoch), n + 1, err_name(rc));
		switch (answer) {
		case ANS_YES:
			return decide(at);
		case ANS_NO:
			return refuse(at, rc);
		case ANS_UNSURE:
			return status_of_unsure(rc);
		case ANS_EPOCH:
			rc = svc->ops->clock(svc->ops_arg, at->clock);
			if (rc != 0)
				return rc;
		}
	}
	return -DER_AGAIN;
}

/* --- a change --- */

/* Is it ours to lead, and who are the others? */
static int
members_find(struct attempt *at)
{
	struct dtx_change *c = at->c;
	struct dtx_group group;
	uint32_t leader;
	int rc;

	rc = dtx_group_of(c->cont, c->head->oid, c->head->shard, &group);
	if (rc != 0)
		return rc;
	leader = leader_of(c, &group);
	if (leader == PLACE_NONE)
		return -DER_AGAIN;
	if (c->head->shard < group.first || c->head->shard - group.first >= group.shape.group_size)
		return -DER_INVAL;
	/* The sender knows of another map: ours is on its way, or it gets ours. */
	if (c->head->shard != group.first + leader ||
	    !dtx_is_self(at->svc, c->cont, group.members[leader].target_id))
		return c->in->map_ver > c->cont->pool->map_ver ? -DER_AGAIN : -DER_STALE;
	if (c->whole ? move_affects_group(c->cont, c->head->oid, c->head->shard)
		     : move_blocks_requests(c->cont, c->head->oid, c->head->shard))
		return -DER_AGAIN;
	at->members = mem_alloc(group.shape.group_size * sizeof(*at->members));
	if (at->members == NULL)
		return -DER_NOMEM;
	at->map_ver = c->cont->pool->map_ver;
	c->map_ver = at->map_ver;
	at->absence = dtx_absence_tolerance(&group);
	at->wide = pool_map_rack_wide(c->cont->pool->map, &group.shape);
	at->outsider = !dtx_concerns(c->parts, leader);
	if (at->outsider)
		c->parts |= 1u << leader;
	for (uint32_t i = 0; i < group.shape.group_size; i++) {
		if (group.members[i].absent && c->whole)
			return -DER_AGAIN;
		if (i == leader || !dtx_concerns(c->parts, i) || !dtx_takes_part(&group.members[i]))
			continue;
		at->members[at->nr] = (struct member){
		    .at = at,
		    .target_id = group.members[i].target_id,
		    .shard = group.members[i].shard,
		};
		list_push_back(&at->votes, &at->members[at->nr++].vote.link);
	}
	if (keeps_own(at))
		list_push_back(&at->votes, &at->own.vote.link);
	return 0;
}

/* Was it committed before? What is left of an attempt that was given up is decided first. */
static int co_fn
look_back(struct dtx_svc *svc, struct dtx_change *c, bool *ret_done)
{
	struct vos_dtx_id id = dtx_change_id(c);
	struct vos_dtx_info info;
	struct vos_cont *vos;
	int rc = cont_vos(c->cont, false, &vos);

	*ret_done = false;
	if (rc != 0 || vos == NULL)
		return rc;
	rc = vos_dtx_status(vos, &id, &info);
	if (rc == 0 && info.state == VOS_DTX_PREPARED) {
		rc = dtx_adopt(svc, c->cont, &id);
		if (rc == 0)
			rc = vos_dtx_status(vos, &id, &info);
		if (rc == 0 && info.state == VOS_DTX_PREPARED)
			rc = -DER_AGAIN;
	}
	if (rc == 0 && info.state == VOS_DTX_FORGOTTEN)
		return -DER_STALE; /* nobody waits for an answer to this */
	*ret_done = rc == 0 && info.state == VOS_DTX_COMMITTED;
	return rc;
}

/* The same, when the change does not concern us: we did not hold what a former leader had begun. */
static int co_fn
look_around(struct attempt *at, bool *ret_done)
{
	struct dtx_ref ref = ref_of(at);
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && !*ret_done && i < at->nr; i++) {
		uint8_t state;

		rc = dtx_resolve_call(at->svc, at->c->cont, at->members[i].target_id, DTX_SEEK,
				      &ref, 1, at->map_ver, at->c->in->deadline_ns, &state);
		if (rc != 0 || state == DTX_ST_ACTIVE)
			return -DER_AGAIN;
		*ret_done = state == DTX_ST_COMMITTED;
	}
	return rc;
}

/* The members that were left after a loss may have committed only their own cells of a request. A
 * client that has been repeating it since must not hear of a success. An attempt that has begun
 * here after the loss is whole. */
static bool
may_be_incomplete(const struct dtx_svc *svc, const struct dtx_change *c)
{
	enum { REPEATED_MS = 300000 };
	uint64_t since_ns = env_real_ns(xs_env(svc->xs)) - REPEATED_MS * 1000000ull;

	return oclass_is_ec(daos_obj_id2class(c->head->oid)) &&
	       refused_begun_after(svc->refused, c->head) != c->cont->losses.loss_ver &&
	       loss_rolled_back(c->cont, c->head->oid, c->head->shard, hlc_from_ns(since_ns));
}

/* An attempt that was given up: our own part stays in the way of reads until it is decided. */
static void co_fn
leave_undecided(struct attempt *at)
{
	struct vos_dtx_id id = dtx_change_id(at->c);
	struct vos_cont *vos;

	if (at->held != 0 && cont_vos(at->c->cont, false, &vos) == 0 && vos != NULL)
		vos_dtx_unled(vos, &id);
}

int co_fn
dtx_lead(struct dtx_svc *svc, struct dtx_change *c, uint64_t *ret_epoch)
{
	struct attempt attempt = {.svc = svc, .c = c}, *at = &attempt;
	bool done = false;
	int rc;

	if (c->head->seq == 0)
		return -DER_INVAL; /* without an identity there is no second try */
	if (svc->stopping || dtx_active_find(svc, c->cont, c->head->client, c->head->seq) != NULL)
		return -DER_AGAIN;
	list_init(&at->votes);
	dtx_active_enter(svc, c);
	rc = members_find(at);
	if (rc == 0 && at->wide != 0)
		rc = dtx_wide_confirm(svc, c->cont, at->map_ver, at->wide);
	if (rc == 0)
		rc = dtx_absence_confirm(svc, c->cont->pool, at->map_ver, at->absence);
	if (rc == 0)
		rc = look_back(svc, c, &done);
	if (rc == 0 && !done && (at->outsider || c->parts_vary))
		rc = look_around(at, &done);
	rc = not_if_mended(svc, c, rc); /* what is left of an earlier attempt cannot be entered */
	CODE_PROBE("repeated-after-loss", done && refused_begun_after(svc->refused, c->head) != 0);
	if (rc == 0 && done && may_be_incomplete(svc, c)) {
		rc = -DER_DATA_LOSS;
	} else if (rc == 0 && done) {
		/* not c->epoch: members that ask would take theirs for an older attempt */
		rc = svc->ops->epoch(svc->ops_arg, ret_epoch);
	} else if (rc == 0) {
		c->settled = true;
		while (must_wait(svc, c) && !svc->stopping)
			co_waitq_wait(&svc->left, 0);
		rc = svc->stopping ? -DER_SHUTDOWN : 0;
		if (c->refusal == 0)
			c->refusal = refused_find(svc->refused, c->head);
		if (c->refusal == 0 && c->cont->losses.nr > 0 && may_be_incomplete(svc, c))
			refused_note_begun(svc->refused, c->head, c->cont->losses.loss_ver);
		if (rc == 0)
			rc = attempts_run(at);
		INVARIANT(at->refused || !refused_is_final(rc));
		refused_note(svc->refused, c->head, rc);
		*ret_epoch = c->epoch;
	}
	leave_undecided(at);
	dtx_active_leave(svc, c);
	free(at->members);
	return rc;
}

int co_fn
dtx_stage(struct dtx_svc *svc, struct dtx_change *c)
{
	struct attempt attempt = {.svc = svc, .c = c}, *at = &attempt;
	enum dtx_answer answer;
	int rc;

	list_init(&at->votes);
	rc = members_find(at);
	if (rc == 0 && at->outsider)
		rc = -DER_NONEXIST;
	if (rc == 0) {
		attempt_limit(at, xs_now_fresh_ns(svc->xs));
		votes_collect(at);
		rc = dtx_verdict(&at->votes, &answer);
		if (answer != ANS_YES && answer != ANS_NO)
			rc = status_of_unsure(rc);
	}
	free(at->members);
	return rc;
}
