/* daos container destroy, undelete, purge and list --destroyed, and the property protect. */
#ifndef CLI_DAOS_CONT_DESTROY_H
#define CLI_DAOS_CONT_DESTROY_H

#include "cli/daos/daos_cmd.h"

#define DESTROYED_OPT                                                                              \
	{                                                                                          \
		"destroyed", 0, NULL, "instead: destroyed containers that the pool still keeps",   \
		    false                                                                          \
	}

extern const struct cli_opt cont_destroy_opts[], cont_undelete_opts[];
int run_destroy(struct cli *cli);
int run_undelete(struct cli *cli);
int run_purge(struct cli *cli);
int run_list_destroyed(struct cli *cli);

/* Turn `protect` off in the properties of a new container, so that a creation that fails can be
 * undone. Returns whether it was on. prop may be NULL. */
bool protect_take(daos_prop_t *prop);
/* Protects the new, open container. */
int protect_new(struct cli *cli, const struct target *t);

#endif
