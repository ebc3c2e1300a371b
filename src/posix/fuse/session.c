/*
 * What the mount holds in its sessions (proto/session.h), and what becomes of it after a fence.
 *
 * A request is bound to the session of the locks if it uses a handle with a lock, or if it is a
 * change by a process that has such a handle (enum holder_by) or by a descendant of that. The
 * engines refuse such a request after the fence, however late it arrives. Other requests rely on no
 * lock, and are never refused.
 *
 * A handle that has lost a lock or delayed writes fails until it is closed. Its process does not
 * know of the loss at first, and a lock often protects other files too, such as SQLite's journal.
 * So until that close, the process cannot change a file that somebody else has changed since the
 * lock was taken. A newer lock exempts only the file that it locks. A caller that dfuse cannot
 * see in /proc counts as the process of every handle.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <syslog.h>

#include <daos/common.h>

#include "posix/fuse/dfuse.h"
#include "posix/fuse/takeover/takeover.h"

enum { NAME_BYTES = DFS_MAX_NAME + 1, TENDED_MAX = 16 };

static bool
can_write(const struct handle *h)
{
	return (h->flags & O_ACCMODE) != O_RDONLY;
}

static struct list *
bucket_of(struct dfuse *d, uint64_t value)
{
	return &d->holders[value % HOLDER_BUCKET_NR];
}

static void
key_unlink_locked(struct holder_key *key)
{
	if (key->handle != NULL)
		list_del(&key->link);
	key->handle = NULL;
}

static void
key_set_locked(struct handle *h, enum holder_by by, uint64_t value)
{
	struct holder_key *key = &h->holder.keys[by];

	key_unlink_locked(key);
	key->handle = h;
	key->value = value;
	list_push_back(bucket_of(h->node->vol->d, value), &key->link);
}

static bool
has_key(const struct handle *h, enum holder_by by)
{
	return h->holder.keys[by].handle != NULL;
}

static void
holder_unlink_locked(struct handle *h)
{
	struct dfuse *d = h->node->vol->d;

	if (!has_key(h, BY_LOCKER))
		return;
	d->inherited_nr -= has_key(h, BY_DESCRIPTOR);
	for (int by = 0; by < HOLDER_KEY_NR; by++)
		key_unlink_locked(&h->holder.keys[by]);
	d->holder_nr--;
	h->node->vol->holder_nr--;
	bypass_holders_changed_locked(d);
}

void
holder_set_locked(struct handle *h, uint64_t session, pid_t pid)
{
	struct volume *vol = h->node->vol;
	struct holder *o = &h->holder;

	if (o->loss != LOST_NOTHING)
		return;
	if (o->session == 0)
		o->since_ns = dc_clock_ns(true);
	o->session = session;
	if (session == 0) {
		holder_unlink_locked(h);
		return;
	}
	if (!has_key(h, BY_LOCKER)) {
		vol->d->holder_nr++;
		vol->holder_nr++;
		vol->lock_session = session;
		bypass_holders_changed_locked(vol->d);
	}
	key_set_locked(h, BY_LOCKER, (uint64_t)pid);
}

void
holder_add_opener(struct handle *h, pid_t pid)
{
	pid_t pids[LINEAGE_MAX];

	if (h->opener == pid || caller_lineage(caller_id(h->node->vol->d, h->opener), pids) == 0 ||
	    pids[0] == pid)
		return;
	dfuse_lock(h->node->vol->d);
	node_lock(h->node);
	if (has_key(h, BY_LOCKER))
		key_set_locked(h, BY_OPENER, (uint64_t)pids[0]);
	handle_save_locked(h);
	node_unlock(h->node);
	dfuse_unlock(h->node->vol->d);
}

void
holder_inherited(struct handle *h)
{
	struct dfuse *d = h->node->vol->d;

	dfuse_lock(d);
	node_lock(h->node);
	if (has_key(h, BY_LOCKER) && !has_key(h, BY_DESCRIPTOR)) {
		key_set_locked(h, BY_DESCRIPTOR, node_ino(h->node));
		d->inherited_nr++;
		handle_save_locked(h);
	}
	node_unlock(h->node);
	dfuse_unlock(d);
}

void
holder_end(struct handle *h)
{
	struct opened *opened = h->node->opened;
	struct dfuse *d = h->node->vol->d;
	bool lost = h->holder.loss != LOST_NOTHING;

	if (!lost && h->holder.session == 0)
		return;
	dfuse_lock(d);
	node_lock(h->node);
	holder_unlink_locked(h);
	opened->lost_nr -= lost;
	opened->lost_writer_nr -= lost && can_write(h);
	d->lost_nr -= lost;
	node_unlock(h->node);
	if (lost)
		bypass_losses_changed_locked(d);
	dfuse_unlock(d);
}

/* --- losing --- */

