/* daos_s3: the command line, the sockets, and the thread that expires uploads. */
#include <netdb.h>
#include <malloc.h>
#include <pwd.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/duration.h"
#include "base/time_units.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/units.h"
#include "client/core/advice.h"
#include "s3/http/certificate.h"
#include "s3/ops/ops.h"

#define DEFAULT_HOST "127.0.0.1"

enum { EXPIRY_PERIOD_MAX_S = HOUR_S, THREAD_MAX = 256 };
/* The descriptors of an idle gateway. Its connections to clients and targets need more. */
enum { BASE_FILES = 32, THREAD_FILES = 5 };
/* A thread keeps so much freed memory for its next blocks, because fresh pages cost faults. */
enum { KEPT_BYTES = 20 << 20 };

void
say(const char *fmt, ...)
{
	CLEANUP(freep)
	char *line = NULL;
	va_list ap;

	va_start(ap, fmt);
	if (vasprintf(&line, fmt, ap) < 0)
		line = NULL;
	va_end(ap);
	fprintf(stderr, "daos_s3: %s\n", or_empty(line));
}

/* --- expiry --- */

static void
bucket_expire(struct gateway *gw, const char *user_name, const char *name)
{
	CLEANUP(bucket_putp)
	struct bucket *b = NULL;
	bool waiting;
	const struct user *user;
	int rc = user_get(gw, user_name, &user);

	if (rc == 0)
		rc = bucket_get(gw, user, name, &b);
	if (rc == 0)
		rc = uploads_expire(b);
	if (rc == 0)
		rc = dfs_sweep(b->dfs, &waiting);
	if (rc != 0 && rc != ENOENT && rc != EPERM && rc != EBUSY && rc != UNKNOWN_USER)
		say("cannot expire the uploads of %s: %s", name, strerror(rc));
}

/* The names at the top tell who has a staging area. Where the gateway cannot read them, it tries
 * every user with a key. */
static void
bucket_expire_all(struct gateway *gw, const struct s3_keys *keys, const char *name)
{
	CLEANUP(pairs_fini)
	struct pairs done = {0};
	CLEANUP(bucket_putp)
	struct bucket *b = NULL;

	bucket_expire(gw, "", name);
	if (bucket_get(gw, NULL, name, &b) != 0)
		return;
	for (const struct s3_key *k = keys->v; k < keys->v + keys->nr; k++) {
		const struct user *user;

		if (k->read_only || !s3_key_covers(k, name) || pairs_get(&done, k->user) != NULL)
			continue;
		pairs_add(&done, k->user, "");
		if (user_get(gw, k->user, &user) == 0 && user != NULL &&
		    area_may_exist(b, user->ids.uid))
			bucket_expire(gw, k->user, name);
	}
}

/* Only a bucket that some key may write can get uploads. */
static void *
expiry_run(void *arg)
{
	struct gateway *gw = arg;

	for (;;) {
		CLEANUP(pairs_fini)
		struct pairs labels = {0};
		CLEANUP(s3_keys_fini)
		struct s3_keys keys = {0};

		if (keyring_read(gw, NULL, &keys) == 0 && keys.nr > 0)
			buckets_list(gw, &labels);
		for (uint32_t i = 0; i < labels.nr; i++) {
			bool writable = false;

			for (uint32_t k = 0; k < keys.nr; k++)
				writable |= !keys.v[k].read_only &&
					    s3_key_covers(&keys.v[k], labels.v[i].name);
			if (writable)
				bucket_expire_all(gw, &keys, labels.v[i].name);
		}
		sleep(min(gw->conf.upload_expiry_s / 2 + 1, EXPIRY_PERIOD_MAX_S));
	}
	return NULL;
}

/* --- options --- */

/* *value keeps its default if the option is not given. */
static int
number_option(struct cli *cli, const char *name, uint32_t most, uint32_t *value)
{
	const char *text = cli_value(cli, name);
	uint64_t nr = *value;

	if (text != NULL && (!decimal_parse(text, &nr) || nr == 0 || nr > most))
		return cli_fail(cli, -DER_INVAL, "--%s takes 1 to %u%s, not \"%s\"", name, most,
				strcmp(name, "timeout") == 0 ? " seconds" : "", text);
	*value = nr;
	return 0;
}

static int
expiry_option(struct cli *cli, uint64_t *ret_s)
{
	const char *text = cli_value(cli, "upload-expiry");

	if (!duration_parse(text != NULL ? text : "7d", ret_s))
		return cli_fail(cli, -DER_INVAL,
				"--upload-expiry takes a time such as 90m, 12h or 7d, not \"%s\"",
				text);
	if (text != NULL)
		cli_time_tell(cli, "--upload-expiry", text, (double)*ret_s, HOUR_S);
	return 0;
}

