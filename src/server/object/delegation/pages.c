/* Page delegations: their holders hear of a change before its call returns. See README.md. */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "proto/object/summary_defs.h"
#include "proto/opcodes.h"
#include "server/object/delegation/table.h"

enum {
	TAKES_MAX = 64,            /* without a store, after which an extent is shared again */
	LAST_TAKE_BYTES = 1 << 20, /* the last of them takes a whole extent of up to this size */
	SMALLEST_PAGE_BYTES = 4096,
};

/* A TELL or a TAKE, while its handler runs. */
struct tell {
	struct list link;
	const struct domain *domain; /* only for comparisons */
	daos_obj_id_t id;
	enum pages_event event;
	uint64_t number; /* 0: it waits for its turn */
	uint64_t session;
	struct deleg_range range;
	bool has_found_store; /* a take */
	bool is_exact;        /* a write */
};

/* How far the holder of a page delegation has followed, and what it has to hear of. */
struct follower {
	/* The numbers of the last change and the last take that it has followed, and of the last
	 * ones that have met its ranges. */
	uint64_t heard, given, change_due, take_due;
	uint32_t list_nr; /* the tag of its RANGES; 0: it hears of the whole file */
	uint32_t range_nr;
	struct deleg_range ranges[];
};

int
pages_follow_all(struct obj_delegs *t, struct deleg *deleg)
{
	if (deleg->follower == NULL)
		deleg->follower = malloc(sizeof(*deleg->follower));
	if (deleg->follower == NULL) {
		deleg_release(t, deleg);
		return -DER_NOMEM;
	}
	*deleg->follower = (struct follower){.heard = t->counter, .given = t->counter};
	return 0;
}

static struct record *
pages_record(const struct call *c)
{
	return record_of(c->svc, c->cont, deleg_pages_id(c->m.head.oid, c->m.key), false);
}

bool
pages_are_held(struct call *c)
{
	return record_is_held_by_others(pages_record(c), c->m.head.holder, UINT64_MAX, false);
}

static bool
concerns(const struct tell *tell, const struct deleg *deleg)
{
	const struct follower *f = deleg->follower;
	bool meets;

	if (f == NULL || deleg->holder->session == tell->session)
		return false;
	meets = f->list_nr == 0;
	for (uint32_t i = 0; !meets && i < f->range_nr; i++)
		meets = deleg_ranges_meet(f->ranges[i], tell->range);
	return meets;
}

/* A holder loads a range only after it has named it, and so sees the events before that. */
static bool
is_due(const struct tell *tell, const struct deleg *deleg)
{
	const struct follower *f = deleg->follower;

	if (f == NULL)
		return false;
	if (tell->event == PAGES_TAKEN)
		return f->given < tell->number && tell->number <= f->take_due &&
		       concerns(tell, deleg);
	return f->heard < tell->number && tell->number <= f->change_due && concerns(tell, deleg);
}

static uint64_t
listed_end(const struct tell *tell)
{
	if (tell->range.end >= PAGES_END_EXACT)
		return UINT64_MAX;
	return tell->range.end | (tell->is_exact ? PAGES_END_EXACT : 0);
}

void
pages_changes_list(struct obj_delegs *t, struct holder *h, struct deleg_rep *rep)
{
	const struct list *pos;

	list_for_each (pos, &t->tells) {
		const struct tell *tell = list_entry(pos, const struct tell, link);
		const struct record *r =
		    tell->domain == h->domain ? record_find(t, h->domain, tell->id, false) : NULL;
		const struct deleg *deleg = r != NULL ? deleg_find(r, h->session) : NULL;

		if (deleg == NULL || !is_due(tell, deleg))
			continue;
		if (rep->recalled.nr == DELEG_LIST_MAX) {
			h->news = true;
			return;
		}
		rep->recalled_files[rep->recalled.nr] =
		    (struct recalled_files){tell->range.off, listed_end(tell)};
		rep->recalled.v[rep->recalled.nr++] = (struct deleg_ref){tell->id, tell->number};
	}
}

