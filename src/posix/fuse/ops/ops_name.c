/* Names: lookup, create, link, unlink, rename. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/dfs/inode/execution.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/atime.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/names/gone.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/names/moved.h"
#include "posix/fuse/names/second_id.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/tend.h"

/* oid is what the entry has, which for a link to another container is not n. */
static void
entry_fill_via(struct node *dir, const char *name, daos_obj_id_t oid, struct node *n,
	       uint64_t asked_ns, struct fuse_entry_param *e)
{
	const struct dfuse_cache *cache = &dir->vol->cache;

	*e = node_entry(n);
	if (n->obj != NULL && others_may_write(dir->vol))
		e->entry_timeout = keep_name(dir, name, oid);
	else
		e->entry_timeout = S_ISDIR(n->mode) ? cache->dentry_dir : cache->dentry;
	e->attr_timeout = node_stat(n, asked_ns, &e->attr);
	if (n->name_hash != 0 && n->name_hash != name_hash(dir, name)) {
		name_note_former(n->name_hash);
		n->has_moved = true;
	}
	node_named(n, dir, name);
	e->entry_timeout = bypass_keep(dir, name, e->entry_timeout, asked_ns);
	if (e->entry_timeout > 0)
		node_name_kept(n, e->entry_timeout);
}

static daos_obj_id_t
oid_of(const struct node *n)
{
	return n->obj != NULL ? n->obj->oid : (daos_obj_id_t){0};
}

void
entry_fill(struct node *dir, const char *name, struct node *n, uint64_t asked_ns,
	   struct fuse_entry_param *e)
{
	entry_fill_via(dir, name, oid_of(n), n, asked_ns, e);
}

/* found: what a lookup has found in the entry, or NULL. */
static void
reply_entry(fuse_req_t req, struct node *dir, const char *name, struct node *n,
	    const dfs_obj_t *found)
{
	struct fuse_entry_param e;

	entry_fill_via(dir, name, found != NULL ? found->oid : oid_of(n), n, request_began_ns(),
		       &e);
	if (fuse_reply_entry(req, &e) == -ENOENT)
		node_forget(n, 1); /* the asker is gone, and with it the reference */
}

static void
reply_none(fuse_req_t req, const struct node *dir, const char *name)
{
	struct fuse_entry_param e = {.entry_timeout = dir->vol->cache.negative};

	name_note_lost(dir, name);
	e.entry_timeout = bypass_keep(dir, name, e.entry_timeout, request_began_ns());
	if (e.entry_timeout > 0)
		fuse_reply_entry(req, &e);
	else
		fuse_reply_err(req, ENOENT);
}

int
node_of_obj(struct volume *vol, dfs_obj_t *obj, struct node **ret_node)
{
	dfs_obj_t *name_only;
	int rc = dfs_dup(vol->dfs, obj, vol->dfs->amode | O_PATH, &name_only);

	return rc == 0 ? node_get(vol, name_only, ret_node) : rc;
}

static void
lookup_in(fuse_req_t req, struct node *dir, const char *name)
{
	struct volume *vol = dir->vol;
	bool contested = name_is_contested(vol->d, name);
	bool early = !contested && bypass_opens_early(req, dir), held;
	int flags = vol->dfs->amode | O_NOFOLLOW | (contested || early ? 0 : O_PATH);
	struct node *n = NULL;
	dfs_obj_t *obj = NULL;
	struct stat st;
	int rc = dfs_lookup_rel(vol->dfs, dir->obj, name, flags, &obj, NULL, &st);

	if (rc == 0 && volume_follow(vol, obj, &n) != 0)
		rc = node_of_obj(vol, obj, &n);
	if (rc == 0 && second_id_lookup(req, dir, name, n)) {
		node_forget(n, 1);
		dfs_release(obj);
		return;
	}
	if (rc == 0 && S_ISDIR(n->mode))
		moved_check(n, dir, name);
	held = rc == 0 && contested && obj->is_open && node_open(n) == 0;
	if (rc == 0) {
		if (!S_ISDIR(n->mode) && vol->d->conf.multi_user)
			charge_visit(request_charged_uid(), node_id(n), false);
		node_count(n);
		size_fall_await(n);
		if (early && obj->is_open) {
			bypass_reply_opened(req, dir, name, n, obj);
			return;
		}
		reply_entry(req, dir, name, n, obj);
	} else if (rc == ENOENT) {
		if (!snapdir_reply(req, dir, name))
			reply_none(req, dir, name);
	} else {
		reply_rc(req, rc);
	}
	if (held)
		contested_hold(n);
	if (obj != NULL)
		dfs_release(obj);
	if (held)
		node_close(n);
}

