/* Enforcing delegations: a request waits until the delegations that it would break have ended. */
#define LOG_FACILITY "object"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/ids/dir_header.h"
#include "base/hash.h"
#include "base/invariant.h"
#include "base/time_units.h"
#include "proto/feature.h"
#include "proto/leases.h"
#include "proto/opcodes.h"
#include "server/object/delegation/table.h"

enum {
	POLL_MS = 20,
	ASK_MS = 250, /* between two requests to fence one holder */
	ASK_GAP_MS = 2000,
	CHANGES_MS = 100, /* how long a grant waits for the changes under way */
	CHANGES_POLL_NS = 200000,
	OVERTAKEN_NS = 100000, /* how long a covered read waits for its GET */
};

/* d is NULL if the service has not been asked. Only its answer ends a grace period. */
static uint64_t
unknown_kinds(const struct domain *d, const struct cont_shard *cont, uint64_t now_ns)
{
	const struct pool_owners *o = &cont->pool->owners;
	const uint64_t named = d != NULL && d->asked ? d->kinds : SESSION_KINDS;
	const bool in_grace = cont->claimed_ver < o->unknown_ver;

	return (is_within(now_ns, o->reads_ns, DELEG_LEASE_MS) ? named & SESSION_MAY_CACHE : 0) |
	       (in_grace ? SESSION_MAY_DELAY : 0);
}

/* The pauses grow, because thousands of targets may be waiting for one silent holder. */
static int co_fn
service_ask(struct obj_svc *svc, struct cont_shard *cont, struct domain *d)
{
	uint64_t since_ns = d->since_ns, age_ns = xs_now_ns(svc->xs) - since_ns;
	struct delegs_question q = {.age_ms = age_ns / MS_NS,
				    .map_ver = cont->pool->owners.confirm_ver};
	int rc;

	if (cont->claimed_ver < cont->pool->owners.unknown_ver)
		q.claim_ver = cont->pool->map_ver;
	d->asking = true;
	rc = svc->ops->sessions(svc->ops_arg, cont, &q);
	d->asking = false;
	age_ns %= SESSION_SILENT_MS * MS_NS; /* a silent holder is fenced after that time */
	d->ask_ns = xs_now_ns(svc->xs) + POLL_MS * MS_NS / 2 +
		    MIN(age_ns / 4, SESSION_SILENT_MS * MS_NS - age_ns);
	co_waitq_wake_all(&svc->delegs.released);
	if (rc != 0 || domain_find(svc, cont, false)->since_ns != since_ns)
		return -DER_AGAIN;
	d->kinds = d->asked ? d->kinds & q.kinds : q.kinds;
	d->asked = true;
	if ((q.kinds & SESSION_MAY_DELAY) == 0)
		cont->claimed_ver = MAX(cont->claimed_ver, q.claim_ver);
	return 0;
}

int co_fn
delegs_unknown(struct obj_svc *svc, struct cont_shard *cont, uint64_t awaited, uint64_t *ret_kinds)
{
	const struct pool_owners *o = &cont->pool->owners;
	uint64_t now_ns = xs_now_ns(svc->xs);
	struct domain *d;

	*ret_kinds = 0;
	if (cont->pool->map_ns == 0 || unknown_kinds(NULL, cont, now_ns) == 0)
		return 0;
	while ((d = domain_find(svc, cont, true)) != NULL && d->asking && !d->asked) {
		if (xs_now_ns(svc->xs) - now_ns >= DELEG_PATIENCE_MS * MS_NS)
			return -DER_AGAIN;
		co_waitq_wait(&svc->delegs.released, now_ns + DELEG_PATIENCE_MS * MS_NS);
	}
	if (d == NULL)
		return -DER_AGAIN;
	now_ns = xs_now_ns(svc->xs);
	if (!d->asked)
		awaited = SESSION_KINDS;
	else if (d->asking || now_ns < d->ask_ns)
		awaited = 0;
	else if (!is_within(now_ns, o->writes_ns, SESSION_SILENT_MS))
		awaited = SESSION_KINDS; /* also for a grant, which never waits */
	if ((unknown_kinds(d, cont, now_ns) & awaited) != 0 && service_ask(svc, cont, d) != 0)
		return -DER_AGAIN;
	*ret_kinds = unknown_kinds(d, cont, xs_now_ns(svc->xs));
	return 0;
}

