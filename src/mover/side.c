/*
 * Opening the source or the destination of a copy (side.h): from the text of --src or --dst to a
 * file system and a path in it.
 */
#include <inttypes.h>
#include <daos/common.h>

#include "mover/side.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include "base/hash.h"
#include "base/time_units.h"
#include "toolkit/target/explain.h"
#include "toolkit/target/links.h"
#include "mover/remote/remote.h"
#include "mover/s3/s3.h"
#include "toolkit/target/snap_advice.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/widen/extension.h"
#include "toolkit/s3_wire/text.h"
#include "client/pool/redundancy.h"
#include "client/lib/for_dfs.h"
#include "client/lib/placement.h"
#include "proto/default_redundancy.h"
#include "client/object/whole/unnamed.h"
#include "toolkit/target/create_advice.h"

#define DIRECT_PREFIX "daos://"

/* Make a path absolute and free of links. If the file has no such name, the given path is kept, and
 * the kernel must follow it each time. */
static int
full_name(const char *path, char real[PATH_MAX])
{
	struct file_id id;
	struct stat st;
	int rc = path_real(path, real);

	if (rc != ESTALE || file_id_get(AT_FDCWD, path, 0, &id) != 0 ||
	    (!id.is_dir && (lstat(path, &st) != 0 || S_ISLNK(st.st_mode))))
		return rc;
	return snprintf(real, PATH_MAX, "%s%s%s", path[0] == '/' ? "" : "/proc/self/cwd/", path,
			id.is_dir ? "/." : "") < PATH_MAX
		   ? 0
		   : ENAMETOOLONG;
}

/* Resolve the longest beginning of text that exists. *ret_rest is what follows it, or "". */
static int
existing_part(const char *text, char real[PATH_MAX], const char **ret_rest)
{
	char head[PATH_MAX];
	size_t len = strlen(text);
	int rc;

	if (len >= sizeof(head))
		return ENAMETOOLONG;
	for (;;) {
		snprintf(head, sizeof(head), "%.*s", (int)len, text);
		rc = full_name(len > 0 ? head : ".", real);
		if (rc == 0)
			break;
		if (rc != ENOENT || len == 0)
			return rc;
		while (len > 0 && text[len - 1] == '/')
			len--;
		while (len > 0 && text[len - 1] != '/')
			len--;
	}
	*ret_rest = text + len;
	return 0;
}

/* Join two parts of a path. The result has no slash at its end, unless it is the root. */
static int
path_join(char path[PATH_MAX], const char *head, const char *rest)
{
	int len = snprintf(path, PATH_MAX, "%s/%s", strcmp(head, "/") == 0 ? "" : head, rest);

	if (len >= PATH_MAX)
		return ENAMETOOLONG;
	while (len > 1 && path[len - 1] == '/')
		path[--len] = '\0';
	return 0;
}

static int
container_take(struct side *s, struct duns_attr_t *attr, const char *rest)
{
	int rc = path_join(s->path, attr->da_rel_path != NULL ? attr->da_rel_path : "", rest);

	snprintf(s->t.pool, sizeof(s->t.pool), "%s", attr->da_pool);
	snprintf(s->t.cont, sizeof(s->t.cont), "%s", attr->da_cont);
	(void)uuid_parse(attr->da_cont, s->named_cont);
	memcpy(s->named_path, s->path, sizeof(s->path));
	s->layout = s->local[0] != '\0' ? attr->da_type : DAOS_PROP_CO_LAYOUT_POSIX;
	s->is_root = strcmp(s->path, "/") == 0;
	duns_destroy_attr(attr);
	return rc;
}

/* existing_part() that stops before a symbolic link at the end. */
static int
entry_part(const char *text, char real[PATH_MAX], const char **ret_rest)
{
	const char *name = path_name(text);
	char parent[PATH_MAX];
	struct stat st;

	if (lstat(text, &st) != 0 || !S_ISLNK(st.st_mode))
		return existing_part(text, real, ret_rest);
	snprintf(parent, sizeof(parent), "%.*s.", (int)(name - text), text);
	*ret_rest = name;
	return full_name(parent, real);
}

