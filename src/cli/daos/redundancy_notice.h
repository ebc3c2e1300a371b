#ifndef CLI_DAOS_REDUNDANCY_NOTICE_H
#define CLI_DAOS_REDUNDANCY_NOTICE_H

#include <daos.h>
#include <jansson.h>

/* Say so if a new container has no redundancy although its pool has several fault domains, or
 * has more than its pool allows. `created` is the result of `container query`. */
void redundancy_notice(daos_handle_t coh, const json_t *created);

#endif
