/*
 * Finds out whether the caller of a request still waits (rpc_alive.h), and cancels the requests of
 * one that has died (rpc_drop.h).
 */
#include "net/rpc/rpc_alive.h"

#include "net/rpc/rpc_internal.h"

bool
rpc_caller_has_left(const struct rpc_in *in)
{
	const struct rpc_in_state *is = (const struct rpc_in_state *)in;

	/* A request that the target makes itself has no peer. */
	return in->peer != NULL && (is->cancelled || is->cut_off);
}

/* The timeout runs from the first unanswered ping, so all requests of a silent caller wait for it
 * only once. */
bool co_fn
rpc_caller_probe(const struct rpc_in *in)
{
	struct rpc_peer *peer = in->peer;
	struct wire_frame ping = {.type = WIRE_PING, .id = ++peer->ping_seq};
	uint64_t until_ns;

	if (rpc_caller_has_left(in))
		return false;
	(void)rpc_peer_queue(peer, &ping, NULL, 0);
	if (peer->pong_due_ns == 0)
		peer->pong_due_ns = xs_now_ns(in->ep->xs) + RPC_PING_FIRST_NS;
	until_ns = peer->pong_due_ns;
	while (peer->pong_seq < ping.id && !rpc_caller_has_left(in) &&
	       xs_now_ns(in->ep->xs) < until_ns)
		(void)co_waitq_wait(&peer->ponged, until_ns);
	return !rpc_caller_has_left(in);
}

void
rpc_alive_pong(struct rpc_peer *peer, uint64_t seq)
{
	if (seq <= peer->pong_seq || seq > peer->ping_seq)
		return;
	peer->pong_seq = seq;
	peer->pong_due_ns = 0;
	co_waitq_wake_all(&peer->ponged);
}

void
rpc_request_drop(struct rpc_in *in)
{
	struct rpc_in_state *is = container_of(in, struct rpc_in_state, in);

	is->cancelled = true;
	rpc_bulk_wake(is, -DER_CANCELED);
}

void
rpc_caller_drop(struct rpc_peer *peer)
{
	list_for_each_entry (state, struct rpc_in_state, link, &peer->ins)
		rpc_request_drop(&state->in);
	rpc_peer_fail(peer);
}

void
rpc_alive_cut_off(struct rpc_peer *peer)
{
	list_for_each_entry (is, struct rpc_in_state, link, &peer->ins) {
		is->cut_off = true;
		rpc_credit_stop(is->credit);
	}
	rpc_credits_withdraw(peer);
	rpc_allowances_forget(peer);
	co_waitq_wake_all(&peer->ponged);
}
