/*
 * Finding the directory of a path without the kernel. dfuse describes a directory once, with a
 * proof for it and each ancestor, which shows that its entry is unchanged (README.md). While those
 * hold, the kernel resolves only the part of the path that comes before them.
 */
#include <linux/capability.h>
#include <string.h>
#include <sys/param.h>

#include "posix/preload/names/names.h"

enum {
	PLACE_NR = 1024,
	GROUP_NR = 4096, /* only this many of a thread's groups are compared */
	/* A costly step is taken only after the mount has served about as many calls as the step
	 * takes time. These are the numbers of calls before dfuse is asked to describe a directory,
	 * before the library connects, and after name_pause(). */
	DESCRIBE_CALL_NR = 3,
	CONNECT_CALL_NR = 64,
	PAUSE_CALL_NR = 64,
	/* The most calls that pass before dfuse is asked again about a directory for which it gave
	 * no proof. */
	REFUSED_CALL_NR = 32,
};

/* What the process remembers about each directory that it has named in a path. The table is indexed
 * by name.path_key, and a new key replaces the old one. */
static struct place {
	_Alignas(64) _Atomic uint64_t key;
	/* The calls that are left until the directory counts as frequent, and so is described. */
	_Atomic int32_t left_nr;
	/* What left_nr was set to when dfuse last gave no proof. It doubles each time. */
	_Atomic int32_t pause_nr;
	/* The description. It may be NULL, or belong to another key. */
	struct dir *_Atomic dir;
	/* Copies of fields of `dir`, which can be read without a reference and serve only for
	 * guesses. `cache` is NULL unless the mount caches names. */
	const struct il_names *_Atomic cache;
	struct mount *_Atomic mount;
	_Atomic uint64_t oid_lo, oid_hi;
	_Atomic uint32_t valid_ms;
} places[PLACE_NR];

/* Split a path into its directory (n->path) and its last name (n->last). Returns false for a path
 * that the library leaves to the kernel. */
static bool
split(const char *path, struct name *n)
{
	const char *slash = strrchr(path, '/');
	size_t len = slash == NULL ? 0 : (size_t)(slash - path);

	n->last = slash == NULL ? path : slash + 1;
	if (len >= sizeof(n->path) || strlen(n->last) > NAME_MAX || n->last[0] == '\0' ||
	    strcmp(n->last, ".") == 0 || strcmp(n->last, "..") == 0)
		return false;
	if (slash == path)
		len = 1;
	memcpy(n->path, path, len);
	n->path[len] = '\0';
	return true;
}

static struct place *
place_of(const struct name *n)
{
	return &places[(n->path_key >> 32) % PLACE_NR];
}

/* May the library serve this name on this mount? Among other things, the process must not have
 * become another user, because dfuse would not accept its changes. */
static bool
mount_serves(const struct mount *m, const struct name *n)
{
	return m != NULL && mount_alive(m) && !m->info.delays && mount_same_user(m) &&
	       strcmp(n->last, m->info.snapshots) != 0;
}

/* Let the kernel resolve the whole path of the directory. */
static bool
resolve(struct name *n)
{
	struct mount *m;

	if (n->path[0] == '\0')
		n->stx = n->start;
	else if (!identify(n->spot.fd, n->path, &n->stx))
		return false;
	if (!S_ISDIR(n->stx.stx_mode) || !mount_possible(dev_of(&n->stx)))
		return false;
	m = mount_find(dev_of(&n->stx), n->spot);
	job_announce(dev_of(&n->stx), n->spot);
	n->mount = mount_serves(m, n) ? m : NULL;
	return n->mount != NULL;
}

bool
name_locate(int dir_fd, const char *path, struct name *n)
{
	struct place *p;

	if (guard_current != NULL || kernel_only_depth > 0 || !memory_readable(path, 1) ||
	    !split(path, n) || (path[0] != '/' && !identify(dir_fd, "", &n->start)))
		return false;
	n->spot = (struct spot){.fd = dir_fd, .path = n->path};
	n->mount = NULL;
	n->dir = NULL;
	n->path_key =
	    il_name_hash(path[0] != '/' ? n->start.stx_ino ^ dev_of(&n->start) << 20 : 0, n->path);
	p = place_of(n);
	n->frequent = p->key == n->path_key && p->left_nr <= 0;
	if (n->frequent || !resolve(n))
		return n->frequent;
	if (atomic_exchange(&p->key, n->path_key) != n->path_key) {
		p->left_nr = DESCRIBE_CALL_NR;
		p->cache = NULL;
	}
	if (!n->mount->lacks_names) {
		p->left_nr -= n->mount->info.attr_ms > 0;
		n->frequent = library_is_eager();
	}
	return true;
}

