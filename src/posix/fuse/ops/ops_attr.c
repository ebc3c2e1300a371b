/* Attributes: getattr, setattr, statfs. */
#include <stdcountof.h>
#include <time.h>

#include "client/dfs/attr/removed.h"
#include "client/dfs/inode/execution.h"
#include "client/dfs/inode/set_id.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/names/gone.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/names/moved.h"
#include "posix/fuse/names/second_id.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/holes.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/split_call.h"
#include "posix/fuse/names/path_walk.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/tend.h"

enum {
	SETTLED_MS = 100, /* a directory's time stamp covers the changes of its tick */
	CHECKS_MIN = 4,   /* before the reads of a file are worth the delegation of its entry */
	LARGE_S = 5,      /* a directory that is too large to count is left alone for this long */
	STAT_BLOCK_BYTES = 4096,
};

static uint64_t
digest(const struct stat *st)
{
	return (ns_of_time(st->st_ctim) * 31 + ns_of_time(st->st_mtim)) * 31 + st->st_size;
}

void
node_stat_known(struct node *n, struct stat *st)
{
	if (n->obj != NULL)
		dfs_stat_known(n->obj, st);
	else
		*st = (struct stat){.st_mode = n->mode, .st_nlink = 1, .st_uid = n->vol->d->uid};
	if (S_ISREG(st->st_mode))
		dfs_delay_stat(n->obj, st);
	st->st_ino = node_ino(n);
}

/* While the kernel has attributes, it reads its pages without asking. */
static double
attr_timeout_locked(struct node *n, uint64_t asked_ns)
{
	double timeout =
	    S_ISDIR(n->mode) && n->obj != NULL && (n->nlink == 0 || moved_is_arriving(n))
		? 0
		: bypass_attr_timeout_locked(n, asked_ns);

	if (timeout == 0 || n->obj == NULL || !others_may_write(n->vol))
		return timeout;
	if (S_ISREG(n->mode) && n->opened != NULL &&
	    (!pages_are_good_locked(n) || has_eof_hole_locked(n)))
		return 0;
	return keep_attrs_locked(n);
}

/* The timeout comes first, so that it is not for older attributes than a delegation vouches for.
 * shown has the size of a file if a program sees it. */
static double
attrs_give(struct node *n, uint64_t asked_ns, const struct file_state *shown, struct stat *st)
{
	double timeout;

	node_lock(n);
	pages_version_follow_locked(n);
	timeout = attr_timeout_locked(n, asked_ns);
	node_unlock(n);
	if (n->obj != NULL && S_ISDIR(n->obj->mode))
		timeout = bypass_keep(n, "", timeout, asked_ns);
	node_stat_known(n, st);
	if (shown != NULL && (uint64_t)st->st_size != shown->size) {
		st->st_size = (off_t)shown->size;
		st->st_blocks =
		    (st->st_size + S_BLKSIZE - 1) / S_BLKSIZE; /* it must not look sparse */
		timeout = 0;
	}
	if (S_ISREG(st->st_mode) && !size_answer(n, &st->st_size, asked_ns, shown != NULL))
		timeout = 0;
	node_lock(n);
	/* tar takes such a file for one hole, without a seek. A mapping may store at any time. */
	if (S_ISREG(st->st_mode) && st->st_size > 0 && st->st_blocks == 0 &&
	    others_may_write(n->vol))
		timeout = 0;
	if (st->st_size > 0 && st->st_blocks == 0 && holes_may_be_filled_locked(n))
		st->st_blocks = 1;
	if (S_ISDIR(st->st_mode) && n->obj != NULL && st->st_nlink != 0)
		st->st_nlink = n->nlink != 0 ? n->nlink : 1;
	n->mode = st->st_mode;
	n->told = digest(st);
	n->told_uid = st->st_uid;
	node_unlock(n);
	return timeout;
}

double
node_stat(struct node *n, uint64_t asked_ns, struct stat *st)
{
	return attrs_give(n, asked_ns, NULL, st);
}