/* A caller that passes its own mount may use it before FUSE_INIT. The kernel then takes root for
 * the owner of the top directory, and in a user namespace refuses to create anything there. After
 * ESTALE it walks the path again, and asks. mkdir() does not, so the host's root is spared that. */
static bool
is_too_early(struct dfuse *d)
{
	constexpr uint64_t first_user_namespace = 0xeffffffd;
	uint64_t ns;

	return !d->root_known && mountpoint_descriptor(d->conf.mountpoint) >= 0 &&
	       (geteuid() != 0 || proc_stat("/proc/self/ns/user", &ns, &(uid_t){0}) != 0 ||
		ns != first_user_namespace) &&
	       !atomic_exchange(&d->root_known, true);
}

void
op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct node *dir = request_node(), *n;
	int rc;

	moved_await(dfuse_of(req));
	if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
		export_lookup(req, parent, name[1] != '\0');
	} else if (strcmp(name, IL_PLACEHOLDER_NAME) == 0) {
		placeholder_lookup(req);
	} else if (strlen(name) > DFS_MAX_NAME) {
		fuse_reply_err(req, ENAMETOOLONG);
	} else if (parent == FUSE_ROOT_ID && is_too_early(dfuse_of(req))) {
		fuse_reply_err(req, ESTALE);
	} else if (parent == FUSE_ROOT_ID && alias_lookup(req, name)) {
		return;
	} else if (dir->obj != NULL) {
		if (!bypass_lookup(req, dir, name))
			lookup_in(req, dir, name);
	} else if (snapdir_is(dir)) {
		snapdir_lookup(req, dir, name);
	} else if ((rc = volume_lookup(dir->vol, name, &n)) == 0) {
		node_count(n);
		reply_entry(req, dir, name, n, NULL);
	} else {
		reply_rc(req, rc);
	}
}

/* A successor lacks the nodes of a container that it could not open. */
static void
forget(struct dfuse *d, fuse_ino_t ino, uint64_t nr)
{
	struct node *n = node_of(d, ino);

	if (n == NULL)
		return;
	node_lookups_add(n, -(int64_t)nr);
	if (n->opened != NULL)
		job_wake(n); /* contested_hold() */
	node_forget(n, nr);
}

void
op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup)
{
	forget(dfuse_of(req), ino, nlookup);
	fuse_reply_none(req);
}

void
op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	for (size_t i = 0; i < count; i++)
		forget(dfuse_of(req), forgets[i].ino, forgets[i].nlookup);
	fuse_reply_none(req);
}

void
op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct node *n = request_node();
	char buf[PATH_MAX + 1];
	daos_size_t size = sizeof(buf);
	int rc = dfs_get_symlink_value(n->obj, buf, &size);

	access_note(n->vol, n->obj, O_RDONLY);
	if (rc != 0)
		reply_rc(req, rc == ENOENT ? gone_error(n, ESTALE) : rc);
	else
		fuse_reply_readlink(req, buf);
}

/* --- creating --- */

