/*
 * The state of a mount's delegations, and the functions that the files of this folder share.
 * README.md has the invariants, and server/object/delegation/README.md the protocol with its
 * requests GET, WAIT and RELEASE. ../dfs_types.h defines the terms of libdfs. Further terms are:
 *
 * - A tenure is the time for which the mount holds one delegation without a break.
 * - A part is a delegation of one entry of a directory, of its time, or of its number of
 *   subdirectories. A page delegation is a part of a file's home.
 * - A change is delayed if it waits in the log, and direct if it goes to the servers at once.
 *   Changes in the log have ascending numbers, called seq.
 * - An item is busy while a direct change of its entry is under way.
 * - A claim tells the targets of a write delegation that they do not know: that of a new directory,
 *   or one that they may have lost.
 * - A brief delegation lasts 500 ms, and is not renewed.
 * - A target begins a new era when it revokes a delegation of the session, or has had none.
 *
 * delegs_lock() allows any access to the state, and excludes all other threads. The common calls
 * take only object_lock(). Neither is held across a call that waits, or one that takes another lock
 * of libdfs than that of the access times.
 */
#ifndef CLIENT_DFS_DELEGS_TABLE_H
#define CLIENT_DFS_DELEGS_TABLE_H

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/invariant.h"
#include "base/list.h"
#include "client/dfs/core/helper_memory.h"
#include "client/dfs/delayed/state.h"
#include "client/dfs/delegation/delegation.h"
#include "client/lib/delegation.h"

enum { DELEGS_TICK_MS = 100 };

/* Bytes that never change. */
struct blob {
	_Atomic uint32_t refs;
	uint32_t len;
	uint8_t bytes[];
};

enum { ACL_NR = 2 }; /* the access ACL and the default one */

enum item_state { ITEM_UNKNOWN, ITEM_ABSENT, ITEM_PRESENT, ITEM_STATE_NR };

/* The cached state of one name: its entry, including this mount's delayed changes. */
struct item {
	struct hnode node;
	struct list link;
	struct cached *of;
	uint8_t state;
	bool torn;        /* changes of the servers have overlapped, in an unknown order */
	bool is_examined; /* sizes_ahead.c */
	uint8_t absent;   /* extended attributes, as in xattrs.c */
	uint32_t busy_nr; /* such changes under way */
	uint64_t seq;     /* of its last delayed change */
	uint32_t shared_idx,
	    shared_seq;        /* of its copy for the helpers; the second is 0 without one */
	uint64_t shared_atime; /* the access time of that copy, and how long it holds */
	struct dfs_entry e;
	struct blob *body;         /* NULL: it is empty, or has not been read */
	struct blob *acls[ACL_NR]; /* likewise */
	char name[];
};

enum tenure { DELEG_NONE, DELEG_HELD, DELEG_LEAVING };

/* What a GET asks for, as bits. A refusal of one kind does not hold up the others. */
enum get_kind { GET_READ = 0, GET_WRITE = 1, GET_EXTENSION = 2, GET_KIND_NR = 4 };

/* The cache's record of an object, of a part of a directory, or of a home. It has the items and the
 * state of the delegation. Of the objects, only a directory and the superblock can have a
 * delegation. */
struct cached {
	struct hnode node;
	struct list by_use;
	struct list of_state; /* in delegs.held, delegs.leaving or delegs.releasing */
	struct list of_claims;
	daos_obj_id_t oid;
	uint32_t pin_nr;

