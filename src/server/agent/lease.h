/*
 * The lease of a client node: a coroutine that renews it, and keeps the service's record of the
 * node's handles equal to what the node's processes have. It sleeps while they have no handles. It
 * reaches the machine through struct lease_ops alone, so the simulator runs it too.
 */
#ifndef SERVER_AGENT_LEASE_H
#define SERVER_AGENT_LEASE_H

#include <uuid/uuid.h>

#include "client/core/ms.h"
#include "runtime/xs.h"

struct lease_ops {
	/* Get the connection to the management service, which the callee still owns afterwards. It
	 * is called at the start, and again after each failure, when the addresses may have
	 * changed. */
	int (*connect)(void *arg, struct ms_conn **ret_conn);
	/* List the handles that processes have now, in ascending order of their bytes. The caller
	 * frees the array. */
	int (*list)(void *arg, uuid_t **ret_handles, uint32_t *ret_nr);
	/* Tell the processes with this handle that the service does not know it, so that they check
	 * it themselves. */
	void (*doubt)(void *arg, const uuid_t handle);
	/* Write the report of proto/hold_report.h, and return its length. This member may be
	 * NULL. */
	size_t (*report)(void *arg, uint8_t *report);
};

struct lease_conf {
	struct xs *xs;
	uuid_t node;
	const char *machine; /* must outlive the lease */
	const struct lease_ops *ops;
	void *arg;
};

/* All of these are called on the xstream. */
struct lease;
int lease_start(const struct lease_conf *conf, struct lease **ret_lease);
/* Tell the lease that the result of list() has changed. */
void lease_kick(struct lease *lease);
/* Stop the lease, after waiting up to wait_ms for the service to learn of the last lease_kick(). */
void co_fn lease_stop(struct lease *lease, uint32_t wait_ms);

#endif
