/* Merges the rows of `dmg system top`, and has the constants that go with share.proto. */
#ifndef PROTO_LOAD_H
#define PROTO_LOAD_H

#include "proto/quota_defs.h"
#include "proto/share.pb-c.h"

enum load_by { LOAD_BY_JOB, LOAD_BY_USER, LOAD_BY_CONT, LOAD_BY_NODE, LOAD_BY_NR };
enum rate_unit { RATE_BYTES, RATE_REQUESTS, RATE_UNIT_NR };
enum {
	LOAD_ROWS_MAX = 200, /* the most rows in a report of a target, an engine or the system */
	RATE_LIMITS_MAX = 256,
	NAME_TEXT_LEN = 4 * HANDLE_JOB_MAX + 1,
};
/* In a request that sets a limit: leave this rate as it is. */
#define RATE_KEEP UINT64_MAX

/* Merge the rows about the same job, container or node, and sort them with the busiest first.
 * Returns how many rows at the front to keep. */
size_t load_merge(Share__Load **rows, size_t nr);
/* Make a name that is safe on a terminal: all but printable ASCII becomes "\xNN". Returns text. */
const char *name_escape(const char *name, char text[NAME_TEXT_LEN]);

#endif
