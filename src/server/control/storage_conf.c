/* The storage tiers of an engine in daos_server.yml: see server_conf.h. */
#include <stdio.h>
#include <string.h>

#include <daos_errno.h>

#include "server/control/server_conf.h"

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
    {CONF_LIST_KEY(CONF_STRINGS, struct conf_storage, bdev_list)},
    {TIER(CONF_NUMBER, bdev_size), .max = UINT32_MAX, .what = "a number of GiB"},
    {TIER(CONF_BOOL, bdev_discard)},
    {"scm_list", CONF_UNUSED},
    {"bdev_busid_range", CONF_UNUSED},
    {"bdev_number", CONF_UNUSED},
    {"bdev_roles", CONF_UNUSED},
    {"scm_hugepages_disabled", CONF_UNUSED},
    {0},
};

/* One tier that is being checked. */
struct tier {
	struct conf_file *file;
	struct conf_engine *engine;
	const struct conf_storage *s;
	unsigned engine_idx, idx;
	char key[64];
	char *err;
};

static const char *
key(struct tier *t, const char *name)
{
	snprintf(t->key, sizeof(t->key), "engines[%u].storage[%u].%s", t->engine_idx, t->idx, name);
	return t->key;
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
	if (t->engine->scm_dir != NULL)
		return conf_bad(t->err, t->file, key(t, "scm_mount"),
				"only one tier of an engine may have it");
	warn_if(t, s->bdev_list_count > 0, "bdev_list", beside);
	warn_if(t, s->bdev_size != NULL, "bdev_size", beside);
	warn_if(t, s->bdev_discard != CONF_UNSET, "bdev_discard", beside);
	t->engine->scm_dir = s->scm_mount;
	t->engine->scm_bytes = s->scm_size != NULL ? *s->scm_size * GIB : 0;
	return check_path(t, "scm_mount", s->scm_mount);
}

static int
check_bulk(struct tier *t)
{
	const struct conf_storage *s = t->s;
	struct conf_engine *e = t->engine;

	if (s->class == STORAGE_RAM || s->class == STORAGE_DCPM)
		return conf_bad(t->err, t->file, key(t, "scm_mount"), "it is missing");
	if (s->class != STORAGE_FILE)
		return conf_bad(t->err, t->file, key(t, "class"),
				"bulk data needs 'class: file' with 'bdev_list: [DIRECTORY]'");
	if (s->bdev_list_count != 1 || e->nvme_dir != NULL)
		return conf_bad(t->err, t->file, key(t, "bdev_list"),
				"an engine needs one directory for bulk data");
	warn_if(t, s->scm_size != NULL, "scm_size", "without 'scm_mount'");
	e->nvme_dir = s->bdev_list[0];
	e->nvme_bytes = s->bdev_size != NULL ? *s->bdev_size * GIB : 0;
	e->nvme_discard = s->bdev_discard == CONF_TRUE;
	return check_path(t, "bdev_list", s->bdev_list[0]);
}

int
storage_conf_check(struct server_conf *conf, unsigned idx, char err[CONF_ERR_LEN])
{
	struct conf_engine *e = &conf->engines[idx];
	struct tier t = {.file = conf->file, .engine = e, .engine_idx = idx, .err = err};

	for (t.idx = 0; t.idx < e->storage_count; t.idx++) {
		int rc;

		t.s = &e->storage[t.idx];
		rc = t.s->scm_mount != NULL ? check_scm(&t) : check_bulk(&t);
		if (rc != 0)
			return rc;
	}
	snprintf(t.key, sizeof(t.key), "engines[%u].storage", idx);
	if (e->scm_dir == NULL)
		return conf_bad(err, t.file, t.key, "no tier has 'scm_mount'");
	for (unsigned i = 0; i < idx; i++)
		if (strcmp(conf->engines[i].scm_dir, e->scm_dir) == 0)
			return conf_bad(err, t.file, t.key, "'%.200s' is engines[%u]'s too",
					e->scm_dir, i);
	return 0;
}