/* As on ext4, a link count of 1 says that a directory's subdirectories are not counted. The count
 * began at began_ns, by the wall clock. */
static void
count_note(struct node *n, int nr, uint64_t began_ns)
{
	struct stat st;

	dfs_stat_known(n->obj, &st);
	node_lock(n);
	n->nlink = nr < 0 ? 1 : 2 + nr;
	n->counted_ns =
	    began_ns > ns_of_time(st.st_ctim) + SETTLED_MS * MS_NS ? ns_of_time(st.st_ctim) : 0;
	n->counted_s = dfuse_now_ns() / SECOND_NS;
	node_unlock(n);
}

void
node_count(struct node *n)
{
	uint64_t began_ns, changed_ns;
	uint32_t now_s;
	struct stat st;
	bool known;
	int nr;

	if (n->obj == NULL || !S_ISDIR(n->obj->mode))
		return;
	now_s = dfuse_now_ns() / SECOND_NS;
	began_ns = dc_clock_ns(true);
	dfs_stat_known(n->obj, &st);
	changed_ns = ns_of_time(st.st_ctim);
	node_lock(n);
	known = n->nlink != 0 &&
		(n->counted_ns == changed_ns || (n->nlink == 1 && now_s - n->counted_s < LARGE_S));
	node_unlock(n);
	if (!known && dfs_subdirs_count(n->vol->dfs, n->obj, &nr) == 0)
		count_note(n, nr, began_ns);
}

void
node_attrs_drop(struct node *n)
{
	node_lock(n);
	n->echo = false;
	if (n->opened != NULL)
		size_note_overtaken(n->opened);
	node_unlock(n);
	fuse_lowlevel_notify_inval_inode(n->vol->d->session, node_id(n), -1, 0);
	size_note_notified(n);
}

void
node_attrs_check(struct node *n)
{
	struct stat st;
	bool same;

	node_stat_known(n, &st);
	node_lock(n);
	same = n->told == digest(&st);
	n->mode = st.st_mode;
	node_unlock(n);
	if (!same)
		node_attrs_drop(n);
}

static void
reply_attr(fuse_req_t req, struct node *n, uint64_t asked_ns, const struct file_state *shown)
{
	double age = (double)(request_began_ns() - asked_ns) / SECOND_NS;
	struct stat st;
	double timeout = attrs_give(n, asked_ns, shown, &st);

	fuse_reply_attr(req, &st, timeout > age ? timeout - age : 0);
}

/*
 * The kernel drops a directory's attributes after each name that it changes there, and asks again
 * for the next permission check. With cache times the mount knows the answer, for as long as the
 * kernel would have kept it.
 */
static bool
echoes(struct node *n, uint64_t *ret_asked_ns)
{
	struct dfs_known known;
	bool echo;

	if (others_may_write(n->vol))
		return false;
	node_lock(n);
	echo = n->echo && n->nlink != 0;
	n->echo = false;
	node_unlock(n);
	if (!echo)
		return false;
	dfs_obj_known(n->obj, &known);
	*ret_asked_ns = known.sure_ns < request_began_ns() ? known.sure_ns : request_began_ns();
	return (known.e.flags & E_STAMPED) != 0 &&
	       bypass_keep(n, "", n->vol->cache.attr, *ret_asked_ns) != 0 &&
	       (double)(request_began_ns() - *ret_asked_ns) / SECOND_NS < n->vol->cache.attr;
}

/* Does a descriptor or a working directory lead to n, and not a cached name? */
static bool
is_held(struct node *n)
{
	bool held;

	node_lock(n);
	held = n->unlinked || n->opened != NULL;
	node_unlock(n);
	return held;
}

struct looking {
	struct node *node;
	int subdir_nr, rc[2];
};

static int
look_part(void *arg, uint32_t i)
{
	struct looking *l = arg;
	struct node *n = l->node;
	struct stat st;

	l->rc[i] = i == 0 ? dfs_ostat(n->vol->dfs, n->obj, &st)
			  : dfs_subdirs_count(n->vol->dfs, n->obj, &l->subdir_nr);
	return 0;
}

