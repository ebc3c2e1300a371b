/*
 * Peers: their addresses, what waits to be sent to them, and whether they are still alive.
 *
 * Sending. Frames for one peer are gathered into one message until the end of the loop turn; then
 * the messages are handed to the fabric, at most RPC_PEER_TX_MAX at a time, and what comes
 * meanwhile is gathered again. When the fabric refuses (no connection yet), the peer is tried again
 * at growing intervals, from the fabric's ready event and from the tick, never in a loop.
 *
 * Liveness. A fabric does not tell that a peer died, so while calls wait for a peer:
 *  - after 50 ms without hearing anything, and whenever a connection is slow to come up or a send
 *    was cancelled, fab_peer_probe() asks whether anybody listens there: "refused" ends the calls
 * at once;
 *  - calls that wait longer than 250 ms are named in a ping, once a second. The pong names those
 *    that the peer does not know: their request or reply was lost with a connection, they end with
 *    -DER_UNREACH instead of waiting for their deadline;
 *  - a peer from which nothing comes for 3 s after a ping is given up;
 *  - in the 2.5 s after that, it gets only 0.4 s for each new call. Its callers would else wait for
 *    another 3 s, just when a new pool map is due;
 *  - a peer that cannot be connected to for 1 s is given up too.
 * A packet from a new incarnation ends all calls to the old one.
 */
#define LOG_FACILITY "rpc"

#include <assert.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/bounds.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/rpc/rpc_internal.h"
#include "net/rpc/rpc_silence.h"
#include "net/rpc/rpc_stuck.h"

enum { IN_PLACE_MIN = 24 << 10 }; /* two such bodies do not share a message anyway */

/* "anything://addr" -> "addr". */
static const char *
uri_addr(const char *uri)
{
	const char *p = strstr(uri, "://");

	return p != NULL ? p + 3 : uri;
}

static uint64_t
addr_hash(const char *addr, size_t len)
{
	return hash_bytes(addr, len, 0);
}

static struct rpc_peer *
peer_find(struct rpc_ep *ep, const char *addr, size_t len)
{
	return HTABLE_FIND(peer, struct rpc_peer, uri_node, &ep->by_uri, addr_hash(addr, len),
			   strlen(uri_addr(peer->uri)) == len &&
			       memcmp(uri_addr(peer->uri), addr, len) == 0);
}

bool
rpc_peer_is_idle(const struct rpc_peer *peer, uint32_t own_refs)
{
	return peer->ref == own_refs && peer->tx_nr == 0 && peer->unsettled_nr == 0 &&
	       list_empty(&peer->txq) && list_empty(&peer->calls) && list_empty(&peer->ins);
}

void
rpc_peer_forget_seen(struct rpc_peer *peer)
{
	free(peer->seen);
	peer->seen = NULL;
	peer->seen_nr = 0;
}

static void
peer_unhash(struct rpc_peer *peer)
{
	struct rpc_ep *ep = peer->ep;

	htable_remove(&ep->by_uri, &peer->uri_node);
	rpc_stranger_forget(peer);
	rpc_credits_withdraw(peer);
	rpc_allowances_forget(peer);
	list_del(&peer->link);
	list_del(&peer->active_link);
	list_del(&peer->dirty_link);
	list_del(&peer->blocked_link);
	fab_peer_close(ep->fab, peer->fab);
	peer->fab = NULL;
	rpc_peer_forget_seen(peer);
	ep->peer_nr--;
}

/* For an idle peer that is not watched. Only a fabric that watches knows of connections. */
static bool
peer_has_left(const struct rpc_peer *peer)
{
	return peer->ep->fab->ops->peer_watched != NULL &&
	       xs_now_ns(peer->ep->xs) - peer->put_ns >= RPC_PEER_KEPT_NS;
}

/* Forget the peers that have been idle longest, if there are too many or they have left.
 * The fabric has its own bound on those that are connected, and they would only connect
 * again. */
