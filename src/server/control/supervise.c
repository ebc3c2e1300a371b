/* Engines as child processes: see supervise.h. */
#define LOG_FACILITY "control"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "toolkit/control/host.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "runtime/os_clock.h"
#include "server/control/storage/bulk.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/layout.h"
#include "server/control/storage/restore.h"
#include "server/control/certs/identity.h"
#include "server/control/supervise.h"

enum {
	RESTART_MIN_MS = 50, /* pause before restarting an engine that had run for a while */
	RESTART_MAX_MS =
	    5000, /* an engine that keeps dying is restarted ever more slowly, up to this */
	RAN_WELL_MS = 10000,   /* a process that lived so long resets the pause */
	STOP_MS = 30000,       /* after SIGTERM, before SIGKILL */
	ASK_AGAIN_MS = 1000,   /* other servers, while they keep this one from forming a system */
	FORMAT_ASKS_MS = 3000, /* before a format gives up on them; they may be starting */
	ARG_NR_MAX = 64 + SERVER_BULK_MAX,
	SIBLING_URI_MAX = 5, /* other engines of the server that one is told to ask */
};

struct child {
	struct sup_engine pub; /* under the lock */
	const struct conf_engine *conf;
	int status_fd; /* -1 = none */
	int ms_fd;     /* under the lock: where it reads addresses; -1 = none */
	char line[512];
	uint32_t line_len;
	uint64_t incarnation; /* of the process; 0 = not known yet */
	uint64_t started_ms;
	uint64_t start_at_ms; /* 0 = not scheduled */
	uint32_t pause_ms;
	_Atomic bool stop_asked; /* by the management service, or for a format */
	bool want_start;         /* under the lock */
	bool may_format; /* under the lock: by an administrator, until the engine has joined */
	struct format_opts opts; /* likewise */
	uint64_t format_ms;      /* likewise: when that was */
	uuid_t system;           /* under the lock: that the last process has named, or null */
	uint64_t features;       /* under the lock: of that system */
	bool foreign;            /* the process is being stopped because of that */
	bool began_empty;        /* under the lock: the storage of the process */
	bool searching;          /* under the lock: it has joined, and lost the service */
	bool misses_rank;        /* it leads the service, and a rank is away */
	bool detached[SERVER_BULK_MAX]; /* the devices that the process starts without */
	bool may_form;                  /* the process may form a new system */
	uint32_t end_state; /* not 0: the process has said that a restart would not help */
};

struct sup {
	struct sup_conf c;
	pthread_mutex_t lock;
	int wake_fd;
	int changed_fd;
	struct child *children;
	uint32_t nr;
	char replicas[SUP_REPLICA_MAX][RPC_URI_MAX]; /* under the lock */
	uint32_t replica_nr;
	uint32_t telling_nr; /* threads in on_died(); under the lock */
	bool stopping;
};

static void
state_set(struct sup *sup, struct child *c, uint32_t state)
{
	pthread_mutex_lock(&sup->lock);
	c->pub.state = state;
	pthread_mutex_unlock(&sup->lock);
}

static void
format_withdraw_locked(struct child *c)
{
	c->may_format = false;
	c->opts = (struct format_opts){0};
}

static bool
may_form(const struct sup *sup)
{
	struct peers_view others;

	for (uint32_t i = 1; i < sup->nr; i++)
		if (storage_formatted(sup->children[i].conf->scm_dir))
			return false;
	peers_view(sup->c.peers, &others);
	return peers_first(sup->c.peers) && others.nr == 0;
}

/* Have all other servers said that they have no system? */
static bool
is_alone(const struct sup *sup)
{
	struct peers_view others;

	peers_view(sup->c.peers, &others);
	return others.member[0] == '\0' && others.silent[0] == '\0';
}

/* --- starting --- */

struct args {
	char *v[ARG_NR_MAX + 1];
	int nr;
	bool bad;
};

static void __attribute__((format(printf, 2, 3))) arg_add(struct args *a, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (a->nr == ARG_NR_MAX || vasprintf(&a->v[a->nr], fmt, ap) < 0)
		a->bad = true;
	else
		a->v[++a->nr] = NULL;
	va_end(ap);
}

static void
args_fini(struct args *a)
{
	while (a->nr > 0)
		free(a->v[--a->nr]);
}

