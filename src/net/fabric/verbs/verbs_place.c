/*
 * Lets an RDMA transfer use the caller's memory in place, without a copy through a buffer. That
 * needs pinnable memory, which comes in units of PINNABLE_UNIT bytes. The endpoint registers a unit
 * when a transfer first uses it, for local access only, and keeps that until the owner takes the
 * unit back.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/fabric/verbs/verbs_internal.h"

/* No unit is registered for this long after the adapter has refused one. */
enum { RETRY_MS = 10000 };

struct verbs_unit {
	struct hnode node;
	const uint8_t *mem;
	struct ibv_mr *mr;
	uint32_t ref; /* one reference of the table, and one of each posted request */
};

static struct verbs_unit *
unit_find(struct verbs_ep *ep, const uint8_t *mem)
{
	return HTABLE_FIND(u, struct verbs_unit, node, &ep->units, hash_u64((uintptr_t)mem),
			   u->mem == mem);
}

static struct verbs_unit *
unit_create(struct verbs_ep *ep, uint8_t *mem)
{
	struct verbs_net *account = verbs_account(ep);
	const uint64_t now = xs_now_ns(ep->base.xs);
	struct verbs_unit *unit;

	if (!pinnable_has(ep->base.xs, mem) || now < ep->unit_retry_ns ||
	    account->pool_bytes + PINNABLE_UNIT > account->lock_max / 4 ||
	    (unit = mem_new(struct verbs_unit)) == NULL)
		return NULL;
	unit->mr = ep->lib->reg_mr_iova2(ep->pd, mem, PINNABLE_UNIT, (uintptr_t)mem,
					 IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_RELAXED_ORDERING);
	if (unit->mr == NULL) {
		ep->unit_retry_ns = now + RETRY_MS * MS_NS;
		free(unit);
		return NULL;
	}
	unit->mem = mem;
	unit->ref = 1;
	account->pool_bytes += PINNABLE_UNIT;
	htable_insert(&ep->units, &unit->node, hash_u64((uintptr_t)mem));
	return unit;
}

static void
unit_put(struct verbs_ep *ep, struct verbs_unit *unit)
{
	if (--unit->ref > 0)
		return;
	ep->lib->dereg_mr(unit->mr);
	verbs_account(ep)->pool_bytes -= PINNABLE_UNIT;
	free(unit);
}

static int
unit_remove(struct hnode *node, void *arg)
{
	struct verbs_ep *ep = arg;

	htable_remove(&ep->units, node);
	unit_put(ep, container_of(node, struct verbs_unit, node));
	return 0;
}

static void
unit_forget(struct pinner *pinner, const uint8_t *mem)
{
	struct verbs_ep *ep = container_of(pinner, struct verbs_ep, pinner);
	struct verbs_unit *unit = unit_find(ep, mem);

	if (unit != NULL)
		(void)unit_remove(&unit->node, ep);
}

void
verbs_place_init(struct verbs_ep *ep)
{
	const struct ibv_device_attr *device = &ep->net->device;

	ep->sge_max =
	    ep->bounded ? 1 : MAX(MIN(MIN(device->max_sge, device->max_sge_rd), VERBS_SGE_MAX), 1);
	htable_init(&ep->units);
	ep->pinner.forget = unit_forget;
	pinner_add(ep->base.xs, &ep->pinner);
}

void
verbs_place_fini(struct verbs_ep *ep)
{
	(void)htable_walk(&ep->units, unit_remove, ep);
	htable_fini(&ep->units);
}

void
verbs_place_end(struct verbs_ep *ep, struct verbs_buf *buf)
{
	while (buf->unit_nr > 0)
		unit_put(ep, buf->units[--buf->unit_nr]);
}

/* Add a piece of memory that lies within one unit to the request's list. Returns false if the list
 * is full or the unit cannot be registered. */
static bool
piece_add(struct verbs_ep *ep, struct verbs_buf *buf, struct ibv_sge *sges, uint8_t *at, size_t len)
{
	uint8_t *mem = at - (uintptr_t)at % PINNABLE_UNIT;
	const uint32_t nr = buf->unit_nr;
	struct verbs_unit *unit;

	if (nr > 0 && at != mem && sges[nr - 1].addr + sges[nr - 1].length == (uintptr_t)at) {
		sges[nr - 1].length += len;
		return true;
	}
	if (nr == ep->sge_max ||
	    ((unit = unit_find(ep, mem)) == NULL && (unit = unit_create(ep, mem)) == NULL))
		return false;
	unit->ref++;
	buf->units[buf->unit_nr++] = unit;
	sges[nr] = (struct ibv_sge){.addr = (uintptr_t)at, .length = len, .lkey = unit->mr->lkey};
	return true;
}

void
verbs_place_begin(struct verbs_ep *ep, struct verbs_buf *buf, struct ibv_sge *sges)
{
	for (uint32_t i = 0; i < buf->rma->iov_nr; i++) {
		uint8_t *at = buf->rma->iov[i].iov_base;

		for (size_t left = buf->rma->iov[i].iov_len, len; left > 0;
		     left -= len, at += len) {
			len = MIN(left, PINNABLE_UNIT - (uintptr_t)at % PINNABLE_UNIT);
			if (!piece_add(ep, buf, sges, at, len)) {
				verbs_place_end(ep, buf);
				return;
			}
		}
	}
}
