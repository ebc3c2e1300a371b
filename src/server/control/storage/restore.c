/*
 * Restores an engine's directory from its drives (restore.h). An engine with metadata on its drives
 * keeps a mirror of its small files on each of them. If its directory is empty, this file reads the
 * mirrors, checks that they are of one engine and fit the configuration, and writes the newest into
 * the directory.
 */
#include "server/control/storage/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/control/host.h"
#include "runtime/xs.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/layout.h"
#include "server/control/storage/storage_internal.h"
#include "server/control/storage/volume.h"
#include "server/engine/storage/mirror_file.h"
#include "server/engine/storage/superblock.h"
#include "store/crypt/crypt.h"
#include "store/dev/spread.h"

#define RESTORED_FILE ".restored" /* a line for the log; written before the other files */

struct drive {
	const char *name;
	uuid_t set;          /* the set of drives that its label names, or null */
	bool in_use;         /* by a process or a mount */
	Rec__Mirror *mirror; /* of MIRROR_ENGINE, or NULL */
	int rc;              /* the result of reading that mirror */
};

/* What the drives of one engine hold. */
struct holdings {
	const struct conf_engine *e;
	struct arena arena;
	struct drive drives[SERVER_BULK_MAX];
	const struct drive *newest; /* NULL: none has a mirror */
	struct arena service_arena;
	Rec__Mirror *service; /* the newest of MIRROR_SERVICE, or NULL */
};

static void
holdings_fini(struct holdings *h)
{
	arena_fini(&h->arena);
	arena_fini(&h->service_arena);
}

static bool
same_engine(const Rec__Mirror *a, const Rec__Mirror *b)
{
	return uuid_compare(a->uuid.data, b->uuid.data) == 0;
}

static bool
has_set(const Rec__Mirror *mirror, const uuid_t set)
{
	const Rec__MirrorPiece *piece = mirror_piece(mirror, SET_FILE);

	return piece != NULL && piece->data.len == sizeof(uuid_t) &&
	       uuid_compare(piece->data.data, set) == 0;
}

/* --- reading --- */

static int co_fn
drive_read(struct arena *a, const char *name, enum mirror_kind kind, Rec__Mirror **ret_msg)
{
	char path[PATH_MAX];
	struct dev_dir *dir;
	uint32_t slot;
	int rc =
	    disks_path("/sys", name, path) ? dev_dir_open_part(path, true, &dir) : -DER_NONEXIST;

	if (rc != 0)
		return rc == -DER_NOMEM ? rc : -DER_NONEXIST;
	rc = mirror_read(a, dir, kind, ret_msg, &slot);
	dev_dir_close(dir);
	return rc;
}

static void co_fn
engine_read(struct holdings *h, const struct conf_bulk *b, struct drive *d)
{
	char why[CONF_ERR_LEN];
	struct device device;

	d->name = b->name;
	if (b->device) {
		d->rc = device_probe(b->name, &device, why);
		if (d->rc != 0 || device.info.label_rc != 0 || device.info.foreign[0] != '\0')
			return;
		uuid_copy(d->set, device.info.id.set);
		d->in_use = volume_idle(device.path) == -EBUSY;
	}
	d->rc = drive_read(&h->arena, b->name, MIRROR_ENGINE, &d->mirror);
	if (d->mirror != NULL && (h->newest == NULL || d->mirror->seq > h->newest->mirror->seq))
		h->newest = d;
}

/* Read the drive's mirror of the management service's files. A state can be large, so only the
 * newest stays in memory. */
static void co_fn
service_read(struct holdings *h, struct drive *d)
{
	struct arena arena = {0};
	Rec__Mirror *msg;
	int rc = drive_read(&arena, d->name, MIRROR_SERVICE, &msg);

	if (rc == -DER_NOMEM)
		d->rc = rc;
	if (rc != 0 || !same_engine(msg, h->newest->mirror) ||
	    (h->service != NULL && msg->seq <= h->service->seq)) {
		arena_fini(&arena);
		return;
	}
	arena_fini(&h->service_arena);
	h->service_arena = arena;
	h->service = msg;
}