static void
args_fill(const struct sup *sup, uint32_t idx, int status_fd, int ms_fd, struct args *a)
{
	const struct server_conf *sc = sup->c.conf;
	const struct conf_engine *e = &sc->engines[idx];
	struct peers_view others;
	char roles[DEV_ROLES_DEVICE_MAX + 1];
	uint32_t i, siblings = 0;

	arg_add(a, "%s", sup->c.engine_path);
	arg_add(a, "--name=%s", sc->name);
	if (e->provider != NULL)
		arg_add(a, "--provider=%s", e->provider);
	if (e->fabric_iface != NULL)
		arg_add(a, "--interface=%s", e->fabric_iface);
	arg_add(a, "--port=%u", *e->fabric_iface_port);
	arg_add(a, "--targets=%u", *e->targets);
	if (e->rank != NULL)
		arg_add(a, "--rank=%u", *e->rank);
	arg_add(a, "--scm=%s", e->scm_dir);
	if (e->scm_bytes != 0)
		arg_add(a, "--scm-bytes=%llu", (unsigned long long)e->scm_bytes);
	for (i = 0; i < e->bulk_nr; i++) {
		char path[PATH_MAX];

		disks_path("/sys", e->bulk[i].name, path);
		arg_add(a, "--nvme%s=%s", sup->children[idx].detached[i] ? "-detached" : "", path);
	}
	if (e->by_roles)
		arg_add(a, "--nvme-roles=%s", dev_roles_text(&e->roles, roles));
	if (e->roles_differ)
		arg_add(a, "--roles-differ");
	if (layout_has_log_drives(e))
		arg_add(a, "--log-drives");
	if (layout_log_write_bytes(e) > DEV_BLOCK)
		arg_add(a, "--log-write-bytes=%u", layout_log_write_bytes(e));
	if (layout_is_in_memory(e))
		arg_add(a, "--dir-in-memory");
	if (restore_is_pending(e, NULL))
		arg_add(a, "--restored");
	if (e->nvme_bytes != 0)
		arg_add(a, "--nvme-bytes=%llu", (unsigned long long)e->nvme_bytes);
	if (e->nvme_discard)
		arg_add(a, "--nvme-discard");
	if (e->memory_bytes != 0)
		arg_add(a, "--memory-bytes=%llu", (unsigned long long)e->memory_bytes);
	arg_add(a, "--engines=%u", sc->engines_count);
	arg_add(a, "--fault-domain=%s", e->domain);
	arg_add(a, "--control-addr=%s", sup->c.control_addr);
	peers_view(sup->c.peers, &others);
	for (i = 0; i < others.nr; i++)
		arg_add(a, "--ms=%s", others.uris[i]);
	for (i = 0; i < sup->nr && siblings < SIBLING_URI_MAX; i++) {
		if (i == idx || sup->children[i].pub.uri[0] == '\0')
			continue;
		arg_add(a, "--ms=%s", sup->children[i].pub.uri);
		siblings++;
	}
	if (sup->children[idx].may_form)
		arg_add(a, "--bootstrap");
	if (peers_is_listed(sup->c.peers))
		arg_add(a, "--listed");
	if (sup->children[idx].opts.replace)
		arg_add(a, "--replace");
	arg_add(a, "--rebuild-delay=%u", *sc->rebuild_delay);
	if (sc->identity != NULL)
		arg_add(a, "--key-fd=%d", ms_fd);
	else
		arg_add(a, "--insecure");
	if (e->keys.file != NULL)
		arg_add(a, "--encryption-key-file=%s", e->keys.file);
	if (e->keys.command != NULL)
		arg_add(a, "--encryption-key-command");
	if (server_conf_encrypts(sc, e->provider))
		arg_add(a, "--encrypt-fabric");
	arg_add(a, "--client-lease=%u", *sc->client_lease_timeout);
	if (e->first_core != NULL)
		arg_add(a, "--first-core=%u", *e->first_core);
	if (e->cores != NULL)
		arg_add(a, "--cores=%s", e->cores);
	if (e->log_file != NULL)
		arg_add(a, "--log-file=%s", e->log_file);
	if (e->log_mask != NULL)
		arg_add(a, "--log-mask=%s", e->log_mask);
	arg_add(a, "--status-fd=%d", status_fd);
	arg_add(a, "--ms-fd=%d", ms_fd);
}

/* In the child, between fork and exec. */
static void
child_exec(const struct sup *sup, uint32_t idx, int status_fd, int ms_fd, char **argv, pid_t parent)
{
	const struct conf_engine *e = &sup->c.conf->engines[idx];
	sigset_t blocked;
	unsigned i;

	prctl(PR_SET_PDEATHSIG, SIGTERM);
	if (getppid() != parent)
		_exit(1);
	sigemptyset(&blocked);
	sigaddset(&blocked, SIGHUP); /* it would end an engine that has not got to its main() yet */
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	fcntl(status_fd, F_SETFD, 0);
	fcntl(ms_fd, F_SETFD, 0);
	if (e->fabric_auth_key != NULL)
		setenv("D_PROVIDER_AUTH_KEY", e->fabric_auth_key, 1);
	if (e->keys.command != NULL)
		setenv("DAOS_KEY_COMMAND", e->keys.command, 1);
	for (i = 0; i < e->env_vars_count; i++)
		putenv(e->env_vars[i]);
	execv(sup->c.engine_path, argv);
	dprintf(status_fd, "error cannot run %s: %s\n", sup->c.engine_path, strerror(errno));
	_exit(127);
}

static void
start_fail(struct sup *sup, struct child *c, const char *why)
{
	pthread_mutex_lock(&sup->lock);
	c->pub.state = SYS_ST_ERRORED;
	snprintf(c->pub.error, sizeof(c->pub.error), "%s", why);
	pthread_mutex_unlock(&sup->lock);
	log_err("engine %u: %s", (unsigned)(c - sup->children), why);
}

static void
failed_to_start(struct sup *sup, struct child *c, const char *what, int err)
{
	char why[CONF_ERR_LEN];

	snprintf(why, sizeof(why), "%.400s: %s", what, strerror(err));
	start_fail(sup, c, why);
}

static void
await_format(struct sup *sup, struct child *c, const char *why)
{
	pthread_mutex_lock(&sup->lock);
	if (strcmp(c->pub.error, why) != 0)
		log_warn("engine %u: %s", (unsigned)(c - sup->children), why);
	snprintf(c->pub.error, sizeof(c->pub.error), "%s", why);
	c->pub.state = SYS_ST_AWAIT_FORMAT;
	format_withdraw_locked(c);
	pthread_mutex_unlock(&sup->lock);
	c->start_at_ms = 0;
}

static bool
has_devices(const struct server_conf *conf)
{
	for (const struct conf_engine *e = conf->engines; e < conf->engines + conf->engines_count;
	     e++)
		for (unsigned i = 0; i < e->bulk_nr; i++)
			if (e->bulk[i].device)
				return true;
	return false;
}

bool
sup_signs_devices(struct sup *sup, bool new_system)
{
	struct peers_view others;
	uint64_t features;
	bool exists;

	if (!has_devices(sup->c.conf))
		return false;
	peers_ask(sup->c.peers);
	peers_view(sup->c.peers, &others);
	exists = others.member[0] != '\0';
	features = others.features;
	pthread_mutex_lock(&sup->lock);
	for (const struct child *c = sup->children; c < sup->children + sup->nr; c++) {
		exists |= c->pub.rank != MGMT_RANK_NONE;
		features |= c->foreign ? 0 : c->features;
	}
	pthread_mutex_unlock(&sup->lock);
	if (exists)
		return (features & FEAT_LEVEL_11) != 0;
	return !others.has_older && (others.silent[0] == '\0' || new_system);
}

