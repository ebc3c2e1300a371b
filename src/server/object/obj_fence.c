/*
 * Fences: what one member finds at an epoch must stay true when that member is gone.
 *
 * Who decides an attempt in the place of its leader commits it if all that can be asked hold it
 * (server/dtx/README.md). So it is not enough that the member that is read has not got the attempt
 * and would refuse it: when that member is away, nobody knows. Before it answers, the others put
 * up a fence: they keep nothing new at or below the epoch, and have decided what they hold there.
 * Then one of them that says "unknown" is left, whoever goes away.
 *
 * Invariant: of the members that a change concerns, more have the fence than the class may lose.
 * With copies these are all that are not away; who is behind may be the one that is left. Coded
 * changes always concern all with parity, so a member with data, which answers for its own records,
 * needs only them.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/invariant.h"
#include "base/mem.h"
#include "proto/object/dtx_proto.h"
#include "server/cont/cont_snaps.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"
#include "server/ec/request/stream.h"
#include "server/dtx/dtx_absence.h"
#include "server/dtx/tx/tx.h"
#include "server/object/directory/directory.h"
#include "server/object/wide/wide_internal.h"

enum { FENCE_MS = 1000 }; /* then the client asks again, perhaps by a map without the silent one */

/* --- the member that puts it up --- */

int co_fn
obj_fence_here(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	       const daos_key_t *dkey, const daos_key_t *akey)
{
	struct vos_read read = {.oid = obj_oid(head),
				.dkey = dkey,
				.akeys = akey,
				.akey_nr = akey != NULL,
				.fence = true};
	int rc = tx_reads_hold(svc->dtx, cont, head, &read, 1, head->epoch, head->epoch);

	/* Records of attempts are damaged here: we count as away when somebody decides. */
	if (rc == -DER_CSUM)
		return 0;
	return rc == -DER_MISMATCH ? -DER_AGAIN : rc;
}

static const daos_key_t *
named(const daos_key_t *key)
{
	return key->iov_len > 0 ? key : NULL;
}

void
obj_fence_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct codec_rd rd;
	uuid_t pool, uuid;
	struct dtx_commits commits;
	struct obj_query m;
	int rc;

	dtx_commits_decode(in->body, in->body_len, &commits);
	codec_rd_init(&rd, commits.rest, commits.rest_len);
	codec_rd_uuid(&rd, pool);
	codec_rd_uuid(&rd, uuid);
	rc = rd.err != 0 ? -DER_PROTO : obj_query_decode(rd.p, codec_rd_left(&rd), &m);
	if (rc == 0 && (m.head.epoch == 0 || m.head.epoch >= OBJ_EPOCH_NOW))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = obj_member_begin(svc, in, pool, uuid, &m.head, &cont);
	if (rc == 0)
		rc = dtx_told(svc->dtx, cont, commits.refs, commits.nr);
	if (rc == 0)
		(void)obj_dir_pause(svc, cont, &m.head);
	if (rc == 0 && m.punches)
		rc = obj_span_punch(svc, cont, &m);
	/* The fence would not wait for an update above its epoch. */
	if (rc == 0 && m.revoke != 0 && obj_groups_revoke(svc, &m.head, m.revoke) > m.head.epoch)
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = obj_fence_here(svc, cont, &m.head, named(&m.dkey), named(&m.akey));
	/* By a newer map an attempt may have been committed without the one who asks. */
	if (rc == 0 && cont->pool->map_ver != in->map_ver)
		rc = -DER_AGAIN;
	obj_finish(svc, in, cont, rc, NULL);
}

/* --- the member that needs it --- */

struct fence {
	struct obj_svc *svc;
	struct cont_shard *cont;
	struct obj_query m;
	uint32_t map_ver;
	uint64_t deadline_ns;
	/* Not 0: the fence precedes an update with these participants, which put up their own. It
	 * carries the waiting commits, like a prepare request. */
	uint32_t parts;
};

struct post {
	const struct fence *f;
	const struct place_shard *member;
	bool sent;
};

static int co_fn
post_send(const struct post *p, struct rpc_peer *peer)
{
	const struct fence *f = p->f;
	struct obj_query m = f->m;
	struct iovec pieces[2], *body = pieces + 1;
	struct dtx_prepare request = {.call = {
					  .opc = OPC_OBJ_FENCE,
					  .map_ver = f->map_ver,
					  .hlc = f->svc->hlc.last,
					  .body = body,
					  .body_nr = 1,
					  .deadline_ns = f->deadline_ns,
				      }};
	const uint32_t target_id = p->member->target_id;
	struct codec_wr w;
	int rc;

	m.head.shard = p->member->shard;
	codec_wr_init(&w, RPC_INLINE_MAX);
	codec_wr_uuid(&w, f->cont->pool->uuid);
	codec_wr_uuid(&w, f->cont->uuid);
	obj_query_encode(&w, &m);
	*body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	rc = codec_wr_err(&w);
	if (rc == 0 && f->parts == 0)
		rc = rpc_call_send(f->svc->dtx->ep, peer, &request.call);
	else if (rc == 0 && (rc = dtx_prepare_start(f->svc->dtx, f->cont, target_id, peer, &request,
						    pieces)) == 0)
		rc = dtx_prepare_wait(f->svc->dtx, f->cont, target_id, &request);
	codec_wr_fini(&w);
	if (rc != 0)
		return rc;
	rc = request.call.status;
	rpc_call_fini(&request.call);
	return rc;
}

static int co_fn
post_run(void *arg)
{
	struct post *p = arg;
	struct rpc_peer *peer;
	int rc = dtx_peer(p->f->svc->dtx, p->f->cont, p->member->target_id, &peer);

	if (rc != 0)
		return rc;
	rc = post_send(p, peer);
	p->sent = true;
	rpc_peer_put(peer);
	/* Its part of the pool cannot be opened: it decides nothing, and commits nothing. */
	return rc == -DER_CSUM ? 0 : rc;
}

