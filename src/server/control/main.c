/* daos_server: reads its configuration, supervises the engines, serves the management API. */
#define LOG_FACILITY "control"
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/log_file.h"
#include "base/os/program_dir.h"
#include "base/release.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/cmdline/units.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/host.h"
#include "toolkit/control/http.h"
#include "net/rpc/rpc.h"
#include "server/control/api/api.h"
#include "toolkit/control/certgen.h"
#include "server/control/certs/identity.h"
#include "server/control/listen.h"
#include "server/control/monitor/monitor.h"
#include "server/control/recovery/levels.h"
#include "server/control/peers.h"
#include "server/control/pinning.h"
#include "server/control/recovery/commands.h"
#include "server/control/recovery/recover.h"
#include "server/control/config/server_conf.h"
#include "server/control/storage/commands.h"
#include "server/control/storage/keys.h"
#include "server/control/storage/restore.h"
#include "server/control/supervise.h"
#include "server/topo/topo.h"

enum { SELF_CALL_MS = 5000 };

struct server {
	struct server_conf *conf;
	struct listeners listeners;
	struct net *net; /* NULL without engines */
	struct peers *peers;
	struct sup *sup;
	struct api *api;
	struct monitor *monitor; /* NULL without a telemetry port */
	int signal_fd;
	char engine_path[PATH_MAX];
	char err[CONF_ERR_LEN];
};

static void
log_to_syslog(void *ctx, const struct log_rec *rec)
{
	static const int prio[] = {
	    [LOG_LVL_NONE] = LOG_DEBUG,   [LOG_LVL_CRIT] = LOG_CRIT,   [LOG_LVL_ERR] = LOG_ERR,
	    [LOG_LVL_WARN] = LOG_WARNING, [LOG_LVL_NOTE] = LOG_NOTICE, [LOG_LVL_INFO] = LOG_INFO,
	    [LOG_LVL_DEBUG] = LOG_DEBUG,
	};

	syslog(LOG_DAEMON | prio[rec->level], "%s: %.*s", rec->facility, (int)rec->text_len,
	       rec->text);
}

static int
start_logging(struct server *s, bool debug, bool to_syslog)
{
	int rc;

	log_set_level(LOG_LVL_NOTE);
	if (s->conf->control_log_mask != NULL && log_set_mask(s->conf->control_log_mask) != 0)
		return conf_bad(s->err, s->conf->file, "control_log_mask",
				"'%.64s' is not a log level (CRIT, ERR, WARN, NOTE, INFO, DEBUG)",
				s->conf->control_log_mask);
	if (debug)
		log_set_level(LOG_LVL_DEBUG);
	if (to_syslog) {
		log_set_sink(log_to_syslog, NULL);
		return 0;
	}
	rc = s->conf->control_log_file != NULL ? log_file_open(s->conf->control_log_file) : 0;
	if (rc != 0) {
		conf_bad(s->err, s->conf->file, "control_log_file", "%s: %s",
			 s->conf->control_log_file, strerror(-rc));
		return -DER_NO_PERM;
	}
	log_file_write_behind();
	return 0;
}

/* daos_engine stands beside daos_server. */
static int
find_engine(struct server *s)
{
	char path[PATH_MAX];
	const char *dir = program_dir(path);

	if (dir == NULL ||
	    snprintf(s->engine_path, sizeof(s->engine_path), "%s/daos_engine", dir) >=
		(int)sizeof(s->engine_path) ||
	    access(s->engine_path, X_OK) != 0) {
		snprintf(s->err, sizeof(s->err), "cannot find daos_engine beside daos_server (%s)",
			 s->engine_path);
		return -DER_NONEXIST;
	}
	return 0;
}

static void
on_died(uint32_t rank, uint64_t incarnation, void *arg)
{
	const struct server *s = arg;

	api_rank_died(s->api, rank, incarnation);
}

