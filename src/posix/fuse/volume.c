/*
 * The containers within a mount: the one that the options name, those that directories link to, and
 * without a container in the options, any that a program names. A container stays open while the
 * kernel knows one of its files.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include <daos/common.h>

#include "base/hash.h"
#include "client/core/advice.h"
#include "client/dfs/names/cont_link.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/session.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

enum { INO_BITS_SHIFT = 52, ERR_BYTES = 256 };

static struct volume *
volume_new(struct dfuse *d, const char *pool, const char *cont)
{
	struct volume *vol = calloc(1, sizeof(*vol));

	if (vol == NULL)
		return NULL;
	vol->d = d;
	vol->refs = 1;
	list_init(&vol->link);
	snprintf(vol->pool, sizeof(vol->pool), "%s", pool != NULL ? pool : "");
	snprintf(vol->cont, sizeof(vol->cont), "%s", cont != NULL ? cont : "");
	return vol;
}

static void
volume_disconnect(struct volume *vol)
{
	if (vol->dfs != NULL)
		dfs_umount(vol->dfs);
	if (daos_handle_is_valid(vol->coh))
		daos_cont_close(vol->coh, NULL);
	if (daos_handle_is_valid(vol->poh))
		daos_pool_disconnect(vol->poh, NULL);
	vol->dfs = NULL;
	vol->coh = vol->poh = DAOS_HDL_INVAL;
}

void
volume_put(struct volume *vol)
{
	bool last;

	if (refs_drop_unless_last(&vol->refs, 1))
		return;
	dfuse_lock(vol->d);
	last = --vol->refs == 0;
	if (last) {
		list_del(&vol->link);
		record_free(vol->saved);
	}
	dfuse_unlock(vol->d);
	if (!last)
		return;
	if (vol->free != NULL) {
		vol->free(vol);
		return;
	}
	catalog_destroy(vol->catalog);
	dfs_hints_destroy(vol->hints);
	volume_disconnect(vol);
	free(vol);
}

/* --- connecting --- */

static int
fail_der(char *err, size_t len, const char *what, const char *name, int rc, const char *advice)
{
	snprintf(err, len, "%s %s: %s(%d): %s%s%s", what, name, d_errstr(rc), rc, d_errdesc(rc),
		 agent_advice(rc), advice);
	return rc == -DER_NO_PERM ? EACCES : daos_der2errno(rc);
}

/* ERESTART: aggregation has passed the epoch of a snapshot. */
static bool
is_gone(int rc)
{
	return rc == ENOENT || rc == ERESTART;
}

/* A user who may only read the container gets it read-only. */
static int
cont_mount(struct volume *vol, const char *cont, char *err, size_t err_len)
{
	const struct dfuse_conf *conf = &vol->d->conf;
	bool of_snapshot =
	    vol == vol->d->home && (conf->snap_name != NULL || conf->snap_epoch != 0);
	bool is_home = vol == vol->d->home, read_only = conf->read_only;
	char advice[ADVICE_LEN];
	int rc = -DER_NO_PERM;

	if (!read_only)
		rc = daos_cont_open(vol->poh, cont, DAOS_COO_RW, &vol->coh, NULL, NULL);
	if (rc == -DER_NO_PERM) {
		read_only = true;
		rc = daos_cont_open(vol->poh, cont, DAOS_COO_RO | (of_snapshot ? COO_SNAPSHOTS : 0),
				    &vol->coh, NULL, NULL);
	}
	if (rc != 0)
		return fail_der(err, err_len, "cannot open container", cont, rc,
				cont_advice(rc, vol->pool, cont, "r (read)", advice));
	if (is_home && read_only && !conf->read_only)
		fprintf(stderr,
			"dfuse: you may not write container %s, so %s is read-only; its owner can "
			"change that with `daos container update-acl`\n",
			cont, conf->mountpoint);
	if (of_snapshot)
		rc = dfs_mount_snap(vol->poh, vol->coh, O_RDONLY, conf->snap_epoch, conf->snap_name,
				    &vol->dfs);
	else
		rc =
		    dfs_mount_as_made(vol->poh, vol->coh, read_only ? O_RDONLY : O_RDWR, &vol->dfs);
	if (of_snapshot && is_gone(rc))
		snprintf(err, err_len,
			 "cannot mount container %s: it has no such snapshot%s%s; `daos container "
			 "list-snaps %s %s` shows those that exist",
			 cont, conf->snap_name != NULL ? " as " : "", conf->snap_name ?: "",
			 vol->pool, cont);
	else if (rc != 0)
		snprintf(err, err_len, "cannot mount container %s: %s", cont,
			 rc == EINVAL ? "it is not of type POSIX; create one with --type=POSIX"
				      : strerror(rc));
	return rc;
}

