/*
 * The report by which an agent tells the service which processes of a shared connection have ended.
 * A hold is one process's use of a handle.
 *
 * The agent numbers the holds of each handle from 1 on. A process that shares a handle adds its
 * number to its token (proto/object/use_proto.h), and each renewal of the node's lease reports the
 * numbers whose holds have ended. The service only keeps the last report in memory, so a process
 * costs it no request and no write. A number that the report lacks counts as alive.
 *
 * For each handle, a report has the uuid, the 16-bit length of a bitmap, and that bitmap. Bit n is
 * set if hold n has ended.
 */
#ifndef PROTO_HOLD_REPORT_H
#define PROTO_HOLD_REPORT_H

#include <stddef.h>
#include <uuid/uuid.h>

#include "base/le.h"

enum {
	HOLD_NUMBER_MAX = (1 << 15) - 1,
	TOKEN_HOLD_SHIFT = 48, /* a token has the hold's number XORed in from this bit on */
	HOLD_HEAD_BYTES = sizeof(uuid_t) + 2,
	HOLD_REPORT_BYTES = 16 << 10, /* at most */
};

/* Tell whether the report says that this hold of a handle has ended. The report may be
 * malformed. */
static inline bool
hold_has_ended(const uint8_t *report, size_t len, const uuid_t handle, uint32_t number)
{
	for (size_t off = 0, bytes; off + HOLD_HEAD_BYTES <= len; off += HOLD_HEAD_BYTES + bytes) {
		const size_t at = off + HOLD_HEAD_BYTES + number / 8;

		bytes = get16(report + off + sizeof(uuid_t));
		if (uuid_compare(report + off, handle) == 0)
			return number != 0 && number / 8 < bytes && at < len &&
			       (report[at] >> number % 8 & 1) != 0;
	}
	return false;
}

#endif
