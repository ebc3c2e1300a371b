/*
 * Serves OPC_OBJ_PIPELINE. It lists dkeys, fetches their values, and returns those that meet the
 * filters.
 *
 * The handler takes the dkeys in batches from the ordinary listing. A batch is so small that the
 * reply has room even if all of it matches, because an anchor cannot step back. Other requests run
 * between two batches, and within one whose filters are costly.
 *
 * Where the values are the first bytes of one array, as in a directory, the listing itself leaves
 * out the dkeys that do not match. That saves their fetches.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/mem.h"
#include "proto/pipeline/pipeline_proto.h"
#include "server/object/directory/directory.h"
#include "server/object/obj_list.h"
#include "store/vos/io/vos_peek.h"

enum {
	BATCH_MAX = 64,     /* dkeys */
	DROPPED_MAX = 128,  /* dkeys that the listing of a batch leaves out */
	SCANNED_MAX = 4096, /* dkeys of one request */
	/* After so many steps of the filters, no further batch begins. */
	STEPS_MAX = 4 << 20,
	STEPS_OF_TURN = 32 << 10, /* steps of the filters between two yields */
	ROOM_MIN = 4 * 1024,      /* with less room in the reply no further batch begins */
};

struct scan {
	struct obj_svc *svc;
	const struct rpc_in *in;
	struct cont_shard *cont;
	struct vos_cont *vos;
	struct pipeline_req m;
	struct filters filters;
	struct filter_row row;
	uint64_t yielded_at; /* row.steps at the last yield */
	struct pipeline_rep rep;
	struct codec_wr rows;
	struct obj_read_order order;
	struct filter_field fields[PIPELINE_IOD_MAX];
	struct pipeline_iods iods;
	uint8_t values[PIPELINE_ROW_MAX];
	uint8_t rows_buf[PIPELINE_ROWS_BYTES];
};

static int
fields_copy(struct scan *s, const struct vos_fetch *f)
{
	uint8_t *to = s->values;

	for (uint32_t i = 0; i < s->m.iod_nr; i++) {
		struct filter_field *field = &s->fields[i];
		daos_iod_t found = s->m.iods[i];
		uint64_t off = 0;
		uint32_t nr;
		const struct iovec *iov = vos_fetch_iov(f, i, &nr);

		*field = (struct filter_field){.data = to, .rec_size = vos_fetch_size(f, i)};
		if (field->rec_size > found.iod_size)
			return -DER_REC2BIG;
		found.iod_size = field->rec_size;
		(void)obj_iod_bytes(&found, &field->len); /* no more than the decoder has allowed */
		for (uint32_t n = 0; n < nr && off < field->len; n++) {
			size_t len = MIN(iov[n].iov_len, field->len - off);

			if (iov[n].iov_base != NULL)
				memcpy(to + off, iov[n].iov_base, len);
			else
				memset(to + off, 0, len);
			off += len;
		}
		memset(to + off, 0, field->len - off);
		to += field->len;
	}
	return 0;
}

static int co_fn
fields_fetch(struct scan *s)
{
	struct vos_io io = {
	    .oid = obj_oid(&s->m.head),
	    .epoch = s->m.head.epoch != 0 ? s->m.head.epoch : UINT64_MAX,
	    .dkey = &s->row.dkey,
	    .iods = s->m.iods,
	    .iod_nr = s->m.iod_nr,
	    .order = obj_read_order(&s->order, s->in, &s->m.head),
	};
	struct vos_fetch *f;
	int rc;

	if (io.iod_nr == 0)
		return 0;
	do {
		rc = vos_fetch_begin(s->vos, &io, 0, &f);
	} while (obj_read_again(s->svc, s->cont, &s->order, &rc));
	if (rc != 0)
		return rc;
	rc = fields_copy(s, f);
	vos_fetch_end(f);
	return rc;
}

static bool
may_be_alias(const struct scan *s, const void *key, size_t len)
{
	const d_iov_t *mark = &s->m.alias_mark;

	return mark->iov_len > 0 && len > mark->iov_len &&
	       memmem(key, len, mark->iov_buf, mark->iov_len) != NULL;
}

