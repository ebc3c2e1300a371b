/*
 * dfs_pipeline_*() and dfs_readdir_with_filter().
 *
 * A program that gets ids asks for their sizes next. libdaos is told those of the small files
 * (client/array/listed.h). The pipeline also keeps the inodes of its latest pages, so that
 * dfs_get_size_by_oid() knows where they are and does not search the container.
 */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/array/listed.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/find/filtered.h"
#include "client/dfs/stream/buffered.h"

enum { KEPT_PAGES = 64 };

struct kept {
	dfs_t *dfs;
	uint32_t nr;
	struct dfs_inode *inodes[];
};

struct dfs_pipeline {
	struct entry_filter *filter;
	char pattern[DFS_MAX_NAME + 1];
	bool newer;
	time_t newer_than;
	_Atomic uint32_t kept_nr; /* so far */
	struct kept *_Atomic kept[KEPT_PAGES];
};

/* What one call fills. */
struct listing {
	dfs_t *dfs;
	dfs_obj_t *dir;
	dfs_pipeline_t *dpipe;
	struct dirent *dirs;
	daos_obj_id_t *oids;
	daos_size_t *csizes;
	uint32_t nr;
	struct filtered page;
	/* The regular files of the page. */
	daos_obj_id_t file_oids[FILTERED_MAX];
	uint32_t file_sizes[FILTERED_MAX];
	uint32_t file_nr;
};

static void
kept_free(struct kept *k)
{
	for (uint32_t i = 0; k != NULL && i < k->nr; i++)
		inode_put(k->dfs, k->inodes[i]);
	free(k);
}

int
dfs_pipeline_create(dfs_t *dfs, dfs_predicate_t pred, uint64_t flags, dfs_pipeline_t **ret_dpipe)
{
	struct dfs_cond name = {.op = DFS_COND_LIKE};
	const struct dfs_cond newer = {.op = DFS_COND_GE,
				       .field = DFS_FIELD_STORED_CTIME,
				       .value = pred.dp_newer + (pred.dp_newer < INT64_MAX)};
	const struct dfs_cond both = {.op = DFS_COND_AND, .a = &name, .b = &newer};
	const struct dfs_cond *cond = (flags & DFS_FILTER_NAME) != 0 ? &name : NULL;
	dfs_pipeline_t *dpipe;
	int rc;

	if (ret_dpipe == NULL)
		return EINVAL;
	dpipe = calloc(1, sizeof(*dpipe));
	if (dpipe == NULL)
		return ENOMEM;
	name.pattern = memcpy(dpipe->pattern, pred.dp_name, sizeof(pred.dp_name));
	dpipe->newer = (flags & DFS_FILTER_NEWER) != 0;
	dpipe->newer_than = pred.dp_newer;
	if (dpipe->newer)
		cond = cond != NULL ? &both : &newer;
	rc = entry_filter_create(cond, (flags & DFS_FILTER_INCLUDE_DIRS) == 0, &dpipe->filter);
	if (rc != 0)
		free(dpipe);
	else
		*ret_dpipe = dpipe;
	return rc;
}

int
dfs_pipeline_destroy(dfs_pipeline_t *dpipe)
{
	if (dpipe == NULL)
		return 0;
	for (uint32_t i = 0; i < KEPT_PAGES; i++)
		kept_free(dpipe->kept[i]);
	entry_filter_destroy(dpipe->filter);
	free(dpipe);
	return 0;
}

static void
entry_return(struct listing *l, const char *name, const struct dfs_entry *e)
{
	struct dirent *d = &l->dirs[l->nr];
	struct stat st;

	entry_to_stat(l->dfs, e, NULL, &st);
	memset(d, 0, offsetof(struct dirent, d_name));
	snprintf(d->d_name, sizeof(d->d_name), "%s", name);
	d->d_type = IFTODT(e->mode);
	d->d_ino = st.st_ino;
	if (l->oids != NULL)
		l->oids[l->nr] = entry_array(e);
	if (l->csizes != NULL)
		l->csizes[l->nr] = e->chunk_size;
	l->nr++;
	if (!S_ISREG(e->mode))
		return;
	l->file_oids[l->file_nr] = entry_array(e);
	l->file_sizes[l->file_nr++] = (e->flags & E_SMALL) != 0 ? (uint32_t)e->body_len : 0;
}

/* Return one entry of the page to the caller. The servers cannot test the ctime of a hard link, so
 * that is done here. */
static int
entry_take(struct listing *l, uint32_t i, struct kept *kept)
{
	const struct dfs_entry *e = &l->page.entries[i];
	bool is_link = (e->flags & E_LINK) != 0;

	if (is_link || (l->oids != NULL && (e->flags & E_SMALL) != 0)) {
		int rc =
		    filtered_inode(l->dfs, l->dir->inode, &l->page, i, &kept->inodes[kept->nr]);

		if (rc != 0)
			return rc == ENOENT ? 0 : rc;
		kept->nr++;
	}
	if (!is_link || !l->dpipe->newer || e->ctime.tv_sec > l->dpipe->newer_than)
		entry_return(l, l->page.names[i], e);
	return 0;
}

static int
page_take(struct listing *l)
{
	struct kept *kept = malloc(sizeof(*kept) + l->page.nr * sizeof(struct dfs_inode *));
	int rc = 0;

	if (kept == NULL)
		return ENOMEM;
	kept->dfs = l->dfs;
	kept->nr = l->file_nr = 0;
	for (uint32_t i = 0; rc == 0 && i < l->page.nr; i++)
		rc = entry_take(l, i, kept);
	if (l->oids != NULL && kept->nr > 0)
		kept = atomic_exchange(&l->dpipe->kept[l->dpipe->kept_nr++ % KEPT_PAGES], kept);
	kept_free(kept);
	if (rc != 0 || l->oids == NULL)
		return rc;
	return daos_der2errno(
	    dc_array_listed(l->dfs->coh, l->file_nr, l->file_oids, l->file_sizes));
}

int
dfs_readdir_with_filter(dfs_t *dfs, dfs_obj_t *obj, dfs_pipeline_t *dpipe, daos_anchor_t *anchor,
			uint32_t *nr, struct dirent *dirs, daos_obj_id_t *oids, daos_size_t *csizes,
			uint64_t *nr_scanned)
{
	uint64_t scanned_nr = 0;
	struct listing *l;
	daos_anchor_t at;
	int rc;

	if (dfs == NULL || nr == NULL)
		return EINVAL;
	if (obj == NULL || !S_ISDIR(obj->mode))
		return ENOTDIR;
	if (*nr == 0)
		return 0;
	if (dpipe == NULL || dirs == NULL || anchor == NULL)
		return EINVAL;
	buffered_flush_all(dfs);
	l = malloc(sizeof(*l));
	if (l == NULL)
		return ENOMEM;
	l->dfs = dfs;
	l->dir = obj;
	l->dpipe = dpipe;
	l->dirs = dirs;
	l->oids = oids;
	l->csizes = csizes;
	l->nr = 0;
	at = *anchor;
	rc = may_list(dfs, obj, true);
	while (rc == 0 && l->nr < *nr && !daos_anchor_is_eof(&at)) {
		rc = filtered_read(dfs, obj->inode, dpipe->filter, &at, *nr - l->nr, &l->page);
		scanned_nr += l->page.scanned_nr;
		if (rc == 0)
			rc = page_take(l);
	}
	if (rc == 0) {
		*anchor = at;
		*nr = l->nr;
	}
	if (nr_scanned != NULL)
		*nr_scanned = scanned_nr;
	free(l);
	return rc;
}