static void
peers_trim(struct rpc_ep *ep)
{
	for (uint32_t left = MIN(RPC_PEER_TRIM_NR, ep->peer_nr); left > 0; left--) {
		struct rpc_peer *peer = list_entry(ep->peers.next, struct rpc_peer, link);

		if (rpc_peer_is_idle(peer, 0) && !fab_peer_watched(ep->fab, peer->fab)) {
			if (ep->peer_nr < RPC_PEER_IDLE_MAX && !peer_has_left(peer))
				return;
			peer_unhash(peer);
			free(peer);
		} else {
			list_del(&peer->link);
			list_push_back(&ep->peers, &peer->link);
		}
	}
}

int
rpc_peer_get(struct rpc_ep *ep, const char *uri, struct rpc_peer **ret_peer)
{
	const char *addr = uri_addr(uri);
	size_t len = strlen(addr);
	struct rpc_peer *peer;
	int rc;

	if (ep->closing)
		return -DER_CANCELED;
	peer = peer_find(ep, addr, len);
	if (peer != NULL) {
		peer->ref++;
		*ret_peer = peer;
		return 0;
	}
	if (len == 0 || len > WIRE_ADDR_MAX)
		return -DER_INVAL;
	peers_trim(ep);
	peer = mem_new(struct rpc_peer);
	if (peer == NULL)
		return -DER_NOMEM;
	rc = snprintf(peer->uri, sizeof(peer->uri), "ofi+%s://%s", net_provider(ep->net), addr);
	if (rc >= (int)sizeof(peer->uri)) {
		free(peer);
		return -DER_INVAL;
	}
	rc = fab_peer_open(ep->fab, peer->uri, peer, &peer->fab);
	if (rc != 0) {
		free(peer);
		return rc;
	}
	peer->ep = ep;
	peer->ref = 1;
	list_init(&peer->active_link);
	list_init(&peer->dirty_link);
	list_init(&peer->blocked_link);
	list_init(&peer->stranger_link);
	list_init(&peer->txq);
	list_init(&peer->calls);
	list_init(&peer->ins);
	list_init(&peer->credits);
	co_waitq_init(&peer->ponged);
	list_push_back(&ep->peers, &peer->link);
	htable_insert(&ep->by_uri, &peer->uri_node, addr_hash(addr, len));
	ep->peer_nr++;
	*ret_peer = peer;
	return 0;
}

const struct rpc_host *
rpc_peer_host(struct rpc_peer *peer)
{
	struct rpc_host *host = &peer->host;
	const char *scheme, *port;

	if (host->name != NULL)
		return host;
	scheme = strstr(peer->uri, "://");
	host->name = scheme != NULL ? scheme + strlen("://") : peer->uri;
	port = strrchr(host->name, ':');
	host->len = port != NULL ? (size_t)(port - host->name) : strlen(host->name);
	host->hash = hash_bytes(host->name, host->len, 0);
	return host;
}

const char *
rpc_peer_uri(const struct rpc_peer *peer)
{
	return peer->uri;
}

const char *
rpc_peer_addr(const struct rpc_peer *peer)
{
	return uri_addr(peer->uri);
}

void
rpc_peer_hold(struct rpc_peer *peer)
{
	peer->ref++;
}

void
rpc_peer_put(struct rpc_peer *peer)
{
	if (peer == NULL)
		return;
	assert(peer->ref > 0);
	if (--peer->ref > 0)
		return;
	if (peer->ep == NULL) {
		free(peer);
		return;
	}
	peer->put_ns = xs_now_ns(peer->ep->xs);
	list_del(&peer->link);
	list_push_back(&peer->ep->peers, &peer->link);
}

/*
 * Somebody new lives at the peer's address: calls made to the one before have lost their answer.
 * Those made while in doubt who would be there go on; if the old one got them after all, a ping
 * finds out.
 */
void
rpc_peer_set_inc(struct rpc_peer *peer, uint64_t inc)
{
	if (peer->inc != 0) {
		peer->old_inc = peer->inc;
		rpc_alive_cut_off(peer);
		fab_peer_renew(peer->ep->fab, peer->fab);
		rpc_peer_forget_seen(peer);
		rpc_unsettled_clear(peer);
		list_for_each_entry_safe (st, struct rpc_call_state, peer_link, &peer->calls)
			if (st->inc != 0)
				rpc_call_end(st, -DER_UNREACH);
	}
	peer->inc = inc;
}

/* --- sending ---------------------------------------------------------------------------------- */

void
rpc_peer_activate(struct rpc_peer *peer)
{
	if (list_empty(&peer->active_link))
		list_push_back(&peer->ep->active, &peer->active_link);
}