/* False: the engine cannot start, and its state says why. */
static bool
storage_prepare(struct sup *sup, struct child *c)
{
	const struct conf_engine *e = c->conf;
	char why[CONF_ERR_LEN];
	struct format_opts opts;
	bool is_automatic;

	pthread_mutex_lock(&sup->lock);
	is_automatic = !c->may_format;
	opts = is_automatic ? (struct format_opts){0} : c->opts;
	pthread_mutex_unlock(&sup->lock);
	if (is_automatic && !storage_formatted(e->scm_dir))
		opts.signs = sup_signs_devices(sup, false);
	if (storage_state(e, why) != STORAGE_READY &&
	    storage_format(sup->c.conf, e, opts, why) != 0) {
		await_format(sup, c, why);
		return false;
	}
	if (restore_is_pending(e, why))
		log_warn("engine %u: its directory was empty, so %s", (unsigned)(c - sup->children),
			 why);
	for (unsigned i = 0; i < e->bulk_nr; i++) {
		int rc = 0, usable = bulk_usable(e, i, why);

		if (usable < 0) {
			start_fail(sup, c, why);
			return false;
		}
		c->detached[i] = !usable;
		if (c->detached[i])
			log_err("engine %u starts without a device: %s",
				(unsigned)(c - sup->children), why);
		else if (!e->bulk[i].device)
			rc = host_dir_make(e->bulk[i].name, 0700);
		if (rc != 0 && rc != -EIO) {
			failed_to_start(sup, c, e->bulk[i].name, -rc);
			return false;
		}
	}
	return true;
}

static void
child_start(struct sup *sup, uint32_t idx)
{
	struct child *c = &sup->children[idx];
	const struct conf_engine *e = c->conf;
	const struct identity *id = sup->c.conf->identity;
	struct args args = {0};
	pid_t parent = getpid();
	int fds[2], ms_fds[2];
	pid_t pid;

	c->start_at_ms = 0;
	if (!storage_prepare(sup, c))
		return;
	if (pipe2(fds, O_CLOEXEC) != 0) {
		failed_to_start(sup, c, "pipe", errno);
		return;
	}
	if (pipe2(ms_fds, O_CLOEXEC | O_NONBLOCK) != 0) {
		failed_to_start(sup, c, "pipe", errno);
		close(fds[0]);
		close(fds[1]);
		return;
	}
	fcntl(fds[0], F_SETFL, O_NONBLOCK);
	/* The key goes ahead of the addresses. If this fails, the engine reports it. */
	if (id != NULL && write(ms_fds[1], id->system_key.bytes, MAC_KEY_BYTES) != MAC_KEY_BYTES)
		log_err("engine %u: cannot pass the system key: %s", idx, strerror(errno));
	c->may_form = idx == 0 && may_form(sup) &&
		      ((!storage_formatted(e->scm_dir) && !c->opts.replace) || is_alone(sup));
	if (c->may_form && !storage_formatted(e->scm_dir))
		peers_forget(sup->c.peers);
	pthread_mutex_lock(&sup->lock);
	c->searching = c->misses_rank = c->foreign = false;
	uuid_clear(c->system);
	c->features = 0;
	c->began_empty = !storage_formatted(e->scm_dir);
	args_fill(sup, idx, fds[1], ms_fds[0], &args);
	pthread_mutex_unlock(&sup->lock);
	pid = args.bad ? -1 : fork();
	if (pid == 0)
		child_exec(sup, idx, fds[1], ms_fds[0], args.v, parent);
	close(fds[1]);
	close(ms_fds[0]);
	args_fini(&args);
	if (pid < 0) {
		close(fds[0]);
		close(ms_fds[1]);
		failed_to_start(sup, c, "fork", errno);
		return;
	}
	c->status_fd = fds[0];
	c->line_len = 0;
	c->incarnation = 0;
	c->started_ms = monotonic_ms();
	c->stop_asked = false;
	c->end_state = 0;
	pthread_mutex_lock(&sup->lock);
	c->ms_fd = ms_fds[1];
	c->pub.pid = pid;
	c->pub.state = SYS_ST_STARTING;
	c->pub.error[0] = '\0';
	pthread_mutex_unlock(&sup->lock);
	log_note("engine %u: started as process %d", idx, (int)pid);
}

/* --- watching --- */

static void
status_line(struct sup *sup, struct child *c, const char *line)
{
	uint32_t idx = c - sup->children;
	unsigned state, rank;

	pthread_mutex_lock(&sup->lock);
	if (strncmp(line, "uri ", 4) == 0) {
		snprintf(c->pub.uri, sizeof(c->pub.uri), "%s", line + 4);
	} else if (strncmp(line, "replica ", 8) == 0) {
		char *uri;
		unsigned long at = strtoul(line + 8, &uri, 10);

		if (at < SUP_REPLICA_MAX && *uri == ' ') {
			snprintf(sup->replicas[at], RPC_URI_MAX, "%s", uri + 1);
			sup->replica_nr = (uint32_t)at + 1;
		}
	} else if (strncmp(line, "system ", 7) == 0 && uuid_parse(line + 7, c->system) == 0) {
		peers_check(sup->c.peers);
	} else if (strncmp(line, "features ", 9) == 0) {
		c->features = strtoull(line + 9, NULL, 10);
	} else if (strncmp(line, "incarnation ", 12) == 0) {
		c->incarnation = strtoull(line + 12, NULL, 10);
	} else if (sscanf(line, "state %u %u", &state, &rank) == 2) {
		if (state == SYS_ST_JOINED && c->pub.state != SYS_ST_JOINED)
			log_note("engine %u: joined as rank %u, %llu ms after its start", idx, rank,
				 (unsigned long long)(monotonic_ms() - c->started_ms));
		if (state == SYS_ST_JOINED)
			restore_confirm(c->conf);
		if (state == SYS_ST_JOINED || state == SYS_ST_AWAIT_FORMAT)
			format_withdraw_locked(c);
		if (state == SYS_ST_AWAIT_FORMAT || state == SYS_ST_ERRORED)
			c->end_state = state;
		else
			c->pub.state = state;
		/* Storage of another system names a rank of that one. */
		if (rank != MGMT_RANK_NONE &&
		    (state == SYS_ST_JOINED || c->pub.rank == MGMT_RANK_NONE))
			c->pub.rank = rank;
	} else if (strncmp(line, "search ", 7) == 0) {
		c->searching = line[7] == '1';
	} else if (strncmp(line, "missing ", 8) == 0) {
		c->misses_rank = line[8] == '1';
	} else if (strcmp(line, "stop") == 0) {
		c->stop_asked = true;
		c->pub.state = SYS_ST_STOPPING;
	} else if (strncmp(line, "error ", 6) == 0) {
		snprintf(c->pub.error, sizeof(c->pub.error), "%s", line + 6);
		log_err("engine %u: %s", idx, line + 6);
	} else {
		log_warn("engine %u: unknown status line '%s'", idx, line);
	}
	pthread_mutex_unlock(&sup->lock);
}

