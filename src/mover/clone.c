/*
 * daos container clone: a new container with the objects of a snapshot.
 *
 * Objects refer to each other by id, so they keep their ids, and the new container hands out ids
 * beyond those of the source. Until it is whole it has a temporary label and only its owner can
 * open it. A run that was killed leaves that container and a snapshot of the same name behind, and
 * the next run with the same arguments removes both.
 */
#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include <daos_security.h>

#include "base/hash.h"
#include "client/dfs/core/superblock.h"
#include "client/lib/cont_private.h"
#include "client/lib/losses.h"
#include "client/quota/room.h"
#include "mover/copy.h"
#include "mover/objects.h"
#include "mover/side.h"
#include "toolkit/target/snap_advice.h"
#include "toolkit/target/create_advice.h"

struct clone {
	struct mover *mover;
	struct ui *ui; /* the mover's */
	struct side src, dst;
	/* The label of the unfinished container, which is also the name of our snapshot. */
	char temp[64];
	daos_epoch_t epoch; /* of the snapshot; 0: there is none yet */
	bool own_snapshot;
	json_t *settings;
	daos_prop_t *props; /* of the settings */
	uint64_t layout;
	struct progress progress;
};

/* --- the two sides --- */

static int
source_open(struct clone *c)
{
	const struct mover_options *opt = &c->mover->opt;
	const bool is_named = opt->snap != NULL || opt->epc != NULL;
	int rc = side_parse(c->mover, "--src", opt->src, false, &c->src);

	if (rc != 0)
		return rc;
	if (c->src.t.cont[0] == '\0' || !c->src.is_root)
		return ui_fail(
		    c->ui, -DER_INVAL,
		    "--src: %s is not a whole container; `daos filesystem copy` copies files",
		    c->src.text);
	if (c->src.mounts.nr > 0)
		return ui_fail(c->ui, -DER_INVAL,
			       "--src: a clone would have the files that the mount at %s/%s "
			       "covers; give daos://%s/%s for that, or use `daos filesystem copy`",
			       c->src.text, c->src.mounts.paths[0], c->src.t.pool, c->src.t.cont);
	c->epoch = c->src.shown_epoch;
	c->own_snapshot = !is_named && c->epoch == 0;
	rc = side_mounts_require(c->ui, &c->src);
	if (rc == 0)
		rc = c->ui->target_open(
		    c->ui, &c->src.t, c->own_snapshot ? DAOS_COO_RW : DAOS_COO_RO | COO_SNAPSHOTS);
	if (rc == 0 && is_named)
		rc = c->ui->snap_resolve(c->ui, &c->src.t, opt->snap, opt->epc, &c->epoch);
	return rc;
}

static int
destination_connect(struct clone *c)
{
	struct side *dst = &c->dst;
	daos_handle_t coh;
	int rc = side_parse(c->mover, "--dst", c->mover->opt.dst, false, dst);

	if (rc != 0)
		return rc;
	if (dst->local[0] != '\0' && !dst->exists) { /* a link to create, in the source's pool */
		dst->t = (struct target){0};
		memcpy(dst->t.pool, c->src.t.pool, sizeof(dst->t.pool));
	} else if (dst->exists || !dst->is_root ||
		   (dst->t.cont[0] != '\0' && !daos_label_is_valid(dst->t.cont))) {
		return ui_fail(c->ui, -DER_INVAL,
			       "--dst: %s is none of daos://POOL, daos://POOL/LABEL and a new path",
			       dst->text);
	}
	rc = c->ui->target_connect(c->ui, &dst->t, DAOS_PC_RW);
	if (rc != 0 || dst->t.cont[0] == '\0')
		return rc;
	rc = daos_cont_open(dst->t.poh, dst->t.cont, DAOS_COO_RO, &coh, NULL, NULL);
	if (rc == 0)
		daos_cont_close(coh, NULL);
	if (rc == 0 || rc == -DER_NO_PERM || rc == -DER_BUSY)
		return ui_fail_der(c->ui, -DER_EXIST, "--dst: container %s exists; name a new one",
				   dst->text);
	return rc == -DER_NONEXIST ? 0 : ui_fail_der(c->ui, rc, "--dst: %s", dst->text);
}