static int co_fn
row_examine(struct scan *s, const daos_key_t *dkey)
{
	bool fetch_first = s->filters.tests_values;
	int rc;

	if (may_be_alias(s, dkey->iov_buf, dkey->iov_len))
		return -DER_NOSYS;
	s->row.dkey = *dkey;
	s->rep.scanned_nr++;
	rc = fetch_first ? fields_fetch(s) : 0;
	if (rc == 0)
		rc = filters_test(&s->filters, &s->row);
	if (rc <= 0)
		return rc;
	rc = fetch_first ? 0 : fields_fetch(s);
	if (rc == 0)
		rc = filter_totals_add(&s->filters, &s->rep.totals, &s->row);
	if (rc != 0 || s->rep.row_nr == s->m.max_nr)
		return rc;
	pipeline_row_encode(&s->rows, &s->row);
	s->rep.row_nr++;
	return codec_wr_err(&s->rows);
}

static void co_fn
scan_yield(struct scan *s)
{
	s->yielded_at = s->row.steps;
	co_yield();
}

/* Set the limits of the next batch's listing. Half of the reply's free space is for the keys, and
 * half for the values. Returns false if no row would fit. */
static bool
batch_plan(const struct scan *s, struct obj_list *list)
{
	uint64_t row_bytes = pipeline_row_bytes(s->m.iods, s->m.iod_nr) + PIPELINE_KEY_HEAD +
			     (uint64_t)s->m.iod_nr * PIPELINE_FIELD_HEAD;
	uint32_t wanted = s->m.max_nr - s->rep.row_nr;
	uint32_t room = (uint32_t)(sizeof(s->rows_buf) - s->rows.len);

	list->max_bytes = room / 2;
	list->max_nr = MIN(BATCH_MAX, room / 2 / row_bytes);
	if (s->filters.aggr_nr == 0)
		list->max_nr = MIN(list->max_nr, wanted);
	return list->max_nr > 0 && room >= ROOM_MIN;
}

struct sieve {
	struct scan *s;
	struct list_out *out;
	uint32_t dropped_nr;
	uint64_t steps_end;
};

/* Leave a dkey out of the listing if its first bytes fail the filters. Whatever is in doubt stays
 * in the listing, and is examined again after its fetch. */
static int
sieve_entry(const struct vos_entry *e, const uint8_t *data, void *arg)
{
	struct sieve *v = arg;
	struct scan *s = v->s;

	if (v->dropped_nr == DROPPED_MAX || s->row.steps > v->steps_end)
		return 1;
	if (data == NULL || may_be_alias(s, e->key, e->key_len))
		return list_out_add(e, v->out);
	d_iov_set(&s->row.dkey, (void *)e->key, e->key_len);
	s->fields[0] = (struct filter_field){data, s->m.iods[0].iod_recxs[0].rx_nr, 1};
	if (filters_test(&s->filters, &s->row) != 0)
		return list_out_add(e, v->out);
	v->dropped_nr++;
	return 0;
}

static bool
sieve_possible(const struct scan *s)
{
	const daos_iod_t *iod = s->m.iods;

	return s->filters.cond_nr > 0 && s->vos != NULL && !obj_read_fixed(&s->m.head) &&
	       s->m.iod_nr == 1 && iod->iod_type == DAOS_IOD_ARRAY && iod->iod_size == 1 &&
	       iod->iod_nr == 1 && iod->iod_recxs[0].rx_idx == 0;
}

/* List dkeys as obj_list_here() does, but leave out those that sieve_entry() rejects. */
static int co_fn
sieve_run(struct scan *s, const struct obj_list *m, struct list_out *out)
{
	struct sieve v = {.s = s, .out = out};
	struct vos_list list = obj_list_of(m);
	struct vos_anchor anchor;
	int rc;

	list.akey = &s->m.iods[0].iod_name;
	list.order = obj_read_order(&s->order, s->in, &m->head);
	do {
		memcpy(&anchor, m->anchor, sizeof(anchor));
		list_out_fini(out);
		list_out_init(out, m);
		v.dropped_nr = 0;
		v.steps_end = s->row.steps + STEPS_OF_TURN;
		rc = vos_peek(s->vos, &list, s->m.iods[0].iod_recxs[0].rx_nr, &anchor, sieve_entry,
			      &v);
	} while (obj_read_again(s->svc, s->cont, &s->order, &rc));
	list_out_end(out, &anchor);
	s->rep.scanned_nr += v.dropped_nr;
	return rc;
}

