/*
 * Sends the requests with which the leader of a truncation shortens an array: it tells the groups,
 * punches the chunks, and trims the last one. The mark (mark.c) is the stored record of what has to
 * be removed. README.md ("Truncations") has the protocol.
 *
 * Every punch has a request id that follows from the mark. A group therefore executes it once, even
 * if two leaders send it, and a copy that arrives after the truncation removes no later write.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/le.h"
#include "base/mem.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/object/wide/cut.h"

enum {
	AT_ONCE = 128,
	/* Up to so many chunks of a group are punched by their numbers. If there could be more,
	 * they are listed first, because most may not exist. */
	BY_NUMBER_MAX = 256,
	LIST_NR = 1024,
	TRIM_PART_NR = 1 << 16,
	PATIENCE_MS = 10000, /* the time to repeat a request; outlasts a failed engine's lease */
	PAUSE_MIN_MS = 5,
	PAUSE_MAX_MS = 500,
};
/* The request ids of a truncation, as offsets from mark.seq. Those of the punches of groups or
 * chunks begin at SEQ_PUNCHES. */
enum { SEQ_MARK, SEQ_SUMMARY, SEQ_TRIM, SEQ_PUNCHES };

static uint32_t
group_nr(const struct cut *c)
{
	return MAX(obj_groups_nr(&c->mark.set), 1);
}

/* Return the number of the ith used group. Numbers count from the home group. */
static uint32_t
number_at(const struct cut *c, uint64_t i)
{
	return i == 0 ? 0 : obj_groups_at(&c->mark.set, (uint32_t)i);
}

static uint32_t
group_at(const struct cut *c, uint64_t number)
{
	return (place_home_group(c->oid, &c->shape) + number % c->shape.group_nr) %
	       c->shape.group_nr;
}

/* --- telling the groups --- */

struct telling {
	struct cut *cut;
	struct obj_query m;
};

static void
query_encode(struct codec_wr *w, const struct obj_head *head, void *arg)
{
	struct obj_query m = ((struct telling *)arg)->m;

	m.head = *head;
	obj_query_encode(w, &m);
}

static int
query_reply(const uint8_t *buf, size_t len, void *arg)
{
	struct telling *t = arg;
	struct obj_query_rep rep;
	const int rc = obj_query_rep_decode(buf, len, &rep);

	if (rc == 0 && rep.found && t->m.query_flags != 0)
		t->cut->mark.last = MAX(t->cut->mark.last, rep.dkey);
	return rc;
}

/* Return whether each data member of the group must be asked. Without a parity member, only all
 * data members together know an erasure-coded group. */
static bool
needs_data_members(const struct cut *c, uint32_t number)
{
	struct dtx_group group;

	return c->shape.parity_nr > 0 &&
	       dtx_group_of(c->caller.cont, c->oid, group_at(c, number) * c->shape.group_size,
			    &group) == 0 &&
	       dtx_leader_of(&group, c->oid, NULL, 0, 0) < c->shape.data_nr;
}

static int co_fn
group_tell(void *arg, uint64_t i)
{
	struct telling t = *(struct telling *)arg;
	struct cut *c = t.cut;
	struct own_call call = {.opc = OPC_OBJ_QUERY_KEY,
				.head = {.oid = c->oid, .epoch = DAOS_EPOCH_MAX},
				.group = group_at(c, number_at(c, i)),
				.to_member = needs_data_members(c, number_at(c, i)),
				.encode = query_encode,
				.reply = query_reply,
				.arg = &t};
	int rc;

	if (i == 0) /* the home group takes no proofs */
		t.m.revoke = 0;
	do
		rc = own_call_send(&c->caller, &call);
	while (rc == 0 && call.to_member && ++call.member < c->shape.data_nr);
	/* A group that misses the end waits for the truncation to expire. A damaged array can still
	 * be emptied. */
	return t.m.span.end == 0 || (c->mark.size == 0 && (rc == -DER_DATA_LOSS || rc == -DER_CSUM))
		   ? 0
		   : rc;
}

