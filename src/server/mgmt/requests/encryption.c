/*
 * Enforces the container property "encryption" when a container is created and when a rank joins.
 *
 * Any rank may come to hold a container's data, and every rank holds a copy of its attributes. The
 * service therefore accepts the property only if all ranks encrypt their storage. While such a
 * container exists, it admits no new storage that is plain. Storage never changes from encrypted to
 * plain under the same uuid, so known storage needs no check.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/log.h"
#include "server/mgmt/requests/requests.h"

void
ms_encryption_heard(struct beat *b, const Mgmt__Encryption *msg)
{
	mgmt__encryption__init(&b->encryption);
	if (msg == NULL)
		return;
	b->encryption.storage = msg->storage;
	b->encryption.key_id = msg->key_id;
	b->encryption.fabric = msg->fabric;
}

Mgmt__Encryption *
ms_encryption_msg(const struct beat *b, struct arena *a)
{
	return b->encryption.base.descriptor != NULL
		   ? arena_dup(a, &b->encryption, sizeof(b->encryption))
		   : NULL;
}

static bool
is_required(const struct state *st)
{
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		uvec_for_each (cont, const struct st_cont, &pool->conts)
			if (prop_num(&cont->props, DAOS_PROP_CO_ENCRYPT, 0) == PROP_ENCRYPT_KEPT)
				return true;
	}
	return false;
}

int
ms_encryption_check_newcomer(struct mgmt *mgmt, const Mgmt__JoinReq *msg)
{
	if (msg->encryption != NULL && msg->encryption->storage)
		return 0;
	if (mgmt->encrypted_create_nr > 0)
		return -DER_AGAIN;
	if (!is_required(mgmt->st))
		return 0;
	log_every(10000, LOG_LVL_ERR,
		  "the engine at %s may not join: containers demand encryption, and it has no key",
		  msg->uri);
	return -DER_NO_CERT;
}

int
ms_encryption_check_ranks(struct mgmt *mgmt)
{
	int rc = mgmt->newcomer_nr > 0 ? -DER_AGAIN : 0;

	for (uint32_t i = 0; rc != -DER_NOTSUPPORTED && i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		const struct beat *b = ms_beat(mgmt, rank->rank, false);
		bool heard = b != NULL && b->encryption.base.descriptor != NULL &&
			     b->incarnation == rank->incarnation;

		if (rank->state == SYS_ST_REMOVED || (heard && b->encryption.storage))
			continue;
		/* A new leader hears of each running rank within a heartbeat. */
		rc = !heard && ms_rank_alive(mgmt, rank) ? -DER_AGAIN : -DER_NOTSUPPORTED;
	}
	return rc != 0 && is_required(mgmt->st) ? 0 : rc;
}