/* A directory that the servers have to count in any case is counted in the same round. */
static int
look(struct node *n)
{
	struct looking l = {.node = n, .rc = {ENOMEM, ENOMEM}};
	uint64_t began_ns = dc_clock_ns(true);
	struct dfs_trust trust;
	bool counts;

	node_lock(n);
	counts = S_ISDIR(n->mode) && (n->shared || n->vol->dfs->delegs == NULL) && n->nlink != 1 &&
		 n->counted_ns == 0;
	node_unlock(n);
	if (counts)
		dc_together(2, look_part, &l);
	else
		look_part(&l, 0);
	if (l.rc[0] == 0 && l.rc[1] == 0)
		count_note(n, l.subdir_nr, began_ns);
	else if (l.rc[0] == 0)
		node_count(n);
	if (S_ISDIR(n->mode))
		n->shared = !dfs_name_trust(n->obj, NULL, n->obj->oid, &trust);
	return l.rc[0];
}

/*
 * No program sees the attributes that the kernel wants for a read. Where it cannot keep them, the
 * size of the array will do. Without the time, that needs only the last group of a file that is
 * appended to. Returns false if the inode has to be read.
 */
static bool
size_is_enough(struct handle *h, struct file_state *state)
{
	struct node *n = h->node;

	/* A rollback may have removed the file or made it small. Its array only looks empty. */
	if (!others_may_write(n->vol) || dfs_obj_renew(n->obj) != 0)
		return false;
	*state = file_state_known(n, request_began_ns());
	if (!h->direct && ++h->check_nr >= CHECKS_MIN &&
	    ((state->known.e.flags & E_SMALL) != 0 ||
	     right_get(n, CACHED_ARRAY, RIGHT_IF_HELD).is_held) &&
	    dfs_entry_cover(n->obj))
		return false; /* the kernel may keep the whole answer */
	if ((state->known.e.flags & (E_SMALL | E_DELAYED)) != 0)
		return false;
	if (!right_get(n, CACHED_ARRAY, RIGHT_OBTAIN).is_held && !n->vol->cache.delays_all) {
		if (n->paged && n->generation != 0 && !h->direct)
			return false; /* the version may show that the pages are still good */
		state->known.generation = state->known.version = 0;
		return dfs_get_size(n->vol->dfs, h->obj, &state->size) == 0;
	}
	if (right_get(n, CACHED_INODE, RIGHT_IF_HELD).is_held || dfs_obj_measure(n->obj) != 0)
		return false;
	*state = file_state_known(n, request_began_ns());
	return true;
}

static int
refresh(fuse_req_t req, struct node *n)
{
	bool inode_only = path_walk_needs_inode_only(req, n);
	int rc = inode_only ? dfs_obj_check(n->obj) : look(n);
	struct dfs_known known;

	if (inode_only)
		n->shared = true;
	dfs_obj_known(n->obj, &known);
	if ((rc != 0 && rc != ENOENT) || !known.gone)
		return rc;
	/* A path walk that ends at a name which another node has removed or replaced begins again.
	 */
	return is_held(n) ? 0 : gone_error(n, 0);
}

