/* daos: the user's command line. */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "base/bytes.h"
#include "cli/daos/daos_cmd.h"
#include "toolkit/target/explain.h"
#include "cli/daos/quota.h"
#include "toolkit/target/links.h"
#include "cli/daos/s3_key.h"
#include "toolkit/cmdline/address.h"
#include "toolkit/cmdline/units.h"
#include "client/core/advice.h"
#include "client/duns/snapshot.h"

/* --- targets --- */

/* Resolve the parent of a path, and append the last name to da_rel_path. */
static int
resolve_by_parent(const char *path, struct duns_attr_t *attr)
{
	char dir[PATH_MAX], name[PATH_MAX];
	char *rel;
	int rc;

	snprintf(dir, sizeof(dir), "%s", path);
	snprintf(name, sizeof(name), "%s", path);
	rc = path_to_container(dirname(dir), attr);
	if (rc != 0)
		return rc;
	rc = asprintf(&rel, "%s/%s", attr->da_rel_path != NULL ? attr->da_rel_path : "",
		      basename(name));
	duns_destroy_attr(attr);
	if (rc < 0)
		return ENOMEM;
	attr->da_rel_path = rel;
	return 0;
}

static int
take_path(struct cli *cli, struct target *t, const char *path)
{
	struct duns_attr_t attr = {0};
	int rc = ENODATA;

	if ((t->path_flags & O_NOFOLLOW) != 0 && readlink(path, &(char){0}, 1) > 0)
		rc = resolve_by_parent(path, &attr);
	if (rc == ENODATA) /* a symbolic link outside of containers is only a way into one */
		rc = path_to_container(path, &attr);
	if (rc == ENOENT && t->path_may_be_new)
		rc = resolve_by_parent(path, &attr);
	if (rc == 0 && cli_changes_whole_container(cli) && path_shows_snapshot(path)) {
		duns_destroy_attr(&attr);
		return cli_fail(
		    cli, -DER_INVAL,
		    "%s shows a snapshot, and %s changes the container itself; name the "
		    "container, or destroy a snapshot with `daos container destroy-snap`",
		    path, cli_command(cli));
	}
	if (rc == EREMOTE || rc == ESTALE)
		return cli_fail(cli, -DER_INVAL, "%s: %s", path, place_error_text(rc));
	if (rc == EXDEV || (rc == EINVAL && path_is_url(path) && strchr(path, '@') != NULL))
		return cli_fail(cli, -DER_INVAL,
				"%s leads into snapshots, and %s takes the container itself", path,
				cli_command(cli));
	if (rc == ENODATA)
		return cli_fail(cli, 0,
				"path %s leads to no container; give a path in a mount, or "
				"daos://POOL/CONTAINER",
				path);
	if (rc != 0) {
		cli_fail_errno(cli, rc, "failed to resolve path %s", path);
		return explain_path(cli, rc, path);
	}
	snprintf(t->pool, sizeof(t->pool), "%s", attr.da_pool);
	snprintf(t->cont, sizeof(t->cont), "%s", attr.da_cont);
	t->rel_path = attr.da_rel_path;
	return links_follow_rel_path(cli, t, path);
}

static const char *
name_from_env(const char *opt)
{
	if (strcmp(opt, "pool") == 0)
		return getenv("DAOS_POOL");
	return getenv("DAOS_CONT") != NULL ? getenv("DAOS_CONT") : getenv("DAOS_CONTAINER");
}

/* From the option of the same name, or the next positional. */
static int
take_name(struct cli *cli, struct target *t, const char *opt, const char *what, char *name,
	  size_t len)
{
	const char *text = cli_value(cli, opt);

	if (text == NULL)
		text = cli_arg(cli, t->arg_next++);
	if (text == NULL && t->from_env)
		text = name_from_env(opt);
	if (text == NULL)
		return cli_fail(cli, 0, "no %s label or UUID supplied; --help shows the arguments",
				what);
	return target_name(cli, text, name, len);
}

