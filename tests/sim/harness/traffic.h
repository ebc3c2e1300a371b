/* Counting the messages of a cluster. */
#ifndef SIM_TRAFFIC_H
#define SIM_TRAFFIC_H

#include "cluster.h"

struct traffic_request {
	uint32_t opc;
	bool from_client;
	uint32_t server, tag; /* its receiver; tag 0 is the engine, and 1 its first target */
};

struct traffic {
	uint64_t message_nr; /* frames of the RPC layer; without the data of bulk transfers */
	uint64_t bytes;
	uint64_t *sent_bytes;                                  /* of each server; may be NULL */
	void (*on_request)(const struct traffic_request *req); /* may be NULL */
};

/* Add a message that sc_conf.on_message has reported. */
void traffic_add(struct traffic *t, const struct sc *sc, const struct sim_net_msg *msg);

#endif