/* Nobody waits for it any more. */
static void
peer_rest(struct rpc_peer *peer)
{
	peer->ping_now = false;
	peer->ping_silent_ns = 0;
	peer->probe_ns = 0;
	list_del(&peer->active_link);
}

void
rpc_peer_answered(struct rpc_peer *peer)
{
	struct rpc_ep *ep = peer->ep;

	if (!list_empty(&peer->calls) || peer->blocked_ns != 0)
		return;
	peer_rest(peer);
	if (list_empty(&ep->active))
		xs_timer_cancel(&ep->tick);
}

static void
peer_set_dirty(struct rpc_peer *peer)
{
	if (list_empty(&peer->dirty_link))
		list_push_back(&peer->ep->dirty, &peer->dirty_link);
}

static void
peer_unblock(struct rpc_peer *peer)
{
	peer->blocked_ns = 0;
	list_del(&peer->blocked_link);
}

/* Something went wrong on the way to the peer: find out now. */
void
rpc_peer_suspect(struct rpc_peer *peer)
{
	struct rpc_ep *ep = peer->ep;

	rpc_alive_cut_off(peer);
	if (list_empty(&peer->calls) && list_empty(&peer->txq))
		return;
	peer->ping_now = true;
	peer->probe_ns = 1;
	rpc_peer_activate(peer);
	rpc_ep_tick_by(ep, xs_now_ns(ep->xs));
}

static void
tx_done(struct fab_tx *tx, int rc)
{
	struct rpc_peer *peer = tx->arg;
	struct rpc_ep *ep = peer->ep;

	peer->tx_nr--;
	fab_tx_free(ep->fab, tx);
	if (rc != 0)
		rpc_peer_suspect(peer);
	if (!list_empty(&peer->txq))
		peer_set_dirty(peer);
	if (ep->closing)
		rpc_ep_idle_check(ep);
}

/* NULL: the message has no room for a proof. */
static uint8_t *
tx_proof(const struct rpc_ep *ep, const struct fab_tx *tx)
{
	uint8_t *first = tx->buf + wire_pkt_size(ep->addr_len);

	return first[0] == WIRE_PROOF ? first : NULL;
}

/* Moves the gathered frames into a large buffer, which costs less than a second message. */
static struct fab_tx *
tx_enlarge(struct rpc_peer *peer, struct fab_tx *small)
{
	struct fab_tx *tx = fab_tx_alloc(peer->ep->fab, FAB_MSG_MAX);

	if (tx == NULL)
		return NULL;
	memcpy(tx->buf, small->buf, small->len);
	tx->len = small->len;
	tx->frame_nr = small->frame_nr;
	tx->since_ns = small->since_ns;
	tx->done = small->done;
	tx->arg = peer;
	list_del(&small->link);
	fab_tx_free(peer->ep->fab, small);
	list_push_back(&peer->txq, &tx->link);
	return tx;
}

/* A message with room for a frame of that size: the one being gathered, or a new one. */
static struct fab_tx *
peer_tx(struct rpc_peer *peer, uint32_t size)
{
	struct rpc_ep *ep = peer->ep;
	const bool proves = rpc_trust_proves(peer);
	struct fab_tx *tx;
	uint32_t need;

	if (!list_empty(&peer->txq)) {
		tx = list_entry(peer->txq.prev, struct fab_tx, link);
		if (tx->len + size <= FAB_MSG_MAX && tx->frame_nr < UINT16_MAX &&
		    (!proves || tx_proof(ep, tx) != NULL))
			return tx->len + size <= tx->cap ? tx : tx_enlarge(peer, tx);
	}
	need =
	    wire_pkt_size(ep->addr_len) + (proves ? wire_frame_size(WIRE_PROOF_BYTES) : 0) + size;
	if (need <= RPC_TX_SMALL && list_empty(&peer->txq))
		need = RPC_TX_SMALL;
	else
		need = FAB_MSG_MAX;
	tx = fab_tx_alloc(ep->fab, need);
	if (tx == NULL)
		return NULL;
	tx->len = wire_pkt_encode(tx->buf, ep->inc, peer->inc, ep->addr, ep->addr_len);
	tx->frame_nr = 0;
	if (proves) { /* filled in when the message leaves */
		wire_frame_encode(
		    tx->buf + tx->len,
		    &(struct wire_frame){.type = WIRE_PROOF, .body_len = WIRE_PROOF_BYTES});
		tx->len += wire_frame_size(WIRE_PROOF_BYTES);
		tx->frame_nr++;
	}
	tx->since_ns = xs_now_ns(ep->xs);
	tx->done = tx_done;
	tx->arg = peer;
	list_push_back(&peer->txq, &tx->link);
	peer->txq_bytes += tx->len;
	return tx;
}

