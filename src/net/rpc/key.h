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
	uint64_t expires_s; /* the public number of an agent's key (see above); 0: system key */
	uint8_t bytes[MAC_KEY_BYTES];
};

/* The lowest serial. A number that is only a time, up to the year 9999, has a smaller upper
 * half. */
enum { KEY_SERIAL_MIN = 64 };

/* Return the serial in a key's number, or 0 if it has none. */
static inline uint32_t
key_serial(uint64_t number)
{
	return number >> 32 >= KEY_SERIAL_MIN ? number >> 32 : 0;
}

/* Return the expiry in a key's number, in seconds since 1970. */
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
 * from, and 16 more bytes, all in hexadecimal. Its bytes can be computed only from that key, or
 * from the system key.
 */
enum { FABRIC_KEY_NAME_LEN = 48 };
struct fabric_key {
	char name[FABRIC_KEY_NAME_LEN + 1];
	uint8_t bytes[MAC_KEY_BYTES];
};

/* Derive the fabric key that the holders of a key use themselves. */
int fabric_key_own(const struct mac_key *key, struct fabric_key *ret_key);
/* fabric_key_issue() derives a new fabric key with a random name, which an agent gives to one
 * process. */
struct env;
int fabric_key_issue(const struct mac_key *agent, const struct env *env,
		     struct fabric_key *ret_key);
/* Fill in the bytes that belong to key->name. -DER_INVAL: it is no such name. */
int fabric_key_find(const struct mac_key *system, struct fabric_key *key);
/* Derive the key for connections to one address, in place. */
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
/* Get the next key. Returns false if the cryptographic library has failed. */
[[nodiscard]] bool memory_key_next(struct memory_keys *keys, uint64_t *ret_key);

/* Turn core dumps off, because OpenSSL keeps keys in ordinary memory. */
void keys_stay_out_of_dumps(void);

#endif
