/* Punch and key queries. */
#define LOG_FACILITY "object"

#include <daos_errno.h>

#include "cluster/map/ec_layout.h"
#include "net/rpc/rpc_alive.h"
#include "server/cont/cont_change.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/directory/directory.h"
#include "server/object/wide/wide_internal.h"
#include "server/dtx/move.h"
#include "store/vos/vos_modified.h"

/* --- punch --- */

/* Punch what one request names. */
static int co_fn
punch_vos(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
	  const struct obj_punch *m, struct vos_cont *vos, uint64_t *ret_epoch)
{
	struct vos_conflict conflict = {0};
	struct vos_order order = {.flags = VOS_ORDER_LATE, .conflict = &conflict};
	struct obj_flight flight = {
	    .cont = cont, .head = &m->head, .dkey = m->has_dkey ? &m->dkey : NULL};
	struct vos_oid oid = obj_oid(&m->head);
	struct vos_opid opid_buf;
	int rc;

	rc = rpc_caller_has_left(in) ? -DER_AGAIN : obj_flight_begin(svc, &flight, ret_epoch);
	if (rc != 0)
		return rc;
	rc = obj_flight_wait(svc, &flight);
	if (rc == 0)
		rc = obj_seen_holds(svc, in, cont, &m->head, flight.dkey, *ret_epoch);
	if (rc == 0 && vos == NULL) /* nothing was ever written here */
		rc = (m->head.flags & DAOS_COND_PUNCH) != 0 ? -DER_NONEXIST : 0;
	else if (rc == 0 && obj_dir_stores_time(&m->head, &m->head.note))
		rc = obj_dir_apply(vos, &m->head, *ret_epoch,
				   (struct vos_op){.kind = VOS_OP_PUNCH,
						   .oid = oid,
						   .cond_flags = m->head.flags,
						   .dkey = flight.dkey,
						   .akeys = m->akeys,
						   .akey_nr = m->akey_nr},
				   &order);
	else if (rc == 0)
		rc = vos_punch_ordered(vos, &oid, *ret_epoch, m->head.flags, flight.dkey, m->akeys,
				       m->akey_nr, obj_opid(&m->head, &opid_buf), &order);
	if (rc == 0)
		log_debug(CHANGE_F ": punched, " SHARD_F, CHANGE_P(&m->head, *ret_epoch),
			  SHARD_P(m->head.oid, m->head.shard));
	obj_flight_end(svc, &flight, rc);
	if (rc == -DER_TX_RESTART || rc == -DER_INPROGRESS)
		rc = obj_change_again(svc, cont, &conflict);
	if (rc == -DER_NOSPACE)
		rc = obj_refuse(svc, cont, &m->head, rc, ret_epoch);
	return rc == -DER_ALREADY ? 0 : rc;
}

static int co_fn
punch_run(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
	  const struct obj_punch *m, struct vos_cont *vos, struct obj_punch_rep *rep)
{
	int rc, rc2;

	if (m->groups == OBJ_PUNCH_ALONE && vos != NULL) {
		rep->seen = svc->hlc.last;
		rc = obj_groups_read(vos, &m->head, &rep->set);
		if (rc != 0 || rep->set.prefix != 0)
			return rc;
	}
	if (m->groups == OBJ_PUNCH_MEMBER)
		obj_groups_punched(svc, &m->head);
	rc = punch_vos(svc, in, cont, m, vos, &rep->epoch);
	rep->done = true;
	/* Also of an object that did not exist: its set may. */
	if (m->groups == OBJ_PUNCH_LAST && vos != NULL && (rc == 0 || rc == -DER_NONEXIST)) {
		rc2 = obj_groups_drop(svc, vos, &m->head, m->seen, &rep->set_stays);
		rc = rc2 != 0 ? rc2 : rc;
	}
	return rc;
}

int co_fn
obj_punch_entered(struct obj_svc *svc, struct rpc_in *in, const struct obj_punch *m,
		  struct cont_shard *cont, struct obj_punch_rep *rep)
{
	struct vos_cont *vos;
	uint32_t map_ver;
	int rc;