static int
leftovers_remove(struct clone *c)
{
	const char *dst = c->dst.local[0] != '\0' ? c->dst.local : c->dst.t.cont;
	uint64_t hash = hash_bytes(c->src.t.cont_info.ci_uuid, sizeof(uuid_t), 0);
	daos_epoch_t epoch = 0;
	uint32_t waited_ms = 0;
	int rc;

	hash = hash_bytes(c->dst.t.pool_info.pi_uuid, sizeof(uuid_t), hash);
	snprintf(c->temp, sizeof(c->temp), "unfinished-clone.%016" PRIx64,
		 hash_bytes(dst, strlen(dst), hash));
	do
		rc = dc_cont_discard(c->dst.t.poh, c->temp, false);
	while (rc == -DER_BUSY && handles_await(&waited_ms));
	if (rc == -DER_BUSY)
		return ui_fail(c->ui, rc, "another clone to %s is running", c->dst.text);
	if (rc != 0 && rc != -DER_NONEXIST)
		return ui_fail_der(c->ui, rc, "failed to destroy container %s", c->temp);
	rc = c->own_snapshot ? c->ui->snap_find(c->ui, &c->src.t, c->temp, &epoch) : 0;
	if (rc == 0 && epoch != 0 && (rc = snapshot_destroy(c->src.t.coh, epoch)) != 0)
		rc = ui_fail_der(c->ui, rc, "failed to destroy snapshot %s", c->temp);
	return rc;
}

/* --- the new container --- */

/* Get the properties that describe the objects, and an ACL for the owner alone. Call this after
 * taking the snapshot, so that the snapshot has no id beyond DAOS_PROP_CO_ALLOCED_OID. */
static int
object_props(struct clone *c, daos_prop_t **ret)
{
	static const uint32_t types[] = {DAOS_PROP_CO_LAYOUT_TYPE, DAOS_PROP_CO_LAYOUT_VER,
					 DAOS_PROP_CO_ROOTS, DAOS_PROP_CO_ALLOCED_OID};
	enum { NR = countof(types) };
	const char *owner_only = "A::OWNER@:rwdtTaAo";
	daos_prop_t *prop = daos_prop_alloc(NR + 1);
	struct daos_acl *acl = NULL;
	int rc;

	if (prop == NULL)
		return -DER_NOMEM;
	*ret = prop;
	prop->dpp_nr = NR;
	for (uint32_t i = 0; i < NR; i++)
		prop->dpp_entries[i].dpe_type = types[i];
	rc = daos_cont_query(c->src.t.coh, NULL, prop, NULL);
	if (rc == 0)
		rc = daos_acl_from_strs(&owner_only, 1, &acl);
	if (rc != 0)
		return rc;
	c->layout = prop->dpp_entries[0].dpe_val;
	prop->dpp_entries[prop->dpp_nr++] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl};
	return 0;
}

static int
container_create(struct clone *c)
{
	struct target *t = &c->dst.t;
	scoped_props *own = NULL, *all = NULL;
	int rc = settings_get(c->src.t.coh, true, &c->settings);

	if (rc == 0)
		rc = settings_props(c->settings, &c->props);
	if (rc == 0)
		rc = object_props(c, &own);
	if (rc == 0 && (all = daos_prop_merge(c->props, own)) == NULL)
		rc = -DER_NOMEM;
	if (rc != 0)
		return ui_fail_der(c->ui, rc, "failed to read the properties of %s", c->src.text);
	rc = daos_cont_create_with_label(t->poh, c->temp, all, NULL, NULL);
	if (rc == -DER_BUSY)
		return ui_fail(c->ui, rc, "failed to create %s: " CREATE_BUSY_ADVICE, c->dst.text);
	c->dst.created = rc == 0;
	if (rc == 0)
		rc = daos_cont_open(t->poh, c->temp, DAOS_COO_RW, &t->coh, &t->cont_info, NULL);
	t->opened = rc == 0;
	if (rc == 0)
		rc = settings_set_attrs(c->settings, t->coh);
	if (rc == 0)
		unprotected_tell(c->dst.mover, t->poh, t->coh, c->dst.text,
				 "create a new container, and fill it with 'daos filesystem copy', "
				 "because a clone keeps the class of every object");
	return ui_fail_der(c->ui, rc, "failed to create %s", c->dst.text);
}

