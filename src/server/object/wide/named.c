/*
 * Remembers the results of the updates of named writes. A write has a random name, so that dfuse
 * can ask what it has stored after the writing process has died. README.md ("Writers that die") has
 * the protocol.
 *
 * The table is set-associative. When a set is full, its oldest entry without a running request is
 * replaced.
 */
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "net/rpc/rpc_drop.h"
#include "server/object/wide/wide_internal.h"

enum { SET_NR = 2048, WAY_NR = 8 };

struct named_update {
	uint64_t key;
	uint64_t serial; /* grows with each new entry; 0: the entry is free */
	uint64_t epoch;  /* at which the update was stored; 0: it is not stored */
	uint64_t former_end;
	/* If not 0, the update was prepared as a part of a window with this epoch, which may or may
	 * not have committed. A window stores several updates of a write together
	 * (../window/README.md). */
	uint64_t window_epoch;
	struct vos_dtx_id window; /* the request id of that window */
	struct rpc_peer *writer;  /* the sender of a running request, or NULL */
	uint32_t running_nr;
	bool abandoned;
	/* The entry stays when its request has ended. That is not needed for the only update of a
	 * write, because nobody takes that back. */
	bool is_kept;
};

struct named_table {
	uint64_t serial;
	struct named_update sets[SET_NR][WAY_NR];
	/* By the hash of a chunk: updates up to this epoch must not be taken back
	 * (obj_chunk_keep()). */
	uint64_t kept[SET_NR * WAY_NR];
};

bool
obj_is_chunk_update(const struct obj_rw *m)
{
	return m->iod_nr == 1 && m->iods[0].iod_type == DAOS_IOD_ARRAY && m->iods[0].iod_nr > 0;
}

static uint64_t
chunk_hash(const struct obj_rw *m)
{
	return hash_bytes(m->dkey.iov_buf, m->dkey.iov_len,
			  hash_combine(m->head.oid.lo, m->head.oid.hi));
}

static struct named_table *
table_get(struct obj_svc *svc)
{
	if (svc->wide.named == NULL)
		svc->wide.named = mem_new(struct named_table);
	return svc->wide.named;
}

void
obj_chunk_keep(struct obj_svc *svc, const struct obj_rw *m)
{
	if (table_get(svc) != NULL)
		svc->wide.named->kept[chunk_hash(m) % (SET_NR * WAY_NR)] = svc->hlc.last;
}

bool
obj_chunk_is_kept(const struct obj_svc *svc, const struct obj_rw *m)
{
	return m->iods[0].iod_size == 0 && svc->wide.named != NULL &&
	       svc->wide.named->kept[chunk_hash(m) % (SET_NR * WAY_NR)] >= m->head.epoch;
}

/* Find or make the entry of an update. A large chunk gets several updates, which have an entry
 * each. Returns NULL if every entry of the set has a running request, or memory is lacking. */
static struct named_update *
entry_get(struct obj_svc *svc, const struct obj_rw *m)
{
	struct named_table *t = table_get(svc);
	struct named_update *set, *oldest = NULL;
	const uint64_t key =
	    hash_combine(hash_combine(m->name, chunk_hash(m)), m->iods[0].iod_recxs[0].rx_idx);

	if (t == NULL)
		return NULL;
	set = t->sets[key % SET_NR];
	for (struct named_update *u = set; u < set + WAY_NR; u++) {
		if (u->serial != 0 && u->key == key)
			return u;
		if (u->running_nr == 0 && (oldest == NULL || u->serial < oldest->serial))
			oldest = u;
	}
	if (oldest != NULL)
		*oldest = (struct named_update){.key = key, .serial = ++t->serial};
	return oldest;
}

int
obj_named_begin(struct obj_svc *svc, const struct rpc_in *in, const struct obj_rw *m,
		struct named_update **ret_update)
{
	struct named_update *u;

	if (!obj_is_chunk_update(m))
		return -DER_INVAL;
	u = entry_get(svc, m);
	if (u != NULL && u->abandoned)
		return -DER_NONEXIST;
	if (u != NULL) {
		u->is_kept |= (m->rw_flags & OBJ_RW_FORMER_END) != 0;
		u->running_nr++;
		u->writer = in->peer;
	}
	*ret_update = u;
	return 0;
}

/* A repeated request finds its own data, so only the first success counts. */
void
obj_named_end(struct named_update *update, uint64_t epoch, uint64_t former_end)
{
	if (update == NULL)
		return;
	/* A running request keeps its entry. */
	INVARIANT(update->serial != 0 && update->running_nr > 0);
	update->running_nr--;
	update->writer = NULL;
	if (update->epoch == 0) {
		update->epoch = epoch;
		update->former_end = former_end;
	}
	if (update->running_nr == 0 && !update->is_kept && !update->abandoned)
		update->serial = 0;
}

bool
obj_named_prepare(struct obj_svc *svc, const struct obj_rw *m, const struct obj_head *window)
{
	struct named_update *u = entry_get(svc, m);

	if (u == NULL || u->abandoned)
		return u == NULL;
	u->window_epoch = window->epoch;
	u->window = (struct vos_dtx_id){.client = {window->client[0], window->client[1]},
					.seq = window->seq};
	return true;
}

/* Wait for the outcome of the window that has the update, and enter it in *u. The read also makes
 * this target refuse a prepare that is still on its way to the log. */
static int co_fn
window_settle(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	      const struct obj_rw *m, struct named_update *u)
{
	const daos_recx_t *last = &m->iods[0].iod_recxs[m->iods[0].iod_nr - 1];
	struct vos_dtx_info info;
	uint64_t now, end;

	if (obj_epoch_next(svc, &now) != 0)
		return -DER_AGAIN;
	end = obj_end_at(svc, in, cont, m, now);
	if (u->window_epoch == 0) /* perhaps this target has restarted since its prepare */
		return 0;
	if (end == UINT64_MAX || vos_dtx_status(cont->vos, &u->window, &info) != 0)
		return -DER_AGAIN;
	/* A target forgets an outcome that the client has heard. The chunk's end then shows it. */
	if (info.state == VOS_DTX_COMMITTED ||
	    (info.state == VOS_DTX_FORGOTTEN && end >= last->rx_idx + last->rx_nr))
		u->epoch = u->window_epoch;
	return 0;
}

int co_fn
obj_named_abandon(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		  const struct obj_rw *m, uint64_t *ret_epoch, uint64_t *ret_former_end)
{
	struct named_update *u, result;
	uint64_t end = 0;

	if (!obj_is_chunk_update(m))
		return -DER_INVAL;
	u = entry_get(svc, m);
	if (u == NULL)
		return -DER_AGAIN;
	/* A dying process closes its sockets after its files, so a transfer would wait in vain. */
	if (u->writer != NULL && !u->abandoned)
		rpc_caller_drop(u->writer);
	u->abandoned = true;
	if (u->running_nr > 0)
		return -DER_AGAIN;
	result = *u;
	if (result.epoch == 0 && window_settle(svc, in, cont, m, &result) != 0)
		return -DER_AGAIN;
	/* Another client's update may have come between the look at the end and the epoch. That
	 * shows while the target still has the older versions. */
	if (result.epoch != 0)
		end = obj_end_at(svc, in, cont, m, result.epoch - 1);
	*ret_epoch = result.epoch;
	*ret_former_end = MAX(result.former_end, end == UINT64_MAX ? 0 : end);
	return 0;
}
