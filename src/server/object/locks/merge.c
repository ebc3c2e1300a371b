/*
 * Serves OPC_OBJ_LOCK, with which a mount takes or releases file locks. The request has all locks
 * that one holder should have on the file. This file checks for conflicts, and replaces that
 * holder's locks among the stored ones (stored.c). Requests that wait go to queue.c.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "server/object/locks/locks_internal.h"

static struct lock_file *
file_get(struct obj_locks *t, const struct cont_shard *cont, daos_obj_id_t oid)
{
	uint64_t hash = hash_combine(oid.lo, oid.hi);
	struct lock_file *f =
	    HTABLE_FIND(e, struct lock_file, node, &t->files, hash,
			e->cont == cont && e->oid.lo == oid.lo && e->oid.hi == oid.hi);

	if (f != NULL) {
		f->refs++;
		return f;
	}
	f = mem_new(struct lock_file);
	if (f == NULL)
		return NULL;
	*f = (struct lock_file){.cont = cont, .oid = oid, .refs = 1};
	co_mutex_init(&f->merging);
	list_init(&f->waiters);
	list_init(&f->called);
	list_init(&f->watchers);
	co_waitq_init(&f->turn_ended);
	htable_insert(&t->files, &f->node, hash);
	return f;
}

static void
file_put(struct obj_locks *t, struct lock_file *f)
{
	if (f == NULL || --f->refs > 0)
		return;
	htable_remove(&t->files, &f->node);
	free(f->records);
	free(f);
	if (htable_nr(&t->files) == 0) {
		htable_fini(&t->files);
		htable_init(&t->files);
	}
}

static uint64_t
digest_of(const struct lock_record *records, uint32_t nr, const struct lock_record *holder)
{
	uint64_t digest = 0;

	for (uint32_t i = 0; i < nr; i++)
		if (lock_same_holder(&records[i], holder))
			digest += lock_digest(&records[i]);
	return digest;
}

/* Return whether the change stays within the bounds for a handle that may only read. nr is the
 * number of the file's locks after the change. */
static bool
is_within_reader_bounds(struct lock_call *c, uint32_t nr)
{
	const struct lock_req *req = &c->m.req;

	return nr <= c->file->record_nr ||
	       (req->record_nr <= (req->op == LOCK_OP_TAKE ? 1 : 2) * READER_LOCKS_MAX &&
		nr <= READERS_LOCKS_MAX &&
		*lock_session_count(c->svc, le64toh(req->wanted.session)) <
		    READER_TARGET_LOCKS_MAX);
}

static uint32_t
holder_lock_nr(const struct lock_call *c)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < c->file->record_nr; i++)
		nr += lock_same_holder(&c->file->records[i], &c->m.req.wanted);
	return nr;
}

static int co_fn
records_store(struct lock_call *c, struct lock_record *all, uint32_t nr)
{
	const uint32_t before = holder_lock_nr(c);
	int rc = lock_records_write(c, all, nr);
	uint32_t *count = lock_session_count(c->svc, le64toh(c->m.req.wanted.session));

	*count += holder_lock_nr(c);
	*count -= before < *count ? before : *count;
	return rc;
}

/* Store the file's locks with `own` in place of the holder's, and without those of a fenced
 * session. With own NULL, the holder's locks stay as they are. */
static int co_fn
records_replace(struct lock_call *c, const struct lock_record *own)
{
	const struct lock_req *req = &c->m.req;
	const struct lock_file *f = c->file;
	struct lock_record *all = mem_calloc(f->record_nr + req->record_nr + 1, sizeof(*all));
	struct obj_frame *frame = c->in->priv;
	uint32_t nr = 0;

	if (all == NULL)
		return -DER_NOMEM;
	for (const struct lock_record *r = f->records; r < f->records + f->record_nr; r++)
		if (le64toh(r->session) != req->fenced &&
		    (own == NULL || !lock_same_holder(r, &req->wanted)))
			all[nr++] = *r;
	for (uint32_t i = 0; own != NULL && i < req->record_nr; i++)
		all[nr++] = own[i];
	frame->exempt = is_within_reader_bounds(c, nr);
	if (frame->exempt ||
	    (!c->of_reader && nr <= (req->op == LOCK_OP_TAKE ? LOCKS_MAX : LOCK_RECORDS_MAX)))
		return records_store(c, all, nr);
	free(all);
	c->rep.result = LOCK_TOO_MANY;
	return 0;
}