static bool
pass_has(const struct delegs_pass *pass, daos_obj_id_t oid)
{
	for (uint32_t i = 0; i < pass->oid_nr; i++)
		if (pass->oids[i].lo == oid.lo && pass->oids[i].hi == oid.hi)
			return true;
	return false;
}

struct access {
	struct obj_svc *svc;
	struct cont_shard *cont;
	const struct obj_head *head;
	daos_obj_id_t oid;
	const daos_key_t *dkey; /* NULL: it may change any */
	bool change, of_names, of_data;
	bool overtakes; /* NOTE_OVERTAKES */
};

/* The holder's delayed changes may still come, until it is fenced. */
void co_fn
writer_fence(struct obj_svc *svc, struct cont_shard *cont, struct deleg *deleg)
{
	struct obj_delegs *t = &svc->delegs;
	uint64_t now_ns = xs_now_ns(svc->xs), heard_ns = deleg->until_ns - DELEG_LEASE_MS * MS_NS;
	struct holder *h = deleg->holder;
	struct delegs_question q = {.fence = h->session};
	struct domain *d;

	heard_ns = h->renewed_ns > heard_ns ? h->renewed_ns : heard_ns;
	if (deleg->wanted_ns == 0)
		deleg->wanted_ns = now_ns;
	q.age_ms = (now_ns - deleg->wanted_ns) / MS_NS;
	q.only_overdue = now_ns - heard_ns <= DELEG_LEASE_MS * MS_NS;
	if ((q.only_overdue && q.age_ms < SESSION_SILENT_MS) ||
	    now_ns - h->asked_ns < ASK_MS * MS_NS)
		return;
	/* A pause of this target is no silence of the holder. */
	if (q.only_overdue)
		h->silent_ns = now_ns - heard_ns;
	else if (h->asked_ns > heard_ns && now_ns - h->asked_ns <= ASK_GAP_MS * MS_NS)
		h->silent_ns += now_ns - h->asked_ns;
	else if (h->asked_ns > heard_ns)
		h->silent_ns += ASK_MS * MS_NS;
	else
		h->silent_ns = DELEG_LEASE_MS * MS_NS;
	q.force = h->silent_ns >= SESSION_SILENT_MS * MS_NS;
	h->asked_ns = now_ns;
	if (svc->ops->sessions(svc->ops_arg, cont, &q) != 0)
		return;
	d = domain_find(svc, cont, false);
	h = d != NULL ? holder_find(t, d, q.fence, false) : NULL;
	if (h != NULL)
		holder_prune(t, h, true, xs_now_ns(svc->xs));
}

/* A recall in a directory says whether data will change (all bits), or only an entry (one bit). */
static struct recalled_files
recall_reason(const struct access *a)
{
	return (struct recalled_files){.all = UINT64_MAX,
				       .changing = a->of_data ? UINT64_MAX : a->change};
}

/* Recall what is in the way. Returns one such delegation, or NULL. */
static struct deleg *
conflicts_recall(const struct access *a, struct record *r)
{
	uint64_t now_ns = xs_now_ns(a->svc->xs);
	struct deleg *found = NULL;
	struct list *pos, *next;

	if (a->head->dir.widener != 0) {
		r->widening_ns = now_ns;
	} else {
		visit_note(&r->uses, a->head->holder, now_ns);
		if (a->change)
			visit_note(&r->changes, a->head->holder, now_ns);
	}
	list_for_each_safe (pos, next, &r->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_record);

		if (!a->change &&
		    (!deleg->write || (obj_read_fixed(a->head) && a->head->epoch < deleg->epoch)))
			break;
		if (deleg->holder->session == a->head->holder)
			continue;
		if (!deleg->write && deleg_lapsed(deleg, now_ns)) {
			deleg_revoke(&a->svc->delegs, deleg, now_ns);
			continue;
		}
		deleg_recall_files(deleg, recall_reason(a));
		found = deleg;
	}
	return found;
}

