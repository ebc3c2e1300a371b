/*
 * OPC_OBJ_USE, which only release 9 sends. Its mounts ask whether others use a file whose writes
 * they delay in a container of layout 3. The answer is always yes, so they end the delay.
 */
#include <daos_errno.h>

#include "server/object/obj_internal.h"

enum { USE_OTHERS = 1 };

void
obj_use_handle(struct rpc_in *in, void *arg)
{
	struct cont_shard *cont = NULL;
	struct obj_head head;
	struct codec_rd rd;
	struct codec_wr wr;
	uint8_t buf[2];
	int rc;

	codec_rd_init(&rd, in->body, in->body_len);
	obj_head_decode(&rd, &head);
	rc = rd.err != 0 ? -DER_PROTO : obj_begin_cont(arg, in, &head, CAP_READ, &cont);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	codec_wr_u8(&wr, USE_OTHERS);
	codec_wr_u8(&wr, 0);
	obj_finish(arg, in, cont, rc, &wr);
}
