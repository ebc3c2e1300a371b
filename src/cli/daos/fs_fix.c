/* daos filesystem fix-entry, fix-root, fix-sb and upgrade. Each opens the container exclusively. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/daos/daos_cmd.h"
#include "toolkit/target/links.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/check/fix.h"

static int
open_exclusively(struct cli *cli, struct target *t)
{
	int rc = target_cont(cli, t);

	return rc != 0 ? rc : target_open(cli, t, DAOS_COO_EX);
}

int
run_fs_fix_sb(struct cli *cli)
{
	struct target t = {0};
	dfs_attr_t attr = {0};
	int rc = cont_posix_options(cli, true, &attr);

	if (rc == 0)
		rc = open_exclusively(cli, &t);
	if (rc == 0) {
		rc = dfs_fix_sb(t.coh, &attr);
		if (rc == EEXIST)
			rc = cli_fail(cli, -DER_EXIST, "the superblock of %s is not damaged",
				      t.cont);
		else if (rc == EHOSTDOWN)
			rc = cli_fail(cli, -DER_UNREACH,
				      "the superblock of %s is not replaced while a rank of pool "
				      "%s is down or rebuilding; repeat the command afterwards",
				      t.cont, t.pool);
		else if (rc != 0)
			rc =
			    cli_fail_errno(cli, rc, "failed to write the superblock of %s", t.cont);
	}
	target_close(&t);
	return rc;
}

int
run_fs_fix_root(struct cli *cli)
{
	struct target t = {0};
	int rc = open_exclusively(cli, &t);

	if (rc == 0) {
		rc = dfs_fix_root(t.coh);
		if (rc == ENOENT || rc == EIO)
			rc = cli_fail(cli, -DER_NONEXIST,
				      "%s has no superblock; run `daos filesystem fix-sb`", t.cont);
		else if (rc != 0)
			rc = cli_fail_errno(cli, rc, "failed to link the root of %s", t.cont);
	}
	target_close(&t);
	return rc;
}

static void
upgrade_progress(const struct dfs_upgrade *u)
{
	if (u->dir_nr % 1000 == 0 && isatty(STDERR_FILENO))
		fprintf(stderr, "%" PRIu64 " directories\r", u->dir_nr);
}

int
run_fs_upgrade(struct cli *cli)
{
	struct dfs_upgrade u = {.progress = upgrade_progress};
	struct target t = {0};
	int rc = open_exclusively(cli, &t);

	if (rc == 0 && (rc = dfs_cont_upgrade(t.poh, t.coh, &u)) != 0)
		rc = cli_fail_errno(
		    cli, rc, "failed to upgrade %s (no data is lost; run this again)", t.cont);
	if (rc == 0) {
		fprintf(cli_out(cli), "%s has layout %u; it had layout %u\n", t.cont, u.layout,
			u.old_layout);
		cli_respond(cli,
			    json_pack("{sisi}", "layout", u.layout, "old_layout", u.old_layout));
	}
	target_close(&t);
	return rc;
}

static int
entry_fix(struct cli *cli, struct fs_target *f, const struct dfs_entry_fix *fix)
{
	const char *name;
	mode_t mode = 0;
	dfs_obj_t *dir;
	int rc = fs_target_parent(f, &dir, &name);

	if (rc == 0) {
		rc = dfs_fix_entry(f->t.coh, dir, name, fix, &mode);
		dfs_release(dir);
	}
	if (rc == EINVAL && fix->chunk_size != 0)
		return cli_fail_errno(cli, rc, "failed to repair %s (only a file has a chunk size)",
				      f->path);
	if (rc != 0)
		return fs_repair_fail(cli, f, rc, "repair");
	fprintf(cli_out(cli), "%s is a %s\n", f->path,
		S_ISDIR(mode)   ? "directory"
		: S_ISLNK(mode) ? "symbolic link"
				: "file");
	return 0;
}

int
run_fs_fix_entry(struct cli *cli)
{
	struct dfs_entry_fix fix = {.type = cli_flag(cli, "type")};
	struct fs_target f = {.t.ignores_links = true};
	int rc = size_value(cli, "chunk-size", &fix.chunk_size);

	if (rc == 0 && !fix.type && fix.chunk_size == 0)
		rc = cli_fail(cli, -DER_INVAL,
			      "nothing to repair: give --type, --chunk-size or both");
	if (rc == 0)
		rc = fs_target_open(cli, &f, DAOS_COO_EX);
	if (rc == 0)
		rc = entry_fix(cli, &f, &fix);
	fs_target_close(&f);
	return rc;
}