/* subdirs: by how much the number of subdirectories has changed. */
static void
dir_changed(struct node *dir, int subdirs)
{
	node_changed(dir);
	tend_dir(dir);
	kernel_cache_changed(dir);
	if (subdirs == 0 && others_may_write(dir->vol))
		return;
	node_lock(dir);
	dir->echo = true;
	if (dir->nlink > 1 && subdirs != 0) {
		dir->nlink = (int)dir->nlink + subdirs > 1 ? dir->nlink + subdirs : 0;
		dir->counted_ns = 0;
	}
	node_unlock(dir);
}

static int
name_prepare_in(const struct node *dir, const char *name)
{
	if (strlen(name) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	return dir->vol->dfs->amode == O_RDONLY ? EROFS : 0;
}

/* A new thing belongs to its maker, or to the group of a set-group-id directory. name is NULL for
 * O_TMPFILE. If a former dfuse has made such a file for this request, a sweep frees that. */
int
node_make(fuse_req_t req, struct node *dir, const char *name, struct dfs_new *what,
	  struct node **ret_node, dfs_obj_t **ret_obj)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);
	struct stat st;
	int rc = name_prepare_in(dir, name ?: "");

	if (rc != 0)
		return rc;
	what->owner = (struct dfs_owner){
	    .uid = ctx->uid, .gid = ctx->gid, .umask = ctx->umask | what->owner.umask};
	dfs_stat_known(dir->obj, &st);
	if ((st.st_mode & S_ISGID) != 0) {
		what->owner.gid = st.st_gid;
		what->mode |= S_ISDIR(what->mode) ? S_ISGID : 0;
	}
	rc = name != NULL ? create_once(dir, name, what, ret_obj)
			  : dfs_create_unnamed(dir->vol->dfs, dir->obj, what, ret_obj);
	/* Another node has removed the directory, and may have made a new one of that name. */
	if (rc != 0)
		return rc == ENOENT && gone_error(dir, rc) == ESTALE ? ESTALE : rc;
	if (name != NULL)
		dir_changed(dir, S_ISDIR(what->mode));
	rc = node_of_obj(dir->vol, *ret_obj, ret_node);
	if (rc != 0) {
		dfs_release(*ret_obj);
	} else if (S_ISDIR(what->mode)) {
		node_lock(*ret_node);
		(*ret_node)->nlink = 2;
		node_unlock(*ret_node);
	} else {
		node_changed(*ret_node);
	}
	return rc;
}

static void
make_and_reply(fuse_req_t req, fuse_ino_t parent, const char *name, struct dfs_new what)
{
	struct node *dir = request_node(), *n;
	dfs_obj_t *obj;
	int rc = node_make(req, dir, name, &what, &n, &obj);

	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	dfs_release(obj);
	reply_entry(req, dir, name, n, NULL);
}

void
op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	make_and_reply(req, parent, name, (struct dfs_new){.mode = mode, .device = rdev});
}

void
op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	make_and_reply(req, parent, name, (struct dfs_new){.mode = S_IFDIR | (mode & 07777)});
}

void
op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name)
{
	make_and_reply(req, parent, name, (struct dfs_new){.mode = S_IFLNK | 0777, .target = link});
}

/* Another node may have replaced the source since its lookup. The kernel repeats the call only once
 * after ESTALE, so that is no answer to the repetition. */
static int
link_error(struct node *n, int rc)
{
	static _Atomic uint64_t repeats_until_ns[THREAD_SLOT_NR];
	_Atomic uint64_t *slot = &repeats_until_ns[(uint32_t)request_tid() % THREAD_SLOT_NR];
	const bool is_repeated = atomic_exchange(slot, 0) > request_began_ns();

	if (rc != ENOENT || is_repeated)
		return rc;
	*slot = dfuse_now_ns() + 5 * SECOND_NS;
	return gone_error(n, ESTALE);
}

