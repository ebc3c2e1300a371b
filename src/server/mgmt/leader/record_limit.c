/*
 * Limits the total size of the service's records, because every replica holds them all in memory
 * and encodes them in one go. Handlers ask here before they add a record. The leader adds up what
 * it admits, and counts the records again only when that sum reaches the limit. A snapshot schedule
 * counts with all the snapshots that it will keep, so it never fails for lack of room.
 *
 * No owner or pool can take all the room. An owner may use three times what is still free, and a
 * pool seven times. One of them can thus use most of a system, but always leaves room for the
 * others.
 *
 * A reserve lies beyond the limit, so that it also exists in a system that an earlier release has
 * filled. Small pools may use half of the reserve, and the administrator all.
 */
#define LOG_FACILITY "mgmt"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/log.h"
#include "proto/ms_limits.h"
#include "proto/snap_schedule.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/records/limits.h"

enum {
	POOL_BYTES = 256,
	TARGET_BYTES = 24,
	LIMIT_BYTES = 24,
	SCHEDULED_BYTES = ROOM_SNAP_BYTES + sizeof("auto-2000-01-01T000000Z") - 1,
	SMALL_PROPS_BYTES = 1024,   /* a full system can still change an owner or a short ACL */
	COUNTED_BYTES_PER_US = 256, /* the pause between two counts grows with the limit */
	OWNER_TIMES = 3,
	POOL_TIMES = 7,
	RESERVE_DIVISOR = 16, /* the reserve and a small pool are these fractions of the limit */
	SMALL_POOL_DIVISOR = 256,
};

struct usage {
	struct hnode node; /* its key is the hash of a pool's uuid or an owner's name */
	uint64_t bytes;
};

static uint64_t
schedule_bytes(uint64_t schedule)
{
	uint64_t nr = 0;

	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++)
		nr += schedule_count(schedule, unit);
	return nr * SCHEDULED_BYTES;
}

uint64_t
room_of_schedule(const struct blob *props)
{
	return schedule_bytes(prop_num(props, PROP_CO_SNAP_SCHEDULE, 0));
}

uint64_t
room_of_props(const struct blob *stored, Mgmt__Prop *const *props, size_t nr)
{
	const Mgmt__Prop *schedule = prop_find(props, nr, PROP_CO_SNAP_SCHEDULE);
	uint64_t had = room_of_schedule(stored), bytes = 0;

	for (size_t i = 0; i < nr; i++)
		if (props[i]->how != ACL_REMOVE)
			bytes += props[i]->blob.len;
	if (stored->len + bytes <= SMALL_PROPS_BYTES)
		bytes = 0;
	if (schedule != NULL && schedule_bytes(schedule->num) > had)
		bytes += schedule_bytes(schedule->num) - had;
	return bytes;
}

static uint64_t
limits_bytes(const struct st_limits *limits)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < limits->nr; i++)
		bytes += LIMIT_BYTES + strlen(limits->v[i].name);
	return bytes;
}

static uint64_t
cont_bytes(const struct st_cont *cont)
{
	uint64_t planned = room_of_schedule(&cont->props), scheduled = 0;
	uint64_t bytes = ROOM_CONT_BYTES + strlen(cont->label) + cont->props.len + cont->attrs.len +
			 cont->losses.len + cont->id_use.len + limits_bytes(&cont->limits);

	for (uint32_t i = 0; i < cont->snap_nr; i++) {
		if (cont->snaps[i].scheduled)
			scheduled += SCHEDULED_BYTES;
		else
			bytes += ROOM_SNAP_BYTES + strlen(cont->snaps[i].name) +
				 strlen(cont->snaps[i].taker ?: "");
	}
	return bytes + MAX(planned, scheduled);
}

static uint64_t
pool_key(const struct st_pool *pool)
{
	return hash_bytes(pool->uuid, sizeof(uuid_t), 1);
}

static uint64_t
owner_key(const struct blob *cont_props)
{
	size_t len;
	const char *name = prop_chars(cont_props, DAOS_PROP_CO_OWNER, &len);

	return hash_bytes(name, len, 0);
}

static uint64_t
used_by(const struct ms_room *room, uint64_t key)
{
	const struct hnode *n = htable_first(&room->usages, key);

	return n != NULL ? container_of(n, struct usage, node)->bytes : 0;
}

static void
usage_add(struct ms_room *room, uint64_t key, uint64_t bytes)
{
	struct hnode *n = htable_first(&room->usages, key);
	struct usage *h = n != NULL ? container_of(n, struct usage, node) : mem_new(struct usage);

	if (h == NULL) {
		room->epoch = 0; /* the next request counts again */
		return;
	}
	if (n == NULL)
		htable_insert(&room->usages, &h->node, key);
	h->bytes += bytes;
}

void
ms_room_forget(struct mgmt *mgmt)
{
	struct htable *usages = &mgmt->room.usages;

	if (htable_nr(usages) > 0) {
		htable_for_each (usage, struct usage, node, usages)
			free(usage);
		htable_fini(usages);
	}
	mgmt->room = (struct ms_room){0};
}

static void
records_count(struct mgmt *mgmt)
{
	struct ms_room *room = &mgmt->room;

	ms_room_forget(mgmt);
	*room = (struct ms_room){.epoch = mgmt->epoch, .counted_ns = xs_now_ns(mgmt->xs)};
	htable_init(&room->usages);
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools) {
		uint64_t bytes = POOL_BYTES + (uint64_t)pool->target_nr * TARGET_BYTES +
				 pool->props.len + pool->attrs.len + limits_bytes(&pool->limits);

		uvec_for_each (cont, const struct st_cont, &pool->conts) {
			uint64_t its = cont_bytes(cont);

			usage_add(room, owner_key(&cont->props), its);
			bytes += its;
		}
		usage_add(room, pool_key(pool), bytes);
		room->bytes += bytes;
	}
}

