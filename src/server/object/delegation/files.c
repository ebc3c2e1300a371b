/*
 * The open and write delegations of files. An open delegation is at the file's entry, or at its
 * home. A write delegation is at the home, and ends with its lease.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/invariant.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/leases.h"
#include "proto/opcodes.h"
#include "server/object/delegation/table.h"

enum {
	FILES_MAX = 1 << 20, /* beyond this, the one that was renewed longest ago goes */
	/* From here on users renew file by file, so that those of dead clients are the oldest. */
	FILES_MANY = FILES_MAX / 8 * 7,
	CLIENTS_TOLD = 16,
};

/* --- the table --- */

static uint64_t
key_hash(const struct record *r, uint64_t key, enum file_mode mode)
{
	return hash_combine(r->node.hash, key * FILE_MODE_NR + mode);
}

static struct file_deleg *
first_of(const struct obj_delegs *t, const struct record *r, uint64_t key, enum file_mode mode)
{
	if (r == NULL || r->file_nr[mode] == 0)
		return NULL;
	return HTABLE_FIND(f, struct file_deleg, by_key, &t->file_keys, key_hash(r, key, mode),
			   f->record == r && f->key == key && f->mode == mode);
}

/* NULL after the last. */
static struct file_deleg *
next_of(const struct file_deleg *f)
{
	struct file_deleg *next = list_entry(f->ring.next, struct file_deleg, ring);

	return next->first ? NULL : next;
}

static struct file_deleg *
grant_find(const struct obj_delegs *t, const struct domain *d, uint64_t user, uint64_t grant)
{
	return HTABLE_FIND(f, struct file_deleg, by_grant, &t->file_grants,
			   hash_combine(user, grant),
			   f->user == user && f->grant == grant && f->record->domain == d);
}

static void
file_deleg_free(struct obj_delegs *t, struct file_deleg *f)
{
	struct file_deleg *next = next_of(f);

	if (f->first)
		htable_remove(&t->file_keys, &f->by_key);
	if (f->first && next != NULL) {
		next->first = true;
		htable_insert(&t->file_keys, &next->by_key, f->by_key.hash);
	}
	htable_remove(&t->file_grants, &f->by_grant);
	list_del(&f->ring);
	list_del(&f->by_age);
	f->record->file_nr[f->mode]--;
	record_update(t, f->record);
	free(f);
}

static bool
write_lapsed(const struct file_deleg *f, uint64_t now_ns)
{
	return !is_within(now_ns, f->renewed_ns, DELEG_WRITE_MS);
}

static void
room_make(struct obj_delegs *t, uint64_t now_ns)
{
	struct file_deleg *f;
	uint64_t renewed_ns;

	while ((f = list_first(&t->files_by_age[FILE_WRITE], struct file_deleg, by_age)) != NULL &&
	       write_lapsed(f, now_ns))
		file_deleg_free(t, f);
	if (htable_nr(&t->file_grants) < FILES_MAX)
		return;
	if (!list_empty(&t->files_by_age[FILE_OPEN]))
		f = list_first(&t->files_by_age[FILE_OPEN], struct file_deleg, by_age);
	if (f == NULL)
		return;
	renewed_ns = MAX(f->renewed_ns, t->renewed_ns);
	if (is_within(now_ns, renewed_ns, DELEG_REOPEN_MS))
		f->record->domain->crowded_ns = now_ns;
	else if (renewed_ns > f->record->domain->crowded_ns) /* its mount may be paused */
		f->record->domain->crowded_ns = renewed_ns;
	file_deleg_free(t, f);
}