static int co_fn
holdings_read(void *arg)
{
	struct holdings *h = arg;

	for (unsigned i = 0; i < h->e->bulk_nr; i++)
		engine_read(h, &h->e->bulk[i], &h->drives[i]);
	for (unsigned i = 0; i < h->e->bulk_nr; i++)
		if (h->drives[i].mirror != NULL)
			service_read(h, &h->drives[i]);
	return 0;
}

/* --- judging --- */

static struct dev_roles
roles_of(const Rec__Mirror *mirror)
{
	const Rec__MirrorPiece *piece = mirror_piece(mirror, ROLES_FILE);
	char digits[DEV_ROLES_DEVICE_MAX + 1] = "";

	if (piece != NULL && piece->data.len > 0)
		snprintf(digits, sizeof(digits), "%.*s", (int)piece->data.len, piece->data.data);
	return dev_roles_parse(digits, strcspn(digits, "\n"));
}

/* Check that no drive is of another engine, or in use. *ret_nr is the number of drives that belong
 * to the engine of the newest mirror. */
static int
drives_check(const struct holdings *h, uint32_t *ret_nr, char why[CONF_ERR_LEN])
{
	const Rec__Mirror *newest = h->newest->mirror;

	*ret_nr = 0;
	for (const struct drive *d = h->drives; d < h->drives + h->e->bulk_nr; d++) {
		if (d->mirror != NULL && !same_engine(d->mirror, newest))
			return refuse(why, -DER_MISMATCH,
				      "%.100s is a drive of rank %u from host %.64s, and %.100s of "
				      "another engine, rank %u from host %.64s; correct "
				      "'bdev_list' and restart daos_server",
				      h->newest->name, newest->rank, newest->host, d->name,
				      d->mirror->rank, d->mirror->host);
		if (d->mirror == NULL && !has_set(newest, d->set))
			continue;
		if (d->in_use)
			return refuse(why, -DER_BUSY,
				      "%.200s is in use; stop what uses it and restart daos_server",
				      d->name);
		(*ret_nr)++;
	}
	return 0;
}

/* Demand that most of the engine's drives are here. A drive that was replaced, and is used again in
 * another server, must not make that server restore the rank. */
static int
majority_check(const struct holdings *h, uint32_t nr, uint32_t all_nr, char why[CONF_ERR_LEN])
{
	const Rec__Mirror *newest = h->newest->mirror;
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	if (2 * nr + (strcmp(host, newest->host) == 0) > all_nr)
		return 0;
	return refuse(why, -DER_NONEXIST,
		      "%.200s is a drive of rank %u from host %.64s, but only %u of its %u drives "
		      "are here; attach the others and restart daos_server",
		      h->newest->name, newest->rank, newest->host, nr, all_nr);
}

static int
holdings_check(const struct server_conf *conf, const struct holdings *h, char why[CONF_ERR_LEN])
{
	const Rec__Mirror *newest = h->newest->mirror;
	const struct conf_engine *e = h->e;
	struct dev_roles roles = roles_of(newest);
	uint32_t nr;
	int rc = drives_check(h, &nr, why);

	if (rc != 0)
		return rc;
	if (strcmp(newest->system_name, conf->name) != 0)
		return refuse(why, -DER_MISMATCH,
			      "%.200s is a drive of system '%.64s', not of '%s'; correct "
			      "'bdev_list' or 'name' and restart daos_server",
			      h->newest->name, newest->system_name, conf->name);
	/* A VMD does not list a drive that has died. */
	if (newest->target_nr != *e->targets ||
	    !(layout_roles_equal(&roles, &e->roles) || (e->has_vmd && e->bulk_nr < roles.nr)))
		return refuse(why, -DER_MISMATCH,
			      "%.200s is a drive of rank %u, which has %u targets and %u drives; "
			      "configure these with their roles, also those that have failed, and "
			      "restart daos_server",
			      h->newest->name, newest->rank, newest->target_nr, roles.nr);
	rc = majority_check(h, nr, roles.nr, why);
	return rc != 0 ? rc : layout_check(conf, e, why);
}

