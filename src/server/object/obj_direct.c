/*
 * Members that pull the data of an update from the client's memory, not from their leader's.
 *
 * The leader pulls what it keeps itself, before the change has an epoch: so a client that stalls
 * holds up nobody, or for one second if it does so right after that. The leader then hands on where
 * the client is, and the description of what each member needs. Copies must be equal even if a
 * program writes into its buffer meanwhile, and a new leader commits what all hold without looking
 * at it: so a member compares what it pulled with a checksum of what the leader pulled, before it
 * keeps it. Of coded data that concerns parts of stripes and whole single values: everything else
 * is for one member alone, and the leader has not seen it.
 *
 * If there is nothing to compare and the client waits in a blocking call, the leader pulls at the
 * same time as the members, and within their time limit. That saves one of three round trips.
 *
 * Of a transaction the coordinator has pulled all. A participant gets its list from there without
 * the long runs of data, pulls these, and compares the checksum of the whole (obj_tx.c).
 *
 * A member that cannot reach the client, does not get the data soon, or gets others, keeps nothing
 * and says -DER_AGAIN. The client repeats its request as after any attempt that came to nothing,
 * and for a while the leader relays that client's data through its own memory.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/time_units.h"
#include "cluster/map/ec_layout.h"
#include "net/rpc/rpc_attended.h"
#include "net/rpc/rpc_credit.h"
#include "server/object/obj_internal.h"
#include "store/vos/vos_stream.h"

enum {
	PULL_MS = 1000, /* others hold an intent meanwhile */
	PULL_NS_PER_BYTE = 20,
	REFUSE_MS = 10000, /* its other updates are not to wait as long, one after the other */
	RELAY_MS = 60000,
};

static struct obj_direct_slot *
slot_of(struct obj_svc *svc, const char *client_uri)
{
	return &svc->direct[hash_bytes(client_uri, strlen(client_uri), 0) % OBJ_DIRECT_SLOTS];
}

bool
obj_direct_open(struct obj_svc *svc, const struct rpc_in *in, const struct rpc_bulk_desc *desc,
		uint32_t range_nr)
{
	return !rpc_in_has_data(in) &&
	       xs_now_ns(svc->xs) >= slot_of(svc, rpc_peer_uri(in->peer))->relay_until_ns &&
	       rpc_bulk_desc_shareable(desc, range_nr);
}

bool
obj_direct_possible(struct obj_svc *svc, const struct rpc_in *in, const struct obj_rw *m,
		    uint32_t range_nr)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};

	/* origin and ranges make the message longer */
	return (m->rw_flags & OBJ_RW_BULK) && !m->sums.in_bulk &&
	       in->body_len <= RPC_INLINE_MAX / 2 && obj_direct_open(svc, in, &desc, range_nr);
}

/* Do other members keep the same bytes? */
static bool
is_copy(const struct obj_rw *m, const daos_iod_t *iod, uint32_t extent)
{
	if (m->members == 0)
		return true;
	if (iod->iod_type == DAOS_IOD_SINGLE)
		return vos_iod_whole(iod) == 0;
	return !(iod->iod_flags & VOS_IOD_HOLDS_NOTHING) &&
	       iod->iod_recxs[extent].rx_idx < EC_PARITY_BIT;
}

static uint32_t
copies_crc(const struct obj_rw *m, const struct iovec *iov, uint32_t iov_nr)
{
	struct iov_iter it;
	uint32_t crc = 0;

	iov_iter_init(&it, iov, (int)iov_nr);
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];
		bool single = iod->iod_type == DAOS_IOD_SINGLE;

		for (uint32_t r = 0; r < (single ? 1 : iod->iod_nr); r++) {
			uint64_t left = iod->iod_size * (single ? 1 : iod->iod_recxs[r].rx_nr);
			size_t len;
			void *buf;

			for (; left > 0 && iov_iter_next(&it, left, &buf, &len); left -= len)
				if (is_copy(m, iod, r))
					crc = crc32c(crc, buf, len);
		}
	}
	return crc;
}

struct obj_origin
obj_direct_origin(const struct rpc_in *in, const struct obj_rw *m, const struct iovec *same,
		  uint32_t same_nr)
{
	const char *uri = rpc_peer_uri(in->peer);

	return (struct obj_origin){
	    .uri = (const uint8_t *)uri,
	    .uri_len = strlen(uri),
	    .compare = same != NULL,
	    .crc = same != NULL ? copies_crc(m, same, same_nr) : 0,
	};
}

void
obj_direct_ended(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, int rc)
{
	svc->stats.direct_nr += rc == 0;
	if (rc == 0 && m != NULL)
		rpc_credit_earn(in, &(struct rpc_bulk_desc){.bytes = m->bulk, .len = m->bulk_len});
	if (rc == -DER_AGAIN) {
		struct obj_direct_slot *slot = slot_of(svc, rpc_peer_uri(in->peer));

		if (xs_now_ns(svc->xs) >= slot->relay_until_ns)
			obj_stall_note(svc, in);
		slot->relay_until_ns = xs_now_ns(svc->xs) + RELAY_MS * 1000000ull;
	}
}