/* The kernel names a handle for a read, and for a seek to the end. */
static void
file_getattr(fuse_req_t req, struct node *n, struct handle *h)
{
	struct file_state state = {.asked_ns = request_began_ns()};
	bool is_lowered = true;
	struct stat st = {0};
	int rc = 0;

	if (h == NULL && size_lower_answer(req, n))
		return;
	if (h != NULL)
		h->in_read = !h->direct;
	else
		bypass_writes_note(n); /* the close will store that time */
	if (dfs_delay_stat(n->obj, &st)) {
		state.size = st.st_size;
		h = NULL; /* only this mount can have changed it */
	} else if (h == NULL && bypass_is_fresh(req, n)) {
		state = file_state_known(n, 0);
	} else if (h == NULL || !size_is_enough(h, &state)) {
		rc = refresh(req, n);
		state = file_state_known(n, request_began_ns());
		if (state.known.gone && n->opened == NULL)
			state.size = n->size.newest; /* its array may have been freed */
	}
	if (rc == 0 && h != NULL && state.size > n->size.newest)
		mapping_note_longer(n);
	if (rc == 0)
		is_lowered = size_lower(n, &state, h != NULL);
	if (rc == 0)
		rc = pages_refresh(n, &state,
				   h == NULL   ? FOR_STAT
				   : h->direct ? FOR_SEEK
					       : FOR_READ);
	if (rc == 0 && h != NULL && !h->direct && state.setting == NULL)
		rc = eof_hole_drop(n, false);
	if (rc == 0 && state.setting == NULL && (h == NULL || h->direct))
		size_fall_await(n); /* a load may have begun to lower the size meanwhile */
	if (rc == 0 && h != NULL && !is_lowered)
		rc = size_check_seek(h, &state);
	if (rc != 0)
		reply_rc(req, rc);
	else
		reply_attr(req, n, request_began_ns(), &state);
	size_set_end(state.setting);
}

void
op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct node *n = request_node();
	uint64_t asked_ns = request_began_ns();
	int rc = 0;

	if (n == NULL) {
		second_id_getattr(req, ino);
		return;
	}
	if (S_ISREG(n->mode)) {
		file_getattr(req, n, fi != NULL ? handle_of(fi) : NULL);
		return;
	}
	moved_await(dfuse_of(req));
	if (ino == FUSE_ROOT_ID)
		dfuse_of(req)->root_known = true;
	if (n->obj != NULL && !echoes(n, &asked_ns) && !bypass_dir_refresh(req, n, &asked_ns)) {
		asked_ns = request_began_ns();
		rc = refresh(req, n);
	}
	if (rc != 0)
		reply_rc(req, rc);
	else
		reply_attr(req, n, asked_ns, NULL);
}

static int
attrs_set(struct node *n, struct stat *st, int flags)
{
	off_t size = st->st_size;
	int rc;

	if ((flags & DFS_SET_ATTR_SIZE) == 0 &&
	    dfs_delay_setattr(n->obj, st, flags & ~(DFS_SET_ATTR_IF_OWNER | DFS_SET_ATTR_NOW)))
		return 0;
	rc = (flags & ~(DFS_SET_ATTR_SIZE | DFS_SET_ATTR_KILL_SUID)) != 0
		 ? delay_end(n)
		 : dfs_delay_resizing(n->obj, (flags & DFS_SET_ATTR_SIZE) != 0 ? size : 0);
	bypass_writes_note(n);
	if (rc == 0)
		rc = dfs_osetattr(n->vol->dfs, n->obj, st, flags);
	if (rc == 0 && (flags & DFS_SET_ATTR_SIZE) != 0)
		dfs_delay_resized(n->obj, size, false);
	return rc;
}

mode_t
node_mode_within(struct node *n, uint32_t age_ms)
{
	struct dfs_known known;
	struct stat st;

	dfs_obj_known(n->obj, &known);
	if (!known.gone && known.e.nlink != 0 && dfuse_now_ns() > known.sure_ns + age_ms * MS_NS)
		dfs_obj_check(n->obj);
	else if (!n->vol->cache.write_behind)
		return known.e.mode;
	node_stat_known(n, &st);
	return st.st_mode;
}

/* A stale mode must not decide this, so libdfs applies it to the stored one. */
static int
kill_flag(struct node *n, uint32_t age_ms)
{
	mode_t mode = node_mode_within(n, age_ms);

	return (mode & (S_ISUID | S_ISGID)) != 0 ? DFS_SET_ATTR_KILL_SUID : 0;
}

int
node_kill_suid(fuse_req_t req, struct node *n)
{
	struct stat st = {0};
	int rc =
	    kill_flag(n, SET_ID_LEASE_MS) != 0 ? attrs_set(n, &st, DFS_SET_ATTR_KILL_SUID) : -1;

	if (rc == 0)
		rc = setgid_clear(req, n, false);
	if (rc == 0)
		node_attrs_check(n);
	return rc > 0 ? rc : 0;
}

