/* What other parts of the client ask about snapshots. */
#ifndef CLIENT_CONT_SNAP_H
#define CLIENT_CONT_SNAP_H

#include "client/cont/cont.h"

/* Return the epoch of the newest snapshot. It is 0 if there is none, or if the service has not
 * answered. */
uint64_t co_fn cont_snap_newest(struct op *op, struct cont *cont);

#endif
