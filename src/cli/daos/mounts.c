/* Reading the mounts inside a tree from /proc/self/mountinfo (proc_pid_mountinfo(5)). */
#include "cli/daos/mounts.h"

#include <stdio.h>
#include <string.h>

#include "client/duns/place.h"

enum { FIELD_ID, FIELD_PARENT, FIELD_DEVICE, FIELD_ROOT, FIELD_POINT, FIELD_NR };

/* The kernel writes white space and backslashes as a backslash and three octal digits. */
static char *
unescape(char *text)
{
	char *to = text;

	for (const char *at = text; *at != '\0'; at++) {
		if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
			*to++ = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
			at += 3;
		} else {
			*to++ = *at;
		}
	}
	*to = '\0';
	return text;
}

static int
line_take(char *line, const char *top, uint64_t top_id, struct mounts *m)
{
	const size_t len = strcmp(top, "/") == 0 ? 0 : strlen(top);
	char *fields[FIELD_NR], **paths;
	const char *point;

	for (int i = 0; i < FIELD_NR; i++)
		if ((fields[i] = strsep(&line, " ")) == NULL)
			return 0;
	if (strtoull(fields[FIELD_ID], NULL, 10) == top_id)
		m->in_bind = strcmp(fields[FIELD_ROOT], "/") != 0;
	point = unescape(fields[FIELD_POINT]);
	if (strtoull(fields[FIELD_PARENT], NULL, 10) != top_id || strncmp(point, top, len) != 0 ||
	    point[len] != '/' || point[len + 1] == '\0')
		return 0;
	paths = reallocarray(m->paths, m->nr + 1, sizeof(*paths));
	if (paths == NULL)
		return ENOMEM;
	m->paths = paths;
	if ((paths[m->nr] = strdup(point + len + 1)) == NULL)
		return ENOMEM;
	m->nr++;
	return 0;
}

static int
mount_path_cmp(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

int
mounts_list(const char *path, struct mounts *ret)
{
	char top[PATH_MAX], *line = NULL;
	struct file_id id;
	size_t room = 0;
	FILE *table;
	int rc = path_real(path, top);

	*ret = (struct mounts){0};
	if (rc != 0 || (rc = file_id_get(AT_FDCWD, top, 0, &id)) != 0)
		return rc;
	table = fopen("/proc/self/mountinfo", "re");
	if (table == NULL)
		return errno == ENOENT ? ESTALE : errno;
	while (rc == 0 && getline(&line, &room, table) > 0)
		rc = line_take(line, top, id.mount, ret);
	if (rc == 0 && ferror(table))
		rc = EIO;
	free(line);
	fclose(table);
	if (ret->nr > 0)
		qsort(ret->paths, ret->nr, sizeof(*ret->paths), mount_path_cmp);
	return rc;
}

bool
mounts_have(const struct mounts *m, const char *path)
{
	return m->nr > 0 &&
	       bsearch(&path, m->paths, m->nr, sizeof(*m->paths), mount_path_cmp) != NULL;
}

void
mounts_fini(struct mounts *m)
{
	while (m->nr > 0)
		free(m->paths[--m->nr]);
	free(m->paths);
	m->paths = NULL;
}
