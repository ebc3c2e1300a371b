/*
 * The times that safety depends on. One process relies on each of them, and another one waits it
 * out. They derive from the lease of an engine, and the assertions state how they must relate.
 *
 * Releases run side by side and do not negotiate these times, so a new value needs a feature
 * (feature.h). A time that only affects speed belongs in the file that uses it.
 */
#ifndef PROTO_LEASES_H
#define PROTO_LEASES_H

/* An engine serves for this long after it has sent a heartbeat that succeeds. */
#define LEASE_MS 3000

/* Clocks may differ in speed by a tenth. Either the holder of a lease of ms stops early, or the
 * other side waits longer. */
#define LEASE_VALID_NS(ms)   (900000ULL * (ms))
#define LEASE_EXPIRED_MS(ms) ((ms) + (ms) / 10)

/* --- Engines --- */

#define HEARTBEAT_MS (LEASE_MS / 6)
/* An engine waits this long for the reply, and then sends a new heartbeat. */
#define HEARTBEAT_DEADLINE_MS (LEASE_MS / 3)
/* The service knows that a rank which has been silent for this long has no lease. */
#define MS_GONE_MS LEASE_EXPIRED_MS(LEASE_MS)
/* It shows the rank as unresponsive after this long. */
#define MS_SILENT_MS (2 * LEASE_MS)
/* A leader gives up an attempt at an update at this age. */
#define DTX_AGE_MS (LEASE_MS * 10 / 3)
/* The updates that a rank has missed began at most this long before the service last heard it. */
#define MS_LACKS_MS (2 * DTX_AGE_MS)
/* The same bound, as the rank itself uses it. */
#define WHOLE_BEFORE_MS MS_LACKS_MS

_Static_assert(2 * HEARTBEAT_MS + HEARTBEAT_DEADLINE_MS < LEASE_MS,
	       "a lease survives one lost heartbeat");
_Static_assert(MS_GONE_MS > LEASE_MS && MS_SILENT_MS >= MS_GONE_MS,
	       "a rank stops serving before the service gives it up");
_Static_assert(MS_LACKS_MS > LEASE_EXPIRED_MS(DTX_AGE_MS),
	       "a resync covers every attempt that was under way");

/* --- History --- */

/* Aggregation leaves younger history alone, and so also the punch of a removed directory. */
#define AGG_SETTLED_MS (20 * LEASE_MS)
/* It also pauses while a rank that is not marked down has been silent for this long. */
#define AGG_SILENT_MS (2 * DTX_AGE_MS)
/* A client that repeats an older change at a new owner first asks the former ones. */
#define MOVED_REPEAT_MS (AGG_SETTLED_MS / 3)
/* A client creates a name without a check if it has seen the directory within this time. */
#define DIR_THERE_MS (AGG_SETTLED_MS / 2)
/* A client notices when the servers' time steps forward by more than this. */
#define DIR_STEP_MS (AGG_SETTLED_MS / 6)
/* The client checks the directory again if its creation of a name ends later than this after it
 * last saw the directory. */
#define DIR_REMEMBERED_MS (AGG_SETTLED_MS - DIR_STEP_MS)

_Static_assert(AGG_SETTLED_MS > LEASE_EXPIRED_MS(AGG_SILENT_MS + MS_LACKS_MS),
	       "aggregation removes nothing that a silent rank may lack");
_Static_assert(AGG_SETTLED_MS > LEASE_EXPIRED_MS(MOVED_REPEAT_MS),
	       "a new owner still has the history of a repeated change");
_Static_assert(DIR_THERE_MS < DIR_REMEMBERED_MS &&
		   DIR_REMEMBERED_MS + DIR_STEP_MS <= AGG_SETTLED_MS,
	       "the servers refuse a name in a removed directory until its client checks");

/* --- Capabilities --- */

/* A capability is valid for this long by the system time. Its client renews it at half of that. */
#define CAP_LIFE_MS (200 * LEASE_MS)
/* An engine accepts it for so much longer, because clocks differ. */
#define CONT_CAP_GRACE_MS (LEASE_MS * 5 / 3)
/* The service remembers an ended session or a destroyed container for this long. */
#define MS_TOMB_LIFE_MS (CAP_LIFE_MS + 20 * LEASE_MS)
/* A target remembers a revocation or a fence for this long. */
#define REVOKED_KEEP_MS (2 * CAP_LIFE_MS)

