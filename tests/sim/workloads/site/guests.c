/* A second user works in a shared container. The administrator sees that user's handles, load and
 * usage, and evicts the user. */
#include <string.h>

#include "client/quota/quota.h"
#include "client/quota/room.h"
#include "proto/metrics/load.h"
#include "proto/share.pb-c.h"
#include "proto/undelete.h"
#include "site.h"

enum { VALUE_NR = 5, ASK_NR = 60, LIMIT_BYTES = 10 << 20, OVERHEAD_BYTES = 8192 /* of a copy */ };

struct visit {
	struct site *site;
	char label[20];
	daos_handle_t coh; /* the owner's */
	daos_handle_t guest_poh, guest_coh;
	uint32_t project; /* the guest's */
};

static uint32_t
project_ask(daos_handle_t coh, const char *user)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	uint32_t project, again;

	req.user = (char *)user;
	SC_RC(dc_cont_quota_set(coh, &req, &project));
	SC_RC(dc_cont_quota_set(coh, &req, &again));
	SC_CHECK(project == again && (project == 0) == (strcmp(user, "me@") == 0));
	return project;
}

static void
guest_work(struct visit *v)
{
	sc_use(&v->site->sc, GUEST);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &v->guest_poh, NULL, NULL));
	SC_RC(daos_cont_open(v->guest_poh, v->label, DAOS_COO_RW, &v->guest_coh, NULL, NULL));
	v->project = project_ask(v->guest_coh, "guest@");
	for (uint32_t i = 0; i < VALUE_NR; i++)
		SC_RC(value_write(v->guest_coh, v->project, i, 1));
	sc_use(&v->site->sc, OWNER);
}

/* The guest has just worked, and so must appear. The owner's earlier work may appear too. */
static void
top_check(struct visit *v, enum load_by by)
{
	Share__TopReq req = SHARE__TOP_REQ__INIT;
	uint32_t found_nr = 0;
	Share__TopRep *rep;

	req.by = by;
	ASK(v->site, OPC_MS_TOP, &req, NULL, &share__top_rep__descriptor, &rep);
	for (Share__Load **row = rep->rows; row < rep->rows + rep->n_rows; row++)
		found_nr += (*row)->requests > 0 && (*row)->bytes > 0 &&
			    (by == LOAD_BY_CONT ? strcmp((*row)->pool, "tank") == 0 &&
						      strcmp((*row)->cont, v->label) == 0
						: strcmp((*row)->user, "guest@") == 0);
	SC_CHECK(found_nr == 1 && rep->n_silent_ranks == 0);
	share__top_rep__free_unpacked(rep, NULL);
}

static void
handles_check(struct visit *v, uint32_t guest_nr)
{
	uint32_t owner_nr = 1;
	Quota__HandlesRep *rep;

	SC_RC(dc_cont_handles(v->site->sc.clients[OWNER].poh, v->label, &rep));
	SC_CHECK(rep->n_handles == owner_nr + guest_nr && rep->handle_nr == rep->n_handles);
	for (Quota__Handle **h = rep->handles; h < rep->handles + rep->n_handles; h++) {
		owner_nr -= strcmp((*h)->user, "me@") == 0;
		guest_nr -= strcmp((*h)->user, "guest@") == 0;
		SC_CHECK(((*h)->flags & DAOS_COO_RW) != 0);
	}
	SC_CHECK(owner_nr == 0 && guest_nr == 0);
	quota__handles_rep__free_unpacked(rep, NULL);
}

static void
limit_set(struct site *s, uint64_t bytes)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	limit.kind = QUOTA_USER;
	limit.name = "guest@";
	limit.bytes = bytes;
	req.pool = "tank";
	req.limit = &limit;
	ASK(s, OPC_MS_QUOTA_SET, &req, &req.id, NULL, NULL);
}

/* The administrator's list must charge the guest for the values, and for little more. */
static void
usage_check(struct site *s)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	uint64_t bytes = 0;

	req.pool = roll(s, 2) == 0 ? "tank" : "";
	req.fresh = true;
	for (uint32_t i = 0; bytes < (uint64_t)VALUE_NR * COPY_NR * VALUE_BYTES ||
			     bytes > (uint64_t)VALUE_NR * COPY_NR * (VALUE_BYTES + OVERHEAD_BYTES);
	     i++) {
		Quota__UsageRep *rep;

		SC_CHECK(i < ASK_NR);
		sim_run_for(s->sc.sim, SC_SEC);
		ASK(s, OPC_MS_USAGE_QUERY, &req, NULL, &quota__usage_rep__descriptor, &rep);
		for (Quota__Usage **u = rep->rows; u < rep->rows + rep->n_rows; u++) {
			if ((*u)->limit->kind != QUOTA_USER ||
			    strcmp((*u)->limit->name, "guest@") != 0)
				continue;
			SC_CHECK((*u)->limit->bytes == LIMIT_BYTES);
			bytes = (*u)->bytes;
		}
		quota__usage_rep__free_unpacked(rep, NULL);
	}
}

static int
user_note(uint32_t project, const char *user, const char *path, void *initials)
{
	*(uint32_t *)initials |= 1u << (user[0] - 'a');
	return 0;
}

