/*
 * Releases the cells that were pinned for a destroyed snapshot, or whose release was lost.
 *
 * Data members keep the old cells that a snapshot's parity encodes. EC aggregation releases pins,
 * but never returns to a stripe that nobody writes. So after a snapshot is destroyed, each data
 * member searches its index for pinned versions that no read can see, and asks their dkeys' leaders
 * to release them. It does the same after each new pool map, because a leader may have failed
 * before a release, and a resync pins what lies beneath a hole. server/engine/aggregate.c runs that
 * search.
 *
 * The search walks objects, dkeys, akeys and extents, in slices of a few seconds, and keeps its
 * position in struct cont_pins. It uses vos_changes(), because a listing leaves out a key whose
 * records are all punched.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_unpin.h"

#include <sys/param.h>

#include "base/time_units.h"
#include "server/cont/cont_pins.h"
#include "server/ec/ec_internal.h"
#include "server/ec/ec_note.h"
#include "server/share/steps.h"

enum {
	LEADERS_KNOW_MS = 2000, /* by then the leaders know of the destruction too */
	SLICE_MS = 5000,        /* how long a search runs before other containers get their turn */
	REQUEST_MS = 10000,
};

struct search {
	struct ec_svc *svc;
	struct cont_shard *cont;
	struct vos_cont *vos;
	struct pin_search state;
	struct vos_damage at; /* the shard, keys and extent that the search has reached */
	struct ec_layout layout;
	bool found;
};

/* Advance the anchor to the next item of one level. `visit` sets s->found if there is one. */
static int co_fn
next_find(struct search *s, enum vos_list_kind kind, struct vos_anchor *anchor,
	  int (*visit)(const struct vos_change *, void *))
{
	static const struct vos_order ignore_prepared = {.flags =
							     VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};
	const struct vos_changes q = {.kind = kind,
				      .oid = s->at.oid,
				      .hi = UINT64_MAX,
				      .dkey = &s->at.dkey,
				      .akey = &s->at.akey,
				      .order = &ignore_prepared,
				      .skip_to = s->state.skip_to};

	share_step(s->svc->dtx->steps);
	s->found = false;
	if (s->svc->stopping || cont_closing(s->cont))
		return -DER_CANCELED;
	return anchor->state == VOS_ANCHOR_END ? 0 : vos_changes(s->vos, &q, anchor, visit, s);
}

/* Stop at the next stripe with a pinned version that a newer one hides, with no snapshot between
 * the two. The change is the newer version, and its kept_below the epoch of the pinned one. */
static int
pin_visit(const struct vos_change *c, void *arg)
{
	struct search *s = arg;

	if (s->found)
		return 1;
	if (c->kept_below == 0 || cont_snaps_next(s->cont, c->kept_below) < c->at.epoch)
		return 0;
	s->state.clean_to = MIN(s->state.clean_to, c->at.epoch - 1);
	s->found = s->at.recx.rx_nr == 0 || ec_stripe_of(&s->layout, c->recx.rx_idx) !=
						ec_stripe_of(&s->layout, s->at.recx.rx_idx);
	s->at.recx = c->recx;
	s->at.epoch = c->kept_below;
	return 0;
}

static int co_fn
array_search(struct search *s)
{
	struct vos_anchor anchor = {0};
	uint64_t parity;
	int rc = 0;

	s->at.recx.rx_nr = 0;
	while (rc == 0 && (rc = next_find(s, VOS_LIST_RECX, &anchor, pin_visit)) == 0 && s->found) {
		/* Ask the leader to release this hidden version. */
		rc = ec_look_again(s->svc, s->cont, &s->at,
				   xs_now_ns(s->svc->xs) + REQUEST_MS * MS_NS, &parity);
		if (rc == -DER_NONEXIST) /* the leader is about to aggregate it */
			rc = 0;
	}
	return rc;
}

static int
key_visit(struct search *s, const struct vos_change *c, daos_key_t *key)
{
	if (s->found)
		return 1;
	s->found = true;
	free(key->iov_buf);
	d_iov_set(key, mem_dup(c->key, c->key_len), c->key_len);
	return key->iov_buf == NULL ? -DER_NOMEM : 0;
}

static int
akey_visit(const struct vos_change *c, void *arg)
{
	struct search *s = arg;

	return c->array ? key_visit(s, c, &s->at.akey) : 0;
}

static int
dkey_visit(const struct vos_change *c, void *arg)
{
	struct search *s = arg;

	return key_visit(s, c, &s->at.dkey);
}

static int co_fn
shard_search(struct search *s)
{
	struct vos_anchor dkeys = {0};
	struct ec_bound b;
	int rc = ec_bind_any(s->svc, s->cont, s->at.oid.id, s->at.oid.shard, 0, &b);

	if (rc != 0 || ec_is_parity(&b.g.l, b.g.me))
		return rc;
	s->layout = b.g.l;
	while (rc == 0 && (rc = next_find(s, VOS_LIST_DKEY, &dkeys, dkey_visit)) == 0 && s->found) {
		struct vos_anchor akeys = {0};

		while (rc == 0 && (rc = next_find(s, VOS_LIST_AKEY, &akeys, akey_visit)) == 0 &&
		       s->found)
			rc = array_search(s);
	}
	return rc;
}

