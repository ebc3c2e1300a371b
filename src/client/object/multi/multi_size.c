/* The requests of multi_size.h. */
#include "client/object/multi/multi_size.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/object/multi/source.h"
#include "proto/feature.h"
#include "proto/object/multi_size.h"
#include "proto/opcodes.h"

struct sizes_call {
	struct op *op;
	daos_handle_t coh;
	struct cont *cont;
	const daos_obj_id_t *oids;
	uint32_t nr;
	struct dc_array_size *sizes;
	struct source *sources;
};

struct sizes_rpc {
	struct obj_rpc rpc;
	struct multi_size m;
	struct dc_array_size *sizes[MULTI_SIZE_MAX];
	uint32_t attempt_nr;
};

static int
sizes_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct sizes_rpc *q = container_of(r, struct sizes_rpc, rpc);

	if (q->attempt_nr++ == MULTI_ATTEMPTS_MAX)
		return -DER_BUSY;
	q->m.head = *head;
	q->m.head.shard = q->m.shards[0];
	multi_size_encode(w, &q->m);
	return 0;
}

static int
sizes_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct sizes_rpc *q = container_of(r, struct sizes_rpc, rpc);
	struct multi_size_result result;
	struct codec_rd rd;

	if (status != 0)
		return status;
	codec_rd_init(&rd, buf, len);
	while (codec_rd_left(&rd) > 0 && multi_size_result_decode(&rd, q->m.nr, &result) == 0)
		*q->sizes[result.idx] = (struct dc_array_size){result.bytes, result.max_epoch};
	return rd.err;
}

static int co_fn
target_ask(void *arg, uint32_t first)
{
	const struct sizes_call *c = arg;
	CLEANUP(freep)
	struct sizes_rpc *q = c->sources[first].nr > 0 ? mem_calloc(1, sizeof(*q)) : nullptr;

	if (q == nullptr)
		return 0;
	for (uint32_t i = first; i < c->nr && q->m.nr < MULTI_SIZE_MAX; i++) {
		if (c->sources[i].first != first)
			continue;
		q->sizes[q->m.nr] = &c->sizes[i];
		q->m.oids[q->m.nr] = c->oids[i];
		q->m.shards[q->m.nr++] = c->sources[i].shard;
	}
	q->rpc =
	    (struct obj_rpc){.opc = OPC_OBJ_MULTI_SIZE, .build = sizes_build, .reply = sizes_reply};
	source_ask(c->op, c->cont, c->oids[first], &c->sources[first], &q->rpc);
	return 0;
}

static bool
home_knows_all(const struct obj *obj)
{
	return obj->shape.group_nr == 1 || obj_has_summary(obj);
}

static int co_fn
sizes_op(struct op *op, void *arg)
{
	struct sizes_call *c = arg;
	CONT_PIN(cont, op->ctx->client, c->coh);
	CLEANUP(freep)
	struct source *sources = nullptr;

	if (cont == nullptr || (pool_features(cont->pool) & FEAT_LEVEL_11) == 0)
		return 0;
	c->op = op;
	c->cont = cont;
	c->sources = sources = sources_find(op, cont, c->oids, c->nr, nullptr, home_knows_all);
	return sources != nullptr ? op_for_each(c->nr, OBJ_PAR_MAX, target_ask, c) : 0;
}

void
dc_array_multi_size(daos_handle_t coh, const daos_obj_id_t *oids, uint32_t nr,
		    struct dc_array_size *ret_sizes)
{
	struct sizes_call c = {.coh = coh, .oids = oids, .nr = nr, .sizes = ret_sizes};

	memset(ret_sizes, 0, nr * sizeof(*ret_sizes));
	(void)op_run(nullptr, sizes_op, &c, sizeof(c));
}