static void
status_read(struct sup *sup, struct child *c)
{
	char buf[512];
	ssize_t n, i;

	while (c->status_fd >= 0) {
		n = read(c->status_fd, buf, sizeof(buf));
		if (n < 0 && errno == EAGAIN)
			return;
		if (n <= 0) {
			close(c->status_fd);
			c->status_fd = -1;
			return;
		}
		for (i = 0; i < n; i++) {
			if (buf[i] == '\n') {
				c->line[c->line_len] = '\0';
				status_line(sup, c, c->line);
				c->line_len = 0;
			} else if (c->line_len < sizeof(c->line) - 1) {
				c->line[c->line_len++] = buf[i];
			}
		}
	}
}

struct death {
	struct sup *sup;
	uint32_t rank;
	uint64_t incarnation;
};

static void *
tell_death(void *arg)
{
	struct death *d = arg;
	struct sup *sup = d->sup;

	sup->c.on_died(d->rank, d->incarnation, sup->c.cb_arg);
	free(d);
	pthread_mutex_lock(&sup->lock);
	sup->telling_nr--;
	pthread_mutex_unlock(&sup->lock); /* from here on sup may be gone */
	return NULL;
}

/* Whoever is told may have to wait for others, and engines are to be restarted meanwhile. */
static void
child_died(struct sup *sup, const struct child *c)
{
	struct death *d = malloc(sizeof(*d));
	pthread_t thread;
	int rc = ENOMEM;

	pthread_mutex_lock(&sup->lock);
	if (d != NULL) {
		*d = (struct death){sup, c->pub.rank, c->incarnation};
		rc = pthread_create(&thread, NULL, tell_death, d);
	}
	if (rc == 0) {
		pthread_detach(thread);
		sup->telling_nr++;
	}
	pthread_mutex_unlock(&sup->lock);
	if (rc != 0) {
		log_warn("nobody is told that rank %u died: %s", c->pub.rank, strerror(rc));
		free(d);
	}
}

static void
child_ended(struct sup *sup, struct child *c, int status)
{
	uint32_t idx = c - sup->children;
	const struct server_conf *sc = sup->c.conf;
	uint64_t ran_ms = monotonic_ms() - c->started_ms;
	bool unasked, joined, restart;

	status_read(sup, c);
	if (c->status_fd >= 0)
		close(c->status_fd);
	c->status_fd = -1;
	unasked = !sup->stopping && !c->stop_asked;
	restart = unasked && c->end_state == 0 && sc->disable_engine_auto_restart != CONF_TRUE;
	joined = c->pub.state == SYS_ST_JOINED && c->incarnation != 0;
	pthread_mutex_lock(&sup->lock);
	close_fdp(&c->ms_fd);
	c->pub.pid = 0;
	if (WIFSIGNALED(status) && !c->foreign)
		snprintf(c->pub.error, sizeof(c->pub.error), "ended by signal %d (%s)",
			 WTERMSIG(status), strsignal(WTERMSIG(status)));
	else if (WEXITSTATUS(status) != 0 && c->pub.error[0] == '\0')
		snprintf(c->pub.error, sizeof(c->pub.error), "ended with status %d",
			 WEXITSTATUS(status));
	if (!unasked)
		c->pub.state = c->foreign ? SYS_ST_ERRORED : SYS_ST_STOPPED;
	else if (c->end_state != 0)
		c->pub.state = c->end_state;
	else
		c->pub.state = restart ? SYS_ST_STARTING : SYS_ST_ERRORED;
	if (restart)
		c->pub.restarts++;
	pthread_mutex_unlock(&sup->lock);
	if (joined && unasked)
		child_died(sup, c);
	if (!restart) {
		log_note("engine %u: stopped%s%s", idx, c->pub.error[0] != '\0' ? ": " : "",
			 c->pub.error);
		return;
	}
	c->pause_ms = ran_ms >= RAN_WELL_MS ? RESTART_MIN_MS : 2 * c->pause_ms;
	if (c->pause_ms > RESTART_MAX_MS)
		c->pause_ms = RESTART_MAX_MS;
	if (sc->engine_auto_restart_min_delay != NULL &&
	    c->pause_ms < *sc->engine_auto_restart_min_delay * 1000u)
		c->pause_ms = *sc->engine_auto_restart_min_delay * 1000u;
	c->start_at_ms = monotonic_ms() + c->pause_ms;
	log_err("engine %u (rank %d): %s; restarting in %u ms", idx, (int)c->pub.rank,
		c->pub.error[0] != '\0' ? c->pub.error : "ended by itself", c->pause_ms);
}

