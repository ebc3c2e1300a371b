/*
 * Lists the keys of a bucket in the order of their bytes, as S3 demands. Directories are stored in
 * the order of hashes, so a walk reads and sorts each one whole, with a slash after the names of
 * subdirectories. Between two pages the gateway keeps the walk's stack as a cursor. A page that
 * finds no cursor reads the directories again.
 */
#include "base/compare.h"
#include "s3/files/files.h"

enum {
	KEPT_NAMES_MIN = 2000, /* a cursor with fewer names left is not kept */
	CURSORS_BYTES_MAX = 128 << 20,
	CURSORS_MAX = 256,
	CURSOR_IDLE_S = 60,
	DEPTH_MAX = KEY_MAX / 2 + 1,
	/* How many nested symbolic links to directories a listing follows below its prefix. Each
	 * level multiplies the work. */
	NESTED_LINKS_MAX = 2,
	LOG_LINES_PER_MINUTE = 10,
};

/* One directory on the walk's stack, with its sorted names. The empty name stands for the directory
 * itself, if that is an object. */
struct frame {
	struct frame *up;
	size_t path_len;
	dfs_obj_t *dir; /* NULL between pages */
	bool is_symlink;
	char *bytes;
	size_t len, cap;
	char **names;
	size_t nr, next;
};

struct cursor {
	struct cursor *next;
	uuid_t bucket;
	const struct user *user; /* who was allowed to read these names */
	uint64_t id, kept_ns;
	size_t bytes;
	char *prefix, *delimiter, *reach;
	bool with_dirs;
	uint32_t omitted_nr; /* symbolic links that the listing has left out */
	struct text omitted; /* the first of them, URL-encoded */
	bool logged;
	struct text after; /* the last key or common prefix that was given out */
	struct frame *top;
	char
	    path[KEY_MAX + DFS_MAX_NAME + 2]; /* of the top frame, and the name under examination */
};

struct cursors {
	pthread_mutex_t lock;
	struct cursor *first;           /* newest first */
	uint64_t log_minute, logged_nr; /* see may_log() */
};

static void
frame_pop(struct cursor *c)
{
	struct frame *f = c->top;

	c->top = f->up;
	obj_releasep(&f->dir);
	free(f->bytes);
	free(f->names);
	free(f);
}

static void
cursor_destroyp(struct cursor **cursor)
{
	while (*cursor != NULL) {
		struct cursor *c = *cursor;

		*cursor = c->next;
		while (c->top != NULL)
			frame_pop(c);
		free(c->prefix);
		free(c->delimiter);
		free(c->reach);
		text_fini(&c->omitted);
		text_fini(&c->after);
		free(c);
	}
}

/* --- cursors between pages --- */

struct cursors *
cursors_create(void)
{
	struct cursors *all = must(calloc(1, sizeof(*all)));

	pthread_mutex_init(&all->lock, NULL);
	return all;
}

/* Cursors go when they are old, too many or too large. The newest one stays however large it is. */
bool
cursors_expire(struct cursors *all)
{
	struct cursor **at = &all->first, *old;
	size_t bytes = 0;
	uint32_t nr = 0;

	pthread_mutex_lock(&all->lock);
	for (; *at != NULL && nr < CURSORS_MAX; at = &(*at)->next, nr++) {
		bytes += (*at)->bytes;
		if ((nr > 0 && bytes > CURSORS_BYTES_MAX) ||
		    monotonic_ns() - (*at)->kept_ns > CURSOR_IDLE_S * SECOND_NS)
			break;
	}
	old = steal_ptr(*at);
	pthread_mutex_unlock(&all->lock);
	cursor_destroyp(&old);
	return nr > 0;
}

