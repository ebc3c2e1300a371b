/* daos filesystem migrate: the files of a tree get another class, chunk size, width or placement.
 */
#include <errno.h>
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "cli/daos/chunk_advice.h"
#include "cli/daos/find/search.h"
#include "toolkit/cmdline/units.h"
#include "client/dfs/dfs_types.h"
#include "client/dfs/migrate/migrate.h"
#include "client/dfs/core/snapshots.h"

enum { CHUNK_MIN = 4096, SIZE_TEXT = 32, SNAPSHOTS_SHOWN = 8 };

struct migrate {
	struct search s;
	struct dfs_migration m;
	void *linked; /* a search tree of the ids of files with several names */
	bool warned;
	uint64_t migrated_nr, unchanged_nr, bytes, old_raw_bytes, raw_bytes;
	uint64_t unprotected_nr;
	json_t *skipped, *failed, *snapshots;
	uint32_t snapshot_nr; /* of the present container */
};

const struct cli_opt migrate_opts[] = {
    {"path", 'p', "PATH", "what to migrate, like a positional path", true},
    {"oclass", 'o', "CLASS",
     "the new object class (default: each file's, unless that is weaker than the container's)"},
    {"chunk-size", 'z', "SIZE", "the new chunk size (default: each file's, if it fits the class)"},
    {0},
};

static const char *
reason_text(int rc)
{
	switch (rc) {
	case EBUSY:
		return "it is in use";
	case ETXTBSY:
		return "a program may write it through dfs_get_file_oh(); copy it instead";
	case EPERM:
		return "it is immutable or append-only; see chattr(1)";
	case EAGAIN:
		return "the pool map keeps changing; try again after the rebuild";
	case EINVAL:
		return "its class no longer fits the pool; give --oclass";
	case ENOSPC:
		return "No space left on device for a second copy";
	case EDQUOT:
		return "Disk quota exceeded by a second copy";
	default:
		return strerror(rc);
	}
}

static void
file_done(struct dfs_migration *m, const struct dfs_migrated *f)
{
	struct migrate *k = container_of(m, struct migrate, m);
	const bool skipped = f->rc == EBUSY || f->rc == ETXTBSY || f->rc == EPERM;

	if (f->unprotected && (f->rc == 0 || m->oclass != 0) && k->unprotected_nr++ == 0) {
		progress_clear(&k->s.progress);
		fprintf(
		    stderr,
		    "WARNING: the directories of '%s' tolerate fewer failures than its class, and "
		    "are not migrated. Such files survive only as many failures as their "
		    "directories. For more, copy them into a container with a higher rd_fac.\n",
		    f->path);
	}
	if (f->rc == EALREADY) {
		k->unchanged_nr++;
	} else if (f->rc == 0) {
		k->migrated_nr++;
		k->bytes += f->bytes;
		k->old_raw_bytes += f->old_raw_bytes;
		k->raw_bytes += f->raw_bytes;
		k->warned = k->warned || chunk_warn(k->s.dfs->coh, f->oclass, f->chunk_bytes);
	} else {
		progress_clear(&k->s.progress);
		fprintf(stderr, "daos: '%s' is %s: %s\n", f->path,
			skipped ? "skipped" : "not migrated", reason_text(f->rc));
		json_array_append_new(skipped ? k->skipped : k->failed,
				      json_pack("{s:o,s:s}", "path", cli_json_text(f->path),
						"reason", reason_text(f->rc)));
	}
}

static bool
progress(struct dfs_migration *m)
{
	struct migrate *k = container_of(m, struct migrate, m);

	progress_tell(&k->s.progress,
		      (struct progress_count){.done = k->migrated_nr + k->unchanged_nr,
					      .bytes = m->copied_bytes},
		      monotonic_ns());
	return !end_is_deferred();
}

static int
oid_cmp(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(daos_obj_id_t));
}

