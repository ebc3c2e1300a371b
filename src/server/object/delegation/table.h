/* The table of delegations. Nothing in it may be used across a yield, except a holder with waiters.
 */
#ifndef SERVER_OBJ_DELEGS_TABLE_H
#define SERVER_OBJ_DELEGS_TABLE_H

#include "base/invariant.h"
#include "base/time_units.h"
#include "proto/deleg_proto.h"
#include "proto/session.h"
#include "server/object/delegation/exclusive.h"
#include "server/object/obj_internal.h"

/* For this long nobody else has changed, or used, what is granted. */
enum { QUIET_MS = DELEG_DIR_WRITE_MS };
enum { DELEG_PATIENCE_MS = 500 }; /* then the client has to repeat its request */

/* A container, since its shards last changed their owners or leaders. */
struct domain {
	struct hnode node;
	struct list link;
	uuid_t pool, cont;
	struct list records, holders;
	uint32_t map_ver;
	uint64_t own;        /* this target's state in that map */
	uint64_t homes_ns;   /* since then it has had all requests of the homes where it is first */
	uint64_t crowded_ns; /* when the table last dropped a file's delegation that was in use */
	uint64_t
	    since_ns; /* delegations from before then are not in the table; 0: there are none */
	bool asking, asked;
	uint64_t ask_ns; /* when the service may be asked again */
	/* Every mount has renewed all its open files since the first; the service may be asked
	 * about that again at the second. */
	uint64_t opens_renewed_ns, opens_ask_ns;
	uint64_t kinds;     /* SESSION_KINDS of the sessions that may have such delegations */
	bool has_exclusive; /* a file has had exclusive pages */
};

/* When it was last used, and when by somebody else than that user. */
struct visits {
	uint64_t by; /* a session, or 0 for any client without one */
	uint64_t ns, other_ns;
};

/* A directory, a part of one, a side object or a home that somebody has asked a delegation for. */
struct record {
	struct hnode node;
	struct list of_domain, unheld;
	struct domain *domain;
	daos_obj_id_t oid;
	struct list delegs;             /* a write delegation is the only one */
	struct list parts;              /* those that have delegations; in such a part, its link */
	struct record *whole;           /* of such a part */
	uint32_t file_nr[FILE_MODE_NR]; /* struct file_deleg */
	uint64_t opener;                /* the user of all the open ones, or 0 */
	uint64_t version;
	struct exclusive_set *exclusive; /* of page delegations; may be NULL */
	uint64_t changer, changer_from;  /* the only one to have changed it since that version */
	union {
		struct { /* directories */
			struct visits uses, changes;
			uint64_t sole_asker;  /* the session of all GETs so far, or 0 */
			uint64_t turn_of;     /* the last locker, until another session's change */
			uint64_t widening_ns; /* of the last request of a widening */
			/* The time of the last change of names, and when that was noted. */
			uint64_t time_ns, noted_ns;
		};
		uint64_t marked_ns; /* of a mark (pages.c) */
		struct { /* homes; each set of files has the time when it was last added to */
			uint64_t recalled, recalled_ns;
			uint64_t cleared_ns; /* when recalled was last emptied */
			uint64_t brief, brief_ns;
			uint64_t brief_by; /* the session of all brief delegations, or 0 */
			/* No file has changed since files_from, except at its entry of
			 * file_versions. That array is NULL until it is needed. */
			uint64_t files_from, *file_versions;
		};
	};
	bool asked;   /* a mount has wanted the directory, so a recall may have been needed */
	bool interim; /* a home has had a GET here while its first member was down */
	bool divided; /* a mount has wanted a part */
	bool wide;    /* a client has announced changes of names, which other groups then get */
	/* Parts: a change waits for a recall; how many have had to since the last quiet time. */
	bool awaited;
	uint8_t recall_nr;
	/* Directories: the changes of `changer` in a row, and the grants that a long series has
	 * earned for mounts whose turn it is. */
	uint8_t change_nr, turn_grant_nr;
};

/* A session that has delegations here. */
struct holder {
	struct hnode node;
	struct list of_domain, by_renewal;
	struct domain *domain;
	uint64_t session, era;
	uint64_t user, client; /* as in struct deleg_note; 0 without DELEG_EXTENDED */
	struct list delegs;    /* the recalled ones first */
	uint64_t renewed_ns;
	uint64_t asked_ns;  /* when the service was last asked to fence it */
	uint64_t silent_ns; /* for how long it had been silent by then, while this target served */
	bool news;          /* of a recall, which no reply has had yet */
	uint32_t waiter_nr;
	struct co_waitq recalls;
};