static bool
is_delegated(const struct il_names *cache, daos_obj_id_t dir)
{
	return cache != NULL &&
	       shared_lease_holds(&cache->dfs, shared_key_of(dir, "").index, il_now_ms());
}

bool
dir_is_shared(const struct dir *d)
{
	return !is_delegated(d->names, d->info.oid);
}

struct mount *
name_guess_cached(const struct name *n, uint64_t *ret_ino)
{
	const struct place *p = place_of(n);
	const daos_obj_id_t dir = {.lo = p->oid_lo, .hi = p->oid_hi};

	*ret_ino = il_ino(dir);
	return is_delegated(p->cache, dir) && il_before(p->valid_ms, IL_DIRECTORY_MS) ? p->mount
										      : NULL;
}

bool
name_suits_mount(const struct name *n, enum name_use use)
{
	const struct place *p = place_of(n);
	const struct il_names *cache = p->cache;
	const daos_obj_id_t dir = {.lo = p->oid_lo, .hi = p->oid_hi};
	const struct shared_key key = shared_key_of(dir, n->last);
	struct shared_proof proof;
	struct shared_attrs attrs;

	if (!is_delegated(cache, dir) || !il_before(p->valid_ms, IL_DIRECTORY_MS))
		return false;
	/* A rename needs both entries, which only the mount has without a request. */
	if (!library_is_eager() &&
	    (use == NAME_RENAME ||
	     (use == NAME_STAT ? il_kernel_answers : il_kernel_keeps)(cache, key)))
		return true;
	return use == NAME_STAT &&
	       !(shared_name_read(&cache->dfs, key, il_now_ms(), &attrs, &proof) &&
		 S_ISREG(attrs.mode));
}

void
name_pause(const struct name *n)
{
	place_of(n)->left_nr = PAUSE_CALL_NR;
}

/* --- directories --- */

static void
dir_put(struct dir *d)
{
	if (d == NULL || --d->refs > 0)
		return;
	if (d->obj != NULL)
		libdfs.dfs_release(d->obj);
	free(d);
}

/* NULL if that fails. */
static dfs_obj_t *
dir_object(struct dir *d, dfs_t *dfs)
{
	dfs_obj_t *obj, *none = NULL;
	d_iov_t global;

	d_iov_set(&global, d->info.object.global, sizeof(d->info.object.global));
	if (d->obj == NULL && libdfs.dfs_obj_global2local(dfs, O_RDWR, global, &obj) == 0 &&
	    !atomic_compare_exchange_strong(&d->obj, &none, obj))
		libdfs.dfs_release(obj);
	return d->obj;
}

/* Does the part of the path that the proofs do not cover still lead to the topmost directory that
 * they do cover? */
static bool
start_holds(const struct dir *d, const struct name *n)
{
	char path[DIR_PATH_BYTES];
	struct statx stx;

	memcpy(path, n->path, d->start_len);
	path[d->start_len] = '\0';
	if (d->start_len == 0)
		stx = n->start;
	else if (!identify(n->spot.fd, path, &stx))
		return false;
	return stx.stx_ino == il_ino(d->info.steps[d->info.step_nr - 1].oid) &&
	       dev_of(&stx) == d->mount->dev && STX_MNT_ID(&stx) == STX_MNT_ID(&d->stx);
}

/* Is the description still valid, and does it belong to the directory of this name? */
static bool
dir_holds(const struct dir *d, const struct name *n)
{
	const uint32_t now_ms = il_now_ms();

	if (strcmp(d->path, n->path) != 0 || !il_before(d->valid_ms, IL_DIRECTORY_MS) ||
	    !mount_serves(d->mount, n) || d->names->generation != d->mount->shared->generation)
		return false;
	for (uint32_t i = 0; i < d->info.step_nr; i++)
		if (!shared_proof_holds(&d->names->dfs, &d->info.steps[i].proof, now_ms))
			return false;
	return start_holds(d, n);
}

