/*
 * The requests about delegations, as libdaos exports them for libdfs.
 * server/object/delegation/README.md explains the protocol and its terms, and proto/deleg_defs.h
 * has the operations. In the names here, a "right" is a delegation. Results are DER codes.
 */
#ifndef CLIENT_LIB_DELEGS_H
#define CLIENT_LIB_DELEGS_H

#include "client/lib/for_dfs.h"
#include "proto/deleg_defs.h"

#pragma GCC visibility push(default)

struct dc_deleg_target {
	uint32_t rank, index;
};

/* --- read and write delegations of sessions. No call waits for more than a few seconds. --- */

enum { DELEG_FURTHER_MAX = 64 };

/* The arguments and results of dc_right_get(). */
struct dc_deleg {
	uint64_t session, grant;
	uint64_t user;    /* as in struct deleg_note */
	uint64_t key;     /* at a home: the file that it is for; with DELEG_PART: the part */
	const char *name; /* the entry whose group is to be asked; NULL: ask `group` */
	uint32_t group;
	uint8_t flags;    /* enum deleg_req_flags */
	uint64_t version; /* that of the caller's cached copy, or 0; on return the present one */
	/* The pool map under which it was asked for; 0: some members were not asked. */
	uint32_t map_ver;
	uint32_t tag; /* as in struct deleg_req */
	bool unchanged, wide;
	bool opened;             /* DELEG_OPENED, of any member */
	uint64_t files, time_ns; /* as in struct deleg_rep */
	uint64_t unchanged_files;
	/* Further objects to ask for, with their versions, or NULL. Bit i of further_granted is set
	 * if the target has granted number i. */
	const struct deleg_list *further;
	uint64_t further_granted;
	/* The targets that may have granted the delegation, also after an error. The caller has to
	 * release it there. */
	uint32_t target_nr;
	struct dc_deleg_target targets[DELEG_MEMBERS_MAX];
	uint64_t eras[DELEG_MEMBERS_MAX];
	struct deleg_unreached unreached;
};

/* Declare that the handle's future sessions in this process may have delegations of these
 * SESSION_KINDS. */
int dc_rights_intend(daos_handle_t coh, uint64_t kinds);
/* Can an object with this id have such a delegation? */
bool dc_right_possible(daos_handle_t coh, daos_obj_id_t oid, bool write);
/* Ask for a delegation. -DER_BUSY: it is refused. */
int dc_right_get(daos_handle_t coh, daos_obj_id_t oid, struct dc_deleg *deleg);
/*
 * Wait for a target's recalls. *map_ver is the pool map of the last WAIT, and becomes that of this
 * one; with a newer map it returns at once. -DER_NONEXIST, also from the next function: the target
 * is down, and has no delegations any more. kept lists the recalled homes of which the mount keeps
 * some files, and last_grant is the number of its last delegation at that moment.
 */
int dc_rights_wait(daos_handle_t coh, uint64_t session, struct dc_deleg_target target, bool at_once,
		   const struct deleg_list *kept, uint64_t last_grant, uint32_t *map_ver,
		   struct deleg_rep *ret_rep);
/* Release those of the list, and all whose grant is at most up_to. */
int dc_rights_release(daos_handle_t coh, uint64_t session, uint64_t user,
		      struct dc_deleg_target target, const struct deleg_list *list, uint64_t up_to);

/* Return the version of the pool map that this process has; 0: the handle is closed. */
uint32_t dc_map_version(daos_handle_t coh);
bool dc_rank_is_down(daos_handle_t coh, uint32_t rank);
/* Has a rank that the pool map shows as up lately failed to answer this process? */
bool dc_misses_working_rank(daos_handle_t coh);

/* As in mgmt.SessionReq, and afterwards as in mgmt.SessionRep. */
struct dc_report {
	uint32_t map_ver;
	uint64_t ticket;
	bool claims, stores;
	uint32_t claimed_ver, stalled_ms;
	struct deleg_unreached unreached;
};
/* Send a holder's report to the management service. -DER_EVICTED: the session has ended. */
int dc_holder_report(daos_handle_t coh, uint64_t session, struct dc_report *report);

/* A flag of daos_tx_open(): the changes were delayed under write delegations. The commit fails with
 * -DER_NO_PERM if the session has lost one of them. */
#define DC_TF_RELIES (1ull << 61)

/* --- open and write delegations of files, which need no session --- */

/* A request about delegations that travels with the reads or changes that a function makes. */
struct dc_note {
	struct deleg_note m; /* libdaos fills in the client */
	/* The note goes with the requests about this dkey, or if it is NULL with the commits of
	 * that function. With NOTE_COVERED it goes with the function's reads of the directory and
	 * of its header. */
	const char *name;
	daos_obj_id_t oid;
	/* If not NULL, a request that has had to wait gets a new m.time_ns, which is also stored
	 * here. */
	uint64_t *ret_time_ns;
	bool has_waited;
	bool sent;
	struct dc_deleg_target target; /* the target of the last request that carried it */
	uint32_t former_nr;
	struct dc_deleg_target former[3]; /* other targets, which may have executed an attempt */
	uint64_t co_id;                   /* of the coroutine that runs fn */
	struct dc_note *next;
};
/* Call fn, whose requests carry the note. */
int dc_noted(struct dc_note *note, dc_job_fn_t fn, void *arg);

enum { DC_MACHINES_BYTES = 256 };

/* Return a number that changes whenever a target refuses a change of this process because a mount
 * has the file's page delegation. */
uint64_t dc_marks_met(daos_handle_t coh);

/* The arguments and results of LOOK, OPEN, CHANGE, RECALL, FREE, EXECUTORS, TELL, HEARD, TAKE and
 * RANGES. MARK uses it too, and goes to all targets of the object. */
struct dc_deleg_call {
	uint8_t op; /* enum deleg_op */
	daos_obj_id_t oid;
	const char *name; /* FREE at an entry: its dkey; else NULL */
	uint64_t user, grant, key;
	uint32_t tag;
	/* For FREE at a home, a bit for each file in place of `key`; on return those of the unused
	 * files. For TELL and TAKE, the end of the range. */
	uint64_t files;
	const struct deleg_list *ranges; /* RANGES */
	/* For EXECUTORS: a buffer of DC_MACHINES_BYTES for the names of the nodes that are not
	 * silent. */
	char *machines;
	/* The answer: */
	uint8_t flags; /* enum deleg_rep_flags */
	uint64_t time_ns;
	uint32_t age_ms;
	uint64_t number;              /* TAKE, RANGES */
	struct deleg_range exclusive; /* TAKE */
	bool sent;
	struct dc_deleg_target target;
};
/* Send a request about an object's delegations. Except for OPEN, HEARD and MARK, it waits for
 * servers as a write does. -DER_NONEXIST: the map has no member of the group in service. */
int dc_deleg_call(daos_handle_t coh, struct dc_deleg_call *call);
/* Send CLOSE for a list of delegations. The list becomes that of the delegations that a FREE was
 * waiting for. -DER_NONEXIST: the target is down. */
int dc_deleg_close(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
		   struct deleg_list *list);
/* Send RENEW. The target still has the open delegations that it has granted in the last
 * *ret_age_ms. */
int dc_deleg_renew(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
		   uint32_t *ret_age_ms);
/* End the open delegations of the nr processes that had this user's mount before, at all targets of
 * the pool. */
int dc_deleg_close_former(daos_handle_t coh, uint64_t user, uint32_t nr);

#pragma GCC visibility pop

#endif
