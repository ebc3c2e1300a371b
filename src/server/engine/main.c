/*
 * daos_engine: the process around one engine. Its options and what it writes to its status
 * descriptor are in engine.h.
 *
 * Signals are blocked before the first thread exists and taken by the main thread alone, which
 * otherwise only reads addresses from daos_server. What the engine's threads have to say to it
 * (stop, error) arrives as SIGTERM too, with a flag.
 */
#define LOG_FACILITY "engine"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/log_file.h"
#include "base/log_recent.h"
#include "proto/memory_defs.h"
#include "proto/mgmt_defs.h"
#include "server/engine/engine.h"
#include "server/engine/machine.h"
#include "store/crypt/crypt.h"
#include "store/dev/spread.h"

enum { URI_MAX = 64, BULK_MAX = 128, TARGETS_MAX = 1024 };
enum { STACKS_SHARE = 8 }; /* of the mappings; pools get three quarters */

struct options {
	struct engine_conf conf;
	struct net_conf net;
	const char *scm_path;
	const char *nvme_paths[BULK_MAX];
	bool nvme_detached[BULK_MAX];
	const char *nvme_roles;
	uint32_t nvme_nr;
	int cores[TARGETS_MAX];
	uint32_t core_nr;
	uint32_t engine_nr;
	uint32_t port;
	uint64_t memory_budget; /* 0: the default */
	const char *log_file;
	const char *log_mask;
	const char *uris[URI_MAX];
	int status_fd;
	int ms_fd;
	int key_fd;
	bool insecure;
	struct key_source key_source;
	struct master_keys master_keys;
	bool encrypt_fabric;
	bool help;
};

struct process {
	int status_fd;
	pthread_t main_thread;
	_Atomic bool failed;
	const struct options *options;
	time_t key_command_due_s; /* monotonic */
};

/* One line, one write: lines of several threads do not mix. */
static void __attribute__((format(printf, 2, 3)))
status(const struct process *p, const char *fmt, ...)
{
	char line[512];
	va_list ap;
	int len;

	if (p->status_fd < 0)
		return;
	va_start(ap, fmt);
	len = vsnprintf(line, sizeof(line) - 1, fmt, ap);
	va_end(ap);
	if (len < 0)
		return;
	if ((size_t)len > sizeof(line) - 2)
		len = (int)sizeof(line) - 2;
	line[len] = '\n';
	if (write(p->status_fd, line, (size_t)len + 1) < 0)
		log_warn("status descriptor: %s", strerror(errno));
}

static void
on_state(uint32_t state, uint32_t rank, void *arg)
{
	status(arg, "state %u %u", state, rank);
}

static void
on_system(const uint8_t *uuid, uint64_t features, void *arg)
{
	char text[UUID_STR_LEN];

	uuid_unparse_lower(uuid, text);
	status(arg, "system %s", text);
	status(arg, "features %" PRIu64, features);
}

static void
on_replicas(char *const *uris, size_t nr, void *arg)
{
	for (size_t i = 0; i < nr; i++)
		status(arg, "replica %zu %s", i, uris[i]);
}

static void
on_search(bool searching, void *arg)
{
	status(arg, "search %d", searching);
}

static void
on_missing(bool missing, void *arg)
{
	status(arg, "missing %d", missing);
}

static void
on_stop(bool force, void *arg)
{
	struct process *p = arg;

	log_note("asked to stop%s", force ? " at once" : "");
	status(p, "stop");
	if (force) /* nothing is lost: what was acknowledged is durable */
		_exit(0);
	pthread_kill(p->main_thread, SIGTERM);
}

static void
on_error(const char *text, void *arg)
{
	struct process *p = arg;

	status(p, "error %s", text);
	atomic_store(&p->failed, true);
	pthread_kill(p->main_thread, SIGTERM);
}

