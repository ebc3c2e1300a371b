/*
 * Locks between mounts.
 *
 * The locks of a file are a value in its inode's entry, which the entry's leader changes
 * (server/object/locks). A lock names its holder's session. A client that meets the lock of a
 * silent session has that fenced, and then removes all of its locks. A read-only mount waits
 * until such a session has ended, or until a target has had it fenced for a kept lock.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/inode/inode.h"
#include "client/object/sharing/obj_lock.h"
#include "proto/session.h"

enum { FIRST_BYTES = 4096, CROWDED_MS = 1000, SAMPLE_NR = 32 };

static_assert((int)LOCK_INODE_FLAG == E_LOCKS && LOCK_INODE_ELSEWHERE == (E_LINK | E_FORWARD) &&
		  (int)LOCK_INODE_BYTES == DFS_INODE_BYTES,
	      "format");

static struct dfs_range_lock
lock_of(const struct lock_record *r)
{
	return (struct dfs_range_lock){.first = le64toh(r->first),
				       .last = le64toh(r->last),
				       .pid = le32toh(r->pid),
				       .exclusive = (le32toh(r->flags) & LOCK_F_EXCLUSIVE) != 0,
				       .is_flock = (le32toh(r->flags) & LOCK_F_FLOCK) != 0,
				       .closing = (le32toh(r->flags) & LOCK_F_CLOSING) != 0,
				       .kept = lock_is_kept(r)};
}

static struct lock_record
record_of(const struct dfs_range_lock *l, uint64_t client, const dfs_t *dfs)
{
	return (struct lock_record){
	    .session = htole64(client),
	    .mount = htole64(dfs->id),
	    .first = htole64(l->first),
	    .last = htole64(l->last),
	    .pid = htole32(l->pid),
	    .flags =
		htole32((l->exclusive ? LOCK_F_EXCLUSIVE : 0) | (l->is_flock ? LOCK_F_FLOCK : 0) |
			(l->closing ? LOCK_F_CLOSING : 0) | (l->kept ? LOCK_F_KEPT : 0))};
}

struct locking {
	dfs_obj_t *obj;
	struct dfs_locks own;
	const struct dfs_range_lock *wanted;
	bool takes; /* it wants the lock; otherwise it only tests, and fences nobody */
	struct lock_record *records; /* the locks of other holders */
	uint32_t record_nr;
	struct dfs_range_lock other; /* the lock that is in the way */
};

/* Remove the records of a session from l->records: those of one mount, or of all if mount is
 * NULL. */
static void
records_drop(struct locking *l, uint64_t client, const uint64_t *mount)
{
	uint32_t kept = 0;

	for (const struct lock_record *r = l->records; r != NULL && r < l->records + l->record_nr;
	     r++)
		if (le64toh(r->session) != client || (mount != NULL && le64toh(r->mount) != *mount))
			l->records[kept++] = *r;
	l->record_nr = kept;
}

/* Drop the locks of a holder whose session is silent, after fencing that session if the caller
 * takes a lock. Returns EAGAIN if the holder is alive. */
static int
holder_remove(dfs_t *dfs, struct locking *l, uint64_t client)
{
	const bool writes = dfs->amode != O_RDONLY;
	uint32_t silent_ms = 0;
	int rc = daos_der2errno(dc_cont_silence(dfs->coh, client, &silent_ms));

	if (rc == 0 && silent_ms < (writes ? SESSION_SILENT_MS : DC_CLIENT_ENDED))
		return EAGAIN;
	if (rc == 0 && l->takes && writes)
		rc = daos_der2errno(dc_session_fence(dfs->coh, client, false));
	if (rc == 0)
		records_drop(l, client, NULL);
	return rc == EBUSY ? EAGAIN : rc;
}

/* Return a record that is in the way of l->wanted, or NULL. As at the target, a kept lock counts
 * only if no other does: its mount need not give it back before then. */
static const struct lock_record *
blocker_find(const struct locking *l)
{
	const struct lock_record *kept = NULL;

	for (const struct lock_record *r = l->records; r < l->records + l->record_nr; r++) {
		const struct dfs_range_lock other = lock_of(r);

		if (!dfs_locks_conflict(&other, l->wanted))
			continue;
		if (!other.kept)
			return r;
		kept = r;
	}
	return kept;
}

/* Take over the stored value of the locks, and keep those of other holders, who include this
 * mount's former sessions. Returns EAGAIN if a live holder has a lock that conflicts with
 * l->wanted. */
static int
others_check(dfs_t *dfs, struct locking *l, const struct value *v)
{
	const struct lock_record *blocker;
	int rc = 0;

	free(l->records);
	l->records = v->buf;
	l->record_nr = v->len / sizeof(struct lock_record);
	records_drop(l, l->own.session, &dfs->id);
	while (rc == 0 && l->wanted != NULL && (blocker = blocker_find(l)) != NULL) {
		l->other = lock_of(blocker);
		rc = holder_remove(dfs, l, le64toh(blocker->session));
	}
	return rc;
}

