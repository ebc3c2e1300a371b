/*
 * Replays the commands of earlier releases by their old rules, and converts a state to the present
 * level (old_rules.h). apply/apply.c calls it while the state needs a conversion.
 *
 * A feature is a bit that turns on a change of behavior. A level is the set of all features of one
 * release (proto/feature.h). The system and each pool record their own features. A conversion
 * raises both in one command (../conversion/README.md).
 *
 * Most functions named old_* wrap fn, which applies a command by the present rules. If old_lacks()
 * says that the state predates a change, the wrapper prevents or undoes the effect of that change.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/apply/old_rules.h"

#include <stdcountof.h>

#include <daos_cont.h>

#include "server/mgmt/apply/apply.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_rebuild.h"

#define FEATURES_OF_LEVEL_8 0x3ffeffffffe770f1ull /* with all earlier ones */

/* The numbers of feature bits that only this file tests. Each name describes the behavior without
 * the feature. */
enum {
	OLD_NO_LAPSED_HANDLES = 4, /* of a pool */
	OLD_PLAIN_AGES = 12,       /* a jump of the clock aged clients' sessions in full */
	OLD_NO_CHANGE_TIME = 17,   /* nothing recorded when users last changed something */
	OLD_NO_JOBS = 44,
};

/* --- the conversion --- */

/* Returns true if the pool lacks the level and still needs it. A pool that is being destroyed
 * serves nobody, and no release can upgrade it. */
static bool
pool_is_below(const struct st_pool *pool, uint64_t level)
{
	return (pool->features & level) == 0 && pool->state != POOL_ST_DESTROYING;
}

static bool
state_is_below(const struct state *st, uint64_t level)
{
	for (uint32_t i = 0; i < st->pools.nr; i++)
		if (pool_is_below(st->pools.v[i], level))
			return true;
	return (st->features & level) == 0;
}

bool
state_pool_needs_conversion(const struct st_pool *pool)
{
	return pool_is_below(pool, FEAT_LEVEL_10);
}

bool
state_needs_conversion(const struct state *st)
{
	return st->inited && (st->features & FEAT_LEVEL_11) == 0 &&
	       state_is_below(st, FEAT_LEVEL_10);
}

/* Tell whether the container stores a user's S3 keys, as attributes (toolkit/s3_keys). */
static bool
holds_s3_keys(const struct st_cont *cont)
{
	static const char prefix[] = "s3_keys:";
	const char *uid = cont->label + strlen(prefix);

	return strncmp(cont->label, prefix, strlen(prefix)) == 0 && uid[0] != '\0' &&
	       uid[strspn(uid, "0123456789")] == '\0' && cont->oid_next <= 1 &&
	       prop_num(&cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_UNKNOWN;
}

/* Give those containers rd_fac 1. Release 5e59c7e2 gave them 0, which blocks every exclusion. */
static void
s3_keys_protect(struct state *st)
{
	for (uint32_t p = 0; old_lacks(st->features, OLD_NO_OLDER_COPIES) && p < st->pools.nr;
	     p++) {
		struct st_pool *pool = st->pools.v[p];

		for (uint32_t i = 0; pool->rank_nr >= 3 && i < pool->conts.nr; i++) {
			struct st_cont *cont = pool->conts.v[i];

			if (holds_s3_keys(cont) &&
			    prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0) == 0)
				must0(prop_set_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 1));
		}
	}
}

/* From level 8 on, a pool records whether its placement tables order the ranks by node. Before
 * that, they did so whenever the pool had one rank on each node. */
static void
rows_record(const struct state *st, struct st_pool *pool, uint64_t gained)
{
	if ((gained & ~pool->features & FEAT_LEVEL_8) != 0)
		pool->rows_by_node = state_has_one_rank_per_node(st, pool);
}

/* Give a pool the features. Its handles are closed and its capabilities revoked, so that a client
 * of an older release cannot go on after a pause. */
static void
pool_convert(struct state *st, struct st_pool *pool, uint64_t features)
{
	bool had_no_groups = old_lacks(pool->features, OLD_NO_GROUPS);

	for (uint32_t i = 0; i < pool->conts.nr; i++)
		state_handles_free(st, &((struct st_cont *)pool->conts.v[i])->handles);
	state_handles_free(st, &pool->handles);
	rows_record(st, pool, features);
	pool->keeps_placement |= (features & ~pool->features & FEAT_LEVEL_8) != 0;
	ap_pool_enable(st, pool, features & features_of(FEATURE_OF_POOL));
	pool->revoked_at = st->sys_version;
	if (had_no_groups)
		state_rebuild_plan(st, pool, false);
}

/* Give the system a level, and its older pools the level before that, with all earlier features. */
static void
convert(struct state *st, uint64_t level, uint64_t pool_level)
{
	uint64_t features = FEATURES_OF_LEVEL_8 | level | pool_level;

	if (pool_level == FEAT_LEVEL_10)
		features |= FEAT_LEVEL_9;
	s3_keys_protect(st);
	st->features |= features;
	st->sys_version++;
	for (uint32_t i = 0; i < st->pools.nr; i++)
		if (pool_is_below(st->pools.v[i], pool_level))
			pool_convert(st, st->pools.v[i], features & ~level);
}

