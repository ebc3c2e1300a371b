/* Keys: see key.h. */
#include <assert.h>
#include <endian.h>
#include <stdbool.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <daos_errno.h>

#include "net/rpc/key.h"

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
