/*
 * The locks of a mount's delegations; table.h says what each allows.
 *
 * A shard is *enabled* while its own lock is enough. delegs_lock() disables the enabled shards,
 * which waits for their holders. The next user of a shard enables it under the mount's lock. A busy
 * shard thus needs no shared lock, and delegs_lock() visits only those that were used since its
 * last call.
 */
#include "client/dfs/delegation/table.h"

void
delegs_shards_init(struct delegs *r)
{
	pthread_mutex_init(&r->use_lock, NULL);
	for (struct deleg_shard *s = r->shards; s < r->shards + DELEG_SHARD_NR; s++) {
		pthread_mutex_init(&s->lock, NULL);
		htable_init(&s->items);
		list_init(&s->txns);
	}
}

void
delegs_lock(struct delegs *r)
{
	pthread_mutex_lock(&r->lock);
	for (struct deleg_shard *s = r->enabled; s != NULL; s = s->next_enabled) {
		pthread_mutex_lock(&s->lock);
		s->enabled = false;
		pthread_mutex_unlock(&s->lock);
	}
	r->enabled = NULL;
}

void
object_lock(struct delegs *r, daos_obj_id_t oid)
{
	struct deleg_shard *s = object_shard(r, oid);

	pthread_mutex_lock(&s->lock);
	if (s->enabled)
		return;
	pthread_mutex_unlock(&s->lock);
	pthread_mutex_lock(&r->lock);
	pthread_mutex_lock(&s->lock);
	if (!s->enabled) {
		s->enabled = true;
		s->next_enabled = r->enabled;
		r->enabled = s;
	}
	pthread_mutex_unlock(&r->lock);
}
