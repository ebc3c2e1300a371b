/*
 * The secret keys of a secure system, and HMAC-SHA256 with them (docs/security.md).
 *
 * Servers and engines share the system key. An agent's key is derived from it and from the time at
 * which the agent's certificate expires, so a server can derive it again without storing it.
 */
#ifndef NET_RPC_KEY_H
#define NET_RPC_KEY_H

#include <stddef.h>
#include <stdint.h>

enum { MAC_KEY_BYTES = 32, MAC_BYTES = 32 };

struct mac_key {
	uint64_t expires_s; /* of an agent's key, in unix seconds; 0: the system key */
	uint8_t bytes[MAC_KEY_BYTES];
};

/* Both return -DER_MISC when the cryptographic library fails. A code that was made for one purpose
 * is not valid for another. */
int key_mac(const struct mac_key *key, const char *purpose, const void *data, size_t len,
	    uint8_t ret_mac[MAC_BYTES]);
int key_of_agent(const struct mac_key *system, uint64_t expires_s, struct mac_key *ret_key);

#endif
