/* daos filesystem check and scan. */
#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "base/list.h"
#include "cli/daos/daos_cmd.h"
#include "toolkit/target/explain.h"
#include "toolkit/target/links.h"
#include "client/dfs/check/check.h"

static int
flags_parse(struct cli *cli, uint64_t *ret_flags)
{
	static const struct {
		const char *name;
		uint64_t flag;
	} known[] = {
	    {"print", DFS_CHECK_PRINT},     {"remove", DFS_CHECK_REMOVE},
	    {"relink", DFS_CHECK_RELINK},   {"verify", DFS_CHECK_VERIFY},
	    {"evict", DFS_CHECK_EVICT_ALL}, {"foreign", DFS_CHECK_FOREIGN},
	    {"quick", DFS_CHECK_READ},      {"unlink", DFS_CHECK_UNLINK},
	};
	const size_t known_nr = countof(known);
	const char *text = cli_value(cli, "flags");

	while (text != NULL && *text != '\0') {
		size_t len = strcspn(text, ","), i = 0;

		while (i < known_nr &&
		       (strlen(known[i].name) != len || strncasecmp(known[i].name, text, len) != 0))
			i++;
		if (i == known_nr)
			return cli_fail(cli, -DER_INVAL,
					"--flags: '%.*s' is none of print, remove, relink, verify, "
					"evict, foreign, quick, unlink",
					(int)len, text);
		*ret_flags |= known[i].flag;
		text += len + (text[len] == ',');
	}
	*ret_flags ^= DFS_CHECK_READ; /* "quick" turns it off */
	if ((*ret_flags & DFS_CHECK_REMOVE) != 0 && (*ret_flags & DFS_CHECK_RELINK) != 0)
		return cli_fail(cli, -DER_INVAL, "--flags: remove and relink cannot be combined");
	if ((*ret_flags & DFS_CHECK_REMOVE) != 0 && (*ret_flags & DFS_CHECK_UNLINK) != 0)
		return cli_fail(cli, -DER_INVAL,
				"--flags: remove and unlink cannot be combined; save the intact "
				"files with unlink,relink first");
	if (cli_value(cli, "dir-name") != NULL && (*ret_flags & DFS_CHECK_RELINK) == 0)
		return cli_fail(cli, -DER_INVAL, "--dir-name needs --flags=relink");
	if (cli_value(cli, "chunk-size") != NULL && (*ret_flags & DFS_CHECK_RELINK) == 0)
		return cli_fail(cli, -DER_INVAL, "--chunk-size needs --flags=relink");
	if ((*ret_flags & DFS_CHECK_FOREIGN) != 0 && (*ret_flags & DFS_CHECK_RELINK) != 0)
		return cli_fail(cli, -DER_INVAL, "--flags: foreign objects cannot be relinked");
	return 0;
}

struct walk_args {
	bool scans;
	const char *name; /* of a scan */
	struct dfs_check check;
	struct progress progress;
};

static void
check_progress(struct dfs_check *check, const char *step, uint64_t done, uint64_t total)
{
	struct progress *p = &container_of(check, struct walk_args, check)->progress;

	p->what = step;
	if (step == NULL)
		progress_clear(p);
	else
		progress_tell(p, (struct progress_count){.done = done, .total = total},
			      monotonic_ns());
}

/* Run the scan or the check. libdfs prints the report. With -j that goes to standard error, so that
 * the output stays JSON. */
static int
walk_call(struct cli *cli, const struct target *t, struct walk_args *a)
{
	int saved = cli_out(cli) != stdout ? dup(STDOUT_FILENO) : -1;
	int rc;

	if (saved >= 0)
		dup2(STDERR_FILENO, STDOUT_FILENO);
	rc = a->scans ? dfs_cont_scan(t->poh, t->cont, 0, a->name)
		      : dfs_check_run(t->poh, t->cont, &a->check);
	progress_clear(&a->progress);
	if (saved >= 0) {
		dup2(saved, STDOUT_FILENO);
		close(saved);
	}
	return rc;
}