	struct list items;
	uint32_t item_nr[ITEM_STATE_NR];
	bool complete; /* a name without an item does not exist */
	bool loading, removed, stamp_known;
	bool listed;           /* by a program */
	bool ahead;            /* a walk has fetched it, and no program has used it yet */
	daos_anchor_t *anchor; /* where the listing of its names goes on; NULL: at the start */
	uint64_t version; /* the target's version of the object that the items show; 0: unknown */
	struct dc_deleg_target grantor; /* that target */
	uint64_t known_ns;              /* since when the items have been of that version */
	/* The directory's time. It is complete only with stamp_known. */
	uint64_t stamp_ns;
	uint64_t logged_stamp_ns; /* the time in the last CHANGE_STAMP of the directory */
	uint64_t born_ns;         /* when this mount has created the directory, or 0 */
	uint64_t change_nr;       /* gets a new value at every change of the object */
	uint64_t set_nr;          /* counts how often an item has got a state or an entry */
	uint64_t content_nr;      /* gets a new value whenever the items are dropped */
	uint64_t cleared_nr;      /* dfs_shared.posted_nr at that moment */
	uint64_t seq;             /* the number of its last delayed change */
	/* Direct changes that are under way: all of them, and the punches of the whole object. */
	uint32_t busy_nr, punch_nr;
	/* The lookups that the cache could not answer, and how many more lookups also fetch a small
	 * file's data. */
	uint32_t miss_nr, body_credit;
	uint32_t body_miss_nr;   /* reads of small files that have waited for the servers */
	uint32_t size_miss_nr;   /* the same for the sizes of larger ones */
	uint64_t files, refused; /* a home: those that it covers, and that were refused lately */
	uint64_t exclusive;      /* a home, or a page delegation: the files with exclusive pages */
	bool opened, wide;       /* DELEG_OPENED, DELEG_WIDE */
	uint32_t group_nr;       /* a part: of the object that has granted it */
	uint32_t subdir_nr;      /* among the items; a complete part "." has the directory's */

	/* A widened directory (extension.c): */
	daos_obj_id_t extension;    /* nil until its groups have granted a delegation */
	uint64_t *group_versions;   /* the version that each group gave for the items */
	uint32_t extension_miss_nr; /* requests that their delegations could have spared */
	/* The directory's inode, while the tenure covers the extension. The reference keeps the
	 * layout known. */
	struct dfs_inode *extended;

	uint8_t state; /* enum tenure */
	/* A GET is under way. A recall has come, but the delegation cannot be given up yet. */
	bool getting, recalled;
	/* The delegation has to be given up, but the host or the log may still rely on it. */
	bool draining;
	bool write;    /* a target may have granted the write delegation */
	bool writable; /* all targets have granted it, and the directory exists */
	/* DELEG_NEW or DELEG_RECLAIM while the targets have yet to get a claim, and otherwise 0. */
	uint8_t claim;
	/* If not 0, the pool map version of the last claim. Members that were absent in that map do
	 * not know of the delegation. */
	uint32_t claimed_ver;
	uint32_t tenure;
	uint64_t claim_seq; /* the changes from this one on need the claim */
	uint64_t grant, used_ns;
	uint64_t sorted_ns; /* when a use last moved it in the lists */
	/* The end of the lease from the last GET. Without a tenure, that is a brief delegation. */
	uint64_t until_ns;
	/* After a refusal: the earliest time for another GET of each kind. */
	uint64_t retry_ns[GET_KIND_NR];
	uint64_t doubted_ns; /* a change with an unknown outcome may be executed until then */
	bool has_retried; /* delegs_note_lock() has allowed the one earlier GET after a refusal */
	struct list target_leases;
	struct list watches;
	daos_obj_id_t file; /* for a page delegation: its file */
	uint32_t told_nr;   /* the changes by other clients that the host is still applying */
	uint64_t told;      /* the home's number of the last such change */
	/* How many lists of ranges the mount has sent under this grant. 0: it hears of all
	 * changes. */
	uint32_t ranges_nr;
	/* For a home that stands for a file's delayed writes: that delay. The delegation is held
	 * until the delay ends. */
	struct delay *delay;
	uint64_t generations[]; /* a home: one for each file */
};

/* A delegation at one target. */
struct target_lease {
	struct list of_cached, of_link;
	struct cached *cached;
	struct link *link;
	daos_obj_id_t oid; /* of the cached object, or of its extension */
	uint64_t era, since_ns;
};

/* A target at which the mount has delegations. One job renews them all, and frees this struct when
 * none is left. */
struct link {
	struct list link;
	struct delegs *delegs;
	uint64_t session;
	struct dc_deleg_target target;
	struct list target_leases;
	uint64_t era, until_ns;
	uint64_t lease_ns; /* the latest until_ns, which a loss does not reset */
	uint64_t told;     /* the number of the last change that the target has told in this era */
	/* Under this pool map version, the target knew all delegations that are not being given
	 * up. */
	uint32_t map_ver;
	uint32_t pin_nr;
	bool doubt; /* a release has failed */
};

