/*
 * Checks, for judge.c, whether the system would survive the next fault, while the other files
 * report faults that have happened. For each fault that the system promises to survive, it checks
 * what would then be needed: the files for a restart, a majority of the service's replicas
 * elsewhere, and every pool's storage on the other ranks.
 */
#include <sys/param.h>

#include "proto/fault_path.h"
#include "cluster/map/map.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/state/pools/pool_size.h"
#include "server/mgmt/requests/default_redundancy.h"

static const Met__Checks *
checks_of(const struct health_rank *r)
{
	return r->engine != NULL ? r->engine->checks : NULL;
}

static bool
is_unchecked(const struct health_rank *r)
{
	return r->state == SYS_ST_JOINED && r->unchecked && !r->explained;
}

void
health_unchecked(struct health *h)
{
	health_add_ranks(h, is_unchecked,
			 (struct finding){.kind = "rank_unchecked", .severity = HEALTH_WARNING},
			 "has not confirmed in time that it serves. If this lasts, check its log "
			 "and the load of its machine.",
			 "have not confirmed in time that they serve. If this lasts, check their "
			 "logs and the load of their machines.");
}

/* --- an engine restarts --- */

static bool
holds_data(const struct state *st, uint32_t rank)
{
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		for (uint32_t t = 0; pool->state == POOL_ST_READY && t < pool->target_nr; t++)
			if (pool->targets[t].rank == rank &&
			    map_role_has_shards(pool->targets[t].role))
				return true;
	}
	return false;
}

static void
lost_file_judge(struct health *h, const struct health_rank *r)
{
	uint32_t rank = r->rank->rank;
	bool drain = holds_data(h->st, rank);
	struct finding f = {.kind = "storage_deleted",
			    .severity = HEALTH_WARNING,
			    .ranks = &r->rank->rank,
			    .rank_nr = 1};
	struct finding stop = {.kind = NULL};
	struct ms_cost cost =
	    health_cost(h, &(struct target_set){.ranks = &rank, .rank_nr = 1}, &stop);

	f.text = health_text(
	    h,
	    "Rank %u would lose storage in a restart, or has lost it: %s was deleted, "
	    "moved or changed while the engine runs. Undo that if you can. Otherwise %s.",
	    rank, checks_of(r)->lost_file,
	    drain ? "do not stop the rank before you have drained it, or copied the "
		    "data without redundancy"
		  : "stop the rank, which holds no data, empty its directories, and "
		    "replace its storage");
	f.command = health_text(h, "dmg system %s --ranks=%u", drain ? "drain" : "stop", rank);
	if ((cost.flags & ~COST_UNPROTECTED) != 0) {
		const char *start = health_start_command(h, cost.awaited, cost.awaited_nr);

		f.severity = HEALTH_CRITICAL;
		f.text = health_text(h, "%s Without these files, %s.", f.text, stop.loses);
		f.command = start != NULL ? start : f.command;
	}
	health_add(h, &f);
}

static bool
is_full(const struct health_rank *r)
{
	return checks_of(r) != NULL && checks_of(r)->meta_full;
}

static bool
lacks_key(const struct health_rank *r)
{
	return checks_of(r) != NULL && checks_of(r)->key_error[0] != '\0' &&
	       checks_of(r)->lost_file[0] == '\0';
}

void
health_after_restart(struct health *h)
{
	const char *no_key = NULL;

	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		if (checks_of(r) != NULL && checks_of(r)->lost_file[0] != '\0')
			lost_file_judge(h, r);
		if (no_key == NULL && lacks_key(r))
			no_key = health_text(h,
					     "would not start again without the master key. "
					     "Restore it before any restart. "
					     "Rank %u says: %s.",
					     r->rank->rank, checks_of(r)->key_error);
	}
	health_add_ranks(h, lacks_key,
			 (struct finding){.kind = "master_key_missing", .severity = HEALTH_WARNING},
			 no_key, no_key);
	health_add_ranks(h, is_full,
			 (struct finding){.kind = "file_system_full", .severity = HEALTH_WARNING},
			 "cannot store the state of the management service, because the file "
			 "system of its metadata tier is full. Delete other files there.",
			 "cannot store the state of the management service, because the file "
			 "systems of their metadata tiers are full. Delete other files there.");
}