/*
 * Is this the record of an orphan, a file that has lost its name and is still to be freed? These
 * are not cloned after a loss, because an outdated record may name the array of a live file. The
 * clone would not know of the loss, and its first sweep would free that array. Older containers
 * have their orphans in the superblock.
 */
static bool
is_orphan(daos_obj_id_t oid, const daos_key_t *dkey)
{
	if (oid.lo == 0 && (uint32_t)oid.hi == 0)
		return dkey->iov_len > strlen(ORPHAN_PREFIX) &&
		       memcmp(dkey->iov_buf, ORPHAN_PREFIX, strlen(ORPHAN_PREFIX)) == 0;
	return is_orphan_object(oid) && (uint32_t)oid.hi < ORPHAN_FIRST_HI + ORPHAN_OBJECTS_MAX;
}

static int
contents_copy(struct clone *c)
{
	struct objects_source src;
	struct objects_copy copy = {
	    .src = &src,
	    .dst_coh = c->dst.t.coh,
	    .progress = &c->progress,
	};
	char oid[OID_TEXT_LEN];
	struct dc_losses losses;
	int rc = dc_losses_query(c->src.t.coh, &losses);

	if (rc != 0)
		return ui_fail_der(c->ui, rc, "failed to query %s", c->src.text);
	if (losses.older_to != 0 && c->layout == DAOS_PROP_CO_LAYOUT_POSIX) {
		copy.skips = is_orphan;
		mover_tell(c->mover, MOVER_WARNING,
			   "%s has lost writes, and a clone cannot be fully repaired; for a "
			   "state from before its repair, use `daos filesystem copy`",
			   c->src.text);
	}
	c->progress = c->ui->progress_begin(c->ui, "cloning", "objects");
	rc = objects_source_init(&src, c->src.t.coh, c->epoch);
	if (rc == 0)
		rc = objects_copy(&copy);
	objects_source_fini(&src);
	progress_clear(&c->progress);
	oid_text(copy.failed_oid, oid);
	if (copy.class_refused)
		return ui_fail(
		    c->ui, rc,
		    "pool %s has too few targets or ranks for the class of object %s; use a "
		    "larger pool, or `daos filesystem copy` for a POSIX container",
		    c->dst.t.pool, oid);
	if (copy.failed)
		return ui_fail_der(c->ui, rc, "failed to copy object %s of %s", oid, c->src.text);
	return ui_fail_der(c->ui, rc, "failed to list the objects of %s", c->src.text);
}

static int
times_copy(struct clone *c)
{
	int rc = side_mount(c->ui, &c->src, O_RDONLY, c->epoch);

	/* With an older layout the clone would be read-only. */
	if (rc == 0 && c->src.fs.dfs->layout < LAYOUT_VERSION)
		rc = ui_fail_errno(
		    c->ui, dfs_cont_upgrade(c->dst.t.poh, c->dst.t.coh, &(struct dfs_upgrade){}),
		    "failed to upgrade the layout of %s", c->dst.text);
	if (rc == 0)
		rc = side_mount(c->ui, &c->dst, O_RDWR, 0);
	if (rc != 0)
		return rc;
	c->dst.fs.dfs->ignores_protection = true; /* the objects have the flags of chattr already */
	rc = times_clone(&c->src.fs, &c->dst.fs);
	return ui_fail_errno(c->ui, rc, "failed to set the times in %s", c->dst.text);
}

static int
user_copy(uint32_t project, const char *user, const char *path, void *arg)
{
	const struct clone *c = arg;

	return dc_cont_user_add(c->dst.t.coh, project, user, path);
}

/* Only root and the owner of the source may spend the quotas of its users. */
static int
may_charge_users(struct clone *c, bool *ret_may)
{
	scoped_props *theirs = NULL, *ours = NULL;
	const int rc = cont_prop_get(c->src.t.coh, DAOS_PROP_CO_OWNER, &theirs)
			   ?: cont_prop_get(c->dst.t.coh, DAOS_PROP_CO_OWNER, &ours);

	*ret_may = geteuid() == 0 || (rc == 0 && strcmp(theirs->dpp_entries->dpe_str,
							ours->dpp_entries->dpe_str) == 0);
	return rc == -DER_NO_PERM ? 0 : rc;
}

