/* What the parts of the mixed workload share. README.md describes a run. */
#ifndef SIM_MIXED_H
#define SIM_MIXED_H

#include "../scenarios/delegation/host.h"
#include "attributes.h"
#include "plan.h"
#include "proto/health.pb-c.h"

enum {
	DIR_NR = 2,
	NAME_NR = 32,        /* name i lies in directory i % DIR_NR */
	FILE_BYTES = 150000, /* at most */
	FILLER_BYTES = 512 << 10,
	HELD_NR = 3,    /* names that a user takes at a time */
	STEPS_MAX = 6,  /* on them, before a sync */
	TARGET_MAX = 2, /* of an engine */
	SNAPSHOT_NR = 2,
	ATTIC_OBJECT_NR = 3,
	KEY_NR = 8,
	SMALL_CONT_NR = 200,
	BALLAST_MAX = 512,
	RESERVE_PCT = 5,  /* the default of space_rb; a drain lifts it */
	WARNED_PCT = 85,  /* of a target; with the pool's reserve, health then reports pool_full */
	CALL_MAX_S = 30,  /* for one call of a user, also beside faults */
	PATIENCE_S = 300, /* for anything to end once the faults have */
};

/* The model of what one name refers to. */
struct file {
	bool exists;
	daos_obj_id_t oid;
	mode_t mode;
	size_t size;
	uint64_t mtime_ns;        /* as first read after the last change; 0 = not yet */
	uint8_t data[FILE_BYTES]; /* zeros beyond the size */
};

/* What a file has been. */
struct version {
	struct version *older;
	daos_obj_id_t oid;
	mode_t mode;
	size_t size;
	uint8_t data[];
};

enum step_effect { STEP_READS, STEP_CHANGES, STEP_RENAMES, STEP_REMOVES };

/* What a user has done since the last sync. Masks have a bit for each index of names. */
struct journal {
	uint32_t names[HELD_NR];
	const struct version *before; /* the newest one when the user took them */
	struct held_state {
		const struct version *of[HELD_NR]; /* NULL: the name does not exist */
		uint32_t changed;                  /* by the step before, in several calls */
		const struct version *aim;         /* of that step, if it has not reached it */
	} states[STEPS_MAX + 1];
	uint32_t state_nr; /* 0: the user holds no names */
	uint32_t done_nr;  /* after a death: the states that steps had reached */
	/* The last step. touched is 0 if it has a state. */
	enum step_effect step;
	uint32_t from, to, touched;
};

struct snapshot {
	daos_epoch_t epoch; /* 0 = none */
	struct file files[NAME_NR];
};

/* Each is a client node with one mount. */
enum actor_role { PLAIN_USER, DELAYING_USER, BUFFERING_USER, MIGRATOR, PARTNER, OWNER, ACTOR_NR };
enum { USER_NR = MIGRATOR };
/* The programs that run beside the actors. */
enum { SMALL_CONT_WRITER = ACTOR_NR, STREAM_WRITERS, PROGRAM_NR = STREAM_WRITERS + 2 };

struct actor {
	struct mixed *mx;
	enum actor_role role;
	struct host host;
	struct call call;
	dfs_obj_t *dirs[DIR_NR];
	uint32_t known_loss_nr; /* of host.loss_nr */
	uint32_t step_nr;
	uint64_t synced_ns,
	    locked_ns;     /* when it last learnt the fate of its changes, and of a lock */
	bool has_unclosed; /* files, because a target has not answered */
	bool delays_names; /* so a loss can take more than the last step */
	struct journal journal;
	struct file found[HELD_NR];
	uint8_t buf[FILLER_BYTES];
	struct file next; /* what a file becomes if the call under way succeeds */
};

/* A container with one value. */
struct small_cont {
	daos_handle_t coh, oh;
	daos_obj_id_t oid;
	uint64_t value;
	bool is_at_risk;
};