static int
settings_read(struct cli *cli, struct settings *conf)
{
	const struct passwd *user = getpwuid(geteuid());
	CLEANUP(text_fini)
	struct text why = {0};
	cpu_set_t cpus;
	int half = sched_getaffinity(0, sizeof(cpus), &cpus) == 0 ? CPU_COUNT(&cpus) / 2 : 1;
	struct rlimit files = {.rlim_max = RLIM_INFINITY};
	int rc;

	(void)getrlimit(RLIMIT_NOFILE, &files);
	half = (int)min((rlim_t)half, files.rlim_max / 4 / THREAD_FILES);
	*conf = (struct settings){.pool = cli_value(cli, "pool"),
				  .system = cli_value(cli, "sys-name"),
				  .domain = cli_value(cli, "domain"),
				  .cert = cli_value(cli, "cert"),
				  .key = cli_value(cli, "key"),
				  .umask = umask(0),
				  .thread_nr = min(max(half, 1), THREAD_MAX),
				  .connection_max = 1024,
				  .timeout_s = 60,
				  .follow_symlinks = cli_flag(cli, "follow-symlinks"),
				  .log_requests = cli_flag(cli, "log-requests")};
	umask(conf->umask);
	if (user != NULL)
		snprintf(conf->owner, sizeof(conf->owner), "%s", user->pw_name);
	else
		snprintf(conf->owner, sizeof(conf->owner), "%u", geteuid());
	if (conf->pool == NULL)
		return cli_fail(cli, -DER_INVAL, "name the pool with --pool");
	if ((conf->cert == NULL) != (conf->key == NULL))
		return cli_fail(cli, -DER_INVAL, "HTTPS needs both --cert and --key");
	if ((rc = number_option(cli, "threads", THREAD_MAX, &conf->thread_nr)) != 0 ||
	    (rc = number_option(cli, "max-connections", 100000, &conf->connection_max)) != 0 ||
	    (rc = number_option(cli, "timeout", DAY_S, &conf->timeout_s)) != 0 ||
	    (rc = expiry_option(cli, &conf->upload_expiry_s)) != 0)
		return rc;
	if (BASE_FILES + conf->thread_nr * THREAD_FILES > files.rlim_max)
		return cli_fail(
		    cli, -DER_INVAL,
		    "the limit of %u open files is too low for --threads %u; use fewer, "
		    "or raise it with 'ulimit -n' or LimitNOFILE= in a systemd unit",
		    (unsigned int)files.rlim_max, conf->thread_nr);
	if (conf->cert != NULL && !certificate_load(conf, &why))
		return cli_fail(cli, -DER_INVAL, "%s", why.s);
	return 0;
}

/* --- sockets --- */

static int
socket_listen(const struct addrinfo *address, int *ret_fd)
{
	const int on = 1;
	int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), rc;

	if (fd < 0)
		return errno;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (bind(fd, address->ai_addr, address->ai_addrlen) == 0 && listen(fd, SOMAXCONN) == 0) {
		*ret_fd = fd;
		return 0;
	}
	rc = errno;
	close(fd);
	return rc;
}

/* The address is PORT, HOST:PORT or [HOST]:PORT. url gets HOST:PORT as it was bound. */
static int
listener_open(struct cli *cli, const char *option, const char *text, int *ret_fd, struct text *url)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	const char *colon = strrchr(text, ':'), *port = colon != NULL ? colon + 1 : text;
	bool bracket = colon != NULL && text[0] == '[' && colon[-1] == ']';
	CLEANUP(freep)
	char *host = must(colon != NULL ? strndup(text + bracket, colon - text - 2L * bracket)
					: strdup(DEFAULT_HOST));
	struct sockaddr_storage bound;
	socklen_t len = sizeof(bound);
	struct addrinfo *found;
	char service[NI_MAXSERV];
	uint64_t nr;
	int rc;

	if (!decimal_parse(port, &nr) || nr > UINT16_MAX || *host == '\0')
		return cli_fail(cli, -DER_INVAL, "--%s takes PORT or HOST:PORT, not \"%s\"", option,
				text);
	rc = getaddrinfo(host, port, &hints, &found);
	if (rc != 0)
		return cli_fail(cli, -DER_INVAL, "--%s: %s: %s", option, host, gai_strerror(rc));
	rc = socket_listen(found, ret_fd);
	freeaddrinfo(found);
	if (rc != 0)
		return cli_fail_errno(cli, rc, "--%s: cannot listen on %s", option, text);
	if (getsockname(*ret_fd, (struct sockaddr *)&bound, &len) == 0 &&
	    getnameinfo((struct sockaddr *)&bound, len, NULL, 0, service, sizeof(service),
			NI_NUMERICSERV) == 0)
		port = service;
	text_printf(url, bracket ? "[%s]:%s" : "%s:%s", host, port);
	return 0;
}

/* --- commands --- */

/* Threads inherit the blocked signals, so this comes before libdaos starts any. */
static void
process_prepare(sigset_t *signals)
{
	struct rlimit files;

	sigemptyset(signals);
	sigaddset(signals, SIGTERM);
	sigaddset(signals, SIGINT);
	sigaddset(signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, signals, NULL);
	signal(SIGPIPE, SIG_IGN);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	advice_log_quiet();
}

