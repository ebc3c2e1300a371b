/* daos filesystem check and scan. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/daos/daos_cmd.h"

static int
flags_parse(struct cli *cli, uint64_t *ret_flags)
{
	static const struct {
		const char *name;
		uint64_t flag;
	} known[] = {
	    {"print", DFS_CHECK_PRINT},     {"remove", DFS_CHECK_REMOVE},
	    {"relink", DFS_CHECK_RELINK},   {"verify", DFS_CHECK_VERIFY},
	    {"evict", DFS_CHECK_EVICT_ALL},
	};
	const size_t known_nr = sizeof(known) / sizeof(known[0]);
	const char *text = cli_value(cli, "flags");

	while (text != NULL && *text != '\0') {
		size_t len = strcspn(text, ","), i = 0;

		while (i < known_nr &&
		       (strlen(known[i].name) != len || strncasecmp(known[i].name, text, len) != 0))
			i++;
		if (i == known_nr)
			return cli_fail(
			    cli, -DER_INVAL,
			    "--flags: '%.*s' is none of print, remove, relink, verify, evict",
			    (int)len, text);
		*ret_flags |= known[i].flag;
		text += len + (text[len] == ',');
	}
	if ((*ret_flags & DFS_CHECK_REMOVE) != 0 && (*ret_flags & DFS_CHECK_RELINK) != 0)
		return cli_fail(cli, -DER_INVAL, "--flags: remove and relink cannot be combined");
	if (cli_value(cli, "dir-name") != NULL && (*ret_flags & DFS_CHECK_RELINK) == 0)
		return cli_fail(cli, -DER_INVAL, "--dir-name needs --flags=relink");
	return 0;
}

typedef int walk_fn(daos_handle_t poh, const char *cont, uint64_t flags, const char *name);

/* libdfs prints its report. With -j it goes to standard error, so that the output stays JSON. */
static int
walk_call(struct cli *cli, const struct target *t, walk_fn *fn, uint64_t flags, const char *name)
{
	int saved = cli_out(cli) != stdout ? dup(STDOUT_FILENO) : -1;
	int rc;

	if (saved >= 0)
		dup2(STDERR_FILENO, STDOUT_FILENO);
	rc = fn(t->poh, t->cont, flags, name);
	if (saved >= 0) {
		dup2(saved, STDOUT_FILENO);
		close(saved);
	}
	return rc;
}

static int
run_walk(struct cli *cli, const char *verb, walk_fn *fn, uint64_t flags, const char *name)
{
	struct target t = {0};
	int rc = fn == dfs_cont_scan ? target_cont_or_snapshot(cli, &t) : target_cont(cli, &t);

	if (rc == 0 && target_is_snapshot(&t))
		rc = cli_fail(cli, -DER_INVAL,
			      "scan cannot count a snapshot; use `daos filesystem du`");
	if (fn == dfs_cont_scan && name == NULL && t.rel_path != NULL && t.rel_path[0] != '\0')
		name = t.rel_path;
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
		rc = walk_call(cli, &t, fn, flags, name);
		if (rc == EBUSY)
			rc = cli_fail(
			    cli, -DER_BUSY,
			    "container %s is in use; close it, or check it with --flags=evict",
			    t.cont);
		else if (rc != 0)
			rc = cli_fail_errno(cli, rc, "%s of container %s failed", verb, t.cont);
	}
	target_close(&t);
	return rc;
}

int
run_fs_check(struct cli *cli)
{
	uint64_t flags = 0;
	int rc = flags_parse(cli, &flags);

	return rc != 0 ? rc
		       : run_walk(cli, "check", dfs_cont_check, flags, cli_value(cli, "dir-name"));
}

int
run_fs_scan(struct cli *cli)
{
	const char *path = cli_value(cli, "dfs-path"), *name = cli_value(cli, "dir-name");

	if (path != NULL && name != NULL)
		return cli_fail(cli, -DER_INVAL, "--dir-name and --dfs-path cannot be combined");
	return run_walk(cli, "scan", dfs_cont_scan, 0, path != NULL ? path : name);
}