/* A command may ask a key server, so it runs less often than a file is read. */
static int
check_keys(char *error, void *arg)
{
	enum { AFTER_SUCCESS_S = 30, AFTER_FAILURE_S = 3 };
	struct process *p = arg;
	CLEANUP(master_keys_fini)
	struct master_keys keys = {.nr = 0};
	struct timespec now;
	int rc;

	clock_gettime(CLOCK_MONOTONIC, &now);
	if (p->options->key_source.command != NULL && now.tv_sec < p->key_command_due_s)
		return -DER_ALREADY;
	rc = master_keys_load(p->options->key_source, &keys, error);
	if (rc == 0)
		rc = keyring_check(p->options->scm_path, &keys, error);
	p->key_command_due_s = now.tv_sec + (rc == 0 ? AFTER_SUCCESS_S : AFTER_FAILURE_S);
	return rc;
}

static bool
neighbours_crowded(void)
{
	return machine_neighbours_crowded("");
}

/* --- options --- */

static struct options given = {
    .conf = {.system_name = "daos_server",
	     .target_nr = 1,
	     .rank = MGMT_RANK_NONE,
	     .first_core = -1,
	     .keep_copies = true},
    .engine_nr = 1,
    .port = 31316,
    .status_fd = -1,
    .ms_fd = -1,
    .key_fd = -1,
};

/* Says what is wrong with the options, and returns -1. */
static int __attribute__((format(printf, 1, 2))) refuse(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fputs("daos_engine: ", stderr);
	vfprintf(stderr, fmt, ap);
	fputc('\n', stderr);
	va_end(ap);
	return -1;
}

static int
take_nvme(const char *path)
{
	if (given.nvme_nr == BULK_MAX)
		return refuse("more than %d --nvme", BULK_MAX);
	given.nvme_paths[given.nvme_nr++] = path;
	return 0;
}

static int
take_detached(const char *name)
{
	int rc = take_nvme(name);

	if (rc == 0)
		given.nvme_detached[given.nvme_nr - 1] = true;
	return rc;
}

static int
take_uri(const char *uri)
{
	if (given.conf.ms_uri_nr == URI_MAX)
		return refuse("more than %d --ms", URI_MAX);
	given.uris[given.conf.ms_uri_nr++] = uri;
	return 0;
}

/* file NULL: a command. That is in the environment, because other users can read a command line. */
static int
take_key_source(const char *file)
{
	given.key_source = (struct key_source){
	    .file = file, .command = file == NULL ? getenv("DAOS_KEY_COMMAND") ?: "" : NULL};
	return 0;
}

static int
take_cores(const char *list)
{
	const char *text = list;
	char *end;

	given.conf.cores = given.cores;
	for (given.core_nr = 0; given.core_nr < TARGETS_MAX; text = end + 1) {
		unsigned long core = strtoul(text, &end, 10);

		if (end == text || core > 65535 || (*end != ',' && *end != '\0'))
			break;
		given.cores[given.core_nr++] = (int)core;
		if (*end == '\0')
			return 0;
	}
	return refuse("'%s' is not a list of cores", list);
}

