/*
 * The unified namespace: from paths to containers (see <daos_uns.h>).
 *
 * A direct path such as "daos://pool/container/path" is only parsed. Any other path must exist, and
 * place.c finds its container.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include <daos.h>
#include <daos_fs.h>
#include <daos_uns.h>
#include <daos/common.h>

#include "client/duns/place.h"
#include "client/lib/cont_private.h"

#define DIRECT_PREFIX "daos://"

static const struct {
	const char *name;
	daos_cont_layout_t type;
} layouts[] = {
    {"UNKNOWN", DAOS_PROP_CO_LAYOUT_UNKNOWN}, {"POSIX", DAOS_PROP_CO_LAYOUT_POSIX},
    {"HDF5", DAOS_PROP_CO_LAYOUT_HDF5},       {"PYTHON", DAOS_PROP_CO_LAYOUT_PYTHON},
    {"SPARK", DAOS_PROP_CO_LAYOUT_SPARK},     {"DATABASE", DAOS_PROP_CO_LAYOUT_DATABASE},
    {"ROOT", DAOS_PROP_CO_LAYOUT_ROOT},       {"SEISMIC", DAOS_PROP_CO_LAYOUT_SEISMIC},
    {"METEO", DAOS_PROP_CO_LAYOUT_METEO},
};
enum { LAYOUT_NR = sizeof(layouts) / sizeof(layouts[0]) };

static const char *
layout_name(daos_cont_layout_t type)
{
	size_t i;

	for (i = 0; i < LAYOUT_NR; i++)
		if (layouts[i].type == type)
			return layouts[i].name;
	return NULL;
}

/* --- the direct form --- */

/* Copy the next component, a label or a UUID, and move *p behind it. */
static int
component(const char **p, char out[DAOS_PROP_LABEL_MAX_LEN + 1])
{
	uuid_t uuid;
	size_t len;

	*p += strspn(*p, "/");
	len = strcspn(*p, "/");
	if (len > DAOS_PROP_LABEL_MAX_LEN)
		return EINVAL;
	memcpy(out, *p, len);
	out[len] = '\0';
	*p += len;
	return daos_label_is_valid(out) || uuid_parse(out, uuid) == 0 ? 0 : EINVAL;
}

static bool
only_slashes(const char *p)
{
	return p[strspn(p, "/")] == '\0';
}

static bool
has_prefix(const char *path)
{
	return strncasecmp(path, DIRECT_PREFIX, strlen(DIRECT_PREFIX)) == 0;
}

/* Does the path begin with "/UUID/UUID"? */
static bool
starts_with_uuids(const char *p)
{
	char name[DAOS_PROP_LABEL_MAX_LEN + 1];
	uuid_t uuid;

	return p[0] == '/' && component(&p, name) == 0 && uuid_parse(name, uuid) == 0 &&
	       component(&p, name) == 0 && uuid_parse(name, uuid) == 0;
}

/*
 * Return where the pool's name begins in a direct path, or NULL for a path of the file system.
 * Without the prefix, labels look like directories, so they count only if the caller rules the file
 * system out.
 */
static const char *
direct_names(const char *path, const struct duns_attr_t *attr)
{
	if (has_prefix(path))
		return path + strlen(DIRECT_PREFIX);
	if (!attr->da_no_prefix && (attr->da_flags & DUNS_NO_PREFIX) == 0)
		return NULL;
	return (attr->da_flags & DUNS_NO_CHECK_PATH) != 0 || starts_with_uuids(path) ? path : NULL;
}

static void
old_uuids(struct duns_attr_t *attr)
{
	uuid_clear(attr->da_puuid);
	uuid_clear(attr->da_cuuid);
	if (uuid_parse(attr->da_pool, attr->da_puuid) != 0)
		uuid_clear(attr->da_puuid);
	if (uuid_parse(attr->da_cont, attr->da_cuuid) != 0)
		uuid_clear(attr->da_cuuid);
}

/* What is left of a path; nothing but slashes is nothing. */
static int
rel_path_set(struct duns_attr_t *attr, const char *rest)
{
	if (only_slashes(rest))
		return 0;
	attr->da_rel_path = strdup(rest);
	return attr->da_rel_path == NULL ? ENOMEM : 0;
}

