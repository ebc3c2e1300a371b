/*
 * The source's side of a round of a rebuild. A source is a target that stores shards which other
 * targets, the destinations, are going to own. It only tells them what to copy, and they pull the
 * data themselves (rebuild_destination.c). rebuild_phases.c calls this file for each container, and
 * the source runs these steps:
 *
 * 1. It scans its index for the objects that have changed since the previous round.
 * 2. For each object it compares the group's present layout with the goal. For each destination
 *    whose source it is, it adds an entry to a page in memory.
 * 3. When the page is full, it sends each destination its entries as an offer (OPC_MOVE_OFFER). A
 *    destination replies once its copies are durable.
 * 4. It stores its position, so that a restart does not repeat these offers.
 * 5. In the last round it also offers its request ids, by which a destination recognizes a request
 *    that a client repeats.
 *
 * Before the first round, the same scan only counts the entries, to estimate the work. Targets that
 * have no group in common exchange no message.
 */
#define LOG_FACILITY "rebuild"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/invariant.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "cluster/map/interim.h"
#include "cluster/map/racks.h"
#include "proto/feature.h"
#include "server/dtx/dtx_absence.h"
#include "server/rebuild/resync_pass.h"
#include "server/dtx/move.h"
#include "server/rebuild/position.h"
#include "server/share/steps.h"

enum {
	SCAN_NR = 256,           /* objects that are looked at between two yields */
	PAGE_BYTES = 256 * 1024, /* of entries that are collected before they are offered */
	PAGE_TARGET_NR = 256,    /* or so many entries for each target of a small pool */
	ENTRY_PUNCH_NR = 1024,   /* more punches of an object take several entries */
	OFFER_WIDTH = 8,         /* offers under way */
	POSITION_LAG_MS = 5000,
	OFFER_RETRY_MIN_MS = 5,
	OFFER_RETRY_MAX_MS = 2000,
};

/* The destinations that need this target's request ids of a container. They are collected over all
 * rounds, so that the last round need not compute the placement of every object again. */
struct move_destinations {
	uint32_t map_ver; /* of the last complete scan; 0: there was none */
	uint64_t states;  /* a hash of all targets' states then, which decide who is a source */
	uint32_t id_nr;
	bool by_id[];
};

/* One object for one destination. An entry of length 0 offers the request ids. */
struct entry {
	uint32_t dest_id;
	uint32_t off, len;  /* in the page */
	bool after_decoder; /* another destination decodes its EC cells, and gets its offer first */
};

/* A scan always records the destinations. It may also count the entries, or offer them. */
enum scan_purpose { SCAN_DESTINATIONS, SCAN_COUNT, SCAN_OFFER };

/* The state of the scan of one container. */
struct source {
	struct pass *p;
	struct cont_shard *cont;
	struct vos_cont *vos;
	uint32_t self_id;
	enum scan_purpose purpose;
	uint64_t stored_nr;                 /* shards that the scan has found here */
	uint64_t offered_nr[MAP_MARGIN_NR]; /* entries, by the margin of their group */
	uint32_t seen_nr;                   /* objects since the last yield */
	struct vos_copied_df copied;        /* the stored position at the start of the scan */
	uint8_t wide;       /* pool_map_rack_wide() of all objects that it has seen */
	daos_obj_id_t last; /* the last object that the scan has seen */
	struct codec_wr page;
	struct entry *entries;
	uint32_t entry_nr, entry_cap;
	uint32_t next; /* the first entry that is not offered yet */
	uint32_t end;  /* the end of the entries that may be offered now */
	int rc;        /* of the first offer that failed */
};

static int
interrupted(const struct source *s)
{
	return pass_is_over(s->p) ? -DER_AGAIN : cont_closing(s->cont) ? -DER_NO_HDL : s->rc;
}

/* --- offers --- */

