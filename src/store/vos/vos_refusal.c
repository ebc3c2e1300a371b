/*
 * Attempts that were aborted: a late copy of their prepare is refused.
 *
 * An abort leaves a record in the container's tree. That goes when its client's mark passes, with a
 * later refusal of the same client, or, since the client may never come again, a day after
 * aggregation first saw it.
 *
 * In a full heap everybody is refused all the time. Records of that would take the reserve, and
 * then nothing could be removed or decided any more. So where an abort finds no record to change
 * and no ordinary room, it is noted in memory: by identity, the latest of each slot. A restart
 * forgets these, and no message from before it arrives afterwards.
 */
#define LOG_FACILITY "vos"
#include "store/vos/vos_dtx.h"
#include "store/vos/vos_trim.h"

#include "base/hash.h"

enum { REFUSAL_SLOTS = 4096, EXPIRE_TURN = 16 };

struct vos_refusal {
	uint64_t cont_id;
	struct vos_dtx_ref ref;
};

/* --- in memory --- */

static struct vos_refusal *
slot_of(const struct vos_pool *pool, const struct vos_dtx_id *id)
{
	uint64_t hash = hash_combine(hash_combine(id->client[0], id->client[1]), id->seq);

	return &pool->refusals[hash % REFUSAL_SLOTS];
}

int
vos_refusal_note(struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	struct vos_pool *pool = cont->pool;

	if (pool->refusals == NULL)
		pool->refusals = mem_calloc(REFUSAL_SLOTS, sizeof(*pool->refusals));
	if (pool->refusals == NULL)
		return -DER_NOMEM;
	*slot_of(pool, &ref->id) = (struct vos_refusal){.cont_id = cont->id, .ref = *ref};
	return 0;
}

int
vos_refusal_find(const struct vos_cont *cont, const struct vos_dtx_id *id, struct vos_dtx_df *df)
{
	const struct vos_refusal *r = cont->pool->refusals != NULL ? slot_of(cont->pool, id) : NULL;
	int rc;

	if (r == NULL || r->cont_id != cont->id || vos_dtx_id_cmp(&r->ref.id, id) != 0)
		return 0;
	/* a later attempt may have been committed */
	rc = vos_opid_known(cont, id->client, id->seq);
	if (rc != 0)
		return rc == -DER_ALREADY || rc == -DER_STALE ? 0 : rc;
	*df = (struct vos_dtx_df){
	    .map_ver = r->ref.map_ver,
	    .attempt = r->ref.attempt,
	    .state = VOS_DTX_ABORTED,
	};
	return 0;
}

/* --- in the tree --- */

/* The first record behind pos, which follows. -DER_NONEXIST: there is none. */
static int
record_next(const struct vos_tx *t, uint8_t pos[VOS_DTX_KEY], struct vos_dtx_df *ret_df)
{
	struct btree_key key = btree_key_buf(pos, VOS_DTX_KEY), have;
	struct btree_cursor cur;
	uint64_t val;
	int rc;

	btree_cursor_init(&cur, vos_dtx_tree(t->cont));
	rc = btree_seek(&cur, BTREE_GT, &key);
	if (rc == 0)
		rc = btree_cursor_get(&cur, &have, &val);
	if (rc == 0 && (have.len != VOS_DTX_KEY || memcmp(have.buf, pos, VOS_DTX_KEY) <= 0))
		rc = -DER_CSUM;
	if (rc == 0) {
		memcpy(pos, have.buf, VOS_DTX_KEY);
		memcpy(ret_df, heap_ptr(t->heap, val), sizeof(*ret_df));
	}
	btree_cursor_fini(&cur);
	return rc;
}

int
vos_refusal_forget_below(struct vos_tx *t, const uint64_t client[2], uint64_t seq, uint32_t max)
{
	struct vos_dtx_id at = {.client = {client[0], client[1]}};
	uint8_t pos[VOS_DTX_KEY];
	struct btree_key key = btree_key_buf(pos, sizeof(pos));
	int rc = 0;

	vos_dtx_key(&at, pos);
	for (; rc == 0 && max > 0; max--) {
		struct vos_dtx_df df;

		rc = record_next(t, pos, &df);
		if (rc != 0)
			break;
		vos_dtx_id_of(pos, &at);
		if (memcmp(at.client, client, sizeof(at.client)) != 0 || at.seq >= seq)
			break;
		if (df.state != VOS_DTX_PREPARED)
			rc = btree_delete(t->tx, vos_dtx_tree(t->cont), &key, NULL);
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}

int
vos_refusal_expire(struct vos_tx *t, uint64_t now, uint8_t pos[VOS_DTX_KEY], bool *ret_more)
{
	struct btree_key key = btree_key_buf(pos, VOS_DTX_KEY);
	int rc = 0;

	for (uint32_t n = 0; rc == 0 && n < EXPIRE_TURN; n++) {
		struct vos_dtx_df df;

		rc = record_next(t, pos, &df);
		if (rc != 0 || df.state == VOS_DTX_PREPARED)
			continue;
		if (df.epoch == 0) {
			df.epoch = now;
			rc = btree_upsert(t->tx, vos_dtx_tree(t->cont), &key, &df, NULL);
		} else if (df.epoch < now && now - df.epoch > VOS_SILENT_UNITS) {
			rc = btree_delete(t->tx, vos_dtx_tree(t->cont), &key, NULL);
		}
	}
	*ret_more = rc == 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}