/* Returns whether a holder has yet to follow. One that takes a whole lease loses its delegation. */
static bool
holders_prompt(struct call *c, struct tell *tell, bool is_new)
{
	const uint64_t now_ns = xs_now_ns(c->svc->xs);
	struct record *r = pages_record(c);
	struct list *pos, *next;
	bool is_awaited = false;

	if (r == NULL)
		return false;
	list_for_each_safe (pos, next, &r->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_record);

		if (is_new && concerns(tell, deleg))
			*(tell->event == PAGES_TAKEN ? &deleg->follower->take_due
						     : &deleg->follower->change_due) = tell->number;
		if (!is_due(tell, deleg))
			continue;
		if (deleg_lapsed(deleg, now_ns)) {
			deleg_revoke(&c->svc->delegs, deleg, now_ns);
			continue;
		}
		deleg->wanted_ns = deleg->wanted_ns ?: now_ns;
		if (!is_within(now_ns, deleg->wanted_ns, DELEG_LEASE_MS))
			deleg_recall(deleg);
		if (!is_new)
			return true;
		is_awaited = deleg->holder->news = true;
		co_waitq_wake_all(&deleg->holder->recalls);
	}
	return is_awaited;
}

/* A file has one take at a time, so nodes that want the same page get it in turn. */
static bool
take_must_wait(const struct obj_delegs *t, const struct tell *take)
{
	const struct list *pos;
	bool is_earlier = true;

	list_for_each (pos, &t->tells) {
		const struct tell *other = list_entry(pos, const struct tell, link);

		is_earlier &= other != take;
		if (other->event == PAGES_TAKEN && (is_earlier || other->number != 0) &&
		    other->domain == take->domain && other->id.lo == take->id.lo)
			return true;
	}
	return false;
}

/* Wait until the other holders have heard of an event, of which the caller gives the kind and the
 * range. The reply gets its number. */
static int co_fn
holders_tell(struct call *c, struct tell *tell)
{
	struct obj_delegs *t = &c->svc->delegs;
	const uint64_t until_ns = xs_now_ns(c->svc->xs) + DELEG_PATIENCE_MS * MS_NS;
	bool is_awaited = true;

	tell->domain = domain_find(c->svc, c->cont, false);
	tell->id = deleg_pages_id(c->m.head.oid, c->m.key);
	tell->session = c->m.head.holder;
	list_push_back(&t->tells, &tell->link);
	while (is_awaited && xs_now_ns(c->svc->xs) < until_ns) {
		if (tell->number != 0) {
			is_awaited = holders_prompt(c, tell, false);
		} else if (tell->event != PAGES_TAKEN || !take_must_wait(t, tell)) {
			t->counter = roundup(t->counter + 1, PAGES_EVENT_NR) + tell->event;
			c->rep.version = tell->number = t->counter;
			list_del(&tell->link);
			list_push_back(&t->tells, &tell->link);
			is_awaited = holders_prompt(c, tell, true);
		}
		if (is_awaited)
			release_await(c->svc, c->in);
	}
	list_del(&tell->link);
	if (tell->event == PAGES_TAKEN)
		co_waitq_wake_all(&t->released);
	return is_awaited ? -DER_AGAIN : 0;
}

/* A mount that has the read delegation has to learn of the exclusive pages too. */
static int co_fn
change_tell(struct call *c, struct deleg_range range)
{
	struct record *r = pages_record(c);
	const bool is_exact = c->m.tag == PAGES_REPLACED;
	int rc = 0;

	if (range.off >= range.end || (c->m.tag > PAGES_STORED && !is_exact))
		return -DER_INVAL;
	if (c->m.tag == PAGES_STORED && r != NULL) {
		r->exclusive = r->exclusive ?: calloc(1, sizeof(*r->exclusive));
		if (r->exclusive == NULL)
			return -DER_NOMEM;
		exclusive_add(r->exclusive, deleg_range_pages(range, SMALLEST_PAGE_BYTES));
		r->domain->has_exclusive = true;
		rc = delegs_recall(c, false);
	} else if (r != NULL && r->exclusive != NULL && range.end == UINT64_MAX) {
		exclusive_remove(r->exclusive, range); /* a truncation */
	}
	if (rc != 0 || !pages_are_held(c))
		return rc;
	return holders_tell(c, &(struct tell){.event = is_exact ? PAGES_WRITTEN : c->m.tag,
					      .range = range,
					      .is_exact = is_exact});
}