/* The kernel drops the pages, and dfuse refuses the dirty ones among them. */
static void
lose_locked(struct handle *h, enum loss loss)
{
	struct node *n = h->node;

	h->holder.loss = loss;
	h->holder.lost_ns = n->changed_ns = dfuse_now_ns();
	n->data_ns = 0;
	n->opened->lost_nr++;
	n->opened->lost_writer_nr += can_write(h);
	n->vol->d->lost_nr++;
	handle_save_locked(h);
	notify_pages(n, NULL);
}

void
holder_resume_locked(struct handle *h, const struct saved_handle *s)
{
	const struct saved_handle was = *s;
	struct volume *vol = h->node->vol;
	uint64_t live_session = vol->lock_session;

	if (was.session != 0) {
		holder_set_locked(h, was.session, (pid_t)was.keys[BY_LOCKER]);
		for (enum holder_by by = BY_OPENER; by < HOLDER_KEY_NR; by++)
			if (was.keys[by] != 0)
				key_set_locked(h, by, was.keys[by]);
		vol->d->inherited_nr += has_key(h, BY_DESCRIPTOR);
		vol->lock_session = live_session;
	}
	h->holder.since_ns = was.since_ns;
	h->holder.keeps = was.locked;
	h->holder.err = was.err;
	h->holder.told = was.told;
	if (was.loss != LOST_NOTHING)
		lose_locked(h, was.loss);
	h->holder.lost_ns = was.lost_ns;
}

void
user_tell(const struct dfuse *d, const char *text)
{
	if (getenv("D_LOG_FILE") != NULL)
		D_ERROR("%s: %s\n", d->conf.mountpoint, text);
	else if (d->conf.foreground)
		fprintf(stderr, "dfuse: %s: %s\n", d->conf.mountpoint, text);
	if (!d->conf.foreground)
		syslog(LOG_ERR | LOG_DAEMON, "%s: %s", d->conf.mountpoint, text);
}

static void
loss_tell(struct volume *vol, uint32_t nr, const char *name, bool abandoned)
{
	char text[1024];

	snprintf(
	    text, sizeof(text),
	    "the session of this node has ended, because %s. Descriptors that lost their "
	    "locks: %u; the first is of file '%s'. They give EIO until they are closed; run their "
	    "programs again",
	    dc_cont_evicted(vol->coh) ? "the mount was evicted"
	    : abandoned
		? "delayed changes were lost"
		: "the node or its daos_agent was silent and another node fenced it, its lease "
		  "expired, or the container was rolled back",
	    nr, name);
	user_tell(vol->d, text);
}

struct lock_loss {
	const struct volume *vol;
	uint64_t session;
	struct node *first; /* with a reference */
	uint32_t nr;
};

static void
handle_locks_lose(struct handle *h, void *arg)
{
	struct lock_loss *l = arg;

	if (h->node->vol != l->vol || h->holder.session != l->session ||
	    h->holder.loss != LOST_NOTHING)
		return;
	lose_locked(h, LOST_LOCKS);
	if (l->nr++ == 0)
		node_ref(l->first = h->node);
}

