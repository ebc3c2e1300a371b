/* The snapshots of a backup, in its source and in a container that is its destination. */
#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/time_units.h"
#include "mover/backup/backup.h"
#include "client/lib/for_dfs.h"

/* Make this node's mount store the changes that it has delayed, because the snapshot gets only what
 * is stored. */
static int
source_sync(struct backup *b)
{
	int fd = b->src.in_mount ? open(b->src.local, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	int rc = fd >= 0 && fsync(fd) != 0 && errno != EINVAL ? errno : 0;

	if (fd >= 0)
		close(fd);
	return ui_fail_errno(b->ui, rc,
			     "the mount has lost delayed changes below %s; read dfuse's log, "
			     "and run the backup again",
			     b->src.text);
}

int
target_take(struct backup *b)
{
	char date[32];
	struct timespec now;
	struct tm tm;
	int rc = source_sync(b);

	if (rc != 0)
		return rc;
	clock_gettime(CLOCK_REALTIME, &now);
	strftime(date, sizeof(date), "%Y%m%dT%H%M%S", gmtime_r(&now.tv_sec, &tm));
	snprintf(b->state.name, sizeof(b->state.name), SNAPSHOT_PREFIX "%s.%s.%03ldZ", b->state.id,
		 date, now.tv_nsec / (long)MS_NS);
	return side_snapshot_create(b->ui, &b->src, b->state.name, &b->state.target);
}

void
target_drop(struct backup *b)
{
	snapshot_destroy(b->src.t.coh, b->state.target);
	b->state.target = 0;
}

int
refuse_without_base(struct backup *b)
{
	return ui_fail(
	    b->ui, -DER_NONEXIST,
	    "the snapshot of %s on which %s is based is gone, and nothing was changed; %s",
	    b->src.text, b->dst.text,
	    b->copy.action == COPY_CHECKS
		? "`daos filesystem copy --dry-run --verify` checks a backup without it"
		: "--full compares all data instead");
}

int
source_snapshots_find(struct backup *b, bool trims, bool *ret_missing)
{
	const struct backup_state *s = &b->state;
	uint32_t nr = 0, needed_nr = (s->base != 0) + (s->target != 0);
	struct dfs_snapshot *v = NULL;
	int rc = side_snapshots(b->ui, &b->src, &v, &nr);

	for (uint32_t i = 0; i < nr; i++)
		needed_nr -= v[i].epoch == s->base || v[i].epoch == s->target;
	*ret_missing = needed_nr > 0;
	/* If a needed snapshot is missing, none is destroyed. The destination may be an old copy of
	 * itself, and a newer copy may still need them. */
	for (uint32_t i = 0; rc == 0 && trims && !*ret_missing && i < nr; i++)
		if (snapshot_is_of(v[i].name, b->state.id) && v[i].epoch != s->base &&
		    v[i].epoch != s->target)
			rc = side_snapshot_destroy(b->ui, &b->src, v[i].epoch);
	free(v);
	return rc;
}

/* A run in which entries have failed gets a snapshot too. It is marked as partial, and never causes
 * a complete one to be destroyed. */
int
destination_snapshot(struct backup *b)
{
	const bool is_partial = !state_is_complete(&b->state);
	char name[DAOS_SNAPSHOT_MAX_LEN + sizeof(PARTIAL)];
	uint64_t kept_nr[2] = {0}; /* complete and partial ones */
	struct dfs_snapshot *v = NULL;
	daos_epoch_t epoch;
	bool exists = false;
	uint32_t nr = 0;
	int rc;

	if (!fs_is_container(&b->dst.fs) || b->state.base == 0 || b->state.target != 0 ||
	    (is_partial && b->copy.failed_nr == 0))
		return 0;
	snprintf(name, sizeof(name), "%s%s", b->state.name, is_partial ? PARTIAL : "");
	rc = side_snapshots(b->ui, &b->dst, &v, &nr);
	for (uint32_t i = 0; i < nr; i++)
		exists |= strcmp(v[i].name, name) == 0;
	if (rc == 0 && !exists) {
		dc_later_wait(0);
		rc = side_snapshot_create(b->ui, &b->dst, name, &epoch);
		kept_nr[is_partial]++;
	}
	for (uint32_t i = nr; rc == 0 && i-- > 0;)
		if (snapshot_is_of(v[i].name, b->state.id) &&
		    (kept_nr[0] >= b->state.keep_nr ||
		     ++kept_nr[strstr(v[i].name, PARTIAL) != NULL] > b->state.keep_nr))
			rc = side_snapshot_destroy(b->ui, &b->dst, v[i].epoch);
	free(v);
	return rc;
}