/* --- a disk is stolen --- */

static bool
is_plain(const struct health_rank *r)
{
	return r->encryption != NULL && !r->encryption->storage;
}

void
health_after_theft(struct health *h)
{
	bool promised = false;

	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++)
		promised |= r->encryption != NULL && r->encryption->storage;
	if (promised)
		health_add_ranks(
		    h, is_plain,
		    (struct finding){.kind = "rank_not_encrypted", .severity = HEALTH_WARNING},
		    "stores data in plain form, while other ranks encrypt theirs. Drain it, set "
		    "encryption_key_file, and replace its storage.",
		    "store data in plain form, while other ranks encrypt theirs. On one server at "
		    "a time, drain them, set encryption_key_file, and replace their storage.");
}

/* --- ranks fail: the service must keep a majority --- */

struct replicas {
	const struct health_rank *reliable[RNODE_SERVERS_MAX];
	uint32_t reliable_nr, voter_nr;
	uint32_t broken_nr; /* their ranks are in h->scratch */
};

/* Returns true if there is no need to warn of this rank's replica of the service. A rank that is
 * out of service has its own warning, which is not repeated for its replica. */
static bool
counts_as_reliable(struct health *h, const struct health_rank *r, const struct rnode_server *s)
{
	if (r->state != SYS_ST_JOINED)
		return r->state != SYS_ST_STARTING && r->state != SYS_ST_READY;
	if (r->engine == NULL || r->explained)
		return true;
	return r->engine->ms_replica && ms_replica_answers(h->mgmt, s) &&
	       (checks_of(r) == NULL || (!is_full(r) && !checks_of(r)->replica_damaged));
}

static struct replicas
replicas_count(struct health *h)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(rdb_node(h->mgmt->rdb), servers);
	struct replicas all = {.voter_nr = 0};

	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		for (const struct rnode_server *s = servers; s < servers + nr; s++) {
			if (s->id != r->rank->raft_id || s->role != RNODE_VOTER)
				continue;
			all.voter_nr++;
			if (counts_as_reliable(h, r, s))
				all.reliable[all.reliable_nr++] = r;
			else
				h->scratch[all.broken_nr++] = r->rank->rank;
		}
	}
	return all;
}

/* Are the joined ranks in at least three domains at this level? */
static bool
has_three_domains(const struct health *h, uint32_t depth)
{
	const char *seen[2];
	uint32_t nr = 0;

	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		const char *domain = r->rank->fault_domain;

		if (r->state != SYS_ST_JOINED ||
		    (nr > 0 && fault_path_cmp_at(domain, seen[0], depth) == 0) ||
		    (nr > 1 && fault_path_cmp_at(domain, seen[1], depth) == 0))
			continue;
		if (nr == 2)
			return true;
		seen[nr++] = domain;
	}
	return false;
}

/* Return a fault domain whose failure would leave the service without a majority, although there
 * are enough domains to avoid that. NULL: there is none. */
static const char *
vital_domain(struct health *h, const struct replicas *all)
{
	for (uint32_t i = 0; i < all->reliable_nr; i++) {
		const char *path = all->reliable[i]->rank->fault_domain;

		for (uint32_t depth = 1; depth <= fault_path_depth(path); depth++) {
			uint32_t left = 0;

			for (uint32_t k = 0; k < all->reliable_nr; k++)
				left += fault_path_cmp_at(all->reliable[k]->rank->fault_domain,
							  path, depth) != 0;
			if (2 * left <= all->voter_nr && has_three_domains(h, depth))
				return health_text(h, "%.*s", (int)fault_path_prefix(path, depth),
						   path);
		}
	}
	return NULL;
}

