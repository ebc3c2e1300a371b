/*
 * Decides how far an endpoint trusts its peers. It makes and checks the proofs that a peer has a
 * key, and limits the number of strangers, which are peers that have not been admitted.
 *
 * Between two endpoints with keys, each packet starts with a proof. The proof is an HMAC of the
 * addresses and incarnations of both ends, so whoever receives one cannot use it anywhere else. It
 * does not cover the packet's contents, and so costs one comparison. A request counts as proved
 * only if its packet names the receiver's incarnation; a caller learns that from a ping first.
 *
 * Behind NAT, an agent does not know the address that a server sees. Over TCP its proof therefore
 * names it by its token (fabric/tcp_identity.c). Only who has the secret of that token can use it.
 * The server answers in the form that it has accepted. Release 9 sends both forms.
 */
#define LOG_FACILITY "rpc"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>

#include "base/log.h"
#include "net/rpc/rpc_internal.h"
#include "runtime/system_clock.h"

/* After so much silence, another process may have taken the address of a peer with a key. */
#define ADDRESS_HELD_NS (10 * SEC)

const struct mac_key *
rpc_ep_key(const struct rpc_ep *ep)
{
	return ep->has_key ? &ep->key : NULL;
}

uint32_t
rpc_peer_key_serial(const struct rpc_peer *peer)
{
	return key_serial(peer->proof_in.key_id);
}

static enum rpc_role
role_of_key(uint64_t key_id)
{
	return key_id == 0 ? RPC_MEMBER : RPC_AGENT;
}

/* --- proofs --- */

static bool
is_agent_with_token(const struct rpc_ep *ep)
{
	return role_of_key(ep->key.expires_s) == RPC_AGENT && ep->fab->token != 0;
}

/* Write the names by which a proof refers to this end and to the other. Returns false if the proof
 * is by token, and neither end is an agent with a token. */
static bool
ends_name(const struct rpc_peer *peer, const struct rpc_proof *proof, char *own, char *other)
{
	const struct rpc_ep *ep = peer->ep;
	const char *addr = rpc_peer_addr(peer), *token = strchr(addr, '/');

	if (proof->by_token && is_agent_with_token(ep))
		snprintf(own, WIRE_ADDR_MAX, "/%016" PRIx64, ep->fab->token);
	else
		memcpy(own, ep->addr, strcspn(ep->addr, "/"));
	if (!proof->by_token || is_agent_with_token(ep))
		memcpy(other, addr, strcspn(addr, "/"));
	else if (token != NULL && role_of_key(proof->key_id) == RPC_AGENT)
		snprintf(other, WIRE_ADDR_MAX, "%s", token);
	else
		return false;
	return true;
}

/* Fills in proof->mac. False: this endpoint cannot make such a proof. */
static bool
proof_make(const struct rpc_peer *peer, bool sends, struct rpc_proof *proof)
{
	const struct rpc_ep *ep = peer->ep;
	struct {
		uint64_t src_inc, dst_inc;
		char src[WIRE_ADDR_MAX + 1], dst[WIRE_ADDR_MAX + 1];
	} ends = {.src_inc = htole64(proof->src_inc), .dst_inc = htole64(proof->dst_inc)};
	uint8_t mac[MAC_BYTES];
	struct mac_key key = ep->key;

	if (!ends_name(peer, proof, sends ? ends.src : ends.dst, sends ? ends.dst : ends.src))
		return false;
	if (proof->key_id != key.expires_s &&
	    (key.expires_s != 0 || key_of_agent(&ep->key, proof->key_id, &key) != 0))
		return false;
	if (key_mac(&key, "packet", &ends, sizeof(ends), mac) != 0)
		return false;
	memcpy(proof->mac, mac, sizeof(proof->mac));
	return true;
}

static bool
same_ends(const struct rpc_proof *a, const struct rpc_proof *b)
{
	return a->src_inc == b->src_inc && a->dst_inc == b->dst_inc && a->key_id == b->key_id &&
	       a->by_token == b->by_token;
}

bool
rpc_trust_proves(const struct rpc_peer *peer)
{
	return peer->ep->has_key && (peer->role != RPC_ANYONE || !list_empty(&peer->calls));
}

static void
proof_write(struct rpc_peer *peer, struct rpc_proof proof, void *frame_buf)
{
	const struct wire_frame frame = {
	    .type = WIRE_PROOF, .id = proof.key_id, .body_len = WIRE_PROOF_BYTES};

	if (same_ends(&proof, &peer->proof_out))
		proof = peer->proof_out;
	else if (proof_make(peer, true, &proof))
		peer->proof_out = proof;
	memcpy(wire_frame_encode(frame_buf, &frame), proof.mac, sizeof(proof.mac));
}

void
rpc_trust_prove(struct rpc_peer *peer, uint64_t dst_inc, void *frame_buf)
{
	const struct rpc_ep *ep = peer->ep;
	struct rpc_proof proof = {
	    .src_inc = ep->inc, .dst_inc = dst_inc, .key_id = ep->key.expires_s};

	if (is_agent_with_token(ep)) {
		proof.by_token = true;
	} else if (peer->role == RPC_AGENT && list_empty(&peer->calls)) {
		/* An agent can check only what was made with its own key. */
		proof.key_id = peer->proof_in.key_id;
		proof.by_token = peer->proof_in.by_token;
	}
	proof_write(peer, proof, frame_buf);
}

