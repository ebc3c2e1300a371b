/*
 * Identities of operations that were executed elsewhere: given out, and taken over by a copy that
 * did not take part in them, so that a repetition is known here too.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_dtx.h"

enum { IDS_TURN = 64 };

static int
list_once(struct vos_cont *cont, uint8_t pos[VOS_IDS_POS], struct vos_ids *ids, uint32_t max,
	  uint32_t *ret_nr)
{
	uint8_t at[VOS_OPID_KEY];
	struct btree_key key = btree_key_buf(at, sizeof(at)), have;
	struct btree_cursor cur;
	uint64_t val, be;
	uint32_t nr = 0;
	int rc;

	_Static_assert(VOS_IDS_POS == (int)VOS_OPID_KEY &&
			   sizeof(ids->record) == sizeof(union vos_opid_df),
		       "a record travels as it is stored");
	rc = vos_cont_check(cont);
	if (rc != 0)
		return rc;
	memcpy(at, pos, sizeof(at));
	while (nr < max) {
		btree_cursor_init(&cur, opids_of(cont));
		rc = btree_seek(&cur, BTREE_GT, &key);
		if (rc == 0)
			rc = btree_cursor_get(&cur, &have, &val);
		if (rc == 0 && have.len != VOS_OPID_KEY)
			rc = -DER_CSUM;
		if (rc == 0)
			memcpy(at, have.buf, sizeof(at));
		btree_cursor_fini(&cur);
		if (rc != 0)
			break;
		memcpy(ids[nr].client, at, sizeof(ids[nr].client));
		memcpy(&be, at + 16, sizeof(be));
		ids[nr].window = __builtin_bswap64(be);
		memcpy(ids[nr].record, heap_ptr(cont->pool->heap, val), sizeof(ids[nr].record));
		nr++;
	}
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	memcpy(pos, at, sizeof(at));
	*ret_nr = nr;
	return 0;
}

int co_fn
vos_ids_list(struct vos_cont *cont, uint8_t pos[VOS_IDS_POS], struct vos_ids *ids, uint32_t max,
	     uint32_t *ret_nr)
{
	struct heap *heap = cont->pool->heap;
	int rc;

	cont->refs++;
	do
		rc = list_once(cont, pos, ids, max < IDS_TURN ? max : IDS_TURN, ret_nr);
	while (heap_retry(heap, &rc));
	return vos_call_end(cont, rc);
}

struct merge {
	const struct vos_ids *ids;
};

static int
merge_tx(struct vos_tx *t, void *arg)
{
	const struct merge *m = arg;
	union vos_opid_df df;
	int rc = 0;

	memcpy(&df, m->ids->record, sizeof(df));
	for (uint32_t bit = 0; rc == 0 && bit < VOS_OPID_WINDOW; bit++) {
		struct vos_opid id = {
		    .client = {m->ids->client[0], m->ids->client[1]},
		    .seq = m->ids->window * VOS_OPID_WINDOW + bit,
		};
		struct vos_dtx_id dtx = {.client = {id.client[0], id.client[1]}, .seq = id.seq};

		if (id.seq == 0 || !(df.bits[bit / 64] >> (bit % 64) & 1))
			continue;
		/* Of what is held here as an intent, the commit records it. */
		if (vos_intent_find(t->cont, &dtx) != NULL)
			continue;
		rc = vos_opid_record(t, &id);
		if (rc == -DER_ALREADY || rc == -DER_STALE)
			rc = 0;
	}
	return rc;
}

int co_fn
vos_ids_merge(struct vos_cont *cont, const struct vos_ids *ids, uint64_t epoch)
{
	struct merge m = {.ids = ids};
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .ord = {.epoch = epoch},
	    .log_bytes = 32768,
	    .flags = HEAP_RESV_RECLAIM,
	    .trim = true,
	    .fn = merge_tx,
	    .arg = &m,
	};
	int rc;

	if (ids->window == UINT64_MAX)
		return 0; /* of the client itself: its next operation brings its mark */
	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = vos_intents_ready(cont);
	return rc != 0 ? rc : vos_tx_call(&args);
}

static int
note_tx(struct vos_tx *t, void *arg)
{
	return vos_opid_record(t, arg);
}

int co_fn
vos_ids_note(struct vos_cont *cont, const struct vos_opid *id, uint64_t epoch)
{
	struct vos_opid one = *id;
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .ord = {.epoch = epoch},
	    .log_bytes = 32768,
	    .flags = HEAP_RESV_RECLAIM,
	    .fn = note_tx,
	    .arg = &one,
	    .wait = true,
	};

	return vos_tx_call(&args);
}
