/*
 * Write-ahead log: zeroing a large ring during its first lap.
 *
 * A file system commits its journal for the first synchronous write to each reserved block, which
 * doubles the time of a small update. A writer therefore fills such blocks in large steps, shortly
 * before the log reaches them. Recovery does not depend on the zeros.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "store/wal/wal_internal.h"

static int co_fn
zero_if_unwritten(struct dev *dev, uint64_t off, size_t len)
{
	void *zeros = dev_unwritten(dev, off) ? dev_buf_alloc(len) : NULL;
	int rc;

	if (zeros == NULL)
		return 0;
	memset(zeros, 0, len);
	rc = dev_write(dev, off, zeros, len, DEV_WRITE_SYNC);
	free(zeros);
	return rc;
}

void co_fn
wal_zero_ahead(struct wal *wal)
{
	uint64_t from = MAX(MAX(wal->zeroed_lsn, WAL_ZEROED_BYTES), wal->end_lsn), len;
	int rc;

	if (from >= wal->ring_bytes || from > wal->end_lsn + WAL_ZERO_AHEAD || wal->zeroing ||
	    wal->stopping || wal->rc != 0)
		return;
	len = MIN(WAL_ZERO_STEP, wal->ring_bytes - from);
	wal->zeroed_lsn = from;
	wal->zeroing = true;
	rc = zero_if_unwritten(wal->dev, (uint64_t)WAL_SUPER_NR * DEV_BLOCK + from, len);
	wal->zeroing = false;
	wal->zeroed_lsn = from + len;
	if (rc != 0)
		wal_fail(wal, rc);
	co_waitq_wake_all(&wal->work);
}