void
op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t newparent, const char *newname)
{
	struct node *n = node_of(dfuse_of(req), ino), *dir = request_node();
	int rc = n->vol != dir->vol ? EXDEV : name_prepare_in(dir, newname);
	struct node *setting;

	if (rc == 0)
		rc = link_error(n, link_once(n, dir, newname));
	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	dir_changed(dir, 0);
	node_changed(n);
	mapping_moved(n);
	node_ref(n);
	setting = size_set_begin(n);
	reply_entry(req, dir, newname, n, NULL);
	size_set_end(setting);
}

/* The kernel gets the reference to n, and the new handle gets obj. */
static void
reply_created(fuse_req_t req, struct node *dir, const char *name, struct node *n, dfs_obj_t *obj,
	      struct fuse_file_info *fi, bool delayed)
{
	struct file_state state = file_state_known(n, 0);
	struct fuse_entry_param e;
	struct node *setting;
	int rc = handle_open(req, n, obj, fi, delayed);

	if (rc != 0) {
		node_forget(n, 1);
		reply_rc(req, rc);
		return;
	}
	ahead_drop(n);
	if (n->told != 0 && (fi->flags & O_TRUNC) == 0)
		state.asked_ns = request_began_ns();
	pages_refresh(n, &state, FOR_MAPPING);
	node_lock(n);
	mapping_track_locked(n, false);
	node_unlock(n);
	setting = n->told != 0 ? size_set_begin(n) : NULL;
	if (name == NULL) {
		e = node_entry(n);
		e.attr_timeout = node_stat(n, request_began_ns(), &e.attr);
	} else if (n->told != 0 || !bypass_entry_fill(req, dir, name, n, &e)) {
		entry_fill(dir, name, n, request_began_ns(), &e);
	}
	if ((fi->flags & O_TRUNC) != 0)
		size_set(n, 0);
	if (fuse_reply_create(req, &e, fi) == -ENOENT) {
		handle_release(handle_of(fi));
		node_forget(n, 1);
	}
	size_set_end(setting);
}

struct asker {
	fuse_req_t req;
	bool unknown; /* its groups were needed, and cannot be known */
};

static bool
in_group(void *arg, gid_t gid)
{
	struct asker *a = arg;
	int member = caller_in_group(a->req, gid);

	a->unknown |= member < 0;
	return member == 1;
}

/* ENODATA: the file has no ACL. */
static int
acl_permits(struct asker *a, dfs_obj_t *obj, gid_t file_gid, int access)
{
	struct dfs_user user = {fuse_req_ctx(a->req)->uid, in_group, a};
	daos_size_t len = DFS_MAX_XATTR_LEN;
	void *acl = malloc(len);
	int rc = acl == NULL ? ENOMEM : dfs_getxattr(obj->dfs, obj, ACL_ACCESS, acl, &len);

	if (rc == 0 && !dfs_acl_grants(acl, len, file_gid, access, &user))
		rc = EACCES;
	free(acl);
	return rc;
}

/*
 * The kernel checks no permissions on a file that it believes to be new. ESTALE makes it look the
 * file up and check, but only once in a system call. While the name is contested, the mode and the
 * ACL decide here.
 */
