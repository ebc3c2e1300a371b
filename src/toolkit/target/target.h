/* The pool and container that a command works on, as the daos command and the mover share them.
 * A function that takes a struct cli reports its own errors there. */
#ifndef TOOLKIT_TARGET_TARGET_H
#define TOOLKIT_TARGET_TARGET_H

#include <fcntl.h>

#include <daos.h>
#include <daos_fs.h>
#include <daos_uns.h>

#include "proto/rollback.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/progress.h"
#include "runtime/os_clock.h"

/* A snapshot by its epoch or by its name. Zeros: the latest state. */
struct snapshot_id {
	daos_epoch_t epoch;
	char name[DAOS_SNAPSHOT_MAX_LEN];
};

/*
 * The pool and container a command is about, named by positionals or by --path; and the connections
 * to them. Zero-initialise, target_close() in every case. daos_init() was called by main.
 */
struct target {
	char pool[DAOS_PROP_LABEL_MAX_LEN + 1]; /* as typed */
	char cont[DAOS_PROP_LABEL_MAX_LEN + 1];
	char *rel_path;       /* of --path, below the container; NULL = none */
	bool path_may_be_new; /* --path need not exist, only its parent */
	bool ignores_links;   /* do not follow links to other containers, as for a repair */
	int path_flags;    /* O_NOFOLLOW: a symbolic link at the end of the path is meant itself */
	bool from_env;     /* names that are not given come from $DAOS_POOL and $DAOS_CONT */
	uint32_t arg_next; /* the first positional argument after the pool and container */
	struct snapshot_id snap; /* the snapshot that the path leads into */
	daos_handle_t poh, coh;
	bool connected, opened;
	daos_pool_info_t pool_info;
	daos_cont_info_t cont_info;
};

static inline bool
target_is_snapshot(const struct target *t)
{
	return t->snap.epoch != 0 || t->snap.name[0] != '\0';
}

/* A path in a mounted container. Zero-initialise, fs_target_close() in every case. */
struct fs_target {
	struct target t;
	dfs_t *dfs;
	char path[PATH_MAX]; /* inside the container, absolute */
};

struct attr_target {
	const char *kind; /* "pool" or "container" */
	const char *name;
	daos_handle_t h;
	int (*list)(daos_handle_t h, char *buf, size_t *size, daos_event_t *ev);
	int (*get)(daos_handle_t h, int n, char const *const names[], void *const bufs[],
		   size_t sizes[], daos_event_t *ev);
	int (*set)(daos_handle_t h, int n, char const *const names[], void const *const values[],
		   size_t const sizes[], daos_event_t *ev);
	int (*del)(daos_handle_t h, int n, char const *const names[], daos_event_t *ev);
};

/* --- target.c --- */

/* Copy the name of a pool or container from text into `name`, which has len bytes. */
int target_name(struct cli *cli, const char *text, char *name, size_t len);
/* With both DAOS_PC_RW and DAOS_PC_RO, a user who may not write gets a read-only handle. */
int target_connect(struct cli *cli, struct target *t, unsigned flags);
/* Open the container. Unless t is connected, this connects to the pool for reading. */
int target_open(struct cli *cli, struct target *t, unsigned flags);
void target_close(struct target *t);
void fs_target_close(struct fs_target *f);
enum { BUSY_TEXT_LEN = 384 };
/* Return what to add to an error about a container that is in use, or "". */
const char *busy_advice(int der, const struct target *t, char text[BUSY_TEXT_LEN]);
enum { OID_TEXT_LEN = 42 };
char *oid_text(daos_obj_id_t oid, char text[OID_TEXT_LEN]); /* HI.LO */
/* Parse a number that is followed by the character `end`. *ret_end then points at that
 * character. */
bool number_parse(const char *text, char end, uint64_t *ret, const char **ret_end);

/* --- query.c --- */

/* List the pools of the system. *ret_pools must be NULL; call pools_free() in every case. */
int pools_fetch(struct cli *cli, daos_mgmt_pool_info_t **ret_pools, daos_size_t *ret_nr);
void pools_free(daos_mgmt_pool_info_t *pools, daos_size_t nr);
/* List the pool's containers. The caller frees *ret. */
int pool_conts_fetch(struct cli *cli, struct target *t, struct daos_pool_cont_info **ret,
		     daos_size_t *ret_nr);
/* Query one numeric property. */
int cont_number_get(daos_handle_t coh, uint32_t type, uint64_t *ret);
/* Is it a POSIX container? False if the query fails. */
bool cont_is_posix(daos_handle_t coh);
const char *cont_layout_name(uint64_t layout);
/* The snapshots of a container. Zero-initialise, snaps_free() in every case. */
struct snaps {
	daos_epoch_t *epochs;
	char **names; /* NULL: none */
	int nr;
};
int snaps_get(struct cli *cli, const struct target *t, struct snaps *s);
void snaps_free(struct snaps *s);
/* *ret_epoch is 0 if no snapshot has the name. */
int snap_find(struct cli *cli, const struct target *t, const char *name, uint64_t *ret_epoch);
/* The same, but a missing snapshot is an error. */
int snap_by_name(struct cli *cli, const struct target *t, const char *name, uint64_t *ret_epoch);
/* Fail unless the container has a snapshot at this epoch. */
int snap_exists(struct cli *cli, const struct target *t, uint64_t epoch);
int epoch_value(struct cli *cli, const char *text, uint64_t *ret);
/* Find the snapshot that a name or the text of an epoch stands for. At least one is not NULL. */
int snap_resolve(struct cli *cli, const struct target *t, const char *name, const char *epc,
		 uint64_t *ret_epoch);

/* --- long_work.c --- */

struct progress progress_begin(const struct cli *cli, const char *what, const char *unit);
/* Putting off the signals that end a command, because a temporary snapshot that outlives it would
 * keep space for ever. They wait from ends_defer() until end_if_deferred(). A second signal from
 * the user ends the command at once. */
void ends_defer(void);
bool end_is_deferred(void);
void end_if_deferred(void);
/* Show a count in a struct progress. ECANCELED: a signal asks for the end of the work. */
int entries_tell(void *progress, uint64_t entry_nr);

/* --- lanes.c --- */

/*
 * Call fn for each index below nr. Up to lane_nr calls wait for the servers at the same time, as
 * coroutines of this thread with small stacks. The first result other than 0 ends it.
 */
typedef int lane_fn(void *arg, uint32_t lane, uint64_t idx);
int lanes_run(uint64_t nr, uint32_t lane_nr, lane_fn *fn, void *arg);

#endif