void
state_convert(struct state *st)
{
	convert(st, FEAT_LEVEL_11, FEAT_LEVEL_10);
}

/* --- commands --- */

static void
lapses_forget(struct list *handles)
{
	list_for_each_entry (handle, struct st_handle, link, handles)
		handle->lapsed = false;
}

/* Remove what the present rules have recorded, and the old ones did not. */
static void
pool_records_trim(const struct state *st, struct st_pool *pool, uint32_t kind)
{
	if ((pool->features & FEAT_LEVEL_8) == 0)
		pool->rows_by_node = false;
	if (old_lacks(st->features, OLD_NO_OLDER_COPIES)) {
		st_move_forget_time(&pool->move);
		for (struct st_target *t = pool->targets; t < st_records_end(pool); t++)
			if (t->admin == ADMIN_EXCLUDED)
				st_target_on(t, EV_DRAIN);
	}
	if (old_lacks(st->features, OLD_BOUNDED_ABSENCES))
		st_move_forget_copies(&pool->move);
	if (kind != MS_CMD_NODE_EXPIRE || !old_lacks(pool->features, OLD_NO_LAPSED_HANDLES))
		return;
	lapses_forget(&pool->handles);
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		lapses_forget(&((struct st_cont *)pool->conts.v[i])->handles);
}

static int
old_sys_upgrade(struct ap *a, int (*fn)(struct ap *a))
{
	if ((a->cmd->features & FEAT_LEVEL_9) != 0) {
		convert(a->st, FEAT_LEVEL_9, FEAT_LEVEL_8); /* as release 9 did */
		return 0;
	}
	if ((a->cmd->features & FEAT_LEVEL_8) != 0 && state_is_below(a->st, FEAT_LEVEL_7)) {
		convert(a->st, FEAT_LEVEL_8, FEAT_LEVEL_7); /* as release 8 did */
		return 0;
	}
	if (!old_lacks(a->cmd->features, OLD_NO_OLDER_COPIES))
		s3_keys_protect(a->st);
	return fn(a);
}

/* Upgrade or convert the system to level 10 or later. From level 10 on, the state has a hash of the
 * system key (key_check), and a change of that key closes all handles. An existing hash is not
 * overwritten here, because the service would then miss such a change. */
static int
sys_upgrade_to_10(struct ap *a, int (*fn)(struct ap *a))
{
	if ((a->st->features & FEAT_LEVEL_10) == 0)
		a->st->key_check = a->cmd->key_check;
	if ((a->cmd->features & FEAT_LEVEL_11) != 0)
		state_convert(a->st);
	else if (state_is_below(a->st, FEAT_LEVEL_9))
		convert(a->st, FEAT_LEVEL_10, FEAT_LEVEL_9); /* as release 10 did */
	else
		return fn(a);
	return 0;
}

/* Formerly, an upgrade to a level below 8 only enabled features. It began no renewal, which is a
 * rebuild to a new placement (cluster/map/README.md). */
static int
old_pool_upgrade(struct ap *a, int (*fn)(struct ap *a))
{
	struct st_pool *pool = pool_of(a);
	bool had_no_groups;

	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	had_no_groups = old_lacks(pool->features, OLD_NO_GROUPS);
	rows_record(a->st, pool, a->cmd->features);
	if (((pool->features | a->cmd->features) & FEAT_LEVEL_8) != 0)
		(void)fn(a);
	else if ((a->cmd->features & ~pool->features) != 0)
		ap_pool_enable(a->st, pool, a->cmd->features);
	if (had_no_groups && !old_lacks(pool->features, OLD_NO_GROUPS))
		state_rebuild_plan(a->st, pool, false);
	return 0;
}

/* Formerly, deleting the system's first replica did not clear boot_uri. The rank at that address
 * therefore got the replica's Raft id back whenever it joined. */
static int
old_replica_del(struct ap *a, int (*fn)(struct ap *a))
{
	const char first = a->st->boot_uri[0];
	int rc = fn(a);

	if (old_lacks(a->st->features, OLD_RELEASE_7))
		a->st->boot_uri[0] = first;
	return rc;
}

static int
old_pool_connect(struct ap *a, int (*fn)(struct ap *a))
{
	struct st_handle *h = NULL;
	int rc;

	REQ(Mgmt__PoolConnectReq, mgmt__pool_connect_req);
	rc = fn(a);
	if (rc == 0 && old_lacks(a->st->features, OLD_NO_JOBS))
		h = state_handle(a->st, req->handle.data);
	if (h != NULL) {
		free(h->job);
		h->job = NULL;
	}
	return rc;
}

/* Formerly, a disconnect failed while containers were open, and closing a read-only handle did not
 * update the container's times. */