bool
rpc_peer_has_room(const struct rpc_peer *peer, uint32_t body_len)
{
	return peer->txq_bytes + wire_frame_size(body_len) <=
	       (peer->admitted ? RPC_PEER_QUEUE_MAX : RPC_STRANGER_QUEUE_MAX);
}

static void
tx_count(struct rpc_peer *peer, const struct fab_tx *tx)
{
	peer->tx_nr++;
	peer->ep->stats.packet_out_nr++;
	peer->ep->stats.frame_out_nr += tx->frame_nr;
}

/*
 * Send a new message now, with the body that belongs at `gap` from the caller's memory. Only
 * servers do that: another thread of a client's program could change the bytes after their
 * checksum.
 */
static bool
tx_send_in_place(struct rpc_peer *peer, struct fab_tx *tx, uint8_t *gap, const struct iovec *body,
		 uint32_t body_nr)
{
	struct fab_ep *fab = peer->ep->fab;
	uint8_t *padding = gap + iov_total(body, (int)body_nr);
	struct iovec iov[FAB_RMA_IOV_MAX] = {{tx->buf, gap - tx->buf}};

	if (!peer->ep->accept_calls || fab->ops->send_pieces == NULL || peer->doubt ||
	    body_nr + 2 > FAB_RMA_IOV_MAX || peer->tx_nr >= RPC_PEER_TX_MAX ||
	    !fab_peer_watched(fab, peer->fab))
		return false;
	memcpy(iov + 1, body, body_nr * sizeof(*body));
	iov[body_nr + 1] = (struct iovec){padding, tx->buf + tx->len - padding};
	if (tx_proof(peer->ep, tx) != NULL)
		rpc_trust_prove(peer, peer->inc, tx_proof(peer->ep, tx));
	wire_pkt_finish_pieces(iov, body_nr + 2, tx->frame_nr, tx->len, peer->inc);
	if (fab->ops->send_pieces(fab, peer->fab, tx, iov, body_nr + 2) != 0)
		return false;
	list_del(&tx->link);
	peer->txq_bytes -= tx->len;
	tx_count(peer, tx);
	return true;
}

int
rpc_peer_queue(struct rpc_peer *peer, const struct wire_frame *frame, const struct iovec *body,
	       uint32_t body_nr)
{
	uint32_t size = wire_frame_size(frame->body_len);
	bool alone = frame->body_len >= IN_PLACE_MIN && list_empty(&peer->txq);
	struct fab_tx *tx;
	uint8_t *p;
	uint32_t i;

	if (!rpc_peer_has_room(peer, frame->body_len))
		return -DER_AGAIN;
	tx = peer_tx(peer, size);
	if (tx == NULL)
		return -DER_NOMEM;
	p = wire_frame_encode(tx->buf + tx->len, frame);
	tx->len += size;
	tx->frame_nr++;
	peer->txq_bytes += size;
	if (alone && tx_send_in_place(peer, tx, p, body, body_nr))
		return 0;
	for (i = 0; i < body_nr; i++) {
		if (body[i].iov_len != 0)
			memcpy(p, body[i].iov_base, body[i].iov_len);
		p += body[i].iov_len;
	}
	peer_set_dirty(peer);
	return 0;
}

/* Requests that waited in the queue have less time left than they say. */
static void
tx_age(struct fab_tx *tx, uint64_t now, uint32_t hdr)
{
	uint64_t older_ms = (now - tx->since_ns) / MSEC;
	uint32_t off = hdr;

	if (older_ms < 10)
		return;
	while (off < tx->len)
		off += wire_frame_age(tx->buf + off, (uint32_t)older_ms);
	tx->since_ns += older_ms * MSEC;
}

