/*
 * The kernel has one name for a directory, and moves that name when a lookup finds the directory
 * elsewhere. During a rename by any process it cannot, so it repeats the call once and then gives
 * ESTALE. dfuse cannot drop a name that an open file or a working directory holds.
 *
 * A thread of dfuse therefore looks the new name up, which it can do once the first attempt has
 * released its locks. The second attempt walks its paths before it locks, and waits for that thread
 * there. A request does not tell whether its caller holds locks, so the wait also ends when the
 * thread stays blocked.
 *
 * The first attempt ends at the first moved name. dfuse reads the other one from the caller. If it
 * may not, it takes the directory's former name, which is the other one after an exchange.
 */
#include "posix/fuse/names/moved.h"

#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"

enum { WALK_NR = 16, BLOCKED_MS = 100, WALK_S = 10 };

/* The lookups of one thread of dfuse. */
static struct walk {
	_Atomic pid_t caller;   /* as request_tid() gives it; 0: the entry is free */
	_Atomic pid_t walker;   /* the thread's id in /proc; 0: it has yet to start */
	_Atomic fuse_ino_t dir; /* the new parent */
	_Atomic uint64_t until_ns;
} walks[WALK_NR];
static _Atomic uint32_t walk_nr;

struct walk_plan {
	struct walk *walk;
	bool traced; /* names has the paths, and paths does not */
	struct rename_name names[2];
	char paths[2][PATH_MAX]; /* "": none */
};

/* The string may end just before a page that is not mapped. */
static bool
caller_path(pid_t tid, const struct rename_name *name, char path[PATH_MAX])
{
	const size_t first = PATH_MAX - name->address % PATH_MAX;
	char text[PATH_MAX];
	size_t len = proc_memory_read(tid, name->address, text, first);

	if (len == first && memchr(text, '\0', len) == NULL)
		len += proc_memory_read(tid, name->address + first, text + first, PATH_MAX - first);
	if (memchr(text, '\0', len) == NULL)
		return false;
	if (text[0] == '/' || name->dir_fd == AT_FDCWD)
		return snprintf(path, PATH_MAX, "/proc/%d/%s/%s", tid,
				text[0] == '/' ? "root" : "cwd", text) < PATH_MAX;
	return snprintf(path, PATH_MAX, "/proc/%d/fd/%d/%s", tid, name->dir_fd, text) < PATH_MAX;
}

struct target_read {
	pid_t tid;
	struct rename_name names[2];
	uint64_t dir_inos[2]; /* 0: any */
	char text[DFS_MAX_NAME + 1];
	bool differs;
};

static void
target_read_run(const struct dfuse *d, void *data)
{
	struct target_read *t = data;
	char path[PATH_MAX], *last;
	struct path_status st;

	for (int i = 1; i >= 0 && !t->differs && caller_path(t->tid, &t->names[i], path); i--) {
		for (size_t len = strlen(path); len > 1 && path[len - 1] == '/';)
			path[--len] = '\0';
		last = strrchr(path, '/') + 1;
		t->differs = i == 1 && strcmp(last, t->text) != 0;
		*last = '\0';
		if (!t->differs && t->dir_inos[i] != 0 && kernel_stat(path, false, &st))
			t->differs = st.ino != t->dir_inos[i];
	}
}

/* The caller's memory may be a mapping of this mount, so another thread reads it. */
int
caller_renames_to(struct dfuse *d, const struct node *from, const struct node *to, const char *name)
{
	struct target_read t = {
	    .tid = caller_id(d, request_tid()),
	    .dir_inos = {from != NULL ? node_ino(from) : 0, to != NULL ? node_ino(to) : 0}};
	const int renames = caller_rename_names(t.tid, t.names);

	if (renames <= 0 || !t.names[1].may_exist)
		return MIN(renames, 0);
	snprintf(t.text, sizeof(t.text), "%s", name);
	call_in_thread(&d->stat_threads, target_read_run, &t, sizeof(t),
		       dfuse_now_ns() + SECOND_NS);
	return !t.differs;
}