static void
locks_lose(struct volume *vol, uint64_t session, bool abandoned)
{
	struct lock_loss l = {.vol = vol, .session = session};
	char name[NAME_BYTES] = "";

	dfuse_lock(vol->d);
	handles_visit(vol->d, handle_locks_lose, &l);
	if (l.first != NULL)
		bypass_losses_changed_locked(vol->d);
	dfuse_unlock(vol->d);
	if (l.first != NULL) {
		node_parent_id(l.first, name);
		loss_tell(vol, l.nr, name, abandoned);
		node_forget(l.first, 1);
	}
}

bool
session_lost(struct volume *vol, uint64_t session, bool ask)
{
	if (session == 0 || !dc_session_ended(vol->coh, session, ask))
		return false;
	locks_lose(vol, session, false);
	return true;
}

void
locks_abandon(struct volume *vol)
{
	uint64_t session = vol->lock_session;

	if (session_lost(vol, session, false))
		return;
	dc_session_abandon(vol->coh, session);
	if (session != 0 && dc_session_ended(vol->coh, session, false))
		locks_lose(vol, session, true);
}

static bool
writers_lose_locked(struct node *n, int err)
{
	struct list *pos;
	bool any = false;

	list_for_each (pos, &n->opened->handles) {
		struct handle *h = list_entry(pos, struct handle, link);

		if (!(can_write(h) || h->delays))
			continue;
		any = true;
		if (h->holder.loss == LOST_WRITES)
			continue;
		h->holder.err = err;
		if (h->holder.loss == LOST_NOTHING)
			lose_locked(h, LOST_WRITES);
		h->holder.loss = LOST_WRITES;
	}
	return any;
}

bool
writes_lost(struct node *n, int err)
{
	struct dfuse *d = n->vol->d;
	bool any;

	dfuse_lock(d);
	node_lock(n);
	any = n->opened != NULL && writers_lose_locked(n, err);
	node_unlock(n);
	if (any)
		bypass_losses_changed_locked(d);
	else if (n->opened != NULL)
		notify_pages(n, NULL);
	dfuse_unlock(d);
	return any;
}

/* A volume has one live session, so one of its holders stands for all. */
void
sessions_maintain(struct dfuse *d)
{
	struct volume *vols[TENDED_MAX];
	uint64_t sessions[TENDED_MAX];
	uint32_t nr = 0;
	struct list *pos;

	dfuse_lock(d);
	for (uint32_t b = 0; d->holder_nr > 0 && b < HOLDER_BUCKET_NR; b++) {
		list_for_each (pos, &d->holders[b]) {
			const struct handle *h = list_entry(pos, struct holder_key, link)->handle;
			uint32_t i = 0;

			while (i < nr && sessions[i] != h->holder.session)
				i++;
			if (i < nr || nr == TENDED_MAX || h->holder.loss != LOST_NOTHING)
				continue;
			sessions[nr] = h->holder.session;
			(vols[nr++] = h->node->vol)->refs++;
		}
	}
	dfuse_unlock(d);
	for (uint32_t i = 0; i < nr; i++) {
		session_lost(vols[i], sessions[i], true);
		volume_put(vols[i]);
	}
}

/* --- requests --- */

static struct handle *
handle_at(uint64_t fh)
{
	return handle_of(&(struct fuse_file_info){.fh = fh});
}

struct handle *
request_handle(const struct fuse_in_header *in)
{
	const struct fuse_getattr_in *get = (const void *)(in + 1);
	const struct fuse_setattr_in *set = (const void *)(in + 1);

	switch (in->opcode) {
	case FUSE_READ:
	case FUSE_WRITE:
	case FUSE_FLUSH:
	case FUSE_FSYNC:
	case FUSE_FALLOCATE:
	case FUSE_LSEEK:
	case FUSE_GETLK:
	case FUSE_SETLK:
	case FUSE_SETLKW:
		return handle_at(*(const uint64_t *)(in + 1)); /* each of them begins with it */
	case FUSE_GETATTR:
		return (get->getattr_flags & FUSE_GETATTR_FH) != 0 ? handle_at(get->fh) : NULL;
	case FUSE_SETATTR:
		return (set->valid & FATTR_FH) != 0 ? handle_at(set->fh) : NULL;
	default:
		return NULL;
	}
}

