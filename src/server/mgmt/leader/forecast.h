/* How full a pool's targets get after a rebuild. */
#ifndef MGMT_LEADER_FORECAST_H
#define MGMT_LEADER_FORECAST_H

#include "server/mgmt/leader/leader.h"

/* LOSS_REMOVAL: the lost server is then removed, if that makes the pool renew its placement. */
enum loss_kind { LOSS_SERVER, LOSS_REMOVAL, LOSS_SERVERS, LOSS_RACK, LOSS_KIND_NR };

/* A growth is the factor by which the data on the fullest target grows. All fields describe the
 * layout after the pool's pending rebuilds, drains and extensions. */
struct forecast {
	double pending_growth;       /* through those changes */
	double renewal_growth;       /* by removing the servers that have left; 0: nothing moves */
	double growth[LOSS_KIND_NR]; /* by the worst further loss; 0: not promised */
	uint32_t rd_fac;             /* the highest; LOSS_SERVERS loses so many */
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
/* Tell whether a move fits by that rule. A drain needs no margin, as the administrator chose it. */
bool forecast_has_room(const struct st_pool *pool, double fill, double growth, bool drains);

/* Return the share of a tier that is used. */
static inline double
tier_fill(uint64_t total, uint64_t free_bytes)
{
	return total > free_bytes ? (double)(total - free_bytes) / (double)total : 0;
}

#endif
