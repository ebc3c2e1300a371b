/*
 * What libdaos exports for a mount that renews the open delegations of its files
 * (proto/opens_defs.h). Results are DER codes.
 */
#ifndef CLIENT_LIB_OPENS_H
#define CLIENT_LIB_OPENS_H

#include "proto/opens_defs.h"

#pragma GCC visibility push(default)

/*
 * Report on the mount's open files to the management service. Only one call may run at a time, and
 * it takes two seconds at most. *ticket is that of the last reply, and becomes that of this one.
 * The process has the service's pool map afterwards. -DER_NOSYS: the pool takes no reports.
 */
int dc_opens_report(daos_handle_t coh, enum opens_report report, uint64_t *ticket);
/*
 * While this is on, the running job's reads of objects wait for no target. They fail with
 * -DER_DATA_LOSS if the pool map has no member for them, and with -DER_UNREACH if the members are
 * silent or were a moment ago.
 */
void dc_impatient(bool on);

#pragma GCC visibility pop

#endif
