/*
 * Keeping the caches within the memory of dfuse's control group, which other mounts may share.
 *
 * The caches of libdfs get at most a quarter of the limit, and shrink further while little memory
 * is left. A node stays while the kernel knows its name. The kernel charges that name to the
 * program that has looked it up, so no shortage in this group frees it. While memory is short,
 * dfuse therefore keeps the number of nodes from growing, by asking the kernel to forget some.
 */
#include "posix/fuse/pressure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/os/cgroup.h"
#include "client/dfs/core/cache_size.h"
#include "posix/fuse/takeover/takeover.h"

#define PLENTY_BYTES (2ULL << 30) /* four times the full caches */

enum {
	HALVING_MAX = 4,
	RESERVE_BYTES = 512 << 20, /* or a third of the limit */
	CHECK_NODE_NR = 1024,
	VICTIM_MAX = 4096,
	NOTIFY_PRUNE = 9, /* Linux 6.18 */
};

static struct {
	bool limited;
	_Atomic bool checking;
	_Atomic uint32_t created_nr;
	size_t node_max; /* their number when memory was last sufficient */
	uint32_t round;
} pressure;

/* Returns whether memory is short. */
static bool
caches_fit(struct cgroup_memory m)
{
	const bool is_short = m.used_bytes + MIN(m.limit_bytes / 3, RESERVE_BYTES) > m.limit_bytes;
	unsigned int halving_nr = 0;

	while (halving_nr < HALVING_MAX && (is_short || PLENTY_BYTES >> halving_nr > m.limit_bytes))
		halving_nr++;
	dfs_caches_shrink(halving_nr);
	return is_short;
}

void
pressure_init(void)
{
	const struct cgroup_memory m = cgroup_memory("");

	pressure.limited = m.limit_bytes != UINT64_MAX;
	caches_fit(m);
}

struct victims {
	size_t seen_nr, step;
	struct {
		uint32_t nr, padding[3];
		uint64_t ids[VICTIM_MAX];
	} prune; /* as the kernel takes it */
	struct {
		fuse_ino_t dir; /* 0: the name must stay */
		char name[DFS_MAX_NAME + 1];
	} places[VICTIM_MAX];
};

static void
victim_add(struct node *n, void *arg)
{
	struct victims *v = arg;
	const uint32_t idx = v->prune.nr;

	if (v->seen_nr++ % v->step != 0 || idx == VICTIM_MAX)
		return;
	v->prune.ids[v->prune.nr++] = n->id;
	if (S_ISDIR(n->mode) || n->saved == NULL ||
	    (n->opened != NULL && !list_empty(&n->opened->handles)))
		return;
	v->places[idx].dir = il_ino(n->saved->dir) ^ n->vol->id_bits;
	snprintf(v->places[idx].name, sizeof(v->places[idx].name), "%s", n->saved->name);
}

/* An older kernel can only drop names that may be in use, which would detach the mounts below a
 * directory. */
static void
victims_send(struct dfuse *d, void *arg)
{
	const char *kernel = getenv("DAOS_TEST_KERNEL");
	const struct victims *v = arg;

	if ((kernel == NULL || kernel[0] == '\0') &&
	    device_send(0, NOTIFY_PRUNE, &v->prune,
			sizeof(v->prune) - (VICTIM_MAX - v->prune.nr) * sizeof(uint64_t)))
		return;
	for (uint32_t i = 0; i < v->prune.nr; i++)
		if (v->places[i].dir != 0)
			fuse_lowlevel_notify_inval_entry(d->session, v->places[i].dir,
							 v->places[i].name,
							 strlen(v->places[i].name));
}

static void
nodes_prune(struct dfuse *d, size_t node_nr)
{
	struct victims *v = calloc(1, sizeof(*v));

	if (v == NULL)
		return;
	v->seen_nr = pressure.round++;
	v->step = MAX(node_nr / VICTIM_MAX, 2);
	nodes_visit(d, victim_add, v);
	notify_relay(d, victims_send, v);
	free(v);
}

static void
check(struct dfuse *d, struct notice *notice)
{
	size_t node_nr = 0;

	pressure.checking = false;
	for (struct shard *s = d->ids; s < d->ids + SHARD_NR; s++) {
		pthread_mutex_lock(&s->lock);
		node_nr += htable_nr(&s->table);
		pthread_mutex_unlock(&s->lock);
	}
	/* The memory of nodes that have gone is used again, so their highest number counts. */
	if (!caches_fit(cgroup_memory("")))
		pressure.node_max = MAX(pressure.node_max, node_nr);
	else if (node_nr > pressure.node_max + CHECK_NODE_NR)
		nodes_prune(d, node_nr);
}

void
pressure_check(struct dfuse *d)
{
	struct notice *notice;

	if (!pressure.limited || d->leaving != LEAVING_NOT ||
	    atomic_exchange(&pressure.checking, true))
		return;
	notice = calloc(1, sizeof(*notice));
	if (notice == NULL) {
		pressure.checking = false;
		return;
	}
	notice->send = check;
	notify(d, notice);
}

void
pressure_note_node(struct dfuse *d)
{
	if (pressure.limited && ++pressure.created_nr % CHECK_NODE_NR == 0)
		pressure_check(d);
}
