/*
 * Reserves space and quota for the coming updates of one client, and checks other updates against
 * all that is reserved (README.md). Reserved space stays free in VOS, and the updates of other
 * clients must leave it so. Reserved quota is a ticket that lasts, and from which the holder's
 * updates get theirs. Both are only in memory.
 */
#include "server/quota/quota_slot.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/bounds.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/xs.h"
#include "proto/object/atime_defs.h"
#include "proto/object/summary_defs.h"
#include "store/vos/vos_reserve.h"

enum {
	BLOCK_BYTES = 4096,
	HEAP_VALUE_MAX = 512 << 10,
	VERSION_BYTES = 128,        /* what a version takes in the index, at least */
	UNCHARGED_BYTES = 33 << 20, /* as much as changes that are exempt from quotas may add */
};

struct reserved_account {
	uint32_t project;
	bool unlimited[QUOTA_UNIT_NR];
	struct quota_ticket ticket;
};

struct reservation {
	struct list link;
	struct quota_key key; /* of the container */
	uint64_t id, client[2];
	uint64_t until_ns;
	struct reserve_space left;
	struct reserved_account *accounts; /* sorted by project */
	uint32_t account_nr, account_cap;
};

static void
reservation_end(struct reservation *r)
{
	if (r == NULL)
		return;
	for (uint32_t i = 0; i < r->account_nr; i++)
		quota_put(&r->accounts[i].ticket, false);
	list_del(&r->link);
	free(r->accounts);
	free(r);
}

void
quota_reservations_expire(struct quota_target *qt, uint64_t now_ns)
{
	list_for_each_entry_safe (r, struct reservation, link, &qt->reservations)
		if (r->until_ns <= now_ns)
			reservation_end(r);
}

/* Return the container's reservation if this client has it, or NULL. With client NULL, any client's
 * counts. The result is valid until the next yield. */
static struct reservation *
reservation_find(struct quota_target *qt, const struct cont_shard *cont, const uint64_t client[2])
{
	list_for_each_entry (r, struct reservation, link, &qt->reservations)
		if (uuid_compare(r->key.cont, cont->uuid) == 0 &&
		    uuid_compare(r->key.pool, cont->pool->uuid) == 0 &&
		    (client == NULL || memcmp(r->client, client, sizeof(r->client)) == 0))
			return r;
	return NULL;
}

static struct reservation *
reservation_named(struct quota_target *qt, const struct cont_shard *cont, uint64_t id)
{
	struct reservation *r = reservation_find(qt, cont, NULL);

	return r != NULL && r->id == id ? r : NULL;
}

/* --- space --- */

struct reserve_space
quota_space_reserved(struct quota_target *qt, const struct pool_shard *pool)
{
	struct reserve_space sum = quota_space_granted(qt, pool);

	quota_reservations_expire(qt, xs_now_ns(qt->shards->xs));
	list_for_each_entry (r, const struct reservation, link, &qt->reservations) {
		if (uuid_compare(r->key.pool, pool->uuid) != 0)
			continue;
		sum.heap_bytes += r->left.heap_bytes;
		sum.large_bytes += r->left.large_bytes;
	}
	return sum;
}

static void
value_add(uint64_t bytes, uint64_t large_from, struct reserve_space *sum)
{
	if (bytes >= large_from)
		sum->large_bytes += roundup(bytes, BLOCK_BYTES);
	else
		sum->heap_bytes += bytes;
	sum->heap_bytes += bytes > 0 ? VERSION_BYTES : 0;
}

/* Estimate the space that an update takes. It is a lower bound, so that the rest of a reservation
 * covers the rest of its updates. */
static struct reserve_space
space_taken(const struct vos_io *io, const struct pool_shard *pool, bool has_bulk)
{
	uint64_t thresh = pool->settings.data_thresh;
	uint64_t large_from = !has_bulk     ? UINT64_MAX
			      : thresh == 0 ? HEAP_VALUE_MAX + 1
					    : MIN(thresh, HEAP_VALUE_MAX + 1);
	struct reserve_space sum = {0};

	for (const daos_iod_t *iod = io->iods; iod < io->iods + io->iod_nr; iod++) {
		if (iod->iod_type != DAOS_IOD_ARRAY)
			value_add(iod->iod_size, large_from, &sum);
		for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++)
			value_add(iod->iod_recxs[i].rx_nr * iod->iod_size, large_from, &sum);
	}
	return sum;
}

/* Return whether the update would use the space that the pool keeps for rebuilds. Small updates
 * pass, because removals need them. */
static bool
takes_rebuild_space(const struct pool_shard *pool, const struct vos_io *io)
{

	struct reserve_space taken;
	struct vos_space space;

	if (pool->settings.space_rb == 0 || io->gives_back)
		return false;
	taken = space_taken(io, pool, true);
	if (taken.large_bytes == 0 && taken.heap_bytes < BLOCK_BYTES)
		return false;
	vos_pool_space(pool->vos, &space);
	return (taken.large_bytes != 0 || space.nvme_total == 0) && !pool_shard_spare(pool, &space);
}