/* Parse "pool[/container]" and move *p behind it. da_cont is empty if there is only a pool. */
static int
direct_parse(const char **p, struct duns_attr_t *attr)
{
	int rc = component(p, attr->da_pool);

	attr->da_cont[0] = '\0';
	if (rc == 0 && !only_slashes(*p))
		rc = component(p, attr->da_cont);
	if (rc == 0)
		old_uuids(attr);
	return rc;
}

/* --- the attribute --- */

int
duns_parse_attr(char *str, daos_size_t len, struct duns_attr_t *attr)
{
	char text[DUNS_MAX_XATTR_LEN + 1];
	char type[16], pool[37], cont[37];
	uuid_t uuid;
	int end = 0;
	size_t i;

	if (str == NULL || attr == NULL)
		return EINVAL;
	len = strnlen(str, len); /* callers may pass the size of their buffer */
	if (len > DUNS_MAX_XATTR_LEN)
		return EINVAL;
	memcpy(text, str, len);
	text[len] = '\0';
	if (sscanf(text, "DAOS.%15[^:]://%36[^/]/%36s%n", type, pool, cont, &end) != 3 ||
	    (text[end] != '\0' && text[end] != '/') || uuid_parse(pool, uuid) != 0 ||
	    uuid_parse(cont, uuid) != 0)
		return EINVAL;
	for (i = 0; i < LAYOUT_NR && strcasecmp(layouts[i].name, type) != 0; i++)
		;
	if (i == LAYOUT_NR)
		return EINVAL;
	attr->da_type = layouts[i].type;
	snprintf(attr->da_pool, sizeof(attr->da_pool), "%s", pool);
	snprintf(attr->da_cont, sizeof(attr->da_cont), "%s", cont);
	old_uuids(attr);
	return 0;
}

/* --- resolve --- */

/* The result cannot name a snapshot, so its caller would read the present state instead. */
static int
resolve_in_mount(const char *path, struct duns_attr_t *attr, bool upwards)
{
	struct duns_place place;
	int rc = duns_place_find(path, attr, &place);

	if (rc != 0 || (place.epoch == 0 && (upwards || attr->da_rel_path == NULL)))
		return rc;
	duns_destroy_attr(attr);
	return place.epoch != 0 ? EXDEV : ENODATA;
}

int
duns_resolve_path(const char *path, struct duns_attr_t *attr)
{
	const char *names;
	int rc;

	if (path == NULL || attr == NULL || path[0] == '\0')
		return EINVAL;
	attr->da_rel_path = NULL;
	attr->da_sys = NULL;
	names = direct_names(path, attr);
	if (names != NULL) {
		rc = direct_parse(&names, attr);
		if (rc == 0 && attr->da_cont[0] == '\0' && !has_prefix(path))
			return EINVAL; /* only "daos://pool" may leave the container out */
		return rc != 0 ? rc : rel_path_set(attr, names);
	}
	if ((attr->da_flags & DUNS_NO_CHECK_PATH) != 0)
		return EINVAL;
	return resolve_in_mount(path, attr, (attr->da_flags & DUNS_NO_REVERSE_LOOKUP) == 0);
}

void
duns_destroy_attr(struct duns_attr_t *attrp)
{
	if (attrp == NULL)
		return;
	free(attrp->da_rel_path);
	free(attrp->da_sys);
	attrp->da_rel_path = NULL;
	attrp->da_sys = NULL;
}

int
duns_set_sys_name(struct duns_attr_t *attrp, const char *sys)
{
	char *copy;

	if (attrp == NULL)
		return EINVAL;
	if (sys != NULL && strlen(sys) > DAOS_SYS_NAME_MAX)
		return EINVAL;
	copy = sys == NULL ? NULL : strdup(sys);
	if (sys != NULL && copy == NULL)
		return ENOMEM;
	free(attrp->da_sys);
	attrp->da_sys = copy;
	return 0;
}

/* --- create, link, destroy --- */