static uint32_t
reap(struct sup *sup)
{
	uint32_t alive = 0;
	uint32_t i;

	for (i = 0; i < sup->nr; i++) {
		struct child *c = &sup->children[i];
		int status;

		if (c->pub.pid == 0)
			continue;
		if (waitpid(c->pub.pid, &status, WNOHANG) == c->pub.pid)
			child_ended(sup, c, status);
		else
			alive++;
	}
	return alive;
}

static bool
telling(struct sup *sup)
{
	bool any;

	pthread_mutex_lock(&sup->lock);
	any = sup->telling_nr > 0;
	pthread_mutex_unlock(&sup->lock);
	return any;
}

/* Is there something that engine idx must learn from engine j first? */
static bool
waits_for(const struct sup *sup, uint32_t idx, uint32_t j)
{
	const struct child *other = &sup->children[j];
	bool starts = other->pub.state == SYS_ST_STARTING;
	bool empty = !storage_formatted(sup->children[idx].conf->scm_dir);

	/* Storage of the others would keep the first engine from trying again. */
	if (j == 0 && empty && (starts || other->pub.state == SYS_ST_READY) && may_form(sup))
		return true;
	return starts && other->pub.uri[0] == '\0' && storage_formatted(other->conf->scm_dir) &&
	       (empty || (j == 0 && peers_first(sup->c.peers)));
}

static bool
must_wait(const struct sup *sup, uint32_t idx)
{
	for (uint32_t j = 0; j < sup->nr; j++)
		if (j != idx && waits_for(sup, idx, j))
			return true;
	return false;
}

static bool
would_form(const struct sup *sup)
{
	return may_form(sup) && !storage_formatted(sup->children[0].conf->scm_dir);
}

/*
 * This server may have lost all of its storage, and cannot tell that from a first start. It forms
 * a system by itself only if all others say that they have none. An administrator can overrule
 * their silence, but not a system that exists. Storage that replaces a rank only waits for them.
 */
static bool
held_by_others(struct sup *sup, struct child *c, bool allowed)
{
	const bool overruled = allowed && (c->opts.new_system || c->opts.replace);
	char why[sizeof(c->pub.error)];
	struct peers_view o;

	peers_view(sup->c.peers, &o);
	if (!would_form(sup) || (o.member[0] == '\0' && (overruled || o.silent[0] == '\0')))
		return false;
	if (allowed && (c == sup->children ? monotonic_ms() < c->format_ms + FORMAT_ASKS_MS
					   : sup->children->pub.state == SYS_ST_STARTING)) {
		c->start_at_ms = monotonic_ms() + ASK_AGAIN_MS / 4;
		return true;
	}
	if (o.member[0] != '\0')
		snprintf(why, sizeof(why),
			 "storage is empty, but %s has a system; start all of its servers, then "
			 "run 'dmg storage format --replace'",
			 o.member);
	else
		snprintf(
		    why, sizeof(why),
		    "storage is empty, and %s does not answer; start it, because it may have a "
		    "system. If it has none, run 'dmg storage format --new-system'",
		    o.silent);
	await_format(sup, c, why);
	c->start_at_ms = sup->c.auto_format ? monotonic_ms() + ASK_AGAIN_MS : 0;
	return true;
}

/* Before the first engine may form a system, the other servers are asked, and those that no list
 * names get the time to call. That includes storage that was formatted to join, and never did. */
static bool
listens_first(struct sup *sup, struct child *c)
{
	uint32_t wait_ms = peers_listen_ms(sup->c.peers);

	if (c != sup->children || !peers_first(sup->c.peers) ||
	    (storage_formatted(c->conf->scm_dir) &&
	     (c->pub.rank != MGMT_RANK_NONE || storage_has_replica(c->conf->scm_dir))))
		return false;
	if (wait_ms > 0 && may_form(sup)) {
		c->start_at_ms = monotonic_ms() + wait_ms;
		return true;
	}
	peers_ask(sup->c.peers);
	return false;
}

/* Storage is formatted only on request. --auto-format does not cover a new device of a formatted
 * engine, which may be another disk that has taken the name of the right one. */
static bool
awaits_format(struct sup *sup, uint32_t idx)
{
	struct child *c = &sup->children[idx];
	char why[CONF_ERR_LEN];
	enum storage_state state;
	bool allowed;

	pthread_mutex_lock(&sup->lock);
	allowed = c->may_format;
	pthread_mutex_unlock(&sup->lock);
	state = storage_state(c->conf, why);
	if (state == STORAGE_INCOMPLETE && !allowed)
		await_format(sup, c, why);
	if (state != STORAGE_EMPTY)
		return (state == STORAGE_INCOMPLETE && !allowed) || listens_first(sup, c);
	if (allowed || sup->c.auto_format)
		return listens_first(sup, c) || held_by_others(sup, c, allowed);
	if (c->conf->unrestorable != NULL)
		await_format(sup, c, c->conf->unrestorable);
	c->start_at_ms = 0;
	state_set(sup, c, SYS_ST_AWAIT_FORMAT);
	log_note("engine %u: %s is not formatted; waiting for 'dmg storage format'", idx,
		 c->conf->scm_dir);
	return true;
}

static void
start_due(struct sup *sup)
{
	uint32_t i;

	for (i = 0; i < sup->nr; i++) {
		struct child *c = &sup->children[i];

		pthread_mutex_lock(&sup->lock);
		if (c->want_start && c->pub.pid == 0) {
			c->pause_ms = RESTART_MIN_MS / 2;
			c->start_at_ms = monotonic_ms();
			c->pub.state = SYS_ST_STARTING;
		}
		c->want_start = false;
		pthread_mutex_unlock(&sup->lock);
	}
	for (i = 0; i < sup->nr; i++) {
		const struct child *c = &sup->children[i];

		if (c->start_at_ms != 0 && c->start_at_ms <= monotonic_ms() && c->pub.pid == 0 &&
		    !awaits_format(sup, i) && !must_wait(sup, i))
			child_start(sup, i);
	}
}

