/*
 * Adding the cause and the remedy to the commonest errors of the `daos` command (explain.h).
 * Scripts match the beginning of an error, so an explanation is only appended.
 */
#include "toolkit/target/explain.h"

#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>

#include "client/core/advice.h"
#include "client/object/class_fit.h"

static char refusal[DC_REFUSAL_LEN];
/* The container that the command has last tried to open. Only its names and `opened` are set. */
static struct target tried;
static bool tried_write;

void
explain_begin(void)
{
	dc_refusals_keep(refusal);
}

void
explain_target(const struct target *t, bool write)
{
	memcpy(tried.pool, t->pool, sizeof(tried.pool));
	memcpy(tried.cont, t->cont, sizeof(tried.cont));
	tried.opened = t->opened;
	tried_write = write;
}

/* What the command needs in the ACL of the container that it has tried, or NULL. */
static const char *
permission_of(const char *command)
{
	static const char *const needs[][2] = {
	    {"get-prop", "t (read properties)"},
	    {"query", "t (read properties)"},
	    {"set-prop", "T (change properties)"},
	    {"get-acl", "a (read the ACL)"},
	    {"update-acl", "A (change the ACL)"},
	    {"overwrite-acl", "A (change the ACL)"},
	    {"delete-acl", "A (change the ACL)"},
	    {"set-owner", "o (change the owner)"},
	    {"get-attr", "r (read)"},
	    {"list-attr", "r (read)"},
	    {"list-snap", "r (read)"},
	    {"set-attr", "w (write)"},
	    {"del-attr", "w (write)"},
	    {"create-snap", "w (write)"},
	    {"rollback", "w (write) and d (destroy)"},
	};

	for (size_t i = 0; i < countof(needs); i++)
		if (strcmp(command, needs[i][0]) == 0)
			return needs[i][1];
	return tried.opened ? NULL : tried_write ? "w (write)" : "r (read)";
}

void
explain_end(struct cli *cli, const char *command, int der)
{
	char text[ADVICE_LEN];

	if (refusal[0] != '\0' && der == -DER_INVAL)
		cli_explain(cli, "; %s", refusal);
	else if (refusal[0] != '\0')
		fprintf(stderr, "WARNING: daos: %s\n", refusal);
	if (der == -DER_NO_PERM && tried.cont[0] != '\0')
		cli_explain(cli, "%s",
			    cont_advice(der, tried.pool, tried.cont, permission_of(command), text));
}

int
explain_pool(struct cli *cli, int der, const char *pool, bool write)
{
	char text[ADVICE_LEN];

	return cli_explain(cli, "%s", pool_advice(der, pool, write, text));
}

int
explain_cont(struct cli *cli, int der, const struct target *t)
{
	char text[ADVICE_LEN];

	return cli_explain(cli, "%s", cont_advice(der, t->pool, t->cont, NULL, text));
}

int
explain_snapshots(struct cli *cli, int der, const struct target *t)
{
	if (der != -DER_NONEXIST)
		return cli_explain(cli, "%s", "");
	return cli_explain(cli,
			   "; `daos container list-snaps %s %s` shows the snapshots that exist",
			   t->pool, t->cont);
}

int
explain_path(struct cli *cli, int en, const char *path)
{
	char missing[PATH_MAX], *slash;
	struct stat st;

	snprintf(missing, sizeof(missing), "%s", path);
	slash = strrchr(missing, '/');
	if (en != ENOENT || slash == NULL || slash == missing || strstr(path, "://") != NULL)
		return cli_explain(cli, "%s", "");
	*slash = '\0';
	if (stat(missing, &st) == 0)
		return cli_explain(cli, "; the directory %s has no \"%s\"", missing, slash + 1);
	return cli_explain(cli, "; the directory %s does not exist; check the path, or create it",
			   missing);
}

int
explain_inner_path(struct cli *cli, int en, const struct target *t)
{
	if (en == EACCES)
		return cli_explain(cli,
				   "; the mode of that path, or of a directory above it, does not "
				   "let user %s do this; its owner can change that with chmod",
				   advice_user());
	if (en != ENOENT)
		return cli_explain(cli, "%s", "");
	return cli_explain(cli,
			   "; the path counts from the root of container \"%s\", and `daos "
			   "filesystem find daos://%s/%s` lists what it has",
			   t->cont, t->pool, t->cont);
}