static int
pool_uuid(daos_handle_t poh, char text[37])
{
	daos_pool_info_t info = {0};
	int rc = daos_pool_query(poh, NULL, &info, NULL, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	uuid_unparse_lower(info.pi_uuid, text);
	return 0;
}

static int
path_remove(const char *path, daos_cont_layout_t type)
{
	return (type == DAOS_PROP_CO_LAYOUT_POSIX ? rmdir(path) : unlink(path)) == 0 ? 0 : errno;
}

/* A directory for POSIX containers, a file for others, with the attribute. */
static int
path_make(const char *path, daos_cont_layout_t type, const char *pool, const char *cont)
{
	char text[DUNS_MAX_XATTR_LEN + 1];
	int len, fd, rc;

	if (layout_name(type) == NULL)
		return EINVAL;
	len = snprintf(text, sizeof(text), DUNS_XATTR_FMT, layout_name(type), pool, cont);
	/* Other users need read permission to get the attribute; the container has its own ACL. */
	if (type == DAOS_PROP_CO_LAYOUT_POSIX) {
		if (mkdir(path, 0755) != 0)
			return errno;
	} else {
		fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0664);
		if (fd < 0)
			return errno;
		close(fd);
	}
	if (lsetxattr(path, DUNS_XATTR_NAME, text, len + 1, 0) == 0)
		return 0;
	rc = errno;
	path_remove(path, type);
	return rc;
}

/* Tell whether a dfuse shows the link's own directory instead of the container. */
static bool
link_is_ignored(const char *path, const char *cont)
{
	struct dfuse_place place = {0};

	/* This fails, but first makes the kernel look the name up again. */
	(void)mkdir(path, 0755);
	return getxattr(path, PLACE_XATTR, &place, sizeof(place) - 1) > 0 &&
	       (place.path[0] != '\0' || strstr(place.container, cont) == NULL);
}

/* EREMOTE: the mount would not follow the link. */
static int
link_make(const char *path, daos_cont_layout_t type, const char *pool, const char *cont)
{
	int rc = path_make(path, type, pool, cont);

	if (rc != 0 || type != DAOS_PROP_CO_LAYOUT_POSIX || !link_is_ignored(path, cont))
		return rc;
	path_remove(path, type);
	return EREMOTE;
}

static int
cont_make(daos_handle_t poh, const struct duns_attr_t *attrp, const char *label, uuid_t uuid)
{
	daos_prop_t *own, *prop;
	int rc;

	if (attrp->da_type == DAOS_PROP_CO_LAYOUT_POSIX) {
		dfs_attr_t attr = {.da_chunk_size = attrp->da_chunk_size,
				   .da_oclass_id = attrp->da_oclass_id,
				   .da_dir_oclass_id = attrp->da_dir_oclass_id,
				   .da_file_oclass_id = attrp->da_file_oclass_id,
				   .da_props = attrp->da_props};

		memcpy(attr.da_hints, attrp->da_hints, sizeof(attr.da_hints));
		return label != NULL ? dfs_cont_create_with_label(poh, label, &attr, (uuid_t *)uuid,
								  NULL, NULL)
				     : dfs_cont_create(poh, (uuid_t *)uuid, &attr, NULL, NULL);
	}
	own = daos_prop_alloc(1);
	if (own == NULL)
		return ENOMEM;
	own->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	own->dpp_entries[0].dpe_val = attrp->da_type;
	prop = attrp->da_props == NULL ? own : daos_prop_merge(attrp->da_props, own);
	rc = prop == NULL    ? -DER_NOMEM
	     : label != NULL ? daos_cont_create_with_label(poh, label, prop, (uuid_t *)uuid, NULL)
			     : daos_cont_create(poh, (uuid_t *)uuid, prop, NULL);
	if (prop != own)
		daos_prop_free(prop);
	daos_prop_free(own);
	return daos_der2errno(rc);
}

/* A direct path has no entry in a file system: the container gets the path's label instead. */
static int
create_direct(daos_handle_t poh, const char *names, struct duns_attr_t *attrp)
{
	bool labelled;
	int rc;

	rc = direct_parse(&names, attrp);
	if (rc != 0 || attrp->da_cont[0] == '\0')
		return EINVAL;
	labelled = daos_label_is_valid(attrp->da_cont);
	rc = cont_make(poh, attrp, labelled ? attrp->da_cont : NULL, attrp->da_cuuid);
	if (rc == 0 && !labelled)
		uuid_unparse_lower(attrp->da_cuuid, attrp->da_cont);
	return rc;
}

