/*
 * Ends capabilities before they expire, after an eviction or a change of who may use a container.
 *
 * A capability carries the system version at which it was issued. A revocation raises that version,
 * and engines refuse older capabilities of the container or pool. A client whose handle is still
 * open renews its capability and goes on.
 *
 * ms_revoke() returns when every engine of the pool has either confirmed or lost its lease. An
 * engine gets its next lease only together with the revocations.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/leader/leader.h"

enum { POLL_MS = 50 };

Mgmt__Revocation *
ms_revocation_msg(struct arena *a, const struct st_pool *pool, const struct st_cont *cont,
		  uint64_t version)
{
	Mgmt__Revocation *m = arena_alloc(a, sizeof(*m));

	if (m == NULL)
		return NULL;
	mgmt__revocation__init(m);
	m->version = version;
	m->pool = msg_uuid(arena_dup(a, pool->uuid, sizeof(uuid_t)));
	if (cont != NULL)
		m->cont = msg_uuid(arena_dup(a, cont->uuid, sizeof(uuid_t)));
	return m->pool.data != NULL && (cont == NULL || m->cont.data != NULL) ? m : NULL;
}

static int co_fn
rank_await_expiry(struct mgmt *mgmt, uint32_t rank, uint64_t since_ns)
{
	while (!ms_rank_gone(mgmt, rank) &&
	       xs_now_fresh_ns(mgmt->xs) < since_ns + MS_GONE_MS * MS_NS) {
		if (mgmt->stopping)
			return -DER_NOTLEADER;
		co_sleep_ns(POLL_MS * MS_NS);
	}
	return 0;
}

int co_fn
ms_leases_await_expiry(struct mgmt *mgmt, const uint32_t *ranks_in, uint32_t nr_in,
		       uint64_t since_ns)
{
	CLEANUP(freep)
	uint32_t *ranks = NULL;
	uint32_t nr = 0;
	int rc = u32s_copy(&ranks, &nr, ranks_in, nr_in) == 0 ? 0 : -DER_AGAIN;

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		rc = rank_await_expiry(mgmt, ranks[i], since_ns);
	return rc;
}

int co_fn
ms_revoke(struct mgmt *mgmt, const uuid_t pool_uuid, const uint8_t *cont_uuid)
{
	const struct st_pool *pool = state_pool(mgmt->st, pool_uuid);
	uint64_t since_ns = xs_now_fresh_ns(mgmt->xs);
	Mgmt__Revocation msg = MGMT__REVOCATION__INIT;
	struct ms_answer *answers;
	uint32_t nr = 0;
	int rc = 0;

	if (pool == NULL)
		return 0;
	answers = mem_calloc(pool->rank_nr + 1, sizeof(*answers));
	if (answers == NULL)
		return -DER_AGAIN; /* the command is committed; the client repeats its request */
	for (uint32_t i = 0; i < pool->rank_nr; i++)
		if (!ms_rank_gone(mgmt, pool->ranks[i]))
			answers[nr++].rank = pool->ranks[i];
	msg.pool = msg_uuid(pool_uuid);
	if (cont_uuid != NULL)
		msg.cont = msg_uuid(cont_uuid);
	msg.version = mgmt->st->sys_version;
	(void)ms_fanout(mgmt, OPC_ENG_REVOKE, &msg.base, NULL, answers, nr, MS_GONE_MS);
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (answers[i].rc != 0)
			rc = rank_await_expiry(mgmt, answers[i].rank, since_ns);
	ms_answers_free(answers, nr);
	return rc;
}
