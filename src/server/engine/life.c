/*
 * The life of an engine on its system xstream.
 *
 *	superblock -> clock -> management service (if a replica) -> pools -> READY -> join ->
 *	JOINED -> heartbeats
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "proto/opcodes.h"
#include "server/engine/usage.h"
#include "base/mem.h"
#include "server/engine/checks.h"
#include "server/engine/storage/keys.h"
#include "server/engine/storage/mirror.h"
#include "server/engine/storage/stamps.h"
#include "store/crypt/crypt.h"

uint64_t
life_next_period_ns(const struct engine *e, uint64_t now_ns, uint32_t period_ms)
{
	uint64_t period_ns = period_ms * 1000000ull;

	return now_ns + period_ns - (now_ns - e->periods_ns) % period_ns;
}

void co_fn
life_sleep(struct engine *e, uint64_t until_ns)
{
	while (!e->stopping && xs_now_ns(e->sys) < until_ns)
		co_waitq_wait(&e->wake, until_ns);
}

static void
life_tell_state(struct engine *e, uint32_t state)
{
	if (e->conf.on_state != NULL && !e->stopping)
		e->conf.on_state(state, atomic_load(&e->rank), e->conf.cb_arg);
}

void
life_tell_system(struct engine *e)
{
	if (e->conf.on_system != NULL && !uuid_is_null(e->sb->system_uuid))
		e->conf.on_system(e->sb->system_uuid, e->sb->features, e->conf.cb_arg);
}

void
life_fail(struct engine *e, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (e->stopping)
		return;
	log_crit("%s", text);
	life_tell_state(e, SYS_ST_ERRORED);
	if (e->conf.on_error != NULL)
		e->conf.on_error(text, e->conf.cb_arg);
}

/* --- superblock --- */

/* Storage that has never joined holds nothing but the superblock. Without that it is empty again.
 */
static void co_fn
await_format(struct engine *e, const char *why)
{
	(void)e->dir->ops->unlink(e->dir, SB_DEV_NAME);
	engine_keys_erase(e);
	life_fail(e, "%s", why);
	life_tell_state(e, SYS_ST_AWAIT_FORMAT);
}

/* Is it the name of a pool's device? */
static bool
pool_of_name(const char *name, uuid_t ret_uuid)
{
	char text[37];

	if (strlen(name) < 38 || name[36] != '.')
		return false;
	memcpy(text, name, 36);
	text[36] = '\0';
	return uuid_parse(text, ret_uuid) == 0;
}

static int
is_pool_file(const char *name, uint64_t size, void *arg)
{
	uuid_t uuid;

	return pool_of_name(name, uuid) ? 1 : 0;
}

static int co_fn
open_superblock(struct engine *e)
{
	struct superblock *sb;
	bool is_new;
	int rc;

	rc = sb_open(&e->watch.dir, e->sys, &sb, &is_new);
	if (rc == -DER_DF_INCOMPT) {
		life_fail(e, "storage was upgraded by a later release than " RELEASE_NAME
			     "; install that release again");
		return rc;
	}
	if (rc == -DER_CSUM && e->keys != NULL) {
		life_fail(e, KEYRING_FILE " does not decrypt " SB_DEV_NAME
					  "; put back this engine's " KEYRING_FILE
					  ". If it is the right one, " SB_DEV_NAME " is damaged");
		return rc;
	}
	if (rc != 0) {
		life_fail(e, "superblock of the engine cannot be read: %s (%d)", err_text(rc), rc);
		return rc;
	}
	e->sb = sb;
	sb->pools_doubtful |= e->conf.restored;
	atomic_store(&e->features, sb->features);
	rc = is_new && !e->conf.replace ? e->dir->ops->list(e->dir, is_pool_file, NULL) : 0;
	if (rc == -DER_NOMEM) {
		life_fail(e, "storage cannot be listed: %s (%d)", err_text(rc), rc);
		return rc;
	}
	if (rc == 1) {
		await_format(
		    e, "storage has files of pools, but no superblock; mount all of it, or give "
		       "the files up with 'dmg storage format --replace'");
		return -DER_NONEXIST;
	}
	if (is_new) {
		env_rand_fill(e->env, sb->uuid, sizeof(sb->uuid));
		sb->uuid[6] = (sb->uuid[6] & 0x0f) | 0x40; /* RFC 4122, version 4 */
		sb->uuid[8] = (sb->uuid[8] & 0x3f) | 0x80;
		strncpy(sb->system_name, e->conf.system_name, sizeof(sb->system_name) - 1);
		sb->target_nr = e->conf.target_nr;
		rc = sb_write(sb);
		if (rc != 0)
			life_fail(e, "superblock of the engine cannot be written: %s (%d)",
				  err_text(rc), rc);
		return rc;
	}
	if (strcmp(sb->system_name, e->conf.system_name) != 0) {
		life_fail(e, "storage belongs to system '%s', not to '%s'", sb->system_name,
			  e->conf.system_name);
		return -DER_INVAL;
	}
	if (sb->target_nr != e->conf.target_nr) {
		life_fail(e, "storage was formatted for %u targets, %u are configured",
			  sb->target_nr, e->conf.target_nr);
		return -DER_INVAL;
	}
	if (e->conf.rank != MGMT_RANK_NONE && sb->rank != MGMT_RANK_NONE &&
	    sb->rank != e->conf.rank)
		log_warn("storage is that of rank %u; the wanted rank %u is ignored", sb->rank,
			 e->conf.rank);
	if (sb->rank != MGMT_RANK_NONE)
		atomic_store(&e->rank, sb->rank);
	return 0;
}

