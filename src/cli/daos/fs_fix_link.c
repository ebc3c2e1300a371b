/* daos filesystem fix-link, and what all repairs say about a path behind a link. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos/common.h>

#include "cli/daos/daos_cmd.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/names/cont_link.h"
#include "toolkit/target/links.h"

#define HIDDEN_SUFFIX ".hidden"

enum { NAMES_PER_READ = 64 };

int
fs_repair_fail(struct cli *cli, const struct fs_target *f, int err, const char *verb)
{
	struct dfs_link_path found;

	if (err != ENOENT || dfs_cont_link_find(f->dfs, f->path, O_NOFOLLOW, &found) != 0)
		return fs_target_fail(cli, f, err, verb);
	return link_refuse(cli, -DER_NONEXIST, &found,
			   "and a repair follows no links; give the path in that container");
}

static int
entries_move(dfs_t *dfs, dfs_obj_t *from, dfs_obj_t *to, uint64_t *moved_nr)
{
	struct dirent names[NAMES_PER_READ];
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = NAMES_PER_READ;

		rc = dfs_readdir(dfs, from, &anchor, &nr, names);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			rc = dfs_move_exclusive(dfs, from, names[i].d_name, to, names[i].d_name);
			*moved_nr += rc == 0;
		}
	}
	return rc;
}

/* Create the directory NAME.hidden beside the link, or open it if an interrupted run has left it.
 * Only the link's owner can enter the new directory, so it shows nobody more than the link did. */
static int
sibling_open(struct fs_target *f, dfs_obj_t *link, dfs_obj_t **ret_dir)
{
	char sibling[DFS_MAX_NAME + sizeof(HIDDEN_SUFFIX)];
	struct stat of_link, st;
	dfs_obj_t *parent;
	const char *name;
	int rc = fs_target_parent(f, &parent, &name);

	if (rc != 0)
		return rc;
	snprintf(sibling, sizeof(sibling), "%s" HIDDEN_SUFFIX, name);
	dfs_stat_known(link, &of_link);
	rc = dfs_open(f->dfs, parent, sibling, S_IFDIR | 0700, O_RDWR | O_CREAT | O_EXCL, 0, 0,
		      NULL, ret_dir);
	if (rc == 0 && geteuid() == 0) {
		rc = dfs_osetattr(f->dfs, *ret_dir, &of_link, DFS_SET_ATTR_UID | DFS_SET_ATTR_GID);
	} else if (rc == EEXIST) {
		rc = dfs_lookup_rel(f->dfs, parent, sibling, O_RDWR | O_NOFOLLOW, ret_dir, NULL,
				    &st);
		if (rc == 0 &&
		    (!S_ISDIR(st.st_mode) ||
		     (st.st_uid != of_link.st_uid && st.st_uid != geteuid()) ||
		     dfs_cont_link_read(*ret_dir, &(struct dfs_cont_link){0}) != ENODATA))
			rc = EEXIST;
	}
	dfs_release(parent);
	return rc;
}

static int
link_fix(struct cli *cli, struct fs_target *f, dfs_obj_t *dir)
{
	struct dfs_cont_link link;
	dfs_obj_t *sibling = NULL;
	uint64_t moved_nr = 0;
	int rc = dfs_cont_link_read(dir, &link);
	const bool unlinks = rc == ENODATA;

	if (unlinks && !link.has_entries)
		return cli_fail(cli, -DER_INVAL,
				"%s is no link to a container; give a path that `daos filesystem "
				"check` reports",
				f->path);
	if (unlinks)
		rc = dfs_removexattr(f->dfs, dir, DUNS_XATTR_NAME);
	else if (rc == 0 && link.has_entries && (rc = sibling_open(f, dir, &sibling)) == 0)
		rc = entries_move(f->dfs, dir, sibling, &moved_nr);
	if (sibling != NULL)
		dfs_release(sibling);
	if (rc == EEXIST)
		return cli_fail(cli, -DER_EXIST,
				"%s" HIDDEN_SUFFIX
				" is in the way; rename it, and run the command again",
				f->path);
	if (rc != 0)
		return cli_fail_errno(cli, rc, "failed to repair the link %s", f->path);
	if (unlinks)
		fprintf(cli_out(cli), "%s is an ordinary directory now\n", f->path);
	else if (moved_nr == 0)
		fprintf(cli_out(cli), "%s hides no files\n", f->path);
	else
		fprintf(cli_out(cli), "Moved %" PRIu64 " %s to %s" HIDDEN_SUFFIX "\n", moved_nr,
			moved_nr == 1 ? "entry" : "entries", f->path);
	cli_respond(cli,
		    json_pack("{s:I,s:b}", "moved", (json_int_t)moved_nr, "link_removed", unlinks));
	return 0;
}

/* Mount the container that holds the link. In a mount, the link's own path leads into the other
 * container, so the path of its parent is used. */
static int
link_open(struct cli *cli, struct fs_target *f)
{
	const char *path = cli_value(cli, "path");
	struct duns_attr_t outer = {0};
	char real[PATH_MAX];

	if (path == NULL || cli_value(cli, "dfs-path") != NULL || path_real(path, real) != 0 ||
	    entry_resolve(real, &outer, f->path) != 0)
		return fs_target_open(cli, f, DAOS_COO_RW);
	snprintf(f->t.pool, sizeof(f->t.pool), "%s", outer.da_pool);
	snprintf(f->t.cont, sizeof(f->t.cont), "%s", outer.da_cont);
	return fs_target_mount(cli, f, DAOS_COO_RW);
}

int
run_fs_fix_link(struct cli *cli)
{
	struct fs_target f = {.t.ignores_links = true};
	dfs_obj_t *dir = NULL;
	int rc = link_open(cli, &f);

	if (rc == 0) {
		rc = dfs_lookup(f.dfs, f.path, O_RDWR | O_PATH | O_NOFOLLOW, &dir, NULL, NULL);
		rc = rc == 0 ? link_fix(cli, &f, dir) : fs_repair_fail(cli, &f, rc, "repair");
	}
	if (dir != NULL)
		dfs_release(dir);
	fs_target_close(&f);
	return rc;
}
