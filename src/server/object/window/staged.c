/*
 * Keeps the data that a target has staged for long writes, and answers the coordinators of windows
 * (README.md). Staged data is on the drive, but nobody can see it yet. A piece is one update of
 * such a write, and a part is what one member has of it. A window is the transaction that commits
 * several pieces.
 *
 * The table of the parts is in memory. Losing a part only makes the client stage its piece again.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include "base/code_probe.h"
#include "base/mem.h"
#include "server/object/window/window.h"
#include "server/quota/quota.h"
#include "store/vos/vos_staged.h"

constexpr uint64_t STAGED_MEMORY_BYTES = 64ull << 20;
constexpr uint64_t STAGED_BLK_NR = (8ull << 30) / 4096;
/* The longest wait for pieces that are on their way. The client then commits again. */
constexpr uint64_t PIECE_WAIT_NS = 500'000'000;
constexpr uint32_t PIECE_SLOT_NR = 1024;

struct staged_part {
	struct hnode node;
	struct list age;
	struct obj_staging *staging;
	struct vos_staged vos;
	struct obj_stage stage;
	struct vos_oid oid;
	uint32_t map_ver;
	struct staged_lead lead;
};

/* Where a coordinator waits for a piece. It also has the last piece that ended without being
 * staged. The ids of a call are consecutive, so they take different slots. */
struct piece_slot {
	struct co_waitq changed;
	uint64_t ended_id, epoch;
};

void
obj_staging_init(struct obj_staging *staging)
{
	*staging =
	    (struct obj_staging){.memory_max = STAGED_MEMORY_BYTES, .blk_max = STAGED_BLK_NR};
	htable_init(&staging->parts);
	list_init(&staging->by_age);
}

/* --- the table --- */

/* Free the table's entry for a part that VOS no longer has. */
static void
part_forget(struct vos_staged *vos)
{
	struct staged_part *part = container_of(vos, struct staged_part, vos);
	struct obj_staging *staging = part->staging;

	htable_remove(&staging->parts, &part->node);
	list_del(&part->age);
	staging->memory_bytes -= sizeof(*part) + vos->memory_bytes;
	staging->blk_nr -= vos->blk_nr;
	free(part);
}

static struct vos_update *
part_take(struct staged_part *part)
{
	struct vos_update *up = vos_staged_take(&part->vos);

	part_forget(&part->vos);
	return up;
}

static void
oldest_drop(struct obj_staging *staging)
{
	vos_update_cancel(part_take(list_first(&staging->by_age, struct staged_part, age)));
}

static struct staged_part *
part_find(const struct obj_staging *staging, uint64_t id, uint32_t shard)
{
	return HTABLE_FIND(part, struct staged_part, node, &staging->parts, id,
			   part->oid.shard == shard);
}

void
obj_staging_fini(struct obj_staging *staging)
{
	while (htable_nr(&staging->parts) > 0)
		oldest_drop(staging);
	htable_fini(&staging->parts);
	free(staging->slots);
}

/* Return the slot for this piece, or NULL if memory is lacking. */
static struct piece_slot *
piece_slot_of(struct obj_staging *staging, uint64_t id)
{
	if (staging->slots == NULL) {
		staging->slots = mem_calloc(PIECE_SLOT_NR, sizeof(*staging->slots));
		if (staging->slots == NULL)
			return NULL;
		for (uint32_t i = 0; i < PIECE_SLOT_NR; i++)
			co_waitq_init(&staging->slots[i].changed);
	}
	return &staging->slots[id % PIECE_SLOT_NR];
}

/* --- staging --- */

int co_fn
obj_staged_add(struct obj_svc *svc, const struct obj_rw *m, uint32_t map_ver,
	       struct staged_lead lead, struct vos_update *up)
{
	struct obj_staging *staging = &svc->staging;
	struct staged_part *part = mem_new(struct staged_part), *other;
	const int rc = part != NULL ? vos_update_detach(up) : -DER_NOMEM;

	/* A repeated request stages the piece again, and all members keep the later attempt. */
	other = part_find(staging, m->stage.id, m->head.shard);
	if (rc != 0 || (other != NULL && other->stage.epoch >= m->stage.epoch)) {
		vos_update_cancel(up);
		free(part);
		return rc;
	}
	if (other != NULL)
		vos_update_cancel(part_take(other));

	*part = (struct staged_part){
	    .staging = staging,
	    .vos = {.owner = cont_cap_owner(m->head.cap_id), .dropped = part_forget},
	    .stage = m->stage,
	    .oid = obj_oid(&m->head),
	    .map_ver = map_ver,
	    .lead = lead,
	};
	vos_staged_add(&part->vos, up);
	htable_insert(&staging->parts, &part->node, m->stage.id);
	list_push_back(&staging->by_age, &part->age);
	staging->memory_bytes += sizeof(*part) + part->vos.memory_bytes;
	staging->blk_nr += part->vos.blk_nr;
	while (staging->memory_bytes > staging->memory_max || staging->blk_nr > staging->blk_max)
		oldest_drop(staging);