/* List and examine one batch of dkeys. *ret_more: the listing has not ended, and its next key fits
 * too. */
static int co_fn
batch_run(struct scan *s, struct obj_list *list, bool *ret_more)
{
	struct list_out out;
	int rc;

	memcpy(list->anchor, s->rep.anchor, sizeof(list->anchor));
	list_out_init(&out, list);
	rc = sieve_possible(s) ? sieve_run(s, list, &out)
			       : obj_list_here(s->svc, s->in, s->cont, list, NULL, &out);
	if (rc == 0)
		rc = cont_vos(s->cont, false, &s->vos);
	for (uint32_t i = 0; rc == 0 && i < out.rep.nr; i++) {
		rc = row_examine(s, &out.rep.keys[i]);
		if (s->row.steps - s->yielded_at > STEPS_OF_TURN)
			scan_yield(s);
	}
	memcpy(s->rep.anchor, out.rep.anchor, sizeof(s->rep.anchor));
	s->rep.eof = out.rep.eof;
	*ret_more = !out.rep.eof && out.rep.key2big == 0;
	list_out_fini(&out);
	return rc;
}

static int co_fn
scan_run(struct scan *s)
{
	struct obj_list list = {.head = s->m.head, .kind = OBJ_LIST_DKEY};
	bool more = true;
	int rc = cont_vos(s->cont, false, &s->vos);

	s->row = (struct filter_row){.iod_nr = s->m.iod_nr, .iods = s->m.iods, .fields = s->fields};
	s->rep = (struct pipeline_rep){.aggr_nr = s->filters.aggr_nr};
	memcpy(s->rep.anchor, s->m.anchor, sizeof(s->rep.anchor));
	filter_totals_init(&s->filters, &s->rep.totals);
	codec_wr_init_fixed(&s->rows, s->rows_buf, sizeof(s->rows_buf));
	while (rc == 0 && more && s->rep.scanned_nr < SCANNED_MAX && s->row.steps < STEPS_MAX &&
	       batch_plan(s, &list)) {
		if (s->rep.scanned_nr > 0)
			scan_yield(s);
		rc = batch_run(s, &list, &more);
	}
	if (rc == 0 && s->m.want_set && s->vos != NULL)
		rc = obj_groups_read(s->vos, &s->m.head, &s->rep.set);
	if (rc == 0)
		rc = obj_dir_read_check(s->svc, s->in, s->cont, &s->m.head);
	d_iov_set(&s->rep.rows, s->rows_buf, s->rows.len);
	return rc;
}

static int co_fn
scan_serve(struct scan *s, struct rpc_in *in)
{
	int rc = pipeline_req_decode(in->body, in->body_len, &s->iods, &s->m);

	if (rc == 0)
		rc = obj_begin(s->svc, in, &s->m.head, CAP_READ, &s->cont);
	if (rc == 0)
		rc = filters_decode(s->m.filters.iov_buf, s->m.filters.iov_len, &s->filters);
	if (rc != 0)
		return rc;
	if (obj_is_ec(s->m.head.oid))
		return -DER_NOSYS;
	if (s->m.anchor[0] > 2 || s->m.anchor[1] > OBJ_ANCHOR_BYTES - 2)
		return -DER_INVAL;
	rc = obj_read_begin(s->svc, in, s->cont, &s->m.head, NULL, NULL);
	return rc != 0 ? rc : obj_read_damaged(s->svc, s->cont, &s->m.head, scan_run(s));
}

void
obj_pipeline_handle(struct rpc_in *in, void *arg)
{
	struct scan *s = mem_alloc(sizeof(*s));
	struct codec_wr wr;
	int rc;

	if (s == NULL) {
		obj_reply(arg, in, NULL, -DER_NOMEM, NULL, 0);
		return;
	}
	memset(s, 0, offsetof(struct scan, order));
	s->svc = arg;
	s->in = in;
	codec_wr_init(&wr, RPC_INLINE_MAX);
	rc = scan_serve(s, in);
	if (rc == 0) {
		pipeline_rep_encode(&wr, &s->rep);
		rc = codec_wr_err(&wr);
	}
	obj_finish(s->svc, in, s->cont, rc, &wr);
	codec_wr_fini(&wr);
	filters_fini(&s->filters);
	free(s);
}
