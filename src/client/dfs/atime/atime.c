/*
 * The access time of a file: when an open records one, and how the record and the inode give the
 * time that stat shows. README.md has the rules, and blocks.h the cache of records.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/atime/blocks.h"
#include "client/dfs/core/helper_memory.h"
#include "client/dfs/core/snapshots.h"

/* Can this entry have a record? Only files and symbolic links can, if the container records
 * accesses. */
static bool
has_record(const dfs_t *dfs, const struct dfs_entry *e)
{
	return dfs->atimes_since_ns != 0 && (S_ISREG(e->mode) || S_ISLNK(e->mode));
}

/* Was the record made after the inode's atime was last set? The record's tag shows that, even if
 * the two are too close for clocks to tell. With another tag, the record must be clearly later. */
static bool
record_counts(const struct dfs_entry *e, uint64_t record)
{
	return record != 0 && (record_tag(record) == record_tag(e->atime_set_s) ||
			       atime_record_ns(record) / ATIME_SECOND_NS >
				   (uint64_t)e->atime_set_s + ATIME_SLACK_S);
}

/* Return the later of the inode's time and the record's. */
static struct timespec
time_by(const struct dfs_entry *e, uint64_t record)
{
	struct timespec recorded = time_of_ns(atime_record_ns(record));

	return record_counts(e, record) && time_after(recorded, e->atime) ? recorded : e->atime;
}

static bool
is_a_day_old(struct timespec time)
{
	return time.tv_sec <= (time_t)(dc_clock_ns(true) / ATIME_SECOND_NS) -
				  (time_t)(ATIME_DAY_NS / ATIME_SECOND_NS);
}

void
atime_set(const dfs_t *dfs, struct dfs_entry *e, struct timespec time)
{
	uint32_t now_s = dc_clock_ns(true) / ATIME_SECOND_NS;

	e->atime = time;
	if (has_record(dfs, e))
		e->atime_set_s = max(now_s, e->atime_set_s + 1);
}

struct timespec
atime_known(const dfs_t *dfs, const struct dfs_entry *e)
{
	struct record_copy copy;

	if (dfs->atimes == NULL || !has_record(dfs, e))
		return e->atime;
	copy = record_known(dfs, e->oid);
	return copy.unreadable ? time_of_ns(dc_clock_ns(true)) : time_by(e, copy.record);
}

uint64_t
atime_lasts_ms(const dfs_t *dfs, const struct dfs_entry *e)
{
	struct record_copy copy;

	if (!has_record(dfs, e) || !is_a_day_old(e->atime))
		return ATIME_SLACK_S * 1000ULL;
	copy = record_known(dfs, e->oid);
	if (!is_a_day_old(time_by(e, copy.record)))
		return ATIME_SLACK_S * 1000ULL;
	return copy.is_recent ? SHARED_LEASE_MS : 0;
}

void
atime_refresh(dfs_t *dfs, const struct dfs_entry *e)
{
	struct record_copy copy;

	if (!has_record(dfs, e) || !is_a_day_old(e->atime))
		return;
	copy = record_known(dfs, e->oid);
	if (!copy.is_recent && is_a_day_old(time_by(e, copy.record)))
		(void)record_read(dfs, e->oid, &copy.record); /* the copy is unreadable then */
}

int
atime_read(dfs_t *dfs, const struct dfs_entry *e, uint64_t since_ns, struct timespec *ret_time)
{
	struct record_copy copy = record_known(dfs, e->oid);
	int rc = 0;

	if (has_record(dfs, e) && (copy.read_ns <= since_ns || copy.unreadable))
		rc = record_read(dfs, e->oid, &copy.record);
	*ret_time = time_by(e, copy.record);
	return rc;
}

/* Record an access by the rule of relatime, but at most once a day. */
static void
access_record(dfs_t *dfs, const struct dfs_entry *e)
{
	uint64_t record = record_known(dfs, e->oid).record;
	bool is_old = is_a_day_old(time_by(e, record));

	if (is_old || (!record_counts(e, record) &&
		       !(time_after(e->atime, e->mtime) && time_after(e->atime, e->ctime))))
		record_change(dfs, e->oid, record_of_now(e->atime_set_s), is_old);
}

void
atime_note(dfs_t *dfs, const struct dfs_entry *e, int flags)
{
	if (has_record(dfs, e) && dfs->epoch == 0 && (flags & O_ACCMODE) != O_WRONLY &&
	    (flags & (O_PATH | O_NOATIME)) == 0)
		access_record(dfs, e);
	if (!dfs->serves)
		records_store_if_due(dfs);
}

void
atime_remove(dfs_t *dfs, daos_obj_id_t oid)
{
	/* Another mount may have stored a record. */
	if (dfs->atimes_since_ns == 0 || daos_obj_id2type(oid) == DAOS_OT_MULTI_HASHED)
		return;
	record_change(dfs, oid, 0, false);
	if (!dfs->serves)
		records_store_if_due(dfs);
}

void
dfs_atime_remove(dfs_obj_t *obj)
{
	atime_remove(obj->dfs, obj->oid);
}

/* --- since when the records are complete --- */

static const char *const gap_attr[] = {ATIME_GAP_ATTR};

enum { GAP_TEXT_BYTES = 24 };

void
atimes_gap_store(dfs_t *dfs)
{
	char text[GAP_TEXT_BYTES];
	size_t len = snprintf(text, sizeof(text), "%" PRIu64, dc_clock_ns(true));
	int rc = daos_cont_set_attr(dfs->coh, 1, gap_attr, (const void *[]){text}, &len, NULL);

	if (rc != 0)
		D_ERROR("the pool is too full for access times, so a purge may remove files that "
			"were read: %s\n",
			d_errstr(rc));
}

static int
gap_read(dfs_t *dfs, uint64_t *ret_ns)
{
	char text[GAP_TEXT_BYTES] = "";
	size_t len = sizeof(text) - 1;
	int rc = daos_cont_get_attr(dfs->coh, 1, gap_attr, (void *[]){text}, &len, NULL);

	*ret_ns = strtoull(text, NULL, 10);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

/* The records are complete only since the last rollback, which has discarded those after its
 * snapshot, and since the last time that one found no space. */
int
dfs_atimes_since(dfs_t *dfs, uint64_t *ret_ns)
{
	uint64_t rollback_ns = 0, gap_ns = 0;
	int rc = dfs_rollback_time(dfs, &rollback_ns);

	if (rc == 0)
		rc = gap_read(dfs, &gap_ns);
	gap_ns = max(gap_ns, rollback_ns);
	*ret_ns = dfs->atimes_since_ns != 0 ? max(dfs->atimes_since_ns, gap_ns) : UINT64_MAX;
	return rc;
}