/* Each row has one of the pointers. */
static const struct setting {
	const char *name, *value, *help; /* value NULL: it takes none */
	bool *flag;
	const char **text;
	int *sint;
	uint32_t *u32;
	uint64_t *u64;
	int64_t min, max; /* of those three */
	int (*take)(const char *text);
} settings[] = {
    {"name", "SYSTEM", "name of the system (daos_server)", .text = &given.conf.system_name},
    {"provider", "P", "fabric provider; default: chosen", .text = &given.net.provider},
    {"interface", "IF", "network interface; default: chosen", .text = &given.net.interface},
    {"port", "N", "first port; each target takes one more (31316)", .u32 = &given.port, .min = 1,
     .max = 65535},
    {"targets", "N", "targets (1)", .u32 = &given.conf.target_nr, .min = 1, .max = TARGETS_MAX},
    {"rank", "N", "wanted rank; default: any", .u32 = &given.conf.rank, .max = MGMT_RANK_NONE},
    {"scm", "DIR", "directory of metadata and small values", .text = &given.scm_path},
    {"scm-bytes", "N", "capacity offered; default: that of the file system",
     .u64 = &given.conf.scm_bytes, .max = INT64_MAX},
    {"nvme", "PATH", "directory or device of bulk data (repeatable)", .take = take_nvme},
    {"nvme-detached", "NAME", "in the place of one that is not to be opened",
     .take = take_detached},
    {"nvme-roles", "DIGITS", "for each, the sum of 1 (data), 2 (meta) and 4 (wal)",
     .text = &given.nvme_roles},
    {"roles-differ", NULL, "report that the configuration asks for others",
     .flag = &given.conf.roles_differ},
    {"log-drives", NULL, "the logs have block devices of their own",
     .flag = &given.conf.log_drives},
    {"log-write-bytes", "N", "report that their devices prefer such writes",
     .u32 = &given.conf.log_write_bytes, .max = UINT32_MAX},
    {"dir-in-memory", NULL, "report that a reboot would lose --scm",
     .flag = &given.conf.dir_in_memory},
    {"restored", NULL, "--scm was restored from the devices", .flag = &given.conf.restored},
    {"nvme-bytes", "N", "bulk capacity offered", .u64 = &given.conf.nvme_bytes, .max = INT64_MAX},
    {"nvme-discard", NULL, "give freed space back to its file system",
     .flag = &given.conf.nvme_discard},
    {"memory-bytes", "N", "its budget; default: a share of the memory", .u64 = &given.memory_budget,
     .max = INT64_MAX},
    {"engines", "N", "that share this machine's memory (1)", .u32 = &given.engine_nr, .min = 1,
     .max = UINT16_MAX},
    {"fault-domain", "/PATH", "where this rank is", .text = &given.conf.fault_domain},
    {"control-addr", "H:P", "its daos_server", .text = &given.conf.control_addr},
    {"ms", "URI", "a replica of the management service (repeatable)", .take = take_uri},
    {"bootstrap", NULL, "may form a new system", .flag = &given.conf.bootstrap},
    {"listed", NULL, "is preferred for a replica of that service", .flag = &given.conf.listed},
    {"key-fd", "FD", "where to read the system key", .sint = &given.key_fd, .max = INT_MAX},
    {"insecure", NULL, "instead: trust every sender", .flag = &given.insecure},
    {"encryption-key-file", "FILE", "the master keys of the storage", .take = take_key_source},
    {"encryption-key-command", NULL, "instead: $DAOS_KEY_COMMAND prints them",
     .take = take_key_source},
    {"encrypt-fabric", NULL, "use and accept only TLS between hosts",
     .flag = &given.encrypt_fabric},
    {"client-lease", "SECONDS", "until a silent client node loses its handles",
     .u32 = &given.conf.node_lease_s, .max = NODE_LEASE_MAX_S},
    {"replace", NULL, "empty storage takes the place of a lost rank", .flag = &given.conf.replace},
    {"rebuild-delay", "SECONDS", "until a rank that is down is rebuilt elsewhere",
     .u32 = &given.conf.rebuild_delay_s, .max = REBUILD_DELAY_MAX_S},
    {"first-core", "N", "pin targets from this core on", .sint = &given.conf.first_core,
     .max = 65535},
    {"cores", "N,N,...", "or each target to one of these", .take = take_cores},
    {"log-file", "FILE", "where to log", .text = &given.log_file},
    {"log-mask", "MASK", "what to log", .text = &given.log_mask},
    {"status-fd", "FD", "where to report", .sint = &given.status_fd, .max = INT_MAX},
    {"ms-fd", "FD", "where to read more URIs for --ms", .sint = &given.ms_fd, .max = INT_MAX},
    {"help", NULL, "show this help", .flag = &given.help},
};
enum { SETTING_NR = sizeof(settings) / sizeof(settings[0]) };