/* --- writing --- */

static int
path_sync(const char *path)
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	return fd >= 0 && fsync(fd) == 0 ? 0 : -DER_IO;
}

static const char *
path_of(const struct conf_engine *e, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s", e->scm_dir, name);
	return path;
}

static int
note_write(const struct holdings *h)
{
	const Rec__Mirror *newest = h->newest->mirror;
	char path[PATH_MAX];
	FILE *f = fopen(path_of(h->e, RESTORED_FILE, path), "we");

	if (f == NULL)
		return err_from_errno(errno);
	fprintf(f, "rank %u of host %s was restored from its drives", newest->rank, newest->host);
	for (const struct drive *d = h->drives; d < h->drives + h->e->bulk_nr; d++)
		if (d->mirror != NULL && d->mirror->seq < newest->full_seq)
			fprintf(f, "; %s is older than the others", d->name);
	return fclose(f) != 0 ? -DER_IO : path_sync(path);
}

static int
directory_write(const struct server_conf *conf, const struct holdings *h, char why[CONF_ERR_LEN])
{
	const char *dir = h->e->scm_dir;
	int rc = control_device_format(conf, h->e, why);

	if (rc != 0)
		return rc;
	rc = host_dir_make(dir, 0700);
	rc = rc != 0 ? err_from_errno(-rc) : note_write(h);
	if (rc == 0 && h->service != NULL)
		rc = mirror_scatter(dir, MIRROR_SERVICE, h->service);
	if (rc == 0)
		rc = mirror_scatter(dir, MIRROR_ENGINE, h->newest->mirror);
	if (rc != 0)
		return refuse(why, rc,
			      "cannot restore %.200s from the drives: %s; correct that and restart "
			      "daos_server",
			      dir, err_text(rc));
	return 0;
}

/* Restore the engine's directory, or only check that. Returns 1 if it is restored or could be, 0 if
 * the drives have no mirror, or an error. */
static int
restore(const struct server_conf *conf, const struct conf_engine *e, bool only_check,
	char why[CONF_ERR_LEN])
{
	CLEANUP(holdings_fini)
	struct holdings h = {.e = e};
	int rc = storage_run(holdings_read, &h);

	for (unsigned i = 0; rc == 0 && i < e->bulk_nr; i++)
		if (h.drives[i].rc == -DER_DF_INCOMPT || h.drives[i].rc == -DER_NOMEM)
			rc = h.drives[i].rc;
	if (rc != 0)
		return refuse(why, rc, "cannot read the engine's drives: %s%s",
			      rc == -DER_DF_INCOMPT ? "a later release wrote them; install that one"
						    : err_text(rc),
			      rc == -DER_DF_INCOMPT ? ""
						    : "; correct that and restart daos_server");
	if (h.newest == NULL)
		return 0;
	rc = holdings_check(conf, &h, why);
	if (rc == 0 && !only_check)
		rc = directory_write(conf, &h, why);
	return rc != 0 ? rc : 1;
}

/* --- describing --- */

struct description {
	const char *name;
	struct arena arena;
	Rec__Mirror *mirror, *service;
	uint32_t file_roles;
};

static int
role_note(const char *name, uint64_t size, void *arg)
{
	*(uint32_t *)arg |= dev_role_of(name);
	return 0;
}

static int co_fn
description_read(void *arg)
{
	struct description *d = arg;
	struct dev_dir *dir = storage_bulk_open(d->name);
	int rc = dir != NULL ? dir->ops->list(dir, role_note, &d->file_roles) : -DER_NONEXIST;

	dev_dir_close(dir);
	if (rc == 0 && drive_read(&d->arena, d->name, MIRROR_SERVICE, &d->service) != 0)
		d->service = NULL;
	return rc != 0 ? rc : drive_read(&d->arena, d->name, MIRROR_ENGINE, &d->mirror);
}

