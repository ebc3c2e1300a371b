/* The model's judgement of vos_diff(). */
#ifndef STORE_VOS_MODEL_DIFF_H
#define STORE_VOS_MODEL_DIFF_H

#include "store/vos/model/vos_model.h"

/* Results as of vm_compare(). The listing is interrupted at random. */
int co_fn vm_compare_diff(const struct vm_model *m, struct vos_cont *cont,
			  daos_epoch_range_t epochs, struct vm_rng *rng);

#endif