/* pool and cont may be NULL. */
static int
volume_connect(struct volume *vol, const char *pool, const char *cont, char *err, size_t err_len)
{
	/* A read-write handle would be closed when its user may no longer create containers. */
	int rc = pool != NULL
		     ? daos_pool_connect(pool, vol->d->conf.sys, DAOS_PC_RO, &vol->poh, NULL, NULL)
		     : 0;
	char advice[ADVICE_LEN];

	/* A successor would give a further container up, with its open files. */
	if (rc == -DER_AGENT_COMM && vol != vol->d->home && vol->d->resuming &&
	    vol->d->conf.role == ROLE_SUCCESSOR)
		successor_fail(vol->d, "the agent has not answered");
	if (rc != 0)
		return fail_der(err, err_len, "cannot connect to pool", pool, rc,
				pool_advice(rc, pool, false, advice));
	return cont != NULL ? cont_mount(vol, cont, err, err_len) : 0;
}

/* An attribute that has become invalid must not keep a successor from serving. */
static int
attribute_excuse(struct dfuse *d, int rc, char *err)
{
	char text[2 * ERR_BYTES];

	if (rc != EINVAL || !d->resuming || d->conf.role != ROLE_SUCCESSOR)
		return rc;
	snprintf(text, sizeof(text), "%.*s; the mount goes on without it", ERR_BYTES, err);
	user_tell(d, text);
	err[0] = '\0';
	return 0;
}

static int
volume_ready(struct volume *vol, char *err, size_t err_len)
{
	char pool[DAOS_UUID_STR_SIZE], cont[DAOS_UUID_STR_SIZE];
	uuid_t pool_uuid, cont_uuid;
	int rc = attribute_excuse(vol->d, catalog_create(vol, err, err_len), err);

	if (rc != 0)
		return rc;
	if (vol->dfs != NULL) {
		dfs_serve(vol->dfs);
		dc_cont_uuids(vol->coh, pool_uuid, cont_uuid);
		uuid_unparse_lower(pool_uuid, pool);
		uuid_unparse_lower(cont_uuid, cont);
		snprintf(vol->uns_attr, sizeof(vol->uns_attr), DUNS_XATTR_FMT, "POSIX", pool, cont);
		vol->generation_bits = il_name_hash(vol->dfs->epoch, vol->uns_attr);
		vol->hints = dfs_hints_create(vol->dfs);
	}
	if (vol != vol->d->home)
		vol->id_bits = hash_u64(il_name_hash(
		    hash_u64(il_name_hash(vol->generation_bits, vol->pool)), vol->cont));
	rc = cache_read(&vol->d->conf, vol->coh, &vol->cache, err, err_len);
	if (attribute_excuse(vol->d, rc, err) != 0)
		return EINVAL;
	delegs_begin(vol);
	behind_begin(vol);
	return 0;
}

static void
enlist_locked(struct volume *vol)
{
	vol->ino_bits = (ino_t)vol->d->volume_nr++ << INO_BITS_SHIFT;
	list_push_back(&vol->d->volumes, &vol->link);
}

/* --- takeovers --- */

