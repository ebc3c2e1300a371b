/*
 * A successor turns the records into volumes, nodes, open files and locks. It may die at any point,
 * so it changes a record only in ways that the next one can start from.
 */
#include <stdio.h>
#include <string.h>

#include "client/cont/adopt.h"
#include "client/core/hold_watch.h"
#include "posix/fuse/loss.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/originals.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/session.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

static struct volume *
volume_at(uint32_t off)
{
	const struct record *r = record_at(off);

	return r->kind == RECORD_VOLUME ? r->local : NULL;
}

/* The files of a container or snapshot that cannot be opened any more give ESTALE. */
static void
volumes_resume(struct dfuse *d)
{
	struct saved_volume *s = NULL;

	d->home->saved->head.local = d->home;
	d->home->refs++;
	while ((s = record_next(s, RECORD_VOLUME)) != NULL)
		if (s->base == 0 && s->head.local == NULL)
			s->head.local = volume_resume(d, s);
	while ((s = record_next(s, RECORD_VOLUME)) != NULL)
		if (s->base != 0 && volume_at(s->base) != NULL)
			s->head.local = snapdir_resume(volume_at(s->base), s);
}

static void
volumes_adopt(struct dfuse *d)
{
	list_for_each_entry (vol, struct volume, link, &d->volumes)
		if (vol->inherited)
			dc_cont_adopt(vol->coh, vol != d->home || d->conf.read_handles == NULL,
				      state_get()->clean ? vol->saved->lock_session : 0);
}

/* No keeper may be left that would return to the earlier release. After a failure, `dmg pool
 * upgrade` names this mount. */
static void
release_tell(struct dfuse *d)
{
	if (d->conf.read_handles != NULL || d->conf.dump_handles != NULL)
		return;
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		if (vol->inherited)
			(void)dc_cont_release_tell(vol->coh);
}

/* Each node gets one reference more than the kernel has. */
static int
nodes_resume(void)
{
	for (struct saved_node *s = NULL; (s = record_next(s, RECORD_NODE)) != NULL;) {
		struct volume *vol = volume_at(s->volume);
		int rc = vol != NULL ? node_resume(vol, s) : ESTALE;

		if (rc == ENOMEM)
			return rc;
		if (rc != 0)
			record_free(s);
	}
	return 0;
}

/* No change of an unanswered request may arrive after this process has begun to serve. */
static void
requests_fence(struct dfuse *d)
{
	uint64_t last = 0;
	int rc = 0;

	for (struct saved_request *s = NULL; (s = record_next(s, RECORD_REQUEST)) != NULL;) {
		struct dc_receipt *receipt = &s->intent.receipt;
		struct node *n = receipt->session != 0 ? node_of(d, s->request.in.nodeid) : NULL;

		if (n == NULL)
			continue;
		if (receipt->session != last)
			rc = dc_session_fence(n->vol->coh, receipt->session, true);
		last = receipt->session;
		if (rc != 0)
			receipt->unfenced = true;
		receipt->session = 0;
	}
}

static bool
has_lost_changes(const struct saved_node *s)
{
	return s->unstored_round == state_get()->unstored >> 32;
}

static void
handle_judge(struct saved_handle *s, const struct node *n)
{
	if ((s->flags & O_ACCMODE) == O_RDONLY || !has_lost_changes(n->saved) ||
	    s->loss == LOST_WRITES)
		return;
	s->err = EIO;
	s->loss = LOST_WRITES;
}

static int
handles_resume(struct dfuse *d)
{
	for (struct saved_handle *s = NULL; (s = record_next(s, RECORD_HANDLE)) != NULL;) {
		struct node *n = node_of(d, s->node_id);

		if (n == NULL) {
			record_free(s);
			continue;
		}
		if (snapdir_is(n)) {
			s->head.local = snap_listing_create(n);
		} else if (S_ISDIR(n->mode)) {
			s->head.local = listing_create(n);
		} else {
			handle_judge(s, n);
			s->head.local = handle_resume(n, s);
		}
		if (s->head.local == NULL)
			return ENOMEM;
	}
	return 0;
}

/* A file that only a read delegation has kept open has no open delegation yet. */
static void
unprotected_renew(struct handle *h)
{
	struct dfs_open_grants grants = dfs_obj_grants(h->obj);

	if (grants.at_entry.grant == 0 && grants.at_home.grant == 0)
		dfs_obj_renew(h->obj);
}

static int
locks_resume(void)
{
	struct saved_lock *s = NULL;
	int rc = 0;

	while (rc == 0 && (s = record_next(s, RECORD_LOCK)) != NULL)
		rc = lock_resume(fh_object(s->fh), s);
	if (rc == 0)
		state_get()->clean = false;
	return rc;
}

