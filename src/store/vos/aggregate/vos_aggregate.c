/*
 * Aggregation as its caller sees it: fixes the epoch of a pass, below intents and changes under
 * way, and runs steps of trimming (vos_trim.c) for a budget of time. A sweep is a pass without an
 * epoch.
 */
#define LOG_FACILITY "vos"
#include "store/vos/aggregate/vos_trim.h"

/* With one step in each of its long turns, a saturated event loop would leave aggregation far less
 * than its share. */
enum { TURN_STEPS = 32 };

/* Is every epoch of one list in the other? Duplicates do not matter. */
static bool
same_keep(const struct vos_cont *cont, const uint64_t *keep, uint32_t keep_nr)
{
	uint32_t i, j, matched = 0;

	for (i = 0; i < keep_nr; i++) {
		for (j = 0; j < cont->keep_nr && cont->keep[j] != keep[i]; j++)
			;
		if (j == cont->keep_nr)
			return false;
	}
	for (j = 0; j < cont->keep_nr; j++)
		for (i = 0; i < keep_nr; i++)
			if (cont->keep[j] == keep[i]) {
				matched++;
				break;
			}
	return matched == cont->keep_nr;
}

/* Changes under way that have their epochs, and intents, must still find room above. */
static uint64_t
below_flights(const struct vos_cont *cont, uint64_t below)
{
	uint64_t oldest = vos_dtx_oldest(cont);

	if (oldest <= below)
		below = oldest - 1;

	list_for_each_entry (flight, const struct vos_flight, link, &cont->flights)
		if (flight->epoch <= below)
			below = flight->epoch - 1;
	return below;
}

/* A new pass; none (cont->agg stays NULL) when changes under way leave nothing to do. */
static int co_fn
agg_start(struct vos_cont *cont, uint64_t want, const uint64_t *keep, uint32_t keep_nr)
{
	uint64_t below = below_flights(cont, want);
	int rc;

	vos_trim_destroy(cont->agg);
	cont->agg = NULL;
	if (below < cont->df->agg_epoch || below == 0)
		return 0;
	rc = vos_cont_set_aggregated(cont, below, keep, keep_nr);
	if (rc == 0)
		rc = vos_trim_create(cont, VOS_TRIM_BELOW, below, &cont->agg);
	if (rc != 0)
		return rc;
	cont->agg->want = want;
	cont->agg->clean = cont->df->agg_done;
	return vos_trim_restore(cont->agg);
}

static int co_fn
agg_end(struct vos_cont *cont, bool complete)
{
	int rc;

	if (!complete)
		cont->agg->done_to = cont->df->agg_done;
	rc = vos_cont_set_agg_done(cont, &cont->agg->done_to);
	vos_trim_destroy(cont->agg);
	cont->agg = NULL;
	return rc;
}

/* At least one step. */
static int co_fn
steps_until(struct vos_trim *trim, uint64_t end_ns, bool *ret_more)
{
	struct xs *xs = trim->cont->pool->xs;
	uint32_t step_nr = 0;
	int rc;

	while ((rc = vos_trim_step(trim, ret_more)) == 0 && *ret_more &&
	       xs_now_fresh_ns(xs) < end_ns)
		if (++step_nr % TURN_STEPS == 0)
			co_yield();
	return rc;
}

int co_fn
vos_aggregate(struct vos_cont *cont, uint64_t below, const uint64_t *keep, uint32_t keep_nr,
	      uint64_t budget_ns, bool *ret_more)
{
	uint64_t end_ns = xs_now_fresh_ns(cont->pool->xs) + budget_ns;
	bool more = false;
	int rc;

	rc = vos_cont_check(cont);
	if (rc != 0)
		return rc;
	if (below == 0 || below == UINT64_MAX)
		return -DER_INVAL;
	if (cont->agg_running)
		return -DER_BUSY;
	cont->agg_running = true;
	cont->refs++;
	if (cont->agg == NULL || cont->agg->want != below || !same_keep(cont, keep, keep_nr))
		rc = agg_start(cont, below, keep, keep_nr);
	if (rc == 0 && cont->agg != NULL)
		rc = steps_until(cont->agg, end_ns, &more);
	if (rc == 0 && !more && cont->agg != NULL)
		rc = agg_end(cont, !cont->agg->incomplete);
	if (rc == -DER_NOSPACE && cont->agg != NULL)
		(void)agg_end(cont, false); /* a later pass may find something to free first */
	cont->agg_running = false;
	vos_cont_close(cont);
	if (rc == 0)
		*ret_more = more;
	return rc;
}

uint64_t
vos_aggregate_unfinished(const struct vos_cont *cont)
{
	if (cont->agg != NULL)
		return cont->agg->want;
	return vos_agg_is_saved(cont) ? cont->df->agg_epoch : 0;
}

int co_fn
vos_sweep(struct vos_cont *cont, uint64_t budget_ns, bool *ret_more)
{
	uint64_t end_ns = xs_now_fresh_ns(cont->pool->xs) + budget_ns;
	int rc = vos_cont_check(cont);

	*ret_more = false;
	if (rc != 0 || (cont->swept && cont->sweep == NULL))
		return rc;
	if (cont->agg_running)
		return -DER_BUSY;
	if (cont->sweep == NULL) {
		rc = vos_trim_create(cont, VOS_TRIM_FLOOR, 0, &cont->sweep);
		if (rc != 0)
			return rc;
		cont->sweep->clean = cont->df->agg_done;
		cont->swept = true;
	}
	cont->agg_running = true;
	cont->refs++;
	rc = steps_until(cont->sweep, end_ns, ret_more);
	if (rc == 0 && !*ret_more) {
		vos_trim_destroy(cont->sweep);
		cont->sweep = NULL;
		*ret_more = !cont->swept;
	}
	cont->agg_running = false;
	vos_cont_close(cont);
	return rc;
}