static void
peer_blocked(struct rpc_peer *peer, uint64_t now)
{
	struct rpc_ep *ep = peer->ep;

	if (peer->blocked_ns == 0) {
		now = xs_now_fresh_ns(ep->xs); /* a long turn does not count against the peer */
		peer->blocked_ns = now;
		peer->retry_gap_ns = RPC_RETRY_MIN_NS;
		list_push_back(&ep->blocked, &peer->blocked_link);
	} else if (peer->retry_gap_ns < RPC_RETRY_MAX_NS) {
		peer->retry_gap_ns *= 2;
	}
	peer->retry_ns = now + peer->retry_gap_ns;
	rpc_peer_activate(peer);
	rpc_ep_tick_by(ep, peer->retry_ns);
}

static void peer_fail_with(struct rpc_peer *peer, int rc);

static void
peer_flush(struct rpc_peer *peer)
{
	struct rpc_ep *ep = peer->ep;
	uint64_t now = xs_now_ns(ep->xs);
	struct fab_tx *tx;
	int rc;

	while (!list_empty(&peer->txq) && peer->tx_nr < RPC_PEER_TX_MAX) {
		tx = list_first(&peer->txq, struct fab_tx, link);
		tx_age(tx, now, wire_pkt_size(ep->addr_len));
		if (tx_proof(ep, tx) != NULL)
			rpc_trust_prove(peer, peer->doubt ? 0 : peer->inc, tx_proof(ep, tx));
		wire_pkt_finish(tx->buf, tx->frame_nr, tx->len, peer->doubt ? 0 : peer->inc);
		rc = fab_send(ep->fab, peer->fab, tx);
		if (rc == -DER_BUSY && peer->blocked_ns != 0) {
			/* The peer is not at fault, so this time does not count against it. */
			peer->blocked_ns = now;
			peer->ping_silent_ns = 0;
		}
		if (rc == -DER_AGAIN || rc == -DER_BUSY) {
			peer_blocked(peer, now);
			return;
		}
		list_del(&tx->link);
		peer->txq_bytes -= tx->len;
		if (rc != 0) {
			fab_tx_free(ep->fab, tx);
			if (rc == -DER_UNREACH || rc == -DER_OVERFLOW) {
				peer_fail_with(peer, rc == -DER_OVERFLOW ? -DER_NOMEM : rc);
				return;
			}
			log_every(1000, LOG_LVL_WARN, "send to %s: " ERR_F, peer->uri, ERR_P(rc));
			rpc_peer_suspect(peer);
			continue;
		}
		tx_count(peer, tx);
	}
	peer_unblock(peer);
}

void
rpc_peer_flush(struct rpc_peer *peer)
{
	if (peer->blocked_ns == 0)
		peer_flush(peer);
}

void
rpc_peers_flush(struct rpc_ep *ep)
{
	struct rpc_peer *peer;

	while ((peer = list_pop_front(&ep->dirty, struct rpc_peer, dirty_link)) != NULL)
		rpc_peer_flush(peer);
}

void
rpc_peers_retry(struct rpc_ep *ep)
{
	uint64_t now = xs_now_ns(ep->xs);

	list_for_each_entry_safe (peer, struct rpc_peer, blocked_link, &ep->blocked)
		if (now >= peer->retry_ns)
			peer_flush(peer);
}

/* --- liveness --------------------------------------------------------------------------------- */

void
rpc_peer_greet(struct rpc_peer *peer)
{
	struct wire_frame frame = {.type = WIRE_PING, .id = ++peer->ping_seq};

	/* If it is lost, the pings for the waiting calls take its place. */
	(void)rpc_peer_queue(peer, &frame, NULL, 0);
}

static void
answer_expect(struct rpc_ep *ep)
{
	if (ep->unanswered_ns == 0)
		ep->unanswered_ns = xs_now_ns(ep->xs);
}

bool
rpc_ep_is_silent(const struct rpc_ep *ep)
{
	return ep->unanswered_ns != 0 && xs_now_ns(ep->xs) - ep->unanswered_ns >= RPC_PING_EVERY_NS;
}