static int co_fn
offer_send(const struct source *s, uint32_t dest_id, struct move_offer *m)
{
	struct dtx_svc *svc = s->p->svc;
	struct rpc_call call = {.opc = OPC_MOVE_OFFER,
				.map_ver = m->map_ver,
				.deadline_ns = xs_now_ns(svc->xs) + CATCH_CALL_MS * MS_NS};
	struct rpc_peer *peer;
	struct codec_wr w;
	struct iovec body;
	int rc = dtx_peer(svc, s->cont, dest_id, &peer);

	if (rc != 0)
		return rc;
	codec_wr_init(&w, RPC_INLINE_MAX);
	move_offer_encode(&w, m);
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	call.body = &body;
	call.body_nr = 1;
	rc = codec_wr_err(&w);
	if (rc == 0)
		rc = rpc_call_send(svc->ep, peer, &call);
	if (rc == 0) {
		rc = call.status;
		rpc_call_fini(&call);
	}
	codec_wr_fini(&w);
	rpc_peer_put(peer);
	return rc;
}

static void co_fn
offer_pause(const struct source *s, uint64_t ms)
{
	struct xs *xs = s->p->svc->xs;
	uint64_t until = xs_now_ns(xs) + ms * MS_NS;

	while (interrupted(s) == 0 && xs_now_ns(xs) < until)
		co_waitq_wait(&s->p->pool->changed, until);
}

/* Repeat one offer until the destination has copied it, so that an error does not restart the scan.
 * If the destination is full, the scan continues, because later deletions may free space. The round
 * is then repeated. */
static int co_fn
offer_until_done(const struct source *s, uint32_t dest_id, const uint8_t *objs, uint32_t len)
{
	struct move_offer m = {
	    .map_ver = s->p->map_ver, .source_id = s->self_id, .objs = objs, .objs_len = len};
	uint64_t ms = OFFER_RETRY_MIN_MS;
	int rc;

	uuid_copy(m.pool, s->p->pool->uuid);
	uuid_copy(m.cont, s->cont->uuid);
	while ((rc = interrupted(s)) == 0) {
		rc = offer_send(s, dest_id, &m);
		s->p->full |= rc == -DER_NOSPACE;
		if (rc == 0 || rc == -DER_NOSPACE)
			return 0;
		/* The container was destroyed, or a member that is down is needed. */
		if (rc == -DER_NO_HDL || rc == -DER_RF)
			return rc;
		if (rc == -DER_INPROGRESS)
			continue;
		if (ms > OFFER_RETRY_MAX_MS && rc != -DER_AGAIN)
			log_every(60000, LOG_LVL_WARN, "rebuild is held up: target %u: " ERR_F,
				  dest_id, ERR_P(rc));
		offer_pause(s, ms > OFFER_RETRY_MAX_MS ? OFFER_RETRY_MAX_MS : ms);
		if (ms <= OFFER_RETRY_MAX_MS)
			ms *= 2;
	}
	return rc;
}

/* Send one offer with the next entries that are for the same destination. */
static int co_fn
offer_next(struct source *s)
{
	uint32_t dest_id = s->entries[s->next].dest_id;
	struct codec_wr w;
	int rc;

	codec_wr_init(&w, MOVE_OFFER_BYTES);
	for (; s->next < s->end; s->next++) {
		const struct entry *e = &s->entries[s->next];

		if (e->dest_id != dest_id || w.len + e->len > MOVE_OFFER_BYTES)
			break;
		if (e->len > 0)
			codec_wr_bytes(&w, s->page.base + e->off, e->len);
	}
	rc = codec_wr_err(&w);
	if (rc == 0)
		rc = offer_until_done(s, dest_id, w.base, (uint32_t)w.len);
	codec_wr_fini(&w);
	return rc;
}

static int co_fn
offer_worker(void *arg)
{
	struct source *s = arg;

	while (s->rc == 0 && s->next < s->end) {
		int rc = offer_next(s);

		if (s->rc == 0)
			s->rc = rc;
	}
	return 0;
}

/* Order the entries by destination. All sources offer at the same time, so each begins with the
 * destination after its own id, which spreads the load. */