/* Take the last name off the beginning of the path, if it is that of step idx. */
static bool
step_take(struct dir *d, uint32_t idx)
{
	const struct il_step *step = &d->info.steps[idx];
	uint32_t end = d->start_len, begin;
	char name[DIR_PATH_BYTES];
	uint64_t version;

	while (end > 0 && d->path[end - 1] == '/')
		end--;
	for (begin = end; begin > 0 && d->path[begin - 1] != '/';)
		begin--;
	memcpy(name, d->path + begin, end - begin);
	name[end - begin] = '\0';
	if (shared_key_of(step[1].oid, name).index != step->proof.index ||
	    name_covered(&d->stx, name, &version))
		return false;
	d->start_len = begin;
	return true;
}

/* Choose how many names at the end of the path are covered by proofs. A symbolic link can have the
 * same name as its target, so the kernel confirms the choice. */
static void
steps_choose(struct dir *d, const struct name *n)
{
	uint32_t most = d->info.step_nr < IL_DEPTH_MAX ? d->info.step_nr : IL_DEPTH_MAX;

	for (; most > 0; most = d->info.step_nr - 1) {
		d->start_len = strlen(d->path);
		d->info.step_nr = 1;
		while (d->info.step_nr < most && step_take(d, d->info.step_nr - 1))
			d->info.step_nr++;
		if (d->info.step_nr == 1 || start_holds(d, n))
			return;
	}
}

static bool
in_first_user_namespace(void)
{
	const uint64_t first_ino = 0xeffffffd; /* PROC_USER_INIT_INO in Linux */
	struct statx stx;

	return identify(AT_FDCWD, "/proc/self/ns/user", &stx) && stx.stx_ino == first_ino;
}

/* Does the kernel show these ids unchanged? In a user namespace that is known only for the ids of
 * the directory itself. */
bool
dir_shows_ids(const struct dir *d, uid_t uid, gid_t gid)
{
	return !d->ids_mapped || (uid == d->info.uid && uid == d->stx.stx_uid &&
				  gid == d->info.gid && gid == d->stx.stx_gid);
}

/* Ask dfuse to describe the directory of the name. Returns NULL if it does not, or if something is
 * mounted on the name. */
static struct dir *
dir_new(struct name *n)
{
	struct il_names *names = NULL;
	struct dir *d;

	if ((n->mount != NULL || resolve(n)) && !n->mount->lacks_names)
		names = mount_names(n->mount, n->spot);
	d = names != NULL ? calloc(1, sizeof(*d) + strlen(n->path) + 1) : NULL;
	if (d == NULL)
		return NULL;
	d->refs = 1;
	d->mount = n->mount;
	d->names = names;
	d->ids_mapped = !in_first_user_namespace();
	d->stx = n->stx;
	d->valid_ms = il_now_ms() + IL_DIRECTORY_MS;
	memcpy(d->path, n->path, strlen(n->path));
	if (name_covered(&d->stx, n->last, &d->table_version) ||
	    mount_ask(n->spot, IL_XATTR_DIRECTORY, &d->info, sizeof(d->info)) != sizeof(d->info) ||
	    d->info.cookie != names->cookie || d->info.object.ino != n->stx.stx_ino) {
		free(d);
		return NULL;
	}
	steps_choose(d, n);
	return d;
}

/* Take a reference to the place's directory. Each context keeps the reference of its last call and
 * reuses it, so threads that stay in one directory do not contend for its count. */
static struct dir *
place_ref(const struct place *p)
{
	struct context *c = guard_current->context;
	struct dir *d;

	c->takes_ref = true;
	d = p->dir;
	if (d == c->last_dir)
		c->last_dir = NULL;
	else if (d != NULL)
		d->refs++;
	c->takes_ref = false;
	return d;
}

/* Get the description of the name's directory, from the table or from dfuse. One without a proof is
 * not kept, and serves only this call. */