/* Return an error if the request has been answered or committed before. A request has one effect at
 * most. One that has had it may only find that it is done. */
static int co_fn
first_time_check(struct lock_call *c)
{
	const struct obj_head *head = &c->m.head;
	const struct vos_dtx_id id = {.client = {head->client[0], head->client[1]},
				      .seq = head->seq};
	struct vos_dtx_info info;
	struct vos_cont *vos;
	int rc = refused_find(c->svc->dtx->refused, head);

	if (rc == 0)
		rc = cont_vos(c->cont, true, &vos);
	if (rc == 0)
		rc = vos_dtx_status(vos, &id, &info);
	return rc == 0 && info.state == VOS_DTX_COMMITTED ? -DER_NONEXIST : rc;
}

static bool
has_fenced_locks(const struct lock_call *c)
{
	for (uint32_t i = 0; c->m.req.fenced != 0 && i < c->file->record_nr; i++)
		if (le64toh(c->file->records[i].session) == c->m.req.fenced)
			return true;
	return false;
}

static int co_fn
merge_locked(struct lock_call *c, const struct lock_record *own)
{
	const struct lock_req *req = &c->m.req;
	const struct lock_record *other;
	int rc = lock_records_read(c);

	if (rc != 0)
		return rc;
	c->rep.digest = digest_of(c->file->records, c->file->record_nr, &req->wanted);
	if (c->rep.digest == digest_of(own, req->record_nr, &req->wanted))
		return has_fenced_locks(c) ? first_time_check(c) ?: records_replace(c, NULL) : 0;
	rc = first_time_check(c);
	if (rc != 0)
		return rc;
	other = req->op == LOCK_OP_TAKE ? lock_blocker(c->file, &req->wanted, req->fenced) : NULL;
	if (other != NULL) {
		c->rep.other = *other;
		c->rep.result =
		    lock_session_alive(c->svc, le64toh(other->session)) ? LOCK_HELD : LOCK_HELD_ASK;
		return req->fenced != 0 ? records_replace(c, NULL) : 0;
	}
	if (c->rep.digest != req->digest) {
		c->rep.result = LOCK_DIFFERENT;
		return 0;
	}
	rc = records_replace(c, own);
	if (rc == 0 && c->rep.result == LOCK_TOO_MANY && has_fenced_locks(c))
		rc = records_replace(c, NULL);
	return rc;
}

/* Return whether only a handle that may write can have this lock. As in Linux, an exclusive flock()
 * needs only read access. */
static bool
needs_write_access(const struct lock_record *r)
{
	return (le32toh(r->flags) & (LOCK_F_EXCLUSIVE | LOCK_F_FLOCK)) == LOCK_F_EXCLUSIVE;
}

static int co_fn
own_receive(struct lock_call *c, struct lock_record *own)
{
	const struct rpc_bulk_desc desc = {.bytes = c->m.data, .len = c->m.data_len};
	const struct iovec iov = {own, c->m.req.record_nr * sizeof(*own)};
	int rc = 0;

	if (c->m.req.record_nr > LOCK_INLINE_MAX)
		rc = rpc_bulk_pull(c->in, &desc, 0, &iov, 1, c->in->deadline_ns);
	else if (iov.iov_len > 0)
		memcpy(own, c->m.data, iov.iov_len);
	for (uint32_t i = 0; rc == 0 && i < c->m.req.record_nr; i++)
		if (!lock_same_holder(&own[i], &c->m.req.wanted))
			rc = -DER_INVAL;
		else if (c->of_reader && needs_write_access(&own[i]))
			rc = -DER_NO_PERM;
	return rc;
}

