/* Signing and verifying credentials: an HMAC with the agent's key over all other fields. */
#ifndef PROTO_CREDENTIAL_H
#define PROTO_CREDENTIAL_H

#include "net/rpc/key.h"
#include "proto/mgmt.pb-c.h"

enum {
	CREDENTIAL_LIFE_S = 300,
	CREDENTIAL_BYTES_MAX = 40 << 10, /* it must fit into a request */
};

/* Sign a credential; cred->signature then points to sig. Fails with -DER_NOMEM or -DER_MISC. */
int credential_sign(Mgmt__Credential *cred, const struct mac_key *agent, uint8_t sig[MAC_BYTES]);
/* Verify a credential, which may be NULL. -DER_NO_PERM: *ret_why says in a few words what is wrong
 * with it. */
int credential_verify(const Mgmt__Credential *cred, const struct mac_key *system, uint64_t now_s,
		      const char **ret_why);

#endif