static bool
is_participant(const struct fence *f, uint32_t member)
{
	return f->parts != 0 && (f->parts >> member & 1) != 0;
}

/* Does a member with the fence remain, whoever else the class allows to go away? */
static bool
outlasts_losses(const struct fence *f, const struct dtx_group *group, const struct post *posts)
{
	uint32_t fenced_or_away = 0;

	for (uint32_t i = 0; i < group->shape.group_size; i++)
		fenced_or_away += posts[i].sent || !dtx_takes_part(&group->members[i]) ||
				  group->members[i].shard == f->m.head.shard ||
				  is_participant(f, i);
	return fenced_or_away > group->shape.group_size - group->shape.data_nr;
}

/* At all members from `first` on that are not away, but for ourselves. */
static int co_fn
fence_put(struct fence *f, const struct dtx_group *group, uint32_t first)
{
	struct post *posts = mem_calloc(group->shape.group_size, sizeof(*posts));
	struct co_group g;
	int rc = 0, theirs;

	if (posts == NULL)
		return -DER_NOMEM;
	co_group_init(&g);
	for (uint32_t i = first; rc == 0 && i < group->shape.group_size; i++) {
		posts[i] = (struct post){.f = f, .member = &group->members[i]};
		if (dtx_takes_part(posts[i].member) && posts[i].member->shard != f->m.head.shard &&
		    !is_participant(f, i))
			rc = co_group_spawn(&g, post_run, &posts[i]);
	}
	theirs = co_group_join(&g);
	INVARIANT(rc != 0 || theirs != 0 || outlasts_losses(f, group, posts));
	free(posts);
	if (theirs == -DER_INVAL || theirs == -DER_KEY2BIG) /* the object has no such keys */
		return theirs;
	return theirs != 0 || f->cont->pool->map_ver != f->map_ver ? -DER_AGAIN : rc;
}

static int co_fn
fence_run(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	  const struct obj_head *head, const daos_key_t *dkey, const daos_key_t *akey,
	  const struct obj_query *like, uint32_t parts)
{
	struct fence f = {
	    .svc = svc,
	    .cont = cont,
	    .m.head = {.oid = head->oid,
		       .shard = head->shard,
		       .epoch = head->epoch,
		       .dir = head->dir,
		       .client = {head->client[0], head->client[1]},
		       .seq = head->seq},
	    .m.revoke = like->revoke,
	    .m.punches = like->punches,
	    .m.span = like->span,
	    .m.truncation = like->truncation,
	    .map_ver = cont->pool->map_ver,
	    .deadline_ns = xs_now_ns(svc->xs) + FENCE_MS * 1000000ull,
	    .parts = parts,
	};
	struct dtx_group group;
	uint32_t data_nr;
	int rc = dtx_group_of(cont, head->oid, head->shard, &group);

	if (rc == 0)
		rc = dtx_absence_confirm(svc->dtx, cont->pool, f.map_ver,
					 dtx_absence_tolerance(&group));
	if (rc != 0)
		return rc;
	if (dkey != NULL)
		f.m.dkey = *dkey;
	if (akey != NULL)
		f.m.akey = *akey;
	if (in->deadline_ns != 0 && in->deadline_ns < f.deadline_ns)
		f.deadline_ns = in->deadline_ns;
	data_nr = group.shape.parity_nr > 0 ? group.shape.data_nr : 0;
	return fence_put(&f, &group, head->shard - group.first < data_nr ? data_nr : 0);
}

int co_fn
obj_fence(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	  const struct obj_head *head, const daos_key_t *dkey, const daos_key_t *akey)
{
	return fence_run(svc, in, cont, head, dkey, akey, &(struct obj_query){0}, 0);
}

int co_fn
obj_fence_others(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		 const struct obj_head *head, const daos_key_t *dkey, const daos_key_t *akey,
		 uint32_t parts)
{
	return fence_run(svc, in, cont, head, dkey, akey, &(struct obj_query){0}, parts);
}

int co_fn
obj_fence_revoking(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		   const struct obj_head *head, uint64_t proof)
{
	return fence_run(svc, in, cont, head, NULL, NULL, &(struct obj_query){.revoke = proof}, 0);
}

int co_fn
obj_fence_punching(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		   const struct obj_query *m)
{
	struct obj_head head = m->head;
	const int rc = obj_epoch_next(svc, &head.epoch);

	return rc != 0 ? rc : fence_run(svc, in, cont, &head, NULL, NULL, m, 0);
}

int co_fn
obj_read_begin(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	       struct obj_head *head, const daos_key_t *dkey, const daos_key_t *akey)
{
	int rc = obj_read_now(svc, head);

	if (rc == 0 && head->waits_since_ns != 0 && dkey != NULL)
		obj_precedence_reserve(svc, cont, head, dkey);
	if (rc == 0 && head->dir.widener != 0)
		rc = cont_cap_may_write(svc->conts, head->cap_id) ? obj_dir_pause(svc, cont, head)
								  : -DER_NO_PERM;
	if (rc == 0 && head->view && obj_read_fixed(head) && cont_snaps_view(cont, head->epoch))
		svc->ops->wrote(svc->ops_arg, cont); /* so that aggregation looks after it */
	/* Up to a snapshot everything is decided, everywhere. */
	if (rc != 0 || !obj_read_fixed(head) || !dtx_redundant(head->oid) ||
	    head->epoch <= cont_snaps_newest(cont))
		return rc;
	return obj_fence(svc, in, cont, head, dkey, akey);
}
