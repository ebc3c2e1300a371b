/*
 * What an erasure-coded object has while nobody with parity is there.
 *
 * Parity members know of everything in an object; a data member knows the records that it keeps,
 * and the keys above them. So when all with parity are away, the client turns to a data member,
 * which asks the others: a listing is theirs, from the same position on, merged in the order that
 * all of them have; what exists is what any of them has. That needs all data members, which are
 * there, for no more than p members of a group may be missing.
 *
 * Conditions of a change at epoch E are looked at as of E - 1, as reads that keep everything later
 * above it (obj_read_order()): the members' own part in that very change comes at E.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/code_probe.h"
#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/obj_list.h"

/* What one data member has to say. */
struct source {
	struct joint *j;
	uint32_t shard;
	uint32_t target_id;
	bool self;
	struct rpc_call call;
	struct obj_scratch scratch;
	struct list_out own; /* self */
	struct obj_list_rep rep;
	uint32_t at; /* first entry that is not taken yet */
};

struct joint {
	struct obj_svc *svc;
	const struct rpc_in *in;
	struct cont_shard *cont;
	const struct obj_list *m;
	struct vos_list list;
	daos_key_t after; /* begin behind this key, if there is one; a copy */
	struct source *sources;
	uint32_t nr;
};

bool
obj_joint_needed(const struct cont_shard *cont, const struct obj_head *head)
{
	struct ec_layout ec;

	return obj_is_ec(head->oid) && obj_ec_layout(cont, head->oid, &ec) == 0 &&
	       !ec_is_parity(&ec, head->shard % (ec.k + ec.p));
}

/* --- asking --- */

static int co_fn
source_send(struct source *s, struct rpc_peer *peer)
{
	const struct joint *j = s->j;
	struct obj_list m = *j->m;
	struct codec_wr w;
	struct iovec body;
	int rc;

	m.head =
	    (struct obj_head){.oid = j->m->head.oid, .shard = s->shard, .epoch = j->m->head.epoch};
	m.want_set = false;
	m.max_bytes = RPC_INLINE_MAX; /* a key that the client has no room for is merged, too */
	codec_wr_init(&w, RPC_INLINE_MAX);
	codec_wr_uuid(&w, j->cont->pool->uuid);
	codec_wr_uuid(&w, j->cont->uuid);
	codec_wr_u32(&w, (uint32_t)j->after.iov_len);
	codec_wr_bytes(&w, j->after.iov_buf, j->after.iov_len);
	obj_list_encode(&w, &m);
	rc = codec_wr_err(&w);
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	s->call = (struct rpc_call){
	    .opc = OPC_OBJ_COPY_LIST,
	    .map_ver = j->cont->pool->map_ver,
	    .hlc = j->svc->hlc.last,
	    .body = &body,
	    .body_nr = 1,
	    .deadline_ns = j->in->deadline_ns,
	};
	if (rc == 0)
		rc = rpc_call_send(j->svc->dtx->ep, peer, &s->call);
	codec_wr_fini(&w);
	return rc != 0 ? rc : s->call.status;
}

static int co_fn
source_run(void *arg)
{
	struct source *s = arg;
	struct joint *j = s->j;
	struct rpc_peer *peer;
	int rc;

	if (s->self) {
		struct obj_list m = *j->m;

		m.want_set = false;
		m.max_bytes = RPC_INLINE_MAX;
		list_out_init(&s->own, &m);
		rc = obj_list_here(j->svc, j->in, j->cont, &m, &j->after, &s->own);
		s->rep = s->own.rep;
		return rc;
	}
	rc = dtx_peer(j->svc->dtx, j->cont, s->target_id, &peer);
	if (rc != 0)
		return rc;
	rc = source_send(s, peer);
	rpc_peer_put(peer);
	CODE_PROBE("joint-listing-meets-failed-device", rc == -DER_IO);
	/* The devices of that member have failed: nothing final for our client. */
	if (rc == -DER_IO)
		return -DER_AGAIN;
	if (rc == 0)
		rc = obj_list_rep_decode(s->call.reply, s->call.reply_len, j->m->kind, &s->scratch,
					 &s->rep);
	return rc;
}