/* A successor that has opened the container again replaces the handles, if the new ones fit. */
static int
volume_save(struct volume *vol)
{
	struct saved_volume *s = vol->saved;
	char *handles = NULL;
	size_t bytes = 0;
	FILE *f = open_memstream(&handles, &bytes);
	int rc = f == NULL ? ENOMEM : vol->dfs != NULL ? handles_export(vol, f) : 0;

	if (f != NULL && fclose(f) != 0)
		rc = ENOMEM;
	if (rc == 0 && s != NULL) {
		s->data_bytes = 0;
		if (sizeof(*s) + bytes <= s->head.bytes) {
			memcpy(s->data, handles, bytes);
			s->data_bytes = bytes;
		}
	} else if (rc == 0 && (s = vol->saved = volume_record(vol, handles, bytes)) != NULL) {
		sscanf(vol->uns_attr, "DAOS.POSIX://%36[^/]/%36s", s->pool_uuid, s->cont_uuid);
		s->head.kind = RECORD_VOLUME;
	}
	free(handles);
	return rc == 0 && s == NULL ? ENOMEM : rc;
}

static bool
may_pass(int rc)
{
	return rc == EIO || rc == ETIMEDOUT || rc == EHOSTUNREACH || rc == EAGAIN || rc == EBUSY ||
	       rc == ENOMEM;
}

static int
saved_import(struct volume *vol, struct saved_volume *s)
{
	FILE *f = fmemopen(
	    s->data, min(s->data_bytes, s->head.bytes - offsetof(struct saved_volume, data)), "r");
	const int rc = f != NULL ? handles_import(vol, false, f) : ENOENT;

	if (f != NULL)
		fclose(f);
	return rc;
}

/* After a crash, only the handles of the mount's own container have been held all along. A label
 * may name another container by now. */
static int
volume_reconnect(struct volume *vol, struct saved_volume *s, char *err, size_t err_len)
{
	struct dfuse *d = vol->d;
	bool held = s->data_bytes > 0 && (vol == d->home || state_get()->clean);
	int rc = held ? saved_import(vol, s) : ENOENT;

	if (s->cont_uuid[0] == '\0')
		return volume_connect(vol, s->pool[0] != '\0' ? s->pool : NULL, NULL, err, err_len);
	vol->inherited = rc == 0;
	if (rc != 0 && d->conf.role == ROLE_TRIAL) {
		snprintf(err, err_len, "the new dfuse cannot use the container's handle: %s%s",
			 strerror(rc),
			 rc == EPROTONOSUPPORT
			     ? "; first run 'dmg pool upgrade' with release 10.0.0"
			 : rc == EINVAL ? "; it may have been closed, so mount again"
			 : rc == EROFS  ? "; unmount it, and run `daos filesystem upgrade`"
			 : may_pass(rc) ? "; check that daos_agent and the servers run"
					: "");
		return rc;
	}
	if (rc != 0) {
		const bool closed = !held || rc == EINVAL, unanswered = may_pass(rc);

		volume_disconnect(vol);
		if (vol == d->home)
			d->conf.snap_epoch = s->epoch;
		rc = volume_connect(vol, s->pool_uuid, s->cont_uuid, err, err_len);
		/* New handles would cost the locks, and the next successor gets the old ones. */
		if (rc == 0 && unanswered)
			successor_fail(d, "the agent or the servers have answered too late");
		/* While the handle may be open, the fault may be this node's certificate. */
		if ((rc == EACCES || rc == EPERM) && closed)
			rc = ESTALE;
	}
	if (rc == 0)
		dfs_resume(vol->dfs, s->mount_id, state_get()->start_nr);
	return rc;
}

struct volume *
volume_resume(struct dfuse *d, struct saved_volume *s)
{
	struct volume *vol = volume_new(d, s->pool, s->cont);
	struct list *later = d->volumes.next;
	char err[ERR_BYTES] = "out of memory";

	if (vol == NULL || volume_reconnect(vol, s, err, sizeof(err)) != 0 ||
	    volume_ready(vol, err, sizeof(err)) != 0) {
		user_tell(d, err);
		if (vol != NULL)
			volume_put(vol);
		return NULL;
	}
	vol->saved = s;
	vol->ino_bits = s->ino_bits;
	if (!vol->inherited)
		volume_save(vol);
	dfuse_lock(d);
	d->volume_nr = max(d->volume_nr, (s->ino_bits >> INO_BITS_SHIFT) + 1);
	while (later != &d->volumes &&
	       list_entry(later, struct volume, link)->ino_bits <= vol->ino_bits)
		later = later->next;
	list_push_back(later, &vol->link);
	dfuse_unlock(d);
	return vol;
}

