/*
 * Chooses the rd_fac of a new pool or container whose creator has named none, for svc_pool.c and
 * svc_cont.c. A pool's default depends on its number of fault domains, and a container inherits it
 * as far as the pool's present domains allow. The file also tells queries a pool's usable space,
 * and whether the management service survives as many failures as the data.
 */
#include "server/mgmt/requests/default_redundancy.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/prop.h"

enum { DOMAINS_ENOUGH = 8 }; /* more do not change a default */

static uint32_t
domains_of_ranks(const struct state *st, const uint32_t *ranks, size_t rank_nr)
{
	const char *seen[DOMAINS_ENOUGH];
	uint32_t nr = 0;

	for (size_t i = 0; i < rank_nr && nr < DOMAINS_ENOUGH; i++) {
		const char *path = state_rank(st, ranks[i])->fault_domain;
		uint32_t k = 0;

		while (k < nr && (path[0] == '\0' || strcmp(seen[k], path) != 0))
			k++;
		if (k == nr)
			seen[nr++] = path;
	}
	return nr;
}

int
pool_rd_fac_choose(const struct state *st, const uint32_t *ranks, size_t rank_nr,
		   const Mgmt__PoolCreateReq *msg, struct blob *props)
{
	const uint32_t domain_nr = domains_of_ranks(st, ranks, rank_nr);
	const uint64_t rd_fac = MIN(
	    prop_num(props, PROP_PO_DEFAULT_RD_FAC, pool_default_rd_fac(domain_nr)), domain_nr - 1);
	int rc;

	if (prop_find(msg->props, msg->n_props, DAOS_PROP_PO_REDUN_FAC) != NULL)
		return prop_num(props, PROP_PO_DEFAULT_RD_FAC, 0) == 0 ? 0 : -DER_INVAL;
	rc = prop_set_num(props, DAOS_PROP_PO_REDUN_FAC, rd_fac);
	if (rc == 0 && prop_find(msg->props, msg->n_props, PROP_PO_DEFAULT_RD_FAC) != NULL)
		rc = prop_set_num(props, PROP_PO_RD_FAC_CHOSEN, 1);
	return rc != 0 ? rc : prop_set_num(props, PROP_PO_DEFAULT_RD_FAC, rd_fac);
}

static bool
stays_member(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && t->goal == TGT_ROLE_IN;
}

enum { SERVERS_ENOUGH = 2 * DAOS_RF_MAX + 1 };

/* A fault domain of the system. A rank without a path is one by itself. */
struct server {
	const struct st_rank *first;
	uint32_t replica_nr;
};

static uint32_t
servers_list(const struct state *st, struct server servers[SERVERS_ENOUGH])
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < st->rank_nr && nr < SERVERS_ENOUGH; i++) {
		const struct st_rank *rank = st->ranks[i];
		uint32_t k = 0;

		while (k < nr && (rank->fault_domain[0] == '\0' ||
				  strcmp(servers[k].first->fault_domain, rank->fault_domain) != 0))
			k++;
		if (k == nr)
			servers[nr++] = (struct server){.first = rank};
		servers[k].replica_nr += rank->raft_id != 0;
	}
	return nr;
}

/* The service adds replicas by itself, so what it will survive depends only on the servers. */
const char *
service_limit_text(const struct state *st, struct arena *a, uint32_t rd_fac)
{
	struct server servers[SERVERS_ENOUGH];
	const uint32_t nr = servers_list(st, servers), needed = 2 * rd_fac + 1;
	char names[SERVERS_ENOUGH * 100] = "", text[sizeof(names) + 300], remedy[64];
	uint32_t most = 0;
	size_t len = 0;

	if (rd_fac == 0 || nr == 0 || nr >= needed)
		return "";
	for (uint32_t k = 0; k < nr; k++)
		most = MAX(most, servers[k].replica_nr);
	for (uint32_t k = 0; k < nr; k++)
		if (servers[k].replica_nr >= (nr < 3 ? most : 1))
			len += snprintf(names + len, sizeof(names) - len, "%s%.64s (rank %u)",
					len > 0 ? ", " : "", servers[k].first->fault_domain,
					servers[k].first->rank);
	if (needed - nr == 1)
		snprintf(remedy, sizeof(remedy), "A %s server ends that.",
			 nr == 2 ? "third" : "further");
	else
		snprintf(remedy, sizeof(remedy), "%u further servers end that.", needed - nr);
	if (nr < 3)
		snprintf(
		    text, sizeof(text),
		    "Everything depends on server %s, because the management service needs it. "
		    "While that server is down, no data can be used. %s",
		    names, remedy);
	else
		snprintf(
		    text, sizeof(text),
		    "The management service survives only %u failed server%s, and not the %u of "
		    "rd_fac. It depends on %s. While it is down, no data can be used. %s",
		    (nr - 1) / 2, nr < 5 ? "" : "s", rd_fac, names, remedy);
	return arena_str(a, text) ?: "";
}

