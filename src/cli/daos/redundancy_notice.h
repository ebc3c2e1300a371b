#ifndef CLI_DAOS_REDUNDANCY_NOTICE_H
#define CLI_DAOS_REDUNDANCY_NOTICE_H

#include <daos.h>
#include <jansson.h>

/* Tell a user at a terminal that a new container has no redundancy, once for each pool. `asked` has
 * the properties that the user gave, or is NULL. `created` is the result of `container query`. */
void redundancy_notice(daos_prop_t *asked, const json_t *created);

#endif
