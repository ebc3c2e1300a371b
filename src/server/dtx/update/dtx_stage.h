/* Having the members take the data of an update before it has an epoch. */
#ifndef SERVER_DTX_STAGE_H
#define SERVER_DTX_STAGE_H

#include "server/dtx/dtx.h"

/* Send the members their parts of an update that this target is about to lead. That only saves
 * time, so it cannot fail. The same coroutine must call dtx_stage_end(), before the data goes. */
void co_fn dtx_stage_start(struct dtx_svc *svc, struct dtx_change *c);
/* Have the members drop what no prepare has used. rc is the update's result. */
void co_fn dtx_stage_end(struct dtx_svc *svc, struct dtx_change *c, int rc);

#endif