/* Has this file been seen under another name? If memory runs out, a file may be counted twice. */
static bool
is_further_name(struct migrate *k, const struct dfs_found *f)
{
	daos_obj_id_t *oid;

	if (f->st.st_nlink < 2)
		return false;
	if (tfind(&f->oid, &k->linked, oid_cmp) != NULL)
		return true;
	oid = malloc(sizeof(*oid));
	if (oid != NULL && tsearch(memcpy(oid, &f->oid, sizeof(*oid)), &k->linked, oid_cmp) == NULL)
		free(oid);
	return false;
}

static enum dfs_walk_next
visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct migrate *k = container_of(w, struct migrate, s.walk);

	if (search_leads_away(&k->s, f))
		return DFS_WALK_PRUNE;
	if (S_ISREG(f->st.st_mode) && !is_further_name(k, f) && dfs_migration_add(&k->m, f) != 0)
		return DFS_WALK_STOP;
	return progress(&k->m) ? DFS_WALK_ON : DFS_WALK_STOP;
}

static void
snapshots_warn(struct migrate *k, const char *path)
{
	struct dfs_snapshot *snaps;

	k->snapshot_nr = 0;
	if (dfs_snapshots_list(k->s.dfs->coh, &snaps, &k->snapshot_nr) != 0)
		return;
	if (k->snapshot_nr > 0)
		fprintf(stderr,
			"WARNING: the old copies of '%s' take space while these snapshots exist:",
			path);
	for (uint32_t i = 0; i < k->snapshot_nr; i++) {
		if (snaps[i].name[0] == '\0')
			snprintf(snaps[i].name, sizeof(snaps[i].name), "%#" PRIx64, snaps[i].epoch);
		json_array_append_new(k->snapshots, cli_json_text(snaps[i].name));
		if (i < SNAPSHOTS_SHOWN)
			fprintf(stderr, " %s%c", snaps[i].name,
				i + 1 < k->snapshot_nr ? ',' : '\n');
	}
	if (k->snapshot_nr > SNAPSHOTS_SHOWN)
		fprintf(stderr, " and %u more\n", k->snapshot_nr - SNAPSHOTS_SHOWN);
	free(snaps);
}

static int
container_begin(struct search *s, const char *path)
{
	struct migrate *k = container_of(s, struct migrate, s);
	int rc;

	if (k->m.state != NULL)
		return 0;
	rc = dfs_migration_begin(s->dfs, &k->m);
	if (rc == EINVAL) {
		char name[MAX_OBJ_CLASS_NAME_LEN] = "";
		daos_oclass_id_t fitting;

		if (dfs_suggest_oclass(s->dfs, "file:max", &fitting) == 0)
			(void)daos_oclass_id2name(fitting, name);
		return cli_fail(
		    s->cli, -DER_INVAL,
		    "object class %s does not fit '%s': choose one that is no wider "
		    "than the pool, and tolerates the container's rd_fac%s%s; only a container "
		    "with rd_fac:0 takes classes without redundancy",
		    cli_value(s->cli, "oclass"), path, name[0] != '\0' ? ", such as " : "", name);
	}
	if (rc != 0)
		return cli_fail_errno(s->cli, rc, "failed to migrate '%s'", path);
	cli_notes_flush(s->cli);
	k->warned = k->warned || chunk_warn(s->dfs->coh, k->m.oclass, k->m.chunk_bytes);
	snapshots_warn(k, path);
	return 0;
}

