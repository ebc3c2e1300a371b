/*
 * The checker's part in the reset of lost groups, which makes them usable again without their data.
 * README.md has the protocol.
 */
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/check/checker.h"
#include "client/dfs/check/extension.h"
#include "client/dfs/core/superblock.h"

enum { POLL_MS = 1000 };

static int
reset_errno(int der)
{
	if (der == -DER_UNREACH || der == -DER_BUSY || der == -DER_RF)
		return EHOSTDOWN;
	return daos_der2errno(der);
}

int
losses_renew(struct walk *w)
{
	const uint32_t loss_ver = w->losses.loss_ver;
	int rc = daos_der2errno(dc_losses_query(w->coh, &w->losses));

	return rc == 0 && w->losses.loss_ver != loss_ver ? EHOSTDOWN : rc;
}

int
damage_confirm(const struct walk *w)
{
	struct dc_losses now;
	int rc = daos_der2errno(dc_losses_query(w->coh, &now));

	if (rc != 0)
		return rc;
	return dc_errors_were_final(&w->losses, &now) ? 0 : EHOSTDOWN;
}

int
reset_await(const struct walk *w)
{
	for (bool told = false;; told = true) {
		struct dc_losses now;
		int rc = dc_losses_query(w->coh, &now);

		if (rc != 0 || now.reset_rc != -DER_BUSY)
			return reset_errno(rc != 0 ? rc : now.reset_rc);
		if (!told)
			walk_print(w,
				   "Waiting for the pool's rebuild, which `daos pool query` shows");
		rc = dc_sleep(POLL_MS * MS_NS);
		if (rc != 0)
			return daos_der2errno(rc);
	}
}

static int
reset_call(const struct walk *w, uint32_t scopes)
{
	int rc;

	while ((rc = dc_losses_reset(w->coh, scopes, w->losses.loss_ver)) == -DER_BUSY)
		if ((rc = reset_await(w)) != 0)
			return rc;
	return reset_errno(rc);
}

/* Repair what an object's groups say about each other. The first group of a wide object has the set
 * of the groups that a listing visits, and that set may be lost. */
static int
object_repair(const struct walk *w, daos_obj_id_t oid)
{
	const bool may_hide_chunks =
	    w->losses.older_to != 0 && daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE;
	dfs_t *dfs = w->dfs;
	daos_handle_t oh;
	int rc;

	if (oid_is_dir_header(oid))
		return dir_group_nr(oid) == 1 ? dir_extension_repair(dfs, dir_of_header(oid)) : 0;
	if ((reset_scope_of(oid) >= RESET_DATA && !may_hide_chunks) || dir_group_nr(oid) == 1)
		return 0;
	rc = object_open(dfs, oid, &oh);
	if (rc != 0)
		return rc;
	rc = daos_der2errno(dc_obj_groups_use_all(oh));
	daos_obj_close(oh, NULL);
	return rc == 0 && usage_is_directory(oid) ? dir_base_repair(dfs, oid) : rc;
}

/* A corrupt object is left to the walk, which reports it. */
int
objects_repair(struct walk *w, bool after_reset)
{
	int rc = objects_list(w);

	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		step_tell(w, "repairing", i, w->object_nr);
		if (program_ranges_have(w->program_ranges, w->objects[i].oid))
			continue;
		rc = object_repair(w, w->objects[i].oid);
		if (rc == 0 && after_reset)
			rc = torn_entries_remove(w, w->objects[i].oid);
		if (rc == EIO)
			rc = damage_confirm(w);
	}
	return rc;
}

/* Tell the service which damaged objects belong to programs, so that the reset leaves them out. The
 * service knows only the ids that programs have allocated under this release. */
static int
programs_exempt(const struct walk *w)
{
	struct loss_list page = {.v = calloc(LOSS_HASHES_PAGE, sizeof(*page.v))};
	int rc = page.v != NULL ? 0 : -DER_NOMEM;

	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		const struct object *obj = &w->objects[i];

		if (obj->stays_lost && !obj->named &&
		    !program_ranges_have(w->program_ranges, obj->oid))
			page.v[page.nr++] = loss_hash(obj->oid, 0);
		if (page.nr == LOSS_HASHES_PAGE || (page.nr > 0 && i + 1 == w->object_nr)) {
			rc = dc_losses_exempt(w->coh, page);
			page.nr = 0;
		}
	}
	free(page.v);
	if (rc == -DER_OVERFLOW)
		walk_print(w, "Too many objects of programs are damaged: delete them first");
	return reset_errno(rc);
}

int
groups_reset(struct walk *w, uint32_t scopes)
{
	const bool repairs = w->dfs->under_repair || is_pending(w, RESET_METADATA);
	int rc = programs_exempt(w);

	if (rc == 0 && repairs)
		rc = dfs_sb_repair_mark(w->dfs, true);
	/* A wide superblock can be read without its first group, but not written. */
	if (rc == EIO && (rc = reset_call(w, 1 << RESET_SUPERBLOCK)) == 0)
		rc = dfs_sb_repair_mark(w->dfs, true);
	if (rc == 0)
		rc = reset_call(w, scopes);
	if (rc != 0)
		return rc;
	w->losses.pending &= ~scopes;
	if (repairs && (rc = objects_repair(w, true)) == 0)
		rc = dfs_sb_repair_mark(w->dfs, false);
	return rc;
}
