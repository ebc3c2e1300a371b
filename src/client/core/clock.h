/*
 * The time that a client stores, as in the times of files. The system time is that of the
 * management service. The client uses its node's clock while that is near the system time, and
 * otherwise the system time, so that a wrong clock does not reach other nodes.
 */
#ifndef CLIENT_CLOCK_H
#define CLIENT_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>

#include "proto/mgmt.pb-c.h"

/* Any thread may use it. Start with zeros. */
struct client_time {
	_Atomic uint64_t offset_ns; /* the system time minus the monotonic clock; 0: not known */
	_Atomic uint64_t told_ns;   /* monotonic: when the log last said that the clock is wrong */
};

struct client;
struct client_time *client_time(struct client *client);

/* Adjust the client's time to the management service's reply to a request that left at sent_ns
 * (monotonic). time may be NULL. */
void client_time_heard(struct client *client, const Mgmt__SystemTime *time, uint64_t sent_ns);
/* Return the system's time in ns since 1970. */
uint64_t client_time_ns(struct client *client);

#endif
