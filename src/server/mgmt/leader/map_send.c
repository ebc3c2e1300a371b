/*
 * Builds the messages in which the leader sends a pool map to engines and clients, whole or as a
 * difference (cluster/map/map_msg.h).
 *
 * For each large pool the leader keeps a log in memory, which is not the Raft log. It has the map
 * as last sent, and the version at which each target and rank last changed. The log is updated
 * before each message, so it covers every version that was sent since it began. A new leader begins
 * new logs, and so does a pool that grows or changes its seats. A receiver whose map is older than
 * the log gets a whole one.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "cluster/map/map_msg.h"
#include "proto/msg.h"
#include "proto/undelete.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_seats.h"

enum {
	SMALL_RANK_NR = 8, /* the map of such a pool is hardly larger than a difference */
	VERSIONS_KEPT = 64,
	PUSH_BYTES_MAX = RPC_INLINE_MAX - 1024,
};

struct map_log {
	struct map_log *next;
	uuid_t pool;
	uint32_t target_nr, rank_nr, seats_changes;
	struct {
		Mgmt__Target msg;
		uint32_t changed_ver;
	} * targets;
	struct {
		uint64_t hash;
		uint32_t changed_ver;
	} * ranks;
	uint32_t first_ver;
	struct {
		uint32_t map_ver;
		uint64_t sys_version; /* a rank with this sys_version has that map */
	} versions[VERSIONS_KEPT];    /* the newest first */
	uint32_t version_nr;
};

/* --- the elements of a message --- */

static void
target_msg(const struct st_target *t, Mgmt__Target *m)
{
	mgmt__target__init(m);
	m->id = t->id;
	m->rank = t->rank;
	m->index = t->index;
	m->state = t->state;
	m->fseq = t->fseq;
	m->in_ver = t->in_ver;
	m->lacks_from = t->lacks_from;
	m->lacks_unsure = t->lacks_unsure;
	m->up_ver = t->up_ver;
	m->role = st_target_map_role(t);
	m->out_seq = t->out_seq;
	m->in_seq = t->in_seq;
	m->goal = t->goal == t->role ? m->role : t->goal;
	m->copy = st_target_copy_flags(t) | (t->order == ORDER_OVERTAKES ? TGT_COPY_OVERTAKES : 0) |
		  (t->order == ORDER_WAITS ? TGT_COPY_WAITS : 0);
	m->gap = t->gap;
	m->failed = st_target_failed(t);
}

/* Describe a rank with only what placement and addressing need. Two maps of one version must be
 * equal, except for their settings, so the message does not say whether the rank is silent or
 * stopped. */
static Mgmt__Rank *
rank_msg(struct arena *a, const struct st_rank *rank)
{
	Mgmt__Rank *r = rank != NULL ? arena_alloc(a, sizeof(*r)) : NULL;

	if (r == NULL)
		return NULL;
	mgmt__rank__init(r);
	r->rank = rank->rank;
	r->uri = arena_str(a, rank->uri);
	r->target_nr = rank->target_nr;
	r->fault_domain = arena_str(a, rank->fault_domain);
	r->state = SYS_ST_JOINED;
	return r->uri != NULL && r->fault_domain != NULL ? r : NULL;
}

static uint64_t
rank_hash(const struct st_rank *rank)
{
	return rank == NULL ? 0
			    : hash_bytes(rank->uri, strlen(rank->uri),
					 hash_bytes(rank->fault_domain, strlen(rank->fault_domain),
						    rank->target_nr));
}

static bool
rules_add(struct arena *a, const struct st_pool *pool, Mgmt__PoolMap *m)
{
	Mgmt__Target *runs = arena_alloc(a, (pool->gap_nr + 1) * sizeof(*runs));

	m->gaps = arena_alloc(a, (pool->gap_nr + 1) * sizeof(Mgmt__Target *));
	m->rules = arena_dup(a, pool->rules, pool->rule_nr * sizeof(*pool->rules));
	if (runs == NULL || m->gaps == NULL || m->rules == NULL)
		return false;
	m->n_rules = (size_t)pool->rule_nr * MAP_RULE_WORDS;
	m->drops_rules = state_rebuild_drops_rules(pool);
	for (uint32_t i = pool->target_nr; i < st_record_nr(pool); i++) {
		Mgmt__Target *next = &runs[m->n_gaps];

		target_msg(&pool->targets[i], next);
		if (m->n_gaps == 0 || !map_run_extend(next - 1, next))
			m->gaps[m->n_gaps++] = next;
	}
	return true;
}

