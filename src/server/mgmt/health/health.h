/*
 * The context of one evaluation of the system's health, and the functions that add findings to it.
 * A finding is one problem with its severity, its cause and its remedy. README.md says how to add a
 * kind.
 */
#ifndef MGMT_HEALTH_H
#define MGMT_HEALTH_H

#include "proto/metrics.pb-c.h"
#include "server/mgmt/health/findings.h"
#include "server/mgmt/leader/cost.h"
#include "server/mgmt/leader/forecast.h"

/* What is known of one rank. */
struct health_rank {
	const struct st_rank *rank;
	const Met__Reply *engine;           /* the engine's answer to the survey, or NULL */
	bool unchecked;                     /* it has not answered the survey, or has no lease */
	const Mgmt__Encryption *encryption; /* NULL: not known */
	uint32_t state;     /* enum sys_rank_state; SYS_ST_JOINED: it sends heartbeats */
	const char *reason; /* why it is in that state, or NULL */
	bool explained;     /* a finding says why it does not serve */
};

/* The context of one evaluation. Nothing yields during it, so pointers into the state stay
 * valid. */
struct health {
	struct mgmt *mgmt;
	const struct state *st;
	struct findings *findings;
	const Mgmt__Credential *caller; /* NULL: a server asks */
	struct health_rank *ranks;      /* in the order of st->ranks */
	const struct st_pool **pools;   /* those that are ready, and that the caller may read */
	uint32_t pool_nr;
	struct {
		uuid_t pool;
		struct forecast ahead;
	} * forecasts;
	uint32_t forecast_nr;
	uint64_t surveyed_version; /* the system version when the engines were asked */
	bool *troubled;            /* one flag for each of `pools` */
	uint32_t *scratch;         /* room for st->rank_nr ranks, for any function */
};

struct finding {
	const char *kind;
	Health__Severity severity;
	const uint32_t *ranks; /* ascending */
	uint32_t rank_nr;
	/* This finding is why the ranks are out of service. They are not also reported as silent or
	 * failed, and dmg shows the text as the reason for their state. */
	bool explains_ranks;
	const struct st_pool *pool; /* or NULL */
	const struct st_cont *cont; /* or NULL; it implies its pool */
	const char *text;
	const char *command; /* or NULL */
	const char
	    *loses; /* what the remedy gives up, from health_cost(); it is added to the text */
};

