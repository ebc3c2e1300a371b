/* daos: what its commands share. */
#ifndef CLI_DAOS_CMD_H
#define CLI_DAOS_CMD_H

#include "toolkit/target/target.h"

/* Take the names from the command line. A missing one is an error. Each reports its own errors. */
int target_pool(struct cli *cli, struct target *t);
int target_cont(struct cli *cli, struct target *t);
/* target_pool() and target_connect(). */
int target_pool_connect(struct cli *cli, struct target *t, unsigned flags);
/* Open the container that the command line names, whatever its health. */
int target_cont_open(struct cli *cli, struct target *t, unsigned flags);

/* The old way of naming things, still in scripts. */
#define TARGET_OPTS                                                                                \
	{"path", 'p', "PATH", "path that names pool and container", false, 2},                     \
	    {"pool", 0, "POOL", "pool label or UUID", false, 1},                                   \
	{                                                                                          \
		"cont", 0, "CONT", "container label or UUID", false, 1                             \
	}

/* "2026-11-20 12:03:32.264894464 +0000 UTC" of a clock stamp. */
char *hlc_text(uint64_t hlc, char *buf, size_t len);
int size_value(struct cli *cli, const char *opt, uint64_t *ret); /* 0 when not given */
int oclass_value(struct cli *cli, const char *opt, daos_oclass_id_t *ret);

/* --- container properties (cont_props.c) --- */
/* "name:value,..." added to prop's entries; settable: those of set-prop (label, status) instead of
 * create's. */
int cont_props_parse(struct cli *cli, const char *text, bool set_prop, daos_prop_t **ret_prop);
void cont_props_help(void);
/* Print those named in names ("all", NULL or "": all) and respond in JSON. prop may be NULL.
 * more: further rows, from quota_props_get(); taken. unreadable: see health_warn_unreadable(). */
int cont_props_print(struct cli *cli, const char *cont, daos_prop_t *prop, const char *names,
		     json_t *more, bool unreadable);
/* As cont_number_get(), for a container that is not open, whatever its health. */
int cont_number_peek(daos_handle_t poh, const char *cont, uint32_t type, uint64_t *ret);
bool cont_layout_parse(const char *name, uint64_t *ret_layout);
const char *cont_health_name(uint64_t status);

/* --- attributes of pools and containers (attr.c) --- */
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

/* --- fs.c --- */
/* flags: DAOS_COO_RO, _RW or _EX. */
int fs_target_open(struct cli *cli, struct fs_target *f, unsigned flags);
/* The same for a target whose names are set. */
int fs_target_mount(struct cli *cli, struct fs_target *f, unsigned flags);
/* Report "failed to VERB PATH" for the errno `en`, with its remedy. */
int fs_target_fail(struct cli *cli, const struct fs_target *f, int en, const char *verb);
/* Report the errno value of a repair, or the link behind which its path was not found. */
int fs_repair_fail(struct cli *cli, const struct fs_target *f, int err, const char *verb);
/* Open the directory of the path. */
int fs_target_parent(struct fs_target *f, dfs_obj_t **ret_dir, const char **ret_name);

/* --- fs_fix.c, fs_mount.c --- */
int run_fs_fix_entry(struct cli *cli);
int run_fs_fix_link(struct cli *cli);
int run_fs_fix_root(struct cli *cli);
int run_fs_fix_sb(struct cli *cli);
int run_fs_upgrade(struct cli *cli);
int run_fs_query(struct cli *cli);
int run_fs_accept_loss(struct cli *cli);
int run_fs_evict(struct cli *cli);
int run_fs_unmount(struct cli *cli);
/* As target_cont(), but --path may lead into a snapshot. */
int target_cont_or_snapshot(struct cli *cli, struct target *t);

/* --- fs_calls.c --- */
struct dfuse_calls;
/* Print a mount's counts, or with `before` their rates since then. Returns them as JSON. */
json_t *calls_show(struct cli *cli, const struct dfuse_calls *now,
		   const struct dfuse_calls *before);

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
int run_pool_list(struct cli *cli);
int run_query_targets(struct cli *cli);
/* Say on standard error if some data of the open container is out of reach, and return that. */
bool health_warn_unreadable(struct cli *cli, const struct target *t);

extern const char *const daos_examples[];
extern const struct cli_cmd daos_health_cmds[];
extern const struct cli_cmd daos_pool_cmds[];
extern const struct cli_cmd daos_cont_cmds[];
extern const struct cli_cmd daos_fs_cmds[];
extern const struct cli_cmd daos_object_cmds[];
int run_autotest(struct cli *cli);

#endif
