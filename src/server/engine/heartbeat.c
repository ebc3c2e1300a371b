/*
 * The engine as a member of the system: join, heartbeats, and handing what their answers bring to
 * the targets.
 *
 * Join is repeated for ever: an engine without a management service waits for it. Heartbeats go
 * every HEARTBEAT_MS; each answer extends the lease, counted from the moment before its request was
 * sent, so the lease ends here before it ends for anybody else. An answer also brings what changed:
 * pool maps, destroyed containers, replicas. The lease is extended only by an answer that leaves
 * nothing to fetch: an engine that may serve knows everything that was decided before.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/conversion.h"
#include "proto/leases.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/engine/checks.h"
#include "server/engine/storage/devices.h"
#include "server/engine/storage/keys.h"
#include "server/engine/storage/mirror.h"
#include "server/engine/storage/unopened.h"
#include "server/engine/usage.h"

enum {
	RETRY_MS = 1000,
};

static int co_fn
key_there(struct target *t, void *arg)
{
	cont_tab_set_key(&t->conts, arg);
	return 0;
}

static int co_fn
take_key(struct engine *e, const ProtobufCBinaryData *key)
{
	uint8_t derived[CAP_KEY_BYTES];
	int rc;

	if (key->len != CAP_KEY_BYTES)
		return 0;
	rc = cap_key_derive(rpc_ep_key(e->ep), key->data, derived);
	if (rc != 0 || (e->has_key && memcmp(e->cap_key, derived, CAP_KEY_BYTES) == 0))
		return rc;
	memcpy(e->cap_key, derived, CAP_KEY_BYTES);
	e->has_key = true;
	return engine_each_target(e, key_there, e->cap_key);
}

static int co_fn
map_there(struct target *t, void *arg)
{
	const uint64_t clock = hlc_now(&t->objs.hlc, env_real_ns(xs_env(t->xs)));

	/* Until it joins, an engine counts from its stored time. Others may have aggregated beyond
	 * that, so a rebuild must not take it for copied_to. */
	pool_tab_set_map(&t->pools, arg, atomic_load(&t->engine->has_joined) ? clock : 0);
	dtx_map_changed(&t->dtx);
	obj_delegs_map_changed(&t->objs.delegs, arg);
	return 0;
}

struct new_settings {
	uuid_t pool;
	struct pool_settings settings;
};

static int co_fn
settings_there(struct target *t, void *arg)
{
	const struct new_settings *n = arg;

	pool_tab_set_settings(&t->pools, n->pool, &n->settings);
	target_agg_wake(t);
	scrub_look(t, n->pool);
	atomic_store(&t->engine->usage_changed, true);
	return 0;
}

static int co_fn
take_settings(struct engine *e, const Mgmt__PoolMap *msg)
{
	struct new_settings n;
	int rc;

	if (msg->settings == NULL || msg->pool_uuid.len != sizeof(uuid_t))
		return 0;
	memcpy(n.pool, msg->pool_uuid.data, sizeof(uuid_t));
	n.settings = (struct pool_settings){
	    .version = msg->settings->version,
	    .data_thresh = msg->settings->data_thresh,
	    .reclaim = msg->settings->reclaim,
	    .scrub = msg->settings->scrub,
	    .scrub_freq = msg->settings->scrub_freq,
	    .scrub_thresh = msg->settings->scrub_thresh,
	    .checkpoint = msg->settings->checkpoint,
	    .checkpoint_freq = msg->settings->checkpoint_freq,
	    .checkpoint_thresh = msg->settings->checkpoint_thresh,
	    .space_rb = msg->settings->space_rb,
	    .quota_version = msg->settings->quota_version,
	};
	rc = engine_take_sizes(e, n.pool, msg->settings->scm_bytes, msg->settings->nvme_bytes);
	return rc != 0 ? rc : engine_each_target(e, settings_there, &n);
}

static bool
says_down(const struct engine *e, const Mgmt__PoolMap *map)
{
	for (size_t i = 0; i < map->n_targets; i++) {
		if (map->targets[i]->rank == atomic_load(&e->rank) &&
		    map->targets[i]->state == TGT_ST_DOWN && !map->targets[i]->failed)
			return true;
	}
	return false;
}

/* Who has heard of one replica only, and loses that, asks others: they know where the service is.
 */
