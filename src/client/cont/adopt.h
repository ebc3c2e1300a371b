/*
 * Taking over the handles of a process that has ended, as a new dfuse does when it replaces an old
 * one.
 */
#ifndef CLIENT_CONT_ADOPT_H
#define CLIENT_CONT_ADOPT_H

#include <daos_types.h>

/* Ask the service whether an imported handle is open. */
__attribute__((visibility("default"))) int dc_cont_verify(daos_handle_t coh);
/* If `handles` is set, treat an imported container handle and its pool handle as this process's
 * own, so that closing them ends them. If `session` is not 0, take over that session of locks too.
 * Returns a DER code. */
__attribute__((visibility("default"))) int dc_cont_adopt(daos_handle_t coh, bool handles,
							 uint64_t session);
/* Tell the service that no older program uses these handles any more, so that they do not block an
 * upgrade of the pool. */
__attribute__((visibility("default"))) int dc_cont_release_tell(daos_handle_t coh);
/* Has the container's pool enabled this feature of proto/feature.h? */
__attribute__((visibility("default"))) bool dc_cont_has_feature(daos_handle_t coh,
								uint64_t feature);
/* Return the latest layout version of pools that this release supports. */
__attribute__((visibility("default"))) uint32_t dc_layout_supported(void);
/* Tell the service that a program which supports this layout version will get these handles. They
 * then block an upgrade beyond it. -DER_NOTSUPPORTED: that program cannot use the pool. */
__attribute__((visibility("default"))) int dc_cont_hand_over(daos_handle_t coh, uint32_t layout);

#endif