static struct file_deleg *
file_deleg_new(struct obj_delegs *t, const struct file_deleg *like, uint64_t now_ns)
{
	struct file_deleg *f = mem_new(struct file_deleg), *first;
	struct record *r = like->record;

	if (f == NULL)
		return NULL;
	room_make(t, now_ns);
	first = first_of(t, r, like->key, like->mode);
	*f = *like;
	f->first = first == NULL;
	list_init(&f->ring);
	list_init(&f->by_age);
	if (first != NULL)
		list_push_back(&first->ring, &f->ring);
	else
		htable_insert(&t->file_keys, &f->by_key, key_hash(r, f->key, f->mode));
	htable_insert(&t->file_grants, &f->by_grant, hash_combine(f->user, f->grant));
	if (f->mode == FILE_OPEN)
		r->opener = r->file_nr[FILE_OPEN] == 0 || r->opener == f->user ? f->user : 0;
	r->file_nr[f->mode]++;
	INVARIANT(htable_nr(&t->file_grants) <= FILES_MAX);
	record_update(t, r);
	return f;
}

struct file_deleg *
file_deleg_add(struct obj_delegs *t, const struct file_deleg *like, uint64_t now_ns)
{
	struct file_deleg *f = grant_find(t, like->record->domain, like->user, like->grant);

	if (f != NULL &&
	    (f->record != like->record || f->key != like->key || f->mode != like->mode)) {
		file_deleg_free(t, f);
		f = NULL;
	}
	if (f == NULL && (f = file_deleg_new(t, like, now_ns)) == NULL)
		return NULL;
	f->renewed_ns = now_ns;
	list_del(&f->by_age);
	list_push_back(&t->files_by_age[f->mode], &f->by_age);
	return f;
}

bool
file_deleg_end(struct obj_delegs *t, const struct domain *d, uint64_t user, uint64_t grant)
{
	struct file_deleg *f = grant_find(t, d, user, grant);
	bool wanted = f != NULL && f->wanted;

	if (f != NULL)
		file_deleg_free(t, f);
	return wanted;
}

void
file_delegs_clear(struct obj_delegs *t, const struct domain *d)
{
	struct list *pos, *next;

	for (enum file_mode mode = 0; mode < FILE_MODE_NR; mode++) {
		list_for_each_safe (pos, next, &t->files_by_age[mode]) {
			struct file_deleg *f = list_entry(pos, struct file_deleg, by_age);

			if (f->record->domain == d)
				file_deleg_free(t, f);
		}
	}
}

/* Has the table lacked delegations within the last ms? By the maps it has up to until_ns. */
static bool
was_incomplete(struct obj_svc *svc, const struct cont_shard *cont, uint64_t until_ns, uint64_t ms)
{
	const struct domain *d = domain_find(svc, cont, false);
	uint64_t now_ns = xs_now_ns(svc->xs);

	return is_within(now_ns, until_ns, ms) ||
	       (d != NULL && is_within(now_ns, d->crowded_ns, ms));
}

static uint64_t *
removal_slot(struct obj_delegs *t, daos_obj_id_t oid, uint64_t key)
{
	return &t->removed_ns[hash_combine(hash_combine(oid.lo, oid.hi), key) %
			      DELEG_REMOVAL_SLOTS];
}

static bool
others_open(const struct obj_delegs *t, const struct record *r, uint64_t key, uint64_t user)
{
	for (const struct file_deleg *f = first_of(t, r, key, FILE_OPEN); f != NULL; f = next_of(f))
		if (f->user != user)
			return true;
	return false;
}

/* --- at entries --- */

