/*
 * The wrappers of the calls that run a program. Without a mount, a program finds the container only
 * through the library, so it gets the library and its settings even if its environment lacks them.
 * These calls are made in children of vfork(), and allocate nothing.
 */
#include <dlfcn.h>
#include <stdarg.h>
#include <string.h>

#include "posix/preload/standalone.h"

#define PRELOAD "LD_PRELOAD="

enum { SETTING_MAX = 24 };

/* The library's settings as NAME=VALUE, as they were when the process started. */
static char *settings[SETTING_MAX];
static size_t setting_nr;
static char *library_path; /* if it is NULL, environments are left as they are */

static bool
has_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

void
exec_init(void)
{
	Dl_info own;

	if (!standalone_configured() || dladdr(settings, &own) == 0)
		return;
	library_path = REAL(realpath)(own.dli_fname, NULL);
	for (char **e = environ; *e != NULL && setting_nr < SETTING_MAX; e++)
		if ((has_prefix(*e, "D_IL_") || has_prefix(*e, "DAOS_AGENT_DRPC_DIR=")) &&
		    (settings[setting_nr] = strdup(*e)) != NULL)
			setting_nr++;
}

/* Return the position in `env` of the variable that `setting` sets, or nr if it is missing. */
static size_t
variable_find(char *const env[], size_t nr, const char *setting)
{
	size_t len = strcspn(setting, "=") + 1, i = 0;

	while (i < nr && strncmp(env[i], setting, len) != 0)
		i++;
	return i;
}

struct spawn {
	pid_t *pid;
	const posix_spawn_file_actions_t *actions;
	const posix_spawnattr_t *attr;
};

struct exec {
	int fd; /* the program, if path is NULL */
	const char *path;
	bool search; /* in PATH */
	char *const *argv;
	const struct spawn *spawn; /* NULL if the program replaces this one */
};

static int
exec_real(const struct exec *x, char *const env[])
{
	const struct spawn *s = x->spawn;

	if (s != NULL)
		return (x->search ? REAL(posix_spawnp) : REAL(posix_spawn))(
		    s->pid, x->path, s->actions, s->attr, x->argv, env);
	if (x->path == NULL)
		return REAL(fexecve)(x->fd, x->argv, env);
	return x->search ? REAL(execvpe)(x->path, x->argv, env)
			 : REAL(execve)(x->path, x->argv, env);
}

static int
exec_completed(const struct exec *x, char *const given[], size_t nr)
{
	size_t at = variable_find(given, nr, PRELOAD);
	const char *others = at < nr ? given[at] : PRELOAD;
	char preload[strlen(others) + strlen(library_path) + 2];
	char *env[nr + SETTING_MAX + 2];

	for (size_t i = 0; i < nr; i++)
		env[i] = given[i];
	if (strstr(others, library_name) == NULL) {
		char *end = stpcpy(preload, others);

		stpcpy(stpcpy(end, end[-1] == '=' ? "" : ":"), library_path);
		env[at] = preload;
		nr += at == nr;
	}
	for (size_t i = 0; i < setting_nr; i++)
		if (variable_find(env, nr, settings[i]) == nr)
			env[nr++] = settings[i];
	env[nr] = NULL;
	return exec_real(x, env);
}

static int
exec_run(const struct exec *x, char *const env[])
{
	size_t nr = 0;

	lazy_end_all();
	if (library_path == NULL)
		return exec_real(x, env);
	while (env != NULL && env[nr] != NULL)
		nr++;
	return exec_completed(x, env, nr);
}

static int
wrap_execve(const char *path, char *const argv[], char *const envp[])
{
	CALL c = {.fd = AT_FDCWD, .path = path};

	if (path == NULL)
		return result_of(EFAULT);
	return standalone_call(&c) ? -1
				   : exec_run(&(struct exec){.path = c.path, .argv = argv}, envp);
}
WRAP(execve, wrap_execve);

static int
wrap_execv(const char *path, char *const argv[])
{
	return wrap_execve(path, argv, environ);
}
WRAP(execv, wrap_execv);

static int
wrap_execle(const char *path, const char *first, ...)
{
	size_t nr = 1; /* with the NULL at the end */
	va_list args;

	va_start(args, first);
	for (const char *arg = first; arg != NULL; arg = va_arg(args, const char *))
		nr++;
	va_end(args);

	char *argv[nr], **envp;

	argv[0] = (char *)first;
	va_start(args, first);
	for (size_t i = 1; i < nr; i++)
		argv[i] = va_arg(args, char *);
	envp = va_arg(args, char **);
	va_end(args);
	return wrap_execve(path, argv, envp);
}
WRAP(execle, wrap_execle);

static int
wrap_execvpe(const char *file, char *const argv[], char *const envp[])
{
	return exec_run(&(struct exec){.path = file, .search = true, .argv = argv}, envp);
}
WRAP(execvpe, wrap_execvpe);

static int
wrap_execvp(const char *file, char *const argv[])
{
	return wrap_execvpe(file, argv, environ);
}
WRAP(execvp, wrap_execvp);

static int
wrap_fexecve(int fd, char *const argv[], char *const envp[])
{
	return exec_run(&(struct exec){.fd = fd, .argv = argv}, envp);
}
WRAP(fexecve, wrap_fexecve);

static int
wrap_posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
		 const posix_spawnattr_t *attr, char *const argv[], char *const envp[])
{
	const struct spawn s = {pid, actions, attr};

	return exec_run(&(struct exec){.path = path, .argv = argv, .spawn = &s}, envp);
}
WRAP(posix_spawn, wrap_posix_spawn);

static int
wrap_posix_spawnp(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
		  const posix_spawnattr_t *attr, char *const argv[], char *const envp[])
{
	const struct spawn s = {pid, actions, attr};

	return exec_run(&(struct exec){.path = path, .search = true, .argv = argv, .spawn = &s},
			envp);
}
WRAP(posix_spawnp, wrap_posix_spawnp);
