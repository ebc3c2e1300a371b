/*
 * The revocations that a target knows. A revocation makes it refuse the older capabilities of a
 * pool or container, or all those of one session. Each is kept until those capabilities have
 * expired anyway.
 */
#ifndef SERVER_CONT_REVOKED_H
#define SERVER_CONT_REVOKED_H

#include <stdint.h>
#include <uuid/uuid.h>

#include "base/htable.h"
#include "base/list.h"

struct cont_revoked {
	struct htable by_uuid;
	struct list by_age;
};

void cont_revoked_init(struct cont_revoked *all);
void cont_revoked_fini(struct cont_revoked *all);
/* Record a revocation. If cont is NULL, it applies to all containers of the pool. If session is not
 * 0, it fences only that session. now_ms is the wall clock. */
int cont_revoked_add(struct cont_revoked *all, const uuid_t pool, const uint8_t *cont,
		     uint64_t session, uint64_t version, uint64_t now_ms);
/* Return the generation below which the container's capabilities are revoked. */
uint64_t cont_revoked_below(const struct cont_revoked *all, const uuid_t pool, const uuid_t cont);
bool cont_revoked_session(const struct cont_revoked *all, const uuid_t pool, const uuid_t cont,
			  uint64_t session);

#endif
