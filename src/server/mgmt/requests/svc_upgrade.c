/*
 * Serves the upgrade of the system or a pool, which enables features (proto/feature.h), and refuses
 * programs that lack an enabled one. The file also implements refusal.h.
 *
 * Ranks state their release in every join and heartbeat, and only the leader remembers it. An
 * upgrade therefore needs every rank to be running, unless an administrator has excluded it.
 *
 * A handle records the features of its client. The leader decides by them before it commits, and no
 * command depends on them.
 */
#define LOG_FACILITY "mgmt"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/requests/refusal.h"
#include "server/mgmt/state/pools/state_seats.h"

/* --- programs that lack a feature --- */

void
ms_release_heard(struct beat *b, const Mgmt__Release *release)
{
	b->features = release_features(release);
	snprintf(b->release, sizeof(b->release), "%s", release_name(release));
}

int
ms_release_check_engine(const struct mgmt *mgmt, const Mgmt__JoinReq *msg)
{
	uint64_t lacking = mgmt->st->features & ~release_features(msg->release);

	if (lacking == 0)
		return 0;
	log_every(10000, LOG_LVL_ERR,
		  "the engine at %s may not join: its release %s is older than the system. "
		  "Install release " RELEASE_NAME " there",
		  msg->uri, release_name(msg->release));
	return -DER_NOTSUPPORTED;
}

int
ms_release_check_client(const struct mgmt *mgmt, const struct st_pool *pool, const char *program,
			const char *machine, const Mgmt__Release *release)
{
	uint64_t lacking = features_of(FEATURE_OF_CLIENTS) & ~release_features(release);

	if ((lacking & pool->features) != 0) {
		log_every(1000, LOG_LVL_ERR,
			  "pool %s refuses %s on %s: its release %s is too old. Install "
			  "release " RELEASE_NAME
			  " there, restart daos_agent, and start the client again",
			  pool->label, program, machine != NULL ? machine : "an unnamed machine",
			  release_name(release));
		return -DER_NOTSUPPORTED;
	}
	return lacking != 0 && mgmt->upgrade_nr > 0 ? -DER_AGAIN : 0;
}

/* --- refusals --- */

int
reason_set(char *reason, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(reason, REFUSAL_LEN, fmt, ap);
	va_end(ap);
	return rc;
}

Mgmt__UpgradeRep *
refusal_reply_new(struct ms_req *req)
{
	Mgmt__UpgradeRep *rep = ms_new(req, Mgmt__UpgradeRep, mgmt__upgrade_rep__init);

	if (rep == NULL || (rep->reason = arena_alloc(&req->arena, REFUSAL_LEN)) == NULL)
		return NULL;
	rep->reason[0] = '\0';
	rep->release = release_own();
	req->reply = &rep->base;
	return rep;
}

void
names_add(struct names *n, const char *fmt, ...)
{
	char name[REFUSAL_NAME_LEN];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(name, sizeof(name), fmt, ap);
	va_end(ap);
	for (uint32_t i = 0; i < n->nr; i++)
		if (strcmp(n->v[i], name) == 0)
			return;
	if (n->nr < REFUSAL_NAME_MAX)
		memcpy(n->v[n->nr++], name, sizeof(name));
	else
		n->more = true;
}

void
names_add_client(struct names *n, const struct st_handle *h)
{
	const struct st_handle *named = h->up != NULL ? h->up : h;

	if (named->user != NULL)
		names_add(n, "%s%s", named->user, named->machine);
	else
		names_add(n, "an unnamed client");
}

bool
names_refuse(Mgmt__UpgradeRep *rep, const struct names *n, const char *before, const char *after)
{
	size_t len;

	if (n->nr == 0)
		return false;
	len = snprintf(rep->reason, REFUSAL_LEN, "%s", before);
	for (uint32_t i = 0; i < n->nr && len < REFUSAL_LEN; i++)
		len += snprintf(rep->reason + len, REFUSAL_LEN - len, "%s%s", i > 0 ? ", " : "",
				n->v[i]);
	if (len < REFUSAL_LEN)
		snprintf(rep->reason + len, REFUSAL_LEN - len, "%s%s", n->more ? " and others" : "",
			 after);
	rep->status = -DER_BUSY;
	return true;
}

bool
names_refuse_ranks(Mgmt__UpgradeRep *rep, const struct names *n)
{
	return names_refuse(rep, n, "an older release runs on ",
			    "; install release " RELEASE_NAME " there and restart daos_server");
}

static bool
ranks_refuse(struct mgmt *mgmt, Mgmt__UpgradeRep *rep)
{
	struct names old = {0}, away = {0};

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		const struct beat *b = ms_beat(mgmt, rank->rank, false);

		/* An excluded rank may be down, because its release is checked when it joins again.
		 * One with a replica may not, because it could lead without joining. */
		if (rank->state == SYS_ST_ADMIN_EXCLUDED && rank->raft_id == 0)
			continue;
		if (!ms_rank_alive(mgmt, rank) || b->seen_ns == 0)
			names_add(&away, "%u", rank->rank);
		else if ((features_supported() & ~b->features) != 0)
			names_add(&old, "rank %u (%s)", rank->rank, b->release);
	}
	return names_refuse_ranks(rep, &old) ||
	       names_refuse(
		   rep, &away, "the release of these ranks is not known, as they are not joined: ",
		   "; start them. If one is lost, run 'dmg system exclude' and wait until its "
		   "replica of the management service has moved");
}