static void
cursor_keep(struct cursors *all, struct cursor **cursor)
{
	struct cursor *c = *cursor;
	size_t left = 0;

	c->bytes = 0;
	for (struct frame *f = c->top; f != NULL; f = f->up) {
		obj_releasep(&f->dir);
		left += f->nr - f->next;
		c->bytes += f->len + f->nr * sizeof(*f->names);
	}
	if (left < KEPT_NAMES_MIN && c->bytes < KEPT_NAMES_MIN * 64UL)
		return;
	c->kept_ns = monotonic_ns();
	pthread_mutex_lock(&all->lock);
	c->next = all->first;
	all->first = steal_ptr(*cursor);
	pthread_mutex_unlock(&all->lock);
	cursors_expire(all);
}

/* Return whether the cursor can serve the listing's next page. It may be behind that page, because
 * other gateways may have served the pages in between. */
static bool
cursor_fits(const struct cursor *c, const struct bucket *b, const struct listing *l)
{
	int order = strcmp(c->after.s, l->after);

	return c->user == b->user && c->id == l->id && (order == 0 || (order < 0 && l->id != 0)) &&
	       uuid_compare(c->bucket, b->uuid) == 0 && equal(c->prefix, l->prefix) &&
	       equal(c->delimiter, l->delimiter) && equal(c->reach, l->reach) &&
	       c->with_dirs == l->with_dirs;
}

static struct cursor *
cursor_take(struct bucket *b, const struct listing *l)
{
	struct cursors *all = b->gw->cursors;
	struct cursor **at = &all->first, *c;

	pthread_mutex_lock(&all->lock);
	while (*at != NULL && !cursor_fits(*at, b, l))
		at = &(*at)->next;
	c = *at;
	if (c != NULL)
		*at = steal_ptr(c->next);
	pthread_mutex_unlock(&all->lock);
	return c;
}

/* --- reading a directory --- */

/* Put a name of the top frame behind its path. */
static const char *
path_with(struct cursor *c, const char *name, size_t len, bool is_dir)
{
	char *end = mempcpy(c->path + c->top->path_len, name, len);

	end[0] = '/';
	end[is_dir] = '\0';
	return c->path;
}

/* Can this key, or with is_dir one below it, come after the last one? */
static bool
is_ahead(const struct cursor *c, const char *key, bool is_dir)
{
	return strcmp(key, c->after.s) > 0 || (is_dir && starts_with(c->after.s, key));
}

static int
name_add(struct cursor *c, const char *name, size_t len, bool is_dir)
{
	const char *key = path_with(c, name, len, is_dir);
	struct frame *f = c->top;
	size_t bytes = len + is_dir + 1;

	if (f->path_len + bytes - 1 > KEY_MAX || !is_ahead(c, key, is_dir) ||
	    !(starts_with(key, c->prefix) || (is_dir && starts_with(c->prefix, key))))
		return 0;
	if (f->len + bytes > f->cap) {
		char *grown = realloc(f->bytes, 2 * f->cap + 4096);

		if (grown == NULL)
			return ENOMEM;
		f->bytes = grown;
		f->cap = 2 * f->cap + 4096;
	}
	memcpy(f->bytes + f->len, key + f->path_len, bytes);
	f->len += bytes;
	f->nr++;
	return 0;
}

/* Return whether the error means that a name has no keys: it has gone, is closed to the user, or is
 * in another container. */
static bool
is_absent(int rc)
{
	return rc == ENOENT || rc == ENOTDIR || rc == EACCES || rc == LINKED;
}

static void
omission_note(struct cursor *c, const char *key)
{
	if (c->omitted_nr++ == 0)
		text_url(&c->omitted, key, true);
}

static bool
may_log(struct cursors *all)
{
	const uint64_t minute = monotonic_ns() / (60 * SECOND_NS);
	bool may;

	pthread_mutex_lock(&all->lock);
	if (minute > all->log_minute) {
		all->log_minute = minute;
		all->logged_nr = 0;
	}
	may = all->logged_nr++ < LOG_LINES_PER_MINUTE;
	pthread_mutex_unlock(&all->lock);
	return may;
}