void
rpc_ep_ping(struct rpc_ep *ep, const char *uri)
{
	struct rpc_peer *peer;

	if (rpc_peer_get(ep, uri, &peer) != 0)
		return;
	answer_expect(ep);
	rpc_peer_greet(peer);
	rpc_peer_put(peer);
}

void
rpc_peer_doubted(const struct rpc_peer *peer)
{
	if (peer->ep->on_doubt != NULL)
		peer->ep->on_doubt(peer->uri, peer->ep->doubt_arg);
}

void
rpc_peer_heard(struct rpc_peer *peer)
{
	peer->heard_ns = xs_now_ns(peer->ep->xs);
	peer->ep->unanswered_ns = 0;
	peer->given_up_ns = 0;
	peer->ping_silent_ns = 0;
	peer->probe_ns = 0;
	peer->doubt = false;
}

int
rpc_peer_break(struct rpc_peer *peer)
{
	int rc = fab_peer_reset(peer->ep->fab, peer->fab);

	rpc_unsettled_clear(peer);
	return rc;
}

static void
peer_fail_with(struct rpc_peer *peer, int rc)
{
	struct rpc_ep *ep = peer->ep;
	struct rpc_call_state *st;
	struct fab_tx *tx;

	answer_expect(ep);
	peer->doubt = true;
	rpc_alive_cut_off(peer);
	while ((tx = list_pop_front(&peer->txq, struct fab_tx, link)) != NULL)
		fab_tx_free(ep->fab, tx);
	peer->txq_bytes = 0;
	peer_unblock(peer);
	(void)rpc_peer_break(peer);
	while ((st = list_first(&peer->calls, struct rpc_call_state, peer_link)) != NULL)
		rpc_call_end(st, rc);
	peer->ping_silent_ns = 0;
	peer->ping_now = false;
	peer->probe_ns = 0;
}

void
rpc_peer_fail(struct rpc_peer *peer)
{
	peer_fail_with(peer, -DER_UNREACH);
}

static void
peer_ping(struct rpc_peer *peer, uint64_t now)
{
	struct wire_frame frame = {.type = WIRE_PING, .id = ++peer->ping_seq};
	uint64_t ids[RPC_PING_IDS];
	struct iovec body;
	uint32_t nr = 0;

	list_for_each_entry (st, struct rpc_call_state, peer_link, &peer->calls) {
		if (nr == RPC_PING_IDS ||
		    (!peer->ping_now && now - st->sent_ns < RPC_PING_FIRST_NS))
			break;
		if (!st->greeting)
			ids[nr++] = htole64(st->id);
	}
	body.iov_base = ids;
	body.iov_len = nr * sizeof(ids[0]);
	frame.body_len = (uint32_t)body.iov_len;
	peer->ping_ns = now;
	answer_expect(peer->ep);
	if (peer->ping_silent_ns == 0)
		peer->ping_silent_ns = now;
	peer->ping_now = false;
	/* Not sent for want of room or memory: then there is silence enough. */
	(void)rpc_peer_queue(peer, &frame, &body, 1);
}

/* True when nobody is there; otherwise *next says when to ask again. */
static bool
peer_probe(struct rpc_peer *peer, uint64_t now, uint64_t *next)
{
	int rc;

	if (now < peer->probe_ns) {
		*next = min_u64(*next, peer->probe_ns);
		return false;
	}
	rc = fab_peer_probe(peer->ep->fab, peer->fab);
	if (rc == -DER_UNREACH)
		return true;
	if (rc == -DER_AGAIN) {
		peer->probe_ns = now + RPC_PROBE_AGAIN_NS;
	} else {
		if (peer->probe_ns <= 1)
			peer->probe_gap_ns = RPC_PROBE_FIRST_NS;
		else
			peer->probe_gap_ns = min_u64(2 * peer->probe_gap_ns, RPC_PING_EVERY_NS);
		peer->probe_ns = now + peer->probe_gap_ns;
	}
	*next = min_u64(*next, peer->probe_ns);
	return false;
}

