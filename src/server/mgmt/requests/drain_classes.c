/*
 * Predicts whether a drain would fail because of an object class, for svc_targets.c. A drain never
 * takes a member from a group, so every object needs as many fault domains afterwards as its groups
 * have members. Only the engines know which classes are stored, so this file asks them.
 */
#include "server/mgmt/requests/drain_classes.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/mem.h"
#include "client/common/oclass.h"
#include "cluster/map/class_shape.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/requests/default_redundancy.h"

static bool
serves(const void *arg, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && t->state != TGT_ST_DOWN;
}

static void
misfit_describe(const struct st_cont *cont, daos_oclass_id_t cid, uint32_t left, char *text,
		size_t len)
{
	const uint32_t rd_fac = MAX(MAX(state_protection(cont).rd_fac, cont_default_fac(cont)), 1);
	char class[MAX_OBJ_CLASS_NAME_LEN] = "", name[DAOS_PROP_MAX_LABEL_BUF_LEN], remedy[160];

	(void)oclass_to_name(cid, class);
	class[strcspn(class, "G")] = '\0';
	if (cont->labeled)
		snprintf(name, sizeof(name), "%s", cont->label);
	else
		uuid_unparse_lower(cont->uuid, name);
	if (st_cont_is_destroyed(cont))
		snprintf(remedy, sizeof(remedy), "purge that destroyed container");
	else if (rd_fac >= left)
		snprintf(remedy, sizeof(remedy), "move that container to another pool");
	else
		snprintf(remedy, sizeof(remedy),
			 "give its files a narrower class with 'daos filesystem migrate "
			 "--oclass=RP_%uGX',%s and wait two minutes",
			 rd_fac + 1, cont->snap_nr > 0 ? " destroy its older snapshots," : "");
	snprintf(text, len,
		 "container %s has objects of class %s, which needs %u fault domains, and %u would "
		 "be left; add a server with 'dmg pool extend' first, or %s",
		 name, class, oclass_width(cid), left, remedy);
}

bool co_fn
drain_meets_class(struct mgmt *mgmt, const struct st_pool *pool,
		  bool (*stays)(const void *arg, const struct st_target *t), const void *arg,
		  char *text, size_t len)
{
	Eng__WidestReq msg = ENG__WIDEST_REQ__INIT;
	uint32_t left[2], nr = 0, widest = 0; /* left is indexed by rank_level */
	struct ms_answer *answers;
	uuid_t uuid;

	for (int by_rank = 0; by_rank < 2; by_rank++) {
		const enum census_unit unit = by_rank ? BY_RANK : BY_DOMAIN;

		left[by_rank] = state_census(mgmt->st, pool, unit, stays, arg);
		if (left[by_rank] >= state_census(mgmt->st, pool, unit, serves, NULL))
			left[by_rank] = UINT32_MAX; /* no group gets fewer members than it has */
	}
	msg.width = MIN(left[0], left[1]);
	if (msg.width == UINT32_MAX ||
	    (answers = mem_calloc(pool->rank_nr, sizeof(*answers))) == NULL)
		return false;
	for (uint32_t i = 0; i < pool->rank_nr; i++)
		if (ms_rank_runs(mgmt, state_rank(mgmt->st, pool->ranks[i])))
			answers[nr++].rank = pool->ranks[i];
	uuid_copy(uuid, pool->uuid);
	msg.pool = msg_uuid(uuid);
	(void)ms_fanout(mgmt, OPC_ENG_WIDEST, &msg.base, &eng__widest_rep__descriptor, answers, nr,
			MS_POOL_QUERY_CALL_MS);
	pool = state_pool(mgmt->st, uuid);
	for (uint32_t i = 0; pool != NULL && i < nr; i++) {
		const Eng__WidestRep *rep = (const Eng__WidestRep *)answers[i].rep;

		for (size_t k = 0; rep != NULL && k < rep->n_conts; k++) {
			const Eng__Widest *w = rep->conts[k];
			const struct st_cont *cont =
			    w->cont.len == sizeof(uuid_t) ? state_cont(pool, w->cont.data) : NULL;
			const uint32_t room =
			    cont != NULL ? left[state_protection(cont).rank_level] : UINT32_MAX;

			if (oclass_width(w->oclass) <= MAX(room, widest))
				continue;
			widest = oclass_width(w->oclass);
			misfit_describe(cont, w->oclass, room, text, len);
		}
	}
	ms_answers_free(answers, nr);
	return widest != 0;
}
