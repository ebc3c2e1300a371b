/*
 * vos_dump: looking inside the files of an engine that does not run.
 *
 * The directories are opened for looking only (dev_dir_open_files_ro), and an overlay lies over
 * them: whatever recovery writes stays in memory. The pool is then opened read-only as well, so the
 * log is replayed in memory and nothing is reclaimed. What is said of findings comes from the log
 * messages of the store.
 */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "server/vos_dump/dump.h"
#include "store/crypt/crypt.h"
#include "store/dev/spread.h"

/* --- targets of a directory ------------------------------------------------------------------ */

static int
add_target(struct dump *d, const struct target_name *t)
{
	struct target_name *more = realloc(d->targets, (d->target_nr + 1) * sizeof(*more));

	if (more == NULL)
		return -DER_NOMEM;
	d->targets = more;
	d->targets[d->target_nr++] = *t;
	return 0;
}

static int
note_target(const char *name, uint64_t size, void *arg)
{
	static const char suffix[] = ".heap";
	struct dump *d = arg;
	size_t len = strlen(name), base = len - (sizeof(suffix) - 1);
	struct target_name t = {0};
	char uuid[CONT_TEXT], *end;

	if (len <= sizeof(suffix) || strcmp(name + base, suffix) != 0 || base >= sizeof(t.name))
		return 0;
	memcpy(t.name, name, base);
	if (base < CONT_TEXT + 1 || name[CONT_TEXT - 1] != '.')
		return 0;
	memcpy(uuid, name, CONT_TEXT - 1);
	uuid[CONT_TEXT - 1] = '\0';
	t.idx = (uint32_t)strtoul(t.name + CONT_TEXT, &end, 10);
	if (uuid_parse(uuid, t.pool) != 0 || *end != '\0')
		return 0;
	t.named = d->sb != NULL && sb_pool_find(d->sb, t.pool) != NULL;
	return add_target(d, &t);
}

static bool
has_target(const struct dump *d, const char *name)
{
	uint32_t i;

	for (i = 0; i < d->target_nr && strcmp(d->targets[i].name, name) != 0; i++)
		;
	return i < d->target_nr;
}

int
dump_add_missing(struct dump *d)
{
	uint32_t i, k;
	int rc = 0;

	for (i = 0; d->sb != NULL && i < d->sb->pool_nr; i++) {
		struct target_name t = {.named = true};
		char uuid[CONT_TEXT];

		uuid_copy(t.pool, d->sb->pools[i].uuid);
		uuid_unparse_lower(t.pool, uuid);
		for (k = 0; rc == 0 && k < d->sb->target_nr; k++) {
			t.idx = k;
			snprintf(t.name, sizeof(t.name), "%s.%u", uuid, k);
			if (!has_target(d, t.name))
				rc = add_target(d, &t);
		}
	}
	return rc;
}

struct find_name {
	const char *name;
	bool found;
};

static int
is_name(const char *name, uint64_t size, void *arg)
{
	struct find_name *f = arg;

	f->found = f->found || strcmp(name, f->name) == 0;
	return 0;
}

static struct key_source
key_options(const struct dump *d)
{
	return (struct key_source){cli_value(d->cli, "key-file"), cli_value(d->cli, "key-command")};
}

static int co_fn
load_superblock(struct dump *d)
{
	struct find_name f = {.name = SB_DEV_NAME};
	bool is_new = false;
	int rc;

	rc = d->dir->ops->list(d->dir, is_name, &f);
	if (rc != 0 || !f.found)
		return rc;
	d->sb_rc = sb_open(d->dir, d->xs, &d->sb, &is_new);
	if (d->sb_rc != 0)
		d->sb = NULL;
	if (d->sb_rc == -DER_CSUM && key_source_is_set(key_options(d)))
		fprintf(stderr,
			"WARNING: vos_dump: " SB_DEV_NAME " cannot be decrypted; if " KEYRING_FILE
			" is missing or is another engine's, intact files look damaged\n");
	return 0;
}

