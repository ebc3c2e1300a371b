/* dmg: what its commands share. */
#ifndef CLI_DMG_H
#define CLI_DMG_H

#include <jansson.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/control/http.h"

#define DMG_OPT_MEM_RATIO                                                                          \
	{                                                                                          \
		.name = "mem-ratio", .value = "PERCENT", .help = "of metadata kept in memory",     \
		.no_effect = "the engine's memory_budget decides that"                             \
	}

enum { DMG_QUERY_MS = 20000, DMG_CHANGE_MS = 180000 };

/* --- servers.c --- */

/*
 * Call a method of the management API on the first host of the list that answers. req: taken. On
 * failure the error is reported ("<what>: <text>", what may be NULL) and a non-zero number
 * returned, else *ret (a new reference) is the response. ret may be NULL.
 */
int dmg_call(struct cli *cli, const char *method, json_t *req, uint32_t timeout_ms,
	     const char *what, json_t **ret);
/* After a call that a host has answered: one more question to that host. NULL if it fails. */
json_t *dmg_ask(const char *method, const json_t *req);
/* The hosts to talk to, as a JSON array: --host-list, else the configuration's, else localhost. */
int dmg_hosts(struct cli *cli, json_t **ret_hosts);

struct dmg_answers {
	struct http_answer *all;
	uint32_t nr;
	json_t *hosts; /* owns their names */
};
/* Call a method on all these hosts (NULL: dmg_hosts()) at the same time. A host that fails is an
 * answer with an error. *ret is for dmg_answers_free(), also after a failure. */
int dmg_call_all(struct cli *cli, json_t *hosts, const char *method, const json_t *req,
		 uint32_t timeout_ms, struct dmg_answers *ret);
void dmg_answers_free(struct dmg_answers *answers);
/* End a command and free the answers. It prints the error of each host that failed, and responds
 * with those errors and, unless key is NULL, with value (taken). Returns rc, or else an error if a
 * host failed. */
int dmg_answers_end(struct cli *cli, int rc, struct dmg_answers *answers, const char *key,
		    json_t *value);

/* --- main.c --- */

/* Does one of the objects in the array have this "rank"? */
bool dmg_has_rank(const json_t *list, uint64_t rank);
/* --ranks as a JSON array, or NULL in *ret when not given. */
int dmg_ranks_opt(struct cli *cli, json_t **ret);

/* The ranks of --ranks that the system lacks, malloced; NULL if there are none, or no server has
 * answered. */
char *dmg_unknown_ranks(struct cli *cli);
#define DMG_UNKNOWN_RANKS_F "the system has no rank %s; 'dmg system query' shows its ranks"

/* --- scan.c --- */
int run_storage_scan(struct cli *cli);

/* --- start_stop.c --- */
/* On all servers. req: taken. *ret is set whenever there are results, even with an error. */
int dmg_ranks_start(struct cli *cli, json_t *req, json_t **ret);
int dmg_ranks_stop(struct cli *cli, json_t *req, json_t **ret);

/* --- pool_meta.c --- */
int dmg_acl_file(struct cli *cli, const char *path, json_t **ret_entries);
int run_pool_get_prop(struct cli *cli);
int run_pool_set_prop(struct cli *cli);
extern const struct cli_opt dmg_get_acl_opts[], dmg_update_acl_opts[], dmg_delete_acl_opts[];
int run_get_acl(struct cli *cli);
int run_pool_overwrite_acl(struct cli *cli);
int run_update_acl(struct cli *cli);
int run_delete_acl(struct cli *cli);

/* --- quota.c --- */
extern const struct cli_opt dmg_set_quota_opts[];
int run_pool_set_quota(struct cli *cli);
int run_pool_list_quotas(struct cli *cli);

/* --- top.c, limits.c --- */
extern const struct cli_opt dmg_top_opts[], dmg_job_opts[], dmg_set_limit_opts[];
/* A table of loads or limits, or else the line `none`. */
void dmg_jobs_print(FILE *out, const json_t *rows, const char *none);
/* From 1 to max; the unit may follow it. *number stays if the option is not given. */
int dmg_number_opt(struct cli *cli, const char *opt, const char *unit, uint64_t max,
		   uint64_t *number);
