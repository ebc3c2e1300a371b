/* daos_agent: the command line around agent.c. */
#define LOG_FACILITY "agent"
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/log_file.h"
#include "base/release.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/control/conf.h"
#include "toolkit/control/host.h"
#include "toolkit/control/http.h"
#include "proto/mgmt.pb-c.h"
#include "server/agent/agent.h"
#include "server/agent/exporter.h"
#include "server/topo/topo.h"

static int
conf_read(struct cli *cli, struct agent_conf **ret_conf)
{
	const char *path = cli_value(cli, "config-path");
	char err[CONF_ERR_LEN];
	struct agent_conf *conf = NULL;
	int rc;

	if (path == NULL)
		path = CONF_DIR_DEFAULT "/daos_agent.yml";
	rc = agent_conf_load(path, cli_flag(cli, "insecure"), &conf, err);
	if (rc != 0)
		return cli_fail(cli, rc, "%s", err);
	if (conf->control_log_mask != NULL && log_set_mask(conf->control_log_mask) != 0) {
		conf_bad(err, conf->file, "control_log_mask",
			 "'%.64s' is not a log level (CRIT, ERR, WARN, NOTE, INFO, DEBUG)",
			 conf->control_log_mask);
		rc = cli_fail(cli, -DER_INVAL, "%s", err);
		conf_free(conf->file);
		return rc;
	}
	http_use_certs(conf->transport_config);
	*ret_conf = conf;
	return 0;
}

/* The agent keeps a descriptor for each handle that the node holds. */
static void
files_limit_raise(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_NOFILE, &limit);
}

static int
run_start(struct cli *cli)
{
	struct agent_conf *conf = NULL;
	struct agent *agent = NULL;
	struct exporter exporter = {0};
	const char *dir, *log_file, *warning;
	char err[CONF_ERR_LEN] = "out of memory";
	int signal_fd = host_signals_open();
	int rc;

	log_set_level(LOG_LVL_NOTE);
	rc = conf_read(cli, &conf);
	if (rc != 0)
		return rc;
	if (cli_flag(cli, "check")) {
		for (uint32_t i = 0; (warning = conf_warning(conf->file, i)) != NULL; i++)
			fprintf(stderr, "WARNING: daos_agent: %s\n", warning);
		fprintf(cli_out(cli), "The configuration is valid.\n");
		goto out;
	}
	if (cli_flag(cli, "debug"))
		log_set_level(LOG_LVL_DEBUG);
	dir = cli_value(cli, "runtime_dir");
	if (dir == NULL)
		dir = conf->runtime_dir != NULL ? conf->runtime_dir : AGENT_RUNTIME_DIR_DEFAULT;
	log_file = cli_value(cli, "logfile");
	if (log_file == NULL)
		log_file = conf->log_file;
	rc = log_file != NULL ? log_file_open(log_file) : 0;
	if (rc != 0) {
		rc = cli_fail(cli, -DER_NO_PERM, "log file %s: %s", log_file, strerror(-rc));
		goto out;
	}
	files_limit_raise();
	rc = agent_create(conf, dir, &agent, err);
	if (rc == 0) {
		rc = exporter_start(&exporter, conf, err);
		if (rc == 0 && (rc = agent_publish(agent, err)) != 0)
			exporter_stop(&exporter);
		if (rc != 0)
			agent_destroy(agent);
	}
	if (rc != 0) {
		rc = cli_fail(cli, rc, "%s", err);
		goto out;
	}
	log_note("daos_agent " RELEASE_NAME " serves %s/daos_agent.sock", dir);
	if (conf->transport_config == NULL)
		log_warn(CONF_INSECURE_WARNING);
	for (uint32_t i = 0; (warning = conf_warning(conf->file, i)) != NULL; i++)
		log_warn("%s", warning);
	host_notify_ready();
	while ((rc = agent_serve(agent, signal_fd)) == 0 && !host_signal_stops(signal_fd)) {
		log_file_reopen();
		agent_reload(agent);
	}
	exporter_stop(&exporter);
	agent_destroy(agent);
	log_note("daos_agent ends");
out:
	conf_free(conf->file);
	return rc;
}