	if (lead.is_leader && staging->slots != NULL)
		co_waitq_wake_all(&piece_slot_of(staging, m->stage.id)->changed);
	return 0;
}

void
obj_piece_ended(struct obj_svc *svc, uint64_t id, uint64_t epoch)
{
	struct piece_slot *slot = piece_slot_of(&svc->staging, id);

	/* A repeated request gets a later epoch than that at which the piece is stored. */
	if (slot == NULL || (slot->ended_id == id && slot->epoch != 0))
		return;
	slot->ended_id = id;
	slot->epoch = epoch;
	co_waitq_wake_all(&slot->changed);
}

/* --- the window's prepare --- */

static bool
part_is_named(const struct staged_part *part, const struct cont_shard *cont,
	      const struct obj_rw *change)
{
	const daos_key_t *dkey = vos_update_io(part->vos.up)->dkey;

	if (part->vos.cont != cont->vos || part->stage.epoch != change->stage.epoch)
		return false;
	if (part->oid.id.hi != change->head.oid.hi || part->oid.id.lo != change->head.oid.lo)
		return false;
	return dkey->iov_len == change->dkey.iov_len &&
	       memcmp(dkey->iov_buf, change->dkey.iov_buf, dkey->iov_len) == 0;
}

int
obj_staged_take(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *window,
		const struct obj_rw *change, uint32_t shard, struct vos_update **ret_up,
		struct staged_lead *ret_lead)
{
	struct staged_part *part = part_find(&svc->staging, change->stage.id, shard);

	CODE_PROBE("staged-part-lost", part == NULL);
	if (part == NULL || !part_is_named(part, cont, change))
		return WINDOW_LOST;
	/* What each member stores depends on which others are up to date. */
	if (part->map_ver != cont->pool->map_ver)
		return WINDOW_LOST;
	*ret_lead = part->lead;
	*ret_up = part_take(part);
	return quota_staged_check(svc->quota, cont, window, vos_update_io(*ret_up));
}

/* --- OPC_OBJ_STAGED --- */

static int co_fn
piece_await(struct obj_staging *staging, uint64_t id, uint64_t until_ns,
	    struct piece_state *ret_state)
{
	struct piece_slot *slot = piece_slot_of(staging, id);

	if (slot == NULL)
		return -DER_NOMEM;
	do {
		const struct staged_part *found = HTABLE_FIND(
		    part, struct staged_part, node, &staging->parts, id, part->lead.is_leader);

		if (found != NULL) {
			*ret_state = (struct piece_state){.is_staged = true,
							  .epoch = found->stage.epoch,
							  .members = found->lead.members};
			return 0;
		}
		if (slot->ended_id == id) {
			*ret_state = (struct piece_state){.epoch = slot->epoch};
			return slot->epoch != 0 ? 0 : WINDOW_NOT_READY;
		}
	} while (until_ns != 0 && co_waitq_wait(&slot->changed, until_ns) == 0);
	return WINDOW_NOT_READY;
}

static void
piece_drop(struct obj_staging *staging, uint64_t id)
{
	struct hnode *node;

	while ((node = htable_first(&staging->parts, id)) != NULL)
		vos_update_cancel(part_take(container_of(node, struct staged_part, node)));
}

int co_fn
obj_staged_serve(struct obj_svc *svc, const struct staged_req *m, struct piece_state *ret_states)
{
	const uint64_t until_ns = m->verb == STAGED_AWAIT ? xs_now_ns(svc->xs) + PIECE_WAIT_NS : 0;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < m->nr; i++) {
		if (m->verb == STAGED_DROP)
			piece_drop(&svc->staging, m->ids[i]);
		else
			rc = piece_await(&svc->staging, m->ids[i], until_ns, &ret_states[i]);
	}
	return rc;
}

void
obj_staged_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct piece_state states[WINDOW_PIECES_MAX];
	uint8_t buf[STAGED_MSG_BYTES];
	struct staged_req m;
	struct codec_wr w;
	int rc = staged_req_decode(in->body, in->body_len, &m);

	if (rc == 0)
		rc = obj_staged_serve(svc, &m, states);
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	if (rc == 0 && m.verb != STAGED_DROP)
		piece_states_encode(&w, states, m.nr);
	rpc_reply_set(in, 0, svc->hlc.last);
	rpc_reply(in, rc, &(struct iovec){w.base, w.len}, 1);
}