/* --- storage of another system --- */

/* Find the system of most of this server's engines; a joined one breaks a tie. NULL: none yet. */
static const struct child *
system_find_locked(const struct sup *sup)
{
	const struct child *end = sup->children + sup->nr;
	bool counts[SERVER_ENGINE_MAX];
	uint32_t all_nr = 0;

	for (const struct child *c = sup->children; c < end; c++) {
		counts[c - sup->children] =
		    (!uuid_is_null(c->system) ||
		     (c->pub.state == SYS_ST_STARTING && !c->began_empty)) &&
		    storage_formatted(c->conf->scm_dir) && !restore_is_pending(c->conf, NULL);
		all_nr += counts[c - sup->children];
	}
	for (const struct child *c = sup->children; c < end; c++) {
		uint32_t nr = 0;

		for (uint32_t i = 0; i < sup->nr; i++)
			nr += counts[i] && uuid_compare(sup->children[i].system, c->system) == 0;
		if (!uuid_is_null(c->system) && nr > 0 &&
		    2 * nr + (c->pub.state == SYS_ST_JOINED) > all_nr)
			return c;
	}
	return NULL;
}

/* Is the management service known to have replicas only on this server? */
static bool
has_all_replicas_locked(const struct sup *sup)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sup->replica_nr; i++)
		for (uint32_t j = 0; j < sup->nr; j++)
			nr += strcmp(sup->replicas[i], sup->children[j].pub.uri) == 0;
	return nr > 0 && nr == sup->replica_nr;
}

/*
 * An engine must not serve if most listed servers belong to another system. If the list has only
 * one other server, that may be a member which was reinstalled, and the replicas on the remaining
 * servers decide. Drives that a server has found need no majority against them.
 */
static bool
is_foreign_locked(const struct sup *sup, const struct child *c, const struct child *own, char *why,
		  size_t why_len)
{
	struct peers_votes votes;

	if (uuid_is_null(c->system))
		return false;
	votes = peers_votes(sup->c.peers, c->system);
	if (own != NULL && uuid_compare(own->system, c->system) != 0) {
		votes.foreign_nr++;
		votes.foreign = NULL;
	}
	if (votes.foreign_nr == 0)
		return false;
	snprintf(
	    why, why_len,
	    "storage belongs to another system of the same name than that of %s, and may be "
	    "the only copy of its pools; correct 'mgmt_svc_replicas', or give the engine other "
	    "storage",
	    votes.foreign ?: "this server's other engines");
	if (votes.own_nr == 0 && (votes.foreign == NULL || restore_is_pending(c->conf, NULL)))
		return true;
	return 2 * votes.foreign_nr > sup->c.conf->mgmt_svc_replicas_count &&
	       (votes.foreign_nr > 1 || has_all_replicas_locked(sup));
}

static void
stop_foreign(struct sup *sup)
{
	const struct child *own;

	pthread_mutex_lock(&sup->lock);
	own = system_find_locked(sup);
	for (struct child *c = sup->children; c < sup->children + sup->nr; c++) {
		char why[sizeof(c->pub.error)] = "";

		if (c->pub.pid == 0 || c->foreign || c->end_state != 0)
			continue;
		c->foreign = is_foreign_locked(sup, c, own, why, sizeof(why));
		/* It also explains why an engine that may go on does not join. */
		if (c->foreign || c->pub.state == SYS_ST_READY)
			memcpy(c->pub.error, why, sizeof(why));
		else if (c->pub.state == SYS_ST_JOINED)
			c->pub.error[0] = '\0';
		if (c->foreign) {
			log_err("engine %u: %s", (unsigned)(c - sup->children), why);
			c->stop_asked = true;
			kill(c->pub.pid, SIGTERM);
		}
	}
	pthread_mutex_unlock(&sup->lock);
}

bool
sup_may_serve(struct sup *sup, uuid_t ret_system, char *why, size_t why_len)
{
	char text[CONF_ERR_LEN];
	const struct child *own;
	bool foreign = false;

	peers_await_check(sup->c.peers);
	uuid_clear(ret_system);
	pthread_mutex_lock(&sup->lock);
	own = system_find_locked(sup);
	if (own != NULL) {
		uuid_copy(ret_system, own->system);
		foreign = is_foreign_locked(sup, own, own, text, sizeof(text));
	}
	pthread_mutex_unlock(&sup->lock);
	if (foreign)
		snprintf(why, why_len, "%s does not serve: its %s", sup->c.control_addr, text);
	return !foreign;
}

/* --- the main loop --- */

/* An engine that is ready and has not joined may not know where the management service is. */
static bool
is_searching(const struct child *c)
{
	return c->ms_fd >= 0 && (c->pub.state == SYS_ST_READY || c->searching);
}

static void
offer_uris(const struct peers_view *found, void *arg)
{
	struct sup *sup = arg;

	pthread_mutex_lock(&sup->lock);
	for (const struct child *c = sup->children; c < sup->children + sup->nr; c++) {
		for (uint32_t i = 0; is_searching(c) && i < found->replica_nr; i++)
			dprintf(c->ms_fd, "%s\n", found->replicas[i]);
		for (uint32_t i = 0; is_searching(c) && i < found->nr; i++)
			dprintf(c->ms_fd, "%s\n", found->uris[i]);
	}
	pthread_mutex_unlock(&sup->lock);
}

static void
search_for_waiting(struct sup *sup)
{
	bool waiting = false, missing = false;

	for (const struct child *c = sup->children; c < sup->children + sup->nr; c++) {
		waiting |= is_searching(c);
		missing |= c->misses_rank && c->pub.pid != 0;
	}
	peers_call_first(sup->c.peers, missing);
	peers_search(sup->c.peers, waiting ? offer_uris : NULL, sup);
}

