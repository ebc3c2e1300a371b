/* Two faults in a row, beyond the redundancy: see test_pairs.c. */
#ifndef TESTS_SIM_PAIRS_H
#define TESTS_SIM_PAIRS_H

#include "cluster.h"

enum { ENGINE_NR = 6, VICTIM_NR = 3, OBJ_NR = 28, CELL_BYTES = 4096 };

/* What an object stores: two cells of an array, which are one stripe, and two single values. */
enum slot_kind { SLOT_CELL0, SLOT_CELL1, SLOT_SMALL, SLOT_LARGE, SLOT_NR };

struct slot {
	uint32_t acked, tried; /* versions, which count up through the whole run */
	uint32_t acked_at;     /* the run's version at the acknowledgement */
	uint32_t encoded_at;   /* when parity came for its last write; UINT32_MAX: not yet */
	uint32_t skipped;      /* mask of the run.far_ends that have never got the write */
	uint32_t seen;         /* by the last check; 0: an error */
	bool overwritten;      /* more than one write was acknowledged */
};

struct obj {
	struct run *run;
	daos_obj_id_t oid;
	daos_handle_t oh;
	uint32_t data_nr, tolerated; /* data_nr 0: replicas */
	uint32_t members[ENGINE_NR]; /* nodes, at first */
	uint32_t ever;               /* mask of the nodes that have been members */
	uint32_t ever_at[ENGINE_NR]; /* the same for each member */
	uint32_t heir;               /* mask of the node that got the shard of run.former */
	uint32_t folded_at;          /* the run's version at its last EC aggregation */
	bool busy;                   /* a write is under way, or one has failed */
	struct slot slots[SLOT_NR];
};

/* What a fault has done to an engine. Times are the run's versions. */
struct victim {
	uint32_t node;
	uint32_t has_until;    /* its storage has the writes that were acknowledged before */
	uint32_t lost_at;      /* not 0: then it lost the others */
	uint32_t formatted_at; /* not 0: then its metadata tier followed its dead drive */
	bool struck;
	bool unreported; /* it went back before it had to report any of the writes that it lost */
};

enum node_state {
	NODE_WORKS,   /* or is down, and can be started */
	NODE_EMPTY,   /* it waits for `dmg storage format --replace` */
	NODE_DELETED, /* it is empty once it has stopped */
	NODE_DEAD,    /* it never starts again */
	NODE_REMOVED,
};

struct run {
	struct sc sc;
	char pool[37];
	uint32_t version;
	struct obj objs[OBJ_NR];
	struct victim victims[VICTIM_NR]; /* the last one is struck between the others, or never */
	struct victim former; /* if struck: it was rebuilt elsewhere before the faults */
	uint32_t far_ends;    /* mask of the nodes to which a victim has lost its links */
	uint32_t severed;     /* and of those victims */
	enum node_state states[ENGINE_NR];
	uint32_t vain_starts[ENGINE_NR];
	bool warned;   /* the operator has run a command of which it knew that it loses data */
	bool accepted; /* and one that accepts older data */
	bool stalls;   /* rebuilds and resyncs stand still after pull_nr more requests for data */
	uint32_t pull_nr;
	bool has_plain; /* the pool has a container with rd_fac 0 */
	bool spread;    /* most objects have two groups */
	bool late_maps; /* half of the maps that the service pushes are lost */
	bool verbose;
};

static inline uint32_t
roll(struct run *r, uint32_t nr)
{
	return (uint32_t)sim_rand_below(r->sc.sim, nr);
}

void note(struct run *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* --- model.c --- */
/* Create and write the objects. Most have both victims as members. */
void model_begin(struct run *r);
/* Begin a write to each object, with a chance of one in so many. */
void model_write(struct run *r, uint32_t one_in);
/* Call this often enough to see each layout. */
void model_look(struct run *r);
/* Does the pool count on the engine's shards again? */
bool model_has_resynced(struct run *r, uint32_t node);
/* Call this before each fault. */
void model_note_returns(struct run *r);
/* The shards of run.former have moved. */
void model_rebuilt(struct run *r);
/* Read everything, and compare it with what the surviving storage can give. */
void model_check(struct run *r, bool settled);
/* What the last check has read is still there. */
void model_check_again(struct run *r);
void model_end(struct run *r);

/* --- operator.c --- */
/* Ask health, and run one of the commands that it recommends. True: it says "healthy", and has no
 * more advice. */
bool operate(struct run *r);

#endif