/* A listing logs only the first of its pages that leaves links out. */
static void
omissions_log(const struct bucket *b, struct cursor *c)
{
	if (c->omitted_nr == 0 || c->logged || !may_log(b->gw->cursors))
		return;
	say("a listing of %s leaves out %u symbolic link%s, such as %s; %s", b->name, c->omitted_nr,
	    c->omitted_nr == 1 ? "" : "s", c->omitted.s,
	    b->gw->conf.follow_symlinks
		? "a link must be relative, must not loop, and must lead to something that the key "
		  "may read"
		: "--follow-symlinks serves those that stay within what the key may read");
	c->logged = true;
}

/* Would a link to this directory make the walk endless, or too long? */
static bool
is_too_deep(const struct cursor *c, dfs_obj_t *dir)
{
	daos_obj_id_t oid, above;
	uint32_t nr = 0;

	dfs_obj2id(dir, &oid);
	for (const struct frame *f = c->top; f != NULL; f = f->up) {
		dfs_obj2id(f->dir, &above);
		if (above.lo == oid.lo && above.hi == oid.hi)
			return true;
		nr += f->is_symlink && f->path_len > strlen(c->prefix);
	}
	return nr >= NESTED_LINKS_MAX;
}

static int
symlink_add(struct bucket *b, struct cursor *c, const char *name)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *target = NULL;
	const char *key = path_with(c, name, strlen(name), true);
	bool is_dir;
	int rc;

	if (!starts_with(key, c->prefix) || !is_ahead(c, key, true))
		return 0;
	key = path_with(c, name, strlen(name), false);
	rc = symlink_open(b, c->reach, key, &target, &is_dir);
	if (rc == 0 && !(is_dir && is_too_deep(c, target)))
		return name_add(c, name, strlen(name), is_dir);
	omission_note(c, key);
	return is_absent(rc) ? 0 : rc;
}

struct reading {
	struct bucket *bucket;
	struct cursor *cursor;
};

/* A reserved name is listed only if it came through S3, as those of a backup into a bucket do. */
static int
entry_add(const char *name, mode_t mode, void *arg)
{
	const struct reading *r = arg;

	if ((!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode)) ||
	    starts_with(name, STAGING_PREFIX))
		return 0;
	if (dfs_name_reserved(name, S_ISDIR(mode)) != DFS_NOT_RESERVED) {
		CLEANUP(object_fini)
		struct object o = {0};
		int rc = record_get(r->bucket, r->cursor->top->dir, name, false, &o);

		if (rc != 0 || o.whole.attr == NULL)
			return rc == ENOENT ? 0 : rc;
	}
	if (S_ISLNK(mode))
		return symlink_add(r->bucket, r->cursor, name);
	return name_add(r->cursor, name, strlen(name), S_ISDIR(mode));
}

static int
frame_sort(struct frame *f)
{
	char *name = f->bytes;

	f->names = calloc(f->nr + 1, sizeof(*f->names));
	if (f->names == NULL)
		return ENOMEM;
	for (size_t i = 0; i < f->nr; i++, name += strlen(name) + 1)
		f->names[i] = name;
	qsort(f->names, f->nr, sizeof(*f->names), compare_str);
	return 0;
}

/* Open a frame whose name is no directory, but may be a symbolic link to one. */
static int
frame_follow(struct bucket *b, struct cursor *c, struct frame *f, const char *name)
{
	CLEANUP(freep)
	char *key = must(strndup(c->path, f->path_len));
	struct stat st;
	int rc = dfs_stat(b->dfs, f->up->dir, name, &st);

	if (rc != 0 || !S_ISLNK(st.st_mode))
		return rc ?: ENOTDIR;
	f->is_symlink = true;
	rc = symlink_open(b, c->reach, key, &f->dir, &(bool){0});
	if (is_absent(rc))
		omission_note(c, key);
	return rc;
}

