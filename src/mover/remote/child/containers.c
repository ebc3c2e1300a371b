/*
 * The requests for pools, containers, snapshots and mounts, as the child process executes them in
 * the other system (../wire.h).
 */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/compare.h"
#include "base/ids/usage.h"
#include "client/dfs/core/snapshots.h" /* for struct dfs_snapshot alone */
#include "mover/backup/claim.h"
#include "mover/remote/child/child.h"

enum { LABEL_SIZE = DAOS_PROP_LABEL_MAX_LEN + 1, SNAPSHOTS_SPARE = 64 };

static int
pool_release(struct handle *h)
{
	return daos_pool_disconnect(h->poh, NULL);
}

static int
op_pool_open(struct request *q)
{
	struct handle pool = {.kind = HANDLE_POOL, .release = pool_release};
	char name[LABEL_SIZE];
	uint32_t flags;
	int rc = request_read(q, &name, &flags);

	if (rc == 0)
		rc = daos_pool_connect(name, NULL, flags, &pool.poh, NULL, NULL);
	return rc != 0 ? rc : handle_reply(q, &pool);
}

static int
cont_release(struct handle *h)
{
	return daos_cont_close(h->coh, NULL);
}

static int
op_cont_open(struct request *q)
{
	struct handle cont = {.kind = HANDLE_CONT, .parent = q->at, .release = cont_release};
	daos_cont_info_t *info = WITH_ROOM(daos_cont_info_t);
	char name[LABEL_SIZE];
	uint32_t flags;
	int rc = request_read(q, &name, &flags);

	if (rc == 0)
		rc = daos_cont_open(cont.parent->poh, name, flags, &cont.coh, info, NULL);
	if (rc == 0)
		rc = handle_reply(q, &cont);
	codec_wr_uuid(&q->reply, info->ci_uuid);
	return rc;
}

static int
op_cont_create(struct request *q)
{
	struct daos_prop_entry entries[WIRE_PROPS_MAX] = {0};
	daos_prop_t props = {.dpp_entries = entries};
	char label[LABEL_SIZE];
	dfs_attr_t *attr = WITH_ROOM(dfs_attr_t);
	uuid_t uuid = {0};
	int rc;

	wire_read(&q->args, &label, &attr->da_dir_oclass_id, &attr->da_file_oclass_id,
		  &attr->da_chunk_size);
	for (uint32_t i = 0; i < WIRE_PROPS_MAX && codec_rd_left(&q->args) > 0;
	     props.dpp_nr = ++i) {
		wire_read(&q->args, &entries[i].dpe_type, &entries[i].dpe_val);
		if (!wire_prop_is_number(entries[i].dpe_type))
			codec_rd_fail(&q->args);
	}
	attr->da_props = props.dpp_nr > 0 ? &props : NULL;
	rc = request_end(q);
	if (rc == 0 && label[0] == '\0')
		rc = dfs_cont_create(q->at->poh, &uuid, attr, NULL, NULL);
	else if (rc == 0)
		rc = dfs_cont_create_with_label(q->at->poh, label, attr, &uuid, NULL, NULL);
	codec_wr_uuid(&q->reply, uuid);
	return rc;
}

/* List the snapshots. *nr gives the number to make space for, and returns how many exist. The reply
 * is written only if they fit. */
static int
snapshots_reply(struct request *q, daos_handle_t coh, int *nr)
{
	const int room = *nr;
	struct dfs_snapshot *v = calloc(room, sizeof(*v));
	daos_epoch_t *epochs = calloc(room, sizeof(*epochs));
	char **names = calloc(room, sizeof(*names));
	daos_anchor_t anchor = {0};
	int rc = v != NULL && epochs != NULL && names != NULL ? 0 : -DER_NOMEM;

	for (int i = 0; rc == 0 && i < room; i++)
		names[i] = v[i].name;
	if (rc == 0)
		rc = daos_cont_list_snap(coh, nr, epochs, names, &anchor, NULL);
	if (rc == 0 && *nr <= room) {
		for (int i = 0; i < *nr; i++)
			v[i].epoch = epochs[i];
		qsort(v, *nr, sizeof(*v), compare_u64);
		codec_wr_varint(&q->reply, *nr);
		for (int i = 0; i < *nr; i++)
			wire_write(&q->reply, v[i].epoch, v[i].name);
	}
	free(names);
	free(epochs);
	free(v);
	return rc;
}

