/*
 * Attempts that were aborted: a late copy of their prepare is refused.
 *
 * An abort leaves a record in the container's tree. That goes when its client's mark passes, with a
 * later refusal of the same client, or, since the client may never come again, with an aggregation
 * a day later.
 *
 * In a full heap everybody is refused all the time. Records of that would take the reserve, and
 * then nothing could be removed or decided any more. So without ordinary room an abort is noted in
 * memory instead, for longer than an attempt or a message lives. A restart forgets these notes, and
 * no message from before it arrives afterwards.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/aggregate/vos_trim.h"

enum { NOTES_MAX = 65536, NOTE_LIFE_MS = 20000, EXPIRE_TURN = 16 };

struct note {
	struct hnode node;
	struct list link; /* the oldest first */
	uint64_t cont_id;
	uint64_t until_ns;
	struct vos_dtx_ref ref;
};

/* --- in memory --- */

static struct note *
note_find(const struct vos_cont *cont, const struct vos_dtx_id *id)
{
	return HTABLE_FIND(note, struct note, node, &cont->pool->refusals, vos_dtx_id_hash(id),
			   note->cont_id == cont->id && vos_dtx_id_cmp(&note->ref.id, id) == 0);
}

static void
note_free(struct vos_pool *pool, struct note *note)
{
	htable_remove(&pool->refusals, &note->node);
	list_del(&note->link);
	free(note);
}

static void
notes_end(struct vos_pool *pool, uint64_t now_ns)
{
	struct note *note;

	while ((note = list_first(&pool->refusals_by_age, struct note, link)) != NULL &&
	       note->until_ns <= now_ns)
		note_free(pool, note);
}

void
vos_refusal_init(struct vos_pool *pool)
{
	htable_init(&pool->refusals);
	list_init(&pool->refusals_by_age);
}

void
vos_refusal_fini(struct vos_pool *pool)
{
	notes_end(pool, UINT64_MAX);
	htable_fini(&pool->refusals);
}

int
vos_refusal_note(struct vos_cont *cont, const struct vos_dtx_ref *ref)
{
	struct vos_pool *pool = cont->pool;
	uint64_t now_ns = env_mono_ns(xs_env(pool->xs));
	struct note *note;

	notes_end(pool, now_ns);
	note = note_find(cont, &ref->id);
	if (note != NULL) {
		list_del(&note->link);
	} else {
		if (htable_nr(&pool->refusals) == NOTES_MAX)
			return -DER_AGAIN;
		note = mem_new(struct note);
		if (note == NULL)
			return -DER_NOMEM;
		htable_insert(&pool->refusals, &note->node, vos_dtx_id_hash(&ref->id));
	}
	note->cont_id = cont->id;
	note->until_ns = now_ns + NOTE_LIFE_MS * 1000000ull;
	note->ref = *ref;
	list_push_back(&pool->refusals_by_age, &note->link);
	return 0;
}

int
vos_refusal_find(const struct vos_cont *cont, const struct vos_dtx_id *id, struct vos_dtx_df *df)
{
	const struct note *r = htable_nr(&cont->pool->refusals) > 0 ? note_find(cont, id) : NULL;
	int rc;

	if (r == NULL)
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

	notes_end(t->pool, env_mono_ns(xs_env(t->pool->xs)));
	for (uint32_t n = 0; rc == 0 && n < EXPIRE_TURN; n++) {
		struct vos_dtx_df df;

		rc = record_next(t, pos, &df);
		if (rc == 0 && df.state != VOS_DTX_PREPARED && df.epoch < now &&
		    now - df.epoch > VOS_SILENT_UNITS)
			rc = btree_delete(t->tx, vos_dtx_tree(t->cont), &key, NULL);
	}
	*ret_more = rc == 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}