_Static_assert(MS_TOMB_LIFE_MS > CAP_LIFE_MS + CONT_CAP_GRACE_MS &&
		   REVOKED_KEEP_MS > CAP_LIFE_MS + CONT_CAP_GRACE_MS,
	       "a fence outlasts the capabilities of its session");

/* --- Client nodes --- */

/* An agent renews the lease of its node at least this often. */
#define NODE_RENEW_MAX_MS LEASE_MS
/* The session of a node that has been silent for this long may be fenced. */
#define SESSION_SILENT_MS (LEASE_MS * 7 / 3)

_Static_assert(SESSION_SILENT_MS > 2 * NODE_RENEW_MAX_MS, "a session survives one lost renewal");

/* --- Delegations --- */

/* A delegation lasts this long from the sending of a GET or a WAIT that succeeds. */
#define DELEG_LEASE_MS LEASE_MS
/* A target holds a WAIT for this long. */
#define DELEG_WAIT_MS (DELEG_LEASE_MS / 3)
/* The lease of a read delegation that nobody recalls. */
#define DELEG_BRIEF_MS (DELEG_LEASE_MS / 6)
/* The lease of a file's write delegation. */
#define DELEG_WRITE_MS (DELEG_LEASE_MS * 5 / 3)
/* The lease of a wide directory's write delegation, whose key is 1 if names change. */
#define DELEG_DIR_WRITE_MS (DELEG_LEASE_MS * 2 / 3)
/* A target that may have lost those two waits them out. A former owner that has not heard of the
 * new map may have granted for as long as its own lease. */
#define WRITES_UNKNOWN_MS     (DELEG_WRITE_MS + LEASE_MS)
#define DIR_WRITES_UNKNOWN_MS (DELEG_DIR_WRITE_MS + LEASE_MS)
/* A target that may have lost open delegations gives their holders this long to ask again. */
#define DELEG_REOPEN_MS (5 * DELEG_LEASE_MS)
/* A mount stops using its delegations this long after its last report to the service. */
#define DELEG_REPORT_MS (DELEG_LEASE_MS * 10 / 3)
/* A holder that is awake reports within this time. */
#define DELEG_REPORT_GAP_MS (DELEG_REPORT_MS / 2 + HEARTBEAT_MS)
/* The service names the holders that a failure may concern for this long. */
#define DELEG_SETTLED_MS (SESSION_SILENT_MS + LEASE_MS + HEARTBEAT_DEADLINE_MS)
/* The service allows this long for the transit of a target's question, which names a time by its
 * age. */
#define DELEG_TRANSIT_MS (LEASE_MS / 15)
/* A client that has changed a name stores the directory's time within this. */
#define STAMP_LATE_MS (DELEG_LEASE_MS / 3)
/* A target tells readers that time for this long. */
#define STAMP_NOTED_MS DELEG_LEASE_MS
/* A permission check uses a remembered inode for this long. dfs_protect() waits that out. */
#define INODE_TRUST_MS (DELEG_LEASE_MS / 3)

_Static_assert(2000000ULL * DELEG_WAIT_MS < LEASE_VALID_NS(DELEG_LEASE_MS),
	       "the next WAIT returns within the lease of the last one");
_Static_assert(DELEG_BRIEF_MS <= DELEG_LEASE_MS,
	       "a new owner that waits for one lease outlasts all read delegations");
_Static_assert(WRITES_UNKNOWN_MS > LEASE_EXPIRED_MS(DELEG_WRITE_MS) &&
		   DIR_WRITES_UNKNOWN_MS > LEASE_EXPIRED_MS(DELEG_DIR_WRITE_MS),
	       "a new owner lets nobody cache beside a writer that it does not know");
_Static_assert(DELEG_LEASE_MS < SESSION_SILENT_MS,
	       "a silent mount stops using its cache before it is fenced");