/* A change of one file by a user and the partner. */
struct share {
	struct actor *user;   /* NULL: there is none */
	struct actor *holder; /* of the lock */
	uint32_t name;
	bool locks;
	size_t off, len, piece; /* without a lock */
	bool is_wanted;         /* the partner has yet to do its part */
	bool user_locks;        /* the user has yet to take its turns */
	bool has_failed;        /* under the lock */
	bool is_synced;         /* the user has stored the file's delayed changes */
	int rc;                 /* of the partner */
};

struct attic {
	daos_handle_t coh; /* invalid while it is destroyed */
	daos_obj_id_t oids[ATTIC_OBJECT_NR];
	uint8_t version;          /* of its values; 0: the plan has no attic */
	uint8_t snapshot_version; /* the highest that a snapshot has had */
};

enum key_state { KEY_IS_UNKNOWN, KEY_IS_SUSPENDED, KEY_IS_REVOKED };

struct limit {
	uint64_t bytes, files;
};

/* What may explain an error. The maxima and the sum are since the users last began to work. */
struct reasons {
	uint64_t most_bytes[SC_ENGINES_MAX][TARGET_MAX]; /* that each has stored of "home" */
	uint64_t most_entries[SC_ENGINES_MAX][TARGET_MAX];
	uint32_t most_name_nr;
	struct limit limit, least_limit; /* the second also covers the one before */
	uint64_t limit_ns;               /* from when all engines have the first */
	uint64_t roomless_ns;            /* when a target last lacked room */
	bool had_full_disk;              /* in this round */
	bool lacks_member;             /* a target has been missing since the pool was last whole */
	uint64_t silent_ns;            /* when health was last silent about a full one */
	uint64_t outage_ns, looked_ns; /* for how long something was out of order, until then */
	uint64_t unclosed_ns;          /* until when the targets may take closed files for open */
	uint64_t begin_ns;             /* of this round */
	uint64_t noticed_ns;           /* since when the broken servers are out, or 0 */
	uint64_t used_ns[NAME_NR]; /* until when a node has used each; UINT64_MAX: it still does */
	uint64_t busy_ns[PROGRAM_NR]; /* since when each awaits calls; 0: it does not */
};

struct mixed {
	struct small_cont small_conts[SMALL_CONT_NR];
	uint32_t small_cont_nr;
	struct streams *streams; /* NULL without WITH_STREAMS */
	struct storm st;
	struct plan plan;
	struct actor actors[ACTOR_NR];
	struct file files[NAME_NR];
	bool taken[NAME_NR]; /* by an actor, until its changes are durable */
	struct snapshot snapshots[SNAPSHOT_NR];
	uint32_t filler_nr;     /* files that only fill the pool */
	uint32_t other_name_nr; /* in the container, besides the users' files */
	uuid_t home;
	struct version *versions; /* the newest */
	const struct version *before_beyond;
	struct reasons reasons;
	struct share share;
	struct attic attic;
	struct attributes attributes;
	struct {
		enum key_state states[KEY_NR];
		uint32_t changing; /* 1 + the key whose change has got no answer; 0 = none */
	} keys;
	bool strikes_clients;
	struct actor *paused;
	uint64_t paused_ns, pause_end_ns;
	struct actor *dead; /* its node has died, and is not back yet */
	daos_obj_id_t ballast[BALLAST_MAX];
	bool is_ballast_at_risk[BALLAST_MAX];
	uint32_t ballast_nr, ballast_serial;
	uint32_t ballast_part_nr; /* that the operator deletes at a time */
	uint64_t room_made_ns;    /* when that was last */
	uint32_t round;
	bool stop, pause; /* the actors are to end; the users are to take no name */
	/* Since the users last began to work: */
	bool tight;       /* a target has reached WARNED_PCT */
	bool warned_full; /* health has reported pool_full */
	bool fills_disk;  /* the faults include a full disk, or another user who fills the pool */
	struct {
		bool wanted, runs;
	} watch;
	/* What the last answer of health has warned of. */
	bool warned_of_space;  /* any lack of it */
	bool warned_of_full;   /* a target that is nearly full now */
	bool warned_of_server; /* one that a single server's loss would meet */
	bool warned_of_racks;
	bool racks_differ; /* in size from those of the new pool */
	bool has_promise;  /* health was silent about space before the present loss of hardware */
	uint64_t write_bytes; /* that the users may still write under that promise */
	bool survives_racks;  /* said the query of the new pool */
	bool is_beyond;       /* the redundancy: see beyond.c */
	uint32_t victims;     /* a mask of the engines that are about to lose writes */
	bool has_guessed;     /* the owner has given the repair a chunk size without knowing it */
	bool has_lost_data;   /* the operator has accepted that */
	uint32_t leaving;     /* a mask of the engines that are not to be reintegrated */
	uint32_t new_server_nr;
	bool has_quota; /* one that the users may reach */
	bool has_other_owner;
	bool has_limit;
	uint64_t met;        /* the features that have taken effect */
	uint32_t lacking_nr; /* targets whose drive stays dead */
	uint32_t call_nr, refusal_nr, loss_nr, remedy_nr, growth_nr, damaged_nr, safe_nr, death_nr;
};

