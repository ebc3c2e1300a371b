/*
 * Reading many objects for one request (proto/object/multi_get.h). Each object passes the checks of
 * a fetch. One that fails is omitted, and its client then sends a fetch, which waits or reports the
 * error.
 */
#include "server/object/obj_multi_get.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "proto/deleg_defs.h"
#include "proto/object/multi_get.h"
#include "server/object/obj_list.h"

enum { READERS_MAX = 8 }; /* so that reads from a drive overlap */

struct multi_read {
	struct obj_svc *svc;
	struct rpc_in *in;
	struct cont_shard *cont;
	struct multi_get m;
	uint32_t next;  /* the index of the next object to read */
	uint64_t spare; /* bytes of the bulk that are left for second arrays */
	struct codec_wr results;
};

static int co_fn
object_read(struct multi_read *r, struct multi_result *result)
{
	const struct multi_get *m = &r->m;
	struct obj_head head = m->head;
	struct vos_cont *vos = NULL;
	int rc;

	head.oid = m->oids[result->idx];
	head.shard = m->shards[result->idx];
	/* A directory would need its delegations recalled, and its layout checked. */
	if (obj_is_ec(head.oid) || deleg_possible(head.oid))
		return -DER_NOSYS;
	rc = obj_shard_check(r->svc, r->in, &head, r->cont);
	if (rc == 0)
		rc = obj_read_begin(r->svc, r->in, r->cont, &head, &m->dkey, NULL);
	if (rc == 0)
		rc = cont_vos(r->cont, obj_read_fixed(&head), &vos);
	if (rc != 0 || vos == NULL)
		return rc;
	return obj_arrays_read(r->svc, r->in, r->cont, vos, &head, &m->dkey, m->akeys,
			       result->arrays, m->lens[1] > 0 ? 2 : 1);
}

static int co_fn
reader_run(void *arg)
{
	struct multi_read *r = arg;
	const uint32_t *lens = r->m.lens;
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(lens[0] + lens[1]);

	while (buf != NULL && r->next < r->m.nr) {
		struct multi_result result = {.idx = r->next++,
					      .arrays = {{buf, lens[0]}, {buf + lens[0], lens[1]}}};

		if (object_read(r, &result) != 0)
			continue;
		if (result.arrays[1].iov_len > r->spare)
			result.arrays[1].iov_len = 0;
		r->spare -= result.arrays[1].iov_len;
		multi_result_encode(&r->results, &result);
	}
	return 0;
}

static int co_fn
results_push(struct multi_read *r, const struct rpc_bulk_desc *bulk, struct codec_wr *reply)
{
	struct codec_wr *results = &r->results;
	struct co_group g;
	int rc;

	co_group_init(&g);
	for (uint32_t i = 1; i < READERS_MAX && i < r->m.nr; i++)
		(void)co_group_spawn(&g, reader_run, r);
	(void)reader_run(r);
	(void)co_group_join(&g);
	rc = codec_wr_err(results);
	if (rc != 0 || results->len == 0)
		return rc != 0 ? rc : -DER_NONEXIST;
	codec_wr_u32(reply, (uint32_t)results->len);
	codec_wr_u32(reply, crc32c(0, results->base, results->len));
	obj_count_bytes(r->in, r->cont, results->len);
	return rpc_bulk_push(r->in, bulk, 0, &(struct iovec){results->base, results->len}, 1,
			     r->in->deadline_ns);
}

static int co_fn
multi_get_serve(struct multi_read *r, struct codec_wr *reply)
{
	const struct multi_get *m = &r->m;
	const struct rpc_bulk_desc bulk = {m->bulk, m->bulk_len};
	const uint64_t room = rpc_bulk_desc_size(&bulk);
	const uint64_t needed = (uint64_t)m->nr * (m->lens[0] + MULTI_GET_OVERHEAD);
	uint64_t taken;
	int rc;

	obj_share(r->in)->bytes = room < MULTI_GET_BYTES_MAX ? room : MULTI_GET_BYTES_MAX;
	rc = obj_begin_cont(r->svc, r->in, &m->head, CAP_READ, &r->cont);
	if (rc == 0 &&
	    (m->head.epoch == OBJ_EPOCH_NOW || room < needed || room > MULTI_GET_BYTES_MAX))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = obj_queue_wait(r->svc, r->in, &r->svc->bufs, room, &taken);
	if (rc != 0)
		return rc;
	r->spare = room - needed;
	codec_wr_init(&r->results, room);
	rc = results_push(r, &bulk, reply);
	codec_wr_fini(&r->results);
	byte_sem_put(&r->svc->bufs, taken);
	return rc;
}

void co_fn
obj_multi_get_handle(struct rpc_in *in, void *arg)
{
	struct multi_read r = {.svc = arg, .in = in};
	uint8_t buf[2 * sizeof(uint32_t)];
	struct codec_wr reply;
	int rc = multi_get_decode(in->body, in->body_len, &r.m);

	codec_wr_init_fixed(&reply, buf, sizeof(buf));
	if (rc == 0)
		rc = multi_get_serve(&r, &reply);
	obj_finish(r.svc, in, r.cont, rc, &reply);
}
