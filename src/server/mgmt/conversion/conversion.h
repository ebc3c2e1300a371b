/*
 * What the leader does while the service's state is below feature level 10: it refuses most
 * requests until `dmg system upgrade` has converted the state. README.md has the steps.
 */
#ifndef MGMT_CONVERSION_H
#define MGMT_CONVERSION_H

#include "server/mgmt/leader/leader.h"

/* Update mgmt->leading and mgmt->awaits_conversion. Call this when the replica has gained or lost
 * the leadership, or has applied a command while it awaits a conversion. */
void ms_conversion_judge(struct mgmt *mgmt, bool is_leader);
/* Answer an admitted request while mgmt->awaits_conversion. Most get -DER_DF_INCOMPT. */
int co_fn ms_conversion_request(struct mgmt *mgmt, struct ms_req *req);
void ms_conversion_forget(struct mgmt *mgmt);

#endif