/* Open the directory of a frame, and those above it. */
static int
frame_open(struct bucket *b, struct cursor *c, struct frame *f)
{
	struct frame *chain[DEPTH_MAX + 1];
	char name[DFS_MAX_NAME + 1];
	uint32_t nr = 0;
	int rc = 0;

	for (; f != NULL && f->dir == NULL; f = f->up)
		chain[nr++] = f;
	while (rc == 0 && nr > 0) {
		f = chain[--nr];
		if (f->up == NULL) {
			rc = dfs_dup(b->dfs, b->root, O_PATH, &f->dir);
			continue;
		}
		snprintf(name, sizeof(name), "%.*s", (int)(f->path_len - f->up->path_len - 1),
			 c->path + f->up->path_len);
		rc = dir_open(b, f->up->dir, name, &f->dir);
		if (rc == ENOTDIR)
			rc = frame_follow(b, c, f, name);
	}
	return rc;
}

static int
marker_add(struct bucket *b, struct cursor *c)
{
	CLEANUP(object_fini)
	struct object o = {0};
	struct frame *f = c->top;
	struct path p = {.dir = f->up->dir, .name = p.names, .is_dir = true};
	int rc;

	snprintf(p.names, sizeof(p.names), "%.*s", (int)(f->path_len - f->up->path_len - 1),
		 c->path + f->up->path_len);
	rc = object_get(b, &p, false, &o);
	return rc == 0 ? name_add(c, "", 0, false) : rc == ENOENT ? 0 : rc;
}

/* Enter the directory whose key is in c->path. It is not read if the prefix already names the next
 * directory on the way. */
static int
frame_push(struct bucket *b, struct cursor *c)
{
	struct frame *f = must(calloc(1, sizeof(*f)));
	const char *way, *slash;
	int rc;

	*f = (struct frame){.up = c->top, .path_len = strlen(c->path)};
	c->top = f;
	way = c->prefix + min(f->path_len, strlen(c->prefix));
	slash = strchr(way, '/');
	rc = frame_open(b, c, f);
	if (c->with_dirs && slash == NULL && f->up != NULL &&
	    (rc == 0 || rc == LINKED || rc == EACCES))
		rc = name_add(c, "", 0, false) ?: rc;
	if (rc == 0 && slash != NULL)
		rc = name_add(c, way, slash - way, true);
	else if (rc == 0 && (f->up == NULL || c->with_dirs || (rc = marker_add(b, c)) == 0))
		rc = dir_each(b, f->dir, entry_add, &(struct reading){b, c});
	if (rc == LINKED && f->path_len <= strlen(c->prefix) + 1) /* the prefix names the link */
		return rc;
	if (f->up != NULL && is_absent(rc))
		rc = 0;
	return rc != 0 ? rc : frame_sort(f);
}

/* --- walking --- */

/* The length of the common prefix that stands for this key, or 0. */
static size_t
common_len(const struct cursor *c, const char *key)
{
	const char *found;

	if (*c->delimiter == '\0' || !starts_with(key, c->prefix))
		return 0;
	found = strstr(key + strlen(c->prefix), c->delimiter);
	return found == NULL ? 0 : found - key + strlen(c->delimiter);
}

/* Go to the next item, which is then in c->path. The walk has ended if c->top is NULL. */
static int
cursor_seek(struct bucket *b, struct cursor *c, bool *ret_is_prefix)
{
	int rc = 0;

	while (rc == 0 && c->top != NULL) {
		struct frame *f = c->top;
		const char *name = f->names[f->next];
		size_t len, common;
		bool is_dir;

		if (name == NULL) {
			frame_pop(c);
			continue;
		}
		len = strlen(name);
		is_dir = len > 0 && name[len - 1] == '/';
		common = common_len(c, path_with(c, name, len, false));
		*ret_is_prefix = common > 0 || (c->with_dirs && len == 0);
		if (common > 0) {
			c->path[common] = '\0';
			is_dir = false;
		}
		if (!is_dir && is_ahead(c, c->path, false))
			return 0;
		f->next++;
		if (is_dir && is_ahead(c, c->path, true))
			rc = frame_push(b, c);
	}
	return rc;
}

