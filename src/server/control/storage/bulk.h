/*
 * The devices of an engine's bulk tier, one by one. Here a directory also counts as a device.
 *
 * Each has a place, which says what it holds for which targets (store/dev/roles.h). The metadata
 * tier records a mark for each place. Its generation rises when the device is replaced, so the old
 * device is not taken for the new one if it turns up again.
 */
#ifndef SERVER_CONTROL_BULK_H
#define SERVER_CONTROL_BULK_H

#include <limits.h>

#include "server/control/storage/storage.h"

struct bulk_mark {
	uint32_t generation; /* 0: it is the first device at this place */
	bool faulty;         /* an administrator has said so */
};
struct bulk_mark bulk_mark(const struct conf_engine *e, unsigned idx);
int bulk_mark_set(const struct conf_engine *e, unsigned idx, struct bulk_mark mark,
		  char err[CONF_ERR_LEN]);
uint32_t bulk_next_generation(const struct conf_engine *e, unsigned idx);

enum bulk_kind {
	BULK_OWN,     /* the one that belongs there */
	BULK_OTHER,   /* blank, or somebody else's */
	BULK_MISSING, /* or unreadable */
	BULK_UNKNOWN, /* daos_server lacks the memory or the descriptors to read it */
};
/* Return what is at the name. why: set unless it is BULK_OWN. */
enum bulk_kind bulk_identify(const struct conf_engine *e, unsigned idx, const char *name,
			     char why[CONF_ERR_LEN]);
/* May the engine open the device at its start? 1 or 0, or -DER_NOMEM as with BULK_UNKNOWN. */
int bulk_usable(const struct conf_engine *e, unsigned idx, char why[CONF_ERR_LEN]);

/* Return where the target has its files of this role; "" if it has none. */
const char *bulk_name_for(const struct conf_engine *e, uint32_t role, uint32_t target);
/* Get the name that the configuration file has for this device now. */
void bulk_name_in_file(const struct server_conf *conf, unsigned engine_idx, unsigned idx,
		       char name[PATH_MAX]);
/* Use it from now on. */
int bulk_rename(const struct server_conf *conf, unsigned engine_idx, unsigned idx,
		const char *name);
/* Make a device of BULK_OTHER ready for the place, with the next generation. check: only say
 * whether it would go ahead. The mark does not change. */
int bulk_format(const struct server_conf *conf, const struct conf_engine *e, unsigned idx,
		const char *name, struct format_opts opts, bool check, char err[CONF_ERR_LEN]);

#endif
