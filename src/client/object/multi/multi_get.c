/* The requests of multi_get.h. An object that is alone on its target is left to a fetch. */
#include "client/object/multi/multi_get.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/object/multi/source.h"
#include "proto/feature.h"
#include "proto/object/multi_get.h"
#include "proto/opcodes.h"

enum { SECOND_BYTES = 12 << 10 }; /* the room for each object's second array, on average */

struct multi_call {
	struct op *op;
	daos_handle_t coh;
	struct cont *cont;
	const struct dc_multi_get *get;
	struct source *sources;
};

struct multi_rpc {
	struct obj_rpc rpc;
	const struct dc_multi_get *get;
	struct multi_get m;
	uint32_t idxs[MULTI_GET_MAX]; /* in get->oids */
	struct iovec results;
	uint32_t attempt_nr;
};

static int
multi_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct multi_rpc *q = container_of(r, struct multi_rpc, rpc);
	struct rpc_bulk_desc desc;

	if (q->attempt_nr++ == MULTI_ATTEMPTS_MAX ||
	    rpc_bulk_create(r->op->ctx->ep, &q->results, 1, RPC_BULK_WRITE | RPC_BULK_COUNTED,
			    &r->bulk) != 0)
		return -DER_BUSY;
	desc = rpc_bulk_describe(r->bulk);
	q->m.head = *head;
	q->m.head.shard = q->m.shards[0];
	q->m.bulk = desc.bytes;
	q->m.bulk_len = desc.len;
	multi_get_encode(w, &q->m);
	return 0;
}

static void
multi_end(struct obj_rpc *r)
{
	rpc_bulk_destroy(r->bulk);
	r->bulk = NULL;
}

static int
multi_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct multi_rpc *q = container_of(r, struct multi_rpc, rpc);
	struct multi_result result;
	struct codec_rd rd;
	uint32_t bytes, crc;

	if (status != 0)
		return status;
	multi_end(r);
	codec_rd_init(&rd, buf, len);
	bytes = codec_rd_u32(&rd);
	crc = codec_rd_u32(&rd);
	if (codec_rd_end(&rd) != 0 || bytes > q->results.iov_len ||
	    crc32c(0, q->results.iov_base, bytes) != crc)
		return -DER_PROTO;
	r->data_bytes = bytes;
	codec_rd_init(&rd, q->results.iov_base, bytes);
	while (codec_rd_left(&rd) > 0 && multi_result_decode(&rd, &q->m, &result) == 0)
		q->get->fn(q->idxs[result.idx], result.arrays, q->get->arg);
	return rd.err;
}

/* How much of the second array to ask for. The target verifies the stored checksums, and a CRC-32C
 * guards the way from there. If the container asks for a stronger checksum, the data is left to a
 * fetch, which brings that along. */
static uint32_t
second_len(const struct multi_call *c)
{
	const uint32_t type = c->cont->csum_type;

	return type == DAOS_PROP_CO_CSUM_OFF || type == DAOS_PROP_CO_CSUM_CRC32 ? c->get->lens[1]
										: 0;
}

static int co_fn
target_ask(void *arg, uint32_t first)
{
	const struct multi_call *c = arg;
	const struct dc_multi_get *get = c->get;
	const struct source *s = &c->sources[first];
	CLEANUP(freep)
	struct multi_rpc *q = s->nr > 1 ? mem_calloc(1, sizeof(*q)) : NULL;
	struct multi_get *m;

	if (q == NULL)
		return 0;
	q->get = get;
	m = &q->m;
	*m = (struct multi_get){.dkey = get->dkey,
				.akeys = {get->akeys[0], get->akeys[1]},
				.lens = {get->lens[0], second_len(c)}};
	for (uint32_t i = first; i < get->nr && m->nr < MULTI_GET_MAX; i++) {
		if (c->sources[i].first != first)
			continue;
		q->idxs[m->nr] = i;
		m->oids[m->nr] = get->oids[i];
		m->shards[m->nr++] = c->sources[i].shard;
	}
	q->results.iov_len =
	    m->lens[1] + m->nr * (m->lens[0] + MULTI_GET_OVERHEAD + MIN(m->lens[1], SECOND_BYTES));
	q->results.iov_base = mem_alloc(q->results.iov_len);
	q->rpc = (struct obj_rpc){
	    .opc = OPC_OBJ_MULTI_GET, .build = multi_build, .reply = multi_reply, .end = multi_end};
	if (q->results.iov_base != NULL)
		source_ask(c->op, c->cont, m->oids[0], s, &q->rpc);
	free(q->results.iov_base);
	return 0;
}

static bool
is_plain(const struct obj *obj)
{
	return !obj_is_ec(obj) && obj->shape.group_nr == 1;
}

static int co_fn
multi_get_op(struct op *op, void *arg)
{
	struct multi_call *c = arg;
	CONT_PIN(cont, op->ctx->client, c->coh);
	CLEANUP(freep)
	struct source *sources =
	    cont != NULL ? sources_find(op, cont, c->get->oids, c->get->nr, &c->get->dkey, is_plain)
			 : NULL;

	if (sources == NULL)
		return 0;
	c->op = op;
	c->cont = cont;
	c->sources = sources;
	return op_for_each(c->get->nr, OBJ_PAR_MAX, target_ask, c);
}

void
dc_obj_multi_get(daos_handle_t coh, const struct dc_multi_get *get)
{
	struct multi_call c = {.coh = coh, .get = get};

	(void)op_run(NULL, multi_get_op, &c, sizeof(c));
}
