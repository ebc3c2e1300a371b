/*
 * Serves the request for the system's health. It surveys the engines (sources.c), and then calls
 * the functions of two tables: one for the system, and one for each pool that the caller may read.
 * Each function adds the findings of one kind. Nothing is stored.
 */
#include <stdcountof.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "server/mgmt/health/health.h"

/* Functions that explain why a rank is out of service come before health_rank_states(). */
static void (*const system_kinds[])(struct health *h) = {
    health_device_faults,
    health_reach,
    health_storage_ages,
    health_empty_ranks,
    health_unstable_ranks,
    health_rank_states,
    health_failed_devices,
    health_failed_targets,
    health_damage,
    health_unchecked,
    health_after_restart,
    health_after_theft,
    health_service_after_failure,
    health_service_too_small,
    health_certificates,
    health_system_upgrade,
    health_rolling_restart,
    health_clocks,
    health_device_setup,
    health_machines,
    health_records,
    health_fault_paths,
    health_shared_keys,
    health_caller_limits,
};

static void (*const pool_kinds[])(struct health *h, const struct st_pool *pool) = {
    health_rebuild,    health_unreadable, health_too_wide,
    health_unclean,    health_space,      health_pool_upgrade,
    health_older_data, health_schedules,  health_pool_after_failure,
    health_largest,    health_destroyed, /* these two read the findings of the others */
};

struct health_rank *
health_rank(const struct health *h, uint32_t rank)
{
	uint32_t lo = BISECT(i, 0, h->st->rank_nr, h->ranks[i].rank->rank < rank);

	return lo < h->st->rank_nr && h->ranks[lo].rank->rank == rank ? &h->ranks[lo] : NULL;
}

bool
health_serves(const struct health *h, uint32_t rank)
{
	const struct health_rank *r = health_rank(h, rank);

	return r != NULL && r->state == SYS_ST_JOINED;
}

static char *
uuid_text(struct health *h, const uuid_t uuid)
{
	char text[37];

	uuid_unparse_lower(uuid, text);
	return health_text(h, "%s", text);
}

/* Return the label, or else the uuid. A command would mistake a label with a leading '-'. */
static const char *
name_of(struct health *h, const char *label, const uuid_t uuid)
{
	return label[0] != '\0' && label[0] != '-' ? label : uuid_text(h, uuid);
}

const char *
health_pool_name(struct health *h, const struct st_pool *pool)
{
	return name_of(h, pool->label, pool->uuid);
}

const char *
health_cont_name(struct health *h, const struct st_cont *cont)
{
	return name_of(h, cont->labeled ? cont->label : "", cont->uuid);
}

static bool
concerns(const struct finding *finding, const struct st_pool *pool)
{
	if (finding->cont != NULL || finding->pool != NULL)
		return (finding->cont != NULL ? finding->cont->pool : finding->pool) == pool;
	for (uint32_t i = 0; pool != NULL && i < finding->rank_nr; i++)
		if (u32s_has(pool->ranks, pool->rank_nr, finding->ranks[i]))
			return true;
	return false;
}

/* Name the ranks' servers. The fault domain has a server's name, unless the site has set
 * another. */
static char *
hosts_text(struct health *h, const uint32_t *ranks, uint32_t nr)
{
	enum { NAMED_MAX = 8 };
	char *text = (char *)"";

	for (uint32_t i = 0; i < nr && i < NAMED_MAX; i++) {
		const struct st_rank *r = state_rank(h->st, ranks[i]);

		if (r != NULL)
			text = health_text(
			    h, "%s%srank %u on %s (%s)", text, text[0] != '\0' ? ", " : "", r->rank,
			    r->fault_domain + (r->fault_domain[0] == '/'), r->control_addr);
	}
	return nr > NAMED_MAX ? health_text(h, "%s, and %u more", text, nr - NAMED_MAX) : text;
}

void
health_add(struct health *h, const struct finding *finding)
{
	const struct st_pool *pool = finding->cont != NULL ? finding->cont->pool : finding->pool;
	bool visible = finding->cont == NULL && finding->pool == NULL;
	const char *text = finding->text;

	if (finding->cont != NULL && st_cont_is_destroyed(finding->cont)) {
		health_add_destroyed(h, finding);
		return;
	}
	for (uint32_t i = 0; i < h->pool_nr; i++) {
		visible |= h->pools[i] == pool;
		if (finding->severity >= HEALTH_WARNING && concerns(finding, h->pools[i]))
			h->troubled[i] = true;
	}
	if (!visible)
		return;
	for (uint32_t i = 0; finding->explains_ranks && i < finding->rank_nr; i++) {
		struct health_rank *r = health_rank(h, finding->ranks[i]);

		if (r != NULL && r->reason == NULL)
			r->reason = health_text(h, "%s", finding->text);
		if (r != NULL)
			r->explained = true;
	}
	if (finding->loses != NULL)
		text = health_text(h, "%s That gives up data: %s.", text, finding->loses);
	findings_add(h->findings,
		     &(Health__Finding){
			 .kind = (char *)finding->kind,
			 .severity = finding->severity,
			 .ranks = (uint32_t *)finding->ranks,
			 .n_ranks = finding->rank_nr,
			 .pool = pool != NULL ? (char *)health_pool_name(h, pool) : NULL,
			 .container = finding->cont != NULL
					  ? (char *)health_cont_name(h, finding->cont)
					  : NULL,
			 .text = (char *)text,
			 .loses = (char *)finding->loses,
			 .command = (char *)finding->command,
		     });
}

void
health_say(struct health *h, struct finding finding, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	finding.text = findings_vtext(h->findings, fmt, ap);
	va_end(ap);
	health_add(h, &finding);
}

