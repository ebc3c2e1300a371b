/* OPC_OBJ_DELEG: granting, renewing and releasing delegations. */
#define LOG_FACILITY "object"

#include <daos_errno.h>

#include "base/time_units.h"
#include "server/object/delegation/table.h"
#include "server/object/directory/directory.h"

enum {
	WAITERS_MAX = 2048,     /* half of the handlers of an endpoint */
	OPTIONAL_MAX = 1 << 18, /* delegations, beyond which only delayed changes get more */
};

static bool
others_lately(const struct visits *v, uint64_t session, uint64_t now_ns)
{
	uint64_t ns = v->by == session ? v->other_ns : v->ns;

	return ns != 0 && now_ns - ns < QUIET_MS * MS_NS;
}

static bool
others_hold(struct call *c, struct record *r, uint64_t now_ns)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &r->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_record);

		if (deleg->holder->session == c->session)
			continue;
		if (!deleg->write && (c->m.flags & DELEG_WRITE) == 0)
			return false;
		if (deleg->write || !deleg_lapsed(deleg, now_ns))
			return true;
		deleg_revoke(&c->svc->delegs, deleg, now_ns);
	}
	return false;
}

static bool
others_hold_parts(struct call *c, struct record *r, uint64_t now_ns)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &r->parts)
		if (others_hold(c, list_entry(pos, struct record, parts), now_ns))
			return true;
	return false;
}

static bool
may_add(const struct call *c, const struct deleg *own)
{
	const struct obj_delegs *t = &c->svc->delegs;

	return (own == NULL || !own->recalled) && t->deleg_nr < OPTIONAL_MAX && !t->handing_over &&
	       !move_is_near(c->cont->pool, xs_now_ns(c->svc->xs));
}

/* A directory changes a few times while a job sets it up. Every path below needs its entry, and
 * stat() of such a path its time too. */
static bool
is_calm_part(const struct call *c, const struct record *r)
{
	enum { RECALL_MAX = 3 };

	if (c->m.tag == DELEG_FOR_PAGES)
		return deleg_is_part(r->oid);
	return deleg_is_part(r->oid) && !r->awaited && r->recall_nr <= RECALL_MAX &&
	       r->oid.lo != deleg_part_id(c->m.head.oid, ".", 1).lo;
}

/* A mount that works alone needs no recall, so its changes do not show that others would. */
static bool
was_changed_alone(const struct record *r, uint64_t now_ns)
{
	return r->sole_asker != 0 && !others_lately(&r->changes, r->sole_asker, now_ns);
}

/* Use up a grant for a turn, if it is that of the caller. */
static bool
turn_grant_take(const struct call *c, struct record *r)
{
	if (r->turn_of != c->session || r->turn_grant_nr == 0)
		return false;
	r->turn_grant_nr--;
	return true;
}

static bool
may_grant(struct call *c, struct record *r, uint64_t unknown, uint64_t now_ns)
{
	const struct deleg *own = deleg_find(r, c->session);
	bool write = (c->m.flags & DELEG_WRITE) != 0;

	if (others_hold(c, r, now_ns) || (write && others_hold_parts(c, r, now_ns)))
		return false;
	if ((c->m.flags & DELEG_NEW) != 0)
		return true;
	if ((c->m.flags & DELEG_RECLAIM) != 0)
		return (own != NULL && own->write) || (unknown & SESSION_MAY_DELAY) != 0;
	/* A caller that knows of the extension cannot hold up the widening any more. */
	if (is_within(now_ns, r->widening_ns, QUIET_MS) && (c->m.flags & DELEG_ALL_GROUPS) == 0)
		return false;
	return may_add(c, own) && (unknown & (write ? SESSION_KINDS : SESSION_MAY_DELAY)) == 0 &&
	       (!r->asked || !others_lately(write ? &r->uses : &r->changes, c->session, now_ns) ||
		(!write && (was_changed_alone(r, now_ns) || turn_grant_take(c, r))) ||
		is_calm_part(c, r));
}

