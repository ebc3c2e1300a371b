/*
 * Handles the mark of a truncation, which is a stored record of what the truncation still has to
 * remove. This file stores the mark, has cut.c carry it out, and makes the requests and snapshots
 * that meet it wait. README.md ("Truncations") has the protocol.
 *
 * The leader works in the handler of the request that has stored the mark. If that leader fails,
 * the first request that meets the mark has the next leader go on.
 */
#define LOG_FACILITY "object"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "cluster/map/ec_layout.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "server/cont/cont_snaps.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/move.h"
#include "server/object/wide/cut.h"
#include "store/vos/vos_reserve.h"

enum {
	WAIT_MS = 2000, /* a request waits this long; then the client has to ask again */
	/* A transaction waits less, because other targets may have prepared it, and the truncation
	 * has to pass those. */
	TX_WAIT_MS = 50,
	WAITERS_MAX = 512,       /* at most so many on a target; each occupies a handler */
	SNAPSHOT_WAIT_MS = 5000, /* longer than one step of a snapshot */
	CUTS_MAX = 256,
	/* The highest request id under one client id, because targets keep a bit for each. */
	SEQ_MAX = 1 << 20,
	MARKS_AT_ONCE = 64,
};

/* --- the stored mark --- */

static void
keys_init(daos_key_t *dkey, daos_iod_t *iod)
{
	*iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = MARK_BYTES, .iod_nr = 1};
	d_iov_set(dkey, MARK_DKEY, strlen(MARK_DKEY));
	d_iov_set(&iod->iod_name, MARK_AKEY, strlen(MARK_AKEY));
}

static int
fetched_take(const struct vos_fetch *f, struct mark *ret_mark)
{
	uint8_t bytes[MARK_BYTES];
	const struct iovec *iov;
	uint32_t nr;

	if (vos_fetch_size(f, 0) != sizeof(bytes))
		return vos_fetch_size(f, 0) == 0 ? -DER_NONEXIST : -DER_DF_INVAL;
	iov = vos_fetch_iov(f, 0, &nr);
	(void)iov_to_buf(iov, (int)nr, 0, bytes, sizeof(bytes));
	return mark_load(bytes, ret_mark);
}

/* Read the array's mark. This waits for a mark that is undecided, because the next leader may
 * commit that. -DER_NONEXIST: there is none. */
static int co_fn
mark_read(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *array,
	  uint64_t epoch, uint32_t fetch_flags, struct mark *ret_mark)
{
	const struct obj_head head = {.oid = mark_oid(array->oid), .shard = array->shard};
	const struct rpc_in in = {.deadline_ns = xs_now_ns(svc->xs) + WAIT_MS * MS_NS};
	struct obj_read_order ro;
	daos_key_t dkey;
	daos_iod_t iod;
	struct vos_io io = {.oid = obj_oid(&head),
			    .epoch = epoch,
			    .dkey = &dkey,
			    .iods = &iod,
			    .iod_nr = 1,
			    .order = obj_would_order(&ro, &in, 1)};
	struct vos_cont *vos;
	struct vos_fetch *f;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc ?: -DER_NONEXIST;
	keys_init(&dkey, &iod);
	do
		rc = vos_fetch_begin(vos, &io, fetch_flags, &f);
	while (obj_read_again(svc, cont, &ro, &rc));
	if (rc == 0) {
		rc = fetched_take(f, ret_mark);
		vos_fetch_end(f);
	}
	rc = obj_read_damaged(svc, cont, &head, rc);
	/* The client asks again after the repair. */
	return rc == -DER_CSUM && dtx_redundant(head.oid) ? -DER_AGAIN : rc;
}

/* Store the mark. The update has the client's capability and request id, so it is stored once, and
 * never after the client was fenced. */
static int co_fn
mark_write(struct cut *c, struct rpc_in *in, const struct obj_head *head)
{
	struct obj_wide *wide = &c->caller.svc->wide;
	const uint64_t seq_nr = cut_seq_nr(c);
	uint8_t bytes[MARK_BYTES];
	daos_iod_t iod;
	struct obj_rw m = {
	    .head = *head, .iod_nr = 1, .iods = &iod, .inl = bytes, .inl_len = sizeof(bytes)};

	if (wide->cut_seq == 0 || wide->cut_seq > SEQ_MAX || seq_nr > SEQ_MAX) {
		env_rand_fill(xs_env(c->caller.svc->xs), wide->cut_client,
			      sizeof(wide->cut_client));
		wide->cut_seq = 1;
	}
	memcpy(c->mark.client, wide->cut_client, sizeof(c->mark.client));
	c->mark.seq = wide->cut_seq;
	wide->cut_seq += seq_nr;
	m.head.oid = mark_oid(c->oid);
	keys_init(&m.dkey, &iod);
	mark_store(&c->mark, bytes);
	return obj_update_entered(c->caller.svc, in, &m, c->caller.cont, &(uint64_t){0});
}

