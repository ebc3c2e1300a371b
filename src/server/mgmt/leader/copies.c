/*
 * Makes every engine keep a copy of the service's state, from which the service can be recovered.
 * The leader also keeps engines and services of different generations apart. Each recovery begins a
 * new generation.
 *
 * After a change the leader makes an image of the state and notifies the ranks in turn, which then
 * fetch it. Between two rounds the leader pauses, and longer if the ranks have more bytes to fetch.
 * In a small system all copies are thus current within 0.1 s. In a large one only some are, but one
 * current copy is enough.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/ids/oid_range.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/recovery/image.h"

enum {
	BATCH_MS = 10, /* wait so long for further changes before making an image */
	PAUSE_MS = 100,
	BYTES_PER_MS = 8 << 10,
	ROUND_NR = 16, /* ranks that are notified at a time */
	NOTIFY_MS = 1000,
	PAGE_BYTES = 2 << 20,
};

/* --- images --- */

/* Returns true for the commands that change an image without raising sys_version, and that matter
 * after a recovery. */
static bool
changes_image(uint32_t kind)
{
	switch (kind) {
	case MS_CMD_JOIN:
	case MS_CMD_RANK_STATE:
	case MS_CMD_SYS_ATTR_SET:
	case MS_CMD_POOL_BEGIN:
	case MS_CMD_POOL_REAPED:
	case MS_CMD_POOL_PROP_SET:
	case MS_CMD_POOL_ATTR_SET:
	case MS_CMD_POOL_ATTR_DEL:
	case MS_CMD_CONT_CREATE:
	case MS_CMD_CONT_UNDELETE:
	case MS_CMD_CONT_WIDE:
	case MS_CMD_CONT_WEAKEN:
	case MS_CMD_CONT_RESTORE:
	case MS_CMD_CONT_RD_FAC_FIX:
	case MS_CMD_HISTORY_ADD:
	case MS_CMD_KEYS_SET:
	case MS_CMD_QUOTA_SET:
	case MS_CMD_CONT_PROP_SET:
	case MS_CMD_CONT_ATTR_SET:
	case MS_CMD_CONT_ATTR_DEL:
		return true;
	default:
		return false;
	}
}

void
ms_copies_note(struct mgmt *mgmt, uint32_t kind)
{
	struct ms_copies *c = &mgmt->copies;

	if (!changes_image(kind) && c->sys_version == mgmt->st->sys_version)
		return;
	c->due = true;
	co_waitq_wake_all(&c->wq);
}

/* A recovery skips far more object ids than are allocated between two images, so an image need not
 * have every allocation. */
void
ms_copies_note_oids(struct mgmt *mgmt, uint64_t first, uint64_t nr)
{
	enum { UNCOPIED_SHIFT = OID_SERIAL_LEAP_SHIFT - 8 };

	if (first >> UNCOPIED_SHIFT == (first + nr) >> UNCOPIED_SHIFT)
		return;
	mgmt->copies.due = true;
	co_waitq_wake_all(&mgmt->copies.wq);
}

static int co_fn
image_renew(struct mgmt *mgmt)
{
	const struct rnode *node = rdb_node(mgmt->rdb);
	struct ms_copies *c = &mgmt->copies;
	struct ms_image next = {.term = rnode_term(node), .index = rnode_applied(node)};
	uint64_t epoch = mgmt->epoch;
	int rc;

	c->due = false;
	c->sys_version = mgmt->st->sys_version;
	if (next.index == c->images[0].index)
		return 0;
	rc = image_seal(mgmt->st, next.term, next.index, &next.sealed);
	if (rc == 0 && epoch != mgmt->epoch)
		rc = -DER_NOTLEADER;
	if (rc != 0 || next.index <= c->images[0].index) { /* another call was quicker */
		blob_fini(&next.sealed);
		c->due |= rc != 0;
		return rc;
	}
	blob_fini(&c->images[1].sealed);
	c->images[1] = c->images[0];
	c->images[0] = next;
	return 0;
}

