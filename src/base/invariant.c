/* The switch of INVARIANT(), and its report. */
#include "base/invariant.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/sanitize.h"

bool invariants_enabled;

static void __attribute__((constructor))
invariants_init(void)
{
#if defined(WITH_ASAN) || defined(WITH_TSAN)
	invariants_enabled = true;
#else
	const char *setting = secure_getenv("DAOS_CHECK_INVARIANTS");

	if (setting != NULL && strcmp(setting, "1") == 0)
		invariants_enabled = true;
#endif
}

void
invariant_failed(const char *file, int line, const char *condition)
{
	fprintf(stderr, "%s:%d: invariant violated: %s\n", file, line, condition);
	abort();
}
