/*
 * Every replica holds all records in memory, and encodes them in one go, so they need a bound. The
 * leader adds up what it admits, and counts the records again only when that sum reaches the bound.
 * A schedule counts with all the snapshots that it will keep, so it never fails for lack of room.
 */
#define LOG_FACILITY "mgmt"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/log.h"
#include "proto/ms_limits.h"
#include "proto/snap_schedule.h"
#include "server/mgmt/mgmt_internal.h"
#include "server/mgmt/quota/limits.h"

enum {
	POOL_BYTES = 256,
	TARGET_BYTES = 24,
	LIMIT_BYTES = 24,
	SCHEDULED_BYTES = ROOM_SNAP_BYTES + sizeof("auto-2000-01-01T000000Z") - 1,
	SMALL_PROPS_BYTES = 1024,   /* a full system can still change an owner or a short ACL */
	COUNTED_BYTES_PER_US = 256, /* the pause between two counts: a second at the bound */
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
			 cont->losses.len + limits_bytes(&cont->limits);

	for (uint32_t i = 0; i < cont->snap_nr; i++) {
		if (cont->snaps[i].scheduled)
			scheduled += SCHEDULED_BYTES;
		else
			bytes += ROOM_SNAP_BYTES + strlen(cont->snaps[i].name);
	}
	return bytes + MAX(planned, scheduled);
}

static uint64_t
records_bytes(const struct state *st)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < st->pools.nr; i++) {
		const struct st_pool *pool = st->pools.v[i];

		bytes += POOL_BYTES + (uint64_t)pool->target_nr * TARGET_BYTES + pool->props.len +
			 pool->attrs.len + limits_bytes(&pool->limits);
		for (uint32_t k = 0; k < pool->conts.nr; k++)
			bytes += cont_bytes(pool->conts.v[k]);
	}
	return bytes;
}

int
ms_room_take(struct mgmt *mgmt, const Mgmt__CmdId *id, uint64_t bytes)
{
	uint64_t max = mgmt->conf.records_max_bytes ?: (uint64_t)MS_RECORDS_MAX_MIB << 20;
	uint64_t now_ns = xs_now_ns(mgmt->xs);
	struct ms_room *room = &mgmt->room;

	if (bytes == 0 || state_result_known(mgmt->st, id))
		return 0;
	if (room->epoch != mgmt->epoch ||
	    (room->bytes + bytes > max &&
	     (now_ns - room->counted_ns) / 1000 >= max / COUNTED_BYTES_PER_US))
		*room = (struct ms_room){
		    .epoch = mgmt->epoch, .counted_ns = now_ns, .bytes = records_bytes(mgmt->st)};
	if (room->bytes + bytes > max) {
		log_every(60000, LOG_LVL_WARN, MS_RECORDS_FULL_TEXT);
		return -DER_QUOTA_LIMIT;
	}
	room->bytes += bytes;
	return 0;
}

/* Whoever has made room does not wait for the next count. */
void
ms_room_note(struct mgmt *mgmt, uint32_t kind)
{
	if (kind == MS_CMD_POOL_DESTROY || kind == MS_CMD_CONT_DESTROY ||
	    kind == MS_CMD_CONT_SNAP_DESTROY || kind == MS_CMD_CONT_PROP_SET ||
	    kind == MS_CMD_CONT_ATTR_DEL || kind == MS_CMD_POOL_ATTR_DEL)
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
	return ms_room_take(mgmt, NULL, bytes);
}