bool co_fn
life_refused(struct engine *e, int rc)
{
	bool empty = e->sb->rank == MGMT_RANK_NONE && e->mgmt == NULL;

	if (rc == -DER_OP_NOT_PERMITTED) {
		life_fail(e,
			  "this storage is that of rank %u, which was removed from the system; to "
			  "join as a new rank, give the engine other storage, set no 'rank', and "
			  "run 'dmg storage format'",
			  e->sb->rank);
		life_tell_state(e, SYS_ST_ERRORED);
		return true;
	}
	if (rc == -DER_NOTSUPPORTED) {
		life_fail(e, "the system has features that release " RELEASE_NAME
			     " lacks; install the release that 'dmg system query -v' shows");
		life_tell_state(e, SYS_ST_ERRORED);
		return true;
	}
	if (rc == -DER_NOTAPPLICABLE) {
		life_fail(
		    e, "storage is newer than the recovered management service, and may have the "
		       "only copy of later changes; run 'dmg system stop' and recover again");
		life_tell_state(e, SYS_ST_ERRORED);
		return true;
	}
	if (rc == -DER_EXIST && empty)
		await_format(
		    e, "storage is empty, but this engine was a rank of the system; mount its "
		       "storage, or run 'dmg storage format --replace'");
	else if (rc == -DER_NO_CERT && empty)
		await_format(e, "containers of this system demand encryption; set "
				"encryption_key_file, restart daos_server, and format again");
	else if (rc == -DER_NONEXIST && empty && e->conf.replace)
		await_format(
		    e, "no rank had this engine's address; set its 'rank' in daos_server.yml, "
		       "or run 'dmg storage format' without --replace");
	else
		return false;
	return true;
}

/* --- pools --- */

/* Devices of pools that are not in the superblock: creations that a crash interrupted. */
struct leftovers {
	struct engine *e;
	char names[64][64];
	uint32_t nr;
};

static int
find_leftover(const char *name, uint64_t size, void *arg)
{
	struct leftovers *l = arg;
	uuid_t uuid;

	if (strlen(name) >= sizeof(l->names[0]) || !pool_of_name(name, uuid) ||
	    sb_pool_find(l->e->sb, uuid) != NULL)
		return 0;
	strcpy(l->names[l->nr++], name);
	return l->nr == sizeof(l->names) / sizeof(l->names[0]) ? 1 : 0;
}

/* Perhaps not one: out of the way, but there. */
static int co_fn
keep_leftover(struct engine *e, const char *name)
{
	char kept[sizeof(KEPT_PREFIX) + 64];
	int rc;

	snprintf(kept, sizeof(kept), KEPT_PREFIX "%s", name);
	rc = e->dir->ops->rename(e->dir, name, kept);
	log_err("the newest superblock may be lost; %s is of a pool that this one does not name, "
		"kept as %s: " ERR_F,
		name, kept, ERR_P(rc));
	return rc;
}

static int co_fn
remove_leftover(struct engine *e, const char *name)
{
	int rc = e->dir->ops->unlink(e->dir, name);

	log_note("removed %s, left over from an interrupted creation: " ERR_F, name, ERR_P(rc));
	return rc;
}

