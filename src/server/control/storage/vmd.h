/*
 * The address of an Intel VMD (Volume Management Device) in bdev_list stands for all drives behind
 * it.
 *
 * Formatting fixes the number of an engine's devices, and a drive that has failed vanishes from its
 * VMD. The engine's directory therefore records the drives that formatting found.
 */
#ifndef SERVER_CONTROL_VMD_H
#define SERVER_CONTROL_VMD_H

#include "server/control/config/server_conf.h"

/* One more than an engine may have, so that the check of the tier sees a list that is too long. */
enum { VMD_LIST_MAX = SERVER_BULK_MAX + 1 };

/* Fills names with the tier's bdev_list, in which drives replace each VMD, and sets e->has_vmd. The
 * names are freed with the configuration file. Returns their number, or -DER_NOMEM. */
int vmd_expand(struct conf_file *file, struct conf_engine *e, const struct conf_storage *tier,
	       char *names[VMD_LIST_MAX]);
/* Records the drives of an engine that is being formatted. */
int vmd_store(const struct conf_engine *e, char err[CONF_ERR_LEN]);

#endif
