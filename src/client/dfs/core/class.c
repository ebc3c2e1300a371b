/*
 * Object classes and chunk sizes: from hints, from the parent and from the container's defaults,
 * and whether they give the redundancy that the container promises.
 */
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include <daos/common.h>

#include "client/dfs/core/layout.h"
#include "client/dfs/core/superblock.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"
#include "proto/new_owner.h"

enum { EC_CHUNK_MIN = 1024 * 1024 };

/* Why something is refused: where libdaos says such things, in the log if there is one. */
static void
reason_tell(const char *why)
{
	if (dc_refusal_give(why))
		return;
	if (d_log_xst.tag != NULL)
		D_ERROR("%s\n", why);
	else
		D_PRINT_ERR("%s\n", why);
}

#define tell(...)                                                                                  \
	do {                                                                                       \
		char why[DC_REFUSAL_LEN];                                                          \
		snprintf(why, sizeof(why), __VA_ARGS__);                                           \
		reason_tell(why);                                                                  \
	} while (0)

/* "file:single,dir:max" and the like: the hint for one kind. */
static int
hint_of(const char *hints, bool dir, daos_oclass_hints_t *ret)
{
	const char *p = hints;

	*ret = 0;
	while (*p != '\0') {
		size_t n = strcspn(p, ",");
		size_t k = strcspn(p, ":");
		bool for_dir, for_file;

		if (k >= n)
			return EINVAL;
		for_dir = (k == 3 && strncasecmp(p, "dir", 3) == 0) ||
			  (k == 9 && strncasecmp(p, "directory", 9) == 0);
		for_file = k == 4 && strncasecmp(p, "file", 4) == 0;
		if (!for_dir && !for_file)
			return EINVAL;
		if (n - k - 1 == 6 && strncasecmp(p + k + 1, "single", 6) == 0) {
			if (for_dir == dir)
				*ret = DAOS_OCH_SHD_TINY;
		} else if (n - k - 1 == 3 && strncasecmp(p + k + 1, "max", 3) == 0) {
			if (for_dir == dir)
				*ret = DAOS_OCH_SHD_MAX;
		} else {
			return EINVAL;
		}
		p += n + (p[n] == ',');
	}
	return 0;
}

bool
hints_want_widest(const char *hints)
{
	daos_oclass_hints_t hint;

	return hint_of(hints, false, &hint) == 0 && hint != DAOS_OCH_SHD_TINY;
}

bool
hints_want_narrow_dirs(const char *hints)
{
	daos_oclass_hints_t hint;

	return hint_of(hints, true, &hint) == 0 && hint == DAOS_OCH_SHD_TINY;
}

int
class_resolve(daos_handle_t coh, bool dir, daos_oclass_id_t cid, const char *hints,
	      daos_oclass_id_t *ret)
{
	daos_obj_id_t oid = {.lo = 1, .hi = 0};
	daos_oclass_hints_t hint;
	int rc = hint_of(hints, dir, &hint);

	if (rc != 0) {
		tell("hints \"%s\": expected are file: or dir: with single or max, separated by "
		     "a comma",
		     hints);
		return rc;
	}
	/* small files have copies, as directories do, not parity */
	dir |= cid == OC_UNKNOWN && hint == DAOS_OCH_SHD_TINY;
	rc = daos_obj_generate_oid(coh, &oid, dir ? DAOS_OT_MULTI_HASHED : DAOS_OT_ARRAY_BYTE, cid,
				   cid == OC_UNKNOWN ? hint : 0, 0);
	if (rc != 0)
		return daos_der2errno(rc);
	*ret = cid != OC_UNKNOWN ? cid : daos_obj_id2class(oid);
	return 0;
}

int
dfs_suggest_oclass(dfs_t *dfs, const char *hint, daos_oclass_id_t *cid)
{
	bool dir;

	if (dfs == NULL || hint == NULL || cid == NULL)
		return EINVAL;
	dir = strncasecmp(hint, "dir", 3) == 0;
	return class_resolve(dfs->coh, dir, OC_UNKNOWN, hint, cid);
}

/* Data cells of an erasure code, and failures that a class survives. */
static void
class_strength(daos_oclass_id_t cid, uint32_t *ret_data, uint32_t *ret_failures)
{
	static const struct {
		uint8_t data, failures;
	} known[] = {
	    [OR_RP_2] = {0, 1},     [OR_RP_3] = {0, 2},     [OR_RP_4] = {0, 3},
	    [OR_RP_5] = {0, 4},     [OR_RP_6] = {0, 5},     [OR_RP_8] = {0, 7},
	    [OR_RP_12] = {0, 11},   [OR_RP_16] = {0, 15},   [OR_RP_24] = {0, 23},
	    [OR_RP_32] = {0, 31},   [OR_RP_48] = {0, 47},   [OR_RP_64] = {0, 63},
	    [OR_RP_128] = {0, 127}, [OR_RS_2P1] = {2, 1},   [OR_RS_2P2] = {2, 2},
	    [OR_RS_4P1] = {4, 1},   [OR_RS_4P2] = {4, 2},   [OR_RS_8P1] = {8, 1},
	    [OR_RS_8P2] = {8, 2},   [OR_RS_16P1] = {16, 1}, [OR_RS_16P2] = {16, 2},
	    [OR_RS_4P3] = {4, 3},   [OR_RS_8P3] = {8, 3},   [OR_RS_16P3] = {16, 3},
	};
	const uint32_t redun = cid >> OC_REDUN_SHIFT;

	*ret_data = redun < countof(known) ? known[redun].data : 0;
	*ret_failures = redun < countof(known) ? known[redun].failures : 0;
}