static int
sources_find(struct joint *j)
{
	struct dtx_group group;
	int rc = dtx_group_of(j->cont, j->m->head.oid, j->m->head.shard, &group);

	if (rc != 0)
		return rc;
	j->nr = group.shape.data_nr;
	j->sources = mem_calloc(j->nr, sizeof(*j->sources));
	if (j->sources == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < j->nr; i++) {
		const struct place_shard *member = &group.members[i];

		j->sources[i].j = j;
		j->sources[i].shard = member->shard;
		j->sources[i].target_id = member->target_id;
		j->sources[i].self = member->shard == j->m->head.shard;
		obj_scratch_init(&j->sources[i].scratch);
		if (member->absent)
			rc = -DER_AGAIN;
	}
	return rc;
}

static int co_fn
sources_ask(struct joint *j)
{
	struct co_group g;
	int rc = 0, rc2;

	co_group_init(&g);
	for (uint32_t i = 0; rc == 0 && i < j->nr; i++)
		rc = co_group_spawn(&g, source_run, &j->sources[i]);
	rc2 = co_group_join(&g);
	return rc != 0 ? rc : rc2;
}

static void
sources_end(struct joint *j)
{
	for (uint32_t i = 0; j->sources != NULL && i < j->nr; i++) {
		struct source *s = &j->sources[i];

		rpc_call_fini(&s->call);
		obj_scratch_fini(&s->scratch);
		list_out_fini(&s->own);
	}
	free(j->sources);
	free(j->after.iov_buf);
}

/* --- merging --- */

/* Does the entry of a come before that of b? */
static bool
comes_first(const struct joint *j, const struct source *a, const struct source *b)
{
	if (j->m->kind < OBJ_LIST_RECX)
		return vos_list_cmp(&j->list, &a->rep.keys[a->at], &b->rep.keys[b->at]) < 0;
	if (j->m->kind == OBJ_LIST_SINGLE)
		return false;
	return j->m->descending ? a->rep.recxs[a->at].rx_idx > b->rep.recxs[b->at].rx_idx
				: a->rep.recxs[a->at].rx_idx < b->rep.recxs[b->at].rx_idx;
}

/* Who has the next entry; NULL: nobody, or who might have it has said only what comes before. */
static struct source *
next_source(const struct joint *j, bool *ret_eof)
{
	struct source *best = NULL;

	*ret_eof = true;
	for (uint32_t i = 0; i < j->nr; i++) {
		struct source *s = &j->sources[i];

		if (s->at < s->rep.nr) {
			if (best == NULL || comes_first(j, s, best))
				best = s;
		} else if (!s->rep.eof) {
			*ret_eof = false;
			return NULL;
		}
	}
	*ret_eof = best == NULL;
	return best;
}

/* Keys may be on several members. */
static int
merge_keys(struct joint *j, struct list_out *out, struct vos_anchor *anchor)
{
	const daos_key_t *last = NULL;
	struct source *s;
	bool eof;
	int rc = 0;

	while ((s = next_source(j, &eof)) != NULL) {
		const daos_key_t *key = &s->rep.keys[s->at];
		struct vos_entry e = {.key = key->iov_buf, .key_len = (uint32_t)key->iov_len};

		rc = list_out_add(&e, out);
		if (rc != 0)
			break;
		last = key;
		for (uint32_t i = 0; i < j->nr; i++) {
			struct source *o = &j->sources[i];

			if (o->at < o->rep.nr &&
			    vos_list_cmp(&j->list, &o->rep.keys[o->at], key) == 0)
				o->at++;
		}
	}
	if (rc < 0)
		return rc;
	if (eof && s == NULL) {
		*anchor = (struct vos_anchor){.state = 2};
	} else if (last != NULL) {
		struct vos_cont *vos;

		rc = cont_vos(j->cont, true, &vos);
		if (rc == 0)
			rc = vos_anchor_behind(vos, &j->list, last, anchor);
		return rc;
	}
	return 0;
}