static bool
part_conflicts(const struct access *a, struct record *part)
{
	const bool was_awaited = part->awaited;

	if (!is_within(xs_now_ns(a->svc->xs), part->changes.ns, QUIET_MS))
		part->recall_nr = 0;
	part->awaited = conflicts_recall(a, part) != NULL;
	if (part->awaited && !was_awaited && part->recall_nr < UINT8_MAX)
		part->recall_nr++;
	return part->awaited;
}

static bool
part_recall(const struct access *a, const struct record *whole, const char *name, size_t len)
{
	struct record *part = record_find(&a->svc->delegs, whole->domain,
					  deleg_part_id(whole->oid, name, len), false);

	return part != NULL && part_conflicts(a, part);
}

/* Returns whether the delegation of a part is in the way of the change. */
static bool
parts_recall(const struct access *a, struct record *whole)
{
	bool found = a->of_names && part_recall(a, whole, "", 0);
	struct list *pos, *next;

	if (a->of_names && (a->head->note.flags & NOTE_OF_FILES) == 0)
		found |= part_recall(a, whole, ".", 1);
	if (a->dkey != NULL)
		return part_recall(a, whole, a->dkey->iov_buf, a->dkey->iov_len) || found;
	list_for_each_safe (pos, next, &whole->parts)
		found |= part_conflicts(a, list_entry(pos, struct record, parts));
	return found;
}

/* -DER_BUSY: look again later. */
static int co_fn
attempt(const struct access *a)
{
	bool relies = a->head->relies && a->change && !deleg_is_super(a->oid);
	struct deleg *own, *other;
	bool has_parts;
	struct record *r;
	uint64_t unknown, awaited = relies ? 0 : a->change ? SESSION_KINDS : SESSION_MAY_DELAY;
	int rc = delegs_unknown(a->svc, a->cont, awaited, &unknown);

	if (rc != 0)
		return rc;
	r = record_of(a->svc, a->cont, a->oid, false);
	own = r != NULL && (relies || unknown != 0) ? deleg_find(r, a->head->holder) : NULL;
	if (own != NULL && own->write)
		unknown = 0;
	else if (relies && (unknown & SESSION_MAY_DELAY) == 0)
		return -DER_NO_PERM;
	else if (deleg_is_super(a->oid))
		unknown &= SESSION_MAY_CACHE;
	if ((unknown & awaited) != 0)
		return -DER_BUSY;
	other = r != NULL ? conflicts_recall(a, r) : NULL;
	if (other != NULL && other->write) {
		writer_fence(a->svc, a->cont, other);
		return -DER_BUSY;
	}
	has_parts = r != NULL && r->divided && a->change && parts_recall(a, r);
	return (other != NULL || has_parts) && !a->overtakes ? -DER_BUSY : 0;
}

struct delegs_pass *
pass_begin(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head, daos_obj_id_t oid)
{
	struct delegs_pass *pass = &((struct obj_frame *)in->priv)->pass;

	if (list_empty(&pass->link)) {
		*pass = (struct delegs_pass){.holder = head->holder,
					     .number = svc->delegs.counter,
					     .time_ns = head->note.time_ns};
		pass->dir_tag = (head->note.flags & NOTE_OPENS) == 0 ? head->note.tag : 0;
		list_push_back(&svc->delegs.changes, &pass->link);
	}
	if (pass_has(pass, oid))
		return pass;
	if (pass->oid_nr < DELEG_PASS_OIDS)
		pass->oids[pass->oid_nr++] = oid;
	else
		pass->more = true;
	return pass;
}

