/*
 * Computes from a pool's placement what the losses that it promises to survive would do to it.
 * Health, the warnings of a drain or an extension, and a rebuild that is short of space all ask
 * here. README.md, "Forecasts", has the method.
 */
#ifndef MGMT_HEALTH_FORECAST_H
#define MGMT_HEALTH_FORECAST_H

#include "server/mgmt/mgmt_internal.h"

enum loss_kind { LOSS_SERVER, LOSS_SERVERS, LOSS_RACK, LOSS_KIND_NR };

/* A growth is the factor by which the data on the fullest target grows. All fields describe the
 * layout after the pool's pending rebuilds, drains and extensions. */
struct forecast {
	double pending_growth;       /* through those changes */
	double growth[LOSS_KIND_NR]; /* through the worst further loss; 0: none is promised */
	uint32_t rd_fac;             /* the highest, and so the servers of LOSS_SERVERS */
	bool has_spare;              /* the default classes leave a server to rebuild on */
	bool needs_every_rack;       /* a class that has once survived a rack's loss does not now */
};

/* A rebuild may always fill a target to this share. */
#define REBUILD_FILL 0.92

/* Without with_losses, this computes only pending_growth. It yields, so look the pool up again. */
int co_fn forecast_get(struct mgmt *mgmt, const struct st_pool *pool, bool with_losses,
		       struct forecast *ret_forecast);
/* Return the share of the fullest target that may be used, if a rebuild with this growth is to fit.
 * It fits if it ends within REBUILD_FILL, half of the free space, or what space_rb has kept. */
double forecast_fill_max(const struct st_pool *pool, double growth);

/* Return the share of a tier that is used. */
static inline double
tier_fill(uint64_t total, uint64_t free_bytes)
{
	return total > free_bytes ? (double)(total - free_bytes) / (double)total : 0;
}

#endif
