/*
 * Handles OPC_OBJ_RESET, which deletes what is left of lost groups so that they can serve again.
 * The members of such a group disagree. A punch would keep the old versions for snapshots, where no
 * rebuild could compute them, so the shards are deleted with all their history. Only shards with
 * directory entries stay, and merge.c makes those agree.
 */
#include "server/object/loss/reset.h"

#include <assert.h>
#include <string.h>

#include <daos_errno.h>

#include "proto/object/obj_groups.h"
#include "proto/object/reset_defs.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"
#include "server/object/loss/merge.h"
#include "server/object/obj_internal.h"
#include "server/dtx/move.h"

enum { PAGE_NR = 256 }; /* shards that one request looks at */

struct page {
	struct cont_shard *cont;
	struct codec_wr *reply;
	uint32_t scopes, map_ver;
	uint32_t seen_nr, nr;
	struct vos_oid lost[PAGE_NR];
};

static bool
is_lost(const struct page *p, const struct vos_oid *oid)
{
	struct dtx_group group;
	uint32_t member;

	return (p->scopes >> reset_scope_of(oid->id) & 1) != 0 &&
	       !loss_is_program_object(p->cont, oid->id) &&
	       move_group_now(p->cont, oid, &group, &member) == 0 &&
	       loss_group_is_lost(p->cont, oid->id, group.first + member);
}

/* Check that the request has this target's map, and that the losses are known and accepted. A reset
 * ends with a new map, so a late request cannot delete what was written after it. */
static int
map_check(const struct page *p)
{
	if (p->map_ver < p->cont->pool->map_ver)
		return -DER_STALE;
	if (p->map_ver > p->cont->pool->map_ver || !loss_all_known(p->cont))
		return -DER_AGAIN;
	return loss_is_unaccepted(p->cont) ? -DER_RF : 0;
}

static int
intent_count(const struct vos_dtx_info *info, void *arg)
{
	struct page *p = arg;

	for (uint32_t i = 0; i < info->key_nr; i++)
		p->nr += is_lost(p, &info->keys[i].oid);
	return p->nr > 0;
}

static int
shard_add(const struct vos_change *ch, void *arg)
{
	struct page *p = arg;

	if (p->seen_nr++ == PAGE_NR)
		return 1;
	if (is_lost(p, &ch->oid))
		p->lost[p->nr++] = ch->oid;
	return 0;
}

static bool
may_stay(const struct vos_oid *oid)
{
	return oid->shard != OBJ_SHARD_GROUPS && reset_keeps_remains(oid->id);
}

static int co_fn
shard_reset(const struct page *p, struct vos_cont *vos, const struct vos_oid *oid)
{
	int rc;

	if (may_stay(oid) && (rc = vos_obj_check(vos, oid)) != -DER_CSUM)
		return rc ?: map_check(p) ?: merge_announce(p->cont, oid, p->reply);
	co_mutex_lock(&p->cont->opening); /* it keeps aggregation out */
	rc = map_check(p);
	if (rc == 0)
		rc = vos_obj_drop(vos, oid);
	co_mutex_unlock(&p->cont->opening);
	return rc;
}

static int co_fn
page_reset(struct obj_svc *svc, struct page *p, struct vos_cont *vos, struct vos_anchor *anchor)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes all = {.kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .order = &blind};
	int rc =
	    vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &(struct vos_dtx_id){{0}}, intent_count, p);

	if (rc == 0 && p->nr > 0) { /* a later commit would bring a shard back */
		dtx_intents_there(svc->dtx, p->cont);
		return -DER_AGAIN;
	}
	if (rc == 0)
		rc = vos_changes(vos, &all, anchor, shard_add, p);
	for (uint32_t i = 0; rc == 0 && i < p->nr; i++)
		rc = shard_reset(p, vos, &p->lost[i]);
	return rc;
}

static int co_fn
serve(struct obj_svc *svc, const struct obj_query *m, struct page *p, struct codec_wr *reply)
{
	const struct vos_oid step = {.id = m->head.oid, .shard = m->head.shard};
	const bool merges = m->query_flags == RESET_MERGE;
	struct vos_cont *vos = NULL;
	struct vos_anchor anchor;
	uint64_t epoch = 0;
	int rc = map_check(p);

	static_assert(sizeof(anchor) == OBJ_ANCHOR_BYTES, "the position is an anchor");
	if ((m->query_flags > RESET_ALL && !merges) || m->dkey.iov_len != sizeof(anchor))
		return -DER_INVAL;
	memcpy(&anchor, m->dkey.iov_buf, sizeof(anchor));
	p->scopes = merges ? RESET_ALL : m->query_flags;
	p->reply = reply;
	if (rc == 0 && merges)
		rc = may_stay(&step) && is_lost(p, &step)
			 ? merge_step(svc->dtx, p->cont, &step, reply)
			 : -DER_INVAL;
	else if (rc == 0 && p->scopes != 0)
		rc = cont_vos(p->cont, false, &vos);
	if (rc == 0 && vos != NULL)
		rc = page_reset(svc, p, vos, &anchor);
	if (rc == 0)
		rc = obj_epoch_next(svc, &epoch);
	codec_wr_bytes(reply, &anchor, sizeof(anchor));
	codec_wr_u64(reply, epoch);
	codec_wr_bool(reply, vos == NULL || anchor.state == VOS_ANCHOR_END);
	return rc != 0 ? rc : codec_wr_err(reply);
}

void co_fn
obj_reset_handle(struct rpc_in *in, void *arg)
{
	struct page p = {.map_ver = in->map_ver};
	struct obj_svc *svc = arg;
	struct codec_wr reply;
	struct obj_query m;
	int rc = obj_query_decode(in->body, in->body_len, &m);

	codec_wr_init(&reply, RPC_INLINE_MAX);
	if (rc == 0)
		rc = obj_begin_cont(svc, in, &m.head, CAP_WRITE, &p.cont);
	if (rc == 0)
		rc = serve(svc, &m, &p, &reply);
	obj_finish(svc, in, p.cont, rc, &reply);
	codec_wr_fini(&reply);
}
