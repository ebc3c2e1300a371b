/*
 * Splits the replies that do not fit into one frame, and puts them together again.
 *
 * Such a reply travels as WIRE_PART frames, which may be lost, doubled or reordered like any frame.
 * A lost one ends the call as a lost reply does. A doubled request can have two different replies,
 * so each part names the checksum of the whole, and the caller takes only those of the first.
 */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/coding/crc.h"
#include "base/mem.h"
#include "net/rpc/rpc_internal.h"

enum {
	PART_HEAD = 3 * sizeof(uint32_t),
	PART_BYTES = RPC_INLINE_MAX - PART_HEAD,
	PART_NR_MAX = RPC_REPLY_MAX / PART_BYTES + 1,
};

struct rpc_parts {
	uint8_t *bytes;
	uint32_t len;
	uint32_t crc;
	uint32_t missing_nr;
	bool have[PART_NR_MAX];
};

static uint32_t
part_len(uint32_t len, uint32_t idx)
{
	return len - idx * PART_BYTES < PART_BYTES ? len - idx * PART_BYTES : PART_BYTES;
}

static uint32_t
part_nr(uint32_t len)
{
	return (len + PART_BYTES - 1) / PART_BYTES;
}

int
rpc_parts_queue(struct rpc_peer *peer, const struct wire_frame *reply, const uint8_t *body)
{
	uint32_t len = reply->body_len, crc = crc32c(0, body, len);
	int rc = 0;

	for (uint32_t idx = 0; rc == 0 && idx < part_nr(len); idx++) {
		uint32_t head[3] = {htole32(len), htole32(crc), htole32(idx)};
		struct iovec iov[2] = {{head, PART_HEAD},
				       {(void *)(body + idx * PART_BYTES), part_len(len, idx)}};
		struct wire_frame frame = *reply;

		frame.type = WIRE_PART;
		frame.body_len = PART_HEAD + part_len(len, idx);
		rc = rpc_peer_queue(peer, &frame, iov, 2);
	}
	return rc;
}

static struct rpc_parts *
parts_create(uint32_t len, uint32_t crc)
{
	struct rpc_parts *parts = mem_new(struct rpc_parts);

	if (parts == NULL)
		return NULL;
	*parts = (struct rpc_parts){
	    .bytes = mem_alloc(len), .len = len, .crc = crc, .missing_nr = part_nr(len)};
	if (parts->bytes != NULL)
		return parts;
	free(parts);
	return NULL;
}

int
rpc_parts_add(struct rpc_parts **so_far, const struct wire_frame *frame, uint8_t **ret_body,
	      uint32_t *ret_len)
{
	struct rpc_parts *parts = *so_far;
	uint32_t head[3], len, crc, idx;

	if (frame->body_len < PART_HEAD)
		return -DER_PROTO;
	memcpy(head, frame->body, PART_HEAD);
	len = le32toh(head[0]);
	crc = le32toh(head[1]);
	idx = le32toh(head[2]);
	if (len > RPC_REPLY_MAX || idx >= part_nr(len) ||
	    frame->body_len != PART_HEAD + part_len(len, idx))
		return -DER_PROTO;
	if (parts == NULL && (parts = *so_far = parts_create(len, crc)) == NULL)
		return -DER_NOMEM;
	if (parts->len != len || parts->crc != crc || parts->have[idx])
		return -DER_INPROGRESS;
	parts->have[idx] = true;
	memcpy(parts->bytes + idx * PART_BYTES, frame->body + PART_HEAD, part_len(len, idx));
	if (--parts->missing_nr > 0)
		return -DER_INPROGRESS;
	*ret_body = parts->bytes;
	*ret_len = len;
	parts->bytes = NULL;
	return 0;
}

void
rpc_parts_destroy(struct rpc_parts *parts)
{
	if (parts != NULL)
		free(parts->bytes);
	free(parts);
}
