/*
 * The mover's calls on the pools, containers and snapshots of another system. Each is a request to
 * the child process there (README.md).
 */
#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "mover/remote/remote.h"
#include "client/dfs/core/snapshots.h"

int
remote_der(const struct remote *r, int rc)
{
	return rc <= 0 ? rc : remote_trouble(r) != NULL ? -DER_UNREACH : daos_errno2der(rc);
}

int
remote_call_end_der(struct remote_call *c, int rc)
{
	return remote_der(c->remote, remote_call_end(c, rc));
}

int
remote_pool_open(struct remote *r, const char *name, unsigned flags, uint64_t *ret_pool)
{
	return remote_ask_der(r, WIRE_POOL_OPEN, (name, flags), (ret_pool));
}

int
remote_cont_open(struct remote *r, uint64_t pool, const char *name, unsigned flags,
		 uint64_t *ret_cont, uuid_t ret_uuid)
{
	return remote_ask_der(r, WIRE_CONT_OPEN, (pool, name, flags), (ret_cont, ret_uuid));
}

int
remote_release(struct remote *r, uint64_t handle)
{
	return remote_ask_der(r, WIRE_RELEASE, (handle), ());
}

int
remote_snapshots(struct remote *r, uint64_t cont, struct dfs_snapshot **ret, uint32_t *ret_nr)
{
	struct remote_call c = remote_call_of(r, cont);
	int rc = remote_call(&c, WIRE_SNAPSHOTS);
	const uint32_t nr =
	    rc == 0 ? (uint32_t)codec_rd_varint_max(&c.reply, WIRE_SNAPSHOTS_MAX) : 0;
	struct dfs_snapshot *v = calloc(nr + 1, sizeof(*v));

	for (uint32_t i = 0; v != NULL && i < nr; i++)
		wire_read(&c.reply, &v[i].epoch, &v[i].name);
	rc = remote_call_end_der(&c, rc == 0 && v == NULL ? ENOMEM : rc);
	*ret = v;
	*ret_nr = rc == 0 ? nr : 0;
	return rc;
}

int
remote_snapshot_create(struct remote *r, uint64_t cont, const char *name, daos_epoch_t *ret_epoch)
{
	return remote_ask_der(r, WIRE_SNAPSHOT_CREATE, (cont, name), (ret_epoch));
}

int
remote_snapshot_destroy(struct remote *r, uint64_t cont, daos_epoch_t epoch)
{
	return remote_ask_der(r, WIRE_SNAPSHOT_DESTROY, (cont, epoch), ());
}