static uint64_t
bound_of(const struct mgmt *mgmt)
{
	return mgmt->conf.records_max_bytes ?: (uint64_t)MS_RECORDS_MAX_MIB << 20;
}

static bool
count_is_old(const struct mgmt *mgmt)
{
	return (xs_now_ns(mgmt->xs) - mgmt->room.counted_ns) / 1000 >=
	       bound_of(mgmt) / COUNTED_BYTES_PER_US;
}

/* Return how much an owner or pool may use while the others keep what they have. */
static uint64_t
share_of(const struct mgmt *mgmt, uint64_t used, uint32_t times)
{
	uint64_t others = MIN(mgmt->room.bytes - used, bound_of(mgmt));

	return (bound_of(mgmt) - others) / (times + 1) * times;
}

static bool
fits(const struct mgmt *mgmt, const struct st_pool *pool, const struct blob *cont_props,
     uint64_t bytes)
{
	const struct ms_room *room = &mgmt->room;
	uint64_t max = bound_of(mgmt), of_pool, of_owner;

	if (pool == NULL)
		return room->bytes + bytes <= max + max / RESERVE_DIVISOR;
	of_pool = used_by(room, pool_key(pool));
	if (of_pool + bytes <= max / SMALL_POOL_DIVISOR)
		return room->bytes + bytes <= max + max / RESERVE_DIVISOR / 2;
	of_owner = cont_props != NULL ? used_by(room, owner_key(cont_props)) : 0;
	return of_pool + bytes <= share_of(mgmt, of_pool, POOL_TIMES) &&
	       of_owner + bytes <= share_of(mgmt, of_owner, OWNER_TIMES);
}

int
ms_room_take(struct mgmt *mgmt, const Mgmt__CmdId *id, const struct st_pool *pool,
	     const struct blob *cont_props, uint64_t bytes)
{
	struct ms_room *room = &mgmt->room;

	if (bytes == 0 || state_result_known(mgmt->st, id))
		return 0;
	if (room->epoch != mgmt->epoch ||
	    (!fits(mgmt, pool, cont_props, bytes) && count_is_old(mgmt)))
		records_count(mgmt);
	if (!fits(mgmt, pool, cont_props, bytes)) {
		log_every(60000, LOG_LVL_WARN, MS_RECORDS_FULL_TEXT);
		return -DER_QUOTA_LIMIT;
	}
	room->bytes += bytes;
	if (pool != NULL)
		usage_add(room, pool_key(pool), bytes);
	if (cont_props != NULL)
		usage_add(room, owner_key(cont_props), bytes);
	return 0;
}

bool
room_attrs_grow(const struct blob *stored, Mgmt__Attr *const *attrs, size_t nr)
{
	Mgmt__AttrRep *old = mgmt__attr_rep__unpack(NULL, stored->len, stored->data);
	bool grow = old == NULL;

	for (size_t i = 0; !grow && i < nr; i++) {
		const Mgmt__Attr *was = attr_find(old->attrs, old->n_attrs, attrs[i]->name);

		grow = was == NULL || was->value.len < attrs[i]->value.len;
	}
	mgmt__attr_rep__free_unpacked(old, NULL);
	return grow;
}

/* Below half of the limit no share can be nearly used up, so an old count suffices. */
uint32_t
ms_room_used_pct(struct mgmt *mgmt)
{
	if (mgmt->room.epoch != mgmt->epoch ||
	    (mgmt->room.bytes > bound_of(mgmt) / 2 && count_is_old(mgmt)))
		records_count(mgmt);
	return mgmt->room.bytes * 100 / bound_of(mgmt);
}

uint32_t
ms_room_share_pct(struct mgmt *mgmt, const struct st_pool *pool, const struct st_cont *cont)
{
	uint64_t used = used_by(&mgmt->room, pool_key(pool));

	if (used < bound_of(mgmt) / SMALL_POOL_DIVISOR / 2)
		return 0;
	if (cont != NULL)
		used = used_by(&mgmt->room, owner_key(&cont->props));
	return MIN(used * 100 / (share_of(mgmt, used, cont != NULL ? OWNER_TIMES : POOL_TIMES) + 1),
		   100);
}

/* After a command that frees room, the next request that does not fit counts again at once. */
void
ms_room_note(struct mgmt *mgmt, uint32_t kind)
{
	if (kind == MS_CMD_POOL_DESTROY || kind == MS_CMD_CONT_DESTROY ||
	    kind == MS_CMD_CONT_PURGE || kind == MS_CMD_CONT_SNAP_DESTROY ||
	    kind == MS_CMD_CONT_PROP_SET || kind == MS_CMD_CONT_ATTR_DEL ||
	    kind == MS_CMD_POOL_ATTR_DEL)
		mgmt->room.counted_ns = 0;
}

int
ms_room_take_pool(struct mgmt *mgmt, const uint32_t *ranks, size_t rank_nr, size_t props_bytes)
{
	uint64_t bytes = POOL_BYTES + props_bytes;

	if (mgmt->st->pools.nr >= MS_POOL_MAX)
		return -DER_OVERFLOW;
	for (size_t i = 0; i < rank_nr; i++)
		bytes += (uint64_t)state_rank(mgmt->st, ranks[i])->target_nr * TARGET_BYTES;
	return ms_room_take(mgmt, NULL, NULL, NULL, bytes);
}
