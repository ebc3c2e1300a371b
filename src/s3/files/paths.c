/*
 * Treats the keys of objects as paths in the container's file system. It checks keys, opens and
 * creates the directories on the way, and removes those that have become empty. A walk looks up one
 * name at a time, and follows neither symbolic links nor links to containers.
 */
#include "s3/files/files.h"

enum { NAMES_PER_READ = 512, AT_ONCE = 32, MAKE_TRIES = 8 };

const char *
key_refusal(const char *key, bool *ret_too_long)
{
	bool ignored, *too_long = ret_too_long != NULL ? ret_too_long : &ignored;

	*too_long = strlen(key) > KEY_MAX;
	if (*too_long)
		return "A key may have at most 1024 bytes.";
	do {
		size_t len = strcspn(key, "/");

		*too_long = len > DFS_MAX_NAME;
		if (*too_long)
			return "A key is a path, and may have at most 255 bytes between slashes.";
		if (len <= 2 && strspn(key, ".") == len)
			return "A key is a path, and no part of it may be empty, . or ..";
		if (starts_with(key, STAGING_PREFIX))
			return "Names that begin with " STAGING_PREFIX " are reserved.";
		key += len + (key[len] == '/');
	} while (*key != '\0');
	return NULL;
}

/* Release what a lookup has found, unless a walk may enter it. */
static int
dir_check(dfs_obj_t **dir, mode_t mode)
{
	const int rc =
	    S_ISDIR(mode) ? dfs_cont_link_read(*dir, &(struct dfs_cont_link){0}) : ENOTDIR;

	if (rc == ENODATA)
		return 0;
	obj_releasep(dir);
	return rc == 0 ? LINKED : rc;
}

int
dir_open(struct bucket *b, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir)
{
	mode_t mode;
	int rc = dfs_lookup_rel(b->dfs, parent, name, O_PATH | O_NOFOLLOW, ret_dir, &mode, NULL);

	return rc != 0 ? rc : dir_check(ret_dir, mode);
}

/* dir_open() for the directories of a key, which the next requests are likely to need too. */
static int
key_dir_open(struct bucket *b, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir)
{
	dfs_t *cache = bucket_path_cache(b);
	mode_t mode;
	int rc;

	if (cache == NULL)
		return dir_open(b, parent, name, ret_dir);
	rc = dfs_path_cache_lookup(cache, parent, name, ret_dir, &mode);
	return rc != 0 ? rc : dir_check(ret_dir, mode);
}

int
dir_make(struct bucket *b, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir)
{
	const struct dfs_new what = {.mode = S_IFDIR | 0777, .owner.umask = b->gw->conf.umask};
	struct stat st;
	int rc = EEXIST;

	for (int i = 0; rc == EEXIST && i < MAKE_TRIES; i++) {
		rc = key_dir_open(b, parent, name, ret_dir);
		if (rc != ENOENT)
			return rc;
		rc = dfs_create_as(b->dfs, parent, name, &what, ret_dir, &st);
	}
	/* Mark the directory as made by the gateway. If that fails, the directory is not removed
	 * when it becomes empty, just like one that a program has made. */
	if (rc == 0)
		dir_mark_made(b, parent, name, st.st_ctim);
	return rc == EEXIST ? EAGAIN : rc;
}

int
path_open(struct bucket *b, const char *key, bool create, struct path *p)
{
	size_t len = strlen(key);
	char *rest = p->names;
	int rc;

	p->dir = NULL;
	if (key_refusal(key, NULL) != NULL)
		return EINVAL;
	memcpy(p->names, key, len + 1);
	p->is_dir = key[len - 1] == '/';
	p->names[len - p->is_dir] = '\0';
	rc = dfs_dup(b->dfs, b->root, O_PATH, &p->dir);
	for (p->name = strsep(&rest, "/"); rc == 0 && rest != NULL; p->name = strsep(&rest, "/")) {
		CLEANUP(obj_releasep)
		dfs_obj_t *parent = steal_ptr(p->dir);

		rc = (create ? dir_make : key_dir_open)(b, parent, p->name, &p->dir);
	}
	if (rc == 0 && p->is_dir) {
		CLEANUP(obj_releasep)
		dfs_obj_t *last = NULL;

		rc = dir_open(b, p->dir, p->name, &last);
		return rc == ENOENT || rc == ENOTDIR ? 0 : rc;
	}
	return rc;
}

void
path_fini(struct path *p)
{
	obj_releasep(&p->dir);
}

/* Remove a directory if it is empty and exists only for the keys in it. ENOENT: it is gone, so go
 * on with the directory above. */
static int
prune_one(struct bucket *b, const char *key)
{
	CLEANUP(object_fini)
	struct object o = {0};
	CLEANUP(path_fini)
	struct path p;
	daos_obj_id_t oid;
	int rc = path_open(b, key, false, &p);

	if (rc == 0)
		rc = record_get(b, p.dir, p.name, false, &o);
	if (rc == 0 && !dir_is_disposable(&o))
		rc = EEXIST;
	if (rc == 0)
		rc = dfs_rmdir(b->dfs, p.dir, p.name, &oid);
	return rc == 0 ? ENOENT : rc;
}

bool
dir_may_go(struct bucket *b, dfs_obj_t *dir)
{
	daos_anchor_t anchor = {0};
	struct dfs_known known;
	struct dirent name;
	uint32_t nr = 1;

	dfs_obj_known(dir, &known);
	return (known.e.flags & E_XATTRS) != 0 &&
	       (dfs_readdir(b->dfs, dir, &anchor, &nr, &name) != 0 || nr == 0);
}

void
path_prune(struct bucket *b, const char *key)
{
	char above[KEY_MAX + 1];
	char *slash;

	snprintf(above, sizeof(above), "%s", key);
	while ((slash = strrchr(above, '/')) != NULL) {
		*slash = '\0';
		if (prune_one(b, above) != ENOENT)
			return;
	}
}

int
dir_each(struct bucket *b, dfs_obj_t *dir, name_fn_t fn, void *arg)
{
	CLEANUP(freep)
	struct dirent *names = must(malloc(NAMES_PER_READ * sizeof(*names)));
	CLEANUP(freep)
	struct dfs_entry *entries = must(malloc(NAMES_PER_READ * sizeof(*entries)));
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = NAMES_PER_READ;

		rc = dfs_readdir_entries(b->dfs, dir, &anchor, &nr, names, entries, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			rc = fn(names[i].d_name, entries[i].mode, arg);
	}
	return rc;
}

struct parallel {
	int (*fn)(void *arg, uint32_t i);
	void *arg;
	uint32_t nr, next;
	int rc;
};

static int
parallel_work(void *arg, uint32_t worker)
{
	struct parallel *p = arg;

	while (p->rc == 0 && p->next < p->nr) {
		int rc = p->fn(p->arg, p->next++);

		if (rc != 0)
			p->rc = rc;
	}
	return 0;
}

int
in_parallel(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg)
{
	struct parallel p = {.fn = fn, .arg = arg, .nr = nr};
	int rc = nr == 0 ? 0 : dc_together(min(nr, AT_ONCE), parallel_work, &p);

	return rc != 0 ? daos_der2errno(rc) : p.rc;
}
