/*
 * The ledger is the leader's table of usage and allowances. It is never logged, and a new leader
 * starts with an empty one. Private to this folder; server/quota/README.md has the protocol.
 *
 * - An account is a container, or a project directory in one.
 * - An allowance is the space and the number of files that a rank may use without asking.
 * - A round is a period that ends when every live rank has reported its usage.
 */
#ifndef MGMT_QUOTA_LEDGER_H
#define MGMT_QUOTA_LEDGER_H

#include "base/ids/usage.h"
#include "proto/quota_key.h"
#include "server/mgmt/state/records/limits.h"
#include "server/mgmt/quota/svc.h"

/* The usage and the allowance of one rank in one account. */
struct share {
	uint32_t rank;
	uint32_t full_list_nr; /* the rank's full_list_nr when it last reported this account */
	uint64_t scm_bytes, nvme_bytes, entries;
	bool uncounted;               /* its count of entries is incomplete */
	uint64_t held[QUOTA_UNIT_NR]; /* an upper bound on its unspent allowance */
};

/* The sums to which one limit applies. Each array has an element for bytes and one for files. */
struct tally {
	uint64_t limit[QUOTA_UNIT_NR]; /* 0: none */
	uint64_t used[QUOTA_UNIT_NR];  /* files are counted in ENTRY_UNIT */
	/* The allowances, and what was spent but may not be in `used` yet. */
	uint64_t
	    reserved[QUOTA_UNIT_NR]; /* allowances, and what was spent but may not be in used */
	uint64_t holder_nr;          /* the shares that have an allowance */
	uint64_t least_over[QUOTA_UNIT_NR]; /* the lowest `used` since the limit was reached */
	uint64_t unmet_ns[QUOTA_UNIT_NR];   /* when a request last exceeded the limit, or 0 */
	/* The last round in which a request had to wait for other ranks' allowances. */
	uint64_t
	    starved_round; /* the last round in which a need had to wait for others' allowances */
};

/* An account counts in up to three tallies: its own, its user's, and for a container its
 * group's. */
enum { TALLY_NR = 3 };

struct account {
	struct quota_node node;
	struct ledger_pool *pool;
	struct list link;     /* of the pool */
	struct share *shares; /* by rank */
	uint32_t share_nr, share_cap;
	uint64_t scm_bytes;
	uint32_t uncounted_nr; /* the shares with `uncounted` */
	bool posix;            /* a POSIX container; known only if the pool has limits */
	bool has_dropped; /* a rank has left with some of its data, so the sums may be too low */
	struct tally own;
	struct tally *tallies[TALLY_NR]; /* an element is NULL if that tally has no limit */
	/* What was spent in the present round, and what was spent before it and is not measured
	 * yet. */
	uint64_t spent[QUOTA_UNIT_NR], settling[QUOTA_UNIT_NR];
	struct list spending; /* in ledger.spending, while those are not zero */
	/* `measured` is the sum of the shares. own.used equals it, unless that unit is capped (see
	 * struct ledger_pool). */
	uint64_t measured[QUOTA_UNIT_NR], cap[QUOTA_UNIT_NR];
	bool capped[QUOTA_UNIT_NR];
	/* The round after which the figures include all that was written before the limit was set.
	 * 0: there is no limit. */
	uint64_t limited_round[QUOTA_UNIT_NR];
};

struct ledger_pool {
	uuid_t uuid; /* first, as the key of a uvec */
	struct list accounts;
	struct htable owners;
	uint64_t limits_version; /* the version of the limits in the tallies */
	uint64_t ready_round;    /* no allowance is granted until this round has ended */
	uint32_t map_version, layout_version;
	uint32_t last_out_seq; /* the latest out_seq among the targets of that map */
	/*
	 * After a change of the map, targets may store shards that the layout has elsewhere. Until
	 * they have deleted those, usage under a limit is capped: it grows only by what is spent.
	 */
	bool capped;
	/* A rebuild has replaced a failed target in some batches. That target counts in full until
	 * the last batch. */
	bool partly_rebuilt;
	/* A target is resyncing, so others still count the entries that it has missed. */
	bool resyncs;
	uint64_t uncap_round; /* not 0: the cap ends with this round */
	/* Not 0: shards have changed owners, and until this time some engines may not know that.
	 * The reported figures are ignored meanwhile, and nobody is refused. */
	uint64_t unsure_until_ns;
	uint64_t sure_round; /* not 0: that uncertainty ends early, with this round */
	/* Ranks that are absent or resyncing. Their shares do not shrink: what they lack will
	 * return.
	 */
	uint32_t *absent, absent_nr;
	uint8_t *fills; /* by target id (proto/fill_defs.h) */
	uint32_t fill_nr;
};