static int
flags_of(struct node *n, int to_set, struct stat *st)
{
	static const int pairs[][2] = {
	    {FUSE_SET_ATTR_MODE, DFS_SET_ATTR_MODE},   {FUSE_SET_ATTR_UID, DFS_SET_ATTR_UID},
	    {FUSE_SET_ATTR_GID, DFS_SET_ATTR_GID},     {FUSE_SET_ATTR_SIZE, DFS_SET_ATTR_SIZE},
	    {FUSE_SET_ATTR_ATIME, DFS_SET_ATTR_ATIME}, {FUSE_SET_ATTR_MTIME, DFS_SET_ATTR_MTIME},
	};
	const struct fuse_setattr_in *in = request_body();
	bool kill = (in->valid & FATTR_KILL_SUIDGID) != 0;
	struct timespec now = dfuse_file_time();
	int flags = 0;

	for (size_t i = 0; i < countof(pairs); i++)
		flags |= (to_set & pairs[i][0]) != 0 ? pairs[i][1] : 0;
	if ((to_set & FUSE_SET_ATTR_ATIME_NOW) != 0)
		st->st_atim = now;
	if ((to_set & FUSE_SET_ATTR_MTIME_NOW) != 0)
		st->st_mtim = now;
	if ((to_set & FUSE_SET_ATTR_ATIME_NOW) != 0 && (to_set & FUSE_SET_ATTR_MTIME_NOW) != 0)
		flags |= DFS_SET_ATTR_NOW;
	/* Truncating sets the time by itself. */
	if ((flags & DFS_SET_ATTR_SIZE) != 0 && (to_set & FUSE_SET_ATTR_MTIME_NOW) != 0)
		flags &= ~DFS_SET_ATTR_MTIME;
	if (!n->vol->d->kills_suid)
		kill = (flags & (DFS_SET_ATTR_UID | DFS_SET_ATTR_GID | DFS_SET_ATTR_SIZE)) != 0;
	if (kill && !S_ISDIR(n->obj->mode))
		flags |=
		    (flags & DFS_SET_ATTR_SIZE) != 0 ? kill_flag(n, 0) : DFS_SET_ATTR_KILL_SUID;
	/* chown(-1, -1) */
	return flags != 0 || S_ISDIR(n->obj->mode) ? flags : kill_flag(n, 0);
}