/* The caller's copy has followed its own changes. */
static bool
is_current(const struct call *c, const struct record *r, uint64_t known)
{
	return known == r->version ||
	       (r->changer == c->session && known >= r->changer_from && known < r->version);
}

static void
version_tell(struct call *c, const struct record *r)
{
	c->rep.version = r->version;
	c->rep.flags |= DELEG_GRANTED;
	if (is_current(c, r, c->m.version))
		c->rep.flags |= DELEG_UNCHANGED;
}

/* A holder releases what it has asked for, whatever the answer. */
static struct deleg *
give(struct call *c, struct record *r, uint64_t files, uint64_t now_ns)
{
	const struct deleg_req *m = &c->m;
	struct deleg *deleg = deleg_add(&c->svc->delegs, r, c->session, now_ns);

	if (deleg == NULL)
		return NULL;
	if (!deleg->write)
		deleg->epoch = c->svc->hlc.last;
	deleg->write |= (m->flags & DELEG_WRITE) != 0;
	deleg->files |= files;
	deleg->grant = m->grant > deleg->grant ? m->grant : deleg->grant;
	deleg->until_ns = now_ns + DELEG_LEASE_MS * MS_NS;
	deleg->holder->user = m->user;
	deleg->holder->client = m->client;
	INVARIANT(!record_is_held_by_others(r, c->session, UINT64_MAX, !deleg->write));
	INVARIANT((m->flags & (DELEG_NEW | DELEG_RECLAIM)) != 0 ||
		  (!deleg->recalled && !c->svc->delegs.handing_over &&
		   !move_is_near(c->cont->pool, now_ns)));
	return deleg;
}

static void
grant(struct call *c, struct record *r, uint64_t files, uint64_t now_ns)
{
	const struct deleg *deleg = give(c, r, files, now_ns);

	if (deleg == NULL)
		return;
	c->rep.era = deleg->holder->era;
	c->rep.files = deleg->files;
	version_tell(c, r);
}

/* A grant counts only when the changes that were admitted before it have ended. One of them may
 * widen the directory, and the table may lack write delegations of a wide one. */
static int co_fn
grant_confirm(struct call *c, bool of_all_groups)
{
	const struct obj_head *head = &c->m.head;
	int rc = changes_await(c->svc, c->cont, head, NULL, c->session);

	if (rc == 0 && of_all_groups)
		rc = dir_group_nr(head->oid) > 1 ? -DER_MISMATCH
						 : obj_dir_is_narrow(c->svc, c->cont, head);
	if (rc != -DER_MISMATCH)
		return rc == -DER_AGAIN ? -DER_BUSY : rc;
	c->rep.flags |= DELEG_WIDE;
	return (c->m.flags & DELEG_WRITE) != 0 || dir_writes_unknown(c) ? -DER_BUSY : 0;
}

/* The time of the last change may not be stored yet. */
static void
time_tell(struct call *c)
{
	c->rep.time_ns =
	    record_time(record_of(c->svc, c->cont, c->m.head.oid, false), xs_now_ns(c->svc->xs));
}

static int co_fn
dir_get(struct call *c, struct record *r, uint64_t unknown, uint64_t now_ns)
{
	const bool asks_all = (c->m.flags & DELEG_ALL_GROUPS) != 0;
	int rc = 0;

	if (may_grant(c, r, unknown, now_ns))
		grant(c, r, UINT64_MAX, now_ns);
	/* The base does not see the delayed changes of the extension, which outdate all copies. */
	if (asks_all && (c->rep.flags & DELEG_GRANTED) != 0)
		record_changed(&c->svc->delegs, r, c->session);
	r->sole_asker = !r->asked || r->sole_asker == c->session ? c->session : 0;
	r->asked = true;
	if (c->m.tag != DELEG_AHEAD)
		visit_note(&r->uses, c->session, now_ns);
	/* Delayed changes leave no time here, so only this flag keeps the maker of a new directory
	 * from taking it for empty. */
	if ((r->file_nr[FILE_OPEN] > 0 && r->opener != c->m.user) ||
	    (r->time_ns == 0 && others_lately(&r->changes, c->session, now_ns) &&
	     (c->m.flags & DELEG_WRITE) == 0) ||
	    opens_unknown(c->svc, c->cont, NULL))
		c->rep.flags |= DELEG_OPENED;
	if ((c->rep.flags & (DELEG_GRANTED | DELEG_UNCHANGED)) == DELEG_GRANTED &&
	    (c->m.flags & (DELEG_NEW | DELEG_RECLAIM)) == 0)
		rc = grant_confirm(c, !asks_all && !deleg_is_super(c->m.head.oid));
	time_tell(c);
	return rc;
}

