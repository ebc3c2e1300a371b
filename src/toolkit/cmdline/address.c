/*
 * Addresses as plain arguments. DAOS names a container by two labels, by --path or by --src,
 * depending on the command. A label has no slash, so an argument with one is a path in a mount or
 * daos://POOL[/CONTAINER[/PATH]], and is given to the command in the form that it knows.
 */
#include "toolkit/cmdline/address.h"

#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#define URL "daos://"

static const struct cli_opt *
option_of(const struct cli_cmd *cmd, const char *name)
{
	for (const struct cli_opt *o = cmd->opts; o != NULL && o->name != NULL; o++)
		if (strcmp(o->name, name) == 0)
			return o;
	return NULL;
}

/* Is this argument an address, and not a pool's label? A command for files also takes the bare name
 * of a local file, because a pool's label alone would name no file. */
static bool
is_address(const struct cli *cli, const struct cli_cmd *cmd, const char *word)
{
	struct stat st;

	return strchr(word, '/') != NULL || strcmp(word, ".") == 0 || strcmp(word, "..") == 0 ||
	       (option_of(cmd, "dfs-prefix") != NULL && cli_arg_nr(cli) == 1 &&
		!cli_flag(cli, "dfs-path") && lstat(word, &st) == 0);
}

int
address_fail_below_top(struct cli *cli, const char *path)
{
	return cli_fail(cli, 0,
			"%s is a path inside a container, and %s acts on the whole container; give "
			"its top, a link to it, or its pool and label",
			path, cli_command(cli));
}

/* Split a daos:// URL into the names of its pool and container. The container need not exist. */
static int
url_split(struct cli *cli, const char *url, struct cli_address *ret)
{
	char *names[] = {ret->pool, ret->cont};
	const char *rest = url + strlen(URL);

	for (int i = 0; i < 2; i++) {
		const size_t len = strcspn(rest, "/");

		if (len >= ADDRESS_NAME_LEN || (i == 0 && len == 0))
			return cli_fail(cli, 0, "%s does not have the form " URL "POOL/CONTAINER",
					url);
		snprintf(names[i], ADDRESS_NAME_LEN, "%.*s", (int)len, rest);
		rest += len + strspn(rest + len, "/");
	}
	ret->is_below_top = rest[0] != '\0';
	return 0;
}

static bool
leaves_pool_alone(const struct cli_cmd *cmd)
{
	return strncmp(cmd->name, "get-", 4) == 0 || strncmp(cmd->name, "list", 4) == 0 ||
	       strncmp(cmd->name, "query", 5) == 0 || strcmp(cmd->name, "autotest") == 0;
}

static int
names_take(struct cli *cli, const struct cli_cmd *cmd, struct cli_address *names)
{
	const char *word = cli_arg(cli, 0);
	const bool creates = strstr(cmd->args, "[label]") != NULL;
	const bool wants_cont = creates || strstr(cmd->args, "<container") != NULL;
	int rc;

	if (strncasecmp(word, URL, strlen(URL)) == 0)
		rc = url_split(cli, word, names);
	else if (creates)
		return cli_fail(cli, 0,
				"write a new container as " URL "POOL/LABEL; --path makes a "
				"link to it");
	else
		rc = cli_tool(cli)->resolve(cli, word, names);
	if (rc != 0)
		return rc;
	if (!wants_cont && names->cont[0] != '\0' && !leaves_pool_alone(cmd))
		return cli_fail(cli, 0,
				"%s leads to a container, and %s acts on the whole pool; give the "
				"pool's label, or " URL "POOL",
				word, cmd->name);
	if (wants_cont && names->is_below_top)
		return address_fail_below_top(cli, word);
	return cli_arg_replace(cli, names->pool,
			       wants_cont && names->cont[0] != '\0' ? names->cont : NULL);
}

int
address_take(struct cli *cli, const struct cli_cmd *cmd, struct cli_address *names)
{
	const struct cli_opt *path = option_of(cmd, "path"), *dst = option_of(cmd, "dst");
	const struct cli_opt *ends[] = {option_of(cmd, "src") ?: path, dst};
	int rc = 0;

	/* A restore needs no destination. Whoever gives it two paths wants both files back. */
	for (int i = 0; dst != NULL && i < (ends[0] == path ? 1 : 2) && rc == 0; i++)
		if (ends[i] != NULL && cli_arg_nr(cli) > 0 && !cli_flag(cli, ends[i]->name))
			rc = cli_arg_to_option(cli, ends[i]);
	if (dst != NULL || cli_arg_nr(cli) == 0 || cmd->args == NULL ||
	    strcasestr(cmd->args, "pool") == NULL || !is_address(cli, cmd, cli_arg(cli, 0)))
		return rc;
	if (path == NULL || path->names_args == 0)
		return names_take(cli, cmd, names);
	if (cli_flag(cli, "path") || cli_flag(cli, "pool"))
		return 0;
	return cli_arg_to_option(cli, path);
}