static int
cmp_entry(const void *a, const void *b, void *arg)
{
	const struct entry *x = a, *y = b;
	uint32_t self_id = ((const struct source *)arg)->self_id;

	if (x->after_decoder != y->after_decoder)
		return x->after_decoder ? 1 : -1;
	if (x->dest_id != y->dest_id)
		return x->dest_id - self_id < y->dest_id - self_id ? -1 : 1;
	return x->off < y->off ? -1 : x->off > y->off;
}

static void co_fn
entries_offer(struct source *s, uint32_t end)
{
	struct co_group group;

	s->end = end;
	co_group_init(&group);
	for (uint32_t i = 1; i < OFFER_WIDTH && s->next + i < end; i++)
		/* after an error, fewer do the work */
		(void)co_group_spawn(&group, offer_worker, s);
	offer_worker(s);
	co_group_join(&group);
}

/* Offer all entries of the page, and empty it. Destinations that get their EC cells from another
 * one come last, so that they find those cells stored (server/ec/copy/ec_forward.c). */
static int co_fn
page_offer(struct source *s)
{
	uint32_t first_nr = 0;

	if (s->entry_nr == 0)
		return 0;
	qsort_r(s->entries, s->entry_nr, sizeof(*s->entries), cmp_entry, s);
	while (first_nr < s->entry_nr && !s->entries[first_nr].after_decoder)
		first_nr++;
	entries_offer(s, first_nr);
	entries_offer(s, s->entry_nr);
	s->page.len = s->entry_nr = s->next = 0;
	return s->rc;
}

/* Add an entry for the bytes that were written to the page from `off` on. */
static int
entry_add(struct source *s, uint32_t dest_id, size_t off, bool after_decoder)
{
	if (mem_grow(&s->entries, NULL, &s->entry_cap, s->entry_nr + 1, sizeof(*s->entries)) != 0)
		return -DER_NOMEM;
	s->entries[s->entry_nr++] = (struct entry){.dest_id = dest_id,
						   .off = (uint32_t)off,
						   .len = (uint32_t)(s->page.len - off),
						   .after_decoder = after_decoder};
	return codec_wr_err(&s->page);
}

/* --- objects --- */

static int
object_add(struct source *s, uint32_t dest_id, const struct vos_change *ch, bool after_decoder)
{
	uint32_t done = 0;
	int rc;

	do {
		uint32_t left = ch->punch_nr - done;
		uint32_t nr = left < ENTRY_PUNCH_NR ? left : ENTRY_PUNCH_NR;
		size_t off = s->page.len;

		catch_obj_put(&s->page, &ch->oid, nr > 0 ? ch->punch + done : NULL, nr);
		rc = entry_add(s, dest_id, off, after_decoder);
		done += nr;
	} while (rc == 0 && done < ch->punch_nr);
	return rc;
}

/* Record the size of the largest group for which the goal has too few fault domains, because the
 * pool must still allow its class afterwards. An interim rebuild leaves such a group in place. */
static void
width_record(struct pool_shard *pool, const struct oclass_shape *shape)
{
	const struct pool_map *goal = pool_map_goal(pool->map);

	if (shape->group_size + pool_map_interim_rank_nr(pool->map) >
		pool_map_usable_domain_nr(goal, shape->rank_level) &&
	    shape->group_size > pool->move.width)
		pool->move.width = shape->group_size;
}

static bool
page_is_full(const struct source *s)
{
	return s->page.len >= PAGE_BYTES ||
	       s->entry_nr >= PAGE_TARGET_NR * pool_map_target_nr(s->p->pool->map);
}

/* Return whether the stored position shows that the object has been offered and has not changed
 * since. */
static bool
is_copied(const struct source *s, const struct vos_change *ch)
{
	return ch->chg_epoch <= s->copied.epoch &&
	       position_covers(&s->copied, 0, s->cont->uuid, ch->oid.id);
}

/* Return the group's margin as an index below MAP_MARGIN_NR. An unavailable group gets the last
 * one. */