static void co_fn
remove_leftovers(struct engine *e)
{
	struct leftovers *l = mem_new(struct leftovers);
	int rc;

	if (l == NULL)
		return;
	do {
		l->e = e;
		l->nr = 0;
		rc = e->dir->ops->list(e->dir, find_leftover, l);
		for (uint32_t i = 0; rc >= 0 && i < l->nr; i++) {
			int rc2 = e->sb->pools_doubtful ? keep_leftover(e, l->names[i])
							: remove_leftover(e, l->names[i]);

			if (rc2 != 0)
				rc = rc2;
		}
	} while (rc == 1);
	free(l);
}

struct open_pools {
	const struct sb_pool *pools;
	uint32_t nr;
	struct sb_stamp *stamps;
	uint32_t stamp_nr;
};

static uint64_t
stamp_of(const struct open_pools *op, const uuid_t pool, uint32_t target)
{
	const struct sb_stamp *found = sb_stamp_find(op->stamps, op->stamp_nr, pool, target);

	return found != NULL ? found->stamp : 0;
}

/* A shard that does not open is reported and answers with its error; the others serve. But without
 * memory even for its entry in the table the target would deny that the pool exists. */
static int co_fn
open_shard(struct target *t, const uuid_t uuid, const struct pool_shard_conf *conf)
{
	enum { PAUSE_MS = 100, TRY_NR = 100 };

	for (uint32_t i = 0; i < TRY_NR; i++) {
		int rc = pool_shard_open(&t->pools, uuid, conf);
		struct pool_shard *shard = pool_shard_find(&t->pools, uuid);

		if (rc == 0) {
			obj_svc_floor(&t->objs, vos_pool_max_epoch(shard->vos));
			pool_shard_sleep_if_crowded(shard);
		}
		if (shard != NULL)
			return 0;
		co_sleep_ns(PAUSE_MS * 1000000ull);
	}
	return -DER_NOMEM;
}

