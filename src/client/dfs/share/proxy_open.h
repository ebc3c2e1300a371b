/*
 * One process creates a file that another is to hold open. The request that creates the name also
 * gets the holder's open delegation, so that nobody can free the file in between.
 */
#ifndef CLIENT_DFS_PROXY_OPEN_H
#define CLIENT_DFS_PROXY_OPEN_H

#include "client/dfs/dfs_ext.h"

struct dfs_proxy_open {
	uint64_t user, grant; /* grant 0: the holder needs nothing */
	uint64_t began_ns;
	uint32_t left_nr;
	/* The creator fills these in. */
	uint32_t rank, index;
	bool obtained;
};

#pragma GCC visibility push(default)

/* The holder opens the file, which dfs_create_prepare() has described. */
int dfs_proxy_open_begin(dfs_obj_t *named, struct dfs_proxy_open *ret, dfs_obj_t **ret_obj);
/* The creator's dfs_create_commit(). acl: as for dfs_create_prepare_acl(). */
int dfs_proxy_create(dfs_t *dfs, dfs_obj_t *parent, const char *name,
		     const struct dfs_default_acl *acl, const struct dfs_entry *e,
		     struct dfs_proxy_open *proxy);
/* The holder takes the delegation, also if the creator has failed or died. */
void dfs_proxy_open_end(dfs_obj_t *obj, const struct dfs_proxy_open *proxy);

#pragma GCC visibility pop

#endif
