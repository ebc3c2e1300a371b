/* Questions to the dfuse that serves a path: which snapshot it shows, and the commands daos
 * filesystem query, evict, unmount and accept-loss. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/time_units.h"
#include "cli/daos/daos_cmd.h"
#include "toolkit/target/links.h"
#include "client/dfs/core/snapshots.h"
#include "client/duns/usage.h"

/* --- paths into snapshots --- */

int
target_cont_or_snapshot(struct cli *cli, struct target *t)
{
	const char *path = cli_value(cli, "path");
	struct duns_attr_t attr = {0};
	char copy[PATH_MAX];
	int rc;

	if (path == NULL || cli_value(cli, "pool") != NULL || cli_value(cli, "cont") != NULL)
		return target_cont(cli, t);
	rc = place_resolve(path, &attr, &t->snap);
	if (rc == ENOENT && t->path_may_be_new) { /* its directory decides */
		snprintf(copy, sizeof(copy), "%s", path);
		rc = place_resolve(dirname(copy), &attr, &t->snap);
	}
	if (!target_is_snapshot(t)) {
		duns_destroy_attr(&attr);
		return target_cont(cli, t);
	}
	if (rc != 0)
		return cli_fail_errno(cli, rc, "failed to resolve path %s", path);
	snprintf(t->pool, sizeof(t->pool), "%s", attr.da_pool);
	snprintf(t->cont, sizeof(t->cont), "%s", attr.da_cont);
	t->rel_path = attr.da_rel_path;
	return links_follow_rel_path(cli, t, path);
}

/* --- query, evict, unmount and accept-loss --- */

/* Find who has mounted the file system of a path that the caller may not use. The kernel still
 * tells the device of such a mount point. */
static bool
owner_find(const char *path, unsigned *ret_uid, unsigned *ret_gid)
{
	char copy[PATH_MAX], *dir = copy, *line = NULL;
	bool found = false;
	size_t bytes = 0;
	struct statx stx;
	FILE *f;

	snprintf(copy, sizeof(copy), "%s", path);
	for (; statx(AT_FDCWD, dir, AT_STATX_DONT_SYNC, 0, &stx) != 0; dir = dirname(dir))
		if (errno != EACCES || strlen(dir) <= 1)
			return false;
	f = fopen("/proc/self/mountinfo", "re");
	while (f != NULL && !found && getline(&line, &bytes, f) > 0) {
		const char *type = strstr(line, " - fuse.daos ");
		const char *ids = type != NULL ? strstr(strrchr(type, ' '), "user_id=") : NULL;
		char device[32];

		snprintf(device, sizeof(device), " %u:%u /", stx.stx_dev_major, stx.stx_dev_minor);
		found = ids != NULL && strstr(line, device) != NULL &&
			/* NOLINTNEXTLINE(cert-err34-c): the kernel has written these numbers */
			sscanf(ids, "user_id=%u,group_id=%u", ret_uid, ret_gid) == 2;
	}
	free(line);
	if (f != NULL)
		(void)fclose(f);
	return found;
}

/* Ask a mount a question with getxattr(). The kernel keeps even root out of a user's mount, so root
 * then becomes that user for the rest of the process. */
static ssize_t
mount_ask(const char *path, const char *name, void *value, size_t size)
{
	ssize_t len = getxattr(path, name, value, size);
	unsigned uid, gid;

	if (len >= 0 || errno != EACCES || geteuid() != 0)
		return len;
	if (owner_find(path, &uid, &gid) && setresgid(gid, gid, gid) == 0 &&
	    setresuid(uid, uid, uid) == 0)
		return getxattr(path, name, value, size);
	errno = EACCES;
	return -1;
}

/* Report the errno of a question to the mount at the command's path. */
static int
ask_fail(struct cli *cli, int en, const char *verb)
{
	const char *path = cli_arg(cli, 0);

	if (path_is_url(path))
		return cli_fail(
		    cli, -DER_INVAL,
		    "%s names no mount, and %s acts on one; `findmnt -t fuse.daos` lists them",
		    path, cli_command(cli));
	if (en == ENOTSUP || en == ENODATA)
		return cli_fail(cli, -DER_INVAL, "%s is not in a mount of dfuse", path);
	return cli_fail_errno(cli, en, "%s%s%s", verb, path,
			      en == EPERM ? ", which another user has mounted" : "");
}

static int
refusal_print(struct cli *cli, const char *path, json_t *response)
{
	static char text[XATTR_SIZE_MAX + 1];
	const ssize_t len = mount_ask(path, USAGE_XATTR_LOST, text, XATTR_SIZE_MAX);
	json_t *paths;

	if (len < 0)
		return cli_fail_errno(cli, errno, "%s", path);
	paths = json_array();
	for (const char *lost = text + strlen(text) + 1; lost < text + len;
	     lost += strlen(lost) + 1) {
		json_array_append_new(paths, cli_json_text(lost));
		fprintf(cli_out(cli), "  Lost path: %s\n", lost);
	}
	fprintf(cli_out(cli), "Changes fail with EROFS. To allow them again, run: %s\n", text);
	json_object_set_new(response, "read_only", json_true());
	json_object_set_new(response, "lost_paths", paths);
	json_object_set_new(response, "accept_command", cli_json_text(text));
	return 0;
}

