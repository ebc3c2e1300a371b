/*
 * Forecasts how full a pool's targets get after its pending rebuilds, and after further failures
 * (../health/README.md, "Forecasts").
 */
#ifndef MGMT_LEADER_FORECAST_H
#define MGMT_LEADER_FORECAST_H

#include "server/mgmt/leader/leader.h"

/* The further failures: one server, one server that is then removed, rd_fac servers, or a rack.
 * LOSS_REMOVAL applies only if the removal makes the pool renew its placement. */
enum loss_kind { LOSS_SERVER, LOSS_REMOVAL, LOSS_SERVERS, LOSS_RACK, LOSS_KIND_NR };

/* A growth is the factor by which the data on the fullest target grows. All fields describe the
 * layout after the pool's pending rebuilds, drains and extensions. */
struct forecast {
	double pending_growth; /* the growth that those changes cause */
	double renewal_growth; /* the growth if departed servers are removed; 0: nothing moves */
	/* The growth by the worst failure of each kind. 0: the pool does not promise to survive
	 * it. */
	double growth[LOSS_KIND_NR];
	uint32_t rd_fac; /* the pool's highest; LOSS_SERVERS loses that many servers */
	bool has_spare;  /* the default classes leave a server to rebuild on */
	/* An object class that used to survive the loss of a rack no longer does. */
	bool needs_every_rack;
};

/* A rebuild may always fill a target to this share. */
#define REBUILD_FILL 0.92

/* Compute a pool's forecast. Without with_losses, only pending_growth is computed. This yields, so
 * look the pool up again afterwards. */
int co_fn forecast_get(struct mgmt *mgmt, const struct st_pool *pool, bool with_losses,
		       struct forecast *ret_forecast);
/* Return the share of the fullest target that may be used, if a rebuild with this growth is to fit.
 * It fits if it fills that target to at most REBUILD_FILL, takes at most half of the free space, or
 * needs no more than the pool's space_rb has reserved. */
double forecast_fill_max(const struct st_pool *pool, double growth);
/* Tell whether a rebuild fits by that rule, if the fullest target is used to `fill`. A drain needs
 * no margin, because the administrator chose it. */
bool forecast_has_room(const struct st_pool *pool, double fill, double growth, bool drains);

/* Return the share of a tier that is used. */
static inline double
tier_fill(uint64_t total, uint64_t free_bytes)
{
	return total > free_bytes ? (double)(total - free_bytes) / (double)total : 0;
}

#endif