struct request {
	const struct fuse_in_header *in;
	struct node *node;
	struct handle *handle; /* or NULL */
	bool changes;
	bool of_pages;    /* the kernel writes a mapping back, through any handle */
	const char *name; /* not NULL: it removes this name from the node, which is a directory */
	struct node *new_dir; /* not NULL: it also replaces new_name there */
	const char *new_name;
	uint32_t pid_nr;
	pid_t pids[LINEAGE_MAX];
};

static struct request
request_of(struct dfuse *d, const struct fuse_in_header *in)
{
	struct request r = {.in = in, .node = request_node(), .handle = request_handle(in)};
	const char *body = (const char *)(in + 1);

	switch (in->opcode) {
	case FUSE_WRITE:
		r.of_pages =
		    (((const struct fuse_write_in *)body)->write_flags & FUSE_WRITE_CACHE) != 0;
		r.changes = !r.of_pages;
		break;
	case FUSE_FALLOCATE:
	case FUSE_SETATTR:
	case FUSE_SETXATTR:
	case FUSE_REMOVEXATTR:
		r.changes = true;
		break;
	case FUSE_OPEN:
		r.changes = (((const struct fuse_open_in *)body)->flags & O_TRUNC) != 0;
		break;
	case FUSE_UNLINK:
		r.name = body;
		break;
	case FUSE_RENAME:
	case FUSE_RENAME2:
		r.new_dir = node_of(d, ((const struct fuse_rename_in *)body)->newdir);
		r.name = body + (in->opcode == FUSE_RENAME ? sizeof(struct fuse_rename_in)
							   : sizeof(struct fuse_rename2_in));
		r.new_name = r.name + strlen(r.name) + 1;
		break;
	default:
		break;
	}
	r.changes |= r.name != NULL && (r.new_dir == NULL || r.new_dir->vol == r.node->vol);
	return r;
}

/* What the requester holds, or has lost. */
struct standing {
	uint64_t session;           /* of a lock that it is believed to hold */
	uint64_t since_ns, lost_ns; /* of one that it has lost; 0: none */
	bool same_file;             /* that was a lock of the request's file */
	bool locked;                /* it holds a lock of the request's file */
	bool refused;
};

static void
standing_add(struct standing *s, const struct request *r, const struct handle *h)
{
	const struct holder *o = &h->holder;

	if (h->node->vol != r->node->vol)
		return;
	if (o->loss == LOST_NOTHING) {
		s->session = o->session;
		s->locked |= h->node == r->node;
		return;
	}
	s->since_ns = s->lost_ns == 0 ? o->since_ns : MIN(s->since_ns, o->since_ns);
	s->lost_ns = MAX(s->lost_ns, o->lost_ns);
	s->same_file |= h->node == r->node && o->told;
	s->refused |= h->node == r->node && r->handle != NULL && r->handle->opened_ns < o->lost_ns;
}

/* /proc does not tell which handle a descriptor belongs to. Has the requester or an ancestor opened
 * the file of h another time? */
static bool
has_own_handle_locked(const struct request *r, const struct handle *h)
{
	const struct list *pos;
	bool found = false;

	node_lock(h->node);
	list_for_each (pos, &h->node->opened->handles) {
		const struct handle *other = list_entry(pos, struct handle, link);

		if (other->holder.loss != LOST_NOTHING)
			continue;
		found |= other->opener == (pid_t)r->in->pid;
		for (uint32_t i = 0; i < r->pid_nr; i++)
			found |= other->opener == r->pids[i];
	}
	node_unlock(h->node);
	return found;
}