	if (dtx_redundant(m->head.oid)) {
		struct obj_turn turn;

		rc = obj_lead_enter(svc, in, cont, &turn);
		if (rc != 0)
			return rc;
		rc = obj_punch_lead(svc, in, m, cont, &rep->epoch);
		rep->done = true;
		return obj_lead_leave(svc, in, &turn, rc);
	}
	map_ver = pool_plain_begin(cont->pool);
	rc = cont_vos(cont, false, &vos);
	if (rc == 0)
		rc = punch_run(svc, in, cont, m, vos, rep);
	pool_plain_end(cont->pool, map_ver);
	if (rc == 0 && rep->done && vos != NULL) {
		cont_note_change(cont, m->head.oid);
		svc->ops->wrote(svc->ops_arg, cont);
	}
	return rc;
}

static int co_fn
punch_in_group(struct obj_svc *svc, struct rpc_in *in, const struct obj_punch *m,
	       struct cont_shard *cont, struct obj_punch_rep *rep)
{
	if (m->groups == OBJ_PUNCH_ALONE && summary_possible(m->head.oid)) {
		struct summary summary;
		int rc;

		/* A lost group does not know whether there was a summary. */
		rc = loss_check_access(cont, m->head.oid, m->head.shard);
		if (rc != 0)
			return rc == -DER_DATA_LOSS ? 0 : rc;
		rc = obj_summary_read(svc, in, cont, &m->head, &summary);
		if (rc == -DER_CSUM && dtx_redundant(m->head.oid))
			return -DER_AGAIN; /* for its repair */
		if (rc != 0 || summary.set.prefix != 0)
			return rc;
	}
	/* Before the epoch is chosen, which is thus above those of the updates let in here. */
	if (m->groups == OBJ_PUNCH_REVOKE)
		(void)obj_groups_revoke(svc, &m->head, m->seen);
	return obj_punch_entered(svc, in, m, cont, rep);
}

static int co_fn
punch_serve(struct obj_svc *svc, struct rpc_in *in, const struct obj_punch *m,
	    struct cont_shard **ret_cont, struct obj_punch_rep *rep)
{
	uint64_t truncation = 0;
	int rc;

	obj_changes_only(in, m->has_dkey ? &m->dkey : NULL);
	rc = obj_begin(svc, in, &m->head, CAP_WRITE, ret_cont);
	if (rc == 0 && obj_punch_is_truncation(m))
		rc = obj_truncation_enter(svc, in, *ret_cont, m, &truncation);
	if (rc == 0)
		rc = punch_in_group(svc, in, m, *ret_cont, rep);
	obj_truncation_leave(svc, in, *ret_cont, m, truncation, rep->done && rc != -DER_NONEXIST);
	return rc;
}

void
obj_punch_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_punch_rep rep = {0};
	struct obj_scratch scratch;
	uint8_t buf[128];
	struct codec_wr wr;
	struct obj_punch m;
	int rc;

	obj_scratch_init(&scratch);
	rc = obj_punch_decode(in->body, in->body_len, &scratch, &m);
	if (rc == 0)
		rc = punch_serve(svc, in, &m, &cont, &rep);
	obj_scratch_fini(&scratch);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	obj_punch_rep_encode(&wr, &rep);
	obj_finish(svc, in, cont, rc, &wr);
}

/* --- key query --- */

static int co_fn
summary_tell(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
	     const struct obj_head *head, struct obj_query_rep *rep)
{
	struct summary summary;
	int rc = obj_summary_read(svc, in, cont, head, &summary);

	if (rc != 0)
		return rc;
	rep->set = summary.set;
	rep->limit = summary.lowering == 0 && summary.limit != SUMMARY_NO_LIMIT ? summary.limit : 0;
	return 0;
}

/* Leave out EC aggregation, and the changes after the query's epoch. */
static int co_fn
max_epoch_limit(struct vos_cont *vos, bool coded, struct vos_query *q)
{
	uint64_t modified = UINT64_MAX;
	int rc = coded ? vos_modified_get(vos, &q->oid, &modified) : 0;

	if (modified < q->max_epoch)
		q->max_epoch = modified;
	if (rc != 0 || q->max_epoch <= q->epoch)
		return rc;
	return obj_newest_at(vos, &q->oid, q->epoch, q->order, &q->max_epoch);
}