int co_fn
obj_delegs_open(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		const struct obj_head *head, const daos_key_t *dkey)
{
	const struct deleg_note *note = &head->note;
	struct obj_delegs *t = &svc->delegs;
	struct file_deleg like;
	uint64_t now_ns;
	int rc = 0;

	if ((note->flags & NOTE_OPENS) == 0)
		return 0;
	now_ns = xs_now_ns(svc->xs);
	like = (struct file_deleg){.record = record_of(svc, cont, head->oid, true),
				   .key = deleg_key(dkey),
				   .user = note->user,
				   .client = note->client,
				   .grant = note->grant,
				   .tag = note->tag};
	if (like.record == NULL || file_deleg_add(t, &like, now_ns) == NULL)
		return -DER_NOMEM;
	if (in->opc == OPC_OBJ_FETCH &&
	    (is_within(now_ns, *removal_slot(t, head->oid, like.key), DELEG_REMOVAL_MS) ||
	     is_within(now_ns, *removal_slot(t, head->oid, DELEG_KEY_ALL), DELEG_REMOVAL_MS)))
		rc = changes_await(svc, cont, head, dkey, 0);
	return rc == -DER_BUSY ? -DER_AGAIN : rc;
}

/* A delegation that another client has asked about stays, because only the answer to its CLOSE
 * tells the user to free the file. */
static void
closed_end(struct obj_delegs *t, const struct domain *d, const struct deleg_note *note)
{
	struct file_deleg *f = grant_find(t, d, note->user, note->grant);

	if (f != NULL && f->mode == FILE_OPEN && !f->wanted)
		file_deleg_free(t, f);
}

bool
obj_delegs_refuse(struct obj_svc *svc, struct rpc_in *in, const struct cont_shard *cont,
		  const struct obj_head *head, daos_obj_id_t oid, const daos_key_t *dkey)
{
	struct obj_delegs *t = &svc->delegs;
	uint64_t user = head->note.user, key;
	const struct record *r;

	if ((head->note.flags & NOTE_UNOPENED) == 0)
		return false;
	if ((head->note.flags & NOTE_CLOSES) != 0)
		closed_end(t, domain_find(svc, cont, false), &head->note);
	key = dkey != NULL ? deleg_key(dkey) : DELEG_KEY_ALL;
	r = record_of(svc, cont, oid, false);
	if (opens_unknown(svc, cont, NULL))
		return true;
	if (r != NULL && r->file_nr[FILE_OPEN] > 0 && r->opener != user &&
	    (dkey == NULL || others_open(t, r, key, user) ||
	     others_open(t, r, DELEG_KEY_ALL, user)))
		return true;
	*removal_slot(t, oid, key) = xs_now_ns(svc->xs);
	pass_begin(svc, in, head, oid)->unopened = true;
	return false;
}

/* --- at homes --- */

/* Return when the home may last have lacked delegations, if other groups may have at lost_ns. Its
 * first member gets all requests for as long as it is in service, whatever happens to other ranks.
 */
static uint64_t
home_lost_ns(const struct call *c, uint64_t lost_ns)
{
	const struct domain *d = domain_find(c->svc, c->cont, false);

	return d != NULL && c->m.head.shard == 0 ? MIN(d->homes_ns, lost_ns) : lost_ns;
}

uint64_t
files_unwritten(struct call *c, struct record *r, uint64_t files)
{
	struct obj_delegs *t = &c->svc->delegs;

	if (was_incomplete(c->svc, c->cont, home_lost_ns(c, c->cont->pool->map_ns),
			   WRITES_UNKNOWN_MS))
		return 0;
	room_make(t, xs_now_ns(c->svc->xs));
	for (uint32_t key = 0; r->file_nr[FILE_WRITE] > 0 && key < DELEG_HOME_FILES; key++) {
		const struct file_deleg *f =
		    (files >> key & 1) != 0 ? first_of(t, r, key, FILE_WRITE) : NULL;

		while (f != NULL && f->user == c->m.user)
			f = next_of(f);
		if (f != NULL)
			files &= ~(1ull << key);
	}
	return files;
}

static struct file_deleg
asked_for(const struct call *c, struct record *r, enum file_mode mode)
{
	return (struct file_deleg){.record = r,
				   .key = c->m.key,
				   .user = c->m.user,
				   .client = c->m.client,
				   .grant = c->m.grant,
				   .mode = mode};
}