static int
existing_permits(fuse_req_t req, const char *name, dfs_obj_t *obj, int flags)
{
	mode_t wanted = ((flags & O_ACCMODE) != O_WRONLY ? S_IROTH : 0) |
			((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC) != 0 ? S_IWOTH : 0);
	uid_t uid = fuse_req_ctx(req)->uid;
	struct dfs_known known;
	struct asker a = {req};
	mode_t granted;
	int rc;

	dfs_obj_known(obj, &known);
	if (!S_ISREG(known.e.mode) || (known.e.mode & (S_ISUID | S_ISGID)) != 0)
		return ESTALE;
	if (known.e.uid == uid && (wanted & ~(known.e.mode >> 6)) == 0)
		return 0;
	if (!name_is_contested(dfuse_of(req), name))
		return ESTALE;
	if (uid == 0 && caller_is_stranger(req)) /* it has no rights over owners outside its map */
		return (known.e.flags & E_XATTRS) == 0 &&
			       (wanted & ~(known.e.mode & known.e.mode >> 3)) == 0
			   ? 0
			   : ESTALE;
	/* As in Linux, an ACL does not count while its mask is empty. */
	if (uid != 0 && uid != known.e.uid && (known.e.flags & E_XATTRS) != 0 &&
	    (known.e.mode & S_IRWXG) != 0 &&
	    (rc = acl_permits(&a, obj, known.e.gid, (int)wanted)) != ENODATA)
		return a.unknown ? ESTALE : rc;
	if (uid == 0 || (known.e.uid != uid && (wanted & ~(known.e.mode & known.e.mode >> 3)) == 0))
		return 0;
	granted = known.e.mode >> (known.e.uid == uid ? 6 : in_group(&a, known.e.gid) ? 3 : 0);
	return a.unknown ? ESTALE : (wanted & ~granted) == 0 ? 0 : EACCES;
}

/* A create without O_EXCL has found its name taken. */
static int
create_existing(fuse_req_t req, struct node *dir, const char *name, int flags,
		struct node **ret_node, dfs_obj_t **ret_obj)
{
	dfs_t *dfs = dir->vol->dfs;
	struct stat st;
	int rc = dfs_lookup_rel(dfs, dir->obj, name, O_RDWR | O_NOFOLLOW, ret_obj, NULL, &st);

	if (rc != 0)
		return rc;
	rc = existing_permits(req, name, *ret_obj, flags);
	if (rc == ESTALE) {
		name_contest(dir->vol->d, name_slot(name));
		second_id_note_lock(dir, request_began_ns());
	}
	if (rc == 0 && ((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC) != 0))
		rc = obj_has_flag(*ret_obj, protection_against(flags))
			 ? EPERM
			 : dfs_obj_may_write(*ret_obj);
	if (rc == 0)
		rc = node_of_obj(dir->vol, *ret_obj, ret_node);
	if (rc == 0 && (flags & O_TRUNC) != 0 && (rc = node_truncate(*ret_node, *ret_obj)) != 0)
		node_forget(*ret_node, 1);
	if (rc != 0)
		dfs_release(*ret_obj);
	return rc;
}

void
op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
	  struct fuse_file_info *fi)
{
	struct node *dir = request_node(), *n;
	struct dfs_new what = {.mode = S_IFREG | (mode & 07777)};
	dfs_obj_t *obj;
	int rc;

	if ((fi->flags & O_TMPFILE) == O_TMPFILE)
		name = NULL;
	do {
		what.delayer = name != NULL ? delay_wanted(dir, name, fi->flags) : 0;
		rc = node_make(req, dir, name, &what, &n, &obj);
		if (rc != EEXIST || name == NULL || (fi->flags & O_EXCL) != 0)
			break;
		what.delayer = 0;
		rc = create_existing(req, dir, name, fi->flags, &n, &obj);
	} while (rc == ENOENT);
	if (rc != 0)
		reply_rc(req, rc);
	else
		reply_created(req, dir, name, n, obj, fi, what.delayer != 0);
}

/* --- removing and renaming --- */

/* n may be NULL; its reference is taken. */
static void
name_gone(struct node *n)
{
	if (n == NULL)
		return;
	node_named(n, NULL, NULL);
	node_changed(n);
	mapping_moved(n);
	if (n->opened != NULL || S_ISDIR(n->mode) || n->has_moved)
		node_attrs_drop(n); /* the delegation of its directory no longer vouches for them */
	node_forget(n, 1);
}