enum change_kind { CHANGE_PUT, CHANGE_REMOVE, CHANGE_PUNCH, CHANGE_DATA, CHANGE_STAMP };

/* One change of an entry, an object or an array. The delayed changes of a call have one seq, and
 * are stored together or not at all. */
struct change {
	struct change *next;
	uint64_t seq, made_ns;
	const struct obj_caller *caller; /* may be NULL */
	uint8_t kind;
	bool born;       /* a new file or directory */
	bool is_silent;  /* no call has made it: it ends a delay, or stores a directory's time */
	bool of_file;    /* the slot holds no directory, before or after the change */
	bool inserts;    /* the slot was empty */
	bool of_widened; /* it was delayed in a widened directory */
	bool marks;      /* for a direct change: it has made its item busy */
	daos_obj_id_t oid;
	/* The slot's directory or NULL, and for CHANGE_DATA the file. The change holds a
	 * reference. */
	struct dfs_inode *inode;
	struct dfs_entry e; /* CHANGE_STAMP: only mtime */
	struct blob *body;  /* NULL: the stored one stays. CHANGE_DATA: the data of the ranges. */
	struct blob *acls[ACL_NR]; /* likewise; an empty one is removed */
	bool hides_xattrs;         /* it writes values that the cache does not follow */
	daos_range_t *ranges;
	uint32_t range_nr;
	uint32_t cut_len; /* the length of a body that the entry has lost */
	uint32_t bytes;   /* change_bytes(), once it is in the log */
	/* Space that the servers have reserved for it, and perhaps for earlier changes. */
	struct room *room;
	bool has_room;

	/* For batch.c alone: */
	struct hnode node;
	bool superseded, removes, was_empty;
	const struct blob *last_body;
	struct blob *last_acls[ACL_NR];

	char name[];
};

/* The background jobs (jobs.c). Giving up a delegation has two steps: see delegs_leave(). */
enum job {
	JOB_KEEP,
	JOB_STORE,
	JOB_CLAIM,
	JOB_LEAVE_READ,
	JOB_LEAVE_WRITE,
	JOB_RELEASE_READ,
	JOB_RELEASE_WRITE,
	JOB_REPORT,
	JOB_NR
};

struct job_state {
	struct delegs *delegs;
	_Atomic bool running;
};

/* What the management service knows of the session's delegations (report.c). */
struct report {
	/* When the mount last reported that it holds delegations. 0: the service does not count it
	 * as a holder. */
	uint64_t sent_ns;
	uint64_t ticket;
	uint32_t map_ver; /* the newest pool map that the mount has confirmed */
	uint32_t claimed_ver;
	bool idle; /* the service may have heard that the mount has no delegation */
	bool claims;
	struct deleg_unreached unreached;
};

enum { DELEG_SHARD_BITS = 8, DELEG_SHARD_NR = 1 << DELEG_SHARD_BITS, LOG_ARRAY_NR = 128 };

struct deleg_shard {
	pthread_mutex_t lock;
	bool enabled; /* see locks.c */
	struct deleg_shard *next_enabled;
	struct htable items;
	struct list txns;
};

struct delegs {
	dfs_t *dfs;
	const struct delegs_inodes *inodes;
	const struct dfs_host *ops;
	void *host;
	bool delays;
	pthread_mutex_t lock;

	struct deleg_shard shards[DELEG_SHARD_NR], *enabled;
	/* Guards first_chunks, and the order of by_use and held. It is taken after all other
	 * locks. */
	pthread_mutex_t use_lock;
	struct list first_chunks; /* the oldest first */
	_Atomic size_t first_chunk_bytes;
	_Atomic uint32_t walk_credit;
	_Atomic size_t bytes;
	_Atomic uint64_t counter;
	struct dfs_shared *_Atomic shared; /* NULL until there is a helper */
	struct htable objects;
	struct list by_use;

