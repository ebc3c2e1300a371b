/* Stores a delta by writing only the blocks of the parity that it changes. */
#ifndef SERVER_EC_PATCH_H
#define SERVER_EC_PATCH_H

#include "server/ec/ec.h"

/* Choose the ranges that this member writes, in w->patches, and split the old parity there. `old`
 * has its bytes. Returns false if the member is to write the whole parity instead. */
bool co_fn ec_patch_plan(struct ec_write *w, const struct ec_fold *f, const uint8_t *old,
			 const uint8_t *delta);
/* Turn the update of the whole parity in w->io into a patch of those ranges. */
void ec_patch_io(struct ec_write *w, const struct ec_fold *f);
/* Copy those ranges from the new parity into the update. */
void ec_patch_fill(const struct ec_write *w, const struct ec_fold *f, const uint8_t *parity,
		   struct vos_update *up);

#endif