static int co_fn
merge(struct lock_call *c)
{
	CLEANUP(freep)
	struct lock_record *own = mem_calloc(c->m.req.record_nr + 1, sizeof(*own));
	int rc = own == NULL ? -DER_NOMEM : own_receive(c, own);

	if (rc != 0)
		return rc;
	if (c->m.req.op == LOCK_OP_TAKE) {
		lock_session_heard(c->svc, le64toh(c->m.req.wanted.session));
		lock_queue_give_way(c);
	}
	co_mutex_lock(&c->file->merging);
	rc = merge_locked(c, own);
	/* A late copy must not act on what has changed since this answer. */
	if (rc == 0 || rc == -DER_NONEXIST)
		refused_note(c->svc->dtx->refused, &c->m.head, -DER_NONEXIST);
	if (rc == 0 && c->rep.result != LOCK_DIFFERENT) /* else the client comes again */
		lock_queue_advance(c);
	co_mutex_unlock(&c->file->merging);
	return rc;
}

/* Check the request of a handle that may only read. It changes only its own locks, and removes
 * those of ended sessions. */
static int co_fn
reader_check(struct lock_call *c)
{
	struct lock_req *req = &c->m.req;
	struct delegs_question q = {.fence = req->fenced, .only_ended = true};
	const uint64_t session = cont_cap_session(c->svc->conts, c->m.head.cap_id);
	int rc;

	if (needs_write_access(&req->wanted) && req->op != LOCK_OP_RECALL)
		return -DER_NO_PERM;
	if (req->op >= LOCK_OP_WAIT)
		return 0;
	if (session == 0 || session != le64toh(req->wanted.session))
		return -DER_NO_PERM;
	rc = req->fenced != 0 ? c->svc->ops->sessions(c->svc->ops_arg, c->cont, &q) : 0;
	if (rc == -DER_BUSY)
		req->fenced = 0;
	return rc == 0 || rc == -DER_BUSY ? 0 : -DER_AGAIN;
}

static int co_fn
call_begin(struct lock_call *c)
{
	int rc = obj_lock_decode(c->in->body, c->in->body_len, &c->m);

	if (rc != 0)
		return rc;
	obj_changes_only(c->in, &c->m.dkey);
	((struct obj_frame *)c->in->priv)->of_locks = true;
	((struct obj_frame *)c->in->priv)->keeps_inode = true; /* see lock_records_write() */
	rc = (c->m.req.op >= LOCK_OP_WAIT ? obj_begin_cont : obj_begin)(c->svc, c->in, &c->m.head,
									CAP_WRITE, &c->cont);
	if (rc != 0)
		return rc;
	c->of_reader = !cont_cap_may_write(c->svc->conts, c->m.head.cap_id);
	if (c->of_reader && (rc = reader_check(c)) != 0)
		return rc;
	if (c->in->map_ver > c->cont->pool->map_ver) /* this target may not know that it leads */
		return -DER_AGAIN;
	if (obj_is_ec(c->m.head.oid))
		return -DER_NOTSUPPORTED;
	c->file = file_get(&c->svc->locks, c->cont, c->m.req.file);
	return c->file == NULL ? -DER_NOMEM : 0;
}

void
lock_reply(struct lock_call *c, int rc)
{
	uint8_t buf[sizeof(c->rep)];
	struct codec_wr wr;

	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	lock_rep_encode(&wr, &c->rep);
	obj_reply(c->svc, c->in, c->cont, rc, &(struct iovec){wr.base, wr.len}, rc == 0 ? 1 : 0);
}

void
obj_lock_handle(struct rpc_in *in, void *arg)
{
	struct lock_call c = {.svc = arg, .in = in};
	int rc = call_begin(&c);

	if (rc == 0 && c.m.req.op >= LOCK_OP_WAIT)
		lock_queue_wait(&c);
	else
		lock_reply(&c, rc == 0 ? merge(&c) : rc);
	file_put(&c.svc->locks, c.file);
	if (c.cont != NULL)
		cont_leave(c.cont);
}
