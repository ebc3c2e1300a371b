/*
 * The engine's part in detecting reverted storage (server/mgmt/leader/marks.c). A mark is an epoch
 * that the engine's storage has reached. This file makes new marks after writes, and reports them
 * to the service. It also stores the marks of the ranks that have a replica of the service, for
 * vetting.c.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "server/engine/storage/mirror.h"
#include "server/engine/storage/stamps.h"

enum { PAUSE_MS = 750, COARSE_MS = 50 };

/* Move the shards' stamps from the superblock to their file. After a failure the next heartbeat
 * tries again. */
static void co_fn
filing_run(void *arg)
{
	struct engine *e = arg;

	(void)stamps_file(e->sb, e->sys, e->conf.dir);
	engine_mirror_changed(e, MIRROR_SERVICE);
	e->filing_stamps = false;
	engine_helper_end(e);
}

void co_fn
life_mark(struct engine *e)
{
	if (!e->time_is_final)
		return;
	/* A new map may tell of a resync or a rebuild that has stored something here. */
	if (e->mark == 0 || e->marked_version != e->sys_version)
		atomic_store(&e->wrote, true);
	e->marked_version = e->sys_version;
	if (!e->filing_stamps && stamps_are_many(e->sb))
		e->filing_stamps = engine_helper(e, filing_run, e) == 0;
	if (e->mark == 0)
		(void)engine_ceiling_raise(e, 0);
	else if (atomic_load(&e->wrote) && !atomic_exchange(&e->ceiling_asked, true))
		xs_post(e->sys, &e->ceiling_msg);
	if (e->first_mark == 0)
		e->first_mark = e->mark;
}

/* Store a new mark and send it to the service at once. After a failure the next heartbeat brings
 * it. */
static void co_fn
telling_run(void *arg)
{
	Mgmt__HeartbeatReq req = MGMT__HEARTBEAT_REQ__INIT;
	Mgmt__StorageReport report;
	struct engine *e = arg;

	if (e->mark != 0 && engine_ceiling_raise(e, 0) == 0 && !e->stopping) {
		engine_mirror_await(e);
		life_storage_report(e, &report);
		req.rank = e->sb->rank;
		req.incarnation = e->incarnation;
		req.storage = &report;
		(void)ms_call(e->ms, OPC_MS_STORAGE_MARK, &req.base, NULL, NULL,
			      xs_now_ns(e->sys) + HEARTBEAT_MS * MS_NS);
	}
	atomic_store(&e->telling_mark, false);
	engine_helper_end(e);
}

static void
telling_arrived(struct xs_msg *msg)
{
	struct engine *e = container_of(msg, struct engine, telling_msg);

	if (engine_helper(e, telling_run, e) != 0)
		atomic_store(&e->telling_mark, false);
}

/* Note a write. The first one after a pause has its mark sent at once, because a copy of the
 * storage from any time in that pause lacks the write. */
void
target_mark_soon(struct target *t)
{
	struct engine *e = t->engine;
	uint64_t last = atomic_load_explicit(&e->wrote_ns, memory_order_relaxed);
	uint64_t now = xs_now_ns(t->xs);

	if (!atomic_load_explicit(&e->wrote, memory_order_relaxed))
		atomic_store(&e->wrote, true);
	if (now < last + COARSE_MS * MS_NS)
		return;
	atomic_store(&e->wrote_ns, now);
	if (now < last + PAUSE_MS * MS_NS || t->stopping || atomic_exchange(&e->telling_mark, true))
		return;
	e->telling_msg.fn = telling_arrived;
	xs_post(e->sys, &e->telling_msg);
}

void
life_storage_report(struct engine *e, Mgmt__StorageReport *ret_report)
{
	mgmt__storage_report__init(ret_report);
	ret_report->ceiling = atomic_load(&e->epoch_ceiling);
	ret_report->mark = e->mark;
	if (e->sb->was_closed && !atomic_load(&e->has_joined))
		ret_report->mark = ret_report->ceiling; /* no write came after it */
	ret_report->recorded = e->sb->recorded;
	ret_report->record_now = e->sb->recorded < e->first_mark;
	ret_report->outdated = e->outdated_mark;
}

/* Take the marks from the answer to a heartbeat. They become durable with the next write of the
 * superblock's ceiling. */
void
life_take_marks(struct engine *e, const Mgmt__StorageMarks *marks)
{
	struct superblock *sb = e->sb;
	struct sb_mark all[SB_MARK_MAX];
	uint32_t nr = 0;

	if (marks == NULL)
		return;
	if (marks->recorded > sb->recorded)
		sb->recorded = marks->recorded;
	for (; nr < SB_MARK_MAX && nr < marks->n_ranks && nr < marks->n_marks; nr++) {
		all[nr] = (struct sb_mark){.rank = marks->ranks[nr], .mark = marks->marks[nr]};
		for (uint32_t i = 0; i < sb->mark_nr; i++)
			if (sb->marks[i].rank == all[nr].rank && sb->marks[i].mark > all[nr].mark)
				all[nr].mark = sb->marks[i].mark;
	}
	memcpy(sb->marks, all, nr * sizeof(*all));
	sb->mark_nr = nr;
}

int
target_may_stamp(void *arg)
{
	const struct target *t = arg;

	return atomic_load(&t->engine->has_joined) ? 0 : -DER_AGAIN;
}

struct stamp_msg {
	struct xs_msg msg;
	struct engine *e;
	struct sb_stamp stamp;
};

/* Put a shard's new stamp into the superblock, which is written with the next mark. */
static void
stamp_arrived(struct xs_msg *msg)
{
	struct stamp_msg *m = container_of(msg, struct stamp_msg, msg);

	if (m->e->sb != NULL && sb_stamp_set(m->e->sb, &m->stamp) == 0)
		atomic_store(&m->e->wrote, true);
	atomic_fetch_sub(&m->e->stamp_msg_nr, 1);
	free(m);
}

void
target_stamped(const struct pool_shard *shard, void *arg)
{
	const struct target *t = arg;
	struct stamp_msg *m = t->stopping ? NULL : mem_new(struct stamp_msg);

	if (m == NULL)
		return;
	m->msg.fn = stamp_arrived;
	m->e = t->engine;
	m->stamp = (struct sb_stamp){.target = t->idx, .stamp = shard->conf.stamp};
	uuid_copy(m->stamp.pool, shard->uuid);
	atomic_fetch_add(&t->engine->stamp_msg_nr, 1);
	xs_post(t->engine->sys, &m->msg);
}