static int
usage_ask(struct cli *cli, const char *name, json_t **ret_response, bool *ret_resident)
{
	const char *path = cli_arg(cli, 0);
	struct dfuse_usage u = {0};
	ssize_t len = mount_ask(path, name, &u, sizeof(u));

	if (len < (ssize_t)sizeof(u))
		return ask_fail(cli, len < 0 ? errno : ENODATA, "");
	*ret_response = json_pack("{s:I,s:I,s:I,s:I}", "pools", (json_int_t)u.pool_nr, "containers",
				  (json_int_t)u.cont_nr, "inodes", (json_int_t)u.inode_nr,
				  "open_files", (json_int_t)u.open_nr);
	*ret_resident = u.resident != 0;
	fprintf(cli_out(cli),
		"DFuse descriptor usage.\n      Pools: %" PRIu64 "\n Containers: %" PRIu64
		"\n     Inodes: %" PRIu64 "\n Open files: %" PRIu64 "\n",
		u.pool_nr, u.cont_nr, u.inode_nr, u.open_nr);
	if (u.loss_nr == 0)
		return 0;
	json_object_set_new(*ret_response, "losses", json_integer((json_int_t)u.loss_nr));
	fprintf(cli_out(cli), "     Losses: %" PRIu64 "\n", u.loss_nr);
	return u.refusing_nr > 0 ? refusal_print(cli, path, *ret_response) : 0;
}

static bool
calls_ask(struct cli *cli, struct dfuse_calls *ret)
{
	*ret = (struct dfuse_calls){};
	return mount_ask(cli_arg(cli, 0), USAGE_XATTR_CALLS, ret, sizeof(*ret)) >=
	       (ssize_t)offsetof(struct dfuse_calls, small_write_ns);
}

static int
rates_show(struct cli *cli)
{
	const char *text = cli_value(cli, "count"), *end;
	uint64_t seconds, nr = cli_json(cli) ? 1 : UINT64_MAX;
	struct dfuse_calls before, now;

	if (!number_parse(cli_value(cli, "interval") ?: "1", '\0', &seconds, &end) ||
	    seconds == 0 || seconds > DAY_S)
		return cli_fail(cli, -DER_INVAL, "--interval takes 1 to 86400 seconds");
	if (text != NULL && (!number_parse(text, '\0', &nr, &end) || nr == 0))
		return cli_fail(cli, -DER_INVAL, "--count: \"%s\" is not a number above 0", text);
	if (cli_flag(cli, "inode"))
		return cli_fail(cli, -DER_INVAL, "--inode cannot be combined with rates");
	for (uint64_t i = 0; calls_ask(cli, &now); i++) {
		if (i > 0) /* a new dfuse counts from zero */
			cli_respond_item(
			    cli,
			    calls_show(cli, &now,
				       now.id == before.id ? &before : &(struct dfuse_calls){0}));
		if (i == nr || fflush(stdout) != 0)
			return 0;
		before = now;
		sleep((unsigned)seconds);
	}
	if (path_is_url(cli_arg(cli, 0)))
		return ask_fail(cli, ENOENT, "");
	return cli_fail(cli, -DER_INVAL, "%s is not in a mount of dfuse that counts its calls",
			cli_arg(cli, 0));
}

int
run_fs_query(struct cli *cli)
{
	struct dfuse_calls calls;
	const char *text = cli_value(cli, "inode"), *end;
	char name[sizeof(USAGE_XATTR) + 20];
	json_t *response = NULL;
	bool resident = false;
	uint64_t ino = 0;
	int rc;

	if (cli_flag(cli, "interval") || cli_flag(cli, "count"))
		return rates_show(cli);
	if (text != NULL && !number_parse(text, '\0', &ino, &end))
		return cli_fail(cli, -DER_INVAL, "--inode: \"%s\" is not a number", text);
	snprintf(name, sizeof(name), USAGE_XATTR "%" PRIu64, ino);
	rc = usage_ask(cli, name, &response, &resident);
	if (rc != 0)
		return rc;
	if (ino != 0) {
		fprintf(cli_out(cli), " Inode %" PRIu64 " %sresident\n", ino,
			resident ? "" : "not ");
		json_object_set_new(response, "resident", json_boolean(resident));
	}
	if (calls_ask(cli, &calls))
		json_object_set_new(response, "activity", calls_show(cli, &calls, NULL));
	cli_respond(cli, response);
	return 0;
}

int
run_fs_evict(struct cli *cli)
{
	json_t *response = NULL;
	struct stat st;
	bool resident;
	int rc;

	if (stat(cli_arg(cli, 0), &st) != 0)
		return ask_fail(cli, errno, "");
	rc = usage_ask(cli, USAGE_XATTR_EVICT, &response, &resident);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), " Evicted inode: %" PRIu64 "\n", (uint64_t)st.st_ino);
	json_object_set_new(response, "inode", json_integer((json_int_t)st.st_ino));
	cli_respond(cli, response);
	return 0;
}

int
run_fs_unmount(struct cli *cli)
{
	const char *path = cli_arg(cli, 0);
	struct dfuse_usage u = {0};

	if (getxattr(path, USAGE_XATTR_END, &u, sizeof(u)) < 0)
		return ask_fail(cli, errno, "failed to unmount ");
	if (u.open_nr == 0)
		return 0;
	return cli_fail(cli, -DER_BUSY,
			"%s has %" PRIu64 " open file%s; end the programs that use it", path,
			u.open_nr, u.open_nr == 1 ? "" : "s");
}

int
run_fs_accept_loss(struct cli *cli)
{
	const char *path = cli_arg(cli, 0);
	struct dfuse_usage u = {0};

	if (mount_ask(path, USAGE_XATTR_ACCEPT, &u, sizeof(u)) < 0)
		return ask_fail(cli, errno, "failed to accept the loss in ");
	fprintf(cli_out(cli), "%s\n",
		u.refusing_nr > 0 ? "The loss is accepted, and the mount takes changes again."
		: u.loss_nr > 0   ? "The loss is accepted."
				  : "The mount has lost nothing.");
	cli_respond(cli, json_pack("{s:I,s:b}", "losses", (json_int_t)u.loss_nr, "was_read_only",
				   u.refusing_nr > 0));
	return 0;
}