static int
local_resolve(struct side *s, bool entry)
{
	struct duns_attr_t attr = {0};
	char real[PATH_MAX];
	const char *rest = "";
	struct duns_place place;
	struct statfs st;
	int rc = (entry ? entry_part : existing_part)(s->text, real, &rest);

	if (rc == 0)
		rc = path_join(s->local, real, rest);
	if (rc != 0)
		return rc;
	s->exists = rest[0] == '\0';
	if (statfs(real, &st) == 0 &&
	    (st.f_type == FUSE_SUPER_MAGIC || st.f_type == DAOS_SUPER_MAGIC)) {
		s->in_mount = true;
		s->read_only = (st.f_flags & ST_RDONLY) != 0;
	}
	rc = path_to_place(real, &attr, &place);
	/* The directory of a link in another file system is not what the container has. */
	if (rc != 0 || s->in_mount)
		s->mounts_err = mounts_list(real, &s->mounts);
	if (!s->exists)
		mounts_fini(&s->mounts);
	s->shown_epoch = place.epoch;
	if (rc == 0 && !place.in_list && !place.is_old_link)
		return container_take(s, &attr, rest);
	duns_destroy_attr(&attr);
	return place.is_old_link ? EREMOTE : 0;
}

static int
bucket_resolve(struct ui *ui, const char *what, struct side *s)
{
	const char *why = s3_url_parse(s->text, NULL, s->path);

	s->fs.ops = &s3_ops;
	s->is_root = strcmp(s->path, "/") == 0;
	return why == NULL ? 0 : ui_fail(ui, -DER_INVAL, "%s: \"%s\": %s", what, s->text, why);
}

const char *
side_url(const char *text)
{
	return remote_url(text) ?: text;
}

int
side_parse(struct mover *mover, const char *what, const char *text, bool entry, struct side *s)
{
	struct duns_attr_t attr = {0};
	struct ui *ui = mover->ui;
	int rc;

	s->mover = mover;
	s->text = text;
	if (text == NULL || text[0] == '\0')
		return ui_fail(ui, -DER_INVAL, "%s is required", what);
	if (starts_with(text, S3_SCHEME))
		return bucket_resolve(ui, what, s);
	if (mover->opt.no_sign_request && strcmp(what, "--src") == 0)
		return ui_fail(ui, -DER_INVAL, "--no-sign-request needs a bucket as --src");
	s->is_remote = remote_url(text) != NULL;
	if (s->is_remote && s->must_be_here)
		return ui_fail(ui, -DER_INVAL,
			       "%s cannot be in another system; run the command where %s is", what,
			       text);
	if (!s->is_remote && !starts_with(text, DIRECT_PREFIX))
		rc = local_resolve(s, entry);
	else if (duns_resolve_path(side_url(text), &attr) == 0)
		rc = container_take(s, &attr, "");
	else
		return ui_fail(ui, -DER_INVAL,
			       "%s: \"%s\" is not of the form daos://POOL/CONTAINER[/PATH]", what,
			       text);
	if (rc == EREMOTE || rc == ESTALE)
		return ui_fail(ui, -DER_INVAL, "%s: %s: %s", what, text, place_error_text(rc));
	if (rc != 0)
		return ui_fail_errno(ui, rc, "%s: %s", what, text);
	if (s->in_mount || s->is_remote || s->t.cont[0] == '\0' ||
	    s->layout != DAOS_PROP_CO_LAYOUT_POSIX)
		return 0;
	rc = ui->links_follow(ui, &s->t, s->path, entry ? O_NOFOLLOW : 0);
	s->is_root = strcmp(s->path, "/") == 0;
	return rc;
}

int
side_refuse_snapshot(struct ui *ui, const struct side *s)
{
	return ui_fail(
	    ui, -DER_INVAL,
	    "%s is in a snapshot already; give the path %s, or copy this one with `daos filesystem "
	    "copy`",
	    s->text, s->read_only ? "in a mount of the present state" : "without .snapshots/NAME");
}

int
side_mounts_require(struct ui *ui, const struct side *s)
{
	return s->mounts_err == 0 ? 0
				  : ui_fail(ui, -DER_INVAL, "cannot list the mounts inside %s: %s",
					    s->text, place_error_text(s->mounts_err));
}