static int
old_close(struct ap *a, int (*fn)(struct ap *a))
{
	struct st_handle *h = NULL;
	uuid_t uuid;

	if (old_lacks(a->st->features, OLD_STRICT_RESULTS) && uuid_of(&a->cmd->handle, uuid))
		h = state_handle(a->st, uuid);
	if (h == NULL || (h->cont != NULL) != (a->cmd->kind == MS_CMD_CONT_CLOSE))
		return fn(a);
	if (h->cont == NULL && !list_empty(&h->children))
		return -DER_BUSY;
	if (h->cont != NULL && (h->flags & (DAOS_COO_RW | DAOS_COO_EX)) == 0)
		h->flags |= DAOS_COO_RO_MDSTATS;
	return fn(a);
}

/* Formerly, the engines were not told of a change of space_rb, the space reserved for rebuilds. */
static int
old_pool_prop_set(struct ap *a, int (*fn)(struct ap *a))
{
	struct st_pool *pool = pool_of(a);
	uint64_t sys_version = a->st->sys_version, changed_at = pool != NULL ? pool->changed_at : 0;
	int rc;

	REQ(Mgmt__PropSetReq, mgmt__prop_set_req);
	rc = fn(a);
	if (pool != NULL && old_lacks(a->st->features, OLD_BOUNDED_ABSENCES) &&
	    !prop_for_engines(req->props, req->n_props)) {
		a->st->sys_version = sys_version;
		pool->changed_at = changed_at;
	}
	return rc;
}

/* Formerly, deleting a missing attribute was an error. The last faulty name decided the code. */
static int
old_attr_del(struct ap *a, int (*fn)(struct ap *a))
{
	const struct st_pool *pool = a->cmd->kind == MS_CMD_POOL_ATTR_DEL ? pool_of(a) : NULL;
	const struct st_cont *cont = a->cmd->kind == MS_CMD_CONT_ATTR_DEL ? cont_of(a) : NULL;
	const struct blob *list = pool != NULL ? &pool->attrs : cont != NULL ? &cont->attrs : NULL;
	Mgmt__AttrRep *stored;
	int rc = 0;

	if (list == NULL || !old_lacks(a->st->features, OLD_STRICT_RESULTS))
		return fn(a);
	REQ(Mgmt__AttrReq, mgmt__attr_req);
	stored = must(mgmt__attr_rep__unpack(NULL, list->len, list->data));
	for (size_t i = 0; i < req->n_attrs; i++)
		if (attr_find(stored->attrs, stored->n_attrs, req->attrs[i]->name) == NULL)
			rc = -DER_NONEXIST;
		else if (attr_find(req->attrs, i, req->attrs[i]->name) != NULL)
			rc = -DER_INVAL;
	mgmt__attr_rep__free_unpacked(stored, NULL);
	return rc != 0 ? rc : fn(a);
}

int
old_timing(struct ap *a, int (*fn)(struct ap *a))
{
	const uint64_t changed_ms = a->st->changed_ms;
	int rc;

	if (old_lacks(a->st->features, OLD_PLAIN_AGES) && a->cmd->now_ms > a->st->now_ms)
		a->st->now_ms = a->cmd->now_ms;
	rc = fn(a);
	if (old_lacks(a->st->features, OLD_NO_CHANGE_TIME))
		a->st->changed_ms = changed_ms;
	return rc;
}

int
old_apply(struct ap *a, int (*fn)(struct ap *a))
{
	static int (*const wrappers[])(struct ap * a, int (*fn)(struct ap * a)) = {
	    [MS_CMD_SYS_UPGRADE] = old_sys_upgrade,   [MS_CMD_POOL_UPGRADE] = old_pool_upgrade,
	    [MS_CMD_POOL_CONNECT] = old_pool_connect, [MS_CMD_POOL_DISCONNECT] = old_close,
	    [MS_CMD_CONT_CLOSE] = old_close,          [MS_CMD_POOL_PROP_SET] = old_pool_prop_set,
	    [MS_CMD_POOL_ATTR_DEL] = old_attr_del,    [MS_CMD_CONT_ATTR_DEL] = old_attr_del,
	    [MS_CMD_REPLICA_DEL] = old_replica_del,
	};
	uint32_t kind = a->cmd->kind;
	bool is_wrapped = kind < countof(wrappers) && wrappers[kind] != NULL;
	int rc;

	if (kind == MS_CMD_SYS_UPGRADE && (a->cmd->features & (FEAT_LEVEL_10 | FEAT_LEVEL_11)) != 0)
		return sys_upgrade_to_10(a, fn);
	if ((a->st->features & FEAT_LEVEL_9) != 0 || !state_is_below(a->st, FEAT_LEVEL_8))
		return fn(a); /* the rules of levels 8 and 9 need no wrapper */
	rc = is_wrapped ? wrappers[kind](a, fn) : old_recovery_apply(a, fn);
	for (uint32_t i = 0; i < a->st->pools.nr; i++)
		pool_records_trim(a->st, a->st->pools.v[i], kind);
	return rc;
}
