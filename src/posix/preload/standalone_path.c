/*
 * Path resolution for standalone mode (standalone.h), in which the container appears at the path
 * standalone_root although nothing is mounted there. The library resolves each path itself, one
 * component at a time. Nothing is cached, since no daemon would tell one process of another's
 * changes. Components outside the container are only compared as text, so a symbolic link from
 * another file system into the container does not work.
 */
#include <stdcountof.h>
#include <string.h>

#include "posix/preload/standalone.h"

#define CWD_MARK "/.pil4dfs-cwd-"
#define DELETED  " (deleted)"
enum { CWD_RANDOM_LEN = 6 };

/* --- the working directory --- */

/*
 * The kernel does not know the container's directories, so none can be the real working directory.
 * For a chdir() to PATH, work_chdir() creates /tmp/.pil4dfs-cwd-XXXXXX/PATH, enters it and removes
 * it. cwd_read() recovers PATH from /proc. Children inherit that directory, also across exec(). It
 * is empty, so a call that the library does not intercept finds no file by a relative path.
 */
static bool
cwd_read(char path[PATH_MAX])
{
	ssize_t len = REAL(readlinkat)(AT_FDCWD, "/proc/thread-self/cwd", path, PATH_MAX - 1);
	const ssize_t deleted_len = strlen(DELETED);
	const char *inside;

	if (len < deleted_len || memcmp(path + len - deleted_len, DELETED, deleted_len) != 0)
		return false;
	path[len - deleted_len] = '\0';
	inside = strstr(path, CWD_MARK);
	if (inside == NULL || strlen(inside) <= strlen(CWD_MARK) + CWD_RANDOM_LEN)
		return false;
	inside += strlen(CWD_MARK) + CWD_RANDOM_LEN;
	memmove(path, inside, strlen(inside) + 1);
	return true;
}

char *
cwd_inside(void)
{
	char *path = malloc(PATH_MAX);

	if (path != NULL && cwd_read(path))
		return path;
	free(path);
	return NULL;
}

int
work_chdir(struct target *t, struct call *c)
{
	char path[PATH_MAX] = "/tmp" CWD_MARK "XXXXXX";
	const size_t top_len = strlen(path);
	int err = S_ISDIR(t->entry.mode) ? 0 : ENOTDIR;

	if (err == 0)
		err = libdfs.dfs_permits(t->obj, X_OK, false);
	if (err == 0 && top_len + strlen(t->path) + strlen(DELETED) >= PATH_MAX)
		err = ENAMETOOLONG;
	if (err != 0 || REAL(mkdtemp)(path) == NULL)
		return err != 0 ? err : errno;
	for (const char *rest = t->path; *rest != '\0';) {
		size_t len = 1 + strcspn(rest + 1, "/");

		strncat(path, rest, len);
		rest += len;
		REAL(mkdirat)(AT_FDCWD, path, 0700);
	}
	err = REAL(chdir)(path) == 0 ? 0 : errno;
	for (; strlen(path) >= top_len; *strrchr(path, '/') = '\0')
		REAL(unlinkat)(AT_FDCWD, path, AT_REMOVEDIR);
	return err;
}

int
work_realpath(struct target *t, struct call *c)
{
	c->out = c->out == NULL ? strdup(t->path) : memcpy(c->out, t->path, strlen(t->path) + 1);
	return c->out == NULL ? ENOMEM : 0;
}

/* --- the walk --- */

/* The resolution of one path. t->path is the part resolved so far, or "" at the machine's root.
 * Inside the container, t->obj is the open object at that path. */
struct walk {
	struct target *t;
	bool follow;  /* follow a symbolic link in the last component */
	bool of_name; /* the call creates or removes the last component */
	bool entered; /* the walk has been inside the container, where the kernel cannot follow */
	int link_nr;  /* symbolic links followed so far */
	char rest[PATH_MAX];
	const char *next; /* the unresolved part of the path, within rest */
};