/* --- the truncations at which this target is working --- */

static struct cut *
cut_find(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid)
{
	struct list *pos;

	list_for_each (pos, &svc->wide.cuts) {
		struct cut *c = list_entry(pos, struct cut, link);

		if (c->caller.cont == cont && c->oid.lo == oid.lo && c->oid.hi == oid.hi)
			return c;
	}
	return NULL;
}

static int
cut_init(struct cut *c, struct obj_svc *svc, struct cont_shard *cont, daos_obj_id_t oid)
{
	*c = (struct cut){.caller = {.svc = svc, .cont = cont, .map_ver = cont->pool->map_ver},
			  .oid = oid,
			  .progress_ns = xs_now_ns(svc->xs)};
	co_waitq_init(&c->ended);
	return oclass_shape(cont->pool->map, daos_obj_id2class(oid), cont->place_flags, &c->shape);
}

static int
cut_enter(struct cut *c)
{
	struct obj_svc *svc = c->caller.svc;

	if (svc->wide.cut_nr == CUTS_MAX)
		return -DER_OVERLOAD_RETRY;
	if (cut_find(svc, c->caller.cont, c->oid) != NULL)
		return -DER_AGAIN;
	c->spare = env_rand_below(xs_env(svc->xs), UINT64_MAX) + 1;
	list_push_back(&svc->wide.cuts, &c->link);
	svc->wide.cut_nr++;
	return 0;
}

static void
cut_leave(struct cut *c, int rc)
{
	c->caller.svc->wide.cut_fail_nr += rc != 0;
	list_del(&c->link);
	c->caller.svc->wide.cut_nr--;
	co_waitq_wake_all(&c->ended);
}

static bool co_fn
is_leader(const struct cut *c, const struct obj_head *array)
{
	struct obj_svc *svc = c->caller.svc;
	struct cont_shard *cont = c->caller.cont;
	struct dtx_group group;
	uint32_t leader = 0;

	if (cont->dead || !svc->ops->may_serve(svc->ops_arg) ||
	    dtx_group_of(cont, c->oid, array->shard, &group) != 0 ||
	    array->shard / c->shape.group_size != place_home_group(c->oid, &c->shape))
		return false;
	if (c->shape.group_size > 1)
		leader = dtx_leader_of(&group, c->oid, NULL, 0, 0);
	return leader != PLACE_NONE && group.members[leader].shard == array->shard &&
	       dtx_is_self(svc->dtx, cont, group.members[leader].target_id);
}

/* Read which groups the array's summary has while it is open, into c->open_set. Nobody opens or
 * closes the summary while this leader is at work. */
static int co_fn
open_set_read(struct cut *c, const struct obj_head *array)
{
	struct obj_svc *svc = c->caller.svc;
	const struct obj_head head = {.oid = summary_oid(c->oid), .shard = array->shard};
	struct rpc_in in = {.deadline_ns = xs_now_ns(svc->xs) + WAIT_MS * MS_NS};
	struct summary summary = {0};
	int rc = 0;

	if (c->mark.size > 0 && c->mark.set.prefix != 0)
		rc = obj_summary_read_decided(svc, &in, c->caller.cont, &head, &summary);
	c->open_set = rc == 0 && !summary.closed ? summary.set : (struct obj_groups){0};
	return rc == -DER_CSUM || rc == -DER_DATA_LOSS ? 0 : rc;
}

/* Carry out the stored mark. Under each new pool map the mark is read again, because another leader
 * may have finished meanwhile. */