/* Return whether the frame has this proof. proof->mac is filled in. */
static bool
proof_check(const struct rpc_peer *peer, const struct wire_frame *frame, struct rpc_proof *proof)
{
	if (same_ends(proof, &peer->proof_in))
		*proof = peer->proof_in;
	else if (!proof_make(peer, false, proof))
		return false;
	return CRYPTO_memcmp(proof->mac, frame->body, WIRE_PROOF_BYTES) == 0;
}

/* The role that the packet's first frames prove. A valid proof goes to *ret_proof. */
static enum rpc_role
packet_role(const struct rpc_peer *peer, struct wire_pkt pkt, struct rpc_proof *ret_proof)
{
	const struct rpc_ep *ep = peer->ep;
	struct wire_frame frame, second;
	struct rpc_proof proof;
	bool known;

	if (wire_frame_next(&pkt, &frame, &known) <= 0 || frame.type != WIRE_PROOF)
		return RPC_ANYONE;
	proof =
	    (struct rpc_proof){.src_inc = pkt.src_inc, .dst_inc = pkt.dst_inc, .key_id = frame.id};
	/* Either of an engine's clocks may be far ahead. */
	if (frame.id != 0 && key_expiry_s(frame.id) <= env_real_ns(xs_env(ep->xs)) / SEC &&
	    key_expiry_s(frame.id) <= env_machine_ns(xs_env(ep->xs)) / SEC) {
		log_every(60000, LOG_LVL_WARN, "the certificate of the agent at %s has expired",
			  frame.id == ep->key.expires_s ? ep->fab->uri : peer->uri);
		return RPC_ANYONE;
	}
	if (proof_check(peer, &frame, &proof)) {
		*ret_proof = proof;
		return role_of_key(proof.key_id);
	}
	proof.by_token = true;
	if (wire_frame_next(&pkt, &second, &known) > 0 && second.type == WIRE_PROOF)
		frame = second;
	if (proof_check(peer, &frame, &proof)) {
		*ret_proof = proof;
		return role_of_key(proof.key_id);
	}
	if (role_of_key(proof.key_id) == RPC_AGENT && role_of_key(ep->key.expires_s) == RPC_MEMBER)
		log_every(10000, LOG_LVL_WARN,
			  "the agent at %s has the key of another system, or is behind NAT, which "
			  "needs TCP",
			  peer->uri);
	else
		log_every(10000, LOG_LVL_WARN,
			  "%s has another key; all servers of a system need the same server.key",
			  peer->uri);
	return RPC_ANYONE;
}

/* Could a packet with this role come from somebody who only claims the peer's address? */
static bool
is_impostor(const struct rpc_peer *peer, enum rpc_role role)
{
	const struct rpc_ep *ep = peer->ep;

	if (!list_empty(&peer->calls) && role < role_of_key(ep->key.expires_s)) {
		log_every(10000, LOG_LVL_WARN,
			  "%s does not prove that it belongs to this system; check its "
			  "transport_config",
			  peer->uri);
		return true;
	}
	/* The address of an idle peer may be taken over. That does no harm, because the peer's next
	 * proof takes the address back. */
	return role < peer->role && !rpc_peer_is_idle(peer, 1) &&
	       xs_now_ns(ep->xs) - peer->heard_ns < ADDRESS_HELD_NS;
}

bool
rpc_trust_packet(struct rpc_peer *peer, const struct wire_pkt *pkt, enum rpc_role *ret_role)
{
	struct rpc_ep *ep = peer->ep;
	struct rpc_proof proof = peer->proof_in;
	enum rpc_role role = ep->has_key ? packet_role(peer, *pkt, &proof) : RPC_MEMBER;

	if (ep->has_key && is_impostor(peer, role))
		return false;
	/* A proof outweighs an incarnation that was claimed without one. */
	if (pkt->src_inc == peer->old_inc && role <= peer->role)
		return false;
	peer->role = role;
	peer->proof_in = proof;
	if (ep->accept_calls && role == RPC_MEMBER)
		fab_sender_proven(ep->fab);
	if (ep->accept_calls && role != RPC_ANYONE)
		rpc_peer_admit(peer);
	*ret_role = !ep->has_key || pkt->dst_inc == ep->inc ? role : RPC_ANYONE;
	return true;
}

bool
rpc_trust_may_call(const struct rpc_peer *peer)
{
	const struct rpc_ep *ep = peer->ep;

	return !ep->has_key || (!peer->doubt && peer->role >= role_of_key(ep->key.expires_s));
}

/* --- strangers --- */

void
rpc_stranger_forget(struct rpc_peer *peer)
{
	if (list_empty(&peer->stranger_link))
		return;
	list_del(&peer->stranger_link);
	peer->ep->stranger_nr--;
}

void
rpc_peer_admit(struct rpc_peer *peer)
{
	peer->admitted = true;
	rpc_stranger_forget(peer);
	fab_peer_admit(peer->ep->fab, peer->fab);
}

void
rpc_stranger_note(struct rpc_peer *peer)
{
	struct rpc_ep *ep = peer->ep;

	if (peer->admitted || !list_empty(&peer->stranger_link))
		return;
	list_push_back(&ep->strangers, &peer->stranger_link);
	if (++ep->stranger_nr <= RPC_STRANGER_MAX)
		return;
	list_for_each_entry (oldest, struct rpc_peer, stranger_link, &ep->strangers) {
		if (oldest->ref == 0) {
			rpc_stranger_forget(oldest);
			rpc_peer_fail(oldest);
			rpc_peer_forget_seen(oldest);
			return;
		}
	}
}