int
side_open_container(struct ui *ui, struct side *s, unsigned flags)
{
	if (s->shown_epoch != 0 && (s->t.cont[0] == '\0' || flags == DAOS_COO_RW))
		return side_refuse_snapshot(ui, s);
	if (s->t.cont[0] == '\0' && s->in_mount && (s->mounts.in_bind || s->mounts_err != 0))
		return ui_fail(ui, -DER_INVAL,
			       "the mount of %s does not tell which directory of a container it "
			       "shows; give daos://POOL/CONTAINER[/PATH]",
			       s->text);
	if (s->t.cont[0] == '\0')
		return ui_fail(ui, -DER_INVAL,
			       "%s is not in a container, so it has no snapshots; give a path in a "
			       "mount, or daos://POOL/CONTAINER[/PATH]",
			       s->text);
	if (s->is_remote)
		return side_remote_connect(ui, s, false);
	return ui->target_open(ui, &s->t, flags);
}

int
side_snapshots(struct ui *ui, const struct side *s, struct dfs_snapshot **ret, uint32_t *ret_nr)
{
	int rc = s->is_remote ? remote_snapshots(s->remote, s->remote_cont, ret, ret_nr)
			      : dfs_snapshots_list(s->t.coh, ret, ret_nr);

	if (rc < 0)
		return ui_fail_der(ui, rc, "failed to list the snapshots of %s", s->text);
	return ui_fail_errno(ui, rc, "failed to list the snapshots of %s", s->text);
}

int
side_snapshot(struct ui *ui, const struct side *s, const char *name, daos_epoch_t *ret_epoch)
{
	daos_epoch_t number = 0, by_name = 0, by_number = 0;
	struct dfs_snapshot *v = NULL;
	const char *end;
	uint32_t nr = 0;
	int rc = side_snapshots(ui, s, &v, &nr);

	if (!number_parse(name, '\0', &number, &end))
		number = 0;
	for (uint32_t i = 0; i < nr; i++) {
		if (name[0] != '\0' && strcmp(v[i].name, name) == 0)
			by_name = v[i].epoch;
		if (v[i].epoch == number)
			by_number = number;
	}
	free(v);
	*ret_epoch = by_name != 0 ? by_name : by_number;
	if (rc != 0 || *ret_epoch != 0)
		return rc;
	return ui_fail(
	    ui, -DER_NONEXIST,
	    "container %s has no snapshot \"%s\"; `daos container list-snaps %s %s` lists them%s",
	    s->t.cont, name, s->t.pool, s->t.cont, s->is_remote ? " in that system" : "");
}

int
side_snapshot_create(struct ui *ui, const struct side *s, char *name, daos_epoch_t *ret_epoch)
{
	int rc = s->is_remote ? remote_snapshot_create(s->remote, s->remote_cont, name, ret_epoch)
			      : daos_cont_create_snap(s->t.coh, ret_epoch, name, NULL);

	return ui_fail_der(ui, rc, "failed to create a snapshot of %s%s", s->text, snap_advice(rc));
}

int
side_snapshot_destroy(struct ui *ui, const struct side *s, daos_epoch_t epoch)
{
	int rc = s->is_remote ? remote_snapshot_destroy(s->remote, s->remote_cont, epoch)
			      : snapshot_destroy(s->t.coh, epoch);

	if (rc == 0 || rc == -DER_NONEXIST)
		return 0;
	return ui_fail_der(ui, rc, "failed to destroy a snapshot of %s%s", s->text,
			   snap_destroy_advice(rc));
}

/* --- symbolic links that have changed since a snapshot --- */

enum { LINKS_MAX = 40 }; /* in one path, as in Linux */

struct links {
	struct ui *ui;
	const struct side *side;
	const struct fs *snapshot, *now;
	uint32_t nr;
};

/* Has the snapshot something else where this symbolic link is now? A link that is merely new, or
 * outside the container, hides nothing of the snapshot. */
static bool
link_has_changed(const struct links *l, const char *path, const char *target)
{
	struct side link = {.text = path};
	char old[PATH_MAX];
	int rc;

	if (l->now == &fs_kernel) {
		rc = local_resolve(&link, true);
		mounts_fini(&link.mounts);
		if (rc != 0 || strcmp(link.t.pool, l->side->t.pool) != 0 ||
		    strcmp(link.t.cont, l->side->t.cont) != 0)
			return false;
		path = link.path;
	}
	rc = fs_path_link(l->snapshot, path, old);
	return rc == EINVAL || (rc == 0 && strcmp(old, target) != 0);
}

/* Check each component of a path that has a slash behind it, and the targets of those that are
 * links. */