/* Call this server as the others would, so that whatever they would refuse is found here. */
static int
certs_try(struct server *s)
{
	struct http_answer a = {.host = s->listeners.control_addr};

	if (s->conf->identity == NULL)
		return 0;
	http_call(&a, 1, *s->conf->port, "server-engines", NULL, SELF_CALL_MS);
	json_decref(a.response);
	if (a.rc != -DER_BAD_CERT && a.rc != -DER_NO_PERM && a.rc != -DER_PROTO)
		return 0;
	snprintf(s->err, sizeof(s->err),
		 "%.150s: other programs would refuse this certificate: %.300s",
		 s->conf->transport_config->cert, a.err);
	return -DER_BAD_CERT;
}

static void
certs_reload(struct server *s)
{
	const struct server_conf *conf = s->conf;
	int rc = identity_reload(conf->identity, conf->transport_config, conf->name, s->err);

	if (rc > 0 && certs_try(s) != 0) {
		identity_revert(conf->identity);
		rc = -DER_BAD_CERT;
	}
	if (rc < 0)
		log_err("the server keeps its old certificates: %s", s->err);
	else if (rc > 0)
		log_note("certificates reloaded");
	s->err[0] = '\0';
}

static bool
on_signal(void *arg)
{
	struct server *s = arg;

	if (host_signal_stops(s->signal_fd))
		return true;
	log_file_reopen();
	sup_reopen_logs(s->sup);
	if (s->conf->identity != NULL)
		certs_reload(s);
	api_reload(s->api);
	return false;
}

/* True: the server is to stop. */
static bool
pause_briefly(void *arg)
{
	struct server *s = arg;

	return poll(&(struct pollfd){.fd = s->signal_fd, .events = POLLIN}, 1, 500) > 0 &&
	       on_signal(s);
}

/* Everything that can be wrong with the network is found before storage is formatted. A formatted
 * engine tries again by itself, because its last process may still be ending. */
static int
open_network(struct server *s)
{
	const struct server_conf *conf = s->conf;
	int rc = listen_for_api(s->conf, &s->listeners, s->err);

	for (uint32_t i = 0; rc == 0 && i < conf->engines_count; i++)
		if (!storage_formatted(conf->engines[i].scm_dir))
			rc = listen_try_engine(conf, i, s->err);
	if (rc == 0 && conf->engines_count > 0) {
		struct net_conf nc = server_conf_net(&conf->engines[0]);

		rc = net_open_fabric(&nc, &s->net);
		if (rc != 0)
			listen_try_engine(conf, 0, s->err);
		else if (conf->identity != NULL)
			net_set_key(s->net, &conf->identity->system_key);
	}
	if (rc == 0 && s->net != NULL && server_conf_encrypts(conf, conf->engines[0].provider)) {
		keys_stay_out_of_dumps();
		rc = net_encrypt(s->net);
		if (rc != 0)
			snprintf(s->err, CONF_ERR_LEN,
				 "the fabric cannot be encrypted; install GnuTLS 3.7 or later");
	}
	return rc;
}

static int
serve(struct server *s, bool auto_format)
{
	struct sup_conf sc = {
	    .conf = s->conf,
	    .engine_path = s->engine_path,
	    .control_addr = s->listeners.control_addr,
	    .auto_format = auto_format,
	    .on_died = on_died,
	    .on_signal = on_signal,
	    .cb_arg = s,
	};
	struct api_conf ac = {
	    .conf = s->conf,
	    .net = s->net,
	    .listeners = &s->listeners,
	    .control_addr = s->listeners.control_addr,
	};
	const char *warning;
	int rc = peers_create(s->conf, &s->peers);

	pinning_plan(s->conf);
	listen_check_subnets(s->conf);
	sc.peers = ac.peers = s->peers;
	if (rc == 0)
		rc = sup_create(&sc, &s->sup);
	ac.sup = s->sup;
	if (rc == 0)
		rc = api_start(&ac, &s->api);
	if (rc == 0)
		rc = certs_try(s);
	if (rc == 0)
		rc = monitor_start(s->api, &s->monitor, s->err);
	if (rc != 0)
		return rc;
	log_note("daos_server " RELEASE_NAME " serves %s, %u engines", ac.control_addr,
		 sup_engine_nr(s->sup));
	if (s->conf->identity == NULL)
		log_warn(CONF_INSECURE_WARNING);
	for (uint32_t i = 0; (warning = conf_warning(s->conf->file, i)) != NULL; i++)
		log_warn("%s", warning);
	host_notify_ready();
	rc = recover_resume(s->conf, pause_briefly, s, s->err);
	if (rc == 0)
		rc = sup_run(s->sup, s->signal_fd);
	else if (rc == -DER_CANCELED)
		rc = 0;
	log_note("daos_server ends");
	return rc;
}