static uint32_t
margin_of(const struct dtx_group *g)
{
	int margin = place_margin(&g->shape, g->members);

	return map_batch_key(margin < 0 ? MAP_MARGIN_NR : margin, 0) / MAP_BUCKET_NR;
}

/* Add an entry for each member of the object's group that moves, if this target is its source.
 * Return 1 to make the scan pause. */
static int
object_visit(const struct vos_change *ch, void *arg)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct source *s = arg;
	struct dtx_group now;
	uint32_t member, after_decoder = 0;
	int rc;

	if (s->seen_nr++ == SCAN_NR || page_is_full(s))
		return 1;
	s->stored_nr++;
	s->last = ch->oid.id;
	if (move_group_now(s->cont, &ch->oid, &now, &member) != 0 ||
	    now.members[member].target_id != s->self_id)
		return 0;
	width_record(s->p->pool, &now.shape);
	s->wide |= pool_map_rack_wide(s->p->pool->map, &now.shape);
	rc = move_group_goal(s->cont, ch->oid.id, &now, goal);
	if (rc == 0)
		after_decoder = move_decoded_members(&now, goal);
	after_decoder &= after_decoder - 1; /* drop the first, whose owner decodes */
	for (uint32_t m = 0; rc == 0 && m < now.shape.group_size; m++) {
		if (goal[m].vacant || goal[m].target_id == now.members[m].target_id)
			continue;
		rc = loss_check_copies(s->cont, ch->oid.id, now.first);
		if (rc != 0 && rc != -DER_DATA_LOSS)
			return rc;
		/* A lost group cannot be reconstructed, so each owner hands over only its own
		 * shard. */
		rc = rc == 0 ? move_is_source(s->cont, &now, member, m) : m == member;
		/* A source has seen every write of the group, so it has the request ids. */
		s->cont->destinations->by_id[goal[m].target_id] |= rc > 0;
		if (s->purpose == SCAN_DESTINATIONS || is_copied(s, ch))
			rc = 0;
		s->offered_nr[margin_of(&now)] += rc > 0;
		if (rc > 0)
			rc = s->purpose == SCAN_OFFER
				 ? object_add(s, goal[m].target_id, ch,
					      after_decoder != 0 && (after_decoder >> m & 1) != 0)
				 : 0;
	}
	return rc;
}

/* Store the position that the scan had reached POSITION_LAG_MS ago. If a destination's storage is
 * reverted by only a few seconds, nobody can detect that, so the newest copies must be offered
 * again. */
static void co_fn
position_advance(const struct source *s)
{
	struct pass *p = s->p;
	uint64_t now_ns = xs_now_ns(p->svc->xs);

	if (p->reached.ns != 0 && now_ns - p->reached.ns < POSITION_LAG_MS * MS_NS)
		return;
	if (p->reached.ns != 0)
		position_store(p, VOS_COPY_REBUILD, p->reached.cont, p->reached.id);
	uuid_copy(p->reached.cont, s->cont->uuid);
	p->reached.id = s->last;
	p->reached.ns = now_ns;
}

/* Visit the objects that changed after lo, and yield after every SCAN_NR of them. */
static int co_fn
scan(struct source *s, uint64_t lo, enum scan_purpose purpose)
{
	static const struct vos_order ignore_prepared = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes q = {
	    .kind = VOS_LIST_OBJ, .lo = lo, .hi = UINT64_MAX, .order = &ignore_prepared};
	struct vos_anchor anchor = {0};
	int rc = 0;

	s->purpose = purpose;
	resync_set_work_class(s->p->svc, s->p->pool);
	s->copied = position_load(s->p, VOS_COPY_REBUILD);
	while (rc == 0 && anchor.state != VOS_ANCHOR_END) {
		s->seen_nr = 0;
		rc = interrupted(s);
		if (rc == 0)
			rc = vos_changes(s->vos, &q, &anchor, object_visit, s);
		INVARIANT(rc != -DER_TX_RESTART); /* aggregation has stayed below copied_to */
		if (rc == 0 && s->entry_nr > 0 &&
		    (page_is_full(s) || anchor.state == VOS_ANCHOR_END)) {
			rc = page_offer(s);
			if (rc == 0)
				position_advance(s);
		}
		co_yield();
		share_step(s->p->svc->steps);
	}
	fair_work_as(FAIR_SYSTEM);
	/* A renewal forgets which classes could survive a rack's loss, so flag the container
	 * now. */
	if (rc == 0 && s->wide != 0)
		rc = dtx_wide_confirm(s->p->svc, s->cont, s->p->map_ver, s->wide);
	return rc != 0 ? rc : interrupted(s);
}

