/* See path_cache.h. */
#include "client/dfs/mount/path_cache.h"

#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/attr/permit.h"
#include "client/dfs/names/names.h"
#include "client/lib/for_dfs.h"

/* --- the host of the delegations --- */

struct background {
	void (*fn)(void *arg);
	void *arg;
};

static int
background_run(void *arg)
{
	const struct background job = *(struct background *)arg;

	free(arg);
	job.fn(job.arg);
	return 0;
}

static int
background_start(void *, void (*fn)(void *arg), void *arg)
{
	struct background *job = malloc(sizeof(*job));
	int rc;

	if (job == nullptr)
		return ENOMEM;
	*job = (struct background){fn, arg};
	rc = dc_job_spawn(background_run, job, nullptr);
	if (rc != 0)
		free(job);
	return daos_der2errno(rc);
}

static void
background_sleep(void *, uint64_t ns)
{
	(void)dc_sleep(ns);
}

/* The jobs end with the mount, and not before. */
static bool
background_is_ending(void *)
{
	return false;
}

int
dfs_path_cache_mount(daos_handle_t poh, daos_handle_t coh, dfs_t **ret_cache)
{
	static const struct dfs_host host = {
	    .start = background_start, .sleep = background_sleep, .ending = background_is_ending};
	dfs_t *cache;
	int rc = dfs_mount_as_made(poh, coh, O_RDONLY, &cache);

	if (rc != 0)
		return rc;
	rc = dfs_rights_begin(cache, &host, nullptr, false);
	if (rc == 0)
		*ret_cache = cache;
	else
		dfs_umount(cache);
	return rc;
}

/* --- lookups --- */

static int
cached_entry_read(dfs_t *cache, daos_obj_id_t dir_id, const char *name, struct dfs_entry *ret_e)
{
	struct dfs_inode *dir;
	int rc = inode_get(cache, dir_id, S_IFDIR, &dir);

	if (rc != 0)
		return rc;
	rc = subdir_entry_read(slot_in(dir, name), ret_e);
	inode_put(cache, dir);
	return rc;
}

int
dfs_path_cache_lookup(dfs_t *cache, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_obj,
		      mode_t *ret_mode)
{
	struct sighting seen = {
	    .at = AT_NAME, .dir = parent->inode, .name = name, .began_ns = mono_ns()};
	dfs_t *dfs = parent->dfs;
	struct dfs_inode *inode;
	struct dfs_entry e;
	int rc = S_ISDIR(parent->mode) ? name_check(name, nullptr) : ENOTDIR;

	if (rc == 0)
		rc = may_access(dfs, parent->inode, X_OK);
	if (rc != 0)
		return rc;
	rc = cached_entry_read(cache, parent->oid, name, &e);
	if (rc == ENOENT)
		return rc;
	/* The program's own mount follows a hard link, and reports its own errors. */
	if (rc != 0 || !S_ISDIR(e.mode))
		return dfs_lookup_rel(dfs, parent, name, O_PATH | O_NOFOLLOW, ret_obj, ret_mode,
				      nullptr);
	rc = inode_of_entry(dfs, &e, &seen, nullptr, &inode);
	if (rc != 0)
		return rc;
	*ret_mode = e.mode;
	return obj_new(dfs, inode, O_PATH | O_NOFOLLOW, ret_obj);
}
