/* The findings of the management service about the health of a simulated cluster. */
#ifndef SIM_FINDINGS_H
#define SIM_FINDINGS_H

#include "cluster.h"

#define SC_ANY_NODE UINT32_MAX

/* How many there are. kind: NULL for all warnings or worse. node: one that they must name, or
 * SC_ANY_NODE. An error if the service does not answer within 5 s. */
int sc_finding_nr(struct sc *sc, const char *kind, uint32_t node);
/* The same in a coroutine of the administrator. */
int co_fn sc_finding_nr_co(struct sc *sc, const char *kind, uint32_t node);
/* Until there is such a finding, or none. False after limit_ns. */
bool sc_wait_finding(struct sc *sc, const char *kind, uint32_t node, bool wanted,
		     uint64_t limit_ns);

#endif
