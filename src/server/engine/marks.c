/*
 * The engine's part in detecting storage from the past (server/mgmt/leader/marks.c): it makes and
 * reports its marks.
 *
 * A replica of the management service must not vote with an outdated log, and it would vote before
 * any leader can judge it. So every engine also stores the marks of the ranks that have a replica,
 * and an engine asks the other replicas' engines before it starts its own.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "proto/opcodes.h"
#include "server/engine/storage/stamps.h"

enum { ASK_PEER_MS = 500, PAUSE_MS = 750, COARSE_MS = 50 };

static bool
has_marks(const struct engine *e)
{
	return (engine_features(e) & FEAT_STORAGE_MARKS) != 0;
}

/* After a failure the next heartbeat tries again. */
static void co_fn
filing_run(void *arg)
{
	struct engine *e = arg;

	(void)stamps_file(e->sb, e->sys, e->conf.dir);
	e->filing_stamps = false;
	engine_helper_end(e);
}

void co_fn
life_mark(struct engine *e)
{
	if (!has_marks(e) || !e->time_is_final)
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

/* After a failure the heartbeats bring the mark. */
static void co_fn
telling_run(void *arg)
{
	Mgmt__HeartbeatReq req = MGMT__HEARTBEAT_REQ__INIT;
	Mgmt__StorageReport report;
	struct engine *e = arg;

	if (e->mark != 0 && engine_ceiling_raise(e, 0) == 0 && !e->stopping) {
		life_storage_report(e, &report);
		req.rank = e->sb->rank;
		req.incarnation = e->incarnation;
		req.storage = &report;
		(void)ms_call(e->ms, OPC_MS_STORAGE_MARK, &req.base, NULL, NULL,
			      xs_now_ns(e->sys) + HEARTBEAT_MS * 1000000ull);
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

/* A copy from any time in a pause lacks the first write after it, so that mark is sent at once. */
void
target_mark_soon(struct target *t)
{
	struct engine *e = t->engine;
	uint64_t last = atomic_load_explicit(&e->wrote_ns, memory_order_relaxed);
	uint64_t now = xs_now_ns(t->xs);

	if (!atomic_load_explicit(&e->wrote, memory_order_relaxed))
		atomic_store(&e->wrote, true);
	if (now < last + COARSE_MS * 1000000ull)
		return;
	atomic_store(&e->wrote_ns, now);
	if (now < last + PAUSE_MS * 1000000ull || t->stopping ||
	    (engine_features(e) & FEAT_LAST_COPIES) == 0 || atomic_exchange(&e->telling_mark, true))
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

/* They are stored with the next ceiling. */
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

	if (!has_marks(t->engine))
		return -DER_NOTSUPPORTED;
	return atomic_load(&t->engine->has_joined) ? 0 : -DER_AGAIN;
}

struct stamp_msg {
	struct xs_msg msg;
	struct engine *e;
	struct sb_stamp stamp;
};

/* The superblock stores it with the next mark. */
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

struct peer_ask {
	struct engine *e;
	const char *uri;
	uint64_t mark;
};

/* This rank's mark as the other engine knows it, if the storage is older. Otherwise 0. */
static uint64_t
mark_missed(const struct superblock *sb, const Eng__PingRep *rep)
{
	if (rep->system_uuid.len != sizeof(uuid_t) ||
	    uuid_compare(rep->system_uuid.data, sb->system_uuid) != 0)
		return 0;
	for (size_t i = 0; i < rep->n_mark_ranks && i < rep->n_marks; i++)
		if (rep->mark_ranks[i] == sb->rank && rep->marks[i] > sb->epoch_ceiling)
			return rep->marks[i];
	return 0;
}

/* Returns whether the peer has answered. */
static bool co_fn
peer_ask_once(struct peer_ask *ask, struct rpc_peer *peer, uint64_t deadline_ns)
{
	struct rpc_call call = {.opc = OPC_ENG_PING, .deadline_ns = deadline_ns};
	bool answered = rpc_call_send(ask->e->ep, peer, &call) == 0;
	Eng__PingRep *rep = NULL;

	if (answered && call.status == 0)
		rep = eng__ping_rep__unpack(NULL, call.reply_len, call.reply);
	if (rep != NULL) {
		ask->mark = mark_missed(ask->e->sb, rep);
		eng__ping_rep__free_unpacked(rep, NULL);
	}
	rpc_call_fini(&call);
	return answered;
}

/* A peer that has not seen this machine go sends its first answer over the old connection. */
static int co_fn
peer_ask_run(void *arg)
{
	struct peer_ask *ask = arg;
	uint64_t deadline_ns = xs_now_ns(ask->e->sys) + ASK_PEER_MS * 1000000ull;
	struct rpc_peer *peer;

	if (rpc_peer_get(ask->e->ep, ask->uri, &peer) != 0)
		return 0;
	if (!peer_ask_once(ask, peer, deadline_ns) && xs_now_ns(ask->e->sys) < deadline_ns)
		(void)peer_ask_once(ask, peer, deadline_ns);
	rpc_peer_put(peer);
	return 0;
}

static bool
is_asked(const struct engine *e, const struct peer_ask *asks, uint32_t nr, const char *uri)
{
	for (uint32_t i = 0; i < nr; i++)
		if (strcmp(asks[i].uri, uri) == 0)
			return true;
	return strcmp(uri, e->uri) == 0;
}

/* The copy may not know all replicas yet, so it also asks the configured addresses. */
uint64_t co_fn
life_missed_mark(struct engine *e)
{
	struct peer_ask asks[SB_URI_MAX];
	struct co_group group;
	const char *uri;
	uint32_t nr = 0;
	uint64_t mark = 0;

	if (!has_marks(e) || !mgmt_is_stored(e->sys, e->conf.dir))
		return 0;
	co_group_init(&group);
	for (uint32_t i = 0; nr < SB_URI_MAX && (uri = e->hints.replica_uri(i, e)) != NULL; i++) {
		if (is_asked(e, asks, nr, uri))
			continue;
		asks[nr] = (struct peer_ask){.e = e, .uri = uri};
		(void)co_group_spawn(&group, peer_ask_run, &asks[nr++]);
	}
	(void)co_group_join(&group);
	for (uint32_t i = 0; i < nr; i++)
		mark = asks[i].mark > mark ? asks[i].mark : mark;
	return mark;
}