static int
shard_visit(const struct vos_change *c, void *arg)
{
	struct search *s = arg;

	if (s->found)
		return 1;
	s->found = true;
	s->at.oid = c->oid;
	return 0;
}

/* Skip all objects of this one's type and class. */
static void
class_skip(struct vos_anchor *anchor, daos_obj_id_t id)
{
	vos_anchor_after(anchor, (daos_obj_id_t){.hi = id.hi | ((1ull << OID_FMT_META_SHIFT) - 1),
						 .lo = UINT64_MAX});
}

/* Search until SLICE_MS have passed and an object is complete. Return whether the search has
 * reached the container's end. */
static bool co_fn
slice_run(struct search *s)
{
	uint64_t until_ns = xs_now_ns(s->svc->xs) + SLICE_MS * MS_NS;
	daos_obj_id_t from = s->state.next;
	struct vos_anchor anchor = {0};
	int rc;

	if (!daos_obj_id_is_nil(from))
		vos_anchor_after(
		    &anchor, (daos_obj_id_t){.hi = from.hi - (from.lo == 0), .lo = from.lo - 1});
	while ((rc = next_find(s, VOS_LIST_OBJ, &anchor, shard_visit)) == 0 && s->found) {
		daos_obj_id_t id = s->state.next = s->at.oid.id;

		if (xs_now_ns(s->svc->xs) >= until_ns && (id.hi != from.hi || id.lo != from.lo))
			return false;
		if (oclass_is_ec(daos_obj_id2class(id)))
			rc = shard_search(s);
		else
			class_skip(&anchor, id);
		/* A shard that has moved or is corrupt must not stop the search. */
		if (rc != 0 && rc != -DER_INVAL && rc != -DER_NONEXIST && rc != -DER_CSUM)
			return false;
	}
	return rc == 0 || rc == -DER_CSUM;
}

/* Begin a search. It can skip the keys that have not changed since the oldest destroyed snapshot,
 * if the previous search found nothing to release in those keys. No write arrives any more at or
 * below the epoch `settled`. */
static void
search_begin(struct cont_pins *pins, const struct pool_shard *pool, uint64_t settled)
{
	const uint32_t layout_ver = pool_map_move(pool->map)->layout_ver;
	const uint64_t folded = vos_pool_folded(pool->vos, ec_folded_key(pool));
	uint64_t clean_to = pins->search.layout_ver == layout_ver ? pins->search.clean_to : 0;

	pins->search = (struct pin_search){.running = true,
					   .skip_to = MIN(clean_to, pins->destroyed),
					   .clean_to = settled,
					   .layout_ver = layout_ver};
	/* After a restart or a new map, search the keys that changed since EC aggregation last had
	 * nothing to do. That epoch does not advance while a member is absent, or while a search is
	 * due. */
	if (pins->destroyed == 0) {
		pins->search.skip_to = folded;
		pins->search.clean_to = MAX(clean_to, 1); /* 0 would mean no search */
	} else if (pins->restarted) {
		pins->search.skip_to = MIN(pins->search.skip_to, folded);
	}
	pins->destroyed = 0;
	pins->restarted = false;
}

bool co_fn
ec_unpin_step(struct ec_svc *svc, struct cont_shard *cont, uint64_t settled)
{
	struct cont_pins *pins = cont_pins_of(cont);
	struct search s = {.svc = svc, .cont = cont};

	if (pins == NULL || (!pins->search.running && pins->destroyed == 0 && !pins->restarted))
		return false;
	if (xs_now_ns(svc->xs) < pins->destroyed_ns + LEADERS_KNOW_MS * MS_NS)
		return true;
	if (!pins->search.running)
		search_begin(pins, cont->pool, settled);
	s.state = pins->search;
	if (cont_vos(cont, false, &s.vos) == 0 && (s.vos == NULL || slice_run(&s)))
		s.state.running = false;
	free(s.at.dkey.iov_buf);
	free(s.at.akey.iov_buf);
	pins = cont_pins_of(cont);
	if (pins != NULL)
		pins->search = s.state;
	return pins != NULL && (s.state.running || pins->destroyed != 0 || pins->restarted);
}

int co_fn
ec_unpin_request(struct ec_svc *svc, struct cont_shard *cont, uint64_t folded)
{
	struct search s = {.svc = svc, .cont = cont, .state.skip_to = folded};
	struct vos_anchor anchor = {0};
	int rc = cont_vos(cont, false, &s.vos);

	if (rc != 0 || s.vos == NULL)
		return rc;
	while ((rc = next_find(&s, VOS_LIST_OBJ, &anchor, shard_visit)) == 0 && s.found &&
	       !oclass_is_ec(daos_obj_id2class(s.at.oid.id)))
		class_skip(&anchor, s.at.oid.id);
	if (rc != 0 || !s.found)
		return rc == -DER_CSUM ? 0 : rc;
	rc = cont_pins_resume(cont);
	if (rc != 0)
		return rc;
	cont_pins_of(cont)->restarted = true;
	svc->dtx->ops->wrote(svc->dtx->ops_arg, cont); /* wakes the aggregation */
	return 0;
}