/* A delegation that its holder gives up when it is recalled. */
struct deleg {
	struct list of_record, of_holder;
	struct record *record;
	struct holder *holder;
	uint64_t grant;
	uint64_t epoch;            /* no delayed change is older */
	struct follower *follower; /* of a page delegation (pages.c), for free(); else NULL */
	uint64_t until_ns;  /* the end of its lease; renewals extend it unless it is recalled */
	uint64_t wanted_ns; /* since when a request waits for its release or for HEARD, or 0 */
	uint64_t files;     /* that it covers: all of a directory, or some of a home */
	struct recalled_files recalled_files;
	bool write, recalled;
};

/* A file's open or write delegation. Nobody recalls it, so its user needs no session. */
struct file_deleg {
	struct hnode by_grant;
	struct hnode by_key; /* only of the first */
	struct list ring;    /* of those with the same record, key and mode */
	struct list by_age;
	struct record *record;
	uint64_t key; /* as in struct deleg_req, or DELEG_KEY_ALL, or an execution_key() */
	uint64_t user, client, grant;
	uint64_t renewed_ns;
	uint32_t tag;
	uint8_t mode; /* enum file_mode */
	bool first;
	bool wanted; /* a FREE has met it */
};

_Static_assert(sizeof(struct deleg) <= 120 && sizeof(struct file_deleg) <= 120,
	       "a delegation takes at most 128 bytes of the allocator");

/* The key of the open delegations whose users are executing that file of a home. */
static inline uint64_t
execution_key(uint64_t key)
{
	return DELEG_HOME_FILES + key;
}

static inline bool
is_within(uint64_t now_ns, uint64_t then_ns, uint64_t ms)
{
	return then_ns != 0 && now_ns - then_ns <= ms * MS_NS;
}

static inline uint64_t
record_time(const struct record *dir, uint64_t now_ns)
{
	return dir != NULL && is_within(now_ns, dir->noted_ns, STAMP_NOTED_MS) ? dir->time_ns : 0;
}

/* A request of OPC_OBJ_DELEG. */
struct call {
	struct obj_svc *svc;
	struct rpc_in *in;
	struct cont_shard *cont;
	uint64_t session;
	struct deleg_req m;
	struct deleg_rep rep;
};

/* Return the domain as of the target's present map. NULL: there is none, or no memory. */
struct domain *domain_find(struct obj_svc *svc, const struct cont_shard *cont, bool create);
struct record *record_find(struct obj_delegs *t, struct domain *d, daos_obj_id_t oid, bool create);
struct record *record_of(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid,
			 bool create);
/* Update the record's lists after one of its delegations has begun or ended. A record without any
 * may be freed. */
void record_update(struct obj_delegs *t, struct record *r);
/* Advance the record's version for a change by the session, or with 0 by a client without one. */
void record_changed(struct obj_delegs *t, struct record *r, uint64_t session);
/* The same for one file of a home. */
void home_changed(struct obj_delegs *t, struct record *r, uint64_t key, uint64_t session);
/* Return the files of a home that nobody has changed since that version. */
uint64_t home_unchanged(const struct record *r, uint64_t version);
/* Find or create a session's holder. A new holder must get a delegation or be put. */
struct holder *holder_find(struct obj_delegs *t, struct domain *d, uint64_t session, bool create);
/* Free it if it has neither delegations nor waiters. */
void holder_put(struct obj_delegs *t, struct holder *h);
void holder_renew(struct obj_delegs *t, struct holder *h, uint64_t now_ns);
struct deleg *deleg_find(const struct record *r, uint64_t session);
/* Has another session a delegation of one of these files? r may be NULL. This is for invariants. */
bool record_is_held_by_others(const struct record *r, uint64_t session, uint64_t files,
			      bool only_writes);
/* Return the session's delegation, which is new if it had none. NULL: the table is full. */
struct deleg *deleg_add(struct obj_delegs *t, struct record *r, uint64_t session, uint64_t now_ns);
void deleg_release(struct obj_delegs *t, struct deleg *deleg);
/* End a delegation behind the back of its holder, who keeps the open delegation of all its files.
 */
