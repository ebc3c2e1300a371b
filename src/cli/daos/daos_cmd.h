/* daos: what its commands share. */
#ifndef CLI_DAOS_CMD_H
#define CLI_DAOS_CMD_H

#include <fcntl.h>

#include <daos.h>
#include <daos_fs.h>
#include <daos_uns.h>

#include "client/cmdline/cli.h"
#include "client/cmdline/progress.h"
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
	bool ignores_links;   /* to other containers, in a path that a repair names */
	int path_flags;    /* O_NOFOLLOW: a symbolic link at the end of the path is meant itself */
	bool from_env;     /* names that are not given come from $DAOS_POOL and $DAOS_CONT */
	uint32_t arg_next; /* first positional that names neither */
	struct snapshot_id snap; /* that the path leads into */
	daos_handle_t poh, coh;
	bool connected, opened;
	daos_pool_info_t pool_info;
	daos_cont_info_t cont_info;
};
/* Take the names from the command line. A missing one is an error. Each reports its own errors. */
int target_pool(struct cli *cli, struct target *t);
int target_cont(struct cli *cli, struct target *t);
/* One name, into name of len bytes. */
int target_name(struct cli *cli, const char *text, char *name, size_t len);
/* With both DAOS_PC_RW and DAOS_PC_RO, a user who may not write gets a read-only handle. */
int target_connect(struct cli *cli, struct target *t, unsigned flags);
/* target_pool() and target_connect(). */
int target_pool_connect(struct cli *cli, struct target *t, unsigned flags);
/* Open the container. Unless t is connected, this connects to the pool for reading. */
int target_open(struct cli *cli, struct target *t, unsigned flags);
/* Open the container that the command line names, whatever its health. */
int target_cont_open(struct cli *cli, struct target *t, unsigned flags);
void target_close(struct target *t);

static inline bool
target_is_snapshot(const struct target *t)
{
	return t->snap.epoch != 0 || t->snap.name[0] != '\0';
}

/* The old way of naming things, still in scripts. */
#define TARGET_OPTS                                                                                \
	{"path", 'p', "PATH", "path that names pool and container", false, 2},                     \
	    {"pool", 0, "POOL", "pool label or UUID", false, 1},                                   \
	{                                                                                          \
		"cont", 0, "CONT", "container label or UUID", false, 1                             \
	}

/* "2026-11-20 12:03:32.264894464 +0000 UTC" of a clock stamp. */
char *hlc_text(uint64_t hlc, char *buf, size_t len);
enum { OID_TEXT_LEN = 42 };
char *oid_text(daos_obj_id_t oid, char text[OID_TEXT_LEN]); /* HI.LO */
/* A number that the character `end` follows, which *ret_end then points at. */
bool number_parse(const char *text, char end, uint64_t *ret, const char **ret_end);
int size_value(struct cli *cli, const char *opt, uint64_t *ret); /* 0 when not given */
int oclass_value(struct cli *cli, const char *opt, daos_oclass_id_t *ret);

/* --- long_work.c --- */
struct progress progress_begin(const struct cli *cli, const char *what, const char *unit);
/* A temporary snapshot that outlives its command would keep space for ever. So the signals that end
 * a command wait from ends_defer() until end_if_deferred(); a second one from the user does not. */
void ends_defer(void);
bool end_is_deferred(void);
void end_if_deferred(void);
/* Show a count in a struct progress. ECANCELED: a signal asks for the end of the work. */
int entries_tell(void *progress, uint64_t entry_nr);

/* --- container properties (cont_props.c) --- */
/* "name:value,..." added to prop's entries; settable: those of set-prop (label, status) instead of
 * create's. */
int cont_props_parse(struct cli *cli, const char *text, bool set_prop, daos_prop_t **ret_prop);
/* Print those named in names ("all", NULL or "": all) and respond in JSON. prop may be NULL.
 * more: further rows, from quota_props_get(); taken. unreadable: see health_warn_unreadable(). */
int cont_props_print(struct cli *cli, const char *cont, daos_prop_t *prop, const char *names,
		     json_t *more, bool unreadable);
/* Query one numeric property. */
int cont_number_get(daos_handle_t coh, uint32_t type, uint64_t *ret);
/* The same for a container that is not open, whatever its health. */
int cont_number_peek(daos_handle_t poh, const char *cont, uint32_t type, uint64_t *ret);
/* Is it a POSIX container? False if the query fails. */
bool cont_is_posix(daos_handle_t coh);
const char *cont_layout_name(uint64_t layout);
bool cont_layout_parse(const char *name, uint64_t *ret_layout);
const char *cont_health_name(uint64_t status);

/* --- attributes of pools and containers (attr.c) --- */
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
/* list-attr, get-attr, set-attr and del-attr */
int run_pool_attr(struct cli *cli);
int run_cont_attr(struct cli *cli);
int attr_set(struct cli *cli, const struct attr_target *t, const char *pairs);
/* Is it what attr_set() takes? For commands that do something else first. */
int attr_check(struct cli *cli, const char *pairs);

