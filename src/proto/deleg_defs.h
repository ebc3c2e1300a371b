/* Delegations (deleg_proto.h): what libdfs needs to know of them too. */
#ifndef PROTO_DELEG_DEFS_H
#define PROTO_DELEG_DEFS_H

#include <stdint.h>

#include <daos_types.h>
#include <daos_obj.h>

#include "proto/deleg_note.h"
#include "proto/leases.h"

enum {
	DELEG_HOME_FILES = 64, /* files that share a home */
	DELEG_LIST_MAX = 128,
	DELEG_MEMBERS_MAX = 8, /* a group with more grants no write delegation */
};

/* Bits of a session's number. They tell a target that has lost its table what to wait for. */
#define SESSION_MAY_CACHE (1ull << 1)
#define SESSION_MAY_DELAY (1ull << 2)
#define SESSION_KINDS     (SESSION_MAY_CACHE | SESSION_MAY_DELAY)
/* The session holds no delegations, and sends no reports. */
#define SESSION_UNREPORTED 1ull

enum deleg_op {
	/* Of a session, which answers recalls: */
	DELEG_GET,
	DELEG_WAIT, /* renew the session's delegations on this target, and wait for a recall */
	DELEG_RELEASE,
	/* Of any user, with DELEG_EXTENDED: */
	DELEG_GET_TIME,  /* only learn the time of a directory */
	DELEG_OPEN,      /* get the open delegation of a file at its home */
	DELEG_CHANGE,    /* get or renew its write delegation there, or that of a wide directory */
	DELEG_RECALL,    /* only recall its read delegations; with a tag, it has got a set-id bit */
	DELEG_CLOSE,     /* end open and write delegations of files */
	DELEG_FREE,      /* may a file be freed? */
	DELEG_RENEW,     /* renew all open delegations of the user at this target */
	DELEG_EXECUTORS, /* which other users are executing a file of this home? */
	/* For page delegations: */
	DELEG_TELL,  /* the bytes from grant up to version have changed; wait for the holders */
	DELEG_HEARD, /* the holder has followed the changes up to a number, or that take */
	DELEG_MARK,  /* to a file's object: refuse changes without NOTE_TELLS for one write lease */
	DELEG_TAKE,  /* as TELL, before a load: have the others give up their exclusive pages */
	/* From level 11 on: */
	DELEG_RANGES, /* the holder of a page delegation needs to hear only of these ranges */
	DELEG_OP_NR,
};

enum { DELEG_UNREACHED_MAX = 32 };
/* The ranks that have not answered a holder's last claims. A full set may lack some. */
struct deleg_unreached {
	uint32_t nr, ranks[DELEG_UNREACHED_MAX];
};

static inline void
deleg_unreached_add(struct deleg_unreached *set, const uint32_t *ranks, size_t nr)
{
	for (size_t k = 0; k < nr; k++) {
		uint32_t i = 0;

		while (i < set->nr && set->ranks[i] != ranks[k])
			i++;
		if (i == set->nr && i < DELEG_UNREACHED_MAX)
			set->ranks[set->nr++] = ranks[k];
	}
}

enum deleg_req_flags {
	DELEG_WRITE = 1 << 0,    /* GET: the delegation to delay changes */
	DELEG_NEW = 1 << 1,      /* GET: nobody else knows of the directory yet */
	DELEG_RECLAIM = 1 << 2,  /* GET: the session had the delegation, and has changes to store */
	DELEG_AT_ONCE = 1 << 3,  /* WAIT: only renew */
	DELEG_EXTENDED = 1 << 4, /* request and reply have the fields that name a user */
	DELEG_BRIEF = 1 << 5,    /* GET at a home: for DELEG_BRIEF_MS, without WAIT or RELEASE */
	/* GET: only that part of a directory whose key is given; at a home, a page delegation. */
	DELEG_PART = 1 << 6,
	/* GET with DELEG_WRITE: the caller asks every group of a widened directory. */
	DELEG_ALL_GROUPS = 1 << 7,
};