int co_fn
cut_begin(struct cut *c)
{
	struct telling t = {c,
			    {.query_flags = DAOS_GET_MAX | DAOS_GET_DKEY,
			     .revoke = c->revoke,
			     .punches = true,
			     .span = {c->mark.size, UINT64_MAX},
			     .truncation = c->mark.name}};

	return own_each(group_nr(c), AT_ONCE, group_tell, &t);
}

void co_fn
cut_end(struct cut *c, uint64_t epoch)
{
	struct telling t = {c, {.punches = true, .span.first = epoch, .truncation = c->mark.name}};

	(void)own_each(group_nr(c), AT_ONCE, group_tell, &t);
}

/* --- punching --- */

/* Send a request until it gets a final answer, for up to PATIENCE_MS. A lost group counts as done,
 * because nobody can read what it has. */
static int co_fn
call_repeat(struct cut *c, const struct own_call *call)
{
	struct xs *xs = c->caller.svc->xs;
	uint64_t until_ns = 0, pause_ms = PAUSE_MIN_MS;
	int rc;

	while ((rc = own_call_send(&c->caller, call)) == -DER_AGAIN || rc == -DER_OVERLOAD_RETRY) {
		if (until_ns == 0 || rc == -DER_OVERLOAD_RETRY)
			until_ns = xs_now_ns(xs) + PATIENCE_MS * MS_NS;
		if (xs_now_ns(xs) >= until_ns)
			break;
		co_sleep_ns(pause_ms * MS_NS);
		pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS);
	}
	if (rc == 0)
		c->progress_ns = xs_now_ns(xs);
	return rc == -DER_DATA_LOSS ? 0 : rc;
}

/* Send a change with the request id that the mark gives it. A group refuses a request id for good
 * once it has lacked the space for it, so a second id is tried then. */
static int co_fn
change_send(struct cut *c, struct own_call *call, uint64_t seq)
{
	int rc;

	memcpy(call->head.client, c->mark.client, sizeof(call->head.client));
	if (call->head.seq != 0) /* a part of a trim, which the mark has not counted */
		call->head.client[1] += c->mark.seq;
	else
		call->head.seq = c->mark.seq + seq;
	call->head.low_seq = 1;
	rc = call_repeat(c, call);
	if (rc != -DER_NOSPACE)
		return rc;
	call->head.client[1] += c->spare;
	return call_repeat(c, call);
}

static void
punch_encode(struct codec_wr *w, const struct obj_head *head, void *arg)
{
	const daos_key_t *dkey = arg;
	struct obj_punch m = {.head = *head, .has_dkey = dkey != NULL};

	if (dkey != NULL)
		m.dkey = *dkey;
	obj_punch_encode(w, &m);
}

static int co_fn
punch_send(struct cut *c, daos_obj_id_t oid, uint64_t number, daos_key_t *dkey, uint64_t seq)
{
	return change_send(c,
			   &(struct own_call){.opc = OPC_OBJ_PUNCH,
					      .head.oid = oid,
					      .group = group_at(c, number),
					      .dkey = dkey,
					      .encode = punch_encode,
					      .arg = dkey},
			   seq);
}

static int co_fn
group_empty(void *arg, uint64_t i)
{
	struct cut *c = arg;

	return punch_send(c, c->oid, number_at(c, i), NULL, SEQ_PUNCHES + i);
}

/* The chunks of one group. They follow each other at a distance of shape.group_nr. */
struct chunks {
	struct cut *cut;
	uint64_t first; /* the lowest dkey to remove */
	uint64_t *listed;
	uint32_t listed_nr;
	struct obj_list list;
	bool is_last_page;
};