static int
page_collect(struct bucket *b, struct cursor *c, struct listing *l)
{
	for (;;) {
		struct listed *item = &l->items[l->nr];
		int rc = cursor_seek(b, c, &item->is_prefix);

		l->truncated = c->top != NULL && l->nr == l->max;
		if (rc != 0 || c->top == NULL || l->truncated)
			return rc;
		l->nr++;
		item->key = must(strdup(c->path));
		c->after.len = 0;
		text_str(&c->after, c->path);
		if (item->is_prefix || c->path[c->top->path_len] == '\0')
			continue;
		rc = frame_open(b, c, c->top);
		if (rc == 0)
			rc = dfs_dup(b->dfs, c->top->dir, O_PATH, &item->dir);
		item->gone = is_absent(rc);
		if (rc != 0 && !item->gone)
			return rc;
	}
}

struct page {
	struct bucket *bucket;
	struct listed *items;
	const char *reach;
};

static int
item_describe(void *arg, uint32_t i)
{
	const struct page *page = arg;
	struct listed *item = &page->items[i];
	const char *slash = strrchr(item->key, '/');
	struct path p = {.dir = item->dir, .name = slash != NULL ? slash + 1 : item->key};
	CLEANUP(object_fini)
	struct object o = {0};
	int rc;

	if (item->is_prefix || item->gone)
		return 0;
	rc = item->dir != NULL ? object_get(page->bucket, &p, false, &o) : ENOENT;
	if (rc == ENOENT)
		rc = object_follow(page->bucket, page->reach, item->key, false, &o);
	item->gone = is_absent(rc);
	item->size = o.size;
	item->mtime = o.whole.st.st_mtime;
	memcpy(item->etag, o.etag, sizeof(item->etag));
	return item->gone ? 0 : rc;
}

/* Returns true if a key can begin with this prefix. The directories in it must be valid names. */
static bool
prefix_is_possible(const char *prefix)
{
	const char *slash = strrchr(prefix, '/');
	CLEANUP(freep)
	char *dirs = must(strndup(prefix, slash != NULL ? slash - prefix + 1 : 0));

	return slash == NULL || key_refusal(dirs, NULL) == NULL;
}

int
listing_read(struct bucket *b, struct listing *l)
{
	CLEANUP(cursor_destroyp)
	struct cursor *c = NULL;
	bool is_new;
	int rc = 0;

	if (l->max == 0 || !prefix_is_possible(l->prefix))
		return 0;
	c = l->fresh ? NULL : cursor_take(b, l);
	is_new = c == NULL;
	if (is_new) {
		c = must(calloc(1, sizeof(*c)));
		uuid_copy(c->bucket, b->uuid);
		c->user = b->user;
		c->id = l->id;
		c->prefix = must(strdup(l->prefix));
		c->delimiter = must(strdup(l->delimiter));
		c->reach = must(strdup(l->reach));
		c->with_dirs = l->with_dirs;
	}
	c->after.len = 0;
	text_str(&c->after, l->after);
	l->items = must(calloc(l->max + 1, sizeof(*l->items)));
	if (is_new)
		rc = frame_push(b, c);
	if (rc == 0)
		rc = page_collect(b, c, l);
	if (rc == 0)
		rc = in_parallel(l->nr, item_describe, &(struct page){b, l->items, l->reach});
	if (rc == 0)
		omissions_log(b, c);
	if (rc == 0 && l->truncated)
		cursor_keep(b->gw->cursors, &c);
	return rc;
}

void
listing_fini(struct listing *l)
{
	for (uint32_t i = 0; i < l->nr; i++) {
		free(l->items[i].key);
		obj_releasep(&l->items[i].dir);
	}
	free(l->items);
}