static void
usage(void)
{
	printf("usage: daos_engine --scm DIR [options]\n"
	       "Started by daos_server; serves one rank of a system.\n");
	for (const struct setting *s = settings; s < settings + SETTING_NR; s++)
		printf("  --%s %-*s %s\n", s->name, 24 - (int)strlen(s->name), s->value ?: "",
		       s->help);
}

static int
setting_take(const struct setting *s, const char *text)
{
	const int64_t nr = s->max != 0 ? uint_parse(text, s->min, s->max) : 0;

	if (nr < 0)
		return refuse("'%s' is not a valid number here", text);
	if (s->flag != NULL)
		*s->flag = true;
	if (s->text != NULL)
		*s->text = text;
	if (s->sint != NULL)
		*s->sint = (int)nr;
	if (s->u32 != NULL)
		*s->u32 = nr;
	if (s->u64 != NULL)
		*s->u64 = nr;
	return s->take != NULL ? s->take(text) : 0;
}

/* Fills `given`. 0 go on, 1 help was printed, -1 wrong. */
static int
options_parse(int argc, char **argv)
{
	struct option names[SETTING_NR + 1] = {0};
	struct options *o = &given;
	int found, idx;

	for (int i = 0; i < SETTING_NR;
	     i++) /* with equal values, getopt would accept an ambiguous name */
		names[i] =
		    (struct option){settings[i].name, settings[i].value != NULL, NULL, 256 + i};
	while ((found = getopt_long(argc, argv, "", names, &idx)) != -1) {
		if (found == '?' || setting_take(&settings[idx], optarg) != 0)
			return -1; /* the reason has been printed */
		if (o->help) {
			usage();
			return 1;
		}
	}
	o->conf.port = o->port;
	if (optind < argc)
		return refuse("unexpected argument '%s'", argv[optind]);
	if (o->scm_path == NULL)
		return refuse("--scm is required");
	if (o->insecure == (o->key_fd >= 0))
		return refuse("give either --key-fd or --insecure");
	if (o->insecure && o->encrypt_fabric)
		return refuse("--encrypt-fabric needs --key-fd");
	if (o->encrypt_fabric)
		keys_stay_out_of_dumps();
	if (o->port + o->conf.target_nr > 65535)
		return refuse("no room for %u targets above port %u", o->conf.target_nr,
			      o->conf.port);
	if (o->memory_budget != 0 &&
	    o->memory_budget < memory_budget_for(o->conf.target_nr, MEMORY_CACHES_LEAST))
		return refuse("--memory-bytes is too small for %u targets", o->conf.target_nr);
	if (o->conf.cores != NULL && o->core_nr != o->conf.target_nr)
		return refuse("--cores must name one core for each target");
	if (o->nvme_roles != NULL && (o->nvme_nr == 0 || strlen(o->nvme_roles) != o->nvme_nr ||
				      strspn(o->nvme_roles, "1234567") != o->nvme_nr))
		return refuse("--nvme-roles needs a digit from 1 to 7 for each --nvme");
	o->conf.ms_uris = o->uris;
	o->net.conn_max = net_conn_max_from_env();
	o->net.engine = true;
	o->net.auth_key = getenv("D_PROVIDER_AUTH_KEY"); /* other users can read a command line */
	return 0;
}

/* --- the process --- */

/* For the status page: trouble anywhere, and what the management service decides. */
static bool
is_event(const struct log_rec *rec)
{
	return rec->level <= LOG_LVL_WARN || strcmp(rec->facility, "mgmt") == 0;
}

static int
log_setup(const struct options *o)
{
	int rc;

	log_set_program("daos_engine");
	log_recent_keep(is_event);
	log_set_level(LOG_LVL_NOTE);
	if (o->log_mask != NULL) {
		rc = log_set_mask(o->log_mask);
		if (rc != 0)
			return rc;
	}
	rc = o->log_file != NULL ? log_file_open(o->log_file) : 0;
	if (rc != 0)
		return err_from_errno(rc);
	log_file_write_behind();
	return 0;
}

