/* Rights to directories (right_proto.h): what libdfs needs to know of them too. */
#ifndef PROTO_RIGHT_DEFS_H
#define PROTO_RIGHT_DEFS_H

#include <stdbool.h>
#include <stdint.h>

#include <daos_types.h>
#include <daos_obj.h>

enum {
	RIGHT_LEASE_MS = 3000, /* from the sending of a GET or a WAIT that succeeds */
	RIGHT_WAIT_MS = 1000,  /* how long a target holds a WAIT */
	RIGHT_LIST_MAX = 128,
	RIGHT_MEMBERS_MAX = 8, /* a group with more grants no right to write */
};

/* Bits of a session's number. They tell a target that has lost its table what to wait for. */
#define SESSION_MAY_CACHE (1ull << 1)
#define SESSION_MAY_DELAY (1ull << 2)
#define SESSION_KINDS     (SESSION_MAY_CACHE | SESSION_MAY_DELAY)

enum right_req_flags {
	RIGHT_WRITE = 1 << 0,   /* GET: the right to delay changes */
	RIGHT_NEW = 1 << 1,     /* GET: nobody else knows of the directory yet */
	RIGHT_RECLAIM = 1 << 2, /* GET: the session had the right, and has changes to store */
	RIGHT_AT_ONCE = 1 << 3, /* WAIT: only renew */
	RIGHT_REQ_FLAGS = 15,
};

enum right_rep_flags {
	RIGHT_GRANTED = 1 << 0, /* WAIT: the rights of the era are renewed, but for the recalled */
	RIGHT_UNCHANGED = 1 << 1, /* GET: only the holder has changed it since that version */
	RIGHT_POLL = 1 << 2, /* WAIT: the target holds too many already; pause before the next */
};

/* A holder numbers its grants in ascending order, so that a late release ends no newer one. */
struct right_ref {
	daos_obj_id_t oid;
	uint64_t grant;
};

struct right_list {
	uint32_t nr;
	struct right_ref v[RIGHT_LIST_MAX];
};

struct right_rep {
	uint8_t flags; /* enum right_rep_flags */
	/* It changes when the target drops a right that the holder has not released. */
	uint64_t era;
	uint64_t version;
	struct right_list recalled; /* WAIT */
};

/* Directories and the superblock are of this type. */
static inline bool
right_possible(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_MULTI_HASHED;
}

/* Delayed changes add orphans to the superblock, without a right to it. */
static inline bool
right_is_super(daos_obj_id_t oid)
{
	return oid.lo == 0 && (oid.hi & UINT32_MAX) == 0;
}

#endif