static int
next_timeout(const struct sup *sup)
{
	uint64_t now = monotonic_ms();
	int timeout = -1;
	uint32_t i;

	for (i = 0; i < sup->nr; i++) {
		const struct child *c = &sup->children[i];
		int ms;

		if (c->start_at_ms == 0 || c->pub.pid != 0)
			continue;
		/* one that waits for another engine is woken by its status line; the rest is a
		 * safety net */
		ms = c->start_at_ms > now ? (int)(c->start_at_ms - now) : 200;
		if (timeout < 0 || ms < timeout)
			timeout = ms;
	}
	return timeout;
}

static void
watch(struct sup *sup, int stop_fd, int chld_fd, int timeout, bool *ret_stop)
{
	struct pollfd fds[3 + SERVER_ENGINE_MAX];
	uint64_t sink[16];
	uint32_t i;

	fds[0] = (struct pollfd){.fd = stop_fd, .events = POLLIN};
	fds[1] = (struct pollfd){.fd = chld_fd, .events = POLLIN};
	fds[2] = (struct pollfd){.fd = sup->wake_fd, .events = POLLIN};
	for (i = 0; i < sup->nr; i++)
		fds[3 + i] = (struct pollfd){.fd = sup->children[i].status_fd, .events = POLLIN};
	if (poll(fds, 3 + sup->nr, timeout) < 0)
		return;
	if (fds[0].revents != 0)
		*ret_stop = sup->c.on_signal == NULL || sup->c.on_signal(sup->c.cb_arg);
	if (fds[2].revents != 0 && read(sup->wake_fd, sink, sizeof(sink[0])) < 0)
		log_debug("wake: %s", strerror(errno));
	for (i = 0; i < sup->nr; i++)
		if (fds[3 + i].revents != 0)
			status_read(sup, &sup->children[i]);
	if (fds[1].revents != 0) {
		char info[1024];

		while (read(chld_fd, info, sizeof(info)) > 0)
			;
	}
	reap(sup);
}

