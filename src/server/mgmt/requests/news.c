/*
 * Collects the changes that a rank has not heard of yet, for the answer to its heartbeat: pool
 * maps, destroyed containers, lists of snapshots, revocations and fences. The protocol calls them
 * "news".
 *
 * A rank names the sys_version that it knows. One version can change any number of items, so the
 * pages follow the order of the items in the state. The rank keeps its version until the last page.
 * It then knows everything up to the version at which the first page was made. An item that changed
 * after its page was sent is newer than that, and comes with the next heartbeat. The position is in
 * the request, so another leader can continue.
 */
#include "server/mgmt/requests/news.h"

#include <string.h>

#include <daos_errno.h>

#include "proto/msg.h"
#include "server/mgmt/clients/clients.h"
#include "server/mgmt/state/state_fence.h"

enum stage { STAGE_POOLS, STAGE_TOMBS, STAGE_CONTS, STAGE_FENCES };
enum { ITEM_BYTES = 8, PAGE_FULL = 1 };

struct page {
	struct mgmt *mgmt;
	struct arena *arena;
	struct news *news;
	uint32_t rank;
	uint64_t since;
	size_t bytes, max_bytes;
	/* The next item. Zeros come before all others. */
	uint32_t stage;
	uuid_t pool, id;
	uint64_t tomb_at;
};

/* Make room for one more element in an array that has nr. */
static int
grow(struct page *p, void *array, size_t nr, size_t size)
{
	void *old, *larger;

	if ((nr & (nr - 1)) != 0)
		return 0;
	larger = arena_alloc(p->arena, (nr == 0 ? 1 : 2 * nr) * size);
	if (larger == NULL)
		return -DER_NOMEM;
	memcpy(&old, array, sizeof(old));
	if (nr > 0)
		memcpy(larger, old, nr * size);
	memcpy(array, &larger, sizeof(larger));
	return 0;
}

/* Append a message to an array of pointers. msg NULL: there was no memory for it. */
static int
append(struct page *p, void *array, size_t *nr, void *msg)
{
	int rc = msg != NULL ? grow(p, array, *nr, sizeof(msg)) : -DER_NOMEM;
	char *v;

	if (rc != 0)
		return rc;
	memcpy((void *)&v, array, sizeof(v));
	memcpy(v + (*nr)++ * sizeof(msg), (void *)&msg, sizeof(msg));
	p->bytes += protobuf_c_message_get_packed_size(msg) + ITEM_BYTES;
	return 0;
}

static int
add_revoked(struct page *p, Mgmt__Revocation *msg)
{
	return append(p, (void *)&p->news->revoked, &p->news->revoked_nr, msg);
}

static bool
is_full(const struct page *p)
{
	return p->bytes >= p->max_bytes;
}

static uint32_t
first_from(const struct uvec *v, const uuid_t uuid)
{
	bool found;

	return uvec_pos(v, uuid, &found);
}

static bool
has_rank(const struct page *p, const struct st_pool *pool)
{
	return u32s_has(pool->ranks, pool->rank_nr, p->rank);
}

/* Every rank hears of all revocations, because it may enter the pool later. */
static int
add_pools(struct page *p)
{
	const struct uvec *pools = &p->mgmt->st->pools;
	int rc = 0;

	for (uint32_t i = first_from(pools, p->pool); rc == 0 && i < pools->nr; i++) {
		const struct st_pool *pool = pools->v[i];

		uuid_copy(p->pool, pool->uuid);
		if (is_full(p))
			return PAGE_FULL;
		if (pool->revoked_at > p->since)
			rc = add_revoked(p,
					 ms_revocation_msg(p->arena, pool, NULL, pool->revoked_at));
		if (rc == 0 && pool->state == POOL_ST_READY && pool->changed_at > p->since &&
		    has_rank(p, pool))
			rc = append(p, (void *)&p->news->maps, &p->news->map_nr,
				    ms_pool_map_since(p->mgmt, p->arena, pool,
						      ms_map_version_at(p->mgmt, pool, p->since)));
	}
	return rc;
}

static int
add_tombs(struct page *p)
{
	const struct state *st = p->mgmt->st;
	struct news *news = p->news;

	list_for_each_entry (tomb, const struct st_tomb, link, &st->tombs) {
		const struct st_pool *pool;
		uint8_t *pair;

		if (tomb->changed_at <= p->since || tomb->changed_at < p->tomb_at)
			continue;
		pool = state_pool(st, tomb->pool);
		if (pool == NULL || !has_rank(p, pool))
			continue;
		p->tomb_at = tomb->changed_at;
		if (is_full(p))
			return PAGE_FULL;
		pair = arena_alloc(p->arena, 2 * sizeof(uuid_t));
		if (pair == NULL ||
		    grow(p, (void *)&news->dead, news->dead_nr, sizeof(*news->dead)) != 0)
			return -DER_NOMEM;
		uuid_copy(pair, tomb->pool);
		uuid_copy(pair + sizeof(uuid_t), tomb->cont);
		news->dead[news->dead_nr++] =
		    (ProtobufCBinaryData){.data = pair, .len = 2 * sizeof(uuid_t)};
		p->bytes += 2 * sizeof(uuid_t) + ITEM_BYTES;
	}
	return 0;
}