static const struct creating_call {
	long number;
	int path_idx;
} creating_calls[] = {
#if defined(__x86_64__)
    {SYS_mkdir, 0},   {SYS_mknod, 0},   {SYS_symlink, 1},   {SYS_link, 1},
#endif
    {SYS_mkdirat, 1}, {SYS_mknodat, 1}, {SYS_symlinkat, 2}, {SYS_linkat, 3},
};

bool
caller_creates(struct dfuse *d, const char *name)
{
	struct target_read t = {.tid = caller_id(d, request_tid()), .differs = true};
	unsigned long args[SYSCALL_ARG_NR];
	const long number = caller_syscall_settled(t.tid, args);

	for (size_t i = 0; i < countof(creating_calls); i++) {
		if (creating_calls[i].number != number)
			continue;
		t.names[0] = t.names[1] = (struct rename_name){
		    .dir_fd = AT_FDCWD, .address = args[creating_calls[i].path_idx]};
		t.differs = false;
		snprintf(t.text, sizeof(t.text), "%s", name);
		call_in_thread(&d->stat_threads, target_read_run, &t, sizeof(t),
			       dfuse_now_ns() + SECOND_NS);
	}
	return !t.differs;
}

/* Any other rename on the mount can keep the kernel from moving the name. */
static void
look_up(const char *path, uint64_t until_ns)
{
	while (kernel_look_up(path, false) == ESTALE && dfuse_now_ns() < until_ns)
		thread_sleep_ms(1);
}

static void
walk_end(struct walk *w)
{
	w->walker = 0;
	w->dir = 0;
	w->caller = 0;
	walk_nr--;
}

static void
walk_run(const struct dfuse *d, void *data)
{
	struct walk_plan *p = data;

	p->walk->walker = own_thread_id();
	for (int i = 0; i < 2; i++)
		if (p->traced && !caller_path(p->walk->caller, &p->names[i], p->paths[i]))
			p->paths[i][0] = '\0';
	for (int i = 0; i < 2; i++)
		if (p->paths[i][0] != '\0')
			look_up(p->paths[i], p->walk->until_ns);
	walk_end(p->walk);
}

/* The path is empty if dfuse cannot reach its mount, or a link has led to the container. */
static void
mount_path(struct node *dir, const char *name, char path[PATH_MAX])
{
	const struct volume *vol = dir->vol, *home = vol->d->home;
	const bool above = home->dfs == NULL;
	char inner[PATH_MAX];

	if (vol->d->device == 0 || !(above || vol == home) || !node_path(dir, name, inner) ||
	    snprintf(path, PATH_MAX, "%s/%s/%s%s", vol->d->conf.mountpoint,
		     above && home->pool[0] == '\0' ? vol->pool : "", above ? vol->cont : "",
		     inner) >= PATH_MAX)
		path[0] = '\0';
}

static void
replacement_look_up_run(const struct dfuse *d, void *path)
{
	(void)kernel_look_up(path, true);
}

/* A request for a link may hold the lock that the lookup needs, so that one does not wait. */
void
replacement_look_up(struct node *n)
{
	const uint64_t until_ns = request_opcode() == FUSE_LINK ? 0 : dfuse_now_ns() + SECOND_NS;
	struct dfuse *d = n->vol->d;
	char name[DFS_MAX_NAME + 1];
	struct node *dir;
	char *path;

	if (d->leaving != LEAVING_NOT || request_is_own() || n->vol->dfs->epoch != 0)
		return;
	dir = node_by_id(d, node_parent_id(n, name));
	if (dir == NULL)
		return;
	path = malloc(PATH_MAX);
	if (path != NULL)
		mount_path(dir, name, path);
	node_forget(dir, 1);
	if (path != NULL && path[0] != '\0')
		call_in_thread(&d->inode_lock_threads, replacement_look_up_run, path,
			       strlen(path) + 1, until_ns);
	free(path);
}

