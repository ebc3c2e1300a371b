/*
 * Starting the child process for an address HOST:daos://..., through the remote shell that the
 * options name.
 */
#include <errno.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/time_units.h"
#include "mover/remote/remote.h"
#include "mover/mover.h"

#define LOCAL_HOST      "local"
#define DEFAULT_RSH     "ssh -T -o ServerAliveInterval=30"
#define DEFAULT_PROGRAM "daos_remote"
#define HOST_CHARS      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@:%"

enum { HOST_SIZE = 256, TIMEOUT_DEFAULT_S = 120, TIMEOUT_MAX_S = DAY_S };

const char *
remote_url(const char *text)
{
	const char *mark = strstr(text, ":daos://");

	return mark != NULL && memchr(text, '/', (size_t)(mark - text)) == NULL ? mark + 1 : NULL;
}

/* Take the host out of an address, without the brackets of IPv6, which the remote shell does not
 * want. Returns false for a host that the remote shell could take for an option. */
static bool
host_parse(const char *address, char host[HOST_SIZE])
{
	const char *end = remote_url(address) - 1;
	size_t len = 0;

	for (const char *at = address; at < end && len < HOST_SIZE - 1; at++)
		if (*at != '[' && *at != ']')
			host[len++] = *at;
	host[len] = '\0';
	return len > 0 && len < HOST_SIZE - 1 && strspn(host, HOST_CHARS) == len &&
	       host[0] != '-' && host[0] != '@' && host[len - 1] != '@' &&
	       strstr(host, "@-") == NULL;
}

static const char *
setting(const char *option, const char *variable, const char *otherwise)
{
	const char *value = option != NULL ? option : getenv(variable);

	return value != NULL && value[strspn(value, " \t")] != '\0' ? value : otherwise;
}

/* Start a shell with its three standard descriptors connected to us. They are sockets, because a
 * write to a pipe whose reader is gone would raise SIGPIPE. */
static int
shell_spawn(char *const argv[], short flags, struct remote_pipes *ret)
{
	int ends[3][2], nr = 0, rc = 0;
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attr;

	posix_spawnattr_init(&attr);
	posix_spawnattr_setflags(&attr, flags);
	posix_spawn_file_actions_init(&actions);
	for (; rc == 0 && nr < 3; nr++) {
		if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends[nr]) != 0) {
			rc = errno;
			break;
		}
		rc = posix_spawn_file_actions_adddup2(&actions, ends[nr][1], nr);
	}
	if (rc == 0)
		rc = posix_spawn(&ret->pid, "/bin/sh", &actions, &attr, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attr);
	for (int i = 0; i < nr; i++) {
		close(ends[i][1]);
		if (rc != 0)
			close(ends[i][0]);
	}
	if (rc == 0 && nr == 3)
		*ret = (struct remote_pipes){ends[0][0], ends[1][0], ends[2][0], ret->pid};
	return rc;
}

/* Return the length of the command's first word if that runs ssh, and otherwise 0. */
static int
ssh_word_len(const char *rsh)
{
	const size_t begin = strspn(rsh, " \t"), end = begin + strcspn(rsh + begin, " \t");
	const size_t name = end - MIN(end - begin, strlen("ssh"));

	return strncmp(rsh + name, "ssh", strlen("ssh")) == 0 &&
		       (name == begin || rsh[name - 1] == '/')
		   ? (int)end
		   : 0;
}

/* Return a file with an askpass program that ends the ssh which runs it. It stays open. */
static int
askpass_get(void)
{
	static const char text[] = "#!/bin/sh\nkill $PPID\n";
	static _Atomic int known = -1;
	const int fd = known < 0 ? memfd_create("askpass", MFD_CLOEXEC) : -1;

	if (fd >= 0 && write(fd, text, strlen(text)) > 0)
		known = fd;
	return known;
}

/*
 * Start the child through the remote shell.
 *
 * A further session must not ask the user anything, so it gets no terminal. ssh would then try
 * empty passwords, which can lock the account, so it gets BatchMode. An ssh inside a script lacks
 * that option, but with a DISPLAY it runs the askpass program, which ends it.
 */