static void
server_fini(struct server *s)
{
	monitor_stop(s->monitor);
	api_stop(s->api);
	peers_destroy(s->peers);
	sup_destroy(s->sup);
	net_close(s->net);
	identity_free(s->conf->identity);
	conf_free(s->conf->file);
}

static int
conf_read(struct cli *cli, struct server *s)
{
	const char *path = cli_value(cli, "config");
	struct server_overrides over = {
	    .insecure = cli_flag(cli, "insecure"),
	    .mount = !cli_flag(cli, "check"),
	    .name = cli_value(cli, "group"),
	    .scm_mount = cli_value(cli, "storage"),
	};
	uint32_t port = 0, targets = 0, first_core = 0;
	int rc;

	if ((rc = cli_number(cli, "port", 1, 65535, &port)) != 0 ||
	    (rc = cli_number(cli, "targets", 1, SERVER_TARGET_MAX, &targets)) != 0 ||
	    (rc = cli_number(cli, "firstcore", 0, INT32_MAX, &first_core)) != 0)
		return rc;
	if (over.name != NULL && !conf_system_name_ok(over.name))
		return cli_fail(cli, -DER_INVAL, "--group: '%s' is not a system name", over.name);
	over.port = port;
	over.targets = targets;
	over.first_core = cli_value(cli, "firstcore") != NULL ? &first_core : NULL;
	rc = server_conf_load(path != NULL ? path : CONF_DIR_DEFAULT "/daos_server.yml", &over,
			      &s->conf, s->err);
	return rc != 0 ? cli_fail(cli, rc, "%s", s->err) : 0;
}

/* The log is silent during the start, so it could not name the limit when a descriptor is refused.
 */
static int
file_limit_check(struct cli *cli, const struct server_conf *conf)
{
	enum { FILES_MIN = 64, FILES_PER_ENGINE = 4 };
	unsigned int least = FILES_MIN + FILES_PER_ENGINE * conf->engines_count;
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= least)
		return 0;
	return cli_fail(
	    cli, -DER_NOMEM,
	    "this process may have only %llu open files, and needs at least %u; raise the "
	    "limit with 'ulimit -n NUMBER', or with LimitNOFILE= in a systemd unit",
	    (unsigned long long)limit.rlim_cur, least);
}

/* What a start would find wrong without changing the storage or using the network. */
static int
start_check(struct cli *cli, struct server *s)
{
	int rc;

	log_set_level(LOG_LVL_NONE);
	rc = find_engine(s);
	if (rc == 0 && s->conf->transport_config != NULL)
		rc = identity_load(s->conf->transport_config, s->conf->name, &s->conf->identity,
				   s->err);
	if (rc == 0)
		rc = keys_check(s->conf, s->err);
	(void)restore_all(s->conf, true);
	if (rc == 0)
		rc = restore_check_complete(s->conf, s->err);
	if (rc == 0)
		rc = storage_attach_check(s->conf, s->err);
	if (rc == 0)
		rc = levels_check_restart(s->conf, s->err);
	if (rc == 0)
		pinning_plan(s->conf); /* for its warnings */
	listen_check_subnets(s->conf);
	for (uint32_t i = 0; rc == 0 && conf_warning(s->conf->file, i) != NULL; i++)
		fprintf(stderr, "WARNING: daos_server: %s\n", conf_warning(s->conf->file, i));
	if (rc != 0)
		cli_fail(cli, rc, "%s", s->err);
	else
		fprintf(cli_out(cli), "The configuration is valid.\n");
	identity_free(s->conf->identity);
	conf_free(s->conf->file);
	return rc;
}