void
op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct node *dir = request_node(), *n;
	struct dfs_known known = {0}; /* a name without a node is mostly a hard link */
	int rc = name_prepare_in(dir, name);
	struct dfs_entry e;

	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	n = node_by_name(dir, name);
	if (n != NULL)
		dfs_obj_known(n->obj, &known);
	rc = dfs_unlink(dir->vol->dfs, dir->obj, name, known.e.flags != E_PLAIN_SMALL, &e);
	if (rc == 0) {
		access_unlinked(dir->vol, n, &e);
		dir_changed(dir, 0);
		name_gone(n);
		tend_soon(dir->vol->d, true);
	} else if (n != NULL) {
		node_forget(n, 1);
	}
	reply_rc(req, rc);
}

void
op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct node *dir = request_node();
	int rc = name_prepare_in(dir, name);
	daos_obj_id_t oid;

	if (rc == 0)
		rc = dfs_rmdir(dir->vol->dfs, dir->obj, name, &oid);
	if (rc == 0) {
		dir_changed(dir, -1);
		name_gone(node_by_oid(dir->vol, oid));
	}
	reply_rc(req, rc);
}

static void
name_arrived(struct node *dir, const char *name, const struct dfs_entry *e)
{
	struct node *n = node_by_oid(dir->vol, e->oid);

	if (n == NULL)
		return;
	node_named(n, dir, name);
	node_changed(n);
	mapping_moved(n);
	node_attrs_drop(n);
	node_forget(n, 1);
}

/* Linux checks no permission for a rename between two links of one file, and does nothing. It sends
 * one only because of a second id. The source is read again, because it may have just moved. */
static bool
are_links_of_one_file(struct node *from, const char *name, struct node *to, const char *newname,
		      struct dfs_entry *ret_e)
{
	dfs_t *dfs = from->vol->dfs;
	struct dfs_entry target, again;

	return dfs_entry_get(dfs, from->obj, name, ret_e) == 0 &&
	       dfs_entry_get(dfs, to->obj, newname, &target) == 0 &&
	       same_oid(ret_e->oid, target.oid) &&
	       dfs_entry_get(dfs, from->obj, name, &again) == 0 && same_oid(ret_e->oid, again.oid);
}

void
op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
	  const char *newname, unsigned int flags)
{
	struct node *from = request_node(), *to = node_of(dfuse_of(req), newparent);
	int rc = from->vol != to->vol ? EXDEV : name_prepare_in(to, newname);
	bool keeps = rc == 0 && others_may_write(from->vol);
	struct dfs_entry e[2];
	uint32_t kept_ms[2] = {NAME_MS, NAME_MS};
	int moved, back;

	request_insist(); /* who gives up does not learn which name it has */
	if (from != to)
		charge_name_call(true);
	if (keeps)
		kept_ms[0] = keep_move_begin(from, name, to, newname);
	if (keeps && flags == RENAME_EXCHANGE)
		kept_ms[1] = keep_move_begin(to, newname, from, name);
	bypass_keep_moved(to, newname, kept_ms[0]);
	if (flags == RENAME_EXCHANGE)
		bypass_keep_moved(from, name, kept_ms[1]);
	if (rc == 0)
		rc = dfs_rename(from->vol->dfs, from->obj, name, to->obj, newname, flags, e);
	if (rc == EPERM && flags != RENAME_NOREPLACE &&
	    are_links_of_one_file(from, name, to, newname, &e[0])) {
		e[1] = (struct dfs_entry){};
		rc = 0;
	}
	keep_move_end(from);
	keep_move_end(to);
	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	moved = S_ISDIR(e[0].mode);
	back = S_ISDIR(e[1].mode);
	if (flags == RENAME_EXCHANGE)
		name_arrived(from, name, &e[1]);
	else if (e[1].mode != 0)
		name_gone(node_by_oid(to->vol, e[1].oid));
	name_arrived(to, newname, &e[0]);
	dir_changed(to, moved - back);
	dir_changed(from, (flags == RENAME_EXCHANGE ? back : 0) - moved);
	if (S_ISREG(e[1].mode) && e[1].flags != E_PLAIN_SMALL)
		tend_soon(to->vol->d, true);
	fuse_reply_err(req, 0);
}
