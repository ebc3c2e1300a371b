/*
 * Stores the time of a directory's last change in the same transaction as the change of a name. The
 * time is a value in the directory's header (README.md, invariant 3).
 */
#define LOG_FACILITY "object"

#include <endian.h>

#include "base/iov.h"
#include "proto/object/tx_proto.h"
#include "server/object/directory/directory.h"

enum { OP_NUMBERS = 8192 };

static uint32_t
dir_tag(daos_obj_id_t oid)
{
	return (uint32_t)hash_combine(oid.lo, oid.hi) | 1;
}

bool
obj_dir_stores_time(const struct obj_head *change, const struct deleg_note *note)
{
	const daos_obj_id_t oid = change->oid;

	if (change->dir.generation == 0 || note->time_ns == 0 || !usage_is_directory(oid) ||
	    !dir_groups_store_time(oid))
		return false;
	return (note->flags & NOTE_OPENS) != 0 || note->tag == 0 || note->tag == dir_tag(oid) ||
	       note->tag == dir_tag(dir_with_groups(oid, 1));
}

/* Make the operation that stores the time. Two leaders can choose the same epoch. The operation
 * number then orders their times in the same way on all members. */
int co_fn
obj_dir_time_op(struct vos_cont *vos, const struct vos_oid *dir, uint64_t ns, struct dir_time *t,
		struct vos_op *ret_op)
{
	const uint64_t stored = htole64(ns);
	const struct iovec *iov;
	uint32_t nr;
	int rc;

	t->dkey = dir_key_make(&t->key, DIR_KEY_TIME, obj_dir_group(dir->id, dir->shard));
	t->iod = dir_value_iod(DIR_TIME_AKEY, strlen(DIR_TIME_AKEY), sizeof(stored));
	t->io = (struct vos_io){.oid = {.id = dir_header_oid(dir->id), .shard = dir->shard},
				.epoch = 1, /* the epoch of the change replaces this one */
				.dkey = &t->dkey,
				.iods = &t->iod,
				.iod_nr = 1,
				.gives_back = true};
	*ret_op = (struct vos_op){.kind = VOS_OP_UPDATE,
				  .op_nr = TX_OPS_MAX + 1 + hash_u64(ns) % OP_NUMBERS,
				  .oid = t->io.oid,
				  .dkey = &t->dkey};
	rc = vos_update_begin(vos, &t->io, &ret_op->up);
	if (rc != 0)
		return rc;
	iov = vos_update_iov(ret_op->up, 0, &nr);
	iov_from_buf(iov, (int)nr, 0, &stored, sizeof(stored));
	return 0;
}

static void
op_cancel(const struct vos_op *op)
{
	if (op->up != NULL)
		vos_update_cancel(op->up);
}

int co_fn
obj_keep(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	 uint32_t map_ver, uint32_t parts, struct vos_op *op, uint64_t *ret_clock)
{
	struct vos_op ops[2];
	struct vos_cont *vos;
	struct dir_time t;
	int rc;

	if (!obj_dir_stores_time(head, &head->note))
		return dtx_keep(svc->dtx, cont, head, map_ver, parts, op, 1, ret_clock);
	ops[0] = *op;
	rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = obj_dir_time_op(vos, &op->oid, head->note.time_ns, &t, &ops[1]);
	if (rc != 0)
		return rc;
	rc = dtx_keep(svc->dtx, cont, head, map_ver, parts, ops, 2, ret_clock);
	op_cancel(&ops[1]);
	*op = ops[0];
	return rc;
}

int co_fn
obj_dir_apply(struct vos_cont *vos, const struct obj_head *head, uint64_t epoch, struct vos_op op,
	      const struct vos_order *order)
{
	struct vos_op ops[2] = {op};
	struct vos_opid opid;
	struct dir_time t;
	int rc = obj_dir_time_op(vos, &op.oid, head->note.time_ns, &t, &ops[1]);

	if (rc == 0)
		rc = vos_apply(vos, epoch, ops, 2, obj_opid(head, &opid), order);
	op_cancel(&ops[0]);
	op_cancel(&ops[1]);
	return rc;
}