/* Tell whether the rank needs the snapshots of all containers, and not only the changes. A rank
 * without a target in the layout may have just entered the pool, and stores nothing before it has
 * had these lists (Eng.PoolCreateReq.sys_version). */
static bool
needs_all_lists(const struct page *p, const struct st_pool *pool)
{
	if (pool->changed_at <= p->since)
		return false;
	for (uint32_t i = 0; i < pool->target_nr; i++)
		if (pool->targets[i].rank == p->rank && pool->targets[i].role == TGT_ROLE_IN)
			return false;
	return true;
}

static int
add_conts_of(struct page *p, const struct st_pool *pool)
{
	bool wants_lists = pool->state == POOL_ST_READY && has_rank(p, pool);
	uint64_t lists_since = wants_lists && needs_all_lists(p, pool) ? 0 : p->since;
	int rc = 0;

	for (uint32_t i = first_from(&pool->conts, p->id); rc == 0 && i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		if (is_full(p)) {
			uuid_copy(p->id, cont->uuid);
			return PAGE_FULL;
		}
		if (cont->revoked_at > p->since)
			rc = add_revoked(p,
					 ms_revocation_msg(p->arena, pool, cont, cont->revoked_at));
		if (rc == 0 && wants_lists && cont->snaps_at > lists_since)
			rc = append(p, (void *)&p->news->snaps, &p->news->snap_nr,
				    ms_cont_snaps_msg(p->arena, cont));
	}
	return rc;
}

static int
add_conts(struct page *p)
{
	const struct uvec *pools = &p->mgmt->st->pools;
	int rc = 0;

	for (uint32_t i = first_from(pools, p->pool); rc == 0 && i < pools->nr; i++) {
		const struct st_pool *pool = pools->v[i];

		if (uuid_compare(p->pool, pool->uuid) != 0)
			uuid_clear(p->id);
		uuid_copy(p->pool, pool->uuid);
		rc = add_conts_of(p, pool);
	}
	return rc;
}

static int
add_fences(struct page *p)
{
	const struct uvec *fences = &p->mgmt->st->fences;
	int rc = 0;

	for (uint32_t i = first_from(fences, p->id); rc == 0 && i < fences->nr; i++) {
		const struct st_fence *fence = fences->v[i];

		if (fence->fenced_at <= p->since)
			continue;
		uuid_copy(p->id, fence->uuid);
		rc = is_full(p) ? PAGE_FULL : add_revoked(p, ms_fence_msg(p->arena, fence));
	}
	return rc;
}

static int
page_fill(struct page *p)
{
	static int (*const stages[])(struct page * p) = {[STAGE_POOLS] = add_pools,
							 [STAGE_TOMBS] = add_tombs,
							 [STAGE_CONTS] = add_conts,
							 [STAGE_FENCES] = add_fences};

	for (; p->stage <= STAGE_FENCES; p->stage++) {
		int rc = stages[p->stage](p);

		if (rc != 0)
			return rc;
		uuid_clear(p->pool);
		uuid_clear(p->id);
	}
	return 0;
}

static int
position_put(const struct page *p, uint64_t version)
{
	Mgmt__NewsPos *pos = arena_alloc(p->arena, sizeof(*pos));

	if (pos == NULL)
		return -DER_NOMEM;
	mgmt__news_pos__init(pos);
	pos->version = version;
	pos->stage = p->stage;
	pos->tomb_at = p->tomb_at;
	pos->pool = msg_uuid(arena_dup(p->arena, p->pool, sizeof(uuid_t)));
	pos->id = msg_uuid(arena_dup(p->arena, p->id, sizeof(uuid_t)));
	p->news->next = pos;
	return pos->pool.data == NULL || pos->id.data == NULL ? -DER_NOMEM : 0;
}

int
ms_news(struct mgmt *mgmt, struct arena *a, uint32_t rank, uint64_t since,
	const Mgmt__NewsPos *from, struct news *ret_news)
{
	uint64_t now = mgmt->st->sys_version, version = now;
	struct page p = {.mgmt = mgmt,
			 .arena = a,
			 .news = ret_news,
			 .rank = rank,
			 .since = since <= now ? since : 0,
			 .max_bytes = from != NULL ? NEWS_PAGE_BYTES : SIZE_MAX};
	int rc;

	*ret_news = (struct news){.version = now};
	if (since == now)
		return 0;
	if (from != NULL && from->version > p.since && from->version <= now &&
	    from->stage <= STAGE_FENCES && from->pool.len == sizeof(uuid_t) &&
	    from->id.len == sizeof(uuid_t)) {
		version = from->version;
		p.stage = from->stage;
		p.tomb_at = from->tomb_at;
		uuid_copy(p.pool, from->pool.data);
		uuid_copy(p.id, from->id.data);
	}
	rc = page_fill(&p);
	ret_news->version = rc == PAGE_FULL ? p.since : version;
	ret_news->more = ret_news->version != now;
	return rc == PAGE_FULL ? position_put(&p, version) : rc;
}