static int
run_start(struct cli *cli)
{
	struct server s = {0};
	sigset_t set;
	int rc;

	if (cli_flag(cli, "ignore-config"))
		return cli_fail(
		    cli, -DER_INVAL,
		    "--ignore-config: only the configuration says which engines to start");
	rc = conf_read(cli, &s);
	if (rc != 0)
		return rc;
	s.err[0] = '\0';
	if (cli_flag(cli, "check"))
		return start_check(cli, &s);
	rc = file_limit_check(cli, s.conf);
	if (rc != 0) {
		conf_free(s.conf->file);
		return rc;
	}
	/* before any thread exists, so that all of them inherit it */
	s.signal_fd = host_signals_open();
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	log_set_level(cli_flag(cli, "debug") ? LOG_LVL_DEBUG
					     : LOG_LVL_NONE); /* s.err says it all */
	if (restore_all(s.conf, false)) { /* the restored files decide what the tiers mean */
		conf_free(s.conf->file);
		rc = conf_read(cli, &s);
		if (rc != 0)
			return rc;
		(void)restore_all(s.conf, true);
	}
	http_use_certs(s.conf->transport_config);
	rc = find_engine(&s);
	if (rc == 0 && s.conf->transport_config != NULL)
		rc =
		    identity_load(s.conf->transport_config, s.conf->name, &s.conf->identity, s.err);
	if (rc == 0)
		rc = storage_attach(s.conf, s.err);
	if (rc == 0)
		rc = restore_check_complete(s.conf, s.err);
	if (rc == 0)
		rc = open_network(&s);
	if (rc == 0)
		rc = start_logging(&s, cli_flag(cli, "debug"), cli_flag(cli, "syslog"));
	if (rc == 0)
		rc = serve(&s, cli_flag(cli, "auto-format"));
	if (rc != 0)
		cli_fail(cli, rc, "%s", s.err[0] != '\0' ? s.err : "out of memory");
	server_fini(&s);
	return rc;
}

static json_t *
names_of(const struct cli *cli, const char *opt)
{
	json_t *names = json_array();

	for (uint32_t i = 0; cli_value_nth(cli, opt, i) != NULL; i++)
		json_array_append_new(names, cli_json_text(cli_value_nth(cli, opt, i)));
	return names;
}

static int
run_generate_certs(struct cli *cli)
{
	json_auto_t *agents = names_of(cli, "agent"), *admins = names_of(cli, "admin");
	const char *dir = cli_value(cli, "dir");
	struct certgen_conf conf = {
	    .dir = dir != NULL ? dir : CERTS_DIR_DEFAULT,
	    .now_s = time(NULL),
	    .renew = cli_flag(cli, "renew"),
	    .agents = agents,
	    .admins = admins,
	};
	char err[CONF_ERR_LEN];
	uint32_t days = CERTGEN_DAYS_DEFAULT;
	json_t *report, *row;
	int width = 0;
	size_t i;
	int rc = cli_number(cli, "days", 1, CERTGEN_DAYS_MAX, &days);

	if (rc != 0)
		return rc;
	conf.days = days;
	report = json_array();
	rc = certgen_run(&conf, report, err);
	if (rc != 0) {
		json_decref(report);
		return cli_fail(cli, rc, "%s", err);
	}
	json_array_foreach (report, i, row)
		width = MAX(width, (int)strlen(json_str(row, "file")));
	fprintf(cli_out(cli), "Certificates in %s:\n%-*s Expires    State\n%-*s -------    -----\n",
		conf.dir, width, "File", width, "----");
	json_array_foreach (report, i, row)
		fprintf(cli_out(cli), "%-*s %s %s\n", width, json_str(row, "file"),
			json_str(row, "expires"),
			json_is_true(json_object_get(row, "issued")) ? "new" : "kept");
	cli_respond(cli, report);
	return 0;
}

static int
run_support(struct cli *cli)
{
	return cli_fail(
	    cli, -DER_NOTSUPPORTED,
	    "collect the logs of this server with 'dmg -l localhost support collect-log'");
}

static int
run_version(struct cli *cli)
{
	cli_version(cli, "DAOS Control Server", "");
	return 0;
}

