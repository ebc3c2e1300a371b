/*
 * daos_pipeline_run().
 *
 * A call goes on until the caller's rows are full or the group ends. With aggregations it goes to
 * the end of its anchor, because an average cannot be continued from what a call returns.
 *
 * The engines evaluate the filters where they can. Otherwise the client lists the dkeys, fetches
 * their values and evaluates the same filters itself. Both ways use the anchor of a listing.
 */
#define LOG_FACILITY "object"

#include <string.h>
#include <sys/param.h>

#include <daos.h>
#include <daos_task.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/event/event.h"
#include "client/object/obj_alias.h"
#include "client/object/obj_internal.h"
#include "client/pipeline/pipeline.h"
#include "client/tx/tx_rw.h"
#include "proto/opcodes.h"
#include "proto/pipeline/pipeline_proto.h"

enum {
	REQUEST_SPARE = 8 * 1024, /* of a request, for all but its filters and akeys */
	LOCAL_BYTES = 8 << 20,    /* of the values that the client fetches at a time */
	LOCAL_KEY_BYTES = 64 * 1024,
};

struct run {
	struct obj_rpc rpc;
	const daos_pipeline_run_t *args;
	struct compiled compiled;
	struct aliases aliases;
	daos_iod_t *iods; /* with aliases for long akeys */
	uint32_t iod_nr;
	uint64_t row_bytes; /* of all iods */
	daos_anchor_t anchor;
	bool group_ended;
	bool want_set;
	struct obj_groups set; /* the groups in use; unknown while its prefix is 0 */
	uint32_t row_nr, row_max;
	uint64_t scanned_nr;
	struct filter_totals totals;
};

/* --- the caller's memory --- */

static void
sgl_empty(d_sg_list_t *sgl)
{
	for (uint32_t i = 0; sgl != NULL && i < sgl->sg_nr; i++)
		sgl->sg_iovs[i].iov_len = 0;
	if (sgl != NULL)
		sgl->sg_nr_out = 0;
}

/* Append a value to the caller's list. As in DAOS, a value is never split: one that does not fit
 * begins the next buffer. */
static int
sgl_append(d_sg_list_t *sgl, const void *bytes, size_t len)
{
	d_iov_t *iov;

	if (sgl == NULL || len == 0)
		return 0;
	iov = sgl->sg_nr_out > 0 ? &sgl->sg_iovs[sgl->sg_nr_out - 1] : NULL;
	if (sgl->sg_nr_out == 0 || len > iov->iov_buf_len - iov->iov_len) {
		if (sgl->sg_nr_out == sgl->sg_nr || len > sgl->sg_iovs[sgl->sg_nr_out].iov_buf_len)
			return -DER_REC2BIG;
		iov = &sgl->sg_iovs[sgl->sg_nr_out++];
	}
	memcpy((uint8_t *)iov->iov_buf + iov->iov_len, bytes, len);
	iov->iov_len += len;
	return 0;
}

static int
row_return(struct run *r, const daos_key_t *dkey, const struct filter_field *fields)
{
	const daos_pipeline_run_t *a = r->args;
	int rc = sgl_append(a->sgl_keys, dkey->iov_buf, dkey->iov_len);

	if (a->kds != NULL)
		a->kds[r->row_nr] = (daos_key_desc_t){.kd_key_len = dkey->iov_len};
	for (uint32_t i = 0; rc == 0 && i < r->iod_nr; i++) {
		rc = sgl_append(a->sgl_recx, fields[i].data, fields[i].len);
		if (a->recx_size != NULL)
			a->recx_size[(size_t)r->row_nr * r->iod_nr + i] = fields[i].rec_size;
	}
	r->row_nr++;
	return rc;
}

/* --- on the engines --- */