static void
learn_ranks(struct engine *e, const Mgmt__PoolMap *map)
{
	enum { ENOUGH = 4 };

	if (e->ms == NULL)
		return; /* not joined yet */
	for (size_t i = 0; i < map->n_ranks && ms_conn_uri_nr(e->ms) < ENOUGH; i++)
		ms_conn_set_uris(e->ms, (const char *const *)&map->ranks[i]->uri, 1);
}

int co_fn
engine_take_maps(struct engine *e, Mgmt__PoolMap *const *maps, size_t nr)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < nr; i++) {
		struct pool_map *map;

		rc = engine_map_update(e, maps[i], &map);
		if (rc == -DER_INVAL) {
			log_err("a pool map of the management service is inconsistent");
			rc = 0;
			continue;
		}
		if (rc == 0) {
			engine_copy_note_map(e, maps[i], map);
			rc = engine_each_target(e, map_there, map);
			pool_map_put(map);
		}
		e->has_peers |= maps[i]->n_ranks > 1;
		if (rc == 0 && says_down(e, maps[i]))
			e->down = true;
		if (rc == 0)
			learn_ranks(e, maps[i]);
		if (rc == 0)
			rc = take_settings(e, maps[i]);
		if (rc == 0)
			rc = engine_take_release(e, maps[i]);
	}
	return rc;
}

struct dead_one {
	const uint8_t *ids; /* pool and container */
	uint64_t now_ms;
};

static int co_fn
dead_there(struct target *t, void *arg)
{
	const struct dead_one *d = arg;

	target_agg_wake(t);
	return cont_tab_destroy(&t->conts, d->ids, d->ids + 16, d->now_ms);
}

int co_fn
engine_take_dead(struct engine *e, const ProtobufCBinaryData *dead, size_t nr)
{
	struct dead_one d = {.now_ms = env_real_ns(e->env) / 1000000};
	int rc = 0;

	for (size_t i = 0; i < nr; i++) {
		int rc2;

		if (dead[i].len != 32)
			continue;
		d.ids = dead[i].data;
		rc2 = engine_each_target(e, dead_there, &d);
		/* A shard that cannot be opened cannot be cleaned either; it does not serve. */
		if (rc2 == -DER_NOMEM)
			rc = rc2;
	}
	return rc;
}

struct revoking {
	const Mgmt__Revocation *msg;
	_Atomic bool busy;
};

static int co_fn
revoke_there(struct target *t, void *arg)
{
	struct revoking *r = arg;
	const Mgmt__Revocation *m = r->msg;
	uint64_t now_ms = env_real_ns(xs_env(t->xs)) / 1000000;
	const uint8_t *cont = m->cont.len != 0 ? m->cont.data : NULL;

	if (m->session == 0 || cont == NULL)
		return cont_tab_revoke(&t->conts, m->pool.data, cont, m->version, now_ms);
	for (size_t i = 0; i <= m->n_further; i++) {
		const int rc = cont_tab_fence(&t->conts, m->pool.data, cont,
					      i == 0 ? m->session : m->further[i - 1], now_ms);

		if (rc == -DER_BUSY)
			atomic_store(&r->busy, true);
		else if (rc != 0)
			return rc;
	}
	return 0;
}

int co_fn
engine_take_revoked(struct engine *e, Mgmt__Revocation *const *revoked, size_t nr)
{
	struct revoking r = {0};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < nr; i++) {
		if (revoked[i]->pool.len != sizeof(uuid_t) ||
		    (revoked[i]->cont.len != 0 && revoked[i]->cont.len != sizeof(uuid_t)))
			return -DER_PROTO;
		r.msg = revoked[i];
		if (e->revoked_version < r.msg->version)
			e->revoked_version = r.msg->version;
		rc = engine_each_target(e, revoke_there, &r);
	}
	return rc == 0 && atomic_load(&r.busy) ? -DER_BUSY : rc;
}

static void
take_uris(struct engine *e, char *const *uris, size_t nr, bool *ret_changed)
{
	bool votes = false;

	if (nr == 0)
		return;
	if (sb_set_uris(e->sb, uris, nr))
		*ret_changed = true;
	if (e->conf.on_replicas != NULL && (*ret_changed || atomic_load(&e->lease_until_ns) == 0))
		e->conf.on_replicas(uris, nr, e->conf.cb_arg);
	ms_conn_set_uris(e->ms, (const char *const *)uris, (uint32_t)nr);
	for (size_t i = 0; i < nr; i++) {
		mgmt_greet(e->mgmt, uris[i]);
		votes |= strcmp(uris[i], e->uri) == 0;
	}
	if (!votes)
		life_replica_doubt(e);
}