static int
run_dump(struct cli *cli)
{
	struct agent_conf *conf = NULL;
	Mgmt__AttachInfoRep *info;
	char err[HTTP_ERR_LEN] = "";
	uint8_t *buf = NULL;
	size_t len = 0, i;
	unsigned a;
	FILE *out = cli_out(cli);
	const char *path = cli_value(cli, "output");
	int rc;

	rc = conf_read(cli, &conf);
	if (rc != 0)
		return rc;
	rc = -DER_NONEXIST;
	for (a = 0; a < conf->access_points_count && rc != 0; a++)
		rc = http_get_raw(conf->access_points[a],
				  conf->port != NULL ? *conf->port : CONF_PORT_DEFAULT,
				  "attach-info", AGENT_FETCH_MS, &buf, &len, NULL, err);
	conf_free(conf->file);
	if (rc != 0)
		return cli_fail(cli, rc, "failed to get the attach info: %s", err);
	info = mgmt__attach_info_rep__unpack(NULL, len, buf);
	free(buf);
	if (info == NULL)
		return cli_fail(cli, -DER_PROTO,
				"failed to get the attach info: it cannot be decoded");
	if (path != NULL && (out = fopen(path, "w")) == NULL) {
		mgmt__attach_info_rep__free_unpacked(info, NULL);
		return cli_fail(cli, -DER_NO_PERM, "%s: %s", path, strerror(errno));
	}
	fprintf(out, "name: %s\nprovider: %s\nrank_uris:\n", info->system, info->provider);
	for (i = 0; i < info->n_ranks; i++)
		fprintf(out, "- rank: %u\n  uri: %s\n", info->ranks[i]->rank, info->ranks[i]->uri);
	if (path != NULL)
		fclose(out);
	mgmt__attach_info_rep__free_unpacked(info, NULL);
	return 0;
}

static int
run_version(struct cli *cli)
{
	cli_version(cli, "DAOS Agent", "");
	return 0;
}

static const struct cli_opt global_opts[] = {
    {"config-path", 'o', "FILE", "configuration (default " CONF_DIR_DEFAULT "/daos_agent.yml)",
     false},
    {"runtime_dir", 's', "DIR", "directory of the socket", false},
    {"logfile", 'l', "FILE", "where log lines go", false},
    {"insecure", 'i', NULL, "run without certificates", false},
    {"debug", 'd', NULL, "log more", false},
    CLI_OPT_JSON_LOGGING,
    CLI_OPT_ALLOW_PROXY,
    {0},
};
static const struct cli_opt dump_opts[] = {
    {"output", 'o', "FILE", "write there instead of to standard output", false},
    {0},
};
static const struct cli_opt start_opts[] = {
    {"check", 0, NULL, "only check the configuration", false},
    {0},
};
static const struct cli_opt scan_opts[] = {TOPO_OPT_PROVIDER, {0}};
static const struct cli_cmd cmds[] = {
    {"start", NULL, "serve local clients (the default)", NULL, start_opts, NULL, run_start, 0, 0},
    {"dump-attachinfo", NULL, "print what clients are told about the system", NULL, dump_opts, NULL,
     run_dump, 0, 0},
    {"dump-topology", NULL, "cores and interfaces of each NUMA node", NULL, topo_dump_opts, NULL,
     topo_run_dump, 0, 0},
    {"net-scan", NULL, "interfaces and providers of this machine", NULL, scan_opts, NULL,
     topo_run_scan, 0, 0},
    {"version", NULL, "print the version", NULL, NULL, NULL, run_version, 0, 0},
    {0},
};
static const struct cli_tool tool = {
    .name = "daos_agent",
    .title = "DAOS Agent",
    .help = "Tells the clients of this node where the system is and signs who they are.",
    .opts = global_opts,
    .cmds = cmds,
    .default_cmd = "start",
};

int
main(int argc, char **argv)
{
	return cli_main(&tool, argc, argv);
}