enum deleg_rep_flags {
	DELEG_GRANTED =
	    1 << 0, /* WAIT: the delegations of the era are renewed, but for the recalled */
	DELEG_UNCHANGED = 1 << 1, /* GET: only the holder has changed it since that version */
	DELEG_POLL = 1 << 2, /* WAIT: the target holds too many already; pause before the next */
	/* GET, FREE: others may have files open there. CHANGE: a silent holder may have this one.
	 * GET of a page delegation: a writer may not know of it, so MARK is needed. */
	DELEG_OPENED = 1 << 3,
	DELEG_FREED = 1 << 4, /* OPEN: this target allowed the file to be freed, age_ms ago */
	/* CHANGE: the file may have got a set-id bit lately. RECALL: the target has noted that. */
	DELEG_SET_ID = 1 << 5,
	DELEG_EXCLUSIVE = 1 << 5, /* TAKE, RANGES: the file has exclusive pages */
	DELEG_WIDE = 1 << 6, /* GET without DELEG_UNCHANGED: the directory has further groups */
	/* CHANGE, TELL, TAKE, RANGES: another session has the file's page delegation. */
	DELEG_PAGED = 1 << 6,
	DELEG_UNSURE = 1 << 7, /* FREE with DELEG_ONLY_ASK: the target may lack open delegations */
};

enum { DELEG_ONLY_ASK = 1 };  /* as the grant of a FREE, or the tag of a TAKE: change nothing */
enum { DELEG_AHEAD = 1 };     /* as the tag of a GET: no call waits for it, so it recalls nothing */
enum { DELEG_FOR_PAGES = 2 }; /* as the tag of a part's GET: recent changes do not refuse it */
enum { DELEG_IN_TURN = 3 };   /* the same for a home's GET, from level 11 on */

/* Tags of requests to a home: */
enum {
	DELEG_EXECUTES = 1,   /* OPEN: the user is executing the file */
	DELEG_INODE_ONLY = 1, /* CHANGE: the caller does not change the array yet */
	DELEG_FOR_WRITER =
	    1, /* EXECUTORS: recall the file, whose readers may execute it unannounced */
};

/* What the holder of a page delegation hears of. It is the tag of a TELL, and the remainder of its
 * number. The HEARD of a take that has found a store has the tag PAGES_STORED. */
enum pages_event {
	PAGES_WRITTEN,
	PAGES_STORED, /* written back from a mapping, which makes them exclusive */
	PAGES_TAKEN,
	PAGES_EVENT_NR,
	/* Only as a tag, from level 11 on: PAGES_WRITTEN, and a program has written every byte. The
	 * holders get PAGES_END_EXACT in the end of the range. */
	PAGES_REPLACED = PAGES_EVENT_NR,
};

#define PAGES_END_EXACT (1ull << 63) /* it means nothing in UINT64_MAX */

/* Bytes of a file. It is empty unless off is below end. */
struct deleg_range {
	uint64_t off, end;
};

static inline bool
deleg_ranges_meet(struct deleg_range a, struct deleg_range b)
{
	return a.off < a.end && b.off < b.end && a.off < b.end && b.off < a.end;
}

/* Return the shortest range that contains both. b is not empty. */
static inline struct deleg_range
deleg_ranges_span(struct deleg_range a, struct deleg_range b)
{
	if (a.off >= a.end)
		return b;
	return (struct deleg_range){a.off < b.off ? a.off : b.off, a.end > b.end ? a.end : b.end};
}

/* Return the whole pages that contain the range. page_bytes is a power of two. */
static inline struct deleg_range
deleg_range_pages(struct deleg_range range, uint64_t page_bytes)
{
	const uint64_t last = (range.end - 1) | (page_bytes - 1);

	return (struct deleg_range){range.off & -page_bytes, last < UINT64_MAX ? last + 1 : last};
}

/* A holder numbers its grants in ascending order, so that a late release ends no newer one. */
struct deleg_ref {
	daos_obj_id_t oid;
	uint64_t grant;
};

struct deleg_list {
	uint32_t nr;
	struct deleg_ref v[DELEG_LIST_MAX];
};

