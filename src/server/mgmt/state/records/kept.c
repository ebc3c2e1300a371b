/*
 * Marks a container as destroyed but kept, so that it can be undeleted, and finds such containers
 * by name. It also tells whether a container or pool is protected from being destroyed. These
 * functions use only the replicated state.
 */
#include "server/mgmt/state/records/kept.h"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "proto/cont_alias.h"
#include "server/mgmt/state/prop.h"

enum { POSTPONE_MAX_MS = 7 * DAY_S * 1000 };

int
state_cont_keep(struct state *st, struct st_cont *cont, const char *user, uint64_t destroyed_ms,
		uint64_t until_ms)
{
	cont->destroyed_by = mem_strdup(user);
	if (cont->destroyed_by == NULL)
		return -DER_NOMEM;
	if (cont->labeled)
		htable_remove(&cont->pool->cont_labels, &cont->label_node);
	cont->labeled = false;
	cont->destroyed_ms = destroyed_ms;
	cont->kept_until_ms = until_ms;
	st->purge_due_ms = MIN(st->purge_due_ms, until_ms);
	return 0;
}

bool
state_cont_is_named(const struct st_cont *cont, const char *name)
{
	char alias[CONT_ALIAS_SIZE];
	uuid_t uuid;

	if (uuid_parse(name, uuid) != 0)
		return name[0] != '\0' && strcmp(cont->label, name) == 0;
	return uuid_compare(cont->uuid, uuid) == 0 ||
	       strcmp(cont->label, cont_alias_label(uuid, alias)) == 0;
}

int
state_kept_find(const struct st_pool *pool, const char *name, const char *owner,
		const struct st_cont **ret_cont)
{
	const struct st_cont *found = NULL;
	int rc = -DER_NONEXIST;

	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		if (!st_cont_is_destroyed(cont) || !state_cont_is_named(cont, name))
			continue;
		if (owner != NULL && !access_is_owner(&cont->props, owner))
			rc = -DER_NO_PERM;
		else if (found != NULL)
			return -DER_MISMATCH;
		else
			found = cont;
	}
	if (found == NULL)
		return rc;
	*ret_cont = found;
	return 0;
}

void
state_kept_postpone(struct state *st, uint64_t now_ms)
{
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		uvec_for_each (cont, struct st_cont, &pool->conts) {
			uint64_t grace_ms =
			    MIN(cont->kept_until_ms - cont->destroyed_ms, POSTPONE_MAX_MS);

			if (st_cont_is_destroyed(cont))
				cont->kept_until_ms = MAX(cont->kept_until_ms, now_ms + grace_ms);
		}
	}
}

bool
state_cont_is_protected(const struct st_cont *cont)
{
	return prop_num(&cont->props, PROP_CO_PROTECT, 0) != 0;
}

bool
state_pool_is_protected(const struct st_pool *pool)
{
	for (uint32_t i = 0; i < pool->conts.nr; i++)
		if (state_cont_is_protected(pool->conts.v[i]))
			return true;
	return prop_num(&pool->props, PROP_PO_PROTECT, 0) != 0;
}