void
obj_stall_note(struct obj_svc *svc, const struct rpc_in *in)
{
	slot_of(svc, rpc_peer_uri(in->peer))->stalled_ns = xs_now_ns(svc->xs);
}

bool
obj_stall_concerns(struct obj_svc *svc, const struct rpc_in *in)
{
	const struct obj_frame *frame = in->priv;

	return frame != NULL && frame->begin_ns < slot_of(svc, rpc_peer_uri(in->peer))->stalled_ns;
}

static uint64_t
pull_limit_ns(const struct iovec *iov, uint32_t iov_nr)
{
	return PULL_MS * MS_NS + iov_total(iov, (int)iov_nr) * PULL_NS_PER_BYTE;
}

int co_fn
obj_pull(struct rpc_in *in, const struct rpc_bulk_desc *desc, uint64_t off, const struct iovec *iov,
	 uint32_t iov_nr)
{
	struct obj_frame *frame = in->priv;
	int rc;

	if (frame == NULL || !frame->is_piece)
		return rpc_bulk_pull(in, desc, off, iov, iov_nr, in->deadline_ns);
	rc =
	    rpc_bulk_pull_unless_silent(in, desc, off, iov, iov_nr, 2 * pull_limit_ns(iov, iov_nr));
	frame->has_stalled |= rc == -DER_TIMEDOUT;
	return rc;
}

static int
pull_failed(struct obj_svc *svc, const char *uri, int rc)
{
	slot_of(svc, uri)->refuse_until_ns = xs_now_ns(svc->xs) + REFUSE_MS * 1000000ull;
	log_every(60000, LOG_LVL_NOTE, "data of the client at %s are relayed for a while: " ERR_F,
		  uri, ERR_P(rc));
	return -DER_AGAIN;
}

int co_fn
obj_direct_pull(struct obj_svc *svc, struct rpc_in *in, const char *uri,
		const struct rpc_bulk_desc *desc, const struct iovec *iov, uint32_t iov_nr)
{
	uint64_t now = xs_now_ns(svc->xs);
	int rc;

	if (now < slot_of(svc, uri)->refuse_until_ns)
		return -DER_AGAIN;
	rc = rpc_bulk_pull_from(in, uri, desc, iov, iov_nr, now + pull_limit_ns(iov, iov_nr));
	return rc != 0 ? pull_failed(svc, uri, rc) : 0;
}

bool
obj_direct_attended(const struct obj_rw *m)
{
	return rpc_bulk_desc_attended(
	    &(struct rpc_bulk_desc){.bytes = m->bulk, .len = m->bulk_len});
}

int co_fn
obj_direct_pull_own(struct obj_svc *svc, struct rpc_in *in, const struct rpc_bulk_desc *desc,
		    struct vos_update *up, uint32_t iod_nr)
{
	CLEANUP(freep)
	struct iovec *own = NULL;
	const struct iovec *iov;
	uint32_t nr;
	int rc = update_iovs(up, iod_nr, &iov, &nr, &own);

	if (rc == 0 && nr > 0)
		rc = obj_direct_pull(svc, in, rpc_peer_uri(in->peer), desc, iov, nr);
	return rc != 0 ? rc : vos_update_check(up);
}

struct pull {
	struct obj_svc *svc;
	struct rpc_in *in;
	const char *uri;
	const struct rpc_bulk_desc *desc;
};

static int co_fn
slice_pull(void *arg, uint64_t off, const struct iovec *iov, uint32_t iov_nr)
{
	const struct rpc_bulk_range range = {.off = off, .len = iov_total(iov, (int)iov_nr)};
	const struct pull *p = arg;
	struct rpc_bulk_desc slice;
	int rc = rpc_bulk_desc_slice(p->desc, &range, 1, &slice);

	if (rc != 0)
		return rc;
	rc = obj_direct_pull(p->svc, p->in, p->uri, &slice, iov, iov_nr);
	free((void *)slice.bytes);
	return rc;
}

int co_fn
obj_direct_fill(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		struct vos_update *up)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	CLEANUP(freep)
	struct iovec *own = NULL;
	char uri[RPC_URI_MAX] = "";
	const struct iovec *iov;
	uint32_t nr;
	int rc;

	if (!(m->rw_flags & OBJ_RW_BULK) || m->sums.in_bulk)
		return -DER_INVAL;
	memcpy(uri, m->origin.uri, m->origin.uri_len);
	if (update_iovs(up, m->iod_nr, &iov, &nr, &own) != 0)
		return -DER_AGAIN;
	rc = vos_update_streams(up)
		 ? vos_update_stream(up, slice_pull, &(struct pull){svc, in, uri, &desc})
		 : obj_direct_pull(svc, in, uri, &desc, iov, nr);
	if (rc == -DER_AGAIN)
		return rc;
	if (rc == 0)
		rc = vos_update_check(up);
	if (rc == 0 && m->origin.compare && copies_crc(m, iov, nr) != m->origin.crc)
		rc = -DER_MISMATCH;
	return rc != 0 ? pull_failed(svc, uri, rc) : 0;
}
