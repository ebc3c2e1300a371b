/*
 * The differences between two snapshots, lo and hi.
 *
 * If a record reads differently at the two, the index has a version or a punch of it in (lo, hi]:
 *
 *   - A version that hi sees and lo does not is kept for hi. Merging never moves it across either.
 *   - A version that lo sees and hi does not is kept for lo, and a tombstone stays while anything
 *     older does. A punch gives way to a later one only if no kept epoch lies between them.
 *
 * Aggregation thus drops only what makes no difference. The argument needs nothing but correct
 * reads at both epochs, so it also holds for a copy that a resync or a rebuild has made.
 *
 * The walk uses vos_changes() from epoch 0, which shows every key with its newest change. It goes
 * down one key at a time, because a callback of that function must not yield.
 */
#define LOG_FACILITY "vos"
#include "store/vos/vos_diff.h"

#include "store/vos/io/vos_scan.h"

enum { DESCENT_COST = 16 }; /* entering a dkey costs as much as passing over so many keys */

struct walk {
	struct vos_cont *cont;
	const struct vos_diff *diff;
	int64_t budget;
	bool paused; /* the budget is used up, or the caller has said stop */
	bool past_only;

	struct vos_oid oid;
	enum vos_diff_depth depth;
	bool obj_punched; /* the object was punched in (lo, hi] */

	/* Whether the present dkey differs, and whether all of it counts as different. */
	bool differs, whole;
	uint32_t recx_nr;
	daos_recx_t recxs[VOS_DIFF_RECX_MAX];
};

/* The next key of a level that may differ. */
struct next {
	struct walk *w;
	enum vos_list_kind kind;
	bool found, punched, single, array;
	struct vos_keybuf buf;
	daos_key_t key;
};

static bool
same_id(daos_obj_id_t a, daos_obj_id_t b)
{
	return a.hi == b.hi && a.lo == b.lo;
}

static bool
is_between(const struct walk *w, uint64_t epoch)
{
	return epoch > w->diff->lo && epoch <= w->diff->hi;
}

/* Take the next key that may differ. The work on a dkey is never interrupted, so only the levels
 * above akeys obey the budget. */
static int
next_take(const struct vos_change *c, void *arg)
{
	struct next *n = arg;
	struct walk *w = n->w;
	bool changed = c->chg_epoch > w->diff->lo;

	if (n->found)
		return 1;
	if (n->kind != VOS_LIST_AKEY && w->budget <= 0) {
		w->paused = true;
		return 1;
	}
	if (n->kind == VOS_LIST_OBJ) {
		w->past_only =
		    !daos_obj_id_is_nil(w->diff->only) && !same_id(c->oid.id, w->diff->only);
		if (w->past_only)
			return 1;
		w->oid = c->oid;
		w->depth = changed ? w->diff->depth(&c->oid, w->diff->arg) : VOS_DIFF_SKIP;
		changed = w->depth != VOS_DIFF_SKIP;
	}
	if (!changed && !(n->kind == VOS_LIST_DKEY && w->obj_punched)) {
		w->budget--;
		return 0;
	}
	n->found = true;
	n->single = c->single;
	n->array = c->array;
	for (uint32_t i = 0; i < c->punch_nr; i++)
		n->punched |= is_between(w, c->punch[i].epoch);
	return n->kind == VOS_LIST_OBJ ? 1 : vos_keybuf_set(&n->buf, c->key, c->key_len);
}

/* Find the next key that may differ. The anchor moves behind that key, or in front of it if it is a
 * shard. */
static int co_fn
next_find(struct next *n, const daos_key_t *dkey, struct vos_anchor *anchor)
{
	const struct walk *w = n->w;
	const struct vos_changes q = {
	    .kind = n->kind,
	    .oid = w->oid,
	    .hi = w->diff->hi,
	    .dkey = dkey,
	    .order = w->diff->order,
	    .skip_to = n->kind == VOS_LIST_DKEY && w->obj_punched ? 0 : w->diff->lo};
	int rc;

	n->found = n->punched = false;
	rc = vos_changes(w->cont, &q, anchor, next_take, n);
	d_iov_set(&n->key, n->buf.buf, n->buf.len);
	return rc;
}