static int
remote_build(struct obj_rpc *rpc, const struct obj_head *head, struct codec_wr *w)
{
	struct run *r = container_of(rpc, struct run, rpc);
	struct pipeline_req m = {
	    .head = *head,
	    .want_set = r->want_set,
	    .max_nr = r->row_max - r->row_nr,
	    .alias_mark = alias_mark(),
	    .iod_nr = r->iod_nr,
	    .iods = r->iods,
	};

	memcpy(m.anchor, r->anchor.da_buf, sizeof(m.anchor));
	d_iov_set(&m.filters, r->compiled.bytes.base, r->compiled.bytes.len);
	pipeline_req_encode(w, &m);
	return 0;
}

static int
remote_rows(struct run *r, const struct pipeline_rep *rep)
{
	struct filter_field fields[PIPELINE_IOD_MAX];
	struct codec_rd rd;
	daos_key_t dkey;
	int rc = 0;

	codec_rd_init(&rd, rep->rows.iov_buf, rep->rows.iov_len);
	for (uint32_t i = 0; rc == 0 && i < rep->row_nr; i++) {
		pipeline_row_decode(&rd, r->iod_nr, &dkey, fields);
		rc = rd.err != 0 ? rd.err : row_return(r, &dkey, fields);
	}
	return rc != 0 ? rc : codec_rd_end(&rd);
}

static int
remote_reply(struct obj_rpc *rpc, int status, const uint8_t *buf, size_t len)
{
	struct run *r = container_of(rpc, struct run, rpc);
	struct pipeline_rep rep;
	int rc;

	if (status != 0) {
		r->group_ended = status == -DER_NONEXIST; /* nothing is in this shard */
		return r->group_ended ? 0 : status;
	}
	rc = pipeline_rep_decode(buf, len, &rep);
	if (rc == 0 &&
	    (rep.row_nr > r->row_max - r->row_nr || rep.aggr_nr != r->compiled.filters.aggr_nr))
		rc = -DER_PROTO;
	if (rc == 0 && r->want_set)
		rc = obj_groups_take(rpc->obj, &rep.set, &r->set);
	if (rc == 0)
		rc = remote_rows(r, &rep);
	if (rc != 0)
		return rc;
	filter_totals_merge(&r->compiled.filters, &r->totals, &rep.totals);
	r->scanned_nr += rep.scanned_nr;
	r->group_ended = rep.eof;
	r->anchor.da_type = DAOS_ANCHOR_TYPE_KEY;
	memcpy(r->anchor.da_buf, rep.anchor, sizeof(rep.anchor));
	return 0;
}

