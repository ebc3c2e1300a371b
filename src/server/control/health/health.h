/*
 * daos_server's part in judging the system's health (server/mgmt/health/README.md). It reports what
 * no engine can, such as ended engines and expiring certificates, and adds the service's findings
 * to its answers.
 */
#ifndef SERVER_CONTROL_HEALTH_H
#define SERVER_CONTROL_HEALTH_H

#include "proto/health_defs.h"
#include "server/control/api/api_internal.h"
#include "server/control/api/callers.h"

/* --- report.c: what this server tells the management service --- */

enum { REPORT_CERT_NR = 4 };
/* The message, with the memory that it refers to. */
struct report {
	Health__ServerReport msg;
	struct sup_engine known[SERVER_ENGINE_MAX];
	Health__EndedEngine engines[SERVER_ENGINE_MAX], *engine_list[SERVER_ENGINE_MAX];
	Health__Certificate certs[REPORT_CERT_NR], *cert_list[REPORT_CERT_NR];
	struct caller callers[REPORT_CERT_NR];
};
void report_make(struct api *api, struct report *ret_report);

/* Starts the thread that sends the reports, as api->reporter. */
int reporter_start(struct api *api);
/* Accepts NULL. */
void reporter_stop(struct reporter *reporter);
/* Makes the thread look for something to send. For any thread. */
void reporter_wake(struct reporter *reporter);
/* Record the expiry of a certificate that a caller has shown. Any thread may call it. */
void reporter_saw(struct reporter *reporter, const struct caller *caller);

/* --- verdict.c: the findings that this server shows --- */

/* Return the name of an enum sys_rank_state in JSON, such as "joined". */
const char *rank_state_name(uint32_t state);
/* Add "findings" and "healthy" to an answer of system-query, and update the states and reasons of
 * its ranks to match. s is the session in which the service answered, or NULL. */
void verdict_add(struct api *api, struct session *s, json_t *system);
/* Return this server's own findings, for when the management service gives none. rc says why it
 * gives none. no_system: all other servers have said that they belong to no system. */
json_t *verdict_of_own(const json_t *system, int rc, bool no_system);

#endif