void
obj_delegs_done(struct obj_svc *svc, const struct rpc_in *in, const struct cont_shard *cont)
{
	const struct delegs_pass *pass = &((const struct obj_frame *)in->priv)->pass;

	for (uint32_t i = 0; pass->time_ns != 0 && i < pass->oid_nr; i++) {
		daos_obj_id_t oid = pass->oids[i];
		bool meant = pass->dir_tag == 0 ||
			     pass->dir_tag == ((uint32_t)hash_combine(oid.lo, oid.hi) | 1);
		struct record *r =
		    meant && deleg_possible(oid) ? record_of(svc, cont, oid, true) : NULL;
		uint64_t now_ns = xs_now_ns(svc->xs);

		if (r == NULL)
			continue;
		if (pass->time_ns > record_time(r, now_ns))
			r->time_ns = pass->time_ns;
		r->noted_ns = now_ns;
		record_update(&svc->delegs, r);
	}
}

static bool
change_under_way(const struct obj_delegs *t, daos_obj_id_t oid, bool removals, uint64_t session,
		 uint64_t number)
{
	const struct list *pos;

	list_for_each (pos, &t->changes) {
		const struct delegs_pass *p = list_entry(pos, const struct delegs_pass, link);

		if (p->number <= number && (removals ? p->unopened : p->holder != session) &&
		    (p->more || pass_has(p, oid)))
			return true;
	}
	return false;
}

/* A change that was admitted before a grant recalls nothing, so the holder has to see it. Some
 * changes are only prepared here. */
int co_fn
changes_await(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	      const daos_key_t *dkey, uint64_t session)
{
	uint64_t number = svc->delegs.counter++, until_ns = xs_now_ns(svc->xs) + CHANGES_MS * MS_NS;
	struct obj_head fence = {.oid = head->oid, .shard = head->shard};
	struct vos_cont *vos;
	int rc;

	while (change_under_way(&svc->delegs, head->oid, dkey != NULL, session, number)) {
		if (xs_now_ns(svc->xs) >= until_ns)
			return -DER_BUSY;
		co_sleep_ns(CHANGES_POLL_NS);
	}
	rc = cont_vos(cont, false, &vos);
	if (rc != 0 || vos == NULL)
		return rc;
	rc = obj_epoch_next(svc, &fence.epoch);
	return rc != 0 ? rc : obj_fence_here(svc, cont, &fence, dkey, NULL);
}

/* A member that waited would hold up its leader, for whom the holder may be waiting. */
static bool
may_wait(uint32_t opc)
{
	return opc != OPC_DTX_UPDATE && opc != OPC_DTX_PUNCH && opc != OPC_TX_PREPARE &&
	       opc != OPC_TX_COMMIT;
}

static bool
overtakes(const struct rpc_in *in, const struct obj_head *head)
{
	return (in->opc == OPC_OBJ_UPDATE || in->opc == OPC_DTX_UPDATE) &&
	       (head->note.flags & ~NOTE_TELLS) == NOTE_OVERTAKES && head->note.time_ns == 0 &&
	       ((const struct obj_frame *)in->priv)->has_body;
}

/* An update without a note changes an inode, the data of a small file or its locks. */
static bool
may_change_names(uint32_t opc, const struct obj_head *head)
{
	return head->note.user != 0 || (opc != OPC_OBJ_UPDATE && opc != OPC_DTX_UPDATE &&
					opc != OPC_OBJ_LOCK && opc != OPC_OBJ_DELEG);
}

/* A commit that changes no name may move a small file to its array. */
static bool
may_change_data(const struct rpc_in *in, const struct obj_head *head)
{
	if (in->opc == OPC_TX_COMMIT || in->opc == OPC_TX_PREPARE)
		return (head->note.flags & ~NOTE_TELLS) == 0 && head->note.time_ns == 0;
	return ((const struct obj_frame *)in->priv)->has_body;
}

