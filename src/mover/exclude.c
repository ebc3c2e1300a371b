/* The patterns of rsync(1), "PATTERN MATCHING RULES". The first one that matches decides. */
#include "mover/exclude.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum { CLASS_BYTES_MAX = 512 };

/* The length of the part of a glob that stands for one character, or 0 if that part is
 * malformed. */
static size_t
token_len(const char *glob)
{
	const char *at = glob + 1;

	if (*glob == '\\')
		return *at != '\0' ? 2 : 0;
	if (*glob != '[')
		return 1;
	at += *at == '!' || *at == '^';
	for (at += *at == ']'; *at != ']'; at++) {
		const char *end = strncmp(at, "[:", 2) == 0 ? strstr(at + 2, ":]") : NULL;

		at = end != NULL ? end + 1 : at + (*at == '\\');
		if (*at == '\0')
			return 0;
	}
	return at - glob < CLASS_BYTES_MAX ? (size_t)(at - glob) + 1 : 0;
}

static bool
token_matches(const char *glob, char c)
{
	char class[CLASS_BYTES_MAX + 1];

	if (*glob == '?')
		return c != '/';
	if (*glob != '[')
		return c == glob[*glob == '\\'];
	*(char *)mempcpy(class, glob, token_len(glob)) = '\0';
	return c != '/' && fnmatch(class, (char[]){c, '\0'}, 0) == 0;
}

/* Match a text against a glob. After a mismatch it tries again with the last * taking one more
 * character, or else the last ** does. */
static bool
glob_matches(const char *glob, const char *text, bool with_contents)
{
	struct retry {
		const char *glob, *text;
	} star = {0}, stars = {0};

	while (*glob != '\0' || !(*text == '\0' || (with_contents && *text == '/'))) {
		const size_t star_nr = strspn(glob, "*");

		if (star_nr > 0) {
			glob += star_nr;
			star.glob = NULL;
			*(star_nr == 1 ? &star : &stars) = (struct retry){glob, text};
		} else if (*text != '\0' && token_matches(glob, *text)) {
			glob += token_len(glob);
			text++;
		} else if (star.glob != NULL && *star.text != '\0' && *star.text != '/') {
			glob = star.glob;
			text = ++star.text;
		} else if (stars.glob != NULL && *stars.text != '\0') {
			star.glob = NULL;
			glob = stars.glob;
			text = ++stars.text;
		} else {
			return false;
		}
	}
	return true;
}

static bool
tail_matches(const struct exclude *e, const char *tail, bool is_dir)
{
	const char *slash = strrchr(tail, '/');
	char *dir;
	bool matches;

	if (!e->has_wildcards)
		return strcmp(e->glob, tail) == 0;
	if (!e->with_contents || is_dir)
		return glob_matches(e->glob, tail, e->with_contents);
	dir = slash != NULL ? strndup(tail, (size_t)(slash - tail)) : NULL;
	matches = dir != NULL && glob_matches(e->glob, dir, true);
	free(dir);
	return matches;
}

static bool
exclude_matches(const struct exclude *e, const char *path, bool is_dir)
{
	if (e->only_dirs && !is_dir)
		return false;
	while (!tail_matches(e, path, is_dir)) {
		path = strchr(path, '/');
		if (path == NULL || e->anchored)
			return false;
		path++;
	}
	return true;
}

bool
excludes_have_mount(const struct excludes *x, const char *dir_path, const char *name)
{
	const size_t len = strlen(dir_path);

	for (uint32_t i = 0; i < x->nr; i++)
		if (x->v[i].is_mount && strncmp(x->v[i].glob, dir_path, len) == 0 &&
		    strcmp(x->v[i].glob + len, name) == 0)
			return true;
	return false;
}

bool
excludes_match(const struct excludes *x, const char *path, bool is_dir)
{
	if (excludes_have_mount(x, "", path))
		return true;
	for (uint32_t i = 0; i < x->nr; i++)
		if (exclude_matches(&x->v[i], path, is_dir))
			return !x->v[i].includes;
	return false;
}

bool
excludes_depend_on(const struct excludes *x, const char *dir)
{
	for (uint32_t i = 0; i < x->nr; i++) {
		const struct exclude *e = &x->v[i];
		const size_t fixed_len = e->anchored ? strcspn(e->glob, "*?[\\") : 0;

		if (e->sees_path && strncmp(e->glob, dir, MIN(fixed_len, strlen(dir))) == 0)
			return true;
	}
	return false;
}

static bool
suffix_cut(char *text, const char *suffix)
{
	const size_t len = strlen(text), cut_len = strlen(suffix);
	const bool has = len > cut_len && strcmp(text + len - cut_len, suffix) == 0;

	if (has)
		text[len - cut_len] = '\0';
	return has;
}

static int
exclude_parse(const char *text, struct exclude *e)
{
	*e = (struct exclude){.text = strdup(text), .has_wildcards = strpbrk(text, "*?[") != NULL};
	e->is_mount = strncmp(text, MOUNT_PATTERN, strlen(MOUNT_PATTERN)) == 0;
	if (e->is_mount) {
		text += strlen(MOUNT_PATTERN) - 1;
		e->has_wildcards = false;
	}
	e->includes = strncmp(text, "+ ", 2) == 0;
	if (e->includes || strncmp(text, "- ", 2) == 0)
		text += 2;
	e->anchored = *text == '/';
	if (strncmp(text, "**/", 3) == 0 && text[3] != '\0') /* also no directory at all */
		text += 3;
	e->glob = strdup(text + e->anchored);
	if (e->text == NULL || e->glob == NULL)
		return ENOMEM;
	e->only_dirs = suffix_cut(e->glob, "/");
	e->sees_path = strchr(e->glob, '/') != NULL || strstr(e->glob, "**") != NULL;
	e->with_contents = !e->is_mount && suffix_cut(e->glob, "/***");
	for (const char *at = e->glob; e->has_wildcards && *at != '\0'; at += token_len(at))
		if (token_len(at) == 0)
			return EINVAL;
	return e->glob[0] != '\0' ? 0 : EINVAL;
}

int
excludes_add(struct excludes *x, const char *text)
{
	struct exclude *v;

	if (strcmp(text, "!") == 0) {
		excludes_fini(x);
		return 0;
	}
	v = reallocarray(x->v, x->nr + 1, sizeof(*v));
	if (v == NULL)
		return ENOMEM;
	x->v = v;
	return exclude_parse(text, &v[x->nr++]);
}

void
excludes_fini(struct excludes *x)
{
	for (uint32_t i = 0; i < x->nr; i++) {
		free(x->v[i].text);
		free(x->v[i].glob);
	}
	free(x->v);
	*x = (struct excludes){0};
}