/* --- request ids --- */

static uint64_t
states_hash(const struct pool_map *map)
{
	uint64_t hash = 0;

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		hash = hash_combine(hash, pool_map_target(map, i).state);
	return hash;
}

/* Make sure that cont->destinations covers the objects that this round will not visit. That takes a
 * scan of all objects after a restart, a new rebuild or a change of a target's state. */
static int co_fn
destinations_load(struct source *s)
{
	const struct pool_map *map = s->p->pool->map;
	uint32_t id_nr = pool_map_target(map, pool_map_target_nr(map) - 1).id + 1, up_ver;
	struct move_destinations *destinations = s->cont->destinations;

	dtx_self_of(s->p->svc, s->p->pool, &up_ver);
	if (destinations != NULL && destinations->id_nr == id_nr &&
	    destinations->states == states_hash(map) &&
	    destinations->map_ver >= pool_map_move(map)->begin_ver &&
	    destinations->map_ver > up_ver)
		return 0;
	free(destinations);
	s->cont->destinations = destinations =
	    mem_calloc(1, sizeof(*destinations) + id_nr * sizeof(bool));
	if (destinations == NULL)
		return -DER_NOMEM;
	destinations->id_nr = id_nr;
	destinations->states = states_hash(map);
	return s->p->lo == 0 ? 0 : scan(s, 0, SCAN_DESTINATIONS);
}

/* Offer the container's request ids to all its destinations. An id does not name its object, so a
 * destination is missed if aggregation has removed the object. A client with so old a request asks
 * the former members itself (client/object/obj_moved.c). */
static int co_fn
ids_offer(struct source *s)
{
	const struct pool_map *map = s->p->pool->map;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (s->cont->destinations->by_id[t.id])
			rc = entry_add(s, t.id, 0, false);
	}
	return rc != 0 ? rc : page_offer(s);
}

/* VOS does not know the size of an object, so each shard counts as an equal share of the
 * container. */
int co_fn
move_count_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	struct source s = {.p = p, .cont = cont, .vos = vos, .self_id = p->pool->self_id};
	struct vos_cont_space space;
	int rc = interrupted(&s);

	if (rc == 0)
		rc = destinations_load(&s);
	if (rc == 0)
		rc = scan(&s, 0, SCAN_COUNT);
	if (rc != 0 || s.stored_nr == 0)
		return rc;
	vos_cont_space(vos, &space);
	for (uint32_t i = 0; i < MAP_MARGIN_NR; i++)
		p->work[i] +=
		    move_work(space.scm_used, space.nvme_used) / s.stored_nr * s.offered_nr[i];
	return 0;
}

int co_fn
move_offer_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos)
{
	struct source s = {.p = p, .cont = cont, .vos = vos};
	int rc = interrupted(&s);

	if (rc != 0)
		return rc;
	s.self_id = p->pool->self_id;
	codec_wr_init(&s.page, CATCH_BUF_MAX);
	rc = destinations_load(&s);
	if (rc == 0)
		rc = scan(&s, p->lo, SCAN_OFFER);
	if (rc == 0)
		cont->destinations->map_ver = p->map_ver;
	if (rc == 0 && pool_map_move(p->pool->map)->phase == MOVE_SWITCH)
		rc = ids_offer(&s);
	codec_wr_fini(&s.page);
	free(s.entries);
	return rc;
}
