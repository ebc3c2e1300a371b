/*
 * Invalidates parity that may not match a data member's older cell, after a loss of data.
 *
 * A data member with reverted storage may have missed an EC aggregation, so the parity may encode a
 * newer cell than the one that the member has. Its resync (ec_catch.c) tries to compute that cell
 * from the other members. If that fails, the member keeps its own cell, which is the newest that is
 * left. Decoding with that cell and that parity could return wrong data. So the member has each
 * parity member overwrite the parity with a version that is flagged as lost (OPC_EC_VOID).
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include "base/cleanup.h"
#include "proto/object/ec_proto.h"
#include "proto/opcodes.h"
#include "server/ec/ec_internal.h"
#include "server/ec/ec_note.h"
#include "server/dtx/move.h"

/* The data member's side: send the request to all parity members that are up to date. */
int co_fn
ec_invalidate_parity(struct ec_bound *b, const struct vos_io *io, uint64_t stripe)
{
	struct ec_key key = {.dkey = io->dkey, .akey = &io->iods[0].iod_name};
	daos_recx_t recx = ec_parity_recx(&b->g.l, stripe);
	int rc = 0;

	for (uint32_t member = b->g.l.k; rc == 0 && member < b->g.l.k + b->g.l.p; member++) {
		struct ec_msg m = ec_msg_of(b, member, &key, &recx, io->epoch);

		m.rec_size = (uint32_t)io->iods[0].iod_size;
		if ((b->away & 1u << member) == 0)
			rc = ec_call(b, member, OPC_EC_VOID, &m, NULL, 0);
	}
	return rc;
}

/* The parity member's side. The version has the parity's epoch and a higher operation number, so it
 * hides the parity. Only a group that was rolled back to older copies accepts it. */
static int co_fn
lost_parity_store(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m)
{
	struct ec_bound b;
	int rc = ec_bind(svc, cont, m->oid, m->shard, 0, &b);

	if (rc != 0)
		return rc;
	if (m->recx.rx_idx < EC_PARITY_BIT || m->recx.rx_nr != b.g.l.cell_rec || m->rec_size == 0 ||
	    !loss_rolled_back(cont, m->oid, m->shard, m->epoch))
		return -DER_INVAL;
	rc = ec_write_sent(b.g.vos, m, ec_origin_op(EC_ORIGIN_INVALID), NULL);
	if (rc == 0 && ec_loses_for_good(b.g.vos))
		ec_note_lost(svc, cont, m->oid, m->shard, &m->dkey);
	return rc;
}

void co_fn
ec_invalidate_handle(struct rpc_in *in, void *arg)
{
	CLEANUP(freep)
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed));
	struct cont_shard *cont;
	struct ec_msg m;
	int rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);

	if (rc == 0)
		rc = ec_admit(arg, in, &m, &cont);
	if (rc == 0) {
		rc = lost_parity_store(arg, cont, &m);
		cont_leave(cont);
	}
	rpc_reply(in, rc, NULL, 0);
}