static int co_fn
open_pools_there(struct target *t, void *arg)
{
	const struct open_pools *op = arg;

	for (uint32_t i = 0; i < op->nr && !t->stopping; i++) {
		struct pool_shard_conf conf = {
		    .scm_bytes = op->pools[i].scm_bytes,
		    .nvme_bytes = op->pools[i].nvme_bytes,
		    .data_thresh = op->pools[i].data_thresh,
		    .discard = t->engine->conf.nvme_discard,
		    .read_floor = atomic_load(&t->engine->epoch_ceiling),
		    .stamp = stamp_of(op, op->pools[i].uuid, t->idx),
		};
		int rc = open_shard(t, op->pools[i].uuid, &conf);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static int co_fn
open_pools(struct engine *e)
{
	struct open_pools op = {.pools = e->sb->pools, .nr = e->sb->pool_nr};
	uint64_t begin = xs_now_ns(e->sys);
	/* A copy, because the shards that are open send new stamps. */
	struct sb_stamp *stamps = mem_calloc(e->sb->stamp_nr + 1, sizeof(*stamps));
	int rc;

	if (stamps == NULL)
		return -DER_NOMEM;
	for (; op.stamp_nr < e->sb->stamp_nr; op.stamp_nr++)
		stamps[op.stamp_nr] = e->sb->stamps[op.stamp_nr];
	op.stamps = stamps;
	/* No control request changes the list before the engine has joined. */
	rc = engine_each_target(e, open_pools_there, &op);
	free(stamps);
	if (rc == 0 && op.nr > 0)
		log_note("%u pools opened in %lu ms", op.nr,
			 (unsigned long)((xs_now_ns(e->sys) - begin) / 1000000));
	return rc;
}

/* --- management service --- */

static const char *
hint_uri(uint32_t i, void *arg)
{
	struct engine *e = arg;

	if (e->sb != NULL) {
		if (i < e->sb->uri_nr)
			return e->sb->uris[i];
		i -= e->sb->uri_nr;
	}
	return i < e->conf.ms_uri_nr ? e->conf.ms_uris[i] : NULL;
}

static struct mgmt_conf
mgmt_conf_of(struct engine *e)
{
	struct mgmt_conf mc = {
	    .xs = e->sys,
	    .ep = e->ep,
	    .dir = e->conf.dir,
	    .system_name = e->conf.system_name,
	    .provider = net_provider(e->conf.net),
	    /* Storage that has joined a system never forms another one. */
	    .bootstrap = e->conf.bootstrap && (e->sb == NULL || uuid_is_null(e->sb->system_uuid)),
	    .rebuild_delay_s = e->conf.rebuild_delay_s,
	    .node_lease_s = e->conf.node_lease_s,
	    .features_held_back = e->conf.features_held_back,
	    .check_state = e->conf.check_state,
	    .keep_copies = e->conf.keep_copies,
	    .snapshot_every = e->conf.snapshot_every,
	    .snapshot_trailing = e->conf.snapshot_trailing,
	    .hints = &e->hints,
	};

	return mc;
}

void
life_upgrade_replica(struct engine *e)
{
	if (e->mgmt != NULL && (engine_features(e) & FEAT_LEVEL_7) != 0)
		mgmt_upgrade_log(e->mgmt);
}

static void
revive_later(struct engine *e)
{
	enum { REVIVE_MS = 2000 };

	e->ms_revive_ns = xs_now_ns(e->sys) + REVIVE_MS * 1000000ull;
}

static int co_fn
start_mgmt(struct engine *e)
{
	struct mgmt_conf mc;
	int rc;

	e->hints =
	    (struct mgmt_hints){.replica_uri = hint_uri, .hears = life_vetting_hears, .arg = e};
	mc = mgmt_conf_of(e);
	co_mutex_lock(&e->ms_start);
	rc = life_vetting_begin(e);
	if (rc != 0) {
		co_mutex_unlock(&e->ms_start);
		return rc;
	}
	rc = mgmt_start(&mc, &e->mgmt);
	if (rc != 0)
		e->mgmt = NULL;
	e->ms_tried = true;
	co_mutex_unlock(&e->ms_start);
	life_upgrade_replica(e);
	life_vetting_started(e);
	if (rc == 0)
		return 0;
	if (rc != -DER_NONEXIST) {
		log_crit("the replica of the management service stored here does not start: " ERR_F,
			 ERR_P(rc));
		revive_later(e);
	}
	return mgmt_register_hints(e->ep, &e->hints);
}

void co_fn
life_end_mgmt(struct engine *e, bool only_failed)
{
	struct mgmt *mgmt;

	co_mutex_lock(&e->ms_start);
	mgmt = e->mgmt;
	if (mgmt != NULL && (!only_failed || mgmt_failed(mgmt))) {
		e->mgmt = NULL;
		mgmt_stop(mgmt);
		revive_later(e);
	}
	co_mutex_unlock(&e->ms_start);
}

/* To the others this is an engine that was restarted. */
void co_fn
life_revive_mgmt(struct engine *e)
{
	struct mgmt_conf mc = mgmt_conf_of(e);
	int rc;

	life_end_mgmt(e, true);
	mc.bootstrap = false;
	co_mutex_lock(&e->ms_start);
	if (e->mgmt == NULL && !e->stopping && e->ms_revive_ns != 0 &&
	    xs_now_ns(e->sys) >= e->ms_revive_ns) {
		rc = mgmt_start(&mc, &e->mgmt);
		log_every(10000, LOG_LVL_NOTE,
			  "the replica of the management service is started again: " ERR_F,
			  ERR_P(rc));
		revive_later(e);
	}
	co_mutex_unlock(&e->ms_start);
	life_upgrade_replica(e);
	life_vetting_started(e);
}

int co_fn
life_drop_outdated_replica(struct engine *e)
{
	int rc = 0;

	co_mutex_lock(&e->ms_start);
	if (e->replica_outdated && e->mgmt == NULL)
		rc = mgmt_erase(e->sys, e->conf.dir);
	e->replica_outdated &= rc != 0;
	co_mutex_unlock(&e->ms_start);
	return rc;
}

/* The leader records a new replica before it has the engine start it. So if the record has none
 * for this rank, the one that was here before the question has been removed. */
static void co_fn
replica_doubt_run(void *arg)
{
	struct engine *e = arg;
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;
	uint32_t start_nr = e->member_start_nr;
	char rank[16];
	int rc;

	snprintf(rank, sizeof(rank), "%u", e->sb->rank);
	req.ranks = rank;
	if (ms_call(e->ms, OPC_MS_SYSTEM_QUERY, &req.base, &mgmt__system_query_rep__descriptor,
		    (ProtobufCMessage **)&rep, xs_now_ns(e->sys) + LEASE_MS * 1000000ull) == 0) {
		co_mutex_lock(&e->ms_start);
		if (rep->n_ranks == 1 && !rep->ranks[0]->ms_replica &&
		    e->member_start_nr == start_nr && !e->stopping) {
			mgmt_stop(steal_ptr(e->mgmt));
			e->ms_revive_ns = 0;
			rc = mgmt_erase(e->sys, e->conf.dir);
			log_note("this rank has no replica any more, and deletes its files: " ERR_F,
				 ERR_P(rc));
		}
		co_mutex_unlock(&e->ms_start);
		mgmt__system_query_rep__free_unpacked(rep, NULL);
	}
	engine_helper_end(e);
}

void
life_replica_doubt(struct engine *e)
{
	if (e->mgmt != NULL ? !mgmt_is_leader(e->mgmt) : e->ms_revive_ns != 0)
		(void)engine_helper(e, replica_doubt_run, e);
}

void co_fn
engine_end_mgmt(struct engine *e)
{
	life_end_mgmt(e, false);
}

int co_fn
engine_start_member(struct engine *e, uint64_t raft_id, char *const *uris, size_t nr)
{
	struct mgmt_conf mc = mgmt_conf_of(e);
	int rc = 0;

	mc.bootstrap = false;
	co_mutex_lock(&e->ms_start);
	e->member_start_nr++;
	if (e->mgmt != NULL && mgmt_raft_id(e->mgmt) != raft_id) {
		struct mgmt *old = e->mgmt;

		e->mgmt = NULL;
		mgmt_stop(old);
	}
	if (e->stopping) {
		rc = -DER_SHUTDOWN;
	} else if (e->mgmt == NULL) {
		rc = mgmt_start_member(&mc, raft_id, &e->mgmt);
		if (rc != 0)
			e->mgmt = NULL;
	}
	life_upgrade_replica(e);
	/* Whoever this engine asked until now may be gone before it names the others. */
	if (rc == 0 && e->ms != NULL) {
		const char *own = e->uri;

		ms_conn_set_uris(e->ms, &own, 1);
		ms_conn_set_uris(e->ms, (const char *const *)uris, (uint32_t)nr);
	}
	co_mutex_unlock(&e->ms_start);
	return rc;
}

static int co_fn
connect_ms(struct engine *e)
{
	const char *uris[SB_URI_MAX + 1];
	uint32_t nr = 0;
	int rc;

	if (e->mgmt != NULL)
		uris[nr++] = e->uri;
	for (uint32_t i = 0; i < e->sb->uri_nr; i++) {
		uris[nr++] = e->sb->uris[i];
		mgmt_greet(e->mgmt, e->sb->uris[i]);
	}
	rc = ms_conn_create(e->ep, uris, nr, &e->ms);
	if (rc != 0) {
		e->ms = NULL;
		return rc;
	}
	ms_conn_set_system(e->ms, ms_system_tag(e->sb->system_uuid, sizeof(uuid_t)));
	return e->conf.ms_uri_nr > 0 ? ms_conn_set_uris(e->ms, e->conf.ms_uris, e->conf.ms_uri_nr)
				     : 0;
}

/* --- all of it --- */

static int co_fn
boot(struct engine *e)
{
	int rc;

	life_tell_state(e, SYS_ST_STARTING);
	rc = engine_keys_open(e);
	if (rc == 0)
		rc = open_superblock(e);
	if (rc == 0)
		rc = engine_mirror_check(e);
	if (rc == 0)
		rc = engine_keys_check(e);
	if (rc != 0)
		return rc; /* told already */
	life_tell_system(e);
	engine_copy_load(e);
	rc = life_set_clock(e);
	if (rc == 0)
		rc = start_mgmt(e);
	if (rc == 0)
		rc = connect_ms(e);
	if (rc == 0) {
		remove_leftovers(e);
		engine_space_refresh(e);
		rc = engine_keys_prune(e);
	}
	if (rc == 0)
		rc = stamps_load(e->sb, e->sys, e->conf.dir);
	if (rc == 0)
		rc = open_pools(e);
	if (rc == 0)
		rc = life_note_stored(e);
	if (rc == 0)
		rc = engine_helper(e, life_watch_devices, e);
	if (rc == 0)
		rc = life_reach_start(e);
	if (rc == 0)
		rc = engine_usage_start(e);
	if (rc != 0)
		life_fail(e, "the engine cannot start: %s (%d)", err_text(rc), rc);
	return rc;
}

void co_fn
engine_life(void *arg)
{
	struct engine *e = arg;

	if (boot(e) == 0 && !e->stopping) {
		life_tell_state(e, SYS_ST_READY);
		while (life_join(e)) {
			life_tell_state(e, SYS_ST_JOINED);
			life_heartbeats(e);
		}
	}
	co_future_complete(&e->life_done, 0);
}