_Static_assert(2000000ULL * DELEG_REPORT_GAP_MS > LEASE_VALID_NS(DELEG_REPORT_MS) &&
		   DELEG_REPORT_GAP_MS < SESSION_SILENT_MS,
	       "a holder that reports at half of its lease is not silent");
_Static_assert(DELEG_SETTLED_MS > LEASE_EXPIRED_MS(LEASE_MS + DELEG_LEASE_MS) + DELEG_TRANSIT_MS,
	       "the service names a holder while a former owner's grant to it may last");
_Static_assert(STAMP_NOTED_MS > LEASE_EXPIRED_MS(STAMP_LATE_MS),
	       "a target knows the time of a directory until that is stored");

/* --- Open files --- */

/* A mount renews its use of an open file this often. */
#define DFS_USE_RENEW_MS (DELEG_LEASE_MS * 4 / 3)
/* It asks a target this often whether that still has its open files, unless one is running. */
#define TARGET_RENEW_MS (DELEG_LEASE_MS * 2)
/* A mount uses a file's array without asking if it has read the inode within this time. */
#define ARRAY_TRUST_MS (DELEG_LEASE_MS * 5 / 3)
/* A migration to another array lasts at least this long. */
#define MIGRATION_MIN_MS LEASE_EXPIRED_MS(ARRAY_TRUST_MS)
/* A writer trusts for this long that a file has no set-user-id or set-group-id bit. */
#define SET_ID_LEASE_MS (DELEG_LEASE_MS * 5 / 3)
/* A rollback waits this long at its end, so that its time is past on every node. */
#define ROLLBACK_NOTICE_MS DFS_USE_RENEW_MS
/* Without delegations: an orphan with E_WATCHED stays this long, so that its users can register. */
#define DFS_WATCHED_MS (LEASE_MS * 10 / 3)
/* A target makes an open wait for a removal that it has admitted within this time. */
#define DELEG_REMOVAL_MS DTX_AGE_MS
/* NOLINTBEGIN(misc-redundant-expression): some of these times are equal */
_Static_assert(DELEG_REMOVAL_MS >= DTX_AGE_MS, "a target remembers a removal until it is decided");
_Static_assert(DELEG_REOPEN_MS > 2 * DFS_USE_RENEW_MS && DFS_WATCHED_MS > 2 * DFS_USE_RENEW_MS,
	       "an open file survives one lost renewal");
_Static_assert(ROLLBACK_NOTICE_MS >= DFS_USE_RENEW_MS, "a mount renews its files after a rollback");
_Static_assert(DELEG_REOPEN_MS > 2 * TARGET_RENEW_MS, "a mount reports in time after a loss");
_Static_assert(SESSION_SILENT_MS > DFS_USE_RENEW_MS,
	       "a new home hears of programs before a writer");
_Static_assert(ARRAY_TRUST_MS > DFS_USE_RENEW_MS, "a renewal comes before the array is in doubt");
_Static_assert(SET_ID_LEASE_MS > DFS_USE_RENEW_MS, "a renewal comes before the mode is in doubt");
_Static_assert(MIGRATION_MIN_MS > ARRAY_TRUST_MS,
	       "every writer notices a migration before it ends");
_Static_assert(SET_ID_LEASE_MS <= DELEG_WRITE_MS, "a target remembers a new bit for long enough");
/* NOLINTEND(misc-redundant-expression) */

/* --- Grants of space --- */

/* A client spends a grant for this long, and then renews what it has not stored. */
#define GRANT_USE_MS (LEASE_MS * 2 / 3)
/* A target reserves the quota of a grant for this long. It is short because updates wait for it. */
#define QUOTA_LEASE_MS (3 * GRANT_USE_MS)
/* A target that has restarted gives the holders of grants this long to renew them. */
#define GRANT_RESTART_MS (GRANT_USE_MS * 3 / 2)

_Static_assert(QUOTA_LEASE_MS > LEASE_EXPIRED_MS(GRANT_USE_MS) &&
		   GRANT_RESTART_MS > LEASE_EXPIRED_MS(GRANT_USE_MS),
	       "a target honours a grant while its client may spend it");

#endif