/* Add the holders that have this process id, or with by_descriptor this inode number. */
static void
standing_find_locked(struct standing *s, const struct request *r, uint64_t value,
		     bool by_descriptor)
{
	const struct list *pos;

	list_for_each (pos, bucket_of(r->node->vol->d, value)) {
		const struct holder_key *key = list_entry(pos, struct holder_key, link);
		const struct handle *h = key->handle;

		if (key->value != value || by_descriptor != (key == &h->holder.keys[BY_DESCRIPTOR]))
			continue;
		if (!by_descriptor || h->holder.loss == LOST_NOTHING ||
		    !has_own_handle_locked(r, h))
			standing_add(s, r, h);
	}
}

/* An unknown caller may have any handle. It gets the duties of all, and the exemptions of none. */
static void
standing_assume_locked(struct standing *s, const struct request *r)
{
	const struct list *pos;

	for (uint32_t b = 0; b < HOLDER_BUCKET_NR; b++)
		list_for_each (pos, &r->node->vol->d->holders[b])
			standing_add(s, r, list_entry(pos, struct holder_key, link)->handle);
	s->locked = s->same_file = false;
}

/* A daemon, for one, keeps the lock of a parent that has ended. */
static void
standing_inherit(struct standing *s, const struct request *r)
{
	struct dfuse *d = r->node->vol->d;
	const struct standing own = *s;

	for (uint32_t i = 0; i < r->pid_nr; i++) {
		const uint64_t *inos;
		uint32_t nr = caller_inodes(r->pids[i], &inos);

		dfuse_lock(d);
		for (uint32_t k = 0; k < nr; k++)
			standing_find_locked(s, r, inos[k], true);
		dfuse_unlock(d);
	}
	/* A descriptor does not prove that the process has a newer lock. */
	if (s->lost_ns != 0 || own.session != 0) {
		s->session = own.session;
		s->locked = own.locked;
	}
}

static struct standing
standing_of(const struct request *r)
{
	struct dfuse *d = r->node->vol->d;
	struct handle *h = r->handle;
	struct standing s = {0};

	node_lock(r->node);
	if (r->of_pages) {
		s.refused = r->node->opened->lost_writer_nr > 0;
		s.session = r->node->opened->lock_session;
	} else if (h != NULL && h->holder.loss != LOST_NOTHING) {
		h->holder.told = s.refused = true;
	} else if (h != NULL && h->holder.session != 0) {
		s.session = h->holder.session;
		s.locked = true;
	}
	node_unlock(r->node);
	if (r->changes && !s.refused && !s.locked) {
		dfuse_lock(d);
		if (r->pid_nr == 0)
			standing_assume_locked(&s, r);
		for (uint32_t i = 0; i < r->pid_nr; i++)
			standing_find_locked(&s, r, (uint64_t)r->pids[i], false);
		dfuse_unlock(d);
	}
	if (!s.refused && !s.locked && (s.session == 0 || d->lost_nr > 0) && d->inherited_nr > 0)
		standing_inherit(&s, r);
	return s;
}

/* A refused change was not made. A late reply may have waited while another node made its own. */
bool
session_change_time(const struct node *n, uint64_t now_ns, uint64_t *ret_ns)
{
	const struct admission *a = request_admission();

	*ret_ns = now_ns;
	if (a == NULL)
		return true;
	*ret_ns = a->bystander ? 0 : MIN(now_ns, request_began_ns() + SECOND_NS);
	return !dc_session_ended(n->vol->coh, a->session, false);
}

/* n may be NULL. What the process has changed after the loss has passed this check already. */
static bool
changed_by_others(struct node *n, const struct stat *st, const struct standing *s)
{
	uint64_t own_ns = 0, ctime_ns = ns_of_time(st->st_ctim);
	bool own = false;

	if (n != NULL) {
		bypass_writes_note(n);
		node_lock(n);
		own_ns = n->own_ns;
		own = own_ns > s->lost_ns || (own_ns != 0 && dfs_is_delaying(n->obj));
		node_unlock(n);
	}
	if (own || ctime_ns <= s->since_ns)
		return false;
	return own_ns == 0 || ctime_ns > dc_clock_ns(true) - (dfuse_now_ns() - own_ns) + MS_NS;
}

