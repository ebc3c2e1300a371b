/* Counting the messages of a cluster: see traffic.h. */
#include "traffic.h"

#include "net/rpc/wire.h"

void
traffic_add(struct traffic *t, const struct sc *sc, const struct sim_net_msg *msg)
{
	const bool from_client = msg->from_node >= sc->conf.engine_nr;
	struct wire_frame frame;
	struct wire_pkt pkt;
	bool known;

	if (msg->event != SIM_NET_SENT)
		return;
	t->bytes += msg->len;
	if (!from_client && t->sent_bytes != NULL)
		t->sent_bytes[msg->from_node] += msg->len;
	SC_RC(wire_pkt_decode(msg->buf, msg->len, &pkt));
	while (wire_frame_next(&pkt, &frame, &known) > 0) {
		t->message_nr++;
		if (frame.type == WIRE_REQUEST && t->on_request != NULL &&
		    msg->to_node < sc->conf.engine_nr)
			t->on_request(&(struct traffic_request){
			    .opc = frame.opc_status,
			    .from_client = from_client,
			    .server = msg->to_node,
			    .tag = msg->to_port - SC_PORT,
			});
	}
}
