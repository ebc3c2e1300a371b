/* Reading the mounts inside a tree from /proc/self/mountinfo (proc_pid_mountinfo(5)). */
#include "toolkit/target/mounts.h"

#include <stdio.h>
#include <string.h>

#include "base/compare.h"
#include "client/duns/place.h"

enum { FIELD_ID, FIELD_PARENT, FIELD_DEVICE, FIELD_ROOT, FIELD_POINT, FIELD_NR };

/* Decode a field in place. The kernel writes white space and backslashes as a backslash and three
 * octal digits. */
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

struct listing {
	char top[PATH_MAX];
	struct file_id id; /* that of top */
	/* If top is in a bind mount: its path from the root of its file system. */
	char inner[PATH_MAX];
	char device[32];
	/* How much of `inner` the mount that was chosen as the origin shows. */
	size_t origin_len;
	struct mounts *mounts;
};

/* Return what follows a directory in an absolute path, or NULL if the path is not within it. */
static const char *
path_after(const char *path, const char *dir)
{
	const size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

	return strncmp(path, dir, len) == 0 && (path[len] == '/' || path[len] == '\0') ? path + len
										       : NULL;
}

static int
table_read(struct listing *l, int (*take)(struct listing *l, char *const *fields))
{
	FILE *table = fopen("/proc/self/mountinfo", "re");
	char *line = NULL, *fields[FIELD_NR];
	size_t room = 0;
	int rc = 0;

	if (table == NULL)
		return errno == ENOENT ? ESTALE : errno;
	while (rc == 0 && getline(&line, &room, table) > 0) {
		char *rest = line;

		for (int i = 0; i < FIELD_NR && rest != NULL; i++)
			fields[i] = unescape(strsep(&rest, " "));
		if (rest != NULL)
			rc = take(l, fields);
	}
	if (rc == 0 && ferror(table))
		rc = EIO;
	free(line);
	fclose(table);
	return rc;
}

/* Consider one mount as the origin of the bind mount that holds top. The mount that shows most of
 * the file system is chosen, because most of top's ancestors can be reached through it. */
static int
origin_take(struct listing *l, char *const *fields)
{
	const char *below = path_after(l->inner, fields[FIELD_ROOT]);
	char path[PATH_MAX];
	struct file_id id;

	if (below == NULL || strcmp(fields[FIELD_DEVICE], l->device) != 0 ||
	    strlen(below) <= l->origin_len ||
	    snprintf(path, sizeof(path), "%s%s",
		     fields[FIELD_POINT][1] != '\0' ? fields[FIELD_POINT] : "",
		     below) >= PATH_MAX ||
	    file_id_get(AT_FDCWD, path, 0, &id) != 0 || id.dev != l->id.dev || id.ino != l->id.ino)
		return 0;
	l->origin_len = strlen(below);
	memcpy(l->mounts->origin, path, sizeof(path));
	return 0;
}

static int
mount_take(struct listing *l, char *const *fields)
{
	const char *own = path_after(l->top, fields[FIELD_POINT]);
	const char *below = path_after(fields[FIELD_POINT], l->top);
	struct mounts *m = l->mounts;
	char **paths;

	if (strtoull(fields[FIELD_ID], NULL, 10) == l->id.mount &&
	    strcmp(fields[FIELD_ROOT], "/") != 0) {
		m->in_bind = true;
		snprintf(l->device, sizeof(l->device), "%s", fields[FIELD_DEVICE]);
		if (own == NULL ||
		    snprintf(l->inner, PATH_MAX, "%s%s", fields[FIELD_ROOT], own) >= PATH_MAX)
			l->inner[0] = '\0';
	}
	if (strtoull(fields[FIELD_PARENT], NULL, 10) != l->id.mount || below == NULL ||
	    strlen(below) <= 1)
		return 0;
	paths = reallocarray(m->paths, m->nr + 1, sizeof(*paths));
	if (paths == NULL)
		return ENOMEM;
	m->paths = paths;
	if ((paths[m->nr] = strdup(below + 1)) == NULL)
		return ENOMEM;
	m->nr++;
	return 0;
}

int
mounts_list(const char *path, struct mounts *ret)
{
	struct listing l = {.mounts = ret};
	int rc = path_real(path, l.top);

	*ret = (struct mounts){0};
	if (rc != 0 || (rc = file_id_get(AT_FDCWD, l.top, 0, &l.id)) != 0)
		return rc;
	rc = table_read(&l, mount_take);
	if (rc == 0 && ret->in_bind)
		rc = table_read(&l, origin_take);
	if (ret->nr > 0)
		qsort(ret->paths, ret->nr, sizeof(*ret->paths), compare_str);
	return rc;
}

bool
mounts_have(const struct mounts *m, const char *path)
{
	return m->nr > 0 && bsearch(&path, m->paths, m->nr, sizeof(*m->paths), compare_str) != NULL;
}

void
mounts_fini(struct mounts *m)
{
	while (m->nr > 0)
		free(m->paths[--m->nr]);
	free(m->paths);
	m->paths = NULL;
}
