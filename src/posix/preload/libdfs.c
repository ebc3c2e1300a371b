/* Loading libdfs and libdaos at the first access to a container (libdfs.h). */
#include <dlfcn.h>
#include <errno.h>
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>
#include <sys/un.h>

#include "posix/preload/preload.h"

#define AGENT_DIR_DEFAULT "/var/run/daos_agent"

struct libdfs libdfs;
static struct libdfs_changes changes;

#define LIBDFS_SYMBOL(name) {#name, &libdfs.name},
#define CHANGE_SYMBOL(name) {#name, &changes.name},
static const struct {
	const char *name;
	void *place;
} symbols[] = {LIBDFS_FUNCTIONS(LIBDFS_SYMBOL) LIBDFS_CHANGES(CHANGE_SYMBOL)};

/* While the mount holds locks, a change must run in their session, because only dfuse knows which
 * process holds one. While the mount has unstored changes, it has to store them first, and to
 * decide what happens after their loss. */
const struct libdfs_changes *
changes_permit(const struct mount *m, bool in_session)
{
	if (m == NULL)
		return &changes;
	if (m->state->holds_locks && (!in_session || m->state->unstored_nr > 0))
		return NULL;
	return m->info.delays && m->state->unstored_nr > 0 ? NULL : &changes;
}

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool half_connected;

bool
connect_lock(bool wait)
{
	if (half_connected)
		return false;
	return (wait ? pthread_mutex_lock(&lock) : pthread_mutex_trylock(&lock)) == 0;
}

void
connect_unlock(void)
{
	pthread_mutex_unlock(&lock);
}

void
connect_forked(void)
{
	if (pthread_mutex_trylock(&lock) == 0)
		pthread_mutex_unlock(&lock);
	else
		half_connected = true;
}

/* The libdfs beside this library comes first: the two were built together. */
static void *
libdfs_open(int mode)
{
	char path[PATH_MAX + sizeof("libdfs.so")];
	void *library = NULL;
	Dl_info info;

	if (dladdr(&libdfs, &info) != 0 && REAL(realpath)(info.dli_fname, path) != NULL) {
		memcpy(strrchr(path, '/') + 1, "libdfs.so", sizeof("libdfs.so"));
		library = dlopen(path, mode);
	}
	return library != NULL ? library : dlopen("libdfs.so", mode);
}

/* Does something that is already loaded define libdfs's functions without being libdfs? */
static bool
has_profiler(void)
{
	void *first = dlsym(RTLD_DEFAULT, "dfs_read");
	Dl_info info;

	return first != NULL && dladdr(first, &info) != 0 &&
	       strstr(info.dli_fname, "libdfs.so") == NULL;
}

/*
 * A profiler such as Darshan wraps libdfs's functions and finds the real ones by dlsym(RTLD_NEXT),
 * for which libdfs must be global. Otherwise it stays local, so that its own dependencies do not
 * take the place of the program's.
 */
static bool
load(const char *outcome)
{
	void *library;

	libdfs.traced = has_profiler();
	library = libdfs_open(RTLD_LAZY | (libdfs.traced ? RTLD_GLOBAL : RTLD_LOCAL));
	for (size_t i = 0; library != NULL && i < countof(symbols); i++) {
		void *function = dlsym(libdfs.traced ? RTLD_DEFAULT : library, symbols[i].name);

		memcpy(symbols[i].place, &function, sizeof(function));
		if (function == NULL)
			library = NULL;
	}
	if (library == NULL) {
		say("cannot load libdfs.so (%s); install it beside this library; %s", dlerror(),
		    outcome);
		return false;
	}
	libdfs.untraced_global2local = dlsym(library, "dfs_obj_global2local");
	if (libdfs.dfs_init() != 0) {
		say("cannot start libdaos: out of memory, or a variable is wrong; %s", outcome);
		return false;
	}
	libdfs.dc_give_up_when(guard_give_up);
	return true;
}

bool
libdfs_load(const char *outcome)
{
	static bool tried, loaded;

	if (!tried)
		loaded = load(outcome);
	tried = true;
	return loaded;
}

/* The library tests this itself, because libdaos would log a line of its own, and does not know
 * where the mount's agent is. */
bool
libdfs_agent_check(const char *known_dir, const char *outcome)
{
	const char *dir = getenv("DAOS_AGENT_DRPC_DIR");
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int err = fd < 0 ? errno : 0;

	if (dir == NULL || dir[0] == '\0')
		dir = AGENT_DIR_DEFAULT;
	snprintf(addr.sun_path, sizeof(addr.sun_path), "%s/daos_agent.sock", dir);
	if (fd >= 0 && connect(fd, (struct sockaddr *)&addr, sizeof(addr)) != 0 && errno != EAGAIN)
		err = errno;
	if (fd >= 0)
		close(fd);
	if (err != 0 && known_dir[0] != '\0' && strcmp(known_dir, dir) != 0)
		say("no daos_agent answers in %s (%s); set DAOS_AGENT_DRPC_DIR=%s; %s", dir,
		    strerror(err), known_dir, outcome);
	else if (err != 0)
		say("no daos_agent answers in %s (%s); start it, or set DAOS_AGENT_DRPC_DIR to its "
		    "runtime_dir; %s",
		    dir, strerror(err), outcome);
	return err == 0;
}
