/*
 * Bytes of the RPC protocol. All integers little-endian.
 *
 * One fabric message is a packet: a header that says who sends it, then one or more frames, each
 * starting on a multiple of eight bytes from the start of the packet.
 *
 *	packet header, 32 bytes				frame header, 40 bytes
 *	 0 u32 magic					 0 u8  type
 *	 4 u8  version					 1 u8  reserved, zero
 *	 5 u8  addr_len					 2 u16 reserved, zero
 *	 6 u16 frame_nr					 4 u32 body_len
 *	 8 u64 src_inc					 8 u64 id
 *	16 u64 dst_inc (0 = not known yet)		16 u32 operation code, or status of a reply
 *	24 u32 len, of the whole packet			20 u32 pool map version
 *	28 u32 CRC-32C of the packet, these four		24 u64 hybrid clock
 *	   bytes taken as zero
 *	32 addr_len bytes: sender's address		32 u32 milliseconds left until the deadline
 *	   without "provider://"			36 u32 reply: unconfirmed bytes pushed;
 *							   request: wire_credit_id(), or 0
 *	   zeros up to a multiple of 8			40 body_len bytes, zeros up to a multiple of
 *8
 *
 * An incarnation (src_inc, dst_inc) is a random number drawn when an endpoint opens; it tells a
 * restarted peer from the one a message was meant for. The id of a request is chosen by its sender:
 * its low WIRE_SLOT_BITS name a slot, which has one call at a time, and each call in a slot has a
 * greater id than the one before.
 */
#ifndef NET_RPC_WIRE_H
#define NET_RPC_WIRE_H

#include <stddef.h>
#include <stdint.h>

enum {
	WIRE_MAGIC = 0x43505244, /* "DRPC" */
	WIRE_VERSION = 2,
	WIRE_PKT_HDR = 32,
	WIRE_FRAME_HDR = 40,
	WIRE_ADDR_MAX = 95,
	WIRE_IDS_MAX = 512, /* ids in one ping or pong */
	WIRE_SLOT_BITS = 16,
	WIRE_PROOF_BYTES = 16,
	WIRE_CREDIT_BYTES = 24,
	/* In place of the time until the deadline, a reply has two u16 in this unit: for how long
	 * the request was held back, in the order of RPC_HELD_*. */
	WIRE_HELD_NS = 100000,
};

enum wire_type {
	WIRE_REQUEST = 1,
	WIRE_REPLY,
	WIRE_PING, /* body: ids of requests the sender waits for */
	WIRE_PONG, /* answers the ping of the same id; body: those ids that are not being served */
	WIRE_CANCEL,    /* the sender no longer waits for request id */
	WIRE_CANCELLED, /* request id touches the sender's memory no more */
	WIRE_RESET,     /* a packet for an earlier incarnation came here */
	/* As WIRE_REPLY, for a piece of a large one. Body: u32 length of the whole, u32 its
	 * CRC-32C, u32 index of the piece, the piece. */
	WIRE_PART,
	/* First in a packet between endpoints with keys (rpc_trust.c). id: key.expires_s. Body:
	 * WIRE_PROOF_BYTES. */
	WIRE_PROOF,
	/* Before the reply to request id, if its bulk has asked for one (rpc_credit.h). Body: the
	 * u64 key, address and size of the memory. */
	WIRE_CREDIT,
	WIRE_TYPE_END,
};

struct wire_pkt {
	uint64_t src_inc;
	uint64_t dst_inc;
	const char *addr; /* not terminated */
	uint32_t addr_len;
	uint32_t frame_nr; /* frames not yet taken by wire_frame_next() */
	const uint8_t *pos;
	const uint8_t *end;
};

struct wire_frame {
	enum wire_type type;
	uint32_t body_len;
	uint64_t id;
	uint32_t opc_status;
	uint32_t map_ver;
	uint64_t hlc;
	uint32_t left_ms;
	uint32_t pushed;
	const uint8_t *body;
};

static inline uint32_t
wire_id_slot(uint64_t id)
{
	return (uint32_t)(id & ((1u << WIRE_SLOT_BITS) - 1));
}

/* Return how a request names the credit with this key. */
static inline uint32_t
wire_credit_id(uint64_t key)
{
	return (uint32_t)key | 1;
}

/* Room a packet header and a frame take, padding included. */
static inline uint32_t
wire_pkt_size(uint32_t addr_len)
{
	return WIRE_PKT_HDR + ((addr_len + 7) & ~7u);
}

static inline uint32_t
wire_frame_size(uint32_t body_len)
{
	return WIRE_FRAME_HDR + ((body_len + 7) & ~7u);
}

/* Is this a packet as it was sent? What is not is dropped, as if it had been lost. */
bool wire_pkt_intact(const void *buf, size_t len);

/* Check and take apart a packet header. -DER_PROTO when it is none. */
int wire_pkt_decode(const void *buf, size_t len, struct wire_pkt *ret_pkt);

/*
 * The next frame: 1, at the end 0, else -DER_PROTO. When even a malformed frame could be told to be
 * a request, *ret_known is set and ret_frame->id is its id.
 */
int wire_frame_next(struct wire_pkt *pkt, struct wire_frame *ret_frame, bool *ret_known);

/* The n-th id of a ping or pong (its body_len is a multiple of 8, wire_frame_next() saw to that).
 */
uint64_t wire_frame_id_at(const struct wire_frame *frame, uint32_t n);

/* Write a packet header for a packet without frames; returns its size. buf has wire_pkt_size(). */
uint32_t wire_pkt_encode(void *buf, uint64_t src_inc, uint64_t dst_inc, const char *addr,
			 uint32_t addr_len);
/* Set the checksum of a packet that was changed. */
void wire_pkt_seal(void *buf, size_t len);
/* Fix the header after frames were added or changed, and seal it. */
void wire_pkt_finish(void *buf, uint32_t frame_nr, uint32_t len, uint64_t dst_inc);
/* The same for a packet in pieces, of which the first has the header. */
struct iovec;
void wire_pkt_finish_pieces(const struct iovec *iov, uint32_t iov_nr, uint32_t frame_nr,
			    uint32_t len, uint64_t dst_inc);

/* Write a frame header and the zeros after its body; returns where the body_len bytes of the body
 * belong. buf has wire_frame_size(). */
void *wire_frame_encode(void *buf, const struct wire_frame *frame);

/* Change the time left of a frame at buf, which this side encoded. Returns the size of the frame.
 */
uint32_t wire_frame_age(void *buf, uint32_t older_ms);

#endif