void
health_service_after_failure(struct health *h)
{
	struct replicas all = replicas_count(h);
	struct finding f = {.kind = "service_degraded",
			    .severity = HEALTH_WARNING,
			    .ranks = h->scratch,
			    .rank_nr = all.broken_nr};
	uint32_t promised = ms_replicas_wanted(h->mgmt) / 2;
	const char *why;

	if (all.voter_nr == 0) /* the first replica's rank has not joined yet */
		return;
	if (all.reliable_nr <= all.voter_nr / 2 + promised)
		why = all.broken_nr > 0
			  ? findings_of_ranks(
				h->findings, f.ranks, f.rank_nr,
				"has a replica that does not work, or would not start again",
				"have replicas that do not work, or would not start again")
			  : health_text(h, "It has %u of %u replicas", all.voter_nr,
					2 * promised + 1);
	else if (promised > 0 && vital_domain(h, &all) != NULL)
		why = health_text(
		    h,
		    "Its majority depends on fault domain %s, until %u of its %u replicas can "
		    "be on servers outside it. Add such servers if there are fewer%s",
		    vital_domain(h, &all), all.voter_nr / 2 + 1, all.voter_nr,
		    promised > 1 ? ", or create all pools with --properties=svc_rf:1" : "");
	else
		return;
	health_say(
	    h, f,
	    "The management service would not survive the failures that it should. %s. The service "
	    "makes a new replica as soon as a rank has working storage with room for one.",
	    why);
}

/* It is only a notice, because no command mends it. */
void
health_service_too_small(struct health *h)
{
	uint32_t rd_fac = 0;
	const char *text;

	for (const struct st_pool **pool = h->pools; pool < h->pools + h->pool_nr; pool++) {
		rd_fac = MAX(rd_fac, prop_num(&(*pool)->props, DAOS_PROP_PO_REDUN_FAC, 0));
		for (uint32_t i = 0; i < (*pool)->conts.nr; i++)
			rd_fac = MAX(rd_fac, cont_rd_fac((*pool)->conts.v[i]));
	}
	text = service_limit_text(h->st, h->findings->arena, rd_fac);
	if (text[0] != '\0')
		health_say(h,
			   (struct finding){.kind = "service_too_small", .severity = HEALTH_NOTICE},
			   "%s", text);
}

/* --- ranks fail: the other targets must be what the pool counts on --- */

/* Tell whether the target is an up-to-date member, and its engine has answered the survey. A new
 * process on other storage does not count, because another finding reports it. */
static bool
is_surveyed(const struct health *h, const struct st_target *t)
{
	const struct health_rank *r = health_rank(h, t->rank);

	return health_serves(h, t->rank) && !r->unchecked && r->engine != NULL &&
	       t->role == TGT_ROLE_IN && t->state == TGT_ST_UPIN;
}

static bool
is_undersized(const struct health *h, const struct finding *f, const struct st_target *t)
{
	const Met__Shard *shard = is_surveyed(h, t) ? health_shard(h, f->pool, t) : NULL;

	return shard != NULL && shard->open && shard->scm_bytes != 0 &&
	       (shard->undersized || shard->scm_bytes < f->pool->size.scm ||
		shard->nvme_bytes < f->pool->size.nvme);
}

static bool
is_absent(const struct health *h, const struct finding *f, const struct st_target *t)
{
	return is_surveyed(h, t) && health_shard(h, f->pool, t) == NULL;
}

void
health_pool_after_failure(struct health *h, const struct st_pool *pool)
{
	struct finding f = {.kind = "pool_incomplete", .severity = HEALTH_WARNING, .pool = pool};
	const char *name = health_pool_name(h, pool), *ranks;

	if (pool->changed_at > h->surveyed_version)
		return;
	ranks = health_name_ranks(h, &f, is_undersized);
	if (ranks != NULL) {
		f.command = health_text(h, "dmg pool resize %s --scm-size=%llu", name,
					(unsigned long long)pool->size.scm *
					    state_pool_first_rank_target_nr(pool));
		health_say(h, f,
			   "Pool %s has not grown to its size on %s. Make room there, and repeat "
			   "the change.",
			   name, ranks);
	}
	ranks = health_name_ranks(h, &f, is_absent);
	if (ranks != NULL) {
		f.text = health_text(h, "Pool %s counts on %s, where its part does not exist.",
				     name, ranks);
		f.command = health_text(h, "dmg pool exclude %s --ranks=%s", name,
					health_ranks_text(h, f.ranks, f.rank_nr));
		health_cost(h, &(struct target_set){.ranks = f.ranks, .rank_nr = f.rank_nr}, &f);
		health_add(h, &f);
	}
}