/* Put the path that the records give at the end of buf. */
static const char *
path_of(const struct node *n, char buf[PATH_MAX])
{
	char *path = buf + PATH_MAX - 1;

	*path = '\0';
	while (n != NULL && n->saved != NULL && n->saved->name[0] != '\0' &&
	       !same_oid(n->saved->oid, n->vol->dfs->root_oid) &&
	       strlen(n->saved->name) < (size_t)(path - buf)) {
		path -= strlen(n->saved->name) + 1;
		mempcpy(mempcpy(path, "/", 1), n->saved->name, strlen(n->saved->name));
		n = node_of(n->vol->d, il_ino(n->saved->dir) ^ n->vol->id_bits);
	}
	return *path != '\0' ? path : "/";
}

/* A removed or renamed file shows as its directory. */
static void
node_lose(struct node *n, bool tells)
{
	char buf[PATH_MAX], text[PATH_MAX + 128];
	const char *path = path_of(n, buf);

	n->saved->lost = true;
	notify_pages(n, NULL);
	if (n->vol->cache.delays_all)
		loss_add(n->vol, path);
	snprintf(text, sizeof(text), "a delayed change of '%s' may be lost: dfuse died", path);
	if (tells)
		user_tell(n->vol->d, text);
}

/* Returns how many nodes have lost delayed changes. */
static uint32_t
losses_resume(struct dfuse *d)
{
	struct state *state = state_get();
	uint32_t nr = 0;

	refusals_resume(d);
	for (struct saved_node *s = NULL; (s = record_next(s, RECORD_NODE)) != NULL;)
		if (has_lost_changes(s))
			node_lose(s->head.local, nr++ < LOST_PATH_NR);
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		if (vol->saved != NULL && vol->saved->unstored_round == state->unstored >> 32 &&
		    !vol->refusal.is_on) {
			loss_add(vol, "/");
			nr++;
		}
		if (vol->refusal.is_on)
			loss_announce(vol);
	}
	d->loss_nr = state->loss_nr += nr > 0;
	unstored_count(-(int)(uint32_t)state->unstored);
	return nr;
}

static void
references_drop(void)
{
	struct record *r = NULL;

	while ((r = record_next(r, RECORD_NODE)) != NULL) {
		INVARIANT(&((struct node *)r->local)->saved->head == r);
		node_forget(r->local, 1);
	}
	while ((r = record_next(r, RECORD_VOLUME)) != NULL) {
		if (r->local != NULL)
			volume_put(r->local);
		else
			record_free(r);
	}
}

static void
crash_tell(struct dfuse *d, uint32_t changed_nr)
{
	char text[REASON_BYTES];

	snprintf(
	    text, sizeof(text),
	    "dfuse died, and a new one has taken over. Files and directories that may have lost "
	    "delayed changes: %u. Descriptors that give EIO until they are closed: %u",
	    changed_nr, d->lost_nr);
	user_tell(d, text);
}

int
mount_resume(struct dfuse *d)
{
	bool clean = state_get()->clean;
	uint32_t changed_nr;
	int rc;

	volumes_resume(d);
	volumes_adopt(d);
	if (dc_holds_missed()) /* the predecessor's holds are about to end */
		successor_fail(d, "the agent has not answered");
	rc = nodes_resume();
	if (rc != 0)
		return rc;
	sessions_resume(d);
	rc = handles_resume(d);
	if (rc == 0)
		rc = locks_resume();
	if (rc != 0)
		return rc;
	if (clean)
		handles_each(d, unprotected_renew);
	else
		requests_fence(d);
	changed_nr = losses_resume(d);
	references_drop();
	d->resuming = false;
	bypass_resumed(d);
	keeper_appoint(d->keeper);
	supervisor_tell(NEWS_SERVING);
	state_get()->version = STATE_VERSION;
	if (clean)
		release_tell(d);
	replace_answer();
	state_get()->failure_nr = 0;
	originals_resume();
	pages_resume(d);
	journal_resume();
	tend_soon(d, true);
	if (!clean)
		crash_tell(d, changed_nr);
	return 0;
}

/* --- the first request of a node --- */

static int
node_load(struct dfuse *d, fuse_ino_t id)
{
	struct node *n = node_of(d, id);
	int rc;

	if (n == NULL || !n->unread)
		return n == NULL ? ESTALE : 0;
	rc = dfs_obj_load(n->obj);
	if (rc != 0 && rc != ENOENT)
		return rc == ERESTART ? ESTALE : rc;
	n->unread = false;
	return 0;
}

int
resumed_admit(struct dfuse *d, const struct fuse_in_header *in)
{
	const uint64_t *first = (const uint64_t *)(in + 1);
	int rc = node_load(d, in->nodeid);

	switch (in->opcode) {
	case FUSE_RELEASE:
	case FUSE_RELEASEDIR:
		return fh_record(*first) != NULL ? 0 : REPEAT_DONE;
	case FUSE_RENAME:
	case FUSE_RENAME2:
	case FUSE_LINK:
		return rc == 0 ? node_load(d, *first) : rc;
	default:
		return rc;
	}
}