/* --- opening --------------------------------------------------------------------------------- */

static bool
is_dir(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static bool
is_same_dir(const char *a, const char *b)
{
	struct stat sa, sb;

	return stat(a, &sa) == 0 && stat(b, &sb) == 0 && sa.st_dev == sb.st_dev &&
	       sa.st_ino == sb.st_ino;
}

/* Whether path has files of the second tier. */
static bool
has_data(const char *path)
{
	DIR *dir = opendir(path);
	bool found = false;
	struct dirent *de;

	while (dir != NULL && !found && (de = readdir(dir)) != NULL) {
		size_t len = strlen(de->d_name);

		found = len > 5 && strcmp(de->d_name + len - 5, ".data") == 0;
	}
	if (dir != NULL)
		closedir(dir);
	return found;
}

/* --nvme, or the neighbour called nvme when the directory itself has no such files. */
static int
find_nvme(struct dump *d)
{
	const char *given = cli_value_nth(d->cli, "nvme", 0);
	char *text;

	if (given != NULL && is_same_dir(given, d->path))
		return 0;
	if (given != NULL) {
		d->nvme_path = strdup(given);
		return d->nvme_path == NULL ? -DER_NOMEM : 0;
	}
	if (has_data(d->path))
		return 0;
	if (asprintf(&text, "%s/../nvme", d->path) < 0)
		return -DER_NOMEM;
	if (is_dir(text) && has_data(text))
		d->nvme_path = text;
	else
		free(text);
	return 0;
}

/* An engine that was killed keeps its lock until the last of its threads is back from the disk. */
static int
open_dir(struct dump *d, const char *path, struct dev_dir **ret_dir)
{
	enum { TRIES_MAX = 150, PAUSE_US = 20000 };
	bool force = cli_flag(d->cli, "force-read");
	int rc;

	for (int n = 0;; n++) {
		rc = dev_dir_open_files_ro(path, force, ret_dir);
		if (rc != -DER_BUSY || n == TRIES_MAX)
			break;
		usleep(PAUSE_US);
	}
	if (rc == -DER_BUSY)
		return cli_fail(d->cli, rc,
				"%s: an engine has these files open; stop it first (or use "
				"--force-read to look at what may be changing)",
				path);
	return rc == 0 ? 0 : cli_fail_der(d->cli, rc, "%s", path);
}

/* The lock of the metadata tier also keeps the engine off its devices. */
static int
open_bulk(struct dump *d)
{
	enum { PARTS_MAX = 128 };
	const char *paths[PARTS_MAX] = {d->nvme_path}, *failed;
	uint32_t nr = 1;
	int rc;

	while (nr < PARTS_MAX && (paths[nr] = cli_value_nth(d->cli, "nvme", nr)) != NULL)
		nr++;
	if (nr == 1 && is_dir(d->nvme_path))
		return open_dir(d, d->nvme_path, &d->nvme);
	rc = dev_dir_open_spread(paths, nr, nr, true, &d->nvme, &failed);
	return rc == 0 ? 0 : cli_fail_der(d->cli, rc, "%s", failed);
}

static int
note_role(const char *name, uint64_t size, void *arg)
{
	*(uint32_t *)arg |= dev_role_of(name);
	return 0;
}

static int
open_dirs(struct dump *d)
{
	struct key_source keys = key_options(d);
	char why[CRYPT_ERR_LEN];
	struct dev_dir **lower;
	int rc;

	if (keys.file != NULL && keys.command != NULL)
		return cli_fail(d->cli, -DER_INVAL, "give either --key-file or --key-command");
	rc = open_dir(d, d->path, &d->scm);
	if (rc != 0)
		return rc;
	rc = find_nvme(d);
	if (rc == 0 && d->nvme_path != NULL) {
		uint32_t roles = DEV_ROLE_DATA;

		rc = open_bulk(d);
		if (rc != 0)
			return rc;
		rc = dev_dir_tiers(d->scm, d->nvme, &d->tiers);
		if (rc == 0)
			rc = d->nvme->ops->list(d->nvme, note_role, &roles);
		if (rc == 0)
			dev_tiers_set_roles(d->tiers, roles);
	}
	if (rc != 0)
		return cli_fail_der(d->cli, rc, "%s", d->path);
	lower = d->tiers != NULL ? &d->tiers : &d->scm;
	rc = dev_dir_unlock(lower, keys, why);
	if (rc == -DER_BAD_CERT && !key_source_is_set(keys))
		return cli_fail(d->cli, rc, "%s is encrypted; name its key with --key-file",
				d->path);
	if (rc != 0)
		return cli_fail(d->cli, rc, "%s: %s", d->path, why);
	rc = dev_dir_overlay(*lower, &d->dir);
	return rc == 0 ? 0 : cli_fail_der(d->cli, rc, "%s", d->path);
}

static void
close_dirs(struct dump *d)
{
	dev_dir_close(d->dir);
	dev_dir_close(d->tiers);
	dev_dir_close(d->nvme);
	dev_dir_close(d->scm);
}

struct job {
	struct dump *d;
	int co_fn (*fn)(struct dump *d);
};

static int co_fn
run_job(void *arg)
{
	struct job *job = arg;
	struct dump *d = job->d;
	int rc;

	rc = load_superblock(d);
	if (rc == 0)
		rc = d->dir->ops->list(d->dir, note_target, d);
	if (rc != 0)
		rc = cli_fail_der(d->cli, rc, "%s", d->path);
	else
		rc = job->fn(d);
	sb_close(d->sb);
	return rc;
}

int
dump_run(struct cli *cli, int co_fn (*fn)(struct dump *d))
{
	struct dump d = {.cli = cli, .path = cli_arg(cli, 0)};
	struct job job = {.d = &d, .fn = fn};
	struct env env;
	int rc;

	env_init_real(&env);
	/* keys nest as deep as coroutines recurse: a larger stack than a request needs */
	rc = xs_create(
	    &(struct xs_conf){.name = "vos_dump", .env = &env, .cpu = -1, .stack_bytes = 1 << 20},
	    &d.xs);
	if (rc != 0)
		return cli_fail_der(cli, rc, "cannot start");
	rc = open_dirs(&d);
	if (rc == 0)
		rc = xs_call(d.xs, run_job, &job);
	close_dirs(&d);
	xs_destroy(d.xs);
	free(d.nvme_path);
	free(d.targets);
	return rc;
}

int
dump_target(struct dump *d, const struct target_name **ret_target)
{
	const char *want = cli_arg(d->cli, 1);
	const struct target_name *found = NULL;
	uint32_t i;

	for (i = 0; i < d->target_nr; i++) {
		const struct target_name *t = &d->targets[i];

		if (want != NULL && strncmp(t->name, want, strlen(want)) != 0)
			continue;
		if (want != NULL && strcmp(t->name, want) == 0) {
			*ret_target = t;
			return 0;
		}
		if (found != NULL)
			return cli_fail(d->cli, -DER_INVAL, "%s: '%s' is both %s and %s", d->path,
					want != NULL ? want : "", found->name, t->name);
		found = t;
	}
	if (found == NULL && want == NULL)
		return cli_fail(d->cli, -DER_NONEXIST, "%s: no target of a pool is here", d->path);
	if (found == NULL)
		return cli_fail(d->cli, -DER_NONEXIST, "%s: no target '%s'", d->path, want);
	*ret_target = found;
	return 0;
}

int co_fn
dump_pool_open(struct dump *d, const struct target_name *target, bool data_optional,
	       struct vos_pool **ret_pool)
{
	struct vos_pool_conf conf = {
	    .name = target->name, .read_only = true, .data_optional = data_optional};
	int rc;

	rc = vos_pool_open(d->dir, d->xs, &conf, ret_pool);
	return rc == 0 ? 0 : cli_fail_der(d->cli, rc, "%s: cannot open", target->name);
}
