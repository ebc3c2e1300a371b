/*
 * The same query or punch for many groups of an object, or the punches of many chunks.
 *
 * The client cuts the groups into slices, and the first group of each slice asks the others
 * (server/object/wide/spread.c). It then asks directly each group that has not given a final
 * answer, with the same request id. A few groups are all asked directly.
 */
#define LOG_FACILITY "object"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "client/object/obj_internal.h"
#include "proto/feature.h"
#include "proto/opcodes.h"

enum { SLICE_MIN = 8 };

struct spreading {
	struct obj_spread *s;
	uint32_t nr, slice_nr;
	/* The request also punches the home group, which follows the others in the only slice. */
	bool with_home;
	uint16_t *groups; /* little-endian */
	uint8_t *states;  /* enum spread_state */
	/* The request ids of a punch that the engines spread, or NULL. */
	struct op_ident *idents;
};

struct slice {
	struct obj_rpc rpc;
	struct spreading *all;
	uint32_t first, nr;
};

static int
slice_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	const struct slice *slice = container_of(r, struct slice, rpc);
	const struct spreading *all = slice->all;
	struct spread_req m = all->s->req;

	m.nr = slice->nr + all->with_home;
	m.home_seq = all->with_home ? all->s->home->seq : 0;
	m.groups = (const uint8_t *)(all->groups + slice->first);
	m.dkeys = all->s->dkeys != NULL ? (const uint8_t *)(all->s->dkeys + slice->first) : NULL;
	*spread_head(&m) = *head;
	if (m.is_punch) {
		struct op_ident *idents = all->idents + slice->first;

		m.punch.head.epoch = 0;
		memcpy(m.punch.head.client, idents->client, sizeof(idents->client));
		m.punch.head.seq = idents->seq;
		m.punch.head.low_seq = op_ident_low(r->op, idents);
		for (uint32_t i = 0; i < slice->nr; i++)
			idents[i].open = true;
	}
	spread_req_encode(w, &m);
	return 0;
}

static int
slice_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	const struct slice *slice = container_of(r, struct slice, rpc);
	struct spreading *all = slice->all;
	struct obj_spread *s = all->s;
	struct spread_rep rep;
	int rc = status != 0 ? status : spread_rep_decode(buf, len, &rep);

	if (rc != 0 || rep.nr != slice->nr + all->with_home)
		return rc != 0 ? rc : -DER_PROTO;
	memcpy(all->states + slice->first, rep.states, slice->nr);
	s->home_punched = all->with_home && rep.states[slice->nr] != SPREAD_LEFT;
	if (s->home_punched)
		op_ident_answered(r->op, s->home);
	if (!s->req.is_punch)
		obj_query_rep_merge(&s->found, &rep.found, s->req.query.query_flags);
	for (uint32_t i = 0; s->req.is_punch && i < slice->nr; i++) {
		s->punched |= rep.states[i] == SPREAD_DONE;
		if (rep.states[i] != SPREAD_LEFT)
			op_ident_answered(r->op, &all->idents[slice->first + i]);
	}
	return 0;
}

static int co_fn
slice_run(void *arg, uint32_t i)
{
	struct spreading *all = arg;
	uint32_t first = all->nr * i / all->slice_nr;
	uint32_t asked = all->with_home ? all->nr : first; /* another group may be lost */
	struct slice slice = {.rpc = {.op = all->s->op,
				      .obj = all->s->obj,
				      .group = le16toh(all->groups[asked]),
				      .opc = OPC_OBJ_SPREAD,
				      .flags = spread_head(&all->s->req)->flags,
				      .with_cap = true,
				      .build = slice_build,
				      .reply = slice_reply},
			      .all = all,
			      .first = first,
			      .nr = all->nr * (i + 1) / all->slice_nr - first};

	return obj_rpc_run(&slice.rpc);
}

static int co_fn
group_run(void *arg, uint32_t i)
{
	struct spreading *all = arg;
	struct obj_spread *s = all->s;

	if (all->states[i] != SPREAD_LEFT)
		return 0;
	return s->ask(s, s->dkeys != NULL ? i : obj_group_number(s->obj, le16toh(all->groups[i])),
		      all->idents != NULL ? &all->idents[i] : NULL);
}

static int co_fn
slices_and_rest(struct spreading *all)
{
	int rc = all->slice_nr > 0 ? op_for_each(all->slice_nr, OBJ_PAR_MAX, slice_run, all) : 0;

	return rc != 0 ? rc : op_for_each(all->nr, OBJ_PAR_MAX, group_run, all);
}

/* Run a punch that the engines spread. Each group needs a request id of its own, because two groups
 * may share a target. */
static int co_fn
punches_run(struct spreading *all)
{
	struct op *op = all->s->op;
	int rc;

	all->idents = mem_calloc(all->nr, sizeof(*all->idents));
	if (all->idents == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < all->nr; i++)
		op_ident_begin(op, &all->idents[i]);
	rc = slices_and_rest(all);
	for (uint32_t i = 0; i < all->nr; i++)
		op_ident_end(op, &all->idents[i]);
	free(all->idents);
	return rc;
}

static void
entry_add(struct spreading *all, uint32_t i)
{
	const struct obj_spread *s = all->s;
	uint32_t number;
	daos_key_t dkey;

	if (s->dkeys != NULL) {
		d_iov_set(&dkey, (void *)&s->dkeys[i], sizeof(s->dkeys[i]));
		all->groups[all->nr++] = htole16((uint16_t)obj_group_of(s->obj, &dkey));
		return;
	}
	number = obj_groups_at(s->set, i);
	if (s->except == NULL || !obj_groups_have(s->except, number, number))
		all->groups[all->nr++] = htole16((uint16_t)obj_group_at(s->obj, number));
}

int co_fn
obj_spread_run(struct obj_spread *s)
{
	const uint32_t most = s->dkeys != NULL ? s->dkey_nr : obj_groups_nr(s->set);
	CLEANUP(freep)
	uint16_t *groups = mem_calloc(most + 1, sizeof(*groups) + sizeof(uint8_t));
	struct spreading all = {.s = s, .groups = groups};

	if (groups == NULL)
		return -DER_NOMEM;
	all.states = (uint8_t *)(groups + most + 1);
	for (uint32_t i = 0; i < most; i++)
		entry_add(&all, i);
	groups[all.nr] = htole16((uint16_t)obj_group_at(s->obj, 0));
	/* The request names one incarnation of the client for all its punches. */
	all.with_home =
	    s->home != NULL && all.nr <= SPREAD_AT_ONCE && op_ident_low(s->op, s->home) != 0;
	if (all.with_home)
		all.slice_nr = 1;
	else if (all.nr > OBJ_SPREAD_MAX && !s->obj->one_witness)
		all.slice_nr = MIN(howmany(all.nr, SLICE_MIN), OBJ_SPREAD_MAX);
	if (all.nr == 0)
		return 0;
	return all.slice_nr > 0 && s->req.is_punch ? punches_run(&all) : slices_and_rest(&all);
}