/* The list is in the order of ino_bits. */
struct volume *
volume_next(struct dfuse *d, struct volume *vol)
{
	const ino_t bits = vol != NULL ? vol->ino_bits + 1 : 0;
	struct volume *found = NULL;
	struct list *pos;

	if (vol != NULL)
		volume_put(vol);
	dfuse_lock(d);
	list_for_each (pos, &d->volumes) {
		vol = list_entry(pos, struct volume, link);
		if (found == NULL && vol->dfs != NULL && vol->ino_bits >= bits) {
			found = vol;
			vol->refs++;
		}
	}
	dfuse_unlock(d);
	return found;
}

/* --- the mount's own container --- */

static int
root_get(struct volume *vol, struct node **ret_node)
{
	struct stat st;
	dfs_obj_t *obj;
	int rc;

	if (vol->dfs == NULL)
		return node_of_frame(vol, ret_node);
	if (vol == vol->d->home && vol->d->conf.role == ROLE_SUCCESSOR) /* it may be unreadable */
		rc =
		    dfs_obj_at(vol->dfs, vol->dfs->root_oid, S_IFDIR, (daos_obj_id_t){0}, "", &obj);
	else
		rc = dfs_lookup(vol->dfs, "/", vol->dfs->amode | O_PATH, &obj, NULL, &st);
	return rc == 0 ? node_get(vol, obj, ret_node) : rc;
}

/* A daos:// path that reaches a link names another container than the one that was opened. */
static int
link_refuse(const struct volume *vol, const char *path, char *err, size_t err_len)
{
	struct dfs_link_path found;

	if (path == NULL || vol->dfs == NULL || dfs_cont_link_find(vol->dfs, path, 0, &found) != 0)
		return 0;
	snprintf(err, err_len, "--path: %s links to another container; use --pool %s --cont %s",
		 found.path, found.link.pool, found.link.cont);
	return EREMOTE;
}

/* A successor gets ESTALE if the container or the snapshot has gone, or the right to open it. */
int
volume_home(struct dfuse *d, char *err, size_t err_len)
{
	struct dfuse_conf *conf = &d->conf;
	struct volume *vol;
	int rc;

	advice_log_quiet();
	rc = daos_init();
	if (rc != 0)
		return fail_der(err, err_len, "cannot start", "the client library", rc, "");
	vol = d->home = volume_new(d, conf->pool, conf->cont);
	if (vol == NULL)
		return ENOMEM;
	enlist_locked(vol);
	if (d->resuming)
		rc = volume_reconnect(vol, record_at(state_get()->home), err, err_len);
	else if (conf->read_handles != NULL)
		rc = handles_read(vol, conf->read_handles, conf->read_only, err, err_len);
	else
		rc = volume_connect(vol, conf->pool, conf->cont, err, err_len);
	if (rc == 0)
		rc = volume_ready(vol, err, err_len);
	if (rc == 0 && !d->resuming)
		rc = link_refuse(vol, conf->rel_path, err, err_len);
	if (rc == 0 && !d->resuming && (rc = volume_save(vol)) == 0)
		state_get()->home = record_off(vol->saved);
	if (rc == 0 && !d->resuming && conf->dump_handles != NULL)
		rc = handles_dump(vol, conf->dump_handles, err, err_len);
	if (rc == 0 && (rc = root_get(vol, &d->root)) != 0)
		snprintf(err, err_len, "cannot open the root directory: %s", strerror(rc));
	if (rc == 0 && conf->role == ROLE_SUCCESSOR) {
		vol->saved = record_at(state_get()->home);
		if (!vol->inherited)
			volume_save(vol);
	}
	if (rc == 0 && vol->dfs != NULL)
		conf->read_only = vol->dfs->amode == O_RDONLY;
	if (rc == 0 && vol->dfs != NULL && vol->dfs->epoch != 0)
		conf->local_locks = true;
	volume_put(vol);
	return d->resuming && is_gone(rc) ? ESTALE : rc;
}

