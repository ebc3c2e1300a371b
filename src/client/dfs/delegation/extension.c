/*
 * Extending the delegation of a widened directory to its second object, the extension
 * (../widen/README.md). Each group of the extension then enforces the delegation for its own names,
 * as the only group of a small directory does.
 */
#include "client/dfs/delegation/table.h"
#include "client/dfs/widen/layout.h"

struct extension_get {
	daos_handle_t coh;
	daos_obj_id_t oid;
	int rc;
	struct dc_deleg groups[];
};

daos_obj_id_t
extension_known(const struct dfs_inode *dir)
{
	struct dir_layout *layout = layout_get(dir);
	const daos_obj_id_t oid = layout != NULL ? layout->objects.oids[1] : (daos_obj_id_t){0};

	layout_put(layout);
	return oid;
}

/* Only a rollback replaces a layout, and it ends the session. One read in each session is enough.
 */
int
extension_learn(struct delegs *r, const struct cached *c, struct dfs_inode *dir,
		daos_obj_id_t *ret_oid)
{
	struct dir_layout *layout;
	bool was_read;
	int rc = 0;

	delegs_lock(r);
	was_read = !daos_obj_id_is_nil(c->extension);
	delegs_unlock(r);
	layout = was_read ? layout_get(dir) : NULL;
	if (layout == NULL)
		rc = layout_read(dir, DAOS_TX_NONE, &layout);
	if (layout == NULL)
		return rc != 0 ? rc : -DER_BUSY;
	*ret_oid = layout->objects.oids[1];
	layout_put(layout);
	return 0;
}

/* Combine the results of two groups. A refusal (-DER_BUSY) is final for a claim, so any other error
 * takes precedence. */
static int
error_merge(int rc, int other)
{
	return other != 0 && (rc == 0 || rc == -DER_BUSY) ? other : rc;
}

static int
group_ask(void *arg, uint32_t group)
{
	struct extension_get *g = arg;
	const int rc = dc_right_get(g->coh, g->oid, &g->groups[group]);

	g->rc = error_merge(g->rc, rc);
	return 0;
}

struct extension_get *
extension_ask(struct delegs *r, const struct cached *c, daos_obj_id_t oid,
	      const struct dc_deleg *base)
{
	const uint32_t nr = dir_group_nr(oid);
	struct extension_get *g = malloc(sizeof(*g) + nr * sizeof(g->groups[0]));

	if (g == NULL)
		return NULL;
	*g = (struct extension_get){.coh = r->dfs->coh, .oid = oid};
	delegs_lock(r);
	for (uint32_t i = 0; i < nr; i++)
		g->groups[i] = (struct dc_deleg){
		    .session = base->session,
		    .grant = base->grant,
		    .user = base->user,
		    .group = i,
		    .flags = base->flags,
		    .version = same_oid(c->extension, oid) ? c->group_versions[i] : 0};
	delegs_unlock(r);
	if (together(nr, group_ask, g) != 0)
		g->rc = -DER_NOMEM;
	return g;
}

static int
versions_keep(struct cached *c, const struct extension_get *g)
{
	const uint32_t nr = dir_group_nr(g->oid);
	uint64_t *versions = reallocarray(c->group_versions, nr, sizeof(*versions));

	if (versions == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++)
		versions[i] = g->groups[i].version;
	c->group_versions = versions;
	c->extension = g->oid;
	return 0;
}

int
extension_note(struct delegs *r, struct cached *c, struct extension_get *g, struct dc_deleg *base,
	       int rc)
{
	if (g == NULL) {
		base->map_ver = 0;
		return -DER_NOMEM;
	}
	rc = error_merge(rc, g->rc);
	base->wide = true;
	for (uint32_t i = 0; i < dir_group_nr(g->oid); i++) {
		const struct dc_deleg *group = &g->groups[i];

		if (!target_leases_add(r, c, g->oid, group))
			rc = -DER_NOMEM;
		r->map_ver = max(r->map_ver, group->map_ver);
		base->map_ver = min(base->map_ver, group->map_ver);
		base->unchanged &= group->unchanged;
		base->opened |= group->opened;
		deleg_unreached_add(&base->unreached, group->unreached.ranks, group->unreached.nr);
	}
	/* The groups' versions show from now on whether the cached entries are current, even if the
	 * lease comes too late to be used. */
	if (rc == 0 && c->claim == 0) {
		if (!base->unchanged)
			cached_clear(r, c);
		rc = versions_keep(c, g);
	}
	free(g);
	return rc;
}
