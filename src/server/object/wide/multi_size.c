/*
 * The sizes of many arrays for one request (proto/object/multi_size.h). Each array passes the
 * checks of a query. One that fails is omitted, and its client then sends a query, which waits or
 * reports the error.
 */
#include "server/object/wide/multi_size.h"

#include <daos_errno.h>

#include "proto/object/multi_size.h"
#include "server/object/wide/wide_internal.h"

constexpr uint32_t READERS_MAX = 8; /* so that reads from a drive overlap */

struct measuring {
	struct obj_svc *svc;
	struct rpc_in *in;
	struct cont_shard *cont;
	struct multi_size m;
	uint32_t next; /* object */
	struct codec_wr results;
};

static void co_fn
array_measure(struct measuring *s, uint32_t idx)
{
	const daos_obj_id_t oid = s->m.oids[idx];
	struct obj_query q = {.head = s->m.head,
			      .query_flags = DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX,
			      .want_dkey_nr = true,
			      .want_summary = daos_obj_id2grp_nr(oid) > 1};
	struct obj_query_rep rep = {};

	q.head.oid = oid;
	q.head.shard = s->m.shards[idx];
	d_iov_set(&q.akey, "0", 1); /* that of an array's data */
	if (!summary_possible(oid) || obj_shard_check(s->svc, s->in, &q.head, s->cont) != 0 ||
	    obj_read_begin(s->svc, s->in, s->cont, &q.head, nullptr, nullptr) != 0 ||
	    obj_query_admitted(s->svc, s->in, s->cont, &q, &rep) != 0)
		return;
	if (rep.found && rep.dkey == 1 && rep.dkey_nr == 1 && rep.set.prefix == 0)
		multi_size_result_encode(&s->results, &(struct multi_size_result){
							  .idx = idx,
							  .bytes = rep.recx.rx_idx + rep.recx.rx_nr,
							  .max_epoch = rep.max_epoch});
}

static int co_fn
reader_run(void *arg)
{
	struct measuring *s = arg;

	while (s->next < s->m.nr)
		array_measure(s, s->next++);
	return 0;
}

static int co_fn
multi_size_serve(struct measuring *s)
{
	int rc = obj_begin_cont(s->svc, s->in, &s->m.head, CAP_READ, &s->cont);
	struct co_group g;

	if (rc != 0)
		return rc;
	if (s->m.head.epoch == OBJ_EPOCH_NOW)
		return -DER_INVAL;
	co_group_init(&g);
	for (uint32_t i = 1; i < READERS_MAX && i < s->m.nr; i++)
		(void)co_group_spawn(&g, reader_run, s);
	(void)reader_run(s);
	(void)co_group_join(&g);
	return 0;
}

void co_fn
obj_multi_size_handle(struct rpc_in *in, void *arg)
{
	struct measuring s = {.svc = arg, .in = in};
	uint8_t buf[MULTI_SIZE_MAX * MULTI_SIZE_RESULT_BYTES];
	int rc = multi_size_decode(in->body, in->body_len, &s.m);

	codec_wr_init_fixed(&s.results, buf, sizeof(buf));
	if (rc == 0)
		rc = multi_size_serve(&s);
	obj_finish(s.svc, in, s.cont, rc, &s.results);
}