/* SIGCHLD as a descriptor; it is blocked from here on. */
static int
child_fd_open(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void
signal_all(struct sup *sup, int sig)
{
	uint32_t i;

	for (i = 0; i < sup->nr; i++)
		if (sup->children[i].pub.pid != 0)
			kill(sup->children[i].pub.pid, sig);
}

void
sup_reopen_logs(struct sup *sup)
{
	signal_all(sup, SIGHUP);
}

int
sup_run(struct sup *sup, int stop_fd)
{
	int chld_fd = child_fd_open();
	bool stop = false;
	uint64_t deadline;
	uint32_t i;

	if (chld_fd < 0)
		return -DER_MISC;
	for (i = 0; i < sup->nr; i++)
		sup->children[i].start_at_ms = monotonic_ms();
	while (!stop) {
		stop_foreign(sup);
		start_due(sup);
		search_for_waiting(sup);
		(void)eventfd_write(sup->changed_fd, 1);
		watch(sup, stop_fd, chld_fd, next_timeout(sup), &stop);
	}
	sup->stopping = true;
	for (i = 0; i < sup->nr; i++)
		sup->children[i].start_at_ms = 0;
	signal_all(sup, SIGTERM);
	deadline = monotonic_ms() + STOP_MS;
	while (reap(sup) > 0 || telling(sup)) {
		if (monotonic_ms() > deadline) {
			log_err("engines did not end within %d s of SIGTERM; killing them",
				STOP_MS / 1000);
			signal_all(sup, SIGKILL);
			deadline = monotonic_ms() + STOP_MS;
		}
		watch(sup, -1, chld_fd, 200, &stop);
	}
	close(chld_fd);
	return 0;
}

/* --- life --- */

static void
wake(void *arg)
{
	const struct sup *sup = arg;

	(void)eventfd_write(sup->wake_fd, 1);
}

static json_t *
describe(void *arg)
{
	struct sup *sup = arg;
	json_t *uris = json_array(), *replicas = json_array();
	char system[UUID_STR_LEN] = "";
	const struct child *own;
	uint64_t features = 0;

	pthread_mutex_lock(&sup->lock);
	own = system_find_locked(sup);
	if (own != NULL) {
		uuid_unparse_lower(own->system, system);
		features = own->features;
	}
	for (const struct child *c = sup->children; c < sup->children + sup->nr; c++) {
		if (c->pub.rank == MGMT_RANK_NONE || c->pub.pid == 0 || c->pub.uri[0] == '\0' ||
		    c->foreign || restore_is_pending(c->conf, NULL))
			continue;
		json_array_append_new(uris, json_string(c->pub.uri));
		if (storage_has_replica(c->conf->scm_dir))
			json_array_append_new(replicas, json_string(c->pub.uri));
	}
	pthread_mutex_unlock(&sup->lock);
	return json_pack("{s:s,s:b,s:s,s:I,s:o,s:o}", "addr", sup->c.control_addr, "member",
			 sup_is_member(sup), "uuid", system, "features", (json_int_t)features,
			 "uris", uris, "replicas", replicas);
}

int
sup_create(const struct sup_conf *conf, struct sup **ret_sup)
{
	struct sup *sup = calloc(1, sizeof(*sup));
	uint32_t i;

	if (sup == NULL)
		return -DER_NOMEM;
	sup->c = *conf;
	sup->nr = conf->conf->engines_count;
	sup->children = calloc(sup->nr + 1, sizeof(*sup->children));
	sup->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	sup->changed_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	pthread_mutex_init(&sup->lock, NULL);
	if (sup->children == NULL || sup->wake_fd < 0 || sup->changed_fd < 0) {
		sup_destroy(sup);
		return -DER_NOMEM;
	}
	for (i = 0; i < sup->nr; i++) {
		sup->children[i].conf = &conf->conf->engines[i];
		sup->children[i].status_fd = -1;
		sup->children[i].ms_fd = -1;
		sup->children[i].pause_ms = RESTART_MIN_MS / 2;
		sup->children[i].pub.rank = MGMT_RANK_NONE;
		sup->children[i].pub.state = SYS_ST_STARTING;
	}
	peers_on_describe(conf->peers, describe, wake, sup);
	*ret_sup = sup;
	return 0;
}

void
sup_destroy(struct sup *sup)
{
	if (sup == NULL)
		return;
	if (sup->wake_fd >= 0)
		close(sup->wake_fd);
	close_fdp(&sup->changed_fd);
	pthread_mutex_destroy(&sup->lock);
	free(sup->children);
	free(sup);
}

uint32_t
sup_engine_nr(const struct sup *sup)
{
	return sup->nr;
}

int
sup_changed_fd(const struct sup *sup)
{
	return sup->changed_fd;
}

void
sup_snapshot(struct sup *sup, uint32_t idx, struct sup_engine *ret_engine)
{
	pthread_mutex_lock(&sup->lock);
	*ret_engine = sup->children[idx].pub;
	if (sup->children[idx].want_start)
		ret_engine->state = SYS_ST_STARTING;
	pthread_mutex_unlock(&sup->lock);
}

uint32_t
sup_replicas(struct sup *sup, char ret_uris[SUP_REPLICA_MAX][RPC_URI_MAX])
{
	uint32_t nr;

	pthread_mutex_lock(&sup->lock);
	nr = sup->replica_nr;
	memcpy(ret_uris, sup->replicas, sizeof(sup->replicas));
	pthread_mutex_unlock(&sup->lock);
	return nr;
}

bool
sup_is_member(struct sup *sup)
{
	bool member = false;

	pthread_mutex_lock(&sup->lock);
	for (const struct child *c = sup->children; c < sup->children + sup->nr; c++)
		member |= storage_formatted(c->conf->scm_dir) &&
			  !restore_is_pending(c->conf, NULL) &&
			  (c->pub.rank != MGMT_RANK_NONE ||
			   (!c->began_empty && c->pub.state != SYS_ST_READY));
	pthread_mutex_unlock(&sup->lock);
	return member;
}

uint32_t
sup_start_ranks(struct sup *sup, const uint32_t *ranks, uint32_t nr)
{
	uint32_t found = 0;
	uint32_t i, j;

	pthread_mutex_lock(&sup->lock);
	for (i = 0; i < sup->nr; i++) {
		struct child *c = &sup->children[i];

		for (j = 0; j < nr && ranks[j] != c->pub.rank; j++)
			;
		if ((nr != 0 && j == nr) || c->pub.pid != 0 ||
		    (c->pub.state != SYS_ST_STOPPED && c->pub.state != SYS_ST_ERRORED &&
		     c->pub.state != SYS_ST_AWAIT_FORMAT))
			continue;
		c->want_start = true;
		found++;
	}
	pthread_mutex_unlock(&sup->lock);
	wake(sup);
	return found;
}

/* The lock is released meanwhile. A process that waits for a hung device can outlast the wait. */
static void
child_kill_locked(struct sup *sup, struct child *c)
{
	enum { PAUSE_MS = 10 };
	const int pid = c->pub.pid;

	c->stop_asked = true;
	kill(pid, SIGKILL);
	for (uint32_t ms = 0; c->pub.pid == pid && ms < STOP_MS; ms += PAUSE_MS) {
		pthread_mutex_unlock(&sup->lock);
		usleep(PAUSE_MS * 1000);
		pthread_mutex_lock(&sup->lock);
	}
}

void
sup_stop_restored(struct sup *sup)
{
	pthread_mutex_lock(&sup->lock);
	for (struct child *c = sup->children; c < sup->children + sup->nr; c++)
		if (c->pub.pid != 0 && restore_is_pending(c->conf, NULL))
			child_kill_locked(sup, c);
	pthread_mutex_unlock(&sup->lock);
}

void
sup_kill(struct sup *sup, uint32_t idx, int pid)
{
	pthread_mutex_lock(&sup->lock);
	if (pid != 0 && sup->children[idx].pub.pid == pid) {
		log_err("engine %u has not stopped when asked; killing it", idx);
		child_kill_locked(sup, &sup->children[idx]);
	}
	pthread_mutex_unlock(&sup->lock);
}

static bool
wants_format_locked(const struct child *c)
{
	return c->pub.state == SYS_ST_AWAIT_FORMAT ||
	       (c->pub.pid == 0 && c->pub.state != SYS_ST_STARTING &&
		!storage_formatted(c->conf->scm_dir));
}

int
sup_format(struct sup *sup, struct format_opts opts, char err[CONF_ERR_LEN])
{
	struct child *end = sup->children + sup->nr;
	bool undone[SERVER_ENGINE_MAX] = {false};
	int found = 0, rc = 0;

	pthread_mutex_lock(&sup->lock);
	for (uint32_t i = 0; (opts.force || opts.replace) && i < sup->nr; i++) {
		const struct child *c = &sup->children[i];

		undone[i] = c->pub.pid == 0 && c->pub.state != SYS_ST_STARTING && !c->want_start &&
			    restore_is_pending(c->conf, NULL);
		if (undone[i])
			restore_undo(sup->c.conf, i);
	}
	for (struct child *c = sup->children; rc == 0 && c < end; c++)
		if (wants_format_locked(c))
			rc = storage_format_check(sup->c.conf, c->conf, opts, err);
	for (uint32_t i = 0; i < sup->nr; i++) {
		if (undone[i] && rc != 0)
			restore_redo(sup->c.conf, i);
		else if (undone[i])
			sup->children[i].pub.rank = MGMT_RANK_NONE;
	}
	for (struct child *c = sup->children; rc == 0 && c < end; c++) {
		if (!wants_format_locked(c))
			continue;
		c->want_start = c->may_format = true;
		c->opts = opts;
		c->format_ms = monotonic_ms();
		found++;
	}
	pthread_mutex_unlock(&sup->lock);
	wake(sup);
	return rc != 0 ? rc : found;
}