void
ms_copies_forget(struct mgmt *mgmt)
{
	for (uint32_t i = 0; i < 2; i++) {
		blob_fini(&mgmt->copies.images[i].sealed);
		mgmt->copies.images[i].index = 0;
	}
}

int co_fn
svc_copy_get(struct mgmt *mgmt, struct ms_req *req)
{
	const Rec__CopyGetReq *msg = req->msg;
	Rec__CopyGetRep *rep = ms_new(req, Rec__CopyGetRep, rec__copy_get_rep__init);
	const struct ms_image *image = &mgmt->copies.images[0];
	int rc = rep != NULL ? 0 : -DER_NOMEM;

	if (rc == 0 && msg->index == 0 && (msg->fresh || image->index == 0)) {
		rc = image_renew(mgmt);
		co_waitq_wake_all(&mgmt->copies.wq);
	}
	if (rc != 0)
		return rc;
	if (msg->index != 0 && msg->index != image->index)
		image++;
	if ((msg->index != 0 && msg->index != image->index) || msg->offset >= image->sealed.len)
		return -DER_STALE;
	rep->index = image->index;
	rep->total_bytes = image->sealed.len;
	rep->page.data = image->sealed.data + msg->offset;
	rep->page.len = image->sealed.len - msg->offset;
	if (rep->page.len > PAGE_BYTES)
		rep->page.len = PAGE_BYTES;
	req->reply = &rep->base;
	return 0;
}

/* --- notifying the ranks --- */

static void co_fn
ranks_notify(struct mgmt *mgmt, const struct ms_image *image, struct ms_answer *answers,
	     uint32_t nr, bool wait)
{
	Rec__CopyDueReq msg = REC__COPY_DUE_REQ__INIT;
	uuid_t uuid;

	uuid_copy(uuid, mgmt->st->uuid);
	msg.system_uuid = msg_uuid(uuid);
	msg.generation = generation_of(mgmt->st->sys_version);
	msg.leader_uri = (char *)rpc_ep_uri(mgmt->conf.ep);
	msg.term = image->term;
	msg.index = image->index;
	msg.wait = wait;
	ms_fanout(mgmt, OPC_ENG_COPY_DUE, &msg.base, NULL, answers, nr, NOTIFY_MS);
}

/* Notify up to ROUND_NR ranks whose copy is old. Returns how many it has tried. With `wait` the
 * ranks reply when they have stored the image, so those that were only notified are asked again. */
static uint32_t co_fn
copies_round(struct mgmt *mgmt, bool wait)
{
	struct ms_copies *c = &mgmt->copies;
	struct ms_image image = c->images[0];
	struct ms_answer answers[ROUND_NR];
	uint32_t nr = 0;

	for (uint32_t i = 0; i < mgmt->st->rank_nr && nr < ROUND_NR; i++) {
		const struct st_rank *rank = mgmt->st->ranks[c->cursor++ % mgmt->st->rank_nr];

		if (ms_rank_alive(mgmt, rank) &&
		    (wait || ms_beat(mgmt, rank->rank, false)->copy_index != image.index))
			answers[nr++] = (struct ms_answer){.rank = rank->rank};
	}
	if (nr > 0)
		ranks_notify(mgmt, &image, answers, nr, wait);
	for (uint32_t i = 0; i < nr; i++) {
		struct beat *b = ms_beat(mgmt, answers[i].rank, false);

		if (b != NULL && answers[i].rc == 0)
			b->copy_index = image.index;
	}
	return nr;
}

void co_fn
ms_copies_flush(struct mgmt *mgmt)
{
	if (mgmt->conf.keep_copies && image_renew(mgmt) == 0)
		copies_round(mgmt, true);
	co_waitq_wake_all(&mgmt->copies.wq);
}

static bool
is_leading(const struct mgmt *mgmt)
{
	return mgmt->leading && !mgmt->stopping && mgmt->st->inited &&
	       mgmt->watch_epoch == mgmt->epoch;
}

