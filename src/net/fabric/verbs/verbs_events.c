/*
 * Reads and logs the asynchronous events of the RDMA adapter, see ibv_get_async_event(3).
 *
 * A process has one queue of them, so no thread sleeps on it: every event would wake all threads.
 * Each failure closes a connection, and the timer that follows reads the queue.
 */
#define LOG_FACILITY "net"

#include "base/log.h"
#include "net/fabric/verbs/verbs_internal.h"

enum { EVENT_BATCH = 4096 };

static void
event_take(const struct verbs_net *net, const struct ibv_async_event *event)
{
	const char *adapter = net->context->device->name;
	const char *what = net->lib.event_type_str(event->event_type);
	int port = net->anchor.id->port_num;

	switch (event->event_type) {
	case IBV_EVENT_QP_LAST_WQE_REACHED:
		/* The connection is still valid here, because its thread cannot destroy it before
		 * the event is acknowledged. */
		((struct verbs_conn *)event->element.qp->qp_context)->receives = false;
		break;
	case IBV_EVENT_PORT_ERR:
		if (event->element.port_num == port)
			log_err("port %d of RDMA adapter %s went down; 'rdma link' shows its state",
				port, adapter);
		break;
	case IBV_EVENT_PORT_ACTIVE:
		if (event->element.port_num == port)
			log_warn("port %d of RDMA adapter %s is active again", port, adapter);
		break;
	case IBV_EVENT_DEVICE_FATAL:
	case IBV_EVENT_CQ_ERR:
	case IBV_EVENT_SRQ_ERR:
		log_err("RDMA adapter %s has failed (%s); see dmesg, and restart this program",
			adapter, what);
		break;
	default: /* the failure of one connection also ends its requests */
		log_every(1000, LOG_LVL_INFO, "RDMA adapter %s reports: %s", adapter, what);
		break;
	}
}

void
verbs_events_drain(struct verbs_net *net)
{
	struct ibv_async_event event;

	for (int i = 0; i < EVENT_BATCH && net->lib.get_async_event(net->context, &event) == 0;
	     i++) {
		event_take(net, &event);
		net->lib.ack_async_event(&event);
	}
}