static struct dir *
dir_get(struct name *n)
{
	struct place *p = place_of(n);
	struct dir *d = place_ref(p), *old;
	uint64_t version;

	if (d != NULL && dir_holds(d, n) && !name_covered(&d->stx, n->last, &version) &&
	    version == d->table_version)
		return d;
	old = d;
	d = dir_new(n);
	/* libdfs forgets the layout of a directory with its last object. */
	if (d != NULL && old != NULL && old->obj != NULL && old->mount == d->mount)
		dir_object(d, old->obj->dfs);
	dir_put(old);
	if (d == NULL || d->info.step_nr == 0) {
		p->pause_nr = MIN(2 * p->pause_nr + 1, REFUSED_CALL_NR);
		p->left_nr = d != NULL ? p->pause_nr : DESCRIBE_CALL_NR;
		return d;
	}
	p->pause_nr = 0;
	d->refs++;
	old = atomic_exchange(&p->dir, d);
	p->mount = d->mount;
	p->cache = mount_caches(d->mount) ? d->names : NULL;
	p->oid_lo = d->info.oid.lo;
	p->oid_hi = d->info.oid.hi;
	p->valid_ms = d->valid_ms;
	contexts_await(true);
	dir_put(old);
	return d;
}

/* --- permissions --- */

/* Does the mount's user own every directory on the way, with bits that allow the access? */
static bool
owner_may(const struct dir *d, int access)
{
	for (uint32_t i = 0; i < d->info.step_nr; i++, access = X_OK)
		if (d->info.steps[i].uid != d->mount->info.uid ||
		    (access & ~(d->info.steps[i].mode >> 6)) != 0)
			return false;
	return true;
}

/* A hash of the thread's capabilities and groups, which it may change at any time. If the owner's
 * bits allow the access, they do not matter and the result is constant. */
static uint64_t
rights_digest(const struct dir *d, int access)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
	gid_t groups[GROUP_NR];
	uint64_t digest;

	if (owner_may(d, access))
		return 1;
	syscall(SYS_capget, &header, sets);
	digest = il_name_hash(sets[0].effective, "");
	for (int i = getgroups(GROUP_NR, groups); i > 0; i--)
		digest = il_name_hash(digest ^ groups[i - 1], "");
	return digest | 2;
}

/* Does the kernel allow this access to the directory? Its answer is remembered as long as the
 * proofs hold, because any change of a mode or an ACL ends them. */
static bool
granted(const struct name *n, int access)
{
	_Atomic uint64_t *consent = &n->dir->granted[(access & W_OK) != 0];
	const uint64_t digest = rights_digest(n->dir, access);

	if (*consent == digest)
		return true;
	if (REAL(faccessat)(n->spot.fd, n->path[0] != '\0' ? n->path : ".", access, AT_EACCESS) !=
	    0)
		return false;
	*consent = digest;
	return true;
}

/* --- names --- */

bool
name_open(struct name *n, int access)
{
	n->dir = dir_get(n);
	if (n->dir == NULL)
		return false;
	n->mount = n->dir->mount;
	n->stx = n->dir->stx;
	job_announce(n->mount->dev, n->spot);
	n->key = shared_key_of(n->dir->info.oid, n->last);
	return granted(n, access);
}

bool
name_connect(struct name *n)
{
	struct mount *m = n->mount;

	INVARIANT(m->info.cont[0] == '\0'); /* a guest bypasses the mount only for data */
	if (m->dfs == NULL && !library_is_eager() && ++m->passed_nr <= CONNECT_CALL_NR)
		return false;
	n->dfs = mount_dfs(m, n->spot);
	n->parent = n->dfs != NULL ? dir_object(n->dir, n->dfs) : NULL;
	return n->parent != NULL;
}

void
name_close(struct name *n)
{
	dir_put(guard_current->context->last_dir);
	guard_current->context->last_dir = n->dir;
	n->dir = NULL;
}

struct name_work {
	struct name *name;
	int access, expected;
	int (*work)(struct name *n, void *arg);
	void *arg;
	int err;
};

static void
name_guarded(void *arg)
{
	struct name_work *w = arg;

	w->err = name_open(w->name, w->access) ? w->work(w->name, w->arg) : PASS;
	if (w->err > 0 && w->err != w->expected && mount_decides(&w->err))
		w->err = PASS;
	name_close(w->name);
}

bool
name_run(struct name *n, int access, int (*work)(struct name *n, void *arg), void *arg,
	 int expected, int *ret)
{
	struct name_work w = {
	    .name = n, .access = access, .expected = expected, .work = work, .arg = arg};

	if (!guard_run(name_guarded, &w) || w.err == PASS)
		return false;
	*ret = result_of(w.err);
	return true;
}