/* A list has a range in the place of an id. */
static inline struct deleg_ref
deleg_ref_of_range(struct deleg_range range)
{
	return (struct deleg_ref){.oid = {.lo = range.off, .hi = range.end}};
}

static inline struct deleg_range
deleg_range_of_ref(struct deleg_ref ref)
{
	return (struct deleg_range){ref.oid.lo, ref.oid.hi};
}

struct deleg_rep {
	uint8_t flags; /* enum deleg_rep_flags */
	/* It changes when the target drops a delegation that the holder has not released. */
	uint64_t era;
	uint64_t version; /* TAKE: its number. RANGES: that of the last event */
	/* WAIT: the recalled. CLOSE: those that a FREE was waiting for. FREE, EXECUTORS: as grants,
	 * the client tokens of some users. */
	struct deleg_list recalled;
	union {
		struct {
			uint64_t files; /* GET at a home: a bit for each file that it covers */
			/* GET, LOOK: of a recent change of names in the directory, or 0. GET at a
			 * home: a bit for each file that has exclusive pages. */
			uint64_t time_ns;
		};
		struct deleg_range exclusive; /* TAKE: the first extent that it has met */
	};
	uint64_t
	    unchanged;   /* GET at a home: the files that nobody has changed since that version */
	uint32_t age_ms; /* RENEW: the target has all open delegations that it has granted since */
	/* WAIT, for each recalled home: the files to give up, and those whose arrays will change.
	 * An entry whose `all` is below `changing` recalls nothing. It tells a page delegation that
	 * the bytes between them have changed, and has the number of that change as its grant. */
	struct recalled_files {
		uint64_t all, changing;
	} recalled_files[DELEG_LIST_MAX];
};

/* Is the object a home? That is an object without contents, whose group keeps the delegations of
 * some files. */
static inline bool
deleg_is_home(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_DKEY_UINT64;
}

/*
 * Return the id of a part. A part of a directory is one entry, with the name "" its time, or with
 * "." the number of its subdirectories. It has an id, whose lo is its key. The
 * base and the extension of a directory give the same ids.
 */
static inline daos_obj_id_t
deleg_part_id(daos_obj_id_t dir, const char *name, size_t len)
{
	uint64_t key = dir.lo * 0x9e3779b97f4a7c15ULL;

	for (size_t i = 0; i < len; i++)
		key = (key ^ key >> 29 ^ (uint8_t)name[i]) * 0xff51afd7ed558ccdULL + 1;
	return (daos_obj_id_t){.lo = key,
			       .hi = (uint64_t)DAOS_OT_AKEY_LEXICAL << OID_FMT_TYPE_SHIFT |
				     (dir.hi & UINT32_MAX)};
}

/* Return the id of a file's page delegation, which is a part of its home. Only its class tells it
 * from a part of the directory that has the home's number. */
static inline daos_obj_id_t
deleg_pages_id(daos_obj_id_t home, uint64_t key)
{
	daos_obj_id_t id = deleg_part_id(home, &(char){(char)key}, 1);

	id.hi |= 1ULL << OID_FMT_CLASS_SHIFT;
	return id;
}

static inline bool
deleg_is_part(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_AKEY_LEXICAL;
}

/* Return the grant of the open delegation that a read delegation becomes if it is not released. */
static inline uint64_t
deleg_lapsed_grant(daos_obj_id_t oid)
{
	return oid.lo * 0x9e3779b97f4a7c15ULL ^ oid.hi;
}

/* Is other one of the nr users before this one? A dfuse that takes a mount over is the next odd
 * user. */
static inline bool
deleg_user_precedes(uint64_t other, uint64_t user, uint32_t nr)
{
	return other != user && user - other <= 2ULL * (nr < UINT16_MAX ? nr : UINT16_MAX);
}

/* Can the object be delegated? Directories and the superblock can. */
static inline bool
deleg_possible(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_MULTI_HASHED;
}

/* Is the object the superblock? Delayed changes add orphans to it without a delegation. */
static inline bool
deleg_is_super(daos_obj_id_t oid)
{
	return oid.lo == 0 && (oid.hi & UINT32_MAX) == 0;
}

#endif
