/*
 * Renewing the open delegations of files, and reporting that to the management service. A target
 * that has lost its table frees no file until every mount with open files has reported a renewal of
 * all of them (server/object/delegation/README.md).
 */
#include "posix/fuse/renew.h"

#include <sys/param.h>

#include "base/time_units.h"
#include "client/dfs/inode/keep.h"
#include "client/lib/opens.h"
#include "posix/fuse/atime.h"
#include "posix/fuse/handle.h"
#include "posix/fuse/serve/serve.h"

enum {
	LONG_OPEN_S = HOUR_S,
	RETRY_MS = 10000, /* after a report has failed, no open waits for another */
};

/* --- reports --- */

/* The caller has set sending. */
static void
report_send(struct volume *vol, enum opens_report report)
{
	struct opens *o = &vol->opens;
	int rc = dc_opens_report(vol->coh, report, &o->ticket);

	o->reported_ns = dfuse_now_ns();
	o->retry_ns = rc == 0 ? 0 : o->reported_ns + RETRY_MS * MS_NS;
	o->counted = o->ticket != 0;
	o->idle = rc == 0 && o->ticket == 0;
}

static void
sending_end(struct opens *o)
{
	o->sending = false;
	job_wake(&o->sending);
}

void
renewals_begin(struct volume *vol)
{
	struct opens *o = &vol->opens;

	o->used_ns = dfuse_now_ns();
	while (!o->counted && vol->dfs->epoch == 0 && dfuse_now_ns() >= o->retry_ns) {
		if (!atomic_exchange(&o->sending, true)) {
			if (!o->counted)
				report_send(vol, o->handle_nr > 0 ? OPENS_SOME : OPENS_FIRST);
			sending_end(o);
			return;
		}
		if (job_await(&o->sending) != 0)
			return;
	}
}

/* renewals_begin() stores used_ns before it reads counted, and this does the opposite. */
static bool
use_ends(struct opens *o, uint64_t now_ns)
{
	bool was_counted = atomic_exchange(&o->counted, false);

	if (o->used_ns + DFS_USE_RENEW_MS * MS_NS < now_ns)
		return true;
	o->counted = was_counted;
	return false;
}

/* Returns whether a further report will be needed. */
static bool
report_if_due(struct volume *vol, uint64_t round_ns)
{
	struct opens *o = &vol->opens;
	const uint64_t age_ms = (dfuse_now_ns() - o->reported_ns) / MS_NS;

	if (o->used_ns == 0 || vol->dfs->epoch != 0 || vol->d->leaving >= LEAVING_PAUSED ||
	    atomic_exchange(&o->sending, true))
		return o->sending;
	if (o->handle_nr == 0 && o->idle)
		;
	else if (o->handle_nr == 0 && use_ends(o, round_ns))
		report_send(vol, OPENS_NONE);
	else if (o->ticket != 0 && age_ms >= DFS_USE_RENEW_MS && o->renewed_ns > o->reported_ns)
		report_send(vol, OPENS_RENEWED);
	else if (o->ticket == 0 || age_ms > 3 * DFS_USE_RENEW_MS) /* its pool map may be old */
		report_send(vol, OPENS_SOME);
	sending_end(o);
	return !o->idle && !dc_cont_evicted(vol->coh);
}

/* --- renewals --- */

/* A file that stays open for days is still in use. */
static void
long_open_note(struct handle *h, void *now_ns)
{
	if (h->opened_ns + LONG_OPEN_S * SECOND_NS < *(const uint64_t *)now_ns)
		access_note(h->node->vol, h->obj, h->flags & (O_ACCMODE | O_NOATIME));
}

bool
renew_all(struct dfuse *d)
{
	uint64_t round_ns = dfuse_now_ns();
	bool more = false;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		const uint64_t renewed_ns =
		    d->leaving < LEAVING_PAUSED ? dfs_opens_renew(vol->dfs) : 0;
		struct opens *o = &vol->opens;

		o->renewed_ns = MIN(renewed_ns, round_ns);
		if (o->handle_nr > 0) {
			o->used_ns = dfuse_now_ns();
			more = true;
		}
		more |= report_if_due(vol, round_ns);
	}
	if (round_ns - d->accesses_ns > LONG_OPEN_S * SECOND_NS) {
		d->accesses_ns = round_ns;
		handles_visit(d, long_open_note, &round_ns);
	}
	return more;
}