/* The same with the value that is stored now. */
static int
stored_check(dfs_obj_t *obj, struct locking *l)
{
	/* Together with the inode, which a rename may move at any moment. */
	struct entry_more more = {.value_nr = 1,
				  .values = {{.akey = LOCKS_AKEY, .len = FIRST_BYTES}}};
	struct value *v = &more.values[0];
	struct dfs_entry e;
	int rc = ERANGE;

	while (rc == ERANGE) {
		free(v->buf);
		v->buf = malloc(v->len);
		rc = v->buf == NULL
			 ? ENOMEM
			 : inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, &more, &e, NULL);
	}
	if (rc != 0) {
		free(v->buf);
		return rc == ENOENT ? 0 : rc;
	}
	return others_check(obj->dfs, l, v);
}

/* Set E_LOCKS in a file's entry. The edit also writes the value of the locks, and an edit with a
 * value is never delayed. */
static int
flag_fn(struct edit *ed, void *arg)
{
	if ((ed->e.flags & E_LOCKS) != 0)
		return EDIT_NOTHING;
	ed->e.flags |= E_LOCKS;
	ed->more.values[0] = (struct value){.akey = LOCKS_AKEY};
	ed->more.value_nr = 1;
	return 0;
}

struct asking {
	const struct lock_req *req;
	struct lock_rep *rep;
};

static int
lock_send(struct slot s, void *arg)
{
	const struct asking *a = arg;

	return dc_obj_lock(s.oh, s.key, a->req, a->rep);
}

/* Find the file's entry, and set E_LOCKS in it. A read-only mount cannot do that, so the target
 * sets the flag for it. */
static int
entry_prepare(dfs_obj_t *obj)
{
	struct dfs_entry e;
	int rc;

	if (obj->dfs->amode != O_RDONLY)
		return inode_edit(obj->dfs, obj->inode, 0, flag_fn, NULL);
	rc = inode_read(obj->dfs, obj->inode, DAOS_TX_NONE, &(struct entry_more){.fresh = true}, &e,
			NULL);
	return rc == ENOENT ? ESTALE : rc;
}

/* Ask the leader of the file's entry, wherever that is now. */
static int
leader_ask(dfs_obj_t *obj, const struct lock_req *req, struct lock_rep *ret_rep)
{
	bool ready = obj->dfs->amode == O_RDONLY || (inode_entry(obj->inode).flags & E_LOCKS) != 0;

	for (;; ready = false) {
		int rc = ready ? 0 : entry_prepare(obj);
		struct place p;

		if (rc == 0)
			rc = place_last(obj->dfs, obj->inode, &p);
		if (rc != 0)
			return rc;
		rc = slot_call(p.slot, DAOS_TX_NONE, lock_send, &(struct asking){req, ret_rep});
		if (rc == 0 && req->op == LOCK_OP_TAKE && ret_rep->result == LOCK_DONE)
			delegs_note_lock(p.slot);
		place_put(obj->dfs, &p);
		if (rc != -DER_NONEXIST)
			return daos_der2errno(rc);
	}
}

/* Shared locks of ended sessions are in nobody's way until the file has no room for more. Find such
 * a session among a sample of the holders, and have it fenced. ENOLCK: there is none. */
static int
ended_find(const struct locking *l, uint32_t *asked_nr, uint64_t *ret_session)
{
	struct locking all = {.own = l->own, .takes = true};
	dfs_t *dfs = l->obj->dfs;
	uint32_t silent_ms = 0;
	int rc = stored_check(l->obj, &all);

	while (rc == 0 && silent_ms != DC_CLIENT_ENDED) {
		if (all.record_nr == 0 || (*asked_nr)++ >= SAMPLE_NR) {
			rc = ENOLCK;
			break;
		}
		*ret_session = le64toh(all.records[dc_random() % all.record_nr].session);
		records_drop(&all, *ret_session, NULL);
		rc = daos_der2errno(dc_cont_silence(dfs->coh, *ret_session, &silent_ms));
	}
	if (rc == 0)
		rc = holder_remove(dfs, &all, *ret_session);
	free(all.records);
	return rc == EAGAIN ? ENOLCK : rc;
}

static int
merge_send(struct locking *l, struct lock_req *req)
{
	struct lock_rep rep = {0};
	uint32_t asked_nr = 0;
	int rc;

	while ((rc = leader_ask(l->obj, req, &rep)) == 0 && rep.result != LOCK_DONE) {
		req->digest = rep.digest;
		if (rep.result == LOCK_DIFFERENT)
			continue;
		if (rep.result == LOCK_TOO_MANY) {
			rc = ended_find(l, &asked_nr, &req->fenced);
			if (rc != 0)
				break;
			continue;
		}
		l->other = lock_of(&rep.other);
		req->fenced = le64toh(rep.other.session);
		/* The target may not know yet that a former session of this mount has ended. */
		rc = rep.result == LOCK_HELD && rep.other.mount != req->wanted.mount
			 ? EAGAIN
			 : holder_remove(l->obj->dfs, l, req->fenced);
		if (rc != 0)
			break;
	}
	return rc;
}