static int co_fn
part_get(struct call *c, struct record *whole, uint64_t unknown, uint64_t now_ns)
{
	struct obj_delegs *t = &c->svc->delegs;
	daos_obj_id_t id = deleg_part_id(whole->oid, "", 0);
	bool of_time = c->m.key == id.lo;
	struct record *part;
	int rc;

	if (others_hold(c, whole, now_ns) ||
	    (of_time && whole->wide && is_within(now_ns, whole->noted_ns, QUIET_MS)))
		return 0;
	record_update(t, whole); /* so that the part does not push it out */
	id.lo = c->m.key;
	part = record_find(t, whole->domain, id, true);
	if (part == NULL)
		return -DER_NOMEM;
	whole->divided = part->asked = true;
	if (may_grant(c, part, unknown, now_ns))
		grant(c, part, UINT64_MAX, now_ns);
	if ((c->rep.flags & DELEG_GRANTED) == 0)
		return 0;
	INVARIANT(!record_is_held_by_others(whole, c->session, UINT64_MAX, true));
	if (part->whole == NULL)
		list_push_back(&whole->parts, &part->parts);
	part->whole = whole;
	record_update(t, whole);
	rc = grant_confirm(c, of_time);
	if (of_time)
		time_tell(c);
	return rc;
}

/* After a recall, a holder gets only the file that it asks for, so that a writer of the next files
 * does not meet it again. */
static void
home_get(struct call *c, struct record *r, uint64_t now_ns)
{
	uint64_t asked = 1ull << c->m.key, files = UINT64_MAX;
	bool brief = (c->m.flags & DELEG_BRIEF) != 0;
	bool others = is_within(now_ns, r->brief_ns, DELEG_BRIEF_MS);

	if (is_within(now_ns, r->recalled_ns, QUIET_MS))
		files = c->m.tag == DELEG_IN_TURN ? asked : asked & ~r->recalled;
	files = files_unwritten(c, r, brief ? files & asked : files);
	if ((files & asked) == 0 || !may_add(c, deleg_find(r, c->session)))
		return;
	r->asked = true;
	r->interim = c->m.head.shard != 0;
	c->rep.unchanged = home_unchanged(r, c->m.version);
	c->rep.time_ns = pages_exclusive_files(c, r, UINT64_MAX);
	if (!brief) {
		grant(c, r, files, now_ns);
		return;
	}
	r->brief = files | (others ? r->brief : 0);
	r->brief_by = others && r->brief_by != c->session ? 0 : c->session;
	r->brief_ns = c->svc->delegs.brief_ns = now_ns;
	record_update(&c->svc->delegs, r);
	c->rep.files = files;
	version_tell(c, r);
}

