/* What the parts of the workload "site" share. README.md describes a run. */
#ifndef SIM_SITE_H
#define SIM_SITE_H

#include <daos.h>
#include <daos_fs.h>

#include "attributes.h"
#include "proto/history.pb-c.h"
#include "proto/opcodes.h"
#include "storm.h"

enum {
	ENGINE_NR = 5,
	REPLICA_NR = 3, /* of the service */
	TIER_BYTES = 32 << 20,
	FILE_NR = 8,
	FILE_BYTES = 80000, /* at most */
	SNAPSHOT_NR = 2,
	NEIGHBOUR_NR = 3,
	VALUE_BYTES = 6000,
	COPY_NR = 2, /* of a value */
	NO_NODE = ENGINE_NR,
};
enum { OWNER, GUEST }; /* the clients */
#define CALL_NS     (60 * SC_SEC)
#define PATIENCE_NS (300 * SC_SEC)

struct file {
	uint32_t serial; /* of its last change; 0: it does not exist */
	uint32_t birth;  /* the serial of its creation */
	size_t size;
	uint8_t data[FILE_BYTES]; /* zeros beyond the size */
};

struct snapshot {
	daos_epoch_t epoch; /* 0 = none */
	struct file files[FILE_NR];
};

/* A further pool, with one container and one value. */
struct neighbour {
	struct site *site;
	char label[8];
	daos_handle_t poh, coh;
	uint8_t version;
};

struct site {
	struct sc sc;
	struct attributes attributes;
	dfs_t *dfs;
	struct file files[FILE_NR];
	struct snapshot snapshots[SNAPSHOT_NR]; /* the older one first */
	struct neighbour neighbours[NEIGHBOUR_NR];
	uint32_t neighbour_nr;
	uint32_t serial;
	bool has_parity;   /* the files; otherwise they have replicas */
	bool has_old_pool; /* "tank" has level 10 */
	bool stop;         /* the programs are to end */
};

static inline uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

/* Send the administrator's request, which must succeed. rep_type and ret_rep may be NULL. */
#define ASK(s, opc, req, id, rep_type, ret_rep)                                                    \
	SC_RC(sc_call(&(s)->sc, opc, &(req)->base, id, rep_type, ret_rep, CALL_NS))

/* --- site.c --- */
/* Open or close all that the owner uses. */
void site_connect(struct site *s);
void site_disconnect(struct site *s);
/* Start the engines that are down, and wait until no pool lacks anything. */
void site_restore(struct site *s);
/* Compare all files, snapshots, values and attributes with the model. */
void site_check(struct site *s);

/* --- values.c --- */
/* Create a container with rd_fac 1, and open it. more may be NULL. */
daos_handle_t container_create(daos_handle_t poh, const char *label,
			       const struct daos_prop_entry *more);
/* The object of that number has COPY_NR copies of VALUE_BYTES bytes, which all equal version. */
int value_write(daos_handle_t coh, uint32_t project, uint32_t number, uint8_t version);
void value_check(daos_handle_t coh, uint32_t project, uint32_t number, uint8_t version);

/* --- files.c --- */
void files_create(struct site *s);
/* Make a few changes, from the test or from a program. */
void files_change(struct site *s);
void files_check(struct site *s);
/* Destroy the older snapshot, if there are two. */
void snapshot_drop(struct site *s);
void snapshot_take(struct site *s);
/* Take two snapshots, and compare their differences with the model. */
void snapshots_compare(struct site *s);

/* --- neighbours.c --- */
void neighbours_create(struct site *s);
void neighbours_connect(struct site *s);
void neighbours_disconnect(struct site *s);
/* Start a program in each, which runs until s->stop. */
void neighbours_work(struct site *s);
void neighbours_check(struct site *s);

/* --- ranks.c --- */
/* Ask for the enum sys_rank_state of the node's rank. */
uint32_t rank_state(struct site *s, uint32_t node);
void ranks_stop(struct site *s);
void rank_exclude(struct site *s);

/* --- conversion.c --- */
/* Create "tank" with level 7, and convert the system. */
void conversion_run(struct site *s);

/* --- recovery.c --- */
/* Lose the majority of the service, and recover it. */
void recovery_run(struct site *s);

/* --- bench.c --- */
/* Measure the drives or the link of one server. */
void bench_run(struct site *s);

/* --- guests.c --- */
/* Let another user work in a shared container, watch that user, and evict the handles. */
void guest_visit(struct site *s);

/* --- containers.c --- */
/* Return how many entries of the history are such. */
uint32_t history_count(struct site *s, const char *operation, const char *cont, int status);
/* Check the estimate of what only snapshots hold. */
void held_space_check(struct site *s);
/* Protect a container, destroy and keep it, and purge it. */
void container_retire(struct site *s);

#endif