static int
merge(void *arg)
{
	static const struct dfs_range_lock none;
	struct locking *l = arg;
	const struct dfs_locks *own = &l->own;
	const dfs_t *dfs = l->obj->dfs;
	struct lock_record *records =
	    own->nr <= LOCK_RECORDS_MAX ? calloc(own->nr + 1, sizeof(*records)) : NULL;
	struct lock_req req = {
	    .op = l->wanted != NULL ? LOCK_OP_TAKE : LOCK_OP_RELEASE,
	    .file = l->obj->oid,
	    .wanted = record_of(l->wanted != NULL ? l->wanted : &none, own->session, dfs),
	    .fenced = own->fenced,
	    .record_nr = own->nr,
	    .records = records};
	uint64_t digest = 0;
	int rc;

	if (records == NULL)
		return ENOLCK;
	for (uint32_t i = 0; i < own->old_nr; i++) {
		const struct lock_record old = record_of(&own->old[i], own->session, dfs);

		req.digest += lock_digest(&old);
	}
	for (uint32_t i = 0; i < own->nr; i++) {
		records[i] = record_of(&own->v[i], own->session, dfs);
		digest += lock_digest(&records[i]);
	}
	/* The target looks for no conflict if it has these locks already. */
	rc = l->wanted != NULL && digest == req.digest ? stored_check(l->obj, l) : 0;
	if (rc == 0)
		rc = merge_send(l, &req);
	free(records);
	return rc;
}

static int
queue_wait(dfs_obj_t *obj, enum lock_op op, uint64_t session, const struct dfs_range_lock *wanted,
	   uint32_t waited_ms)
{
	const struct lock_req req = {.op = op,
				     .file = obj->oid,
				     .wanted = record_of(wanted, session, obj->dfs),
				     .waited_ms = waited_ms};
	struct lock_rep rep = {0};
	int rc = leader_ask(obj, &req, &rep);

	if (rc == 0 && rep.result == LOCK_TOO_MANY)
		rc = daos_der2errno(
		    dc_sleep(CROWDED_MS * MS_NS / 2 + dc_random() % (CROWDED_MS * MS_NS)));
	return rc;
}

int
dfs_lock_wait(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted,
	      uint32_t waited_ms)
{
	return queue_wait(obj, LOCK_OP_WAIT, session, wanted, waited_ms);
}

int
dfs_lock_recall(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted)
{
	return queue_wait(obj, LOCK_OP_RECALL, session, wanted, 0);
}

static int
watch(void *arg)
{
	const struct locking *l = arg;
	const struct lock_req req = {
	    .op = LOCK_OP_WATCH,
	    .file = l->obj->oid,
	    .wanted = record_of(&(struct dfs_range_lock){}, l->own.session, l->obj->dfs)};
	struct lock_rep rep = {};
	const int rc = leader_ask(l->obj, &req, &rep);

	return rc != 0 || rep.result == LOCK_DONE ? rc
	       : rep.result == LOCK_DIFFERENT     ? ENOLCK
						  : EAGAIN;
}

int
dfs_lock_watch(dfs_obj_t *obj, uint64_t session)
{
	return dc_session_run(session, watch,
			      &(struct locking){.obj = obj, .own.session = session});
}

int
dfs_locks_set(dfs_obj_t *obj, const struct dfs_locks *locks, const struct dfs_range_lock *wanted,
	      struct dfs_range_lock *ret_other)
{
	struct locking l = {.obj = obj, .own = *locks, .wanted = wanted, .takes = true};
	/* A locked file must outlive its name, or a second locker would not meet the first. */
	int rc = wanted != NULL ? file_register(obj->dfs, obj->inode) : 0;

	if (rc == 0)
		rc = dc_session_run(locks->session, merge, &l);
	free(l.records);
	if (ret_other != NULL)
		*ret_other = l.other;
	return no_room(rc) || rc < 0 ? ENOLCK : rc;
}

int
dfs_lock_test(dfs_obj_t *obj, uint64_t session, const struct dfs_range_lock *wanted,
	      struct dfs_range_lock *ret_other)
{
	struct locking l = {.own.session = session, .wanted = wanted};
	/* Nobody holds what a snapshot has stored. */
	const int rc = obj->dfs->epoch != 0 ? 0 : stored_check(obj, &l);

	free(l.records);
	*ret_other = l.other;
	return rc;
}