static int co_fn
query_run(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
	  const struct obj_query *m, struct obj_query_rep *rep)
{
	struct vos_query q = {
	    .oid = obj_oid(&m->head),
	    .epoch = m->head.epoch != 0 ? m->head.epoch : UINT64_MAX,
	    .flags = m->query_flags,
	    .dkey = &m->dkey,
	    .akey = &m->akey,
	    .count_dkeys = m->want_dkey_nr,
	};
	bool coded = obj_is_ec(m->head.oid);
	struct obj_read_order ro;
	struct vos_cont *vos;
	struct ec_layout ec;
	int rc;

	rc = cont_vos(cont, obj_read_fixed(&m->head), &vos);
	if (rc == 0 && coded)
		rc = obj_ec_layout(cont, m->head.oid, &ec);
	rep->seen = svc->hlc.last; /* before the look */
	if (rc == 0 && vos != NULL && m->want_set)
		rc = obj_groups_read(vos, &m->head, &rep->set);
	if (rc != 0 || vos == NULL)
		return rc;
	q.order = obj_read_order(&ro, in, &m->head);
	do {
		if (coded && q.flags != 0)
			rc = obj_ec_query(vos, &ec, &q);
		else
			rc = vos_query_key(vos, &q);
		/* -DER_NONEXIST tells it too */
		if (rc == 0 || rc == -DER_NONEXIST) {
			int rc2 = max_epoch_limit(vos, coded, &q);

			rc = rc2 != 0 ? rc2 : rc;
		}
	} while (obj_read_again(svc, cont, &ro, &rc));
	/* an array that was emptied has a newest change all the same */
	rep->max_epoch = q.max_epoch;
	rep->dkey_nr = q.dkey_nr;
	if (rc == -DER_NONEXIST)
		return 0;
	if (rc != 0)
		return rc;
	rep->dkey = q.found_dkey;
	rep->akey = q.found_akey;
	rep->recx = q.recx;
	rep->found = true;
	return 0;
}

/* A query that revokes proofs reads at an epoch above all that they have let in. */
static int co_fn
query_begin(struct obj_svc *svc, struct rpc_in *in, struct obj_query *m,
	    struct cont_shard **ret_cont)
{
	int rc =
	    obj_begin(svc, in, &m->head,
		      m->revoke != 0 || m->punches ? CAP_READ | CAP_WRITE : CAP_READ, ret_cont);

	if (rc == 0 && m->punches)
		rc = obj_truncation_note(svc, in, *ret_cont, m);
	if (rc != 0)
		return rc;
	/* A truncation finds an update that has been let in, or else makes that begin again. */
	if (m->revoke == 0 && m->truncation != 0 && m->span.end != 0)
		return obj_epoch_next(svc, &m->head.epoch);
	if (m->revoke == 0)
		return obj_read_begin(svc, in, *ret_cont, &m->head,
				      m->dkey.iov_len > 0 ? &m->dkey : NULL, NULL);
	(void)obj_groups_revoke(svc, &m->head, m->revoke);
	rc = obj_epoch_next(svc, &m->head.epoch);
	return rc != 0 || !dtx_redundant(m->head.oid)
		   ? rc
		   : obj_fence_revoking(svc, in, *ret_cont, &m->head, m->revoke);
}

int co_fn
obj_query_admitted(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		   const struct obj_query *m, struct obj_query_rep *rep)
{
	struct obj_query_rep marked = {0};
	int rc = obj_mark_admit_query(svc, cont, m, &marked);

	if (rc == 0 && m->want_summary)
		rc = summary_tell(svc, in, cont, &m->head, rep);
	if (rc == 0)
		rc = obj_read_damaged(svc, cont, &m->head, query_run(svc, in, cont, m, rep));
	if (rc == 0 && marked.set.prefix != 0) {
		marked.max_epoch = rep->max_epoch;
		marked.dkey_nr = marked.dkey;
		*rep = marked;
	} else if (rc == 0) {
		obj_span_query(svc, cont, m, rep);
		svc->stats.query_nr++;
	}
	return rc;
}

void
obj_query_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_query_rep rep = {0};
	uint8_t buf[224];
	struct codec_wr wr;
	struct obj_query m;
	int rc;

	rc = obj_query_decode(in->body, in->body_len, &m);
	if (rc == 0)
		rc = query_begin(svc, in, &m, &cont);
	if (rc == 0)
		rc = obj_query_admitted(svc, in, cont, &m, &rep);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	obj_query_rep_encode(&wr, &rep);
	obj_finish(svc, in, cont, rc, &wr);
}
