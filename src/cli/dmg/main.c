/* dmg: the administrator's command line. It talks only to daos_server. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/log.h"
#include "cli/dmg/dmg.h"
#include "toolkit/cmdline/address.h"
#include "toolkit/control/conf.h"
#include "client/duns/snapshot.h"

int
dmg_ranks_opt(struct cli *cli, json_t **ret)
{
	const char *text = cli_value(cli, "ranks");
	uint32_t *ranks = NULL;
	uint32_t nr = 0;
	int rc;

	*ret = NULL;
	if (text == NULL)
		return 0;
	rc = cli_ranks_parse(text, &ranks, &nr);
	if (rc != 0)
		return cli_fail(cli, rc, "--ranks: '%s' is not a list of ranks (as in 0-3,7)",
				text);
	*ret = cli_json_ranks(ranks, nr);
	free(ranks);
	return 0;
}

static int
run_version(struct cli *cli)
{
	cli_version(cli, "DAOS Admin Tool", "");
	return 0;
}

static int
begin(struct cli *cli)
{
	const char *path = cli_value(cli, "log-file");
	int fd;

	if (cli_flag(cli, "debug"))
		log_set_level(LOG_LVL_DEBUG);
	if (path == NULL)
		return 0;
	fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	if (fd < 0)
		return cli_fail(cli, -DER_NO_PERM, "--log-file: %s: %s", path, strerror(errno));
	log_set_fd(fd);
	return 0;
}

bool
dmg_has_rank(const json_t *list, uint64_t rank)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_u64(json_array_get(list, i), "rank") == rank)
			return true;
	return false;
}

char *
dmg_unknown_ranks(struct cli *cli)
{
	json_auto_t *req = json_object(), *system = NULL;
	const char *text = cli_value(cli, "ranks") ?: cli_value(cli, "rank");
	uint32_t *ranks = NULL, nr = 0, unknown_nr = 0;
	const json_t *members;
	char *list = NULL;

	if (text == NULL || cli_ranks_parse(text, &ranks, &nr) != 0)
		return NULL;
	system = dmg_ask("system-query", req);
	members = json_object_get(system, "members");
	for (uint32_t i = 0; json_is_true(json_object_get(system, "service_up")) && i < nr; i++)
		if (!dmg_has_rank(members, ranks[i]))
			ranks[unknown_nr++] = ranks[i];
	if (unknown_nr > 0)
		list = cli_ranks_text(ranks, unknown_nr, false);
	free(ranks);
	return list;
}

static void
end(struct cli *cli, const char *command, int der)
{
	char *unknown = der != 0 && der != -DER_TIMEDOUT ? dmg_unknown_ranks(cli) : NULL;

	if (unknown != NULL)
		cli_explain(cli, "; " DMG_UNKNOWN_RANKS_F, unknown);
	free(unknown);
}

static const struct cli_opt global_opts[] = {
    {"config-path", 'o', "FILE",
     "configuration (default $DAOS_CONTROL_CONFIG, or " CONF_DIR_DEFAULT "/daos_control.yml)",
     false},
    {"insecure", 'i', NULL, "talk to servers without certificates", false},
    {"host-list", 'l', "HOSTS",
     "servers to talk to instead of the configured ones, as in node[1-8]", false},
    {"debug", 'd', NULL, "log every request", false},
    {"log-file", 0, "FILE", "where log lines go instead of to standard error", false},
    CLI_OPT_JSON_LOGGING,
    CLI_OPT_ALLOW_PROXY,
    {0},
};
static const struct cli_cmd cmds[] = {
    {"check", NULL, "the system checker of DAOS, which does not exist here", NULL, NULL,
     dmg_check_cmds, NULL, 0, 0, .section = CLI_FOR_SCRIPTS},
    {"config", "cfg", "configuration of the servers", NULL, NULL, dmg_config_cmds, NULL, 0, 0},
    {"container", "cont", "containers of any pool", NULL, NULL, dmg_cont_cmds, NULL, 0, 0},
    {"network", "net", "network of the servers", NULL, NULL, dmg_network_cmds, NULL, 0, 0},
    {"pool", NULL, "create, destroy and look at pools", NULL, NULL, dmg_pool_cmds, NULL, 0, 0},
    {"server", "srv", "the running servers", NULL, NULL, dmg_server_cmds, NULL, 0, 0},
    {"server-version", NULL, "print the version of the server", NULL, NULL, NULL,
     run_server_version, 0, 0},
    {"storage", "sto", "storage of the servers", NULL, NULL, dmg_storage_cmds, NULL, 0, 0},
    {"support", "supp", "material for a bug report", NULL, NULL, dmg_support_cmds, NULL, 0, 0},
    {"system", "sys", "the system and its ranks", NULL, NULL, dmg_system_cmds, NULL, 0, 0},
    {"telemetry", "telem", "metrics, and their monitoring", NULL, NULL, dmg_telemetry_cmds, NULL, 0,
     0},
    {"version", NULL, "print the version", NULL, NULL, NULL, run_version, 0, 0},
    {0},
};

/* dmg has no client library, so it reads what a link or the top of a mount says of itself. */
static int
resolve(struct cli *cli, const char *path, struct cli_address *ret)
{
	char value[256] = "";

	if (path_shows_snapshot(path))
		return cli_fail(cli, -DER_INVAL,
				"%s shows a snapshot, and %s takes the container itself; name it",
				path, cli_command(cli));
	if (getxattr(path, "user.daos", value, sizeof(value) - 1) < 0 && errno != ENODATA &&
	    errno != ENOTSUP)
		return cli_fail_errno(cli, errno, "%s", path);
	if (sscanf(value, "DAOS.%*[^:]://%127[^/]/%127[^/]", ret->pool, ret->cont) != 2)
		return cli_fail(cli, 0,
				"%s is neither the top of a container nor a link to one; give "
				"that, or daos://POOL/CONTAINER",
				path);
	return 0;
}

/* They work in this order in a system with the pool "tank" and its container "home". */
static const char *const examples[] = {
    "dmg storage format",
    "dmg storage query usage",
    "dmg system query -v",
    "dmg system top --by user",
    "dmg system history --pool tank",
    "dmg pool create --size 1GB lab",
    "dmg pool list -v",
    "dmg pool query lab",
    "dmg pool update-acl lab --entry A:G:users@:rc",
    "dmg pool set-prop lab keep_destroyed:7d",
    "dmg pool set-quota lab --default --size 100GB",
    "dmg pool list-quotas tank",
    "dmg pool destroy lab",
    "dmg container update-acl tank home --entry A::backup@:rt",
    "dmg container delete-acl tank home --principal u:backup@",
    "dmg system stop",
    "dmg system start",
    NULL,
};

static const struct cli_tool tool = {
    .name = "dmg",
    .title = "DAOS Admin Tool",
    .help = "Administers a DAOS system.",
    .opts = global_opts,
    .cmds = cmds,
    .begin = begin,
    .resolve = resolve,
    .examples = examples,
    .end = end,
};

int
main(int argc, char **argv)
{
	return cli_main(&tool, argc, argv);
}