/* Warns if this machine does not know the user or group. also: what the service says of it. */
void dmg_warn_if_unknown(const char *principal, bool is_group, const char *also);
int run_system_top(struct cli *cli);
int run_system_set_limit(struct cli *cli);
int run_system_del_limit(struct cli *cli);
int run_system_list_limits(struct cli *cli);
int run_system_evict(struct cli *cli);

/* --- keys.c --- */
extern const struct cli_opt dmg_revoke_key_opts[];
int run_system_list_keys(struct cli *cli);
int run_system_revoke_key(struct cli *cli);

/* --- history.c, undelete.c --- */
extern const struct cli_opt dmg_history_opts[], dmg_undelete_opts[];
int run_system_history(struct cli *cli);
int run_cont_list_destroyed(struct cli *cli);
int run_cont_list_protected(struct cli *cli);
int run_cont_change(struct cli *cli); /* undelete, purge and unprotect */

/* --- targets.c --- */
/* exclude, drain, reintegrate, release and extend */
int run_pool_targets(struct cli *cli);
int run_pool_accept_loss(struct cli *cli);
int run_pool_query_targets(struct cli *cli);
/* For every pool that has the ranks. ranks: taken. */
int dmg_all_pools_change(struct cli *cli, const char *op, json_t *ranks);
/* ranks: taken. */
int dmg_ranks_remove(struct cli *cli, json_t *ranks);
extern const struct cli_cmd dmg_rebuild_cmds[];
#define DMG_OPT_WAIT                                                                               \
	{                                                                                          \
		"wait", 'w', NULL, "show the rebuild's progress until it has ended", false         \
	}

#define DMG_OPT_FORCE_STOP                                                                         \
	{                                                                                          \
		.name = "force", .letter = 'f', .help = "stop in any phase",                       \
		.no_effect = "a rebuild can always be stopped"                                     \
	}

/* --- pool.c --- */
extern const struct cli_opt dmg_pool_list_opts[];
int run_pool_list(struct cli *cli);

/* --- server.c --- */
int run_server_version(struct cli *cli);

/* --- system_meta.c, system_pools.c --- */
int run_system_get_attr(struct cli *cli);
int run_system_change_attr(struct cli *cli); /* set-attr and del-attr */
int run_system_get_prop(struct cli *cli);
int run_system_set_prop(struct cli *cli);
int run_system_cleanup(struct cli *cli);
extern const struct cli_cmd dmg_system_rebuild_cmds[];

/* --- restart.c --- */
/* ranks NULL: all. */
int dmg_restart_rolling(struct cli *cli, const json_t *ranks);

/* --- bench/ --- */
extern const struct cli_opt dmg_bench_opts[];
int run_system_bench(struct cli *cli);

/* --- backup.c --- */
int run_system_backup(struct cli *cli);

/* --- upgrade.c --- */
/* Ask the servers for the release of those members whose release the service does not know. */
void dmg_releases_add(struct cli *cli, json_t *members);
/* Refuse a rolling restart if the system or a pool is below level 10. */
int dmg_levels_check(struct cli *cli);
int run_pool_upgrade(struct cli *cli);
int run_system_upgrade(struct cli *cli);

/* --- devices.c --- */
extern const struct cli_cmd dmg_replace_cmds[];
extern const struct cli_cmd dmg_set_cmds[];

/* --- inapplicable.c --- */
int run_system_erase(struct cli *cli);
int run_nvme_rebind(struct cli *cli);
int run_nvme_add_device(struct cli *cli);
extern const struct cli_opt dmg_nvme_rebind_opts[];
extern const struct cli_opt dmg_nvme_add_opts[];
extern const struct cli_cmd dmg_check_cmds[];
extern const struct cli_cmd dmg_led_cmds[];
extern const struct cli_cmd dmg_self_heal_cmds[];

extern const struct cli_cmd dmg_server_cmds[];
extern const struct cli_cmd dmg_support_cmds[];
extern const struct cli_cmd dmg_telemetry_cmds[];
extern const struct cli_cmd dmg_config_cmds[];
extern const struct cli_cmd dmg_network_cmds[];
extern const struct cli_cmd dmg_cont_cmds[];
extern const struct cli_cmd dmg_system_cmds[];
extern const struct cli_cmd dmg_pool_cmds[];
extern const struct cli_cmd dmg_storage_cmds[];

#endif