/* While the session has the file's read delegation, no writer has had its answer. */
static int
pages_get(struct call *c, struct record *home, uint64_t now_ns)
{
	const uint64_t file = 1ull << c->m.key;
	const struct deleg *reading = deleg_find(home, c->session);
	struct deleg *deleg;
	struct record *r;

	if ((reading == NULL || (reading->files & file) == 0) &&
	    files_unwritten(c, home, file) == 0)
		c->rep.flags |= DELEG_OPENED;
	r = record_of(c->svc, c->cont, deleg_pages_id(c->m.head.oid, c->m.key), true);
	if (r == NULL)
		return -DER_NOMEM;
	r->interim = c->m.head.shard != 0;
	if (list_empty(&r->delegs) && r->exclusive != NULL)
		r->exclusive->nr = 0;
	c->rep.time_ns = pages_exclusive_files(c, home, file);
	if (may_add(c, deleg_find(r, c->session)))
		grant(c, r, UINT64_MAX, now_ns);
	deleg = deleg_find(r, c->session);
	return deleg != NULL ? pages_follow_all(&c->svc->delegs, deleg) : 0;
}

/* A change that has recalled the entry comes first. One that has not asked again is gone. */
static int co_fn
entry_change_await(struct call *c)
{
	const uint64_t until_ns = xs_now_ns(c->svc->xs) + DELEG_PATIENCE_MS * MS_NS;
	daos_obj_id_t id = deleg_part_id(c->m.head.oid, "", 0);
	const struct record *part;

	id.lo = c->m.key;
	while ((part = record_of(c->svc, c->cont, id, false)) != NULL && part->awaited &&
	       is_within(xs_now_ns(c->svc->xs), part->changes.ns, DELEG_PATIENCE_MS)) {
		if (xs_now_ns(c->svc->xs) >= until_ns)
			return -DER_AGAIN;
		co_sleep_ns(MS_NS / 2);
	}
	return 0;
}

static bool
may_give_again(struct call *c, struct record *r, uint64_t now_ns)
{
	if (!deleg_is_home(r->oid))
		return deleg_possible(r->oid) && may_grant(c, r, 0, now_ns);
	return !is_within(now_ns, r->recalled_ns, QUIET_MS) &&
	       may_add(c, deleg_find(r, c->session)) &&
	       files_unwritten(c, r, UINT64_MAX) == UINT64_MAX &&
	       pages_exclusive_files(c, r, UINT64_MAX) == 0;
}

/* A current version shows that this target has granted the object before, has kept it, and has
 * admitted no other client's change since. */
static void
further_get(struct call *c, uint64_t now_ns)
{
	for (uint32_t i = 0; i < c->m.delegs.nr; i++) {
		const struct deleg_ref *ref = &c->m.delegs.v[i];
		struct record *r = record_of(c->svc, c->cont, ref->oid, false);

		if (r != NULL && is_current(c, r, ref->grant) && may_give_again(c, r, now_ns) &&
		    give(c, r, UINT64_MAX, now_ns) != NULL)
			c->rep.recalled.v[c->rep.recalled.nr++] = (struct deleg_ref){ref->oid, i};
	}
}

static int co_fn
get(struct call *c)
{
	const struct deleg_req *m = &c->m;
	bool home = deleg_is_home(m->head.oid);
	uint64_t unknown;
	struct record *r;
	int rc;

	if (home ? m->user == 0 || m->key >= DELEG_HOME_FILES ||
		       (m->flags & ~(DELEG_EXTENDED | DELEG_BRIEF | DELEG_PART)) != 0
		 : !deleg_possible(m->head.oid))
		return -DER_INVAL;
	if ((m->flags & DELEG_PART) != 0 && m->flags != (DELEG_PART | DELEG_EXTENDED))
		return -DER_INVAL;
	if ((m->flags & DELEG_WRITE) != 0)
		opens_inquire(c->svc, c->cont, NULL);
	/* The caller's next read would recall a holder of delayed changes anyway. */
	r = home ? NULL : record_of(c->svc, c->cont, m->head.oid, false);
	if (r != NULL &&
	    (m->flags == DELEG_EXTENDED ? m->tag != DELEG_AHEAD : m->tag == DELEG_FOR_PAGES) &&
	    others_hold(c, r, xs_now_ns(c->svc->xs)))
		(void)obj_delegs_admit(c->svc, c->in, c->cont, &m->head, m->head.oid, false);
	rc = m->tag == DELEG_FOR_PAGES ? entry_change_await(c) : 0;
	if (rc == 0)
		rc = delegs_unknown(c->svc, c->cont, 0, &unknown);
	if (rc != 0)
		return rc;
	if (c->in->map_ver < c->cont->pool->map_ver) /* the handover may be over by now */
		return -DER_STALE;
	r = record_of(c->svc, c->cont, m->head.oid, true);
	if (r == NULL)
		return -DER_NOMEM;
	if (home && (m->flags & DELEG_PART) != 0)
		rc = pages_get(c, r, xs_now_ns(c->svc->xs));
	else if (home)
		home_get(c, r, xs_now_ns(c->svc->xs));
	else if ((m->flags & DELEG_PART) != 0)
		rc = part_get(c, r, unknown, xs_now_ns(c->svc->xs));
	else
		rc = dir_get(c, r, unknown, xs_now_ns(c->svc->xs));
	/* Nothing has yielded if the copy is unchanged. */
	if ((c->rep.flags & DELEG_UNCHANGED) != 0 && m->flags == DELEG_EXTENDED && unknown == 0 &&
	    dtx_is_whole(c->svc->dtx, c->cont->pool))
		further_get(c, xs_now_ns(c->svc->xs));
	return rc;
}

