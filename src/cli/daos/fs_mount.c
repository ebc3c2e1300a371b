/* daos filesystem query and evict: questions to the dfuse that serves a path. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cli/daos/daos_cmd.h"
#include "client/duns/usage.h"

static int
usage_ask(struct cli *cli, const char *name, json_t **ret_response, bool *ret_resident)
{
	const char *path = cli_arg(cli, 0);
	struct dfuse_usage u;
	ssize_t len = getxattr(path, name, &u, sizeof(u));

	if (len < 0 && errno != ENOTSUP && errno != ENODATA)
		return cli_fail_errno(cli, errno, "%s", path);
	if (len != sizeof(u))
		return cli_fail(cli, -DER_INVAL, "%s is not in a mount of dfuse", path);
	*ret_response = json_pack("{s:I,s:I,s:I,s:I}", "pools", (json_int_t)u.pool_nr, "containers",
				  (json_int_t)u.cont_nr, "inodes", (json_int_t)u.inode_nr,
				  "open_files", (json_int_t)u.open_nr);
	*ret_resident = u.resident != 0;
	fprintf(cli_out(cli),
		"DFuse descriptor usage.\n      Pools: %" PRIu64 "\n Containers: %" PRIu64
		"\n     Inodes: %" PRIu64 "\n Open files: %" PRIu64 "\n",
		u.pool_nr, u.cont_nr, u.inode_nr, u.open_nr);
	return 0;
}

int
run_fs_query(struct cli *cli)
{
	const char *text = cli_value(cli, "inode"), *end;
	char name[sizeof(USAGE_XATTR) + 20];
	json_t *response = NULL;
	bool resident = false;
	uint64_t ino = 0;
	int rc;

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
		return cli_fail_errno(cli, errno, "%s", cli_arg(cli, 0));
	rc = usage_ask(cli, USAGE_XATTR_EVICT, &response, &resident);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), " Evicted inode: %" PRIu64 "\n", (uint64_t)st.st_ino);
	json_object_set_new(response, "inode", json_integer((json_int_t)st.st_ino));
	cli_respond(cli, response);
	return 0;
}
