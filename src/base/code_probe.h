/*
 * A code probe names a rare branch, so that a test can assert that it reached the branch
 * (tests/sim/README.md). It is a debug message of the facility "code-probe".
 */
#ifndef BASE_CODE_PROBE_H
#define BASE_CODE_PROBE_H

#include "base/log.h"

#define CODE_PROBE_FACILITY "code-probe"

/* Log the name if the condition holds. The condition must have no side effects. */
#define CODE_PROBE(name, condition)                                                                \
	do {                                                                                       \
		if (log_enabled(LOG_LVL_DEBUG) && (condition))                                     \
			log_write(LOG_LVL_DEBUG, CODE_PROBE_FACILITY, __FILE__, __LINE__,          \
				  __func__, name);                                                 \
	} while (0)

#endif