/* Move the anchor to the next group that was ever used, or to its end. */
static int co_fn
group_next(struct run *r, uint32_t end)
{
	uint32_t next = (uint32_t)r->anchor.da_shard + 1;
	uint64_t seen;

	if (r->set.prefix == 0 && next < end) {
		int rc = obj_groups_get(r->aliases.op, r->aliases.obj, &r->set, &seen);

		if (rc != 0)
			return rc;
	}
	memset(r->anchor.da_buf, 0, OBJ_ANCHOR_BYTES);
	r->anchor.da_type = DAOS_ANCHOR_TYPE_KEY;
	if (obj_groups_next(&r->set, next, &next) && next < end)
		r->anchor.da_shard = (uint16_t)next;
	else
		r->anchor.da_type = DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

/* Send one request to the anchor's group. Returns -DER_NOSYS if the client has to evaluate the
 * filters itself. */
static int co_fn
remote_step(struct run *r)
{
	struct obj *obj = r->aliases.obj;
	uint32_t group, end;
	int rc;

	obj_anchor_range(obj, &r->anchor, &group, &end);
	if (group >= end)
		return -DER_INVAL;
	r->want_set = group == 0 && end > 1 && !obj_has_summary(obj);
	r->rpc = (struct obj_rpc){
	    .op = r->aliases.op,
	    .obj = obj,
	    .group = obj_group_at(obj, group),
	    .opc = OPC_OBJ_PIPELINE,
	    .build = remote_build,
	    .reply = remote_reply,
	};
	rc = obj_rpc_run(&r->rpc);
	return rc == 0 && r->group_ended ? group_next(r, end) : rc;
}

static bool
remote_possible(const struct run *r)
{
	const struct obj *obj = r->aliases.obj;
	uint64_t bytes = REQUEST_SPARE + r->compiled.bytes.len;

	for (uint32_t i = 0; i < r->iod_nr; i++)
		bytes += r->iods[i].iod_name.iov_len;
	return !obj_is_ec(obj) && tx_rw_of(r->aliases.op) == NULL && bytes <= RPC_INLINE_MAX &&
	       pipeline_row_bytes(r->iods, r->iod_nr) != UINT64_MAX;
}

/* --- on the client --- */

struct local_row {
	daos_key_t dkey;
	bool absent;
	struct filter_field *fields; /* one allocation, with all that the fetch needs */
};

struct local {
	struct run *r;
	uint64_t flags; /* of the fetches */
	uint32_t nr;
	struct local_row rows[OBJ_PAR_MAX];
};

static int co_fn
local_fetch(void *arg, uint32_t n)
{
	struct local *l = arg;
	struct run *r = l->r;
	struct local_row *row = &l->rows[n];
	daos_key_t *dkey = &row->dkey;
	struct iovec iov = {.iov_len = r->row_bytes};
	struct obj_io io = {
	    .flags = l->flags, .iod_nr = r->iod_nr, .iov = &iov, .iov_nr = 1, .keeps_holes = true};
	const uint8_t *data;
	int rc;

	row->fields = mem_calloc(
	    1, r->iod_nr * (sizeof(*row->fields) + sizeof(*io.iods) + sizeof(*io.sizes)) +
		   r->row_bytes);
	rc = row->fields == NULL ? -DER_NOMEM : alias_pair(&r->aliases, &dkey, NULL);
	if (rc != 0)
		return rc;
	io.dkey = dkey;
	io.iods = memcpy(row->fields + r->iod_nr, r->iods, r->iod_nr * sizeof(*io.iods));
	io.sizes = (uint64_t *)(io.iods + r->iod_nr);
	data = iov.iov_base = io.sizes + r->iod_nr;
	for (uint32_t i = 0; i < r->iod_nr; i++)
		(void)obj_iod_bytes(&r->iods[i], &io.sizes[i]);
	rc = obj_fetch(r->aliases.op, r->aliases.obj, &io);
	row->absent = rc == -DER_NONEXIST;
	for (uint32_t i = 0; rc == 0 && i < r->iod_nr; data += io.sizes[i++]) {
		row->fields[i] =
		    (struct filter_field){.data = data, .rec_size = io.iods[i].iod_size};
		rc = io.iods[i].iod_size > r->iods[i].iod_size
			 ? -DER_REC2BIG
			 : obj_iod_bytes(&io.iods[i], &row->fields[i].len);
	}
	return row->absent ? 0 : rc;
}

static int
local_examine(struct run *r, const struct local_row *fetched)
{
	struct filter_row row = {
	    .dkey = fetched->dkey, .iod_nr = r->iod_nr, .iods = r->iods, .fields = fetched->fields};
	int rc = fetched->absent ? 0 : filters_test(&r->compiled.filters, &row);

	if (rc <= 0)
		return rc;
	rc = filter_totals_add(&r->compiled.filters, &r->totals, &row);
	return rc != 0 || r->row_nr == r->row_max ? rc : row_return(r, &row.dkey, row.fields);
}

static int co_fn
local_run(struct local *l)
{
	int rc = l->r->iod_nr > 0 && l->nr > 0 ? op_for_each(l->nr, l->nr, local_fetch, l) : 0;

	for (uint32_t i = 0; i < l->nr; i++) {
		if (rc == 0)
			rc = local_examine(l->r, &l->rows[i]);
		free(l->rows[i].fields);
	}
	return rc;
}

static int co_fn
local_step(struct run *r)
{
	CLEANUP(freep)
	uint8_t *keys = NULL;
	daos_key_desc_t kds[OBJ_PAR_MAX] = {{.kd_key_len = LOCAL_KEY_BYTES}};
	struct local l = {.r = r};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	size_t off = 0;
	int rc;

	do {
		free(keys);
		keys = mem_alloc(kds[0].kd_key_len);
		if (keys == NULL)
			return -DER_NOMEM;
		d_iov_set(&iov, keys, kds[0].kd_key_len);
		l.nr = MIN(OBJ_PAR_MAX, LOCAL_BYTES / (r->row_bytes + 1) + 1);
		if (r->compiled.filters.aggr_nr == 0)
			l.nr = MIN(l.nr, r->row_max - r->row_nr);
		rc = obj_list_full_keys(r->aliases.op, r->aliases.obj, NULL, &l.nr, kds, &sgl,
					&r->anchor);
	} while (rc == -DER_KEY2BIG);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < l.nr; off += kds[i++].kd_key_len)
		d_iov_set(&l.rows[i].dkey, keys + off, kds[i].kd_key_len);
	r->scanned_nr += l.nr;
	return local_run(&l);
}

