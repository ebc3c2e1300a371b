/* What a command adds to its error when it cannot create a snapshot. */
#ifndef TOOLKIT_TARGET_SNAP_ADVICE_H
#define TOOLKIT_TARGET_SNAP_ADVICE_H

#include <daos_errno.h>

#include "proto/rollback.h"
#include "proto/ms_limits.h"

static inline const char *
snap_advice(int rc)
{
	if (rc == -DER_NOSPACE)
		return " (it has 2,048 snapshots, or as many as its max_snapshot allows; "
		       "destroy one)";
	if (rc == -DER_ROLLING_BACK)
		return " (finish its rollback first)";
	return ms_records_advice(rc == -DER_QUOTA_LIMIT);
}

/* The same when it cannot destroy one. */
static inline const char *
snap_destroy_advice(int rc)
{
	return rc != -DER_NO_PERM
		   ? ""
		   : " (that needs the permission w, and for a snapshot of another user or a "
		     "schedule also d on the container or its pool; ask the owner)";
}

#endif
