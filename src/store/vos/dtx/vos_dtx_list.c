/* What is known of transactions: status and listing. */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_dtx.h"

enum { LIST_TURN = 256 };

static void
info_fill(struct vos_dtx_info *info, const struct vos_dtx_id *id, const struct vos_dtx_df *df)
{
	*info = (struct vos_dtx_info){
	    .ref = {.id = *id, .map_ver = df->map_ver, .attempt = df->attempt, .epoch = df->epoch},
	    .state = df->state,
	};
}

/* --- status ---------------------------------------------------------------------------------- */

static int
status_once(struct vos_cont *cont, const struct vos_dtx_id *id, struct vos_dtx_info *info)
{
	struct vos_dtx_df df;
	int rc;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = vos_dtx_record(cont, id, &df);
	if (rc != 0)
		return rc;
	info_fill(info, id, &df);
	if (info->state == VOS_DTX_PREPARED)
		return 0;
	rc = vos_opid_known(cont, id->client, id->seq);
	if (rc == -DER_ALREADY)
		*info = (struct vos_dtx_info){.ref = {.id = *id}, .state = VOS_DTX_COMMITTED};
	else if (rc == -DER_STALE && info->state == VOS_DTX_UNKNOWN)
		info->state = VOS_DTX_FORGOTTEN;
	return rc == -DER_ALREADY || rc == -DER_STALE ? 0 : rc;
}

int co_fn
vos_dtx_status(struct vos_cont *cont, const struct vos_dtx_id *id, struct vos_dtx_info *ret_info)
{
	struct heap *heap = cont->pool->heap;
	int rc;

	cont->refs++;
	do
		rc = status_once(cont, id, ret_info);
	while (heap_retry(heap, &rc));
	/* Nothing that may still be lost leads to "unknown". */
	if (rc == 0 && ret_info->state == VOS_DTX_UNKNOWN) {
		vos_cont_close(cont);
		return 0;
	}
	return vos_call_end(cont, rc);
}

/* --- listing --- */

struct lister {
	struct vos_cont *cont;
	uint32_t states;
	struct vos_dtx_id after;
	bool started;
	bool end, stopped;
	int stop_rc;
	int (*fn)(const struct vos_dtx_info *info, void *arg);
	void *arg;
};

/* The keys of an intent, for those who only look. */
static int
show_keys(const struct vos_intent *in, struct vos_dtx_info *info, struct vos_dtx_key **ret_keys)
{
	struct vos_dtx_key *keys = mem_calloc(in->touch_nr + 1, sizeof(*keys));
	uint32_t i;

	if (keys == NULL)
		return -DER_NOMEM;
	for (i = 0; i < in->touch_nr; i++) {
		const struct vos_touch *t = &in->touch[i];

		keys[i] = (struct vos_dtx_key){
		    .oid = t->oid,
		    .dkey = t->dkey.buf,
		    .dkey_len = t->dkey.len,
		    .akey = t->akey.buf,
		    .akey_len = t->akey.len,
		    .punch = t->punch,
		    .recx_nr = t->recx_nr,
		    .recx = t->recx,
		    .rec_size = t->rec_size,
		};
	}
	info->part = in->part;
	info->part_len = in->part_len;
	info->keys = keys;
	info->given_up = in->given_up;
	info->key_nr = in->touch_nr;
	*ret_keys = keys;
	return 0;
}

static int
show(struct lister *l, const struct vos_dtx_id *id, const struct vos_dtx_df *df)
{
	const struct vos_intent *in = vos_intent_find(l->cont, id);
	CLEANUP(freep)
	struct vos_dtx_key *keys = NULL;
	struct vos_dtx_info info;
	int rc = 0;

	info_fill(&info, id, df);
	if (df->state == VOS_DTX_PREPARED && in != NULL)
		rc = show_keys(in, &info, &keys);
	if (rc != 0)
		return rc;
	rc = l->fn(&info, l->arg);
	l->stopped = rc != 0;
	l->stop_rc = rc < 0 ? rc : 0;
	return 0;
}

/* The records in slots that a listing has still to show. */
struct slotted {
	uint32_t idx, nr;
	const struct vos_slot_df *sorted[VOS_SLOT_MAX];
};

static int
slot_cmp(const void *a, const void *b)
{
	return memcmp((*(const struct vos_slot_df *const *)a)->key,
		      (*(const struct vos_slot_df *const *)b)->key, VOS_DTX_KEY);
}

