/*
 * The callback that runs before a pool or container handle is closed. libdfs uses it to store its
 * buffered writes (../lib/closing.h).
 */
#include "client/lib/closing.h"

#include <stddef.h>

static bool (*_Atomic before_closing)(void);

void
dc_before_closing(bool (*fn)(void))
{
	before_closing = fn;
}

bool
closing_announce(void)
{
	bool (*fn)(void) = before_closing;

	return fn == NULL || fn();
}
