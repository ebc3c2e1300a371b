/*
 * A change gets its epoch after it has waited, and a fair queue lets other jobs overtake it. Its
 * program may have been killed meanwhile, and a successor may have written the same bytes. So a
 * change that has waited for long is put off if another job's change of its object has come since.
 * A living client sends it again.
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/share/share.h"

enum { BRIEF_NS = 50000000 }; /* the network can delay a request as long */

/* An object that has waiting changes. */
struct share_object {
	struct hnode node;
	uint32_t ref_nr;
	uint64_t owner;     /* of the last change */
	uint64_t switch_nr; /* how often that has changed */
};

static struct share_object *
object_visit(struct share_target *t, uint64_t key)
{
	struct hnode *n = htable_first(&t->objects, key);
	struct share_object *o = n != NULL ? container_of(n, struct share_object, node) : NULL;

	if (o != NULL) {
		o->switch_nr += o->owner != fair_self();
		o->owner = fair_self();
	}
	return o;
}

void
share_change_note(struct share_target *t, uint64_t key)
{
	(void)object_visit(t, key);
}

int
share_change_waits(struct share_target *t, struct share_request *req)
{
	struct share_object *o;

	if (req->key == 0 || req->object != NULL)
		return 0;
	o = object_visit(t, req->key);
	if (o == NULL) {
		o = mem_new(struct share_object);
		if (o == NULL)
			return -DER_NOMEM;
		o->owner = fair_self();
		htable_insert(&t->objects, &o->node, req->key);
	}
	o->ref_nr++;
	req->object = o;
	req->switch_nr = o->switch_nr;
	return 0;
}

bool
share_change_is_overtaken(const struct share_target *t, const struct share_request *req)
{
	return req->object != NULL && req->object->switch_nr != req->switch_nr &&
	       xs_now_ns(t->xs) > req->begin_ns + BRIEF_NS;
}

void
share_change_end(struct share_target *t, struct share_object *o)
{
	if (--o->ref_nr > 0)
		return;
	htable_remove(&t->objects, &o->node);
	free(o);
}