static bool
joins(const struct vos_entry *a, const struct vos_entry *b, bool descending)
{
	const daos_recx_t *lo = descending ? &b->recx : &a->recx;
	const daos_recx_t *hi = descending ? &a->recx : &b->recx;

	return a->epoch == b->epoch && a->rec_size == b->rec_size &&
	       lo->rx_idx + lo->rx_nr == hi->rx_idx;
}

/* Every record is on one member. Cells of one update that lie side by side are one extent. */
static int
merge_extents(struct joint *j, struct list_out *out, struct vos_anchor *anchor)
{
	bool down = j->m->descending, eof;
	struct vos_entry e = {0};
	struct source *s;
	int rc = 0;

	do {
		struct vos_entry next = {0};

		s = next_source(j, &eof);
		if (s != NULL) {
			next.recx = s->rep.recxs[s->at];
			next.rec_size = s->rep.rec_sizes[s->at];
			next.epoch = s->rep.epochs[s->at++];
			if (e.recx.rx_nr > 0 && joins(&e, &next, down)) {
				e.recx.rx_nr += next.recx.rx_nr;
				if (down)
					e.recx.rx_idx = next.recx.rx_idx;
				continue;
			}
		}
		if (e.recx.rx_nr > 0) {
			rc = list_out_add(&e, out);
			if (rc != 0)
				return rc < 0 ? rc : 0;
			vos_anchor_set_u64(anchor,
					   down ? e.recx.rx_idx : e.recx.rx_idx + e.recx.rx_nr);
		}
		e = next;
	} while (s != NULL);
	if (eof)
		*anchor = (struct vos_anchor){.state = 2};
	return 0;
}

/* One data member knows; others may still have a part of an older one. */
static int
merge_single(struct joint *j, const struct ec_layout *ec, struct list_out *out,
	     struct vos_anchor *anchor)
{
	const daos_key_t *dkey = &j->m->dkey;
	const struct source *s =
	    &j->sources[ec_single_member(j->m->head.oid, ec, dkey->iov_buf, dkey->iov_len)];
	int rc = 0;

	if (s->rep.nr > 0) {
		struct vos_entry e = {.rec_size = s->rep.rec_sizes[s->at],
				      .epoch = s->rep.epochs[s->at]};

		rc = list_out_add(&e, out);
	}
	*anchor = (struct vos_anchor){.state = 2};
	return rc < 0 ? rc : 0;
}

int co_fn
obj_joint_list(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	       const struct obj_list *m, struct list_out *out)
{
	struct joint j = {.svc = svc, .in = in, .cont = cont, .m = m, .list = obj_list_of(m)};
	struct vos_anchor anchor;
	struct vos_cont *vos;
	struct ec_layout ec;
	int rc;

	memcpy(&anchor, m->anchor, sizeof(anchor));
	rc = obj_ec_layout(cont, m->head.oid, &ec);
	if (rc == 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0 && m->kind < OBJ_LIST_RECX)
		rc = vos_anchor_long_key(vos, &j.list, &anchor, &j.after);
	if (rc == 0)
		rc = sources_find(&j);
	if (rc == 0)
		rc = sources_ask(&j);
	if (rc == 0)
		rc = m->kind < OBJ_LIST_RECX    ? merge_keys(&j, out, &anchor)
		     : m->kind == OBJ_LIST_RECX ? merge_extents(&j, out, &anchor)
						: merge_single(&j, &ec, out, &anchor);
	sources_end(&j);
	svc->stats.joint_nr += rc == 0;
	list_out_end(out, &anchor);
	return rc;
}

