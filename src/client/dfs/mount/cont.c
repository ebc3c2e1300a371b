/*
 * Creating POSIX containers. A container of this layout names two objects in its ROOTS property:
 * the superblock (its attributes, and the entry "/" of the root directory) and the root directory.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/core/layout.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/mount/mount.h"
#include "client/lib/cont_private.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"
#include "proto/default_redundancy.h"

static int
root_oids(daos_handle_t coh, daos_oclass_id_t dir_class, daos_obj_id_t *super, daos_obj_id_t *root)
{
	int rc;

	*super = (daos_obj_id_t){.lo = 0, .hi = 0};
	*root = (daos_obj_id_t){.lo = 0, .hi = 1};
	rc = daos_obj_generate_oid(coh, super, DAOS_OT_MULTI_HASHED, dir_class, 0, 0);
	if (rc == 0)
		rc = daos_obj_generate_oid(coh, root, DAOS_OT_MULTI_HASHED, dir_class, 0, 0);
	return daos_der2errno(rc);
}

/* If the caller names a class that is weaker than the pool's default rd_fac, and no rd_fac, return
 * what that class tolerates. Otherwise return -1. */
static int
rd_fac_of_classes(daos_handle_t poh, const dfs_attr_t *attr)
{
	const daos_oclass_id_t dir = attr->da_dir_oclass_id ?: attr->da_oclass_id;
	const daos_oclass_id_t file = attr->da_file_oclass_id ?: attr->da_oclass_id;
	struct daos_prop_entry dflt = {.dpe_type = PROP_PO_DEFAULT_RD_FAC};
	uint32_t least = file != OC_UNKNOWN ? class_failures(file) : UINT32_MAX;

	if (dir != OC_UNKNOWN && !class_is_ec(dir))
		least = min(least, class_failures(dir));
	if (least >= DAOS_RF_MAX ||
	    (attr->da_props != NULL &&
	     daos_prop_entry_get(attr->da_props, DAOS_PROP_CO_REDUN_FAC) != NULL) ||
	    daos_pool_query(poh, NULL, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &dflt},
			    NULL) != 0)
		return -1;
	return least < dflt.dpe_val ? (int)least : -1;
}

/* Properties of the new container: the caller's, with label, layout and perhaps a lower rd_fac. */
static int
cont_props(daos_handle_t poh, const char *label, const dfs_attr_t *attr, daos_prop_t **ret)
{
	const int rd_fac = attr != NULL ? rd_fac_of_classes(poh, attr) : -1;
	daos_prop_t *own = daos_prop_alloc(1 + (label != NULL) + (rd_fac >= 0));
	daos_prop_t *merged;

	if (own == NULL)
		return ENOMEM;
	if (rd_fac >= 0)
		own->dpp_entries[own->dpp_nr - 1] =
		    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac};
	own->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	own->dpp_entries[0].dpe_val = DAOS_PROP_CO_LAYOUT_POSIX;
	if (label != NULL) {
		own->dpp_entries[1].dpe_type = DAOS_PROP_CO_LABEL;
		own->dpp_entries[1].dpe_str = strdup(label);
	}
	if (attr == NULL || attr->da_props == NULL) {
		*ret = own;
		return 0;
	}
	if (label != NULL && daos_prop_entry_get(attr->da_props, DAOS_PROP_CO_LABEL) != NULL) {
		daos_prop_free(own);
		return EINVAL;
	}
	merged = daos_prop_merge(attr->da_props, own);
	daos_prop_free(own);
	*ret = merged;
	return merged == NULL ? ENOMEM : 0;
}

/*
 * A list of access rights that was given is taken out and set at the end, because it need not allow
 * its owner what making the file system takes. Until then only the owner gets in: whoever is
 * interrupted leaves a container that is closed to others, not one that is open.
 */
static int
acl_take(daos_prop_t *prop, struct daos_acl **ret_acl)
{
	struct daos_prop_entry *e = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	struct daos_ace *ace;
	struct daos_acl *own;

	*ret_acl = NULL;
	if (e == NULL || e->dpe_val_ptr == NULL)
		return 0;
	ace = daos_ace_create(DAOS_ACL_OWNER, NULL);
	if (ace == NULL)
		return ENOMEM;
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
	ace->dae_allow_perms = DAOS_ACL_PERM_CONT_ALL;
	own = daos_acl_create(&ace, 1);
	daos_ace_free(ace);
	if (own == NULL)
		return ENOMEM;
	*ret_acl = e->dpe_val_ptr;
	e->dpe_val_ptr = own;
	return 0;
}