int
target_pool(struct cli *cli, struct target *t)
{
	if (cli_value(cli, "path") != NULL) {
		if (cli_value(cli, "pool") != NULL || cli_value(cli, "cont") != NULL)
			return cli_fail(cli, 0, "--path cannot be combined with --pool and --cont");
		return take_path(cli, t, cli_value(cli, "path"));
	}
	return take_name(cli, t, "pool", "pool", t->pool, sizeof(t->pool));
}

static bool
is_below_top(const struct target *t)
{
	return t->rel_path != NULL && t->rel_path[strspn(t->rel_path, "/")] != '\0';
}

int
target_cont(struct cli *cli, struct target *t)
{
	int rc = target_pool(cli, t);

	if (rc == 0 && is_below_top(t) && cli_changes_whole_container(cli))
		return address_fail_below_top(cli, cli_value(cli, "path"));
	if (rc != 0 || t->cont[0] != '\0')
		return rc;
	return take_name(cli, t, "cont", "container", t->cont, sizeof(t->cont));
}

int
target_pool_connect(struct cli *cli, struct target *t, unsigned flags)
{
	int rc = target_pool(cli, t);

	return rc != 0 ? rc : target_connect(cli, t, flags);
}

int
target_cont_open(struct cli *cli, struct target *t, unsigned flags)
{
	int rc = target_cont(cli, t);

	return rc != 0 ? rc : target_open(cli, t, flags | DAOS_COO_FORCE);
}

/* --- values --- */

/* Nanoseconds without trailing zeros, as the field's tools print them. */
char *
hlc_text(uint64_t hlc, char *buf, size_t len)
{
	struct timespec ts = {0};
	struct tm tm;
	char date[32], frac[16];
	size_t n;

	if (daos_hlc2timespec(hlc, &ts) != 0)
		memset(&ts, 0, sizeof(ts));
	gmtime_r(&ts.tv_sec, &tm);
	strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S", &tm);
	snprintf(frac, sizeof(frac), ".%09ld", ts.tv_nsec);
	for (n = strlen(frac); n > 1 && frac[n - 1] == '0'; n--)
		frac[n - 1] = '\0';
	snprintf(buf, len, "%s%s +0000 UTC", date, frac[1] == '\0' ? "" : frac);
	return buf;
}

int
size_value(struct cli *cli, const char *opt, uint64_t *ret)
{
	const char *text = cli_value(cli, opt);
	char what[32];

	*ret = 0;
	if (text == NULL)
		return 0;
	if (bytes_parse(text, ret) != 0 || *ret == 0)
		return cli_fail(cli, 0,
				"--%s: invalid size \"%s\"; write one such as 128KiB or 2MiB", opt,
				text);
	snprintf(what, sizeof(what), "--%s", opt);
	cli_block_check(cli, what, text, *ret, 4096);
	if (*ret > 64ULL << 30)
		cli_warn(cli,
			 "%s %s means that a smaller file is not spread over targets; usual sizes "
			 "are 1MiB to 16MiB",
			 what, text);
	return 0;
}

int
oclass_value(struct cli *cli, const char *opt, daos_oclass_id_t *ret)
{
	const char *text = cli_value(cli, opt);

	*ret = OC_UNKNOWN;
	if (text == NULL)
		return 0;
	*ret = daos_oclass_name2id(text);
	if (*ret == OC_UNKNOWN)
		return cli_fail(cli, 0,
				"--%s: unknown object class \"%s\"; classes are written in "
				"capitals, as in SX, RP_2G1 or EC_2P1GX",
				opt, text);
	return 0;
}

static int
run_version(struct cli *cli)
{
	cli_version(cli, "DAOS CLI", ", libdaos v" DAOS_VERSION_STR);
	return 0;
}

