/* Collects the uuids of a pool's containers, for work that yields between them (cont_list.h). */
#include "server/pool/cont_list.h"

#include <daos_errno.h>

#include "base/mem.h"

int
catch_conts_add(const uuid_t uuid, void *arg)
{
	struct catch_conts *c = arg;

	if (mem_grow(&c->v, NULL, &c->cap, c->nr + 1, sizeof(*c->v)) != 0)
		return -DER_NOMEM;
	uuid_copy(c->v[c->nr++], uuid);
	return 0;
}
