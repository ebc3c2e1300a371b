/*
 * Checks of the engine's storage, whose results go into health reports and heartbeats (checks.c).
 * All functions except the first two run on the system xstream.
 */
#ifndef SERVER_ENGINE_CHECKS_H
#define SERVER_ENGINE_CHECKS_H

#include "proto/metrics.pb-c.h"
#include "server/engine/engine_internal.h"

int engine_checks_init(struct engine *e);
void engine_checks_fini(struct engine *e);

/* Start all checks that are due, in the background. */
void engine_checks_start(struct engine *e);
/* Wait a moment for the running checks to end. */
void co_fn engine_checks_await(struct engine *e);
/* Add the checks' results to rep, which must already list its targets. They are valid until the
 * next yield. */
void engine_checks_describe(struct engine *e, Met__Reply *rep, Met__Checks *msg);
/* Start the checks whose results go into every heartbeat, and add their last results to req. */
void engine_checks_beat(struct engine *e, Mgmt__HeartbeatReq *req);

/* Update the figures that engine_space() returns, by asking the file systems now. */
void co_fn engine_space_refresh(struct engine *e);

#endif
