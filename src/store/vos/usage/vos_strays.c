/*
 * Keeps strays out of the reported usage. A stray is a shard that a rebuild has copied here, while
 * the layout still has it on another target. The stored counters include the strays. This file sums
 * them up in memory, so that readers of the usage can subtract them.
 */
#include "store/vos/usage/vos_charge.h"

#include "base/hash.h"
#include "base/htable.h"

struct amounts {
	int64_t scm, nvme, entries;
};

struct sum {
	struct hnode node; /* must be the first member */
	uuid_t cont;
	uint32_t project;
	struct amounts committed, pending;
	struct list link; /* in `pending`, while the running transaction has changed it */
};

struct vos_strays {
	uint32_t layout;
	vos_stray_fn is_stray;
	void *arg;
	struct htable sums;
	struct list pending;
};

static uint64_t
sum_hash(const uuid_t cont, uint32_t project)
{
	return hash_bytes(cont, sizeof(uuid_t), project);
}

static struct sum *
sum_find(const struct vos_strays *s, const uuid_t cont, uint32_t project)
{
	return HTABLE_FIND(sum, struct sum, node, &s->sums, sum_hash(cont, project),
			   sum->project == project && memcmp(sum->cont, cont, sizeof(uuid_t)) == 0);
}

void
vos_strays_forget(struct vos_pool *pool)
{
	struct vos_strays *s = pool->strays;

	if (s == NULL)
		return;
	htable_for_each (sum, struct sum, node, &s->sums)
		free(sum);
	htable_fini(&s->sums);
	free(s);
	pool->strays = NULL;
	vos_usage_note_all(pool);
}

void
vos_strays_follow(struct vos_pool *pool, uint32_t layout)
{
	if (pool->strays != NULL && pool->strays->layout != layout)
		vos_strays_forget(pool);
}

int
vos_strays_watch(struct vos_pool *pool, uint32_t layout, vos_stray_fn is_stray, void *arg)
{
	vos_strays_follow(pool, layout);
	if (pool->strays != NULL)
		return 0;
	pool->strays = mem_new(struct vos_strays);
	if (pool->strays == NULL)
		return -DER_NOMEM;
	*pool->strays = (struct vos_strays){.layout = layout, .is_stray = is_stray, .arg = arg};
	htable_init(&pool->strays->sums);
	list_init(&pool->strays->pending);
	return 0;
}

bool
vos_strays_has(const struct vos_cont *cont, const struct vos_oid *oid)
{
	const struct vos_strays *s = cont->pool->strays;

	return !vos_is_beside(oid) && s->is_stray(s->arg, cont->pool, cont->uuid, oid);
}

/* Add a change of a stray to its account's sum. Without memory, the change counts as ordinary
 * usage. */
static void
sum_add(struct vos_cont *cont, uint32_t project, struct amounts change)
{
	struct vos_strays *s = cont->pool->strays;
	struct sum *sum = sum_find(s, cont->uuid, project);

	if (sum == NULL) {
		sum = mem_new(struct sum);
		if (sum == NULL)
			return;
		memcpy(sum->cont, cont->uuid, sizeof(uuid_t));
		sum->project = project;
		list_init(&sum->link);
		htable_insert(&s->sums, &sum->node, sum_hash(cont->uuid, project));
	}
	sum->pending.scm += change.scm;
	sum->pending.nvme += change.nvme;
	sum->pending.entries += change.entries;
	if (list_empty(&sum->link))
		list_push_back(&s->pending, &sum->link);
}

void
vos_strays_add(struct vos_cont *cont, uint32_t project, int64_t scm, int64_t nvme, int64_t entries)
{
	sum_add(cont, 0, (struct amounts){scm, nvme, entries});
	if (project != 0)
		sum_add(cont, project, (struct amounts){scm, nvme, entries});
}

/* A sum can fall below 0, because a stray may have been written before the sums began. */
static int64_t
at_least_0(int64_t x)
{
	return x > 0 ? x : 0;
}

void
vos_strays_tx_end(struct vos_pool *pool, bool committed)
{
	while (!list_empty(&pool->strays->pending)) {
		struct sum *sum = list_first(&pool->strays->pending, struct sum, link);
		const struct amounts *was = &sum->committed, *change = &sum->pending;

		if (committed)
			sum->committed =
			    (struct amounts){at_least_0(was->scm + change->scm),
					     at_least_0(was->nvme + change->nvme),
					     at_least_0(was->entries + change->entries)};
		sum->pending = (struct amounts){0};
		list_del(&sum->link);
	}
}

void
vos_strays_deduct(const struct vos_pool *pool, const uuid_t cont, uint32_t project,
		  struct vos_usage *usage)
{
	const struct sum *sum = pool->strays != NULL ? sum_find(pool->strays, cont, project) : NULL;

	if (sum == NULL)
		return;
	usage->scm_bytes = at_least_0((int64_t)usage->scm_bytes - sum->committed.scm);
	usage->nvme_bytes = at_least_0((int64_t)usage->nvme_bytes - sum->committed.nvme);
	usage->entries = at_least_0((int64_t)usage->entries - sum->committed.entries);
}
