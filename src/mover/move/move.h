/*
 * What the files of `daos pool move` share (README.md). The ledger is a container that records the
 * move's progress. To hand a copy over is to give it the label, owner and ACL of its source.
 * Results are 0 or -DER_*, and a function reports its own error.
 */
#ifndef MOVER_MOVE_MOVE_H
#define MOVER_MOVE_MOVE_H

#include "mover/move/source.h"
#include "mover/side.h"

/* Until a copy is handed over, its label is this prefix and the uuid of its source. */
#define UNFINISHED_PREFIX "unfinished-move."

enum outcome { MOVE_PENDING, MOVE_FAILED, MOVE_PLANNED, MOVE_VERIFIED, MOVE_HANDED_OVER };

/* A container of the source pool. */
struct move_cont {
	char uuid[DAOS_UUID_STR_SIZE];
	char label[DAOS_PROP_LABEL_MAX_LEN + 1]; /* "": it has none */
	char copy[DAOS_UUID_STR_SIZE];           /* the uuid of its copy; "": there is none */
	bool is_selected;                        /* for this run */
	enum outcome outcome;
	bool has_layout;
	uint64_t layout;
	/* The bytes written; the entries that a dry run found to differ. */
	uint64_t bytes, differing_nr;
};

struct ledger {
	daos_handle_t coh, oh; /* cookie 0: not open */
};

/* One run of the command. */
struct move {
	struct mover *mover;
	struct ui *ui;        /* the mover's */
	struct side src, dst; /* only their names, and the connection to dst's pool */
	struct source_handle src_pool;
	char src_uuid[DAOS_UUID_STR_SIZE], dst_uuid[DAOS_UUID_STR_SIZE]; /* of the pools */
	const struct mover_options *opt;                                 /* the mover's */
	struct ledger ledger;
	struct move_cont *conts; /* sorted by uuid */
	uint64_t cont_nr;
	json_t *copies;               /* the destination's containers: {LABEL: UUID, UUID: LABEL} */
	daos_mgmt_pool_info_t *pools; /* of this system */
	daos_size_t pool_nr;
	json_t *errors, *notices;
	uint64_t error_nr;
};

/* The work on one container. */
struct moving {
	struct move *move;
	struct move_cont *cont;
	struct source_handle src;
	struct source_info info; /* when it was opened */
	daos_prop_t *props;      /* of the source */
	struct fs_layout usual;  /* the source's default layout, if it is a POSIX container */
	bool is_live;    /* its snapshots cannot be mounted, so the move reads its present state */
	struct side dst; /* the copy; t.opened: it is open */
	json_t *record;  /* in the ledger */
};

static inline const char *
cont_name(const struct move_cont *cont)
{
	return cont->label[0] != '\0' ? cont->label : cont->uuid;
}

/* Return the container of the source pool, or NULL. */
const struct move_cont *move_cont_find(const struct move *m, const char *uuid);

/* --- report.c --- */

/* Name something that was not moved. cont NULL: it concerns the pool. Returns der. */
int move_fail(struct move *m, struct move_cont *cont, int der, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* The same for a call that has failed: "cannot STEP: ERROR". It does nothing if der is 0. */
int move_step(struct move *m, struct move_cont *cont, int der, const char *step);
void move_notice(struct move *m, const struct move_cont *cont, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Has a signal or a broken link ended the run? */
bool move_is_stopped(const struct move *m);
/* Make the response, and give the result of the run. */
int move_summary(struct move *m);

/* --- ledger.c. Only ledger_open() reports errors. --- */

/* Open the ledger of this move. If there is none, a dry run finds no records, and any other run
 * creates it. */
int ledger_open(struct move *m);
void ledger_close(struct ledger *l);
/* Get the record of a source container, which is empty if there is none. */
int ledger_get(const struct ledger *l, const char *uuid, json_t **ret_record);
int ledger_put(const struct ledger *l, const char *uuid, const json_t *record);
/* Replace the uuids of a pool and container of the old system by those of the copy, in whichever
 * pool it is. -DER_NONEXIST: this user has not moved it. */
int ledgers_translate(const struct move *m, char pool[DAOS_UUID_STR_SIZE],
		      char cont[DAOS_UUID_STR_SIZE]);

/* --- destination.c --- */

/* Has the open container the caller as its owner, and this entry as its whole ACL? */
bool is_private(daos_handle_t coh, const char *entry);
/* Make a list of properties whose ACL has only this entry, with room for more_nr further ones. */
daos_prop_t *private_props(const char *entry, uint32_t more_nr);
/* Fill m->copies. */
int copies_list(struct move *m);
/* Find the container's copy, and whether it has been handed over. */
int copy_find(struct move *m, struct move_cont *cont);
int copy_create(struct moving *g);
/* Open the copy, exclusively unless it is a dry run. */
int copy_open(struct moving *g);
int copy_hand_over(struct moving *g);

/* --- container.c --- */

/* Learn the type of the container, and create its copy, so that links can name it. */
void container_prepare(struct move *m, struct move_cont *cont);
void container_move(struct move *m, struct move_cont *cont);
/* Give an error if a container was opened on the old system after its hand-over. */
void container_late_use_tell(struct move *m, struct move_cont *cont);

/* --- attributes.c --- */

int cont_attrs_move(struct moving *g);
void pool_attrs_move(struct move *m);

/* --- files.c --- */

/* Mount the source, or with an epoch its snapshot. It reports no error. */
int source_mount(const struct moving *g, daos_epoch_t epoch, struct fs *ret);
/* Make the copy of a POSIX container equal to a snapshot of the source, or with epoch 0 to its
 * present state, and verify it. A dry run counts the differences from the present state. */
int files_move(struct moving *g, daos_epoch_t epoch);

/* --- strays.c --- */

/* Fail if this snapshot of a POSIX container has objects that belong to no file. The snapshot must
 * have an index of its objects. */
int strays_find(struct moving *g, daos_epoch_t epoch);

#endif