/* Whether what failed is an error of ours to be reported: prints, tells, counts. */
static bool
failed(struct process *p, int rc, const char *what, const char *which)
{
	if (rc == 0)
		return false;
	log_crit("%s %s: " ERR_F, what, which, ERR_P(rc));
	status(p, "error %s %s: %s (%d)", what, which, err_text(rc), rc);
	return true;
}

static bool
storage_failed(struct process *p, int rc, const char *path)
{
	if (rc == -DER_NOTSUPPORTED) /* a restart would not help */
		on_state(SYS_ST_ERRORED, MGMT_RANK_NONE, p);
	return failed(
	    p, rc,
	    rc == -DER_NOTSUPPORTED
		? "storage needs flock() and fsync() of directories; mount Lustre with the "
		  "option flock, or choose another file system than that of"
		: "cannot open storage",
	    path);
}

/* A device with I/O errors stays detached, and the engine serves with the others. */
static bool
bulk_failed(struct process *p, const struct options *o, struct dev_dir **ret_dir)
{
	const char *path = "";
	int rc = o->nvme_nr == 0 ? 0 : dev_spread_create(o->nvme_nr, o->conf.target_nr, ret_dir);

	if (rc == 0 && o->nvme_roles != NULL)
		dev_spread_set_roles(*ret_dir, o->nvme_roles);
	for (uint32_t i = 0; rc == 0 && i < o->nvme_nr; i++) {
		struct dev_dir *part = NULL;

		path = o->nvme_paths[i];
		rc = o->nvme_detached[i] ? -DER_IO : dev_dir_open_part(path, false, &part);
		if (rc == 0)
			dev_spread_attach(*ret_dir, i, part);
		if (rc == -DER_IO) {
			log_err("the engine starts without device %s", path);
			rc = 0;
		}
	}
	return storage_failed(p, rc, path);
}

static int
key_read(const struct options *o, struct net *net)
{
	struct mac_key key = {.expires_s = 0};

	if (o->insecure)
		return 0;
	if (read(o->key_fd, key.bytes, sizeof(key.bytes)) != sizeof(key.bytes))
		return -DER_INVAL;
	net_set_key(net, &key);
	return 0;
}

/* Before anything opens the storage for writing. Another start would fail in the same way. */
static bool
master_keys_failed(struct process *p, struct options *o)
{
	char err[CRYPT_ERR_LEN];

	o->conf.master_keys = &o->master_keys;
	if (master_keys_load(o->key_source, &o->master_keys, err) == 0 &&
	    keyring_check(o->scm_path, &o->master_keys, err) == 0)
		return false;
	log_crit("%s", err);
	on_state(SYS_ST_ERRORED, MGMT_RANK_NONE, p);
	status(p, "error %s", err);
	return true;
}

/* Hand the engine the addresses that arrive, until a signal does. Returns that signal. */
static int
follow_server(struct engine *engine, int ms_fd, const sigset_t *signals)
{
	struct pollfd fds[2] = {
	    {.fd = signalfd(-1, signals, SFD_CLOEXEC), .events = POLLIN},
	    {.fd = ms_fd, .events = POLLIN},
	};
	char uri[RPC_URI_MAX];
	size_t len = 0;
	int sig;

	while (fds[0].fd >= 0 && (fds[0].revents == 0 || fds[1].revents != 0)) {
		if (poll(fds, 2, -1) <= 0 || fds[1].revents == 0)
			continue;
		if (read(ms_fd, uri + len, 1) != 1)
			break;
		if (uri[len] == '\n') {
			uri[len] = '\0';
			engine_learn_uri(engine, uri);
			len = 0;
		} else if (len < sizeof(uri) - 1) {
			len++;
		}
	}
	sigwait(signals, &sig);
	close_fdp(&fds[0].fd);
	return sig;
}

