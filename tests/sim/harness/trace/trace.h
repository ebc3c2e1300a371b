/*
 * The trace of a run. README.md says how to read one.
 *
 * A traced run is the same run as an untraced one: nothing here yields, draws a random number, or
 * takes memory that a fault counts (base/mem.h).
 */
#ifndef SIM_TRACE_H
#define SIM_TRACE_H

#include <stdio.h>

#include "cluster.h"
#include "net/fabric/sim.h"

/* A path of NULL writes no trace, and an id of zero traces all objects. */
void trace_begin(struct sc *sc, const char *path, daos_obj_id_t only);
void trace_end(void);

/* --- trace.c: one line at a time --- */
void trace_line_begin(const char *kind);
void trace_line_add(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Who is running, as messages name it. */
void trace_line_add_self(void);
void trace_line_end(void);

/* --- trace_msg.c --- */
/* A line for each request and reply of a packet. */
void trace_msg_show(struct sc *sc, const struct sim_net_msg *msg);
/* A request that the running xstream made has ended without a reply. */
void trace_msg_unanswered(uint32_t opc, uint64_t id, const char *why);
void trace_msg_add_opc(uint32_t opc);
void trace_msg_fini(void);

/* --- trace_filter.c --- */
/* Write the line if it concerns the object, now or when that turns out. */
void trace_filter_put(daos_obj_id_t oid, const char *line, FILE *file);
void trace_filter_fini(void);

#endif
