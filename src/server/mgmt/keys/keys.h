/* The keys of agents and administrators, and their withdrawal: see README.md. */
#ifndef MGMT_KEYS_H
#define MGMT_KEYS_H

#include "runtime/xs.h"
#include "server/mgmt/state/records/keys.h"

struct mgmt;
struct ms_req;
/* Record a use of the key, which may be NULL. from: a machine's name or address. */
int co_fn ms_key_used(struct mgmt *mgmt, struct st_key *key, const char *from);
/* Find or register the key of a caller of daos_server, and get its serial number. -DER_NO_PERM: the
 * key is revoked or suspended. If the caller has no key, or the system is below level 8, this
 * succeeds without a serial. */
int co_fn ms_key_admit(struct mgmt *mgmt, Mgmt__Key *msg, uint32_t *ret_serial);
/* Close all handles if they were opened under another system key. Call this before each request. */
int co_fn ms_key_change_note(struct mgmt *mgmt);
int co_fn svc_keys_list(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_keys_set(struct mgmt *mgmt, struct ms_req *req);

#endif
