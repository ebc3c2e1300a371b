/*
 * The limits on the number of pools and on the size of the management service's records
 * (server/mgmt/leader/record_limit.c).
 */
#ifndef PROTO_MS_LIMITS_H
#define PROTO_MS_LIMITS_H

enum {
	MS_POOL_MAX = 16384,      /* their list fits into one reply */
	MS_RECORDS_MAX_MIB = 256, /* beyond it the service answers -DER_QUOTA_LIMIT */
};

#define MS_RECORDS_FULL_TEXT                                                                       \
	"the owner, the pool or the system has used its share of the 256 MiB for records of "      \
	"containers, snapshots and attributes; destroy some, or shorten a snap_schedule"

/* Return the advice for the error message of a command that adds a record, or "". */
static inline const char *
ms_records_advice(bool full)
{
	return full ? " (" MS_RECORDS_FULL_TEXT ")" : "";
}

#endif
