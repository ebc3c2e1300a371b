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
on_system(const uint8_t *uuid, void *arg)
{
	char text[UUID_STR_LEN];

	uuid_unparse_lower(uuid, text);
	status(arg, "system %s", text);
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

enum option_id {
	OPT_NAME = 256,
	OPT_PROVIDER,
	OPT_IF,
	OPT_PORT,
	OPT_TARGETS,
	OPT_RANK,
	OPT_SCM,
	OPT_SCM_BYTES,
	OPT_NVME,
	OPT_NVME_DETACHED,
	OPT_NVME_ROLES,
	OPT_ROLES_DIFFER,
	OPT_LOG_DRIVES,
	OPT_LOG_WRITE_BYTES,
	OPT_DIR_IN_MEMORY,
	OPT_RESTORED,
	OPT_NVME_BYTES,
	OPT_NVME_DISCARD,
	OPT_MEMORY_BYTES,
	OPT_ENGINES,
	OPT_FAULT_DOMAIN,
	OPT_CONTROL_ADDR,
	OPT_MS,
	OPT_BOOTSTRAP,
	OPT_LISTED,
	OPT_INSECURE,
	OPT_ENCRYPT_FABRIC,
	OPT_CLIENT_LEASE,
	OPT_REPLACE,
	OPT_REBUILD_DELAY,
	OPT_FIRST_CORE,
	OPT_CORES,
	OPT_LOG_FILE,
	OPT_LOG_MASK,
	OPT_STATUS_FD,
	OPT_MS_FD,
	OPT_KEY_FD,
	OPT_KEY_FILE,
	OPT_KEY_COMMAND,
	OPT_HELP,
};

static const struct option long_options[] = {
    {"name", required_argument, NULL, OPT_NAME},
    {"provider", required_argument, NULL, OPT_PROVIDER},
    {"interface", required_argument, NULL, OPT_IF},
    {"port", required_argument, NULL, OPT_PORT},
    {"targets", required_argument, NULL, OPT_TARGETS},
    {"rank", required_argument, NULL, OPT_RANK},
    {"scm", required_argument, NULL, OPT_SCM},
    {"scm-bytes", required_argument, NULL, OPT_SCM_BYTES},
    {"nvme", required_argument, NULL, OPT_NVME},
    {"nvme-detached", required_argument, NULL, OPT_NVME_DETACHED},
    {"nvme-roles", required_argument, NULL, OPT_NVME_ROLES},
    {"roles-differ", no_argument, NULL, OPT_ROLES_DIFFER},
    {"log-drives", no_argument, NULL, OPT_LOG_DRIVES},
    {"log-write-bytes", required_argument, NULL, OPT_LOG_WRITE_BYTES},
    {"dir-in-memory", no_argument, NULL, OPT_DIR_IN_MEMORY},
    {"restored", no_argument, NULL, OPT_RESTORED},
    {"nvme-bytes", required_argument, NULL, OPT_NVME_BYTES},
    {"nvme-discard", no_argument, NULL, OPT_NVME_DISCARD},
    {"memory-bytes", required_argument, NULL, OPT_MEMORY_BYTES},
    {"engines", required_argument, NULL, OPT_ENGINES},
    {"fault-domain", required_argument, NULL, OPT_FAULT_DOMAIN},
    {"control-addr", required_argument, NULL, OPT_CONTROL_ADDR},
    {"ms", required_argument, NULL, OPT_MS},
    {"bootstrap", no_argument, NULL, OPT_BOOTSTRAP},
    {"listed", no_argument, NULL, OPT_LISTED},
    {"insecure", no_argument, NULL, OPT_INSECURE},
    {"encrypt-fabric", no_argument, NULL, OPT_ENCRYPT_FABRIC},
    {"client-lease", required_argument, NULL, OPT_CLIENT_LEASE},
    {"replace", no_argument, NULL, OPT_REPLACE},
    {"rebuild-delay", required_argument, NULL, OPT_REBUILD_DELAY},
    {"first-core", required_argument, NULL, OPT_FIRST_CORE},
    {"cores", required_argument, NULL, OPT_CORES},
    {"log-file", required_argument, NULL, OPT_LOG_FILE},
    {"log-mask", required_argument, NULL, OPT_LOG_MASK},
    {"status-fd", required_argument, NULL, OPT_STATUS_FD},
    {"ms-fd", required_argument, NULL, OPT_MS_FD},
    {"key-fd", required_argument, NULL, OPT_KEY_FD},
    {"encryption-key-file", required_argument, NULL, OPT_KEY_FILE},
    {"encryption-key-command", no_argument, NULL, OPT_KEY_COMMAND},
    {"help", no_argument, NULL, OPT_HELP},
    {NULL, 0, NULL, 0},
};

static void
usage(FILE *f)
{
	fprintf(f, "usage: daos_engine --scm DIR [options]\n"
		   "Started by daos_server; serves one rank of a system.\n"
		   "  --name SYSTEM          name of the system (daos_server)\n"
		   "  --provider P           fabric provider; default: chosen\n"
		   "  --interface IF         network interface; default: chosen\n"
		   "  --port N               first port; each target takes one more (31316)\n"
		   "  --targets N            targets (1)\n"
		   "  --rank N               wanted rank; default: any\n"
		   "  --scm DIR              directory of metadata and small values\n"
		   "  --scm-bytes N          capacity offered; default: that of the file system\n"
		   "  --nvme PATH            directory or device of bulk data (repeatable)\n"
		   "  --nvme-detached NAME   in the place of one that is not to be opened\n"
		   "  --nvme-roles DIGITS    for each, the sum of 1 (data), 2 (meta) and 4 (wal)\n"
		   "  --roles-differ         report that the configuration asks for others\n"
		   "  --log-drives           the logs have block devices of their own\n"
		   "  --log-write-bytes N    report that their devices prefer such writes\n"
		   "  --dir-in-memory        report that a reboot would lose --scm\n"
		   "  --restored             --scm was restored from the devices\n"
		   "  --nvme-bytes N\n"
		   "  --nvme-discard         give freed space back to its file system\n"
		   "  --memory-bytes N       its budget; default: a share of the memory\n"
		   "  --engines N            that share this machine's memory (1)\n"
		   "  --fault-domain /PATH   where this rank is\n"
		   "  --control-addr H:P     its daos_server\n"
		   "  --ms URI               a replica of the management service (repeatable)\n"
		   "  --bootstrap            may form a new system\n"
		   "  --listed               is preferred for a replica of that service\n"
		   "  --key-fd FD            where to read the system key\n"
		   "  --insecure             instead: trust every sender\n"
		   "  --encryption-key-file FILE  the master keys of the storage\n"
		   "  --encryption-key-command    instead: $DAOS_KEY_COMMAND prints them\n"
		   "  --encrypt-fabric       use and accept only TLS between hosts\n"
		   "  --client-lease SECONDS until a silent client node loses its handles\n"
		   "  --replace              empty storage takes the place of a lost rank\n"
		   "  --rebuild-delay SECONDS until a rank that is down is rebuilt elsewhere\n"
		   "  --first-core N         pin targets from this core on\n"
		   "  --cores N,N,...        or each target to one of these\n"
		   "  --log-file FILE        --log-mask MASK\n"
		   "  --status-fd FD         where to report\n"
		   "  --ms-fd FD             where to read more URIs for --ms\n");
}

static bool
number(const char *text, uint64_t max, uint64_t *ret_v)
{
	char *end;
	unsigned long long v;

	errno = 0;
	v = strtoull(text, &end, 10);
	if (errno != 0 || end == text || *end != '\0' || text[0] == '-' || v > max)
		return false;
	*ret_v = v;
	return true;
}

/* False: wrong, and said so. */
static bool
option_number(int id, const char *text, struct options *o)
{
	uint64_t v = 0;
	bool ok = false;

	switch (id) {
	case OPT_PORT:
		ok = number(text, 65535, &v) && v > 0;
		o->conf.port = (uint16_t)v;
		break;
	case OPT_TARGETS:
		ok = number(text, TARGETS_MAX, &v) && v > 0;
		o->conf.target_nr = (uint32_t)v;
		break;
	case OPT_RANK:
		ok = number(text, MGMT_RANK_NONE, &v);
		o->conf.rank = (uint32_t)v;
		break;
	case OPT_SCM_BYTES:
		ok = number(text, UINT64_MAX, &o->conf.scm_bytes);
		break;
	case OPT_NVME_BYTES:
		ok = number(text, UINT64_MAX, &o->conf.nvme_bytes);
		break;
	case OPT_LOG_WRITE_BYTES:
		ok = number(text, UINT32_MAX, &v);
		o->conf.log_write_bytes = (uint32_t)v;
		break;
	case OPT_MEMORY_BYTES:
		ok = number(text, UINT64_MAX, &o->memory_budget);
		break;
	case OPT_ENGINES:
		ok = number(text, UINT16_MAX, &v) && v > 0;
		o->engine_nr = (uint32_t)v;
		break;
	case OPT_CLIENT_LEASE:
		ok = number(text, NODE_LEASE_MAX_S, &v);
		o->conf.node_lease_s = (uint32_t)v;
		break;
	case OPT_REBUILD_DELAY:
		ok = number(text, REBUILD_DELAY_MAX_S, &v);
		o->conf.rebuild_delay_s = (uint32_t)v;
		break;
	case OPT_FIRST_CORE:
		ok = number(text, 65535, &v);
		o->conf.first_core = (int)v;
		break;
	case OPT_STATUS_FD:
		ok = number(text, INT_MAX, &v);
		o->status_fd = (int)v;
		break;
	case OPT_MS_FD:
		ok = number(text, INT_MAX, &v);
		o->ms_fd = (int)v;
		break;
	case OPT_KEY_FD:
		ok = number(text, INT_MAX, &v);
		o->key_fd = (int)v;
		break;
	}
	if (!ok)
		fprintf(stderr, "daos_engine: '%s' is not a valid number here\n", text);
	return ok;
}

static bool
option_cores(const char *list, struct options *o)
{
	const char *text = list;
	char *end;

	o->conf.cores = o->cores;
	for (o->core_nr = 0; o->core_nr < TARGETS_MAX; text = end + 1) {
		unsigned long core = strtoul(text, &end, 10);

		if (end == text || core > 65535 || (*end != ',' && *end != '\0'))
			break;
		o->cores[o->core_nr++] = (int)core;
		if (*end == '\0')
			return true;
	}
	fprintf(stderr, "daos_engine: '%s' is not a list of cores\n", list);
	return false;
}

static bool
option_set(int id, const char *text, struct options *o)
{
	switch (id) {
	case OPT_NAME:
		o->conf.system_name = text;
		return true;
	case OPT_PROVIDER:
		o->net.provider = text;
		return true;
	case OPT_IF:
		o->net.interface = text;
		return true;
	case OPT_SCM:
		o->scm_path = text;
		return true;
	case OPT_NVME:
	case OPT_NVME_DETACHED:
		if (o->nvme_nr == BULK_MAX) {
			fprintf(stderr, "daos_engine: more than %d --nvme\n", BULK_MAX);
			return false;
		}
		o->nvme_detached[o->nvme_nr] = id == OPT_NVME_DETACHED;
		o->nvme_paths[o->nvme_nr++] = text;
		return true;
	case OPT_NVME_ROLES:
		o->nvme_roles = text;
		return true;
	case OPT_ROLES_DIFFER:
		o->conf.roles_differ = true;
		return true;
	case OPT_LOG_DRIVES:
		o->conf.log_drives = true;
		return true;
	case OPT_DIR_IN_MEMORY:
		o->conf.dir_in_memory = true;
		return true;
	case OPT_RESTORED:
		o->conf.restored = true;
		return true;
	case OPT_CORES:
		return option_cores(text, o);
	case OPT_NVME_DISCARD:
		o->conf.nvme_discard = true;
		return true;
	case OPT_FAULT_DOMAIN:
		o->conf.fault_domain = text;
		return true;
	case OPT_CONTROL_ADDR:
		o->conf.control_addr = text;
		return true;
	case OPT_MS:
		if (o->conf.ms_uri_nr == URI_MAX) {
			fprintf(stderr, "daos_engine: more than %d --ms\n", URI_MAX);
			return false;
		}
		o->uris[o->conf.ms_uri_nr++] = text;
		return true;
	case OPT_LISTED:
		o->conf.listed = true;
		return true;
	case OPT_BOOTSTRAP:
		o->conf.bootstrap = true;
		return true;
	case OPT_REPLACE:
		o->conf.replace = true;
		return true;
	case OPT_INSECURE:
		o->insecure = true;
		return true;
	case OPT_KEY_FILE:
		o->key_source = (struct key_source){.file = text};
		return true;
	case OPT_KEY_COMMAND:
		text = getenv("DAOS_KEY_COMMAND"); /* other users can read a command line */
		o->key_source = (struct key_source){.command = text != NULL ? text : ""};
		return true;
	case OPT_ENCRYPT_FABRIC:
		o->encrypt_fabric = true;
		return true;
	case OPT_LOG_FILE:
		o->log_file = text;
		return true;
	case OPT_LOG_MASK:
		o->log_mask = text;
		return true;
	case '?':
		return false; /* getopt has said why */
	default:
		return option_number(id, text, o);
	}
}

/* 0 go on, 1 help was printed, -1 wrong. */
static int
options_parse(int argc, char **argv, struct options *o)
{
	int id;

	*o = (struct options){
	    .engine_nr = 1,
	    .conf =
		{
		    .system_name = "daos_server",
		    .port = 31316,
		    .target_nr = 1,
		    .rank = MGMT_RANK_NONE,
		    .first_core = -1,
		    .keep_copies = true,
		},
	    .status_fd = -1,
	    .ms_fd = -1,
	    .key_fd = -1,
	};
	while ((id = getopt_long(argc, argv, "", long_options, NULL)) != -1) {
		if (id == OPT_HELP) {
			usage(stdout);
			return 1;
		}
		if (!option_set(id, optarg, o))
			return -1;
	}
	if (optind < argc) {
		fprintf(stderr, "daos_engine: unexpected argument '%s'\n", argv[optind]);
		return -1;
	}
	if (o->scm_path == NULL) {
		fprintf(stderr, "daos_engine: --scm is required\n");
		return -1;
	}
	if (o->insecure == (o->key_fd >= 0)) {
		fprintf(stderr, "daos_engine: give either --key-fd or --insecure\n");
		return -1;
	}
	if (o->insecure && o->encrypt_fabric) {
		fprintf(stderr, "daos_engine: --encrypt-fabric needs --key-fd\n");
		return -1;
	}
	if (o->encrypt_fabric)
		keys_stay_out_of_dumps();
	if ((uint32_t)o->conf.port + o->conf.target_nr > 65535) {
		fprintf(stderr, "daos_engine: no room for %u targets above port %u\n",
			o->conf.target_nr, o->conf.port);
		return -1;
	}
	if (o->memory_budget != 0 &&
	    o->memory_budget < memory_budget_for(o->conf.target_nr, MEMORY_CACHES_LEAST)) {
		fprintf(stderr, "daos_engine: --memory-bytes is too small for %u targets\n",
			o->conf.target_nr);
		return -1;
	}
	if (o->conf.cores != NULL && o->core_nr != o->conf.target_nr) {
		fprintf(stderr, "daos_engine: --cores must name one core for each target\n");
		return -1;
	}
	if (o->nvme_roles != NULL && (o->nvme_nr == 0 || strlen(o->nvme_roles) != o->nvme_nr ||
				      strspn(o->nvme_roles, "1234567") != o->nvme_nr)) {
		fprintf(stderr,
			"daos_engine: --nvme-roles needs a digit from 1 to 7 for each --nvme\n");
		return -1;
	}
	o->conf.ms_uris = o->uris;
	o->net.conn_max = net_conn_max_from_env();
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
	struct options o;
	sigset_t signals;
	int rc;

	rc = options_parse(argc, argv, &o);
	if (rc != 0)
		return rc > 0 ? 0 : 2;
	p.options = &o;
	p.status_fd = o.status_fd;
	if (p.status_fd >= 0)
		fcntl(p.status_fd, F_SETFD, FD_CLOEXEC);
	if (o.ms_fd >= 0)
		fcntl(o.ms_fd, F_SETFD, FD_CLOEXEC);
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &signals, NULL);
	signal(SIGPIPE, SIG_IGN);
	descriptors_allow();
	if (failed(&p, log_setup(&o), "cannot log to",
		   o.log_file != NULL ? o.log_file : o.log_mask))
		return 1;
	rc = run(&p, &o, &signals);
	log_note("ended with status %d", rc);
	return rc;
}
