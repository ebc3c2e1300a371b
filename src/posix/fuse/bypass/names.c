/*
 * The names that libraries read and change without the kernel. libdfs keeps its own cache right
 * (client/dfs/delegation/helper), and this file the kernel's.
 *
 * dfuse marks what it lets the kernel keep, and then looks for changes. A library announces its
 * change, and then looks for marks. One of the two therefore sees the other.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "base/os/compat.h"
#include "base/time_units.h"
#include "client/dfs/delegation/helper/helper.h"
#include "client/lib/directory.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/tend.h"

enum {
	BRIEF_MS = NAME_MS + TICKS_MS,
	YEAR_S = 365 * DAY_S,
};

static struct il_names *
names_of(const struct node *dir)
{
	const struct dfuse *d = dir->vol->d;

	return dir->vol == d->home && dir->obj != NULL ? d->bypass.names : NULL;
}

/* --- what the kernel keeps --- */

/* The mark that a thread's last answer has set, packed into one word. */
union last_mark {
	uint64_t word;
	struct {
		uint64_t idx : 17, tid : 23, until_ms : 24;
	};
};
_Static_assert(IL_KEPT_NR == 1 << 17, "last_mark.idx");

/* The word changes, so that nobody shortens or clears it by an older look. */
static void
mark(struct bypass *b, struct shared_key key, double seconds, bool of_dir)
{
	const uint64_t now_ms = il_clock_ms(), ms = (uint64_t)(1000 * MIN(seconds, YEAR_S));
	_Atomic uint64_t *word = &b->names->kept[il_kept_idx(key)];
	uint64_t old = *word, old_ms, until_ms, tag;
	const pid_t tid = request_tid();

	do {
		old_ms = old >> IL_TAG_BITS;
		tag = old_ms <= now_ms || il_kept_tag(old) == il_tag(key) ? il_tag(key) : 0;
		until_ms = now_ms + ms + IL_LATE_MS;
		/* A word that is far ahead has no last_mark. Only that of a directory is cleared.
		 */
		if (until_ms <= old_ms)
			until_ms = old_ms + (old_ms < until_ms + BRIEF_MS || (of_dir && tag != 0));
	} while (!atomic_compare_exchange_weak(word, &old, until_ms << IL_TAG_BITS | tag));
	if (!of_dir && ms <= NAME_MS && old_ms <= now_ms + BRIEF_MS && tid > 0)
		b->last_marks[tid % IL_MAILBOX_NR] =
		    (union last_mark){.idx = il_kept_idx(key), .tid = tid, .until_ms = until_ms}
			.word;
}

void
bypass_applied(struct dfuse *d, pid_t tid)
{
	_Atomic uint64_t *place = &d->bypass.last_marks[(uint32_t)tid % IL_MAILBOX_NR], *word;
	const union last_mark last = {*place};
	uint64_t old;

	if (last.word == 0 || last.tid != tid)
		return;
	*place = 0;
	word = &d->bypass.names->kept[last.idx];
	old = *word;
	if ((union last_mark){.until_ms = old >> IL_TAG_BITS}.until_ms == last.until_ms)
		atomic_compare_exchange_strong(
		    word, &old, (il_clock_ms() + BRIEF_MS) << IL_TAG_BITS | il_kept_tag(old));
}

double
bypass_keep(const struct node *dir, const char *name, double seconds, uint64_t asked_ns)
{
	struct il_names *names = names_of(dir);
	struct shared_key key;

	if (names == NULL || seconds == 0)
		return seconds;
	key = shared_key_of(dir->obj->oid, name);
	if (dfs_helpers_changed(dir->vol->dfs, key, asked_ns))
		return 0;
	mark(&dir->vol->d->bypass, key, seconds, name[0] == '\0');
	return dfs_helpers_changed(dir->vol->dfs, key, asked_ns) ? 0 : seconds;
}

void
bypass_keep_moved(struct node *dir, const char *name, uint32_t kept_ms)
{
	const struct dfuse_cache *c = &dir->vol->cache;
	const double seconds = c->coherent ? kept_ms / 1e3 : MAX(c->dentry, c->dentry_dir);
	struct il_names *names = names_of(dir);
	struct shared_key key;

	if (names == NULL || seconds == 0)
		return;
	key = shared_key_of(dir->obj->oid, name);
	mark(&dir->vol->d->bypass, key, seconds, false);
	if (!dfs_helpers_changed(dir->vol->dfs, key, UINT64_MAX))
		return;
	/* The notification waits for the directory's lock, which the rename holds. */
	if (!c->coherent)
		notify_entry(dir, name);
	job_wait(&key, (kept_ms + TICKS_MS + APPLY_MS) * MS_NS);
}