/* Check that an update leaves the reserved space free, or charge it to its client's own
 * reservation. VOS has already set the update's own space aside. */
static int
update_check(struct quota_target *qt, const struct cont_shard *cont, const struct obj_head *head,
	     const struct vos_io *io)
{
	const struct reserve_space reserved = quota_space_reserved(qt, cont->pool);
	struct reservation *own = reservation_find(qt, cont, head->client);
	uint32_t unknown = quota_grants_unknown(qt, cont->pool);
	struct reserve_space taken;
	struct vos_space space;

	if (own == NULL && takes_rebuild_space(cont->pool, io) &&
	    quota_change_kind(qt, cont, head) == QUOTA_DIRECT)
		return -DER_NOSPACE;
	if ((own == NULL && (reserved.heap_bytes | reserved.large_bytes | unknown) == 0) ||
	    quota_change_kind(qt, cont, head) != QUOTA_DIRECT)
		return 0;
	vos_pool_space(cont->pool->vos, &space);
	space.nvme_free += space.nvme_freeing;
	taken = space_taken(io, cont->pool, space.nvme_total > 0);
	if (own != NULL && io->stages)
		return 0;
	if (own != NULL) {
		own->left.heap_bytes = sub_or_zero(own->left.heap_bytes, taken.heap_bytes);
		own->left.large_bytes = sub_or_zero(own->left.large_bytes, taken.large_bytes);
		return 0;
	}
	if ((taken.heap_bytes != 0 && space.scm_free < reserved.heap_bytes) ||
	    (taken.large_bytes != 0 && space.nvme_free < reserved.large_bytes))
		return -DER_NOSPACE;
	if (unknown != 0 &&
	    ((taken.heap_bytes >= BLOCK_BYTES && space.scm_free < space.scm_total / unknown) ||
	     (taken.large_bytes != 0 && space.nvme_free < space.nvme_total / unknown)))
		return -DER_AGAIN;
	return 0;
}

static bool co_fn
is_put_off(struct quota_target *qt, const struct cont_shard *cont, const struct vos_io *io,
	   bool refused)
{
	const struct pool_shard *pool = cont->pool;

	return qt->ops->puts_off(qt->ops_arg, cont, io,
				 space_taken(io, pool, pool->conf.nvme_bytes != 0), refused);
}

int co_fn
quota_update_begin(struct quota_target *qt, const struct cont_shard *cont,
		   const struct obj_head *head, struct vos_cont *vos, const struct vos_io *io,
		   struct vos_update **ret_up)
{
	int rc;

	/* Two kinds of updates may use the space that is kept for removals. A full pool is about to
	 * be purged, so it must go on recording access times. A truncation removes its mark
	 * again. */
	if (oid_is_mark(io->oid.id) ||
	    (oid_holds_atimes(io->oid.id) && !vos_pool_reserve_is_scarce(cont->pool->vos))) {
		struct vos_io favoured = *io;

		favoured.gives_back = true;
		return vos_update_begin(vos, &favoured, ret_up);
	}
	rc = vos_update_begin(vos, io, ret_up);
	if (rc == 0) {
		rc = update_check(qt, cont, head, io);
		if (rc == 0 && cont->pool->shortage != NULL && is_put_off(qt, cont, io, false))
			rc = -DER_UPDATE_AGAIN;
		if (rc != 0) {
			vos_update_cancel(*ret_up);
			*ret_up = NULL;
		}
	}
	return rc == -DER_NOSPACE && is_put_off(qt, cont, io, true) ? -DER_UPDATE_AGAIN : rc;
}

int
quota_staged_check(struct quota_target *qt, const struct cont_shard *cont,
		   const struct obj_head *head, const struct vos_io *staged)
{
	struct vos_io io = *staged;

	io.stages = false;
	return update_check(qt, cont, head, &io);
}

/* Check that the quota allows this much space. Nobody may keep more space from others than the
 * quotas would let them fill. */
static int co_fn
space_permitted(struct quota_target *qt, const struct cont_shard *cont,
		const struct reserve_space *space, uint64_t deadline_ns)
{
	uint64_t need[QUOTA_UNIT_NR] = {[QUOTA_BYTES] = space->heap_bytes + space->large_bytes};
	struct quota_ticket ticket = {0};
	int rc = 0;

	if (quota_applies(cont) && need[QUOTA_BYTES] > UNCHARGED_BYTES)
		rc = quota_take(qt, cont, 0, need, deadline_ns, &ticket);
	quota_put(&ticket, false);
	return rc;
}