static int
entry_seen(const struct vos_entry *entry, void *arg)
{
	*(bool *)arg = true;
	return 1;
}

/* Does the dkey exist at the epoch, or with dkey NULL the shard? */
static int co_fn
exists(const struct walk *w, const daos_key_t *dkey, uint64_t epoch, bool *ret_exists)
{
	const struct vos_list list = {.kind = dkey != NULL ? VOS_LIST_AKEY : VOS_LIST_DKEY,
				      .oid = w->oid,
				      .epoch = epoch,
				      .dkey = dkey,
				      .order = w->diff->order};
	struct vos_anchor anchor = {0};

	*ret_exists = false;
	return vos_list(w->cont, &list, &anchor, entry_seen, ret_exists);
}

/* --- one dkey --- */

/* Add an extent to the differences. Beyond VOS_DIFF_RECX_MAX extents, the last one grows to cover
 * the others. */
static void
recx_add(struct walk *w, daos_recx_t recx)
{
	uint64_t from = recx.rx_idx, to = from + recx.rx_nr;

	if (w->recx_nr > 0) {
		const daos_recx_t last = w->recxs[w->recx_nr - 1];
		const uint64_t last_to = last.rx_idx + last.rx_nr;

		if (w->recx_nr == VOS_DIFF_RECX_MAX || (from <= last_to && last.rx_idx <= to)) {
			from = from < last.rx_idx ? from : last.rx_idx;
			to = to > last_to ? to : last_to;
			w->recx_nr--;
		}
	}
	w->recxs[w->recx_nr++] = (daos_recx_t){.rx_idx = from, .rx_nr = to - from};
}

static int
version_take(const struct vos_change *c, void *arg)
{
	struct walk *w = arg;

	w->budget--;
	if (!is_between(w, c->at.epoch))
		return 0;
	w->differs = true;
	w->whole = c->single || w->depth != VOS_DIFF_RECX;
	if (!w->whole)
		recx_add(w, c->recx);
	return w->whole;
}

static int co_fn
akey_compare(struct walk *w, const daos_key_t *dkey, const struct next *akey)
{
	const struct vos_changes q = {.kind = akey->array ? VOS_LIST_RECX : VOS_LIST_SINGLE,
				      .oid = w->oid,
				      .hi = w->diff->hi,
				      .dkey = dkey,
				      .akey = &akey->key,
				      .order = w->diff->order};
	struct vos_anchor anchor = {0};

	if (akey->punched)
		w->differs = w->whole = true;
	if (w->whole || (!akey->single && !akey->array))
		return 0;
	return vos_changes(w->cont, &q, &anchor, version_take, w);
}

static int co_fn
dkey_compare(struct walk *w, const struct next *dkey)
{
	struct next akey = {.w = w, .kind = VOS_LIST_AKEY};
	struct vos_anchor anchor = {0};
	int rc = 0;

	w->budget -= DESCENT_COST;
	w->whole = false;
	w->recx_nr = 0;
	if (w->obj_punched || dkey->punched)
		rc = exists(w, &dkey->key, w->diff->lo, &w->whole);
	w->differs = w->whole;
	while (rc == 0 && !w->whole && anchor.state != VOS_ANCHOR_END) {
		rc = next_find(&akey, &dkey->key, &anchor);
		if (rc == 0 && akey.found)
			rc = akey_compare(w, &dkey->key, &akey);
	}
	free(akey.buf.buf);
	return rc;
}

/* --- one shard --- */