static uint64_t
file_hash(const struct call *c)
{
	return hash_combine(
	    c->cont->node.hash,
	    hash_combine(hash_combine(c->m.head.oid.lo, c->m.head.oid.hi), c->m.key));
}

static int
home_open(struct call *c, struct record *r)
{
	struct obj_delegs *t = &c->svc->delegs;
	struct file_deleg like = asked_for(c, r, FILE_OPEN);
	const uint64_t slot = file_hash(c) % DELEG_REMOVAL_SLOTS;

	if (c->m.tag == DELEG_EXECUTES)
		like.key = execution_key(like.key);
	if (t->freed[slot] == file_hash(c)) {
		c->rep.flags |= DELEG_FREED;
		c->rep.age_ms =
		    MIN((xs_now_ns(c->svc->xs) - t->freed_ns[slot]) / MS_NS, UINT32_MAX);
	}
	return file_deleg_add(t, &like, xs_now_ns(c->svc->xs)) != NULL ? 0 : -DER_NOMEM;
}

/* May the home lack write delegations, or the news of a set-id bit? */
static bool
writes_unknown(struct call *c)
{
	const struct pool_owners *o = &c->cont->pool->owners;

	return was_incomplete(c->svc, c->cont, o->opens_ns, WRITES_UNKNOWN_MS) ||
	       is_within(xs_now_ns(c->svc->xs), o->former[0].until_ns, WRITES_UNKNOWN_MS);
}

/* The delegation comes first, so that no new reader gets in the way. */
static int co_fn
home_change(struct call *c, struct record *r)
{
	struct obj_delegs *t = &c->svc->delegs;
	const struct file_deleg like = asked_for(c, r, FILE_WRITE);
	int rc;

	if (file_deleg_add(t, &like, xs_now_ns(c->svc->xs)) == NULL)
		return -DER_NOMEM;
	rc = delegs_recall(c, c->m.tag != DELEG_INODE_ONLY);
	r = record_of(c->svc, c->cont, c->m.head.oid, false);
	INVARIANT(rc != 0 ||
		  !record_is_held_by_others(r, c->m.head.holder, 1ull << c->m.key, false));
	if (r != NULL) /* only now is the version above all that a reader of the file knows */
		home_changed(t, r, c->m.key, c->m.head.holder);
	if (others_open(t, r, DELEG_KEY_ALL, c->m.user))
		c->rep.flags |= DELEG_OPENED;
	if (is_within(xs_now_ns(c->svc->xs), t->set_id_ns, WRITES_UNKNOWN_MS) || writes_unknown(c))
		c->rep.flags |= DELEG_SET_ID;
	if (pages_are_held(c))
		c->rep.flags |= DELEG_PAGED;
	return rc;
}

/* The caller learns whether another user may be writing the file, or storing its delayed changes.
 */
static int co_fn
home_recall_tell(struct call *c)
{
	int rc = c->m.tag == 0 ? delegs_recall(c, true) : 0;
	struct record *r = record_of(c->svc, c->cont, c->m.head.oid, false);

	if (c->m.tag != 0) {
		c->svc->delegs.set_id_ns = xs_now_ns(c->svc->xs);
		c->rep.flags |= DELEG_SET_ID | (writes_unknown(c) ? DELEG_OPENED : 0);
	}
	if (r != NULL && r->file_nr[FILE_WRITE] > 0 && files_unwritten(c, r, 1ull << c->m.key) == 0)
		c->rep.flags |= DELEG_OPENED;
	return rc;
}

/* --- at the first group of a wide directory --- */

bool
dir_writes_unknown(struct call *c)
{
	return was_incomplete(c->svc, c->cont, c->cont->pool->map_ns, DIR_WRITES_UNKNOWN_MS);
}

/* It counts as a change, after which the target grants nothing for as long as the lease lasts. The
 * group of each entry recalls the delegation of that part itself. */