static int co_fn
space_set_aside(struct quota_target *qt, struct cont_shard *cont, const struct obj_reserve *m,
		uint64_t deadline_ns, struct reserve_space *ret_free)
{
	struct reserve_space want = m->space, reserved;
	struct vos_space space;
	struct reservation *r;
	int rc;

	reservation_end(reservation_find(qt, cont, NULL));
	rc = space_permitted(qt, cont, &want, deadline_ns);
	if (rc != 0)
		return rc;
	reservation_end(reservation_find(qt, cont, NULL));
	reserved = quota_space_reserved(qt, cont->pool);
	vos_pool_space(cont->pool->vos, &space);
	(void)pool_shard_spare(cont->pool, &space);
	if (space.nvme_total == 0)
		want = (struct reserve_space){want.heap_bytes + want.large_bytes +
					      want.large_bytes / 4};
	*ret_free = (struct reserve_space){sub_or_zero(space.scm_free, reserved.heap_bytes),
					   sub_or_zero(space.nvme_free, reserved.large_bytes)};
	if (want.heap_bytes > ret_free->heap_bytes || want.large_bytes > ret_free->large_bytes)
		return -DER_NOSPACE;
	r = mem_new(struct reservation);
	if (r == NULL)
		return -DER_NOMEM;
	*r = (struct reservation){
	    .key = quota_key_of(cont->pool->uuid, cont->uuid, 0), .id = m->id, .left = want};
	list_push_back(&qt->reservations, &r->link);
	return 0;
}

/* --- quota --- */

static uint32_t
account_pos(const struct reservation *r, uint32_t project)
{
	return BISECT(i, 0, r->account_nr, r->accounts[i].project < project);
}

static struct reserved_account *
account_find(const struct reservation *r, uint32_t project)
{
	uint32_t pos = account_pos(r, project);

	return pos < r->account_nr && r->accounts[pos].project == project ? &r->accounts[pos]
									  : NULL;
}

static int co_fn
account_reserve(struct quota_target *qt, const struct cont_shard *cont, uint64_t id,
		const struct reserve_account *want, uint64_t deadline_ns)
{
	const uint64_t need[QUOTA_UNIT_NR] = {want->bytes, want->file_nr};
	struct reservation *r = reservation_named(qt, cont, id);
	struct reserved_account a = {.project = want->project};
	uint32_t pos;
	int rc;

	if (r == NULL || account_find(r, a.project) != NULL)
		return 0;
	rc = quota_take(qt, cont, a.project, need, deadline_ns, &a.ticket);
	if (rc != 0)
		return rc;
	r = reservation_named(qt, cont, id);
	if (r == NULL || account_find(r, a.project) != NULL ||
	    (rc = mem_grow(&r->accounts, NULL, &r->account_cap, r->account_nr + 1, sizeof(a))) !=
		0) {
		quota_put(&a.ticket, false);
		return rc;
	}
	memcpy(a.unlimited, a.ticket.slot->unlimited, sizeof(a.unlimited));
	pos = account_pos(r, a.project);
	memmove(r->accounts + pos + 1, r->accounts + pos, (r->account_nr++ - pos) * sizeof(a));
	r->accounts[pos] = a;
	return 0;
}

bool
quota_take_reserved(struct quota_target *qt, const struct cont_shard *cont,
		    const uint64_t client[2], uint32_t project, const uint64_t need[QUOTA_UNIT_NR],
		    struct quota_ticket *ret_ticket)
{
	const struct reservation *r = reservation_find(qt, cont, client);
	struct reserved_account *a = r != NULL ? account_find(r, project) : NULL;

	if (a == NULL || need[QUOTA_BYTES] == 0)
		return false;
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		if (!a->unlimited[u] && a->ticket.taken[u] < need[u])
			return false;
	ret_ticket->slot = a->ticket.slot;
	ret_ticket->slot->refs++;
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		ret_ticket->taken[u] = a->unlimited[u] ? 0 : need[u];
		a->ticket.taken[u] -= ret_ticket->taken[u];
	}
	return true;
}

/* --- requests --- */

int co_fn
quota_reserve(struct quota_target *qt, struct cont_shard *cont, const struct obj_reserve *m,
	      uint64_t deadline_ns, struct reserve_space *ret_space)
{
	struct reservation *r;
	int rc = 0;

	if (m->op == RESERVE_END) {
		reservation_end(reservation_named(qt, cont, m->id));
		return 0;
	}
	if (m->op == RESERVE_SPACE)
		rc = space_set_aside(qt, cont, m, deadline_ns, ret_space);
	for (uint32_t i = 0;
	     rc == 0 && m->op == RESERVE_QUOTA && quota_applies(cont) && i < m->account_nr; i++)
		rc = account_reserve(qt, cont, m->id, &m->accounts[i], deadline_ns);
	if (rc != 0)
		return rc == -DER_AGAIN ? -DER_BUSY : rc;
	r = reservation_named(qt, cont, m->id);
	if (r == NULL)
		return -DER_NONEXIST;
	memcpy(r->client, m->head.client, sizeof(r->client));
	r->until_ns = xs_now_ns(qt->shards->xs) + RESERVE_LEASE_MS * MS_NS;
	*ret_space = r->left;
	return 0;
}
