/*
 * The parts of the monitor, which serves daos_server's metrics and status page (README.md). ask.c
 * collects the data, and the other files turn it into Prometheus text or JSON.
 */
#ifndef SERVER_CONTROL_MONITOR_INTERNAL_H
#define SERVER_CONTROL_MONITOR_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "toolkit/cmdline/json_fields.h"
#include "proto/metrics.pb-c.h"
#include "proto/metrics/op_stats.h"
#include "runtime/os_clock.h"
#include "server/control/api/api_internal.h"

/* --- ask.c --- */

struct engine_answer {
	char uri[RPC_URI_MAX]; /* "": the engine is not asked */
	bool silent;           /* it was asked, and did not answer */
	Met__Reply *reply;     /* or NULL */
};

/* One query for the metrics of many engines. round_begin() starts threads that ask them in
 * parallel, and round_wait() waits until `answers` is filled in. */
enum { ASK_THREAD_MAX = 16 };
struct engine_round {
	struct net *net;
	bool summary;
	struct engine_answer *answers;
	uint32_t nr;
	/* private */
	_Atomic uint32_t next;
	uint64_t deadline_ms;
	uint32_t thread_nr;
	pthread_t threads[ASK_THREAD_MAX];
};
void round_begin(struct engine_round *round);
void round_wait(struct engine_round *round);
/* Frees the replies. */
void round_fini(struct engine_round *round);
void ops_of_msg(Met__Ops *const *msgs, size_t nr, struct op_stats ret[OP_KIND_NR]);

/* Fetch the list of pools, or return NULL if the management service does not answer soon. */
Mgmt__PoolListRep *ask_pool_list(struct api *api);
/* Return the pools of the list that are ready and answer soon. The array ends with NULL. */
Mgmt__PoolQueryRep **ask_pools(struct api *api, const Mgmt__PoolListRep *list, bool space);
void pools_free(Mgmt__PoolQueryRep **pools);
/* Return the answer of the method system-query, with the findings. */
json_t *ask_system(struct api *api);

static inline json_int_t
number_at(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}
/* --- exporter.c --- */

/* The pools' labels from earlier scrapes, for use while the management service is down. */
struct exporter {
	pthread_mutex_t lock;
	json_t *labels; /* of the pools, by uuid */
};
int exporter_write(struct exporter *exporter, struct api *api, FILE *out);

/* --- daos_names.c: metrics under the names that the original DAOS uses --- */

void daos_names_write(FILE *out, const struct sup_engine *engines,
		      const struct engine_answer *answers, uint32_t nr);

/* --- rates.c --- */

struct rates {
	uint64_t sampled_ms;       /* monotonic */
	struct rank_counts *ranks; /* the counters at that time, ordered by rank */
	uint32_t rank_nr;
	json_t *history; /* points of the plots, the oldest first */
};
/* Compute the rates since the last call. `ranks` has the status page's JSON object for each answer,
 * in the same order, and the rates are added to those objects. */
void rates_sample(struct rates *rates, json_t *ranks, const struct engine_answer *answers);
void rates_fini(struct rates *rates);

/* --- events.c --- */

/* Adds the new events of this server and of the engines to *events, the newest first. */
void events_update(json_t **events, const json_t *ranks, const struct engine_answer *answers);

/* --- usage.c --- */

void usage_write(FILE *out, struct api *api);
/* Return the usage rows that the status page shows, or JSON's null. */
json_t *usage_json(struct api *api);

/* --- jobs.c --- */

void jobs_write(FILE *out, struct api *api);
/* Return the rows of jobs that the status page shows, or JSON's null. */
json_t *jobs_json(struct api *api);

/* --- status.c --- */

struct status {
	/* Held while the document is being built, so that concurrent viewers share one query. */
	pthread_mutex_t lock;
	char *text;       /* the last document */
	uint64_t made_ms; /* monotonic */
	struct rates rates;
	json_t *events;
};
int status_write(struct status *status, struct api *api, FILE *out);
void status_fini(struct status *status);

#endif
