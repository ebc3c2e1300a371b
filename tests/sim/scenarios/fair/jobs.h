/* Jobs of several users that read and write values, with many requests in flight. */
#ifndef SIM_FAIR_JOBS_H
#define SIM_FAIR_JOBS_H

#include "cluster.h"

struct site;

/* Each job is a client with an object of its own. */
struct job {
	const char *user, *name; /* user NULL: the end of the list */
	const char *pool;        /* NULL: "tank" */
	uint32_t depth, bytes;
	uint32_t key_nr;        /* 0: more than the caches hold */
	const char *caller;     /* whom its requests name, or NULL */
	const char *caller_job; /* likewise */
	bool writes;
	/* results, since site_measure() began */
	uint64_t done_nr, longest_ns;
	/* private */
	struct site *site;
	daos_handle_t oh;
	uint64_t next_key;
};

struct site {
	struct sc_conf conf; /* without the clients */
	daos_oclass_id_t class;
	uint32_t rd_fac;
	struct job jobs[SC_CLIENTS_MAX + 1];
	/* private */
	struct sc sc;
	const char *users[SC_CLIENTS_MAX];
	bool ending;
};

/* Starts the cluster, and stores what the jobs will read. */
void site_open(struct site *s);
/* mem_disk_speed() for all engines. */
void site_speed(struct site *s, uint32_t lane_nr, uint64_t request_ns, uint64_t mib_ns);
/* From now on the jobs run. Every call must succeed, and every read must give the right bytes. */
void site_start(struct site *s);
void site_measure(struct site *s, uint64_t ns);
/* The calls under way must end within limit_ns. */
void site_stop(struct site *s, uint64_t limit_ns);
void site_close(struct site *s);

#endif
