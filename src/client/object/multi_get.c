/*
 * Reading the same dkey of many objects with one request for each target (multi_get.h). The
 * requests only save ordinary fetches, so they do not wait for a target or follow a new pool map.
 * An object that is alone on its target is left to a fetch too.
 */
#include "client/object/multi_get.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "proto/feature.h"
#include "proto/object/multi_get.h"
#include "proto/opcodes.h"

enum {
	SECOND_BYTES = 12 << 10, /* the room for each object's second array, on average */
	ATTEMPTS_MAX = 2,        /* the target may ask for the capability */
};

/* Where an object is read. */
struct source {
	struct obj_target target;
	uint32_t shard, map_ver;
	uint32_t first; /* the first object with that target */
	bool shared;    /* set in that first one if others have the same target */
};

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

/* Choose the member that a fetch would ask first. */
static int
source_find(const struct multi_call *c, uint32_t i, struct source *ret_s)
{
	struct obj_target *t = &ret_s->target;
	struct obj_layout *layout = NULL;
	struct obj *obj;
	int rc = obj_open(c->cont, c->get->oids[i], DAOS_OO_RO, &obj);

	if (rc != 0)
		return rc;
	rc = obj_is_ec(obj) || obj->shape.group_nr != 1 ? -DER_NOSYS : obj_layout_get(obj, &layout);
	for (uint32_t turn = 0; rc == 0; turn++) {
		ret_s->map_ver = pool_map_version(obj_layout_map(layout));
		ret_s->shard = (obj_leader_of(obj, &c->get->dkey) + turn) % obj->shape.group_size;
		rc = turn < obj->shape.group_size
			 ? obj_layout_target(obj, layout, 0, ret_s->shard, t)
			 : -DER_UNREACH;
		if (rc == 0 && !t->absent && !ctx_peer_doubted(c->op->ctx, t->rank, t->index + 1))
			break;
	}
	obj_layout_put(layout);
	obj_unref(obj);
	return rc;
}

static int
multi_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct multi_rpc *q = container_of(r, struct multi_rpc, rpc);
	struct rpc_bulk_desc desc;

	if (q->attempt_nr++ == ATTEMPTS_MAX ||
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
	struct multi_rpc *q = s->shared ? mem_calloc(1, sizeof(*q)) : NULL;
	struct multi_get *m;
	struct obj *obj;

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
	if (q->results.iov_base != NULL && obj_open(c->cont, m->oids[0], DAOS_OO_RO, &obj) == 0) {
		q->rpc = (struct obj_rpc){.op = c->op,
					  .obj = obj,
					  .fixed = &s->target,
					  .fixed_ver = s->map_ver,
					  .opc = OPC_OBJ_MULTI_GET,
					  .from = OBJ_FROM_ONE,
					  .member = s->shard,
					  .no_wait = true,
					  .build = multi_build,
					  .reply = multi_reply,
					  .end = multi_end};
		(void)obj_rpc_run(&q->rpc);
		obj_unref(obj);
	}
	free(q->results.iov_base);
	return 0;
}

static bool
source_is_same(const struct source *a, const struct source *b)
{
	return a->target.rank == b->target.rank && a->target.index == b->target.index &&
	       a->map_ver == b->map_ver;
}

static int co_fn
multi_get_op(struct op *op, void *arg)
{
	struct multi_call *c = arg;
	CONT_PIN(cont, op->ctx->client, c->coh);
	CLEANUP(freep)
	struct source *sources = mem_calloc(c->get->nr, sizeof(*sources));

	if (cont == NULL || sources == NULL)
		return 0;
	c->op = op;
	c->cont = cont;
	c->sources = sources;
	for (uint32_t i = 0; i < c->get->nr; i++) {
		struct source *s = &sources[i];

		if (source_find(c, i, s) != 0) {
			*s = (struct source){.first = i};
			continue;
		}
		while (!source_is_same(&sources[s->first], s))
			s->first++;
		sources[s->first].shared = s->first != i;
	}
	return op_for_each(c->get->nr, OBJ_PAR_MAX, target_ask, c);
}

void
dc_obj_multi_get(daos_handle_t coh, const struct dc_multi_get *get)
{
	struct multi_call c = {.coh = coh, .get = get};

	(void)op_run(NULL, multi_get_op, &c, sizeof(c));
}