static int
container_end(struct search *s)
{
	struct migrate *k = container_of(s, struct migrate, s);
	int rc = k->m.state != NULL ? dfs_migration_end(&k->m) : 0;

	tdestroy(k->linked, free);
	k->linked = NULL;
	progress_clear(&s->progress);
	if (rc == ESTALE)
		return cli_fail(s->cli, -DER_EVICTED,
				"the command was evicted from the container; run it again");
	if (rc == ENOSPC)
		return cli_fail(
		    s->cli, -DER_NOSPACE,
		    "the migration has stopped to leave a tenth of the pool free; %s, and run the "
		    "command again",
		    k->snapshot_nr > 0
			? "destroy the container's snapshots (the next backup replaces its own)"
			: "make room");
	if (rc == ECANCELED)
		return cli_fail(s->cli, -DER_CANCELED,
				"interrupted; run the command again to go on");
	return rc == 0 ? 0 : cli_fail_errno(s->cli, rc, "the migration has stopped");
}

static void
summary_print(struct migrate *k)
{
	char bytes[SIZE_TEXT], was[SIZE_TEXT], is[SIZE_TEXT];

	fprintf(search_out(&k->s),
		"Migrated  : %" PRIu64 " (%s; raw size %s before, %s after)\n"
		"Unchanged : %" PRIu64 "\nSkipped   : %zu\nFailed    : %zu\n",
		k->migrated_nr, bytes_fmt_bin(k->bytes, bytes),
		bytes_fmt_bin(k->old_raw_bytes, was), bytes_fmt_bin(k->raw_bytes, is),
		k->unchanged_nr, json_array_size(k->skipped), json_array_size(k->failed));
	cli_respond(k->s.cli,
		    json_pack("{s:I,s:I,s:I,s:I,s:I,s:O,s:O,s:I,s:O}", "migrated",
			      (json_int_t)k->migrated_nr, "unchanged", (json_int_t)k->unchanged_nr,
			      "bytes", (json_int_t)k->bytes, "raw_bytes_before",
			      (json_int_t)k->old_raw_bytes, "raw_bytes", (json_int_t)k->raw_bytes,
			      "skipped", k->skipped, "failed", k->failed, "unprotected",
			      (json_int_t)k->unprotected_nr, "snapshots", k->snapshots));
}

static int
options_take(struct cli *cli, struct dfs_migration *m)
{
	int rc = oclass_value(cli, "oclass", &m->oclass);

	if (rc == 0)
		rc = size_value(cli, "chunk-size", &m->chunk_bytes);
	if (rc != 0)
		return rc;
	if (cli_flag(cli, "chunk-size") && m->chunk_bytes < CHUNK_MIN)
		return cli_fail(cli, -DER_INVAL, "--chunk-size \"%s\": expected at least 4KiB",
				cli_value(cli, "chunk-size"));
	if (cli_arg_nr(cli) == 0 && !cli_flag(cli, "path"))
		return cli_fail(cli, -DER_INVAL,
				"no path is given: name one in a mount, or daos://POOL/CONTAINER");
	return 0;
}

int
run_fs_migrate(struct cli *cli)
{
	struct migrate k = {.s = {.cli = cli,
				  .walk.visit = visit,
				  .writes = true,
				  .begin = container_begin,
				  .end = container_end,
				  .progress = progress_begin(cli, "migrating", "files")},
			    .m = {.done = file_done, .progress = progress}};
	size_t left_nr;
	int rc = options_take(cli, &k.m);

	if (rc != 0)
		return rc;
	k.skipped = json_array();
	k.failed = json_array();
	k.snapshots = json_array();
	ends_defer();
	rc = search_run(&k.s, cli_arg_nr(cli));
	left_nr = json_array_size(k.skipped) + json_array_size(k.failed);
	if (rc == 0 || k.migrated_nr + k.unchanged_nr + left_nr > 0)
		summary_print(&k);
	if (rc == 0 && left_nr > 0)
		rc = cli_fail(cli, json_array_size(k.failed) == 0 ? -DER_BUSY : 0,
			      "%zu %s the old layout; run the command again when the cause is gone",
			      left_nr, left_nr == 1 ? "file keeps" : "files keep");
	json_decref(k.skipped);
	json_decref(k.failed);
	json_decref(k.snapshots);
	fflush(stdout);
	end_if_deferred();
	return rc;
}