void deleg_revoke(struct obj_delegs *t, struct deleg *deleg, uint64_t now_ns);
/* Revoke those of a holder that have lapsed, and with writes also its write delegations. The holder
 * may be freed. */
void holder_prune(struct obj_delegs *t, struct holder *h, bool writes, uint64_t now_ns);
void deleg_recall(struct deleg *deleg);
/* Recall only some files of a home. The holder may keep the others with deleg_narrow(). */
void deleg_recall_files(struct deleg *deleg, struct recalled_files files);
void deleg_narrow(struct obj_delegs *t, struct deleg *deleg, uint64_t kept);
bool deleg_lapsed(const struct deleg *deleg, uint64_t now_ns);

void visit_note(struct visits *v, uint64_t by, uint64_t now_ns);

/* --- admit.c --- */

/* Which SESSION_KINDS may have delegations that the table lacks? -DER_AGAIN: that is not known yet.
 * The caller waits for the awaited kinds, so the service is asked about them again. */
int co_fn delegs_unknown(struct obj_svc *svc, struct cont_shard *cont, uint64_t awaited,
			 uint64_t *ret_kinds);
/* Recall the read delegations of the call's file at its home, and wait until they have ended.
 * -DER_AGAIN: they have not yet. */
int co_fn delegs_recall(struct call *c, bool changes_array);
/* Wait for the changes of the object that were admitted so far: with dkey for removals of that, and
 * otherwise for those of others than the session. -DER_BUSY: they take too long. */
int co_fn changes_await(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
			const daos_key_t *dkey, uint64_t session);

/* Wait briefly for the end of a delegation. */
void co_fn release_await(struct obj_svc *svc, struct rpc_in *in);

/* Record that the request is changing the object, until its handler ends. */
struct delegs_pass *pass_begin(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head,
			       daos_obj_id_t oid);

/* Have the holder of this recalled write delegation fenced if it is silent or makes no progress,
 * and then end its delegations. */
void co_fn writer_fence(struct obj_svc *svc, struct cont_shard *cont, struct deleg *deleg);

/* --- handover.c --- */

/* May the pool's shards change their owners at any moment? The target then grants nothing. */
bool move_is_near(const struct pool_shard *pool, uint64_t now_ns);

/* --- pages.c --- */

/* Make a page delegation that has just been granted hear of all later events. */
int pages_follow_all(struct obj_delegs *t, struct deleg *deleg);
/* Has another session the page delegation of the call's file? */
bool pages_are_held(struct call *c);
/* Return those of these files of a home that have exclusive pages. */
uint64_t pages_exclusive_files(struct call *c, const struct record *home, uint64_t files);
/* Add the changes that the holder has yet to follow to the answer to its WAIT. */
void pages_changes_list(struct obj_delegs *t, struct holder *h, struct deleg_rep *rep);
/* Refuse a change of a marked object unless its caller will ask the home. */
int pages_admit_change(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		       const struct obj_head *head, daos_obj_id_t oid);
/* Serve TELL, HEARD, MARK, TAKE and RANGES. */
int co_fn pages_serve(struct call *c);

/* --- reopen.c --- */

/* May there be open delegations that the table lacks? With head, only its group counts. */
bool opens_unknown(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head);
/* Ask the service if only its answer is missing for opens_unknown() to end. */
void co_fn opens_inquire(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head);

/* --- files.c --- */

/* Grant or renew a delegation like this one. NULL: no memory. */
struct file_deleg *file_deleg_add(struct obj_delegs *t, const struct file_deleg *like,
				  uint64_t now_ns);
/* End it if it exists. Returns whether a FREE was waiting for it. */
bool file_deleg_end(struct obj_delegs *t, const struct domain *d, uint64_t user, uint64_t grant);
void file_delegs_clear(struct obj_delegs *t, const struct domain *d);
/* Return those of the files at a home that no other user is writing. */
uint64_t files_unwritten(struct call *c, struct record *r, uint64_t files);
/* May the table lack write delegations of wide directories? */
bool dir_writes_unknown(struct call *c);
/* Serve OPEN, CHANGE, RECALL, CLOSE, FREE, RENEW and EXECUTORS. */
int co_fn files_serve(struct call *c);

#endif