static void
old_clients_add(struct names *n, const struct list *handles)
{
	list_for_each_entry (h, const struct st_handle, link, handles)
		if ((features_of(FEATURE_OF_CLIENTS) & ~h->features) != 0)
			names_add_client(n, h);
}

static bool
clients_refuse(const struct st_pool *pool, Mgmt__UpgradeRep *rep)
{
	struct names old = {0};

	old_clients_add(&old, &pool->handles);
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		old_clients_add(&old, &((const struct st_cont *)pool->conts.v[i])->handles);
	return names_refuse(
	    rep, &old, "these clients connected with an older release: ",
	    "; install release " RELEASE_NAME
	    " there, restart daos_agent and then any daos_s3, and mount again or run "
	    "'dfuse --replace'; or close their handles with 'dmg pool evict'");
}

/* Refuses the upgrade in `rep`, and returns true, if a container may have older data. Release 9 has
 * kept containers open that may have lost writes (apply/apply_marks.c). A conversion leaves them
 * so. */
static bool
older_data_refuse(const struct st_pool *pool, Mgmt__UpgradeRep *rep)
{
	struct names older = {0};
	char uuid[UUID_STR_LEN];

	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		uuid_unparse_lower(cont->uuid, uuid);
		if (cont->older_epoch != 0)
			names_add(&older, "%s (rank %u)",
				  cont->label[0] != '\0' ? cont->label : uuid, cont->older_rank);
	}
	return names_refuse(rep, &older, "these containers may have older data (data_older): ",
			    "; have their files checked or restored, and then run 'dmg system "
			    "accept-storage --ranks=RANK'");
}

/* --- upgrades --- */

static int co_fn
system_upgrade(struct mgmt *mgmt, Mgmt__UpgradeRep *rep)
{
	Ms__Cmd cmd;
	int rc;

	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_UPGRADE);
	cmd.features = features_supported() & ~mgmt->st->features;
	if (cmd.features == 0)
		return 0;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc != 0)
		return rc;
	rep->system_gained = cmd.features;
	log_note("the system was upgraded to release " RELEASE_NAME);
	return 0;
}

/* Upgrade the system and then the pool. Old clients wait meanwhile (ms_release_check_client()). */
static int co_fn
pool_upgrade(struct mgmt *mgmt, const uuid_t uuid, Mgmt__UpgradeRep *rep)
{
	uint64_t epoch = mgmt->epoch;
	const struct st_pool *pool;
	Ms__Cmd cmd;
	int rc;

	/* Commit any command as a barrier. Afterwards all handles that were being opened are in the
	 * state. */
	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_CHANGED);
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc != 0)
		return rc;
	pool = state_pool(mgmt->st, uuid);
	if (pool == NULL)
		return -DER_NONEXIST;
	if ((mgmt->st->features != features_supported() && ranks_refuse(mgmt, rep)) ||
	    clients_refuse(pool, rep) || older_data_refuse(pool, rep))
		return 0;
	rep->pool_gained = features_of(FEATURE_OF_POOL) & ~pool->features;
	rc = system_upgrade(mgmt, rep);
	if (rc != 0 || mgmt->epoch != epoch)
		return rc != 0 ? rc : -DER_AGAIN;
	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_UPGRADE);
	cmd.pool = msg_uuid(uuid);
	cmd.features = rep->pool_gained;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc != 0)
		return rc;
	if (cmd.features != 0)
		log_note("pool " UUID_F " was upgraded to release " RELEASE_NAME, UUID_P(uuid));
	ms_map_spread(mgmt, uuid);
	return 0;
}

int co_fn
svc_upgrade(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__UpgradeReq *msg = req->msg;
	Mgmt__UpgradeRep *rep = refusal_reply_new(req);
	const struct st_pool *pool;
	uuid_t uuid;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	/* A new leader needs a moment to hear from every rank. */
	if (xs_now_fresh_ns(mgmt->xs) - mgmt->lead_since_ns < LEASE_MS * MS_NS &&
	    mgmt->st->features != features_supported())
		return -DER_AGAIN;
	if (msg->pool[0] == '\0')
		return mgmt->st->features == features_supported() || ranks_refuse(mgmt, rep)
			   ? 0
			   : system_upgrade(mgmt, rep);
	pool = state_pool_by_name(mgmt->st, msg->pool);
	if (pool == NULL || pool->state != POOL_ST_READY)
		return -DER_NONEXIST;
	rep->pool_has_old_acl = access_has_old_default(&pool->props, false);
	if ((features_of(FEATURE_OF_POOL) & ~pool->features) == 0 &&
	    state_renewal_pct(mgmt->st, pool) == 0)
		return 0;
	uuid_copy(uuid, pool->uuid);
	mgmt->upgrade_nr++;
	rc = pool_upgrade(mgmt, uuid, rep);
	mgmt->upgrade_nr--;
	return rc;
}
