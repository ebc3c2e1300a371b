/*
 * Tells the members of a group that a truncation begins or ends. README.md ("A write beside a
 * truncation") has the protocol.
 *
 * A client does that in queries. For a truncation that is a single punch, the leader does it.
 */
#include <daos_errno.h>

#include "server/object/wide/wide_internal.h"

enum { LOCK_MS = 1000 };

int co_fn
obj_truncation_note(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		    const struct obj_query *m)
{
	const int rc = obj_mark_room_check(cont, m) ?: obj_span_punch(svc, cont, m);

	return rc != 0 || m->truncation == 0 || !dtx_redundant(m->head.oid)
		   ? rc
		   : obj_fence_punching(svc, in, cont, m);
}

/* libdfs sets DAOS_COND_PUNCH when it empties a file that may have readers. It does not set it when
 * it frees a removed file. */
bool
obj_punch_is_truncation(const struct obj_punch *m)
{
	return !m->has_dkey && (m->head.flags & DAOS_COND_PUNCH) != 0 &&
	       summary_possible(m->head.oid) &&
	       (m->groups == OBJ_PUNCH_ALONE || daos_obj_id2grp_nr(m->head.oid) == 1);
}

/* Tell the members that the truncation begins or ends. With OBJ_PUNCH_ALONE only this target notes
 * it, because a writer of an array with several groups hears of it from the leader of the
 * summary. */
static int co_fn
members_tell(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	     const struct obj_punch *m, uint64_t name, struct obj_span span)
{
	const struct obj_query q = {
	    .head = m->head, .punches = true, .span = span, .truncation = name};

	return m->groups == OBJ_PUNCH_ALONE ? obj_span_truncation(svc, cont, &q)
					    : obj_truncation_note(svc, in, cont, &q);
}

static int co_fn
lock_set(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_punch *m,
	 uint64_t name, uint32_t hold_ms)
{
	const struct append_lock_req req = {
	    .head.oid = summary_oid(m->head.oid), .owner = name, .hold_ms = hold_ms};

	return m->groups == OBJ_PUNCH_ALONE ? 0 : obj_append_lock_serve(svc, cont, &req);
}

int co_fn
obj_truncation_enter(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		     const struct obj_punch *m, uint64_t *ret_name)
{
	const uint64_t name = env_rand_below(xs_env(svc->xs), UINT64_MAX) + 1;
	const int rc = lock_set(svc, cont, m, name, LOCK_MS);

	if (rc != 0)
		return rc == -DER_BUSY ? -DER_AGAIN : rc;
	*ret_name = name;
	return members_tell(svc, in, cont, m, name, (struct obj_span){.end = UINT64_MAX});
}

/* A member that misses the end waits for the truncation to expire. */
void co_fn
obj_truncation_leave(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		     const struct obj_punch *m, uint64_t name, bool has_punched)
{
	if (name == 0)
		return;
	(void)members_tell(svc, in, cont, m, name,
			   (struct obj_span){.first = has_punched ? svc->hlc.last : 0});
	(void)lock_set(svc, cont, m, name, 0);
}