/* moves: the request only renames it, which does no harm to the files in a directory. */
static bool
name_changed_by_others(struct node *dir, const char *name, bool moves, const struct standing *s)
{
	struct node *n;
	dfs_obj_t *obj;
	struct stat st;
	bool changed;

	if (dfs_lookup_rel(dir->vol->dfs, dir->obj, name, O_PATH | O_NOFOLLOW, &obj, NULL, &st) !=
	    0)
		return false;
	n = node_by_oid(dir->vol, obj->oid);
	changed = !(moves && S_ISDIR(st.st_mode)) && changed_by_others(n, &st, s);
	if (n != NULL)
		node_forget(n, 1);
	dfs_release(obj);
	return changed;
}

static bool
harms_others(const struct request *r, const struct standing *s)
{
	struct stat st;

	if (r->name == NULL)
		return S_ISREG(r->node->obj->mode) &&
		       dfs_ostat(r->node->vol->dfs, r->node->obj, &st) == 0 &&
		       changed_by_others(r->node, &st, s);
	return name_changed_by_others(r->node, r->name, r->new_dir != NULL, s) ||
	       (r->new_dir != NULL && name_changed_by_others(r->new_dir, r->new_name, false, s));
}

/* The program sees EIO for a file that it has never locked, so the log explains that, once. */
static void
harm_tell(const struct request *r, const struct standing *s)
{
	static _Atomic uint64_t told_ns;
	char name[NAME_BYTES] = "", text[1024];

	if (atomic_exchange(&told_ns, s->lost_ns) == s->lost_ns)
		return;
	if (r->name == NULL)
		node_parent_id(r->node, name);
	snprintf(text, sizeof(text),
		 "process %u gets EIO for '%s', which somebody else may have changed, because it "
		 "or an ancestor still has a descriptor that has lost a lock; close that "
		 "descriptor, or run the program again",
		 r->in->pid, r->name != NULL ? r->name : name);
	user_tell(r->node->vol->d, text);
}

int
session_admit(struct dfuse *d, const struct fuse_in_header *in, struct admission *ret_admission)
{
	struct standing s;
	struct request r;

	if (in->nodeid == 0 || in->opcode == FUSE_FLUSH || in->opcode == FUSE_FORGET ||

	    (d->holder_nr == 0 && d->lost_nr == 0 && !request_node()->vol->cache.write_behind))
		return 0;
	r = request_of(d, in);
	/* A file that is opened after a loss must not share in it. */
	if (r.node->vol->dfs != NULL && (r.handle != NULL || r.changes || in->opcode == FUSE_OPEN ||
					 in->opcode == FUSE_CREATE || in->opcode == FUSE_OPENDIR))
		dfs_behind_check(r.node->vol->dfs);
	ret_admission->handle = r.handle;
	if ((d->holder_nr == 0 && d->lost_nr == 0) || (r.handle == NULL && !r.changes))
		return 0;
	if (r.changes)
		r.pid_nr = caller_lineage(caller_id(d, (pid_t)in->pid), r.pids);
	s = standing_of(&r);
	if (!s.refused && session_lost(r.node->vol, s.session, true))
		s = standing_of(&r);
	if (!s.refused && !s.locked && s.lost_ns != 0 && !s.same_file && harms_others(&r, &s)) {
		harm_tell(&r, &s);
		s.refused = true;
	}
	if (s.refused)
		return r.handle != NULL && delay_error(r.handle) != 0 ? delay_error(r.handle) : EIO;
	*ret_admission = (struct admission){
	    .handle = r.handle,
	    .session = s.session,
	    .under_lock = s.session != 0 && (r.changes || r.of_pages),
	    .bystander = (r.changes || r.of_pages) && d->lost_nr > 0 && s.lost_ns == 0};
	dc_session_bind(s.session);
	/* A request that is given up can still arrive, after the next holder's changes. */
	if (ret_admission->under_lock)
		request_insist();
	return 0;
}