/* A user for whom nothing is stored gives the place to a new one. */
static void
former_user_check(struct visit *v)
{
	uint32_t initials = 0;

	project_ask(v->coh, "idle@");
	sim_run_for(v->site->sc.sim, (2 * QUOTA_USER_LEASE_MS + 1000) * SC_MS);
	project_ask(v->coh, "new@");
	SC_RC(dc_cont_users_each(v->coh, user_note, &initials));
	SC_CHECK(initials == (1u << ('g' - 'a') | 1u << ('n' - 'a')));
}

static void
guest_evict(struct site *s)
{
	Share__EvictReq req = SHARE__EVICT_REQ__INIT;
	Mgmt__PoolEvictRep *rep;

	req.user = "guest@";
	ASK(s, OPC_MS_EVICT_JOB, &req, NULL, &mgmt__pool_evict_rep__descriptor, &rep);
	SC_CHECK(rep->handle_nr == 1);
	mgmt__pool_evict_rep__free_unpacked(rep, NULL);
}

/* The owner is evicted too, and has to connect again. */
static void
all_evict(struct visit *v)
{
	Mgmt__PoolEvictReq req = MGMT__POOL_EVICT_REQ__INIT;
	struct site *s = v->site;
	Mgmt__PoolEvictRep *rep;

	SC_RC(daos_cont_close(v->coh, NULL));
	site_disconnect(s);
	req.pool = "tank";
	ASK(s, OPC_MS_POOL_EVICT, &req, &req.id, &mgmt__pool_evict_rep__descriptor, &rep);
	SC_CHECK(rep->handle_nr == 1);
	mgmt__pool_evict_rep__free_unpacked(rep, NULL);
	site_connect(s);
	SC_RC(daos_cont_open(s->sc.clients[OWNER].poh, v->label, DAOS_COO_RW, &v->coh, NULL, NULL));
}

/* The evicted guest can change nothing, and cannot return once the container has another group. */
static void
refusals_check(struct visit *v)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop group = MGMT__PROP__INIT, *props = &group;
	struct site *s = v->site;

	sc_use(&s->sc, GUEST);
	SC_CHECK(value_write(v->guest_coh, v->project, 0, 2) == -DER_NO_HDL);
	SC_RC(daos_cont_close(v->guest_coh, NULL));
	SC_RC(daos_pool_disconnect(v->guest_poh, NULL));
	group.type = DAOS_PROP_CO_OWNER_GROUP;
	group.kind = PROP_KIND_STR;
	group.str = "them@";
	req.pool = "tank";
	req.cont = v->label;
	req.props = &props;
	req.n_props = 1;
	ASK(s, OPC_MS_CONT_SET_PROP, &req, &req.id, NULL, NULL);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &v->guest_poh, NULL, NULL));
	SC_CHECK(daos_cont_open(v->guest_poh, v->label, DAOS_COO_RW, &v->guest_coh, NULL, NULL) ==
		 -DER_NO_PERM);
	SC_RC(daos_pool_disconnect(v->guest_poh, NULL));
	sc_use(&s->sc, OWNER);
	SC_CHECK(history_count(s, "container open", v->label, -DER_NO_PERM) == 1);
}

static void
group_admit(daos_handle_t coh)
{
	struct daos_ace *ace = daos_ace_create(DAOS_ACL_OWNER_GROUP, NULL);
	struct daos_acl *acl;

	SC_CHECK(ace != NULL);
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
	ace->dae_allow_perms = DAOS_ACL_PERM_READ | DAOS_ACL_PERM_WRITE | DAOS_ACL_PERM_GET_PROP;
	acl = daos_acl_create(&ace, 1);
	SC_RC(daos_cont_update_acl(coh, acl, NULL));
	daos_acl_free(acl);
	daos_ace_free(ace);
}

void
guest_visit(struct site *s)
{
	const struct daos_prop_entry shared = {.dpe_type = PROP_CO_USER_DIRECTORIES, .dpe_val = 1};
	struct visit v = {.site = s};

	snprintf(v.label, sizeof(v.label), "shared%u", ++s->serial);
	v.coh = container_create(s->sc.clients[OWNER].poh, v.label, &shared);
	project_ask(v.coh, "me@");
	group_admit(v.coh);
	limit_set(s, LIMIT_BYTES);
	guest_work(&v);
	for (enum load_by by = LOAD_BY_JOB; by <= LOAD_BY_CONT; by++)
		top_check(&v, by);
	handles_check(&v, 1);
	usage_check(s);
	if (roll(s, 3) == 0)
		former_user_check(&v);
	if (roll(s, 2) == 0)
		guest_evict(s);
	else
		all_evict(&v);
	handles_check(&v, 0);
	refusals_check(&v);
	for (uint32_t i = 0; i < VALUE_NR; i++)
		value_check(v.coh, v.project, i, 1);
	limit_set(s, 0);
	SC_RC(daos_cont_close(v.coh, NULL));
	SC_RC(daos_cont_destroy(s->sc.clients[OWNER].poh, v.label, 0, NULL));
}
