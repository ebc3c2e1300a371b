/* Signs and verifies credentials, by which an agent vouches for a user's name (credential.h). */
#include <stdlib.h>

#include <openssl/crypto.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "proto/security/credential.h"

static int
mac_of(Mgmt__Credential cred, const struct mac_key *agent, uint8_t ret_mac[MAC_BYTES])
{
	uint8_t *buf;
	int rc;

	cred.signature = (ProtobufCBinaryData){0};
	buf = mem_alloc(mgmt__credential__get_packed_size(&cred) + 1);
	if (buf == NULL)
		return -DER_NOMEM;
	rc = key_mac(agent, "credential", buf, mgmt__credential__pack(&cred, buf), ret_mac);
	free(buf);
	return rc;
}

int
credential_sign(Mgmt__Credential *cred, const struct mac_key *agent, uint8_t sig[MAC_BYTES])
{
	cred->key_expires_s = agent->expires_s;
	cred->signature = (ProtobufCBinaryData){.data = sig, .len = MAC_BYTES};
	return mac_of(*cred, agent, sig);
}

static int
refuse(const char **ret_why, const char *why)
{
	*ret_why = why;
	return -DER_NO_PERM;
}

int
credential_verify(const Mgmt__Credential *cred, const struct mac_key *system, uint64_t now_s,
		  const char **ret_why)
{
	uint8_t mac[MAC_BYTES];
	struct mac_key agent;
	int rc;

	if (cred == NULL)
		return refuse(ret_why, "there is none");
	if (cred->signature.len != MAC_BYTES || cred->key_expires_s == 0)
		return refuse(ret_why, "it is not signed; its agent runs with allow_insecure");
	rc = key_of_agent(system, cred->key_expires_s, &agent);
	if (rc == 0)
		rc = mac_of(*cred, &agent, mac);
	if (rc != 0)
		return rc;
	if (CRYPTO_memcmp(mac, cred->signature.data, sizeof(mac)) != 0)
		return refuse(ret_why, "its signature is wrong");
	if (key_expiry_s(cred->key_expires_s) <= now_s)
		return refuse(ret_why, "the certificate of its agent has expired");
	if ((now_s > cred->made_s ? now_s - cred->made_s : cred->made_s - now_s) >
	    CREDENTIAL_LIFE_S)
		return refuse(ret_why, "it has expired, or the clock of its node is wrong");
	return 0;
}