struct ledger_rank {
	uint32_t rank;
	uint64_t incarnation, seq; /* of its last report */
	uint64_t round;            /* the last round in which it has reported */
	uint32_t full_list_nr;     /* how many full lists of its accounts it has begun to send */
	bool listing;              /* the last full list has not ended */
	bool figures_kept;         /* one of its shares is kept larger than it has reported */
	bool may_hold;  /* it may hold allowances: it has reported since they were taken back */
	bool known;     /* a full list has ended, and is still valid */
	bool was_known; /* some full list has ended, even if it is invalid now */
};

struct ledger {
	uint64_t epoch; /* of the leadership */
	uint64_t created_ns;
	uint64_t sys_version;
	struct htable accounts;
	struct uvec pools;
	struct ledger_rank *ranks;
	uint32_t rank_nr, rank_cap;
	struct list spending;
	bool any_capped; /* some pool is capped */
	/* rounds.c */
	uint64_t round, ended_round;
	uint64_t began_ns, ended_ns;
	uint32_t waits_at; /* the ranks of the state before this index have reported */
	bool hurried;      /* the ranks were asked to report at once in this round */
	bool was_hurried;  /* `hurried` of the round that ended last */
};

/* --- ledger.c --- */

/* Return the ledger of this leadership, in step with the state. NULL: there is no memory. It is
 * valid until the next yield. */
struct ledger *ledger_of(struct mgmt *mgmt);
struct ledger_rank *ledger_rank(struct ledger *l, uint32_t rank, bool make);
struct account *ledger_find(const struct ledger *l, const struct st_cont *cont, uint32_t project);
/* Return the sums of a user or group in the pool, or NULL if it has no limit. */
const struct tally *ledger_owner(struct ledger *l, const struct st_pool *pool, uint32_t kind,
				 const char *name);
/* Finds or creates the share. *ret_share is NULL if there is no such container. */
int ledger_share(struct ledger *l, const struct state *st, const struct quota_key *key,
		 uint32_t rank, struct account **ret_account, struct share **ret_share);
void ledger_share_set(struct account *a, struct share *share, const struct share *to);
/* Remove the share if it is empty, and then the account if that is empty too. */
void ledger_share_put(struct ledger *l, struct account *a, struct share *share);
/* Remove the shares that the rank has not named in its last list. */
void ledger_sweep(struct ledger *l, struct ledger_rank *rank);
/* Free the room that the rank's allowances reserve. */
void ledger_take_back(struct ledger *l, struct ledger_rank *rank);
/* Tell whether an absent rank's share keeps its figures, although the rank reports less. The rank
 * is then asked again later. */
bool ledger_keeps_figures(const struct account *a, struct ledger_rank *rank);
void ledger_spend(struct ledger *l, struct account *a, const Quota__Amount *spent);
/* Set aside what the accounts have spent when a round begins, and settle it when the round ends. */
void ledger_settle_begin(struct ledger *l);
void ledger_settle_end(struct ledger *l);
/* List the ranks whose usage of the pool counts, and return their number. ret has room for all
 * ranks of the pool. */
uint32_t ledger_counting_ranks(const struct st_pool *pool, uint32_t *ret);

static inline uint64_t
files_of(uint64_t entries)
{
	return (entries + ENTRY_UNIT / 2) / ENTRY_UNIT;
}

/* --- svc_usage.c --- */

/* Tell whether the figures include all that the pool stores. */
bool ledger_is_complete(struct ledger *l, const struct st_pool *pool);

/* --- fills.c --- */

void ledger_fills_take(struct ledger *l, const struct state *st, const Quota__ReportReq *msg);

/* --- rounds.c --- */

/* End the round if nobody is left to wait for. */
void round_check(struct mgmt *mgmt, struct ledger *l);
/* Ask the ranks for their figures at once, in this round or else in a new one. */
void round_hurry(struct mgmt *mgmt, struct ledger *l);
/* Tell whether a round has just ended, so that the figures show what was deleted a moment ago. */
bool round_is_recent(struct mgmt *mgmt, const struct ledger *l);

#endif