/* The kernel ignores the answers to the requests that it has sent before the notification. */
void
bypass_uncache(struct node *dir)
{
	const struct shared_key key = shared_key_of(dir->obj->oid, "");
	struct il_names *names = names_of(dir);
	_Atomic uint64_t *word = &names->kept[il_kept_idx(key)];
	uint64_t old = *word;

	if (!il_kernel_keeps(names, key))
		return;
	node_attrs_drop(dir);
	if (il_kept_tag(old) == il_tag(key))
		atomic_compare_exchange_strong(word, &old, 0);
}

/* Returns whether the kernel knows the name. Dropping that of a directory or of an open file would
 * also break its path. */
static bool
name_is_known(const struct node *dir, const char *name, bool *ret_in_use)
{
	struct node *n = node_by_name(dir, name);

	*ret_in_use = false;
	if (n == NULL)
		return false;
	node_lock(n);
	*ret_in_use = !S_ISREG(n->mode) || n->opened != NULL;
	node_unlock(n);
	node_forget(n, 1);
	return true;
}

/* --- requests --- */

struct dropping {
	struct notice notice;
	struct node *dir; /* the request keeps it */
	char name[NAME_MAX + 1];
};

/* The notification waits for the lookups in the directory. */
static void
dropping_send(struct dfuse *d, struct notice *notice)
{
	const struct dropping *drop = (struct dropping *)notice;
	const uint64_t ino = node_ino(drop->dir);
	bool in_use;
	int rc = EBUSY;

	if (!name_is_known(drop->dir, drop->name, &in_use) || !in_use)
		rc = name_invalidate(d, node_id(drop->dir), drop->name);
	if (rc == 0 || rc == ENOENT)
		fuse_reply_buf(notice->req, (const char *)&ino, sizeof(ino));
	else
		fuse_reply_err(notice->req, EBUSY);
}

static bool
drop_begin(fuse_req_t req, struct node *dir, const char *name, size_t size)
{
	struct dropping *drop = size == sizeof(uint64_t) ? malloc(sizeof(*drop)) : NULL;

	if (drop == NULL)
		return false;
	*drop = (struct dropping){.notice = {.send = dropping_send, .req = req}, .dir = dir};
	snprintf(drop->name, sizeof(drop->name), "%s", name);
	bypass_uncache(dir);
	request_insist();
	notify(dfuse_of(req), &drop->notice);
	return true;
}

static void
steps_fill(const struct node *n, struct il_directory *reply)
{
	dfs_obj_t *dir = n->obj;

	while (dir != NULL) {
		struct il_step *step = &reply->steps[reply->step_nr];
		char name[DFS_MAX_NAME + 1] = "";
		dfs_obj_t *parent = NULL;
		struct stat st;
		bool proven;

		if (!same_oid(dir->oid, dir->dfs->root_oid))
			dfs_obj_parent(dir, &parent, name);
		proven = dfs_obj_check(dir) == 0 && dfs_dir_prove(dir, parent, name, &step->proof);
		dfs_stat_known(dir, &st);
		step->oid = dir->oid;
		step->mode = st.st_mode;
		step->uid = st.st_uid;
		reply->step_nr += proven;
		if (dir != n->obj)
			dfs_release(dir);
		dir = proven && reply->step_nr < IL_DEPTH_MAX ? parent : NULL;
		if (parent != dir)
			dfs_release(parent);
	}
}

/* The proofs come first, so that they are not newer than the attributes. */
static void
reply_directory(fuse_req_t req, struct node *n, size_t size)
{
	struct dfuse *d = n->vol->d;
	const dfs_t *dfs = n->vol->dfs;
	struct il_directory reply = {.cookie = d->bypass.names->cookie, .oid = n->obj->oid};
	struct stat st;

	steps_fill(n, &reply);
	if (bypass_describe(n, &reply.object) != 0) {
		fuse_reply_err(req, ENODATA);
		return;
	}
	dfs_stat_known(n->obj, &st);
	reply.mode = st.st_mode;
	reply.uid = st.st_uid;
	reply.gid = st.st_gid;
	dfs_dir_time_cover(n->obj);
	/* This publishes the lease of the directory, if the mount has one. */
	(void)dfs_name_trust(n->obj, NULL, reply.oid, &(struct dfs_trust){0});
	reply.may_change = dfs->amode != O_RDONLY && !d->conf.read_only;
	reply.stores_time = dfs_dir_time_is_noted(n->obj);
	d->bypass.described_ns = dfuse_now_ns();
	tend_soon(d, false);
	bypass_reply(req, &reply, sizeof(reply), size);
}

/* The library's process may end at any moment, so dfuse stamps the directory and frees the file.
 * The kernel may know the file by another name. */
