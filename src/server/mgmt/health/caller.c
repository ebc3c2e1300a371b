/* Tells a user which rate limits and full quotas hold that user's programs back. Nobody else sees
 * these findings. judge.c calls it. */
#include <inttypes.h>

#include "base/bytes.h"
#include "base/time_units.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/jobs/jobs.h"
#include "server/mgmt/quota/ledger.h"

enum { FULL_PCT = 95, RECENT_S = 900 };

void
health_caller_limits(struct health *h)
{
	const struct ms_limits *limits = h->caller != NULL ? ms_limits(h->mgmt) : NULL;

	for (uint32_t i = 0; limits != NULL && i < limits->nr; i++) {
		const struct rate_limit *l = &limits->all[i];
		const uint64_t bytes = l->units[RATE_BYTES].limit;
		const uint64_t requests = l->units[RATE_REQUESTS].limit;
		char text[BYTES_STR_LEN];

		if (strcmp(l->subject.user, h->caller->user) != 0)
			continue;
		health_say(h,
			   (struct finding){.kind = "access_limited",
					    .command = "daos filesystem query MOUNT --interval 5"},
			   "An administrator has limited %s%s of user %s to %s%s%s a second.",
			   l->subject.job[0] != '\0' ? "job " : "all jobs", l->subject.job,
			   l->subject.user, bytes != 0 ? bytes_fmt_bin(bytes, text) : "",
			   bytes != 0 && requests != 0 ? " and " : "",
			   requests != 0 ? health_text(h, "%" PRIu64 " requests", requests) : "");
	}
}

/* Add a finding if a quota is full or has lately refused a write. cont is a container for which
 * `list-quotas` shows this quota. */
static void
tally_judge(struct health *h, const struct tally *t, const struct st_cont *cont, const char *whose)
{
	for (int u = 0; t != NULL && u < QUOTA_UNIT_NR; u++) {
		const uint64_t used = u == QUOTA_FILES ? files_of(t->used[u]) : t->used[u];
		const char *pool = health_pool_name(h, cont->pool);
		const bool full = (double)used * 100 >= (double)t->limit[u] * FULL_PCT;
		char texts[2][BYTES_STR_LEN];

		/* Usage alone is not enough, because a program that was refused has often removed
		 * its unfinished file. */
		if (t->limit[u] == 0 ||
		    (!full && (t->unmet_ns[u] == 0 ||
			       xs_now_ns(h->mgmt->xs) > t->unmet_ns[u] + RECENT_S * SECOND_NS)))
			continue;
		health_say(
		    h,
		    (struct finding){.kind = "access_quota_full",
				     .pool = cont->pool,
				     .command = health_text(h, "daos container list-quotas %s %s",
							    pool, health_cont_name(h, cont))},
		    "The quota of %s in pool %s %s, and has %s. `daos container list -v %s` "
		    "shows what each container uses.",
		    whose, pool, full ? "is full" : "has lately refused a write",
		    u == QUOTA_FILES
			? health_text(h, "%" PRIu64 " of %" PRIu64 " files", used, t->limit[u])
			: health_text(h, "%s of %s", bytes_fmt_bin(used, texts[0]),
				      bytes_fmt_bin(t->limit[u], texts[1])),
		    pool);
	}
}

static bool
prop_is(const struct st_cont *cont, uint32_t type, const char *name)
{
	size_t len;
	const char *chars = prop_chars(&cont->props, type, &len);

	return len == strlen(name) && memcmp(chars, name, len) == 0;
}

static void
owner_judge(struct health *h, struct ledger *l, const struct st_pool *pool, uint32_t kind,
	    const char *name)
{
	const struct tally *t = ledger_owner(l, pool, kind, name);
	const uint32_t type = kind == QUOTA_USER ? DAOS_PROP_CO_OWNER : DAOS_PROP_CO_OWNER_GROUP;
	const struct st_cont *shown = NULL;

	for (uint32_t i = 0; t != NULL && i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		if (!st_cont_is_destroyed(cont) &&
		    (prop_is(cont, type, name) || (shown == NULL && cont_has_users(cont))))
			shown = cont;
	}
	if (shown != NULL)
		tally_judge(h, t, shown,
			    health_text(h, "%s %s", kind == QUOTA_USER ? "user" : "group", name));
}

void
health_caller_quotas(struct health *h, const struct st_pool *pool)
{
	const Mgmt__Credential *who = h->caller;
	struct ledger *l = who != NULL ? ledger_of(h->mgmt) : NULL;

	if (l == NULL)
		return;
	owner_judge(h, l, pool, QUOTA_USER, who->user);
	owner_judge(h, l, pool, QUOTA_GROUP, who->group);
	for (size_t i = 0; i < who->n_groups; i++)
		if (strcmp(who->groups[i], who->group) != 0)
			owner_judge(h, l, pool, QUOTA_GROUP, who->groups[i]);
	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		const bool owns = prop_is(cont, DAOS_PROP_CO_OWNER, who->user);

		for (uint32_t k = 0; !st_cont_is_destroyed(cont) && k < cont->limits.nr; k++) {
			const struct st_limit *q = &cont->limits.v[k];
			const struct account *a = ledger_find(l, cont, q->project);

			if (a != NULL && !limit_is_users(q) &&
			    (owns || (q->user != NULL && strcmp(q->user, who->user) == 0)))
				tally_judge(h, &a->own, cont,
					    health_text(h, "%s%s%scontainer %s",
							q->project != 0 ? "directory " : "",
							q->project != 0 ? q->name : "",
							q->project != 0 ? " of " : "",
							health_cont_name(h, cont)));
		}
	}
}
