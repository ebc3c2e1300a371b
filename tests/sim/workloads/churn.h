/* An administrator who makes and removes pools all the time, and a user who does so with containers
 * in the workload's pool. */
#ifndef SIM_CHURN_H
#define SIM_CHURN_H

#include "cluster.h"

struct churn {
	struct sc *sc;
	uint32_t rd_fac; /* of its containers */
	bool stop;
	bool calm; /* no more containers */
	struct co_future ended;
	uint32_t serial;
	uint32_t removed_nr, failed_nr;
	uint32_t cont_nr;
};
/* The user is the first client, connected to the pool. */
void churn_begin(struct churn *ch, struct sc *sc, uint32_t rd_fac);
/* The user comes to an end: a program, see sc_join(). */
void churn_calm(struct churn *ch);
/* Also checks that no engine has anything left of the pools but the workload's one. */
void churn_end(struct churn *ch);

#endif