static int
links_walk(struct links *l, char *path)
{
	char target[PATH_MAX], next[PATH_MAX];
	int rc = 0;

	for (char *slash = path; rc == 0 && (slash = strchr(slash + 1, '/')) != NULL;
	     *slash = '/') {
		*slash = '\0';
		if (!name_is_safe(path_name(path)) || fs_path_link(l->now, path, target) != 0)
			continue;
		if (link_has_changed(l, path, target))
			return ui_fail(l->ui, -DER_INVAL,
				       "%s leads through the symbolic link %s, where the snapshot "
				       "has something "
				       "else; give a path without it, or restore that name itself",
				       l->side->text, path);
		if (++l->nr > LINKS_MAX ||
		    snprintf(next, sizeof(next), "%.*s%s/",
			     target[0] == '/' ? 0 : (int)(path_name(path) - path), path,
			     target) >= (int)sizeof(next))
			return ui_fail_errno(l->ui, ELOOP, "%s", l->side->text);
		rc = links_walk(l, next);
	}
	return rc;
}

int
side_links_check(struct ui *ui, const struct side *s, const struct fs *snapshot,
		 const struct fs *now, bool entry)
{
	const bool is_local = s->local[0] != '\0', is_relative = is_local && s->text[0] != '/';
	struct links l = {
	    .ui = ui, .side = s, .snapshot = snapshot, .now = is_local ? &fs_kernel : now};
	char path[PATH_MAX + 4];

	snprintf(path, sizeof(path), "%s%s%s", is_relative ? "./" : "",
		 is_local ? s->text : s->path, entry ? "" : "/");
	return l.now != NULL ? links_walk(&l, path) : 0;
}

/* --- opening --- */

void
side_use_kernel(struct side *s)
{
	fs_unmount(&s->fs);
	s->fs = fs_kernel;
	snprintf(s->path, sizeof(s->path), "%s", s->local);
}

static int
use_kernel(struct side *s)
{
	target_close(&s->t);
	side_use_kernel(s);
	return 0;
}

int
side_mount_checked(struct ui *ui, struct side *s, int access, daos_epoch_t epoch)
{
	int rc = side_mount(ui, s, access, epoch);

	if (rc == 0 && s->is_remote)
		return side_remote_links_refuse(ui, s);
	if (rc == 0)
		dfs_check_permissions(s->fs.dfs);
	return rc;
}

/*
 * A path in a mount goes through libdfs where that gives the same result. A read-only mount may
 * show a snapshot, and the mount of another user may give access that the container's ACL does not.
 * A bind gives access to a directory whatever the modes above it are.
 */
int
side_open(struct ui *ui, struct side *s, bool write)
{
	struct target *t = &s->t;
	int rc;

	if (s->fs.ops == &s3_ops)
		return s3_open(s->mover, s->text, write, &s->fs);
	if (s->is_remote) {
		rc = side_remote_connect(ui, s, write);
		return rc != 0 || !side_has_container(s)
			   ? rc
			   : side_mount_checked(ui, s, write ? O_RDWR : O_RDONLY, 0);
	}
	if (t->pool[0] == '\0' || s->layout != DAOS_PROP_CO_LAYOUT_POSIX || s->read_only ||
	    s->mounts.in_bind || s->mounts_err != 0)
		return use_kernel(s);
	rc = daos_pool_connect(t->pool, s->mover->opt.sys_name, write ? DAOS_PC_RW : DAOS_PC_RO,
			       &t->poh, NULL, NULL);
	if (rc == -DER_NO_PERM && write) /* enough for a container that exists */
		rc = daos_pool_connect(t->pool, s->mover->opt.sys_name, DAOS_PC_RO, &t->poh, NULL,
				       NULL);
	t->connected = rc == 0;
	if (rc == 0 && t->cont[0] == '\0')
		rc = -DER_NONEXIST;
	if (rc == 0)
		rc = daos_cont_open(t->poh, t->cont, write ? DAOS_COO_RW : DAOS_COO_RO, &t->coh,
				    &t->cont_info, NULL);
	t->opened = rc == 0;
	if (rc == 0)
		return side_mount_checked(ui, s, write ? O_RDWR : O_RDONLY, 0);
	if (s->in_mount)
		return use_kernel(s);
	if (!t->connected)
		return ui->explain_pool(
		    ui,
		    ui_fail_der(ui, rc, "%s: failed to connect to pool \"%s\"", s->text, t->pool),
		    t->pool, false);
	if (rc == -DER_NONEXIST && write && (t->cont[0] == '\0' || daos_label_is_valid(t->cont)))
		return 0;
	explain_target(t, write);
	ui_fail_der(ui, rc, "%s: failed to open container \"%s\"%s", s->text, t->cont,
		    rc == -DER_RF ? ", which is UNCLEAN; `daos health check` says what to do" : "");
	return rc != -DER_RF && rc != -DER_NO_PERM ? ui->explain_cont(ui, rc, t) : rc;
}

