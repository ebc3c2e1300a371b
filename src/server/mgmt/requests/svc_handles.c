/*
 * Serves the request that lists who has a container open. It needs only a pool handle, because
 * another user may have opened the container exclusively.
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "server/mgmt/quota/svc.h"

enum { HANDLES_MAX = 4096 }; /* in one answer */

static int
older_first(const void *a, const void *b)
{
	uint64_t x = (*(Quota__Handle *const *)a)->age_s, y = (*(Quota__Handle *const *)b)->age_s;

	return x > y ? -1 : x < y;
}

static void
handle_msg(const struct st_handle *h, uint64_t now_ms, Quota__Handle *m)
{
	quota__handle__init(m);
	if (h->up != NULL && h->up->user != NULL) {
		m->user = h->up->user;
		m->machine = h->up->machine;
	}
	if (h->up != NULL && h->up->job != NULL)
		m->job = h->up->job;
	m->age_s = now_ms > h->opened_ms ? (now_ms - h->opened_ms) / 1000 : 0;
	m->flags = h->flags;
	m->node_nr = h->nodes.nr;
}

int co_fn
svc_cont_handles(struct mgmt *mgmt, struct ms_req *req)
{
	const Quota__HandlesReq *msg = req->msg;
	const struct st_handle *ph = msg->pool_handle.len == sizeof(uuid_t)
					 ? state_handle(mgmt->st, msg->pool_handle.data)
					 : NULL;
	Quota__HandlesRep *rep = ms_new(req, Quota__HandlesRep, quota__handles_rep__init);
	uint64_t now_ms = env_real_ns(xs_env(mgmt->xs)) / MS_NS;
	const struct st_cont *cont;
	Quota__Handle *msgs;

	if (ph == NULL || ph->cont != NULL)
		return -DER_NO_HDL;
	cont = state_cont_by_name(ph->pool, msg->cont);
	if (cont == NULL)
		return -DER_NONEXIST;
	/* Whoever could evict the handles may see them. */
	if (!access_is_owner(&cont->props, ph->user) && !access_may_delete(cont, access_who_of(ph)))
		return -DER_NO_PERM;
	msgs = arena_alloc(&req->arena, cont->handle_nr * sizeof(*msgs));
	if (rep == NULL || msgs == NULL)
		return -DER_NOMEM;
	rep->handles = arena_alloc(&req->arena, cont->handle_nr * sizeof(Quota__Handle *));
	if (rep->handles == NULL)
		return -DER_NOMEM;
	list_for_each_entry (handle, const struct st_handle, link, &cont->handles) {
		handle_msg(handle, now_ms, msgs);
		rep->handles[rep->handle_nr++] = msgs++;
	}
	qsort(rep->handles, rep->handle_nr, sizeof(Quota__Handle *), older_first);
	rep->n_handles = rep->handle_nr < HANDLES_MAX ? rep->handle_nr : HANDLES_MAX;
	req->reply = &rep->base;
	return 0;
}
