/*
 * Forwards decoded cells between the future owners in a rebuild, so that a complete stripe that has
 * lost several members is read and decoded only once.
 *
 * The source first offers the object to the future owner of the first lost member
 * (server/rebuild/rebuild_source.c). That owner computes all lost cells from the same k cells
 * (ec_catch.c), and sends each other future owner its cell (OPC_EC_GIVE). Only then do those get
 * their offers, and find the cells stored. This only saves traffic, so errors are ignored: a future
 * owner that has not received its cell computes it.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include <stdckdint.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "proto/object/ec_proto.h"
#include "proto/object/obj_proto.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/move.h"

uint32_t
ec_forward_members(const struct ec_bound *b, uint32_t *ret_targets)
{
	struct place_shard goal[PLACE_SHARD_MAX];
	struct dtx_group now;
	uint32_t lost;

	if (!b->coming || b->cont->pool->map_ver != b->map_ver ||
	    dtx_group_of(b->cont, b->oid, b->first, &now) != 0 ||
	    move_group_goal(b->cont, b->oid, &now, goal) != 0)
		return 0;
	lost = move_decoded_members(&now, goal);
	if (lost == 0 || (uint32_t)__builtin_ctz(lost) != b->g.me)
		return 0;
	for (uint32_t m = 0; m < now.shape.group_size; m++)
		ret_targets[m] = goal[m].target_id;
	return lost & ~(1u << b->g.me);
}

void co_fn
ec_forward_cell(const struct ec_bound *b, uint32_t member, uint32_t target_id,
		const struct vos_io *io, const daos_recx_t *cell, uint8_t *data)
{
	struct ec_key key = {.dkey = io->dkey, .akey = &io->iods[0].iod_name};
	struct ec_msg m = ec_msg_of(b, member, &key, cell, io->epoch);
	struct iovec iov = {.iov_base = data, .iov_len = cell->rx_nr * io->iods[0].iod_size};
	struct ec_bound to = *b;
	struct rpc_bulk_desc desc;
	struct rpc_bulk *bulk;

	if (b->cont->pool->map_ver != b->map_ver || iov.iov_len > OBJ_IO_BYTES_MAX ||
	    rpc_bulk_create(b->svc->ep, &iov, 1, RPC_BULK_READ, &bulk) != 0)
		return;
	desc = rpc_bulk_describe(bulk);
	m.rec_size = (uint32_t)io->iods[0].iod_size;
	m.seq = io->op_nr;
	m.crc = crc32c(0, data, iov.iov_len);
	m.bulk = desc.bytes;
	m.bulk_len = desc.len;
	to.target[member] = target_id;
	(void)ec_call(&to, member, OPC_EC_GIVE, &m, NULL, 0);
	rpc_bulk_destroy(bulk);
}

/* --- the receiving side --- */

static int co_fn
cell_store(struct cont_shard *cont, const struct ec_msg *m, const uint8_t *data)
{
	struct vos_cont *vos;
	int rc = cont_vos(cont, true, &vos);

	if (rc == 0)
		rc = ec_write_sent(vos, m, (uint16_t)m->seq, data);
	if (rc == 0)
		cont->pool->move.bytes += m->recx.rx_nr * m->rec_size;
	return rc;
}

/* Pull the cell, and store it if the map is still the sender's and the shard moves here. */
static int co_fn
cell_receive(struct ec_svc *svc, struct rpc_in *in, struct cont_shard *cont, const struct ec_msg *m,
	     uint64_t len)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	CLEANUP(freep)
	uint8_t *data = mem_alloc(len);
	int rc = data == NULL ? -DER_NOMEM : dtx_know(svc->dtx, cont);

	if (rc == 0)
		rc = rpc_bulk_pull(in, &desc, 0, &(struct iovec){data, len}, 1, in->deadline_ns);
	if (rc != 0)
		return rc;
	if (crc32c(0, data, len) != m->crc || cont->pool->map_ver != in->map_ver ||
	    !svc->dtx->ops->may_serve(svc->dtx->ops_arg))
		return -DER_AGAIN;
	if (!move_is_incoming(svc->dtx, cont, m->oid, m->shard))
		return -DER_INVAL;
	return cell_store(cont, m, data);
}

static int co_fn
forward_serve(struct ec_svc *svc, struct rpc_in *in, const struct ec_msg *m)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct cont_shard *cont;
	uint64_t len;
	int rc;

	if (m->rec_size == 0 || m->seq > UINT16_MAX || ckd_mul(&len, m->recx.rx_nr, m->rec_size) ||
	    len > OBJ_IO_BYTES_MAX || m->bulk_len == 0 || rpc_bulk_desc_size(&desc) != len)
		return -DER_INVAL;
	rc = ec_admit(svc, in, m, &cont);
	if (rc != 0)
		return rc;
	ec_bytes_get(svc, len);
	rc = cell_receive(svc, in, cont, m, len);
	cont_leave(cont);
	ec_bytes_put(svc, len);
	return rc;
}

void co_fn
ec_forward_handle(struct rpc_in *in, void *arg)
{
	CLEANUP(freep)
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed));
	struct ec_msg m;
	int rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);

	rpc_reply(in, rc != 0 ? rc : forward_serve(arg, in, &m), NULL, 0);
}