static int
container_create(struct side *s, dfs_attr_t *attr)
{
	struct target *t = &s->t;
	uuid_t *uuid = &t->cont_info.ci_uuid;

	if (s->is_remote)
		return side_remote_create(s, attr);
	return t->cont[0] == '\0'
		   ? dfs_cont_create(t->poh, uuid, attr, &t->coh, NULL)
		   : dfs_cont_create_with_label(t->poh, t->cont, attr, uuid, &t->coh, NULL);
}

/* Create the container with as much of the settings as fits the pool: first with as many groups as
 * the pool has room for, then without classes, then without properties. */
static int
container_create_fitting(struct side *s, dfs_attr_t attr)
{
	static const char *const changes[] = {"default object classes with fewer groups",
					      "the pool's default object classes",
					      "the pool's default properties and object classes"};
	int rc = container_create(s, &attr);

	for (int i = 0; rc == EINVAL && i < 3; i++) {
		attr.da_file_oclass_id = i == 0 ? attr.da_file_oclass_id | MAX_NUM_GROUPS : 0;
		attr.da_dir_oclass_id = i == 0 ? attr.da_dir_oclass_id : 0;
		attr.da_props = i < 2 ? attr.da_props : NULL;
		rc = container_create(s, &attr);
		if (rc == 0)
			mover_tell(s->mover, MOVER_NOTICE,
				   "the settings of the original container do not fit "
				   "pool %s, so %s gets %s",
				   s->t.pool, s->text, changes[i]);
	}
	return rc;
}

/* Give a new container its label. It gets that only when it can be mounted, so a killed run does
 * not block the next one. Several parts may create one at once, and all but the first give theirs
 * up. */
static int
label_claim(struct target *t, const char *label, bool *ret_is_own)
{
	int rc = cont_label_set(t->coh, label);
	char uuid[37];

	snprintf(t->cont, sizeof(t->cont), "%s", label);
	*ret_is_own = rc == 0;
	if (rc == 0)
		return 0;
	uuid_unparse_lower(t->cont_info.ci_uuid, uuid);
	daos_cont_close(t->coh, NULL);
	daos_cont_destroy(t->poh, uuid, 0, NULL);
	return rc != -DER_EXIST
		   ? rc
		   : daos_cont_open(t->poh, label, DAOS_COO_RW, &t->coh, &t->cont_info, NULL);
}

void
unprotected_tell(struct mover *mover, daos_handle_t poh, daos_handle_t coh, const char *name,
		 const char *remedy)
{
	struct dc_redundancy pool;
	uint64_t rd_fac;
	json_t *text;

	if (cont_number_get(coh, DAOS_PROP_CO_REDUN_FAC, &rd_fac) != 0 || rd_fac != 0 ||
	    dc_pool_redundancy(poh, 0, &pool) != 0 || pool.rd_fac == 0)
		return;
	text =
	    json_sprintf("%s has no redundancy (rd_fac 0), like its source, although its pool has "
			 "rd_fac %u; to get redundancy, %s",
			 name, pool.rd_fac, remedy);
	if (!mover->opt.collects_findings && text != NULL)
		mover_tell(mover, MOVER_NOTICE, "%s", json_string_value(text));
	if (mover->notices == NULL)
		mover->notices = json_array();
	json_array_append_new(mover->notices, text);
}

/* Give the new container the default rd_fac of its source. A plain copy gives all files the default
 * class, so it is protected even if its source is not. */
static void
default_rd_fac_restore(daos_prop_t *props)
{
	const struct daos_prop_entry *dflt = daos_prop_entry_get(props, PROP_CO_DEFAULT_RD_FAC);
	struct daos_prop_entry *rd_fac = daos_prop_entry_get(props, DAOS_PROP_CO_REDUN_FAC);

	if (dflt != NULL && rd_fac != NULL &&
	    daos_prop_entry_get(props, PROP_CO_RD_FAC_FIXED) == NULL)
		rd_fac->dpe_val = dflt->dpe_val;
}

