/*
 * What the files of the planner share. The planner chooses the engines, drives and network ports of
 * servers (README.md).
 */
#ifndef TOOLKIT_HARDWARE_PLAN_INTERNAL_H
#define TOOLKIT_HARDWARE_PLAN_INTERNAL_H

#include "toolkit/cmdline/json_fields.h"
#include "toolkit/hardware/plan.h"

enum plan_device { PLAN_DRIVE, PLAN_LOG, PLAN_PMEM, PLAN_DEVICE_NR };

struct plan_engine {
	struct plan_server *server;
	const json_t *port;
	uint32_t socket; /* index into the server's sockets */
	json_t *devices[PLAN_DEVICE_NR];
	uint32_t target_nr;
};

struct plan_server {
	/* The server's description in the planner's input. */
	const json_t *in;
	json_t *sockets, *notes;
	json_t *ports; /* the ports that its engines may use; named ones in the given order */
	struct plan_engine engines[PLAN_ENGINES_MAX];
	uint32_t engine_nr;
};

struct plan {
	const json_t *in;
	struct plan_server *servers;
	size_t server_nr;
	const char *provider;
	json_t *error;
};

/* --- plan_network.c --- */

/* Sets the provider and the ports of each server, or the error. */
bool plan_network_choose(struct plan *p);
/* Adds a note for each port and provider that the server's engines do not use. */
void plan_network_explain(const struct plan *p, struct plan_server *s);

#endif