/* It reads the directory, so delayed changes are stored first. */
static int co_fn
look(struct call *c)
{
	const struct obj_head *head = &c->m.head;
	int rc = deleg_possible(head->oid)
		     ? obj_delegs_admit(c->svc, c->in, c->cont, head, head->oid, false)
		     : -DER_INVAL;

	if (rc == 0 && obj_dir_is_narrow(c->svc, c->cont, head) == 0)
		c->rep.time_ns = record_time(record_of(c->svc, c->cont, head->oid, false),
					     xs_now_ns(c->svc->xs));
	return rc;
}

static struct holder *
holder_of(const struct call *c)
{
	struct domain *d = domain_find(c->svc, c->cont, false);

	return d != NULL ? holder_find(&c->svc->delegs, d, c->session, false) : NULL;
}

static void
recalls_tell(struct holder *h, struct deleg_rep *rep)
{
	const struct list *pos;

	h->news = false;
	rep->era = h->era;
	rep->flags = DELEG_GRANTED;
	list_for_each (pos, &h->delegs) {
		const struct deleg *deleg = list_entry(pos, const struct deleg, of_holder);

		if (!deleg->recalled)
			return;
		if (rep->recalled.nr == DELEG_LIST_MAX) {
			rep->flags = 0;
			h->news = true;
			return;
		}
		rep->recalled_files[rep->recalled.nr] = deleg->recalled_files;
		rep->recalled.v[rep->recalled.nr++] =
		    (struct deleg_ref){.oid = deleg->record->oid, .grant = deleg->grant};
	}
}

static void
homes_narrow(struct call *c, struct holder *h)
{
	for (const struct deleg_ref *ref = c->m.delegs.v; ref < c->m.delegs.v + c->m.delegs.nr;
	     ref++) {
		struct record *r = record_find(&c->svc->delegs, h->domain, ref->oid, false);
		struct deleg *deleg =
		    r != NULL && deleg_is_home(r->oid) ? deleg_find(r, c->session) : NULL;

		if (deleg != NULL && deleg->grant <= c->m.grant)
			deleg_narrow(&c->svc->delegs, deleg, ref->grant);
	}
}

static void co_fn
wait_for_recall(struct call *c)
{
	uint64_t now_ns = xs_now_ns(c->svc->xs);
	struct holder *h = holder_of(c);
	bool crowded = c->svc->delegs.waiter_nr >= WAITERS_MAX;

	if (h == NULL)
		return;
	homes_narrow(c, h);
	holder_renew(&c->svc->delegs, h, now_ns);
	h->waiter_nr++;
	co_waitq_wake_all(&h->recalls); /* a session occupies one handler */
	c->svc->delegs.waiter_nr++;
	if (!h->news && !crowded && (c->m.flags & DELEG_AT_ONCE) == 0)
		co_waitq_wait(&h->recalls, now_ns + DELEG_WAIT_MS * MS_NS);
	c->svc->delegs.waiter_nr--;
	(void)domain_find(c->svc, c->cont, false);
	h->waiter_nr--;
	recalls_tell(h, &c->rep);
	pages_changes_list(&c->svc->delegs, h, &c->rep);
	c->rep.flags |= crowded ? DELEG_POLL : 0;
	holder_put(&c->svc->delegs, h);
}