static int
report(struct walk *w, const daos_key_t *dkey)
{
	const struct vos_difference d = {
	    .oid = w->oid,
	    .dkey = w->depth == VOS_DIFF_OBJ ? NULL : dkey,
	    .recxs = w->recxs,
	    .recx_nr = w->whole ? 0 : w->recx_nr,
	};
	int rc = w->diff->fn(&d, w->diff->arg);

	w->paused = rc != 0;
	return rc < 0 ? rc : 0;
}

/* Find out whether the object came and went between the snapshots. It has then left only its
 * punches. */
static int co_fn
obj_is_transient(const struct walk *w, bool *ret_transient)
{
	bool there = true;
	int rc = w->obj_punched ? exists(w, NULL, w->diff->lo, &there) : 0;

	if (rc == 0 && !there)
		rc = exists(w, NULL, w->diff->hi, &there);
	*ret_transient = !there;
	return rc;
}

static int co_fn
obj_compare(struct walk *w, struct vos_diff_pos *pos)
{
	struct next dkey = {.w = w, .kind = VOS_LIST_DKEY};
	bool done;
	int rc = obj_is_transient(w, &done);

	if (!same_id(pos->in.id, w->oid.id) || pos->in.shard != w->oid.shard)
		pos->dkey = (struct vos_anchor){0};
	pos->in = w->oid;
	while (rc == 0 && !done && !w->paused && pos->dkey.state != VOS_ANCHOR_END) {
		struct vos_anchor behind = pos->dkey;

		rc = next_find(&dkey, NULL, &behind);
		if (rc == 0 && dkey.found)
			rc = dkey_compare(w, &dkey);
		if (rc == 0 && dkey.found && w->differs) {
			rc = report(w, &dkey.key);
			done = w->depth == VOS_DIFF_OBJ;
		}
		if (rc == 0 && !(dkey.found && w->paused))
			pos->dkey = behind;
	}
	free(dkey.buf.buf);
	return rc;
}

static int co_fn
objs_compare(struct walk *w, struct vos_diff_pos *pos)
{
	const daos_obj_id_t only = w->diff->only;
	struct next obj = {.w = w, .kind = VOS_LIST_OBJ};
	int rc = 0;

	if (pos->obj.state == VOS_ANCHOR_START && !daos_obj_id_is_nil(only))
		vos_anchor_after(
		    &pos->obj, (daos_obj_id_t){.hi = only.hi - (only.lo == 0), .lo = only.lo - 1});
	while (rc == 0 && !w->paused && pos->obj.state != VOS_ANCHOR_END) {
		rc = next_find(&obj, NULL, &pos->obj);
		if (rc == 0 && w->past_only)
			pos->obj = (struct vos_anchor){.state = VOS_ANCHOR_END};
		if (rc != 0 || !obj.found)
			break;
		w->obj_punched = obj.punched;
		rc = obj_compare(w, pos);
		if (rc != 0 || w->paused)
			break;
		pos->obj = (struct vos_anchor){.state = VOS_ANCHOR_INSIDE, .len = VOS_OID_KEY};
		vos_oid_encode(&w->oid, pos->obj.bytes);
	}
	return rc;
}

int co_fn
vos_diff(struct vos_cont *cont, const struct vos_diff *diff, struct vos_diff_pos *pos)
{
	struct walk *w;
	int rc;

	if (diff->lo == 0 || diff->hi <= diff->lo || diff->budget == 0)
		return -DER_INVAL;
	w = mem_new(struct walk);
	if (w == NULL)
		return -DER_NOMEM;
	w->cont = cont;
	w->diff = diff;
	w->budget = diff->budget;
	cont->refs++;
	rc = objs_compare(w, pos);
	free(w);
	/* An epoch that is still readable now has been so throughout. */
	if (rc == 0)
		rc = vos_cont_check(cont);
	if (rc == 0)
		rc = vos_readable(cont, diff->lo, 0, false, 0);
	if (rc == 0)
		rc = vos_readable(cont, diff->hi, 0, false, 0);
	vos_cont_close(cont);
	return rc;
}
