/*
 * Capability: what a container handle may do, signed by the management service with the system's
 * key (HMAC-SHA256), checked by engines without asking anyone. Encoded little-endian in the order
 * of the fields, followed by the signature.
 */
#ifndef PROTO_CAPABILITY_H
#define PROTO_CAPABILITY_H

#include <stdint.h>
#include <stddef.h>
#include <uuid/uuid.h>

#include "net/rpc/key.h"
#include "proto/leases.h"

enum {
	CAP_VERSION = 3,
	CAP_KEY_BYTES = 32,
	CAP_SIG_BYTES = 32,
	CAP_BYTES = 1 + 16 * 3 + 8 * 3 + 4 + 4 + 1 + 1 + 4 + CAP_SIG_BYTES,
	CAP_RD_FAC_UNKNOWN = UINT8_MAX,
};
enum cap_rights {
	CAP_READ = 1,
	CAP_WRITE = 2,
	CAP_SESSION = 4, /* handle is the uuid of a session (proto/session.h) */
	CAP_ATIME = 8,   /* it may record access times (proto/object/atime_defs.h) */
	CAP_USER_DIRECTORIES =
	    16,             /* the container has that property, so running mounts learn of it */
	CAP_HAS_USERS = 32, /* it has that property, or has charged users under it */
	CAP_JOBS = 64, /* its requests may name a job where they would have none (proto/caller.h) */
	CAP_CALLERS = 128, /* they may name a user */
};
/* The upper half of the rights is a hash of the user's name, and the 24 bits below it are a hash of
 * the job's. Targets share their time by them. Each is 0 if the service has not stated it. */
enum { CAP_USER_SHIFT = 32, CAP_JOB_SHIFT = 8 };
#define CAP_USER_MASK (UINT64_MAX << CAP_USER_SHIFT)
#define CAP_WHO_MASK  (UINT64_MAX << CAP_JOB_SHIFT)
#define CAP_JOB_MASK  (CAP_WHO_MASK & ~CAP_USER_MASK)
/* Those bits. job may be NULL or empty. Its name_escape() gives the same bits. */
uint64_t cap_who(const char *user, const char *job);

struct capability {
	uuid_t pool;
	uuid_t cont;
	uuid_t handle;
	uint64_t rights;
	uint64_t expires_ms; /* unix ms */
	uint64_t generation; /* version of the system when it was issued */
	/* container properties that engines need to store what is written */
	uint32_t csum_type;  /* cksum: DAOS_PROP_CO_CSUM_* */
	uint32_t csum_chunk; /* cksum_size, bytes */
	bool rank_level;  /* rd_lvl: members of a redundancy group are on different ranks, not nodes
			   */
	bool placement_2; /* all objects have version 2 of placement */
	uint32_t ec_cell; /* ec_cell_sz; 0: the default */
	uint8_t rd_fac_max; /* rd_fac, or more below level 10; or CAP_RD_FAC_UNKNOWN */
};
/* The key that signs capabilities. A secure system derives it from the stored one, which it sends
 * to its engines unencrypted. system NULL: the system is insecure. */
int cap_key_derive(const struct mac_key *system, const uint8_t stored[CAP_KEY_BYTES],
		   uint8_t ret_key[CAP_KEY_BYTES]);
/* 0, or -DER_MISC when the cryptographic library fails (out is all zeros then). */
int cap_encode(const struct capability *cap, const uint8_t key[CAP_KEY_BYTES],
	       uint8_t out[CAP_BYTES]);
/* -DER_INVAL malformed, -DER_NO_PERM wrong signature. Expiry is the caller's to check. */
int cap_decode(const uint8_t *buf, size_t len, const uint8_t key[CAP_KEY_BYTES],
	       struct capability *ret_cap);
/* The rights that an encoded capability claims. */
uint64_t cap_rights(const uint8_t *encoded);
/* Short name of an encoded capability: the first 16 bytes of its signature. */
void cap_id(const uint8_t *encoded, uint8_t ret_id[16]);

#endif
