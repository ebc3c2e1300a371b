/* See idmap.h. */
#include "posix/fuse/callers/idmap.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/callers/caller.h"

bool
caller_shares_namespace(pid_t tid, const char *kind)
{
	uint64_t own, other;
	char path[32];
	int rc;

	snprintf(path, sizeof(path), "/proc/self/ns/%s", kind);
	rc = proc_stat(path, &own, &(uid_t){0});
	if (rc != 0) /* the kernel may have no user namespaces */
		return rc == ENOENT && strcmp(kind, "user") == 0;
	snprintf(path, sizeof(path), "/proc/%d/ns/%s", tid, kind);
	return proc_stat(path, &other, &(uid_t){0}) == 0 && own == other;
}

/* The ids are those for file access, the last of their lines. A stranger has none. */
static struct fuse_ctx
ids_read(fuse_req_t req)
{
	struct fuse_ctx ids = *fuse_req_ctx(req);
	const pid_t tid = caller_id(dfuse_of(req), ids.pid);
	char line[256];
	FILE *status;

	ids.uid = ids.gid = UNKNOWN_ID;
	snprintf(line, sizeof(line), "/proc/%d/status", tid);
	if (!caller_shares_namespace(tid, "user") || (status = proc_open(line)) == NULL)
		return ids;
	while (ids.gid == UNKNOWN_ID && fgets(line, sizeof(line), status) != NULL) {
		if (strncmp(line, "Uid:\t", strlen("Uid:\t")) == 0)
			ids.uid = strtoul(strrchr(line, '\t'), NULL, 10);
		else if (strncmp(line, "Gid:\t", strlen("Gid:\t")) == 0)
			ids.gid = strtoul(strrchr(line, '\t'), NULL, 10);
	}
	(void)fclose(status);
	return ids;
}

struct fuse_ctx
caller_of(fuse_req_t req)
{
	return fuse_req_ctx(req)->uid != UNKNOWN_ID ? *fuse_req_ctx(req) : ids_read(req);
}

bool
caller_is_stranger(fuse_req_t req)
{
	const struct fuse_ctx *named = fuse_req_ctx(req);
	struct fuse_ctx own;

	if (!dfuse_of(req)->may_map_ids)
		return false;
	own = ids_read(req);
	return own.uid == UNKNOWN_ID ||
	       (named->uid != UNKNOWN_ID && (named->uid != own.uid || named->gid != own.gid));
}

/* A thread's directory belongs to its effective user. */
uid_t
caller_to_charge(const struct dfuse *d, const struct fuse_in_header *in)
{
	char path[32];
	uid_t uid;

	if (in->uid != UNKNOWN_ID)
		return in->uid;
	snprintf(path, sizeof(path), "/proc/%d", caller_id(d, (pid_t)in->pid));
	return proc_stat(path, &(uint64_t){0}, &uid) == 0 ? uid : UNKNOWN_ID;
}
