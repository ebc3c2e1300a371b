/* A time limit for calls of the client library, which wait long for servers that do not answer. */
#ifndef CLI_DAOS_BENCH_WATCHDOG_H
#define CLI_DAOS_BENCH_WATCHDOG_H

#include <stdint.h>

/* Starts a thread that calls expire(arg) as soon as the seconds have passed and the watchdog is
 * armed. Call it once in a process. Returns an errno value. */
int watchdog_start(uint32_t seconds, void (*expire)(void *arg), void *arg);
/* Lets expire() run. The caller must not touch what that uses until it disarms the watchdog. */
void watchdog_arm(void);
void watchdog_disarm(void);

#endif