static int co_fn
cut_finish(struct cut *c, const struct obj_head *array)
{
	struct cont_shard *cont = c->caller.cont;
	int rc;

	do {
		c->caller.map_ver = cont->pool->map_ver;
		rc = is_leader(c, array)
			 ? mark_read(c->caller.svc, cont, array, DAOS_EPOCH_MAX, 0, &c->mark)
			 : -DER_AGAIN;
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc;
		rc = open_set_read(c, array) ?: cut_run(c);
	} while (rc != 0 && c->caller.map_ver != cont->pool->map_ver);
	if (rc != 0 && rc != -DER_STALE)
		log_every(10000, LOG_LVL_WARN,
			  "array " OID_F ": its truncation cannot end yet, and goes on when the "
			  "array is next used: " ERR_F,
			  OID_P(c->oid), ERR_P(rc));
	return rc == 0 || rc == -DER_NOSPACE ? rc : -DER_AGAIN;
}

/* --- waiting --- */

static void
finish_encode(struct codec_wr *w, const struct obj_head *head, void *arg)
{
	summary_req_encode(w, &(struct summary_req){.head = *head, .verb = SUMMARY_FINISH});
}

/* Wait for the end of a truncation. If that takes too long but it makes progress, the result is
 * -DER_OVERLOAD_RETRY, for which a client waits without a limit. */
static int co_fn
cut_wait(struct obj_svc *svc, struct cut *c, uint64_t wait_ms)
{
	const uint64_t now_ns = xs_now_ns(svc->xs);
	const bool advances = now_ns - c->progress_ns < WAIT_MS * MS_NS;

	if (co_waitq_wait(&c->ended, now_ns + wait_ms * MS_NS) == 0)
		return 0;
	return advances && wait_ms > TX_WAIT_MS ? -DER_OVERLOAD_RETRY : -DER_AGAIN;
}

/* Have the leader go on, and wait for it. After 0, the caller has to look for the mark again. */
static int co_fn
leader_await(struct obj_svc *svc, struct cont_shard *cont, daos_obj_id_t oid, uint64_t wait_ms)
{
	struct cut *running = cut_find(svc, cont, oid), c;
	int rc = cut_init(&c, svc, cont, oid);

	if (rc != 0 || svc->wide.cut_waiter_nr == WAITERS_MAX)
		return rc ?: -DER_AGAIN;
	svc->wide.cut_waiter_nr++;
	if (running != NULL)
		rc = cut_wait(svc, running, wait_ms);
	else
		rc = own_call_send(&c.caller,
				   &(struct own_call){.opc = OPC_OBJ_SUMMARY,
						      .head.oid = summary_oid(oid),
						      .group = place_home_group(oid, &c.shape),
						      .wait_ms = wait_ms,
						      .encode = finish_encode});
	svc->wide.cut_waiter_nr--;
	return rc == 0 || rc == -DER_NOSPACE || rc == -DER_OVERLOAD_RETRY ? rc : -DER_AGAIN;
}

/* Wait until the array has no mark, and then return 0. With -DER_NOSPACE, *ret_mark is the mark
 * that stays. */
static int co_fn
mark_await(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *array,
	   uint64_t wait_ms, struct mark *ret_mark)
{
	enum { LOOKS_MAX = 4 };

	for (int i = 0; i < LOOKS_MAX; i++) {
		int rc = mark_read(svc, cont, array, DAOS_EPOCH_MAX, 0, ret_mark);

		if (rc == 0)
			rc = leader_await(svc, cont, array->oid, wait_ms);
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc;
	}
	return -DER_AGAIN;
}

int co_fn
obj_mark_admit_update(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		      const struct obj_rw *m)
{
	struct mark mark;
	int rc;

	if (oid_is_mark(m->head.oid))
		return -DER_NO_PERM;
	if ((m->rw_flags & (OBJ_RW_PROOF | OBJ_RW_ABANDON)) != 0 || !summary_possible(m->head.oid))
		return 0;
	/* The removal of a mark need not be durable yet: the update follows it in the log. */
	rc = mark_read(svc, cont, &m->head, DAOS_EPOCH_MAX, VOS_FETCH_HINT, &mark);
	if (rc != 0 || m->head.client[0] == mark.client[0]) /* the trim of this truncation */
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = mark_await(svc, cont, &m->head, in->opc == OPC_OBJ_UPDATE ? WAIT_MS : TX_WAIT_MS,
			&mark);
	return rc == -DER_NOSPACE && in->opc == OPC_OBJ_UPDATE
		   ? obj_refuse(svc, cont, &m->head, rc, &(uint64_t){0})
		   : rc;
}

int co_fn
obj_mark_admit_proof(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *array)
{
	struct cut *c = cut_find(svc, cont, array->oid);
	const int rc = c != NULL ? cut_wait(svc, c, WAIT_MS) : 0;

	if (rc != 0 || !summary_possible(array->oid))
		return rc;
	return mark_await(svc, cont, array, WAIT_MS, &(struct mark){0});
}