uint32_t
class_data_cells(daos_oclass_id_t cid)
{
	uint32_t data, failures;

	class_strength(cid, &data, &failures);
	return data;
}

bool
class_is_ec(daos_oclass_id_t cid)
{
	return class_data_cells(cid) > 0;
}

uint32_t
class_failures(daos_oclass_id_t cid)
{
	uint32_t data, failures;

	class_strength(cid, &data, &failures);
	return cid >> OC_REDUN_SHIFT == OC_RP_XSF >> OC_REDUN_SHIFT ? UINT32_MAX : failures;
}

void
old_layout_tell(void)
{
	const char *text = "the container has layout 3, and is read-only until you unmount it "
			   "everywhere and run `daos filesystem upgrade POOL CONTAINER`";

	if (!dc_refusal_give(text))
		fprintf(stderr, "NOTICE: %s\n", text);
}

int
cont_roots_get(daos_handle_t coh, struct daos_prop_co_roots *ret, bool *ret_has_new_owner)
{
	daos_prop_t *prop = daos_prop_alloc(3);
	int rc;

	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_ROOTS;
	prop->dpp_entries[2].dpe_type = PROP_CO_NEW_OWNER;
	rc = daos_der2errno(daos_cont_query(coh, NULL, prop, NULL));
	if (rc == 0 && prop->dpp_entries[0].dpe_val != DAOS_PROP_CO_LAYOUT_POSIX)
		rc = EINVAL;
	*ret = (struct daos_prop_co_roots){0};
	if (rc == 0 && prop->dpp_entries[1].dpe_val_ptr != NULL)
		*ret = *(struct daos_prop_co_roots *)prop->dpp_entries[1].dpe_val_ptr;
	if (ret_has_new_owner != NULL)
		*ret_has_new_owner = prop->dpp_entries[2].dpe_val != 0;
	daos_prop_free(prop);
	return rc;
}

int
class_allowed(daos_handle_t coh, daos_oclass_id_t cid)
{
	const uint32_t rd_fac = dc_cont_placement(coh).rd_fac;
	char name[MAX_OBJ_CLASS_NAME_LEN] = "";

	if (cid == OC_UNKNOWN || class_failures(cid) >= rd_fac)
		return 0;
	(void)daos_oclass_id2name(cid, name);
	tell(
	    "the object class %s tolerates %u failures, the container's rd_fac asks for %u: choose "
	    "another class, such as RP_%uGX for files and RP_%uG1 for directories, or none, or "
	    "create a container with rd_fac:%u",
	    name, class_failures(cid), rd_fac, rd_fac + 1, rd_fac + 1, class_failures(cid));
	return EINVAL;
}

int
class_usable(daos_handle_t coh, daos_oclass_id_t cid)
{
	return class_allowed(coh, cid) ?: class_resolve(coh, false, cid, "", &cid);
}

bool
class_is_refused(const dfs_t *dfs, daos_oclass_id_t cid)
{
	return cid != OC_UNKNOWN && class_failures(cid) < dc_cont_placement(dfs->coh).rd_fac;
}

uint64_t
chunk_default(daos_oclass_id_t file_class, uint64_t cell)
{
	uint32_t data, failures;
	uint64_t stripe;

	class_strength(file_class, &data, &failures);
	if (data == 0)
		return DFS_DEFAULT_CHUNK_SIZE;
	stripe = data * cell;
	if (stripe >= EC_CHUNK_MIN)
		return 2 * stripe;
	return (EC_CHUNK_MIN + stripe - 1) / stripe * stripe;
}

bool
dfs_class_is_weaker(const dfs_t *dfs, daos_oclass_id_t cid)
{
	return cid != OC_UNKNOWN && class_failures(cid) < dc_cont_placement(dfs->coh).class_fac;
}

daos_oclass_id_t
class_replicated(daos_oclass_id_t cid)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2GX, OC_RP_3GX, OC_RP_4GX};

	return classes[class_failures(cid) - 1];
}

daos_oclass_id_t
class_stronger(const dfs_t *dfs, bool dir)
{
	daos_oclass_id_t cid = dir ? dfs->attr.da_dir_oclass_id : class_of_files(dfs);

	if (dfs_class_is_weaker(dfs, cid))
		(void)class_resolve(dfs->coh, dir, OC_UNKNOWN, "", &cid);
	return class_is_ec(cid) && !dc_class_fits(dfs->coh, cid) ? class_replicated(cid) : cid;
}

daos_oclass_id_t
class_for_new(const dfs_t *dfs, const struct dfs_entry *parent, daos_oclass_id_t cid, bool dir)
{
	daos_oclass_id_t own;

	/* an erasure code is not for directories; it may be asked for, or be the parent's default
	 */
	if (cid != OC_UNKNOWN && !(dir && class_is_ec(cid)))
		return cid;
	own = parent->oclass;
	if (own == OC_UNKNOWN || (dir && class_is_ec(own)))
		own = dir ? dfs->attr.da_dir_oclass_id : class_of_files(dfs);
	/* Release 9 has let directories get such a class. */
	return class_is_refused(dfs, own) ? class_stronger(dfs, dir) : own;
}

daos_size_t
chunk_for_new(const dfs_t *dfs, const struct dfs_entry *parent, daos_size_t chunk)
{
	if (chunk == 0 && parent != NULL)
		chunk = parent->chunk_size;
	return chunk != 0 ? chunk : dfs->attr.da_chunk_size;
}
