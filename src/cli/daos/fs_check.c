/* daos filesystem check and scan. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/daos/daos_cmd.h"
#include "cli/daos/links.h"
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
	    {"quick", DFS_CHECK_READ},
	};
	const size_t known_nr = sizeof(known) / sizeof(known[0]);
	const char *text = cli_value(cli, "flags");

	while (text != NULL && *text != '\0') {
		size_t len = strcspn(text, ","), i = 0;

		while (i < known_nr &&
		       (strlen(known[i].name) != len || strncasecmp(known[i].name, text, len) != 0))
			i++;
		if (i == known_nr)
			return cli_fail(cli, -DER_INVAL,
					"--flags: '%.*s' is none of print, remove, relink, verify, "
					"evict, foreign, quick",
					(int)len, text);
		*ret_flags |= known[i].flag;
		text += len + (text[len] == ',');
	}
	*ret_flags ^= DFS_CHECK_READ; /* "quick" turns it off */
	if ((*ret_flags & DFS_CHECK_REMOVE) != 0 && (*ret_flags & DFS_CHECK_RELINK) != 0)
		return cli_fail(cli, -DER_INVAL, "--flags: remove and relink cannot be combined");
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
	uint64_t flags, chunk_size;
	const char *name;
};

/* libdfs prints its report. With -j it goes to standard error, so that the output stays JSON. */
static int
walk_call(struct cli *cli, const struct target *t, const struct walk_args *a)
{
	int saved = cli_out(cli) != stdout ? dup(STDOUT_FILENO) : -1;
	int rc;

	if (saved >= 0)
		dup2(STDERR_FILENO, STDOUT_FILENO);
	rc = a->scans ? dfs_cont_scan(t->poh, t->cont, 0, a->name)
		      : dfs_cont_check_with(t->poh, t->cont, a->flags, a->name, a->chunk_size);
	if (saved >= 0) {
		dup2(saved, STDOUT_FILENO);
		close(saved);
	}
	return rc;
}

static int
run_walk(struct cli *cli, struct walk_args a)
{
	struct target t = {0};
	char path[PATH_MAX];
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
		rc = target_connect(cli, &t, DAOS_PC_RO, 0);
	/* An errno would not say that the container is UNCLEAN. */
	if (rc == 0 && daos_cont_open(t.poh, t.cont, DAOS_COO_RO, &t.coh, NULL, NULL) == -DER_RF)
		rc = cli_fail(cli, -DER_RF,
			      "container %s is UNCLEAN; first run 'daos container set-prop %s %s "
			      "status:HEALTHY'",
			      t.cont, t.pool, t.cont);
	if (daos_handle_is_valid(t.coh))
		daos_cont_close(t.coh, NULL);
	if (rc == 0) {
		rc = walk_call(cli, &t, &a);
		if (rc == EBUSY)
			rc = cli_fail(
			    cli, -DER_BUSY,
			    "container %s is in use; close it, or check it with --flags=evict",
			    t.cont);
		else if (rc == ENODATA && !a.scans)
			rc = cli_fail(cli, -DER_INVAL,
				      "some files of container %s are kept without a name; give "
				      "their chunk size with 'daos filesystem check --flags=relink "
				      "--chunk-size=SIZE %s %s'",
				      t.cont, t.pool, t.cont);
		else if (rc != 0)
			rc = cli_fail_errno(cli, rc, "%s of container %s failed",
					    a.scans ? "scan" : "check", t.cont);
	}
	target_close(&t);
	return rc;
}

int
run_fs_check(struct cli *cli)
{
	struct walk_args a = {.name = cli_value(cli, "dir-name")};
	int rc = flags_parse(cli, &a.flags);

	if (rc == 0)
		rc = size_value(cli, "chunk-size", &a.chunk_size);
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