/* A holder follows a take apart from the changes, because one of those may wait for its own take.
 * The delegation goes to the back, so that a TELL finds the others at once. */
static void
heard_note(struct call *c)
{
	struct obj_delegs *t = &c->svc->delegs;
	struct record *r = pages_record(c);
	struct deleg *deleg = r != NULL ? deleg_find(r, c->m.head.holder) : NULL;
	uint64_t *last;
	struct list *pos;

	if (deleg == NULL || deleg->follower == NULL || c->m.grant > t->counter)
		return;
	last = c->m.grant % PAGES_EVENT_NR == PAGES_TAKEN ? &deleg->follower->given
							  : &deleg->follower->heard;
	*last = MAX(*last, c->m.grant);
	deleg->wanted_ns = 0;
	list_del(&deleg->of_record);
	list_push_back(&r->delegs, &deleg->of_record);
	if (c->m.tag == PAGES_STORED)
		list_for_each (pos, &t->tells)
			if (list_entry(pos, struct tell, link)->number == c->m.grant)
				list_entry(pos, struct tell, link)->has_found_store = true;
	co_waitq_wake_all(&t->released);
}

/* A list for an earlier grant, or one that a later list has overtaken, lacks pages. */
static int
ranges_note(struct call *c)
{
	const struct deleg_list *list = &c->m.delegs;
	struct record *r = pages_record(c);
	struct deleg *deleg = r != NULL ? deleg_find(r, c->m.head.holder) : NULL;
	struct follower *f = deleg != NULL ? deleg->follower : NULL;

	c->rep.version = c->svc->delegs.counter;
	if (f == NULL || deleg->grant != c->m.grant || c->m.tag <= f->list_nr)
		return 0;
	f = realloc(deleg->follower, sizeof(*f) + list->nr * sizeof(*f->ranges));
	if (f == NULL)
		return -DER_NOMEM;
	deleg->follower = f;
	f->list_nr = c->m.tag;
	for (f->range_nr = 0; f->range_nr < list->nr; f->range_nr++)
		f->ranges[f->range_nr] = deleg_range_of_ref(list->v[f->range_nr]);
	deleg->wanted_ns = 0; /* it may never hear of the events that were due */
	co_waitq_wake_all(&c->svc->delegs.released);
	return 0;
}

/* --- exclusive pages --- */

static struct exclusive_extent *
extent_find(const struct call *c, struct deleg_range range)
{
	const struct record *r = pages_record(c);

	return r != NULL ? exclusive_find(r->exclusive, range) : NULL;
}

/* The other nodes keep the pages of a read-ahead that lie before and behind its extents. */
static struct deleg_range
exclusive_part(const struct call *c, struct deleg_range range)
{
	struct deleg_range span = {};
	const struct exclusive_extent *e;

	while ((e = extent_find(c, (struct deleg_range){MAX(span.end, range.off), range.end})) !=
	       NULL)
		span = deleg_ranges_span(span, e->range);
	return (struct deleg_range){MAX(span.off, range.off), MIN(span.end, range.end)};
}