	_Atomic uint64_t session;
	uint64_t grant, retry_ns;
	struct list held, leaving[2], releasing[2], claims, links;
	uint32_t deleg_nr, getting_nr, link_nr;
	/* How many cached copies the targets have confirmed in close succession, and when the last
	 * was (regain.c). */
	uint32_t streak_nr;
	uint64_t streak_ns;
	struct report report;
	struct deleg_unreached unreached; /* the ranks that open claims have failed to reach */
	uint64_t leave_seq; /* the write delegations that are leaving wait for this change */
	/* When the mount last got closer to releasing a write delegation, or had none to give
	 * up. */
	uint64_t progress_ns;
	bool reporting;
	uint32_t map_ver;      /* the newest pool map that it knows of */
	uint32_t followed_ver; /* the last one that links_follow_map() has handled */
	uint32_t draining_nr;
	uint32_t brief_ver;      /* no brief delegation was granted under an older pool map */
	uint64_t brief_until_ns; /* when the last brief delegation ends */
	uint64_t granted_ns; /* when the last delegation was granted; 0: one has been lost since */
	struct job_state jobs[JOB_NR];
	_Atomic bool ending;

	/* The log of delayed changes. An append holds the lock of its object, and then log_lock. */
	pthread_mutex_t log_lock;
	struct change *first, **last;
	_Atomic uint32_t change_nr;
	_Atomic size_t change_bytes;
	_Atomic uint64_t seq, call_seq; /* of the last change, and the last that is not silent */
	uint64_t closed_seq; /* others may see the changes up to this one at any moment */
	_Atomic uint64_t wanted_seq;
	_Atomic uint64_t stored_seq; /* the changes up to this one are stored, or lost */
	uint32_t batch_nr;           /* the most changes in a batch */
	_Atomic uint32_t failure_nr, loss_nr;
	_Atomic int loss_err;        /* the error of the last loss, as programs get it */
	_Atomic uint64_t failing_ns; /* since when the servers do not answer; 0: they do */
	_Atomic bool losing;         /* the log is being dropped, so nothing is delayed */
	/* The arrays that the job which stores the log has written last. It keeps them open,
	 * because a new handle would have to ask which groups are in use. */
	struct log_array {
		daos_obj_id_t oid;
		daos_handle_t oh;
		uint64_t seq; /* of its last change */
	} arrays[LOG_ARRAY_NR];
};

/* --- locks.c --- */

void delegs_shards_init(struct delegs *r);
void delegs_lock(struct delegs *r);
/*
 * Lock an object and its parts. The holder may change their items, times and counts, and may read
 * the state of the mount and append to the log. It must not add or free an object, nor change a
 * tenure.
 */
void object_lock(struct delegs *r, daos_obj_id_t oid);

/* Return the shard of the table that holds an object. The id of a part has these bits from its
 * directory. */
static inline struct deleg_shard *
object_shard(struct delegs *r, daos_obj_id_t oid)
{
	return &r->shards[hash_u64(oid.hi & UINT32_MAX) >> (64 - DELEG_SHARD_BITS)];
}

static inline void
object_unlock(struct delegs *r, daos_obj_id_t oid)
{
	pthread_mutex_unlock(&object_shard(r, oid)->lock);
}

static inline void
delegs_unlock(struct delegs *r)
{
	pthread_mutex_unlock(&r->lock);
}

static inline struct delegs *
delegs_of(struct slot s)
{
	return s.dfs != NULL ? s.dfs->delegs : NULL;
}

static inline bool
oid_is_dir(daos_obj_id_t oid)
{
	return deleg_possible(oid) && !deleg_is_super(oid);
}

/* Does only the first of the directory's groups know of the delegation? */
static inline bool
deleg_lacks_groups(const struct cached *c)
{
	return c->wide && c->extended == NULL;
}

/* --- table.c; all but the first four with the lock --- */

/* Can a delegation cover the slot? */
bool slot_is_coverable(daos_obj_id_t oid, const char *name);
/* Allocate a counted copy of bytes. If bytes is NULL, the caller fills it. */
struct blob *blob_new(const void *bytes, uint32_t len);
void blob_put(struct blob *b);
/* Replace a blob of an item. Both may be NULL. */
void blob_assign(struct delegs *r, struct blob **place, struct blob *b);

/* Find or create the cache's record of an object. It is valid until the lock is released, unless it
 * is pinned, busy, delayed or has a delegation. */
