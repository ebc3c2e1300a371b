/*
 * Derives the keys of agents, of TLS on the fabric and of registered memory, all with HMAC-SHA256
 * (key.h).
 */
#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <daos_errno.h>

#include "net/rpc/key.h"
#include "runtime/xs.h"

static_assert(MAC_BYTES == MAC_KEY_BYTES, "a code serves as a derived key");

static bool
hmac(const uint8_t key[MAC_KEY_BYTES], const void *data, size_t len, uint8_t ret_mac[MAC_BYTES])
{
	return HMAC(EVP_sha256(), key, MAC_KEY_BYTES, data, len, ret_mac, NULL) != NULL;
}

int
key_mac(const struct mac_key *key, const char *purpose, const void *data, size_t len,
	uint8_t ret_mac[MAC_BYTES])
{
	uint8_t derived[MAC_KEY_BYTES];
	bool ok = hmac(key->bytes, purpose, strlen(purpose), derived) &&
		  hmac(derived, data, len, ret_mac);

	OPENSSL_cleanse(derived, sizeof(derived));
	return ok ? 0 : -DER_MISC;
}

int
key_of_agent(const struct mac_key *system, uint64_t expires_s, struct mac_key *ret_key)
{
	uint64_t le = htole64(expires_s);

	assert(system->expires_s == 0 && expires_s != 0);
	ret_key->expires_s = expires_s;
	return key_mac(system, "agent key", &le, sizeof(le), ret_key->bytes);
}

/* --- keys of the fabric --- */

static int
fabric_key_make(const struct mac_key *key, const uint64_t number[2], struct fabric_key *ret_key)
{
	snprintf(ret_key->name, sizeof(ret_key->name), "%016" PRIx64 "%016" PRIx64 "%016" PRIx64,
		 key->expires_s, number[0], number[1]);
	return key_mac(key, "fabric", ret_key->name, FABRIC_KEY_NAME_LEN, ret_key->bytes);
}

int
fabric_key_own(const struct mac_key *key, struct fabric_key *ret_key)
{
	return fabric_key_make(key, (uint64_t[2]){0}, ret_key);
}

int
fabric_key_issue(const struct mac_key *agent, const struct env *env, struct fabric_key *ret_key)
{
	uint64_t number[2];

	env_rand_fill(env, number, sizeof(number));
	return fabric_key_make(agent, number, ret_key);
}

int
fabric_key_find(const struct mac_key *system, struct fabric_key *key)
{
	struct mac_key from = *system;
	uint64_t expires_s;
	int rc = 0;

	if (system->expires_s != 0 ||
	    strspn(key->name, "0123456789abcdef") != FABRIC_KEY_NAME_LEN ||
	    sscanf(key->name, "%16" SCNx64, &expires_s) != 1)
		rc = -DER_INVAL;
	if (rc == 0 && expires_s != 0)
		rc = key_of_agent(system, expires_s, &from);
	if (rc == 0)
		rc = key_mac(&from, "fabric", key->name, FABRIC_KEY_NAME_LEN, key->bytes);
	OPENSSL_cleanse(&from, sizeof(from));
	return rc;
}

int
fabric_key_bind(struct fabric_key *key, const char *uri)
{
	uint8_t bound[MAC_BYTES];
	bool ok = hmac(key->bytes, uri, strlen(uri), bound);

	memcpy(key->bytes, bound, sizeof(bound));
	OPENSSL_cleanse(bound, sizeof(bound));
	return ok ? 0 : -DER_MISC;
}

/* --- keys of memory --- */

void
memory_keys_init(struct memory_keys *keys, const struct env *env)
{
	*keys = (struct memory_keys){};
	env_rand_fill(env, keys->secret, sizeof(keys->secret));
}

bool
memory_key_next(struct memory_keys *keys, uint64_t *ret_key)
{
	const size_t idx = keys->counter % countof(keys->next);

	if (idx == 0 &&
	    !hmac(keys->secret, &keys->counter, sizeof(keys->counter), (uint8_t *)keys->next))
		return false;
	keys->counter++;
	*ret_key = keys->next[idx];
	return true;
}

/* --- core dumps --- */

void
keys_stay_out_of_dumps(void)
{
	(void)prctl(PR_SET_DUMPABLE, 0); /* it fails only for other values */
}
