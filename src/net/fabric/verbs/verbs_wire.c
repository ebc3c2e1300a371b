/*
 * Encodes and decodes the handshake and the segment headers of a verbs connection. verbs_wire.h has
 * the format.
 */
#include "net/fabric/verbs/verbs_wire.h"

#include "base/codec.h"
#include "net/fabric/fabric.h"

enum {
	CONNECT_VERSION = 1,
	SEG_VERSION = 4,
	OP_VERSION_ANNOUNCED = 3,
	OP_VERSION_IN_SEG = 2,
	LITTLE_ENDIAN_HOST = 2,
	NO_FLOW_CONTROL = 2,
	QUEUE_DEPTH = 128, /* matters only with flow control */
	REQUEST_BYTES = 24,
	ACCEPTANCE_BYTES = 16,
	REFUSAL_BYTES = 2,
};

enum { REFUSED = 1, CONNECTED };
enum { PART_FIRST = 1, PART_MIDDLE, PART_LAST };

/* --- connecting --- */

static void
private_begin(struct codec_wr *wr, uint8_t *buf, uint8_t len)
{
	memset(buf, 0, VERBS_PRIVATE_MAX);
	buf[0] = len;
	codec_wr_init_fixed(wr, buf + 1, len);
}

/* Start reading private data, if it has at least `least` bytes. The connection manager pads it, so
 * the first byte gives the real length. */
static bool
private_open(struct codec_rd *rd, const uint8_t *buf, size_t len, uint8_t least)
{
	if (buf == NULL || len <= least || buf[0] < least)
		return false;
	codec_rd_init(rd, buf + 1, least);
	return true;
}

uint8_t
verbs_request_encode(uint8_t buf[VERBS_PRIVATE_MAX], const struct verbs_hello *hello)
{
	struct codec_wr wr;

	private_begin(&wr, buf, REQUEST_BYTES);
	codec_wr_u8(&wr, CONNECT_VERSION);
	codec_wr_u8(&wr, LITTLE_ENDIAN_HOST);
	codec_wr_u8(&wr, SEG_VERSION);
	codec_wr_u8(&wr, OP_VERSION_ANNOUNCED);
	codec_wr_u16(&wr, hello->port);
	codec_wr_u16(&wr, NO_FLOW_CONTROL);
	codec_wr_u32(&wr, VERBS_SEG_DATA);
	codec_wr_u32(&wr, QUEUE_DEPTH);
	codec_wr_u32(&wr, hello->index);
	codec_wr_u32(&wr, hello->instance);
	return 1 + REQUEST_BYTES;
}

int
verbs_request_decode(const void *buf, size_t len, struct verbs_hello *ret_hello)
{
	struct verbs_hello hello;
	struct codec_rd rd;

	if (!private_open(&rd, buf, len, REQUEST_BYTES) || codec_rd_u8(&rd) != CONNECT_VERSION ||
	    codec_rd_u8(&rd) != LITTLE_ENDIAN_HOST || codec_rd_u8(&rd) != SEG_VERSION ||
	    codec_rd_u8(&rd) != OP_VERSION_ANNOUNCED)
		return -DER_PROTO;
	hello.port = codec_rd_u16(&rd);
	(void)codec_rd_u16(&rd);
	if (codec_rd_u32(&rd) != VERBS_SEG_DATA)
		return -DER_PROTO;
	(void)codec_rd_u32(&rd);
	hello.index = codec_rd_u32(&rd);
	hello.instance = codec_rd_u32(&rd);
	*ret_hello = hello;
	return 0;
}

uint8_t
verbs_acceptance_encode(uint8_t buf[VERBS_PRIVATE_MAX], const struct verbs_hello *hello)
{
	struct codec_wr wr;

	private_begin(&wr, buf, ACCEPTANCE_BYTES);
	codec_wr_u32(&wr, hello->index);
	codec_wr_u32(&wr, hello->instance);
	codec_wr_u32(&wr, QUEUE_DEPTH);
	codec_wr_u8(&wr, NO_FLOW_CONTROL);
	return 1 + ACCEPTANCE_BYTES;
}