/* --- further containers --- */

static struct volume *
find_locked(struct dfuse *d, const char *pool, const char *cont)
{
	struct list *pos;

	list_for_each (pos, &d->volumes) {
		struct volume *vol = list_entry(pos, struct volume, link);

		if (vol != d->home && strcmp(vol->pool, pool) == 0 &&
		    strcmp(vol->cont, cont) == 0) {
			vol->refs++;
			return vol;
		}
	}
	return NULL;
}

/* cont "": the pool itself. */
static int
volume_get(struct dfuse *d, const char *pool, const char *cont, struct volume **ret_vol)
{
	char err[ERR_BYTES];
	struct volume *fresh;
	int rc;

	dfuse_lock(d);
	*ret_vol = find_locked(d, pool, cont);
	dfuse_unlock(d);
	if (*ret_vol != NULL)
		return 0;
	fresh = volume_new(d, pool, cont);
	if (fresh == NULL)
		return ENOMEM;
	rc = volume_connect(fresh, pool, cont[0] != '\0' ? cont : NULL, err, sizeof(err));
	if (rc == 0)
		rc = volume_ready(fresh, err, sizeof(err));
	if (rc == 0 && (rc = volume_save(fresh)) != 0)
		snprintf(err, sizeof(err), "cannot keep the handles of %.128s", cont);
	if (rc == 0) {
		dfuse_lock(d);
		*ret_vol = find_locked(d, pool, cont);
		if (*ret_vol == NULL) {
			*ret_vol = fresh;
			enlist_locked(fresh);
			fresh->saved->ino_bits = fresh->ino_bits;
		}
		dfuse_unlock(d);
	} else if (rc != ENOENT) {
		D_WARN("%s\n", err);
	}
	if (*ret_vol != fresh)
		volume_put(fresh);
	return rc;
}

/* A container that fails may have been destroyed, and another may have its label now. */
static int
root_of(struct dfuse *d, const char *pool, const char *cont, struct node **ret_node)
{
	int rc = EIO;

	for (int try = 0; rc != 0 && try < 2; try++) {
		struct volume *vol;

		rc = volume_get(d, pool, cont, &vol);
		if (rc != 0)
			break;
		rc = root_get(vol, ret_node);
		if (rc != 0) {
			dfuse_lock(d);
			list_del(&vol->link);
			list_init(&vol->link);
			dfuse_unlock(d);
		}
		volume_put(vol);
	}
	if (rc == 0)
		tend_soon(d, (*ret_node)->name_hash == 0);
	return rc;
}

int
volume_lookup(struct volume *frame, const char *name, struct node **ret_node)
{
	bool is_pool = frame->pool[0] != '\0';
	uuid_t uuid;
	int rc;

	if (!daos_label_is_valid(name) && uuid_parse(name, uuid) != 0)
		return ENOENT;
	rc = root_of(frame->d, is_pool ? frame->pool : name, is_pool ? name : "", ret_node);
	return rc == EINVAL ? ENOTSUP : rc;
}

/* Follow a user's link to her own container, if she has admitted dfuse's user. The answer holds
 * while the container is open, because removing the entry closes the handle. */
static int
root_if_admitted(struct dfuse *d, const char *pool, const char *cont, uid_t uid,
		 struct node **ret_node)
{
	struct volume *open;
	bool known;
	int rc;

	dfuse_lock(d);
	open = find_locked(d, pool, cont);
	dfuse_unlock(d);
	known = open != NULL && open->admitted_by == uid;
	if (open != NULL)
		volume_put(open);
	if (!known && !dfs_cont_link_is_admitted(d->conf.sys, pool, cont, uid))
		return EACCES;
	rc = root_of(d, pool, cont, ret_node);
	if (rc == 0 && !known)
		(*ret_node)->vol->admitted_by = uid;
	return rc;
}

/* On a mount for several users, not every link counts, because anybody could otherwise borrow the
 * rights of dfuse's own user. */