struct cached *cached_find(struct delegs *r, daos_obj_id_t oid, bool create);
/* Find the record of a part of a directory. The name is as for deleg_part_id(). */
struct cached *part_find(struct delegs *r, daos_obj_id_t dir, const char *name);
/* Clear the cached parts that this mount's own change affects, since no recall does so. */
void parts_clear(struct delegs *r, const struct change *ch);
void cached_use(struct delegs *r, struct cached *c);
/* Drop the items that are neither busy nor delayed. */
void cached_clear(struct delegs *r, struct cached *c);
/* Free the record if it is idle, and either its object is removed or cannot have a delegation. */
void cached_tidy(struct delegs *r, struct cached *c);
struct item *item_find(struct delegs *r, struct cached *c, const char *name, bool create);
/* Cache an entry, or its absence if e is NULL. If body is NULL, the known body stays as long as it
 * can be right. */
void item_set(struct delegs *r, struct item *item, const struct dfs_entry *e, struct blob *body);
void item_forget(struct delegs *r, struct item *item);
void item_tidy(struct delegs *r, struct item *item);
/* Clear the cache and its versions, so that no reply can confirm what it held. */
void table_outdate(struct delegs *r);
/* Keep the cache within its bound. */
void table_trim(struct delegs *r);
/* Call table_trim() if the cache is full. The caller must not hold a lock. */
void table_trim_if_full(struct delegs *r);
void table_free(struct delegs *r);

/* --- hold.c --- */

/* What a caller of deleg_obtain() needs a delegation for. That decides whether a GET is worth
 * sending. */
enum want {
	WANT_KNOWN,
	WANT_NAME,
	WANT_TIME,
	WANT_ALL,
	WANT_AHEAD, /* a directory that is fetched ahead; no call waits for it */
	WANT_WRITE,
	WANT_FILE,
	WANT_FILE_IN_TURN, /* the same, even if the file keeps changing */
	WANT_PAGES,
	WANT_PART,
	WANT_ENTRY,        /* the part for an entry, at once instead of after some misses */
	WANT_PART_IN_TURN, /* the same or the time, even if it keeps changing */
	WANT_PAGED_ENTRY,  /* the same for an entry, at all costs */
	/* These extend the read delegation of a widened directory: after some misses, and at once.
	 */
	WANT_EXTENSION,
	WANT_LISTING,
};

/* With the lock: use this session from now on. The mount must hold nothing of another one. */
void delegs_session_set(struct delegs *r, uint64_t session);
/* Get a delegation of the slot's object if that is worth a request. True: there is a new one. */
bool deleg_obtain(struct slot s, enum want want);
/* The same for a file of a home. */
bool deleg_obtain_file(struct delegs *r, daos_obj_id_t home, uint64_t key, enum want want);
/* The same for a file's page delegation. Its writers change the object `data`. */
bool deleg_obtain_pages(struct delegs *r, daos_obj_id_t file, daos_obj_id_t data);
/* With the lock: return when the delegation's lease ends, or 0 if the mount does not hold it. */
uint64_t deleg_until(const struct delegs *r, const struct cached *c);
/* With the lock: deleg_holds() tells whether the delegation keeps others from changing the object.
 * deleg_lets_delay() tells whether the mount may also delay changes of it. */
bool deleg_holds(const struct delegs *r, const struct cached *c);
bool deleg_lets_delay(const struct delegs *r, const struct cached *c);
/* With the lock: assume the delegation of a directory that the delayed change seq creates. */
void deleg_of_new(struct delegs *r, struct cached *c, uint64_t seq);
/* With the lock: give up the delegation. lost: a target may no longer know of it. */
void deleg_leave(struct delegs *r, struct cached *c, bool lost);
/* Stop relying on the files that these homes no longer cover, before their target is told. */
void homes_narrow(struct delegs *r, const struct deleg_list *homes);
void claims_make(struct delegs *r);
/* The two steps of giving up delegations. delegs_leave() stops relying on them, and
 * delegs_release() then tells their targets. The first step never waits for the second, whose
 * requests the targets may hold up until the mount has reported. */
void delegs_leave(struct delegs *r, bool write);
void delegs_release(struct delegs *r, bool write);

/* --- extension.c; the results are DER codes --- */

struct extension_get;

/* Returns the id of the directory's extension. It is nil if the mount knows of none. */
daos_obj_id_t extension_known(const struct dfs_inode *dir);
/* Get that id for certain, by reading the layout if need be. -DER_BUSY: the directory has not
 * widened. */
