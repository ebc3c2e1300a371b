/* The file of the servers that were met: see met.h. */
#define LOG_FACILITY "control"
#include "server/control/met.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "client/control/hostlist.h"

enum { QUIET_MS = 3600000 };

bool
met_path(const struct server_conf *conf, const char *suffix, char path[PATH_MAX])
{
	const char *state = getenv("STATE_DIRECTORY"), *file, *slash;

	if (conf->file == NULL)
		return false;
	file = conf_path(conf->file);
	slash = strrchr(file, '/');
	if (state == NULL || state[0] != '/')
		return snprintf(path, PATH_MAX, "%s%s", file, suffix) < PATH_MAX;
	return snprintf(path, PATH_MAX, "%.*s/%s%s", (int)strcspn(state, ":"), state,
			slash != NULL ? slash + 1 : file, suffix) < PATH_MAX;
}

json_t *
met_read(const struct server_conf *conf)
{
	char path[PATH_MAX], line[HOST_TEXT_LEN], name[HOST_NAME_LEN];
	FILE *f = met_path(conf, ".servers", path) ? fopen(path, "re") : NULL;
	json_t *addrs = json_array();
	uint16_t port;

	while (f != NULL && json_array_size(addrs) < MET_MAX &&
	       fgets(line, sizeof(line), f) != NULL) {
		line[strcspn(line, " \t\r\n")] = '\0';
		if (line[0] != '\0' && line[0] != '#' && host_split(line, name, &port))
			json_array_append_new(addrs, json_string(line));
	}
	if (f != NULL)
		fclose(f);
	return addrs;
}

static bool
lines_write(const char *path, const json_t *addrs)
{
	FILE *f = fopen(path, "we");
	bool ok;

	if (f == NULL)
		return false;
	fputs("# daos_server asks these servers before it forms a system on empty storage.\n", f);
	for (size_t i = 0; i < json_array_size(addrs); i++)
		fprintf(f, "%s\n", json_string_value(json_array_get(addrs, i)));
	ok = fflush(f) == 0 && fsync(fileno(f)) == 0;
	return fclose(f) == 0 && ok;
}

void
met_write(const struct server_conf *conf, const json_t *addrs)
{
	char path[PATH_MAX], next[PATH_MAX];

	if (!met_path(conf, ".servers", path) || !met_path(conf, ".servers.new", next))
		return;
	if (json_array_size(addrs) == 0 ? unlink(path) == 0 || errno == ENOENT
					: lines_write(next, addrs) && rename(next, path) == 0)
		return;
	log_every(QUIET_MS, LOG_LVL_WARN,
		  "%s: cannot record the other servers: %s; set STATE_DIRECTORY, or list them in "
		  "mgmt_svc_replicas",
		  path, strerror(errno));
	unlink(next);
}
