/*
 * The secret keys of a secure system, and HMAC-SHA256 with them (docs/security.md).
 *
 * Servers and engines share the system key. An agent's key is derived from it and from a public
 * number, so a server can derive it again without storing it. The lower half of that number is the
 * time at which the agent's certificate expires. The upper half is the serial by which the
 * management service can withdraw the key. Below level 8 the whole number is that time.
 */
#ifndef NET_RPC_KEY_H
#define NET_RPC_KEY_H

#include <stddef.h>
#include <stdint.h>

enum { MAC_KEY_BYTES = 32, MAC_BYTES = 32 };

struct mac_key {
	uint64_t expires_s; /* the number of an agent's key; 0: the system key */
	uint8_t bytes[MAC_KEY_BYTES];
};

enum { KEY_SERIAL_MIN = 64 }; /* a time up to the year 9999 has a smaller upper half */

/* Returns 0 if the number has no serial. */
static inline uint32_t
key_serial(uint64_t number)
{
	return number >> 32 >= KEY_SERIAL_MIN ? number >> 32 : 0;
}

/* In unix seconds. */
static inline uint64_t
key_expiry_s(uint64_t number)
{
	return key_serial(number) != 0 ? (uint32_t)number : number;
}

static inline uint64_t
key_number_make(uint32_t serial, uint64_t expiry_s)
{
	return (uint64_t)serial << 32 |
	       (serial != 0 && expiry_s > UINT32_MAX ? UINT32_MAX : expiry_s);
}

/* Compute a message authentication code, or an agent's key. Both return -DER_MISC when the
 * cryptographic library fails. A code that was made for one purpose is not valid for another. */
int key_mac(const struct mac_key *key, const char *purpose, const void *data, size_t len,
	    uint8_t ret_mac[MAC_BYTES]);
int key_of_agent(const struct mac_key *system, uint64_t expires_s, struct mac_key *ret_key);

/*
 * A key of TLS on the fabric. Its name is public: the expires_s of the key that it was derived
 * from, and 16 more bytes, all in hexadecimal. Only the system key and that key lead to its bytes.
 */
enum { FABRIC_KEY_NAME_LEN = 48 };
struct fabric_key {
	char name[FABRIC_KEY_NAME_LEN + 1];
	uint8_t bytes[MAC_KEY_BYTES];
};

/* Derive the fabric key that the holders of a key use themselves. */
int fabric_key_own(const struct mac_key *key, struct fabric_key *ret_key);
/* A new one with a random name, which an agent gives to one process. */
struct env;
int fabric_key_issue(const struct mac_key *agent, const struct env *env,
		     struct fabric_key *ret_key);
/* Fill in the bytes that belong to key->name. -DER_INVAL: it is no such name. */
int fabric_key_find(const struct mac_key *system, struct fabric_key *key);
/* Change the bytes to those for connections to one address. */
int fabric_key_bind(struct fabric_key *key, const char *uri);

/*
 * The keys by which peers name an endpoint's registered memory. They are the HMAC of a counter, so
 * a peer learns nothing about the others from those that it gets.
 */
struct memory_keys {
	uint8_t secret[MAC_KEY_BYTES];
	uint64_t counter; /* of the keys that have been used */
	uint64_t next[MAC_BYTES / sizeof(uint64_t)];
};

void memory_keys_init(struct memory_keys *keys, const struct env *env);
/* False: the cryptographic library has failed. */
[[nodiscard]] bool memory_key_next(struct memory_keys *keys, uint64_t *ret_key);

/* Turn core dumps off, because OpenSSL keeps keys in ordinary memory. */
void keys_stay_out_of_dumps(void);

#endif