static void
release(struct call *c)
{
	struct obj_delegs *t = &c->svc->delegs;
	struct holder *h = holder_of(c);
	const struct domain *d = domain_find(c->svc, c->cont, false);
	struct list *pos, *next;

	for (uint32_t i = 0; d != NULL && i < c->m.delegs.nr; i++)
		file_deleg_end(t, d, c->m.user, deleg_lapsed_grant(c->m.delegs.v[i].oid));
	if (h == NULL)
		return;
	h->waiter_nr++;
	for (uint32_t i = 0; i < c->m.delegs.nr; i++) {
		struct record *r = record_find(t, h->domain, c->m.delegs.v[i].oid, false);
		struct deleg *deleg = r != NULL ? deleg_find(r, c->session) : NULL;

		if (deleg != NULL && deleg->grant <= c->m.delegs.v[i].grant)
			deleg_release(t, deleg);
	}
	if (c->m.grant != 0)
		list_for_each_safe (pos, next, &h->delegs)
			if (list_entry(pos, struct deleg, of_holder)->grant <= c->m.grant)
				deleg_release(t, list_entry(pos, struct deleg, of_holder));
	h->waiter_nr--;
	holder_put(t, h);
}

static int co_fn
call_serve(struct call *c)
{
	const struct deleg_req *m = &c->m;
	bool write = (m->flags & (DELEG_WRITE | DELEG_NEW | DELEG_RECLAIM)) != 0;
	bool of_writer = m->op == DELEG_CHANGE || m->op == DELEG_FREE || m->op == DELEG_TELL ||
			 (m->op == DELEG_EXECUTORS && m->tag == DELEG_FOR_WRITER);
	uint64_t rights = write || of_writer ? CAP_WRITE : CAP_READ;
	int rc = m->op == DELEG_GET && !deleg_is_home(m->head.oid)
		     ? obj_begin(c->svc, c->in, &m->head, rights, &c->cont)
		     : obj_begin_cont(c->svc, c->in, &m->head, rights, &c->cont);

	if (rc != 0)
		return rc;
	if (m->op == DELEG_GET_TIME)
		return look(c);
	if (m->op == DELEG_CLOSE && m->grant != 0) {
		const struct holder *h;

		c->session = m->version;
		h = holder_of(c);
		if (h != NULL && h->user == m->user)
			release(c);
	}
	if (m->op > DELEG_RELEASE)
		return files_serve(c);
	c->session = cont_cap_session(c->svc->conts, m->head.cap_id);
	if ((c->session & (write ? SESSION_MAY_DELAY : SESSION_MAY_CACHE)) == 0)
		return -DER_NO_PERM;
	/* The holder takes the answer for one by its own map. */
	if (m->op != DELEG_RELEASE && c->in->map_ver > c->cont->pool->map_ver)
		return -DER_AGAIN;
	if (m->op == DELEG_GET)
		return get(c);
	if (m->op == DELEG_WAIT)
		wait_for_recall(c);
	else
		release(c);
	return 0;
}

void
obj_deleg_handle(struct rpc_in *in, void *arg)
{
	struct call c = {.svc = arg, .in = in};
	uint8_t buf[sizeof(c.rep)];
	struct codec_wr wr;
	int rc = deleg_req_decode(in->body, in->body_len, &c.m);

	if (rc == 0)
		rc = call_serve(&c);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	deleg_rep_encode(&wr, c.m.flags, &c.rep);
	obj_finish(c.svc, in, c.cont, rc, &wr);
}