/* Does another session hold the object, or a part that the change concerns? */
static bool
change_is_excluded(const struct access *a, const struct record *r)
{
	const struct list *pos;

	list_for_each (pos, &r->parts) {
		const struct record *part = list_entry(pos, const struct record, parts);

		if ((a->dkey == NULL ||
		     part->oid.lo == deleg_part_id(r->oid, a->dkey->iov_buf, a->dkey->iov_len).lo ||
		     (a->of_names && part->oid.lo == deleg_part_id(r->oid, "", 0).lo)) &&
		    record_is_held_by_others(part, a->head->holder, UINT64_MAX, false))
			return true;
	}
	return record_is_held_by_others(r, a->head->holder, UINT64_MAX, false);
}

/* Is it another client's use of a directory, for which an unknown holder matters? */
static bool
needs_claims(const struct access *a)
{
	const struct record *r = record_of(a->svc, a->cont, a->oid, false);
	const struct deleg *own = r != NULL ? deleg_find(r, a->head->holder) : NULL;

	return !deleg_is_super(a->oid) && !(a->head->relies && a->change) &&
	       (own == NULL || !own->write);
}

static bool
is_covered(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head)
{
	struct record *r = record_of(svc, cont, dir_of_header(head->oid), false);
	const struct deleg *own = r != NULL ? deleg_find(r, head->holder) : NULL;

	return own != NULL && !own->recalled && own->grant >= head->note.grant;
}

/* The read was sent together with its GET. It may have overtaken that, and the GET may itself still
 * wait for earlier changes. */
static int co_fn
covered_admit(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head)
{
	const struct obj_head of_dir = {.oid = dir_of_header(head->oid), .shard = head->shard};

	if (!is_covered(svc, cont, head))
		co_sleep_ns(OVERTAKEN_NS);
	if (!is_covered(svc, cont, head))
		return -DER_BUSY;
	return changes_await(svc, cont, &of_dir, NULL, head->holder);
}

void co_fn
release_await(struct obj_svc *svc, struct rpc_in *in)
{
	const uint64_t now_ns = xs_now_ns(svc->xs);

	co_waitq_wait(&svc->delegs.released, now_ns + POLL_MS * MS_NS);
	in->held_ns[RPC_HELD_RECALL] += xs_now_ns(svc->xs) - now_ns;
}

/* Mounts that take turns under a lock disturb each other once in a turn. After a long series of
 * changes by one of them, the reads of the next are likely to be worth a grant and its recall. */
static void
turn_note_change(struct record *r, uint64_t session)
{
	constexpr uint8_t SERIES_NR = 8;
	constexpr uint8_t GRANT_NR = 2;

	if (r->turn_of != session)
		r->turn_of = 0;
	if (r->changer != session)
		r->change_nr = 0;
	if (r->change_nr < SERIES_NR && ++r->change_nr == SERIES_NR)
		r->turn_grant_nr = GRANT_NR;
}