int
duns_create_path(daos_handle_t poh, const char *path, struct duns_attr_t *attrp)
{
	char pool[37], wanted[37], cont[37];
	const char *names;
	struct stat st;
	uuid_t uuid;
	int rc;

	if (path == NULL || attrp == NULL || layout_name(attrp->da_type) == NULL)
		return EINVAL;
	names = direct_names(path, attrp);
	if (names != NULL)
		return create_direct(poh, names, attrp);
	rc = pool_uuid(poh, pool);
	if (rc != 0)
		return rc;
	uuid_unparse_lower(attrp->da_puuid, wanted);
	if (!uuid_is_null(attrp->da_puuid) && strcmp(wanted, pool) != 0)
		return EINVAL;
	if (lstat(path, &st) == 0)
		return EEXIST;
	rc = cont_make(poh, attrp, NULL, uuid);
	if (rc != 0)
		return rc;
	uuid_unparse_lower(uuid, cont);
	rc = link_make(path, attrp->da_type, pool, cont);
	if (rc != 0) {
		dc_cont_discard(poh, cont, true);
		return rc;
	}
	snprintf(attrp->da_pool, sizeof(attrp->da_pool), "%s", pool);
	snprintf(attrp->da_cont, sizeof(attrp->da_cont), "%s", cont);
	old_uuids(attrp);
	return 0;
}

int
duns_link_cont(daos_handle_t poh, const char *cont, const char *path)
{
	daos_cont_info_t info;
	daos_prop_t *prop;
	daos_handle_t coh;
	char pool[37], text[37];
	daos_cont_layout_t type = DAOS_PROP_CO_LAYOUT_UNKNOWN;
	int rc;

	if (cont == NULL || path == NULL)
		return EINVAL;
	rc = daos_der2errno(daos_cont_open(poh, cont, DAOS_COO_RO, &coh, &info, NULL));
	if (rc != 0)
		return rc;
	prop = daos_prop_alloc(1);
	if (prop == NULL) {
		rc = ENOMEM;
	} else {
		prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
		rc = daos_der2errno(daos_cont_query(coh, NULL, prop, NULL));
		type = prop->dpp_entries[0].dpe_val;
		daos_prop_free(prop);
	}
	daos_cont_close(coh, NULL);
	if (rc == 0)
		rc = pool_uuid(poh, pool);
	if (rc != 0)
		return rc;
	uuid_unparse_lower(info.ci_uuid, text);
	return link_make(path, type, pool, text);
}

/* EINVAL unless name is the label or the UUID of the pool that poh is connected to. */
static int
pool_check(daos_handle_t poh, const char *name)
{
	daos_pool_info_t info = {0};
	daos_prop_t *prop;
	char text[37];
	uuid_t uuid;
	int rc;

	if (uuid_parse(name, uuid) == 0) {
		rc = pool_uuid(poh, text);
		return rc == 0 && strcasecmp(text, name) != 0 ? EINVAL : rc;
	}
	prop = daos_prop_alloc(1);
	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_PO_LABEL;
	rc = daos_der2errno(daos_pool_query(poh, NULL, &info, prop, NULL));
	if (rc == 0 && (prop->dpp_entries[0].dpe_str == NULL ||
			strcmp(prop->dpp_entries[0].dpe_str, name) != 0))
		rc = EINVAL;
	daos_prop_free(prop);
	return rc;
}

/*
 * The path goes first, because only the attempt tells whether it can be removed: it may have
 * entries, be a mount point or belong to another user. It is put back if the container stays.
 */
static int
destroy_linked(daos_handle_t poh, const char *path, const struct duns_attr_t *attr)
{
	char real[PATH_MAX];
	struct stat st;
	int rc;

	if (realpath(path, real) == NULL || stat(real, &st) != 0)
		return errno;
	rc = path_remove(real, attr->da_type);
	if (rc != 0)
		return rc;
	rc = daos_der2errno(daos_cont_destroy(poh, attr->da_cont, 1, NULL));
	if (rc == 0 || rc == ENOENT) /* a path whose container is gone is only a leftover */
		return 0;
	if (path_make(real, attr->da_type, attr->da_pool, attr->da_cont) == 0)
		chmod(real, st.st_mode & ALLPERMS);
	return rc;
}

int
duns_destroy_path(daos_handle_t poh, const char *path)
{
	struct duns_attr_t attr = {.da_flags = DUNS_NO_REVERSE_LOOKUP};
	int rc;

	rc = duns_resolve_path(path, &attr);
	if (rc == 0 && (attr.da_cont[0] == '\0' || attr.da_rel_path != NULL))
		rc = EINVAL;
	if (rc == 0)
		rc = pool_check(poh, attr.da_pool);
	if (rc == 0 && has_prefix(path))
		rc = daos_der2errno(daos_cont_destroy(poh, attr.da_cont, 1, NULL));
	else if (rc == 0)
		rc = destroy_linked(poh, path, &attr);
	duns_destroy_attr(&attr);
	return rc;
}
