/* Going through all nodes or all open files of the mount, while other threads serve requests. */
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/handle.h"

struct visit {
	void (*node_fn)(struct node *n, void *arg);
	void (*handle_fn)(struct handle *h, void *arg);
	void *arg;
};

static int
node_visit(struct hnode *entry, void *arg)
{
	struct node *n = container_of(entry, struct node, by_id);
	const struct visit *v = arg;

	node_lock(n);
	v->node_fn(n, v->arg);
	node_unlock(n);
	return 0;
}

void
nodes_visit(struct dfuse *d, void (*fn)(struct node *n, void *arg), void *arg)
{
	shards_walk(d->ids, node_visit, &(struct visit){.node_fn = fn, .arg = arg});
}

static int
handle_visit(struct hnode *entry, void *arg)
{
	struct handle *h = container_of(entry, struct handle, of_mount);
	const struct visit *v = arg;

	node_lock(h->node);
	v->handle_fn(h, v->arg);
	node_unlock(h->node);
	return 0;
}

void
handles_visit(struct dfuse *d, void (*fn)(struct handle *h, void *arg), void *arg)
{
	shards_walk(d->handles, handle_visit, &(struct visit){.handle_fn = fn, .arg = arg});
}

void
node_set_add(struct node_set *set, struct node *n)
{
	struct node **v = set->v;

	if ((set->nr & (set->nr - 1)) == 0)
		v = reallocarray(v, MAX(2 * set->nr, 1), sizeof(struct node *));
	if (v == NULL) {
		set->rc = ENOMEM;
		return;
	}
	node_ref(n);
	v[set->nr++] = n;
	set->v = v;
}
