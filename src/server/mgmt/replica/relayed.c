/*
 * Serves a client's request that an engine has passed on to the leader (server/engine/relay.c). It
 * is admitted and handled as if the client had sent it, so it gains none of the engine's rights.
 */
#include <daos_errno.h>

#include "proto/relay.pb-c.h"
#include "proto/security/senders.h"
#include "server/mgmt/replica/dispatch.h"

int co_fn
svc_relayed(struct mgmt *mgmt, struct ms_req *req)
{
	const Relay__Req *msg = req->msg;
	const struct sender_row *sender = sender_row_of(msg->opc);
	ProtobufCAllocator in_arena = {
	    .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = &req->arena};
	struct rpc_in in = {
	    .opc = msg->opc, .peer = req->peer, .role = msg->from_member ? RPC_MEMBER : RPC_ANYONE};

	req->row = ms_rows;
	while (req->row < ms_rows + ms_row_nr && req->row->opc != msg->opc)
		req->row++;
	if (req->row == ms_rows + ms_row_nr || sender == NULL || sender->sender != SENDER_HANDLE)
		return -DER_INVAL;
	req->body = msg->body.data;
	req->body_len = msg->body.len;
	req->from_member = msg->from_member;
	req->max_age_ms = msg->max_age_ms;
	req->msg = protobuf_c_message_unpack(req->row->desc, &in_arena, req->body_len, req->body);
	return req->msg != NULL ? ms_request_run(mgmt, req->row, req, &in) : -DER_PROTO;
}
