/*
 * The client's half of summaries and append locks. A summary is a record in an array's home group
 * of the other groups that the array uses. server/object/wide/README.md has the protocol.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include "base/err.h"
#include "base/time_units.h"
#include "client/object/obj_internal.h"
#include "client/object/obj_truncate.h"
#include "proto/feature.h"
#include "proto/object/mark_defs.h"
#include "proto/opcodes.h"

enum { UNLOCK_MS = 1000, BUSY_PAUSE_MIN_MS = 2, BUSY_PAUSE_MAX_MS = 2000 };

bool
obj_has_summary(const struct obj *obj)
{
	return obj->cont->summaries && obj->shape.group_nr > 1 && summary_possible(obj->oid);
}

/* Prepare a request to the leader of the summary. The summary object has the same home group and
 * leader as its array, so the array's handle finds it. */
static struct obj_rpc
leader_rpc(struct op *op, struct obj *obj, uint32_t opc)
{
	return (struct obj_rpc){
	    .op = op, .obj = obj, .group = obj_group_at(obj, 0), .opc = opc, .change = true};
}

/* --- changing a summary --- */

struct change {
	struct obj_rpc rpc;
	struct summary_req m;
	struct summary *summary;
	uint32_t attempt_nr;
};

static int
change_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct change *c = container_of(r, struct change, rpc);

	c->m.head = *head;
	c->m.head.oid = summary_oid(head->oid);
	c->m.want_truncated = obj_has_append(r->obj);
	c->attempt_nr++;
	summary_req_encode(w, &c->m);
	return 0;
}

static int
change_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct change *c = container_of(r, struct change, rpc);
	int rc = status != 0 ? status : summary_rep_decode(buf, len, c->summary);

	return rc != 0 ? rc : obj_groups_take(r->obj, &c->summary->set, &(struct obj_groups){0});
}

static int co_fn
change_run(struct op *op, struct obj *obj, struct summary_req m, struct summary *ret_summary)
{
	struct change c = {
	    .rpc = leader_rpc(op, obj, OPC_OBJ_SUMMARY), .m = m, .summary = ret_summary};
	struct op_ident ident;
	int rc;

	c.rpc.with_cap = true;
	c.rpc.build = change_build;
	c.rpc.reply = change_reply;
	c.rpc.ident = &ident;
	op_ident_begin(op, &ident);
	rc = obj_rpc_run(&c.rpc);
	/* The last attempt may have found nothing to do, while a member holds an earlier one. */
	ident.open |= c.attempt_nr > 1;
	op_ident_end(op, &ident);
	return rc;
}

static int co_fn
removal_run(struct op *op, struct obj *obj, struct summary_req m, struct summary *ret_summary)
{
	struct obj_full full = {.cont = obj->cont};
	int rc;

	do
		rc = change_run(op, obj, m, ret_summary);
	while (obj_full_again(op, &full, rc));
	return rc;
}

int co_fn
obj_summary_close(struct op *op, struct obj *obj, struct summary *ret_summary)
{
	/* If a writer has opened it again, all used groups are still named, and the drop fails. */
	return removal_run(op, obj, (struct summary_req){.verb = SUMMARY_CLOSE}, ret_summary);
}

int co_fn
obj_summary_drop(struct op *op, struct obj *obj, uint64_t generation)
{
	const struct summary_req m = {.verb = SUMMARY_DROP, .generation = generation};
	struct summary now;
	int rc;

	pthread_mutex_lock(obj->lock);
	obj->summary = (struct summary){0};
	pthread_mutex_unlock(obj->lock);
	do
		rc = removal_run(op, obj, m, &now);
	while (rc == 0 && now.closed && now.generation == generation);
	return rc;
}

/* --- truncations that the servers carry out --- */

/* Without a summary, nothing would keep writers out of the other groups. */
bool
obj_servers_truncate(const struct op *op, const struct obj *obj)
{
	return op->tx == NULL && obj_has_append(obj) &&
	       (obj->shape.group_nr == 1 || obj_has_summary(obj));
}

int co_fn
obj_truncate(struct op *op, struct obj *obj, uint64_t size, uint64_t chunk_cells)
{
	const struct summary_req m = {
	    .verb = SUMMARY_TRUNCATE, .size = size, .chunk_cells = chunk_cells};

	obj_summary_refused(obj, UINT64_MAX);
	return removal_run(op, obj, m, &(struct summary){0});
}

