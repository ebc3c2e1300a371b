/* What the parts of the mixed workload share. README.md describes a run. */
#ifndef SIM_MIXED_H
#define SIM_MIXED_H

#include "../scenarios/delegation/host.h"
#include "plan.h"

enum {
	DIR_NR = 2,
	NAME_NR = 32,        /* name i lies in directory i % DIR_NR */
	FILE_BYTES = 150000, /* at most */
	FILLER_BYTES = 512 << 10,
	SNAPSHOT_NR = 2,
	SMALL_CONT_NR = 200,
	PATIENCE_S = 300, /* for anything to end once the faults have */
};

/* The model of what one name refers to. */
struct file {
	bool exists;
	mode_t mode;
	size_t size;
	uint64_t mtime_ns;        /* as first read after the last change; 0 = not yet */
	uint8_t data[FILE_BYTES]; /* zeros beyond the size */
};

struct snapshot {
	daos_epoch_t epoch; /* 0 = none */
	struct file files[NAME_NR];
};

/* Each is a client node with one mount. */
enum actor_role { PLAIN_USER, DELAYING_USER, BUFFERING_USER, MIGRATOR, OWNER, ACTOR_NR };

struct actor {
	struct mixed *mx;
	enum actor_role role;
	struct host host;
	struct call call;
	dfs_obj_t *dirs[DIR_NR];
	uint32_t known_loss_nr; /* of host.loss_nr */
	uint8_t buf[FILLER_BYTES];
	struct file next; /* what a file becomes if the call under way succeeds */
};

/* A container with one value. */
struct small_cont {
	daos_handle_t coh, oh;
	uint64_t value;
};

struct mixed {
	struct small_cont small_conts[SMALL_CONT_NR];
	struct storm st;
	struct plan plan;
	struct actor actors[ACTOR_NR];
	struct file files[NAME_NR];
	bool taken[NAME_NR]; /* by an actor, until its changes are durable */
	struct snapshot snapshots[SNAPSHOT_NR];
	uint32_t filler_nr; /* files that only fill the pool */
	uint32_t round;
	bool stop, pause; /* the actors are to end; the users are to take no name */
	bool tight;       /* a target has been short of space */
	bool has_quota;   /* one that the users may reach */
	bool has_limit;
	uint32_t met;        /* the features that have taken effect */
	uint32_t lacking_nr; /* targets whose drive stays dead */
	uint32_t call_nr, refusal_nr, loss_nr, remedy_nr;
};

static inline uint64_t
roll(struct mixed *mx, uint64_t below)
{
	return storm_roll(&mx->st, below);
}

static inline void
took_effect(struct mixed *mx, enum plan_feature feature)
{
	mx->met |= 1u << feature;
}

static inline bool
has_met(const struct mixed *mx, enum plan_feature feature)
{
	return (mx->met >> feature & 1) != 0;
}

#define FILE_NAME(i) ((char[]){'f', (char)('0' + (i) / 10), (char)('0' + (i) % 10), '\0'})
#define DIR_NAME(i)  ((char[]){'d', (char)('0' + (i)), '\0'})

/* --- mixed.c --- */
/* End the run with a message. */
void mixed_fail(struct mixed *mx, const char *fmt, ...)
    __attribute__((noreturn, format(printf, 2, 3)));
/* Run fn(actor) on the actor's node. It must return 0. */
void actor_run(struct actor *a, int (*fn)(void *actor));
/* Draw one of the plan's classes of files. */
daos_oclass_id_t class_draw(struct mixed *mx, bool on_all_targets);

/* --- users.c --- */
/* Change and read files until mx->stop. */
int user_run(void *actor);
/* Return whether rc is a refusal for space or quota that this run has given a reason for. */
bool is_refusal(struct mixed *mx, int rc);

/* --- owner.c --- */
/* Migrate files until mx->stop. */
int migrator_run(void *actor);
/* Set the quota, and take and destroy snapshots, until mx->stop. */
int owner_run(void *actor);
/* Roll back to a snapshot, if there is one. No user may be running. */
int owner_roll_back(void *actor);
/* Write files until the pool is as full as the plan says. */
int owner_fill(void *actor);
/* Remove all snapshots and files. */
int owner_remove_all(void *actor);
/* Check that a quota of files refuses neither early nor late. The container must be empty. */
int owner_reach_quota(void *actor);
struct usage {
	uint64_t bytes, bulk_bytes, files;
};
/* Ask the service what the container uses. files is UINT64_MAX if they are not counted. */
struct usage owner_usage(struct actor *a);

/* --- operator.c --- */
struct fullness {
	uint32_t most_pct, median_pct; /* of the bulk tiers of the targets that are open */
	uint64_t used_bytes;
	bool moved; /* a target has left the pool */
};
struct fullness fullness_of(struct mixed *mx);
/* Try the upgrade and the limit of rates that are due. They may fail while faults strike. */
void operator_configure(struct mixed *mx, uint64_t limit_ns);
/* Enlarge the pool a little. */
void operator_grow(struct mixed *mx);
/* Wait until all programs have ended. If that takes long, follow the advice of health meanwhile. */
void operator_await_programs(struct mixed *mx);
/* Follow the advice of health until all engines are in the pool and health finds no fault. */
void operator_restore(struct mixed *mx);

/* --- dead_drive.c --- */
/* Let a drive die, and wait until it is rebuilt. False: the pool has no other place for its shards.
 */
bool dead_drive_begin(struct mixed *mx);
/* Replace it, or let its engine leave the pool and enter again. */
void dead_drive_end(struct mixed *mx);

/* --- containers.c: these do nothing without WITH_CONTAINERS --- */
void small_conts_create(struct mixed *mx);
/* Start a program that changes a few of them until mx->stop. */
void small_conts_change(struct mixed *mx);
void small_conts_check(struct mixed *mx);
void small_conts_destroy(struct mixed *mx);

/* --- checks.c --- */
/* Put the contents of a filler into buf. */
void filler_data(uint32_t idx, uint8_t buf[FILLER_BYTES]);
/* Compare one name with its model. Returns an error of a call; a difference ends the run. */
int file_check(struct actor *a, dfs_obj_t *dir, uint32_t name, const struct file *f);
/* Compare the directories and the snapshots with the model. No actor may be running. */
void check_files(struct mixed *mx);
void check_fillers(struct mixed *mx);
/* The service's figures must equal the model's count of names, and the targets' bytes. */
void check_usage(struct mixed *mx, uint64_t name_nr);
/* Run the file system's checker, which must find nothing. Nobody may have the container open. */
void check_container(struct mixed *mx);

#endif
