/* Lists the pool shards that an engine cannot open, for its request to join the system. */
#include "server/engine/storage/unopened.h"

#include <sys/param.h>

#include "base/mem.h"

enum { UNOPENED_MAX = 512 }; /* further shards report their failure only after the join */

struct unopened {
	struct mgmt_unopened *v;
	_Atomic uint32_t nr;
};

static void
shard_add(struct pool_shard *shard, void *arg)
{
	const uint32_t target = shard->tab->target_idx;
	struct unopened *list = arg;
	uint32_t idx = pool_shard_name_unopened(shard) ? list->nr++ : UNOPENED_MAX;

	if (idx >= UNOPENED_MAX)
		return;
	list->v[idx] = (struct mgmt_unopened){.index = {target & 0xff, target >> 8}};
	uuid_copy(list->v[idx].pool, shard->uuid);
}

static int co_fn
target_add(struct target *t, void *arg)
{
	pool_tab_walk(&t->pools, shard_add, arg);
	return 0;
}

/* Tell whether it is worth asking the targets. Asking could block on a hung target, and the engine
 * must still try to join then, or the service takes it for dead. */
static bool
may_have_any(const struct engine *e)
{
	for (uint32_t i = 0; i < e->target_nr; i++)
		if (e->targets[i].pools.lost_nr > 0 || e->targets[i].pools.damaged_nr > 0)
			return true;
	return !e->has_joined;
}

int co_fn
engine_unopened(struct engine *e, ProtobufCBinaryData *ret_list)
{
	struct unopened list = {0};
	int rc = 0;

	if (may_have_any(e)) {
		list.v = mem_calloc(UNOPENED_MAX, sizeof(*list.v));
		rc = list.v != NULL ? engine_each_target(e, target_add, &list) : -DER_NOMEM;
	}
	ret_list->data = (uint8_t *)list.v;
	ret_list->len = MIN(list.nr, UNOPENED_MAX) * sizeof(*list.v);
	return rc;
}