/* The service may be at other addresses now, which daos_server can find. */
static void
search_set(struct engine *e, bool searching)
{
	if (e->searching != searching && e->conf.on_search != NULL && !e->stopping)
		e->conf.on_search(searching, e->conf.cb_arg);
	e->searching = searching;
}

static void
missing_look(struct engine *e)
{
	bool missing = e->conf.on_missing != NULL && mgmt_misses_rank(e->mgmt);

	if (e->missing != missing && !e->stopping)
		e->conf.on_missing(missing, e->conf.cb_arg);
	e->missing = missing;
}

/* From this write on, a release that lacks one of them refuses the storage. */
static int co_fn
take_features(struct engine *e, uint64_t features)
{
	int rc;

	if ((features & ~engine_features(e)) == 0)
		return 0;
	e->sb->features |= features;
	rc = sb_write(e->sb);
	if (rc != 0)
		return rc;
	atomic_store(&e->features, e->sb->features);
	life_tell_system(e);
	life_upgrade_replica(e);
	engine_mirror_retry(e);
	return 0;
}

/* The engine has taken a page of news. next NULL: it was the last one. */
static void
news_taken(struct engine *e, uint64_t sys_version, const Mgmt__NewsPos *next)
{
	e->sys_version = sys_version;
	e->news_pos = (struct news_pos){0};
	if (next == NULL || next->pool.len != sizeof(uuid_t) || next->id.len != sizeof(uuid_t))
		return;
	e->news_pos = (struct news_pos){
	    .version = next->version, .tomb_at = next->tomb_at, .stage = next->stage};
	uuid_copy(e->news_pos.pool, next->pool.data);
	uuid_copy(e->news_pos.id, next->id.data);
}

static Mgmt__NewsPos *
news_wanted(struct engine *e, Mgmt__NewsPos *msg)
{
	mgmt__news_pos__init(msg);
	if (e->news_pos.version == 0)
		return msg;
	msg->version = e->news_pos.version;
	msg->tomb_at = e->news_pos.tomb_at;
	msg->stage = e->news_pos.stage;
	msg->pool = msg_uuid(e->news_pos.pool);
	msg->id = msg_uuid(e->news_pos.id);
	return msg;
}

/* --- join --- */

enum { JOIN_AT_ONCE = 1, JOIN_LATER = 2 }; /* results: the storage is outdated */

static int co_fn
take_join(struct engine *e, const Mgmt__JoinRep *rep, uint64_t sent_ns)
{
	bool changed = false;
	int rc;

	if (rep->outdated != NULL) {
		rc = life_outdated(e, rep->outdated);
		return rc == 0 ? JOIN_AT_ONCE : JOIN_LATER;
	}
	if (rep->cap_key.len != CAP_KEY_BYTES || rep->rank == MGMT_RANK_NONE)
		return -DER_PROTO;
	e->storage_passed = true;
	life_take_time(e, rep->time, sent_ns);
	if (rep->system_uuid.len == 16 && uuid_is_null(e->sb->system_uuid)) {
		uuid_copy(e->sb->system_uuid, rep->system_uuid.data);
		ms_conn_set_system(e->ms, ms_system_tag(e->sb->system_uuid, sizeof(uuid_t)));
		life_tell_system(e);
		changed = true;
	}
	if (e->sb->rank != rep->rank) {
		e->sb->rank = rep->rank;
		changed = true;
	}
	engine_retire_replica(e, rep->generation, true);
	take_uris(e, rep->replica_uris, rep->n_replica_uris, &changed);
	rc = changed ? sb_write(e->sb) : 0;
	if (rc == 0)
		rc = life_drop_outdated_replica(e);
	if (rc == 0)
		rc = take_features(e, rep->features);
	if (rc == 0 && !atomic_load(&e->has_joined))
		engine_mirror_sync(e);
	if (rc == 0 && !atomic_load(&e->has_joined) && e->conf.restored)
		rc = life_assume_all_read(e);
	if (rc == 0)
		rc = take_key(e, &rep->cap_key);
	if (rc == 0)
		rc = engine_take_dead(e, rep->dead_conts, rep->n_dead_conts);
	if (rc == 0)
		rc = engine_take_maps(e, rep->maps, rep->n_maps);
	if (rc == 0)
		rc = engine_take_snaps(e, rep->snaps, rep->n_snaps);
	if (rc == 0)
		rc = engine_take_revoked(e, rep->revoked, rep->n_revoked);
	if (rc == 0) {
		atomic_store(&e->rank, rep->rank);
		atomic_store(&e->has_joined, true);
		news_taken(e, rep->sys_version, rep->news_pos);
	}
	return rc;
}

