/*
 * A target's table of the sources of its requests (sources.h). No timer removes a source. Adding
 * one removes those that have been idle for a whole period.
 */
#include "server/share/sources.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/mem.h"

uint64_t
source_owner(const uuid_t pool, uint64_t who)
{
	return fair_client(hash_u64(uuid_fold(pool)), who >> CAP_USER_SHIFT, who >> CAP_JOB_SHIFT);
}

static void
accounts_put(struct share_target *t, struct share_account *a)
{
	for (struct share_account *parent; a != NULL; a = parent) {
		parent = a->parent;
		if (--a->ref_nr == 0) {
			htable_remove(&t->accounts, &a->node);
			free(a);
		}
	}
}

/* Get references to the accounts of an owner's pool, user and job, and return the job's. */
static struct share_account *
accounts_get(struct share_target *t, uint64_t owner)
{
	struct share_account *parent = NULL;

	for (enum fair_level level = FAIR_POOL; level < FAIR_LEVEL_NR; level++) {
		uint64_t hash = hash_u64(fair_prefix(owner, level));
		struct hnode *n = htable_first(&t->accounts, hash);
		struct share_account *a = n != NULL ? container_of(n, struct share_account, node)
						    : mem_new(struct share_account);

		if (a == NULL) {
			accounts_put(t, parent);
			return NULL;
		}
		if (n == NULL)
			htable_insert(&t->accounts, &a->node, hash);
		a->parent = parent;
		a->ref_nr++;
		parent = a;
	}
	return parent;
}

static void
source_remove(struct share_target *t, struct share_source *s)
{
	accounts_put(t, s->job);
	htable_remove(&t->sources, &s->node);
	list_del(&s->age);
	free(s->job_name);
	free(s);
}

static void
sources_trim(struct share_target *t, uint32_t period)
{
	list_for_each_entry_safe (s, struct share_source, age, &t->sources_by_age) {
		if (s->period + 1 >= period && htable_nr(&t->sources) < SOURCE_MAX)
			break;
		if (s->held_nr == 0)
			source_remove(t, s);
	}
}

struct share_source *
source_add(struct share_target *t, const uuid_t pool, const uuid_t cont, uint64_t who,
	   const struct rpc_host *host)
{
	static const struct rpc_host several = {.name = ""};
	uint32_t period = xs_now_ns(t->xs) >> SOURCE_PERIOD_SHIFT;
	struct share_source *s;
	struct hnode *n;
	uint64_t hash;

	sources_trim(t, period);
	if (htable_nr(&t->sources) >= SOURCE_NODES_MAX)
		host = &several;
	hash = source_hash(pool, cont, who, host->hash);
	n = htable_first(&t->sources, hash);
	if (n != NULL)
		return container_of(n, struct share_source, node);
	s = mem_new(struct share_source);
	if (s == NULL)
		return NULL;
	s->owner = source_owner(pool, who);
	s->job = accounts_get(t, s->owner);
	if (s->job == NULL) {
		free(s);
		return NULL;
	}
	s->who = who;
	s->period = period;
	memcpy(s->pool, pool, sizeof(uuid_t));
	memcpy(s->cont, cont, sizeof(uuid_t));
	memcpy(s->host, host->name, MIN(host->len, sizeof(s->host) - 1));
	htable_insert(&t->sources, &s->node, hash);
	list_push_back(&t->sources_by_age, &s->age);
	return s;
}

void
source_renew(struct share_target *t, struct share_source *s, uint32_t period)
{
	s->before = s->period + 1 == period ? s->now : (struct share_counts){0};
	s->now = (struct share_counts){0};
	s->period = period;
	list_del(&s->age);
	list_push_back(&t->sources_by_age, &s->age);
}

void
share_target_fini(struct share_target *t)
{
	sources_trim(t, UINT32_MAX);
	htable_fini(&t->sources);
	htable_fini(&t->accounts);
	if (t->begun_nr != 0)
		xs_hook_del(t->xs, &t->turn_end);
}