static int co_fn
dir_change(struct call *c)
{
	static const daos_key_t no_name = {.iov_buf = DIR_PROBE_NAME, .iov_len = 1};
	struct record *r = record_of(c->svc, c->cont, c->m.head.oid, true);
	const struct file_deleg like = asked_for(c, r, FILE_WRITE);
	uint64_t now_ns = xs_now_ns(c->svc->xs);

	if (r == NULL || file_deleg_add(&c->svc->delegs, &like, now_ns) == NULL)
		return -DER_NOMEM;
	r->asked = true;
	r->sole_asker = 0;
	visit_note(&r->changes, c->m.head.holder, now_ns);
	if (c->m.key != 0) {
		r->noted_ns = now_ns;
		r->wide = true;
		c->m.head.note.user = c->m.user;
	}
	obj_changes_only(c->in, &no_name);
	return obj_delegs_admit(c->svc, c->in, c->cont, &c->m.head, c->m.head.oid, true);
}

/* --- at all --- */

static bool
has_token(const struct deleg_list *tokens, uint64_t token)
{
	for (uint32_t i = 0; i < tokens->nr; i++)
		if (tokens->v[i].grant == token)
			return true;
	return false;
}

/* The caller knows of its own open files. A tag tells a later file of the same name. */
static void
users_tell(struct call *c, struct record *r, uint64_t key)
{
	struct obj_delegs *t = &c->svc->delegs;
	struct deleg_list *tokens = &c->rep.recalled;

	for (struct file_deleg *f = first_of(t, r, key, FILE_OPEN), *next; f != NULL; f = next) {
		next = next_of(f);
		if (has_token(&c->m.delegs, f->client)) {
			file_deleg_free(t, f);
		} else if (f->user != c->m.user && (f->tag == 0 || f->tag == c->m.tag)) {
			f->wanted = true;
			c->rep.flags |= DELEG_OPENED;
			if (tokens->nr < CLIENTS_TOLD && !has_token(tokens, f->client))
				tokens->v[tokens->nr++] = (struct deleg_ref){.grant = f->client};
		}
	}
}

/* A home that has lost its table waits for the nodes that run programs, as long as for a lock. */
static int co_fn
executors_tell(struct call *c)
{
	const struct pool_owners *o = &c->cont->pool->owners;
	int rc = 0;

	if (c->m.tag != DELEG_FOR_WRITER)
		c->m.delegs.nr = 0;
	else if (is_within(xs_now_ns(c->svc->xs),
			   home_lost_ns(c, MAX(o->opens_ns, o->former[0].until_ns)),
			   SESSION_SILENT_MS))
		rc = -DER_AGAIN;
	else
		rc = delegs_recall(c, false);
	if (rc == 0)
		users_tell(c, record_of(c->svc, c->cont, c->m.head.oid, false),
			   execution_key(c->m.key));
	return rc;
}

/* Open delegations do not expire, so their user only has to learn when the table has last lost any.
 * As in reopen.c, every new map counts as a loss. */
static void
opens_renew(struct call *c)
{
	const struct domain *d = domain_find(c->svc, c->cont, false);
	const uint64_t lost_ns = MAX(c->cont->pool->map_ns, d != NULL ? d->crowded_ns : 0);
	const uint64_t now_ns = xs_now_ns(c->svc->xs);

	if (htable_nr(&c->svc->delegs.file_grants) >= FILES_MANY)
		return;
	c->svc->delegs.renewed_ns = now_ns;
	c->rep.age_ms = lost_ns != 0 ? MIN((now_ns - lost_ns) / MS_NS, UINT32_MAX) : UINT32_MAX;
}