static int co_fn
join_once(struct engine *e)
{
	enum { JOIN_MS = 30000 }; /* then it looks whether the service waits for its replica */
	uint64_t scm_free, nvme_free;
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	Mgmt__NewsPos first_page = MGMT__NEWS_POS__INIT;
	uint64_t sent_ns = xs_now_fresh_ns(e->sys);
	Mgmt__StorageReport storage;
	Mgmt__StorageMarks heard = MGMT__STORAGE_MARKS__INIT;
	uint32_t heard_ranks[SB_MARK_MAX];
	uint64_t heard_marks[SB_MARK_MAX];
	Mgmt__Encryption encryption;
	Mgmt__ClockReport clock;
	ProtobufCMessage *rep = NULL;
	int rc = engine_unopened(e, &req.unopened);

	req.uuid = msg_uuid(e->sb->uuid);
	req.rank = e->sb->rank != MGMT_RANK_NONE ? e->sb->rank : e->conf.rank;
	req.uri = e->uri;
	req.target_nr = e->target_nr;
	req.fault_domain = (char *)(e->conf.fault_domain != NULL ? e->conf.fault_domain : "");
	req.incarnation = e->incarnation;
	req.whole_to = e->whole_to;
	req.known_version = engine_copy_version(e);
	life_clock_report(e, &clock);
	req.clock = &clock;
	life_storage_report(e, &storage);
	heard.n_ranks = heard.n_marks = sb_marks_list(e->sb, heard_ranks, heard_marks);
	heard.ranks = heard_ranks;
	heard.marks = heard_marks;
	storage.heard = &heard;
	req.storage = &storage;
	req.release = release_own();
	req.encryption = engine_encryption(e, &encryption);
	if (!uuid_is_null(e->sb->system_uuid))
		req.system_uuid = msg_uuid(e->sb->system_uuid);
	req.replace = e->conf.replace && e->sb->rank == MGMT_RANK_NONE;
	req.n_unreached = life_reach_report(e, &req.unreached);
	req.bar_id = e->bar_id;
	req.crawls = e->crawl.crawls;
	req.news_pos = &first_page;
	req.control_addr = (char *)(e->conf.control_addr != NULL ? e->conf.control_addr : "");
	engine_space(e, &req.scm_total, &scm_free, &req.nvme_total, &nvme_free);
	if (rc == 0)
		rc = ms_call(e->ms, OPC_MS_JOIN, &req.base, &mgmt__join_rep__descriptor, &rep,
			     xs_now_ns(e->sys) + JOIN_MS * 1000000ull);
	free(req.unopened.data);
	life_reach_joined(e, rc);
	if (rc == 0)
		rc = take_join(e, (const Mgmt__JoinRep *)rep, sent_ns);
	protobuf_c_message_free_unpacked(rep, NULL);
	return rc;
}

/* It fires by the end of a heartbeat's period, also if the heartbeat takes longer. */
struct pulse {
	struct xs_timer timer;
	struct engine *e;
	uint64_t due_ns; /* 0: it has fired */
};

static void
pulse_fired(struct xs_timer *t)
{
	struct pulse *p = t->arg;

	crawl_note(&p->e->crawl, p->due_ns, xs_now_ns(p->e->sys));
	p->due_ns = 0;
}

static void
pulse_arm(struct pulse *p, uint64_t due_ns)
{
	if (p->due_ns != 0)
		return;
	p->due_ns = crawl_next_ns(&p->e->crawl, xs_now_ns(p->e->sys), due_ns);
	xs_timer_arm(p->e->sys, &p->timer, p->due_ns);
}

static void co_fn
join_pause(struct engine *e)
{
	uint64_t until_ns = xs_now_ns(e->sys) + RETRY_MS * 1000000ull;

	life_sleep(e, until_ns);
	crawl_note(&e->crawl, until_ns, xs_now_ns(e->sys));
}

