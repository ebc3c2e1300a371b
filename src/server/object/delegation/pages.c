/* Page delegations: their holders hear of a change before its call returns. See README.md. */
#define LOG_FACILITY "object"

#include <daos_errno.h>

#include "proto/object/summary_defs.h"
#include "proto/opcodes.h"
#include "server/object/delegation/table.h"

/* A TELL, while its handler runs. */
struct tell {
	struct list link;
	const struct domain *domain; /* only for comparisons */
	daos_obj_id_t id;
	uint64_t number, session;
	struct recalled_files range;
};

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
is_due(const struct tell *tell, const struct deleg *deleg)
{
	return deleg->holder->session != tell->session && deleg->heard < tell->number;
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
		rep->recalled_files[rep->recalled.nr] = tell->range;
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
	tell->domain = r->domain;
	list_for_each_safe (pos, next, &r->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_record);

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

static int co_fn
change_tell(struct call *c)
{
	struct obj_delegs *t = &c->svc->delegs;
	const uint64_t until_ns = xs_now_ns(c->svc->xs) + DELEG_PATIENCE_MS * MS;
	struct tell tell = {.id = deleg_pages_id(c->m.head.oid, c->m.key),
			    .session = c->m.head.holder,
			    .range = {c->m.grant, c->m.version}};
	bool is_awaited;

	if (c->m.grant >= c->m.version)
		return -DER_INVAL;
	if (!pages_are_held(c))
		return 0;
	tell.number = ++t->counter;
	list_push_back(&t->tells, &tell.link);
	is_awaited = holders_prompt(c, &tell, true);
	while (is_awaited && xs_now_ns(c->svc->xs) < until_ns) {
		release_await(c->svc, c->in);
		is_awaited = holders_prompt(c, &tell, false);
	}
	list_del(&tell.link);
	c->rep.flags |= pages_are_held(c) ? DELEG_PAGED : 0;
	return is_awaited ? -DER_AGAIN : 0;
}

/* The delegation goes to the back, so that a TELL finds the others at once. */
static void
heard_note(struct call *c)
{
	struct obj_delegs *t = &c->svc->delegs;
	struct record *r = pages_record(c);
	struct deleg *deleg = r != NULL ? deleg_find(r, c->m.head.holder) : NULL;

	if (deleg == NULL || c->m.grant <= deleg->heard || c->m.grant > t->counter)
		return;
	deleg->heard = c->m.grant;
	deleg->wanted_ns = 0;
	list_del(&deleg->of_record);
	list_push_back(&r->delegs, &deleg->of_record);
	co_waitq_wake_all(&t->released);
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
	if (c->m.op == DELEG_MARK)
		return mark_set(c);
	if (!deleg_is_home(c->m.head.oid) || c->m.key >= DELEG_HOME_FILES)
		return -DER_INVAL;
	if (c->m.op == DELEG_TELL)
		return change_tell(c);
	heard_note(c);
	return 0;
}