int extension_learn(struct delegs *r, const struct cached *c, struct dfs_inode *dir,
		    daos_obj_id_t *ret_oid);
/* Send the GET of the base to every group of the extension oid. NULL: no memory. */
struct extension_get *extension_ask(struct delegs *r, const struct cached *c, daos_obj_id_t oid,
				    const struct dc_deleg *base);
/* With the lock: add the groups' answers to that of the base, whose result is rc, and free g.
 * Returns the result of all. */
int extension_note(struct delegs *r, struct cached *c, struct extension_get *g,
		   struct dc_deleg *base, int rc);

/* --- regain.c; with the lock --- */

/* Add the objects whose delegations the GET for c asks for too, and mark them as getting. */
void regain_choose(struct delegs *r, const struct cached *c, struct deleg_list *list);
/* Count a GET that has confirmed a cached copy. */
void regain_count(struct delegs *r);

/* --- watch.c; with the lock --- */

/* Return the files of a home that have watches. */
uint64_t watched_files(const struct cached *c);
/* End the watches of these files of a home. A directory or a part counts as all files. */
void watches_end(struct delegs *r, struct cached *c, struct recalled_files files,
		 uint64_t until_ns);
/* Start a job in which the host applies another client's change of a file's pages. The link's
 * target has reported the change. */
void pages_change_follow(struct link *l, struct deleg_ref change, struct recalled_files range);

/* --- report.c --- */

/* Register with the service as a holder, before a new delegation is used. Returns false if the
 * service does not answer. The caller holds the lock, which may be released meanwhile. */
bool report_holding(struct delegs *r);
/* With the lock: return until when the mount may use a lease that a target has granted under this
 * map. */
uint64_t report_limit(struct delegs *r, uint32_t map_ver, uint64_t until_ns);
/* With the lock: has the mount write delegations to claim or to give up? */
bool report_is_owing(const struct delegs *r);
/* With the lock: is a report to the service due? */
bool report_is_due(const struct delegs *r);
void report_job(struct delegs *r);

/* --- link.c --- */

/* With the lock: record which targets have granted the delegation. Returns false without memory. */
bool target_leases_add(struct delegs *r, struct cached *c, daos_obj_id_t oid,
		       const struct dc_deleg *deleg);
/* With the lock: give up what the targets have granted that are down in a new pool map. */
void links_follow_map(struct delegs *r);
/* With the lock: return the files of a home that the mount has held without a break up to this
 * grant. Call before target_leases_add(). */
uint64_t files_held_throughout(const struct cached *c, const struct dc_deleg *deleg);
/* Tell the targets of these objects, and remove their leases. */
void target_leases_release(struct delegs *r, struct cached **v, uint32_t nr);

/* --- jobs.c --- */

/* Start the jobs that have work. Call it, without the lock, after anything that makes some. */
void jobs_start(struct delegs *r);
/* Sleep for one step of waiting for another job. *ns begins as 0. */
int jobs_pause(uint64_t *ns);

/* --- read.c --- */

enum { PAGE_NR = 128 };

struct page {
	struct dirent dirs[PAGE_NR];
	struct dfs_entry entries[PAGE_NR];
	daos_anchor_t anchor;
	uint32_t nr;
};

/* What a lookup in the cache has found out, for the request that follows a miss. */
struct probe {
	uint64_t seq;       /* wait for this change before asking the servers */
	uint64_t change_nr; /* cached.change_nr at the lookup; 0: no delegation covers the answer */
	daos_obj_id_t of;   /* the cached object that has the item */
	bool opens;         /* that delegation includes the open one */
	bool lacks_groups;  /* deleg_lacks_groups() */
	bool wants_body;
};

/* With the lock: read an entry from the cache, or return DELEGS_MISS. */
int item_read(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e,
	      struct probe *ret_probe);
/* entry_read() outside a transaction. */
int slot_read(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e);
/* Read one more page of the slot's directory into the cache. Returns whether it has. */
bool page_load(struct delegs *r, struct slot s);
/* With the lock: cache a page that the delegation covers. False: there is no memory. */
bool page_add(struct delegs *r, struct cached *c, const struct page *p);

