/* What the management service adds to the metrics of its engine. */
#ifndef SERVER_MGMT_COUNTS_H
#define SERVER_MGMT_COUNTS_H

#include "proto/metrics.pb-c.h"

struct mgmt;
/* Add the service's counters to rep. mgmt may be NULL. The caller frees the result, and must not
 * yield before it has packed rep. */
void *mgmt_counts_describe(const struct mgmt *mgmt, Met__Reply *rep);

#endif