static void
may_free(struct call *c)
{
	struct record *r = record_of(c->svc, c->cont, c->m.head.oid, false);

	users_tell(c, r, c->m.key);
	users_tell(c, r, DELEG_KEY_ALL);
	if (c->m.grant == DELEG_ONLY_ASK) {
		if (opens_unknown(c->svc, c->cont, NULL))
			c->rep.flags |= DELEG_OPENED | DELEG_UNSURE;
		return;
	}
	if (opens_unknown(c->svc, c->cont, &c->m.head))
		c->rep.flags |= DELEG_OPENED;
	if ((c->rep.flags & DELEG_OPENED) != 0)
		return;
	c->svc->delegs.freed[file_hash(c) % DELEG_REMOVAL_SLOTS] = file_hash(c);
	c->svc->delegs.freed_ns[file_hash(c) % DELEG_REMOVAL_SLOTS] = xs_now_ns(c->svc->xs);
}

/* The request's version has a bit for each file of the home. */
static void
may_free_several(struct call *c)
{
	for (c->m.key = 0; c->m.key < DELEG_HOME_FILES; c->m.key++) {
		if ((c->m.version >> c->m.key & 1) == 0)
			continue;
		may_free(c);
		c->rep.files |= (uint64_t)((c->rep.flags & DELEG_OPENED) == 0) << c->m.key;
		c->rep.flags = c->rep.recalled.nr = 0;
	}
}

static void
close_all(struct call *c)
{
	const struct domain *d = domain_find(c->svc, c->cont, false);
	const struct deleg_list *list = &c->m.delegs;
	struct list *pos, *next;

	for (uint32_t i = 0; d != NULL && i < list->nr; i++)
		if (file_deleg_end(&c->svc->delegs, d, c->m.user, list->v[i].grant))
			c->rep.recalled.v[c->rep.recalled.nr++] = list->v[i];
	if (d == NULL || (c->m.grant == 0 && c->m.tag == 0))
		return;
	/* The read delegations of predecessors keep their leases, but become no open ones. */
	list_for_each (pos, &d->holders) {
		struct holder *h = list_entry(pos, struct holder, of_domain);

		if (deleg_user_precedes(h->user, c->m.user, c->m.tag))
			h->user = 0;
	}
	list_for_each_safe (pos, next, &c->svc->delegs.files_by_age[FILE_OPEN]) {
		struct file_deleg *f = list_entry(pos, struct file_deleg, by_age);
		bool lapsed = c->m.grant != 0 && f->key == DELEG_KEY_ALL && f->user == c->m.user;

		if ((lapsed || deleg_user_precedes(f->user, c->m.user, c->m.tag)) &&
		    f->record->domain == d)
			file_deleg_free(&c->svc->delegs, f);
	}
}

int co_fn
files_serve(struct call *c)
{
	const struct deleg_req *m = &c->m;
	struct record *r;

	if (m->op == DELEG_CLOSE) {
		close_all(c);
		return 0;
	}
	if (m->op == DELEG_FREE)
		opens_inquire(c->svc, c->cont, m->grant == DELEG_ONLY_ASK ? NULL : &m->head);
	/* The client has chosen this member by its map. */
	if (c->in->map_ver != c->cont->pool->map_ver)
		return -DER_AGAIN;
	if (m->op == DELEG_FREE) {
		(m->version != 0 ? may_free_several : may_free)(c);
		return 0;
	}
	if (m->op >= DELEG_TELL)
		return pages_serve(c);
	if (m->op == DELEG_RENEW) {
		opens_renew(c);
		return 0;
	}
	if (m->op == DELEG_CHANGE && deleg_possible(m->head.oid) && m->key <= 1)
		return dir_change(c);
	if (!deleg_is_home(m->head.oid) || m->key >= DELEG_HOME_FILES)
		return -DER_INVAL;
	if (m->op == DELEG_RECALL)
		return home_recall_tell(c);
	if (m->op == DELEG_EXECUTORS)
		return executors_tell(c);
	r = record_of(c->svc, c->cont, m->head.oid, true);
	if (r == NULL)
		return -DER_NOMEM;
	return m->op == DELEG_OPEN ? home_open(c, r) : home_change(c, r);
}