/* Give the clone the source's users under the same numbers, because the ids of the objects contain
 * those numbers. This comes last, so that no user's quota stops the clone. */
static int
users_copy(struct clone *c)
{
	bool may;
	int rc;

	if (!dc_cont_has_user_directories(c->src.t.coh))
		return 0;
	rc = may_charge_users(c, &may);
	if (rc == 0 && may)
		rc = dc_cont_users_each(c->src.t.coh, user_copy, c);
	else if (rc == 0)
		mover_tell(c->mover, MOVER_WARNING,
			   "the files of %s count only for you, because you do not own %s",
			   c->dst.text, c->src.text);
	return ui_fail_der(c->ui, rc, "failed to charge the users of %s", c->dst.text);
}

/* Give the container its label, its path and the ACL of the source. */
static int
container_publish(struct clone *c)
{
	const struct daos_prop_entry *acl = daos_prop_entry_get(c->props, DAOS_PROP_CO_ACL);
	struct target *t = &c->dst.t;
	int rc = cont_label_set(t->coh, t->cont[0] != '\0' ? t->cont : DAOS_PROP_NO_CO_LABEL);

	if (rc != 0)
		return ui_fail_der(c->ui, rc, "failed to set the label of %s", c->dst.text);
	if (t->cont[0] == '\0')
		uuid_unparse_lower(t->cont_info.ci_uuid, t->cont);
	rc = c->dst.local[0] != '\0' ? duns_link_cont(t->poh, t->cont, c->dst.local) : 0;
	if (rc != 0)
		return ui_fail_errno(c->ui, rc, "failed to create path %s", c->dst.text);
	c->dst.created = false; /* it stays, whatever follows */
	rc = acl != NULL ? daos_cont_overwrite_acl(t->coh, acl->dpe_val_ptr, NULL) : 0;
	return ui_fail_der(c->ui, rc, "failed to set the ACL of %s", c->dst.text);
}

static int
clone_run(struct clone *c)
{
	int rc = source_open(c);

	if (rc == 0)
		rc = destination_connect(c);
	if (rc == 0)
		rc = leftovers_remove(c);
	if (rc != 0)
		return rc;
	ends_defer();
	rc = c->own_snapshot ? daos_cont_create_snap(c->src.t.coh, &c->epoch, c->temp, NULL) : 0;
	if (rc != 0)
		return ui_fail_der(c->ui, rc, "failed to create a snapshot of %s%s", c->src.text,
				   snap_advice(rc));
	rc = container_create(c);
	if (rc == 0)
		rc = contents_copy(c);
	if (rc == 0 && c->layout == DAOS_PROP_CO_LAYOUT_POSIX)
		rc = times_copy(c) ?: users_copy(c);
	return rc != 0 ? rc : container_publish(c);
}

int
mover_clone(struct mover *mover)
{
	struct clone c = {
	    .mover = mover, .ui = mover->ui, .src.must_be_here = true, .dst.must_be_here = true};
	int rc = clone_run(&c), snap_rc = 0;
	char uuid[37];

	if (rc == 0)
		mover->response = sides_json(&c.src, &c.dst);
	fs_unmount(&c.src.fs);
	fs_unmount(&c.dst.fs);
	uuid_unparse_lower(c.dst.t.cont_info.ci_uuid, uuid);
	if (c.dst.created)
		dc_cont_discard(c.dst.t.poh, c.dst.t.opened ? uuid : c.temp, true);
	if (c.own_snapshot && c.epoch != 0)
		snap_rc = snapshot_destroy(c.src.t.coh, c.epoch);
	if (rc == 0 && snap_rc != 0)
		rc = ui_fail_der(c.ui, snap_rc, "failed to destroy snapshot %s of %s", c.temp,
				 c.src.text);
	json_decref(c.settings);
	daos_prop_free(c.props);
	side_close(&c.src);
	side_close(&c.dst);
	return rc;
}
