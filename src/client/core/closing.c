/* The call that comes before a handle is closed. */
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
