/*
 * Parses and checks the list `storage` of an engine in daos_server.yml (server_conf.h). Each entry
 * is a tier. One tier names the directory scm_mount, and the others list devices or directories.
 * This file fills in the engine's devices and their roles: data, metadata or log ("wal").
 */
#include <stdio.h>
#include <string.h>

#include <daos_errno.h>

#include "server/control/storage/disks.h"
#include "server/control/storage/layout.h"
#include "server/control/storage/vmd.h"
#include "server/control/config/server_conf.h"

#define GIB                  (1ull << 30)
#define TIER(_type, _member) CONF_KEY(_type, struct conf_storage, _member)

static const char *const class_words[] = {
    [STORAGE_RAM] = "ram",   [STORAGE_DCPM] = "dcpm", [STORAGE_NVME] = "nvme",
    [STORAGE_FILE] = "file", [STORAGE_KDEV] = "kdev", NULL,
};

const struct conf_field storage_conf_fields[] = {
    {TIER(CONF_WORD, class), .required = true, .words = class_words},
    {TIER(CONF_STRING, scm_mount)},
    {TIER(CONF_NUMBER, scm_size), .max = UINT32_MAX, .what = "a number of GiB"},
    {CONF_LIST_KEY(CONF_STRINGS, struct conf_storage, scm_list)},
    {CONF_LIST_KEY(CONF_STRINGS, struct conf_storage, bdev_list)},
    {CONF_LIST_KEY(CONF_STRINGS, struct conf_storage, bdev_roles)},
    {TIER(CONF_NUMBER, bdev_size), .max = UINT32_MAX, .what = "a number of GiB"},
    {TIER(CONF_BOOL, bdev_discard)},
    {"bdev_busid_range", CONF_UNUSED},
    {"bdev_number", CONF_UNUSED},
    {"scm_hugepages_disabled", CONF_UNUSED},
    {0},
};

/* One tier that is being checked. */
struct tier {
	struct conf_file *file;
	struct conf_engine *engine;
	const struct conf_storage *s;
	unsigned engine_idx, idx;
	bool has_scm; /* an earlier tier had scm_mount */
	char key[64];
	char *err;
};

static const char *
key(struct tier *t, const char *name)
{
	snprintf(t->key, sizeof(t->key), "engines[%u].storage[%u].%s", t->engine_idx, t->idx, name);
	return t->key;
}

static const char *
key_kept(struct tier *t, const char *name)
{
	const char *kept = conf_printf(t->file, "%s", key(t, name));

	return kept != NULL ? kept : name;
}

static bool
has_role(const struct conf_storage *s, const char *role)
{
	for (unsigned i = 0; i < s->bdev_roles_count; i++)
		if (strcmp(s->bdev_roles[i], role) == 0)
			return true;
	return false;
}

static uint32_t
roles_named(const struct conf_storage *s)
{
	return (has_role(s, "data") ? DEV_ROLE_DATA : 0) |
	       (has_role(s, "meta") ? DEV_ROLE_META : 0) | (has_role(s, "wal") ? DEV_ROLE_WAL : 0);
}

/* Return which of the roles "meta" and "wal" any tier of devices has. */
static uint32_t
roles_wanted(const struct conf_engine *e)
{
	uint32_t roles = 0;

	for (unsigned i = 0; i < e->storage_count; i++)
		if (e->storage[i].scm_mount == NULL)
			roles |= roles_named(&e->storage[i]);
	return roles & ~DEV_ROLE_DATA;
}

/* Return the roles of a tier's devices. If no tier has "wal", the logs go with the metadata. */
static uint32_t
roles_of(const struct conf_engine *e, const struct conf_storage *s)
{
	uint32_t roles = e->by_roles ? roles_named(s) : 0;

	if ((roles & DEV_ROLE_META) != 0 && roles_wanted(e) == DEV_ROLE_META)
		roles |= DEV_ROLE_WAL;
	return roles != 0 ? roles : DEV_ROLE_DATA;
}

static int
check_path(struct tier *t, const char *name, const char *path)
{
	if (path[0] == '/')
		return 0;
	return conf_bad(t->err, t->file, key(t, name), "'%.200s' is not an absolute path", path);
}

static void
warn_if(struct tier *t, bool given, const char *name, const char *why)
{
	if (given)
		conf_warn(t->file, key(t, name), "it has no effect %s", why);
}