/* --- judge.c --- */
void health_add(struct health *h, const struct finding *finding);
/* Like health_add(), with this text. */
void health_say(struct health *h, struct finding finding, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
#define health_text(h, ...) findings_text((h)->findings, __VA_ARGS__)
/* "0-2,5" */
#define health_ranks_text(h, ranks, nr) findings_ranks((h)->findings, ranks, nr)
/* Add one finding for all ranks that pass the test, if there are any. Its text is "Rank 1 "
 * followed by `one`, or for several ranks "Ranks 1-2 " followed by `many`. If its command ends with
 * '=', the ranks are appended to that. */
void health_add_ranks(struct health *h, bool (*test)(const struct health_rank *r),
		      struct finding finding, const char *one, const char *many);
/* health_name_ranks() tests each target of the finding's pool, and gives the finding the ranks of
 * those that pass. The list is kept in h->scratch. It returns them as "rank 1" or "ranks 1-2", or
 * NULL if there are none. */
typedef bool health_test(const struct health *h, const struct finding *f,
			 const struct st_target *t);
const char *health_name_ranks(struct health *h, struct finding *f, health_test *test);
/* Return ranks as "rank 1" or "ranks 1-2". */
const char *health_rank_words(struct health *h, const uint32_t *ranks, uint32_t nr);
/* Tell whether the rank runs and sends heartbeats. */
bool health_serves(const struct health *h, uint32_t rank);
/* Find a rank, or return NULL. */
struct health_rank *health_rank(const struct health *h, uint32_t rank);
/* Return the name by which a command finds the pool or container: its label, or else its uuid. */
const char *health_pool_name(struct health *h, const struct st_pool *pool);
const char *health_cont_name(struct health *h, const struct st_cont *cont);

/* --- sources.c --- */
/* Fills in h->ranks from the state, the heartbeats, the survey and the servers' reports. */
void health_ranks_fill(struct health *h);
/* Return what its engine has answered about a target of a pool, or NULL. */
const Met__Shard *health_shard(const struct health *h, const struct st_pool *pool,
			       const struct st_target *t);
int health_report_store(struct mgmt *mgmt, const Health__ServerReport *report);
/* Return the current report with this index; NULL after the last one. */
const Health__ServerReport *health_report(const struct health *h, uint32_t idx);

/* --- the checks that add findings, in the order of the table in judge.c --- */

/* devices.c */
void health_device_faults(struct health *h);
void health_failed_devices(struct health *h);
void health_failed_targets(struct health *h);
void health_damage(struct health *h);
void health_device_setup(struct health *h);
void health_machines(struct health *h);

/* survival.c */
void health_unchecked(struct health *h);
void health_after_restart(struct health *h);
void health_after_theft(struct health *h);
void health_service_after_failure(struct health *h);
void health_service_too_small(struct health *h);
void health_pool_after_failure(struct health *h, const struct st_pool *pool);

/* ranks.c */
void health_unstable_ranks(struct health *h);
void health_rank_states(struct health *h);
/* Return the command that starts those of the ranks that it can help. NULL: there are none, and the
 * findings about the ranks or their devices have the remedies. */
const char *health_start_command(struct health *h, const uint32_t *ranks, uint32_t nr);

/* reach.c */
void health_reach(struct health *h);

/* pools.c */
void health_rebuild(struct health *h, const struct st_pool *pool);

/* losses.c */
/* Compute what giving up the storage of a set costs in the finding's pool, or in all, and set
 * f->loses. Every finding that advises giving up storage must call this. */
struct ms_cost health_cost(struct health *h, const struct target_set *set, struct finding *f);
void health_empty_ranks(struct health *h);
/* Return words that say how surely the container is empty, or NULL if it may have data. */
const char *health_emptiness(struct health *h, const struct st_cont *cont);
void health_unclean(struct health *h, const struct st_pool *pool);

/* redundancy.c */
/* Tell whether the target is down. A finding that names such ranks is shown as an effect of their
 * failure. */
health_test health_is_down;
/* Each of these adds a finding if it knows why the pool is not being rebuilt, and returns whether
 * it has. */
bool health_rebuild_delayed(struct health *h, const struct st_pool *pool);
bool health_excluded_back(struct health *h, const struct st_pool *pool);
bool health_rebuild_blocked(struct health *h, const struct st_pool *pool);
void health_unreadable(struct health *h, const struct st_pool *pool);
void health_too_wide(struct health *h, const struct st_pool *pool);

/* occupants.c */
void health_largest(struct health *h, const struct st_pool *pool);
void health_destroyed(struct health *h, const struct st_pool *pool);
/* Turn a finding about a destroyed container into a notice, because nobody can use it. */
void health_add_destroyed(struct health *h, const struct finding *finding);

/* fault_paths.c */
void health_fault_paths(struct health *h);

/* records.c */
void health_records(struct health *h);

/* schedules.c */
void health_schedules(struct health *h, const struct st_pool *pool);

/* space.c */
/* Fill in h->forecasts, before the judgement begins. */
int co_fn health_forecasts_fill(struct health *h);
void health_space(struct health *h, const struct st_pool *pool);
/* Return a warning sentence for findings that advise `dmg pool upgrade`, or "" if that command
 * would not reduce the failures that the pool tolerates. */
const char *health_renewal_caveat(const struct health *h, const struct st_pool *pool);
/* Say in the finding how much room the pool's rebuild needs. */
void health_room_needed(struct health *h, struct finding *f);

/* storage_age.c */
void health_storage_ages(struct health *h);
void health_older_data(struct health *h, const struct st_pool *pool);

/* caller.c */
void health_caller_limits(struct health *h);
void health_caller_quotas(struct health *h, const struct st_pool *pool);

/* clocks.c */
void health_clocks(struct health *h);

/* certificates.c */
void health_certificates(struct health *h);
void health_shared_keys(struct health *h);

/* upgrades.c */
void health_system_upgrade(struct health *h);
void health_pool_upgrade(struct health *h, const struct st_pool *pool);
void health_rolling_restart(struct health *h);

/* --- what the replica calls --- */
int co_fn svc_health(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_server_report(struct mgmt *mgmt, struct ms_req *req);
void ms_health_forget(struct mgmt *mgmt);

#endif