static int
slotted_find(const struct lister *l, const uint8_t after[VOS_DTX_KEY], struct slotted *s)
{
	struct vos_slot_df df;
	uint64_t off = 0;
	int rc;

	s->idx = s->nr = 0;
	while ((rc = vos_slot_next(l->cont->pool, l->cont->id, &off, &df)) == 0)
		if (memcmp(df.key, after, VOS_DTX_KEY) > 0)
			s->sorted[s->nr++] = heap_ptr(l->cont->pool->heap, off);
	qsort(s->sorted, s->nr, sizeof(s->sorted[0]), slot_cmp);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int
list_one(struct lister *l, const uint8_t key[VOS_DTX_KEY], const struct vos_dtx_df *df)
{
	struct vos_dtx_id id;
	int rc = 0;

	vos_dtx_id_of(key, &id);
	if (l->states == 0 || (l->states & 1u << df->state) != 0)
		rc = show(l, &id, df);
	if (rc == 0 && !l->stopped) {
		l->after = id;
		l->started = true;
	}
	return rc;
}

/* Those below a key of the tree; NULL: all. */
static int
list_slotted(struct lister *l, struct slotted *s, const uint8_t *below)
{
	int rc = 0;

	for (; rc == 0 && !l->stopped && s->idx < s->nr; s->idx++) {
		const struct vos_slot_df *slot = s->sorted[s->idx];

		if (below != NULL && memcmp(slot->key, below, VOS_DTX_KEY) > 0)
			break;
		rc = list_one(l, slot->key, &slot->dtx);
	}
	return rc;
}

static int
list_turn(struct lister *l)
{
	struct heap *heap = l->cont->pool->heap;
	uint8_t buf[VOS_DTX_KEY];
	struct btree_key key = btree_key_buf(buf, sizeof(buf));
	struct btree_cursor cur;
	struct slotted slotted;
	struct vos_dtx_df df;
	uint32_t budget = LIST_TURN;
	uint64_t val;
	int rc;

	rc = vos_cont_check(l->cont);
	if (rc != 0)
		return rc;
	vos_dtx_key(&l->after, buf);
	rc = slotted_find(l, buf, &slotted);
	if (rc != 0)
		return rc;
	btree_cursor_init(&cur, vos_dtx_tree(l->cont));
	rc = btree_seek(&cur, l->started ? BTREE_GT : BTREE_GE, &key);
	while (rc == 0 && budget-- > 0) {
		rc = btree_cursor_get(&cur, &key, &val);
		if (rc == 0 && key.len != VOS_DTX_KEY)
			rc = -DER_CSUM;
		if (rc != 0)
			break;
		memcpy(&df, heap_ptr(heap, val), sizeof(df));
		rc = list_slotted(l, &slotted, key.buf);
		if (rc == 0 && !l->stopped)
			rc = list_one(l, key.buf, &df);
		if (rc != 0 || l->stopped)
			break;
		rc = btree_next(&cur);
	}
	btree_cursor_fini(&cur);
	l->end = rc == -DER_NONEXIST;
	return l->end ? list_slotted(l, &slotted, NULL) : rc;
}

int co_fn
vos_dtx_list(struct vos_cont *cont, uint32_t states, struct vos_dtx_id *after,
	     int (*fn)(const struct vos_dtx_info *info, void *arg), void *arg)
{
	static const struct vos_dtx_id zero;
	struct lister l = {.cont = cont, .states = states, .fn = fn, .arg = arg};
	struct heap *heap = cont->pool->heap;
	int rc;

	if (after != NULL) {
		l.after = *after;
		l.started = vos_dtx_id_cmp(after, &zero) != 0;
	}
	cont->refs++;
	for (;;) {
		do
			rc = list_turn(&l);
		while (heap_retry(heap, &rc));
		if (rc != 0 || l.end || l.stopped)
			break;
		co_yield();
	}
	if (after != NULL)
		*after = l.after;
	rc = vos_call_end(cont, rc);
	return rc != 0 ? rc : l.stop_rc;
}

/* --- containers that are gone ------------------------------------------------------------ */

struct clear {
	struct vos_tx *t;
	struct vos_cont *cont;
};

static int
clear_one(struct heap_tx *tx, uint64_t val_off, void *arg)
{
	struct clear *c = arg;
	struct vos_tx *t = c->t;
	struct vos_intent *in;
	struct vos_dtx_df df;
	uint8_t *body;
	int rc;

	memcpy(&df, heap_ptr(t->heap, val_off), sizeof(df));
	if (df.state != VOS_DTX_PREPARED)
		return 0;
	rc = vos_body_load(t->heap, df.body, df.body_bytes, &body);
	if (rc == 0)
		rc = vos_intent_create(c->cont, &(struct vos_dtx_ref){0}, body, df.body_bytes, &in);
	if (rc != 0)
		return rc;
	in->body_off = df.body;
	rc = vos_intent_drop(t, in);
	vos_intent_put(c->cont, in);
	return rc;
}

int
vos_dtx_clear(struct vos_tx *t, struct vos_cont *cont, uint32_t max, bool *ret_empty)
{
	struct clear c = {.t = t, .cont = cont};
	struct vos_slot_df df;
	uint64_t off = 0;
	int rc = vos_slot_next(t->pool, cont->df->id, &off, &df);

	if (rc != -DER_NONEXIST) {
		*ret_empty = false;
		if (rc == 0)
			rc = clear_one(t->tx, off + offsetof(struct vos_slot_df, dtx), &c);
		return rc != 0 ? rc : vos_slot_free(t, off);
	}
	return btree_clear(t->tx, vos_dtx_tree(cont), max, clear_one, &c, ret_empty);
}
