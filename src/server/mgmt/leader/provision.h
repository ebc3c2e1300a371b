/* Creating a pool on ranks that are new to it, or whose storage was replaced. */
#ifndef MGMT_LEADER_PROVISION_H
#define MGMT_LEADER_PROVISION_H

#include "server/mgmt/leader/leader.h"

/* Tell whether a running rank has targets that may be down only because it could not create the
 * pool. */
bool ms_provision_pending(struct mgmt *mgmt, const struct st_pool *pool);
/* Act on a rank's answer to OPC_ENG_POOL_QUERY. retry: also ask one that has refused before. */
void co_fn ms_provision(struct mgmt *mgmt, const uuid_t pool, const struct ms_answer *answer,
			bool retry);

#endif