/* --- first_page.c; all but first_page_ask() with the lock --- */

struct first_page;

/* Prepare the reads that go with a GET of dir. NULL: they are of no use. Free it with free(). */
struct first_page *first_page_create(struct delegs *r, const struct cached *c,
				     struct dfs_inode *dir);
/* dc_right_get(), and the reads. */
int first_page_ask(struct first_page *p, struct dc_deleg *deleg);
/* May the mount cache what the reads have returned? Call it before the grant is recorded. p may be
 * NULL. */
bool first_page_is_current(const struct first_page *p, const struct cached *c);
void first_page_note(struct delegs *r, struct cached *c, const struct first_page *p);

/* --- walk.c --- */

/* deleg_obtain() of a directory, and in a walk also of those that come next. */
bool walk_obtain(struct dfs_inode *dir, enum want want);
/* A program has used a directory that was fetched ahead. */
void walk_earn(struct delegs *r);

/* --- first_chunk.c --- */

/* Free the fetched beginnings of files that nobody has read in time, or all of them. */
void first_chunks_trim(struct delegs *r, bool all);

/* --- change.c --- */

/* Has a request with this result certainly changed nothing? */
bool change_was_refused(int rc);
/* Make the item of a helper's change busy. ch NULL: there is no memory for following it. */
void helper_change_begin(struct delegs *r, struct slot s, struct change *ch);
/* Apply the outcome of a helper's change to the cache. slot is NULL if the outcome is unknown. */
void helper_change_end(struct delegs *r, struct change *ch, const struct shared_slot *slot);

/* --- time.c; with the lock --- */

/* Note a change of this node at that time. */
void time_advance(struct delegs *r, daos_obj_id_t dir, uint64_t ns);
/* Return the directory or its part, if the mount holds either. */
struct cached *time_find(struct delegs *r, daos_obj_id_t dir);

/* --- xattrs.c; those on items with the lock --- */

void xattrs_reset(struct delegs *r, struct item *item, bool has_none);
/* Copy an extended attribute from the cache. Returns false if the cache does not know it. */
bool xattrs_give(const struct item *item, struct entry_more *more);
void xattrs_fill(struct delegs *r, struct item *item, const struct value *v);
/* Copy the ACLs of `more` into the change. Returns false without memory. */
bool change_add_xattrs(struct change *c, const struct entry_more *more);
/* Apply CHANGE_PUT or CHANGE_REMOVE. */
void item_change(struct delegs *r, struct item *item, const struct change *ch);
void acls_to_values(struct blob *const acls[ACL_NR], struct entry_more *more);

/* --- log.c --- */

/* Allocate a delayed change. e and more are as for entry_insert(), and both may be NULL. */
struct change *change_new(struct slot s, enum change_kind kind, const struct dfs_entry *e,
			  const struct entry_more *more);
/* Without the lock: free a chain. */
void changes_free(dfs_t *dfs, struct change *first);
/* Without the lock: reserve space on the servers for a chain of changes, so that it can be
 * appended. Returns false if there is none. */
bool changes_reserve(struct delegs *r, struct change *first);
/* With the locks of their objects: apply the changes of one call to the items, and append them.
 * False: they cannot be delayed. */
bool log_append(struct delegs *r, struct change *first);
/* Start the log's jobs after log_append(), and wait if the log is too long. The caller must not
 * hold a lock. */
void log_throttle(struct delegs *r);
bool log_may_grow(const struct delegs *r);
bool log_is_due(const struct delegs *r);
/* Wait until the change seq is stored or lost. EIO: the servers do not answer. */
int log_wait(struct delegs *r, uint64_t seq);
/* The same, with an error also if changes were lost meanwhile. */
int log_settle(struct delegs *r, uint64_t seq);
void log_store(struct delegs *r);

/* --- batch.c --- */

/* Store the changes from first to last in one transaction. With `repeats`, an earlier attempt may
 * have stored them. With `apart`, the data of arrays is written beforehand, outside the
 * transaction. Returns an errno value. */
int batch_store(struct delegs *r, struct change *first, const struct change *last, bool repeats,
		bool apart);
/* Close the arrays that batches have left open. */
void batch_arrays_close(struct delegs *r);

#endif