/* The kernel allows these changes to the owner that it last saw, without asking again. */
static int
owner_flag(fuse_req_t req, const struct node *n, int to_set, struct stat *st)
{
	uid_t caller;
	bool owners_only =
	    (to_set & (FUSE_SET_ATTR_MODE | FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) != 0 ||
	    (to_set & (FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_ATIME_NOW)) == FUSE_SET_ATTR_ATIME ||
	    (to_set & (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW)) == FUSE_SET_ATTR_MTIME;

	if (!owners_only || (to_set & FUSE_SET_ATTR_SIZE) != 0)
		return 0;
	caller = caller_of(req).uid;
	if (caller != 0 && fuse_req_ctx(req)->uid == UNKNOWN_ID)
		caller = n->told_uid; /* a map may have made it the owner */
	if (caller == 0 || caller != n->told_uid ||
	    ((to_set & FUSE_SET_ATTR_UID) != 0 && st->st_uid != caller))
		return 0;
	st->st_uid = caller;
	return DFS_SET_ATTR_IF_OWNER;
}

/* The name led to the file during this call, which therefore comes before the removal. A cached
 * name may be older. */
int
change_result(struct node *n, int rc)
{
	if (rc != ENOENT)
		return rc;
	if (others_may_write(n->vol) && !S_ISDIR(n->mode))
		return 0;
	return is_held(n) ? rc : gone_error(n, ENOENT);
}

static void
setattr_answer(fuse_req_t req, struct node *n, const struct stat *attr, int to_set,
	       const struct fuse_file_info *fi, bool has_size)
{
	const bool holds = (to_set & FUSE_SET_ATTR_SIZE) != 0 &&
			   truncation_begin(n, fi != NULL ? handle_of(fi) : NULL, attr->st_size);
	struct node *setting = size_set_begin(n);
	uint64_t size = attr->st_size;
	struct stat st = *attr;
	int flags = flags_of(n, to_set, &st), rc;

	n->is_truncating = false;
	flags |= owner_flag(req, n, to_set, &st);
	if (has_size) {
		flags = (flags & ~DFS_SET_ATTR_SIZE) | DFS_SET_ATTR_MTIME;
		st.st_mtim = dfuse_file_time();
	}
	rc = (to_set & FUSE_SET_ATTR_SIZE) != 0 && fi == NULL ? dfs_obj_may_write(n->obj) : 0;
	if (rc == 0)
		rc = change_result(n, attrs_set(n, &st, flags));
	if (rc == 0 && (to_set & FUSE_SET_ATTR_SIZE) != 0 && (flags & DFS_SET_ATTR_KILL_SUID) != 0)
		rc = setgid_clear(req, n, false);
	if (rc == ENOENT)
		rc = dfs_removed_setattr(n->obj, &st, flags);
	if (holds)
		size = truncation_end(n, size, rc);
	if (rc == 0) {
		node_stat_known(n, &st);
		node_lock(n);
		n->mode = st.st_mode;
		node_unlock(n);
		node_changed(n);
		if ((to_set & FUSE_SET_ATTR_SIZE) != 0 && S_ISREG(st.st_mode)) {
			size_set(n, size);
			size_follow_cut(n, size);
		}
		/* The kernel would apply this answer even after bypass_uncache(). */
		reply_attr(req, n,
			   S_ISDIR(st.st_mode) && n->vol->d->bypass.described_ns != 0
			       ? 0
			       : request_began_ns(),
			   NULL);
	} else {
		reply_rc(req, rc);
	}
	size_set_end(setting);
}

void
op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set, struct fuse_file_info *fi)
{
	struct node *n = request_node();
	struct file_state state = {0};
	int rc = TRUNCATION_WANTED;

	n->is_truncating = (to_set & FUSE_SET_ATTR_SIZE) != 0;
	split_call_end(n, false);
	if ((to_set & FUSE_SET_ATTR_SIZE) != 0 && fi != NULL)
		rc = truncation_check(handle_of(fi), attr->st_size, &state);
	else if ((to_set & (FUSE_SET_ATTR_SIZE | FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) != 0)
		write_event_note(n, CAPABILITIES_USED);
	if (rc <= 0) {
		setattr_answer(req, n, attr, to_set, fi, rc == 0);
		return;
	}
	/* Dropping a dirty page would wait for the answer. */
	node_ref(n);
	n->is_truncating = false;
	reply_rc(req, rc);
	if (rc == EINTR && state.asked_ns != 0)
		pages_refresh(n, &state, FOR_MAPPING);
	node_forget(n, 1);
}

void
op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct statvfs st = {
	    .f_bsize = DFUSE_MAX_IO, .f_frsize = STAT_BLOCK_BYTES, .f_namemax = DFS_MAX_NAME};
	struct dfuse *d = dfuse_of(req);
	const struct node *n = ino != 0 ? node_of(d, ino) : NULL;
	struct dfs_space space;
	int rc = volume_space(n != NULL ? n->vol : d->home, n != NULL ? n->obj : NULL,
			      fuse_req_ctx(req)->uid, &space);

	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	tend_soon(d, true); /* a dead client may have left orphans, which count as used */
	st.f_blocks = space.bytes / STAT_BLOCK_BYTES;
	st.f_bfree = space.free_bytes / STAT_BLOCK_BYTES;
	st.f_bavail = space.available_bytes / STAT_BLOCK_BYTES;
	st.f_files = space.files;
	st.f_ffree = space.free_files;
	fuse_reply_statfs(req, &st);
}