bool
obj_mark_is_near(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t array)
{
	return cut_find(svc, cont, array) != NULL;
}

int co_fn
obj_mark_admit_query(struct obj_svc *svc, struct cont_shard *cont, const struct obj_query *m,
		     struct obj_query_rep *ret_end)
{
	struct mark mark = {0};
	int rc;

	if (m->dkey.iov_len != 0 || m->punches || m->revoke != 0 || !summary_possible(m->head.oid))
		return 0;
	if (obj_read_fixed(&m->head)) {
		rc = mark_read(svc, cont, &m->head, m->head.epoch, 0, &mark);
		if (rc == 0)
			(void)mark_await(svc, cont, &m->head, WAIT_MS, &mark);
		return rc == 0 ? -DER_TX_RESTART : rc == -DER_NONEXIST ? 0 : rc;
	}
	if (!m->want_summary && daos_obj_id2grp_nr(m->head.oid) > 1)
		return 0;
	rc = mark_await(svc, cont, &m->head, WAIT_MS, &mark);
	if (rc != -DER_NOSPACE || mark.chunk_cells == 0)
		return rc;
	/* Listing a directory must not wait until somebody has made room. */
	*ret_end = (struct obj_query_rep){
	    .found = mark.size > 0,
	    .dkey = mark_kept(&mark),
	    .recx = {.rx_idx = (mark.size - 1) % mark.chunk_cells, .rx_nr = 1},
	    .set = obj_groups_first(1)};
	return 0;
}

/* --- the requests --- */

int co_fn
obj_mark_finish(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *array)
{
	struct cut *running = cut_find(svc, cont, array->oid), c;
	int rc;

	if (running != NULL)
		return cut_wait(svc, running, WAIT_MS / 2);
	rc = cut_init(&c, svc, cont, array->oid) ?: cut_enter(&c);
	if (rc != 0)
		return rc;
	rc = cut_finish(&c, array);
	cut_leave(&c, rc);
	return rc;
}

/* Data that a snapshot keeps gives no space back when it is punched. So with snapshots and little
 * space, the punches might wait for space for ever. */
int
obj_mark_room_check(const struct cont_shard *cont, const struct obj_query *m)
{
	return m->truncation != 0 && m->span.first > 0 && m->span.end != 0 &&
		       summary_possible(m->head.oid) && cont_snaps_newest(cont) != 0 &&
		       vos_pool_reserve_is_scarce(cont->pool->vos)
		   ? -DER_NOSPACE
		   : 0;
}

/* Tell the groups and store the mark. Until the mark is stored, nothing has happened. If the pool
 * map has changed meanwhile, this fails, because another leader may have given proofs. */
static int co_fn
cut_commit(struct cut *c, struct rpc_in *in, const struct summary_req *m)
{
	struct summary summary;
	int rc = obj_summary_read_decided(c->caller.svc, in, c->caller.cont, &m->head, &summary);

	if (rc != 0)
		return rc;
	c->revoke = summary.generation;
	c->mark = (struct mark){.set = summary.set,
				.size = m->size,
				.chunk_cells = m->chunk_cells,
				.name = env_rand_below(xs_env(c->caller.svc->xs), UINT64_MAX) + 1};
	rc = cut_begin(c);
	if (rc == 0 && c->caller.cont->pool->map_ver != c->caller.map_ver)
		rc = -DER_STALE;
	if (rc == 0 && c->mark.last > INT64_MAX) /* its punches would run out of request ids */
		rc = -DER_OVERFLOW;
	if (rc == 0)
		rc = mark_write(c, in, &m->head);
	else if (rc == -DER_NOSPACE)
		rc = obj_refuse(c->caller.svc, c->caller.cont, &m->head, rc, &(uint64_t){0});
	/* A late copy of a request succeeds without an effect. */
	if (rc == 0 && mark_read(c->caller.svc, c->caller.cont, &m->head, DAOS_EPOCH_MAX, 0,
				 &(struct mark){0}) != -DER_NONEXIST)
		return 0;
	c->caller.map_ver = c->caller.cont->pool->map_ver;
	cut_end(c, 0);
	return rc == -DER_STALE && in->map_ver >= c->caller.map_ver ? -DER_AGAIN : rc;
}