static int
walk_fail(struct cli *cli, const struct target *t, const struct walk_args *a, int rc)
{
	const bool scans = a->scans;

	if (rc == EBUSY)
		return cli_fail(cli, -DER_BUSY,
				"container %s is in use; close it, or check it with --flags=evict",
				t->cont);
	if (rc == ENODATA && !scans)
		return cli_fail(cli, -DER_INVAL,
				"some files of container %s are kept without a name; give their "
				"chunk size with 'daos filesystem check --flags=relink "
				"--chunk-size=SIZE %s %s', and with --oid if they differ",
				t->cont, t->pool, t->cont);
	if (rc == ENOMEDIUM)
		return cli_fail(cli, -DER_IO,
				"container %s has lost its superblock; write one with 'daos "
				"filesystem fix-sb %s %s', and check it again",
				t->cont, t->pool, t->cont);
	if ((rc == EDQUOT || rc == ENOSPC) && !scans)
		return cli_fail_errno(
		    cli, rc,
		    "the check of container %s has no room for new names; %s, and repeat it before "
		    "you use --flags=remove",
		    t->cont,
		    rc == EDQUOT
			? "have the quota raised or delete some files"
			: "have the pool enlarged with 'dmg pool resize' or free space in it");
	if (rc == EINPROGRESS)
		return cli_fail(
		    cli, -DER_BUSY,
		    "nothing is removed from container %s, because its last relink has not ended; "
		    "repeat 'daos filesystem check --flags=unlink,relink %s %s' first",
		    t->cont, t->pool, t->cont);
	if (rc == ESRCH)
		return cli_fail(cli, -DER_NONEXIST,
				"--oid: container %s has no file without a name that has this id",
				t->cont);
	if (rc == EHOSTDOWN)
		return cli_fail(
		    cli, -DER_UNREACH,
		    "the check of container %s has stopped, because a rank of pool %s is or was "
		    "down; repeat it when 'daos health check' finds the pool healthy",
		    t->cont, t->pool);
	if (rc == EHOSTUNREACH && (a->check.flags & DFS_CHECK_VERIFY) != 0)
		return cli_fail_errno(cli, rc,
				      "check of container %s failed, because verify needs all "
				      "copies and pool %s lacks "
				      "some; leave verify out, or repeat it when 'daos health "
				      "check' finds the pool healthy",
				      t->cont, t->pool);
	if (rc == EIO && !scans)
		return cli_fail_errno(cli, rc,
				      "check of container %s failed, because it is damaged or a "
				      "rank does not answer; "
				      "if all ranks run, --flags=unlink,relink removes the damaged "
				      "files and saves the others",
				      t->cont);
	cli_fail_errno(cli, rc, "%s of container %s failed", scans ? "scan" : "check", t->cont);
	return cli_explain(
	    cli, "%s",
	    rc == EPERM ? "; the container's ACL does not allow it, so ask its owner to run it"
			: "");
}

static int
run_walk(struct cli *cli, struct walk_args a)
{
	struct target t = {0};
	char path[PATH_MAX];
	int opened = 0;
	int rc = a.scans ? target_cont_or_snapshot(cli, &t) : target_cont(cli, &t);

	if (rc == 0 && target_is_snapshot(&t))
		rc = cli_fail(cli, -DER_INVAL,
			      "scan cannot count a snapshot; use `daos filesystem du`");
	if (rc == 0 && a.scans && a.name != NULL && strlen(a.name) < sizeof(path)) {
		a.name = memcpy(path, a.name, strlen(a.name) + 1);
		rc = links_follow(cli, &t, path, 0);
	}
	if (a.scans && a.name == NULL && t.rel_path != NULL && t.rel_path[0] != '\0')
		a.name = t.rel_path;
	if (rc == 0)
		rc = target_connect(cli, &t, DAOS_PC_RO);
	/* Open the container once to learn why that fails. The errno value of libdfs would not say
	 * that the container is UNCLEAN. */
	if (rc == 0)
		opened = daos_cont_open(t.poh, t.cont, DAOS_COO_RO, &t.coh, NULL, NULL);
	if (opened == -DER_NONEXIST) {
		cli_fail_errno(cli, ENOENT, "%s of container %s failed", a.scans ? "scan" : "check",
			       t.cont);
		rc = explain_cont(cli, opened, &t);
	}
	if (opened == -DER_RF)
		rc = cli_fail(
		    cli, -DER_RF,
		    "container %s is UNCLEAN; ask the administrator whether its ranks can return, "
		    "because 'daos container set-prop %s %s status:HEALTHY' makes the loss final",
		    t.cont, t.pool, t.cont);
	if (daos_handle_is_valid(t.coh))
		daos_cont_close(t.coh, NULL);
	if (rc == 0 && (rc = walk_call(cli, &t, &a)) != 0)
		rc = walk_fail(cli, &t, &a, rc);
	target_close(&t);
	return rc;
}

static int
oid_take(struct cli *cli, struct dfs_check *check)
{
	const char *text = cli_value(cli, "oid"), *end;

	if (text == NULL)
		return 0;
	if (!number_parse(text, '.', &check->oid.hi, &end) ||
	    !number_parse(end + 1, '\0', &check->oid.lo, &end) || !daos_is_array(check->oid))
		return cli_fail(cli, -DER_INVAL,
				"--oid \"%s\": expected the id of a file, as HI.LO", text);
	return check->chunk_size != 0 ? 0 : cli_fail(cli, -DER_INVAL, "--oid needs --chunk-size");
}

int
run_fs_check(struct cli *cli)
{
	struct walk_args a = {.check = {.dir_name = cli_value(cli, "dir-name"),
					.out = stdout,
					.progress = check_progress},
			      .progress = progress_begin(cli, "checking", "objects")};
	int rc = flags_parse(cli, &a.check.flags);

	if (rc == 0)
		rc = size_value(cli, "chunk-size", &a.check.chunk_size);
	if (rc == 0)
		rc = oid_take(cli, &a.check);
	return rc != 0 ? rc : run_walk(cli, a);
}

int
run_fs_scan(struct cli *cli)
{
	const char *path = cli_value(cli, "dfs-path"), *name = cli_value(cli, "dir-name");

	if (path != NULL && name != NULL)
		return cli_fail(cli, -DER_INVAL, "--dir-name and --dfs-path cannot be combined");
	return run_walk(cli, (struct walk_args){.scans = true, .name = path != NULL ? path : name});
}