/* --- conditions --- */

/* A question, whose epoch is fixed; what is asked for beneath `head`. */
struct question {
	struct obj_svc *svc;
	const struct rpc_in *in;
	struct cont_shard *cont;
	struct obj_head head;
};

static int co_fn
any(const struct question *q, uint8_t kind, const daos_key_t *dkey, const daos_key_t *akey,
    bool *ret_any)
{
	struct obj_list m = {
	    .head = q->head, .kind = kind, .max_nr = 1, .max_bytes = RPC_INLINE_MAX};
	struct list_out out;
	int rc;

	if (dkey != NULL)
		m.dkey = *dkey;
	if (akey != NULL)
		m.akey = *akey;
	list_out_init(&out, &m);
	rc = obj_joint_list(q->svc, q->in, q->cont, &m, &out);
	*ret_any = out.rep.nr > 0;
	list_out_fini(&out);
	return rc;
}

/* Is there anything beneath these keys? dkey NULL: in the object; akey NULL: beneath the dkey. */
static int co_fn
exists(const struct question *q, const daos_key_t *dkey, const daos_key_t *akey, bool *ret_exists)
{
	uint8_t kind = dkey == NULL ? OBJ_LIST_DKEY : akey == NULL ? OBJ_LIST_AKEY : OBJ_LIST_RECX;
	int rc = any(q, kind, dkey, akey, ret_exists);

	if (rc == 0 && akey != NULL && !*ret_exists)
		rc = any(q, OBJ_LIST_SINGLE, dkey, akey, ret_exists);
	return rc;
}

static int co_fn
holds(const struct question *q, const daos_key_t *dkey, const daos_key_t *akey, uint64_t flags,
      uint64_t absent, uint64_t present)
{
	bool there;
	int rc;

	if ((flags & (absent | present)) == 0)
		return 0;
	rc = exists(q, dkey, akey, &there);
	if (rc != 0)
		return rc;
	return there && (flags & absent)     ? -DER_EXIST
	       : !there && (flags & present) ? -DER_NONEXIST
					     : 0;
}

static struct question
question_of(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	    const struct obj_head *head, uint64_t epoch)
{
	return (struct question){
	    .svc = svc,
	    .in = in,
	    .cont = cont,
	    .head = {.oid = head->oid, .shard = head->shard, .epoch = epoch},
	};
}

int co_fn
obj_joint_holds(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		const struct obj_rw *m, uint64_t epoch)
{
	struct question q = question_of(svc, in, cont, &m->head, epoch);
	uint64_t flags = m->head.flags;
	int rc = holds(&q, &m->dkey, NULL, flags, DAOS_COND_DKEY_INSERT,
		       DAOS_COND_DKEY_UPDATE | DAOS_COND_DKEY_FETCH);

	for (uint32_t i = 0; rc == 0 && i < m->iod_nr; i++)
		rc = holds(&q, &m->dkey, &m->iods[i].iod_name,
			   flags & DAOS_COND_PER_AKEY ? m->iods[i].iod_flags : flags,
			   DAOS_COND_AKEY_INSERT, DAOS_COND_AKEY_UPDATE | DAOS_COND_AKEY_FETCH);
	return rc;
}

int co_fn
obj_joint_punchable(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		    const struct obj_punch *m, uint64_t epoch)
{
	struct question q = question_of(svc, in, cont, &m->head, epoch);
	const daos_key_t *dkey = m->has_dkey ? &m->dkey : NULL;
	uint64_t flags = m->head.flags;
	int rc = 0;

	if (m->akey_nr == 0)
		return holds(&q, dkey, NULL, flags, 0, DAOS_COND_PUNCH);
	for (uint32_t i = 0; rc == 0 && i < m->akey_nr; i++)
		rc = holds(&q, dkey, &m->akeys[i], flags, 0, DAOS_COND_PUNCH);
	return rc;
}