/* --- the call --- */

static int co_fn
run_steps(struct run *r)
{
	bool remote = remote_possible(r), aggregates = r->compiled.filters.aggr_nr > 0;
	int rc = 0;

	if (r->args->dkey != NULL) {
		r->anchor.da_type = DAOS_ANCHOR_TYPE_EOF;
		return local_run(&(struct local){.r = r,
						 .flags = r->args->flags | DAOS_COND_DKEY_FETCH,
						 .nr = 1,
						 .rows[0].dkey = *r->args->dkey});
	}
	while (rc == 0 && !daos_anchor_is_eof(&r->anchor) &&
	       (aggregates || (r->row_nr < r->row_max && !r->group_ended))) {
		rc = remote ? remote_step(r) : -DER_NOSYS;
		remote = rc != -DER_NOSYS;
		if (!remote)
			rc = local_step(r);
	}
	return rc;
}

static int
iod_check(const struct obj *obj, const daos_iod_t *iod, uint64_t *row_bytes)
{
	uint64_t bytes;

	if (iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_nr > 0 && iod->iod_recxs == NULL
					    : iod->iod_type != DAOS_IOD_SINGLE)
		return -DER_INVAL;
	for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++)
		if (iod->iod_recxs[i].rx_nr == 0 ||
		    iod->iod_recxs[i].rx_nr > UINT64_MAX - iod->iod_recxs[i].rx_idx)
			return -DER_INVAL;
	if (obj_iod_bytes(iod, &bytes) != 0 || bytes > OBJ_IO_BYTES_MAX - *row_bytes)
		return -DER_INVAL;
	*row_bytes += bytes;
	return obj_check_akey(obj, &iod->iod_name);
}

static int
totals_check(const d_sg_list_t *sgl, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++)
		if (sgl == NULL || i >= sgl->sg_nr || sgl->sg_iovs[i].iov_buf == NULL ||
		    sgl->sg_iovs[i].iov_buf_len < sizeof(double))
			return -DER_INVAL;
	return 0;
}

static int co_fn
run_prepare(struct run *r)
{
	const daos_pipeline_run_t *a = r->args;
	const struct obj *obj = r->aliases.obj;
	int rc = tx_join(r->aliases.op, obj->cont, a->th, false);

	if (rc == 0 && a->dkey != NULL)
		rc = obj_check_dkey(obj, a->dkey);
	for (uint32_t i = 0; rc == 0 && i < r->iod_nr; i++)
		rc = iod_check(obj, &r->iods[i], &r->row_bytes);
	if (rc == 0)
		rc = pipeline_compile(a->pipeline, r->iods, r->iod_nr, &r->compiled);
	if (r->compiled.filters.why != NULL && (rc == -DER_INVAL || rc == -DER_NOSYS))
		log_err("pipeline refused, because %s: " ERR_F, r->compiled.filters.why, ERR_P(rc));
	if (rc == 0 && a->pipeline->version != 1)
		rc = -DER_MISMATCH;
	if (rc == 0)
		rc = totals_check(a->sgl_agg, r->compiled.filters.aggr_nr);
	if (rc != 0)
		return rc;
	r->row_max = r->compiled.filters.aggr_nr > 0 ? MIN(*a->nr_kds, 1) : *a->nr_kds;
	filter_totals_init(&r->compiled.filters, &r->totals);
	sgl_empty(a->sgl_keys);
	sgl_empty(a->sgl_recx);
	return alias_iods(&r->aliases, &r->iods, r->iod_nr);
}

