/* Listing directories: names, names with attributes, parts that can be listed in parallel. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/ids/oid_range.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/found.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"

enum {
	INODES_AT_ONCE = 32,
};

static int
dir_check(dfs_t *dfs, const dfs_obj_t *obj)
{
	if (dfs == NULL || obj == NULL)
		return EINVAL;
	return S_ISDIR(obj->mode) ? 0 : ENOTDIR;
}

/* Some names: called for each with its place in the listing; stops after nr. */
struct page {
	daos_key_desc_t *kds;
	char *buf;
	size_t size;
	uint32_t nr;
};

static int
page_read(dfs_obj_t *obj, daos_anchor_t *anchor, struct page *p, uint32_t max)
{
	int rc = delegs_settle(obj->dfs, obj->oid);

	p->nr = 0;
	if (rc != 0)
		return rc;
	/* an empty page is not the end: a listing may go through shards that hold nothing */
	while (p->nr == 0 && !daos_anchor_is_eof(anchor)) {
		p->nr = max;
		rc = dir_names_read(obj->inode, DAOS_TX_NONE, anchor, &p->nr, p->kds, p->buf,
				    p->size);
		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
page_alloc(struct page *p, uint32_t max, size_t size)
{
	p->kds = malloc(max * sizeof(*p->kds));
	p->buf = malloc(size);
	p->size = size;
	return p->kds == NULL || p->buf == NULL ? ENOMEM : 0;
}

static void
page_free(struct page *p)
{
	free(p->kds);
	free(p->buf);
}

int
dfs_iterate(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, size_t size,
	    dfs_filler_cb_t op, void *arg)
{
	char name[DFS_MAX_NAME + 1];
	uint32_t done = 0, i;
	struct page p = {0};
	char *at;
	int rc;

	rc = dir_check(dfs, obj);
	if (rc == 0)
		rc = may_list(dfs, obj, false);
	if (rc != 0)
		return rc;
	if (anchor == NULL || nr == NULL || *nr == 0 || size < DFS_MAX_NAME + 1)
		return EINVAL;
	rc = page_alloc(&p, *nr, size);
	while (rc == 0 && done < *nr && !daos_anchor_is_eof(anchor)) {
		rc = page_read(obj, anchor, &p, *nr - done);
		at = p.buf;
		for (i = 0; rc == 0 && i < p.nr; at += p.kds[i++].kd_key_len) {
			size_t len = p.kds[i].kd_key_len;

			if (len > DFS_MAX_NAME)
				continue; /* not one of ours */
			memcpy(name, at, len);
			name[len] = '\0';
			done++;
			if (op != NULL)
				rc = op(dfs, obj, name, arg);
		}
	}
	page_free(&p);
	*nr = done;
	return rc;
}

struct dirents {
	struct dirent *v;
	uint32_t nr;
};

static int
dirent_add(dfs_t *dfs, dfs_obj_t *obj, const char name[], void *arg)
{
	struct dirents *d = arg;
	struct dirent *e = &d->v[d->nr++];

	memset(e, 0, offsetof(struct dirent, d_name));
	snprintf(e->d_name, sizeof(e->d_name), "%s", name);
	return 0;
}

int
dfs_readdir(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, struct dirent *dirs)
{
	struct dirents d = {.v = dirs};

	if (dirs == NULL || nr == NULL)
		return EINVAL;
	return dfs_iterate(dfs, obj, anchor, nr, (size_t)(*nr < 64 ? 64 : *nr) * 64, dirent_add,
			   &d);
}

/* --- with entries and attributes --- */

/* The objects of listed entries. */
struct listed {
	dfs_obj_t *dir;
	struct dirent *dirs;
	struct dfs_entry *entries;
	dfs_obj_t **objs;
	struct stat
	    *stats; /* not NULL: an entry that says all needs no object; others get mode 0 */
	uint64_t began_ns;
	struct dfs_inode **linked;   /* NULL, or the result of links_follow() */
	struct dfs_inode **measured; /* NULL, or that of files_measure() */
	uint32_t *slow;              /* indexes of the entries that need requests */
	uint32_t slow_nr, next;
	int rc; /* the first error but ENOENT */
};

/* A file that was replaced since the listing gives way to the new one. */
static int
listed_measure(struct listed *l, uint32_t i)
{
	dfs_t *dfs = l->dir->dfs;
	dfs_obj_t *successor;
	struct stat st;
	int rc = dfs_stat_found(l->objs[i], &st);

	if (rc != ESTALE)
		return rc;
	rc = dfs_lookup_rel(dfs, l->dir, l->dirs[i].d_name, dfs->amode | O_PATH | O_NOFOLLOW,
			    &successor, NULL, &st);
	if (rc != 0)
		return rc;
	dfs_release(l->objs[i]);
	l->objs[i] = successor;
	l->entries[i] = inode_entry(successor->inode);
	l->dirs[i].d_type = IFTODT(st.st_mode);
	l->dirs[i].d_ino = st.st_ino;
	return 0;
}

static void
listed_open(struct listed *l, uint32_t i)
{
	struct sighting seen = {.at = AT_NAME,
				.dir = l->dir->inode,
				.name = l->dirs[i].d_name,
				.began_ns = l->began_ns};
	dfs_t *dfs = l->dir->dfs;
	struct dfs_inode *inode = l->linked != NULL ? l->linked[i] : NULL;
	int rc = inode != NULL ? 0 : inode_of_entry(dfs, &l->entries[i], &seen, NULL, &inode);

	if (l->linked != NULL)
		l->linked[i] = NULL;
	l->objs[i] = NULL;
	if (rc == 0)
		rc = obj_new(dfs, inode, dfs->amode | O_PATH, &l->objs[i]);
	/* The kernel asks dfuse for a directory's attributes in any case. */
	if (rc == 0 && l->measured != NULL && l->measured[i] != NULL)
		atime_refresh(dfs, &l->entries[i]);
	else if (rc == 0 && !(dfs->serves && S_ISDIR(inode->type)))
		rc = listed_measure(l, i);
	if (rc != 0 && l->objs[i] != NULL) {
		dfs_release(l->objs[i]);
		l->objs[i] = NULL;
	}
	if (l->rc == 0 && rc != ENOENT)
		l->rc = rc;
}

static int
listed_worker(void *arg, uint32_t worker)
{
	struct listed *l = arg;

	while (l->next < l->slow_nr)
		listed_open(l, l->slow[l->next++]);
	return 0;
}

static int
listed_open_all(struct listed *l, uint32_t nr)
{
	uint32_t link_nr = 0;
	int rc;

	l->slow = calloc(nr + 1, sizeof(*l->slow));
	if (l->slow == NULL)
		return ENOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		l->objs[i] = NULL;
		if (l->stats != NULL) {
			if (entry_stat_alone(l->dir->dfs, &l->entries[i], &l->stats[i]))
				continue;
			l->stats[i].st_mode = 0;
		}
		link_nr += (l->entries[i].flags & E_LINK) != 0;
		if ((l->entries[i].flags & (E_LINK | E_DELAYED)) != 0 ||
		    entry_is_measured(&l->entries[i]))
			l->slow[l->slow_nr++] = i;
		else
			listed_open(l, i);
	}
	if (link_nr > 1 && (l->linked = calloc(nr, sizeof(struct dfs_inode *))) != NULL)
		links_follow(l->dir->inode, l->dirs, l->entries, nr, l->linked);
	if (l->slow_nr > 1 && (l->measured = calloc(nr, sizeof(struct dfs_inode *))) != NULL)
		files_measure(l->dir->inode, l->dirs, l->entries, nr, l->began_ns, l->measured);
	rc = l->slow_nr == 0 ? 0 : together(min(l->slow_nr, INODES_AT_ONCE), listed_worker, l);
	for (uint32_t i = 0; l->linked != NULL && i < nr; i++) /* left only after an error */
		inode_put(l->dir->dfs, l->linked[i]);
	for (uint32_t i = 0; l->measured != NULL && i < nr; i++)
		inode_put(l->dir->dfs, l->measured[i]);
	free(l->measured);
	free(l->linked);
	free(l->slow);
	if (l->rc == 0)
		l->rc = rc;
	return 0;
}

/* *ret_lost: why an object is missing, if it is not that its name has gone. */
static int
list(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, struct dirent *dirs,
     struct dfs_entry *entries, dfs_obj_t **objs, struct stat *stats, int *ret_lost)
{
	struct listed l = {
	    .dir = obj, .dirs = dirs, .entries = entries, .objs = objs, .stats = stats};
	int rc = dir_check(dfs, obj);
	uint64_t begun;

	if (rc != 0)
		return rc;
	if (anchor == NULL || nr == NULL || *nr == 0 || dirs == NULL)
		return EINVAL;
	if (entries == NULL)
		l.entries = calloc(*nr, sizeof(*entries));
	l.began_ns = mono_ns();
	rc = l.entries == NULL ? ENOMEM : delegs_settle(dfs, obj->oid);
	begun = objs != NULL ? delegs_listing_begin(obj->inode) : 0;
	if (rc == 0)
		rc = dir_entries_read(obj->inode, anchor, nr, dirs, l.entries);
	if (rc == 0)
		delegs_listing_end(obj->inode, begun, dirs, l.entries, *nr);
	if (rc == 0 && objs != NULL)
		rc = listed_open_all(&l, *nr);
	if (entries == NULL)
		free(l.entries);
	*ret_lost = l.rc;
	return rc;
}

int
dfs_readdir_entries(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
		    struct dirent *dirs, struct dfs_entry *entries, dfs_obj_t **objs)
{
	int lost, rc = may_list(dfs, obj, objs != NULL);

	return rc == 0 ? list(dfs, obj, anchor, nr, dirs, entries, objs, NULL, &lost) : rc;
}

int
dfs_listing_read(const struct dfs_listing *listing, uint32_t *idx, dfs_obj_t *dir,
		 daos_anchor_t *anchor, uint32_t *nr, struct dirent *dirs,
		 struct dfs_entry *entries, dfs_obj_t **objs)
{
	const struct listed_name *v = listing->v + *idx;
	struct listed l = {.dir = dir,
			   .dirs = dirs,
			   .entries = entries,
			   .objs = objs,
			   .began_ns = listing->began_ns};
	int rc;

	*nr = min(*nr, listing->nr - *idx);
	for (uint32_t i = 0; i < *nr; i++) {
		entries[i] = v[i].e;
		dirent_fill(&dirs[i], v[i].name, strlen(v[i].name), &v[i].e);
	}
	rc = objs != NULL ? listed_open_all(&l, *nr) : 0;
	if (rc == 0 && (*idx += *nr) == listing->nr)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return rc;
}

int
dfs_readdirplus(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
		struct dirent *dirs, struct stat *stbufs)
{
	dfs_obj_t **objs;
	uint32_t kept = 0;
	int rc, lost = 0;

	if (stbufs == NULL || nr == NULL)
		return EINVAL;
	rc = may_list(dfs, obj, true);
	if (rc != 0)
		return rc;
	buffered_flush_all(dfs);
	objs = calloc((size_t)*nr + 1, sizeof(dfs_obj_t *));
	rc = objs == NULL ? ENOMEM : list(dfs, obj, anchor, nr, dirs, NULL, objs, stbufs, &lost);
	for (uint32_t i = 0; rc == 0 && i < *nr; i++) {
		if (objs[i] != NULL) {
			dfs_stat_known(objs[i], &stbufs[i]);
			dfs_release(objs[i]);
		} else if (stbufs[i].st_mode == 0) {
			continue;
		}
		if (kept != i) {
			dirs[kept] = dirs[i];
			stbufs[kept] = stbufs[i];
		}
		kept++;
	}
	if (rc == 0)
		*nr = kept;
	free(objs);
	return rc != 0 ? rc : lost;
}

int
dfs_subdirs_count(dfs_t *dfs, dfs_obj_t *obj, int *ret_nr)
{
	uint64_t begun;
	int rc;

	*ret_nr = -1;
	if ((daos_obj_id2class(obj->oid) & MAX_NUM_GROUPS) != 1 || dir_is_widened(obj->inode))
		return 0;
	if (delegs_subdirs(obj->inode, ENTRIES_PAGE, ret_nr, &begun))
		return 0;
	rc = delegs_settle(dfs, obj->oid);
	if (rc == 0)
		rc = dir_subdirs_read(obj->inode, ret_nr);
	if (*ret_nr >= 0)
		delegs_subdirs_note(obj->inode, begun, *ret_nr);
	return rc;
}

/* --- parts --- */

int
dfs_obj_anchor_split(dfs_obj_t *obj, uint32_t *nr, daos_anchor_t *anchors)
{
	if (obj == NULL || nr == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTDIR;
	return daos_der2errno(daos_obj_anchor_split(obj->inode->oh, nr, anchors));
}

int
dfs_obj_anchor_set(dfs_obj_t *obj, uint32_t index, daos_anchor_t *anchor)
{
	if (obj == NULL || anchor == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTDIR;
	return daos_der2errno(daos_obj_anchor_set(obj->inode->oh, index, anchor));
}

int
dfs_dir_anchor_set(dfs_obj_t *obj, const char name[], daos_anchor_t *anchor)
{
	int rc;

	if (obj == NULL || anchor == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTDIR;
	rc = name_check(name, NULL);
	return rc != 0 ? rc : dir_anchor_of(obj->inode, name, anchor);
}
