/*
 * The set-group-id bit of a file in whose group the caller is not. Setting an ACL or changing the
 * data clears it. For an ACL the kernel says when, but only in a form of the request that libfuse
 * 3.14 cannot parse. If the caller's groups are unknown, the bit stays where it gives no rights: on
 * a directory, and after a change of data.
 */
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/ops/ops.h"

/* The root of a user namespace has capabilities, but not over these files. */
static bool
is_privileged(fuse_req_t req)
{
	const struct fuse_ctx ctx = caller_of(req);
	unsigned long long set = ~0ULL;
	char path[32], line[256];
	FILE *status;

	if (ctx.uid != 0)
		return false;
	snprintf(path, sizeof(path), "/proc/%d/status", caller_id(dfuse_of(req), ctx.pid));
	status = proc_open(path);
	while (status != NULL && fgets(line, sizeof(line), status) != NULL)
		if (strncmp(line, "CapEff:", strlen("CapEff:")) == 0)
			set = strtoull(line + strlen("CapEff:"), NULL, 16);
	if (status != NULL)
		fclose(status);
	return (set >> CAP_FSETID & 1) != 0;
}

int
setgid_clear(fuse_req_t req, struct node *n, bool for_acl)
{
	struct stat st;
	int member, rc;

	dfs_stat_known(n->obj, &st);
	dfs_delay_stat(n->obj, &st);
	member = (st.st_mode & S_ISGID) != 0 ? caller_in_group(req, st.st_gid) : 1;
	if (member == 1 || (member < 0 && (!for_acl || S_ISDIR(st.st_mode))) || is_privileged(req))
		return 0;
	rc = delay_end(n);
	st.st_mode &= ~(mode_t)S_ISGID;
	return rc == 0 ? dfs_osetattr(n->vol->dfs, n->obj, &st, DFS_SET_ATTR_MODE) : rc;
}