/* NULL: the drive has no copy of the service's state, or an encrypted one. */
static Rec__Image *
copy_unseal(struct description *d)
{
	const Rec__MirrorPiece *first =
	    d->service != NULL ? mirror_piece(d->service, COPY_FILE) : NULL;
	uint64_t len = first != NULL ? first->file_bytes : 0;
	uint8_t *buf = len > 0 && len <= SEALED_MAX ? arena_alloc(&d->arena, len) : NULL;
	Rec__Image *image;

	if (buf == NULL || mirror_join(d->service, COPY_FILE, buf, len) != 0 ||
	    unseal(&d->arena, buf, len, &rec__image__descriptor, &image) != 0)
		return NULL;
	return image;
}

/* The ranks that the system had and this one's fault path, according to the drive's copy. */
static json_t *
copy_describe(struct description *d)
{
	const Rec__Image *image = copy_unseal(d);
	CLEANUP(freep)
	char *list = NULL;
	uint32_t *ranks, nr = 0;
	const struct st_rank *own;
	struct state *st;
	json_t *facts;

	if (image == NULL || image_state(image, &st) != 0)
		return NULL;
	ranks = arena_alloc(&d->arena, st->rank_nr * sizeof(*ranks));
	for (uint32_t i = 0; ranks != NULL && i < st->rank_nr; i++)
		if (st->ranks[i]->state != SYS_ST_REMOVED)
			ranks[nr++] = st->ranks[i]->rank;
	list = nr > 0 ? cli_ranks_text(ranks, nr, false) : NULL;
	own = state_rank(st, d->mirror->rank);
	facts = json_pack("{s:I,s:I,s:s,s:o}", "term", (json_int_t)image->term, "index",
			  (json_int_t)image->index, "ranks", list, "fault_path",
			  cli_json_text(own != NULL ? own->fault_domain : ""));
	state_destroy(st);
	return facts;
}

static bool
is_missing(const Rec__Mirror *own, const char *name)
{
	const Rec__MirrorPiece *piece = mirror_piece(own, name);

	return piece == NULL || piece->file_bytes == 0;
}

json_t *
restore_describe(const char *name)
{
	struct description d = {.name = name};
	json_t *facts = NULL;

	if (storage_run(description_read, &d) == 0) {
		struct dev_roles roles = roles_of(d.mirror);
		json_t *names = json_array();

		for (uint32_t i = 0; i < roles.nr; i++)
			json_array_append_new(names, json_string(dev_role_names(roles.of[i])));
		facts = json_pack("{s:o,s:o,s:I,s:I,s:o,s:b,s:b,s:o?}", "system",
				  cli_json_text(d.mirror->system_name), "host",
				  cli_json_text(d.mirror->host), "rank", (json_int_t)d.mirror->rank,
				  "targets", (json_int_t)d.mirror->target_nr, "roles", names,
				  "only_logs", d.file_roles == DEV_ROLE_WAL, "encrypted",
				  !is_missing(d.mirror, KEYRING_FILE), "copy", copy_describe(&d));
	}
	arena_fini(&d.arena);
	return facts;
}

/* --- the calls --- */

static bool
exists(const struct conf_engine *e, const char *name)
{
	char path[PATH_MAX];

	return access(path_of(e, name, path), F_OK) == 0;
}

/* Return whether the engine's directory has to be restored. That is also so after a restoration
 * that was interrupted. */
static bool
is_empty(const struct conf_engine *e)
{
	return !storage_formatted(e->scm_dir) ||
	       (restore_is_pending(e, NULL) && !exists(e, SB_DEV_NAME));
}

bool
restore_all(struct server_conf *conf, bool only_check)
{
	bool any = false;

	for (struct conf_engine *e = conf->engines; e < conf->engines + conf->engines_count; e++) {
		char why[CONF_ERR_LEN];
		int rc;

		if ((dev_roles_any(&e->roles) & DEV_ROLE_META) == 0 || !is_empty(e))
			continue;
		rc = restore(conf, e, only_check, why);
		e->restorable = rc == 1;
		e->unrestorable = rc < 0 ? conf_printf(conf->file, "%s", why) : NULL;
		e->unread = rc == -DER_NOMEM;
		if (rc < 0)
			conf_warn(conf->file, e->bulk[0].key, "%s", why);
		any |= e->restorable && !only_check;
	}
	return any;
}