static struct walk *
walk_claim(void)
{
	for (struct walk *w = walks; w < walks + WALK_NR; w++)
		if (atomic_compare_exchange_strong(&w->caller, &(pid_t){0}, request_tid())) {
			w->until_ns = dfuse_now_ns() + WALK_S * SECOND_NS;
			walk_nr++;
			return w;
		}
	return NULL;
}

/* former may be NULL. */
static void
walk_start(struct node *dir, const char *name, struct node *former, const char *former_name)
{
	struct dfuse *d = dir->vol->d;
	struct walk_plan *p = d->leaving == LEAVING_NOT ? calloc(1, sizeof(*p)) : NULL;
	int renames;

	if (p == NULL)
		return;
	renames = caller_rename_names(caller_id(d, request_tid()), p->names);
	if (renames <= 0)
		mount_path(dir, name, p->paths[0]);
	if (renames < 0 && former != NULL)
		mount_path(former, former_name, p->paths[1]);
	if ((renames > 0 || p->paths[0][0] != '\0') && (p->walk = walk_claim()) != NULL) {
		p->traced = renames > 0;
		/* With a descriptor of dir, the second attempt asks only for its attributes. */
		p->walk->dir = node_id(dir);
		node_attrs_drop(dir);
		if (call_in_thread(&d->inode_lock_threads, walk_run, p, sizeof(*p), 0) == ENOMEM)
			walk_end(p->walk);
	}
	free(p);
}

static bool
has_other_parent_locked(const struct node *n, const struct node *dir)
{
	return n->dir_name != NULL ? !same_oid(n->dir_name->parent, dir->obj->oid) : n->unlinked;
}

bool
moved_may_be_elsewhere(struct node *n, const struct node *dir)
{
	bool has_other_parent;

	node_lock(n);
	has_other_parent = has_other_parent_locked(n, dir);
	node_unlock(n);
	return has_other_parent || moved_is_arriving(dir);
}

void
moved_check(struct node *n, struct node *dir, const char *name)
{
	struct node *former = NULL, *named = NULL;
	char former_name[DFS_MAX_NAME + 1];
	daos_obj_id_t parent = {0};
	bool moved;

	former_names_await(dir->vol->d);
	if (n->vol != dir->vol)
		return;
	node_lock(n);
	if (n->dir_name != NULL) {
		parent = n->dir_name->parent;
		snprintf(former_name, sizeof(former_name), "%s", n->dir_name->text);
	}
	moved = has_other_parent_locked(n, dir);
	node_unlock(n);
	if (!moved || request_is_own())
		return;
	if (!daos_obj_id_is_nil(parent) && (former = node_by_oid(n->vol, parent)) != NULL)
		named = node_by_name(former, former_name);
	walk_start(dir, name, former, former_name);
	/* This is enough for a name that nothing holds, even if dfuse cannot reach its mount. */
	if (named == n)
		notify_former_name(former, former_name);
	if (named != NULL)
		node_forget(named, 1);
	if (former != NULL)
		node_forget(former, 1);
}

static void
walk_await(struct dfuse *d, const struct walk *w)
{
	uint64_t now_ns = dfuse_now_ns(), ran_ns = now_ns;

	while (w->caller == request_tid() && now_ns < w->until_ns &&
	       now_ns < ran_ns + BLOCKED_MS * MS_NS && d->leaving < LEAVING_PAUSED &&
	       !serve_ending(d) && job_wait(w, MS_NS) == 0) {
		now_ns = dfuse_now_ns();
		if (!thread_is_blocked(w->walker))
			ran_ns = now_ns;
	}
}

void
moved_await(struct dfuse *d)
{
	for (int i = 0; walk_nr > 0 && i < WALK_NR; i++)
		if (walks[i].caller == request_tid() && !request_is_own())
			walk_await(d, &walks[i]);
}

bool
moved_is_arriving(const struct node *dir)
{
	for (int i = 0; walk_nr > 0 && i < WALK_NR; i++)
		if (walks[i].dir == node_id(dir))
			return true;
	return false;
}
