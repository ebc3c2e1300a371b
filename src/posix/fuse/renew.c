/*
 * Renewing the open delegations of files, and reporting that to the management service. A target
 * that has lost its table frees no file until every mount with open files has reported a renewal of
 * all of them (server/object/delegation/README.md).
 */
#include "posix/fuse/renew.h"

#include <stdlib.h>
#include <sys/param.h>

#include "client/dfs/inode/keep.h"
#include "client/lib/opens.h"
#include "posix/fuse/atime.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	AT_ONCE = 16,
	LONG_OPEN_S = 3600,
	RETRY_MS = 10000, /* after a report has failed, no open waits for another */
};

struct renewal {
	struct renewal *next;
	dfs_obj_t *obj;
	struct volume *vol;
	bool tried;
};

struct renewals {
	struct renewal *first, *next;
	size_t handle_nr;
};

/* --- reports --- */

/* The caller has set sending. */
static void
report_send(struct volume *vol, enum opens_report report)
{
	struct opens *o = &vol->opens;
	int rc = dc_opens_report(vol->coh, report, &o->ticket);

	o->reported_ns = dfuse_now_ns();
	o->reports |= rc == 0;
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
				report_send(vol, o->has_files ? OPENS_SOME : OPENS_FIRST);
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
	if (!o->has_files && o->idle)
		;
	else if (!o->has_files && use_ends(o, round_ns))
		report_send(vol, OPENS_NONE);
	else if (o->ticket != 0 && age_ms >= DFS_USE_RENEW_MS && o->renewed_ns > o->reported_ns)
		report_send(vol, OPENS_RENEWED);
	else if (o->ticket == 0 || age_ms > 3 * DFS_USE_RENEW_MS) /* its pool map may be old */
		report_send(vol, OPENS_SOME);
	sending_end(o);
	return !o->idle && !dc_cont_evicted(vol->coh);
}

/* --- renewals --- */

/* A target that is away must not hold up the files of the others. */
static int
impatient_worker(void *arg, uint32_t worker)
{
	struct renewals *all = arg;
	struct renewal *r;

	while ((r = all->next) != NULL) {
		struct opens *o = &r->vol->opens;
		uint64_t renewed_ns = 0;

		all->next = r->next;
		r->tried = r->vol->d->leaving < LEAVING_PAUSED && o->reports;
		if (r->tried)
			renewed_ns = dfs_obj_keep(r->obj);
		o->renewed_ns = MIN(o->renewed_ns, renewed_ns);
	}
	return 0;
}

/* Without reports nothing else would fetch a new pool map, so those renewals wait. */
static int
patient_worker(void *arg, uint32_t worker)
{
	struct renewals *all = arg;
	struct renewal *r;

	while ((r = all->first) != NULL) {
		all->first = r->next;
		if (!r->tried && r->vol->d->leaving < LEAVING_PAUSED)
			dfs_obj_renew(r->obj, NULL);
		access_note(r->vol, r->obj, r->obj->flags);
		dfs_release(r->obj);
		volume_put(r->vol);
		free(r);
	}
	return 0;
}

static void
renewal_add(struct handle *h, void *arg)
{
	struct renewal *r = malloc(sizeof(*r));
	struct volume *vol = h->node->vol;
	struct renewals *all = arg;
	/* A file that stays open for days is still in use. */
	int flags = dfuse_now_ns() - h->opened_ns > LONG_OPEN_S * SECOND_NS
			? h->flags & (O_ACCMODE | O_NOATIME)
			: O_NOATIME;

	all->handle_nr++;
	vol->opens.has_files = true;
	vol->opens.used_ns = dfuse_now_ns();
	if (r == NULL || dfs_dup(vol->dfs, h->obj, flags, &r->obj) != 0) {
		vol->opens.renewed_ns = 0;
		free(r);
		return;
	}
	r->vol = vol;
	r->tried = false;
	r->vol->refs++;
	r->next = all->first;
	all->first = r;
	handle_save_locked(h); /* the last renewal has changed its grants */
}

bool
renew_all(struct dfuse *d)
{
	const uint64_t round_ns = dfuse_now_ns();
	struct renewals all = {0};
	struct volume *vol;
	bool more;

	for (ino_t bits = 0; (vol = volume_from(d, bits)) != NULL; volume_put(vol)) {
		vol->opens.has_files = false;
		vol->opens.renewed_ns = round_ns;
		bits = vol->ino_bits + 1;
	}
	handles_visit(d, renewal_add, &all);
	all.next = all.first;
	dc_impatient(true);
	if (dc_together(all.handle_nr < AT_ONCE ? 1 : AT_ONCE, impatient_worker, &all) != 0)
		impatient_worker(&all, 0);
	dc_impatient(false);
	if (dc_together(all.handle_nr < AT_ONCE ? 1 : AT_ONCE, patient_worker, &all) != 0)
		patient_worker(&all, 0);
	more = all.handle_nr > 0;
	for (ino_t bits = 0; (vol = volume_from(d, bits)) != NULL; volume_put(vol)) {
		more |= report_if_due(vol, round_ns);
		bits = vol->ino_bits + 1;
	}
	return more;
}
