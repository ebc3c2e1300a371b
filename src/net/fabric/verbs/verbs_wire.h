/*
 * The bytes on a verbs connection. They are the part of libfabric's RxM protocol that messages of
 * up to FAB_MSG_MAX bytes need, so a program that uses "verbs;ofi_rxm" of libfabric with its
 * default sizes can be the peer. Release 750b0af9 is such a program. Integers are little-endian.
 *
 * The private data of the connection manager starts with one byte for the length of the rest.
 *
 *	request, 24 bytes			acceptance, 16 bytes
 *	 0 u8  version, 1			 0 u32 index
 *	 1 u8  byte order, 2			 4 u32 instance
 *	 2 u8  version of segments, 4		 8 u32 depth of the receive queue
 *	 3 u8  version of operations, 3		12 u8  flow control, 2 = none
 *	 4 u16 port where the sender listens
 *	 6 u8  flow control, 2 = none		refusal, 2 bytes
 *	 8 u32 VERBS_SEG_DATA			 0 u8  version, 1
 *	12 u32 depth of the receive queue	 1 u8  1 = refused, 2 = a connection exists
 *	16 u32 index
 *	20 u32 instance
 *
 * A message travels in segments, each with a header of 64 bytes. Bytes that are not named are zero.
 *
 *	 0 u8  version, 4			16 u64 number of the message
 *	 1 u8  0 = a whole message, 1 = a part	24 u64 of a part: 1 = first, 2 = middle, 3 = last
 *	 2 u16 of a part: its length		32 u8  version, 2
 *	 4 u32 of a part: its number		40 u64 length of the message
 *	 8 u64 the index that the receiver gave
 */
#ifndef NET_FABRIC_VERBS_WIRE_H
#define NET_FABRIC_VERBS_WIRE_H

#include <stddef.h>
#include <stdint.h>

enum {
	VERBS_SEG_HEAD = 64,
	VERBS_SEG_DATA = 16384,
	VERBS_SEG_BYTES = VERBS_SEG_HEAD + VERBS_SEG_DATA,
	VERBS_PRIVATE_MAX = 25,
};

/* What the two sides tell each other when they connect. */
struct verbs_hello {
	uint16_t port;     /* only in a request */
	uint32_t index;    /* the sender wants it in every segment */
	uint32_t instance; /* the same for all connections of an endpoint, and not 0 */
};

/* Encode and decode the messages. The encoders return the length. The decoders return 0 or
 * -DER_PROTO. */
uint8_t verbs_request_encode(uint8_t buf[VERBS_PRIVATE_MAX], const struct verbs_hello *hello);
int verbs_request_decode(const void *buf, size_t len, struct verbs_hello *ret_hello);
uint8_t verbs_acceptance_encode(uint8_t buf[VERBS_PRIVATE_MAX], const struct verbs_hello *hello);
int verbs_acceptance_decode(const void *buf, size_t len, struct verbs_hello *ret_hello);
uint8_t verbs_refusal_encode(uint8_t buf[VERBS_PRIVATE_MAX], bool connected);
bool verbs_refusal_says_connected(const void *buf, size_t len);

/* The data of a segment: bytes [off, off + len) of a message. */
struct verbs_seg {
	uint64_t msg_id;
	uint32_t msg_len;
	uint32_t off;
	uint32_t len;
};

void verbs_seg_encode(uint8_t buf[VERBS_SEG_HEAD], uint32_t index, const struct verbs_seg *seg);
/* Decode a segment's header. len includes the header. On success the data lies within a message of
 * at most FAB_MSG_MAX. */
int verbs_seg_decode(const void *buf, size_t len, struct verbs_seg *ret_seg);

#endif