int co_fn
obj_delegs_admit(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		 const struct obj_head *head, daos_obj_id_t oid, bool change)
{
	const bool is_writeback = change && overtakes(in, head);
	const struct access a = {.svc = svc,
				 .cont = cont,
				 .head = head,
				 .oid = oid,
				 .dkey = ((const struct obj_frame *)in->priv)->dkey,
				 .change = change,
				 .of_names = may_change_names(in->opc, head) && !is_writeback,
				 .of_data = change && may_change_data(in, head) && !is_writeback,
				 .overtakes = is_writeback};
	const bool of_locks = ((const struct obj_frame *)in->priv)->of_locks;
	uint64_t until_ns = xs_now_ns(svc->xs) + DELEG_PATIENCE_MS * MS_NS;
	bool waited = false;
	struct record *r;
	int rc;

	if ((head->note.flags & NOTE_COVERED) != 0 && !change)
		return covered_admit(svc, cont, head);
	if (change && (rc = pages_admit_change(svc, in, cont, head, oid)) != 0)
		return rc;
	if ((head->note.flags & NOTE_UNOPENED) != 0)
		opens_inquire(svc, cont, NULL);
	/* A member that is resyncing has granted nothing, and the others enforce. */
	if (!deleg_possible(oid) || (dtx_redundant(oid) && !dtx_may_answer(svc->dtx, cont->pool)))
		return 0;
	while ((rc = attempt(&a)) == -DER_BUSY) {
		if (!may_wait(in->opc) || xs_now_ns(svc->xs) >= until_ns)
			return -DER_AGAIN;
		release_await(svc, in);
		waited = true;
	}
	if (rc == 0 && in->map_ver < cont->pool->map_ver && may_wait(in->opc))
		rc = -DER_STALE;
	INVARIANT(rc != 0 || !needs_claims(&a) || cont->pool->map_ns == 0 ||
		  cont->claimed_ver >= cont->pool->owners.unknown_ver);
	INVARIANT(rc != 0 || obj_read_fixed(head) ||
		  !record_is_held_by_others(record_of(svc, cont, oid, false), head->holder,
					    UINT64_MAX, true));
	if (rc != 0 || !(change || of_locks))
		return rc;
	r = record_of(svc, cont, oid, false);
	if (r != NULL && of_locks)
		r->turn_of = head->holder;
	if (!change)
		return 0;
	INVARIANT(r == NULL || a.overtakes || !change_is_excluded(&a, r));
	/* Another change has overtaken it, so it must come back with a later time. */
	if (waited && head->note.time_ns != 0 &&
	    head->note.time_ns < record_time(r, xs_now_ns(svc->xs)))
		return -DER_AGAIN;
	/* Delayed changes name no time, so only the one that their holder stores is right. */
	if (r != NULL && head->relies)
		r->time_ns = 0;
	if (r != NULL) {
		turn_note_change(r, head->holder);
		record_changed(&svc->delegs, r, head->holder);
	}
	pass_begin(svc, in, head, oid);
	return 0;
}

/* Returns whether a delegation of another session still covers the file. */
static bool
home_recall(struct call *c, struct record *r, bool changes_array)
{
	const uint64_t files = 1ull << c->m.key;
	uint64_t now_ns = xs_now_ns(c->svc->xs), session = c->m.head.holder;
	bool found = is_within(now_ns, r->brief_ns, DELEG_BRIEF_MS) && (r->brief & files) != 0 &&
		     (r->brief_by == 0 || r->brief_by != session);
	struct list *pos, *next;

	list_for_each_safe (pos, next, &r->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_record);

		if ((deleg->files & files) == 0 || deleg->holder->session == session)
			continue;
		if (deleg_lapsed(deleg, now_ns)) {
			deleg_revoke(&c->svc->delegs, deleg, now_ns);
		} else {
			deleg_recall_files(
			    deleg, (struct recalled_files){files, changes_array ? files : 0});
			found = true;
		}
	}
	if (!found)
		return false;
	/* Busy neighbours must not keep a file from being granted for ever. */
	if (!is_within(now_ns, r->recalled_ns, QUIET_MS) ||
	    !is_within(now_ns, r->cleared_ns, DELEG_WRITE_MS)) {
		r->recalled = 0;
		r->cleared_ns = now_ns;
	}
	r->recalled |= files;
	r->recalled_ns = now_ns;
	return true;
}

int co_fn
delegs_recall(struct call *c, bool changes_array)
{
	struct obj_svc *svc = c->svc;
	uint64_t until_ns = xs_now_ns(svc->xs) + DELEG_PATIENCE_MS * MS_NS, unknown;
	int rc;

	while ((rc = delegs_unknown(svc, c->cont, SESSION_MAY_CACHE, &unknown)) == 0) {
		struct record *r = record_of(svc, c->cont, c->m.head.oid, false);

		if (!(r != NULL && home_recall(c, r, changes_array)) &&
		    (unknown & SESSION_MAY_CACHE) == 0)
			return c->in->map_ver < c->cont->pool->map_ver ? -DER_STALE : 0;
		if (xs_now_ns(svc->xs) >= until_ns)
			return -DER_AGAIN;
		release_await(svc, c->in);
	}
	return rc;
}
