/*
 * Identifies and replaces the single devices of an engine's bulk tier. Here a directory also counts
 * as a device.
 *
 * A device's place is its index in the engine's list, which decides what it holds for which targets
 * (store/dev/roles.h). The metadata tier has a struct bulk_mark for each place. Its generation
 * rises when the device is replaced, so the old device is not taken for the new one if it turns up
 * again.
 */
#ifndef SERVER_CONTROL_BULK_H
#define SERVER_CONTROL_BULK_H

#include <limits.h>

#include "server/control/storage/storage.h"

struct bulk_mark {
	uint32_t generation; /* 0: it is the first device at this place */
	bool faulty;         /* an administrator has set it to faulty */
};
struct bulk_mark bulk_mark(const struct conf_engine *e, unsigned idx);
int bulk_mark_set(const struct conf_engine *e, unsigned idx, struct bulk_mark mark,
		  char err[CONF_ERR_LEN]);
uint32_t bulk_next_generation(const struct conf_engine *e, unsigned idx);

enum bulk_kind {
	BULK_OWN,     /* the device that belongs at this place */
	BULK_OTHER,   /* blank, or somebody else's */
	BULK_MISSING, /* or unreadable */
	BULK_UNKNOWN, /* daos_server lacks the memory or the descriptors to read it */
};
/* Tell whether the device with this name is the one for place idx. If not, `why` says what it
 * is. */
enum bulk_kind bulk_identify(const struct conf_engine *e, unsigned idx, const char *name,
			     char why[CONF_ERR_LEN]);
/* Return 1 if the engine may open the device at its start, and otherwise 0. -DER_NOMEM: that is not
 * known, as with BULK_UNKNOWN. */
int bulk_usable(const struct conf_engine *e, unsigned idx, char why[CONF_ERR_LEN]);

/* Return where the target has its files of this role; "" if it has none. */
const char *bulk_name_for(const struct conf_engine *e, uint32_t role, uint32_t target);
/* Get the name that the configuration file has for this device now. */
void bulk_name_in_file(const struct server_conf *conf, unsigned engine_idx, unsigned idx,
		       char name[PATH_MAX]);
/* Use the device with this name for place idx from now on. */
int bulk_rename(const struct server_conf *conf, unsigned engine_idx, unsigned idx,
		const char *name);
/* Format a BULK_OTHER device for place idx, with the next generation. With `check`, only report
 * whether that would be allowed. This does not change the place's bulk_mark. */
int bulk_format(const struct server_conf *conf, const struct conf_engine *e, unsigned idx,
		const char *name, struct format_opts opts, bool check, char err[CONF_ERR_LEN]);

#endif
