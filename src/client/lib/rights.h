/* Rights to directories (proto/right_defs.h), as libdaos exports them for libdfs. Results are DER
 * codes. No call waits for more than a few seconds. */
#ifndef CLIENT_LIB_RIGHTS_H
#define CLIENT_LIB_RIGHTS_H

#include "proto/right_defs.h"

#pragma GCC visibility push(default)

struct dc_right_target {
	uint32_t rank, index;
};

struct dc_right {
	uint64_t session, grant;
	uint8_t flags;    /* enum right_req_flags */
	uint64_t version; /* that the caller has a copy of, or 0; then the present one */
	bool unchanged;
	/* Those that may have granted it, also after an error. The caller has to release it there.
	 */
	uint32_t target_nr;
	struct dc_right_target targets[RIGHT_MEMBERS_MAX];
	uint64_t eras[RIGHT_MEMBERS_MAX];
};

/* The handle's future sessions in this process may have rights of these SESSION_KINDS.
 * -DER_NOSYS: the pool lacks the feature. */
int dc_rights_intend(daos_handle_t coh, uint64_t kinds);
/* Can an object with this id have such a right? */
bool dc_right_possible(daos_handle_t coh, daos_obj_id_t oid, bool write);
/* -DER_BUSY: it is refused. */
int dc_right_get(daos_handle_t coh, daos_obj_id_t oid, struct dc_right *right);
/* -DER_NONEXIST from these two: the target is down, and has no rights any more. */
int dc_rights_wait(daos_handle_t coh, uint64_t session, struct dc_right_target target, bool at_once,
		   struct right_rep *ret_rep);
/* Release those of the list, and all whose grant is at most up_to. */
int dc_rights_release(daos_handle_t coh, uint64_t session, struct dc_right_target target,
		      const struct right_list *list, uint64_t up_to);

/* A flag of daos_tx_open(): the changes were delayed under rights to write. The commit fails with
 * -DER_NO_PERM if the session has lost one of them. */
#define DC_TF_RELIES (1ull << 61)

#pragma GCC visibility pop

#endif