static int
check_scm(struct tier *t)
{
	static const char beside[] = "beside 'scm_mount'; bulk data needs a tier of its own";
	const struct conf_storage *s = t->s;

	if (s->class == STORAGE_NVME || s->class == STORAGE_KDEV)
		return conf_bad(t->err, t->file, key(t, "scm_mount"),
				"it goes only with the classes file, ram and dcpm");
	if (t->has_scm)
		return conf_bad(t->err, t->file, key(t, "scm_mount"),
				"only one tier of an engine may have it");
	warn_if(t, s->bdev_list_count > 0, "bdev_list", beside);
	warn_if(t, s->bdev_size != NULL, "bdev_size", beside);
	warn_if(t, s->bdev_discard != CONF_UNSET, "bdev_discard", beside);
	warn_if(t, s->bdev_roles_count > 0, "bdev_roles", beside);
	warn_if(t, s->scm_list_count > 0 && s->class != STORAGE_DCPM, "scm_list",
		"without 'class: dcpm'");
	warn_if(t, s->scm_list_count > 1 && s->class == STORAGE_DCPM, "scm_list",
		"beyond its first device");
	if (s->class == STORAGE_DCPM && s->scm_list_count > 0 && t->engine->scm_device == NULL) {
		t->engine->scm_device = s->scm_list[0];
		t->engine->scm_key = key_kept(t, "scm_list");
	} else if (s->class == STORAGE_RAM && !t->engine->by_roles &&
		   (roles_wanted(t->engine) | (roles_named(s) & ~DEV_ROLE_DATA)) == 0) {
		t->engine->scm_in_ram = true;
		t->engine->scm_key = key_kept(t, "class");
	}
	t->has_scm = true;
	if (t->engine->by_roles && (roles_wanted(t->engine) & DEV_ROLE_META) != 0)
		warn_if(t, s->scm_size != NULL, "scm_size",
			"with metadata on devices; 'memory_budget' limits the memory");
	else if (s->scm_size != NULL)
		t->engine->scm_bytes = *s->scm_size * GIB;
	return check_path(t, "scm_mount", s->scm_mount);
}

static int
check_names(struct tier *t)
{
	const struct conf_storage *s = t->s;
	int rc = 0;

	if (s->bdev_list_count == 0)
		return conf_bad(t->err, t->file, key(t, "bdev_list"), "it is missing");
	for (unsigned i = 0; rc == 0 && i < s->bdev_list_count; i++) {
		if (s->class != STORAGE_NVME)
			rc = check_path(t, "bdev_list", s->bdev_list[i]);
		else if (!disks_is_pci_address(s->bdev_list[i]))
			rc = conf_bad(
			    t->err, t->file, key(t, "bdev_list"),
			    "'%.200s' is not a PCI address such as 0000:81:00.0; a path needs "
			    "'class: kdev'",
			    s->bdev_list[i]);
	}
	for (unsigned i = 0; rc == 0 && s->class != STORAGE_FILE && i < s->bdev_roles_count; i++)
		if (strcmp(s->bdev_roles[i], "wal") != 0 && strcmp(s->bdev_roles[i], "meta") != 0 &&
		    strcmp(s->bdev_roles[i], "data") != 0)
			rc = conf_bad(t->err, t->file, key(t, "bdev_roles"),
				      "'%.64s' is none of: wal, meta, data", s->bdev_roles[i]);
	return rc;
}

/* Handle a tier of devices without the role "data", in an engine that does not place its files by
 * roles. One such device can hold the file system of scm_mount, and the others stay unused. */
static void
take_for_metadata(struct tier *t)
{
	struct conf_engine *e = t->engine;
	bool taken = has_role(t->s, "meta") && e->scm_device == NULL;

	if (taken) {
		e->scm_device = t->s->bdev_list[0];
		e->scm_device_required = true;
		e->scm_key = key_kept(t, "bdev_list");
	}
	if (t->s->bdev_list_count > taken)
		conf_warn(
		    t->file, key(t, "bdev_list"),
		    "%.200s is not used: metadata and logs are together in 'scm_mount', on at most "
		    "one device",
		    t->s->bdev_list[taken]);
}