/* Give the results to the caller. The statistics are those of all calls since the anchor was at its
 * start. */
static void
run_finish(struct run *r)
{
	const daos_pipeline_run_t *a = r->args;
	bool first = a->dkey != NULL || a->anchor->da_type == DAOS_ANCHOR_TYPE_ZERO;

	*a->nr_kds = r->row_nr;
	if (!first && daos_anchor_is_eof(a->anchor))
		return;
	filter_totals_end(&r->compiled.filters, &r->totals);
	for (uint32_t i = 0; i < r->compiled.filters.aggr_nr; i++) {
		memcpy(a->sgl_agg->sg_iovs[i].iov_buf, &r->totals.v[i], sizeof(double));
		a->sgl_agg->sg_iovs[i].iov_len = sizeof(double);
		a->sgl_agg->sg_nr_out = i + 1;
	}
	if (a->stats != NULL && first)
		*a->stats = (daos_pipeline_stats_t){.nr_akeys = a->dkey != NULL ? r->iod_nr : 0};
	if (a->stats != NULL)
		a->stats->nr_dkeys += r->scanned_nr;
	if (a->anchor != NULL)
		*a->anchor = r->anchor;
}

static int co_fn
run_op(struct op *op, void *arg)
{
	const daos_pipeline_run_t *a = arg;
	OBJ_PIN(obj, op->ctx->client, a->oh);
	struct run r = {
	    .args = a,
	    .aliases = {.op = op, .obj = obj},
	    .iods = a->iods,
	    .iod_nr = *a->nr_iods,
	};
	int rc;

	if (r.aliases.obj == NULL)
		return -DER_NO_HDL;
	if (a->anchor != NULL)
		r.anchor = *a->anchor;
	rc = run_prepare(&r);
	if (rc == 0)
		rc = run_steps(&r);
	if (rc == 0)
		run_finish(&r);
	aliases_fini(&r.aliases);
	compiled_fini(&r.compiled);
	return rc;
}

int
daos_pipeline_run(daos_handle_t coh, daos_handle_t oh, daos_pipeline_t *pipeline, daos_handle_t th,
		  uint64_t flags, daos_key_t *dkey, uint32_t *nr_iods, daos_iod_t *iods,
		  daos_anchor_t *anchor, uint32_t *nr_kds, daos_key_desc_t *kds,
		  d_sg_list_t *sgl_keys, d_sg_list_t *sgl_recx, daos_size_t *recx_size,
		  d_sg_list_t *sgl_agg, daos_pipeline_stats_t *stats, daos_event_t *ev)
{
	daos_pipeline_run_t args = {
	    .oh = oh,
	    .th = th,
	    .pipeline = pipeline,
	    .flags = flags,
	    .dkey = dkey,
	    .nr_iods = nr_iods,
	    .iods = iods,
	    .anchor = anchor,
	    .nr_kds = nr_kds,
	    .kds = kds,
	    .sgl_keys = sgl_keys,
	    .sgl_recx = sgl_recx,
	    .recx_size = recx_size,
	    .sgl_agg = sgl_agg,
	    .stats = stats,
	};

	if (pipeline == NULL || nr_iods == NULL || nr_kds == NULL || *nr_iods > OBJ_IOD_MAX ||
	    (*nr_iods > 0 && iods == NULL) || (anchor == NULL && dkey == NULL))
		return -DER_INVAL;
	return op_run(ev, run_op, &args, sizeof(args));
}