/* Return the map's message without its targets, ranks and seats. */
static Mgmt__PoolMap *
header_msg(struct arena *a, const struct st_pool *pool)
{
	Mgmt__PoolMap *m = arena_alloc(a, sizeof(*m));
	Mgmt__PoolSettings *set = arena_alloc(a, sizeof(*set));

	if (m == NULL || set == NULL)
		return NULL;
	mgmt__pool_map__init(m);
	mgmt__pool_settings__init(set);
	set->version = pool->changed_at;
	set->quota_version = pool->limits.version;
	set->data_thresh = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_DATA_THRESH,
					      DAOS_PROP_PO_DATA_THRESH_DEFAULT);
	set->reclaim = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_RECLAIM, DAOS_RECLAIM_LAZY);
	set->scrub = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_SCRUB_MODE, DAOS_SCRUB_MODE_OFF);
	set->scrub_freq = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_SCRUB_FREQ,
					     DAOS_PROP_PO_SCRUB_FREQ_DEFAULT);
	set->scrub_thresh = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_SCRUB_THRESH, 0);
	set->checkpoint = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_CHECKPOINT_MODE,
					     DAOS_PROP_PO_CHECKPOINT_MODE_DEFAULT);
	set->checkpoint_freq = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_CHECKPOINT_FREQ,
						  DAOS_PROP_PO_CHECKPOINT_FREQ_DEFAULT);
	set->checkpoint_thresh = (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_CHECKPOINT_THRESH,
						    DAOS_PROP_PO_CHECKPOINT_THRESH_DEFAULT);
	set->space_rb = state_rebuild_space_pct(pool);
	set->scm_bytes = pool->size.scm;
	set->nvme_bytes = pool->size.nvme;
	m->settings = set;
	m->pool_uuid = msg_uuid(arena_dup(a, pool->uuid, sizeof(uuid_t)));
	m->version = pool->map_version;
	m->features = pool->features;
	m->by_racks = prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0;
	m->rows_by_node = pool->rows_by_node;
	m->move_phase = state_rebuild_phase(pool);
	m->copied_to = pool->move.copied_to;
	m->move_begin_ver = pool->move.begin_ver;
	m->layout_ver = pool->move.layout_ver;
	m->loss_ver = pool->move.loss_ver;
	m->width = pool->move.width;
	m->unconfirmed = state_unconfirmed(pool);
	m->kept_ver = pool->move.kept_ver;
	m->rest = pool->move.rest;
	m->goal_rest = pool->move.goal_rest;
	m->partial_node_fac = pool->move.partial_fac[false];
	m->partial_rank_fac = pool->move.partial_fac[true];
	return m->pool_uuid.data != NULL && (pool->rule_nr == 0 || rules_add(a, pool, m)) ? m
											  : NULL;
}

/* --- logs --- */

static void
log_destroy(struct map_log *log)
{
	free(log->targets);
	free(log->ranks);
	free(log);
}

void
ms_map_logs_forget(struct mgmt *mgmt)
{
	while (mgmt->map_logs != NULL) {
		struct map_log *log = mgmt->map_logs;

		mgmt->map_logs = log->next;
		log_destroy(log);
	}
}

/* Return the pool's log, or NULL. The search also drops the logs of pools that were destroyed,
 * have grown or have other seats. */
static struct map_log *
log_find(struct mgmt *mgmt, const struct st_pool *wanted)
{
	for (struct map_log **at = &mgmt->map_logs; *at != NULL;) {
		struct map_log *log = *at;
		const struct st_pool *pool = state_pool(mgmt->st, log->pool);

		if (pool == NULL || pool->target_nr != log->target_nr ||
		    pool->rank_nr != log->rank_nr || pool->seats_changes != log->seats_changes) {
			*at = log->next;
			log_destroy(log);
		} else if (pool == wanted) {
			return log;
		} else {
			at = &log->next;
		}
	}
	return NULL;
}

static struct map_log *
log_create(struct mgmt *mgmt, const struct st_pool *pool)
{
	struct map_log *log = mem_new(struct map_log);

	if (log == NULL)
		return NULL;
	log->targets = mem_calloc(pool->target_nr, sizeof(*log->targets));
	log->ranks = mem_calloc(pool->rank_nr, sizeof(*log->ranks));
	if (log->targets == NULL || log->ranks == NULL) {
		log_destroy(log);
		return NULL;
	}
	uuid_copy(log->pool, pool->uuid);
	log->target_nr = pool->target_nr;
	log->rank_nr = pool->rank_nr;
	log->seats_changes = pool->seats_changes;
	log->first_ver = pool->map_version;
	log->next = mgmt->map_logs;
	mgmt->map_logs = log;
	return log;
}

static void
log_update(struct mgmt *mgmt, struct map_log *log, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < log->target_nr; i++) {
		Mgmt__Target now;

		target_msg(&pool->targets[i], &now);
		if (log->version_nr == 0 || !map_targets_alike(&now, &log->targets[i].msg)) {
			log->targets[i].msg = now;
			log->targets[i].changed_ver = pool->map_version;
		}
	}
	for (uint32_t i = 0; i < log->rank_nr; i++) {
		uint64_t hash = rank_hash(state_rank(mgmt->st, pool->ranks[i]));

		if (hash != log->ranks[i].hash)
			log->ranks[i].changed_ver = pool->map_version;
		log->ranks[i].hash = hash;
	}
	log->version_nr += log->version_nr < VERSIONS_KEPT;
	memmove(log->versions + 1, log->versions, (log->version_nr - 1) * sizeof(log->versions[0]));
	log->versions[0].map_ver = pool->map_version;
	log->versions[0].sys_version = pool->changed_at;
}