/* Waits while the engine is withdrawn, or has handed over. False: it is stopping. */
static bool co_fn
in_service(struct engine *e)
{
	while ((e->withdrawn || e->left) && !e->stopping)
		life_sleep(e, xs_now_ns(e->sys) + HEARTBEAT_MS * 1000000ull);
	return !e->stopping;
}

bool co_fn
life_join(struct engine *e)
{
	if (ms_conn_uri_nr(e->ms) == 0)
		log_note("waiting until daos_server has found the management service");
	e->awaits_uri = true;
	while (!e->stopping && ms_conn_uri_nr(e->ms) == 0)
		co_waitq_wait(&e->wake, 0);
	e->awaits_uri = false;
	while (in_service(e)) {
		int rc = life_conversion_check(e);

		if (rc == 0)
			rc = join_once(e);
		if (rc == 0) {
			log_note("joined as rank %u", e->sb->rank);
			e->down = false; /* its maps have the rank back */
			return true;
		}
		if (rc == JOIN_LATER)
			life_sleep(e, xs_now_ns(e->sys) + HEARTBEAT_MS * 1000000ull);
		if (rc > 0)
			continue;
		if (life_refused(e, rc))
			return false;
		if (rc == -DER_OOG || rc == -DER_EVICTED)
			log_every(
			    60000, LOG_LVL_ERR,
			    "this rank is out of service, because other ranks cannot work with "
			    "it; 'dmg system query' says why");
		else if (rc == -DER_DF_INCOMPT)
			log_every(60000, LOG_LVL_ERR,
				  "this engine waits, because " CONVERSION_TEXT);
		else if (!e->stopping)
			log_every(10000, LOG_LVL_ERR,
				  "this engine cannot join the system, and tries again: " ERR_F,
				  ERR_P(rc));
		life_revive_mgmt(e);
		join_pause(e);
	}
	return false;
}

/* --- heartbeats --- */

enum beat {
	BEAT_OK,
	BEAT_MORE,
	BEAT_REJOIN,
	BEAT_FAILED,
};

static int
take_shares(struct engine *e, const Mgmt__HeartbeatRep *rep)
{
	uint32_t pct =
	    rep->rebuild_pct > 0 && rep->rebuild_pct < 100 ? rep->rebuild_pct : FAIR_REBUILD_PCT;

	for (uint32_t i = 0; i < e->target_nr; i++)
		e->targets[i].steps.rebuild_pct = pct;
	return share_limits_set(&e->limits, rep->rates, rep->n_rates, xs_now_ns(e->sys));
}

static enum beat co_fn
take_beat(struct engine *e, const Mgmt__HeartbeatRep *rep, uint64_t sent_ns)
{
	uint64_t lease_ms = rep->lease_ms < LEASE_MS ? rep->lease_ms : LEASE_MS;
	bool changed = false, draining;
	int rc;

	life_reach_take(e, rep);
	if (rep->rejoin)
		return BEAT_REJOIN;
	life_take_time(e, rep->time, sent_ns);
	life_take_marks(e, rep->marks);
	rc = take_features(e, rep->features);
	if (rc == 0)
		rc = take_shares(e, rep);
	if (rc == 0)
		rc = take_key(e, &rep->cap_key);
	if (rc == 0)
		rc = engine_take_dead(e, rep->dead_conts, rep->n_dead_conts);
	if (rc == 0)
		rc = engine_take_maps(e, rep->maps, rep->n_maps);
	if (rc == 0)
		rc = engine_take_snaps(e, rep->snaps, rep->n_snaps);
	if (rc == 0)
		rc = engine_take_revoked(e, rep->revoked, rep->n_revoked);
	/* The service may count an engine without a lease as done with a fence. One with a lease is
	 * asked, and hears of the fence again until the session's updates have ended. */
	draining = rc == -DER_BUSY && !rep->more &&
		   xs_now_fresh_ns(e->sys) < atomic_load(&e->lease_until_ns);
	if (draining)
		rc = 0;
	if (rc == -DER_STALE)
		news_taken(e, 0, NULL); /* the next answer has everything whole */
	if (rc != 0)
		return rc == -DER_STALE ? BEAT_MORE : BEAT_FAILED;
	take_uris(e, rep->replica_uris, rep->n_replica_uris, &changed);
	if (changed)
		(void)sb_write(e->sb); /* only a help for the next start */
	if (!draining)
		news_taken(e, rep->sys_version, rep->news_pos);
	if (rep->more)
		return BEAT_MORE;
	if (engine_snaps_current(e, sent_ns, rep->snap_busy) != 0)
		return BEAT_FAILED;
	heard_take(&e->heard, rep, sent_ns);
	e->service_needs_server = rep->needs_server;
	engine_usage_beat(e, rep);
	if (!e->stopping && !e->left)
		atomic_store(&e->lease_until_ns, sent_ns + lease_ms * 1000000);
	engine_copy_poll(e);
	return BEAT_OK;
}