int
side_create(struct ui *ui, struct side *s, const json_t *settings)
{
	struct target *t = &s->t;
	json_int_t dir = 0, file = 0, chunk = 0;
	const bool has_defaults =
	    json_unpack(json_object_get(settings, "defaults"), "[III]", &dir, &file, &chunk) == 0;
	dfs_attr_t attr = {.da_dir_oclass_id = (daos_oclass_id_t)dir,
			   .da_file_oclass_id = (daos_oclass_id_t)file,
			   .da_chunk_size = (daos_size_t)chunk};
	char uuid_text[37], label[sizeof(t->cont)] = "";
	bool is_own = true;
	int rc = settings != NULL ? settings_props(settings, &attr.da_props) : 0;

	if (rc != 0)
		return ui_fail_der(ui, rc, "%s: the properties for the container are not valid",
				   s->text);
	if (json_is_true(json_object_get(settings, "narrow_dirs")))
		strcpy(attr.da_hints, "dir:single");
	if (attr.da_props != NULL && !has_defaults)
		default_rd_fac_restore(attr.da_props);
	if (!s->is_remote) {
		memcpy(label, t->cont, sizeof(label));
		t->cont[0] = '\0';
	}
	rc = has_defaults ? container_create_fitting(s, attr) : container_create(s, &attr);
	daos_prop_free(attr.da_props);
	if (rc == 0 && label[0] != '\0')
		rc = daos_der2errno(label_claim(t, label, &is_own));
	if (rc == EBUSY && !s->is_remote)
		return ui_fail(ui, -DER_BUSY,
			       "%s: failed to create the container: " CREATE_BUSY_ADVICE, s->text);
	if (rc != 0) {
		ui_fail_errno(ui, rc, "%s: failed to create the container", s->text);
		return ui->explain_pool(ui, rc == EPERM && !s->is_remote ? -DER_NO_PERM : 0,
					t->pool, true);
	}
	s->created = is_own;
	t->opened = !s->is_remote;
	uuid_unparse_lower(t->cont_info.ci_uuid, uuid_text);
	if (t->cont[0] == '\0')
		snprintf(t->cont, sizeof(t->cont), "%s", uuid_text);
	if (is_own)
		mover_tell(s->mover, MOVER_OUTPUT, "Successfully created container %s", uuid_text);
	if (is_own && !s->is_remote)
		unprotected_tell(s->mover, t->poh, t->coh, t->cont,
				 "create the container with 'daos container create --type=POSIX' "
				 "first, and repeat the command");
	return side_mount_checked(ui, s, O_RDWR, 0);
}

void
side_defaults_add(const struct side *s, json_t *settings)
{
	dfs_attr_t attr;

	dfs_query(s->fs.dfs, &attr);
	if (dfs_dir_class_is_usual(s->fs.dfs))
		attr.da_dir_oclass_id = OC_UNKNOWN; /* the destination's pool chooses */
	json_object_set_new(settings, "defaults",
			    json_pack("[III]", (json_int_t)attr.da_dir_oclass_id,
				      (json_int_t)attr.da_file_oclass_id,
				      (json_int_t)attr.da_chunk_size));
	if (dfs_dirs_stay_narrow(s->fs.dfs))
		json_object_set_new(settings, "narrow_dirs", json_true());
}

static dev_t
container_dev(const uuid_t uuid)
{
	return hash_bytes(uuid, sizeof(uuid_t), 0);
}

static const uint8_t *
uuid_of(const struct side *s)
{
	return s->t.opened ? s->t.cont_info.ci_uuid : s->named_cont;
}

const char *
absolute_split(const char *path, char parent[PATH_MAX])
{
	const char *slash = strrchr(path, '/');

	snprintf(parent, PATH_MAX, "%.*s", slash == path ? 1 : (int)(slash - path), path);
	return slash + 1;
}

int
side_parent_open(const struct side *s, struct fs_node *ret_dir, const char **ret_name)
{
	char parent[PATH_MAX];

	*ret_name = absolute_split(s->path, parent);
	if (strlen(*ret_name) > NAME_MAX)
		return ENAMETOOLONG;
	return fs_open_place(&s->fs, parent, ret_dir);
}

