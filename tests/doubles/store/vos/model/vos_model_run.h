/*
 * A run of the model test: a container, its model, and what is under way between them. A run is a
 * list of steps, each of which carries all its chances with it, so that a list with steps left out
 * is a run too.
 */
#ifndef STORE_VOS_MODEL_RUN_H
#define STORE_VOS_MODEL_RUN_H

#include "store/vos/test_vos_util.h"
#include "store/vos/model/vos_model.h"

enum {
	KEEP_MAX = 6,
	LAG = 30, /* changes come up to so many epochs late */
	TXN_OPS = 3,
	PENDING_MAX = 12,
	CELLS_MAX = 4,
	NEEDED_MAX = 3,
	READS_MAX = 64,
};

enum kind {
	STEP_OP,       /* an update or punch that comes as it comes */
	STEP_APPLY,    /* several at once, in order with others */
	STEP_PREPARE,  /* ... kept as an intent */
	STEP_DECIDE,   /* commit one, or abort it */
	STEP_MOVE,     /* ... give it another epoch */
	STEP_MEET,     /* a read that intents may stop */
	STEP_REREAD,   /* did what a transaction has read change since, and will it stay so? */
	STEP_READ_OBJ, /* compare an object */
	STEP_READ_ALL, /* ... everything */
	STEP_SINCE,    /* ... what of an array is newer than an epoch */
	STEP_DIFF,     /* ... what differs between two epochs */
	STEP_COPY,     /* do all changes of a range of epochs in another container */
	STEP_REPAIR,   /* write again what is there */
	STEP_HOLD,     /* parity is computed from a cell */
	STEP_KEEP,     /* other epochs must be readable */
	STEP_AGGREGATE,
	STEP_RESTART,
	STEP_KINDS,
};

struct step {
	enum kind kind;
	uint64_t now;  /* epochs in use are at most this, or a little more */
	uint64_t seed; /* of everything by chance in it */
	uint32_t obj, dkey;
	uint32_t look; /* what is compared afterwards: 0 nothing, 1 the dkey, 2 the object */
};

/* A transaction; an ordinary operation, which has no identity, when it is done. */
struct txn {
	struct vos_dtx_ref ref;
	struct vm_op op[TXN_OPS];
	uint32_t nr;
	bool repair; /* of what was there, at its epoch */
};

/* A transaction read it at since and is certain that it reads the same at `at`. */
struct read {
	struct vm_place p;
	uint64_t since, at;
};

/* Records that parity was computed from. */
struct cell {
	struct vm_place at;
	uint64_t needed[NEEDED_MAX]; /* epochs of that, ascending */
	uint32_t needed_nr;
};

struct run {
	struct tpool t;
	bool bounded; /* the pool keeps less of its index in memory than it may have */
	uint64_t seed;
	uint32_t steps;
	const struct step *step;
	bool all;   /* begins with all history kept; otherwise only the latest */
	bool coded; /* a data member of coded objects */
	struct vos_cont_conf conf;
	struct vm_rng rng;
	struct vm_model *model;
	struct vos_cont *cont;
	uint64_t now;    /* nothing is newer */
	uint64_t below;  /* aggregated up to here */
	uint64_t closed; /* nothing comes at or below this any more */
	/* readable are epochs from all three of below, floor and exact on, and these */
	uint64_t keep[KEEP_MAX];
	uint32_t keep_nr;
	uint64_t floor;  /* as the container was told */
	uint64_t exact;  /* what was before the floor came down may be gone */
	bool history;    /* more than the latest was ever kept */
	struct vm_op op; /* the last one */
	uint32_t at;
	uint32_t restarted; /* reads at epochs out of reach */

	uint64_t seq;
	struct txn pending[PENDING_MAX];
	uint32_t pending_nr;
	struct txn *done; /* all that was changed */
	uint32_t done_nr, done_cap;
	struct read read[READS_MAX];
	uint32_t read_nr;
	struct cell cell[CELLS_MAX];
	uint32_t cell_nr;
	uint32_t too_big_nr; /* intents refused for their size in the log */
};

#define rnd(r, n) vm_below(&(r)->rng, n)

/* --- steps (vos_model_steps.c) --- */
int co_fn run_begin(struct run *r);
int co_fn run_step(struct run *r, const struct step *s);
/* Everything must agree, also after a restart. */
int co_fn run_end(struct run *r);
/* The pool's own invariants; where its memory is bounded nothing: the walk needs all of the index
 * at once. */
int co_fn run_verify(struct run *r);
/* Must a read at this epoch be answered? */
bool run_in_reach(const struct run *r, uint64_t epoch);
/* A random operation that this container may get. */
void run_op_random(struct run *r, uint64_t epoch, uint64_t max_bytes, struct vm_op *op);

/* --- transactions (vos_model_txn.c) --- */
/* It was done, by whatever way, and the model has it. */
void txn_remember(struct run *r, const struct txn *t);
int co_fn txn_apply(struct run *r, const struct step *s);
int co_fn txn_prepare(struct run *r, const struct step *s);
int co_fn txn_decide(struct run *r);
int co_fn txn_decide_all(struct run *r);
int co_fn txn_move(struct run *r);
int co_fn txn_meet(struct run *r);
int co_fn txn_reread(struct run *r, const struct step *s);
/* Do an ordinary operation, when nothing stands in its way any more. */
int co_fn txn_plain(struct run *r, struct vm_op *op);
/* How many intents at or below epoch touch it? */
uint32_t txn_over(const struct run *r, const struct vm_place *p, uint64_t epoch);
/* After a restart they are as they were. */
int co_fn txn_check(struct run *r);
/* Each condition that held when it was looked at holds still, whatever came later; what was read is
 * as it was read. */
int txn_check_order(const struct run *r);

/* --- copies (vos_model_copy.c) --- */
/* All changes, in one or two parts, done in any order in another container: it reads the same. */
int co_fn copy_all(struct run *r);

/* The differences between all kept epochs, and two others; also in a copy. */
int co_fn diff_all(struct run *r, struct vos_cont *cont);

/* --- what is told of the whole (vos_model_survey.c) --- */
int co_fn survey_all(const struct run *r);
int co_fn survey_scrub(const struct run *r);

#endif
