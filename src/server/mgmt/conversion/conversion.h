/* The leader of a service whose state is below level 10. README.md has the steps. */
#ifndef MGMT_CONVERSION_H
#define MGMT_CONVERSION_H

#include "server/mgmt/leader/leader.h"

/* The replica has gained or lost the leadership, or has applied a command as such a leader. This
 * sets mgmt->leading and mgmt->awaits_conversion. */
void ms_conversion_judge(struct mgmt *mgmt, bool is_leader);
/* Answer an admitted request while mgmt->awaits_conversion. Most get -DER_DF_INCOMPT. */
int co_fn ms_conversion_request(struct mgmt *mgmt, struct ms_req *req);
void ms_conversion_forget(struct mgmt *mgmt);

#endif