static inline uint64_t
roll(struct mixed *mx, uint64_t below)
{
	return storm_roll(&mx->st, below);
}

static inline uint64_t
now_of(const struct mixed *mx)
{
	return sim_now_ns(mx->st.sc.sim);
}

static inline void
took_effect(struct mixed *mx, enum plan_feature feature)
{
	mx->met |= FEATURE(feature);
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
/* End the run if a call that began then has taken more than CALL_MAX_S. */
void call_check_time(struct mixed *mx, uint64_t begin_ns, const char *what);
/* Run fn(actor) on the actor's node. It must return 0. */
void actor_run(struct actor *a, int (*fn)(void *actor));
void actor_open(struct mixed *mx, enum actor_role role);
void actors_open(struct mixed *mx);
void actors_close(struct mixed *mx);
/* Start the actors. These faults of the atlas strike in work_for(). */
void work_begin(struct mixed *mx, uint64_t faults);
void work_for(struct mixed *mx, uint64_t ns);
/* End the faults and the actors. */
void work_end(struct mixed *mx);
/* Draw one of the plan's classes of files. */
daos_oclass_id_t class_draw(struct mixed *mx, bool on_all_targets);

/* --- users.c --- */
/* Change and read files until mx->stop. */
int user_run(void *actor);
/* Put new bytes into a range of f. */
void bytes_draw(struct mixed *mx, struct file *f, size_t off, size_t len);
/* Write a range of a->next. obj may be of another node's mount. */
int piece_write(struct actor *a, dfs_obj_t *obj, off_t off, size_t len);

/* --- sharing.c --- */
/* Join the users' shared changes, and look at the files of absent nodes, until mx->stop. */
int partner_run(void *actor);
bool share_is_possible(const struct actor *a);
/* Change a->next and the open file together with the partner. ENOLCK: a node was fenced, and a part
 * of the change may be missing. */
int change_shared(struct actor *a, dfs_obj_t *obj, uint32_t name);

/* --- clients.c --- */
/* Now and then pause or kill a node, if mx->strikes_clients. Call it in every turn. */
void clients_strike(struct mixed *mx);
/* Wait for the end of a pause, and strike no more. */
void clients_calm(struct mixed *mx);
/* Read the files that a paused or dead node holds. */
void clients_look_at_absent(struct actor *a);
/* Judge the files of a dead node, and start it again. No actor may be running. */
void clients_revive(struct mixed *mx);

/* --- attic.c: these do nothing without WITH_UNDELETE or WITH_SCHEDULE --- */
void attic_create(struct mixed *mx);
/* Check its values, and change them. The pool must be healthy. */
void attic_visit(struct mixed *mx);
void attic_destroy(struct mixed *mx);

/* --- differences.c --- */
/* With WITH_DIFFERENCES and two snapshots, compare what is reported of them with the model. */
void differences_check(struct mixed *mx);

/* --- keys.c --- */
/* Try to suspend or revoke one more key. */
void keys_withdraw(struct mixed *mx, uint64_t limit_ns);
void keys_check(struct mixed *mx);

/* --- reasons.c --- */
/* Return whether rc is a refusal for space or quota whose cause the model has seen. */
bool is_refusal(struct mixed *mx, int rc);
/* Return whether the broken servers were noticed before that time, so that they excuse nothing. */
bool reasons_have_settled(struct mixed *mx, uint64_t since_ns);
/* End the run unless there has been an outage, in which a node may have been fenced. The node was
 * last known to be in order at since_ns. */
void reasons_check_outage(struct mixed *mx, uint64_t since_ns, const char *what);
/* Return whether so much more would reach the quota of "home". */
bool reasons_reach_limit(struct mixed *mx, struct limit more);
void reasons_sample(struct mixed *mx);
void reasons_reset(struct mixed *mx);
/* Call these around the request that sets the quota of "home". */
void reasons_limit_begin(struct mixed *mx, struct limit limit);
void reasons_limit_end(struct mixed *mx);

/* --- journal.c --- */
/* Record what a file is, or may become. A step's first and last contents are recorded anyway. */
const struct version *version_add(struct mixed *mx, const struct file *f);
bool versions_have(const struct mixed *mx, const struct version *before, daos_obj_id_t oid);
void versions_forget(struct mixed *mx);
/* Return how many bytes at the start of data are zero, or were at their offset in a version of the
 * file that is newer than `before`. A nil id stands for any file. */
size_t versions_explain(const struct mixed *mx, const struct version *before, daos_obj_id_t oid,
			const uint8_t *data, size_t size);
void journal_begin(struct actor *a, const uint32_t names[HELD_NR]);
void journal_step_begin(struct actor *a, enum step_effect effect, uint32_t name, uint32_t other);
/* is_sure: the model knows the result of the step. */
void journal_step_end(struct actor *a, bool is_sure);
/* The user's node has died. */
void journal_interrupt(struct actor *a);
/* End the run unless a loss or a death may leave the held names like this. */
void journal_check(const struct actor *a, const struct file found[HELD_NR]);

/* --- holes.c --- */
/* Punch a hole into an open file, or overwrite a few of its bytes. a->next gets the result. */
int change_hole(struct actor *a, dfs_obj_t *obj);
int change_few_bytes(struct actor *a, dfs_obj_t *obj);
/* Wait until no data member pins anything beneath a hole. No snapshot may be left. */
void holes_check(struct mixed *mx);

/* --- owner.c --- */
/* Migrate files until mx->stop. */
int migrator_run(void *actor);
/* Set the quota, and take and destroy snapshots, until mx->stop. */
int owner_run(void *actor);
/* Roll back to a snapshot, if there is one. No user may be running. */
int owner_roll_back(void *actor);
/* Write the fillers, which are a part of what the plan puts into the pool. */
int owner_fill(void *actor);
/* Make sure that there is a first snapshot. It stays while mx->is_beyond. */
int owner_take_snapshot(void *actor);
int owner_keep_snapshot(void *actor);
int owner_destroy_snapshots(void *actor);
int owner_lift_quota(void *actor);
/* With WITH_USER_QUOTAS: give "home" to another user, draw a quota of that user, and take "home"
 * back. These are not for an actor. */
void user_quota_begin(struct mixed *mx);
void user_quota_draw(struct mixed *mx);
void user_quota_end(struct mixed *mx);
/* Remove all snapshots and files. */
int owner_remove_all(void *actor);
/* Check that a quota of files refuses neither early nor late. The container must be empty. */
int owner_reach_quota(void *actor);
struct usage {
	uint64_t bytes, bulk_bytes, files;
};
/* Ask the service what the container uses. files is UINT64_MAX if they are not counted. */
struct usage owner_usage(daos_handle_t coh);

/* --- space.c --- */
struct fullness {
	uint32_t most_pct, median_pct; /* of the bulk tiers of the targets that are open */
	uint64_t used_bytes;
	uint32_t reserve_pct; /* the least that a target keeps from writers for a rebuild */
	uint32_t map_ver;
	bool moved; /* a target has left the pool */
};
struct fullness fullness_of(struct mixed *mx);
/* Return whether a target was and is so full, under one map, that health must warn. */
bool has_stayed_full(struct mixed *mx, struct fullness before);
/* Write ballast until the pool is as full as the plan says. */
void ballast_fill(struct mixed *mx);
/* Delete a part of it. False: none is left. */
bool ballast_drop(struct mixed *mx);
void ballast_judge_risk(struct mixed *mx);
void ballast_check(struct mixed *mx);
/* Have the site's monitoring ask health whenever a target is nearly full, or end that. */
void space_watch(struct mixed *mx, bool on);
/* Write a little to all targets, and delete it. Only is_refusal() excuses a failure. */
void space_probe(struct mixed *mx);
/* Destroy the container of the ballast, if it still exists. */
void probes_destroy(struct mixed *mx);

/* --- operator.c --- */
/* Try the upgrade and the limit of rates that are due. They may fail while faults strike. */
void operator_configure(struct mixed *mx, uint64_t limit_ns);
void operator_lift_limit(struct mixed *mx);
/* Act on the findings of health, and return whether there were none. */
bool health_follow(struct mixed *mx, bool print);
/* Delete ballast, or enlarge the pool if there is none. The run fails under mx->has_promise. */
void operator_make_room(struct mixed *mx, const char *why);
/* Ask health before a loss of hardware, and set mx->has_promise. */
void operator_take_promise(struct mixed *mx, bool of_rack);
/* Wait until all programs have ended. If that takes long, follow the advice of health meanwhile. */
void operator_await_programs(struct mixed *mx);
/* Follow the advice of health until all engines are in the pool and health finds no fault. */
void operator_restore(struct mixed *mx);

/* --- hardware.c --- */
/* Replace a server, or all servers of a rack in turn. */
void servers_replace(struct mixed *mx);
/* Remove a server, if the pool can do without it. */
void server_retire(struct mixed *mx);
/* What the pool's query says about the loss of one rack. */
struct rack_promise {
	bool of_data, of_service;
};
struct rack_promise rack_promise_ask(struct mixed *mx);
/* Switch a rack off, and bring it back with or without its storage. */
void rack_lose(struct mixed *mx);

/* --- beyond.c --- */
/* Lose more than the redundancy, and repair the container. Only "home" is left afterwards. */
void beyond_run(struct mixed *mx);

/* --- trees.c --- */
/* Return whether mx->victims have more members of a group than the object's class tolerates. */
bool object_is_at_risk(struct mixed *mx, daos_handle_t coh, daos_obj_id_t oid);

/* --- minority.c --- */
/* Break up to rd_fac servers, and demand progress before they are mended. */
void minority_run(struct mixed *mx);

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
void small_conts_judge_risk(struct mixed *mx);
void small_conts_check(struct mixed *mx);
void small_conts_destroy(struct mixed *mx);

/* --- streams.c: these do nothing without WITH_STREAMS --- */
void streams_create(struct mixed *mx);
/* Start the two writers, which run until mx->stop. */
void streams_change(struct mixed *mx);
/* Compare the object with its model. If all members are there, also check its parity. */
void streams_check(struct mixed *mx);
void streams_destroy(struct mixed *mx);

/* --- checks.c --- */
/* Put the contents of a filler into buf. */
void filler_data(uint32_t idx, uint8_t buf[FILLER_BYTES]);
/* Read what a name is now. */
int file_load(struct actor *a, uint32_t name, struct file *ret_file);
/* Compare one name with its model. Returns an error of a call; a difference ends the run. */
int file_check(struct actor *a, dfs_obj_t *dir, uint32_t name, const struct file *f);
/* Compare the directories and the snapshots with the model. No actor may be running. */
void check_files(struct mixed *mx);
void check_fillers(struct mixed *mx); /* and the ballast */
/* The service's figures must equal the model's count of names, and the targets' bytes. */
void check_usage(struct mixed *mx, uint64_t name_nr);
/* Free what dead nodes have left without a name. Nobody may have the container open. */
void container_tidy(struct mixed *mx);
/* Run the file system's checker, which must find nothing. Nobody may have the container open. */
void check_container(struct mixed *mx);

#endif
