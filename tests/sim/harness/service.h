/* What a user and an operator see while a fault lasts: whether I/O returns, and what health says.
 */
#ifndef SIM_SERVICE_H
#define SIM_SERVICE_H

#include "cluster.h"

/* A writer on the first client's container, with objects of a redundant class on all engines. */
struct sc_writer {
	struct sc *sc;
	daos_oclass_id_t class;
	uint32_t serial;
};
/* Writes and reads back until writes to all engines are quick. Returns the longest write. */
uint64_t sc_write_all_over(struct sc_writer *w);
/*
 * To be called when a fault has begun that stays. No write may fail or take longer than limit_ns,
 * writes must become quick again, and health must report the fault. It must not say "healthy" later
 * than SC_NOTICE_SEC after a write has begun to wait. Returns the longest write.
 */
enum { SC_NOTICE_SEC = 7 };
uint64_t sc_check_service_returns(struct sc_writer *w, uint64_t limit_ns);

#endif