/* --- truncations that have told only the leader of the summary --- */

void
obj_truncated_note(struct obj *obj, uint64_t truncated)
{
	pthread_mutex_lock(obj->lock);
	if (truncated > obj->truncated && truncated != UINT64_MAX)
		obj->truncated = truncated;
	pthread_mutex_unlock(obj->lock);
}

uint64_t
obj_truncated(struct obj *obj)
{
	uint64_t truncated;

	pthread_mutex_lock(obj->lock);
	truncated = obj->truncated;
	pthread_mutex_unlock(obj->lock);
	return truncated;
}

/* Without redundancy, that leader has answered the updates. This confirmation changes nothing. */
int co_fn
obj_truncated_ask(struct op *op, struct obj *obj, uint64_t *ret_truncated)
{
	struct summary summary = {0};
	int rc = 0;

	if (obj_has_append(obj) && obj_has_summary(obj) && obj->shape.group_size > 1)
		rc = change_run(op, obj, (struct summary_req){.verb = SUMMARY_CONFIRM}, &summary);
	*ret_truncated = summary.truncated;
	return rc;
}

/* --- proofs --- */

static void
summary_note(struct obj *obj, const struct summary *summary, uint32_t map_ver)
{
	obj_truncated_note(obj, summary->truncated);
	pthread_mutex_lock(obj->lock);
	if (map_ver > obj->summary_map_ver ||
	    (map_ver == obj->summary_map_ver && summary->generation > obj->summary.generation)) {
		obj->summary = *summary;
		obj->summary_map_ver = map_ver;
	}
	pthread_mutex_unlock(obj->lock);
}

void
obj_summary_refused(struct obj *obj, uint64_t proof)
{
	pthread_mutex_lock(obj->lock);
	if (proof == UINT64_MAX)
		proof = obj->summary.generation;
	if (proof > obj->refused)
		obj->refused = proof;
	pthread_mutex_unlock(obj->lock);
}

static bool
is_proof(const struct summary *summary, const struct summary_req *m)
{
	return summary->generation > m->generation &&
	       summary_covers(summary, m->first, m->last, m->dkey);
}

int co_fn
obj_summary_enter(struct op *op, struct obj *obj, enum summary_verb verb, uint64_t first,
		  uint64_t last, uint64_t *ret_proof)
{
	struct summary_req m = {.verb = verb, .dkey = last};
	uint32_t map_ver = obj_map_ver(obj);
	struct summary summary = {0};

	*ret_proof = 0;
	obj_groups_span(obj, first, last, &m.first, &m.last);
	if (m.last == 0)
		return 0;
	pthread_mutex_lock(obj->lock);
	if (obj->summary_map_ver == map_ver)
		summary = obj->summary;
	m.generation = obj->refused;
	pthread_mutex_unlock(obj->lock);
	while (!is_proof(&summary, &m)) {
		int rc = change_run(op, obj, m, &summary);

		if (rc != 0)
			return rc;
		if (is_proof(&summary, &m))
			summary_note(obj, &summary, map_ver);
	}
	*ret_proof = summary.generation;
	return 0;
}

int co_fn
obj_will_extend(struct op *op, struct obj *obj, uint64_t first, uint64_t last)
{
	uint64_t proof;

	return obj_has_summary(obj)
		   ? obj_summary_enter(op, obj, SUMMARY_EXTEND, first, last, &proof)
		   : obj_will_write(op, obj, first, last);
}

int co_fn
obj_limit_lower(struct op *op, struct obj *obj, uint64_t dkey)
{
	uint32_t map_ver = obj_map_ver(obj);
	struct summary summary;
	uint64_t lowering, last;
	int rc = change_run(op, obj, (struct summary_req){.verb = SUMMARY_LOWER, .dkey = dkey},
			    &summary);

	if (rc != 0 || summary.lowering == 0 || summary.limit == SUMMARY_NO_LIMIT)
		return rc;
	lowering = summary.lowering;
	rc = obj_query_revoking(op, obj, &summary.set, lowering - 1, &last);
	if (rc == 0 && last <= summary.limit)
		rc = change_run(
		    op, obj, (struct summary_req){.verb = SUMMARY_CONFIRM, .generation = lowering},
		    &summary);
	if (rc == 0 && summary.set.prefix != 0 && !summary.closed)
		summary_note(obj, &summary, map_ver);
	return rc;
}

