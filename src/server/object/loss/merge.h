/* The steps that make the replicas of a lost group agree: see proto/object/reset_defs.h. */
#ifndef SERVER_LOSS_MERGE_H
#define SERVER_LOSS_MERGE_H

#include "server/dtx/dtx_group.h"

/* Append the first step for the group of this shard to a reply. */
int merge_announce(const struct cont_shard *cont, const struct vos_oid *oid,
		   struct codec_wr *reply);
/* Run the step for a shard of this target, and append the group's next step if there is one. */
int co_fn merge_step(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_oid *oid,
		     struct codec_wr *reply);

#endif