static int co_fn
take(struct call *c, struct deleg_range range)
{
	struct exclusive_extent *e = extent_find(c, range);
	struct tell tell = {.event = PAGES_TAKEN, .range = exclusive_part(c, range)};
	int rc = 0;

	c->rep.version = c->svc->delegs.counter;
	if (e != NULL && pages_are_held(c))
		c->rep.exclusive = e->range;
	if (c->rep.exclusive.end != 0 && c->m.tag != DELEG_ONLY_ASK) {
		if (e->take_nr + 1 >= TAKES_MAX && e->range.end - e->range.off <= LAST_TAKE_BYTES)
			tell.range = deleg_ranges_span(e->range, tell.range);
		rc = holders_tell(c, &tell);
		e = rc == 0 ? extent_find(c, range) : NULL;
		if (e != NULL &&
		    (e->take_nr = tell.has_found_store ? 0 : e->take_nr + 1) >= TAKES_MAX)
			exclusive_remove(pages_record(c)->exclusive, e->range);
	}
	return rc;
}

uint64_t
pages_exclusive_files(struct call *c, const struct record *home, uint64_t files)
{
	uint64_t found = 0;

	for (uint32_t key = 0; home->domain->has_exclusive && key < DELEG_HOME_FILES; key++) {
		const struct record *r = record_find(&c->svc->delegs, home->domain,
						     deleg_pages_id(home->oid, key), false);

		if (r != NULL && r->exclusive != NULL && r->exclusive->nr > 0 &&
		    !list_empty(&r->delegs))
			found |= 1ull << key;
	}
	return found & files;
}

/* --- marks --- */

/* No name has a slash. */
static struct record *
mark_of(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, bool create)
{
	return record_of(svc, cont, deleg_part_id(oid, "/", 1), create);
}

/* The holder has to see the changes that were admitted without the mark. */
static int co_fn
mark_set(struct call *c)
{
	struct record *mark = mark_of(c->svc, c->cont, c->m.head.oid, true);
	int rc;

	if (mark == NULL)
		return -DER_NOMEM;
	mark->marked_ns = xs_now_ns(c->svc->xs);
	record_update(&c->svc->delegs, mark);
	rc = changes_await(c->svc, c->cont, &c->m.head, NULL, UINT64_MAX);
	return rc == -DER_BUSY ? -DER_AGAIN : rc;
}

int
pages_admit_change(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		   const struct obj_head *head, daos_obj_id_t oid)
{
	const bool commits = in->opc == OPC_TX_COMMIT || in->opc == OPC_TX_PREPARE;
	const struct record *mark;

	if ((head->note.flags & NOTE_TELLS) != 0 ||
	    (!commits && in->opc != OPC_OBJ_UPDATE && in->opc != OPC_OBJ_PUNCH &&
	     in->opc != OPC_OBJ_SUMMARY))
		return 0;
	if (in->opc == OPC_OBJ_SUMMARY)
		oid = summary_array(oid);
	mark = mark_of(svc, cont, oid, false);
	if (mark != NULL && is_within(xs_now_ns(svc->xs), mark->marked_ns, DELEG_WRITE_MS))
		return commits ? -DER_AGAIN : -DER_UPDATE_AGAIN;
	if (!commits && !deleg_possible(oid)) /* a commit meets the fence of changes_await() */
		pass_begin(svc, in, head, oid);
	return 0;
}

int co_fn
pages_serve(struct call *c)
{
	const struct deleg_range range = {c->m.grant, c->m.version};
	int rc;

	if (c->m.op == DELEG_MARK)
		return mark_set(c);
	if (!deleg_is_home(c->m.head.oid) || c->m.key >= DELEG_HOME_FILES)
		return -DER_INVAL;
	if (c->m.op == DELEG_HEARD) {
		heard_note(c);
		return 0;
	}
	if (c->m.op == DELEG_TELL)
		rc = change_tell(c, range);
	else
		rc = c->m.op == DELEG_TAKE ? take(c, range) : ranges_note(c);
	if (c->m.op != DELEG_TELL && extent_find(c, (struct deleg_range){0, UINT64_MAX}) != NULL)
		c->rep.flags |= DELEG_EXCLUSIVE;
	c->rep.flags |= pages_are_held(c) ? DELEG_PAGED : 0;
	return rc;
}
