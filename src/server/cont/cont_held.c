/*
 * Estimates the space that only snapshots hold (cont_held.h). A version is hidden once a newer
 * write or punch covers it. VOS drops a hidden version as soon as no read needs it, so every hidden
 * version that is older than the newest snapshot counts. Each was hidden by a change after the
 * oldest snapshot, so the walk visits only the keys that have changed since then. The result is
 * reused until the container or its snapshots change.
 */
#include "server/cont/cont_held.h"

#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/object/obj_proto.h"
#include "runtime/xs.h"

/* An object, dkey or akey that has changed. */
struct level {
	struct vos_anchor anchor; /* the position after it */
	struct vos_oid oid;
	uint64_t punched_at; /* its newest punch, or that of a key above it */
	bool found, single;
};

struct cont_held {
	struct held_question q;
	uint64_t written_ns; /* the container's written_ns when the count began */
	uint64_t bytes;
	struct level obj, dkey;
	bool counting, done;
};

struct count {
	struct vos_cont *vos;
	struct cont_held *held;
	struct level *level;
	daos_key_t *key; /* of that level, or NULL */
	daos_key_t dkey, akey;
	uint8_t key_bytes[2][OBJ_KEY_MAX];
	/* The versions of the extent or single value that is being listed: */
	uint64_t punched_at, idx, newest_epoch;
	uint64_t visible_bytes; /* the newest version's bytes, if they were added to the sum */
};

static const struct vos_order ignore_prepared = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};

static int
key_take(const struct vos_change *change, void *arg)
{
	struct count *c = arg;

	if (c->level->found)
		return 1;
	c->level->found = true;
	c->level->oid = change->oid;
	c->level->single = change->single;
	if (change->punch_nr > 0)
		c->level->punched_at = MAX(c->level->punched_at, change->punch[0].epoch);
	if (c->key != NULL) {
		c->key->iov_len = MIN(change->key_len, OBJ_KEY_MAX);
		memcpy(c->key->iov_buf, change->key, c->key->iov_len);
	}
	return 0;
}

/* Advance to the next changed object, dkey or akey. A punch also hides keys that have not changed
 * themselves, so no key is skipped below a punch. */
static int co_fn
level_next(struct count *c, enum vos_list_kind kind, uint64_t punched_above, struct level *level)
{
	const uint64_t oldest = c->held->q.oldest_snap;
	const struct vos_changes q = {.kind = kind,
				      .oid = c->held->obj.oid,
				      .hi = UINT64_MAX,
				      .dkey = kind == VOS_LIST_AKEY ? &c->dkey : NULL,
				      .order = &ignore_prepared,
				      .skip_to = punched_above > oldest ? 0 : oldest};
	int rc = 0;

	c->level = level;
	c->key = kind == VOS_LIST_OBJ ? NULL : kind == VOS_LIST_DKEY ? &c->dkey : &c->akey;
	level->found = false;
	level->punched_at = punched_above;
	while (rc == 0 && !level->found && level->anchor.state != VOS_ANCHOR_END)
		rc = vos_changes(c->vos, &q, &level->anchor, key_take, c);
	return rc;
}

static void
versions_end(struct count *c)
{
	c->held->bytes -= c->visible_bytes;
	c->visible_bytes = c->newest_epoch = 0;
}

static int
version_add(const struct vos_change *v, void *arg)
{
	struct count *c = arg;
	uint64_t bytes = v->single ? v->rec_size : v->rec_size * v->recx.rx_nr;

	if (v->punched || v->at.epoch > c->held->q.newest_snap)
		bytes = 0;
	if (v->recx.rx_idx != c->idx)
		versions_end(c);
	c->idx = v->recx.rx_idx;
	c->held->bytes += bytes;
	if (v->at.epoch > c->newest_epoch) {
		c->newest_epoch = v->at.epoch;
		c->visible_bytes = v->at.epoch >= c->punched_at ? bytes : 0;
	}
	return 0;
}

static int co_fn
dkey_count(struct count *c)
{
	struct level akey = {0};
	int rc;

	while ((rc = level_next(c, VOS_LIST_AKEY, c->held->dkey.punched_at, &akey)) == 0 &&
	       akey.found) {
		const struct vos_changes q = {.kind = akey.single ? VOS_LIST_SINGLE : VOS_LIST_RECX,
					      .oid = c->held->obj.oid,
					      .hi = UINT64_MAX,
					      .dkey = &c->dkey,
					      .akey = &c->akey,
					      .order = &ignore_prepared};
		struct vos_anchor anchor = {0};

		c->punched_at = akey.punched_at;
		while (rc == 0 && anchor.state != VOS_ANCHOR_END)
			rc = vos_changes(c->vos, &q, &anchor, version_add, c);
		versions_end(c);
		if (rc != 0)
			break;
	}
	return rc;
}

/* Count the next dkey, or move to the next object. */
static int co_fn
count_step(struct count *c)
{
	struct cont_held *h = c->held;
	int rc = 0;

	if (h->obj.found)
		rc = level_next(c, VOS_LIST_DKEY, h->obj.punched_at, &h->dkey);
	if (rc != 0 || h->dkey.found)
		return rc != 0 ? rc : dkey_count(c);
	h->dkey = (struct level){0};
	rc = level_next(c, VOS_LIST_OBJ, 0, &h->obj);
	h->done = rc == 0 && !h->obj.found;
	return rc;
}

static int co_fn
count_run(struct cont_shard *cont, uint64_t until_ns)
{
	CLEANUP(freep)
	struct count *c = mem_new(struct count);
	int rc = c != NULL ? cont_vos(cont, false, &c->vos) : -DER_NOMEM;

	if (rc != 0)
		return rc;
	c->held = cont->held;
	c->held->done = c->vos == NULL;
	d_iov_set(&c->dkey, c->key_bytes[0], OBJ_KEY_MAX);
	d_iov_set(&c->akey, c->key_bytes[1], OBJ_KEY_MAX);
	while (rc == 0 && !c->held->done && !cont_closing(cont) &&
	       xs_now_fresh_ns(cont->tab->xs) < until_ns) {
		rc = count_step(c);
		co_yield();
	}
	return rc;
}

int co_fn
cont_held_count(struct cont_shard *cont, const struct held_question *q, uint64_t *ret_bytes,
		bool *ret_partial)
{
	struct cont_held *h = cont->held != NULL ? cont->held : mem_new(struct cont_held);
	int rc = 0;

	if (h == NULL)
		return -DER_NOMEM;
	cont->held = h;
	while (h->counting && xs_now_fresh_ns(cont->tab->xs) < q->until_ns)
		co_sleep_ns(10 * MS_NS); /* another call is counting */
	if (!h->counting && (h->q.snaps_version != q->snaps_version ||
			     (h->done && h->written_ns != cont->written_ns)))
		*h = (struct cont_held){.q = *q, .written_ns = cont->written_ns};
	if (!h->counting && !h->done) {
		h->counting = true;
		rc = count_run(cont, q->until_ns);
		h->counting = false;
	}
	if (rc != 0)
		h->q.snaps_version = 0; /* the next question begins again */
	*ret_bytes = h->bytes;
	*ret_partial = !h->done;
	return rc;
}