int
verbs_acceptance_decode(const void *buf, size_t len, struct verbs_hello *ret_hello)
{
	struct codec_rd rd;

	if (!private_open(&rd, buf, len, ACCEPTANCE_BYTES))
		return -DER_PROTO;
	ret_hello->port = 0;
	ret_hello->index = codec_rd_u32(&rd);
	ret_hello->instance = codec_rd_u32(&rd);
	return 0;
}

uint8_t
verbs_refusal_encode(uint8_t buf[VERBS_PRIVATE_MAX], bool connected)
{
	struct codec_wr wr;

	private_begin(&wr, buf, REFUSAL_BYTES);
	codec_wr_u8(&wr, CONNECT_VERSION);
	codec_wr_u8(&wr, connected ? CONNECTED : REFUSED);
	return 1 + REFUSAL_BYTES;
}

bool
verbs_refusal_says_connected(const void *buf, size_t len)
{
	struct codec_rd rd;

	return private_open(&rd, buf, len, REFUSAL_BYTES) && codec_rd_u8(&rd) == CONNECT_VERSION &&
	       codec_rd_u8(&rd) == CONNECTED;
}

/* --- segments --- */

static uint64_t
place_of(const struct verbs_seg *seg)
{
	if (seg->off == 0)
		return PART_FIRST;
	return seg->off + seg->len < seg->msg_len ? PART_MIDDLE : PART_LAST;
}

void
verbs_seg_encode(uint8_t buf[VERBS_SEG_HEAD], uint32_t index, const struct verbs_seg *seg)
{
	bool part = seg->len < seg->msg_len;
	struct codec_wr wr;

	memset(buf, 0, VERBS_SEG_HEAD);
	codec_wr_init_fixed(&wr, buf, VERBS_SEG_HEAD);
	codec_wr_u8(&wr, SEG_VERSION);
	codec_wr_bool(&wr, part);
	codec_wr_u16(&wr, part ? (uint16_t)seg->len : 0);
	codec_wr_u32(&wr, seg->off / VERBS_SEG_DATA);
	codec_wr_u64(&wr, index);
	codec_wr_u64(&wr, seg->msg_id);
	codec_wr_u64(&wr, part ? place_of(seg) : 0);
	codec_wr_u64(&wr, OP_VERSION_IN_SEG);
	codec_wr_u64(&wr, seg->msg_len);
}

/* RxM leaves the fields of a part unset in a whole message. */
int
verbs_seg_decode(const void *buf, size_t len, struct verbs_seg *ret_seg)
{
	uint64_t off, msg_id, msg_len;
	struct codec_rd rd;
	bool part;

	if (len < VERBS_SEG_HEAD || len > VERBS_SEG_BYTES)
		return -DER_PROTO;
	len -= VERBS_SEG_HEAD;
	codec_rd_init(&rd, buf, VERBS_SEG_HEAD);
	(void)codec_rd_u8(&rd);
	part = codec_rd_bool(&rd);
	(void)codec_rd_u16(&rd);
	off = (uint64_t)codec_rd_u32(&rd) * VERBS_SEG_DATA;
	(void)codec_rd_u64(&rd);
	msg_id = codec_rd_u64(&rd);
	(void)codec_rd_ref(&rd, 2 * sizeof(uint64_t));
	msg_len = codec_rd_u64(&rd);
	if (rd.err != 0 || msg_len > FAB_MSG_MAX || (part ? off + len > msg_len : len != msg_len))
		return -DER_PROTO;
	*ret_seg = (struct verbs_seg){.msg_id = msg_id,
				      .msg_len = (uint32_t)msg_len,
				      .off = part ? (uint32_t)off : 0,
				      .len = (uint32_t)len};
	return 0;
}
