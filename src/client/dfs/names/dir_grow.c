/*
 * Widening a directory when its targets advise that. It then gets a second object, which spreads
 * its new names over more targets (../widen/README.md).
 */
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/core/superblock.h"
#include "client/dfs/names/names.h"
#include "client/dfs/widen/extension.h"
#include "client/dfs/widen/layout.h"
#include "client/lib/placement.h"

/* One in so many delayed names is followed by a request for the targets' advice. */
enum { PROBE_EVERY = 128 };

static bool
is_dir_class(daos_oclass_id_t cid)
{
	return cid != OC_UNKNOWN && !class_is_ec(cid);
}

/* Earlier releases did not record that a user has named a class, so the class is compared too. */
bool
dfs_dir_class_is_usual(dfs_t *dfs)
{
	daos_oclass_id_t usual;
	struct sb sb;

	if (is_dir_class(dfs->attr.da_oclass_id) || strcasestr(dfs->attr.da_hints, "dir") != NULL)
		return false;
	return class_resolve(dfs->coh, true, OC_UNKNOWN, "", &usual) == 0 &&
	       usual == dfs->attr.da_dir_oclass_id && dfs_sb_read(dfs->super_oh, &sb) == 0 &&
	       !sb.dir_class_named;
}

bool
dfs_dirs_stay_narrow(const dfs_t *dfs)
{
	return hints_want_narrow_dirs(dfs->attr.da_hints);
}

static bool
may_widen(struct dfs_inode *dir)
{
	const struct dfs_entry e = inode_entry(dir);

	if ((e.flags & E_STAMPED) == 0)
		return false;
	if (dc_cont_placement(dir->dfs->coh).widens_named)
		return !dfs_dirs_stay_narrow(dir->dfs);
	return (e.flags & E_NAMED_CLASS) == 0 && !is_dir_class(e.oclass) &&
	       daos_obj_id2class(dir->oid) == dir->dfs->attr.da_dir_oclass_id &&
	       dfs_dir_class_is_usual(dir->dfs);
}

struct job {
	daos_handle_t coh;
	daos_obj_id_t dir;
	uint32_t name_nr;
};

static int
widen_job(void *arg)
{
	struct job *job = arg;

	dir_widen(job->coh, job->dir, job->name_nr);
	free(job);
	return 0;
}

/* Widen the directory: in the background for a mount with delegations, and otherwise at once. The
 * mount has to answer the recall, for which its caller may hold a lock of the kernel. Any other
 * program may not call the library again for hours. */
static void
widen_start(struct dfs_inode *dir, uint32_t name_nr)
{
	struct job *job = malloc(sizeof(*job));

	if (job == NULL)
		return;
	*job = (struct job){.coh = dir->dfs->coh, .dir = dir->oid, .name_nr = name_nr};
	if (dir->dfs->delegs != NULL)
		later_run(widen_job, job);
	else
		widen_job(job);
}

void
dir_grown(struct dfs_inode *dir)
{
	dfs_t *dfs = dir->dfs;

	/* A delayed change has no reply that could bring the advice, so a request is sent for it
	 * now and then. */
	if (delegs_delays(dfs) && ++dir->grown_nr % PROBE_EVERY == 0 &&
	    delegs_is_delayed(dfs, dir->oid))
		(void)entry_fetch(slot_in(dir, DIR_PROBE_NAME), DAOS_TX_NONE, NULL,
				  &(struct dfs_entry){0});
	if (dir_is_widened(dir) || dir_group_nr(dir->oid) != 1)
		return;
	if (dfs->widen_names != 0) {
		if (dc_random() % (dfs->widen_names / 8 + 1) == 0)
			widen_start(dir, dfs->widen_names);
	} else if (atomic_exchange(&dir->should_widen, false) && may_widen(dir)) {
		widen_start(dir, DIR_WIDEN_NAMES / 2);
	}
}
