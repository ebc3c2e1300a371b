/*
 * INVARIANT() checks a rule that a README states. A release skips it, at the cost of one load and
 * one branch, so the condition may be slow and may depend on messages or stored bytes. It is
 * evaluated in the simulator, under the sanitizers, and with DAOS_CHECK_INVARIANTS, which the
 * test runners set.
 *
 * assert() runs everywhere. It is for cheap facts that no request, stored byte or caller can
 * change. D_ASSERT() stands in the few helpers of DAOS's interface that cannot return an error.
 */
#ifndef BASE_INVARIANT_H
#define BASE_INVARIANT_H

/* Each shared library has its own copy. Set it only before there are threads. */
extern bool invariants_enabled __attribute__((visibility("hidden")));

/* Guard a loop of checks with this. */
#define invariants_are_checked() __builtin_expect(invariants_enabled, 0)

/* Abort if the condition is false. It must not yield, and must have no side effects. */
#define INVARIANT(condition)                                                                       \
	do {                                                                                       \
		if (invariants_are_checked() && !(condition))                                      \
			invariant_failed(__FILE__, __LINE__, #condition);                          \
	} while (0)

void invariant_failed(const char *file, int line, const char *condition)
    __attribute__((noreturn, cold));

#endif