static int
check_bulk(struct tier *t)
{
	const struct conf_storage *s = t->s;
	bool device = s->class != STORAGE_FILE;
	struct conf_engine *e = t->engine;
	uint32_t roles = roles_of(e, s), data_nr = 0;
	uint32_t first = dev_roles_device(&e->roles, DEV_ROLE_DATA, 0);
	bool data = (roles & DEV_ROLE_DATA) != 0;
	int rc;

	if (s->class == STORAGE_RAM || s->class == STORAGE_DCPM)
		return conf_bad(t->err, t->file, key(t, "scm_mount"), "it is missing");
	rc = check_names(t);
	if (rc != 0)
		return rc;
	warn_if(t, s->scm_size != NULL, "scm_size", "without 'scm_mount'");
	warn_if(t, s->scm_list_count > 0, "scm_list", "without 'scm_mount'");
	warn_if(t, device && s->bdev_size != NULL, "bdev_size",
		"on a device, all of which is used");
	if (!e->by_roles && device && s->bdev_roles_count > 0 && !has_role(s, "data")) {
		take_for_metadata(t);
		return 0;
	}
	warn_if(t, !e->by_roles && (has_role(s, "meta") || has_role(s, "wal")), "bdev_roles",
		"beyond 'data': metadata and logs stay on the file system of 'scm_mount'");
	for (unsigned i = 0; i < e->bulk_nr; i++)
		data_nr += (e->roles.of[i] & DEV_ROLE_DATA) != 0;
	if (e->bulk_nr + s->bdev_list_count > SERVER_BULK_MAX ||
	    (data && data_nr + s->bdev_list_count > *e->targets))
		return conf_bad(t->err, t->file, key(t, "bdev_list"),
				"an engine may have one for each of its %u targets, and at most %d",
				*e->targets, SERVER_BULK_MAX);
	if (data && data_nr > 0 &&
	    (e->bulk[first].device != device ||
	     (!device && (s->bdev_size != NULL) != (e->nvme_bytes != 0))))
		return conf_bad(
		    t->err, t->file, key(t, "class"),
		    "all bulk tiers of an engine must be devices, or directories with 'bdev_size', "
		    "or directories without it");
	for (unsigned i = 0; i < s->bdev_list_count; i++) {
		e->roles.of[e->roles.nr++] = (uint8_t)roles;
		e->bulk[e->bulk_nr++] =
		    (struct conf_bulk){s->bdev_list[i], key_kept(t, "bdev_list"), device};
	}
	warn_if(t, !data && !device && s->bdev_size != NULL, "bdev_size",
		"without the role 'data'");
	if (data && !device && s->bdev_size != NULL)
		e->nvme_bytes += *s->bdev_size * GIB * s->bdev_list_count;
	e->nvme_discard |= s->bdev_discard == CONF_TRUE;
	return 0;
}

/* Check the tier as if it listed the drives behind each Intel VMD, which is a controller that hides
 * several drives behind one PCI address. */
static int
check_bulk_expanded(const struct tier *t)
{
	struct conf_storage s = *t->s;
	struct tier expanded = *t;
	char *names[VMD_LIST_MAX];

	if (s.class == STORAGE_NVME) {
		int nr = vmd_expand(t->file, t->engine, t->s, names);

		if (nr < 0)
			return conf_bad(t->err, t->file, key(&expanded, "bdev_list"),
					"out of memory");
		s.bdev_list = names;
		s.bdev_list_count = nr;
	}
	expanded.s = &s;
	return check_bulk(&expanded);
}

/* Choose the layout of the engine's storage. What the tiers mean depends on how the storage was
 * formatted, so this comes first. */
static int
check_layout(struct server_conf *conf, struct conf_engine *e, char err[CONF_ERR_LEN])
{
	const char *meta_device = NULL;
	bool pmem = false;

	for (const struct conf_storage *s = e->storage; s < e->storage + e->storage_count; s++) {
		if (e->scm_mount == NULL)
			e->scm_mount = s->scm_mount;
		pmem |= s->class == STORAGE_DCPM && s->scm_list_count > 0;
		if (meta_device == NULL && s->class != STORAGE_FILE && s->bdev_list_count > 0 &&
		    has_role(s, "meta") && !has_role(s, "data"))
			meta_device = s->bdev_list[0];
	}
	e->scm_dir = e->scm_mount;
	if (e->scm_mount == NULL || pmem)
		return 0;
	return layout_choose(conf, e, roles_wanted(e), meta_device, err);
}

int
storage_conf_check(struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN])
{
	struct conf_engine *e = &conf->engines[idx];
	struct tier t = {.file = conf->file, .engine = e, .engine_idx = idx, .err = err};
	int rc = check_layout(conf, e, err);

	for (t.idx = 0; rc == 0 && t.idx < e->storage_count; t.idx++) {
		t.s = &e->storage[t.idx];
		rc = t.s->scm_mount != NULL ? check_scm(&t) : check_bulk_expanded(&t);
	}
	if (rc != 0)
		return rc;
	snprintf(t.key, sizeof(t.key), "engines[%u].storage", idx);
	if (!t.has_scm || e->scm_mount == NULL)
		return conf_bad(err, t.file, t.key, "no tier has 'scm_mount'");
	for (unsigned i = 0; i < idx; i++)
		if (strcmp(conf->engines[i].scm_mount, e->scm_mount) == 0)
			return conf_bad(err, t.file, t.key, "'%.200s' is engines[%u]'s too",
					e->scm_mount, i);
	return layout_restore(conf, e, t.key, err);
}