static enum beat co_fn
beat_once(struct engine *e)
{
	uint64_t sent_ns = xs_now_fresh_ns(e->sys);
	Mgmt__HeartbeatReq req = MGMT__HEARTBEAT_REQ__INIT;
	Mgmt__NewsPos news_pos;
	Mgmt__StorageReport storage;
	Mgmt__Encryption encryption;
	Mgmt__ClockReport clock;
	ProtobufCMessage *rep = NULL;
	uint64_t scm_total, nvme_total;
	enum beat beat;
	int rc;

	req.rank = e->sb->rank;
	req.incarnation = e->incarnation;
	req.sys_version = e->sys_version;
	req.news_pos = news_wanted(e, &news_pos);
	req.n_unreached = life_reach_report(e, &req.unreached);
	req.crawls = e->crawl.crawls;
	req.no_lease = atomic_load(&e->lease_until_ns) <= sent_ns;
	life_clock_report(e, &clock);
	req.clock = &clock;
	life_storage_report(e, &storage);
	req.storage = &storage;
	req.device_failed = engine_device_failed(e);
	engine_checks_beat(e, &req);
	req.release = release_own();
	req.encryption = engine_encryption(e, &encryption);
	engine_space(e, &scm_total, &req.scm_free, &nvme_total, &req.nvme_free);
	req.rates = share_limits_report(&e->limits, &req.n_rates);
	rc = ms_call(e->ms, OPC_MS_HEARTBEAT, &req.base, &mgmt__heartbeat_rep__descriptor, &rep,
		     sent_ns + HEARTBEAT_DEADLINE_MS * 1000000ull);
	free((void *)req.rates);
	search_set(e, rc != 0);
	missing_look(e);
	if (rc != 0) {
		log_every(10000, LOG_LVL_WARN, "no answer to the heartbeat: " ERR_F, ERR_P(rc));
		life_revive_mgmt(e);
		return BEAT_FAILED;
	}
	beat = take_beat(e, (const Mgmt__HeartbeatRep *)rep, sent_ns);
	protobuf_c_message_free_unpacked(rep, NULL);
	return beat;
}

/* A rank that did not stop was taken off: from when on may it lack changes? If it had no lease
 * since it joined, what it said then still holds. */
static void
cut_off(struct engine *e)
{
	uint64_t now = xs_now_ns(e->sys), until = atomic_exchange(&e->lease_until_ns, 0);
	uint64_t ago_ms = (until < now ? (now - until) / 1000000 : 0) + LEASE_MS + WHOLE_BEFORE_MS;

	if (until != 0)
		e->whole_to =
		    life_epoch_before(hlc_from_ns(env_unstepped_ns(e->env, ago_ms)), ago_ms);
}

static void co_fn
heartbeats_run(struct engine *e, struct pulse *pulse)
{
	e->periods_ns = xs_now_ns(e->sys);
	while (in_service(e)) {
		uint64_t begin = xs_now_ns(e->sys);

		if (e->down) { /* it was silent for too long */
			cut_off(e);
			return;
		}
		pulse_arm(pulse, life_next_period_ns(e, begin, HEARTBEAT_MS));
		if (life_ceiling_is_due(e))
			engine_ceiling_raise(e, 0);
		life_mark(e);
		engine_mirror_await(e);
		switch (beat_once(e)) {
		case BEAT_MORE:
			continue;
		case BEAT_REJOIN:
			cut_off(e);
			return;
		case BEAT_OK:
		case BEAT_FAILED:
			life_end_mgmt(e, true);
			life_sleep(e, life_next_period_ns(e, begin, HEARTBEAT_MS));
			break;
		}
	}
}

void co_fn
life_heartbeats(struct engine *e)
{
	struct pulse pulse = {.e = e};

	xs_timer_init(&pulse.timer, pulse_fired, &pulse);
	heartbeats_run(e, &pulse);
	xs_timer_cancel(&pulse.timer);
}
