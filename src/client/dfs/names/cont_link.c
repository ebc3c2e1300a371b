/*
 * Recognizing links to containers (cont_link.h).
 *
 * Only a directory with extended attributes costs a request. Every directory of the S3 gateway has
 * one, so the mount remembers which versions of inodes are no links.
 */
#include "client/dfs/names/cont_link.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>
#include <daos_uns.h>

#include "base/hash.h"
#include "client/dfs/names/names.h"
#include "client/lib/cont_private.h"

static uint64_t
version_tag(const struct dfs_entry *e)
{
	return hash_combine(hash_combine(hash_combine(hash_u64(e->oid.lo), e->oid.hi), e->serial),
			    ns_of_time(e->ctime));
}

/* Read the attribute that makes a directory a link. Whoever can reach the directory may know this,
 * so no permission is checked. */
static int
attr_read(struct dfs_inode *dir, struct dfs_entry *ret_e, struct dfs_cont_link *link)
{
	char stored[1 + DUNS_MAX_XATTR_LEN + 1] =
	    ""; /* a stored attribute begins with a zero byte */
	struct entry_more more = {
	    .value_nr = 1,
	    .values = {
		{.akey = XATTR_PREFIX DUNS_XATTR_NAME, .buf = stored, .len = sizeof(stored) - 1}}};
	uuid_t uuid;
	int rc = inode_read(dir->dfs, dir, DAOS_TX_NONE, &more, ret_e, NULL);

	if (rc != 0)
		return rc == ERANGE ? ENODATA : rc;
	return sscanf(stored + 1, "DAOS.POSIX://%36[^/]/%36[^/]", link->pool, link->cont) == 2 &&
		       uuid_parse(link->pool, uuid) == 0 && uuid_parse(link->cont, uuid) == 0 &&
		       uuid_compare(uuid, dir->dfs->cont) != 0
		   ? 0
		   : ENODATA;
}

static int
entries_probe(struct dfs_inode *dir, bool *ret_has)
{
	daos_anchor_t anchor = {0};
	struct dirent name;
	uint32_t nr = 0;
	dfs_obj_t *obj;
	int rc = obj_new(dir->dfs, inode_ref(dir), O_RDONLY, &obj);

	if (rc != 0)
		return rc;
	while (rc == 0 && nr == 0 && !daos_anchor_is_eof(&anchor)) {
		nr = 1;
		rc = dfs_readdir(dir->dfs, obj, &anchor, &nr, &name);
	}
	dfs_release(obj);
	*ret_has = rc == 0 && nr > 0;
	return rc;
}

static bool
container_is_missing(const struct dfs_cont_link *link)
{
	daos_handle_t poh, coh;
	int rc = daos_pool_connect(link->pool, NULL, DAOS_PC_RO, &poh, NULL, NULL);

	if (rc == 0) {
		rc = daos_cont_open(poh, link->cont, DAOS_COO_RO, &coh, NULL, NULL);
		if (rc == 0)
			daos_cont_close(coh, NULL);
		daos_pool_disconnect(poh, NULL);
	}
	return rc == -DER_NONEXIST;
}

int
cont_link_read(struct dfs_inode *dir, struct dfs_cont_link *ret_link)
{
	_Atomic uint64_t *plain = dir->dfs->plain_dirs;
	struct dfs_entry e = inode_entry(dir);
	uint64_t tag;
	int rc;

	*ret_link = (struct dfs_cont_link){0};
	if (!S_ISDIR(e.mode) || (e.flags & E_XATTRS) == 0 || same_oid(e.oid, dir->dfs->root_oid))
		return ENODATA;
	tag = version_tag(&e);
	if (plain[tag % DFS_NAME_SLOTS] == tag)
		return ENODATA;
	rc = attr_read(dir, &e, ret_link);
	if (rc == 0)
		rc = entries_probe(dir, &ret_link->has_entries);
	if (rc == 0 && ret_link->has_entries && container_is_missing(ret_link))
		rc = ENODATA;
	tag = version_tag(&e);
	if (rc == ENODATA)
		plain[tag % DFS_NAME_SLOTS] = tag;
	return rc;
}

/* Tell whether the directory is a link or, as far as known, hidden beneath one. */
static bool
is_in_link(struct dfs_inode *dir)
{
	struct dfs_inode *at = inode_ref(dir);
	char name[DFS_MAX_NAME + 1];
	struct dfs_cont_link link;

	while (at != NULL && cont_link_read(at, &link) != 0) {
		struct dfs_inode *above = inode_parent(at, name);

		inode_put(dir->dfs, at);
		at = above;
	}
	if (at == NULL)
		return false;
	inode_put(dir->dfs, at);
	return true;
}

/* A name that already exists beneath the link is not refused. A mount that has come here does not
 * follow the link, and shows the directory itself. */
int
cont_link_refusal(struct dfs_inode *dir, const char *name)
{
	struct dfs_inode *inode;

	if (!is_in_link(dir))
		return 0;
	if (inode_lookup(dir->dfs, dir, name, NULL, &(struct dfs_entry){0}, &inode) != 0)
		return EREMOTE;
	inode_put(dir->dfs, inode);
	return 0;
}

int
dfs_cont_link_read(dfs_obj_t *dir, struct dfs_cont_link *ret_link)
{
	return cont_link_read(dir->inode, ret_link);
}

bool
dfs_cont_link_is_admitted(const char *sys, const char *pool, const char *cont, uid_t uid)
{
	daos_handle_t poh, coh;
	char *owner = NULL;
	uid_t owner_uid;
	int rc = daos_pool_connect(pool, sys, DAOS_PC_RO, &poh, NULL, NULL);

	if (rc != 0)
		return false;
	rc = daos_cont_open(poh, cont, DAOS_COO_RO | DAOS_COO_RO_MDSTATS, &coh, NULL, NULL);
	if (rc == 0) {
		rc = dc_cont_admitted_by(coh, &owner)
			 ?: daos_acl_principal_to_uid(owner, &owner_uid);
		daos_cont_close(coh, NULL);
	}
	daos_pool_disconnect(poh, NULL);
	free(owner);
	return rc == 0 && owner_uid == uid;
}

int
dfs_cont_link_describe(dfs_t *dfs, const char *path, char **ret_link, char **ret_url)
{
	struct dfs_link_path found;
	int rc = dfs_cont_link_find(dfs, path, 0, &found);

	if (rc != 0)
		return rc;
	if (asprintf(ret_url, "daos://%s/%s%s", found.link.pool, found.link.cont, found.rest) < 0)
		return ENOMEM;
	*ret_link = strdup(found.path);
	if (*ret_link != NULL)
		return 0;
	free(*ret_url);
	*ret_url = NULL;
	return ENOMEM;
}

void
dfs_stop_at_links(dfs_t *dfs)
{
	dfs->stops_at_links = true;
}