static int
op_snapshots(struct request *q)
{
	int rc = 0, room = -1, nr = 0;

	while (rc == 0 && nr > room) {
		if (nr > WIRE_SNAPSHOTS_MAX)
			return -DER_OVERFLOW;
		nr = room = nr + SNAPSHOTS_SPARE;
		rc = snapshots_reply(q, q->at->coh, &nr);
	}
	return rc;
}

static int
op_snapshot_create(struct request *q)
{
	char name[DAOS_SNAPSHOT_MAX_LEN];
	daos_epoch_t epoch = 0;
	int rc = request_read(q, &name);

	if (rc == 0)
		rc = daos_cont_create_snap(q->at->coh, &epoch, name[0] != '\0' ? name : NULL, NULL);
	codec_wr_u64(&q->reply, epoch);
	return rc;
}

static int
op_snapshot_destroy(struct request *q)
{
	return snapshot_destroy(q->at->coh, q->number);
}

static int
op_claim(struct request *q)
{
	char name[LOCK_NAME_SIZE] = "";
	struct claim claim;
	int rc = request_read(q, &claim.family, &claim.part_idx, &claim.part_nr);

	if (rc == 0 && q->extras->token != NULL && q->extras->silence != NULL)
		rc = claim_try(&(struct claimer){q->at->coh, q->extras->token, q->extras->silence},
			       &claim, name);
	codec_wr_str(&q->reply, name);
	return rc;
}

static int
op_claim_release(struct request *q)
{
	claim_release(q->at->coh, q->name);
	return 0;
}

static int
mount_release(struct handle *h)
{
	return dfs_umount(h->dfs);
}

static int
op_mount(struct request *q)
{
	struct handle mount = {.kind = HANDLE_MOUNT, .parent = q->at, .release = mount_release};
	bool writes, checks;
	int rc = request_read(q, &writes, &checks, &mount.epoch);

	if (rc != 0)
		return rc;
	mount.access = writes ? O_RDWR : O_RDONLY;
	rc = container_mount(mount.parent->poh, mount.parent->coh, mount.access, mount.epoch,
			     &mount.dfs);
	if (rc == 0 && checks && q->extras->check_permissions != NULL)
		q->extras->check_permissions(mount.dfs);
	if (rc == 0 && writes && geteuid() == 0 && q->extras->exceed != NULL)
		q->extras->exceed(mount.parent->coh, EXCEEDS_USERS);
	return rc != 0 ? rc : handle_reply(q, &mount);
}

const struct child_op container_ops[] = {
    {WIRE_POOL_OPEN, op_pool_open, OP_MORE},
    {WIRE_CONT_OPEN, op_cont_open, HANDLE_POOL | OP_MORE},
    {WIRE_CONT_CREATE, op_cont_create, HANDLE_POOL | OP_MORE},
    {WIRE_SNAPSHOTS, op_snapshots, HANDLE_CONT},
    {WIRE_SNAPSHOT_CREATE, op_snapshot_create, HANDLE_CONT | OP_MORE},
    {WIRE_SNAPSHOT_DESTROY, op_snapshot_destroy, HANDLE_CONT | OP_NUMBER},
    {WIRE_MOUNT, op_mount, HANDLE_CONT | OP_MORE},
    {WIRE_CLAIM, op_claim, HANDLE_CONT | OP_MORE},
    {WIRE_CLAIM_RELEASE, op_claim_release, HANDLE_CONT | OP_NAME},
    {0},
};
