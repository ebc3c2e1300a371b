#include "server/pool/cont_list.h"

#include <daos_errno.h>

#include "base/mem.h"

int
catch_conts_add(const uuid_t uuid, void *arg)
{
	struct catch_conts *c = arg;

	if (c->nr == c->cap) {
		uint32_t cap = c->cap == 0 ? 64 : 2 * c->cap;
		uuid_t *v = mem_realloc(c->v, cap, sizeof(uuid_t));

		if (v == NULL)
			return -DER_NOMEM;
		c->v = v;
		c->cap = cap;
	}
	uuid_copy(c->v[c->nr++], uuid);
	return 0;
}
