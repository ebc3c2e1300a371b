/*
 * What libdaos exports for the repair of a container that has lost data. A lost group refuses all
 * requests until it is reset (client/dfs/check/README.md). Results are DER codes.
 */
#ifndef CLIENT_LIB_LOSSES_H
#define CLIENT_LIB_LOSSES_H

#include "proto/object/reset_defs.h"

struct dc_losses {
	uint32_t loss_ver;    /* the map version of the container's last loss; 0: it has had none */
	uint32_t pending;     /* one bit for each enum reset_scope that may have lost groups */
	uint64_t reset_epoch; /* of the last reset, or 0 */
	/* Groups that have gone on with older copies may lack writes up to this epoch. 0: there are
	 * none. */
	uint64_t older_to;
	uint64_t chunk_max;   /* no file has larger chunks; 0: unknown */
	uint32_t absence_ver; /* the last map version in which a target went down or returned */
	uint64_t gave_up_ns;  /* when a request last failed because a rank was silent */
	bool whole;           /* no target is down or resyncing */
	/* The error that a reset would give now, or 0. -DER_UNREACH: a target is down, or a rebuild
	 * is waiting. -DER_BUSY: a rebuild or resync is running. */
	int reset_rc;
};

/* Do the I/O errors between two queries mean lost data, and not ranks that may return? It also
 * checks gave_up_ns, because a pool without self_heal marks no rank down. */
static inline bool
dc_errors_were_final(const struct dc_losses *before, const struct dc_losses *after)
{
	return before->whole && after->whole && before->absence_ver == after->absence_ver &&
	       before->gave_up_ns == after->gave_up_ns && before->loss_ver == after->loss_ver;
}

#pragma GCC visibility push(default)

/* Ask the management service about the container's losses. */
int dc_losses_query(daos_handle_t coh, struct dc_losses *ret_losses);
/* Get older_to as it applies to what the caller has already read. Targets refuse older maps, so
 * this asks the service only if the client's map shows that the pool has had a loss. */
int dc_losses_older_to(daos_handle_t coh, uint64_t *ret_epoch);
/* Reset the lost groups of these scopes, so that they serve again. The handle is exclusive.
 * -DER_RF: loss_ver is no longer that of the last loss. Other errors are those of reset_rc. */
int dc_losses_reset(daos_handle_t coh, uint32_t scopes, uint32_t loss_ver);
/* Exempt up to LOSS_HASHES_PAGE objects from the pending resets. The list has their loss_hash(). */
int dc_losses_exempt(daos_handle_t coh, struct loss_list objects);
/* Get the ids that programs have allocated for themselves. The caller frees ret_ranges->v. */
int dc_program_ranges(daos_handle_t coh, struct loss_list *ret_ranges);
/* Record all groups of an object with hashed or lexical dkeys as used. For the array of a file,
 * record those up to the last chunk that any group stores. */
int dc_obj_groups_use_all(daos_handle_t oh);
/* Punch an object in all its groups, also in those that are not recorded as used. */
int dc_obj_punch_everywhere(daos_handle_t oh);

#pragma GCC visibility pop

#endif