static int
gateway_connect(struct cli *cli, struct gateway *gw)
{
	CLEANUP(s3_keys_fini)
	struct s3_keys keys = {0};
	char label[S3_KEYS_LABEL_MAX];
	int rc = daos_init();

	gw->keyring = keyring_create();
	gw->users = users_create();
	gw->cors = cors_cache_create();
	gw->cursors = cursors_create();
	gw->metrics = metrics_create(operation_name);
	if (rc == 0)
		rc = buckets_start(gw);
	if (rc != 0) {
		char advice[ADVICE_LEN];

		cli_fail_der(cli, rc, "cannot connect to pool %s", gw->conf.pool);
		return cli_explain(cli, "%s", pool_advice(rc, gw->conf.pool, false, advice));
	}
	cli_notes_flush(cli);
	rc = keyring_read(gw, NULL, &keys);
	if (rc != 0)
		return cli_fail_der(cli, rc,
				    "cannot read the keys in container %s, to which only its owner "
				    "may have rights",
				    s3_keys_label(label));
	if (keys.nr == 0)
		say("user %s has no keys yet; `daos s3 key create %s --buckets NAME` makes one",
		    gw->conf.owner, gw->conf.pool);
	return 0;
}

static int
run_start(struct cli *cli)
{
	static struct gateway gw; /* its threads run until the process ends */
	const char *address = cli_value(cli, "listen"), *metrics = cli_value(cli, "metrics");
	CLEANUP(text_fini)
	struct text url = {0}, metrics_url = {0};
	int listener = -1, metrics_listener = -1, rc = settings_read(cli, &gw.conf);
	pthread_t expiry;
	sigset_t signals;

	if (rc == 0)
		rc = listener_open(cli, "listen", address != NULL ? address : "9000", &listener,
				   &url);
	if (rc == 0 && metrics != NULL)
		rc = listener_open(cli, "metrics", metrics, &metrics_listener, &metrics_url);
	if (rc != 0)
		return rc;
	process_prepare(&signals);
	rc = gateway_connect(cli, &gw);
	if (rc != 0)
		return rc;
	rc = server_start(&gw, request_handle);
	if (rc == 0)
		rc = pthread_create(&expiry, NULL, expiry_run, &gw);
	if (rc == 0 && metrics != NULL && (rc = metrics_serve(&gw, metrics_listener)) == 0)
		say("metrics are at http://%s/metrics", metrics_url.s);
	if (rc == 0) {
		say("serving pool %s at %s://%s", gw.conf.pool,
		    gw.conf.cert != NULL ? "https" : "http", url.s);
		rc = server_run(&gw, listener, &signals);
	}
	if (rc != 0)
		return cli_fail_errno(cli, rc, "cannot serve");
	buckets_stop(&gw);
	return 0;
}

static int
run_version(struct cli *cli)
{
	cli_version(cli, "daos_s3", "");
	return 0;
}

static const struct cli_opt start_opts[] = {
    {"pool", 'p', "POOL", "the pool whose POSIX containers are the buckets"},
    {"listen", 'l', "[HOST:]PORT", "where to listen (default: " DEFAULT_HOST ":9000)"},
    {"cert", 0, "FILE", "serve HTTPS with this certificate chain (PEM)"},
    {"key", 0, "FILE", "the certificate's private key (PEM)"},
    {"domain", 0, "NAME", "also take the bucket from host names BUCKET.NAME"},
    {"metrics", 0, "[HOST:]PORT", "serve /metrics there"},
    {"threads", 0, "N", "threads that serve (default: half of the cores)"},
    {"max-connections", 0, "N", "limit of connections (default: 1024)"},
    {"timeout", 0, "SECONDS", "close idle and slow connections after this time (default: 60)"},
    {"upload-expiry", 0, "TIME", "remove uploads without a new part for this long (default: 7d)"},
    {"follow-symlinks", 0, NULL, "read through symbolic links that stay within the key's reach"},
    {"log-requests", 0, NULL, "log every request, not only those that the gateway fails"},
    {"sys-name", 'G', "NAME", "system (default: the agent's)"},
    {0},
};
static const struct cli_cmd cmds[] = {
    {"start", NULL, "serve a pool over S3 until SIGTERM", NULL, start_opts, NULL, run_start},
    {"version", NULL, "print the version", NULL, NULL, NULL, run_version},
    {0},
};
static const struct cli_tool tool = {
    .name = "daos_s3",
    .title = "DAOS S3 gateway",
    .help = "Serves the POSIX containers of a pool as S3 buckets.",
    .cmds = cmds,
    .advice = agent_advice,
};

int
main(int argc, char **argv)
{
	int status;

	unsetenv(DFS_BUFFERED_ENV);
	mallopt(M_MMAP_THRESHOLD, KEPT_BYTES);
	mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
	status = cli_main(&tool, argc, argv);
	/* Other threads are still inside libraries, whose destructors must not run. */
	fflush(NULL);
	_exit(status);
}