void
health_add_ranks(struct health *h, bool (*test)(const struct health_rank *r),
		 struct finding finding, const char *one, const char *many)
{
	const char *command = finding.command;

	finding.ranks = h->scratch;
	finding.rank_nr = 0;
	for (uint32_t i = 0; i < h->st->rank_nr; i++)
		if (test(&h->ranks[i]))
			h->scratch[finding.rank_nr++] = h->ranks[i].rank->rank;
	if (finding.rank_nr == 0)
		return;
	finding.text = findings_of_ranks(h->findings, finding.ranks, finding.rank_nr, one, many);
	if (command != NULL && command[strlen(command) - 1] == '=')
		finding.command = health_text(h, "%s%s", command,
					      health_ranks_text(h, finding.ranks, finding.rank_nr));
	health_add(h, &finding);
}

const char *
health_rank_words(struct health *h, const uint32_t *ranks, uint32_t nr)
{
	return health_text(h, "rank%s %s", nr > 1 ? "s" : "", health_ranks_text(h, ranks, nr));
}

const char *
health_name_ranks(struct health *h, struct finding *f, health_test *test)
{
	const struct st_pool *pool = f->cont != NULL ? f->cont->pool : f->pool;

	f->ranks = h->scratch;
	f->rank_nr = 0;
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		struct target_span span = state_rank_targets(pool, pool->ranks[i]);

		while (span.first < span.end && !test(h, f, span.first))
			span.first++;
		if (span.first < span.end)
			h->scratch[f->rank_nr++] = pool->ranks[i];
	}
	return f->rank_nr > 0 ? health_rank_words(h, f->ranks, f->rank_nr) : NULL;
}

static int
health_begin(struct health *h, const Mgmt__Credential *cred)
{
	struct arena *a = h->findings->arena;
	uint32_t most_nr = h->st->rank_nr;

	uvec_for_each (pool, const struct st_pool, &h->st->pools) {
		if (pool->rank_nr > most_nr) /* an older pool keeps removed ranks */
			most_nr = pool->rank_nr;
	}
	h->ranks = arena_alloc(a, h->st->rank_nr * sizeof(*h->ranks));
	h->scratch = arena_alloc(a, most_nr * sizeof(*h->scratch));
	h->pools = arena_alloc(a, h->st->pools.nr * sizeof(struct st_pool *));
	h->troubled = arena_alloc(a, h->st->pools.nr * sizeof(*h->troubled));
	if (h->ranks == NULL || h->scratch == NULL || h->pools == NULL || h->troubled == NULL)
		return -DER_NOMEM;
	uvec_for_each (pool, const struct st_pool, &h->st->pools)
		if (pool->state == POOL_ST_READY && access_may_list(pool, cred))
			h->pools[h->pool_nr++] = pool;
	health_ranks_fill(h);
	return 0;
}

static int
reply_make(struct health *h, struct ms_req *req)
{
	Health__Reply *rep = ms_new(req, Health__Reply, health__reply__init);

	if (rep == NULL)
		return -DER_NOMEM;
	rep->findings = h->findings->list;
	rep->n_findings = h->findings->nr;
	for (Health__Finding **f = rep->findings; f < rep->findings + rep->n_findings; f++)
		(*f)->hosts = hosts_text(h, (*f)->ranks, (*f)->n_ranks);
	rep->clients_case = HEALTH__REPLY__CLIENTS_CLIENT_NODE_NR;
	rep->client_node_nr = h->st->nodes.nr;
	rep->ranks = arena_alloc(&req->arena, h->st->rank_nr * sizeof(Health__RankState *));
	rep->troubled_pools = arena_alloc(&req->arena, h->pool_nr * sizeof(char *));
	if (rep->ranks == NULL || rep->troubled_pools == NULL)
		return -DER_NOMEM;
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		Health__RankState *m;

		if (r->state == SYS_ST_JOINED && r->reason == NULL)
			continue;
		m = ms_new(req, Health__RankState, health__rank_state__init);
		if (m == NULL)
			return -DER_NOMEM;
		m->rank = r->rank->rank;
		m->state = r->state;
		m->reason = health_text(h, "%s", r->reason != NULL ? r->reason : "");
		rep->ranks[rep->n_ranks++] = m;
	}
	for (uint32_t i = 0; i < h->pool_nr; i++)
		if (h->troubled[i])
			rep->troubled_pools[rep->n_troubled_pools++] =
			    uuid_text(h, h->pools[i]->uuid);
	req->reply = &rep->base;
	return h->findings->failed ? -DER_NOMEM : 0;
}

int co_fn
svc_health(struct mgmt *mgmt, struct ms_req *req)
{
	const Health__Request *msg = req->msg;
	struct findings findings = {.arena = &req->arena};
	struct health h = {.mgmt = mgmt, .findings = &findings, .caller = msg->cred};
	int rc = ms_survey(mgmt);

	if (rc == 0)
		rc = health_forecasts_fill(&h);
	if (rc == 0 && !mgmt->leading)
		rc = -DER_NOTLEADER;
	if (rc == 0 && msg->report != NULL && req->from_member)
		rc = health_report_store(mgmt, msg->report);
	h.st = mgmt->st;
	if (rc == 0)
		rc = health_begin(&h, msg->cred);
	if (rc != 0)
		return rc;
	for (size_t k = 0; k < countof(system_kinds); k++)
		system_kinds[k](&h);
	for (uint32_t i = 0; i < h.pool_nr; i++)
		for (size_t k = 0; k < countof(pool_kinds); k++)
			pool_kinds[k](&h, h.pools[i]);
	for (uint32_t i = 0; i < h.pool_nr; i++)
		health_caller_quotas(&h, h.pools[i]);
	return reply_make(&h, req);
}