/* The part about calls that wait. */
static bool
peer_check_calls(struct rpc_peer *peer, uint64_t now, uint64_t *next)
{
	bool hasty = peer->given_up_ns != 0 && now - peer->given_up_ns < RPC_HASTY_FOR_NS;
	uint64_t dead_ns = hasty ? RPC_HASTY_DEAD_NS : RPC_PING_DEAD_NS;
	struct rpc_call_state *oldest;
	uint64_t quiet_ns;
	uint64_t ping_ns;

	oldest = list_first(&peer->calls, struct rpc_call_state, peer_link);
	quiet_ns = peer->heard_ns > oldest->sent_ns ? peer->heard_ns : oldest->sent_ns;
	if (peer->probe_ns != 0 || now - quiet_ns >= RPC_PROBE_FIRST_NS) {
		if (peer_probe(peer, now, next))
			return true;
	} else {
		*next = min_u64(*next, quiet_ns + RPC_PROBE_FIRST_NS);
	}
	if (peer->ping_silent_ns != 0) {
		if (now - peer->ping_silent_ns >= dead_ns) {
			if (peer->given_up_ns == 0)
				peer->given_up_ns = now;
			return true;
		}
		*next = min_u64(*next, peer->ping_silent_ns + dead_ns);
	}
	ping_ns = oldest->sent_ns + RPC_PING_FIRST_NS;
	if (ping_ns < peer->ping_ns + RPC_PING_EVERY_NS && !(hasty && peer->ping_silent_ns == 0))
		ping_ns = peer->ping_ns + RPC_PING_EVERY_NS;
	if (peer->ping_now || now >= ping_ns) {
		if (now - oldest->sent_ns >= RPC_PING_EVERY_NS)
			rpc_peer_doubted(peer);
		peer_ping(peer, now);
		ping_ns = now + min_u64(RPC_PING_EVERY_NS, dead_ns);
	}
	*next = min_u64(*next, ping_ns);
	return false;
}

static uint64_t
peer_expire(struct rpc_peer *peer, uint64_t now)
{
	uint64_t next = UINT64_MAX;

	list_for_each_entry_safe (st, struct rpc_call_state, peer_link, &peer->calls) {
		if (now >= st->deadline_ns)
			rpc_call_end(st, -DER_TIMEDOUT);
		else
			next = min_u64(next, st->deadline_ns);
	}
	return next;
}

uint64_t
rpc_peer_check(struct rpc_peer *peer, uint64_t now)
{
	uint64_t next = peer_expire(peer, now);
	bool dead = false;

	if (list_empty(&peer->calls) && peer->blocked_ns == 0) {
		peer_rest(peer);
		return UINT64_MAX;
	}
	if (peer->blocked_ns != 0) {
		if (peer->probe_ns == 0 && now >= peer->blocked_ns + 2 * MSEC)
			peer->probe_ns = 1;
		dead = peer->tx_nr == 0 && now >= peer->blocked_ns + RPC_BLOCKED_NS;
		if (!dead && peer->probe_ns != 0)
			dead = peer_probe(peer, now, &next);
		next = min_u64(next, min_u64(peer->retry_ns, peer->blocked_ns + RPC_BLOCKED_NS));
		if (peer->tx_nr != 0)
			next = min_u64(next, now + RPC_BLOCKED_NS);
	}
	if (!dead && !list_empty(&peer->calls))
		dead = peer_check_calls(peer, now, &next);
	if (!dead)
		return next;
	log_info("%s is unreachable", peer->uri);
	rpc_peer_fail(peer);
	list_del(&peer->active_link);
	return UINT64_MAX;
}

uint64_t
rpc_peer_heard_ns(const struct rpc_peer *peer)
{
	return peer->heard_ns;
}

void
rpc_peer_pong(struct rpc_peer *peer, const struct wire_frame *frame)
{
	uint32_t i;

	for (i = 0; i < frame->body_len / 8; i++)
		rpc_call_unknown(peer, wire_frame_id_at(frame, i));
}

/* The endpoint closes: its fabric is gone. Peers still referred to outlive it as shells. */
void
rpc_peers_close(struct rpc_ep *ep)
{
	struct rpc_peer *peer;
	struct fab_tx *tx;

	while ((peer = list_first(&ep->peers, struct rpc_peer, link)) != NULL) {
		/* What could not leave while the endpoint drained. */
		while ((tx = list_pop_front(&peer->txq, struct fab_tx, link)) != NULL)
			fab_tx_free(ep->fab, tx);
		peer_unhash(peer);
		peer->ep = NULL;
		if (peer->ref == 0)
			free(peer);
	}
}
