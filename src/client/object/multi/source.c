/* See source.h. */
#include "client/object/multi/source.h"

#include "base/mem.h"
#include "client/cont/cont_internal.h"

/* Of an erasure-coded object, only the parity members know every write. */
static int
member_choose(struct op *op, struct obj *obj, const daos_key_t *dkey, struct source *s)
{
	const uint32_t lowest = obj_is_ec(obj) ? obj->ec.k : 0, nr = obj->shape.group_size - lowest;
	struct obj_target *t = &s->target;
	struct obj_layout *layout = nullptr;
	int rc = obj_layout_get(obj, &layout);

	s->group = obj_group_at(obj, 0);
	for (uint32_t turn = 0; rc == 0; turn++) {
		s->map_ver = pool_map_version(obj_layout_map(layout));
		s->member = lowest + (obj_leader_of(obj, dkey) - lowest + turn) % nr;
		rc = turn < nr ? obj_layout_target(obj, layout, s->group, s->member, t)
			       : -DER_UNREACH;
		if (rc == 0 && !t->absent && !ctx_peer_doubted(op->ctx, t->rank, t->index + 1))
			break;
	}
	s->shard = s->group * obj->shape.group_size + s->member;
	obj_layout_put(layout);
	return rc;
}

static bool
source_is_same(const struct source *a, const struct source *b)
{
	return a->target.rank == b->target.rank && a->target.index == b->target.index &&
	       a->map_ver == b->map_ver;
}

struct source *
sources_find(struct op *op, struct cont *cont, const daos_obj_id_t *oids, uint32_t nr,
	     const daos_key_t *dkey, bool (*fits)(const struct obj *obj))
{
	struct source *sources = mem_calloc(nr, sizeof(*sources));

	for (uint32_t i = 0; sources != nullptr && i < nr; i++) {
		struct source *s = &sources[i];
		struct obj *obj;
		bool found = obj_open(cont, oids[i], DAOS_OO_RO, &obj) == 0;

		if (found) {
			found = fits(obj) && member_choose(op, obj, dkey, s) == 0;
			obj_unref(obj);
		}
		if (!found) {
			*s = (struct source){.first = i};
			continue;
		}
		while (!source_is_same(&sources[s->first], s))
			s->first++;
		sources[s->first].nr++;
	}
	return sources;
}

void co_fn
source_ask(struct op *op, struct cont *cont, daos_obj_id_t oid, const struct source *s,
	   struct obj_rpc *rpc)
{
	if (obj_open(cont, oid, DAOS_OO_RO, &rpc->obj) != 0)
		return;
	rpc->op = op;
	rpc->fixed = &s->target;
	rpc->fixed_ver = s->map_ver;
	rpc->from = OBJ_FROM_ONE;
	rpc->group = s->group;
	rpc->member = s->member;
	rpc->no_wait = true;
	(void)obj_rpc_run(rpc);
	obj_unref(rpc->obj);
}
