/*
 * The notice about a new container without redundancy. Each pool has its own default, so the user's
 * state directory has an empty file for each pool about which the user was told.
 */
#include "cli/daos/redundancy_notice.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns false if the notice is recorded already. If it cannot be recorded, it is repeated. */
static bool
notice_record(const char *pool_uuid)
{
	const char *top = getenv("XDG_STATE_HOME"), *below = "";
	char path[PATH_MAX];
	int fd;

	if (top == NULL || top[0] != '/') {
		top = getenv("HOME");
		below = "/.local/state";
	}
	if (top == NULL || top[0] != '/' ||
	    snprintf(path, sizeof(path), "%s%s/daos/no-redundancy.%s", top, below, pool_uuid) >=
		(int)sizeof(path))
		return true;
	for (char *slash = path + strlen(top); slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		(void)mkdir(path, 0700);
		*slash = '/';
	}
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return errno != EEXIST;
	close(fd);
	return true;
}

static bool
class_is_redundant(const json_t *created, const char *key)
{
	const char *name = json_string_value(json_object_get(created, key));

	return name != NULL && (strncmp(name, "RP_", 3) == 0 || strncmp(name, "EC_", 3) == 0);
}

void
redundancy_notice(daos_prop_t *asked, const json_t *created)
{
	if (!isatty(STDERR_FILENO) ||
	    json_integer_value(json_object_get(created, "redundancy_factor")) != 0 ||
	    (asked != NULL && daos_prop_entry_get(asked, DAOS_PROP_CO_REDUN_FAC) != NULL))
		return;
	if (class_is_redundant(created, "file_object_class") &&
	    class_is_redundant(created, "dir_object_class"))
		return;
	if (notice_record(json_string_value(json_object_get(created, "pool_uuid"))))
		fprintf(stderr,
			"NOTICE: %s no redundancy, so one failed drive can lose data. To survive "
			"a failure, create the container with --properties=rd_fac:1. This notice "
			"appears once for each pool.\n",
			class_is_redundant(created, "file_object_class")
			    ? "the directories of this container have"
			    : "this container has");
}
