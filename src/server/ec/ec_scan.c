/*
 * Stripes that were left as they were: looked for by whoever leads their dkey now.
 *
 * What a leader noted (ec_note.c) is gone with it: after a restart, when somebody else leads, when
 * a member was away and folding rested. Each of these comes with another pool map. So whenever a
 * pool has one, and nothing in it is missing, every dkey that is led here is looked at once, and
 * folded if there is something to fold. So it is when more was written than could be noted. A look
 * at a dkey in which nothing is to be done reads the index only; the scan takes a small part of the
 * time. It leaves out what has not changed since the pool was last known to be folded.
 */
#define LOG_FACILITY "ec"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/cont/cont_pins.h"
#include "server/pool/cont_list.h"
#include "server/ec/ec_note.h"
#include "server/ec/ec_unpin.h"
#include "server/share/steps.h"

enum {
	SCAN_AGAIN_MS = 5000,  /* after something that could not be looked at */
	SCAN_ROOM_MS = 300000, /* after a stripe found no room */
};

struct scan {
	struct ec_svc *svc;
	struct pool_shard *pool;
	uint32_t map_ver;
	bool blocked; /* a group was not whole */
};

static bool
over(const struct scan *s)
{
	return s->svc->stopping || s->pool->map_ver != s->map_ver ||
	       s->pool->state != POOL_SHARD_OPEN;
}

static int co_fn
scan_dkey(struct ec_bound *b, const daos_key_t *dkey, void *arg)
{
	struct scan *s = arg;
	int rc;

	if (over(s))
		return -DER_CANCELED;
	fair_work_as(ec_is_hurried(s->svc) ? FAIR_RECLAIM : FAIR_AGGREGATION);
	s->blocked |= b->away != 0 || b->moves;
	rc = b->away == 0 && !b->moves ? ec_fold_dkey(b, dkey, false, true) : 0;
	share_step(s->svc->dtx->steps);
	return rc;
}

/* --- pools --- */

uint32_t
ec_folded_key(const struct pool_shard *pool)
{
	/* Older pools have other keys, so what their releases have left undone is found once:
	 * incomplete stripes, and pins beneath holes. */
	return pool_map_move(pool->map)->layout_ver ^ 7u << 29;
}

static int co_fn
scan_pool(struct scan *s)
{
	uint64_t folded = vos_pool_folded(s->pool->vos, ec_folded_key(s->pool));
	struct catch_conts c = {0};
	bool requested = true;
	int rc = vos_cont_list(s->pool->vos, catch_conts_add, &c), rc2 = 0;

	s->pool->unnoted = false;
	for (uint32_t i = 0; rc == 0 && i < c.nr && !over(s); i++) {
		struct cont_shard *cont;
		int one = cont_enter_known(s->svc->dtx->conts, s->pool->uuid, c.v[i], &cont);

		if (one == 0) {
			one = s->pool->unpinned_ver == s->map_ver
				  ? 0
				  : ec_unpin_request(s->svc, cont, folded);
			requested &= one == 0;
			one = ec_each_led(s->svc, cont, DAOS_OBJ_NIL, folded, scan_dkey, s) ?: one;
			cont_leave(cont);
		} else if (one != -DER_NO_HDL) {
			requested = false;
		}
		if (one != 0 && one != -DER_NO_HDL)
			rc2 = one;
	}
	free(c.v);
	if (rc == 0 && requested && !over(s))
		s->pool->unpinned_ver = s->map_ver;
	rc = rc != 0 ? rc : rc2;
	if (rc == 0 && !over(s) && !s->pool->unnoted) {
		s->pool->folded_ver = s->map_ver;
		if (!s->blocked)
			s->pool->piled_bytes = 0;
	}
	return rc;
}

/* --- which pools --- */

struct pick {
	struct ec_svc *svc;
	struct pool_shard *pool;
	uint32_t skip;
};

static void
pick_other_map(struct pool_shard *pool, void *arg)
{
	struct pick *pick = arg;

	if (pick->pool != NULL || pool->state != POOL_SHARD_OPEN || pool->map == NULL ||
	    pool->folded_ver == pool->map_ver || !dtx_is_whole(pick->svc->dtx, pool) ||
	    pick->skip-- > 0)
		return;
	if (pool_shard_reenter(pool) == 0)
		pick->pool = pool;
}

/* Returns whether something is left. */
static bool co_fn
scan_round(struct ec_svc *svc)
{
	uint32_t left_nr = 0;

	while (!svc->stopping) {
		struct pick pick = {.svc = svc, .skip = left_nr};
		struct scan s = {.svc = svc};
		int rc;

		pool_tab_walk(svc->dtx->conts->pools, pick_other_map, &pick);
		if (pick.pool == NULL)
			break;
		s.pool = pick.pool;
		s.map_ver = pick.pool->map_ver;
		svc->scanning = s.pool;
		rc = scan_pool(&s);
		svc->scanning = NULL;
		if (rc != 0)
			log_debug("not all stripes looked at: " ERR_F, ERR_P(rc));
		left_nr += pick.pool->folded_ver != pick.pool->map_ver;
		pool_shard_leave(pick.pool);
	}
	return left_nr > 0;
}

void
ec_scan_again(struct ec_svc *svc, struct pool_shard *pool)
{
	if (pool->folded_ver != 0)
		co_waitq_wake_all(&svc->dtx->catch_wake);
	pool->folded_ver = 0;
	pool->unnoted = true;
}

void
ec_scan_later(struct ec_svc *svc)
{
	if (svc->rescan_ns != 0)
		return;
	svc->rescan_ns = xs_now_ns(svc->xs) + SCAN_ROOM_MS * 1000000ull;
	co_waitq_wake_all(&svc->dtx->catch_wake);
}

static void
rescan(struct pool_shard *pool, void *svc)
{
	ec_scan_again(svc, pool);
}

void co_fn
ec_scan_settled(struct ec_svc *svc, struct pool_shard *pool, uint64_t epoch)
{
	if (pool->folded_ver == pool->map_ver && svc->rescan_ns == 0 &&
	    !ec_notes_wait_long(svc, pool->uuid) && !cont_pins_pending(svc->dtx->conts, pool->uuid))
		(void)vos_pool_set_folded(pool->vos, ec_folded_key(pool), epoch);
}

void co_fn
ec_scan_run(struct ec_svc *svc)
{
	while (!svc->stopping) {
		bool left = scan_round(svc);
		uint64_t until =
		    left ? xs_now_ns(svc->xs) + SCAN_AGAIN_MS * 1000000ull : svc->rescan_ns;

		if (!svc->stopping)
			co_waitq_wait(&svc->dtx->catch_wake, until);
		if (!svc->stopping && svc->rescan_ns != 0 && xs_now_ns(svc->xs) >= svc->rescan_ns) {
			svc->rescan_ns = 0;
			pool_tab_walk(svc->dtx->conts->pools, rescan, svc);
		}
	}
}