bool
side_is_within(const struct side *s, const struct side *top)
{
	if (s->fs.ops == &s3_ops)
		return s3_is_below(&s->fs, s->path, &top->fs, top->path);
	return !s->is_remote && !top->is_remote && top->shown_epoch == 0 &&
	       !uuid_is_null(uuid_of(s)) && uuid_compare(uuid_of(s), uuid_of(top)) == 0 &&
	       (top->is_root || path_is_within(s->fs.dfs != NULL ? s->path : s->named_path,
					       top->fs.dfs != NULL ? top->path : top->named_path));
}

bool
side_leaves_mount(const struct side *s, const char *above)
{
	char real[PATH_MAX];
	const char *rest;

	return s->fs.ops == fs_kernel.ops && existing_part(s->path, real, &rest) == 0 &&
	       !paths_share_mount(real, above);
}

bool
side_is_mounted_at(const struct fs *container, const struct fs_node *dir, const char *name)
{
	char path[PATH_MAX];
	struct duns_attr_t attr = {0};
	uuid_t uuid;
	bool is;

	snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", dir->fd, name);
	if (path_to_container(path, &attr) != 0)
		return false;
	is = uuid_parse(attr.da_cont, uuid) == 0 && container_dev(uuid) == container->dev;
	duns_destroy_attr(&attr);
	return is;
}

int
side_mount_into(struct ui *ui, const struct side *s, int access, daos_epoch_t epoch, struct fs *fs)
{
	int rc;

	*fs = (struct fs){
	    .epoch = epoch,
	    .ops = &fs_container_ops,
	    .access = access,
	    .dev = container_dev(s->t.cont_info.ci_uuid),
	};
	rc = s->is_remote ? remote_mount(s->remote, s->remote_cont, s->t.cont_info.ci_uuid, access,
					 epoch, true, fs)
			  : container_mount(s->t.poh, s->t.coh, access, epoch, &fs->dfs);
	if (rc == EINVAL)
		return ui_fail(
		    ui, -DER_INVAL,
		    "%s is not a POSIX container; `daos container clone` copies any type", s->text);
	if (rc == EIO || rc == EUCLEAN)
		return ui_fail_errno(ui, rc, "%s: failed to mount the container: " DAMAGE_ADVICE,
				     s->text);
	return ui_fail_errno(ui, rc, "%s: failed to mount the container", s->text);
}

int
side_mount(struct ui *ui, struct side *s, int access, daos_epoch_t epoch)
{
	return side_mount_into(ui, s, access, epoch, &s->fs);
}

void
fs_unmount(struct fs *fs)
{
	if (fs->dfs != NULL)
		dfs_umount(fs->dfs);
	fs->dfs = NULL;
	remote_unmount(fs);
}

void
side_close(struct side *s)
{
	fs_unmount(&s->fs);
	mounts_fini(&s->mounts);
	s3_close(&s->fs);
	target_close(&s->t);
	remote_close(s->remote);
	s->remote = NULL;
}

json_t *
sides_json(const struct side *src, const struct side *dst)
{
	return json_pack("{s:s,s:s,s:s,s:s}", "src_pool", src->t.pool, "src_cont", src->t.cont,
			 "dst_pool", dst->t.pool, "dst_cont", dst->t.cont);
}

enum { HANDLES_WAIT_MS = 3000, HANDLES_PAUSE_MS = 100 };

bool
handles_await(uint32_t *waited_ms)
{
	*waited_ms += HANDLES_PAUSE_MS;
	return *waited_ms <= HANDLES_WAIT_MS && dc_sleep(HANDLES_PAUSE_MS * MS_NS) == 0;
}

int
side_objects_check(struct ui *ui, const struct side *s)
{
	daos_obj_id_t oid;
	int rc;

	if (!s->is_root || !s->t.opened || s->mover->opt.ignore_objects)
		return 0;
	rc = dc_program_object_find(s->t.coh, s->fs.epoch ?: s->shown_epoch, &oid);
	if (rc == -DER_NONEXIST)
		return 0;
	if (rc == 0)
		return ui_fail(
		    ui, -DER_NOTSUPPORTED,
		    "the files are complete, but %s also has objects that no directory "
		    "names, such as %" PRIu64 ".%" PRIu64
		    "; `daos container clone` copies those, and --ignore-objects accepts "
		    "that they are left out",
		    s->text, oid.hi, oid.lo);
	return ui_fail_der(ui, rc,
			   "the files are complete, but the search for other objects in %s has "
			   "failed; --ignore-objects skips it",
			   s->text);
}