/* The job scripts take POOL:CONTAINER. A copy would make a local directory of that name. */
static int
destination_check(struct cli *cli)
{
	const char *dst =
	    strcmp(cli_command(cli), "backup") == 0 ? cli_arg(cli, 1) : cli_value(cli, "dst");
	char pool[DAOS_PROP_LABEL_MAX_LEN + 1];
	daos_handle_t poh;

	if (dst == NULL || strchr(dst, '/') != NULL || strchr(dst, ':') == NULL ||
	    access(dst, F_OK) == 0)
		return 0;
	snprintf(pool, sizeof(pool), "%.*s", (int)strcspn(dst, ":"), dst);
	if (!daos_label_is_valid(pool) ||
	    daos_pool_connect(pool, cli_value(cli, "sys-name"), DAOS_PC_RO, &poh, NULL, NULL) != 0)
		return 0;
	daos_pool_disconnect(poh, NULL);
	return cli_fail(cli, -DER_INVAL,
			"write daos://%s/%s for a container, or ./%s for a local name", pool,
			strchr(dst, ':') + 1, dst);
}

static int
begin(struct cli *cli)
{
	static bool begun;
	int rc;

	if (begun)
		return 0;
	begun = true;
	if (cli_flag_global(cli, "debug") || cli_flag_global(cli, "verbose"))
		setenv("D_LOG_MASK", cli_flag_global(cli, "debug") ? "DEBUG" : "INFO", 0);
	/* programs are right to wait for a system that will come back; somebody at a terminal wants
	 * to know */
	setenv("DAOS_OP_TIMEOUT", "60", 0);
	advice_log_quiet();
	explain_begin();
	rc = daos_init();
	return rc == 0 ? destination_check(cli)
		       : cli_fail_der(cli, rc, "failed to start the client library");
}

static int
resolve(struct cli *cli, const char *path, struct cli_address *ret)
{
	struct target t = {0};
	int rc = begin(cli) ?: take_path(cli, &t, path);

	snprintf(ret->pool, sizeof(ret->pool), "%s", t.pool);
	snprintf(ret->cont, sizeof(ret->cont), "%s", t.cont);
	ret->is_below_top = is_below_top(&t);
	target_close(&t);
	return rc;
}

static const char *
advice(int der)
{
	if (der == -DER_TIMEDOUT)
		return "; the system does not answer: `dmg system query` shows its ranks, and "
		       "DAOS_OP_TIMEOUT=SECONDS waits longer (0: for ever)";
	return agent_advice(der);
}

static const struct cli_opt global_opts[] = {
    {"sys-name", 'G', "NAME", "system (default: the agent's)", false},
    {"debug", 0, NULL, "log every request", false},
    {"verbose", 0, NULL, "log what is done", false},
    {0},
};
static const struct cli_cmd system_cmds[] = {
    {"query", NULL, "name, transport and ranks of the system", NULL, NULL, NULL, run_system_query,
     0, 0},
    {0},
};
static const struct cli_cmd cmds[] = {
    {"container", "cont", "containers of a pool", NULL, NULL, daos_cont_cmds, NULL, 0, 0},
    {"filesystem", "fs", "POSIX containers", NULL, NULL, daos_fs_cmds, NULL, 0, 0},
    {"health", NULL, "health of pools and containers", NULL, NULL, daos_health_cmds, NULL, 0, 0},
    {"object", "obj", "objects of a container", NULL, NULL, daos_object_cmds, NULL, 0, 0},
    {"pool", NULL, "pools", NULL, NULL, daos_pool_cmds, NULL, 0, 0},
    {"s3", NULL, "the S3 gateway", NULL, NULL, daos_s3_cmds, NULL, 0, 0},
    {"server-version", NULL, "print the version of the servers", NULL, NULL, NULL,
     run_server_version, 0, 0},
    {"system", "sys", "the system", NULL, NULL, system_cmds, NULL, 0, 0},
    {"version", NULL, "print the version", NULL, NULL, NULL, run_version, 0, 0},
    {0},
};
static const struct cli_tool tool = {
    .name = "daos",
    .title = "DAOS CLI",
    .help = "Works with the pools and containers of a DAOS system.",
    .opts = global_opts,
    .cmds = cmds,
    .begin = begin,
    .advice = advice,
    .resolve = resolve,
    .examples = daos_examples,
    .end = explain_end,
};

int
main(int argc, char **argv)
{
	int rc;

	unsetenv(DFS_BUFFERED_ENV);
	rc = cli_main(&tool, argc, argv);
	daos_fini();
	return rc;
}
