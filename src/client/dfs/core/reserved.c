/* The one list of reserved names, for copies, the S3 gateway and pydaos. */
#include "client/dfs/core/reserved.h"

#include <stdcountof.h>
#include <string.h>

#define DECIMAL "0123456789"
#define HEX     DECIMAL "abcdef"

static const struct pattern {
	const char *prefix, *digits, *suffix;
	size_t digits_min, digits_max;
	enum dfs_reserved of_file, of_dir;
} patterns[] = {
    {TEMP_PREFIX, HEX, "", 16, 16, DFS_RESERVED_UNFINISHED, DFS_RESERVED_UNFINISHED},
    {STAGING_PREFIX, DECIMAL, "", 1, 10, DFS_NOT_RESERVED, DFS_RESERVED_UNFINISHED},
    {PARTIAL_PREFIX, HEX, PARTIAL_SUFFIX, 16, 16, DFS_RESERVED_UNFINISHED, DFS_NOT_RESERVED},
    {BACKUP_DIR, "", "", 0, 0, DFS_NOT_RESERVED, DFS_RESERVED_STATE},
};

static bool
matches(const struct pattern *p, const char *name)
{
	size_t nr;

	if (strncmp(name, p->prefix, strlen(p->prefix)) != 0)
		return false;
	name += strlen(p->prefix);
	nr = strspn(name, p->digits);
	return nr >= p->digits_min && nr <= p->digits_max && strcmp(name + nr, p->suffix) == 0;
}

enum dfs_reserved
dfs_name_reserved(const char *name, bool is_dir)
{
	for (size_t i = 0; name[0] == '.' && i < countof(patterns); i++)
		if (matches(&patterns[i], name))
			return is_dir ? patterns[i].of_dir : patterns[i].of_file;
	return DFS_NOT_RESERVED;
}
