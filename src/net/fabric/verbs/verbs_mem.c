/*
 * Registers memory with the RDMA adapter: the buffer pools of an endpoint, and the memory that it
 * exposes to peers.
 *
 * An adapter has only eight bits that tell a key from an earlier one in the same slot, and programs
 * use the same buffer again and again. So each registration also gets an address range of its own.
 * A request that comes very late then fails even if its key is valid again.
 *
 * Nobody reads memory before a completion says that its data is there, so the adapter may reorder
 * its accesses. An adapter or a kernel without relaxed ordering ignores that flag.
 */
#define LOG_FACILITY "net"

#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/os/vmem.h"
#include "base/time_units.h"
#include "net/fabric/verbs/verbs_internal.h"
#include "net/rpc/rpc.h"

enum {
	RANGE_SHIFT = 32,
	RANGE_MASK = INT32_MAX,
	/* The bits of a real address that its range keeps, so that huge pages stay aligned. */
	RANGE_KEEPS = (1 << 30) - 1,
	EXPOSED_MAX = INT32_MAX,
	/* A registration that has lasted this long is stuck. Every call of a thread that runs its
	 * event loop ends sooner. */
	STUCK_MS = RPC_DEADLINE_DEFAULT_MS + 10000,
};

static bool
may_lock_anything(void)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3] = {{0}};
	unsigned long inside, outside, nr = 0;
	FILE *map;

	if (syscall(SYS_capget, &header, caps) != 0 || !(caps[0].effective & 1u << CAP_IPC_LOCK))
		return false;
	/* The capability counts only in the first user namespace, which maps every user. */
	map = fopen("/proc/self/uid_map", "re");
	if (map == NULL)
		return true;
	if (fscanf(map, "%lu %lu %lu", &inside, &outside, &nr) != 3) /* NOLINT(cert-err34-c) */
		nr = 0;
	fclose(map);
	return nr == UINT32_MAX;
}

