/* The call that comes before a handle is closed. */
#include "client/lib/closing.h"

#include <stddef.h>

static void (*_Atomic before_closing)(void);

void
dc_before_closing(void (*fn)(void))
{
	before_closing = fn;
}

void
closing_announce(void)
{
	void (*fn)(void) = before_closing;

	if (fn != NULL)
		fn();
}