static void co_fn
pause_for(struct mgmt *mgmt, uint64_t ms)
{
	uint64_t until_ns = xs_now_fresh_ns(mgmt->xs) + ms * MS_NS;

	while (!mgmt->stopping && xs_now_fresh_ns(mgmt->xs) < until_ns)
		co_waitq_wait(&mgmt->copies.wq, until_ns);
}

void co_fn
ms_copies_watch(void *arg)
{
	struct mgmt *mgmt = arg;
	struct ms_copies *c = &mgmt->copies;

	while (!mgmt->stopping) {
		uint32_t nr = 0;

		if (c->epoch != mgmt->epoch) {
			c->epoch = mgmt->epoch;
			c->due = true;
			ms_copies_forget(mgmt);
		}
		if (is_leading(mgmt) && c->due)
			pause_for(mgmt, BATCH_MS);
		if (is_leading(mgmt) && (!c->due || image_renew(mgmt) == 0))
			nr = copies_round(mgmt, false);
		if (nr > 0 || (is_leading(mgmt) && c->due))
			pause_for(mgmt,
				  PAUSE_MS + (nr ?: 1) * c->images[0].sealed.len / BYTES_PER_MS);
		else if (!mgmt->stopping)
			co_waitq_wait(&c->wq, 0);
	}
	ms_leave(mgmt);
}

/* --- generations --- */

/* Call the ranks that have not joined since a recovery, because they do not know where the service
 * is now. Some may be about to restart the old one. */
void co_fn
ms_recovered_call_ranks(void *arg)
{
	struct mgmt *mgmt = arg;

	while (!mgmt->stopping) {
		struct ms_answer *answers = NULL;
		uint32_t nr = 0;

		if (is_leading(mgmt) && generation_of(mgmt->st->sys_version) != 0)
			answers = mem_calloc(mgmt->st->rank_nr, sizeof(*answers));
		for (uint32_t i = 0; answers != NULL && i < mgmt->st->rank_nr; i++)
			if (mgmt->st->ranks[i]->incarnation == 0)
				answers[nr++].rank = mgmt->st->ranks[i]->rank;
		if (nr > 0)
			ranks_notify(mgmt, &(struct ms_image){0}, answers, nr, false);
		free(answers);
		if (nr > 0)
			pause_for(mgmt, NOTIFY_MS);
		else if (!mgmt->stopping)
			co_waitq_wait(&mgmt->copies.wq, 0);
	}
	ms_leave(mgmt);
}

int
ms_generation_check(struct mgmt *mgmt, uint32_t rank, uint64_t known_version, bool joining)
{
	const struct state *st = mgmt->st;
	const struct st_rank *known = state_rank(st, rank);

	if (generation_of(known_version) > generation_of(st->sys_version)) {
		log_crit("rank %u belongs to a service that was recovered elsewhere; this replica "
			 "stops",
			 rank);
		mgmt->leading = false;
		mgmt->failed_rc = -DER_STALE;
		return -DER_NO_SERVICE;
	}
	if (!joining || generation_of(known_version) == generation_of(st->sys_version) ||
	    st->recovered_version == 0 || known_version <= st->recovered_version)
		return 0;
	/* The rank knows changes that the recovery lacked. It may join if those are being
	 * discarded. */
	if (known != NULL &&
	    (known->diverged_at != 0 || (known->mark_flags & MARK_DISCARDING) != 0))
		return 0;
	log_every(
	    10000, LOG_LVL_ERR,
	    "rank %u may not join: it knows changes that the recovery of this service did not",
	    rank);
	return -DER_NOTAPPLICABLE;
}

bool
mgmt_is_before(const struct mgmt *mgmt, uint64_t generation)
{
	uint64_t term = rnode_term(rdb_node(mgmt->rdb));

	return term != 0 && generation_of(term) < generation;
}