/* Return the pool's updated log. Returns NULL for a small pool, or without memory. */
static const struct map_log *
log_of(struct mgmt *mgmt, const struct st_pool *pool)
{
	struct map_log *log;

	ms_map_logs_begin(mgmt);
	if (pool->rank_nr <= SMALL_RANK_NR)
		return NULL;
	log = log_find(mgmt, pool);
	if (log == NULL)
		log = log_create(mgmt, pool);
	if (log != NULL && (log->version_nr == 0 || log->versions[0].map_ver != pool->map_version))
		log_update(mgmt, log, pool);
	return log;
}

void
ms_map_logs_begin(struct mgmt *mgmt)
{
	if (mgmt->map_logs_epoch == mgmt->epoch)
		return;
	mgmt->map_logs_epoch = mgmt->epoch;
	ms_map_logs_forget(mgmt);
	for (uint32_t i = 0; i < mgmt->st->pools.nr; i++)
		log_of(mgmt, mgmt->st->pools.v[i]);
}

uint32_t
ms_map_version_at(struct mgmt *mgmt, const struct st_pool *pool, uint64_t sys_version)
{
	const struct map_log *log = log_of(mgmt, pool);

	for (uint32_t i = 0; log != NULL && i < log->version_nr; i++)
		if (log->versions[i].sys_version <= sys_version)
			return log->versions[i].map_ver;
	return 0;
}

/* --- messages --- */

/* Add the targets that have changed since m->base_version as runs of equal ones, or all targets if
 * log is NULL. If m->targets is NULL, only count the runs. Returns false if memory runs out. */
static bool
runs_add(struct arena *a, const struct st_pool *pool, const struct map_log *log, Mgmt__PoolMap *m)
{
	Mgmt__Target next, counted, *run = NULL;

	m->n_targets = 0;
	for (uint32_t i = 0; i < pool->target_nr; i++) {
		if (log != NULL && log->targets[i].changed_ver <= m->base_version)
			continue;
		target_msg(&pool->targets[i], &next);
		if (run != NULL && map_run_extend(run, &next))
			continue;
		run = m->targets != NULL ? arena_alloc(a, sizeof(*run)) : &counted;
		if (run == NULL)
			return false;
		*run = next;
		if (m->targets != NULL)
			m->targets[m->n_targets] = run;
		m->n_targets++;
	}
	return true;
}

Mgmt__PoolMap *
ms_pool_map_since(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool, uint32_t known)
{
	const struct map_log *log = log_of(mgmt, pool);
	Mgmt__PoolMap *m = header_msg(a, pool);

	if (m == NULL)
		return NULL;
	if (log != NULL && known >= log->first_ver && known <= pool->map_version)
		m->base_version = known;
	else
		log = NULL;
	if (log == NULL && !state_seats_msg(a, pool, m))
		return NULL;
	runs_add(a, pool, log, m);
	m->targets = arena_alloc(a, (m->n_targets + 1) * sizeof(Mgmt__Target *));
	m->ranks = arena_alloc(a, pool->rank_nr * sizeof(Mgmt__Rank *));
	if (m->targets == NULL || m->ranks == NULL || !runs_add(a, pool, log, m))
		return NULL;
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		if (log != NULL && log->ranks[i].changed_ver <= known)
			continue;
		m->ranks[m->n_ranks] = rank_msg(a, state_rank(mgmt->st, pool->ranks[i]));
		if (m->ranks[m->n_ranks++] == NULL)
			return NULL;
	}
	return m;
}

Mgmt__PoolMap *
ms_pool_map_msg(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool)
{
	return ms_pool_map_since(mgmt, a, pool, 0);
}

int
ms_map_push_msg(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool,
		Eng__MapPushReq *msg)
{
	const struct map_log *log = log_of(mgmt, pool);
	Mgmt__PoolMap *map = ms_pool_map_since(
	    mgmt, a, pool, log != NULL && log->version_nr > 1 ? log->versions[1].map_ver : 0);

	if (map == NULL)
		return -DER_NOMEM;
	/* The map is too large for a request. An empty difference that is based on the new version
	 * makes every engine that lacks this version fetch it. */
	if (mgmt__pool_map__get_packed_size(map) > PUSH_BYTES_MAX) {
		map->n_targets = map->n_ranks = map->n_gaps = map->n_rules = 0;
		map->n_seats = map->n_next_seats = 0;
		map->base_version = map->version;
	}
	msg->pool_map.data = arena_alloc(a, mgmt__pool_map__get_packed_size(map));
	if (msg->pool_map.data == NULL)
		return -DER_NOMEM;
	msg->pool_map.len = mgmt__pool_map__pack(map, msg->pool_map.data);
	/* not the system's version, because the rank may lack other changes */
	msg->sys_version = pool->changed_at;
	return 0;
}