static void
change_finish(struct volume *vol, const char *text)
{
	daos_obj_id_t dir_oid, oid;
	uint64_t time_ns;
	struct node *n;

	for (uint64_t **word =
		 (uint64_t *[]){&dir_oid.lo, &dir_oid.hi, &time_ns, &oid.lo, &oid.hi, NULL};
	     *word != NULL; word++)
		**word = strtoull(text, (char **)&text, 16);
	if ((n = node_by_oid(vol, dir_oid)) != NULL) {
		dfs_dir_changed(n->obj, time_ns);
		tend_dir(n);
		node_forget(n, 1);
	}
	if (daos_obj_id_is_nil(oid))
		return;
	dfs_orphan_adopt(vol->dfs, oid);
	tend_soon(vol->d, true);
	if ((n = node_by_oid(vol, oid)) != NULL) {
		node_changed(n);
		node_attrs_drop(n);
		node_forget(n, 1);
	}
}

static void
populating_send(struct dfuse *d, struct notice *notice)
{
	(void)madvise(d->bypass.names, sizeof(*d->bypass.names), MADV_POPULATE_WRITE);
}

/* The tables are hashed, so each of the first calls would fault, in dfuse and in every library. One
 * fault maps 16 pages that are present. */
static void
memory_populate(struct dfuse *d)
{
	static atomic_flag begun = ATOMIC_FLAG_INIT;
	struct notice *notice = atomic_flag_test_and_set(&begun) ? NULL : malloc(sizeof(*notice));

	if (notice == NULL)
		return;
	*notice = (struct notice){.send = populating_send};
	notify(d, notice);
}

bool
bypass_names_getxattr(fuse_req_t req, struct node *dir, const char *name, size_t size)
{
	struct dfuse *d = dfuse_of(req);

	if (d->bypass.names != NULL && strcmp(name, IL_XATTR_NAMES) == 0) {
		struct il_names_info info = {IL_NAMES_VERSION, d->bypass.names_shm_id,
					     il_clock_ms()};

		dfs_helpers_admit(d->home->dfs);
		memory_populate(d);
		bypass_reply(req, &info, sizeof(info), size);
		return true;
	}
	if (names_of(dir) == NULL || !S_ISDIR(dir->obj->mode))
		return false;
	if (strcmp(name, IL_XATTR_DIRECTORY) == 0) {
		reply_directory(req, dir, size);
		return true;
	}
	if (strncmp(name, IL_XATTR_DROP, strlen(IL_XATTR_DROP)) == 0)
		return drop_begin(req, dir, name + strlen(IL_XATTR_DROP), size);
	if (strcmp(name, IL_XATTR_UNCACHE) == 0)
		bypass_uncache(dir);
	else if (strcmp(name, IL_XATTR_CLOSINGS) == 0)
		closings_send(d);
	else if (strncmp(name, IL_XATTR_FINISH, strlen(IL_XATTR_FINISH)) == 0)
		change_finish(dir->vol, name + strlen(IL_XATTR_FINISH));
	else
		return false;
	bypass_reply(req, NULL, 0, size);
	return true;
}

/* --- names that have gone --- */

struct pruning {
	struct notice notice;
	struct dfs_gone_name *first;
};

/* The kernel would ask again before it used the name. Dropping it only frees memory, so a name that
 * has come into use again stays. Something may be mounted on it. */
static void
name_prune(struct dfuse *d, const struct dfs_gone_name *g)
{
	struct node *dir = node_by_oid(d->home, g->dir);
	struct node *n = dir != NULL ? node_by_name(dir, g->name) : NULL;
	const bool is_old = n != NULL && n->named_ns < g->gone_ns;
	bool in_use;

	if (n != NULL)
		node_forget(n, 1);
	if (is_old && name_is_known(dir, g->name, &in_use) && !in_use &&
	    !il_kernel_keeps(d->bypass.names, shared_key_of(g->dir, g->name)))
		name_invalidate(d, node_id(dir), g->name);
	if (dir != NULL)
		node_forget(dir, 1);
}

static void
pruning_send(struct dfuse *d, struct notice *notice)
{
	for (struct dfs_gone_name *g = ((struct pruning *)notice)->first, *next; g != NULL;
	     g = next) {
		next = g->next;
		name_prune(d, g);
		free(g);
	}
}

/* A program often creates a name again at once, so the names wait for the next round. */
bool
bypass_names_maintain(struct dfuse *d)
{
	struct bypass *b = &d->bypass;
	struct pruning *p;

	if (b->names == NULL)
		return false;
	if (b->gone != NULL) {
		p = malloc(sizeof(*p));
		if (p == NULL)
			return true;
		*p = (struct pruning){.notice.send = pruning_send, .first = b->gone};
		notify(d, &p->notice);
	}
	return dfs_helpers_tend(d->home->dfs, &b->gone) || b->gone != NULL ||
	       dfuse_now_ns() < b->described_ns + 2 * MS_NS * IL_DIRECTORY_MS;
}