static int
child_spawn(const struct mover *mover, char *host, bool is_further, struct remote_pipes *ret)
{
	const char *rsh = setting(mover->opt.rsh, "DAOS_RSH", DEFAULT_RSH);
	const int ssh_len = is_further ? ssh_word_len(rsh) : 0;
	char *program =
	    (char *)setting(mover->opt.remote_program, "DAOS_REMOTE_PROGRAM", DEFAULT_PROGRAM);
	char *script, quiet[128] = "";
	int rc;

	if (strcmp(host, LOCAL_HOST) == 0)
		return shell_spawn((char *[]){"sh", "-c", program, NULL}, 0, ret);
	if (is_further)
		snprintf(quiet, sizeof(quiet),
			 "unset SSH_ASKPASS_REQUIRE; "
			 "export DISPLAY=\"${DISPLAY:-none}\" SSH_ASKPASS=/proc/%d/fd/%d; ",
			 getpid(), askpass_get());
	if (asprintf(&script, "%sexec %.*s%s%s \"$@\"", quiet, ssh_len, rsh,
		     ssh_len > 0 ? " -o BatchMode=yes" : "", rsh + ssh_len) < 0)
		return ENOMEM;
	rc = shell_spawn((char *[]){"sh", "-c", script, "sh", host, program, NULL},
			 is_further ? POSIX_SPAWN_SETSID : 0, ret);
	free(script);
	return rc;
}

/* Read a number from the environment. *value stays as it is if the variable is unset or empty. */
static int
variable_take(struct ui *ui, const char *name, uint32_t max, uint32_t *value)
{
	const char *text = getenv(name);
	int64_t number;

	if (text == NULL || text[0] == '\0')
		return 0;
	number = uint_parse(text, 1, max);
	if (number < 0)
		return ui_fail(ui, -DER_INVAL, "%s: \"%s\" is not a number from 1 to %u", name,
			       text, max);
	*value = (uint32_t)number;
	return 0;
}

/* How many sessions each part of a command may have. The parts share one limit, because their
 * logins could otherwise crowd out the first login of another part, which cannot do without it. */
static uint32_t
sessions_default(uint32_t part_nr)
{
	return part_nr > WIRE_SESSIONS_MAX ? 1 : WIRE_SESSIONS_MAX / part_nr;
}

int
remote_open(const struct mover *mover, const char *address, struct remote **ret)
{
	struct remote_login login = {child_spawn, mover, sessions_default(mover->opt.part_nr)};
	struct ui *ui = mover->ui;
	uint32_t timeout_s = TIMEOUT_DEFAULT_S;
	struct remote_pipes pipes = {0};
	struct remote *r = NULL;
	char host[HOST_SIZE];
	int rc;

	if (!host_parse(address, host))
		return ui_fail(ui, -DER_INVAL,
			       "\"%s\" does not begin with [USER@]HOST:, or with " LOCAL_HOST
			       ": for a child on this node",
			       address);
	rc = variable_take(ui, "DAOS_REMOTE_TIMEOUT", TIMEOUT_MAX_S, &timeout_s);
	if (rc == 0)
		rc = variable_take(ui, "DAOS_REMOTE_SESSIONS", WIRE_SESSIONS_MAX,
				   &login.session_max);
	if (rc != 0)
		return rc;
	rc = child_spawn(mover, host, false, &pipes);
	if (rc == 0)
		rc = remote_attach(host, pipes, timeout_s, &r);
	if (rc == 0 && strcmp(host, LOCAL_HOST) != 0)
		remote_sessions_add(r, login);
	if (rc == 0) {
		*ret = r;
		return 0;
	}
	if (remote_trouble(r) != NULL)
		rc = ui_fail(ui, -DER_UNREACH, "%s", remote_trouble(r));
	else if (rc == EPROTONOSUPPORT)
		rc = ui_fail(ui, -DER_PROTO,
			     "daos_remote on %s does not speak version %d of the protocol; install "
			     "the same release on both sides",
			     host, WIRE_VERSION);
	else
		rc = ui_fail_errno(ui, rc, "cannot start daos_remote on %s", host);
	remote_close(r);
	return rc;
}