static int
run(struct process *p, struct options *o, const sigset_t *signals)
{
	struct dev_dir *scm = NULL, *nvme = NULL;
	struct engine *engine = NULL;
	struct net *net = NULL;
	struct env env;
	char where[32];
	bool bad;
	int sig;

	env_init_real(&env);
	snprintf(where, sizeof(where), "%u", o->conf.port);
	bad = master_keys_failed(p, o) ||
	      failed(p, net_open_fabric(&o->net, &net), "cannot use network provider",
		     o->net.provider != NULL ? o->net.provider : "(default)") ||
	      failed(p, key_read(o, net), "cannot read the system key from", "--key-fd") ||
	      failed(p, o->encrypt_fabric ? net_encrypt(net) : 0, "cannot encrypt", "the fabric") ||
	      storage_failed(p, dev_dir_open_files(o->scm_path, &scm), o->scm_path) ||
	      bulk_failed(p, o, &nvme);
	if (!bad) {
		co_stacks_limit(machine_mappings_left() / STACKS_SHARE);
		o->conf.open_pool_max = machine_pool_max(o->conf.target_nr, o->memory_budget);
		if (o->memory_budget == 0)
			o->memory_budget = machine_memory_budget(o->engine_nr, o->conf.target_nr);
		o->conf.memory_bytes = o->memory_budget - memory_budget_for(o->conf.target_nr, 0);
		o->conf.env = &env;
		o->conf.net = net;
		o->conf.dir = scm;
		o->conf.dir_path = o->scm_path;
		o->conf.bulk_dir = nvme;
		o->conf.device_nr = o->nvme_nr;
		o->conf.device_paths = o->nvme_paths;
		o->conf.on_state = on_state;
		o->conf.on_system = on_system;
		o->conf.on_replicas = on_replicas;
		o->conf.on_search = on_search;
		o->conf.on_missing = on_missing;
		o->conf.on_stop = on_stop;
		o->conf.on_error = on_error;
		o->conf.check_keys = key_source_is_set(o->key_source) ? check_keys : NULL;
		o->conf.neighbours_crowded = neighbours_crowded;
		o->conf.cb_arg = p;
		bad = failed(p, engine_start(&o->conf, &engine), "cannot start the engine at port",
			     where);
	}
	master_keys_fini(&o->master_keys);
	if (!bad) {
		log_note("engine at %s, %u targets", engine_uri(engine), o->conf.target_nr);
		status(p, "uri %s", engine_uri(engine));
		status(p, "incarnation %" PRIu64, engine_incarnation(engine));
		while ((sig = follow_server(engine, o->ms_fd, signals)) == SIGHUP)
			log_file_reopen();
		log_note("stopping (%s)", strsignal(sig));
		engine_hand_over(engine);
		engine_stop(engine);
	}
	dev_dir_close(nvme);
	dev_dir_close(scm);
	if (net != NULL)
		net_close(net);
	return bad || atomic_load(&p->failed) ? 1 : 0;
}

/* Each target has a socket for each client; the usual soft limit is 1024. */
static void
descriptors_allow(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
}

int
main(int argc, char **argv)
{
	struct process p = {.status_fd = -1, .main_thread = pthread_self()};
	sigset_t signals;
	int rc;

	rc = options_parse(argc, argv);
	if (rc != 0)
		return rc > 0 ? 0 : 2;
	p.options = &given;
	p.status_fd = given.status_fd;
	if (p.status_fd >= 0)
		fcntl(p.status_fd, F_SETFD, FD_CLOEXEC);
	if (given.ms_fd >= 0)
		fcntl(given.ms_fd, F_SETFD, FD_CLOEXEC);
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &signals, NULL);
	signal(SIGPIPE, SIG_IGN);
	descriptors_allow();
	if (failed(&p, log_setup(&given), "cannot log to",
		   given.log_file != NULL ? given.log_file : given.log_mask))
		return 1;
	rc = run(&p, &given, &signals);
	log_note("ended with status %d", rc);
	return rc;
}