static int co_fn
chunk_punch(void *arg, uint64_t i)
{
	const struct chunks *g = arg;
	struct cut *c = g->cut;
	uint64_t number = g->listed != NULL ? g->listed[i] : g->first + i * c->shape.group_nr;
	daos_key_t dkey;

	d_iov_set(&dkey, &number, sizeof(number));
	return punch_send(c, c->oid, number - 1, &dkey, SEQ_PUNCHES + c->mark.last - number);
}

static void
list_encode(struct codec_wr *w, const struct obj_head *head, void *arg)
{
	struct chunks *g = arg;

	g->list.head = *head;
	obj_list_encode(w, &g->list);
}

static int
list_reply(const uint8_t *buf, size_t len, void *arg)
{
	struct chunks *g = arg;
	struct obj_scratch scratch;
	struct obj_list_rep rep;
	int rc;

	obj_scratch_init(&scratch);
	rc = obj_list_rep_decode(buf, len, OBJ_LIST_DKEY, &scratch, &rep);
	for (uint32_t i = 0; rc == 0 && i < MIN(rep.nr, LIST_NR); i++) {
		const daos_key_t *key = &rep.keys[i];
		const uint64_t number = key->iov_len == sizeof(number) ? get64(key->iov_buf) : 0;

		if (number >= g->first && number <= g->cut->mark.last)
			g->listed[g->listed_nr++] = number;
	}
	if (rc == 0) {
		memcpy(g->list.anchor, rep.anchor, sizeof(rep.anchor));
		g->is_last_page = rep.eof;
	}
	obj_scratch_fini(&scratch);
	return rc;
}