int
volume_follow(struct volume *vol, dfs_obj_t *dir, struct node **ret_node)
{
	char text[DUNS_MAX_XATTR_LEN + 1], pool[DAOS_UUID_STR_SIZE], cont[DAOS_UUID_STR_SIZE];
	daos_size_t len = sizeof(text) - 1;
	struct dfs_known known;

	if (!S_ISDIR(dir->mode) || vol->d->conf.no_links)
		return ENODATA;
	dfs_obj_known(dir, &known);
	if ((known.e.flags & E_XATTRS) == 0 || vol->dfs->epoch != 0 ||
	    (vol->d->conf.multi_user && (known.e.mode & (S_IWGRP | S_IWOTH)) != 0) ||
	    dfs_getxattr(vol->dfs, dir, DUNS_XATTR_NAME, text, &len) != 0)
		return ENODATA;
	text[len] = '\0';
	if (strcmp(text, vol->uns_attr) == 0 ||
	    sscanf(text, "DAOS.POSIX://%36[-0-9a-fA-F]/%36[-0-9a-fA-F]", pool, cont) != 2)
		return ENODATA;
	/* The directory itself stays reachable, so that a link to nothing can be removed. */
	if (vol->d->conf.multi_user && known.e.uid != vol->d->uid && known.e.uid != 0)
		return root_if_admitted(vol->d, pool, cont, known.e.uid, ret_node) == 0 ? 0
											: ENODATA;
	return root_of(vol->d, pool, cont, ret_node) == 0 ? 0 : ENODATA;
}

static bool
shares_pool(const struct volume *a, const struct volume *b)
{
	return daos_handle_is_valid(b->poh) && strcmp(a->pool, b->pool) == 0;
}

void
volumes_count(struct dfuse *d, uint64_t *ret_pool_nr, uint64_t *ret_cont_nr)
{
	struct list *pos;

	*ret_pool_nr = *ret_cont_nr = 0;
	list_for_each (pos, &d->volumes) {
		const struct volume *vol = list_entry(pos, struct volume, link);
		struct list *first = d->volumes.next;

		while (first != pos && !shares_pool(vol, list_entry(first, struct volume, link)))
			first = first->next;
		*ret_pool_nr += first == pos && daos_handle_is_valid(vol->poh);
		*ret_cont_nr += vol->dfs != NULL;
	}
}

/* --- space --- */

/* Data goes to the bulk tier where there is one. Where new files count for their creator, the
 * caller sees that quota. */
static int
raw_space(struct volume *vol, const dfs_obj_t *obj, uid_t uid, struct dfs_space *ret_space)
{
	daos_obj_id_t oid = obj != NULL ? obj->oid : (daos_obj_id_t){0};
	uint32_t project;
	bool fresh;

	if (vol->dfs != NULL && dfs_project_for(vol->dfs, oid, uid, &project) == 0 && project != 0)
		oid.lo = project_lo(0, project);
	dfuse_lock(vol->d);
	fresh = vol->space_ns != 0 && dfuse_now_ns() - vol->space_ns <= SECOND_NS &&
		vol->space_project == project_of(oid);
	*ret_space = vol->space;
	dfuse_unlock(vol->d);
	if (fresh || !daos_handle_is_valid(vol->poh))
		return 0;
	if (dfs_space_get(vol->poh, vol->dfs, oid, ret_space) != 0)
		return EIO;
	dfuse_lock(vol->d);
	vol->space = *ret_space;
	vol->space_project = project_of(oid);
	vol->space_ns = dfuse_now_ns();
	dfuse_unlock(vol->d);
	return 0;
}

int
volume_space(struct volume *vol, const dfs_obj_t *obj, uid_t uid, struct dfs_space *ret_space)
{
	struct dfs_known known = {0};
	int rc = raw_space(vol, obj, uid, ret_space);

	if (obj != NULL)
		dfs_obj_known((dfs_obj_t *)obj, &known);
	if (rc == 0)
		dfs_space_scale(vol->dfs, &known.e, ret_space);
	return rc;
}
