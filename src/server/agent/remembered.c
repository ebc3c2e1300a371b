/*
 * The servers that the agent asks if no access point answers: those with a replica of the
 * management service, because the service spreads its replicas over the racks and works only while
 * most of them run. A file keeps them across restarts. Its first line is the system's uuid, and
 * each further line an address. Its name has a hash of the keys that say which system is meant, so
 * an agent with another configuration does not find it.
 */
#define LOG_FACILITY "agent"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/log.h"
#include "server/agent/agent_internal.h"

enum { QUIET_MS = 3600000 };

void
remembered_path(const struct agent_conf *conf, const char *system, const char *runtime_dir,
		char path[PATH_MAX])
{
	const char *state = getenv("STATE_DIRECTORY");
	const bool has_state = state != NULL && state[0] == '/';
	uint64_t hash = hash_bytes(system, strlen(system), conf->port != NULL ? *conf->port : 0);

	for (unsigned i = 0; i < conf->access_points_count; i++)
		hash = hash_bytes(conf->access_points[i], strlen(conf->access_points[i]), hash);
	snprintf(path, PATH_MAX, "%.*s/servers.%016" PRIx64,
		 (int)(has_state ? strcspn(state, ":") : strlen(runtime_dir)),
		 has_state ? state : runtime_dir, hash);
}

void
remembered_read(const char *path, struct remembered *ret)
{
	FILE *f = fopen(path, "re");
	char line[HOST_TEXT_LEN];
	struct stat st;

	memset(ret, 0, sizeof(*ret));
	if (f == NULL)
		return;
	if (fstat(fileno(f), &st) == 0 && st.st_uid == geteuid() &&
	    fgets(line, sizeof(line), f) != NULL &&
	    uuid_parse_range(line, line + strcspn(line, "\n"), ret->system) == 0)
		while (ret->nr < REMEMBERED_MAX && fgets(line, sizeof(line), f) != NULL)
			memcpy(ret->hosts[ret->nr++], line, strcspn(line, "\n"));
	fclose(f);
}

void
remembered_update(const char *path, const Mgmt__AttachInfoRep *info)
{
	char next[PATH_MAX + sizeof(".XXXXXX")], uuid[UUID_STR_LEN];
	struct remembered old, now = {0};
	bool ok;
	int fd;

	/* Release 7 does not name its system, so nothing is remembered of it. */
	if (info->system_uuid.len == sizeof(uuid_t))
		uuid_copy(now.system, info->system_uuid.data);
	for (size_t i = 0; i < info->n_ranks && now.nr < REMEMBERED_MAX; i++) {
		const char *addr = info->ranks[i]->control_addr;

		if (addr[0] != '\0' && (now.nr == 0 || strcmp(addr, now.hosts[now.nr - 1]) != 0))
			snprintf(now.hosts[now.nr++], HOST_TEXT_LEN, "%s", addr);
	}
	remembered_read(path, &old);
	if (memcmp(&old, &now, sizeof(now)) == 0)
		return;
	snprintf(next, sizeof(next), "%s.XXXXXX", path);
	uuid_unparse_lower(now.system, uuid);
	fd = mkstemp(next);
	ok = fd >= 0 && dprintf(fd, "%s\n", uuid) > 0;
	for (uint32_t i = 0; ok && i < now.nr; i++)
		ok = dprintf(fd, "%s\n", now.hosts[i]) > 0;
	if (!ok || fsync(fd) != 0 || rename(next, path) != 0) {
		log_every(QUIET_MS, LOG_LVL_WARN, "%s: cannot record the servers: %s", path,
			  strerror(errno));
		unlink(next);
		unlink(path); /* it may be of another system */
	}
	if (fd >= 0)
		close(fd);
}
