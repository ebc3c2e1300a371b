/* A schedule of snapshots as text, such as "24h+7d+4w" or "off". */
#ifndef CLIENT_COMMON_SCHEDULE_TEXT_H
#define CLIENT_COMMON_SCHEDULE_TEXT_H

#include <stddef.h>

#include "proto/snap_schedule.h"

#define SCHEDULE_FORM                                                                              \
	"write off, or up to 2000 snapshots to keep as in 24h+7d+4w; the units are min, h, d, w "  \
	"and mo (months)"

/* Parse a schedule. Returns 0 or -DER_INVAL. */
int schedule_parse(const char *text, size_t len, uint64_t *ret_schedule);
/* Write a schedule as text. Returns what snprintf() returns. */
int schedule_print(uint64_t schedule, char *buf, size_t size);

#endif
