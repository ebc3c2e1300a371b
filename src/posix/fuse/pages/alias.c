/*
 * A path by which dfuse reaches an open file of its own mount, for lower.c.
 *
 * The file may have no name, or one that dfuse's user cannot reach. It therefore gets a further
 * name in the top directory, which only the threads of dfuse can look up. The kernel keeps that
 * name for a while, so it contains a secret.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/start/start.h"

enum { KEEP_S = 60, PREFIX_BYTES = 32 };

static int
prefix_print(const struct dfuse *d, char prefix[PREFIX_BYTES])
{
	return snprintf(prefix, PREFIX_BYTES, ".dfuse-%016" PRIx64 "-", d->alias_secret);
}

/* With this flag the kernel answers by itself. lower.c watches the threads of dfuse in /proc. */
void
alias_init(struct dfuse *d)
{
	struct statx st;

	if (mountpoint_descriptor(d->conf.mountpoint) < 0 && access("/proc/self/task", R_OK) == 0 &&
	    getrandom(&d->alias_secret, sizeof(d->alias_secret), 0) > 0 &&
	    statx(AT_FDCWD, d->conf.mountpoint, AT_STATX_DONT_SYNC, 0, &st) == 0)
		d->device = makedev(st.stx_dev_major, st.stx_dev_minor);
}

bool
alias_path(const struct dfuse *d, fuse_ino_t id, char path[PATH_MAX])
{
	char prefix[PREFIX_BYTES];

	prefix_print(d, prefix);
	return d->device != 0 &&
	       snprintf(path, PATH_MAX, "%s/%s%" PRIx64, d->conf.mountpoint, prefix, id) < PATH_MAX;
}

/* The kernel must ignore these attributes. With a smaller size it would wait for the file's pages,
 * whose load may be waiting for this thread. */
bool
alias_lookup(fuse_req_t req, const char *name)
{
	struct dfuse *d = dfuse_of(req);
	struct fuse_entry_param e;
	char prefix[PREFIX_BYTES];
	struct node *n;
	int len;

	if (name[0] != '.' || !request_is_own())
		return false;
	len = prefix_print(d, prefix);
	n = strncmp(name, prefix, len) == 0 ? node_by_id(d, strtoull(name + len, NULL, 16)) : NULL;
	if (n == NULL)
		return false;
	e = node_entry(n);
	e.entry_timeout = KEEP_S;
	node_stat_known(n, &e.attr);
	e.attr.st_size = (off_t)n->size.newest;
	node_attrs_drop(n);
	if (fuse_reply_entry(req, &e) == -ENOENT)
		node_forget(n, 1);
	return true;
}
