/*
 * Reading and writing the file in which a daemon keeps the addresses of the servers that it has met
 * (met.h).
 */
#define LOG_FACILITY "control"
#include "toolkit/control/met.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "toolkit/control/hostlist.h"

enum { QUIET_MS = 3600000 };

bool
met_path(const char *file, const char *suffix, char path[PATH_MAX])
{
	const char *state = getenv("STATE_DIRECTORY"), *slash;

	if (file == NULL)
		return false;
	slash = strrchr(file, '/');
	if (state == NULL || state[0] != '/')
		return snprintf(path, PATH_MAX, "%s%s", file, suffix) < PATH_MAX;
	return snprintf(path, PATH_MAX, "%.*s/%s%s", (int)strcspn(state, ":"), state,
			slash != NULL ? slash + 1 : file, suffix) < PATH_MAX;
}

json_t *
met_read(const char *file)
{
	char path[PATH_MAX], line[HOST_TEXT_LEN], name[HOST_NAME_LEN];
	FILE *f = met_path(file, ".servers", path) ? fopen(path, "re") : NULL;
	json_t *addrs = json_array();
	struct stat st;
	const bool is_own =
	    f != NULL && fstat(fileno(f), &st) == 0 && (st.st_uid == 0 || st.st_uid == geteuid());
	uint16_t port;

	while (is_own && json_array_size(addrs) < MET_MAX && fgets(line, sizeof(line), f) != NULL) {
		line[strcspn(line, " \t\r\n")] = '\0';
		if (line[0] != '\0' && line[0] != '#' && host_split(line, name, &port))
			json_array_append_new(addrs, json_string(line));
	}
	if (f != NULL)
		fclose(f);
	return addrs;
}

static bool
lines_write(char *path, const json_t *addrs)
{
	FILE *f = fdopen(mkostemp(path, O_CLOEXEC), "w");
	bool ok;

	if (f == NULL)
		return false;
	fputs("# These servers are asked besides those of the configuration.\n", f);
	for (size_t i = 0; i < json_array_size(addrs); i++)
		fprintf(f, "%s\n", json_string_value(json_array_get(addrs, i)));
	ok = fflush(f) == 0 && fsync(fileno(f)) == 0;
	return fclose(f) == 0 && ok;
}

void
met_write(const char *file, const json_t *addrs)
{
	char path[PATH_MAX], next[PATH_MAX];

	if (!met_path(file, ".servers", path) || !met_path(file, ".servers.XXXXXX", next))
		return;
	if (json_array_size(addrs) == 0 ? unlink(path) == 0 || errno == ENOENT
					: lines_write(next, addrs) && rename(next, path) == 0)
		return;
	log_every(QUIET_MS, LOG_LVL_WARN,
		  "%s: cannot record the other servers: %s; set STATE_DIRECTORY, or list them in "
		  "the configuration",
		  path, strerror(errno));
	unlink(next);
}