int
dfs_sb_prepare(daos_handle_t coh, const dfs_attr_t *attr, struct sb *sb)
{
	static const dfs_attr_t none;
	daos_oclass_id_t dir, file;
	int rc;

	if (attr == NULL)
		attr = &none;
	memset(sb, 0, sizeof(*sb));
	sb->magic = SB_MAGIC;
	sb->sb_version = SB_VERSION;
	sb->layout_version = LAYOUT_VERSION;
	sb->mode = attr->da_mode;
	sb->oclass = dc_class_narrow(coh, attr->da_oclass_id);
	memcpy(sb->hints, attr->da_hints, sizeof(sb->hints) - 1);
	dir = attr->da_dir_oclass_id != 0 ? attr->da_dir_oclass_id : attr->da_oclass_id;
	file = attr->da_file_oclass_id != 0 ? attr->da_file_oclass_id : attr->da_oclass_id;
	if (class_is_ec(dir)) {
		D_WARN("an erasure code is not for directories: using the default class\n");
		dir = OC_UNKNOWN;
	}
	dir = dc_class_narrow(coh, dir);
	file = dc_class_narrow(coh, file);
	sb->dir_class_named = dir != OC_UNKNOWN;
	rc = class_allowed(coh, dir) ?: class_allowed(coh, file);
	if (rc == 0)
		rc = class_resolve(coh, true, dir, sb->hints, &sb->dir_oclass);
	if (rc == 0)
		rc = class_resolve(coh, false, file, sb->hints, &sb->file_oclass);
	if (rc != 0)
		return rc;
	sb->chunk_size = attr->da_chunk_size != 0
			     ? attr->da_chunk_size
			     : chunk_default(sb->file_oclass, dc_cont_placement(coh).cell_bytes);
	sb->automatic = AUTO_KNOWN | (attr->da_chunk_size == 0 ? AUTO_CHUNK : 0) |
			(file == OC_UNKNOWN && hints_want_widest(sb->hints) ? AUTO_WIDTH : 0);
	return 0;
}

/* The ROOTS property tells where the superblock is. */
static int
roots_set(daos_handle_t coh, daos_obj_id_t super, daos_obj_id_t root)
{
	struct daos_prop_co_roots roots = {.cr_oids = {super, root}};
	daos_prop_t *prop = daos_prop_alloc(1);
	int rc;

	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_ROOTS;
	rc = daos_prop_set_ptr(prop, DAOS_PROP_CO_ROOTS, &roots, sizeof(roots));
	if (rc == 0)
		rc = daos_cont_set_prop(coh, prop, NULL);
	daos_prop_free(prop);
	return daos_der2errno(rc);
}

static int
cont_create(daos_handle_t poh, const char *label, dfs_attr_t *attr, uuid_t *ret_uuid,
	    daos_handle_t *ret_coh, dfs_t **ret_dfs)
{
	daos_prop_t *prop = NULL;
	struct daos_acl *acl = NULL;
	daos_obj_id_t super, root;
	const int mode = attr != NULL ? (int)attr->da_mode : DFS_RELAXED;
	daos_handle_t coh;
	char text[37];
	struct sb sb;
	uuid_t uuid;
	int rc;

	if (mode != DFS_RELAXED && mode != DFS_BALANCED)
		return EINVAL;
	rc = cont_props(poh, label, attr, &prop);
	if (rc != 0)
		return rc;
	rc = acl_take(prop, &acl);
	if (rc == 0)
		rc = daos_der2errno(daos_cont_create(poh, &uuid, prop, NULL));
	daos_prop_free(prop);
	if (rc != 0) {
		daos_acl_free(acl);
		return rc;
	}
	uuid_unparse_lower(uuid, text);
	rc = daos_cont_open(poh, text, DAOS_COO_RW, &coh, NULL, NULL);
	if (rc != 0) {
		rc = daos_der2errno(rc);
		goto destroy;
	}
	rc = dfs_sb_prepare(coh, attr, &sb);
	if (rc == 0)
		rc = root_oids(coh, sb.dir_oclass, &super, &root);
	if (rc == 0)
		rc = dfs_sb_write(coh, &sb, super, root);
	if (rc == 0)
		rc = roots_set(coh, super, root);
	if (rc == 0 && acl != NULL)
		rc = daos_der2errno(daos_cont_overwrite_acl(coh, acl, NULL));
	if (rc == 0 && ret_dfs != NULL)
		rc = dfs_mount(poh, coh, O_RDWR | mode, ret_dfs);
	if (rc != 0 || ret_coh == NULL)
		daos_cont_close(coh, NULL);
	else
		*ret_coh = coh;
	if (rc != 0)
		goto destroy;
	if (ret_uuid != NULL)
		uuid_copy(*ret_uuid, uuid);
	daos_acl_free(acl);
	return 0;
destroy:
	daos_acl_free(acl);
	dc_cont_discard(poh, text, true);
	return rc;
}

int
dfs_cont_create(daos_handle_t poh, uuid_t *uuid, dfs_attr_t *attr, daos_handle_t *coh, dfs_t **dfs)
{
	if (uuid == NULL || (dfs != NULL && coh == NULL))
		return EINVAL; /* the mount uses the handle, so somebody must own it */
	return cont_create(poh, NULL, attr, uuid, coh, dfs);
}

int
dfs_cont_create_with_label(daos_handle_t poh, const char *label, dfs_attr_t *attr, uuid_t *uuid,
			   daos_handle_t *coh, dfs_t **dfs)
{
	if (!daos_label_is_valid(label) || (dfs != NULL && coh == NULL))
		return EINVAL;
	return cont_create(poh, label, attr, uuid, coh, dfs);
}
