/*
 * Lets the gateway read objects through symbolic links. A walk turns a key into one without links,
 * and looks up no name outside the access key's prefix and the directories above that. Changes
 * never follow a link.
 */
#include <limits.h>

#include "s3/files/files.h"

enum { HOPS_MAX = 40 };

struct walk {
	struct bucket *bucket;
	const char *reach;
	uint32_t hops_left;
	struct text rest; /* the names that are still to be looked up, from `off` on */
	size_t off;
	dfs_obj_t *obj;
	bool is_dir;
	/* The key of obj. It is empty for the root, and has a final slash for another directory. */
	char key[KEY_MAX + 2];
};

static void
walk_fini(struct walk *w)
{
	obj_releasep(&w->obj);
	text_fini(&w->rest);
}

static void
rest_prepend(struct walk *w, const char *names)
{
	struct text rest = {0};

	text_printf(&rest, "%s%s", names, or_empty(w->rest.s) + w->off);
	text_fini(&w->rest);
	w->rest = rest;
	w->off = 0;
}

/* Go to the directory that w->key names. */
static int
walk_reopen(struct walk *w)
{
	CLEANUP(path_fini)
	struct path p = {0};
	struct bucket *b = w->bucket;

	obj_releasep(&w->obj);
	w->is_dir = true;
	if (w->key[0] == '\0')
		return dfs_dup(b->dfs, b->root, O_PATH, &w->obj);
	return path_open(b, w->key, false, &p) ?: dir_open(b, p.dir, p.name, &w->obj);
}

static int
step_up(struct walk *w)
{
	size_t len = strlen(w->key);

	if (len-- == 0)
		return ENOENT;
	while (len > 0 && w->key[len - 1] != '/')
		len--;
	w->key[len] = '\0';
	return walk_reopen(w);
}

/* Put the link's target before the remaining names. An absolute target gives ENOENT, because the
 * gateway cannot know what such a path means on a client. */
static int
link_expand(struct walk *w, dfs_obj_t *link)
{
	char target[PATH_MAX];
	daos_size_t len = sizeof(target);
	int rc = w->hops_left-- == 0 ? ELOOP : dfs_get_symlink_value(link, target, &len);

	if (rc != 0)
		return rc;
	if (len > sizeof(target) || target[0] == '/' || target[0] == '\0')
		return ENOENT;
	rest_prepend(w, target);
	return 0;
}

static int
step_down(struct walk *w, const char *name)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *next = NULL;
	const size_t len = strlen(w->key), end = len + strlen(name);
	mode_t mode;
	int rc;

	if (end > KEY_MAX || key_refusal(name, NULL) != NULL)
		return ENOENT;
	snprintf(w->key + len, sizeof(w->key) - len, "%s/", name);
	if (!starts_with(w->key, w->reach) && !starts_with(w->reach, w->key))
		return ENOENT;
	rc = dfs_lookup_rel(w->bucket->dfs, w->obj, name, O_PATH | O_NOFOLLOW, &next, &mode, NULL);
	if (rc != 0)
		return rc;
	if (S_ISLNK(mode)) {
		w->key[len] = '\0';
		return link_expand(w, next);
	}
	obj_releasep(&w->obj);
	w->obj = steal_ptr(next);
	w->is_dir = S_ISDIR(mode);
	w->key[end + w->is_dir] = '\0';
	if (!w->is_dir)
		return S_ISREG(mode) ? 0 : ENOENT;
	rc = end < KEY_MAX ? dfs_cont_link_read(w->obj, &(struct dfs_cont_link){0}) : ENOENT;
	return rc == ENODATA ? 0 : rc ?: ENOENT;
}

/* Resolve the key name by name. ELOOP: the walk has met more links than hops_left. */
static int
walk_run(struct walk *w, const char *key)
{
	int rc = w->bucket->gw->conf.follow_symlinks ? walk_reopen(w) : ENOENT;

	rest_prepend(w, key);
	while (rc == 0 && w->rest.s[w->off] != '\0') {
		const size_t len = strcspn(w->rest.s + w->off, "/");
		CLEANUP(freep)
		char *name = must(strndup(w->rest.s + w->off, len));

		w->off += len ?: 1;
		if (!w->is_dir)
			rc = ENOENT;
		else if (equal(name, ".."))
			rc = dfs_permits(w->obj, X_OK, false) ?: step_up(w);
		else if (equal(name, "."))
			rc = dfs_permits(w->obj, X_OK, false);
		else if (len > 0)
			rc = step_down(w, name);
	}
	return rc == ENOTDIR || (rc == 0 && !starts_with(w->key, w->reach)) ? ENOENT : rc;
}

int
symlink_open(struct bucket *b, const char *reach, const char *key, dfs_obj_t **ret_obj,
	     bool *ret_is_dir)
{
	CLEANUP(walk_fini)
	struct walk w = {.bucket = b, .reach = reach, .hops_left = HOPS_MAX};
	int rc = walk_run(&w, key);

	if (rc != 0)
		return rc == ELOOP ? ENOENT : rc;
	*ret_obj = steal_ptr(w.obj);
	*ret_is_dir = w.is_dir;
	return 0;
}

int
object_follow(struct bucket *b, const char *reach, const char *key, bool with_data,
	      struct object *o)
{
	CLEANUP(walk_fini)
	struct walk w = {.bucket = b, .reach = reach, .hops_left = HOPS_MAX};
	int rc = object_find(b, key, with_data, o);

	if (rc != ENOENT)
		return rc;
	rc = walk_run(&w, key);
	if (rc != 0)
		return rc == ELOOP ? ENOENT : rc;
	if (w.key[0] == '\0' || w.is_dir != (key[strlen(key) - 1] == '/'))
		return ENOENT;
	return object_find(b, w.key, with_data, o);
}

int
symlink_refusal(struct bucket *b, const char *key)
{
	CLEANUP(walk_fini)
	struct walk w = {.bucket = b, .reach = ""};

	return walk_run(&w, key) == ELOOP ? SYMLINKED : ENOENT;
}
