/*
 * Listing the differences between two snapshots (diff.h). They are the union of what the targets
 * report. The same targets are asked as for the list of objects (oit.c). A new pool map starts the
 * listing again.
 */
#define LOG_FACILITY "object"

#include "client/object/whole/diff.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "client/object/whole/oit.h"
#include "proto/object/diff_proto.h"
#include "proto/opcodes.h"

enum { NARROW_SHARDS_MAX = 64 }; /* for a wider object all targets are asked */

struct listing {
	daos_handle_t coh;
	const struct dc_diff *diff;
	struct op *op;
	struct obj *obj;
	uint32_t map_ver;
	struct obj_target *targets;
	uint32_t target_nr;
	bool degraded;
	/* The result of the caller's function. It is kept apart, because some results of a reply
	 * make obj_rpc_run() repeat the request. */
	int fn_rc;
	daos_recx_t recxs[OBJ_DIFF_RECX_MAX];
};

struct page {
	struct obj_rpc rpc;
	struct listing *listing;
	struct obj_diff m;
	bool end;
};

static int
page_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct page *p = container_of(r, struct page, rpc);

	p->m.head = *head;
	p->m.head.oid = p->listing->diff->oid;
	p->m.head.shard = 0;
	obj_diff_encode(w, &p->m);
	return 0;
}

static int
page_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct page *p = container_of(r, struct page, rpc);
	struct listing *l = p->listing;
	struct codec_rd rd;

	if (status != 0 || len < OBJ_DIFF_TAIL_BYTES)
		return status != 0 ? status : -DER_PROTO;
	codec_rd_init(&rd, buf, len - OBJ_DIFF_TAIL_BYTES);
	while (l->fn_rc == 0 && codec_rd_left(&rd) > 0) {
		struct obj_difference d;
		int rc = obj_difference_decode(&rd, l->recxs, &d);

		if (rc != 0)
			return rc;
		l->fn_rc =
		    l->diff->fn(&(struct dc_difference){.oid = d.oid,
							.only_parity = d.only_parity,
							.dkey = d.dkey.iov_len > 0 ? &d.dkey : NULL,
							.recx_nr = d.recx_nr,
							.recxs = d.recxs},
				l->diff->arg);
	}
	memcpy(p->m.pos, buf + len - OBJ_DIFF_TAIL_BYTES, sizeof(p->m.pos));
	p->end = buf[len - 1] != 0;
	return 0;
}

static int co_fn
target_list(void *arg, uint32_t i)
{
	struct listing *l = arg;
	struct page p = {
	    .listing = l,
	    .m = {.lo = l->diff->lo, .key_types = l->diff->key_types, .degraded = l->degraded},
	};
	int rc = 0;

	while (rc == 0 && l->fn_rc == 0 && !p.end) {
		p.rpc = (struct obj_rpc){
		    .op = l->op,
		    .obj = l->obj,
		    .fixed = &l->targets[i],
		    .fixed_ver = l->map_ver,
		    .opc = OPC_OBJ_DIFF,
		    .build = page_build,
		    .reply = page_reply,
		};
		rc = obj_rpc_run(&p.rpc);
	}
	return rc;
}

/* Leave out the targets that have no shard of the one object. */
static int
targets_narrow(struct listing *l, struct obj_layout *layout)
{
	const struct oclass_shape *shape = &l->obj->shape;
	const uint64_t shard_nr = (uint64_t)shape->group_nr * shape->group_size;
	struct obj_target owners[NARROW_SHARDS_MAX];
	uint32_t nr = 0;

	if (daos_obj_id_is_nil(l->diff->oid) || shard_nr > NARROW_SHARDS_MAX)
		return 0;
	for (uint32_t s = 0; s < shard_nr; s++) {
		int rc = obj_layout_target(l->obj, layout, s / shape->group_size,
					   s % shape->group_size, &owners[s]);

		if (rc != 0)
			return rc;
	}
	for (uint32_t i = 0; i < l->target_nr; i++) {
		bool owns = false;

		for (uint32_t s = 0; s < shard_nr; s++)
			owns |= owners[s].rank == l->targets[i].rank &&
				owners[s].index == l->targets[i].index;
		if (owns)
			l->targets[nr++] = l->targets[i];
	}
	l->target_nr = nr;
	return 0;
}

static int co_fn
targets_list(struct listing *l)
{
	struct obj_layout *layout;
	const struct pool_map *map;
	int rc = obj_layout_get(l->obj, &layout);

	if (rc != 0)
		return rc;
	map = obj_layout_map(layout);
	l->map_ver = pool_map_version(map);
	l->targets = mem_calloc(pool_map_target_nr(map) + 1, sizeof(*l->targets));
	if (l->targets != NULL)
		l->target_nr = oit_targets(map, l->obj->cont, l->targets, &l->degraded);
	rc = l->targets == NULL ? -DER_NOMEM : targets_narrow(l, layout);
	obj_layout_put(layout);
	if (rc == 0)
		rc = op_for_each(l->target_nr, OBJ_PAR_MAX, target_list, l);
	free(l->targets);
	return rc;
}

static int co_fn
diff_op(struct op *op, void *arg)
{
	struct listing *l = *(struct listing **)arg;
	CONT_PIN(cont, op->ctx->client, l->coh);
	daos_obj_id_t oid = l->diff->oid;
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	if (daos_obj_id_is_nil(oid))
		oid = oid_make(DAOS_OT_MULTI_HASHED, OC_S1, 0);
	rc = obj_open_any(cont, oid, DAOS_OO_RO, &l->obj);
	if (rc != 0)
		return rc;
	l->op = op;
	op->epoch = l->diff->hi;
	do {
		rc = targets_list(l);
	} while (rc == -DER_STALE);
	obj_unref(l->obj);
	return rc != 0 ? rc : l->fn_rc;
}

int
dc_cont_diff(daos_handle_t coh, const struct dc_diff *diff)
{
	struct listing listing = {.coh = coh, .diff = diff}, *l = &listing;

	if (diff->lo == 0 || diff->hi <= diff->lo || diff->hi >= OBJ_EPOCH_NOW)
		return -DER_INVAL;
	return op_run(NULL, diff_op, &l, sizeof(struct listing *));
}