static bool
is_inside(const char *path)
{
	size_t len = strlen(standalone_root);

	return strncmp(path, standalone_root, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

void
target_close(struct target *t)
{
	if (t->dir != NULL)
		libdfs.dfs_release(t->dir);
	if (t->file != NULL)
		file_put(t->file);
	else if (t->obj != NULL)
		libdfs.dfs_release(t->obj);
	t->dir = t->obj = NULL;
	t->file = NULL;
}

/* Insert the path `start` before the unresolved part. If it is absolute, restart at the root. */
static int
walk_splice(struct walk *w, const char *start)
{
	size_t start_len = strlen(start), left_len = strlen(w->next);

	if (start_len + left_len >= sizeof(w->rest))
		return ENAMETOOLONG;
	memmove(w->rest + start_len, w->next, left_len + 1);
	memcpy(w->rest, start, start_len);
	w->next = w->rest;
	if (start[0] == '/') {
		target_close(w->t);
		w->t->path[0] = '\0';
	}
	return 0;
}

static int
walk_root(struct walk *w)
{
	struct target *t = w->t;
	int err = standalone_connect(&t->dfs);

	w->entered = true;
	if (err == 0)
		err = libdfs.dfs_lookup(t->dfs, "/", O_RDWR | O_PATH, &t->obj, NULL, NULL);
	if (err == 0)
		t->entry = (struct dfs_entry){.mode = t->obj->mode, .oid = t->obj->oid};
	return err;
}

int
target_lookup(struct target *t)
{
	struct dfs_known known;
	int err = libdfs.dfs_lookup_rel(t->dfs, t->dir, t->name, O_RDWR | O_PATH | O_NOFOLLOW,
					&t->obj, NULL, NULL);

	if (err == 0) {
		libdfs.dfs_obj_known(t->obj, &known);
		t->entry = known.e;
	}
	return err;
}

static int
walk_child(struct walk *w)
{
	struct target *t = w->t;
	int err;

	if (t->dir != NULL)
		libdfs.dfs_release(t->dir);
	t->dir = t->obj;
	t->dir_entry = t->entry;
	t->obj = NULL;
	err = target_lookup(t);
	return err == ENOENT ? 0 : err;
}

static int
walk_link(struct walk *w)
{
	struct target *t = w->t;
	dfs_obj_t *link = t->obj;
	char *target = malloc(PATH_MAX);
	daos_size_t size = PATH_MAX;
	int err = target == NULL ? ENOMEM : libdfs.dfs_get_symlink_value(link, target, &size);

	t->obj = t->dir;
	t->entry = t->dir_entry;
	t->dir = NULL;
	*strrchr(t->path, '/') = '\0';
	if (err == 0)
		err = ++w->link_nr > DFS_MAX_LINKS ? ELOOP : walk_splice(w, target);
	free(target);
	libdfs.dfs_release(link);
	return err;
}

/* Directories do not store their parents, so ".." is a new walk along the shortened path. */
static int
walk_up(struct walk *w)
{
	struct target *t = w->t;
	char *slash = strrchr(t->path, '/');
	char parent[PATH_MAX + 2];

	if (slash != NULL)
		*slash = '\0';
	if (t->obj == NULL)
		return 0;
	snprintf(parent, sizeof(parent), "%s/.", t->path);
	return walk_splice(w, parent);
}

/* Must the symbolic link just found be followed? Yes if the call asks for it, or if more of the
 * path remains. A trailing slash counts as more, unless the call creates or removes the name. */
static bool
walk_follows(const struct walk *w)
{
	return w->follow || w->next[w->of_name ? strspn(w->next, "/") : 0] != '\0';
}

/* Resolve the next component. */
static int
walk_step(struct walk *w)
{
	struct target *t = w->t;
	size_t len = strcspn(w->next, "/"), path_len = strlen(t->path);
	bool inside = is_inside(t->path);
	int err;

	if (inside && (t->obj == NULL || !S_ISDIR(t->entry.mode)))
		return t->obj == NULL ? ENOENT : ENOTDIR;
	if (len > NAME_MAX || path_len + 1 + len >= PATH_MAX)
		return ENAMETOOLONG;
	memcpy(t->name, w->next, len);
	t->name[len] = '\0';
	w->next += len;
	/* "." and ".." are not looked up, so check the search permission here. */
	if (inside && len <= 2 && strspn(t->name, ".") == len &&
	    (err = libdfs.dfs_permits(t->obj, X_OK, false)) != 0)
		return err;
	if (strcmp(t->name, "..") == 0)
		return walk_up(w);
	if (strcmp(t->name, ".") == 0) {
		if (t->dir != NULL)
			libdfs.dfs_release(t->dir);
		t->dir = NULL;
		return 0;
	}
	snprintf(t->path + path_len, PATH_MAX - path_len, "/%s", t->name);
	if (!inside)
		return is_inside(t->path) ? walk_root(w) : 0;
	err = walk_child(w);
	if (err == 0 && t->obj != NULL && S_ISLNK(t->entry.mode) && walk_follows(w))
		err = walk_link(w);
	return err;
}

static int
walk_from_file(struct walk *w, const struct file *f)
{
	struct target *t = w->t;
	struct dfs_known known;
	struct stat st;
	d_iov_t global;
	int err;

	w->entered = true;
	snprintf(t->path, sizeof(t->path), "%s", f->path);
	d_iov_set(&global, (void *)f->object.global, sizeof(f->object.global));
	err = libdfs.dfs_obj_global2local(t->dfs, O_RDWR, global, &t->obj);
	if (err != 0)
		return err;
	/* The permission checks need the present mode. A removed directory keeps the one it had. */
	libdfs.dfs_ostat(t->dfs, t->obj, &st);
	libdfs.dfs_obj_known(t->obj, &known);
	t->entry = known.e;
	return 0;
}

/* Make a relative path absolute, with the path that the kernel reports for dir_fd. */
static int
walk_from_kernel(struct walk *w, int dir_fd)
{
	char start[PATH_MAX + 1], link[64];
	ssize_t len;

	if (dir_fd == AT_FDCWD && REAL(getcwd)(start, PATH_MAX) == NULL) {
		w->entered = cwd_read(start);
		if (!w->entered)
			return TARGET_OUTSIDE;
	} else if (dir_fd != AT_FDCWD) {
		snprintf(link, sizeof(link), "/proc/thread-self/fd/%d", dir_fd);
		len = REAL(readlinkat)(AT_FDCWD, link, start, PATH_MAX - 1);
		if (len <= 0 || start[0] != '/')
			return TARGET_OUTSIDE;
		start[len] = '\0';
	}
	memcpy(start + strlen(start), "/", 2);
	return walk_splice(w, start);
}

static struct file *
file_of(int fd)
{
	struct statx stx;

	return fd >= 0 && identify(fd, "", &stx) ? standalone_file(fd, &stx) : NULL;
}

/* Skip a beginning such as /proc/self/fd/3 if it names a file of the container. The kernel would
 * follow it to the memfd that stands in for the file (standalone.h). */
static struct file *
walk_past_descriptor(struct walk *w)
{
	static const char *const dirs[] = {"/proc/self/fd/", "/proc/thread-self/fd/", "/dev/fd/"};

	for (size_t i = 0; i < countof(dirs); i++) {
		const size_t len = strlen(dirs[i]);
		struct file *f;
		char *end;
		long fd;

		if (strncmp(w->rest, dirs[i], len) != 0 || w->rest[len] < '0' || w->rest[len] > '9')
			continue;
		fd = strtol(w->rest + len, &end, 10);
		if (fd > INT_MAX || (*end != '/' && (*end != '\0' || !w->follow)))
			return NULL;
		f = file_of((int)fd);
		if (f != NULL)
			w->next = end;
		return f;
	}
	return NULL;
}

static int
walk_all(struct walk *w, int dir_fd)
{
	struct file *start = w->rest[0] == '/' ? walk_past_descriptor(w) : file_of(dir_fd);
	int err = 0;

	if (start != NULL) {
		err = standalone_connect(&w->t->dfs);
		if (err == 0)
			err = walk_from_file(w, start);
		file_put(start);
	} else if (w->rest[0] != '/') {
		err = walk_from_kernel(w, dir_fd);
	}
	while (err == 0 && w->next[strspn(w->next, "/")] != '\0') {
		w->next += strspn(w->next, "/");
		err = walk_step(w);
	}
	w->t->wants_dir = *w->next == '/';
	return err;
}

static int
target_of_fd(int fd, struct target *t)
{
	int err;

	t->file = file_of(fd);
	if (t->file == NULL)
		return TARGET_OUTSIDE;
	err = standalone_connect(&t->dfs);
	if (err != 0 || t->file->obj == NULL)
		return err != 0 ? err : EIO;
	t->obj = t->file->obj;
	t->entry = (struct dfs_entry){.mode = t->obj->mode, .oid = t->obj->oid};
	snprintf(t->path, sizeof(t->path), "%s", t->file->path);
	return 0;
}

int
target_find(struct call *c, struct target *t)
{
	const char *path = c->path;
	struct walk w = {
	    .t = t, .follow = (c->flags & AT_SYMLINK_NOFOLLOW) == 0, .of_name = c->of_name};
	int err;

	t->dir = t->obj = NULL;
	t->file = NULL;
	t->wants_dir = false;
	t->path[0] = '\0';
	if (path != NULL && path[0] == '\0' && (c->flags & AT_EMPTY_PATH) != 0)
		path = c->fd == AT_FDCWD ? "." : NULL;
	if (path == NULL)
		return target_of_fd(c->fd, t);
	if (path[0] == '\0' || strlen(path) >= PATH_MAX)
		return TARGET_OUTSIDE;
	memcpy(w.rest, path, strlen(path) + 1);
	w.next = w.rest;
	err = walk_all(&w, c->fd);
	if (!w.entered)
		return TARGET_OUTSIDE;
	if (err != 0 || is_inside(t->path))
		return err;
	/* The path has entered the container and left it again. Give the kernel the result. */
	if (asprintf(&c->rewritten, "%s%s", t->path, t->wants_dir || !*t->path ? "/" : "") < 0) {
		c->rewritten = NULL;
		return ENOMEM;
	}
	c->path = c->rewritten;
	return TARGET_OUTSIDE;
}