uint64_t
verbs_lock_limit(void)
{
	struct rlimit limit;

	if (may_lock_anything() || getrlimit(RLIMIT_MEMLOCK, &limit) != 0)
		return UINT64_MAX;
	if (setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
		limit.rlim_cur = limit.rlim_max;
	return limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX : limit.rlim_cur;
}

/* Report a failed registration. If the limit on locked memory is 0, the kernel says EPERM, which is
 * reported like ENOMEM. */
static int
lock_failed(const struct verbs_net *net, size_t bytes, const char *purpose)
{
	int err = errno == EPERM ? ENOMEM : errno;
	char what[80];

	snprintf(what, sizeof(what), "register %zu KiB %s", (bytes + 1023) >> 10, purpose);
	errno = err;
	return verbs_failed(net, what);
}

/* --- pools --- */

struct slab {
	struct list link;
	uint8_t *mem;
	struct ibv_mr *mr;
	struct verbs_buf bufs[];
};

static size_t
slab_bytes(const struct verbs_pool *pool)
{
	size_t page = vmem_page_bytes();

	return ((size_t)pool->slab_buf_nr * pool->buf_bytes + page - 1) / page * page;
}

void
verbs_pool_init(struct verbs_pool *pool, uint32_t buf_bytes, uint32_t slab_buf_nr, uint32_t max)
{
	*pool = (struct verbs_pool){.buf_bytes = buf_bytes, .slab_buf_nr = slab_buf_nr, .max = max};
	list_init(&pool->free);
	list_init(&pool->slabs);
}

static int
slab_register(struct verbs_ep *ep, struct slab *slab, size_t bytes)
{
	slab->mem = bytes >= VMEM_HUGE_PAGE ? vmem_map_aligned(bytes) : vmem_map(bytes);
	if (slab->mem == NULL)
		return -DER_NOMEM;
	vmem_prefer_huge(slab->mem, bytes, bytes >= VMEM_HUGE_PAGE);
	(void)madvise(slab->mem, bytes, MADV_WIPEONFORK); /* or fork() copies every page */
	slab->mr = ep->lib->reg_mr_iova2(ep->pd, slab->mem, bytes, (uintptr_t)slab->mem,
					 IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_RELAXED_ORDERING);
	return slab->mr != NULL ? 0
				: lock_failed(ep->net, bytes, "for the RDMA buffers of a thread");
}

int
verbs_pool_grow(struct verbs_ep *ep, struct verbs_pool *pool)
{
	struct slab *slab =
	    mem_calloc(1, sizeof(*slab) + pool->slab_buf_nr * sizeof(slab->bufs[0]));
	size_t bytes = slab_bytes(pool);
	int rc;

	if (slab == NULL)
		return -DER_NOMEM;
	rc = slab_register(ep, slab, bytes);
	if (rc != 0) {
		vmem_unmap(slab->mem, bytes);
		free(slab);
		return rc;
	}
	for (uint32_t i = 0; i < pool->slab_buf_nr; i++) {
		slab->bufs[i] = (struct verbs_buf){.pool = pool,
						   .mem = slab->mem + (size_t)i * pool->buf_bytes,
						   .lkey = slab->mr->lkey};
		verbs_buf_put(&slab->bufs[i]);
	}
	list_push_back(&pool->slabs, &slab->link);
	pool->nr += pool->slab_buf_nr;
	verbs_account(ep)->pool_bytes += bytes;
	return 0;
}

void
verbs_pool_fini(struct verbs_ep *ep, struct verbs_pool *pool)
{
	list_for_each_entry_safe (slab, struct slab, link, &pool->slabs) {
		ep->lib->dereg_mr(slab->mr);
		vmem_unmap(slab->mem, slab_bytes(pool));
		verbs_account(ep)->pool_bytes -= slab_bytes(pool);
		free(slab);
	}
}

bool
verbs_pool_has(struct verbs_ep *ep, struct verbs_pool *pool, uint32_t nr)
{
	if (pool->free_nr < nr && pool->nr < pool->max && verbs_pool_grow(ep, pool) != 0 &&
	    pool->nr > 0)
		pool->max = pool->nr;
	return pool->free_nr >= nr;
}

struct verbs_buf *
verbs_buf_get(struct verbs_pool *pool)
{
	struct verbs_buf *buf = list_entry(pool->free.next, struct verbs_buf, link);

	list_del(&buf->link);
	pool->free_nr--;
	return buf;
}

void
verbs_buf_put(struct verbs_buf *buf)
{
	buf->tx = NULL;
	buf->rma = NULL;
	list_push_front(&buf->pool->free, &buf->link);
	buf->pool->free_nr++;
}

/* --- exposed memory --- */

struct verbs_mr {
	struct fab_mr base;
	struct ibv_mr *mr;
	size_t len;
};

/* Return whether a registration of another call is likely to end soon, and so to free locked
 * memory. It will not if it belongs to an event queue that nobody polls. */
static bool
worth_waiting(struct verbs_ep *ep)
{
	const struct verbs_net *net = verbs_account(ep);

	return net->exposed_bytes > 0 &&
	       xs_now_ns(ep->base.xs) < net->exposed_ns + STUCK_MS * MS_NS;
}

static int
expose_failed(struct verbs_ep *ep, size_t len)
{
	if (errno == EFAULT || errno == EOPNOTSUPP)
		return -DER_OVERFLOW;
	if (errno == ENOMEM && len < ep->net->lock_max && worth_waiting(ep))
		return -DER_AGAIN;
	return lock_failed(ep->net, len, "for a transfer");
}

int
verbs_mr_open(struct fab_ep *base, void *buf, size_t len, uint32_t access, struct fab_mr **ret_mr)
{
	struct verbs_ep *ep = verbs_ep(base);
	struct verbs_net *net = verbs_account(ep);
	uint64_t left = net->lock_max - net->pool_bytes, addr;
	struct verbs_mr *mr;
	unsigned flags = IBV_ACCESS_RELAXED_ORDERING;

	if (len > EXPOSED_MAX)
		return -DER_INVAL;
	/* Half of the lockable memory that the pools leave stays free for new threads and
	 * connections. */
	if (net->exposed_bytes + len > left / 2 && len < left && worth_waiting(ep))
		return -DER_AGAIN;
	if (access & FAB_REMOTE_READ)
		flags |= IBV_ACCESS_REMOTE_READ;
	if (access & FAB_REMOTE_WRITE)
		flags |= IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_LOCAL_WRITE;
	mr = mem_new(struct verbs_mr);
	if (mr == NULL)
		return -DER_NOMEM;
	addr = (uint64_t)(++ep->range & RANGE_MASK) << RANGE_SHIFT | ((uintptr_t)buf & RANGE_KEEPS);
	mr->mr = ep->lib->reg_mr_iova2(ep->pd, buf, len, addr, flags);
	if (mr->mr == NULL) {
		int rc = expose_failed(ep, len);

		free(mr);
		return rc;
	}
	mr->base = (struct fab_mr){.key = mr->mr->rkey, .addr = addr};
	mr->len = len;
	net->exposed_ns = xs_now_ns(base->xs);
	net->exposed_bytes += len;
	*ret_mr = &mr->base;
	return 0;
}

void
verbs_mr_close(struct fab_ep *base, struct fab_mr *fab_mr)
{
	struct verbs_mr *mr = container_of(fab_mr, struct verbs_mr, base);
	struct verbs_ep *ep = verbs_ep(base);

	if (!verbs_inherited(ep->net)) {
		/* The caller is about to use its memory for something else. EIO: the adapter is
		 * gone. */
		int err = ep->lib->dereg_mr(mr->mr);

		if (err != 0 && err != EIO) {
			log_crit("cannot take memory back from the RDMA adapter: %s",
				 strerror(err));
			abort();
		}
		verbs_account(ep)->exposed_ns = xs_now_ns(base->xs);
		verbs_account(ep)->exposed_bytes -= mr->len;
	}
	free(mr);
}