/* --- access control lists and owners of containers (cont_acl.c) --- */
int run_get_acl(struct cli *cli);
int run_change_acl(struct cli *cli); /* overwrite-acl and update-acl */
int run_delete_acl(struct cli *cli);
int run_set_owner(struct cli *cli);

/* --- snapshots, list and check of objects (cont_snap.c) --- */
/* *ret_epoch is 0 if no snapshot has the name. */
int snap_find(struct cli *cli, const struct target *t, const char *name, uint64_t *ret_epoch);
/* The snapshot that --snap or --epc names, of which at least one is given. */
int snap_of_options(struct cli *cli, const struct target *t, uint64_t *ret_epoch);
int run_create_snap(struct cli *cli);
int run_list_snap(struct cli *cli);
int run_destroy_snap(struct cli *cli);
int run_rollback(struct cli *cli);
int run_list_objects(struct cli *cli);
int run_check(struct cli *cli);

/* --- pools (pool.c); t is connected --- */
/* As `daos pool query -j` has it. */
int pool_query_json(struct cli *cli, struct target *t, bool space, bool show_enabled,
		    json_t **ret_pool);
/* *ret is to be freed. */
int pool_conts_fetch(struct cli *cli, struct target *t, struct daos_pool_cont_info **ret,
		     daos_size_t *ret_nr);

/* --- mover/ --- */
int run_fs_copy(struct cli *cli); /* also restore */
int run_fs_diff(struct cli *cli);
int run_fs_backup(struct cli *cli);
int run_fs_list_backups(struct cli *cli);
int run_clone(struct cli *cli);
int run_pool_move(struct cli *cli);

/* --- fs.c --- */
/* A path in a mounted container. Zero-initialise, fs_target_close() in every case. */
struct fs_target {
	struct target t;
	dfs_t *dfs;
	char path[PATH_MAX]; /* inside the container, absolute */
};
/* flags: DAOS_COO_RO, _RW or _EX. */
int fs_target_open(struct cli *cli, struct fs_target *f, unsigned flags);
/* The same for a target whose names are set. */
int fs_target_mount(struct cli *cli, struct fs_target *f, unsigned flags);
/* Report "failed to VERB PATH" for the errno `en`, with its remedy. */
int fs_target_fail(struct cli *cli, const struct fs_target *f, int en, const char *verb);
/* Open the directory of the path. */
int fs_target_parent(struct fs_target *f, dfs_obj_t **ret_dir, const char **ret_name);
void fs_target_close(struct fs_target *f);
/* Make the mount that path leads through look it up again. path may be NULL. */
void mount_look_again(const char *path);

/* --- fs_fix.c, fs_mount.c --- */
int run_fs_fix_entry(struct cli *cli);
int run_fs_fix_root(struct cli *cli);
int run_fs_fix_sb(struct cli *cli);
int run_fs_upgrade(struct cli *cli);
int run_fs_query(struct cli *cli);
int run_fs_evict(struct cli *cli);
int run_fs_unmount(struct cli *cli);
/*
 * As duns_resolve_path(), which knows only the latest state. This also takes paths below
 * .snapshots/NAME, in the mount of a snapshot, and of the form daos://POOL/CONTAINER@SNAPSHOT.
 */
int place_resolve(const char *path, struct duns_attr_t *attr, struct snapshot_id *ret_snap);
/* What an error of place_resolve() means. */
const char *place_error_text(int rc);
/* As target_cont(), but --path may lead into a snapshot. */
int target_cont_or_snapshot(struct cli *cli, struct target *t);

/* --- cont.c --- */
/* The options of `container create` that only a POSIX container takes. */
int cont_posix_options(struct cli *cli, bool posix, dfs_attr_t *attr);

/* --- system.c --- */
int run_system_query(struct cli *cli);
int run_server_version(struct cli *cli);
int run_net_test(struct cli *cli);

/* --- fs_check.c --- */
int run_fs_check(struct cli *cli);
int run_fs_scan(struct cli *cli);

/* --- all pools, targets, health (health.c) --- */
/* List the pools of the system. *ret_pools must be NULL; call pools_free() in every case. */
int pools_fetch(struct cli *cli, daos_mgmt_pool_info_t **ret_pools, daos_size_t *ret_nr);
void pools_free(daos_mgmt_pool_info_t *pools, daos_size_t nr);
int run_pool_list(struct cli *cli);
int run_query_targets(struct cli *cli);
/* Say on standard error if some data of the open container is out of reach, and return that. */
bool health_warn_unreadable(struct cli *cli, const struct target *t);

extern const struct cli_cmd daos_health_cmds[];
extern const struct cli_cmd daos_pool_cmds[];
extern const struct cli_cmd daos_cont_cmds[];
extern const struct cli_cmd daos_fs_cmds[];
extern const struct cli_cmd daos_object_cmds[];
int run_autotest(struct cli *cli);

#endif