static const struct cli_opt global_opts[] = {
    {"debug", 'b', NULL, "log more", false},
    {"syslog", 0, NULL, "log to the system's log", false},
    CLI_OPT_JSON_LOGGING,
    CLI_OPT_ALLOW_PROXY,
    {0},
};
static const struct cli_opt start_opts[] = {
    {"config", 'o', "FILE", "configuration (default " CONF_DIR_DEFAULT "/daos_server.yml)", false},
    {"ignore-config", 0, NULL, "refused: the engines are named there", false},
    {"port", 'p', "PORT", "of the management API", false},
    {"targets", 't', "N", "targets of each engine", false},
    {"firstcore", 'f', "N", "first core of each engine", false},
    {"group", 'g', "NAME", "name of the system", false},
    {"storage", 's', "DIR", "directory of the SCM tier, with a single engine", false},
    {.name = "socket_dir",
     .letter = 'd',
     .value = "DIR",
     .help = "directory of the engines' sockets",
     .no_effect = "engines have no sockets"},
    {.name = "modules",
     .letter = 'm',
     .value = "NAMES",
     .help = "modules of the engines",
     .no_effect = "engines are one program"},
    {.name = "xshelpernr",
     .letter = 'x',
     .value = "N",
     .help = "helper threads of the engines",
     .no_effect = "engines have no helper threads"},
    {"check", 0, NULL, "check the configuration, certificates and keys, and start nothing", false},
    {"insecure", 'i', NULL, "run without certificates", false},
    {"auto-format", 0, NULL, "format storage that is not formatted, without waiting for dmg",
     false},
    {0},
};
static const struct cli_opt certs_opts[] = {
    {"dir", 0, "DIR", "where they are kept (default " CERTS_DIR_DEFAULT ")", false},
    {"days", 0, "N", "how long new certificates are valid (default 1095)", false},
    {"renew", 0, NULL, "issue all again, for the same keys", false},
    {"agent", 0, "NAME", "also make a key for one client node or image", true},
    {"admin", 0, "NAME", "also make a key for one administrator", true},
    {0},
};
static const struct cli_opt scan_opts[] = {
    TOPO_OPT_PROVIDER,
    {.name = "config",
     .letter = 'o',
     .value = "FILE",
     .help = "configuration",
     .no_effect = "the scan shows all that the machine has"},
    {"ignore-config", 0, NULL, "read no configuration, as always", false},
    {0},
};
static const struct cli_cmd network_cmds[] = {
    {"scan", NULL, "interfaces and providers of this machine", NULL, scan_opts, NULL, topo_run_scan,
     0, 0},
    {0},
};
static const struct cli_cmd cmds[] = {
    {"config", "cfg", "write a configuration", NULL, NULL, storage_config_cmds, NULL, 0, 0},
    {"dump-topology", NULL, "cores and interfaces of each NUMA node", NULL, topo_dump_opts, NULL,
     topo_run_dump, 0, 0},
    {"generate-certs", NULL, "create or renew the certificates of a system", NULL, certs_opts, NULL,
     run_generate_certs, 0, 0},
    {"ms", NULL, "recover the management service", NULL, NULL, recovery_cmds, NULL, 0, 0},
    {"network", NULL, "the network of this machine", NULL, NULL, network_cmds, NULL, 0, 0},
    {"nvme", NULL, "the SSDs of this machine", NULL, NULL, storage_nvme_cmds, NULL, 0, 0},
    {"scm", NULL, "the persistent memory of this machine", NULL, NULL, storage_scm_cmds, NULL, 0,
     0},
    {"start", NULL, "start and supervise the engines of this server", NULL, start_opts, NULL,
     run_start, 0, 0},
    {"support", NULL, "refused: dmg collects the logs", "...", NULL, NULL, run_support, 0, 32,
     "The options of DAOS are accepted."},
    {"version", NULL, "print the version", NULL, NULL, NULL, run_version, 0, 0},
    {0},
};
static const struct cli_tool tool = {
    .name = "daos_server",
    .title = "DAOS Control Server",
    .help = "Formats storage, starts and supervises engines, serves the management API.",
    .opts = global_opts,
    .cmds = cmds,
};

int
main(int argc, char **argv)
{
	int status = cli_main(&tool, argc, argv);

	if (!api_restart_asked())
		return status;
	/* By the path that started it, where a later release may be installed now. The process id
	 * stays, so a service manager notices nothing. */
	execv((const char *)getauxval(AT_EXECFN), argv); /* NOLINT(performance-no-int-to-ptr) */
	perror("ERROR: daos_server: cannot restart");
	return 1;
}