/* Return whether a snapshot is being taken, so that no truncation may begin. An abandoned attempt
 * keeps its hold for a minute, so only a recent one counts. An attempt that was only slow meets the
 * new mark, and tries again. */
static bool
awaits_snapshot(struct obj_svc *svc, const struct cont_shard *cont)
{
	const uint64_t asked_ns = cont_snaps_asked_ns(cont);

	return asked_ns != 0 && xs_now_ns(svc->xs) - asked_ns < SNAPSHOT_WAIT_MS * MS_NS;
}

int co_fn
obj_mark_truncate(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		  const struct summary_req *m)
{
	const struct obj_head array = {.oid = summary_array(m->head.oid), .shard = m->head.shard};
	struct cut c;
	int rc = cut_init(&c, svc, cont, array.oid);

	if (rc != 0 || m->head.seq == 0 || !summary_possible(array.oid) ||
	    (c.shape.parity_nr > 0 && m->chunk_cells > EC_PARITY_BIT))
		return -DER_INVAL;
	rc = obj_mark_admit_proof(svc, cont, &array);
	if (rc == 0)
		rc = obj_unless_committed(cont, &m->head, 1);
	if (rc != 1)
		return rc;
	/* A stream of truncations would keep a snapshot from ever being taken. */
	rc = is_leader(&c, &array) && !awaits_snapshot(svc, cont) ? cut_enter(&c) : -DER_AGAIN;
	if (rc != 0)
		return rc;
	rc = mark_read(svc, cont, &array, DAOS_EPOCH_MAX, 0, &c.mark);
	rc = rc == -DER_NONEXIST ? cut_commit(&c, in, m) : rc ?: -DER_AGAIN;
	if (rc == 0) {
		list_del(
		    &((struct obj_frame *)in->priv)->update.link); /* no fence waits for the rest */
		rc = cut_finish(&c, &array);
	}
	cut_leave(&c, rc);
	return rc;
}

/* --- snapshots --- */

struct marks {
	struct obj_svc *svc;
	struct cont_shard *cont;
	struct vos_oid oids[MARKS_AT_ONCE];
	uint32_t nr;
	bool any_counts;
};

static int
marks_add(const struct vos_entry *entry, void *arg)
{
	struct marks *found = arg;

	if (found->nr == MARKS_AT_ONCE)
		return 1;
	if (oid_is_mark(entry->oid.id))
		found->oids[found->nr++] = entry->oid;
	return 0;
}

/* Have the leader finish the truncation of a mark that was found. An outdated copy of a mark is
 * ignored. */
static int co_fn
found_finish(void *arg, uint64_t i)
{
	struct marks *found = arg;
	const struct vos_oid *oid = &found->oids[i];
	struct dtx_svc *dtx = found->svc->dtx;

	if (move_is_stray(dtx, found->cont, oid) ||
	    loss_check_access(found->cont, oid->id, oid->shard) != 0 ||
	    (dtx_redundant(oid->id) && !dtx_is_current(dtx, found->cont, oid->id, oid->shard)))
		return 0;
	found->any_counts = true;
	(void)leader_await(found->svc, found->cont, summary_array(oid->id), WAIT_MS);
	return 0;
}

/* The ids of marks follow those of all other objects. The only prepared transactions left at this
 * epoch are those of outdated copies, whose resync may wait for the snapshot. */
int co_fn
obj_marks_exclude(struct obj_svc *svc, struct cont_shard *cont, uint64_t epoch)
{
	const struct vos_order order = {.flags = VOS_ORDER_IGNORE};
	const struct vos_list list = {.kind = VOS_LIST_OBJ, .epoch = epoch, .order = &order};
	struct marks found = {.svc = svc, .cont = cont};
	struct vos_anchor anchor;
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL || cont->pool->map == NULL)
		return rc == -DER_CSUM ? 0 : rc;
	vos_anchor_after(&anchor, mark_oid((daos_obj_id_t){0}));
	while (rc == 0 && !found.any_counts && anchor.state != VOS_ANCHOR_END) {
		found.nr = 0;
		rc = vos_list(vos, &list, &anchor, marks_add, &found);
		if (rc == 0 && found.nr > 0)
			rc = dtx_know(svc->dtx, cont);
		if (rc == 0)
			rc = own_each(found.nr, MARKS_AT_ONCE, found_finish, &found);
	}
	/* The other members answer for one whose index is damaged. */
	return found.any_counts ? -DER_AGAIN : rc == -DER_CSUM ? 0 : rc;
}
