/* The service's part in showing, limiting and evicting jobs. See README.md. */
#ifndef MGMT_JOBS_H
#define MGMT_JOBS_H

#include "proto/metrics/load.h"
#include "server/mgmt/leader/leader.h"

/* --- names.c --- */
/* Return the cap_who() of a pool handle, which is the hash by which engines know its user and job.
 * The names are remembered until a while after the handle is closed. */
uint64_t ms_names_note(struct mgmt *mgmt, const struct st_handle *h);
/* Fill in each row's user, and with_job also its job, where they are known. Remember the jobs that
 * the engines have named. */
void ms_names_fill(struct mgmt *mgmt, struct arena *a, Share__Load **rows, size_t nr,
		   bool with_job);
/* Returns whether the user has a handle, or has had one lately. */
bool ms_user_seen(struct mgmt *mgmt, const char *user);
void ms_names_forget(struct mgmt *mgmt);

/* The user, and optionally the job, to which an administrator's command applies. */
struct job_subject {
	char user[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	char job[NAME_TEXT_LEN]; /* escaped; empty: all of the user's jobs */
};
enum { SUBJECT_LIMITED = 1, SUBJECT_CONNECTED = 2 };
/* Find the subject of a command. If user is empty, find the user who has that job. `first` says
 * where to look first: among the subjects with a limit (SUBJECT_LIMITED), or those with a handle
 * (SUBJECT_CONNECTED). All recent ones come next. -DER_NONEXIST: no user has the job.
 * -DER_MISMATCH: several have. -DER_INVAL. May yield. */
int co_fn ms_subject_find(struct mgmt *mgmt, const char *user, const char *job, unsigned first,
			  struct job_subject *ret);
bool ms_subject_has(const struct job_subject *subject, const struct st_handle *pool_handle);

/* --- limits.c --- */
enum { RATE_RANK_BITS = 1024 };
/* One rate limit, with the state of the controller that divides it among the engines. The
 * controller adjusts the engines' rate in steps (rates.c). */
struct rate_limit {
	struct job_subject subject;
	uint64_t who;                        /* the hash of the subject */
	uint64_t step_ns;                    /* when the present step began */
	uint64_t ranks[RATE_RANK_BITS / 64]; /* a bit for each that has reported in this step */
	/* One for bytes and one for requests. */
	struct rate_control {
		uint64_t limit;  /* 0: none */
		double fraction; /* each engine may serve this fraction of the limit */
		double credit_s; /* the unused part of the limit, in seconds at the full rate */
		double used;     /* in this step */
		bool waited;
	} units[RATE_UNIT_NR];
};
struct ms_limits {
	uint64_t attrs_hash;  /* a hash of the attributes from which the limits come */
	uint32_t rebuild_pct; /* the rebuild's share of a busy target; 0: the default */
	uint32_t nr;
	struct rate_limit all[];
};
/* Return the limits that the system's attributes set, or NULL without memory. They are valid until
 * the next yield. */
struct ms_limits *ms_limits(struct mgmt *mgmt);
struct rate_limit *ms_limit_find(struct ms_limits *limits, uint64_t who);
int co_fn svc_limits(struct mgmt *mgmt, struct ms_req *req);

/* --- rates.c --- */
/* Record what an engine has served, and put what it may serve into rep. Fails with -DER_NOMEM. */
int ms_rates_beat(struct mgmt *mgmt, struct ms_req *req, Mgmt__HeartbeatRep *rep);

/* --- top.c, evict.c --- */
/* Asks the engines for the busy jobs, some of which have no handle of their own. May yield. */
int co_fn ms_jobs_survey(struct mgmt *mgmt);
int co_fn svc_top(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_evict_job(struct mgmt *mgmt, struct ms_req *req);

#endif