static int co_fn
listed_punch(struct chunks *g, uint32_t par)
{
	CLEANUP(freep)
	uint64_t *listed = mem_calloc(LIST_NR, sizeof(*listed));
	const struct own_call call = {.opc = OPC_OBJ_LIST,
				      .head = {.oid = g->cut->oid, .epoch = DAOS_EPOCH_MAX},
				      .group = group_at(g->cut, g->first - 1),
				      .encode = list_encode,
				      .reply = list_reply,
				      .arg = g};
	int rc = listed != NULL ? 0 : -DER_AGAIN;

	g->listed = listed;
	g->list = (struct obj_list){
	    .kind = OBJ_LIST_DKEY, .max_nr = LIST_NR, .max_bytes = LIST_NR * sizeof(*listed)};
	while (rc == 0 && !g->is_last_page) {
		g->listed_nr = 0;
		g->is_last_page = true; /* unless a reply says otherwise */
		rc = call_repeat(g->cut, &call);
		if (rc == 0)
			rc = own_each(g->listed_nr, par, chunk_punch, g);
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
group_shorten(void *arg, uint64_t i)
{
	struct cut *c = arg;
	const uint64_t kept = mark_kept(&c->mark), total = c->shape.group_nr;
	const uint64_t skipped = (number_at(c, i) + total - kept % total) % total;
	const uint32_t par = MAX(AT_ONCE / 4 / group_nr(c), 1);
	struct chunks g = {.cut = c, .first = kept + 1 + skipped};
	uint64_t nr;

	if (c->mark.last <= kept || c->mark.last - kept <= skipped)
		return 0;
	nr = (c->mark.last - g.first) / total + 1;
	return nr > BY_NUMBER_MAX ? listed_punch(&g, par) : own_each(nr, par, chunk_punch, &g);
}

static void
trim_encode(struct codec_wr *w, const struct obj_head *head, void *arg)
{
	struct obj_rw m = *(const struct obj_rw *)arg;

	m.head = *head;
	obj_rw_encode(w, &m);
}

/* Punch cells of the last chunk. Cells with too many kept versions for one change are punched in
 * halves. `part` numbers the ranges for their request ids: the whole is part 1, and the halves of
 * part n are 2n and 2n + 1. */
static int co_fn
cells_trim(struct cut *c, daos_recx_t cells, uint64_t part)
{
	const uint64_t half = cells.rx_nr / 2;
	uint64_t number = mark_kept(&c->mark);
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &cells};
	struct obj_rw m = {.iod_nr = 1, .iods = &iod};
	int rc;

	d_iov_set(&m.dkey, &number, sizeof(number));
	d_iov_set(&iod.iod_name, "0", 1);
	rc = change_send(c,
			 &(struct own_call){.opc = OPC_OBJ_UPDATE,
					    .head = {.oid = c->oid, .seq = part - 1},
					    .group = group_at(c, number - 1),
					    .dkey = &m.dkey,
					    .encode = trim_encode,
					    .arg = &m},
			 SEQ_TRIM);
	if (rc != -DER_REC2BIG || half == 0 || 2 * part >= TRIM_PART_NR)
		return rc;
	rc = cells_trim(c, (daos_recx_t){cells.rx_idx + half, cells.rx_nr - half}, 2 * part + 1);
	return rc != 0 ? rc : cells_trim(c, (daos_recx_t){cells.rx_idx, half}, 2 * part);
}

/* Remove the cells of the last chunk behind its new end. -DER_INVAL: a program has stored something
 * else there through the object's interface. */
static int co_fn
chunk_trim(struct cut *c)
{
	const uint64_t keep = c->mark.size % c->mark.chunk_cells;
	const int rc =
	    keep != 0 ? cells_trim(c, (daos_recx_t){keep, c->mark.chunk_cells - keep}, 1) : 0;

	return rc == -DER_INVAL ? 0 : rc;
}

/* Write the array's new last cell if it is missing. The client has written it, but a punch may have
 * removed it before there was a mark. A chunk that no open summary covers has been emptied by then,
 * or will be, and stays so. */
static int co_fn
end_secure(struct cut *c)
{
	uint64_t number = mark_kept(&c->mark);
	const uint32_t group = (number - 1) % c->shape.group_nr;
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
			  .iod_size = 1,
			  .iod_nr = 1,
			  .iod_recxs = &(daos_recx_t){(c->mark.size - 1) % c->mark.chunk_cells, 1}};
	struct obj_rw m = {.iod_nr = 1, .iods = &iod, .inl = (const uint8_t[]){0}, .inl_len = 1};
	int rc;

	if (number == 0 || number > c->mark.last ||
	    daos_obj_id2type(c->oid) != DAOS_OT_ARRAY_BYTE ||
	    (group != 0 && !obj_groups_have(&c->open_set, group, group)))
		return 0;
	d_iov_set(&m.dkey, &number, sizeof(number));
	d_iov_set(&iod.iod_name, "0", 1);
	rc = change_send(c,
			 &(struct own_call){.opc = OPC_OBJ_UPDATE,
					    .head = {.oid = c->oid,
						     .seq = TRIM_PART_NR,
						     .flags = OBJ_COND_PAST_END | OBJ_COND_NEW_END},
					    .group = group_at(c, group),
					    .dkey = &m.dkey,
					    .encode = trim_encode,
					    .arg = &m},
			 SEQ_TRIM);
	/* A full pool must not stop the truncation. */
	return rc == -DER_AGAIN || rc == -DER_STALE ? rc : 0;
}

uint64_t
cut_seq_nr(const struct cut *c)
{
	const struct mark *m = &c->mark;

	return SEQ_PUNCHES + (m->size == 0 ? group_nr(c) : m->last - MIN(m->last, mark_kept(m)));
}

int co_fn
cut_run(struct cut *c)
{
	const bool empties = c->mark.size == 0;
	int rc = own_each(group_nr(c), AT_ONCE, empties ? group_empty : group_shorten, c);

	if (rc == 0)
		rc = chunk_trim(c) ?: end_secure(c);
	if (rc != 0)
		return rc;
	cut_end(c, c->caller.svc->hlc.last);
	if (empties && c->mark.set.prefix != 0)
		rc = punch_send(c, summary_oid(c->oid), 0, NULL, SEQ_SUMMARY);
	return rc != 0 ? rc : punch_send(c, mark_oid(c->oid), 0, NULL, SEQ_MARK);
}