Mgmt__PoolRedundancy *
pool_redundancy_describe(const struct state *st, struct arena *a, const struct st_pool *pool,
			 const Mgmt__Racks *racks, uint32_t rd_fac)
{
	Mgmt__PoolRedundancy r = MGMT__POOL_REDUNDANCY__INIT;
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < pool->target_nr; i++)
		bytes +=
		    stays_member(NULL, &pool->targets[i]) ? pool->size.nvme ?: pool->size.scm : 0;
	r.rd_fac = rd_fac ?: (uint32_t)prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0);
	r.service_limit = (char *)service_limit_text(st, a, r.rd_fac);
	r.domain_nr = state_census(st, pool, BY_DOMAIN, stays_member, NULL);
	r.data_nr = oclass_default_data_nr(CLASS_RULE_9, r.rd_fac, r.domain_nr, 0);
	if (racks != NULL && r.rd_fac > 0 && r.rd_fac <= racks->n_classes) {
		r.data_nr = racks->classes[r.rd_fac - 1]->data_nr;
		bytes = bytes / 100 * racks->classes[r.rd_fac - 1]->usable_pct;
	}
	bytes = bytes / 100 * (100 - prop_num(&pool->props, DAOS_PROP_PO_SPACE_RB, 0));
	r.usable_bytes = bytes / (r.data_nr + r.rd_fac) * r.data_nr;
	return arena_dup(a, &r, sizeof(r));
}

int
cont_rd_fac_choose(const struct state *st, const struct st_pool *pool,
		   const Mgmt__ContCreateReq *msg, struct blob *props)
{
	const bool by_rank = prop_num(props, DAOS_PROP_CO_REDUN_LVL, 0) == DAOS_PROP_CO_REDUN_RANK;
	const uint64_t rd_fac = prop_num(props, DAOS_PROP_CO_REDUN_FAC, 0);
	uint64_t dflt = prop_num(props, PROP_CO_DEFAULT_RD_FAC, 0); /* set in a copied container */
	uint32_t most;
	int rc = 0;

	if (prop_find(msg->props, msg->n_props, DAOS_PROP_CO_REDUN_FAC) == NULL)
		dflt = prop_num(&pool->props, PROP_PO_DEFAULT_RD_FAC, 0);
	if (dflt == 0 && (rd_fac == 0 || !system_narrows(st)))
		return 0;
	most =
	    MAX(state_census(st, pool, by_rank ? BY_RANK : BY_DOMAIN, stays_member, NULL), 1) - 1;
	if (dflt != 0)
		rc = prop_set_num(props, PROP_CO_DEFAULT_RD_FAC, MIN(dflt, most));
	return rc != 0 ? rc : prop_set_num(props, DAOS_PROP_CO_REDUN_FAC, MIN(rd_fac, most));
}

int co_fn
svc_cont_admit(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContWeakenReq *msg = req->msg;
	Mgmt__ContWeakenRep *rep = ms_new(req, Mgmt__ContWeakenRep, mgmt__cont_weaken_rep__init);
	const struct st_pool *pool;
	const struct st_cont *cont;

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->pool.len != sizeof(uuid_t) || msg->cont.len != sizeof(uuid_t))
		return -DER_INVAL;
	pool = state_pool(mgmt->st, msg->pool.data);
	cont = pool != NULL ? state_cont(pool, msg->cont.data) : NULL;
	if (cont == NULL)
		return -DER_NONEXIST;
	rep->default_fac = cont_choice_fac(cont);
	req->reply = &rep->base;
	return cont_rd_fac(cont) == 0 || msg->tolerance >= rep->default_fac ? 0 : -DER_INVAL;
}

const char *
pool_unprotected_text(const struct state *st, struct arena *a, const struct st_pool *pool)
{
	enum { NAMES_MAX = 100 };
	const uint64_t rd_fac = prop_num(&pool->props, DAOS_PROP_PO_REDUN_FAC, 0);
	const size_t size = NAMES_MAX * (DAOS_PROP_MAX_LABEL_BUF_LEN + 2) + 400;
	char *text = arena_alloc(a, size), uuid[UUID_STR_LEN];
	uint32_t nr = 0;
	size_t len;

	if (text == NULL || (rd_fac == 0 && state_pool_rd_fac_due(st, pool) == 0))
		return "";
	len = snprintf(text, size, "these containers keep rd_fac 0, and stay unprotected:");
	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		if (cont_rd_fac(cont) != 0 || st_cont_is_destroyed(cont) || nr++ >= NAMES_MAX)
			continue;
		uuid_unparse_lower(cont->uuid, uuid);
		len += snprintf(text + len, size - len, "%s %s", nr > 1 ? "," : "",
				cont->label[0] != '\0' ? cont->label : uuid);
	}
	if (nr > NAMES_MAX)
		len += snprintf(text + len, size - len, " and %u more", nr - NAMES_MAX);
	snprintf(text + len, size - len,
		 ". The loss of any one server now damages them. %s, so copy their data into new "
		 "containers",
		 rd_fac > 0 ? "New ones get the pool's rd_fac"
			    : "New ones get the rd_fac that you set with 'dmg pool set-prop'");
	return nr > 0 ? text : "";
}

bool
system_narrows(const struct state *st)
{
	Mgmt__AttrRep *all = mgmt__attr_rep__unpack(NULL, st->attrs.len, st->attrs.data);
	bool narrows;

	if (all == NULL)
		return false;
	narrows = attr_find(all->attrs, all->n_attrs, NARROW_CLASSES_ATTR) != NULL;
	mgmt__attr_rep__free_unpacked(all, NULL);
	return narrows;
}