/* --- reading a summary --- */

/* Fetch the single value of a hidden object. Returns -DER_NONEXIST if there is none. */
static int co_fn
hidden_fetch(struct op *op, struct obj *obj, daos_obj_id_t oid, const char *dkey_name,
	     const char *akey_name, struct iovec iov)
{
	uint64_t size = iov.iov_len;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = size, .iod_nr = 1};
	daos_key_t dkey;
	struct obj_io io = {
	    .dkey = &dkey, .iod_nr = 1, .iods = &iod, .sizes = &size, .iov = &iov, .iov_nr = 1};
	struct obj *own;
	int rc = obj_open_any(obj->cont, oid, DAOS_OO_RO, &own);

	if (rc != 0)
		return rc;
	d_iov_set(&dkey, (void *)dkey_name, strlen(dkey_name));
	d_iov_set(&iod.iod_name, (void *)akey_name, strlen(akey_name));
	rc = obj_fetch(op, own, &io);
	obj_unref(own);
	if (rc != 0 || iod.iod_size == iov.iov_len)
		return rc;
	return iod.iod_size == 0 ? -DER_NONEXIST : -DER_DF_INVAL;
}

int co_fn
obj_summary_fetch(struct op *op, struct obj *obj, struct obj_groups *ret_set)
{
	uint8_t bytes[SUMMARY_BYTES];
	struct summary summary = {0};
	const int rc = hidden_fetch(op, obj, summary_oid(obj->oid), SUMMARY_DKEY, SUMMARY_AKEY,
				    (struct iovec){bytes, sizeof(bytes)})
			   ?: summary_load(bytes, &summary);

	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	*ret_set = summary.set;
	return 0;
}

int co_fn
obj_truncation_exclude(struct op *op, struct obj *obj)
{
	uint8_t bytes[MARK_BYTES];
	const int rc = hidden_fetch(op, obj, mark_oid(obj->oid), MARK_DKEY, MARK_AKEY,
				    (struct iovec){bytes, sizeof(bytes)});

	return rc == -DER_NONEXIST ? 0 : rc ?: -DER_TX_RESTART;
}

/* --- the append lock --- */

struct locking {
	struct obj_rpc rpc;
	struct append_lock_req m;
};

static int
locking_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct locking *l = container_of(r, struct locking, rpc);

	l->m.head = *head;
	l->m.head.oid = summary_oid(head->oid);
	append_lock_req_encode(w, &l->m);
	return 0;
}

static int
locking_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	return status;
}

static int co_fn
locking_run(struct op *op, struct obj *obj, uint64_t owner, uint32_t hold_ms)
{
	struct locking l = {.rpc = leader_rpc(op, obj, OPC_OBJ_APPEND_LOCK),
			    .m = {.owner = owner, .hold_ms = hold_ms}};

	l.rpc.build = locking_build;
	l.rpc.reply = locking_reply;
	return obj_rpc_run(&l.rpc);
}

bool
obj_has_append(const struct obj *obj)
{
	return summary_possible(obj->oid);
}

int co_fn
obj_append_lock(struct op *op, struct obj *obj, uint32_t hold_ms, uint64_t *owner)
{
	struct env *env = xs_env(op->ctx->xs);
	uint64_t own = *owner, pause_ms = BUSY_PAUSE_MIN_MS;
	int rc;

	if (!obj_has_append(obj))
		return 0;
	if (own == 0)
		own = env_rand_below(env, UINT64_MAX) + 1;
	while ((rc = locking_run(op, obj, own, hold_ms)) == -DER_BUSY) {
		rc = op_sleep(op, env_rand_below(env, pause_ms * MS_NS));
		if (rc != 0)
			break;
		if (pause_ms < BUSY_PAUSE_MAX_MS)
			pause_ms *= 4;
	}
	*owner = rc == 0 ? own : 0;
	return rc;
}

/* The lock expires anyway, so this does not wait for a leader that is silent. */
void co_fn
obj_append_unlock(struct op *op, struct obj *obj, uint64_t owner)
{
	const uint64_t deadline_ns = op->deadline_ns;

	if (owner == 0)
		return;
	op->deadline_ns = xs_now_ns(op->ctx->xs) + UNLOCK_MS * MS_NS;
	(void)locking_run(op, obj, owner, 0);
	op->deadline_ns = deadline_ns;
}