static int
complete_check(const struct conf_engine *e, char why[CONF_ERR_LEN])
{
	CLEANUP(holdings_fini)
	struct holdings h = {.e = e};
	Rec__Mirror own = REC__MIRROR__INIT;
	int rc = mirror_gather(&h.arena, e->scm_dir, MIRROR_ENGINE, &own);
	const Rec__MirrorPiece *set = mirror_piece(&own, SET_FILE);
	const char *name = is_missing(&own, SB_DEV_NAME) ? SB_DEV_NAME : KEYRING_FILE;

	if ((rc != 0 && rc != -DER_NONEXIST) || set == NULL || set->data.len != sizeof(uuid_t) ||
	    !is_missing(&own, name) ||
	    (!is_missing(&own, SB_DEV_NAME) && !key_source_is_set(e->keys)))
		return 0;
	if (storage_run(holdings_read, &h) != 0 || h.newest == NULL ||
	    !has_set(h.newest->mirror, set->data.data) || is_missing(h.newest->mirror, name))
		return 0;
	return refuse(why, -DER_NONEXIST,
		      "%.200s has lost its %s; move the directory away and restart daos_server, "
		      "which restores it from the mirror on %.100s",
		      e->scm_dir, name, h.newest->name);
}

int
restore_check_complete(const struct server_conf *conf, char why[CONF_ERR_LEN])
{
	int rc = 0;

	for (const struct conf_engine *e = conf->engines;
	     rc == 0 && e < conf->engines + conf->engines_count; e++)
		if (e->unread)
			rc = refuse(why, -DER_NOMEM, "%.400s", e->unrestorable);
		else if ((dev_roles_any(&e->roles) & DEV_ROLE_META) != 0 && !is_empty(e))
			rc = complete_check(e, why);
	return rc;
}

bool
restore_is_pending(const struct conf_engine *e, char text[CONF_ERR_LEN])
{
	char path[PATH_MAX];
	FILE *f = fopen(path_of(e, RESTORED_FILE, path), "re");

	if (f == NULL)
		return false;
	if (text != NULL && fgets(text, CONF_ERR_LEN, f) == NULL)
		text[0] = '\0';
	(void)fclose(f);
	return storage_formatted(e->scm_dir) && !storage_has_replica(e->scm_dir) &&
	       !exists(e, PENDING_FILE);
}

void
restore_confirm(const struct conf_engine *e)
{
	char path[PATH_MAX];

	if (unlink(path_of(e, RESTORED_FILE, path)) == 0)
		(void)path_sync(e->scm_dir);
}

/* Exchange the two orders of the engine's drives. A format goes by the order in the configuration,
 * and an engine by the places that its drives have. */
static void
places_swap(struct conf_engine *e)
{
	struct dev_roles roles = e->roles;

	e->roles = e->listed_roles;
	e->listed_roles = roles;
	for (unsigned i = 0; i < e->bulk_nr; i++) {
		const char *name = e->bulk[i].name, *key = e->bulk[i].key;
		bool device = e->bulk[i].device;

		e->bulk[i] = e->listed_bulk[i];
		e->listed_bulk[i] = (struct conf_bulk){name, key, device};
	}
}

void
restore_undo(const struct server_conf *conf, unsigned idx)
{
	static const Rec__Mirror nothing = REC__MIRROR__INIT;
	struct conf_engine *e = &conf->engines[idx];
	char path[PATH_MAX];

	(void)unlink(path_of(e, SB_DEV_NAME, path));
	for (int kind = 0; kind < MIRROR_KIND_NR; kind++)
		(void)mirror_scatter(e->scm_dir, kind, &nothing);
	restore_confirm(e);
	places_swap(e);
}

void
restore_redo(const struct server_conf *conf, unsigned idx)
{
	char why[CONF_ERR_LEN];

	if (restore(conf, &conf->engines[idx], false, why) == 1)
		places_swap(&conf->engines[idx]);
}
